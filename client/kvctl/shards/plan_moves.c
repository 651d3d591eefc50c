/* Each move is planned from the present layout alone, so a rebalance continues wherever it ended.
 */
#include "client/kvctl/shards/plan.h"
#include "common/assert.h"

/* Subtracts each shard's share from its count of slots. Shares are rounded up first for the shards
 * that have that slot already. */
static void subtract_shares(const uint32_t *weights, int *surplus)
{
    bool may_round_up[KV_SHARDS_MAX + 1];
    int n_left = KV_SLOTS;
    uint64_t total = 0;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        total += weights[n];
    }
    KV_ASSERT(total > 0);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const uint64_t scaled = (uint64_t)weights[n] * KV_SLOTS;

        may_round_up[n] = scaled % total != 0;
        surplus[n] -= (int)(scaled / total);
        n_left -= (int)(scaled / total);
    }
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t n = 1; n <= KV_SHARDS_MAX && n_left > 0; n++) {
            if (may_round_up[n] && (pass == 1 || surplus[n] > 0)) {
                may_round_up[n] = false;
                surplus[n]--;
                n_left--;
            }
        }
    }
}

bool kvctl_goal_covers(const struct kvctl_goal *goal, unsigned slot, uint32_t owner)
{
    if (goal->target != 0) {
        return owner != goal->target && kv_slot_set_has(&goal->slots, slot);
    }
    return goal->only_source == 0 || owner == goal->only_source;
}

static bool
may_move(const struct kvctl_layout *layout, const struct kvctl_goal *goal, unsigned slot)
{
    return !kv_slot_set_has(&layout->leased, slot) &&
           kvctl_goal_covers(goal, slot, layout->owners[slot]);
}

/* Where a move begins to take the source's slots. Steps are modulo KV_SLOTS. */
struct walk {
    unsigned slot;
    enum { UP = 1, DOWN = KV_SLOTS - 1 } step;
    uint32_t target; /* 0: nothing is to move */
};

/* Prefers to shift the border between two ranges, which makes no new range. */
static struct walk
find_walk(const struct kvctl_layout *layout, const struct kvctl_goal *goal, const int *surplus)
{
    const uint8_t *owners = layout->owners;
    struct walk apart = {.target = 0};
    uint32_t needy = KV_SHARDS_MAX;

    while (needy > 0 && surplus[needy] >= 0) {
        needy--;
    }
    for (unsigned slot = KV_SLOTS; slot-- > 0;) {
        if (surplus[owners[slot]] <= 0 || !may_move(layout, goal, slot)) {
            continue;
        }
        if (slot + 1 < KV_SLOTS && surplus[owners[slot + 1]] < 0) {
            return (struct walk){slot, DOWN, owners[slot + 1]};
        }
        if (slot > 0 && surplus[owners[slot - 1]] < 0) {
            return (struct walk){slot, UP, owners[slot - 1]};
        }
        if (apart.target == 0) {
            apart = (struct walk){slot, DOWN, needy};
        }
    }
    return apart;
}

static int least(int a, int b)
{
    return a < b ? a : b;
}

bool kvctl_plan_move(const struct kvctl_layout *layout,
                     const struct kvctl_goal *goal,
                     struct kvctl_move *ret_move)
{
    int surplus[KV_SHARDS_MAX + 1] = {0};
    struct kvctl_move move;
    struct walk walk;
    int n_wanted;

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        surplus[layout->owners[slot]]++;
    }
    if (goal->target != 0) {
        surplus[goal->target] -= KV_SLOTS;
    } else {
        subtract_shares(goal->weights, surplus);
    }
    walk = find_walk(layout, goal, surplus);
    if (walk.target == 0) {
        return false;
    }
    move = (struct kvctl_move){.source = layout->owners[walk.slot], .target = walk.target};
    n_wanted = least(least(surplus[move.source], -surplus[move.target]), (int)goal->move_slots_max);
    for (unsigned i = 0; i < KV_SLOTS && n_wanted > 0; i++) {
        const unsigned slot = (walk.slot + i * walk.step) % KV_SLOTS;

        if (layout->owners[slot] != move.source || !may_move(layout, goal, slot)) {
            continue;
        }
        if (i > 0 && move.bytes + layout->bytes[slot] > KVCTL_MOVE_BYTES_MAX) {
            break;
        }
        kv_slot_set_add(&move.slots, slot);
        move.keys += layout->keys[slot];
        move.bytes += layout->bytes[slot];
        n_wanted--;
    }
    *ret_move = move;
    return true;
}

void kvctl_layout_apply(struct kvctl_layout *layout, const struct kvctl_move *move)
{
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_set_has(&move->slots, slot)) {
            layout->owners[slot] = (uint8_t)move->target;
        }
    }
}
