/* Inside kvctl: which slots move next, and which shard owns a slot after a repair. Pure. Arrays of
 * shards are indexed by the shard's number, and 0 stands for no shard. */
#ifndef KV_KVCTL_SHARDS_PLAN_H
#define KV_KVCTL_SHARDS_PLAN_H

#include "proto/shards/slot.h"

/* --- slots.c --- */
/* Adds the slots of "7" or "0-99,200" to the set. False: the text is no such list. */
bool kvctl_slots_parse(const char *text, struct kv_slot_set *set);
/* Finds the first range of the set that begins at *first or later. False: there is none. */
bool kvctl_slots_range(const struct kv_slot_set *set, unsigned *first, unsigned *ret_last);

struct kvctl_slots_text {
    char text[96];
};
/* Formats a set for a message. A long list ends with ",...". */
struct kvctl_slots_text kvctl_slots_text(const struct kv_slot_set *set);

/* --- plan_moves.c --- */
enum {
    KVCTL_MOVE_BYTES_MAX = 1 << 30, /* bounds what a failed move wastes, and a backup waits for */
    KVCTL_WEIGHT_MAX = 1000000,
};

struct kvctl_layout {
    uint8_t owners[KV_SLOTS];
    uint64_t keys[KV_SLOTS];
    uint64_t bytes[KV_SLOTS];
    struct kv_slot_set leased; /* these have leased keys, and cannot move */
};

struct kvctl_goal {
    /* Either shares of the slots, of which one at least is above 0 ... */
    uint32_t weights[KV_SHARDS_MAX + 1];
    uint32_t only_source; /* no other shard gives slots away; 0: any may */
    /* ... or a target for these slots. */
    uint32_t target;
    struct kv_slot_set slots;

    unsigned move_slots_max;
};

struct kvctl_move {
    uint32_t source, target;
    struct kv_slot_set slots;
    uint64_t keys, bytes;
};

/* Tells whether the goal may take the slot from its owner. */
bool kvctl_goal_covers(const struct kvctl_goal *goal, unsigned slot, uint32_t owner);
/* Plans the next move. False: no move leads nearer to the goal. No slot moves twice on the way.
 * Only a move of one slot exceeds KVCTL_MOVE_BYTES_MAX. */
bool kvctl_plan_move(const struct kvctl_layout *layout,
                     const struct kvctl_goal *goal,
                     struct kvctl_move *ret_move);
void kvctl_layout_apply(struct kvctl_layout *layout, const struct kvctl_move *move);

/* --- plan_room.c --- */
/* These need states with counts. A shard without `space` has room for anything. */
struct kvctl_states;
/* Checks all moves to the goal. The keys of a cache need no room. KV_NO_SPACE. */
int kvctl_plan_check_room(const struct kvctl_states *states,
                          const struct kvctl_layout *layout,
                          const struct kvctl_goal *goal,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether one move fits. Its target evicts none of its keys before the takeover. */
bool kvctl_move_fits(const struct kvctl_states *states, const struct kvctl_move *move);

/* --- plan_repair.c --- */
/* Each state has all slots, and an id in its move. NULL: the shard is lost, or does not exist. */
struct kvctl_states {
    const Kv__ShardState *of[KV_SHARDS_MAX + 1];
};

/* Tells whether the shard has the slot's keys, and no target is known to have taken them over. */
bool kvctl_claims(const struct kvctl_states *states, uint32_t shard, unsigned slot);
/* Decides the owner of each slot. Targets that were not restored must have refused or taken each
 * open move (H7). `gifts` has the operator's choices.
 * KV_CONDITION_FAILED: a slot needs a gift, or a gift contradicts the claims. */
int kvctl_plan_repair(const struct kvctl_states *states,
                      const uint8_t gifts[KV_SLOTS],
                      uint8_t ret_owners[KV_SLOTS],
                      struct kv_error *ret_error) KV_MUST_CHECK;

#endif
