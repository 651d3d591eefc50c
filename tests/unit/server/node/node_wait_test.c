/* Pops that wait in a cluster: told on the node that was asked, also after the leader went, in
 * time, in nobody's way, and served only while their clients are there. */
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/limits.h"
#include "server/machine/state/internal.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct cluster *new_cluster_of(uint64_t seed, uint32_t version)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = seed, .n_nodes = 3, .delay_max_us = 300, .sync_max_us = 400});

    for (unsigned i = 1; i <= 3; i++) {
        cluster_set_version(cluster, i, version);
        cluster_start(cluster, i);
    }
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    return cluster;
}

static struct cluster *new_cluster(uint64_t seed)
{
    return new_cluster_of(seed, KV_MACHINE_VERSION);
}

static uint64_t open_session(struct cluster *cluster)
{
    Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    Kv__Request request = request_for(&open);
    struct cluster_request *sent;
    uint64_t id;

    open.ttl_ms = 600000;
    sent = cluster_submit(cluster, cluster_leader(cluster), &request);
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OK);
    id = sent->reply->session_open->session_id;
    cluster_request_free(sent);
    return id;
}

static struct cluster_request *
pop(struct cluster *cluster, unsigned node, uint64_t session, uint64_t sequence, uint64_t block_ms)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__ListPop command = KV__LIST_POP__INIT;
    Kv__Request request = request_for(&command);

    stamp.session_id = session;
    stamp.sequence = sequence;
    command.key = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) "q"};
    command.block_ms = block_ms;
    request.session = &stamp;
    return cluster_submit(cluster, node, &request);
}

static void push(struct cluster *cluster, unsigned node, const char *text)
{
    ProtobufCBinaryData element = {strlen(text), (uint8_t *)(uintptr_t)text};
    Kv__ListPush command = KV__LIST_PUSH__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    command.key = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) "q"};
    command.n_elements = 1;
    command.elements = &element;
    sent = cluster_submit(cluster, node, &request);
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OK);
    cluster_request_free(sent);
}

static void expect_element(struct cluster *cluster, struct cluster_request *sent, const char *text)
{
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OK);
    assert_int_equal(sent->reply->list_pop->n_elements, 1);
    assert_int_equal(sent->reply->list_pop->elements[0].len, strlen(text));
    assert_memory_equal(sent->reply->list_pop->elements[0].data, text, strlen(text));
    cluster_request_free(sent);
}

static void every_node_tells_who_waits_there(void **state)
{
    struct cluster *cluster = new_cluster(1);
    uint64_t session = open_session(cluster);
    struct cluster_request *sent[3];

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        /* Far beyond the deadline that requests have. */
        sent[i] = pop(cluster, i + 1, session, i + 1, 30000);
        cluster_run_ms(cluster, 50);
    }
    cluster_run_ms(cluster, 20000);
    for (unsigned i = 0; i < 3; i++) {
        char text[] = {(char)('a' + i), '\0'};

        assert_false(sent[i]->done);
        push(cluster, 3 - i, text);
        expect_element(cluster, sent[i], text);
    }
    cluster_free(cluster);
}

static void a_deadline_comes_without_other_entries(void **state)
{
    struct cluster *cluster = new_cluster(2);
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, 1, session, 1, 7000);

    (void)state;
    assert_int_equal(cluster_await(cluster, sent, 20000), KV__CODE__DEADLINE);
    assert_in_range(sent->done_ms - sent->sent_ms, 7000, 7200);
    cluster_run_ms(cluster, 100);
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(cluster_node(cluster, i)->machine->waiters.n, 0);
    }
    cluster_request_free(sent);
    cluster_free(cluster);
}

/* A leader that is cut off hears of no deadline; it knows the client's. */
static void a_node_that_is_cut_off_does_not_know(void **state)
{
    struct cluster *cluster = new_cluster(7);
    unsigned leader = cluster_leader(cluster);
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, leader, session, 1, 500);

    (void)state;
    cluster_run_ms(cluster, 200);
    cluster_isolate(cluster, leader, true);
    assert_int_equal(cluster_await(cluster, sent, 10000), KV__CODE__DEADLINE);
    assert_non_null(strstr(sent->reply->message, "it may yet be done"));
    cluster_request_free(sent);
    cluster_free(cluster);
}

