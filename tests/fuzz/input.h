/* Numbers from the input of a fuzz target. */
#ifndef KV_TESTS_FUZZ_INPUT_H
#define KV_TESTS_FUZZ_INPUT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static inline void check(bool ok)
{
    if (!ok) {
        abort();
    }
}

struct input {
    const uint8_t *data;
    size_t size;
};

/* Takes a number of n bytes. After the end of the input the bytes are zero. */
static inline uint64_t take(struct input *input, size_t n)
{
    uint64_t value = 0;

    for (size_t i = 0; i < n && input->size > 0; i++) {
        value |= (uint64_t)*input->data << (8 * i);
        input->data++;
        input->size--;
    }
    return value;
}

#endif
