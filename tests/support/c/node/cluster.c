/* Life of the nodes of a cluster, and its time. */
#include "tests/support/c/node/cluster_internal.h"

#include "common/assert.h"
#include "tests/support/c/net/hello.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/random.h"
#include "tests/support/c/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- life of nodes */

struct cluster *cluster_new(const struct cluster_options *options)
{
    struct cluster *cluster = calloc(1, sizeof *cluster);

    KV_ASSERT(cluster && options->n_nodes >= 1 && options->n_nodes <= CLUSTER_NODES_MAX);
    cluster->options = *options;
    cluster->now_ns = UINT64_C(1000000000000);
    cluster->random = kv_test_random_start(options->seed);
    for (unsigned i = 1; i <= options->n_nodes; i++) {
        struct sim_node *node = &cluster->nodes[i];

        node->cluster = cluster;
        node->id = i;
        node->disk = fake_disk_new(options->seed * 16 + i);
        snprintf(cluster->addresses[i - 1], sizeof cluster->addresses[0], "node%u:4701", i);
        cluster->members[i - 1] = (struct kv_node_member){i, cluster->addresses[i - 1]};
    }
    return cluster;
}

static void end_node(struct cluster *cluster, struct sim_node *node)
{
    node->up = false;
    node->node = NULL;
    node->incarnation++;
    while (node->requests) {
        node->requests->node = 0;
        node->requests = node->requests->next;
    }
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        cluster->links[node->id][i] = 0;
        cluster_lose_link(cluster, i, node->id);
    }
}

int cluster_try_start(struct cluster *cluster, unsigned id, struct kv_error *ret_error)
{
    struct sim_node *node = &cluster->nodes[id];
    struct kv_env env = cluster_env_of(node);
    struct kv_node_options options = {
        .cluster_id = 77,
        .node_id = id,
        .members = cluster->members + (node->joined_by ? node->joined_by - 1 : 0),
        .n_members = node->joined_cluster_id    ? node->joined_by > 0
                     : cluster->options.n_first ? cluster->options.n_first
                                                : cluster->options.n_nodes,
        .joined_cluster_id = node->joined_cluster_id,
        .client_address = cluster->addresses[id - 1],
        .version = "test",
        .wal_segment_bytes =
            cluster->options.wal_segment_bytes ? cluster->options.wal_segment_bytes : KV_MIB,
        .snapshot_log_bytes = cluster->options.snapshot_log_bytes,
        .machine_version = node->version,
        .upgrade_wait_ms = cluster->options.upgrade_wait_ms,
        .cache_prefix = cluster->options.cache_prefix,
        .ops = &cluster_node_ops,
        .arg = node,
    };

    int status;

    KV_ASSERT(!node->up);
    memset(cluster->wanted[id], 0, sizeof cluster->wanted[id]);
    node->up = true;
    node->stopped = node->died = false;
    node->incarnation++;
    for (size_t i = 0; i < sizeof node->workers / sizeof node->workers[0]; i++) {
        node->workers[i] = (struct sim_worker){node, 0};
    }
    status = kv_node_open(&options, &env, &node->node, ret_error);
    if (status != 0) {
        end_node(cluster, node);
        fake_disk_crash(node->disk);
        return status;
    }
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        if (i != id && cluster->nodes[i].up) {
            cluster_try_connect(cluster, i, id);
        }
    }
    kv_node_turn(node->node);
    return 0;
}

void cluster_start_joined(struct cluster *cluster, unsigned id, uint64_t cluster_id)
{
    cluster->nodes[id].joined_cluster_id = cluster_id;
    cluster->nodes[id].joined_by = cluster_await_leader(cluster, 10000);
    cluster_start(cluster, id);
}

void cluster_join(struct cluster *cluster, unsigned id, unsigned replaces)
{
    Kv__MemberAdd command = KV__MEMBER_ADD__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    command.peer_address = cluster->addresses[id - 1];
    command.nonce = id;
    command.replaces = replaces;
    do {
        unsigned leader = cluster_await_leader(cluster, 10000);

        sent = cluster_submit(cluster, leader, &request);
        KV_ASSERT(sent);
    } while (cluster_await(cluster, sent, 10000) != KV__CODE__OK);
    KV_ASSERT(sent->reply->member_add->node_id == id);
    cluster_start_joined(cluster, id, sent->reply->member_add->cluster_id);
    cluster_request_free(sent);
}

void cluster_set_version(struct cluster *cluster, unsigned id, uint32_t version)
{
    cluster->nodes[id].version = version;
}

void cluster_start(struct cluster *cluster, unsigned id)
{
    struct kv_error error = {0};

    if (cluster_try_start(cluster, id, &error) != 0) {
        fprintf(stderr, "node %u does not start: %s\n", id, error.message);
        KV_ASSERT(false && "a node does not start");
    }
}

