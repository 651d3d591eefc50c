/* Memory for very many small pieces of few sizes, such as records and tree nodes.
 *
 * Pieces of one size lie side by side in slabs, and slabs in blocks (blocks.h), which are huge
 * pages. So a million pieces cost few page faults and few misses of the TLB, and a piece has no
 * header. Larger pieces come from malloc, and so do all in builds with a
 * sanitizer, which then sees each use after free.
 *
 * One thread at a time changes a kv_slabs; other threads may read the pieces meanwhile. */
#ifndef KV_COMMON_SLABS_H
#define KV_COMMON_SLABS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

enum {
    KV_SLABS_PIECE_BYTES_MAX = 2048, /* larger ones gain little, and would waste more of a slab */
    KV_SLABS_SIZES = 144,            /* steps of 8 bytes up to 1 KiB, then of 64 */
};

struct kv_slabs_slab;
struct kv_slabs_block;

struct kv_slabs {
    LIST_HEAD(, kv_slabs_slab) open[KV_SLABS_SIZES]; /* slabs that have room, by size of pieces */
    TAILQ_HEAD(kv_slabs_blocks, kv_slabs_block) blocks; /* with free slabs; empty blocks at last */
    size_t n_blocks;
    size_t n_empty;    /* of these, without any piece */
    size_t used_bytes; /* of all pieces that are not from malloc */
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
/* Asserts that the numbers of blocks, slabs and pieces agree. */
void kv_slabs_check_invariants(const struct kv_slabs *slabs);

#endif
