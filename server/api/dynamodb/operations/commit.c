#include "server/api/dynamodb/operations/commit.h"

#include "common/math/min_max.h"
#include "server/api/dynamodb/keeper/schedule.h"
#include "server/api/dynamodb/streams/stream.h"

#include <inttypes.h>

enum {
    TOKEN_TTL_MS = 10 * 60 * 1000,
    LOSSES_AS_FOLLOWER = 4,
    /* Of keys and values in a Txn with records. The rest is for its compares and counts. */
    RECORDED_BYTES_MAX = KV_REQUEST_BYTES_MAX - 512 * 1024,
};

static bool is_maintained(struct kv_dynamo_order order)
{
    return kv_dynamo_job_of(order.table, order.index) != KV_DYNAMO_DROP_INDEX;
}

/* An item that is older than an index may not fit it, and can still be updated elsewhere. */
static bool sets_key(const struct kv_dynamo_action *action, const struct kv_dynamo_index *index)
{
    bool sets = !action->before;
    const struct kv_slice *name;

    for (size_t i = 0; !sets && (name = kv_dynamo_path_root(action->update, i)); i++) {
        sets = kv_dynamo_is_key(&index->schema, *name);
    }
    return sets;
}

void kv_dynamo_check_item(struct kv_dynamo_work *work,
                          const struct kv_dynamo_action *action,
                          const struct kv_dynamo_value *item)
{
    const struct kv_dynamo_table *table = action->use->table;
    const uint64_t bytes = kv_dynamo_item_bytes(item);
    const char *too_large =
        action->verb == KV_DYNAMO_UPDATE ? KV_DYNAMO_UPDATE_TOO_LARGE : KV_DYNAMO_TOO_LARGE;
    const struct kv_arena mark = work->arena;

    if (bytes > KV_DYNAMO_ITEM_BYTES_MAX) {
        kv_dynamo_refuse_exactly(work, "%s", too_large);
    }
    for (size_t i = 0; i < table->n_indexes; i++) {
        const struct kv_dynamo_order order = {table, &table->indexes[i]};

        if (is_maintained(order) && sets_key(action, order.index)) {
            kv_dynamo_check_entry(work, order, item, action->update);
        }
        if (work->is_strict && order.index->is_local &&
            kv_dynamo_attribute(item, order.index->schema.at[1].name) &&
            bytes + kv_dynamo_item_bytes(kv_dynamo_projected(work, order, item)) >
                KV_DYNAMO_ITEM_BYTES_MAX) {
            kv_dynamo_refuse_exactly(work, "%s", too_large);
        }
    }
    kv_arena_rewind(&work->arena, &mark);
}

static struct kv_slice text_of(struct kv_dynamo_task *task, const struct kv_dynamo_value *item)
{
    struct kv_json_writer writer = kv_dynamo_begin_text(task);

    if (item && kv_dynamo_ok(&task->work)) {
        kv_dynamo_item_write(&writer, NULL, item);
    }
    return kv_dynamo_end_text(task, &writer);
}

/* ---------------------------------------------------------------- reading and deciding */

static void parse_row(struct kv_dynamo_work *work, struct kv_dynamo_action *action)
{
    /* A plain put or delete mends a bad item. */
    const bool replaces = !action->condition && action->verb != KV_DYNAMO_UPDATE;

    action->before = (replaces ? kv_dynamo_stored_if_valid
                               : kv_dynamo_stored)(work, action->use->table, &action->row);
}

static void take_token(struct kv_dynamo_write *write, const struct kv_dynamo_row *row)
{
    write->is_repetition = row->revision != 0;
    if (write->is_repetition &&
        !kv_slice_equal(row->value, kv_slice_of(write->request_hash, sizeof write->request_hash))) {
        kv_dynamo_fail(
            &write->task->work,
            KV_DYNAMO_TOKEN_MISMATCH,
            "The ClientRequestToken was used for other TransactItems in the last ten minutes");
    }
}

