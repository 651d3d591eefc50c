/* The deletion of due items. A step reads keys of the schedule, and their items. It commits a
 * nested Txn for each, so a write of one item does not delay the others. */
#include "common/format.h"
#include "server/api/dynamodb/keeper/round.h"
#include "server/api/dynamodb/keeper/schedule.h"
#include "server/api/dynamodb/operations/jobs.h"

enum {
    ITEM_OPERATIONS = 4,          /* without indexes: the Txn, two deletions and the record */
    VISIT_NS = 250 * 1000 * 1000, /* then the other tables have their turn */
};

struct expiry {
    struct kv_dynamo_task *task;
    const struct kv_dynamo_table *table;
    struct kv_dynamo_place place;
    uint64_t n_items; /* of the next step */
    bool has_deleted;
    char refusal[KV_ERROR_MESSAGE_SIZE]; /* of the last item that was skipped */
};

static void add_deletion(struct kv_dynamo_txn *txn,
                         const struct kv_dynamo_table *table,
                         const struct kv_dynamo_row *row,
                         const struct kv_dynamo_value *item)
{
    const struct kv_dynamo_change change = {
        .before = item, .before_text = row->value, .is_expiry = true};

    kv_dynamo_txn_delete(txn, row->key);
    for (size_t i = 0; i < table->n_indexes; i++) {
        const struct kv_dynamo_order order = {table, &table->indexes[i]};
        const struct kv_slice entry = kv_dynamo_entry_key(&txn->task->work, order, item, row->key);

        if (entry.size > 0) {
            kv_dynamo_txn_delete(txn, entry);
        }
    }
    kv_dynamo_txn_record(txn, table, &change);
}

/* Deletes a due key of the schedule. Any protocol can write that, so the item goes only if its own
 * attribute gives this key. */
static void add_item(struct kv_dynamo_txn *txn,
                     const struct kv_dynamo_table *table,
                     struct kv_slice due_key,
                     const struct kv_dynamo_row *row)
{
    struct kv_dynamo_task *task = txn->task;
    struct kv_dynamo_txn inner = {.task = task};
    const struct kv_dynamo_value *item;

    /* A tree can be many times as large as its item. */
    kv_dynamo_swap_arenas(task);
    kv_arena_reset(&task->work.arena);
    item = kv_dynamo_stored_if_valid(&task->work, table, row);
    kv_dynamo_swap_arenas(task);
    kv_dynamo_txn_if_unchanged(&inner, row->key, row->revision);
    kv_dynamo_txn_delete(&inner, due_key);
    if (kv_slice_equal(kv_dynamo_schedule_key(&task->work, table, row->key, item), due_key)) {
        add_deletion(&inner, table, row, item);
    }
    kv_dynamo_txn_nest(txn, &inner, NULL);
}

/* False without an error: the items are too large for one read. */
static bool delete_items(const struct expiry *expiry, const struct kv_dynamo_result *due)
{
    struct kv_dynamo_task *task = expiry->task;
    const struct kv_dynamo_table *table = expiry->table;
    struct kv_slice *keys = kv_dynamo_alloc(&task->work, due->count, sizeof *keys);
    struct kv_dynamo_txn read = {.task = task,
                                 .reply_limit = due->count > 1 ? KV_DYNAMO_PIECE_BYTES : 0};
    struct kv_dynamo_txn write = {.task = task};

    for (size_t i = 0; keys && i < due->count; i++) {
        const struct kv_slice key =
            kv_dynamo_scheduled_item(&task->work, table, due->rows[i].value);

        /* A key that names no item is compared itself. */
        keys[i] = key.size > 0 ? key : due->rows[i].key;
        kv_dynamo_txn_get(&read, keys[i]);
    }
    if (!keys || !kv_dynamo_txn_run(&read)) {
        return false;
    }
    kv_dynamo_txn_if_unchanged(&write, table->key, table->revision);
    for (size_t i = 0; i < due->count; i++) {
        struct kv_dynamo_row row = *read.results[i].rows;

        row.key = keys[i];
        add_item(&write, table, due->rows[i].key, &row);
    }
    return kv_dynamo_txn_run(&write) ||
           kv_dynamo_fail(&task->work, KV_DYNAMO_THROTTLING, "The definition has changed");
}

/* Returns whether another step follows. */
static bool step(struct expiry *expiry, struct kv_dynamo_span due)
{
    struct kv_dynamo_work *work = &expiry->task->work;
    struct kv_dynamo_piece piece = {
        .span = kv_dynamo_rest_of(due, &expiry->place),
        .limit = kv_dynamo_step_items(
            expiry->task, expiry->n_items, ITEM_OPERATIONS + expiry->table->n_indexes)};
    const struct kv_dynamo_result *found = &piece.found;

    if (kv_dynamo_is_empty(piece.span) || !kv_dynamo_read_piece(expiry->task, &piece) ||
        found->count == 0) {
        return false;
    }
    if (delete_items(expiry, found)) {
        expiry->has_deleted = true;
        expiry->n_items = piece.limit + piece.limit / 4 + 1;
    } else if (!kv_dynamo_ok(work) && work->error != KV_DYNAMO_VALIDATION) {
        return false;
    } else if (found->count > 1) {
        expiry->n_items = (found->count + 3) / 4;
        return true;
    } else {
        /* An item beyond value-limit or reply-limit must not keep the later ones. */
        kv_format(expiry->refusal, sizeof expiry->refusal, "%s", work->message);
        work->error = KV_DYNAMO_OK;
    }
    kv_dynamo_advance(&expiry->place,
                      kv_dynamo_resume_key(work, found->rows[found->count - 1].key));
    return found->has_more;
}

bool kv_dynamo_expire(struct kv_dynamo_task *task, const struct kv_dynamo_table *table)
{
    const struct kv_dynamo_span due = kv_dynamo_due_span(task, table);
    const struct kv_arena mark = task->work.arena;
    const uint64_t until_ns = kv_dynamo_now_ns(task) + VISIT_NS;
    struct expiry expiry = {.task = task, .table = table, .n_items = UINT64_MAX};

    if (!kv_dynamo_has_schedule(table) || table->job == KV_DYNAMO_STOP_TTL) {
        return false;
    }
    while (step(&expiry, due)) {
        kv_dynamo_start_over(task, &mark);
        if (expiry.has_deleted && kv_dynamo_now_ns(task) >= until_ns) {
            return true;
        }
    }
    if (expiry.refusal[0] != '\0') {
        kv_dynamo_refuse(&task->work, "An expired item stays: %s", expiry.refusal);
    }
    return false;
}
