/* When writes wait for their entry: for the window, for a sync, and for other clients. */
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

enum { CLIENTS_MAX = 8, STEP_US = 20, SYNC_MAX_US = 2000, WARM_US = 3000000, LOAD_US = 4000000 };

/* Each client sends its next put some time after an answer. */
struct load {
    unsigned n_clients;
    unsigned think_us[CLIENTS_MAX];
    bool is_open; /* that time counts from the last put, so answers do not change the rate */
};

struct outcome {
    uint64_t writes_per_entry;
    uint64_t held_us; /* writes were queued while no entry was in flight */
};

static struct outcome run_load(struct load load)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = 1, .delay_max_us = 1, .sync_max_us = SYNC_MAX_US});
    const struct kv_node *node = cluster_node(cluster, cluster_start_nodes(cluster, 1));
    struct cluster_request *connections[CLIENTS_MAX], *puts[CLIENTS_MAX];
    unsigned due_us[CLIENTS_MAX] = {0};
    struct outcome outcome = {0};

    for (unsigned i = 0; i < load.n_clients; i++) {
        connections[i] = cluster_put(cluster, 1, "key", "value");
        puts[i] = cluster_put(cluster, 1, "key", "value");
    }
    for (unsigned now_us = 0; now_us < WARM_US + LOAD_US; now_us += STEP_US) {
        for (unsigned i = 0; i < load.n_clients; i++) {
            if (!puts[i]->done && !load.is_open) {
                due_us[i] = now_us + load.think_us[i];
            } else if (puts[i]->done && now_us >= due_us[i]) {
                assert_int_equal(puts[i]->reply->code, KV__CODE__OK);
                cluster_request_free(puts[i]);
                cluster_use_connection(cluster, connections[i]);
                puts[i] = cluster_put(cluster, 1, "key", "value");
                due_us[i] += load.think_us[i];
            }
        }
        cluster_run_us(cluster, STEP_US);
        if (now_us >= WARM_US && node->n_proposals == 0 && node->lists[KV_OP_QUEUED].first) {
            outcome.held_us += STEP_US;
        }
    }
    outcome.writes_per_entry = node->commands_proposed / node->entries_proposed;
    /* The last puts wait for clients that never return. */
    for (unsigned i = 0; i < load.n_clients; i++) {
        assert_int_equal(cluster_await(cluster, puts[i], 10), KV__CODE__OK);
        cluster_request_free(puts[i]);
        cluster_request_free(connections[i]);
    }
    cluster_free(cluster);
    return outcome;
}

static void test_prompt_clients_share_one_entry(void **state)
{
    const struct load load = {.n_clients = 8, .think_us = {40, 60, 80, 100, 120, 140, 160, 180}};

    (void)state;
    assert_in_range(run_load(load).writes_per_entry, 7, 8);
}

static void test_a_lone_client_never_waits(void **state)
{
    (void)state;
    assert_int_equal(run_load((struct load){.n_clients = 1}).held_us, 0);
}

static void test_no_write_waits_for_an_occasional_client(void **state)
{
    (void)state;
    assert_int_equal(run_load((struct load){.n_clients = 2, .think_us = {0, 8000}}).held_us, 0);
}

static void test_only_trials_wait_if_waiting_lowers_the_rate(void **state)
{
    const struct load load = {.n_clients = 2, .think_us = {0, 2400}};

    (void)state;
    assert_in_range(run_load(load).held_us, 1, LOAD_US / 20);
}

static void test_only_trials_wait_under_a_fixed_rate(void **state)
{
    const struct load load = {.n_clients = 3, .think_us = {3500, 3700, 3900}, .is_open = true};

    (void)state;
    assert_in_range(run_load(load).held_us, 1, LOAD_US / 20);
}

static void test_writes_during_a_sync_share_an_entry_unless_it_stalls(void **state)
{
    struct cluster *cluster = new_cluster(DELAY_MAX_MS * 1000);
    const unsigned leader = cluster_leader(cluster);
    const struct kv_node *node = cluster_node(cluster, leader);
    struct cluster_request *puts[4];

    (void)state;
    cluster_stall(cluster, leader, CLUSTER_LOG, 1000);
    for (unsigned i = 0; i < 4; i++) {
        puts[i] = cluster_put(cluster, leader, "key", "value");
        cluster_run_us(cluster, 100);
    }
    assert_int_equal(node->n_proposals, 1);
    cluster_run_ms(cluster, 6);
    assert_int_equal(node->n_proposals, 2);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(cluster_await(cluster, puts[i], 3 * DELAY_MAX_MS), KV__CODE__OK);
        cluster_request_free(puts[i]);
    }
    cluster_free(cluster);
}

static void test_a_read_of_an_only_member_takes_one_turn(void **state)
{
    struct cluster *cluster = cluster_new_started(1, 1);
    struct kv_node *node = cluster_node(cluster, 1);
    struct cluster_request *get;

    (void)state;
    cluster_run_ms(cluster, 2000);
    get = cluster_get(cluster, 1, "key");
    assert_true(get->done);
    assert_false(node->again);
    cluster_request_free(get);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_waits_for_an_eighth_of_a_long_round_trip),
        cmocka_unit_test(test_a_write_does_not_wait_on_a_fast_network),
        cmocka_unit_test(test_prompt_clients_share_one_entry),
        cmocka_unit_test(test_a_lone_client_never_waits),
        cmocka_unit_test(test_no_write_waits_for_an_occasional_client),
        cmocka_unit_test(test_only_trials_wait_if_waiting_lowers_the_rate),
        cmocka_unit_test(test_only_trials_wait_under_a_fixed_rate),
        cmocka_unit_test(test_writes_during_a_sync_share_an_entry_unless_it_stalls),
        cmocka_unit_test(test_a_read_of_an_only_member_takes_one_turn),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
