/* History: what changed, in revision order, and how much of it is kept. An event is the record that
 * a change made: its kind (set or deleted), key, revision and, by `older`, what it replaced. What
 * watches tell is made of them (events.h).
 *
 * Two things that must not be mixed (docs/internals/machine.md, M9 to M11):
 * - What is kept, and its size, is a function of the log alone: the events after the base
 *   revision. Moving the oldest readable revision takes events out of the count at once.
 * - Memory follows in bounded steps, when nothing pinned sees it. How far it has come is nobody's
 *   concern: a node restored from a snapshot holds none of it. */
#ifndef KV_MACHINE_HISTORY_H
#define KV_MACHINE_HISTORY_H

#include "server/machine/store/tree/tree.h"

struct kv_history_chunk;

/* Which revision was the newest at which time, and what the events since the mark before cost. */
struct kv_history_mark {
    int64_t revision;
    int64_t time_ms;
    uint64_t bytes;
    uint64_t versions;
};

struct kv_machine_history {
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
    struct kv_history_mark *marks; /* ring */
    size_t marks_capacity;
    size_t marks_first;
    size_t n_marks;
    size_t marks_max; /* at least 2; tests lower it */
};

struct kv_history_limits {
    int64_t now_ms; /* cluster time */
    uint64_t age_ms;
    uint64_t bytes;
    bool keeps_oldest; /* the events of the oldest revision stay */
};

void kv_history_init(struct kv_machine_history *history);
/* Records belong to the tree; only the bookkeeping goes. */
void kv_history_deinit(struct kv_machine_history *history);
/* Notes a change; record->older, if any, is now superseded. */
void kv_history_note(struct kv_machine_history *history, struct kv_record *record);
/* At the end of an entry that changed something: `revision` is the newest, at this time. */
void kv_history_mark(struct kv_machine_history *history, int64_t revision, int64_t time_ms);
/* As kv_history_mark() when a state is restored: the mark is taken as it is. */
void kv_history_restore_mark(struct kv_machine_history *history, int64_t revision, int64_t time_ms);
/* Moves the oldest revision as the limits demand. */
void kv_history_trim(struct kv_machine_history *history, const struct kv_history_limits *limits);
/* Moves the oldest revision forward to this one, which is none of the future. Without keeps_oldest
 * its events go, also if it is the oldest already. */
void kv_history_compact(struct kv_machine_history *history, int64_t revision, bool keeps_oldest);
/* Returns the lowest revision from which on all events are kept. */
int64_t kv_history_oldest_start(const struct kv_machine_history *history);
/* Takes out the oldest event that no read can see any more; NULL: there is none. Its chunk goes to
 * the tree, which frees it behind all pins. */
struct kv_record *kv_history_take_dead(struct kv_machine_history *history, struct kv_tree *tree);

/* The sequence of the oldest event whose memory is there. */
uint64_t kv_history_first_sequence(const struct kv_machine_history *history);
/* The sequence that the next event gets. */
uint64_t kv_history_end_sequence(const struct kv_machine_history *history);
struct kv_record *kv_history_at(const struct kv_machine_history *history, uint64_t sequence);
/* Notes that the event's record has moved. No pin may be held. */
void kv_history_replace(struct kv_machine_history *history,
                        uint64_t sequence,
                        struct kv_record *record);
/* The first one of the revision or a later one. */
uint64_t kv_history_find(const struct kv_machine_history *history, int64_t revision);

/* Where the log of events was, to go back there. */
struct kv_history_point {
    struct kv_history_chunk *last;
    size_t last_n;
    uint64_t n_events, n_noted, key_writes, key_deletions;
    uint64_t bytes, versions, new_bytes, new_versions;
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
    size_t at;
    uint64_t left;
};
void kv_history_read(const struct kv_machine_history *history,
                     struct kv_history_reader *ret_reader);
/* The same for the events after a revision that can be read. Uses only first, first_at and
 * n_events: so a copy of these works, too, while a pin is held. */
void kv_history_read_after(const struct kv_machine_history *history,
                           int64_t revision,
                           struct kv_history_reader *ret_reader);
/* NULL: behind the last. */
const struct kv_record *kv_history_reader_get(const struct kv_history_reader *reader);
void kv_history_reader_next(struct kv_history_reader *reader);

/* Asserts M9 and M10. */
void kv_history_check_invariants(const struct kv_machine_history *history, int64_t revision);

#endif
