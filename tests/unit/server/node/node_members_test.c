/* Members come and go in a cluster of real nodes. */
#include "common/limits.h"
#include "proto/reserved_member.h"
#include "raft/replica_internal.h"
#include "server/node/node_internal.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { LONG_MS = 30000 };

static struct cluster *start(uint64_t seed, unsigned n_first, unsigned n_nodes)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = seed,
                                                                    .n_nodes = n_nodes,
                                                                    .n_first = n_first,
                                                                    .delay_max_us = 300,
                                                                    .sync_max_us = 400,
                                                                    .nodes_may_die = true});

    (void)cluster_start_nodes(cluster, n_first);
    return cluster;
}

static void put(struct cluster *cluster, unsigned node, const char *key)
{
    int code = KV__CODE__NO_LEADER;

    for (int i = 0; i < 50 && code == KV__CODE__NO_LEADER; i++) {
        struct cluster_request *request = cluster_put(cluster, node, key, "1");

        assert_non_null(request);
        code = cluster_await(cluster, request, 6000);
        cluster_request_free(request);
        cluster_run_ms(cluster, 100);
    }
    assert_int_equal(code, KV__CODE__OK);
}

static void has(struct cluster *cluster, unsigned node, const char *key)
{
    struct cluster_request *request = cluster_get(cluster, node, key);

    assert_int_equal(cluster_await(cluster, request, 6000), KV__CODE__OK);
    cluster_request_free(request);
}

/* Of the leader; *ret_message is valid until the next call. */
static int ask(struct cluster *cluster, const Kv__Request *request, const char **ret_message)
{
    static char message[512];
    int code = KV__CODE__NOT_LEADER;

    for (int i = 0; i < 50 && (code == KV__CODE__NOT_LEADER || code == KV__CODE__NO_LEADER); i++) {
        struct cluster_request *sent =
            cluster_submit(cluster, cluster_await_leader(cluster, 10000), request);

        code = cluster_await(cluster, sent, 10000);
        snprintf(message, sizeof message, "%s", code >= 0 ? sent->reply->message : "no answer");
        cluster_request_free(sent);
        cluster_run_ms(cluster, 100);
    }
    if (ret_message) {
        *ret_message = message;
    }
    return code;
}

static int remove_member(struct cluster *cluster, unsigned id, const char **ret_message)
{
    Kv__MemberRemove command = KV__MEMBER_REMOVE__INIT;
    Kv__Request request = request_for(&command);

    command.node_id = id;
    command.yes = true;
    return ask(cluster, &request, ret_message);
}

static int promote(struct cluster *cluster, unsigned id, const char **ret_message)
{
    Kv__MemberPromote command = KV__MEMBER_PROMOTE__INIT;
    Kv__Request request = request_for(&command);

    command.node_id = id;
    command.yes = true;
    return ask(cluster, &request, ret_message);
}

/* As the leader's log has them: "1 2 3s". */
static const char *members(struct cluster *cluster)
{
    static char text[128];
    const struct kv_members *members =
        kv_replica_members(cluster_node(cluster, cluster_await_leader(cluster, 10000))->replica);
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < members->n; i++) {
        used += (size_t)snprintf(text + used,
                                 sizeof text - used,
                                 "%s%d%s",
                                 i ? " " : "",
                                 (int)members->list[i].id,
                                 members->list[i].is_voter ? "" : "s");
    }
    return text;
}

static bool are_members(struct cluster *cluster, void *arg)
{
    const struct kv_replica *leader =
        cluster_node(cluster, cluster_await_leader(cluster, 10000))->replica;

    return strcmp(members(cluster), arg) == 0 && leader->raft.configuration_uncommitted_index == 0;
}

static void become(struct cluster *cluster, const char *wanted)
{
    if (!cluster_run_until(cluster, are_members, (void *)(uintptr_t)wanted, LONG_MS)) {
        fail_msg("the members are %s, not %s", members(cluster), wanted);
    }
    cluster_run_ms(cluster, 100); /* the others hear it */
}

