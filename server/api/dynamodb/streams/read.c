/* The operations of the API "DynamoDB Streams". A stream has one shard, which never splits. */
#include "server/api/dynamodb/streams/names.h"

#include <inttypes.h>
#include <string.h>

enum {
    PAGE_STREAMS = 100,
    PAGE_SHARDS = 100,
    PAGE_RECORDS = 1000,
    SEEKS_MAX = 100000, /* of one page of streams; a table takes two */
};

#define SHARD_ID KV_DYNAMO_FROM_TO(28, 65)

/* The StartingSequenceNumber of each shard: the year 2001. It has no leading zero, so it keeps
 * its length in a consumer that stores it as a number. */
static const struct kv_dynamo_id shard_start = {.ms = UINT64_C(1000000000000)};

static uint64_t read_limit(struct kv_dynamo_task *task, int64_t most, uint64_t otherwise)
{
    const int64_t limit = kv_dynamo_integer(
        &task->work, kv_dynamo_find(task->request, "Limit"), KV_DYNAMO_FROM_TO(1, most));

    return limit > 0 ? (uint64_t)limit : otherwise;
}

/* Runs a Txn that reads records, and reads the head at the same revision. */
static bool run_with_head(struct kv_dynamo_txn *txn, struct kv_dynamo_stream *stream)
{
    struct kv_dynamo_work *work = &txn->task->work;

    kv_dynamo_txn_get(txn, stream->head_key);
    if (!kv_dynamo_txn_run(txn)) {
        return false;
    }
    if (kv_dynamo_take_head(stream, txn->results[txn->n_operations - 1].rows)) {
        return true;
    }
    if (stream->revision == 0) {
        return kv_dynamo_fail(work,
                              KV_DYNAMO_NOT_FOUND,
                              "Requested resource not found: Stream: %.*s of table %.*s not found",
                              KV_DYNAMO_SHOW(stream->label),
                              KV_DYNAMO_SHOW(stream->table_name));
    }
    return kv_dynamo_fail(work,
                          KV_DYNAMO_INTERNAL,
                          "The key %.*s holds no valid head of a stream, so another protocol has "
                          "written it. Restore it, or disable the stream",
                          KV_DYNAMO_SHOW(stream->head_key));
}

/* The ids at the end of a shard. */
struct shard_end {
    struct kv_dynamo_id last; /* of the last record, also if it is trimmed; or shard_start */
    struct kv_dynamo_id next; /* the least that a new record can have */
};

/* Also reads the head. */
static struct shard_end read_end(struct kv_dynamo_task *task, struct kv_dynamo_stream *stream)
{
    struct kv_dynamo_txn txn = {.task = task};

    kv_dynamo_txn_last_entry(&txn, stream->records_key, KV_DYNAMO_ID_MAX);
    if (run_with_head(&txn, stream) && txn.results->count > 0) {
        return (struct shard_end){*txn.results->ids, kv_dynamo_next_id(*txn.results->ids)};
    }
    return (struct shard_end){stream->horizon.ms > 0 ? stream->horizon : shard_start,
                              kv_dynamo_next_id(stream->horizon)};
}

static void write_names(struct kv_dynamo_task *task, const struct kv_dynamo_stream *stream)
{
    kv_dynamo_stream_arn_write(
        &task->out, "StreamArn", task->region, stream->table_name, stream->label);
    kv_json_put_text(&task->out, "StreamLabel", stream->label);
    kv_json_put_text(&task->out, "TableName", stream->table_name);
}

/* ---------------------------------------------------------------- ListStreams */

