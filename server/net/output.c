#include "server/net/output.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/limits.h"
#include "common/math/min_max.h"
#include "common/memory/blocks.h"

#include <stdlib.h>

/* ---------------------------------------------------------------- memory */

/* The list for this size, and the capacity of all in it: at most a quarter more. They are 5, 6, 7
 * and 8 times a power of two. */
static unsigned list_of(size_t size, size_t *ret_capacity)
{
    unsigned shift = 0;
    size_t steps;

    while ((size - 1) >> shift >= 8) {
        shift++;
    }
    steps = (size + ((size_t)1 << shift) - 1) >> shift;
    *ret_capacity = steps << shift;
    return shift * 4 + (unsigned)steps - 5;
}

static void free_large(struct kv_net_large *large)
{
    kv_buf_deinit_later(&large->buf);
    free(large);
}

static void take_returned(struct kv_large_pool *pool)
{
    struct kv_net_large *large = atomic_exchange(&pool->returned, NULL);

    while (large) {
        struct kv_net_large *next = large->next;
        size_t capacity;
        const unsigned list = list_of(large->buf.capacity, &capacity);

        large->next = pool->lists[list];
        pool->lists[list] = large;
        large = next;
    }
}

struct kv_net_large *kv_large_get(struct kv_large_pool *pool, size_t size)
{
    struct kv_net_large *large;
    size_t capacity;
    const unsigned list = list_of(size, &capacity);

    KV_ASSERT(list < KV_LARGE_LISTS);
    if (!pool->lists[list]) {
        take_returned(pool);
    }
    large = pool->lists[list];
    if (large) {
        pool->lists[list] = large->next;
        atomic_fetch_sub(&pool->spare_bytes, capacity);
        *large = (struct kv_net_large){.buf = large->buf};
        return large;
    }
    large = calloc(1, sizeof *large);
    if (large) {
        /* A protocol may need more than a packed message takes. */
        kv_buf_init(&large->buf, SIZE_MAX / 2);
        large->buf.data = malloc(capacity);
        large->buf.capacity = large->buf.data ? capacity : 0;
    }
    if (large && !large->buf.data) {
        free(large);
        return NULL;
    }
    return large;
}

void kv_large_put(struct kv_large_pool *pool, struct kv_net_large *large)
{
    const size_t bytes = large->buf.capacity;
    size_t capacity = 0;

    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)large->counted_bytes);
    kv_shared_release(large->shared);
    large->shared = NULL;
    kv_buf_clear(&large->buf);
    if (bytes > 0) {
        (void)list_of(bytes, &capacity);
    }
    /* One that grew has no list. */
    if (bytes == 0 || capacity != bytes) {
        free_large(large);
        return;
    }
    if (atomic_fetch_add(&pool->spare_bytes, bytes) + bytes >
        kv_budget_bound(KV_NET_LARGE_SPARE_BYTES, KV_BUDGET_BUFFER_SHARE)) {
        atomic_fetch_sub(&pool->spare_bytes, bytes);
        free_large(large);
        return;
    }
    large->next = atomic_load(&pool->returned);
    while (!atomic_compare_exchange_weak(&pool->returned, &large->next, large)) {
    }
}

void kv_large_pool_empty(struct kv_large_pool *pool)
{
    take_returned(pool);
    for (unsigned i = 0; i < KV_LARGE_LISTS; i++) {
        while (pool->lists[i]) {
            struct kv_net_large *large = pool->lists[i];

            pool->lists[i] = large->next;
            atomic_fetch_sub(&pool->spare_bytes, large->buf.capacity);
            free_large(large);
        }
    }
}

/* ---------------------------------------------------------------- output */

void kv_output_init(struct kv_output *output, size_t max_small_bytes)
{
    *output = (struct kv_output){0};
    kv_buf_init(&output->small, max_small_bytes);
}

struct kv_net_large *kv_output_deinit(struct kv_output *output)
{
    struct kv_net_large *left = output->first;

    kv_buf_deinit(&output->small);
    *output = (struct kv_output){0};
    return left;
}

static struct kv_slice bytes_of(const struct kv_net_large *large)
{
    return large->shared
               ? kv_slice_of(large->shared->data + large->from, large->shared->size - large->from)
               : kv_slice_after(kv_buf_slice(&large->buf), large->from);
}

void kv_output_add(struct kv_output *output, struct kv_net_large *large)
{
    large->next = NULL;
    large->at = output->small.size;
    large->done = 0;
    if (output->last) {
        output->last->next = large;
    } else {
        output->first = large;
    }
    output->last = large;
    output->n_large++;
    output->large_bytes += bytes_of(large).size;
    output->shared_bytes += large->shared ? bytes_of(large).size : 0;
}

unsigned
kv_output_look(const struct kv_output *output, uv_buf_t *bufs, unsigned n, size_t max_bytes)
{
    const struct kv_net_large *large = output->first;
    size_t small_done = output->small_done;
    unsigned used = 0;

    while (used < n && max_bytes > 0) {
        const size_t until = large ? large->at : output->small.size;
        struct kv_slice piece = kv_slice_of(output->small.data + small_done, until - small_done);

        if (piece.size > 0) {
            small_done = until;
        } else if (large) {
            piece = bytes_of(large);
            piece = kv_slice_of(piece.data + large->done, piece.size - large->done);
            large = large->next;
        } else {
            break;
        }
        bufs[used] = uv_buf_init((char *)(uintptr_t)piece.data,
                                 (unsigned)kv_min_size(piece.size, max_bytes));
        max_bytes -= bufs[used++].len;
    }
    return used;
}

/* The small ones that have gone give their place when that is cheap. They must do so before a full
 * backlog and its own size in sent bytes would exceed the buffer. */
static void shift_small(struct kv_output *output)
{
    const size_t done = output->small_done;

    if (done < output->small.size && done * 2 < output->small.size &&
        done < KV_CONNECTION_OUT_BYTES_MAX / 4) {
        return;
    }
    kv_buf_consume(&output->small, done);
    output->small_done = 0;
    for (struct kv_net_large *large = output->first; large; large = large->next) {
        large->at -= done;
    }
}

struct kv_net_large *kv_output_drop(struct kv_output *output, size_t size)
{
    struct kv_net_large *gone = NULL;
    struct kv_net_large **end = &gone;

    while (size > 0) {
        struct kv_net_large *large = output->first;
        const size_t until = large ? large->at : output->small.size;
        size_t n = kv_min_size(size, until - output->small_done);

        if (n > 0) {
            output->small_done += n;
        } else {
            KV_ASSERT(large);
            n = kv_min_size(size, bytes_of(large).size - large->done);
            large->done += n;
            output->large_bytes -= n;
            output->shared_bytes -= large->shared ? n : 0;
        }
        size -= n;
        if (large && output->small_done == large->at && large->done == bytes_of(large).size) {
            output->first = large->next;
            output->n_large--;
            output->last = output->first ? output->last : NULL;
            large->next = NULL;
            *end = large;
            end = &large->next;
        }
    }
    shift_small(output);
    return gone;
}
