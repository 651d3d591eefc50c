/* Bounds of a node, and bytes that only a faulty peer or log has: each is refused with a word, or
 * changes nothing, and everybody else goes on. */
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "common/budget.h"
#include "common/limits.h"
#include "proto/entry.h"
#include "raft/replica_internal.h"
#include "server/machine/state/internal.h"
#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { SOON_MS = 8000 };

static struct cluster *new_cluster(unsigned n_nodes)
{
    struct cluster *cluster =
        cluster_new(&(struct cluster_options){.seed = n_nodes,
                                              .n_nodes = n_nodes,
                                              .delay_max_us = 300,
                                              .sync_max_us = 400,
                                              .wal_segment_bytes = 18 * KV_MIB,
                                              .nodes_may_die = true});

    for (unsigned i = 1; i <= n_nodes; i++) {
        cluster_start(cluster, i);
    }
    return cluster;
}

static struct cluster *new_led_cluster(unsigned n_nodes)
{
    struct cluster *cluster = new_cluster(n_nodes);

    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    cluster_run_ms(cluster, 100);
    return cluster;
}

static void expect(struct cluster *cluster, struct cluster_request *sent, int code)
{
    assert_int_equal(cluster_await(cluster, sent, SOON_MS), code);
    cluster_request_free(sent);
}

static ProtobufCBinaryData text(const char *bytes)
{
    return (ProtobufCBinaryData){strlen(bytes), (uint8_t *)(uintptr_t)bytes};
}

static void get_is(struct cluster *cluster, unsigned node, const char *key, const char *value)
{
    struct cluster_request *sent = cluster_get(cluster, node, key);

    assert_int_equal(cluster_await(cluster, sent, SOON_MS), KV__CODE__OK);
    assert_int_equal(sent->reply->get->kv->value.len, strlen(value));
    assert_memory_equal(sent->reply->get->kv->value.data, value, strlen(value));
    cluster_request_free(sent);
}

/* ---------------------------------------------------------------- what waits */

/* As if so many bytes waited, or so many requests, that even the reserve is full. */
static void one_request_more_is_refused(void **state)
{
    struct cluster *cluster = new_led_cluster(1);
    struct kv_node *node = cluster_node(cluster, 1);

    (void)state;
    node->ops_bytes += KV_NODE_REQUEST_BYTES_MAX / 2 * 3 + 1;
    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__BUSY);
    node->ops_bytes -= KV_NODE_REQUEST_BYTES_MAX / 2 * 3 + 1;
    node->n_ops += KV_NODE_REQUESTS_MAX / 2 * 3 + 1;
    expect(cluster, cluster_get(cluster, 1, "k"), KV__CODE__BUSY);
    node->n_ops -= KV_NODE_REQUESTS_MAX / 2 * 3 + 1;
    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__OK);
    get_is(cluster, 1, "k", "v");
    cluster_free(cluster);
}

static void a_turn_ends_a_bounded_number_of_late_requests(void **state)
{
    enum { IN_A_TURN = 8192, N = IN_A_TURN + 100 };
    static struct cluster_request *puts[N];
    struct cluster *cluster = new_cluster(3);
    struct kv_node *node = cluster_node(cluster, 1);

    (void)state;
    for (size_t i = 0; i < N; i++) {
        puts[i] = cluster_put(cluster, 1, "k", "v");
        puts[i]->op.deadline_ns = 0;
    }
    node->earliest_deadline_ns = node->expire_ms = 0;
    kv_node_expire(node);
    assert_true(puts[IN_A_TURN - 1]->done && !puts[IN_A_TURN]->done);
    kv_node_expire(node);
    for (size_t i = N; i > 0; i--) {
        expect(cluster, puts[i - 1], KV__CODE__NO_LEADER);
    }
    cluster_free(cluster);
}

static struct cluster_request *get_by_full(struct cluster *cluster, const char *key)
{
    struct cluster_request *get = cluster_get(cluster, cluster_leader(cluster), key);

    assert_false(get->done);
    get->is_full = true;
    return get;
}

