/* kvctl snapshot save: the copy of a store, as a node streams it, into a file. */
#include "client/kvctl/admin/save.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/wait.h"
#include "client/kvctl/cli/file.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/config/config.h"
#include "common/limits.h"
#include "common/write_out.h"
#include "proto/log_copy.h"
#include "proto/shards/slot.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <kv/async.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>
#include <xxhash.h>

enum {
    HEAD_BYTES = 64,     /* which name a copy (kv.proto, BackupResume) */
    HASH_BYTES = 8,      /* at its end */
    LOST_MAX_MS = 30000, /* without a byte: then a copy that was cut off is not resumed */
    RESUME_MS = 200,     /* between two tries */
    COPIES_MAX = 3,      /* begun, when the node does not have the former one any more */
    CLUSTER_OFFSET = 16,
    TERM_OFFSET = 40,
    CRC_OFFSET = 60,   /* of the head, which no other file has */
    INDEX_OFFSET = 32, /* of the log's index in the head */
};

struct save {
    struct kvctl *kvctl;
    struct kvctl_new_file file; /* "" when it goes to standard output */
    int fd;
    struct kv_io_window window;
    XXH3_state_t *hash;
    uint8_t head[HEAD_BYTES];
    uint8_t tail[HASH_BYTES];
    uint64_t offset; /* received and written */
    uint64_t total;  /* 0: not known yet */
    struct kvctl_wait wait;
    int64_t heard_ms;
    /* One request. */
    uv_loop_t loop;
    uv_timer_t look;
    struct kv_async *async;
    char endpoint[280]; /* that streams it; "": any */
    uint64_t request_id;
    struct kv_error error;
    int status;
};

/* ---------------------------------------------------------------- bytes */

/* Sets errno. */
static bool write_piece(struct save *save, const uint8_t *p, size_t size)
{
    const uint64_t written = kv_written_out(save->offset + size);
    int status;

    for (size_t at = 0, n; at < size; at += n) {
        n = kv_io_step_bytes(save->offset + at, size - at);
        if (!kvctl_write_all(save->fd, p + at, n)) {
            return false;
        }
    }
    if (!save->file.path[0]) {
        return true;
    }
    status = kv_write_out(&save->window, save->fd, save->offset, size);
    /* The memory of what is on the disk serves the next pieces, which costs less than fresh one. */
    if (written > 0) {
        (void)posix_fadvise(save->fd, 0, (off_t)written, POSIX_FADV_DONTNEED);
    }
    errno = -status;
    return status == 0;
}

/* Copies the bytes of the piece that lie in [from, from + size) of the file. */
static void keep(uint8_t *kept, uint64_t from, size_t size, const Kv__BackupPiece *piece)
{
    for (size_t i = 0; i < size; i++) {
        if (from + i >= piece->offset && from + i - piece->offset < piece->data.len) {
            kept[i] = piece->data.data[from + i - piece->offset];
        }
    }
}

static int take_piece(struct save *save, const Kv__BackupPiece *piece)
{
    const uint64_t end = piece->offset + piece->data.len;
    uint64_t hashed;

    if (piece->offset != save->offset || end > piece->total ||
        piece->total < HEAD_BYTES + HASH_BYTES ||
        (save->total != 0 && save->total != piece->total)) {
        return kv_error_set(&save->error, KV_INTERNAL, "the server has sent another piece");
    }
    if (save->kvctl->args.set[KVCTL_NO_HISTORY] && !piece->without_history) {
        return kv_error_set(&save->error,
                            KV_UNSUPPORTED,
                            "node %.100s cannot leave history out: nothing was saved; "
                            "use a node of release 0.12.0 or later",
                            save->endpoint);
    }
    save->total = piece->total;
    hashed = save->total - HASH_BYTES;
    hashed = end < hashed ? end : hashed;
    if (hashed > piece->offset) {
        (void)XXH3_64bits_update(save->hash, piece->data.data, (size_t)(hashed - piece->offset));
    }
    keep(save->head, 0, HEAD_BYTES, piece);
    keep(save->tail, save->total - HASH_BYTES, HASH_BYTES, piece);
    if (!write_piece(save, piece->data.data, piece->data.len)) {
        return kv_error_set(&save->error,
                            KV_IO,
                            "cannot write %.300s: %s",
                            save->file.path[0] ? save->file.target : "the output",
                            strerror(errno));
    }
    save->offset = end;
    save->heard_ms = kvctl_now_ms();
    kvctl_wait_note(&save->wait, "MiB saved", save->offset, save->total);
    return 0;
}

/* ---------------------------------------------------------------- one request */

