/* Which key ends when, and which with which lease: indexes beside the trees of keys and elements.
 * They have no history and are functions of the live records, so a state that is loaded makes them
 * anew, and a command that is taken back brings them back by the records it takes out and in.
 *
 *   deadlines    (deadline, key): one of each key that has one, the earlier of its own and its
 *                fields'
 *   fields       (number of the large hash, deadline, field)
 *   lease_keys   (lease, key)
 *   table_streams  (key): of each stream key that has the name of a DynamoDB stream's records
 *
 * The deadlines of incoming keys lie in moved_deadlines instead, where expiry does not see them.
 * After the move it sees both trees, until they are merged (shards/moves.h).
 *
 * Numbers are 8 bytes, big endian. A hash that ended leaves its fields in the index until its
 * elements are freed; nobody looks for them, since only its key's record tells its number. */
#ifndef KV_MACHINE_DEADLINES_H
#define KV_MACHINE_DEADLINES_H

#include "server/machine/store/store.h"

/* A live record of a key or an element is there from now on, or no longer. These also keep the
 * counts of the cache. */
void kv_deadlines_add(struct kv_store *store, const struct kv_record *record);
void kv_deadlines_remove(struct kv_store *store, const struct kv_record *record);
/* Does the record have anything to do with them? */
static inline bool kv_has_life(const struct kv_record *record)
{
    return record->has_expiry || record->has_lease || record->has_fields;
}

/* The least (deadline, key); false: there is none. The key borrows until the index changes. */
bool kv_deadlines_first(const struct kv_store *store,
                        int64_t *ret_due_ms,
                        struct kv_slice *ret_key);
/* Takes up to n entries from the second tree to the first. Between commands, after a move. */
void kv_deadlines_merge(struct kv_store *store, size_t n);
/* Counts the entries of both trees. */
uint64_t kv_deadlines_count(const struct kv_store *store);
/* Returns the key of an entry of store->deadlines. */
struct kv_slice kv_deadlines_key(const struct kv_record *entry);
/* Prefetches the first KV_TREE_PREFETCH_KEYS keys whose deadline is at or before due_ms. */
void kv_deadlines_prefetch(struct kv_store *store, int64_t due_ms);
/* The least deadline of the large hash's fields, and whose it is; false: none has any. */
bool kv_fields_first(const struct kv_store *store,
                     uint64_t id,
                     int64_t *ret_due_ms,
                     struct kv_slice *ret_field);
/* The lease's first key behind `after` (empty: of all); false: there is none. */
bool kv_lease_keys_next(const struct kv_store *store,
                        int64_t lease_id,
                        struct kv_slice after,
                        struct kv_slice *ret_key);
uint64_t kv_lease_keys_count(const struct kv_store *store, int64_t lease_id);
/* Are the record's entries there? For tests. */
bool kv_deadlines_have(const struct kv_store *store, const struct kv_record *record);

#endif
