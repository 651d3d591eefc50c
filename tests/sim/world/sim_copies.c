/* An old copy of a member's files takes the place of the files, after the faults: it must end,
 * since it has forgotten what it had acknowledged. A leader that never heard of it sees just a
 * laggard. A copy of an only voter is left out: it would lead a cluster of its own. So is one whose
 * forgotten vote could make a second leader of a term, or that could elect a laggard: Raft
 * survives neither. */
#include "raft/replica_internal.h"
#include "tests/sim/world/sim.h"

#include <inttypes.h>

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

/* Who has heard of the last term that the node voted in asks for votes in later ones only. And no
 * candidate may lack an entry that was committed, or will be, by the node's acknowledgement. */
static bool may_forget(const struct sim *sim, const struct sim_node *old)
{
    uint64_t committed_by_all = UINT64_MAX;
    uint64_t last_index = 0;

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
        committed_by_all =
            status.commit_index < committed_by_all ? status.commit_index : committed_by_all;
        last_index = status.last_index > last_index ? status.last_index : last_index;
    }
    return committed_by_all >= sim->admin.copy_index || committed_by_all >= last_index;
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
    if (node->is_old && may_forget(sim, node)) {
        put_back(node, admin->copy);
        admin->copy = NULL;
    } else if (!node->is_old && may_put_back(sim, node)) {
        kv_replica_status(node->node->replica, &status);
        admin->copy_term = status.term;
        admin->copy_index = status.last_index;
        sim_note(sim, node->id, "is ended for its old copy, log %" PRIu64, status.last_index);
        sim_node_end(node, SIM_END_POWER);
        node->is_old = node->is_damaged = true;
    }
}
