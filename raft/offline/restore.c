#include "raft/offline/restore.h"

#include "raft/members/configuration.h"
#include "raft/members/members.h"
#include "raft/members/meta.h"
#include "raft/snapshot/file.h"
#include "raft/wal/wal.h"

#include <errno.h>
#include <inttypes.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The address of a node that is started without members. */
#define ALONE "127.0.0.1:0"

static int
io_error(const struct kv_disk *disk, int errnum, const char *path, struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        errnum == -ENOSPC || errnum == -EDQUOT ? KV_NO_SPACE : KV_IO,
                        "cannot write %s/%s: %s",
                        disk->name,
                        path,
                        strerror(-errnum));
}

/* ---------------------------------------------------------------- what is there */

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names && strcmp(*names, name) != 0) {
        names++;
    }
    return *names != NULL;
}

struct search {
    const struct kv_disk *disk;
    const char *folder;
    char found[256]; /* "": nothing */
};

static void note_name(void *arg, const char *name)
{
    struct search *search = arg;

    snprintf(search->found, sizeof search->found, "%s/%.200s", search->folder, name);
}

static void note_file(void *arg, const char *name)
{
    /* What a former recovery has put aside stays there, and a mark that was not finished says
     * nothing. */
    static const char *const others[] = {"LOCK",
                                         "lost+found",
                                         KV_META_RESTORING ".tmp",
                                         KV_META_APPLYING,
                                         KV_META_OPEN_TO,
                                         KV_META_OPEN_TO ".tmp",
                                         NULL};
    static const char *const folders[] = {"wal", "snap", NULL};
    struct search *search = arg;
    struct search inside = {search->disk, name, ""};

    if (is_one_of(name, others) || strncmp(name, "lost-", 5) == 0) {
        return;
    }
    if (!is_one_of(name, folders)) {
        snprintf(search->found, sizeof search->found, "%.200s", name);
    } else if (search->disk->ops->list(search->disk->disk, name, note_name, &inside) == 0 &&
               inside.found[0]) {
        memcpy(search->found, inside.found, sizeof search->found);
    }
}

/* Removes a file of the folder: one at a time, since the list may be of the disk's own. */
static int empty_folder(const struct kv_disk *disk, const char *folder)
{
    struct search search = {disk, folder, ""};
    int status = disk->ops->list(disk->disk, folder, note_name, &search);

    while (status == 0 && search.found[0]) {
        status = disk->ops->unlink(disk->disk, search.found);
        search.found[0] = '\0';
        if (status == 0) {
            status = disk->ops->list(disk->disk, folder, note_name, &search);
        }
    }
    if (status == 0) {
        status = disk->ops->sync_dir(disk->disk, folder);
    }
    return status == -ENOENT ? 0 : status;
}

/* The mark goes last. */
static int remove_all(const struct kv_disk *disk, struct kv_error *ret_error)
{
    static const char *const files[] = {"meta", "meta.tmp", KV_META_RESTORING};
    int status = empty_folder(disk, "wal");

    if (status == 0) {
        status = empty_folder(disk, "snap");
    }
    for (size_t i = 0; i < sizeof files / sizeof files[0] && status == 0; i++) {
        status = disk->ops->unlink(disk->disk, files[i]);
        status = status == -ENOENT ? 0 : status;
        if (status == 0) {
            status = disk->ops->sync_dir(disk->disk, ".");
        }
    }
    return status == 0 ? 0 : io_error(disk, status, "wal", ret_error);
}

int kv_restore_check(const struct kv_disk *disk, struct kv_error *ret_error)
{
    struct search search = {disk, ".", ""};
    int status = kv_meta_lock(disk, ret_error);

    if (status == 0 && kv_meta_is_restoring(disk)) {
        status = remove_all(disk, ret_error);
    }
    if (status != 0) {
        return status;
    }
    status = disk->ops->list(disk->disk, ".", note_file, &search);
    if (status != 0) {
        return io_error(disk, status, ".", ret_error); /* unreached: the lock was just made there */
    }
    if (search.found[0]) {
        return kv_error_set(ret_error,
                            KV_EXISTS,
                            "%s is not empty, it has %s: give another directory, or move the files "
                            "away first",
                            disk->name,
                            search.found);
    }
    return 0;
}

