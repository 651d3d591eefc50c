/* What a policy records of the uses of keys: frequencies under LFU, and else idle times. */
#include "server/machine/machine.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

#define ASK(expected, ...) EXPECT(&rig, NOBODY, expected, __VA_ARGS__)
#define MACHINE (rig.rig.machine)

enum { LIMIT_BYTES = 100000 }; /* holds 875 keys of put_key() */

static struct access_rig rig;

static void set_policy(enum kv_eviction_policy policy)
{
    ASK(OK, "config_set { name: 'maxmemory-policy' value: %d }", policy);
}

/* Logs the reads, as a node does. Returns how many keys the report has. */
static size_t report_reads(void)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__CacheUse use;

    kv_machine_take_cache_reads(MACHINE, &use);
    request.command_case = KV__REQUEST__COMMAND_CACHE_USE;
    request.cache_use = &use;
    machine_rig_expect(&rig.rig, &request, KV__CODE__OK);
    kv_machine_end_cache_report(MACHINE, true);
    return use.n_keys;
}

static void open_cache(uint64_t seed, uint32_t version, enum kv_eviction_policy policy)
{
    rig = (struct access_rig){};
    machine_rig_open(&rig.rig, seed);
    rig.rig.is_still = true;
    rig.rig.checks = false;
    rig.rig.version = version;
    ASK(OK, "config_set { name: 'cache-prefix' text: 'c/' }");
    ASK(OK, "config_set { name: 'data-limit' value: %u }", LIMIT_BYTES);
    set_policy(policy);
    (void)report_reads();
}

static int tear_down(void **state)
{
    (void)state;
    kv_machine_check_invariants(MACHINE);
    access_rig_close(&rig);
    return 0;
}

static void put_key(unsigned key)
{
    ASK(OK, "put { key: 'c/%05u' value: '%082d' }", key, 0);
}

static void expect_found(void *arg, Kv__Reply *reply)
{
    (void)arg;
    assert_int_equal(reply->code, KV__CODE__OK);
}

/* The rig would read it several times. */
static void get_key(unsigned key)
{
    Kv__Request *request = request_of("get { key: 'c/%05u' }", key);

    kv_machine_read(MACHINE, request, expect_found, nullptr);
    kv__request__free_unpacked(request, nullptr);
}

static const Kv__KeyUse *use_of(unsigned key)
{
    ASK(OK, "range { range { start: 'c/%05u' } with_use: 1 }", key);
    assert_non_null(rig.reply->range->use);
    return rig.reply->range->use;
}

static uint64_t count_keys(unsigned from, unsigned to)
{
    ASK(OK, "count { range { start: 'c/%05u' end: 'c/%05u' } }", from, to);
    return rig.reply->count->count;
}

/* ---------------------------------------------------------------- frequencies */

enum { HOT = 400 };

static uint64_t hot_keys_after_a_scan(void)
{
    for (unsigned key = 0; key < HOT; key++) {
        put_key(key);
    }
    /* Four uses are more than one also after aging has halved them. */
    for (unsigned key = 0; key < 3 * HOT; key++) {
        get_key(key % HOT);
    }
    (void)report_reads();
    machine_rig_reload(&rig.rig);
    for (unsigned key = HOT; key < HOT + 5000; key++) {
        put_key(key);
        assert_int_equal(count_keys(key, key + 1), 1);
    }
    return count_keys(0, HOT);
}

static void frequent_keys_survive_a_scan(void **state)
{
    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_VOLATILE_LFU);
    assert_int_equal(hot_keys_after_a_scan(), HOT);
}

static void version_12_evicts_by_lru(void **state)
{
    (void)state;
    open_cache(1, 12, KV_EVICTION_ALLKEYS_LFU);
    assert_int_equal(hot_keys_after_a_scan(), 0);
}

