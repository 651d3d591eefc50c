/* The smaller, the larger and the difference of two unsigned numbers. */
#ifndef KV_COMMON_MIN_MAX_H
#define KV_COMMON_MIN_MAX_H

#include <stddef.h>
#include <stdint.h>

static inline uint64_t kv_min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t kv_max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* Returns a - b, or 0 if b is larger. */
static inline uint64_t kv_less_u64(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static inline size_t kv_min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

static inline size_t kv_max_size(size_t a, size_t b)
{
    return a > b ? a : b;
}

#endif