/* A batch has no conditions, so its reads need not be of one moment. */
static bool read_items(struct kv_dynamo_write *write)
{
    struct kv_dynamo_work *work = &write->task->work;

    for (size_t done = 0, step = write->count; done < write->count && kv_dynamo_ok(work);) {
        const size_t n = kv_min_size(step, write->count - done);
        struct kv_dynamo_txn txn = {
            .task = write->task,
            .from_revision = write->claim.revision,
            .reply_limit = n > 1 && !write->is_transaction ? KV_DYNAMO_PIECE_BYTES : 0};

        for (size_t i = 0; i < n; i++) {
            kv_dynamo_txn_get(&txn, write->actions[done + i].key);
        }
        if (write->token_key.size > 0) {
            kv_dynamo_txn_get(&txn, write->token_key);
        }
        if (!kv_dynamo_txn_run(&txn)) {
            step = (n + 3) / 4;
            continue;
        }
        if (write->token_key.size > 0) {
            take_token(write, txn.results[n].rows);
        }
        for (size_t i = 0; i < n; i++) {
            write->actions[done++].row = *txn.results[i].rows;
        }
    }
    return kv_dynamo_ok(work);
}

static void decide(struct kv_dynamo_work *work, struct kv_dynamo_action *action)
{
    work->looked_bytes = 0;
    if (!kv_dynamo_holds(work, action->condition, action->before)) {
        action->failure = KV_DYNAMO_CONDITION;
        action->message = kv_slice_str("The conditional request failed");
    } else if (action->verb == KV_DYNAMO_PUT) {
        action->after = action->given;
    } else if (action->verb == KV_DYNAMO_UPDATE &&
               (action->before || kv_dynamo_update_creates(action->update))) {
        action->after =
            kv_dynamo_update(work, action->update, action->before ? action->before : action->given);
        kv_dynamo_check_item(work, action, action->after);
    }
}

/* ---------------------------------------------------------------- capacity */

static uint32_t write_halves(const struct kv_dynamo_value *a, const struct kv_dynamo_value *b)
{
    return 2 * kv_dynamo_units(kv_max_u64(kv_dynamo_item_bytes(a), kv_dynamo_item_bytes(b)),
                               KV_DYNAMO_WRITE_UNIT_BYTES);
}

/* Counts what an index with copies of its items would write. */
static void count_entry(struct kv_dynamo_task *task,
                        const struct kv_dynamo_action *action,
                        struct kv_dynamo_order order,
                        struct kv_slice old_key,
                        struct kv_slice new_key)
{
    const struct kv_arena mark = task->work.arena;
    const struct kv_dynamo_value *before =
        kv_dynamo_projected(&task->work, order, old_key.size > 0 ? action->before : NULL);
    const struct kv_dynamo_value *after =
        kv_dynamo_projected(&task->work, order, new_key.size > 0 ? action->after : NULL);
    uint32_t *halves = &action->use->index_halves[order.index->number];

    if (before && after && !kv_slice_equal(old_key, new_key)) {
        *halves += write_halves(before, NULL) + write_halves(after, NULL);
    } else if (!before != !after ||
               (before && (order.index->projection == KV_DYNAMO_ALL ||
                           !kv_slice_equal(text_of(task, before), text_of(task, after))))) {
        *halves += write_halves(before, after);
    }
    kv_arena_rewind(&task->work.arena, &mark);
}

static void count_item(const struct kv_dynamo_write *write, const struct kv_dynamo_action *action)
{
    if (write->task->capacity != KV_DYNAMO_NO_CAPACITY) {
        const uint32_t halves = write->is_repetition
                                    ? 2 * kv_dynamo_units(kv_dynamo_item_bytes(action->before),
                                                          KV_DYNAMO_READ_UNIT_BYTES)
                                    : write_halves(action->before, action->after);

        action->use->halves += write->is_transaction ? 2 * halves : halves;
    }
}

/* ---------------------------------------------------------------- writing */

