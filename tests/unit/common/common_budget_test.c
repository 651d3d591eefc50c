/* The shares of the budget, and what it lets clients hold. */
#include "common/budget.h"
#include "common/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LIMIT (600 * KV_MIB)

static int set_up(void **state)
{
    (void)state;
    kv_budget_set_limit(LIMIT);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)kv_budget_charged(KV_BUDGET_REPLIES));
    assert_int_equal(kv_budget_client_bytes(), 0);
    return 0;
}

static void memory_that_nobody_charges_leaves_less_for_clients(void **state)
{
    (void)state;
    assert_int_equal(kv_budget_client_share(), 100 * KV_MIB);
    kv_budget_note_resident(428 * KV_MIB);
    assert_int_equal(kv_budget_client_share(), 60 * KV_MIB);
    assert_false(kv_budget_calls_for(KV_FREE_SPARES));
    kv_budget_note_resident(520 * KV_MIB);
    assert_int_equal(kv_budget_client_share(), KV_BUDGET_CLIENT_BYTES_MIN);
    assert_true(kv_budget_calls_for(KV_FREE_SPARES));
    assert_false(kv_budget_calls_for(KV_END_LONG_READS));
    assert_true(kv_budget_fits_write(13 * KV_MIB));
    assert_false(kv_budget_fits_write(14 * KV_MIB));
    kv_budget_note_resident(LIMIT + 1);
    assert_true(kv_budget_calls_for(KV_END_LONG_READS));
}

/* The reserve for a command is 92 MiB, and the share of the clients 100 MiB. */
static void each_remedy_begins_at_its_threshold(void **state)
{
    static const struct {
        enum kv_remedy remedy;
        uint64_t free_kib, client_kib; /* the one that is given is just not enough */
    } rows[] = {
        {KV_MAKE_ROOM, .free_kib = 276 * 1024},
        {KV_FREE_SPARES, .free_kib = 92 * 1024},
        {KV_WORK_SERIALLY, .free_kib = 92 * 1024},
        {KV_END_VIEWS, .free_kib = 92 * 1024},
        {KV_CLOSE_UNSENT, .free_kib = 92 * 1024},
        {KV_END_LONG_READS, .free_kib = 46 * 1024},
        {KV_SLOW_CLIENTS, .client_kib = 51200},
        {KV_SHED_CLIENTS, .client_kib = 102400},
        {KV_STOP_FLOODS, .client_kib = 115200},
        {KV_STOP_GROWTH, .client_kib = 140800},
    };

    _Static_assert(sizeof rows / sizeof rows[0] == KV_STOP_GROWTH + 1, "a row for each remedy");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        for (unsigned beyond = 0; beyond <= 1; beyond++) {
            kv_budget_note_resident(rows[i].free_kib ? LIMIT - rows[i].free_kib * KV_KIB + beyond
                                                     : 0);
            kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)(rows[i].client_kib * KV_KIB + beyond));
            assert_int_equal(kv_budget_calls_for(rows[i].remedy), beyond);
            tear_down(state);
        }
    }
}

static void sockets_are_not_free_memory(void **state)
{
    (void)state;
    kv_budget_charge(KV_BUDGET_SOCKETS, 28 * KV_MIB);
    kv_budget_note_resident(400 * KV_MIB);
    assert_int_equal(kv_budget_free(), LIMIT - 428 * KV_MIB);
    assert_int_equal(kv_budget_client_share(), 60 * KV_MIB);
    assert_int_equal(kv_budget_client_bytes(), 0);
    kv_budget_charge(KV_BUDGET_SOCKETS, -28 * (int64_t)KV_MIB);
}

static void a_client_may_hold_little_until_the_share_is_exhausted(void **state)
{
    (void)state;
    kv_budget_charge(KV_BUDGET_REPLIES, 60 * KV_MIB);
    assert_int_equal(kv_budget_room(), 40 * KV_MIB);
    kv_budget_charge(KV_BUDGET_REPLIES, 60 * KV_MIB);
    assert_true(kv_budget_may_hold(6 * KV_MIB));
    assert_false(kv_budget_may_hold(7 * KV_MIB));
    kv_budget_charge(KV_BUDGET_REPLIES, 60 * KV_MIB);
    assert_int_equal(kv_budget_room(), KV_CONNECTION_SPARED_BYTES);
}

static void a_large_backlog_stops_growing_above_the_share(void **state)
{
    struct kv_buf large, medium, small;

    (void)state;
    kv_buf_init(&large, LIMIT);
    kv_buf_init(&medium, LIMIT);
    kv_buf_init(&small, LIMIT);
    assert_non_null(kv_budget_reserve(&large, 4 * KV_MIB));
    assert_int_equal(kv_budget_client_bytes(), 4 * KV_MIB);
    assert_non_null(kv_budget_reserve(&medium, KV_MIB));
    kv_budget_charge(KV_BUDGET_REPLIES, 100 * KV_MIB);
    assert_non_null(kv_budget_reserve(&large, 4 * KV_MIB));
    assert_null(kv_budget_reserve(&large, 4 * KV_MIB + 1));
    assert_non_null(kv_budget_reserve(&medium, 2 * KV_MIB));
    kv_budget_charge(KV_BUDGET_REPLIES, 50 * KV_MIB);
    assert_null(kv_budget_reserve(&medium, 2 * KV_MIB + 1));
    assert_non_null(kv_budget_reserve(&small, KV_KIB));
    kv_budget_release(&large);
    kv_budget_release(&medium);
    kv_budget_release(&small);
}

static void a_large_buffer_is_freed_only_when_memory_is_tight(void **state)
{
    struct kv_buf buf;

    (void)state;
    kv_buf_init(&buf, LIMIT);
    assert_non_null(kv_buf_reserve(&buf, 8 * KV_MIB));
    kv_budget_clear(&buf);
    assert_int_equal(buf.capacity, 8 * KV_MIB);
    kv_budget_note_resident(LIMIT);
    kv_budget_clear(&buf);
    assert_int_equal(buf.capacity, 0);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(memory_that_nobody_charges_leaves_less_for_clients),
        CASE(each_remedy_begins_at_its_threshold),
        CASE(sockets_are_not_free_memory),
        CASE(a_client_may_hold_little_until_the_share_is_exhausted),
        CASE(a_large_backlog_stops_growing_above_the_share),
        CASE(a_large_buffer_is_freed_only_when_memory_is_tight),
    };
#undef CASE

    return cmocka_run_group_tests(tests, NULL, NULL);
}
