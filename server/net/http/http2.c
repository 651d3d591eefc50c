/* The session of HTTP/2 behind struct kv_protocol. nghttp2 gets one whole frame at a time, so the
 * connection can pause between any two frames. */
#define _GNU_SOURCE
#include "server/net/http/http2.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

enum {
    FRAME_HEADER_BYTES = 9,
    FRAME_BYTES_MAX = 16384, /* of a payload: the default of RFC 9113 */
    FIELD_OVERHEAD_BYTES = 32,
    CHECK_MS = 100,
};

static struct kv_http2_conn *http2_of(struct kv_conn *conn)
{
    return (struct kv_http2_conn *)conn;
}

/* ---------------------------------------------------------------- memory */

/* These count what nghttp2 holds for a connection. */
static void *counted_realloc(void *memory, size_t size, void *arg)
{
    struct kv_http2_conn *http2 = arg;
    const size_t before = malloc_usable_size(memory);
    void *moved = realloc(memory, size > 0 ? size : 1);

    http2->held_bytes += moved ? malloc_usable_size(moved) - before : 0;
    return moved;
}

static void *counted_malloc(size_t size, void *arg)
{
    struct kv_http2_conn *http2 = arg;
    void *memory = malloc(size);

    http2->held_bytes += malloc_usable_size(memory);
    return memory;
}

static void *counted_calloc(size_t count, size_t size, void *arg)
{
    struct kv_http2_conn *http2 = arg;
    void *memory = calloc(count, size);

    http2->held_bytes += malloc_usable_size(memory);
    return memory;
}

static void counted_free(void *memory, void *arg)
{
    struct kv_http2_conn *http2 = arg;

    http2->held_bytes -= malloc_usable_size(memory);
    free(memory);
}

static void account(struct kv_http2_conn *http2)
{
    http2->conn.protocol_bytes = http2->held_bytes + http2->head_lines.capacity +
                                 http2->exchanges.body_bytes +
                                 kv_calls_held_bytes(&http2->exchanges.calls);
    http2->conn.is_busy = kv_calls_is_full(&http2->exchanges.calls);
}

void kv_http2_wake(struct kv_http2_conn *http2)
{
    if (!http2->conn.dirty && !http2->is_filling && kv_conn_is_open(&http2->conn)) {
        kv_conn_put(&http2->conn, 0);
    }
}

/* ---------------------------------------------------------------- the head of a request */

