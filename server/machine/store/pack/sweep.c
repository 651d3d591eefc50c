#include "server/machine/store/pack/sweep.h"

#include "common/budget.h"
#include "server/machine/store/store.h"

/* A pass looks at each leaf. It is due after some changes for each, so a change pays for a
 * bounded part of it. An idle process makes a thorough pass after far fewer. */
enum { RECORDS_PER_CHANGE = 8, IDLE_RECORDS_PER_CHANGE = 1024, CHANGES_MIN = 256, LEAF_WORK = 32 };

/* The first ones have history. */
enum { LOGGED_TREES = 2 };
static const size_t offsets[KV_SWEEP_TREES] = {offsetof(struct kv_store, tree),
                                               offsetof(struct kv_store, elements),
                                               offsetof(struct kv_store, scores),
                                               offsetof(struct kv_store, deadlines),
                                               offsetof(struct kv_store, fields),
                                               offsetof(struct kv_store, lease_keys),
                                               offsetof(struct kv_store, cache.uses),
                                               offsetof(struct kv_store, moved_deadlines)};

static struct kv_tree *tree_at(struct kv_store *store, size_t i)
{
    return (struct kv_tree *)((uint8_t *)store + offsets[i]);
}

void kv_sweep_init(struct kv_sweep *sweep)
{
    *sweep = (struct kv_sweep){.turn = KV_SWEEP_TREES};
    for (size_t i = 0; i < KV_SWEEP_TREES; i++) {
        kv_buf_init(&sweep->trees[i].key, 2 * KV_ELEMENT_BYTES_MAX);
    }
}

void kv_sweep_deinit(struct kv_sweep *sweep)
{
    for (size_t i = 0; i < KV_SWEEP_TREES; i++) {
        kv_buf_deinit(&sweep->trees[i].key);
    }
}

uint64_t kv_sweep_changes(struct kv_store *store)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < KV_SWEEP_TREES; i++) {
        sum += tree_at(store, i)->n_changes;
    }
    return sum;
}

/* A record with history can be packed once its event is packed or gone. */
static uint64_t changes_of(struct kv_store *store, size_t i)
{
    return i < LOGGED_TREES ? kv_history_first_sequence(&store->history) + store->history.n_released
                            : tree_at(store, i)->n_changes;
}

/* Also counts the changes that only leave rows unused. */
static uint64_t all_changes_of(struct kv_store *store, size_t i)
{
    return changes_of(store, i) + (i < LOGGED_TREES ? tree_at(store, i)->n_changes : 0);
}

static bool is_thorough_due(struct kv_store *store, size_t i)
{
    const uint64_t n = all_changes_of(store, i) - store->sweep.trees[i].n_thorough;

    return store->sweep.is_eager
               ? n > 0
               : n > CHANGES_MIN + tree_at(store, i)->live / IDLE_RECORDS_PER_CHANGE &&
                     kv_budget_is_idle();
}

static bool is_due(struct kv_store *store, size_t i)
{
    const struct kv_sweep *sweep = &store->sweep;

    if (i == KV_SWEEP_TREES) {
        return kv_history_can_pack(&store->history);
    }
    return sweep->trees[i].key.size > 0 || is_thorough_due(store, i) ||
           changes_of(store, i) - sweep->trees[i].n_changes >
               CHANGES_MIN + tree_at(store, i)->live / RECORDS_PER_CHANGE;
}

bool kv_sweep_is_due(struct kv_store *store)
{
    for (size_t i = 0; i <= KV_SWEEP_TREES; i++) {
        if (is_due(store, i)) {
            return true;
        }
    }
    return false;
}

/* Returns the work that is left. */
static int64_t sweep_tree(struct kv_store *store, size_t i, int64_t work)
{
    const int64_t before =
        i < LOGGED_TREES ? kv_history_packed_revision(&store->history) : INT64_MAX;
    struct kv_buf *key = &store->sweep.trees[i].key;
    bool *is_thorough = &store->sweep.trees[i].is_thorough;

    if (key->size == 0) {
        store->sweep.trees[i].n_changes = changes_of(store, i);
        *is_thorough = is_thorough_due(store, i);
        if (*is_thorough) {
            store->sweep.trees[i].n_thorough = all_changes_of(store, i);
        }
    }
    do {
        work -=
            LEAF_WORK + (int64_t)kv_tree_pack_leaf(tree_at(store, i), key, before, *is_thorough);
    } while (work > 0 && key->size > 0);
    if (key->size == 0) {
        kv_buf_deinit(key);
    }
    return work;
}

void kv_sweep_run(struct kv_store *store, int64_t work)
{
    struct kv_sweep *sweep = &store->sweep;

    for (size_t n = 0; n <= KV_SWEEP_TREES && work > 0; n++) {
        const size_t i = sweep->turn;

        while (work > 0 && is_due(store, i)) {
            work = i < KV_SWEEP_TREES ? sweep_tree(store, i, work)
                                      : work - (int64_t)kv_history_pack(&store->history);
        }
        sweep->turn = (i + 1) % (KV_SWEEP_TREES + 1);
    }
}
