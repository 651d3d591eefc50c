#include "server/machine/store/past/zones.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/store.h"

#include <stdlib.h>
#include <string.h>

enum {
    CAPACITY_FIRST = 8,
    SPLITS_MAX = 2,                         /* of one event */
    SCORE_LOSSLESS = KV_ZONE_KEY_BYTES + 2, /* above any length of a common prefix */
};

void kv_zones_init(struct kv_zones *zones)
{
    *zones = (struct kv_zones){.all = kv_machine_alloc(CAPACITY_FIRST * sizeof *zones->all),
                               .n = 1,
                               .capacity = CAPACITY_FIRST,
                               .max = KV_ZONES_MAX};
    zones->all[0] = (struct kv_zone){0};
}

void kv_zones_deinit(struct kv_zones *zones)
{
    free(zones->all);
    *zones = (struct kv_zones){0};
}

int kv_zones_copy(const struct kv_zones *zones, struct kv_zones *ret_copy)
{
    struct kv_zone *all = malloc(zones->n * sizeof *all);

    if (!all) {
        return KV_NO_MEMORY;
    }
    memcpy(all, zones->all, zones->n * sizeof *all);
    *ret_copy = (struct kv_zones){.all = all, .n = zones->n, .capacity = zones->n};
    return 0;
}

/* ---------------------------------------------------------------- finding */

static struct kv_slice start_of(const struct kv_zone *zone)
{
    return kv_slice_of(zone->start, zone->size);
}

/* Returns the part of the key that decides its zone. */
static struct kv_slice cut(struct kv_slice key)
{
    return kv_slice_of(key.data, kv_min_size(key.size, KV_ZONE_KEY_BYTES));
}

/* Returns the index of the zone that has the name: a cut key, or the start of a zone. */
static KV_APART size_t find(const struct kv_zones *zones, struct kv_slice name)
{
    size_t low = 0;

    for (size_t left = zones->n; left > 1; left -= left / 2) {
        low += kv_slice_compare(start_of(&zones->all[low + left / 2]), name) <= 0 ? left / 2 : 0;
    }
    return low;
}

/* As find(), but tries the zone of the last event first. */
static struct kv_zone *find_for_event(struct kv_zones *zones, struct kv_slice name)
{
    const size_t i = zones->last;

    if (i >= zones->n || kv_slice_compare(start_of(&zones->all[i]), name) > 0 ||
        (i + 1 < zones->n && kv_slice_compare(start_of(&zones->all[i + 1]), name) <= 0)) {
        zones->last = find(zones, name);
    }
    return &zones->all[zones->last];
}

struct kv_zones_sum kv_zones_sum(const struct kv_zones *zones, const struct kv_key_span *span)
{
    struct kv_zones_sum sum = {0};
    size_t i = find(zones, cut(span->start));

    do {
        sum.revision =
            zones->all[i].revision > sum.revision ? zones->all[i].revision : sum.revision;
        sum.has_open |= zones->all[i].is_open;
    } while (++i < zones->n && !span->is_key &&
             (!span->has_end || kv_slice_compare(start_of(&zones->all[i]), span->end) < 0));
    return sum;
}

/* Returns the nearest record on one side of the key that is not dead, or NULL. It looks as far as
 * the start of a zone, or without a bound to the end of all keys. */
static const struct kv_record *find_neighbour(const struct kv_store *store,
                                              struct kv_slice key,
                                              bool is_after,
                                              const struct kv_zone *bound)
{
    struct kv_tree_cursor cursor;
    const struct kv_record *record;

    if (is_after) {
        kv_tree_seek(&store->tree, key, &cursor);
    } else {
        kv_tree_seek_before(&store->tree, key, true, &cursor);
    }
    for (; (record = kv_tree_cursor_get(&cursor));
         is_after ? kv_tree_next(&cursor) : kv_tree_previous(&cursor)) {
        const struct kv_slice name = kv_record_key(record);

        if (bound && (kv_slice_compare(cut(name), start_of(bound)) >= 0) == is_after) {
            return NULL;
        }
        if (!kv_store_is_dead(store, record) && !kv_slice_equal(name, key)) {
            return record;
        }
        kv_fiber_step();
    }
    return NULL;
}

/* ---------------------------------------------------------------- splitting and joining */

static void insert(struct kv_zones *zones, size_t at, const struct kv_zone *zone)
{
    if (zones->n == zones->capacity) {
        struct kv_zone *all = kv_machine_alloc(2 * zones->capacity * sizeof *all);

        memcpy(all, zones->all, zones->n * sizeof *all);
        free(zones->all);
        zones->all = all;
        zones->capacity *= 2;
    }
    memmove(&zones->all[at + 1], &zones->all[at], (zones->n++ - at) * sizeof *zones->all);
    zones->all[at] = *zone;
}

