/* gRPC on a stream of HTTP/2: the head of a call, its messages, and its status. The wire format is
 * that of PROTOCOL-HTTP2.md in the gRPC project. */
#include "server/api/etcd/api.h"
#include "server/net/http/http2.h"

#include <stdio.h>
#include <string.h>

enum {
    PREFIX_BYTES = 5, /* of a message: whether it is compressed, and its size */
    TIMEOUT_DIGITS_MAX = 8,
    TEXT_BYTES_MAX = 2048, /* of grpc-message, encoded; a longer text is cut */
};

static const char content_type[] = "application/grpc";

static bool claims(const struct kv_http2_head *head)
{
    const struct kv_slice value = head->fields[KV_HTTP2_CONTENT_TYPE];
    const size_t size = sizeof content_type - 1;

    return value.size >= size && memcmp(value.data, content_type, size) == 0 &&
           (value.size == size || value.data[size] == '+' || value.data[size] == ';');
}

/* ---------------------------------------------------------------- the response */

static const nghttp2_nv response_head[] = {
    KV_HTTP2_LITERAL(":status", "200"),
    KV_HTTP2_LITERAL("content-type", "application/grpc"),
};

static void write_prefix(uint8_t *to, size_t size)
{
    to[0] = 0;
    kv_put_u32_be(to + 1, (uint32_t)size);
}

static int64_t send_part(void *owner, struct kv_slice part, size_t left_bytes)
{
    struct kv_http2_stream *stream = owner;
    const size_t before = stream->has_response ? 0 : PREFIX_BYTES;
    uint8_t *to = kv_http2_put(stream, before + part.size);

    if (!to) {
        return KV_NO_MEMORY;
    }
    memcpy(to + before, part.data, part.size);
    if (!stream->has_response) {
        write_prefix(to, part.size + left_bytes);
        kv_http2_respond(stream, response_head, 2, true);
    }
    return (int64_t)(before + part.size);
}

static int64_t send_message(void *owner, struct kv_slice head, struct kv_slice body)
{
    struct kv_http2_stream *stream = owner;
    const size_t size = head.size + body.size;
    uint8_t *to = kv_http2_put(stream, PREFIX_BYTES + size);

    if (!to) {
        return KV_NO_MEMORY;
    }
    write_prefix(to, size);
    if (head.size > 0) {
        memcpy(to + PREFIX_BYTES, head.data, head.size);
    }
    if (body.size > 0) {
        memcpy(to + PREFIX_BYTES + head.size, body.data, body.size);
    }
    if (!stream->has_response) {
        kv_http2_respond(stream, response_head, 2, true);
    }
    return (int64_t)(PREFIX_BYTES + size);
}

/* Returns the size. A space at either end is encoded too, since a field cannot have one there. */
static size_t percent_encode(const char *text, uint8_t to[TEXT_BYTES_MAX])
{
    static const char digits[] = "0123456789ABCDEF";
    size_t size = 0;

    for (const uint8_t *p = (const uint8_t *)text; *p && size + 3 <= TEXT_BYTES_MAX; p++) {
        const bool is_edge = size == 0 || p[1] == '\0' || size + 4 > TEXT_BYTES_MAX;

        if (*p >= ' ' && *p <= '~' && *p != '%' && !(*p == ' ' && is_edge)) {
            to[size++] = *p;
        } else {
            to[size++] = '%';
            to[size++] = (uint8_t)digits[*p >> 4];
            to[size++] = (uint8_t)digits[*p & 15];
        }
    }
    return size;
}

static void send_status(void *owner, unsigned code, const char *text)
{
    struct kv_http2_stream *stream = owner;
    uint8_t digits[2] = {(uint8_t)('0' + code / 10), (uint8_t)('0' + code % 10)};
    uint8_t encoded[TEXT_BYTES_MAX];
    nghttp2_nv fields[] = {response_head[0],
                           response_head[1],
                           KV_HTTP2_LITERAL("grpc-status", ""),
                           KV_HTTP2_LITERAL("grpc-message", "")};
    const size_t n_trailer = text[0] ? 2 : 1;

    fields[2].value = digits + (code < 10);
    fields[2].valuelen = code < 10 ? 1 : 2;
    fields[3].value = encoded;
    fields[3].valuelen = percent_encode(text, encoded);
    fields[2].flags = fields[3].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    if (stream->has_response) {
        kv_http2_finish(stream, fields + 2, n_trailer);
    } else {
        kv_http2_respond(stream, fields, 2 + n_trailer, false);
    }
}

