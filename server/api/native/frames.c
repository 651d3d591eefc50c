/* kvd's own protocol behind struct kv_protocol: frames in, frames out. */
#include "server/api/native/frames.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- out */

void kv_frames_send(struct kv_conn *conn, enum kv_frame_kind kind, const ProtobufCMessage *message)
{
    if (kv_conn_is_open(conn)) {
        kv_conn_put(conn,
                    kv_frame_append(&conn->out.small, kind, message, kv_frames_of(conn)->lz4));
    }
}

/* A stream item that many get lacks its id. */
static int put_shared(struct kv_conn *conn, uint64_t id, struct kv_shared *item)
{
    const bool lz4 = kv_frames_of(conn)->lz4;
    uint8_t head[KV_FRAME_HEADER_BYTES + KV_STREAM_ID_BYTES_MAX];
    uint8_t *packed_id = head + KV_FRAME_HEADER_BYTES;
    const size_t size = kv_stream_id_pack(id, packed_id);
    int status;

    if (lz4 || item->size < KV_NET_LARGE_BYTES) {
        return kv_frame_append_parts(&conn->out.small,
                                     KV_FRAME_STREAM_ITEM,
                                     kv_slice_of(packed_id, size),
                                     kv_slice_of(item->data, item->size),
                                     lz4);
    }
    kv_frame_write_header(head, KV_FRAME_STREAM_ITEM, 0, size + item->size);
    status = kv_buf_append(&conn->out.small, head, KV_FRAME_HEADER_BYTES + size);
    return status == 0 ? kv_conn_put_shared(conn, item, 0) : status;
}

/* The body goes as it is, behind a header among the small ones. */
static void put_large(struct kv_conn *conn, enum kv_frame_kind kind, struct kv_net_answer *answer)
{
    struct kv_buf *body = &answer->large->buf;
    uint8_t header[KV_FRAME_HEADER_BYTES];
    uint8_t flags = 0;
    int status;

    if (kv_frames_of(conn)->lz4) {
        body->size = kv_frame_compress(body->data, body->size, &flags);
    }
    kv_frame_write_header(header, kind, flags, body->size);
    status = kv_buf_append(&conn->out.small, header, sizeof header);
    if (status == 0) {
        kv_conn_put_large(conn, answer);
    } else {
        kv_conn_put(conn, status);
    }
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    const struct kv_net_request *request = answer->request;
    const enum kv_frame_kind kind = request->is_stream ? KV_FRAME_STREAM_ITEM : KV_FRAME_REPLY;

    if (!kv_conn_is_open(conn)) {
        return;
    }
    if (request->owner && kv_frames_old_refuses(answer, bytes)) {
        kv_conn_put(conn, 0); /* an ending connection waits for the last answer */
    } else if (answer->shared) {
        kv_conn_put(conn, put_shared(conn, request->id, answer->shared));
    } else if (answer->large) {
        put_large(conn, kind, answer);
    } else {
        kv_conn_put(conn,
                    kv_frame_append_packed(&conn->out.small, kind, bytes, kv_frames_of(conn)->lz4));
    }
}

static void more(struct kv_conn *conn, size_t stream_bytes)
{
    kv_net_room_make(conn->room, stream_bytes, 0, conn->thread->server);
}

static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    Kv__Goodbye goodbye = KV__GOODBYE__INIT;

    if (kv_frames_of(conn)->told) {
        return;
    }
    kv_frames_of(conn)->told = true;
    goodbye.code = (Kv__Code)-status;
    goodbye.message = (char *)(uintptr_t)message;
    goodbye.leader_address = (char *)(uintptr_t)leader_address;
    kv_frames_send(conn, KV_FRAME_GOODBYE, &goodbye.base);
}

/* One clear line in what may be the stranger's own tongue. */
static void send_line(struct kv_conn *conn, const char *what)
{
    const char *before = "kvd: ";
    const char *after = "; this is the port for its clients";
    char line[512];
    int size;

    if (strncmp(what, "this is HTTP", 12) == 0) {
        before = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
                 "kvd: ";
        after = "; metrics and health are on the http port (http-listen)";
    } else if (strncmp(what, "this is RESP", 12) == 0) {
        before = "-ERR kvd speaks its own protocol, not RESP: ";
        after = "";
    }
    size = snprintf(line, sizeof line, "%s%.200s%s\r\n", before, what, after);
    if (size > 0 && (size_t)size < sizeof line && kv_conn_is_open(conn)) {
        kv_conn_put(conn, kv_buf_append(&conn->out.small, line, (size_t)size));
    }
}

static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    const bool has_half = conn->in.size > conn->in_start;
    const bool is_stranger = !kv_frames_of(conn)->has_spoken && has_half;

    if (is_stranger && error->status == KV_INVALID) {
        send_line(conn, error->message);
    } else {
        goodbye(conn, error->status, error->message, "");
    }
}