/* Its answer may be large, and the client has not taken those before it. */
static void a_read_waits_until_its_client_reads(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    const unsigned leader = cluster_leader(cluster);
    struct cluster_request *first, *late, *gone;

    (void)state;
    expect(cluster, cluster_put(cluster, leader, "k", "v"), KV__CODE__OK);
    first = get_by_full(cluster, "k");
    late = get_by_full(cluster, "k");
    gone = get_by_full(cluster, "k");
    cluster_run_ms(cluster, 1000);
    assert_false(first->done);
    assert_int_equal(cluster_node(cluster, leader)->lists[KV_OP_UNREAD].count, 3);
    get_is(cluster, leader, "k", "v");
    kv_node_cancel(cluster_node(cluster, leader), &gone->op);
    assert_true(gone->done);
    cluster_make_room(first);
    assert_int_equal(cluster_await(cluster, first, 10), KV__CODE__OK);
    assert_int_equal(cluster_await(cluster, late, SOON_MS), KV__CODE__BUSY);
    assert_non_null(strstr(late->reply->message, "has not taken the answers before it"));
    assert_int_equal(cluster_node(cluster, leader)->lists[KV_OP_UNREAD].count, 0);
    cluster_request_free(first);
    cluster_request_free(late);
    cluster_request_free(gone);
    cluster_free(cluster);
}

/* Clients of redis know no deadline, and may take long for what they have asked for. */
static void a_patient_read_waits_for_its_reader(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    const unsigned leader = cluster_leader(cluster);
    struct cluster_request *read;

    (void)state;
    expect(cluster, cluster_put(cluster, leader, "k", "v"), KV__CODE__OK);
    read = get_by_full(cluster, "k");
    read->op.is_patient = true;
    cluster_run_ms(cluster, 3 * KV_DEADLINE_DEFAULT_MS);
    assert_false(read->done);
    cluster_make_room(read);
    assert_int_equal(cluster_await(cluster, read, SOON_MS), KV__CODE__OK);
    cluster_request_free(read);
    cluster_free(cluster);
}

/* Sends it to the leader, whose clock goes on by so much while it runs. */
static void take_ms(struct cluster *cluster, struct cluster_request *sent, uint64_t ms)
{
    assert_false(sent->done);
    sent->takes_ms = ms;
    expect(cluster, sent, KV__CODE__OK);
}

static void assert_status_tells_longest(struct cluster *cluster, unsigned node, const char *cause)
{
    Kv__Status command = KV__STATUS__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    sent = cluster_submit(cluster, node, &request);
    assert_int_equal(cluster_await(cluster, sent, SOON_MS), KV__CODE__OK);
    assert_int_equal(sent->reply->status->slow_turns, 3);
    assert_in_range(sent->reply->status->slowest_turn_us, 40000, 41000);
    assert_string_equal(sent->reply->status->slowest_turn_cause, cause);
    cluster_request_free(sent);
}

static void long_turns_are_counted_by_their_cause(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    const unsigned leader = cluster_leader(cluster);
    struct kv_node *node = cluster_node(cluster, leader);
    Kv__Count count = KV__COUNT__INIT;
    Kv__Request request = request_for(&count);
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    struct kv_node_status status;

    (void)state;
    range.special = KV__KEY_RANGE__SPECIAL__ALL;
    count.range = &range;
    kv_node_status_get(node, &status);
    assert_int_equal(status.turns.n_slow, 0);
    take_ms(cluster, cluster_put(cluster, leader, "k", "v"), 30);
    take_ms(cluster, cluster_submit(cluster, leader, &request), 40);
    take_ms(cluster, cluster_submit(cluster, leader, &request), 35);
    take_ms(cluster, cluster_get(cluster, leader, "k"), 5);
    kv_node_status_get(node, &status);
    assert_int_equal(status.turns.n_slow, 2);
    assert_string_equal(status.turns.slow[0].cause, "put");
    assert_int_equal(status.turns.slow[0].count, 1);
    assert_string_equal(status.turns.slow[1].cause, "count");
    assert_int_equal(status.turns.slow[1].count, 2);
    assert_in_range(status.turns.slow[1].longest_ns, 40000000, 41000000);
    assert_status_tells_longest(cluster, leader, "count");
    cluster_free(cluster);
}

