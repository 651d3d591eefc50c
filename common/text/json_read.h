/* Reads JSON (RFC 8259) token by token, and checks its grammar and its UTF-8. It builds no tree and
 * allocates nothing. Numbers stay the text that was written. Pure; any thread.
 *
 *     struct kv_json_reader reader = {.text = text, .depth_max = 8, .values_max = 1000};
 *
 *     do {
 *         token = kv_json_next(&reader);
 *     } while (token.kind != KV_JSON_FAULT && reader.depth > 0);
 *
 * A text may hold several values, one after another. */
#ifndef KV_COMMON_JSON_READ_H
#define KV_COMMON_JSON_READ_H

#include "common/bytes.h"

enum { KV_JSON_READER_DEPTH_MAX = 2048 };

enum kv_json_kind {
    KV_JSON_FAULT,
    KV_JSON_OBJECT, /* it begins */
    KV_JSON_ARRAY,
    KV_JSON_END,  /* of the innermost object or array */
    KV_JSON_NAME, /* of a member, with its colon; the value follows */
    KV_JSON_STRING,
    KV_JSON_NUMBER,
    KV_JSON_TRUE,
    KV_JSON_FALSE,
    KV_JSON_NULL,
};

enum kv_json_fault {
    KV_JSON_NO_FAULT,
    KV_JSON_NO_VALUE, /* also a number that is cut off */
    KV_JSON_NO_COMMA, /* and no closing bracket */
    KV_JSON_NO_NAME,
    KV_JSON_NO_COLON,
    KV_JSON_TOO_DEEP,
    KV_JSON_TOO_MANY,
    /* In a string or a name: */
    KV_JSON_NO_QUOTE, /* the text ends */
    KV_JSON_CONTROL,
    KV_JSON_BAD_ESCAPE,
    KV_JSON_BAD_UTF8,
};

struct kv_json_token {
    enum kv_json_kind kind;
    bool has_escapes;
    size_t offset; /* of its first byte; also of a value or name that has a fault */
    /* Borrowed: a number or word; of a string or name, what is between the quotes. Empty for
     * a bracket, and for a value that has a fault. */
    struct kv_slice text;
};

struct kv_json_reader {
    /* The caller sets these, and zeroes the rest. `at` and `n_values` may continue another reader.
     */
    struct kv_slice text;
    size_t depth_max;      /* of objects and arrays; at most KV_JSON_READER_DEPTH_MAX */
    size_t values_max;     /* members and elements, of all levels together */
    bool mends_surrogates; /* half of a pair is U+FFFD instead of KV_JSON_BAD_ESCAPE */

    size_t at;         /* after the last token, or where the fault is */
    size_t n_newlines; /* before `at` */
    size_t n_values;
    size_t depth;
    enum kv_json_fault fault;
    uint8_t arrays[KV_JSON_READER_DEPTH_MAX / 8 + 1]; /* a bit for each depth */
    enum { KV_JSON_AT_VALUE, KV_JSON_AT_FIRST, KV_JSON_AT_COMMA } state;
};

/* Tells whether the innermost open level is an array. */
static inline bool kv_json_is_in_array(const struct kv_json_reader *reader)
{
    return reader->arrays[reader->depth / 8] >> reader->depth % 8 & 1;
}

/* Returns the first position from `at` on whose byte is a quote, a backslash, below 0x20 or not
 * ASCII; or the size of the text. */
static inline size_t kv_json_skip_plain(struct kv_slice text, size_t at)
{
    const uint64_t ones = UINT64_MAX / 255;

    for (; text.size - at >= sizeof ones; at += sizeof ones) {
        const uint64_t word = kv_get_u64(text.data + at);
        /* Such a byte gets its high bit. A borrow marks only bytes after it. */
        const uint64_t marks = (word | (word - ones * 0x20) | ((word ^ ones * '"') - ones) |
                                ((word ^ ones * '\\') - ones)) &
                               ones * 0x80;

        if (marks != 0) {
            return at + (size_t)__builtin_ctzll(marks) / 8;
        }
    }
    while (at < text.size && text.data[at] >= 0x20 && text.data[at] < 0x80 &&
           text.data[at] != '"' && text.data[at] != '\\') {
        at++;
    }
    return at;
}

/* Returns the next token. After KV_JSON_FAULT, `fault` says why, and the reader is of no more use.
 */
struct kv_json_token kv_json_next(struct kv_json_reader *reader);
/* Skips white space, and tells whether the text ends there. */
bool kv_json_at_end(struct kv_json_reader *reader);
/* Writes the content of a string or name, and returns its size, at most that of the token's text.
 * `to` may be that text itself, or begin before it. */
size_t kv_json_unescape(const struct kv_json_token *token, uint8_t *to);
/* Tells whether the whole text is a number of JSON. */
bool kv_json_is_number(struct kv_slice text);

#endif
