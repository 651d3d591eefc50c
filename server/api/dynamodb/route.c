/* An exchange that is a call of DynamoDB: the operation is named in the head, and both bodies are
 * JSON. */
#include "common/format.h"
#include "common/text/number.h"
#include "server/api/dynamodb/api.h"
#include "server/config/config.h"
#include "server/net/auth/access_key.h"
#include "server/net/auth/token.h"
#include "server/net/metrics/metrics.h"

#include <isa-l/crc.h>
#include <string.h>
#include <strings.h>

#define TARGET_START "DynamoDB_20120810."
#define STREAMS_TARGET_START "DynamoDBStreams_20120810."
#define DEFAULT_REGION "us-east-1"

enum {
    /* SDKs read no answer until they have sent their body. So a refusal waits for the end of a body
     * of up to this size, which is discarded. */
    DISCARDED_BYTES_MAX = 4 * KV_DYNAMO_REQUEST_BYTES_MAX,
    REFUSAL_BYTES_MAX = 8 * KV_ERROR_MESSAGE_SIZE, /* an escape has six bytes */
};

struct exchange {
    struct kv_exchange base; /* first */
    struct kv_dynamo_thread *thread;
    struct kv_dynamo_origin origin;
    struct kv_rpc *rpc;
    struct kv_dynamo_signature *signature; /* NULL: none is checked */
    size_t received_bytes;
    bool has_request; /* the body has ended */
    enum kv_dynamo_error refusal;
    char message[KV_ERROR_MESSAGE_SIZE]; /* of the refusal */
};

/* ---------------------------------------------------------------- out */

/* large: as in struct kv_http_answer. */
static void answer(struct exchange *exchange,
                   enum kv_dynamo_error error,
                   struct kv_slice json,
                   struct kv_buf *large)
{
    struct kv_dynamo_thread *thread = exchange->thread;
    char fields[128];
    char *end = stpcpy(fields, "x-amzn-RequestId: ");

    thread->request_id[1]++;
    kv_hex_write((const uint8_t *)thread->request_id, sizeof thread->request_id, end);
    end = stpcpy(end + 2 * sizeof thread->request_id, "\r\nx-amz-crc32: ");
    stpcpy(end + kv_int64_format(crc32_gzip_refl(0, json.data, json.size), end), "\r\n");
    kv_stats_add(&thread->answers[error], 1);
    kv_exchange_answer(&exchange->base,
                       &(struct kv_http_answer){.code = kv_dynamo_error_status(error),
                                                .type = "application/x-amz-json-1.0",
                                                .fields = fields,
                                                .body = json,
                                                .large = large});
}

static void send_refusal(struct exchange *exchange)
{
    struct kv_buf json;
    struct kv_json_writer writer = {.to = &json, .escapes = KV_JSON_MINIMAL};

    kv_buf_init(&json, REFUSAL_BYTES_MAX);
    kv_json_begin_object(&writer, NULL);
    kv_dynamo_error_write(&writer, exchange->refusal, exchange->message);
    kv_json_end_object(&writer);
    if (writer.status == 0) {
        answer(exchange, exchange->refusal, kv_buf_slice(&json), NULL);
    } else {
        kv_exchange_finish(&exchange->base, writer.status);
    }
    kv_buf_deinit(&json);
}

static bool is_refused(const struct exchange *exchange)
{
    return exchange->refusal != KV_DYNAMO_OK;
}

/* The first refusal stays, and is sent when the body has ended. */
KV_PRINTF(3, 4)
static void refuse(struct exchange *exchange, enum kv_dynamo_error error, const char *format, ...)
{
    va_list arguments;

    if (is_refused(exchange) || exchange->base.is_finished) {
        return;
    }
    exchange->refusal = error;
    va_start(arguments, format);
    kv_vformat(exchange->message, sizeof exchange->message, format, arguments);
    va_end(arguments);
    kv_exchange_drop_body(&exchange->base);
    if (exchange->has_request) {
        send_refusal(exchange);
    }
}

static int64_t on_response(void *owner, struct kv_buf *response)
{
    const struct kv_slice json = kv_call_after_headroom(response);

    answer(owner, response->data[0], json, json.size >= KV_NET_LARGE_BYTES ? response : NULL);
    return (int64_t)json.size;
}

/* ---------------------------------------------------------------- the driver's ends */

