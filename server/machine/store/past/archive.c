#include "server/machine/store/past/archive.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/xxh3.h"
#include "common/reached.h"
#include "server/machine/store/store.h"

#include <string.h>

/* An entry of the index has a key of three numbers, big endian: a hash of the event's key, its
 * revision and its offset. Its `older` is the event, its create_revision the sequence that the
 * event had when it was last moved. */
enum { ENTRY_KEY_BYTES = 24 };
enum { COPIED_BYTES_PER_WORK = 1024 };

void kv_archive_init(struct kv_archive *archive, struct kv_slabs *slabs, struct kv_copies *copies)
{
    kv_tree_init(&archive->index, slabs, copies);
    kv_history_init(&archive->events, &archive->index, &archive->index);
    archive->events.is_archive = true;
    kv_archive_abandon(archive);
}

void kv_archive_deinit(struct kv_archive *archive)
{
    kv_history_deinit(&archive->events);
    kv_tree_deinit(&archive->index);
}

static uint64_t hash_of(const struct kv_record *record)
{
    return kv_xxh3_seeded(record->bytes, kv_record_key_size(record), record->is_element);
}

static struct kv_slice
entry_key(uint8_t key[ENTRY_KEY_BYTES], uint64_t hash, int64_t revision, uint64_t offset)
{
    kv_put_u64_be(key, hash);
    kv_put_u64_be(key + 8, (uint64_t)revision);
    kv_put_u64_be(key + 16, offset);
    return kv_slice_of(key, ENTRY_KEY_BYTES);
}

static struct kv_slice key_of_event(uint8_t key[ENTRY_KEY_BYTES], const struct kv_record *event)
{
    return entry_key(key, hash_of(event), event->mod_revision, kv_archived_offset(event));
}

/* ---------------------------------------------------------------- changing */

void kv_archive_add(struct kv_archive *archive, struct kv_record *event)
{
    uint8_t key[ENTRY_KEY_BYTES];
    struct kv_record *entry = kv_record_new(archive->index.slabs, key_of_event(key, event), 0);
    const struct kv_record *former;

    entry->older = event;
    entry->create_revision = (int64_t)kv_history_end_sequence(&archive->events);
    former = kv_tree_put(&archive->index, entry);
    KV_ASSERT(!former);
    kv_history_note(&archive->events, event);
}

/* Returns the work. */
static uint64_t archive_event(struct kv_store *store,
                              const struct kv_record *record,
                              const struct kv_record *older,
                              uint64_t offset)
{
    struct kv_record *event = kv_record_new(&store->slabs, kv_record_key(record), 0);
    const size_t size = older && !older->tombstone ? kv_record_size(older) : 0;

    event->mod_revision = record->mod_revision;
    event->create_revision = (int64_t)offset;
    event->superseded = record->superseded;
    event->is_element = record->is_element;
    event->is_short = kv_event_is_short(record, older);
    event->tombstone = record->tombstone;
    event->drops = record->drops;
    event->expired = kv_record_has_expired(record);
    if (record->tombstone) {
        event->type = record->type;
    }
    if (size > 0) {
        event->older = memcpy(kv_slabs_alloc(&store->slabs, size), older, size);
        event->older->older = NULL;
    }
    kv_archive_add(&store->past.archive, event);
    return 1 + size / COPIED_BYTES_PER_WORK;
}