static void a_write_evicts_frequent_keys_and_not_its_own(void **state)
{
    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LFU);
    for (unsigned i = 0; i < 3 * 850; i++) {
        put_key(i % 850);
    }
    ASK(OK,
        "txn { then { put { key: 'c/a' } } then { put { key: 'c/b' } } then { put { key: 'c/c' "
        "value: '%07000d' } } "
        "then { copy { key: 'c/c' to: 'c/d' } } then { copy { key: 'c/c' to: 'c/e' } } }",
        0);
    ASK(OK, "count { range { start: 'c/a' end: 'c/f' } }");
    assert_int_equal(rig.reply->count->count, 5);
    assert_in_range(count_keys(0, 850), 600, 790);
}

static void a_frequency_counts_each_use_once(void **state)
{
    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LFU);
    ASK(OK, "hash_set { key: 'c/00000' fields { name: 'a' } }");
    ASK(OK, "hash_set { key: 'c/00000' fields { name: 'b' } }");
    assert_int_equal(use_of(0)->frequency, 2);
    ASK(OK, "copy { key: 'c/00000' to: 'c/00001' }");
    assert_int_equal(use_of(0)->frequency, 3);
    assert_int_equal(report_reads(), 1);
    assert_int_equal(use_of(0)->frequency, 3);
    assert_int_equal(use_of(1)->frequency, 1);
    /* An evicted or deleted key comes back with its count. */
    ASK(OK, "delete { keys: 'c/00000' }");
    put_key(0);
    assert_int_equal(use_of(0)->frequency, 4);
    assert_int_equal(use_of(0)->idle_ms, 0);
    set_policy(KV_EVICTION_ALLKEYS_LRU);
    assert_false(use_of(0)->has_frequency);
}

/* The precision that docs/operations/cache.md states. 512 uses have the level 18. */
static void two_levels_double_the_count(void **state)
{
    enum { KEYS = 60, USES = 512, LEVEL = 18 };
    unsigned n_near = 0;
    size_t n_reported = 0;

    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LFU);
    for (unsigned key = 0; key < KEYS; key++) {
        put_key(key);
        for (unsigned i = 1; i < USES; i++) {
            get_key(key);
        }
        n_reported += report_reads();
        n_near += use_of(key)->frequency >= LEVEL - 2 && use_of(key)->frequency <= LEVEL + 2;
    }
    assert_in_range(n_near, KEYS * 9 / 10, KEYS);
    assert_in_range(n_reported, KEYS, KEYS * LEVEL);
}

/* ---------------------------------------------------------------- idle times */

static void pass_time(int64_t ms)
{
    machine_rig_pass_time(&rig.rig, ms);
}

static void without_a_policy_no_key_is_idle(void **state)
{
    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_NONE);
    put_key(0);
    pass_time(60000);
    assert_int_equal(use_of(0)->idle_ms, 0);
    /* The reads before a policy, and those outside of the cache, are unknown. */
    set_policy(KV_EVICTION_ALLKEYS_LRU);
    ASK(OK, "put { key: 'd/0' }");
    (void)report_reads();
    pass_time(10000);
    assert_in_range(use_of(0)->idle_ms, 8750, 10000);
    ASK(OK, "range { range { start: 'd/0' } with_use: 1 }");
    assert_int_equal(rig.reply->range->use->idle_ms, 0);
    ASK(OK, "config_set { name: 'cache-prefix' text: 'd/' }");
    ASK(OK, "range { range { start: 'd/0' } with_use: 1 }");
    assert_int_equal(rig.reply->range->use->idle_ms, 0);
}

static void reads_beyond_a_full_report_restart_the_idle_times(void **state)
{
    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LRU);
    ASK(OK, "config_set { name: 'data-limit' value: 0 }");
    for (unsigned key = 0; key <= KV_CACHE_USES_MAX; key++) {
        put_key(key);
    }
    pass_time(60000);
    for (unsigned key = 0; key <= KV_CACHE_USES_MAX; key++) {
        get_key(key);
    }
    assert_int_equal(use_of(KV_CACHE_USES_MAX)->idle_ms, 0);
    assert_int_equal(report_reads(), KV_CACHE_USES_MAX);
    pass_time(5000);
    assert_in_range(use_of(KV_CACHE_USES_MAX)->idle_ms, 3750, 5000);
}

