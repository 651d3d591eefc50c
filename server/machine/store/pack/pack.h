/* A pack: a table whose rows are small records. The first text is the key. A pack keeps all of a
 * record but `older`. */
#ifndef KV_MACHINE_PACK_H
#define KV_MACHINE_PACK_H

#include "server/machine/store/pack/copies.h"

/* The head and the place in a leaf are a small part of a larger record, and a copy would cost more.
 */
static inline bool kv_pack_takes(const struct kv_record *record)
{
    return kv_record_size(record) <= offsetof(struct kv_record, bytes) + KV_TABLE_ROW_BYTES_MAX &&
           !record->tombstone && record->type != KV_RECORD_SERIES;
}

/* The records stay the caller's. Never NULL. */
struct kv_table *kv_pack_new(struct kv_record *const *records, size_t n, struct kv_slabs *slabs);
struct kv_record *kv_pack_copy(const struct kv_table *pack, size_t row, struct kv_copies *copies);
/* The record has KV_RECORD_COPY_BYTES. */
void kv_pack_unpack(const struct kv_table *pack, size_t row, struct kv_record *record);
/* Returns the row as a record of its own. */
struct kv_record *kv_pack_extract(const struct kv_table *pack, size_t row, struct kv_slabs *slabs);
int64_t kv_pack_mod_revision(const struct kv_table *pack, size_t row);

struct kv_pack_key {
    uint8_t bytes[KV_TABLE_ROW_BYTES_MAX + KV_TABLE_SLACK_BYTES];
};
static inline struct kv_slice
kv_pack_key(const struct kv_table *pack, size_t row, struct kv_pack_key *memory)
{
    return kv_slice_of(memory->bytes, kv_table_text(pack, row, 0, memory->bytes));
}

#endif
