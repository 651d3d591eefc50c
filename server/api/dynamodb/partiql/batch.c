/* BatchExecuteStatement. Neighboring statements run as a group, in one read or commit. A group that
 * fails has changed nothing, and is halved. So an error ends up at the statement that causes it.
 *
 * This is the only operation that commits several times. So it repeats a statement itself. */
#include "common/math/min_max.h"
#include "server/api/dynamodb/partiql/execute.h"

struct entry {
    struct kv_partiql_statement statement;
    struct kv_slice refusal; /* not empty: the statement is invalid */
};

struct batch {
    struct kv_dynamo_task *task;
    struct entry *entries;
    size_t count, n_done;
    bool reads;
    bool has_written;            /* in an earlier group */
    struct kv_dynamo_use *spent; /* the label and capacity of each table of each group */
    size_t n_spent;
    struct kv_arena mark;
};

/* Ends a group. The next must not compare its tables, since the user may lack the right to one. */
static void forget_group(struct batch *batch)
{
    batch->has_written = batch->has_written || batch->task->has_written;
    batch->task->has_written = false;
    kv_dynamo_start_over(batch->task, &batch->mark);
}

/* ---------------------------------------------------------------- the request */

static void compile_all(struct batch *batch, struct kv_dynamo_list list)
{
    struct kv_dynamo_work *work = &batch->task->work;
    bool writes = false;

    for (size_t i = 0; i < list.count; i++) {
        const struct kv_dynamo_list object = kv_dynamo_object(work, &list.at[i]);
        struct entry *entry = &batch->entries[i];

        if (!kv_dynamo_need(work, object, "Statement")) {
            return;
        }
        *entry = (struct entry){0};
        if (kv_partiql_compile(work, object, &entry->statement)) {
            *(entry->statement.verb == KV_PARTIQL_SELECT ? &batch->reads : &writes) = true;
        } else if (work->error == KV_DYNAMO_VALIDATION) {
            work->error = KV_DYNAMO_OK;
            entry->refusal = kv_dynamo_copy(work, kv_slice_str(work->message));
        }
    }
    if (batch->reads && writes) {
        kv_dynamo_refuse(work,
                         "Read and write requests together in the same batch is not supported");
    }
}

/* Returns the key of a statement's item. It is empty if the statement will get an error. */
static struct kv_slice key_of(const struct batch *batch, const struct entry *entry)
{
    struct kv_dynamo_task *task = batch->task;
    struct kv_dynamo_action action = {0};
    struct kv_dynamo_get get = {0};

    if (entry->refusal.size == 0 && batch->reads) {
        kv_partiql_add_get(task, &entry->statement, &get, 0);
    } else if (entry->refusal.size == 0) {
        kv_partiql_add_action(&(struct kv_dynamo_write){.task = task, .actions = &action},
                              &entry->statement);
    }
    if (!kv_dynamo_confirm(task)) {
        return kv_slice_of(NULL, 0);
    }
    return batch->reads ? get.key : action.key;
}

/* Tells whether the error is one of the node or the cluster. A write may have been applied then. */
static bool is_fatal(const struct kv_dynamo_task *task)
{
    return task->has_written || task->work.error == KV_DYNAMO_INTERNAL ||
           task->work.error == KV_DYNAMO_UNAVAILABLE ||
           task->work.error == KV_DYNAMO_UNKNOWN_CLIENT;
}

static void refuse_duplicates(struct batch *batch)
{
    struct kv_dynamo_task *task = batch->task;
    struct kv_slice keys[KV_DYNAMO_BATCH_STATEMENTS_MAX];

    for (size_t i = 0; i < batch->count && kv_dynamo_ok(&task->work); i++) {
        keys[i] = key_of(batch, &batch->entries[i]);
        if (task->is_again || is_fatal(task)) {
            return;
        }
        kv_dynamo_start_over(task, &task->work.arena);
        for (size_t j = 0; j < i && keys[i].size > 0; j++) {
            if (kv_slice_equal(keys[j], keys[i])) {
                kv_dynamo_refuse(&task->work,
                                 "Provided list of item keys contains duplicates: Statements[%zu] "
                                 "and Statements[%zu] (dynamodb-strict)",
                                 j,
                                 i);
            }
        }
    }
}

