/* An exchange that is a call: its body becomes packed requests, and the responses become JSON. */
#include "server/api/admin/http_login.h"
#include "server/api/etcd/api.h"
#include "server/api/etcd/gateway_internal.h"
#include "server/api/etcd/services/json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ERROR_BYTES_MAX = 64 * 1024, SIZE_BYTES = 4 };

/* ---------------------------------------------------------------- out */

static void drop_body(struct kv_exchange *exchange)
{
    if (exchange->body.data && kv_exchange_has_secret(exchange)) {
        kv_crypto_cleanse(exchange->body.data, exchange->body.size);
    }
    exchange->gateway->body_bytes -= exchange->body.capacity;
    kv_buf_deinit(&exchange->body);
}

static void finish(struct kv_exchange *exchange, int status)
{
    exchange->is_finished = true;
    drop_body(exchange);
    exchange->ops->finish(exchange->owner, status != 0);
}

void kv_exchange_answer(struct kv_exchange *exchange, const struct kv_http_answer *answer)
{
    finish(exchange, exchange->ops->answer(exchange->owner, answer));
}

void kv_exchange_answer_text(struct kv_exchange *exchange,
                             unsigned code,
                             const char *fields,
                             const char *text)
{
    char line[KV_ERROR_MESSAGE_SIZE + 2];

    (void)snprintf(line, sizeof line, "%s\n", text);
    kv_exchange_answer(
        exchange,
        &(struct kv_http_answer){
            .code = code, .type = KV_HTTP_TYPE_TEXT, .fields = fields, .body = kv_slice_str(line)});
}

static bool is_stream(const struct kv_exchange *exchange)
{
    return exchange->method && exchange->method->gives_stream && !exchange->is_refused;
}

/* Queues one object: the answer, or the next of a stream. The first one has the status code. */
static int put(struct kv_exchange *exchange, enum kv_grpc_code code, struct kv_buf *json)
{
    const struct kv_slice object = kv_slice_of(json->data, json->size);
    int status = 0;

    if (!exchange->has_answer) {
        const struct kv_http_answer answer = {
            .code = kv_etcd_http_code(code),
            .type = KV_HTTP_TYPE_JSON,
            .body = is_stream(exchange) ? kv_slice_of(NULL, 0) : object,
            .large = exchange->large ? json : NULL,
            .is_stream = is_stream(exchange),
        };

        status = exchange->ops->answer(exchange->owner, &answer);
        exchange->has_answer = status == 0;
    }
    if (status == 0 && is_stream(exchange) && object.size > 0) {
        status = exchange->ops->chunk(exchange->owner, object);
    }
    return status;
}

/* NULL: no memory. */
static ProtobufCMessage *unpack(const struct kv_exchange *exchange,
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
    struct kv_exchange *exchange = owner;
    const size_t size = kv_call_after_headroom(packed).size;
    const int status = kv_large_json_begin(exchange, packed);

    /* The JSON has at least as many bytes. */
    exchange->unsent_bytes += status == 0 ? size : 0;
    return status == 0 ? (int64_t)size : status;
}

static int64_t copy_large(struct kv_exchange *exchange, struct kv_slice response)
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

static int64_t on_send(void *owner, struct kv_slice head, struct kv_slice rest)
{
    struct kv_exchange *exchange = owner;
    const ProtobufCMessage *response;
    struct kv_arena arena;
    struct kv_buf json;
    int64_t result;

    if (head.size > KV_NET_WRITE_BYTES && rest.size == 0 && !is_stream(exchange)) {
        return copy_large(exchange, head);
    }
    kv_arena_init_small(&arena, KV_CALL_KEPT_BYTES_MAX, 4 * KV_KIB);
    kv_buf_init(&json, KV_GATEWAY_ANSWER_BYTES_MAX);
    response = unpack(exchange, &arena, head, rest);
    result = response ? kv_etcd_json_write(&json, response, is_stream(exchange)) : KV_NO_MEMORY;
    kv_arena_deinit(&arena);
    if (result == 0) {
        result = put(exchange, KV_GRPC_OK, &json);
    }
    if (result == 0) {
        exchange->unsent_bytes += json.size;
        result = (int64_t)json.size;
    }
    kv_buf_deinit(&json);
    return result;
}

