/* An exchange that is a call: its body becomes packed requests, and the responses become JSON. */
#include "server/api/etcd/gateway.h"
#include "proto/unpack.h"
#include "server/api/etcd/services/json.h"
#include "server/net/http/http_login.h"

#include <string.h>

enum { ERROR_BYTES_MAX = 64 * 1024, SIZE_BYTES = 4 };

/* ---------------------------------------------------------------- out */

static bool is_stream(const struct kv_gateway *exchange)
{
    return exchange->method && exchange->method->gives_stream && !exchange->is_refused;
}

/* Queues one object: the answer, or the next of a stream. The first one has the status code. */
static int put(struct kv_gateway *exchange, enum kv_grpc_code code, struct kv_buf *json)
{
    const struct kv_slice object = kv_slice_of(json->data, json->size);
    const bool has_chunks = is_stream(exchange) || exchange->parts.has_begun;
    int status = 0;

    if (!exchange->has_answer) {
        const struct kv_http_answer answer = {
            .code = kv_etcd_http_code(code),
            .type = KV_HTTP_TYPE_JSON,
            .body = has_chunks ? kv_slice_of(NULL, 0) : object,
            .large = exchange->large ? json : NULL,
            .is_stream = has_chunks,
        };

        status = exchange->base.ops->answer(exchange->base.owner, &answer);
        exchange->has_answer = status == 0;
    }
    if (status == 0 && has_chunks && object.size > 0) {
        status = exchange->base.ops->chunk(exchange->base.owner, object);
    }
    return status;
}

/* NULL: no memory. */
static ProtobufCMessage *unpack(const struct kv_gateway *exchange,
                                struct kv_arena *arena,
                                struct kv_slice head,
                                struct kv_slice rest)
{
    struct kv_slice packed = head.size > 0 ? head : rest;
    ProtobufCAllocator allocator;

    if (head.size > 0 && rest.size > 0) {
        uint8_t *joined = kv_arena_alloc(arena, head.size + rest.size);

        if (!joined) {
            return NULL;
        }
        memcpy(joined, head.data, head.size);
        memcpy(joined + head.size, rest.data, rest.size);
        packed = kv_slice_of(joined, head.size + rest.size);
    }
    kv_arena_protobuf_allocator(arena, &allocator);
    return protobuf_c_message_unpack(
        exchange->method->response, &allocator, packed.size, packed.data);
}

static int64_t on_send_large(void *owner, struct kv_buf *packed)
{
    struct kv_gateway *exchange = owner;
    const size_t size = kv_call_after_headroom(packed).size;
    const int status = kv_large_json_begin(exchange, packed);

    /* The JSON has at least as many bytes. */
    exchange->unsent_bytes += status == 0 ? size : 0;
    return status == 0 ? (int64_t)size : status;
}

static int64_t copy_large(struct kv_gateway *exchange, struct kv_slice response)
{
    const size_t size = KV_CALL_HEADROOM_BYTES + response.size;
    int64_t result = KV_NO_MEMORY;
    struct kv_buf packed;

    kv_buf_init(&packed, size);
    if (kv_buf_reserve(&packed, size)) {
        memcpy(packed.data + KV_CALL_HEADROOM_BYTES, response.data, response.size);
        packed.size = size;
        result = on_send_large(exchange, &packed);
    }
    kv_buf_deinit(&packed);
    return result;
}

/* Queues and frees the JSON, which was written with this status. Returns as kv_rpc_ops.send. */
static int64_t send_json(struct kv_gateway *exchange, int status, struct kv_buf *json)
{
    const size_t size = json->size;

    status = status == 0 ? put(exchange, KV_GRPC_OK, json) : status;
    exchange->unsent_bytes += status == 0 ? size : 0;
    kv_buf_deinit(json);
    return status == 0 ? (int64_t)size : status;
}

/* Only Range sends parts. */
static int64_t on_send_part(void *owner, struct kv_slice packed, size_t left_bytes)
{
    struct kv_gateway *exchange = owner;
    const Etcd__RangeResponse *part;
    struct kv_arena arena;
    struct kv_buf json;
    int status;

    kv_arena_init(&arena, KV_CALL_KEPT_BYTES_MAX);
    kv_buf_init(&json, KV_HTTP_ANSWER_BYTES_MAX);
    part = kv_proto_unpack_in(&arena, &etcd__range_response__descriptor, packed);
    status = part ? kv_etcd_json_write_part(&json, &exchange->parts, part, left_bytes == 0)
                  : KV_NO_MEMORY;
    kv_arena_deinit(&arena);
    return send_json(exchange, status, &json);
}

