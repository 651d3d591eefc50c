/* Direct writes of the log that overlap on a slow disk: L7, L8, and raft/wal/overlap.h. */
#include "raft/wal/overlap.h"
#include "tests/support/c/raft/wal_rig.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define US UINT64_C(1000)

enum { SEGMENT_BYTES = 256 * 1024, BLOCK_BYTES = 512, ENTRY_BYTES = 104, RECORD_BYTES = 160 };

static struct fake_disk *disk;
static struct wal_rig rig;

static struct kv_wal_stats stats(void)
{
    struct kv_wal_stats result;

    kv_wal_stats(rig.wal, &result);
    return result;
}

/* Writes an entry a millisecond after the last one. Returns its write sequence. */
static uint64_t write_entry(size_t size)
{
    const uint64_t sequence = wal_rig_append(&rig, 1, kv_wal_last_index(rig.wal) + 1, size);

    rig.now_ns += 1000 * US;
    kv_wal_flush(rig.wal);
    return sequence;
}

static void write_serially(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        write_entry(ENTRY_BYTES);
        wal_rig_run(&rig);
    }
}

static size_t count_jobs(void)
{
    size_t n = rig.log_worker.first != NULL;

    for (const struct kv_job *job = rig.overlap_worker.first; job; job = job->next) {
        n++;
    }
    return n;
}

/* The log has measured its disk. */
static int setup(void **state)
{
    (void)state;
    disk = fake_disk_new(1);
    fake_disk_allow_direct(disk);
    fake_disk_set_latency(disk, 2000 * US);
    wal_rig_init(&rig, fake_disk_ops(disk), SEGMENT_BYTES);
    wal_rig_allow_overlap(&rig);
    assert_int_equal(wal_rig_open(&rig), 0);
    write_serially(10);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    wal_rig_close(&rig);
    fake_disk_free(disk);
    return 0;
}

/* One write waits for another, so the next batches get padding. */
static void show_demand(void)
{
    write_entry(ENTRY_BYTES);
    write_entry(ENTRY_BYTES);
    wal_rig_run(&rig);
}

static int check_entry(void *arg, uint64_t index, const struct kv_wal_entry *entry)
{
    uint64_t id;

    (void)arg;
    assert_true(wal_rig_check(entry->data, &id));
    assert_int_equal(id, index);
    return 0;
}

/* Returns the last index after a loss of power. All entries up to it are sound. */
static uint64_t crash(void)
{
    uint64_t last;

    fake_disk_crash(disk);
    wal_rig_close(&rig);
    assert_int_equal(wal_rig_open(&rig), 0);
    last = kv_wal_last_index(rig.wal);
    assert_int_equal(kv_wal_visit(rig.wal, 1, last, check_entry, NULL, &rig.error), 0);
    return last;
}

static void a_serial_writer_gets_no_padding(void **state)
{
    const uint64_t before = stats().bytes_written;

    (void)state;
    write_serially(100);
    assert_int_equal(stats().gap_ns, 600 * US);
    assert_int_equal(stats().bytes_written - before, 100 * RECORD_BYTES);
    assert_int_equal(crash(), 110);
}

static void a_fast_disk_has_one_write_at_a_time(void **state)
{
    (void)state;
    fake_disk_set_latency(disk, 799 * US);
    write_serially(3);
    show_demand();
    write_entry(ENTRY_BYTES);
    write_entry(ENTRY_BYTES);
    assert_int_equal(count_jobs(), 1);
    wal_rig_run(&rig);
    assert_int_equal(stats().overlapped_syncs, 0);
    assert_int_equal(kv_wal_padding_after(rig.wal, 0), 0);
}

static void a_batch_waits_for_one_that_shares_its_block(void **state)
{
    (void)state;
    write_entry(ENTRY_BYTES);
    write_entry(ENTRY_BYTES);
    assert_int_equal(count_jobs(), 1);
    assert_int_equal(kv_wal_deadline_ms(rig.wal), UINT64_MAX);
}

