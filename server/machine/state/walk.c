#include "server/machine/state/walk.h"

#include "common/fiber.h"
#include "server/machine/store/shards/filter.h"

/* A change ends the cursor. So the keys are taken in batches, each after one search. */
enum { BATCH_KEYS = 32, RECORDS_AHEAD = 8 };

struct walker {
    struct kv_store *store;
    const struct kv_walk *walk;
    struct kv_slot_filter filter;
    struct kv_tree_cursor cursor;
    struct kv_bounds bounds;
};

uint64_t kv_walk_count(const struct kv_store *store, const Kv__KeyRange *range)
{
    const struct kv_tree *tree = &store->tree;
    struct kv_bounds bounds;
    uint64_t first, end;

    kv_bounds_of(range, &bounds);
    first = kv_tree_rank(tree, bounds.start);
    end = bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree);
    return end > first ? end - first : 0;
}

bool kv_walk_skip_prefix(const struct kv_store *store,
                         struct kv_slice prefix,
                         struct kv_tree_cursor *cursor)
{
    struct kv_bounds bounds;

    kv_bounds_of_prefix(prefix, &bounds);
    if (bounds.has_end) {
        kv_tree_seek(&store->tree, bounds.end, cursor);
    }
    return bounds.has_end;
}

/* Returns the next record of the walk, or NULL at its end. */
static const struct kv_record *take(struct walker *walker)
{
    struct kv_store *store = walker->store;
    const size_t mark = kv_copies_mark(&store->copies);

    for (;; kv_copies_rewind(&store->copies, mark)) {
        const struct kv_record *record;
        struct kv_slice prefix;

        kv_fiber_step();
        kv_tree_skip_dead(&walker->cursor, true);
        record = kv_tree_cursor_get(&walker->cursor);
        if (!record || (walker->bounds.has_end &&
                        kv_slice_compare(kv_record_key(record), walker->bounds.end) >= 0)) {
            return NULL;
        }
        if (walker->walk->skips_protected &&
            kv_protected_find(&store->cache.protected, kv_record_key(record), &prefix)) {
            if (!kv_walk_skip_prefix(store, prefix, &walker->cursor)) {
                return NULL;
            }
            continue;
        }
        kv_tree_cursor_prefetch(&walker->cursor, RECORDS_AHEAD);
        kv_tree_next(&walker->cursor);
        if (kv_slot_filter_passes(&walker->filter, kv_record_key(record))) {
            return record;
        }
    }
}

int kv_walk_keys(struct kv_store *store, const struct kv_walk *walk)
{
    const size_t mark = kv_copies_mark(&store->copies);
    const struct kv_record *batch[BATCH_KEYS + 1]; /* the last one begins the next batch */
    struct walker walker;
    bool has_more = true;
    int status = 0;

    walker.store = store;
    walker.walk = walk;
    walker.filter = kv_slot_filter_of(store, walk->range, 0);
    kv_bounds_of(walk->range, &walker.bounds);
    if (kv_slice_compare(walk->from, walker.bounds.start) > 0) {
        walker.bounds.start = walk->from;
    }
    kv_tree_seek(&store->tree, walker.bounds.start, &walker.cursor);
    while (has_more && status == 0) {
        size_t n = 0;

        while (n <= BATCH_KEYS && (batch[n] = take(&walker))) {
            n++;
        }
        has_more = n > BATCH_KEYS;
        for (size_t i = 0; i < n - has_more && status == 0; i++) {
            status = walk->fn(walk->arg, batch[i]);
        }
        if (has_more) {
            kv_tree_seek(&store->tree, kv_record_key(batch[BATCH_KEYS]), &walker.cursor);
        }
        kv_copies_rewind(&store->copies, mark);
    }
    return status;
}
