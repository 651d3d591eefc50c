/* The core of a node: takes requests, batches writes into log entries, answers reads, forwards what
 * a follower cannot do, applies what is committed. No thread, socket or file of its own: everything
 * goes through struct kv_env.
 *
 * All functions run on the core's thread. The owner of the loop calls kv_node_turn() at the end of
 * each loop iteration in which it called anything else here, and kv_node_on_timer() when the
 * clock's timer fires. */
#ifndef KV_NODE_NODE_H
#define KV_NODE_NODE_H

#include "common/budget.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/list.h"
#include "common/memory/pieces.h"
#include "common/memory/shared.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"
#include "raft/io/env.h"
#include "raft/member_status.h"
#include "raft/snapshot/state.h"
#include "raft/wal/wal.h"
#include "server/machine/machine.h"
#include "server/node/flow/reason.h"
#include "server/node/subscriptions/push.h"
#include "server/node/work/times.h"

#include <stdatomic.h>

struct Kv__Vitals;
struct kv_arena;
struct kv_link_call;
struct kv_node;
struct kv_shard_table;
struct kv_staged_request;

struct kv_subscription;

/* Who takes answers, a connection: its subscriptions and reads that wait until it takes more. The
 * submitter's, zero-initialised; kept until no op of it is left. */
struct kv_listener {
    struct kv_dlist waiting; /* subscriptions, the newest first */
    struct kv_dlist unread;  /* ops, the oldest first */
    struct kv_dlist noops;   /* writes on the path of reads, the oldest first */
    size_t n_queued;         /* writes of it that wait to be proposed, ... */
    size_t n_large;          /* ... and that came later, and wait as large ones */

    size_t n_not_live;      /* its subscriptions that have not received everything */
    struct kv_op *progress; /* its progress request; NULL: none */

    size_t n_writes;                  /* without an answer */
    const struct kv_op *last_stamped; /* the newest of these with a stamp, or NULL */
    const struct kv_op *cause; /* within stream_shared: the item is to follow this write's answer */
    struct kv_tracker *tracker; /* its newest one; NULL: none */

    uint64_t proposed_ns;   /* of its last write */
    uint64_t awaited_after; /* the number of the entry that counts it; 0: none */
    unsigned n_returns;     /* writes in a row that came soon after the answer before */

    uint8_t n_noop_misses;    /* for kv_machine_looks_like_noop() */
    int64_t leaders_revision; /* by the submitter: of its last packed reply */

    unsigned n_held;        /* its writes that wait for a takeover, ... */
    uint64_t held_until_ms; /* ... all up to this time */
    /* By the submitter: names a client that cannot route, for the trial; NULL: any other. */
    const char *_Atomic unrouted_name;

    uint64_t last_long_read; /* its number among those of the node */
    atomic_bool has_gone;    /* set by the submitter, on any thread: its long reads end */
};

/* Bytes for kv_node_ops.question of each connected peer. The submitter's memory, or the node's. */
struct kv_op_question {
    struct kv_slice bytes;
    bool needs_one;   /* the first answer that is not empty ends it */
    uint64_t only_id; /* not 0: no other peer is asked */
    /* Not 0: the bytes are not sent. The op waits, wait_ms at most, until so many members beside
     * one have stored all that is committed. Its reply has their number as `count`. */
    uint32_t n_replicas, wait_ms;
    /* the node's own */
    bool is_of_node; /* of an Activity: it is freed with its op */
    bool lacks_answer;
    uint64_t awaited[KV_PEERS_MAX];
    size_t n_awaited;
    ProtobufCBinaryData answers[KV_PEERS_MAX];
    size_t n_answers;
};

struct kv_op;

struct kv_pieces_plan {
    enum kv_pieces_use use;
    uint64_t first_bytes; /* the most that the first piece should have */
};

