/* ExecuteStatement and ExecuteTransaction. */
#include "server/api/dynamodb/partiql/execute.h"

#include "server/api/dynamodb/documents/program.h"

#include <string.h>
#include <xxhash.h>

enum { NEXT_TOKEN_BYTES_MAX = 32768, HASH_BYTES = 8 };

/* ---------------------------------------------------------------- binding */

struct kv_dynamo_use *kv_partiql_use(struct kv_dynamo_task *task, struct kv_slice name)
{
    const struct kv_dynamo_json member = {KV_JSON_STRING, kv_slice_str("TableName"), name};

    return kv_dynamo_use_table(task, (struct kv_dynamo_list){.at = &member, .count = 1});
}

static struct kv_partiql_point need_point(struct kv_dynamo_work *work,
                                          const struct kv_dynamo_table *table,
                                          const struct kv_partiql_statement *statement)
{
    const struct kv_dynamo_schema *schema = &table->schema;
    const struct kv_partiql_cover cover = kv_partiql_cover_of(work, schema, statement->where);
    const struct kv_partiql_point point = kv_partiql_point_of(work, schema, &cover);
    const struct kv_slice sort = schema->count > 1 ? schema->at[1].name : kv_slice_str("");

    if (statement->index.size > 0 || statement->n_orderings > 0) {
        kv_dynamo_refuse(
            work,
            "A SELECT in a batch or transaction reads one item of a table, and cannot have %s",
            statement->index.size > 0 ? "an index" : "ORDER BY");
    } else if (!point.key) {
        kv_dynamo_refuse(work,
                         "Where clause does not contain a mandatory equality on all key "
                         "attributes: it must name one item by %.*s%s%.*s",
                         KV_DYNAMO_SHOW(schema->at[0].name),
                         sort.size > 0 ? " and " : "",
                         KV_DYNAMO_SHOW(sort));
    }
    return point;
}

static struct kv_dynamo_get get_of(struct kv_dynamo_use *use,
                                   const struct kv_partiql_statement *statement,
                                   struct kv_partiql_point point)
{
    return (struct kv_dynamo_get){.use = use,
                                  .filter = point.has_condition ? statement->where : NULL,
                                  .projection = statement->projection,
                                  .weight = statement->weight};
}

void kv_partiql_add_get(struct kv_dynamo_task *task,
                        const struct kv_partiql_statement *statement,
                        struct kv_dynamo_get *gets,
                        size_t i)
{
    struct kv_dynamo_use *use = kv_partiql_use(task, statement->table);
    struct kv_partiql_point point;

    if (!use) {
        return;
    }
    point = need_point(&task->work, use->table, statement);
    if (point.has_condition && task->work.is_strict) {
        kv_dynamo_refuse(&task->work,
                         "A SELECT in a batch or transaction must have only the primary key in its "
                         "WHERE clause (dynamodb-strict)");
    }
    gets[i] = get_of(use, statement, point);
    kv_dynamo_set_key(&task->work, gets, i, point.key);
}

/* Returns a condition that holds for an absent item, and where `condition` holds. Takes NULL. */
static const struct kv_dynamo_program *or_absent(struct kv_dynamo_work *work,
                                                 const struct kv_dynamo_table *table,
                                                 const struct kv_dynamo_program *condition)
{
    struct kv_dynamo_builder builder = {
        .work = work, .program = {.kind = KV_DYNAMO_PROGRAM_CONDITION, .parameter = "Statement"}};
    struct kv_dynamo_step *key = kv_dynamo_alloc(work, 1, sizeof *key);

    if (!key) {
        return NULL;
    }
    /* The builder has no capacity yet, so it copies the code before it appends. */
    if (condition) {
        builder.program = *condition;
        builder.height = 1;
    }
    *key = (struct kv_dynamo_step){.name = table->schema.at[0].name};
    kv_dynamo_emit_path(&builder, (struct kv_dynamo_path){key, 1});
    kv_dynamo_emit(&builder, KV_DYNAMO_OP_NOT_EXISTS, 1);
    if (condition) {
        kv_dynamo_emit(&builder, KV_DYNAMO_OP_OR, 2);
    }
    return kv_dynamo_build(&builder);
}

/* The WHERE has the key, so it is false for an absent item. That suits UPDATE and EXISTS. */
static void bind_where(struct kv_dynamo_work *work,
                       const struct kv_partiql_statement *statement,
                       struct kv_dynamo_action *action)
{
    const struct kv_partiql_point point = need_point(work, action->use->table, statement);

    action->given = point.key;
    if (statement->verb != KV_PARTIQL_DELETE) {
        action->condition = statement->where;
    } else if (point.has_condition) {
        action->condition = or_absent(work, action->use->table, statement->where);
    }
    if (statement->verb == KV_PARTIQL_EXISTS && !point.has_condition && work->is_strict) {
        kv_dynamo_refuse(work, "EXISTS needs a condition beside the primary key (dynamodb-strict)");
    }
}

