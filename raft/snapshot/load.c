/* From a file to a state, block by block; and which file a node starts with. */
#include "common/log.h"
#include "common/reached.h"
#include "raft/snapshot/snapshots.h"

#include <inttypes.h>

int kv_snapshot_load_open(struct kv_snapshot_load *load,
                          const struct kv_snapshots *s,
                          const struct kv_snapshot_receiver *receiver,
                          const struct kv_snapshot_id *id,
                          struct kv_error *ret_error)
{
    const struct kv_snapshots_options *options = &s->options;
    uint64_t cluster_id = options->cluster_id;
    char name[KV_SNAPSHOT_NAME_BYTES];
    int status;

    *load = (struct kv_snapshot_load){
        .state = options->state,
        .slice_bytes = kv_snapshots_slice_bytes(s, KV_SNAPSHOT_SLICE_BYTES),
    };
    kv_buf_init(&load->raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    kv_snapshot_name(name, id->index, id->term, KV_SNAPSHOT_COMPLETE);
    status = receiver ? kv_snapshot_receiver_read(receiver, cluster_id, &load->reader, ret_error)
                      : kv_snapshot_reader_open(
                            &options->env->disk, name, cluster_id, &load->reader, ret_error);
    if (status == 0) {
        load->restore = load->state->restore_open();
        if (!load->restore) {
            status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the state in %s", name);
        }
    }
    if (status != 0) {
        kv_snapshot_load_close(load);
    }
    return status;
}

int kv_snapshot_load_some(struct kv_snapshot_load *load, struct kv_error *ret_error)
{
    size_t bytes = 0;
    int status = 1;

    while (status == 1 && bytes < load->slice_bytes) {
        status = kv_snapshot_reader_next(load->reader, &load->raw, ret_error);
        if (status == 1) {
            int fed = load->state->restore_feed(
                load->restore, kv_slice_of(load->raw.data, load->raw.size), ret_error);

            bytes += load->raw.size;
            status = fed == 0 ? 1 : fed;
        } else if (status == 0) {
            status = load->state->restore_finish(load->restore, ret_error);
            break;
        }
    }
    if (status < 0) {
        load->state->restore_close(load->restore);
        load->restore = NULL;
    }
    return status;
}

void kv_snapshot_load_close(struct kv_snapshot_load *load)
{
    kv_snapshot_reader_close(load->reader);
    load->reader = NULL;
    kv_buf_deinit(&load->raw);
    load->state = NULL;
}

/* ---------------------------------------------------------------- at start */

/* Blocks that were read and checked, one after the other in `raw`. */
struct batch {
    const struct kv_snapshot_load *load;
    struct kv_buf raw;
    size_t ends[KV_SNAPSHOT_SLICE_BYTES / KV_SNAPSHOT_BLOCK_BYTES];
    size_t n_blocks;
    int status; /* 1: more follow, 0: the file ends after them, or why the load ends */
    struct kv_error error;
};

static void read_batch(void *arg)
{
    struct batch *batch = arg;
    const size_t most = sizeof batch->ends / sizeof batch->ends[0];

    kv_buf_clear(&batch->raw);
    batch->n_blocks = 0;
    do {
        batch->status = kv_snapshot_reader_append(batch->load->reader, &batch->raw, &batch->error);
        if (batch->status == 1) {
            batch->ends[batch->n_blocks++] = batch->raw.size;
        }
    } while (batch->status == 1 && batch->n_blocks < most &&
             batch->raw.size < batch->load->slice_bytes);
}

static void feed_batch(void *arg)
{
    struct batch *batch = arg;
    const struct kv_snapshot_load *load = batch->load;
    size_t at = 0;

    for (size_t i = 0; i < batch->n_blocks; at = batch->ends[i++]) {
        const int status = load->state->restore_feed(
            load->restore, kv_slice_of(batch->raw.data + at, batch->ends[i] - at), &batch->error);

        if (status != 0) {
            batch->status = status;
            return;
        }
    }
    if (batch->status == 0) {
        batch->status = load->state->restore_finish(load->restore, &batch->error);
    }
}

/* Builds the state from one batch while the next is read. The state's memory comes from this
 * thread, which frees it later: malloc would keep that of another thread apart. */
static int
load_all(const struct kv_snapshot_load *load, const struct kv_env *env, struct kv_error *ret_error)
{
    struct batch batches[2] = {{.load = load}, {.load = load}};
    struct batch *next = &batches[0], *current;

    for (size_t i = 0; i < 2; i++) {
        kv_buf_init(&batches[i].raw, KV_SNAPSHOT_SLICE_BYTES + KV_SNAPSHOT_BLOCK_BYTES_MAX);
    }
    read_batch(next);
    do {
        current = next;
        next = &batches[current == &batches[0]];
        if (current->status == 1) {
            kv_env_run_both(
                env, (struct kv_task){read_batch, next}, (struct kv_task){feed_batch, current});
        } else {
            feed_batch(current);
        }
    } while (current->status == 1);
    for (size_t i = 0; i < 2; i++) {
        kv_buf_deinit(&batches[i].raw);
    }
    if (current->status != 0) {
        *ret_error = current->error;
    }
    return current->status;
}

/* KV_CORRUPT and the like: try an older one. */
static int load_one(struct kv_snapshots *s,
                    const struct kv_snapshot_id *id,
                    void **ret_restore,
                    struct kv_error *ret_error)
{
    struct kv_snapshot_load load;
    int status = kv_snapshot_load_open(&load, s, NULL, id, ret_error);

