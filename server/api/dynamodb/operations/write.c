/* The requests and responses of the five operations that write items. */
#include "common/fiber.h"
#include "server/api/dynamodb/operations/items.h"

#include <string.h>
#include <xxhash.h>

enum { TOKEN_CHARACTERS_MAX = 36, GIGABYTE_BITS = 30 };

static const char *const old_or_none[] = {"NONE", "ALL_OLD", NULL};

/* ---------------------------------------------------------------- actions */

struct kv_dynamo_write kv_dynamo_begin_write(struct kv_dynamo_task *task, size_t capacity)
{
    kv_dynamo_capacity_begin(task);
    return (struct kv_dynamo_write){
        .task = task,
        .actions = kv_dynamo_alloc(&task->work, capacity, sizeof(struct kv_dynamo_action))};
}

static bool wants_collection(struct kv_dynamo_task *task, const struct kv_dynamo_table *table)
{
    static const char *const words[] = {"NONE", "SIZE", NULL};
    const bool is_asked = kv_dynamo_word(
        &task->work, kv_dynamo_find(task->request, "ReturnItemCollectionMetrics"), words);

    for (size_t i = 0; is_asked && i < table->n_indexes; i++) {
        if (table->indexes[i].is_local) {
            return true;
        }
    }
    return false;
}

void kv_dynamo_add_action(struct kv_dynamo_write *write, struct kv_dynamo_action *action)
{
    struct kv_dynamo_work *work = &write->task->work;
    const struct kv_dynamo_table *table = action->use->table;
    const struct kv_slice *name;

    if (action->verb == KV_DYNAMO_PUT) {
        action->key = (write->is_batch ? kv_dynamo_item_key
                                       : kv_dynamo_new_item_key)(work, table, action->given);
        kv_dynamo_check_item(work, action, action->given);
    } else {
        action->key =
            kv_dynamo_exact_key(work, (struct kv_dynamo_order){.table = table}, action->given);
    }
    for (size_t i = 0; (name = kv_dynamo_path_root(action->update, i)); i++) {
        if (kv_dynamo_is_key(&table->schema, *name)) {
            kv_dynamo_refuse_exactly(
                work,
                KV_DYNAMO_INVALID "Cannot update attribute %.*s. This attribute is part of the key",
                KV_DYNAMO_SHOW(*name));
        }
    }
    for (size_t i = 0; i < write->count; i++) {
        if (kv_slice_equal(write->actions[i].key, action->key)) {
            kv_dynamo_refuse_exactly(work,
                                     write->is_transaction ? KV_DYNAMO_TWICE_IN_TRANSACTION
                                                           : KV_DYNAMO_TWICE_IN_BATCH);
        }
    }
    write->actions[write->count++] = *action;
}

/* Completes an action that has its table by the Item or Key of `object`, and adds it. */
static void read_item(struct kv_dynamo_write *write,
                      struct kv_dynamo_action *action,
                      struct kv_dynamo_list object)
{
    struct kv_dynamo_work *work = &write->task->work;

    action->wants_collection =
        wants_collection(write->task, action->use->table) && action->verb != KV_DYNAMO_CHECK;
    action->given = kv_dynamo_item(
        work, kv_dynamo_need(work, object, action->verb == KV_DYNAMO_PUT ? "Item" : "Key"));
    kv_dynamo_add_action(write, action);
}

bool kv_dynamo_shows_failed_item(struct kv_dynamo_work *work, struct kv_dynamo_list object)
{
    return kv_dynamo_word(
        work, kv_dynamo_find(object, "ReturnValuesOnConditionCheckFailure"), old_or_none);
}

