/* From bytes to words: arrays of RESP, and lines as people type them. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/redis/redis.h"

#include <limits.h>
#include <string.h>

enum {
    TYPE_BYTES = 1, /* '*' or '$' */
    CRLF_BYTES = 2,
    SHORT_HEAD_BYTES = 7, /* read_short_head() looks at so many */
    SHORT_WORDS_MAX = 32,
};

/* ---------------------------------------------------------------- arrays */

/* Reads the number of a head "*3\r\n" at `at`. Returns the size of the head, 0 when it is not all
 * there, or KV_INVALID: then *ret_too_long tells whether the line has no end. */
static int64_t read_any_head(struct kv_slice in, size_t at, int64_t *ret_number, bool *ret_too_long)
{
    const uint8_t *start = in.data + at + TYPE_BYTES;
    const size_t room = in.size - at - TYPE_BYTES;
    const uint8_t *end = memchr(
        start, '\r', room < KV_REDIS_LINE_BYTES_MAX ? room : (size_t)KV_REDIS_LINE_BYTES_MAX);

    *ret_too_long = !end && room >= KV_REDIS_LINE_BYTES_MAX;
    if (!end) {
        return *ret_too_long ? KV_INVALID : 0;
    }
    if ((size_t)(end - start) + CRLF_BYTES > room) {
        return 0;
    }
    if (!kv_int64_parse(kv_slice_of(start, (size_t)(end - start)), ret_number)) {
        return KV_INVALID;
    }
    return TYPE_BYTES + (end - start) + CRLF_BYTES;
}

/* The same for a number from 1 to 99,999 of a head at p. Returns 0 for anything else. */
static inline size_t read_short_head(const uint8_t *p, size_t *ret_number)
{
    size_t number = (size_t)p[TYPE_BYTES] - '0';

    if (number - 1 >= 9) {
        return 0;
    }
#pragma GCC unroll 8
    for (size_t at = TYPE_BYTES + 1; at < SHORT_HEAD_BYTES; at++) {
        if (p[at] == '\r') {
            *ret_number = number;
            return at + CRLF_BYTES;
        }
        if ((size_t)p[at] - '0' > 9) {
            break;
        }
        number = number * 10 + p[at] - '0';
    }
    return 0;
}

static inline int64_t
read_head(struct kv_slice in, size_t at, int64_t *ret_number, bool *ret_too_long)
{
    size_t number = 0;
    const size_t size =
        in.size - at > SHORT_HEAD_BYTES ? read_short_head(in.data + at, &number) : 0;

    *ret_number = (int64_t)number;
    return size > 0 ? (int64_t)size : read_any_head(in, at, ret_number, ret_too_long);
}

/* The head of the array, once. Returns as read_head(). */
static int64_t
read_count(struct kv_slice in, int64_t most, int64_t *ret_n, struct kv_error *ret_error)
{
    bool too_long = false;
    int64_t size = read_head(in, 0, ret_n, &too_long);

    if (size > 0 && *ret_n > most) {
        size = KV_INVALID;
    }
    if (size < 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            too_long ? "Protocol error: too big mbulk count string"
                                     : "Protocol error: invalid multibulk length");
    }
    return size;
}

/* The head of a word at `at`. Returns as read_head(). */
__attribute__((always_inline)) static inline int64_t
read_length(struct kv_slice in, size_t at, int64_t *ret_length, struct kv_error *ret_error)
{
    bool too_long = false;
    int64_t size;

    if (at >= in.size) {
        return 0;
    }
    if (in.data[at] != '$') {
        return kv_error_set(
            ret_error, KV_INVALID, "Protocol error: expected '$', got '%c'", in.data[at]);
    }
    size = read_head(in, at, ret_length, &too_long);
    if (size > 0 && (uint64_t)*ret_length > KV_REDIS_SKIPPED_WORD_BYTES_MAX) {
        size = KV_INVALID;
    }
    if (size < 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            too_long ? "Protocol error: too big bulk count string"
                                     : "Protocol error: invalid bulk length");
    }
    return size;
}

static int refuse_stranger(const char *what, struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_INVALID, "Protocol error: unauthenticated %s length", what);
}

/* Looks on where it stopped the last time, so that a command which comes in pieces is looked
 * through once. Returns its size, or 0. */
