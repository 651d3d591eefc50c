#include "server/node/work/times.h"

#include "common/math/min_max.h"

/* The time of an op from its arrival on. */
struct span {
    uint32_t arrived;
    uint64_t total_ns;
};

/* Returns the time of a stamp, at most `next_ns`. A stamp may precede the arrival, because the
 * core's clock is as of the start of its turn. */
static uint64_t time_of(struct span span, uint32_t stamp, uint64_t next_ns)
{
    const int32_t ticks = (int32_t)(stamp - span.arrived);

    if (stamp == 0) {
        return next_ns;
    }
    return kv_min_u64(ticks > 0 ? (uint64_t)ticks << KV_TICK_SHIFT : 0, next_ns);
}

struct kv_phases kv_op_phases(const struct kv_op_times *times, uint64_t arrived_ns, uint64_t now_ns)
{
    const struct span span = {kv_ticks_of(arrived_ns), now_ns - kv_min_u64(arrived_ns, now_ns)};
    const uint64_t began = time_of(span, times->began, span.total_ns);
    const uint64_t committed = time_of(span, times->entry.committed, began);
    const uint64_t sent = time_of(span, times->sent, committed);
    const uint64_t stored =
        times->has_entry ? kv_max_u64(sent, time_of(span, times->entry.stored, committed)) : sent;
    const uint64_t work = kv_min_u64((uint64_t)times->work << KV_TICK_SHIFT, span.total_ns - began);
    const bool is_late = began - committed > sent || (times->has_late_reason && times->sent == 0);
    const enum kv_queue_reason late =
        times->has_late_reason ? times->late_reason : KV_QUEUE_BACKLOG;

    return (struct kv_phases){.ns = {[KV_PHASE_QUEUE] = sent + began - committed,
                                     [KV_PHASE_DISK] = stored - sent,
                                     [KV_PHASE_QUORUM] = committed - stored,
                                     [KV_PHASE_APPLY] = work,
                                     [KV_PHASE_REPLY] = span.total_ns - began - work},
                              .reason = is_late ? late : times->reason};
}

const char *kv_queue_reason_name(unsigned reason)
{
    static const char *const names[KV_QUEUE_FLOW] = {[KV_QUEUE_BUSY] = "busy",
                                                     [KV_QUEUE_BACKLOG] = "backlog",
                                                     [KV_QUEUE_NO_LEADER] = "no-leader",
                                                     [KV_QUEUE_UNREAD] = "unread",
                                                     [KV_QUEUE_PIPELINE] = "pipeline",
                                                     [KV_QUEUE_SESSION] = "session"};

    if (reason >= KV_QUEUE_FLOW && reason < KV_QUEUE_REASONS) {
        return kv_flow_words[reason - KV_QUEUE_FLOW].label;
    }
    return names[reason < KV_QUEUE_FLOW ? reason : KV_QUEUE_BUSY];
}

void kv_op_times_add_work(struct kv_op_times *times, uint64_t since_ns, uint64_t now_ns)
{
    times->work += kv_ticks_of(now_ns) - kv_ticks_of(since_ns);
}
