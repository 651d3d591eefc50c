/* A node that joins or was removed: what its directory says, and what members answer to it. */
#include "raft/members/joining.h"

#include "tests/support/c/raft/replica_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { NUMBER = 4711, NAME_ID = 77 };

static struct fake_disk *disk;
static struct kv_error error;

static int set_up(void **state)
{
    (void)state;
    disk = fake_disk_new(1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fake_disk_free(disk);
    return 0;
}

/* ---------------------------------------------------------------- directories */

static void a_directory_keeps_its_number(void **state)
{
    uint64_t nonce;

    (void)state;
    assert_int_equal(kv_joining_check(fake_disk_ops(disk), 3, &error), KV_WRONG_NODE);
    assert_int_equal(kv_joining_nonce(fake_disk_ops(disk), NUMBER, &nonce, &error), 0);
    assert_int_equal(nonce, NUMBER);
    fake_disk_crash(disk);
    assert_int_equal(kv_joining_nonce(fake_disk_ops(disk), 1, &nonce, &error), 0);
    assert_int_equal(nonce, NUMBER);
    assert_int_equal(kv_joining_check(fake_disk_ops(disk), 3, &error), 0);
}

static void a_number_that_cannot_be_read_is_no_other_one(void **state)
{
    uint64_t nonce = 0;

    (void)state;
    assert_int_equal(kv_joining_nonce(fake_disk_ops(disk), NUMBER, &nonce, &error), 0);
    fake_disk_fail_reads(disk, EIO);
    assert_int_equal(kv_joining_nonce(fake_disk_ops(disk), 1, &nonce, &error), KV_IO);
    assert_non_null(strstr(error.message, "cannot read disk/joining"));
    fake_disk_fail_reads(disk, 0);
    fake_disk_flip(disk, "joining", 3, 1);
    assert_int_equal(kv_joining_nonce(fake_disk_ops(disk), 1, &nonce, &error), KV_CORRUPT);
    assert_non_null(strstr(error.message, "start the node with an empty directory"));
    assert_int_equal(nonce, NUMBER);
}

static void a_removed_node_stays_removed(void **state)
{
    (void)state;
    assert_int_equal(kv_joining_check_removed(fake_disk_ops(disk), 3, &error), 0);
    assert_int_equal(kv_joining_note_removed(fake_disk_ops(disk), " on 2027-03-01", &error), 0);
    fake_disk_crash(disk);
    assert_int_equal(kv_joining_check_removed(fake_disk_ops(disk), 3, &error), KV_WRONG_NODE);
    assert_string_equal(
        error.message,
        "node 3 was removed on 2027-03-01; start it with an empty directory and --join");
    /* Whatever the file says. */
    fake_disk_fail_reads(disk, EIO);
    assert_int_equal(kv_joining_check_removed(fake_disk_ops(disk), 3, &error), KV_WRONG_NODE);
    assert_string_equal(error.message,
                        "node 3 was removed; start it with an empty directory and --join");
}

/* ---------------------------------------------------------------- what members answer */

static struct kv_net_join_answer ask(const char *address, uint64_t name_id)
{
    const struct kv_net_join join = {
        .nonce = NUMBER, .name_id = name_id, .machine_version = 5, .peer_address = address};
    struct kv_net_join_answer answer = {0};

    rig.handler.join(rig.handler.arg, &join, &answer);
    return answer;
}

/* All that the replica has is stored by a majority. */
static void commit_all(void)
{
    replica_rig_settle(&rig);
    replica_rig_answer_append(&rig, 2, 0, raft_last_index(&rig.replica->raft));
    replica_rig_settle(&rig);
}

static void a_follower_names_the_leader(void **state)
{
    const struct raft_append_entries heartbeat = {
        .term = 5, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 1};
    struct kv_net_join_answer answer;

    (void)state;
    answer = ask("node4:4701", NAME_ID);
    assert_string_equal(answer.reason.message, "the cluster has no leader now");
    assert_true(answer.status == 0 && answer.node_id == 0 && answer.leader_address[0] == '\0');
    replica_rig_append(&rig, 2, &heartbeat, NULL, 0);
    answer = ask("node4:4701", NAME_ID);
    assert_string_equal(answer.leader_address, "node2:4701");
    assert_int_equal(answer.status, 0);
    answer = ask("node4:4701", NAME_ID + 1);
    assert_int_equal(answer.status, KV_INVALID);
    assert_non_null(strstr(answer.reason.message, "give it --cluster test"));
}

static void a_leader_adds_the_node_once(void **state)
{
    (void)state;
    replica_rig_lead(&rig);
    assert_int_equal(replica_rig_propose(&rig), 0);
    commit_all();
    assert_int_equal(ask("node4:4701", NAME_ID).node_id, 0);
    assert_int_equal(kv_replica_members(rig.replica)->n, 4);
    /* Not before it is committed. */
    assert_int_equal(ask("node4:4701", NAME_ID).node_id, 0);
    commit_all();
    assert_int_equal(ask("node4:4701", NAME_ID).node_id, 4);
    assert_int_equal(kv_replica_members(rig.replica)->n, 4);
    /* It has started again elsewhere. */
    assert_int_equal(ask("moved4:4701", NAME_ID).node_id, 0);
    commit_all();
    assert_int_equal(ask("moved4:4701", NAME_ID).node_id, 4);
    /* Another node says why it cannot. */
    assert_int_equal(ask("node4", NAME_ID).status, KV_INVALID);
    kv_replica_end(rig.replica);
    assert_int_equal(ask("moved4:4701", NAME_ID).node_id, 0);
}

static void a_removed_node_ends(void **state)
{
    (void)state;
    /* It ends although it cannot note why: the next start hears it again. */
    for (int fails = 1; fails >= 0; fails--) {
        rig.n_fatal = 0;
        fake_disk_fail_writes(rig.disk, fails ? EIO : 0);
        rig.handler.removed(rig.handler.arg, 2);
        rig.handler.removed(rig.handler.arg, 3);
        assert_int_equal(rig.n_fatal, 1);
        assert_int_equal(rig.error.status, KV_NOT_MEMBER);
        assert_string_equal(rig.error.message,
                            "node 1 was removed from the cluster, as node 2 says: it serves no "
                            "more");
        fake_disk_fail_writes(rig.disk, 0);
        replica_rig_kill(&rig);
        assert_int_equal(replica_rig_open(&rig), fails ? 0 : KV_WRONG_NODE);
    }
    assert_non_null(strstr(rig.error.message, "node 1 was removed on 2027-03-01; start it"));
}

static void only_the_leader_changes_members(void **state)
{
    const struct kv_member_wish wish = {.kind = KV_WISH_REMOVE, .id = 3, .yes = true};

    (void)state;
    assert_int_equal(kv_replica_wish(rig.replica, &wish, &error), KV_STEP_REFUSED);
    assert_int_equal(error.status, KV_NOT_LEADER);
    assert_int_equal(kv_replica_change(rig.replica, kv_replica_members(rig.replica)),
                     KV_NOT_LEADER);
    replica_rig_lead(&rig);
    assert_int_equal(replica_rig_propose(&rig), 0);
    commit_all();
    assert_int_equal(kv_replica_wish(rig.replica, &wish, &error), KV_STEP_WAIT);
    assert_int_equal(kv_replica_members(rig.replica)->n, 2);
    /* Another operator's wish waits until the first is fulfilled. */
    assert_int_equal(kv_replica_wish(rig.replica,
                                     &(struct kv_member_wish){.kind = KV_WISH_REMOVE, .id = 2},
                                     &error),
                     KV_STEP_WAIT);
    assert_int_equal(kv_replica_members(rig.replica)->n, 2);
    commit_all();
    assert_int_equal(kv_replica_wish(rig.replica, &wish, &error), KV_STEP_NONE);
}

int main(void)
{
#define DIRECTORY(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define REPLICA(name) cmocka_unit_test_setup_teardown(name, open_follower, close_replica)
    const struct CMUnitTest tests[] = {
        DIRECTORY(a_directory_keeps_its_number),
        DIRECTORY(a_number_that_cannot_be_read_is_no_other_one),
        DIRECTORY(a_removed_node_stays_removed),
        REPLICA(a_follower_names_the_leader),
        REPLICA(a_leader_adds_the_node_once),
        REPLICA(a_removed_node_ends),
        REPLICA(only_the_leader_changes_members),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
