/* Items and their values, as trees that never change. An item is a value of type M. Its text is
 * DynamoDB's typed JSON. Equal items have equal canonical text. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_ITEM_H
#define KV_DYNAMO_ITEM_H

#include "server/api/dynamodb/documents/json.h"

enum kv_dynamo_type {
    KV_DYNAMO_S,
    KV_DYNAMO_N,
    KV_DYNAMO_B,
    KV_DYNAMO_SS,
    KV_DYNAMO_NS,
    KV_DYNAMO_BS,
    KV_DYNAMO_BOOL,
    KV_DYNAMO_NULL,
    KV_DYNAMO_L,
    KV_DYNAMO_M,
};

/* "S", "N" and so on, by type; then NULL. */
extern const char *const kv_dynamo_type_names[];

struct kv_dynamo_value {
    enum kv_dynamo_type type;
    struct kv_slice name; /* in a map */
    union {
        struct kv_slice bytes; /* S: UTF-8. N: the normal text. B: decoded */
        bool is_true;
        struct { /* of a list; of a set, ascending; of a map, ascending by name */
            const struct kv_dynamo_value *elements;
            size_t count;
        };
    };
};

/* Reads any text as an item, and checks all but its size. An item that is far too large may be
 * refused here. */
const struct kv_dynamo_value *kv_dynamo_item_read(struct kv_dynamo_work *work,
                                                  struct kv_slice text);
/* The same for a parameter. Returns NULL for NULL. */
const struct kv_dynamo_value *kv_dynamo_item(struct kv_dynamo_work *work,
                                             const struct kv_dynamo_json *json);
/* Writes the canonical text, if the writer has KV_JSON_MINIMAL. */
void kv_dynamo_item_write(struct kv_json_writer *writer,
                          const char *name,
                          const struct kv_dynamo_value *item);
/* Returns the size by Amazon's count. Takes NULL. */
uint64_t kv_dynamo_item_bytes(const struct kv_dynamo_value *item);
/* Returns an attribute, or NULL. Takes NULL. */
const struct kv_dynamo_value *kv_dynamo_attribute(const struct kv_dynamo_value *map,
                                                  struct kv_slice name);

#endif
