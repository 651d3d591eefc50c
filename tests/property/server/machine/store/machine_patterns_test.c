/* Patterns of busy keys against a list of what was put into them. */
#include "tests/support/c/random.h"
#include "tests/support/c/seeds.h"

#include "server/machine/store/past/patterns.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { N_KEYS = 120, KEY_BYTES = 150, STEPS = 60 };

static struct {
    uint8_t bytes[KEY_BYTES];
    size_t size;
    int64_t revision; /* it must be busy up to here */
} keys[N_KEYS];
static uint64_t chance;

static size_t below(uint64_t n)
{
    return (size_t)kv_test_random_below(&chance, n);
}

static struct kv_slice key_at(size_t k)
{
    return kv_slice_of(keys[k].bytes, keys[k].size);
}

/* Most keys begin as an earlier one does. */
static void draw_keys(void)
{
    static const char letters[] = "00012abzZ:/-\xff";

    for (size_t k = 0; k < N_KEYS; k++) {
        const size_t end = 1 + below(below(4) ? 24 : KEY_BYTES), n_letters = 1 + below(13);

        keys[k] = keys[k > 0 ? below(k) : 0];
        keys[k].revision = 0;
        keys[k].size = k > 0 ? below(keys[k].size + 1) : 0;
        for (; keys[k].size < end; keys[k].size++) {
            keys[k].bytes[keys[k].size] = (uint8_t)letters[below(n_letters)];
        }
    }
}

static void choose(struct kv_patterns *patterns, size_t k)
{
    const size_t most =
        keys[k].size < KV_PATTERN_PREFIX_BYTES ? keys[k].size : KV_PATTERN_PREFIX_BYTES;
    const size_t size = below(3) ? below(most + 1) : keys[k].size;
    const uint16_t style = kv_style_of(key_at(k), size);

    kv_patterns_choose(patterns, key_at(k), size, style, 1);
    for (size_t i = 0; i < N_KEYS; i++) {
        if (kv_slice_has_prefix(key_at(i), kv_slice_of(keys[k].bytes, size)) &&
            (kv_style_of(key_at(i), size) & ~style) == 0) {
            keys[i].revision = INT64_MAX;
        }
    }
}

static void check(struct kv_patterns *patterns)
{
    const struct kv_key_span span = {key_at(below(N_KEYS)), key_at(below(N_KEYS)), below(8), false};
    const int64_t busy_revision = kv_patterns_sum(patterns, &span).busy_revision;

    kv_patterns_check_invariants(patterns);
    assert_true(patterns->n <= patterns->max);
    for (size_t k = 0; k < N_KEYS; k++) {
        const struct kv_key_span one = kv_span_of_key(key_at(k));
        const int64_t own = kv_patterns_sum(patterns, &one).busy_revision;

        assert_true(own >= keys[k].revision && kv_patterns_have(patterns, key_at(k), own));
        assert_true(own == INT64_MAX || !kv_patterns_have(patterns, key_at(k), own + 1));
        assert_int_equal(kv_patterns_count(patterns, key_at(k), 1), own == INT64_MAX);
        if (kv_slice_compare(key_at(k), span.start) >= 0 &&
            (!span.has_end || kv_slice_compare(key_at(k), span.end) < 0)) {
            assert_true(busy_revision >= own);
        }
    }
}

static void run_seed(uint64_t seed)
{
    struct kv_patterns patterns;

    chance = kv_test_random_start(seed);
    draw_keys();
    kv_patterns_init(&patterns);
    patterns.revision = 1;
    patterns.max = 2 + below(STEPS);
    for (int64_t revision = 2; revision < STEPS; revision++) {
        const size_t k = below(N_KEYS);

        if (below(3) == 0) {
            choose(&patterns, k);
        } else {
            kv_patterns_stamp(&patterns, key_at(k), revision, 1);
            keys[k].revision = keys[k].revision > revision ? keys[k].revision : revision;
        }
        check(&patterns);
    }
    kv_patterns_deinit(&patterns);
}

static void test_no_join_loses_a_key_and_a_range_has_its_keys(void **state)
{
    (void)state;
    kv_test_each_seed(300, run_seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_join_loses_a_key_and_a_range_has_its_keys),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
