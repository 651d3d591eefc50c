/* Which short writes keep their history: quiet ranges, protected keys and mass deletions. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/random.h"

#include "server/machine/machine.h"
#include "server/machine/state/internal.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { BUDGET = KV_MIB, VALUE_BYTES = 1000, KEY_BYTES = 200, BATCH = 50, TENANTS = 1000 };
/* So many writes make three budgets of history. */
enum { CHURN = 3 * BUDGET / VALUE_BYTES };

static uint64_t chance;

static void open_with_version(uint32_t version)
{
    (void)open_still_machine(NULL);
    rig.checks = false;
    rig.version = version;
    rig.machine->store.past.short_bytes_min = BUDGET;
    machine_rig_set(&rig, "history-age", 86400000);
    machine_rig_set(&rig, "short-history", KV_SHORT_HISTORY_ON);
    chance = kv_test_random_start(1);
}

static int open_rig(void **state)
{
    (void)state;
    open_with_version(KV_MACHINE_VERSION);
    return 0;
}

static int close_rig(void **state)
{
    kv_machine_check_invariants(rig.machine);
    return close_machine(state);
}

static struct kv_store *store(void)
{
    return &rig.machine->store;
}

static unsigned below(uint64_t n)
{
    return (unsigned)kv_test_random_below(&chance, n);
}

/* Writes as a Redis client. Returns the revision. */
static int64_t send(Kv__Request *request)
{
    request->by_redis = true;
    machine_rig_expect(&rig, request, KV__CODE__OK);
    kv_arena_reset(&arena);
    return store()->revision;
}

static void send_text(Kv__Request *request)
{
    machine_rig_expect(&rig, request, KV__CODE__OK);
    kv__request__free_unpacked(request, NULL);
}

/* Gives the key three versions. Returns the revision of the first. */
static int64_t configure(const char *key)
{
    const int64_t first = send(call_put(&arena, key, "1"));

    (void)send(call_put(&arena, key, "2"));
    (void)send(call_put(&arena, key, "3"));
    return first;
}

/* Sets n keys. The format takes two random numbers below `spread`. Returns the last revision. */
static int64_t churn(const char *format, unsigned spread, int n)
{
    static const uint8_t value[VALUE_BYTES];

    for (; n > 0; n -= BATCH) {
        Kv__Request *txn = call_txn(&arena);

        for (int i = 0; i < BATCH; i++) {
            char *key = kv_arena_alloc(&arena, KEY_BYTES);
            const unsigned first = below(spread);

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
            snprintf(key, KEY_BYTES, format, first * 2654435761u % 1000003, below(8));
#pragma GCC diagnostic pop
            txn = call_then(&arena, txn, call_put_bytes(&arena, key, value, sizeof value));
        }
        rig.cluster_time_ms += 100;
        (void)send(txn);
    }
    return store()->revision;
}

/* Lets all cuts happen that wait for no hold. */
static void rest(void)
{
    while (kv_retention_due_ms(rig.machine) <= rig.cluster_time_ms + 2000) {
        machine_rig_pass_time(&rig, 1100);
    }
}

static bool has_past(const char *prefix, int64_t revision)
{
    Kv__Request *request =
        request_of("range { range { start: '%s' special: 1 } limit: 1 at_revision: %" PRId64 " }",
                   prefix,
                   revision);
    Kv__Reply *reply = machine_rig_read(&rig, request);
    const bool has = reply->code == KV__CODE__OK;

    assert_true(has || reply->code == KV__CODE__COMPACTED);
    kv__reply__free_unpacked(reply, NULL);
    kv__request__free_unpacked(request, NULL);
    return has;
}

static void assert_first_version(const char *key, int64_t revision)
{
    Kv__Reply *reply = machine_rig_read(&rig, call_get(&arena, key, revision));

    assert_int_equal(reply->code, KV__CODE__OK);
    assert_memory_equal(reply->get->kv->value.data, "1", 1);
    kv__reply__free_unpacked(reply, NULL);
}

static void assert_within_budgets(void)
{
    assert_in_range(kv_store_short_bytes(store()), 0, BUDGET);
    assert_in_range(kv_store_quiet_bytes(store()), 0, BUDGET + BUDGET / 4);
}

/* ---------------------------------------------------------------- quiet ranges */

