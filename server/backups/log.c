/* The copy of the log beside a backup (proto/log_copy.h): its entries, their dates, its end. */
#define _GNU_SOURCE /* memmem */
#include "proto/bytes.h"
#include "server/backups/folder.h"

#include "common/format.h"
#include "common/limits.h"
#include "proto/entry.h"
#include "proto/log.pb-c.h"
#include "proto/log_copy.h"
#include "proto/needs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    TYPE_REQUESTS = 1,      /* LogEntry of kv.proto */
    SETTING_BYTES_MAX = 64, /* of the request with which a leader sets the epoch */
};
#define TIME_MAX_MS ((int64_t)(1000 * KV_UNIX_TIME_MAX))

struct walk {
    struct kv_folder_backup *backup;
    kv_folder_entry_fn fn;
    void *arg;
    int stop; /* what fn has returned */
    int64_t epoch_ms;
    int64_t cluster_time_ms;
    int64_t time_ms;   /* of the last entry */
    int64_t latest_ms; /* of all entries */
    bool has_keys;     /* a piece had their number */
};

/* Only the leader's own request counts. The log also has those that the machine refuses. */
static void note_epoch(struct walk *walk, struct kv_entry_reader reader)
{
    const uint64_t leader =
        reader.machine_version >= KV_USERS_VERSION ? KV_IDENTITY_ADMINISTRATOR : KV_IDENTITY_NOBODY;
    struct kv_slice bytes;
    Kv__Request *request;

    if (kv_entry_read_request(&reader, &bytes) != 1 || bytes.size > SETTING_BYTES_MAX ||
        !memmem(bytes.data, bytes.size, "epoch", strlen("epoch"))) {
        return;
    }
    request = kv__request__unpack(NULL, bytes.size, bytes.data);
    if (request && request->command_case == KV__REQUEST__COMMAND_CONFIG_SET && request->id == 0 &&
        request->identity == leader && strcmp(request->config_set->name, "epoch") == 0 &&
        request->config_set->value <= (uint64_t)TIME_MAX_MS) {
        walk->epoch_ms = (int64_t)request->config_set->value;
    }
    kv__request__free_unpacked(request, NULL);
}

static void date_entry(struct walk *walk, struct kv_slice data, int64_t copied_ms)
{
    struct kv_folder_backup *backup = walk->backup;
    struct kv_entry_reader reader;

    if (kv_entry_read_head(data, &reader) != 0) {
        return;
    }
    note_epoch(walk, reader);
    if (reader.cluster_time_ms > walk->cluster_time_ms && reader.cluster_time_ms <= TIME_MAX_MS) {
        walk->cluster_time_ms = reader.cluster_time_ms;
    }
    walk->time_ms = walk->epoch_ms ? walk->epoch_ms + walk->cluster_time_ms : copied_ms;
    if (walk->time_ms > walk->latest_ms) {
        walk->latest_ms = walk->time_ms;
    } else if (walk->time_ms < walk->latest_ms - KV_FOLDER_CLOCK_SKEW_MS) {
        if (backup->twice_until_ms == 0 || walk->time_ms < backup->twice_from_ms) {
            backup->twice_from_ms = walk->time_ms;
        }
        backup->twice_until_ms = walk->latest_ms;
    }
}

static void visit_piece(struct walk *walk, const Kv__CopyPiece *piece, int64_t copied_ms)
{
    struct kv_folder_backup *backup = walk->backup;

    for (size_t i = 0; i < piece->n_entries && walk->stop == 0; i++) {
        const Kv__CopyPiece__Item *item = piece->entries[i];
        struct kv_folder_entry entry = {.index = ++backup->last.index,
                                        .term = item->term,
                                        .type = item->type,
                                        .data = kv_slice_of_proto(item->data)};

        if (item->type == TYPE_REQUESTS) {
            date_entry(walk, entry.data, copied_ms);
            backup->is_end_open = true;
        }
        entry.time_ms = walk->time_ms;
        walk->stop = walk->fn ? walk->fn(walk->arg, &entry) : 0;
    }
    if (piece->revision >= backup->last.revision && piece->revision > 0) {
        backup->last.revision = piece->revision;
        backup->is_end_open &= !piece->is_revision_exact;
    }
    if (piece->has_keys) {
        backup->keys = piece->keys;
        walk->has_keys = true;
    }
    backup->is_log_uncounted = !walk->has_keys && backup->last.index > backup->first.index;
    if (walk->latest_ms > backup->last.time_ms) {
        backup->last.time_ms = walk->latest_ms;
    }
    if (piece->complete_until_ms > backup->last.time_ms) {
        backup->last.time_ms = piece->complete_until_ms;
    }
}