/* How the answer of a long read leaves in pieces (reads/pieces.h). Called on the core. */
struct kv_op_pieces_ops {
    struct kv_pieces_plan (*plan)(const struct kv_op *op);
    /* Takes the memory of the piece. The next one follows kv_node_credit() with its size. After a
     * credit of UINT64_MAX all pieces follow at once, or the answer ends with an error. */
    void (*send)(struct kv_op *op, struct kv_buf *piece);
    /* Gives a buffer that has no memory some for a piece, if there is any. */
    void (*prepare)(struct kv_op *op, size_t size, struct kv_buf *piece);
    /* Final, after at least one piece. code: not OK if the answer is incomplete. */
    void (*end)(struct kv_op *op, int code);
};

/* One request on its way. The submitter allocates it and keeps request and bytes alive until
 * final(); of one of class SUBSCRIBE only until kv_node_submit() returns, and then a request with
 * its id and command alone. */
struct kv_op {
    /* set by the submitter, validated by kv_command_validate and kv_command_classify */
    const Kv__Request *request;
    struct kv_slice bytes; /* the request as it was sent: what the log holds; the node empties that
                              of a subscription when it takes it */
    /* Not NULL: `bytes` do not go into the log. The write does not wait, and may be an operation
     * of a transaction. It keeps no order with the other writes of its listener. */
    const struct kv_staged_request *staged;
    const struct kv_gate *gate; /* the part that needs a version of the machine; NULL: none does */
    /* For a protocol without pages: makes the answer of a long read on the read worker, which may
     * exceed work-limit and reply-limit. Such an op is not cancelled. NULL: the reply is packed. */
    int (*render)(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to);
    const struct kv_op_pieces_ops *pieces_ops; /* with `render`; NULL: the answer is whole */
    struct kv_view *view; /* of a long read (view.h); NULL: it sees the present state */
    bool is_long;         /* its answer takes long to render, however little it touches */
    /* A progress request: the command, a read, is not run. The reply is OK with a revision up to
     * which every subscription of the listener has received everything, after those items. It waits
     * until all are live, at most until the deadline. BUSY: the listener has one already. */
    bool is_progress;
    /* Of a change of members: a follower sends it to the leader, where it would say NOT_LEADER. */
    bool follows_leader;
    bool is_one_of_many; /* part of a long pipeline: it may not use the queue's reserve */
    bool is_home_only;   /* as in struct kv_api */
    bool is_brief_watch; /* likewise */
    bool needs_log;      /* of a write that no write of another connection may pass (node_noop.c) */
    /* For clients of redis (push.h). */
    uint8_t listens;   /* of a Subscribe: enum kv_listening */
    bool may_skip_log; /* of a transient Publish: its client needs no revision */
    bool is_relayed;   /* of a plain Publish without a stamp: a link takes it to its shard */
    struct kv_op_tracking *tracking; /* NULL: its listener has no client tracking */
    /* Not NULL: a question to the peers, whose command is not run. The reply has their answers that
     * are not empty, as the elements of `key_random`; `more` tells that one is missing. */
    struct kv_op_question *question;
    /* A move between the node's lists touches only the 64 bytes from here to time_ms. */
    uint64_t deadline_ns;         /* on the clock of kv_env; UINT64_MAX: none */
    struct kv_listener *listener; /* NULL: only of what came from another node */
    enum kv_command_class cls;
    bool is_patient; /* its client knows no deadline: none passes while it does not take answers */
    /* Of a write with a session's stamp: the node sends it again when the leader goes, before what
     * came later (RE3 in docs/internals/redis.md). */
    bool repeats;
    bool was_held;  /* for a takeover, which happens once; the node sets it, too */
    bool is_report; /* a write of the node itself */
    /* the node's own */
    uint8_t state;
    bool is_noop;     /* a write that is answered as a read (node_noop.c) */
    bool is_extended; /* its deadline has the time besides that it may wait */
    bool is_paced;    /* a range with so much credit that it waits for room, as subscriptions do */
    bool is_slow;     /* a long read that has needed more than KV_READ_SLICES_MAX */
    bool skips_turn;  /* a large request that does not begin in the turn in which it came */
    /* A long write from another node is decoded when it runs. `request` has an empty Txn. */
    bool is_packed;
    bool is_sent_again; /* so that the log may have it already */
    struct kv_op *next;
    struct kv_op *prev;
    uint64_t index;              /* of its entry, its read, or its forwarding */
    int64_t time_ms;             /* the leader's cluster time at the index of a read; 0: unknown */
    struct kv_dlink in_listener; /* in `unread` or `noops`, or in a lane of the relay */
    uint32_t elements;           /* that a write will touch, as it was told when it came */
    uint32_t slot;               /* position in its entry */
    uint64_t forwarded_to;
    uint64_t rules_revision; /* of a stream: at which its rights and slots were checked */
    uint64_t credit;
    struct kv_due_progress *due_progress; /* of a read that waits for due keys */
    struct kv_range_stream *stream;
    struct kv_subscription *subscription;
    struct kv_node_backup *backup;
    struct kv_node_log_read *log_read;
    struct kv_node_long_read *long_read;
    struct kv_pieces *pieces; /* for `render`; NULL: it appends the whole answer */
    void *remote;             /* not NULL: it came from another node */
    struct kv_op_times times; /* the submitter sets them to zero, and reads them afterwards */
};

