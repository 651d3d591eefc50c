/* Requests for an incoming slot wait for its takeover. Otherwise their clients would go back and
 * forth between the fenced source and this shard. A held op stays in the node's queue, and the
 * machine decides its answer after the release. */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"

enum {
    HOLD_MS = 2000,  /* a controller continues an abandoned move after a second */
    TICK_MS = 20,    /* between two walks over the held ops */
    QUEUE_SHARE = 4, /* beyond a quarter of the node's queue they would crowd out other slots */
};

static void hold_until(struct kv_node *node, struct kv_op *op, uint64_t due_ms)
{
    struct kv_node_shards *shards = &node->shards;

    KV_REACHED("request-held");
    shards->release_ms =
        node->lists[KV_OP_HELD].first ? kv_min_u64(shards->release_ms, due_ms) : due_ms;
    shards->n_held++;
    op->was_held = true;
    op->index = due_ms;
    if (op->cls == KV_COMMAND_WRITE) {
        op->listener->held_until_ms = due_ms;
    }
    kv_node_move(node, op, KV_OP_HELD);
}

bool kv_node_hold(struct kv_node *node, struct kv_op *op, const struct kv_refusal *refusal)
{
    const struct kv_node_shards *shards = &node->shards;
    uint64_t now_ms, left_ms;

    if (!shards->has_incoming || op->was_held || refusal->error.status != KV_MOVED ||
        shards->table->states[refusal->hint.slot] != KV__SLOT_STATE__SLOT_INCOMING) {
        return false;
    }
    /* A client with an old map needs its MOVED before its deadline. */
    now_ms = kv_node_now_ns(node) / 1000000;
    left_ms = kv_max_u64(op->deadline_ns / 1000000, now_ms) - now_ms;
    hold_until(node, op, (now_ms + kv_min_u64(left_ms / 2, HOLD_MS)) / TICK_MS * TICK_MS);
    return true;
}

/* A mover may share its connection with other work. A late renewal could lose a lease. */
static bool may_pass(const Kv__Request *request)
{
    return kv_node_may_change_table(request) ||
           request->command_case == KV__REQUEST__COMMAND_SESSION_RENEW ||
           request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
}

bool kv_node_hold_in_order(struct kv_node *node, struct kv_op *op)
{
    if (op->listener->n_held == 0 || may_pass(op->request)) {
        return false;
    }
    hold_until(node, op, op->listener->held_until_ms);
    return true;
}

static bool is_crowded(const struct kv_node *node)
{
    const uint64_t bytes_max = kv_budget_bound(KV_NODE_REQUEST_BYTES_MAX, KV_BUDGET_BESIDE_SHARE);

    return node->lists[KV_OP_HELD].count > KV_NODE_REQUESTS_MAX / QUEUE_SHARE ||
           node->ops_bytes > bytes_max / QUEUE_SHARE || kv_budget_pressure() >= KV_BUDGET_EXCEEDED;
}

static void release(struct kv_node *node, struct kv_op *op)
{
    op->index = 0;
    if (op->cls == KV_COMMAND_WRITE) {
        kv_node_move(node, op, KV_OP_NONE);
        kv_node_route_write(node, op);
        node->again = true;
    } else {
        kv_node_move(node, op, KV_OP_INDEXED);
    }
}

/* The writes of a connection are due together, so they keep their order. */
void kv_node_holds_turn(struct kv_node *node)
{
    struct kv_node_shards *shards = &node->shards;
    struct kv_op *op = node->lists[KV_OP_HELD].first;
    uint64_t now_ms;

    if (!op) {
        return;
    }
    now_ms =
        shards->release_ms == 0 || is_crowded(node) ? UINT64_MAX : kv_node_now_ns(node) / 1000000;
    if (now_ms < shards->release_ms) {
        return;
    }
    shards->release_ms = UINT64_MAX;
    for (struct kv_op *next; op; op = next) {
        next = op->next;
        if (op->index <= now_ms) {
            release(node, op);
        } else {
            shards->release_ms = kv_min_u64(shards->release_ms, op->index);
        }
    }
}
