/* The loops for x86-64 with AVX2. */
#include "server/machine/types/vectors/vectors.h"

#ifdef __x86_64__
#include "common/math/min_max.h"

#include <immintrin.h>

#define AVX2 __attribute__((target("avx2")))
#define BOTH_HALVES(...) _mm256_setr_epi8(__VA_ARGS__, __VA_ARGS__)

/* A counter of one byte does not overflow within so many. */
enum { COUNTED_BYTES = 512 };

AVX2 static __m256i load(const uint8_t *bytes)
{
    return _mm256_loadu_si256((const __m256i_u *)bytes);
}

AVX2 static void store(uint8_t *bytes, __m256i vector)
{
    _mm256_storeu_si256((__m256i_u *)bytes, vector);
}

AVX2 static __m256i each(unsigned byte)
{
    return _mm256_set1_epi8((char)byte);
}

AVX2 static unsigned sum_of_bytes(__m256i vector)
{
    const __m256i four = _mm256_sad_epu8(vector, each(0));
    const __m128i two = _mm256_castsi256_si128(four) + _mm256_extracti128_si256(four, 1);

    return (unsigned)(two[0] + two[1]);
}

/* Looks up each half of a byte in a table. */
AVX2 static uint64_t count_ones(const uint8_t *bytes, size_t size)
{
    const __m256i ones = BOTH_HALVES(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4);
    const size_t whole = size - size % 32;
    uint64_t n = whole < size ? kv_vectors_portable.count_ones(bytes + whole, size - whole) : 0;

    for (size_t at = 0; at < whole;) {
        const size_t end = kv_min_size(whole, at + COUNTED_BYTES);
        __m256i sums = each(0);

#pragma GCC unroll 4
        for (; at < end; at += 32) {
            const __m256i x = load(bytes + at);
            const __m256i low = _mm256_shuffle_epi8(ones, x & each(15));
            const __m256i high = _mm256_shuffle_epi8(ones, _mm256_srli_epi16(x, 4) & each(15));

            sums = _mm256_add_epi8(sums, _mm256_add_epi8(low, high));
        }
        n += sum_of_bytes(sums);
    }
    return n;
}

AVX2 static size_t skip(const uint8_t *bytes, size_t size, uint8_t byte)
{
    size_t at = 0;

    for (; at + 64 <= size; at += 64) {
        const __m256i others =
            (load(bytes + at) ^ each(byte)) | (load(bytes + at + 32) ^ each(byte));

        if (!_mm256_testz_si256(others, others)) {
            break;
        }
    }
    return at < size ? at + kv_vectors_portable.skip(bytes + at, size - at, byte) : size;
}

AVX2 static void combine(uint8_t *a, const uint8_t *b, size_t size, struct kv_truth truth)
{
    const __m256i both = each(truth.both), only_a = each(truth.only_a), only_b = each(truth.only_b);

    for (size_t at = 0; at < size; at += 32) {
        const __m256i x = load(a + at), y = load(b + at);

        store(a + at, (x & y & both) | (x & ~y & only_a) | (~x & y & only_b));
    }
}

/* The two loads overlap, so that none reads beyond the 24 bytes of 32 registers. Each pair of
 * registers gets 16 bits, and a product moves it to their top. */
AVX2 static void raise_registers(uint8_t *registers, const uint8_t *dense, size_t n)
{
    const __m256i order = BOTH_HALVES(0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11) +
                          _mm256_setr_m128i(_mm_set1_epi8(0), _mm_set1_epi8(4));

    for (size_t at = 0; at < n; at += 32, dense += 24) {
        const __m256i bytes =
            _mm256_loadu2_m128i((const __m128i_u *)(dense + 8), (const __m128i_u *)dense);
        const __m256i pairs =
            _mm256_mullo_epi16(_mm256_shuffle_epi8(bytes, order), _mm256_set1_epi32(1 << 16 | 16));
        const __m256i values = (_mm256_srli_epi16(pairs, 4) & _mm256_set1_epi16(0x003f)) |
                               (_mm256_srli_epi16(pairs, 2) & _mm256_set1_epi16(0x3f00));

        store(registers + at, _mm256_max_epu8(load(registers + at), values));
    }
}

AVX2 static void pack(uint8_t *dense, const uint8_t *registers, size_t n)
{
    const __m256i order = BOTH_HALVES(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0);

    for (size_t at = 0; at < n; at += 32, dense += 24) {
        const __m256i pairs =
            _mm256_maddubs_epi16(load(registers + at), _mm256_set1_epi16(64 << 8 | 1));
        const __m256i groups = _mm256_madd_epi16(pairs, _mm256_set1_epi32(4096 << 16 | 1));
        const __m256i bytes = _mm256_permutevar8x32_epi32(
            _mm256_shuffle_epi8(groups, order), _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 0, 0));

        _mm_storeu_si128((__m128i_u *)dense, _mm256_castsi256_si128(bytes));
        _mm_storel_epi64((__m128i_u *)(dense + 16), _mm256_extracti128_si256(bytes, 1));
    }
}

AVX2 static unsigned count_equal(const uint8_t *bytes, size_t size, unsigned byte)
{
    __m256i sums = each(0);

    for (size_t at = 0; at < size; at += KV_VECTOR_BLOCK) {
#pragma GCC unroll 4
        for (size_t i = 0; i < KV_VECTOR_BLOCK; i += 32) {
            sums = _mm256_sub_epi8(sums, _mm256_cmpeq_epi8(load(bytes + at + i), each(byte)));
        }
    }
    return sum_of_bytes(sums);
}

AVX2 static void tally(unsigned counts[KV_REGISTER_VALUES], const uint8_t *registers, size_t n)
{
    kv_vectors_tally_by(count_equal, counts, registers, n);
}

const struct kv_vectors kv_vectors_avx2 = {count_ones, skip, combine, raise_registers, pack, tally};
#endif
