#include "common/slabs.h"

#include "common/assert.h"
#include "common/blocks.h"
#include "common/limits.h"
#include "common/sanitizers.h"

#include <stdbool.h>
#include <stdlib.h>

#define SLAB_BYTES ((size_t)32 * KV_KIB)
enum { BLOCK_SLABS = 64, FINE_BYTES_MAX = 1024, FINE_STEP = 8, COARSE_STEP = 64 };

struct kv_slabs_slab {
    LIST_ENTRY(kv_slabs_slab) link; /* while it has room */
    void *freed;    /* the piece that was given back last; each begins with a pointer to the next */
    uint32_t fresh; /* what lies behind, in the block, was never used */
    uint16_t used;  /* pieces */
    uint16_t size;  /* which of the KV_SLABS_SIZES */
};

/* The beginning of a block; its first slab has so much less room. */
struct kv_slabs_block {
    TAILQ_ENTRY(kv_slabs_block) link; /* while a slab is free */
    uint64_t free_slabs;              /* a bit for each */
    bool is_small;                    /* its pages are */
    _Alignas(64) struct kv_slabs_slab slabs[BLOCK_SLABS];
};

_Static_assert(BLOCK_SLABS *SLAB_BYTES == KV_BLOCK_BYTES, "a block is full of slabs");
_Static_assert(sizeof(struct kv_slabs_block) + KV_SLABS_PIECE_BYTES_MAX <= SLAB_BYTES,
               "the first slab has room for a piece");
_Static_assert(FINE_BYTES_MAX / FINE_STEP +
                       (KV_SLABS_PIECE_BYTES_MAX - FINE_BYTES_MAX) / COARSE_STEP ==
                   KV_SLABS_SIZES,
               "each size has its slabs");

static bool is_plain(size_t size)
{
    return KV_ASAN || KV_TSAN || size > KV_SLABS_PIECE_BYTES_MAX;
}

static unsigned size_index(size_t size)
{
    if (size <= FINE_BYTES_MAX) {
        return (unsigned)((size + (size == 0) - 1) / FINE_STEP);
    }
    return (unsigned)((size - FINE_BYTES_MAX - 1) / COARSE_STEP) + FINE_BYTES_MAX / FINE_STEP;
}

static uint32_t piece_bytes(unsigned size)
{
    const unsigned fine = FINE_BYTES_MAX / FINE_STEP;

    return size < fine ? (size + 1) * FINE_STEP : FINE_BYTES_MAX + (size - fine + 1) * COARSE_STEP;
}

static struct kv_slabs_block *block_of(const void *inside)
{
    return (struct kv_slabs_block *)((uintptr_t)inside & ~(uintptr_t)(KV_BLOCK_BYTES - 1));
}

static bool has_room(const struct kv_slabs_slab *slab)
{
    const size_t end = (size_t)(slab - block_of(slab)->slabs + 1) * SLAB_BYTES;

    return slab->freed || slab->fresh + piece_bytes(slab->size) <= end;
}

/* ---------------------------------------------------------------- blocks */

static void add_block(struct kv_slabs *slabs)
{
    /* The first one has small pages: an almost empty store takes no 2 MiB. */
    const bool is_small = slabs->n_blocks == 0;
    struct kv_slabs_block *block = kv_block_take(is_small);

    if (!block) {
        kv_out_of_memory("a committed command");
    }
    block->is_small = is_small;
    block->free_slabs = UINT64_MAX;
    TAILQ_INSERT_HEAD(&slabs->blocks, block, link);
    slabs->n_blocks++;
    slabs->n_empty++;
}

static void remove_block(struct kv_slabs *slabs, struct kv_slabs_block *block)
{
    TAILQ_REMOVE(&slabs->blocks, block, link);
    slabs->n_blocks--;
    slabs->n_empty--;
    kv_block_give(block, block->is_small);
}

/* ---------------------------------------------------------------- slabs */

static struct kv_slabs_slab *open_slab(struct kv_slabs *slabs, unsigned size)
{
    struct kv_slabs_block *block;
    struct kv_slabs_slab *slab;
    unsigned at;

    if (TAILQ_EMPTY(&slabs->blocks)) {
        add_block(slabs);
    }
    block = TAILQ_FIRST(&slabs->blocks);
    slabs->n_empty -= block->free_slabs == UINT64_MAX;
    at = (unsigned)__builtin_ctzll(block->free_slabs);
    block->free_slabs &= block->free_slabs - 1;
    if (block->free_slabs == 0) {
        TAILQ_REMOVE(&slabs->blocks, block, link);
    }
    slab = &block->slabs[at];
    slab->freed = NULL;
    slab->used = 0;
    slab->size = (uint16_t)size;
    slab->fresh = (uint32_t)(at > 0 ? at * SLAB_BYTES : sizeof *block);
    LIST_INSERT_HEAD(&slabs->open[size], slab, link);
    return slab;
}

