/* Leader leases, guards 26 to 30. The test plays nodes 2 and 3. */
#include "tests/support/c/raft/replica_fixture.h"

#include <errno.h>

enum { TERM = 2, ROUND = 10, SOME_TIME_MS = 4711, RENEWAL_MS = 50, MS = 1000000 };

static int set_up(void **state)
{
    (void)open_follower(state);
    rig.has_leader_leases = true;
    return 0;
}

static const Kv__PeerMessage *sent(uint64_t id, Kv__PeerMessage__BodyCase body)
{
    return replica_rig_sent(&rig, id, body);
}

/* ---------------------------------------------------------------- the leader */

static void acknowledge_log(void)
{
    replica_rig_settle(&rig);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_answer_append(&rig, 3, 0, raft_last_index(&rig.replica->raft));
    replica_rig_settle(&rig);
}

/* Returns the newest Confirm to node 2. */
static Kv__Confirm asked(void)
{
    assert_non_null(sent(2, KV__PEER_MESSAGE__BODY_CONFIRM));
    return *sent(2, KV__PEER_MESSAGE__BODY_CONFIRM)->confirm;
}

static Kv__Confirm lead(void)
{
    replica_rig_lead(&rig);
    acknowledge_log();
    replica_rig_wait(&rig, RENEWAL_MS);
    return asked();
}

static void grant(uint64_t from_id, Kv__Confirm confirm)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ConfirmResult result = KV__CONFIRM_RESULT__INIT;

    result.term = confirm.term;
    result.round = confirm.round;
    result.same_term = true;
    result.lease_until_ms = confirm.lease_until_ms;
    message.body_case = KV__PEER_MESSAGE__BODY_CONFIRM_RESULT;
    message.confirm_result = &result;
    replica_rig_receive_other(&rig, from_id, &message, kv_slice_of(NULL, 0));
}

static void on_read(struct kv_read *read, int status)
{
    read->arg = status == 0 ? read : NULL;
}

static bool reads_at_once(void)
{
    /* They outlive a test, because a replica that is closed ends its reads. */
    static struct kv_read reads[64];
    static size_t n;
    struct kv_read *read = &reads[n++];

    read->done = on_read;
    assert_int_equal(kv_replica_read(rig.replica, read), 0);
    kv_replica_turn(rig.replica);
    assert_true(!read->arg || read->index == raft_commit_index(&rig.replica->raft));
    return read->arg != NULL;
}

static void a_lease_needs_a_majority_and_then_no_message(void **state)
{
    const Kv__Confirm confirm = lead();

    (void)state;
    assert_false(reads_at_once());
    grant(2, confirm);
    replica_rig_forget(&rig);
    assert_true(reads_at_once());
    assert_int_equal(rig.n_sent, 0);
    assert_int_equal(kv_replica_count_reads(rig.replica), 0); /* no read is overtaken */
}

static void an_answer_without_a_promise_or_of_the_future_is_no_grant(void **state)
{
    Kv__Confirm confirm = lead();

    (void)state;
    confirm.lease_until_ms++;
    grant(2, confirm);
    confirm.lease_until_ms = 0;
    grant(3, confirm);
    assert_false(reads_at_once());
}

static void a_lease_counts_from_the_request(void **state)
{
    const Kv__Confirm confirm = lead();

    (void)state;
    rig.now_ns += (KV_LEADER_LEASE_MS - 1ULL) * MS;
    grant(2, confirm);
    assert_true(reads_at_once());
    rig.now_ns += MS;
    assert_false(reads_at_once());
}

static void a_lease_expires_while_the_host_is_suspended(void **state)
{
    (void)state;
    grant(2, lead());
    rig.suspended_ns += (uint64_t)KV_LEADER_LEASE_MS * MS;
    assert_false(reads_at_once());
}

static void an_idle_leader_renews_its_lease(void **state)
{
    (void)state;
    (void)lead();
    for (int i = 0; i < 20; i++) {
        grant(2, asked());
        acknowledge_log();
        replica_rig_wait(&rig, RENEWAL_MS);
        assert_true(kv_replica_has_lease(rig.replica));
    }
}

static void released_promises_never_count_again(void **state)
{
    const Kv__Confirm confirm = lead();

    (void)state;
    grant(2, confirm);
    rig.has_leader_leases = false;
    kv_replica_turn(rig.replica);
    assert_true(asked().round > confirm.round && asked().lease_until_ms == 0);
    rig.has_leader_leases = true;
    grant(3, confirm);
    assert_false(reads_at_once());
    grant(2, asked());
    assert_true(reads_at_once());
}