/* False: the body is no piece that continues the log. */
static bool read_piece(struct walk *walk, const struct kv_log_piece *framed)
{
    Kv__CopyPiece *piece = kv__copy_piece__unpack(NULL, framed->body.size, framed->body.data);
    const bool fits = piece && piece->first_index == walk->backup->last.index + 1;

    if (fits) {
        visit_piece(walk, piece, (int64_t)framed->time_ms);
    }
    kv__copy_piece__free_unpacked(piece, NULL);
    return fits;
}

static void read_pieces(struct walk *walk, const char *path, struct kv_slice log)
{
    struct kv_folder_backup *backup = walk->backup;
    struct kv_log_piece piece;
    struct kv_slice rest = log;
    uint32_t crc = backup->crc;
    bool fits = true;

    while (walk->stop == 0 && kv_log_piece_decode(rest, crc, &piece) &&
           (fits = read_piece(walk, &piece))) {
        const size_t size = KV_LOG_PIECE_HEAD_BYTES + piece.body.size;

        crc = piece.crc;
        rest = kv_slice_of(rest.data + size, rest.size - size);
    }
    if (walk->stop != 0 || rest.size == 0) {
        return;
    }
    /* Each piece is synced before the next one is written, so a crash tears only the last. */
    if (fits &&
        !memmem(rest.data + 1, rest.size - 1, KV_LOG_PIECE_MAGIC, strlen(KV_LOG_PIECE_MAGIC))) {
        backup->torn_bytes = rest.size;
        return;
    }
    (void)kv_error_set(&backup->log_fault,
                       KV_CORRUPT,
                       "%.300s is damaged at offset %zu%s",
                       path,
                       log.size - rest.size,
                       rest.size == log.size ? ", or belongs to another backup" : "");
}

/* A log that is missing may have been compressed. */
static void look_for_packed(const char *path, struct kv_folder_backup *backup)
{
    for (size_t i = 0; kv_folder_packed_suffixes[i] && !backup->has_log; i++) {
        char packed[PATH_MAX];

        kv_format(packed, sizeof packed, "%s%s", path, kv_folder_packed_suffixes[i]);
        backup->has_log = kv_folder_check_format(packed, &backup->log_fault) != 0;
    }
}

int kv_folder_read_log(const char *folder,
                       struct kv_folder_backup *backup,
                       kv_folder_entry_fn fn,
                       void *arg)
{
    struct walk walk = {.backup = backup,
                        .fn = fn,
                        .arg = arg,
                        .epoch_ms = backup->epoch_ms,
                        .cluster_time_ms = backup->cluster_time_ms,
                        .time_ms = backup->first.time_ms,
                        .latest_ms = backup->first.time_ms};
    const int stem_size = (int)strcspn(backup->name, ".");
    char path[PATH_MAX];
    struct stat what = {0};
    void *log = NULL;
    int fd;

    backup->last = backup->first;
    backup->is_end_open = false;
    kv_format(path, sizeof path, "%s/%.*s" KV_LOG_COPY_SUFFIX, folder, stem_size, backup->name);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    backup->has_log = fd >= 0 || errno != ENOENT;
    if (!backup->has_log) {
        look_for_packed(path, backup);
        return 0;
    }
    if (fd < 0 || fstat(fd, &what) != 0 ||
        (what.st_size > 0 &&
         (log = mmap(NULL, (size_t)what.st_size, PROT_READ, MAP_PRIVATE, fd, 0)) == MAP_FAILED)) {
        (void)kv_error_set(
            &backup->log_fault, KV_IO, "cannot read %.300s: %s", path, strerror(errno));
    } else if (log) {
        if (backup->fault.status == 0) {
            read_pieces(&walk, path, kv_slice_of(log, (size_t)what.st_size));
        }
        (void)munmap(log, (size_t)what.st_size);
    }
    if (fd >= 0) {
        close(fd);
    }
    return walk.stop;
}