static void a_pop_outlasts_the_leaders_connection_to_its_node(void **state)
{
    struct cluster *cluster = new_cluster(3);
    const unsigned leader = cluster_leader(cluster), node = leader % 3 + 1;
    struct cluster_request *sent = pop(cluster, node, open_session(cluster), 1, 60000);

    (void)state;
    cluster_run_ms(cluster, 200);
    cluster_lose_link(cluster, leader, node);
    cluster_run_ms(cluster, 200);
    push(cluster, leader, "a");
    expect_element(cluster, sent, "a");
    cluster_free(cluster);
}

static void a_new_leader_knows_who_waits(void **state)
{
    struct cluster *cluster = new_cluster(3);
    unsigned former = cluster_leader(cluster);
    uint64_t session = open_session(cluster);
    struct cluster_request *first = pop(cluster, former, session, 1, 60000);
    struct cluster_request *second = pop(cluster, former, session, 2, 60000);
    struct cluster_request *retry;

    (void)state;
    cluster_run_ms(cluster, 500);
    cluster_crash(cluster, former);
    assert_false(first->done || second->done);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    /* Nobody is there for it yet. */
    push(cluster, cluster_leader(cluster), "a");
    retry = pop(cluster, cluster_leader(cluster), session, 2, 60000);
    expect_element(cluster, retry, "a");
    retry = pop(cluster, former % 3 + 1, session, 1, 60000);
    cluster_run_ms(cluster, 500);
    assert_false(retry->done);
    push(cluster, cluster_leader(cluster), "b");
    expect_element(cluster, retry, "b");
    cluster_request_free(first);
    cluster_request_free(second);
    cluster_free(cluster);
}

static size_t waiting(struct cluster *cluster)
{
    return cluster_node(cluster, cluster_leader(cluster))->machine->waiters.n;
}

static void no_element_is_taken_for_who_has_left(void **state)
{
    struct cluster *cluster = new_cluster(8);
    uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned node = 1; node <= 3; node++) {
        struct cluster_request *sent = pop(cluster, node, session, 2 * node, 60000);

        cluster_run_ms(cluster, 200);
        assert_int_equal(waiting(cluster), 1);
        kv_node_cancel(cluster_node(cluster, node), &sent->op);
        assert_true(sent->done);
        cluster_request_free(sent);
        cluster_run_ms(cluster, 50);
        push(cluster, 1, "a");
        expect_element(cluster, pop(cluster, 1, session, 2 * node + 1, 1), "a");
        cluster_run_ms(cluster, KV_WAITER_PARKED_MS + 500);
        assert_int_equal(waiting(cluster), 0);
    }
    cluster_free(cluster);
}

/* Version 1 knows no parked waits: there a client has 5 s to come back before its wait is
 * cancelled. */
static void in_version_1_it_waits_a_little(void **state)
{
    struct cluster *cluster = new_cluster_of(15, 1);
    uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned node = 1; node <= 3; node++) {
        struct cluster_request *sent = pop(cluster, node, session, 2 * node, 60000);

        cluster_run_ms(cluster, 200);
        kv_node_cancel(cluster_node(cluster, node), &sent->op);
        cluster_request_free(sent);
        cluster_run_ms(cluster, KV_WAITER_PARKED_MS - 500);
        assert_int_equal(waiting(cluster), 1);
        cluster_run_ms(cluster, 1000);
        assert_int_equal(waiting(cluster), 0);
        push(cluster, 1, "a");
        expect_element(cluster, pop(cluster, 1, session, 2 * node + 1, 1), "a");
    }
    cluster_free(cluster);
}

