/* The memcached front over a machine: what a real node cannot be made to show at will. */
#include "tests/support/c/net/memcached_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static int set_up(void **state)
{
    static struct memcached_rig rig;

    memcached_rig_open(&rig);
    *state = &rig;
    return 0;
}

static int tear_down(void **state)
{
    memcached_rig_close(*state);
    return 0;
}

static const char *say(struct memcached_rig *rig, const char *commands)
{
    rig->n_requests = 0;
    memcached_rig_feed(rig, kv_slice_str(commands), SIZE_MAX);
    assert_int_equal(kv_buf_append(&rig->out, "", 1), 0);
    return (const char *)rig->out.data;
}

static void pass_seconds(struct memcached_rig *rig, int64_t seconds)
{
    rig->cluster_time_ms += seconds * 1000;
    memcached_rig_apply(rig, NULL, NULL);
}

static void an_unknown_outcome_is_called_so(void **state)
{
    static const char *const writes[] = {"set a 0 0 1\r\nv\r\n",
                                         "add a 0 0 1\r\nv\r\n",
                                         "cas a 0 0 1 5\r\nv\r\n",
                                         "append a 0 0 1\r\nv\r\n",
                                         "delete a\r\n",
                                         "incr a 1\r\n",
                                         "touch a 1\r\n",
                                         "gat 1 a b\r\n",
                                         "flush_all\r\n",
                                         "ms a 1 q\r\nv\r\n",
                                         "md a q\r\n",
                                         "ma a q\r\n",
                                         "mg a q T1\r\n"};
    static const Kv__Code codes[] = {KV__CODE__OUTCOME_UNKNOWN,
                                     KV__CODE__DEADLINE,
                                     KV__CODE__SESSION_EXPIRED,
                                     KV__CODE__INTERNAL};
    struct memcached_rig *rig = *state;

    for (size_t i = 0; i < 2 * sizeof codes / sizeof codes[0]; i++) {
        rig->refusal = codes[i / 2];
        rig->groups = i % 2;
        for (size_t j = 0; j < sizeof writes / sizeof writes[0]; j++) {
            assert_string_equal(
                say(rig, writes[j]),
                "SERVER_ERROR the write may or may not have been done: two  lines\r\n");
        }
        assert_string_equal(say(rig, "get a\r\n"), "SERVER_ERROR two  lines\r\n");
        assert_string_equal(say(rig, "delete a noreply\r\n"), "");
    }
    rig->refusal = KV__CODE__NO_LEADER;
    assert_string_equal(say(rig, writes[0]), "SERVER_ERROR two  lines\r\n");
}

static void a_binary_status_tells_an_unknown_outcome(void **state)
{
    static const uint8_t quiet_delete[25] = {0x80, 0x14, [3] = 1, [11] = 1, [24] = 'k'};
    struct memcached_rig *rig = *state;

    for (int is_unknown = 0; is_unknown < 2; is_unknown++) {
        rig->refusal = is_unknown ? KV__CODE__OUTCOME_UNKNOWN : KV__CODE__NO_LEADER;
        memcached_rig_feed(rig, kv_slice_of(quiet_delete, sizeof quiet_delete), 1);
        assert_true(rig->out.size > 24);
        assert_int_equal(kv_get_u16_be(rig->out.data + 6), is_unknown ? 0x84 : 0x86);
    }
}

static void a_lost_result_is_no_success(void **state)
{
    struct memcached_rig *rig = *state;
    const Kv__Reply lost = KV__REPLY__INIT;

    rig->groups = true;
    say(rig, "add a 0 0 1\r\nv\r\nget a\r\n");
    kv_buf_clear(&rig->out);
    assert_int_equal(kv_memcached_render(rig->call, &lost, &rig->out), 0);
    assert_int_equal(kv_buf_append(&rig->out, "", 1), 0);
    assert_string_equal((const char *)rig->out.data,
                        "SERVER_ERROR the write may or may not have been done: the answer was lost "
                        "with the leader\r\nSERVER_ERROR the answer was lost with the leader\r\n");
}

