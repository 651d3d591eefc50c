/* GetItem, BatchGetItem and TransactGetItems. Each reads its items in one linearizable Txn. */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/api/dynamodb/operations/items.h"

enum kv_dynamo_weight kv_dynamo_read_weight(struct kv_dynamo_work *work,
                                            struct kv_dynamo_list object)
{
    return kv_dynamo_flag(work, kv_dynamo_find(object, "ConsistentRead")) ? KV_DYNAMO_CONSISTENT
                                                                          : KV_DYNAMO_EVENTUAL;
}

static struct kv_dynamo_get read_options(struct kv_dynamo_work *work, struct kv_dynamo_list object)
{
    struct kv_dynamo_expressions expressions = {0};

    kv_dynamo_compile(work, object, KV_DYNAMO_TAKES_PROJECTION, &expressions);
    return (struct kv_dynamo_get){.projection = expressions.projection,
                                  .weight = kv_dynamo_read_weight(work, object)};
}

void kv_dynamo_set_key(struct kv_dynamo_work *work,
                       struct kv_dynamo_get *gets,
                       size_t i,
                       const struct kv_dynamo_value *attributes)
{
    gets[i].key = kv_dynamo_exact_key(
        work, (struct kv_dynamo_order){.table = gets[i].use->table}, attributes);
    for (size_t j = 0; j < i; j++) {
        if (kv_slice_equal(gets[j].key, gets[i].key)) {
            kv_dynamo_refuse_exactly(work,
                                     gets[i].weight == KV_DYNAMO_TRANSACTIONAL
                                         ? KV_DYNAMO_TWICE_IN_TRANSACTION
                                         : KV_DYNAMO_TWICE_IN_BATCH);
        }
    }
}

static void read_key(struct kv_dynamo_work *work,
                     struct kv_dynamo_get *gets,
                     size_t i,
                     const struct kv_dynamo_json *key)
{
    if (gets[i].use && key) {
        gets[i].key_json = key;
        kv_dynamo_set_key(work, gets, i, kv_dynamo_item(work, key));
    }
}

static void read_get(struct kv_dynamo_task *task,
                     struct kv_dynamo_get *gets,
                     size_t i,
                     struct kv_dynamo_list object,
                     bool is_transactional)
{
    gets[i] = read_options(&task->work, object);
    if (is_transactional) {
        gets[i].weight = KV_DYNAMO_TRANSACTIONAL;
    }
    gets[i].use = kv_dynamo_use_table(task, object);
    read_key(&task->work, gets, i, kv_dynamo_need(&task->work, object, "Key"));
}

const struct kv_dynamo_result *kv_dynamo_fetch(struct kv_dynamo_task *task,
                                               const struct kv_dynamo_get *gets,
                                               size_t count,
                                               uint64_t reply_limit)
{
    struct kv_dynamo_txn txn = {.task = task, .reply_limit = reply_limit};

    for (size_t i = 0; i < count; i++) {
        kv_dynamo_txn_get(&txn, gets[i].key);
    }
    return kv_dynamo_txn_run(&txn) ? txn.results : NULL;
}

uint64_t kv_dynamo_put_fetched(struct kv_dynamo_task *task,
                               const char *name,
                               const struct kv_dynamo_get *get,
                               const struct kv_dynamo_row *row)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_arena mark = work->arena;
    const struct kv_dynamo_value *item = kv_dynamo_stored(work, get->use->table, row);
    const uint64_t bytes = kv_dynamo_item_bytes(item);

    get->use->halves += get->weight * kv_dynamo_units(bytes, KV_DYNAMO_READ_UNIT_BYTES);
    work->looked_bytes = 0;
    if (item && !kv_dynamo_holds(work, get->filter, item)) {
        item = NULL;
    }
    if (item && !get->projection) {
        kv_dynamo_put_stored(task, name, row->value);
    } else if (item) {
        kv_dynamo_put_item(task, name, kv_dynamo_project(work, get->projection, item));
    }
    kv_arena_rewind(&work->arena, &mark);
    return bytes;
}

void kv_dynamo_get_item(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_result *result;
    struct kv_dynamo_get get;

    kv_dynamo_capacity_begin(task);
    read_get(task, &get, 0, task->request, false);
    result = get.use ? kv_dynamo_fetch(task, &get, 1, 0) : NULL;
    if (result) {
        kv_dynamo_put_fetched(task, "Item", &get, result->rows);
        kv_dynamo_capacity_write(task);
    }
}

void kv_dynamo_answer_gets(struct kv_dynamo_task *task,
                           const struct kv_dynamo_get *gets,
                           size_t count)
{
    const struct kv_dynamo_result *results = kv_dynamo_fetch(task, gets, count, 0);
    uint64_t bytes = 0;

    kv_json_begin_array(&task->out, "Responses");
    for (size_t i = 0; results && i < count; i++) {
        kv_json_begin_object(&task->out, NULL);
        bytes += kv_dynamo_put_fetched(task, "Item", &gets[i], results[i].rows);
        kv_json_end_object(&task->out);
        if (bytes > KV_DYNAMO_TRANSACTION_BYTES_MAX) {
            kv_dynamo_refuse(&task->work,
                             "The items of TransactItems exceed 4 MB together: read fewer");
        }
    }
    kv_json_end_array(&task->out);
    kv_dynamo_capacities_write(task, "ReadCapacityUnits");
}

