/* Eviction in a cluster: reads on any node keep their keys, and only new clusters have a cache. */
#include "server/node/node_internal.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/node/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define ASK(node, ...) ask(node, request_of(__VA_ARGS__))

static struct cluster *cluster;

static struct cluster_request *submit(unsigned node, Kv__Request *request)
{
    struct cluster_request *sent = cluster_submit(cluster, node, request);

    kv__request__free_unpacked(request, NULL);
    return sent;
}

static int ask(unsigned node, Kv__Request *request)
{
    struct cluster_request *sent = submit(node, request);
    const int code = cluster_await(cluster, sent, 6000);

    cluster_request_free(sent);
    return code;
}

/* Returns the leader. */
static unsigned start(uint32_t version)
{
    cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = 3, .delay_max_us = 300, .sync_max_us = 400, .cache_prefix = "c/"});
    for (unsigned i = 1; i <= 3; i++) {
        cluster_set_version(cluster, i, version);
        cluster_start(cluster, i);
    }
    /* A client may write before the cluster has its first version. */
    assert_int_equal(ASK(cluster_await_leader(cluster, 5000), "put { key: 'c/first' }"), 0);
    cluster_run_ms(cluster, 500);
    return cluster_leader(cluster);
}

static int tear_down(void **state)
{
    (void)state;
    cluster_check_same(cluster);
    cluster_free(cluster);
    return 0;
}

static const struct kv_machine_settings *settings_of(unsigned node)
{
    return kv_machine_settings_of(cluster_node(cluster, node)->machine);
}

static uint64_t count_deletions(const struct cluster_request *watch)
{
    uint64_t n = 0;

    for (size_t i = 0; i < watch->n_items; i++) {
        assert_false(watch->items[i]->end);
        for (size_t k = 0; k < watch->items[i]->watch->n_events; k++) {
            n += watch->items[i]->watch->events[k]->kind == KV__EVENT_KIND__EVENT_DELETE;
        }
    }
    return n;
}

static void reads_on_each_node_keep_their_keys(void **state)
{
    const unsigned leader = start(0);
    struct cluster_request *watch = submit(
        leader % 3 + 1, request_of("watch { range { special: 3 } keys_only: 1 credit: 9000000 }"));
    struct kv_node_status status;

    (void)state;
    assert_int_equal(ASK(leader, "config_set { name: 'data-limit' value: 10000 }"), 0);
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(ASK(leader, "put { key: 'c/hot%u' }", node), 0);
    }
    cluster_run_ms(cluster, 10); /* each follower has these keys */
    for (unsigned i = 0; i < 500; i++) {
        assert_int_equal(ASK(leader, "put { key: 'c/%u' value: '%060u' }", i, i), 0);
        for (unsigned node = 1; node <= 3 && i % 10 == 0; node++) {
            assert_int_equal(ASK(node, "serializable: 1 get { key: 'c/hot%u' }", node), 0);
        }
    }
    assert_int_equal(ASK(leader, "get { key: 'c/first' }"), KV__CODE__NOT_FOUND);
    cluster_run_ms(cluster, 500);
    kv_node_status_get(cluster_node(cluster, leader), &status);
    assert_int_equal(status.evictions + status.cache_keys, 504);
    assert_int_equal(count_deletions(watch), status.evictions);
    for (unsigned node = 1; node <= 3; node++) {
        cluster_crash(cluster, node);
        cluster_start(cluster, node);
    }
    cluster_request_free(watch);
    assert_int_equal(ASK(cluster_await_leader(cluster, 5000), "get { key: 'c/hot1' }"), 0);
}

static void reads_wait_for_no_disk_and_are_reported_once(void **state)
{
    const unsigned leader = start(0);
    struct kv_node_status before, after;

    (void)state;
    assert_int_equal(ASK(leader, "config_set { name: 'data-limit' value: 10000 }"), 0);
    assert_int_equal(ASK(leader, "put { key: 'other' }"), 0);
    kv_node_status_get(cluster_node(cluster, leader), &before);
    for (unsigned node = 1; node <= 3; node++) {
        cluster_stall(cluster, node, CLUSTER_LOG, 200);
    }
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(ASK(leader, "get { key: 'c/first' }"), 0);
    }
    kv_node_status_get(cluster_node(cluster, leader), &after);
    assert_int_equal(after.applied_index, before.applied_index);
    cluster_run_ms(cluster, 1000);
    kv_node_status_get(cluster_node(cluster, leader), &before);
    assert_true(before.applied_index > after.applied_index);
    assert_int_equal(ASK(leader, "get { key: 'c/first' }"), 0);
    cluster_run_ms(cluster, 1000);
    kv_node_status_get(cluster_node(cluster, leader), &after);
    assert_int_equal(after.applied_index, before.applied_index);
    assert_int_equal(ASK(leader, "cache_use { keys: 'c/first' }"), KV__CODE__INVALID);
}

