/* An exchange on a stream of HTTP/2. */
#include "server/net/http/http2.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FIELDS_MAX = 5 }; /* status, type, length, and two of the route */

struct request {
    struct kv_http2_stream *stream;
    struct kv_exchange *exchange;
    size_t skipped_bytes; /* of the body, after the answer */
    bool is_head;
    bool is_answered;
};

/* ---------------------------------------------------------------- out */

/* nghttp2 copies the field, and makes its name lower case. */
static nghttp2_nv field_of(struct kv_slice name, struct kv_slice value)
{
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name.data,
                        .value = (uint8_t *)(uintptr_t)value.data,
                        .namelen = name.size,
                        .valuelen = value.size};
}

static int on_chunk(void *owner, struct kv_slice data)
{
    const struct request *request = owner;
    uint8_t *place = kv_http2_put(request->stream, data.size);

    if (!place) {
        return KV_NO_MEMORY;
    }
    memcpy(place, data.data, data.size);
    return 0;
}

static int on_answer(void *owner, const struct kv_http_answer *answer)
{
    const struct request *request = owner;
    const int status = answer->body.size > 0 && !request->is_head && !answer->large
                           ? on_chunk(owner, answer->body)
                           : 0;
    nghttp2_nv fields[FIELDS_MAX];
    char code[8];
    char length[24];
    size_t n = 0;

    if (status != 0) {
        return status;
    }
    if (answer->large) {
        kv_http2_put_whole(request->stream, answer->large, answer->large->size - answer->body.size);
    }
    (void)snprintf(code, sizeof code, "%u", answer->code);
    (void)snprintf(length, sizeof length, "%zu", answer->body.size);
    fields[n++] = field_of(kv_slice_str(":status"), kv_slice_str(code));
    fields[n++] = field_of(kv_slice_str("content-type"), kv_slice_str(answer->type));
    if (!answer->is_stream) {
        fields[n++] = field_of(kv_slice_str("content-length"), kv_slice_str(length));
    }
    for (const char *line = answer->fields; line && *line && n < FIELDS_MAX;) {
        const size_t name_size = strcspn(line, ":");
        const char *value = line + name_size + strlen(": ");
        const size_t value_size = strcspn(value, "\r");

        fields[n++] = field_of(kv_slice_of(line, name_size), kv_slice_of(value, value_size));
        line = value + value_size + strlen("\r\n");
    }
    kv_http2_respond(request->stream, fields, n, true);
    return 0;
}

/* An early end resets the rest of the request, which some clients take for a failure. So the end
 * of an early answer waits for a small body. */
static void finish_if_due(const struct request *request)
{
    struct kv_http2_stream *stream = request->stream;

    if (request->is_answered && !stream->is_finished &&
        (!stream->expects_data || request->skipped_bytes > KV_HTTP_SKIPPED_BYTES_MAX)) {
        kv_http2_finish(stream, NULL, 0);
    }
}

static void on_finish(void *owner, bool is_broken)
{
    struct request *request = owner;

    request->is_answered = true;
    if (is_broken) {
        kv_http2_reset(request->stream, NGHTTP2_INTERNAL_ERROR);
    }
    finish_if_due(request);
}

/* ---------------------------------------------------------------- in */

static struct kv_exchange *exchange_of(const struct kv_http2_stream *stream)
{
    const struct request *request = stream->state;

    return request ? request->exchange : NULL;
}

static void begin(struct kv_http2_stream *stream, const struct kv_http2_head *head)
{
    static const struct kv_exchange_ops ops = {on_answer, on_chunk, on_finish};
    struct request *request = calloc(1, sizeof *request);
    struct kv_http_request own = {
        .method = head->fields[KV_HTTP2_METHOD],
        .authorization = head->fields[KV_HTTP2_AUTHORIZATION],
        .fields = head->lines,
        .has_origin = head->fields[KV_HTTP2_ORIGIN].data != NULL,
        .needs_leader =
            kv_slice_equal(head->fields[KV_HTTP2_GATEWAY_HAS_LEADER], kv_slice_str("true")),
    };

    kv_http_note_target(head->fields[KV_HTTP2_PATH], &own);
    stream->state = request;
    stream->expects_data = true;
    if (request) {
        request->stream = stream;
        request->is_head = kv_slice_equal(own.method, kv_slice_str("HEAD"));
        request->exchange = kv_exchange_open(&stream->http2->conn, &own, &ops, request);
    }
    if (!exchange_of(stream)) {
        kv_http2_stream_refuse(stream, "503");
    }
}

static void take_data(struct kv_http2_stream *stream, struct kv_slice bytes)
{
    struct request *request = stream->state;

    request->skipped_bytes += request->is_answered ? bytes.size : 0;
    kv_exchange_data(request->exchange, bytes);
    finish_if_due(request);
}

static void half_close(struct kv_http2_stream *stream)
{
    kv_exchange_data_end(exchange_of(stream));
    finish_if_due(stream->state);
}

static void on_sent(struct kv_http2_stream *stream, size_t bytes)
{
    kv_exchange_sent(exchange_of(stream), bytes);
}

static void close_request(struct kv_http2_stream *stream)
{
    kv_exchange_close(exchange_of(stream));
    free(stream->state);
}

const struct kv_http2_handler kv_http2_exchange_handler = {
    .begin = begin,
    .data = take_data,
    .half_close = half_close,
    .sent = on_sent,
    .close = close_request,
};
