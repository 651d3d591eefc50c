#include "server/api/dynamodb/documents/json.h"

#include "common/inline.h"
#include "common/text/number.h"
#include "server/api/dynamodb/documents/array.h"

#include <inttypes.h>
#include <string.h>

enum {
    ESCAPE_BYTES = 6, /* \u0000 */
    /* The tokenizer cannot pause, so it sees only enough for the longest string of an item. */
    TOKEN_BYTES_MAX = ESCAPE_BYTES * (KV_DYNAMO_ITEM_BYTES_MAX + 1024),
    /* Of one parameter that is no item. Far more would end as a lack of memory, which SDKs retry.
     */
    ELEMENTS_MAX = 65536,
    WORDS_BYTES_MAX = 256,
};

#define UNSATISFIED "Value at '%.*s' failed to satisfy constraint: Member must "

/* ---------------------------------------------------------------- tokens */

struct kv_json_reader kv_dynamo_json_reader(struct kv_slice text)
{
    return (struct kv_json_reader){
        .text = text, .depth_max = KV_DYNAMO_JSON_DEPTH_MAX, .values_max = KV_DYNAMO_VALUES_MAX};
}

static bool fail_syntax(struct kv_dynamo_work *work, const struct kv_json_reader *reader)
{
    return kv_dynamo_fail(
        work, KV_DYNAMO_SERIALIZATION, "The JSON is invalid at byte %zu", reader->at);
}

static void
report_fault(struct kv_dynamo_work *work, const struct kv_json_reader *reader, size_t start)
{
    if (reader->fault == KV_JSON_TOO_DEEP) {
        kv_dynamo_refuse(
            work, "Nesting Levels have exceeded supported limits at byte %zu", reader->at);
    } else if (reader->fault == KV_JSON_TOO_MANY) {
        kv_dynamo_refuse(work, "The JSON has more than %d values", KV_DYNAMO_VALUES_MAX);
    } else if (reader->at - start > TOKEN_BYTES_MAX - 2 * ESCAPE_BYTES) {
        kv_dynamo_refuse(
            work,
            "Item size has exceeded the maximum allowed size: the value at byte %zu is too long",
            start);
    } else {
        fail_syntax(work, reader);
    }
}

struct kv_json_token kv_dynamo_json_next(struct kv_dynamo_work *work, struct kv_json_reader *reader)
{
    const size_t start = reader->at;
    const size_t size = reader->text.size;
    struct kv_json_token token;

    if (!kv_dynamo_ok(work)) {
        return (struct kv_json_token){.kind = KV_JSON_FAULT};
    }
    reader->text.size = size - start > TOKEN_BYTES_MAX ? start + TOKEN_BYTES_MAX : size;
    token = kv_json_next(reader);
    reader->text.size = size;
    if (token.kind == KV_JSON_FAULT) {
        report_fault(work, reader, start);
    }
    kv_dynamo_step_over(reader->at - start);
    return token;
}

void kv_dynamo_json_skip(struct kv_dynamo_work *work,
                         struct kv_json_reader *reader,
                         enum kv_json_kind kind)
{
    const size_t depth = reader->depth - (kind == KV_JSON_OBJECT || kind == KV_JSON_ARRAY);

    while (reader->depth > depth && kv_dynamo_ok(work)) {
        kv_dynamo_json_next(work, reader);
    }
}

bool kv_dynamo_json_end(struct kv_dynamo_work *work, struct kv_json_reader *reader)
{
    if (reader->text.size - reader->at > TOKEN_BYTES_MAX || !kv_json_at_end(reader)) {
        fail_syntax(work, reader);
    }
    return kv_dynamo_ok(work);
}

struct kv_slice kv_dynamo_json_content(struct kv_dynamo_work *work,
                                       const struct kv_json_token *token)
{
    uint8_t *content;

    if (!token->has_escapes) {
        return token->text;
    }
    content = kv_dynamo_alloc(work, token->text.size, 1);
    return kv_slice_of(content, content ? kv_json_unescape(token, content) : 0);
}

