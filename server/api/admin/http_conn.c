/* The route of the http port. A login counts for one request. The port has no barrier: the users
 * that this node knows decide. */
#include "server/api/admin/console/limits.h"
#include "server/api/admin/http_internal.h"
#include "server/config/config.h"
#include "server/net/http/http_login.h"

#include <string.h>

static struct kv_http_conn *http_of(struct kv_conn *conn)
{
    return (struct kv_http_conn *)conn;
}

/* ---------------------------------------------------------------- out */

void kv_http_respond(struct kv_http_conn *http,
                     unsigned code,
                     const char *type,
                     struct kv_slice body)
{
    const char *fields = code == 302   ? "Location: /console/\r\n"
                         : code == 401 ? KV_HTTP_FIELDS_LOG_IN
                                       : NULL;

    kv_exchange_answer(
        http->exchange,
        &(struct kv_http_answer){.code = code, .type = type, .fields = fields, .body = body});
}

/* Answers, and ends the connection. */
static void respond_last(struct kv_http_conn *http, unsigned code, const char *text)
{
    http->http1.closes = true;
    kv_exchange_answer_text(
        http->exchange, code, code == 405 ? "Allow: GET, HEAD\r\n" : NULL, text);
}

static void refuse(struct kv_http_conn *http, const struct kv_error *error)
{
    kv_conn_note_refusal(&http->conn, error->message);
    respond_last(http, kv_http_refusal_code(error->status, http->conn.is_outside), error->message);
}

bool kv_http_refuses_stranger(struct kv_http_conn *conn)
{
    struct kv_error error;
    const int status = kv_http_is_probe(conn) ? 0 : kv_http_login_check(&conn->conn, &error);

    if (status != 0) {
        kv_exchange_refuse_login(conn->exchange, status, error.message);
    }
    return status != 0;
}

static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    struct kv_http_conn *http = http_of(conn);

    (void)status;
    (void)message;
    (void)leader_address;
    if (http->exchange && !http->exchange->is_finished) {
        respond_last(http, 503, "stopping: this node is shutting down");
    }
    kv_conn_end(conn);
}

/* ---------------------------------------------------------------- in */

static enum kv_http_page page_of(struct kv_slice path)
{
    static const struct {
        const char *path;
        enum kv_http_page page;
    } pages[] = {
        {"/livez", KV_HTTP_LIVEZ},
        {"/ready", KV_HTTP_READY},
        {"/readyz", KV_HTTP_READY}, /* for probes that were written for etcd */
        {"/health", KV_HTTP_HEALTH},
        {"/status", KV_HTTP_STATUS},
        {"/metrics", KV_HTTP_METRICS},
    };

    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        if (kv_slice_equal(path, kv_slice_str(pages[i].path))) {
            return pages[i].page;
        }
    }
    return KV_HTTP_NOT_FOUND;
}

/* All users get the same pages, except for the console. Where no login is needed, the field may be
 * meant for a proxy. */
static bool needs_login(struct kv_http_conn *conn, struct kv_slice authorization)
{
    if (conn->page == KV_HTTP_CONSOLE && authorization.size > 0 &&
        conn->conn.thread->login.directory->mode == KV__AUTH_MODE__AUTH_ON) {
        return true;
    }
    return !kv_http_is_probe(conn) && kv_login_of(&conn->conn)->is_stranger;
}

/* Without memory for a login, the connection ends. */
static void log_in(struct kv_http_conn *http, struct kv_slice authorization)
{
    struct kv_error error;
    const int status = kv_exchange_log_in(http->exchange, authorization, false, &error);

    if (status == KV_BUSY) {
        refuse(http, &error);
    } else if (status != 0) {
        kv_exchange_refuse_login(http->exchange, status, error.message);
    }
}

static void serve(struct kv_exchange *exchange)
{
    kv_http_serve(http_of(exchange->conn));
}

/* etcd's port for metrics can be plain while its clients need TLS. open-to and logins still hold.
 */
static bool skips_gate(struct kv_http_conn *http)
{
    const struct kv_server *clients = http->conn.thread->server->options.logins_of;
    const struct kv_config *config = clients ? clients->options.config : NULL;

    return kv_http_is_probe(http) ||
           ((http->page == KV_HTTP_METRICS || http->page == KV_HTTP_HEALTH) &&
            !http->conn.is_outside && config && strcmp(config->etcd_metrics, "plain") == 0);
}

static bool begin(struct kv_exchange *exchange, const struct kv_http_request *head)
{
    struct kv_conn *conn = exchange->conn;
    struct kv_http_conn *http = http_of(conn);
    const bool is_get = kv_slice_equal(head->method, kv_slice_str("GET")) ||
                        kv_slice_equal(head->method, kv_slice_str("HEAD"));
    struct kv_error error;

    http->exchange = exchange;
    http->page = kv_console_owns(head) ? KV_HTTP_CONSOLE : page_of(head->path);
    exchange->fields = http->page == KV_HTTP_CONSOLE ? kv_console_fields : NULL;
    exchange->serve = serve;
    kv_login_reset(conn);
    if ((!skips_gate(http) && kv_gate_check(conn, &error) != 0) ||
        (http->page == KV_HTTP_CONSOLE && kv_console_note(http, head, &error) != 0)) {
        refuse(http, &error);
    } else if ((!is_get || head->has_body) && !kv_console_takes_body(head)) {
        respond_last(http, is_get ? 400 : 405, "this port is read only: use GET, without a body");
    } else if (needs_login(http, head->authorization)) {
        log_in(http, head->authorization);
    } else {
        kv_http_serve(http);
    }
    return true;
}

static void close_exchange(struct kv_exchange *exchange)
{
    struct kv_http_conn *http = http_of(exchange->conn);

    kv_http_forget(http);
    kv_console_forget(http);
    kv_buf_deinit(&http->console.target);
    http->exchange = NULL;
}

/* A connection is not read while its login is checked, so the guards have seen the head. */
static void take_data(struct kv_exchange *exchange, struct kv_slice data)
{
    kv_console_take_body(http_of(exchange->conn), data);
}

static void end_data(struct kv_exchange *exchange)
{
    if (http_of(exchange->conn)->console.awaits_body) {
        kv_console_serve(http_of(exchange->conn));
    }
}

/* Only the console writes, and it has its own guards against other sites. */
const struct kv_http_route kv_http_port_route = {
    .checks_origin = true,
    .exchange_bytes = sizeof(struct kv_exchange),
    .begin = begin,
    .data = take_data,
    .data_end = end_data,
    .close = close_exchange,
};

const struct kv_protocol kv_protocol_http = {
    .users = "http",
    .listen_option = "http-listen",
    .message_bytes_max = KV_CONSOLE_HEAD_BYTES_MAX,
    .conn_bytes = sizeof(struct kv_http_conn),
    .is_brief = true,
    .checks_gate = true,
    .checks_login = true,
    .skips_barrier = true,
    .answer = kv_console_answer,
    .goodbye = goodbye,
    .done = kv_console_done,
    .deinit = kv_calls_deinit,
    .reply_size = kv_console_reply_size,
    .reply = kv_console_reply,
    .reply_packed = kv_console_reply_packed,
    .stream_item = kv_net_pack_item,
    KV_HTTP1_PROTOCOL,
};
