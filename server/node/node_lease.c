/* Renewals of leases (docs/internals/write-path.md). The leader logs the first one at once, and
 * later ones gather behind its entry. They stand in front of everything else in an entry, so that
 * no entry ends a lease whose renewal waits: one whose time reaches the deadline of any lease takes
 * all that wait. */
#include "common/reached.h"
#include "server/node/node_internal.h"

/* An entry with several renewals shows that there are several holders. Their next renewals then
 * gather until none has arrived for QUIET_MS. A holder that is alone never waits. */
enum { QUIET_MS = 2, GATHERING_MS_MAX = 25 };

bool kv_node_is_renewal(const struct kv_op *op)
{
    return op->request->command_case == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE &&
           op->bytes.size <= KV_RENEWAL_REQUEST_BYTES_MAX;
}

/* The rest goes with the next entry, at once: until then the time stands where it ends none of
 * their leases. When that is long ago (the node was paused, or its log stood still) they end: an
 * entry of that time would end those early that it renews. */
static int64_t hold_time(const struct kv_node *node, int64_t time_ms)
{
    const int64_t before_ms = kv_machine_next_lease_due_ms(node->machine) - 1;
    const int64_t held_ms =
        before_ms > node->clock.proposed_ms ? before_ms : node->clock.proposed_ms;

    KV_REACHED("renewals-beyond-an-entry");
    return held_ms < time_ms && held_ms >= time_ms - KV_RENEWAL_HOLD_MS ? held_ms : time_ms;
}

uint32_t kv_node_renewals(const struct kv_node *node, int64_t *time_ms, size_t *ret_bytes)
{
    const bool ends_some = *time_ms >= kv_machine_next_lease_due_ms(node->machine);
    uint32_t n = 0;
    size_t bytes = 0, leases = 0;

    *ret_bytes = 0;
    if (!ends_some &&
        (*time_ms < node->renewals.due_ms || kv_node_has_proposed(node, KV_OP_RENEWAL))) {
        return 0;
    }
    if (ends_some && node->lists[KV_OP_RENEWAL].first) {
        KV_REACHED("renewal-at-the-last-moment");
    }
    for (const struct kv_op *op = node->lists[KV_OP_RENEWAL].first; op; op = op->next) {
        /* Without haste the rest goes with the next entries, and other writes between them. */
        leases += op->request->lease_keep_alive->n_lease_ids;
        if (!ends_some && n > 0 && leases > KV_LEASE_KEEP_ALIVE_MAX) {
            break;
        }
        if (bytes + op->bytes.size > KV_RENEWAL_BYTES_MAX) {
            *time_ms = hold_time(node, *time_ms);
            break;
        }
        bytes += op->bytes.size;
        n++;
    }
    *ret_bytes = bytes;
    return n;
}

void kv_node_renewals_proposed(struct kv_node *node, int64_t time_ms, uint32_t n)
{
    const bool gathers = n > 1 && !node->lists[KV_OP_RENEWAL].first;

    node->renewals = (struct kv_renewals){.latest_ms = gathers ? time_ms + GATHERING_MS_MAX : 0};
}

void kv_node_queue_renewal(struct kv_node *node, struct kv_op *op)
{
    struct kv_renewals *renewals = &node->renewals;

    if (renewals->due_ms < renewals->latest_ms) {
        const int64_t quiet_ms = kv_node_cluster_time_ms(node) + QUIET_MS;

        renewals->due_ms = quiet_ms < renewals->latest_ms ? quiet_ms : renewals->latest_ms;
    }
    kv_node_move(node, op, KV_OP_RENEWAL);
}

static void move_renewals(struct kv_node *node, enum kv_op_state from, enum kv_op_state to)
{
    struct kv_op *op = node->lists[from].first;

    while (op) {
        struct kv_op *next = op->next;

        if (kv_node_is_renewal(op)) {
            kv_node_move(node, op, to);
        }
        op = next;
    }
}

void kv_node_renewals_lead(struct kv_node *node)
{
    node->renewals = (struct kv_renewals){0};
    move_renewals(node, KV_OP_QUEUED, KV_OP_RENEWAL);
}

void kv_node_renewals_follow(struct kv_node *node)
{
    move_renewals(node, KV_OP_RENEWAL, KV_OP_QUEUED);
}

int64_t kv_node_renewals_due_ms(const struct kv_node *node)
{
    return node->lists[KV_OP_RENEWAL].first ? node->renewals.due_ms : INT64_MAX;
}