static void in_version_1_a_new_leader_looks_who_is_there(void **state)
{
    struct cluster *cluster = new_cluster_of(16, 1);
    uint64_t session = open_session(cluster);
    unsigned former = cluster_leader(cluster);
    struct cluster_request *gone = pop(cluster, former, session, 1, 60000);
    struct cluster_request *stays = pop(cluster, former % 3 + 1, session, 2, 60000);

    (void)state;
    cluster_run_ms(cluster, 500);
    cluster_crash(cluster, former);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    cluster_run_ms(cluster, KV_WAITER_PARKED_MS + 1000);
    assert_int_equal(waiting(cluster), 1);
    push(cluster, cluster_leader(cluster), "a");
    expect_element(cluster, stays, "a");
    cluster_request_free(gone);
    cluster_free(cluster);
}

/* It is gone before its pop is even applied. */
static void nor_for_who_left_at_once(void **state)
{
    struct cluster *cluster = new_cluster(9);
    unsigned leader = cluster_leader(cluster);
    uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        struct cluster_request *sent = pop(cluster, 1 + i % 3, session, 2 * i + 1, 60000);

        cluster_run_ms(cluster, i % 4);
        if (!sent->done) {
            kv_node_cancel(cluster_node(cluster, 1 + i % 3), &sent->op);
        }
        cluster_request_free(sent);
        cluster_run_ms(cluster, 50);
        push(cluster, leader, "a");
        expect_element(cluster, pop(cluster, leader, session, 2 * i + 2, 1), "a");
    }
    cluster_free(cluster);
}

static bool has_passed(struct cluster *cluster, void *arg)
{
    unsigned *n_events = arg;

    (void)cluster;
    return (*n_events)-- == 0;
}

static void run_events(struct cluster *cluster, unsigned n)
{
    (void)cluster_run_until(cluster, has_passed, &n, 1000);
}

/* The push comes after the cancel, also when the pop is in no entry that is applied. */
static void nor_an_element_that_comes_directly_after(void **state)
{
    struct cluster *cluster = new_cluster(17);
    uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned i = 0; i < 60; i++) {
        const unsigned node = 1 + i % 3;
        struct cluster_request *sent = pop(cluster, node, session, 2 * i + 1, 60000);

        run_events(cluster, i / 3);
        kv_node_cancel(cluster_node(cluster, node), &sent->op);
        cluster_request_free(sent);
        push(cluster, node, "a");
        expect_element(cluster, pop(cluster, node, session, 2 * i + 2, 1), "a");
    }
    cluster_free(cluster);
}

/* Its node dies with it, at any moment of the pop's way. */
static void nor_for_who_has_died(void **state)
{
    struct cluster *cluster = new_cluster(18);
    uint64_t session = open_session(cluster);

    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        const unsigned leader = cluster_leader(cluster);
        const unsigned node = leader % 3 + 1;
        struct cluster_request *sent = pop(cluster, node, session, 2 * i + 1, 60000);

        run_events(cluster, i);
        cluster_crash(cluster, node);
        cluster_request_free(sent);
        cluster_run_ms(cluster, 50);
        push(cluster, leader, "a");
        expect_element(cluster, pop(cluster, leader, session, 2 * i + 2, 1), "a");
        cluster_start(cluster, node);
        cluster_run_ms(cluster, 200);
    }
    cluster_free(cluster);
}

/* Its node tells the next leader that its client is there. */
static void a_client_of_a_follower_waits_on(void **state)
{
    struct cluster *cluster = new_cluster(10);
    uint64_t session = open_session(cluster);
    unsigned former = cluster_leader(cluster);
    unsigned follower = former % 3 + 1;
    struct cluster_request *sent = pop(cluster, follower, session, 1, 60000);

    (void)state;
    cluster_run_ms(cluster, 500);
    cluster_crash(cluster, former);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    cluster_run_ms(cluster, 2 * KV_WAITER_PARKED_MS);
    assert_false(sent->done);
    push(cluster, cluster_leader(cluster), "a");
    expect_element(cluster, sent, "a");
    cluster_free(cluster);
}

