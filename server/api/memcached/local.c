/* What a connection's thread does without the core: logins, strangers, and statistics. */
#include "server/api/memcached/conn.h"

#include "common/math/min_max.h"
#include "proto/eviction.h"

#include <string.h>
#include <unistd.h>

/* Of an answer that is made here. */
enum { ANSWER_BYTES_MAX = 16 * 1024 };

void kv_memcached_conn_refresh(struct memcached_conn *client)
{
    const struct kv_node_status *status = kv_net_thread_status(client->conn.thread);
    const struct kv_machine_settings *settings = &status->settings;
    struct kv_memcached_host *host = &client->host;
    const struct kv_directory_user *user = kv_login_of(&client->conn)->user;

    host->epoch_ms = settings->epoch_ms;
    host->value_bytes = settings->value_bytes;
    host->work_elements = user && user->work != 0 ? kv_min_u64(user->work, settings->work_elements)
                                                  : settings->work_elements;
    host->ttl_max_ms = kv_min_u64(settings->ttl_max_ms, KV_MEMCACHED_TTL_MAX_MS);
    host->unix_ms = settings->epoch_ms ? settings->epoch_ms + (uint64_t)status->cluster_time_ms : 0;
    host->can_protect = status->machine_version >= KV_PROTECT_VERSION;
    host->is_stranger = kv_login_of(&client->conn)->is_stranger;
    host->has_users = client->conn.thread->login.directory->n_users > 0;
}

/* Takes the buffer. status: of writing it. */
static int answer_with(struct memcached_conn *client, struct kv_buf *answer, int status)
{
    status = status ? status : kv_pipeline_answer(&client->conn, kv_buf_slice(answer));
    kv_buf_deinit(answer);
    return status;
}

/* ---------------------------------------------------------------- strangers */

bool kv_memcached_conn_holds_stranger(struct memcached_conn *client, struct kv_slice in)
{
    struct kv_conn *conn = &client->conn;
    const bool is_closed = conn->thread->login.directory->is_closed;
    const struct kv_memcached_form form = kv_memcached_form_of(&client->host, in);
    struct kv_error error;
    struct kv_buf answer;

    if (is_closed && kv_pipeline_waits_for_users(conn)) {
        return true;
    }
    /* Clients log in only when they connect. After the end of a login, the next set of such a
     * client would be taken for a password. Refusals that are not read take memory. */
    if (!is_closed && kv_login_of(conn)->state != KV_LOGIN_ENDED &&
        kv_output_size(&conn->out) <= KV_CONTROL_FRAME_BYTES_MAX) {
        return false;
    }
    error.status = kv_login_check(conn, &error);
    kv_usage_refuse(conn, "connection", NULL, &error);
    kv_buf_init(&answer, ANSWER_BYTES_MAX);
    kv_conn_put(
        conn, answer_with(client, &answer, kv_memcached_write_error(form, error.message, &answer)));
    kv_pipeline_close(conn);
    return true;
}

static void on_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct memcached_conn *client = (struct memcached_conn *)conn;
    struct kv_buf answer;
    int status;

    kv_buf_init(&answer, ANSWER_BYTES_MAX);
    status =
        kv_memcached_write_login(client->login_form, outcome->status, outcome->message, &answer);
    status =
        status ? status : kv_pipeline_end_place(conn, client->login_place, kv_buf_slice(&answer));
    kv_buf_deinit(&answer);
    kv_conn_put(conn, status);
    kv_pipeline_wake(conn);
}

static int log_in(struct memcached_conn *client, const struct kv_memcached_login *login)
{
    const struct kv_credentials credentials = {
        .way = KV_LOGIN_BY_PASSWORD, .user = login->user, .secret = login->password};
    struct kv_error error;
    const int status = kv_pipeline_open_place(&client->conn, &client->login_place);

    return status ? status : kv_login_begin(&client->conn, &credentials, on_login, &error);
}

static void audit_stranger(struct kv_conn *conn, const struct kv_memcached_call *call)
{
    struct kv_error error;

    error.status = kv_login_check(conn, &error);
    kv_usage_refuse(conn, call->name, NULL, &error);
}

/* ---------------------------------------------------------------- statistics */

static struct kv_memcached_tally *last_reset_of(const struct kv_server *server)
{
    return kv_api_server_state(server, &kv_api_memcached);
}

static uint64_t count_of(const struct kv_server *server, size_t kind, size_t find)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < server->n_threads; i++) {
        const struct kv_memcached_tally *tally =
            kv_api_thread_state(&server->threads[i], &kv_api_memcached);

        sum += tally->finds[kind][find];
    }
    return sum;
}

