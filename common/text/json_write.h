/* Writes JSON (RFC 8259) to a bounded buffer or to a file, as it comes. The writer sets commas,
 * quotes and escapes. It allocates nothing of its own. Not thread safe.
 *
 *     struct kv_json_writer writer = {.file = stdout, .escapes = KV_JSON_FOR_TERMINAL};
 *
 *     kv_json_begin_object(&writer, NULL);
 *     kv_json_put_int(&writer, "revision", 7);
 *     kv_json_end_object(&writer);
 *     kv_json_end_line(&writer);
 *
 * `name` is the name of a member, and is written without escapes. It is NULL in an array, at the
 * top level, and after kv_json_put_name(). No comma separates the values of the top level. */
#ifndef KV_COMMON_JSON_WRITE_H
#define KV_COMMON_JSON_WRITE_H

#include "common/text/base64.h"

#include <stdio.h>

/* The spellings of a string. Controls are the characters of kv_utf8_control(). */
enum kv_json_escapes {
    KV_JSON_FOR_MARKUP,   /* controls and " \ < > & as \u003c; U+FFFD for a bad byte, too */
    KV_JSON_FOR_TERMINAL, /* \" \\ \b \f \n \r \t, and the other controls as \u001B */
    KV_JSON_MINIMAL,      /* the same, but only below U+0020 */
    KV_JSON_BY_NUMBER,    /* \" \\, and all controls as \u001b */
    KV_JSON_BYTEWISE,     /* \" \\, and each byte that is not printable ASCII as \u00e4 */
};

struct kv_json_writer {
    struct kv_buf *to; /* the output is appended; NULL: it goes to `file` */
    FILE *file;
    enum kv_json_escapes escapes;
    bool is_spaced; /* a space follows each comma and colon */
    /* The first failure, after which nothing is written. KV_TOO_LARGE, KV_NO_MEMORY: of `to`.
     * KV_IO: of `file`. */
    int status;
    size_t depth; /* open objects and arrays */
    bool needs_comma;
};

void kv_json_begin_object(struct kv_json_writer *writer, const char *name);
void kv_json_end_object(struct kv_json_writer *writer);
void kv_json_begin_array(struct kv_json_writer *writer, const char *name);
void kv_json_end_array(struct kv_json_writer *writer);
/* Writes a newline. */
void kv_json_end_line(struct kv_json_writer *writer);
/* Writes white space before the next member or element, and after its comma. */
void kv_json_indent(struct kv_json_writer *writer, const char *space);

/* Writes any text as the name of the next value. */
void kv_json_put_name(struct kv_json_writer *writer, struct kv_slice name);
/* Makes the string that was just written the name of the next value. */
void kv_json_end_name(struct kv_json_writer *writer);

/* A byte that is not UTF-8 becomes U+FFFD, except with KV_JSON_BYTEWISE. Returns whether the
 * string has no such replacement. */
bool kv_json_put_text(struct kv_json_writer *writer, const char *name, struct kv_slice text);
/* NULL is the empty string. */
void kv_json_put_string(struct kv_json_writer *writer, const char *name, const char *text);
/* Writes a string of `prefix`, without escapes, and the bytes in base64. */
void kv_json_put_base64(struct kv_json_writer *writer,
                        const char *name,
                        const char *prefix,
                        struct kv_slice bytes,
                        enum kv_base64_form form);
void kv_json_put_int(struct kv_json_writer *writer, const char *name, int64_t value);
void kv_json_put_uint(struct kv_json_writer *writer, const char *name, uint64_t value);
void kv_json_put_bool(struct kv_json_writer *writer, const char *name, bool value);
void kv_json_put_null(struct kv_json_writer *writer, const char *name);
/* Writes a value that is JSON already, such as the text of a number. */
void kv_json_put_raw(struct kv_json_writer *writer, const char *name, struct kv_slice json);
/* The same for a formatted value, such as "%.3f". There is room for any double with 17 decimals. */
void kv_json_put_format(struct kv_json_writer *writer, const char *name, const char *format, ...)
    KV_PRINTF(3, 4);

#endif
