#include "server/api/dynamodb/streams/stream.h"

#include "common/math/min_max.h"

#include <string.h>
#include <time.h>

/* ---------------------------------------------------------------- keys */

static struct kv_slice streams_prefix(struct kv_dynamo_task *task, struct kv_slice table_name)
{
    return kv_dynamo_join(&task->work,
                          kv_dynamo_join(&task->work, task->service->options.prefix, table_name),
                          kv_slice_str("/s"));
}

struct kv_dynamo_stream
kv_dynamo_stream_at(struct kv_dynamo_task *task, struct kv_slice table_name, struct kv_slice label)
{
    const struct kv_slice stem =
        kv_dynamo_join(&task->work, streams_prefix(task, table_name), label);

    return (struct kv_dynamo_stream){
        .table_name = table_name,
        .label = label,
        .head_key = kv_dynamo_join(&task->work, stem, kv_slice_str("m")),
        .records_key = kv_dynamo_join(&task->work, stem, kv_slice_str("r"))};
}

struct kv_dynamo_span kv_dynamo_streams_span(struct kv_dynamo_task *task,
                                             struct kv_slice table_name)
{
    const struct kv_slice prefix = task->service->options.prefix;

    if (table_name.size > 0) {
        return kv_dynamo_prefixed(&task->work, streams_prefix(task, table_name));
    }
    /* '-' and 'z' are the least and the greatest character of a name. */
    return (struct kv_dynamo_span){kv_dynamo_join(&task->work, prefix, kv_slice_str("-")),
                                   kv_dynamo_join(&task->work, prefix, kv_slice_str("{"))};
}

/* Tells whether the key is a head, and where the next one may be. */
static bool visit(struct kv_dynamo_task *task,
                  struct kv_slice key,
                  struct kv_slice *ret_next,
                  struct kv_dynamo_stream *ret_stream)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_slice name = kv_slice_after(key, task->service->options.prefix.size), rest;
    const uint8_t *slash = memchr(name.data, '/', name.size);

    *ret_next = kv_dynamo_resume_key(work, key);
    if (!slash) {
        return false;
    }
    name.size = (size_t)(slash - name.data);
    rest = kv_slice_after(key, (size_t)(slash - key.data) + 1);
    if (!kv_dynamo_is_name(name) || (rest.size > 0 && rest.data[0] > 's')) {
        *ret_next = kv_dynamo_prefixed(work, kv_slice_of(key.data, key.size - rest.size)).end;
    } else if (rest.size == 0 || rest.data[0] < 's') {
        *ret_next = streams_prefix(task, name);
    } else if (rest.data[rest.size - 1] == 'm' &&
               kv_dynamo_is_label(kv_slice_of(rest.data + 1, rest.size - 2))) {
        *ret_stream = kv_dynamo_stream_at(task, name, kv_slice_of(rest.data + 1, rest.size - 2));
        *ret_next = kv_dynamo_next_key(work, ret_stream->records_key);
        return kv_dynamo_ok(work);
    }
    return false;
}

bool kv_dynamo_seek_stream(struct kv_dynamo_task *task,
                           struct kv_dynamo_span *span,
                           struct kv_dynamo_stream *ret_stream)
{
    struct kv_dynamo_txn txn = {.task = task};

    kv_dynamo_txn_first(&txn, *span);
    if (!kv_dynamo_txn_run(&txn)) {
        return false;
    }
    if (txn.results->count > 0) {
        return visit(task, txn.results->rows->key, &span->start, ret_stream);
    }
    /* Deleted keys may have used up the work limit. */
    span->start =
        txn.results->has_more ? kv_dynamo_resume_key(&task->work, txn.results->cursor) : span->end;
    return false;
}

/* ---------------------------------------------------------------- the head */

bool kv_dynamo_take_head(struct kv_dynamo_stream *stream, const struct kv_dynamo_row *row)
{
    const uint8_t *head = row->value.data;

    stream->revision = row->revision;
    if (row->value.size < KV_DYNAMO_HEAD_NAMES_AT ||
        (head[KV_DYNAMO_HEAD_VIEW_AT] & ~KV_DYNAMO_HEAD_EVICTED) > KV_DYNAMO_BOTH_IMAGES ||
        head[KV_DYNAMO_HEAD_FIRST_NAME_SIZE_AT] == 0 ||
        head[KV_DYNAMO_HEAD_FIRST_NAME_SIZE_AT] > row->value.size - KV_DYNAMO_HEAD_NAMES_AT) {
        return false;
    }
    stream->created_ms = kv_get_u64_be(head + KV_DYNAMO_HEAD_CREATED_AT);
    stream->closed_ms = kv_get_u64_be(head + KV_DYNAMO_HEAD_CLOSED_AT);
    stream->horizon.ms = kv_get_u64_be(head + KV_DYNAMO_HEAD_HORIZON_MS_AT);
    stream->horizon.sequence = kv_get_u64_be(head + KV_DYNAMO_HEAD_HORIZON_SEQUENCE_AT);
    stream->view = head[KV_DYNAMO_HEAD_VIEW_AT] & ~KV_DYNAMO_HEAD_EVICTED;
    stream->is_evicted = head[KV_DYNAMO_HEAD_VIEW_AT] & KV_DYNAMO_HEAD_EVICTED;
    stream->key_names[0] =
        kv_slice_of(head + KV_DYNAMO_HEAD_NAMES_AT, head[KV_DYNAMO_HEAD_FIRST_NAME_SIZE_AT]);
    stream->key_names[1] =
        kv_slice_after(row->value, KV_DYNAMO_HEAD_NAMES_AT + stream->key_names[0].size);
    return true;
}

