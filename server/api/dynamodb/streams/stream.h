/* The streams of a table in the store (docs/internals/dynamodb.md). A stream has two keys: its
 * head, and a stream key with its records. Both outlive the table. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_STREAM_H
#define KV_DYNAMO_STREAM_H

#include "server/api/dynamodb/operations/keys.h"

struct kv_dynamo_stream {
    struct kv_slice table_name, label;
    struct kv_slice head_key, records_key;

    /* The head. Its size never changes, so a full store accepts each change. */
    int64_t revision;
    enum kv_dynamo_view view;
    struct kv_slice key_names[2];   /* the second is empty without a sort key */
    uint64_t created_ms, closed_ms; /* Unix times; closed_ms 0: the stream is open */
    struct kv_dynamo_id horizon;    /* the last trimmed record; zeros: none */
    bool is_evicted;                /* a full store has dropped that record */
};

/* --- stream.c --- */
/* Returns a stream with its names and keys. The head is still to be read. */
struct kv_dynamo_stream
kv_dynamo_stream_at(struct kv_dynamo_task *task, struct kv_slice table_name, struct kv_slice label);
/* Takes the row of head_key. False, without an error: the head is absent or not valid. */
bool kv_dynamo_take_head(struct kv_dynamo_stream *stream, const struct kv_dynamo_row *row);
/* Writes the head, and compares its revision. */
void kv_dynamo_txn_put_head(struct kv_dynamo_txn *txn, const struct kv_dynamo_stream *stream);

/* Returns the keys of all streams of a table. With an empty name, it covers all tables. */
struct kv_dynamo_span kv_dynamo_streams_span(struct kv_dynamo_task *task,
                                             struct kv_slice table_name);
/* Looks at the first key of the span that the user may read, and moves the span's start beyond it.
 * Returns whether that key is a head, which is still to be read. A table takes two calls, and one
 * for each stream. The search is complete when kv_dynamo_is_empty() holds. */
bool kv_dynamo_seek_stream(struct kv_dynamo_task *task,
                           struct kv_dynamo_span *span,
                           struct kv_dynamo_stream *ret_stream);

/* Adds what opens or closes the latest stream of a changed definition. Opening sets its label. If a
 * compare fails, the operation must run again. */
void kv_dynamo_txn_open_stream(struct kv_dynamo_txn *txn, struct kv_dynamo_table *table);
void kv_dynamo_txn_close_stream(struct kv_dynamo_txn *txn, const struct kv_dynamo_table *table);

/* --- record.c --- */
/* A change of one item. */
struct kv_dynamo_change {
    const struct kv_dynamo_value *before, *after; /* NULL: absent */
    struct kv_slice before_text, after_text;      /* of those that are present */
    bool is_expiry;
};

/* Adds the record of a change, if the table has an open stream and the item differs. Copies the
 * images. The Txn must compare the item. */
void kv_dynamo_txn_record(struct kv_dynamo_txn *txn,
                          const struct kv_dynamo_table *table,
                          const struct kv_dynamo_change *change);
/* Writes an entry to the response, as a Record. False without an error: it is not a valid one. */
bool kv_dynamo_put_record(struct kv_dynamo_task *task,
                          const struct kv_dynamo_stream *stream,
                          struct kv_dynamo_id id,
                          const struct kv_dynamo_row *entry);

#endif
