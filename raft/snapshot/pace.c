/* Snapshots give way to writes. A sync of the log waits for what a snapshot has sent to the disk,
 * and the core for the pieces that it sends. So both go in small steps, with rests between them. */
#include "raft/snapshot/snapshots.h"

static uint64_t now_ms(const struct kv_snapshots *s)
{
    return s->options.ops->now_ms(s->options.arg);
}

void kv_snapshots_note_applied(struct kv_snapshots *s, size_t bytes, uint64_t at_ms)
{
    s->log_bytes += bytes;
    s->applied_bytes += bytes;
    s->busy_until_ms = at_ms + KV_SNAPSHOT_BUSY_MS;
}

bool kv_snapshots_give_way(const struct kv_snapshots *s)
{
    return now_ms(s) < s->busy_until_ms && !s->is_quiescing &&
           s->options.ops->is_roomy(s->options.arg);
}

uint64_t kv_pace_allowed_bytes(const struct kv_pace *pace, const struct kv_snapshots *s)
{
    const uint64_t by_time = (now_ms(s) - pace->step_ms) * KV_SNAPSHOT_BLOCK_BYTES / pace->rest_ms;
    const uint64_t by_log = (s->applied_bytes - pace->applied_bytes) * KV_SNAPSHOT_LOG_TIMES;

    return by_time > by_log ? by_time : by_log;
}

bool kv_pace_rest(struct kv_pace *pace, const struct kv_snapshots *s, size_t bytes)
{
    pace->is_resting = kv_snapshots_give_way(s) && kv_pace_allowed_bytes(pace, s) < bytes;
    return pace->is_resting;
}

void kv_pace_step(struct kv_pace *pace, const struct kv_snapshots *s)
{
    pace->is_resting = false;
    pace->step_ms = now_ms(s);
    pace->applied_bytes = s->applied_bytes;
}

static uint64_t sooner(uint64_t deadline_ms, const struct kv_pace *pace)
{
    const uint64_t end_ms = pace->step_ms + pace->rest_ms;

    return pace->is_resting && end_ms < deadline_ms ? end_ms : deadline_ms;
}

uint64_t kv_snapshots_deadline_ms(const struct kv_snapshots *s)
{
    uint64_t deadline_ms = sooner(UINT64_MAX, &s->take.pace);

    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        deadline_ms = sooner(deadline_ms, &s->serves[i].pace);
    }
    return deadline_ms;
}
