#include "server/api/admin/timeline.h"

#include "common/assert.h"
#include "common/math/min_max.h"

/* After the end of a step, until each member has reported on it. */
enum { SETTLE_MS = 1500 };
_Static_assert((int)SETTLE_MS <= (int)KV_TIMELINE_STEP_MS, "the ring has two slots to spare");

/* Returns the step, or the oldest one of the ring if that is later. */
static uint64_t within_ring(const struct kv_timeline *timeline, uint64_t step)
{
    const uint64_t oldest =
        kv_less_u64(timeline->now_ms / KV_TIMELINE_STEP_MS + 1, KV_TIMELINE_SLOTS);

    return step > oldest ? step : oldest;
}

void kv_timeline_advance(struct kv_timeline *timeline, uint64_t now_ms, size_t n_members)
{
    const uint64_t first = timeline->now_ms / KV_TIMELINE_STEP_MS + 1;
    const uint64_t last = now_ms / KV_TIMELINE_STEP_MS;

    KV_ASSERT(now_ms >= timeline->now_ms);
    timeline->now_ms = now_ms;
    for (uint64_t step = within_ring(timeline, first); step <= last; step++) {
        timeline->slots[step % KV_TIMELINE_SLOTS] =
            (struct kv_timeline_slot){.n_members = (uint32_t)n_members};
    }
    timeline->slots[last % KV_TIMELINE_SLOTS].n_members = (uint32_t)n_members;
}

void kv_timeline_add(struct kv_timeline *timeline,
                     const struct kv_load *load,
                     uint64_t end_ms,
                     uint32_t interval_ms)
{
    const uint64_t oldest_ms = within_ring(timeline, 0) * KV_TIMELINE_STEP_MS;
    uint64_t at_ms = end_ms > oldest_ms + interval_ms ? end_ms - interval_ms : oldest_ms;

    KV_ASSERT(end_ms <= timeline->now_ms);
    while (at_ms < end_ms) {
        const uint64_t step = at_ms / KV_TIMELINE_STEP_MS;
        const uint64_t next_ms = (step + 1) * KV_TIMELINE_STEP_MS;
        const uint32_t overlap_ms = (uint32_t)((next_ms < end_ms ? next_ms : end_ms) - at_ms);
        const float share = (float)overlap_ms / (float)interval_ms;
        struct kv_timeline_slot *slot = &timeline->slots[step % KV_TIMELINE_SLOTS];

        slot->reported_ms += overlap_ms;
        slot->load.requests += share * load->requests;
        slot->load.revisions += share * load->revisions;
        for (size_t i = 0; i <= KV_STATS_BUCKETS; i++) {
            slot->load.latencies[i] += share * load->latencies[i];
        }
        at_ms = next_ms;
    }
}

/* Interpolates within the bucket, as histogram_quantile() of Prometheus does. 0: no requests. */
static uint64_t quantile_us(const struct kv_load *load, float quantile)
{
    uint64_t lower_ns = 0;
    float rank = 0;

    for (size_t i = 0; i <= KV_STATS_BUCKETS; i++) {
        rank += quantile * load->latencies[i];
    }
    for (size_t i = 0; i < KV_STATS_BUCKETS && rank > 0; i++) {
        const float width_ns = (float)(kv_stats_bounds_ns[i] - lower_ns);

        if (rank <= load->latencies[i]) {
            return (lower_ns + (uint64_t)(width_ns * rank / load->latencies[i])) / 1000;
        }
        rank -= load->latencies[i];
        lower_ns = kv_stats_bounds_ns[i];
    }
    return lower_ns / 1000;
}

void kv_timeline_write(const struct kv_timeline *timeline, struct kv_json_writer *writer)
{
    const uint64_t end = kv_less_u64(timeline->now_ms, SETTLE_MS) / KV_TIMELINE_STEP_MS;

    kv_json_put_uint(writer, "step_ms", KV_TIMELINE_STEP_MS);
    kv_json_put_uint(writer, "age_ms", timeline->now_ms - end * KV_TIMELINE_STEP_MS);
    kv_json_begin_array(writer, "steps");
    for (uint64_t step = kv_less_u64(end, KV_TIMELINE_STEPS); step < end; step++) {
        const struct kv_timeline_slot *slot = &timeline->slots[step % KV_TIMELINE_SLOTS];
        const uint32_t n_reporting =
            (slot->reported_ms + KV_TIMELINE_STEP_MS / 2) / KV_TIMELINE_STEP_MS;

        kv_json_begin_array(writer, NULL);
        kv_json_put_format(writer, NULL, "%.0f", (double)slot->load.requests);
        kv_json_put_format(writer, NULL, "%.0f", (double)slot->load.revisions);
        kv_json_put_uint(writer, NULL, quantile_us(&slot->load, 0.5F));
        kv_json_put_uint(writer, NULL, quantile_us(&slot->load, 0.99F));
        kv_json_put_bool(writer, NULL, n_reporting >= slot->n_members);
        kv_json_end_array(writer);
    }
    kv_json_end_array(writer);
}
