/* Members come and go at random while nodes crash and are cut off: no acknowledged write is lost,
 * no two nodes differ, and the cluster serves once the faults end. */
#include "server/node/node_internal.h"
#include "tests/support/c/node/cluster.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* A request ends by itself after five seconds. */
enum { STEPS = 60, KEYS_MAX = 256, NODES = CLUSTER_NODES_MAX, PATIENCE_MS = 20000 };

struct play {
    struct cluster *cluster;
    unsigned n_joined; /* nodes 1 to this one have been members */
    bool is_gone[NODES + 1];
    bool is_written[KEYS_MAX];
    unsigned n_keys;
};

static bool is_member(struct play *play, unsigned id)
{
    return id <= play->n_joined && !play->is_gone[id];
}

/* Nodes that were told to stop are not started again. */
static void bury(struct play *play)
{
    for (unsigned id = 1; id <= play->n_joined; id++) {
        if (cluster_is_up(play->cluster, id) && cluster_has_died(play->cluster, id)) {
            struct kv_error error;

            /* For no other reason. */
            cluster_crash(play->cluster, id);
            assert_int_equal(cluster_try_start(play->cluster, id, &error), KV_WRONG_NODE);
            play->is_gone[id] = true;
        }
    }
}

/* One without an answer was on a node that was removed meanwhile. */
static void release(struct play *play, struct cluster_request *request)
{
    if (!request->done) {
        bury(play);
    }
    cluster_request_free(request);
}

static unsigned any_up(struct play *play)
{
    unsigned first = 1 + (unsigned)cluster_random(play->cluster, NODES);

    for (unsigned i = 0; i < NODES; i++) {
        unsigned id = 1 + (first + i) % NODES;

        if (is_member(play, id) && cluster_is_up(play->cluster, id)) {
            return id;
        }
    }
    return 0;
}

static void put(struct play *play)
{
    unsigned node = any_up(play);
    struct cluster_request *request;
    char key[16];

    (void)snprintf(key, sizeof key, "k%03u", play->n_keys);
    request = node ? cluster_put(play->cluster, node, key, "1") : NULL;
    if (request && cluster_await(play->cluster, request, PATIENCE_MS) == KV__CODE__OK) {
        play->is_written[play->n_keys] = true;
    }
    if (request) {
        release(play, request);
    }
    play->n_keys++;
}

/* -1: no answer. */
static int ask(struct play *play, const Kv__Request *request, uint64_t *ret_cluster_id)
{
    unsigned leader = cluster_leader(play->cluster);
    struct cluster_request *sent = leader ? cluster_submit(play->cluster, leader, request) : NULL;
    int code = sent ? cluster_await(play->cluster, sent, PATIENCE_MS) : -1;

    if (code == KV__CODE__OK && ret_cluster_id) {
        assert_int_equal(sent->reply->member_add->node_id, play->n_joined + 1);
        *ret_cluster_id = sent->reply->member_add->cluster_id;
    }
    if (sent) {
        release(play, sent);
    }
    return code;
}

static void join(struct play *play)
{
    Kv__MemberAdd command = KV__MEMBER_ADD__INIT;
    Kv__Request request = request_for(&command);
    char address[32];
    uint64_t cluster_id = 0;

    if (play->n_joined == NODES) {
        return;
    }
    (void)snprintf(address, sizeof address, "node%u:4701", play->n_joined + 1);
    command.peer_address = address;
    command.nonce = play->n_joined + 1;
    if (cluster_random(play->cluster, 2) == 0) {
        command.replaces = 1 + cluster_random(play->cluster, play->n_joined);
    }
    if (ask(play, &request, &cluster_id) == KV__CODE__OK) {
        play->n_joined++;
        cluster_start_joined(play->cluster, play->n_joined, cluster_id);
    }
}

static void change(struct play *play)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberRemove remove = KV__MEMBER_REMOVE__INIT;
    Kv__MemberPromote promote = KV__MEMBER_PROMOTE__INIT;
    const uint64_t id = 1 + cluster_random(play->cluster, play->n_joined);

    if (cluster_random(play->cluster, 2) == 0) {
        remove.node_id = id;
        remove.yes = cluster_random(play->cluster, 4) == 0;
        request.command_case = KV__REQUEST__COMMAND_MEMBER_REMOVE;
        request.member_remove = &remove;
    } else {
        promote.node_id = id;
        promote.yes = true;
        request.command_case = KV__REQUEST__COMMAND_MEMBER_PROMOTE;
        request.member_promote = &promote;
    }
    (void)ask(play, &request, NULL);
}