static void on_end(void *owner, unsigned code, const char *text)
{
    struct kv_exchange *exchange = owner;
    struct kv_buf json;
    int status = 0;

    if (exchange->large) {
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
    finish(exchange, status);
}

void kv_exchange_answer_large(struct kv_exchange *exchange, struct kv_buf *json)
{
    const bool is_queued = json && put(exchange, KV_GRPC_OK, json) == 0;

    kv_large_json_end(exchange);
    on_end(exchange,
           is_queued ? KV_GRPC_OK : KV_GRPC_RESOURCE_EXHAUSTED,
           "kvd: the call has run, but its response is lost: it is too large as JSON");
}

/* ---------------------------------------------------------------- in */

static void refuse_body(struct kv_exchange *exchange, const struct kv_error *error)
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
pack_all(const struct kv_exchange *exchange, struct kv_buf *to, struct kv_error *ret_error)
{
    const struct kv_call_method *method = exchange->method;
    const size_t n_max = method->takes_stream ? KV_GATEWAY_MESSAGES_MAX : 1;
    struct kv_etcd_json json = {.text = kv_slice_of(exchange->body.data, exchange->body.size)};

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

void kv_exchange_data(struct kv_exchange *exchange, struct kv_slice data)
{
    struct kv_gateway *gateway = exchange->gateway;
    const size_t capacity_before = exchange->body.capacity;
    int status;

    if (!exchange->rpc || exchange->is_finished) {
        return;
    }
    /* Base64 needs a third more, and the names of the fields need some. */
    status = exchange->body.size + data.size <= kv_rpc_message_bytes_max(exchange->rpc) / 2 * 3
                 ? kv_buf_append(&exchange->body, data.data, data.size)
                 : KV_TOO_LARGE;
    gateway->body_bytes += exchange->body.capacity - capacity_before;
    if (status == 0 && gateway->body_bytes > KV_HTTP2_HALF_BYTES_MAX) {
        status = KV_BUSY;
    }
    if (status != 0) {
        refuse_body(exchange, &(struct kv_error){.status = status});
    }
}

/* A body is all or nothing: the call gets no request unless each one is well-formed. */
void kv_exchange_data_end(struct kv_exchange *exchange)
{
    struct kv_error error;
    struct kv_buf packed;

    if (!exchange->rpc || exchange->is_finished) {
        return;
    }
    kv_buf_init(&packed, KV_GATEWAY_BODY_BYTES_MAX);
    if (pack_all(exchange, &packed, &error) != 0) {
        refuse_body(exchange, &error);
    }
    drop_body(exchange);
    for (size_t at = 0; at < packed.size && !exchange->is_finished;) {
        const size_t size = kv_get_u32(packed.data + at);

        if (size > kv_rpc_message_bytes_max(exchange->rpc)) {
            refuse_body(exchange, &(struct kv_error){.status = KV_TOO_LARGE});
        } else {
            kv_rpc_message(exchange->rpc, kv_slice_of(packed.data + at + SIZE_BYTES, size));
        }
        at += SIZE_BYTES + size;
    }
    if (!exchange->is_finished) {
        kv_rpc_half_close(exchange->rpc);
    }
    if (packed.data && kv_exchange_has_secret(exchange)) {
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
static bool begin_call(struct kv_exchange *exchange, const struct kv_http_request *head)
{
    static const struct kv_rpc_ops ops = {
        .send = on_send, .send_large = on_send_large, .end = on_end};

    exchange->rpc =
        kv_etcd_open_call(exchange->gateway->calls,
                          &(struct kv_rpc_options){.method = exchange->method,
                                                   .token = kv_http_token_of(head->authorization),
                                                   .needs_leader = head->needs_leader,
                                                   .ops = &ops,
                                                   .owner = exchange});
    kv_buf_init(&exchange->body, KV_GATEWAY_BODY_BYTES_MAX);
    if (exchange->rpc && !exchange->is_finished &&
        head->body.left_bytes > KV_GATEWAY_BODY_BYTES_MAX) {
        refuse_body(exchange, &(struct kv_error){.status = KV_TOO_LARGE});
    }
    return exchange->rpc != NULL;
}

void kv_gateway_init(struct kv_gateway *gateway, struct kv_calls *calls)
{
    *gateway = (struct kv_gateway){.calls = calls};
    calls->conn->gateway = gateway;
}

struct kv_exchange *kv_exchange_open(struct kv_gateway *gateway,
                                     const struct kv_http_request *head,
                                     const struct kv_exchange_ops *ops,
                                     void *owner)
{
    struct kv_exchange *exchange = calloc(1, sizeof *exchange);

    if (!exchange) {
        return NULL;
    }
    *exchange = (struct kv_exchange){.gateway = gateway, .ops = ops, .owner = owner};
    /* Without users, any web page could write here through the browser of its visitor. */
    if (head->has_origin) {
        on_end(exchange,
               KV_GRPC_PERMISSION_DENIED,
               "requests of web pages are refused: this one has the header Origin");
        return exchange;
    }
    if (kv_exchange_serve_page(exchange, head)) {
        return exchange;
    }
    exchange->method = method_of(head->path);
    if (!exchange->method) {
        kv_exchange_answer_text(exchange, 404, NULL, "Not Found");
    } else if (!kv_slice_equal(head->method, kv_slice_str("POST"))) {
        kv_exchange_answer_text(exchange, 405, "Allow: POST\r\n", "Method Not Allowed");
    } else if (!begin_call(exchange, head)) {
        free(exchange);
        return NULL;
    }
    return exchange;
}

void kv_exchange_sent(struct kv_exchange *exchange, size_t bytes)
{
    const size_t counted = bytes < exchange->unsent_bytes ? bytes : exchange->unsent_bytes;

    if (counted > 0) {
        exchange->unsent_bytes -= counted;
        kv_rpc_sent(exchange->rpc, counted);
    }
}

bool kv_exchange_has_secret(const struct kv_exchange *exchange)
{
    return exchange->method && exchange->method->has_secret;
}

bool kv_exchange_is_endless(const struct kv_exchange *exchange)
{
    const struct kv_call_method *method = exchange->method;

    return method &&
           (method->waits || method->response == &etcd__watch_response__descriptor ||
            (method->gives_stream && method->response == &etcd__leader_response__descriptor));
}

void kv_exchange_close(struct kv_exchange *exchange)
{
    if (!exchange) {
        return;
    }
    kv_large_json_end(exchange);
    kv_rpc_close(exchange->rpc);
    kv_exchange_forget_page(exchange);
    drop_body(exchange);
    free(exchange);
}
