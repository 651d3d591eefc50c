/* The load of the whole cluster in the last hour: a ring of fixed size. Times are milliseconds
 * since the start of this node. Pure; one thread. */
#ifndef KV_API_ADMIN_TIMELINE_H
#define KV_API_ADMIN_TIMELINE_H

#include "common/text/json_write.h"
#include "server/net/stats.h"

enum {
    KV_TIMELINE_STEP_MS = 5000,
    KV_TIMELINE_STEPS = 3600 * 1000 / KV_TIMELINE_STEP_MS,
    KV_TIMELINE_SLOTS = KV_TIMELINE_STEPS + 2, /* the newest two may still get reports */
};

/* Counts of an interval. A step gets a fraction of an interval that it overlaps. */
struct kv_load {
    float requests;
    float revisions;
    float latencies[KV_STATS_BUCKETS + 1]; /* requests by kv_stats_bounds_ns; then the slower */
};

/* Zero at first. 54 KiB. */
struct kv_timeline {
    uint64_t now_ms;
    struct kv_timeline_slot {
        struct kv_load load;
        uint32_t reported_ms; /* the sum over the members */
        uint32_t n_members;
    } slots[KV_TIMELINE_SLOTS];
};

/* Moves the present forward, and forgets the steps that are older than an hour. */
void kv_timeline_advance(struct kv_timeline *timeline, uint64_t now_ms, size_t n_members);
/* Spreads the load of one member evenly over the interval before end_ms, which is not after the
 * present. */
void kv_timeline_add(struct kv_timeline *timeline,
                     const struct kv_load *load,
                     uint64_t end_ms,
                     uint32_t interval_ms);
/* Writes the members step_ms, age_ms (of the last step's end) and steps, the oldest first. A step
 * is [requests, revisions, median in us, 99th percentile in us, whether all members reported]. */
void kv_timeline_write(const struct kv_timeline *timeline, struct kv_json_writer *writer);

#endif