static void four_writes_overlap_and_are_reported_in_order(void **state)
{
    uint64_t first;

    (void)state;
    show_demand();
    first = write_entry(ENTRY_BYTES);
    for (int i = 0; i < 5; i++) {
        write_entry(ENTRY_BYTES);
    }
    assert_int_equal(count_jobs(), KV_WAL_WRITES_MAX);
    assert_true(wal_rig_step_at(&rig.overlap_worker, 2));
    assert_true(wal_rig_step_at(&rig.overlap_worker, 0));
    assert_int_equal(rig.synced, first - 1);
    assert_true(wal_rig_step(&rig.log_worker));
    assert_int_equal(rig.synced, first + 1);
    wal_rig_run(&rig);
    assert_int_equal(rig.synced, first + 5);
    assert_int_equal(stats().overlapped_syncs, 4);
    assert_int_equal(crash(), 18);
}

static void a_write_after_a_gap_is_torn_and_not_damage(void **state)
{
    (void)state;
    show_demand();
    write_entry(ENTRY_BYTES);
    write_entry(ENTRY_BYTES);
    assert_true(wal_rig_step(&rig.overlap_worker));
    write_entry(ENTRY_BYTES);
    assert_true(wal_rig_step(&rig.overlap_worker));
    assert_int_equal(crash(), 12);
    assert_true(kv_wal_recovered(rig.wal)->torn_bytes > 2 * (uint64_t)BLOCK_BYTES);
    write_serially(1);
    assert_int_equal(crash(), 13);
}

static void an_early_batch_gets_a_deadline(void **state)
{
    (void)state;
    show_demand();
    write_entry(ENTRY_BYTES);
    wal_rig_append(&rig, 1, kv_wal_last_index(rig.wal) + 1, ENTRY_BYTES);
    kv_wal_flush(rig.wal);
    assert_int_equal(count_jobs(), 1);
    assert_int_equal(kv_wal_deadline_ms(rig.wal), rig.now_ns / 1000 / US + 1);
    rig.now_ns += 1000 * US;
    kv_wal_flush(rig.wal);
    assert_int_equal(count_jobs(), 2);
    assert_int_equal(kv_wal_deadline_ms(rig.wal), UINT64_MAX);
}

static void a_cached_write_runs_alone(void **state)
{
    (void)state;
    show_demand();
    write_entry(ENTRY_BYTES);
    write_entry(SEGMENT_BYTES / 3);
    assert_int_equal(count_jobs(), 1);
    assert_true(wal_rig_step(&rig.log_worker));
    write_entry(ENTRY_BYTES);
    assert_int_equal(count_jobs(), 1);
    wal_rig_run(&rig);
    assert_int_equal(crash(), 15);
}

static void nothing_is_reported_after_a_later_write_has_failed(void **state)
{
    uint64_t first;

    (void)state;
    show_demand();
    first = write_entry(ENTRY_BYTES);
    write_entry(ENTRY_BYTES);
    fake_disk_fail_syncs(disk, EIO);
    assert_true(wal_rig_step(&rig.overlap_worker));
    assert_int_equal(rig.n_failed, 1);
    fake_disk_fail_syncs(disk, 0);
    wal_rig_run(&rig);
    assert_int_equal(rig.synced, first - 1);
}

static void padding_is_counted_also_after_a_restart(void **state)
{
    uint64_t padding;

    (void)state;
    while (kv_wal_last_index(rig.wal) < 1000) {
        show_demand();
    }
    padding = kv_wal_padding_after(rig.wal, 0);
    assert_in_range(padding, 950 * (BLOCK_BYTES - RECORD_BYTES), 1000 * BLOCK_BYTES);
    assert_in_range(kv_wal_padding_after(rig.wal, 500), padding / 3, padding * 6 / 10);
    assert_int_equal(kv_wal_padding_after(rig.wal, 1000), 0);
    assert_int_equal(crash(), 1000);
    assert_int_equal(kv_wal_padding_after(rig.wal, 0), padding);
}