/* ---------------------------------------------------------------- the log */

/* Runs the jobs of the log on this thread. */
struct queue {
    struct kv_job *first;
    struct kv_job *last;
    struct kv_error error;
};

static void submit(void *worker, struct kv_job *job)
{
    struct queue *queue = worker;

    job->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = job;
    queue->last = job;
}

static void run_jobs(struct queue *queue)
{
    while (queue->first) {
        struct kv_job *job = queue->first;

        queue->first = job->next;
        job->run(job);
        job->done(job);
    }
}

static void on_synced(void *arg, uint64_t write_sequence)
{
    (void)arg;
    (void)write_sequence;
}

static void on_failed(void *arg, const struct kv_error *error)
{
    ((struct queue *)arg)->error = *error;
}

static int open_log(const struct kv_disk *disk,
                    const struct kv_restore *restore,
                    struct queue *queue,
                    struct kv_wal **ret_wal,
                    struct kv_error *ret_error)
{
    static const struct kv_worker_ops worker_ops = {submit};
    static const struct kv_wal_ops wal_ops = {on_synced, on_failed};
    const struct kv_worker worker = {&worker_ops, queue};
    const struct kv_wal_options options = {
        .disk = *disk,
        .log_worker = worker,
        .file_worker = worker,
        .cluster_id = restore->cluster_id,
        .node_id = restore->node_id,
        .seed = restore->log_seed,
        .segment_bytes = restore->segment_bytes,
        .ops = &wal_ops,
        .arg = queue,
    };

    return kv_wal_open(&options, ret_wal, ret_error);
}

static int
write_log(const struct kv_disk *disk, const struct kv_restore *restore, struct kv_error *ret_error)
{
    const struct kv_wal_entry entry = {restore->term, RAFT_COMMAND, restore->first_entry};
    struct queue queue = {0};
    struct kv_wal *wal;
    uint64_t sequence;
    int status = open_log(disk, restore, &queue, &wal, ret_error);

    if (status != 0) {
        return status;
    }
    (void)kv_wal_write_vote(wal, restore->term, restore->node_id);
    (void)kv_wal_write_boundary(wal, restore->index, restore->term);
    sequence = kv_wal_write_entries(wal, restore->index + 1, &entry, 1);
    kv_wal_flush(wal);
    run_jobs(&queue);
    if (queue.error.status != 0) {
        status = kv_error_set(ret_error, queue.error.status, "%s", queue.error.message);
    } else if (kv_wal_synced_sequence(wal) < sequence) {
        status = kv_error_set(ret_error, KV_NO_SPACE, "no room for the log in %s", disk->name);
    }
    kv_wal_close(wal);
    return status;
}

struct reading {
    kv_wal_visit_fn fn;
    void *arg;
    struct kv_stopped_log *log;
};

static int visit(void *arg, uint64_t index, const struct kv_wal_entry *entry)
{
    const struct reading *reading = arg;

    reading->log->last_term = entry->term;
    return reading->fn(reading->arg, index, entry);
}

int kv_restore_read_log(const struct kv_disk *disk,
                        uint64_t cluster_id,
                        uint64_t node_id,
                        kv_wal_visit_fn fn,
                        void *arg,
                        struct kv_stopped_log *ret_log,
                        struct kv_error *ret_error)
{
    const struct kv_restore of = {.cluster_id = cluster_id, .node_id = node_id, .log_seed = 1};
    struct reading reading = {fn, arg, ret_log};
    struct queue queue = {0};
    struct kv_wal *wal;
    int status = open_log(disk, &of, &queue, &wal, ret_error);