/* What has waited for a leader goes in entries of a bounded size, and answers come in more than one
 * message. */
static void what_has_waited_goes_in_pieces(void **state)
{
    enum { SMALL = 2100, LARGE = 4 };
    static struct cluster_request *sent[SMALL + LARGE];
    static char value[600 * 1024 + 1];
    struct cluster *cluster = new_cluster(3);
    struct kv_node_status status;

    (void)state;
    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < SMALL + LARGE; i++) {
        sent[i] = cluster_put(cluster, 1 + i % 2, "k", i < SMALL ? "v" : value);
        assert_false(sent[i]->done);
    }
    for (unsigned i = 0; i < SMALL + LARGE; i++) {
        expect(cluster, sent[i], KV__CODE__OK);
    }
    kv_node_status_get(cluster_node(cluster, cluster_leader(cluster)), &status);
    assert_int_equal(status.commands_proposed, SMALL + LARGE);
    assert_true(status.entries_proposed >= LARGE / 2 + SMALL / KV_BATCH_COMMANDS_MAX);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

/* Renewals that have waited for a leader: not more of them than an entry takes. */
static void renewals_go_in_pieces(void **state)
{
    enum { MORE = KV_RENEWAL_BYTES_MAX / (30 * KV_KIB) };
    struct cluster *cluster = new_cluster(1);
    struct cluster_request *sent[MORE];
    static int64_t ids[4000];
    Kv__LeaseKeepAlive command = KV__LEASE_KEEP_ALIVE__INIT;
    Kv__Request request = request_for(&command);

    (void)state;
    for (unsigned i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        ids[i] = INT64_MAX - i;
    }
    command.n_lease_ids = sizeof ids / sizeof ids[0];
    command.lease_ids = ids;
    for (unsigned i = 0; i < MORE; i++) {
        sent[i] = cluster_submit(cluster, 1, &request);
    }
    for (unsigned i = 0; i < MORE; i++) {
        expect(cluster, sent[i], KV__CODE__OK);
    }
    cluster_free(cluster);
}

/* ---------------------------------------------------------------- streams */

static struct cluster_request *range(struct cluster *cluster, uint64_t credit, uint32_t deadline_ms)
{
    Kv__Range command = KV__RANGE__INIT;
    Kv__Request request = request_for(&command);
    Kv__KeyRange all = KV__KEY_RANGE__INIT;

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    command.range = &all;
    command.stream = true;
    command.credit = credit;
    request.serializable = true;
    request.deadline_ms = deadline_ms;
    return cluster_submit(cluster, 1, &request);
}

static int end_of(struct cluster *cluster, struct cluster_request *stream)
{
    int code;

    (void)cluster_await(cluster, stream, SOON_MS);
    assert_true(stream->done);
    code = (int)stream->items[stream->n_items - 1]->code;
    cluster_request_free(stream);
    return code;
}

static void one_stream_more_is_refused(void **state)
{
    static struct cluster_request *streams[KV_NODE_STREAMS_MAX];
    struct cluster *cluster = new_led_cluster(1);
    struct kv_node *node = cluster_node(cluster, 1);

    (void)state;
    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__OK);
    for (unsigned i = 0; i < KV_NODE_STREAMS_MAX; i++) {
        streams[i] = range(cluster, 0, 60000);
        assert_false(streams[i]->done);
    }
    assert_int_equal(end_of(cluster, range(cluster, 1000, 0)), KV__CODE__BUSY);
    kv_node_cancel(node, &streams[0]->op);
    assert_int_equal(end_of(cluster, range(cluster, 1000, 0)), KV__CODE__OK);
    for (unsigned i = 0; i < KV_NODE_STREAMS_MAX; i++) {
        kv_node_credit(node, &streams[i]->op, streams[i]->done ? 0 : 1000);
        assert_int_equal(end_of(cluster, streams[i]), KV__CODE__OK);
    }
    cluster_free(cluster);
}

