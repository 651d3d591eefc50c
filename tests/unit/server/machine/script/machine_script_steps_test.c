/* Which steps the calls of a script give back, before and after an upgrade. */
#include "tests/support/c/machine/access_rig.h"

/* The store does not grow while the first loop tests the members. */
#define TEST_THEN_ADD                                                                  \
    "script { text: 'local new = {} for i = 1, 100000 do "                             \
    "if redis.call(\"sismember\", \"s\", i) == 0 then new[#new + 1] = i % 10 end end " \
    "for _, member in ipairs(new) do redis.call(\"sadd\", \"s\", member) end' }"

static void an_upgrade_lets_calls_pay_without_data(void **state)
{
    struct access_rig rig = {0};

    (void)state;
    machine_rig_open(&rig.rig, 1);
    rig.rig.version = KV_SINCE_LARGE_SCRIPTS - 1;
    EXPECT(&rig, NOBODY, OK, "config_set { name: 'work-limit' value: 16000000 }");
    EXPECT(&rig, NOBODY, TOO_LARGE, "%s", TEST_THEN_ADD);
    assert_string_equal(rig.reply->hint->limit, "script-steps");

    rig.rig.version = KV_SINCE_LARGE_SCRIPTS;
    EXPECT(&rig, NOBODY, OK, "%s", TEST_THEN_ADD);
    EXPECT(&rig, NOBODY, TOO_LARGE, "script { text: 'while true do redis.call(\"ping\") end' }");
    EXPECT(&rig,
           NOBODY,
           TOO_LARGE,
           "script { text: 'while true do redis.call(\"scard\", \"s\") end' }");
    assert_string_equal(rig.reply->hint->limit, "script-steps");
    access_rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_upgrade_lets_calls_pay_without_data)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
