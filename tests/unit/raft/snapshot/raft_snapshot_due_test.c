/* When a snapshot is due: by the bytes of the log, and by the time that a start needs for them. */
#include "common/budget.h"
#include "tests/support/c/raft/replica_fixture.h"

#define US UINT64_C(1000)
#define MS UINT64_C(1000000)

/* Applies one entry for each turn. Returns how many it took until a snapshot; 0: none came. */
static unsigned entries_until_snapshot(unsigned most, size_t bytes, uint64_t apply_ns)
{
    static const uint8_t data[64 * KV_KIB];
    const struct kv_wal_entry entry = {2, RAFT_COMMAND, kv_slice_of(data, bytes)};
    const uint64_t n_taken = rig.replica->snapshots.n_taken;

    rig.apply_ns = apply_ns;
    for (unsigned n = 1; n <= most; n++) {
        const struct raft_append_entries append = {.term = 2,
                                                   .prev_log_index = rig.n_applied,
                                                   .prev_log_term = rig.n_applied == 1 ? 1 : 2,
                                                   .leader_commit = rig.n_applied + 1};

        replica_rig_append(&rig, 2, &append, &entry, 1);
        replica_rig_settle(&rig);
        replica_rig_forget(&rig);
        assert_int_equal(rig.n_applied, append.leader_commit);
        if (rig.replica->snapshots.n_taken > n_taken) {
            return n;
        }
    }
    return 0;
}

static void reopen_with(uint64_t snapshot_log_bytes)
{
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 3);
    rig.snapshot_log_bytes = snapshot_log_bytes;
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
}

static void small_entries_that_take_long_make_one_due(void **state)
{
    (void)state;
    assert_in_range(entries_until_snapshot(200, 10, 10 * MS), 100, 150);
    assert_in_range(entries_until_snapshot(200, 10, 10 * MS), 100, 150);
}

static void the_time_of_other_processes_does_not_count(void **state)
{
    (void)state;
    rig.preempted_ns = 40 * MS;
    assert_in_range(entries_until_snapshot(200, 10, 10 * MS), 100, 150);
}

static void a_replay_may_take_as_long_as_the_load(void **state)
{
    (void)state;
    rig.load_ns = 5000 * MS;
    assert_in_range(entries_until_snapshot(600, 10, 10 * MS), 500, 505);
}

static void more_log_allows_a_longer_replay(void **state)
{
    (void)state;
    reopen_with(4 * KV_SNAPSHOT_LOG_BYTES);
    assert_in_range(entries_until_snapshot(800, 10, 10 * MS), 400, 600);
}

static void less_log_does_not_ask_for_a_shorter_replay(void **state)
{
    (void)state;
    reopen_with(KV_MIB);
    assert_in_range(entries_until_snapshot(200, 10, 10 * MS), 100, 150);
}

/* The counters stand for 200 MB of log, which the disk in memory need not hold. */
static void a_cheap_log_waits_for_its_bytes(void **state)
{
    (void)state;
    rig.state_bytes = 2000 * KV_MIB;
    rig.replica->snapshots.log_bytes = 200 * KV_MIB;
    assert_in_range(entries_until_snapshot(200, 10, 10 * MS), 160, 170);
}

static void an_idle_process_waits_for_half_of_the_state(void **state)
{
    (void)state;
    reopen_with(64 * KV_KIB);
    rig.state_bytes = 4 * KV_MIB;
    kv_budget_note_idle(true);
    assert_int_equal(entries_until_snapshot(40, 64 * KV_KIB, 10 * US), 32);
    kv_budget_note_idle(false);
}

static void a_full_cache_may_replay_longer(void **state)
{
    (void)state;
    rig.is_full_cache = true;
    assert_in_range(entries_until_snapshot(1000, 10, 10 * MS), 700, 705);
}

static void a_full_cache_waits_for_all_of_the_state(void **state)
{
    (void)state;
    reopen_with(64 * KV_KIB);
    rig.state_bytes = 4 * KV_MIB;
    rig.is_full_cache = true;
    assert_int_equal(entries_until_snapshot(80, 64 * KV_KIB, 10 * US), 64);
}

static void a_tight_disk_ends_that_wait(void **state)
{
    (void)state;
    reopen_with(64 * KV_KIB);
    rig.state_bytes = 4 * KV_MIB;
    rig.is_full_cache = true;
    assert_int_equal(entries_until_snapshot(40, 64 * KV_KIB, 10 * US), 0);
    rig.replica->room = KV_ROOM_TIGHT;
    assert_int_equal(entries_until_snapshot(1, 10, 10 * US), 1);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_follower, close_healthy_replica)
    const struct CMUnitTest tests[] = {
        CASE(small_entries_that_take_long_make_one_due),
        CASE(the_time_of_other_processes_does_not_count),
        CASE(a_replay_may_take_as_long_as_the_load),
        CASE(more_log_allows_a_longer_replay),
        CASE(less_log_does_not_ask_for_a_shorter_replay),
        CASE(a_cheap_log_waits_for_its_bytes),
        CASE(an_idle_process_waits_for_half_of_the_state),
        CASE(a_full_cache_may_replay_longer),
        CASE(a_full_cache_waits_for_all_of_the_state),
        CASE(a_tight_disk_ends_that_wait),
    };
#undef CASE

    return cmocka_run_group_tests(tests, NULL, NULL);
}