static struct kv_call_status status_of(Kv__Code code, const char *message)
{
    switch (code) {
    case KV__CODE__UNAUTHENTICATED:
        return (struct kv_call_status){KV_GRPC_UNAUTHENTICATED, message};
    case KV__CODE__INVALID:
        return (struct kv_call_status){KV_GRPC_INVALID_ARGUMENT, message};
    case KV__CODE__BUSY:
        return (struct kv_call_status){KV_GRPC_ABORTED, message};
    case KV__CODE__NO_LEADER:
    case KV__CODE__SHUTTING_DOWN:
        return (struct kv_call_status){KV_GRPC_UNAVAILABLE, message};
    default:
        return (struct kv_call_status){KV_GRPC_INTERNAL, message};
    }
}

static struct kv_call_status without_login(void)
{
    return (struct kv_call_status){
        KV_GRPC_FAILED_PRECONDITION,
        "This cluster has users: sign the request with a key of kvctl user access-key"};
}

/* Only the status 500 says that a write may have been done. So it stands for every end that the
 * driver gives a running call, such as RESOURCE_EXHAUSTED for a lost response. */
static enum kv_dynamo_error error_of(const struct exchange *exchange, unsigned code)
{
    switch (code) {
    case KV_GRPC_FAILED_PRECONDITION:
        return KV_DYNAMO_NO_SIGNATURE;
    case KV_GRPC_UNAUTHENTICATED:
        return KV_DYNAMO_UNKNOWN_CLIENT;
    case KV_GRPC_INVALID_ARGUMENT:
        return KV_DYNAMO_INVALID_SIGNATURE;
    case KV_GRPC_PERMISSION_DENIED:
        return KV_DYNAMO_DENIED;
    case KV_GRPC_ABORTED:
        return KV_DYNAMO_THROTTLING;
    case KV_GRPC_UNAVAILABLE:
        return exchange->has_request ? KV_DYNAMO_INTERNAL : KV_DYNAMO_UNAVAILABLE;
    default:
        return KV_DYNAMO_INTERNAL;
    }
}

/* A call that ends with KV_GRPC_OK has finished the exchange by its response. */
static void on_end(void *owner, unsigned code, const char *text)
{
    refuse(owner, error_of(owner, code), "%s", text);
}

/* ---------------------------------------------------------------- the signature */

/* False: the request is refused. While users are on trial, a malformed signature counts as none. */
static bool begin_signature(struct exchange *exchange,
                            const struct kv_http_request *head,
                            const struct kv_dynamo_authorization *parts)
{
    struct kv_conn *conn = exchange->base.conn;
    const Kv__AuthMode mode = conn->thread->login.directory->mode;
    struct kv_error error;
    int status;

    if (mode == KV__AUTH_MODE__AUTH_OFF || head->authorization.size == 0) {
        return true;
    }
    status = kv_dynamo_signature_open(head, parts, time(NULL), &exchange->signature, &error);
    if (status == KV_NO_MEMORY) {
        refuse(exchange, KV_DYNAMO_THROTTLING, "%s", error.message);
    } else if (status != 0 && mode == KV__AUTH_MODE__AUTH_ON) {
        kv_usage_login(conn, KV_AUDIT_UNKNOWN_USER, KV_ACCESS_KEY_METHOD, KV_UNAUTHENTICATED);
        refuse(exchange, KV_DYNAMO_INCOMPLETE_SIGNATURE, "%s", error.message);
    }
    return !is_refused(exchange);
}

static int verify(void *owner, uint64_t identity, struct kv_error *ret_error)
{
    const struct exchange *exchange = owner;

    return kv_dynamo_signature_verify(exchange->signature,
                                      &exchange->thread->keys,
                                      exchange->base.conn->thread->login.directory,
                                      identity,
                                      ret_error);
}

/* ---------------------------------------------------------------- the body */

static void refuse_size(struct exchange *exchange)
{
    refuse(exchange,
           KV_DYNAMO_VALIDATION,
           "The request exceeds the limit of %d bytes",
           KV_DYNAMO_REQUEST_BYTES_MAX);
}

/* A buffer grows by doubling. */
static bool may_hold(const struct kv_buf *body, size_t size)
{
    return size <= body->capacity || kv_dynamo_may_grow(body->capacity, 2 * size);
}

