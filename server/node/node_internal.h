/* What the files of the node share. */
#ifndef KV_NODE_NODE_INTERNAL_H
#define KV_NODE_NODE_INTERNAL_H

#include "common/arena.h"
#include "common/fiber.h"
#include "common/limits.h"
#include "raft/replica.h"
#include "server/machine/coordination/subscribers.h"
#include "server/node/flow/gate.h"
#include "server/node/node.h"
#include "server/node/op_state.h"
#include "server/node/questions/question.h"
#include "server/node/questions/replicas.h"
#include "server/node/shards/greet.h"
#include "server/node/shards/link.h"
#include "server/node/shards/pubsub/pubsub.h"
#include "server/node/shards/shards.h"
#include "server/node/staging/staging.h"
#include "server/node/subscriptions/channel.h"
#include "server/node/subscriptions/subscription.h"
#include "server/node/subscriptions/topic.h"
#include "server/node/subscriptions/watch.h"

/* One entry of ours that is not applied yet. A slot is NULL when its op has ended early. */
struct kv_proposal {
    uint64_t index;
    uint64_t term;
    uint64_t proposed_ms;
    struct kv_entry_times times;
    struct kv_op **slots;
    uint32_t n_slots;
    bool is_of_time; /* without commands, but for renewals */
    bool is_large;   /* of those of KV_OP_LARGE */
    bool renews;     /* has renewals of leases */
};

/* The entry that is being applied, in slices: between two of its requests other work of the node
 * has its turn. */
struct kv_applying {
    uint64_t index;    /* 0: none is begun */
    size_t rest_bytes; /* of its requests that are left */
    uint32_t slot;     /* of the next one */
    uint64_t effort;   /* since the last look at the clock */
};

/* One slice of that entry. It runs on a fiber, which pauses within long work (docs/adr/0018). */
struct kv_apply_slice {
    uint64_t index;
    struct kv_slice data;
    struct kv_proposal proposal; /* without slots: the entry is not ours */
    const struct kv_op *op;      /* whose request the machine is running: only its reply ends it */
    const Kv__Request *request;  /* that the machine is running, or NULL */
    int64_t noted_revision;      /* up to which live watches have its events */
    bool has_paused;
    bool is_hurried; /* it pauses no more */
    bool ends_entry; /* its result */
};

/* The window of guard 18 with room for entries of a former leadership that are not decided yet. */
#define KV_PROPOSALS_MAX 64u
_Static_assert(KV_PROPOSALS_MAX > 2 * KV_INFLIGHT_ENTRIES_MAX, "proposals of two leaderships fit");

struct kv_peer_hash {
    uint64_t id;
    uint64_t hash;
};

/* State hashes as of one index. */
struct kv_hash_note {
    uint64_t index; /* 0: unused */
    uint64_t own;
    bool has_own;
    struct kv_peer_hash peers[KV_MEMBERS_MAX]; /* on the leader */
    size_t n_peers;
    uint64_t voters[KV_MEMBERS_MAX]; /* who were that at this index */
    size_t n_voters;
};

/* Reads of one turn that share a request for an index. */
struct kv_read_batch {
    struct kv_read read;
    struct kv_node *node;
    uint64_t number;
    struct kv_read_batch *next;
};

/* The client of a pop that waits has left. */
struct kv_leaving {
    uint64_t session_id;
    uint64_t sequence;
    uint64_t at_ms; /* it is told not before */
    /* Its pop is in the log and not applied: how many tries the waiter will have. */
    bool is_early;
    uint32_t tries;
};
struct kv_leavings {
    struct kv_leaving *items;
    size_t n, capacity;
};

/* What the present turn was busy with. */
struct kv_busy {
    uint64_t began_ns;
    uint64_t reads_began_ns;
    uint64_t since_ns; /* the last look at the clock */
    uint64_t longest_ns;
    const char *cause; /* of that */
    unsigned command;  /* that has run since the last look; 0: none */
    unsigned n_small;  /* as many small ones have */
    uint64_t named_ns; /* that kv_node.named has taken of this turn; 0: no command is named */
};

/* The longest command of a turn, if it was long. */
struct kv_named_command {
    unsigned command;
    struct kv_sender sender;
};

struct kv_node_peer {
    uint64_t id; /* 0: nobody has the place */
    char client_address[280];
    char redis_address[KV_PEER_ADDRESS_BYTES];
    uint16_t sentinel_port;
    uint64_t machine_version; /* the newest that it knows, as it has said; 0: nothing yet */
    uint64_t subscribed, sent_subscribed; /* its filter of channels, and ours as it has it */
    struct kv_peer_holding holding;
    /* Replies to what it forwarded, gathered during a turn. */
    struct kv_buf replies;
    uint64_t *reply_ids;
    uint32_t *reply_sizes;
    size_t n_replies;
    struct kv_buf reply_times; /* ForwardReply.times */
    uint32_t timed_sent;       /* `sent` of the op that the last of these is of */
};

