/* Large writes wait for each other, and small ones of other clients pass them. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/limits.h"
#include "raft/replica_internal.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { LARGE = 20, FIELDS = KV_LARGE_WRITE_ELEMENTS + 1 };

static struct kv_arena arena;

static struct cluster *new_cluster(void)
{
    struct cluster *cluster =
        cluster_new(&(struct cluster_options){.seed = 1,
                                              .n_nodes = 3,
                                              .delay_max_us = 300,
                                              .sync_max_us = 400,
                                              .wal_segment_bytes = 64 * KV_MIB});

    kv_arena_init(&arena, 16 * KV_MIB);
    (void)cluster_start_nodes(cluster, 3);
    return cluster;
}

static struct cluster_request *write_large(struct cluster *cluster, unsigned node, unsigned i)
{
    char name[16];
    struct cluster_request *request;

    (void)snprintf(name, sizeof name, "hash%u", i);
    request = cluster_submit(cluster, node, call_hash_set(&arena, name, 0, FIELDS, "x"));
    kv_arena_reset(&arena);
    return request;
}

static unsigned count_done(struct cluster_request *const *requests)
{
    unsigned n = 0;

    for (unsigned i = 0; i < LARGE; i++) {
        n += requests[i]->done;
    }
    return n;
}

static void small_writes_pass_large_ones(void **state)
{
    struct cluster *cluster = new_cluster();
    unsigned leader = cluster_leader(cluster);
    struct cluster_request *large[LARGE], *small;

    (void)state;
    /* So that an entry has one of them. */
    for (unsigned i = 0; i < LARGE; i++) {
        large[i] = write_large(cluster, leader, i);
        large[i]->op.elements = KV_BATCH_ELEMENTS_MAX;
    }
    small = cluster_submit(cluster, leader, call_put(&arena, "key", "v"));
    assert_int_equal(cluster_await(cluster, small, 5000), KV__CODE__OK);
    assert_in_range(count_done(large), 0, LARGE / 2);
    cluster_request_free(small);
    for (unsigned i = 0; i < LARGE; i++) {
        assert_int_equal(cluster_await(cluster, large[i], 5000), KV__CODE__OK);
        cluster_request_free(large[i]);
    }
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

static void a_turn_proposes_a_bounded_amount(void **state)
{
    enum { N = 400 };
    static struct cluster_request *puts[N];
    static char value[30000];
    struct cluster *cluster = new_cluster();
    const unsigned leader = cluster_leader(cluster);
    struct kv_node *node = cluster_node(cluster, leader);

    (void)state;
    cluster_run_ms(cluster, 100);
    memset(value, 'v', sizeof value - 1);
    /* They queue up while the log seems full. */
    node->replica->n_pending += KV_PENDING_WRITES_MAX;
    for (unsigned i = 0; i < N; i++) {
        puts[i] = cluster_put(cluster, leader, "key", value);
    }
    node->replica->n_pending -= KV_PENDING_WRITES_MAX;
    kv_node_propose(node);
    assert_in_range(node->replica->proposed_bytes,
                    KV_APPEND_BYTES_MAX,
                    KV_APPEND_BYTES_MAX + KV_BATCH_BYTES_MAX);
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(cluster_await(cluster, puts[i], 5000), KV__CODE__OK);
        cluster_request_free(puts[i]);
    }
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

