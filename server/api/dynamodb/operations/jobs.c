#include "server/api/dynamodb/operations/jobs.h"

#include "common/math/min_max.h"
#include "server/api/dynamodb/keeper/schedule.h"
#include "server/api/dynamodb/streams/stream.h"

#include <string.h>

enum {
    /* A step waits for a read and a commit among all other requests. So steps grow in a large
     * table, up to a size that delays those by a few ms. */
    FIRST_STEP_ITEMS = 100,
    STEP_OPERATIONS_MAX = 2000,
    STEP_DELETIONS = 1024,
    /* The value of a cursor: the Unix time of the last step, the id of its task, and the key at
     * which the next step begins. */
    CURSOR_ID_AT = 8,
    CURSOR_KEY_AT = 16,
    SPANS_MAX = 4,
    FORMAT_2_MACHINE_VERSION = 12,
    RETRY_MS = 200,
    FAILURES_MAX = 50, /* in a row: longer than an election */
};

_Static_assert(2 * STEP_OPERATIONS_MAX <= KV_TXN_OPERATIONS_MAX, "a step is one Txn");

struct runner {
    struct kv_dynamo_task *task;
    uint64_t n_items; /* of the next step */
    int64_t revision; /* of the cursor */
    bool has_cursor;  /* false: it must be read */
    size_t next_size; /* 0: the first item */
    uint8_t next[KV_KEY_BYTES_MAX];
};

struct kv_dynamo_table *kv_dynamo_table_copy(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_table *table)
{
    struct kv_dynamo_table *copy = kv_dynamo_alloc(&task->work, 1, sizeof *copy);

    return copy ? memcpy(copy, table, sizeof *copy) : NULL;
}

void kv_dynamo_txn_define(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table)
{
    struct kv_json_writer writer = kv_dynamo_begin_text(txn->task);

    if (kv_dynamo_table_format(table) > 1 &&
        txn->task->call->context->machine_version < FORMAT_2_MACHINE_VERSION) {
        kv_dynamo_refuse(&txn->task->work,
                         "A StreamSpecification, or an index key of several attributes, needs "
                         "machine version 12: finish the upgrade of the cluster (`kvctl status`)");
    }
    if (kv_dynamo_ok(&txn->task->work)) {
        kv_dynamo_table_write(&writer, table);
        kv_dynamo_txn_put(txn, table->key, kv_dynamo_end_text(txn->task, &writer), 0);
    }
}

bool kv_dynamo_commit_definition(struct kv_dynamo_txn *txn)
{
    return kv_dynamo_txn_run(txn) ||
           kv_dynamo_again(
               txn->task, KV_DYNAMO_THROTTLING, "The table's stream keeps changing: try again");
}

/* ---------------------------------------------------------------- parts of a step */

/* Lowers a count of things that cost so many elements each, until it fits the work limit well. */
static uint64_t within_work(const struct kv_dynamo_task *task, uint64_t count, uint64_t elements)
{
    const uint64_t limit = task->call->context->work_elements;

    return limit > 0 ? kv_min_u64(count, 1 + limit / 4 / elements) : count;
}

uint64_t
kv_dynamo_step_items(const struct kv_dynamo_task *task, uint64_t count, uint64_t operations)
{
    return within_work(task, kv_min_u64(count, STEP_OPERATIONS_MAX / operations), 1 + operations);
}

static bool drops(const struct kv_dynamo_table *table)
{
    return table->job == KV_DYNAMO_DROP_INDEX || table->job == KV_DYNAMO_DROP_TABLE;
}

static void
add_cursor(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table, struct kv_slice next)
{
    struct kv_dynamo_work *work = &txn->task->work;
    uint8_t head[CURSOR_KEY_AT];

    kv_put_u64_be(head, kv_dynamo_unix_ms(txn->task));
    kv_put_u64_be(head + CURSOR_ID_AT, txn->task->id);
    kv_dynamo_txn_put(txn,
                      kv_dynamo_cursor_key(work, table),
                      kv_dynamo_join(work, kv_slice_of(head, sizeof head), next),
                      0);
}

static void add_end(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table)
{
    struct kv_dynamo_table *after = kv_dynamo_table_copy(txn->task, table);

    kv_dynamo_txn_delete(txn, kv_dynamo_cursor_key(&txn->task->work, table));
    if (table->job == KV_DYNAMO_DROP_TABLE) {
        kv_dynamo_txn_delete(txn, table->key);
    } else if (after) {
        kv_dynamo_end_job(after);
        kv_dynamo_txn_define(txn, after);
    }
}

