#include "server/api/dynamodb/operations/txn.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/dynamodb/operations/catalog.h"

/* A request with all that it points to. */
struct operation {
    Kv__Request request;
    union {
        Kv__Range range;
        Kv__GetMany get_many;
        Kv__Count count;
        Kv__Put put;
        Kv__Delete delete_;
        Kv__Txn txn;
        Kv__StreamLoad load;
        Kv__StreamAdd append;
        Kv__StreamRange entries;
        Kv__StreamTrim trim;
    };
    Kv__KeyRange keys, *keys_list;
};

struct compare {
    Kv__Compare compare;
    Kv__KeyRange keys;
};

/* ---------------------------------------------------------------- building */

/* Returns an array of pointers with room for one more. Its capacity is a power of two. */
static void *with_room(struct kv_dynamo_work *work, void *array, size_t count)
{
    void *larger;

    if ((count & (count - 1)) != 0) {
        return array;
    }
    larger = kv_dynamo_alloc(work, count > 0 ? 2 * count : 1, sizeof(void *));
    return larger && count > 0 ? memcpy(larger, array, count * sizeof(void *)) : larger;
}

static Kv__KeyRange range_of(struct kv_dynamo_span span)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    range.start = kv_proto_of_slice(span.start);
    range.end = kv_proto_of_slice(span.end);
    return range;
}

static Kv__Compare *
compare_revision(struct kv_dynamo_txn *txn, struct kv_dynamo_span span, int64_t revision)
{
    Kv__Compare **all = with_room(&txn->task->work, txn->compares, txn->n_compares);
    struct compare *one = kv_dynamo_alloc(&txn->task->work, 1, sizeof *one);

    if (all && one) {
        *one = (struct compare){.keys = range_of(span)};
        kv__compare__init(&one->compare);
        one->compare.range = &one->keys;
        one->compare.comparison = KV__COMPARISON__COMPARE_EQUAL;
        one->compare.operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
        one->compare.mod_revision = revision;
        all[txn->n_compares++] = &one->compare;
        txn->compares = all;
        return &one->compare;
    }
    return NULL;
}

void kv_dynamo_txn_if_unchanged(struct kv_dynamo_txn *txn, struct kv_slice key, int64_t revision)
{
    compare_revision(txn, (struct kv_dynamo_span){.start = key}, revision);
}

void kv_dynamo_txn_if_equal(struct kv_dynamo_txn *txn, struct kv_slice key, struct kv_slice value)
{
    Kv__Compare *compare = compare_revision(txn, (struct kv_dynamo_span){.start = key}, 0);

    if (compare) {
        compare->operand_case = KV__COMPARE__OPERAND_VALUE;
        compare->value = kv_proto_of_slice(value);
    }
}

void kv_dynamo_txn_if_empty(struct kv_dynamo_txn *txn, struct kv_dynamo_span span)
{
    compare_revision(txn, span, 0);
}

/* The caller fills the member of the union. */
static struct operation *
add(struct kv_dynamo_txn *txn, Kv__Request__CommandCase command, struct kv_dynamo_span span)
{
    Kv__Request **all = with_room(&txn->task->work, txn->operations, txn->n_operations);
    struct operation *one = kv_dynamo_alloc(&txn->task->work, 1, sizeof *one);

    if (!all || !one) {
        return NULL;
    }
    one->request = (Kv__Request)KV__REQUEST__INIT;
    one->request.command_case = command;
    one->request.range = &one->range; /* both sides are unions */
    one->keys = range_of(span);
    one->keys_list = &one->keys;
    all[txn->n_operations++] = &one->request;
    txn->operations = all;
    return one;
}

static Kv__Range *add_range(struct kv_dynamo_txn *txn, struct kv_dynamo_span span, uint64_t limit)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_RANGE, span);

    if (!one) {
        return NULL;
    }
    one->range = (Kv__Range)KV__RANGE__INIT;
    one->range.range = &one->keys;
    one->range.limit = limit;
    one->range.at_revision = txn->at_revision;
    return &one->range;
}

/* A Get of an absent key would abort the Txn. */
void kv_dynamo_txn_get(struct kv_dynamo_txn *txn, struct kv_slice key)
{
    add_range(txn, (struct kv_dynamo_span){.start = key}, 0);
}

void kv_dynamo_txn_first(struct kv_dynamo_txn *txn, struct kv_dynamo_span span)
{
    Kv__Range *range = add_range(txn, span, 1);

    if (range) {
        range->keys_only = range->permitted_only = true;
    }
}

