/* Sums of decimal numbers as text. */
#include "common/decimal.h"

#include <setjmp.h>
#include <stdarg.h>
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sums),
        cmocka_unit_test(test_other_texts_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
