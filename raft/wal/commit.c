/* Group commit: starts the batches of the log, and reports their ends in order. Core thread.
 *
 * | state of a batch | where it is                         | leaves the state when     |
 * |------------------|-------------------------------------|---------------------------|
 * | waiting          | from first_batch on; the last grows | may_start() allows it     |
 * | started          | from first_started on, at a worker  | its job is done           |
 * | done             | there, with is_done                 | all earlier ones are done |
 *
 * L7: a batch is reported only after all earlier ones.
 * L8: started batches share no block, and only direct writes run beside each other. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/memory/blocks.h"
#include "common/reached.h"
#include "raft/wal/internal.h"

#include <stdlib.h>
#include <string.h>

enum {
    KEPT_BATCH_BYTES = 4 * 1024 * 1024, /* a larger buffer is not kept for the next batch */
    IDLE_BATCH_BYTES = 64 * 1024,       /* the same while the node is idle */
};

/* ---------------------------------------------------------------- memory */

static void return_lent(struct kv_wal_batch *batch)
{
    if (batch->lender) {
        kv_entry_batch_release(batch->lender);
        batch->lender = NULL;
    }
}

void kv_wal_batch_free(struct kv_wal_batch *batch)
{
    if (batch) {
        return_lent(batch);
        kv_buf_deinit_later(&batch->data);
        free(batch);
    }
}

/* Keeps one for the next, unless it grew large. An idle leader logs the time once a second, so its
 * batch can be in use at each tick. */
static void retire_batch(struct kv_wal *wal, struct kv_wal_batch *batch)
{
    const size_t kept_bytes = kv_budget_is_idle() ? IDLE_BATCH_BYTES : KEPT_BATCH_BYTES;

    wal->queued_bytes -= kv_wal_batch_bytes(batch);
    return_lent(batch);
    if (wal->free_batch || batch->data.capacity > kept_bytes) {
        kv_wal_batch_free(batch);
    } else {
        wal->free_batch = batch;
    }
}

struct kv_wal_batch *
kv_wal_batch_new(struct kv_wal *wal, struct kv_wal_segment *segment, uint64_t file_offset)
{
    struct kv_wal_batch *batch = wal->free_batch;
    struct kv_buf data;

    if (batch) {
        wal->free_batch = NULL;
        data = batch->data;
        kv_buf_clear(&data);
    } else {
        batch = malloc(sizeof *batch);
        kv_buf_init(&data, 4 * KV_WAL_QUEUE_BYTES_MAX);
    }
    /* Out of memory here would lose what the core believes to be queued. */
    if (!batch) {
        kv_out_of_memory("records of the log");
    }
    *batch = (struct kv_wal_batch){
        .wal = wal,
        .segment = segment,
        .file_offset = file_offset,
        .data = data,
    };
    return batch;
}

/* ---------------------------------------------------------------- the end of a batch */

const uint64_t kv_wal_sync_bounds_ns[KV_WAL_SYNC_BUCKETS] = {
    250000,
    500000,
    1000000,
    2500000,
    5000000,
    10000000,
    25000000,
    50000000,
    100000000,
    250000000,
    500000000,
    1000000000,
};

static void note_sync(struct kv_wal_stats *stats, uint64_t sync_ns)
{
    size_t bucket = 0;

    while (bucket < KV_WAL_SYNC_BUCKETS && sync_ns > kv_wal_sync_bounds_ns[bucket]) {
        bucket++;
    }
    stats->syncs++;
    stats->sync_counts[bucket]++;
    stats->sync_ns_total += sync_ns;
    if (stats->sync_ns_max < sync_ns) {
        stats->sync_ns_max = sync_ns;
    }
}

void kv_wal_log_mode(struct kv_wal *wal, const struct kv_wal_segment *segment)
{
    const char *mode = segment->direct ? "direct" : "buffered";

    if (wal->options.overlap_worker.ops && wal->logged_mode != mode) {
        wal->logged_mode = mode;
        KV_LOG(INFO,
               "wal",
               "writes",
               "mode=%s at_once=%u",
               mode,
               segment->direct ? KV_WAL_WRITES_MAX : 1);
    }
}

/* The batch is on disk, and so is everything before it. */
static void take_synced(struct kv_wal *wal, const struct kv_wal_batch *batch)
{
    KV_ASSERT(batch->last_record > wal->synced_record);
    wal->stats.bytes_written += kv_wal_batch_bytes(batch);
    wal->stats.overlapped_syncs += batch->is_overlapped;
    note_sync(&wal->stats, batch->sync_ns);
    if (batch->is_direct) {
        kv_wal_overlap_note_write(&wal->overlap, batch->sync_ns, batch->is_overlapped);
    }
    wal->synced_record = batch->last_record;
    wal->written_index = batch->last_index;
    batch->segment->is_placed = true;
    if (batch->begins) {
        wal->spare = KV_WAL_SPARE_NONE;
        kv_wal_log_mode(wal, batch->segment);
    }
    if (batch->last_sequence > 0) {
        wal->synced_sequence = batch->last_sequence;
    }
}

