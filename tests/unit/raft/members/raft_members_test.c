/* The members in the configuration, and which change comes next. */
#include "raft/members/members.h"

#include "raft/members/configuration.h"

#include <raft.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* ---------------------------------------------------------------- clusters */

/* What a leader, node 1, sees: all are connected and have everything. */
struct scene {
    struct kv_members members;
    struct kv_member_sight sights[KV_MEMBERS_MAX];
    struct kv_members next;
    struct kv_error error;
    uint64_t leader_id;
};

static void add(struct scene *scene, bool is_voter)
{
    struct kv_raft_member *member = &scene->members.list[scene->members.n];

    scene->sights[scene->members.n++] = (struct kv_member_sight){
        .is_connected = true, .can_vote = true, .n_ready = KV_MEMBER_READY_LOOKS};
    *member = (struct kv_raft_member){
        .id = ++scene->members.last_id, .is_voter = is_voter, .nonce = is_voter ? 0 : 1000};
    member->nonce += is_voter ? 0 : member->id;
    snprintf(member->address, sizeof member->address, "n%d:4701", (int)member->id);
}

static void set_up(struct scene *scene, size_t n_voters, size_t n_standbys)
{
    *scene = (struct scene){.leader_id = 1};
    for (size_t i = 0; i < n_voters + n_standbys; i++) {
        add(scene, i < n_voters);
    }
}

static struct kv_members_view view_of(const struct scene *scene)
{
    return (struct kv_members_view){
        .members = &scene->members,
        .sights = scene->sights,
        .leader_id = scene->leader_id,
        .voters_max = 5,
    };
}

static enum kv_member_step ask(struct scene *scene, struct kv_member_wish wish)
{
    const struct kv_members_view view = view_of(scene);
    enum kv_member_step step;

    memset(&scene->error, 0, sizeof scene->error);
    step = kv_members_plan(&view, &wish, &scene->next, &scene->error);
    if (step == KV_STEP_CHANGE) {
        assert_true(kv_guard_6_is_single(&scene->members, &scene->next));
    }
    return step;
}

static enum kv_member_step look(struct scene *scene)
{
    const struct kv_members_view view = view_of(scene);
    enum kv_member_step step = kv_members_plan_next(&view, &scene->next, &scene->error);

    if (step == KV_STEP_CHANGE) {
        assert_true(kv_guard_6_is_single(&scene->members, &scene->next));
    }
    return step;
}

/* The next step is a change; it is committed, and the leader sees what it saw. */
static void go(struct scene *scene)
{
    const struct scene before = *scene;

    assert_int_equal(look(scene), KV_STEP_CHANGE);
    scene->members = scene->next;
    for (size_t i = 0; i < scene->members.n; i++) {
        size_t at = 0;

        while (before.members.list[at].id != scene->members.list[i].id) {
            at++;
        }
        scene->sights[i] = before.sights[at];
    }
}

/* A wish is a change; it is committed. */
static void go_to(struct scene *scene, struct kv_member_wish wish)
{
    assert_int_equal(ask(scene, wish), KV_STEP_CHANGE);
    scene->members = scene->next;
}

static void
assert_refused(struct scene *scene, struct kv_member_wish wish, int status, const char *message)
{
    assert_int_equal(ask(scene, wish), KV_STEP_REFUSED);
    assert_string_equal(scene->error.message, message);
    assert_int_equal(scene->error.status, status);
}

static struct kv_member_wish to_add(const char *address, uint64_t nonce, uint64_t replaces)
{
    return (struct kv_member_wish){
        .kind = KV_WISH_ADD, .address = address, .nonce = nonce, .replaces = replaces};
}

static struct kv_member_wish to_remove(uint64_t id, bool yes)
{
    return (struct kv_member_wish){.kind = KV_WISH_REMOVE, .id = id, .yes = yes};
}

static struct kv_member_wish to_promote(uint64_t id, bool yes)
{
    return (struct kv_member_wish){.kind = KV_WISH_PROMOTE, .id = id, .yes = yes};
}

static void a_single_node_logs_its_address_before_another_joins(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 1, 0);
    snprintf(scene.members.list[0].address, KV_PEER_ADDRESS_BYTES, "127.0.0.1:0");
    scene.sights[0].address = "n1:4701";
    go_to(&scene, to_add("n2:4701", 7, 0));
    assert_string_equal(scene.members.list[0].address, "n1:4701");
    go_to(&scene, to_add("n2:4701", 7, 0));
    assert_int_equal(scene.members.n, 2);
}

