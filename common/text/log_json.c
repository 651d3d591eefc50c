/* This file is part of libkv, which has no json_write.c. */
#define _GNU_SOURCE /* memmem */
#include "common/text/log_json.h"

#include "common/text/number.h"
#include "common/text/text.h"

#include <stdio.h>
#include <string.h>

#define CUT_END ",\"cut\":true}"
#define CUT_VALUE_END "...\""

enum {
    FORMAT_BYTES_MAX = 1024,
    TEXT_BYTES_MAX = 8192, /* of the formatted pairs; later ones are left out */
    /* In JSON. So three long values leave room for the other fields. */
    VALUE_BYTES_MAX = 1024,
    NAME_BYTES_MAX = 48,
    /* The marks of a cut always fit after this size. */
    FIELDS_BYTES_MAX = KV_LOG_JSON_BYTES_MAX - sizeof CUT_VALUE_END - sizeof CUT_END,
};

static const int64_t exact_max = (INT64_C(1) << 53) - 1; /* RFC 8259, section 6 */

struct object {
    char *line;
    size_t size;
    bool is_cut;
};

/* The pairs of a line. Their names and quotes are in `layout`, and their values in `text`. */
struct pairs {
    const char *layout;
    struct kv_slice text;
    va_list *arguments; /* `layout` is their format; NULL: `layout` is the text itself */
};

static void add(struct object *object, const void *bytes, size_t size)
{
    memcpy(object->line + object->size, bytes, size);
    object->size += size;
}

/* Returns false if the line has no room for the name and a number. */
static bool add_name(struct object *object, struct kv_slice name)
{
    char text[NAME_BYTES_MAX + sizeof "\"\":"] = "\"";
    size_t size = 1 + name.size;

    memcpy(text + 1, name.data, name.size);
    for (; size + 2 <= sizeof text; text[size++] = '_') {
        text[size] = '"';
        text[size + 1] = ':';
        if (object->size + size + 3 + KV_INT64_DIGITS_MAX > FIELDS_BYTES_MAX) {
            break;
        }
        /* No value contains this sequence, since its quotes are escaped. */
        if (!memmem(object->line, object->size, text, size + 2) &&
            memcmp(text, "\"cut\"", 5) != 0) {
            add(object, object->size == 0 ? "{" : ",", 1);
            add(object, text, size + 2);
            return true;
        }
    }
    object->is_cut = true;
    return false;
}

/* Writes the first character of the text as in a JSON string, and removes it from the text. */
static size_t take_character(struct kv_slice *text, char spelling[8])
{
    const uint8_t *p = text->data;
    const size_t length = kv_utf8_length(p, text->size);
    const uint32_t character = length > 0 ? kv_utf8_get(p, length) : 0xfffd;
    const size_t taken = length > 0 ? length : 1;

    *text = kv_slice_of(p + taken, text->size - taken);
    if (character == '"' || character == '\\') {
        return (size_t)snprintf(spelling, 8, "\\%c", (int)character);
    }
    /* Some readers end a line at U+2028 and U+2029. */
    if (kv_utf8_control(p, taken) > 0 || character == 0x2028 || character == 0x2029) {
        return (size_t)snprintf(spelling, 8, "\\u%04x", character & 0xffff);
    }
    return kv_utf8_put((uint8_t *)spelling, character);
}

static void add_string(struct object *object, struct kv_slice text, bool is_whole)
{
    const size_t wanted_end = object->size + VALUE_BYTES_MAX;
    const size_t end = wanted_end < FIELDS_BYTES_MAX ? wanted_end : FIELDS_BYTES_MAX;

    add(object, "\"", 1);
    while (text.size > 0) {
        char spelling[8];
        const size_t size = take_character(&text, spelling);

        if (object->size + size > end) {
            is_whole = false;
            break;
        }
        add(object, spelling, size);
    }
    add(object, is_whole ? "\"" : CUT_VALUE_END, is_whole ? 1 : sizeof CUT_VALUE_END - 1);
    object->is_cut |= !is_whole;
}

/* Returns the text after the head. */
static const char *add_head(struct object *object, const char *text)
{
    static const char *const names[] = {"time", "level", "module", "event"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const size_t size = strcspn(text, " ");

        if (add_name(object, kv_slice_str(names[i]))) {
            add_string(object, kv_slice_of(text, size), true);
        }
        text += size + (text[size] == ' ');
    }
    return text;
}

