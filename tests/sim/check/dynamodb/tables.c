#include "tests/sim/check/dynamodb/tables.h"

#include "common/reached.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/documents/number.h"
#include "server/api/dynamodb/operations/table.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/dynamodb/records.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>
#include <stdio.h>

enum { TEXT_BYTES = 32, PARTITION_HEAD_BYTES = 10 /* its hash and its length */ };

const char *const table_names[TABLE_COUNT] = {"bank", "stock"};

/* An item and its entries. The end of a key is its expiry, INT64_MAX for none, or 0 if it is
 * absent. */
struct row {
    struct table_item item;
    int64_t end_ms;
    int64_t scheduled_ms; /* the sum of the times of its keys in the schedule */
    int64_t entry_ends_ms[KV_DYNAMO_INDEXES_MAX][TABLE_VALUES]; /* by number, and by value - 1 */
    int64_t revision; /* of the last change of any of them */
};

struct table {
    enum table_id id;
    char prefix[TEXT_BYTES];
    const struct kv_dynamo_table *definition; /* NULL: there is none */
    int64_t defined_revision;
    int64_t n_keys; /* without those of streams */
    bool has_cursor;
    struct row rows[TABLE_ITEMS_MAX];
    struct table_records records;
};

struct judge {
    struct table_claims *claims;
    struct checkers *checkers;
    struct kv_dynamo_work work;
    int64_t revision;
    int64_t expired_ms; /* keys that end then count as gone: expiry may take several revisions */
    bool *is_stored;    /* by stamp - 1 */
    struct kv_slice numbers[TABLE_ITEMS_MAX]; /* as keys have them */
    struct table tables[TABLE_COUNT];
};

static int64_t attribute(struct kv_dynamo_work *work, struct kv_dynamo_list item, const char *name)
{
    const struct kv_dynamo_json *number =
        kv_dynamo_find(kv_dynamo_object(work, kv_dynamo_find(item, name)), "N");

    return number ? kv_dynamo_number_thousandths(number->text) / 1000 : 0;
}

struct table_item table_item_read(struct kv_dynamo_work *work, struct kv_dynamo_list attributes)
{
    return (struct table_item){
        .id = attribute(work, attributes, "id"),
        .stamp = attribute(work, attributes, "w"),
        .amount = attribute(work, attributes, "n"),
        .expiry_s = attribute(work, attributes, "e"),
        .indexed = {attribute(work, attributes, "a"), attribute(work, attributes, "b")}};
}

void table_claims_deinit(struct table_claims *claims)
{
    free(claims->outcomes);
    free(claims->queries);
}

static void
object(const struct judge *judge, const struct table *table, const char *what, int64_t number)
{
    checkers_fail(judge->checkers,
                  "table %s at revision %" PRId64 ": %s %" PRId64,
                  table_names[table->id],
                  judge->revision,
                  what,
                  number);
}

/* Takes NULL. */
static void
object_to_stream(const struct judge *judge, const struct table *table, const char *fault)
{
    if (fault) {
        checkers_fail(judge->checkers,
                      "table %s at revision %" PRId64 ": %s",
                      table_names[table->id],
                      judge->revision,
                      fault);
    }
}

/* ---------------------------------------------------------------- changes */

static int64_t end_of(const Kv__KeyValue *kv)
{
    return !kv ? 0 : kv->expires_at_ms != 0 ? kv->expires_at_ms : INT64_MAX;
}

/* Returns the number in the partition that begins at this offset of a key. */
static int64_t partition_of(const struct judge *judge, struct kv_slice key, size_t offset)
{
    int64_t number = 0;

    KV_ASSERT(key.size > offset + PARTITION_HEAD_BYTES);
    key = kv_slice_after(key, offset + PARTITION_HEAD_BYTES);
    while (!kv_slice_has_prefix(key, judge->numbers[number])) {
        KV_ASSERT(++number < TABLE_ITEMS_MAX);
    }
    return number;
}