/* What waits as large is forwarded when another node leads. */
static void large_writes_survive_a_change_of_leader(void **state)
{
    struct cluster *cluster = new_cluster();
    unsigned leader = cluster_leader(cluster);
    struct cluster_request *large[LARGE];
    unsigned n_known = 0;

    (void)state;
    cluster_isolate(cluster, leader, true);
    for (unsigned i = 0; i < LARGE; i++) {
        large[i] = write_large(cluster, leader, i);
        large[i]->op.elements = KV_BATCH_ELEMENTS_MAX;
    }
    cluster_run_ms(cluster, 2000);
    cluster_isolate(cluster, leader, false);
    for (unsigned i = 0; i < LARGE; i++) {
        int code = cluster_await(cluster, large[i], 6000);

        /* The first one was proposed by the leader that was alone. */
        assert_true(code == KV__CODE__OK || code == KV__CODE__OUTCOME_UNKNOWN);
        n_known += code == KV__CODE__OK;
        cluster_request_free(large[i]);
    }
    assert_in_range(n_known, LARGE - 1, LARGE);
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

enum { PUTS = 16, LEFT_BYTES = 128 * KV_KIB };

/* From another node, so that it waits with the small ones. Two leave so much of the window. */
static struct cluster_request *forward_largest(struct cluster *cluster, unsigned node)
{
    static uint8_t value[KV_REQUEST_BYTES_MAX / PUTS - LEFT_BYTES / 2 / PUTS - 32];
    Kv__Request *txn = call_txn(&arena);
    struct cluster_request *request;
    char key[16];

    for (unsigned i = 0; i < PUTS; i++) {
        (void)snprintf(key, sizeof key, "value%u", i);
        txn = call_then(&arena, txn, call_put_bytes(&arena, key, value, sizeof value));
    }
    request = cluster_submit(cluster, node, txn);
    kv_arena_reset(&arena);
    return request;
}

static bool is_window_full(struct cluster *cluster, void *arg)
{
    struct kv_node *node = cluster_node(cluster, *(const unsigned *)arg);

    return !kv_flow_takes(node, 2 * LEFT_BYTES) && kv_flow_takes(node, LEFT_BYTES / 2);
}

/* The large one has few bytes: there is room for it in the window, and none for the one before. */
static void a_large_write_stays_behind_the_small_one_before_it(void **state)
{
    struct cluster *cluster = new_cluster();
    unsigned leader = cluster_leader(cluster);
    const unsigned other = leader % 3 + 1;
    static uint8_t value[2 * LEFT_BYTES];
    struct cluster_request *requests[4];

    (void)state;
    for (unsigned i = 1; i <= 3; i++) {
        cluster_stall(cluster, i, CLUSTER_LOG, 300);
    }
    requests[0] = forward_largest(cluster, other);
    requests[1] = forward_largest(cluster, other);
    assert_true(cluster_run_until(cluster, is_window_full, &leader, 1000));
    requests[2] = cluster_submit(cluster, leader, call_put_bytes(&arena, "k", value, sizeof value));
    cluster_use_connection(cluster, requests[2]);
    requests[3] = write_large(cluster, leader, 0);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(cluster_await(cluster, requests[i], 5000), KV__CODE__OK);
    }
    assert_true(requests[2]->reply->revision < requests[3]->reply->revision);
    for (unsigned i = 4; i-- > 0;) {
        cluster_request_free(requests[i]);
    }
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

static bool leads(struct cluster *cluster, void *arg)
{
    return cluster_leader(cluster) == *(const unsigned *)arg;
}

static void lead_again(struct cluster *cluster, unsigned node)
{
    Kv__LeaderTransfer transfer = KV__LEADER_TRANSFER__INIT;
    Kv__Request request = request_for(&transfer);
    struct cluster_request *sent;

    transfer.node_id = node;
    sent = cluster_submit(cluster, cluster_leader(cluster), &request);
    assert_int_equal(cluster_await(cluster, sent, 5000), KV__CODE__OK);
    cluster_request_free(sent);
    assert_true(cluster_run_until(cluster, leads, &node, 5000));
}

/* It went back to the queue when its leader had lost the others. */
static void a_large_write_follows_a_repeated_one(void **state)
{
    struct cluster *cluster = new_cluster();
    const unsigned node = cluster_leader(cluster);
    struct cluster_request *repeated, *large;

    (void)state;
    cluster_isolate(cluster, node, true);
    repeated = cluster_submit(cluster, node, call_put(&arena, "key", "v"));
    repeated->op.repeats = true;
    cluster_run_ms(cluster, 2000);
    assert_int_not_equal(cluster_leader(cluster), node);
    cluster_isolate(cluster, node, false);
    assert_int_equal(cluster_await(cluster, repeated, 3000), KV__CODE__OK);
    lead_again(cluster, node);
    cluster_use_connection(cluster, repeated);
    large = write_large(cluster, node, 0);
    assert_int_equal(cluster_await(cluster, large, 1000), KV__CODE__OK);
    cluster_request_free(large);
    cluster_request_free(repeated);
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

/* Sends a deletion of a key and of many more through a follower. Returns whether the leader has
 * proposed it without decoding it. */
static bool stays_packed(struct cluster *cluster, size_t n_keys, bool is_in_txn)
{
    const unsigned leader = cluster_leader(cluster);
    const struct kv_node *node = cluster_node(cluster, leader);
    Kv__KeyRange range = KV__KEY_RANGE__INIT, **ranges = calloc(n_keys, sizeof(Kv__KeyRange *));
    Kv__Delete command = KV__DELETE__INIT;
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request deletion = KV__REQUEST__INIT, outer = KV__REQUEST__INIT, *then = &deletion;
    struct cluster_request *request = cluster_put(cluster, leader, "a-long-name", "v");
    bool is_packed = false;
    int64_t revision;

    assert_int_equal(cluster_await(cluster, request, 5000), KV__CODE__OK);
    revision = request->reply->revision;
    cluster_request_free(request);
    range.start = (ProtobufCBinaryData){11, (uint8_t *)(uintptr_t) "a-long-name"};
    range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    for (size_t i = 0; i < n_keys; i++) {
        ranges[i] = &range;
    }
    command.n_ranges = n_keys;
    command.ranges = ranges;
    deletion.command_case = KV__REQUEST__COMMAND_DELETE;
    deletion.delete_ = &command;
    txn.n_then = 1;
    txn.then = &then;
    outer.command_case = KV__REQUEST__COMMAND_TXN;
    outer.txn = &txn;
    request = cluster_submit(cluster, (leader + 1) % 3, is_in_txn ? &outer : &deletion);
    for (unsigned i = 0; i < 100000 && !request->done; i++) {
        const struct kv_op *op = node->lists[KV_OP_PROPOSED].first;

        is_packed |= op && op->is_packed;
        cluster_run_us(cluster, 50);
    }
    assert_int_equal(cluster_await(cluster, request, 0), KV__CODE__OK);
    assert_int_equal(request->reply->revision, revision + 1);
    cluster_request_free(request);
    free(ranges);
    return is_packed;
}

/* Decoding on arrival cannot pause, and 300,000 short fields take over 50 ms. */
static void a_long_forwarded_write_is_decoded_when_it_is_applied(void **state)
{
    struct cluster *cluster = new_cluster();

    (void)state;
    assert_false(stays_packed(cluster, 20000, false));
    assert_false(stays_packed(cluster, 20000, true));
    assert_true(stays_packed(cluster, 70000, false));
    assert_true(stays_packed(cluster, 70000, true));
    cluster_check_same(cluster);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_writes_pass_large_ones),
        cmocka_unit_test(a_turn_proposes_a_bounded_amount),
        cmocka_unit_test(large_writes_survive_a_change_of_leader),
        cmocka_unit_test(a_large_write_stays_behind_the_small_one_before_it),
        cmocka_unit_test(a_large_write_follows_a_repeated_one),
        cmocka_unit_test(a_long_forwarded_write_is_decoded_when_it_is_applied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
