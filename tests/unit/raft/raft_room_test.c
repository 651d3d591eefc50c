/* What a leader believes of its own disk and those of its followers. It cuts history and refuses
 * writes when they are short. The test plays the peers of node 1. */
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void both_report(enum kv_room room, raft_index last_log_index)
{
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES_RESULT};

    message.append_entries_result = (struct raft_append_entries_result){
        .version = 2,
        .term = raft_current_term(&rig.replica->raft),
        .last_log_index = last_log_index,
        .features = 1,
        .capacity = (unsigned short)room,
    };
    replica_rig_receive(&rig, 2, &message);
    replica_rig_receive(&rig, 3, &message);
}

/* A heartbeat of node 2. */
static void hear_leader_of(raft_term term)
{
    const struct raft_append_entries append = {.term = term};

    replica_rig_append(&rig, 2, &append, NULL, 0);
    replica_rig_settle(&rig);
}

static void short_disks_count_until_they_have_room(void **state)
{
    (void)state;
    both_report(KV_ROOM_SHORT, 1);
    assert_false(kv_replica_has_room(rig.replica));
    assert_true(kv_replica_can_write(rig.replica));
    both_report(KV_ROOM_NONE, 1);
    assert_false(kv_replica_can_write(rig.replica));
    both_report(KV_ROOM_ENOUGH, 1);
    assert_true(kv_replica_has_room(rig.replica));
}

static void tight_disks_take_writes_and_ask_for_room(void **state)
{
    (void)state;
    assert_false(kv_replica_needs_room(rig.replica));
    both_report(KV_ROOM_TIGHT, 1);
    assert_true(kv_replica_has_room(rig.replica) && kv_replica_can_write(rig.replica));
    assert_true(kv_replica_needs_room(rig.replica));
    both_report(KV_ROOM_ENOUGH, 1);
    assert_false(kv_replica_needs_room(rig.replica));
}

static void the_answer_to_an_older_leader_reports_the_disk_as_it_is(void **state)
{
    const Kv__PeerMessage *answer;

    (void)state;
    replica_rig_forget(&rig);
    hear_leader_of(raft_current_term(&rig.replica->raft) - 1);
    answer = replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES_RESULT);
    assert_non_null(answer);
    assert_int_equal(answer->append_entries_result->features, 1);
    assert_int_equal(answer->append_entries_result->capacity, KV_ROOM_ENOUGH);
}

static void that_answer_of_an_older_release_is_no_full_disk(void **state)
{
    (void)state;
    both_report(KV_ROOM_NONE, 0);
    assert_true(kv_replica_has_room(rig.replica));
}

static void a_report_ends_with_its_term(void **state)
{
    (void)state;
    both_report(KV_ROOM_SHORT, 1);
    hear_leader_of(raft_current_term(&rig.replica->raft) + 1);
    replica_rig_lead(&rig);
    assert_true(kv_replica_has_room(rig.replica));
}

static enum kv_room room_with(uint64_t free_mib)
{
    fake_disk_set_size(rig.disk, fake_disk_used(rig.disk) + free_mib * KV_MIB);
    kv_replica_check_space(rig.replica);
    replica_rig_settle(&rig);
    return rig.replica->room;
}

/* The state and the newest snapshot have 1,000 MiB. The next snapshot has written 900 MiB. */
static void pretend_running_snapshot(void)
{
    struct kv_snapshots *s = &rig.replica->snapshots;

    replica_rig_settle(&rig);
    rig.state_bytes = s->state_bytes = s->take.state_bytes = UINT64_C(1000) * KV_MIB;
    s->n_kept = 1;
    s->kept[0].descriptor.size_bytes = rig.state_bytes;
    s->take.under_way = true;
    s->take.written_bytes = UINT64_C(900) * KV_MIB;
}

static void a_running_snapshot_may_use_the_reserve(void **state)
{
    (void)state;
    pretend_running_snapshot();
    assert_int_equal(room_with(100 + 64), KV_ROOM_TIGHT);
    assert_int_equal(room_with(100), KV_ROOM_SHORT);
    rig.replica->snapshots.take.under_way = false;
    assert_int_equal(room_with(999), KV_ROOM_SHORT);
}

/* A disk that is not tight at the end of a snapshot keeps the log before that snapshot. */
static void a_cut_of_history_does_not_shrink_a_running_snapshot(void **state)
{
    (void)state;
    pretend_running_snapshot();
    rig.state_bytes /= 2;
    assert_int_equal(room_with(1300), KV_ROOM_TIGHT);
    assert_int_equal(room_with(1500), KV_ROOM_ENOUGH);
}

static void append_100_kb(raft_term term)
{
    static const char data[100000];
    const struct kv_wal_entry entry = {term, RAFT_COMMAND, kv_slice_of(data, sizeof data)};
    const raft_index last = raft_last_index(&rig.replica->raft);
    const struct raft_append_entries append = {.term = term,
                                               .prev_log_index = last,
                                               .prev_log_term =
                                                   kv_terms_of(&rig.replica->terms, last),
                                               .n_entries = 1};

    replica_rig_forget(&rig);
    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
}

/* Without an answer the leader would count on its room, and fill the disks of the others. */
static void a_follower_without_room_for_a_segment_says_so(void **state)
{
    const raft_term term = raft_current_term(&rig.replica->raft) + 1;
    const Kv__PeerMessage *answer;

    (void)state;
    fake_disk_set_size(rig.disk, fake_disk_used(rig.disk) + 3 * KV_MIB / 4);
    for (int i = 0; i < 30 && !kv_wal_is_out_of_room(rig.replica->wal); i++) {
        append_100_kb(term);
    }
    assert_true(kv_wal_is_out_of_room(rig.replica->wal));
    assert_int_not_equal(rig.replica->room, KV_ROOM_NONE);
    append_100_kb(term);
    answer = replica_rig_sent(&rig, 2, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES_RESULT);
    assert_non_null(answer);
    assert_int_equal(answer->append_entries_result->capacity, KV_ROOM_NONE);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_leader, close_healthy_replica)
    const struct CMUnitTest tests[] = {
        CASE(short_disks_count_until_they_have_room),
        CASE(tight_disks_take_writes_and_ask_for_room),
        CASE(the_answer_to_an_older_leader_reports_the_disk_as_it_is),
        CASE(that_answer_of_an_older_release_is_no_full_disk),
        CASE(a_report_ends_with_its_term),
        CASE(a_running_snapshot_may_use_the_reserve),
        CASE(a_cut_of_history_does_not_shrink_a_running_snapshot),
        CASE(a_follower_without_room_for_a_segment_says_so),
    };
#undef CASE

    return cmocka_run_group_tests(tests, NULL, NULL);
}
