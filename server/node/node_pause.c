/* Pauses within a large write. Consensus, sockets and deadlines have their turns meanwhile. A pause
 * changes no result, so each node pauses by its own clock. */
#include "common/assert.h"
#include "common/reached.h"
#include "server/node/node_internal.h"

void kv_node_allow_pauses(const struct kv_node *node)
{
    const uint64_t steps = node->options.apply_pause_steps;

    (void)kv_fiber_allow(node->slice.is_hurried ? 0 : steps > 0 ? (unsigned)steps : KV_APPLY_STEPS);
}

static void steps_used(void *arg)
{
    struct kv_node *node = arg;
    const unsigned command = node->busy.command;

    if (node->options.apply_pause_steps > 0 ||
        kv_node_now_ns(node) > node->busy.began_ns + KV_APPLY_SLICE_NS) {
        KV_REACHED("apply-pauses");
        if (node->slice.request) {
            kv_node_name_command(node,
                                 node->slice.request,
                                 node->slice.op,
                                 kv_node_now_ns(node) - node->busy.since_ns);
        }
        node->slice.has_paused = true;
        kv_fiber_pause();
        node->busy.command = command;
    }
    kv_node_allow_pauses(node);
}

int kv_node_open_fiber(struct kv_node *node)
{
    static const struct kv_fiber_ops ops = {kv_node_apply_slice, steps_used};

    return kv_fiber_open(&ops, node, &node->fiber);
}

bool kv_node_is_paused(const struct kv_node *node)
{
    return node->fiber && kv_fiber_is_paused(node->fiber);
}

void kv_node_end_pause(struct kv_node *node)
{
    if (kv_node_is_paused(node)) {
        KV_REACHED("pause-ended");
        node->slice.is_hurried = true;
        kv_fiber_run(node->fiber);
        KV_ASSERT(!kv_node_is_paused(node));
    }
}
