/* Loads what a snapshot knows of the past beside its changes: marks, deletions, holds, zones,
 * patterns and the archive. */
#include "common/math/min_max.h"
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int
corrupt(const struct kv_machine_loader *loader, struct kv_error *ret_error, const char *what)
{
    return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "%s", what);
}

/* ---------------------------------------------------------------- marks */

static int reserve_marks(struct kv_loader_marks *marks, size_t n)
{
    struct kv_history_mark *all;

    if (n <= marks->capacity) {
        return 0;
    }
    all = realloc(marks->all, 2 * n * sizeof *all);
    if (!all) {
        return KV_NO_MEMORY;
    }
    marks->all = all;
    marks->capacity = 2 * n;
    return 0;
}

static int
load_marks(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    const struct kv_store *store = &loader->machine->store;
    const bool is_archive = item->kind == KV_ITEM_ARCHIVE_MARKS;
    const bool is_dated = (int)item->type == KV_ITEM_DATED;
    const size_t size = is_dated ? KV_ITEM_DATED_MARK_BYTES : KV_ITEM_MARK_BYTES;
    const size_t n = item->value.size / size;
    const int64_t last = is_archive ? store->history.oldest_revision : store->revision;
    struct kv_loader_marks *marks = is_archive ? &loader->archive_marks : &loader->marks;
    struct kv_history_mark before = {.revision = kv_store_long_oldest(store)};

    if (n == 0 || item->value.size % size != 0 || item->key.size > 0 ||
        n > KV_HISTORY_MARKS_MAX - marks->n) {
        return kv_loader_refuse(
            loader, KV_CORRUPT, ret_error, "%zu bytes of marks", item->value.size);
    }
    if (reserve_marks(marks, marks->n + n) != 0) {
        return kv_loader_refuse(loader, KV_NO_MEMORY, ret_error, "no memory for %zu marks", n);
    }
    if (marks->n > 0) {
        before = marks->all[marks->n - 1];
    }
    for (size_t i = 0; i < n; i++) {
        const uint8_t *p = item->value.data + i * size;
        const struct kv_history_mark mark = {.revision = (int64_t)kv_get_u64(p),
                                             .time_ms = (int64_t)kv_get_u64(p + 8),
                                             .unix_ms = is_dated ? (int64_t)kv_get_u64(p + 16) : 0};

        if (mark.revision <= before.revision || mark.revision > last ||
            mark.time_ms < before.time_ms || mark.time_ms > loader->machine->cluster_time_ms ||
            (uint64_t)mark.unix_ms > KV_LOADER_NUMBER_MAX) {
            return kv_loader_refuse(loader,
                                    KV_CORRUPT,
                                    ret_error,
                                    "a mark at revision %" PRId64 " and time %" PRId64
                                    " behind %" PRId64 " and %" PRId64,
                                    mark.revision,
                                    mark.time_ms,
                                    before.revision,
                                    before.time_ms);
        }
        marks->all[marks->n++] = before = mark;
    }
    return 0;
}

void kv_loader_take_marks(struct kv_loader_marks *marks,
                          struct kv_machine_history *history,
                          int64_t revision)
{
    while (marks->n_taken < marks->n && marks->all[marks->n_taken].revision < revision) {
        kv_history_add_mark(history, &marks->all[marks->n_taken++]);
    }
}

/* ---------------------------------------------------------------- summaries */

static int load_deletions(struct kv_machine_loader *loader,
                          const struct kv_item *item,
                          struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const uint64_t first = kv_item_number(item, 0);

    if (store->deletions.first_revision != 0 || first == 0 ||
        first > (uint64_t)store->revision + 1 || item->key.size > 0 ||
        !kv_deletions_unpack(&store->deletions, item->value)) {
        return kv_loader_refuse(
            loader, KV_CORRUPT, ret_error, "the summary of deletions is malformed");
    }
    store->deletions.first_revision = (int64_t)first;
    return 0;
}

