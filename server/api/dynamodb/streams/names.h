/* The texts by which clients name a stream, and places in it. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_NAMES_H
#define KV_DYNAMO_NAMES_H

#include "server/api/dynamodb/streams/stream.h"

/* A sequence number has the milliseconds of an id, and then its sequence in ten digits. */
#define KV_DYNAMO_SEQUENCE_MAX UINT64_C(9999999999)

/* Returns the stream of an ARN, as kv_dynamo_stream_at() does. */
struct kv_dynamo_stream kv_dynamo_stream_arn(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_json *json);
/* Returns the id of the stream's one shard. Needs the head. */
struct kv_slice kv_dynamo_shard_id(struct kv_dynamo_work *work,
                                   const struct kv_dynamo_stream *stream);

/* Returns zeros for NULL. */
struct kv_dynamo_id kv_dynamo_sequence_number(struct kv_dynamo_work *work,
                                              const struct kv_dynamo_json *json);
void kv_dynamo_sequence_number_write(struct kv_json_writer *out,
                                     const char *name,
                                     struct kv_dynamo_id id);

/* An iterator is not signed: each read checks the rights of its own user. */
struct kv_dynamo_iterator {
    struct kv_dynamo_stream stream;
    struct kv_dynamo_id next; /* the least id still to be read; zeros: the oldest at that time */
};

/* Refuses one that has expired. */
struct kv_dynamo_iterator kv_dynamo_iterator(struct kv_dynamo_task *task,
                                             const struct kv_dynamo_json *json);
void kv_dynamo_iterator_write(struct kv_dynamo_task *task,
                              const char *name,
                              const struct kv_dynamo_iterator *iterator);

#endif
