/* What a shard knows of slots and shards. A table never changes once it is committed (shards.h),
 * so any thread may read one that it holds. Each change makes a new table. */
#ifndef KV_MACHINE_SHARD_TABLE_H
#define KV_MACHINE_SHARD_TABLE_H

#include "proto/shards/route.h"
#include "server/machine/store/shards/secrets.h"

#include <stdatomic.h>

struct kv_shard_table {
    Kv__ShardMode mode;  /* never off */
    uint64_t sharded_id; /* 0: the cluster waits to become a shard */
    uint32_t number;     /* 0: likewise, or it has left */
    bool needs_repair;
    bool is_replaced; /* why it needs one; otherwise it was restored */
    bool is_linked;   /* its nodes exchange plain messages with the other shards */
    struct kv_homes homes;
    uint8_t states[KV_ALL_SLOTS]; /* Kv__SlotState */
    struct kv_link_state links;
    /* Hints. */
    uint8_t owners[KV_SLOTS]; /* `number` for the owned and leaving slots, and for no others */
    Kv__Shard **shards;       /* by number; the entry of this shard may be old or absent */
    size_t n_shards;

    /* Not of the state. */
    struct kv_slot_set served;
    bool is_moving; /* a slot is leaving, fenced or incoming */
    uint64_t hash;
    Kv__ShardMap *list;     /* owns `shards` */
    struct kv_slice packed; /* `list` as a message; owned */
    atomic_size_t *references;
};

/* Both take NULL. */
const struct kv_shard_table *kv_shard_table_hold(const struct kv_shard_table *table);
void kv_shard_table_release(const struct kv_shard_table *table);

/* Returns a table to change and commit, with one reference. That of NULL has the mode on, and no
 * slots. */
struct kv_shard_table *kv_shard_table_copy(const struct kv_shard_table *table);
/* Gives such a table a copy of the list, which may borrow from its former one. */
void kv_shard_table_set_list(struct kv_shard_table *table, Kv__Shard **shards, size_t n);
/* Takes the links and their secrets from such a table. */
void kv_shard_table_unlink(struct kv_shard_table *table);
/* Corrects the hints by the states, and computes what is not of the state. */
void kv_shard_table_seal(struct kv_shard_table *table);

static inline bool kv_shard_table_serves(const struct kv_shard_table *table, unsigned slot)
{
    return kv_slot_set_has(&table->served, slot);
}

/* Tells whether the rules of shards are enforced. Takes NULL. */
static inline bool kv_shard_table_is_on(const struct kv_shard_table *table)
{
    return table && table->mode == KV__SHARD_MODE__SHARDS_ON;
}

/* Tells whether the shard has a secret for links. Takes NULL. */
static inline bool kv_shard_table_has_secret(const struct kv_shard_table *table)
{
    return table && table->links.secrets.n > 0;
}

/* Returns the shard's number if a restore of it needs a repair, or else 0. Takes NULL. */
static inline uint32_t kv_shard_table_to_repair(const struct kv_shard_table *table)
{
    return kv_shard_table_is_on(table) ? table->number : 0;
}

/* Returns the likely shard of a slot; 0: unknown. It is this shard only if that serves the slot. */
uint32_t kv_shard_table_owner(const struct kv_shard_table *table, unsigned slot);
/* NULL: the list has no such shard. */
const Kv__Shard *kv_shard_table_find(const struct kv_shard_table *table, uint32_t number);

/* Gives the list with this entry for the number, or (NULL) with none. Returns its length. */
size_t kv_shard_table_list_with(const struct kv_shard_table *table,
                                uint32_t number,
                                Kv__Shard *entry,
                                Kv__Shard *ret_list[KV_SHARDS_MAX]);
/* Tells whether this is shard 1 with all slots, and lists no other shard. */
bool kv_shard_table_is_alone(const struct kv_shard_table *table);
/* Tells whether the mode, the number and the states fit together. */
bool kv_shard_table_is_sound(const struct kv_shard_table *table);

/* These check what a request or a snapshot gives, and so bound the table. KV_INVALID. */
int kv_shard_check_number(uint32_t number, struct kv_error *ret_error) KV_MUST_CHECK;
int kv_shard_check_entry(const Kv__Shard *entry, struct kv_error *ret_error) KV_MUST_CHECK;
int kv_shard_check_map(const Kv__ShardMap *map, struct kv_error *ret_error) KV_MUST_CHECK;

/* Returns KV_MOVED, with the hint and the message for a slot that is not served. */
int kv_shard_table_moved(const struct kv_shard_table *table,
                         unsigned slot,
                         Kv__Hint *ret_hint,
                         struct kv_error *ret_error);

#endif