static int
load_past(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const int64_t oldest = (int64_t)kv_item_number(item, 2),
                  base = (int64_t)kv_item_number(item, 3);
    bool is_sound =
        item->key.size == 0 && item->value.size == (size_t)KV_HOLD_SLOTS * KV_ITEM_HOLD_BYTES;

    /* The value follows the fixed numbers. */
    for (unsigned i = 0; is_sound && i < (KV_ITEM_PAST_FIXED + item->value.size) / 8; i++) {
        is_sound = kv_item_number(item, i) <= KV_LOADER_NUMBER_MAX;
    }
    if (!is_sound ||
        (oldest != 0 && (base < KV_REVISION_FIRST || base > oldest || base < oldest - 1 ||
                         oldest > store->history.oldest_revision ||
                         store->history.base_revision != store->history.oldest_revision))) {
        return corrupt(loader, ret_error, "the dates, holds or revisions of the archive");
    }
    store->past.undated_until_ms = (int64_t)kv_item_number(item, 0);
    store->history.oldest_unix_ms = (int64_t)kv_item_number(item, 1);
    if (oldest != 0) {
        store->past.archive.events.oldest_revision = oldest;
        store->past.archive.events.base_revision = base;
        store->past.archive.events.oldest_unix_ms = (int64_t)kv_item_number(item, 4);
    }
    for (size_t i = 0; i < KV_HOLD_SLOTS; i++) {
        const uint8_t *p = item->value.data + i * KV_ITEM_HOLD_BYTES;

        store->past.holds.slots[i] =
            (struct kv_hold){(int64_t)kv_get_u64(p), (int64_t)kv_get_u64(p + 8)};
    }
    return 0;
}

static int
load_zone(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const uint64_t revision = kv_item_number(item, 0);

    loader->has_zones = true;
    /* A command that was undone has stamped the next revision. */
    if (revision > (uint64_t)store->revision + 1 || item->value.size > 0 ||
        !kv_zones_restore(
            &store->past.zones, item->key, (int64_t)revision, (int)item->type == KV_ITEM_OPEN)) {
        return corrupt(loader, ret_error, "a zone is damaged, or out of order");
    }
    return 0;
}

static int
load_quiet(struct kv_machine_loader *loader, const struct kv_item *item, struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    struct kv_past *past = &store->past;
    const size_t n = item->value.size / KV_ITEM_LASTING_HOLD_BYTES;
    bool is_sound = kv_machine_has(loader->machine, KV_SINCE_QUIET_HISTORY) &&
                    !kv_patterns_are_used(&past->patterns) && item->key.size == 0 &&
                    item->value.size % KV_ITEM_LASTING_HOLD_BYTES == 0 &&
                    n <= KV_LASTING_HOLDS_MAX && kv_item_number(item, 0) >= KV_REVISION_FIRST &&
                    kv_item_number(item, 0) <= (uint64_t)store->revision &&
                    kv_item_number(item, 1) <= 1;

    for (unsigned i = 0; is_sound && i < (KV_ITEM_QUIET_FIXED + item->value.size) / 8; i++) {
        is_sound = kv_item_number(item, i) <= KV_LOADER_NUMBER_MAX;
    }
    if (!is_sound) {
        return corrupt(loader, ret_error, "the counts or holds of the quiet history");
    }
    past->patterns.revision = (int64_t)kv_item_number(item, 0);
    past->patterns.has_news = kv_item_number(item, 1);
    past->quiet = (struct kv_quiet){
        kv_item_number(item, 2), kv_item_number(item, 3), (int64_t)kv_item_number(item, 4)};
    past->unmarked_revision = past->departed_revision = store->revision;
    for (past->lasting.n = 0; past->lasting.n < n; past->lasting.n++) {
        const uint8_t *p = item->value.data + past->lasting.n * KV_ITEM_LASTING_HOLD_BYTES;

        past->lasting.all[past->lasting.n] = (struct kv_lasting_hold){
            (int64_t)kv_get_u64(p), (int64_t)kv_get_u64(p + 8), (int64_t)kv_get_u64(p + 16)};
    }
    return 0;
}

