/* Events as watches tell them, made of the history (history.h): what one revision did to one key,
 * once, however many records it made on the way. Elements of a large collection that the revision
 * changed have records of their own before the key's.
 *
 * All functions run on the core's thread, between entries or at the end of one before
 * kv_machine_end(); what they give borrows the machine's memory until the next call. */
#ifndef KV_MACHINE_EVENTS_H
#define KV_MACHINE_EVENTS_H

#include "common/bytes.h"
#include "common/limits.h"
#include "proto/kv.pb-c.h"
#include "server/machine/store/past/zones.h"

struct kv_machine;
struct kv_record;
struct kv_shards;
struct kv_survey;

/* What a watch wants. */
struct kv_event_query {
    struct kv_slice start; /* [start, end) */
    struct kv_slice end;
    struct kv_slice slots; /* as in KeyRange */
    bool served_slots;
    bool has_end;
    bool is_key;    /* the one key `start` */
    uint8_t kinds;  /* bit 1 << EventKind */
    uint16_t types; /* bit 1 << Type */
    bool with_previous;
    bool keys_only;
    bool no_elements;
};
/* Of a request that is valid; borrows its bytes, and memory for the end of a prefix. */
enum { KV_EVENT_QUERY_MEMORY_BYTES = KV_LONG_KEY_BYTES_MAX + 2 };
void kv_event_query_of(const Kv__Watch *watch,
                       uint8_t memory[KV_EVENT_QUERY_MEMORY_BYTES],
                       struct kv_event_query *ret_query);

static inline struct kv_key_span kv_event_query_span(const struct kv_event_query *query)
{
    return (struct kv_key_span){query->start, query->end, query->has_end, query->is_key};
}

static inline bool kv_event_query_has(const struct kv_event_query *query, struct kv_slice key)
{
    if (query->is_key) {
        return kv_slice_equal(key, query->start);
    }
    return kv_slice_compare(key, query->start) >= 0 &&
           (!query->has_end || kv_slice_compare(key, query->end) < 0);
}

struct kv_machine_event {
    int64_t revision;
    struct kv_slice key;
    Kv__EventKind kind;
    uint8_t type;                   /* after the change, or before a deletion */
    const struct kv_record *record; /* what the revision left */
    const struct kv_record *before; /* what was there before it; NULL: nothing */
    uint64_t sequence;              /* of the record in history ... */
    bool is_archived;               /* ... or in its archive */
    const struct kv_shards *shards;
};
bool kv_event_passes(const struct kv_machine_event *event, const struct kv_event_query *query);

/* Gives all events of the revisions from this one on, in their order. */
void kv_machine_each_event(struct kv_machine *machine,
                           int64_t from_revision,
                           void (*fn)(void *arg, const struct kv_machine_event *event),
                           void *arg);

/* How much of an event may be packed at once: elements of a large collection go in pieces. */
struct kv_event_room {
    size_t bytes;      /* at least one element comes nevertheless */
    uint64_t records;  /* looked at for elements */
    uint64_t elements; /* in, out: so many records of the revision are done */
};
/* Appends the event as a field of WatchEvents. False: there are more elements, from room->elements
 * on. Without memory the process ends. */
bool kv_event_pack(struct kv_machine *machine,
                   const struct kv_machine_event *event,
                   const struct kv_event_query *form, /* its last three fields */
                   struct kv_event_room *room,
                   struct kv_buf *buf);

/* Where a reader of the past is: it may be within a revision. Good on every node. */
struct kv_event_position {
    int64_t revision;
    uint64_t records;  /* of it that are done */
    uint64_t elements; /* of the next one's, likewise */
    bool in_fragment;  /* events of the revision were given, and not yet all */
};
/* What one reading may do, and did. */
struct kv_event_piece {
    size_t max_bytes;     /* at least one event comes nevertheless */
    uint64_t max_records; /* looked at */
    int64_t to_revision;  /* the last one to give */
    /* Of the query's range (survey.h); NULL: all records are read. */
    const struct kv_survey *survey;
    uint64_t n_looked;
    size_t n_events;
    int64_t revision;    /* all up to here are given */
    bool more;           /* it stopped before to_revision's end */
    bool more_fragments; /* within a revision of which some are given */
};
/* Appends events to buf, from position on, which is not before the query's start revision
 * (kv_machine_floor_of()). */
void kv_machine_read_events(struct kv_machine *machine,
                            const struct kv_event_query *query,
                            struct kv_event_position *position,
                            struct kv_event_piece *piece,
                            struct kv_buf *buf);

/* False if a client has compacted the revision, or it is from before a restore or version 11. */
bool kv_machine_may_read_gap(const struct kv_machine *machine, int64_t revision);
/* Reads the gap from a revision that history has dropped by its limits, to the query's start.
 * False: the query's events in the gap are not known. They are known if the range did not change,
 * except for one put at the revision itself: clientv3 resumes at the revision where it began. That
 * event is appended to buf. */
bool kv_machine_read_gap(struct kv_machine *machine,
                         const struct kv_event_query *query,
                         int64_t revision,
                         struct kv_buf *buf);

#endif
