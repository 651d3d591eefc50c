/* kvctl snapshot follow: a backup, and beside it the log from there on, in pieces. */
#include "client/kvctl/login.h"
#include "client/kvctl/save.h"
#include "client/kvctl/stream.h"
#include "common/limits.h"
#include "common/log_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

enum {
    PAUSE_MS = 1000,    /* between two questions for new entries */
    LOOK_MS = 100,      /* whether it is to end */
    REPORT_MS = 600000, /* between two reports that the copy has everything */
};
/* Then a new backup begins: restoring applies all of a log. */
#define LOG_BYTES_MAX (4ULL * 1024 * KV_MIB)

struct follow {
    struct kvctl *kvctl;
    const char *folder;
    int fd; /* of the log's copy */
    char path[4096];
    uint64_t index; /* copied up to here */
    uint64_t term;
    uint32_t crc;
    uint64_t bytes;
    bool is_away; /* no node answers, which was said */
    uint64_t reported_ms;
};

static uint64_t time_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void pause_a_while(void)
{
    for (unsigned i = 0; i < PAUSE_MS / LOOK_MS && !kvctl_interrupted(); i++) {
        uv_sleep(LOOK_MS);
    }
}

static int fail(const struct follow *follow)
{
    fprintf(follow->kvctl->err,
            "kvctl snapshot follow: cannot write %s: %s\n",
            follow->path,
            strerror(errno));
    return KVCTL_LOCAL;
}

static int begin(struct follow *follow)
{
    struct kvctl *kvctl = follow->kvctl;
    struct kvctl_saved saved;
    int code = kvctl_save(kvctl, follow->folder, &saved);

    if (code != KVCTL_OK) {
        return code;
    }
    fprintf(kvctl->out, "%s: state at index %" PRIu64 "\n", saved.path, saved.index);
    fflush(kvctl->out);
    memcpy(follow->path, saved.path, sizeof follow->path);
    kvctl_log_path(follow->path);
    if (follow->fd >= 0) {
        close(follow->fd);
    }
    follow->fd = open(follow->path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
    follow->index = saved.index;
    follow->term = saved.term;
    follow->crc = saved.crc;
    follow->bytes = 0;
    follow->reported_ms = time_ms();
    if (kvctl->args.set[KVCTL_KEEP_SETS]) {
        kvctl_remove_backups(kvctl, follow->folder, (int)kvctl->args.numbers[KVCTL_KEEP_SETS]);
    }
    return follow->fd >= 0 ? KVCTL_OK : fail(follow);
}

static bool write_all(int fd, const uint8_t *p, size_t size)
{
    while (size > 0) {
        ssize_t written = write(fd, p, size);

        if (written < 0 && errno != EINTR) {
            return false;
        }
        if (written > 0) {
            p += written;
            size -= (size_t)written;
        }
    }
    return true;
}

static int keep(struct follow *follow, const Kv__LogReadResult *result)
{
    const size_t size = kv__log_read_result__get_packed_size(result);
    uint8_t *piece = malloc(KV_LOG_PIECE_HEAD_BYTES + size);
    uint8_t *body = piece ? piece + KV_LOG_PIECE_HEAD_BYTES : NULL;
    uint32_t crc;
    bool is_kept;

    if (!piece) {
        errno = ENOMEM;
        return fail(follow);
    }
    (void)kv__log_read_result__pack(result, body);
    crc = kv_log_piece_encode(piece, kv_slice_of(body, size), time_ms(), follow->crc);
    is_kept =
        write_all(follow->fd, piece, KV_LOG_PIECE_HEAD_BYTES + size) && fdatasync(follow->fd) == 0;
    free(piece);
    if (!is_kept) {
        return fail(follow);
    }
    follow->crc = crc;
    follow->bytes += KV_LOG_PIECE_HEAD_BYTES + size;
    follow->index += result->n_entries;
    follow->term = result->entries[result->n_entries - 1]->term;
    return KVCTL_OK;
}

static int ask(struct follow *follow, Kv__Reply **ret_reply, struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(follow->kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LogRead command = KV__LOG_READ__INIT;

    command.after_index = follow->index;
    command.after_term = follow->term;
    request.command_case = KV__REQUEST__COMMAND_LOG_READ;
    request.log_read = &command;
    *ret_reply = NULL;
    return kv_call(follow->kvctl->client, &request, &options, ret_reply, ret_error);
}

/* There was nothing new: the copy is a backup of this moment. */
static void report(struct follow *follow)
{
    const uint64_t now_ms = time_ms();

    if (now_ms - follow->reported_ms >= REPORT_MS) {
        follow->reported_ms = now_ms;
        kvctl_report_backup(follow->kvctl, (int64_t)(now_ms / 1000));
    }
}

/* The log cannot be continued from here: a new backup is. */
static bool is_torn_off(int status)
{
    return status == KV_COMPACTED || status == KV_CONDITION_FAILED || status == KV_TOO_LARGE;
}

/* KVCTL_OK: a new backup is due, or it is interrupted. */
static int copy_log(struct follow *follow)
{
    int code = KVCTL_OK;

    while (code == KVCTL_OK && !kvctl_interrupted() && follow->bytes < LOG_BYTES_MAX) {
        struct kv_error error;
        Kv__Reply *reply;
        int status = ask(follow, &reply, &error);
        const Kv__LogReadResult *result =
            status == 0 && reply->result_case == KV__REPLY__RESULT_LOG_READ ? reply->log_read
                                                                            : NULL;

        if (result && result->n_entries > 0) {
            code = keep(follow, result);
        } else if (result) {
            report(follow);
        }
        if (kvctl_is_denied(status)) {
            kv_reply_free(reply);
            return kvctl_fail(follow->kvctl, &error);
        }
        if (status != 0 && !is_torn_off(status) && !follow->is_away && !kvctl_interrupted()) {
            fprintf(follow->kvctl->err, "kvctl snapshot follow: %s; it goes on\n", error.message);
        }
        follow->is_away = status != 0;
        if (status == KV_UNSUPPORTED) {
            code = KVCTL_REFUSED;
        } else if (is_torn_off(status)) {
            kv_reply_free(reply);
            break;
        } else if (!result || result->n_entries == 0) {
            pause_a_while();
        }
        kv_reply_free(reply);
    }
    return code;
}

int kvctl_run_snapshot_follow(struct kvctl *kvctl)
{
    struct follow follow = {.kvctl = kvctl, .folder = kvctl->args.arguments[0], .fd = -1};
    struct stat what;
    int code = KVCTL_OK;

    if (stat(follow.folder, &what) != 0 || !S_ISDIR(what.st_mode) ||
        (kvctl->args.set[KVCTL_KEEP_SETS] && kvctl->args.numbers[KVCTL_KEEP_SETS] < 1)) {
        return kvctl_usage(kvctl,
                           "snapshot follow needs a directory that exists, and --keep 1 or more");
    }
    kvctl_interrupts_begin();
    while (code == KVCTL_OK && !kvctl_interrupted()) {
        code = begin(&follow);
        if (code == KVCTL_OK) {
            code = copy_log(&follow);
        }
    }
    code = kvctl_interrupted() ? kvctl_interrupt_code() : code;
    kvctl_interrupts_end();
    if (follow.fd >= 0) {
        close(follow.fd);
    }
    return code;
}
