/* The table of frequencies, and the marks of idle times. */
#include "server/machine/store/cache/frequencies.h"
#include "server/machine/store/cache/idle_marks.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static uint64_t hash_of(uint64_t key)
{
    return kv_frequency_hash(kv_slice_of(&key, sizeof key));
}

static void resize(struct kv_frequencies *table, uint64_t n_keys)
{
    for (size_t before = SIZE_MAX; before != table->n_pages;) {
        before = table->n_pages;
        kv_frequencies_resize(table, n_keys);
        assert_true(kv_frequencies_are_sound(table));
    }
}

static void levels_outlast_growth_and_shrinking(void **state)
{
    enum { KEYS = 500 };
    struct kv_frequencies table = {};
    unsigned levels[KEYS];

    (void)state;
    resize(&table, 0);
    for (uint64_t i = 0; i < 3 * (uint64_t)KEYS; i++) {
        kv_frequencies_raise(&table, hash_of(i * i % KEYS));
    }
    for (uint64_t key = 0; key < KEYS; key++) {
        levels[key] = kv_frequencies_level(&table, hash_of(key));
    }
    assert_true(levels[1] > 0 && levels[2] == 0);
    for (unsigned round = 0; round < 3; round++) {
        const uint64_t n_keys = (uint64_t[]){300000, 10000, 0}[round];

        resize(&table, n_keys);
        assert_in_range(kv_frequencies_bytes(&table), 8 * n_keys, 17 * n_keys + 40000);
        for (uint64_t key = 0; key < KEYS; key++) {
            assert_int_equal(kv_frequencies_level(&table, hash_of(key)), levels[key]);
        }
    }
    kv_frequencies_clear(&table);
    assert_int_equal(kv_frequencies_state_hash(&table), 0);
}

static void single_uses_displace_no_frequent_key_but_age_it(void **state)
{
    enum { USES_PER_HALVING = 65536 };
    struct kv_frequencies table = {};

    (void)state;
    resize(&table, 0);
    for (unsigned i = 0; i < 12; i++) {
        kv_frequencies_raise(&table, hash_of(0));
    }
    for (uint64_t key = 1; key <= 3 * (uint64_t)USES_PER_HALVING; key++) {
        kv_frequencies_raise(&table, hash_of(key));
    }
    assert_int_equal(kv_frequencies_level(&table, hash_of(0)), 12 - 3 * 2);
    for (unsigned i = 0; i < 200; i++) {
        kv_frequencies_raise(&table, hash_of(0));
    }
    assert_in_range(kv_frequencies_level(&table, hash_of(0)), 61, KV_FREQUENCY_LEVEL_MAX);
    assert_true(kv_frequencies_are_sound(&table));
    kv_frequencies_clear(&table);
}

static void a_copy_stays_and_loads_as_it_was(void **state)
{
    struct kv_frequencies table = {}, copy, loaded = {};
    uint8_t page[KV_FREQUENCY_PAGE_BYTES];
    uint64_t hash;

    (void)state;
    resize(&table, 10000);
    for (uint64_t key = 0; key < 20000; key++) {
        kv_frequencies_raise(&table, hash_of(key % 7000));
    }
    hash = kv_frequencies_state_hash(&table);
    assert_int_equal(kv_frequencies_copy(&table, &copy), 0);
    kv_frequencies_raise(&table, hash_of(1));
    assert_int_not_equal(kv_frequencies_state_hash(&table), hash);
    assert_in_range(table.replaced_bytes, sizeof page, 3 * sizeof page);
    resize(&table, 0);
    kv_frequencies_clear(&table);
    for (size_t i = 0; i < copy.n_pages; i++) {
        kv_frequencies_write_page(&copy, i, page);
        kv_frequencies_append_page(&loaded, page);
    }
    loaded.n_uses = copy.n_uses;
    assert_int_equal(kv_frequencies_state_hash(&loaded), hash);
    kv_frequencies_release(&table, &copy);
    assert_int_equal(kv_frequencies_bytes(&table), 0);
    kv_frequencies_clear(&loaded);
}

/* The precision that docs/operations/cache.md states, over two weeks of a change every 5 s. */
static void merged_marks_only_shorten_idle_times(void **state)
{
    enum { REVISIONS = 14 * 24 * 720, APART_MS = 5000 };
    struct kv_idle_marks marks = {};

    (void)state;
    for (int64_t revision = 1; revision <= REVISIONS; revision++) {
        kv_idle_marks_add(&marks, (struct kv_idle_mark){revision, revision * APART_MS});
    }
    assert_true(kv_idle_marks_are_sound(&marks));
    for (int64_t revision = 1; revision <= REVISIONS; revision++) {
        const int64_t idle_ms = (REVISIONS - revision) * APART_MS;

        assert_in_range(
            kv_idle_marks_find(&marks, revision) - revision * APART_MS, 0, 250 + idle_ms / 10);
    }
    assert_int_equal(kv_idle_marks_find(&marks, REVISIONS + 1), INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(levels_outlast_growth_and_shrinking),
        cmocka_unit_test(single_uses_displace_no_frequent_key_but_age_it),
        cmocka_unit_test(a_copy_stays_and_loads_as_it_was),
        cmocka_unit_test(merged_marks_only_shorten_idle_times),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
