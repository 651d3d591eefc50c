#define _GNU_SOURCE /* memmem */
#include "common/text/text.h"

#include <stdio.h>
#include <string.h>

size_t kv_utf8_length(const uint8_t *p, size_t size)
{
    uint8_t low = 0x80;
    uint8_t high = 0xbf;
    size_t length;

    if (p[0] < 0x80) {
        return 1;
    }
    if (p[0] < 0xc2 || p[0] > 0xf4) {
        return 0;
    }
    length = p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4;
    low = p[0] == 0xe0 ? 0xa0 : p[0] == 0xf0 ? 0x90 : low;
    high = p[0] == 0xed ? 0x9f : p[0] == 0xf4 ? 0x8f : high;
    if (size < length || p[1] < low || p[1] > high) {
        return 0;
    }
    for (size_t i = 2; i < length; i++) {
        if (p[i] < 0x80 || p[i] > 0xbf) {
            return 0;
        }
    }
    return length;
}

size_t kv_utf8_put(uint8_t *p, uint32_t character)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t size = character < 0x80 ? 1 : character < 0x800 ? 2 : character < 0x10000 ? 3 : 4;

    for (size_t i = size; i > 1; i--) {
        p[i - 1] = (uint8_t)(0x80 | (character & 0x3f));
        character >>= 6;
    }
    p[0] = (uint8_t)(first[size] | character);
    return size;
}

uint32_t kv_utf8_get(const uint8_t *p, size_t length)
{
    uint32_t character = length == 1 ? p[0] : p[0] & (0x7fU >> length);

    for (size_t i = 1; i < length; i++) {
        character = character << 6 | (p[i] & 0x3fU);
    }
    return character;
}

void kv_text_mask(char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        memset(text + i, '?', kv_utf8_control((const uint8_t *)text + i, size - i));
    }
}

bool kv_text_is_null(const char *text, size_t size)
{
    static const char *const spellings[] = {"", "~", "null", "Null", "NULL"};

    for (size_t i = 0; i < sizeof spellings / sizeof spellings[0]; i++) {
        if (strlen(spellings[i]) == size && (size == 0 || memcmp(spellings[i], text, size) == 0)) {
            return true;
        }
    }
    return false;
}

static const char *find_hidden(const uint8_t *p, size_t size)
{
    static const struct {
        const char *bytes;
        const char *name;
    } hidden[] = {
        {"\xc2\xa0", "a no-break space"},
        {"\xe2\x80\xaf", "a no-break space"},
        {"\xe2\x80\x8b", "a space of no width"},
        {"\xef\xbb\xbf", "a byte-order mark"},
        {"```", "a ``` of Markdown"},
    };

    for (size_t i = 0; i < sizeof hidden / sizeof hidden[0]; i++) {
        if (memmem(p, size, hidden[i].bytes, strlen(hidden[i].bytes))) {
            return hidden[i].name;
        }
    }
    return NULL;
}

const char *kv_text_hidden(struct kv_slice text, size_t line, size_t *ret_line)
{
    const uint8_t *p = text.data;
    const uint8_t *end = text.data + text.size;
    const char *found = NULL;

    for (size_t at = 1; p < end && at <= line && !found; at++) {
        const uint8_t *next = memchr(p, '\n', (size_t)(end - p));
        size_t size = (size_t)((next ? next : end) - p);

        found = at + 1 >= line ? find_hidden(p, size) : NULL;
        *ret_line = at;
        p += size + (next != NULL);
    }
    return found;
}

/* By the mark, or, since a file begins with a character of ASCII, by where its zero byte is. */
enum kv_encoding kv_text_encoding(struct kv_slice raw, size_t *ret_mark_size)
{
    static const struct {
        const char *bytes;
        size_t size;
        enum kv_encoding encoding;
    } marks[] = {
        {"\xef\xbb\xbf", 3, KV_UTF8},
        {"\xff\xfe\0\0", 4, KV_UTF32},
        {"\0\0\xfe\xff", 4, KV_UTF32},
        {"\xff\xfe", 2, KV_UTF16_LE},
        {"\xfe\xff", 2, KV_UTF16_BE},
    };

    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        if (raw.size >= marks[i].size && memcmp(raw.data, marks[i].bytes, marks[i].size) == 0) {
            *ret_mark_size = marks[i].size;
            return marks[i].encoding;
        }
    }
    *ret_mark_size = 0;
    if (raw.size >= 4 && raw.data[0] && !raw.data[1] && raw.data[2] && !raw.data[3]) {
        return KV_UTF16_LE;
    }
    if (raw.size >= 4 && !raw.data[0] && raw.data[1] && !raw.data[2] && raw.data[3]) {
        return KV_UTF16_BE;
    }
    return KV_UTF8;
}

size_t kv_text_line(struct kv_slice text, size_t offset)
{
    size_t line = 1;

    for (size_t i = 0; i < offset && i < text.size; i++) {
        line += text.data[i] == '\n' ||
                (text.data[i] == '\r' && (i + 1 == text.size || text.data[i + 1] != '\n'));
    }
    return line;
}

static int wrong(struct kv_error *ret_error, const char *name, size_t line, const char *what)
{
    return kv_error_set(
        ret_error, KV_INVALID, "%.300s line %zu: %s: save the file as UTF-8", name, line, what);
}

static int no_room(struct kv_error *ret_error, const char *name)
{
    return kv_error_set(ret_error, KV_TOO_LARGE, "%.300s: the text is too large", name);
}

static uint32_t get_unit(const uint8_t *p, enum kv_encoding encoding)
{
    return encoding == KV_UTF16_BE ? kv_get_u16_be(p) : kv_get_u16(p);
}

