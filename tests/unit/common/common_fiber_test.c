/* A fiber goes on where it paused, and only its own steps count. */
#include "common/fiber.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void count_to_ten(void *arg)
{
    (void)kv_fiber_allow(4);
    for (int i = 1; i <= 10; i++) {
        *(int *)arg = i;
        kv_fiber_step();
    }
}

static void steps_used(void *arg)
{
    (void)arg;
    kv_fiber_pause();
    (void)kv_fiber_allow(4);
}

static void test_pauses_and_runs_again(void **state)
{
    static const struct kv_fiber_ops ops = {count_to_ten, steps_used};
    static const int expected[] = {4, 8, 10};
    struct kv_fiber *fiber = NULL;
    int count = 0;

    (void)state;
    assert_int_equal(kv_fiber_open(&ops, &count, &fiber), 0);
    for (int i = 0; i < 6; i++) {
        kv_fiber_run(fiber);
        assert_int_equal(count, expected[i % 3]);
        assert_int_equal(kv_fiber_is_paused(fiber), count < 10);
        assert_int_equal(kv_fiber_allow(0), 0);
    }
    kv_fiber_close(fiber);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_pauses_and_runs_again)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
