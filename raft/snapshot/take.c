/* Own snapshots: when one is taken, and how it is written. */
#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "raft/snapshot/snapshots.h"

#include <inttypes.h>

enum {
    /* Of replay, for KV_SNAPSHOT_LOG_BYTES. With what is applied while the snapshot is written, a
     * start stays below 2 s. */
    REPLAY_MS = 1200,
    /* The same for a full cache, whose snapshots would otherwise cost more than its writes. */
    CACHE_REPLAY_MS = 7000,
    /* Bytes alone bound a log that costs less. Earlier snapshots would multiply its writes. */
    CHEAP_NS_PER_BYTE = 8,
    /* A turn begins with cold caches. A replay does the work of this time in a quarter of it. */
    COLD_NS = 20000,
};

static uint64_t least_log_bytes(const struct kv_snapshots *s)
{
    return s->options.log_bytes ? s->options.log_bytes : KV_SNAPSHOT_LOG_BYTES;
}

/* A tight disk has no room for the longer log of a full cache. */
static bool may_wait_longer(const struct kv_snapshots *s)
{
    return s->options.state->is_full_cache(s->options.state_arg) &&
           s->options.ops->is_roomy(s->options.arg);
}

static bool is_due_by_bytes(const struct kv_snapshots *s)
{
    const uint64_t bytes = s->log_bytes + s->padding_bytes;

    return s->log_bytes > 0 && bytes >= least_log_bytes(s) &&
           bytes >= s->options.state->bytes(s->options.state_arg) / (may_wait_longer(s) ? 1 : 2);
}

/* Is this work worth a snapshot? An operator who allows more log allows a longer replay. */
static bool is_long_replay(const struct kv_snapshots *s, uint64_t replay_ns)
{
    const uint64_t least_ms = least_log_bytes(s) * REPLAY_MS / KV_SNAPSHOT_LOG_BYTES;

    return replay_ns / 1000000 >= kv_max_u64(least_ms, REPLAY_MS) &&
           (replay_ns / 1000000 >= CACHE_REPLAY_MS || !may_wait_longer(s)) &&
           replay_ns >= s->options.state->load_ns(s->options.state_arg);
}

static bool is_due_by_work(const struct kv_snapshots *s)
{
    return s->replay_ns / CHEAP_NS_PER_BYTE > s->log_bytes && is_long_replay(s, s->replay_ns);
}

void kv_snapshots_note_work(struct kv_snapshots *s, uint64_t spent_ns)
{
    s->replay_ns += spent_ns - kv_min_u64(spent_ns, COLD_NS) * 3 / 4;
}

/* Writes a slice; the writer is closed when it returns anything but 1. */
static void run_take(struct kv_job *job)
{
    struct kv_snapshot_take *take = (struct kv_snapshot_take *)job;
    const struct kv_snapshots *s = take->snapshots;
    const size_t block_bytes = kv_snapshots_slice_bytes(s, KV_SNAPSHOT_BLOCK_BYTES);
    size_t bytes = 0;

    take->status = 1;
    if (take->is_cancelled) {
        take->status = kv_error_set(&take->error, KV_CLOSED, "given up");
    } else if (!take->writer) {
        const int status = kv_snapshot_writer_open(
            &s->options.env->disk, &take->meta, &take->writer, &take->error);

        take->status = status == 0 ? 1 : status;
    }
    while (take->status == 1 && bytes < take->job_bytes) {
        int more;

        kv_buf_clear(&take->raw);
        more = s->options.state->snapshot_read(take->state, &take->raw, block_bytes);
        bytes += take->raw.size;
        if (more < 0) {
            /* no memory */
            take->status = kv_error_set(
                &take->error, more, "the state cannot be read: %s", kv_status_text(more));
            break;
        }
        take->status = kv_snapshot_writer_append(
            take->writer, kv_slice_of(take->raw.data, take->raw.size), &take->error);
        if (take->status == 0 && more == 0) {
            take->status = kv_snapshot_writer_finish(take->writer, &take->result, &take->error);
            break;
        }
        take->status = take->status == 0 ? 1 : take->status;
    }
    if (take->status != 1) {
        kv_snapshot_writer_close(take->writer);
        take->writer = NULL;
    }
}

/* The view keeps in memory what is replaced meanwhile, so the rests end long before its limit.
 * They also end after a quarter of the work that makes a snapshot due. */
static bool gives_way(const struct kv_snapshots *s)
{
    const struct kv_snapshot_take *take = &s->take;

    return kv_snapshots_give_way(s) && take->n_given_up == 0 && !take->is_cancelled &&
           !kv_budget_calls_for(KV_MAKE_ROOM) &&
           s->log_bytes < take->log_bytes + KV_SNAPSHOT_REST_LOG_BYTES &&
           !is_long_replay(s, 4 * (s->replay_ns - kv_min_u64(take->replay_ns, s->replay_ns))) &&
           s->options.ops->now_ms(s->options.arg) < take->rests_until_ms;
}

/* Beside writes a job has the blocks that the pace allows by now, one at least. A busy core looks
 * at its jobs too seldom for one block at a time. */
static void write_next(struct kv_snapshots *s)
{
    struct kv_snapshot_take *take = &s->take;
    const size_t block = kv_snapshots_slice_bytes(s, KV_SNAPSHOT_BLOCK_BYTES);
    const uint64_t allowed = kv_pace_allowed_bytes(&take->pace, s);

    take->job_bytes = kv_snapshots_slice_bytes(s, KV_SNAPSHOT_SLICE_BYTES);
    if (gives_way(s) && allowed < take->job_bytes + block) {
        take->job_bytes = allowed > block ? (size_t)allowed - block : 1;
    }
    kv_pace_step(&take->pace, s);
    kv_snapshots_submit(s, &take->job);
}

