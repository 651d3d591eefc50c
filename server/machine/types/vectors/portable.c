/* The loops in plain C. The other sets leave the ends of bitmaps to these. */
#include "common/math/bits.h"
#include "server/machine/types/vectors/vectors.h"

#include <string.h>

/* Returns eight bytes in the processor's order, on which no result depends. */
static uint64_t word_at(const uint8_t *bytes)
{
    uint64_t word;

    memcpy(&word, bytes, sizeof word);
    return word;
}

static uint64_t count_ones(const uint8_t *bytes, size_t size)
{
    uint64_t n = 0;
    size_t at = 0;

    for (; at + 8 <= size; at += 8) {
        n += kv_bits_count(word_at(bytes + at));
    }
    for (; at < size; at++) {
        n += kv_bits_count(bytes[at]);
    }
    return n;
}

static size_t skip(const uint8_t *bytes, size_t size, uint8_t byte)
{
    size_t at = 0;

    while (at + 8 <= size && word_at(bytes + at) == byte * KV_BITS_EACH_BYTE) {
        at += 8;
    }
    while (at < size && bytes[at] == byte) {
        at++;
    }
    return at;
}

static void combine(uint8_t *a, const uint8_t *b, size_t size, struct kv_truth truth)
{
    for (size_t at = 0; at < size; at += 8) {
        const uint64_t x = word_at(a + at), y = word_at(b + at);
        const uint64_t result = (x & y & truth.both * KV_BITS_EACH_BYTE) |
                                (x & ~y & truth.only_a * KV_BITS_EACH_BYTE) |
                                (~x & y & truth.only_b * KV_BITS_EACH_BYTE);

        memcpy(a + at, &result, sizeof result);
    }
}

static void raise_registers(uint8_t *registers, const uint8_t *dense, size_t n)
{
    for (size_t at = 0; at < n; at += 4, dense += 3) {
        const uint32_t group = dense[0] | (uint32_t)dense[1] << 8 | (uint32_t)dense[2] << 16;

        for (size_t i = 0; i < 4; i++) {
            const uint8_t value = (group >> 6 * i) % KV_REGISTER_VALUES;

            registers[at + i] = value > registers[at + i] ? value : registers[at + i];
        }
    }
}

static void pack(uint8_t *dense, const uint8_t *registers, size_t n)
{
    for (size_t at = 0; at < n; at += 4, dense += 3) {
        dense[0] = (uint8_t)(registers[at] | registers[at + 1] << 6);
        dense[1] = (uint8_t)(registers[at + 1] >> 2 | registers[at + 2] << 4);
        dense[2] = (uint8_t)(registers[at + 2] >> 4 | registers[at + 3] << 2);
    }
}

static void tally(unsigned counts[KV_REGISTER_VALUES], const uint8_t *registers, size_t n)
{
    for (size_t at = 0; at < n; at++) {
        counts[registers[at]]++;
    }
}

const struct kv_vectors kv_vectors_portable = {
    count_ones, skip, combine, raise_registers, pack, tally};
