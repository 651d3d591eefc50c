#define _GNU_SOURCE /* strptime, timegm */
#include "server/backups/folder.h"

#include "common/format.h"
#include "common/limits.h"
#include "raft/io/disk_posix.h"
#include "raft/snapshot/file.h"
#include "raft/snapshot/format.h"
#include "server/machine/snapshot/format.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* ---------------------------------------------------------------- one backup */

/* Also accepts the name of a compressed backup, so that no older one is taken for the newest. */
static bool parse_name(const char *name, int64_t *ret_ms)
{
    struct tm utc = {0};
    const char *end = strptime(name, KV_FOLDER_NAME_FORMAT, &utc);
    bool fits = end && end - name == (ptrdiff_t)strlen("main-1-20261224T171500Z.snap");
    bool is_packed = false;

    for (size_t i = 0; fits && kv_folder_packed_suffixes[i]; i++) {
        is_packed |= strcmp(end, kv_folder_packed_suffixes[i]) == 0;
    }
    *ret_ms = (int64_t)timegm(&utc) * 1000;
    return fits && (*end == '\0' || is_packed);
}

static int is_backup(const struct dirent *entry)
{
    int64_t time_ms;

    return parse_name(entry->d_name, &time_ms);
}

bool kv_folder_read_head(struct kv_slice block, struct kv_folder_backup *backup)
{
    bool has_head = false;

    while (block.size >= KV_ITEM_HEAD_BYTES && block.data[0] <= KV_ITEM_SETTING) {
        const uint8_t *body = block.data + KV_ITEM_HEAD_BYTES;
        const size_t key_size = kv_get_u16(block.data + 2);
        const size_t size = kv_get_u32(block.data + 4);

        if (size > block.size - KV_ITEM_HEAD_BYTES) {
            return false;
        }
        if (block.data[0] == KV_ITEM_HEAD && size >= KV_ITEM_HEAD_FIXED) {
            backup->machine_version = kv_get_u32(body + 4);
            backup->first.revision = (int64_t)kv_get_u64(body + 8);
            backup->cluster_time_ms = (int64_t)kv_get_u64(body + 24);
            has_head = true;
        } else if (size >= KV_ITEM_SETTING_FIXED + key_size &&
                   kv_slice_equal(kv_slice_of(body + KV_ITEM_SETTING_FIXED, key_size),
                                  kv_slice_str("epoch"))) {
            backup->epoch_ms = (int64_t)kv_get_u64(body);
        }
        block = kv_slice_of(body + size, block.size - KV_ITEM_HEAD_BYTES - size);
    }
    return has_head && (uint64_t)backup->first.revision <= KV_SNAPSHOT_NUMBER_MAX &&
           (uint64_t)backup->cluster_time_ms <= 1000 * KV_UNIX_TIME_MAX &&
           (uint64_t)backup->epoch_ms <= 1000 * KV_UNIX_TIME_MAX;
}

bool kv_folder_read_keys(struct kv_slice block, uint64_t *ret_keys)
{
    enum { END_BYTES = KV_ITEM_HEAD_BYTES + KV_ITEM_END_FIXED, KEYS_OFFSET = 32 };
    const uint8_t *end = block.size >= END_BYTES ? block.data + block.size - END_BYTES : NULL;

    if (!end || end[0] != KV_ITEM_END || kv_get_u32(end + 4) != KV_ITEM_END_FIXED) {
        return false;
    }
    *ret_keys = kv_get_u64(end + KV_ITEM_HEAD_BYTES + KEYS_OFFSET);
    return true;
}

/* Reads on from the first block, which is in `raw`. */
static int read_rest(struct kv_snapshot_reader *reader,
                     enum kv_folder_depth depth,
                     struct kv_buf *raw,
                     struct kv_folder_backup *backup)
{
    int status;

    (void)kv_folder_read_keys(kv_buf_slice(raw), &backup->keys);
    do {
        status = depth == KV_FOLDER_ALL ? kv_snapshot_reader_next(reader, raw, &backup->fault)
                                        : kv_snapshot_reader_last(reader, raw, &backup->fault);
        if (status == 1) {
            (void)kv_folder_read_keys(kv_buf_slice(raw), &backup->keys);
        }
    } while (status == 1 && depth == KV_FOLDER_ALL);
    return status;
}

