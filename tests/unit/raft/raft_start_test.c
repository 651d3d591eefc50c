/* What a replica refuses to start with, and says. */
#include "tests/support/c/raft/replica_fixture.h"
#include "tests/support/c/raft/wal_rig.h"

#include "raft/members/meta.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { CLUSTER_ID = 77, NODE_ID = 1, FILES_MAX = 16 };

/* A directory in which a node of three members has run and stored two commands. */
static int set_up(void **state)
{
    const struct raft_append_entries append = {.term = 2, .prev_log_index = 1, .prev_log_term = 1};
    const struct kv_wal_entry entry = {2, RAFT_COMMAND, kv_slice_of("command", 7)};

    (void)open_follower(state);
    replica_rig_append(&rig, 2, &append, &entry, 1);
    replica_rig_settle(&rig);
    replica_rig_kill(&rig);
    return 0;
}

static void expect_refusal(int status, const char *text)
{
    assert_int_equal(replica_rig_open(&rig), status);
    assert_null(rig.replica);
    if (!strstr(rig.error.message, text)) {
        fail_msg("\"%s\" does not say \"%s\"", rig.error.message, text);
    }
}

static void expect_start(void)
{
    assert_int_equal(replica_rig_open(&rig), 0);
    replica_rig_settle(&rig);
    assert_true(rig.replica->started);
    assert_int_equal(rig.n_fatal, 0);
}

static void members_that_cannot_be_are_refused(void **state)
{
    (void)state;
    rig.first_member = 2;
    expect_refusal(KV_INVALID, "node 1 is not among its members");
    rig.first_member = 1;
    expect_start();
}

/* The log says who the members are, whatever the options say after the founding. */
static void the_members_are_those_of_the_log(void **state)
{
    static const size_t configured[] = {2, 5, 0, 3};

    (void)state;
    for (size_t i = 0; i < sizeof configured / sizeof configured[0]; i++) {
        rig.n_members = configured[i];
        expect_start();
        assert_int_equal(kv_replica_members(rig.replica)->n, 3);
        assert_non_null(kv_replica_peer(rig.replica, 2));
        assert_non_null(kv_replica_peer(rig.replica, 3));
        replica_rig_kill(&rig);
    }
}

static void a_new_node_needs_members(void **state)
{
    struct replica_rig fresh;

    (void)state;
    replica_rig_init(&fresh, 0);
    assert_int_equal(replica_rig_open(&fresh), KV_INVALID);
    assert_string_equal(fresh.error.message, "a new node needs members, or --join");
    replica_rig_deinit(&fresh);
}

static void members_are_the_same_in_any_order(void **state)
{
    (void)state;
    rig.lists_backwards = true;
    expect_start();
}

static void remove_log(void)
{
    static char names[FILES_MAX][128];
    size_t n = fake_disk_list(rig.disk, "wal", names, FILES_MAX);

    assert_true(n > 0 && n < FILES_MAX);
    for (size_t i = 0; i < n; i++) {
        fake_disk_remove(rig.disk, names[i]);
    }
}

static void a_log_that_is_gone_is_missed(void **state)
{
    (void)state;
    remove_log();
    expect_refusal(KV_CORRUPT, "its log (wal/) is missing or empty: replace this member");
}

static void a_log_without_meta_is_refused(void **state)
{
    uint8_t meta[64];
    uint64_t size;
    const uint8_t *data = fake_disk_data(rig.disk, "meta", &size);

    (void)state;
    assert_true(size <= sizeof meta);
    memcpy(meta, data, size);
    fake_disk_remove(rig.disk, "meta");
    expect_refusal(KV_CORRUPT, "has a log but no meta: restore the file");
    fake_disk_put(rig.disk, "meta", meta, size);
    expect_start();
}

/* Releases before founding wrote the first records of the log before meta. */
static void a_first_start_of_an_older_release_goes_on(void **state)
{
    struct kv_replica_status status;

    (void)state;
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 3);
    replica_rig_start(&rig);
    while (!rig.replica->started) {
        assert_true(replica_rig_work(&rig) || replica_rig_sync(&rig));
    }
    replica_rig_kill(&rig);
    fake_disk_remove(rig.disk, "meta");
    fake_disk_remove(rig.disk, "founding");
    rig.keeps_silent = true;
    expect_start();
    kv_replica_status(rig.replica, &status);
    assert_int_equal(status.cluster_id, CLUSTER_ID);
}

static void a_damaged_directory_is_refused(void **state)
{
    uint64_t size;

    (void)state;
    fake_disk_flip(rig.disk, "meta", 20, 1);
    expect_refusal(KV_CORRUPT, "meta");
    fake_disk_remove(rig.disk, "meta");
    assert_non_null(fake_disk_data(rig.disk, "founding", &size));
    fake_disk_flip(rig.disk, "founding", 0, 1);
    expect_refusal(KV_CORRUPT, "disk/founding is damaged");
}