/* When a read may be answered. */
enum kv_reply_room {
    KV_REPLY_NOW,
    KV_REPLY_NEXT_TURN, /* others first: this turn has had its share of answers */
    KV_REPLY_WHEN_READ, /* when its client has taken what it got: kv_node_stream_room() tells */
};

/* How answers leave. Called on the core; what is passed is borrowed for the call. After a final
 * answer the op belongs to the submitter again. */
struct kv_node_ops {
    /* Final. reply->id is the request's id. */
    void (*reply)(void *arg, struct kv_op *op, const Kv__Reply *reply);
    /* Final: a Reply already packed (a forwarded command's). */
    void (*reply_packed)(void *arg, struct kv_op *op, struct kv_slice reply);
    /* Final: the answer of a long read, packed or rendered. May take the memory of `answer`.
     * NULL: reply_packed gets it. */
    void (*reply_long)(void *arg, struct kv_op *op, int code, struct kv_buf *answer);
    /* item->end says whether it is final. Returns the bytes it took from the stream's credit. */
    size_t (*stream_item)(void *arg, struct kv_op *op, const Kv__StreamItem *item);
    /* An item that many streams get: packed once, all but its id, and never the end. Takes a
     * reference of its own. Returns the bytes it took from the stream's credit. */
    size_t (*stream_shared)(void *arg, struct kv_op *op, struct kv_shared *item);
    /* Whether who listens takes more now; when not, kv_node_stream_room() is called once it does,
     * and then a turn. Asked of subscriptions, and of ranges that are paced. */
    bool (*stream_has_room)(void *arg, struct kv_op *op);
    /* Asked before a read or a piece of a range. NULL: always now. */
    enum kv_reply_room (*reply_room)(void *arg, struct kv_op *op);
    /* The node cannot go on (storage fault, divergence, newer machine version): stop the process
     * with exit_code. KV_BUSY: a new start of the process mends it. */
    void (*fatal)(void *arg, int exit_code, const struct kv_error *error);
    /* kv_node_stop is complete. */
    void (*stopped)(void *arg);
    /* Leader, role or serving state changed: for hellos, metrics, goodbyes. */
    void (*changed)(void *arg);
    /* Since 1970, for messages and the setting `epoch`; NULL: nobody knows. */
    int64_t (*time_ms)(void *arg);
    /* Fills what a status for this identity tells of clients and their requests; its arrays are
     * borrowed until the answer has left. NULL: nothing is told. */
    void (*clients)(void *arg, uint64_t identity, Kv__StatusResult *status);
    /* Fills the answer to a UsageReport, likewise. NULL: it is empty. */
    void (*usage)(void *arg, Kv__UsageReportResult *usage);
    /* A user with a rate of work has caused so much on this node. age_ms: of a write's entry, which
     * a node may apply much later than the leader did. May be NULL. */
    void (*worked)(void *arg, uint64_t identity, uint64_t work, uint64_t age_ms);
    /* A peer has called kv_node_send_vitals(). uptime_ms: of this node. May be NULL. */
    void (*vitals)(void *arg,
                   uint64_t from_id,
                   const struct Kv__Vitals *report,
                   uint64_t uptime_ms);
    /* Appends the answer to a peer's question. KV_TOO_LARGE, KV_NO_MEMORY. NULL: it is empty. */
    int (*question)(void *arg, struct kv_slice question, struct kv_buf *answer);
    /* Sends a call to another shard, and returns it later by kv_node_link_return() (shards/link.h).
     * KV_CLOSED, KV_IO: it is not taken. NULL: the node has no links. */
    int (*link_call)(void *arg, struct kv_link_call *call);
};

