#include "common/text/json_read.h"

#include "common/assert.h"
#include "common/text/number.h"
#include "common/text/text.h"

#include <string.h>

/* Returns the next byte; -1 at the end. */
static int peek(const struct kv_json_reader *reader)
{
    return reader->at < reader->text.size ? reader->text.data[reader->at] : -1;
}

static bool take(struct kv_json_reader *reader, int c)
{
    const bool is_there = peek(reader) == c;

    reader->at += is_there;
    return is_there;
}

/* Returns the byte after the white space, as peek(). */
static inline int skip_space(struct kv_json_reader *reader)
{
    int c;

    while ((c = peek(reader)) <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r')) {
        reader->n_newlines += c == '\n';
        reader->at++;
    }
    return c;
}

static enum kv_json_kind fail(struct kv_json_reader *reader, enum kv_json_fault fault)
{
    reader->fault = fault;
    return KV_JSON_FAULT;
}

/* ---------------------------------------------------------------- numbers and words */

static bool take_digits(struct kv_json_reader *reader)
{
    const size_t start = reader->at;

    while (peek(reader) >= '0' && peek(reader) <= '9') {
        reader->at++;
    }
    return reader->at > start;
}

static bool take_number(struct kv_json_reader *reader)
{
    (void)take(reader, '-');
    if ((!take(reader, '0') && !take_digits(reader)) ||
        (take(reader, '.') && !take_digits(reader))) {
        return false;
    }
    if (take(reader, 'e') || take(reader, 'E')) {
        (void)(take(reader, '+') || take(reader, '-'));
        return take_digits(reader);
    }
    return true;
}

bool kv_json_is_number(struct kv_slice text)
{
    struct kv_json_reader reader = {.text = text};

    return take_number(&reader) && reader.at == text.size;
}

static inline enum kv_json_kind
read_word(struct kv_json_reader *reader, const char *word, enum kv_json_kind kind)
{
    const size_t size = strlen(word);

    if (reader->text.size - reader->at < size ||
        memcmp(reader->text.data + reader->at, word, size) != 0) {
        return fail(reader, KV_JSON_NO_VALUE);
    }
    reader->at += size;
    return kind;
}

/* ---------------------------------------------------------------- strings */

static bool is_surrogate(uint32_t character)
{
    return character >= 0xd800 && character < 0xe000;
}

/* Returns the value of \uXXXX at `at`; -1 if something else is there. */
static int32_t code_unit_at(struct kv_slice text, size_t at)
{
    int32_t unit = 0;

    if (text.size - at < 6 || text.data[at] != '\\' || text.data[at + 1] != 'u') {
        return -1;
    }
    for (size_t i = at + 2; i < at + 6; i++) {
        const int digit = kv_hex_digit(text.data[i]);

        if (digit < 0) {
            return -1;
        }
        unit = unit << 4 | digit;
    }
    return unit;
}

/* Reads the escape at `at`, and returns its size; 0 if it is invalid. The character may be half of
 * a surrogate pair. */
static size_t read_escape(struct kv_slice text, size_t at, uint32_t *ret_character)
{
    static const uint8_t meanings[256] = {['"'] = '"',
                                          ['\\'] = '\\',
                                          ['/'] = '/',
                                          ['b'] = '\b',
                                          ['f'] = '\f',
                                          ['n'] = '\n',
                                          ['r'] = '\r',
                                          ['t'] = '\t'};
    int32_t unit, low;

    *ret_character = text.size - at > 1 ? meanings[text.data[at + 1]] : 0;
    if (*ret_character != 0) {
        return 2;
    }
    unit = code_unit_at(text, at);
    low = unit >= 0xd800 && unit < 0xdc00 ? code_unit_at(text, at + 6) : -1;
    if (low >= 0xdc00 && low < 0xe000) {
        *ret_character = 0x10000 + ((uint32_t)(unit - 0xd800) << 10) + (uint32_t)(low - 0xdc00);
        return 12;
    }
    *ret_character = (uint32_t)unit;
    return unit < 0 ? 0 : 6;
}

/* Takes a character of a string that is not plain ASCII. */
static enum kv_json_fault take_special(struct kv_json_reader *reader, struct kv_json_token *token)
{
    const int c = peek(reader);
    uint32_t character;
    size_t size;

    if (c < 0x20) {
        return c < 0 ? KV_JSON_NO_QUOTE : KV_JSON_CONTROL;
    }
    if (c != '\\') {
        size = kv_utf8_length(reader->text.data + reader->at, reader->text.size - reader->at);
        reader->at += size;
        return size > 0 ? KV_JSON_NO_FAULT : KV_JSON_BAD_UTF8;
    }
    size = read_escape(reader->text, reader->at, &character);
    if (size == 0 || (is_surrogate(character) && !reader->mends_surrogates)) {
        return KV_JSON_BAD_ESCAPE;
    }
    token->has_escapes = true;
    reader->at += size;
    return KV_JSON_NO_FAULT;
}