/* Lets a zone start at the cut key, or directly after it. Returns the index of that zone. */
static size_t split(struct kv_zones *zones, struct kv_slice name, bool is_after)
{
    struct kv_zone zone = {.size = (uint8_t)(name.size + is_after)};
    size_t at;

    memcpy(zone.start, name.data, name.size);
    at = find(zones, start_of(&zone));
    if (kv_slice_equal(start_of(&zones->all[at]), start_of(&zone))) {
        return at;
    }
    zone.revision = zones->all[at].revision;
    zone.is_open = zones->all[at].is_open;
    insert(zones, at + 1, &zone);
    return at + 1;
}

static void absorb(struct kv_zone *zone, const struct kv_zone *other)
{
    zone->revision = other->revision > zone->revision ? other->revision : zone->revision;
    zone->is_open |= other->is_open;
}

/* Makes one open zone of the zones [first, end). */
static struct kv_zone *open_as_one(struct kv_zones *zones, size_t first, size_t end)
{
    for (size_t i = first + 1; i < end; i++) {
        absorb(&zones->all[first], &zones->all[i]);
    }
    memmove(&zones->all[first + 1], &zones->all[end], (zones->n - end) * sizeof *zones->all);
    zones->n -= end - first - 1;
    zones->all[first].is_open = true;
    return &zones->all[first];
}

/* Rates the join of zone i with the next one: by the prefix that all their keys share. */
static size_t score(const struct kv_zones *zones, size_t i, int64_t oldest)
{
    const struct kv_zone *a = &zones->all[i], *b = a + 1, *end = a + 2;
    size_t n = 0;

    if (!a->is_open && !b->is_open &&
        (a->revision == b->revision || (a->revision < oldest && b->revision < oldest))) {
        return SCORE_LOSSLESS;
    }
    while (i + 2 < zones->n && n < a->size && n < end->size && a->start[n] == end->start[n]) {
        n++;
    }
    return n;
}

/* Joins zones if an event could make too many. It frees a quarter at once, to be needed seldom. */
static KV_APART void make_room(struct kv_store *store)
{
    struct kv_zones *zones = &store->past.zones;
    const int64_t oldest = kv_store_long_oldest(store);
    const size_t goal = zones->max - kv_max_size(zones->max / 4, SPLITS_MAX);

    if (zones->n + SPLITS_MAX <= zones->max) {
        return;
    }
    KV_REACHED("zones-overflowed");
    while (zones->n > goal) {
        size_t best = 0, n = 0;

        for (size_t i = 0; i + 1 < zones->n; i++) {
            best = kv_max_size(best, score(zones, i, oldest));
        }
        for (size_t i = 0; i < zones->n; i++, n++) {
            const bool joins =
                i + 1 < zones->n && zones->n - (i - n) > goal && score(zones, i, oldest) == best;

            zones->all[n] = zones->all[i];
            if (joins) {
                absorb(&zones->all[n], &zones->all[++i]);
            }
        }
        zones->n = n;
    }
}

/* ---------------------------------------------------------------- events */

static bool starts_like(const struct kv_zone *zone, struct kv_slice key)
{
    return zone->size > 0 && zone->start[0] == key.data[0];
}

/* Opens a zone for the key. It joins the nearest open zone on each side, if the gap to it has the
 * key's first byte and no neighbour. */
static KV_APART struct kv_zone *open_zone(struct kv_store *store, struct kv_slice key)
{
    struct kv_zones *zones = &store->past.zones;
    size_t first = split(zones, cut(key), false), end = split(zones, cut(key), true);
    const struct kv_zone *all = zones->all;
    size_t left = first, right = end;

    while (starts_like(&all[left], key) && !all[left - 1].is_open) {
        left--;
    }
    if (starts_like(&all[left], key) && !find_neighbour(store, key, false, &all[left])) {
        first = left - 1;
    }
    while (right < zones->n && starts_like(&all[right], key) && !all[right].is_open) {
        right++;
    }
    if (right < zones->n && starts_like(&all[right], key) &&
        !find_neighbour(store, key, true, &all[right])) {
        end = right + 1;
    }
    return open_as_one(zones, first, end);
}

void kv_zones_stamp(struct kv_store *store, struct kv_slice key, int64_t revision)
{
    struct kv_zone *zone = find_for_event(&store->past.zones, cut(key));

    if (!zone->is_open) {
        const size_t mark = kv_copies_mark(&store->copies);

        make_room(store);
        zone = open_zone(store, key);
        kv_copies_rewind(&store->copies, mark);
    }
    zone->revision = revision > zone->revision ? revision : zone->revision;
}

