/* DynamoDB's expressions and items. An input that begins with `{` is a request, and may have an
 * Item. Any other input is tried as each kind of expression, with the placeholders that it names.
 * Every resulting item must survive a round trip through its canonical text. */
#define _GNU_SOURCE /* memmem */
#include "common/assert.h"
#include "server/api/dynamodb/documents/expression.h"
#include "server/api/dynamodb/documents/value.h"

#include <string.h>

enum { INPUT_BYTES_MAX = 16384, AMPLE_BYTES = 256 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char usual_item[] =
    "{\"s\":{\"S\":\"ab\\u00e4\"},\"n\":{\"N\":\"-9.5\"},\"b\":{\"B\":\"AP8=\"},"
    "\"t\":{\"NS\":[\"1\",\"2\"]},\"l\":{\"L\":[{\"N\":\"1\"},{\"L\":[]},{\"NULL\":true}]},"
    "\"m\":{\"M\":{\"m\":{\"M\":{}},\"l\":{\"L\":[{\"BOOL\":false}]},\"n\":{\"N\":\"9e125\"}}}}";

struct placeholder {
    const char *name, *json;
};

static const struct placeholder names[] = {{"#m", "\"m\""}, {"#x", "\"a.b\""}, {0}};
static const struct placeholder values[] = {
    {":s", "{\"S\":\"N\"}"},
    {":n", "{\"N\":\"1\"}"},
    {":b", "{\"B\":\"\"}"},
    {":t", "{\"NS\":[\"3\",\"2\"]}"},
    {":l", "{\"L\":[{\"BOOL\":false}]}"},
    {":m", "{\"M\":{\"n\":{\"N\":\"1e-130\"}}}"},
    {0},
};

static struct kv_buf text_of(const struct kv_dynamo_value *item)
{
    struct kv_buf text = {.max_size = AMPLE_BYTES};
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL};

    kv_dynamo_item_write(&writer, NULL, item);
    KV_ASSERT(writer.status == 0 && writer.depth == 0);
    return text;
}

static void check_round_trip(const struct kv_dynamo_value *item)
{
    struct kv_dynamo_work work = {0};
    struct kv_buf text = text_of(item), again;
    const struct kv_dynamo_value *read;

    kv_arena_init(&work.arena, AMPLE_BYTES);
    read = kv_dynamo_item_read(&work, kv_buf_slice(&text));
    KV_ASSERT(read && kv_dynamo_values_equal(&work, read, item));
    KV_ASSERT(kv_dynamo_item_bytes(read) == kv_dynamo_item_bytes(item));
    again = text_of(read);
    KV_ASSERT(kv_slice_equal(kv_buf_slice(&text), kv_buf_slice(&again)));
    kv_buf_deinit(&again);
    kv_buf_deinit(&text);
    kv_arena_deinit(&work.arena);
}

static void evaluate(struct kv_dynamo_work *work,
                     const struct kv_dynamo_expressions *expressions,
                     const struct kv_dynamo_json *json)
{
    const struct kv_dynamo_value *item =
        json ? kv_dynamo_item(work, json) : kv_dynamo_item_read(work, kv_slice_str(usual_item));
    const struct kv_dynamo_value *updated = kv_dynamo_update(work, expressions->update, item);
    const struct kv_dynamo_value *part = kv_dynamo_project(work, expressions->projection, item);

    kv_dynamo_holds(work, expressions->condition, item);
    kv_dynamo_holds(work, expressions->condition, NULL);
    if (kv_dynamo_ok(work)) {
        KV_ASSERT(kv_dynamo_item_bytes(part) <= kv_dynamo_item_bytes(item));
        check_round_trip(expressions->update ? updated : part);
    }
}

/* Returns the memory that the request took. */
static size_t run_within(struct kv_slice text, unsigned takes, size_t max_bytes)
{
    struct kv_dynamo_work work = {0};
    struct kv_dynamo_expressions expressions;
    struct kv_dynamo_list request;
    size_t used_bytes;

    /* Each allocation is a chunk, so that a sanitizer knows its end. */
    kv_arena_init_small(&work.arena, max_bytes, 1);
    request = kv_dynamo_json_parse(&work, text);
    if (kv_dynamo_compile(&work, request, takes, &expressions)) {
        KV_ASSERT((expressions.n_key_terms > 0) == (takes == KV_DYNAMO_TAKES_QUERY));
        evaluate(&work, &expressions, kv_dynamo_find(request, "Item"));
    }
    KV_ASSERT(kv_dynamo_ok(&work) == (work.message[0] == '\0'));
    used_bytes = work.arena.used_bytes;
    kv_arena_deinit(&work.arena);
    return used_bytes;
}

/* The second run lacks memory, at a point that depends on the input. */
static void run(struct kv_slice text, unsigned takes)
{
    run_within(text, takes, run_within(text, takes, AMPLE_BYTES) * (text.size % 64) / 64);
}

static void put_placeholders(struct kv_json_writer *writer,
                             const char *parameter,
                             const struct placeholder *placeholders,
                             struct kv_slice expression)
{
    for (const struct placeholder *at = placeholders; at->name; at++) {
        if (memmem(expression.data, expression.size, at->name, strlen(at->name))) {
            if (writer->depth == 1) {
                kv_json_begin_object(writer, parameter);
            }
            kv_json_put_raw(writer, at->name, kv_slice_str(at->json));
        }
    }
    if (writer->depth > 1) {
        kv_json_end_object(writer);
    }
}

static void run_as(struct kv_slice input, const char *parameter, unsigned takes)
{
    struct kv_buf text = {.max_size = AMPLE_BYTES};
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL};

    if (input.data[0] == '{') {
        run(input, takes);
        return;
    }
    kv_json_begin_object(&writer, NULL);
    kv_json_put_text(&writer, parameter, input);
    put_placeholders(&writer, "ExpressionAttributeNames", names, input);
    put_placeholders(&writer, "ExpressionAttributeValues", values, input);
    kv_json_end_object(&writer);
    run(kv_buf_slice(&text), takes);
    kv_buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kv_slice input = {data, size};

    if (size > 0 && size <= INPUT_BYTES_MAX) {
        run_as(input, "ConditionExpression", KV_DYNAMO_TAKES_CONDITION);
        run_as(input, "UpdateExpression", KV_DYNAMO_TAKES_UPDATE);
        run_as(input, "ProjectionExpression", KV_DYNAMO_TAKES_PROJECTION | KV_DYNAMO_TAKES_SCAN);
        run_as(input, "KeyConditionExpression", KV_DYNAMO_TAKES_QUERY);
    }
    return 0;
}