static void note_write(struct judge *judge, const struct table *table, struct table_item item)
{
    const struct table_item *before = &table->rows[item.id].item;

    if (memcmp(before, &item, sizeof item) == 0) {
        return; /* a job has changed its expiry */
    }
    KV_ASSERT(item.stamp > 0 && (size_t)item.stamp <= judge->claims->n_stamps);
    if (judge->is_stored[item.stamp - 1]) {
        object(judge, table, "a write takes effect again, with the stamp", item.stamp);
    }
    judge->is_stored[item.stamp - 1] = true;
    if (table->id == TABLE_BANK && item.id >= TABLE_ACCOUNTS && item.amount != before->amount + 1) {
        object(judge, table, "an update is lost: a counter becomes", item.amount);
    }
}

static void change_item(struct judge *judge, struct table *table, const struct true_event *event)
{
    const int64_t id = partition_of(judge, event->key, strlen(table->prefix) + 1);
    const struct kv_arena mark = judge->work.arena;
    struct table_item item = {0};

    if (event->after) {
        item = table_item_read(
            &judge->work,
            kv_dynamo_json_parse(&judge->work, kv_slice_of_proto(event->after->value)));
        KV_ASSERT(kv_dynamo_ok(&judge->work) && item.id == id);
        kv_arena_rewind(&judge->work.arena, &mark);
        note_write(judge, table, item);
    } else if (event->by_time) {
        KV_REACHED("dynamodb-item-expires");
    }
    /* A consumer begins with the table as it is when its stream has become ENABLED. */
    if (!table->definition || !table->definition->stream.is_open ||
        (event->by_time && table->definition->job == KV_DYNAMO_SWITCH_STREAM)) {
        table->records.items[id] = item;
    }
    table->rows[id].item = item;
    table->rows[id].end_ms = end_of(event->after);
    table->rows[id].revision = event->revision;
}

static void change_entry(struct judge *judge, struct table *table, const struct true_event *event)
{
    const size_t at = strlen(table->prefix) + 1;
    const Kv__KeyValue *kv = event->after ? event->after : event->before;
    const int64_t value = partition_of(judge, event->key, at + 1);
    const uint8_t number = event->key.data[at];
    struct row *row = &table->rows[partition_of(judge, kv_slice_of_proto(kv->value), at)];

    KV_ASSERT(number < KV_DYNAMO_INDEXES_MAX && value >= 1 && value <= TABLE_VALUES);
    row->entry_ends_ms[number][value - 1] = end_of(event->after);
    row->revision = event->revision;
}

static void
change_schedule(struct judge *judge, struct table *table, const struct true_event *event)
{
    const Kv__KeyValue *kv = event->after ? event->after : event->before;
    const struct kv_arena mark = judge->work.arena;
    const struct kv_dynamo_list key =
        kv_dynamo_json_parse(&judge->work, kv_slice_of_proto(kv->value));
    struct row *row = &table->rows[table_item_read(&judge->work, key).id];

    kv_arena_rewind(&judge->work.arena, &mark);
    row->scheduled_ms += ((event->after != NULL) - (event->before != NULL)) *
                         (int64_t)kv_get_u64_be(event->key.data + strlen(table->prefix) + 1);
    row->revision = event->revision;
}

static void change(struct judge *judge, struct table *table, const struct true_event *event)
{
    const uint8_t kind = event->key.data[strlen(table->prefix)];

    KV_ASSERT(event->before || event->after);
    if (kind == 's') {
        object_to_stream(
            judge,
            table,
            table_records_change(&table->records, &judge->work, table->definition, event));
        return;
    }
    table->n_keys += (event->after != NULL) - (event->before != NULL);
    if (event->by_time && event->deadline_ms > judge->expired_ms) {
        judge->expired_ms = event->deadline_ms;
    }
    if (kind == 'i') {
        change_item(judge, table, event);
    } else if (kind == 'x') {
        change_entry(judge, table, event);
    } else if (kind == 'e') {
        change_schedule(judge, table, event);
    } else if (kind == 'j') {
        table->has_cursor = event->after != NULL;
        if (event->before && event->after) {
            KV_REACHED("dynamodb-job-has-steps");
        }
    } else if (kind == 'd') {
        if (!event->before && table->defined_revision != 0) {
            KV_REACHED("dynamodb-table-made-again");
        }
        table->definition =
            event->after
                ? kv_dynamo_table_read(&judge->work, kv_slice_of_proto(event->after->value))
                : NULL;
        table->defined_revision = event->revision;
        KV_ASSERT(kv_dynamo_ok(&judge->work));
    }
}

