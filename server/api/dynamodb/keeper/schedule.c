#include "server/api/dynamodb/keeper/schedule.h"

#include <xxhash.h>

enum { TIME_AT = 1, HASH_AT = 9, REST_BYTES = HASH_AT + sizeof(XXH128_canonical_t) };

/* A value has the key attributes as a record has them, and then these spaces. So an item and its
 * key in the schedule take more room than the record of its expiry, which a full store accepts. */
static const char padding[] = "                                ";

struct kv_dynamo_span kv_dynamo_due_span(struct kv_dynamo_task *task,
                                         const struct kv_dynamo_table *table)
{
    const struct kv_slice prefix = kv_dynamo_table_prefix(table);
    uint8_t rest[HASH_AT] = {'e'};

    kv_put_u64_be(rest + TIME_AT, kv_dynamo_unix_ms(task) + 1);
    return (struct kv_dynamo_span){kv_dynamo_join(&task->work, prefix, kv_slice_of(rest, TIME_AT)),
                                   kv_dynamo_join(&task->work, prefix, kv_slice_of(rest, HASH_AT))};
}

struct kv_slice kv_dynamo_schedule_key(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_table *table,
                                       struct kv_slice item_key,
                                       const struct kv_dynamo_value *item)
{
    const uint64_t time_ms = kv_dynamo_ttl_time_ms(table, item);
    uint8_t rest[REST_BYTES] = {'e'};

    if (time_ms == 0) {
        return kv_slice_str("");
    }
    kv_put_u64_be(rest + TIME_AT, time_ms);
    XXH128_canonicalFromHash((XXH128_canonical_t *)(rest + HASH_AT),
                             XXH3_128bits(item_key.data, item_key.size));
    return kv_dynamo_join(work, kv_dynamo_table_prefix(table), kv_slice_of(rest, sizeof rest));
}

static struct kv_slice value_of(struct kv_dynamo_task *task,
                                const struct kv_dynamo_table *table,
                                const struct kv_dynamo_value *item)
{
    const struct kv_dynamo_value *keys =
        kv_dynamo_keys_of(&task->work, (struct kv_dynamo_order){.table = table}, item);
    struct kv_json_writer writer = kv_dynamo_begin_text(task);

    if (keys) {
        kv_dynamo_item_write(&writer, NULL, keys);
    }
    return kv_dynamo_join(&task->work, kv_dynamo_end_text(task, &writer), kv_slice_str(padding));
}

struct kv_slice kv_dynamo_scheduled_item(struct kv_dynamo_work *work,
                                         const struct kv_dynamo_table *table,
                                         struct kv_slice value)
{
    const struct kv_dynamo_value *keys;
    struct kv_slice key;

    if (!kv_dynamo_ok(work)) {
        return kv_slice_str("");
    }
    keys = kv_dynamo_item_read(work, value);
    key = keys ? kv_dynamo_item_key(work, table, keys) : kv_slice_str("");
    if (work->error == KV_DYNAMO_VALIDATION || work->error == KV_DYNAMO_SERIALIZATION) {
        work->error = KV_DYNAMO_OK;
    }
    return key;
}

void kv_dynamo_txn_schedule(struct kv_dynamo_txn *txn,
                            const struct kv_dynamo_table *table,
                            struct kv_slice item_key,
                            const struct kv_dynamo_value *before,
                            const struct kv_dynamo_value *after)
{
    struct kv_dynamo_task *task = txn->task;
    struct kv_slice old_key, new_key;
    bool is_scheduled, has_moved;

    if (!kv_dynamo_has_schedule(table)) {
        return;
    }
    is_scheduled = table->stream.is_open && kv_dynamo_expiry_ms(task, table, after) != 0;
    old_key = kv_dynamo_schedule_key(&task->work, table, item_key, before);
    new_key = kv_dynamo_schedule_key(&task->work, table, item_key, is_scheduled ? after : NULL);
    has_moved = !kv_slice_equal(old_key, new_key);
    if (old_key.size > 0 && has_moved) {
        kv_dynamo_txn_delete(txn, old_key);
    }
    /* A job skips an item that has changed. */
    if (new_key.size > 0 && (has_moved || table->job != KV_DYNAMO_NO_JOB)) {
        kv_dynamo_txn_put(txn, new_key, value_of(task, table, after), 0);
    }
}