static void a_quiet_range_keeps_its_past_beside_any_neighbour(void **state)
{
#define WORD "0123456789abcdefghijklmnopqrstuvwxyz0123456789"
    static const struct {
        const char *quiet, *range, *busy;
        unsigned spread;
    } cases[] = {
        {"cfg:limit", "cfg:", "key:%u", 500},
        {"app:config:limit", "app:config:", "app:session:%u", 500},
        {"app:config:limit", "app:config:", "app:%x-%x", 500},
        {"app:limit", "app:limit", "app:%u", 500},
        {"cfg:limit", "cfg:", "%x-4c1f-9e2b-%x", 500},
        {"cfg:limit", "cfg:limit", "cfg:hits", 1},
        {"cfg:hits-limit", "cfg:hits-", "cfg:hits", 1},
        {"cfg:limit", "cfg:limit", "cfg:counter%u", 30},
        {"user:admin:role", "user:admin:", "user:%u:field%u", 1000},
        {"user:config:limit", "user:config:", "user:%u:session", 10000},
        {"user:config:limit", "user:config:", "user:%x:session", 10000},
        {"feed", "feed:", "%x0123456789abcdef%x", 500},
        {"tables/plans/free", "tables/plans/", "tables/plays/%u", 500},
        {WORD WORD "/quiet/a", WORD WORD "/quiet/", WORD WORD "/busy/" WORD "%u", 500},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int64_t before, during, busy;

        print_message("%s beside %s\n", cases[i].quiet, cases[i].busy);
        before = configure(cases[i].quiet);
        busy = churn(cases[i].busy, cases[i].spread, 3 * CHURN);
        during = configure(cases[i].quiet);
        machine_rig_reload(&rig);
        store()->past.short_bytes_min = BUDGET;
        (void)churn(cases[i].busy, cases[i].spread, 6 * CHURN);
        rest();
        assert_false(has_past("", busy));
        assert_true(has_past(cases[i].range, KV_REVISION_FIRST));
        assert_first_version(cases[i].quiet, before);
        assert_first_version(cases[i].quiet, during);
        assert_in_range(store()->past.patterns.n, 1, 1000);
        assert_in_range(kv_store_quiet_bytes(store()), 1, BUDGET + BUDGET / 4);
        (void)close_rig(state);
        (void)open_rig(state);
    }
}

/* The one configuration has more history than any cache has at first. */
static void a_thousand_tenants_keep_their_configuration(void **state)
{
    char key[KEY_BYTES];
    int64_t shared;

    (void)state;
    store()->past.short_bytes_min = KV_SHORT_HISTORY_BYTES_MIN;
    for (unsigned i = 0; i < TENANTS; i++) {
        snprintf(key, sizeof key, "t%u:config:limit", i * 2654435761u % 1000003);
        (void)configure(key);
    }
    shared = churn("shared:config:%u", 10, 200);
    (void)churn("t%u:cache:%u", TENANTS, 150000);
    rest();
    assert_true(store()->history.oldest_revision > shared);
    assert_true(has_past("shared:", KV_REVISION_FIRST));
    for (unsigned i = 0; i < TENANTS; i++) {
        snprintf(key, sizeof key, "t%u:config:", i * 2654435761u % 1000003);
        assert_true(has_past(key, KV_REVISION_FIRST));
    }
}

/* Writes each of n new keys for a while. Returns the most patterns that there were. */
static size_t churn_new_keys(const char *prefix, const char *suffix, int n)
{
    size_t most = 0;

    for (int i = 0; i < n; i++) {
        char key[KEY_BYTES];

        snprintf(
            key, sizeof key, "%s%08x-4c1f-%04x%s", prefix, below(UINT32_MAX), below(65536), suffix);
        (void)churn(key, 1, BATCH);
        most = store()->past.patterns.n > most ? store()->past.patterns.n : most;
    }
    return most;
}

static void keys_that_are_busy_for_a_while_get_one_pattern(void **state)
{
    const int64_t first = configure("job:config:limit");

    (void)state;
    assert_in_range(churn_new_keys("session:", "", 300), 1, 20);
    store()->past.patterns.max = 64;
    assert_int_equal(churn_new_keys("job:", ":state", 300), 64);
    assert_in_range(store()->past.patterns.n, 1, 20);
    rest();
    assert_first_version("job:config:limit", first);
}

