/* History: what changed, in revision order, and how much of it is kept. An event is the record that
 * a change made: its kind (set or deleted), key, revision and, by `older`, what it replaced. What
 * watches tell is made of them (events.h).
 *
 * Two things that must not be mixed (docs/internals/history/log.md, M9 to M11):
 * - What is kept, and its size, is a function of the log alone: the events after the base
 *   revision. Moving the oldest readable revision takes events out of the count at once.
 * - Memory follows in bounded steps, when nothing pinned sees it. How far it has come is nobody's
 *   concern: a node restored from a snapshot holds none of it. */
#ifndef KV_MACHINE_HISTORY_H
#define KV_MACHINE_HISTORY_H

#include "server/machine/store/pack/series.h"
#include "server/machine/store/tree/tree.h"

struct kv_history_chunk;

/* Which revision was the newest at which time, and what the events since the mark before cost. */
struct kv_history_mark {
    int64_t revision;
    int64_t time_ms; /* cluster time of its first entry */
    int64_t unix_ms; /* of its last entry; 0: unknown */
    uint64_t bytes;
    uint64_t short_bytes; /* of these */
    uint64_t versions;
    bool has_quiet; /* not of the state; see struct kv_past */
};

struct kv_machine_history {
    struct kv_tree *keys, *elements; /* they own the records */
    /* Events whose memory is there. */
    struct kv_history_chunk *first; /* oldest events */
    struct kv_history_chunk *last;
    size_t first_at; /* position of the oldest event in its chunk */
    /* The chunks once more, to find an event by its sequence: the number that it has among all that
     * were ever noted here. A ring. */
    struct kv_history_chunk **chunks;
    size_t chunks_capacity;
    size_t chunks_first;
    size_t n_chunks;
    size_t n_packed;     /* the first ones */
    uint64_t n_released; /* records that packing has left to the trees, ever */
    unsigned chunk_bits; /* of the number of events in a chunk; tests lower it before the first */
    uint64_t first_sequence; /* of the first chunk's first place */
    uint64_t n_events;
    uint64_t n_noted;                   /* since memory was last given back */
    uint64_t key_writes, key_deletions; /* applied here, for metrics; not of the state */
    /* What counts. */
    int64_t oldest_revision; /* that can be read */
    /* The events up to this revision are gone. It is the oldest, or from machine version 10 on as
     * a rule the one before: clients watch from the revision that they have read. */
    int64_t base_revision;
    uint64_t oldest_bytes; /* of the oldest revision's events, if they are kept; not in `bytes` */
    uint64_t bytes; /* of the events behind it: by content, with what they replaced, tombstones */
    uint64_t versions;  /* values that they replaced */
    uint64_t new_bytes; /* of these, those behind the newest mark */
    uint64_t new_versions;
    uint64_t short_bytes, oldest_short_bytes, new_short_bytes; /* the parts of short events */
    int64_t oldest_unix_ms;        /* the oldest revision was made by then; 0: unknown */
    int64_t entry_unix_ms;         /* the date of the revisions after the newest mark; 0: unknown */
    bool is_archive;               /* past/archive.h */
    bool has_new_quiet;            /* has_quiet of the events behind the newest mark */
    struct kv_history_mark *marks; /* ring */
    size_t marks_capacity;
    size_t marks_first;
    size_t n_marks;
    size_t marks_max; /* at least 2; tests lower it */
};

void kv_history_init(struct kv_machine_history *history,
                     struct kv_tree *keys,
                     struct kv_tree *elements);
/* Begins an empty log with the oldest revision and the options of another. */
void kv_history_init_like(struct kv_machine_history *history,
                          const struct kv_machine_history *other);
/* Returns what the event costs in the archive. `older` may be NULL. */
uint64_t kv_archived_cost(const struct kv_record *record, const struct kv_record *older);
/* Records belong to the tree; only the bookkeeping goes. */
void kv_history_deinit(struct kv_machine_history *history);
/* Notes a change; record->older, if any, is now superseded. A KV_RECORD_NAME becomes history's. */
void kv_history_note(struct kv_machine_history *history, struct kv_record *record);
/* At the end of an entry that changed something: `revision` is the newest, at this time. */
void kv_history_mark(struct kv_machine_history *history, int64_t revision, int64_t time_ms);
/* Adds a mark with this revision and these times, for the events since the newest one. */
void kv_history_add_mark(struct kv_machine_history *history, const struct kv_history_mark *mark);
/* Returns the oldest mark, or NULL. */
const struct kv_history_mark *kv_history_first_mark(const struct kv_machine_history *history);
/* Returns the Unix time of a revision after the oldest one, or 0. */
int64_t kv_history_date_of(const struct kv_machine_history *history, int64_t revision);
/* Returns the revision of the newest mark that began before a cluster time, or the oldest one. */
int64_t kv_history_revision_before(const struct kv_machine_history *history, int64_t time_ms);
/* Finds the newest mark that ended by a Unix time; the oldest revision counts as one. A mark
 * without a date ended by undated_ms. False: there is none, and *ret_mark is the oldest revision.
 */