static bool is_request(const nghttp2_frame *frame)
{
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct kv_http2_conn *http2 = arg;
    struct kv_http2_stream *stream;

    if (!is_request(frame)) {
        return 0;
    }
    /* nghttp2 refuses streams only once the GOAWAY is sent. A client repeats the calls after the id
     * in that frame, so none of them may run. */
    if (http2->has_goodbye) {
        (void)nghttp2_submit_rst_stream(
            session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    stream = kv_http2_stream_new(http2, frame->hd.stream_id);
    if (!stream) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    stream->expects_data = true;
    kv_buf_clear(&http2->head_lines);
    memset(http2->head_fields, 0, sizeof http2->head_fields);
    http2->head_bytes = 0;
    http2->is_grpc = false;
    return nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, stream);
}

static int keep_field(struct kv_http2_conn *http2, struct kv_slice name, struct kv_slice value)
{
    const size_t size = name.size + value.size + strlen(":\n");
    uint8_t *line = kv_buf_reserve(&http2->head_lines, size);

    if (!line) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    memcpy(line, name.data, name.size);
    line[name.size] = ':';
    memcpy(line + name.size + 1, value.data, value.size);
    line[size - 1] = '\n';
    http2->head_lines.size += size;
    return 0;
}

static int on_header(nghttp2_session *session,
                     const nghttp2_frame *frame,
                     const uint8_t *name,
                     size_t name_size,
                     const uint8_t *value,
                     size_t value_size,
                     uint8_t flags,
                     void *arg)
{
#define NAME_ROW(id, text) {(const uint8_t *)(text), sizeof(text) - 1},
    static const struct kv_slice names[] = {KV_HTTP2_FIELD_MAP(NAME_ROW)};
#undef NAME_ROW
    const struct kv_slice text = {value, value_size};
    struct kv_http2_conn *http2 = arg;

    (void)session;
    (void)flags;
    http2->head_bytes += name_size + value_size + FIELD_OVERHEAD_BYTES;
    if (!is_request(frame) || http2->head_bytes > KV_HTTP2_HEAD_BYTES_MAX) {
        return 0;
    }
    if (!http2->conn.client.has_name &&
        kv_slice_equal(kv_slice_of(name, name_size), kv_slice_str("user-agent"))) {
        kv_client_set_name(&http2->conn, text);
    }
    for (unsigned i = 0; i < KV_HTTP2_FIELDS; i++) {
        if (names[i].size == name_size && memcmp(names[i].data, name, name_size) == 0 &&
            !http2->head_fields[i].is_present) {
            http2->head_fields[i].is_present = true;
            http2->head_fields[i].start = (uint32_t)(http2->head_lines.size + name_size + 1);
            http2->head_fields[i].size = (uint32_t)value_size;
            http2->is_grpc |= i == KV_HTTP2_CONTENT_TYPE &&
                              kv_slice_has_prefix(text, kv_slice_str("application/grpc"));
            return keep_field(http2, names[i], text);
        }
    }
    return http2->is_grpc ? 0 : keep_field(http2, kv_slice_of(name, name_size), text);
}

static const struct kv_http2_handler *find_handler(struct kv_conn *conn,
                                                   const struct kv_http2_head *head)
{
    for (const struct kv_api_slot *slot = conn->thread->apis; slot->api; slot++) {
        if (slot->api->http2_route && slot->api->http2_route->claims(head)) {
            conn->api = slot->api;
            return slot->api->http2_route;
        }
    }
    return &kv_http2_exchange_handler;
}

static void begin_request(struct kv_http2_conn *http2, struct kv_http2_stream *stream)
{
    struct kv_http2_head head = {.lines = kv_buf_slice(&http2->head_lines)};

    for (unsigned i = 0; i < KV_HTTP2_FIELDS; i++) {
        if (http2->head_fields[i].is_present) {
            head.fields[i].data = http2->head_lines.data + http2->head_fields[i].start;
            head.fields[i].size = http2->head_fields[i].size;
        }
    }
    stream->expects_data = false;
    if (http2->head_bytes > KV_HTTP2_HEAD_BYTES_MAX) {
        kv_http2_stream_refuse(stream, "431");
    } else if (head.fields[KV_HTTP2_METHOD].size == 0 || head.fields[KV_HTTP2_PATH].size == 0) {
        kv_http2_stream_refuse(stream, "400");
    } else {
        stream->handler = find_handler(&http2->conn, &head);
        stream->handler->begin(stream, &head);
    }
    if (head.fields[KV_HTTP2_TOKEN].data || head.fields[KV_HTTP2_AUTHORIZATION].data) {
        kv_crypto_cleanse(http2->head_lines.data, http2->head_lines.size);
    }
}

/* ---------------------------------------------------------------- frames */

static bool ends_stream(const nghttp2_frame *frame)
{
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM);
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct kv_http2_conn *http2 = arg;
    struct kv_http2_stream *stream;

    if (frame->hd.type == NGHTTP2_SETTINGS) {
        http2->conn.greeted = true;
    }
    if (!is_request(frame) && !ends_stream(frame)) {
        return 0;
    }
    stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream && is_request(frame) && !stream->is_finished) {
        begin_request(http2, stream);
    }
    if (stream && ends_stream(frame) && stream->handler && !stream->is_finished) {
        stream->expects_data = false;
        stream->handler->half_close(stream);
    }
    return 0;
}

