/* The budgets of short and long history, holds, dates, and the view without history. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/machine/request_text.h"

#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { VALUE_BYTES = 256 * KV_KIB, BUDGET = KV_SHORT_HISTORY_BYTES_MIN, DAY_MS = 86400000 };
static const int64_t epoch_ms = 1700000000000;

static int open_rig(void **state)
{
    (void)open_still_machine(state);
    rig.checks = false;
    machine_rig_set(&rig, "epoch", (uint64_t)epoch_ms);
    machine_rig_set(&rig, "history-age", DAY_MS);
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_UNTIL_CHOSEN);
    return 0;
}

static int close_rig(void **state)
{
    kv_machine_check_invariants(rig.machine);
    return close_machine(state);
}

static struct kv_machine_stats stats(void)
{
    struct kv_machine_stats result;

    kv_machine_stats(rig.machine, &result);
    return result;
}

/* Writes a large value n times, each so many ms after the one before. Returns the last revision. */
static int64_t churn(const char *key, bool is_short, int n, int64_t ms)
{
    static const uint8_t value[VALUE_BYTES];

    for (int i = 0; i < n; i++) {
        Kv__Request *request = call_put_bytes(&arena, key, value, sizeof value);

        request->is_short = is_short;
        rig.cluster_time_ms += ms;
        machine_rig_expect(&rig, request, KV__CODE__OK);
        kv_arena_reset(&arena);
    }
    return kv_machine_revision(rig.machine);
}

static int64_t put(const char *key, const char *value)
{
    machine_rig_expect(&rig, call_put(&arena, key, value), KV__CODE__OK);
    return kv_machine_revision(rig.machine);
}

static bool can_read(const char *key, int64_t revision)
{
    Kv__Reply *reply = machine_rig_read(&rig, call_get(&arena, key, revision));
    const bool can = reply->code == KV__CODE__OK;

    assert_true(can || reply->code == KV__CODE__COMPACTED);
    kv__reply__free_unpacked(reply, NULL);
    return can;
}

static void write_text(Kv__Request *request)
{
    machine_rig_expect(&rig, request, KV__CODE__OK);
    kv__request__free_unpacked(request, NULL);
}

static void short_events_keep_their_budget_and_the_last_second(void **state)
{
    const int64_t config = put("app/host", "old");
    int64_t first;
    Kv__Reply *reply;

    (void)state;
    put("app/host", "new");
    first = churn("cache", true, 1, 200);
    churn("cache", true, 100, 5);
    assert_true(stats().short_history_bytes > BUDGET && can_read("cache", first));
    assert_in_range(
        kv_machine_next_due_ms(rig.machine), rig.cluster_time_ms + 1, rig.cluster_time_ms + 1100);
    /* The range becomes busy, and the nodes get a second to hold its history. */
    machine_rig_pass_time(&rig, 1100);
    assert_true(can_read("cache", first));
    assert_int_equal(kv_machine_next_due_ms(rig.machine), rig.cluster_time_ms + 1100);
    machine_rig_pass_time(&rig, 1100);
    assert_in_range(stats().short_history_bytes, BUDGET / 2, BUDGET);
    assert_int_equal(kv_machine_next_due_ms(rig.machine), INT64_MAX);
    assert_true(can_read("app/host", config));
    reply = machine_rig_read(&rig, call_get(&arena, "cache", first));
    assert_int_equal(reply->code, KV__CODE__COMPACTED);
    assert_int_equal(reply->hint->oldest_revision, kv_machine_oldest_revision(rig.machine));
    assert_non_null(strstr(reply->message, "short-history"));
    kv__reply__free_unpacked(reply, NULL);
    machine_rig_pass_time(&rig, DAY_MS + 1);
    assert_false(can_read("app/host", config));
}

static void the_budget_grows_with_the_live_data(void **state)
{
    (void)state;
    rig.machine->store.past.short_bytes_min = KV_MIB;
    for (int i = 0; i < 128; i++) {
        char key[16];

        snprintf(key, sizeof key, "data/%d", i);
        churn(key, true, 1, 1);
    }
    churn("cache", true, 40, 200);
    assert_in_range(stats().short_history_bytes, 3 * KV_MIB, 4 * KV_MIB + VALUE_BYTES / 4);
}

static void one_large_revision_is_cut_too(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++) {
        char key[16];

        snprintf(key, sizeof key, "data/%d", i);
        churn(key, true, 1, 1);
    }
    machine_rig_expect(&rig, call_delete_prefix(&arena, "data/"), KV__CODE__OK);
    machine_rig_pass_time(&rig, KV_HOLD_DELETION_MS + KV_HOLD_MINUTE_MS);
    machine_rig_pass_time(&rig, 1100);
    assert_int_equal(stats().history_bytes + stats().oldest_bytes, 0);
}

