/* One generator for a test program that has no rig with its own. */
#ifndef KV_TESTS_SUPPORT_RND_H
#define KV_TESTS_SUPPORT_RND_H

#include "tests/support/c/random.h"

static uint64_t rnd_state = 1;

static inline void rnd_seed(uint64_t seed)
{
    rnd_state = kv_test_random_start(seed);
}

static inline uint64_t rnd(uint64_t below)
{
    return kv_test_random_below(&rnd_state, below);
}

static inline uint64_t rnd64(void)
{
    return kv_test_random_bits(&rnd_state);
}

#endif