static int
read_backup(const struct kv_disk *disk, enum kv_folder_depth depth, struct kv_folder_backup *backup)
{
    struct kv_error *fault = &backup->fault;
    struct kv_snapshot_reader *reader = NULL;
    struct kv_buf raw;
    int status = kv_snapshot_reader_open(disk, backup->name, 0, &reader, fault);

    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    if (status == 0) {
        status = kv_snapshot_piece_read(disk, backup->name, 0, KV_SNAPSHOT_HEAD_BYTES, &raw, fault);
    }
    if (status != 0) {
        goto out;
    }
    backup->crc = kv_get_u32(raw.data + KV_SNAPSHOT_HEAD_BYTES - 4);
    backup->cluster_id = kv_snapshot_reader_meta(reader)->cluster_id;
    backup->first.index = kv_snapshot_reader_meta(reader)->index;
    kv_snapshot_reader_allow_padding(reader);
    status = kv_snapshot_reader_next(reader, &raw, fault);
    if (status >= 0 && !kv_folder_read_head(kv_slice_of(raw.data, raw.size), backup)) {
        status = kv_error_set(
            fault, KV_CORRUPT, "%s/%s does not begin with a state", disk->name, backup->name);
    }
    if (status == 1 && depth >= KV_FOLDER_KEYS) {
        status = read_rest(reader, depth, &raw, backup);
    }
    backup->first.time_ms =
        backup->epoch_ms ? backup->epoch_ms + backup->cluster_time_ms : backup->name_ms;
    backup->last = backup->first;

out:
    kv_snapshot_reader_close(reader);
    kv_buf_deinit(&raw);
    return status < 0 ? status : 0;
}

static void survey(const struct kv_disk *disk,
                   const char *name,
                   enum kv_folder_depth depth,
                   struct kv_folder_backup *backup)
{
    char path[PATH_MAX];

    kv_format(backup->name, sizeof backup->name, "%s", name);
    (void)parse_name(name, &backup->name_ms);
    kv_format(path, sizeof path, "%s/%s", disk->name, name);
    if (kv_folder_check_format(path, &backup->fault) == 0) {
        backup->fault.status = read_backup(disk, depth, backup);
    }
    if (depth != KV_FOLDER_HEADS) {
        (void)!kv_folder_read_log(disk->name, backup, NULL, NULL);
    }
}

int kv_folder_read_one(const char *path,
                       const char *name,
                       enum kv_folder_depth depth,
                       struct kv_folder_backup *ret_backup)
{
    struct kv_disk_posix *posix;

    *ret_backup = (struct kv_folder_backup){.has_log = false};
    if (kv_disk_posix_open(path, &posix, &ret_backup->fault) == 0) {
        const struct kv_disk disk = kv_disk_posix_disk(posix);

        survey(&disk, name, depth, ret_backup);
        kv_disk_posix_close(posix);
    }
    return ret_backup->fault.status;
}

/* ---------------------------------------------------------------- their order */

bool kv_folder_precedes(const struct kv_folder_backup *earlier,
                        const struct kv_folder_backup *later)
{
    return earlier->cluster_id == later->cluster_id && earlier->first.index <= later->first.index &&
           earlier->first.revision <= later->first.revision &&
           earlier->cluster_time_ms <= later->cluster_time_ms;
}