/* ---------------------------------------------------------------- responses */

/* Answers the next statement. action: NULL unless the statement has reached its item. */
static void put_error(struct batch *batch,
                      enum kv_dynamo_error error,
                      struct kv_slice message,
                      const struct kv_dynamo_action *action)
{
    struct kv_json_writer *out = &batch->task->out;

    kv_json_begin_object(out, NULL);
    if (action) {
        kv_json_put_text(out, "TableName", action->use->label);
    }
    kv_json_begin_object(out, "Error");
    kv_json_put_string(out, "Code", kv_dynamo_error_code(error));
    kv_json_put_text(out, "Message", message);
    if (action) {
        kv_dynamo_put_failed_item(batch->task, action);
    }
    kv_json_end_object(out);
    kv_json_end_object(out);
}

static void put_capacities(struct batch *batch)
{
    struct kv_dynamo_task *task = batch->task;

    for (size_t i = 0; task->capacity != KV_DYNAMO_NO_CAPACITY && i < batch->n_spent; i++) {
        const struct kv_dynamo_use *spent = &batch->spent[i];
        struct kv_dynamo_use *use = kv_partiql_use(task, spent->label);

        /* The responses stand, also if the table has been deleted since. */
        if (!use) {
            task->work.error = KV_DYNAMO_OK;
            task->is_again = false;
            continue;
        }
        use->halves += spent->halves;
        for (size_t j = 0; j < KV_DYNAMO_INDEXES_MAX; j++) {
            use->index_halves[j] += spent->index_halves[j];
        }
    }
    kv_dynamo_capacities_write(task, NULL);
}

/* ---------------------------------------------------------------- groups */

/* These two return the number of statements that they have answered. */
static size_t read_group(struct batch *batch, const struct entry *entries, size_t count)
{
    struct kv_dynamo_task *task = batch->task;
    struct kv_dynamo_get *gets = kv_dynamo_alloc(&task->work, count, sizeof *gets);
    const struct kv_dynamo_result *results = NULL;

    for (size_t i = 0; i < count; i++) {
        kv_partiql_add_get(task, &entries[i].statement, gets, i);
    }
    if (kv_dynamo_ok(&task->work)) {
        results = kv_dynamo_fetch(task, gets, count, count > 1 ? KV_DYNAMO_PIECE_BYTES : 0);
    }
    for (size_t i = 0; results && i < count; i++) {
        kv_json_begin_object(&task->out, NULL);
        kv_json_put_text(&task->out, "TableName", entries[i].statement.table);
        kv_dynamo_put_fetched(task, "Item", &gets[i], results[i].rows);
        kv_json_end_object(&task->out);
    }
    return results ? count : 0;
}

static size_t write_group(struct batch *batch, const struct entry *entries, size_t count)
{
    struct kv_dynamo_task *task = batch->task;
    struct kv_dynamo_write write = kv_dynamo_begin_write(task, count);

    for (size_t i = 0; i < count; i++) {
        kv_partiql_add_action(&write, &entries[i].statement);
    }
    if (!kv_partiql_commit(&write)) {
        if (count > 1 || !kv_dynamo_ok(&task->work)) {
            return 0;
        }
        put_error(batch, write.actions->failure, write.actions->message, write.actions);
        return 1;
    }
    for (size_t i = 0; i < write.count; i++) {
        kv_json_begin_object(&task->out, NULL);
        kv_json_put_text(&task->out, "TableName", entries[i].statement.table);
        kv_dynamo_put_returned(task, "Item", &write.actions[i], entries[i].statement.returned);
        kv_json_end_object(&task->out);
    }
    return write.count;
}

