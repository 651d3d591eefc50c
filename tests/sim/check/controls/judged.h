/* What a client followed, the truth, and the verdict of the judge on them. */
#ifndef KV_TESTS_SIM_JUDGED_H
#define KV_TESTS_SIM_JUDGED_H

#include "tests/sim/check/follow.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct checkers checkers;
static struct truth truth;
static struct followed followed;

static inline int set_up(void **state)
{
    (void)state;
    checkers_init(&checkers, 1);
    truth_init(&truth);
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    checkers_deinit(&checkers);
    truth_deinit(&truth);
    followed_deinit(&followed);
    return 0;
}

static inline void complains(const char *of)
{
    followed_judge(&followed, &truth, &checkers);
    assert_true(checkers.has_failed);
    if (!strstr(checkers.message, of)) {
        fail_msg("it says: %s", checkers.message);
    }
}

static inline void is_content(void)
{
    followed_judge(&followed, &truth, &checkers);
    if (checkers.has_failed) {
        fail_msg("it says: %s", checkers.message);
    }
}

#endif