static void disturb(struct play *play)
{
    unsigned id = 1 + (unsigned)cluster_random(play->cluster, play->n_joined);

    if (play->is_gone[id]) {
        return;
    }
    if (!cluster_is_up(play->cluster, id)) {
        struct kv_error error;

        play->is_gone[id] = cluster_try_start(play->cluster, id, &error) == KV_WRONG_NODE;
    } else if (cluster_random(play->cluster, 2) == 0) {
        cluster_crash(play->cluster, id);
    } else {
        cluster_isolate(play->cluster, id, cluster_random(play->cluster, 2) == 0);
    }
}

static void step(struct play *play)
{
    switch (cluster_random(play->cluster, 8)) {
    case 0:
        join(play);
        break;
    case 1:
        change(play);
        break;
    case 2:
    case 3:
        disturb(play);
        break;
    case 4:
        cluster_run_ms(play->cluster, cluster_random(play->cluster, 4000));
        break;
    default:
        put(play);
        break;
    }
    bury(play);
}

/* A removed node that knows no present member hears nothing, and must not serve. */
static void leave_alone(struct play *play)
{
    const unsigned leader = cluster_await_leader(play->cluster, PATIENCE_MS);

    assert_int_not_equal(leader, 0);
    for (unsigned id = 1; id <= play->n_joined; id++) {
        struct kv_node_status status;

        if (!is_member(play, id) ||
            kv_members_find(kv_replica_members(cluster_node(play->cluster, leader)->replica), id)) {
            continue;
        }
        kv_node_status_get(cluster_node(play->cluster, id), &status);
        assert_false(status.serving);
        cluster_crash(play->cluster, id);
        play->is_gone[id] = true;
    }
}

/* Everyone comes back, and who was removed hears it. */
static void heal(struct play *play)
{
    for (unsigned id = 1; id <= play->n_joined; id++) {
        struct kv_error error;

        cluster_isolate(play->cluster, id, false);
        if (!play->is_gone[id] && !cluster_is_up(play->cluster, id)) {
            play->is_gone[id] = cluster_try_start(play->cluster, id, &error) == KV_WRONG_NODE;
        }
    }
    cluster_run_ms(play->cluster, 20000);
    bury(play);
    leave_alone(play);
}

/* Messages are lost until the end: a read may find no leader. */
static int get(struct play *play, unsigned node, unsigned key)
{
    int code = KV__CODE__NO_LEADER;
    char text[16];

    (void)snprintf(text, sizeof text, "k%03u", key);
    for (int i = 0; i < 20 && code != KV__CODE__OK && code != KV__CODE__NOT_FOUND; i++) {
        struct cluster_request *request = cluster_get(play->cluster, node, text);

        code = cluster_await(play->cluster, request, PATIENCE_MS);
        release(play, request);
    }
    return code;
}

static void check(struct play *play)
{
    unsigned node;

    for (int i = 0; i < 20 && !play->is_written[play->n_keys - 1]; i++) {
        put(play);
    }
    assert_true(play->is_written[play->n_keys - 1]);
    node = any_up(play);
    for (unsigned i = 0; i < play->n_keys; i++) {
        const int code = get(play, node, i);

        if (play->is_written[i] && code != KV__CODE__OK) {
            fail_msg("key %u was acknowledged, and the answer is %d", i, code);
        }
    }
    cluster_check_same(play->cluster);
}

static void members_change_under_faults(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(30);

    (void)state;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        struct play play = {.n_joined = seed % 2 ? 3 : 1};

        print_message("KV_SEED=%d\n", (int)seed);
        play.cluster = cluster_new(&(struct cluster_options){.seed = seed,
                                                             .n_nodes = NODES,
                                                             .n_first = play.n_joined,
                                                             .delay_max_us = 5000,
                                                             .sync_max_us = 4000,
                                                             .drop_percent = 1,
                                                             .snapshot_log_bytes = 4096,
                                                             .nodes_may_die = true});
        for (unsigned id = 1; id <= play.n_joined; id++) {
            cluster_start(play.cluster, id);
        }
        (void)cluster_await_leader(play.cluster, 10000);
        for (int i = 0; i < STEPS; i++) {
            step(&play);
        }
        heal(&play);
        check(&play);
        cluster_free(play.cluster);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(members_change_under_faults)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
