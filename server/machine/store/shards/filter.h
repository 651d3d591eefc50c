/* KeyRange.slots and served_slots: which keys of a range count. The tree has no index of slots, so
 * the keys that are left out cost work, too. On the thread of the store. */
#ifndef KV_MACHINE_SLOT_FILTER_H
#define KV_MACHINE_SLOT_FILTER_H

#include "server/machine/store/bounds.h"
#include "server/machine/store/shards/shards.h"
#include "server/machine/store/store.h"

/* Borrows from the range and the table. */
struct kv_slot_filter {
    const struct kv_homes *homes; /* NULL: all keys pass */
    ProtobufCBinaryData slots;
};

/* Returns the filter of a set of slots; of an empty one, that of the served slots. Without shards
 * (NULL) all slots are served, and no key is home. */
struct kv_slot_filter kv_slot_filter_of_set(const struct kv_shards *shards,
                                            ProtobufCBinaryData slots);
/* Returns the filter of a valid range at a revision; 0: now. Where it is plain that no key is left
 * out, all pass without a look at their slots. */
struct kv_slot_filter
kv_slot_filter_of(const struct kv_store *store, const Kv__KeyRange *range, int64_t revision);

static inline bool kv_slot_filter_passes(const struct kv_slot_filter *filter, struct kv_slice key)
{
    return !filter->homes || kv_slot_is_listed(filter->slots, kv_slot_of(filter->homes, key));
}

/* Live keys by their ranks in the tree. */
struct kv_ranks {
    uint64_t first, end;
};
/* Adds the number of those that pass a filter with `homes`. Looks at these keys or at all others,
 * whichever are fewer, and at no home key. KV_TOO_LARGE: the work limit. */
int kv_slot_filter_count(struct kv_store *store,
                         const struct kv_slot_filter *filter,
                         struct kv_ranks ranks,
                         struct kv_refusal *refusal,
                         uint64_t *count) KV_MUST_CHECK;

/* A walk over the live keys of a range that pass its filter. It must not be copied. */
struct kv_slot_walk {
    struct kv_store *store;
    struct kv_slot_filter filter;
    struct kv_tree_cursor cursor;
    uint64_t n_skipped;
    uint64_t hidden_work; /* that keys of slots which are not served have cost */
    struct kv_bounds bounds;
};
void kv_slot_walk_init(struct kv_slot_walk *walk,
                       struct kv_store *store,
                       const Kv__KeyRange *range);
/* Gives the next key, or NULL at the end. KV_TOO_LARGE: the work limit. */
int kv_slot_walk_next(struct kv_slot_walk *walk,
                      struct kv_refusal *refusal,
                      const struct kv_record **ret_record) KV_MUST_CHECK;

#endif
