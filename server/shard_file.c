/* The file has a checksum of 8 bytes, and then the shard's item of a snapshot. */
#include "server/shard_file.h"

#include "common/list.h"
#include "common/log.h"
#include "raft/members/meta.h"
#include "server/machine/snapshot/shards.h"
#include "server/machine/store/shards/table.h"
#include "server/process.h"

#include <xxhash.h>

#define NAME "shard-map"

enum {
    CHECKSUM_BYTES = 8,
    FILE_BYTES_MAX = 4 * KV_MIB, /* holds the longest addresses of all members of all shards */
};

/* The seed voids the file after `kvd recover`, which gives the directory another cluster id. */
static uint64_t checksum_of(struct kv_node *node, struct kv_slice content)
{
    const struct kv_slice item = kv_slice_after(content, CHECKSUM_BYTES);
    struct kv_node_status status;

    kv_node_status_get(node, &status);
    return XXH3_64bits_withSeed(item.data, item.size, status.cluster_id);
}

/* Returns an empty slice after any failure. */
static struct kv_slice read_content(const struct kv_disk *disk, struct kv_buf *content)
{
    struct kv_file *opened;

    if (disk->ops->open(disk->disk, NAME, KV_DISK_READ, &opened) == 0) {
        const int64_t size = disk->ops->size(disk->disk, opened);
        uint8_t *bytes = size > 0 ? kv_buf_reserve(content, (size_t)size) : NULL;

        if (bytes && disk->ops->pread(disk->disk, opened, bytes, (size_t)size, 0) == size) {
            content->size = (size_t)size;
        }
        disk->ops->close(disk->disk, opened);
    }
    return kv_buf_slice(content);
}

static void write_content(struct kv_job *job)
{
    struct kv_shard_file *file = KV_CONTAINER_OF(job, struct kv_shard_file, job);
    const struct kv_slice content = kv_buf_slice(&file->content);

    /* An old map would mislead clients. */
    if (content.size == 0 ||
        kv_meta_write_file(&file->disk, NAME, content.data, content.size, &file->error) != 0) {
        (void)file->disk.ops->unlink(file->disk.disk, NAME);
    }
}

static void on_written(struct kv_job *job)
{
    struct kv_shard_file *file = KV_CONTAINER_OF(job, struct kv_shard_file, job);

    if (file->error.status != 0 && !file->has_failed) {
        KV_LOG(WARN,
               "kvd",
               "shard_map_not_written",
               "error=\"%s\" effect=\"after a restart, Redis clients get no map until the node has "
               "caught up\"",
               file->error.message);
    }
    file->has_failed = file->error.status != 0;
    file->error.status = 0;
    file->is_writing = false;
}

bool kv_shards_may_be_on(const struct kv_config *config)
{
    return config->sharded || kv_process_has_file(config, NAME);
}

void kv_shard_file_start(struct kv_shard_file *file, struct kv_node *node)
{
    struct kv_slice content;

    file->job = (struct kv_job){.run = write_content, .done = on_written};
    kv_buf_init(&file->content, FILE_BYTES_MAX);
    content = read_content(&file->disk, &file->content);
    if (content.size > CHECKSUM_BYTES && kv_get_u64(content.data) == checksum_of(node, content)) {
        file->table = kv_shards_item_table(kv_slice_after(content, CHECKSUM_BYTES));
        kv_server_show_shards(file->server, file->table);
    }
}

/* KV_NO_MEMORY. */
static int encode(struct kv_node *node, struct kv_buf *content)
{
    int status = kv_buf_append(content, (uint8_t[CHECKSUM_BYTES]){0}, CHECKSUM_BYTES);

    status = status ? status : kv_shards_item(kv_node_machine(node), content);
    if (status == 0) {
        kv_put_u64(content->data, checksum_of(node, kv_buf_slice(content)));
    }
    return status;
}

void kv_shard_file_turn(struct kv_shard_file *file, struct kv_node *node)
{
    const struct kv_shard_table *table = kv_node_shard_table(node), *former = file->table;

    if (table == former || file->is_writing) {
        return;
    }
    kv_server_show_shards(file->server, NULL);
    /* A controller's report makes a new table, also if it changes nothing. */
    if (!table || !former || table->hash != former->hash || file->has_failed) {
        kv_buf_clear(&file->content);
        if (table && encode(node, &file->content) != 0) {
            return;
        }
        file->is_writing = true;
        file->worker.ops->submit(file->worker.worker, &file->job);
    }
    file->table = kv_shard_table_hold(table);
    kv_shard_table_release(former);
}

void kv_shard_file_deinit(struct kv_shard_file *file)
{
    kv_shard_table_release(file->table);
    kv_buf_deinit(&file->content);
}
