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
#define LOCK "put { key: 'lock' value: 'me' if_absent: 1 }"
#define SCRIPT(text) "script { text: '" text "' keys: 'q' }"
#define POLL SCRIPT("return redis.call([[LPOP]], KEYS[1])")
#define SEND(node, ...) submit(node, request_of(__VA_ARGS__))
#define CALL(node, ...) reply_to(SEND(node, __VA_ARGS__))

enum { NODES = 3, REQUESTS_MAX = 256 };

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

/* Tells whether the write goes through the log. Both nodes have applied all earlier ones. */
static bool is_logged(unsigned node, const char *text)
{
    uint64_t before;

    cluster_run_ms(cluster, 5);
    before = n_logged();
    CALL(node, "%s", text);
    return n_logged() > before;
}

static void expect_as_logged(const char *text, Kv__Code code)
{
    struct kv_node *node = cluster_node(cluster, leader);
    uint8_t packed[3][1024] = {0};

    for (unsigned i = 0; i < 3; i++) {
        node->released_index = i == 2 ? UINT64_MAX : 0; /* forces the log */
        if (is_logged(i == 1 ? follower : leader, text) != (i == 2)) {
            fail_msg("try %u of %s", i, text);
        }
        assert_int_equal(sent[n_sent - 1]->reply->code, code);
        sent[n_sent - 1]->reply->id = 0;
        kv__reply__pack(sent[n_sent - 1]->reply, packed[i]);
        assert_memory_equal(packed[i], packed[0], sizeof packed[0]);
    }
    node->released_index = 0;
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

static void failed_conditions_are_noops(void **state)
{
    (void)state;
    CALL(leader, LOCK);
    expect_as_logged(LOCK, KV__CODE__EXISTS);
    expect_as_logged("put { key: 'lock' if_absent: 1 return_previous: 1 ttl_ms: 5 }",
                     KV__CODE__EXISTS);
    expect_as_logged("put { key: 'lock' if_value: 'you' }", KV__CODE__CONDITION_FAILED);
    expect_as_logged("put { key: 'lock' if_mod_revision: 0 }", KV__CODE__CONDITION_FAILED);
    expect_as_logged("put { key: 'q' if_present: 1 }", KV__CODE__NOT_FOUND);
    expect_as_logged("put_many { pairs { key: 'lock' } if_absent: 1 }", KV__CODE__EXISTS);
    expect_as_logged("append { key: 'q' if_present: 1 }", KV__CODE__NOT_FOUND);
    expect_as_logged("counter_add { key: 'q' if_present: 1 }", KV__CODE__NOT_FOUND);
    expect_as_logged("expire { key: 'q' ttl_ms: 5 }", KV__CODE__NOT_FOUND);
    expect_as_logged("delete { ranges { start: 'q' special: 1 } }", KV__CODE__OK);
    assert_true(is_logged(leader, "put { key: 'lock' if_value: 'me' }"));
}

static void absent_and_present_elements_make_noops(void **state)
{
    (void)state;
    CALL(leader, "hash_set { key: 'h' fields { name: 'a' } }");
    CALL(leader, "set_add { key: 's' members: 'a' }");
    CALL(leader, "zset_add { key: 'z' members { member: 'a' } }");
    expect_as_logged("hash_delete { key: 'h' fields: 'b' each: 1 }", KV__CODE__OK);
    expect_as_logged("hash_set { key: 'h' fields { name: 'a' } if_absent: 1 }", KV__CODE__EXISTS);
    expect_as_logged("set_add { key: 's' members: 'a' }", KV__CODE__OK);
    expect_as_logged("set_remove { key: 's' members: 'b' }", KV__CODE__OK);
    expect_as_logged("zset_remove { key: 'z' members: 'b' }", KV__CODE__OK);
    expect_as_logged("zset_add { key: 'z' members { member: 'b' } if_present: 1 }", KV__CODE__OK);
    assert_true(is_logged(leader, "set_add { key: 's' members: 'a' members: 'b' }"));
    assert_true(is_logged(leader, "zset_remove { key: 'z' members: 'b' members: 'a' }"));
}

static void a_transaction_is_a_noop_by_its_branch(void **state)
{
    const char *take = "txn { compares { range { start: 'lock' } exists: 0 } "
                       "then { put { key: 'lock' } } otherwise { get { key: 'lock' } } "
                       "otherwise { " POP " } }";

    (void)state;
    assert_true(is_logged(leader, take));
    expect_as_logged(take, KV__CODE__OK);
}

static void a_script_is_a_noop_once_it_is_stored(void **state)
{
    (void)state;
    assert_true(is_logged(leader, POLL));
    expect_as_logged(POLL, KV__CODE__OK);
    expect_as_logged("script { sha1: 'unknown' }", KV__CODE__NOT_FOUND);
    CALL(leader, PUSH);
    assert_true(is_logged(follower, POLL));
    assert_int_equal(popped(SEND(leader, POP)), 0);
}

static uint64_t rounds_of(const char *text)
{
    const uint64_t before = cluster_status(cluster, leader).confirm_rounds;

    assert_true(is_logged(leader, text));
    return cluster_status(cluster, leader).confirm_rounds - before;
}

static void scripts_that_need_the_log_get_no_more_dry_runs(void **state)
{
    static const char *const scripts[] = {
        SCRIPT("return redis.call([[INCR]], [[n]])"),
        SCRIPT("return redis.call([[PUBLISH]], [[t]], [[m]])"),
        SCRIPT("return redis.call([[TIME]])"),
        SCRIPT("return math.random(9)"),
        SCRIPT("return redis.call([[SRANDMEMBER]], [[s]])"),
        SCRIPT("for i = 1, 1e6 do end"),
        SCRIPT("for i = 1, 100 do redis.call([[SINTERCARD]], 2, [[s]], [[s]]) end"),
    };

    (void)state;
    CALL(leader, SCRIPT("for i = 1, 2 do redis.call([[SADD]], [[s]], tostring(i):rep(5e5)) end"));
    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        assert_int_equal(rounds_of(scripts[i]), 1);
        assert_int_equal(rounds_of(scripts[i]), 1);
        assert_int_equal(rounds_of(scripts[i]), 0);
    }
}