unsigned cluster_start_nodes(struct cluster *cluster, unsigned n)
{
    unsigned leader;

    for (unsigned id = 1; id <= n; id++) {
        cluster_start(cluster, id);
    }
    leader = cluster_await_leader(cluster, 5000);
    KV_ASSERT(leader != 0);
    return leader;
}

struct cluster *cluster_new_started(unsigned n_nodes, uint64_t seed)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = seed, .n_nodes = n_nodes, .delay_max_us = 300, .sync_max_us = 400});

    (void)cluster_start_nodes(cluster, n_nodes);
    return cluster;
}

struct kv_node_status cluster_status(struct cluster *cluster, unsigned id)
{
    struct kv_node_status status;

    kv_node_status_get(cluster_node(cluster, id), &status);
    return status;
}

bool cluster_has_died(const struct cluster *cluster, unsigned id)
{
    return cluster->nodes[id].died;
}

struct fake_disk *cluster_disk(struct cluster *cluster, unsigned id)
{
    return cluster->nodes[id].disk;
}

void cluster_crash(struct cluster *cluster, unsigned id)
{
    struct sim_node *node = &cluster->nodes[id];

    KV_ASSERT(node->up);
    kv_node_end_pause(node->node);
    /* What closing answers is not heard by anybody. */
    for (int state = KV_OP_QUEUED; state < KV_OP_STATES; state++) {
        struct kv_op *op = node->node->lists[state].first;

        while (op) {
            struct kv_op *next = op->next;

            if (!op->remote) {
                kv_node_release(node->node, op);
            }
            op = next;
        }
    }
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        cluster->links[id][i] = 0;
    }
    node->incarnation++; /* no job or message of the closing reaches anything */
    fake_disk_cut_at(node->disk, 1);
    kv_node_close(node->node);
    end_node(cluster, node);
    fake_disk_crash(node->disk);
}

void cluster_stop(struct cluster *cluster, unsigned id)
{
    kv_node_stop(cluster->nodes[id].node);
    kv_node_turn(cluster->nodes[id].node);
}

bool cluster_is_up(const struct cluster *cluster, unsigned id)
{
    return cluster->nodes[id].up;
}

void cluster_stall(struct cluster *cluster, unsigned id, enum cluster_worker worker, uint64_t ms)
{
    cluster->nodes[id].workers[worker].free_ns = cluster->now_ns + ms * 1000000;
}

void cluster_cut(struct cluster *cluster, unsigned from, unsigned to, bool cut)
{
    cluster->cut[from][to] = cut;
}

void cluster_isolate(struct cluster *cluster, unsigned id, bool isolated)
{
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        if (i != id) {
            cluster_cut(cluster, i, id, isolated);
            cluster_cut(cluster, id, i, isolated);
        }
    }
}

struct kv_node *cluster_node(struct cluster *cluster, unsigned id)
{
    return cluster->nodes[id].node;
}

void cluster_free(struct cluster *cluster)
{
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        if (cluster->nodes[i].up) {
            cluster_crash(cluster, i);
        }
        fake_disk_free(cluster->nodes[i].disk);
    }
    for (size_t i = 0; i < cluster->n_events; i++) {
        free(cluster->events[i].data);
    }
    free(cluster->events);
    free(cluster);
}

/* ---------------------------------------------------------------- time */

static void on_connect_event(struct cluster *cluster, const struct event *event)
{
    struct sim_node *to = &cluster->nodes[event->peer];
    struct sim_node *from = &cluster->nodes[event->node];
    bool accepted;

    if (cluster->links[event->node][event->peer] != 0 ||
        !cluster->wanted[event->node][event->peer]) {
        return;
    }
    if (!to->up || cluster->cut[event->node][event->peer] ||
        cluster->cut[event->peer][event->node]) {
        struct event again = *event;

        again.time_ns = cluster->now_ns + 20000000 + cluster_random_delay_ns(cluster);
        cluster_push_event(cluster, again);
        return;
    }
    accepted = hello_is_accepted(&from->handler, from->id, &to->handler, to->id);
    kv_node_turn(to->node);
    if (from->died) {
        return;
    }
    if (!accepted) {
        cluster_try_connect(cluster, event->node, event->peer);
        return;
    }
    cluster->links[event->node][event->peer] = ++cluster->next_link;
    from->handler.peer_info(from->handler.arg,
                            event->peer,
                            &(struct kv_peer_info){cluster->addresses[event->peer - 1],
                                                   "",
                                                   to->version ? to->version : KV_MACHINE_VERSION,
                                                   0});
    from->handler.connected(from->handler.arg, event->peer);
    to->handler.peer_info(to->handler.arg,
                          event->node,
                          &(struct kv_peer_info){cluster->addresses[event->node - 1],
                                                 "",
                                                 from->version ? from->version : KV_MACHINE_VERSION,
                                                 0});
    kv_node_turn(to->node);
}

