/* Whether the node takes an op, and which part of the node gets it. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "server/node/node_internal.h"

#include <inttypes.h>

/* Beyond its limits, the queue has a reserve of half their size for small requests. So clients with
 * long pipelines, who may not even read their answers, cannot lock out the others. */
static bool fits_queue(const struct kv_node *node, const struct kv_op *op, uint64_t bytes_max)
{
    const unsigned halves = op->is_one_of_many || op->bytes.size > KV_NET_LARGE_BYTES ? 2 : 3;

    return node->n_ops <= (size_t)KV_NODE_REQUESTS_MAX / 2 * halves &&
           node->ops_bytes <= bytes_max / 2 * halves;
}

/* Returns why no client may send the request, or NULL. */
static const char *misuse_of(const struct kv_op *op)
{
    const bool is_of_node = op->remote || op->is_report;

    switch (op->request->command_case) {
    case KV__REQUEST__COMMAND_SESSION_PARK:
        /* unreached: test_answers sends one */
        return "session_park is for the nodes alone: session_cancel ends a wait of your own";
    case KV__REQUEST__COMMAND_CACHE_USE:
        return is_of_node ? NULL : "cache_use is for the nodes alone: read the keys";
    case KV__REQUEST__COMMAND_HISTORY_HOLD:
        return is_of_node ? NULL : "history_hold is for the nodes alone: watch the keys";
    case KV__REQUEST__COMMAND_SUBSCRIBERS_SET:
        return is_of_node ? NULL : "subscribers_set is for the nodes alone: subscribe";
    case KV__REQUEST__COMMAND_STAGE:
        return is_of_node ? NULL : "stage is for the nodes alone: send the write";
    case KV__REQUEST__COMMAND_RESTORED:
        return "restored is for `kvd restore` alone";
    default:
        return kv_command_has_password(op->request)
                   ? "a password goes into the log only as its hash"
                   : NULL;
    }
}

/* 0, or why the op is not taken at all. */
static int admit(struct kv_node *node, struct kv_op *op)
{
    const uint64_t bytes_max = kv_budget_bound(KV_NODE_REQUEST_BYTES_MAX, KV_BUDGET_BESIDE_SHARE);
    const char *misuse = misuse_of(op);

    if (node->stopping || node->dead) {
        kv_node_fail_stopping(node, op);
        return KV_SHUTTING_DOWN;
    }
    if (!fits_queue(node, op, bytes_max)) {
        kv_flow_note(&node->flow, KV_FLOW_OVERLOAD);
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     "%zu requests of %zu bytes are waiting here (limits %u and %" PRIu64 ")",
                     node->n_ops,
                     node->ops_bytes,
                     KV_NODE_REQUESTS_MAX,
                     bytes_max);
        return KV_BUSY;
    }
    if (node->replica_status.cluster_id == 0 && node->replica_status.waits_for[0] &&
        op->cls != KV_COMMAND_NODE) {
        kv_node_fail(node,
                     op,
                     KV_NO_LEADER,
                     "a new cluster begins when all its first members are up: node %" PRIu64
                     " waits for %s; nothing was done",
                     node->options.node_id,
                     node->replica_status.waits_for);
        return KV_NO_LEADER;
    }
    if (kv_machine_applied_index(node->machine) < node->restored_index &&
        op->cls != KV_COMMAND_NODE) {
        kv_node_fail(node, op, KV_NO_LEADER, "the restored cluster begins; nothing was done");
        return KV_NO_LEADER;
    }
    if (kv_node_refuses_as_unfit(node, op)) {
        kv_node_fail_unfit(node, op);
        return KV_CORRUPT;
    }
    if (op->cls == KV_COMMAND_SUBSCRIBE && node->replica_status.stall.blocks_reads) {
        kv_node_fail_stalled(node, op);
        return KV_NO_LEADER;
    }
    if (misuse) {
        kv_node_fail(node, op, KV_INVALID, "%s", misuse);
        return KV_INVALID;
    }
    if (op->remote && !kv_node_is_member_change(op) &&
        (op->cls != KV_COMMAND_WRITE || node->replica_status.role != KV_ROLE_LEADER)) {
        kv_node_fail(node,
                     op,
                     op->cls == KV_COMMAND_WRITE ? KV_NOT_LEADER : KV_INVALID,
                     "this node (%" PRIu64 ") does not lead",
                     node->options.node_id);
        return KV_NOT_LEADER;
    }
    return 0;
}

void kv_node_submit(struct kv_node *node, struct kv_op *op)
{
    op->state = KV_OP_NONE;
    op->next = op->prev = NULL;
    op->due_progress = NULL;
    op->stream = NULL;
    op->subscription = NULL;
    op->backup = NULL;
    op->log_read = NULL;
    op->long_read = NULL;
    op->pieces = NULL;
    op->time_ms = 0;
    op->is_noop = false;
    node->n_ops++;
    node->ops_bytes += op->bytes.size;
    if (op->listener && op->cls == KV_COMMAND_WRITE && op->request->session) {
        op->listener->last_stamped = op;
    }
    if (op->tracking) {
        kv_tracking_submit(node, op);
    }
    /* The request of a subscription is borrowed only now, so it meets the gate when it begins. */
    if (node->memory.has_no_state && op->cls != KV_COMMAND_NODE) {
        kv_node_fail_stateless(node, op);
    } else if (admit(node, op) == 0 &&
               (op->cls == KV_COMMAND_SUBSCRIBE || kv_node_passes_gate(node, op))) {
        kv_node_dispatch(node, op);
    }
}

KV_INLINE void kv_node_dispatch(struct kv_node *node, struct kv_op *op)
{
    if (op->is_progress) {
        kv_node_progress(node, op);
        return;
    }
    switch (op->cls) {
    case KV_COMMAND_WRITE:
        if (op->staged) {
            kv_staging_begin(node, op);
            return;
        }
        if (kv_node_shards_screen(&node->shards) && !kv_node_screen_write(node, op)) {
            return;
        }
        if (!op->may_skip_log || !kv_channels_publish_direct(node, op)) {
            kv_node_route_write(node, op);
        }
        return;
    case KV_COMMAND_READ:
    case KV_COMMAND_STREAM:
        op->index = 0;
        kv_node_move(node, op, kv_node_reads_here(node, op) ? KV_OP_INDEXED : KV_OP_READ);
        return;
    case KV_COMMAND_SUBSCRIBE:
        kv_subscription_submit(node, op);
        return;
    default:
        /* Validation has refused what is none, or not supported. */
        KV_ASSERT(op->cls == KV_COMMAND_NODE);
        if (op->question && op->question->n_replicas > 0) {
            kv_node_submit_replicas(node, op);
        } else if (op->question) {
            kv_node_ask(node, op);
        } else if (kv_node_needs_index(node, op)) {
            op->index = 0;
            kv_node_move(node, op, KV_OP_READ);
        } else {
            kv_node_admin(node, op);
        }
        return;
    }
}
