/* Backups as a node streams them: the bytes of the file, within credit, resumed, and refused. */
#include "common/limits.h"
#include "raft/snapshot/format.h"
#include "server/node/node_internal.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { VALUE_BYTES = 8000, KEYS = 400, WAIT_MS = 10000 };

static void fill(struct cluster *cluster, unsigned node, const char *prefix)
{
    static char value[VALUE_BYTES + 1];

    for (int i = 0; i < KEYS; i++) {
        struct cluster_request *request;
        char key[16];

        for (size_t k = 0; k < VALUE_BYTES; k++) {
            value[k] = (char)('!' + cluster_random(cluster, 90));
        }
        (void)snprintf(key, sizeof key, "%s%d", prefix, i);
        request = cluster_put(cluster, node, key, value);
        assert_int_equal(cluster_await(cluster, request, WAIT_MS), KV__CODE__OK);
        cluster_request_free(request);
    }
}

static struct cluster *start(unsigned n_nodes)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 1, .n_nodes = n_nodes, .delay_max_us = 300, .sync_max_us = 400});

    for (unsigned i = 1; i <= n_nodes; i++) {
        cluster_start(cluster, i);
    }
    fill(cluster, cluster_await_leader(cluster, WAIT_MS), "k");
    return cluster;
}

static struct cluster_request *
backup(struct cluster *cluster, unsigned node, uint64_t credit, bool serializable)
{
    Kv__Backup command = KV__BACKUP__INIT;
    Kv__Request request = request_for(&command);

    command.credit = credit;
    request.id = 7;
    request.deadline_ms = WAIT_MS;
    request.serializable = serializable;
    return cluster_submit(cluster, node, &request);
}

static struct cluster_request *resume(
    struct cluster *cluster, unsigned node, const uint8_t *head, size_t head_size, uint64_t offset)
{
    Kv__BackupResume command = KV__BACKUP_RESUME__INIT;
    Kv__Request request = request_for(&command);

    command.credit = UINT32_MAX;
    command.head = (ProtobufCBinaryData){head_size, (uint8_t *)(uintptr_t)head};
    command.offset = offset;
    request.id = 8;
    request.deadline_ms = WAIT_MS;
    request.serializable = true;
    return cluster_submit(cluster, node, &request);
}

/* Waits for the end. */
static int code_of(struct cluster *cluster, struct cluster_request *request)
{
    int code = cluster_await(cluster, request, 2 * WAIT_MS);

    return request->n_items > 0 && request->done ? (int)request->items[request->n_items - 1]->code
                                                 : code;
}

/* The bytes that have come, from the offset on. */
static struct kv_buf bytes_of(const struct cluster_request *request, uint64_t offset)
{
    struct kv_buf bytes;

    kv_buf_init(&bytes, 64 * KV_MIB);
    for (size_t i = 0; i < request->n_items; i++) {
        const Kv__StreamItem *item = request->items[i];

        if (item->item_case == KV__STREAM_ITEM__ITEM_BACKUP) {
            assert_int_equal(item->backup->offset, offset + bytes.size);
            assert_int_equal(kv_buf_append(&bytes, item->backup->data.data, item->backup->data.len),
                             0);
            assert_true(offset + bytes.size <= item->backup->total);
        }
    }
    return bytes;
}

static void assert_is_file(struct cluster *cluster, unsigned node, const struct kv_buf *bytes)
{
    struct kv_snapshot_head head;
    char name[KV_SNAPSHOT_NAME_BYTES];
    const uint8_t *data;
    uint64_t size;

    assert_true(bytes->size > KV_SNAPSHOT_HEAD_BYTES);
    assert_null(kv_snapshot_head_decode(bytes->data, &head));
    kv_snapshot_name(name, head.index, head.term, KV_SNAPSHOT_COMPLETE);
    data = fake_disk_data(cluster_disk(cluster, node), name, &size);
    assert_non_null(data);
    assert_int_equal(size, bytes->size);
    assert_memory_equal(data, bytes->data, size);
}