static void batch_done(struct kv_job *job)
{
    struct kv_wal_batch *batch = (struct kv_wal_batch *)job;
    struct kv_wal *wal = batch->wal;
    const uint64_t reported_sequence = wal->synced_sequence;

    batch->is_done = true;
    if (batch->status != 0) {
        kv_wal_die(wal, batch->status, batch->failed, batch->segment->name);
    }
    if (batch != wal->first_started) {
        KV_REACHED("wal-done-out-of-order");
    }
    while ((batch = wal->first_started) && batch->is_done) {
        wal->first_started = batch->next;
        wal->n_started--;
        if (!wal->is_dead) {
            take_synced(wal, batch);
        }
        retire_batch(wal, batch);
    }
    kv_wal_check_invariants(wal);
    if (!wal->options.owner_flushes) {
        kv_wal_flush(wal);
    }
    kv_wal_chores(wal);
    if (wal->synced_sequence > reported_sequence && !wal->is_dead) {
        wal->options.ops->synced(wal->options.arg, wal->synced_sequence);
    }
}

/* ---------------------------------------------------------------- the start of a batch */

static uint64_t now_ns(const struct kv_wal *wal)
{
    return wal->options.clock.ops->now_ns(wal->options.clock.clock);
}

/* A direct write needs a copy in aligned memory, and whole blocks. */
static bool can_be_direct(const struct kv_wal *wal, const struct kv_wal_batch *batch)
{
    const uint64_t end = batch->file_offset + kv_wal_batch_bytes(batch);

    return !batch->begins && batch->segment->direct &&
           kv_wal_batch_bytes(batch) <= wal->direct_bytes_max &&
           end + -end % wal->block_bytes <= batch->segment->file_bytes;
}

/* L8. Linux may report a failure of a cached write to any sync of the file. */
static bool may_overlap(struct kv_wal *wal, const struct kv_wal_batch *batch)
{
    uint64_t due_ns;

    if (wal->overlap.gap_ns == 0) {
        return false;
    }
    due_ns = kv_wal_overlap_note_wait(&wal->overlap);
    if (wal->n_started == KV_WAL_WRITES_MAX || !wal->last_started->is_direct ||
        !can_be_direct(wal, batch) || batch->file_offset % wal->block_bytes != 0) {
        return false;
    }
    if (due_ns > now_ns(wal)) {
        wal->deadline_ms = (due_ns + 999999) / 1000000;
        return false;
    }
    KV_REACHED("wal-overlaps");
    return true;
}

static bool take_spare(struct kv_wal *wal)
{
    if (wal->spare == KV_WAL_SPARE_READY) {
        wal->spare = KV_WAL_SPARE_TAKEN;
        return true;
    }
    if (wal->spare == KV_WAL_SPARE_FAILED) {
        wal->spare = KV_WAL_SPARE_NONE;
    }
    kv_wal_chores(wal);
    return false;
}

static bool may_start(struct kv_wal *wal, const struct kv_wal_batch *batch)
{
    return wal->first_started ? may_overlap(wal, batch) : !batch->begins || take_spare(wal);
}

/* Gives the batch the earlier bytes of its first block, and keeps those of its last block for the
 * next batch. A direct write leaves no block in the page cache. */
static void pass_last_block(struct kv_wal *wal, struct kv_wal_batch *batch)
{
    const size_t lead_bytes = batch->file_offset % wal->block_bytes;
    struct kv_slice pieces[KV_WAL_PIECES];
    size_t size;

    if (lead_bytes > 0) {
        memcpy(wal->lead, wal->last_block, lead_bytes);
        batch->lead = kv_slice_of(wal->lead, lead_bytes);
    }
    size = kv_wal_batch_pieces(batch, pieces);
    kv_wal_take_pieces(pieces, NULL, size - size % wal->block_bytes);
    kv_wal_take_pieces(pieces, wal->last_block, size % wal->block_bytes);
}

static void start_batch(struct kv_wal *wal, struct kv_wal_batch *batch)
{
    const struct kv_worker *worker =
        wal->first_started ? &wal->options.overlap_worker : &wal->options.log_worker;
    size_t copied_bytes;

    batch->is_overlapped = wal->first_started;
    batch->is_direct = can_be_direct(wal, batch);
    if (batch->is_direct && wal->overlap.gap_ns > 0 &&
        kv_wal_overlap_note_start(&wal->overlap, now_ns(wal)) && batch == wal->last_batch) {
        kv_wal_write_padding(wal);
    }
    if (batch->begins || batch->segment->direct) {
        pass_last_block(wal, batch);
    }
    copied_bytes = batch->is_direct ? (size_t)kv_wal_batch_bytes(batch) : 0;
    if (!kv_buf_reserve(&batch->data, copied_bytes + KV_WAL_SCRATCH_BYTES)) {
        kv_out_of_memory("a write of the log");
    }
    wal->first_batch = batch->next;
    if (!wal->first_batch) {
        wal->last_batch = NULL;
    }
    batch->next = NULL;
    *(wal->first_started ? &wal->last_started->next : &wal->first_started) = batch;
    wal->last_started = batch;
    wal->n_started++;
    batch->job.run = kv_wal_run_batch;
    batch->job.done = batch_done;
    worker->ops->submit(worker->worker, &batch->job);
}

void kv_wal_flush(struct kv_wal *wal)
{
    wal->deadline_ms = UINT64_MAX;
    if (wal->first_batch && !wal->is_dead && may_start(wal, wal->first_batch)) {
        start_batch(wal, wal->first_batch);
    }
}

uint64_t kv_wal_deadline_ms(const struct kv_wal *wal)
{
    return wal->deadline_ms;
}

bool kv_wal_overlaps(const struct kv_wal *wal)
{
    return wal->overlap.gap_ns > 0;
}
