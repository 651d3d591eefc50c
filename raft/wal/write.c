/* What a worker of the log does with a batch. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "raft/wal/internal.h"

#include <errno.h>
#include <string.h>

bool kv_wal_is_gone(const struct kv_wal *wal, const struct kv_wal_segment *segment)
{
    const struct kv_disk *disk = &wal->options.disk;

    return disk->ops->is_gone && disk->ops->is_gone(disk->disk, segment->file, segment->name);
}

void kv_wal_open_direct(const struct kv_wal *wal, struct kv_wal_segment *segment)
{
    const struct kv_disk *disk = &wal->options.disk;

    if (wal->options.overlap_worker.ops && disk->ops->open_direct) {
        segment->direct = disk->ops->open_direct(disk->disk, segment->name);
    }
}

void kv_wal_close_direct(const struct kv_wal *wal, struct kv_wal_segment *segment)
{
    if (segment->direct) {
        wal->options.disk.ops->close(wal->options.disk.disk, segment->direct);
        segment->direct = NULL;
    }
}

/* Gives the spare file the segment's name. From then on it is there after a crash. */
static int place_segment(struct kv_wal_batch *batch)
{
    const struct kv_disk *disk = &batch->wal->options.disk;
    struct kv_wal_segment *segment = batch->segment;
    int status = 0;

    batch->failed = "beginning";
    status = disk->ops->open(disk->disk, KV_WAL_SPARE, KV_DISK_WRITE, &segment->file);
    if (status == 0 && !batch->former) {
        /* The first of all: whoever finds its name finds its head. */
        const size_t size = batch->lender ? batch->lent_at : batch->data.size;

        status = disk->ops->pwrite(
            disk->disk, segment->file, batch->data.data, size, batch->file_offset);
        if (status == 0) {
            status = disk->ops->datasync(disk->disk, segment->file);
        }
    }
    if (status == 0) {
        status = disk->ops->rename(disk->disk, KV_WAL_SPARE, segment->name);
    }
    return status == 0 ? disk->ops->sync_dir(disk->disk, "wal") : status;
}

/* The former segment is whole on disk, and names its successor, before the first record of that
 * one is written. */
static int end_former(struct kv_wal_batch *batch)
{
    const struct kv_disk *disk = &batch->wal->options.disk;
    struct kv_file *file = batch->former->file;
    int status = disk->ops->pwrite(
        disk->disk, file, batch->former_end, sizeof batch->former_end, batch->former_offset);

    batch->failed = "ending the segment before";
    kv_wal_close_direct(batch->wal, batch->former);
    return status == 0 ? disk->ops->datasync(disk->disk, file) : status;
}

size_t kv_wal_batch_pieces(const struct kv_wal_batch *batch,
                           struct kv_slice ret_pieces[KV_WAL_PIECES])
{
    ret_pieces[0] = batch->lead;
    ret_pieces[1] = kv_slice_of(batch->data.data, batch->lent_at);
    ret_pieces[2] = batch->lent;
    ret_pieces[3] =
        kv_slice_of(batch->data.data + batch->lent_at, batch->data.size - batch->lent_at);
    return batch->lead.size + (size_t)kv_wal_batch_bytes(batch);
}

size_t kv_wal_take_pieces(struct kv_slice pieces[KV_WAL_PIECES], uint8_t *to, size_t size)
{
    size_t taken = 0;

    for (size_t i = 0; i < KV_WAL_PIECES; i++) {
        const size_t part = kv_min_size(pieces[i].size, size - taken);

        if (part == 0) {
            continue;
        }
        if (to) {
            memcpy(to + taken, pieces[i].data, part);
        }
        pieces[i] = kv_slice_of(pieces[i].data + part, pieces[i].size - part);
        taken += part;
    }
    return taken;
}

/* A direct write has whole blocks. For a cached write of a part of a block, the kernel first reads
 * the block, unless it is in memory. So the first write into a block is filled with zeros to the
 * block's end. The file has zeros there already (L2). */
static size_t append_zeros(struct kv_wal_batch *batch)
{
    const size_t block_bytes = batch->wal->block_bytes;
    const uint64_t end = batch->file_offset + kv_wal_batch_bytes(batch);
    const bool begins_block = end - end % block_bytes >= batch->file_offset - batch->lead.size;
    const size_t size =
        (size_t)kv_min_u64(begins_block ? -end % block_bytes : 0, batch->segment->file_bytes - end);

    memset(batch->data.data + batch->data.size, 0, size);
    return size;
}

/* A direct batch is copied to aligned memory as a whole. Of another, only the first block is
 * copied, to join it with its lead. */
static int write_blocks(struct kv_wal_batch *batch)
{
    const struct kv_disk *disk = &batch->wal->options.disk;
    struct kv_file *file = batch->is_direct ? batch->segment->direct : batch->segment->file;
    const size_t n_zeros = append_zeros(batch);
    uint8_t *copy = batch->data.data + batch->data.size + n_zeros;
    struct kv_slice pieces[KV_WAL_PIECES];
    const size_t size = kv_wal_batch_pieces(batch, pieces) + n_zeros;
    const size_t copied = batch->is_direct       ? size
                          : batch->lead.size > 0 ? kv_min_size(size, batch->wal->block_bytes)
                                                 : 0;
    uint64_t offset = batch->file_offset - batch->lead.size;
    int status = 0;

    copy += -(uintptr_t)copy % KV_WAL_BLOCK_BYTES;
    KV_ASSERT(copy + copied <= batch->data.data + batch->data.capacity);
    pieces[KV_WAL_PIECES - 1].size += n_zeros;
    if (kv_wal_take_pieces(pieces, copy, copied) > 0) {
        status = disk->ops->pwrite(disk->disk, file, copy, copied, offset);
        offset += copied;
    }
    for (size_t i = 0; i < KV_WAL_PIECES && status == 0; i++) {
        if (pieces[i].size > 0) {
            status = disk->ops->pwrite(disk->disk, file, pieces[i].data, pieces[i].size, offset);
        }
        offset += pieces[i].size;
    }
    return status;
}

static uint64_t now_ns(const struct kv_disk *disk)
{
    return disk->ops->now_ns ? disk->ops->now_ns(disk->disk) : 0;
}

void kv_wal_run_batch(struct kv_job *job)
{
    struct kv_wal_batch *batch = (struct kv_wal_batch *)job;
    const struct kv_disk *disk = &batch->wal->options.disk;
    uint64_t start_ns;

    batch->status = 0;
    if (batch->begins) {
        batch->status = place_segment(batch);
        if (batch->status == 0 && batch->former) {
            batch->status = end_former(batch);
        }
        if (batch->status != 0) {
            return;
        }
        kv_wal_open_direct(batch->wal, batch->segment);
    }
    batch->failed = "writing";
    start_ns = now_ns(disk);
    batch->status = write_blocks(batch);
    if (batch->status == 0 && !batch->is_direct) {
        batch->failed = "syncing";
        start_ns = now_ns(disk);
        batch->status = disk->ops->datasync(disk->disk, batch->segment->file);
    }
    batch->sync_ns = now_ns(disk) - start_ns;
    /* L6: writes and syncs of a deleted file succeed. */
    if (batch->status == 0 && kv_wal_is_gone(batch->wal, batch->segment)) {
        batch->failed = "finding";
        batch->status = -ENOENT;
    }
}
