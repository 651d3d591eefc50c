#include "server/api/dynamodb/documents/array.h"

#include "common/assert.h"

#include <string.h>

enum { CAPACITY_MIN = 4, PIECE_BYTES = 64 * 1024, SORTED_ELEMENT_BYTES_MAX = 64 };

void *kv_dynamo_enlarge(
    struct kv_dynamo_work *work, void *array, size_t count, size_t size, size_t *capacity)
{
    const size_t larger = count > 0 ? 2 * count : CAPACITY_MIN;
    const size_t bytes = count * size;
    uint8_t *copy = kv_dynamo_alloc(work, larger, size);

    if (!copy) {
        return NULL;
    }
    for (size_t at = 0; at < bytes; at += PIECE_BYTES) {
        const size_t piece = bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES;

        memcpy(copy + at, (const uint8_t *)array + at, piece);
        kv_dynamo_step_over(piece);
    }
    *capacity = larger;
    return copy;
}

/* Heapsort needs no memory, and no input makes it quadratic. */
struct heap {
    uint8_t *elements;
    size_t size;
    int (*compare)(const void *, const void *);
};

static void *element(const struct heap *heap, size_t index)
{
    return heap->elements + index * heap->size;
}

static int order(const struct heap *heap, size_t a, size_t b)
{
    return heap->compare(element(heap, a), element(heap, b));
}

static void swap(const struct heap *heap, size_t a, size_t b)
{
    uint8_t spare[SORTED_ELEMENT_BYTES_MAX];

    memcpy(spare, element(heap, a), heap->size);
    memcpy(element(heap, a), element(heap, b), heap->size);
    memcpy(element(heap, b), spare, heap->size);
}

static void sift_down(const struct heap *heap, size_t parent, size_t count)
{
    for (size_t child; (child = 2 * parent + 1) < count; parent = child) {
        child += child + 1 < count && order(heap, child, child + 1) < 0;
        if (order(heap, parent, child) >= 0) {
            return;
        }
        swap(heap, parent, child);
    }
}

static const void *first_not_ascending(const struct heap *heap, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (order(heap, i - 1, i) >= 0) {
            return element(heap, i);
        }
    }
    return NULL;
}

const void *
kv_dynamo_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *))
{
    const struct heap heap = {array, size, compare};

    KV_ASSERT(size <= SORTED_ELEMENT_BYTES_MAX);
    if (!first_not_ascending(&heap, count)) {
        return NULL;
    }
    for (size_t i = count / 2; i-- > 0;) {
        sift_down(&heap, i, count);
    }
    for (size_t i = count - 1; i > 0; i--) {
        swap(&heap, 0, i);
        sift_down(&heap, 0, i);
    }
    return first_not_ascending(&heap, count);
}
