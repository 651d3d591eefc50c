/* The strongest claim to a slot wins. A repaired shard has the strongest kind of claim to exactly
 * the slots that it has won. So a repair that is run again comes to the same owners. */
#include "client/kvctl/shards/plan.h"

enum strength {
    NO_CLAIM,
    RESTORED,
    FENCED, /* a lost target may have taken the slot, and passed it on */
    SERVING,
};

/* The first two shards with the strongest claim. */
struct claimants {
    uint32_t first, second;
};

static bool is_taken(const struct kvctl_states *states, const Kv__Move *move)
{
    const Kv__ShardState *target = move ? states->of[move->id->target] : NULL;

    for (size_t i = 0; target && i < target->n_records; i++) {
        const Kv__MoveRecord *record = target->records[i];

        if (record->source == move->id->source && record->number == move->id->number) {
            return record->outcome == KV__MOVE_OUTCOME__MOVE_TAKEN;
        }
    }
    return false;
}

bool kvctl_claims(const struct kvctl_states *states, uint32_t shard, unsigned slot)
{
    const Kv__ShardState *state = states->of[shard];

    switch (state ? state->states.data[slot] : KV__SLOT_STATE__SLOT_AWAY) {
    case KV__SLOT_STATE__SLOT_OWNED:
        return true;
    case KV__SLOT_STATE__SLOT_LEAVING:
    case KV__SLOT_STATE__SLOT_FENCED:
        return !is_taken(states, state->move);
    default:
        return false;
    }
}

static enum strength strength_of(const struct kvctl_states *states, uint32_t shard, unsigned slot)
{
    if (!kvctl_claims(states, shard, slot)) {
        return NO_CLAIM;
    }
    if (states->of[shard]->needs_repair) {
        return RESTORED;
    }
    return kv_slot_is_served(states->of[shard]->states.data[slot]) ? SERVING : FENCED;
}

static struct claimants claimants_of(const struct kvctl_states *states, unsigned slot)
{
    struct claimants claimants = {0, 0};
    enum strength best = NO_CLAIM;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const enum strength strength = strength_of(states, n, slot);

        if (strength > best) {
            best = strength;
            claimants = (struct claimants){n, 0};
        } else if (strength == best && best != NO_CLAIM && claimants.second == 0) {
            claimants.second = n;
        }
    }
    return claimants;
}

/* Names the slot, and all later ones that need the same decision. */
static int ask_for_gift(const struct kvctl_states *states,
                        const uint8_t *gifts,
                        unsigned slot,
                        struct kv_error *ret_error)
{
    const struct claimants claimants = claimants_of(states, slot);
    struct kv_slot_set slots = {{0}};
    struct kvctl_slots_text named;

    for (; slot < KV_SLOTS; slot++) {
        const struct claimants others = claimants_of(states, slot);

        if (!gifts[slot] && others.first == claimants.first && others.second == claimants.second) {
            kv_slot_set_add(&slots, slot);
        }
    }
    named = kvctl_slots_text(&slots);
    if (claimants.first == 0) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "no shard has the slots %s: add --from with a backup set, which brings their keys. "
            "With only --give %s=N, shard N serves them without their keys",
            named.text,
            named.text);
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "shards %u and %u both have the slots %s: add --give %s=N for the shard "
                        "with the newer keys; the other one deletes its keys of them",
                        claimants.first,
                        claimants.second,
                        named.text,
                        named.text);
}

int kvctl_plan_repair(const struct kvctl_states *states,
                      const uint8_t gifts[KV_SLOTS],
                      uint8_t ret_owners[KV_SLOTS],
                      struct kv_error *ret_error)
{
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        const struct claimants claimants = claimants_of(states, slot);
        const uint32_t owner = gifts[slot] ? gifts[slot] : claimants.first;

        if (!gifts[slot] && (claimants.first == 0 || claimants.second != 0)) {
            return ask_for_gift(states, gifts, slot, ret_error);
        }
        if (strength_of(states, owner, slot) < strength_of(states, claimants.first, slot)) {
            return kv_error_set(ret_error,
                                KV_CONDITION_FAILED,
                                "shard %u has slot %u, so shard %u cannot get it: leave it out of "
                                "--give, and use `kvctl shard move` after the repair",
                                claimants.first,
                                slot,
                                owner);
        }
        ret_owners[slot] = (uint8_t)owner;
    }
    return 0;
}
