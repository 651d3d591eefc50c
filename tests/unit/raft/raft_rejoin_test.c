/* What the leader plans for a node that has lost its files and asks for its former place. */
#include "raft/members/members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

/* Three voters. Node 3 is away, and a new node asks from its address. */
struct scene {
    struct kv_members members;
    struct kv_member_sight sights[KV_MEMBERS_MAX];
    struct kv_member_wish wish;
    struct kv_error error;
};

static const struct scene lost_third = {
    .members = {.list = {{.id = 1, .is_voter = true, .address = "a:1"},
                         {.id = 2, .is_voter = true, .address = "b:1"},
                         {.id = 3, .is_voter = true, .address = "c:1"}},
                .n = 3,
                .last_id = 3},
    .sights = {{.is_connected = true}, {.is_connected = true}},
    .wish = {.kind = KV_WISH_ADD, .address = "c:1", .nonce = 7, .rejoins = true},
};

/* Commits the change, if there is one. */
static enum kv_member_step ask(struct scene *scene)
{
    const struct kv_members_view view = {&scene->members, scene->sights, 1, 5};
    struct kv_members next;
    const enum kv_member_step step = kv_members_plan(&view, &scene->wish, &next, &scene->error);

    if (step == KV_STEP_CHANGE) {
        assert_true(kv_guard_6_is_single(&scene->members, &next));
        scene->members = next;
    }
    return step;
}

static void assert_added(const struct scene *scene, uint64_t id, uint64_t replaces)
{
    assert_int_equal(scene->members.n, 4);
    assert_int_equal(scene->members.list[3].id, id);
    assert_int_equal(scene->members.list[3].replaces, replaces);
    assert_false(scene->members.list[3].is_voter);
}

static void it_replaces_the_voter_at_its_address_once(void **state)
{
    struct scene scene = lost_third;

    (void)state;
    assert_int_equal(ask(&scene), KV_STEP_CHANGE);
    assert_int_equal(ask(&scene), KV_STEP_NONE);
    assert_added(&scene, 4, 3);
}

static void a_member_that_answers_stays(void **state)
{
    struct scene scene = lost_third;

    (void)state;
    scene.sights[2].is_connected = true;
    assert_int_equal(ask(&scene), KV_STEP_REFUSED);
    assert_int_equal(scene.error.status, KV_BUSY);
    assert_non_null(strstr(scene.error.message, "node 3 still answers at c:1"));
}

static void a_lost_replacement_is_removed_first(void **state)
{
    struct scene scene = lost_third;

    (void)state;
    assert_int_equal(ask(&scene), KV_STEP_CHANGE);
    scene.wish.nonce++;
    scene.sights[3].is_connected = true;
    assert_int_equal(ask(&scene), KV_STEP_REFUSED);
    scene.sights[3].is_connected = false;
    assert_int_equal(ask(&scene), KV_STEP_CHANGE);
    assert_int_equal(scene.members.n, 3);
    assert_int_equal(ask(&scene), KV_STEP_CHANGE);
    assert_added(&scene, 5, 3);
}

static void at_a_free_address_it_replaces_no_member(void **state)
{
    struct scene scene = lost_third;

    (void)state;
    scene.wish.address = "d:1";
    assert_int_equal(ask(&scene), KV_STEP_CHANGE);
    assert_added(&scene, 4, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_replaces_the_voter_at_its_address_once),
        cmocka_unit_test(a_member_that_answers_stays),
        cmocka_unit_test(a_lost_replacement_is_removed_first),
        cmocka_unit_test(at_a_free_address_it_replaces_no_member),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