static void a_script_gets_dry_runs_again_when_its_queue_is_empty(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        CALL(leader, PUSH);
        assert_true(is_logged(leader, POLL));
    }
    assert_int_equal(rounds_of(POLL) + rounds_of(POLL), 0);
    assert_false(is_logged(follower, POLL));
}

static void a_busy_connection_gets_looks_again(void **state)
{
    struct cluster_request *first = SEND(leader, PUSH);
    unsigned n = 0;

    (void)state;
    reply_to(first);
    cluster_use_connection(cluster, first);
    for (int i = 0; i < 17; i++) {
        CALL(leader, "set_add { key: 's' members: '%d' }", i);
    }
    while (is_logged(leader, "set_add { key: 's' members: '0' }")) {
        n++;
    }
    assert_int_equal(n, 14);
    assert_false(is_logged(leader, "set_add { key: 's' members: '0' }"));
}

/* The entry that would expire the key cannot be committed yet. */
static void a_due_lock_is_not_taken(void **state)
{
    const char *held = "script { text: 'return redis.call([[GET]], [[lock]])' }";
    struct cluster_request *lock, *script;

    (void)state;
    CALL(leader, "%s", held);
    CALL(leader, "put { key: 'lock' ttl_ms: 10 }");
    for (unsigned i = 1; i <= NODES; i++) {
        cluster_stall(cluster, i, CLUSTER_LOG, 100);
    }
    cluster_run_ms(cluster, 20);
    script = SEND(leader, "%s", held);
    cluster_run_ms(cluster, 20);
    lock = SEND(leader, LOCK);
    cluster_run_ms(cluster, 20);
    assert_false(script->done);
    assert_int_equal(reply_to(lock)->code, KV__CODE__OK);
}

static void a_stamp_of_the_node_is_logged_only_to_renew_its_session(void **state)
{
    const uint64_t id = CALL(leader, "session_open { ttl_ms: 4000 }")->session_open->session_id;
    const uint64_t before = n_logged();

    (void)state;
    for (int i = 1; i <= 20; i++) {
        cluster_run_ms(cluster, 300);
        cluster_prepare_op(cluster, &(struct kv_op){.repeats = true});
        assert_int_equal(
            popped(SEND(follower, "session { session_id: %" PRIu64 " sequence: %d } " POP, id, i)),
            0);
    }
    assert_int_equal(n_logged() - before, 5);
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
    const unsigned nodes[] = {leader, follower};

    (void)state;
    for (size_t n = 0; n < 2; n++) {
        struct cluster_request *push;

        for (unsigned i = 1; i <= NODES; i++) {
            cluster_stall(cluster, i, CLUSTER_LOG, 100);
        }
        cluster_use_connection(cluster, NULL);
        push = SEND(nodes[n], "deadline_ms: 10 " PUSH);
        assert_int_equal(reply_to(push)->code, KV__CODE__DEADLINE);
        cluster_use_connection(cluster, push);
        assert_int_equal(popped(SEND(nodes[n], POP)), 1);
        assert_false(is_logged(nodes[n], POP));
    }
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
    pop->op.time_ms = kv_node_cluster_time_ms(node);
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

static void a_follower_that_lags_does_not_answer_empty(void **state)
{
    struct cluster_request *pop;

    (void)state;
    cluster_cut(cluster, leader, follower, true);
    CALL(leader, PUSH);
    pop = SEND(follower, POP);
    cluster_run_ms(cluster, 20);
    assert_false(pop->done);
    cluster_cut(cluster, leader, follower, false);
    assert_int_equal(popped(pop), 1);
}

static void a_follower_forwards_while_it_lacks_the_last_write(void **state)
{
    struct cluster_request *first = SEND(follower, POP);

    (void)state;
    first->listener.leaders_revision = reply_to(first)->revision + 1;
    cluster_use_connection(cluster, first);
    assert_true(is_logged(follower, POP));
    CALL(follower, LOCK);
    assert_false(is_logged(follower, POP));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_cluster, close_cluster)
    const struct CMUnitTest tests[] = {
        TEST(replies_are_those_of_the_log),
        TEST(failed_conditions_are_noops),
        TEST(absent_and_present_elements_make_noops),
        TEST(a_transaction_is_a_noop_by_its_branch),
        TEST(a_script_is_a_noop_once_it_is_stored),
        TEST(scripts_that_need_the_log_get_no_more_dry_runs),
        TEST(a_script_gets_dry_runs_again_when_its_queue_is_empty),
        TEST(a_busy_connection_gets_looks_again),
        TEST(a_due_lock_is_not_taken),
        TEST(a_stamp_of_the_node_is_logged_only_to_renew_its_session),
        TEST(a_noop_needs_the_right_to_write),
        TEST(a_write_with_an_effect_takes_no_confirm_round),
        TEST(a_stamped_pop_keeps_its_answer),
        TEST(a_connection_keeps_its_order),
        TEST(a_pop_follows_a_push_that_has_timed_out),
        TEST(pops_are_logged_in_order_when_their_key_appears),
        TEST(a_noop_within_an_entry_leaves_its_rest_alone),
        TEST(a_cut_off_leader_does_not_answer_empty),
        TEST(a_follower_that_lags_does_not_answer_empty),
        TEST(a_follower_forwards_while_it_lacks_the_last_write),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