/* Runs the next statements. False: none of them is answered. */
static bool run_group(struct batch *batch, size_t count)
{
    struct kv_dynamo_task *task = batch->task;
    const struct entry *entries = &batch->entries[batch->n_done];
    const struct kv_json_writer out = task->out;
    const size_t out_size = out.to->size;
    size_t n_tables = 0;

    if (entries->refusal.size > 0) {
        put_error(batch, KV_DYNAMO_VALIDATION, entries->refusal, NULL);
    } else {
        count = (batch->reads ? read_group : write_group)(batch, entries, count);
    }
    if (task->out.status != 0) {
        kv_dynamo_fail_memory(&task->work);
    }
    if (count == 0 || !kv_dynamo_ok(&task->work)) {
        task->out = out;
        out.to->size = out_size;
        return false;
    }
    /* Tables are in the order of their statements, and a commit may have left the last ones. */
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        if (n_tables++ < count) {
            batch->spent[batch->n_spent++] = *use;
        }
    }
    batch->n_done += count;
    return true;
}

/* Only a single action keeps the items that RETURNING needs. */
static bool runs_alone(const struct entry *entry)
{
    return entry->refusal.size > 0 || entry->statement.returned != KV_DYNAMO_NOTHING;
}

static size_t group_size(const struct batch *batch, size_t max)
{
    const struct entry *entries = &batch->entries[batch->n_done];
    size_t n = 0;

    while (n < kv_min_size(max, batch->count - batch->n_done) && !runs_alone(&entries[n])) {
        n++;
    }
    return n > 0 ? n : 1;
}

/* Gives the task's error to the next statements. */
static void fail_next(struct batch *batch, size_t count)
{
    const struct kv_dynamo_task *task = batch->task;

    for (size_t i = 0; i < count; i++) {
        put_error(batch,
                  task->has_written ? KV_DYNAMO_INTERNAL : task->work.error,
                  kv_slice_str(task->work.message),
                  NULL);
    }
    batch->n_done += count;
}

/* False: the request fails as a whole, and an SDK may repeat it. */
static bool run_groups(struct batch *batch)
{
    struct kv_dynamo_task *task = batch->task;

    for (size_t max = batch->count; batch->n_done < batch->count;) {
        const size_t count = group_size(batch, max);

        if (run_group(batch, count)) {
            max = kv_min_size(2 * max, batch->count);
            task->n_losses = 0;
            forget_group(batch);
            continue;
        }
        if (count == 1) {
            kv_dynamo_confirm_refusal(task);
        }
        if (is_fatal(task) && !batch->has_written) {
            return false;
        }
        if (is_fatal(task)) {
            fail_next(batch, batch->count - batch->n_done);
        } else if (count > 1) {
            max = count / 2;
        } else if (!task->is_again || kv_dynamo_now_ns(task) >= task->deadline_ns) {
            fail_next(batch, 1);
        }
        forget_group(batch);
    }
    task->has_written = batch->has_written;
    return true;
}

void kv_dynamo_execute_batch(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list list =
        kv_dynamo_array(work,
                        kv_dynamo_need(work, task->request, "Statements"),
                        KV_DYNAMO_FROM_TO(1, KV_DYNAMO_BATCH_STATEMENTS_MAX));
    struct batch batch = {.task = task, .count = list.count};

    kv_dynamo_capacity_begin(task);
    batch.entries = kv_dynamo_alloc(work, list.count, sizeof *batch.entries);
    batch.spent = kv_dynamo_alloc(work, list.count, sizeof *batch.spent);
    if (!batch.spent) {
        return;
    }
    compile_all(&batch, list);
    if (work->is_strict) {
        refuse_duplicates(&batch);
    }
    batch.mark = work->arena;
    kv_json_begin_array(&task->out, "Responses");
    if (kv_dynamo_ok(work) && run_groups(&batch)) {
        kv_json_end_array(&task->out);
        put_capacities(&batch);
    }
}