void kv_dynamo_txn_put_head(struct kv_dynamo_txn *txn, const struct kv_dynamo_stream *stream)
{
    struct kv_dynamo_work *work = &txn->task->work;
    const struct kv_slice names = kv_dynamo_join(work, stream->key_names[0], stream->key_names[1]);
    uint8_t head[KV_DYNAMO_HEAD_NAMES_AT];

    kv_put_u64_be(head + KV_DYNAMO_HEAD_CREATED_AT, stream->created_ms);
    kv_put_u64_be(head + KV_DYNAMO_HEAD_CLOSED_AT, stream->closed_ms);
    kv_put_u64_be(head + KV_DYNAMO_HEAD_HORIZON_MS_AT, stream->horizon.ms);
    kv_put_u64_be(head + KV_DYNAMO_HEAD_HORIZON_SEQUENCE_AT, stream->horizon.sequence);
    head[KV_DYNAMO_HEAD_VIEW_AT] =
        (uint8_t)(stream->view | (stream->is_evicted ? KV_DYNAMO_HEAD_EVICTED : 0));
    head[KV_DYNAMO_HEAD_FIRST_NAME_SIZE_AT] = (uint8_t)stream->key_names[0].size;
    kv_dynamo_txn_if_unchanged(txn, stream->head_key, stream->revision);
    kv_dynamo_txn_put(
        txn, stream->head_key, kv_dynamo_join(work, kv_slice_of(head, sizeof head), names), 0);
}

/* ---------------------------------------------------------------- opening and closing */

static struct kv_slice label_of(struct kv_dynamo_work *work, uint64_t unix_ms)
{
    const time_t seconds = (time_t)(unix_ms / 1000);
    char text[2 * KV_DYNAMO_LABEL_BYTES];
    struct tm utc;
    const size_t size = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &utc));

    (void)snprintf(text + size, sizeof text - size, ".%03u", (unsigned)(unix_ms % 1000));
    return kv_dynamo_copy(work, kv_slice_str(text));
}

void kv_dynamo_txn_open_stream(struct kv_dynamo_txn *txn, struct kv_dynamo_table *table)
{
    const uint64_t now_ms = kv_dynamo_unix_ms(txn->task);
    struct kv_dynamo_stream stream =
        kv_dynamo_stream_at(txn->task, table->name, label_of(&txn->task->work, now_ms));

    table->stream.label = stream.label;
    stream.view = table->stream.view;
    stream.created_ms = now_ms;
    for (size_t i = 0; i < 2 && i < table->schema.count; i++) {
        stream.key_names[i] = table->schema.at[i].name;
    }
    kv_dynamo_txn_if_unchanged(txn, stream.records_key, 0);
    /* The first record may be of an expiry in a full store, which has no room for a new key. */
    kv_dynamo_txn_create_stream(txn, stream.records_key);
    kv_dynamo_txn_put_head(txn, &stream);
}

void kv_dynamo_txn_close_stream(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table)
{
    const uint64_t now_ms = kv_dynamo_unix_ms(txn->task);
    struct kv_dynamo_stream stream =
        kv_dynamo_stream_at(txn->task, table->name, table->stream.label);
    struct kv_dynamo_txn read = {.task = txn->task};

    kv_dynamo_txn_get(&read, stream.head_key);
    if (!kv_dynamo_txn_run(&read)) {
        return;
    }
    if (kv_dynamo_take_head(&stream, read.results->rows)) {
        stream.closed_ms = kv_max_u64(now_ms, 1);
        kv_dynamo_txn_put_head(txn, &stream);
    } else {
        /* Another protocol has destroyed the head, so the records would stay forever. */
        kv_dynamo_txn_delete(txn, stream.head_key);
        kv_dynamo_txn_delete(txn, stream.records_key);
    }
}
