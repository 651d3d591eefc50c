/* The line that a long command shows. */
#include "client/kvctl/cli/progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void expect(struct kvctl_progress progress, uint64_t n, int64_t ms, const char *expected)
{
    char text[160];

    progress.what = "keys read";
    kvctl_progress_format(&progress, n, ms, text, sizeof text);
    assert_string_equal(text, expected);
}

static void test_the_time_left_needs_a_total(void **state)
{
    (void)state;
    expect((struct kvctl_progress){0}, 500, 2000, "500 keys read, 250 keys/s");
    expect((struct kvctl_progress){.total = 2000},
           500,
           2000,
           "500 of 2000 keys read (25 %), 250 keys/s, 6s left");
    expect((struct kvctl_progress){.done_bytes = 1, .total_bytes = 2},
           9,
           3725000,
           "9 keys read (50 %), 0.0 keys/s, 1h02m left");
}

static void test_the_start_and_a_total_that_was_too_small(void **state)
{
    (void)state;
    expect((struct kvctl_progress){.total = 10}, 0, 1, "0 of 10 keys read (0 %), 0.0 keys/s");
    expect(
        (struct kvctl_progress){.total = 10}, 20, 1000, "20 keys read (100 %), 20 keys/s, 0s left");
}

static void test_work_that_began_before_and_work_that_stands(void **state)
{
    (void)state;
    expect((struct kvctl_progress){.total = 100, .first = 40},
           50,
           2000,
           "50 of 100 keys read (50 %), 5.0 keys/s, 10s left");
    expect((struct kvctl_progress){.total = 100, .first = 40},
           40,
           1,
           "40 of 100 keys read (40 %), 0.0 keys/s");
    expect((struct kvctl_progress){.total = 100, .still_ms = 75000},
           50,
           90000,
           "50 of 100 keys read (50 %), no progress for 1m15s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_time_left_needs_a_total),
        cmocka_unit_test(test_the_start_and_a_total_that_was_too_small),
        cmocka_unit_test(test_work_that_began_before_and_work_that_stands),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
