/* Writes that change nothing skip the log, and clients cannot tell. */
#include "server/node/node_internal.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/node/cluster.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define POP "list_pop { key: 'q' }"
#define PUSH "list_push { key: 'q' elements: 'job' }"
#define SEND(node, ...) submit(node, request_of(__VA_ARGS__))
#define CALL(node, ...) reply_to(SEND(node, __VA_ARGS__))

enum { NODES = 3, REQUESTS_MAX = 64 };

static struct cluster *cluster;
static unsigned leader, follower;
static struct cluster_request *sent[REQUESTS_MAX];
static size_t n_sent;

static int open_cluster(void **state)
{
    (void)state;
    cluster = cluster_new_started(NODES, 1);
    cluster_run_ms(cluster, 1000);
    leader = cluster_leader(cluster);
    follower = leader % NODES + 1;
    return 0;
}

static int close_cluster(void **state)
{
    (void)state;
    cluster_check_same(cluster);
    while (n_sent > 0) {
        cluster_request_free(sent[--n_sent]);
    }
    cluster_free(cluster);
    return 0;
}

/* Takes the request. The result lives until the end of the test. */
static struct cluster_request *submit(unsigned node, Kv__Request *request)
{
    assert_true(n_sent < REQUESTS_MAX);
    sent[n_sent] = cluster_submit(cluster, node, request);
    kv__request__free_unpacked(request, NULL);
    return sent[n_sent++];
}

static Kv__Reply *reply_to(struct cluster_request *request)
{
    assert_int_not_equal(cluster_await(cluster, request, 10000), -1);
    return request->reply;
}

static size_t popped(struct cluster_request *pop)
{
    assert_int_equal(reply_to(pop)->code, KV__CODE__OK);
    return pop->reply->list_pop->n_elements;
}

static uint64_t n_logged(void)
{
    return cluster_status(cluster, leader).commands_proposed;
}

/* A follower's write always goes through the log. */
static void expect_as_logged(const char *text, Kv__Code code)
{
    const uint64_t before = n_logged();
    Kv__Reply *direct = CALL(leader, "%s", text), *logged;
    uint8_t packed[2][1024] = {0};

    assert_int_equal(n_logged(), before);
    logged = CALL(follower, "%s", text);
    assert_int_equal(n_logged(), before + 1);
    assert_int_equal(direct->code, code);
    direct->id = logged->id;
    assert_int_equal(kv__reply__pack(direct, packed[0]), kv__reply__pack(logged, packed[1]));
    assert_memory_equal(packed[0], packed[1], sizeof packed[0]);
}

static void replies_are_those_of_the_log(void **state)
{
    (void)state;
    expect_as_logged(POP, KV__CODE__OK);
    expect_as_logged("list_pop { keys: 'a' keys: 'b' count: 1000 }", KV__CODE__OK);
    expect_as_logged("set_pop { key: 'q' count: 3 }", KV__CODE__OK);
    expect_as_logged("zset_pop { key: 'q' }", KV__CODE__OK);
    expect_as_logged("delete { keys: 'a' keys: 'b' return_previous: 1 }", KV__CODE__OK);
    expect_as_logged("list_move { key: 'q' to: 'r' }", KV__CODE__NOT_FOUND);
    expect_as_logged("getdel { key: 'q' }", KV__CODE__NOT_FOUND);
}

static void a_noop_needs_the_right_to_write(void **state)
{
    (void)state;
    CALL(leader, "user_set { name: 'root' verifier: 'v' add_roles: 'root' }");
    CALL(
        leader,
        "user_set { name: 'reader' grants { grant { range { start: 'q' special: 1 } read: 1 } } }");
    CALL(leader, "identity: 2 auth_set { mode: 2 }");
    expect_as_logged("identity: 2 " POP, KV__CODE__OK);
    expect_as_logged("identity: 3 " POP, KV__CODE__PERMISSION);
    expect_as_logged(POP, KV__CODE__UNAUTHENTICATED);
}

static void a_write_with_an_effect_takes_no_confirm_round(void **state)
{
    const uint64_t rounds = cluster_status(cluster, leader).confirm_rounds;

    (void)state;
    CALL(leader, PUSH);
    assert_int_equal(popped(SEND(leader, "list_pop { keys: 'a' keys: 'q' }")), 1);
    CALL(leader, PUSH);
    assert_int_equal(CALL(leader, "delete { ranges { start: 'q' special: 1 } }")->delete_->deleted,
                     1);
    assert_int_equal(cluster_status(cluster, leader).confirm_rounds, rounds);
}