static int64_t on_send(void *owner, struct kv_slice head, struct kv_slice rest)
{
    struct kv_gateway *exchange = owner;
    const ProtobufCMessage *response;
    struct kv_arena arena;
    struct kv_buf json;
    int status;

    if (head.size > KV_NET_WRITE_BYTES && rest.size == 0 && !is_stream(exchange)) {
        return copy_large(exchange, head);
    }
    kv_arena_init_small(&arena, KV_CALL_KEPT_BYTES_MAX, 4 * KV_KIB);
    kv_buf_init(&json, KV_HTTP_ANSWER_BYTES_MAX);
    response = unpack(exchange, &arena, head, rest);
    status = response ? kv_etcd_json_write(&json, response, is_stream(exchange)) : KV_NO_MEMORY;
    kv_arena_deinit(&arena);
    return send_json(exchange, status, &json);
}

static void on_end(void *owner, unsigned code, const char *text)
{
    struct kv_gateway *exchange = owner;
    struct kv_buf json;
    int status = 0;

    if (exchange->large) {
        return;
    }
    /* After the status 200, only a broken body can show an error. */
    if (exchange->parts.has_begun) {
        kv_exchange_finish(&exchange->base, code == KV_GRPC_OK ? 0 : KV_BUSY);
        return;
    }
    kv_buf_init(&json, ERROR_BYTES_MAX);
    if (code != KV_GRPC_OK) {
        status = kv_etcd_json_write_error(&json, code, text, is_stream(exchange));
    }
    if (status == 0) {
        status = put(exchange, code, &json);
    }
    kv_buf_deinit(&json);
    kv_exchange_finish(&exchange->base, status);
}

void kv_gateway_answer_large(struct kv_gateway *exchange, struct kv_buf *json)
{
    const bool is_queued = json && put(exchange, KV_GRPC_OK, json) == 0;

    kv_large_json_end(exchange);
    on_end(exchange,
           is_queued ? KV_GRPC_OK : KV_GRPC_RESOURCE_EXHAUSTED,
           "kvd: the call has run, but its response is lost: it is too large as JSON");
}

/* ---------------------------------------------------------------- in */

static void refuse_body(struct kv_gateway *exchange, const struct kv_error *error)
{
    const struct kv_call_status refusal =
        error->status == KV_INVALID
            ? (struct kv_call_status){KV_GRPC_INVALID_ARGUMENT, error->message}
            : kv_etcd_status(error->status == KV_TOO_LARGE ? KV_ETCD_TOO_LARGE
                                                           : KV_ETCD_TOO_MANY_REQUESTS);

    exchange->is_refused = !exchange->has_answer;
    kv_rpc_fail(exchange->rpc, refusal.code, refusal.text);
}

/* Packs the objects of the body, each after its size. */
static int
pack_all(const struct kv_gateway *exchange, struct kv_buf *to, struct kv_error *ret_error)
{
    const struct kv_call_method *method = exchange->method;
    const size_t n_max = method->takes_stream ? KV_GATEWAY_MESSAGES_MAX : 1;
    struct kv_etcd_json json = {
        .text = kv_slice_of(exchange->base.body.data, exchange->base.body.size)};

    for (size_t n = 0; json.at < json.text.size || (n == 0 && !method->takes_stream); n++) {
        const size_t start = to->size + SIZE_BYTES;
        int status;

        if (n == n_max) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "invalid JSON at byte %zu: expected the end, since %s takes at "
                                "most %zu object%s",
                                json.at,
                                method->name,
                                n_max,
                                n_max == 1 ? "" : "s");
        }
        if (!kv_buf_reserve(to, SIZE_BYTES)) {
            return kv_error_set(ret_error, KV_TOO_LARGE, "the request is too large");
        }
        to->size = start;
        status = kv_etcd_json_read(&json, method->request, to, ret_error);
        if (status != 0) {
            return status;
        }
        kv_put_u32(to->data + start - SIZE_BYTES, (uint32_t)(to->size - start));
    }
    return 0;
}

static void take_data(struct kv_exchange *base, struct kv_slice data)
{
    struct kv_gateway *exchange = (struct kv_gateway *)base;
    /* Base64 needs a third more, and the names of the fields need some. */
    const int status =
        exchange->rpc
            ? kv_exchange_gather(base, data, kv_rpc_message_bytes_max(exchange->rpc) / 2 * 3)
            : 0;

    if (status != 0) {
        refuse_body(exchange, &(struct kv_error){.status = status});
    }
}

