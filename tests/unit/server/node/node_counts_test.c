/* The table of subscribers follows the nodes through crashes, partitions, snapshots and an upgrade.
 */
#include "proto/bytes.h"
#include "server/machine/commands/cluster/topic.h"
#include "server/machine/coordination/subscribers.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { NODES = 3, NAMES = 4, SEATS = 24, PATIENCE_MS = 30000, SETTLE_MS = 200, SEEDS = 40 };

static const char *const names[NAMES] = {"a", "b", "c", "d"};
static struct cluster *cluster;
static struct seat {
    struct cluster_request *stream; /* NULL: it is free */
    unsigned name;
    bool is_cancelled;
} seats[SEATS];

static unsigned start(struct cluster_options options, uint32_t version)
{
    options.n_nodes = NODES;
    options.delay_max_us = options.sync_max_us = options.sync_max_us ? options.sync_max_us : 2000;
    cluster = cluster_new(&options);
    for (unsigned i = 1; i <= NODES; i++) {
        cluster_set_version(cluster, i, version);
        cluster_start(cluster, i);
    }
    cluster_run_ms(cluster, 10 * SETTLE_MS);
    return cluster_await_leader(cluster, PATIENCE_MS);
}

static int stop(void **state)
{
    (void)state;
    for (unsigned i = 1; i <= NODES; i++) {
        cluster_crash(cluster, i);
    }
    for (size_t i = 0; i < SEATS; i++) {
        if (seats[i].stream) {
            cluster_request_free(seats[i].stream);
        }
    }
    memset(seats, 0, sizeof seats);
    cluster_free(cluster);
    return 0;
}

static void subscribe(struct seat *seat, unsigned node, unsigned name)
{
    Kv__Subscribe command = KV__SUBSCRIBE__INIT;
    Kv__Request request = request_for(&command);

    command.topic = kv_proto_str(names[name]);
    command.credit = UINT32_MAX;
    request.deadline_ms = KV_DEADLINE_MAX_MS;
    cluster_prepare_op(cluster, &(struct kv_op){.listens = KV_LISTENS_TO_CHANNEL});
    *seat = (struct seat){cluster_submit(cluster, node, &request), name, false};
}

static void cancel(struct seat *seat)
{
    seat->is_cancelled = true;
    kv_node_cancel(cluster_node(cluster, seat->stream->node), &seat->stream->op);
}

static bool has_ended(const struct seat *seat)
{
    return seat->stream->done || seat->stream->node == 0;
}

static uint64_t count_at(unsigned node, unsigned name)
{
    return kv_subscribers_count(
        kv_machine_subscribers(kv_node_machine(cluster_node(cluster, node))),
        (struct kv_subscribed_name){KV__SUBSCRIBER_KIND__OF_CHANNEL, kv_slice_str(names[name])},
        0);
}

static void assert_counts(void)
{
    uint64_t expected[NAMES] = {0};

    for (const struct seat *seat = seats; seat < seats + SEATS; seat++) {
        if (seat->stream && !has_ended(seat)) {
            assert_false(seat->is_cancelled);
            expected[seat->name]++;
        }
    }
    for (unsigned i = 0; i < NODES * NAMES; i++) {
        assert_int_equal(count_at(i / NAMES + 1, i % NAMES), expected[i % NAMES]);
    }
}

static void change_seat(void)
{
    struct seat *seat = &seats[cluster_random(cluster, SEATS)];
    const unsigned node = 1 + (unsigned)cluster_random(cluster, NODES);

    if (seat->stream && has_ended(seat)) {
        cluster_request_free(seat->stream);
        seat->stream = NULL;
    }
    if (!seat->stream && cluster_is_up(cluster, node)) {
        subscribe(seat, node, (unsigned)cluster_random(cluster, NAMES));
    } else if (seat->stream && !seat->is_cancelled) {
        cancel(seat);
    }
}

static void churn(unsigned n)
{
    while (n-- > 0) {
        const unsigned writer = 1 + (unsigned)cluster_random(cluster, 4 * NODES);

        if (writer <= NODES && cluster_is_up(cluster, writer)) {
            struct cluster_request *put = cluster_put(cluster, writer, "k", "v");

            change_seat();
            (void)cluster_await(cluster, put, PATIENCE_MS);
            cluster_request_free(put);
        }
        change_seat();
        cluster_run_us(cluster, cluster_random(cluster, 3) ? 500 : cluster_random(cluster, 300000));
    }
}

