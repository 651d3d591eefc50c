/* Writes that the node sends again by itself, so that their clients take the death of a leader for
 * a pause. Each has the stamp of a session: what a leader did before it went is not done twice, and
 * the answer is that of the first time.
 *
 * RE3 When another leads, all of them that have no answer go back to the front of the queue, in
 * their order. Nothing that came later passes them. */
#include "common/reached.h"
#include "server/node/node_internal.h"

/* A leader that refuses and goes on to lead is asked again after so long. */
enum { REFUSED_MS = 50 };

void kv_node_repeat(struct kv_node *node, struct kv_op *op)
{
    KV_REACHED("write-repeated");
    kv_node_forget_places(node, op);
    op->is_sent_again = true;
    kv_node_move_first(node, op, KV_OP_QUEUED);
    node->again = true;
}

void kv_node_repeat_forwarded(struct kv_node *node, uint64_t leader_id)
{
    struct kv_op *op = node->lists[KV_OP_FORWARDED].last;

    if (leader_id == 0) {
        node->repeat_ms = UINT64_MAX;
    }
    while (op) {
        struct kv_op *before = op->prev;

        if (op->repeats && (leader_id == 0 || op->forwarded_to == leader_id)) {
            kv_node_repeat(node, op);
        }
        op = before;
    }
}

bool kv_node_waits_for_leader(struct kv_node *node, const struct kv_op *op, unsigned code)
{
    if (!op->repeats || (code != KV__CODE__NOT_LEADER && code != KV__CODE__NO_LEADER &&
                         code != KV__CODE__SHUTTING_DOWN && code != KV__CODE__OUTCOME_UNKNOWN)) {
        return false;
    }
    if (node->repeat_ms == UINT64_MAX) {
        node->repeat_ms = kv_node_now_ns(node) / 1000000 + REFUSED_MS;
    }
    return true;
}

void kv_node_repeats_follow(struct kv_node *node)
{
    if (node->repeat_ms <= kv_node_now_ns(node) / 1000000 && node->replica_status.leader_id != 0) {
        kv_node_repeat_forwarded(node, 0);
    }
}

/* Each node computes the reply of each write. So the node of the client has a large reply without
 * the leader, which may have died, and which sends none above a frame. */
void kv_node_take_unkept_reply(void *arg, const Kv__SessionStamp *stamp, Kv__Reply *reply)
{
    static const enum kv_op_state unanswered[] = {KV_OP_FORWARDED, KV_OP_QUEUED, KV_OP_PROPOSED};
    struct kv_node *node = arg;

    for (size_t i = 0; i < sizeof unanswered / sizeof unanswered[0]; i++) {
        for (struct kv_op *op = node->lists[unanswered[i]].first; op; op = op->next) {
            const Kv__SessionStamp *own = op->request->session;

            if (op->repeats && own && own->session_id == stamp->session_id &&
                own->sequence == stamp->sequence && node->unfit_index == 0 && !node->dead) {
                /* unreached: only the Redis port sets by_redis, see test_redis_drain */
                kv_node_finish(node, op, reply);
                return;
            }
        }
    }
}

bool kv_node_has_undecided(const struct kv_node *node)
{
    for (const struct kv_op *op = node->lists[KV_OP_PROPOSED].first; op; op = op->next) {
        if (op->repeats) {
            return true;
        }
    }
    return false;
}
