/* A cluster of real nodes (raft/, machine, server/node) in one thread: clock, network, workers and
 * disks are simulated from one seed. For tests of the node's core; time passes only in
 * cluster_run_*(). */
#ifndef KV_TESTS_SUPPORT_CLUSTER_H
#define KV_TESTS_SUPPORT_CLUSTER_H

#include "server/node/node.h"

#include <stdbool.h>
#include <stdint.h>

#define CLUSTER_NODES_MAX 7
#define CLUSTER_ITEMS_MAX 4096

struct cluster;
struct fake_disk;

struct cluster_options {
    uint64_t seed;
    unsigned n_nodes;
    unsigned n_first;            /* members of the new cluster; 0: all nodes */
    unsigned delay_max_us;       /* of a message, one way; at least 1 */
    unsigned sync_max_us;        /* of a job of a worker */
    unsigned drop_percent;       /* a dropped message resets its connection, as TCP would */
    uint64_t wal_segment_bytes;  /* 0: 1 MiB */
    uint64_t snapshot_log_bytes; /* 0: as in production */
    uint64_t upgrade_wait_ms;    /* 0: as in production */
    const struct kv_gate *gate;  /* what writes have that have no gate of their own; NULL */
    const char *cache_prefix;    /* of the new cluster; NULL: none */
    bool nodes_may_die;          /* a fatal error is the test's wish: cluster_has_died */
    bool follows_leader;         /* as in struct kv_op, for all requests */
};

struct cluster *cluster_new(const struct cluster_options *options);
void cluster_free(struct cluster *cluster);

/* Nodes are numbered from 1. */
void cluster_start(struct cluster *cluster, unsigned node);
/* Starts the nodes 1 to n, and returns the leader that they elect within five seconds. */
unsigned cluster_start_nodes(struct cluster *cluster, unsigned n);
/* Returns a cluster with quick disks and links that has a leader. */
struct cluster *cluster_new_started(unsigned n_nodes, uint64_t seed);
/* Adds the node by the leader, and starts it as kvd --join does; it must be the next one.
 * `replaces`: 0, or a member. */
void cluster_join(struct cluster *cluster, unsigned node, unsigned replaces);
/* The same for a node that the test has added itself. */
void cluster_start_joined(struct cluster *cluster, unsigned node, uint64_t cluster_id);
/* As cluster_start, for disks that the test has spoiled: a status, and why; the node is down then.
 */
int cluster_try_start(struct cluster *cluster, unsigned node, struct kv_error *ret_error);
/* As a program that knows no newer version of the machine, from its next start on; 0: the newest.
 */
void cluster_set_version(struct cluster *cluster, unsigned node, uint32_t version);
/* It ended with a fatal error, and waits for cluster_crash. */
bool cluster_has_died(const struct cluster *cluster, unsigned node);
/* To spoil it; see fake_disk.h. */
struct fake_disk *cluster_disk(struct cluster *cluster, unsigned node);
void cluster_crash(struct cluster *cluster,
                   unsigned node); /* kill -9: unsynced writes may be lost or torn */
void cluster_stop(struct cluster *cluster,
                  unsigned node); /* SIGTERM; gone when cluster_is_up says so */
bool cluster_is_up(const struct cluster *cluster, unsigned node);
/* The node's worker finishes nothing before so much time has passed. */
enum cluster_worker { CLUSTER_LOG, CLUSTER_FILE, CLUSTER_SNAPSHOT, CLUSTER_READ };
void cluster_stall(struct cluster *cluster, unsigned node, enum cluster_worker worker, uint64_t ms);
/* Cuts or mends the way from one node to another. */
void cluster_cut(struct cluster *cluster, unsigned from, unsigned to, bool cut);
void cluster_isolate(struct cluster *cluster, unsigned node, bool isolated);
/* Ends the connection that `from` has dialed. The opposite one stays. */
void cluster_lose_link(struct cluster *cluster, unsigned from, unsigned to);
struct kv_node *cluster_node(struct cluster *cluster, unsigned node);
struct kv_node_status cluster_status(struct cluster *cluster, unsigned node);

uint64_t cluster_now_ms(const struct cluster *cluster);
uint64_t cluster_random(struct cluster *cluster, uint64_t below);
void cluster_run_ms(struct cluster *cluster, uint64_t ms);
void cluster_run_us(struct cluster *cluster, uint64_t us);
/* Runs until the condition holds; false when it does not within max_ms of simulated time. */
bool cluster_run_until(struct cluster *cluster,
                       bool (*condition)(struct cluster *cluster, void *arg),
                       void *arg,
                       uint64_t max_ms);
/* The node that leads with the highest term, 0: none. Waits for one. */
unsigned cluster_leader(struct cluster *cluster);
unsigned cluster_await_leader(struct cluster *cluster, uint64_t max_ms);

/* A request under way. Its answer is kept here until cluster_request_free. */
struct cluster_request {
    struct kv_op op;
    Kv__Request *request;
    uint8_t *bytes;
    bool done;
    Kv__Reply *reply;                         /* not of streams */
    Kv__StreamItem *items[CLUSTER_ITEMS_MAX]; /* of a stream, the end included */
    size_t n_items;
    bool is_full;      /* a subscription's client takes nothing; cluster_make_room() when it does */
    uint64_t takes_ms; /* the clock goes on by so much while it is answered */
    struct kv_listener listener; /* each has a connection of its own */
    uint64_t sent_ms, done_ms;
    unsigned node; /* 0: the node that had it is gone */
    struct cluster *cluster;
    struct cluster_request *next;  /* of the same node */
    struct cluster_request **link; /* which points to it */
};
/* Sends a copy of the request to a node; deadline 0: 5 s. NULL when the node is down. A node that
 * crashes leaves it undone for ever (done stays false, node becomes 0). */
struct cluster_request *
cluster_submit(struct cluster *cluster, unsigned node, const Kv__Request *request);
/* As its client has packed it. */
struct cluster_request *
cluster_submit_bytes(struct cluster *cluster, unsigned node, struct kv_slice bytes);
struct cluster_request *
cluster_put(struct cluster *cluster, unsigned node, const char *key, const char *value);
struct cluster_request *cluster_get(struct cluster *cluster, unsigned node, const char *key);
/* Submits a progress request (kv_op.is_progress). */
struct cluster_request *cluster_ask_progress(struct cluster *cluster, unsigned node);
/* The next requests come by the connection of this one, which is freed last; NULL: each by its own.
 */
void cluster_use_connection(struct cluster *cluster, struct cluster_request *request);
/* The next request gets `listens`, `may_skip_log`, `repeats` and `tracking` of this op. A push
 * becomes an item whose message is "begun", "NAME=PAYLOAD", "invalid NAME" or "invalid". */
void cluster_prepare_op(struct cluster *cluster, const struct kv_op *like);
/* No turn of the node follows the next request: a write shares its entry with the one after it. */
void cluster_skip_turn(struct cluster *cluster);
/* Its client takes what comes from now on. */
void cluster_make_room(struct cluster_request *request);
void cluster_request_free(struct cluster_request *request);
/* Runs until it is done; its code, or -1 after max_ms. */
int cluster_await(struct cluster *cluster, struct cluster_request *request, uint64_t max_ms);

/* Asserts that all nodes that are up have applied the same and hold the same state, after letting
 * them settle. */
void cluster_check_same(struct cluster *cluster);

#endif
