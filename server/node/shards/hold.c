/* Requests for an incoming slot wait for its takeover. Otherwise their clients would go back and
 * forth between the fenced source and this shard. Writes to a leaving slot wait while its move
 * cannot catch up. A held op stays in the node's queue, and the machine decides its answer after
 * the release. */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/shards/move_pace.h"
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

/* A client needs its answer, if only a MOVED, before its deadline. */
static uint64_t latest_due_ms(const struct kv_node *node, const struct kv_op *op)
{
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;
    const uint64_t left_ms = kv_max_u64(op->deadline_ns / 1000000, now_ms) - now_ms;

    return (now_ms + kv_min_u64(left_ms / 2, HOLD_MS)) / TICK_MS * TICK_MS;
}

bool kv_node_hold(struct kv_node *node, struct kv_op *op, const struct kv_refusal *refusal)
{
    const struct kv_node_shards *shards = &node->shards;

    if (!shards->has_incoming || op->was_held || refusal->error.status != KV_MOVED ||
        shards->table->states[refusal->hint.slot] != KV__SLOT_STATE__SLOT_INCOMING) {
        return false;
    }
    hold_until(node, op, latest_due_ms(node, op));
    return true;
}

/* Estimates the elements that one command writes to a leaving slot. A message is not moved. */
static uint64_t leaving_elements(const struct kv_node *node, const Kv__Request *request)
{
    const struct kv_shard_table *table = node->shards.table;
    const struct kv_route route = kv_command_slot(&table->homes, request);
    /* A script that declares no key may write to any slot. */
    const bool may_leave =
        route.kind == KV_ROUTE_SLOT
            ? table->states[route.slot] == KV__SLOT_STATE__SLOT_LEAVING
            : route.kind == KV_ROUTE_ANY && request->command_case == KV__REQUEST__COMMAND_SCRIPT;

    if (!may_leave || request->command_case == KV__REQUEST__COMMAND_PUBLISH ||
        kv_command_classify(request) != KV_COMMAND_WRITE) {
        return 0;
    }
    return 1 + kv_min_u64(kv_machine_estimate(
                              node->machine, request, kv__request__get_packed_size(request)),
                          UINT32_MAX);
}

static uint64_t cost_of(const struct kv_node *node, const Kv__Request *request)
{
    uint64_t sum = 0;

    if (request->command_case != KV__REQUEST__COMMAND_TXN || !request->txn->is_group) {
        return leaving_elements(node, request);
    }
    for (size_t i = 0; i < request->txn->n_then; i++) {
        sum += leaving_elements(node, request->txn->then[i]);
    }
    return kv_min_u64(sum, UINT32_MAX);
}

/* Charges a write to the move's write rate. Returns when it is due; 0: now. */
static uint64_t slowed_due_ms(struct kv_node *node, const struct kv_op *op)
{
    struct kv_node_shards *shards = &node->shards;
    const uint64_t rate = shards->table->is_moving ? kv_move_pace_of(node->machine).write_rate : 0;
    const uint64_t cost = rate == 0 || op->was_held ? 0 : cost_of(node, op->request);
    uint64_t now_ns, due_ns, due_ms;

    if (cost == 0) {
        return 0;
    }
    now_ns = kv_node_now_ns(node);
    due_ns = kv_max_u64(shards->slowed_ns, now_ns);
    shards->slowed_ns =
        kv_min_u64(due_ns + cost * 1000000000 / rate, now_ns + HOLD_MS * UINT64_C(1000000));
    due_ms = kv_min_u64(due_ns / 1000000 / TICK_MS * TICK_MS, latest_due_ms(node, op));
    if (due_ms <= now_ns / 1000000) {
        return 0;
    }
    KV_REACHED("write-slowed");
    return due_ms;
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
    const uint64_t due_ms = slowed_due_ms(node, op);
    const bool follows = op->listener->n_held > 0 && !may_pass(op->request);

    if (due_ms == 0 && !follows) {
        return false;
    }
    /* The wait must not make a write fail whose client has set no deadline. */
    if (due_ms != 0 && op->is_patient && op->deadline_ns != UINT64_MAX) {
        op->deadline_ns += HOLD_MS * UINT64_C(1000000);
    }
    hold_until(node, op, follows ? kv_max_u64(due_ms, op->listener->held_until_ms) : due_ms);
    return true;
}

static bool is_crowded(const struct kv_node *node)
{
    const uint64_t bytes_max = kv_budget_bound(KV_NODE_REQUEST_BYTES_MAX, KV_BUDGET_BESIDE_SHARE);

    return node->lists[KV_OP_HELD].count > KV_NODE_REQUESTS_MAX / QUEUE_SHARE ||
           node->ops_bytes > bytes_max / QUEUE_SHARE || kv_budget_calls_for(KV_SHED_CLIENTS);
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

/* No write is due before an earlier one of its connection, so they keep their order. */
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
