/* Segregated free lists with boundary tags (Knuth, TAOCP 2.5). No two free blocks are neighbours,
 * and no free block borders on the top. */
#include "server/machine/script/lua/memory.h"

#include "common/limits.h"

#include <stdbool.h>
#include <string.h>

struct block {
    uint32_t size;           /* with the head; plus FREE */
    uint32_t size_before;    /* 0: it is the first */
    uint32_t next, previous; /* of a free block, in its bin; else the first bytes of the content */
};

enum {
    FREE = 1,
    ALIGNMENT = 8,
    HEAD_BYTES = offsetof(struct block, next),
    /* Smaller blocks have a bin for each size, larger ones four bins for each power of two. */
    EXACT_BITS = 9,
    EXACT_BYTES = 1 << EXACT_BITS,
};
_Static_assert(KV_LUA_MEMORY_BYTES <= 1u << 31, "offsets have 32 bits, and each size has a bin");
_Static_assert(sizeof(struct kv_lua_memory) % ALIGNMENT == 0, "the first block is aligned");

static struct block *block_at(struct kv_lua_memory *memory, uint32_t offset)
{
    return (struct block *)(void *)((uint8_t *)memory + offset);
}

static uint32_t offset_of(const struct kv_lua_memory *memory, const void *bytes)
{
    return (uint32_t)((const uint8_t *)bytes - (const uint8_t *)memory) - HEAD_BYTES;
}

static unsigned bin_of(uint32_t size)
{
    const unsigned bits = 31 - (unsigned)__builtin_clz(size);

    return size < EXACT_BYTES
               ? size / ALIGNMENT
               : EXACT_BYTES / ALIGNMENT + 4 * (bits - EXACT_BITS) + (size >> (bits - 2) & 3);
}

void kv_lua_memory_init(struct kv_lua_memory *memory)
{
    *memory = (struct kv_lua_memory){.top = sizeof *memory};
}

/* Sets the size of a block, also where its successor notes it. */
static void set_size(struct kv_lua_memory *memory, uint32_t offset, uint32_t size)
{
    block_at(memory, offset)->size = size;
    if (offset + size == memory->top) {
        memory->last_size = size;
    } else {
        block_at(memory, offset + size)->size_before = size;
    }
}

static void add_to_bin(struct kv_lua_memory *memory, uint32_t offset)
{
    struct block *block = block_at(memory, offset);
    const unsigned bin = bin_of(block->size);

    block->size |= FREE;
    block->previous = 0;
    block->next = memory->bins[bin];
    if (block->next) {
        block_at(memory, block->next)->previous = offset;
    }
    memory->bins[bin] = offset;
    memory->filled[bin / 64] |= 1ULL << bin % 64;
}

/* Returns the block's size. */
static uint32_t take_from_bin(struct kv_lua_memory *memory, uint32_t offset)
{
    struct block *block = block_at(memory, offset);
    const unsigned bin = bin_of(block->size -= FREE);

    *(block->previous ? &block_at(memory, block->previous)->next : &memory->bins[bin]) =
        block->next;
    if (block->next) {
        block_at(memory, block->next)->previous = block->previous;
    }
    if (!memory->bins[bin]) {
        memory->filled[bin / 64] &= ~(1ULL << bin % 64);
    }
    return block->size;
}

static void release(struct kv_lua_memory *memory, uint32_t offset)
{
    const struct block *block = block_at(memory, offset);
    uint32_t end = offset + block->size;

    if (block->size_before && block_at(memory, offset - block->size_before)->size & FREE) {
        offset -= take_from_bin(memory, offset - block->size_before);
    }
    if (end == memory->top) {
        memory->top = offset;
        memory->last_size = block_at(memory, offset)->size_before;
        return;
    }
    if (block_at(memory, end)->size & FREE) {
        end += take_from_bin(memory, end);
    }
    set_size(memory, offset, end - offset);
    add_to_bin(memory, offset);
}

/* Frees what a block in use has beyond `size`. */
static void shorten(struct kv_lua_memory *memory, uint32_t offset, uint32_t size)
{
    const uint32_t rest = block_at(memory, offset)->size - size;

    if (rest >= sizeof(struct block)) {
        set_size(memory, offset, size);
        set_size(memory, offset + size, rest);
        release(memory, offset + size);
    }
}

/* Looks only at the first block of a bin. Every block of a later bin is large enough. */
static uint32_t find_free(struct kv_lua_memory *memory, uint32_t size)
{
    unsigned bin = bin_of(size);

    if (memory->bins[bin] && block_at(memory, memory->bins[bin])->size >= size) {
        return memory->bins[bin];
    }
    for (bin++; bin < KV_LUA_BINS; bin = (bin / 64 + 1) * 64) {
        const uint64_t later = memory->filled[bin / 64] >> bin % 64;

        if (later) {
            return memory->bins[bin + (unsigned)__builtin_ctzll(later)];
        }
    }
    return 0;
}

/* Makes the block at the top end `size` bytes after its start. */
static bool raise_top(struct kv_lua_memory *memory, uint32_t offset, uint32_t size)
{
    if (size > KV_LUA_MEMORY_BYTES - offset) {
        return false;
    }
    memory->top = offset + size;
    set_size(memory, offset, size);
    return true;
}

static void *allocate(struct kv_lua_memory *memory, uint32_t size)
{
    const uint32_t last_size = memory->last_size;
    uint32_t offset = find_free(memory, size);

    if (offset) {
        (void)take_from_bin(memory, offset);
        shorten(memory, offset, size);
    } else {
        offset = memory->top;
        if (!raise_top(memory, offset, size)) {
            return NULL;
        }
        block_at(memory, offset)->size_before = last_size;
    }
    return (uint8_t *)memory + offset + HEAD_BYTES;
}

void *kv_lua_memory_resize(struct kv_lua_memory *memory, void *bytes, size_t size)
{
    const uint32_t wanted = (uint32_t)(HEAD_BYTES + size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    uint32_t offset, present;
    void *moved;

    if (size > KV_LUA_MEMORY_BYTES) {
        return NULL;
    }
    if (!bytes) {
        return allocate(memory, wanted);
    }
    offset = offset_of(memory, bytes);
    present = block_at(memory, offset)->size;
    if (wanted <= present) {
        shorten(memory, offset, wanted);
        return bytes;
    }
    if (offset + present == memory->top && raise_top(memory, offset, wanted)) {
        return bytes;
    }
    moved = allocate(memory, wanted);
    if (moved) {
        memcpy(moved, bytes, present - HEAD_BYTES);
        release(memory, offset);
    }
    return moved;
}

void kv_lua_memory_free(struct kv_lua_memory *memory, void *bytes)
{
    release(memory, offset_of(memory, bytes));
}
