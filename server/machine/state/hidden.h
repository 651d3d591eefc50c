/* Clears up after moves: deletes the keys of slots that are away, and merges the two trees of
 * deadlines (docs/internals/shards/moves.md). */
#ifndef KV_MACHINE_STATE_HIDDEN_H
#define KV_MACHINE_STATE_HIDDEN_H

#include "server/machine/state/internal.h"
#include "server/machine/store/shards/moves.h"

static inline bool kv_hidden_is_away(const struct kv_store *store, struct kv_slice key)
{
    return store->shards && kv_shards_state_of(store->shards, key) == KV__SLOT_STATE__SLOT_AWAY;
}

/* Tells whether kv_hidden_clear() has something to do. */
static inline bool kv_hidden_must_clear(const struct kv_store *store)
{
    return store->shards && (store->shards->by_state[KV__SLOT_STATE__SLOT_AWAY].keys > 0 ||
                             kv_moves_is_merging(store));
}

/* Takes a bounded step after the commands of an entry, in a revision of its own. */
void kv_hidden_clear(struct kv_machine *machine);

#endif
