/* Writes that the node repeats when a leader goes: each is done once, in the order in which they
 * came, and its client sees a pause (RE3). */
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { WRITES = 300, SEEDS = 12 };

static struct cluster *new_cluster(uint64_t seed)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = seed, .n_nodes = 3, .delay_max_us = 300, .sync_max_us = 400});

    (void)cluster_start_nodes(cluster, 3);
    return cluster;
}

static uint64_t open_session(struct cluster *cluster)
{
    Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    Kv__Request request = request_for(&open);
    struct cluster_request *sent;
    uint64_t id;

    sent = cluster_submit(cluster, cluster_leader(cluster), &request);
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OK);
    id = sent->reply->session_open->session_id;
    cluster_request_free(sent);
    return id;
}

static struct cluster_request *
add_one(struct cluster *cluster, unsigned node, uint64_t session, uint64_t sequence)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__CounterAdd command = KV__COUNTER_ADD__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    stamp.session_id = session;
    stamp.sequence = sequence;
    command.key = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) "n"};
    command.delta = 1;
    request.session = &stamp;
    sent = cluster_submit(cluster, node, &request);
    assert_non_null(sent);
    sent->op.repeats = true;
    return sent;
}

/* A client of `node` adds one after the other without waiting, and meanwhile the leader goes. */
static void play(uint64_t seed,
                 bool is_client_of_leader,
                 struct cluster_request *(*go)(struct cluster *, unsigned))
{
    struct cluster *cluster = new_cluster(seed);
    const unsigned leader = cluster_leader(cluster);
    const unsigned node = is_client_of_leader ? leader : leader % 3 + 1;
    const uint64_t session = open_session(cluster);
    struct cluster_request *sent[WRITES];
    struct cluster_request *going = NULL;

    for (unsigned i = 0; i < WRITES; i++) {
        sent[i] = add_one(cluster, node, session, i + 1);
        if (i == WRITES / 3) {
            going = go(cluster, leader);
        }
        if (i % 4 == 0) {
            cluster_run_ms(cluster, cluster_random(cluster, 8));
        }
        if (i == WRITES - 60) {
            /* Whoever led alone knows that by now: what came since then is queued. */
            cluster_run_ms(cluster, 500);
        }
        if (i == WRITES - 20) {
            cluster_isolate(cluster, leader, false);
        }
    }
    for (unsigned i = 0; i < WRITES; i++) {
        assert_int_equal(cluster_await(cluster, sent[i], 20000), KV__CODE__OK);
        assert_int_equal(sent[i]->reply->counter_add->value, i + 1);
        cluster_request_free(sent[i]);
    }
    if (going) {
        (void)cluster_await(cluster, going, 10000);
        cluster_request_free(going);
    }
    cluster_free(cluster);
}

static struct cluster_request *die(struct cluster *cluster, unsigned leader)
{
    cluster_crash(cluster, leader);
    return NULL;
}

static struct cluster_request *isolate(struct cluster *cluster, unsigned leader)
{
    cluster_isolate(cluster, leader, true);
    return NULL;
}

static struct cluster_request *hand_over(struct cluster *cluster, unsigned leader)
{
    Kv__LeaderTransfer transfer = KV__LEADER_TRANSFER__INIT;
    Kv__Request request = request_for(&transfer);

    return cluster_submit(cluster, leader, &request);
}

static void test_the_leader_dies(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        play(seed, false, die);
    }
}

static void test_the_leader_is_cut_off(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        play(seed, false, isolate);
        play(seed, true, isolate);
    }
}

static void test_the_leader_hands_over(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        play(seed, false, hand_over);
        play(seed, true, hand_over);
    }
}

static void test_only_the_connection_of_the_replies_is_lost(void **state)
{
    struct cluster *cluster = new_cluster(1);
    const unsigned leader = cluster_leader(cluster), node = leader % 3 + 1;
    const uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned i = 1; i <= 100; i++) {
        struct cluster_request *sent = add_one(cluster, node, session, i);

        cluster_run_us(cluster, 20 * i);
        cluster_lose_link(cluster, leader, node);
        assert_int_equal(cluster_await(cluster, sent, 500), KV__CODE__OK);
        assert_int_equal(sent->reply->counter_add->value, i);
        cluster_request_free(sent);
        cluster_run_ms(cluster, 200);
    }
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_leader_dies),
        cmocka_unit_test(test_the_leader_is_cut_off),
        cmocka_unit_test(test_the_leader_hands_over),
        cmocka_unit_test(test_only_the_connection_of_the_replies_is_lost),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
