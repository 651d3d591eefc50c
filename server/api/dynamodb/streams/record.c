/* A record is an entry with one field. Its name is the event. Its value is a JSON object with Keys,
 * the images and SizeBytes. */
#include "server/api/dynamodb/streams/names.h"

#include <inttypes.h>
#include <xxhash.h>

enum event { INSERT, MODIFY, REMOVE, EXPIRE, EVENT_COUNT };

static const char *const events[] = {"INSERT", "MODIFY", "REMOVE", "EXPIRE"};

/* Of the value. The first ones are items. */
static const char *const members[] = {"Keys", "NewImage", "OldImage", "SizeBytes"};
enum { ITEM_MEMBERS = 3 };

/* ---------------------------------------------------------------- writing */

static enum event event_of(const struct kv_dynamo_change *change)
{
    if (change->after) {
        return change->before ? MODIFY : INSERT;
    }
    return change->is_expiry ? EXPIRE : REMOVE;
}

void kv_dynamo_txn_record(struct kv_dynamo_txn *txn,
                          const struct kv_dynamo_table *table,
                          const struct kv_dynamo_change *change)
{
    struct kv_dynamo_task *task = txn->task;
    const struct kv_dynamo_value *item = change->after ? change->after : change->before, *keys;
    const enum event event = event_of(change);
    struct kv_json_writer writer;
    uint64_t bytes;

    if (!table->stream.is_open || !item ||
        (event == MODIFY && kv_slice_equal(change->before_text, change->after_text))) {
        return;
    }
    keys = kv_dynamo_keys_of(&task->work, (struct kv_dynamo_order){.table = table}, item);
    if (!keys) {
        return;
    }
    bytes = kv_dynamo_item_bytes(keys);
    writer = kv_dynamo_begin_text(task);
    kv_json_begin_object(&writer, NULL);
    kv_dynamo_item_write(&writer, "Keys", keys);
    if (change->after && (table->stream.view & KV_DYNAMO_NEW_IMAGE)) {
        kv_json_put_raw(&writer, "NewImage", change->after_text);
        bytes += kv_dynamo_item_bytes(change->after);
    }
    if (change->before && (table->stream.view & KV_DYNAMO_OLD_IMAGE)) {
        kv_json_put_raw(&writer, "OldImage", change->before_text);
        bytes += kv_dynamo_item_bytes(change->before);
    }
    kv_json_put_uint(&writer, "SizeBytes", bytes);
    kv_json_end_object(&writer);
    kv_dynamo_txn_append(txn,
                         kv_dynamo_stream_at(task, table->name, table->stream.label).records_key,
                         kv_slice_str(events[event]),
                         kv_dynamo_end_text(task, &writer));
}

/* ---------------------------------------------------------------- reading */

/* Opens the value of an entry. The result is absent, without an error, if that is not a record. */
static struct kv_dynamo_list read_value(struct kv_dynamo_work *work, struct kv_slice text)
{
    const struct kv_dynamo_list value = kv_dynamo_json_parse(work, text);

    kv_dynamo_need(work, value, "Keys");
    kv_dynamo_integer(work, kv_dynamo_need(work, value, "SizeBytes"), KV_DYNAMO_ANY);
    for (size_t i = 0; i < ITEM_MEMBERS; i++) {
        const struct kv_arena mark = work->arena;

        kv_dynamo_item(work, kv_dynamo_find(value, members[i]));
        kv_arena_rewind(&work->arena, &mark);
    }
    if (kv_dynamo_ok(work)) {
        return value;
    }
    if (work->error == KV_DYNAMO_VALIDATION || work->error == KV_DYNAMO_SERIALIZATION) {
        work->error = KV_DYNAMO_OK;
    }
    return (struct kv_dynamo_list){0};
}

/* Consumers drop duplicates by the eventID, and records of two streams can have the same id. */
static void write_event_id(struct kv_json_writer *out,
                           const struct kv_dynamo_stream *stream,
                           struct kv_dynamo_id id)
{
    const uint64_t hash = XXH3_64bits(stream->records_key.data, stream->records_key.size);

    kv_json_put_format(
        out, "eventID", "\"%016" PRIx64 "%016" PRIx64 "\"", hash + id.sequence, id.ms);
}

bool kv_dynamo_put_record(struct kv_dynamo_task *task,
                          const struct kv_dynamo_stream *stream,
                          struct kv_dynamo_id id,
                          const struct kv_dynamo_row *entry)
{
    struct kv_json_writer *out = &task->out;
    const struct kv_arena mark = task->work.arena;
    const struct kv_dynamo_list value = read_value(&task->work, entry->value);
    enum event event = INSERT;

    while (event < EVENT_COUNT && !kv_slice_equal(entry->key, kv_slice_str(events[event]))) {
        event++;
    }
    if (!value.is_present || event == EVENT_COUNT || id.sequence > KV_DYNAMO_SEQUENCE_MAX) {
        return false;
    }
    kv_json_begin_object(out, NULL);
    write_event_id(out, stream, id);
    kv_json_put_string(out, "eventName", events[event == EXPIRE ? REMOVE : event]);
    kv_json_put_string(out, "eventVersion", "1.1");
    kv_json_put_string(out, "eventSource", "aws:dynamodb");
    kv_json_put_string(out, "awsRegion", task->region);
    if (event == EXPIRE) {
        kv_json_begin_object(out, "userIdentity");
        kv_json_put_string(out, "PrincipalId", "dynamodb.amazonaws.com");
        kv_json_put_string(out, "Type", "Service");
        kv_json_end_object(out);
    }
    kv_json_begin_object(out, "dynamodb");
    kv_json_put_uint(out, "ApproximateCreationDateTime", id.ms / 1000);
    kv_dynamo_sequence_number_write(out, "SequenceNumber", id);
    kv_json_put_string(out, "StreamViewType", kv_dynamo_views[stream->view]);
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        const struct kv_dynamo_json *member = kv_dynamo_find(value, members[i]);

        if (member) {
            kv_dynamo_put_stored(task, members[i], member->text);
        }
    }
    kv_json_end_object(out);
    kv_json_end_object(out);
    kv_arena_rewind(&task->work.arena, &mark);
    return kv_dynamo_ok(&task->work);
}
