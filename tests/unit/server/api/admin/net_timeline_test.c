/* The console's hour of load, from reports on a clock of the test. */
#include "proto/peer.pb-c.h"
#include "server/api/admin/vitals.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { HOUR_MS = 3600 * 1000 };

static struct kv_vitals vitals;

static int set_up(void **state)
{
    (void)state;
    vitals = (struct kv_vitals){.members = {{.id = 1}, {.id = 2}}, .n_members = 2, .source_id = 1};
    return 0;
}

/* Reports a second with 10 revisions and 100 requests, of which each took more than 5 s. */
static void report(uint64_t id, uint64_t uptime_ms, uint64_t now_ms)
{
    uint64_t latencies[KV_STATS_BUCKETS + 1] = {[KV_STATS_BUCKETS] = 100};
    char state[] = "serving";
    Kv__Vitals message = KV__VITALS__INIT;

    message.state = state;
    message.uptime_ms = uptime_ms;
    message.interval_ms = 1000;
    message.requests = 100;
    message.revisions = 10;
    message.latency_counts = latencies;
    message.n_latency_counts = KV_STATS_BUCKETS + 1;
    kv_vitals_receive(&vitals, id, &message, now_ms);
}

/* Returns how often the text occurs in the timeline's JSON. */
static size_t count(const char *text)
{
    struct kv_buf page;
    struct kv_json_writer writer = {.to = &page};
    size_t n = 0;

    kv_buf_init(&page, 64 * KV_KIB);
    kv_timeline_write(&vitals.timeline, &writer);
    assert_int_equal(kv_buf_append(&page, "", 1), 0);
    for (const char *at = (const char *)page.data; (at = strstr(at, text)); at++) {
        n++;
    }
    kv_buf_deinit(&page);
    return n;
}

static void test_an_even_load_is_even_for_an_hour_and_then_forgotten(void **state)
{
    uint64_t ms;

    (void)state;
    for (ms = 1000; ms <= 3 * (uint64_t)HOUR_MS; ms += 1000) {
        report(1, ms, ms);
        report(2, ms + 77777, ms + 370);
        report(3, ms, ms + 370); /* no member */
    }
    assert_int_equal(count("[1000,50,5000000,5000000,true]"), 720);
    assert_int_equal(count("false"), 0);
    kv_timeline_advance(&vitals.timeline, ms + 100 * (uint64_t)HOUR_MS, 2);
    assert_int_equal(count("[0,0,0,0,false]"), 720);
}

static void test_late_reports_fill_their_own_time(void **state)
{
    (void)state;
    report(2, 1000, 1000);
    for (uint64_t ms = 1000; ms <= 62000; ms += 1000) {
        report(1, ms, ms);
    }
    assert_int_equal(count("false"), 12);
    for (uint64_t ms = 2000; ms <= 62000; ms += 1000) {
        report(2, ms, 62000);
    }
    assert_int_equal(count("[99"), 12);
    assert_int_equal(count("true"), 12);
}

static void test_quantiles_are_interpolated(void **state)
{
    /* 80 up to 100 us, and 21 between 500 us and 1 ms. */
    const struct kv_load load = {.requests = 101, .latencies = {80, 0, 0, 21}};

    (void)state;
    kv_timeline_advance(&vitals.timeline, 7000, 1);
    kv_timeline_add(&vitals.timeline, &load, 5000, 5000);
    assert_int_equal(count("[[101,0,63,975,true]]"), 1);
}

static void test_an_interval_beyond_the_ring_adds_only_its_share(void **state)
{
    const struct kv_load load = {.requests = 7200};

    (void)state;
    kv_timeline_advance(&vitals.timeline, 2 * (uint64_t)HOUR_MS, 1);
    kv_timeline_add(&vitals.timeline, &load, 2 * (uint64_t)HOUR_MS, 10 * HOUR_MS);
    kv_timeline_add(&vitals.timeline, &load, 1000, 1000);
    assert_int_equal(count("[1,0,0,0,true]"), 720);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_even_load_is_even_for_an_hour_and_then_forgotten, set_up),
        cmocka_unit_test_setup(test_late_reports_fill_their_own_time, set_up),
        cmocka_unit_test_setup(test_quantiles_are_interpolated, set_up),
        cmocka_unit_test_setup(test_an_interval_beyond_the_ring_adds_only_its_share, set_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