/* Requests that a trial has let pass: a row of AuthReport or ShardReport. */
struct kv_trial_row {
    char user[KV_USER_NAME_BYTES_MAX + 1];
    const char *right; /* or the reason; static */
    uint8_t example[KV_TRIAL_NAME_BYTES];
    uint8_t other[KV_TRIAL_NAME_BYTES];
    size_t example_size, other_size;
    size_t group_size; /* all requests of the row share so many bytes of the example */
    Kv__Request__CommandCase command;
    uint64_t count;
    uint64_t newest_ms;
};
struct kv_trial {
    struct kv_trial_row *rows; /* room for KV_TRIAL_ROWS_MAX, or NULL */
    size_t n;
    uint64_t others;
    bool is_by_command; /* each command has its own rows */
};

/* The cache keys that the node has read. One such report at a time is in progress. */
struct kv_node_reads {
    struct kv_node_report report;
    uint64_t due_ms;        /* of the next one of cache keys, on the node's clock */
    int64_t revision;       /* when the last one of them was made */
    uint64_t wake_ms;       /* 0: never */
    bool is_reporting;      /* the state machine has not learned how the last one ended */
    int64_t entry_ms;       /* the cluster time of the last entry, ... */
    uint64_t entry_seen_ms; /* ... and when this node applied it */
};

struct kv_node_memory {
    uint64_t long_entry_ms; /* when an entry has last paused; 0: long ago */
    uint64_t write_waits_since_ms;
    bool write_waits;           /* for packing after a long entry */
    uint64_t proposed_room;     /* memory-room or data-room, as this node proposed it last */
    uint64_t again_ms;          /* another one is proposed no earlier, unless that one is applied */
    int64_t overhead_bytes;     /* of the store beyond what is counted, at the last turn */
    uint64_t unpacked_bytes;    /* by which that has grown under views, which stop packing */
    uint64_t unpacked_until_ms; /* then packing has had its time */
    int64_t aged_revision;      /* up to it, history is past its age and was looked at */
    bool must_drop_state;       /* for a snapshot, as soon as no view is open */
    bool has_no_state;          /* the machine is a stand-in, until a snapshot is installed */
    bool has_warned;            /* see kv_node_warn_of_size() */
};

/* When the leader's next entry with renewals of leases is due, in cluster time. */
struct kv_renewals {
    int64_t due_ms;
    int64_t latest_ms; /* up to which further renewals postpone it */
};

struct kv_node_packing {
    uint64_t changes;     /* of the machine, at the last turn */
    uint64_t heat;        /* recent changes ... */
    uint64_t heat_period; /* ... halved with each new period */
    uint64_t quiet_ms;    /* from then on the node counts as idle */
    uint64_t step_ms;     /* of the next step under load */
    uint64_t wake_ms;     /* 0: nothing is due */
};

/* The cluster time, while this node leads. */
struct kv_node_clock {
    int64_t base_ms; /* at base_ns */
    uint64_t base_ns;
    int64_t proposed_ms;       /* of our newest entry */
    unsigned expiring_wanted;  /* entries without commands that may be under way at once */
    uint64_t expiring_took_ns; /* to apply the last of them, if it has left some */
    uint64_t expiring_free_ns; /* the next one is not proposed earlier */
    int64_t epoch_due_ms;      /* of the next look at the Unix time */
    uint64_t wake_ms;          /* when the next entry may be needed, on the node's clock */
};

/* The versions of the machine. */
struct kv_node_versions {
    uint64_t rise_term;      /* in which we proposed the next one, which is ... */
    uint32_t rise_version;   /* ... this */
    uint32_t known_by_all;   /* the newest one that all members know, ... */
    uint64_t known_since_ns; /* ... and since when */
    uint64_t due_ns;         /* see kv_node_awaits_version(); 0 until a leader is known */
};

/* The revisions of this node's snapshots. */
struct kv_node_saved {
    int64_t revision;      /* of the newest (0: none), ... */
    int64_t next_revision; /* ... which is this one ... */
    uint64_t next_number;  /* ... once so many are taken */
};

/* The slow turn that was logged last. */
struct kv_slow_log {
    uint64_t at_ms;
    uint64_t took_ns; /* 0: none yet */
    unsigned n_skipped;
};

struct kv_node {
    struct kv_node_options options;
    struct kv_env env;
    struct kv_replica *replica;
    struct kv_machine *machine;
    size_t n_views; /* of it that are open, the long reads' too */
    struct kv_node_saved saved;
    struct kv_node_long_read *long_reads[KV_READS_AT_ONCE]; /* of the read worker, or NULL */

    struct kv_dlist kept_views; /* between two long reads */
    size_t n_kept_views;
    size_t n_reads_in_pieces;                /* that have sent a piece, and have not ended */
    uint64_t n_long_reads;                   /* that have begun */
    struct kv_retired_machine *retired;      /* former ones, not freed yet */
    struct kv_replica_status replica_status; /* as of the start of the turn */

