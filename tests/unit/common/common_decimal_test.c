/* Numbers as text: their doubles, and their sums. */
#include "common/math/decimal.h"
#include "tests/support/c/rnd.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void test_sums(void **state)
{
    static const char *const rows[][3] = {
        {"0.1", "0.2", "0.3"},
        {"10.50", "0.1", "10.6"},
        {"5.0e3", "2.0E2", "5200"},
        {"-1.5", "+1.5", "0"},
        {".5", "-1.", "-0.5"},
        {"9223372036854775807", "1", "9223372036854775808"},
        {"1", "1e-17", "1.00000000000000001"},
        {"1", "1e-30", "1"},
        {"1e22", "0", "10000000000000000000000"},
    };
    char sum[KV_DECIMAL_BYTES];

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const int size = kv_decimal_sum(kv_slice_str(rows[i][0]), kv_slice_str(rows[i][1]), sum);

        assert_int_equal(size, strlen(rows[i][2]));
        assert_memory_equal(sum, rows[i][2], size);
    }
    assert_int_equal(kv_decimal_sum(kv_slice_str("1e308"), kv_slice_str("1e308"), sum),
                     KV_OVERFLOW);
}

static void test_other_texts_are_refused(void **state)
{
    static const char *const texts[] = {"", ".", "-", "1e", " 1", "1 ", "1.2.3", "nan", "1,5"};
    char sum[KV_DECIMAL_BYTES];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_false(kv_decimal_is_valid(kv_slice_str(texts[i])));
        assert_int_equal(kv_decimal_sum(kv_slice_str(texts[i]), kv_slice_str("1"), sum),
                         KV_NOT_A_NUMBER);
    }
}

enum { TEXT_BYTES = 2048, DRAWS = 20000 };

static uint64_t bits_of(double number)
{
    uint64_t bits;

    memcpy(&bits, &number, sizeof bits);
    return bits;
}

static double double_of(uint64_t bits)
{
    double number;

    memcpy(&number, &bits, sizeof number);
    return number;
}

static void expect_number(const char *text, double expected, size_t size)
{
    char *end;
    const double number = kv_decimal_read(text, &end);
    const bool is_same = isnan(expected) ? isnan(number) && !signbit(number) == !signbit(expected)
                                         : bits_of(number) == bits_of(expected);

    if (!is_same || end != text + size) {
        fail_msg(
            "\"%s\": %a of %td bytes, not %a of %zu", text, number, end - text, expected, size);
    }
}

static void expect_as_libc(const char *text)
{
    char *end;
    const double number = strtod(text, &end);

    if (fpclassify(number) != FP_SUBNORMAL) {
        expect_number(text, number, (size_t)(end - text));
    }
}

static void test_known_doubles(void **state)
{
    static const struct {
        const char *text;
        double number;
    } rows[] = {
        {"0x20d07305b6e6e3p-1076", 0x0.8341cc16db9b9p-1022}, /* glibc 2.36 rounds it down */
        {"0x1p-1075", 0},
        {"0x1.00000000000000000001p-1075", 0x1p-1074},
        {"0x3p-1075", 0x1p-1073},
        {"0x1.fffffffffffffp-1023", DBL_MIN},
        {"0x1.fffffffffffff7ffffp1023", DBL_MAX},
        {"0x1.fffffffffffff8p1023", INFINITY},
        {"2.4703282292062327e-324", 0},
        {"2.4703282292062328e-324", 0x1p-1074},
        {"2.2250738585072011e-308", 0x0.fffffffffffffp-1022},
        {"1.7976931348623158e308", DBL_MAX},
        {"1.7976931348623159e308", INFINITY},
        {"9007199254740993", 0x1p53},
        {"9007199254740993.0000000000000000000000001", 0x1p53 + 2},
        {"1e23", 0x1.52d02c7e14af6p76},
        {"-0e99999999999999999999999", -0.0},
        {"1e-99999999999999999999999", 0},
        {"-0x1p99999999999999999999999", -INFINITY},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        expect_number(rows[i].text, rows[i].number, strlen(rows[i].text));
    }
}

