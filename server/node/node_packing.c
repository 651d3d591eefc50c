/* When a node packs its store (docs/internals/packing.md). */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/machine/memory.h"
#include "server/node/node_internal.h"

enum {
    STEP_WORK = KV_DEFRAG_WORK / 2,
    TURN_WORK_MAX = 32 * STEP_WORK,
    QUIET_MS = 1000,       /* without a request or a change: then one step follows the other */
    BUSY_STEP_MS = 40,     /* between two steps under load */
    CHANGE_WORK_MAX = 512, /* what a change pays from three quarters of the target on */
    TARGET_BYTES_MIN = 32 * KV_MIB, /* less is not worth the work */
    OWED_CHANGES_MAX = 1 << 21,
    HEAT_HALVED_MS = 5000,
    HOT_BYTES = 256, /* a store with less for each recent change would unpack what a step packs */
};

/* Operators size a host by data-limit, and loose records take several times their weight. */
uint64_t kv_node_store_target(const struct kv_node *node)
{
    const uint64_t limit = kv_machine_settings_of(node->machine)->data_bytes;
    const uint64_t share = kv_budget_store_share();

    return limit == 0 ? share : kv_min_u64(share, kv_max_u64(limit, TARGET_BYTES_MIN));
}

/* Packing keeps up with the changes at about half of the target. A later start would leave so many
 * holes of loose records that they alone fill a small node. */
static uint64_t work_per_change(uint64_t bytes, uint64_t target)
{
    const uint64_t from = target / 4, span = target / 2;

    return bytes > from ? CHANGE_WORK_MAX * kv_min_u64(bytes - from, span) / span : 0;
}

static bool is_hot(struct kv_node_packing *packing, uint64_t bytes, uint64_t now_ms)
{
    const uint64_t period = now_ms / HEAT_HALVED_MS;

    packing->heat >>= kv_min_u64(period - packing->heat_period, 63);
    packing->heat_period = period;
    return packing->heat > bytes / HOT_BYTES;
}

/* Returns how many changes this turn pays for, at so much work for each. Nothing is packed under a
 * view, so the changes of that time are paid for after it. */
static uint64_t take_changes(struct kv_node *node, uint64_t work_each)
{
    const uint64_t changes = kv_machine_changes(node->machine);
    /* A snapshot brings another machine. */
    const uint64_t owed = kv_min_u64(changes - node->packing.changes, OWED_CHANGES_MAX);
    const uint64_t paid = node->n_views > 0 ? 0
                          : work_each > 0   ? kv_min_u64(owed, TURN_WORK_MAX / work_each)
                                            : owed;

    node->packing.changes = changes - (owed - paid);
    node->packing.heat += paid;
    return paid;
}

/* Tells whether dead records remain after so much work. */
static bool free_dead(struct kv_machine *machine, uint64_t work)
{
    bool has_more = true;

    for (uint64_t done = 0; has_more && done < work; done += KV_DEFRAG_WORK) {
        has_more = kv_machine_reclaim(machine);
    }
    return has_more;
}

/* New packs do not fit into the holes of loose records, so packing first takes memory. A large
 * store therefore frees what it can before. */
static void
pack_or_free(struct kv_machine *machine, const struct kv_machine_memory *memory, uint64_t work)
{
    const uint64_t share = kv_budget_store_share();

    if (memory->has_dead && memory->bytes > share / 2 && free_dead(machine, work)) {
        return;
    }
    if (memory->excess_slack_bytes > 0 &&
        (kv_budget_calls_for(KV_FREE_SPARES) || memory->bytes > share)) {
        (void)kv_machine_defragment(machine, work);
    } else {
        (void)kv_machine_pack(machine, work);
    }
}

bool kv_node_packing_turn(struct kv_node *node)
{
    struct kv_node_packing *packing = &node->packing;
    struct kv_machine_memory memory;
    uint64_t now_ms, n_new, work;

    if (!kv_machine_pack(node->machine, 0)) {
        (void)take_changes(node, 0);
        packing->wake_ms = 0;
        return false;
    }
    kv_machine_memory_get(node->machine, &memory);
    work = work_per_change(memory.bytes, kv_node_store_target(node));
    n_new = take_changes(node, work);
    work *= n_new;
    now_ms = kv_node_now_ns(node) / 1000000;
    if (n_new > 0 || node->n_ops > 0 || packing->wake_ms == 0) {
        packing->quiet_ms = now_ms + QUIET_MS;
    }
    const bool is_steady = now_ms >= packing->quiet_ms || kv_node_packing_is_behind(node);

    if (is_steady || now_ms >= packing->step_ms) {
        packing->step_ms = now_ms + BUSY_STEP_MS;
        work += !is_steady && is_hot(packing, memory.bytes, now_ms) ? 0 : STEP_WORK;
    }
    packing->wake_ms = packing->step_ms;
    if (work > 0) {
        pack_or_free(node->machine, &memory, work);
        kv_node_spent(node, "reclaim");
    }
    return is_steady;
}
