/* One replica while the members change: what it submits, whom it hears, and how it votes. */
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { TERM = 5, ELECTION_MS = 1000 };

/* Node 1 follows node 2. */
/* The members of the founding, without those whose bit is not in `kept`, a standby instead of the
 * voter `standby`. */
static struct kv_members members_of(unsigned kept, uint64_t standby)
{
    struct kv_members members = {.last_id = 3};

    for (uint64_t id = 1; id <= 3; id++) {
        struct kv_raft_member *member = &members.list[members.n];

        if (kept & 1u << id) {
            *member = (struct kv_raft_member){.id = id, .is_voter = id != standby};
            (void)snprintf(member->address, sizeof member->address, "node%d:4701", (int)id);
            members.n++;
        }
    }
    return members;
}

/* Node 2 leads the term, and sends what follows entry 1. */
static void receive(enum raft_entry_type type, struct kv_slice data, uint64_t commit)
{
    const struct kv_wal_entry entry = {TERM, (uint16_t)type, data};
    const struct raft_append_entries append = {.term = TERM,
                                               .prev_log_index = 1,
                                               .prev_log_term = 1,
                                               .leader_commit = commit,
                                               .n_entries = 1};

    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
}

static void receive_change(const struct kv_members *members, uint64_t commit)
{
    struct raft_buffer data;

    assert_int_equal(kv_members_encode(members, &data), 0);
    receive(RAFT_CHANGE, kv_slice_of(data.base, data.len), commit);
    raft_free(data.base);
}

static void commit_all(void)
{
    const uint64_t last = raft_last_index(&rig.replica->raft);

    for (uint64_t id = 2; id <= 3; id++) {
        replica_rig_answer_append(&rig, id, 0, last);
    }
    assert_int_equal(raft_commit_index(&rig.replica->raft), last);
}

static void guard_6_commits_an_entry_of_its_term_first(void **state)
{
    struct kv_members next = members_of(2 | 4, 0);
    uint64_t last;

    (void)state;
    receive(RAFT_COMMAND, kv_slice_str("command"), 2);
    replica_rig_lead(&rig);
    /* All is committed: the core has no reason for an entry of this term. */
    last = raft_last_index(&rig.replica->raft);
    assert_int_equal(last, 2);
    assert_int_equal(kv_replica_change(rig.replica, &next), KV_BUSY);
    assert_int_equal(raft_last_index(&rig.replica->raft), last + 1);
    assert_int_equal(kv_replica_change(rig.replica, &next), KV_BUSY);
    assert_int_equal(raft_last_index(&rig.replica->raft), last + 1);
    replica_rig_settle(&rig);
    commit_all();
    assert_int_equal(kv_replica_change(rig.replica, &next), 0);
    assert_int_equal(kv_replica_members(rig.replica)->n, 2);
    /* One at a time. */
    next = members_of(2, 0);
    assert_int_equal(kv_replica_change(rig.replica, &next), KV_BUSY);
}

static void guard_7_leaves_itself_to_another_leader(void **state)
{
    const struct kv_members next = members_of(4 | 8, 0);

    (void)state;
    replica_rig_lead(&rig);
    assert_int_equal(replica_rig_propose(&rig), 0);
    replica_rig_settle(&rig);
    commit_all();
    assert_int_equal(kv_replica_change(rig.replica, &next), KV_INVALID);
    assert_int_equal(kv_replica_members(rig.replica)->n, 3);
}

static void guard_8_begins_a_term_of_its_own(void **state)
{
    const struct kv_members alone = members_of(2, 0);

    (void)state;
    receive_change(&alone, 2);
    assert_int_equal(rig.replica->raft.current_term, TERM);
    /* The former leader may still be there, and lead this term. */
    for (int i = 0; i < 3; i++) {
        replica_rig_wait(&rig, ELECTION_MS);
    }
    assert_true(kv_replica_is_leader(rig.replica));
    assert_int_equal(rig.replica->raft.current_term, TERM + 1);
    replica_rig_settle(&rig);
}

/* Does it grant node 3 its vote? */
static bool votes_for_3(raft_term term)
{
    struct raft_message message = {.type = RAFT_REQUEST_VOTE, .server_id = 3};
    const Kv__PeerMessage *answer;

    message.request_vote = (struct raft_request_vote){
        .version = 2, .term = term, .candidate_id = 3, .last_log_index = 9, .last_log_term = TERM};
    replica_rig_forget(&rig);
    replica_rig_receive(&rig, 3, &message);
    replica_rig_settle(&rig);
    answer = replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_REQUEST_VOTE_RESULT);
    assert_non_null(answer);
    return answer->request_vote_result->vote_granted;
}