static void a_stream_without_credit_has_its_deadline(void **state)
{
    struct cluster *cluster = new_led_cluster(1);

    (void)state;
    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__OK);
    assert_int_equal(end_of(cluster, range(cluster, 0, 100)), KV__CODE__DEADLINE);
    cluster_free(cluster);
}

static struct cluster_request *watch(struct cluster *cluster, const char *key)
{
    Kv__Watch command = KV__WATCH__INIT;
    Kv__Request request = request_for(&command);
    Kv__KeyRange one = KV__KEY_RANGE__INIT;

    one.start = text(key);
    command.range = &one;
    command.credit = KV_MIB;
    return cluster_submit(cluster, 1, &request);
}

/* One entry for more groups of watches than the node keeps memory for between two turns. */
static void all_groups_of_an_entry_are_told(void **state)
{
    enum { GROUPS = 100, NAME_BYTES = 8 };
    static Kv__Request operations[GROUPS];
    static Kv__Put puts[GROUPS];
    static char keys[GROUPS][NAME_BYTES];
    struct cluster *cluster = new_led_cluster(1);
    struct cluster_request *watches[GROUPS];
    Kv__Request *pointers[GROUPS];
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request request = request_for(&txn);

    (void)state;
    for (unsigned i = 0; i < GROUPS; i++) {
        snprintf(keys[i], NAME_BYTES, "k%u", i);
        watches[i] = watch(cluster, keys[i]);
        kv__request__init(&operations[i]);
        kv__put__init(&puts[i]);
        puts[i].key = puts[i].value = text(keys[i]);
        operations[i].command_case = KV__REQUEST__COMMAND_PUT;
        operations[i].put = &puts[i];
        pointers[i] = &operations[i];
    }
    cluster_run_ms(cluster, 100);
    txn.n_then = GROUPS;
    txn.then = pointers;
    expect(cluster, cluster_submit(cluster, 1, &request), KV__CODE__OK);
    for (unsigned i = 0; i < GROUPS; i++) {
        const Kv__StreamItem *last = watches[i]->items[watches[i]->n_items - 1];

        assert_int_equal(last->watch->n_events, 1);
        assert_memory_equal(last->watch->events[0]->kv->key.data, keys[i], strlen(keys[i]));
        kv_node_cancel(cluster_node(cluster, 1), &watches[i]->op);
        cluster_request_free(watches[i]);
    }
    cluster_free(cluster);
}

static struct cluster_request *subscribe(struct cluster *cluster, const char *topic)
{
    Kv__Subscribe command = KV__SUBSCRIBE__INIT;
    Kv__Request request = request_for(&command);

    command.topic = text(topic);
    command.credit = KV_MIB;
    return cluster_submit(cluster, 1, &request);
}

/* An entry with an event and a message, as if it was applied in the middle of a turn: of those who
 * are to be told at its end, these go before. */
static void apply_for_who_goes(struct kv_node *node, struct cluster_request **streams, unsigned n)
{
    Kv__Request requests[2] = {KV__REQUEST__INIT, KV__REQUEST__INIT};
    Kv__Put put = KV__PUT__INIT;
    Kv__Publish publish = KV__PUBLISH__INIT;
    uint8_t packed[64], entry[256];
    size_t size = kv_entry_write_head(entry, KV_MACHINE_VERSION, 1);

    put.key = put.value = text("k");
    publish.topic = publish.payload = text("t");
    requests[0].command_case = KV__REQUEST__COMMAND_PUT;
    requests[0].put = &put;
    requests[1].command_case = KV__REQUEST__COMMAND_PUBLISH;
    requests[1].publish = &publish;
    for (unsigned i = 0; i < 2; i++) {
        const size_t packed_size = kv__request__pack(&requests[i], packed);

        size += kv_entry_write_request(entry + size, kv_slice_of(packed, packed_size));
    }
    kv_node_apply(node,
                  kv_machine_applied_index(node->machine) + 100,
                  1,
                  KV_ENTRY_COMMAND,
                  kv_slice_of(entry, size));
    for (unsigned i = 0; i < n; i++) {
        kv_node_cancel(node, &streams[i]->op);
        cluster_request_free(streams[i]);
    }
}

