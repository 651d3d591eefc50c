/* The state of a shard: its table, and what the live keys of each slot hold. A store without shards
 * has none (docs/internals/shards/slots.md).
 *
 * Keys are counted as for a quota (quotas.h): when they come and go, and the older ones in steps.
 * A failed command does not take back a change of the table. Core thread. */
#ifndef KV_MACHINE_SHARDS_H
#define KV_MACHINE_SHARDS_H

#include "server/machine/store/shards/table.h"
#include "server/machine/store/tree/tree.h"

enum { KV_SHARDS_VERSION = 11, KV_SLOT_STATES = KV__SLOT_STATE__SLOT_INCOMING + 1 };

struct kv_slot_count {
    uint64_t keys;
    uint64_t bytes; /* as a quota counts them */
    uint64_t leased_keys;
    uint64_t expiring, with_expiring_fields; /* as in struct kv_keyspace_counts */
};

struct kv_shards {
    const struct kv_shard_table *table; /* one reference */
    struct kv_slot_count *counts;       /* of KV_ALL_SLOTS; NULL in a reader */
    struct kv_slot_count by_state[KV_SLOT_STATES];
    uint8_t *cursor; /* the least key that is not counted; NULL: all are */
    size_t cursor_size;
    int64_t controller_ms; /* the cluster time of a controller's last report */
    uint64_t handovers;    /* fences, takeovers and ends */
};

/* Takes a table of kv_shard_table_copy(). The counts are those of an empty store. */
struct kv_shards *kv_shards_open(struct kv_shard_table *table);
/* Takes NULL. */
void kv_shards_close(struct kv_shards *shards);

/* Takes a table of kv_shard_table_copy() in place of the present one, which may be freed. */
void kv_shards_commit(struct kv_shards *shards, struct kv_shard_table *table);
/* Commits a table in which the slots have this state. If they are not served then, `owner` is their
 * likely shard; 0 leaves the hints. */
void kv_shards_set_states(struct kv_shards *shards,
                          const struct kv_slot_set *slots,
                          Kv__SlotState state,
                          uint32_t owner);

static inline Kv__SlotState kv_shards_state_of(const struct kv_shards *shards, struct kv_slice key)
{
    return (Kv__SlotState)shards->table->states[kv_slot_of(&shards->table->homes, key)];
}

/* Tells whether the key's slot is not served. Takes NULL. */
static inline bool kv_shards_hide(const struct kv_shards *shards, struct kv_slice key)
{
    return shards && !kv_shard_table_serves(shards->table, kv_slot_of(&shards->table->homes, key));
}

/* Notes that a record replaces the older one (sign 1), or that this is taken back (-1). Either may
 * be a tombstone, and the older one NULL. */
void kv_shards_note_any(struct kv_shards *shards,
                        const struct kv_record *older,
                        const struct kv_record *record,
                        int sign);
static inline void kv_shards_note(struct kv_shards *shards,
                                  const struct kv_record *older,
                                  const struct kv_record *record,
                                  int sign)
{
    if (shards && !record->is_element) {
        kv_shards_note_any(shards, older, record, sign);
    }
}
/* Sets all counts to 0. From now on they cover the keys below the cursor. */
void kv_shards_recount(struct kv_shards *shards, struct kv_slice cursor);
/* Counts at most n_keys more keys of the tree. Takes NULL. */
void kv_shards_count(struct kv_shards *shards, const struct kv_tree *tree, size_t n_keys);
struct kv_slot_count kv_shards_sum(const struct kv_shards *shards, const struct kv_slot_set *slots);
/* Returns the sum of the slots that are not served. Takes NULL. */
struct kv_slot_count kv_shards_hidden(const struct kv_shards *shards);

/* A ShardState with the memory of its parts. */
struct kv_shards_message {
    Kv__ShardState state;
    Kv__Shard self;
    Kv__ShardMap map;
    ProtobufCBinaryData homes[KV_HOMES_MAX];
};
/* Gives the table and the sums of the counts. The message borrows the table. Takes NULL. */
void kv_shards_describe(const struct kv_shards *shards, struct kv_shards_message *ret_message);

/* Returns the part of the state hash; 0 for NULL. */
uint64_t kv_shards_hash(const struct kv_shards *shards);
/* Asserts the counts by counting again. Takes NULL. */
void kv_shards_check_invariants(const struct kv_shards *shards, const struct kv_tree *tree);

#endif