void kv_dynamo_get_transaction(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list list =
        kv_dynamo_array(work,
                        kv_dynamo_need(work, task->request, "TransactItems"),
                        KV_DYNAMO_FROM_TO(1, KV_DYNAMO_ITEMS_MAX));
    struct kv_dynamo_get *gets = kv_dynamo_alloc(work, list.count, sizeof *gets);

    if (!gets) {
        return;
    }
    kv_dynamo_capacity_begin(task);
    for (size_t i = 0; i < list.count; i++) {
        read_get(task,
                 gets,
                 i,
                 kv_dynamo_object(work,
                                  kv_dynamo_need(work, kv_dynamo_object(work, &list.at[i]), "Get")),
                 true);
        kv_dynamo_cancel_for_key(task, i, list.count);
    }
    if (kv_dynamo_ok(work)) {
        kv_dynamo_answer_gets(task, gets, list.count);
    }
}

/* ---------------------------------------------------------------- batches */

/* Returns the number of keys. */
static size_t
read_batch(struct kv_dynamo_task *task, struct kv_dynamo_list tables, struct kv_dynamo_get *gets)
{
    struct kv_dynamo_work *work = &task->work;
    size_t count = 0;

    for (size_t i = 0; i < tables.count && kv_dynamo_ok(work); i++) {
        const struct kv_dynamo_list object = kv_dynamo_object(work, &tables.at[i]);
        const struct kv_dynamo_list keys = kv_dynamo_array(
            work, kv_dynamo_need(work, object, "Keys"), KV_DYNAMO_FROM_TO(1, KV_DYNAMO_ITEMS_MAX));
        struct kv_dynamo_get get = read_options(work, object);

        if (count + keys.count > KV_DYNAMO_ITEMS_MAX) {
            kv_dynamo_refuse(work,
                             "Too many items requested for the BatchGetItem call: RequestItems has "
                             "at most %d Keys",
                             KV_DYNAMO_ITEMS_MAX);
        }
        get.member = &tables.at[i];
        get.use = kv_dynamo_use_member(task, get.member);
        for (size_t j = 0; work->is_strict && j < count; j++) {
            if (gets[j].use == get.use) {
                kv_dynamo_refuse(work,
                                 "RequestItems names the table %.*s twice",
                                 KV_DYNAMO_SHOW(get.member->name));
            }
        }
        for (size_t j = 0; j < keys.count && kv_dynamo_ok(work); j++) {
            gets[count] = get;
            read_key(work, gets, count++, &keys.at[j]);
        }
    }
    if (count == 0) {
        kv_dynamo_refuse(work, "RequestItems is empty");
    }
    return count;
}

/* Writes a RequestItems that asks for these keys. */
static void
write_unprocessed(struct kv_dynamo_task *task, const struct kv_dynamo_get *gets, size_t count)
{
    static const char *const options[] = {
        "AttributesToGet", "ConsistentRead", "ExpressionAttributeNames", "ProjectionExpression"};
    struct kv_json_writer *out = &task->out;

    kv_json_begin_object(out, "UnprocessedKeys");
    for (size_t i = 0; i < count;) {
        const struct kv_dynamo_json *member = gets[i].member;
        const struct kv_dynamo_list object = kv_dynamo_object(&task->work, member);

        kv_json_put_name(out, member->name);
        kv_json_begin_object(out, NULL);
        for (size_t j = 0; j < sizeof options / sizeof options[0]; j++) {
            const struct kv_dynamo_json *option = kv_dynamo_find(object, options[j]);

            if (option && option->kind == KV_JSON_STRING) {
                kv_json_put_text(out, options[j], option->text);
            } else if (option) {
                kv_json_put_raw(out, options[j], option->text);
            }
        }
        kv_json_begin_array(out, "Keys");
        for (; i < count && gets[i].member == member; i++) {
            kv_json_put_raw(out, NULL, gets[i].key_json->text);
        }
        kv_json_end_array(out);
        kv_json_end_object(out);
    }
    kv_json_end_object(out);
}

void kv_dynamo_get_batch(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list tables =
        kv_dynamo_object(work, kv_dynamo_need(work, task->request, "RequestItems"));
    struct kv_dynamo_get *gets = kv_dynamo_alloc(work, KV_DYNAMO_ITEMS_MAX, sizeof *gets);
    const size_t count = gets ? read_batch(task, tables, gets) : 0;
    const struct kv_dynamo_result *results;
    /* The reply, its rows and the response are copies, and others need memory too. */
    const uint64_t bytes_max = kv_min_u64(KV_REPLY_BYTES_DEFAULT, 1 + kv_budget_room() / 8);
    size_t n_read = count;

    kv_dynamo_capacity_begin(task);
    while (!(results = kv_dynamo_fetch(task, gets, n_read, n_read > 1 ? bytes_max : 0))) {
        if (!kv_dynamo_ok(work)) {
            return;
        }
        n_read /= 2;
    }
    kv_json_begin_object(&task->out, "Responses");
    for (size_t i = 0, next = 0; i < tables.count; i++) {
        kv_json_put_name(&task->out, tables.at[i].name);
        kv_json_begin_array(&task->out, NULL);
        for (; next < n_read && gets[next].member == &tables.at[i]; next++) {
            kv_dynamo_put_fetched(task, NULL, &gets[next], results[next].rows);
        }
        kv_json_end_array(&task->out);
    }
    kv_json_end_object(&task->out);
    write_unprocessed(task, gets + n_read, count - n_read);
    kv_dynamo_capacities_write(task, NULL);
}