/* ---------------------------------------------------------------- states */

static void
check_entries(const struct judge *judge, const struct table *table, int64_t id, size_t number)
{
    const struct kv_dynamo_table *definition = table->definition;
    const struct row *row = &table->rows[id];
    enum kv_dynamo_job job = KV_DYNAMO_NO_JOB;
    int64_t indexed = 0; /* also without such an index */

    for (size_t i = 0; i < definition->n_indexes; i++) {
        const struct kv_dynamo_index *index = &definition->indexes[i];

        if (index->number == number) {
            job = kv_dynamo_job_of(definition, index);
            indexed = row->item.indexed[index->schema.at[0].name.data[0] - 'a'];
        }
    }
    for (int64_t value = 1; value <= TABLE_VALUES && job != KV_DYNAMO_DROP_INDEX; value++) {
        const int64_t end_ms = row->entry_ends_ms[number][value - 1];
        const int64_t due_ms = value == indexed ? row->end_ms : 0;

        if (end_ms > judge->expired_ms && end_ms != due_ms) {
            object(judge, table, "an index has a stale entry of item", id);
        } else if (due_ms > judge->expired_ms && end_ms != due_ms && job != KV_DYNAMO_FILL_INDEX) {
            object(judge, table, "an active index lacks item", id);
        }
    }
}

/* An item expires in one way: by its key, or with a stream by the schedule. */
static void check_row(const struct judge *judge, const struct table *table, int64_t id)
{
    const struct kv_dynamo_table *definition = table->definition;
    const struct row *row = &table->rows[id];
    const bool expires = definition->ttl_attribute.size > 0 && row->item.expiry_s != 0;
    const bool is_switching =
        definition->job == KV_DYNAMO_START_TTL || definition->job == KV_DYNAMO_STOP_TTL;
    const int64_t due_ms =
        expires && !(is_switching && row->end_ms == INT64_MAX && row->scheduled_ms == 0)
            ? 1000 * row->item.expiry_s
            : 0;
    const bool is_scheduled = definition->job == KV_DYNAMO_SWITCH_STREAM
                                  ? row->scheduled_ms != 0
                                  : definition->stream.is_open;

    if (row->scheduled_ms != (is_scheduled ? due_ms : 0)) {
        object(judge, table, "the schedule is wrong for item", id);
    }
    if (row->end_ms > judge->expired_ms &&
        row->end_ms != (due_ms != 0 && !is_scheduled ? due_ms : INT64_MAX)) {
        object(judge, table, "the expiry is wrong for item", id);
    }
    for (size_t number = 0; number < KV_DYNAMO_INDEXES_MAX; number++) {
        check_entries(judge, table, id, number);
    }
}

static void check_table(const struct judge *judge, const struct table *table)
{
    int64_t sum = 0;

    object_to_stream(judge, table, table_records_check(&table->records, table->definition));
    if (!table->definition && table->n_keys != 0) {
        object(judge, table, "it is deleted, and its keys number", table->n_keys);
    }
    if (!table->definition) {
        return;
    }
    if (table->definition->job == KV_DYNAMO_DROP_TABLE) {
        KV_REACHED("dynamodb-deletion-has-steps");
        return;
    }
    if (table->has_cursor != (table->definition->job != KV_DYNAMO_NO_JOB)) {
        object(judge, table, "the cursor does not agree with the job", table->definition->job);
    }
    for (int64_t id = 0; id < TABLE_ITEMS_MAX; id++) {
        if (table->rows[id].revision == judge->revision ||
            table->defined_revision == judge->revision) {
            check_row(judge, table, id);
        }
        if (table->records.items[id].stamp != table->rows[id].item.stamp) {
            object(judge, table, "a replay of the records does not give item", id);
        }
        sum += id < TABLE_ACCOUNTS ? table->rows[id].item.amount : 0;
    }
    if (sum != 0) {
        object(judge, table, "the accounts have the sum", sum);
    }
}