/* Returns the number of spans that the job works on. */
static size_t find_spans(struct kv_dynamo_task *task,
                         const struct kv_dynamo_table *table,
                         struct kv_dynamo_span ret_spans[SPANS_MAX])
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_index index = {.number = table->job_index};

    if (table->job == KV_DYNAMO_DROP_TABLE) {
        const struct kv_dynamo_span all = kv_dynamo_prefixed(work, kv_dynamo_table_prefix(table));
        const struct kv_slice cursor = kv_dynamo_cursor_key(work, table);
        const struct kv_dynamo_span streams = kv_dynamo_streams_span(task, table->name);

        ret_spans[0] = (struct kv_dynamo_span){all.start, table->key};
        ret_spans[1] = (struct kv_dynamo_span){kv_dynamo_next_key(work, table->key), cursor};
        ret_spans[2] = (struct kv_dynamo_span){kv_dynamo_next_key(work, cursor), streams.start};
        ret_spans[3] = (struct kv_dynamo_span){streams.end, all.end};
        return SPANS_MAX;
    }
    ret_spans[0] =
        kv_dynamo_span_of(work, (struct kv_dynamo_order){table, drops(table) ? &index : NULL});
    return 1;
}

/* Adds the deletions of a job that drops. Then the job ends if it has no keys left to work on. So
 * each step of a drop frees memory, and a full store takes it. */
static void add_sweep(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table, bool is_first)
{
    struct kv_dynamo_txn end = {.task = txn->task}, go_on = {.task = txn->task};
    struct kv_dynamo_span spans[SPANS_MAX];
    const size_t n_spans = find_spans(txn->task, table, spans);

    for (size_t i = 0; i < n_spans; i++) {
        if (drops(table)) {
            kv_dynamo_txn_delete_some(
                txn, spans[i], within_work(txn->task, STEP_DELETIONS, n_spans));
        }
        kv_dynamo_txn_if_empty(&end, spans[i]);
    }
    add_end(&end, table);
    if (is_first) {
        kv_dynamo_txn_define(&go_on, table);
    }
    add_cursor(&go_on, table, kv_slice_str(""));
    kv_dynamo_txn_nest(txn, &end, &go_on);
}

/* Gives an item its entries and its expiry. If it has changed since, its writer has done that. */
static void add_item(struct kv_dynamo_txn *txn,
                     const struct kv_dynamo_table *table,
                     const struct kv_dynamo_row *row)
{
    struct kv_dynamo_task *task = txn->task;
    const struct kv_dynamo_value *item = kv_dynamo_stored_if_valid(&task->work, table, row);
    const bool fills = table->job == KV_DYNAMO_FILL_INDEX;
    const uint64_t until_ms = fills && !row->expires ? 0 : kv_dynamo_until_ms(task, table, item);
    const bool sets_expiry = !fills && (until_ms != 0 || row->expires);
    struct kv_dynamo_txn inner = {.task = task};
    Kv__Put *put;

    if (!item) {
        return;
    }
    if (!fills) {
        kv_dynamo_txn_schedule(&inner, table, row->key, item, item);
    }
    put = sets_expiry ? kv_dynamo_txn_put(&inner, row->key, kv_slice_str(""), until_ms) : NULL;
    if (put) {
        put->keep_value = true;
    }
    for (size_t i = 0; i < table->n_indexes; i++) {
        const struct kv_dynamo_order order = {table, &table->indexes[i]};

        if (sets_expiry || (fills && order.index->number == table->job_index)) {
            const struct kv_slice entry = kv_dynamo_entry_key(&task->work, order, item, row->key);

            if (entry.size > 0) {
                kv_dynamo_txn_put(&inner, entry, row->key, until_ms);
            }
        }
    }
    if (inner.writes) {
        kv_dynamo_txn_if_unchanged(&inner, row->key, row->revision);
        kv_dynamo_txn_nest(txn, &inner, NULL);
    }
}

/* ---------------------------------------------------------------- steps */

static void move_to(struct runner *runner, struct kv_slice key)
{
    runner->next_size = key.size;
    memcpy(runner->next, key.data, key.size);
}

static void
add_items(struct runner *runner, struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table)
{
    struct kv_dynamo_work *work = &runner->task->work;
    const uint64_t item_operations =
        2 +
        (table->job == KV_DYNAMO_FILL_INDEX ? 0 : table->n_indexes + kv_dynamo_has_schedule(table));
    struct kv_dynamo_piece piece = {
        .span = kv_dynamo_span_of(work, (struct kv_dynamo_order){.table = table}),
        .limit = kv_dynamo_step_items(runner->task, runner->n_items, item_operations)};
    struct kv_slice next = kv_slice_of(runner->next, runner->next_size);
    size_t n = 0;

    if (kv_slice_has_prefix(next, piece.span.start)) {
        piece.span.start = next;
    }
    if (!kv_dynamo_read_piece(runner->task, &piece)) {
        return;
    }
    runner->n_items = piece.limit + piece.limit / 8 + 1;
    for (; n < piece.found.count && txn->bytes < KV_DYNAMO_PIECE_BYTES; n++) {
        add_item(txn, table, &piece.found.rows[n]);
    }
    next = n == piece.found.count && !piece.found.has_more
               ? piece.span.end
               : kv_dynamo_resume_key(work, piece.found.rows[n - 1].key);
    if (kv_slice_equal(next, piece.span.end)) {
        add_end(txn, table);
        return;
    }
    add_cursor(txn, table, next);
    if (kv_dynamo_ok(work)) {
        move_to(runner, next);
    }
}