static void guards_15_and_16_let_a_standby_vote(void **state)
{
    const struct kv_members standby = members_of(2 | 4 | 8, 1);

    (void)state;
    receive_change(&standby, 2);
    assert_false(votes_for_3(TERM + 1)); /* it has a leader */
    replica_rig_wait(&rig, 2 * ELECTION_MS + 1);
    assert_true(votes_for_3(TERM + 1));
    /* The configuration that the core saw meanwhile is gone. */
    assert_int_equal(rig.replica->raft.configuration.n, 3);
    for (int i = 0; i < 5; i++) {
        replica_rig_wait(&rig, ELECTION_MS);
    }
    assert_int_equal(raft_state(&rig.replica->raft), RAFT_FOLLOWER);
}

static enum kv_net_verdict judge(uint64_t id, const char *address)
{
    struct kv_net_identity said;
    struct kv_error reason;

    rig.handler.identity(rig.handler.arg, &said);
    (void)snprintf(said.peer_address, sizeof said.peer_address, "%s", address);
    return rig.handler.judge(rig.handler.arg, id, &said, false, &reason);
}

static void guard_22_hears_newer_members_alone(void **state)
{
    const struct kv_members without_3 = members_of(2 | 4, 0);

    (void)state;
    /* Added while this node was away. */
    assert_int_equal(judge(4, ""), KV_NET_REFUSE);
    assert_int_equal(judge(4, "node4:4701"), KV_NET_ACCEPT);
    assert_non_null(kv_replica_peer(rig.replica, 4));
    /* Until the removal is committed it may be taken back. */
    receive_change(&without_3, 1);
    assert_int_equal(judge(3, "node3:4701"), KV_NET_ACCEPT);
    receive_change(&without_3, 2);
    kv_replica_turn(rig.replica);
    assert_null(kv_replica_peer(rig.replica, 3));
    assert_int_equal(judge(3, "node3:4701"), KV_NET_REMOVED);
    assert_int_equal(judge(4, "node4:4701"), KV_NET_ACCEPT);
    /* A stranger that does not come back is forgotten. */
    for (int i = 0; i < 12; i++) {
        replica_rig_wait(&rig, ELECTION_MS);
    }
    assert_null(kv_replica_peer(rig.replica, 4));
}

/* With fewer places, the other members of a large cluster could keep its leader out. */
static void strangers_have_places_for_a_whole_cluster(void **state)
{
    unsigned n = 0;

    (void)state;
    for (uint64_t id = 4; id < 200; id++) {
        n += judge(id, "stranger:4701") == KV_NET_ACCEPT;
    }
    assert_int_equal(n, KV_MEMBERS_MAX - 1);
}

static void a_change_that_is_taken_back_leaves_its_peers(void **state)
{
    const struct kv_members without_3 = members_of(2 | 4, 0);
    const struct kv_wal_entry entry = {TERM + 1, RAFT_COMMAND, kv_slice_str("command")};
    const struct raft_append_entries append = {.term = TERM + 1,
                                               .prev_log_index = 1,
                                               .prev_log_term = 1,
                                               .leader_commit = 1,
                                               .n_entries = 1};

    (void)state;
    receive_change(&without_3, 1);
    assert_int_equal(kv_replica_members(rig.replica)->n, 2);
    replica_rig_append(&rig, 3, &append, &entry, 1);
    replica_rig_settle(&rig);
    assert_int_equal(kv_replica_members(rig.replica)->n, 3);
    assert_non_null(kv_replica_peer(rig.replica, 3));
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_follower, close_replica)
    const struct CMUnitTest tests[] = {
        CASE(guard_6_commits_an_entry_of_its_term_first),
        CASE(guard_7_leaves_itself_to_another_leader),
        CASE(guard_8_begins_a_term_of_its_own),
        CASE(guards_15_and_16_let_a_standby_vote),
        CASE(guard_22_hears_newer_members_alone),
        CASE(strangers_have_places_for_a_whole_cluster),
        CASE(a_change_that_is_taken_back_leaves_its_peers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
