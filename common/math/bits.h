/* A word as a set of up to 64 positions. */
#ifndef KV_COMMON_BITS_H
#define KV_COMMON_BITS_H

#include <stdint.h>

#define KV_BITS_EACH_BYTE UINT64_C(0x0101010101010101)

/* The position is below 64. */
static inline uint64_t kv_bits_below(uint64_t bits, unsigned at)
{
    return bits & ((UINT64_C(1) << at) - 1);
}

/* Byte i of the result counts the bits of the bytes 0 to i. */
static inline uint64_t kv_bits_running_counts(uint64_t bits)
{
    bits -= bits >> 1 & 0x55 * KV_BITS_EACH_BYTE;
    bits = (bits & 0x33 * KV_BITS_EACH_BYTE) + (bits >> 2 & 0x33 * KV_BITS_EACH_BYTE);
    return ((bits + (bits >> 4)) & 0x0f * KV_BITS_EACH_BYTE) * KV_BITS_EACH_BYTE;
}

/* The builtin is a call on plain x86-64. */
static inline unsigned kv_bits_count(uint64_t bits)
{
    return (unsigned)(kv_bits_running_counts(bits) >> 56);
}

/* Returns the position of the n-th bit that is set, from 0. There are so many. */
static inline unsigned kv_bits_nth(uint64_t bits, unsigned n)
{
    const uint64_t counts = kv_bits_running_counts(bits);
    const uint64_t above_n = (counts + (127 - n) * KV_BITS_EACH_BYTE) & 0x80 * KV_BITS_EACH_BYTE;
    const unsigned shift = (unsigned)__builtin_ctzll(above_n) / 8 * 8;

    bits >>= shift;
    for (n -= (uint8_t)(counts << 8 >> shift); n > 0; n--) {
        bits &= bits - 1;
    }
    return shift + (unsigned)__builtin_ctzll(bits);
}

#endif
