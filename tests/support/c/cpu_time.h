/* For tests of cost. Their bounds hold on a slow or busy host, and under a sanitizer. */
#ifndef KV_TESTS_SUPPORT_CPU_TIME_H
#define KV_TESTS_SUPPORT_CPU_TIME_H

#include "common/assert.h"
#include "tests/support/c/random.h"

#include <time.h>

/* Returns the CPU time of this thread. */
static inline uint64_t kv_test_cpu_ns(void)
{
    struct timespec now;

    KV_ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Returns the CPU time that this host and build need for work that takes a usual host about a
 * microsecond. */
static inline uint64_t kv_test_microsecond_ns(void)
{
    enum { MICROSECONDS = 5000, NUMBERS = 400 };
    static uint64_t state = 1;
    const uint64_t start_ns = kv_test_cpu_ns();

    for (int i = 0; i < MICROSECONDS * NUMBERS; i++) {
        (void)kv_test_random_bits(&state);
    }
    KV_ASSERT(state != 0);
    return (kv_test_cpu_ns() - start_ns) / MICROSECONDS;
}

#endif
