/* The phases of an op, from its stamps. */
#include "server/node/work/times.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* So that the ticks wrap within the op. */
#define ARRIVED_NS ((UINT64_C(1) << (32 + KV_TICK_SHIFT)) - (UINT64_C(25) << KV_TICK_SHIFT))

static uint32_t at(int ticks)
{
    return kv_ticks_of(ARRIVED_NS) + (uint32_t)ticks;
}

/* ticks: of queue, disk, quorum, apply and reply. They add up to 100. */
static void assert_phases(struct kv_op_times times, const uint64_t ticks[5], const char *reason)
{
    const struct kv_phases phases =
        kv_op_phases(&times, ARRIVED_NS, ARRIVED_NS + (100 << KV_TICK_SHIFT));

    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(phases.ns[KV_PHASE_QUEUE + i], ticks[i] << KV_TICK_SHIFT);
    }
    assert_string_equal(kv_queue_reason_name(phases.reason), reason);
}

static void test_a_write(void **)
{
    struct kv_op_times times = {.sent = at(10),
                                .entry = {at(30), at(60)},
                                .began = at(65),
                                .work = 20,
                                .reason = KV_QUEUE_FLOW + KV_FLOW_SYNC,
                                .has_entry = true};

    assert_phases(times, (uint64_t[]){15, 20, 30, 20, 15}, "sync");
    times.began = at(75);
    assert_phases(times, (uint64_t[]){25, 20, 30, 20, 5}, "backlog");
    /* The followers have stored it first. */
    times.entry.stored = 0;
    assert_phases(times, (uint64_t[]){25, 50, 0, 20, 5}, "backlog");
}

static void test_a_missing_stamp_extends_the_phase_before(void **)
{
    struct kv_op_times times = {.reason = KV_QUEUE_NO_LEADER};

    assert_phases(times, (uint64_t[]){100, 0, 0, 0, 0}, "no-leader");
    times.sent = at(10);
    assert_phases(times, (uint64_t[]){10, 0, 90, 0, 0}, "no-leader");
    times.has_entry = true;
    assert_phases(times, (uint64_t[]){10, 90, 0, 0, 0}, "no-leader");
    times.entry.stored = at(20);
    assert_phases(times, (uint64_t[]){10, 10, 80, 0, 0}, "no-leader");
}

static void test_a_read_that_waits_for_its_client(void **)
{
    struct kv_op_times times = {.sent = at(-5), .entry.committed = at(2), .began = at(99)};

    kv_op_times_wait(&times, KV_QUEUE_UNREAD);
    assert_phases(times, (uint64_t[]){97, 0, 2, 0, 1}, "unread");
}

/* A peer's times may be anything. */
static void test_any_stamps_add_up(void **)
{
    uint64_t seed = 1;

    for (int i = 0; i < 100000; i++) {
        uint32_t stamps[5];
        uint64_t sum = 0;

        for (size_t k = 0; k < 5; k++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            stamps[k] = seed >> 62 == 0 ? (uint32_t)(seed >> 20) : at((int)(seed >> 40 & 255) - 50);
        }
        const struct kv_op_times times = {.sent = stamps[0],
                                          .entry = {stamps[1], stamps[2]},
                                          .began = stamps[3],
                                          .work = stamps[4],
                                          .has_entry = i % 2};
        const struct kv_phases phases = kv_op_phases(&times, ARRIVED_NS, ARRIVED_NS + 123456);

        for (size_t k = 0; k < KV_PHASES; k++) {
            assert_in_range(phases.ns[k], 0, 123456);
            sum += phases.ns[k];
        }
        assert_int_equal(sum, 123456);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write),
        cmocka_unit_test(test_a_missing_stamp_extends_the_phase_before),
        cmocka_unit_test(test_a_read_that_waits_for_its_client),
        cmocka_unit_test(test_any_stamps_add_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