/* The former leader follows, and its clients are there. */
static void a_client_of_a_former_leader_waits_on(void **state)
{
    struct cluster *cluster = new_cluster(11);
    uint64_t session = open_session(cluster);
    unsigned former = cluster_leader(cluster);
    struct cluster_request *sent = pop(cluster, former, session, 1, 60000);

    (void)state;
    cluster_run_ms(cluster, 500);
    cluster_isolate(cluster, former, true);
    cluster_run_ms(cluster, 2000);
    assert_int_not_equal(cluster_leader(cluster), former);
    cluster_isolate(cluster, former, false);
    cluster_run_ms(cluster, 2 * KV_WAITER_PARKED_MS);
    assert_false(sent->done);
    push(cluster, cluster_leader(cluster), "a");
    expect_element(cluster, sent, "a");
    cluster_free(cluster);
}

/* It was sent to a leader once: what came of that is not known here. */
static void a_node_without_leader_does_not_say_that_nothing_was_done(void **state)
{
    struct cluster *cluster = new_cluster(12);
    unsigned leader = cluster_leader(cluster);
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, leader % 3 + 1, session, 1, 500);

    (void)state;
    cluster_run_ms(cluster, 200);
    cluster_crash(cluster, leader);
    cluster_crash(cluster, (leader + 1) % 3 + 1);
    assert_int_equal(cluster_await(cluster, sent, 10000), KV__CODE__OUTCOME_UNKNOWN);
    cluster_request_free(sent);
    cluster_free(cluster);
}

/* Who hears SESSION_EXPIRED of a first try asks anew, and would get a second element when the try
 * before this one had taken one. */
static void a_session_that_ended_says_nothing_of_the_try_before(void **state)
{
    struct cluster *cluster = new_cluster(13);
    unsigned former = cluster_leader(cluster);
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, former % 3 + 1, session, 1, 60000);
    struct cluster_request *closed;
    Kv__SessionClose command = KV__SESSION_CLOSE__INIT;
    Kv__Request request = request_for(&command);

    (void)state;
    cluster_run_ms(cluster, 200);
    cluster_crash(cluster, former);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    cluster_run_ms(cluster, 500);
    command.session_id = session;
    closed = cluster_submit(cluster, cluster_leader(cluster), &request);
    assert_int_equal(cluster_await(cluster, closed, 6000), KV__CODE__OK);
    assert_int_equal(cluster_await(cluster, sent, 6000), KV__CODE__OUTCOME_UNKNOWN);
    cluster_request_free(closed);
    cluster_request_free(sent);
    cluster_free(cluster);
}

static void a_newer_try_takes_the_place_of_the_one_before(void **state)
{
    struct cluster *cluster = new_cluster(4);
    unsigned leader = cluster_leader(cluster);
    uint64_t session = open_session(cluster);
    struct cluster_request *first = pop(cluster, leader, session, 1, 60000);
    struct cluster_request *retry;

    (void)state;
    cluster_run_ms(cluster, 100);
    retry = pop(cluster, leader, session, 1, 60000);
    assert_int_equal(cluster_await(cluster, first, 1000), KV__CODE__OUTCOME_UNKNOWN);
    push(cluster, leader, "a");
    expect_element(cluster, retry, "a");
    cluster_request_free(first);
    cluster_free(cluster);
}

/* It is registered: to say that nothing was done would let its client ask anew, and lose an
 * element. */
static void a_node_that_stops_does_not_know(void **state)
{
    struct cluster *cluster = new_cluster(6);
    unsigned follower = cluster_leader(cluster) % 3 + 1;
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, follower, session, 1, 60000);
    struct cluster_request *own = pop(cluster, cluster_leader(cluster), session, 2, 60000);

    (void)state;
    cluster_run_ms(cluster, 500);
    cluster_stop(cluster, cluster_leader(cluster));
    assert_int_equal(cluster_await(cluster, own, 1000), KV__CODE__OUTCOME_UNKNOWN);
    assert_int_equal(cluster_await(cluster, sent, 1000), KV__CODE__OUTCOME_UNKNOWN);
    cluster_request_free(sent);
    cluster_request_free(own);
    cluster_free(cluster);
}

