/* Lines of an export to one document: what a line may hold, and how a value continues. */
#include "client/kvctl/formats/joiner.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants the five above first */
#include <cmocka.h>

/* Adds the values as the lines of one key. Returns the first failure, and the joined value. */
static int join(const char *first, const char *second, char ret_json[256])
{
    const char *values[] = {first, second};
    struct kvctl_joiner joiner;
    int status = 0;

    kvctl_joiner_init(&joiner, "f");
    for (size_t i = 0; i < 2 && values[i] && status == 0; i++) {
        struct kvctl_node *line;
        char text[256];

        snprintf(text, sizeof text, "{\"value\":%s}\n", values[i]);
        status = kvctl_joiner_read(&joiner, kv_slice_str(text), 1, &line);
        if (status == 0) {
            status = kvctl_joiner_add(&joiner,
                                      kv_bytes_str("k"),
                                      kvctl_joiner_member(&joiner, line, "value"),
                                      i == 0 && second);
        }
    }
    if (status == 0) {
        struct kv_json_writer writer = {.file = fmemopen(ret_json, 256, "w")};

        kvctl_node_put_json(&writer, joiner.root.first);
        assert_int_equal(fclose(writer.file), 0);
    }
    kvctl_joiner_deinit(&joiner);
    return status;
}

static void test_joined(void **state)
{
    static const char *const cases[][3] = {
        {"\"a\"", NULL, "{\"$string\":\"a\"}"},
        {"[-0,1e3,1E+20,2.5e-7,true]", NULL, "[0,1000.0,1e20,2.4999999999999999e-7,true]"},
        {"\"a\"", "{\"$string\":\"b\"}", "{\"$string\":\"ab\"}"},
        {"{\"$list\":[1],\"$ttl_ms\":5}",
         "{\"$list\":[1,2],\"$ttl_ms\":5}",
         "{\"$list\":[1,1,2],\"$ttl_ms\":5}"},
        {"{\"$hash\":{\"a\":1,\"b\":2}}",
         "{\"$hash\":{\"c\":3,\"a\":{\"x\":4}}}",
         "{\"$hash\":{\"a\":{\"x\":4},\"b\":2,\"c\":3}}"},
        {"{\"$string\":\"a\",\"$flags\":\"18446744073709551615\"}",
         "{\"$string\":\"b\",\"$flags\":\"18446744073709551615\"}",
         "{\"$string\":\"ab\",\"$flags\":\"18446744073709551615\"}"},
    };
    char json[256];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(join(cases[i][0], cases[i][1], json), 0);
        assert_string_equal(json, cases[i][2]);
    }
}

static void test_refused(void **state)
{
    static const char *const cases[][2] = {
        {"[{\"a\":1,\"\\u0061\":2}]"},
        {"\"\\u0000\""},
        {"{\"\\u0000\":1}"},
        {"9223372036854775808"},
        {"1e999"},
        {"1}{"},
        {"{\"$list\":[]}", "{\"$set\":[]}"},
        {"{\"$list\":[]}", "{\"$list\":{}}"},
        {"{\"$ttl_ms\":1}", "{\"$ttl_ms\":2}"},
    };
    char json[256];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(join(cases[i][0], cases[i][1], json), KV_INVALID);
    }
}

/* Reads and adds a line whose member has so many nested arrays. */
static int add_nested(const char *member, size_t n)
{
    struct kvctl_joiner joiner;
    struct kvctl_node *line;
    char text[8192];
    const size_t at = (size_t)snprintf(text, sizeof text, "{%s:", member);
    int status;

    memset(text + at, '[', n);
    memset(text + at + n, ']', n);
    text[at + 2 * n] = '}';
    kvctl_joiner_init(&joiner, "f");
    status = kvctl_joiner_read(&joiner, kv_slice_of(text, at + 2 * n + 1), 1, &line);
    if (status == 0) {
        status = kvctl_joiner_add(
            &joiner, kv_bytes_str("k"), kvctl_joiner_member(&joiner, line, "value"), false);
    }
    kvctl_joiner_deinit(&joiner);
    return status;
}

static void test_nesting_limits_are_the_released_ones(void **state)
{
    (void)state;
    assert_int_equal(add_nested("\"value\"", 32), 0);
    assert_int_equal(add_nested("\"value\"", 33), KV_TOO_LARGE);
    assert_int_equal(add_nested("\"value\":[1],\"ignored\"", 2047), 0);
    assert_int_equal(add_nested("\"value\":[1],\"ignored\"", 2048), KV_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_joined),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_nesting_limits_are_the_released_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
