/* MAP_ANONYMOUS, MADV_HUGEPAGE */
#define _DEFAULT_SOURCE
#include "common/memory/blocks.h"

#include "common/budget.h"
#include "common/limits.h"
#include "common/memory/available.h"
#include "common/status.h"

#include <malloc.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    HEAPS_MAX = 128,            /* of threads; further ones keep their ends */
    TRIMMING_BYTES = 96 * 1024, /* glibc looks at the end of a heap when it frees over 64 KiB */
};

static int heap_end_bytes; /* M_TRIM_THRESHOLD; 0: malloc chooses it */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_work = PTHREAD_COND_INITIALIZER;
static pthread_cond_t has_trimmed = PTHREAD_COND_INITIALIZER;
/* Under the mutex. */
static void *kept[KV_BLOCKS_KEPT_MAX];
static size_t n_kept;
static size_t kept_max = KV_BLOCKS_KEPT_MAX, ahead = KV_BLOCKS_AHEAD;
static bool is_trim_due;
static uint64_t n_awaited, n_served; /* calls of kv_blocks_trim_all() */
static bool is_wanted;               /* a block was taken since KV_BLOCKS_AHEAD were ready */
static bool has_thread;
static void *unfreed[KV_BLOCKS_UNFREED_MAX];
static size_t n_unfreed;
static size_t n_anchors;
/* A byte in the heap of each thread. The first n_anchors belong to the thread that trims. */
static void *anchors[HEAPS_MAX];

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
    kv_block_set_small(memory, small);
    return memory;
}

void kv_block_set_small(void *block, bool small)
{
    /* Where there are no huge pages, the advice fails and changes nothing. */
    (void)madvise(block, KV_BLOCK_BYTES, small ? MADV_NOHUGEPAGE : MADV_HUGEPAGE);
}

void kv_block_release(void *block, size_t begin, size_t end)
{
    const size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);

    begin += -begin % page_bytes;
    end -= end % page_bytes;
    if (begin < end) {
        /* The first advice splits a huge page. The second alone would only unmap a part of it. */
        (void)madvise((uint8_t *)block + begin, end - begin, MADV_FREE);
        (void)madvise((uint8_t *)block + begin, end - begin, MADV_DONTNEED);
    }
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
    (void)pthread_mutex_lock(&mutex);
    kept_max = n < KV_BLOCKS_KEPT_MAX ? n : KV_BLOCKS_KEPT_MAX;
    ahead = n < KV_BLOCKS_AHEAD ? n : KV_BLOCKS_AHEAD;
    (void)pthread_mutex_unlock(&mutex);
}

void kv_blocks_keep_heap(size_t buffer_bytes)
{
    heap_end_bytes = (int)(2 * buffer_bytes);
    (void)mallopt(M_MMAP_THRESHOLD, (int)buffer_bytes);
    (void)mallopt(M_TRIM_THRESHOLD, heap_end_bytes);
}

void kv_blocks_add_thread(void)
{
    (void)pthread_mutex_lock(&mutex);
    if (n_anchors < HEAPS_MAX) {
        anchors[n_anchors++] = malloc(1);
    }
    (void)pthread_mutex_unlock(&mutex);
}

static void *take_kept(void)
{
    void *block;

    (void)pthread_mutex_lock(&mutex);
    block = n_kept > 0 ? kept[--n_kept] : NULL;
    (void)pthread_mutex_unlock(&mutex);
    return block;
}

static void resize_anchor(void **anchor, size_t size)
{
    void *resized = realloc(*anchor, size);

    *anchor = resized ? resized : *anchor;
}

/* malloc_trim() skips the free end of every heap but the first. A large free in such a heap trims
 * it, and realloc() works in the heap of its argument, whichever thread calls it. */
static void trim_heap_ends(void)
{
    size_t n;

    (void)pthread_mutex_lock(&mutex);
    n = n_anchors;
    (void)pthread_mutex_unlock(&mutex);
    (void)mallopt(M_TRIM_THRESHOLD, 0);
    for (size_t i = 0; i < n; i++) {
        resize_anchor(&anchors[i], TRIMMING_BYTES);
        resize_anchor(&anchors[i], 1);
    }
    (void)mallopt(M_TRIM_THRESHOLD, heap_end_bytes);
}

/* Also gives back what is kept for speed, if somebody waits for that or the process is idle. */
static void trim(bool is_awaited)
{
    for (void *block; (is_awaited || kv_budget_is_idle()) && (block = take_kept());) {
        (void)munmap(block, KV_BLOCK_BYTES);
    }
    if ((is_awaited || kv_budget_is_idle()) && heap_end_bytes > 0) {
        trim_heap_ends();
    }
    kv_blocks_trim();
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

void kv_blocks_trim_all(void)
{
    uint64_t ticket;

    (void)pthread_mutex_lock(&mutex);
    ticket = has_thread ? ++n_awaited : 0;
    is_trim_due = is_trim_due || has_thread;
    (void)pthread_cond_signal(&has_work);
    while (has_thread && n_served < ticket) {
        (void)pthread_cond_wait(&has_trimmed, &mutex);
    }
    (void)pthread_mutex_unlock(&mutex);
    if (ticket != 0) {
        kv_budget_note_resident(kv_resident_memory());
    }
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

/* Returns memory to be freed, or NULL when another block has to be made ready. Freeing and
 * trimming come first: a store that grows fast wants blocks without a pause. */
static void *wait_for_work(void)
{
    void *memory = NULL;

    (void)pthread_mutex_lock(&mutex);
    for (;;) {
        is_wanted = is_wanted && n_kept < ahead;
        if (n_unfreed > 0) {
            memory = unfreed[--n_unfreed];
            break;
        }
        if (is_trim_due) {
            const uint64_t ticket = n_awaited;
            const bool is_awaited = ticket > n_served;

            is_trim_due = false;
            (void)pthread_mutex_unlock(&mutex);
            trim(is_awaited);
            (void)pthread_mutex_lock(&mutex);
            n_served = ticket;
            (void)pthread_cond_broadcast(&has_trimmed);
        } else if (is_wanted) {
            break;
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
            break; /* who needs one finds out */
        }
        kv_pages_touch(block, KV_BLOCK_BYTES);
        kv_block_give(block, false);
    }
    (void)pthread_mutex_lock(&mutex);
    has_thread = false;
    (void)pthread_cond_broadcast(&has_trimmed);
    (void)pthread_mutex_unlock(&mutex);
    return NULL;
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
