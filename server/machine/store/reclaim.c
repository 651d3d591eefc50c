/* Giving memory back in bounded steps: history that no read can see, elements of collections that
 * ended, and what pins held. Nothing here changes an answer. */
#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/store.h"
#include "server/machine/store/zset_index.h"

#include <stdlib.h>
#include <string.h>

void kv_dropped_deinit(struct kv_dropped *dropped)
{
    free(dropped->ids);
    *dropped = (struct kv_dropped){0};
}

static void push_dropped(struct kv_dropped *dropped, uint64_t id)
{
    if (dropped->n == dropped->capacity) {
        size_t capacity = dropped->capacity ? dropped->capacity * 2 : 4;
        uint64_t *ids = kv_machine_alloc(capacity * sizeof *ids);

        for (size_t i = 0; i < dropped->n; i++) {
            ids[i] = dropped->ids[(dropped->first + i) % dropped->capacity];
        }
        free(dropped->ids);
        dropped->ids = ids;
        dropped->capacity = capacity;
        dropped->first = 0;
    }
    dropped->ids[(dropped->first + dropped->n++) % dropped->capacity] = id;
}

/* Frees what only reads before this event's revision could see. Pins that were taken before see it,
 * too; one that is taken from now on looks at no `older` of this record (M11). */
static void reclaim_event(struct kv_store *store, struct kv_record *record)
{
    struct kv_tree *tree = record->is_element ? &store->elements : &store->tree;
    /* Then the tombstone and the dropped elements stay, for reads of the archive. */
    const bool is_archived =
        (record->drops || record->tombstone) && record->mod_revision > kv_store_long_base(store) &&
        (!kv_event_is_short(record, record->older) ||
         (kv_store_quiet_bytes(store) > 0 && kv_archive_has_short(&store->past.archive, record)));

    if (record->drops && !is_archived) {
        push_dropped(&store->dropped, kv_record_large(record->older).id);
    }
    if (record->older) {
        kv_tree_retire_older(tree, record);
    }
    if (record->tombstone && !is_archived && kv_tree_remove_record(tree, record)) {
        kv_tree_retire_record(tree, record);
    }
}

void kv_store_reclaim_archived(struct kv_store *store, struct kv_record *event)
{
    struct kv_tree *tree = event->is_element ? &store->elements : &store->tree;
    struct kv_record *kept =
        event->tombstone && !event->superseded ? kv_tree_find(tree, kv_record_key(event)) : NULL;

    if (event->drops) {
        push_dropped(&store->dropped, kv_record_large(event->older).id);
    }
    if (kept && kept->tombstone && kept->mod_revision == event->mod_revision &&
        kv_tree_remove_record(tree, kept)) {
        kv_tree_retire_record(tree, kept);
    }
    kv_archive_retire(&store->past.archive, event);
}

/* It follows the history, whose events point to the tombstones and elements. */
static bool reclaim_archive(struct kv_store *store, size_t n)
{
    struct kv_machine_history *events = &store->past.archive.events;
    const size_t mark = kv_copies_mark(&store->copies);

    n += 2 * events->n_noted;
    events->n_noted = 0;
    for (; n > 0 && kv_history_has_dead(events) &&
           kv_history_first_revision(events) < kv_history_first_revision(&store->history);
         n--) {
        kv_store_reclaim_archived(store, kv_history_take_dead(events));
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    return kv_history_has_dead(events);
}

/* Prefetches what reclaim_event() touches: all of it was last used long ago. */
static void prefetch_events(struct kv_store *store, struct kv_record *const *records, size_t n)
{
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS] = {0}, elements[KV_TREE_PREFETCH_KEYS] = {0};
    size_t n_keys = 0, n_elements = 0;

    for (size_t i = 0; i < n; i++) {
        const struct kv_record *record = records[i];

        if (record->older) {
            __builtin_prefetch(record->older);
            __builtin_prefetch(record->older->bytes);
            kv_slabs_prefetch_free(record->older);
        }
        /* Pops of one list leave neighbours, which need no further walk. */
        if (record->type == KV_MACHINE_TYPE_LIST && record->is_element && n_elements > 0 &&
            kv_get_u64(record->bytes) == kv_get_u64(elements[n_elements - 1].data)) {
            continue;
        }
        if (record->tombstone && record->is_element) {
            elements[n_elements++] = kv_record_key(record);
        } else if (record->tombstone) {
            keys[n_keys++] = kv_record_key(record);
        }
    }
    /* The tombstones of a range lie in the leaf of the last removal. */
    kv_tree_prefetch_many(&store->tree, keys, store->tree.is_run ? 0 : n_keys);
    kv_tree_prefetch_many(&store->elements, elements, n_elements);
}

