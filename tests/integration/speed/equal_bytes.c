/* Compares this processor's vector loops with the portable ones, and prints whether it has any.
 * Needs only libc, so that a cross compiler can build it. */
#include "server/machine/types/vectors/vectors.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROOM = 16384 + 64, ROUNDS = 3000 };

static uint8_t input[ROOM], fast[ROOM], plain[ROOM];

static size_t draw(size_t below)
{
    static uint64_t state = 1;

    state = state * 6364136223846793005u + 1442695040888963407u;
    return (state >> 33) % below;
}

/* Fills with random bytes, or with a few of them among the least or the highest byte. */
static void fill(uint8_t *bytes, unsigned below)
{
    const size_t n_random = draw(2) ? ROOM : draw(40);

    memset(bytes, draw(2) ? 0 : (int)below - 1, ROOM);
    for (size_t i = 0; i < n_random; i++) {
        bytes[draw(ROOM)] = (uint8_t)draw(below);
    }
}

/* Also compares the bytes around those that a loop writes. */
static bool agree(const char *loop, size_t size, bool has_same_result)
{
    if (has_same_result && memcmp(fast, plain, ROOM) == 0) {
        return true;
    }
    printf("%s differs for the size %zu\n", loop, size);
    return false;
}

static bool compare_bitmaps(const struct kv_vectors *v, size_t size)
{
    const struct kv_vectors *p = &kv_vectors_portable;
    const struct kv_truth truth = {draw(2) ? 0xff : 0, draw(2) ? 0xff : 0, draw(2) ? 0xff : 0};
    const uint8_t *bytes = input + draw(64);
    const size_t at = draw(64), whole = size - size % KV_VECTOR_BLOCK;

    fill(input, 256);
    fill(fast, 256);
    memcpy(plain, fast, ROOM);
    v->combine(fast + at, bytes, whole, truth);
    p->combine(plain + at, bytes, whole, truth);
    return agree("combine", whole, true) &&
           agree("count_ones", size, v->count_ones(bytes, size) == p->count_ones(bytes, size)) &&
           agree("skip", size, v->skip(bytes, size, *input) == p->skip(bytes, size, *input));
}

static bool compare_registers(const struct kv_vectors *v, size_t n)
{
    const struct kv_vectors *p = &kv_vectors_portable;
    const uint8_t *bytes = input + draw(64);
    const size_t at = draw(64);
    unsigned counts[2][KV_REGISTER_VALUES] = {{0}};

    fill(fast, KV_REGISTER_VALUES);
    memcpy(plain, fast, ROOM);
    v->raise(fast + at, bytes, n);
    p->raise(plain + at, bytes, n);
    if (!agree("raise", n, true)) {
        return false;
    }
    memcpy(input, plain, ROOM);
    v->pack(fast + at, bytes, n);
    p->pack(plain + at, bytes, n);
    v->tally(counts[0], bytes, n);
    p->tally(counts[1], bytes, n);
    return agree("pack", n, true) &&
           agree("tally", n, memcmp(counts[0], counts[1], sizeof counts[0]) == 0);
}

int main(void)
{
    for (size_t round = 0; round < ROUNDS; round++) {
        const size_t size = round % 10 == 0 ? 16384 : round / 2;

        if (!compare_bitmaps(kv_vectors(), size) ||
            !compare_registers(kv_vectors(), size - size % KV_VECTOR_BLOCK)) {
            return EXIT_FAILURE;
        }
    }
    puts(kv_vectors() == &kv_vectors_portable ? "portable" : "vectors");
    return EXIT_SUCCESS;
}
