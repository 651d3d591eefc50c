/* Times, sizes, truth words and addresses: what each spelling means, and what has no meaning. */
#include "common/text/spelling.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

#define S 1000ULL
#define M (60 * S)
#define H (60 * M)
#define D (24 * H)
#define K 1024ULL

struct amount {
    const char *text;
    uint64_t value;
};

static void
check_amounts(int (*parse)(const char *, uint64_t *), const struct amount *cases, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        uint64_t value = 7;

        if (parse(cases[i].text, &value) != 0 || value != cases[i].value) {
            fail_msg("\"%s\" is %llu, wanted %llu",
                     cases[i].text,
                     (unsigned long long)value,
                     (unsigned long long)cases[i].value);
        }
    }
}

static void
check_refused(int (*parse)(const char *, uint64_t *), const char *const *cases, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        uint64_t value = 7;

        if (parse(cases[i], &value) != KV_INVALID || value != 7) {
            fail_msg("\"%s\" is taken, as %llu", cases[i], (unsigned long long)value);
        }
    }
}

static void test_times(void **state)
{
    static const struct amount cases[] = {
        {"500ms", 500},
        {"5s", 5 * S},
        {"90s", 90 * S},
        {"2m", 2 * M},
        {"5min", 5 * M},
        {"5 min", 5 * M},
        {"5 Minutes", 5 * M},
        {"1h", H},
        {"2hours", 2 * H},
        {"1.5h", 90 * M},
        {".5h", 30 * M},
        {"1h30m", 90 * M},
        {"1h 30m", 90 * M},
        {"1d12h30m15s500ms", D + 12 * H + 30 * M + 15 * S + 500},
        {"2d", 2 * D},
        {"7D", 7 * D},
        {"2w", 14 * D},
        {" 10s\r\n", 10 * S},
        {"0.25s", 250},
        {"0.3333333333333h", 20 * M},
        {"1.0006s", 1001},
        {"0s", 0},
        {"0", 0},
        {"0010s", 10 * S},
        {"18446744073709551615ms", UINT64_MAX},
        {"99999999999999999999999s", UINT64_MAX},
        {"30500568904943w", UINT64_MAX},
    };
    static const char *const refused[] = {
        "",       "60",
        "60 ",    "s",
        "5x",     "5 s x",
        "-5s",    "+5s",
        "1h30",   "30m1h",
        "1h1h",   "5M",
        "1,5h",   "1e3s",
        "0x5s",   "5us",
        "1:30",   "five",
        "5s,",    ".s",
        "1..5s",  "0.0001ms",
        "00",     "5 m s",
        "1.5.5s", "5secondsandmore",
        "nan",
    };

    (void)state;
    check_amounts(kv_parse_time, cases, sizeof cases / sizeof cases[0]);
    check_refused(kv_parse_time, refused, sizeof refused / sizeof refused[0]);
}

static void test_sizes(void **state)
{
    static const struct amount cases[] = {
        {"100B", 100},
        {"100 bytes", 100},
        {"4K", 4 * K},
        {"4kb", 4 * K},
        {"4KiB", 4 * K},
        {"64M", 64 * K * K},
        {"64MB", 64 * K * K},
        {"64mb", 64 * K * K},
        {"64MiB", 64 * K * K},
        {"64 MiB", 64 * K * K},
        {"1G", K * K * K},
        {"1.5G", K * K * K * 3 / 2},
        {"0.5GiB", K * K * K / 2},
        {"1T", K * K * K * K},
        {"0.1M", 104858},
        {"0B", 0},
        {"0", 0},
        {"16777216T", UINT64_MAX},
    };
    static const char *const refused[] = {
        "", "1048576", "64X", "64MiBs", "1G500M", "-1G", "G", "64 M B", "0.1B", "64m/s", "1P"};

    (void)state;
    check_amounts(kv_parse_size, cases, sizeof cases / sizeof cases[0]);
    check_refused(kv_parse_size, refused, sizeof refused / sizeof refused[0]);
}

/* What is written reads back. */
static void test_formats(void **state)
{
    static const struct amount times[] = {
        {"0ms", 0}, {"600ms", 600}, {"10m", 10 * M}, {"90s", 90 * S}, {"30d", 30 * D}};
    static const struct amount sizes[] = {{"0B", 0},
                                          {"1000B", 1000},
                                          {"960KiB", 960 * K},
                                          {"256MiB", 256 * K * K},
                                          {"1TiB", 1ULL << 40}};
    char text[KV_AMOUNT_TEXT_BYTES];

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        assert_string_equal(kv_format_time(times[i].value, text), times[i].text);
        assert_string_equal(kv_format_size(sizes[i].value, text), sizes[i].text);
    }
    check_amounts(kv_parse_time, times, sizeof times / sizeof times[0]);
    check_amounts(kv_parse_size, sizes, sizeof sizes / sizeof sizes[0]);
    assert_string_equal(kv_format_size(UINT64_MAX, text), "18446744073709551615B");
    assert_string_equal(kv_format_time(UINT64_MAX, text), "18446744073709551615ms");
}

