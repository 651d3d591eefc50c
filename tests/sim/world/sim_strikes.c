/* Faults that strike at changes of the members: a link of the leader is cut when it appends or
 * commits one, and soon after that the leader dies, for good if a majority can go on without it. */
#include "tests/sim/world/sim.h"

enum { STRIKE_MS = 100 };

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_STRIKES, below);
}

/* The node that is added, promoted or, as it was, removed; else any. */
static unsigned choose_other(struct sim *sim, const struct sim_node *leader)
{
    const struct kv_members *newest = &leader->node->replica->members.newest;
    const struct kv_members *committed = &leader->node->replica->members.committed;

    for (unsigned id = 1; id <= sim->admin.n_given + 1 && pick(sim, 4) > 0; id++) {
        const struct kv_raft_member *now = kv_members_find(newest, id);
        const struct kv_raft_member *before = kv_members_find(committed, id);

        if (!now != !before || (now && now->is_voter != before->is_voter)) {
            return id;
        }
    }
    return 1 + (unsigned)pick(sim, sim->admin.n_given);
}

void sim_strike(struct sim_node *leader)
{
    struct sim *sim = leader->sim;
    struct sim_event end = {.kind = SIM_EV_FAULT_END,
                            .lane = SIM_STRIKE,
                            .node = (uint8_t)leader->id,
                            .incarnation = leader->incarnation};

    if (sim->has_healed || !sim_chance(sim, SIM_RANDOM_STRIKES, 10 * sim->profile.strike_percent)) {
        return;
    }
    end.peer = (uint8_t)choose_other(sim, leader);
    end.time_ns = sim->now_ns + pick(sim, STRIKE_MS * SIM_MS);
    sim->counts.faults[SIM_STRIKE]++;
    sim_note(sim, leader->id, "is not heard by %u, and will die soon", end.peer);
    sim->links[leader->id][end.peer].is_cut = true;
    sim_push(sim, end);
}

void sim_strike_end(struct sim *sim, const struct sim_event *event)
{
    struct sim_node *leader = &sim->nodes[event->node];
    const bool has_power = pick(sim, 3) == 0;
    const bool is_for_good = pick(sim, 2) && sim_members_can_lose(sim, leader->id);

    if (leader->is_up && leader->incarnation == event->incarnation && !sim->has_healed) {
        sim_note(sim, leader->id, is_for_good ? "is gone for good" : "dies");
        sim_node_end(leader, has_power ? SIM_END_KILLED : SIM_END_POWER);
        leader->is_lost = is_for_good;
        if (!is_for_good) {
            sim_node_restart_later(leader);
        }
    }
    /* What a machine without power had sent is lost. */
    sim->links[event->node][event->peer].is_cut = false;
}