/* False without an error: the span has no more streams. Frees the memory of each key it passes. */
static bool next_stream(struct kv_dynamo_task *task,
                        struct kv_dynamo_span *span,
                        unsigned *n_seeks,
                        struct kv_dynamo_stream *ret_stream)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_arena mark = work->arena;
    uint8_t start[KV_KEY_BYTES_MAX];

    while (kv_dynamo_ok(work) && !kv_dynamo_is_empty(*span)) {
        if (++*n_seeks > SEEKS_MAX) {
            return kv_dynamo_refuse(
                work,
                "Too many tables or other keys begin with '%.*s': give a TableName",
                KV_DYNAMO_SHOW(task->service->options.prefix));
        }
        if (kv_dynamo_seek_stream(task, span, ret_stream)) {
            return true;
        }
        if (kv_dynamo_ok(work)) {
            memcpy(start, span->start.data, span->start.size);
            kv_arena_rewind(&work->arena, &mark);
            span->start = kv_dynamo_copy(work, kv_slice_of(start, span->start.size));
        }
    }
    return false;
}

void kv_dynamo_list_streams(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_slice table_name =
        kv_dynamo_table_name(work, kv_dynamo_find(task->request, "TableName"));
    const uint64_t limit = read_limit(task, PAGE_STREAMS, PAGE_STREAMS);
    struct kv_dynamo_stream last =
        kv_dynamo_stream_arn(task, kv_dynamo_find(task->request, "ExclusiveStartStreamArn"));
    struct kv_dynamo_span span = kv_dynamo_streams_span(task, table_name);
    struct kv_dynamo_stream stream;
    unsigned n_seeks = 0, n_found = 0;

    if (kv_slice_compare(last.records_key, span.start) > 0) {
        span.start = last.records_key;
    }
    kv_json_begin_array(&task->out, "Streams");
    while (next_stream(task, &span, &n_seeks, &stream) && ++n_found <= limit) {
        last = stream;
        kv_json_begin_object(&task->out, NULL);
        write_names(task, &stream);
        kv_json_end_object(&task->out);
    }
    kv_json_end_array(&task->out);
    if (n_found > limit) {
        kv_dynamo_stream_arn_write(
            &task->out, "LastEvaluatedStreamArn", task->region, last.table_name, last.label);
    }
    /* An empty list must not hide that the table is absent or forbidden. */
    if (table_name.size > 0 && last.label.size == 0 && kv_dynamo_use_any(task, table_name)) {
        kv_dynamo_confirm(task);
    }
}

/* ---------------------------------------------------------------- DescribeStream */

/* Tells whether the table's items are still changing to the other way of expiry. The task's next
 * Txn confirms that. */
static bool is_switching(struct kv_dynamo_task *task, const struct kv_dynamo_stream *stream)
{
    struct kv_dynamo_use *use = kv_dynamo_use_any(task, stream->table_name);

    if (task->work.error == KV_DYNAMO_NOT_FOUND) {
        task->work.error = KV_DYNAMO_OK;
    }
    return use && use->table->job == KV_DYNAMO_SWITCH_STREAM &&
           kv_slice_equal(use->table->stream.label, stream->label);
}

/* Tells whether the request asks only for the children of a shard. */
static bool wants_children(struct kv_dynamo_task *task)
{
    static const char *const types[] = {"CHILD_SHARDS", NULL};
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list filter =
        kv_dynamo_object(work, kv_dynamo_find(task->request, "ShardFilter"));

    if (filter.is_present) {
        kv_dynamo_word(work, kv_dynamo_need(work, filter, "Type"), types);
        kv_dynamo_string(work, kv_dynamo_need(work, filter, "ShardId"), SHARD_ID);
    }
    return filter.is_present;
}

static void write_head(struct kv_json_writer *out, const struct kv_dynamo_stream *stream)
{
    kv_json_put_string(out, "StreamViewType", kv_dynamo_views[stream->view]);
    kv_json_put_format(out,
                       "CreationRequestDateTime",
                       "%" PRIu64 ".%03u",
                       stream->created_ms / 1000,
                       (unsigned)(stream->created_ms % 1000));
    kv_json_begin_array(out, "KeySchema");
    for (size_t i = 0; i < 2 && stream->key_names[i].size > 0; i++) {
        kv_json_begin_object(out, NULL);
        kv_json_put_text(out, "AttributeName", stream->key_names[i]);
        kv_json_put_string(out, "KeyType", kv_dynamo_roles[i]);
        kv_json_end_object(out);
    }
    kv_json_end_array(out);
}