static int on_data(nghttp2_session *session,
                   uint8_t flags,
                   int32_t id,
                   const uint8_t *data,
                   size_t size,
                   void *arg)
{
    struct kv_http2_conn *http2 = arg;
    struct kv_http2_stream *stream = nghttp2_session_get_stream_user_data(session, id);

    (void)flags;
    if (stream && stream->handler && !stream->is_finished) {
        stream->moved_ms = uv_now(http2->conn.thread->loop);
        stream->handler->data(stream, kv_slice_of(data, size));
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t id, uint32_t code, void *arg)
{
    struct kv_http2_stream *stream = nghttp2_session_get_stream_user_data(session, id);

    (void)code;
    (void)arg;
    if (stream) {
        kv_http2_stream_free(stream);
    }
    return 0;
}

static bool has_enough_output(const struct kv_conn *conn)
{
    return kv_output_size(&conn->out) >= KV_NET_WRITE_BYTES;
}

static int on_data_frame_due(nghttp2_session *session,
                             nghttp2_frame *frame,
                             const uint8_t *header,
                             size_t size,
                             nghttp2_data_source *source,
                             void *arg)
{
    (void)session;
    (void)frame;
    if (kv_http2_stream_write(source->ptr, kv_slice_of(header, FRAME_HEADER_BYTES), size) != 0) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    return has_enough_output(arg) ? NGHTTP2_ERR_PAUSE : 0;
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    const int32_t id = frame->hd.stream_id;
    struct kv_error error;

    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR) {
        const size_t size = frame->goaway.opaque_data_len;

        error.status = kv_error_set(&error,
                                    KV_INVALID,
                                    "the client breaks the rules of HTTP/2: %s%s%.*s",
                                    nghttp2_http2_strerror(frame->goaway.error_code),
                                    size > 0 ? ", " : "",
                                    (int)size,
                                    size > 0 ? (const char *)frame->goaway.opaque_data : "");
        kv_conn_note_refusal(arg, error.message);
    }
    /* The response is complete, so the rest of the request is not wanted (RFC 9113, 8.1). */
    if (ends_stream(frame) && nghttp2_session_get_stream_remote_close(session, id) == 0) {
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

/* ---------------------------------------------------------------- the session */

static void set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_received);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_data_frame_due);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
}

static void set_options(nghttp2_option *option)
{
    /* nghttp2 would reset the :authority of clientv3 3.5.0. The handlers check the head. */
    nghttp2_option_set_no_http_messaging(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_stream_reset_rate_limit(
        option, KV_HTTP2_RESETS_BURST, KV_HTTP2_RESETS_PER_S);
}

static int send_settings(nghttp2_session *session)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, KV_HTTP2_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, KV_HTTP2_STREAM_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, KV_HTTP2_HEAD_BYTES_MAX},
    };
    const int rv = nghttp2_submit_settings(
        session, NGHTTP2_FLAG_NONE, settings, sizeof settings / sizeof settings[0]);

    return rv ? rv
              : nghttp2_session_set_local_window_size(
                    session, NGHTTP2_FLAG_NONE, 0, KV_HTTP2_WINDOW_BYTES);
}

static void open_session(struct kv_conn *conn)
{
    struct kv_http2_conn *http2 = http2_of(conn);
    nghttp2_mem memory = {http2, counted_malloc, counted_free, counted_calloc, counted_realloc};
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    nghttp2_session *session = NULL;

    kv_calls_init(&http2->exchanges.calls, conn);
    kv_buf_init(&http2->head_lines, KV_HTTP2_HEAD_BYTES_MAX);
    if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0) {
        set_callbacks(callbacks);
        set_options(option);
        if (nghttp2_session_server_new3(&session, callbacks, http2, option, &memory) == 0) {
            http2->session = session;
        }
    }
    http2->is_broken = !http2->session || send_settings(session) != 0;
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
}

/* Moves frames into the output, as many as one write takes. */
static void move_frames(struct kv_http2_conn *http2)
{
    http2->is_filling = true;
    while (!http2->is_broken && !has_enough_output(&http2->conn)) {
        const uint8_t *bytes;
        const ssize_t size = nghttp2_session_mem_send(http2->session, &bytes);

        if (size == 0) {
            break;
        }
        if (size < 0 || kv_buf_append(&http2->conn.out.small, bytes, (size_t)size) != 0) {
            http2->is_broken = true;
        }
    }
    http2->is_filling = false;
}

static void fill(struct kv_conn *conn)
{
    struct kv_http2_conn *http2 = http2_of(conn);

    if (conn->last_word) {
        return;
    }
    kv_login_refresh(conn->thread);
    move_frames(http2);
    account(http2);
    if (!http2->is_broken && nghttp2_session_want_write(http2->session)) {
        kv_conn_put(conn, 0);
    } else if (http2->is_broken || !nghttp2_session_want_read(http2->session)) {
        kv_conn_put(conn, 0);
        kv_conn_end(conn);
    }
}