static void a_transfer_releases_and_a_failed_one_asks_again(void **state)
{
    (void)state;
    grant(2, lead());
    assert_int_equal(kv_replica_transfer(rig.replica, 3), 0);
    kv_replica_turn(rig.replica);
    assert_int_equal(asked().lease_until_ms, 0);
    assert_false(reads_at_once());
    for (int i = 0; i < 100 && raft_transferee(&rig.replica->raft) != 0; i++) {
        acknowledge_log();
        replica_rig_wait(&rig, RENEWAL_MS);
    }
    grant(2, asked());
    assert_true(reads_at_once());
}

static void the_promise_of_a_removed_voter_does_not_count(void **state)
{
    struct kv_members next;

    (void)state;
    grant(3, lead());
    assert_int_equal(replica_rig_propose(&rig), 0);
    acknowledge_log();
    assert_true(reads_at_once());
    next = *kv_replica_members(rig.replica);
    next.n--;
    next.is_unchanged = false;
    assert_int_equal(kv_replica_change(rig.replica, &next), 0);
    assert_false(reads_at_once());
}

static void a_lease_ends_with_its_term(void **state)
{
    struct raft_append_entries append = {.prev_log_index = 1, .prev_log_term = 1};
    uint64_t granted_ns;

    (void)state;
    grant(2, lead());
    granted_ns = rig.now_ns;
    append.term = raft_current_term(&rig.replica->raft) + 1;
    replica_rig_append(&rig, 3, &append, NULL, 0);
    replica_rig_settle(&rig);
    (void)lead();
    rig.suspended_ns = granted_ns - rig.now_ns; /* as if both elections had taken no time */
    assert_false(reads_at_once());
}

static void a_new_leader_has_no_lease_before_it_has_applied_its_log(void **state)
{
    const struct raft_append_entries append = {
        .term = TERM, .prev_log_index = 1, .prev_log_term = 1};
    const struct kv_wal_entry entry = {TERM, RAFT_COMMAND, kv_slice_of("a write.", 8)};

    (void)state;
    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
    replica_rig_lead(&rig);
    assert_int_equal(kv_replica_lease_round_ms(rig.replica), UINT64_MAX);
    acknowledge_log();
    grant(2, asked());
    assert_true(reads_at_once());
}

/* ---------------------------------------------------------------- a follower */

static void follow(void)
{
    const struct raft_append_entries append = {
        .term = TERM, .prev_log_index = 1, .prev_log_term = 1};

    replica_rig_append(&rig, 2, &append, NULL, 0);
    replica_rig_settle(&rig);
}

/* Returns whether the node has promised. */
static bool confirm_round(uint64_t term, uint64_t round, uint64_t until_ms)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Confirm confirm = KV__CONFIRM__INIT;
    const Kv__PeerMessage *answer;

    confirm.term = term;
    confirm.round = round;
    confirm.lease_until_ms = until_ms;
    message.body_case = KV__PEER_MESSAGE__BODY_CONFIRM;
    message.confirm = &confirm;
    replica_rig_forget(&rig);
    replica_rig_receive_other(&rig, 2, &message, kv_slice_of(NULL, 0));
    answer = sent(2, KV__PEER_MESSAGE__BODY_CONFIRM_RESULT);
    assert_non_null(answer);
    return answer->confirm_result->lease_until_ms == SOME_TIME_MS;
}

static void promise(void)
{
    follow();
    assert_true(confirm_round(TERM, ROUND, SOME_TIME_MS));
}

/* As after a transfer: libraft grants this vote although it has a leader. */
static void request_vote(void)
{
    struct raft_message message = {.type = RAFT_REQUEST_VOTE};

    message.request_vote = (struct raft_request_vote){
        .version = 2,
        .term = TERM + 1,
        .candidate_id = 3,
        .last_log_index = 1,
        .last_log_term = 1,
        .disrupt_leader = true,
    };
    replica_rig_receive(&rig, 3, &message);
}

static bool has_voted(void)
{
    replica_rig_settle(&rig);
    return raft_current_term(&rig.replica->raft) > TERM && raft_voted_for(&rig.replica->raft) != 0;
}

static void assert_votes_after_the_promise(void)
{
    request_vote();
    replica_rig_wait(&rig, KV_PROMISE_MS - 1);
    assert_false(has_voted());
    assert_int_equal(kv_replica_deadline_ms(rig.replica), rig.now_ns / MS + 1);
    replica_rig_wait(&rig, 1);
    assert_true(has_voted());
}

