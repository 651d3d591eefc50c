/* Blocks are made ready ahead by a thread, once some were taken. */
#include "common/memory/blocks.h"

#include "common/limits.h"

#include <malloc.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void wait_for_kept(size_t n)
{
    while (kv_blocks_kept() != n) {
        (void)sched_yield();
    }
}

static void blocks_are_ready_before_they_are_needed(void **state)
{
    void *blocks[3 * KV_BLOCKS_AHEAD];
    const size_t n = sizeof blocks / sizeof blocks[0];

    (void)state;
    assert_int_equal(kv_blocks_start(), 0);
    for (size_t i = 0; i < n; i++) {
        blocks[i] = kv_block_take(false);
        assert_non_null(blocks[i]);
        assert_int_equal((uintptr_t)blocks[i] % KV_BLOCK_BYTES, 0);
        memset(blocks[i], (int)i, KV_BLOCK_BYTES);
        wait_for_kept(KV_BLOCKS_AHEAD);
    }
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(((uint8_t *)blocks[i])[KV_BLOCK_BYTES - 1], i);
        kv_block_give(blocks[i], false);
    }
    assert_int_equal(kv_blocks_kept(), KV_BLOCKS_KEPT_MAX);
}

static void a_small_one_is_not_ready(void **state)
{
    const size_t kept = kv_blocks_kept();
    uint8_t *block = kv_block_take(true);

    (void)state;
    assert_non_null(block);
    assert_int_equal(kv_blocks_kept(), kept);
    block[0] = block[KV_BLOCK_BYTES - 1] = 1;
    /* Who takes one that is kept expects huge pages. */
    kv_block_give(block, true);
    assert_int_equal(kv_blocks_kept(), kept);
}

static size_t allocated_bytes(void)
{
    const struct mallinfo2 info = mallinfo2();

    return info.hblkhd + info.uordblks;
}

/* More than may wait for the thread. A sanitizer reports a leak instead. */
static void large_memory_is_freed_later(void **state)
{
    const size_t before = allocated_bytes();

    (void)state;
    for (unsigned i = 0; i < 3 * KV_BLOCKS_UNFREED_MAX; i++) {
        void *memory = malloc(KV_BLOCK_BYTES);

        assert_non_null(memory);
        kv_blocks_free_later(memory);
    }
    while (allocated_bytes() >= before + KV_BLOCK_BYTES) {
        (void)sched_yield();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_one_is_not_ready),
        cmocka_unit_test(blocks_are_ready_before_they_are_needed),
        cmocka_unit_test(large_memory_is_freed_later),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
