/* Snapshots give way to writes, and still end. All times are simulated. */
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/budget.h"
#include "common/limits.h"
#include "raft/replica_internal.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { BLOCKS = 16, VALUE_BYTES = KV_SNAPSHOT_BLOCK_BYTES / 8, KEYS = 8 * BLOCKS };

struct rig {
    struct cluster *cluster;
    unsigned leader;
    unsigned follower;
};

static struct kv_snapshots *snapshots_of(const struct rig *rig, unsigned node)
{
    return &cluster_node(rig->cluster, node)->replica->snapshots;
}

static void await_ok(const struct rig *rig, struct cluster_request *request)
{
    assert_int_equal(cluster_await(rig->cluster, request, 6000), KV__CODE__OK);
    cluster_request_free(request);
}

/* The value does not compress. */
static void put(const struct rig *rig, unsigned number, size_t bytes)
{
    char *value = calloc(1, bytes + 1);
    char key[16];

    assert_non_null(value);
    for (size_t i = 0; i < bytes; i++) {
        value[i] = (char)(1 + cluster_random(rig->cluster, 255));
    }
    (void)snprintf(key, sizeof key, "k%u", number);
    await_ok(rig, cluster_put(rig->cluster, rig->leader, key, value));
    free(value);
}

static void fill(const struct rig *rig)
{
    for (unsigned i = 1; i <= KEYS; i++) {
        put(rig, i, VALUE_BYTES);
    }
    cluster_run_ms(rig->cluster, 100);
}

static struct rig new_rig(unsigned n_nodes, uint64_t log_bytes)
{
    struct rig rig = {.cluster = cluster_new(&(struct cluster_options){
                          .seed = 1,
                          .n_nodes = n_nodes,
                          .delay_max_us = 50,
                          .sync_max_us = 100,
                          .snapshot_log_bytes = log_bytes,
                      })};

    rig.leader = cluster_start_nodes(rig.cluster, n_nodes);
    rig.follower = rig.leader % n_nodes + 1;
    return rig;
}

/* Returns how long a snapshot takes beside puts of this size. 0: beside none. */
static uint64_t snapshot_ms(const struct rig *rig, size_t put_bytes)
{
    Kv__SnapshotNow body = KV__SNAPSHOT_NOW__INIT;
    Kv__Request request = request_for(&body);
    struct cluster_request *sent;
    uint64_t took_ms;

    put(rig, 0, 1);
    cluster_run_ms(rig->cluster, put_bytes > 0 ? 0 : KV_SNAPSHOT_BUSY_MS + 1);
    sent = cluster_submit(rig->cluster, rig->leader, &request);
    while (put_bytes > 0 && !sent->done) {
        put(rig, 0, put_bytes);
    }
    assert_int_equal(cluster_await(rig->cluster, sent, 6000), KV__CODE__OK);
    took_ms = sent->done_ms - sent->sent_ms;
    cluster_request_free(sent);
    return took_ms;
}

static void a_snapshot_rests_only_beside_a_slow_log(void **state)
{
    const uint64_t rests_ms = (uint64_t)BLOCKS * KV_SNAPSHOT_TAKE_REST_MS;
    struct rig rig = new_rig(1, 0);

    (void)state;
    fill(&rig);
    assert_in_range(snapshot_ms(&rig, 0), 0, rests_ms / 4);
    assert_in_range(snapshot_ms(&rig, 10), rests_ms, 2 * rests_ms);
    assert_in_range(snapshot_ms(&rig, VALUE_BYTES), 0, rests_ms / 4);
    cluster_free(rig.cluster);
}

/* Writes during a snapshot take memory until it ends. */
static void a_snapshot_does_not_rest_while_memory_is_low(void **state)
{
    struct rig rig = new_rig(1, 0);

    (void)state;
    fill(&rig);
    kv_budget_set_limit(512 * KV_MIB);
    kv_budget_note_resident(350 * KV_MIB);
    assert_in_range(snapshot_ms(&rig, 10), 0, BLOCKS * KV_SNAPSHOT_TAKE_REST_MS / 4);
    kv_budget_set_limit(0);
    cluster_free(rig.cluster);
}