static void the_range_with_the_most_history_becomes_busy_and_frees_it(void **state)
{
    const int64_t first = configure("cfg:limit");
    int rounds = 0;

    (void)state;
    for (; has_past("log:", first); rounds++) {
        assert_true(rounds < 40);
        (void)churn("log:%u", 1000, BATCH);
        (void)send(call_delete_prefix(&arena, "log:"));
        (void)churn("cache:%u", 100, CHURN);
        rest();
        assert_within_budgets();
    }
    assert_in_range(rounds, 10, 20);
    assert_first_version("cfg:limit", first);
    assert_in_range(kv_store_quiet_bytes(store()), 1, 1000);
    while (kv_machine_reclaim(rig.machine)) {
    }
    assert_null(kv_tree_find(&store()->tree, kv_slice_str("log:0")));
}

/* At first the hash has more history than any of the caches. */
static void a_large_hash_outlasts_many_kinds_of_churn(void **state)
{
    const int64_t first = send(call_hash_set(&arena, "routes", 0, 1500, "a"));

    (void)state;
    (void)send(call_hash_set(&arena, "routes", 0, 1500, "b"));
    for (int round = 0; round < 40; round++) {
        for (char format[] = "a:%u"; format[0] <= 'h'; format[0]++) {
            (void)churn(format, 20, BATCH);
        }
    }
    rest();
    assert_true(store()->history.oldest_revision > first + 1 && has_past("routes", first));
}

static void a_range_is_quiet_again_after_an_hour(void **state)
{
    const int64_t busy = churn("import:%u", 100, CHURN);
    int64_t quiet;

    (void)state;
    (void)churn("import:%u", 100, CHURN);
    rest();
    machine_rig_pass_time(&rig, 2 * KV_PATTERN_PERIOD_MS);
    quiet = configure("import:0");
    (void)churn("cache:%u", 100, CHURN);
    rest();
    assert_first_version("import:0", quiet);
    assert_false(has_past("import:", busy));
    (void)configure("cfg:limit");
    machine_rig_pass_time(&rig, 86400000 + KV_PATTERN_PERIOD_MS);
    (void)configure("cfg:limit");
    machine_rig_pass_time(&rig, 86400000 + KV_PATTERN_PERIOD_MS);
    machine_rig_pass_time(&rig, KV_PATTERN_PERIOD_MS);
    assert_int_equal(store()->past.patterns.n, 0);
}

static void quiet_events_give_way_to_long_ones(void **state)
{
    static const uint8_t value[256 * KV_KIB];
    const int64_t first = configure("cfg:limit");

    (void)state;
    (void)churn("log:%u", 10, 300);
    (void)churn("cache:%u", 10, CHURN);
    rest();
    assert_true(has_past("log:", first));
    machine_rig_set(&rig, "data-limit", 4 * KV_MIB);
    for (int i = 0; i < 15; i++) {
        rig.cluster_time_ms += 200;
        machine_rig_expect(&rig, call_put_bytes(&arena, "blob", value, sizeof value), KV__CODE__OK);
    }
    assert_true(has_past("blob", first));
    assert_false(has_past("log:", first));
    assert_first_version("cfg:limit", first);
}

static void an_upgrade_keeps_what_the_history_still_has(void **state)
{
    int64_t lost, kept;

    (void)close_rig(state);
    open_with_version(KV_SINCE_QUIET_HISTORY - 1);
    lost = configure("cfg:limit");
    (void)churn("cache:%u", 100, CHURN);
    rest();
    kept = configure("cfg:limit");
    rig.version = KV_SINCE_QUIET_HISTORY;
    (void)churn("cache:%u", 100, CHURN);
    rest();
    assert_false(has_past("cfg:", lost));
    assert_first_version("cfg:limit", kept);
    assert_in_range(kv_store_quiet_bytes(store()), 1, 1000);
}

static void a_protected_range_is_never_busy(void **state)
{
    int64_t first;

    (void)state;
    send_text(request_of("protect { prefix: 'orders:' }"));
    first = send(call_hash_set(&arena, "orders:all", 0, 200, "a"));
    (void)send(call_hash_delete(&arena, "orders:all", 0, 100));
    (void)churn("orders:%u", 100, CHURN);
    (void)send(call_delete_prefix(&arena, "orders:"));
    assert_int_equal(kv_store_short_bytes(store()), 0);
    (void)churn("cache:%u", 100, CHURN);
    rest();
    assert_true(store()->history.oldest_revision > first && has_past("orders:", first));
}

/* ---------------------------------------------------------------- mass deletions */

/* Tells whether the revision before the request is still there after churn. */
static bool is_held(Kv__Request *request)
{
    const int64_t before = store()->revision;

    (void)send(request);
    (void)churn("cache:%u", 100, CHURN);
    rest();
    return has_past("", before);
}

