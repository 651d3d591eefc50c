/* Sends PUBLISH to the shard of its channel. Each shard has a lane, with one batch under way at
 * most. All messages of a slot are in one lane, and change it together. So they keep their order.
 *
 * op->slot is the channel's slot. op->index is the place in the batch, while is_sent_again is set.
 * That flag makes each refusal of the node itself OUTCOME_UNKNOWN. */
#include "common/budget.h"
#include "proto/bytes.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"
#include "server/node/shards/link.h"

#include <stdlib.h>

enum {
    RELAY_BYTES_MAX = 64 * KV_MIB,
    RELAY_OPS_MAX = KV_NODE_REQUESTS_MAX / 2, /* the rest of the queue is for this shard */
    BATCH_BYTES = KV_MIB,                     /* the message that exceeds it is the last */
    CALL_MS = 4000,                           /* less than the deadline of an op */
    PROMPT_REDIRECTS = 4,                     /* in a row; after these a lane pauses */
    PAUSE_MS = 10,
};

struct lane {
    struct kv_dlist ops; /* the oldest first; the batch is at the front */
    size_t n_ops, bytes;
    bool is_sending;
    unsigned n_redirects;
    uint64_t paused_until_ms;
};

struct kv_relay {
    struct lane lanes[KV_SHARDS_MAX + 1];
    uint8_t lane_of[KV_ALL_SLOTS]; /* of the slots that have ops */
    uint16_t n_ops_of[KV_ALL_SLOTS];
    size_t bytes;
};
_Static_assert(RELAY_OPS_MAX <= UINT16_MAX, "one slot may have all ops");

static void join(struct lane *lane, struct kv_op *op)
{
    kv_dlist_append(&lane->ops, &op->in_listener);
    lane->n_ops++;
    lane->bytes += op->bytes.size;
}

static void leave(struct lane *lane, struct kv_op *op)
{
    kv_dlist_remove(&lane->ops, &op->in_listener);
    lane->n_ops--;
    lane->bytes -= op->bytes.size;
}

/* ---------------------------------------------------------------- ops */

void kv_relay_give_up(struct kv_node *node, struct kv_op *op)
{
    const struct kv_shard_table *table = node->shards.table;
    struct kv_refusal refusal = {.hint = KV__HINT__INIT};

    if (op->is_sent_again) {
        kv_node_fail(node,
                     op,
                     KV_OUTCOME_UNKNOWN,
                     "the shard of slot %u has not answered: the message may or may not have been "
                     "published",
                     op->slot);
    } else if (!table || kv_shard_table_serves(table, op->slot)) {
        kv_node_fail(node, op, KV_BUSY, "the message could not be relayed; nothing was done");
    } else {
        (void)kv_shard_table_moved(table, op->slot, &refusal.hint, &refusal.error);
        kv_node_refuse(node, op, &refusal);
    }
}

/* A lane counts twice, so that of a dead shard leaves room for the others. */
static bool has_room(const struct kv_node *node, const struct lane *lane)
{
    return node->lists[KV_OP_RELAYED].count + lane->n_ops < RELAY_OPS_MAX &&
           node->pubsub.relay->bytes + lane->bytes <
               kv_budget_bound(RELAY_BYTES_MAX, KV_BUDGET_BESIDE_SHARE);
}

void kv_relay_submit(struct kv_node *node, struct kv_op *op)
{
    const struct kv_shard_table *table = node->shards.table;
    struct kv_relay *relay = node->pubsub.relay;

    op->slot = kv_slot_of(&table->homes, kv_slice_of_proto(op->request->publish->topic));
    if (!kv_node_permits(node, op)) {
        return;
    }
    if (!relay) {
        relay = node->pubsub.relay = calloc(1, sizeof *relay);
    }
    if (relay && relay->n_ops_of[op->slot] == 0) {
        relay->lane_of[op->slot] = (uint8_t)kv_shard_table_owner(table, op->slot);
    }
    /* A starting node has the grants of its snapshot. */
    if (!relay || !node->has_caught_up || relay->lane_of[op->slot] == 0 ||
        !has_room(node, &relay->lanes[relay->lane_of[op->slot]])) {
        kv_relay_give_up(node, op);
        return;
    }
    relay->n_ops_of[op->slot]++;
    relay->bytes += op->bytes.size;
    join(&relay->lanes[relay->lane_of[op->slot]], op);
    kv_node_move(node, op, KV_OP_RELAYED);
}

void kv_relay_forget(struct kv_node *node, struct kv_op *op)
{
    struct kv_relay *relay = node->pubsub.relay;

    leave(&relay->lanes[relay->lane_of[op->slot]], op);
    relay->n_ops_of[op->slot]--;
    relay->bytes -= op->bytes.size;
}

/* ---------------------------------------------------------------- answers */