static void a_snapshot_keeps_ahead_of_a_log_of_large_entries(void **state)
{
    struct rig rig = new_rig(1, 0);
    const struct kv_snapshots *snapshots = snapshots_of(&rig, 1);

    (void)state;
    fill(&rig);
    put(&rig, 0, 1);
    assert_int_equal(kv_replica_take_snapshot(cluster_node(rig.cluster, 1)->replica), 0);
    for (unsigned i = 0; i < BLOCKS / KV_SNAPSHOT_LOG_TIMES + 2; i++) {
        put(&rig, 0, KV_SNAPSHOT_BLOCK_BYTES);
    }
    cluster_run_ms(rig.cluster, 1);
    assert_int_equal(snapshots->n_taken, 1);
    cluster_free(rig.cluster);
}

/* A large state would otherwise take longer than kvctl waits. */
static void a_snapshot_rests_for_a_limited_time(void **state)
{
    struct rig rig = new_rig(1, 0);
    struct kv_snapshots *snapshots = snapshots_of(&rig, 1);
    uint64_t began_ms;

    (void)state;
    fill(&rig);
    put(&rig, 0, 1);
    began_ms = cluster_now_ms(rig.cluster);
    assert_int_equal(kv_replica_take_snapshot(cluster_node(rig.cluster, 1)->replica), 0);
    put(&rig, 0, 1);
    assert_in_range(snapshots->take.rests_until_ms - KV_SNAPSHOT_RESTS_MS, began_ms, began_ms + 1);
    snapshots->take.rests_until_ms -= KV_SNAPSHOT_RESTS_MS;
    while (snapshots->n_taken == 0) {
        put(&rig, 0, 1);
    }
    assert_true(cluster_now_ms(rig.cluster) - began_ms < BLOCKS * KV_SNAPSHOT_TAKE_REST_MS / 4);
    cluster_free(rig.cluster);
}

static bool is_resting(struct cluster *cluster, void *arg)
{
    (void)cluster;
    return snapshots_of(arg, 1)->take.pace.is_resting;
}

/* Returns in the first rest of a snapshot, with no write to come. */
static struct rig rig_that_rests(void)
{
    struct rig rig = new_rig(1, 0);

    fill(&rig);
    put(&rig, 0, 1);
    assert_int_equal(kv_replica_take_snapshot(cluster_node(rig.cluster, 1)->replica), 0);
    put(&rig, 0, 1);
    assert_true(cluster_run_until(rig.cluster, is_resting, &rig, 100));
    return rig;
}

static void a_rest_ends_without_further_writes(void **state)
{
    struct rig rig = rig_that_rests();

    (void)state;
    cluster_run_ms(rig.cluster, KV_SNAPSHOT_BUSY_MS + 2 * KV_SNAPSHOT_TAKE_REST_MS);
    assert_int_equal(snapshots_of(&rig, 1)->n_taken, 1);
    cluster_free(rig.cluster);
}

static void a_node_stops_during_a_rest(void **state)
{
    struct rig rig = rig_that_rests();

    (void)state;
    cluster_stop(rig.cluster, 1);
    cluster_run_ms(rig.cluster, 100);
    assert_false(cluster_is_up(rig.cluster, 1));
    cluster_free(rig.cluster);
}

static void the_snapshot_after_one_that_was_given_up_does_not_rest(void **state)
{
    const uint64_t rests_ms = (uint64_t)BLOCKS * KV_SNAPSHOT_TAKE_REST_MS;
    struct rig rig = rig_that_rests();

    (void)state;
    assert_true(kv_replica_give_up_snapshot(cluster_node(rig.cluster, 1)->replica, true));
    cluster_run_ms(rig.cluster, KV_SNAPSHOT_RETRY_MS + 100);
    assert_in_range(snapshot_ms(&rig, 10), 0, rests_ms / 4);
    assert_in_range(snapshot_ms(&rig, 10), rests_ms, 2 * rests_ms);
    cluster_free(rig.cluster);
}