/* A leader that cannot propose yet would turn and turn. */
static void a_leader_without_room_does_not_spin(void **state)
{
    struct cluster *cluster = new_cluster(14);
    struct kv_node *node = cluster_node(cluster, cluster_leader(cluster));
    const uint64_t parked_term = node->parked_term;
    const size_t n_proposals = node->n_proposals;

    (void)state;
    cluster_run_ms(cluster, 500);
    node->parked_term = 0;
    assert_true(kv_node_waits_are_held(node));
    node->n_proposals = KV_PROPOSALS_MAX;
    assert_false(kv_node_waits_are_held(node));
    node->n_proposals = n_proposals;
    node->parked_term = parked_term;
    cluster_free(cluster);
}

/* The table of forwarded commands goes round once and more. */
static void forwards_pass_what_waits(void **state)
{
    struct cluster *cluster = new_cluster(5);
    unsigned follower = cluster_leader(cluster) % 3 + 1;
    uint64_t session = open_session(cluster);
    struct cluster_request *sent = pop(cluster, follower, session, 1, 600000);
    struct cluster_request *puts[1000];

    (void)state;
    cluster_run_ms(cluster, 100);
    for (unsigned round = 0; round < 2 * KV_FORWARD_MAX / 1000; round++) {
        for (unsigned i = 0; i < 1000; i++) {
            puts[i] = cluster_put(cluster, follower, "k", "v");
        }
        for (unsigned i = 0; i < 1000; i++) {
            assert_int_equal(cluster_await(cluster, puts[i], 6000), KV__CODE__OK);
            cluster_request_free(puts[i]);
        }
    }
    assert_false(sent->done);
    push(cluster, follower, "a");
    expect_element(cluster, sent, "a");
    cluster_free(cluster);
}

/* More than one command serves: the leader goes on by itself. */
static void all_are_served_without_other_entries(void **state)
{
    enum { WAITING = 3 * KV_WAITERS_SERVED_MAX };
    static ProtobufCBinaryData elements[WAITING];
    static struct cluster_request *sent[WAITING];
    struct cluster *cluster = new_cluster(7);
    uint64_t session = open_session(cluster);
    Kv__ListPush command = KV__LIST_PUSH__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *pushed;

    (void)state;
    for (unsigned i = 0; i < WAITING; i++) {
        sent[i] = pop(cluster, i % 3 + 1, session, i + 1, 600000);
        elements[i] = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) "x"};
    }
    cluster_run_ms(cluster, 1000);
    command.key = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) "q"};
    command.n_elements = WAITING;
    command.elements = elements;
    pushed = cluster_submit(cluster, 1, &request);
    assert_int_equal(cluster_await(cluster, pushed, 6000), KV__CODE__OK);
    cluster_request_free(pushed);
    /* Sooner than the time is logged. */
    cluster_run_ms(cluster, KV_TIME_LOG_MS / 2);
    for (unsigned i = 0; i < WAITING; i++) {
        assert_true(sent[i]->done);
        expect_element(cluster, sent[i], "x");
    }
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_tells_who_waits_there),
        cmocka_unit_test(a_deadline_comes_without_other_entries),
        cmocka_unit_test(a_node_that_is_cut_off_does_not_know),
        cmocka_unit_test(a_pop_outlasts_the_leaders_connection_to_its_node),
        cmocka_unit_test(a_new_leader_knows_who_waits),
        cmocka_unit_test(no_element_is_taken_for_who_has_left),
        cmocka_unit_test(nor_for_who_left_at_once),
        cmocka_unit_test(nor_an_element_that_comes_directly_after),
        cmocka_unit_test(nor_for_who_has_died),
        cmocka_unit_test(in_version_1_it_waits_a_little),
        cmocka_unit_test(in_version_1_a_new_leader_looks_who_is_there),
        cmocka_unit_test(a_client_of_a_follower_waits_on),
        cmocka_unit_test(a_client_of_a_former_leader_waits_on),
        cmocka_unit_test(a_node_without_leader_does_not_say_that_nothing_was_done),
        cmocka_unit_test(a_session_that_ended_says_nothing_of_the_try_before),
        cmocka_unit_test(a_newer_try_takes_the_place_of_the_one_before),
        cmocka_unit_test(a_node_that_stops_does_not_know),
        cmocka_unit_test(a_leader_without_room_does_not_spin),
        cmocka_unit_test(forwards_pass_what_waits),
        cmocka_unit_test(all_are_served_without_other_entries),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
