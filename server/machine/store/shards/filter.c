#include "server/machine/store/shards/filter.h"

#include "common/fiber.h"
#include "common/math/min_max.h"

/* Work, in elements. These change only with a version of the machine. */
enum {
    ELEMENT_KEYS = 4,    /* a look at the slots of so many keys is one */
    COUNT_ELEMENTS = 64, /* the sum over all slots, and the ranks of the home prefixes */
};

struct kv_slot_filter kv_slot_filter_of_set(const struct kv_shards *shards,
                                            ProtobufCBinaryData slots)
{
    static const struct kv_homes no_homes;

    if (!shards) {
        return (struct kv_slot_filter){slots.len > 0 ? &no_homes : NULL, slots};
    }
    return (struct kv_slot_filter){
        &shards->table->homes,
        slots.len > 0 ? slots : kv_proto_of(shards->table->served.bits, KV_SLOT_SET_BYTES)};
}

static bool lists_served(const struct kv_shards *shards, ProtobufCBinaryData slots)
{
    const uint8_t *served = shards->table->served.bits;

    return slots.data == served || (slots.len >= kv_slot_set_field(&shards->table->served).len &&
                                    memcmp(slots.data, served, slots.len) == 0);
}

struct kv_slot_filter
kv_slot_filter_of(const struct kv_store *store, const Kv__KeyRange *range, int64_t revision)
{
    const struct kv_shards *shards = store->shards;
    struct kv_slot_filter filter;
    unsigned slot;

    if (!kv_range_lists_slots(range)) {
        return (struct kv_slot_filter){0};
    }
    filter = kv_slot_filter_of_set(shards, range->slots);
    /* History may have hidden keys that the sweep has deleted since. */
    if (shards &&
        ((revision == 0 && kv_shards_hidden(shards).keys == 0 &&
          lists_served(shards, filter.slots)) ||
         (kv_range_slot(filter.homes, range, &slot) && kv_slot_is_listed(filter.slots, slot)))) {
        filter.homes = NULL;
    }
    return filter;
}

/* Gives how many keys of the whole store pass. False: that is not known. */
static bool
count_all(const struct kv_store *store, const struct kv_slot_filter *filter, uint64_t *ret_count)
{
    const struct kv_shards *shards = store->shards;
    struct kv_slot_set slots;

    if (shards && lists_served(shards, filter->slots)) {
        *ret_count = kv_tree_count(&store->tree) - kv_shards_hidden(shards).keys;
        return true;
    }
    if (!shards || !shards->counts || shards->cursor || !kv_slot_set_of(filter->slots, &slots)) {
        return false;
    }
    *ret_count = kv_shards_sum(shards, &slots).keys;
    return true;
}

/* ---------------------------------------------------------------- counting */

struct counter {
    struct kv_store *store;
    const struct kv_slot_filter *filter;
    struct kv_ranks homes[KV_HOMES_MAX]; /* of each prefix; they may overlap */
};

/* Returns the end of the first keys that are all home, or all not. */
static uint64_t end_of_run(const struct counter *counter, struct kv_ranks ranks, bool *ret_is_home)
{
    uint64_t end = ranks.end;

    for (size_t i = 0; i < counter->filter->homes->n; i++) {
        const struct kv_ranks home = counter->homes[i];

        if (home.first > ranks.first) {
            end = kv_min_u64(end, home.first);
        } else if (home.end > ranks.first) {
            *ret_is_home = true;
            return kv_min_u64(ranks.end, home.end);
        }
    }
    *ret_is_home = false;
    return end;
}

static uint64_t count_looks(const struct counter *counter, struct kv_ranks ranks)
{
    uint64_t n = 0;

    while (ranks.first < ranks.end) {
        bool is_home;
        const uint64_t end = end_of_run(counter, ranks, &is_home);

        n += is_home ? 0 : end - ranks.first;
        ranks.first = end;
    }
    return n;
}

static uint64_t look_at(const struct counter *counter, uint64_t first, uint64_t end)
{
    struct kv_store *store = counter->store;
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_tree_cursor cursor;
    uint64_t n = 0;

    kv_tree_seek(&store->tree, kv_record_key(kv_tree_nth(&store->tree, first)), &cursor);
    for (; first < end; first++, kv_tree_next(&cursor)) {
        kv_fiber_step();
        kv_tree_skip_dead(&cursor, true);
        n += kv_slot_filter_passes(counter->filter, kv_record_key(kv_tree_cursor_get(&cursor)));
        kv_copies_rewind(&store->copies, mark);
    }
    return n;
}