    struct kv_node_memory memory;
    struct kv_node_packing packing;

    struct kv_op_list lists[KV_OP_STATES];
    size_t n_ops; /* but for subscriptions that have begun */
    size_t ops_bytes;

    struct kv_proposal proposals[KV_PROPOSALS_MAX];
    size_t proposals_first;
    size_t n_proposals;
    struct kv_flow flow;
    uint64_t released_index; /* the highest entry that an op has left, applied or not */
    /* Ids of forwarded writes, plus 1: the highest that an op has left, and the highest that the
     * leader's log has answered. */
    uint64_t released_forward, logged_forward;
    struct kv_applying applying;
    struct kv_apply_mark *mark; /* NULL: none */
    struct kv_apply_slice slice;
    struct kv_fiber *fiber;

    struct kv_dlist transfers; /* of staged writes */
    struct kv_op **forwards;   /* KV_FORWARD_MAX slots by id */
    uint64_t forward_next;     /* id of the next forwarded command */

    uint64_t read_batch_number;
    size_t n_read_batches;
    uint64_t read_retry_ms; /* no request for an index before; 0 when leadership changes */

    struct kv_node_peer peers[KV_PEERS_MAX];
    size_t n_peers; /* places that were ever taken */

    uint64_t led_term;       /* the term that we lead, or 0 */
    uint64_t led_index;      /* the end of the log when we began to */
    uint64_t bootstrap_term; /* in which the settings of a new cluster were proposed */
    struct kv_node_versions versions;
    struct kv_node_clock clock;
    struct kv_renewals renewals;
    struct kv_leavings leavings;       /* while we lead: what the machine is to be told */
    uint64_t parked_term;              /* of ours, which has begun with parking what waited */
    uint64_t waits_term, waits_leader; /* when pops and writes were last sent again */
    uint64_t repeat_ms;                /* when writes that a leader has refused are repeated */
    uint64_t sweep_ms;                 /* in version 1: when those without a client end */

    size_t n_backup_reads; /* jobs under way */

    uint64_t restored_index; /* of the entry Restored: nobody is served before it; 0: none */

    /* The last cuts of history that this leader has proposed for a tight or short disk. */
    struct kv_room_cut {
        int64_t revision;
        uint64_t at_ms;
        uint64_t history_bytes; /* before it */
    } short_cut, long_cut;

    struct kv_trial trial;
    struct kv_trial shard_trial;

    struct kv_subscriptions subscriptions;
    struct kv_watches watches;
    struct kv_topic_groups topics;
    struct kv_channels channels;

    struct kv_hash_note hashes[KV_STATE_HASH_NOTES];
    /* Here our state was not that of the majority, or the data directory was gone; 0: fit. */
    uint64_t unfit_index;

    bool stopping;
    bool stop_told;
    bool dead;
    bool again; /* something is left for another turn at once */
    uint64_t stop_deadline_ms;
    uint64_t started_ns;
    uint64_t expire_ms;            /* next look at deadlines */
    uint64_t paused_ns;            /* such a look has last found a command paused; 0: none has */
    uint64_t earliest_deadline_ns; /* no op has an earlier one */
    uint64_t timer_ms;
    struct kv_arena arena;
    struct kv_buf reply_buf;
    struct kv_buf large_entry; /* empty: the memory that is prepared for the next one */
    size_t large_entry_bytes;

    uint64_t entries_proposed;
    uint64_t commands_proposed;
    uint64_t commands_applied;
    uint64_t reads_served;
    uint64_t forwarded;
    uint64_t turn_ns_max;
    struct kv_node_turns turns;
    struct kv_busy busy;
    struct kv_named_command named;
    struct kv_slow_log slow_log;
    struct kv_node_reads reads;
    struct kv_node_report hold_report; /* of a hold of history */
    bool has_caught_up;                /* as in struct kv_node_status */
    struct kv_node_shards shards;
    struct kv_pubsub pubsub;
    struct kv_node_links links;
    struct kv_node_greeting greeting;
};

/* node.c */
/* Goes on with an op whose version is active. */
void kv_node_dispatch(struct kv_node *node, struct kv_op *op);
uint64_t kv_node_now_ns(const struct kv_node *node);
struct kv_node_peer *kv_node_peer(struct kv_node *node, uint64_t id);
const char *kv_node_client_address(struct kv_node *node, uint64_t id); /* "" unknown */
void kv_node_die(struct kv_node *node, int status, const char *message);

/* node_turns.c */
void kv_node_begin_turn(struct kv_node *node);
void kv_node_end_turn(struct kv_node *node);
/* The time since the last call was spent on this; static. */
void kv_node_spent(struct kv_node *node, const char *cause);
/* Around each command that the machine runs. size: of the request. The request and its op, which
 * may be NULL, may be gone at the end. */