static void
add_entries(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action, uint64_t until_ms)
{
    struct kv_dynamo_task *task = txn->task;
    const struct kv_dynamo_table *table = action->use->table;
    /* A job skips an item that has changed, and an entry must expire with its item. */
    const bool puts_all = table->job != KV_DYNAMO_NO_JOB || until_ms != 0 || action->row.expires;

    for (size_t i = 0; i < table->n_indexes; i++) {
        const struct kv_dynamo_order order = {table, &table->indexes[i]};
        const struct kv_slice old_key =
            kv_dynamo_entry_key(&task->work, order, action->before, action->key);
        const struct kv_slice new_key =
            kv_dynamo_entry_key(&task->work, order, action->after, action->key);
        const bool has_moved = !kv_slice_equal(old_key, new_key);

        if (!is_maintained(order)) {
            continue;
        }
        if (old_key.size > 0 && has_moved) {
            kv_dynamo_txn_delete(txn, old_key);
        }
        if (new_key.size > 0 && (has_moved || puts_all)) {
            kv_dynamo_txn_put(txn, new_key, action->key, until_ms);
        }
        if (task->capacity != KV_DYNAMO_NO_CAPACITY) {
            count_entry(task, action, order, old_key, new_key);
        }
    }
}

/* All that a write does follows from the item's text, so equal texts are as good as equal
 * revisions. */
static void compare_row(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action)
{
    if (action->is_predicted && action->row.revision != 0) {
        kv_dynamo_txn_if_equal(txn, action->key, action->row.value);
    } else {
        kv_dynamo_txn_if_unchanged(txn, action->key, action->row.revision);
    }
}

static void add_action(struct kv_dynamo_txn *txn, struct kv_dynamo_action *action, bool is_blind)
{
    const struct kv_slice text = text_of(txn->task, action->after);
    const uint64_t until_ms = kv_dynamo_until_ms(txn->task, action->use->table, action->after);
    const bool is_same = action->after ? kv_slice_equal(text, action->row.value) &&
                                             action->row.expires == (until_ms != 0)
                                       : action->row.revision == 0;

    action->text = action->verb == KV_DYNAMO_CHECK ? action->row.value : text;
    if (!is_blind) {
        compare_row(txn, action);
        if (is_same || action->verb == KV_DYNAMO_CHECK) {
            return;
        }
    }
    if (action->is_hot && !action->is_claimed) {
        kv_dynamo_txn_if_unclaimed(txn, action);
    }
    if (action->after) {
        kv_dynamo_txn_put(txn, action->key, text, until_ms);
    } else {
        kv_dynamo_txn_delete(txn, action->key);
    }
    add_entries(txn, action, until_ms);
    kv_dynamo_txn_schedule(txn, action->use->table, action->key, action->before, action->after);
    kv_dynamo_txn_record(txn,
                         action->use->table,
                         &(struct kv_dynamo_change){.before = action->before,
                                                    .after = action->after,
                                                    .before_text = action->row.value,
                                                    .after_text = text});
}

static void add_token(struct kv_dynamo_txn *txn, const struct kv_dynamo_write *write)
{
    kv_dynamo_txn_if_unchanged(txn, write->token_key, 0);
    kv_dynamo_txn_put_for(txn,
                          write->token_key,
                          kv_slice_of(write->request_hash, sizeof write->request_hash),
                          TOKEN_TTL_MS);
}

static void add_collection_count(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action)
{
    struct kv_dynamo_work *work = &txn->task->work;
    const struct kv_dynamo_order order = {.table = action->use->table};
    const struct kv_dynamo_key_values partition = {
        {kv_dynamo_attribute(action->given, order.table->schema.at[0].name)}, 1};

    kv_dynamo_txn_count(txn, kv_dynamo_key_span(work, order, &partition));
}

/* Makes the trees of one action, and frees those of the last: a tree can be many times as large as
 * its item. */
