#include "client/kvctl/migrate/move_grpc.h"
#include "common/format.h"

#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

enum { HEAD_BYTES = 5, WINDOW_BYTES = 16 * 1024 * 1024 };
/* The codes of gRPC that are told apart. */
enum {
    NO_STATUS = -1,
    CANCELLED = 1,
    DEADLINE = 4,
    OUT_OF_RANGE = 11,
    UNAVAILABLE = 14,
    UNAUTHENTICATED = 16
};

struct kvctl_grpc {
    struct kvctl_link link;
    nghttp2_session *session;
    struct kv_arena arena; /* of the last response */
    /* The call. */
    int32_t stream_id;
    const ProtobufCMessageDescriptor *response;
    bool is_stream;
    bool has_ended;
    struct kv_buf out, in; /* messages with their heads */
    size_t out_at, in_at;
    long code;
    char message[KV_ERROR_MESSAGE_SIZE / 2];
};

/* ---------------------------------------------------------------- nghttp2 */

static ssize_t on_read(nghttp2_session *session,
                       int32_t stream_id,
                       uint8_t *bytes,
                       size_t room,
                       uint32_t *flags,
                       nghttp2_data_source *source,
                       void *arg)
{
    struct kvctl_grpc *grpc = arg;
    const size_t left = stream_id == grpc->stream_id ? grpc->out.size - grpc->out_at : 0;
    const size_t n = left < room ? left : room;

    (void)session;
    (void)source;
    /* A stream stays open in both directions. */
    if (n == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    memcpy(bytes, grpc->out.data + grpc->out_at, n);
    grpc->out_at += n;
    if (n == left && !grpc->is_stream) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)n;
}