void kv_partiql_add_action(struct kv_dynamo_write *write,
                           const struct kv_partiql_statement *statement)
{
    struct kv_dynamo_work *work = &write->task->work;
    struct kv_dynamo_action action = {.verb = (enum kv_dynamo_verb)statement->verb,
                                      .given = statement->item,
                                      .update = statement->update,
                                      .shows_failed_item = statement->shows_failed_item};

    write->wants_before = statement->returned != KV_DYNAMO_NOTHING;
    if (write->is_transaction && write->wants_before) {
        kv_dynamo_refuse(work, "RETURNING clause is not supported in ExecuteTransaction");
    } else if (!write->is_transaction && statement->verb == KV_PARTIQL_EXISTS) {
        kv_dynamo_refuse(work, "EXISTS can only be used in ExecuteTransaction");
    }
    action.use = kv_partiql_use(write->task, statement->table);
    if (!action.use) {
        return;
    }
    if (statement->verb == KV_PARTIQL_INSERT) {
        action.condition = or_absent(work, action.use->table, NULL);
    } else {
        bind_where(work, statement, &action);
    }
    if (kv_dynamo_ok(work)) {
        kv_dynamo_add_action(write, &action);
    }
}

bool kv_partiql_commit(struct kv_dynamo_write *write)
{
    if (kv_dynamo_commit(write)) {
        return true;
    }
    for (size_t i = 0; i < write->count; i++) {
        struct kv_dynamo_action *action = &write->actions[i];

        if (action->verb == KV_DYNAMO_PUT && action->failure == KV_DYNAMO_CONDITION) {
            action->failure = KV_DYNAMO_DUPLICATE;
            action->message = kv_slice_str("Duplicate primary key exists in table");
        }
    }
    return false;
}

/* ---------------------------------------------------------------- NextToken */

/* A token has a hash of the statement, and the last key without the table's prefix. */
static uint64_t hash_of(const struct kv_partiql_statement *statement)
{
    return XXH3_64bits(statement->source->text.data, statement->source->text.size);
}

static void put_next_token(struct kv_dynamo_task *task,
                           const struct kv_partiql_statement *statement,
                           const struct kv_dynamo_table *table,
                           struct kv_slice key)
{
    const struct kv_slice rest = kv_slice_after(key, kv_dynamo_table_prefix(table).size);
    uint8_t hash[HASH_BYTES];

    kv_put_u64_be(hash, hash_of(statement));
    kv_json_put_base64(&task->out,
                       "NextToken",
                       "",
                       kv_dynamo_join(&task->work, kv_slice_of(hash, sizeof hash), rest),
                       KV_BASE64_STANDARD);
}

/* A token only narrows the spans of its statement, so a forged one reaches no other key. */
static void apply_next_token(struct kv_dynamo_work *work,
                             const struct kv_partiql_statement *statement,
                             const struct kv_dynamo_json *json,
                             struct kv_dynamo_selection *selection)
{
    const struct kv_slice text =
        kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(1, NEXT_TOKEN_BYTES_MAX));
    uint8_t *bytes = kv_dynamo_alloc(work, text.size, 1);
    size_t size = 0;

    if (bytes && kv_base64_decode(text, KV_BASE64_STANDARD, bytes, &size) && size > HASH_BYTES &&
        kv_get_u64_be(bytes) == hash_of(statement)) {
        selection->after = kv_dynamo_join(work,
                                          kv_dynamo_table_prefix(selection->order.table),
                                          kv_slice_of(bytes + HASH_BYTES, size - HASH_BYTES));
    }
    for (; selection->n_spans > 0; selection->spans++, selection->n_spans--) {
        if (kv_slice_compare(selection->after, selection->spans->start) >= 0 &&
            kv_slice_compare(selection->after, selection->spans->end) < 0) {
            return;
        }
    }
    kv_dynamo_refuse(work,
                     "NextToken does not match request: send it unchanged, with the same Statement "
                     "and Parameters");
}

/* ---------------------------------------------------------------- one statement */

static void select_item(struct kv_dynamo_task *task,
                        struct kv_dynamo_get get,
                        const struct kv_dynamo_value *key)
{
    const struct kv_dynamo_result *result;

    kv_dynamo_set_key(&task->work, &get, 0, key);
    result = kv_dynamo_fetch(task, &get, 1, 0);
    if (result) {
        kv_json_begin_array(&task->out, "Items");
        kv_dynamo_put_fetched(task, NULL, &get, result->rows);
        kv_json_end_array(&task->out);
    }
}