static int load_pattern(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    struct kv_patterns *patterns = &store->past.patterns;
    struct kv_pattern pattern = {.revision = (int64_t)kv_item_number(item, 0),
                                 .bytes = kv_item_number(item, 1),
                                 .state = (uint8_t)item->type,
                                 .style = (uint16_t)kv_item_number(item, 2),
                                 .size =
                                     (uint8_t)kv_min_size(item->key.size, sizeof pattern.prefix)};

    memcpy(pattern.prefix, item->key.data, pattern.size);
    if (!kv_patterns_are_used(patterns) || kv_item_number(item, 0) > (uint64_t)store->revision ||
        pattern.state > KV_PATTERN_ACTIVE ||
        (pattern.state == KV_PATTERN_CHOSEN && !patterns->has_news) ||
        kv_item_number(item, 2) >= KV_STYLES || pattern.size != item->key.size ||
        item->value.size > 0 || !kv_patterns_restore(patterns, &pattern)) {
        return corrupt(loader, ret_error, "a pattern of busy keys is damaged, or out of order");
    }
    return 0;
}

/* ---------------------------------------------------------------- the archive */

static int load_dropped(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    const uint64_t id = kv_item_number(item, 0);

    if (id == 0 || id > loader->machine->store.last_collection_id ||
        kv_sums_find(&loader->sums, id) || item->key.size + item->value.size > 0) {
        return corrupt(loader, ret_error, "a dropped collection is damaged");
    }
    kv_sums_add(&loader->sums, id, item->type)->is_dropped = true;
    return 0;
}

/* Returns a record with the key, revision and flags of an ARCHIVED item. */
static struct kv_record *new_event(struct kv_store *store, const struct kv_item *item)
{
    const uint64_t flags = kv_item_number(item, 2);
    struct kv_record *event = kv_record_new(&store->slabs, item->key, 0);

    event->mod_revision = (int64_t)kv_item_number(item, 0);
    event->type = flags & KV_ITEM_TYPE;
    event->is_element = (flags & KV_ARCHIVED_ELEMENT) != 0;
    event->tombstone = (flags & KV_ARCHIVED_TOMBSTONE) != 0;
    event->expired = (flags & KV_ARCHIVED_EXPIRED) != 0;
    event->superseded = (flags & KV_ARCHIVED_SUPERSEDED) != 0;
    event->is_short = (flags & KV_ARCHIVED_SHORT) != 0;
    return event;
}

/* Tells whether the event is the next one of the archive. */
static bool is_next(const struct kv_store *store, uint64_t revision, uint64_t offset)
{
    const struct kv_machine_history *events = &store->past.archive.events;
    const struct kv_record *last =
        events->n_events > 0 ? kv_history_peek(events, kv_history_end_sequence(events) - 1) : NULL;

    return revision > (uint64_t)events->base_revision &&
           revision <= (uint64_t)store->history.oldest_revision && offset <= KV_LOADER_NUMBER_MAX &&
           (!last || revision > (uint64_t)last->mod_revision ||
            (revision == (uint64_t)last->mod_revision && offset > kv_archived_offset(last)));
}

/* Tells whether the flags fit the key, the version that the event replaced, and the base. */
static bool do_flags_fit(const struct kv_machine_loader *loader,
                         const struct kv_item *item,
                         const struct kv_record *older)
{
    const struct kv_store *store = &loader->machine->store;
    const uint64_t flags = kv_item_number(item, 2);
    const bool is_element = flags & KV_ARCHIVED_ELEMENT,
               is_tombstone = flags & KV_ARCHIVED_TOMBSTONE;
    const struct kv_sum *sum;

    if ((flags & KV_ARCHIVED_SHORT) && !kv_patterns_are_used(&store->past.patterns)) {
        return false;
    }
    if (!older) {
        return (flags & ~(uint64_t)(KV_ARCHIVED_ELEMENT | KV_ARCHIVED_SUPERSEDED |
                                    KV_ARCHIVED_SHORT)) == 0 &&
               item->key.size >= (is_element ? KV_COLLECTION_ID_BYTES : 1) &&
               item->key.size <= (is_element ? KV_COLLECTION_ID_BYTES + KV_ELEMENT_BYTES_MAX
                                             : KV_LONG_KEY_BYTES_MAX);
    }
    sum = is_element || older->is_large
              ? kv_sums_find(&loader->sums,
                             is_element ? kv_get_u64_be(older->bytes) : kv_record_large(older).id)
              : NULL;
    return (uint64_t)older->mod_revision <= kv_item_number(item, 0) &&
           (flags & KV_ITEM_TYPE) == (is_element && is_tombstone ? (uint64_t)older->type : 0) &&
           (!(flags & KV_ARCHIVED_DROPS) || (!is_element && sum && sum->is_dropped)) &&
           (!(flags & KV_ARCHIVED_KEPT) ||
            (is_tombstone && (!is_element || (sum && sum->type == older->type)) &&
             !kv_tree_find(is_element ? &store->elements : &store->tree, item->key)));
}

