/* Recognizes compact text. Each command does this for its whole document, so it is one loop that
 * makes no tokens. compact.c reads every text that fails here, and names its fault. */
#include "common/json/members.h"
#include "common/json/splice.h"
#include "common/text/json_read.h"
#include "common/text/number.h"
#include "common/text/text.h"

#include <math.h>

enum {
    COMPARED_NAMES_MAX = 8,    /* of an object; more are hashed */
    FINITE_NUMBER_BYTES = 200, /* with an exponent of two digits at most */
    FIRST_NAMES = 64,
};

struct name {
    uint32_t at, size; /* with the quotes */
};

struct checker {
    struct kv_json *json;
    struct kv_json_list *splices;
    struct kv_json_list names; /* of the open objects */
    struct kv_json_members members;
};

/* An open array or object. */
struct level {
    uint32_t closer;
    uint32_t names_size; /* when it began */
};

/* Returns 0 at the end of the text. */
static inline uint8_t byte_at(struct kv_slice text, size_t at)
{
    return at < text.size ? text.data[at] : 0;
}

/* Returns the size of an escape or of a character that is not ASCII; 0: it is not compact. */
static size_t special_size(struct kv_slice rest)
{
    const uint8_t letter = byte_at(rest, 1), high = byte_at(rest, 4), low = byte_at(rest, 5);

    if (byte_at(rest, 0) != '\\') {
        return byte_at(rest, 0) >= 0x80 ? kv_utf8_length(rest.data, rest.size) : 0;
    }
    if (letter != 'u') {
        return letter != 0 && strchr("\"\\bfnrt", letter) ? 2 : 0;
    }
    if (low == 0 || memcmp(rest.data, "\\u00", 4) != 0 || (high != '0' && high != '1')) {
        return 0;
    }
    return strchr(high == '0' ? "01234567bef" : "0123456789abcdef", low) ? 6 : 0;
}

/* The functions pass_*() return the offset after what begins at `at`; 0: it is not compact. */

static size_t pass_special_string(const struct kv_json *json, size_t at)
{
    const struct kv_slice text = json->text;

    while (byte_at(text, at) != '"') {
        const size_t size = special_size(kv_slice_after(text, at));

        if (size == 0 || !kv_json_spend(json->work, 1)) {
            return 0;
        }
        at += size;
        at = byte_at(text, at) >= 0x80 ? at : kv_json_skip_plain(text, at);
    }
    return at + 1;
}

static inline size_t pass_string(const struct kv_json *json, struct kv_slice text, size_t at)
{
    at = kv_json_skip_plain(text, at + 1);
    return byte_at(text, at) == '"' ? at + 1 : pass_special_string(json, at);
}

static inline size_t pass_digits(struct kv_slice text, size_t at)
{
    size_t end = at;

    while (end < text.size && (uint8_t)(text.data[end] - '0') <= 9) {
        end++;
    }
    return end > at ? end : 0;
}

static inline size_t pass_number(const struct kv_json *json, struct kv_slice text, size_t at)
{
    size_t end = at + (byte_at(text, at) == '-'), exponent = SIZE_MAX - 2;

    end = byte_at(text, end) == '0' ? end + 1 : pass_digits(text, end);
    if (end != 0 && byte_at(text, end) == '.') {
        end = pass_digits(text, end + 1);
    }
    if (end != 0 && (byte_at(text, end) | 0x20) == 'e') {
        exponent = end + 1 + (byte_at(text, end + 1) == '-' || byte_at(text, end + 1) == '+');
        end = pass_digits(text, exponent);
    }
    if (end > exponent + 2 || end > at + FINITE_NUMBER_BYTES) {
        return isinf(kv_json_number(json->work, kv_json_span(json, at, end)).real) ? 0 : end;
    }
    return end;
}

static inline size_t pass_word(struct kv_slice text, size_t at, const char *word)
{
    const size_t size = strlen(word);

    return text.size - at >= size && memcmp(text.data + at, word, size) == 0 ? at + size : 0;
}

