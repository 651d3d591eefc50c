/* Loads records in bulk, and packs them as they come. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/machine/snapshot/load_internal.h"

/* Of the slabs, between two passes over the trees. */
enum { GROWTH_BYTES_MIN = 4 * KV_MIB, GROWTH_SHARE_MIN = 16, GROWTH_TIMES_MAX = 3 };

enum {
    HOT_SHARE = 4,   /* of a leaf's records */
    LOOSE_SHARE = 4, /* of the store's memory: beyond it, hot leaves are packed too */
};

/* Large values are not in the slabs, but take from the same share. */
static uint64_t held_bytes(const struct kv_store *store)
{
    return store->slabs.used_bytes + store->slabs.plain_bytes;
}

static bool is_memory_plentiful(const struct kv_store *store)
{
    return held_bytes(store) < kv_budget_store_share() / LOOSE_SHARE;
}

/* Guesses whether the changes after the base replace much of the leaf, from as many revisions
 * before the base. A replaced row is unpacked again, and its pack keeps the memory. */
static bool is_leaf_hot(const struct kv_machine_loader *loader)
{
    const struct kv_store *store = &loader->machine->store;
    const int64_t base = store->history.base_revision;
    unsigned n_replaced = 0;

    for (unsigned i = 0; i < loader->n_leaf; i++) {
        const struct kv_record *record = loader->leaf[i];

        n_replaced += !record->is_element && record->version > 1 &&
                      base - record->mod_revision < store->revision - base;
    }
    return n_replaced * HOT_SHARE > loader->n_leaf;
}

void kv_loader_release_loose(struct kv_machine_loader *loader)
{
    loader->machine->store.history.n_released += loader->n_loose;
    loader->n_loose = 0;
}

/* Changes and indexes come in any order, so each pass makes most of their packs anew. Passes are
 * therefore rare until the memory gets short. */
static void pack_trees(struct kv_machine_loader *loader)
{
    struct kv_store *store = &loader->machine->store;
    uint64_t used, room;

    if (!is_memory_plentiful(store)) {
        kv_loader_release_loose(loader);
    }
    kv_sweep_run(store, INT64_MAX);
    used = store->slabs.used_bytes;
    room = kv_budget_store_share() - kv_min_u64(held_bytes(store), kv_budget_store_share());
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

    if (is_memory_plentiful(store) && is_leaf_hot(loader)) {
        for (unsigned i = 0; i < loader->n_leaf; i++) {
            const bool is_appended = kv_tree_append(&store->tree, loader->leaf[i]);

            KV_ASSERT(is_appended);
        }
        loader->n_loose += loader->n_leaf;
    } else if (loader->n_leaf > 0) {
        kv_tree_append_leaf(loader->leaf[0]->is_element ? &store->elements : &store->tree,
                            loader->leaf,
                            loader->n_leaf);
    }
    loader->n_leaf = 0;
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