static void a_wanted_snapshot_follows_at_once_on_one_that_was_given_up(void **state)
{
    struct rig rig = rig_that_rests();

    (void)state;
    assert_true(kv_replica_give_up_snapshot(cluster_node(rig.cluster, 1)->replica, true));
    cluster_run_ms(rig.cluster, KV_SNAPSHOT_RETRY_MS / 10);
    assert_false(snapshots_of(&rig, 1)->take.under_way);
    assert_in_range(snapshot_ms(&rig, 10), 0, KV_SNAPSHOT_RETRY_MS / 2);
    cluster_free(rig.cluster);
}

static void a_peer_gets_short_pieces_beside_writes(void **state)
{
    struct rig rig = new_rig(3, 0);
    const struct kv_fetch *fetch;
    uint64_t fetching_ms = 0;

    (void)state;
    put(&rig, 0, 1);
    cluster_crash(rig.cluster, rig.follower);
    fill(&rig);
    (void)snapshot_ms(&rig, 0);
    (void)snapshot_ms(&rig, 0);
    cluster_start(rig.cluster, rig.follower);
    fetch = &snapshots_of(&rig, rig.follower)->fetch;
    for (unsigned i = 0; i < 3000 && snapshots_of(&rig, rig.follower)->n_installed == 0; i++) {
        const uint64_t began_ms = cluster_now_ms(rig.cluster);

        put(&rig, 0, 10);
        cluster_run_ms(rig.cluster, 1);
        fetching_ms += kv_fetch_is_receiving(fetch) ? cluster_now_ms(rig.cluster) - began_ms : 0;
    }
    assert_int_equal(snapshots_of(&rig, rig.follower)->n_installed, 1);
    /* The first piece has four blocks. */
    assert_in_range(fetching_ms,
                    (uint64_t)(BLOCKS - 6) * KV_SNAPSHOT_SERVE_REST_MS,
                    (uint64_t)2 * BLOCKS * KV_SNAPSHOT_SERVE_REST_MS);
    cluster_check_same(rig.cluster);
    cluster_free(rig.cluster);
}

static void a_start_takes_no_snapshot_before_its_log_is_applied(void **state)
{
    struct rig rig = new_rig(1, KV_MIB);
    uint64_t applied_index;

    (void)state;
    cluster_stall(rig.cluster, 1, CLUSTER_SNAPSHOT, 60000);
    fill(&rig);
    applied_index = cluster_node(rig.cluster, 1)->replica->applied_index;
    cluster_crash(rig.cluster, 1);
    cluster_start(rig.cluster, 1);
    cluster_run_ms(rig.cluster, 61000);
    assert_int_equal(snapshots_of(&rig, 1)->n_taken, 1);
    assert_true(snapshots_of(&rig, 1)->kept[0].descriptor.index >= applied_index);
    cluster_free(rig.cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_rests_only_beside_a_slow_log),
        cmocka_unit_test(a_snapshot_does_not_rest_while_memory_is_low),
        cmocka_unit_test(a_snapshot_keeps_ahead_of_a_log_of_large_entries),
        cmocka_unit_test(a_snapshot_rests_for_a_limited_time),
        cmocka_unit_test(a_rest_ends_without_further_writes),
        cmocka_unit_test(a_node_stops_during_a_rest),
        cmocka_unit_test(the_snapshot_after_one_that_was_given_up_does_not_rest),
        cmocka_unit_test(a_wanted_snapshot_follows_at_once_on_one_that_was_given_up),
        cmocka_unit_test(a_peer_gets_short_pieces_beside_writes),
        cmocka_unit_test(a_start_takes_no_snapshot_before_its_log_is_applied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
