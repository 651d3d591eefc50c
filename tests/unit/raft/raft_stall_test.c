/* A replica whose log worker does not run. The test plays the peers of node 1. */
#include "tests/support/c/raft/replica_fixture.h"

/* Three election timeouts of the rig. */
enum { STEP_MS = 50, STALL_MS = 3000 };

/* How a played follower answers. */
enum disk { WORKS, HANGS_UNNOTICED, IS_STALLED, IS_RELEASED, IS_RELEASED_AND_HANGS, IS_SILENT };

static const Kv__DiskReport *report_to(uint64_t id)
{
    const Kv__PeerMessage *sent = replica_rig_sent(&rig, id, KV__PEER_MESSAGE__BODY_DISK_REPORT);

    return sent ? sent->disk_report : NULL;
}

static void receive_report(uint64_t from_id, bool stalled, uint64_t probe, uint64_t synced_probe)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__DiskReport report = KV__DISK_REPORT__INIT;

    report.stalled = stalled;
    report.probe = probe;
    report.synced_probe = synced_probe;
    message.body_case = KV__PEER_MESSAGE__BODY_DISK_REPORT;
    message.disk_report = &report;
    replica_rig_receive_other(&rig, from_id, &message, kv_slice_of(NULL, 0));
}

static void answer(uint64_t id, enum disk disk)
{
    const uint64_t probe = report_to(id) ? report_to(id)->probe : 0;
    const uint64_t last = rig.replica->cache.last_index;

    if (disk == IS_SILENT) {
        return;
    }
    replica_rig_answer_append(&rig, id, 0, disk == IS_RELEASED_AND_HANGS ? last - 1 : last);
    if (probe != 0 && disk != IS_RELEASED && disk != IS_RELEASED_AND_HANGS) {
        receive_report(id, disk == IS_STALLED, 0, disk == HANGS_UNNOTICED ? 0 : probe);
    }
}

static void lead_for(uint64_t ms, enum disk second, enum disk third)
{
    for (uint64_t i = 0; i < ms / STEP_MS; i++) {
        replica_rig_wait(&rig, STEP_MS);
        answer(2, second);
        answer(3, third);
    }
}

static void propose(void)
{
    assert_int_equal(replica_rig_propose(&rig), 0);
    kv_replica_turn(rig.replica);
}

static const struct kv_stall_status *status(void)
{
    return &rig.replica->stall.status;
}

static bool has_handed_over(void)
{
    return replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_TIMEOUT_NOW) ||
           replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_TIMEOUT_NOW);
}

/* ---------------------------------------------------------------- the measure */

static void a_stall_begins_at_its_time_and_ends_with_the_sync(void **state)
{
    (void)state;
    propose();
    lead_for(STALL_MS, WORKS, IS_SILENT);
    assert_false(status()->is_stalled);
    lead_for(STEP_MS, WORKS, IS_SILENT);
    assert_true(status()->is_stalled && report_to(2)->stalled);
    assert_false(status()->blocks_reads);
    replica_rig_settle(&rig);
    assert_false(status()->is_stalled || report_to(2)->stalled);
}

static void a_pause_of_the_process_is_no_stall(void **state)
{
    (void)state;
    propose();
    replica_rig_wait(&rig, 60 * STALL_MS);
    assert_false(status()->is_stalled);
}

enum { LARGE_BYTES = 17000000, LARGE_MORE_MS = 1700 };

static int open_leader_with_large_write(void **state)
{
    uint64_t index, term;

    (void)state;
    replica_rig_init(&rig, 3);
    rig.wal_segment_bytes = 20 * KV_MIB;
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    replica_rig_lead(&rig);
    assert_int_equal(
        kv_replica_propose(rig.replica, raft_calloc(1, LARGE_BYTES), LARGE_BYTES, &index, &term),
        0);
    kv_replica_turn(rig.replica);
    return 0;
}

static void a_large_sync_has_more_time(void **state)
{
    (void)state;
    lead_for(STALL_MS + LARGE_MORE_MS, WORKS, HANGS_UNNOTICED);
    assert_false(status()->is_stalled);
    lead_for(STEP_MS, WORKS, HANGS_UNNOTICED);
    assert_true(status()->is_stalled);
}

static void beside_faster_disks_it_has_less(void **state)
{
    (void)state;
    lead_for(STALL_MS + STALL_MS / 2, WORKS, WORKS);
    assert_false(status()->is_stalled);
    lead_for(STEP_MS, WORKS, WORKS);
    assert_true(has_handed_over());
}

static void late_syncs_in_a_row_are_one_stall(void **state)
{
    (void)state;
    propose();
    lead_for(STALL_MS + STEP_MS, WORKS, IS_SILENT);
    propose();
    assert_true(replica_rig_sync(&rig));
    assert_true(status()->is_stalled);
    propose();
    assert_true(replica_rig_sync(&rig));
    assert_false(status()->is_stalled);
}

/* ---------------------------------------------------------------- guard 33 */

static void the_leader_hands_over_to_working_disks(void **state)
{
    (void)state;
    propose();
    lead_for(STALL_MS, WORKS, WORKS);
    assert_false(has_handed_over());
    lead_for(4 * STEP_MS, WORKS, WORKS);
    assert_true(has_handed_over());
}