static int on_data(nghttp2_session *session,
                   uint8_t flags,
                   int32_t stream_id,
                   const uint8_t *data,
                   size_t size,
                   void *arg)
{
    struct kvctl_grpc *grpc = arg;

    (void)session;
    (void)flags;
    if (stream_id != grpc->stream_id || size == 0) {
        return 0;
    }
    if (grpc->in_at > 0) {
        kv_buf_consume(&grpc->in, grpc->in_at);
        grpc->in_at = 0;
    }
    return kv_buf_append(&grpc->in, data, size) == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* nghttp2 ends name and value with a zero. */
static int on_header(nghttp2_session *session,
                     const nghttp2_frame *frame,
                     const uint8_t *name,
                     size_t name_size,
                     const uint8_t *value,
                     size_t value_size,
                     uint8_t flags,
                     void *arg)
{
    struct kvctl_grpc *grpc = arg;
    const struct kv_slice field = kv_slice_of(name, name_size);

    (void)session;
    (void)flags;
    if (frame->hd.stream_id != grpc->stream_id) {
        return 0;
    }
    if (kv_slice_equal(field, kv_slice_str("grpc-status"))) {
        grpc->code = strtol((const char *)value, NULL, 10);
        grpc->has_ended = true;
    } else if (kv_slice_equal(field, kv_slice_str("grpc-message"))) {
        kv_format(
            grpc->message, sizeof grpc->message, "%.*s", (int)value_size, (const char *)value);
    }
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code, void *arg)
{
    struct kvctl_grpc *grpc = arg;

    (void)session;
    (void)error_code;
    grpc->has_ended |= stream_id == grpc->stream_id;
    return 0;
}

static int fail(const struct kvctl_grpc *grpc, int64_t number, struct kv_error *ret_error)
{
    return kvctl_link_fail(&grpc->link,
                           ret_error,
                           KV_CLOSED,
                           "HTTP/2 has failed (%s): is it the client port of etcd, and does it "
                           "need --source-tls?",
                           nghttp2_strerror((int)number));
}

static int send_frames(struct kvctl_grpc *grpc, struct kv_error *ret_error)
{
    const uint8_t *bytes;
    ssize_t n = 0;
    int status = 0;

    while (status == 0 && (n = nghttp2_session_mem_send(grpc->session, &bytes)) > 0) {
        status = kvctl_link_send(&grpc->link, kv_slice_of(bytes, (size_t)n), ret_error);
    }
    return n < 0 ? fail(grpc, n, ret_error) : status;
}

/* Waits for bytes unless some are unread, and answers them. */
static int exchange(struct kvctl_grpc *grpc, struct kv_error *ret_error)
{
    const int status =
        kvctl_link_unread(&grpc->link).size > 0 ? 0 : kvctl_link_receive(&grpc->link, ret_error);
    const struct kv_slice bytes = kvctl_link_unread(&grpc->link);
    ssize_t n;

    if (status != 0 || bytes.size == 0) {
        return status;
    }
    n = nghttp2_session_mem_recv(grpc->session, bytes.data, bytes.size);
    if (n < 0 || (!grpc->has_ended && !nghttp2_session_want_read(grpc->session))) {
        return fail(grpc, n < 0 ? n : NGHTTP2_ERR_PROTO, ret_error);
    }
    grpc->link.at += bytes.size;
    return send_frames(grpc, ret_error);
}

/* ---------------------------------------------------------------- calls */

static nghttp2_nv field_of(const char *name, const char *value)
{
    return (nghttp2_nv){
        (uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value), 0};
}

int kvctl_grpc_begin(struct kvctl_grpc *grpc,
                     const struct kvctl_grpc_call *call,
                     struct kv_error *ret_error)
{
    const nghttp2_nv fields[] = {
        field_of(":method", "POST"),
        field_of(":scheme", grpc->link.tls ? "https" : "http"),
        field_of(":path", call->path),
        field_of(":authority", grpc->link.origin->address),
        field_of("content-type", "application/grpc"),
        field_of("te", "trailers"),
        field_of("hasleader", "true"), /* a member that is cut off ends the call */
        field_of("token", call->token ? call->token : ""),
    };
    const nghttp2_data_provider provider = {.read_callback = on_read};
    const size_t size = protobuf_c_message_get_packed_size(call->request);
    uint8_t *room;

    kv_crypto_cleanse(grpc->out.data, grpc->out.size); /* of a password */
    kv_buf_clear(&grpc->out);
    kv_buf_clear(&grpc->in);
    room = kv_buf_reserve(&grpc->out, HEAD_BYTES + size);
    if (!room) {
        return kvctl_link_fail(&grpc->link, ret_error, KV_NO_MEMORY, "no memory for a request");
    }
    room[0] = 0;
    kv_put_u32(room + 1, __builtin_bswap32((uint32_t)size));
    grpc->out.size = HEAD_BYTES + protobuf_c_message_pack(call->request, room + HEAD_BYTES);
    grpc->out_at = grpc->in_at = 0;
    grpc->response = call->response;
    grpc->is_stream = call->is_stream;
    grpc->has_ended = false;
    grpc->code = NO_STATUS;
    kv_format(grpc->message, sizeof grpc->message, "the server has ended the call");
    grpc->stream_id = nghttp2_submit_request(grpc->session,
                                             NULL,
                                             fields,
                                             sizeof fields / sizeof fields[0] - !call->token,
                                             &provider,
                                             NULL);
    return grpc->stream_id < 0 ? fail(grpc, grpc->stream_id, ret_error)
                               : send_frames(grpc, ret_error);
}

/* Gives the first message that has arrived as a whole. */
static bool find_message(const struct kvctl_grpc *grpc, struct kv_slice *ret_message)
{
    const size_t left = grpc->in.size - grpc->in_at;
    const uint8_t *head = left >= HEAD_BYTES ? grpc->in.data + grpc->in_at : NULL;
    const size_t size = head ? __builtin_bswap32(kv_get_u32(head + 1)) : 0;

    if (!head || size > left - HEAD_BYTES) {
        return false;
    }
    *ret_message = kv_slice_of(head + HEAD_BYTES, size);
    return true;
}

static bool has_answer(const struct kvctl_grpc *grpc)
{
    struct kv_slice message;

    return grpc->has_ended || (grpc->is_stream && find_message(grpc, &message));
}

static int status_of(long code)
{
    if (code <= CANCELLED || code == DEADLINE || code == UNAVAILABLE) {
        return KV_CLOSED;
    }
    if (code == OUT_OF_RANGE) {
        return KV_COMPACTED;
    }
    return code == UNAUTHENTICATED ? KV_UNAUTHENTICATED : KV_PERMISSION;
}

int kvctl_grpc_next(struct kvctl_grpc *grpc, const void **ret_response, struct kv_error *ret_error)
{
    ProtobufCAllocator allocator;
    struct kv_slice message;
    const void *response;
    int status = 0;

    while (status == 0 && !has_answer(grpc)) {
        status = exchange(grpc, ret_error);
    }
    if (status != 0) {
        return status;
    }
    if (!find_message(grpc, &message) || (!grpc->is_stream && grpc->code != 0)) {
        return kvctl_link_fail(&grpc->link, ret_error, status_of(grpc->code), "%s", grpc->message);
    }
    grpc->in_at += HEAD_BYTES + message.size;
    kv_arena_reset(&grpc->arena);
    kv_arena_protobuf_allocator(&grpc->arena, &allocator);
    response = protobuf_c_message_unpack(grpc->response, &allocator, message.size, message.data);
    if (!response) {
        return kvctl_link_fail(&grpc->link, ret_error, KV_INVALID, "a response is malformed");
    }
    *ret_response = response;
    return 0;
}

int kvctl_grpc_poll(struct kvctl_grpc *grpc, int wait_ms, struct kv_error *ret_error)
{
    int status = 0;

    while (status == 0 && !has_answer(grpc) && kvctl_link_is_ready(&grpc->link, wait_ms)) {
        status = exchange(grpc, ret_error);
        wait_ms = 0;
    }
    return status ? status : has_answer(grpc);
}

/* ---------------------------------------------------------------- life */

static bool open_session(struct kvctl_grpc *grpc)
{
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES};
    nghttp2_session_callbacks *callbacks;
    bool is_open;

    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        return false;
    }
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    is_open = nghttp2_session_client_new(&grpc->session, callbacks, grpc) == 0 &&
              nghttp2_submit_settings(grpc->session, 0, &window, 1) == 0 &&
              nghttp2_session_set_local_window_size(grpc->session, 0, 0, WINDOW_BYTES) == 0;
    nghttp2_session_callbacks_del(callbacks);
    return is_open;
}

int kvctl_grpc_open(const struct kvctl_origin *origin,
                    struct kvctl_grpc **ret_grpc,
                    struct kv_error *ret_error)
{
    struct kvctl_grpc *grpc = calloc(1, sizeof *grpc);
    int status;

    if (!grpc) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    kv_arena_init(&grpc->arena, 2 * KV_MOVE_REPLY_BYTES_MAX);
    kv_buf_init(&grpc->out, KV_REQUEST_BYTES_MAX);
    kv_buf_init(&grpc->in, KV_MOVE_REPLY_BYTES_MAX);
    status = open_session(grpc) ? kvctl_link_open(&grpc->link, origin, ret_error)
                                : kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    if (status != 0) {
        kvctl_grpc_close(grpc);
        return status;
    }
    *ret_grpc = grpc;
    return 0;
}

void kvctl_grpc_close(struct kvctl_grpc *grpc)
{
    if (!grpc) {
        return;
    }
    nghttp2_session_del(grpc->session);
    kvctl_link_close(&grpc->link);
    kv_crypto_cleanse(grpc->out.data, grpc->out.size);
    kv_buf_deinit(&grpc->out);
    kv_buf_deinit(&grpc->in);
    kv_arena_deinit(&grpc->arena);
    free(grpc);
}