static int64_t
measure_array(struct kv_redis_reader *reader, struct kv_slice in, struct kv_error *ret_error)
{
    int64_t number = 0;
    int64_t size;

    if (reader->at == 0) {
        size = read_count(in, reader->borrows ? INT32_MAX : KV_REDIS_WORDS_MAX, &number, ret_error);
        if (size <= 0) {
            return size;
        }
        if (reader->is_stranger && number > KV_REDIS_STRANGER_WORDS_MAX) {
            return refuse_stranger("multibulk", ret_error);
        }
        reader->at = (size_t)size;
        reader->n_words = reader->n_left = number > 0 ? (uint32_t)number : 0;
    }
    for (; reader->n_left > 0; reader->n_left--) {
        size = read_length(in, reader->at, &number, ret_error);
        if (size <= 0) {
            return size;
        }
        if (reader->is_stranger && (uint64_t)number > KV_REDIS_STRANGER_WORD_BYTES_MAX) {
            return refuse_stranger("bulk", ret_error);
        }
        reader->awaited_bytes = reader->at + (size_t)size + (size_t)number + CRLF_BYTES;
        if ((size_t)number + reader->at >
                kv_max_size(KV_REQUEST_BYTES_MAX, reader->long_bytes_max) ||
            reader->n_words > KV_REDIS_WORDS_MAX) {
            reader->skips = reader->borrows;
            reader->awaited_bytes = 0;
            return reader->skips
                       ? 0
                       : kv_error_set(ret_error, KV_INVALID, "Protocol error: invalid bulk length");
        }
        if ((size_t)size + (size_t)number + CRLF_BYTES > in.size - reader->at) {
            return 0;
        }
        reader->at += (size_t)size + (size_t)number + CRLF_BYTES;
    }
    return (int64_t)reader->at;
}

/* Takes what has come of a command that is too large. Returns as kv_redis_read(). */
static int64_t skip_array(struct kv_redis_reader *reader,
                          struct kv_slice in,
                          struct kv_redis_words *ret_words,
                          struct kv_error *ret_error)
{
    static struct kv_slice nothing = {(const uint8_t *)"", 0};
    int64_t length = 0;
    int64_t size = 0;

    while (reader->n_left > 0 && (size = read_length(in, reader->at, &length, ret_error)) > 0) {
        reader->at += (size_t)(size + length + CRLF_BYTES);
        reader->n_left--;
    }
    if (size < 0) {
        return size;
    }
    size = (int64_t)(reader->at < in.size ? reader->at : in.size);
    reader->at -= (size_t)size;
    reader->skips = reader->at > 0 || reader->n_left > 0;
    *ret_words = (struct kv_redis_words){&nothing, !reader->skips, nothing, true};
    return size;
}

/* The words of a whole command that was measured. */
static void split_array(const uint8_t *bytes, struct kv_redis_words *words)
{
    const uint8_t *p = bytes;

    while (*p != '\r') {
        p++;
    }
    for (uint32_t i = 0; i < words->n; i++) {
        size_t size = 0;

        for (p += CRLF_BYTES + TYPE_BYTES; *p != '\r'; p++) {
            size = size * 10 + (size_t)(*p - '0');
        }
        words->words[i] = kv_slice_of(p + CRLF_BYTES, size);
        p += CRLF_BYTES + size;
    }
}

/* Reads a whole array of few, short words in one pass. Returns its size, or 0 for anything else. */
static KV_INLINE size_t read_short_array(struct kv_slice in,
                                         struct kv_arena *arena,
                                         struct kv_redis_words *ret_words)
{
    struct kv_slice found[SHORT_WORDS_MAX], *words;
    size_t n = 0;
    size_t at = in.size >= SHORT_HEAD_BYTES && in.data[0] == '*' ? read_short_head(in.data, &n) : 0;
    uint8_t *bytes;

    if (at == 0 || n > SHORT_WORDS_MAX) {
        return 0;
    }
    for (size_t i = 0, head, size; i < n; i++) {
        if (at + SHORT_HEAD_BYTES > in.size || in.data[at] != '$' ||
            (head = read_short_head(in.data + at, &size)) == 0) {
            return 0;
        }
        found[i] = (struct kv_slice){in.data + at + head, size};
        at += head + size + CRLF_BYTES;
    }
    words = at <= in.size ? kv_arena_alloc(arena, (n + 1) * sizeof *words + at) : NULL;
    if (!words) {
        return 0;
    }
    bytes = (uint8_t *)(words + n + 1);
    for (size_t i = 0; i < n; i++) {
        words[i] = (struct kv_slice){bytes + (found[i].data - in.data), found[i].size};
    }
    *ret_words = (struct kv_redis_words){.words = words, .n = (uint32_t)n, .bytes = {bytes, at}};
    memcpy(bytes, in.data, at);
    return at;
}
_Static_assert(SHORT_WORDS_MAX * 100100ull < KV_COPY_BYTES_MAX, "a short array is copied");

/* ---------------------------------------------------------------- lines */

