/* Reads that touch much are answered by the read worker, from the state of one moment, while the
 * node goes on: with the same answers as on the core, whatever changes meanwhile. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/request_text.h"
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

enum { KEYS = 40, STALL_MS = 300 };

static struct kv_arena arena;

static void expect(struct cluster *cluster, Kv__Request *request, int code)
{
    struct cluster_request *sent = cluster_submit(cluster, 1, request);

    assert_int_equal(cluster_await(cluster, sent, 6000), code);
    cluster_request_free(sent);
    kv_arena_reset(&arena);
}

static struct cluster *new_cluster(void)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = 1, .delay_max_us = 300, .sync_max_us = 400});
    char name[16];

    kv_arena_init(&arena, KV_MIB);
    cluster_start(cluster, 1);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(name, sizeof name, "key%02u", i);
        expect(cluster, call_put(&arena, name, "before"), KV__CODE__OK);
    }
    cluster_node(cluster, 1)->options.read_elements = KEYS / 2;
    return cluster;
}

static void end_cluster(struct cluster *cluster)
{
    assert_null(cluster_node(cluster, 1)->long_reads[0]);
    assert_int_equal(cluster_node(cluster, 1)->n_views, 0);
    cluster_free(cluster);
    kv_arena_deinit(&arena);
}

static struct cluster_request *range(struct cluster *cluster, uint64_t limit)
{
    Kv__KeyRange all = KV__KEY_RANGE__INIT;
    Kv__Range command = KV__RANGE__INIT;
    Kv__Request request = request_for(&command);

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    command.range = &all;
    command.limit = limit;
    return cluster_submit(cluster, 1, &request);
}

static bool is_lent(struct cluster *cluster, void *arg)
{
    (void)arg;
    return cluster_node(cluster, 1)->long_reads[0] != NULL;
}

static void assert_all_are(const struct cluster_request *request, size_t n, const char *value)
{
    const Kv__RangeResult *result = request->reply->range;

    assert_int_equal(result->n_kvs, n);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(result->kvs[i]->value.len, strlen(value));
        assert_memory_equal(result->kvs[i]->value.data, value, strlen(value));
    }
}

static void a_long_read_sees_one_moment(void **state)
{
    struct cluster *cluster = new_cluster();
    struct cluster_request *read, *small;
    char name[16];

    (void)state;
    cluster_stall(cluster, 1, CLUSTER_READ, STALL_MS);
    read = range(cluster, 0);
    assert_true(cluster_run_until(cluster, is_lent, NULL, 1000));
    /* Others go on meanwhile, and change what is being read. */
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(name, sizeof name, "key%02u", i);
        expect(cluster,
               i % 2 ? call_put(&arena, name, "after") : call_delete(&arena, name, false),
               KV__CODE__OK);
    }
    small = range(cluster, 3);
    assert_int_equal(cluster_await(cluster, small, 1000), KV__CODE__OK);
    assert_false(read->done);
    assert_all_are(small, 3, "after");
    assert_int_equal(cluster_await(cluster, read, 2000), KV__CODE__OK);
    assert_all_are(read, KEYS, "before");
    assert_int_equal(read->reply->revision, read->reply->range->revision);
    cluster_request_free(read);
    cluster_request_free(small);
    end_cluster(cluster);
}

static struct cluster_request *submit_text(struct cluster *cluster, const char *text)
{
    Kv__Request *request = request_of("%s", text);
    struct cluster_request *sent = cluster_submit(cluster, 1, request);

    kv__request__free_unpacked(request, NULL);
    return sent;
}

/* The third read passes the check of its keys before the flush, and gets its view after it. */
static void no_read_sees_a_part_of_a_flush(void **state)
{
    struct cluster *cluster = new_cluster();
    struct kv_store *store = &cluster_node(cluster, 1)->machine->store;
    struct cluster_request *reads[3], *flush, *script, *scan;

    (void)state;
    store->backlog.flush_at_once_keys = store->backlog.flush_step_keys = 1;
    cluster_stall(cluster, 1, CLUSTER_READ, STALL_MS);
    for (unsigned i = 0; i < 3; i++) {
        reads[i] = range(cluster, 0);
    }
    assert_true(cluster_run_until(cluster, is_lent, NULL, 1000));
    flush = submit_text(cluster, "delete { ranges { special: 3 } gradual: 1 }");
    assert_int_equal(cluster_await(cluster, flush, 100), KV__CODE__OK);
    cluster_stall(cluster, 1, CLUSTER_LOG, UINT64_C(2) * STALL_MS);
    expect(cluster, call_get(&arena, "key39", 0), KV__CODE__NOT_FOUND);
    script =
        submit_text(cluster, "script_read { text: 'return redis.call(\"exists\", \"key39\")' }");
    scan = submit_text(cluster, "script_read { text: 'return #redis.call(\"keys\", \"key39*\")' }");
    assert_int_equal(cluster_await(cluster, script, 100), KV__CODE__OK);
    assert_int_equal(script->reply->script_read->values[0]->integer, 0);
    assert_int_equal(cluster_await(cluster, reads[0], 2000), KV__CODE__OK);
    assert_all_are(reads[0], KEYS, "before");
    assert_true(kv_tree_count(&store->tree) > KEYS / 2);
    assert_int_equal(cluster_await(cluster, reads[2], 2000), KV__CODE__OK);
    assert_all_are(reads[2], 0, "");
    assert_int_equal(cluster_await(cluster, scan, 2000), KV__CODE__OK);
    assert_int_equal(scan->reply->script_read->values[0]->integer, 0);
    for (unsigned i = 0; i < 3; i++) {
        cluster_request_free(reads[i]);
    }
    cluster_request_free(flush);
    cluster_request_free(script);
    cluster_request_free(scan);
    end_cluster(cluster);
}

