/* Upgrades: nodes begin with a program that does not know the newest version of the machine, and
 * are stopped, one by one, to go on with the newer one; one of them goes back for a while. Nodes
 * that join later have the newer one. */
#include "tests/sim/world/sim.h"

#include "common/reached.h"

enum { BACK_PERCENT = 30 };

/* What the nodes of an upgrade know at first: any of the older versions. With users it is the
 * version before them. */
static uint32_t older_version(const struct sim *sim)
{
    if (sim->profile.change_percent > 0) {
        return KV_USERS_VERSION - 1;
    }
    return 1 + (uint32_t)(sim->options.seed % (KV_MACHINE_VERSION - 1));
}

void sim_versions_init(struct sim_node *node)
{
    struct sim *sim = node->sim;
    const uint64_t half_ms = sim->profile.duration_ms / 2;

    node->upgraded_ns = 0;
    if (!sim->profile.is_upgraded ||
        (sim->profile.n_first > 0 && node->id > sim->profile.n_first)) {
        return;
    }
    node->upgraded_ns = sim->now_ns + sim_random(sim, SIM_RANDOM_VERSIONS, half_ms) * SIM_MS;
    if (sim_random(sim, SIM_RANDOM_VERSIONS, 100) < BACK_PERCENT) {
        node->went_back_ns[0] =
            node->upgraded_ns + sim_random(sim, SIM_RANDOM_VERSIONS, half_ms) * SIM_MS / 2;
        node->went_back_ns[1] =
            node->went_back_ns[0] + sim_random(sim, SIM_RANDOM_VERSIONS, half_ms) * SIM_MS / 2;
    }
}

uint32_t sim_version_now(const struct sim_node *node)
{
    const uint64_t now_ns = node->sim->now_ns;
    const uint32_t fixed = node->sim->options.versions[node->id];
    const bool is_older = now_ns < node->upgraded_ns ||
                          (now_ns >= node->went_back_ns[0] && now_ns < node->went_back_ns[1]);

    return fixed ? fixed : is_older ? older_version(node->sim) : KV_MACHINE_VERSION;
}

void sim_versions_draft(Kv__Request *request)
{
    static Kv__ClusterUpgrade command = KV__CLUSTER_UPGRADE__INIT;

    request->command_case = KV__REQUEST__COMMAND_CLUSTER_UPGRADE;
    request->cluster_upgrade = &command;
}

void sim_versions_turn(struct sim_node *node)
{
    if (node->version != sim_version_now(node) && !node->node->stopping && !node->is_dying) {
        sim_note(node->sim, node->id, "is stopped: another program takes its place");
        kv_node_stop(node->node);
    }
}

/* Whoever has never said that it knows a version is never given anything of it, but for a member
 * that the operator has given up. */
bool sim_versions_may_end(struct sim_node *node, int status)
{
    if (status != KV_UNSUPPORTED || node->sim->options.versions[node->id] ||
        (node->newest_version <= node->version && !node->is_given_up)) {
        return false;
    }
    if (node->is_given_up) {
        KV_REACHED("given-up-comes-back");
        node->upgraded_ns = 0;
    }
    KV_REACHED("went-back-too-late");
    node->went_back_ns[1] = 0;
    return true;
}
