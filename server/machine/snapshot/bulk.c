/* Loads records in bulk, and packs them as they come. */
#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/machine/snapshot/load_internal.h"

/* Of the slabs, between two passes over the trees. */
enum { GROWTH_BYTES_MIN = 4 * KV_MIB, GROWTH_SHARE_MIN = 16, GROWTH_TIMES_MAX = 3 };

/* Changes and indexes come in any order, so each pass makes most of their packs anew. Passes are
 * therefore rare until the memory gets short. */
static void pack_trees(struct kv_machine_loader *loader)
{
    struct kv_store *store = &loader->machine->store;
    uint64_t used, room;

    kv_sweep_run(store, INT64_MAX);
    used = store->slabs.used_bytes;
    room = kv_budget_store_share() - kv_min_u64(used, kv_budget_store_share());
    loader->pack_at_bytes =
        used + kv_max_u64(kv_min_u64(room / 2, GROWTH_TIMES_MAX * used),
                          kv_max_u64(GROWTH_BYTES_MIN, used / GROWTH_SHARE_MIN));
}

void kv_loader_pack(struct kv_machine_loader *loader)
{
    struct kv_store *store = &loader->machine->store;

    while (kv_history_can_pack(&store->history)) {
        (void)kv_history_pack(&store->history);
    }
    if (store->slabs.used_bytes >= loader->pack_at_bytes) {
        pack_trees(loader);
    }
}

void kv_loader_end_leaf(struct kv_machine_loader *loader)
{
    struct kv_store *store = &loader->machine->store;

    if (loader->n_leaf > 0) {
        kv_tree_append_leaf(loader->leaf[0]->is_element ? &store->elements : &store->tree,
                            loader->leaf,
                            loader->n_leaf);
        loader->n_leaf = 0;
    }
}

bool kv_loader_append(struct kv_machine_loader *loader, struct kv_record *record)
{
    if (loader->n_leaf > 0 && kv_slice_compare(kv_record_key(loader->leaf[loader->n_leaf - 1]),
                                               kv_record_key(record)) >= 0) {
        return false;
    }
    if (loader->n_leaf == KV_TREE_LEAF_RECORDS) {
        kv_loader_end_leaf(loader);
        kv_loader_pack(loader);
    }
    loader->leaf[loader->n_leaf++] = record;
    return true;
}