static void a_stamped_pop_keeps_its_answer(void **state)
{
    const uint64_t id = CALL(leader, "session_open { }")->session_open->session_id;

    (void)state;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(
            popped(SEND(leader, "session { session_id: %" PRIu64 " sequence: 1 } " POP, id)), 0);
        CALL(leader, PUSH);
    }
}

static void a_connection_keeps_its_order(void **state)
{
    const uint64_t before = n_logged();
    struct cluster_request *first = SEND(leader, POP);

    (void)state;
    cluster_use_connection(cluster, first);
    SEND(leader, PUSH);
    assert_int_equal(popped(SEND(leader, POP)), 1);
    assert_int_equal(popped(first), 0);
    assert_int_equal(n_logged(), before + 3);
}

static void a_pop_follows_a_push_that_has_timed_out(void **state)
{
    struct cluster_request *push;

    (void)state;
    for (unsigned i = 1; i <= NODES; i++) {
        cluster_stall(cluster, i, CLUSTER_LOG, 100);
    }
    push = SEND(leader, "deadline_ms: 10 " PUSH);
    assert_int_equal(reply_to(push)->code, KV__CODE__DEADLINE);
    cluster_use_connection(cluster, push);
    assert_int_equal(popped(SEND(leader, POP)), 1);
}

static void pops_are_logged_in_order_when_their_key_appears(void **state)
{
    struct kv_node *node = cluster_node(cluster, leader);
    struct cluster_request *first, *second, *other;

    (void)state;
    node->read_retry_ms = kv_node_now_ns(node) / 1000000 + 50;
    first = SEND(leader, POP);
    cluster_use_connection(cluster, first);
    second = SEND(leader, POP);
    cluster_use_connection(cluster, NULL);
    other = SEND(leader, "list_pop { key: 'other' }");
    CALL(leader, PUSH);
    assert_int_equal(popped(first), 1);
    assert_int_equal(popped(second), 0);
    assert_int_equal(popped(other), 0);
    assert_true(other->op.is_noop);
}

static void a_noop_within_an_entry_leaves_its_rest_alone(void **state)
{
    struct kv_node *node = cluster_node(cluster, leader);
    struct cluster_request *pop;

    (void)state;
    node->options.apply_slice_effort = 1;
    node->read_retry_ms = UINT64_MAX;
    pop = SEND(leader, POP);
    for (int i = 0; i < 40; i++) {
        SEND(leader, "lease_grant { ttl_ms: 100000 }");
    }
    /* Those after a full window share an entry. */
    reply_to(sent[KV_INFLIGHT_ENTRIES_MAX + 5]);
    assert_int_not_equal(node->applying.index, 0);
    (void)kv_node_serve_noop(node, &pop->op);
    assert_true(pop->done);
    node->read_retry_ms = 0;
    reply_to(sent[n_sent - 1]);
    cluster_check_same(cluster);
}

static void a_cut_off_leader_does_not_answer_empty(void **state)
{
    struct cluster_request *pop;

    (void)state;
    cluster_isolate(cluster, leader, true);
    pop = SEND(leader, "deadline_ms: 20000 " POP);
    cluster_run_ms(cluster, 4000);
    assert_int_equal(CALL(follower, PUSH)->code, KV__CODE__OK);
    assert_false(pop->done);
    cluster_isolate(cluster, leader, false);
    assert_int_equal(popped(pop), 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_cluster, close_cluster)
    const struct CMUnitTest tests[] = {
        TEST(replies_are_those_of_the_log),
        TEST(a_noop_needs_the_right_to_write),
        TEST(a_write_with_an_effect_takes_no_confirm_round),
        TEST(a_stamped_pop_keeps_its_answer),
        TEST(a_connection_keeps_its_order),
        TEST(a_pop_follows_a_push_that_has_timed_out),
        TEST(pops_are_logged_in_order_when_their_key_appears),
        TEST(a_noop_within_an_entry_leaves_its_rest_alone),
        TEST(a_cut_off_leader_does_not_answer_empty),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
