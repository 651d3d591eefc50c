#include "common/arena.h"

#include "common/fiber.h"
#include "common/inline.h"
#include "common/limits.h"
#include "common/memory/blocks.h"

#include <protobuf-c/protobuf-c.h>
#include <stdlib.h>
#include <string.h>

enum { CHUNK_BYTES_MIN = 16 * 1024, ALIGNMENT = 16 };

struct kv_arena_chunk {
    struct kv_arena_chunk *older;
    size_t size;
    void *adopted; /* freed with it */
    size_t adopted_bytes;
    _Alignas(ALIGNMENT) uint8_t data[];
};

void kv_arena_init(struct kv_arena *arena, size_t max_bytes)
{
    kv_arena_init_small(arena, max_bytes, CHUNK_BYTES_MIN);
}

void kv_arena_init_small(struct kv_arena *arena, size_t max_bytes, size_t chunk_bytes)
{
    *arena = (struct kv_arena){.max_bytes = max_bytes, .chunk_bytes = chunk_bytes};
}

static void free_adopted(struct kv_arena_chunk *chunk)
{
    if (chunk->adopted && chunk->adopted_bytes > KV_REQUEST_BYTES_MAX) {
        kv_blocks_free_later(chunk->adopted);
    } else {
        free(chunk->adopted);
    }
    chunk->adopted = NULL;
}

static void free_chunk(struct kv_arena_chunk *chunk)
{
    free_adopted(chunk);
    free(chunk);
}

void kv_arena_deinit(struct kv_arena *arena)
{
    struct kv_arena_chunk *chunk = arena->chunks;

    while (chunk) {
        struct kv_arena_chunk *older = chunk->older;

        free_chunk(chunk);
        chunk = older;
    }
    kv_arena_init_small(arena, arena->max_bytes, arena->chunk_bytes);
}

static KV_APART void keep_oldest_chunk(struct kv_arena *arena)
{
    struct kv_arena_chunk *first = arena->chunks;

    /* The oldest one has the usual size; larger ones are not worth keeping. */
    while (first->older) {
        struct kv_arena_chunk *older = first->older;

        free_chunk(first);
        first = older;
    }
    free_adopted(first);
    arena->chunks = first;
    arena->next = first->data;
    arena->end = first->data + first->size;
    arena->used_bytes = first->size;
}

KV_INLINE void kv_arena_reset(struct kv_arena *arena)
{
    struct kv_arena_chunk *chunk = arena->chunks;

    if (chunk && (chunk->older || chunk->adopted)) {
        keep_oldest_chunk(arena);
    } else if (chunk) {
        arena->next = chunk->data;
    }
}

void kv_arena_rewind(struct kv_arena *arena, const struct kv_arena *former)
{
    while (arena->chunks != former->chunks) {
        struct kv_arena_chunk *older = arena->chunks->older;

        free_chunk(arena->chunks);
        arena->chunks = older;
    }
    *arena = *former;
}

/* Is a function of its own, so that the usual case is small enough to be inlined. */
__attribute__((noinline)) static void *alloc_in_new_chunk(struct kv_arena *arena, size_t size)
{
    size_t chunk_size = size > arena->chunk_bytes ? size : arena->chunk_bytes;
    struct kv_arena_chunk *chunk;

    if (chunk_size > arena->max_bytes - arena->used_bytes) {
        chunk_size = size;
    }
    if (size > arena->max_bytes || chunk_size > arena->max_bytes - arena->used_bytes) {
        return NULL;
    }
    chunk = malloc(sizeof *chunk + chunk_size);
    if (!chunk) {
        return NULL;
    }
    chunk->size = chunk_size;
    chunk->adopted = NULL;
    chunk->older = arena->chunks;
    arena->chunks = chunk;
    arena->used_bytes += chunk_size;
    arena->next = chunk->data + size;
    arena->end = chunk->data + chunk_size;
    return chunk->data;
}

KV_INLINE void *kv_arena_alloc(struct kv_arena *arena, size_t size)
{
    uint8_t *memory = arena->next;

    /* For a constant size, only one comparison remains. A new chunk checks the arena's limit. */
    if (size > SIZE_MAX - ALIGNMENT) {
        return NULL;
    }
    size = (size + ALIGNMENT - 1) & ~(size_t)(ALIGNMENT - 1);
    if ((uintptr_t)arena->end - (uintptr_t)memory < size || (size == 0 && !memory)) {
        return alloc_in_new_chunk(arena, size);
    }
    arena->next = memory + size;
    return memory;
}

void *kv_arena_copy(struct kv_arena *arena, const void *data, size_t size)
{
    void *copy = kv_arena_alloc(arena, size ? size : 1);

    if (copy && size) {
        memcpy(copy, data, size);
    }
    return copy;
}

int kv_arena_adopt(struct kv_arena *arena, void *memory, size_t size)
{
    if (!alloc_in_new_chunk(arena, 0) || size > arena->max_bytes - arena->used_bytes) {
        return KV_NO_MEMORY;
    }
    arena->chunks->adopted = memory;
    arena->chunks->adopted_bytes = size;
    arena->used_bytes += size;
    return 0;
}

static void *protobuf_alloc(void *arena, size_t size)
{
    void *memory = kv_arena_alloc(arena, size);

    if (memory) {
        kv_fiber_prepare_copy(memory, size);
    }
    kv_fiber_step_by(size / KV_FIBER_STEP_BYTES);
    return memory;
}

static void protobuf_free(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

void kv_arena_protobuf_allocator(struct kv_arena *arena, struct ProtobufCAllocator *ret_allocator)
{
    ret_allocator->alloc = protobuf_alloc;
    ret_allocator->free = protobuf_free;
    ret_allocator->allocator_data = arena;
}
