/* Arrays in a work's arena. For this folder and partiql/. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_ARRAY_H
#define KV_DYNAMO_ARRAY_H

#include "common/fiber.h"
#include "server/api/dynamodb/documents/work.h"

/* Takes the steps for bytes that are examined, which is slower than copying them. */
static inline void kv_dynamo_step_over(size_t bytes)
{
    kv_fiber_step_by(1 + bytes / (KV_FIBER_STEP_BYTES / 16));
}

/* Returns a larger copy of an array. */
void *kv_dynamo_enlarge(struct kv_dynamo_work *work,
                        void *array,
                        size_t count,
                        size_t size,
                        size_t *capacity) KV_MUST_CHECK;

/* Returns the array, or a larger copy, with room for an element after the first `count`. */
KV_MUST_CHECK static inline void *kv_dynamo_grow(
    struct kv_dynamo_work *work, void *array, size_t count, size_t size, size_t *capacity)
{
    return count < *capacity && kv_dynamo_ok(work)
               ? array
               : kv_dynamo_enlarge(work, array, count, size, capacity);
}

/* Sorts in place. Returns an element that equals another, or NULL. `compare` takes the steps. */
const void *
kv_dynamo_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *));

#endif