void kv_dynamo_txn_list(struct kv_dynamo_txn *txn, struct kv_dynamo_span span, uint64_t limit)
{
    Kv__Range *range = add_range(txn, span, limit);

    if (range) {
        range->keys_only = true;
    }
}

void kv_dynamo_txn_follow(struct kv_dynamo_txn *txn, const struct kv_dynamo_row *rows, size_t count)
{
    ProtobufCBinaryData *keys = kv_dynamo_alloc(&txn->task->work, count, sizeof *keys);
    struct operation *one = add(txn, KV__REQUEST__COMMAND_GET_MANY, (struct kv_dynamo_span){0});

    if (keys && one) {
        for (size_t i = 0; i < count; i++) {
            keys[i] = kv_proto_of_slice(rows[i].value);
        }
        one->get_many = (Kv__GetMany)KV__GET_MANY__INIT;
        one->get_many.keys = keys;
        one->get_many.n_keys = count;
        one->get_many.at_revision = txn->at_revision;
    }
}

void kv_dynamo_txn_count(struct kv_dynamo_txn *txn, struct kv_dynamo_span span)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_COUNT, span);

    if (one) {
        one->count = (Kv__Count)KV__COUNT__INIT;
        one->count.range = &one->keys;
    }
}

Kv__Put *kv_dynamo_txn_put(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_slice value,
                           uint64_t until_ms)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_PUT, (struct kv_dynamo_span){0});

    if (!one) {
        return NULL;
    }
    one->put = (Kv__Put)KV__PUT__INIT;
    one->put.key = kv_proto_of_slice(key);
    one->put.value = kv_proto_of_slice(value);
    one->put.return_previous = txn->wants_previous;
    one->put.expiry_case = until_ms != 0 ? KV__PUT__EXPIRY_UNTIL_MS : KV__PUT__EXPIRY__NOT_SET;
    one->put.until_ms = until_ms;
    txn->bytes += key.size + value.size;
    txn->writes = true;
    return &one->put;
}

void kv_dynamo_txn_put_for(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_slice value,
                           uint64_t ttl_ms)
{
    Kv__Put *put = kv_dynamo_txn_put(txn, key, value, 0);

    if (put) {
        put->expiry_case = KV__PUT__EXPIRY_TTL_MS;
        put->ttl_ms = kv_min_u64(ttl_ms, txn->task->call->context->ttl_max_ms);
    }
}

void kv_dynamo_txn_delete_some(struct kv_dynamo_txn *txn,
                               struct kv_dynamo_span span,
                               uint64_t limit)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_DELETE, span);

    if (one) {
        one->delete_ = (Kv__Delete)KV__DELETE__INIT;
        one->delete_.keys = &one->keys.start;
        one->delete_.n_keys = span.end.size == 0;
        one->delete_.ranges = &one->keys_list;
        one->delete_.n_ranges = span.end.size > 0;
        one->delete_.limit = limit;
        one->delete_.return_previous = txn->wants_previous;
        txn->bytes += span.start.size + span.end.size;
        txn->writes = true;
    }
}

void kv_dynamo_txn_delete(struct kv_dynamo_txn *txn, struct kv_slice key)
{
    kv_dynamo_txn_delete_some(txn, (struct kv_dynamo_span){.start = key}, 0);
}

void kv_dynamo_txn_create_stream(struct kv_dynamo_txn *txn, struct kv_slice key)
{
    Kv__StreamContent *content = kv_dynamo_alloc(&txn->task->work, 1, sizeof *content);
    struct operation *one = add(txn, KV__REQUEST__COMMAND_STREAM_LOAD, (struct kv_dynamo_span){0});

    if (content && one) {
        kv__stream_content__init(content);
        one->load = (Kv__StreamLoad)KV__STREAM_LOAD__INIT;
        one->load.key = kv_proto_of_slice(key);
        one->load.content = content;
        one->load.replace = true;
        txn->writes = true;
    }
}

void kv_dynamo_txn_append(struct kv_dynamo_txn *txn,
                          struct kv_slice key,
                          struct kv_slice name,
                          struct kv_slice value)
{
    ProtobufCBinaryData *pair = kv_dynamo_alloc(&txn->task->work, 2, sizeof *pair);
    struct operation *one = add(txn, KV__REQUEST__COMMAND_STREAM_ADD, (struct kv_dynamo_span){0});

    if (pair && one) {
        pair[0] = kv_proto_of_slice(name);
        pair[1] = kv_proto_of_slice(value);
        one->append = (Kv__StreamAdd)KV__STREAM_ADD__INIT;
        one->append.key = kv_proto_of_slice(key);
        one->append.pairs = pair;
        one->append.n_pairs = 2;
        txn->bytes += key.size + name.size + value.size;
        txn->writes = true;
        txn->stream_key = key;
    }
}

