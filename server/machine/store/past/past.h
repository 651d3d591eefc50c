/* What a store knows of its past beside its history, and which revisions a range can be read at
 * (docs/internals/history/classes.md).
 *
 * The store's history has all events after its oldest revision S. The archive has the long and
 * the quiet ones after its own oldest revision L, up to S. Each range has a floor between the two.
 */
#ifndef KV_MACHINE_PAST_H
#define KV_MACHINE_PAST_H

#include "server/machine/store/past/archive.h"
#include "server/machine/store/past/holds.h"
#include "server/machine/store/past/patterns.h"
#include "server/machine/store/past/zones.h"

struct kv_refusal;

enum { KV_SHORT_HISTORY_BYTES_MIN = 16 << 20 };

/* What tells when the quiet history must be measured, in bytes of the archive. */
struct kv_quiet {
    uint64_t measured_bytes;
    uint64_t new_bytes;     /* written since; an undone command counts too */
    int64_t waits_until_ms; /* for holds of the ranges that were last chosen */
};

struct kv_past {
    bool has_classes; /* the setting short-history is on: new versions may be short */
    struct kv_archive archive;
    struct kv_zones zones;
    struct kv_patterns patterns;
    struct kv_quiet quiet;
    struct kv_holds holds;
    struct kv_lasting_holds lasting;
    int64_t undated_until_ms; /* marks without a date are from before this Unix time */
    uint64_t short_bytes_min; /* the least budget of short events; tests lower it */
    uint64_t work_per_entry;  /* of archiving, besides twice the entry's events; tests lower it */
    /* Not of the state: the lowest revision that reads have needed from open zones since the node
     * has taken it; 0: none. */
    int64_t needed_revision;
    /* Not of the state, and saving walks of the events: after the first revision, a mark without
     * has_quiet has no quiet event. After the second, no large collection has left its key. */
    int64_t unmarked_revision, departed_revision;
    /* Of the running command. */
    uint64_t element_bytes; /* of short elements since the last short event of a key */
    uint64_t deleted_bytes; /* by short events, but not by expiry or eviction */
};

void kv_past_init(struct kv_past *past, struct kv_slabs *slabs, struct kv_copies *copies);
void kv_past_deinit(struct kv_past *past);

/* Tells whether an event of a key is short, and yet belongs into the archive. */
static inline bool kv_past_is_quiet(const struct kv_past *past,
                                    const struct kv_record *record,
                                    const struct kv_record *older)
{
    return kv_event_is_short(record, older) &&
           !kv_patterns_have(&past->patterns, kv_record_key(record), record->mod_revision);
}
/* Begins to use the patterns. The events that the history still has may then be quiet. */
void kv_past_use_patterns(struct kv_store *store);
/* Counts a new short event of a key. */
void kv_past_count_short(struct kv_store *store, const struct kv_record *record);
/* Adds a lasting hold. It also keeps what the plain holds keep now. */
void kv_past_hold(struct kv_store *store, struct kv_lasting_hold hold, int64_t now_ms);

/* Returns the lowest revision at which the span can be read. */
int64_t kv_past_floor(const struct kv_store *store, const struct kv_key_span *span);
/* Returns the revision after which all events of the span are kept: the floor, or the one before.
 */
int64_t kv_past_base(const struct kv_store *store, const struct kv_key_span *span);
/* Tells whether the span has an open zone, so that it may lose events if it is busy. */
bool kv_past_is_open(const struct kv_store *store, const struct kv_key_span *span);
/* Tells whether the next cuts of short history can raise the floor of the span. */
bool kv_past_is_busy(const struct kv_store *store, const struct kv_key_span *span);
/* Notes that a client of this node may go on reading the span at the revision. */
void kv_past_need(struct kv_store *store, const struct kv_key_span *span, int64_t revision);
/* Lowers needed_revision to this one, unless it is 0. */
static inline void kv_past_keep_lowest(struct kv_past *past, int64_t revision)
{
    if (revision != 0 && (past->needed_revision == 0 || revision < past->needed_revision)) {
        past->needed_revision = revision;
    }
}
/* Returns the words that end the message of COMPACTED for a span with this floor. */
const char *kv_past_advice(const struct kv_store *store, int64_t floor);
/* As kv_store_check_revision(), for a read of this span alone. */
int kv_past_check(struct kv_store *store,
                  const struct kv_key_span *span,
                  int64_t revision,
                  struct kv_refusal *refusal) KV_MUST_CHECK;

/* Returns the version before the record's revision, which may be a tombstone. NULL: there is none
 * that a read from the floor on can see. The record is after the floor. */
const struct kv_record *
kv_past_older(struct kv_store *store, const struct kv_record *record, int64_t floor);

/* Returns the Unix time at which a revision was made, or 0. Its event is kept. */
int64_t kv_past_date_of(const struct kv_store *store, int64_t revision);
/* Finds the newest revision that is known to be from before or at a Unix time. False: history does
 * not reach back so far; *ret_mark is then the oldest one. */
bool kv_past_revision_at(const struct kv_store *store,
                         int64_t unix_ms,
                         struct kv_history_mark *ret_mark);

/* As kv_history_compact(), for both classes. */
void kv_past_compact(struct kv_store *store, int64_t revision, bool keeps_oldest);

#endif