/* A body is all or nothing: the call gets no request unless each one is well-formed. */
static void end_data(struct kv_exchange *base)
{
    struct kv_gateway *exchange = (struct kv_gateway *)base;
    struct kv_error error;
    struct kv_buf packed;

    if (!exchange->rpc) {
        return;
    }
    kv_buf_init(&packed, KV_HTTP_BODY_BYTES_MAX);
    if (pack_all(exchange, &packed, &error) != 0) {
        refuse_body(exchange, &error);
    }
    kv_exchange_drop_body(base);
    for (size_t at = 0; at < packed.size && !exchange->base.is_finished;) {
        const size_t size = kv_get_u32(packed.data + at);

        if (size > kv_rpc_message_bytes_max(exchange->rpc)) {
            refuse_body(exchange, &(struct kv_error){.status = KV_TOO_LARGE});
        } else {
            kv_rpc_message(exchange->rpc, kv_slice_of(packed.data + at + SIZE_BYTES, size));
        }
        at += SIZE_BYTES + size;
    }
    if (!exchange->base.is_finished) {
        kv_rpc_half_close(exchange->rpc);
    }
    if (packed.data && exchange->base.has_secret) {
        kv_crypto_cleanse(packed.data, packed.capacity);
    }
    kv_buf_deinit(&packed);
}

/* ---------------------------------------------------------------- life */

static const struct kv_call_method *method_of(struct kv_slice path)
{
    static const char *const prefixes[] = {"/v3/", "/v3beta/", "/v3alpha/"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const size_t size = strlen(prefixes[i]);

        if (path.size > size && memcmp(path.data, prefixes[i], size) == 0) {
            return kv_etcd_method_of_gateway(kv_slice_of(path.data + size, path.size - size));
        }
    }
    return NULL;
}

/* The call begins before the body, so that a client without a login cannot make the node hold one.
 * False: no memory. */
static bool begin_call(struct kv_gateway *exchange, const struct kv_http_request *head)
{
    static const struct kv_rpc_ops ops = {
        .send = on_send, .send_large = on_send_large, .send_part = on_send_part, .end = on_end};
    const struct kv_call_method *method = exchange->method;

    exchange->base.is_endless =
        method->waits || method->response == &etcd__watch_response__descriptor ||
        (method->gives_stream && method->response == &etcd__leader_response__descriptor);
    exchange->rpc =
        kv_etcd_open_call(exchange->base.conn->calls,
                          &(struct kv_rpc_options){.method = exchange->method,
                                                   .token = kv_http_token_of(head->authorization),
                                                   .needs_leader = head->needs_leader,
                                                   .ops = &ops,
                                                   .owner = exchange});
    if (exchange->rpc && !exchange->base.is_finished &&
        head->body.left_bytes > KV_HTTP_BODY_BYTES_MAX) {
        refuse_body(exchange, &(struct kv_error){.status = KV_TOO_LARGE});
    }
    return exchange->rpc != NULL;
}

static bool begin(struct kv_exchange *base, const struct kv_http_request *head)
{
    struct kv_gateway *exchange = (struct kv_gateway *)base;

    /* Without users, any web page could write here through the browser of its visitor. */
    if (head->has_origin) {
        on_end(exchange, KV_GRPC_PERMISSION_DENIED, KV_HTTP_ORIGIN_TEXT);
        return true;
    }
    if (kv_gateway_serve_page(exchange, head)) {
        return true;
    }
    exchange->method = method_of(head->path);
    base->has_secret = exchange->method && exchange->method->has_secret;
    if (!exchange->method) {
        kv_exchange_answer_text(base, 404, NULL, "Not Found");
    } else if (!kv_slice_equal(head->method, kv_slice_str("POST"))) {
        kv_exchange_answer_text(base, 405, "Allow: POST\r\n", "Method Not Allowed");
    } else {
        return begin_call(exchange, head);
    }
    return true;
}

static void on_sent(struct kv_exchange *base, size_t bytes)
{
    struct kv_gateway *exchange = (struct kv_gateway *)base;
    const size_t counted = bytes < exchange->unsent_bytes ? bytes : exchange->unsent_bytes;

    if (counted > 0) {
        exchange->unsent_bytes -= counted;
        kv_rpc_sent(exchange->rpc, counted);
    }
}

static void close_exchange(struct kv_exchange *base)
{
    struct kv_gateway *exchange = (struct kv_gateway *)base;

    kv_large_json_end(exchange);
    kv_rpc_close(exchange->rpc);
    kv_gateway_forget_page(exchange);
}

/* It claims every request, so it is the last route. */
const struct kv_http_route kv_gateway_route = {
    .checks_origin = true,
    .exchange_bytes = sizeof(struct kv_gateway),
    .begin = begin,
    .data = take_data,
    .data_end = end_data,
    .sent = on_sent,
    .close = close_exchange,
};