/* Returns where a place of the layout is in the text: the size of the formatted layout before it.
 * The result exceeds the size of a text that was cut. */
static size_t offset_of(const struct pairs *pairs, const char *place)
{
    const size_t size = (size_t)(place - pairs->layout);
    char format[FORMAT_BYTES_MAX];
    va_list arguments;
    int offset;

    if (!pairs->arguments) {
        return size;
    }
    if (size >= sizeof format) {
        return SIZE_MAX;
    }
    memcpy(format, pairs->layout, size);
    format[size] = '\0';
    va_copy(arguments, *pairs->arguments);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the whole format was checked */
    offset = vsnprintf(NULL, 0, format, arguments);
#pragma GCC diagnostic pop
    va_end(arguments);
    return offset < 0 ? SIZE_MAX : (size_t)offset;
}

/* Adds the value that the layout has from `start` to `end`. */
static void add_field(struct object *object,
                      const struct pairs *pairs,
                      struct kv_slice name,
                      const char *start,
                      const char *end)
{
    const size_t from = offset_of(pairs, start), to = offset_of(pairs, end);
    const bool is_whole = to <= pairs->text.size;
    /* The audit log writes a user's name without quotes, and it may consist of digits. */
    const bool may_be_number = start > pairs->layout && start[-1] == '=' &&
                               start + strspn(start, "%hljztdiu-0123456789") == end &&
                               !kv_slice_equal(name, kv_slice_str("user"));
    struct kv_slice value;
    int64_t number;

    if (from > pairs->text.size || !add_name(object, name)) {
        object->is_cut = true;
        return;
    }
    value = kv_slice_of(pairs->text.data + from, (is_whole ? to : pairs->text.size) - from);
    if (is_whole && may_be_number && kv_int64_parse(value, &number) && number >= -exact_max &&
        number <= exact_max) {
        add(object, value.data, value.size);
    } else {
        add_string(object, value, is_whole);
    }
}

/* Returns the quote that ends a value, which is before a blank or last; or the end of the text. */
static const char *find_last_quote(const char *p)
{
    while (*p != '\0' && (*p != '"' || (p[1] != ' ' && p[1] != '\0'))) {
        p++;
    }
    return p;
}

/* Adds the pairs, and ends the object. */
static size_t finish(struct object *object, const struct pairs *pairs)
{
    for (const char *p = pairs->layout; *p != '\0'; p += strspn(p, " ")) {
        const size_t size = strspn(p, "abcdefghijklmnopqrstuvwxyz0123456789_");
        const char *start, *end;
        bool is_quoted;

        if (size == 0 || size > NAME_BYTES_MAX || p[size] != '=') {
            end = p + strlen(p);
            if (offset_of(pairs, end) > offset_of(pairs, p)) {
                add_field(object, pairs, kv_slice_str("message"), p, end);
            }
            break;
        }
        is_quoted = p[size + 1] == '"';
        start = p + size + 1 + is_quoted;
        end = is_quoted ? find_last_quote(start) : start + strcspn(start, " ");
        add_field(object, pairs, kv_slice_of(p, size), start, end);
        p = end + (*end == '"');
    }
    add(object, object->is_cut ? CUT_END : "}", object->is_cut ? sizeof CUT_END - 1 : 1);
    return object->size;
}

size_t kv_log_json_format(char line[KV_LOG_JSON_BYTES_MAX],
                          const char *head,
                          const char *format,
                          va_list arguments)
{
    struct object object = {.line = line};
    char text[TEXT_BYTES_MAX];
    va_list kept;
    size_t size;
    int length;

    va_copy(kept, arguments);
    length = vsnprintf(text, sizeof text, format, arguments);
    size = length < 0 ? 0 : (size_t)length < sizeof text ? (size_t)length : sizeof text - 1;
    (void)add_head(&object, head);
    size = finish(&object, &(struct pairs){format, kv_slice_of(text, size), &kept});
    va_end(kept);
    return size;
}

size_t kv_log_json_convert(char line[KV_LOG_JSON_BYTES_MAX], const char *text)
{
    struct object object = {.line = line};
    const char *rest = add_head(&object, text);

    return finish(&object, &(struct pairs){rest, kv_slice_str(rest), NULL});
}
