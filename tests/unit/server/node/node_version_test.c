/* The machine's active version in a cluster whose nodes know different ones. */
#include "common/limits.h"
#include "proto/gates.h"
#include "server/node/node_internal.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { WAIT_MS = 30000 };

/* Something that works from version 2 on. */
static const struct kv_gate gate = {&kv__put__descriptor, 1, 2, "put", "wish"};

static struct cluster *start(uint64_t seed, uint32_t version_of_3, const struct kv_gate *its_gate)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = seed,
                                                                    .n_nodes = 3,
                                                                    .delay_max_us = 300,
                                                                    .sync_max_us = 400,
                                                                    .upgrade_wait_ms = WAIT_MS,
                                                                    .gate = its_gate,
                                                                    .nodes_may_die = true});

    cluster_set_version(cluster, 3, version_of_3);
    (void)cluster_start_nodes(cluster, 3);
    return cluster;
}

static uint32_t version_at(struct cluster *cluster, unsigned node)
{
    return cluster_status(cluster, node).machine_version;
}

static void put_is(struct cluster *cluster, unsigned node, int code, const char *why)
{
    struct cluster_request *request = cluster_put(cluster, node, "a", "1");

    assert_int_equal(cluster_await(cluster, request, 6000), code);
    if (strcmp(request->reply->message, why) != 0) {
        print_error("%s\n", request->reply->message);
    }
    assert_string_equal(request->reply->message, why);
    cluster_request_free(request);
}

static void restart(struct cluster *cluster, unsigned node, uint32_t version)
{
    cluster_crash(cluster, node);
    cluster_set_version(cluster, node, version);
    cluster_start(cluster, node);
    cluster_run_ms(cluster, 2000);
}

/* message: as it is expected; NULL: any. */
static int ask(struct cluster *cluster, const Kv__Request *request, const char *message)
{
    struct cluster_request *sent =
        cluster_submit(cluster, cluster_await_leader(cluster, 5000), request);
    int code = cluster_await(cluster, sent, 6000);

    if (message) {
        assert_string_equal(sent->reply->message, message);
    }
    cluster_request_free(sent);
    return code;
}

static int upgrade(struct cluster *cluster, const char *message)
{
    Kv__ClusterUpgrade command = KV__CLUSTER_UPGRADE__INIT;
    Kv__Request request = request_for(&command);

    return ask(cluster, &request, message);
}

static int upgrade_without(struct cluster *cluster, uint64_t node, const char *message)
{
    Kv__UpgradeWithout command = KV__UPGRADE_WITHOUT__INIT;
    Kv__Request request = request_for(&command);

    command.n_node_ids = 1;
    command.node_ids = &node;
    return ask(cluster, &request, message);
}

static int remove_member(struct cluster *cluster, unsigned node, const char *message)
{
    Kv__MemberRemove command = KV__MEMBER_REMOVE__INIT;
    Kv__Request request = request_for(&command);

    command.node_id = node;
    return ask(cluster, &request, message);
}

static void a_new_cluster_begins_with_the_newest(void **state)
{
    struct cluster *cluster = start(1, 0, &gate);

    (void)state;
    /* Before it serves the first write that needs it. */
    put_is(cluster, 1, KV__CODE__OK, "");
    assert_int_equal(version_at(cluster, 1), KV_MACHINE_VERSION);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void a_new_cluster_waits_for_members_that_connect_late(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct cluster *cluster = cluster_new(&(struct cluster_options){
            .seed = seed, .n_nodes = 3, .delay_max_us = 300, .sync_max_us = 400, .gate = &gate});
        struct cluster_request *request;

        cluster_cut(cluster, 2, 3, true);
        cluster_cut(cluster, 3, 2, true);
        (void)cluster_start_nodes(cluster, 3);
        request = cluster_put(cluster, 2, "a", "1");
        cluster_run_ms(cluster, 200);
        cluster_cut(cluster, 2, 3, false);
        cluster_cut(cluster, 3, 2, false);
        assert_int_equal(cluster_await(cluster, request, 6000), KV__CODE__OK);
        cluster_request_free(request);
        cluster_free(cluster);
    }
}

