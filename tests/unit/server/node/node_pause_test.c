/* A large write pauses. No client sees it half done, and all nodes end with the same state. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/budget.h"
#include "server/machine/memory.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 3, MEMBERS = 3000 };

static struct kv_arena arena;
static struct cluster *cluster;
static unsigned leader;
static struct cluster_request *large;

static int set_up(void **state)
{
    (void)state;
    cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = NODES, .delay_max_us = 300, .sync_max_us = 400});
    kv_arena_init(&arena, 16 * KV_MIB);
    leader = cluster_start_nodes(cluster, NODES);
    cluster_node(cluster, leader)->options.apply_pause_steps = 10;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_budget_set_limit(0);
    cluster_check_same(cluster);
    cluster_request_free(large);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
    return 0;
}

static bool is_half_done(struct cluster *all, void *arg)
{
    const struct kv_node *node = cluster_node(all, leader);

    (void)arg;
    return kv_node_is_paused(node) && kv_machine_has_key(node->machine, kv_slice_str("first"));
}

/* Runs a transaction until it has paused between its first operation and this last one. */
static void begin_large(Kv__Request *last)
{
    Kv__Request *txn = call_txn(&arena);

    call_then(&arena, txn, call_put(&arena, "first", "text"));
    call_then(&arena, txn, call_zset_add(&arena, "zset", 0, MEMBERS));
    call_then(&arena, txn, last);
    large = cluster_submit(cluster, leader, txn);
    assert_true(cluster_run_until(cluster, is_half_done, NULL, 5000));
    assert_false(large->done);
}

static void expect(Kv__Request *request, Kv__Code code)
{
    struct cluster_request *sent = cluster_submit(cluster, leader, request);

    assert_int_equal(cluster_await(cluster, sent, 5000), code);
    cluster_request_free(sent);
}

static void what_is_taken_back_is_never_read(void **state)
{
    Kv__Request *get = call_get(&arena, "first", 0);

    (void)state;
    begin_large(call_set_add(&arena, "first", 0, 1));
    get->serializable = true;
    expect(get, KV__CODE__NOT_FOUND);
    assert_int_equal(cluster_await(cluster, large, 5000), KV__CODE__WRONG_TYPE);
}

static void the_node_answers_and_proposes_meanwhile(void **state)
{
    const struct kv_node *node = cluster_node(cluster, leader);
    Kv__Status status = KV__STATUS__INIT;
    Kv__Request request = request_for(&status);
    struct cluster_request *put;

    (void)state;
    begin_large(call_put(&arena, "last", ""));
    put = cluster_put(cluster, leader, "other", "");
    expect(&request, KV__CODE__OK);
    assert_true(kv_node_is_paused(node));
    assert_int_equal(put->op.state, KV_OP_PROPOSED);
    assert_int_equal(cluster_await(cluster, put, 5000), KV__CODE__OK);
    assert_int_equal(put->reply->revision, large->reply->revision + 1);
    cluster_request_free(put);
}

static void a_running_write_outlives_its_cancel_and_deadline(void **state)
{
    struct kv_node *node = cluster_node(cluster, leader);

    (void)state;
    begin_large(call_put(&arena, "last", ""));
    large->op.deadline_ns = node->earliest_deadline_ns = node->expire_ms = 0;
    kv_node_cancel(node, &large->op);
    assert_int_equal(cluster_await(cluster, large, 5000), KV__CODE__OK);
}

static bool has_committed_write(struct cluster *all, void *arg)
{
    const struct kv_node *node = cluster_node(all, leader);
    const struct kv_op *op = node->lists[KV_OP_PROPOSED].last;

    (void)arg;
    return op != &large->op && op->index <= node->replica_status.commit_index;
}

/* Lets the leader's deadline pass for a write of this node, committed behind the large one. */
static struct cluster_request *expire_behind_large(unsigned from, bool is_patient)
{
    struct kv_node *node = cluster_node(cluster, leader);
    struct cluster_request *put;

    node->options.apply_pause_steps = 1;
    begin_large(call_put(&arena, "last", ""));
    put = cluster_put(cluster, from, "other", "");
    put->op.is_patient = is_patient;
    assert_true(cluster_run_until(cluster, has_committed_write, NULL, 5000));
    assert_true(kv_node_is_paused(node));
    node->lists[KV_OP_PROPOSED].last->deadline_ns = kv_node_now_ns(node);
    node->earliest_deadline_ns = node->expire_ms = 0;
    return put;
}

static void a_committed_write_of_a_patient_client_outlives_its_deadline(void **state)
{
    struct cluster_request *put = expire_behind_large(leader, true);

    (void)state;
    assert_int_equal(cluster_await(cluster, put, 5000), KV__CODE__OK);
    cluster_request_free(put);
}

