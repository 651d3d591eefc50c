/* The archive: the long and the quiet events that have left the store's history
 * (docs/internals/history/classes.md).
 *
 * It is a second log of events. An archived event is a record with the key, revision and flags of
 * the original, but no value. Its `older` is a copy of the live version that it replaced, or NULL.
 * Its create_revision is its offset among all events of its revision. A tree finds the events of a
 * key.
 *
 * While the archive is in use, it has all long events after its own base revision, up to the oldest
 * revision of the store's history. That is then also the base revision there. It has the short
 * events of quiet keys too (patterns.h), with is_short set. */
#ifndef KV_MACHINE_ARCHIVE_H
#define KV_MACHINE_ARCHIVE_H

#include "server/machine/store/history.h"

struct kv_store;

/* The oldest and base revision of an archive that is not in use. */
#define KV_ARCHIVE_UNUSED (INT64_MAX - 1)

struct kv_archive {
    struct kv_machine_history events;
    struct kv_tree index; /* owns all records */
};

static inline bool kv_archive_is_used(const struct kv_archive *archive)
{
    return archive->events.base_revision != KV_ARCHIVE_UNUSED;
}

static inline uint64_t kv_archived_offset(const struct kv_record *event)
{
    return (uint64_t)event->create_revision;
}

void kv_archive_init(struct kv_archive *archive, struct kv_slabs *slabs, struct kv_copies *copies);
void kv_archive_deinit(struct kv_archive *archive);

/* --- changing --- */
/* What kv_archive_takes() knows of the revision that a walk is in. Zero-initialise. */
struct kv_archive_filter {
    int64_t revision;
    bool has_quiet_key;
};
/* Tells whether the event with this sequence belongs into the archive. Short elements do if their
 * revision has an event of a quiet key. The events are asked for in their order. */
bool kv_archive_takes(struct kv_store *store,
                      const struct kv_machine_history *log,
                      uint64_t sequence,
                      struct kv_archive_filter *filter);
/* Makes the chosen patterns active, and removes their events. With `prunes` it removes the events
 * of busy keys in any case. No savepoint is open (settle.c). */
void kv_archive_settle(struct kv_store *store, bool prunes);
/* Settles, and moves the oldest revision of the store's history over its first mark, if it has one.
 * The events up to there are archived. Returns the work: about the number of copies. */
uint64_t kv_archive_advance(struct kv_store *store);
/* Takes an event, which is the newest one, and its `older`. */
void kv_archive_add(struct kv_archive *archive, struct kv_record *event);
/* Forgets all events. The store's history has lost those of its former oldest revision. */
void kv_archive_abandon(struct kv_archive *archive);
/* Frees an event that kv_history_take_dead() has given, as soon as no pin sees it. */
void kv_archive_retire(struct kv_archive *archive, struct kv_record *event);
/* Moves a record of the index, its event and the copy, as kv_record_move() does. */
struct kv_record *kv_archive_move(struct kv_archive *archive, struct kv_record *entry);

/* --- reading: `record` names a key or an element --- */
/* Returns its first event after the revision, or NULL. */
const struct kv_record *
kv_archive_next(const struct kv_archive *archive, const struct kv_record *record, int64_t revision);
/* Returns its last event up to the revision, or NULL. */
const struct kv_record *
kv_archive_last(const struct kv_archive *archive, const struct kv_record *record, int64_t revision);
/* Tells whether it has a short event in the record's revision. */
bool kv_archive_has_short(const struct kv_archive *archive, const struct kv_record *record);
/* Returns the sequence of the first event at or after this offset of the revision. */
uint64_t kv_archive_find(const struct kv_archive *archive, int64_t revision, uint64_t offset);

void kv_archive_check_invariants(const struct kv_store *store);

#endif
