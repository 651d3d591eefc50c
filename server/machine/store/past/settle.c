/* Brings the archive in line with changed patterns (docs/internals/history/classes.md). */
#include "common/fiber.h"
#include "common/reached.h"
#include "server/machine/store/elements_index.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/store.h"

#include <stdlib.h>

/* Tells whether a large collection left its key with this event, and may lose history under the
 * new key. That is the key of a rename's next event. A swap does not tell it. */
static bool
is_lossy_departure(struct kv_store *store, const struct kv_machine_history *log, uint64_t at)
{
    const struct kv_record *event = kv_history_peek(log, at), *next;
    const struct kv_record *older = kv_record_older(event, &store->copies);

    if (!older || !older->is_large || event->drops || event->is_element) {
        return false;
    }
    /* An archived event has no value, and a swap was stamped before it was archived. */
    if (!event->tombstone) {
        return !log->is_archive && !kv_record_has_same_collection(older, event);
    }
    next = at + 1 < kv_history_end_sequence(log) ? kv_history_peek(log, at + 1) : NULL;
    return !next || next->mod_revision != event->mod_revision ||
           (log->is_archive && kv_archived_offset(next) != kv_archived_offset(event) + 1) ||
           kv_patterns_have(&store->past.patterns, kv_record_key(next), next->mod_revision);
}

/* The newest first: the new key of a collection may have been stamped for a later departure. */
static void stamp_departures(struct kv_store *store, const struct kv_machine_history *log)
{
    const uint64_t first = kv_history_find(log, log->base_revision + 1);
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_patterns *patterns = &store->past.patterns;

    for (uint64_t at = kv_history_find(log, store->past.departed_revision + 1); at-- > first;) {
        if (is_lossy_departure(store, log, at)) {
            const struct kv_record *event = kv_history_peek(log, at);
            const struct kv_slice key = kv_record_key(event);

            if (!kv_patterns_have(patterns, key, event->mod_revision)) {
                KV_REACHED("departure-stamped");
                kv_patterns_stamp(patterns, key, event->mod_revision, store->history.base_revision);
            }
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
}

/* Moves the events that stay to a new log, because pins may read the former one. */
static void prune(struct kv_store *store)
{
    struct kv_machine_history *events = &store->past.archive.events;
    struct kv_machine_history former = *events;
    struct kv_history_mark *marks = kv_machine_alloc((former.n_marks + 1) * sizeof *marks);
    const size_t copies = kv_copies_mark(&store->copies);
    struct kv_archive_filter filter = {0};

    KV_REACHED("archive-pruned");
    kv_history_copy_marks(&former, marks);
    kv_history_init_like(events, &former);
    for (size_t i = 0; i <= former.n_marks; i++) {
        const int64_t last = i < former.n_marks ? marks[i].revision : INT64_MAX - 1;

        while (kv_history_first_revision(&former) <= last) {
            if (kv_archive_takes(store, &former, kv_history_first_sequence(&former), &filter)) {
                kv_history_note(events, kv_history_take_dead(&former));
            } else {
                kv_store_reclaim_archived(store, kv_history_take_dead(&former));
            }
            kv_copies_rewind(&store->copies, copies);
            kv_fiber_step();
        }
        if (events->new_bytes > 0) {
            kv_history_add_mark(events, &marks[i]);
        }
    }
    kv_history_deinit(&former);
    free(marks);
    kv_elements_index_free(store->elements_index);
    store->elements_index = NULL;
}

void kv_archive_settle(struct kv_store *store, bool prunes)
{
    struct kv_patterns *patterns = &store->past.patterns;

    /* A stamp may join patterns, which is news again. */
    while (patterns->has_news) {
        patterns->has_news = false;
        prunes = kv_patterns_activate(patterns) || prunes;
        stamp_departures(store, &store->history);
        stamp_departures(store, &store->past.archive.events);
    }
    if (prunes && kv_store_quiet_bytes(store) > 0) {
        /* P4 */
        kv_store_reclaim_events(store);
        prune(store);
    }
}