static void evaluate(const struct kv_dynamo_write *write, struct kv_dynamo_action *action)
{
    struct kv_dynamo_work *work = &write->task->work;

    kv_dynamo_swap_arenas(write->task);
    kv_arena_reset(&work->arena);
    parse_row(work, action);
    if (action->is_predicted) {
        action->row.expires =
            kv_dynamo_until_ms(write->task, action->use->table, action->before) != 0;
    }
    if (!write->is_repetition) {
        decide(work, action);
    }
    kv_dynamo_swap_arenas(write->task);
    if (write->is_transaction && work->error == KV_DYNAMO_VALIDATION) {
        work->error = KV_DYNAMO_OK;
        action->failure = KV_DYNAMO_VALIDATION;
        action->message = kv_dynamo_copy(work, kv_slice_str(work->message));
    }
}

/* Adds an action, or ends a batch before it: records can triple a Txn. */
static bool
add_if_fits(struct kv_dynamo_txn *txn, struct kv_dynamo_write *write, size_t i, bool is_blind)
{
    struct kv_dynamo_action *action = &write->actions[i];
    const struct kv_dynamo_txn txn_before = *txn;
    const struct kv_dynamo_use use_before = *action->use;

    add_action(txn, action, is_blind);
    if (txn->bytes <= RECORDED_BYTES_MAX || txn->stream_key.size == 0 || i == 0) {
        return true;
    }
    if (write->is_transaction) {
        return kv_dynamo_refuse(&txn->task->work,
                                "The transaction's items and their stream records exceed 15.5 MiB "
                                "of JSON together: write fewer");
    }
    *txn = txn_before;
    *action->use = use_before;
    write->n_left = write->count - i;
    write->count = i;
    return false;
}

static bool add_actions(struct kv_dynamo_txn *txn, struct kv_dynamo_write *write, bool is_blind)
{
    struct kv_dynamo_work *work = &write->task->work;
    bool has_failure = false;
    uint64_t bytes = 0;

    for (size_t i = 0; i < write->count && kv_dynamo_ok(work); i++) {
        struct kv_dynamo_action *action = &write->actions[i];

        evaluate(write, action);
        has_failure = has_failure || action->failure != KV_DYNAMO_OK;
        bytes += write->is_transaction && !has_failure ? kv_dynamo_item_bytes(action->after) : 0;
        if (bytes > KV_DYNAMO_TRANSACTION_BYTES_MAX) {
            continue; /* the message has the sum of all */
        }
        if (!has_failure && !write->is_repetition && !add_if_fits(txn, write, i, is_blind)) {
            break;
        }
        if (action->wants_collection) {
            action->collection_bytes =
                kv_dynamo_item_bytes(action->after ? action->after : action->before);
        }
        if (!txn->wants_previous) {
            count_item(write, action);
        }
    }
    if (bytes > KV_DYNAMO_TRANSACTION_BYTES_MAX) {
        kv_dynamo_refuse_exactly(
            work, "Transaction payload size cannot exceed 4MB. Payload Size: %" PRIu64, bytes);
    }
    return !has_failure && kv_dynamo_ok(work);
}

/* Lets the next writer of the item begin, and runs the Txn. */
static bool submit(struct kv_dynamo_txn *txn, struct kv_dynamo_write *write)
{
    struct kv_dynamo_task *task = write->task;
    const struct kv_dynamo_action *queued = write->queued;

    txn->is_auxiliary = !txn->writes;
    if (queued && kv_dynamo_ok(&task->work)) {
        if (!txn->writes && (task->turn.follows_writes || write->claim.revision != 0)) {
            kv_dynamo_txn_through_log(txn, queued);
        }
        if (kv_dynamo_pass_turn(task, queued->text, txn->writes) && txn->writes) {
            kv_dynamo_txn_unclaim(txn, queued);
        }
    }
    if (kv_dynamo_txn_run(txn)) {
        return true;
    }
    write->has_lost = kv_dynamo_ok(&task->work);
    return kv_dynamo_again(
        task, KV_DYNAMO_THROTTLING, "Other writes keep changing the item: try again");
}

