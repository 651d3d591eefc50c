/* The protocol of the http port. One request of a connection at a time: the next is looked at when
 * the answer is written. */
#include "server/api/admin/http_internal.h"
#include "server/net/http/http_parse.h"

#include <stdio.h>
#include <string.h>

static struct kv_http_conn *http_of(struct kv_conn *conn)
{
    return (struct kv_http_conn *)conn;
}

/* ---------------------------------------------------------------- out */

static const char *fields_of(unsigned code)
{
    switch (code) {
    case 302:
        return "Location: /console/\r\n";
    case 401:
        return KV_HTTP_FIELDS_LOG_IN;
    case 405:
        return "Allow: GET, HEAD\r\n";
    default:
        return "";
    }
}

void kv_http_respond(struct kv_http_conn *http,
                     unsigned code,
                     const char *type,
                     struct kv_slice body)
{
    struct kv_conn *conn = &http->conn;
    const struct kv_http_answer answer = {
        .code = code,
        .type = type,
        .fields = fields_of(code),
        .more_fields = http->page == KV_HTTP_CONSOLE ? kv_console_fields : "",
        .body = body,
        .is_head = http->is_head,
        .closes = http->closes,
    };

    if (!kv_conn_is_open(conn)) {
        return;
    }
    kv_conn_put(conn, kv_http_write(&conn->out.small, &answer));
    if (http->closes) {
        kv_conn_end(conn);
    }
}

static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    struct kv_http_conn *http = http_of(conn);
    char body[KV_ERROR_MESSAGE_SIZE + 2];

    http->closes = true;
    http->is_head = false;
    snprintf(body, sizeof body, "%s\n", error->message);
    kv_http_respond(http,
                    kv_http_refusal_code(error->status, conn->is_outside),
                    KV_HTTP_TYPE_TEXT,
                    kv_slice_str(body));
}

static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    struct kv_http_conn *http = http_of(conn);

    (void)status;
    (void)message;
    (void)leader_address;
    if (http->question != 0 || http->console.request || conn->login.attempt) {
        kv_http_forget(http);
        kv_console_forget(http);
        http->closes = true;
        kv_http_respond(
            http, 503, KV_HTTP_TYPE_TEXT, kv_slice_str("stopping: this node is shutting down\n"));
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

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct kv_http_conn *http = http_of(conn);
    struct kv_http_request request;
    const int64_t size = kv_http_parse(in, KV_HTTP_CONNECTION_BYTES, &request, ret_error);
    bool is_get;

    if (size <= 0) {
        return size;
    }
    conn->greeted = true;
    http->page = kv_console_owns(&request) ? KV_HTTP_CONSOLE : page_of(request.path);
    if (!kv_http_is_probe(http) && kv_gate_check(conn, ret_error) != 0) {
        return ret_error->status;
    }
    http->is_head = kv_slice_equal(request.method, kv_slice_str("HEAD"));
    is_get = http->is_head || kv_slice_equal(request.method, kv_slice_str("GET"));
    /* The answer spares us the body, however large, and ends the connection. */
    http->closes = request.closes || !is_get || request.has_body;
    if (!is_get || request.has_body) {
        kv_http_respond(http,
                        is_get ? 400 : 405,
                        KV_HTTP_TYPE_TEXT,
                        kv_slice_str("this port is read only: use GET, without a body\n"));
        return size;
    }
    if (http->page == KV_HTTP_CONSOLE && kv_console_note(http, &request, ret_error) != 0) {
        return KV_BUSY;
    }
    return kv_http_authorize(http, request.authorization, ret_error) == 0 ? size : KV_BUSY;
}

static void open_conn(struct kv_conn *conn)
{
    kv_buf_init(&http_of(conn)->console.target, KV_HTTP_CONNECTION_BYTES);
}

static void end(struct kv_conn *conn)
{
    kv_http_forget(http_of(conn));
    kv_console_forget(http_of(conn));
}

static void deinit(struct kv_conn *conn)
{
    kv_buf_deinit(&http_of(conn)->console.target);
}

const struct kv_protocol kv_protocol_http = {
    .users = "http",
    .listen_option = "http-listen",
    .greeting_name = "request",
    .message_name = "request",
    .message_bytes_max = KV_HTTP_CONNECTION_BYTES,
    .unread_bytes_max = 1,
    .conn_bytes = sizeof(struct kv_http_conn),
    .is_brief = true,
    .checks_gate = true,
    .checks_login = true,
    .skips_barrier = true,
    .open = open_conn,
    .take = take,
    .answer = kv_console_answer,
    .refuse = refuse,
    .goodbye = goodbye,
    .end = end,
    .done = kv_console_done,
    .deinit = deinit,
    .reply_size = kv_console_reply_size,
    .reply = kv_console_reply,
    .reply_packed = kv_console_reply_packed,
    .stream_item = kv_net_pack_item,
};