static void end(struct save *save)
{
    struct kv_async *async = save->async;

    if (async) {
        /* The request ends in kv_async_close(), which calls this once more. */
        save->async = NULL;
        uv_close((uv_handle_t *)&save->look, NULL);
        kv_async_close(async, NULL, NULL);
    }
}

static void on_item(void *arg, const Kv__StreamItem *item)
{
    struct save *save = arg;

    if (save->status != 0 || item->item_case != KV__STREAM_ITEM__ITEM_BACKUP) {
        return;
    }
    snprintf(save->endpoint, sizeof save->endpoint, "%s", kv_async_endpoint(save->async));
    save->status = take_piece(save, item->backup);
    if (save->status != 0) {
        end(save);
    }
}

static void on_end(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct save *save = arg;

    (void)reply;
    if (save->status == 0 && status != 0) {
        save->status = status;
        save->error = *error;
    }
    end(save);
}

static void on_look(uv_timer_t *timer)
{
    struct save *save = timer->data;

    if (kvctl_interrupted()) {
        save->status = kv_error_set(&save->error, KV_CLOSED, "interrupted");
        end(save);
    } else if (save->offset == 0) {
        kvctl_wait_show_node(&save->wait, kv_async_endpoint(save->async));
    } else {
        kvctl_wait_note(&save->wait, "MiB saved", save->offset, save->total);
    }
}

static void
fill_request(struct save *save, Kv__Request *request, Kv__Backup *backup, Kv__BackupResume *resume)
{
    kv__request__init(request);
    kv__backup__init(backup);
    kv__backup_resume__init(resume);
    request->serializable = save->kvctl->args.set[KVCTL_SERIALIZABLE];
    if (save->offset == 0) {
        request->command_case = KV__REQUEST__COMMAND_BACKUP;
        request->backup = backup;
        backup->without_history = save->kvctl->args.set[KVCTL_NO_HISTORY];
        return;
    }
    /* The node has the file: nobody need confirm it. */
    request->serializable = true;
    request->command_case = KV__REQUEST__COMMAND_BACKUP_RESUME;
    request->backup_resume = resume;
    resume->head = (ProtobufCBinaryData){HEAD_BYTES, save->head};
    resume->offset = save->offset;
}

/* Asks for what is missing. 0: all is there; else save->error says why it has ended. */
static int ask(struct save *save)
{
    const struct kv_client_options options = kvctl_client_options(
        save->kvctl, save->endpoint[0] ? save->endpoint : save->kvctl->endpoints);
    const struct kv_call_options call = {.deadline_ms = kvctl_wait_deadline_ms(&save->wait)};
    Kv__Request request;
    Kv__Backup backup;
    Kv__BackupResume resume;

    save->status = 0;
    if (uv_loop_init(&save->loop) != 0) {
        return kv_error_set(&save->error, KV_IO, "cannot create an event loop");
    }
    fill_request(save, &request, &backup, &resume);
    save->status = kv_async_open(&save->loop, &options, &save->async, &save->error);
    if (save->status == 0) {
        uv_timer_init(&save->loop, &save->look);
        save->look.data = save;
        uv_timer_start(&save->look, on_look, KVCTL_LOOK_MS, KVCTL_LOOK_MS);
        save->status =
            kv_async_stream(save->async, &request, &call, on_item, on_end, save, &save->request_id);
        if (save->status != 0) {
            (void)kv_error_set(&save->error, save->status, "the request cannot be sent");
            end(save);
        }
    }
    uv_run(&save->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&save->loop);
    return save->status;
}

/* ---------------------------------------------------------------- the whole copy */

static int check_whole(struct save *save)
{
    uint8_t hash[HASH_BYTES];

    kv_put_u64(hash, XXH3_64bits_digest(save->hash));
    if (save->offset != save->total || save->total == 0 ||
        memcmp(hash, save->tail, sizeof hash) != 0) {
        return kv_error_set(&save->error,
                            KV_CORRUPT,
                            "the copy is not what the node %.100s wrote: nothing was saved, take "
                            "it from another node",
                            save->endpoint);
    }
    return 0;
}

/* From the beginning, maybe of another node. False: what went to a pipe cannot be taken back. */
static bool begin_again(struct save *save)
{
    if (save->offset > 0 &&
        (!save->file.path[0] || lseek(save->fd, 0, SEEK_SET) != 0 || ftruncate(save->fd, 0) != 0)) {
        return false;
    }
    save->offset = save->total = 0;
    save->endpoint[0] = '\0';
    return XXH3_64bits_reset(save->hash) == XXH_OK;
}

static bool is_lost(int status)
{
    return status == KV_OUTCOME_UNKNOWN || status == KV_DEADLINE || status == KV_SHUTTING_DOWN ||
           status == KV_NO_LEADER || status == KV_BUSY || status == KV_CLOSED;
}

