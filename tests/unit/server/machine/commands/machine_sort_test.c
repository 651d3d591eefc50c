/* Sort: what redis-server cannot show (test_redis_scripts.py): the past, limits and rights. */
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/request.h"

static struct access_rig rig;

static int open_rig(void **state)
{
    (void)state;
    access_rig_open(&rig, 1);
    EXPECT(&rig, ADMIN, OK, "list_push { key: 'ids' elements: '1' elements: '2' elements: '3' }");
    EXPECT(&rig, ADMIN, OK, "put { key: 'age:1' value: '40' }");
    EXPECT(&rig, ADMIN, OK, "counter_set { key: 'age:2' value: 7 }");
    return 0;
}

static int close_rig(void **state)
{
    (void)state;
    access_rig_close(&rig);
    return 0;
}

/* Each value is followed by a space; an absent one is "-". */
static void expect_values(const char *expected)
{
    const Kv__SortResult *result = rig.reply->sort;
    char text[256] = "";
    size_t size = 0;

    assert_int_equal(rig.reply->result_case, KV__REPLY__RESULT_SORT);
    for (size_t i = 0; i < result->n_values; i++) {
        size += (size_t)snprintf(text + size,
                                 sizeof text - size,
                                 "%.*s ",
                                 result->present[i] ? (int)result->values[i].len : 1,
                                 result->present[i] ? (const char *)result->values[i].data : "-");
    }
    assert_string_equal(text, expected);
}

static void all_keys_are_read_at_the_revision(void **state)
{
    const long long revision = rig.reply->revision;

    (void)state;
    EXPECT(&rig, ADMIN, OK, "put { key: 'age:3' value: '99' }");
    EXPECT(&rig, ADMIN, OK, "list_remove { key: 'ids' element: '1' }");
    EXPECT(&rig, ADMIN, OK, "sort { key: 'ids' by: 'age:*' get: '#' get: 'age:*' }");
    expect_values("2 7 3 99 ");
    EXPECT(&rig,
           ADMIN,
           OK,
           "sort { key: 'ids' by: 'age:*' get: '#' get: 'age:*' at_revision: %lld }",
           revision);
    expect_values("3 - 2 7 1 40 ");
    EXPECT(&rig, ADMIN, FUTURE_REVISION, "sort { key: 'none' at_revision: 999 }");
}

static void a_large_list_is_stored_in_its_own_place(void **state)
{
    (void)state;
    for (unsigned i = 4; i <= 300; i++) {
        EXPECT(&rig, ADMIN, OK, "list_push { key: 'ids' elements: '%u' }", i * 7 % 297 + 4);
    }
    EXPECT(&rig, ADMIN, OK, "sort { key: 'ids' store: 'ids' descending: 1 }");
    assert_int_equal(rig.reply->sort->stored, 300);
    machine_rig_reload(&rig.rig);
    EXPECT(&rig, ADMIN, OK, "sort { key: 'ids' unsorted: 1 offset: 1 limit: 3 }");
    expect_values("299 298 297 ");
}

static void each_look_up_is_work(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 600; i++) {
        EXPECT(&rig, ADMIN, OK, "set_add { key: 'many' members: '%u' }", i);
    }
    EXPECT(&rig, ADMIN, OK, "config_set { name: 'work-limit' value: 1000 }");
    EXPECT(&rig, ADMIN, OK, "sort { key: 'many' limit: 2 store: 'to' }");
    EXPECT(&rig, ADMIN, TOO_LARGE, "sort { key: 'many' limit: 1 store: 'to' by: 'age:*' }");
    EXPECT(&rig, ADMIN, TOO_LARGE, "sort { key: 'many' store: 'to' get: '#' get: '#' }");
    assert_string_equal(rig.reply->hint->limit, "work-limit");
    EXPECT(&rig, ADMIN, OK, "sort { key: 'to' }");
    expect_values("0 1 ");
}

/* Also where the elements lead only to keys that the user may read, or to none. */
static void a_pattern_needs_all_keys_with_its_prefix(void **state)
{
    const uint64_t user = add_user(&rig, "u", GRANT("ids", "read: 1") GRANT("age:", "read: 1"));

    (void)state;
    EXPECT(&rig, user, OK, "sort { key: 'ids' by: 'age:*' get: 'age:1*->x' get: 'no star' }");
    EXPECT(&rig, user, PERMISSION, "sort { key: 'ids' by: 'age*' }");
    EXPECT(&rig, user, PERMISSION, "sort { key: 'ids' get: '#' get: 'secret:*' }");
    EXPECT(&rig, user, PERMISSION, "sort { key: 'ids:none' get: '*' }");
    EXPECT(&rig, user, PERMISSION, "sort { key: 'ids' store: 'ids' }");
}

static void bad_input_is_refused(void **state)
{
    static uint8_t stars[KV_KEY_BYTES_MAX + 1];
    ProtobufCBinaryData patterns[KV_SORT_PATTERNS_MAX + 1] = {{sizeof stars, stars}};
    Kv__Sort sort = KV__SORT__INIT;
    Kv__Request request = request_for(&sort);

    (void)state;
    EXPECT(&rig, ADMIN, INVALID, "sort { }");
    EXPECT(&rig, ADMIN, WRONG_TYPE, "sort { key: 'age:1' }");
    EXPECT(&rig, ADMIN, OK, "put { key: 'age:3' value: 'old' }");
    EXPECT(&rig, ADMIN, NOT_A_NUMBER, "sort { key: 'ids' by: 'age:*' store: 'ids' }");
    assert_non_null(strstr(rig.reply->message, "\"3\""));
    memset(stars, '*', sizeof stars);
    request.identity = ADMIN;
    sort.key = machine_rig_bytes("ids");
    sort.get = patterns;
    sort.n_get = 1;
    machine_rig_refuse(&rig.rig, &request, KV__CODE__TOO_LARGE);
    /* With an element in it, the name is longer than any key. */
    patterns[0].len--;
    EXPECT(&rig, ADMIN, OK, "list_push { key: 'ids' elements: '1000' }");
    machine_rig_expect(&rig.rig, &request, KV__CODE__OK);
    sort.n_get = KV_SORT_PATTERNS_MAX + 1;
    machine_rig_refuse(&rig.rig, &request, KV__CODE__TOO_LARGE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(all_keys_are_read_at_the_revision),
        TEST(a_large_list_is_stored_in_its_own_place),
        TEST(each_look_up_is_work),
        TEST(a_pattern_needs_all_keys_with_its_prefix),
        TEST(bad_input_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