static uint64_t idle_ms(unsigned node, const char *key)
{
    struct cluster_request *sent =
        submit(node, request_of("range { range { start: '%s' } with_use: 1 }", key));
    uint64_t ms;

    assert_int_equal(cluster_await(cluster, sent, 6000), 0);
    ms = sent->reply->range->use->idle_ms;
    cluster_request_free(sent);
    return ms;
}

/* Returns the leader. The keys c/first and c/unread have then been idle for a minute. */
static unsigned start_idle(void)
{
    const unsigned leader = start(0);

    assert_int_equal(ASK(leader, "config_set { name: 'maxmemory-policy' value: 1 }"), 0);
    assert_int_equal(ASK(leader, "put { key: 'c/unread' }"), 0);
    cluster_run_ms(cluster, 60000);
    assert_in_range(idle_ms(leader, "c/first"), 58000, 60000);
    return leader;
}

/* Without writes, a follower has no entry that tells it the time. */
static void stale_reads_of_a_follower_end_the_idle_time(void **state)
{
    const unsigned leader = start_idle(), follower = leader % 3 + 1;

    (void)state;
    for (unsigned i = 0; i < 30; i++) {
        assert_int_equal(ASK(follower, "serializable: 1 get { key: 'c/first' }"), 0);
        assert_int_equal(idle_ms(follower, "c/first"), 0);
        cluster_run_ms(cluster, 300);
        assert_in_range(idle_ms(leader, "c/first"), 0, 310);
    }
    cluster_run_ms(cluster, 10000);
    assert_in_range(idle_ms(leader, "c/first"), 9000, 10400);
    assert_in_range(idle_ms(follower, "c/unread"), 77000, 80000);
}

static void a_read_that_no_report_brings_restarts_all_idle_times(void **state)
{
    const unsigned leader = start_idle(), follower = leader % 3 + 1;

    (void)state;
    cluster_isolate(cluster, follower, true);
    assert_int_equal(ASK(follower, "serializable: 1 get { key: 'c/first' }"), 0);
    cluster_run_ms(cluster, 12000);
    cluster_isolate(cluster, follower, false);
    cluster_run_ms(cluster, 3000);
    assert_in_range(idle_ms(leader, "c/first"), 0, 15000);

    cluster_run_ms(cluster, 60000);
    assert_int_equal(ASK(follower, "serializable: 1 get { key: 'c/unread' }"), 0);
    assert_int_equal(ASK(follower, "serializable: 1 get { key: 'c/first' }"), 0);
    cluster_crash(cluster, follower);
    cluster_start(cluster, follower);
    cluster_run_ms(cluster, 5000);
    assert_in_range(idle_ms(leader, "c/first"), 1, 5000);
}

static void a_new_cluster_has_the_new_settings(void **state)
{
    const unsigned leader = start(0);

    (void)state;
    assert_string_equal(settings_of(leader)->cache_prefix, "c/");
    assert_int_equal(settings_of(leader)->value_bytes, 8 * KV_MIB);
    assert_int_equal(kv_settings_etcd_value_limit(settings_of(leader)), 1536 * KV_KIB);
    assert_int_equal(settings_of(leader)->lease_ttl_max_ms, 9000000000000);
    assert_int_equal(settings_of(leader)->history_age_ms, 86400000);
}

static void an_upgraded_cluster_has_no_cache(void **state)
{
    unsigned leader;

    (void)state;
    (void)start(1);
    for (unsigned node = 1; node <= 3; node++) {
        cluster_crash(cluster, node);
        cluster_set_version(cluster, node, 0);
        cluster_start(cluster, node);
    }
    cluster_run_ms(cluster, 3000);
    leader = cluster_await_leader(cluster, 5000);
    assert_int_equal(ASK(leader, "config_set { name: 'work-limit' value: 500000 }"), 0);
    assert_int_equal(ASK(leader, "cluster_upgrade { }"), 0);
    assert_int_equal(settings_of(leader)->script_steps, 100000000);
    assert_int_equal(settings_of(leader)->version, KV_MACHINE_VERSION);
    assert_int_equal(settings_of(leader)->value_bytes, KV_MIB);
    assert_int_equal(ASK(leader, "config_set { name: 'data-limit' value: 20 }"), 0);
    assert_int_equal(ASK(leader, "put { key: 'c/second' }"), KV__CODE__NO_SPACE);
    assert_int_equal(ASK(leader, "get { key: 'c/first' }"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(reads_on_each_node_keep_their_keys, tear_down),
        cmocka_unit_test_teardown(reads_wait_for_no_disk_and_are_reported_once, tear_down),
        cmocka_unit_test_teardown(stale_reads_of_a_follower_end_the_idle_time, tear_down),
        cmocka_unit_test_teardown(a_read_that_no_report_brings_restarts_all_idle_times, tear_down),
        cmocka_unit_test_teardown(a_new_cluster_has_the_new_settings, tear_down),
        cmocka_unit_test_teardown(an_upgraded_cluster_has_no_cache, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