void kv_dynamo_describe_stream(struct kv_dynamo_task *task)
{
    static const char *const statuses[2][2] = {{"ENABLED", "ENABLING"}, {"DISABLED", "DISABLING"}};
    struct kv_dynamo_work *work = &task->work;
    struct kv_json_writer *out = &task->out;
    struct kv_dynamo_stream stream =
        kv_dynamo_stream_arn(task, kv_dynamo_need(work, task->request, "StreamArn"));
    const struct kv_slice seen =
        kv_dynamo_string(work, kv_dynamo_find(task->request, "ExclusiveStartShardId"), SHARD_ID);
    const bool is_filtered = wants_children(task);
    struct kv_slice shard_id;
    struct shard_end end;
    bool switches;

    read_limit(task, PAGE_SHARDS, PAGE_SHARDS);
    switches = is_switching(task, &stream);
    end = read_end(task, &stream);
    if (!kv_dynamo_ok(work)) {
        return;
    }
    shard_id = kv_dynamo_shard_id(work, &stream);
    kv_json_begin_object(out, "StreamDescription");
    write_names(task, &stream);
    kv_json_put_string(out, "StreamStatus", statuses[stream.closed_ms != 0][switches]);
    write_head(out, &stream);
    kv_json_begin_array(out, "Shards");
    if (!is_filtered && kv_slice_compare(shard_id, seen) > 0) {
        kv_json_begin_object(out, NULL);
        kv_json_put_text(out, "ShardId", shard_id);
        kv_json_begin_object(out, "SequenceNumberRange");
        kv_dynamo_sequence_number_write(out, "StartingSequenceNumber", shard_start);
        if (stream.closed_ms != 0) {
            kv_dynamo_sequence_number_write(out, "EndingSequenceNumber", end.last);
        }
        kv_json_end_object(out);
        kv_json_end_object(out);
    }
    kv_json_end_array(out);
    kv_json_end_object(out);
}

/* ---------------------------------------------------------------- iterators */

/* The horizon of an old stream moves each second, so its start stays open until the first read. A
 * reader that is promised the whole stream must learn of a trim. */
static struct kv_dynamo_id oldest_position(const struct kv_dynamo_stream *stream)
{
    return (struct kv_dynamo_id){.sequence = stream->horizon.ms == 0};
}

static bool check_horizon(struct kv_dynamo_work *work, const struct kv_dynamo_iterator *iterator)
{
    const struct kv_dynamo_stream *stream = &iterator->stream;

    return stream->horizon.ms == 0 || kv_dynamo_is_before(stream->horizon, iterator->next) ||
           kv_dynamo_fail(work,
                          KV_DYNAMO_TRIMMED,
                          "The next records of table %.*s %s, and are trimmed: continue from "
                          "TRIM_HORIZON",
                          KV_DYNAMO_SHOW(stream->table_name),
                          stream->is_evicted ? "gave way to writes in a full store"
                                             : "were older than dynamodb-stream-retention");
}

