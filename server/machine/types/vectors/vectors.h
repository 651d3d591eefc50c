/* The loops over bitmaps and over the registers of HyperLogLogs, once for each instruction set.
 *
 * All sets give the same bytes. Memory needs no alignment, and arguments do not overlap. Pure; any
 * thread. */
#ifndef KV_MACHINE_VECTORS_H
#define KV_MACHINE_VECTORS_H

#include <stddef.h>
#include <stdint.h>

enum {
    KV_VECTOR_BLOCK = 128,  /* divides the size of a combination, and each number of registers */
    KV_REGISTER_VALUES = 64 /* that six bits hold */
};

/* Tells which bits a combination of a and b keeps. Each field is 0 or 0xff. */
struct kv_truth {
    uint8_t both, only_a, only_b;
};

/* `registers` have a byte each. In `dense` they have six bits each, from the lowest bit on. */
struct kv_vectors {
    uint64_t (*count_ones)(const uint8_t *bytes, size_t size);
    /* Returns the offset of the first other byte, or the size. */
    size_t (*skip)(const uint8_t *bytes, size_t size, uint8_t byte);
    /* Leaves the result in a. */
    void (*combine)(uint8_t *a, const uint8_t *b, size_t size, struct kv_truth truth);
    /* Raises each register to the dense one. */
    void (*raise)(uint8_t *registers, const uint8_t *dense, size_t n);
    void (*pack)(uint8_t *dense, const uint8_t *registers, size_t n);
    /* Adds to each count the registers that have this value. */
    void (*tally)(unsigned counts[KV_REGISTER_VALUES], const uint8_t *registers, size_t n);
};

extern const struct kv_vectors kv_vectors_portable;
extern const struct kv_vectors kv_vectors_avx2; /* only on x86-64 */
extern const struct kv_vectors kv_vectors_neon; /* only on arm64 */

/* Tallies in parts, with a pass for each value up to the part's highest: high values are rare. A
 * part is so short that count_equal() can count in vectors of bytes. */
static inline void kv_vectors_tally_by(unsigned (*count_equal)(const uint8_t *, size_t, unsigned),
                                       unsigned counts[KV_REGISTER_VALUES],
                                       const uint8_t *registers,
                                       size_t n)
{
    enum { PART = 1024 };

    for (size_t at = 0; at < n; at += PART) {
        const size_t size = n - at < PART ? n - at : PART;

        for (unsigned value = 0, seen = 0; seen < size; value++) {
            const unsigned count = count_equal(registers + at, size, value);

            counts[value] += count;
            seen += count;
        }
    }
}

/* Returns the fastest set that this processor runs. */
static inline const struct kv_vectors *kv_vectors(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2") ? &kv_vectors_avx2 : &kv_vectors_portable;
#elif defined(__aarch64__)
    return &kv_vectors_neon;
#else
    return &kv_vectors_portable;
#endif
}

#endif
