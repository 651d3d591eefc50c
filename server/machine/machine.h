/* The state machine: committed commands in, replies and events out. Pure: no clock, randomness,
 * file, socket or thread; the same entries give the same state and the same replies on every node.
 *
 * Single writer: all functions run on the core's thread unless they say otherwise. Replies are
 * built in protobuf-c structs that borrow the machine's memory and live only during the callback.
 *
 * Way of an entry: kv_machine_begin, kv_machine_execute for each of its requests in order,
 * kv_machine_end. Reads are answered between any two of these calls: after a request the state is
 * that of its revision. A view for a snapshot is opened only between end and begin.
 *
 * On a fiber (common/fiber.h) these calls can pause. The trees are sound then, but a command is
 * half done: nothing is read for a client, pinned or reclaimed until the call has returned. */
#ifndef KV_MACHINE_MACHINE_H
#define KV_MACHINE_MACHINE_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/status.h"
#include "proto/keyspace.h"
#include "server/machine/commands/cluster/access.h"
#include "server/machine/commands/cluster/cache.h"
#include "server/machine/commands/requests.h"
#include "server/machine/state/due.h"
#include "server/machine/state/state.h"

/* index must be the last one's successor or later. Moves the clock (never back), then ends sessions
 * and waits that are due. Keys, fields and leases end before the first request that is no
 * LeaseKeepAlive, or at the end of the entry: renewals come in front of them.
 * KV_UNSUPPORTED: machine_version is newer than ours; the node must stop before applying. */
int kv_machine_begin(struct kv_machine *machine,
                     uint64_t index,
                     uint32_t machine_version,
                     int64_t cluster_time_ms) KV_MUST_CHECK;
/* Gives the entry that has just begun its Entry.subscribed. */
void kv_machine_set_subscribed(struct kv_machine *machine, uint64_t subscribed);
/* Runs one write. fn may be NULL (a follower does not need the reply) and may free the request;
 * reply->id is request->id. A request that is no valid write gives an error reply and changes
 * nothing. Out of memory aborts the process (skipping would diverge). False: it is a pop that waits
 * for an element, and fn was not called; the reply comes with a later entry, see
 * kv_machine_on_wake(). */
bool kv_machine_execute(struct kv_machine *machine,
                        const Kv__Request *request,
                        kv_machine_reply_fn fn,
                        void *arg);
/* Returns a request of the log as that function takes it: itself, or a copy in the arena with its
 * compressed transaction expanded. Out of memory aborts the process. */
const Kv__Request *kv_machine_expand(const Kv__Request *request, struct kv_arena *arena);
/* Reports the calls of scripts to MONITOR and INFO of a host: those of reads, and of the entries
 * after an index. No result depends on it. The host may be NULL, and outlives the machine. */
struct kv_redis_host;
void kv_machine_observe_scripts(struct kv_machine *machine,
                                struct kv_redis_host *host,
                                uint64_t after_index);
/* What the last request has cost, in elements that it touched; bytes that it wrote count, too. */
uint64_t kv_machine_effort(const struct kv_machine *machine);
/* Gets the replies of what waited and has a tag, during begin and execute. reply->id is 0.
 * tag: as given to kv_machine_tag_waiter(). */
typedef void (*kv_machine_wake_fn)(void *arg, void *tag, Kv__Reply *reply);
void kv_machine_on_wake(struct kv_machine *machine, kv_machine_wake_fn fn, void *arg);
/* Gets the reply of a stamped write of a Redis client, if kv_machine_execute() has no function for
 * it and its session cannot keep it. No retry can get that reply. */
typedef void (*kv_machine_unkept_fn)(void *arg, const Kv__SessionStamp *stamp, Kv__Reply *reply);
void kv_machine_on_unkept_reply(struct kv_machine *machine, kv_machine_unkept_fn fn, void *arg);
/* Whom to tell of the sequence that waits; NULL: nobody. Not of the state: another machine made of
 * it has no tags. Returns who was to be told so far. */