/* Its memory may now serve another size. */
static void close_slab(struct kv_slabs *slabs, struct kv_slabs_slab *slab)
{
    struct kv_slabs_block *block = block_of(slab);

    LIST_REMOVE(slab, link);
    if (block->free_slabs == 0) {
        TAILQ_INSERT_HEAD(&slabs->blocks, block, link);
    }
    block->free_slabs |= UINT64_C(1) << (slab - block->slabs);
    if (block->free_slabs != UINT64_MAX) {
        return;
    }
    slabs->n_empty++;
    /* One stays, so that a piece that comes and goes does not move a block each time. */
    if (slabs->n_empty > 1) {
        remove_block(slabs, block);
    } else {
        TAILQ_REMOVE(&slabs->blocks, block, link);
        TAILQ_INSERT_TAIL(&slabs->blocks, block, link);
    }
}

void kv_slabs_init(struct kv_slabs *slabs)
{
    *slabs = (struct kv_slabs){0};
    TAILQ_INIT(&slabs->blocks);
}

void kv_slabs_deinit(struct kv_slabs *slabs)
{
    KV_ASSERT(slabs->used_bytes == 0);
    for (unsigned i = 0; i < KV_SLABS_SIZES; i++) {
        while (!LIST_EMPTY(&slabs->open[i])) {
            close_slab(slabs, LIST_FIRST(&slabs->open[i]));
        }
    }
    while (!TAILQ_EMPTY(&slabs->blocks)) {
        remove_block(slabs, TAILQ_FIRST(&slabs->blocks));
    }
    KV_ASSERT(slabs->n_blocks == 0 && slabs->n_empty == 0);
}

/* ---------------------------------------------------------------- pieces */

void *kv_slabs_alloc(struct kv_slabs *slabs, size_t size)
{
    struct kv_slabs_slab *slab;
    unsigned index;
    void *piece;

    if (is_plain(size)) {
        piece = malloc(size > 0 ? size : 1);
        if (!piece) {
            kv_out_of_memory("a committed command");
        }
        return piece;
    }
    slabs->used_bytes += size;
    index = size_index(size);
    slab = LIST_FIRST(&slabs->open[index]);
    if (!slab) {
        slab = open_slab(slabs, index);
    }
    piece = slab->freed;
    if (piece) {
        slab->freed = *(void **)piece;
    } else {
        piece = (uint8_t *)block_of(slab) + slab->fresh;
        slab->fresh += piece_bytes(index);
    }
    slab->used++;
    if (!has_room(slab)) {
        LIST_REMOVE(slab, link);
    }
    return piece;
}

void kv_slabs_free(struct kv_slabs *slabs, void *piece, size_t size)
{
    struct kv_slabs_block *block;
    struct kv_slabs_slab *slab;

    if (!piece) {
        return;
    }
    if (is_plain(size)) {
        free(piece);
        return;
    }
    slabs->used_bytes -= size;
    block = block_of(piece);
    slab = &block->slabs[(size_t)((uint8_t *)piece - (uint8_t *)block) / SLAB_BYTES];
    if (!has_room(slab)) {
        LIST_INSERT_HEAD(&slabs->open[slab->size], slab, link);
    }
    *(void **)piece = slab->freed;
    slab->freed = piece;
    slab->used--;
    /* One stays open for the next piece of this size. */
    if (slab->used == 0 &&
        (LIST_FIRST(&slabs->open[slab->size]) != slab || LIST_NEXT(slab, link))) {
        close_slab(slabs, slab);
    }
}

void kv_slabs_prefetch_free(const void *piece)
{
    const uintptr_t at = (uintptr_t)piece % KV_BLOCK_BYTES / SLAB_BYTES;

    __builtin_prefetch((const void *)((uintptr_t)block_of(piece) +
                                      offsetof(struct kv_slabs_block, slabs) +
                                      at * sizeof(struct kv_slabs_slab)));
}

void kv_slabs_check_invariants(const struct kv_slabs *slabs)
{
    const struct kv_slabs_block *block;
    size_t n = 0, n_empty = 0;

    TAILQ_FOREACH(block, &slabs->blocks, link)
    {
        KV_ASSERT(block->free_slabs != 0);
        n++;
        n_empty += block->free_slabs == UINT64_MAX;
    }
    KV_ASSERT(n <= slabs->n_blocks && n_empty == slabs->n_empty);
    KV_ASSERT(n_empty <= 1);
    for (unsigned i = 0; i < KV_SLABS_SIZES; i++) {
        const struct kv_slabs_slab *slab;

        LIST_FOREACH(slab, &slabs->open[i], link)
        {
            KV_ASSERT(slab->size == i && has_room(slab));
            KV_ASSERT(!(block_of(slab)->free_slabs >> (slab - block_of(slab)->slabs) & 1));
        }
    }
}
