/* How a replica finds the other members when its log does not say where they are. */
#include "tests/support/c/raft/replica_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { TERM = 5, SECOND_MS = 1000, PATIENCE_S = 30 };

/* Node 1 of three; the others do not answer. */
static int set_up(void **state)
{
    (void)open_follower(state);
    for (uint64_t id = 2; id <= 3; id++) {
        rig.handler.disconnected(rig.handler.arg, id, true);
    }
    return 0;
}

/* Of the replica's cluster. */
static struct kv_net_identity identity(void)
{
    struct kv_net_identity said;

    rig.handler.identity(rig.handler.arg, &said);
    return (struct kv_net_identity){.cluster_id = said.cluster_id, .has_begun = true};
}

static void meet(uint64_t id, const char *address)
{
    const struct kv_net_identity theirs = identity();

    rig.handler.met(rig.handler.arg, id, address, &theirs);
    kv_replica_turn(rig.replica);
}

static enum kv_net_verdict hear_leader(uint64_t from_id, uint64_t leader_id, const char *address)
{
    struct kv_net_identity theirs = identity();
    struct kv_error reason;
    enum kv_net_verdict verdict;

    theirs.leader_id = leader_id;
    (void)snprintf(theirs.leader_address, sizeof theirs.leader_address, "%s", address);
    verdict = rig.handler.judge(rig.handler.arg, from_id, &theirs, true, &reason);
    kv_replica_turn(rig.replica);
    return verdict;
}

/* Node 2 leads, and the log has the members: node 3 at another address than the options. */
static void change_members(void)
{
    struct kv_members members = {.last_id = 3};
    struct raft_append_entries append = {
        .term = TERM, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 2, .n_entries = 1};
    struct kv_wal_entry entry = {TERM, RAFT_CHANGE, {0}};
    struct raft_buffer data;

    for (uint64_t id = 1; id <= 3; id++) {
        struct kv_raft_member *member = &members.list[members.n++];

        *member = (struct kv_raft_member){.id = id, .is_voter = true};
        (void)snprintf(member->address, sizeof member->address, "logged%d:4701", (int)id);
    }
    assert_int_equal(kv_members_encode(&members, &data), 0);
    entry.data = kv_slice_of(data.base, data.len);
    replica_rig_append(&rig, 2, &append, &entry, 1);
    raft_free(data.base);
    replica_rig_settle(&rig);
    kv_replica_turn(rig.replica);
}

static void a_newer_node_at_an_old_address_is_heard(void **state)
{
    struct kv_net_identity other = identity();

    (void)state;
    other.cluster_id += 2;
    rig.handler.met(rig.handler.arg, 5, "node2:4701", &other);
    other.cluster_id = 0; /* it is being founded */
    rig.handler.met(rig.handler.arg, 5, "node2:4701", &other);
    assert_null(replica_rig_dials(&rig, 5));
    meet(5, "node2:4701");
    assert_string_equal(replica_rig_dials(&rig, 5), "node2:4701");
    /* Each of a cluster that was never changed may have addresses of its own. */
    meet(3, "node2:4701");
    assert_string_equal(replica_rig_dials(&rig, 3), "node3:4701");
    meet(1, "node2:4701");
    assert_null(replica_rig_dials(&rig, 1));
}

static void a_member_is_found_where_another_one_was(void **state)
{
    (void)state;
    change_members();
    assert_string_equal(replica_rig_dials(&rig, 3), "logged3:4701");
    meet(3, "logged2:4701");
    assert_string_equal(replica_rig_dials(&rig, 3), "logged2:4701");
    /* It may have been a relay: the log is asked again. */
    for (int i = 0; i < 6; i++) {
        replica_rig_wait(&rig, SECOND_MS);
    }
    assert_string_equal(replica_rig_dials(&rig, 3), "node3:4701");
    for (int i = 0; i < 6; i++) {
        replica_rig_wait(&rig, SECOND_MS);
    }
    assert_string_equal(replica_rig_dials(&rig, 3), "logged3:4701");
}

static void whoever_answers_tells_who_leads(void **state)
{
    (void)state;
    /* It knows no more than this node. */
    assert_int_equal(hear_leader(2, 3, "other3:4701"), KV_NET_ACCEPT);
    assert_string_equal(replica_rig_dials(&rig, 3), "node3:4701");
    assert_int_equal(hear_leader(2, 6, "node6:4701"), KV_NET_ACCEPT);
    assert_string_equal(replica_rig_dials(&rig, 6), "node6:4701");
    /* One that is newer than this log does. */
    assert_int_equal(hear_leader(6, 3, "moved3:4701"), KV_NET_ACCEPT);
    assert_string_equal(replica_rig_dials(&rig, 3), "moved3:4701");
}