static int64_t send_large(void *owner, struct kv_buf *packed)
{
    _Static_assert((int)KV_CALL_HEADROOM_BYTES == PREFIX_BYTES, "the prefix fills the headroom");
    struct kv_http2_stream *stream = owner;
    const size_t size = packed->size;

    write_prefix(packed->data, size - PREFIX_BYTES);
    kv_http2_put_whole(stream, packed, 0);
    kv_http2_respond(stream, response_head, 2, true);
    return (int64_t)size;
}

static const struct kv_rpc_ops rpc_ops = {
    .send = send_message, .send_large = send_large, .send_part = send_part, .end = send_status};

/* ---------------------------------------------------------------- the head */

/* Reads grpc-timeout, such as "100m", and rounds up. False: it is malformed. */
static bool read_timeout(struct kv_slice value, uint64_t *ret_ms)
{
    static const char units[] = "HMSmun";
    static const uint64_t unit_ms[] = {3600000, 60000, 1000, 1, 1, 1};
    static const uint64_t per_ms[] = {1, 1, 1, 1, 1000, 1000000};
    const char *unit = value.size >= 2 && value.size <= TIMEOUT_DIGITS_MAX + 1
                           ? memchr(units, value.data[value.size - 1], sizeof units - 1)
                           : NULL;
    uint64_t number = 0;

    if (!unit) {
        return false;
    }
    for (size_t i = 0; i + 1 < value.size; i++) {
        if (value.data[i] < '0' || value.data[i] > '9') {
            return false;
        }
        number = number * 10 + (value.data[i] - '0');
    }
    *ret_ms = (number * unit_ms[unit - units] + per_ms[unit - units] - 1) / per_ms[unit - units];
    return true;
}

static struct kv_slice token_of(const struct kv_http2_head *head)
{
    static const char bearer[] = "Bearer ";
    const size_t size = sizeof bearer - 1;
    const struct kv_slice token = head->fields[KV_HTTP2_TOKEN].data
                                      ? head->fields[KV_HTTP2_TOKEN]
                                      : head->fields[KV_HTTP2_AUTHORIZATION];

    return token.size > size && memcmp(token.data, bearer, size) == 0
               ? kv_slice_of(token.data + size, token.size - size)
               : token;
}

static bool is_text(struct kv_slice value, const char *text)
{
    return kv_slice_equal(value, kv_slice_str(text));
}

static void begin(struct kv_http2_stream *stream, const struct kv_http2_head *head)
{
    const struct kv_slice timeout = head->fields[KV_HTTP2_GRPC_TIMEOUT];
    const struct kv_slice encoding = head->fields[KV_HTTP2_GRPC_ENCODING];
    struct kv_rpc_options options = {.token = token_of(head),
                                     .needs_leader =
                                         is_text(head->fields[KV_HTTP2_HAS_LEADER], "true"),
                                     .ops = &rpc_ops,
                                     .owner = stream};
    struct kv_error error;

    if (!is_text(head->fields[KV_HTTP2_METHOD], "POST")) {
        kv_http2_stream_refuse(stream, "405");
    } else if (!(options.method = kv_etcd_method_find(head->fields[KV_HTTP2_PATH], &error))) {
        send_status(stream, KV_GRPC_UNIMPLEMENTED, error.message);
    } else if (encoding.size > 0 && !is_text(encoding, "identity")) {
        send_status(stream,
                    KV_GRPC_UNIMPLEMENTED,
                    "grpc: Decompressor is not installed for this grpc-encoding");
    } else if (timeout.data && !read_timeout(timeout, &options.timeout_ms)) {
        send_status(stream, KV_GRPC_INTERNAL, "malformed grpc-timeout");
    } else if (timeout.data && options.timeout_ms == 0) {
        send_status(stream, KV_GRPC_DEADLINE_EXCEEDED, KV_RPC_DEADLINE_TEXT);
    } else if (!(stream->state = kv_etcd_open_call(&stream->http2->exchanges.calls, &options))) {
        send_status(stream, KV_GRPC_RESOURCE_EXHAUSTED, "kvd: the node has no memory for a call");
    } else {
        stream->expects_data = !options.method->takes_stream;
    }
}

