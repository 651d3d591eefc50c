/* Blocks of 2 MiB, which the kernel backs with huge pages where it has them. Any thread.
 *
 * A fresh huge page can take 4 ms on a virtual machine, whose host has to find it first. So blocks
 * that are given back stay with the process, and a thread makes a few ready ahead. */
#ifndef KV_COMMON_BLOCKS_H
#define KV_COMMON_BLOCKS_H

#include "common/bytes.h"

#include <stdbool.h>
#include <stddef.h>

#define KV_BLOCK_BYTES ((size_t)2 * 1024 * 1024)

/* Aligned to its size, with any content. `small`: its pages are small, so that only those count
 * that are used. NULL: no memory. */
void *kv_block_take(bool small);
/* As it was taken or last set. KV_BLOCKS_KEPT_MAX stay; others, and small ones, go back to the
 * kernel. */
void kv_block_give(void *block, bool small);
/* Changes the size of the pages that a block gets from now on. */
void kv_block_set_small(void *block, bool small);
/* Gives the whole pages between two offsets of a small block back. Their content is lost. */
void kv_block_release(void *block, size_t begin, size_t end);
/* Lets fewer blocks stay, and be made ready ahead, from now on. */
void kv_blocks_keep(size_t n);
/* Lets malloc reuse buffers of up to this size, and keep twice as much free at the end of each
 * thread's heap. Before other threads start. */
void kv_blocks_keep_heap(size_t buffer_bytes);
/* Lets an idle process trim the end of the calling thread's heap, too. */
void kv_blocks_add_thread(void);
/* Gives the free pages of malloc back to the kernel. */
void kv_blocks_trim(void);
/* Makes that thread do so. In an idle process it also frees the kept blocks. */
void kv_blocks_trim_later(void);
/* Makes it give back all that an idle process does, and waits for that. Then notes the resident
 * memory in the budget. Takes milliseconds, so not for the core. Does nothing without the thread.
 */
void kv_blocks_trim_all(void);
/* As kv_buf_deinit(), with kv_blocks_free_later() for a large buffer. */
void kv_buf_deinit_later(struct kv_buf *buf);
/* Frees memory of malloc on that thread: the kernel takes 0.5 ms for each MiB that it gets back.
 * Takes no NULL. Without the thread, or when it is busy, the caller frees. */
void kv_blocks_free_later(void *memory);
/* Starts the thread, which lives as long as the process. Without it, each block is made when it is
 * taken. KV_NO_MEMORY. */
int kv_blocks_start(void);
/* Blocks that are kept now. */
size_t kv_blocks_kept(void);

#endif