static void it_rises_when_all_have_known_it_for_a_while(void **state)
{
    struct cluster *cluster = start(2, 1, NULL);

    (void)state;
    put_is(cluster, 1, KV__CODE__OK, "");
    cluster_run_ms(cluster, 2 * WAIT_MS);
    assert_int_equal(version_at(cluster, 1), 1);
    assert_int_equal(upgrade(cluster, NULL),
                     cluster_leader(cluster) == 3 ? KV__CODE__OK : KV__CODE__CONDITION_FAILED);
    restart(cluster, 3, 0);
    cluster_run_ms(cluster, WAIT_MS / 2);
    assert_int_equal(version_at(cluster, 1), 1);
    /* Back to the older program: nothing has happened yet. */
    restart(cluster, 3, 1);
    cluster_run_ms(cluster, WAIT_MS);
    assert_int_equal(version_at(cluster, 1), 1);
    restart(cluster, 3, 0);
    cluster_run_ms(cluster, WAIT_MS);
    assert_int_equal(version_at(cluster, 1), KV_MACHINE_VERSION);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void who_is_away_or_a_key_holds_it_up(void **state)
{
    struct cluster *cluster = start(3, 1, NULL);
    struct cluster_request *hold = cluster_put(cluster, 1, KV_UPGRADE_HOLD_KEY, "");

    (void)state;
    assert_int_equal(cluster_await(cluster, hold, 6000), KV__CODE__OK);
    cluster_request_free(hold);
    restart(cluster, 3, 0);
    cluster_run_ms(cluster, 2 * WAIT_MS);
    assert_int_equal(version_at(cluster, 1), 1);
    assert_int_equal(upgrade(cluster, NULL), KV__CODE__OK);
    cluster_run_ms(cluster, 1000);
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(version_at(cluster, i), KV_MACHINE_VERSION);
    }
    assert_int_equal(upgrade(cluster, NULL), KV__CODE__OK);
    cluster_free(cluster);

    cluster = start(4, 1, NULL);
    put_is(cluster, 1, KV__CODE__OK, "");
    restart(cluster, 3, 0);
    cluster_crash(cluster, 3);
    cluster_run_ms(cluster, 2 * WAIT_MS);
    assert_int_equal(version_at(cluster, 1), 1);
    cluster_start(cluster, 3);
    cluster_run_ms(cluster, 2000);
    assert_int_equal(version_at(cluster, 1), KV_MACHINE_VERSION);
    cluster_free(cluster);
}

/* The others go on to the newest version and to another member. */
static void a_lost_member_is_given_up(void **state)
{
    static const char *const way =
        "node 3 is not connected. If it is lost for good: `kvctl cluster "
        "upgrade --without 3`";
    struct cluster *cluster = start(7, 4, NULL);
    struct kv_node_status status;
    char text[256];

    (void)state;
    put_is(cluster, 1, KV__CODE__OK, "");
    assert_int_equal(
        upgrade_without(cluster, 3, "node 3 is connected, and not lost: upgrade it instead"),
        KV__CODE__CONDITION_FAILED);
    assert_int_equal(upgrade_without(cluster, 9, "node 9 is not a member"), KV__CODE__NOT_FOUND);
    cluster_crash(cluster, 3);
    cluster_run_ms(cluster, 2000);
    (void)snprintf(text, sizeof text, "members change when all run kvd 0.5.0 or newer: %s", way);
    assert_int_equal(remove_member(cluster, 3, text), KV__CODE__CONDITION_FAILED);
    (void)snprintf(text, sizeof text, "the cluster stays at machine version 4: %s", way);
    assert_int_equal(upgrade(cluster, text), KV__CODE__CONDITION_FAILED);
    kv_node_status_get(cluster_node(cluster, 1), &status);
    assert_string_equal(status.upgrade_waits, way);
    assert_int_equal(version_at(cluster, 1), 4);
    assert_int_equal(upgrade_without(cluster, 3, ""), KV__CODE__OK);
    assert_int_equal(version_at(cluster, cluster_leader(cluster)), KV_MACHINE_VERSION);
    put_is(cluster, 1, KV__CODE__OK, "");

    /* It comes back after all: its old program ends, the newer one goes on with the same files. */
    cluster_start(cluster, 3);
    cluster_run_ms(cluster, 2000);
    assert_true(cluster_has_died(cluster, 3));
    put_is(cluster, 1, KV__CODE__OK, "");
    restart(cluster, 3, 0);
    assert_int_equal(version_at(cluster, 3), KV_MACHINE_VERSION);
    cluster_check_same(cluster);

    cluster_crash(cluster, 3);
    cluster_run_ms(cluster, 2000);
    assert_int_equal(remove_member(cluster, 3, ""), KV__CODE__OK);
    cluster_free(cluster);
}