bool kv_history_mark_by(const struct kv_machine_history *history,
                        int64_t unix_ms,
                        int64_t undated_ms,
                        struct kv_history_mark *ret_mark);
/* Moves the oldest revision forward to this one, which is none of the future. Without keeps_oldest
 * its events go, also if it is the oldest already. */
void kv_history_compact(struct kv_machine_history *history, int64_t revision, bool keeps_oldest);
/* Returns the lowest revision from which on all events are kept. */
int64_t kv_history_oldest_start(const struct kv_machine_history *history);
/* Returns the revision of the oldest event whose memory is there, or INT64_MAX. */
int64_t kv_history_first_revision(const struct kv_machine_history *history);
/* Tells whether there is an event that no read can see any more. */
bool kv_history_has_dead(const struct kv_machine_history *history);
/* Takes out the oldest event. Returns its record or series; NULL: it has nothing to free. */
struct kv_record *kv_history_take_dead(struct kv_machine_history *history);

/* Packing, while no pin is held and no command runs. The last chunk is never packed. */
static inline bool kv_history_can_pack(const struct kv_machine_history *history)
{
    return history->n_packed + 1 < history->n_chunks;
}
/* Packs one chunk, and returns the work. */
size_t kv_history_pack(struct kv_machine_history *history);
/* Returns the revision of the first event that is neither packed nor gone, or INT64_MAX. */
int64_t kv_history_packed_revision(const struct kv_machine_history *history);
/* Returns false only if no event points to the record. */
bool kv_history_may_point_to(const struct kv_machine_history *history,
                             const struct kv_record *record);
/* Returns where history points to the event's record, or to the series that it begins; else NULL.
 * A packed chunk may give these links at its last events instead.
 * At the first event of a chunk, it moves the chunk as kv_slabs_move() does. */
struct kv_record **kv_history_move(struct kv_machine_history *history, uint64_t sequence);
/* Returns where history points to the record. NULL: it is not among the last few of its revision.
 */
struct kv_record **kv_history_link_to(const struct kv_machine_history *history,
                                      const struct kv_record *record);

/* The sequence of the oldest event whose memory is there. */
uint64_t kv_history_first_sequence(const struct kv_machine_history *history);
/* The sequence that the next event gets. */
uint64_t kv_history_end_sequence(const struct kv_machine_history *history);
/* May return a copy. */
struct kv_record *kv_history_at(const struct kv_machine_history *history, uint64_t sequence);
/* As kv_history_at(), but searches no tree: of a record that replaced nothing it may return a
 * KV_RECORD_NAME. That has the key, mod_revision, is_element, is_large, is_short and superseded. */
struct kv_record *kv_history_peek(const struct kv_machine_history *history, uint64_t sequence);
int64_t kv_history_revision_at(const struct kv_machine_history *history, uint64_t sequence);
/* Returns the whole record of an event, from the tree of its kind. */
struct kv_record *kv_history_resolve(const struct kv_tree *tree, struct kv_record *event);
/* The first one of the revision or a later one. */
uint64_t kv_history_find(const struct kv_machine_history *history, int64_t revision);

/* Where the log of events was, to go back there. */
struct kv_history_point {
    struct kv_history_chunk *last;
    size_t last_n;
    uint64_t n_events, n_noted, key_writes, key_deletions;
    uint64_t bytes, versions, new_bytes, new_versions, short_bytes, new_short_bytes;
};
void kv_history_save(const struct kv_machine_history *history, struct kv_history_point *ret_point);
/* Forgets what was noted since, after it gave each to fn, newest first. No mark was made, and no
 * event taken, in between. */
void kv_history_undo(struct kv_machine_history *history,
                     const struct kv_history_point *point,
                     void (*fn)(void *arg, struct kv_record *record),
                     void *arg);
/* Copies the n_marks marks, oldest first. */
void kv_history_copy_marks(const struct kv_machine_history *history, struct kv_history_mark *marks);

/* Walks the events that there are now, while a pin is held also on another thread. */
struct kv_history_reader {
    const struct kv_history_chunk *chunk;
    size_t chunk_events;
    size_t at;
    uint64_t left;
};
void kv_history_read(const struct kv_machine_history *history,
                     struct kv_history_reader *ret_reader);
/* The same for the events after a revision that can be read. Uses only first, first_at,
 * chunk_bits and n_events: so a copy of these works, too, while a pin is held. */
void kv_history_read_after(const struct kv_machine_history *history,
                           int64_t revision,
                           struct kv_history_reader *ret_reader);
/* As kv_history_peek(). NULL: behind the last. */
struct kv_record *kv_history_reader_peek(const struct kv_history_reader *reader,
                                         struct kv_copies *copies);
void kv_history_reader_next(struct kv_history_reader *reader);

/* Asserts M9 and M10. `revision` is the newest that it may have. */
void kv_history_check_invariants(const struct kv_machine_history *history, int64_t revision);

#endif