static void any_node_streams_its_file(void **state)
{
    struct cluster *cluster = start(3);

    (void)state;
    for (unsigned node = 1; node <= 3; node++) {
        struct cluster_request *request = backup(cluster, node, UINT32_MAX, false);
        struct kv_buf bytes;

        assert_int_equal(code_of(cluster, request), KV__CODE__OK);
        bytes = bytes_of(request, 0);
        assert_is_file(cluster, node, &bytes);
        assert_true(bytes.size > (size_t)KEYS * VALUE_BYTES / 2);
        kv_buf_deinit(&bytes);
        cluster_request_free(request);
    }
    cluster_free(cluster);
}

/* An older snapshot is there. */
static void it_has_all_that_was_acknowledged(void **state)
{
    struct cluster *cluster = start(1);

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        struct kv_snapshot_head head;
        struct kv_node_status status;
        struct cluster_request *request;
        struct kv_buf bytes;

        fill(cluster, 1, i % 2 ? "a" : "b");
        kv_node_status_get(cluster_node(cluster, 1), &status);
        request = backup(cluster, 1, UINT32_MAX, i == 2);
        assert_int_equal(code_of(cluster, request), KV__CODE__OK);
        bytes = bytes_of(request, 0);
        assert_is_file(cluster, 1, &bytes);
        assert_null(kv_snapshot_head_decode(bytes.data, &head));
        assert_true(head.index >= status.applied_index);
        kv_buf_deinit(&bytes);
        cluster_request_free(request);
    }
    cluster_free(cluster);
}

/* Its credit ends with the first piece. */
static struct cluster_request *begin_without_history(struct cluster *cluster)
{
    Kv__Backup command = KV__BACKUP__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    command.credit = 1;
    command.without_history = true;
    request.id = 7;
    request.deadline_ms = 10 * WAIT_MS;
    sent = cluster_submit(cluster, 1, &request);
    cluster_run_ms(cluster, 100);
    assert_int_equal(sent->n_items, 1);
    assert_true(sent->items[0]->backup->without_history);
    return sent;
}

static void one_without_history_is_of_one_moment(void **state)
{
    struct cluster *cluster = start(1);
    struct cluster_request *before, *beside;
    struct kv_buf expected, bytes;

    (void)state;
    fill(cluster, 1, "k");
    before = begin_without_history(cluster);
    beside = begin_without_history(cluster);
    kv_node_credit(cluster_node(cluster, 1), &before->op, UINT32_MAX);
    assert_int_equal(code_of(cluster, before), KV__CODE__OK);
    fill(cluster, 1, "k");
    kv_node_credit(cluster_node(cluster, 1), &beside->op, UINT32_MAX);
    assert_int_equal(code_of(cluster, beside), KV__CODE__OK);
    expected = bytes_of(before, 0);
    bytes = bytes_of(beside, 0);
    assert_in_range(bytes.size, KEYS * VALUE_BYTES / 2, KEYS * (VALUE_BYTES + 100));
    assert_int_equal(bytes.size, beside->items[0]->backup->total);
    assert_int_equal(bytes.size, expected.size);
    assert_memory_equal(bytes.data, expected.data, bytes.size);
    assert_int_equal(cluster_node(cluster, 1)->n_views, 0);
    kv_buf_deinit(&expected);
    kv_buf_deinit(&bytes);
    cluster_request_free(before);
    cluster_request_free(beside);
    cluster_free(cluster);
}

static void one_without_history_ends_when_it_keeps_too_much(void **state)
{
    struct cluster *cluster = start(1);
    struct cluster_request *request, *compaction;
    Kv__Compact compact = KV__COMPACT__INIT;
    Kv__Request cut = request_for(&compact);

    (void)state;
    cluster_node(cluster, 1)->options.snapshot_pin_bytes = KV_MIB;
    request = begin_without_history(cluster);
    fill(cluster, 1, "k");
    compact.revision = kv_machine_revision(cluster_node(cluster, 1)->machine);
    compaction = cluster_submit(cluster, 1, &cut);
    assert_int_equal(cluster_await(cluster, compaction, WAIT_MS), KV__CODE__OK);
    cluster_request_free(compaction);
    fill(cluster, 1, "later"); /* each entry frees a part of what was cut */
    assert_int_equal(code_of(cluster, request), KV__CODE__BUSY);
    assert_int_equal(cluster_node(cluster, 1)->n_views, 0);
    cluster_request_free(request);
    cluster_free(cluster);
}