void kv_node_begin_command(struct kv_node *node,
                           struct kv_op *op,
                           const Kv__Request *request,
                           size_t size);
void kv_node_end_command(struct kv_node *node);
/* Stamps the entries that the replica's status shows as stored or committed. */
void kv_node_stamp_entries(struct kv_node *node);
/* Ends the work of an op with is_running. */
void kv_node_end_work(struct kv_node *node, struct kv_op *op);
/* Notes that a command has just run for so long, for the line of a slow turn. op may be NULL. */
void kv_node_name_command(struct kv_node *node,
                          const Kv__Request *request,
                          const struct kv_op *op,
                          uint64_t took_ns);

/* node_op.c */
void kv_node_move(struct kv_node *node, struct kv_op *op, enum kv_op_state state);
/* To the front of the list. */
void kv_node_move_first(struct kv_node *node, struct kv_op *op, enum kv_op_state state);
/* To KV_OP_UNREAD, and from there back to KV_OP_INDEXED all of a listener. */
void kv_node_await_reader(struct kv_node *node, struct kv_op *op);
void kv_node_reader_came(struct kv_node *node, struct kv_listener *listener);
/* Ends the op by a reply; it is the submitter's again. */
void kv_node_finish(struct kv_node *node, struct kv_op *op, Kv__Reply *reply);
void kv_node_finish_packed(struct kv_node *node, struct kv_op *op, struct kv_slice reply);
/* Ends it by an error, as a reply or the end of its stream. */
void kv_node_fail(struct kv_node *node, struct kv_op *op, int status, const char *format, ...)
    KV_PRINTF(4, 5);
void kv_node_refuse(struct kv_node *node, struct kv_op *op, struct kv_refusal *refusal);
/* With BUSY, and the limit in the hint. */
struct kv_node_limit {
    const char *name;
    uint64_t value;
};
void kv_node_fail_limit(struct kv_node *node,
                        struct kv_op *op,
                        const struct kv_node_limit *limit,
                        const char *format,
                        ...) KV_PRINTF(4, 5);
/* Unlinks an op whose final stream item has been given. */
void kv_node_release(struct kv_node *node, struct kv_op *op);
/* Takes the op out of whatever else points at it. */
void kv_node_forget_places(struct kv_node *node, struct kv_op *op);
void kv_node_expire(struct kv_node *node);
/* A pop that waits has its time besides the request's. */
void kv_node_extend_deadline(struct kv_op *op);
/* Nothing was done, since this node ends. */
void kv_node_fail_stopping(struct kv_node *node, struct kv_op *op);
/* Once the replica has withdrawn: the node serves no longer, and ends what is under way. */
void kv_node_end_if_data_gone(struct kv_node *node);
/* Whether a read needs no read index: it is serializable, or a backup of a node that has withdrawn.
 */
bool kv_node_reads_here(const struct kv_node *node, const struct kv_op *op);
/* Whether the node serves no longer, and the op is none of the few that it still answers. */
bool kv_node_refuses_as_unfit(const struct kv_node *node, const struct kv_op *op);
/* Ends it, or everything, with CORRUPT. */
void kv_node_fail_unfit(struct kv_node *node, struct kv_op *op);
void kv_node_fail_all_unfit(struct kv_node *node);
/* Send a read or subscription to the leader, or all that would wait for this node's stalled disk.
 */
void kv_node_fail_stalled(struct kv_node *node, struct kv_op *op);
void kv_node_fail_all_stalled(struct kv_node *node);

/* node_progress.c */
/* Takes an op with is_progress. */
void kv_node_progress(struct kv_node *node, struct kv_op *op);
/* Releases the listener's progress request if all its subscriptions are live. */
void kv_node_progress_wake(struct kv_node *node, struct kv_listener *listener);
/* Answers the requests that are due. Runs after kv_subscriptions_turn(). */
void kv_node_progress_turn(struct kv_node *node);

/* node_wait.c */
/* A pop that may wait for minutes. */
bool kv_node_may_wait(const struct kv_op *op);
/* Nobody is there any more for the answer of what waits. */
void kv_node_wait_left(struct kv_node *node, const Kv__SessionStamp *stamp);
/* The op is about to end without its answer: tells the leader, if it waits there or will. */
void kv_node_leave_wait(struct kv_node *node, const struct kv_op *op);
void kv_node_receive_cancel(struct kv_node *node,
                            uint64_t from_id,
                            const Kv__ForwardCancel *cancel);
/* With the connection to a node its clients are away. */
void kv_node_waits_of_peer_left(struct kv_node *node, uint64_t peer_id);
/* The leader that it was sent to leads no longer; it is in no place but its list. */
void kv_node_wait_again(struct kv_node *node, struct kv_op *op);
/* Role or term may have changed. */
void kv_node_waits_follow(struct kv_node *node);
/* The leader's. False: nothing else may be proposed yet. */
bool kv_node_waits_turn(struct kv_node *node);
/* That was so, and a further turn changes it. */
bool kv_node_waits_are_held(struct kv_node *node);

