#include "common/text/json_write.h"

#include "common/assert.h"
#include "common/text/json_read.h"
#include "common/text/number.h"
#include "common/text/text.h"

#include <float.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

enum {
    FORMAT_BYTES_MAX = DBL_MAX_10_EXP + 32,
    BASE64_PIECE_BYTES = 3 * 256, /* a multiple of 3 needs no padding */
    REPLACEMENT = 0xfffd,
};

static void add_slowly(struct kv_json_writer *writer, const void *data, size_t size)
{
    if (writer->status != 0) {
        return;
    }
    if (writer->to) {
        writer->status = kv_buf_append(writer->to, data, size);
    } else if (size > 0 && fwrite(data, 1, size, writer->file) != size) {
        writer->status = KV_IO;
    }
}

/* Inline, so that a quote or a bracket is one store. */
static inline void add(struct kv_json_writer *writer, const void *data, size_t size)
{
    struct kv_buf *to = writer->to;

    if (to && writer->status == 0 && size > 0 && size <= to->capacity - to->size &&
        size <= to->max_size - to->size) {
        memcpy(to->data + to->size, data, size);
        to->size += size;
    } else {
        add_slowly(writer, data, size);
    }
}

/* ---------------------------------------------------------------- structure */

static inline void add_separator(struct kv_json_writer *writer, char separator)
{
    add(writer, &separator, 1);
    if (writer->is_spaced) {
        add(writer, " ", 1);
    }
}

static void begin_value(struct kv_json_writer *writer, const char *name)
{
    if (writer->needs_comma && writer->depth > 0) {
        add_separator(writer, ',');
    }
    if (name) {
        add(writer, "\"", 1);
        add(writer, name, strlen(name));
        add(writer, "\"", 1);
        add_separator(writer, ':');
    }
    writer->needs_comma = true;
}

static void begin_level(struct kv_json_writer *writer, const char *name, char bracket)
{
    begin_value(writer, name);
    add(writer, &bracket, 1);
    writer->depth++;
    writer->needs_comma = false;
}

static void end_level(struct kv_json_writer *writer, char bracket)
{
    KV_ASSERT(writer->depth > 0);
    add(writer, &bracket, 1);
    writer->depth--;
    writer->needs_comma = true;
}

void kv_json_begin_object(struct kv_json_writer *writer, const char *name)
{
    begin_level(writer, name, '{');
}

void kv_json_end_object(struct kv_json_writer *writer)
{
    end_level(writer, '}');
}

void kv_json_begin_array(struct kv_json_writer *writer, const char *name)
{
    begin_level(writer, name, '[');
}

void kv_json_end_array(struct kv_json_writer *writer)
{
    end_level(writer, ']');
}

void kv_json_end_line(struct kv_json_writer *writer)
{
    add(writer, "\n", 1);
}

void kv_json_indent(struct kv_json_writer *writer, const char *space)
{
    add(writer, ",", writer->needs_comma && writer->depth > 0);
    add(writer, space, strlen(space));
    writer->needs_comma = false;
}

void kv_json_end_name(struct kv_json_writer *writer)
{
    add_separator(writer, ':');
    writer->needs_comma = false;
}

void kv_json_put_name(struct kv_json_writer *writer, struct kv_slice name)
{
    kv_json_put_text(writer, NULL, name);
    kv_json_end_name(writer);
}

/* ---------------------------------------------------------------- strings */

/* p is a well-formed character, or with KV_JSON_BYTEWISE any byte. */
static bool needs_escape(enum kv_json_escapes escapes, const uint8_t *p, size_t length)
{
    if (*p < 0x20 || *p == '"' || *p == '\\') {
        return true;
    }
    if (*p < 0x7f) {
        return escapes == KV_JSON_FOR_MARKUP && (*p == '<' || *p == '>' || *p == '&');
    }
    return escapes == KV_JSON_BYTEWISE ||
           (escapes != KV_JSON_MINIMAL && kv_utf8_control(p, length) > 0);
}

/* The character is below U+10000. */
static void add_escape(struct kv_json_writer *writer, uint32_t character)
{
    static const char letters[] = "\"\\bfnrt";
    static const char meanings[] = "\"\\\b\f\n\r\t";
    const bool is_short =
        writer->escapes == KV_JSON_FOR_TERMINAL || writer->escapes == KV_JSON_MINIMAL;
    const size_t n_letters = is_short ? 7 : writer->escapes == KV_JSON_FOR_MARKUP ? 0 : 2;
    const char *meaning = character < 0x80 ? memchr(meanings, (int)character, n_letters) : NULL;
    const char *digits = is_short ? "0123456789ABCDEF" : "0123456789abcdef";
    char text[6] = {'\\', 'u'};

    if (meaning) {
        text[1] = letters[meaning - meanings];
        add(writer, text, 2);
        return;
    }
    for (size_t i = 0; i < 4; i++) {
        text[2 + i] = digits[character >> (12 - 4 * i) & 0xf];
    }
    add(writer, text, sizeof text);
}

