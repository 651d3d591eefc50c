/* The one routine that writes items. It reads them, evaluates conditions and updates, and commits
 * items and index entries in a Txn that compares what it has read. */
#ifndef KV_DYNAMO_COMMIT_H
#define KV_DYNAMO_COMMIT_H

#include "server/api/dynamodb/documents/expression.h"
#include "server/api/dynamodb/operations/keys.h"

enum kv_dynamo_verb { KV_DYNAMO_PUT, KV_DYNAMO_DELETE, KV_DYNAMO_UPDATE, KV_DYNAMO_CHECK };

struct kv_dynamo_action {
    enum kv_dynamo_verb verb;
    struct kv_dynamo_use *use;
    const struct kv_dynamo_value *given; /* the Item or the Key */
    struct kv_slice key;
    const struct kv_dynamo_program *condition, *update;
    bool shows_failed_item;
    bool wants_collection;

    /* Of commit.c. */
    bool is_hot;          /* its item may have claims */
    bool is_claimed;      /* by this node */
    bool is_predicted;    /* its row is, and has no real revision */
    struct kv_slice text; /* of `after` */

    /* Results. */
    struct kv_dynamo_row row;
    const struct kv_dynamo_value *before,
        *after;                   /* NULL: absent. Only a single action keeps them */
    enum kv_dynamo_error failure; /* of the condition; in a transaction, also of the update */
    struct kv_slice message;
    uint64_t collection_bytes; /* of its partition, if all items there are as large as this one */
};

struct kv_dynamo_claim {
    int64_t revision; /* 0: none was made */
    bool has_waited;
    struct kv_dynamo_txn release;
};

struct kv_dynamo_write {
    struct kv_dynamo_task *task;
    struct kv_dynamo_action *actions;
    size_t count;
    bool is_transaction;
    bool is_batch; /* BatchWriteItem */
    bool wants_before;
    struct kv_slice token_key; /* empty: there is no token */
    uint8_t request_hash[8];
    size_t n_left; /* result: the actions of a batch after `count`, whose records did not fit */
    bool is_repetition; /* result: the token was known */

    /* Of commit.c. */
    struct kv_dynamo_action *queued; /* in the queue of whose item the task is, or NULL */
    struct kv_dynamo_claim claim;
    bool has_lost;
};

/* Refuses an item that is too large, or has a wrong key for an index. */
void kv_dynamo_check_item(struct kv_dynamo_work *work,
                          const struct kv_dynamo_action *action,
                          const struct kv_dynamo_value *item);
/* Does all actions or none, but may lower the count of a batch. False without an error: an action
 * has a `failure`. */
bool kv_dynamo_commit(struct kv_dynamo_write *write);

/* --- claims.c --- */
/* Claims the hot items of a write, and waits for older claims. */
void kv_dynamo_claim(struct kv_dynamo_write *write);
void kv_dynamo_txn_if_unclaimed(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action);
void kv_dynamo_txn_unclaim(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action);
/* Deletes a key that never exists, so that the Txn runs after the writes submitted before it. */
void kv_dynamo_txn_through_log(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action);

#endif
