/* Classifies 64 bytes of text at once. A mask has a bit for each byte, the lowest for the first.
 * A loop over bytes or tokens spends most of its time on mispredicted branches; operations on masks
 * have none (Langdale and Lemire, Parsing Gigabytes of JSON per Second, 2019). */
#ifndef KV_COMMON_JSON_BLOCK_H
#define KV_COMMON_JSON_BLOCK_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>
#if defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#endif

enum { KV_JSON_BLOCK_BYTES = 64 };

/* A quarter of a block. Bytes that are not ASCII are negative. */
typedef int8_t kv_json_lanes __attribute__((vector_size(16)));

/* Takes the results of four comparisons. */
static inline uint64_t
kv_json_mask(kv_json_lanes a, kv_json_lanes b, kv_json_lanes c, kv_json_lanes d)
{
#if defined(__SSE2__)
    return (uint64_t)(uint32_t)_mm_movemask_epi8((__m128i)a) |
           (uint64_t)(uint32_t)_mm_movemask_epi8((__m128i)b) << 16 |
           (uint64_t)(uint32_t)_mm_movemask_epi8((__m128i)c) << 32 |
           (uint64_t)(uint32_t)_mm_movemask_epi8((__m128i)d) << 48;
#elif defined(__AARCH64EL__)
    const uint8x16_t bits = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    const uint8x16_t sums = vpaddq_u8(vpaddq_u8((uint8x16_t)a & bits, (uint8x16_t)b & bits),
                                      vpaddq_u8((uint8x16_t)c & bits, (uint8x16_t)d & bits));

    return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(sums, sums)), 0);
#else
    const kv_json_lanes all[] = {a, b, c, d};
    uint64_t mask = 0;

    for (size_t i = 0; i < KV_JSON_BLOCK_BYTES; i++) {
        mask |= (uint64_t)(all[i / 16][i % 16] & 1) << i;
    }
    return mask;
#endif
}

static inline kv_json_lanes kv_json_quarter(const uint8_t *block, size_t i)
{
    kv_json_lanes lanes;

    memcpy(&lanes, block + i * sizeof lanes, sizeof lanes);
    return lanes;
}

/* Defines kv_json_NAME(), which returns the mask of the bytes `c` that pass the test. */
#define KV_JSON_CLASS(name, test)                                           \
    static inline kv_json_lanes kv_json_are_##name(kv_json_lanes c)         \
    {                                                                       \
        return test;                                                        \
    }                                                                       \
    static inline uint64_t kv_json_##name(const uint8_t *block)             \
    {                                                                       \
        return kv_json_mask(kv_json_are_##name(kv_json_quarter(block, 0)),  \
                            kv_json_are_##name(kv_json_quarter(block, 1)),  \
                            kv_json_are_##name(kv_json_quarter(block, 2)),  \
                            kv_json_are_##name(kv_json_quarter(block, 3))); \
    }
KV_JSON_CLASS(quotes, c == '"')
KV_JSON_CLASS(backslashes, c == '\\')
KV_JSON_CLASS(specials, (c < 0x20) | (c == '\\'))
KV_JSON_CLASS(commas, c == ',')
KV_JSON_CLASS(colons, c == ':')
KV_JSON_CLASS(openers, (c | 0x20) == '{')
KV_JSON_CLASS(closers, (c | 0x20) == '}')
KV_JSON_CLASS(digits, (c > '0' - 1) & ~(c > '9'))
KV_JSON_CLASS(zeros, c == '0')
KV_JSON_CLASS(points, c == '.')
KV_JSON_CLASS(minuses, c == '-')
/* Of UTF-8: */
KV_JSON_CLASS(continuations, c < (int8_t)0xc0)
KV_JSON_CLASS(low_continuations, c < (int8_t)0xa0)
KV_JSON_CLASS(leads, (c < 0) & (c > (int8_t)0xc1))
KV_JSON_CLASS(long_leads, (c < 0) & (c > (int8_t)0xdf))
KV_JSON_CLASS(longest_leads, (c < 0) & (c > (int8_t)0xef))
KV_JSON_CLASS(e0, c == (int8_t)0xe0)
KV_JSON_CLASS(ed, c == (int8_t)0xed)
#undef KV_JSON_CLASS

/* Returns the mask of the strings, each with its opening quote and without the closing one. */
static inline uint64_t kv_json_strings(uint64_t quotes)
{
    quotes ^= quotes << 1;
    quotes ^= quotes << 2;
    quotes ^= quotes << 4;
    quotes ^= quotes << 8;
    quotes ^= quotes << 16;
    return quotes ^ quotes << 32;
}

/* Returns the bits below the lowest one of the mask; all of an empty mask. */
static inline uint64_t kv_json_below(uint64_t mask)
{
    return (mask - 1) & ~mask;
}

/* Both return the index of a bit. The mask is not empty. */
static inline size_t kv_json_lowest(uint64_t mask)
{
    return (size_t)__builtin_ctzll(mask);
}

static inline size_t kv_json_highest(uint64_t mask)
{
    return 63 - (size_t)__builtin_clzll(mask);
}

#endif