/* Writes the exact middle of a double and the next one, with zeros at both ends. */
static void write_middle(double low, double high, char text[TEXT_BYTES])
{
    char other[TEXT_BYTES];
    const int size = snprintf(text, TEXT_BYTES, "%01500.1100f", low);
    int carry = 0;

    (void)snprintf(other, sizeof other, "%01500.1100f", high);
    for (int i = size - 1; i >= 0; i--) {
        if (text[i] != '.') {
            carry += text[i] - '0' + other[i] - '0';
            text[i] = (char)('0' + carry % 10);
            carry /= 10;
        }
    }
    for (int i = 0; i < size; i++) {
        if (text[i] != '.') {
            carry = 10 * carry + text[i] - '0';
            text[i] = (char)('0' + carry / 2);
            carry %= 2;
        }
    }
}

/* The expected numbers do not come from strtod(), so subnormal ones are among them. */
static void test_middles_go_to_the_even_double(void **state)
{
    (void)state;
    for (unsigned i = 0; i < DRAWS / 10; i++) {
        const uint64_t bits = (rnd64() % bits_of(DBL_MAX)) >> (i % 2 ? 0 : 10 + rnd64() % 54);
        const double low = double_of(bits), high = double_of(bits + 1);
        char text[TEXT_BYTES];
        size_t at;

        write_middle(low, high, text);
        expect_number(text, bits % 2 ? high : low, strlen(text));
        at = strlen(text) - 1;
        text[at] = '1';
        expect_number(text, high, strlen(text));
        for (text[at] = '0'; text[at] == '0' || text[at] == '.'; at--) {
            text[at] = text[at] == '.' ? '.' : '9';
        }
        text[at]--;
        expect_number(text, low, strlen(text));
        for (uint64_t quarters = 0; bits < bits_of(DBL_MIN) && quarters < 4; quarters++) {
            (void)snprintf(text, sizeof text, "0x%" PRIx64 "p-1076", 4 * bits + quarters);
            expect_number(text, quarters + bits % 2 > 2 ? high : low, strlen(text));
        }
    }
}

static void test_normal_numbers_are_those_of_libc(void **state)
{
    static const char *const pieces[] = {"0", "0",  "1",   "9",     "12345678901234567890",
                                         ".", ".",  "e",   "E",     "p",
                                         "-", "+",  "0x",  "0X",    "f",
                                         " ", "\n", "inf", "INITY", "NaN",
                                         "(", ")",  "_",   "30"};
    char text[TEXT_BYTES];

    (void)state;
    for (unsigned i = 0; i < DRAWS; i++) {
        int size = 0;

        (void)snprintf(text, sizeof text, "%.*e", (int)(rnd64() % 30), double_of(rnd64()));
        expect_as_libc(text);
        (void)snprintf(
            text, sizeof text, "%" PRIu64 "e%d", rnd64() >> rnd64() % 64, (int)(rnd64() % 60) - 30);
        expect_as_libc(text);
        (void)snprintf(text,
                       sizeof text,
                       "0x%" PRIx64 ".%" PRIx64 "p%d",
                       rnd64() >> rnd64() % 64,
                       rnd64() << rnd64() % 64,
                       (int)(rnd64() % 2100) - 1050);
        expect_as_libc(text);
        for (uint64_t n = 1 + rnd64() % 7; n > 0; n--) {
            size += snprintf(text + size,
                             sizeof text - (size_t)size,
                             "%s",
                             pieces[rnd64() % (sizeof pieces / sizeof pieces[0])]);
        }
        expect_as_libc(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sums),
        cmocka_unit_test(test_other_texts_are_refused),
        cmocka_unit_test(test_known_doubles),
        cmocka_unit_test(test_middles_go_to_the_even_double),
        cmocka_unit_test(test_normal_numbers_are_those_of_libc),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