static void members_come_back_from_the_log(void **state)
{
    struct raft_configuration configuration;
    struct kv_members read;
    struct raft_buffer data;
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.last_id = 9;
    scene.members.list[3].replaces = 2;
    assert_int_equal(kv_members_encode(&scene.members, &data), 0);
    assert_int_equal(kv_configuration_decode(kv_slice_of(data.base, data.len), &configuration), 0);
    assert_string_equal(configuration.servers[0].address, "n1:4701 last=9");
    assert_string_equal(configuration.servers[1].address, "n2:4701");
    assert_int_equal(kv_members_read(&configuration, &read), 0);
    assert_memory_equal(&read, &scene.members, sizeof read);
    raft_configuration_close(&configuration);
    raft_free(data.base);
}

static void first_members_say_no_last_id(void **state)
{
    struct raft_configuration configuration;
    struct kv_members read;

    (void)state;
    raft_configuration_init(&configuration);
    assert_int_equal(raft_configuration_add(&configuration, 4, "a:1", RAFT_VOTER), 0);
    assert_int_equal(raft_configuration_add(&configuration, 2, "b:1", RAFT_VOTER), 0);
    assert_int_equal(kv_members_read(&configuration, &read), 0);
    assert_int_equal(read.last_id, 4);
    assert_true(kv_members_has_removed(&read, 3));
    assert_false(kv_members_has_removed(&read, 2));
    assert_false(kv_members_has_removed(&read, 5));
    raft_configuration_close(&configuration);
}

static void what_is_no_configuration_of_ours_is_refused(void **state)
{
    struct raft_configuration configuration;
    struct kv_members read;

    (void)state;
    raft_configuration_init(&configuration);
    assert_int_equal(raft_configuration_add(&configuration, 1, "a:1 colour=red", RAFT_VOTER), 0);
    assert_int_equal(kv_members_read(&configuration, &read), KV_CORRUPT);
    raft_configuration_close(&configuration);
    raft_configuration_init(&configuration);
    for (unsigned id = 1; id <= KV_MEMBERS_MAX + 1; id++) {
        char address[16];

        snprintf(address, sizeof address, "a:%u", id);
        assert_int_equal(raft_configuration_add(&configuration, id, address, RAFT_VOTER), 0);
    }
    assert_int_equal(kv_members_read(&configuration, &read), KV_CORRUPT);
    raft_configuration_close(&configuration);
}

/* ---------------------------------------------------------------- guard 6 */

static void guard_6_takes_single_changes_alone(void **state)
{
    struct scene scene;
    struct kv_members next;

    (void)state;
    set_up(&scene, 3, 2);
    next = scene.members;
    assert_true(kv_guard_6_is_single(&scene.members, &next));
    /* Two promotions. */
    next.list[3].is_voter = next.list[4].is_voter = true;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    next.list[4].is_voter = false;
    assert_true(kv_guard_6_is_single(&scene.members, &next));
    /* A voter does not become a standby. */
    next = scene.members;
    next.list[2].is_voter = false;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    /* A new id in another's place would inherit what that one has stored. */
    next = scene.members;
    next.list[4].id = ++next.last_id;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    /* Another order. */
    next = scene.members;
    next.list[0] = scene.members.list[1];
    next.list[1] = scene.members.list[0];
    assert_false(kv_guard_6_is_single(&scene.members, &next));
}

static void guard_6_takes_one_more_or_one_less(void **state)
{
    struct scene scene;
    struct kv_members next;

    (void)state;
    set_up(&scene, 3, 1);
    next = scene.members;
    next.list[next.n++] = (struct kv_raft_member){.id = 5};
    next.last_id = 5;
    assert_true(kv_guard_6_is_single(&scene.members, &next));
    next.list[4].is_voter = true;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    next.list[4].is_voter = false;
    next.list[0].is_voter = false;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    /* An id that was given before. */
    next = scene.members;
    next.list[next.n++] = (struct kv_raft_member){.id = 4};
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    next = scene.members;
    next.n--;
    assert_true(kv_guard_6_is_single(&scene.members, &next));
    next.list[0].is_voter = false;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
    next = scene.members;
    next.n -= 2;
    assert_false(kv_guard_6_is_single(&scene.members, &next));
}

/* ---------------------------------------------------------------- commands */