/* Returns the size of the line with its end, or 0. */
static int64_t
measure_line(struct kv_redis_reader *reader, struct kv_slice in, struct kv_error *ret_error)
{
    const uint8_t *end = memchr(in.data + reader->at, '\n', in.size - reader->at);

    if (end) {
        return end - in.data + 1;
    }
    reader->at = in.size;
    return in.size > KV_REDIS_LINE_BYTES_MAX
               ? kv_error_set(ret_error, KV_INVALID, "Protocol error: too big inline request")
               : 0;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* The character of an escape at p, which stands on the backslash and is moved to its last one. */
static uint8_t unescape(uint8_t **p, const uint8_t *end)
{
    static const char letters[] = "nrtba";
    static const char meant[] = "\n\r\t\b\a";
    const char *letter;

    if (end - *p > 3 && (*p)[1] == 'x' && hex_digit((*p)[2]) >= 0 && hex_digit((*p)[3]) >= 0) {
        *p += 3;
        return (uint8_t)(hex_digit((*p)[-1]) * 16 + hex_digit((*p)[0]));
    }
    (*p)++;
    letter = **p ? strchr(letters, **p) : NULL;
    return letter ? (uint8_t)meant[letter - letters] : **p;
}

/* Takes a word's part in quotes, whose first one is at *p, and writes it to `to`. Returns its end
 * there; NULL: no second quote, or no blank after it. */
static uint8_t *unquote(uint8_t **p, const uint8_t *end, uint8_t *to)
{
    const uint8_t quote = *(*p)++;

    for (; *p < end && **p != quote; (*p)++) {
        if (**p == '\\' && quote == '"' && end - *p > 1) {
            *to++ = unescape(p, end);
        } else if (**p == '\\' && quote == '\'' && end - *p > 1 && (*p)[1] == '\'') {
            *to++ = *++*p;
        } else {
            *to++ = **p;
        }
    }
    if (*p >= end) {
        return NULL;
    }
    (*p)++;
    return *p == end || is_blank(**p) ? to : NULL;
}

/* The words of a line, in place: none becomes longer. */
static int split_line(uint8_t *line, size_t size, struct kv_redis_words *words)
{
    uint8_t *p = line;
    uint8_t *const end = line + strnlen((const char *)line, size);

    words->n = 0;
    for (;;) {
        uint8_t *to;
        uint8_t *start;

        while (p < end && is_blank(*p)) {
            p++;
        }
        if (p == end) {
            return 0;
        }
        start = to = p;
        while (p < end && !is_blank(*p)) {
            if (*p == '"' || *p == '\'') {
                to = unquote(&p, end, to);
                if (!to) {
                    return KV_INVALID;
                }
                break;
            }
            *to++ = *p++;
        }
        words->words[words->n++] = kv_slice_of(start, (size_t)(to - start));
    }
}

/* ---------------------------------------------------------------- both */

static KV_APART int64_t read_any(struct kv_redis_reader *reader,
                                 struct kv_slice in,
                                 struct kv_arena *arena,
                                 struct kv_redis_words *ret_words,
                                 struct kv_error *ret_error)
{
    const bool is_line = in.data[0] != '*';
    int64_t size = 0;
    size_t room;
    uint8_t *bytes;

    if (!reader->skips) {
        size = is_line ? measure_line(reader, in, ret_error) : measure_array(reader, in, ret_error);
    }
    if (reader->skips) {
        return skip_array(reader, in, ret_words, ret_error);
    }
    if (size <= 0) {
        return size;
    }
    /* In a line a blank stands between two words. */
    room = is_line ? (size_t)size / 2 + 1 : reader->n_words;
    *ret_words = (struct kv_redis_words){.n = reader->n_words};
    bytes = reader->borrows && (size_t)size > KV_COPY_BYTES_MAX
                ? (uint8_t *)(uintptr_t)in.data
                : kv_arena_copy(arena, in.data, (size_t)size);
    *reader = (struct kv_redis_reader){0};
    ret_words->words = kv_arena_alloc(arena, (room + 1) * sizeof *ret_words->words);
    if (!bytes || !ret_words->words) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a command");
    }
    ret_words->bytes = kv_slice_of(bytes, (size_t)size);
    if (!is_line) {
        split_array(bytes, ret_words);
    } else if (split_line(bytes, (size_t)size - 1, ret_words) != 0) {
        return kv_error_set(ret_error, KV_INVALID, "Protocol error: unbalanced quotes in request");
    }
    return size;
}

KV_INLINE int64_t kv_redis_read(struct kv_redis_reader *reader,
                                struct kv_slice in,
                                struct kv_arena *arena,
                                struct kv_redis_words *ret_words,
                                struct kv_error *ret_error)
{
    const size_t size = reader->at == 0 && !reader->skips && !reader->is_stranger
                            ? read_short_array(in, arena, ret_words)
                            : 0;

    return size > 0 || in.size == 0 ? (int64_t)size
                                    : read_any(reader, in, arena, ret_words, ret_error);
}
