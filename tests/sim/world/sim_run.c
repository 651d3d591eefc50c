/* The course of a run: load and faults, healing, and the checks at its end. */
#include "tests/sim/world/sim.h"

#include "tests/sim/check/locks.h"
#include "tests/sim/shards/shards.h"

#include <inttypes.h>

enum {
    HEAL_MAX_MS = 60000,     /* from the end of the faults until all is well */
    MEMBERS_MAX_MS = 180000, /* the same, when new nodes must have fetched all */
    DRAIN_MAX_MS = 60000,    /* until the last command has its end */
    SETTLE_MS = 2000,
};

/* What a whole cluster has and this one does not; NULL: every node that can be up is, one leads,
 * all have applied the same, each client has written. */
static const char *what_is_missing(struct sim *sim)
{
    uint64_t applied = 0;
    int64_t revision = 0;
    unsigned n_leaders = 0;

    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        struct kv_replica_status status;

        if (node->is_lost) {
            continue;
        }
        /* A removed one hears of it first, or is ended. */
        if (!node->is_up || !sim_members_has(sim, i)) {
            return node->is_up ? "a removed node runs" : "a node is down";
        }
        kv_replica_status(node->node->replica, &status);
        n_leaders += status.role == KV_ROLE_LEADER;
        if (status.applied_index != status.commit_index || status.applied_index == 0 ||
            (applied && applied != status.applied_index)) {
            return "a node has not applied everything";
        }
        applied = status.applied_index;
        revision = kv_machine_revision(node->node->machine);
    }
    if (!sim->load_ended && !sim_users_are_settled(sim)) {
        return "a user lacks a right";
    }
    if (sim->load_ended && !sim_dynamodb_is_done(sim)) {
        return "a job or a call of DynamoDB's API has not finished";
    }
    if (sim->load_ended && !sim->shards && !sim_lives_are_over(sim)) {
        return "a key or lease has not expired";
    }
    if (sim->load_ended &&
        !(sim_follow_is_caught_up(sim, revision) && sim_resume_is_caught_up(sim, revision))) {
        return "a stream is behind";
    }
    if (sim->load_ended && !sim_etcd_is_caught_up(sim, revision)) {
        return "a client of etcd's API is behind";
    }
    for (unsigned i = 0; i < sim->profile.n_clients && !sim->load_ended; i++) {
        if (sim->clients[i].healed_writes == 0) {
            return "a client has not written";
        }
    }
    if (sim_is_front(sim)) {
        return sim_shards_what_is_missing(sim->shards);
    }
    return n_leaders != 1                  ? "there is not one leader"
           : !sim_members_are_settled(sim) ? "members are still to change"
                                           : NULL;
}

static bool is_whole(struct sim *sim)
{
    return !what_is_missing(sim) && (!sim->next || is_whole(sim->next));
}

static bool is_quiet(struct sim *sim)
{
    for (unsigned i = 0; i < sim->profile.n_clients; i++) {
        if (sim->clients[i].n_pending > 0) {
            return false;
        }
    }
    return !what_is_missing(sim) && (!sim->next || is_quiet(sim->next));
}

/* Says what is still missing. */
static void fail_not_whole(struct sim *sim, const char *when)
{
    const char *missing = what_is_missing(sim);
    char text[360] = "";
    size_t size = 0;

    if (sim->next && !is_whole(sim->next)) {
        fail_not_whole(sim->next, when);
        return;
    }
    for (unsigned i = 1; i <= sim->profile.n_nodes && size < sizeof text; i++) {
        const struct sim_node *node = &sim->nodes[i];
        struct kv_replica_status status = {0};

        if (node->is_up) {
            kv_replica_status(node->node->replica, &status);
        }
        size += (size_t)snprintf(text + size,
                                 sizeof text - size,
                                 "; %u%s role %d term %" PRIu64 " commit %" PRIu64 "/%" PRIu64
                                 " applied %" PRIu64,
                                 i,
                                 node->is_lost ? " lost"
                                 : node->is_up ? ""
                                               : " down",
                                 (int)status.role,
                                 status.term,
                                 status.commit_index,
                                 status.last_index,
                                 status.applied_index);
    }
    for (unsigned i = 0; i < sim->profile.n_clients && size < sizeof text; i++) {
        size += (size_t)snprintf(text + size,
                                 sizeof text - size,
                                 "; client %u pending %u writes %" PRIu64,
                                 i,
                                 sim->clients[i].n_pending,
                                 sim->clients[i].healed_writes);
    }
    sim_fail(sim, "no progress %s: %s%s", when, missing ? missing : "calls are pending", text);
}

/* A judgement that knows nothing of the log: the search for an order, and the model of the store.
 */
