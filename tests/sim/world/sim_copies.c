/* An old copy of a member's files takes the place of the files, after the faults: it must end,
 * since it has forgotten what it had acknowledged. A leader that never heard of it sees just a
 * laggard. A copy of an only voter is left out: it would lead a cluster of its own. So is one whose
 * forgotten vote could make a second leader of a term. */
#include "raft/replica_internal.h"
#include "tests/sim/world/sim.h"

enum { COPY_PERMILLE = 100 };

/* The files may still lack the newest members. */
static bool has_other_voters(const struct kv_replica *replica)
{
    return kv_members_count_voters(&replica->members.newest) > 1 &&
           kv_members_count_voters(&replica->members.committed) > 1;
}

void sim_copies_take(struct sim *sim)
{
    struct sim_admin *admin = &sim->admin;
    const unsigned id = 1 + (unsigned)sim_random(sim, SIM_RANDOM_STRIKES, admin->n_given);
    struct sim_node *node = &sim->nodes[id];

    if (!admin->copy && sim_chance(sim, SIM_RANDOM_STRIKES, COPY_PERMILLE) && node->is_up &&
        node->has_log && !node->is_damaged && has_other_voters(node->node->replica)) {
        sim_note(sim, id, "its files are copied");
        admin->copy = fake_disk_copy(node->disk);
        admin->copy_of = id;
    }
}

static bool may_put_back(struct sim *sim, const struct sim_node *node)
{
    return node->is_up && node->has_log && !node->is_damaged &&
           !kv_replica_is_leader(node->node->replica) && sim_members_has(sim, node->id) &&
           sim_members_can_lose(sim, node->id);
}

/* Who has heard of the last term that the node voted in asks for votes in later ones only. */
static bool is_vote_over(const struct sim *sim, const struct sim_node *old)
{
    for (unsigned i = 1; i <= sim->admin.n_given; i++) {
        const struct sim_node *node = &sim->nodes[i];
        struct kv_replica_status status;

        if (i == old->id || node->is_lost || node->is_damaged || !sim_members_has(sim, i)) {
            continue;
        }
        if (!node->is_up) {
            return false;
        }
        kv_replica_status(node->node->replica, &status);
        if (status.term < sim->admin.copy_term) {
            return false;
        }
    }
    return true;
}

/* What the node had acknowledged is counted before its disk has forgotten it. */
static void put_back(struct sim_node *node, struct fake_disk *copy)
{
    sim_note(node->sim, node->id, "an old copy of its files is put back");
    fake_disk_free(node->disk);
    node->disk = copy;
    checkers_new_disk(&node->sim->checkers, node->id);
    sim_node_restart_later(node);
}

void sim_copies_put_back(struct sim *sim)
{
    struct sim_admin *admin = &sim->admin;
    struct sim_node *node = &sim->nodes[admin->copy_of];
    struct kv_replica_status status;

    if (!admin->copy) {
        return;
    }
    if (node->is_old && is_vote_over(sim, node)) {
        put_back(node, admin->copy);
        admin->copy = NULL;
    } else if (!node->is_old && may_put_back(sim, node)) {
        kv_replica_status(node->node->replica, &status);
        admin->copy_term = status.term;
        sim_node_end(node, SIM_END_POWER);
        node->is_old = node->is_damaged = true;
    }
}
