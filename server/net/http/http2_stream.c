/* One stream of HTTP/2: the bytes that wait for a whole message, and those that wait for a window.
 */
#include "server/net/http/http2.h"

#include "common/assert.h"
#include "common/memory/blocks.h"

#include <stdlib.h>
#include <string.h>

/* An empty queue that is larger is freed: a connection may have thousands of idle streams. */
enum { KEEP_BYTES = 1024 };

static uint64_t now_ms(const struct kv_http2_stream *stream)
{
    return uv_now(stream->http2->conn.thread->loop);
}

static size_t unsent_bytes(const struct kv_http2_stream *stream)
{
    return stream->out.size - stream->out_start;
}

static void drop_out(struct kv_http2_stream *stream)
{
    stream->http2->held_bytes -= stream->out.capacity;
    stream->out_start = 0;
    kv_buf_deinit_later(&stream->out);
}

/* ---------------------------------------------------------------- life */

struct kv_http2_stream *kv_http2_stream_new(struct kv_http2_conn *http2, int32_t id)
{
    struct kv_http2_stream *stream = malloc(sizeof *stream);

    if (!stream) {
        return NULL;
    }
    *stream = (struct kv_http2_stream){.http2 = http2, .id = id};
    kv_buf_init(&stream->in, KV_HTTP2_HALF_BYTES_MAX);
    kv_buf_init(&stream->out, 2 * KV_CALL_UNSENT_BYTES_MAX);
    stream->moved_ms = now_ms(stream);
    kv_dlist_prepend(&http2->streams, &stream->link);
    http2->held_bytes += sizeof *stream;
    return stream;
}

/* Frees all but the struct, which nghttp2 knows until it closes the stream. */
static void give_up(struct kv_http2_stream *stream)
{
    const struct kv_http2_handler *handler = stream->handler;

    stream->handler = NULL;
    stream->is_finished = true;
    stream->expects_data = false;
    if (handler) {
        handler->close(stream);
    }
    kv_http2_drop_gathered(stream, true);
    drop_out(stream);
}

void kv_http2_stream_free(struct kv_http2_stream *stream)
{
    struct kv_http2_conn *http2 = stream->http2;

    give_up(stream);
    kv_dlist_remove(&http2->streams, &stream->link);
    http2->held_bytes -= sizeof *stream;
    free(stream->trailer);
    free(stream);
}

/* The handler may be running: it is closed when nghttp2 has sent the reset. */
void kv_http2_reset(struct kv_http2_stream *stream, uint32_t code)
{
    struct kv_http2_conn *http2 = stream->http2;

    stream->is_finished = stream->is_reset = true;
    if (nghttp2_submit_rst_stream(http2->session, NGHTTP2_FLAG_NONE, stream->id, code) != 0) {
        http2->is_broken = true;
    }
    kv_http2_wake(http2);
}

void kv_http2_stream_check_time(struct kv_http2_stream *stream, uint64_t now)
{
    const struct kv_conn *conn = &stream->http2->conn;

    if (stream->expects_data && !stream->is_finished && !conn->reading) {
        /* The silence is the node's own. */
        stream->moved_ms = now;
    }
    if ((stream->is_finished ? unsent_bytes(stream) > 0 : stream->expects_data) &&
        now - stream->moved_ms >= conn->thread->server->options.frame_timeout_ms) {
        kv_http2_reset(stream, NGHTTP2_CANCEL);
        give_up(stream);
    }
}

/* ---------------------------------------------------------------- the request */

int kv_http2_gather(struct kv_http2_stream *stream, struct kv_slice bytes)
{
    struct kv_http2_conn *http2 = stream->http2;
    const size_t capacity = stream->in.capacity;

    if (http2->half_bytes + bytes.size > KV_HTTP2_HALF_BYTES_MAX ||
        kv_buf_append(&stream->in, bytes.data, bytes.size) != 0) {
        return KV_BUSY;
    }
    http2->half_bytes += bytes.size;
    http2->held_bytes += stream->in.capacity - capacity;
    return 0;
}

void kv_http2_drop_gathered(struct kv_http2_stream *stream, bool has_secret)
{
    if (stream->in.capacity > 0) {
        kv_crypto_cleanse(stream->in.data, has_secret ? stream->in.size : 0);
        stream->http2->half_bytes -= stream->in.size;
        stream->http2->held_bytes -= stream->in.capacity;
        kv_buf_deinit(&stream->in);
    }
}

/* ---------------------------------------------------------------- the response */

