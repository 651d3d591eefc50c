/* Text as people save it, made the text that a parser reads: UTF-8 without a byte-order mark, lines
 * that end with \n. Pure; not tied to a format. */
#ifndef KV_COMMON_TEXT_H
#define KV_COMMON_TEXT_H

#include "common/bytes.h"
#include "common/limits.h"

/* Length of the well-formed UTF-8 character at p, 0 when there is none (RFC 3629: no surrogates, no
 * overlong forms, at most U+10FFFF). size is at least 1. */
size_t kv_utf8_length(const uint8_t *p, size_t size);
/* Writes the character to p, which has room for 4 bytes; returns how many. */
size_t kv_utf8_put(uint8_t *p, uint32_t character);
/* Returns the well-formed character of this length at p. */
uint32_t kv_utf8_get(const uint8_t *p, size_t length);
/* Returns the length of the control character at p, or 0. These act on a terminal (up to U+001F,
 * U+007F to U+009F), or reorder the text after them (U+202A to U+202E, U+2066 to U+2069). size is
 * at least 1. */
static inline size_t kv_utf8_control(const uint8_t *p, size_t size)
{
    if (p[0] < 0x20 || p[0] == 0x7f) {
        return 1;
    }
    if (p[0] == 0xc2 && size >= 2) {
        return p[1] >= 0x80 && p[1] <= 0x9f ? 2 : 0;
    }
    if (p[0] == 0xe2 && size >= 3 && p[1] == 0x80) {
        return p[2] >= 0xaa && p[2] <= 0xae ? 3 : 0;
    }
    return p[0] == 0xe2 && size >= 3 && p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9 ? 3 : 0;
}

/* Overwrites each byte of the control characters in a message with '?'. */
void kv_text_mask(char *text, size_t size);

/* Tells from its first eight bytes whether a file is compressed, or a spreadsheet. */
bool kv_text_is_packed(struct kv_slice raw);

enum kv_encoding { KV_UTF8, KV_UTF16_LE, KV_UTF16_BE, KV_UTF32 };
/* Recognizes the encoding from the first four bytes of a text. */
enum kv_encoding kv_text_encoding(struct kv_slice raw, size_t *ret_mark_size);
/* Tells whether the bytes, which begin with a whole character, end with a whole \n. */
bool kv_text_ends_line(struct kv_slice raw, enum kv_encoding encoding);
/* Moves the whole characters of *raw to `to`, as UTF-8. A character that is cut off stays in *raw.
 * KV_INVALID: half of a surrogate pair; KV_TOO_LARGE: `to` has no room. */
int kv_text_from_utf16(struct kv_slice *raw,
                       enum kv_encoding encoding,
                       struct kv_buf *to) KV_MUST_CHECK;

enum kv_text_kind {
    KV_TEXT_SETTINGS, /* something is read from it: other encodings and zero bytes are refused */
    KV_TEXT_COPIED,   /* it is copied to somewhere: only the mark goes, and UTF-16 becomes UTF-8 */
};
/* *ret_text is `raw`, or part of it, where nothing has to be changed, else in `scratch`, an empty
 * buffer with a maximum; its data is never NULL. KV_INVALID names the file and the line, and tells
 * to save it as UTF-8; KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_text_decode(struct kv_slice raw,
                   const char *name,
                   enum kv_text_kind kind,
                   struct kv_buf *scratch,
                   struct kv_slice *ret_text,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Of a password's file: the longest password in UTF-16, and blank lines after it. */
#define KV_PASSWORD_FILE_BYTES_MAX (4 * (size_t)KV_PASSWORD_BYTES_MAX)
/* Decodes a file that holds a password as KV_TEXT_COPIED does, and drops the line ends and blank
 * lines at its end. Spaces stay. The caller cleanses `scratch`. */
int kv_text_password(struct kv_slice raw,
                     const char *name,
                     struct kv_buf *scratch,
                     struct kv_slice *ret_text,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* The line, from 1, of a byte: lines end with \n, \r\n or \r. */
size_t kv_text_line(struct kv_slice text, size_t offset);
/* What nobody sees on a line (from 1) and no parser takes, out of web pages and chats: "a no-break
 * space". *ret_line is that line or the one before it, since some parsers notice late. NULL:
 * nothing of the kind. */
const char *kv_text_hidden(struct kv_slice text, size_t line, size_t *ret_line);

/* One of YAML's spellings of null: null Null NULL ~ and nothing at all. Of a plain scalar only. */
bool kv_text_is_null(const char *text, size_t size);

#endif
