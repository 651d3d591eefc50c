/* A record is an entry with one field. Its name is the event. Its value is a JSON object with Keys,
 * the images and SizeBytes. */
#include "server/api/dynamodb/streams/stream.h"

enum event { INSERT, MODIFY, REMOVE, EXPIRE, EVENT_COUNT };

static const char *const events[] = {"INSERT", "MODIFY", "REMOVE", "EXPIRE"};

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
