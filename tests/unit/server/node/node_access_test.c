/* Rights in a cluster: what the node answers itself, streams, followers that are behind. */
#include "server/machine/access/users.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/node/watch_rig.h"

#define AS_ADMIN "identity: 1 "
#define AS_CI "identity: 3 "
#define GRANTS(change) AS_ADMIN "user_set { name: 'ci' grants { " change " } }"
#define KEYS "range { start: 'a' special: 1 } "
#define GIVE GRANTS("grant { " KEYS "read: 1 } grant { " KEYS "topics: 1 read: 1 }")
#define TAKE GRANTS("clear_keys: 1 clear_topics: 1")
#define WATCH AS_CI "watch { " KEYS "credit: 1000000 }"
#define SUBSCRIBE AS_CI "subscribe { topic: 'a*' pattern: 1 credit: 1000000 }"

static struct cluster_request *send_text(struct cluster *cluster, unsigned node, const char *text)
{
    Kv__Request *request = request_of("%s", text);
    struct cluster_request *sent = cluster_submit(cluster, node, request);

    kv__request__free_unpacked(request, NULL);
    return sent;
}

static Kv__Code code_of(struct cluster *cluster, struct cluster_request *request)
{
    Kv__Code code;

    assert_true(cluster_run_until(cluster, is_done, request, 10000));
    code = request->reply ? request->reply->code : last_item(request)->code;
    cluster_request_free(request);
    return code;
}

#define EXPECT(cluster, node, expected, text) \
    assert_int_equal(code_of(cluster, send_text(cluster, node, text)), KV__CODE__##expected)

/* The user root has the identity 2, and ci has 3. */
static int open_cluster(void **state)
{
    struct cluster *cluster = cluster_new_started(3, 17);

    cluster_run_ms(cluster, 500);
    EXPECT(cluster, 1, OK, "user_set { name: 'root' verifier: 'v' add_roles: 'root' }");
    EXPECT(cluster, 1, OK, GIVE);
    EXPECT(cluster, 1, OK, "identity: 2 auth_set { mode: 2 }");
    cluster_run_ms(cluster, 100);
    *state = cluster;
    return 0;
}

static int close_cluster(void **state)
{
    cluster_free(*state);
    return 0;
}

static size_t count_told(const struct cluster_request *request)
{
    size_t n = 0;

    for (size_t i = 0; i < request->n_items; i++) {
        const Kv__StreamItem *item = request->items[i];

        n += item->item_case == KV__STREAM_ITEM__ITEM_WATCH ? item->watch->n_events : 0;
        n += item->item_case == KV__STREAM_ITEM__ITEM_TOPIC ? item->topic->n_messages : 0;
    }
    return n;
}

#define CHANGE AS_ADMIN "txn { then { put { key: 'a' } } then { publish { topic: 'a' } } }"

static void nothing_of_the_revoking_entry_is_sent(void **state)
{
    struct cluster *cluster = *state;
    const unsigned leader = cluster_leader(cluster);
    struct cluster_request *streams[] = {send_text(cluster, leader, WATCH),
                                         send_text(cluster, leader, SUBSCRIBE),
                                         send_text(cluster, a_follower(cluster), WATCH),
                                         send_text(cluster, a_follower(cluster), SUBSCRIBE)};
    struct cluster_request *revoke, *change;
    uint64_t applied;

    cluster_run_ms(cluster, 100);
    EXPECT(cluster, leader, OK, AS_ADMIN "role_set { name: 'unrelated' }");
    EXPECT(cluster, leader, OK, CHANGE);
    cluster_run_ms(cluster, 100);
    applied = cluster_status(cluster, leader).applied_index;
    cluster_skip_turn(cluster);
    revoke = send_text(cluster, leader, TAKE);
    change = send_text(cluster, leader, CHANGE);
    assert_int_equal(code_of(cluster, revoke), KV__CODE__OK);
    assert_int_equal(code_of(cluster, change), KV__CODE__OK);
    assert_int_equal(cluster_status(cluster, leader).applied_index, applied + 1);
    for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
        assert_non_null(strstr(await_end(cluster, streams[i])->message, "user ci may not"));
        assert_int_equal(count_told(streams[i]), 1);
        assert_int_equal(code_of(cluster, streams[i]), KV__CODE__PERMISSION);
    }
}