static void take_data(struct kv_exchange *base, struct kv_slice data)
{
    struct exchange *exchange = (struct exchange *)base;

    exchange->received_bytes += data.size;
    if (is_refused(exchange)) {
        if (exchange->received_bytes > DISCARDED_BYTES_MAX) {
            send_refusal(exchange);
        }
    } else if (exchange->received_bytes > KV_DYNAMO_REQUEST_BYTES_MAX) {
        refuse_size(exchange);
    } else if (!may_hold(&base->body, exchange->received_bytes) ||
               kv_exchange_gather(base, data, kv_rpc_message_bytes_max(exchange->rpc)) != 0) {
        refuse(exchange, KV_DYNAMO_THROTTLING, "The node cannot hold this request now: try again");
    } else if (exchange->signature) {
        kv_dynamo_signature_add(exchange->signature, data);
    }
}

static void end_data(struct kv_exchange *base)
{
    struct exchange *exchange = (struct exchange *)base;
    struct kv_buf body = kv_exchange_take_body(base);

    exchange->has_request = true;
    if (is_refused(exchange)) {
        send_refusal(exchange);
    } else {
        kv_rpc_message(exchange->rpc, kv_buf_slice(&body));
    }
    kv_buf_deinit(&body);
}

/* ---------------------------------------------------------------- the health check */

static bool is_health_check(const struct kv_http_request *head)
{
    return kv_slice_equal(head->method, kv_slice_str("GET")) ||
           kv_slice_equal(head->method, kv_slice_str("HEAD"));
}

static bool can_serve(struct kv_net_thread *thread)
{
    const struct kv_node_status *status = kv_net_thread_status(thread);

    return *kv_page_unhealthy(status) == '\0' &&
           status->machine_version >= KV_DYNAMO_MACHINE_VERSION_MIN &&
           kv_net_thread_serves_home(thread, thread->server->options.config->dynamodb_prefix);
}

/* Needs no login, so it gives no reason. A load balancer then avoids a node that would refuse each
 * request. */
static void answer_health(struct kv_exchange *base, const struct kv_http_request *head)
{
    const bool is_healthy = can_serve(base->conn->thread);
    char text[sizeof "unhealthy: " + KV_DYNAMO_SHOWN_BYTES];
    struct kv_slice fields = head->fields, host = head->host;

    (void)kv_http_take_field(&fields, kv_slice_str(":authority"), &host);
    if (base->conn->thread->server->options.config->speaks_dynamodb) {
        kv_format(text,
                  sizeof text,
                  "%s: %.*s",
                  is_healthy ? "healthy" : "unhealthy",
                  KV_DYNAMO_SHOW(host));
        kv_exchange_answer_text(base, is_healthy ? 200 : 503, NULL, text);
    } else {
        kv_exchange_answer_text(base, 404, NULL, "Not Found");
    }
}

/* ---------------------------------------------------------------- the head */

static bool is_gzip(const struct kv_http_request *head)
{
    struct kv_slice fields = head->fields, coding;

    return kv_http_take_field(&fields, kv_slice_str("content-encoding"), &coding) &&
           coding.size == strlen("gzip") &&
           strncasecmp((const char *)coding.data, "gzip", coding.size) == 0;
}

static struct kv_slice target_of(const struct kv_http_request *head)
{
    struct kv_slice fields = head->fields;
    struct kv_slice target = {0};

    (void)kv_http_take_field(&fields, kv_slice_str("x-amz-target"), &target);
    return target;
}

/* Also claims the API's version of 2011, to refuse it by name. */
static bool claims(const struct kv_http_request *head)
{
    return head->path.size == 1 && head->path.data[0] == '/' &&
           (is_health_check(head) ||
            (kv_slice_equal(head->method, kv_slice_str("POST")) &&
             kv_slice_has_prefix(target_of(head), kv_slice_str("DynamoDB"))));
}

static const struct kv_call_method *method_of(struct kv_slice target)
{
    enum { FIRST_OF_STREAMS = KV_DYNAMO_METHOD_COUNT - KV_DYNAMO_STREAM_METHOD_COUNT };
    const bool is_of_streams = kv_slice_has_prefix(target, kv_slice_str(STREAMS_TARGET_START));
    const struct kv_slice start = kv_slice_str(is_of_streams ? STREAMS_TARGET_START : TARGET_START);
    struct kv_slice name;

    if (target.size <= start.size || !kv_slice_has_prefix(target, start)) {
        return NULL;
    }
    name = kv_slice_after(target, start.size);
    for (size_t i = 0; i < KV_DYNAMO_METHOD_COUNT; i++) {
        const char *known = kv_dynamo_methods[i].name;

        if (known[0] == (char)name.data[0] && kv_slice_equal(name, kv_slice_str(known))) {
            return (i >= FIRST_OF_STREAMS) == is_of_streams ? &kv_dynamo_methods[i] : NULL;
        }
    }
    return NULL;
}