static void a_chosen_size_keeps_one_history(void **state)
{
    int64_t first;

    (void)state;
    machine_rig_set(&rig, "history-bytes", 64 * KV_MIB);
    first = churn("cache", true, 1, 0);
    churn("cache", true, 100, 200);
    assert_true(can_read("cache", first));
    /* An operator's own choice outlasts the next size. */
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_ON);
    machine_rig_set(&rig, "history-bytes", 128 * KV_MIB);
    churn("cache", true, 100, 200);
    assert_in_range(stats().short_history_bytes, 1, BUDGET);
}

static void turning_it_off_and_on_keeps_the_long_history(void **state)
{
    const int64_t first = put("motd", "old");
    Kv__Reply *reply;

    (void)state;
    put("motd", "new");
    churn("cache", true, 100, 200);
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_OFF);
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_ON);
    assert_true(can_read("motd", first));
    assert_false(can_read("cache", first));
    /* A compaction tells what can still be read. */
    reply = machine_rig_write(&rig, call_compact(&arena, first));
    assert_int_equal(reply->compact->oldest_revision, first);
    kv__reply__free_unpacked(reply, NULL);
}

static void a_hold_lasts_a_minute_and_yields_to_history_bytes(void **state)
{
    const int64_t first = churn("cache", true, 1, 0);

    (void)state;
    write_text(request_of("history_hold { revision: %" PRId64 " }", first));
    churn("cache", true, 100, 200);
    machine_rig_reload(&rig);
    machine_rig_pass_time(&rig, 39000);
    assert_true(can_read("cache", first));
    assert_in_range(kv_machine_next_due_ms(rig.machine),
                    rig.cluster_time_ms + 1000,
                    rig.cluster_time_ms + 11000);
    machine_rig_pass_time(&rig, 11000);
    assert_false(can_read("cache", first));

    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_ON);
    machine_rig_set(&rig, "history-bytes", 20 * KV_MIB);
    write_text(
        request_of("history_hold { revision: %" PRId64 " }", kv_machine_revision(rig.machine)));
    churn("cache", true, 75, 200);
    assert_true(stats().short_history_bytes > BUDGET);
    churn("cache", true, 10, 200);
    assert_true(stats().short_history_bytes <= 20 * KV_MIB);
}

static void at_the_data_limit_the_larger_class_is_cut(void **state)
{
    const int64_t first = churn("app/blob", false, 1, 200);
    struct kv_machine_stats now;

    (void)state;
    churn("app/blob", false, 14, 200);
    /* Long events keep 4 MiB, although short ones then have less. */
    machine_rig_set(&rig, "data-limit", 6 * KV_MIB);
    churn("cache", true, 60, 200);
    assert_true(can_read("app/blob", first));
    assert_in_range(stats().used_bytes, 5 * KV_MIB, 6 * KV_MIB);

    machine_rig_set(&rig, "data-limit", 16 * KV_MIB);
    for (int i = 0; i < 60; i++) {
        churn("app/blob", false, 1, 200);
        churn("cache", true, 1, 200);
    }
    now = stats();
    assert_in_range(now.short_history_bytes, 7 * KV_MIB, 9 * KV_MIB);
    assert_in_range(now.history_bytes - now.short_history_bytes, 7 * KV_MIB, 9 * KV_MIB);

    machine_rig_set(&rig, "data-limit", 2 * KV_MIB);
    assert_true(stats().used_bytes <= 2 * KV_MIB);
}

static void an_entry_archives_a_bounded_part(void **state)
{
    size_t n_entries = 0;

    (void)state;
    rig.machine->store.past.work_per_entry = 200;
    churn("app/blob", false, 40, 200);
    churn("cache", true, 80, 1);
    for (; kv_machine_next_due_ms(rig.machine) != INT64_MAX; n_entries++) {
        machine_rig_pass_time(&rig, 1100);
    }
    assert_in_range(n_entries, 20, 42);
    assert_true(stats().short_history_bytes <= BUDGET);
}

static void a_deleted_long_key_parts_two_zones(void **state)
{
    const int64_t revision = put("cb/host", "old");

    (void)state;
    machine_rig_expect(&rig, call_delete(&arena, "cb/host", false), KV__CODE__OK);
    churn("ca/item", true, 100, 200);
    churn("cc/item", true, 100, 200);
    assert_true(can_read("cb/host", revision));
}

/* The setting has this value until after the rename. */
static void check_renamed_collection(enum kv_short_history setting)
{
    Kv__Request *request;
    int64_t revision;

    machine_rig_set(&rig, "short-history", setting);
    machine_rig_expect(&rig, call_hash_set(&arena, "app/h", 0, 200, "a"), KV__CODE__OK);
    revision = kv_machine_revision(rig.machine);
    request = call_rename(&arena, "app/h", "moved", false);
    request->by_redis = true;
    machine_rig_expect(&rig, request, KV__CODE__OK);
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_ON);
    request = call_hash_delete(&arena, "moved", 0, 10);
    request->is_short = true;
    machine_rig_expect(&rig, request, KV__CODE__OK);
    churn("cache", true, 100, 200);
    machine_rig_expect(&rig, call_hash_get_all(&arena, "app/h", revision), KV__CODE__OK);
    churn("moved", true, 100, 200);
    machine_rig_expect(&rig, call_hash_get_all(&arena, "app/h", revision), KV__CODE__COMPACTED);
}

