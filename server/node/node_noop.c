/* A node answers a write that changes nothing as a linearizable read (docs/adr/0045). The op keeps
 * its class, and waits in the lists of reads.
 *
 * The writes of a connection keep their order, because they never use both paths at once. A no-op
 * after a pending logged write is logged. A logged write takes pending no-ops along, before it. */
#include "common/inline.h"
#include "common/reached.h"
#include "server/machine/commands/noop.h"
#include "server/node/node_internal.h"

/* A larger request would take long to validate a second time, or to compile. */
enum { NOOP_BYTES_MAX = 128 * KV_KIB };

/* The log's path has the refusals for full disks, and holds writes back until a new cluster has its
 * first user. A node that lags forwards a write sooner than it answers a read. */
static bool may_answer_here(const struct kv_node *node)
{
    const struct kv_replica_status *status = &node->replica_status;

    return status->room >= KV_ROOM_ENOUGH &&
           (status->role != KV_ROLE_LEADER || (status->has_room && status->can_write)) &&
           kv_node_is_serving(node) && kv_machine_has_version(node->machine) &&
           !node->shards.is_founding && !kv_node_doubts_shard(node);
}

/* A write that has ended at its deadline can still be applied, and its client may now undo it. */
static bool follows_logged_write(const struct kv_node *node, const struct kv_listener *listener)
{
    return (listener->n_writes > 0 && kv_dlist_is_empty(&listener->noops)) ||
           node->released_index > node->replica_status.applied_index ||
           (node->released_forward > node->logged_forward &&
            node->replica_status.role != KV_ROLE_LEADER);
}

/* A client's stamp may be that of a retry. With `repeats`, only this node sends the write again.
 * A follower that lacks the connection's last write would take its next lock for a no-op. */
static bool looks_like_noop(struct kv_node *node, const struct kv_op *op)
{
    return !follows_logged_write(node, op->listener) && !op->needs_log &&
           (!op->request->session || op->repeats) && op->bytes.size <= NOOP_BYTES_MAX &&
           !kv_node_is_paused(node) &&
           kv_machine_looks_like_noop(node->machine, op->request, &op->listener->n_noop_misses) &&
           op->listener->leaders_revision <= kv_machine_revision(node->machine) &&
           may_answer_here(node);
}

KV_INLINE void kv_node_route_write(struct kv_node *node, struct kv_op *op)
{
    if (op->listener && looks_like_noop(node, op)) {
        op->is_noop = true;
        kv_dlist_append(&op->listener->noops, &op->in_listener);
        kv_node_move(node, op, KV_OP_READ);
        return;
    }
    if (op->listener && !kv_dlist_is_empty(&op->listener->noops)) {
        (void)kv_node_log_noops(node, op);
    }
    kv_node_queue_write(node, op);
}

struct kv_op *kv_node_log_noops(struct kv_node *node, const struct kv_op *op)
{
    struct kv_dlist *noops = &op->listener->noops;
    struct kv_op *next = op->next;

    while (next && next->is_noop && next->listener == op->listener) {
        next = next->next;
    }
    while (!kv_dlist_is_empty(noops)) {
        struct kv_op *first = KV_DLIST_FIRST(noops, struct kv_op, in_listener);

        KV_REACHED("noop-logged");
        kv_dlist_remove(noops, &first->in_listener);
        first->is_noop = false;
        first->times = (struct kv_op_times){};
        kv_node_queue_write(node, first);
        node->again = true;
    }
    return next;
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    void **target = arg;

    kv_node_finish(target[0], target[1], reply);
}

struct kv_op *kv_node_serve_noop(struct kv_node *node, struct kv_op *op)
{
    struct kv_op *next = op->next;
    void *target[2] = {node, op};
    bool is_answered = false;

    /* Reads can pass each other, and an earlier no-op may yet find its key. */
    if (op->listener->noops.first == &op->in_listener && may_answer_here(node)) {
        kv_node_begin_command(node, op, op->request, op->bytes.size);
        is_answered =
            kv_machine_answer_noop(node->machine, op->request, op->time_ms, on_reply, target);
        kv_node_end_command(node);
    }
    if (!is_answered) {
        return kv_node_log_noops(node, op);
    }
    KV_REACHED("noop-answered");
    if (node->replica_status.role != KV_ROLE_LEADER) {
        KV_REACHED("noop-of-follower");
    }
    node->reads_served++;
    return next;
}