/* node_repeat.c */
/* Back to the front of the queue, from wherever it is. */
void kv_node_repeat(struct kv_node *node, struct kv_op *op);
/* The same for all that this leader has (0: any) and that may be repeated. */
void kv_node_repeat_forwarded(struct kv_node *node, uint64_t leader_id);
/* Whether a leader's refusal is kept from the client, since the write will be repeated. */
bool kv_node_waits_for_leader(struct kv_node *node, const struct kv_op *op, unsigned code);
/* Each turn of a node that does not lead. */
void kv_node_repeats_follow(struct kv_node *node);
/* It led, and the next leader has not shown yet what of its log stays: what came later waits. */
bool kv_node_has_undecided(const struct kv_node *node);

/* The machine's function for a reply that no retry can get. */
void kv_node_take_unkept_reply(void *arg, const Kv__SessionStamp *stamp, Kv__Reply *reply);

/* node_clock.c */
int64_t kv_node_cluster_time_ms(const struct kv_node *node);
/* For kv_replica_ops. */
int64_t kv_node_read_time_ms(void *arg);
/* Role or term may have changed. */
void kv_node_clock_leads(struct kv_node *node);
/* An entry was applied; its commands were done at began_ns. */
void kv_node_clock_applied(struct kv_node *node, uint64_t began_ns);
/* Proposes an empty entry when the time is due, and says when to look again. The leader's. */
void kv_node_clock_turn(struct kv_node *node);
/* Logs how cluster time relates to Unix time, if that has changed. Precedes the writes of a turn.
 */
void kv_node_epoch_turn(struct kv_node *node);

/* node_lease.c */
/* Gathered with others. A keepalive that its client has blown up is a write like any other: many of
 * them, or one that no entry takes, would hold the rest up. */
bool kv_node_is_renewal(const struct kv_op *op);
void kv_node_queue_renewal(struct kv_node *node, struct kv_op *op);
/* How many of the renewals that wait go first into an entry of this time, and their bytes. When not
 * all of them do, the time becomes one that ends none of the others' leases. */
uint32_t kv_node_renewals(const struct kv_node *node, int64_t *time_ms, size_t *ret_bytes);
/* Notes that an entry of this time has taken n of them. */
void kv_node_renewals_proposed(struct kv_node *node, int64_t time_ms, uint32_t n);
/* We lead from now on, or no longer: a renewal waits where it has its way. */
void kv_node_renewals_lead(struct kv_node *node);
void kv_node_renewals_follow(struct kv_node *node);
/* Cluster time at which those that wait are due; INT64_MAX: none waits. */
int64_t kv_node_renewals_due_ms(const struct kv_node *node);

/* node_write.c */
/* An entry without commands, but for renewals of leases that it would end. False: not now. */
bool kv_node_propose_time(struct kv_node *node);
/* Proposes an entry with one request of the node's own; nobody hears its answer. False: not now. */
bool kv_node_propose_own(struct kv_node *node, const Kv__Request *request);
/* The same for several requests, in an entry of this version of the machine. */
bool kv_node_propose_requests(struct kv_node *node,
                              uint32_t version,
                              const Kv__Request *requests,
                              size_t n);
/* --- node_memory.c --- */
/* Begins each turn. False: the node has ended. */
bool kv_node_memory_turn(struct kv_node *node);
/* Between two commands, after a long entry: frees or packs a little if the next write might not fit
 * the memory. True: that write waits for another turn. */
bool kv_node_makes_room(struct kv_node *node);
/* Tells whether a view has just ended, and much that was written under it is still unpacked. */
bool kv_node_packing_is_behind(const struct kv_node *node);
/* A part of each turn (node_packing.c). True: the next turn has more to do. */
bool kv_node_packing_turn(struct kv_node *node);
/* Returns the memory that the store should stay within: its share at most. */
uint64_t kv_node_store_target(const struct kv_node *node);
/* Returns the weight that fills the store's share of this node's memory; 0: that has no limit. */
uint64_t kv_node_memory_room(const struct kv_node *node);
/* The leader logs how much data its memory holds. */
void kv_node_data_room_turn(struct kv_node *node);
/* Leader: proposes an entry that cuts aged history, if no other entry has come for so long. */
void kv_node_history_turn(struct kv_node *node);
/* As kv_state_ops.is_making_room. */
bool kv_node_is_making_room(void *arg);
/* Ends an op that needs the state, while the node has none. */
void kv_node_fail_stateless(struct kv_node *node, struct kv_op *op);
/* Ends a node that has no state and needs one now. Its next start reads the data directory. */
void kv_node_restart_stateless(struct kv_node *node);
/* Logs a warning if a state of so many bytes is well above the store's share of the memory, unless
 * *has_warned. The kernel may kill the process soon after. Any thread. */
