/* Each threshold of the policy for writes, from both sides. */
#include "server/node/flow/policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS UINT64_C(1000000)
#define NOW (1000 * MS)
#define COUNT(rows) (sizeof(rows) / sizeof(rows)[0])

static void each_wait_has_its_end_and_its_reason(void **state)
{
    static const struct kv_flow_pace syncing = {.proposed_ns = NOW - MS, .is_syncing = true};
    static const struct kv_flow_pace far = {.proposed_ns = NOW - MS, .commit_took_ms = 80};
    static const struct kv_flow_pace awaiting = {.proposed_ns = NOW - MS,
                                                 .last_sync_ns = MS,
                                                 .sync_ns = 2 * MS,
                                                 .n_awaited = 1,
                                                 .n_prompt_writes = 2,
                                                 .gathering.pays = true};
    const struct {
        struct kv_flow flow;
        struct kv_flow_batch batch;
        uint64_t wait_ms;
        enum kv_flow_reason reason;
    } rows[] = {
        {.batch = {1, 1, true, 0}},
        {{.slowed_until_ns = NOW + MS - 1}, .batch = {1, 1, true, 0}},
        {{.slowed_until_ns = NOW + MS}, {1, 1, false, 0}, 1, KV_FLOW_SNAPSHOT},
        {{.pace = far}, .batch = {1, 1, true, 7}},
        {{.pace = far}, {KV_MIB, 1, true, 8}, 9, KV_FLOW_COMMIT},
        {{.pace = far}, .batch = {1, 1, false, 8}},
        {{.pace = syncing}, {64 * KV_KIB, 1, true, 1}, 4, KV_FLOW_SYNC},
        {{.pace = syncing}, .batch = {64 * KV_KIB + 1, 1, true, 1}},
        {{.pace = {.proposed_ns = NOW - MS, .is_syncing = true, .gap_ns = 3 * MS}},
         {1, 1, true, 1},
         2,
         KV_FLOW_SYNC},
        {{.pace = {.proposed_ns = NOW - MS, .is_syncing = true, .gap_ns = MS}},
         .batch = {1, 1, true, 1}},
        {{.pace = awaiting}, {1, 3, true, 0}, 6, KV_FLOW_GATHERING},
        {{.pace = awaiting}, .batch = {1, 4, true, 0}},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct kv_flow flow = rows[i].flow;
        const struct kv_flow_wait wait = kv_flow_decide(&flow, &rows[i].batch, NOW);

        print_message("row %zu\n", i);
        assert_int_equal(wait.until_ns > NOW ? wait.until_ns - NOW : 0, rows[i].wait_ms * MS);
        assert_true(rows[i].wait_ms == 0 || wait.reason == rows[i].reason);
    }
}

static void views_are_judged_by_what_they_keep(void **state)
{
    /* In MiB. The share is 1000, of which views may exceed 50. The pin limit is 500. */
    static const struct {
        uint64_t target, bytes, kept, room, unreclaimed, next;
        bool has_reader;
        struct kv_flow_views expected;
    } rows[] = {
        {400, 400, 300, .expected = {0}},
        {400, 475, 0, .expected = {0}},
        {400, 475, 300, .expected = {40}},
        {400, 600, 75, .expected = {40}},
        {400, 535, 300, .expected = {360}},
        {400, 549, 300, .expected = {1000}},
        {400, 550, 300, .expected = {1000}},
        {400, 550, 300, .has_reader = true, .expected = {100}},
        {1000, 1025, 300, .expected = {40}},
        {1000, 1025, 300, 100, .expected = {10}},
        {1000, 900, 500, 0, 500, .expected = {0}},
        {1000, 900, 501, 0, 501, .expected = {0, true}},
        {1000, 1050, 51, .expected = {1000}},
        {1000, 1051, 50, .expected = {1000}},
        {1000, 1051, 51, 1, .expected = {1000}},
        {1000, 1051, 51, .expected = {1000, true, true}},
        {1000, 950, 51, .next = 100, .expected = {0}},
        {1000, 951, 51, .next = 100, .expected = {0, true, true}},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct kv_flow_views views =
            kv_flow_judge_views(&(struct kv_flow_store){.bytes = rows[i].bytes * KV_MIB,
                                                        .kept = rows[i].kept * KV_MIB,
                                                        .unreclaimed = rows[i].unreclaimed * KV_MIB,
                                                        .pin_limit = 500 * KV_MIB,
                                                        .target = rows[i].target * KV_MIB,
                                                        .share = 1000 * KV_MIB,
                                                        .spared = 50 * KV_MIB,
                                                        .room = rows[i].room * KV_MIB,
                                                        .next = rows[i].next * KV_MIB,
                                                        .has_only_snapshot = !rows[i].has_reader});

        print_message("row %zu\n", i);
        assert_int_equal(views.ns_per_byte, rows[i].expected.ns_per_byte);
        assert_int_equal(views.exceed_limit, rows[i].expected.exceed_limit);
        assert_int_equal(views.exceed_memory, rows[i].expected.exceed_memory);
    }
}

static void delays_add_up_to_a_limit(void **state)
{
    const struct kv_flow_views views = {.ns_per_byte = 1000};
    struct kv_flow flow = {0};

    (void)state;
    assert_int_equal(kv_flow_cost(488, 1), 1000);
    assert_int_equal(kv_flow_cost_max(views), 100000);
    kv_flow_charge(&flow, views, 1000, NOW);
    kv_flow_charge(&flow, views, 1000, NOW);
    assert_int_equal(flow.slowed_until_ns, NOW + 2 * MS);
    kv_flow_charge(&flow, views, KV_MIB, NOW);
    assert_int_equal(flow.slowed_until_ns, NOW + 400 * MS);
}

/* A writer at full speed, beside a snapshot that writes only 30 MB/s. */
static void the_sum_stays_within_the_allowance(void **state)
{
    (void)state;
    for (uint64_t target = 32 * KV_MIB; target <= 2048 * KV_MIB; target *= 4) {
        struct kv_flow_store store = {
            .bytes = target, .target = target, .share = 4 * target, .has_only_snapshot = true};
        struct kv_flow flow = {0};

        for (uint64_t now_ns = 0; now_ns < target / 30 * 1000; now_ns += MS) {
            if (kv_flow_decide(&flow, &(struct kv_flow_batch){0}, now_ns).until_ns <= now_ns) {
                kv_flow_charge(&flow, kv_flow_judge_views(&store), 100000, now_ns);
                store.bytes += 100000;
                store.kept += 100000;
            }
        }
        assert_in_range(store.kept, target / 4, target / 8 * 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_wait_has_its_end_and_its_reason),
        cmocka_unit_test(views_are_judged_by_what_they_keep),
        cmocka_unit_test(delays_add_up_to_a_limit),
        cmocka_unit_test(the_sum_stays_within_the_allowance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