static void who_goes_before_the_turn_ends_is_forgotten(void **state)
{
    (void)state;
    for (unsigned closes = 0; closes < 2; closes++) {
        struct cluster *cluster = new_led_cluster(1);
        struct kv_node *node = cluster_node(cluster, 1);
        struct cluster_request *streams[] = {
            watch(cluster, "k"), subscribe(cluster, "t"), subscribe(cluster, "u")};

        cluster_run_ms(cluster, 100);
        apply_for_who_goes(node, streams, 3);
        assert_int_equal(node->watches.n + node->topics.names.n, 0);
        assert_non_null(node->watches.touched);
        if (closes) {
            cluster_crash(cluster, 1);
        } else {
            kv_node_turn(node);
            assert_null(node->watches.touched);
            assert_null(node->watches.index.root);
            assert_int_equal(node->watches.index.keys.n, 0);
        }
        cluster_free(cluster);
    }
}

/* Several revisions of one entry that are together more than an item: live ones get them in
 * several.
 */
static void live_ones_are_told_in_pieces(void **state)
{
    enum { REVISIONS = 4, BYTES = 40000 };
    static char value[BYTES + 1];
    static uint8_t entry[REVISIONS * (BYTES + 100)], packed[BYTES + 100];
    struct cluster *cluster = new_led_cluster(1);
    struct kv_node *node = cluster_node(cluster, 1);
    struct cluster_request *stream = watch(cluster, "k");
    const uint64_t index = kv_machine_applied_index(node->machine) + 100;
    size_t size = kv_entry_write_head(entry, KV_MACHINE_VERSION, 1);
    Kv__Put put = KV__PUT__INIT;
    Kv__Request request = request_for(&put);
    size_t n = 0;

    (void)state;
    cluster_run_ms(cluster, 100);
    memset(value, 'v', BYTES);
    put.key = text("k");
    put.value = text(value);
    for (unsigned i = 0; i < REVISIONS; i++) {
        const size_t packed_size = kv__request__pack(&request, packed);

        size += kv_entry_write_request(entry + size, kv_slice_of(packed, packed_size));
    }
    while (!kv_node_apply(node, index, 1, KV_ENTRY_COMMAND, kv_slice_of(entry, size))) {
    }
    kv_node_turn(node);
    assert_int_equal(stream->n_items, 1 + REVISIONS / 2);
    for (size_t i = 1; i < stream->n_items; i++) {
        n += stream->items[i]->watch->n_events;
    }
    assert_int_equal(n, REVISIONS);
    kv_node_cancel(node, &stream->op);
    cluster_request_free(stream);
    cluster_crash(cluster, 1);
    cluster_free(cluster);
}

/* As if there were so many. */
static void one_subscription_more_is_refused(void **state)
{
    struct cluster *cluster = new_led_cluster(1);
    struct kv_node *node = cluster_node(cluster, 1);

    (void)state;
    node->subscriptions.n = KV_NODE_SUBSCRIPTIONS_MAX;
    assert_int_equal(end_of(cluster, subscribe(cluster, "t")), KV__CODE__BUSY);
    node->subscriptions.n = 0;
    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__OK);
    cluster_free(cluster);
}

/* ---------------------------------------------------------------- what only a faulty one sends */