static int copy(struct save *save)
{
    /* The node has no file of a copy without history. One with history may have the same head. */
    const bool may_resume = !save->kvctl->args.set[KVCTL_NO_HISTORY];
    unsigned n_copies = 1;
    int status;

    if (!begin_again(save)) {
        return kv_error_set(&save->error, KV_NO_MEMORY, "no memory");
    }
    save->heard_ms = kvctl_now_ms();
    while ((status = ask(save)) != 0 && !kvctl_interrupted()) {
        const bool is_silent = kvctl_now_ms() - save->heard_ms > LOST_MAX_MS;

        if (save->offset == 0 && kvctl_wait_asks_again(&save->wait, status)) {
            continue;
        }
        /* --timeout limits each request. */
        kvctl_wait_renew(&save->wait);
        if (may_resume && save->offset > 0 && is_lost(status) && !is_silent) {
            uv_sleep(RESUME_MS);
            continue;
        }
        if (save->offset == 0 || n_copies++ == COPIES_MAX || (status == KV_DEADLINE && is_silent) ||
            !(status == KV_NOT_FOUND || is_lost(status)) || !begin_again(save)) {
            return status;
        }
        save->heard_ms = kvctl_now_ms();
    }
    return status == 0 ? check_whole(save) : status;
}

/* ---------------------------------------------------------------- files */

void kvctl_log_path(char *path)
{
    char *suffix = path + strlen(path) - strlen(".snap");

    memcpy(suffix, KV_LOG_COPY_SUFFIX, sizeof KV_LOG_COPY_SUFFIX);
}

static bool is_folder(const char *path)
{
    struct stat what;

    return stat(path, &what) == 0 && S_ISDIR(what.st_mode);
}

/* The file that the argument names; in a directory one of the present time. */
static void name_target(const char *argument, char *target, size_t size)
{
    if (is_folder(argument)) {
        kvctl_name_backup(argument, target, size);
    } else {
        snprintf(target, size, "%s", argument);
    }
}

/* Beside the target, for the user alone. */
static int open_file(struct save *save, const char *target)
{
    int status =
        kvctl_new_file_write(&save->file, target, kv_bytes_of(NULL, 0), 0600, true, &save->error);

    if (status != 0) {
        return status;
    }
    save->fd = open(save->file.path, O_WRONLY | O_CLOEXEC);
    return save->fd >= 0 ? 0
                         : kv_error_set(&save->error,
                                        KV_IO,
                                        "cannot write beside %.300s: %s",
                                        target,
                                        strerror(errno));
}

static int close_file(struct save *save)
{
    const bool is_synced = fsync(save->fd) == 0;
    const int number = errno;

    if (close(save->fd) != 0 || !is_synced) {
        return kv_error_set(&save->error,
                            KV_IO,
                            "cannot write %.300s: %s",
                            save->file.target,
                            strerror(is_synced ? errno : number));
    }
    return kvctl_new_file_commit(&save->file, &save->error);
}

static void tell(struct kvctl *kvctl, const struct kvctl_saved *saved)
{
    if (kvctl->args.format == KVCTL_JSON) {
        struct kvctl_out out = kvctl_out_of(kvctl);

        kvctl_out_begin(&out, NULL);
        kvctl_out_string(&out, "file", saved->path);
        kvctl_out_u64(&out, "bytes", saved->bytes);
        kvctl_out_u64(&out, "index", saved->index);
        kvctl_out_end(&out);
    } else {
        fprintf(kvctl->out,
                "%s: %" PRIu64 " bytes, state at index %" PRIu64 "\n",
                saved->path,
                saved->bytes,
                saved->index);
    }
}

static int check_arguments(struct kvctl *kvctl, bool to_output)
{
    if (kvctl->args.set[KVCTL_KEEP_SETS] && (to_output || !is_folder(kvctl->args.arguments[0]) ||
                                             kvctl->args.numbers[KVCTL_KEEP_SETS] < 1 ||
                                             kvctl->args.numbers[KVCTL_KEEP_SETS] > INT32_MAX)) {
        return kvctl_usage(
            kvctl, "snapshot save --keep N needs a directory that exists, and N above zero");
    }
    if (to_output && isatty(STDOUT_FILENO)) {
        return kvctl_usage(kvctl, "snapshot save - writes bytes: send them to a file or a program");
    }
    return KVCTL_OK;
}

