/* What chance hardly brings together (guard 6): a leader of four voters removes one, and is cut off
 * before anybody hears of it. The next leader is asked at once to remove that leader, while one
 * voter hears the old leader alone. Each side has two nodes; only one of them may be a majority. */
#include "tests/sim/world/sim.h"

enum { SPLIT_MS = 4000, WISH = 1, MEND = 2 };

static void cut_off(struct sim *sim, unsigned node, bool is_cut)
{
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        sim->links[i][node].is_cut = sim->links[node][i].is_cut = is_cut;
    }
}

static void push(struct sim *sim, unsigned node, uint64_t after_ms, uint64_t number)
{
    sim_push(sim,
             (struct sim_event){.time_ns = sim->now_ns + after_ms * SIM_MS,
                                .kind = SIM_EV_FAULT_END,
                                .lane = SIM_STRIKE,
                                .node = (uint8_t)node,
                                .incarnation = sim->nodes[node].incarnation,
                                .number = number});
}

static void begin(struct sim *sim, const struct sim_node *leader)
{
    const struct kv_replica_members *members = &leader->node->replica->members;

    if (members->uncommitted_index != 0 && kv_members_count_voters(&members->committed) == 4 &&
        kv_members_count_voters(&members->newest) == 3) {
        sim_note(sim, leader->id, "is cut off with a removal that nobody has heard of");
        cut_off(sim, leader->id, true);
        sim->split.old_leader = leader->id;
        push(sim, leader->id, SPLIT_MS, MEND);
    }
}

/* One of those that vote in the old leader's configuration goes over to it. */
static void divide(struct sim *sim, const struct sim_node *leader)
{
    const unsigned old = sim->split.old_leader;
    const struct kv_members *members = kv_replica_members(sim->nodes[old].node->replica);

    for (size_t i = 0; i < members->n; i++) {
        const unsigned id = (unsigned)members->list[i].id;

        if (members->list[i].is_voter && id != old && id != leader->id) {
            sim_note(sim, id, "hears node %u alone", old);
            cut_off(sim, id, true);
            sim->links[id][old].is_cut = sim->links[old][id].is_cut = false;
            break;
        }
    }
    sim->split.is_divided = true;
    push(sim, leader->id, 0, WISH);
}

void sim_split_watch(struct sim_node *leader)
{
    struct sim *sim = leader->sim;

    if (!sim->profile.is_split || sim->has_healed) {
        return;
    }
    if (sim->split.old_leader == 0) {
        begin(sim, leader);
    } else if (leader->id != sim->split.old_leader && !sim->split.is_divided &&
               sim->nodes[sim->split.old_leader].is_up) {
        divide(sim, leader);
    }
}

void sim_split_on_event(struct sim *sim, const struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->node];
    const struct kv_member_wish wish = {
        .kind = KV_WISH_REMOVE, .id = sim->split.old_leader, .yes = true};
    struct kv_error error;

    if (event->number == MEND) {
        for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
            cut_off(sim, i, false);
        }
        sim->split = (struct sim_split){0};
    } else if (node->is_up && node->incarnation == event->incarnation) {
        sim_note(sim, node->id, "is to remove node %u at once", sim->split.old_leader);
        (void)!kv_replica_wish(node->node->replica, &wish, &error);
        sim_node_turn(node);
    }
}
