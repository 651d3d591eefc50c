/* What the log worker does with a batch. */
#include "common/assert.h"
#include "raft/wal/internal.h"

#include <errno.h>
#include <string.h>

bool kv_wal_is_gone(const struct kv_wal *wal, const struct kv_wal_segment *segment)
{
    const struct kv_disk *disk = &wal->options.disk;

    return disk->ops->is_gone && disk->ops->is_gone(disk->disk, segment->file, segment->name);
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
    return status == 0 ? disk->ops->datasync(disk->disk, file) : status;
}

/* The kernel reads a block before it writes a part of it, unless the block is in memory. So the
 * first write into a block is padded to the block's end. The file has zeros there already (L2). */
static int write_padded(struct kv_wal_batch *batch)
{
    const struct kv_disk *disk = &batch->wal->options.disk;
    const uint64_t end = batch->file_offset + kv_wal_batch_bytes(batch);
    const uint64_t left = batch->segment->file_bytes - end;
    const bool begins_block = end - end % KV_WAL_BLOCK_BYTES >= batch->file_offset;
    const uint64_t to_block = begins_block ? -end % KV_WAL_BLOCK_BYTES : 0;
    const size_t padding = (size_t)(to_block < left ? to_block : left);
    const struct kv_slice pieces[] = {
        {batch->data.data, batch->lent_at},
        batch->lent,
        {batch->data.data + batch->lent_at, batch->data.size - batch->lent_at + padding},
    };
    uint64_t offset = batch->file_offset;
    int status = 0;

    KV_ASSERT(batch->data.size + padding <= batch->data.capacity);
    memset(batch->data.data + batch->data.size, 0, padding);
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0] && status == 0; i++) {
        if (pieces[i].size > 0) {
            status = disk->ops->pwrite(
                disk->disk, batch->segment->file, pieces[i].data, pieces[i].size, offset);
        }
        offset += pieces[i].size;
    }
    return status;
}

void kv_wal_run_batch(struct kv_job *job)
{
    struct kv_wal_batch *batch = (struct kv_wal_batch *)job;
    const struct kv_disk *disk = &batch->wal->options.disk;
    uint64_t (*now_ns)(void *) = disk->ops->now_ns;
    uint64_t start_ns;

    batch->status = 0;
    if (batch->begins) {
        batch->status = place_segment(batch);
        if (batch->status == 0 && batch->former) {
            batch->status = end_former(batch);
        }
    }
    if (batch->status != 0) {
        return;
    }
    batch->failed = "writing";
    batch->status = write_padded(batch);
    if (batch->status == 0) {
        batch->failed = "syncing";
        start_ns = now_ns ? now_ns(disk->disk) : 0;
        batch->status = disk->ops->datasync(disk->disk, batch->segment->file);
        batch->sync_ns = now_ns ? now_ns(disk->disk) - start_ns : 0;
    }
    /* L6: writes and syncs of a deleted file succeed. */
    if (batch->status == 0 && kv_wal_is_gone(batch->wal, batch->segment)) {
        batch->failed = "finding";
        batch->status = -ENOENT;
    }
}
