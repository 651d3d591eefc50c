/* Memory for tests. Without it the test ends. */
#ifndef KV_TESTS_SUPPORT_ALLOCATE_H
#define KV_TESTS_SUPPORT_ALLOCATE_H

#include "common/arena.h"
#include "common/assert.h"

#include <stdlib.h>
#include <string.h>

static inline void *kv_test_calloc(size_t n, size_t size)
{
    void *memory = calloc(n ? n : 1, size);

    KV_ASSERT(memory);
    return memory;
}

/* Returns zeroed bytes, and one more for the end of a text. */
static inline void *kv_test_alloc(struct kv_arena *arena, size_t size)
{
    void *memory = kv_arena_alloc(arena, size + 1);

    KV_ASSERT(memory);
    return memset(memory, 0, size + 1);
}

/* Returns the array with room for one item more than n. */
static inline void *kv_test_grow(void *array, size_t *capacity, size_t n, size_t size)
{
    if (n >= *capacity) {
        *capacity = *capacity ? *capacity * 2 : 64;
        array = realloc(array, *capacity * size);
        KV_ASSERT(array);
    }
    return array;
}

#endif