static void a_node_is_added_once(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.members.last_id = 7;
    assert_int_equal(ask(&scene, to_add("n9:4701", 99, 0)), KV_STEP_CHANGE);
    assert_int_equal(scene.next.n, 4);
    assert_int_equal(scene.next.list[3].id, 8);
    assert_false(scene.next.list[3].is_voter);
    scene.members = scene.next;
    assert_int_equal(ask(&scene, to_add("n9:4701", 99, 0)), KV_STEP_NONE);
    /* It started again elsewhere before it heard that it is a member. */
    assert_int_equal(ask(&scene, to_add("m9:4701", 99, 0)), KV_STEP_CHANGE);
    assert_int_equal(scene.next.n, 4);
    assert_string_equal(scene.next.list[3].address, "m9:4701");
}

static void a_node_that_cannot_be_added_hears_why(void **state)
{
    struct scene scene;
    struct kv_member_wish wish = to_add("n9:4701", 99, 2);

    (void)state;
    set_up(&scene, 3, 0);
    assert_refused(&scene,
                   to_add("n2:4701", 99, 0),
                   KV_EXISTS,
                   "n2:4701 is node 2's; --replaces 2 takes its place");
    assert_int_equal(ask(&scene, to_add("n2:4701", 99, 2)), KV_STEP_CHANGE);
    assert_refused(&scene,
                   to_add("n9:4701", 99, 7),
                   KV_NOT_FOUND,
                   "node 7 is not a member: start the new node without --replaces");
    assert_refused(&scene,
                   to_add("n9", 99, 0),
                   KV_INVALID,
                   "\"n9\" is not an address that other nodes can connect to: use HOST:PORT or "
                   "[IPV6]:PORT");
    assert_int_equal(ask(&scene, to_add("n9:0", 99, 0)), KV_STEP_REFUSED);
    assert_int_equal(ask(&scene, to_add(":4701", 99, 0)), KV_STEP_REFUSED);
    assert_int_equal(ask(&scene, to_add("n9:4701 stay", 99, 0)), KV_STEP_REFUSED);
    assert_int_equal(ask(&scene, to_add("n9:4701", 0, 0)), KV_STEP_REFUSED);
    wish.stays = true;
    assert_refused(&scene,
                   wish,
                   KV_INVALID,
                   "a node that never votes cannot take the place of node 2: leave out --stay or "
                   "--replaces");
    while (scene.members.n < KV_MEMBERS_MAX) {
        add(&scene, false);
    }
    assert_refused(&scene,
                   to_add("x:4701", 99, 0),
                   KV_CONDITION_FAILED,
                   "the cluster has 15 members, and cannot have more: remove one first");
}

static void what_could_not_be_written_any_more_is_refused(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].is_connected = false;
    assert_refused(&scene,
                   to_remove(3, true),
                   KV_CONDITION_FAILED,
                   "of the 2 voters left node 2 does not answer: nothing could be written any "
                   "more. Bring it back, or add a node first");
    assert_int_equal(ask(&scene, to_remove(2, false)), KV_STEP_CHANGE);
    set_up(&scene, 5, 0);
    scene.sights[1].is_connected = scene.sights[2].is_connected = false;
    assert_refused(&scene,
                   to_remove(4, true),
                   KV_CONDITION_FAILED,
                   "of the 4 voters left nodes 2 and 3 do not answer: nothing could be written any "
                   "more. Bring them back, or add a node first");
    set_up(&scene, 1, 1);
    assert_refused(&scene,
                   to_remove(1, true),
                   KV_CONDITION_FAILED,
                   "node 1 is the only voter: add the node that takes its place first");
}

static void who_could_be_spared_goes_only_with_yes(void **state)
{
    static const char text[] =
        "after this the loss of one more node stops all writes; --yes does it";
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    assert_refused(&scene, to_remove(3, false), KV_CONDITION_FAILED, text);
    assert_int_equal(ask(&scene, to_remove(3, true)), KV_STEP_CHANGE);
    assert_int_equal(scene.next.n, 2);
    /* The leader does not remove itself (guard 7). */
    assert_int_equal(ask(&scene, to_remove(1, true)), KV_STEP_HAND_OVER);
    set_up(&scene, 4, 0);
    assert_int_equal(ask(&scene, to_remove(4, false)), KV_STEP_CHANGE);
}

