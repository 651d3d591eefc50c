/* SYNC: the RDB file for `redis-cli --rdb`. The size of the file is not known ahead, so a random
 * mark precedes and follows it. A transfer that fails ends the connection before the second mark.
 *
 * Each piece is a long read on one view (server/node/view.h). So it is made on the read worker, and
 * only when the connection has room for another answer. */
#include "common/log.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/rdb_export.h"
#include "server/machine/script/portable.h"
#include "server/node/view.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { MARK_BYTES = 40 };
#define LACK_WARNING_NS (3600 * UINT64_C(1000000000))

/* A transfer. It lies in the batch of its call. */
struct resp_sync {
    struct kv_redis_call *call;
    struct kv_net_batch *batch;
    struct kv_view *view;
    uint64_t began_ns;
    uint64_t n_pieces; /* that have gone to the output */
    /* They alternate: the next one is queued while the former one is still in use. */
    struct kv_pipeline_command commands[2];
    char mark[MARK_BYTES + 1];
    /* The read worker's, while a piece is asked for. */
    struct kv_rdb_export *rdb;
    struct kv_error error;
};

/* ---------------------------------------------------------------- on the read worker */

static void make_piece(void *arg, struct kv_machine *machine, struct kv_buf *to)
{
    struct resp_sync *sync = arg;

    sync->error.status = kv_rdb_export_next(sync->rdb, machine, to, &sync->error);
}

/* ---------------------------------------------------------------- what exports lack */

static void note_lack(const struct kv_server *server, enum kv_export_lack lack, bool lacks)
{
    kv_resp_server_of(server)->lack_ends_ns[lack] =
        lacks ? server->options.now_ns() + LACK_WARNING_NS : 0;
}

bool kv_resp_export_lacks(const struct kv_server *server, enum kv_export_lack lack)
{
    return kv_api_redis.is_on(server->options.config) &&
           server->options.now_ns() < kv_resp_server_of(server)->lack_ends_ns[lack];
}

/* With the default target the payload may be for kvd, so it keeps all. Redis then refuses its
 * FUNCTION RESTORE with the cause, and loses nothing. */
size_t kv_resp_keep_portable(struct kv_redis_host *host, struct kv_slice *libraries, size_t n)
{
    bool has_json;
    const enum kv_rdb_target target = kv_redis_rdb_target(host, &has_json);
    size_t n_kept = 0;

    if (target == KV_RDB_FOR_ANY) {
        return n;
    }
    for (size_t i = 0; i < n; i++) {
        if (kv_script_is_portable(libraries[i], target)) {
            libraries[n_kept++] = libraries[i];
        }
    }
    note_lack(host->arg, KV_LACKS_LIBRARIES, n_kept < n);
    return n_kept;
}

/* ---------------------------------------------------------------- the end */

static void forget(struct resp_conn *resp)
{
    struct resp_sync *sync = resp->sync;

    resp->sync = NULL;
    kv_rdb_export_close(sync->rdb);
    kv_view_release(sync->view);
    kv_net_batch_recycle(sync->batch);
}

void kv_resp_sync_fail(struct resp_conn *resp, struct kv_slice why)
{
    const bool has_begun = resp->sync->n_pieces > 0;

    forget(resp);
    if (has_begun) {
        while (why.size > 0 && why.data[why.size - 1] <= ' ') {
            why.size--;
        }
        KV_LOG(WARN,
               "redis",
               "rdb_failed",
               "to=%s reason=\"%.*s\"",
               resp->conn.address,
               (int)why.size,
               (const char *)why.data);
        kv_conn_close(&resp->conn);
    }
}

static void finish(struct resp_conn *resp)
{
    const struct resp_sync *sync = resp->sync;
    const struct kv_rdb_export_report *report = kv_rdb_export_report(sync->rdb);
    const uint64_t duration_ns = resp->conn.thread->now_ns - sync->began_ns;

    KV_LOG(INFO,
           "redis",
           "rdb_sent",
           "to=%s revision=%" PRId64 " keys=%" PRIu64 " bytes=%" PRIu64 " ms=%" PRIu64,
           resp->conn.address,
           report->revision,
           report->n_keys,
           report->size_bytes,
           duration_ns / 1000000);
    if (report->left_out[0] && report->needs_target) {
        KV_LOG(WARN,
               "redis",
               "rdb_left_out",
               "to=%s what=\"%s\" hint=\"CONFIG SET rdb-target chooses a format\"",
               resp->conn.address,
               report->left_out);
    } else if (report->left_out[0]) {
        KV_LOG(WARN,
               "redis",
               "rdb_left_out",
               "to=%s what=\"%s\"",
               resp->conn.address,
               report->left_out);
    }
    note_lack(resp->conn.thread->server, KV_LACKS_LIBRARIES, report->lacks_libraries);
    if (!resp->client.replconf.only_functions) {
        note_lack(resp->conn.thread->server, KV_LACKS_FIELD_TTLS, report->lacks_field_ttls);
    }
    kv_resp_count(resp, sync->call, kv_slice_of(NULL, 0), duration_ns);
    forget(resp);
}