/* ---------------------------------------------------------------- messages */

/* Returns the size of a message with its prefix. 0: it is refused, and the call has ended. */
static size_t check_prefix(struct kv_rpc *rpc, const uint8_t *prefix)
{
    const size_t max_bytes = kv_rpc_message_bytes_max(rpc);
    const size_t size = kv_get_u32_be(prefix + 1);
    char text[128];

    if (prefix[0] != 0) {
        kv_rpc_fail(
            rpc, KV_GRPC_INTERNAL, "grpc: compressed flag set with identity or empty encoding");
        return 0;
    }
    if (size > max_bytes) {
        (void)snprintf(text,
                       sizeof text,
                       "grpc: received message larger than max (%zu vs. %zu)",
                       size,
                       max_bytes);
        kv_rpc_fail(rpc, KV_GRPC_RESOURCE_EXHAUSTED, text);
        return 0;
    }
    return PREFIX_BYTES + size;
}

/* Takes a part of a message, or a whole one. Returns how many bytes that is. */
static size_t take_some(struct kv_http2_stream *stream, struct kv_slice bytes)
{
    struct kv_rpc *rpc = stream->state;
    const struct kv_buf *half = &stream->in;
    const struct kv_slice front = half->size > 0 ? kv_slice_of(half->data, half->size) : bytes;
    size_t whole = front.size >= PREFIX_BYTES ? check_prefix(rpc, front.data) : PREFIX_BYTES;
    const size_t size = whole - half->size < bytes.size ? whole - half->size : bytes.size;

    if (whole == 0) {
        return bytes.size;
    }
    if (half->size == 0 && size == whole) {
        stream->expects_data = false;
        kv_rpc_message(rpc, kv_slice_of(bytes.data + PREFIX_BYTES, size - PREFIX_BYTES));
        return size;
    }
    if (kv_http2_gather(stream, kv_slice_of(bytes.data, size)) != 0) {
        kv_rpc_fail(rpc,
                    KV_GRPC_RESOURCE_EXHAUSTED,
                    "kvd: the connection has too many bytes of incomplete messages");
        return bytes.size;
    }
    if (half->size == PREFIX_BYTES) {
        whole = check_prefix(rpc, half->data);
    }
    stream->expects_data = half->size != whole;
    if (half->size == whole) {
        kv_rpc_message(rpc, kv_slice_of(half->data + PREFIX_BYTES, whole - PREFIX_BYTES));
        kv_http2_drop_gathered(stream, false);
    }
    return size;
}

static void take_data(struct kv_http2_stream *stream, struct kv_slice bytes)
{
    while (bytes.size > 0 && !stream->is_finished) {
        const size_t size = take_some(stream, bytes);

        bytes = kv_slice_of(bytes.data + size, bytes.size - size);
    }
    if (stream->is_finished) {
        kv_http2_drop_gathered(stream, true);
    }
}

static void half_close(struct kv_http2_stream *stream)
{
    if (stream->in.size > 0) {
        kv_rpc_fail(stream->state, KV_GRPC_INTERNAL, "grpc: the stream ends within a message");
    } else {
        kv_rpc_half_close(stream->state);
    }
}

static void on_sent(struct kv_http2_stream *stream, size_t bytes)
{
    kv_rpc_sent(stream->state, bytes);
}

static void close_call(struct kv_http2_stream *stream)
{
    kv_rpc_close(stream->state);
}

const struct kv_http2_handler kv_grpc_handler = {
    .claims = claims,
    .begin = begin,
    .data = take_data,
    .half_close = half_close,
    .sent = on_sent,
    .close = close_call,
};
