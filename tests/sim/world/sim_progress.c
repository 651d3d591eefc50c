/* The rule of progress: while a quorum has working disks and links, writes commit within a bound.
 * The disks of the other nodes are slow, or hang until the rule is judged. */
#include "tests/sim/world/sim.h"

#include "common/math/min_max.h"
#include "common/reached.h"

#include <inttypes.h>

enum {
    /* A stall, a handover, and an election that fails twice on a network with late messages. */
    WHOLE_BOUND_MS = 4000,
    /* Nodes of the quorum may first have to start, and to fetch a snapshot. */
    RECOVERING_BOUND_MS = 60000,
    PHASE_MAX_MS = 600000,
    TOGETHER_MS = 250,
    SLOW_JOB_MAX_MS = 2500,
};
/* Later than the end of any run. */
#define NEVER_NS (UINT64_C(86400000) * SIM_MS)

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_HANGS, below);
}

static bool is_bad(const struct sim *sim, unsigned id)
{
    return sim->progress.bad_disks >> id & 1;
}

/* ---------------------------------------------------------------- disks */

static void hang(struct sim_node *node)
{
    node->sim->progress.bad_disks |= UINT64_C(1) << node->id;
    node->stalled_until_ns = node->sim->start_ns + NEVER_NS;
    sim_note(node->sim, node->id, "its disk hangs");
}

static void slow_down(struct sim_node *node)
{
    struct sim *sim = node->sim;
    const unsigned longest_us = sim->profile.job_min_us + sim->profile.job_spread_us;

    sim->progress.bad_disks |= UINT64_C(1) << node->id;
    node->slow_disk = (unsigned)((100 + pick(sim, SLOW_JOB_MAX_MS)) * 1000 / longest_us);
    sim_note(sim, node->id, "its disk is %u times slower", node->slow_disk);
}

/* Returns when the jobs that the node has now are done. No later job may pass them. */
static uint64_t last_job_ns(const struct sim *sim, unsigned id)
{
    uint64_t last_ns = sim->now_ns;

    for (size_t i = 0; i < sim->n_events; i++) {
        const struct sim_event *event = &sim->events[i];

        if (event->kind == SIM_EV_JOB_RUN && event->node == id &&
            event->time_ns < sim->start_ns + NEVER_NS) {
            last_ns = kv_max_u64(last_ns, event->time_ns);
        }
    }
    return last_ns;
}

static void mend(struct sim_node *node)
{
    struct sim *sim = node->sim;
    const uint64_t never_ns = sim->start_ns + NEVER_NS;
    const uint64_t by_ns = never_ns - last_job_ns(sim, node->id);

    sim_hasten_jobs(sim, node->id, never_ns, by_ns);
    for (unsigned i = 0; i < SIM_WORKERS; i++) {
        node->workers[i].free_ns -= node->workers[i].free_ns >= never_ns ? by_ns : 0;
    }
    node->stalled_until_ns = node->slow_disk = 0;
    if (node->is_up) {
        node->node->replica->options.unsynced_writes_max = 0;
    }
    sim_note(sim, node->id, "its disk works again");
}

static void mend_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->profile.n_nodes; id++) {
        if (is_bad(sim, id)) {
            mend(&sim->nodes[id]);
        }
    }
    sim->progress = (struct sim_progress){0};
}

/* ---------------------------------------------------------------- a minority */

/* A node with damaged files may end itself at any time. */
static bool is_reliable(const struct sim_node *node)
{
    return !node->is_lost && !node->is_damaged && !node->is_given_up;
}

/* Strikes the leader first in most runs. Returns whether any disk is bad. */
static bool strike_minority(struct sim *sim)
{
    const unsigned n_nodes = sim->profile.n_nodes;
    unsigned id = pick(sim, 4) ? sim_leader(sim) : 1 + (unsigned)pick(sim, n_nodes);
    unsigned n_good = 0;

    for (unsigned i = 1; i <= n_nodes; i++) {
        n_good += is_reliable(&sim->nodes[i]);
    }
    for (unsigned i = 0; i < n_nodes / 2; i++, id = 1 + (unsigned)pick(sim, n_nodes)) {
        struct sim_node *node = &sim->nodes[id];

        if (!is_bad(sim, id) && n_good - is_reliable(node) > n_nodes / 2) {
            n_good -= is_reliable(node);
            (pick(sim, 3) ? hang : slow_down)(node);
        }
    }
    return sim->progress.bad_disks != 0;
}

