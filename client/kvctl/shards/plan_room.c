/* Whether the targets of a plan have room for it. Slots count their bytes as quotas do, and the
 * data limit counts memory. So a move gets its share of what its source holds. */
#include "client/kvctl/shards/plan.h"
#include "common/math/min_max.h"

#include <inttypes.h>

static uint64_t share(uint64_t whole, uint64_t part, uint64_t all)
{
    return part >= all ? whole : (uint64_t)((double)whole * (double)part / (double)all);
}

/* Leaves out the home slot. */
static uint64_t movable_bytes(const Kv__ShardState *state)
{
    uint64_t sum = 0;

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        sum += state->slot_bytes[slot];
    }
    return sum;
}

/* Converts bytes of slots to those of the data limit. */
static uint64_t weight_of(const Kv__ShardState *state, uint64_t bytes)
{
    return share(state->space->keys, bytes, movable_bytes(state) + state->slot_bytes[KV_HOME_SLOT]);
}

/* The same without the keys of a cache. In doubt the cache is not home, so a plan passes. */
static uint64_t lasting_weight_of(const Kv__ShardState *state, uint64_t bytes)
{
    const uint64_t movable = movable_bytes(state);

    return share(kv_less_u64(weight_of(state, movable), state->space->evictable), bytes, movable);
}

/* Returns what the shard can take after its sweep, if it evicts all that it may. */
static uint64_t room_of(const Kv__ShardState *state)
{
    const Kv__ShardSpace *space = state->space;

    if (!space || space->limit == 0) {
        return UINT64_MAX;
    }
    return kv_less_u64(kv_less_u64(space->limit, kv_less_u64(space->held, space->keys)),
                       kv_less_u64(weight_of(state, state->self->bytes), space->evictable));
}

bool kvctl_move_fits(const struct kvctl_states *states, const struct kvctl_move *move)
{
    const Kv__ShardState *source = states->of[move->source];

    return !source->space || weight_of(source, move->bytes) <= room_of(states->of[move->target]);
}

int kvctl_plan_check_room(const struct kvctl_states *states,
                          const struct kvctl_layout *layout,
                          const struct kvctl_goal *goal,
                          struct kv_error *ret_error)
{
    uint64_t needs[KV_SHARDS_MAX + 1] = {0};
    struct kvctl_layout planned = *layout;
    struct kvctl_move move;

    while (kvctl_plan_move(&planned, goal, &move)) {
        const Kv__ShardState *source = states->of[move.source];

        if (source->space) {
            needs[move.target] += lasting_weight_of(source, move.bytes);
        }
        kvctl_layout_apply(&planned, &move);
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (needs[n] > 0 && needs[n] > room_of(states->of[n])) {
            return kv_error_set(ret_error,
                                KV_NO_SPACE,
                                "the plan gives shard %u about %" PRIu64
                                " bytes, and it has room for %" PRIu64
                                ": raise its data-limit or memory, add a shard, or give it fewer "
                                "slots (`kvctl shard rebalance --weight`)",
                                n,
                                needs[n],
                                room_of(states->of[n]));
        }
    }
    return 0;
}