static void a_removed_node_is_removed(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.last_id = 6;
    assert_int_equal(ask(&scene, to_remove(4, false)), KV_STEP_CHANGE);
    assert_int_equal(scene.next.last_id, 6);
    assert_int_equal(ask(&scene, to_remove(5, false)), KV_STEP_NONE);
    assert_refused(&scene, to_remove(7, false), KV_NOT_FOUND, "node 7 is not a member");
}

static void a_standby_is_promoted_when_it_has_all(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    assert_int_equal(ask(&scene, to_promote(4, false)), KV_STEP_CHANGE);
    assert_true(scene.next.list[3].is_voter);
    assert_int_equal(ask(&scene, to_promote(3, false)), KV_STEP_NONE);
    scene.sights[3].n_ready = 1;
    assert_int_equal(ask(&scene, to_promote(4, false)), KV_STEP_WAIT);
    scene.sights[3].behind_bytes = 1234567890;
    assert_refused(&scene,
                   to_promote(4, false),
                   KV_CONDITION_FAILED,
                   "node 4 is 1.2 GB behind; it is promoted by itself when it is not");
    scene.sights[3].is_connected = false;
    assert_refused(&scene,
                   to_promote(4, false),
                   KV_CONDITION_FAILED,
                   "node 4 does not answer: start it first");
    assert_refused(&scene, to_promote(8, false), KV_NOT_FOUND, "node 8 is not a member");
}

static void a_standby_that_cannot_help_is_not_promoted(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 2);
    scene.sights[3].can_vote = false;
    assert_refused(&scene,
                   to_promote(4, true),
                   KV_CONDITION_FAILED,
                   "node 4 has no room on its disk, or its state is corrupt");
    scene.members.list[4].replaces = 2;
    scene.sights[3].can_vote = true;
    assert_refused(&scene,
                   to_promote(4, true),
                   KV_BUSY,
                   "members are being changed: node 5 replaces node 2, 0.0 KB to go");
    scene.members.list[4].replaces = 0;
    /* The leader has lost the others, and does not know yet that it leads no longer. */
    scene.sights[1].is_connected = scene.sights[2].is_connected = false;
    assert_refused(&scene,
                   to_promote(4, true),
                   KV_CONDITION_FAILED,
                   "of the 4 voters left nodes 2 and 3 do not answer: nothing could be written any "
                   "more. Bring them back, or add a node first");
    scene.members.list[4].replaces = 3;
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void two_voters_are_a_wish(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 1, 1);
    assert_int_equal(look(&scene), KV_STEP_NONE);
    assert_refused(&scene,
                   to_promote(2, false),
                   KV_CONDITION_FAILED,
                   "then both nodes are needed to write, until there is a third; --yes does it");
    assert_int_equal(ask(&scene, to_promote(2, true)), KV_STEP_CHANGE);
}

static void a_member_moves(void **state)
{
    struct scene scene;
    struct kv_member_wish wish = {.kind = KV_WISH_MOVE, .id = 2, .address = "m2:4701"};

    (void)state;
    set_up(&scene, 3, 0);
    assert_int_equal(ask(&scene, wish), KV_STEP_CHANGE);
    assert_string_equal(scene.next.list[1].address, "m2:4701");
    scene.members = scene.next;
    assert_int_equal(ask(&scene, wish), KV_STEP_NONE);
    wish.address = "n3:4701";
    assert_refused(&scene, wish, KV_EXISTS, "n3:4701 is node 3's address");
    wish.address = "m2";
    assert_refused(&scene,
                   wish,
                   KV_INVALID,
                   "\"m2\" is not an address that other nodes can connect to: use HOST:PORT or "
                   "[IPV6]:PORT");
    wish.id = 4;
    assert_refused(&scene, wish, KV_NOT_FOUND, "node 4 is not a member");
}

/* ---------------------------------------------------------------- by itself */

