/* A member that is behind gets the log in large strides, and confirms them as such. The test plays
 * the peers of node 1. */
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define APPEND_RESULT KV__PEER_MESSAGE__BODY_APPEND_ENTRIES_RESULT
#define APPEND KV__PEER_MESSAGE__BODY_APPEND_ENTRIES

static int set_up_with_large_segments(void **state)
{
    (void)state;
    replica_rig_init(&rig, 3);
    rig.wal_segment_bytes = 4 * KV_APPEND_BYTES_MAX;
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    return 0;
}

/* Proposes and commits entries that peer 2 has; the index of the last one. */
static raft_index commit(unsigned n, size_t size)
{
    for (unsigned i = 0; i < n; i++) {
        void *data = raft_malloc(size);
        uint64_t index;
        uint64_t term;

        memset(data, 'x', size);
        assert_int_equal(kv_replica_propose(rig.replica, data, size, &index, &term), 0);
        kv_replica_turn(rig.replica);
        replica_rig_settle(&rig);
        replica_rig_answer_append(&rig, 2, 0, index);
        replica_rig_forget(&rig);
    }
    return raft_last_index(&rig.replica->raft);
}

/* Entries sent to peer 3, which must follow index `from` without a hole. */
static unsigned sent_after(raft_index from)
{
    unsigned n = 0;

    for (size_t i = 0; i < rig.n_sent; i++) {
        const Kv__PeerMessage *message = rig.sent[i].message;

        if (rig.sent[i].to_id == 3 && message->body_case == APPEND) {
            assert_int_equal(message->append_entries->prev_log_index, from + n);
            assert_in_range(message->append_entries->n_entries, 1, KV_APPEND_ENTRIES_MAX);
            n += (unsigned)message->append_entries->n_entries;
        }
    }
    return n;
}

static size_t n_messages_with_entries(void)
{
    size_t n = 0;

    for (size_t i = 0; i < rig.n_sent; i++) {
        const Kv__PeerMessage *message = rig.sent[i].message;

        n += message->body_case == APPEND && message->append_entries->n_entries > 0;
    }
    return n;
}

static void lead_current_peers(void)
{
    replica_rig_lead(&rig);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_answer_append(&rig, 3, 0, raft_last_index(&rig.replica->raft));
    replica_rig_settle(&rig);
}

static void a_turn_copies_a_large_entry_once(void **state)
{
    const size_t size = KV_APPEND_BYTES_MAX + 1;
    uint64_t index, term;

    (void)state;
    lead_current_peers();
    replica_rig_forget(&rig);
    assert_int_equal(kv_replica_propose(rig.replica, raft_calloc(1, size), size, &index, &term), 0);
    assert_false(kv_replica_can_propose(rig.replica, size));
    assert_true(kv_replica_can_propose(rig.replica, 1));
    for (size_t n = 0; n <= 2; n++) {
        assert_true(kv_replica_turn(rig.replica));
        assert_int_equal(n_messages_with_entries(), n);
    }
    assert_true(kv_replica_can_propose(rig.replica, size));
}

static void a_laggard_gets_a_window_of_entries_at_once(void **state)
{
    raft_index first;

    (void)state;
    replica_rig_lead(&rig);
    first = raft_last_index(&rig.replica->raft);
    replica_rig_answer_append(&rig, 2, 0, first);
    assert_true(commit(2 * KV_WINDOW_ENTRIES_MAX, 8) > first);
    replica_rig_answer_append(&rig, 3, 0, first);
    replica_rig_settle(&rig);
    assert_int_equal(sent_after(first), KV_WINDOW_ENTRIES_MAX);
    /* What it confirms makes room for as much. */
    replica_rig_forget(&rig);
    replica_rig_answer_append(&rig, 3, 0, first + 100);
    replica_rig_settle(&rig);
    assert_int_equal(sent_after(first + KV_WINDOW_ENTRIES_MAX), 100);
}

