/* Clock, workers and network of a cluster's nodes, as events of one queue. */
#include "tests/support/c/node/cluster_internal.h"

#include "common/assert.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/random.h"

#include <stdlib.h>
#include <string.h>

uint64_t cluster_random(struct cluster *cluster, uint64_t below)
{
    return kv_test_random_below(&cluster->random, below ? below : 1);
}

static bool is_earlier(const struct event *a, const struct event *b)
{
    return a->time_ns != b->time_ns ? a->time_ns < b->time_ns : a->order < b->order;
}

uint64_t cluster_push_event(struct cluster *cluster, struct event event)
{
    size_t i = cluster->n_events;

    event.order = ++cluster->order;
    if (i == cluster->capacity) {
        cluster->capacity = cluster->capacity ? cluster->capacity * 2 : 1024;
        cluster->events = realloc(cluster->events, cluster->capacity * sizeof event);
        KV_ASSERT(cluster->events);
    }
    cluster->n_events++;
    while (i > 0 && is_earlier(&event, &cluster->events[(i - 1) / 2])) {
        cluster->events[i] = cluster->events[(i - 1) / 2];
        i = (i - 1) / 2;
    }
    cluster->events[i] = event;
    return event.order;
}

struct event cluster_pop_event(struct cluster *cluster)
{
    struct event first = cluster->events[0];
    struct event last = cluster->events[--cluster->n_events];
    size_t i = 0;

    while (2 * i + 1 < cluster->n_events) {
        size_t child = 2 * i + 1;

        if (child + 1 < cluster->n_events &&
            is_earlier(&cluster->events[child + 1], &cluster->events[child])) {
            child++;
        }
        if (!is_earlier(&cluster->events[child], &last)) {
            break;
        }
        cluster->events[i] = cluster->events[child];
        i = child;
    }
    cluster->events[i] = last;
    return first;
}

/* ---------------------------------------------------------------- env: clock, workers, network */

static uint64_t clock_now(void *arg)
{
    return ((struct sim_node *)arg)->cluster->now_ns;
}

/* Turns in a row that a node may take at once, since it has more to do. A node that never waits
 * again would use up a core. */
#define BUSY_TURNS_MAX 50000u

static void clock_set_timer(void *arg, uint64_t deadline_ms)
{
    struct sim_node *node = arg;
    struct cluster *cluster = node->cluster;
    struct event event = {.kind = EVENT_TIMER, .node = node->id, .incarnation = node->incarnation};

    node->timer_order = 0;
    if (deadline_ms == UINT64_MAX) {
        node->busy_turns = 0;
        return;
    }
    event.time_ns = deadline_ms * 1000000;
    node->busy_turns = event.time_ns > cluster->now_ns ? 0 : node->busy_turns + 1;
    KV_ASSERT(node->busy_turns < BUSY_TURNS_MAX);
    if (node->busy_turns > 0) {
        event.time_ns = cluster->now_ns + 1000;
    }
    node->timer_order = cluster_push_event(cluster, event);
}

static uint64_t clock_random(void *arg)
{
    return cluster_random(((struct sim_node *)arg)->cluster, UINT64_C(1) << 30);
}

static const struct kv_clock_ops clock_ops = {
    clock_now, clock_set_timer, clock_random, clock_now, NULL};

static void worker_submit(void *arg, struct kv_job *job)
{
    struct sim_worker *worker = arg;
    struct cluster *cluster = worker->node->cluster;
    uint64_t begin = worker->free_ns > cluster->now_ns ? worker->free_ns : cluster->now_ns;

    worker->free_ns = begin + 1000 * (1 + cluster_random(cluster, cluster->options.sync_max_us));
    cluster_push_event(cluster,
                       (struct event){.time_ns = worker->free_ns,
                                      .kind = EVENT_JOB,
                                      .node = worker->node->id,
                                      .incarnation = worker->node->incarnation,
                                      .job = job});
}

static const struct kv_worker_ops worker_ops = {worker_submit};

static int net_start(void *arg, const struct kv_net_handler *handler)
{
    ((struct sim_node *)arg)->handler = *handler;
    return 0;
}