static void one_becomes_three_becomes_five(void **state)
{
    struct cluster *cluster = start(1, 1, 5);

    (void)state;
    put(cluster, 1, "a");
    cluster_join(cluster, 2, 0);
    cluster_run_ms(cluster, 6000);
    assert_string_equal(members(cluster), "1 2s");
    has(cluster, 2, "a");
    put(cluster, 2, "b");
    cluster_join(cluster, 3, 0);
    become(cluster, "1 2 3");
    /* The first node may go now. */
    cluster_crash(cluster, 1);
    put(cluster, 3, "c");
    cluster_start(cluster, 1);
    cluster_join(cluster, 4, 0);
    cluster_join(cluster, 5, 0);
    become(cluster, "1 2 3 4 5");
    cluster_crash(cluster, 1);
    cluster_crash(cluster, 2);
    put(cluster, 5, "d");
    has(cluster, 4, "a");
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void set_voters(struct cluster *cluster, uint64_t n)
{
    Kv__ConfigSet command = KV__CONFIG_SET__INIT;
    Kv__Request request = request_for(&command);

    command.name = (char *)(uintptr_t) "voters";
    command.value = n;
    assert_int_equal(ask(cluster, &request, NULL), KV__CODE__OK);
}

/* The setting counts for standbys that are there already, too. */
static void a_setting_limits_the_voters(void **state)
{
    struct cluster *cluster = start(2, 1, 5);

    (void)state;
    set_voters(cluster, 3);
    for (unsigned i = 2; i <= 5; i++) {
        cluster_join(cluster, i, 0);
    }
    become(cluster, "1 2 3 4s 5s");
    cluster_run_ms(cluster, 6000);
    assert_string_equal(members(cluster), "1 2 3 4s 5s");
    set_voters(cluster, 5);
    become(cluster, "1 2 3 4 5");
    set_voters(cluster, 1); /* nobody loses the vote */
    cluster_run_ms(cluster, 6000);
    assert_string_equal(members(cluster), "1 2 3 4 5");
    cluster_free(cluster);
}

static void a_dead_member_is_replaced(void **state)
{
    struct cluster *cluster = start(2, 3, 4);

    (void)state;
    put(cluster, 1, "a");
    cluster_crash(cluster, 3);
    cluster_join(cluster, 4, 3);
    become(cluster, "1 2 4");
    cluster_crash(cluster, 1);
    put(cluster, 4, "b");
    cluster_start(cluster, 1);
    /* Who comes back too late hears it. */
    cluster_start(cluster, 3);
    cluster_run_ms(cluster, 3000);
    assert_true(cluster_has_died(cluster, 3));
    cluster_crash(cluster, 3);
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void each_member_is_replaced_in_turn(void **state)
{
    struct cluster *cluster = start(3, 3, 6);

    (void)state;
    put(cluster, 1, "a");
    cluster_join(cluster, 4, 1);
    become(cluster, "2 3 4");
    cluster_join(cluster, 5, 2);
    become(cluster, "3 4 5");
    cluster_join(cluster, 6, 3);
    become(cluster, "4 5 6");
    cluster_run_ms(cluster, 3000);
    for (unsigned i = 1; i <= 3; i++) {
        assert_true(cluster_has_died(cluster, i));
        cluster_crash(cluster, i);
    }
    has(cluster, 5, "a");
    put(cluster, 6, "b");
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static void a_leader_is_removed(void **state)
{
    struct cluster *cluster = start(4, 3, 3);
    unsigned leader = cluster_leader(cluster);
    struct kv_error error;
    char text[64];

    (void)state;
    put(cluster, leader, "a");
    assert_int_equal(remove_member(cluster, leader, NULL), KV__CODE__OK);
    assert_int_equal(remove_member(cluster, leader, NULL), KV__CODE__OK);
    cluster_run_ms(cluster, 3000);
    assert_true(cluster_has_died(cluster, leader));
    put(cluster, leader == 1 ? 2 : 1, "b");
    cluster_crash(cluster, leader);
    assert_int_equal(cluster_try_start(cluster, leader, &error), KV_WRONG_NODE);
    snprintf(text, sizeof text, "node %u was removed", leader);
    assert_non_null(strstr(error.message, text));
    assert_non_null(strstr(error.message, "start it with an empty directory and --join"));
    cluster_free(cluster);
}

static void the_last_ones_stay(void **state)
{
    struct cluster *cluster = start(5, 3, 4);
    const char *message;

    (void)state;
    cluster_crash(cluster, 3);
    assert_int_equal(remove_member(cluster, cluster_leader(cluster) == 1 ? 2 : 1, &message),
                     KV__CODE__CONDITION_FAILED);
    assert_non_null(strstr(message, "does not answer: nothing could be written any more"));
    assert_int_equal(remove_member(cluster, 3, NULL), KV__CODE__OK);
    assert_int_equal(remove_member(cluster, cluster_leader(cluster) == 1 ? 2 : 1, NULL),
                     KV__CODE__OK);
    assert_int_equal(remove_member(cluster, cluster_leader(cluster), &message),
                     KV__CODE__CONDITION_FAILED);
    assert_non_null(strstr(message, "is the only voter"));
    assert_int_equal(remove_member(cluster, 7, &message), KV__CODE__NOT_FOUND);
    cluster_join(cluster, 4, 0);
    cluster_run_ms(cluster, 1000);
    assert_int_equal(promote(cluster, 4, NULL), KV__CODE__OK);
    assert_int_equal(strlen(members(cluster)), 3);
    put(cluster, 4, "a");
    cluster_free(cluster);
}

static void who_joined_and_got_nothing_starts_again(void **state)
{
    struct cluster *cluster = start(6, 1, 2);

    (void)state;
    put(cluster, 1, "a");
    cluster_isolate(cluster, 2, true);
    cluster_join(cluster, 2, 0);
    cluster_run_ms(cluster, 1000);
    cluster_crash(cluster, 2);
    cluster_start(cluster, 2);
    cluster_run_ms(cluster, 1000);
    cluster_isolate(cluster, 2, false);
    has(cluster, 2, "a");
    cluster_check_same(cluster);
    cluster_free(cluster);
}

static bool is_read_for_the_second(struct cluster *cluster, void *arg)
{
    const struct kv_snapshots *snapshots = &cluster_node(cluster, 1)->replica->snapshots;

    (void)arg;
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        if (snapshots->serves[i].peer_id == 2 && snapshots->serves[i].under_way) {
            return true;
        }
    }
    return false;
}

/* The leader's disk is slow: the piece is read when nobody wants it any more. */
static void a_node_is_removed_while_it_fetches_a_snapshot(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = 9,
                                                                    .n_nodes = 2,
                                                                    .n_first = 1,
                                                                    .delay_max_us = 300,
                                                                    .sync_max_us = 400,
                                                                    .wal_segment_bytes = 16384,
                                                                    .snapshot_log_bytes = 4096,
                                                                    .nodes_may_die = true});
    char key[16];

    (void)state;
    cluster_start(cluster, 1);
    for (int i = 0; i < 400; i++) {
        snprintf(key, sizeof key, "k%d", i);
        put(cluster, 1, key);
    }
    cluster_stall(cluster, 1, CLUSTER_SNAPSHOT, 5000);
    cluster_join(cluster, 2, 0);
    assert_true(cluster_run_until(cluster, is_read_for_the_second, NULL, 3000));
    assert_int_equal(remove_member(cluster, 2, NULL), KV__CODE__OK);
    assert_true(is_read_for_the_second(cluster, NULL));
    cluster_run_ms(cluster, 6000);
    assert_false(is_read_for_the_second(cluster, NULL));
    assert_false(cluster_has_died(cluster, 1));
    put(cluster, 1, "a");
    cluster_free(cluster);
}