void kv_node_warn_of_size(uint64_t bytes, bool *has_warned);
void kv_node_memory_report(const struct kv_node *node, struct kv_memory_report *ret_report);

/* --- node_cache.c --- */
/* Precedes the reads of a turn. Tells the state machine the time, and how the last report ended. */
void kv_node_cache_begin_turn(struct kv_node *node);
/* Reports the reads of cache keys, if a report is due. Not while the machine is paused. */
void kv_node_cache_turn(struct kv_node *node);
/* Submits the last request again. */
void kv_node_report_again(struct kv_node *node, struct kv_node_report *report);
/* --- node_bootstrap.c --- */
/* Proposes an entry that makes the machine's version active. False: not now. */
bool kv_node_propose_version(struct kv_node *node, uint32_t version);
/* As kv_node_propose_version() for the first version of a cluster, with the settings of new ones.
 */
bool kv_node_propose_first_version(struct kv_node *node, uint32_t version);
/* False: the first entry of a cluster with users or shards is not proposed yet, and no other may
 * be. */
bool kv_node_bootstrap_turn(struct kv_node *node);
/* False: the log takes no entry now. */
bool kv_node_propose_setting(struct kv_node *node,
                             const char *name,
                             uint64_t value,
                             bool at_bootstrap);
/* --- node_backup.c --- */
/* The state has all that the client can want of it. */
void kv_node_backup_begin(struct kv_node *node, struct kv_op *op);
void kv_node_backup_end(struct kv_op *op);
void kv_node_backups_turn(struct kv_node *node);
/* When the next piece may be read; UINT64_MAX: nothing waits for its time. */
uint64_t kv_node_backups_wake_ms(const struct kv_node *node);
/* Call at the deadline of a backup or a snapshot. An open deadline moves on if there was progress.
 * Otherwise the op fails. */
void kv_node_long_work_is_due(struct kv_node *node, struct kv_op *op);
/* Fills the message, and returns it. NULL: no snapshot of this member is known to be in progress.
 */