/* Ends a write that changes nothing. Items that it has read have had their moment at the read. A
 * prediction must be compared, also if it has caused an error. */
static bool leave_unchanged(struct kv_dynamo_write *write)
{
    struct kv_dynamo_task *task = write->task;
    const enum kv_dynamo_error error = task->work.error;
    struct kv_dynamo_txn txn = {.task = task};

    if (!write->queued) {
        return error == KV_DYNAMO_OK;
    }
    write->queued->text = write->queued->row.value;
    if (!task->turn.follows && write->claim.revision == 0) {
        (void)kv_dynamo_pass_turn(task, write->queued->text, false);
        return error == KV_DYNAMO_OK;
    }
    /* The message stays unless another error replaces it. */
    task->work.error = KV_DYNAMO_OK;
    for (size_t i = 0; i < write->count; i++) {
        compare_row(&txn, &write->actions[i]);
    }
    if (write->token_key.size > 0) {
        kv_dynamo_txn_if_unchanged(&txn, write->token_key, 0);
    }
    if (submit(&txn, write)) {
        task->work.error = error;
    }
    return kv_dynamo_ok(&task->work);
}

static bool write_all(struct kv_dynamo_write *write, bool is_blind)
{
    struct kv_dynamo_txn txn = {.task = write->task,
                                .wants_previous = is_blind && write->wants_before};
    const bool may_write = add_actions(&txn, write, is_blind);
    size_t next_count;

    if (write->is_repetition || (is_blind && !may_write)) {
        return may_write;
    }
    if (!may_write) {
        leave_unchanged(write);
        return false;
    }
    if (write->token_key.size > 0) {
        add_token(&txn, write);
    }
    next_count = txn.n_operations;
    for (size_t i = 0; i < write->count; i++) {
        if (write->actions[i].wants_collection) {
            add_collection_count(&txn, &write->actions[i]);
        }
    }
    if (txn.n_operations == 0 && write->count == 1) {
        return leave_unchanged(write);
    }
    if (!submit(&txn, write)) {
        return false;
    }
    if (txn.wants_previous) {
        write->actions->row = *txn.results->rows;
        parse_row(&write->task->work, write->actions);
        count_item(write, write->actions);
    }
    for (size_t i = 0; i < write->count; i++) {
        if (write->actions[i].wants_collection) {
            write->actions[i].collection_bytes *= txn.results[next_count++].count;
        }
    }
    return true;
}

/* Tells whether the write does not depend on what it replaces. */
static bool can_be_blind(const struct kv_dynamo_write *write)
{
    bool is_blind = write->token_key.size == 0 && (write->count == 1 || !write->wants_before);

    for (size_t i = 0; i < write->count && is_blind; i++) {
        const struct kv_dynamo_action *action = &write->actions[i];

        is_blind = !action->condition && action->verb != KV_DYNAMO_UPDATE &&
                   action->use->table->n_indexes == 0 && !action->use->table->stream.is_open &&
                   !kv_dynamo_has_schedule(action->use->table);
    }
    return is_blind;
}

/* ---------------------------------------------------------------- among other writers */

/* Marks the hot items of a write, and returns the hottest. */
static struct kv_dynamo_action *find_hottest(struct kv_dynamo_write *write,
                                             struct kv_dynamo_heat *ret_heat)
{
    struct kv_dynamo_action *hottest = NULL;

    *ret_heat = (struct kv_dynamo_heat){0};
    for (size_t i = 0; i < write->count; i++) {
        struct kv_dynamo_action *action = &write->actions[i];
        struct kv_dynamo_heat heat;

        /* Checks of one item do not conflict with each other. */
        if (action->verb == KV_DYNAMO_CHECK && write->task->n_losses == 0) {
            continue;
        }
        heat = kv_dynamo_note_write(write->task, action->key);
        action->is_hot = heat.n_writes > 0 || heat.has_rivals || write->task->n_losses > 0;
        if (!hottest ||
            (heat.has_rivals != ret_heat->has_rivals ? heat.has_rivals
                                                     : heat.n_writes > ret_heat->n_writes)) {
            hottest = action;
            *ret_heat = heat;
        }
    }
    return hottest;
}