    if (status != 0) {
        return status;
    }
    *ret_log = (struct kv_stopped_log){
        kv_wal_first_index(wal), kv_wal_last_index(wal), kv_wal_recovered(wal)->boundary_term};
    if (ret_log->last_index >= ret_log->first_index) {
        status = kv_wal_visit(
            wal, ret_log->first_index, ret_log->last_index, visit, &reading, ret_error);
    }
    run_jobs(&queue);
    kv_wal_close(wal);
    return status;
}

/* ---------------------------------------------------------------- the state */

/* The node alone. Ids of the lost cluster are not given again. */
static int encode_configuration(uint64_t node_id, struct raft_buffer *ret_data)
{
    struct kv_members *members = calloc(1, sizeof *members);
    int status;

    if (!members) {
        return KV_NO_MEMORY;
    }
    members->n = 1;
    members->last_id = node_id;
    members->list[0] = (struct kv_raft_member){.id = node_id, .address = ALONE, .is_voter = true};
    status = kv_members_encode(members, ret_data);
    free(members);
    return status;
}

static int write_blocks(const struct kv_restore *restore,
                        struct kv_snapshot_writer *writer,
                        struct kv_error *ret_error)
{
    struct kv_snapshot_descriptor descriptor;
    struct kv_buf raw;
    int status;

    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    while ((status = restore->next(restore->arg, &raw, ret_error)) == 1) {
        status = kv_snapshot_writer_append(writer, kv_slice_of(raw.data, raw.size), ret_error);
        if (status != 0) {
            break;
        }
    }
    kv_buf_deinit(&raw);
    return status == 0 ? kv_snapshot_writer_finish(writer, &descriptor, ret_error) : status;
}

static int write_state(const struct kv_disk *disk,
                       const struct kv_restore *restore,
                       struct kv_error *ret_error)
{
    struct kv_snapshot_writer *writer = NULL;
    struct kv_snapshot_meta meta = {
        .cluster_id = restore->cluster_id,
        .node_id = restore->node_id,
        .index = restore->index,
        .term = restore->term,
        .configuration_index = restore->index,
    };
    struct raft_buffer configuration;
    int status = encode_configuration(restore->node_id, &configuration);

    if (status != 0) {
        return kv_error_set(ret_error, status, "no memory");
    }
    meta.configuration = kv_slice_of(configuration.base, configuration.len);
    status = kv_snapshot_writer_open(disk, &meta, &writer, ret_error);
    if (status == 0) {
        status = write_blocks(restore, writer, ret_error);
    }
    kv_snapshot_writer_close(writer);
    raft_free(configuration.base);
    return status;
}

/* ---------------------------------------------------------------- all of it */

int kv_restore_write(const struct kv_disk *disk,
                     const struct kv_restore *restore,
                     struct kv_error *ret_error)
{
    const struct kv_meta meta = {restore->cluster_id, restore->node_id, KV_FORMAT_VERSION};
    struct kv_error error;
    /* No node starts before the mark is gone: without the snapshot it would have lost its data. */
    int status = kv_meta_write_file(disk, KV_META_RESTORING, (const uint8_t *)"\n", 1, ret_error);

    if (status == 0) {
        status = write_log(disk, restore, ret_error);
    }
    if (status == 0) {
        status = write_state(disk, restore, ret_error);
    }
    if (status == 0) {
        status = kv_meta_write(disk, &meta, ret_error);
    }
    if (status != 0) {
        (void)!remove_all(disk, &error);
        return status;
    }
    status = disk->ops->unlink(disk->disk, KV_META_RESTORING);
    if (status == 0) {
        status = disk->ops->sync_dir(disk->disk, ".");
    }
    return status == 0 ? 0 : io_error(disk, status, KV_META_RESTORING, ret_error);
}

int kv_restore_last_member(struct kv_slice encoded, uint64_t *ret_id)
{
    struct raft_configuration configuration;
    struct kv_members *members = calloc(1, sizeof *members);
    int status = members ? kv_configuration_decode(encoded, &configuration) : KV_NO_MEMORY;

    if (status == 0) {
        status = kv_members_read(&configuration, members);
        raft_configuration_close(&configuration);
    }
    if (status == 0) {
        *ret_id = members->last_id;
    }
    free(members);
    return status;
}