int kvctl_save_unreported(struct kvctl *kvctl, const char *argument, struct kvctl_saved *ret_saved)
{
    const bool to_output = strcmp(argument, "-") == 0;
    struct save save = {.kvctl = kvctl, .fd = STDOUT_FILENO};
    int status = 0;
    int code = KVCTL_OK;

    save.hash = XXH3_createState();
    snprintf(ret_saved->path, sizeof ret_saved->path, "-");
    if (!save.hash) {
        status = kv_error_set(&save.error, KV_NO_MEMORY, "no memory");
    } else if (!to_output) {
        name_target(argument, ret_saved->path, sizeof ret_saved->path);
        status = open_file(&save, ret_saved->path);
    }
    if (status == 0) {
        kvctl_interrupts_begin();
        kvctl_wait_begin(&save.wait, kvctl);
        status = copy(&save);
        kvctl_wait_end(&save.wait);
        code = kvctl_interrupted() ? kvctl_interrupt_code() : KVCTL_OK;
        kvctl_interrupts_end();
    }
    if (status == 0 && !to_output) {
        /* In a directory the name is not older than the state. */
        if (is_folder(argument)) {
            name_target(argument, ret_saved->path, sizeof ret_saved->path);
            memcpy(save.file.target, ret_saved->path, sizeof save.file.target);
        }
        status = close_file(&save);
    }
    (void)XXH3_freeState(save.hash);
    if (status != 0) {
        kvctl_new_file_drop(&save.file);
        return code != KVCTL_OK                            ? code
               : status == KV_IO || status == KV_NO_MEMORY ? kvctl_local_fault(kvctl, &save.error)
                                                           : kvctl_fail(kvctl, &save.error);
    }
    ret_saved->bytes = save.total;
    ret_saved->cluster_id = kv_get_u64(save.head + CLUSTER_OFFSET);
    ret_saved->index = kv_get_u64(save.head + INDEX_OFFSET);
    ret_saved->term = kv_get_u64(save.head + TERM_OFFSET);
    ret_saved->crc = kv_get_u32(save.head + CRC_OFFSET);
    return KVCTL_OK;
}

int kvctl_save(struct kvctl *kvctl, const char *argument, struct kvctl_saved *ret_saved)
{
    const time_t began_s = time(NULL);
    const int code = kvctl_save_unreported(kvctl, argument, ret_saved);

    /* What one node knows may be old. */
    if (code == KVCTL_OK && !kvctl->args.set[KVCTL_SERIALIZABLE]) {
        kvctl_report_backup(kvctl, began_s);
    }
    return code;
}

/* Finds out whether other shards have keys that a backup of the endpoints would lack. */
static int find_other_shards(struct kvctl *kvctl, bool *ret_has_others)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int code = kvctl_open(kvctl, kvctl->endpoints, &client);

    options.deadline_ms =
        kvctl->args.numbers[KVCTL_TIMEOUT] ? options.deadline_ms : KV_DEADLINE_MAX_MS;
    /* A node that has lost its directory answers no read, and a backup is its last rescue. */
    if (code == KVCTL_OK && kvctl_ask_shard(client, &options, &reply, &error) != 0 &&
        error.status != KV_UNSUPPORTED && kv_status_retry(error.status) != KV_RETRY_FATAL) {
        code = kvctl_fail(kvctl, &error);
    }
    if (reply && reply->shard_get->mode == KV__SHARD_MODE__SHARDS_ON) {
        const Kv__ShardState *state = reply->shard_get;

        *ret_has_others = !state->self || state->self->number != KV_HOME_SHARD || !state->map ||
                          state->map->n_shards > 1;
    }
    kv_reply_free(reply);
    kv_client_close(client);
    return code;
}

int kvctl_run_snapshot_save(struct kvctl *kvctl)
{
    const char *argument = kvctl->args.arguments[0];
    const bool to_output = strcmp(argument, "-") == 0;
    struct kvctl_saved saved;
    int code = check_arguments(kvctl, to_output);
    bool has_others = false;

    if (code == KVCTL_OK && !kvctl->login->shard) {
        code = find_other_shards(kvctl, &has_others);
    }
    if (has_others && kvctl->login->local_dir) {
        fputs("kvctl snapshot save: warning: --local saves only this node's shard; --endpoints "
              "saves a set of all shards\n",
              kvctl->err);
    } else if (has_others) {
        return !to_output && is_folder(argument)
                   ? kvctl_save_set(kvctl)
                   : kvctl_usage(kvctl,
                                 "a file holds one shard: choose it with --shard N, or name a "
                                 "directory that exists for a set of all shards");
    }
    if (code == KVCTL_OK) {
        code = kvctl_save(kvctl, argument, &saved);
    }
    if (code == KVCTL_OK && !to_output) {
        tell(kvctl, &saved);
    }
    if (code == KVCTL_OK && kvctl->args.set[KVCTL_KEEP_SETS]) {
        kvctl_remove_backups(kvctl, argument, &saved);
    }
    if (code == KVCTL_OK && !to_output && is_folder(argument)) {
        kvctl_report_unrelated(kvctl, argument);
    }
    return code;
}
