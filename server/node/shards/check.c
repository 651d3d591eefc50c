/* The check of slots for what the machine does not answer, and for clients that cannot route. */
#include "common/inline.h"
#include "common/text/quote.h"
#include "proto/bytes.h"
#include "server/machine/access/users.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"

#define HOME_ONLY "in a sharded cluster this protocol serves only home keys, on shard 1"

/* ---------------------------------------------------------------- clients that cannot route */

static bool is_home(const struct kv_route *route)
{
    return route->kind == KV_ROUTE_SLOT && route->slot == KV_HOME_SLOT;
}

static struct kv_slice name_outside_home(const struct kv_route *route)
{
    return route->slot == KV_HOME_SLOT ? route->other : route->name;
}

static void report(struct kv_node *node, const struct kv_op *op, const struct kv_route *route)
{
    const struct kv_users *users = kv_machine_users(node->machine);
    const uint64_t identity = op->subscription ? op->subscription->identity : op->request->identity;
    const struct kv_user *user =
        identity == KV_IDENTITY_NOBODY ? users->nobody : kv_users_find_identity(users, identity);
    struct kv_slot_refusal refusal = {.user = user ? user->record->name : "", .count = 1};

    if (!op->is_home_only) {
        refusal.reason = "client";
        refusal.example = kv_slice_str(op->listener->unrouted_name);
    } else if (!is_home(route)) {
        refusal.reason = "port";
        refusal.command = op->request->command_case;
        refusal.example = name_outside_home(route);
    } else {
        return;
    }
    kv_node_note_shard_trial(node, &refusal);
}

/* Tells whether check_client() has anything to do. */
static bool minds_client(const struct kv_shard_table *table, const struct kv_op *op)
{
    return op->is_home_only ||
           (!kv_shard_table_is_on(table) && op->listener && op->listener->unrouted_name);
}

/* A key outside home is refused even if its slot is here, so that a move breaks no program. The
 * code is never MOVED, which a write gets only from the log (H8). */
static int check_client(struct kv_node *node,
                        const struct kv_op *op,
                        const struct kv_route *route,
                        struct kv_error *ret_error)
{
    const struct kv_shard_table *table = node->shards.table;
    char name[KV_ERROR_MESSAGE_SIZE / 4];

    /* A cluster that is no shard yet has no home prefixes, and the machine refuses all keys. */
    if (route->kind == KV_ROUTE_ANY || table->sharded_id == 0) {
        return 0;
    }
    if (!kv_shard_table_is_on(table)) {
        report(node, op, route);
        return 0;
    }
    if (table->number != KV_HOME_SHARD) {
        return kv_error_set(ret_error, KV_SPREAD, HOME_ONLY ": connect to a node of that shard");
    }
    if (is_home(route)) {
        return 0;
    }
    kv_quote_name(name_outside_home(route), name, sizeof name);
    return kv_error_set(ret_error,
                        KV_SPREAD,
                        HOME_ONLY ": %s%s is outside home: use a home prefix, or another cluster",
                        route->spread == KV_SPREAD_RANGE ? "the range from " : "",
                        name);
}

/* `etcdctl endpoint health` reads this key to see that the node has a quorum. */
static bool is_health_check(const struct kv_shard_table *table, const struct kv_op *op)
{
    const struct kv_slice key = kv_slice_str("health");
    const Kv__KeyRange *range;

    if (!op->is_home_only || op->cls != KV_COMMAND_READ ||
        op->request->command_case != KV__REQUEST__COMMAND_RANGE) {
        return false;
    }
    range = op->request->range->range;
    return range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0 &&
           kv_slice_equal(kv_slice_of_proto(range->start), key) &&
           !(table->number == KV_HOME_SHARD && kv_homes_have(&table->homes, key));
}

static void answer_absent(struct kv_node *node, struct kv_op *op)
{
    Kv__RangeResult result = KV__RANGE_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    reply.revision = result.revision = kv_machine_revision(node->machine);
    reply.result_case = KV__REPLY__RESULT_RANGE;
    reply.range = &result;
    kv_node_finish(node, op, &reply);
}

