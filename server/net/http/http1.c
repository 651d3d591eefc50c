#include "server/net/http/http1.h"

#include <stdio.h>

static struct kv_http1_conn *http1_of(struct kv_conn *conn)
{
    return (struct kv_http1_conn *)conn;
}

/* ---------------------------------------------------------------- out */

static void count_memory(struct kv_http1_conn *http)
{
    http->conn.protocol_bytes =
        http->exchanges.body_bytes + kv_calls_held_bytes(&http->exchanges.calls);
}

/* Also has `fill` called. */
static void note_output(struct kv_http1_conn *http)
{
    if (kv_conn_is_open(&http->conn)) {
        count_memory(http);
        kv_conn_put(&http->conn, 0);
    }
}

/* After an early answer the rest of the body is read for nothing, if it is small and on its way. */
static bool may_skip_body(const struct kv_http1_conn *http)
{
    return http->body.state == KV_HTTP_BODY_DONE ||
           (http->body.state == KV_HTTP_BODY_SIZED && !http->expects_continue &&
            http->body.left_bytes <= KV_HTTP_SKIPPED_BYTES_MAX);
}

static int on_answer(void *owner, const struct kv_http_answer *answer)
{
    struct kv_http1_conn *http = owner;
    struct kv_http_answer own = *answer;
    int status;

    http->closes =
        http->closes || !may_skip_body(http) || (answer->is_stream && http->is_version_1_0);
    own.is_head = http->is_head || answer->large;
    own.is_version_1_0 = http->is_version_1_0;
    own.closes = http->closes;
    status = kv_http_write(&http->conn.out.small, &own);
    if (status == 0 && answer->large) {
        status =
            kv_conn_put_buffer(&http->conn, answer->large, answer->large->size - answer->body.size);
    }
    http->has_answer = status == 0;
    http->is_chunked = status == 0 && answer->is_stream && !http->is_version_1_0;
    note_output(http);
    return status;
}

static int on_chunk(void *owner, struct kv_slice data)
{
    struct kv_http1_conn *http = owner;
    struct kv_buf *out = &http->conn.out.small;
    const int status = http->is_chunked ? kv_http_write_chunk(out, data)
                                        : kv_buf_append(out, data.data, data.size);

    if (status == 0) {
        kv_conn_count_stream(&http->conn, data.size);
        note_output(http);
    }
    return status;
}

static void on_finish(void *owner, bool is_broken)
{
    struct kv_http1_conn *http = owner;

    if (is_broken || (http->is_chunked &&
                      kv_http_write_chunk(&http->conn.out.small, kv_slice_of(NULL, 0)) != 0)) {
        http->closes = true;
    }
    http->is_finished = true;
    note_output(http);
}

/* Closes a finished exchange, which its ops must not do. */
void kv_http1_fill(struct kv_conn *conn)
{
    struct kv_http1_conn *http = http1_of(conn);

    if (!http->exchange || !http->is_finished) {
        return;
    }
    kv_exchange_close(http->exchange);
    http->exchange = NULL;
    count_memory(http);
    conn->is_busy = false;
    if (http->closes) {
        kv_conn_end(conn);
    }
}

static void more(struct kv_conn *conn, size_t stream_bytes)
{
    if (http1_of(conn)->exchange) {
        kv_exchange_sent(http1_of(conn)->exchange, stream_bytes);
    }
}

void kv_http1_end(struct kv_conn *conn)
{
    struct kv_http1_conn *http = http1_of(conn);

    kv_calls_end(&http->exchanges.calls);
    kv_exchange_close(http->exchange);
    http->exchange = NULL;
}

void kv_http1_refuse(struct kv_conn *conn, const struct kv_error *error)
{
    const struct kv_http1_conn *http = http1_of(conn);
    /* The client would take the error for the answer to a call that may be done. A second answer
     * to one request would be taken for that of the next. */
    const bool may_answer =
        http->body.state == KV_HTTP_BODY_DONE ? !http->exchange : !http->has_answer;
    char line[KV_ERROR_MESSAGE_SIZE + 2];
    struct kv_http_answer answer = {.code = kv_http_refusal_code(error->status, conn->is_outside),
                                    .type = KV_HTTP_TYPE_TEXT,
                                    .closes = true};

    if (kv_conn_is_open(conn) && may_answer) {
        (void)snprintf(line, sizeof line, "%s\n", error->message);
        answer.body = kv_slice_str(line);
        kv_conn_put(conn, kv_http_write(&conn->out.small, &answer));
    }
}

static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    struct kv_http1_conn *http = http1_of(conn);

    (void)status;
    (void)message;
    (void)leader_address;
    http->closes = true;
    kv_calls_goodbye(&http->exchanges.calls);
    if (!http->exchange) {
        kv_conn_end(conn);
    }
}

/* ---------------------------------------------------------------- in */

static void begin_request(struct kv_http1_conn *http, const struct kv_http_request *head)
{
    http->body = head->body;
    http->is_head = kv_slice_equal(head->method, kv_slice_str("HEAD"));
    http->is_version_1_0 = head->is_version_1_0;
    http->expects_continue = head->expects_continue;
    http->has_answer = http->is_chunked = http->is_finished = false;
    http->closes = head->closes;
}