static void run_select(struct kv_dynamo_task *task,
                       const struct kv_partiql_statement *statement,
                       const struct kv_dynamo_json *token)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_json index = {
        KV_JSON_STRING, kv_slice_str("IndexName"), statement->index};
    struct kv_dynamo_selection selection = {.use = kv_partiql_use(task, statement->table)};
    const struct kv_dynamo_table *table = selection.use ? selection.use->table : NULL;
    struct kv_partiql_point point = {0};
    struct kv_partiql_cover cover;

    if (!table) {
        return;
    }
    kv_dynamo_capacity_begin(task);
    selection.order = index.text.size > 0 ? kv_dynamo_read_order(work, table, &index)
                                          : (struct kv_dynamo_order){.table = table};
    cover = kv_partiql_cover_of(work, kv_dynamo_schema_of(selection.order), statement->where);
    if (!selection.order.index && !token && statement->n_orderings == 0) {
        point = kv_partiql_point_of(work, &table->schema, &cover);
    }
    if (point.key) {
        select_item(task, get_of(selection.use, statement, point), point.key);
    } else if (kv_partiql_plan(work, statement, &cover, &selection)) {
        struct kv_slice last;

        if (token) {
            apply_next_token(work, statement, token, &selection);
        }
        last = kv_dynamo_put_selection(task, &selection);
        if (last.size > 0) {
            put_next_token(task, statement, table, last);
        }
    }
    kv_dynamo_capacity_write(task);
}

static void run_write(struct kv_dynamo_task *task, const struct kv_partiql_statement *statement)
{
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, 1);

    kv_partiql_add_action(&write, statement);
    if (kv_partiql_commit(&write)) {
        kv_json_begin_array(&task->out, "Items");
        kv_dynamo_put_returned(task, NULL, write.actions, statement->returned);
        kv_json_end_array(&task->out);
        kv_dynamo_capacity_write(task);
    } else if (kv_dynamo_ok(&task->work)) {
        kv_dynamo_fail_action(task, write.actions);
    }
}

void kv_dynamo_execute_statement(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_json *token = kv_dynamo_find(task->request, "NextToken");
    struct kv_partiql_statement statement;

    kv_dynamo_read_limit(task); /* checks it also for statements without a page */
    if (!kv_partiql_compile(&task->work, task->request, &statement)) {
        return;
    }
    if (statement.verb == KV_PARTIQL_SELECT) {
        run_select(task, &statement, token);
    } else if (token) {
        kv_dynamo_refuse(&task->work, "NextToken can only continue a SELECT");
    } else {
        run_write(task, &statement);
    }
}

/* ---------------------------------------------------------------- transactions */

static void name_position(struct kv_dynamo_work *work, size_t i)
{
    if (work->error == KV_DYNAMO_VALIDATION && !work->is_exact) {
        struct kv_slice reason;

        work->error = KV_DYNAMO_OK;
        reason = kv_dynamo_copy(work, kv_slice_str(work->message));
        kv_dynamo_refuse(work,
                         "Validation failed in TransactStatements[%zu]: %.*s",
                         i,
                         (int)reason.size,
                         (const char *)reason.data);
    }
}

void kv_dynamo_execute_transaction(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_json *source = kv_dynamo_need(work, task->request, "TransactStatements");
    const struct kv_dynamo_list list =
        kv_dynamo_array(work, source, KV_DYNAMO_FROM_TO(1, KV_DYNAMO_ITEMS_MAX));
    const struct kv_slice token = kv_dynamo_read_token(task);
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, list.count);
    struct kv_dynamo_get *gets = kv_dynamo_alloc(work, list.count, sizeof *gets);
    size_t n_gets = 0;

    write.is_transaction = true;
    for (size_t i = 0; i < list.count && kv_dynamo_ok(work); i++) {
        struct kv_partiql_statement statement;
        const bool is_valid =
            kv_partiql_compile(work, kv_dynamo_object(work, &list.at[i]), &statement);

        if (is_valid && statement.verb == KV_PARTIQL_SELECT) {
            statement.weight = KV_DYNAMO_TRANSACTIONAL;
            kv_partiql_add_get(task, &statement, gets, n_gets++);
        } else if (is_valid) {
            kv_partiql_add_action(&write, &statement);
        }
        if (n_gets > 0 && write.count > 0) {
            kv_dynamo_refuse(
                work,
                "A transaction cannot have both reads and writes: use EXISTS to check an item");
        }
        kv_dynamo_cancel_for_key(task, i, list.count);
        name_position(work, i);
    }
    if (!kv_dynamo_ok(work)) {
        return;
    }
    if (n_gets > 0) {
        kv_dynamo_answer_gets(task, gets, n_gets);
        return;
    }
    kv_dynamo_set_token(&write, token, source);
    kv_dynamo_answer_writes(&write, kv_partiql_commit(&write));
    if (kv_dynamo_ok(work)) {
        kv_json_put_raw(&task->out, "Responses", kv_slice_str("[]"));
    }
}