bool kv_dynamo_json_expect(struct kv_dynamo_work *work,
                           struct kv_slice name,
                           enum kv_json_kind kind,
                           enum kv_json_kind expected)
{
    static const char *const kinds[] = {
        [KV_JSON_OBJECT] = "an object",
        [KV_JSON_ARRAY] = "an array",
        [KV_JSON_STRING] = "a string",
        [KV_JSON_NUMBER] = "a number",
        [KV_JSON_TRUE] = "true or false",
    };

    if (kind == expected || (kind == KV_JSON_FALSE && expected == KV_JSON_TRUE)) {
        return kv_dynamo_ok(work);
    }
    return kv_dynamo_fail(work,
                          kind == KV_JSON_NULL ? KV_DYNAMO_VALIDATION : KV_DYNAMO_SERIALIZATION,
                          "Expected %s at '%.*s'",
                          kinds[expected],
                          KV_DYNAMO_SHOW(name));
}

/* ---------------------------------------------------------------- parameters */

static bool
is_kind(struct kv_dynamo_work *work, const struct kv_dynamo_json *json, enum kv_json_kind kind)
{
    return json && kv_dynamo_json_expect(work, json->name, json->kind, kind);
}

static bool check_bounds(struct kv_dynamo_work *work,
                         struct kv_slice name,
                         const char *measure,
                         int64_t value,
                         struct kv_dynamo_bounds bounds)
{
    const bool is_low = value < bounds.min;

    if (is_low || value > bounds.max) {
        kv_dynamo_refuse(work,
                         UNSATISFIED "have %s %s than or equal to %" PRId64,
                         KV_DYNAMO_SHOW(name),
                         measure,
                         is_low ? "greater" : "less",
                         is_low ? bounds.min : bounds.max);
    }
    return kv_dynamo_ok(work);
}

static struct kv_dynamo_json read_element(struct kv_dynamo_work *work,
                                          struct kv_json_reader *reader,
                                          struct kv_json_token token,
                                          struct kv_slice name)
{
    if (token.kind == KV_JSON_NAME) {
        name = kv_dynamo_json_content(work, &token);
        token = kv_dynamo_json_next(work, reader);
    }
    if (token.kind == KV_JSON_STRING) {
        return (struct kv_dynamo_json){token.kind, name, kv_dynamo_json_content(work, &token)};
    }
    kv_dynamo_json_skip(work, reader, token.kind);
    return (struct kv_dynamo_json){
        token.kind, name, {reader->text.data + token.offset, reader->at - token.offset}};
}

static struct kv_dynamo_list open_level(struct kv_dynamo_work *work,
                                        const struct kv_dynamo_json *json,
                                        struct kv_dynamo_bounds bounds)
{
    struct kv_json_reader reader = kv_dynamo_json_reader(json->text);
    struct kv_dynamo_json *elements = NULL;
    struct kv_json_token token;
    size_t capacity = 0;
    uint32_t count = 0;

    if (kv_dynamo_json_next(work, &reader).kind != json->kind) {
        kv_dynamo_fail(work, KV_DYNAMO_SERIALIZATION, "The JSON must be an object");
    }
    bounds.max = bounds.max < ELEMENTS_MAX ? bounds.max : ELEMENTS_MAX;
    while (count <= bounds.max &&
           (token = kv_dynamo_json_next(work, &reader)).kind != KV_JSON_END) {
        elements = kv_dynamo_grow(work, elements, count, sizeof *elements, &capacity);
        if (!elements) {
            return (struct kv_dynamo_list){0};
        }
        elements[count++] = read_element(work, &reader, token, json->name);
    }
    if (!check_bounds(work, json->name, "length", count, bounds) ||
        !kv_dynamo_json_end(work, &reader)) {
        return (struct kv_dynamo_list){0};
    }
    return (struct kv_dynamo_list){elements, count, true};
}

struct kv_dynamo_list kv_dynamo_json_parse(struct kv_dynamo_work *work, struct kv_slice text)
{
    const struct kv_dynamo_json whole = {KV_JSON_OBJECT, kv_slice_str("request"), text};

    return kv_dynamo_object(work, &whole);
}