    if (status != 0) {
        return status;
    }
    status = load_all(&load, s->options.env, ret_error);
    if (status == 0) {
        const struct kv_snapshot_descriptor descriptor = kv_snapshot_descriptor_of(load.reader);

        kv_snapshots_keep(
            s, &descriptor, kv_snapshot_reader_meta(load.reader)->configuration, false);
        *ret_restore = load.restore;
    } else {
        load.state->restore_close(load.restore);
    }
    kv_snapshot_load_close(&load);
    return status;
}

/* Unread: they are checked when they are needed. */
static void keep_older(struct kv_snapshots *s, const struct kv_snapshot_id *ids, size_t n)
{
    for (size_t i = 0; i < n && s->n_kept < KV_SNAPSHOTS_MAX; i++) {
        struct kv_kept_snapshot *kept = &s->kept[s->n_kept++];

        *kept = (struct kv_kept_snapshot){.descriptor = {.index = ids[i].index,
                                                         .term = ids[i].term,
                                                         .size_bytes = ids[i].size_bytes}};
        kv_buf_init(&kept->configuration, KV_CONFIGURATION_BYTES_MAX);
    }
}

/* Whose files this server must leave to a newer one: then it does not start. */
static bool is_of_newer_format(const struct kv_disk *disk, const struct kv_snapshot_id *id)
{
    struct kv_snapshot_reader *reader = NULL;
    char name[KV_SNAPSHOT_NAME_BYTES];
    struct kv_error error;
    int status;

    kv_snapshot_name(name, id->index, id->term, KV_SNAPSHOT_COMPLETE);
    status = kv_snapshot_reader_open(disk, name, 0, &reader, &error);
    kv_snapshot_reader_close(reader);
    return status == KV_WRONG_NODE;
}

static void log_refused(const struct kv_snapshot_id *id, const char *message, bool is_last)
{
    KV_REACHED("snapshot-refused");
    KV_LOG(ERROR,
           "raft",
           "snapshot_refused",
           "index=%" PRIu64 " error=\"%s\" next=\"%s\"",
           id->index,
           message,
           is_last ? "the whole log is tried" : "an older one is tried");
}

void kv_snapshots_load(struct kv_snapshots *s, struct kv_snapshots_found *ret_found)
{
    const struct kv_disk *disk = &s->options.env->disk;
    struct kv_snapshot_id ids[KV_SNAPSHOTS_MAX];
    size_t n;

    *ret_found = (struct kv_snapshots_found){0};
    if (kv_snapshot_list(disk, ids, KV_SNAPSHOTS_MAX, &n, &ret_found->fatal) != 0) {
        return;
    }
    for (size_t i = 0; i < n && ret_found->index == 0; i++) {
        struct kv_error error;
        int loaded = load_one(s, &ids[i], &ret_found->restore, &error);

        if (loaded == KV_NO_MEMORY || loaded == KV_UNSUPPORTED ||
            (loaded == KV_WRONG_NODE && is_of_newer_format(disk, &ids[i]))) {
            ret_found->fatal = error;
            return;
        }
        if ((loaded == KV_WRONG_NODE || loaded == KV_IO) && ret_found->passed.status == 0) {
            ret_found->passed = error;
        }
        if (loaded != 0) {
            log_refused(&ids[i], error.message, i + 1 == n);
        } else {
            ret_found->index = ids[i].index;
            keep_older(s, ids + i + 1, n - i - 1);
        }
    }
}

int kv_snapshots_judge(const struct kv_snapshots_found *found,
                       uint64_t log_first_index,
                       struct kv_error *ret_error)
{
    if (found->fatal.status != 0) {
        *ret_error = found->fatal;
        return found->fatal.status;
    }
    /* It took the place of what is missing, or may hold it: no reason to replace this member. */
    if (found->passed.status != 0 && found->index + 1 < log_first_index) {
        *ret_error = found->passed;
        return found->passed.status;
    }
    return 0;
}
