/* Import from an RDB file. The checksum is at its end, so a regular file is read twice: a corrupt
 * one then changes nothing. A newer file is imported up to its first unknown record. */
#include "client/kvctl/migrate/move.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { BLOCK_BYTES = 128 * 1024 };

struct rdb {
    struct kvctl_move *move;
    int fd;
    bool writes; /* else the file is only checked */
    uint64_t n_checked;
    int64_t now_ms; /* Unix time */
    uint8_t block[BLOCK_BYTES];
};

static int stop_if_failed(const struct rdb *rdb, struct kv_error *ret_error)
{
    return kvctl_move_goes_on(rdb->move) ? 0 : kv_error_set(ret_error, KV_CLOSED, "stopped");
}

static int on_read(void *arg, struct kv_slice *ret_block, struct kv_error *ret_error)
{
    struct rdb *rdb = arg;
    struct pollfd ready = {.fd = rdb->fd, .events = POLLIN};

    while (kvctl_move_goes_on(rdb->move)) {
        ssize_t n;

        if (poll(&ready, 1, KVCTL_LOOK_MS) != 1) {
            continue;
        }
        n = read(rdb->fd, rdb->block, sizeof rdb->block);
        if (n >= 0) {
            rdb->move->progress.done_bytes += (uint64_t)n;
            *ret_block = kv_slice_of(rdb->block, (size_t)n);
            return 0;
        }
        if (errno != EINTR && errno != EAGAIN) {
            return kv_error_set(ret_error, KV_IO, "%s", strerror(errno));
        }
    }
    return stop_if_failed(rdb, ret_error);
}

static void on_version(void *arg, unsigned version)
{
    struct rdb *rdb = arg;

    kvctl_move_warn_of_version(rdb->move, version);
}

static int on_key(void *arg,
                  const struct kv_rdb_key *key,
                  const struct kv_rdb_sink **ret_sink,
                  struct kv_error *ret_error)
{
    struct rdb *rdb = arg;
    struct kvctl_move *move = rdb->move;

    if (!rdb->writes) {
        kvctl_progress_tell(&move->progress, ++rdb->n_checked);
    } else if (!kvctl_move_selects(move, key->name)) {
        return 0;
    } else if (key->expires && key->until_ms <= rdb->now_ms) {
        move->counts.keys++;
        move->counts.expired++;
    } else if (kvctl_move_begin_redis_key(move, key, 0)) {
        *ret_sink = &move->sink;
    }
    return stop_if_failed(rdb, ret_error);
}

static int on_refused(void *arg, const char *why, struct kv_error *ret_error)
{
    struct rdb *rdb = arg;

    kvctl_move_refuse_key(rdb->move, why);
    return stop_if_failed(rdb, ret_error);
}

static bool takes_all(const struct rdb *rdb)
{
    return rdb->writes && !rdb->move->kvctl->args.set[KVCTL_MATCH];
}

static int on_library(void *arg, struct kv_slice code, struct kv_error *ret_error)
{
    struct rdb *rdb = arg;

    if (takes_all(rdb)) {
        kvctl_move_library(rdb->move, code);
    }
    return stop_if_failed(rdb, ret_error);
}

static int on_module(void *arg, const char *name, struct kv_error *ret_error)
{
    struct rdb *rdb = arg;

    if (takes_all(rdb)) {
        kvctl_move_refuse(
            rdb->move, "the data of module", kv_slice_str(name), "kvd has no modules");
    }
    return stop_if_failed(rdb, ret_error);
}

static void read_file(struct rdb *rdb, const char *name, uint64_t size_bytes)
{
    const struct kv_rdb_visitor visitor = {
        on_read, on_version, on_key, on_refused, on_library, on_module, rdb};
    struct kvctl_move *move = rdb->move;
    struct kv_error error;
    int status;

    kvctl_progress_begin(
        &move->progress, move->kvctl, rdb->writes ? "keys imported" : "keys checked");
    move->progress.total_bytes = size_bytes;
    status = kv_rdb_read_file(&visitor, &error);
    if (status == 0 || status == KV_UNSUPPORTED) {
        kvctl_move_flush(move);
    } else if (kvctl_move_goes_on(move)) {
        kv_error_set(&move->error,
                     KV_IO,
                     "%.200s: %.200s; %s",
                     name,
                     error.message,
                     move->counts.keys + move->counts.libraries > 0
                         ? "keys before this place may be imported"
                         : "nothing was changed");
    }
    if (status == KV_UNSUPPORTED && rdb->writes && kvctl_move_goes_on(move)) {
        kv_error_set(&move->error,
                     KV_IO,
                     "%.150s: %.230s. The keys before this place are imported. For the rest, load "
                     "the file into its server and use --from-redis",
                     name,
                     error.message);
    }
    kvctl_progress_end(&move->progress);
}

void kvctl_move_from_rdb(struct kvctl_move *move, const char *path)
{
    const bool is_input = strcmp(path, "-") == 0;
    struct rdb rdb = {.move = move, .now_ms = (int64_t)time(NULL) * 1000};
    struct stat what = {0};

    rdb.fd = is_input ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (rdb.fd < 0 || fstat(rdb.fd, &what) != 0) {
        kv_error_set(&move->error, KV_IO, "%.300s: %s", path, strerror(errno));
    }
    path = is_input ? "standard input" : path;
    if (kvctl_move_goes_on(move) && S_ISREG(what.st_mode)) {
        const off_t start = lseek(rdb.fd, 0, SEEK_CUR);

        read_file(&rdb, path, (uint64_t)what.st_size);
        (void)lseek(rdb.fd, start, SEEK_SET);
    }
    if (kvctl_move_goes_on(move)) {
        rdb.writes = true;
        read_file(&rdb, path, S_ISREG(what.st_mode) ? (uint64_t)what.st_size : 0);
    }
    if (rdb.fd >= 0 && !is_input) {
        close(rdb.fd);
    }
}