/* Tells nghttp2 the size of the next DATA frame. kv_http2_stream_write() then copies it. */
static ssize_t on_body_wanted(nghttp2_session *session,
                              int32_t id,
                              uint8_t *buffer, /* NOLINT(readability-non-const-parameter) */
                              size_t max_bytes,
                              uint32_t *ret_flags,
                              nghttp2_data_source *source,
                              void *arg)
{
    struct kv_http2_stream *stream = source->ptr;
    const size_t unsent = unsent_bytes(stream);

    (void)buffer;
    (void)arg;
    if (stream->is_reset || (unsent == 0 && !stream->is_finished)) {
        stream->is_deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *ret_flags = unsent > 0 ? NGHTTP2_DATA_FLAG_NO_COPY : 0;
    if (unsent > max_bytes || !stream->is_finished) {
        return (ssize_t)(unsent < max_bytes ? unsent : max_bytes);
    }
    *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
    if (stream->n_trailer > 0) {
        *ret_flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(session, id, stream->trailer, stream->n_trailer) != 0) {
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
    }
    return (ssize_t)unsent;
}

int kv_http2_stream_write(struct kv_http2_stream *stream, struct kv_slice frame_header, size_t size)
{
    struct kv_buf *to = &stream->http2->conn.out.small;
    uint8_t *frame = kv_buf_reserve(to, frame_header.size + size);

    if (!frame) {
        return KV_NO_MEMORY;
    }
    memcpy(frame, frame_header.data, frame_header.size);
    memcpy(frame + frame_header.size, stream->out.data + stream->out_start, size);
    to->size += frame_header.size + size;
    stream->out_start += size;
    stream->moved_ms = now_ms(stream);
    if (unsent_bytes(stream) == 0 && stream->out.capacity > KEEP_BYTES) {
        drop_out(stream);
    } else if (stream->out_start >= unsent_bytes(stream) && !stream->is_finished) {
        kv_buf_consume(&stream->out, stream->out_start);
        stream->out_start = 0;
    }
    stream->handler->sent(stream, size);
    return 0;
}

void kv_http2_respond(struct kv_http2_stream *stream,
                      const nghttp2_nv *fields,
                      size_t n_fields,
                      bool has_body)
{
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = on_body_wanted};

    stream->has_response = true;
    if (stream->is_reset) {
        return;
    }
    stream->is_finished = !has_body;
    if (nghttp2_submit_response(
            stream->http2->session, stream->id, fields, n_fields, has_body ? &body : NULL) != 0) {
        kv_http2_reset(stream, NGHTTP2_INTERNAL_ERROR);
    }
    kv_http2_wake(stream->http2);
}

void kv_http2_stream_refuse(struct kv_http2_stream *stream, const char *status)
{
    nghttp2_nv field = KV_HTTP2_LITERAL(":status", "500");

    field.value = (uint8_t *)(uintptr_t)status;
    kv_http2_respond(stream, &field, 1, false);
}

static void resume(struct kv_http2_stream *stream)
{
    if (stream->is_deferred && !stream->is_reset) {
        stream->is_deferred = false;
        if (nghttp2_session_resume_data(stream->http2->session, stream->id) != 0) {
            kv_http2_reset(stream, NGHTTP2_INTERNAL_ERROR);
        }
    }
    kv_http2_wake(stream->http2);
}

void kv_http2_put_whole(struct kv_http2_stream *stream, struct kv_buf *body, size_t from)
{
    KV_ASSERT(stream->out.capacity == 0);
    stream->out = *body;
    stream->out_start = from;
    kv_buf_init(body, body->max_size);
    stream->http2->held_bytes += stream->out.capacity;
    resume(stream);
}

uint8_t *kv_http2_put(struct kv_http2_stream *stream, size_t size)
{
    const size_t capacity = stream->out.capacity;
    uint8_t *place = kv_buf_reserve(&stream->out, size);

    if (place) {
        stream->out.size += size;
        stream->http2->held_bytes += stream->out.capacity - capacity;
        resume(stream);
    }
    return place;
}

/* Returns one owned allocation with the fields and their texts. NULL: no memory. */
static nghttp2_nv *copy_fields(const nghttp2_nv *fields, size_t n)
{
    size_t size = n * sizeof *fields;
    nghttp2_nv *copy;
    uint8_t *text;

    for (size_t i = 0; i < n; i++) {
        size += fields[i].namelen + fields[i].valuelen;
    }
    copy = malloc(size);
    if (!copy) {
        return NULL;
    }
    text = (uint8_t *)(copy + n);
    for (size_t i = 0; i < n; i++) {
        const nghttp2_nv *field = &fields[i];

        copy[i] =
            (nghttp2_nv){.name = memcpy(text, field->name, field->namelen),
                         .value = memcpy(text + field->namelen, field->value, field->valuelen),
                         .namelen = field->namelen,
                         .valuelen = field->valuelen};
        text += field->namelen + field->valuelen;
    }
    return copy;
}

void kv_http2_finish(struct kv_http2_stream *stream, const nghttp2_nv *fields, size_t n_fields)
{
    struct kv_http2_conn *http2 = stream->http2;

    stream->is_finished = true;
    stream->moved_ms = now_ms(stream);
    if (n_fields > 0 && stream->is_deferred && !stream->is_reset) {
        /* The body has left. An empty DATA frame would wait for a window. */
        if (nghttp2_submit_trailer(http2->session, stream->id, fields, n_fields) != 0) {
            kv_http2_reset(stream, NGHTTP2_INTERNAL_ERROR);
        }
        kv_http2_wake(http2);
    } else if (n_fields > 0 && !(stream->trailer = copy_fields(fields, n_fields))) {
        kv_http2_reset(stream, NGHTTP2_INTERNAL_ERROR);
    } else {
        stream->n_trailer = n_fields;
        resume(stream);
    }
}