static void rest_or_write(struct kv_snapshots *s)
{
    if (gives_way(s) &&
        kv_pace_rest(&s->take.pace, s, kv_snapshots_slice_bytes(s, KV_SNAPSHOT_BLOCK_BYTES))) {
        KV_REACHED("snapshot-rests");
    } else {
        write_next(s);
    }
}

static void take_succeeded(struct kv_snapshots *s)
{
    const struct kv_snapshot_take *take = &s->take;

    KV_LOG(INFO,
           "raft",
           "snapshot_taken",
           "index=%" PRIu64 " term=%" PRIu64 " bytes=%" PRIu64,
           take->result.index,
           take->result.term,
           take->result.size_bytes);
    s->n_taken++;
    s->state_bytes = take->state_bytes;
    s->log_bytes -= kv_min_u64(take->log_bytes, s->log_bytes);
    s->padding_bytes = 0;
    s->replay_ns -= kv_min_u64(take->replay_ns, s->replay_ns);
    s->options.ops->taken(s->options.arg,
                          &take->result,
                          kv_slice_of(take->configuration.data, take->configuration.size));
}

static void take_failed(struct kv_snapshots *s)
{
    s->retry_ms = s->options.ops->now_ms(s->options.arg) + KV_SNAPSHOT_RETRY_MS;
    KV_REACHED("snapshot-failed");
    KV_LOG(WARN,
           "raft",
           "snapshot_failed",
           "index=%" PRIu64 " error=\"%s\"",
           s->take.meta.index,
           s->take.error.message);
}

static void take_done(struct kv_job *job)
{
    struct kv_snapshot_take *take = (struct kv_snapshot_take *)job;
    struct kv_snapshots *s = take->snapshots;
    const struct kv_state_ops *state = s->options.state;
    bool has_ended = s->options.ops->has_ended(s->options.arg);

    take->written_bytes = take->writer ? kv_snapshot_writer_bytes(take->writer) : 0;
    take->advanced_ms = s->options.ops->now_ms(s->options.arg);
    if (take->status == 1 && !has_ended) {
        rest_or_write(s);
        return;
    }
    take->under_way = false;
    kv_buf_deinit(&take->raw);
    take->holds_applying = false;
    take->n_given_up = take->is_cancelled ? take->n_given_up + 1 : 0;
    state->snapshot_close(s->options.state_arg, take->state);
    take->state = NULL;
    if (has_ended) {
        return;
    }
    if (take->status == 0) {
        take_succeeded(s);
    } else if (!take->is_cancelled) {
        take_failed(s);
    } else {
        KV_REACHED("snapshot-take-cancelled");
    }
    if (take->is_wanted) {
        take->is_wanted = false;
        state->snapshot_done(s->options.state_arg,
                             take->status,
                             take->meta.index,
                             take->result.size_bytes,
                             &take->error);
    }
}

/* Not now, when the state, the log or memory does not allow it. */
static void start_take(struct kv_snapshots *s)
{
    struct kv_snapshot_take *take = &s->take;
    struct kv_snapshot_meta meta = {
        .cluster_id = s->options.cluster_id,
        .node_id = s->options.node_id,
        /* What is sound here is older. */
        .replaces = true,
    };

    if (!s->options.ops->applied(s->options.arg, &meta)) {
        return;
    }
    kv_buf_clear(&take->configuration);
    if (kv_buf_append(&take->configuration, meta.configuration.data, meta.configuration.size) !=
        0) {
        return;
    }
    take->is_cancelled = false;
    take->state = s->options.state->snapshot_open(s->options.state_arg);
    if (!take->state) {
        return;
    }
    take->meta = meta;
    take->meta.configuration = kv_slice_of(take->configuration.data, take->configuration.size);
    take->log_bytes = s->log_bytes;
    take->replay_ns = s->replay_ns;
    take->state_bytes = s->options.state->bytes(s->options.state_arg);
    take->under_way = true;
    take->job.run = run_take;
    take->job.done = take_done;
    take->advanced_ms = s->options.ops->now_ms(s->options.arg);
    take->rests_until_ms = take->advanced_ms + KV_SNAPSHOT_RESTS_MS;
    kv_pace_step(&take->pace, s);
    write_next(s);
}

void kv_snapshots_turn(struct kv_snapshots *s, bool is_due)
{
    kv_snapshots_serve_turn(s);
    if (s->take.pace.is_resting) {
        rest_or_write(s);
    }
    if (s->take.under_way || kv_fetch_has_all(&s->fetch) || kv_snapshots_is_removing(s) ||
        s->options.ops->now_ms(s->options.arg) < s->retry_ms) {
        return;
    }
    if (is_due || s->take.is_wanted || s->is_take_due || is_due_by_bytes(s) || is_due_by_work(s)) {
        start_take(s);
    }
}

void kv_snapshots_cancel_take(struct kv_snapshots *s)
{
    uint64_t retry_ms = s->options.ops->now_ms(s->options.arg) + KV_SNAPSHOT_RETRY_MS;

    s->take.is_cancelled = true;
    s->retry_ms = retry_ms > s->retry_ms ? retry_ms : s->retry_ms;
}
