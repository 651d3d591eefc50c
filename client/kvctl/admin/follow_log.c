/* kvctl snapshot follow: a backup, and beside it the log from there on, in pieces. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/save.h"
#include "client/kvctl/cli/file.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/routing.h"
#include "common/limits.h"
#include "proto/log.pb-c.h"
#include "proto/log_copy.h"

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
    MARK_MS = 10000,    /* between two pieces that only say that nothing has changed */
    REPORT_MS = 600000, /* between two reports that the copy has everything */
    STANDBY_MS = 30000, /* between two reports of --standby; each one is a write */
};
/* Then a new backup begins: restoring applies all of a log. */
#define LOG_BYTES_MAX (4ULL * 1024 * KV_MIB)

/* The state of a node, which a round of copying is to reach. */
struct target {
    uint64_t index;
    Kv__CopyPiece mark; /* what is true of the copy there; without entries */
};

struct follow {
    struct kvctl *kvctl;
    const char *folder;
    int fd; /* of the log's copy */
    char path[4096];
    uint64_t cluster_id;
    uint64_t index; /* copied up to here */
    uint64_t term;
    uint32_t crc;
    uint64_t bytes;
    bool is_away;                    /* no node answers, which was said */
    bool is_unheard;                 /* the last report of --standby has failed, which was said */
    int64_t reported_ms, written_ms; /* monotonic */
    int64_t standby_due_ms;          /* monotonic */
    Kv__CopyPiece unwritten;         /* a mark for `index`; complete_until_ms 0: none */
    /* The cluster time and the date of the newest entry, and when it was first seen (monotonic). */
    int64_t cluster_time_ms, date_ms, seen_ms;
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
    follow->cluster_id = saved.cluster_id;
    follow->cluster_time_ms = follow->date_ms = follow->unwritten.complete_until_ms = 0;
    follow->index = saved.index;
    follow->term = saved.term;
    follow->crc = saved.crc;
    follow->bytes = 0;
    follow->standby_due_ms = 0;
    follow->reported_ms = follow->written_ms = kvctl_now_ms();
    if (kvctl->args.set[KVCTL_KEEP_SETS]) {
        kvctl_remove_backups(kvctl, follow->folder, &saved);
    }
    if (follow->fd < 0) {
        return fail(follow);
    }
    kvctl_report_unrelated(kvctl, follow->folder);
    return KVCTL_OK;
}

/* Appends a piece. The two messages, one after the other, are read as one CopyPiece. */
static int keep(struct follow *follow, const Kv__LogReadResult *result, const Kv__CopyPiece *mark)
{
    const size_t size =
        kv__log_read_result__get_packed_size(result) + kv__copy_piece__get_packed_size(mark);
    uint8_t *piece = malloc(KV_LOG_PIECE_HEAD_BYTES + size);
    uint8_t *body = piece ? piece + KV_LOG_PIECE_HEAD_BYTES : NULL;
    uint32_t crc;
    bool is_kept;

    if (!piece) {
        errno = ENOMEM;
        return fail(follow);
    }
    (void)kv__copy_piece__pack(mark, body + kv__log_read_result__pack(result, body));
    crc = kv_log_piece_encode(piece, kv_slice_of(body, size), time_ms(), follow->crc);
    is_kept = kvctl_write_all(follow->fd, piece, KV_LOG_PIECE_HEAD_BYTES + size) &&
              fdatasync(follow->fd) == 0;
    free(piece);
    follow->unwritten.complete_until_ms = 0;
    if (!is_kept) {
        return fail(follow);
    }
    follow->crc = crc;
    follow->bytes += KV_LOG_PIECE_HEAD_BYTES + size;
    follow->written_ms = kvctl_now_ms();
    if (result->n_entries > 0) {
        follow->index += result->n_entries;
        follow->term = result->entries[result->n_entries - 1]->term;
    }
    return KVCTL_OK;
}

static int keep_mark(struct follow *follow)
{
    const Kv__CopyPiece mark = follow->unwritten;
    Kv__LogReadResult none = KV__LOG_READ_RESULT__INIT;

    none.first_index = follow->index + 1;
    return mark.complete_until_ms != 0 ? keep(follow, &none, &mark) : KVCTL_OK;
}

/* ---------------------------------------------------------------- questions */

static int ask(struct follow *follow,
               const Kv__Request *request,
               Kv__Reply **ret_reply,
               struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(follow->kvctl);

    *ret_reply = NULL;
    return kvctl_ask(follow->kvctl->client, request, &options, ret_reply, ret_error);
}

/* Reads the setting `epoch`. The read is linearizable, so the node then has every write that was
 * acknowledged before. *ret_epoch_ms 0: the cluster has no such setting. */
