/* How many Redis clients each node has for each channel and pattern: part of the state from machine
 * version 12 on (docs/internals/channels.md). A change takes no revision and is never undone. Core
 * thread; a copy with a pinned tree may be read on another. Without memory the process ends. */
#ifndef KV_MACHINE_SUBSCRIBERS_H
#define KV_MACHINE_SUBSCRIBERS_H

#include "proto/kv.pb-c.h"
#include "server/machine/store/tree/tree.h"

/* These decide the state: they change only with a new version of the machine. */
#define KV_SUBSCRIBERS_BYTES_MAX (32 * KV_MIB)      /* 200,000 channels with names of 100 bytes */
#define KV_SUBSCRIBERS_NAME_BYTES_MAX (32 * KV_KIB) /* a longer name is not counted */
enum { KV_SUBSCRIBERS_VERSION = 12 };

/* The key of a record is a kind (u8) and a name. Its value has, for each node with subscribers, the
 * node's id (u64) and their number (u32). After these comes a record for each node that reports:
 * 0xff and its id (u64, big endian); its stamp (u64), and 1 if it has uncounted subscribers (u8).
 */
struct kv_subscribers {
    struct kv_tree records;
    uint64_t bytes; /* against the limit */
    uint64_t hash;  /* for the state hash; 0 without records */
};

/* What the table has of a node itself. */
struct kv_reporter {
    uint64_t id;
    uint64_t stamp; /* of its last report; 0: there is none */
    bool has_uncounted;
};

/* A channel or a pattern. */
struct kv_subscribed_name {
    Kv__SubscriberKind kind;
    struct kv_slice text;
};

void kv_subscribers_init(struct kv_subscribers *table, struct kv_slabs *slabs);
void kv_subscribers_deinit(struct kv_subscribers *table);

/* Returns the reporter with the least id from this one on. Its id is 0 if there is none. */
struct kv_reporter kv_subscribers_reporter_from(const struct kv_subscribers *table, uint64_t id);
/* Returns this reporter, with the stamp 0 if the table lacks it. */
struct kv_reporter kv_subscribers_reporter(const struct kv_subscribers *table, uint64_t id);
/* A reporter with the stamp 0 is removed. */
void kv_subscribers_set_reporter(struct kv_subscribers *table, const struct kv_reporter *reporter);
bool kv_subscribers_has_uncounted(const struct kv_subscribers *table);

/* Returns the number at one node, or at all nodes if node_id is 0. */
uint64_t kv_subscribers_count(const struct kv_subscribers *table,
                              struct kv_subscribed_name name,
                              uint64_t node_id);
/* False: the name is too long, or the table is full. Nothing is changed then. */
bool kv_subscribers_set(struct kv_subscribers *table,
                        struct kv_subscribed_name name,
                        uint64_t node_id,
                        uint32_t n) KV_MUST_CHECK;
/* Removes all numbers of a node. May pause a fiber. */
void kv_subscribers_reset(struct kv_subscribers *table, uint64_t node_id);

/* Returns how many different names of the kind have subscribers. */
uint64_t kv_subscribers_count_names(const struct kv_subscribers *table, Kv__SubscriberKind kind);
/* Moves the cursor to the first name that begins with `prefix`, or after it. */
void kv_subscribers_seek(const struct kv_subscribers *table,
                         struct kv_subscribed_name prefix,
                         struct kv_tree_cursor *ret_cursor);
/* Gives the name at the cursor. False: there is none, or it does not begin with `prefix`. */
bool kv_subscribers_name_at(const struct kv_tree_cursor *cursor,
                            struct kv_subscribed_name prefix,
                            struct kv_slice *ret_name);
/* Returns the subscribers of all patterns that match the channel. Adds to *work the elements that
 * this has cost. May pause a fiber. */
uint64_t
kv_subscribers_match(const struct kv_subscribers *table, struct kv_slice channel, uint64_t *work);

/* Adds a record of a snapshot. False: it is malformed, or not after the last one. */
bool kv_subscribers_append(struct kv_subscribers *table,
                           struct kv_slice key,
                           struct kv_slice value) KV_MUST_CHECK;
void kv_subscribers_check_invariants(const struct kv_subscribers *table);

#endif