static void test_truth(void **state)
{
    static const char *const yes[] = {"true", "True", "TRUE", "yes", "Yes", "on", "y", "1", " on "};
    static const char *const no[] = {"false", "False", "no", "NO", "off", "Off", "n", "0", "no\r"};
    static const char *const neither[] = {"", " ", "tru", "yess", "2", "null", "t"};
    bool truth;

    (void)state;
    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++) {
        truth = false;
        assert_int_equal(kv_parse_truth(yes[i], &truth), 0);
        assert_true(truth);
        assert_int_equal(kv_parse_truth(no[i], &truth), 0);
        assert_false(truth);
    }
    for (size_t i = 0; i < sizeof neither / sizeof neither[0]; i++) {
        assert_int_equal(kv_parse_truth(neither[i], &truth), KV_INVALID);
    }
}

static void test_addresses(void **state)
{
    static const struct {
        const char *text;
        unsigned port;
        const char *address; /* NULL: refused */
    } cases[] = {
        {"a:1", 0, "a:1"},
        {" node-1.example:4700\r", 0, "node-1.example:4700"},
        {"a", 4700, "a:4700"},
        {"a", 0, NULL},
        {"a:1", 4700, "a:1"},
        {"http://a:1", 0, "a:1"},
        {"HTTP://a:1/", 0, "a:1"},
        {"tcp://[::1]:1/", 0, "[::1]:1"},
        {"http://a", 4700, "a:4700"},
        {"http://a/", 4700, "a:4700"},
        {"[::1]:1", 0, "[::1]:1"},
        {"[::1]", 4700, "[::1]:4700"},
        {"[::1]", 0, NULL},
        {"[::1]1", 4700, NULL},
        {"[::1", 4700, NULL},
        {"::1", 4700, NULL},
        {"::1:4700", 4700, NULL},
        {":4700", 0, ":4700"},
        {"*:4700", 0, "*:4700"},
        {"a:0", 0, "a:0"},
        {"a:", 4700, NULL},
        {"a:x", 4700, NULL},
        {"a:-1", 4700, NULL},
        {"a:65535", 0, "a:65535"},
        {"a:65536", 4700, NULL},
        {"a:100000", 4700, NULL},
        {"a b:1", 0, NULL},
        {"a:1/", 0, "a:1"},
        {"a:1//", 0, NULL},
        {"a:1/path", 0, NULL},
        {"http://a:1/path", 0, NULL},
        {"https://a:1", 0, NULL},
        {"user@a:1", 0, NULL},
        {"", 0, NULL},
        {"http://", 4700, NULL},
    };
    char address[KV_ADDRESS_BYTES];
    char host[KV_NAME_BYTES_MAX + 2];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int status = kv_parse_address(kv_slice_str(cases[i].text), cases[i].port, address);

        if (status != (cases[i].address ? 0 : KV_INVALID) ||
            (cases[i].address && strcmp(address, cases[i].address) != 0)) {
            fail_msg("\"%s\" gives %d, \"%s\"", cases[i].text, status, status ? "" : address);
        }
    }
    memset(host, 'h', sizeof host);
    assert_int_equal(kv_parse_address(kv_slice_of(host, KV_NAME_BYTES_MAX), 65535, address), 0);
    assert_int_equal(strlen(address), KV_ADDRESS_BYTES - 2);
    assert_int_equal(kv_parse_address(kv_slice_of(host, KV_NAME_BYTES_MAX + 1), 1, address),
                     KV_INVALID);
}

static void test_lists(void **state)
{
    static const struct {
        const char *list;
        const char *items; /* with a | after each */
    } cases[] = {
        {"a:1,b:2", "a:1|b:2|"},
        {"a:1, b:2", "a:1|b:2|"},
        {" 1=a:1,\n  2=b:2,\r\n", "1=a:1|2=b:2|"},
        {"a,,b", "a||b|"},
        {",a", "|a|"},
        {"", ""},
        {" \n", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *list = cases[i].list;
        struct kv_slice item;
        char items[64] = "";
        size_t size = 0;

        while (kv_next_item(&list, &item)) {
            size += (size_t)snprintf(items + size,
                                     sizeof items - size,
                                     "%.*s|",
                                     (int)item.size,
                                     (const char *)item.data);
        }
        assert_string_equal(items, cases[i].items);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_times),
        cmocka_unit_test(test_sizes),
        cmocka_unit_test(test_formats),
        cmocka_unit_test(test_truth),
        cmocka_unit_test(test_addresses),
        cmocka_unit_test(test_lists),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
