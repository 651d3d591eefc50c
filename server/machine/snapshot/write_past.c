/* The items of a view's marks, holds, zones, patterns and archive. */
#include "common/math/min_max.h"
#include "server/machine/snapshot/write_internal.h"
#include "server/machine/state/retention.h"

#include <stdlib.h>

static bool copy_log(const struct kv_machine_history *history, struct kv_view_log *ret_log)
{
    *ret_log =
        (struct kv_view_log){.oldest_unix_ms = history->oldest_unix_ms,
                             .marks = malloc((history->n_marks + 1) * sizeof *ret_log->marks),
                             .n_marks = history->n_marks};
    if (ret_log->marks) {
        kv_history_copy_marks(history, ret_log->marks);
    }
    return ret_log->marks != NULL;
}

int kv_view_past_init(struct kv_view_past *past, const struct kv_store *store)
{
    const struct kv_machine_history *archived = &store->past.archive.events;

    past->quiet = store->past.quiet;
    past->holds = store->past.holds;
    past->lasting = store->past.lasting;
    past->undated_until_ms = store->past.undated_until_ms;
    if (kv_archive_is_used(&store->past.archive)) {
        past->oldest_revision = archived->oldest_revision;
        past->base_revision = archived->base_revision;
        kv_history_read_after(archived, archived->base_revision, &past->events);
        if (!copy_log(archived, &past->archive)) {
            return KV_NO_MEMORY;
        }
    }
    return copy_log(&store->history, &past->history) &&
                   kv_patterns_copy(&store->past.patterns, &past->patterns) == 0
               ? kv_zones_copy(&store->past.zones, &past->zones)
               : KV_NO_MEMORY;
}

void kv_view_past_deinit(struct kv_view_past *past)
{
    free(past->history.marks);
    free(past->archive.marks);
    kv_zones_deinit(&past->zones);
    kv_patterns_deinit(&past->patterns);
}

static bool has_past(const struct kv_machine_view *view)
{
    return view->version >= KV_SHORT_HISTORY_VERSION;
}

/* view->at counts the items. */
bool kv_view_marks_item(const struct kv_machine_view *view, struct item *item)
{
    const bool is_archive = view->step == STEP_ARCHIVE_MARKS;
    const struct kv_view_log *log = is_archive ? &view->past.archive : &view->past.history;
    const size_t size = has_past(view) ? KV_ITEM_DATED_MARK_BYTES : KV_ITEM_MARK_BYTES;
    const size_t first = kv_min_size(view->at * KV_ITEM_MARKS_MAX, log->n_marks);
    const size_t n = kv_min_size(log->n_marks - first, KV_ITEM_MARKS_MAX);

    for (size_t i = 0; i < n; i++) {
        const struct kv_history_mark *mark = &log->marks[first + i];

        kv_put_u64(item->marks + i * size, (uint64_t)mark->revision);
        kv_put_u64(item->marks + i * size + 8, (uint64_t)mark->time_ms);
        if (has_past(view)) {
            kv_put_u64(item->marks + i * size + 16, (uint64_t)mark->unix_ms);
        }
    }
    item->kind = is_archive ? KV_ITEM_ARCHIVE_MARKS : KV_ITEM_MARKS;
    item->type = has_past(view) ? KV_ITEM_DATED : 0;
    item->value = kv_slice_of(item->marks, n * size);
    return n > 0;
}

bool kv_view_past_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_view_past *past = &view->past;

    _Static_assert((size_t)KV_HOLD_SLOTS * KV_ITEM_HOLD_BYTES <= sizeof item->marks, "they fit");
    item->kind = KV_ITEM_PAST;
    put_fixed(item, (uint64_t)past->undated_until_ms);
    put_fixed(item, (uint64_t)past->history.oldest_unix_ms);
    put_fixed(item, (uint64_t)past->oldest_revision);
    put_fixed(item, (uint64_t)past->base_revision);
    put_fixed(item, (uint64_t)past->archive.oldest_unix_ms);
    for (size_t i = 0; i < KV_HOLD_SLOTS; i++) {
        kv_put_u64(item->marks + i * KV_ITEM_HOLD_BYTES, (uint64_t)past->holds.slots[i].until_ms);
        kv_put_u64(item->marks + i * KV_ITEM_HOLD_BYTES + 8,
                   (uint64_t)past->holds.slots[i].revision);
    }
    item->value = kv_slice_of(item->marks, (size_t)KV_HOLD_SLOTS * KV_ITEM_HOLD_BYTES);
    return view->at == 0 && has_past(view);
}

