/* What this folder and partiql/ do with values, beyond item.h. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_VALUE_H
#define KV_DYNAMO_VALUE_H

#include "server/api/dynamodb/documents/array.h"
#include "server/api/dynamodb/documents/item.h"

enum {
    KV_DYNAMO_ATTRIBUTE_NAME_BYTES_MAX = 65535,
    /* What a look at a value counts, beside its bytes. */
    KV_DYNAMO_LOOK_BYTES = 8,
};

/* Tells whether the type is S, N or B. Only these have `bytes` and an order. */
static inline bool kv_dynamo_is_ordered(enum kv_dynamo_type type)
{
    return type <= KV_DYNAMO_B;
}

static inline bool kv_dynamo_is_set(enum kv_dynamo_type type)
{
    return type >= KV_DYNAMO_SS && type <= KV_DYNAMO_BS;
}

static inline bool kv_dynamo_has_elements(enum kv_dynamo_type type)
{
    return kv_dynamo_is_set(type) || type >= KV_DYNAMO_L;
}

static inline enum kv_dynamo_type kv_dynamo_element_type(enum kv_dynamo_type set)
{
    return set - KV_DYNAMO_SS + KV_DYNAMO_S;
}

/* Returns false for a name that is not in kv_dynamo_type_names. */
bool kv_dynamo_type_named(struct kv_slice name, enum kv_dynamo_type *ret_type);
/* Reads a parameter such as {"S":"a"}. Returns NULL for NULL. name: of its attribute. */
const struct kv_dynamo_value *kv_dynamo_value_read(struct kv_dynamo_work *work,
                                                   const struct kv_dynamo_json *json,
                                                   struct kv_slice name);
/* Reads an array of such values as a list. Returns NULL for NULL. */
const struct kv_dynamo_value *kv_dynamo_values_read(struct kv_dynamo_work *work,
                                                    const struct kv_dynamo_json *json);
/* Returns a copy that shares the bytes or elements. */
const struct kv_dynamo_value *kv_dynamo_value_new(struct kv_dynamo_work *work,
                                                  struct kv_dynamo_value value);

/* Compares two values by their names. */
int kv_dynamo_compare_names(const void *a, const void *b);
/* Compares two values of the same ordered type. */
int kv_dynamo_compare_values(const void *a, const void *b);

/* Counts a look at so many bytes in work->looked_bytes, and takes its steps. */
bool kv_dynamo_look(struct kv_dynamo_work *work, size_t bytes);
/* Tells whether both values are present and equal. Counts its looks. */
bool kv_dynamo_values_equal(struct kv_dynamo_work *work,
                            const struct kv_dynamo_value *a,
                            const struct kv_dynamo_value *b);

struct kv_dynamo_extent {
    uint64_t bytes; /* by Amazon's count, without the value's name */
    size_t depth;   /* the levels below the value */
};

/* Stops as soon as the bytes exceed max_bytes. */
struct kv_dynamo_extent kv_dynamo_measure(const struct kv_dynamo_value *value, uint64_t max_bytes);

#endif