static void restart(void)
{
    replica_rig_settle(&rig);
    replica_rig_kill(&rig);
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
}

static void a_vote_waits_for_the_end_of_the_promise(void **state)
{
    (void)state;
    promise();
    assert_votes_after_the_promise();
    assert_false(confirm_round(TERM, ROUND + 1, SOME_TIME_MS));
}

static void an_old_request_for_a_vote_is_dropped(void **state)
{
    (void)state;
    promise();
    request_vote();
    for (int i = 0; i < 10; i++) {
        replica_rig_wait(&rig, RENEWAL_MS);
        promise();
    }
    replica_rig_wait(&rig, KV_PROMISE_MS);
    assert_false(has_voted());
}

static void an_early_election_waits_and_a_candidate_promises_nothing(void **state)
{
    (void)state;
    promise();
    kv_replica_on_disconnected(rig.replica, 2, true);
    replica_rig_wait(&rig, KV_PROMISE_MS - 1);
    assert_int_equal(raft_state(&rig.replica->raft), RAFT_FOLLOWER);
    replica_rig_wait(&rig, KV_EARLY_ELECTION_MIN_MS + KV_EARLY_ELECTION_SPREAD_MS);
    assert_int_equal(raft_state(&rig.replica->raft), RAFT_CANDIDATE);
    kv_replica_on_connected(rig.replica, 2);
    assert_false(confirm_round(TERM, ROUND + 1, SOME_TIME_MS));
}

static void a_transfer_waits_for_a_later_round_that_releases(void **state)
{
    struct raft_message message = {.type = RAFT_TIMEOUT_NOW};

    (void)state;
    promise();
    message.timeout_now =
        (struct raft_timeout_now){.term = TERM, .last_log_index = 1, .last_log_term = 1};
    replica_rig_receive(&rig, 2, &message);
    (void)confirm_round(TERM, ROUND - 2, SOME_TIME_MS);
    (void)confirm_round(TERM, ROUND - 1, 0);
    (void)confirm_round(TERM - 1, ROUND + 1, 0);
    assert_false(has_voted());
    (void)confirm_round(TERM, ROUND + 1, 0);
    assert_true(has_voted());
}

static void a_promise_outlasts_the_setting_and_the_process(void **state)
{
    (void)state;
    promise();
    rig.has_leader_leases = false;
    replica_rig_wait(&rig, 1);
    restart();
    restart();
    (void)confirm_round(TERM, ROUND - 1, 0);
    assert_votes_after_the_promise();
}

static void a_restart_does_not_wait_once_leases_are_off(void **state)
{
    (void)state;
    promise();
    rig.has_leader_leases = false;
    replica_rig_wait(&rig, KV_PROMISE_MS);
    restart();
    request_vote();
    assert_true(has_voted());
}

static void a_node_promises_only_after_its_mark_is_synced(void **state)
{
    (void)state;
    rig.has_leader_leases = false;
    follow();
    assert_false(confirm_round(TERM, ROUND, SOME_TIME_MS));
    rig.has_leader_leases = true;
    kv_replica_turn(rig.replica);
    assert_false(confirm_round(TERM, ROUND, SOME_TIME_MS));
    fake_disk_fail_syncs(rig.disk, EIO);
    replica_rig_settle(&rig);
    assert_false(confirm_round(TERM, ROUND, SOME_TIME_MS));
    fake_disk_fail_syncs(rig.disk, 0);
    rig.now_ns += 10000ULL * MS;
    promise();
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, close_healthy_replica)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_lease_needs_a_majority_and_then_no_message),
        CASE(an_answer_without_a_promise_or_of_the_future_is_no_grant),
        CASE(a_lease_counts_from_the_request),
        CASE(a_lease_expires_while_the_host_is_suspended),
        CASE(an_idle_leader_renews_its_lease),
        CASE(released_promises_never_count_again),
        CASE(a_transfer_releases_and_a_failed_one_asks_again),
        CASE(the_promise_of_a_removed_voter_does_not_count),
        CASE(a_lease_ends_with_its_term),
        CASE(a_new_leader_has_no_lease_before_it_has_applied_its_log),
        CASE(a_vote_waits_for_the_end_of_the_promise),
        CASE(an_old_request_for_a_vote_is_dropped),
        CASE(an_early_election_waits_and_a_candidate_promises_nothing),
        CASE(a_transfer_waits_for_a_later_round_that_releases),
        CASE(a_promise_outlasts_the_setting_and_the_process),
        CASE(a_restart_does_not_wait_once_leases_are_off),
        CASE(a_node_promises_only_after_its_mark_is_synced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