/* True when the node had something to do. */
static bool handle_event(struct cluster *cluster, struct event *event)
{
    struct sim_node *node = &cluster->nodes[event->node];

    if (!node->up || event->incarnation != node->incarnation) {
        return false;
    }
    switch (event->kind) {
    case EVENT_MESSAGE:
        /* A cut way is silent: the connection stays, nothing arrives. */
        if (cluster->cut[event->peer][event->node]) {
            cluster_lose_link(cluster, event->peer, event->node);
            return false;
        }
        if (event->link != cluster->links[event->peer][event->node]) {
            return false;
        }
        node->handler.receive(node->handler.arg, event->peer, event->data, event->size);
        return true;
    case EVENT_JOB:
        event->job->run(event->job);
        event->job->done(event->job);
        return true;
    case EVENT_TIMER:
        if (event->order != node->timer_order) {
            return false;
        }
        kv_node_on_timer(node->node);
        return true;
    case EVENT_CONNECT:
        on_connect_event(cluster, event);
        return true;
    case EVENT_DISCONNECT:
        if (!cluster->wanted[event->node][event->peer]) {
            return false;
        }
        /* A connection made meanwhile goes, too: the node knows only one. */
        cluster->links[event->node][event->peer] = 0;
        node->handler.disconnected(node->handler.arg, event->peer, !cluster->nodes[event->peer].up);
        cluster_try_connect(cluster, event->node, event->peer);
        return true;
    }
    return false;
}

static void step(struct cluster *cluster)
{
    struct event event = cluster_pop_event(cluster);
    struct sim_node *node = &cluster->nodes[event.node];

    /* What a request took (takes_ms) makes the next events late. */
    if (event.time_ns > cluster->now_ns) {
        cluster->now_ns = event.time_ns;
    }
    if (handle_event(cluster, &event) && node->up) {
        kv_node_turn(node->node);
    }
    free(event.data);
    if (node->up && node->stopped) {
        kv_node_close(node->node);
        end_node(cluster, node);
    }
}

uint64_t cluster_now_ms(const struct cluster *cluster)
{
    return cluster->now_ns / 1000000;
}

bool cluster_run_until(struct cluster *cluster,
                       bool (*condition)(struct cluster *cluster, void *arg),
                       void *arg,
                       uint64_t max_ms)
{
    uint64_t end_ns = cluster->now_ns + max_ms * 1000000;

    while (!condition || !condition(cluster, arg)) {
        if (cluster->n_events == 0 || cluster->events[0].time_ns > end_ns) {
            cluster->now_ns = end_ns;
            return false;
        }
        step(cluster);
    }
    return true;
}

void cluster_run_ms(struct cluster *cluster, uint64_t ms)
{
    (void)cluster_run_until(cluster, NULL, NULL, ms);
}

void cluster_run_us(struct cluster *cluster, uint64_t us)
{
    const uint64_t end_ns = cluster->now_ns + us * 1000;

    while (cluster->n_events > 0 && cluster->events[0].time_ns <= end_ns) {
        step(cluster);
    }
    cluster->now_ns = end_ns;
}

unsigned cluster_leader(struct cluster *cluster)
{
    unsigned leader = 0;
    uint64_t term = 0;

    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        struct kv_replica_status status;

        if (!cluster->nodes[i].up) {
            continue;
        }
        kv_replica_status(cluster->nodes[i].node->replica, &status);
        if (status.role == KV_ROLE_LEADER && status.term > term) {
            leader = i;
            term = status.term;
        }
    }
    return leader;
}

static bool has_leader(struct cluster *cluster, void *arg)
{
    (void)arg;
    return cluster_leader(cluster) != 0;
}

unsigned cluster_await_leader(struct cluster *cluster, uint64_t max_ms)
{
    (void)cluster_run_until(cluster, has_leader, NULL, max_ms);
    return cluster_leader(cluster);
}

/* ---------------------------------------------------------------- the same state */

static bool all_applied_the_same(struct cluster *cluster, void *arg)
{
    uint64_t applied = 0;

    (void)arg;
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        struct kv_replica_status status;

        if (!cluster->nodes[i].up) {
            continue;
        }
        kv_replica_status(cluster->nodes[i].node->replica, &status);
        if (status.applied_index != status.commit_index ||
            (applied && applied != status.applied_index)) {
            return false;
        }
        applied = status.applied_index;
    }
    return applied > 0;
}

void cluster_check_same(struct cluster *cluster)
{
    const struct kv_machine *first = NULL;

    KV_ASSERT(cluster_run_until(cluster, all_applied_the_same, NULL, 20000));
    for (unsigned i = 1; i <= cluster->options.n_nodes; i++) {
        const struct kv_machine *machine;

        if (!cluster->nodes[i].up) {
            continue;
        }
        machine = cluster->nodes[i].node->machine;
        if (first) {
            KV_ASSERT(kv_machine_revision(machine) == kv_machine_revision(first));
            KV_ASSERT(kv_machine_state_hash(machine) == kv_machine_state_hash(first));
        }
        first = first ? first : machine;
    }
}