/* Returns the size of what nghttp2 gets next, 0 if that has not all come, or an error. */
static int64_t
next_size(struct kv_http2_conn *http2, struct kv_slice in, struct kv_error *ret_error)
{
    size_t size;

    if (!http2->has_preface) {
        http2->has_preface = in.size >= NGHTTP2_CLIENT_MAGIC_LEN;
        return http2->has_preface ? NGHTTP2_CLIENT_MAGIC_LEN : 0;
    }
    if (in.size < FRAME_HEADER_BYTES) {
        return 0;
    }
    size = (size_t)in.data[0] << 16 | (size_t)in.data[1] << 8 | in.data[2];
    if (size > FRAME_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "a frame of HTTP/2 has %zu bytes, the limit is %d",
                            size,
                            FRAME_BYTES_MAX);
    }
    if (in.size < FRAME_HEADER_BYTES + size) {
        return 0;
    }
    http2->n_continuations = in.data[3] == NGHTTP2_CONTINUATION ? http2->n_continuations + 1 : 0;
    if (http2->n_continuations > KV_HTTP2_CONTINUATIONS_MAX) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "the head of a request has more than %u CONTINUATION frames",
                            KV_HTTP2_CONTINUATIONS_MAX);
    }
    /* grpc-go closes with the id of a stream of its own, which nghttp2 takes for an error. The node
     * opens no streams, so 0 is always the right id. */
    if (in.data[3] == NGHTTP2_GOAWAY && size >= sizeof(uint32_t)) {
        memset((void *)(uintptr_t)(in.data + FRAME_HEADER_BYTES), 0, sizeof(uint32_t));
    }
    return (int64_t)(FRAME_HEADER_BYTES + size);
}

/* A client that signs is a stranger until its first body has ended. Its calls bound the bodies. */
static size_t stranger_bytes_max(const struct kv_exchanges *exchanges)
{
    const size_t signed_bytes =
        kv_calls_awaits_signature(&exchanges->calls) ? exchanges->body_bytes : 0;

    return signed_bytes + (kv_relief_is_short_for_strangers() ? KV_CONTROL_FRAME_BYTES_MAX
                                                              : KV_HTTP2_STRANGER_BYTES_MAX);
}

static int check_memory(struct kv_http2_conn *http2, struct kv_error *ret_error)
{
    struct kv_conn *conn = &http2->conn;

    account(http2);
    if (nghttp2_session_get_outbound_queue_size(http2->session) > KV_HTTP2_FRAMES_QUEUED_MAX) {
        return kv_error_set(ret_error, KV_BUSY, "the client sends frames, and reads no answers");
    }
    if (conn->protocol_bytes > stranger_bytes_max(&http2->exchanges) &&
        kv_login_of(conn)->is_stranger) {
        return kv_error_set(
            ret_error, KV_BUSY, "the connection has too many open requests without a login");
    }
    return 0;
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct kv_http2_conn *http2 = http2_of(conn);
    const int64_t size = next_size(http2, in, ret_error);
    ssize_t rv;
    int status;

    if (size <= 0) {
        return size;
    }
    rv = http2->is_broken ? NGHTTP2_ERR_NOMEM
                          : nghttp2_session_mem_recv(http2->session, in.data, (size_t)size);
    if (rv < 0) {
        http2->is_broken = true;
        return kv_error_set(ret_error,
                            rv == NGHTTP2_ERR_FLOODED || rv == NGHTTP2_ERR_NOMEM ? KV_BUSY
                                                                                 : KV_INVALID,
                            "HTTP/2: %s",
                            nghttp2_strerror((int)rv));
    }
    if (!conn->dirty && (nghttp2_session_want_write(http2->session) ||
                         !nghttp2_session_want_read(http2->session))) {
        kv_http2_wake(http2);
    }
    status = check_memory(http2, ret_error);
    return status ? status : size;
}

/* ---------------------------------------------------------------- the end */

static uint32_t goaway_code(int status)
{
    switch (status) {
    case KV_INVALID:
        return NGHTTP2_PROTOCOL_ERROR;
    case KV_TOO_LARGE:
        return NGHTTP2_FRAME_SIZE_ERROR;
    case KV_BUSY:
        return NGHTTP2_ENHANCE_YOUR_CALM;
    default:
        return NGHTTP2_REFUSED_STREAM;
    }
}