static int confirm(struct follow *follow,
                   int64_t *ret_epoch_ms,
                   int64_t *ret_revision,
                   struct kv_error *ret_error)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigGet command = KV__CONFIG_GET__INIT;
    Kv__Reply *reply;
    int status;

    command.name = (char *)"epoch";
    request.command_case = KV__REQUEST__COMMAND_CONFIG_GET;
    request.config_get = &command;
    status = ask(follow, &request, &reply, ret_error);
    if (status == 0 && reply->config_get->entry && !follow->kvctl->args.set[KVCTL_SERIALIZABLE]) {
        *ret_epoch_ms = (int64_t)reply->config_get->entry->value;
        *ret_revision = reply->revision;
    }
    kv_reply_free(reply);
    return status == KV_NOT_FOUND || status == KV_UNSUPPORTED ? 0 : status;
}

/* Returns a time that the cluster's clock had reached at asked_ms. The wall clock of this host may
 * be wrong, so it counts on from the date of the newest entry. */
static int64_t cluster_date_ms(struct follow *follow, int64_t date_ms, int64_t asked_ms)
{
    if (date_ms != follow->date_ms) {
        follow->date_ms = date_ms;
        follow->seen_ms = kvctl_now_ms();
    }
    return date_ms + asked_ms - follow->seen_ms;
}

/* Asks how far a node is. Without a majority there is a target as well, because the node may have
 * entries that the copy lacks. KV_WRONG_NODE: another cluster answers. */
static int aim(struct follow *follow, struct target *target, struct kv_error *ret_error)
{
    const int64_t asked_ms = kvctl_now_ms();
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Status command = KV__STATUS__INIT;
    int64_t epoch_ms = 0, revision = 0;
    const int confirmed = confirm(follow, &epoch_ms, &revision, ret_error);
    const Kv__StatusResult *node;
    Kv__Reply *reply;
    bool is_current, is_behind;
    int status;

    request.command_case = KV__REQUEST__COMMAND_STATUS;
    request.status = &command;
    status = ask(follow, &request, &reply, ret_error);
    if (status != 0) {
        kv_reply_free(reply);
        return status;
    }
    node = reply->status;
    is_current = epoch_ms != 0 && node->revision >= revision;
    is_behind =
        node->applied_index < follow->index || node->cluster_time_ms < follow->cluster_time_ms;
    /* A cluster that is founded again has the same id, but not the same past. */
    if ((node->cluster_id != 0 && node->cluster_id != follow->cluster_id) ||
        (is_current && is_behind)) {
        status = kv_error_set(ret_error, KV_WRONG_NODE, "another cluster answers now");
    } else if (!is_behind) {
        /* The revision may be that of a part of the next entry, if one is committed. */
        target->mark.is_revision_exact = node->commit_index <= node->applied_index;
        target->mark.revision = node->revision;
        target->mark.keys = node->keys;
        target->mark.has_keys = true;
        target->index = node->applied_index + !target->mark.is_revision_exact;
        follow->cluster_time_ms = node->cluster_time_ms;
        if (is_current) {
            target->mark.complete_until_ms =
                cluster_date_ms(follow, epoch_ms + node->cluster_time_ms, asked_ms);
        }
    }
    kv_reply_free(reply);
    return status != 0 ? status : confirmed;
}

/* Copies the entries up to the target, as far as the node has them on its disk. *ret_code is the
 * result of writing them. */
static int copy_up_to(struct follow *follow,
                      const struct target *target,
                      int *ret_code,
                      struct kv_error *ret_error)
{
    const Kv__CopyPiece no_mark = KV__COPY_PIECE__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LogRead command = KV__LOG_READ__INIT;
    bool has_more = true;
    int status = 0;

    request.command_case = KV__REQUEST__COMMAND_LOG_READ;
    request.log_read = &command;
    while (has_more && follow->index < target->index && follow->bytes < LOG_BYTES_MAX) {
        const uint64_t n_missing = target->index - follow->index;
        Kv__Reply *reply;

        command.after_index = follow->index;
        command.after_term = follow->term;
        status = ask(follow, &request, &reply, ret_error);
        has_more = status == 0 && reply->log_read->n_entries > 0;
        if (has_more) {
            Kv__LogReadResult part = *reply->log_read;
            const bool is_last = part.n_entries >= n_missing;

            part.n_entries = is_last ? (size_t)n_missing : part.n_entries;
            *ret_code = keep(follow, &part, is_last ? &target->mark : &no_mark);
            has_more = *ret_code == KVCTL_OK;
        }
        kv_reply_free(reply);
    }
    return status;
}

/* ---------------------------------------------------------------- rounds */

/* The copy has reached the target, so it is a backup of this moment. */
static int note_complete(struct follow *follow, const struct target *target, bool is_mark_written)
{
    const int64_t now_ms = kvctl_now_ms();

    if (!is_mark_written) {
        follow->unwritten = target->mark;
    }
    if (now_ms - follow->reported_ms >= REPORT_MS) {
        follow->reported_ms = now_ms;
        kvctl_report_backup(follow->kvctl, (int64_t)(time_ms() / 1000));
    }
    if (follow->kvctl->args.set[KVCTL_STANDBY] && target->mark.complete_until_ms != 0 &&
        now_ms >= follow->standby_due_ms) {
        follow->standby_due_ms = now_ms + STANDBY_MS;
        follow->is_unheard = !kvctl_report_standby(
            follow->kvctl, target->mark.complete_until_ms / 1000, follow->is_unheard);
    }
    return now_ms - follow->written_ms >= MARK_MS ? keep_mark(follow) : KVCTL_OK;
}