/* Reclaims up to KV_TREE_PREFETCH_KEYS events, and at most `most`. Returns how many. */
static KV_FLAT size_t reclaim_events(struct kv_store *store, size_t most)
{
    struct kv_record *records[KV_TREE_PREFETCH_KEYS];
    const struct kv_machine_history *history = &store->history;
    const size_t wanted = most < KV_TREE_PREFETCH_KEYS ? most : KV_TREE_PREFETCH_KEYS;
    const bool are_all_dead =
        wanted <= history->n_events && kv_history_has_dead(history) &&
        kv_history_revision_at(history, kv_history_first_sequence(history) + wanted - 1) <=
            history->base_revision;
    size_t n = 0, n_taken = 0;

    for (; n_taken < wanted && (are_all_dead || kv_history_has_dead(history)); n_taken++) {
        records[n] = kv_history_take_dead(&store->history);
        n += records[n] != NULL;
    }
    prefetch_events(store, records, n);
    for (size_t i = 0; i < n; i++) {
        reclaim_event(store, records[i]);
    }
    kv_fiber_step_by(n_taken);
    return n_taken;
}

static bool reclaim_history(struct kv_store *store, size_t n)
{
    while (n > 0) {
        const size_t done = reclaim_events(store, n);

        if (done == 0) {
            return false;
        }
        n -= done;
    }
    return true;
}

void kv_store_reclaim_events(struct kv_store *store)
{
    (void)reclaim_history(store, SIZE_MAX);
    (void)reclaim_archive(store, SIZE_MAX / 2);
}

/* Frees up to `most` elements of a collection that ended. Returns how many. */
static size_t reclaim_run(struct kv_store *store, uint64_t id, size_t most)
{
    const struct kv_record *found[KV_TREE_LEAF_RECORDS];
    uint8_t prefix[KV_COLLECTION_ID_BYTES];
    struct kv_tree_cursor cursor;
    size_t n = 0;

    kv_put_u64_be(prefix, id);
    kv_tree_seek(&store->elements, kv_slice_of(prefix, sizeof prefix), &cursor);
    while (n < most && n < KV_TREE_LEAF_RECORDS && (found[n] = kv_tree_cursor_get(&cursor)) &&
           kv_get_u64_be(found[n]->bytes) == id) {
        kv_tree_next(&cursor);
        n++;
    }
    for (size_t i = 0; i < n; i++) {
        const struct kv_record *record = found[i];

        if (record->type == KV_MACHINE_TYPE_ZSET && !record->tombstone) {
            kv_zset_index_remove(store, record);
        }
        if (!record->tombstone) {
            kv_deadlines_remove(store, record);
        }
        kv_tree_retire_record(&store->elements,
                              kv_tree_remove(&store->elements, kv_record_key(record)));
    }
    return n;
}

/* Elements of the collection that ended longest ago. Its events are gone, since they lie before
 * that of its end: nobody but the tree knows its records. */
static bool reclaim_elements(struct kv_store *store, size_t n)
{
    struct kv_dropped *dropped = &store->dropped;
    const size_t mark = kv_copies_mark(&store->copies);

    for (size_t done = 0; n > 0 && dropped->n > 0; n -= done > 0 ? done : 1) {
        kv_fiber_step_by(1 + done);
        done = reclaim_run(store, dropped->ids[dropped->first], n);
        if (done == 0) {
            dropped->first = (dropped->first + 1) % dropped->capacity;
            dropped->n--;
            store->counts.freed_collections++;
        }
        kv_copies_rewind(&store->copies, mark);
    }
    return dropped->n > 0;
}

bool kv_store_reclaim(struct kv_store *store, size_t n)
{
    /* More is freed than was made since the last time, or steady writes would fill the memory. */
    const size_t n_made = store->history.n_noted;
    bool history = reclaim_history(store, n + 2 * n_made);
    bool archive = reclaim_archive(store, n);
    bool elements = reclaim_elements(store, n + n_made);
    bool tree = kv_tree_reclaim(&store->tree, n);
    bool retired = kv_tree_reclaim(&store->elements, n);
    bool scores = kv_tree_reclaim(&store->scores, n);
    bool uses = kv_tree_reclaim(&store->cache.uses, n);
    bool index = kv_tree_reclaim(&store->past.archive.index, n);

    store->history.n_noted = 0;
    return history || archive || elements || tree || retired || scores || uses || index;
}
