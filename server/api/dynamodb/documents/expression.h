/* The expressions of a request, compiled to programs. The legacy parameters give the same programs.
 * Pure; errors as in work.h. */
#ifndef KV_DYNAMO_EXPRESSION_H
#define KV_DYNAMO_EXPRESSION_H

#include "server/api/dynamodb/documents/item.h"

struct kv_dynamo_program;

/* The parameters that an operation has. Others are ignored. */
enum {
    KV_DYNAMO_TAKES_CONDITION = 1 << 0,  /* ConditionExpression; Expected */
    KV_DYNAMO_TAKES_UPDATE = 1 << 1,     /* UpdateExpression; AttributeUpdates */
    KV_DYNAMO_TAKES_PROJECTION = 1 << 2, /* ProjectionExpression; AttributesToGet */
    KV_DYNAMO_TAKES_SCAN = 1 << 3,       /* FilterExpression; ScanFilter */
    /* KeyConditionExpression or KeyConditions, which is required; FilterExpression; QueryFilter */
    KV_DYNAMO_TAKES_QUERY = 1 << 4,
};

enum kv_dynamo_relation {
    KV_DYNAMO_EQ,
    KV_DYNAMO_LT,
    KV_DYNAMO_LE,
    KV_DYNAMO_GT,
    KV_DYNAMO_GE,
    KV_DYNAMO_BETWEEN,
    KV_DYNAMO_BEGINS_WITH,
};

/* A part of a key condition. Its attribute is on the left. */
struct kv_dynamo_key_term {
    struct kv_slice name;
    enum kv_dynamo_relation relation;
    const struct kv_dynamo_value *value, *upper; /* upper: of BETWEEN, and not below value */
};

/* A program is NULL if the request has none. */
struct kv_dynamo_expressions {
    const struct kv_dynamo_program *condition; /* or the filter */
    const struct kv_dynamo_program *update;
    const struct kv_dynamo_program *projection;
    struct kv_dynamo_key_term key_terms[KV_DYNAMO_KEY_ATTRIBUTES_MAX]; /* of different attributes */
    size_t n_key_terms;
};

/* Compiles all expressions of a request, or of one action of it. Refuses all that is wrong without
 * regard to a table or an item. */
bool kv_dynamo_compile(struct kv_dynamo_work *work,
                       struct kv_dynamo_list request,
                       unsigned takes,
                       struct kv_dynamo_expressions *ret_expressions);
/* Returns the attribute with which a path of the program begins; NULL after the last path. Takes
 * NULL. Of an update, only the paths that it changes count. */
const struct kv_slice *kv_dynamo_path_root(const struct kv_dynamo_program *program, size_t index);

/* Tells whether an update sets the attribute to the value of a path. Takes NULL. */
bool kv_dynamo_update_copies(const struct kv_dynamo_program *update, struct kv_slice name);

/* These add to work->looked_bytes, and refuse beyond KV_DYNAMO_LOOKED_BYTES_MAX. */
/* Tells whether a condition holds. NULL always does. item: NULL if it is absent. */
bool kv_dynamo_holds(struct kv_dynamo_work *work,
                     const struct kv_dynamo_program *condition,
                     const struct kv_dynamo_value *item);
/* Returns the item after the update, and checks all but its size. NULL changes nothing. */
const struct kv_dynamo_value *kv_dynamo_update(struct kv_dynamo_work *work,
                                               const struct kv_dynamo_program *update,
                                               const struct kv_dynamo_value *item);
/* Tells whether an update creates an absent item. REMOVE and DELETE alone do not. */
bool kv_dynamo_update_creates(const struct kv_dynamo_program *update);
/* Returns the part of an item that a projection names, which may be empty. NULL names all. */
const struct kv_dynamo_value *kv_dynamo_project(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_program *projection,
                                                const struct kv_dynamo_value *item);
/* The same for UPDATED_OLD and UPDATED_NEW. NULL names nothing. */
const struct kv_dynamo_value *kv_dynamo_updated(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_program *update,
                                                const struct kv_dynamo_value *item);

#endif
