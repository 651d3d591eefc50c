/* The steps that the operations on items share with PartiQL's statements. Errors as in task.h. */
#ifndef KV_DYNAMO_ITEMS_H
#define KV_DYNAMO_ITEMS_H

#include "server/api/dynamodb/operations/commit.h"

/* --- get.c --- */
/* In halves of a capacity unit. */
enum kv_dynamo_weight {
    KV_DYNAMO_EVENTUAL = 1,
    KV_DYNAMO_CONSISTENT = 2,
    KV_DYNAMO_TRANSACTIONAL = 4
};

/* The read of one item. */
struct kv_dynamo_get {
    struct kv_dynamo_use *use;
    const struct kv_dynamo_program *filter, *projection;
    enum kv_dynamo_weight weight;
    struct kv_slice key;
    const struct kv_dynamo_json *key_json; /* the Key of a batch */
    const struct kv_dynamo_json *member;   /* of RequestItems */
};

/* Reads the member ConsistentRead. */
enum kv_dynamo_weight kv_dynamo_read_weight(struct kv_dynamo_work *work,
                                            struct kv_dynamo_list object);
/* Sets the key of gets[i], and refuses that of an earlier get. */
void kv_dynamo_set_key(struct kv_dynamo_work *work,
                       struct kv_dynamo_get *gets,
                       size_t i,
                       const struct kv_dynamo_value *attributes);
/* Returns a result for each get. NULL without an error: the items exceed a reply_limit above 0. */
const struct kv_dynamo_result *kv_dynamo_fetch(struct kv_dynamo_task *task,
                                               const struct kv_dynamo_get *gets,
                                               size_t count,
                                               uint64_t reply_limit);
/* Writes the item, if it is present and passes the filter. Returns its size. */
uint64_t kv_dynamo_put_fetched(struct kv_dynamo_task *task,
                               const char *name,
                               const struct kv_dynamo_get *get,
                               const struct kv_dynamo_row *row);
/* Fetches the items of a transaction, and writes its response. */
void kv_dynamo_answer_gets(struct kv_dynamo_task *task,
                           const struct kv_dynamo_get *gets,
                           size_t count);

/* --- query.c --- */
/* What a page of a SELECT reads. */
struct kv_dynamo_selection {
    struct kv_dynamo_use *use;
    struct kv_dynamo_order order;
    const struct kv_dynamo_program *filter, *projection;
    const struct kv_dynamo_span *spans; /* disjoint, in the order of reading */
    size_t n_spans;
    bool is_descending;    /* within each span */
    struct kv_slice after; /* not empty: the key in the first span that the page follows */
};

/* Reads the member Limit. UINT64_MAX: there is none. */
uint64_t kv_dynamo_read_limit(struct kv_dynamo_task *task);
/* Returns the index with this name, which must be readable. For NULL, the items of the table. */
struct kv_dynamo_order kv_dynamo_read_order(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_table *table,
                                            const struct kv_dynamo_json *index_name);
/* Reads a page by the request's Limit and ConsistentRead, and writes Items and LastEvaluatedKey.
 * Returns `after` for the next page, which is empty at the end. */
struct kv_slice kv_dynamo_put_selection(struct kv_dynamo_task *task,
                                        const struct kv_dynamo_selection *selection);

/* --- write.c --- */
/* ReturnValues. */
enum kv_dynamo_returned {
    KV_DYNAMO_NOTHING,
    KV_DYNAMO_ALL_OLD,
    KV_DYNAMO_UPDATED_OLD,
    KV_DYNAMO_ALL_NEW,
    KV_DYNAMO_UPDATED_NEW
};

/* Returns a write with room for so many actions. */
struct kv_dynamo_write kv_dynamo_begin_write(struct kv_dynamo_task *task, size_t capacity);
/* Checks an action that has its table and `given`, sets its key, and adds a copy. */
void kv_dynamo_add_action(struct kv_dynamo_write *write, struct kv_dynamo_action *action);
/* Reads the member ReturnValuesOnConditionCheckFailure. */
bool kv_dynamo_shows_failed_item(struct kv_dynamo_work *work, struct kv_dynamo_list object);
/* Writes the member Item, if the action has failed and shows it. */
void kv_dynamo_put_failed_item(struct kv_dynamo_task *task, const struct kv_dynamo_action *action);
/* Makes the failure of a single action the error of the task. */
void kv_dynamo_fail_action(struct kv_dynamo_task *task, const struct kv_dynamo_action *action);
/* Writes these attributes of a single action, if there are any. */
void kv_dynamo_put_returned(struct kv_dynamo_task *task,
                            const char *name,
                            const struct kv_dynamo_action *action,
                            enum kv_dynamo_returned returned);
/* Reads the member ClientRequestToken. */
struct kv_slice kv_dynamo_read_token(struct kv_dynamo_task *task);
/* Gives a transaction its token, after all actions. source: the parameter that lists them. */
void kv_dynamo_set_token(struct kv_dynamo_write *write,
                         struct kv_slice token,
                         const struct kv_dynamo_json *source);
/* Follows the reading of each of the `count` parts of a transaction. With dynamodb-strict, turns
 * the refusal of a key that does not match its schema into a cancellation. */
void kv_dynamo_cancel_for_key(struct kv_dynamo_task *task, size_t position, size_t count);
/* Writes the response of a transaction, by the result of kv_dynamo_commit(). */
void kv_dynamo_answer_writes(const struct kv_dynamo_write *write, bool is_committed);

#endif
