/* The allocator of a Lua state. Its own state lies at the start of the memory that it manages, so
 * the first `top` bytes are all that a copy needs. Where a block lies, and when memory ends,
 * depends only on the calls so far. Each call takes constant time, except for the copy of a block.
 */
#ifndef KV_MACHINE_SCRIPT_MEMORY_H
#define KV_MACHINE_SCRIPT_MEMORY_H

#include <stddef.h>
#include <stdint.h>

enum { KV_LUA_BINS = 192 };

/* Begins KV_LUA_MEMORY_BYTES of memory. Offsets count from here; 0: none. */
struct kv_lua_memory {
    uint32_t top;       /* no block lies after it */
    uint32_t last_size; /* of the block before top, which is in use; 0: there is none */
    uint64_t filled[KV_LUA_BINS / 64]; /* a bit for each bin that has a block */
    uint32_t bins[KV_LUA_BINS];        /* lists of free blocks, by size */
};

void kv_lua_memory_init(struct kv_lua_memory *memory);
/* As realloc(), with an alignment of 8; size is not 0. NULL: there is no room. */
void *kv_lua_memory_resize(struct kv_lua_memory *memory, void *bytes, size_t size);
void kv_lua_memory_free(struct kv_lua_memory *memory, void *bytes);

#endif