KV_INLINE const struct kv_dynamo_json *kv_dynamo_find(struct kv_dynamo_list object,
                                                      const char *name)
{
    const size_t size = strlen(name);

    for (size_t i = object.count; i-- > 0;) {
        const struct kv_dynamo_json *member = &object.at[i];

        if (member->name.size == size && memcmp(member->name.data, name, size) == 0) {
            return member->kind == KV_JSON_NULL ? NULL : member;
        }
        kv_fiber_step();
    }
    return NULL;
}

const struct kv_dynamo_json *
kv_dynamo_need(struct kv_dynamo_work *work, struct kv_dynamo_list object, const char *name)
{
    const struct kv_dynamo_json *member = kv_dynamo_find(object, name);

    if (!member) {
        kv_dynamo_refuse(work, UNSATISFIED "not be null", (int)strlen(name), name);
    }
    return member;
}

struct kv_dynamo_list kv_dynamo_object(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_json *json)
{
    return is_kind(work, json, KV_JSON_OBJECT) ? open_level(work, json, KV_DYNAMO_ANY)
                                               : (struct kv_dynamo_list){0};
}

struct kv_dynamo_list kv_dynamo_array(struct kv_dynamo_work *work,
                                      const struct kv_dynamo_json *json,
                                      struct kv_dynamo_bounds bounds)
{
    return is_kind(work, json, KV_JSON_ARRAY) ? open_level(work, json, bounds)
                                              : (struct kv_dynamo_list){0};
}

struct kv_slice kv_dynamo_string(struct kv_dynamo_work *work,
                                 const struct kv_dynamo_json *json,
                                 struct kv_dynamo_bounds bounds)
{
    if (!is_kind(work, json, KV_JSON_STRING) ||
        !check_bounds(work, json->name, "length", (int64_t)json->text.size, bounds)) {
        return (struct kv_slice){0};
    }
    return json->text;
}

struct kv_slice kv_dynamo_characters(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_json *json,
                                     struct kv_dynamo_bounds bounds)
{
    const struct kv_slice text = kv_dynamo_string(work, json, KV_DYNAMO_ANY);
    int64_t count = 0;

    for (size_t i = 0; i < text.size && count <= bounds.max; i++) {
        count += (text.data[i] & 0xc0) != 0x80;
    }
    return json && check_bounds(work, json->name, "length", count, bounds) ? text
                                                                           : (struct kv_slice){0};
}

int64_t kv_dynamo_integer(struct kv_dynamo_work *work,
                          const struct kv_dynamo_json *json,
                          struct kv_dynamo_bounds bounds)
{
    int64_t value = 0;

    if (!is_kind(work, json, KV_JSON_NUMBER)) {
        return 0;
    }
    if (!kv_int64_parse(json->text, &value)) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_SERIALIZATION,
                       "Expected an integer of 64 bits at '%.*s'",
                       KV_DYNAMO_SHOW(json->name));
    }
    return check_bounds(work, json->name, "value", value, bounds) ? value : 0;
}

bool kv_dynamo_flag(struct kv_dynamo_work *work, const struct kv_dynamo_json *json)
{
    return is_kind(work, json, KV_JSON_TRUE) && json->kind == KV_JSON_TRUE;
}

unsigned kv_dynamo_word(struct kv_dynamo_work *work,
                        const struct kv_dynamo_json *json,
                        const char *const *words)
{
    char all[WORDS_BYTES_MAX] = "";

    if (!is_kind(work, json, KV_JSON_STRING)) {
        return 0;
    }
    for (unsigned i = 0; words[i]; i++) {
        if (kv_slice_equal(json->text, kv_slice_str(words[i]))) {
            return i;
        }
    }
    for (size_t i = 0, size = 0; words[i] && size < sizeof all; i++) {
        size +=
            (size_t)snprintf(all + size, sizeof all - size, "%s%s", size > 0 ? ", " : "", words[i]);
    }
    kv_dynamo_refuse(work,
                     UNSATISFIED "satisfy enum value set: [%s], but is '%.*s'",
                     KV_DYNAMO_SHOW(json->name),
                     all,
                     KV_DYNAMO_SHOW(json->text));
    return 0;
}