/* ---------------------------------------------------------------- in */

static int
receive_body(struct kv_conn *conn, uint8_t kind, struct kv_slice body, struct kv_error *ret_error)
{
    struct kv_frames_conn *frames = kv_frames_of(conn);

    if (!conn->greeted) {
        return kind == KV_FRAME_HELLO
                   ? kv_frames_hello(frames, body, ret_error)
                   : kv_error_set(ret_error, KV_INVALID, "the first frame must be a hello");
    }
    switch (kind) {
    case KV_FRAME_REQUEST:
        return body.size > KV_FRAMES_QUICK_BYTES_MAX
                   ? kv_frames_large_request(frames, body, ret_error)
                   : kv_frames_request(frames, body, ret_error);
    case KV_FRAME_CANCEL:
        return kv_frames_cancel(frames, body, ret_error);
    case KV_FRAME_CREDIT:
        return kv_frames_credit(frames, body, ret_error);
    default:
        return kv_error_set(ret_error, KV_INVALID, "a client sends no frame of kind %u here", kind);
    }
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct kv_frame frame;
    struct kv_slice body;
    struct kv_slice rest;
    uint8_t *raw;
    int status;
    const int64_t size = kv_frame_peek(
        in, conn->greeted ? KV_REQUEST_BYTES_MAX : KV_CONTROL_FRAME_BYTES_MAX, &frame, ret_error);

    if (size <= 0) {
        return size;
    }
    if (conn->greeted && kv_frames_large_waits(conn, &frame)) {
        kv_conn_yield(conn);
        return 0;
    }
    kv_frames_of(conn)->has_spoken = true;
    rest = kv_slice_of(in.data + size, in.size - (size_t)size);
    if (conn->greeted && frame.kind == KV_FRAME_REQUEST &&
        kv_frame_raw_size(&frame) > KV_COPY_BYTES_MAX) {
        kv_overload_count_request(conn, kv_frame_raw_size(&frame));
        status = kv_frames_large_frame(kv_frames_of(conn), &frame, &rest, ret_error);
        return status < 0 ? status : size;
    }
    status = kv_decode_body(&frame, kv_frames_of(conn)->lz4, &body, &raw, ret_error);
    if (status == 0 && !(conn->greeted && frame.kind == KV_FRAME_REQUEST &&
                         kv_overload_refuses(conn, body, &rest))) {
        status = receive_body(conn, frame.kind, body, ret_error);
    }
    /* A frame that is refused may have a secret, too. */
    if (kv_frames_of(conn)->has_secret || status < 0) {
        kv_frames_of(conn)->has_secret = false;
        kv_login_cleanse_input(conn, frame.body);
        kv_crypto_cleanse(raw, raw ? body.size : 0);
    }
    free(raw);
    return status < 0 ? status : (int64_t)(in.size - rest.size);
}

static void end(struct kv_conn *conn)
{
    kv_frames_large_end(kv_frames_of(conn));
    kv_frames_cancel_all(kv_frames_of(conn));
}

static void turn(struct kv_net_thread *thread)
{
    kv_frames_large_turn(thread);
    kv_overload_turn(thread);
}

static void done(struct kv_conn *conn, struct kv_net_request *request)
{
    kv_id_table_remove(&kv_frames_of(conn)->requests, request->id);
    kv_overload_end(request);
}

static void deinit(struct kv_conn *conn)
{
    kv_overload_drained(conn);
    kv_overload_sent(conn);
    kv_id_table_deinit(&kv_frames_of(conn)->requests);
    kv_buf_deinit(&kv_frames_of(conn)->user_set);
}

static const struct kv_protocol protocol = {
    .users = "clients",
    .listen_option = "client-listen",
    .greeting_name = "hello",
    .message_name = "frame",
    .message_bytes_max = KV_FRAME_HEADER_BYTES + KV_REQUEST_BYTES_MAX,
    .unread_bytes_max = KV_CONNECTION_OUT_BYTES_MAX,
    .conn_bytes = sizeof(struct kv_frames_conn),
    .checks_login = true,
    .takes_admin_key = true,
    .take = take,
    .answer = answer,
    .more = more,
    .fill = kv_overload_sent,
    .refuse = refuse,
    .goodbye = goodbye,
    .has_hints = true,
    .end = end,
    .done = done,
    .deinit = deinit,
    KV_PROTOCOL_PACKED,
};

const struct kv_api kv_api_native = {
    .name = "kvd",
    .protocol = &protocol,
    .thread_bytes = sizeof(struct kv_native_thread),
    .close = kv_frames_large_free,
    .turn = turn,
};
