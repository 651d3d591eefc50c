/* The table of a connection's requests, with ids as clients choose them. */
#include "tests/support/c/net/net_rig.h"

#include "server/api/native/frames.h"

enum { REQUESTS = 3000, LONGEST_CHAIN = 4 };

static struct kv_net_request requests[REQUESTS];

static size_t longest_chain(const struct kv_id_table *table)
{
    size_t longest = 0;

    for (size_t i = 0; i < table->capacity; i++) {
        size_t n = 0;

        for (const struct kv_net_request *at = table->chains[i]; at; at = at->next_by_id) {
            n++;
        }
        longest = n > longest ? n : longest;
    }
    return longest;
}

static struct kv_id_table fill(uint64_t first, uint64_t step)
{
    struct kv_id_table table = {0};

    for (size_t i = 0; i < REQUESTS; i++) {
        requests[i].id = first + i * step;
        assert_null(kv_id_table_find(&table, requests[i].id));
        assert_int_equal(kv_id_table_add(&table, &requests[i]), 0);
    }
    return table;
}

static void test_counted_ids_have_short_chains(void **state)
{
    static const uint64_t steps[] = {1, 2, 1024, UINT64_C(1) << 32};

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct kv_id_table table = fill(UINT64_MAX - 100, steps[i]);

        assert_in_range(longest_chain(&table), 1, LONGEST_CHAIN);
        kv_id_table_deinit(&table);
    }
}

static void test_removed_requests_are_neither_found_nor_visited(void **state)
{
    /* These ids share five chains. */
    struct kv_id_table table = fill(0, 4095 / 5);
    bool seen[REQUESTS] = {false};

    (void)state;
    assert_true(longest_chain(&table) > LONGEST_CHAIN);
    for (size_t i = 0; i < REQUESTS; i += 3) {
        kv_id_table_remove(&table, requests[i].id);
    }
    kv_id_table_remove(&table, 1);
    assert_int_equal(table.count, REQUESTS - REQUESTS / 3);
    for (struct kv_net_request *at = NULL; (at = kv_id_table_next(&table, at));) {
        assert_false(seen[at - requests]);
        seen[at - requests] = true;
    }
    for (size_t i = 0; i < REQUESTS; i++) {
        assert_int_equal(seen[i], i % 3 != 0);
        assert_ptr_equal(kv_id_table_find(&table, requests[i].id), seen[i] ? &requests[i] : NULL);
    }
    kv_id_table_deinit(&table);
    assert_null(kv_id_table_next(&table, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_counted_ids_have_short_chains),
        cmocka_unit_test(test_removed_requests_are_neither_found_nor_visited),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