static void add_connections(const struct kv_server *server, struct kv_memcached_stats *stats)
{
    stats->connections = server->connections;
    stats->connections_max = server->options.max_connections;
    for (unsigned i = 0; i < server->n_threads; i++) {
        const struct kv_net_stats *own = &server->threads[i].stats;

        stats->accepted += own->accepted;
        stats->refused += own->refused;
        stats->received_bytes += own->received_bytes;
        stats->sent_bytes += own->sent_bytes;
    }
}

static uint64_t microseconds_of(uv_timeval_t time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

static int answer_stats(struct memcached_conn *client, const struct kv_memcached_call *call)
{
    const struct kv_server *server = client->conn.thread->server;
    const struct kv_node_status *status = kv_net_thread_status(client->conn.thread);
    const struct kv_slice cache_prefix = kv_slice_str(status->settings.cache_prefix);
    struct kv_memcached_stats stats = {
        .version = server->options.version,
        .role = status->role,
        .pid = (uint64_t)getpid(),
        .uptime_s = status->uptime_ms / 1000,
        .threads = server->n_threads,
        .used_bytes = status->used_bytes,
        .limit_bytes = status->settings.data_bytes,
        .evictions = status->evictions,
        .evicts = cache_prefix.size > 0 && kv_slice_has_prefix(client->host.prefix, cache_prefix)};
    uv_rusage_t usage;
    struct kv_buf answer;

    stats.items = stats.evicts ? status->cache_keys : status->keys;
    if (uv_getrusage(&usage) == 0) {
        stats.user_us = microseconds_of(usage.ru_utime);
        stats.system_us = microseconds_of(usage.ru_stime);
    }
    add_connections(server, &stats);
    for (size_t kind = 0; kind < KV_MEMCACHED_KINDS; kind++) {
        for (size_t find = 0; find < KV_MEMCACHED_FINDS; find++) {
            /* Read first, so that a reset on another thread cannot make it the larger one. */
            const uint64_t at_reset = last_reset_of(server)->finds[kind][find];

            stats.finds[kind][find] = count_of(server, kind, find) - at_reset;
        }
    }
    kv_buf_init(&answer, ANSWER_BYTES_MAX);
    return answer_with(
        client, &answer, kv_memcached_write_stats(call, &client->host, &stats, &answer));
}

static int reset_stats(struct memcached_conn *client, const struct kv_memcached_call *call)
{
    struct kv_conn *conn = &client->conn;
    struct kv_server *server = conn->thread->server;
    const struct kv_directory_user *user = kv_login_of(conn)->user;
    struct kv_error error;
    struct kv_buf answer;

    if (conn->thread->login.directory->mode == KV__AUTH_MODE__AUTH_ON && user && !user->is_root &&
        !user->operates) {
        error.status = kv_error_set(&error, KV_PERMISSION, "the user may not run this command");
        kv_usage_refuse(conn, call->name, NULL, &error);
        kv_buf_init(&answer, ANSWER_BYTES_MAX);
        return answer_with(
            client,
            &answer,
            kv_memcached_write_denial(call->form, "stats reset needs operate", &answer));
    }
    kv_usage_privileged(conn, call->name);
    for (size_t kind = 0; kind < KV_MEMCACHED_KINDS; kind++) {
        for (size_t find = 0; find < KV_MEMCACHED_FINDS; find++) {
            last_reset_of(server)->finds[kind][find] = count_of(server, kind, find);
        }
    }
    return kv_pipeline_answer(conn, call->answer);
}

/* ---------------------------------------------------------------- calls */

static int run(struct memcached_conn *client, const struct kv_memcached_call *call)
{
    switch (call->action) {
    case KV_MEMCACHED_LOG_IN:
        client->login_form = call->form;
        return log_in(client, call->login);
    case KV_MEMCACHED_STATS:
    case KV_MEMCACHED_SETTINGS:
    case KV_MEMCACHED_ITEMS:
        return answer_stats(client, call);
    case KV_MEMCACHED_RESET:
        return reset_stats(client, call);
    default:
        return kv_pipeline_answer(&client->conn, call->answer);
    }
}

int kv_memcached_conn_run(struct memcached_conn *client,
                          const struct kv_memcached_call *call,
                          struct kv_slice sent)
{
    const int status = run(client, call);

    if (call->is_secret) {
        kv_login_cleanse_input(&client->conn, sent);
    }
    if (call->is_denied) {
        audit_stranger(&client->conn, call);
    }
    if (call->fault) {
        kv_conn_note_refusal(&client->conn, call->fault);
    }
    if (call->closes) {
        kv_pipeline_close(&client->conn);
    }
    return status;
}