static void idle_streams_end_with_their_login(void **state)
{
    struct cluster *cluster = *state;
    struct cluster_request *streams[] = {
        send_text(cluster, 1, WATCH),
        send_text(cluster, 1, SUBSCRIBE),
        send_text(cluster, 1, AS_CI "watch { " KEYS "}"),
        send_text(cluster, 1, AS_CI "watch { " KEYS "credit: 999 start_revision: 1000 }"),
        send_text(cluster, 1, AS_CI "range { " KEYS "stream: 1 }"),
    };
    struct cluster_request *backup = send_text(cluster, 1, "identity: 2 backup { }");

    cluster_run_ms(cluster, 100);
    EXPECT(cluster, 2, OK, AS_ADMIN "user_set { name: 'ci' logout: 1 }");
    for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
        assert_int_equal(code_of(cluster, streams[i]), KV__CODE__UNAUTHENTICATED);
    }
    assert_false(backup->done);
    EXPECT(cluster, 2, OK, AS_ADMIN "user_set { name: 'root' logout: 1 }");
    assert_int_equal(code_of(cluster, backup), KV__CODE__UNAUTHENTICATED);
}

static void a_stream_begins_only_with_the_right(void **state)
{
    struct cluster *cluster = *state;
    struct cluster_request *partial;

    EXPECT(cluster, 1, OK, AS_ADMIN "put_many { pairs { key: 'a' } pairs { key: 'b' } }");
    EXPECT(cluster, 1, UNAUTHENTICATED, "watch { " KEYS "credit: 999 }");
    EXPECT(cluster,
           1,
           PERMISSION,
           AS_CI "watch { range { start: 'a' special: 2 } start_revision: 1 }");
    EXPECT(cluster, 1, PERMISSION, AS_CI "watch { range { special: 3 } }");
    EXPECT(cluster, 1, PERMISSION, AS_CI "subscribe { topic: '*' pattern: 1 }");
    EXPECT(cluster, 1, PERMISSION, AS_CI "range { range { special: 3 } stream: 1 credit: 999 }");
    EXPECT(cluster, 1, PERMISSION, AS_CI "backup { credit: 999 }");
    partial = send_text(
        cluster, 1, AS_CI "range { range { special: 3 } stream: 1 credit: 999 permitted_only: 1 }");
    (void)await_end(cluster, partial);
    assert_true(partial->n_items == 2 && partial->items[0]->range->n_kvs == 1);
    assert_int_equal(code_of(cluster, partial), KV__CODE__OK);
}

/* Each request comes to a follower that has missed the newest change of rights. */
static Kv__Code after_missed_change(struct cluster *cluster, const char *change, const char *text)
{
    const unsigned leader = cluster_leader(cluster);
    const unsigned follower = a_follower(cluster);
    struct cluster_request *request;
    Kv__Code code;

    cluster_run_ms(cluster, 100);
    cluster_cut(cluster, leader, follower, true);
    EXPECT(cluster, leader, OK, change);
    request = send_text(cluster, follower, text);
    cluster_run_ms(cluster, 5);
    cluster_cut(cluster, leader, follower, false);
    code = code_of(cluster, request);
    assert_int_equal(kv_machine_users(kv_node_machine(cluster_node(cluster, follower)))->revision,
                     kv_machine_users(kv_node_machine(cluster_node(cluster, leader)))->revision);
    return code;
}