static void items_expire(void **state)
{
    struct memcached_rig *rig = *state;

    say(rig, "set a 0 10 0\r\n\r\nset b 0 1800000020 0\r\n\r\nset c 0 2592000 0\r\n\r\n");
    assert_string_equal(say(rig, "set d 0 2592001 0\r\n\r\nmg a t\r\nmg b t\r\nmg c t\r\nmg d\r\n"),
                        "STORED\r\nHD t10\r\nHD t20\r\nHD t2592000\r\nEN\r\n");
    assert_string_equal(say(rig, "ma n N5 T7 t J9\r\nma n t T8 v\r\nmg n t\r\n"),
                        "HD t7\r\nVA 2 t7\r\n10\r\nHD t8\r\n");
    pass_seconds(rig, 11);
    assert_string_equal(say(rig, "mg a\r\nme b\r\n"),
                        "EN\r\nME b exp=9 la=0 cas=3 fetch=no cls=1 size=3\r\n");
}

static void a_delayed_flush_ends_the_items_that_exist(void **state)
{
    struct memcached_rig *rig = *state;
    char command[32];

    for (int i = 0; i < 10; i++) {
        snprintf(command, sizeof command, "ms k%d 0 T%d\r\n\r\n", i, i * 10);
        say(rig, command);
    }
    assert_string_equal(say(rig, "flush_all 25\r\n"), "OK\r\n");
    assert_int_equal(rig->n_requests, 5);
    assert_string_equal(say(rig, "mg k0 t\r\nmg k1 t\r\nmg k9 t\r\nms later 0 q\r\n\r\n"),
                        "HD t25\r\nHD t10\r\nHD t25\r\n");
    pass_seconds(rig, 26);
    assert_string_equal(say(rig, "get k0 k1 k2 k3 k4 k5 k6 k7 k8 k9 later\r\n"),
                        "VALUE later 0 0\r\n\r\nEND\r\n");
}

static void a_hit_of_mg_is_one_read(void **state)
{
    struct memcached_rig *rig = *state;
    uint64_t index;

    assert_string_equal(say(rig, "mg a N100\r\nms a 1 T100\r\nv\r\n"), "HD W\r\nHD\r\n");
    index = rig->log_index;
    assert_string_equal(say(rig, "mg a N100 R30 v\r\n"), "VA 1\r\nv\r\n");
    assert_int_equal(rig->n_requests, 1);
    assert_int_equal(rig->log_index, index);
    pass_seconds(rig, 80);
    assert_string_equal(say(rig, "mg a R30\r\nmg a R30\r\n"), "HD W\r\nHD Z\r\n");
}

static void a_long_get_has_one_end(void **state)
{
    enum { KEYS = 2 * KV_MEMCACHED_GET_KEYS_MAX };
    static char line[2 * KEYS + 16] = "get a";
    struct memcached_rig *rig = *state;

    for (size_t i = 0; i < KEYS; i++) {
        memcpy(line + 5 + 2 * i, i + 1 < KEYS ? " x" : " a\r\nmn\r\n", i + 1 < KEYS ? 3 : 9);
    }
    say(rig, "set a 0 0 0\r\n\r\n");
    assert_string_equal(say(rig, line), "VALUE a 0 0\r\n\r\nVALUE a 0 0\r\n\r\nEND\r\nMN\r\n");
    assert_int_equal(rig->n_requests, 3);
    rig->refusal = KV__CODE__BUSY;
    assert_string_equal(say(rig, line), "SERVER_ERROR two  lines\r\nMN\r\n");
}

static void a_dump_needs_the_time_and_ends_its_connection_at_an_error(void **state)
{
    static const char dump[] = "stats cachedump 1 0\r\nmn\r\n";
    struct memcached_rig *rig = *state;

    say(rig, "set a 0 2000000000 2\r\nhi\r\n");
    assert_string_equal(say(rig, dump), "ITEM a [2 b; 2000000000 s]\r\nEND\r\nMN\r\n");
    rig->host.epoch_ms = 0;
    assert_string_equal(
        say(rig, dump),
        "SERVER_ERROR the node does not know the cluster's time yet: try again\r\n");
    rig->refusal = KV__CODE__BUSY;
    assert_string_equal(say(rig, dump), "SERVER_ERROR two  lines\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_unknown_outcome_is_called_so, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_binary_status_tells_an_unknown_outcome, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_result_is_no_success, set_up, tear_down),
        cmocka_unit_test_setup_teardown(items_expire, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_delayed_flush_ends_the_items_that_exist, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_hit_of_mg_is_one_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_get_has_one_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_dump_needs_the_time_and_ends_its_connection_at_an_error, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