/* Writes the GOAWAY itself, because a session that has failed sends nothing more. */
static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    static const uint8_t no_settings[FRAME_HEADER_BYTES] = {[3] = NGHTTP2_SETTINGS};
    struct kv_http2_conn *http2 = http2_of(conn);
    const size_t size = strlen(error->message);
    uint8_t head[FRAME_HEADER_BYTES + 8] = {0};
    int status = 0;

    if (!kv_conn_is_open(conn) || conn->last_word) {
        return;
    }
    move_frames(http2);
    if (conn->sent_bytes + conn->waiting_bytes + kv_output_size(&conn->out) == 0) {
        status = kv_buf_append(&conn->out.small, no_settings, sizeof no_settings);
    }
    kv_put_u32_be(head, (uint32_t)(8 + size) << 8 | NGHTTP2_GOAWAY);
    kv_put_u32_be(head + FRAME_HEADER_BYTES,
                  http2->session ? (uint32_t)nghttp2_session_get_last_proc_stream_id(http2->session)
                                 : 0);
    kv_put_u32_be(head + FRAME_HEADER_BYTES + 4, goaway_code(error->status));
    status = status ? status : kv_buf_append(&conn->out.small, head, sizeof head);
    kv_conn_put(conn, status ? status : kv_buf_append(&conn->out.small, error->message, size));
}

static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    struct kv_http2_conn *http2 = http2_of(conn);

    (void)status;
    (void)leader_address;
    if (http2->has_goodbye || http2->is_broken) {
        return;
    }
    http2->has_goodbye = true;
    http2->is_broken =
        nghttp2_submit_goaway(http2->session,
                              NGHTTP2_FLAG_NONE,
                              nghttp2_session_get_last_proc_stream_id(http2->session),
                              NGHTTP2_NO_ERROR,
                              (const uint8_t *)message,
                              strlen(message)) != 0;
    kv_calls_goodbye(&http2->exchanges.calls);
    kv_http2_wake(http2);
}

static void end(struct kv_conn *conn)
{
    struct kv_http2_conn *http2 = http2_of(conn);

    kv_calls_end(&http2->exchanges.calls);
    KV_DLIST_FOR_EACH_SAFE (stream, &http2->streams, struct kv_http2_stream, link) {
        kv_http2_stream_free(stream);
    }
    nghttp2_session_del(http2->session);
    http2->session = NULL;
    http2->is_broken = true;
    kv_buf_deinit(&http2->head_lines);
    conn->protocol_bytes = 0;
}

/* ---------------------------------------------------------------- answers and time */

/* A call may gather an answer without sending anything. */
static void account_calls(struct kv_http2_conn *http2)
{
    struct kv_conn *conn = &http2->conn;
    const size_t before = conn->protocol_bytes;

    if (kv_conn_is_open(conn) && !conn->last_word) {
        account(http2);
        if (conn->protocol_bytes != before) {
            kv_conn_put(conn, 0);
        }
    }
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    kv_calls_answer(&http2_of(conn)->exchanges.calls, answer, bytes);
    account_calls(http2_of(conn));
}

static void tick(struct kv_conn *conn)
{
    struct kv_http2_conn *http2 = http2_of(conn);
    const uint64_t now_ms = uv_now(conn->thread->loop);

    kv_calls_tick(&http2->exchanges.calls);
    if (now_ms - http2->checked_ms >= CHECK_MS) {
        http2->checked_ms = now_ms;
        KV_DLIST_FOR_EACH (stream, &http2->streams, struct kv_http2_stream, link) {
            kv_http2_stream_check_time(stream, now_ms);
        }
    }
    account_calls(http2);
}

const struct kv_protocol kv_protocol_http2 = {
    .users = "clients",
    .listen_option = "client-listen",
    .greeting_name = "SETTINGS frame",
    .message_name = "frame",
    .message_bytes_max = KV_CONTROL_FRAME_BYTES_MAX,
    .unread_bytes_max = KV_CONNECTION_OUT_BYTES_MAX,
    .conn_bytes = sizeof(struct kv_http2_conn),
    .open = open_session,
    .take = take,
    .answer = answer,
    .fill = fill,
    .refuse = refuse,
    .goodbye = goodbye,
    .end = end,
    .tick = tick,
    KV_CALLS_PROTOCOL,
};
