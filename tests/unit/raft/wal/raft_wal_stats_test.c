/* What the log says of its size and its syncs. */
#include "tests/support/c/raft/wal_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SEGMENT_BYTES = 8192, ENTRY_BYTES = 300, N_ENTRIES = 200 };

static struct fake_disk *disk;
static struct wal_rig rig;

static int setup(void **state)
{
    (void)state;
    disk = fake_disk_new(1);
    wal_rig_init(&rig, fake_disk_ops(disk), SEGMENT_BYTES);
    assert_int_equal(wal_rig_open(&rig), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    wal_rig_close(&rig);
    fake_disk_free(disk);
    return 0;
}

static void append_many(uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++) {
        wal_rig_append(&rig, 1, i, ENTRY_BYTES);
    }
    wal_rig_sync(&rig);
}

static void an_empty_log_has_nothing_to_send(void **state)
{
    (void)state;
    assert_int_equal(kv_wal_bytes_from(rig.wal, 0), 0);
    assert_int_equal(kv_wal_bytes_from(rig.wal, 1), 0);
}

/* Each entry adds its bytes, but for what a segment leaves free at its end. */
static void the_size_from_an_entry_on_is_that_of_the_entries(void **state)
{
    uint64_t former = 0;

    (void)state;
    append_many(1, N_ENTRIES);
    assert_int_equal(kv_wal_bytes_from(rig.wal, N_ENTRIES + 1), 0);
    for (uint64_t i = N_ENTRIES; i > 0; i--) {
        const uint64_t bytes = kv_wal_bytes_from(rig.wal, i);
        const uint64_t n = N_ENTRIES + 1 - i;

        assert_true(bytes > former);
        assert_in_range(bytes, n * ENTRY_BYTES, n * (ENTRY_BYTES + 64) + SEGMENT_BYTES / 2);
        former = bytes;
    }
    assert_int_equal(kv_wal_bytes_from(rig.wal, 0), former);
}

static void truncated_entries_are_not_counted(void **state)
{
    (void)state;
    append_many(1, 10);
    kv_wal_write_entries(rig.wal, 5, NULL, 0);
    assert_int_equal(kv_wal_bytes_from(rig.wal, 5), 0);
    append_many(5, 6);
    assert_in_range(kv_wal_bytes_from(rig.wal, 5), 2 * ENTRY_BYTES, 2 * (ENTRY_BYTES + 64));
}

static void each_sync_is_counted_once(void **state)
{
    struct kv_wal_stats stats;
    uint64_t n = 0;

    (void)state;
    for (uint64_t i = 1; i <= 10; i++) {
        append_many(i, i);
    }
    kv_wal_stats(rig.wal, &stats);
    for (size_t i = 0; i <= KV_WAL_SYNC_BUCKETS; i++) {
        n += stats.sync_counts[i];
    }
    assert_true(n >= 10);
    assert_int_equal(n, stats.syncs);
}

static unsigned n_writes, n_padded;

static int
write_whole_blocks(void *arg, struct kv_file *file, const void *data, size_t size, uint64_t offset)
{
    n_writes++;
    if (offset % 4096 == 0 || offset % 4096 + size > 4096) {
        n_padded++;
        assert_int_equal((offset + size) % 4096, 0);
    }
    return fake_disk_ops(disk)->ops->pwrite(arg, file, data, size, offset);
}

/* The kernel reads a block that is written in part, unless it is in memory. */
static void the_first_write_of_a_block_fills_it(void **state)
{
    static struct kv_disk_ops ops;
    static struct kv_disk watched;

    (void)state;
    append_many(1, 1);
    wal_rig_close(&rig);
    ops = *fake_disk_ops(disk)->ops;
    watched = (struct kv_disk){.ops = &ops, .disk = fake_disk_ops(disk)->disk, .name = "data"};
    wal_rig_init(&rig, &watched, SEGMENT_BYTES);
    assert_int_equal(wal_rig_open(&rig), 0);
    ops.pwrite = write_whole_blocks;
    for (uint64_t i = 2; i <= 16; i++) {
        append_many(i, i);
    }
    assert_true(n_writes >= 15 && n_padded >= 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_empty_log_has_nothing_to_send),
        TEST(the_size_from_an_entry_on_is_that_of_the_entries),
        TEST(truncated_entries_are_not_counted),
        TEST(each_sync_is_counted_once),
        TEST(the_first_write_of_a_block_fills_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
