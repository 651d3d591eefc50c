/* MAP_ANONYMOUS, MADV_HUGEPAGE */
#define _DEFAULT_SOURCE
#include "common/memory/blocks.h"

#include "common/limits.h"
#include "common/status.h"

#include <malloc.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_work = PTHREAD_COND_INITIALIZER;
/* Under the mutex. */
static void *kept[KV_BLOCKS_KEPT_MAX];
static size_t n_kept;
static size_t kept_max = KV_BLOCKS_KEPT_MAX, ahead = KV_BLOCKS_AHEAD;
static bool is_trim_due;
static bool is_wanted; /* a block was taken since KV_BLOCKS_AHEAD were ready */
static bool has_thread;
static void *unfreed[KV_BLOCKS_UNFREED_MAX];
static size_t n_unfreed;

/* Mappings mostly lie side by side, so that the next one is aligned like the one before. */
static void *map_block(bool small)
{
    const int protection = PROT_READ | PROT_WRITE, flags = MAP_PRIVATE | MAP_ANONYMOUS;
    uint8_t *memory = mmap(NULL, KV_BLOCK_BYTES, protection, flags, -1, 0);
    size_t before;

    if (memory != MAP_FAILED && (uintptr_t)memory % KV_BLOCK_BYTES != 0) {
        (void)munmap(memory, KV_BLOCK_BYTES);
        memory = mmap(NULL, 2 * KV_BLOCK_BYTES, protection, flags, -1, 0);
        if (memory != MAP_FAILED) {
            before = -(uintptr_t)memory % KV_BLOCK_BYTES;
            if (before > 0) {
                (void)munmap(memory, before);
            }
            memory += before;
            (void)munmap(memory + KV_BLOCK_BYTES, KV_BLOCK_BYTES - before);
        }
    }
    if (memory == MAP_FAILED) {
        return NULL;
    }
    /* Where there are no huge pages, the advice fails and changes nothing. */
    (void)madvise(memory, KV_BLOCK_BYTES, small ? MADV_NOHUGEPAGE : MADV_HUGEPAGE);
    return memory;
}

void *kv_block_take(bool small)
{
    void *block = NULL;

    if (small) {
        return map_block(true);
    }
    (void)pthread_mutex_lock(&mutex);
    if (n_kept > 0) {
        block = kept[--n_kept];
    }
    if (n_kept < ahead) {
        is_wanted = true;
        (void)pthread_cond_signal(&has_work);
    }
    (void)pthread_mutex_unlock(&mutex);
    return block ? block : map_block(false);
}

void kv_block_give(void *block, bool small)
{
    bool is_kept;

    (void)pthread_mutex_lock(&mutex);
    is_kept = !small && n_kept < kept_max;
    if (is_kept) {
        kept[n_kept++] = block;
    }
    (void)pthread_mutex_unlock(&mutex);
    if (!is_kept) {
        (void)munmap(block, KV_BLOCK_BYTES);
    }
}

void kv_blocks_keep(size_t n)
{
    kept_max = n < KV_BLOCKS_KEPT_MAX ? n : KV_BLOCKS_KEPT_MAX;
    ahead = n < KV_BLOCKS_AHEAD ? n : KV_BLOCKS_AHEAD;
}

void kv_blocks_trim(void)
{
    (void)malloc_trim(0);
}

void kv_blocks_trim_later(void)
{
    (void)pthread_mutex_lock(&mutex);
    is_trim_due = true;
    (void)pthread_cond_signal(&has_work);
    (void)pthread_mutex_unlock(&mutex);
}

size_t kv_blocks_kept(void)
{
    size_t n;

    (void)pthread_mutex_lock(&mutex);
    n = n_kept;
    (void)pthread_mutex_unlock(&mutex);
    return n;
}

void kv_blocks_free_later(void *memory)
{
    bool is_passed_on;

    (void)pthread_mutex_lock(&mutex);
    is_passed_on = has_thread && n_unfreed < KV_BLOCKS_UNFREED_MAX;
    if (is_passed_on) {
        unfreed[n_unfreed++] = memory;
        (void)pthread_cond_signal(&has_work);
    }
    (void)pthread_mutex_unlock(&mutex);
    if (!is_passed_on) {
        free(memory);
    }
}

void kv_buf_deinit_later(struct kv_buf *buf)
{
    if (buf->capacity > KV_NET_TURN_BYTES) {
        kv_blocks_free_later(buf->data);
        buf->data = NULL;
    }
    kv_buf_deinit(buf);
}

/* Returns memory to be freed, or NULL when another block has to be made ready. */
static void *wait_for_work(void)
{
    void *memory = NULL;

    (void)pthread_mutex_lock(&mutex);
    while (!is_wanted || n_kept >= ahead) {
        is_wanted = false;
        if (n_unfreed > 0) {
            memory = unfreed[--n_unfreed];
            break;
        }
        if (is_trim_due) {
            is_trim_due = false;
            (void)pthread_mutex_unlock(&mutex);
            kv_blocks_trim();
            (void)pthread_mutex_lock(&mutex);
        } else {
            (void)pthread_cond_wait(&has_work, &mutex);
        }
    }
    (void)pthread_mutex_unlock(&mutex);
    return memory;
}

static void *make_ready(void *arg)
{
    void *block;

    (void)arg;
    for (;;) {
        void *memory = wait_for_work();

        if (memory) {
            free(memory);
            continue;
        }
        block = map_block(false);
        if (!block) {
            return NULL; /* who needs one finds out */
        }
        kv_pages_touch(block, KV_BLOCK_BYTES);
        kv_block_give(block, false);
    }
}

int kv_blocks_start(void)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, make_ready, NULL) != 0) {
        return KV_NO_MEMORY;
    }
    (void)pthread_detach(thread);
    (void)pthread_mutex_lock(&mutex);
    has_thread = true;
    (void)pthread_mutex_unlock(&mutex);
    return 0;
}