uint64_t cluster_random_delay_ns(struct cluster *cluster)
{
    return 1000 * (1 + cluster_random(cluster, cluster->options.delay_max_us));
}

void cluster_try_connect(struct cluster *cluster, unsigned from, unsigned to)
{
    cluster_push_event(
        cluster,
        (struct event){.time_ns = cluster->now_ns + cluster_random_delay_ns(cluster) * 3,
                       .kind = EVENT_CONNECT,
                       .node = from,
                       .peer = to,
                       .incarnation = cluster->nodes[from].incarnation});
}

static int net_add_peer(void *arg, uint64_t peer_id, const char *address)
{
    struct sim_node *node = arg;

    (void)address;
    KV_ASSERT(peer_id <= CLUSTER_NODES_MAX);
    node->cluster->wanted[node->id][peer_id] = true;
    cluster_try_connect(node->cluster, node->id, (unsigned)peer_id);
    return 0;
}

static void net_remove_peer(void *arg, uint64_t peer_id)
{
    struct sim_node *node = arg;
    struct cluster *cluster = node->cluster;

    /* Both ways: the other one's messages are not heard any more. */
    cluster->wanted[node->id][peer_id] = false;
    cluster->links[node->id][peer_id] = 0;
    cluster_lose_link(cluster, (unsigned)peer_id, node->id);
}

void cluster_lose_link(struct cluster *cluster, unsigned from, unsigned to)
{
    if (cluster->links[from][to] == 0) {
        return;
    }
    cluster->links[from][to] = 0;
    cluster_push_event(cluster,
                       (struct event){.time_ns = cluster->now_ns + cluster_random_delay_ns(cluster),
                                      .kind = EVENT_DISCONNECT,
                                      .node = from,
                                      .peer = to,
                                      .incarnation = cluster->nodes[from].incarnation});
}

static int net_send(void *arg,
                    uint64_t peer_id,
                    enum kv_net_class cls,
                    struct kv_slice head,
                    const struct kv_slice *bulk,
                    size_t n_bulk)
{
    struct sim_node *node = arg;
    struct cluster *cluster = node->cluster;
    unsigned to = (unsigned)peer_id;
    struct event event = {
        .kind = EVENT_MESSAGE,
        .node = to,
        .peer = node->id,
        .incarnation = cluster->nodes[to].incarnation,
        .link = cluster->links[node->id][to],
        .size = head.size,
    };

    (void)cls;
    if (event.link == 0) {
        return KV_CLOSED;
    }
    if (cluster_random(cluster, 1000) < cluster->options.drop_percent * 10) {
        cluster_lose_link(cluster, node->id, to);
        return 0;
    }
    for (size_t i = 0; i < n_bulk; i++) {
        event.size += bulk[i].size;
    }
    event.data = malloc(event.size + 1);
    KV_ASSERT(event.data);
    memcpy(event.data, head.data, head.size);
    for (size_t i = 0, offset = head.size; i < n_bulk; i++) {
        if (bulk[i].size > 0) {
            memcpy(event.data + offset, bulk[i].data, bulk[i].size);
        }
        offset += bulk[i].size;
    }
    event.time_ns = cluster->now_ns + cluster_random_delay_ns(cluster);
    if (event.time_ns < cluster->last_delivery_ns[node->id][to]) {
        event.time_ns = cluster->last_delivery_ns[node->id][to];
    }
    cluster->last_delivery_ns[node->id][to] = event.time_ns;
    cluster_push_event(cluster, event);
    return 0;
}

static const struct kv_net_ops net_ops = {
    .start = net_start, .add_peer = net_add_peer, .remove_peer = net_remove_peer, .send = net_send};

struct kv_env cluster_env_of(struct sim_node *node)
{
    return (struct kv_env){
        .disk = *fake_disk_ops(node->disk),
        .log_worker = {&worker_ops, &node->workers[0]},
        .file_worker = {&worker_ops, &node->workers[1]},
        .snapshot_worker = {&worker_ops, &node->workers[2]},
        .read_worker = {&worker_ops, &node->workers[3]},
        .net = {&net_ops, node},
        .clock = {&clock_ops, node},
    };
}