static void a_follower_that_is_behind_waits_for_the_newest_rights(void **state)
{
    struct cluster *cluster = *state;

    assert_int_equal(after_missed_change(cluster, TAKE, AS_CI "get { key: 'a' }"),
                     KV__CODE__PERMISSION);
    assert_int_equal(
        after_missed_change(
            cluster, GIVE, AS_CI "deadline_ms: 2000 watch { " KEYS "start_revision: 1 }"),
        KV__CODE__DEADLINE);
    assert_int_equal(after_missed_change(cluster,
                                         AS_ADMIN "user_set { name: 'root' logout: 1 }",
                                         "identity: 2 snapshot_now { }"),
                     KV__CODE__UNAUTHENTICATED);
}

static void a_login_waits_for_the_users_but_not_for_a_leader(void **state)
{
    struct cluster *cluster = *state;
    const unsigned leader = cluster_leader(cluster);
    const unsigned follower = a_follower(cluster);

    EXPECT(cluster, leader, OK, AS_ADMIN "user_set { name: 'new' }");
    assert_null(
        kv_users_find(kv_machine_users(kv_node_machine(cluster_node(cluster, follower))), "new"));
    EXPECT(cluster, follower, OK, "login { }");
    assert_non_null(
        kv_users_find(kv_machine_users(kv_node_machine(cluster_node(cluster, follower))), "new"));
    cluster_isolate(cluster, follower, true);
    EXPECT(cluster, follower, OK, "login { }");
    cluster_run_ms(cluster, 2000);
    EXPECT(cluster, follower, OK, "login { }");
    EXPECT(cluster, follower, OK, AS_CI "status { }");
    EXPECT(cluster, follower, OK, AS_ADMIN "snapshot_now { }");
}

static void the_commands_of_the_node_have_their_rights(void **state)
{
    struct cluster *cluster = *state;
    const unsigned leader = cluster_leader(cluster);

    EXPECT(cluster, leader, UNAUTHENTICATED, "status { }");
    EXPECT(cluster, leader, UNAUTHENTICATED, "member_list { }");
    EXPECT(cluster, leader, OK, AS_CI "member_list { }");
    EXPECT(cluster, leader, PERMISSION, AS_CI "member_remove { node_id: 1 yes: 1 }");
    EXPECT(cluster, leader, PERMISSION, AS_CI "log_read { }");
    EXPECT(cluster, leader, PERMISSION, AS_CI "auth_report { }");
    EXPECT(cluster, leader, PERMISSION, AS_CI "leader_transfer { }");
    EXPECT(cluster, leader, INVALID, AS_ADMIN "user_set { name: 'ci' password: 'plain' }");
    assert_int_equal(cluster_leader(cluster), leader);
    EXPECT(cluster, leader, OK, "identity: 2 leader_transfer { }");
    cluster_check_same(cluster);
}

static void assert_row(const Kv__AuthRefusal *row, const char *expected)
{
    char text[256];

    (void)snprintf(text,
                   sizeof text,
                   "%s %s %.*s %s %d",
                   row->user,
                   row->right,
                   (int)row->example.len,
                   row->example.len ? (const char *)row->example.data : "",
                   row->command,
                   (int)row->count);
    assert_string_equal(text, expected);
}

static void the_trial_refuses_nothing_and_counts_each_request_once(void **state)
{
    struct cluster *cluster = *state;
    const unsigned leader = cluster_leader(cluster);
    const unsigned follower = a_follower(cluster);
    struct cluster_request *report;

    EXPECT(cluster, leader, OK, AS_ADMIN "auth_set { mode: 1 }");
    EXPECT(cluster, leader, OK, AS_CI "put_many { pairs { key: 'db/a' } pairs { key: 'x' } }");
    EXPECT(cluster, follower, OK, AS_CI "put { key: 'db/b' }");
    EXPECT(cluster, leader, OK, AS_CI "exists { keys: 'a' }");
    EXPECT(cluster, leader, OK, "get { key: 'x' }");
    EXPECT(cluster, leader, OK, AS_CI "snapshot_now { }");
    report = send_text(cluster, leader, AS_ADMIN "auth_report { reset: 1 }");
    assert_int_equal(cluster_await(cluster, report, 1000), KV__CODE__OK);
    assert_int_equal(report->reply->auth_report->n_refusals, 3);
    assert_row(report->reply->auth_report->refusals[0], "ci write db/b put 2");
    assert_row(report->reply->auth_report->refusals[1], " read x get 1");
    assert_row(report->reply->auth_report->refusals[2], "ci operate  snapshot_now 1");
    cluster_request_free(report);
    cluster_check_same(cluster);
    for (unsigned node = 1; node <= 3; node++) {
        report = send_text(cluster, node, AS_ADMIN "auth_report { }");
        assert_int_equal(cluster_await(cluster, report, 1000), KV__CODE__OK);
        assert_int_equal(report->reply->auth_report->n_refusals, 0);
        cluster_request_free(report);
    }
}

