/* The loops for arm64, where every processor has NEON. */
#include "server/machine/types/vectors/vectors.h"

#ifdef __aarch64__
#include "common/math/min_max.h"

#include <arm_neon.h>

/* A counter of one byte does not overflow within so many. */
enum { COUNTED_BYTES = 256 };

static uint64_t count_ones(const uint8_t *bytes, size_t size)
{
    const size_t whole = size - size % 32;
    uint64_t n = whole < size ? kv_vectors_portable.count_ones(bytes + whole, size - whole) : 0;

    for (size_t at = 0; at < whole;) {
        const size_t end = kv_min_size(whole, at + COUNTED_BYTES);
        uint8x16_t sums = vdupq_n_u8(0);

        for (; at < end; at += 32) {
            sums += vcntq_u8(vld1q_u8(bytes + at)) + vcntq_u8(vld1q_u8(bytes + at + 16));
        }
        n += vaddlvq_u8(sums);
    }
    return n;
}

static size_t skip(const uint8_t *bytes, size_t size, uint8_t byte)
{
    size_t at = 0;

    while (at + 32 <= size &&
           vmaxvq_u8((vld1q_u8(bytes + at) ^ byte) | (vld1q_u8(bytes + at + 16) ^ byte)) == 0) {
        at += 32;
    }
    return at < size ? at + kv_vectors_portable.skip(bytes + at, size - at, byte) : size;
}

static void combine(uint8_t *a, const uint8_t *b, size_t size, struct kv_truth truth)
{
    for (size_t at = 0; at < size; at += 16) {
        const uint8x16_t x = vld1q_u8(a + at), y = vld1q_u8(b + at);

        vst1q_u8(a + at, (x & y & truth.both) | (x & ~y & truth.only_a) | (~x & y & truth.only_b));
    }
}

static void raise_registers(uint8_t *registers, const uint8_t *dense, size_t n)
{
    for (size_t at = 0; at < n; at += 64, dense += 48) {
        const uint8x16x3_t bytes = vld3q_u8(dense);
        uint8x16x4_t values = vld4q_u8(registers + at);

        values.val[0] = vmaxq_u8(values.val[0], bytes.val[0] & 63);
        values.val[1] = vmaxq_u8(values.val[1], (bytes.val[0] >> 6 | bytes.val[1] << 2) & 63);
        values.val[2] = vmaxq_u8(values.val[2], (bytes.val[1] >> 4 | bytes.val[2] << 4) & 63);
        values.val[3] = vmaxq_u8(values.val[3], bytes.val[2] >> 2);
        vst4q_u8(registers + at, values);
    }
}

static void pack(uint8_t *dense, const uint8_t *registers, size_t n)
{
    for (size_t at = 0; at < n; at += 64, dense += 48) {
        const uint8x16x4_t values = vld4q_u8(registers + at);
        const uint8x16x3_t bytes = {{values.val[0] | values.val[1] << 6,
                                     values.val[1] >> 2 | values.val[2] << 4,
                                     values.val[2] >> 4 | values.val[3] << 2}};

        vst3q_u8(dense, bytes);
    }
}

static unsigned count_equal(const uint8_t *bytes, size_t size, unsigned byte)
{
    const uint8x16_t wanted = vdupq_n_u8((uint8_t)byte);
    uint8x16_t sums = vdupq_n_u8(0);

    for (size_t at = 0; at < size; at += 64) {
        const uint8x16x4_t x = vld1q_u8_x4(bytes + at);

        sums -= (vceqq_u8(x.val[0], wanted) + vceqq_u8(x.val[1], wanted)) +
                (vceqq_u8(x.val[2], wanted) + vceqq_u8(x.val[3], wanted));
    }
    return vaddlvq_u8(sums);
}

static void tally(unsigned counts[KV_REGISTER_VALUES], const uint8_t *registers, size_t n)
{
    kv_vectors_tally_by(count_equal, counts, registers, n);
}

const struct kv_vectors kv_vectors_neon = {count_ones, skip, combine, raise_registers, pack, tally};
#endif