/* RFC 9112 requires Host in all requests of HTTP/1.1. Health checks of load balancers often lack
 * it, so a request that only reads a page is served without. */
static bool needs_host(const struct kv_http_request *head)
{
    const bool reads = kv_slice_equal(head->method, kv_slice_str("GET")) ||
                       kv_slice_equal(head->method, kv_slice_str("HEAD"));

    return !head->is_version_1_0 && (!reads || head->has_body);
}

static int64_t take_head(struct kv_http1_conn *http, struct kv_slice in, struct kv_error *ret_error)
{
    static const struct kv_exchange_ops ops = {on_answer, on_chunk, on_finish};
    struct kv_http_request head;
    const int64_t size =
        kv_http_parse(in, http->conn.protocol->message_bytes_max, &head, ret_error);
    struct kv_slice none;

    if (size <= 0) {
        return size;
    }
    if (!head.has_host && needs_host(&head)) {
        return kv_error_set(ret_error, KV_INVALID, "a request of HTTP/1.1 needs a Host header");
    }
    http->conn.greeted = true;
    /* A brief port reads only the console's bodies, and need not know where another ends. */
    if (http->conn.protocol->is_brief && head.has_body && !head.is_from_console) {
        head.body.state = KV_HTTP_BODY_DONE;
        head.closes = true;
    }
    if (head.body.state == KV_HTTP_BODY_UNKNOWN) {
        return kv_http_parse_body(&head.body, in, &none, ret_error);
    }
    begin_request(http, &head);
    http->exchange = kv_exchange_open(&http->conn, &head, &ops, http);
    if (head.authorization.size > 0) {
        kv_login_cleanse_input(&http->conn, head.authorization);
    }
    if (!http->exchange) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    http->has_secret = http->exchange->has_secret;
    if (http->body.state == KV_HTTP_BODY_DONE) {
        kv_exchange_data_end(http->exchange);
    } else if (http->expects_continue && !http->is_finished) {
        http->expects_continue = false;
        kv_conn_put(&http->conn, kv_http_write_continue(&http->conn.out.small));
    }
    return size;
}

static int64_t take_body(struct kv_http1_conn *http, struct kv_slice in, struct kv_error *ret_error)
{
    struct kv_slice data;
    const int64_t size = kv_http_parse_body(&http->body, in, &data, ret_error);

    if (size > 0 && http->exchange) {
        kv_exchange_data(http->exchange, data);
        if (http->body.state == KV_HTTP_BODY_DONE) {
            kv_exchange_data_end(http->exchange);
        }
        count_memory(http);
    }
    if (size > 0 && http->has_secret) {
        kv_login_cleanse_input(&http->conn, data);
    }
    return size;
}

int64_t kv_http1_take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct kv_http1_conn *http = http1_of(conn);

    if (in.size == 0) {
        return 0;
    }
    if (http->body.state != KV_HTTP_BODY_DONE) {
        return take_body(http, in, ret_error);
    }
    /* Some clients end a body with a line end that Content-Length does not count. */
    if (conn->greeted && (in.data[0] == '\r' || in.data[0] == '\n')) {
        return 1;
    }
    if (!http->exchange) {
        return take_head(http, in, ret_error);
    }
    /* Only a connection that is read shows that its client has gone, which must end the call. */
    if (http->exchange->is_endless && !http->is_finished) {
        http->closes = true;
        return (int64_t)in.size;
    }
    conn->is_busy = true;
    return 0;
}

static void tick(struct kv_conn *conn)
{
    struct kv_http1_conn *http = http1_of(conn);
    const unsigned limit_ms = conn->thread->server->options.frame_timeout_ms;
    struct kv_error error;

    kv_calls_tick(&http->exchanges.calls);
    count_memory(http);
    if (http->body.state != KV_HTTP_BODY_DONE && conn->reading && !conn->last_word &&
        uv_now(conn->thread->loop) - conn->read_ms >= limit_ms) {
        error.status =
            kv_error_set(&error, KV_INVALID, "half a body, and nothing more for %u ms", limit_ms);
        kv_conn_refuse(conn, &error);
    }
}

/* ---------------------------------------------------------------- life */

void kv_http1_open(struct kv_conn *conn)
{
    struct kv_http1_conn *http = http1_of(conn);

    kv_calls_init(&http->exchanges.calls, conn);
    conn->out.small.max_size += KV_HTTP_ANSWER_BYTES_MAX;
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    kv_calls_answer(&http1_of(conn)->exchanges.calls, answer, bytes);
    /* A call may gather an answer without sending anything. */
    note_output(http1_of(conn));
}

const struct kv_protocol kv_protocol_http1 = {
    .users = "clients",
    .listen_option = "client-listen",
    .message_bytes_max = KV_HTTP_CONNECTION_BYTES,
    .conn_bytes = sizeof(struct kv_http1_conn),
    .answer = answer,
    .more = more,
    .goodbye = goodbye,
    .tick = tick,
    KV_HTTP1_PROTOCOL,
    KV_CALLS_PROTOCOL,
};
