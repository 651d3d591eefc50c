/* Progress requests (op->is_progress): up to which revision have all subscriptions of a listener
 * received everything? The listener counts those that are not live, so no request looks at them. */
#include "common/inline.h"
#include "common/reached.h"
#include "server/node/node_internal.h"

void kv_node_progress(struct kv_node *node, struct kv_op *op)
{
    if (op->listener->progress) {
        kv_node_fail(node, op, KV_BUSY, "another progress request of this stream is in progress");
        return;
    }
    op->listener->progress = op;
    kv_node_move(node, op, KV_OP_PROGRESS);
}

KV_APART void kv_node_progress_wake(struct kv_node *node, struct kv_listener *listener)
{
    struct kv_op *op = listener->progress;

    if (op && op->state == KV_OP_PROGRESS_HELD && listener->n_not_live == 0) {
        kv_node_move(node, op, KV_OP_PROGRESS);
        node->again = true;
    }
}

void kv_node_progress_turn(struct kv_node *node)
{
    struct kv_op *op;

    while ((op = node->lists[KV_OP_PROGRESS].first)) {
        Kv__Reply reply = KV__REPLY__INIT;

        if (op->listener->n_not_live > 0) {
            KV_REACHED("progress-held");
            kv_node_move(node, op, KV_OP_PROGRESS_HELD);
            continue;
        }
        /* W11: nothing is pending for a live subscription at this point of the turn. */
        reply.revision = kv_machine_revision(node->machine);
        kv_node_finish(node, op, &reply);
    }
}