static void one_becomes_three_becomes_five(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 1, 0);
    for (size_t n = 3; n <= 5; n += 2) {
        add(&scene, false);
        assert_int_equal(look(&scene), KV_STEP_NONE);
        add(&scene, false);
        scene.sights[n - 1].n_ready = 2;
        assert_int_equal(look(&scene), KV_STEP_NONE);
        scene.sights[n - 1].n_ready = 3;
        go(&scene);
        go(&scene);
        assert_int_equal(kv_members_count_voters(&scene.members), n);
    }
    add(&scene, false);
    add(&scene, false);
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void a_node_that_stays_is_not_promoted(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 2, 1);
    scene.members.list[2].stays = true;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.members.list[2].stays = false;
    assert_int_equal(look(&scene), KV_STEP_CHANGE);
    /* It could not be written any more. */
    scene.sights[1].is_connected = scene.sights[2].can_vote = false;
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void a_dead_voter_is_replaced(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.list[3].replaces = 3;
    scene.sights[2].is_connected = false;
    scene.sights[3].n_ready = 0;
    scene.sights[3].behind_bytes = 1200000000;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    assert_refused(&scene,
                   to_add("x:4701", 7, 2),
                   KV_BUSY,
                   "members are being changed: node 4 replaces node 3, 1.2 GB to go");
    assert_int_equal(ask(&scene, to_remove(2, true)), KV_STEP_REFUSED);
    assert_int_equal(ask(&scene, to_remove(4, false)), KV_STEP_CHANGE);
    scene.sights[3].n_ready = 3;
    go(&scene);
    assert_null(kv_members_find(&scene.members, 3));
    assert_int_equal(kv_members_count_voters(&scene.members), 2);
    go(&scene);
    assert_int_equal(kv_members_count_voters(&scene.members), 3);
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void a_live_voter_is_replaced(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.list[3].replaces = 1;
    go(&scene);
    assert_int_equal(kv_members_count_voters(&scene.members), 4);
    /* It leads: the next leader goes on. */
    assert_int_equal(look(&scene), KV_STEP_HAND_OVER);
    scene.leader_id = 2;
    go(&scene);
    assert_null(kv_members_find(&scene.members, 1));
    assert_int_equal(kv_members_count_voters(&scene.members), 3);
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

/* The old one stays until the new one is back: both may be needed. */
static void a_live_voter_outlasts_a_dead_newcomer(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.list[3].replaces = 3;
    go(&scene);
    scene.sights[3].is_connected = false;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[3].is_connected = true;
    scene.sights[3].can_vote = false;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[3].can_vote = true;
    go(&scene);
    assert_null(kv_members_find(&scene.members, 3));
}

/* Without it nothing could be written until the others have what they lack. */
static void a_live_voter_outlasts_those_that_are_behind(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.members.list[3].replaces = 3;
    go(&scene);
    scene.sights[1].n_ready = scene.sights[3].n_ready = 0;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[3].n_ready = KV_MEMBER_READY_LOOKS;
    go(&scene);
    assert_null(kv_members_find(&scene.members, 3));
}

static void the_only_voter_is_replaced(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 1, 1);
    scene.members.list[1].replaces = 1;
    go(&scene);
    assert_int_equal(look(&scene), KV_STEP_HAND_OVER);
    scene.leader_id = 2;
    go(&scene);
    assert_int_equal(scene.members.n, 1);
    assert_int_equal(scene.members.list[0].id, 2);
    assert_int_equal(scene.members.last_id, 2);
}

static void a_node_that_never_came_is_removed(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 1);
    scene.sights[3].is_connected = false;
    scene.sights[3].n_absent = KV_MEMBER_ABSENT_LOOKS - 1;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[3].n_absent = KV_MEMBER_ABSENT_LOOKS;
    go(&scene);
    assert_int_equal(scene.members.n, 3);
    /* A voter stays, whatever happens to it. */
    scene.sights[2].n_absent = KV_MEMBER_ABSENT_LOOKS;
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void a_moved_node_says_so(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].address = "n2:4701";
    scene.sights[2].address = "m3:4701";
    go(&scene);
    assert_string_equal(scene.members.list[2].address, "m3:4701");
    scene.sights[1].address = "m3:4701"; /* another one's */
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[1].address = "127.0.0.1:0"; /* nobody can connect to it */
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void nodes_exchange_their_addresses(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].address = "n3:4701";
    scene.sights[2].address = "n2:4701";
    go(&scene);
    assert_string_equal(scene.members.list[1].address, "n3:4701");
    assert_string_equal(scene.members.list[2].address, "n2:4701");
    assert_int_equal(look(&scene), KV_STEP_NONE);
    /* One of the two is wrong, and nobody knows which. */
    scene.sights[1].address = scene.sights[2].address = "x:4701";
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void an_operator_moves_what_does_not_say_where_it_is(void **state)
{
    struct scene scene;
    struct kv_member_wish wish = {.kind = KV_WISH_MOVE, .id = 2, .address = "m2:4701"};

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].address = "n2:4701";
    assert_refused(&scene,
                   wish,
                   KV_CONDITION_FAILED,
                   "node 2 says that it is at n2:4701: start it with --peer-address m2:4701 "
                   "instead");
    /* Its host is gone, and comes back elsewhere. */
    scene.sights[1].is_connected = false;
    go_to(&scene, wish);
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

/* Its first start was cut short, and it takes the place of a node that had this address. */
static void a_newcomer_moves_to_the_place_that_it_takes(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].is_connected = false;
    go_to(&scene, to_add("x:4701", 99, 2));
    go_to(&scene, to_add("n2:4701", 99, 2));
    assert_string_equal(scene.members.list[3].address, "n2:4701");
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

static void a_member_keeps_the_name_that_it_has_said(void **state)
{
    struct scene scene;

    (void)state;
    set_up(&scene, 3, 0);
    scene.sights[1].name = "m2";
    scene.sights[2] = (struct kv_member_sight){.name = "m3"};
    assert_int_equal(look(&scene), KV_STEP_CHANGE);
    assert_string_equal(scene.next.list[1].name, "m2");
    assert_string_equal(scene.next.list[2].name, "");
    scene.members = scene.next;
    assert_int_equal(look(&scene), KV_STEP_NONE);
    scene.sights[1].name = NULL;
    assert_int_equal(look(&scene), KV_STEP_NONE);
}

/* Each first member may still have addresses of its own for the others. */
static void names_leave_a_cluster_unchanged(void **state)
{
    (void)state;
    for (int is_unchanged = 0; is_unchanged <= 1; is_unchanged++) {
        struct raft_configuration configuration;
        struct kv_members read;
        struct raft_buffer data;
        struct scene scene;

        set_up(&scene, 3, 0);
        scene.members.is_unchanged = is_unchanged;
        scene.members.last_id = is_unchanged ? 3 : 9;
        scene.sights[0].name = "m1";
        assert_int_equal(look(&scene), KV_STEP_CHANGE);
        assert_int_equal(kv_members_encode(&scene.next, &data), 0);
        assert_int_equal(kv_configuration_decode(kv_slice_of(data.base, data.len), &configuration),
                         0);
        assert_int_equal(kv_members_read(&configuration, &read), 0);
        assert_string_equal(read.list[0].name, "m1");
        assert_int_equal(read.is_unchanged, is_unchanged);
        assert_int_equal(read.last_id, scene.members.last_id);
        raft_configuration_close(&configuration);
        raft_free(data.base);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_single_node_logs_its_address_before_another_joins),
        cmocka_unit_test(members_come_back_from_the_log),
        cmocka_unit_test(first_members_say_no_last_id),
        cmocka_unit_test(what_is_no_configuration_of_ours_is_refused),
        cmocka_unit_test(guard_6_takes_single_changes_alone),
        cmocka_unit_test(guard_6_takes_one_more_or_one_less),
        cmocka_unit_test(a_node_is_added_once),
        cmocka_unit_test(a_node_that_cannot_be_added_hears_why),
        cmocka_unit_test(what_could_not_be_written_any_more_is_refused),
        cmocka_unit_test(who_could_be_spared_goes_only_with_yes),
        cmocka_unit_test(a_removed_node_is_removed),
        cmocka_unit_test(a_standby_is_promoted_when_it_has_all),
        cmocka_unit_test(a_standby_that_cannot_help_is_not_promoted),
        cmocka_unit_test(two_voters_are_a_wish),
        cmocka_unit_test(a_member_moves),
        cmocka_unit_test(one_becomes_three_becomes_five),
        cmocka_unit_test(a_node_that_stays_is_not_promoted),
        cmocka_unit_test(a_dead_voter_is_replaced),
        cmocka_unit_test(a_live_voter_is_replaced),
        cmocka_unit_test(a_live_voter_outlasts_a_dead_newcomer),
        cmocka_unit_test(a_live_voter_outlasts_those_that_are_behind),
        cmocka_unit_test(the_only_voter_is_replaced),
        cmocka_unit_test(a_node_that_never_came_is_removed),
        cmocka_unit_test(a_moved_node_says_so),
        cmocka_unit_test(nodes_exchange_their_addresses),
        cmocka_unit_test(an_operator_moves_what_does_not_say_where_it_is),
        cmocka_unit_test(a_newcomer_moves_to_the_place_that_it_takes),
        cmocka_unit_test(a_member_keeps_the_name_that_it_has_said),
        cmocka_unit_test(names_leave_a_cluster_unchanged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