static void an_idle_log_writes_one_more_record_and_rests(void **state)
{
    uint64_t syncs;

    (void)state;
    show_demand();
    syncs = stats().syncs;
    for (uint64_t ms = 1000; ms < 20000; ms += 1000) {
        kv_wal_tick(rig.wal, ms);
        wal_rig_run(&rig);
    }
    assert_int_equal(stats().syncs, syncs + 1);
}

/* ---------------------------------------------------------------- the policy */

static void note(struct kv_wal_overlap *overlap, unsigned n, uint64_t took_us, bool is_overlapped)
{
    for (unsigned i = 0; i < n; i++) {
        kv_wal_overlap_note_write(overlap, took_us * US, is_overlapped);
    }
}

static void the_gap_follows_the_median_write(void **state)
{
    static const uint64_t rows[][2] = {{799, 0}, {800, 600}, {2000, 600}, {16000, 4500}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct kv_wal_overlap overlap = {0};

        note(&overlap, 1, 100, false);
        note(&overlap, 3, rows[i][0], false);
        note(&overlap, 1, 1000000, false);
        assert_int_equal(overlap.gap_ns, rows[i][1] * US);
    }
}

static unsigned count_rest(struct kv_wal_overlap *overlap)
{
    unsigned n = 0;

    note(overlap, 7, 3001, true);
    assert_int_not_equal(overlap->gap_ns, 0);
    note(overlap, 1, 3001, true);
    for (; overlap->gap_ns == 0; n++) {
        note(overlap, 1, 2000, false);
    }
    return n;
}

static void a_disk_that_overlap_slows_gets_ever_longer_rests(void **state)
{
    static const unsigned rests[] = {64, 128, 256, 512, 1024, 2048, 4096, 4096};
    struct kv_wal_overlap overlap = {0};

    (void)state;
    note(&overlap, 3, 2000, false);
    for (size_t i = 0; i < sizeof rests / sizeof rests[0]; i++) {
        assert_int_equal(count_rest(&overlap), rests[i]);
    }
    for (unsigned i = 0; i < 512; i++) {
        note(&overlap, 1, 50000, true);
        note(&overlap, 1, 3000, true);
        assert_int_not_equal(overlap.gap_ns, 0);
    }
    assert_int_equal(count_rest(&overlap), 64);
}

static void a_follower_of_a_fast_leader_keeps_the_rate(void **state)
{
    struct kv_wal_overlap overlap = {0};
    unsigned n_starts = 0;

    (void)state;
    note(&overlap, 3, 1000, false);
    for (uint64_t now_ns = 0; now_ns < 1000000 * US; now_ns += 10 * US) {
        if (kv_wal_overlap_note_wait(&overlap) <= now_ns) {
            assert_true(kv_wal_overlap_note_start(&overlap, now_ns));
            n_starts++;
        }
    }
    assert_in_range(n_starts, 1666, 1668);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_serial_writer_gets_no_padding),
        TEST(a_fast_disk_has_one_write_at_a_time),
        TEST(a_batch_waits_for_one_that_shares_its_block),
        TEST(four_writes_overlap_and_are_reported_in_order),
        TEST(a_write_after_a_gap_is_torn_and_not_damage),
        TEST(an_early_batch_gets_a_deadline),
        TEST(a_cached_write_runs_alone),
        TEST(nothing_is_reported_after_a_later_write_has_failed),
        TEST(padding_is_counted_also_after_a_restart),
        TEST(an_idle_log_writes_one_more_record_and_rests),
        cmocka_unit_test(the_gap_follows_the_median_write),
        cmocka_unit_test(a_disk_that_overlap_slows_gets_ever_longer_rests),
        cmocka_unit_test(a_follower_of_a_fast_leader_keeps_the_rate),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