/* Waits for the write's turn, if it needs one, and gives each action its row. */
static bool prepare(struct kv_dynamo_write *write, bool is_blind)
{
    struct kv_dynamo_task *task = write->task;
    const struct kv_arena mark = task->work.arena;
    const bool reads_more = !is_blind && (write->count > 1 || write->token_key.size > 0);
    struct kv_dynamo_heat heat;
    struct kv_dynamo_action *hottest = find_hottest(write, &heat);
    bool may_follow, has_read;

    if (!hottest || (!heat.has_rivals && task->n_losses == 0 && (is_blind || write->count > 1))) {
        return is_blind || read_items(write);
    }
    /* Only one item is predicted, and only the first write of a round claims all its items. */
    may_follow = hottest->verb != KV_DYNAMO_CHECK && (heat.has_rivals || !reads_more) &&
                 (write->count == 1 || task->n_losses < LOSSES_AS_FOLLOWER);
    /* Other writers must not wait for this user's rate limit, so an earlier command does that. */
    has_read = (may_follow && reads_more) || (task->call->has_rates && !is_blind);
    if (has_read) {
        read_items(write);
    } else if (task->call->has_rates) {
        kv_dynamo_txn_run(&(struct kv_dynamo_txn){.task = task});
    }
    if (!kv_dynamo_ok(&task->work) || write->is_repetition) {
        return kv_dynamo_ok(&task->work);
    }
    task->call->is_urgent = task->call->has_rates;
    /* A prediction is not in the state yet, so its Txn would look like a no-op. */
    task->call->needs_log = true;
    kv_dynamo_take_turn(task, heat.hash, may_follow);
    write->queued = hottest;
    hottest->is_claimed = task->turn.is_in_round;
    if (task->turn.follows) {
        hottest->is_predicted = !is_blind;
        if (hottest->is_predicted) {
            hottest->row =
                (struct kv_dynamo_row){.key = hottest->key,
                                       .value = task->turn.predicted,
                                       .revision = task->turn.predicted.size > 0 ? -1 : 0};
        }
        return kv_dynamo_ok(&task->work);
    }
    if (has_read && !task->turn.has_waited && !task->turn.is_in_round) {
        return kv_dynamo_ok(&task->work);
    }
    kv_arena_rewind(&task->work.arena, &mark);
    if (task->turn.is_in_round) {
        kv_dynamo_claim(write);
    }
    return is_blind ? kv_dynamo_ok(&task->work) : read_items(write);
}

static enum kv_dynamo_outcome outcome_of(const struct kv_dynamo_write *write)
{
    if (!kv_dynamo_ok(&write->task->work)) {
        return write->has_lost ? KV_DYNAMO_LOST : KV_DYNAMO_FAILED;
    }
    return write->claim.has_waited && write->task->has_written ? KV_DYNAMO_DONE_AMONG_CLAIMS
                                                               : KV_DYNAMO_DONE;
}

bool kv_dynamo_commit(struct kv_dynamo_write *write)
{
    bool is_blind, is_done;

    if (!kv_dynamo_ok(&write->task->work)) {
        return false;
    }
    write->wants_before = write->wants_before || write->task->capacity != KV_DYNAMO_NO_CAPACITY;
    is_blind = can_be_blind(write);
    is_done = prepare(write, is_blind) && write_all(write, is_blind);
    /* The last write of the round has ended the claim sooner, unless it has failed. */
    if (write->claim.revision != 0) {
        kv_dynamo_txn_post(&write->claim.release);
    }
    kv_dynamo_end_turn(write->task, outcome_of(write));
    write->task->call->is_urgent = write->task->call->needs_log = false;
    write->task->n_losses = is_done ? 0 : write->task->n_losses + write->has_lost;
    return is_done;
}