/* Reads the string whose opening quote is next. */
static enum kv_json_kind read_string(struct kv_json_reader *reader, struct kv_json_token *token)
{
    const struct kv_slice text = reader->text;
    const size_t start = ++reader->at;

    do {
        const size_t at = kv_json_skip_plain(text, reader->at);

        reader->at = at;
        if (take(reader, '"')) {
            token->text = (struct kv_slice){text.data + start, at - start};
            return KV_JSON_STRING;
        }
        reader->fault = take_special(reader, token);
    } while (reader->fault == KV_JSON_NO_FAULT);
    return KV_JSON_FAULT;
}

size_t kv_json_unescape(const struct kv_json_token *token, uint8_t *to)
{
    const struct kv_slice raw = token->text;
    size_t size = 0;

    if (!token->has_escapes) {
        memmove(to, raw.data, raw.size);
        return raw.size;
    }
    for (size_t i = 0; i < raw.size;) {
        uint32_t character;

        if (raw.data[i] == '\\') {
            i += read_escape(raw, i, &character);
            size += kv_utf8_put(to + size, is_surrogate(character) ? 0xfffd : character);
        } else {
            const uint8_t *next = memchr(raw.data + i, '\\', raw.size - i);
            const size_t run = (next ? (size_t)(next - raw.data) : raw.size) - i;

            memmove(to + size, raw.data + i, run);
            size += run;
            i += run;
        }
    }
    return size;
}

/* ---------------------------------------------------------------- grammar */

static enum kv_json_kind begin_level(struct kv_json_reader *reader, bool is_array)
{
    KV_ASSERT(reader->depth_max <= KV_JSON_READER_DEPTH_MAX);
    if (reader->depth == reader->depth_max) {
        return fail(reader, KV_JSON_TOO_DEEP);
    }
    reader->at++;
    reader->depth++;
    if (kv_json_is_in_array(reader) != is_array) {
        reader->arrays[reader->depth / 8] ^= (uint8_t)(1u << reader->depth % 8);
    }
    reader->state = KV_JSON_AT_FIRST;
    return is_array ? KV_JSON_ARRAY : KV_JSON_OBJECT;
}

static enum kv_json_kind read_value(struct kv_json_reader *reader, struct kv_json_token *token)
{
    const int c = skip_space(reader);
    enum kv_json_kind kind;

    token->offset = reader->at;
    reader->state = KV_JSON_AT_COMMA;
    switch (c) {
    case '"':
        return read_string(reader, token);
    case '{':
    case '[':
        return begin_level(reader, c == '[');
    case 't':
        kind = read_word(reader, "true", KV_JSON_TRUE);
        break;
    case 'f':
        kind = read_word(reader, "false", KV_JSON_FALSE);
        break;
    case 'n':
        kind = read_word(reader, "null", KV_JSON_NULL);
        break;
    default:
        kind = take_number(reader) ? KV_JSON_NUMBER : fail(reader, KV_JSON_NO_VALUE);
    }
    if (kind != KV_JSON_FAULT) {
        token->text.data = reader->text.data + token->offset;
        token->text.size = reader->at - token->offset;
    }
    return kind;
}

static enum kv_json_kind read_name(struct kv_json_reader *reader, struct kv_json_token *token)
{
    const int c = skip_space(reader);

    token->offset = reader->at;
    if (c != '"') {
        return fail(reader, KV_JSON_NO_NAME);
    }
    if (read_string(reader, token) == KV_JSON_FAULT) {
        return KV_JSON_FAULT;
    }
    if (skip_space(reader) != ':') {
        return fail(reader, KV_JSON_NO_COLON);
    }
    reader->at++;
    reader->state = KV_JSON_AT_VALUE;
    return KV_JSON_NAME;
}

static enum kv_json_kind read_token(struct kv_json_reader *reader, struct kv_json_token *token)
{
    const bool is_in_array = kv_json_is_in_array(reader);

    if (reader->depth > 0 && reader->state != KV_JSON_AT_VALUE) {
        const int c = skip_space(reader);

        token->offset = reader->at;
        if (c == (is_in_array ? ']' : '}')) {
            reader->at++;
            reader->depth--;
            reader->state = KV_JSON_AT_COMMA;
            return KV_JSON_END;
        }
        if (reader->state == KV_JSON_AT_COMMA && !take(reader, ',')) {
            return fail(reader, KV_JSON_NO_COMMA);
        }
        if (++reader->n_values > reader->values_max) {
            return fail(reader, KV_JSON_TOO_MANY);
        }
        if (!is_in_array) {
            return read_name(reader, token);
        }
    }
    return read_value(reader, token);
}

struct kv_json_token kv_json_next(struct kv_json_reader *reader)
{
    struct kv_json_token token = {0};

    token.kind = read_token(reader, &token);
    return token;
}

bool kv_json_at_end(struct kv_json_reader *reader)
{
    return skip_space(reader) < 0;
}