static void refuse_operation(struct exchange *exchange, struct kv_slice target)
{
    static const struct {
        const char *word; /* in the target */
        const char *feature;
    } missing[] = {
        {"_20111205", "the API version 2011-12-05"},
        {"Kinesis", "Kinesis; give the table a StreamSpecification"},
        {"Backup", "backups of a table; kvctl saves the whole cluster"},
        {"Restore", "backups of a table; kvctl saves the whole cluster"},
        {"Import", "import and export"},
        {"Export", "import and export"},
        {"GlobalTable", "global tables"},
        {"Replica", "global tables"},
        {"Endpoints", "endpoint discovery"},
        {"Insights", "Contributor Insights"},
        {"Policy", "resource policies; the grants of users control access"},
    };
    char name[KV_DYNAMO_SHOWN_BYTES + 1];
    const char *feature = NULL;

    kv_format(name, sizeof name, "%.*s", KV_DYNAMO_SHOW(target));
    for (size_t i = 0; !feature && i < sizeof missing / sizeof missing[0]; i++) {
        feature = strstr(name, missing[i].word) ? missing[i].feature : NULL;
    }
    refuse(exchange,
           KV_DYNAMO_UNKNOWN_OPERATION,
           "%s: kvd does not support %s",
           name,
           feature ? feature : "this operation");
}

/* The call begins before the body, so that a client without a login cannot make the node hold one.
 */
static void begin_call(struct exchange *exchange,
                       const struct kv_http_request *head,
                       const struct kv_call_method *method)
{
    static const struct kv_rpc_ops ops = {
        .send_large = on_response, .end = on_end, .verify = verify};
    static const struct kv_call_errors errors = {status_of, without_login};
    const struct kv_dynamo_authorization parts = kv_dynamo_authorization_of(head->authorization);
    const bool has_region = parts.region.size > 0 && parts.region.size < KV_DYNAMO_REGION_BYTES;
    const struct kv_slice region = has_region ? parts.region : kv_slice_str(DEFAULT_REGION);
    struct kv_rpc_options options = {
        .method = method,
        .errors = &errors,
        .api_context = &exchange->origin,
        .stats = &exchange->thread->methods[method - kv_dynamo_methods],
        .ops = &ops,
        .owner = exchange,
    };

    if (!begin_signature(exchange, head, &parts)) {
        return;
    }
    if (exchange->signature) {
        options.access_key_id = parts.key_id;
    }
    exchange->origin.service = exchange->thread->service;
    exchange->origin.is_gzip = is_gzip(head);
    memcpy(exchange->origin.region, region.data, region.size);
    exchange->rpc = kv_rpc_open(exchange->base.conn->calls, &options);
    if (!exchange->rpc) {
        refuse(exchange, KV_DYNAMO_THROTTLING, "The node has no memory for a request: try again");
    }
}

static bool begin(struct kv_exchange *base, const struct kv_http_request *head)
{
    struct exchange *exchange = (struct exchange *)base;
    const struct kv_slice target = target_of(head);
    const struct kv_call_method *method = method_of(target);

    if (is_health_check(head)) {
        answer_health(base, head);
        return true;
    }
    exchange->thread = kv_dynamo_thread_of(base->conn->thread);
    if (!exchange->thread) {
        return false;
    }
    if (!base->conn->thread->server->options.config->speaks_dynamodb) {
        refuse(
            exchange,
            KV_DYNAMO_UNKNOWN_OPERATION,
            "This node of kvd does not serve DynamoDB's API: its option protocols lacks dynamodb");
    } else if (!method) {
        refuse_operation(exchange, target);
    } else if (head->body.left_bytes > KV_DYNAMO_REQUEST_BYTES_MAX) {
        refuse_size(exchange);
    } else {
        begin_call(exchange, head, method);
    }
    if (is_refused(exchange) &&
        (head->expects_continue || head->body.left_bytes > DISCARDED_BYTES_MAX)) {
        send_refusal(exchange);
    }
    return true;
}

static void close_exchange(struct kv_exchange *base)
{
    struct exchange *exchange = (struct exchange *)base;

    kv_rpc_close(exchange->rpc);
    kv_dynamo_signature_close(exchange->signature);
}

const struct kv_http_route kv_dynamo_route = {
    .claims = claims,
    .exchange_bytes = sizeof(struct exchange),
    .begin = begin,
    .data = take_data,
    .data_end = end_data,
    .close = close_exchange,
};
