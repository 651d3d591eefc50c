/* The only way from a task to the store: a Txn of kv.proto, which also compares the definition of
 * each table that the task uses. If one has changed, the operation runs again.
 *
 *     struct kv_dynamo_txn txn = {.task = task};
 *
 *     kv_dynamo_txn_get(&txn, key);
 *     if (kv_dynamo_txn_run(&txn)) { ... txn.results[0].rows[0] ... }
 *
 * Arguments are borrowed until the run. */
#ifndef KV_DYNAMO_TXN_H
#define KV_DYNAMO_TXN_H

#include "server/api/dynamodb/operations/task.h"

/* The keys from start to before end. Without an end, the one key `start`. */
struct kv_dynamo_span {
    struct kv_slice start, end;
};

static inline bool kv_dynamo_is_empty(struct kv_dynamo_span span)
{
    return kv_slice_compare(span.start, span.end) >= 0;
}

/* The id of an entry of a stream key. */
struct kv_dynamo_id {
    uint64_t ms, sequence;
};
#define KV_DYNAMO_ID_MAX ((struct kv_dynamo_id){UINT64_MAX, UINT64_MAX})

static inline bool kv_dynamo_is_before(struct kv_dynamo_id a, struct kv_dynamo_id b)
{
    return a.ms != b.ms ? a.ms < b.ms : a.sequence < b.sequence;
}

static inline struct kv_dynamo_id kv_dynamo_next_id(struct kv_dynamo_id id)
{
    return (struct kv_dynamo_id){id.ms + (id.sequence == UINT64_MAX), id.sequence + 1};
}

struct kv_dynamo_row {
    struct kv_slice key, value;
    int64_t revision; /* of its last change; 0: it is absent */
    bool expires;
};

struct kv_dynamo_result {
    const struct kv_dynamo_row *rows; /* without any, rows[0] is an absent one */
    uint64_t count;                   /* of the rows, or of a Count */
    const struct kv_dynamo_id *ids;   /* of the rows, if they are entries of a stream key */
    bool has_more;
    struct kv_slice cursor; /* with has_more: the last key that the range has passed */
    bool has_succeeded;     /* a nested Txn */
};

struct kv_dynamo_txn {
    struct kv_dynamo_task *task;
    /* Not 0: reads see this revision, which the node has shown the task before. */
    int64_t at_revision;
    /* Not 0: the node's own state may answer if it has this revision, of a write of the task. */
    int64_t from_revision;
    bool is_auxiliary;    /* it writes nothing that the client has asked for */
    uint64_t reply_limit; /* not 0: a larger reply is no error, but is_too_large */
    bool wants_previous;  /* rows, of puts and deletes */

    Kv__Compare **compares;
    Kv__Request **operations;
    size_t n_compares, n_operations;
    size_t bytes; /* of keys and values to write */
    bool writes;
    struct kv_slice stream_key; /* of the last append, for error messages */

    /* After the run. */
    const struct kv_dynamo_result *results; /* one for each operation */
    int64_t revision;
    bool is_too_large;
};

/* --- compares --- */
void kv_dynamo_txn_if_unchanged(struct kv_dynamo_txn *txn, struct kv_slice key, int64_t revision);
void kv_dynamo_txn_if_equal(struct kv_dynamo_txn *txn, struct kv_slice key, struct kv_slice value);
void kv_dynamo_txn_if_empty(struct kv_dynamo_txn *txn, struct kv_dynamo_span span);

/* --- operations --- */
void kv_dynamo_txn_get(struct kv_dynamo_txn *txn, struct kv_slice key);
/* Gets the keys that are the values of these rows. The results have only a value, and the
 * revision of the read. */
void kv_dynamo_txn_follow(struct kv_dynamo_txn *txn,
                          const struct kv_dynamo_row *rows,
                          size_t count);
/* Finds the first key that the user may read, without its value. */
void kv_dynamo_txn_first(struct kv_dynamo_txn *txn, struct kv_dynamo_span span);
/* Finds keys without their values. */
void kv_dynamo_txn_list(struct kv_dynamo_txn *txn, struct kv_dynamo_span span, uint64_t limit);
void kv_dynamo_txn_count(struct kv_dynamo_txn *txn, struct kv_dynamo_span span);
/* until_ms: Unix time, or 0 for no expiry. Returns the command, or NULL. */
Kv__Put *kv_dynamo_txn_put(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_slice value,
                           uint64_t until_ms);
void kv_dynamo_txn_put_for(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_slice value,
                           uint64_t ttl_ms);
void kv_dynamo_txn_delete(struct kv_dynamo_txn *txn, struct kv_slice key);
void kv_dynamo_txn_delete_some(struct kv_dynamo_txn *txn,
                               struct kv_dynamo_span span,
                               uint64_t limit);
/* Creates a stream key without entries. */
void kv_dynamo_txn_create_stream(struct kv_dynamo_txn *txn, struct kv_slice key);
/* Adds an entry with one field to a stream key. */
void kv_dynamo_txn_append(struct kv_dynamo_txn *txn,
                          struct kv_slice key,
                          struct kv_slice name,
                          struct kv_slice value);
/* Read entries of a stream key: from an id on, or the last one up to an id. A row has the name and
 * the value of the entry's first field. */
void kv_dynamo_txn_entries(struct kv_dynamo_txn *txn,
                           struct kv_slice key,
                           struct kv_dynamo_id min,
                           uint64_t limit);
void kv_dynamo_txn_last_entry(struct kv_dynamo_txn *txn,
                              struct kv_slice key,
                              struct kv_dynamo_id max);
/* Deletes the entries up to this id, which is included. */
void kv_dynamo_txn_trim(struct kv_dynamo_txn *txn, struct kv_slice key, struct kv_dynamo_id last);
/* Runs `inner` if its compares hold at that point; if not, `otherwise`, which may be NULL. */
void kv_dynamo_txn_nest(struct kv_dynamo_txn *txn,
                        const struct kv_dynamo_txn *inner,
                        const struct kv_dynamo_txn *otherwise);

/* False without an error: a compare has failed, or is_too_large. */
bool kv_dynamo_txn_run(struct kv_dynamo_txn *txn);
/* Submits it as kv_dynamo_post() does, and compares no definition. */
void kv_dynamo_txn_post(const struct kv_dynamo_txn *txn);

/* A part of a span. */
struct kv_dynamo_piece {
    struct kv_dynamo_span span;
    uint64_t limit; /* lowered if the rows are large */
    bool is_descending;
    int64_t revision; /* 0: the present one, which it then becomes */
    struct kv_dynamo_result found;
};

/* Several rows of one read have at most so many bytes. */
enum { KV_DYNAMO_PIECE_BYTES = 1024 * 1024 };

/* Finds one row at least, if the span has any. */
bool kv_dynamo_read_piece(struct kv_dynamo_task *task, struct kv_dynamo_piece *piece);

#endif
