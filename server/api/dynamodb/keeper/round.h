/* What the parts of the keeper share. Errors as in work.h. */
#ifndef KV_DYNAMO_ROUND_H
#define KV_DYNAMO_ROUND_H

#include "server/api/dynamodb/keeper/keeper.h"
#include "server/api/dynamodb/streams/stream.h"

/* A key that outlives kv_dynamo_start_over(). */
struct kv_dynamo_place {
    size_t size;
    uint8_t key[KV_KEY_BYTES_MAX];
};

/* --- keeper.c --- */
/* Returns the part of a span from the place on. */
struct kv_dynamo_span kv_dynamo_rest_of(struct kv_dynamo_span span,
                                        const struct kv_dynamo_place *place);
/* Moves the place forward to a key. */
void kv_dynamo_advance(struct kv_dynamo_place *place, struct kv_slice key);

/* --- expiry.c --- */
/* Deletes due items of a table for a limited time. Returns whether more are due. */
bool kv_dynamo_expire(struct kv_dynamo_task *task, const struct kv_dynamo_table *table);

/* --- retention.c --- */
/* Deletes the records that are older than the retention, or the stream if it closed before that. */
void kv_dynamo_trim(struct kv_dynamo_task *task, struct kv_dynamo_stream *stream);
/* Reads the head, and tells whether a full store has dropped a record that is within the retention.
 */
bool kv_dynamo_lacks_records(struct kv_dynamo_task *task, struct kv_dynamo_stream *stream);
/* Adds a stream to its meter. Returns the bytes of its records. */
uint64_t kv_dynamo_meter_stream(struct kv_dynamo_task *task, const struct kv_dynamo_stream *stream);
/* Reads the meters after a complete round. Returns the bytes that a retention adds at that rate. */
uint64_t kv_dynamo_project_growth(struct kv_dynamo_task *task);

static inline struct kv_dynamo_keeper *kv_dynamo_keeper_of(const struct kv_dynamo_task *task)
{
    return task->call->api_context;
}

#endif
