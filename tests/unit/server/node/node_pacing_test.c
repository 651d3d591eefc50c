/* The leader spreads its window of entries over a long round trip. */
#include "tests/support/c/node/cluster.h"

#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 3, PUTS = 400, DELAY_MAX_MS = 40 };

static struct cluster *new_cluster(unsigned delay_max_us)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = NODES, .delay_max_us = delay_max_us, .sync_max_us = 400});

    for (unsigned i = 1; i <= NODES; i++) {
        cluster_start(cluster, i);
    }
    assert_int_not_equal(cluster_await_leader(cluster, 10000), 0);
    cluster_run_ms(cluster, 2000);
    return cluster;
}

/* Sends a put each millisecond. Returns the longest wait for an entry in the second half. */
static size_t longest_wait_ms(unsigned delay_max_us)
{
    static struct cluster_request *puts[PUTS];
    struct cluster *cluster = new_cluster(delay_max_us);
    const unsigned leader = cluster_leader(cluster);
    const struct kv_op_list *queue = &cluster_node(cluster, leader)->lists[KV_OP_QUEUED];
    size_t longest = 0;

    for (unsigned i = 0; i < PUTS; i++) {
        puts[i] = cluster_put(cluster, leader, "key", "value");
        cluster_run_ms(cluster, 1);
        longest = i >= PUTS / 2 && queue->count > longest ? queue->count : longest;
    }
    for (unsigned i = 0; i < PUTS; i++) {
        assert_int_equal(cluster_await(cluster, puts[i], 1000), KV__CODE__OK);
        cluster_request_free(puts[i]);
    }
    cluster_check_same(cluster);
    cluster_free(cluster);
    return longest;
}

static void test_a_write_waits_for_an_eighth_of_a_long_round_trip(void **state)
{
    (void)state;
    assert_in_range(longest_wait_ms(DELAY_MAX_MS * 1000), 1, 2 * DELAY_MAX_MS / 8);
}

static void test_a_write_does_not_wait_on_a_fast_network(void **state)
{
    (void)state;
    assert_int_equal(longest_wait_ms(300), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_waits_for_an_eighth_of_a_long_round_trip),
        cmocka_unit_test(test_a_write_does_not_wait_on_a_fast_network),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