static void released_peers_count_by_what_they_store(void **state)
{
    (void)state;
    propose();
    lead_for(2 * STALL_MS, IS_RELEASED, IS_RELEASED_AND_HANGS);
    assert_false(has_handed_over());
    lead_for(STALL_MS, IS_RELEASED, IS_RELEASED);
    assert_true(has_handed_over());
}

static void the_leader_stays_without_a_quorum_of_others(void **state)
{
    (void)state;
    propose();
    lead_for(2 * STALL_MS, WORKS, HANGS_UNNOTICED);
    lead_for(2 * STALL_MS, WORKS, IS_STALLED);
    assert_true(status()->blocks_writes);
    assert_false(status()->blocks_reads);
    lead_for(2 * STALL_MS, WORKS, IS_SILENT);
    assert_false(has_handed_over());
    assert_true(kv_replica_is_leader(rig.replica));
}

static void disks_that_return_a_little_earlier_get_no_leadership(void **state)
{
    (void)state;
    propose();
    lead_for(2 * STALL_MS, IS_STALLED, IS_STALLED);
    lead_for(STALL_MS / 2 - STEP_MS, WORKS, WORKS);
    replica_rig_settle(&rig);
    lead_for(STALL_MS, WORKS, WORKS);
    assert_false(has_handed_over());
}

static void no_transfer_goes_to_a_stalled_peer(void **state)
{
    (void)state;
    receive_report(2, true, 0, 0);
    assert_int_equal(kv_replica_transfer(rig.replica, 2), KV_NOT_FOUND);
    assert_int_equal(kv_replica_choose_successor(rig.replica, KV_ROOM_NONE), 3);
    /* The end of its stall was lost. */
    lead_for(STALL_MS, WORKS, WORKS);
    assert_int_equal(kv_replica_transfer(rig.replica, 2), 0);
}

/* ---------------------------------------------------------------- a follower */

static void hear_leader(raft_term term)
{
    const struct raft_append_entries heartbeat = {
        .term = term, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 1};

    replica_rig_append(&rig, 2, &heartbeat, NULL, 0);
}

static void follow_for(uint64_t ms, raft_term term)
{
    for (uint64_t i = 0; i < ms / STEP_MS; i++) {
        replica_rig_wait(&rig, STEP_MS);
        hear_leader(term);
    }
}

static void a_probe_is_confirmed_only_after_a_sync(void **state)
{
    (void)state;
    receive_report(2, false, 7, 0);
    receive_report(2, false, 7, 0);
    assert_int_equal(report_to(2)->synced_probe, 0);
    replica_rig_settle(&rig);
    receive_report(2, false, 7, 0);
    assert_int_equal(report_to(2)->synced_probe, 7);
}

static void a_report_passes_the_term_gate(void **state)
{
    (void)state;
    follow_for(2 * STALL_MS, 2);
    assert_null(replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES_RESULT));
    assert_true(report_to(2)->stalled && status()->blocks_reads);
}

/* Guard 32. The core would campaign, since it has stored all entries. */
static void a_stalled_node_does_not_campaign(void **state)
{
    struct raft_message transfer = {.type = RAFT_TIMEOUT_NOW};

    (void)state;
    follow_for(2 * STALL_MS, 2);
    transfer.timeout_now =
        (struct raft_timeout_now){.term = 2, .last_log_index = 1, .last_log_term = 1};
    replica_rig_receive(&rig, 2, &transfer);
    replica_rig_wait(&rig, STALL_MS);
    assert_int_equal(rig.replica->elections, 0);
    replica_rig_settle(&rig);
    replica_rig_wait(&rig, STEP_MS);
    assert_int_equal(rig.replica->elections, 1);
}

int main(void)
{
#define LEADER(name) cmocka_unit_test_setup_teardown(name, open_leader, close_healthy_replica)
#define LARGE(name) \
    cmocka_unit_test_setup_teardown(name, open_leader_with_large_write, close_healthy_replica)
#define FOLLOWER(name) cmocka_unit_test_setup_teardown(name, open_follower, close_healthy_replica)
    const struct CMUnitTest tests[] = {
        LEADER(a_stall_begins_at_its_time_and_ends_with_the_sync),
        LEADER(a_pause_of_the_process_is_no_stall),
        LARGE(a_large_sync_has_more_time),
        LARGE(beside_faster_disks_it_has_less),
        LEADER(late_syncs_in_a_row_are_one_stall),
        LEADER(the_leader_hands_over_to_working_disks),
        LEADER(released_peers_count_by_what_they_store),
        LEADER(the_leader_stays_without_a_quorum_of_others),
        LEADER(disks_that_return_a_little_earlier_get_no_leadership),
        LEADER(no_transfer_goes_to_a_stalled_peer),
        FOLLOWER(a_probe_is_confirmed_only_after_a_sync),
        FOLLOWER(a_report_passes_the_term_gate),
        FOLLOWER(a_stalled_node_does_not_campaign),
    };
#undef LEADER
#undef LARGE
#undef FOLLOWER

    return cmocka_run_group_tests(tests, NULL, NULL);
}
