/* Answers in both protocols, and numbers as redis reads and prints them. */
#include "proto/redis/redis.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void write_all(struct kv_redis_out *out)
{
    kv_redis_write_text(out, "OK");
    kv_redis_write_error(out, "ERR %s", "a\r\nb");
    kv_redis_write_integer(out, INT64_MIN);
    kv_redis_write_string(out, "x");
    kv_redis_write_bulk(out, (struct kv_slice){0});
    kv_redis_write_digits(out, -12);
    kv_redis_write_nil(out);
    kv_redis_write_nil_array(out);
    kv_redis_write_double(out, 1.5);
    kv_redis_write_verbatim(out, kv_slice_str("hi"));
    kv_redis_write_array(out, 1);
    kv_redis_write_map(out, 2);
    kv_redis_write_set(out, 3);
    kv_redis_write_push(out, 4);
}

static void test_both_protocols(void **state)
{
    static const char *const expected[] = {
        "+OK\r\n-ERR a  b\r\n:-9223372036854775808\r\n$1\r\nx\r\n$0\r\n\r\n$3\r\n-12\r\n"
        "$-1\r\n*-1\r\n$3\r\n1.5\r\n$2\r\nhi\r\n*1\r\n*4\r\n*3\r\n*4\r\n",
        "+OK\r\n-ERR a  b\r\n:-9223372036854775808\r\n$1\r\nx\r\n$0\r\n\r\n$3\r\n-12\r\n"
        "_\r\n_\r\n,1.5\r\n=6\r\ntxt:hi\r\n*1\r\n%2\r\n~3\r\n>4\r\n",
    };

    (void)state;
    for (uint8_t protocol = 2; protocol <= 3; protocol++) {
        struct kv_buf buf;
        struct kv_redis_out out = {.to = &buf, .protocol = protocol};

        kv_buf_init(&buf, 4096);
        write_all(&out);
        assert_int_equal(out.status, 0);
        assert_int_equal(buf.size, strlen(expected[protocol - 2]));
        assert_memory_equal(buf.data, expected[protocol - 2], buf.size);
        kv_buf_deinit(&buf);
    }
}

/* Half an answer would be taken for the beginning of the next one. */
static void test_nothing_follows_a_failed_write(void **state)
{
    struct kv_buf buf;
    struct kv_redis_out out = {.to = &buf, .protocol = 2};

    (void)state;
    kv_buf_init(&buf, 64);
    kv_redis_write_text(&out, "OK");
    kv_redis_write_bulk(&out, kv_slice_of("0123456789012345678901234567890123456789", 40));
    kv_redis_write_raw(&out, kv_slice_of("0123456789012345678901234567890123456789", 40));
    assert_int_equal(out.status, KV_TOO_LARGE);
    kv_redis_write_integer(&out, 1);
    assert_true(buf.size < 64);
    assert_int_equal(buf.data[buf.size - 1], '\n');
    kv_buf_deinit(&buf);
}

static void test_integers(void **state)
{
    static const char *const wrong[] = {"",
                                        "-",
                                        "+1",
                                        " 1",
                                        "1 ",
                                        "01",
                                        "-0",
                                        "1.0",
                                        "0x1",
                                        "9223372036854775808",
                                        "-01",
                                        "-9223372036854775809",
                                        "111111111111111111111111"};
    static const struct {
        const char *text;
        int64_t value;
    } right[] = {{"0", 0},
                 {"-7", -7},
                 {"1234567890", 1234567890},
                 {"9223372036854775807", INT64_MAX},
                 {"-9223372036854775808", INT64_MIN}};
    char text[KV_INT64_DIGITS_MAX];
    int64_t value;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(kv_int64_parse(kv_slice_str(wrong[i]), &value));
    }
    for (size_t i = 0; i < sizeof right / sizeof right[0]; i++) {
        assert_true(kv_int64_parse(kv_slice_str(right[i].text), &value));
        assert_int_equal(value, right[i].value);
        assert_int_equal(kv_int64_format(value, text), strlen(right[i].text));
        assert_memory_equal(text, right[i].text, strlen(right[i].text));
    }
}

static void test_doubles(void **state)
{
    static const char *const wrong[] = {"", " 1", "1 ", "nan", "x", "1e999", "1,5"};
    static const struct {
        const char *text;
        double value;
        const char *printed;
    } right[] = {
        {"0.1", 0.1, "0.1"},
        {"3", 3, "3"},
        {"1e3", 1000, "1000"},
        {"-0.0", -0.0, "-0"},
        {"inf", INFINITY, "inf"},
        {"-Infinity", -INFINITY, "-inf"},
        {"0.30000000000000004", 0.1 + 0.2, "0.30000000000000004"},
        {"1e100", 1e100, "1e+100"},
    };
    char text[KV_REDIS_DOUBLE_BYTES];
    double value;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(kv_redis_parse_double(kv_slice_str(wrong[i]), &value));
    }
    for (size_t i = 0; i < sizeof right / sizeof right[0]; i++) {
        assert_true(kv_redis_parse_double(kv_slice_str(right[i].text), &value));
        assert_true(value == right[i].value);
        assert_int_equal(kv_redis_format_double(text, value), strlen(right[i].printed));
        assert_string_equal(text, right[i].printed);
    }
}

static void test_short_decimals_are_those_of_strtod(void **state)
{
    uint64_t random = 1;

    (void)state;
    for (size_t i = 0; i < 300000; i++) {
        char text[20] = "", *end;
        double value, expected;

        for (size_t at = 0; at <= i % 18; at++) {
            random = random * UINT64_C(6364136223846793005) + 1;
            text[at] = "00123456789.-"[(random >> 33) % (at < 2 ? 13 : 12)];
        }
        expected = strtod(text, &end);
        assert_int_equal(kv_redis_parse_double(kv_slice_str(text), &value), *end == '\0');
        if (*end == '\0') {
            assert_memory_equal(&value, &expected, sizeof value);
        }
    }
}

static void test_small_integers_are_those_of_printf(void **state)
{
    struct kv_buf buf;
    char text[16];

    (void)state;
    kv_buf_init(&buf, 1024);
    for (int i = -1100; i <= 11000; i++) {
        kv_buf_clear(&buf);
        kv_redis_write_integer(&(struct kv_redis_out){.to = &buf}, i);
        assert_int_equal(buf.size, snprintf(text, sizeof text, ":%d\r\n", i));
        assert_memory_equal(buf.data, text, buf.size);
    }
    kv_buf_deinit(&buf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_both_protocols),
        cmocka_unit_test(test_nothing_follows_a_failed_write),
        cmocka_unit_test(test_integers),
        cmocka_unit_test(test_doubles),
        cmocka_unit_test(test_short_decimals_are_those_of_strtod),
        cmocka_unit_test(test_small_integers_are_those_of_printf),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