/* Who has sent a command, for a line of the log. Each text is escaped, and may be empty. */
struct kv_sender {
    char address[64], user[160], key[272];
};

/* What the node learns of its clients. Called on the core. */
struct kv_activity_ops {
    /* Does the changes of a valid Activity, and gives all rows that it selects, in any order and in
     * the arena. asker: NULL for a peer. KV_NO_MEMORY. */
    int (*fill)(void *arg,
                const Kv__Activity *asked,
                const struct kv_op *asker,
                struct kv_arena *arena,
                Kv__ActivityResult *result);
    /* op: NULL unless a client of this node waits for the request. */
    void (*describe)(void *arg,
                     const Kv__Request *request,
                     const struct kv_op *op,
                     struct kv_sender *ret_sender);
};

struct kv_node_member {
    uint64_t id;
    const char *peer_address; /* host:port */
};

struct kv_node_options {
    uint64_t cluster_id; /* these three as in struct kv_replica_options */
    bool derive_cluster_id;
    const char *cluster_name; /* borrowed for the node's life */
    uint64_t node_id;
    const struct kv_node_member *members; /* all initial members, this one too */
    size_t n_members;
    /* These four as in struct kv_replica_options; the texts are borrowed for the node's life. */
    uint64_t joined_cluster_id;
    const char *peer_address;
    const char *name;
    const char *seeds;
    bool may_rejoin;            /* as in kv_replica_options */
    const char *client_address; /* told to others: host:port */
    const char *redis_address;  /* likewise; may be NULL */
    const char *version;
    uint32_t machine_version;     /* the newest that it knows; 0: KV_MACHINE_VERSION. For tests */
    uint64_t upgrade_wait_ms;     /* 0: KV_UPGRADE_WAIT_MS. For tests */
    unsigned election_timeout_ms; /* 0: defaults of limits.h */
    unsigned heartbeat_ms;
    uint64_t wal_segment_bytes;
    uint64_t snapshot_log_bytes;
    uint64_t max_data_bytes;  /* setting data-limit of a new cluster; 0: none */
    const char *cache_prefix; /* setting cache-prefix of a new cluster; NULL: none. Borrowed */
    bool is_redis_wide;       /* setting redis-wide of a new cluster */
    bool is_sharded;          /* a new cluster begins in the mode SHARDS_ON, without slots */
    /* A new cluster begins with the user root of this verifier, and with users on. NULL: it does
     * not. Borrowed for the node's life. */
    const char *root_verifier;
    uint8_t token_secret[KV_TOKEN_SECRET_BYTES]; /* of such a cluster */
    uint64_t backup_bytes_per_s;           /* of each that is streamed; 0: as fast as it goes */
    struct kv_redis_host *script_observer; /* kv_machine_observe_scripts(); may be NULL */
    /* For tests: small ones; 0: default. */
    size_t snapshot_slice_bytes;
    uint64_t snapshot_pin_bytes; /* of what is replaced while one is taken */
    uint64_t room_history_bytes; /* less history is kept on a short disk */
    size_t entry_cache_bytes;
    uint64_t state_hash_entries; /* between two comparisons of states */
    size_t piece_bytes;          /* of a staged write */
    uint64_t large_elements;     /* of a write that waits as a large one */
    uint64_t read_elements;      /* that a read may touch on the core */
    uint64_t apply_slice_effort; /* kv_machine_effort() of a turn's part of an entry; 0: by time */
    uint64_t apply_pause_steps;  /* between two pauses within a request; 0: by time */
    const struct kv_node_ops *ops;
    void *arg;
    const struct kv_activity_ops *activity_ops; /* may be NULL */
    void *activity_arg;
};