/* The log cannot be continued from here: a new backup is. */
static bool is_torn_off(int status)
{
    return status == KV_COMPACTED || status == KV_CONDITION_FAILED || status == KV_TOO_LARGE ||
           status == KV_WRONG_NODE;
}

static bool is_deleted(int fd)
{
    struct stat what;

    return fstat(fd, &what) == 0 && what.st_nlink == 0;
}

/* A client refuses the nodes of any cluster but its first and the successors of that one. */
static int open_again(struct kvctl *kvctl)
{
    struct kv_client *client;
    const int code = kvctl_open(kvctl, kvctl->endpoints, &client);

    if (code == KVCTL_OK) {
        kv_client_close(kvctl->client);
        kvctl->client = client;
    }
    return code;
}

/* Returns the status of the requests. *ret_code is the result of writing. */
static int copy_round(struct follow *follow, int *ret_code, struct kv_error *ret_error)
{
    struct target target = {.mark = KV__COPY_PIECE__INIT};
    const uint64_t index = follow->index;
    const int aimed = aim(follow, &target, ret_error);
    const int copied = copy_up_to(follow, &target, ret_code, ret_error);

    if (*ret_code == KVCTL_OK && aimed == 0 && follow->index == target.index) {
        *ret_code = note_complete(follow, &target, follow->index != index);
    }
    return copied != 0 ? copied : aimed;
}

/* KVCTL_OK: a new backup is due, or it is interrupted. */
static int copy_log(struct follow *follow)
{
    struct kvctl *kvctl = follow->kvctl;
    int code = KVCTL_OK;

    while (code == KVCTL_OK && !kvctl_interrupted() && follow->bytes < LOG_BYTES_MAX) {
        const uint64_t index = follow->index;
        struct kv_error error;
        const int status =
            is_deleted(follow->fd)
                ? kv_error_set(&error, KV_COMPACTED, "%.300s was deleted", follow->path)
                : copy_round(follow, &code, &error);

        if (code != KVCTL_OK || kvctl_interrupted()) {
            break;
        }
        if (kvctl_is_denied(status) || status == KV_UNSUPPORTED) {
            return kvctl_fail(kvctl, &error);
        }
        if (is_torn_off(status) || (status != 0 && !follow->is_away)) {
            fprintf(kvctl->err,
                    "kvctl snapshot follow: %s; %s\n",
                    error.message,
                    is_torn_off(status) ? "it saves a new backup" : "it goes on");
        }
        follow->is_away = status != 0;
        code = follow->is_away ? open_again(kvctl) : KVCTL_OK;
        if (follow->index == index) {
            pause_a_while();
        }
        if (is_torn_off(status)) {
            break;
        }
    }
    return code == KVCTL_OK ? keep_mark(follow) : code;
}

int kvctl_run_snapshot_follow(struct kvctl *kvctl)
{
    struct follow follow = {.kvctl = kvctl, .folder = kvctl->args.arguments[0], .fd = -1};
    struct kv_client *const given = kvctl->client; /* may be that of a shell */
    struct stat what;
    int code;

    if (stat(follow.folder, &what) != 0 || !S_ISDIR(what.st_mode) ||
        (kvctl->args.set[KVCTL_KEEP_SETS] && kvctl->args.numbers[KVCTL_KEEP_SETS] < 1)) {
        return kvctl_usage(kvctl,
                           "snapshot follow needs a directory that exists, and --keep 1 or more");
    }
    if (kvctl->args.set[KVCTL_STANDBY] && kvctl->args.set[KVCTL_SERIALIZABLE]) {
        return kvctl_usage(kvctl, "with --serializable, --standby cannot tell how far the copy is");
    }
    kvctl->client = NULL;
    code = open_again(kvctl);
    kvctl_interrupts_begin();
    while (code == KVCTL_OK && !kvctl_interrupted()) {
        code = begin(&follow);
        if (code == KVCTL_OK && kvctl_is_sharded(kvctl->client)) {
            fputs("kvctl snapshot follow: warning: this saves only one shard; run it with --shard "
                  "N for each\n",
                  kvctl->err);
        }
        if (code == KVCTL_OK) {
            code = copy_log(&follow);
        }
    }
    code = kvctl_interrupted() ? kvctl_interrupt_code() : code;
    kvctl_interrupts_end();
    kv_client_close(kvctl->client);
    kvctl->client = given;
    if (follow.fd >= 0) {
        close(follow.fd);
    }
    return code;
}
