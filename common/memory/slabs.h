/* Memory for very many pieces, such as records and tree nodes.
 *
 * Pieces of one size lie side by side in slabs, and slabs in blocks (blocks.h), which are huge
 * pages. So a million pieces cost few page faults and few misses of the TLB, and a piece has no
 * header. Larger pieces come from malloc, and so do all in builds with a sanitizer, which then sees
 * each use after free.
 *
 * One thread at a time changes a kv_slabs; other threads may read the pieces meanwhile. */
#ifndef KV_COMMON_SLABS_H
#define KV_COMMON_SLABS_H

#include "common/memory/blocks.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

enum {
    KV_SLABS_PIECE_BYTES_MAX = 65536, /* the holes that larger ones leave are mostly whole pages */
    KV_SLABS_SIZES = 224,   /* steps of 8 bytes up to 1 KiB, then 16 steps for each doubling */
    KV_SLABS_UNITS_MAX = 8, /* of 32 KiB, in one slab */
    KV_SLABS_FILTER_BITS = 16384, /* blocks within 32 GiB have different bits */
};

struct kv_slabs_slab;
struct kv_slabs_block;
TAILQ_HEAD(kv_slabs_blocks, kv_slabs_block);

/* The blocks that a defragmentation empties. No new piece comes into them. */
struct kv_slabs_defrag {
    struct kv_slabs_blocks blocks;
    uint8_t filter[KV_SLABS_FILTER_BITS / 8]; /* a bit for each, by its address */
    long gained_blocks;                       /* given back, less those that the moves took */
    size_t begin_bytes;                       /* slack when it began */
    size_t stuck_bytes;                       /* slack that the last one could not give back */
    size_t idle_bytes; /* slack that an idle process has found not worth another one */
    bool is_idle;      /* the one in progress has begun in an idle process */
    bool moves_all;    /* one is always due, and moves every piece; tests set it */
};

struct kv_slabs {
    LIST_HEAD(, kv_slabs_slab) open[KV_SLABS_SIZES]; /* slabs that have room, by size of pieces */
    /* Blocks by their longest run of free units, from 1 on; the last list has longer runs, too. */
    struct kv_slabs_blocks by_run[KV_SLABS_UNITS_MAX];
    struct kv_slabs_blocks all;
    size_t n_blocks;
    size_t n_empty;     /* of these, without any piece */
    size_t used_bytes;  /* of all pieces in slabs, rounded up to their sizes there */
    size_t plain_bytes; /* of all pieces from malloc */
    struct kv_slabs_defrag defrag;
};

void kv_slabs_init(struct kv_slabs *slabs);
/* All pieces must have been given back. */
void kv_slabs_deinit(struct kv_slabs *slabs);
/* 8-byte aligned; 64-byte aligned if the size is a multiple of 64. Never NULL: without memory the
 * process ends (kv_out_of_memory). */
void *kv_slabs_alloc(struct kv_slabs *slabs, size_t size) __attribute__((returns_nonnull));
/* The size is that of the allocation; takes NULL. */
void kv_slabs_free(struct kv_slabs *slabs, void *piece, size_t size);
/* Prefetches what kv_slabs_free() reads besides the piece. Takes any pointer. */
void kv_slabs_prefetch_free(const void *piece);

/* Returns the bytes of all blocks that no piece uses. */
static inline size_t kv_slabs_slack(const struct kv_slabs *slabs)
{
    return slabs->n_blocks * KV_BLOCK_BYTES - slabs->used_bytes;
}
/* Returns how much slack makes a defragmentation due. */
size_t kv_slabs_slack_max(const struct kv_slabs *slabs);

/* Chooses blocks that are emptier than others. The owner then offers each piece to
 * kv_slabs_move(), in as many steps as it likes. A block goes back with its last piece. False: too
 * little would be gained, and none has begun.
 *
 * In an idle process (common/budget.h) much less slack is worth it. If none begins there, each call
 * gives some unused pages back instead. */
bool kv_slabs_begin_defrag(struct kv_slabs *slabs);
/* Returns false for most pieces that kv_slabs_move() would leave, without a look at the piece. */
static inline bool kv_slabs_may_move(const struct kv_slabs *slabs, const void *piece)
{
    const size_t bit = (uintptr_t)piece / KV_BLOCK_BYTES % KV_SLABS_FILTER_BITS;

    return slabs->defrag.filter[bit / 8] >> bit % 8 & 1;
}
/* Returns the piece, or a copy in another block. Then the piece itself is freed. */
void *kv_slabs_move(struct kv_slabs *slabs, void *piece, size_t size)
    __attribute__((returns_nonnull));
/* Opens the blocks that still have pieces for new ones. */
void kv_slabs_end_defrag(struct kv_slabs *slabs);

/* Asserts that the numbers of blocks, slabs and pieces agree. */
void kv_slabs_check_invariants(const struct kv_slabs *slabs);

#endif