/* Of a forwarded message the commands that can be read are done. */
static void what_cannot_be_read_is_refused_alone(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    unsigned leader = cluster_leader(cluster);
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Forward forward = KV__FORWARD__INIT;
    Kv__Put put = KV__PUT__INIT;
    Kv__Request request = request_for(&put);
    uint32_t sizes[3] = {3}, deadlines_ms[3] = {1000, 1000, 1000};
    uint8_t bulk[64] = {0xff, 0xff, 0xff};

    (void)state;
    put.key = text("k");
    put.value = text("v");
    sizes[1] = (uint32_t)kv__request__pack(&request, bulk + 3);
    sizes[2] = sizeof bulk; /* more than there is */
    forward.id = 1000;
    forward.n_sizes = forward.n_deadlines_ms = 3;
    forward.sizes = sizes;
    forward.deadlines_ms = deadlines_ms;
    message.body_case = KV__PEER_MESSAGE__BODY_FORWARD;
    message.forward = &forward;
    kv_node_receive(
        cluster_node(cluster, leader), leader % 3 + 1, &message, kv_slice_of(bulk, 3 + sizes[1]));
    cluster_run_ms(cluster, 200);
    get_is(cluster, leader, "k", "v");
    expect(cluster, cluster_put(cluster, leader % 3 + 1, "k", "w"), KV__CODE__OK);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

/* Of entries that no leader makes: a malformed one and a malformed request change nothing, one of a
 * newer version ends the node before it is applied. */
static void what_cannot_be_applied_is_not(void **state)
{
    struct cluster *cluster = new_led_cluster(1);
    struct kv_node *node = cluster_node(cluster, 1);
    const uint64_t index = kv_machine_applied_index(node->machine) + 100;
    const uint64_t hash = kv_machine_state_hash(node->machine);
    const uint8_t garbage[] = {0xff, 0xff, 0xff};
    uint8_t entry[64];
    size_t size;

    (void)state;
    kv_node_apply(node, index, 1, KV_ENTRY_COMMAND, kv_slice_of(garbage, sizeof garbage));
    size = kv_entry_write_head(entry, KV_MACHINE_VERSION, 1);
    size += kv_entry_write_request(entry + size, kv_slice_of(garbage, sizeof garbage));
    kv_node_apply(node, index + 1, 1, KV_ENTRY_COMMAND, kv_slice_of(entry, size));
    assert_false(cluster_has_died(cluster, 1));
    size = kv_entry_write_head(entry, KV_MACHINE_VERSION + 1, 1);
    kv_node_apply(node, index + 2, 1, KV_ENTRY_COMMAND, kv_slice_of(entry, size));
    assert_true(cluster_has_died(cluster, 1));
    kv_node_apply(node, index + 3, 1, KV_ENTRY_COMMAND, kv_slice_of(entry, size));
    assert_true(kv_machine_state_hash(node->machine) == hash);
    assert_int_equal(kv_machine_applied_index(node->machine), index + 1);
    cluster_crash(cluster, 1);
    cluster_free(cluster);
}

/* What was said of an index that is not remembered any more, or of none, is nobody's fault. */
static void old_hashes_are_forgotten(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    unsigned leader = cluster_leader(cluster);
    struct kv_node *node = cluster_node(cluster, leader);
    Kv__StateHash hash = KV__STATE_HASH__INIT;
    Kv__StateVerdict verdict = KV__STATE_VERDICT__INIT;

    (void)state;
    hash.hash = 12345;
    kv_node_receive_hash(node, leader % 3 + 1, &hash);
    for (unsigned i = 0; i < KV_STATE_HASH_NOTES; i++) {
        hash.index = 1000 + i;
        kv_node_receive_hash(node, leader % 3 + 1, &hash);
        kv_node_receive_hash(node, leader % 3 + 1, &hash);
    }
    hash.index = verdict.index = 999;
    verdict.hash = 1;
    kv_node_receive_hash(node, leader % 3 + 1, &hash);
    kv_node_note_hash(node, 999, true);
    kv_node_receive_verdict(node, &verdict);
    assert_int_equal(node->unfit_index, 0);
    for (unsigned i = 1; i <= 3; i++) {
        expect(cluster, cluster_put(cluster, i, "k", "v"), KV__CODE__OK);
    }
    cluster_free(cluster);
}

/* Three states: nobody knows which is right, so who leads stops, and says so once. */
static void without_a_majority_the_leader_stops(void **state)
{
    struct cluster *cluster = new_led_cluster(3);
    unsigned leader = cluster_leader(cluster);
    struct kv_node *node = cluster_node(cluster, leader);
    Kv__StateHash hash = KV__STATE_HASH__INIT;
    Kv__StateVerdict verdict = KV__STATE_VERDICT__INIT;
    uint64_t index;

    (void)state;
    expect(cluster, cluster_put(cluster, leader, "k", "v"), KV__CODE__OK);
    index = kv_machine_applied_index(node->machine);
    kv_node_note_hash(node, index, true);
    hash.index = verdict.index = index;
    for (unsigned i = 1; i < 3; i++) {
        assert_int_equal(node->unfit_index, 0);
        hash.hash = i;
        kv_node_receive_hash(node, (leader + i - 1) % 3 + 1, &hash);
    }
    assert_int_equal(node->unfit_index, index);
    verdict.hash = 1;
    kv_node_receive_verdict(node, &verdict);
    assert_int_equal(node->unfit_index, index);
    expect(cluster, cluster_get(cluster, leader, "k"), KV__CODE__CORRUPT);
    /* It hands over to another. */
    cluster_run_ms(cluster, 2000);
    expect(cluster, cluster_put(cluster, leader % 3 + 1, "k", "v"), KV__CODE__OK);
    cluster_free(cluster);
}

/* ---------------------------------------------------------------- memory that a snapshot holds */

/* Takes a snapshot, as if so much were replaced while it is written. */
static void expect_snapshot(struct cluster *cluster, uint64_t replaced_bytes, Kv__Code code)
{
    struct kv_node *node = cluster_node(cluster, 1);
    Kv__SnapshotNow command = KV__SNAPSHOT_NOW__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    expect(cluster, cluster_put(cluster, 1, "k", "v"), KV__CODE__OK);
    cluster_stall(cluster, 1, CLUSTER_SNAPSHOT, 500);
    sent = cluster_submit(cluster, 1, &request);
    cluster_run_ms(cluster, 100);
    assert_false(sent->done);
    node->machine->store.tree.retired_bytes += replaced_bytes;
    expect(cluster, cluster_put(cluster, 1, "k", "w"), KV__CODE__OK);
    node->machine->store.tree.retired_bytes -= replaced_bytes;
    assert_false(sent->done);
    expect(cluster, sent, code);
    cluster_run_ms(cluster, KV_SNAPSHOT_RETRY_MS);
}

static void a_snapshot_that_holds_too_much_is_given_up(void **state)
{
    struct cluster *cluster = new_led_cluster(1);

    (void)state;
    expect_snapshot(cluster, KV_PIN_BYTES_MAX + 1, KV__CODE__BUSY);
    expect_snapshot(cluster, KV_PIN_BYTES_MAX + 1, KV__CODE__BUSY);
    cluster_free(cluster);
}

static void a_snapshot_of_a_larger_node_may_hold_more(void **state)
{
    struct cluster *cluster = new_led_cluster(1);
    const uint64_t most = 3 * KV_PIN_BYTES_MAX;

    (void)state;
    cluster_node(cluster, 1)->machine->settings.data_bytes = most * KV_PIN_DATA_SHARE;
    expect_snapshot(cluster, most + 1, KV__CODE__BUSY);
    expect_snapshot(cluster, most - KV_MIB, KV__CODE__OK);
    cluster_node(cluster, 1)->machine->settings.data_bytes = 0;
    kv_budget_set_limit(2 * most * KV_PIN_DATA_SHARE);
    expect_snapshot(cluster, 2 * most + 1, KV__CODE__BUSY);
    expect_snapshot(cluster, 2 * most - KV_MIB, KV__CODE__OK);
    kv_budget_set_limit(0);
    cluster_free(cluster);
}

/* A follower gives up four snapshots. During the fifth it applies nothing, and caches no more. */
static void the_fifth_snapshot_holds_the_entries_back(void **state)
{
    static char value[KV_MIB];
    struct cluster *cluster = new_led_cluster(3);
    const unsigned leader = cluster_leader(cluster), follower = leader % 3 + 1;
    struct kv_node *node = cluster_node(cluster, follower);
    uint64_t applied_index;

    (void)state;
    memset(value, 'v', sizeof value - 1);
    for (int i = 0; i < 5; i++) {
        cluster_run_ms(cluster, KV_SNAPSHOT_RETRY_MS + 5000);
        expect(cluster, cluster_put(cluster, follower, "k", "v"), KV__CODE__OK);
        cluster_run_ms(cluster, 100);
        cluster_stall(cluster, follower, CLUSTER_SNAPSHOT, 4000);
        assert_int_equal(kv_replica_take_snapshot(node->replica), 0);
        cluster_run_ms(cluster, 100);
        node->machine->store.tree.retired_bytes += KV_PIN_BYTES_MAX + 1;
        cluster_run_ms(cluster, 100);
        node->machine->store.tree.retired_bytes -= KV_PIN_BYTES_MAX + 1;
    }
    applied_index = node->replica->applied_index;
    for (uint64_t i = 0; i < KV_ENTRY_CACHE_BYTES_MAX / sizeof value + 8; i++) {
        expect(cluster, cluster_put(cluster, leader, "k", value), KV__CODE__OK);
    }
    assert_int_equal(node->replica->applied_index, applied_index);
    assert_in_range(node->replica->cache.bytes, 0, 2 * KV_ENTRY_CACHE_BYTES_MIN);
    assert_int_equal(node->replica->snapshots.n_taken, 0);
    get_is(cluster, follower, "k", value);
    assert_int_not_equal(node->replica->snapshots.n_taken, 0);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void a_snapshot_is_given_up_when_memory_is_tight(void **state)
{
    const uint64_t limit = 2048 * KV_MIB, pinned = 100 * KV_MIB;
    struct cluster *cluster = new_led_cluster(1);
    struct kv_machine *machine = cluster_node(cluster, 1)->machine;
    uint64_t share;

    (void)state;
    kv_budget_set_limit(limit);
    kv_budget_note_resident(limit - KV_MIB);
    share = kv_budget_store_share();
    machine->settings.data_bytes = 2 * limit;
    expect_snapshot(cluster, pinned, KV__CODE__OK);

    machine->store.slabs.plain_bytes += share + pinned;
    machine->store.tree.retired_bytes += pinned;
    expect_snapshot(cluster, 0, KV__CODE__BUSY);
    machine->store.tree.retired_bytes -= pinned;
    machine->store.slabs.plain_bytes -= share + pinned;
    cluster_run_ms(cluster, 2000);
    assert_in_range(machine->settings.data_room_bytes, share - pinned, share);
    kv_budget_set_limit(0);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_request_more_is_refused),
        cmocka_unit_test(a_turn_ends_a_bounded_number_of_late_requests),
        cmocka_unit_test(a_read_waits_until_its_client_reads),
        cmocka_unit_test(a_patient_read_waits_for_its_reader),
        cmocka_unit_test(long_turns_are_counted_by_their_cause),
        cmocka_unit_test(what_has_waited_goes_in_pieces),
        cmocka_unit_test(renewals_go_in_pieces),
        cmocka_unit_test(one_stream_more_is_refused),
        cmocka_unit_test(a_stream_without_credit_has_its_deadline),
        cmocka_unit_test(all_groups_of_an_entry_are_told),
        cmocka_unit_test(who_goes_before_the_turn_ends_is_forgotten),
        cmocka_unit_test(live_ones_are_told_in_pieces),
        cmocka_unit_test(one_subscription_more_is_refused),
        cmocka_unit_test(what_cannot_be_read_is_refused_alone),
        cmocka_unit_test(what_cannot_be_applied_is_not),
        cmocka_unit_test(old_hashes_are_forgotten),
        cmocka_unit_test(without_a_majority_the_leader_stops),
        cmocka_unit_test(a_snapshot_that_holds_too_much_is_given_up),
        cmocka_unit_test(a_snapshot_of_a_larger_node_may_hold_more),
        cmocka_unit_test(the_fifth_snapshot_holds_the_entries_back),
        cmocka_unit_test(a_snapshot_is_given_up_when_memory_is_tight),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
