/* Decides when a leader proposes writes, and what views may keep (docs/internals/write-path.md).
 * It takes measurements, and knows neither the node nor a clock. */
#ifndef KV_NODE_FLOW_POLICY_H
#define KV_NODE_FLOW_POLICY_H

#include "server/node/node.h"
#include "server/node/work/times.h"

/* Entries in flight from which on the next ones are spread. */
enum { KV_UNPACED_ENTRIES = KV_INFLIGHT_ENTRIES_MAX / 2 };

/* Whether entries wait for prompt clients. A trial is a period that does the opposite. */
struct kv_gathering {
    bool pays;
    unsigned confidence; /* grows with each trial that agrees */
    unsigned n_periods;  /* with a choice, since the last trial */
    uint64_t rate;       /* writes a second in the last period */

    /* The current period. */
    bool is_trial;
    bool had_choice; /* an entry could have waited */
    uint64_t began_ns;
    uint64_t n_writes;
};

/* What the leader knows to time its next entry. */
struct kv_flow_pace {
    /* The newest entry of queued writes. */
    uint64_t n_entries;
    uint64_t index;
    uint64_t proposed_ns;
    bool is_syncing;  /* it is neither synced here nor committed */
    size_t n_awaited; /* its prompt clients that have not returned */

    uint64_t gap_ns;         /* between the log's syncs while they overlap, or 0 */
    size_t n_prompt_writes;  /* queued since that entry */
    uint64_t last_sync_ns;   /* how long is_syncing lasted */
    uint64_t sync_ns;        /* the moving average of that */
    uint64_t commit_took_ms; /* from the proposal of the last applied entry */
    struct kv_gathering gathering;
};

/* Zero-initialise. */
struct kv_flow {
    struct kv_flow_pace pace;
    uint64_t slowed_until_ns; /* views delay the next entry of writes until then */

    uint64_t wake_ms; /* a deferred batch is due; 0: none is */
    unsigned reasons; /* a bit for each that this turn has noted, ... */
    unsigned counted; /* ... and the last turn, ... */
    uint64_t turn_ns; /* ... which ended at this time */
    uint64_t delayed_ns[KV_FLOW_N_REASONS];
    enum kv_queue_reason queue_reason; /* of what has waited through the last turn */
};

/* The writes for the next entry. */
struct kv_flow_batch {
    uint64_t bytes;
    size_t n_writes;
    bool has_room;      /* for further writes, and no other write waits */
    size_t n_proposals; /* entries before it that are not applied */
};

struct kv_flow_wait {
    uint64_t until_ns;
    enum kv_flow_reason reason;
};

/* Measurements of the store's memory, in bytes. */
struct kv_flow_store {
    uint64_t bytes;
    uint64_t kept;        /* of these: pinned by views, or unpacked because of them */
    uint64_t unreclaimed; /* replaced versions */
    uint64_t pin_limit;   /* of these */
    uint64_t target, share;
    uint64_t spared;        /* what views may keep beyond the share */
    uint64_t next;          /* what the next write may borrow */
    uint64_t room;          /* free memory beside that, and beside the reserve for a command */
    bool has_only_snapshot; /* no client has a view */
};

struct kv_flow_views {
    uint64_t ns_per_byte; /* the delay for each byte of kv_flow_cost() */
    bool exceed_limit;    /* snapshots and the views of clients end */
    bool exceed_memory;   /* long reads end, too */
};

/* Returns until when the batch waits. A time that has passed lets it go. */
struct kv_flow_wait
kv_flow_decide(struct kv_flow *flow, const struct kv_flow_batch *batch, uint64_t now_ns);
struct kv_flow_views kv_flow_judge_views(const struct kv_flow_store *store);
/* Estimates the bytes that writes make a view keep. */
uint64_t kv_flow_cost(uint64_t bytes, uint64_t elements);
/* Returns the cost that one entry may have, unless it has one write. */
uint64_t kv_flow_cost_max(struct kv_flow_views views);
/* Delays the next entry by the cost of a proposed one. */
void kv_flow_charge(struct kv_flow *flow,
                    struct kv_flow_views views,
                    uint64_t cost,
                    uint64_t now_ns);

/* pace.c */
struct kv_flow_wait
kv_flow_pace_decide(struct kv_flow_pace *pace, const struct kv_flow_batch *batch, uint64_t now_ns);
/* Notes a write of this client, before it is queued. now_ns matters only for its first one. */
void kv_flow_pace_arrived(struct kv_flow_pace *pace, struct kv_listener *client, uint64_t now_ns);
/* Notes an entry with these writes. Its index is the caller's to set. */
void kv_flow_pace_proposed(struct kv_flow_pace *pace,
                           struct kv_op *const *writes,
                           size_t n,
                           uint64_t now_ns);
void kv_flow_pace_synced(struct kv_flow_pace *pace, uint64_t now_ns);

#endif
