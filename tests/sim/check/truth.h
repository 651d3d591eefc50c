/* What happened, revision by revision, found by comparing the states that the committed log leads
 * to: no event log of the machine's is asked. What streams tell is judged by this (follow.h). */
#ifndef KV_TESTS_SIM_TRUTH_H
#define KV_TESTS_SIM_TRUTH_H

#include "common/arena.h"
#include "server/machine/machine.h"

struct checkers;
struct kv_shards;

/* An element of a collection: field and value, member and score, or a list's element as the name.
 */
struct true_element {
    struct kv_slice name, value;
    double score;
    int64_t deadline_ms; /* of a field; 0: none */
    bool is_rounded;     /* the deadline may be 1 ms earlier: a read gives no TTL of 0 */
};

/* Elements by name; those of a list, too. */
struct true_content {
    struct true_element *elements;
    size_t n;
};

/* An entry of a stream key, with its first field. */
struct true_entry {
    uint64_t ms, sequence;
    struct kv_slice name, value;
    const struct true_entry *next;
};

/* A stream key after a change. */
struct true_entries {
    const struct true_entry *added; /* by this change, or NULL */
    const struct true_entry *last;  /* that was ever added, or NULL */
    uint64_t length;
};

/* What one revision did to one key. */
struct true_event {
    int64_t revision;
    uint64_t index; /* of the entry */
    struct kv_slice key;
    const Kv__KeyValue *before;             /* NULL: it was not there */
    const Kv__KeyValue *after;              /* NULL: it is gone */
    const struct true_content *was, *holds; /* of collections; NULL: not known */
    const struct true_entries *entries;     /* of a stream key of a table (tables.h) */
    int64_t deadline_ms;                    /* of what ended by time */
    bool by_time;       /* its time, or its lease's, was over; not a command's doing */
    bool by_revocation; /* of its lease, by an earlier command: it had its turn now */
    bool by_fields;     /* a hash whose own time was not over */
    bool is_named;      /* it expired before its turn, because a write named it (M20) */
    bool is_hidden;     /* its shard did not serve the key then */
    bool is_fenced;     /* it is hidden by a fence, whose move is still open */
    bool is_unfenced;   /* that move was cancelled, so watches of the key get the event */
    unsigned slot;      /* at a shard */
};

struct true_key {
    struct kv_slice key;
    const Kv__KeyValue *kv;
    const struct true_content *content;
    const struct true_entries *entries;
};

struct true_lease {
    int64_t id, deadline_ms;
    uint64_t ttl_ms;
};

/* In the order of their publication. */
struct true_message {
    int64_t revision, time_ms;
    struct kv_slice topic, payload;
    bool is_transient; /* it may never have been kept */
};

/* The narrowest that retention of topics ever was. */
struct true_retention {
    uint64_t messages, bytes, age_ms;
};

struct truth {
    bool times_alone;          /* only which revisions time alone has made is wanted */
    struct true_event *events; /* by revision, then key */
    size_t n_events, events_capacity;
    struct true_key *keys; /* as of the revision, in order */
    size_t n_keys, keys_capacity;
    struct true_lease *leases; /* that were ever granted */
    size_t n_leases, leases_capacity;
    struct true_message *messages;
    size_t n_messages, messages_capacity;
    struct true_retention retention;
    int64_t *timely; /* revisions that no command made */
    size_t n_timely, timely_capacity;
    const struct kv_shards *shards; /* of the machine at the last look; NULL: it has none */
    uint64_t index;                 /* of the entry that is looked at */
    int64_t time_ms;                /* of the cluster, in it */
    int64_t revision;
    size_t n_fenced;               /* events */
    int64_t piece_revision;        /* the newest that a piece of a move has made */
    int64_t oldest;                /* that could be read at last */
    int64_t oldest_without_events; /* the last before version 10, of with_events or a short cut */
    struct kv_arena arena;
};

void truth_init(struct truth *truth);
void truth_deinit(struct truth *truth);
/* The entry has granted or renewed it; ttl_ms 0: revoked it. */
void truth_lease(struct truth *truth, int64_t id, uint64_t ttl_ms);
/* The command that has made the revision has published it. */
void truth_message(struct truth *truth, int64_t revision, const Kv__Publish *publish);
void truth_setting(struct truth *truth, const Kv__ConfigSet *set);
/* Retention may have dropped it by the end of the log. */
bool truth_may_drop(const struct truth *truth, const struct true_message *message);
/* 0: the key does not end by itself. */
int64_t truth_deadline_ms(const struct truth *truth, const Kv__KeyValue *kv);
/* What is due has ended before the entry's commands, or as much of it as one entry may, and nothing
 * else by time. */
void truth_check_time(const struct truth *truth, size_t max_pieces, struct checkers *checkers);
/* The newest revision is an eviction after an entry: it only deletes keys of the cache. */
void truth_check_eviction(struct truth *truth,
                          const struct kv_machine *machine,
                          struct checkers *checkers);
/* Adds what has happened since the last look; by_time: no command has run since then. */
void truth_look(struct truth *truth, struct kv_machine *machine, bool by_time);
/* Before the look at a piece of a move, which may skip revisions. former_oldest: the oldest
 * revision before it. */
void truth_note_piece(struct truth *truth, const struct kv_machine *machine, int64_t former_oldest);
/* Before the look at a compaction: Compact.raises skips revisions, and changes no key. */
void truth_note_compact(struct truth *truth, const struct kv_machine *machine);
/* Notes that no answer tells of the present revision: time has made it, or a read that waits. */
void truth_note_timely(struct truth *truth);
/* Notes the oldest readable revision; truth_look() does so, too. */
void truth_note_oldest(struct truth *truth, const struct kv_machine *machine);

#endif