/* What else the file of the founding knows is in meta. */
static void a_member_starts_without_the_file_of_the_founding(void **state)
{
    (void)state;
    fake_disk_flip(rig.disk, "founding", 0, 1);
    expect_start();
}

static void the_file_of_another_founding_is_refused(void **state)
{
    struct kv_identity other = {
        .node_id = NODE_ID + 1, .name_id = CLUSTER_ID, .n_founders = 1, .founders = {{.id = 2}}};

    (void)state;
    assert_int_equal(kv_identity_found(&other, fake_disk_ops(rig.disk), 4711, &rig.error), 0);
    expect_refusal(KV_WRONG_NODE, "was made for node 2 of cluster 77, this is node 1");
}

/* Only another program writes such a log: its records are sound. */
static void write_log(uint16_t type, const char *text)
{
    const struct kv_wal_entry entry = {1, type, kv_slice_str(text)};
    struct wal_rig log;

    remove_log();
    wal_rig_init(&log, fake_disk_ops(rig.disk), KV_MIB);
    log.options.cluster_id = CLUSTER_ID;
    log.options.node_id = NODE_ID;
    assert_int_equal(wal_rig_open(&log), 0);
    kv_wal_write_entries(log.wal, 1, &entry, 1);
    wal_rig_sync(&log);
    wal_rig_close(&log);
    fake_disk_close_all(rig.disk);
}

static void a_log_without_a_configuration_is_refused(void **state)
{
    (void)state;
    write_log(RAFT_COMMAND, "command");
    expect_refusal(KV_CORRUPT, "the log holds no configuration");
    write_log(RAFT_CHANGE, "change");
    expect_refusal(KV_CORRUPT, "the configuration in the log is malformed");
}

/* One job of the log worker; what follows from it finds a disk that syncs nothing. */
static bool sync_and_fail(void)
{
    struct kv_job *job;

    while (replica_rig_work(&rig)) {
    }
    job = rig.log_worker.first;
    if (!job) {
        return false;
    }
    rig.log_worker.first = job->next;
    rig.log_worker.last = job->next ? rig.log_worker.last : NULL;
    job->run(job);
    fake_disk_fail_syncs(rig.disk, EIO);
    job->done(job);
    fake_disk_fail_syncs(rig.disk, 0);
    kv_replica_turn(rig.replica);
    return true;
}

static void a_meta_file_that_cannot_be_written_ends_it(void **state)
{
    (void)state;
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 3);
    replica_rig_start(&rig);
    while (rig.n_fatal == 0 && sync_and_fail()) {
    }
    assert_int_equal(rig.n_fatal, 1);
    assert_non_null(strstr(rig.error.message, "cannot start: cannot write disk/"));
    replica_rig_kill(&rig);
    rig.n_fatal = 0;
    expect_start();
}

static void nothing_is_to_do_while_the_first_records_are_written(void **state)
{
    (void)state;
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 3);
    replica_rig_start(&rig);
    assert_false(kv_replica_turn(rig.replica));
    replica_rig_settle(&rig);
    assert_true(rig.replica->started);
}

/* ---------------------------------------------------------------- guard 24 */

/* A member's hello: its cluster, and the numbers that it has on disk. */
static enum kv_net_verdict say(uint64_t cluster_id, bool has_numbers, bool is_answer)
{
    struct kv_net_identity said;
    struct kv_error reason;
    bool is_known;

    rig.handler.identity(rig.handler.arg, &said);
    is_known = said.has_numbers;
    said.number = 2;
    said.cluster_id = cluster_id;
    said.has_numbers = has_numbers;
    said.has_begun = cluster_id != 0;
    for (size_t i = 0; i < said.n_members && !is_known; i++) {
        said.numbers[i] = said.members[i];
    }
    return rig.handler.judge(rig.handler.arg, 2, &said, is_answer, &reason);
}

static void empty_the_directory(void)
{
    replica_rig_deinit(&rig);
    replica_rig_init(&rig, 3);
    rig.keeps_silent = true;
    assert_int_equal(replica_rig_open(&rig), 0);
}

/* The last number that is missing: from then on the set can be written. */
static enum kv_net_verdict found_by_node_3(void)
{
    struct kv_net_identity said;
    struct kv_error reason;

    rig.handler.identity(rig.handler.arg, &said);
    said.number = 3;
    return rig.handler.judge(rig.handler.arg, 3, &said, true, &reason);
}

