/* PartiQL's parser and planner. The input is a statement, which gets a parameter for each `?`.
 * The spans of a plan must have each item that its WHERE accepts, once. Without a filter they must
 * have no other. Every resulting item must be valid. */
#include "common/assert.h"
#include "server/api/dynamodb/documents/value.h"
#include "server/api/dynamodb/partiql/statement.h"

enum { INPUT_BYTES_MAX = 16384, AMPLE_BYTES = 256 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define KEY(name, role) "{\"AttributeName\":\"" name "\",\"KeyType\":\"" role "\"}"
#define TYPE(name, type) "{\"AttributeName\":\"" name "\",\"AttributeType\":\"" type "\"}"
#define ITEM(p, s, g, t, rest)                                                                   \
    "{\"p\":{\"S\":\"" p "\"},\"s\":{\"N\":\"" s "\"},\"g\":{\"N\":\"" g "\"},\"t\":{\"S\":\"" t \
    "\"}" rest "}"

/* clang-format off */
static const char definition[] =
    "{\"TableName\":\"tab\",\"BillingMode\":\"PAY_PER_REQUEST\",\"AttributeDefinitions\":["
    TYPE("p", "S") "," TYPE("s", "N") "," TYPE("g", "N") "," TYPE("t", "S") "],"
    "\"KeySchema\":[" KEY("p", "HASH") "," KEY("s", "RANGE") "],\"GlobalSecondaryIndexes\":[{"
    "\"IndexName\":\"wide\",\"Projection\":{\"ProjectionType\":\"ALL\"},\"KeySchema\":["
    KEY("g", "HASH") "," KEY("p", "HASH") "," KEY("t", "RANGE") "," KEY("s", "RANGE") "]}]}";
/* clang-format on */

static const char *const items[] = {
    ITEM("a", "1", "1", "a", ",\"l\":{\"L\":[{\"M\":{}},{\"NULL\":true}]},\"n\":{\"NS\":[\"1\"]}"),
    ITEM("a", "2", "1", "ab", ""),
    ITEM("a", "-1", "1", "a", ""),
    ITEM("ab", "0", "2", "b", ""),
    ITEM("b", "1", "2", "a", ""),
};

static const char *const parameters[] = {
    "{\"S\":\"a\"}", "{\"N\":\"1\"}", "{\"M\":{\"l\":{\"L\":[{\"NS\":[\"2\"]}]}}}", "{\"B\":\"\"}"};

/* Any name of an index stands for the one index. */
static struct kv_dynamo_order order_of(const struct kv_partiql_statement *statement)
{
    static struct kv_dynamo_work work;
    static struct kv_dynamo_table *table;

    if (!table) {
        kv_arena_init(&work.arena, AMPLE_BYTES);
        table = kv_dynamo_table_new(&work, kv_dynamo_json_parse(&work, kv_slice_str(definition)));
        KV_ASSERT(table && kv_dynamo_ok(&work));
        table->key = kv_slice_str("tab/d");
    }
    return (struct kv_dynamo_order){table, statement->index.size > 0 ? table->indexes : NULL};
}

static void check_valid(struct kv_dynamo_work *work, const struct kv_dynamo_value *item)
{
    struct kv_buf text = {.max_size = AMPLE_BYTES};
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL};

    if (item && kv_dynamo_ok(work)) {
        kv_dynamo_item_write(&writer, NULL, item);
        KV_ASSERT(
            kv_dynamo_values_equal(work, item, kv_dynamo_item_read(work, kv_buf_slice(&text))) ||
            work->error == KV_DYNAMO_THROTTLING);
    }
    kv_buf_deinit(&text);
}

static size_t count_spans(const struct kv_dynamo_selection *selection, struct kv_slice key)
{
    size_t n = 0;

    for (size_t i = 0; i < selection->n_spans; i++) {
        n += kv_slice_compare(key, selection->spans[i].start) >= 0 &&
             kv_slice_compare(key, selection->spans[i].end) < 0;
    }
    return n;
}

static void check_plan(struct kv_dynamo_work *work, const struct kv_partiql_statement *statement)
{
    const struct kv_dynamo_order order = order_of(statement);
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(order);
    const struct kv_partiql_cover cover = kv_partiql_cover_of(work, schema, statement->where);
    const struct kv_partiql_point point = kv_partiql_point_of(work, schema, &cover);
    struct kv_dynamo_selection selection = {.order = order};

    kv_partiql_plan(work, statement, &cover, &selection);
    for (size_t i = 0; i < sizeof items / sizeof *items; i++) {
        const struct kv_dynamo_value *item = kv_dynamo_item_read(work, kv_slice_str(items[i]));
        const struct kv_dynamo_value *keys = kv_dynamo_keys_of(work, order, item);
        const struct kv_slice key = kv_dynamo_exact_key(work, order, keys);
        const bool holds = kv_dynamo_holds(work, statement->where, item);
        const bool is_point = kv_dynamo_values_equal(work, point.key, keys);

        if (!kv_dynamo_ok(work)) {
            return;
        }
        KV_ASSERT(count_spans(&selection, key) == (size_t)holds || (!holds && selection.filter));
        KV_ASSERT(!point.key || is_point == holds || (!holds && point.has_condition));
    }
}

/* Returns the memory that the request took. */
static size_t run_within(struct kv_slice request, size_t max_bytes)
{
    struct kv_dynamo_work work = {.is_strict = request.size % 4 == 0};
    struct kv_partiql_statement statement;
    size_t used_bytes;

    /* Each allocation is a chunk, so that a sanitizer knows its end. */
    kv_arena_init_small(&work.arena, max_bytes, 1);
    if (kv_partiql_compile(&work, kv_dynamo_json_parse(&work, request), &statement)) {
        const struct kv_dynamo_value *item =
            statement.item ? statement.item : kv_dynamo_item_read(&work, kv_slice_str(items[0]));

        item = kv_dynamo_update(&work, statement.update, item);
        check_valid(&work, kv_dynamo_project(&work, statement.projection, item));
        check_plan(&work, &statement);
    }
    KV_ASSERT(kv_dynamo_ok(&work) == (work.message[0] == '\0'));
    used_bytes = work.arena.used_bytes;
    kv_arena_deinit(&work.arena);
    return used_bytes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kv_buf text = {.max_size = AMPLE_BYTES};
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL};
    size_t count = 0, used_bytes;

    if (size > INPUT_BYTES_MAX) {
        return 0;
    }
    for (size_t i = 0; i < size; i++) {
        count += data[i] == '?';
    }
    kv_json_begin_object(&writer, NULL);
    kv_json_put_text(&writer, "Statement", kv_slice_of(data, size));
    kv_json_begin_array(&writer, count > 0 ? "Parameters" : "Unknown");
    for (size_t i = 0; i < count; i++) {
        kv_json_put_raw(
            &writer, NULL, kv_slice_str(parameters[i % (sizeof parameters / sizeof *parameters)]));
    }
    kv_json_end_array(&writer);
    kv_json_end_object(&writer);
    /* The second run lacks memory, at a point that depends on the input. */
    used_bytes = run_within(kv_buf_slice(&text), AMPLE_BYTES);
    run_within(kv_buf_slice(&text), used_bytes * (size % 64) / 64);
    kv_buf_deinit(&text);
    return 0;
}