static inline size_t pass_scalar(const struct kv_json *json, struct kv_slice text, size_t at)
{
    const uint8_t c = byte_at(text, at);

    return c == '"'   ? pass_string(json, text, at)
           : c <= '9' ? pass_number(json, text, at)
           : c == 't' ? pass_word(text, at, "true")
           : c == 'f' ? pass_word(text, at, "false")
                      : pass_word(text, at, "null");
}

/* Also passes the colon, and notes the name. */
static inline size_t pass_name(struct checker *checker, struct kv_slice text, size_t at)
{
    const size_t end = byte_at(text, at) == '"' ? pass_string(checker->json, text, at) : 0;
    const struct name name = {(uint32_t)at, (uint32_t)(end - at)};

    kv_json_add(checker->json->work, &checker->names, &name, sizeof name);
    return end != 0 && byte_at(text, end) == ':' ? end + 1 : 0;
}

/* Tells whether two names have the same size, first byte and last byte. */
static inline bool has_similar_names(const uint8_t *text, const struct name *names, size_t n)
{
    uint32_t tags[COMPARED_NAMES_MAX];
    bool is_found = false;

    for (size_t i = 0; i < n; i++) {
        tags[i] = names[i].size << 16 | (uint32_t)text[names[i].at + 1] << 8 |
                  text[names[i].at + names[i].size - 2];
        for (size_t k = 0; k < i; k++) {
            is_found |= tags[k] == tags[i];
        }
    }
    return is_found;
}

static void remove_duplicates(struct checker *checker, const struct name *names, size_t n)
{
    const struct kv_json *json = checker->json;

    if (!kv_json_members_reset(&checker->members, n)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const size_t at = names[i].at, size = names[i].size;
        uint32_t *first =
            kv_json_members_slot(&checker->members, kv_json_span(json, at, at + size));

        if (json->work->status != 0) {
            return;
        }
        if (*first == 0) {
            *first = names[i].at;
        } else {
            kv_json_replace(
                json, checker->splices, *first + size + 1, kv_json_value(json, at + size + 1));
            kv_json_remove(json, checker->splices, at, kv_json_end(json, at));
        }
    }
}

static inline void end_level(struct checker *checker, const struct level *level)
{
    const struct name *names =
        (const struct name *)checker->names.data + level->names_size / sizeof *names;
    const size_t n = (checker->names.size - level->names_size) / sizeof *names;

    if (n > COMPARED_NAMES_MAX ||
        (n > 1 && has_similar_names(checker->json->text.data, names, n))) {
        remove_duplicates(checker, names, n);
    }
    checker->names.size = level->names_size;
}

bool kv_json_check(struct kv_json *json, struct kv_json_list *splices)
{
    const struct kv_slice text = json->text;
    struct name first_names[FIRST_NAMES];
    struct checker checker = {json, splices, {first_names, 0, sizeof first_names}, {.json = json}};
    struct level levels[KV_JSON_DEPTH_MAX + 1];
    size_t at = 0, counted = 0, depth = 0;

    json->depth = 0;
    for (;;) {
        const uint8_t c = byte_at(text, at);
        bool is_complete = true; /* the value that begins here */

        if (!kv_json_opens(c)) {
            at = pass_scalar(json, text, at);
        } else if (depth < KV_JSON_DEPTH_MAX) {
            levels[++depth] = (struct level){c == '[' ? ']' : '}', (uint32_t)checker.names.size};
            json->depth = depth > json->depth ? depth : json->depth;
            is_complete = byte_at(text, ++at) == levels[depth].closer;
        } else {
            return false;
        }
        if (at == 0) {
            return false;
        }
        for (; is_complete && depth > 0 && byte_at(text, at) != ','; at++) {
            if (byte_at(text, at) != levels[depth].closer) {
                return false;
            }
            end_level(&checker, &levels[depth--]);
        }
        if (depth == 0 || at - counted >= KV_JSON_CHARGED_STEPS) {
            if (!kv_json_spend(json->work, at - counted) || depth == 0) {
                return json->work->status == 0 && at == text.size;
            }
            counted = at;
        }
        at += is_complete;
        if (levels[depth].closer == '}' && (at = pass_name(&checker, text, at)) == 0) {
            return false;
        }
    }
}