/* Reads an action that names its table, and may have expressions. */
static void
read_action(struct kv_dynamo_write *write, enum kv_dynamo_verb verb, struct kv_dynamo_list object)
{
    struct kv_dynamo_work *work = &write->task->work;
    struct kv_dynamo_expressions expressions = {0};
    struct kv_dynamo_action action = {.verb = verb};

    kv_dynamo_compile(work,
                      object,
                      KV_DYNAMO_TAKES_CONDITION |
                          (verb == KV_DYNAMO_UPDATE ? KV_DYNAMO_TAKES_UPDATE : 0),
                      &expressions);
    action.condition = expressions.condition;
    action.update = expressions.update;
    action.shows_failed_item = kv_dynamo_shows_failed_item(work, object);
    action.use = kv_dynamo_use_table(write->task, object);
    if (action.use) {
        read_item(write, &action, object);
    }
}

/* Opens the one member of an element whose name is among `names`, which are by verb. */
static struct kv_dynamo_list read_choice(struct kv_dynamo_work *work,
                                         const struct kv_dynamo_json *element,
                                         const char *const *names,
                                         const char *rule,
                                         enum kv_dynamo_verb *ret_verb)
{
    const struct kv_dynamo_list object = kv_dynamo_object(work, element);
    size_t n = 0;

    *ret_verb = KV_DYNAMO_PUT;
    for (unsigned verb = 0; names[verb]; verb++) {
        if (kv_dynamo_find(object, names[verb])) {
            *ret_verb = verb;
            n++;
        }
    }
    if (n != 1) {
        kv_dynamo_refuse(work, "%s", rule);
    }
    return kv_dynamo_object(work, kv_dynamo_find(object, names[*ret_verb]));
}

void kv_dynamo_put_failed_item(struct kv_dynamo_task *task, const struct kv_dynamo_action *action)
{
    if (action->failure == KV_DYNAMO_CONDITION && action->shows_failed_item &&
        action->row.revision != 0) {
        kv_dynamo_put_stored(task, "Item", action->row.value);
    }
}

/* ---------------------------------------------------------------- ItemCollectionMetrics */

static const struct kv_dynamo_value *partition_of(const struct kv_dynamo_action *action)
{
    return kv_dynamo_attribute(action->given, action->use->table->schema.at[0].name);
}

static void write_collection(struct kv_dynamo_task *task,
                             const char *name,
                             const struct kv_dynamo_action *action)
{
    kv_json_begin_object(&task->out, name);
    kv_dynamo_put_item(task,
                       "ItemCollectionKey",
                       &(struct kv_dynamo_value){
                           .type = KV_DYNAMO_M, .elements = partition_of(action), .count = 1});
    kv_json_begin_array(&task->out, "SizeEstimateRangeGB");
    kv_json_put_uint(&task->out, NULL, action->collection_bytes >> GIGABYTE_BITS);
    kv_json_put_uint(&task->out, NULL, (action->collection_bytes >> GIGABYTE_BITS) + 1);
    kv_json_end_array(&task->out);
    kv_json_end_object(&task->out);
}

static bool is_new_collection(const struct kv_dynamo_write *write,
                              const struct kv_dynamo_action *action)
{
    bool is_new = action->wants_collection && !write->is_repetition;

    for (const struct kv_dynamo_action *other = write->actions; other < action && is_new; other++) {
        is_new = !other->wants_collection || other->use != action->use ||
                 !kv_slice_equal(partition_of(other)->bytes, partition_of(action)->bytes);
    }
    return is_new;
}

static void write_collections(const struct kv_dynamo_write *write)
{
    struct kv_json_writer *out = &write->task->out;
    size_t n_all = 0;

    KV_DLIST_FOR_EACH (use, &write->task->uses, struct kv_dynamo_use, link) {
        size_t n = 0;

        for (size_t i = 0; i < write->count; i++) {
            if (write->actions[i].use != use || !is_new_collection(write, &write->actions[i])) {
                continue;
            }
            if (n_all++ == 0) {
                kv_json_begin_object(out, "ItemCollectionMetrics");
            }
            if (n++ == 0) {
                kv_json_put_name(out, use->label);
                kv_json_begin_array(out, NULL);
            }
            write_collection(write->task, NULL, &write->actions[i]);
        }
        if (n > 0) {
            kv_json_end_array(out);
        }
    }
    if (n_all > 0) {
        kv_json_end_object(out);
    }
}