static void older_members_do_not_change(void **state)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){
        .seed = 7, .n_nodes = 3, .delay_max_us = 300, .sync_max_us = 400, .nodes_may_die = true});
    const char *message;

    (void)state;
    cluster_set_version(cluster, 2, 2);
    for (unsigned i = 1; i <= 3; i++) {
        cluster_start(cluster, i);
    }
    put(cluster, 1, "a");
    if (cluster_leader(cluster) != 2) {
        assert_int_equal(remove_member(cluster, 3, &message), KV__CODE__CONDITION_FAILED);
        assert_string_equal(message,
                            "node 2 runs kvd 0.2.0: members change when all run 0.5.0 or newer");
    }
    cluster_free(cluster);
}

static void an_older_node_cannot_join(void **state)
{
    struct cluster *cluster = start(10, 1, 1);
    struct kv_error error;

    (void)state;
    put(cluster, 1, "a");
    assert_int_equal(kv_node_check_change(cluster_node(cluster, 1), 1, &error),
                     KV_CONDITION_FAILED);
    assert_non_null(strstr(error.message, "the new node runs kvd 0.1.0, this cluster needs "));
    cluster_free(cluster);
}

/* Two standbys have another state than the leader, before the other voters have answered. */
static void standbys_do_not_judge_the_state(void **state)
{
    struct cluster *cluster = start(8, 3, 3);
    struct kv_node *leader = cluster_node(cluster, cluster_leader(cluster));
    Kv__StateHash hash = KV__STATE_HASH__INIT;

    (void)state;
    put(cluster, 1, "a");
    hash.index = leader->replica_status.applied_index;
    hash.hash = kv_machine_state_hash(leader->machine) + 1;
    kv_node_note_hash(leader, hash.index, false);
    kv_node_receive_hash(leader, 4, &hash);
    kv_node_receive_hash(leader, 5, &hash);
    assert_int_equal(leader->unfit_index, 0);
    kv_node_receive_hash(leader, cluster_leader(cluster) == 1 ? 2 : 1, &hash);
    kv_node_receive_hash(leader, cluster_leader(cluster) == 3 ? 2 : 3, &hash);
    assert_int_equal(leader->unfit_index, hash.index);
    cluster_free(cluster);
}

