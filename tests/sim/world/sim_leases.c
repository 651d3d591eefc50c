/* Leader leases. The profile "leases" has clocks up to the bound of their drift. The profile
 * "drift" has clocks beyond it, and must end with a stale read. */
#include "tests/sim/world/sim_leases.h"

#include "common/math/min_max.h"
#include "common/reached.h"

#include <inttypes.h>
#include <string.h>

enum { PPM = 1000000, BOUND_PPM = PPM / 100 * KV_CLOCK_DRIFT_PERCENT, FULL_LOAD_ONE_IN = 32 };

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_LEASES, below);
}

/* A short run of small puts and gets, so that it has many leaders for its cost. */
static void choose_light_load(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;

    profile->duration_ms =
        sim->options.duration_ms ? sim->options.duration_ms : 4000 + pick(sim, 8000);
    profile->types_percent = profile->queue_percent = profile->lives_percent = 0;
    profile->locks_percent = profile->topics_percent = profile->large_percent = 0;
    profile->n_followers = profile->n_resumers = 0;
    profile->elements = profile->element_bytes = 0;
    profile->crowds = profile->leases_are_full = false;
    profile->segment_bytes = 32 * KV_KIB;
    profile->n_keys = 3 + (unsigned)pick(sim, 10);
    profile->value_max = 32;
    profile->think_ms = 30 + (unsigned)pick(sim, 200);
    profile->n_readers = profile->n_clients / 2;
}

void sim_leases_choose(struct sim *sim)
{
    static const enum sim_fault frequent[] = {SIM_KILL,
                                              SIM_POWER,
                                              SIM_PAUSE,
                                              SIM_PARTITION,
                                              SIM_ONE_WAY,
                                              SIM_RESET,
                                              SIM_CLOCK,
                                              SIM_TRANSFER};
    struct sim_profile *profile = &sim->profile;

    profile->has_leader_leases = true;
    profile->has_bounded_drift = strcmp(profile->name, "leases") == 0;
    profile->drift_ppm = 4 * BOUND_PPM; /* most clocks are cut to the bound itself */
    profile->look_us = 0;               /* it makes clocks jump */
    profile->leader_percent = 50;
    profile->restart_ms = pick(sim, 2) ? 30 : 500;
    profile->is_upgraded = profile->is_upgraded && pick(sim, 4) == 0;
    profile->n_nodes += profile->n_nodes == 1 && sim->options.n_nodes == 0;
    for (size_t i = 0; i < sizeof frequent / sizeof frequent[0]; i++) {
        profile->fault_every_ms[frequent[i]] /= 4;
    }
    if (pick(sim, FULL_LOAD_ONE_IN) != 0) {
        choose_light_load(sim);
    }
    if (pick(sim, 5) == 0) {
        sim_members_choose(sim);
    }
}

uint64_t sim_leases_bound_rate(const struct sim *sim, uint64_t rate_ppm)
{
    return sim->profile.has_bounded_drift
               ? kv_min_u64(kv_max_u64(rate_ppm, PPM - BOUND_PPM), PPM + BOUND_PPM)
               : rate_ppm;
}

void sim_leases_on_pause(struct sim_node *node, uint64_t pause_ns)
{
    struct sim *sim = node->sim;
    const uint64_t now_ns = sim_node_now_ns(node);
    const uint64_t missed_ns = pause_ns * node->clock.rate_ppm / PPM;

    if (!sim->profile.has_leader_leases) {
        return;
    }
    if (sim->profile.lives_percent == 0 && now_ns > missed_ns && pick(sim, 2)) {
        KV_REACHED("host-suspended");
        sim_note(sim, node->id, "its monotonic clock stands still");
        node->told_ns = now_ns;
        node->clock.global_ns = sim->now_ns;
        node->clock.local_ns = now_ns - missed_ns;
    }
    /* As a proxy may do. The others then elect as early as they can. */
    for (unsigned i = pick(sim, 2) ? sim->profile.n_nodes : 0; i > 0; i--) {
        if (i != node->id) {
            sim_net_lose(sim, i, node->id);
        }
    }
}

bool sim_leases_draft(struct sim *sim, Kv__Request *request)
{
    static Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    bool is_on = false;

    if (!sim->profile.has_leader_leases) {
        return false;
    }
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        is_on = is_on || (sim->nodes[i].is_up &&
                          kv_machine_settings_of(sim->nodes[i].node->machine)->leader_leases);
    }
    if (pick(sim, is_on ? 60 : 2) != 0) {
        return false;
    }
    set.name = (char *)(uintptr_t) "leader-leases";
    set.value = !is_on;
    request->command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request->config_set = &set;
    return true;
}

void sim_leases_watch(struct sim_node *leader)
{
    struct sim *sim = leader->sim;

    sim->led_term = kv_max_u64(sim->led_term, leader->node->replica_status.term);
    for (unsigned i = 1; i <= sim->profile.n_nodes && sim->profile.has_bounded_drift; i++) {
        const struct kv_node *node = sim->nodes[i].node;

        if (node && node->replica_status.term < sim->led_term &&
            kv_replica_has_lease(node->replica)) {
            sim_fail(sim,
                     "node %u holds a lease, though term %" PRIu64 " has had a leader",
                     i,
                     sim->led_term);
        }
    }
}