static void without_a_leader_people_hear_whom_it_waits_for(void **state)
{
    struct kv_replica_status status;

    (void)state;
    /* While the process is paused nobody else is silent. */
    replica_rig_wait(&rig, 3600 * SECOND_MS);
    for (int i = 1; i < PATIENCE_S; i++) {
        kv_replica_status(rig.replica, &status);
        assert_string_equal(status.waits_for, "");
        replica_rig_wait(&rig, SECOND_MS);
    }
    replica_rig_settle(&rig);
    kv_replica_status(rig.replica, &status);
    assert_string_equal(status.waits_for,
                        "node 2 (node2:4701), node 3 (node3:4701); if they were replaced, start "
                        "this node with --join HOST:PORT of a present member; if they moved, put "
                        "their addresses in members or join");
    change_members();
    replica_rig_wait(&rig, SECOND_MS);
    kv_replica_status(rig.replica, &status);
    assert_string_equal(status.waits_for, "");
}

static void only_some_are_named(void **state)
{
    struct kv_replica_status status;

    (void)state;
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 5);
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    for (uint64_t id = 2; id <= 5; id++) {
        rig.handler.disconnected(rig.handler.arg, id, true);
    }
    for (int i = 0; i <= PATIENCE_S; i++) {
        replica_rig_wait(&rig, SECOND_MS);
    }
    replica_rig_settle(&rig);
    kv_replica_status(rig.replica, &status);
    assert_non_null(strstr(status.waits_for, "node 3 (node3:4701) and 2 more; if they were"));
}

/* It got nothing before it ended, and was told at the start where members are. */
static void a_node_without_data_asks_the_seeds(void **state)
{
    const uint64_t cluster_id = identity().cluster_id;

    (void)state;
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 1);
    rig.joined_cluster_id = cluster_id;
    for (int i = 0; i < 2; i++) {
        rig.seeds = i == 0 ? NULL : "a:4701, b:4701";
        replica_rig_start(&rig);
        replica_rig_settle(&rig);
        if (i == 0) {
            assert_int_equal(rig.n_links, 0);
            replica_rig_kill(&rig);
        }
    }
    assert_int_equal(rig.n_links, 2);
    assert_string_equal(replica_rig_dials(&rig, 0), "a:4701");
    meet(4, "b:4701");
    assert_string_equal(replica_rig_dials(&rig, 4), "b:4701");
    assert_int_equal(hear_leader(4, 2, "c:4701"), KV_NET_ACCEPT);
    assert_string_equal(replica_rig_dials(&rig, 2), "c:4701");
    replica_rig_wait(&rig, SECOND_MS);
    assert_int_equal(rig.n_links, 4);
}

static void seeds_are_forgotten_when_there_is_a_leader(void **state)
{
    (void)state;
    replica_rig_kill(&rig);
    rig.seeds = "a:4701,b:4701";
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    assert_non_null(replica_rig_dials(&rig, 0));
    change_members();
    replica_rig_wait(&rig, SECOND_MS);
    assert_null(replica_rig_dials(&rig, 0));
}

/* Does the node ask for votes within 50 ms after a peer has said whom it follows? */
static bool asks_early(uint64_t leader_id)
{
    rig.handler.connected(rig.handler.arg, 3);
    replica_rig_forget(&rig);
    assert_int_equal(hear_leader(3, leader_id, ""), KV_NET_ACCEPT);
    replica_rig_wait(&rig, 50);
    replica_rig_settle(&rig);
    return replica_rig_sent(&rig, 3, KV__PEER_MESSAGE__BODY_REQUEST_VOTE) != NULL;
}

static void a_restart_of_all_does_not_wait_for_the_election_timeout(void **state)
{
    (void)state;
    change_members();
    assert_false(asks_early(0)); /* it hears a leader */
    replica_rig_kill(&rig);
    replica_rig_start(&rig);
    replica_rig_settle(&rig);
    assert_false(asks_early(2));
    assert_true(asks_early(0));
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, close_replica)
    const struct CMUnitTest tests[] = {
        CASE(a_newer_node_at_an_old_address_is_heard),
        CASE(a_member_is_found_where_another_one_was),
        CASE(whoever_answers_tells_who_leads),
        CASE(without_a_leader_people_hear_whom_it_waits_for),
        CASE(only_some_are_named),
        CASE(a_restart_of_all_does_not_wait_for_the_election_timeout),
        CASE(a_node_without_data_asks_the_seeds),
        CASE(seeds_are_forgotten_when_there_is_a_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