/* ---------------------------------------------------------------- one item */

void kv_dynamo_fail_action(struct kv_dynamo_task *task, const struct kv_dynamo_action *action)
{
    kv_dynamo_put_failed_item(task, action);
    kv_dynamo_fail(&task->work, action->failure, "%.*s", KV_DYNAMO_SHOW(action->message));
}

void kv_dynamo_put_returned(struct kv_dynamo_task *task,
                            const char *name,
                            const struct kv_dynamo_action *action,
                            enum kv_dynamo_returned returned)
{
    const struct kv_dynamo_value *item =
        returned >= KV_DYNAMO_ALL_NEW ? action->after : action->before;

    if (item && (returned == KV_DYNAMO_UPDATED_OLD || returned == KV_DYNAMO_UPDATED_NEW)) {
        task->work.looked_bytes = 0;
        item = kv_dynamo_updated(&task->work, action->update, item);
    }
    if (returned != KV_DYNAMO_NOTHING && item && item->count > 0) {
        kv_dynamo_put_item(task, name, item);
    }
}

static void write_one(struct kv_dynamo_task *task, enum kv_dynamo_verb verb)
{
    static const char *const words[] = {
        "NONE", "ALL_OLD", "UPDATED_OLD", "ALL_NEW", "UPDATED_NEW", NULL};
    const enum kv_dynamo_returned returned =
        kv_dynamo_word(&task->work,
                       kv_dynamo_find(task->request, "ReturnValues"),
                       verb == KV_DYNAMO_UPDATE ? words : old_or_none);
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, 1);

    write.wants_before = returned != KV_DYNAMO_NOTHING;
    read_action(&write, verb, task->request);
    if (kv_dynamo_commit(&write)) {
        kv_dynamo_put_returned(task, "Attributes", write.actions, returned);
        if (write.actions->wants_collection) {
            write_collection(task, "ItemCollectionMetrics", write.actions);
        }
        kv_dynamo_capacity_write(task);
    } else if (kv_dynamo_ok(&task->work)) {
        kv_dynamo_fail_action(task, write.actions);
    }
}

void kv_dynamo_write_put(struct kv_dynamo_task *task)
{
    write_one(task, KV_DYNAMO_PUT);
}

void kv_dynamo_write_update(struct kv_dynamo_task *task)
{
    write_one(task, KV_DYNAMO_UPDATE);
}

void kv_dynamo_write_delete(struct kv_dynamo_task *task)
{
    write_one(task, KV_DYNAMO_DELETE);
}

/* ---------------------------------------------------------------- batches */

/* Repeats the requests that follow those of the committed actions. */
static void write_unprocessed(const struct kv_dynamo_write *write, struct kv_dynamo_list tables)
{
    struct kv_dynamo_task *task = write->task;
    size_t n_done = write->count;

    kv_json_begin_object(&task->out, "UnprocessedItems");
    for (size_t i = 0; write->n_left > 0 && i < tables.count; i++) {
        const struct kv_dynamo_list list =
            kv_dynamo_array(&task->work, &tables.at[i], KV_DYNAMO_ANY);

        if (n_done >= list.count) {
            n_done -= list.count;
            continue;
        }
        kv_json_put_name(&task->out, tables.at[i].name);
        kv_json_begin_array(&task->out, NULL);
        for (size_t j = n_done; j < list.count; j++) {
            kv_dynamo_put_stored(task, NULL, list.at[j].text);
        }
        kv_json_end_array(&task->out);
        n_done = 0;
    }
    kv_json_end_object(&task->out);
}