static void peers_get_heartbeats_while_a_large_entry_waits(void **state)
{
    const size_t size = KV_APPEND_BYTES_MAX + 1;
    uint64_t index, term;

    (void)state;
    lead_current_peers();
    rig.is_preparing = true;
    assert_int_equal(kv_replica_propose(rig.replica, raft_calloc(1, size), size, &index, &term), 0);
    for (int i = 0; i < 3; i++) {
        replica_rig_forget(&rig);
        rig.now_ns += rig.replica->options.heartbeat_ms * UINT64_C(1000000);
        assert_true(kv_replica_turn(rig.replica));
        assert_true(kv_replica_turn(rig.replica));
        assert_int_equal(rig.n_sent, 2);
        for (uint64_t id = 2; id <= 3; id++) {
            const Kv__AppendEntries *append =
                replica_rig_sent(&rig, id, KV__PEER_MESSAGE__BODY_APPEND_ENTRIES)->append_entries;

            assert_int_equal(append->n_entries, 0);
            assert_int_equal(append->prev_log_index, index - 1);
        }
    }
    rig.is_preparing = false;
    assert_true(kv_replica_turn(rig.replica));
    assert_true(kv_replica_turn(rig.replica));
    assert_int_equal(n_messages_with_entries(), 2);
}

static void large_entries_fill_the_window_sooner(void **state)
{
    const size_t size = 256 * 1024;
    raft_index first;
    unsigned n;

    (void)state;
    replica_rig_lead(&rig);
    first = raft_last_index(&rig.replica->raft);
    replica_rig_answer_append(&rig, 2, 0, first);
    commit(64, size);
    replica_rig_answer_append(&rig, 3, 0, first);
    replica_rig_settle(&rig);
    n = sent_after(first);
    assert_in_range(n, KV_WINDOW_BYTES_MAX / size / 2, KV_WINDOW_BYTES_MAX / size);
}

/* Each proposal makes the core send it something: all of that would be answered. */
static void a_full_window_is_left_alone(void **state)
{
    raft_index first;

    (void)state;
    replica_rig_lead(&rig);
    first = raft_last_index(&rig.replica->raft);
    replica_rig_answer_append(&rig, 2, 0, first);
    commit(2 * KV_WINDOW_ENTRIES_MAX, 8);
    replica_rig_answer_append(&rig, 3, 0, first);
    replica_rig_settle(&rig);
    replica_rig_forget(&rig);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(replica_rig_propose(&rig), 0);
    }
    assert_non_null(replica_rig_sent(&rig, 2, APPEND));
    assert_null(replica_rig_sent(&rig, 3, APPEND));
    /* But for its heartbeats. */
    replica_rig_wait(&rig, 100);
    assert_non_null(replica_rig_sent(&rig, 3, APPEND));
}

/* Peer 3 confirms the first entries, gets a window of the next ones, and falls silent. */
static raft_index fall_silent(void)
{
    raft_index first;

    replica_rig_lead(&rig);
    first = raft_last_index(&rig.replica->raft);
    replica_rig_answer_append(&rig, 2, 0, first);
    commit(2 * KV_WINDOW_ENTRIES_MAX, 8);
    replica_rig_answer_append(&rig, 3, 0, first);
    replica_rig_settle(&rig);
    assert_int_equal(sent_after(first), KV_WINDOW_ENTRIES_MAX);
    return first;
}

/* Returns what peer 3 gets at the next heartbeat. */
static const Kv__AppendEntries *next_heartbeat(void)
{
    replica_rig_forget(&rig);
    replica_rig_wait(&rig, rig.replica->options.heartbeat_ms);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_settle(&rig);
    assert_non_null(replica_rig_sent(&rig, 3, APPEND));
    return replica_rig_sent(&rig, 3, APPEND)->append_entries;
}

/* Returns the index that the heartbeats ask about, once the core probes. */
static raft_index expect_only_heartbeats(void)
{
    raft_index prev = 0;

    for (int i = 0; i < 10; i++) {
        const Kv__AppendEntries *append = next_heartbeat();

        assert_int_equal(append->n_entries, 0);
        assert_int_equal(append->prev_log_term, raft_current_term(&rig.replica->raft));
        prev = append->prev_log_index;
    }
    return prev;
}

