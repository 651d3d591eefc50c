#include "proto/json.h"
#include "server/api/etcd/services/errors.h"
#include "server/api/etcd/services/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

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

static int write_after(struct kv_buf *to, const char *text, const ProtobufCMessage *message)
{
    const int status = kv_buf_append(to, text, strlen(text));

    return status == 0 ? kv_etcd_json_write(to, message, false) : status;
}

int kv_etcd_json_write_part(struct kv_buf *to,
                            struct kv_etcd_json_parts *parts,
                            const Etcd__RangeResponse *part,
                            bool is_last)
{
    int status = parts->has_begun ? 0 : write_after(to, "{\"header\":", &part->header->base);
    char end[64] = "}";

    parts->has_begun = true;
    for (size_t i = 0; status == 0 && i < part->n_kvs; i++) {
        status = write_after(to, parts->has_keys ? "," : ",\"kvs\":[", &part->kvs[i]->base);
        parts->has_keys = true;
    }
    if (part->count > 0) {
        (void)snprintf(end,
                       sizeof end,
                       "%s%s,\"count\":\"%" PRId64 "\"}",
                       parts->has_keys ? "]" : "",
                       part->more ? ",\"more\":true" : "",
                       part->count);
    }
    return status == 0 && is_last ? kv_buf_append(to, end, strlen(end)) : status;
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