static void a_renamed_collection_takes_its_past_along(void **state)
{
    (void)state;
    check_renamed_collection(KV_SHORT_HISTORY_ON);
}

static void so_does_one_from_before_short_history(void **state)
{
    (void)state;
    check_renamed_collection(KV_SHORT_HISTORY_OFF);
}

/* Returns 0 for COMPACTED. */
static int64_t revision_at(int64_t cluster_time_ms)
{
    Kv__Request *request =
        request_of("revision_at { ago_ms: %" PRId64 " }", rig.cluster_time_ms - cluster_time_ms);
    Kv__Reply *reply = machine_rig_read(&rig, request);
    const int64_t revision = reply->code == KV__CODE__COMPACTED ? 0 : reply->revision_at->revision;

    kv__reply__free_unpacked(reply, NULL);
    kv__request__free_unpacked(request, NULL);
    return revision;
}

static void dates_lead_to_revisions_also_in_the_archive(void **state)
{
    int64_t first, second, last;

    (void)state;
    rig.cluster_time_ms = 10000;
    first = put("app/host", "1");
    rig.cluster_time_ms = 20000;
    second = put("app/host", "2");
    last = churn("cache", true, 100, 200);
    machine_rig_reload(&rig);
    assert_true(kv_machine_oldest_revision(rig.machine) > second);
    assert_int_equal(revision_at(9999), KV_REVISION_FIRST);
    assert_int_equal(revision_at(10000), first);
    assert_int_equal(revision_at(19999), first);
    assert_int_equal(revision_at(21000), second);
    assert_int_equal(revision_at(rig.cluster_time_ms), last);
    machine_rig_expect(&rig, call_compact(&arena, second), KV__CODE__OK);
    assert_int_equal(revision_at(19999), 0);
    assert_int_equal(revision_at(20000), second);
}

static void revisions_from_before_the_upgrade_have_no_dates(void **state)
{
    int64_t before;

    (void)state;
    machine_rig_close(&rig);
    machine_rig_open(&rig, 1);
    rig.is_still = true;
    rig.version = KV_SHORT_HISTORY_VERSION - 1;
    machine_rig_set(&rig, "epoch", (uint64_t)epoch_ms);
    put("app/host", "1");
    rig.cluster_time_ms = 10000;
    before = put("app/host", "2");
    rig.version = KV_SHORT_HISTORY_VERSION;
    machine_rig_pass_time(&rig, 10000);
    rig.cluster_time_ms = 30000;
    put("app/host", "3");
    machine_rig_reload(&rig);
    assert_int_equal(revision_at(19999), 0);
    assert_int_equal(revision_at(25000), before);
}

static void a_live_view_has_no_replaced_value(void **state)
{
    struct kv_machine_loader *loader;
    struct kv_machine_view *view;
    struct kv_error error;
    struct kv_buf buf;

    (void)state;
    put("app/secret", "archived secret");
    put("app/secret", "logged secret");
    churn("cache", true, 100, 200);
    machine_rig_expect(&rig, call_delete(&arena, "app/secret", false), KV__CODE__OK);
    kv_buf_init(&buf, 64 * KV_MIB);
    assert_int_equal(kv_machine_view_open_live(rig.machine, &view), 0);
    assert_int_equal(kv_machine_view_read(view, &buf, 32 * KV_MIB), 0);
    kv_machine_view_close(rig.machine, view);
    for (size_t at = 0; at + 6 <= buf.size; at++) {
        assert_true(memcmp(buf.data + at, "secret", 6) != 0);
    }
    machine_rig_close(&rig);
    assert_int_equal(kv_machine_loader_open(&loader), 0);
    assert_int_equal(kv_machine_loader_feed(loader, kv_buf_slice(&buf), &error), 0);
    assert_int_equal(kv_machine_loader_finish(loader, &rig.machine, &error), 0);
    kv_machine_loader_close(loader);
    kv_buf_deinit(&buf);
    assert_int_equal(stats().keys, 1);
    churn("cache", true, 100, 200);
    assert_in_range(stats().short_history_bytes, 1, BUDGET);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(short_events_keep_their_budget_and_the_last_second),
        TEST(the_budget_grows_with_the_live_data),
        TEST(one_large_revision_is_cut_too),
        TEST(a_chosen_size_keeps_one_history),
        TEST(turning_it_off_and_on_keeps_the_long_history),
        TEST(a_hold_lasts_a_minute_and_yields_to_history_bytes),
        TEST(at_the_data_limit_the_larger_class_is_cut),
        TEST(an_entry_archives_a_bounded_part),
        TEST(a_deleted_long_key_parts_two_zones),
        TEST(a_renamed_collection_takes_its_past_along),
        TEST(so_does_one_from_before_short_history),
        TEST(dates_lead_to_revisions_also_in_the_archive),
        TEST(revisions_from_before_the_upgrade_have_no_dates),
        TEST(a_live_view_has_no_replaced_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