void kv_dynamo_write_batch(struct kv_dynamo_task *task)
{
    static const char *const names[] = {"PutRequest", "DeleteRequest", NULL};
    static const char rule[] =
        "Each write of RequestItems has exactly one of PutRequest and DeleteRequest";
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list tables =
        kv_dynamo_object(work, kv_dynamo_need(work, task->request, "RequestItems"));
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, KV_DYNAMO_BATCH_WRITES_MAX);

    write.is_batch = true;
    if (tables.count == 0) {
        kv_dynamo_refuse(work, "RequestItems is empty");
    }
    for (size_t i = 0; i < tables.count && kv_dynamo_ok(work); i++) {
        const struct kv_dynamo_list list = kv_dynamo_array(work, &tables.at[i], KV_DYNAMO_ANY);
        struct kv_dynamo_use *use;

        if (list.count == 0) {
            kv_dynamo_refuse(
                work, "RequestItems has no write for %.*s", KV_DYNAMO_SHOW(tables.at[i].name));
        } else if (write.count + list.count > KV_DYNAMO_BATCH_WRITES_MAX) {
            kv_dynamo_refuse(
                work,
                "Too many items requested for the BatchWriteItem call: RequestItems has at most %d",
                KV_DYNAMO_BATCH_WRITES_MAX);
        }
        use = kv_dynamo_use_member(task, &tables.at[i]);
        for (size_t j = 0; use && j < list.count && kv_dynamo_ok(work); j++) {
            struct kv_dynamo_action action = {.use = use};

            read_item(&write, &action, read_choice(work, &list.at[j], names, rule, &action.verb));
        }
    }
    if (kv_dynamo_commit(&write)) {
        write_unprocessed(&write, tables);
        write_collections(&write);
        kv_dynamo_capacities_write(task, NULL);
    }
}

/* ---------------------------------------------------------------- transactions */

/* Sums a hash of each value with its path. So the order of members does not count: Go's SDK writes
 * them at random. */
static uint64_t hash_json(struct kv_slice text)
{
    struct kv_json_reader reader = {
        .text = text, .depth_max = KV_DYNAMO_JSON_DEPTH_MAX, .values_max = SIZE_MAX};
    uint64_t paths[KV_DYNAMO_JSON_DEPTH_MAX + 1] = {0}; /* of an array: plus its elements so far */
    uint64_t member = 0, sum = 0;
    struct kv_json_token token;

    do {
        const size_t depth = reader.depth;
        const uint64_t path = kv_json_is_in_array(&reader) ? ++paths[depth] : member;

        token = kv_json_next(&reader);
        if (token.kind == KV_JSON_NAME) {
            member = XXH3_64bits_withSeed(token.text.data, token.text.size, paths[depth]);
        } else if (token.kind != KV_JSON_END) {
            uint8_t parts[2 * sizeof(uint64_t)];
            uint64_t hash;

            kv_put_u64(parts, path);
            kv_put_u64(parts + sizeof path, XXH3_64bits(token.text.data, token.text.size));
            hash = XXH3_64bits_withSeed(parts, sizeof parts, token.kind);
            sum += hash;
            if (reader.depth > depth) {
                paths[reader.depth] = hash;
            }
        }
        kv_fiber_step_by(token.text.size / KV_FIBER_STEP_BYTES);
    } while (token.kind != KV_JSON_FAULT && reader.depth > 0);
    return sum;
}

struct kv_slice kv_dynamo_read_token(struct kv_dynamo_task *task)
{
    return kv_dynamo_characters(&task->work,
                                kv_dynamo_find(task->request, "ClientRequestToken"),
                                KV_DYNAMO_FROM_TO(1, TOKEN_CHARACTERS_MAX));
}

void kv_dynamo_set_token(struct kv_dynamo_write *write,
                         struct kv_slice token,
                         const struct kv_dynamo_json *source)
{
    struct kv_dynamo_work *work = &write->task->work;

    if (token.size > 0 && kv_dynamo_ok(work)) {
        write->token_key = kv_dynamo_token_key(work, write->actions->use->table, token);
        kv_put_u64_be(write->request_hash, hash_json(source->text));
    }
}

