#define _GNU_SOURCE /* flock, realpath */
#include "server/offline/etcd/source.h"

#include "common/format.h"
#include "server/machine/state/internal.h"
#include "server/offline/etcd/log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

/* The numbers and keys in a backup of kvd may look like bbolt's magic number. */
static bool is_backup(int fd)
{
    char front[sizeof "kvdsnap"] = "";

    return pread(fd, front, sizeof front - 1, 0) > 0 && strcmp(front, "kvdsnap") == 0;
}

bool kv_etcd_source_find(const char *path, struct kv_etcd_source *ret_source)
{
    static const char *const endings[] = {"", "/member/snap/db", "/snap/db", "/db"};

    *ret_source = (struct kv_etcd_source){};
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        kv_format(ret_source->path, sizeof ret_source->path, "%s%s", path, endings[i]);
        ret_source->fd = open(ret_source->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (ret_source->fd < 0) {
            continue;
        }
        /* Only etcd has a file snap/db, so it counts also if it is damaged. */
        if (strstr(endings[i], "/snap/") ||
            (kv_bolt_is_file(ret_source->fd) && !is_backup(ret_source->fd))) {
            return true;
        }
        (void)close(ret_source->fd);
    }
    return false;
}

void kv_etcd_source_deinit(struct kv_etcd_source *source)
{
    kv_etcd_state_deinit(&source->state);
    (void)close(source->fd);
}

static int
name_file(const struct kv_etcd_source *source, const struct kv_error *error, struct kv_error *ret)
{
    return kv_error_set(ret, error->status, "%.200s: %s", source->path, error->message);
}

int kv_etcd_source_read(struct kv_etcd_source *source, struct kv_error *ret_error)
{
    struct kv_error error;

    if (flock(source->fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return kv_error_set(ret_error,
                            KV_IN_USE,
                            "%.300s: etcd is running on it. Stop etcd, or use a file of `etcdctl "
                            "snapshot save`",
                            source->path);
    }
    if (kv_etcd_state_init(&source->state, source->fd, stderr, &error) != 0) {
        return name_file(source, &error, ret_error);
    }
    return 0;
}

/* KV_NOT_FOUND: the file is not in a member's folder, or the log is elsewhere. */
static int check_log(const struct kv_etcd_source *source, struct kv_error *ret_error)
{
    struct kv_etcd_log log = {.applied_index = source->state.applied_index,
                              .leases = &source->state.machine->leases};
    char path[PATH_MAX], folder[PATH_MAX];
    char *name = realpath(source->path, path) ? strrchr(path, '/') : nullptr;
    int status;

    if (!name || strcmp(name, "/db") != 0) {
        return KV_NOT_FOUND;
    }
    *name = '\0';
    kv_format(folder, sizeof folder, "%s/../wal", path);
    status = kv_etcd_log_read(&log, folder, ret_error);
    if (status == 0 && log.newer_index != 0) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "etcd's log has changes that this file may lack, from entry %" PRIu64
                            " on. Start etcd, and restore a file of `etcdctl snapshot save`. To do "
                            "without those changes, restore a copy of db from another folder",
                            log.newer_index);
    }
    return status;
}

/* A snapshot is a copy of the pages. A member's db can look like one only after a restore. */
static int check_end(const struct kv_etcd_source *source, struct kv_error *ret_error)
{
    const struct kv_bolt *bolt = &source->state.bolt;
    const char *slash = strrchr(source->path, '/');

    if (bolt->has_checksum || !bolt->is_copy ||
        strcmp(slash ? slash + 1 : source->path, "db") == 0) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_CORRUPT,
                        "it is cut off: it is a snapshot without its SHA-256. To restore it "
                        "unchecked, name the file db");
}

int kv_etcd_source_check(const struct kv_etcd_source *source, struct kv_error *ret_error)
{
    const struct kv_etcd_state *state = &source->state;
    struct kv_error error;
    int status = check_end(source, &error);

    status = status ? status : kv_etcd_state_check_sizes(state, &error);
    if (status == 0 && !state->bolt.has_checksum) {
        kv_etcd_state_warn(state,
                           "%s has no checksum, so damage in a key or value goes unnoticed. A file "
                           "of `etcdctl snapshot save` has one",
                           source->path);
        status = check_log(source, &error);
    }
    if (status == KV_NOT_FOUND) {
        kv_etcd_state_warn(state, "etcd's log is not beside it, so its last writes may be missing");
        return 0;
    }
    return status ? name_file(source, &error, ret_error) : 0;
}

void kv_etcd_source_describe(const struct kv_etcd_source *source, FILE *out)
{
    const struct kv_etcd_state *state = &source->state;
    const struct kv_etcd_key_totals *totals = kv_etcd_keys_totals(state->keys);
    char version[16] = "";

    if (state->minor_release != 0) {
        kv_format(version, sizeof version, " 3.%u", state->minor_release);
    }
    (void)fprintf(out,
                  "%s: %s of etcd%s, %s\n"
                  "  revision %" PRId64 ", index %" PRIu64 "\n"
                  "  keys: %" PRIu64 " of %" PRIu64 " bytes; largest value: %" PRIu64 " bytes\n"
                  "  older versions and deletions: %" PRIu64 ", which a restore leaves out\n"
                  "  leases: %" PRIu64 "\n"
                  "  users: %" PRIu64 ", roles: %" PRIu64 ", authentication is %s\n",
                  source->path,
                  state->bolt.has_checksum ? "a snapshot" : "a member's db",
                  version,
                  state->bolt.has_checksum ? "its SHA-256 matches" : "without a checksum",
                  state->revision,
                  state->applied_index,
                  totals->keys,
                  totals->data_bytes,
                  totals->largest_value_bytes,
                  totals->changes - totals->keys,
                  state->n_leases,
                  state->n_users,
                  state->n_roles,
                  state->has_auth ? "on" : "off");
    (void)fflush(out);
}