static void entries_on_their_way_are_not_sent_again(void **state)
{
    const raft_index first = fall_silent();

    (void)state;
    assert_int_equal(expect_only_heartbeats(), first + KV_INFLIGHT_ENTRIES_MAX);
    /* The core now sends a whole window. Only its end is new. */
    replica_rig_forget(&rig);
    replica_rig_answer_append(&rig, 3, 0, first + 100);
    replica_rig_settle(&rig);
    assert_int_equal(sent_after(first + KV_WINDOW_ENTRIES_MAX), 100);
}

static void rejected_entries_are_sent_again(void **state)
{
    const raft_index first = fall_silent();

    (void)state;
    replica_rig_answer_append(&rig, 3, expect_only_heartbeats(), first);
    next_heartbeat();
    assert_int_equal(sent_after(first), KV_INFLIGHT_ENTRIES_MAX);
    expect_only_heartbeats();
}

static void entries_of_a_lost_connection_are_sent_again(void **state)
{
    const raft_index first = fall_silent();

    (void)state;
    expect_only_heartbeats();
    kv_replica_on_disconnected(rig.replica, 3, false);
    kv_replica_on_connected(rig.replica, 3);
    next_heartbeat();
    assert_int_equal(sent_after(first), KV_INFLIGHT_ENTRIES_MAX);
}

/* Follower: a message of `n` entries after `prev`, of which the cluster has committed `committed`.
 */
static void receive(raft_index prev, unsigned n, raft_index committed)
{
    const struct raft_append_entries append = {
        .term = 2,
        .prev_log_index = prev,
        .prev_log_term = prev == 1 ? 1 : 2,
        .leader_commit = committed,
    };
    struct kv_wal_entry entries[KV_APPEND_ENTRIES_MAX];

    for (unsigned i = 0; i < n; i++) {
        entries[i] = (struct kv_wal_entry){2, RAFT_COMMAND, kv_slice_of("command", 7)};
    }
    replica_rig_append(&rig, 2, &append, entries, n);
}

static unsigned n_acknowledgements(void)
{
    unsigned n = 0;

    for (size_t i = 0; i < rig.n_sent; i++) {
        n += rig.sent[i].message->body_case == APPEND_RESULT;
    }
    return n;
}

static void committed_entries_are_confirmed_together(void **state)
{
    (void)state;
    receive(1, 1, 1000); /* is written alone, the others together after it */
    replica_rig_forget(&rig);
    for (unsigned i = 0; i < 10; i++) {
        receive(2 + 5 * i, 5, 1000);
    }
    replica_rig_settle(&rig);
    assert_int_equal(n_acknowledgements(), 2);
    assert_int_equal(
        replica_rig_sent(&rig, 2, APPEND_RESULT)->append_entries_result->last_log_index, 52);
}

/* The commit of each may wait for this node alone. */
static void other_entries_are_confirmed_one_by_one(void **state)
{
    (void)state;
    receive(1, 1, 1);
    replica_rig_forget(&rig);
    for (unsigned i = 0; i < 10; i++) {
        receive(2 + 5 * i, 5, 1);
    }
    replica_rig_settle(&rig);
    assert_int_equal(n_acknowledgements(), 11);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_follower, close_healthy_replica)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_turn_copies_a_large_entry_once, set_up_with_large_segments, close_healthy_replica),
        CASE(a_laggard_gets_a_window_of_entries_at_once),
        cmocka_unit_test_setup_teardown(peers_get_heartbeats_while_a_large_entry_waits,
                                        set_up_with_large_segments,
                                        close_healthy_replica),
        CASE(large_entries_fill_the_window_sooner),
        CASE(a_full_window_is_left_alone),
        CASE(entries_on_their_way_are_not_sent_again),
        CASE(rejected_entries_are_sent_again),
        CASE(entries_of_a_lost_connection_are_sent_again),
        CASE(committed_entries_are_confirmed_together),
        CASE(other_entries_are_confirmed_one_by_one),
    };
#undef CASE

    return cmocka_run_group_tests(tests, NULL, NULL);
}