bool kv_view_zone_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_zone *zone;

    if (!has_past(view) || view->at == view->past.zones.n) {
        return false;
    }
    zone = &view->past.zones.all[view->at];
    item->kind = KV_ITEM_ZONE;
    item->type = zone->is_open ? KV_ITEM_OPEN : 0;
    item->key = kv_slice_of(zone->start, zone->size);
    put_fixed(item, (uint64_t)zone->revision);
    return true;
}

bool kv_view_quiet_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_view_past *past = &view->past;

    _Static_assert((size_t)KV_LASTING_HOLDS_MAX * KV_ITEM_LASTING_HOLD_BYTES <= sizeof item->marks,
                   "they fit");
    item->kind = KV_ITEM_QUIET;
    put_fixed(item, (uint64_t)past->patterns.revision);
    put_fixed(item, past->patterns.has_news);
    put_fixed(item, past->quiet.measured_bytes);
    put_fixed(item, past->quiet.new_bytes);
    put_fixed(item, (uint64_t)past->quiet.waits_until_ms);
    for (size_t i = 0; i < past->lasting.n; i++) {
        uint8_t *p = item->marks + i * KV_ITEM_LASTING_HOLD_BYTES;

        kv_put_u64(p, (uint64_t)past->lasting.all[i].until_ms);
        kv_put_u64(p + 8, (uint64_t)past->lasting.all[i].first);
        kv_put_u64(p + 16, (uint64_t)past->lasting.all[i].last);
    }
    item->value = kv_slice_of(item->marks, past->lasting.n * KV_ITEM_LASTING_HOLD_BYTES);
    /* The revision is 0 in a view without the past. */
    return view->at == 0 && view->version >= KV_SINCE_QUIET_HISTORY &&
           kv_patterns_are_used(&past->patterns) && past->patterns.revision != 0;
}

bool kv_view_pattern_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_pattern *pattern;

    if (view->at == view->past.patterns.n) {
        return false;
    }
    pattern = &view->past.patterns.all[view->at];
    item->kind = KV_ITEM_PATTERN;
    item->type = pattern->state;
    item->key = kv_pattern_prefix(pattern);
    put_fixed(item, (uint64_t)pattern->revision);
    put_fixed(item, pattern->bytes);
    put_fixed(item, pattern->style);
    return true;
}

bool kv_view_dropped_item(struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *event;

    while ((event = kv_history_reader_peek(&view->past.next, NULL)) && !event->drops) {
        kv_history_reader_next(&view->past.next);
    }
    if (!event) {
        return false;
    }
    item->kind = KV_ITEM_DROPPED;
    item->type = event->older->type;
    put_fixed(item, kv_record_large(event->older).id);
    return true;
}

/* The elements of a collection that a short event has ended may be freed, so they do not count. */
static bool is_kept(const struct kv_machine_view *view, const struct kv_record *event)
{
    const struct kv_record *newest;

    if (!event->tombstone || event->superseded ||
        (event->is_element && !kv_view_has_collection(view, kv_get_u64_be(event->bytes)))) {
        return false;
    }
    newest = kv_tree_find(event->is_element ? &view->elements.view : &view->pin.view,
                          kv_record_key(event));
    return newest && newest->mod_revision == event->mod_revision;
}

bool kv_view_archived_item(struct kv_machine_view *view, struct item *item)
{
    const struct kv_record *event = kv_history_reader_peek(&view->past.next, NULL);
    const struct kv_record *older = event ? event->older : NULL;

    if (!event) {
        return false;
    }
    item->kind = KV_ITEM_ARCHIVED;
    item->key = kv_record_key(event);
    if (older) {
        item->type = (uint8_t)(older->type | (older->is_large ? KV_ITEM_IS_LARGE : 0));
        kv_view_set_value(item, older);
    }
    put_fixed(item, (uint64_t)event->mod_revision);
    put_fixed(item, kv_archived_offset(event));
    put_fixed(item,
              (uint64_t)(event->type | (event->is_element ? KV_ARCHIVED_ELEMENT : 0) |
                         (event->tombstone ? KV_ARCHIVED_TOMBSTONE : 0) |
                         (event->drops ? KV_ARCHIVED_DROPS : 0) |
                         (kv_record_has_expired(event) ? KV_ARCHIVED_EXPIRED : 0) |
                         (event->superseded ? KV_ARCHIVED_SUPERSEDED : 0) |
                         (event->is_short ? KV_ARCHIVED_SHORT : 0) |
                         (is_kept(view, event) ? KV_ARCHIVED_KEPT : 0)));
    put_fixed(item, older ? (uint64_t)older->mod_revision : 0);
    put_fixed(item, older ? (uint64_t)older->create_revision : 0);
    put_fixed(item, older && !older->is_element ? (uint64_t)older->version : 0);
    return true;
}
