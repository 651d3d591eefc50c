/* An answer in pieces follows the credit of its client, and frees its view however it ends. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"

#include "server/node/node_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { PIECE_BYTES = KV_NET_LARGE_BYTES, PIECES = 6, ANSWER_BYTES = PIECES * PIECE_BYTES };

static struct {
    struct cluster *cluster;
    struct cluster_request *read;
    char value[ANSWER_BYTES + 1];
    size_t got_bytes;
} rig;

static int render(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to)
{
    const ProtobufCBinaryData value = reply->get->kv->value;

    (void)to;
    return op->pieces->ops->append(op->pieces, kv_slice_of(value.data, value.len));
}

static struct kv_pieces_plan plan(const struct kv_op *op)
{
    (void)op;
    return (struct kv_pieces_plan){KV_PIECES_BYTES, PIECE_BYTES};
}

static void send_piece(struct kv_op *op, struct kv_buf *piece)
{
    (void)op;
    assert_in_range(piece->size, 1, ANSWER_BYTES - rig.got_bytes);
    assert_memory_equal(piece->data, rig.value + rig.got_bytes, piece->size);
    rig.got_bytes += piece->size;
    kv_buf_deinit(piece);
}

static void prepare(struct kv_op *op, size_t size, struct kv_buf *piece)
{
    (void)op;
    (void)size;
    assert_null(piece->data);
}

static void end(struct kv_op *op, int code)
{
    const struct kv_node_options *options = &cluster_node(rig.cluster, 1)->options;
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = (Kv__Code)code;
    options->ops->reply(options->arg, op, &reply);
}

static void put(const char *value)
{
    struct kv_arena arena;
    struct cluster_request *sent;

    kv_arena_init(&arena, KV_MIB);
    sent = cluster_submit(rig.cluster, 1, call_put(&arena, "key", value));
    assert_int_equal(cluster_await(rig.cluster, sent, 1000), KV__CODE__OK);
    cluster_request_free(sent);
    kv_arena_deinit(&arena);
}

/* Leaves a read that has sent its first piece, and whose key has changed since. */
static int begin(void **state)
{
    static const struct kv_op_pieces_ops ops = {plan, send_piece, prepare, end};

    (void)state;
    for (size_t i = 0; i < ANSWER_BYTES; i++) {
        rig.value[i] = (char)('a' + i % 23);
    }
    rig.got_bytes = 0;
    rig.cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = 1, .delay_max_us = 300, .sync_max_us = 400});
    cluster_start(rig.cluster, 1);
    assert_int_not_equal(cluster_await_leader(rig.cluster, 5000), 0);
    put(rig.value);
    /* The read waits for its index until its op is complete. */
    cluster_node(rig.cluster, 1)->read_retry_ms = UINT64_MAX;
    rig.read = cluster_get(rig.cluster, 1, "key");
    cluster_node(rig.cluster, 1)->read_retry_ms = 0;
    rig.read->op.is_long = true;
    rig.read->op.render = render;
    rig.read->op.pieces_ops = &ops;
    /* Longer than the deadline of the request. */
    cluster_run_ms(rig.cluster, UINT64_C(2) * KV_DEADLINE_DEFAULT_MS);
    assert_int_equal(rig.got_bytes, PIECE_BYTES);
    put("other");
    return 0;
}

static int finish(void **state)
{
    const struct kv_node *node = cluster_node(rig.cluster, 1);

    (void)state;
    assert_int_equal(node->n_views + node->n_reads_in_pieces, 0);
    assert_int_equal(kv_budget_charged(KV_BUDGET_REPLIES), 0);
    cluster_request_free(rig.read);
    cluster_free(rig.cluster);
    return 0;
}

static void give_credit(uint64_t bytes)
{
    kv_node_credit(cluster_node(rig.cluster, 1), &rig.read->op, bytes);
    cluster_run_ms(rig.cluster, 1000);
}

static void each_credit_brings_one_piece(void **state)
{
    (void)state;
    for (size_t n = 2; n <= PIECES; n++) {
        assert_false(rig.read->done);
        give_credit(PIECE_BYTES);
        assert_int_equal(rig.got_bytes, n * PIECE_BYTES);
    }
    assert_int_equal(cluster_await(rig.cluster, rig.read, 1), KV__CODE__OK);
}

static void the_largest_credit_brings_the_rest(void **state)
{
    (void)state;
    give_credit(UINT64_MAX);
    assert_int_equal(cluster_await(rig.cluster, rig.read, 1), KV__CODE__OK);
    assert_int_equal(rig.got_bytes, ANSWER_BYTES);
}

static void a_rest_without_room_is_cut(void **state)
{
    const int64_t others = (int64_t)(2 * kv_budget_client_share());

    (void)state;
    kv_budget_charge(KV_BUDGET_CONNECTIONS, others);
    assert_int_equal(cluster_await(rig.cluster, rig.read, 1000), KV__CODE__BUSY);
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -others);
    assert_int_equal(rig.got_bytes, PIECE_BYTES);
}

static void the_read_ends_with_its_client(void **state)
{
    (void)state;
    atomic_store(&rig.read->listener.has_gone, true);
    assert_int_equal(cluster_await(rig.cluster, rig.read, 1000), KV__CODE__BUSY);
    assert_int_equal(rig.got_bytes, PIECE_BYTES);
}

static void the_read_ends_with_its_node(void **state)
{
    (void)state;
    cluster_crash(rig.cluster, 1);
    cluster_start(rig.cluster, 1);
    assert_int_equal(rig.got_bytes, PIECE_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_credit_brings_one_piece, begin, finish),
        cmocka_unit_test_setup_teardown(the_largest_credit_brings_the_rest, begin, finish),
        cmocka_unit_test_setup_teardown(a_rest_without_room_is_cut, begin, finish),
        cmocka_unit_test_setup_teardown(the_read_ends_with_its_client, begin, finish),
        cmocka_unit_test_setup_teardown(the_read_ends_with_its_node, begin, finish),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