/* ---------------------------------------------------------------- pieces */

static struct kv_pipeline_command *next_command(struct resp_sync *sync)
{
    struct kv_pipeline_command *command = &sync->commands[sync->n_pieces % 2];

    *command = (struct kv_pipeline_command){
        .request = {.op = {.view = sync->view, .is_long = true},
                    .batch = sync->batch,
                    .owner = sync->call},
        .asked = sync->call->request,
        .is_alone = true,
    };
    return command;
}

static void put(struct kv_conn *conn, struct kv_slice bytes)
{
    if (kv_conn_is_open(conn)) {
        kv_conn_put(conn, kv_buf_append(&conn->out.small, bytes.data, bytes.size));
    }
}

static void refuse(struct resp_conn *resp, const char *why)
{
    struct kv_redis_out out = {.to = &resp->conn.out.small};

    kv_resp_sync_fail(resp, kv_slice_str(why));
    if (kv_conn_is_open(&resp->conn)) {
        kv_redis_write_error(&out, "ERR %s", why);
        kv_conn_put(&resp->conn, out.status);
    }
}

void kv_resp_sync_piece(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_conn *conn = &resp->conn;
    struct resp_sync *sync = resp->sync;

    if (!kv_conn_is_open(conn) || conn->last_word) {
        return;
    }
    /* The node has checked the user's grants, but not the rules for commands. */
    kv_resp_find_user(resp);
    if (sync->error.status != 0 || !kv_redis_still_permits(sync->call)) {
        refuse(resp,
               sync->error.status ? sync->error.message : "the user may not run SYNC any more");
        return;
    }
    if (sync->n_pieces++ == 0) {
        kv_usage_privileged(conn, kv_redis_name_of_command(sync->call));
        put(conn, kv_slice_str("$EOF:"));
        put(conn, kv_slice_str(sync->mark));
        put(conn, kv_slice_str("\r\n"));
    }
    if (answer->large && kv_conn_is_open(conn)) {
        kv_conn_put_large(conn, answer);
    } else {
        put(conn, bytes);
    }
    if (kv_rdb_export_report(sync->rdb)->is_complete) {
        put(conn, kv_slice_str(sync->mark));
        finish(resp);
        return;
    }
    /* The view has the state, so the other pieces need no leader. */
    sync->call->request->serializable = true;
    sync->call->request->deadline_ms = KV_DEADLINE_MAX_MS;
    kv_pipeline_repeat(conn, (struct kv_pipeline_command *)answer->request, next_command(sync));
}

bool kv_resp_sync_waits(struct resp_conn *resp)
{
    return resp->sync->n_pieces > 0 && !kv_usage_may_go_on(&resp->conn, resp->sync->call->request);
}

/* ---------------------------------------------------------------- the beginning */

bool kv_resp_sync_is_wanted(const struct resp_conn *resp, const struct kv_redis_call *call)
{
    const struct kv_redis_replconf *replconf = &resp->client.replconf;

    /* The pieces go straight to the output, so nothing else may be on its way there. */
    return replconf->only_file && replconf->takes_mark && kv_redis_is_sync(call) &&
           !call->is_silent && resp->client.n_topics == 0 && kv_pipeline_is_idle(&resp->conn);
}

static int draw_mark(char mark[MARK_BYTES + 1])
{
    uint8_t random[MARK_BYTES / 2];

    if (kv_crypto_random(random, sizeof random) != 0) {
        return KV_BUSY;
    }
    for (size_t i = 0; i < sizeof random; i++) {
        snprintf(mark + 2 * i, 3, "%02x", random[i]);
    }
    return 0;
}

int kv_resp_sync_begin(struct resp_conn *resp,
                       struct kv_net_batch *batch,
                       struct kv_redis_call *call,
                       struct kv_slice *rest)
{
    bool has_json;
    const enum kv_rdb_target target = kv_redis_rdb_target(call->host, &has_json);
    const struct kv_rdb_export_options options = {
        .target = target,
        .has_json = has_json,
        .skips_keys = resp->client.replconf.only_functions,
        .unix_ms = call->host->unix_us() / 1000,
    };
    struct resp_sync *sync = kv_arena_alloc(&batch->arena, sizeof *sync);
    int status;

    if (!sync) {
        return KV_NO_MEMORY;
    }
    *sync = (struct resp_sync){
        .call = call, .batch = batch, .view = kv_view_new(), .began_ns = resp->conn.thread->now_ns};
    resp->sync = sync;
    kv_pipeline_hold_batch(batch);
    status = sync->view ? kv_rdb_export_open(&options, &sync->rdb) : KV_NO_MEMORY;
    status = status ? status : draw_mark(sync->mark);
    if (status != 0) {
        forget(resp);
        return status;
    }
    sync->view->scan = make_piece;
    sync->view->scan_arg = sync;
    call->request->serializable = false; /* also after READONLY */
    return kv_pipeline_ask(&resp->conn, next_command(sync), rest);
}