void *kv_machine_tag_waiter(struct kv_machine *machine, const Kv__SessionStamp *stamp, void *tag);
/* Pops that wait, in the order of their registration (waiters.h: `newer`); NULL: none, or not this
 * one. Borrowed until the next entry. */
struct kv_waiter;
const struct kv_waiter *kv_machine_oldest_waiter(const struct kv_machine *machine);
const struct kv_waiter *
kv_machine_waiter(const struct kv_machine *machine, uint64_t session_id, uint64_t sequence);
/* What is due ends now, if no request of this entry has made it; for who wants to see all that the
 * entry has done while its history is there. */
void kv_machine_pass_time(struct kv_machine *machine);
/* Expires now what the next command, which is no renewal, would expire first. */
void kv_machine_expire_before_command(struct kv_machine *machine);
/* Likewise, behind the requests of the entry: pops that wait for what is there get it, if its
 * commands have not come to them. Then keys of the cache are evicted. A bounded number of each. */
void kv_machine_serve_rest(struct kv_machine *machine);
/* Likewise; then history over its retention goes; what it held is freed in bounded steps. */
void kv_machine_end(struct kv_machine *machine);
/* One more such step, for idle times; it changes nothing that can be read. True: there is more. */
bool kv_machine_reclaim(struct kv_machine *machine);

/* Answers a command of class READ from the current state. */
void kv_machine_read(struct kv_machine *machine,
                     const Kv__Request *request,
                     kv_machine_reply_fn fn,
                     void *arg);

/* The same if it touches few elements. False: it would touch more, and fn was not called. */
bool kv_machine_try_read(struct kv_machine *machine,
                         const Kv__Request *request,
                         uint64_t max_elements,
                         kv_machine_reply_fn fn,
                         void *arg);

/* Cluster time at which an entry has something to do, even an empty one: the earliest deadline, or
 * now, when there are elements for pops that wait, or keys to count or evict. INT64_MAX: none. */
int64_t kv_machine_next_due_ms(const struct kv_machine *machine);
/* The earliest deadline of a lease; INT64_MAX: none. Renewals that wait go into an entry of that
 * time.
 */
int64_t kv_machine_next_lease_due_ms(const struct kv_machine *machine);
struct kv_machine_stats {
    uint64_t keys;
    uint64_t data_bytes;    /* keys and values, live */
    uint64_t history_bytes; /* superseded versions, tombstones and events that reads can see */
    uint64_t oldest_bytes;  /* the same of the oldest revision, which only watches see */
    uint64_t short_history_bytes; /* of both, the part of short events */
    int64_t long_oldest_revision; /* of the long history */
    uint64_t elements;   /* of large collections, also of those that ended and are not freed */
    uint64_t versions;   /* superseded values that reads can see */
    uint64_t used_bytes; /* what counts against the data limit */
    uint64_t sessions;
    uint64_t staged_bytes;       /* reserved for writes that span entries */
    uint64_t session_bytes;      /* sessions and the answers that they keep */
    uint64_t waiters;            /* pops that wait */
    uint64_t leases;             /* also those that ended and still have keys */
    uint64_t expiring;           /* keys with a time of their own, or with fields that have one */
    uint64_t leased;             /* keys that belong to a lease */
    struct kv_lateness lateness; /* not of the state */
    uint64_t key_writes, key_deletions; /* likewise: since this machine was opened or loaded */
    uint64_t cache_keys;                /* of cache-prefix, plus those of maxmemory-policy */
    uint64_t evictions;
    struct kv_keyspace_counts keyspace;
    uint64_t topics;
    uint64_t topic_messages; /* retained, of all topics */
    uint64_t topic_bytes;
    uint64_t scripts, libraries, functions;
    uint64_t script_bytes; /* of all three */
    /* Not of the state: memory that is held for open views, or waits for its turn to be freed. */
    uint64_t unreclaimed_bytes;
};
void kv_machine_stats(const struct kv_machine *machine, struct kv_machine_stats *ret_stats);

/* Asserts every invariant (M* in docs/internals); for tests. */
void kv_machine_check_invariants(const struct kv_machine *machine);

#endif