static void a_new_quota_counts_many_keys_without_further_requests(void **state)
{
    struct cluster *cluster = *state;
    struct cluster_request *list;
    char text[16384];

    for (unsigned i = 0; i < 3 * KV_QUOTA_COUNT_KEYS / 512; i++) {
        int n = snprintf(text, sizeof text, AS_ADMIN "put_many {");

        for (unsigned k = 0; k < 512; k++) {
            n += snprintf(text + n, sizeof text - n, " pairs { key: 'q%u.%u' }", i, k);
        }
        (void)snprintf(text + n, sizeof text - n, " }");
        EXPECT(cluster, 1, OK, text);
    }
    EXPECT(cluster, 1, OK, AS_ADMIN "quota_set { quota { prefix: 'q' keys: 10000 } }");
    cluster_run_ms(cluster, 500);
    list = send_text(cluster, 2, AS_ADMIN "quota_list { }");
    assert_int_equal(cluster_await(cluster, list, 1000), KV__CODE__OK);
    assert_false(list->reply->quota_list->quotas[0]->counting);
    assert_int_equal(list->reply->quota_list->quotas[0]->keys, 3 * KV_QUOTA_COUNT_KEYS);
    cluster_request_free(list);
    EXPECT(cluster, 3, QUOTA, AS_ADMIN "put { key: 'qq' }");
    EXPECT(cluster, 3, OK, AS_ADMIN "rename { key: 'q0.0' to: 'qq' }");
    cluster_check_same(cluster);
}

/* The node sends the pop again, so its client does not know of an earlier try. Found by kvsim
 * --profile users --seed 406. */
static void an_ended_login_says_nothing_of_the_copy_before(void **state)
{
    struct cluster *cluster = *state;
    const unsigned leader = cluster_leader(cluster);
    struct cluster_request *pop;

    EXPECT(cluster, leader, OK, GRANTS("grant { " KEYS "write: 1 }"));
    EXPECT(cluster, leader, OK, AS_CI "session_open { }");
    pop = send_text(cluster,
                    a_follower(cluster),
                    AS_CI "session { session_id: 1 sequence: 1 } "
                          "list_pop { key: 'a' block_ms: 60000 }");
    cluster_run_ms(cluster, 200);
    EXPECT(cluster, leader, OK, AS_ADMIN "user_set { name: 'ci' logout: 1 }");
    assert_false(pop->done);
    cluster_crash(cluster, leader);
    assert_int_equal(code_of(cluster, pop), KV__CODE__OUTCOME_UNKNOWN);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_cluster, close_cluster)
    const struct CMUnitTest tests[] = {
        TEST(nothing_of_the_revoking_entry_is_sent),
        TEST(idle_streams_end_with_their_login),
        TEST(a_stream_begins_only_with_the_right),
        TEST(a_follower_that_is_behind_waits_for_the_newest_rights),
        TEST(a_login_waits_for_the_users_but_not_for_a_leader),
        TEST(the_commands_of_the_node_have_their_rights),
        TEST(the_trial_refuses_nothing_and_counts_each_request_once),
        TEST(a_new_quota_counts_many_keys_without_further_requests),
        TEST(an_ended_login_says_nothing_of_the_copy_before),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
