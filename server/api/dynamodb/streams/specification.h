/* What a table's definition says about its latest stream. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_SPECIFICATION_H
#define KV_DYNAMO_SPECIFICATION_H

#include "proto/dynamodb/stream_keys.h"
#include "server/api/dynamodb/documents/json.h"

/* The images of a record, as bits. */
enum kv_dynamo_view {
    KV_DYNAMO_NO_IMAGE,
    KV_DYNAMO_NEW_IMAGE,
    KV_DYNAMO_OLD_IMAGE,
    KV_DYNAMO_BOTH_IMAGES
};
/* The words of StreamViewType, by value; then NULL. */
extern const char *const kv_dynamo_views[];

struct kv_dynamo_specification {
    struct kv_slice label; /* empty: the table has never had a stream */
    enum kv_dynamo_view view;
    bool is_open;
};

/* Reads a CreateTable request, or a stored definition. Only the latter has a label. */
struct kv_dynamo_specification kv_dynamo_specification_read(struct kv_dynamo_work *work,
                                                            struct kv_dynamo_list object,
                                                            bool is_stored);
/* Applies an UpdateTable request. Returns whether that opens or closes a stream. */
bool kv_dynamo_specification_update(struct kv_dynamo_work *work,
                                    struct kv_dynamo_specification *stream,
                                    struct kv_slice table_name,
                                    struct kv_dynamo_list request);
/* Writes members of a TableDescription. Without a region, those of a stored definition. */
void kv_dynamo_specification_write(struct kv_json_writer *out,
                                   const struct kv_dynamo_specification *stream,
                                   struct kv_slice table_name,
                                   const char *region);
void kv_dynamo_stream_arn_write(struct kv_json_writer *out,
                                const char *name,
                                const char *region,
                                struct kv_slice table_name,
                                struct kv_slice label);

#endif