void kv_dynamo_get_iterator(struct kv_dynamo_task *task)
{
    enum { TRIM_HORIZON, LATEST, AT, AFTER };
    static const char *const types[] = {
        "TRIM_HORIZON", "LATEST", "AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER", NULL};
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_iterator iterator = {
        .stream = kv_dynamo_stream_arn(task, kv_dynamo_need(work, task->request, "StreamArn"))};
    const struct kv_slice shard_id =
        kv_dynamo_string(work, kv_dynamo_need(work, task->request, "ShardId"), SHARD_ID);
    const unsigned type =
        kv_dynamo_word(work, kv_dynamo_need(work, task->request, "ShardIteratorType"), types);
    const struct kv_dynamo_json *number = kv_dynamo_find(task->request, "SequenceNumber");
    const struct kv_dynamo_id id = kv_dynamo_sequence_number(work, number);
    struct shard_end end;

    if ((type == AT || type == AFTER) != (number != NULL)) {
        kv_dynamo_refuse(work,
                         "The ShardIteratorType %s %s a SequenceNumber",
                         types[type],
                         number ? "cannot have" : "needs");
    }
    end = read_end(task, &iterator.stream);
    if (!kv_slice_equal(shard_id, kv_dynamo_shard_id(work, &iterator.stream))) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_NOT_FOUND,
                       "Requested resource not found: the stream has no shard %.*s",
                       KV_DYNAMO_SHOW(shard_id));
    } else if (number && kv_dynamo_is_before(end.last, id)) {
        kv_dynamo_refuse(work,
                         "Invalid SequenceNumber '%.*s': it is after the last record of the shard",
                         KV_DYNAMO_SHOW(number->text));
    } else if (number && (id.ms != shard_start.ms || id.sequence != shard_start.sequence)) {
        iterator.next = type == AT ? id : kv_dynamo_next_id(id);
        check_horizon(work, &iterator);
    } else {
        iterator.next = type == LATEST ? end.next : oldest_position(&iterator.stream);
    }
    if (kv_dynamo_ok(work)) {
        kv_dynamo_iterator_write(task, "ShardIterator", &iterator);
    }
}

/* Reads one record at least, if there is any. The result's has_more is false only at the end. */
static struct kv_dynamo_result
read_page(struct kv_dynamo_task *task, struct kv_dynamo_iterator *iterator, uint64_t limit)
{
    for (; kv_dynamo_ok(&task->work); limit = (limit + 3) / 4) {
        struct kv_dynamo_txn txn = {.task = task,
                                    .reply_limit = limit > 1 ? KV_DYNAMO_PAGE_BYTES_MAX : 0};

        kv_dynamo_txn_entries(&txn, iterator->stream.records_key, iterator->next, limit);
        if (run_with_head(&txn, &iterator->stream)) {
            struct kv_dynamo_result page = *txn.results;

            page.has_more = page.has_more || page.count == limit;
            return page;
        }
    }
    return (struct kv_dynamo_result){0};
}

void kv_dynamo_get_records(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_iterator iterator =
        kv_dynamo_iterator(task, kv_dynamo_need(work, task->request, "ShardIterator"));
    const uint64_t limit = read_limit(task, INT64_MAX, PAGE_RECORDS);
    struct kv_dynamo_result page;
    size_t n = 0;

    if (limit > PAGE_RECORDS) {
        kv_dynamo_fail(
            work, KV_DYNAMO_LIMIT, "The Limit of GetRecords is at most %d", PAGE_RECORDS);
    }
    page = read_page(task, &iterator, limit);
    if (iterator.next.ms == 0 && iterator.next.sequence == 0) {
        iterator.next = kv_dynamo_next_id(iterator.stream.horizon);
    }
    if (!kv_dynamo_ok(work) || !check_horizon(work, &iterator)) {
        return;
    }
    kv_json_begin_array(&task->out, "Records");
    while (n < page.count &&
           kv_dynamo_put_record(task, &iterator.stream, page.ids[n], &page.rows[n])) {
        iterator.next = kv_dynamo_next_id(page.ids[n++]);
    }
    kv_json_end_array(&task->out);
    if (n == 0 && page.count > 0) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_INTERNAL,
                       "The entry %" PRIu64 "-%" PRIu64
                       " of the key %.*s is no valid record, so another protocol has written it: "
                       "delete that entry",
                       page.ids->ms,
                       page.ids->sequence,
                       KV_DYNAMO_SHOW(iterator.stream.records_key));
    }
    if (iterator.stream.closed_ms == 0 || page.has_more || n < page.count) {
        kv_dynamo_iterator_write(task, "NextShardIterator", &iterator);
    }
}
