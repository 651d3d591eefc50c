/* Answers in both versions of RESP. Each write is a step at which a fiber may pause. */
#include "common/fiber.h"
#include "common/format.h"
#include "common/inline.h"
#include "proto/redis/redis.h"

#include <stdarg.h>
#include <string.h>

enum { HEAD_BYTES_MAX = 1 + KV_INT64_DIGITS_MAX + 2 };

static KV_APART uint8_t *make_room(struct kv_redis_out *out, size_t size)
{
    struct kv_buf *to = out->to;
    uint8_t *p = NULL;

    if (out->status == 0 && out->pieces) {
        out->status = out->pieces->ops->reserve(out->pieces, size);
        p = out->status == 0 ? to->data + to->size : NULL;
    } else if (out->status == 0) {
        p = kv_buf_reserve(to, size);
        out->status = p ? 0 : to->max_size - to->size < size ? KV_TOO_LARGE : KV_NO_MEMORY;
    }
    return p;
}

/* Room for so many bytes; NULL: a write has failed. */
static KV_INLINE uint8_t *reserve(struct kv_redis_out *out, size_t size)
{
    struct kv_buf *to = out->to;

    kv_fiber_step_by(size / KV_FIBER_STEP_BYTES);
    return out->status == 0 && to->capacity - to->size >= size ? to->data + to->size
                                                               : make_room(out, size);
}

void kv_redis_write_raw(struct kv_redis_out *out, struct kv_slice bytes)
{
    uint8_t *p = bytes.size > 0 ? reserve(out, bytes.size) : NULL;

    if (p) {
        memcpy(p, bytes.data, bytes.size);
        out->to->size += bytes.size;
    }
}

/* A type, a number, a line's end: ":42\r\n". */
static inline uint8_t *put_head(uint8_t *p, char type, int64_t number)
{
    *p++ = (uint8_t)type;
    if (number >= 0 && number < 10) {
        *p++ = (uint8_t)('0' + number);
    } else if (number >= 10 && number < 1000) {
        *p = (uint8_t)('0' + number / 100);
        p += number >= 100;
        *p++ = (uint8_t)('0' + number / 10 % 10);
        *p++ = (uint8_t)('0' + number % 10);
    } else {
        p += kv_int64_format(number, (char *)p);
    }
    *p++ = '\r';
    *p++ = '\n';
    return p;
}

static void write_head(struct kv_redis_out *out, char type, int64_t number)
{
    uint8_t *p = reserve(out, HEAD_BYTES_MAX);

    if (p) {
        out->to->size += (size_t)(put_head(p, type, number) - p);
    }
}

static KV_INLINE void write_line(struct kv_redis_out *out, char type, const char *text)
{
    const size_t length = strlen(text);
    uint8_t *p = reserve(out, length + 3);

    if (p) {
        p[0] = (uint8_t)type;
        memcpy(p + 1, text, length);
        memcpy(p + 1 + length, "\r\n", 2);
        out->to->size += length + 3;
    }
}

void kv_redis_write_text(struct kv_redis_out *out, const char *text)
{
    write_line(out, '+', text);
}