/* The two others were the voters at this index, and one of them has another state. */
static void a_leader_has_no_voice_about_the_time_before_it_voted(void **state)
{
    struct cluster *cluster = start(9, 3, 3);
    const unsigned leads = cluster_leader(cluster);
    struct kv_node *leader = cluster_node(cluster, leads);
    Kv__StateHash hash = KV__STATE_HASH__INIT;

    (void)state;
    put(cluster, 1, "a");
    hash.index = leader->replica_status.applied_index;
    hash.hash = kv_machine_state_hash(leader->machine) + 1;
    kv_node_note_hash(leader, hash.index, false);
    for (size_t i = 0; i < KV_STATE_HASH_NOTES; i++) {
        struct kv_hash_note *note = &leader->hashes[i];

        if (note->index == hash.index) {
            assert_int_equal(note->n_voters, 3);
            note->voters[0] = leads == 1 ? 2 : 1;
            note->voters[1] = leads == 3 ? 2 : 3;
            note->n_voters = 2;
        }
    }
    kv_node_receive_hash(leader, leads == 1 ? 2 : 1, &hash);
    assert_int_equal(leader->unfit_index, 0);
    kv_node_receive_hash(leader, leads == 3 ? 2 : 3, &hash);
    assert_int_equal(leader->unfit_index, hash.index);
    cluster_free(cluster);
}

/* Members that replay their logs report old indexes. */
static void a_later_majority_outweighs_an_earlier_tie(void **state)
{
    struct cluster *cluster = start(9, 3, 3);
    const unsigned leads = cluster_leader(cluster);
    struct kv_node *leader = cluster_node(cluster, leads);
    Kv__StateHash hash = KV__STATE_HASH__INIT;

    (void)state;
    put(cluster, 1, "a");
    hash.index = leader->replica_status.applied_index;
    hash.hash = kv_machine_state_hash(leader->machine);
    kv_node_note_hash(leader, hash.index - 1, false);
    kv_node_note_hash(leader, hash.index, false);
    kv_node_receive_hash(leader, leads == 1 ? 2 : 1, &hash);
    hash.index--;
    hash.hash++;
    kv_node_receive_hash(leader, leads == 1 ? 2 : 1, &hash);
    hash.hash++;
    kv_node_receive_hash(leader, leads == 3 ? 2 : 3, &hash);
    assert_int_equal(leader->unfit_index, 0);
    cluster_free(cluster);
}

static bool is_fit(struct cluster *cluster, void *peer)
{
    (void)cluster;
    return !((const struct kv_peer *)peer)->is_unfit;
}

/* The leader still has the hash of the process before when a late member tells its own. */
static void a_member_that_comes_back_with_a_sound_state_may_vote(void **state)
{
    struct cluster *cluster = start(11, 3, 3);
    const unsigned leads = cluster_leader(cluster);
    const unsigned odd = leads % 3 + 1;
    struct kv_node *leader = cluster_node(cluster, leads);
    const struct kv_peer *peer = kv_replica_peer(leader->replica, odd);
    Kv__StateHash right = KV__STATE_HASH__INIT, wrong;

    (void)state;
    put(cluster, 1, "a");
    right.index = leader->replica_status.applied_index;
    right.hash = kv_machine_state_hash(leader->machine);
    wrong = right;
    wrong.hash++;
    kv_node_note_hash(leader, right.index, false);
    kv_node_receive_hash(leader, odd, &wrong);
    kv_node_receive_hash(leader, odd % 3 + 1, &right);
    assert_true(peer->is_unfit);
    cluster_crash(cluster, odd);
    cluster_run_ms(cluster, 100);
    cluster_start(cluster, odd);
    assert_true(cluster_run_until(cluster, is_fit, (void *)(uintptr_t)peer, 5000));
    kv_node_receive_hash(leader, 4, &right);
    assert_false(peer->is_unfit);
    cluster_free(cluster);
}

/* ---------------------------------------------------------------- as clients of etcd do it */