static void it_waits_for_credit_and_room(void **state)
{
    struct cluster *cluster = start(1);
    struct cluster_request *request = backup(cluster, 1, 1, false);
    struct kv_buf bytes;

    (void)state;
    cluster_run_ms(cluster, 2000);
    assert_int_equal(request->n_items, 1);
    request->is_full = true;
    kv_node_credit(cluster_node(cluster, 1), &request->op, UINT32_MAX);
    cluster_run_ms(cluster, 2000);
    assert_int_equal(request->n_items, 1);
    request->is_full = false;
    assert_int_equal(code_of(cluster, request), KV__CODE__OK);
    bytes = bytes_of(request, 0);
    assert_is_file(cluster, 1, &bytes);
    kv_buf_deinit(&bytes);
    cluster_request_free(request);
    cluster_free(cluster);
}

static void it_is_resumed_where_it_stopped(void **state)
{
    struct cluster *cluster = start(1);
    struct cluster_request *request = backup(cluster, 1, UINT32_MAX, false);
    struct cluster_request *rest;
    struct kv_buf whole, end;
    const uint64_t offset = KV_MIB + 5;

    (void)state;
    assert_int_equal(code_of(cluster, request), KV__CODE__OK);
    whole = bytes_of(request, 0);
    rest = resume(cluster, 1, whole.data, KV_SNAPSHOT_HEAD_BYTES, offset);
    assert_int_equal(code_of(cluster, rest), KV__CODE__OK);
    end = bytes_of(rest, offset);
    assert_int_equal(end.size, whole.size - offset);
    assert_memory_equal(end.data, whole.data + offset, end.size);
    cluster_request_free(rest);
    /* All was there already. */
    rest = resume(cluster, 1, whole.data, KV_SNAPSHOT_HEAD_BYTES, whole.size);
    assert_int_equal(code_of(cluster, rest), KV__CODE__OK);
    assert_int_equal(rest->n_items, 1);
    cluster_request_free(rest);
    rest = resume(cluster, 1, whole.data, KV_SNAPSHOT_HEAD_BYTES, whole.size + 1);
    assert_int_equal(code_of(cluster, rest), KV__CODE__NOT_FOUND);
    cluster_request_free(rest);
    rest = resume(cluster, 1, whole.data, KV_SNAPSHOT_HEAD_BYTES - 1, 0);
    assert_int_equal(code_of(cluster, rest), KV__CODE__INVALID);
    cluster_request_free(rest);
    kv_buf_deinit(&end);
    kv_buf_deinit(&whole);
    cluster_request_free(request);
    cluster_free(cluster);
}

/* Of another node, or of the same index with other bytes. */
static void another_file_is_no_continuation(void **state)
{
    struct kv_snapshot_head head = {.configuration_bytes = 1, .cluster_id = 1, .node_id = 1};
    struct cluster *cluster = start(1);
    struct cluster_request *request = backup(cluster, 1, UINT32_MAX, false);
    uint8_t other[KV_SNAPSHOT_HEAD_BYTES];
    struct kv_buf whole;

    (void)state;
    assert_int_equal(code_of(cluster, request), KV__CODE__OK);
    whole = bytes_of(request, 0);
    cluster_request_free(request);
    for (unsigned i = 0; i < 2; i++) {
        struct kv_snapshot_head there;

        assert_null(kv_snapshot_head_decode(whole.data, &there));
        head.index = there.index + i;
        head.term = there.term;
        (void)kv_snapshot_head_encode(other, &head);
        request = resume(cluster, 1, other, sizeof other, 100);
        assert_int_equal(code_of(cluster, request), KV__CODE__NOT_FOUND);
        cluster_request_free(request);
    }
    kv_buf_deinit(&whole);
    cluster_free(cluster);
}

static struct cluster_request *
read_log(struct cluster *cluster, unsigned node, uint64_t after_index, uint64_t after_term)
{
    Kv__LogRead command = KV__LOG_READ__INIT;
    Kv__Request request = request_for(&command);
    struct cluster_request *sent;

    command.after_index = after_index;
    command.after_term = after_term;
    request.id = 9;
    sent = cluster_submit(cluster, node, &request);
    assert_int_not_equal(cluster_await(cluster, sent, WAIT_MS), -1);
    return sent;
}

