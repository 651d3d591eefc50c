/* When a node packs its store (docs/internals/memory.md). */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/machine/memory.h"
#include "server/node/node_internal.h"

enum {
    STEP_WORK = KV_DEFRAG_WORK / 2,
    QUIET_MS = 100,       /* without a request or a change: then one step follows the other */
    BUSY_STEP_MS = 20,    /* between two steps under load */
    CHANGE_WORK_MAX = 512 /* what a change pays when the store has reached its share */
};

/* From half of the store's share on, packing must keep up with the changes. */
static uint64_t work_per_change(const struct kv_node *node)
{
    const uint64_t half = kv_budget_store_share() / 2;
    struct kv_machine_memory memory;

    kv_machine_memory_get(node->machine, &memory);
    return memory.bytes > half ? CHANGE_WORK_MAX * kv_min_u64(memory.bytes - half, half) / half : 0;
}

bool kv_node_packing_turn(struct kv_node *node)
{
    struct kv_node_packing *packing = &node->packing;
    const uint64_t changes = kv_machine_changes(node->machine);
    /* A snapshot brings another machine. */
    const uint64_t n_new = kv_min_u64(changes - packing->changes, KV_WORK_ELEMENTS_DEFAULT);
    uint64_t now_ms, work;

    packing->changes = changes;
    if (!kv_machine_pack(node->machine, 0)) {
        packing->wake_ms = 0;
        return false;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    if (n_new > 0 || node->n_ops > 0) {
        packing->quiet_ms = now_ms + QUIET_MS;
    }
    work = kv_min_u64(n_new * work_per_change(node), 32 * (uint64_t)STEP_WORK);
    if (now_ms >= packing->quiet_ms || now_ms >= packing->step_ms) {
        packing->step_ms = now_ms + BUSY_STEP_MS;
        work += STEP_WORK;
    }
    packing->wake_ms = packing->step_ms;
    if (work > 0) {
        (void)kv_machine_pack(node->machine, work);
        kv_node_spent(node, "reclaim");
    }
    return now_ms >= packing->quiet_ms;
}
