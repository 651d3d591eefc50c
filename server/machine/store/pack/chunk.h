/* A chunk of the event log. At first it points to the record of each event.
 *
 * A packed chunk keeps only the name of a small record that replaced nothing. That record is the
 * oldest version of its key, so the tree finds it and is free to pack it. Many versions of one key
 * become a series. */
#ifndef KV_MACHINE_CHUNK_H
#define KV_MACHINE_CHUNK_H

#include "server/machine/store/pack/series.h"

struct kv_history_chunk {
    struct kv_history_chunk *next;
    size_t n; /* events */
    struct kv_record **records;
    size_t capacity;         /* of `records` */
    struct kv_table *places; /* where each event is; NULL: in `records`, at its own position */
    struct kv_table *names;  /* NULL: none */
};

/* Tells whether a packed chunk would keep only the name of this event's record. */
static inline bool kv_chunk_names(const struct kv_record *record)
{
    return !record->older && kv_pack_takes(record);
}

/* The capacity is at most KV_TABLE_ROWS_MAX. Never NULL. */
struct kv_history_chunk *kv_chunk_new(size_t capacity, struct kv_slabs *slabs);
/* Frees no record. */
void kv_chunk_free(struct kv_history_chunk *chunk, struct kv_slabs *slabs);
size_t kv_chunk_bytes(const struct kv_history_chunk *chunk);
/* Moves its parts as kv_slabs_move() does, but no record. */
void kv_chunk_move(struct kv_history_chunk *chunk, struct kv_slabs *slabs);
/* Packs a full chunk, whose events before `first` are gone. No pin may see it. */
void kv_chunk_pack(struct kv_history_chunk *chunk, size_t first, struct kv_slabs *slabs);

/* Returns the event's record, a copy, or a record of the type KV_RECORD_NAME. */
struct kv_record *
kv_chunk_get(const struct kv_history_chunk *chunk, size_t at, struct kv_copies *copies);
int64_t kv_chunk_revision(const struct kv_history_chunk *chunk, size_t at);
/* Returns where the chunk points to the event's record, or to the series that the event begins;
 * else NULL. */
struct kv_record **kv_chunk_link(const struct kv_history_chunk *chunk, size_t at);

#endif