bool kv_text_ends_line(struct kv_slice raw, enum kv_encoding encoding)
{
    if (encoding != KV_UTF16_LE && encoding != KV_UTF16_BE) {
        return raw.size > 0 && raw.data[raw.size - 1] == '\n';
    }
    return raw.size > 0 && raw.size % 2 == 0 && get_unit(raw.data + raw.size - 2, encoding) == '\n';
}

int kv_text_from_utf16(struct kv_slice *raw, enum kv_encoding encoding, struct kv_buf *to)
{
    while (raw->size >= 2) {
        uint32_t character = get_unit(raw->data, encoding);
        const size_t size = character >= 0xd800 && character < 0xdc00 ? 4 : 2;
        uint32_t low;
        uint8_t *p;

        if (raw->size < size) {
            break;
        }
        low = size == 4 ? get_unit(raw->data + 2, encoding) : 0;
        if (low >= 0xdc00 && low < 0xe000) {
            character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
        } else if (character >= 0xd800 && character < 0xe000) {
            return KV_INVALID;
        }
        p = kv_buf_reserve(to, 4);
        if (!p) {
            return KV_TOO_LARGE;
        }
        to->size += kv_utf8_put(p, character);
        *raw = kv_slice_of(raw->data + size, raw->size - size);
    }
    return 0;
}

static int from_utf16(struct kv_slice raw,
                      const char *name,
                      enum kv_encoding encoding,
                      struct kv_buf *scratch,
                      struct kv_error *ret_error)
{
    if (kv_text_from_utf16(&raw, encoding, scratch) == KV_TOO_LARGE) {
        return no_room(ret_error, name);
    }
    if (raw.size > 0) {
        const size_t line = kv_text_line(kv_slice_of(scratch->data, scratch->size), scratch->size);

        return wrong(ret_error, name, line, "this UTF-16 text is corrupt");
    }
    return 0;
}

/* gzip, zstd, xz, and zip, which spreadsheets are, too. */
bool kv_text_is_packed(struct kv_slice raw)
{
    static const char *const marks[] = {"\x1f\x8b", "\x28\xb5\x2f\xfd", "\3757zXZ", "PK\x03\x04"};

    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        if (raw.size > 4 && memcmp(raw.data, marks[i], strlen(marks[i])) == 0) {
            return true;
        }
    }
    return false;
}

static int check(struct kv_slice text, const char *name, struct kv_error *ret_error)
{
    char what[64];

    for (size_t i = 0; i < text.size;) {
        size_t length = kv_utf8_length(text.data + i, text.size - i);

        if (length == 0) {
            snprintf(what, sizeof what, "the byte 0x%02X is not UTF-8", text.data[i]);
            return wrong(ret_error, name, kv_text_line(text, i), what);
        }
        if (text.data[i] == 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "%.300s line %zu: there is a zero byte: this is not a text file",
                                name,
                                kv_text_line(text, i));
        }
        i += length;
    }
    return 0;
}

/* \r\n and \r become \n. May write over what it reads: the text gets no longer. */
static size_t copy_lines(struct kv_slice text, uint8_t *out)
{
    size_t size = 0;

    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != '\r') {
            out[size++] = text.data[i];
        } else if (i + 1 == text.size || text.data[i + 1] != '\n') {
            out[size++] = '\n';
        }
    }
    return size;
}

int kv_text_decode(struct kv_slice raw,
                   const char *name,
                   enum kv_text_kind kind,
                   struct kv_buf *scratch,
                   struct kv_slice *ret_text,
                   struct kv_error *ret_error)
{
    size_t mark_size;
    enum kv_encoding encoding = kv_text_encoding(raw, &mark_size);
    struct kv_slice text = kv_slice_of(raw.data + (raw.size ? mark_size : 0), raw.size - mark_size);
    int status = 0;

    if (encoding == KV_UTF32) {
        return wrong(ret_error, name, 1, "this is UTF-32");
    }
    if (kind == KV_TEXT_SETTINGS && kv_text_is_packed(raw)) {
        return kv_error_set(
            ret_error,
            KV_INVALID,
            "%.300s: the file is compressed, or a spreadsheet: unpack it, or save it "
            "as text",
            name);
    }
    if (encoding != KV_UTF8) {
        status = from_utf16(text, name, encoding, scratch, ret_error);
        text = kv_slice_of(scratch->data, scratch->size);
    }
    if (status == 0 && kind == KV_TEXT_SETTINGS) {
        status = check(text, name, ret_error);
        if (status == 0 && text.size > 0 && memchr(text.data, '\r', text.size)) {
            uint8_t *out = encoding == KV_UTF8 ? kv_buf_reserve(scratch, text.size) : scratch->data;

            if (!out) {
                return no_room(ret_error, name);
            }
            scratch->size = copy_lines(text, out);
            text = kv_slice_of(scratch->data, scratch->size);
        }
    }
    if (status == 0) {
        *ret_text = text.data ? text : kv_slice_of("", 0);
    }
    return status;
}

int kv_text_password(struct kv_slice raw,
                     const char *name,
                     struct kv_buf *scratch,
                     struct kv_slice *ret_text,
                     struct kv_error *ret_error)
{
    struct kv_slice text = {0};
    /* A buffer that grows would leave copies of the password behind. */
    const int status = kv_buf_reserve(scratch, raw.size / 2 * 3 + 4)
                           ? kv_text_decode(raw, name, KV_TEXT_COPIED, scratch, &text, ret_error)
                           : no_room(ret_error, name);

    for (size_t i = text.size; i > 0 && text.data[i - 1] && strchr(" \t\r\n", text.data[i - 1]);
         i--) {
        if (text.data[i - 1] == '\r' || text.data[i - 1] == '\n') {
            text.size = i - 1;
        }
    }
    if (status == 0) {
        *ret_text = text;
    }
    return status;
}
