/* Entries for a peer that the last commit did not need gather for a short time (raft/outbox.h). The
 * test plays the peers of node 1. Peer 3 is the spare one. */
#include "tests/support/c/raft/replica_fixture.h"

#define APPEND KV__PEER_MESSAGE__BODY_APPEND_ENTRIES

static raft_index last_index(void)
{
    return raft_last_index(&rig.replica->raft);
}

static void propose(size_t size)
{
    uint64_t index, term;

    replica_rig_forget(&rig);
    assert_int_equal(kv_replica_propose(rig.replica, raft_calloc(1, size), size, &index, &term), 0);
    kv_replica_turn(rig.replica);
    replica_rig_settle(&rig);
}

/* Returns the entries that the peer has got since the last proposal began. */
static size_t sent_to(uint64_t id)
{
    size_t n = 0;

    for (size_t i = 0; i < rig.n_sent; i++) {
        if (rig.sent[i].to_id == id && rig.sent[i].message->body_case == APPEND) {
            n += rig.sent[i].message->append_entries->n_entries;
        }
    }
    return n;
}

static void confirm(uint64_t id)
{
    replica_rig_answer_append(&rig, id, 0, last_index());
}

static int setup(void **state)
{
    (void)state;
    replica_rig_init(&rig, 3);
    rig.wal_segment_bytes = KV_MIB;
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    replica_rig_lead(&rig);
    confirm(2);
    confirm(3);
    replica_rig_settle(&rig);
    propose(8);
    assert_int_equal(sent_to(3), 1);
    confirm(2);
    confirm(3);
    return 0;
}

static void entries_gather_until_their_time(void **state)
{
    const Kv__AppendEntries *append;

    (void)state;
    for (int i = 0; i < 3; i++) {
        propose(8);
        assert_int_equal(sent_to(2), 1);
        assert_int_equal(sent_to(3), 0);
        confirm(2);
    }
    assert_true(kv_replica_deadline_ms(rig.replica) <= rig.now_ns / 1000000 + KV_GATHER_MS);
    replica_rig_wait(&rig, KV_GATHER_MS);
    kv_replica_turn(rig.replica);
    append = replica_rig_sent(&rig, 3, APPEND)->append_entries;
    assert_int_equal(append->n_entries, 3);
    assert_int_equal(append->prev_log_index, last_index() - 3);
}

static void the_first_entry_after_a_pause_goes_at_once(void **state)
{
    (void)state;
    replica_rig_wait(&rig, KV_GATHER_MS);
    propose(8);
    assert_int_equal(sent_to(3), 1);
}

static void many_entries_go_before_their_time(void **state)
{
    (void)state;
    for (unsigned i = 1; i <= KV_GATHERED_ENTRIES_MAX; i++) {
        propose(8);
        assert_int_equal(sent_to(3), i == KV_GATHERED_ENTRIES_MAX ? i : 0);
        confirm(2);
    }
}

static void large_entries_go_before_their_time(void **state)
{
    (void)state;
    propose(KV_GATHERED_BYTES_MAX - 1);
    assert_int_equal(sent_to(3), 0);
    confirm(2);
    propose(1);
    assert_int_equal(sent_to(3), 2);
}

static void a_spare_peer_takes_the_place_of_a_silent_one(void **state)
{
    (void)state;
    propose(8);
    replica_rig_wait(&rig, KV_GATHER_MS);
    kv_replica_turn(rig.replica);
    assert_int_equal(sent_to(3), 1);
    confirm(3);
    assert_int_equal(raft_commit_index(&rig.replica->raft), last_index());
    propose(8);
    assert_int_equal(sent_to(3), 1);
}

static void no_peer_is_spare_while_the_leaders_disk_is_the_slowest(void **state)
{
    (void)state;
    replica_rig_wait(&rig, KV_GATHER_MS);
    assert_int_equal(replica_rig_propose(&rig), 0);
    confirm(2);
    confirm(3);
    propose(8);
    assert_int_equal(sent_to(2), 1);
    assert_int_equal(sent_to(3), 1);
}

static void no_peer_is_spare_on_a_slow_network(void **state)
{
    const raft_index first = last_index() + 1;

    (void)state;
    for (unsigned i = 0; i <= KV_NEAR_ENTRIES_MAX + 1; i++) {
        propose(8);
    }
    assert_int_equal(sent_to(3), 0);
    replica_rig_answer_append(&rig, 2, 0, first);
    assert_int_equal(sent_to(3), KV_NEAR_ENTRIES_MAX + 2);
}

static void a_read_at_the_peer_ends_the_gathering(void **state)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__ReadIndex request = KV__READ_INDEX__INIT;

    (void)state;
    propose(8);
    confirm(2);
    message.body_case = KV__PEER_MESSAGE__BODY_READ_INDEX;
    message.read_index = &request;
    replica_rig_receive_other(&rig, 3, &message, (struct kv_slice){0});
    kv_replica_turn(rig.replica);
    assert_int_equal(sent_to(3), 1);
    propose(8);
    assert_int_equal(sent_to(3), 1);
}

static void a_transfer_ends_the_gathering(void **state)
{
    (void)state;
    propose(8);
    confirm(2);
    assert_int_equal(kv_replica_transfer(rig.replica, 3), 0);
    kv_replica_turn(rig.replica);
    assert_int_equal(sent_to(3), 1);
}

/* Node 1 follows node 2, whose process ends. Node 3 lacks the last entry. */
static void a_candidate_that_cannot_win_starts_the_early_election(void **state)
{
    const struct kv_wal_entry entry = {2, RAFT_BARRIER, {(const uint8_t[8]){0}, 8}};
    const struct raft_append_entries append = {.term = 2, .prev_log_index = 1, .prev_log_term = 1};
    const struct raft_message request = {.type = RAFT_REQUEST_VOTE,
                                         .request_vote = {.term = 3,
                                                          .candidate_id = 3,
                                                          .last_log_index = 1,
                                                          .last_log_term = 1,
                                                          .pre_vote = true}};

    (void)state;
    replica_rig_wait(&rig, 1);
    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
    replica_rig_receive(&rig, 3, &request);
    assert_true(raft_timeout(&rig.replica->raft) > rig.now_ns / 1000000 + 100);
    rig.handler.disconnected(rig.handler.arg, 2, true);
    assert_true(raft_timeout(&rig.replica->raft) > rig.now_ns / 1000000);
    replica_rig_receive(&rig, 3, &request);
    assert_int_equal(raft_timeout(&rig.replica->raft), rig.now_ns / 1000000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, close_healthy_replica)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(entries_gather_until_their_time),
        TEST(the_first_entry_after_a_pause_goes_at_once),
        TEST(many_entries_go_before_their_time),
        TEST(large_entries_go_before_their_time),
        TEST(a_spare_peer_takes_the_place_of_a_silent_one),
        TEST(no_peer_is_spare_while_the_leaders_disk_is_the_slowest),
        TEST(no_peer_is_spare_on_a_slow_network),
        TEST(a_read_at_the_peer_ends_the_gathering),
        TEST(a_transfer_ends_the_gathering),
        cmocka_unit_test_setup_teardown(a_candidate_that_cannot_win_starts_the_early_election,
                                        open_follower,
                                        close_healthy_replica),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