static void a_mass_deletion_is_held_for_15_minutes(void **state)
{
    const int64_t before = churn("data:%u", 1000000, 2000);

    (void)state;
    assert_true(is_held(call_delete_prefix(&arena, "data:")));
    machine_rig_reload(&rig);
    store()->past.short_bytes_min = BUDGET;
    machine_rig_pass_time(&rig, 14 * KV_HOLD_MINUTE_MS);
    rest();
    assert_true(has_past("", before));
    machine_rig_pass_time(&rig, 2 * KV_HOLD_MINUTE_MS);
    rest();
    assert_false(has_past("data:", before));
    assert_within_budgets();
}

static void so_is_the_minute_before_it(void **state)
{
    int64_t early, recent;

    (void)state;
    (void)churn("data:%u", 1000000, 2000);
    (void)churn("cache:%u", 100, CHURN);
    early = store()->revision;
    rig.cluster_time_ms += 2 * KV_HOLD_MINUTE_MS;
    (void)churn("cache:%u", 100, BATCH);
    rig.cluster_time_ms += 2 * KV_HOLD_MINUTE_MS;
    recent = churn("cache:%u", 100, BATCH);
    rig.cluster_time_ms += KV_HOLD_MINUTE_MS / 2;
    (void)churn("cache:%u", 100, BATCH);
    rig.cluster_time_ms += 1000;
    assert_true(is_held(call_delete_prefix(&arena, "data:")));
    assert_true(has_past("", recent));
    assert_false(has_past("cache:", early));
}

static void so_is_one_of_elements(void **state)
{
    (void)state;
    (void)send(call_list_push(&arena, "list", false, 40000));
    assert_false(is_held(call_list_pop(&arena, "list", false, 5000)));
    assert_true(is_held(call_list_pop(&arena, "list", false, 30000)));
}

static void small_deletions_expiry_and_eviction_hold_nothing(void **state)
{
    static const uint8_t value[2 * KV_MIB];
    Kv__Request *request;

    (void)state;
    machine_rig_set(&rig, "value-limit", sizeof value);
    (void)churn("data:%u", 1000000, 900);
    assert_false(is_held(call_delete_prefix(&arena, "data:")));
    request = call_put_bytes(&arena, "brief", value, sizeof value);
    request->put->expiry_case = KV__PUT__EXPIRY_TTL_MS;
    request->put->ttl_ms = 100;
    (void)send(request);
    rig.cluster_time_ms += 200;
    assert_false(is_held(call_delete(&arena, "brief", false)));
    machine_rig_set(&rig, "data-limit", 16 * KV_MIB);
    machine_rig_set(&rig, "maxmemory-policy", KV_EVICTION_ALLKEYS_LRU);
    for (char key[] = "large:a"; key[6] <= 'z'; key[6]++) {
        (void)send(call_put_bytes(&arena, key, value, sizeof value));
    }
    assert_true(store()->cache.evictions > 0);
    assert_int_equal(store()->past.lasting.n, 0);
}

static void a_deletion_that_cannot_be_kept_is_not_archived(void **state)
{
    const int64_t first = configure("cfg:limit");
    const int64_t before = churn("data:%u", 1000000, 5000);

    (void)state;
    machine_rig_set(&rig, "history-bytes", 4 * KV_MIB);
    (void)send(call_delete_prefix(&arena, ""));
    assert_false(has_past("data:", before));
    assert_first_version("cfg:limit", first);
    assert_in_range(store()->past.archive.events.n_events, 1, 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(a_quiet_range_keeps_its_past_beside_any_neighbour),
        TEST(a_thousand_tenants_keep_their_configuration),
        TEST(keys_that_are_busy_for_a_while_get_one_pattern),
        TEST(the_range_with_the_most_history_becomes_busy_and_frees_it),
        TEST(a_large_hash_outlasts_many_kinds_of_churn),
        TEST(a_range_is_quiet_again_after_an_hour),
        TEST(quiet_events_give_way_to_long_ones),
        TEST(an_upgrade_keeps_what_the_history_still_has),
        TEST(a_protected_range_is_never_busy),
        TEST(a_mass_deletion_is_held_for_15_minutes),
        TEST(so_is_the_minute_before_it),
        TEST(so_is_one_of_elements),
        TEST(small_deletions_expiry_and_eviction_hold_nothing),
        TEST(a_deletion_that_cannot_be_kept_is_not_archived),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