static void check_query(const struct judge *judge, struct table_query *query)
{
    const struct table *table = &judge->tables[query->table];
    int64_t sum = 0;

    if (query->is_explained || judge->revision < query->first_revision) {
        return;
    }
    for (int64_t id = 0; id < TABLE_ITEMS_MAX; id++) {
        const struct table_item *item = &table->rows[id].item;

        if (item->indexed[query->index] == query->value && !table_may_expire(table->id, id)) {
            sum += item->stamp;
        }
    }
    query->is_explained = sum == query->stamp_sum;
    if (!query->is_explained && judge->revision >= query->last_revision) {
        object(judge, table, "a Query shows no state since revision", query->first_revision);
    }
}

static void check_outcomes(const struct judge *judge)
{
    for (size_t i = 0; i < judge->claims->n_stamps; i++) {
        if (judge->claims->outcomes[i] == (judge->is_stored[i] ? TABLE_REFUSED : TABLE_DONE)) {
            checkers_fail(judge->checkers,
                          "the write with the stamp %zu was %s",
                          i + 1,
                          judge->is_stored[i] ? "refused, and is stored"
                                              : "acknowledged, and never stored");
        }
    }
}

/* ---------------------------------------------------------------- all */

static struct judge *open_judge(struct table_claims *claims, struct checkers *checkers)
{
    struct judge *judge = kv_test_calloc(1, sizeof *judge);

    judge->claims = claims;
    judge->checkers = checkers;
    kv_arena_init(&judge->work.arena, SIZE_MAX);
    judge->is_stored = kv_test_alloc(&judge->work.arena, claims->n_stamps * sizeof(bool));
    for (int i = 0; i < TABLE_ITEMS_MAX; i++) {
        uint8_t *key = kv_test_alloc(&judge->work.arena, KV_DYNAMO_NUMBER_KEY_BYTES_MAX);
        char text[TEXT_BYTES];

        (void)snprintf(text, sizeof text, "%d", i);
        judge->numbers[i] = kv_slice_of(key, kv_dynamo_number_key(kv_slice_str(text), key));
    }
    for (enum table_id id = 0; id < TABLE_COUNT; id++) {
        judge->tables[id].id = id;
        (void)snprintf(judge->tables[id].prefix, TEXT_BYTES, TABLES_PREFIX "%s/", table_names[id]);
    }
    return judge;
}

void tables_judge(struct table_claims *claims, const struct truth *truth, struct checkers *checkers)
{
    struct judge *judge = open_judge(claims, checkers);
    size_t next = 0;

    while (++judge->revision <= truth->revision && !checkers->has_failed) {
        for (; next < truth->n_events && truth->events[next].revision == judge->revision; next++) {
            for (struct table *table = judge->tables; table < judge->tables + TABLE_COUNT;
                 table++) {
                if (kv_slice_has_prefix(truth->events[next].key, kv_slice_str(table->prefix))) {
                    change(judge, table, &truth->events[next]);
                }
            }
        }
        for (size_t i = 0; i < TABLE_COUNT; i++) {
            check_table(judge, &judge->tables[i]);
        }
        for (size_t i = 0; i < claims->n_queries; i++) {
            check_query(judge, &claims->queries[i]);
        }
    }
    check_outcomes(judge);
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        table_records_deinit(&judge->tables[i].records);
    }
    kv_arena_deinit(&judge->work.arena);
    free(judge);
}