static bool has_writes_waiting(const struct kv_node *node)
{
    return node->lists[KV_OP_QUEUED].first || node->lists[KV_OP_PROPOSED].first;
}

/* Counts the time in which writes wait and nothing commits. True: the phase may end. */
static bool watch_commits(struct sim *sim)
{
    struct sim_progress *progress = &sim->progress;
    uint64_t commit_index = progress->commit_index;
    bool waits = false;

    for (unsigned id = 1; id <= sim->profile.n_nodes; id++) {
        struct kv_node *node = sim->nodes[id].node;

        if (!sim->nodes[id].is_up) {
            /* A fault that began before the others ended can end a process later. */
            if (!is_bad(sim, id) && is_reliable(&sim->nodes[id])) {
                progress->bound_ns = RECOVERING_BOUND_MS * SIM_MS;
            }
            continue;
        }
        if (is_bad(sim, id)) {
            /* The usual limit is far above the writes of a run. */
            node->replica->options.unsynced_writes_max = progress->writes_max;
        }
        commit_index = kv_max_u64(commit_index, node->replica_status.commit_index);
        if (!is_bad(sim, id) || node->replica_status.role == KV_ROLE_LEADER) {
            waits = waits || has_writes_waiting(node);
        }
    }
    if (commit_index > progress->commit_index) {
        progress->commit_index = commit_index;
        progress->waited_ns = 0;
    } else if (waits) {
        progress->waited_ns += sim->now_ns - progress->looked_ns;
    }
    progress->looked_ns = sim->now_ns;
    if (progress->waited_ns > progress->bound_ns) {
        sim_fail(
            sim,
            "no progress: a quorum has working disks and links, but writes have waited %" PRIu64
            " ms after index %" PRIu64,
            progress->waited_ns / SIM_MS,
            commit_index);
    }
    return sim->now_ns >= progress->end_ns && progress->waited_ns == 0;
}

static void check_minority(struct sim *sim, uint64_t bound_ms)
{
    sim->progress = (struct sim_progress){.looked_ns = sim->now_ns, .bound_ns = bound_ms * SIM_MS};
    sim->progress.writes_max = 2 + pick(sim, 20);
    sim->progress.end_ns = sim->now_ns + (500 + pick(sim, 6000)) * SIM_MS;
    if (strike_minority(sim)) {
        KV_REACHED("progress-is-checked");
        if (!sim_run_until(sim, watch_commits, PHASE_MAX_MS)) {
            sim_fail(sim, "no progress: nothing commits, though a quorum has working disks");
        }
    }
    mend_all(sim);
}

/* ---------------------------------------------------------------- all disks */

static uint64_t count_handovers(const struct sim *sim)
{
    uint64_t n = 0;

    for (unsigned id = 1; id <= sim->profile.n_nodes; id++) {
        n += sim->nodes[id].is_up ? sim->nodes[id].node->replica_status.stall.handovers : 0;
    }
    return n;
}

/* No other node could do better, so the leader must stay. */
static void check_all(struct sim *sim)
{
    const uint64_t n_before = count_handovers(sim);
    const struct sim_node *leader = &sim->nodes[sim_leader(sim)];

    /* A disk that stalled earlier does not hang and return together with the others. */
    if (leader->node->replica_status.stall.wait_ms > TOGETHER_MS ||
        last_job_ns(sim, leader->id) > sim->now_ns + TOGETHER_MS * SIM_MS) {
        return;
    }
    KV_REACHED("all-disks-hang");
    for (unsigned id = 1; id <= sim->profile.n_nodes; id++) {
        hang(&sim->nodes[id]);
    }
    (void)sim_run_until(sim, NULL, 500 + pick(sim, 4000));
    mend_all(sim);
    (void)sim_run_until(sim, NULL, 1000);
    if (count_handovers(sim) > n_before) {
        sim_fail(sim, "the leader hands over, though all disks hang and return together");
    }
}

void sim_progress_check(struct sim *sim, bool is_whole)
{
    /* Members that change make another quorum. An upgrade stops nodes at any time. */
    const bool has_quorum = sim->profile.n_first == 0 && !sim->shards && sim_leader(sim) != 0;
    const bool is_steady = is_whole && !sim->profile.is_upgraded;
    const uint64_t throw = pick(sim, 8);

    if (!has_quorum || sim_has_failed(sim)) {
        return;
    }
    if (throw < (is_whole ? 4 : 2)) {
        check_minority(sim, is_steady ? WHOLE_BOUND_MS : RECOVERING_BOUND_MS);
    } else if (throw == 4 && is_steady) {
        check_all(sim);
    }
}
