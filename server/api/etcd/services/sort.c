#include "server/api/etcd/services/sort.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/limits.h"
#include "common/memory/blocks.h"
#include "proto/bytes.h"

#include <stdlib.h>
#include <string.h>

/* The keys of one page. Their names and values follow. */
struct kv_etcd_sorter_block {
    struct kv_etcd_sorter_block *older;
    Etcd__KeyValue kvs[];
};

/* --- the order --- */

static int compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Defines a function for qsort(). Keys that compare equal ascend. */
#define COMPARATOR(name, compare, field)                           \
    static int name(const void *left, const void *right)           \
    {                                                              \
        const Etcd__KeyValue *a = *(Etcd__KeyValue *const *)left;  \
        const Etcd__KeyValue *b = *(Etcd__KeyValue *const *)right; \
        const int order = compare(a->field, b->field);             \
                                                                   \
        return order != 0 ? order : compare_bytes(a->key, b->key); \
    }

COMPARATOR(by_version, compare_numbers, version)
COMPARATOR(by_create, compare_numbers, create_revision)
COMPARATOR(by_mod, compare_numbers, mod_revision)
COMPARATOR(by_value, compare_bytes, value)

static int (*const comparators[])(const void *, const void *) = {
    [ETCD__RANGE_REQUEST__SORT_TARGET__VERSION] = by_version,
    [ETCD__RANGE_REQUEST__SORT_TARGET__CREATE] = by_create,
    [ETCD__RANGE_REQUEST__SORT_TARGET__MOD] = by_mod,
    [ETCD__RANGE_REQUEST__SORT_TARGET__VALUE] = by_value,
};

void kv_etcd_sort(Etcd__RangeRequest__SortTarget target, Etcd__KeyValue **kvs, size_t count)
{
    qsort(kvs, count, sizeof(Etcd__KeyValue *), comparators[target]);
}

/* --- a binary heap --- */

static Etcd__KeyValue **heap_of(const struct kv_etcd_sorter *sorter)
{
    return (Etcd__KeyValue **)(void *)sorter->heap.data;
}

/* Puts a key into the free place `at`, or above it. */
static void sift_up(const struct kv_etcd_sorter *sorter, size_t at, Etcd__KeyValue *kv)
{
    Etcd__KeyValue **heap = heap_of(sorter);

    for (; at > 0 && comparators[sorter->target](&kv, &heap[(at - 1) / 2]) < 0; at = (at - 1) / 2) {
        heap[at] = heap[(at - 1) / 2];
    }
    heap[at] = kv;
}

static size_t held_bytes_of(const Etcd__KeyValue *kv)
{
    return sizeof(Etcd__KeyValue *) + sizeof *kv + kv->key.len + kv->value.len;
}

static uint8_t *move_bytes(ProtobufCBinaryData *bytes, uint8_t *to)
{
    if (bytes->len > 0) {
        bytes->data = memcpy(to, bytes->data, bytes->len);
    }
    return to + bytes->len;
}

void kv_etcd_sorter_init(struct kv_etcd_sorter *sorter, Etcd__RangeRequest__SortTarget target)
{
    *sorter = (struct kv_etcd_sorter){.target = target};
    kv_buf_init(&sorter->heap, KV_CALL_KEPT_BYTES_MAX);
}

void kv_etcd_sorter_deinit(struct kv_etcd_sorter *sorter)
{
    while (sorter->blocks != NULL) {
        struct kv_etcd_sorter_block *block = sorter->blocks;

        sorter->blocks = block->older;
        kv_blocks_free_later(block);
    }
    kv_buf_deinit_later(&sorter->heap);
    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)sorter->taken_bytes);
    sorter->taken_bytes = 0;
}

bool kv_etcd_sorter_add(struct kv_etcd_sorter *sorter,
                        struct kv_net_call *call,
                        Etcd__KeyValue *const *kvs,
                        size_t count)
{
    struct kv_etcd_sorter_block *block = NULL;
    size_t size = sizeof *block;
    uint8_t *bytes;

    for (size_t i = 0; i < count; i++) {
        size += held_bytes_of(kvs[i]);
    }
    if (kv_call_hold(call, (int64_t)size) &&
        kv_buf_reserve(&sorter->heap, count * sizeof(Etcd__KeyValue *)) != NULL) {
        block = malloc(size - count * sizeof(Etcd__KeyValue *));
    }
    if (block == NULL) {
        kv_call_fail_memory(call);
        return false;
    }
    block->older = sorter->blocks;
    sorter->blocks = block;
    bytes = (uint8_t *)(block->kvs + count);
    for (size_t i = 0; i < count; i++) {
        Etcd__KeyValue *kv = &block->kvs[i];

        *kv = *kvs[i];
        bytes = move_bytes(&kv->value, move_bytes(&kv->key, bytes));
        sift_up(sorter, sorter->heap.size / sizeof(Etcd__KeyValue *), kv);
        sorter->heap.size += sizeof(Etcd__KeyValue *);
    }
    return true;
}

Etcd__KeyValue *kv_etcd_sorter_take(struct kv_etcd_sorter *sorter, struct kv_net_call *call)
{
    Etcd__KeyValue **heap = heap_of(sorter);
    Etcd__KeyValue *least;
    size_t last, at = 0;

    KV_ASSERT(sorter->heap.size > 0);
    least = heap[0];
    sorter->heap.size -= sizeof(Etcd__KeyValue *);
    last = sorter->heap.size / sizeof(Etcd__KeyValue *);
    /* The free place sinks to a leaf, from where the last key rises. */
    for (size_t child = 1; child < last; at = child, child = 2 * at + 1) {
        child +=
            child + 1 < last && comparators[sorter->target](&heap[child + 1], &heap[child]) < 0;
        heap[at] = heap[child];
    }
    sift_up(sorter, at, heap[last]);
    (void)kv_call_hold(call, -(int64_t)held_bytes_of(least));
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)held_bytes_of(least));
    sorter->taken_bytes += held_bytes_of(least);
    return least;
}