void kv_redis_write_error(struct kv_redis_out *out, const char *format, ...)
{
    char text[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    /* What a client said may be in it. */
    for (char *p = text; (p = strpbrk(p, "\r\n")); p++) {
        *p = ' ';
    }
    write_line(out, '-', text);
}

void kv_redis_write_integer(struct kv_redis_out *out, int64_t value)
{
    write_head(out, ':', value);
}

/* bytes NULL: those of the string that is open. */
static KV_APART void write_long_bulk(struct kv_redis_out *out, const uint8_t *bytes, size_t size)
{
    struct kv_pieces *pieces = out->pieces;

    write_head(out, '$', (int64_t)size);
    if (out->status == 0) {
        out->status = bytes ? pieces->ops->append(pieces, kv_slice_of(bytes, size))
                            : pieces->ops->append_string(pieces);
    }
    kv_redis_write_raw(out, kv_slice_str("\r\n"));
}

void kv_redis_write_bulk(struct kv_redis_out *out, struct kv_slice bytes)
{
    uint8_t *p;

    if (bytes.size > KV_PIECES_UNSPLIT_BYTES_MAX && out->pieces) {
        write_long_bulk(out, bytes.data, bytes.size);
        return;
    }
    p = reserve(out, HEAD_BYTES_MAX + bytes.size + 2);
    if (p) {
        p = put_head(p, '$', (int64_t)bytes.size);
        if (bytes.size > 0) {
            memcpy(p, bytes.data, bytes.size);
        }
        memcpy(p + bytes.size, "\r\n", 2);
        out->to->size = (size_t)(p + bytes.size + 2 - out->to->data);
    }
}

void kv_redis_write_left_out(struct kv_redis_out *out,
                             struct kv_slice key,
                             int64_t first,
                             int64_t last)
{
    write_long_bulk(out, NULL, out->pieces->ops->open_string(out->pieces, key, first, last));
}

void kv_redis_write_string(struct kv_redis_out *out, const char *string)
{
    kv_redis_write_bulk(out, kv_slice_str(string));
}

void kv_redis_write_digits(struct kv_redis_out *out, int64_t value)
{
    char text[KV_INT64_DIGITS_MAX];

    kv_redis_write_bulk(out, kv_slice_of(text, kv_int64_format(value, text)));
}

void kv_redis_write_verbatim(struct kv_redis_out *out, struct kv_slice text)
{
    if (out->protocol < 3) {
        kv_redis_write_bulk(out, text);
        return;
    }
    write_head(out, '=', (int64_t)text.size + 4);
    kv_redis_write_raw(out, kv_slice_str("txt:"));
    kv_redis_write_raw(out, text);
    kv_redis_write_raw(out, kv_slice_str("\r\n"));
}

void kv_redis_write_nil(struct kv_redis_out *out)
{
    kv_redis_write_raw(out, kv_slice_str(out->protocol < 3 ? "$-1\r\n" : "_\r\n"));
}

void kv_redis_write_nil_array(struct kv_redis_out *out)
{
    kv_redis_write_raw(out, kv_slice_str(out->protocol < 3 ? "*-1\r\n" : "_\r\n"));
}

void kv_redis_write_double(struct kv_redis_out *out, double value)
{
    char text[KV_REDIS_DOUBLE_BYTES];
    const size_t size = kv_redis_format_score(out, text, value);

    if (out->protocol < 3) {
        kv_redis_write_bulk(out, kv_slice_of(text, size));
    } else {
        write_line(out, ',', text);
    }
}

static KV_APART void add_page(struct kv_pieces *pieces, char type, size_t n)
{
    uint8_t head[HEAD_BYTES_MAX];

    pieces->wants_head = false;
    pieces->n_items += n;
    pieces->ops->set_head(
        pieces, kv_slice_of(head, (size_t)(put_head(head, type, (int64_t)pieces->n_items) - head)));
}

/* The first number of a page is a part of that of the whole answer. */
static inline void write_count(struct kv_redis_out *out, char type, size_t n)
{
    if (out->pieces && out->pieces->wants_head) {
        add_page(out->pieces, type, n);
    } else {
        write_head(out, type, (int64_t)n);
    }
}

void kv_redis_write_total(struct kv_redis_out *out, size_t n)
{
    write_count(out, ':', n);
}

void kv_redis_write_array(struct kv_redis_out *out, size_t n)
{
    write_count(out, '*', n);
}

void kv_redis_write_map(struct kv_redis_out *out, size_t n)
{
    write_count(out, out->protocol < 3 ? '*' : '%', out->protocol < 3 ? 2 * n : n);
}

void kv_redis_write_set(struct kv_redis_out *out, size_t n)
{
    write_count(out, out->protocol < 3 ? '*' : '~', n);
}

void kv_redis_write_push(struct kv_redis_out *out, size_t n)
{
    write_head(out, out->protocol < 3 ? '*' : '>', (int64_t)n);
}