static uint64_t count_passing(const struct counter *counter, struct kv_ranks ranks)
{
    const bool wants_home = kv_slot_is_listed(counter->filter->slots, KV_HOME_SLOT);
    uint64_t n = 0;

    while (ranks.first < ranks.end) {
        bool is_home;
        const uint64_t end = end_of_run(counter, ranks, &is_home);

        n += !is_home ? look_at(counter, ranks.first, end) : wants_home ? end - ranks.first : 0;
        ranks.first = end;
    }
    return n;
}

int kv_slot_filter_count(struct kv_store *store,
                         const struct kv_slot_filter *filter,
                         struct kv_ranks ranks,
                         struct kv_refusal *refusal,
                         uint64_t *count)
{
    const struct kv_ranks before = {0, ranks.first},
                          after = {ranks.end, kv_tree_count(&store->tree)};
    struct counter counter = {.store = store, .filter = filter};
    uint64_t n_all = 0, n_inside, n_outside;
    const bool knows_all = count_all(store, filter, &n_all);
    int status = kv_store_steps(store, COUNT_ELEMENTS, refusal);

    if (status != 0 || (knows_all && (n_all == 0 || n_all == after.end))) {
        *count += n_all > 0 ? ranks.end - ranks.first : 0;
        return status;
    }
    for (size_t i = 0; i < filter->homes->n; i++) {
        struct kv_ranks *home = &counter.homes[i];

        home->end = kv_cache_count(store, kv_homes_at(filter->homes, i), &home->first);
        home->end += home->first;
    }
    n_inside = count_looks(&counter, ranks);
    n_outside =
        knows_all ? count_looks(&counter, before) + count_looks(&counter, after) : UINT64_MAX;
    status = kv_store_steps(store, kv_min_u64(n_inside, n_outside) / ELEMENT_KEYS, refusal);
    if (status == 0) {
        *count += n_inside <= n_outside
                      ? count_passing(&counter, ranks)
                      : n_all - count_passing(&counter, before) - count_passing(&counter, after);
    }
    return status;
}

/* ---------------------------------------------------------------- walking */

void kv_slot_walk_init(struct kv_slot_walk *walk, struct kv_store *store, const Kv__KeyRange *range)
{
    walk->store = store;
    walk->filter = kv_slot_filter_of(store, range, 0);
    walk->n_skipped = walk->hidden_work = 0;
    kv_bounds_of(range, &walk->bounds);
    /* A new shard has only hidden keys, until its first move ends. */
    if (walk->filter.homes && kv_shards_hidden(store->shards).keys == kv_tree_count(&store->tree)) {
        walk->bounds.has_end = true;
        walk->bounds.end = walk->bounds.start;
    }
    kv_tree_seek(&store->tree, walk->bounds.start, &walk->cursor);
}

int kv_slot_walk_next(struct kv_slot_walk *walk,
                      struct kv_refusal *refusal,
                      const struct kv_record **ret_record)
{
    struct kv_store *store = walk->store;
    const size_t mark = kv_copies_mark(&store->copies);
    int status = 0;

    while (status == 0) {
        const struct kv_record *record;

        kv_tree_skip_dead(&walk->cursor, true);
        record = kv_tree_cursor_get(&walk->cursor);
        if (!record || (walk->bounds.has_end &&
                        kv_slice_compare(kv_record_key(record), walk->bounds.end) >= 0)) {
            *ret_record = NULL;
            return 0;
        }
        kv_tree_next(&walk->cursor);
        if (kv_slot_filter_passes(&walk->filter, kv_record_key(record))) {
            *ret_record = record;
            return 0;
        }
        if (++walk->n_skipped % ELEMENT_KEYS == 0) {
            walk->hidden_work += kv_shards_hide(store->shards, kv_record_key(record));
            status = kv_store_steps(store, 1, refusal);
        }
        kv_copies_rewind(&store->copies, mark);
    }
    return status;
}
