/* A directory that is made of a state from elsewhere: whole, or refused, whenever the power goes.
 */
#include "raft/offline/restore.h"

#include "raft/members/members.h"
#include "raft/members/meta.h"
#include "raft/snapshot/file.h"
#include "tests/support/c/raft/fake_disk.h"

#include <errno.h>
#include <raft.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { CLUSTER_ID = 77, NODE_ID = 4, INDEX = 1000000, TERM = 9, N_BLOCKS = 3 };

static struct kv_error error;

struct blocks {
    unsigned n;
    int failure; /* after the last one; 0: none */
};

static int next_block(void *arg, struct kv_buf *raw, struct kv_error *ret_error)
{
    struct blocks *blocks = arg;

    kv_buf_clear(raw);
    if (blocks->n == N_BLOCKS) {
        return blocks->failure ? kv_error_set(ret_error, blocks->failure, "it is cut") : 0;
    }
    blocks->n++;
    assert_int_equal(kv_buf_append(raw, "state", 5), 0);
    return 1;
}

static int restore(struct fake_disk *disk, int failure)
{
    struct blocks blocks = {0, failure};
    const struct kv_restore how = {.cluster_id = CLUSTER_ID,
                                   .node_id = NODE_ID,
                                   .index = INDEX,
                                   .term = TERM,
                                   .log_seed = 5,
                                   .segment_bytes = 4096,
                                   .first_entry = kv_slice_of("first", 5),
                                   .next = next_block,
                                   .arg = &blocks};
    int status = kv_restore_check(fake_disk_ops(disk), &error);

    return status ? status : kv_restore_write(fake_disk_ops(disk), &how, &error);
}

static int look_at(void *arg, uint64_t index, const struct kv_wal_entry *entry)
{
    assert_int_equal(index, INDEX + 1);
    assert_int_equal(entry->term, TERM);
    assert_memory_equal(entry->data.data, "first", 5);
    ++*(unsigned *)arg;
    return 0;
}

static void assert_whole(struct fake_disk *disk)
{
    const struct kv_disk *ops = fake_disk_ops(disk);
    struct kv_stopped_log log;
    struct kv_snapshot_id id;
    unsigned n_entries = 0;
    size_t n;

    assert_int_equal(kv_snapshot_list(ops, &id, 1, &n, &error), 0);
    assert_true(n == 1 && id.index == INDEX && id.term == TERM);
    assert_int_equal(
        kv_restore_read_log(ops, CLUSTER_ID, NODE_ID, look_at, &n_entries, &log, &error), 0);
    assert_int_equal(n_entries, 1);
    assert_int_equal(log.last_index, INDEX + 1);
}

static void it_has_a_snapshot_and_one_entry(void **state)
{
    struct fake_disk *disk = fake_disk_new(1);

    (void)state;
    assert_int_equal(restore(disk, 0), 0);
    assert_false(kv_meta_is_restoring(fake_disk_ops(disk)));
    fake_disk_crash(disk);
    assert_whole(disk);
    fake_disk_close_all(disk);
    assert_int_equal(restore(disk, 0), KV_EXISTS);
    assert_non_null(strstr(error.message, "is not empty, it has"));
    fake_disk_close_all(disk);
    assert_whole(disk);
    fake_disk_free(disk);
}

static void ids_of_the_lost_cluster_are_known(void **state)
{
    struct kv_members members = {.n = 1, .last_id = 9};
    struct raft_buffer data;
    uint64_t last_id = 0;

    (void)state;
    members.list[0] = (struct kv_raft_member){.id = 2, .address = "a:1", .is_voter = true};
    assert_int_equal(kv_members_encode(&members, &data), 0);
    assert_int_equal(kv_restore_last_member(kv_slice_of(data.base, data.len), &last_id), 0);
    assert_int_equal(last_id, 9);
    assert_int_not_equal(kv_restore_last_member(kv_slice_of(data.base, 3), &last_id), 0);
    raft_free(data.base);
}

static void a_state_that_is_cut_leaves_nothing(void **state)
{
    struct fake_disk *disk = fake_disk_new(1);

    (void)state;
    assert_int_equal(restore(disk, KV_CORRUPT), KV_CORRUPT);
    assert_string_equal(error.message, "it is cut");
    fake_disk_close_all(disk);
    assert_int_equal(restore(disk, 0), 0);
    fake_disk_free(disk);
}

static void a_disk_that_fails_is_reported(void **state)
{
    struct fake_disk *disk = fake_disk_new(1);

    (void)state;
    fake_disk_fail_writes(disk, EIO);
    assert_int_equal(restore(disk, 0), KV_IO);
    fake_disk_fail_writes(disk, 0);
    fake_disk_close_all(disk);
    fake_disk_set_size(disk, 3000);
    assert_int_not_equal(restore(disk, 0), 0);
    assert_non_null(strstr(error.message, "No space left on device"));
    fake_disk_set_size(disk, 0);
    fake_disk_close_all(disk);
    assert_int_equal(restore(disk, 0), 0);
    fake_disk_free(disk);
}

/* What a start would do with the directory: found a new cluster there, refuse it, or go on. */
static void check_after_cut(struct fake_disk *disk)
{
    const struct kv_meta expected = {1, NODE_ID, KV_FORMAT_VERSION};
    struct kv_meta meta;
    char names[8][128];
    bool is_missing;
    int status = kv_meta_open(fake_disk_ops(disk), &expected, &meta, &is_missing, &error);

    if (status != 0) {
        assert_int_equal(status, KV_WRONG_NODE);
        assert_non_null(strstr(error.message, "interrupted"));
    } else if (is_missing) {
        assert_int_equal(fake_disk_list(disk, "wal", names, 8), 0);
        assert_int_equal(fake_disk_list(disk, "snap", names, 8), 0);
    } else {
        assert_int_equal(meta.cluster_id, CLUSTER_ID);
        assert_whole(disk);
    }
    fake_disk_close_all(disk);
    status = restore(disk, 0);
    assert_true(status == 0 || status == KV_EXISTS);
    fake_disk_close_all(disk);
    assert_whole(disk);
}

static void the_power_may_go_at_any_time(void **state)
{
    uint64_t n_cuts = 0;
    bool is_cut = true;

    (void)state;
    for (uint64_t at = 1; is_cut; at++) {
        struct fake_disk *disk = fake_disk_new(at);

        fake_disk_cut_at(disk, at);
        (void)!restore(disk, 0);
        is_cut = fake_disk_is_cut(disk);
        n_cuts += is_cut;
        fake_disk_crash(disk);
        check_after_cut(disk);
        fake_disk_free(disk);
    }
    assert_true(n_cuts > 15);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_has_a_snapshot_and_one_entry),
        cmocka_unit_test(ids_of_the_lost_cluster_are_known),
        cmocka_unit_test(a_state_that_is_cut_leaves_nothing),
        cmocka_unit_test(a_disk_that_fails_is_reported),
        cmocka_unit_test(the_power_may_go_at_any_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