static void counts_become_exact_after_any_fault(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        start((struct cluster_options){.seed = seed,
                                       .drop_percent = seed % 2,
                                       .snapshot_log_bytes = 2048},
              0);
        for (unsigned round = 0; round < 6; round++) {
            const unsigned node = 1 + (unsigned)cluster_random(cluster, NODES);
            const bool crashes = cluster_random(cluster, 2);

            churn(20);
            cluster_isolate(cluster, node, !crashes);
            if (crashes) {
                cluster_crash(cluster, node);
            }
            churn((unsigned)cluster_random(cluster, 200));
            cluster_isolate(cluster, node, false);
            if (crashes) {
                cluster_start(cluster, node);
            }
            churn((unsigned)cluster_random(cluster, 10));
            cluster_run_ms(cluster, 10000);
            assert_counts();
        }
        cluster_check_same(cluster);
        stop(state);
    }
}

static void both_answers_wait_for_the_table_but_not_for_ever(void **state)
{
    const unsigned leader = start((struct cluster_options){.seed = 1}, 0);
    const unsigned node = leader % NODES + 1;

    (void)state;
    subscribe(&seats[0], node, 0);
    subscribe(&seats[1], node, 0);
    while (seats[0].stream->n_items == 0 || seats[1].stream->n_items == 0) {
        cluster_run_us(cluster, 50);
    }
    assert_int_equal(count_at(node, 0), 2);
    cancel(&seats[0]);
    while (!has_ended(&seats[0])) {
        cluster_run_us(cluster, 50);
    }
    assert_int_equal(count_at(node, 0), 1);

    cluster_isolate(cluster, node, true);
    cancel(&seats[1]);
    cluster_run_ms(cluster, 900);
    assert_false(has_ended(&seats[1]));
    cluster_run_ms(cluster, 200);
    assert_true(has_ended(&seats[1]));
}

static void write_at(unsigned node)
{
    struct cluster_request *put = cluster_put(cluster, node, "k", "v");

    while (!put->done) {
        cluster_run_us(cluster, 50);
    }
    cluster_request_free(put);
}

static uint64_t applied_at(unsigned node)
{
    return kv_machine_applied_index(kv_node_machine(cluster_node(cluster, node)));
}

static void a_report_shares_the_entry_of_a_write_but_waits_for_none(void **state)
{
    const unsigned leader = start((struct cluster_options){.seed = 1, .sync_max_us = 100}, 0);
    uint64_t index;

    (void)state;
    subscribe(&seats[0], leader, 0);
    cluster_run_ms(cluster, SETTLE_MS);
    write_at(leader);
    subscribe(&seats[1], leader, 0);
    cluster_run_ms(cluster, 2);
    assert_int_equal(count_at(leader, 0), 2);

    index = applied_at(leader);
    cancel(&seats[0]);
    write_at(leader);
    assert_int_equal(count_at(leader, 0), 1);
    assert_int_equal(applied_at(leader), index + 1);
    cancel(&seats[1]);
    cluster_run_ms(cluster, 2);
    assert_int_equal(count_at(leader, 0), 0);
}

static void the_leader_removes_a_silent_node_which_reports_again(void **state)
{
    const unsigned leader = start((struct cluster_options){.seed = 1}, 0);
    const unsigned node = leader % NODES + 1;

    (void)state;
    subscribe(&seats[0], node, 0);
    cluster_run_ms(cluster, 20000);
    cluster_isolate(cluster, node, true);
    cluster_run_ms(cluster, 4000);
    assert_int_equal(count_at(leader, 0), 1);
    cluster_run_ms(cluster, 2000);
    assert_int_equal(count_at(leader, 0), 0);
    cluster_isolate(cluster, node, false);
    cluster_run_ms(cluster, 3000);
    assert_int_equal(count_at(leader, 0), 1);
}

static void an_upgrade_counts_the_subscribers_from_before_it(void **state)
{
    (void)state;
    start((struct cluster_options){.seed = 1, .upgrade_wait_ms = 1000}, 11);
    for (unsigned node = 1; node <= NODES; node++) {
        assert_int_equal(count_at(node, 0), 0);
        cluster_crash(cluster, node);
        cluster_set_version(cluster, node, 0);
        cluster_start(cluster, node);
        subscribe(&seats[node], node, 0);
        cluster_run_ms(cluster, node < NODES ? 3000 : 20000);
        assert_int_equal(seats[node].stream->n_items, 1);
    }
    assert_int_equal(count_at(1, 0), NODES);
    assert_counts();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counts_become_exact_after_any_fault),
        cmocka_unit_test_teardown(both_answers_wait_for_the_table_but_not_for_ever, stop),
        cmocka_unit_test_teardown(a_report_shares_the_entry_of_a_write_but_waits_for_none, stop),
        cmocka_unit_test_teardown(the_leader_removes_a_silent_node_which_reports_again, stop),
        cmocka_unit_test_teardown(an_upgrade_counts_the_subscribers_from_before_it, stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
