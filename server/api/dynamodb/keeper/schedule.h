/* The schedule of a table with TTL and a stream: a key for each item that expires, in the order of
 * their times. The store's own expiry would add no record, so the keeper deletes these items. Pure;
 * errors as in work.h. */
#ifndef KV_DYNAMO_SCHEDULE_H
#define KV_DYNAMO_SCHEDULE_H

#include "server/api/dynamodb/operations/keys.h"

/* Tells whether the table may have such keys. Then no write of it is blind. */
static inline bool kv_dynamo_has_schedule(const struct kv_dynamo_table *table)
{
    return table->ttl_attribute.size > 0 &&
           (table->stream.is_open || table->job == KV_DYNAMO_SWITCH_STREAM);
}

/* Returns the keys whose time has come. */
struct kv_dynamo_span kv_dynamo_due_span(struct kv_dynamo_task *task,
                                         const struct kv_dynamo_table *table);
/* Returns the key for the time that an item names. It is empty if there is none. Takes NULL. */
struct kv_slice kv_dynamo_schedule_key(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_table *table,
                                       struct kv_slice item_key,
                                       const struct kv_dynamo_value *item);
/* Returns the item's key for a value of the schedule. Empty, without an error: it is not valid. */
struct kv_slice kv_dynamo_scheduled_item(struct kv_dynamo_work *work,
                                         const struct kv_dynamo_table *table,
                                         struct kv_slice value);
/* Adds what a change of an item does to the schedule. NULL is an absent item. A job gives the same
 * item twice. The Txn must compare the item. */
void kv_dynamo_txn_schedule(struct kv_dynamo_txn *txn,
                            const struct kv_dynamo_table *table,
                            struct kv_slice item_key,
                            const struct kv_dynamo_value *before,
                            const struct kv_dynamo_value *after);

#endif