static bool
has_quiet_key(struct kv_store *store, const struct kv_machine_history *log, uint64_t sequence)
{
    const uint64_t end = kv_history_end_sequence(log);
    const int64_t revision = kv_history_revision_at(log, sequence);
    const size_t mark = kv_copies_mark(&store->copies);
    bool has = false;

    for (; !has && sequence < end && kv_history_revision_at(log, sequence) == revision;
         sequence++) {
        const struct kv_record *record = kv_history_peek(log, sequence);

        has = !record->is_element &&
              kv_past_is_quiet(&store->past, record, kv_record_older(record, &store->copies));
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    return has;
}

bool kv_archive_takes(struct kv_store *store,
                      const struct kv_machine_history *log,
                      uint64_t sequence,
                      struct kv_archive_filter *filter)
{
    const struct kv_record *record = kv_history_peek(log, sequence);
    const int64_t revision = record->mod_revision;

    if (!record->is_short) {
        return true;
    }
    if (record->is_element) {
        if (filter->revision != revision) {
            *filter = (struct kv_archive_filter){revision, has_quiet_key(store, log, sequence)};
        }
        return filter->has_quiet_key;
    }
    if (!kv_event_is_short(record, kv_record_older(record, &store->copies))) {
        return true;
    }
    if (kv_patterns_have(&store->past.patterns, kv_record_key(record), revision)) {
        return false;
    }
    *filter = (struct kv_archive_filter){revision, true};
    return true;
}

/* Archives the events after the base revision, up to this one. Returns the work. */
static uint64_t archive_events(struct kv_store *store, int64_t to_revision)
{
    const struct kv_machine_history *history = &store->history;
    const uint64_t end = kv_history_find(history, to_revision + 1);
    const size_t mark = kv_copies_mark(&store->copies);
    struct kv_archive_filter filter = {0};
    uint64_t work = 0, offset = 0;
    int64_t revision = 0;

    KV_REACHED("history-archived");
    for (uint64_t at = kv_history_find(history, history->base_revision + 1); at < end; at++) {
        const int64_t own = kv_history_revision_at(history, at);
        uint64_t done = 0;

        offset = own == revision ? offset + 1 : 0;
        revision = own;
        if (kv_archive_takes(store, history, at, &filter)) {
            const struct kv_record *record = kv_history_peek(history, at);

            done = archive_event(store, record, kv_record_older(record, &store->copies), offset);
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step_by(1 + done);
        work += done;
    }
    return work;
}

uint64_t kv_archive_advance(struct kv_store *store)
{
    struct kv_machine_history *history = &store->history, *events = &store->past.archive.events;
    const struct kv_history_mark *first = kv_history_first_mark(history);
    const struct kv_history_mark mark =
        first ? *first : (struct kv_history_mark){.revision = history->oldest_revision};
    const bool may_have_quiet = mark.has_quiet || history->oldest_bytes > 0 ||
                                history->base_revision < store->past.unmarked_revision;
    uint64_t work = 0;

    kv_archive_settle(store, false);
    if (!kv_archive_is_used(&store->past.archive)) {
        events->oldest_revision = history->oldest_revision;
        events->base_revision = history->base_revision;
        events->oldest_unix_ms = history->oldest_unix_ms;
    }
    if (mark.bytes > mark.short_bytes || history->oldest_bytes > history->oldest_short_bytes ||
        (may_have_quiet && mark.revision > store->past.patterns.revision)) {
        work = archive_events(store, mark.revision);
    }
    if (events->new_bytes > 0) {
        kv_history_add_mark(events, &mark);
    }
    kv_history_compact(history, mark.revision, false);
    return work;
}

void kv_archive_abandon(struct kv_archive *archive)
{
    kv_history_compact(&archive->events, KV_ARCHIVE_UNUSED, false);
}

void kv_archive_retire(struct kv_archive *archive, struct kv_record *event)
{
    uint8_t key[ENTRY_KEY_BYTES];

    kv_tree_retire_record(&archive->index,
                          kv_tree_remove(&archive->index, key_of_event(key, event)));
    if (event->older) {
        kv_tree_retire_record(&archive->index, event->older);
    }
    kv_tree_retire_record(&archive->index, event);
}

struct kv_record *kv_archive_move(struct kv_archive *archive, struct kv_record *entry)
{
    struct kv_slabs *slabs = archive->index.slabs;
    uint64_t sequence = (uint64_t)entry->create_revision;
    struct kv_record *event = entry->older;

    /* Pruning gives the events new sequences. */
    if (sequence < kv_history_first_sequence(&archive->events) ||
        sequence >= kv_history_end_sequence(&archive->events) ||
        kv_history_peek(&archive->events, sequence) != event) {
        sequence = kv_archive_find(archive, event->mod_revision, kv_archived_offset(event));
        entry->create_revision = (int64_t)sequence;
    }
    event = kv_record_move(slabs, event);
    *kv_history_move(&archive->events, sequence) = event;
    entry->older = event;
    if (event->older) {
        event->older = kv_record_move(slabs, event->older);
    }
    return kv_record_move(slabs, entry);
}

/* ---------------------------------------------------------------- reading */

/* Returns the record's nearest event after the revision, or up to it. */
static const struct kv_record *find_event(const struct kv_archive *archive,
                                          const struct kv_record *record,
                                          int64_t revision,
                                          bool is_after)
{
    const uint64_t hash = hash_of(record);
    uint8_t memory[ENTRY_KEY_BYTES];
    const struct kv_slice key = entry_key(memory, hash, revision + 1, 0);
    struct kv_tree_cursor cursor;

    if (is_after) {
        kv_tree_seek(&archive->index, key, &cursor);
    } else {
        kv_tree_seek_before(&archive->index, key, true, &cursor);
    }
    for (const struct kv_record *entry;
         (entry = kv_tree_cursor_get(&cursor)) && kv_get_u64_be(entry->bytes) == hash;
         is_after ? kv_tree_next(&cursor) : kv_tree_previous(&cursor)) {
        if (kv_record_has_same_key(entry->older, record)) {
            return entry->older;
        }
    }
    return NULL;
}

const struct kv_record *
kv_archive_next(const struct kv_archive *archive, const struct kv_record *record, int64_t revision)
{
    return find_event(archive, record, revision, true);
}

const struct kv_record *
kv_archive_last(const struct kv_archive *archive, const struct kv_record *record, int64_t revision)
{
    return find_event(archive, record, revision, false);
}

KV_APART bool kv_archive_has_short(const struct kv_archive *archive, const struct kv_record *record)
{
    const uint64_t hash = hash_of(record);
    uint8_t memory[ENTRY_KEY_BYTES];
    struct kv_tree_cursor cursor;

    kv_tree_seek_before(
        &archive->index, entry_key(memory, hash, record->mod_revision + 1, 0), true, &cursor);
    for (const struct kv_record *entry;
         (entry = kv_tree_cursor_get(&cursor)) && kv_get_u64_be(entry->bytes) == hash &&
         entry->older->mod_revision == record->mod_revision;
         kv_tree_previous(&cursor)) {
        if (entry->older->is_short && kv_record_has_same_key(entry->older, record)) {
            return true;
        }
    }
    return false;
}

uint64_t kv_archive_find(const struct kv_archive *archive, int64_t revision, uint64_t offset)
{
    uint64_t low = kv_history_find(&archive->events, revision);
    uint64_t high = kv_history_find(&archive->events, revision + 1);

    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;

        if (kv_archived_offset(kv_history_peek(&archive->events, middle)) < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void kv_archive_check_invariants(const struct kv_store *store)
{
    const struct kv_archive *archive = &store->past.archive;
    const struct kv_machine_history *history = &store->history;

    kv_patterns_check_invariants(&store->past.patterns);
    kv_tree_check_invariants(&archive->index);
    KV_ASSERT(kv_tree_count(&archive->index) == archive->events.n_events);
    if (kv_archive_is_used(archive)) {
        KV_ASSERT(history->base_revision == history->oldest_revision);
        kv_history_check_invariants(&archive->events, history->oldest_revision);
    } else {
        KV_ASSERT(archive->events.bytes + archive->events.oldest_bytes == 0);
    }
}
