/* Memory in slabs: pieces do not overlap, memory is used again, and little is kept free. */
#include "common/memory/slabs.h"

#include "common/limits.h"
#include "common/memory/blocks.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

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

static void fill(struct kv_slabs *slabs, size_t at)
{
    const size_t size = some_size();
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
            fill(&slabs, at);
        }
        if (step % 10000 == 0) {
            kv_slabs_check_invariants(&slabs);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_keep_their_content),
        cmocka_unit_test(a_bounded_number_of_blocks_stays),
        cmocka_unit_test(sizes_that_are_lines_of_the_cache_are_aligned_to_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