static void long_reads_wait_for_each_other_and_may_end_early(void **state)
{
    struct cluster *cluster = new_cluster();
    struct cluster_request *reads[3];

    (void)state;
    cluster_stall(cluster, 1, CLUSTER_READ, STALL_MS);
    for (unsigned i = 0; i < 3; i++) {
        reads[i] = range(cluster, 0);
    }
    assert_true(cluster_run_until(cluster, is_lent, NULL, 1000));
    /* The client of the one that is read goes, and that of the next one. */
    kv_node_cancel(cluster_node(cluster, 1), &reads[0]->op);
    kv_node_cancel(cluster_node(cluster, 1), &reads[1]->op);
    assert_int_equal(cluster_await(cluster, reads[2], 2000), KV__CODE__OK);
    assert_all_are(reads[2], KEYS, "before");
    for (unsigned i = 0; i < 3; i++) {
        cluster_request_free(reads[i]);
    }
    end_cluster(cluster);
}

/* Many that came at once would fill the memory of all. */
static void a_long_read_waits_for_its_reader(void **state)
{
    struct cluster *cluster = new_cluster();
    struct cluster_request *reads[KV_READS_AT_ONCE + 2], *full;

    (void)state;
    cluster_stall(cluster, 1, CLUSTER_READ, STALL_MS);
    for (unsigned i = 0; i < KV_READS_AT_ONCE + 2; i++) {
        reads[i] = range(cluster, 0);
    }
    full = reads[KV_READS_AT_ONCE];
    full->is_full = true;
    assert_int_equal(cluster_await(cluster, reads[KV_READS_AT_ONCE + 1], 2000), KV__CODE__OK);
    assert_true(reads[0]->done);
    cluster_run_ms(cluster, 1000);
    assert_false(full->done);
    cluster_make_room(full);
    assert_int_equal(cluster_await(cluster, full, 1000), KV__CODE__OK);
    assert_all_are(full, KEYS, "before");
    for (unsigned i = 0; i < KV_READS_AT_ONCE + 2; i++) {
        cluster_request_free(reads[i]);
    }
    end_cluster(cluster);
}

static struct cluster_request *draw(struct cluster *cluster, uint64_t count)
{
    Kv__SetRandom command = KV__SET_RANDOM__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    command.key = (ProtobufCBinaryData){3, (uint8_t *)"set"};
    command.count = count;
    sent = cluster_submit(cluster, 1, &request);
    assert_int_equal(cluster_await(cluster, sent, 2000), KV__CODE__OK);
    assert_int_equal(sent->reply->set_random->n_elements, count);
    return sent;
}

static bool are_same(const struct cluster_request *a, const struct cluster_request *b)
{
    const Kv__ElementsResult *one = a->reply->set_random, *other = b->reply->set_random;

    for (size_t i = 0; i < one->n_elements; i++) {
        if (one->elements[i].len != other->elements[i].len ||
            memcmp(one->elements[i].data, other->elements[i].data, one->elements[i].len) != 0) {
            return false;
        }
    }
    return true;
}

/* Of the same state each time. */
static void long_reads_choose_anew_by_chance(void **state)
{
    struct cluster *cluster = new_cluster();
    struct cluster_request *reads[3];

    (void)state;
    expect(cluster, call_set_add(&arena, "set", 0, 4 * KEYS), KV__CODE__OK);
    for (unsigned i = 0; i < 3; i++) {
        reads[i] = draw(cluster, 2 * KEYS);
    }
    assert_false(are_same(reads[0], reads[1]));
    assert_false(are_same(reads[1], reads[2]));
    for (unsigned i = 0; i < 3; i++) {
        cluster_request_free(reads[i]);
    }
    end_cluster(cluster);
}

static void a_node_ends_during_a_long_read(void **state)
{
    struct cluster *cluster = new_cluster();
    struct cluster_request *read;

    (void)state;
    cluster_stall(cluster, 1, CLUSTER_READ, STALL_MS);
    read = range(cluster, 0);
    assert_true(cluster_run_until(cluster, is_lent, NULL, 1000));
    cluster_crash(cluster, 1);
    cluster_request_free(read);
    cluster_start(cluster, 1);
    assert_int_not_equal(cluster_await_leader(cluster, 5000), 0);
    read = range(cluster, 0);
    assert_int_equal(cluster_await(cluster, read, 2000), KV__CODE__OK);
    cluster_request_free(read);
    end_cluster(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_read_sees_one_moment),
        cmocka_unit_test(no_read_sees_a_part_of_a_flush),
        cmocka_unit_test(long_reads_wait_for_each_other_and_may_end_early),
        cmocka_unit_test(a_long_read_waits_for_its_reader),
        cmocka_unit_test(long_reads_choose_anew_by_chance),
        cmocka_unit_test(a_node_ends_during_a_long_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