bool kv_json_put_text(struct kv_json_writer *writer, const char *name, struct kv_slice text)
{
    const enum kv_json_escapes escapes = writer->escapes;
    size_t done = 0;
    bool is_utf8 = true;

    begin_value(writer, name);
    add(writer, "\"", 1);
    for (size_t i = 0, length; i < text.size; i += length ? length : 1) {
        const uint8_t *p = text.data + i;

        length = escapes == KV_JSON_MINIMAL ? kv_json_skip_plain(text, i) - i : 0;
        if (length > 0) {
            continue;
        }
        length = *p < 0x80 || escapes == KV_JSON_BYTEWISE ? 1 : kv_utf8_length(p, text.size - i);
        if (length > 0 && !needs_escape(escapes, p, length)) {
            continue;
        }
        add(writer, text.data + done, i - done);
        done = i + (length ? length : 1);
        is_utf8 &= length > 0;
        if (length > 0) {
            add_escape(writer, length == 1 ? *p : kv_utf8_get(p, length));
        } else if (escapes == KV_JSON_FOR_MARKUP) {
            add_escape(writer, REPLACEMENT);
        } else {
            add(writer, "\xef\xbf\xbd", 3);
        }
    }
    if (done < text.size) {
        add(writer, text.data + done, text.size - done);
    }
    add(writer, "\"", 1);
    return is_utf8;
}

void kv_json_put_string(struct kv_json_writer *writer, const char *name, const char *text)
{
    kv_json_put_text(writer, name, kv_slice_str(text ? text : ""));
}

static void
add_base64(struct kv_json_writer *writer, struct kv_slice bytes, enum kv_base64_form form)
{
    struct kv_buf *to = writer->to;
    char text[BASE64_PIECE_BYTES / 3 * 4];

    if (to) {
        const size_t size = kv_base64_size(bytes.size);
        uint8_t *room = kv_buf_reserve(to, size);

        if (room) {
            to->size += kv_base64_encode(bytes, form, (char *)room);
        } else {
            writer->status = size > to->max_size - to->size ? KV_TOO_LARGE : KV_NO_MEMORY;
        }
        return;
    }
    for (size_t i = 0; i < bytes.size; i += BASE64_PIECE_BYTES) {
        const size_t n = bytes.size - i < BASE64_PIECE_BYTES ? bytes.size - i : BASE64_PIECE_BYTES;

        add(writer, text, kv_base64_encode(kv_slice_of(bytes.data + i, n), form, text));
    }
}

void kv_json_put_base64(struct kv_json_writer *writer,
                        const char *name,
                        const char *prefix,
                        struct kv_slice bytes,
                        enum kv_base64_form form)
{
    begin_value(writer, name);
    add(writer, "\"", 1);
    if (*prefix) {
        add(writer, prefix, strlen(prefix));
    }
    if (writer->status == 0 && bytes.size > 0) {
        add_base64(writer, bytes, form);
    }
    add(writer, "\"", 1);
}

/* ---------------------------------------------------------------- other values */

void kv_json_put_raw(struct kv_json_writer *writer, const char *name, struct kv_slice json)
{
    begin_value(writer, name);
    add(writer, json.data, json.size);
}

void kv_json_put_format(struct kv_json_writer *writer, const char *name, const char *format, ...)
{
    char text[FORMAT_BYTES_MAX];
    va_list arguments;
    int size;

    va_start(arguments, format);
    size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    KV_ASSERT(size >= 0 && (size_t)size < sizeof text);
    kv_json_put_raw(writer, name, kv_slice_of(text, (size_t)size));
}

void kv_json_put_int(struct kv_json_writer *writer, const char *name, int64_t value)
{
    char text[KV_INT64_DIGITS_MAX];

    kv_json_put_raw(writer, name, kv_slice_of(text, kv_int64_format(value, text)));
}

void kv_json_put_uint(struct kv_json_writer *writer, const char *name, uint64_t value)
{
    if (value <= INT64_MAX) {
        kv_json_put_int(writer, name, (int64_t)value);
    } else {
        kv_json_put_format(writer, name, "%" PRIu64, value);
    }
}

void kv_json_put_bool(struct kv_json_writer *writer, const char *name, bool value)
{
    kv_json_put_raw(writer, name, kv_slice_str(value ? "true" : "false"));
}

void kv_json_put_null(struct kv_json_writer *writer, const char *name)
{
    kv_json_put_raw(writer, name, kv_slice_str("null"));
}
