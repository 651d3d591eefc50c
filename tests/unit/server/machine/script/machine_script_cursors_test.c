/* The cursors of logged scripts, without a node's table. */
#include "server/machine/script/stored.h"
#include "tests/support/c/machine/access_rig.h"

#include <stdio.h>
#include <string.h>

static int open_rig(void **state)
{
    static struct access_rig rig;

    access_rig_open(&rig, 1);
    *state = &rig;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(*state);
    return 0;
}

static void fill(struct access_rig *rig, unsigned n)
{
    EXPECT(rig,
           ADMIN,
           OK,
           "script { text: 'for i = 1, %u do redis.call(\"set\", \"k\" .. i, i) end' }",
           n);
}

#define SCAN_STEP                                              \
    "script { text: 'local r = redis.call(\"scan\", ARGV[1]) " \
    "return {tostring(tonumber(r[1])), #r[2], r[2][1]}' arguments: '%s' }"

/* Makes a step of SCAN in a script, and replaces the cursor. Tells whether the walk began there. */
static bool scan_begins(struct access_rig *rig, uint64_t user, char cursor[32])
{
    ProtobufCBinaryData next;

    EXPECT(rig, user, OK, SCAN_STEP, cursor);
    assert_int_equal(rig->reply->script->n_values, 4);
    next = rig->reply->script->values[1]->text;
    snprintf(cursor, 32, "%.*s", (int)next.len, (const char *)next.data);
    return kv_slice_equal(kv_slice_of_proto(rig->reply->script->values[3]->text),
                          kv_slice_str("k1"));
}

static void a_cursor_leads_on_in_a_later_run(void **state)
{
    struct access_rig *rig = *state;
    const uint64_t other = add_user(rig, "other", GRANT("k", "read: 1"));
    char cursor[32] = "0", foreign[32];
    int64_t n = 0;

    fill(rig, 35);
    do {
        memcpy(foreign, cursor, sizeof foreign);
        assert_true(scan_begins(rig, other, foreign));
        assert_int_equal(scan_begins(rig, ADMIN, cursor), n == 0);
        n += rig->reply->script->values[2]->integer;
        machine_rig_reload(&rig->rig);
    } while (strcmp(cursor, "0") != 0);
    assert_int_equal(n, 35);
    EXPECT(rig,
           ADMIN,
           OK,
           "script { text: 'local c, n = 12, 0 repeat local r = redis.call(\"scan\", c) c = r[1] "
           "n = n + redis.call(\"del\", unpack(r[2])) until c == \"0\" return n' }");
    assert_int_equal(rig->reply->script->values[0]->integer, 35);
}

static void an_open_cursor_outlasts_the_continued_ones(void **state)
{
    struct access_rig *rig = *state;
    char paused[32] = "0", cursor[32] = "0";

    fill(rig, 11000);
    assert_true(scan_begins(rig, ADMIN, paused));
    do {
        (void)scan_begins(rig, ADMIN, cursor);
    } while (strcmp(cursor, "0") != 0);
    assert_int_equal(kv_scripts_count(rig->rig.machine->scripts, KV_SCRIPTS_CURSOR),
                     KV_LUA_CURSORS_MAX);
    assert_false(scan_begins(rig, ADMIN, paused));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_cursor_leads_on_in_a_later_run, open_rig, close_rig),
        cmocka_unit_test_setup_teardown(
            an_open_cursor_outlasts_the_continued_ones, open_rig, close_rig),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