static Kv__StreamId *new_id(struct kv_dynamo_txn *txn, struct kv_dynamo_id id)
{
    Kv__StreamId *message = kv_dynamo_alloc(&txn->task->work, 1, sizeof *message);

    if (message) {
        kv__stream_id__init(message);
        message->ms = id.ms;
        message->sequence = id.sequence;
    }
    return message;
}

static Kv__StreamRange *add_entries(struct kv_dynamo_txn *txn, struct kv_slice key, uint64_t limit)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_STREAM_RANGE, (struct kv_dynamo_span){0});

    if (!one) {
        return NULL;
    }
    one->entries = (Kv__StreamRange)KV__STREAM_RANGE__INIT;
    one->entries.key = kv_proto_of_slice(key);
    one->entries.limit = limit;
    return &one->entries;
}

void kv_dynamo_txn_entries(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_dynamo_id min,
                           uint64_t limit)
{
    Kv__StreamRange *range = add_entries(txn, key, limit);

    if (range) {
        range->min = new_id(txn, min);
    }
}

void kv_dynamo_txn_last_entry(struct kv_dynamo_txn *txn,
                              struct kv_slice key,
                              struct kv_dynamo_id max)
{
    Kv__StreamRange *range = add_entries(txn, key, 1);

    if (range) {
        range->max = new_id(txn, max);
        range->descending = true;
    }
}

void kv_dynamo_txn_trim(struct kv_dynamo_txn *txn, struct kv_slice key, struct kv_dynamo_id last)
{
    Kv__StreamRetention *keep = kv_dynamo_alloc(&txn->task->work, 1, sizeof *keep);
    struct operation *one = add(txn, KV__REQUEST__COMMAND_STREAM_TRIM, (struct kv_dynamo_span){0});

    if (keep && one) {
        kv__stream_retention__init(keep);
        keep->keep_case = KV__STREAM_RETENTION__KEEP_MIN_ID;
        keep->min_id = new_id(txn, kv_dynamo_next_id(last));
        one->trim = (Kv__StreamTrim)KV__STREAM_TRIM__INIT;
        one->trim.key = kv_proto_of_slice(key);
        one->trim.trim = keep;
        txn->writes = true;
    }
}

static Kv__Txn message_of(const struct kv_dynamo_txn *txn)
{
    Kv__Txn message = KV__TXN__INIT;

    message.compares = txn->compares;
    message.n_compares = txn->n_compares;
    message.then = txn->operations;
    message.n_then = txn->n_operations;
    return message;
}

void kv_dynamo_txn_nest(struct kv_dynamo_txn *txn,
                        const struct kv_dynamo_txn *inner,
                        const struct kv_dynamo_txn *otherwise)
{
    struct operation *one = add(txn, KV__REQUEST__COMMAND_TXN, (struct kv_dynamo_span){0});

    if (one) {
        one->txn = message_of(inner);
        one->txn.otherwise = otherwise ? otherwise->operations : NULL;
        one->txn.n_otherwise = otherwise ? otherwise->n_operations : 0;
        txn->bytes += inner->bytes;
        txn->stream_key = inner->stream_key.size > 0 ? inner->stream_key : txn->stream_key;
        txn->writes = txn->writes || inner->writes || (otherwise && otherwise->writes);
    }
}

/* ---------------------------------------------------------------- results */

static void copy_rows(struct kv_dynamo_work *work,
                      Kv__KeyValue *const *kvs,
                      size_t count,
                      struct kv_dynamo_result *result)
{
    struct kv_dynamo_row *rows = count > 0 ? kv_dynamo_alloc(work, count, sizeof *rows) : NULL;

    for (size_t i = 0; rows && i < count; i++) {
        rows[i] =
            (struct kv_dynamo_row){.key = kv_dynamo_copy(work, kv_slice_of_proto(kvs[i]->key)),
                                   .value = kv_dynamo_copy(work, kv_slice_of_proto(kvs[i]->value)),
                                   .revision = kvs[i]->mod_revision,
                                   .expires = kvs[i]->expires_at_ms != 0};
    }
    result->rows = rows ? rows : result->rows;
    result->count = count;
}