/* Reads the cursor. False: another task has moved it lately. A wrong clock only changes who runs.
 */
static bool claim(struct runner *runner, const struct kv_dynamo_table *table)
{
    struct kv_dynamo_task *task = runner->task;
    struct kv_dynamo_txn txn = {.task = task};
    struct kv_slice cursor;
    uint64_t now_ms, then_ms;

    kv_dynamo_txn_get(&txn, kv_dynamo_cursor_key(&task->work, table));
    if (!kv_dynamo_txn_run(&txn)) {
        return false;
    }
    cursor = txn.results->rows->value;
    runner->revision = txn.results->rows->revision;
    runner->next_size = 0;
    if (cursor.size < CURSOR_KEY_AT || cursor.size > CURSOR_KEY_AT + sizeof runner->next) {
        return true;
    }
    move_to(runner, kv_slice_after(cursor, CURSOR_KEY_AT));
    now_ms = kv_dynamo_unix_ms(task);
    then_ms = kv_get_u64_be(cursor.data);
    return kv_get_u64_be(cursor.data + CURSOR_ID_AT) == task->id ||
           (now_ms > then_ms ? now_ms - then_ms : then_ms - now_ms) >= KV_DYNAMO_PATIENCE_MS;
}

/* False without an error: nothing is left for this task. */
static bool step(struct runner *runner, struct kv_slice name)
{
    struct kv_dynamo_task *task = runner->task;
    const struct kv_dynamo_use *use = kv_dynamo_use_any(task, name);
    struct kv_dynamo_txn txn = {.task = task};

    if (!use || (!runner->has_cursor && !claim(runner, use->table)) ||
        use->table->job == KV_DYNAMO_NO_JOB) {
        return false;
    }
    kv_dynamo_txn_if_unchanged(
        &txn, kv_dynamo_cursor_key(&task->work, use->table), runner->revision);
    if (drops(use->table)) {
        add_sweep(&txn, use->table, false);
    } else {
        add_items(runner, &txn, use->table);
    }
    /* A step that seemed lost may have moved the cursor, so a failed compare proves no rival. */
    if (!kv_dynamo_txn_run(&txn)) {
        return kv_dynamo_again(task, KV_DYNAMO_THROTTLING, "The cursor has moved");
    }
    runner->revision = txn.revision;
    return true;
}

void kv_dynamo_run_job(struct kv_dynamo_task *task, struct kv_slice name, uint64_t until_ns)
{
    const struct kv_arena mark = task->work.arena;
    struct runner runner = {.task = task, .n_items = FIRST_STEP_ITEMS};

    for (unsigned n_failures = 0; n_failures < FAILURES_MAX && kv_dynamo_now_ns(task) < until_ns;) {
        kv_dynamo_start_over(task, &mark);
        if (n_failures > 1) {
            kv_dynamo_sleep(task, RETRY_MS);
        }
        runner.has_cursor = step(&runner, name);
        n_failures = runner.has_cursor ? 0 : n_failures + 1;
        if (!runner.has_cursor && task->work.error != KV_DYNAMO_THROTTLING &&
            kv_dynamo_error_status(task->work.error) < 500) {
            return;
        }
    }
}

bool kv_dynamo_begin_job(struct kv_dynamo_txn *txn,
                         struct kv_dynamo_use *use,
                         const struct kv_dynamo_table *changed)
{
    const struct kv_dynamo_table *table = use->table;
    /* Otherwise an index that does not fit the store could never go. */
    const bool cancels = table->job == KV_DYNAMO_FILL_INDEX &&
                         changed->job == KV_DYNAMO_DROP_INDEX &&
                         table->job_index == changed->job_index;
    struct kv_dynamo_task *task = txn->task;
    bool has_ended;

    if (table->job != KV_DYNAMO_NO_JOB && changed->job != KV_DYNAMO_DROP_TABLE && !cancels) {
        return kv_dynamo_again(task,
                               KV_DYNAMO_IN_USE,
                               "An index, the stream or the TTL of the table is still changing: "
                               "wait until that has ended");
    }
    if (!kv_dynamo_ok(&task->work)) {
        return false;
    }
    add_sweep(txn, changed, true);
    has_ended =
        kv_dynamo_commit_definition(txn) && txn->results[txn->n_operations - 1].has_succeeded;
    use->has_new_job = !has_ended;
    return has_ended;
}