/* As on a follower, which gets the leader's reply before the entry. */
static void a_report_counts_before_it_is_applied(void **state)
{
    Kv__CacheUse use;

    (void)state;
    open_cache(1, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LRU);
    put_key(0);
    put_key(1);
    pass_time(60000);
    get_key(0);
    kv_machine_take_cache_reads(MACHINE, &use);
    kv_machine_end_cache_report(MACHINE, true);
    assert_int_equal(use_of(0)->idle_ms, 0);
    assert_in_range(use_of(1)->idle_ms, 58750, 60000);

    set_policy(KV_EVICTION_ALLKEYS_LFU);
    for (unsigned i = 0; i < 3; i++) {
        get_key(1);
    }
    kv_machine_take_cache_reads(MACHINE, &use);
    kv_machine_end_cache_report(MACHINE, true);
    assert_int_equal(use_of(1)->frequency, 3);
}

static void use_key(unsigned key)
{
    switch (machine_rig_random(&rig.rig, 6)) {
    case 0:
        put_key(key);
        break;
    case 1:
        ASK(OK, "copy { key: 'c/%05u' to: 'c/copy' }", key);
        break;
    case 2:
        ASK(EXISTS, "put { key: 'c/%05u' if_absent: 1 }", key);
        break;
    case 3:
        ASK(OK, "dump { key: 'c/%05u' }", key);
        break;
    default:
        get_key(key);
    }
}

static void run_seed(uint64_t seed)
{
    enum { KEYS = 40 };
    int64_t used_ms[KEYS];
    uint64_t longest_ms = 0;

    open_cache(seed, KV_MACHINE_VERSION, KV_EVICTION_ALLKEYS_LRU);
    for (unsigned key = 0; key < KEYS; key++) {
        put_key(key);
        used_ms[key] = rig.rig.cluster_time_ms;
    }
    for (unsigned step = 0; step < 3000; step++) {
        const unsigned key = (unsigned)machine_rig_random(&rig.rig, 1 + step % KEYS);
        const unsigned asked = (unsigned)machine_rig_random(&rig.rig, KEYS);

        use_key(key);
        used_ms[key] = rig.rig.cluster_time_ms;
        pass_time((int64_t)machine_rig_random(&rig.rig, 400));
        if (step % 500 == 499) {
            machine_rig_reload(&rig.rig); /* loses the notes */
        } else if (machine_rig_random(&rig.rig, 3) == 0) {
            kv_machine_set_cache_time(MACHINE, rig.rig.cluster_time_ms);
            (void)report_reads();
        }
        assert_in_range(use_of(asked)->idle_ms, 0, rig.rig.cluster_time_ms - used_ms[asked]);
        longest_ms = use_of(asked)->idle_ms > longest_ms ? use_of(asked)->idle_ms : longest_ms;
    }
    assert_true(longest_ms > 30000);
    (void)tear_down(nullptr);
}

static void an_idle_time_never_overstates(void **state)
{
    (void)state;
    kv_test_each_seed(4, run_seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(frequent_keys_survive_a_scan, tear_down),
        cmocka_unit_test_teardown(version_12_evicts_by_lru, tear_down),
        cmocka_unit_test_teardown(a_write_evicts_frequent_keys_and_not_its_own, tear_down),
        cmocka_unit_test_teardown(a_frequency_counts_each_use_once, tear_down),
        cmocka_unit_test_teardown(two_levels_double_the_count, tear_down),
        cmocka_unit_test_teardown(without_a_policy_no_key_is_idle, tear_down),
        cmocka_unit_test_teardown(reads_beyond_a_full_report_restart_the_idle_times, tear_down),
        cmocka_unit_test_teardown(a_report_counts_before_it_is_applied, tear_down),
        cmocka_unit_test(an_idle_time_never_overstates),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