static void
copy_values(struct kv_dynamo_work *work, const Kv__Reply *reply, struct kv_dynamo_result *result)
{
    const Kv__HashGetResult *many = reply->get_many;
    struct kv_dynamo_row *rows = kv_dynamo_alloc(work, many->n_values, sizeof *rows);

    for (size_t i = 0; rows && i < many->n_values; i++) {
        rows[i] = (struct kv_dynamo_row){
            .value = kv_dynamo_copy(work, kv_slice_of_proto(many->values[i])),
            .revision = many->present[i] ? reply->revision : 0};
    }
    result->rows = rows;
    result->count = many->n_values;
}

static void copy_entries(struct kv_dynamo_work *work,
                         const Kv__StreamEntries *found,
                         struct kv_dynamo_result *result)
{
    struct kv_dynamo_row *rows = kv_dynamo_alloc(work, found->n_entries, sizeof *rows);
    struct kv_dynamo_id *ids = kv_dynamo_alloc(work, found->n_entries, sizeof *ids);

    for (size_t i = 0; rows && ids && i < found->n_entries; i++) {
        const Kv__StreamEntry *entry = found->entries[i];

        rows[i] = (struct kv_dynamo_row){
            .key = kv_dynamo_copy(work, kv_slice_of_proto(entry->pairs[0])),
            .value = kv_dynamo_copy(work, kv_slice_of_proto(entry->pairs[1]))};
        ids[i] = (struct kv_dynamo_id){entry->id->ms, entry->id->sequence};
    }
    *result = (struct kv_dynamo_result){
        .rows = rows, .ids = ids, .count = found->n_entries, .has_more = found->more};
}

static struct kv_dynamo_result result_of(struct kv_dynamo_work *work, const Kv__Reply *reply)
{
    static const struct kv_dynamo_row absent;
    struct kv_dynamo_result result = {.rows = &absent};

    if (reply->result_case == KV__REPLY__RESULT_RANGE) {
        copy_rows(work, reply->range->kvs, reply->range->n_kvs, &result);
        result.has_more = reply->range->more;
        result.cursor = kv_dynamo_copy(work, kv_slice_of_proto(reply->range->cursor));
    } else if (reply->result_case == KV__REPLY__RESULT_PUT) {
        copy_rows(work, &reply->put->previous, reply->put->previous != NULL, &result);
    } else if (reply->result_case == KV__REPLY__RESULT_DELETE) {
        copy_rows(work, reply->delete_->previous, reply->delete_->n_previous, &result);
    } else if (reply->result_case == KV__REPLY__RESULT_GET_MANY) {
        copy_values(work, reply, &result);
    } else if (reply->result_case == KV__REPLY__RESULT_STREAM_RANGE &&
               reply->stream_range->n_entries > 0) {
        copy_entries(work, reply->stream_range, &result);
    } else if (reply->result_case == KV__REPLY__RESULT_COUNT) {
        result.count = reply->count->count;
    } else if (reply->result_case == KV__REPLY__RESULT_TXN) {
        result.has_succeeded = reply->txn->succeeded;
    }
    return result;
}

static enum kv_dynamo_error error_of(Kv__Code code)
{
    switch (code) {
    case KV__CODE__INVALID:
    case KV__CODE__OUT_OF_BOUNDS:
    case KV__CODE__TOO_LARGE:
    case KV__CODE__MOVED:
    case KV__CODE__SPREAD:
        return KV_DYNAMO_VALIDATION;
    case KV__CODE__PERMISSION:
        return KV_DYNAMO_DENIED;
    case KV__CODE__UNAUTHENTICATED:
        return KV_DYNAMO_UNKNOWN_CLIENT;
    case KV__CODE__BUSY:
        return KV_DYNAMO_THROTTLING;
    case KV__CODE__NO_SPACE:
    case KV__CODE__QUOTA:
        return KV_DYNAMO_NO_SPACE;
    case KV__CODE__NO_LEADER:
    case KV__CODE__NOT_LEADER:
    case KV__CODE__NOT_MEMBER:
    case KV__CODE__SHUTTING_DOWN:
        return KV_DYNAMO_UNAVAILABLE;
    default:
        return KV_DYNAMO_INTERNAL;
    }
}

/* Skips each "operation 3: " and "compare 0: ", which mean nothing to the client. */
static const char *without_positions(const char *message)
{
    const char *colon;

    while ((strncmp(message, "operation ", 10) == 0 || strncmp(message, "compare ", 8) == 0) &&
           (colon = strstr(message, ": "))) {
        message = colon + 2;
    }
    return message;
}