/* The message repeats the codes, since older SDKs show nothing else. */
static void cancel(const struct kv_dynamo_write *write)
{
    struct kv_dynamo_task *task = write->task;
    struct kv_slice codes = kv_slice_str("");

    kv_json_begin_array(&task->out, "CancellationReasons");
    for (size_t i = 0; i < write->count; i++) {
        const struct kv_dynamo_action *action = &write->actions[i];
        const char *code = kv_dynamo_error_code(action->failure);

        kv_json_begin_object(&task->out, NULL);
        kv_json_put_string(&task->out, "Code", code);
        if (action->failure != KV_DYNAMO_OK) {
            kv_json_put_text(&task->out, "Message", action->message);
        }
        kv_dynamo_put_failed_item(task, action);
        kv_json_end_object(&task->out);
        codes = kv_dynamo_join(
            &task->work,
            codes,
            kv_dynamo_join(&task->work, kv_slice_str(i > 0 ? ", " : ""), kv_slice_str(code)));
    }
    kv_json_end_array(&task->out);
    kv_dynamo_fail(
        &task->work,
        KV_DYNAMO_CANCELED,
        "Transaction cancelled, please refer cancellation reasons for specific reasons [%.*s]",
        (int)codes.size,
        (const char *)codes.data);
}

void kv_dynamo_cancel_for_key(struct kv_dynamo_task *task, size_t position, size_t count)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_write write = {.task = task, .count = count};

    if (!work->is_strict || !kv_dynamo_is_key_mismatch(work)) {
        return;
    }
    work->error = KV_DYNAMO_OK;
    write.actions = kv_dynamo_alloc(work, count, sizeof *write.actions);
    if (!write.actions) {
        return;
    }
    memset(write.actions, 0, count * sizeof *write.actions);
    write.actions[position].failure = KV_DYNAMO_VALIDATION;
    write.actions[position].message = kv_dynamo_copy(work, kv_slice_str(work->message));
    /* The schema may be stale, or of a table that the user may not read. */
    if (kv_dynamo_confirm(task)) {
        cancel(&write);
    }
}

void kv_dynamo_answer_writes(const struct kv_dynamo_write *write, bool is_committed)
{
    if (is_committed) {
        write_collections(write);
        kv_dynamo_capacities_write(
            write->task, write->is_repetition ? "ReadCapacityUnits" : "WriteCapacityUnits");
    } else if (kv_dynamo_ok(&write->task->work)) {
        cancel(write);
    }
}

void kv_dynamo_write_transaction(struct kv_dynamo_task *task)
{
    static const char *const names[] = {"Put", "Delete", "Update", "ConditionCheck", NULL};
    static const char rule[] =
        "Each of TransactItems has exactly one of ConditionCheck, Put, Update and Delete";
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_json *items = kv_dynamo_need(work, task->request, "TransactItems");
    const struct kv_dynamo_list list =
        kv_dynamo_array(work, items, KV_DYNAMO_FROM_TO(1, KV_DYNAMO_ITEMS_MAX));
    const struct kv_slice token = kv_dynamo_read_token(task);
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, list.count);

    write.is_transaction = true;
    for (size_t i = 0; i < list.count && kv_dynamo_ok(work); i++) {
        enum kv_dynamo_verb verb;
        const struct kv_dynamo_list object = read_choice(work, &list.at[i], names, rule, &verb);

        if (verb == KV_DYNAMO_UPDATE || verb == KV_DYNAMO_CHECK) {
            kv_dynamo_need(work,
                           object,
                           verb == KV_DYNAMO_UPDATE ? "UpdateExpression" : "ConditionExpression");
        }
        read_action(&write, verb, object);
        kv_dynamo_cancel_for_key(task, i, list.count);
    }
    kv_dynamo_set_token(&write, token, items);
    kv_dynamo_answer_writes(&write, kv_dynamo_commit(&write));
}
