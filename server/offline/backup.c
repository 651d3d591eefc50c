#include "server/offline/backup.h"

#include "proto/gates.h"
#include "raft/io/disk_posix.h"
#include "server/backups/folder.h"
#include "server/machine/snapshot/shards.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/store/shards/table.h"
#include "server/offline/successor.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { PROGRESS_FIRST_MS = 1000, PROGRESS_MS = 200 };

struct kv_backup {
    struct kv_disk_posix *posix;
    struct kv_disk disk;
    struct kv_snapshot_reader *reader;
    char *folder;
    char *name;
    uint64_t size_bytes;
    int64_t next_ms; /* when to show how far it is; 0: never */
    bool is_shown;
    bool is_checked; /* the first block was loaded */
    const struct kv_shard_table *table;
    uint64_t keys;
};

static int64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int kv_backup_open(const char *path, struct kv_backup **ret_backup, struct kv_error *ret_error)
{
    struct kv_backup *backup = calloc(1, sizeof *backup);
    const char *name = strrchr(path, '/');
    struct stat what;
    int status;

    if (!backup || !(backup->folder = strdup(name ? path : "."))) {
        free(backup);
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    if (name) {
        backup->folder[name == path ? 1 : name - path] = '\0';
    }
    name = name ? name + 1 : path;
    backup->name = strdup(name);
    errno = 0;
    if (!backup->name) {
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    } else if (stat(path, &what) != 0 || !S_ISREG(what.st_mode)) {
        status = kv_error_set(ret_error,
                              KV_NOT_FOUND,
                              "cannot read %.400s: %s",
                              path,
                              errno != 0 ? strerror(errno) : "it is no file");
    } else {
        backup->size_bytes = (uint64_t)what.st_size;
        status = kv_folder_check_format(path, ret_error);
    }
    if (status == 0) {
        status = kv_disk_posix_open(backup->folder, &backup->posix, ret_error);
    }
    if (status == 0) {
        backup->disk = kv_disk_posix_disk(backup->posix);
        status = kv_snapshot_reader_open(&backup->disk, name, 0, &backup->reader, ret_error);
    }
    if (status != 0) {
        kv_backup_close(backup);
        return status;
    }
    kv_snapshot_reader_allow_padding(backup->reader);
    backup->next_ms = isatty(STDERR_FILENO) ? now_ms() + PROGRESS_FIRST_MS : 0;
    *ret_backup = backup;
    return 0;
}

static void hide_progress(struct kv_backup *backup)
{
    if (backup->is_shown) {
        fputs("\r\033[K", stderr);
        backup->is_shown = false;
    }
}

static void show_progress(struct kv_backup *backup)
{
    const int64_t now = backup->next_ms ? now_ms() : 0;

    if (backup->next_ms == 0 || now < backup->next_ms) {
        return;
    }
    fprintf(stderr,
            "\r%" PRIu64 " of %" PRIu64 " MiB",
            (uint64_t)(kv_snapshot_reader_offset(backup->reader) / KV_MIB),
            (uint64_t)(backup->size_bytes / KV_MIB));
    fflush(stderr);
    backup->next_ms = now + PROGRESS_MS;
    backup->is_shown = true;
}

void kv_backup_close(struct kv_backup *backup)
{
    if (!backup) {
        return;
    }
    hide_progress(backup);
    kv_snapshot_reader_close(backup->reader);
    kv_disk_posix_close(backup->posix);
    kv_shard_table_release(backup->table);
    free(backup->folder);
    free(backup->name);
    free(backup);
}

const struct kv_snapshot_meta *kv_backup_meta(const struct kv_backup *backup)
{
    return kv_snapshot_reader_meta(backup->reader);
}

int kv_backup_read_origin(const struct kv_backup *backup,
                          struct kv_restore_origin *ret_origin,
                          struct kv_error *ret_error)
{
    const struct kv_snapshot_meta *meta = kv_backup_meta(backup);
    struct kv_snapshot_reader *reader = NULL;
    struct kv_folder_backup head = {};
    struct kv_buf raw;
    int status = kv_snapshot_reader_open(&backup->disk, backup->name, 0, &reader, ret_error);

    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    status = status ? status : kv_snapshot_reader_next(reader, &raw, ret_error);
    /* The loader names the fault of a block without a head, as in a backup of a newer kvd. */
    if (status == 1 && !kv_folder_read_head(kv_buf_slice(&raw), &head)) {
        head = (struct kv_folder_backup){};
    }
    kv_buf_deinit(&raw);
    kv_snapshot_reader_close(reader);
    if (status < 0) {
        return status;
    }
    *ret_origin = (struct kv_restore_origin){
        .last_index = meta->index,
        .last_term = meta->term,
        .cluster_id = meta->cluster_id,
        .revision = head.first.revision,
        .time_ms = head.epoch_ms != 0 ? head.epoch_ms + head.cluster_time_ms : 0,
        .is_before_short_revisions = head.machine_version < KV_SINCE_SHORT_REVISIONS,
    };
    status = kv_restore_last_member(meta->configuration, &ret_origin->last_member);
    return status ? kv_error_set(ret_error, status, "the members in the backup are damaged") : 0;
}

/* The state begins with the versions of what made it. */
static int check_first(struct kv_slice block, struct kv_error *ret_error)
{
    struct kv_machine_loader *loader;
    int status = kv_machine_loader_open(&loader);

    if (status != 0) {
        return kv_error_set(ret_error, status, "no memory");
    }
    status = kv_machine_loader_feed(loader, block, ret_error);
    kv_machine_loader_close(loader);
    return status;
}

int kv_backup_next(void *arg, struct kv_buf *raw, struct kv_error *ret_error)
{
    struct kv_backup *backup = arg;
    int status;

    kv_buf_clear(raw);
    status = kv_snapshot_reader_next(backup->reader, raw, ret_error);
    show_progress(backup);
    if (status == 1 && !backup->is_checked) {
        int checked = check_first(kv_slice_of(raw->data, raw->size), ret_error);

        backup->is_checked = true;
        status = checked == 0 ? 1 : checked;
    }
    if (status != 1) {
        hide_progress(backup);
        return status;
    }
    if (!backup->table) {
        backup->table = kv_shards_item_table(kv_buf_slice(raw));
    }
    (void)kv_folder_read_keys(kv_buf_slice(raw), &backup->keys);
    return status;
}

uint64_t kv_backup_keys(const struct kv_backup *backup)
{
    return backup->keys;
}

const struct kv_shard_table *kv_backup_shard_table(const struct kv_backup *backup)
{
    return backup->table;
}

int kv_backup_load(struct kv_backup *backup,
                   struct kv_machine **ret_machine,
                   struct kv_error *ret_error)
{
    struct kv_machine_loader *loader;
    struct kv_buf raw;
    int status = kv_machine_loader_open(&loader);

    if (status != 0) {
        return kv_error_set(ret_error, status, "no memory");
    }
    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    backup->is_checked = true;
    while ((status = kv_backup_next(backup, &raw, ret_error)) == 1) {
        status = kv_machine_loader_feed(loader, kv_slice_of(raw.data, raw.size), ret_error);
        if (status != 0) {
            break;
        }
    }
    hide_progress(backup);
    if (status == 0) {
        status = kv_machine_loader_finish(loader, ret_machine, ret_error);
    }
    kv_buf_deinit(&raw);
    kv_machine_loader_close(loader);
    return status;
}

/* ---------------------------------------------------------------- command lines */

int kv_offline_exit_code(int status)
{
    switch (status) {
    case 0:
        return 0;
    case KV_INVALID:
        return 1;
    case KV_IN_USE:
        return 3;
    case KV_WRONG_NODE:
    case KV_UNSUPPORTED:
        return 4;
    case KV_CORRUPT:
    case KV_WRONG_TYPE:
        return 5;
    default:
        return 2;
    }
}

const char *kv_offline_option(int argc, char *const *argv, int *i, const char *name)
{
    const size_t size = strlen(name);
    const char *word = argv[*i];

    if (strncmp(word, "--", 2) != 0 || strncmp(word + 2, name, size) != 0) {
        return NULL;
    }
    if (word[2 + size] == '=') {
        return word + 3 + size;
    }
    return word[2 + size] == '\0' && *i + 1 < argc ? argv[++*i] : NULL;
}