static void an_empty_directory_waits_for_all(void **state)
{
    struct kv_replica_status status;

    (void)state;
    empty_the_directory();
    assert_int_equal(say(0, false, true), KV_NET_WAIT);
    for (int i = 0; i < 50; i++) {
        replica_rig_wait(&rig, 1000);
        replica_rig_settle(&rig);
    }
    kv_replica_status(rig.replica, &status);
    assert_int_equal(status.cluster_id, 0);
    assert_int_equal(status.role, KV_ROLE_STARTING);
    assert_string_equal(status.waits_for, "node 3 (node3:4701)");
    assert_int_equal(rig.n_sent, 0);
}

static void the_others_hear_what_a_founder_has_written(void **state)
{
    (void)state;
    empty_the_directory();
    (void)say(0, false, true);
    rig.n_announced = 0;
    assert_int_equal(found_by_node_3(), KV_NET_WAIT);
    kv_replica_turn(rig.replica);
    assert_int_equal(rig.n_announced, 1);
}

static void a_node_that_cannot_write_ends_in_the_founding(void **state)
{
    (void)state;
    empty_the_directory();
    (void)say(0, false, true);
    fake_disk_fail_writes(rig.disk, EIO);
    assert_int_equal(found_by_node_3(), KV_NET_REFUSE);
    assert_int_equal(rig.n_fatal, 1);
    assert_int_equal(rig.error.status, KV_IO);
    fake_disk_fail_writes(rig.disk, 0);
    /* It takes part in nothing any more. */
    assert_int_equal(say(0, false, true), KV_NET_REFUSE);
}

static void an_empty_directory_of_a_member_is_refused(void **state)
{
    (void)state;
    empty_the_directory();
    /* Who dials may be anybody. */
    assert_int_equal(say(CLUSTER_ID, true, false), KV_NET_WAIT);
    assert_int_equal(rig.n_fatal, 0);
    assert_int_equal(say(CLUSTER_ID, true, true), KV_NET_WAIT);
    assert_int_equal(rig.n_fatal, 1);
    assert_int_equal(rig.error.status, KV_WRONG_NODE);
    assert_non_null(strstr(rig.error.message, "directory disk is empty, but cluster \"test\""));
    assert_non_null(strstr(rig.error.message, "has a node 1: what it acknowledged is gone"));
    assert_non_null(strstr(rig.error.message, "--join HOST:PORT --replaces 1"));
}

/* Nor do clusters that were made before there was a founding take it back. */
static void an_empty_directory_of_an_older_cluster_is_refused(void **state)
{
    const struct kv_net_identity said = {.cluster_id = CLUSTER_ID, .has_begun = true};
    struct kv_error reason;

    (void)state;
    empty_the_directory();
    assert_int_equal(rig.handler.judge(rig.handler.arg, 2, &said, true, &reason), KV_NET_WAIT);
    assert_int_equal(rig.n_fatal, 1);
    assert_int_equal(rig.error.status, KV_WRONG_NODE);
}

static void a_member_takes_nobody_back_with_an_empty_directory(void **state)
{
    struct kv_net_identity said;
    struct kv_error reason;

    (void)state;
    assert_int_equal(replica_rig_open(&rig), 0);
    assert_int_equal(say(CLUSTER_ID, true, false), KV_NET_ACCEPT);
    assert_int_equal(say(0, false, false), KV_NET_WAIT); /* it has the number that is known */
    rig.handler.identity(rig.handler.arg, &said);
    said.cluster_id = 0;
    said.has_numbers = false;
    said.number = 4711;
    assert_int_equal(rig.handler.judge(rig.handler.arg, 2, &said, false, &reason), KV_NET_REFUSE);
    assert_non_null(strstr(reason.message, "its data directory is empty"));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, close_replica)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(members_that_cannot_be_are_refused),
        CASE(members_are_the_same_in_any_order),
        CASE(the_members_are_those_of_the_log),
        CASE(a_new_node_needs_members),
        CASE(a_log_that_is_gone_is_missed),
        CASE(a_log_without_meta_is_refused),
        CASE(a_first_start_of_an_older_release_goes_on),
        CASE(a_damaged_directory_is_refused),
        CASE(a_member_starts_without_the_file_of_the_founding),
        CASE(the_file_of_another_founding_is_refused),
        CASE(a_log_without_a_configuration_is_refused),
        CASE(a_meta_file_that_cannot_be_written_ends_it),
        CASE(nothing_is_to_do_while_the_first_records_are_written),
        CASE(an_empty_directory_waits_for_all),
        CASE(the_others_hear_what_a_founder_has_written),
        CASE(a_node_that_cannot_write_ends_in_the_founding),
        CASE(an_empty_directory_of_a_member_is_refused),
        CASE(an_empty_directory_of_an_older_cluster_is_refused),
        CASE(a_member_takes_nobody_back_with_an_empty_directory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