/* Closes the gap between the key's neighbours, as far as it lies in the key's zone. */
static void close_gap(struct kv_store *store, struct kv_slice key)
{
    struct kv_zones *zones = &store->past.zones;
    const struct kv_slice name = cut(key);
    size_t at = find(zones, name);
    const struct kv_record *before = find_neighbour(store, key, false, &zones->all[at]);
    const struct kv_record *after =
        find_neighbour(store, key, true, at + 1 < zones->n ? &zones->all[at + 1] : NULL);

    if (before) {
        const struct kv_slice from = cut(kv_record_key(before));

        at = split(zones, from, !kv_slice_equal(from, name));
    }
    if (after) {
        const struct kv_slice to = cut(kv_record_key(after));

        (void)split(zones, to, kv_slice_equal(to, name));
    }
    zones->all[at].is_open = false;
}

KV_APART void kv_zones_close(struct kv_store *store, struct kv_slice key)
{
    if (find_for_event(&store->past.zones, cut(key))->is_open) {
        const size_t mark = kv_copies_mark(&store->copies);

        make_room(store);
        close_gap(store, key);
        kv_copies_rewind(&store->copies, mark);
    }
}

/* ---------------------------------------------------------------- all at once */

/* Successive short keys with one first byte. */
struct run {
    struct kv_zone first, last; /* only their starts; size 0: there is no run */
};

static void set_start(struct kv_zone *zone, struct kv_slice name)
{
    zone->size = (uint8_t)name.size;
    memcpy(zone->start, name.data, name.size);
}

static void end_run(struct kv_store *store, struct run *run)
{
    struct kv_zones *zones = &store->past.zones;

    if (run->first.size > 0) {
        size_t first;

        make_room(store);
        first = split(zones, start_of(&run->first), false);
        (void)open_as_one(zones, first, split(zones, start_of(&run->last), true));
        run->first.size = 0;
    }
}

/* A tombstone counts as the version that it replaced, where history has that. */
static bool is_of_short_key(struct kv_store *store, const struct kv_record *record)
{
    const struct kv_record *older =
        record->tombstone && record->mod_revision > store->history.oldest_revision
            ? kv_record_older(record, &store->copies)
            : NULL;

    return kv_record_is_short(older ? older : record);
}

/* Stamps the keys that a large collection has left by a rename or swap, as far as the history goes.
 */
static void stamp_departures(struct kv_store *store)
{
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_history_reader events;

    kv_history_read_after(&store->history, store->history.base_revision, &events);
    for (const struct kv_record *event; (event = kv_history_reader_peek(&events, &store->copies));
         kv_history_reader_next(&events)) {
        const struct kv_record *older = kv_record_older(event, &store->copies);

        if (older && older->is_large && !event->drops &&
            !kv_record_has_same_collection(older, event)) {
            kv_zones_stamp(store, kv_record_key(event), event->mod_revision);
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
}

void kv_zones_rebuild(struct kv_store *store)
{
    struct kv_zones *zones = &store->past.zones;
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_tree_cursor cursor;
    struct run run = {0};

    for (size_t i = 0; i < zones->n; i++) {
        zones->all[i].is_open = false;
    }
    kv_tree_seek_first(&store->tree, &cursor);
    for (const struct kv_record *record; (record = kv_tree_cursor_get(&cursor));
         kv_tree_next(&cursor)) {
        const struct kv_slice name = cut(kv_record_key(record));

        if (kv_store_is_dead(store, record)) {
            /* It may be freed on other nodes. */
        } else if (!is_of_short_key(store, record)) {
            end_run(store, &run);
        } else {
            if (!starts_like(&run.first, name)) {
                end_run(store, &run);
                set_start(&run.first, name);
            }
            set_start(&run.last, name);
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    end_run(store, &run);
    stamp_departures(store);
}

bool kv_zones_restore(struct kv_zones *zones, struct kv_slice start, int64_t revision, bool is_open)
{
    struct kv_zone zone = {.revision = revision, .is_open = is_open};

    if (start.size == 0 && zones->n == 1) {
        zones->all[0] = zone;
        return true;
    }
    if (start.size > sizeof zone.start || zones->n == KV_ZONES_MAX ||
        kv_slice_compare(start_of(&zones->all[zones->n - 1]), start) >= 0) {
        return false;
    }
    set_start(&zone, start);
    insert(zones, zones->n, &zone);
    return true;
}

void kv_zones_check_invariants(const struct kv_zones *zones)
{
    KV_ASSERT(zones->n >= 1 && zones->n <= KV_ZONES_MAX && zones->all[0].size == 0);
    for (size_t i = 1; i < zones->n; i++) {
        KV_ASSERT(kv_slice_compare(start_of(&zones->all[i - 1]), start_of(&zones->all[i])) < 0);
    }
}