static struct cluster *start_forwarding(uint64_t seed)
{
    struct cluster *cluster = cluster_new(&(struct cluster_options){.seed = seed,
                                                                    .n_nodes = 4,
                                                                    .n_first = 3,
                                                                    .delay_max_us = 2000,
                                                                    .sync_max_us = 2000,
                                                                    .nodes_may_die = true,
                                                                    .follows_leader = true});

    for (unsigned i = 1; i <= 3; i++) {
        cluster_start(cluster, i);
    }
    put(cluster, 1, "a");
    return cluster;
}

static struct cluster_request *submit_add(struct cluster *cluster, unsigned node, uint64_t nonce)
{
    Kv__MemberAdd command = KV__MEMBER_ADD__INIT;
    Kv__Request request = request_for(&command);

    command.peer_address = (char *)(uintptr_t) "node4:4701";
    command.nonce = nonce;
    return cluster_submit(cluster, node, &request);
}

/* Frees the request. Returns the id that it was given; 0: none. */
static uint64_t await_id(struct cluster *cluster, struct cluster_request *request)
{
    const bool is_added = cluster_await(cluster, request, LONG_MS) == KV__CODE__OK;
    const uint64_t id = is_added ? request->reply->member_add->node_id : 0;

    cluster_request_free(request);
    return id;
}

/* The leader is cut off at each stage of the first node's change. */
static void two_nodes_never_get_one_reserved_id(void **state)
{
    unsigned n_wins[2] = {0};

    (void)state;
    for (unsigned after_ms = 0; after_ms < 12; after_ms++) {
        struct cluster *cluster = start_forwarding(after_ms);
        const unsigned leader = cluster_leader(cluster);
        const unsigned follower = leader % 3 + 1;
        struct cluster_request *first;
        uint64_t ids[2];

        assert_int_equal(await_id(cluster, submit_add(cluster, follower, kv_reserved_nonce(1))), 4);
        cluster_isolate(cluster, leader, after_ms == 0);
        first = submit_add(cluster, leader, 77);
        cluster_run_ms(cluster, after_ms);
        cluster_isolate(cluster, leader, true);
        while (cluster_await_leader(cluster, LONG_MS) == leader) {
            cluster_run_ms(cluster, 10);
        }
        ids[1] = await_id(cluster, submit_add(cluster, follower, 78));
        cluster_isolate(cluster, leader, false);
        ids[0] = await_id(cluster, first);
        assert_int_equal(ids[0] + ids[1], 4);
        n_wins[ids[1] != 0]++;
        become(cluster, "1 2 3 4s");
        cluster_free(cluster);
    }
    assert_true(n_wins[0] > 0 && n_wins[1] > 0);
}

static void each_node_removes_each_member(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3 * 3; i++) {
        struct cluster *cluster = start_forwarding(i);
        const unsigned leader = cluster_leader(cluster);
        const unsigned asked = (leader + i / 3) % 3 + 1;
        const unsigned removed = (leader + i) % 3 + 1;
        Kv__MemberRemove command = KV__MEMBER_REMOVE__INIT;
        Kv__Request request = request_for(&command);
        struct cluster_request *sent;

        command.node_id = removed;
        command.yes = true;
        sent = cluster_submit(cluster, asked, &request);
        assert_int_equal(cluster_await(cluster, sent, LONG_MS), KV__CODE__OK);
        cluster_request_free(sent);
        /* The change was committed before the answer. */
        cluster_crash(cluster, removed);
        assert_string_equal(members(cluster), removed == 1 ? "2 3" : removed == 2 ? "1 3" : "1 2");
        put(cluster, removed % 3 + 1, "b");
        cluster_free(cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_becomes_three_becomes_five),
        cmocka_unit_test(a_setting_limits_the_voters),
        cmocka_unit_test(a_dead_member_is_replaced),
        cmocka_unit_test(each_member_is_replaced_in_turn),
        cmocka_unit_test(a_leader_is_removed),
        cmocka_unit_test(the_last_ones_stay),
        cmocka_unit_test(who_joined_and_got_nothing_starts_again),
        cmocka_unit_test(a_node_is_removed_while_it_fetches_a_snapshot),
        cmocka_unit_test(older_members_do_not_change),
        cmocka_unit_test(an_older_node_cannot_join),
        cmocka_unit_test(standbys_do_not_judge_the_state),
        cmocka_unit_test(a_later_majority_outweighs_an_earlier_tie),
        cmocka_unit_test(a_leader_has_no_voice_about_the_time_before_it_voted),
        cmocka_unit_test(a_member_that_comes_back_with_a_sound_state_may_vote),
        cmocka_unit_test(two_nodes_never_get_one_reserved_id),
        cmocka_unit_test(each_node_removes_each_member),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