/* By pages, on any node alike; at the end there is nothing. */
static void the_log_is_read_from_a_backup_on(void **state)
{
    struct cluster *cluster = start(3);
    struct cluster_request *request = backup(cluster, 1, UINT32_MAX, false);
    struct kv_snapshot_head head;
    struct kv_node_status status;
    struct kv_buf whole;

    (void)state;
    assert_int_equal(code_of(cluster, request), KV__CODE__OK);
    whole = bytes_of(request, 0);
    assert_null(kv_snapshot_head_decode(whole.data, &head));
    cluster_request_free(request);
    fill(cluster, cluster_await_leader(cluster, WAIT_MS), "n");
    cluster_run_ms(cluster, 1000);
    for (unsigned node = 1; node <= 3; node++) {
        uint64_t index = head.index, term = head.term;
        bool is_end = false;

        while (!is_end) {
            const Kv__LogReadResult *result;

            request = read_log(cluster, node, index, term);
            assert_int_equal(request->reply->code, KV__CODE__OK);
            result = request->reply->log_read;
            assert_int_equal(result->first_index, index + 1);
            is_end = result->n_entries == 0;
            index += result->n_entries;
            term = is_end ? term : result->entries[result->n_entries - 1]->term;
            cluster_request_free(request);
        }
        kv_node_status_get(cluster_node(cluster, node), &status);
        assert_int_equal(index, status.applied_index);
        request = read_log(cluster, node, index - 1, term + 1);
        assert_int_equal(request->reply->code, KV__CODE__CONDITION_FAILED);
        cluster_request_free(request);
        request = read_log(cluster, node, index + 1000, term);
        assert_int_equal(request->reply->log_read->n_entries, 0);
        cluster_request_free(request);
    }
    kv_buf_deinit(&whole);
    cluster_free(cluster);
}

static void there_are_not_too_many(void **state)
{
    struct cluster_request *requests[KV_BACKUPS_MAX + 1];
    struct cluster *cluster = start(1);

    (void)state;
    for (unsigned i = 0; i <= KV_BACKUPS_MAX; i++) {
        requests[i] = backup(cluster, 1, 1, true);
    }
    assert_int_equal(code_of(cluster, requests[KV_BACKUPS_MAX]), KV__CODE__BUSY);
    /* One that ends while its piece is read makes room. */
    kv_node_cancel(cluster_node(cluster, 1), &requests[0]->op);
    assert_true(requests[0]->done);
    cluster_request_free(requests[KV_BACKUPS_MAX]);
    requests[KV_BACKUPS_MAX] = backup(cluster, 1, UINT32_MAX, true);
    assert_int_equal(code_of(cluster, requests[KV_BACKUPS_MAX]), KV__CODE__OK);
    for (unsigned i = 1; i < KV_BACKUPS_MAX; i++) {
        assert_int_equal(code_of(cluster, requests[i]), KV__CODE__DEADLINE);
    }
    for (unsigned i = 0; i <= KV_BACKUPS_MAX; i++) {
        cluster_request_free(requests[i]);
    }
    cluster_free(cluster);
}

static void without_a_majority_it_has_what_the_node_knows(void **state)
{
    struct cluster *cluster = start(3);
    unsigned node = cluster_await_leader(cluster, WAIT_MS) % 3 + 1;
    struct cluster_request *request;

    (void)state;
    cluster_run_ms(cluster, 1000);
    cluster_isolate(cluster, node, true);
    cluster_run_ms(cluster, 2000);
    request = backup(cluster, node, UINT32_MAX, false);
    assert_int_equal(code_of(cluster, request), KV__CODE__NO_LEADER);
    cluster_request_free(request);
    request = backup(cluster, node, UINT32_MAX, true);
    assert_int_equal(code_of(cluster, request), KV__CODE__OK);
    cluster_request_free(request);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_node_streams_its_file),
        cmocka_unit_test(it_has_all_that_was_acknowledged),
        cmocka_unit_test(one_without_history_is_of_one_moment),
        cmocka_unit_test(one_without_history_ends_when_it_keeps_too_much),
        cmocka_unit_test(it_waits_for_credit_and_room),
        cmocka_unit_test(it_is_resumed_where_it_stopped),
        cmocka_unit_test(another_file_is_no_continuation),
        cmocka_unit_test(the_log_is_read_from_a_backup_on),
        cmocka_unit_test(there_are_not_too_many),
        cmocka_unit_test(without_a_majority_it_has_what_the_node_knows),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
