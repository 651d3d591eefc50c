/* Members that were away: a candidate that was cut off (guard 23), a peer that lost what it had
 * acknowledged (guard 25), and a configuration that was not committed before a restart (guard 5).
 * The test plays the peers of node 1. */
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define LOST KV__PEER_MESSAGE__BODY_ENTRIES_LOST
#define VOTE KV__PEER_MESSAGE__BODY_REQUEST_VOTE

/* ---------------------------------------------------------------- guard 5 */

static void append_changes(raft_term term, raft_index prev_index, raft_term prev_term)
{
    struct raft_append_entries append = {
        .term = term, .prev_log_index = prev_index, .prev_log_term = prev_term, .leader_commit = 1};
    const struct kv_buf *configuration = &rig.replica->newest_change;
    struct kv_wal_entry entry = {
        term, RAFT_CHANGE, kv_slice_of(configuration->data, configuration->size)};

    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
}

static void guard_5_holds_after_a_restart(void **state)
{
    (void)state;
    append_changes(2, 1, 1);
    assert_int_equal(rig.replica->raft.configuration_uncommitted_index, 2);
    replica_rig_kill(&rig);
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    assert_null(kv_entry_cache_get(&rig.replica->cache, 2));
    assert_int_equal(rig.replica->raft.configuration_uncommitted_index, 2);
    append_changes(2, 2, 2);
    assert_int_equal(rig.replica->raft.configuration_committed_index, 2);
    assert_int_equal(rig.replica->raft.configuration_uncommitted_index, 3);
    assert_int_equal(rig.n_fatal, 0);
}

/* ---------------------------------------------------------------- guard 23 */

static const Kv__RequestVote *asked_vote(void)
{
    const Kv__PeerMessage *message = replica_rig_sent(&rig, 2, VOTE);

    assert_non_null(message);
    return message->request_vote;
}

static void guard_23_a_candidate_that_is_cut_off_keeps_its_term(void **state)
{
    struct raft_message answer = {.type = RAFT_REQUEST_VOTE_RESULT};
    raft_term term;

    (void)state;
    replica_rig_wait(&rig, 2000);
    assert_true(asked_vote()->pre_vote);
    answer.request_vote_result = (struct raft_request_vote_result){
        .version = 2, .term = asked_vote()->term, .vote_granted = true, .pre_vote = true};
    replica_rig_receive(&rig, 2, &answer);
    replica_rig_settle(&rig);
    assert_false(asked_vote()->pre_vote);
    term = raft_current_term(&rig.replica->raft);
    for (int i = 0; i < 20; i++) {
        replica_rig_wait(&rig, 2000);
        replica_rig_settle(&rig);
        assert_true(asked_vote()->pre_vote);
        assert_int_equal(raft_current_term(&rig.replica->raft), term);
    }
}

static void guard_23_a_hand_over_that_failed_gives_no_right_to_disrupt(void **state)
{
    struct raft_append_entries append = {.term = 2, .prev_log_index = 1, .prev_log_term = 1};
    struct raft_message message = {.type = RAFT_TIMEOUT_NOW};

    (void)state;
    replica_rig_append(&rig, 2, &append, NULL, 0);
    message.timeout_now =
        (struct raft_timeout_now){.term = 2, .last_log_index = 1, .last_log_term = 1};
    replica_rig_receive(&rig, 2, &message);
    replica_rig_settle(&rig);
    assert_true(asked_vote()->disrupt_leader);
    replica_rig_wait(&rig, 2000);
    replica_rig_settle(&rig);
    assert_false(asked_vote()->disrupt_leader);
    assert_true(asked_vote()->pre_vote);
}

/* ---------------------------------------------------------------- guard 25 */

/* Leads; node 2 has acknowledged all. */
static raft_index lead_with_entries(void)
{
    raft_index last;

    replica_rig_lead(&rig);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(replica_rig_propose(&rig), 0);
    }
    replica_rig_settle(&rig);
    last = raft_last_index(&rig.replica->raft);
    replica_rig_answer_append(&rig, 2, 0, last);
    return last;
}

static void reconnect(uint64_t peer_id)
{
    rig.handler.disconnected(rig.handler.arg, peer_id, true);
    rig.handler.connected(rig.handler.arg, peer_id);
}

static void guard_25_a_leader_tells_who_lost_what_it_acknowledged(void **state)
{
    const Kv__PeerMessage *message;
    raft_index last;

    (void)state;
    last = lead_with_entries();
    /* On the connection on which it acknowledged it, a rejection is a late one (guard 13). */
    replica_rig_answer_append(&rig, 2, last, 1);
    assert_null(replica_rig_sent(&rig, 2, LOST));
    reconnect(2);
    reconnect(3);
    /* Node 3 has never acknowledged anything. */
    replica_rig_answer_append(&rig, 3, last, 1);
    assert_null(replica_rig_sent(&rig, 3, LOST));
    replica_rig_answer_append(&rig, 2, last, 1);
    message = replica_rig_sent(&rig, 2, LOST);
    assert_non_null(message);
    assert_int_equal(message->entries_lost->term, raft_current_term(&rig.replica->raft));
    assert_int_equal(message->entries_lost->index, last);
    assert_int_equal(rig.n_fatal, 0);
}

static void tell_lost(uint64_t term, uint64_t index, uint64_t entry_term)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__EntriesLost lost = KV__ENTRIES_LOST__INIT;

    lost.term = term;
    lost.index = index;
    lost.entry_term = entry_term;
    message.body_case = LOST;
    message.entries_lost = &lost;
    replica_rig_receive_other(&rig, 2, &message, kv_slice_of(NULL, 0));
}

static void guard_25_who_lost_it_ends_and_says_what_to_do(void **state)
{
    struct raft_append_entries append = {
        .term = 3, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 1};

    (void)state;
    replica_rig_append(&rig, 2, &append, NULL, 0);
    replica_rig_settle(&rig);
    tell_lost(2, 40, 2); /* an older leader's */
    tell_lost(3, 1, 1);  /* it is there */
    assert_int_equal(rig.n_fatal, 0);
    tell_lost(3, 40, 2);
    assert_int_equal(rig.n_fatal, 1);
    assert_int_equal(rig.error.status, KV_CORRUPT);
    assert_non_null(strstr(rig.error.message, "up to 40 to node 2"));
    assert_non_null(strstr(rig.error.message, "docs/operations"));
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_follower, close_replica)
    const struct CMUnitTest tests[] = {
        CASE(guard_5_holds_after_a_restart),
        CASE(guard_23_a_candidate_that_is_cut_off_keeps_its_term),
        CASE(guard_23_a_hand_over_that_failed_gives_no_right_to_disrupt),
        CASE(guard_25_a_leader_tells_who_lost_what_it_acknowledged),
        CASE(guard_25_who_lost_it_ends_and_says_what_to_do),
    };
#undef CASE

    return cmocka_run_group_tests(tests, NULL, NULL);
}