static int sign_of(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* The clock of kvctl may have been wrong, or that of a leader, and the log begins again in a new
 * cluster. So name, date and index each have one vote. */
static bool is_after(const struct kv_folder_backup *a, const struct kv_folder_backup *b)
{
    const int by_name = sign_of(a->name_ms, b->name_ms);
    const int by_date = sign_of(a->first.time_ms, b->first.time_ms);
    const int by_index = (int)kv_folder_precedes(b, a) - (int)kv_folder_precedes(a, b);

    if (a->fault.status != 0 || b->fault.status != 0) {
        return a->fault.status != 0 && (b->fault.status == 0 || by_name > 0);
    }
    return by_name + by_date + by_index != 0 ? by_name + by_date + by_index > 0 : by_date > 0;
}

/* By insertion: votes are not transitive, which qsort needs, and the names are nearly in order. */
static void sort(struct kv_folder *folder)
{
    for (size_t i = 1; i < folder->n; i++) {
        const struct kv_folder_backup moved = folder->backups[i];
        size_t at = i;

        for (; at > 0 && is_after(&folder->backups[at - 1], &moved); at--) {
            folder->backups[at] = folder->backups[at - 1];
        }
        folder->backups[at] = moved;
    }
}

/* The log of `reach` has the state of the backup, so it reaches that revision and time. */
static void learn_from(const struct kv_folder_backup *backup, struct kv_folder_backup *reach)
{
    if (reach->is_end_open && reach->last.revision <= backup->first.revision) {
        reach->last.revision = backup->first.revision;
        reach->is_end_open = reach->last.index > backup->first.index;
    }
    if (reach->last.time_ms < backup->first.time_ms) {
        reach->last.time_ms = backup->first.time_ms;
    }
}

void kv_folder_arrange(struct kv_folder *folder)
{
    struct kv_folder_backup *reach = NULL; /* ends last in its lineage so far */
    size_t i = 0;

    sort(folder);
    for (; i < folder->n && folder->backups[i].fault.status == 0; i++) {
        struct kv_folder_backup *backup = &folder->backups[i];
        const bool continues = reach && kv_folder_precedes(backup - 1, backup);

        backup->lineage = reach ? reach->lineage + !continues : 0;
        backup->gap_from = reach;
        if (continues && backup->first.index <= reach->last.index) {
            backup->gap_from = NULL;
            learn_from(backup, reach);
        }
        if (!continues || backup->last.index > reach->last.index ||
            (backup->last.index == reach->last.index &&
             backup->last.time_ms >= reach->last.time_ms)) {
            reach = backup;
        }
    }
    folder->n_sound = i;
}

void kv_folder_keep_cluster(struct kv_folder *folder, uint64_t cluster_id)
{
    size_t n = 0;

    for (size_t i = 0; i < folder->n; i++) {
        if (folder->backups[i].cluster_id == cluster_id || folder->backups[i].cluster_id == 0) {
            folder->backups[n++] = folder->backups[i];
        }
    }
    folder->n = n;
    kv_folder_arrange(folder);
}

/* ---------------------------------------------------------------- the folder */

int kv_folder_read(const char *path,
                   enum kv_folder_depth depth,
                   struct kv_folder *ret_folder,
                   struct kv_error *ret_error)
{
    struct kv_folder folder = {.path = path};
    struct kv_disk_posix *posix = NULL;
    struct dirent **entries;
    const int n = scandir(path, &entries, is_backup, alphasort);
    int status;

    if (n < 0) {
        return kv_error_set(ret_error, KV_IO, "cannot list %.300s: %s", path, strerror(errno));
    }
    if ((unsigned)n > KV_FOLDER_BACKUPS_MAX) {
        status = kv_error_set(ret_error,
                              KV_TOO_LARGE,
                              "%.300s has more than %u backups: move some to another folder",
                              path,
                              KV_FOLDER_BACKUPS_MAX);
        goto out;
    }
    folder.backups = calloc((size_t)n + 1, sizeof *folder.backups);
    status = folder.backups ? kv_disk_posix_open(path, &posix, ret_error)
                            : kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    if (status != 0 || !folder.backups) {
        kv_folder_deinit(&folder);
        goto out;
    }
    for (; folder.n < (size_t)n; folder.n++) {
        const struct kv_disk disk = kv_disk_posix_disk(posix);

        survey(&disk, entries[folder.n]->d_name, depth, &folder.backups[folder.n]);
    }
    kv_folder_arrange(&folder);
    *ret_folder = folder;

out:
    kv_disk_posix_close(posix);
    for (int i = 0; i < n; i++) {
        free(entries[i]);
    }
    free(entries);
    return status;
}

void kv_folder_deinit(struct kv_folder *folder)
{
    free(folder->backups);
    *folder = (struct kv_folder){0};
}