static void a_committed_write_of_a_follower_outlives_the_leaders_deadline(void **state)
{
    struct cluster_request *put = expire_behind_large(leader % NODES + 1, true);

    (void)state;
    assert_int_equal(cluster_await(cluster, put, 5000), KV__CODE__OK);
    cluster_request_free(put);
}

static void a_committed_write_keeps_the_deadline_of_its_client(void **state)
{
    struct cluster_request *put = expire_behind_large(leader, false);

    (void)state;
    assert_int_equal(cluster_await(cluster, put, 5000), KV__CODE__DEADLINE);
    assert_non_null(strstr(put->reply->message, "has not applied the write"));
    assert_int_equal(cluster_await(cluster, large, 5000), KV__CODE__OK);
    cluster_request_free(put);
}

static void a_crash_in_a_pause_loses_nothing(void **state)
{
    (void)state;
    begin_large(call_put(&arena, "last", ""));
    cluster_crash(cluster, leader);
    cluster_start(cluster, leader);
    expect(call_get(&arena, "last", 0), KV__CODE__OK);
}

static void a_node_that_became_unfit_gives_no_result(void **state)
{
    (void)state;
    begin_large(call_put(&arena, "last", ""));
    kv_node_become_unfit(cluster_node(cluster, leader), 1, 0);
    assert_int_equal(cluster_await(cluster, large, 5000), KV__CODE__OUTCOME_UNKNOWN);
}

static bool lends_memory(struct cluster *all, void *arg)
{
    (void)arg;
    return kv_machine_borrower_bytes(cluster_node(all, leader)->machine) > 0;
}

/* Leaves loose records of a large write, on a node whose next write may borrow memory. */
static struct kv_node *write_loose_records(void)
{
    struct kv_node *node = cluster_node(cluster, leader);

    kv_budget_set_limit(1024 * KV_MIB);
    assert_true(cluster_run_until(cluster, lends_memory, NULL, 5000));
    large = cluster_submit(cluster, leader, call_zset_add(&arena, "zset", 0, 10 * MEMBERS));
    assert_int_equal(cluster_await(cluster, large, 5000), KV__CODE__OK);
    assert_true(kv_machine_pack(node->machine, 0));
    return node;
}

static void a_write_that_fits_does_not_wait_for_packing(void **state)
{
    struct kv_node *node = write_loose_records();

    (void)state;
    expect(call_put(&arena, "next", ""), KV__CODE__OK);
    assert_true(kv_machine_pack(node->machine, 0));
}

static void a_write_that_might_not_fit_waits_for_packing(void **state)
{
    struct kv_node *node = write_loose_records();

    (void)state;
    kv_budget_set_limit(128 * KV_MIB);
    expect(call_put(&arena, "next", ""), KV__CODE__OK);
    assert_false(kv_machine_pack(node->machine, 0));
}

static void a_write_waits_for_packing_three_seconds_at_most(void **state)
{
    struct kv_node *node = write_loose_records();

    (void)state;
    kv_budget_set_limit(128 * KV_MIB);
    assert_true(kv_node_makes_room(node));
    node->memory.write_waits_since_ms -= 2999;
    assert_true(kv_node_makes_room(node));
    node->memory.write_waits_since_ms -= 1;
    assert_false(kv_node_makes_room(node));
    assert_true(kv_machine_pack(node->machine, 0));
}

static void a_snapshot_waits_for_packing_three_seconds_at_most(void **state)
{
    struct kv_node *node = write_loose_records();
    void *snapshot;

    (void)state;
    kv_budget_set_limit(1024 * KV_MIB);
    node->memory.unpacked_until_ms = kv_node_now_ns(node) / 1000000 + 10000;
    node->memory.unpacked_bytes = kv_node_store_target(node) / 8;
    assert_false(kv_node_packing_is_behind(node));
    node->memory.unpacked_bytes++;
    assert_null(kv_node_snapshot_begin(node));
    node->memory.unpacked_until_ms -= 3000;
    snapshot = kv_node_snapshot_begin(node);
    assert_non_null(snapshot);
    kv_node_snapshot_close(node, snapshot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_taken_back_is_never_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_node_answers_and_proposes_meanwhile, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_running_write_outlives_its_cancel_and_deadline, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_committed_write_of_a_patient_client_outlives_its_deadline, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_committed_write_of_a_follower_outlives_the_leaders_deadline, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_committed_write_keeps_the_deadline_of_its_client, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_crash_in_a_pause_loses_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_node_that_became_unfit_gives_no_result, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_write_that_fits_does_not_wait_for_packing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_write_that_might_not_fit_waits_for_packing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_write_waits_for_packing_three_seconds_at_most, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_snapshot_waits_for_packing_three_seconds_at_most, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
