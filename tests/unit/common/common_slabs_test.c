/* Memory in slabs: pieces do not overlap, memory is used again, and little is kept free. */
#define _DEFAULT_SOURCE /* mincore */
#include "common/memory/slabs.h"

#include "common/budget.h"
#include "common/limits.h"
#include "common/memory/blocks.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { PIECES = 20000, STEPS = 400000 };

static struct {
    uint8_t *memory;
    size_t size;
    uint8_t content;
} pieces[PIECES];

/* Mostly small, some beyond what lies in slabs. */
static size_t some_size(void)
{
    return rnd(50) == 0 ? rnd(3 * KV_SLABS_PIECE_BYTES_MAX) : rnd(rnd(4) == 0 ? 2100 : 150);
}

static void fill(struct kv_slabs *slabs, size_t at, size_t size)
{
    uint8_t *memory = kv_slabs_alloc(slabs, size);

    assert_int_equal((uintptr_t)memory % 8, 0);
    pieces[at].memory = memory;
    pieces[at].size = size;
    pieces[at].content = (uint8_t)rnd(256);
    memset(memory, pieces[at].content, size);
}

static void take_back(struct kv_slabs *slabs, size_t at)
{
    for (size_t i = 0; i < pieces[at].size; i++) {
        assert_int_equal(pieces[at].memory[i], pieces[at].content);
    }
    kv_slabs_free(slabs, pieces[at].memory, pieces[at].size);
    pieces[at].memory = NULL;
}

/* Does what an idle node does, and asserts that this ends. */
static void rest(struct kv_slabs *slabs)
{
    kv_budget_note_idle(true);
    for (unsigned turn = 0; turn < 100; turn++) {
        if (!kv_slabs_begin_defrag(slabs)) {
            continue;
        }
        assert_in_range(turn, 0, 50);
        for (size_t at = 0; at < PIECES; at++) {
            if (pieces[at].memory && kv_slabs_may_move(slabs, pieces[at].memory)) {
                pieces[at].memory = kv_slabs_move(slabs, pieces[at].memory, pieces[at].size);
            }
        }
        kv_slabs_end_defrag(slabs);
    }
    kv_budget_note_idle(false);
    kv_slabs_check_invariants(slabs);
}

static void pieces_keep_their_content(void **state)
{
    struct kv_slabs slabs;

    (void)state;
    kv_slabs_init(&slabs);
    memset(pieces, 0, sizeof pieces);
    for (size_t step = 0; step < STEPS; step++) {
        size_t at = rnd(PIECES);

        if (pieces[at].memory) {
            take_back(&slabs, at);
        }
        /* Full and almost empty by turns. */
        if (rnd(100) < (step / (STEPS / 8) % 2 ? 5 : 95)) {
            fill(&slabs, at, some_size());
        }
        if (step % 10000 == 0) {
            kv_slabs_check_invariants(&slabs);
            rest(&slabs);
        }
    }
    for (size_t at = 0; at < PIECES; at++) {
        if (pieces[at].memory) {
            take_back(&slabs, at);
        }
    }
    kv_slabs_check_invariants(&slabs);
    assert_int_equal(slabs.used_bytes, 0);
    kv_slabs_deinit(&slabs);
}

/* As many pieces as fill some blocks more than are kept free. */
static void a_bounded_number_of_blocks_stays(void **state)
{
    enum { SIZE = 1024 };
    const size_t n = (size_t)(KV_BLOCKS_KEPT_MAX + 8) * KV_BLOCK_BYTES / SIZE;
    void **all = calloc(n, sizeof(void *));
    struct kv_slabs slabs;
    size_t most;

    (void)state;
    assert_non_null(all);
    kv_slabs_init(&slabs);
    for (unsigned round = 0; round < 3; round++) {
        for (size_t i = 0; i < n; i++) {
            all[i] = kv_slabs_alloc(&slabs, SIZE);
        }
        most = slabs.n_blocks;
        for (size_t i = 0; i < n; i++) {
            kv_slabs_free(&slabs, all[i], SIZE);
        }
        kv_slabs_check_invariants(&slabs);
        if (most > 0) { /* 0 with a sanitizer: all pieces are malloc's */
            assert_true(most > KV_BLOCKS_KEPT_MAX);
            assert_in_range(slabs.n_blocks, 1, 2);
            assert_int_equal(kv_blocks_kept(), KV_BLOCKS_KEPT_MAX);
        }
    }
    kv_slabs_deinit(&slabs);
    free(all);
}

static void sizes_that_are_lines_of_the_cache_are_aligned_to_them(void **state)
{
    struct kv_slabs slabs;
    void *some[100];

    (void)state;
    kv_slabs_init(&slabs);
    for (size_t size = 64; size <= KV_SLABS_PIECE_BYTES_MAX; size += 64) {
        for (size_t i = 0; i < 100; i++) {
            some[i] = kv_slabs_alloc(&slabs, size);
            if (slabs.n_blocks > 0) {
                assert_int_equal((uintptr_t)some[i] % 64, 0);
            }
        }
        for (size_t i = 0; i < 100; i++) {
            kv_slabs_free(&slabs, some[i], size);
        }
    }
    kv_slabs_deinit(&slabs);
}

/* Of the blocks that have pieces. */
static size_t resident_bytes(void)
{
    const size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    static uint8_t *blocks[PIECES];
    size_t n = 0, bytes = 0;

    for (size_t at = 0; at < PIECES; at++) {
        uint8_t pages[KV_BLOCK_BYTES / 4096];
        size_t i = 0;

        blocks[n] = (uint8_t *)((uintptr_t)pieces[at].memory & ~(KV_BLOCK_BYTES - 1));
        while (blocks[i] != blocks[n]) {
            i++;
        }
        if (blocks[n] && i == n) {
            assert_int_equal(mincore(blocks[n++], KV_BLOCK_BYTES, pages), 0);
            for (i = 0; i < KV_BLOCK_BYTES / page_bytes; i++) {
                bytes += (pages[i] & 1) * page_bytes;
            }
        }
    }
    return bytes;
}

static void an_idle_process_keeps_little_beside_pieces_of_any_size(void **state)
{
    (void)state;
    for (size_t most = 320; most <= 20 * KV_KIB; most *= 4) {
        struct kv_slabs slabs;
        size_t bytes = 0;

        kv_slabs_init(&slabs);
        for (size_t at = 0; at < PIECES; at++) {
            fill(&slabs, at, 100 + rnd(1 + rnd((unsigned)most)));
        }
        for (size_t at = 0; at < PIECES; at += 2) {
            take_back(&slabs, at + 1);
            bytes += pieces[at].size;
        }
        rest(&slabs);
        /* With larger pages, a slab has no unused one. */
        if (slabs.n_blocks > 0 && sysconf(_SC_PAGESIZE) == 4096) {
            assert_in_range(resident_bytes(), bytes, bytes + bytes / 12 + KV_MIB);
        }
        for (size_t at = 0; at < PIECES; at += 2) {
            take_back(&slabs, at);
        }
        kv_slabs_deinit(&slabs);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_keep_their_content),
        cmocka_unit_test(a_bounded_number_of_blocks_stays),
        cmocka_unit_test(sizes_that_are_lines_of_the_cache_are_aligned_to_them),
        cmocka_unit_test(an_idle_process_keeps_little_beside_pieces_of_any_size),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