static void take_error(struct kv_dynamo_txn *txn, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__TOO_LARGE && txn->reply_limit != 0) {
        txn->is_too_large = true;
    } else if (reply->code == KV__CODE__COMPACTED) {
        /* A view needs no history, but each of its reads goes to a worker. */
        txn->task->call->pins_view = true;
        kv_dynamo_again(txn->task,
                        KV_DYNAMO_THROTTLING,
                        "The page's revision was compacted: try again, or raise history-bytes");
    } else if (txn->stream_key.size > 0 && error_of(reply->code) == KV_DYNAMO_NO_SPACE) {
        kv_dynamo_fail(&txn->task->work,
                       KV_DYNAMO_NO_SPACE,
                       "%s. The records of the stream %.*s take room, too: a shorter "
                       "dynamodb-stream-retention frees it",
                       without_positions(reply->message),
                       KV_DYNAMO_SHOW(txn->stream_key));
    } else if (txn->stream_key.size > 0 &&
               (reply->code == KV__CODE__TOO_LARGE || reply->code == KV__CODE__WRONG_TYPE)) {
        kv_dynamo_fail(
            &txn->task->work,
            error_of(reply->code),
            "%s. The write includes a record with the item's images, for the stream %.*s",
            without_positions(reply->message),
            KV_DYNAMO_SHOW(txn->stream_key));
    } else {
        kv_dynamo_fail(
            &txn->task->work, error_of(reply->code), "%s", without_positions(reply->message));
    }
}

static bool take_reply(struct kv_dynamo_txn *txn, const Kv__Reply *reply)
{
    struct kv_dynamo_task *task = txn->task;
    struct kv_dynamo_result *results;
    const Kv__TxnResult *done;

    if (reply->code != KV__CODE__OK) {
        take_error(txn, reply);
        return false;
    }
    if (!kv_dynamo_note_comparison(task, reply->txn->succeeded)) {
        return false;
    }
    done = txn->n_compares > 0 ? reply->txn->replies[0]->txn : reply->txn;
    task->has_written = task->has_written || (txn->writes && !txn->is_auxiliary && done->succeeded);
    results = kv_dynamo_alloc(&task->work, done->n_replies, sizeof *results);
    for (size_t i = 0; results && i < done->n_replies; i++) {
        results[i] = result_of(&task->work, done->replies[i]);
    }
    txn->results = results;
    txn->revision = reply->revision;
    return done->succeeded;
}

bool kv_dynamo_txn_run(struct kv_dynamo_txn *txn)
{
    struct kv_dynamo_task *task = txn->task;
    struct kv_dynamo_txn outer = {.task = task};
    Kv__Request request = KV__REQUEST__INIT;
    const Kv__Reply *reply;
    Kv__Txn message;
    bool is_done;

    /* Two levels show which kind of compare has failed. */
    if (txn->n_compares > 0) {
        kv_dynamo_txn_nest(&outer, txn, NULL);
    } else {
        outer = *txn;
    }
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        kv_dynamo_txn_if_unchanged(&outer, use->table->key, use->table->revision);
    }
    message = message_of(&outer);
    message.reply_limit = txn->reply_limit;
    request.serializable = txn->at_revision != 0 || txn->from_revision != 0;
    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = &message;
    reply = kv_dynamo_await(task, &request);
    if (reply && reply->revision < txn->from_revision) {
        request.serializable = false;
        reply = kv_dynamo_await(task, &request);
    }
    is_done = reply && take_reply(txn, reply);
    kv_dynamo_proceed();
    return is_done && kv_dynamo_ok(&task->work);
}

void kv_dynamo_txn_post(const struct kv_dynamo_txn *txn)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Txn message = message_of(txn);

    request.command_case = KV__REQUEST__COMMAND_TXN;
    request.txn = &message;
    kv_dynamo_post(txn->task, &request);
}

bool kv_dynamo_read_piece(struct kv_dynamo_task *task, struct kv_dynamo_piece *piece)
{
    struct kv_slice cursor = {0};

    while (kv_dynamo_ok(&task->work)) {
        struct kv_dynamo_txn txn = {.task = task,
                                    .at_revision = piece->revision,
                                    .reply_limit = piece->limit > 1 ? KV_DYNAMO_PIECE_BYTES : 0};
        Kv__Range *range = add_range(&txn, piece->span, piece->limit);

        if (range) {
            range->descending = piece->is_descending;
            range->cursor = kv_proto_of_slice(cursor);
        }
        if (!kv_dynamo_txn_run(&txn)) {
            piece->limit = (piece->limit + 3) / 4;
            continue;
        }
        piece->found = txn.results[0];
        piece->revision = piece->revision != 0 ? piece->revision : txn.revision;
        if (piece->found.count > 0 || !piece->found.has_more) {
            return true;
        }
        /* Deleted keys have used up the work limit. */
        cursor = piece->found.cursor;
    }
    return false;
}