/* Version 11 counts the name of an expiring key twice. */
static void version_11_does_not_fill_the_store(void **state)
{
    struct cluster *cluster = start(7, 10, NULL);
    uint8_t key[KV_KEY_BYTES_MAX] = {0};
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Put put = KV__PUT__INIT;
    const Kv__Request set_request = request_for(&set), put_request = request_for(&put);

    (void)state;
    set.name = (char *)(uintptr_t) "data-limit";
    set.value = 2 * sizeof key;
    put.key = (ProtobufCBinaryData){sizeof key, key};
    put.expiry_case = KV__PUT__EXPIRY_TTL_MS;
    put.ttl_ms = 3600000;
    assert_int_equal(ask(cluster, &set_request, ""), KV__CODE__OK);
    assert_int_equal(ask(cluster, &put_request, ""), KV__CODE__OK);
    restart(cluster, 3, 11);
    cluster_run_ms(cluster, 2ULL * WAIT_MS);
    assert_int_equal(upgrade(cluster,
                             "the cluster stays at machine version 10: version 11 would count 101 "
                             "% of data-limit: run kvd 0.12.0 or newer on all members"),
                     KV__CODE__CONDITION_FAILED);
    restart(cluster, 3, 0);
    cluster_run_ms(cluster, 2ULL * WAIT_MS);
    assert_int_equal(version_at(cluster, 1), KV_MACHINE_VERSION);
    put_is(cluster, 1, KV__CODE__OK, "");
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void take_snapshot(struct cluster *cluster, unsigned node)
{
    Kv__SnapshotNow command = KV__SNAPSHOT_NOW__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    sent = cluster_submit(cluster, node, &request);
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OK);
    cluster_request_free(sent);
}

static void an_older_program_does_not_start_behind_it(void **state)
{
    struct cluster *cluster = start(5, 0, NULL);
    struct kv_error error = {0};
    char text[160];

    (void)state;
    (void)snprintf(text,
                   sizeof text,
                   "the cluster is at machine version %u, this kvd (test) knows versions up to 1: "
                   "start this node with a newer kvd",
                   KV_MACHINE_VERSION);
    put_is(cluster, 1, KV__CODE__OK, "");
    cluster_run_ms(cluster, 1000);
    for (unsigned node = 1; node <= 2; node++) {
        if (node == 2) {
            take_snapshot(cluster, node);
        }
        cluster_crash(cluster, node);
        cluster_set_version(cluster, node, 1);
        assert_int_equal(cluster_try_start(cluster, node, &error), KV_UNSUPPORTED);
        assert_string_equal(error.message, text);
        cluster_set_version(cluster, node, 0);
        cluster_start(cluster, node);
        cluster_run_ms(cluster, 1000);
    }
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void what_needs_it_is_refused_until_then(void **state)
{
    struct cluster *cluster = start(6, 1, &gate);

    (void)state;
    put_is(cluster,
           1,
           KV__CODE__UNSUPPORTED,
           "put.wish works when all members run kvd 0.2.0 or newer: node 3 does not");
    restart(cluster, 3, 0);
    put_is(cluster,
           2,
           KV__CODE__UNSUPPORTED,
           "put.wish works when all members run kvd 0.2.0 or newer: they do, and `kvctl cluster "
           "upgrade` makes it work now");
    assert_int_equal(upgrade(cluster, NULL), KV__CODE__OK);
    cluster_run_ms(cluster, 100);
    put_is(cluster, 1, KV__CODE__OK, "");
    /* Nobody knows the version before the log is applied again. */
    for (unsigned i = 1; i <= 3; i++) {
        cluster_crash(cluster, i);
    }
    for (unsigned i = 1; i <= 3; i++) {
        cluster_start(cluster, i);
    }
    put_is(cluster, 2, KV__CODE__OK, "");
    cluster_free(cluster);
}

/* kvsim --seed 5862 --profile members: a new member refused the retry of a write that was done. */
static void a_member_that_catches_up_refuses_nothing(void **state)
{
    struct kv_gate later = gate;
    struct cluster *cluster;

    (void)state;
    later.since = 1;
    cluster = cluster_new(&(struct cluster_options){.seed = 7,
                                                    .n_nodes = 4,
                                                    .n_first = 3,
                                                    .delay_max_us = 300,
                                                    .sync_max_us = 400,
                                                    .gate = &later});
    cluster_set_version(cluster, 3, 1);
    for (unsigned i = 1; i <= 3; i++) {
        cluster_start(cluster, i);
    }
    for (unsigned i = 0; i < 2 * KV_WINDOW_ENTRIES_MAX; i++) {
        put_is(cluster, 1, KV__CODE__OK, "");
    }
    later.since = 2;
    restart(cluster, 3, 0);
    assert_int_equal(upgrade(cluster, NULL), KV__CODE__OK);
    cluster_run_ms(cluster, 100);
    cluster_join(cluster, 4, 0);
    put_is(cluster, 4, KV__CODE__OK, "");
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_cluster_begins_with_the_newest),
        cmocka_unit_test(a_new_cluster_waits_for_members_that_connect_late),
        cmocka_unit_test(it_rises_when_all_have_known_it_for_a_while),
        cmocka_unit_test(who_is_away_or_a_key_holds_it_up),
        cmocka_unit_test(a_lost_member_is_given_up),
        cmocka_unit_test(a_member_that_catches_up_refuses_nothing),
        cmocka_unit_test(an_older_program_does_not_start_behind_it),
        cmocka_unit_test(version_11_does_not_fill_the_store),
        cmocka_unit_test(what_needs_it_is_refused_until_then),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