/* refusal: NULL if the message is published. */
static void finish(struct kv_node *node, struct kv_op *op, const Kv__Reply *refusal)
{
    Kv__PublishResult result = KV__PUBLISH_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    if (refusal) {
        reply = *refusal;
    } else {
        reply.result_case = KV__REPLY__RESULT_PUBLISH;
        reply.publish = &result;
        node->pubsub.n_relayed++;
    }
    reply.revision = kv_machine_revision(node->machine);
    kv_node_finish(node, op, &reply);
}

static bool is_redirect(const Kv__Reply *refusal)
{
    return refusal->code == KV__CODE__MOVED && refusal->hint && refusal->hint->shard != 0 &&
           refusal->hint->shard <= KV_SHARDS_MAX && refusal->hint->slot < KV_ALL_SLOTS;
}

/* Between a fence and its takeover, source and target name each other. */
static void follow_redirects(struct kv_node *node, struct lane *lane, const Kv__LinkRefusals *list)
{
    struct kv_relay *relay = node->pubsub.relay;
    size_t n = 0;

    for (size_t i = 0; i < list->n_refusals; i++) {
        const Kv__Hint *hint = list->refusals[i]->hint;

        if (is_redirect(list->refusals[i]) && &relay->lanes[relay->lane_of[hint->slot]] == lane) {
            relay->lane_of[hint->slot] = (uint8_t)hint->shard;
            n++;
        }
    }
    lane->n_redirects = n > 0 ? lane->n_redirects + 1 : 0;
    if (n == 0) {
        return;
    }
    if (lane->n_redirects > PROMPT_REDIRECTS) {
        lane->paused_until_ms = kv_node_now_ns(node) / 1000000 + PAUSE_MS;
    }
    KV_DLIST_FOR_EACH_SAFE (op, &lane->ops, struct kv_op, in_listener) {
        if (&relay->lanes[relay->lane_of[op->slot]] != lane) {
            leave(lane, op);
            join(&relay->lanes[relay->lane_of[op->slot]], op);
        }
    }
}

static void take_answer(struct kv_node *node, struct lane *lane, const Kv__LinkRefusals *list)
{
    size_t i = 0;

    KV_DLIST_FOR_EACH_SAFE (op, &lane->ops, struct kv_op, in_listener) {
        if (!op->is_sent_again) {
            break;
        }
        op->is_sent_again = false;
        while (i < list->n_refusals && list->refusals[i]->id < op->index) {
            i++;
        }
        if (i == list->n_refusals || list->refusals[i]->id != op->index) {
            finish(node, op, NULL);
        } else if (!is_redirect(list->refusals[i])) {
            finish(node, op, list->refusals[i]);
        }
    }
    follow_redirects(node, lane, list);
}

static void on_answer(struct kv_node *node, void *arg, int status, const Kv__Reply *reply)
{
    struct lane *lane = arg;

    lane->is_sending = false;
    if (status == 0 && reply->result_case == KV__REPLY__RESULT_LINK_PUBLISH) {
        take_answer(node, lane, reply->link_publish);
        return;
    }
    const bool may_have_run = status == 0 || status == KV_OUTCOME_UNKNOWN;

    /* A client repeats a redirected message elsewhere, so the later ones must not pass it. */
    KV_DLIST_FOR_EACH_SAFE (op, &lane->ops, struct kv_op, in_listener) {
        if (may_have_run && !op->is_sent_again) {
            break;
        }
        op->is_sent_again = may_have_run;
        kv_relay_give_up(node, op);
    }
}

/* ---------------------------------------------------------------- batches */

static void send_batch(struct kv_node *node, uint32_t shard)
{
    struct lane *lane = &node->pubsub.relay->lanes[shard];
    Kv__Publish *messages[KV_LINK_MESSAGES_MAX];
    Kv__LinkPublish batch = KV__LINK_PUBLISH__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    size_t bytes = 0;

    KV_DLIST_FOR_EACH (op, &lane->ops, struct kv_op, in_listener) {
        if (batch.n_messages == KV_LINK_MESSAGES_MAX || bytes >= BATCH_BYTES) {
            break;
        }
        op->is_sent_again = true;
        op->index = batch.n_messages;
        messages[batch.n_messages++] = op->request->publish;
        bytes += op->bytes.size;
    }
    batch.messages = messages;
    request.deadline_ms = CALL_MS;
    request.command_case = KV__REQUEST__COMMAND_LINK_PUBLISH;
    request.link_publish = &batch;
    lane->is_sending = true;
    if (kv_node_link_call(node, shard, &request, on_answer, lane) != 0) {
        on_answer(node, lane, KV_BUSY, NULL);
    }
}

void kv_relay_turn(struct kv_node *node)
{
    size_t n_left = node->lists[KV_OP_RELAYED].count;

    for (uint32_t shard = 1; shard <= KV_SHARDS_MAX && n_left > 0; shard++) {
        const struct lane *lane = &node->pubsub.relay->lanes[shard];

        n_left -= lane->n_ops;
        if (lane->n_ops > 0 && !lane->is_sending &&
            kv_node_now_ns(node) / 1000000 >= lane->paused_until_ms) {
            send_batch(node, shard);
        }
    }
}

void kv_relay_close(struct kv_relay *relay)
{
    free(relay);
}
