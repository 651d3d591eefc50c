/* The random numbers of the C tests: xorshift64* (Vigna, 2016). A seed gives the same numbers on
 * every host. The disks of the simulator draw them too, so its seeds depend on this sequence. */
#ifndef KV_TESTS_SUPPORT_RANDOM_H
#define KV_TESTS_SUPPORT_RANDOM_H

#include <stddef.h>
#include <stdint.h>

/* Returns the first state of a generator. */
static inline uint64_t kv_test_random_start(uint64_t seed)
{
    return seed * UINT64_C(0x9E3779B97F4A7C15) + 1;
}

static inline uint64_t kv_test_random_bits(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return *state * UINT64_C(2685821657736338717);
}

/* Returns a number under `below` and under 2^31. */
static inline uint64_t kv_test_random_below(uint64_t *state, uint64_t below)
{
    return (kv_test_random_bits(state) >> 33) % below;
}

/* Writes the bytes of a seed. They do not compress. */
static inline void kv_test_random_fill(uint8_t *bytes, size_t size, uint64_t seed)
{
    uint64_t state = kv_test_random_start(seed);

    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)(kv_test_random_bits(&state) >> 56);
    }
}

#endif