/* False: the op has ended. */
static bool admits_client(struct kv_node *node, struct kv_op *op)
{
    const struct kv_shard_table *table = node->shards.table;
    struct kv_route route;
    struct kv_error error;

    if (!minds_client(table, op)) {
        return true;
    }
    if (is_health_check(table, op)) {
        if (kv_shard_table_is_on(table)) {
            answer_absent(node, op);
        }
        return !kv_shard_table_is_on(table);
    }
    route = kv_command_slot(&table->homes, op->request);
    if (check_client(node, op, &route, &error) != 0) {
        kv_node_fail(node, op, error.status, "%s", error.message);
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- requests */

bool kv_node_serves_slots(const struct kv_node *node, const Kv__Request *request)
{
    struct kv_refusal unused;

    return !node->shards.table || kv_slots_judge(node->shards.table, request, &unused) == 0;
}

static bool awaits_takeover(struct kv_node *node, struct kv_op *op)
{
    struct kv_refusal refusal;

    return node->shards.has_incoming &&
           kv_slots_judge(node->shards.table, op->request, &refusal) != 0 &&
           kv_node_hold(node, op, &refusal);
}

/* A forwarded write has passed at its own node. While the cluster is founded, the leader proposes
 * no write before its first entry. */
KV_APART bool kv_node_screen_write(struct kv_node *node, struct kv_op *op)
{
    if (op->is_relayed && node->shards.table) {
        kv_relay_submit(node, op);
        return false;
    }
    return !op->listener || !node->shards.table ||
           (admits_client(node, op) && !kv_node_hold_in_order(node, op) &&
            !awaits_takeover(node, op));
}

bool kv_node_awaits_founding(struct kv_node *node, struct kv_op *op)
{
    const bool waits = node->shards.is_founding || kv_node_doubts_shard(node);

    if (waits && op->state != KV_OP_INDEXED) {
        op->index = 0;
        kv_node_move(node, op, KV_OP_INDEXED);
    }
    return waits;
}

bool kv_node_screen_read(struct kv_node *node, struct kv_op *op)
{
    struct kv_refusal refusal;

    if (kv_node_awaits_founding(node, op) || !admits_client(node, op) ||
        awaits_takeover(node, op)) {
        return false;
    }
    if (op->cls != KV_COMMAND_STREAM) {
        return true;
    }
    kv__hint__init(&refusal.hint);
    if (kv_machine_check_slots(node->machine, op->request, &refusal) != 0) {
        kv_node_refuse(node, op, &refusal);
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- what has begun */

struct recheck {
    const struct kv_node_shards *shards;
    struct kv_refusal *refusal;
};

/* Returns a slot of the need that was fenced, or KV_ALL_SLOTS. */
static unsigned find_lost(const struct kv_node_shards *shards, const struct kv_need *need)
{
    const struct kv_route route = kv_need_slot(&shards->table->homes, need);

    if (route.kind == KV_ROUTE_SLOT && kv_slot_set_has(&shards->lost, route.slot)) {
        return route.slot;
    }
    for (unsigned i = 0; route.kind == KV_ROUTE_LISTED && i < KV_SLOT_SET_BYTES; i++) {
        const ProtobufCBinaryData slots = need->range->slots;
        const unsigned listed = slots.len == 0 ? UINT8_MAX : i < slots.len ? slots.data[i] : 0;
        const unsigned lost = shards->lost.bits[i] & listed;

        if (lost != 0) {
            return 8 * i + (unsigned)__builtin_ctz(lost);
        }
    }
    return KV_ALL_SLOTS;
}

/* The table alone would let a range of `served_slots` go on without some of its keys. */
static int check_lost(void *arg, const struct kv_need *need)
{
    const struct recheck *recheck = arg;
    const struct kv_node_shards *shards = recheck->shards;
    const unsigned slot = shards->has_lost ? find_lost(shards, need) : KV_ALL_SLOTS;

    return slot == KV_ALL_SLOTS
               ? 0
               : kv_shard_table_moved(
                     shards->table, slot, &recheck->refusal->hint, &recheck->refusal->error);
}

bool kv_node_still_serves(struct kv_node *node, struct kv_op *op)
{
    struct kv_refusal refusal = {.hint = KV__HINT__INIT};
    struct recheck recheck = {&node->shards, &refusal};

    if (node->shards.table && (kv_slots_judge(node->shards.table, op->request, &refusal) != 0 ||
                               kv_command_needs(op->request, check_lost, &recheck) != 0)) {
        kv_node_refuse(node, op, &refusal);
        return false;
    }
    return true;
}

int kv_node_check_subscription(struct kv_node *node,
                               const struct kv_subscription *sub,
                               const struct kv_need *need,
                               struct kv_refusal *refusal)
{
    const struct kv_shard_table *table = node->shards.table;
    int status = 0;

    if (kv_slots_share_messages(table) &&
        (sub->op->listens == KV_LISTENS_TO_CHANNEL || sub->op->listens == KV_LISTENS_TO_PATTERN)) {
        return 0;
    }
    if (minds_client(table, sub->op)) {
        const struct kv_route route = kv_need_slot(&table->homes, need);

        status = check_client(node, sub->op, &route, &refusal->error);
    }
    if (status == 0) {
        status = kv_machine_check_need_slot(
            node->machine, sub->identity, sub->op->request->command_case, need, refusal);
    }
    return status == 0 && sub->begun ? check_lost(&(struct recheck){&node->shards, refusal}, need)
                                     : status;
}
