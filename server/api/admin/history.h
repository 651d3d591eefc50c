/* The load of the whole cluster in the last hour: a ring of fixed size. Times are milliseconds
 * since the start of this node. Pure; one thread. */
#ifndef KV_API_ADMIN_HISTORY_H
#define KV_API_ADMIN_HISTORY_H

#include "common/text/json_write.h"
#include "server/net/stats.h"

enum {
    KV_HISTORY_STEP_MS = 5000,
    KV_HISTORY_STEPS = 3600 * 1000 / KV_HISTORY_STEP_MS,
    KV_HISTORY_SLOTS = KV_HISTORY_STEPS + 2, /* the newest two may still get reports */
};

/* Counts of an interval. A step gets a fraction of an interval that it overlaps. */
struct kv_load {
    float requests;
    float revisions;
    float latencies[KV_STATS_BUCKETS + 1]; /* requests by kv_stats_bounds_ns; then the slower */
};

/* Zero at first. 54 KiB. */
struct kv_history {
    uint64_t now_ms;
    struct kv_history_slot {
        struct kv_load load;
        uint32_t reported_ms; /* the sum over the members */
        uint32_t n_members;
    } slots[KV_HISTORY_SLOTS];
};

/* Moves the present forward, and forgets the steps that are older than an hour. */
void kv_history_advance(struct kv_history *history, uint64_t now_ms, size_t n_members);
/* Spreads the load of one member evenly over the interval before end_ms, which is not after the
 * present. */
void kv_history_add(struct kv_history *history,
                    const struct kv_load *load,
                    uint64_t end_ms,
                    uint32_t interval_ms);
/* Writes the members step_ms, age_ms (of the last step's end) and steps, the oldest first. A step
 * is [requests, revisions, median in us, 99th percentile in us, whether all members reported]. */
void kv_history_write(const struct kv_history *history, struct kv_json_writer *writer);

#endif