Kv__SnapshotProgress *
kv_node_snapshot_progress(struct kv_node *node, uint64_t member_id, Kv__SnapshotProgress *message);
/* --- node_log_read.c --- */
void kv_node_log_read(struct kv_node *node, struct kv_op *op);
void kv_node_log_read_end(struct kv_op *op);
/* --- node_version.c --- */
/* The machine's version that our entries are stamped with; 0: a new cluster's is not known yet. */
uint32_t kv_node_stamp(const struct kv_node *node);
/* KV_UNSUPPORTED: the command is of a version that this node does not know. */
int kv_node_check_version(void *arg,
                          struct kv_slice data,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Is the version that it needs active? Else it has ended with UNSUPPORTED, or waits in KV_OP_GATED
 * until this node knows. */
bool kv_node_passes_gate(struct kv_node *node, struct kv_op *op);
/* Tells whether the machine has no version, but is about to get its first one. */
bool kv_node_awaits_version(const struct kv_node *node);
/* Tells whether a new cluster's leader can propose its first version, which brings the settings. */
bool kv_node_expects_version(const struct kv_node *node);
/* Looks again at those that wait. */
void kv_node_gates_turn(struct kv_node *node);
int kv_node_check_active(const struct kv_node *node,
                         uint32_t version,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* A member has said what it knows. */
void kv_node_version_heard(struct kv_node *node);
/* Proposes the first version of a new cluster, or the next one when its time has come. The leader's
 * and the others'. */
void kv_node_version_turn(struct kv_node *node);
void kv_node_version_follow(struct kv_node *node);
/* ClusterUpgrade and UpgradeWithout. */
void kv_node_upgrade(struct kv_node *node, struct kv_op *op);
/* The members, and what they know. */
void kv_node_look_at_members(struct kv_node *node, struct kv_node_status *ret_status);
/* A member that does not know the version, or has not said so; 0: all know it. */
uint64_t kv_node_who_lacks(const struct kv_node *node, uint32_t version);
/* Why that member lacks it, and what an operator can do. Returns the text. */
const char *kv_node_say_who_lacks(const struct kv_node *node,
                                  uint64_t id,
                                  uint32_t version,
                                  char text[KV_LACKS_BYTES]);
/* What the next version waits for; "": this node knows none. */
void kv_node_upgrade_waits(const struct kv_node *node, char *text, size_t size);
void kv_node_propose(struct kv_node *node);
/* A write that has come, or comes again. */
void kv_node_queue_write(struct kv_node *node, struct kv_op *op);
/* This node does not lead: the large ones are forwarded like all others. */
void kv_node_large_writes_follow(struct kv_node *node);
/* Is an entry with writes of this list, KV_OP_LARGE or KV_OP_RENEWAL, not applied yet? */
bool kv_node_has_proposed(const struct kv_node *node, enum kv_op_state from);
/* Ends the ops that a proposal still has, and frees its slots. */
void kv_node_drop_proposal(struct kv_node *node, struct kv_proposal *proposal);
void kv_node_truncated(void *arg, uint64_t first_index);

/* node_apply.c */
bool kv_node_apply(
    void *arg, uint64_t index, uint64_t term, enum kv_entry_type type, struct kv_slice data);
/* Applies node->slice, on the fiber. */
void kv_node_apply_slice(void *arg);
/* The machine's function for what waited. */
void kv_node_woken(void *arg, void *tag, Kv__Reply *reply);
/* Another state takes this one's place: whoever waits here asks again. */
void kv_node_fail_waiting(struct kv_node *node, const char *why);

/* node_pause.c */
int kv_node_open_fiber(struct kv_node *node) KV_MUST_CHECK;
/* On the fiber: lets the work that begins now pause, if it turns out long. */
void kv_node_allow_pauses(const struct kv_node *node);
/* Whether a command is half done. */
bool kv_node_is_paused(const struct kv_node *node);
/* Ends a paused slice at once, before its entry or the machine goes. */
void kv_node_end_pause(struct kv_node *node);

/* node_forward.c */
void kv_node_forward(struct kv_node *node);
/* Sends a change of members to the leader. The op stays as it is if that cannot be done now. */
void kv_node_forward_change(struct kv_node *node, struct kv_op *op);
void kv_node_receive(void *arg,
                     uint64_t from_id,
                     const Kv__PeerMessage *message,
                     struct kv_slice bulk);
void kv_node_forward_lost(struct kv_node *node, uint64_t peer_id);
void kv_node_remote_reply(struct kv_node *node, struct kv_op *op, struct kv_slice reply);
/* Without a reply. */
void kv_node_remote_end(struct kv_node *node, struct kv_op *op);
void kv_node_flush_replies(struct kv_node *node);
/* Of this node's client; id 0: any. */
bool kv_node_is_remote(const struct kv_op *op, uint64_t from_id, uint64_t id);
/* Without a reply, which nobody there waits for. */
void kv_node_drop_remote(struct kv_node *node, struct kv_op *op);

/* node_snapshot.c: the replica's ops on the state */
struct kv_retired_machine;
uint64_t kv_node_state_bytes(void *arg);
uint64_t kv_node_state_load_ns(void *arg);
bool kv_node_state_is_full_cache(void *arg);
/* On the leader: cuts history that is a large part of the state, while disks need room. */
void kv_node_room_turn(struct kv_node *node);
void *kv_node_snapshot_open(struct kv_node *node, bool without_history);
/* Opens the view of a snapshot that the node keeps, unlike a backup. */
void *kv_node_snapshot_begin(void *arg);
int64_t kv_node_saved_revision(const struct kv_node *node, uint64_t snapshots_taken);
int kv_node_snapshot_read(void *snapshot, struct kv_buf *buf, size_t max_bytes);
void kv_node_snapshot_close(void *arg, void *snapshot);
/* One of node->n_views, which counts those of the present machine, has ended. */
void kv_node_view_closed(struct kv_node *node, const struct kv_machine *machine);
void *kv_node_restore_open(void);
int kv_node_restore_feed(void *restore, struct kv_slice piece, struct kv_error *ret_error);
int kv_node_restore_finish(void *restore, struct kv_error *ret_error);
void kv_node_restore_close(void *restore);
void kv_node_restore_install(void *arg, void *restore, uint64_t index);
void kv_node_snapshot_done(
    void *arg, int status, uint64_t index, uint64_t size_bytes, const struct kv_error *error);
/* At the end: those whose freeing has not run. */
void kv_node_free_retired(struct kv_node *node);
/* Takes a machine in place of the present one, which the snapshot worker frees. */
void kv_node_replace_machine(struct kv_node *node, struct kv_machine *machine);

/* node_hash.c */
/* tell: the leader, too. */
void kv_node_note_hash(struct kv_node *node, uint64_t index, bool tell);
void kv_node_receive_hash(struct kv_node *node, uint64_t from_id, const Kv__StateHash *hash);
/* The peer may be another process now, with a sound state: its next hash will tell. */
void kv_node_forget_hashes(struct kv_node *node, uint64_t peer_id);
void kv_node_receive_verdict(struct kv_node *node, const Kv__StateVerdict *verdict);
/* Our state is not to be trusted: no answers from it, no leadership, no snapshots. */
void kv_node_become_unfit(struct kv_node *node, uint64_t index, uint64_t hash);

/* node_noop.c */
/* Sends a new write to the path of reads if it is a no-op, or else to the log. */
void kv_node_route_write(struct kv_node *node, struct kv_op *op);
/* Queues all no-ops of the op's listener for the log. Returns the next op that stays in the op's
 * list, or NULL. */
struct kv_op *kv_node_log_noops(struct kv_node *node, const struct kv_op *op);
/* Answers a no-op whose index is applied, or queues it. Returns likewise. */
struct kv_op *kv_node_serve_noop(struct kv_node *node, struct kv_op *op);

/* node_read.c */
void kv_node_start_reads(struct kv_node *node);
void kv_node_serve_reads(struct kv_node *node);
/* Answers a read whose index is applied, or that needs none: now, or when its client may have more.
 */
void kv_node_serve_read(struct kv_node *node, struct kv_op *op);
/* Checks a long read just before its view is taken. True: it meets due or flushed keys, and waits
 * for the next entry. */
bool kv_node_long_read_waits(struct kv_node *node, struct kv_op *op);
/* Whether the answer of a read may be made now. */
enum kv_reply_room kv_node_reply_room(struct kv_node *node, struct kv_op *op);
void kv_node_serve_streams(struct kv_node *node);
/* True: the op counts what is more than one command may look at, and goes on in pieces. code: of
 * the answer that it has so far. */
bool kv_node_count_again(struct kv_node *node, struct kv_op *op, int code);

/* reads/long_read.c */
/* Reads on the core. False: that would take long, and fn was not called. */
bool kv_node_read_short(struct kv_node *node, struct kv_op *op, kv_machine_reply_fn fn, void *arg)
    KV_MUST_CHECK;
/* Answers the op from the state of now, or of soon, on the read worker. */
void kv_node_read_long(struct kv_node *node, struct kv_op *op);
void kv_node_long_reads_turn(struct kv_node *node);
/* The op ends before its answer is there. */
void kv_node_long_read_left(struct kv_op *op);
void kv_node_long_read_close(struct kv_node *node);

/* --- node_view.c --- */
struct kv_machine_reader;
/* Checks the next read of a view with `scan`. False: the op has failed. */
bool kv_node_may_scan(struct kv_node *node, struct kv_op *op);
/* Returns a reader of node->machine: that of the op's view, or a new one. KV_NO_MEMORY. */
int kv_node_reader_open(struct kv_node *node,
                        const struct kv_op *op,
                        struct kv_machine_reader **ret_reader) KV_MUST_CHECK;
/* Leaves the reader to the view, or closes it. view: may be NULL. */
void kv_node_reader_close(struct kv_node *node,
                          struct kv_view *view,
                          struct kv_machine *machine,
                          struct kv_machine_reader *reader);
/* Closes the readers that are unwanted, too costly or of another machine. Precedes each open. */
void kv_node_views_turn(struct kv_node *node);
void kv_node_views_close(struct kv_node *node);

/* node_members.c: peers come and go as the replica says */
void kv_node_peer_added(void *arg, uint64_t peer_id);
void kv_node_peer_removed(void *arg, uint64_t peer_id);
/* Is it a member, and not only a node that speaks with us? */
bool kv_node_is_member(const struct kv_node *node, const struct kv_node_peer *peer);
/* struct kv_replica_ops */
int kv_node_check_change(void *arg, uint64_t machine_version, struct kv_error *ret_error);
size_t kv_node_voters_max(void *arg);
bool kv_node_has_names(void *arg);
/* A command that changes the members. */
void kv_node_change_members(struct kv_node *node, struct kv_op *op);
bool kv_node_is_member_change(const struct kv_op *op);
/* The node has learned that it is removed: answers the changes that asked for that. */
void kv_node_finish_own_removal(struct kv_node *node);
void kv_node_members_turn(struct kv_node *node);
void kv_node_answer_members(struct kv_node *node, struct kv_op *op);

/* node_access.c */
/* Checks the rights for an op that the machine does not answer. False: the op has ended. */
bool kv_node_permits(struct kv_node *node, struct kv_op *op);
/* Returns a number that changes with the rights, and with the slots that are served. */
uint64_t kv_node_rules_revision(const struct kv_node *node);
/* Checks both before a further piece of a stream. False: the op has ended. */
bool kv_node_still_permits(struct kv_node *node, struct kv_op *op);
/* Returns whether an op of class NODE is checked only after a read index. */
bool kv_node_needs_index(const struct kv_node *node, const struct kv_op *op);
/* Counts a request, and returns its row. NULL: there is no room for a new one. */
struct kv_trial_row *kv_trial_note(const struct kv_node *node,
                                   struct kv_trial *trial,
                                   const struct kv_trial_refusal *refusal);
void kv_trial_clear(struct kv_trial *trial);
/* The machine's function for the mode AUTH_TRIAL; arg: the node. */
void kv_node_note_trial(void *arg, const struct kv_trial_refusal *refusal);
void kv_node_answer_trial(struct kv_node *node, struct kv_op *op);

/* node_admin.c */
/* Tells whether the node has a leader, and has applied nearly all that is committed. */
bool kv_node_is_serving(const struct kv_node *node);
void kv_node_admin(struct kv_node *node, struct kv_op *op);
void kv_node_transfers_changed(struct kv_node *node);

#endif
