/* A member that was added before its node exists gives its id to one node. */
#include "proto/reserved_member.h"
#include "raft/members/members.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct kv_members members;
static struct kv_error error;

static enum kv_member_step add(uint64_t nonce, bool rejoins)
{
    static const struct kv_member_sight sights[KV_MEMBERS_MAX] = {{.is_connected = true}};
    const struct kv_members_view view = {&members, sights, 1, 5};
    const struct kv_member_wish wish = {
        .kind = KV_WISH_ADD, .address = "new:4701", .nonce = nonce, .rejoins = rejoins};
    struct kv_members next;
    const enum kv_member_step step = kv_members_plan(&view, &wish, &next, &error);

    if (step == KV_STEP_CHANGE) {
        assert_true(kv_guard_6_is_single(&members, &next));
        members = next;
    }
    return step;
}

static void test_only_the_first_node_gets_the_id(void **state)
{
    (void)state;
    for (int rejoins = 0; rejoins <= 1; rejoins++) {
        members = (struct kv_members){
            .list = {{.id = 1, .address = "first:4701", .is_voter = true}}, .n = 1, .last_id = 1};
        assert_int_equal(add(kv_reserved_nonce(1), false), KV_STEP_CHANGE);
        assert_int_equal(add(kv_reserved_nonce(2), false), KV_STEP_REFUSED);

        assert_int_equal(add(77, rejoins), KV_STEP_CHANGE);
        assert_int_equal(add(77, rejoins), KV_STEP_NONE);
        assert_int_equal(members.n, 2);
        assert_int_equal(members.list[1].id, 2);
        assert_int_equal(members.list[1].nonce, 77);

        /* The node has lost its files, and with them what it has confirmed. */
        assert_int_equal(add(78, false), KV_STEP_REFUSED);
        assert_int_equal(error.status, KV_EXISTS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_the_first_node_gets_the_id)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