static void judge(struct sim *sim)
{
    struct kv_report report;

    kv_check_history(sim->recorded, &(struct kv_check_options){0}, &report);
    sim->counts.keys_given_up += report.keys_given_up;
    if (report.verdict == KV_VERDICT_BAD) {
        sim_fail(sim, "the history is not linearizable: %.300s", report.text);
    }
}

static void check_end(struct sim *sim)
{
    uint64_t first_hash = 0;
    int64_t revision = 0;
    bool has_first = false;
    bool wants_truth = sim->profile.n_followers > 0 || sim->profile.n_resumers > 0 ||
                       sim->profile.lives_percent > 0 || sim->dynamodb || sim->shard;

    sim->counts.entries = sim->checkers.n_entries;
    sim->truth.times_alone = !wants_truth;
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        const struct kv_machine *machine;

        if (!sim->nodes[i].is_up) {
            continue;
        }
        machine = sim->nodes[i].node->machine;
        kv_machine_check_invariants(machine);
        if (!has_first) {
            first_hash = sim_node_state_hash(&sim->nodes[i]);
            revision = kv_machine_revision(machine);
            has_first = true;
        } else if (sim_node_state_hash(&sim->nodes[i]) != first_hash ||
                   kv_machine_revision(machine) != revision) {
            sim_fail(sim, "at the end node %u holds another state", i);
        }
    }
    sim_snapshots_check_end(sim);
    sim_members_check_end(sim);
    checkers_log_matching(&sim->checkers);
    history_check(&sim->history, &sim->checkers, &sim->truth);
    kv_history_timely(sim->recorded, sim->truth.timely, sim->truth.n_timely);
    if (wants_truth) {
        lives_check(&sim->lives, &sim->history, &sim->truth, &sim->checkers);
        locks_check(&sim->history, &sim->checkers);
        sim_follow_check(sim);
        sim_etcd_check(sim);
        sim_dynamodb_check(sim);
    }
}

static void check_all(struct sim *sim)
{
    for (struct sim *one = sim; one && !sim_has_failed(sim); one = one->next) {
        if (!sim_is_front(one)) {
            check_end(one);
        }
    }
    if (sim->shards && !sim_has_failed(sim)) {
        sim_shards_check(sim->shards);
    }
    if (!sim->profile.repeats && !sim_has_failed(sim)) {
        judge(sim);
    }
}

static void start_nodes(struct sim *sim)
{
    sim_dynamodb_begin(sim);
    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        if (!sim->nodes[i].is_lost) {
            sim_node_start(&sim->nodes[i]);
        }
    }
}

static void begin_load_and_faults(struct sim *sim)
{
    sim_members_begin(sim);
    sim_follow_begin(sim);
    sim_etcd_begin(sim);
    for (unsigned i = 0; i < sim->profile.n_clients + sim->profile.n_resumers; i++) {
        sim_client_open(sim, i);
    }
    sim->end_ns = sim->now_ns + sim->profile.duration_ms * SIM_MS;
    sim_faults_begin(sim);
}

static void end_faults(struct sim *sim)
{
    sim_note(sim, 0, "faults end");
    sim->has_healed = true;
    sim_faults_heal(sim);
}

static void end_load(struct sim *sim)
{
    sim->load_ended = true;
}

static void for_all(struct sim *sim, void (*fn)(struct sim *sim))
{
    for (; sim; sim = sim->next) {
        fn(sim);
    }
}

bool sim_run(struct sim *sim)
{
    for_all(sim, start_nodes);
    if (sim->shards) {
        sim_shards_begin(sim->shards);
        if (!sim_run_until(sim, sim_shards_are_joined, HEAL_MAX_MS)) {
            sim_fail(sim, "the clusters have not become shards");
        }
        sim_movers_begin(sim->shards);
    }
    for_all(sim, begin_load_and_faults);
    (void)sim_run_until(sim, NULL, sim->profile.duration_ms);
    for_all(sim, end_faults);
    sim_progress_check(sim, false);
    if (!sim_run_until(sim, is_whole, sim->profile.n_first > 0 ? MEMBERS_MAX_MS : HEAL_MAX_MS)) {
        fail_not_whole(sim, "after the faults had ended");
    }
    sim_progress_check(sim, true);
    for_all(sim, end_load);
    if (!sim_run_until(sim, is_quiet, DRAIN_MAX_MS)) {
        fail_not_whole(sim, "after the load had ended");
    } else if (sim->profile.n_followers + sim->profile.n_resumers > 0) {
        /* What is on its way to them comes. */
        (void)sim_run_until(sim, NULL, SETTLE_MS);
        (void)sim_run_until(sim, is_quiet, DRAIN_MAX_MS);
    }
    sim->counts.simulated_ns = sim->now_ns - sim->start_ns;
    check_all(sim);
    return !sim_has_failed(sim);
}
