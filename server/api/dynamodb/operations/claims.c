/* A claim is a key with a short TTL by which a node waits for an item. The oldest claim goes first.
 * One Txn makes all claims of a write, so two writes never wait for each other. */
#include "common/math/min_max.h"
#include "server/api/dynamodb/operations/commit.h"

#include <xxhash.h>

enum {
    CLAIM_TTL_MS = 1000, /* so long a node that has died delays the others */
    LOOK_MS = 100,       /* between two reads, if the node refuses a watch */
    CLAIMS_READ_MAX = 256,
};

static struct kv_slice prefix_of(struct kv_dynamo_work *work, const struct kv_dynamo_action *action)
{
    /* No token begins with this byte, which UTF-8 lacks. */
    uint8_t name[1 + sizeof(uint64_t)] = {0xFF};

    kv_put_u64_be(name + 1, XXH3_64bits(action->key.data, action->key.size));
    return kv_dynamo_token_key(work, action->use->table, kv_slice_of(name, sizeof name));
}

static struct kv_dynamo_span span_of(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_action *action)
{
    return kv_dynamo_prefixed(work, prefix_of(work, action));
}

/* A queue always uses the same key, so history keeps few deleted keys in the span. */
static struct kv_slice key_of(struct kv_dynamo_task *task, const struct kv_dynamo_action *action)
{
    uint8_t owner[sizeof(uint64_t)];

    kv_put_u64_be(owner, task->turn.hash);
    return kv_dynamo_join(
        &task->work, prefix_of(&task->work, action), kv_slice_of(owner, sizeof owner));
}

void kv_dynamo_txn_if_unclaimed(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action)
{
    kv_dynamo_txn_if_empty(txn, span_of(&txn->task->work, action));
}

void kv_dynamo_txn_unclaim(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action)
{
    kv_dynamo_txn_delete(txn, key_of(txn->task, action));
}

void kv_dynamo_txn_through_log(struct kv_dynamo_txn *txn, const struct kv_dynamo_action *action)
{
    kv_dynamo_txn_delete(txn, prefix_of(&txn->task->work, action));
}

static void list_claims(struct kv_dynamo_txn *txn, const struct kv_dynamo_write *write)
{
    for (size_t i = 0; i < write->count; i++) {
        if (write->actions[i].is_claimed) {
            kv_dynamo_txn_list(txn, span_of(&txn->task->work, &write->actions[i]), CLAIMS_READ_MAX);
        }
    }
}

/* Returns the newest of the listed claims that are older than the write's own, or NULL. */
static const struct kv_dynamo_row *find_previous(const struct kv_dynamo_txn *txn,
                                                 struct kv_dynamo_claim *claim)
{
    const struct kv_dynamo_row *previous = NULL;

    for (size_t i = 0; i < txn->n_operations; i++) {
        for (size_t j = 0; j < txn->results[i].count; j++) {
            const struct kv_dynamo_row *row = &txn->results[i].rows[j];

            if (row->expires && row->revision < claim->revision &&
                (!previous || row->revision > previous->revision)) {
                previous = row;
            }
        }
    }
    claim->has_waited = claim->has_waited || previous;
    return previous;
}

/* By the time that it runs, a key may hold the next claim of this node. */
static void prepare_release(struct kv_dynamo_write *write)
{
    write->claim.release.task = write->task;
    for (size_t i = 0; i < write->count; i++) {
        if (write->actions[i].is_claimed) {
            const struct kv_slice key = key_of(write->task, &write->actions[i]);
            struct kv_dynamo_txn one = {.task = write->task};

            kv_dynamo_txn_if_unchanged(&one, key, write->claim.revision);
            kv_dynamo_txn_delete(&one, key);
            kv_dynamo_txn_nest(&write->claim.release, &one, NULL);
        }
    }
}

static bool put_claims(struct kv_dynamo_txn *txn, struct kv_dynamo_write *write)
{
    struct kv_dynamo_task *task = write->task;

    for (size_t i = 0; i < write->count; i++) {
        write->actions[i].is_claimed |= write->actions[i].is_hot;
        if (write->actions[i].is_claimed) {
            kv_dynamo_txn_put_for(
                txn, key_of(task, &write->actions[i]), kv_slice_str(""), CLAIM_TTL_MS);
        }
    }
    list_claims(txn, write);
    if (kv_dynamo_txn_run(txn)) {
        write->claim.revision = txn->revision;
        prepare_release(write);
        return true;
    }
    /* A full store takes a delete, and a ConditionCheck needs no right to write. */
    if (task->work.error == KV_DYNAMO_NO_SPACE || task->work.error == KV_DYNAMO_DENIED) {
        task->work.error = KV_DYNAMO_OK;
    }
    return false;
}

void kv_dynamo_claim(struct kv_dynamo_write *write)
{
    struct kv_dynamo_task *task = write->task;
    const uint64_t end_ns = kv_dynamo_now_ns(task) + CLAIM_TTL_MS * UINT64_C(1000000);
    struct kv_dynamo_txn txn = {.task = task, .is_auxiliary = true};
    const struct kv_dynamo_row *previous;
    bool is_listed;

    is_listed = put_claims(&txn, write);
    while (is_listed && (previous = find_previous(&txn, &write->claim)) &&
           kv_dynamo_now_ns(task) < kv_min_u64(end_ns, task->deadline_ns)) {
        kv_dynamo_await_change(task, previous->key, txn.revision, LOOK_MS);
        txn = (struct kv_dynamo_txn){.task = task, .from_revision = txn.revision};
        list_claims(&txn, write);
        is_listed = kv_dynamo_txn_run(&txn);
    }
}