static int load_archived(struct kv_machine_loader *loader,
                         const struct kv_item *item,
                         struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const uint64_t flags = kv_item_number(item, 2);
    struct kv_record *older = NULL, *event;

    if (!is_next(store, kv_item_number(item, 0), kv_item_number(item, 1))) {
        return corrupt(loader, ret_error, "an archived event is out of order");
    }
    if (kv_item_number(item, 3) != 0) {
        struct kv_item version = *item;
        int status;

        version.kind = flags & KV_ARCHIVED_ELEMENT ? KV_ITEM_ELEMENT : KV_ITEM_BASE;
        version.fixed += KV_ITEM_ARCHIVED_FIXED - KV_ITEM_BASE_FIXED;
        status = kv_loader_new_version(loader, &version, &older, ret_error);
        if (status != 0) {
            return status;
        }
    }
    if (!do_flags_fit(loader, item, older)) {
        kv_record_free(&store->slabs, older);
        return corrupt(loader, ret_error, "an archived event is damaged");
    }
    if (flags & KV_ARCHIVED_KEPT) {
        event = new_event(store, item);
        (void)kv_tree_put(event->is_element ? &store->elements : &store->tree, event);
    }
    event = new_event(store, item);
    event->create_revision = (int64_t)kv_item_number(item, 1);
    event->drops = (flags & KV_ARCHIVED_DROPS) != 0;
    event->older = older;
    kv_loader_take_marks(&loader->archive_marks, &store->past.archive.events, event->mod_revision);
    kv_archive_add(&store->past.archive, event);
    return 0;
}

int kv_loader_past(struct kv_machine_loader *loader,
                   const struct kv_item *item,
                   struct kv_error *ret_error)
{
    if (item->kind == KV_ITEM_DELETIONS) {
        return load_deletions(loader, item, ret_error);
    }
    if (item->kind != KV_ITEM_MARKS &&
        kv_machine_version(loader->machine) < KV_SHORT_HISTORY_VERSION) {
        return corrupt(loader, ret_error, "its machine version has no such item");
    }
    switch (item->kind) {
    case KV_ITEM_PAST:
        return load_past(loader, item, ret_error);
    case KV_ITEM_ZONE:
        return load_zone(loader, item, ret_error);
    case KV_ITEM_QUIET:
        return load_quiet(loader, item, ret_error);
    case KV_ITEM_PATTERN:
        return load_pattern(loader, item, ret_error);
    case KV_ITEM_DROPPED:
        return load_dropped(loader, item, ret_error);
    case KV_ITEM_ARCHIVED:
        return load_archived(loader, item, ret_error);
    default:
        return load_marks(loader, item, ret_error);
    }
}

int kv_loader_finish_past(struct kv_machine_loader *loader, struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const struct kv_loader_marks *marks = &loader->marks;
    const int64_t last =
        marks->n > 0 ? marks->all[marks->n - 1].revision : store->history.oldest_revision;

    kv_loader_take_marks(&loader->marks, &store->history, INT64_MAX);
    kv_loader_take_marks(&loader->archive_marks, &store->past.archive.events, INT64_MAX);
    if (last != store->revision) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the snapshot is damaged: its marks end at revision %" PRId64
                            ", its state is of %" PRId64,
                            last,
                            store->revision);
    }
    if (store->past.archive.events.new_bytes > 0) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the snapshot is damaged: it has archived events without a mark");
    }
    /* Without zones, the setting is taken up as if it had just been turned on. */
    store->past.has_classes = loader->has_zones;
    kv_retention_follow_setting(loader->machine);
    return 0;
}
