#include "proto/json.h"
#include "server/api/etcd/services/errors.h"
#include "server/api/etcd/services/json.h"

static const struct kv_json_style style = {.base64 = KV_BASE64_STANDARD, .omits_defaults = true};

struct http_status {
    unsigned code;
    const char *text;
};

static struct http_status http_status_of(unsigned code)
{
    static const struct http_status statuses[] = {
        [KV_GRPC_OK] = {200, "OK"},
        [KV_GRPC_CANCELED] = {408, "Request Timeout"},
        [KV_GRPC_INVALID_ARGUMENT] = {400, "Bad Request"},
        [KV_GRPC_DEADLINE_EXCEEDED] = {504, "Gateway Timeout"},
        [KV_GRPC_NOT_FOUND] = {404, "Not Found"},
        [KV_GRPC_ALREADY_EXISTS] = {409, "Conflict"},
        [KV_GRPC_PERMISSION_DENIED] = {403, "Forbidden"},
        [KV_GRPC_RESOURCE_EXHAUSTED] = {429, "Too Many Requests"},
        [KV_GRPC_FAILED_PRECONDITION] = {412, "Precondition Failed"},
        [KV_GRPC_ABORTED] = {409, "Conflict"},
        [KV_GRPC_OUT_OF_RANGE] = {400, "Bad Request"},
        [KV_GRPC_UNIMPLEMENTED] = {501, "Not Implemented"},
        [KV_GRPC_UNAVAILABLE] = {503, "Service Unavailable"},
        [KV_GRPC_UNAUTHENTICATED] = {401, "Unauthorized"},
    };

    if (code < sizeof statuses / sizeof statuses[0] && statuses[code].text) {
        return statuses[code];
    }
    return (struct http_status){500, "Internal Server Error"};
}

unsigned kv_etcd_http_code(unsigned code)
{
    return http_status_of(code).code;
}

int kv_etcd_json_write(struct kv_buf *to, const ProtobufCMessage *message, bool is_in_stream)
{
    struct kv_json_writer writer = {.to = to};

    if (is_in_stream) {
        kv_json_begin_object(&writer, NULL);
        kv_json_put_message(&writer, "result", message, &style);
        kv_json_end_object(&writer);
        kv_json_end_line(&writer);
    } else {
        kv_json_put_message(&writer, NULL, message, &style);
    }
    return writer.status;
}

int kv_etcd_json_write_error(struct kv_buf *to, unsigned code, const char *text, bool is_in_stream)
{
    const struct http_status http = http_status_of(code);
    struct kv_json_writer writer = {.to = to};

    kv_json_begin_object(&writer, NULL);
    if (is_in_stream) {
        kv_json_begin_object(&writer, "error");
        kv_json_put_uint(&writer, "grpc_code", code);
        kv_json_put_uint(&writer, "http_code", http.code);
        kv_json_put_string(&writer, "message", text);
        kv_json_put_string(&writer, "http_status", http.text);
        kv_json_end_object(&writer);
        kv_json_end_object(&writer);
        kv_json_end_line(&writer);
    } else {
        kv_json_put_string(&writer, "error", text);
        kv_json_put_string(&writer, "message", text);
        kv_json_put_uint(&writer, "code", code);
        kv_json_end_object(&writer);
    }
    return writer.status;
}
