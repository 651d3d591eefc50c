/* An entry with much work is applied in slices, and the node does other things in between: every
 * node ends with the same state, and nobody sees a request half done. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/limits.h"
#include "server/machine/machine.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { NODES = 3, PUTS = 200 };

static struct kv_arena arena;

static struct cluster *new_cluster(void)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = NODES, .delay_max_us = 300, .sync_max_us = 400});

    kv_arena_init(&arena, KV_MIB);
    (void)cluster_start_nodes(cluster, NODES);
    cluster_run_ms(cluster, 1000); /* the entry with the first settings has several requests, too */
    for (unsigned i = 1; i <= NODES; i++) {
        cluster_node(cluster, i)->options.apply_slice_effort = 1;
    }
    return cluster;
}

static void end_cluster(struct cluster *cluster)
{
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

/* In the middle of an entry, behind its first requests. */
static bool has_part(struct cluster *cluster, void *arg)
{
    const struct kv_node *node = cluster_node(cluster, *(unsigned *)arg);

    return node->applying.index != 0 && node->applying.slot >= 2;
}

static bool has_key(struct cluster *cluster, unsigned node, const char *key)
{
    return kv_machine_has_key(cluster_node(cluster, node)->machine,
                              kv_slice_of((const uint8_t *)key, strlen(key)));
}

static void submit_puts(struct cluster *cluster, unsigned node, struct cluster_request **requests)
{
    char name[16];

    for (unsigned i = 0; i < PUTS; i++) {
        (void)snprintf(name, sizeof name, "key%03u", i);
        requests[i] = cluster_submit(cluster, node, call_put(&arena, name, "v"));
        kv_arena_reset(&arena);
    }
}

static void await_all(struct cluster *cluster, struct cluster_request **requests, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(cluster_await(cluster, requests[i], 6000), KV__CODE__OK);
        cluster_request_free(requests[i]);
    }
}

static void a_read_between_slices_sees_whole_requests(void **state)
{
    struct cluster *cluster = new_cluster();
    unsigned leader = cluster_leader(cluster);
    struct cluster_request *requests[PUTS];
    struct cluster_request *read;
    Kv__Request *get;

    (void)state;
    submit_puts(cluster, leader, requests);
    assert_true(cluster_run_until(cluster, has_part, &leader, 5000));
    assert_true(has_key(cluster, leader, "key000"));
    assert_false(has_key(cluster, leader, "key199"));
    /* A linearizable read waits for the entry, one of this node's state does not. */
    get = call_get(&arena, "key000", 0);
    get->serializable = true;
    read = cluster_submit(cluster, leader, get);
    assert_int_not_equal(cluster_node(cluster, leader)->applying.index, 0);
    assert_int_equal(cluster_await(cluster, read, 0), KV__CODE__OK);
    cluster_request_free(read);
    read = cluster_submit(cluster, leader, call_get(&arena, "key199", 0));
    assert_int_equal(cluster_await(cluster, read, 5000), KV__CODE__OK);
    cluster_request_free(read);
    await_all(cluster, requests, PUTS);
    end_cluster(cluster);
}

static void a_snapshot_has_whole_entries(void **state)
{
    struct cluster *cluster = new_cluster();
    unsigned follower = 1 + cluster_leader(cluster) % NODES;
    struct cluster_request *requests[PUTS + 1];
    Kv__SnapshotNow command = KV__SNAPSHOT_NOW__INIT;
    Kv__Request snapshot = request_for(&command);

    (void)state;
    submit_puts(cluster, cluster_leader(cluster), requests);
    assert_true(cluster_run_until(cluster, has_part, &follower, 5000));
    requests[PUTS] = cluster_submit(cluster, follower, &snapshot);
    await_all(cluster, requests, PUTS + 1);
    /* It starts from what it has just written, and goes on with the entry behind it. */
    cluster_crash(cluster, follower);
    cluster_start(cluster, follower);
    end_cluster(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_between_slices_sees_whole_requests),
        cmocka_unit_test(a_snapshot_has_whole_entries),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