/* Locks and recovers the data directory, starts consensus. Errors as of kv_meta_open and
 * kv_wal_open. */
int kv_node_open(const struct kv_node_options *options,
                 const struct kv_env *env,
                 struct kv_node **ret_node,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* When no job is under way, or the process ends. */
void kv_node_close(struct kv_node *node);

/* What is being applied, in memory that outlives the process (server/offline/deaths.h). */
struct kv_apply_mark {
    volatile uint64_t entry;   /* its index; 0: none yet */
    volatile uint32_t command; /* its place in the entry from 1, or one of the two values below */
};
#define KV_APPLY_NO_COMMAND 0u /* the work at the end of an entry, such as expiry */
#define KV_APPLY_DONE UINT32_MAX

/* Takes NULL for the mark. */
static inline void kv_apply_mark_set(struct kv_apply_mark *mark, uint64_t entry, uint32_t command)
{
    if (mark) {
        mark->command = command;
        mark->entry = entry;
    }
}
/* Borrows the mark for the node's life, and keeps it up to date. */
void kv_node_set_mark(struct kv_node *node, struct kv_apply_mark *mark);

/* Returns how many watches and subscriptions fit the memory of a node. Any thread. */
uint64_t kv_node_subscriptions_max(void);

/* Takes an op; it ends by reply, reply_packed or a final stream_item, maybe at once. */
void kv_node_submit(struct kv_node *node, struct kv_op *op);
/* The client wants no answer any more (Cancel, or the connection is gone): the op ends soon by a
 * final answer; a SessionClose when it is done. A pop that waits is parked: it takes nothing. */
void kv_node_cancel(struct kv_node *node, struct kv_op *op);
void kv_node_credit(struct kv_node *node, struct kv_op *op, uint64_t bytes);
/* Tracks the keys of an op with `tracking`. Called when its answer is queued, so an invalidation
 * follows the answer. reply_revision 0: it is not known. */
void kv_node_track(struct kv_node *node, const struct kv_op *op, int64_t reply_revision);
/* Invalidates the oldest tracked keys until n_max different ones are left. False: call it again in
 * the next turn. */
bool kv_node_limit_tracking(struct kv_node *node, uint64_t n_max);
/* Sends a note: bytes for the peer's kv_node_ops.question, which get no answer. Notes keep their
 * order, and may be lost. KV_BUSY: the peer's queue is full. KV_CLOSED, KV_NO_MEMORY. */
int kv_node_send_note(struct kv_node *node, uint64_t peer_id, struct kv_slice bytes) KV_MUST_CHECK;

/* A write of the node itself. Its owner initialises the arena, and keeps it until the op has ended.
 */
struct kv_node_report {
    struct kv_op op;       /* first */
    struct kv_arena arena; /* of the op's request and bytes, and of the reply */
    struct kv_op *client;  /* not NULL: this op ends with the same reply */
    bool keeps_reply;
    struct kv_slice reply; /* packed, when the op has ended; data NULL: no memory */
};
/* Tells whether its last op has ended, and the node is not stopping. */
bool kv_node_may_report(const struct kv_node *node, const struct kv_node_report *report);
/* Copies the request, and submits it. kv_node_may_report() holds. False: no memory. */
bool kv_node_report(struct kv_node *node,
                    struct kv_node_report *report,
                    const Kv__Request *request);
/* Answers a short read of the node itself from the state as it is here, which may be stale. No
 * metric counts it. False: the state cannot be read in this turn. */
bool kv_node_peek(struct kv_node *node,
                  const Kv__Request *request,
                  kv_machine_reply_fn fn,
                  void *arg) KV_MUST_CHECK;
/* Tells whether a key of that state has this prefix, or the state cannot be read in this turn. */
bool kv_node_may_have_prefix(struct kv_node *node, struct kv_slice prefix);

/* Returns the state as it is here, for kv_machine_users() and kv_machine_quotas(). Borrowed until
 * the next call of the node. A Login that is submitted is answered OK, without a result, when this
 * state has all users that were acknowledged before; without a leader, at once. */
const struct kv_machine *kv_node_machine(const struct kv_node *node);
/* Borrowed likewise. NULL: the cluster has no shards. */
const struct kv_shard_table *kv_node_shard_table(const struct kv_node *node);
/* On one of several shards, starts a snapshot unless the newest includes this applied index. Such
 * snapshots have a rate limit, so call it after each turn. */
void kv_node_save_shard(struct kv_node *node, uint64_t index);
/* As kv_machine_is_overfull(). False on a follower, whose state may be stale. */
bool kv_node_is_overfull(const struct kv_node *node);
/* Tells whether a call of the disk would block the core for long. */
bool kv_node_is_stalled(const struct kv_node *node);
/* Of the store, as it is here. */
int64_t kv_node_revision(const struct kv_node *node);

/* Sends the report to each connected peer that knows this machine version. It may be lost. */
enum { KV_VITALS_VERSION = 11 };
void kv_node_send_vitals(struct kv_node *node, struct Kv__Vitals *report);

/* The listener, which had no room, may have some. */
void kv_node_stream_room(struct kv_node *node, struct kv_listener *listener);

void kv_node_turn(struct kv_node *node);
void kv_node_on_timer(struct kv_node *node);
/* Refuses new requests (SHUTTING_DOWN), hands leadership over, lets what is under way end, then
 * ops->stopped. */
void kv_node_stop(struct kv_node *node);

/* A copy of what others may want to know; plain values, valid for ever. */
/* How long the turns were, since the start. */
#define KV_TURN_BUCKETS 11
extern const uint64_t kv_turn_bounds_ns[KV_TURN_BUCKETS];
/* Those longer than KV_SLOW_TURN_NS, by what took the most of them: a command's name in kv.proto,
 * or a part of the turn. */
struct kv_slow_turns {
    const char *cause; /* static */
    uint64_t count;
    uint64_t longest_ns;
};
struct kv_node_turns {
    uint64_t counts[KV_TURN_BUCKETS + 1]; /* up to each bound, longer than the one before; above */
    uint64_t sum_ns;
    struct kv_slow_turns slow[KV_SLOW_CAUSES_MAX];
    size_t n_slow;
};

/* The warnings of one kind that are in force (server/warnings.h). */
enum { KV_WARNING_KINDS = 15 };
struct kv_warning_count {
    const char *kind; /* static */
    unsigned count;
};

enum { KV_LACKS_BYTES = 192 }; /* of a text that says who lacks a version */

/* Zero without shards. */
struct kv_shard_status {
    Kv__ShardMode mode;
    uint32_t number;
    uint64_t keys, hidden_keys; /* of the slots that are served, and of the others */
    uint64_t move_keys;         /* of the slots that move */
    uint64_t move_lag, move_write_rate;
    int64_t controller_age_ms;
    uint64_t held;               /* requests, ever */
    uint64_t relayed, feed_gaps; /* messages sent over links; gaps in those received; ever */
    uint64_t broken_links;       /* shards that did not answer the last hello */
};

struct kv_node_status {
    uint64_t cluster_id, node_id; /* cluster_id 0: it is being founded */
    uint64_t leader_id;
    char leader_address[280]; /* client address; "" unknown */
    char role[16];            /* leader follower candidate unavailable */
    uint32_t machine_version; /* the active one */
    bool awaits_version; /* the first one is still to come, with the settings of a new cluster */
    char upgrade_waits[KV_LACKS_BYTES]; /* what a newer one waits for; "": none is known here */
    /* starting founding serving no-leader no-space disk-stalled corrupt data-gone stopping */
    char state[16];
    /* Founding, or without a leader for long: the members that are missing; "" when it is not known
     * yet. */
    char waits_for[320];
    uint64_t term, commit_index, applied_index, last_index;
    uint64_t cluster_commit_index; /* the highest that a leader has sent, or commit_index */
    int64_t revision, oldest_revision, cluster_time_ms;
    int64_t restored_revision; /* as in HelloReply */
    uint64_t keys, data_bytes, history_bytes, used_bytes, history_versions;
    uint64_t sessions, session_bytes; /* with the answers that they keep */
    uint64_t staged_bytes;
    uint64_t waiters;          /* pops that wait */
    uint64_t leases;           /* also those that ended and still have keys */
    uint64_t expiring, leased; /* keys with a time of their own, or fields that have; of leases */
    uint64_t cache_keys, evictions;
    struct kv_keyspace_counts keyspace;
    uint64_t tracked_keys, tracked_items, tracked_prefixes; /* of CLIENT TRACKING */
    uint64_t scripts, libraries, functions, script_bytes;   /* that are stored */
    struct kv_lateness lateness;
    uint64_t key_writes, key_deletions; /* applied here; from 0 after a snapshot is loaded */
    uint64_t topics, topic_messages, topic_bytes; /* retained */
    uint64_t topic_subscriptions, topic_patterns; /* here */
    uint64_t topic_deliveries, topic_gaps;        /* messages told and gaps named here, ever */
    uint64_t unreclaimed_bytes; /* of what is gone: held for views, or not yet freed */
    struct kv_memory_report memory;
    struct kv_member_status members[KV_MEMBERS_MAX];
    uint64_t member_versions[KV_MEMBERS_MAX]; /* the newest machine versions that they know */
    size_t n_members;                         /* 0: there is no log yet */
    char redis_addresses[KV_MEMBERS_MAX][KV_PEER_ADDRESS_BYTES]; /* of the others; "": unknown */
    uint16_t sentinel_ports[KV_MEMBERS_MAX];                     /* at their hosts; 0: unknown */
    uint64_t wal_bytes, wal_syncs, wal_overlapped_syncs, wal_sync_ns_total, wal_sync_ns_max;
    uint64_t wal_sync_counts[KV_WAL_SYNC_BUCKETS + 1];
    int64_t disk_free_bytes; /* below 0: not known */
    uint64_t disk_reserve_bytes;
    struct kv_stall_status stall;
    bool is_data_gone;                       /* the data directory was deleted, moved or replaced */
    uint64_t snapshot_index, snapshot_bytes; /* of the newest */
    uint64_t snapshots_taken, snapshots_installed;
    uint64_t snapshot_fetch_index, snapshot_fetch_bytes; /* being fetched from the leader */
    struct kv_snapshot_progress snapshot_progress;
    bool has_leader_lease;
    uint64_t entries_proposed, commands_proposed, commands_applied, reads_served, confirm_rounds;
    uint64_t forwarded, elections, requests_waiting, request_bytes_waiting, streams;
    uint64_t subscriptions;         /* watches and topics */
    uint64_t subscription_bytes;    /* of the ranges, topics and patterns that they ask for */
    uint64_t subscriptions_behind;  /* that have not been told all */
    uint64_t subscription_items;    /* given, ever */
    uint64_t subscriptions_lost;    /* ended since what they needed was compacted, ever */
    uint64_t subscriptions_crowded; /* times that a turn had too much for live ones, ever */
    uint64_t watches;
    uint64_t watch_events;                    /* told, ever: each once for each watch */
    uint64_t turn_ns_max;                     /* longest turn since kv_node_forget_longest_turn */
    uint64_t turn_cpu_ns_max, long_cpu_turns; /* set by the owner of the loop */
    struct kv_warning_count warnings[KV_WARNING_KINDS]; /* likewise */
    struct kv_node_turns turns;
    uint64_t delayed_ns[KV_FLOW_N_REASONS]; /* in which writes were delayed or refused */
    struct kv_shard_status shard;
    uint64_t uptime_ms;
    struct kv_machine_settings settings;
    uint64_t allowance_bytes; /* the memory that one command may take */
    bool has_caught_up;       /* it has served at some time since its start */
    bool serving;             /* linearizable reads now */
};
void kv_node_status_get(struct kv_node *node, struct kv_node_status *ret_status);
void kv_node_forget_longest_turn(struct kv_node *node);
/* Notes that a network thread refuses requests in this turn, because too many wait. */
void kv_node_note_overload(struct kv_node *node);

#endif
