/* What a cache needs of the machine: flags, appends and adds, eviction, and any id of a lease. */
#include "server/machine/machine.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

#include <inttypes.h>

#define ASK(expected, ...) EXPECT(&rig, NOBODY, expected, __VA_ARGS__)
/* With this value, a key of seven bytes counts 100 bytes. */
#define VALUE \
    "value: '0123456789012345678901234567890123456789012345678901234567890123456789012345678901'"
#define MACHINE (rig.rig.machine)

static struct access_rig rig;

static void open_rig(uint64_t seed)
{
    rig = (struct access_rig){0};
    machine_rig_open(&rig.rig, seed);
    rig.rig.is_still = true;
}

static int set_up(void **state)
{
    (void)state;
    open_rig(1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    access_rig_close(&rig);
    return 0;
}

static void assert_string(const char *key, const char *value, uint64_t flags)
{
    ASK(OK, "get { key: '%s' }", key);
    assert_int_equal(rig.reply->get->kv->value.len, strlen(value));
    assert_memory_equal(rig.reply->get->kv->value.data, value, strlen(value));
    assert_int_equal(rig.reply->get->kv->flags, flags);
}

static struct kv_machine_stats stats(void)
{
    struct kv_machine_stats all;

    kv_machine_stats(MACHINE, &all);
    return all;
}

/* ---------------------------------------------------------------- strings */

static void flags_stay_until_a_put(void **state)
{
    (void)state;
    ASK(OK, "put { key: 'a' value: '1' flags: -2 }");
    ASK(OK, "append { key: 'a' value: '0' }");
    ASK(OK, "counter_add { key: 'a' increment: 1 }");
    ASK(OK, "counter_add { key: 'a' delta: 1 }");
    ASK(OK, "decimal_add { key: 'a' delta: '1' }");
    ASK(OK, "set_range { key: 'a' value: '2' }");
    ASK(OK, "touch { keys: 'a' }");
    ASK(OK, "expire { key: 'a' ttl_ms: 5000 }");
    ASK(OK, "copy { key: 'a' to: 'b' }");
    ASK(OK, "persist { key: 'a' }");
    ASK(OK, "rename { key: 'a' to: 'c' }");
    machine_rig_reload(&rig.rig);
    assert_string("b", "23", UINT64_MAX - 1);
    assert_string("c", "23", UINT64_MAX - 1);
    ASK(OK, "put { key: 'c' keep_value: 1 flags: 1 keep_flags: 6 }");
    assert_string("c", "23", 7);
    ASK(OK, "put { key: 'c' value: 'x' keep: 1 return_previous: 1 }");
    assert_int_equal(rig.reply->put->previous->flags, 7);
    assert_string("c", "x", 0);
    ASK(OK, "key_history { key: 'c' }");
    assert_int_equal(rig.reply->key_history->versions[1]->kv->flags, 7);
    ASK(OK, "set_add { key: 's' members: 'm' }");
    ASK(WRONG_TYPE, "put { key: 's' keep_value: 1 flags: 1 }");
}

static void flags_compare_unsigned(void **state)
{
    (void)state;
    ASK(OK, "put { key: 'a' flags: -1 }");
    ASK(OK, "txn { compares { range { start: 'a' } comparison: 4 flags: 1 } }");
    assert_true(rig.reply->txn->succeeded);
    ASK(OK, "txn { compares { range { start: 'a' } comparison: 2 flags: 1 } }");
    assert_false(rig.reply->txn->succeeded);
    ASK(OK, "txn { compares { range { start: 'absent' } comparison: 2 flags: 1 } }");
    assert_false(rig.reply->txn->succeeded);
}

static void appends_go_to_either_end(void **state)
{
    (void)state;
    ASK(NOT_FOUND, "append { key: 'a' value: 'x' if_present: 1 }");
    ASK(OK, "append { key: 'a' value: 'mid' front: 1 }");
    ASK(OK, "append { key: 'a' value: '<<' front: 1 if_present: 1 }");
    ASK(OK, "append { key: 'a' value: '>' if_present: 1 }");
    assert_string("a", "<<mid>", 0);
}

static void unsigned_adds_wrap_and_stop_at_zero(void **state)
{
    static const char *const wrong[] = {"", " ", "+", "-1", "1x", "1 2", "18446744073709551616"};

    (void)state;
    ASK(NOT_FOUND, "counter_add { key: 'n' increment: 1 if_present: 1 }");
    ASK(NOT_FOUND, "counter_add { key: 'n' delta: 1 if_present: 1 }");
    ASK(INVALID, "counter_add { key: 'n' increment: 1 delta: 1 }");
    ASK(OK, "counter_add { key: 'n' increment: 1 initial: -2 }");
    assert_string("n", "18446744073709551615", 0);
    ASK(OK, "counter_add { key: 'n' increment: 3 if_present: 1 }");
    assert_int_equal(rig.reply->counter_add->value, 2);
    ASK(OK, "counter_add { key: 'n' decrement: 3 }");
    assert_string("n", "0", 0);
    ASK(OK, "put { key: 'n' value: ' +010  ' }");
    ASK(OK, "counter_add { key: 'n' decrement: 1 }");
    assert_string("n", "9", 0);
    ASK(OK, "counter_set { key: 'counter' value: 5 }");
    ASK(OK, "counter_add { key: 'counter' increment: 1 }");
    assert_string("counter", "6", 0);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        ASK(OK, "put { key: 'n' value: '%s' }", wrong[i]);
        ASK(NOT_A_NUMBER, "counter_add { key: 'n' increment: 1 }");
    }
}

/* ---------------------------------------------------------------- leases and settings */

static void a_lease_has_any_id_but_zero(void **state)
{
    static const int64_t ids[] = {1, INT64_MAX, INT64_MIN, -2, -1};

    (void)state;
    for (size_t i = 0; i < 5; i++) {
        ASK(OK, "lease_grant { lease_id: %" PRId64 " ttl_ms: 2000 }", ids[i]);
        ASK(OK, "put { key: 'k%zu' lease_id: %" PRId64 " }", i, ids[i]);
    }
    machine_rig_reload(&rig.rig);
    for (size_t i = 0; i < 5; i++) {
        ASK(OK, "lease_info { lease_id: %" PRId64 " }", ids[i]);
        assert_int_equal(rig.reply->lease_info->key_count, 1);
        ASK(OK, "lease_list { after_id: %" PRId64 " }", ids[i]);
        assert_int_equal(rig.reply->lease_list->n_lease_ids, 4 - i);
        assert_true(i == 4 || rig.reply->lease_list->lease_ids[0] == ids[i + 1]);
    }
    ASK(OK, "lease_revoke { lease_id: -1 }");
    assert_int_equal(stats().keys, 4);
    machine_rig_pass_time(&rig.rig, 2001);
    assert_int_equal(stats().keys + stats().leases, 0);
    ASK(INVALID, "lease_revoke { }");
}

static void version_9_stays_as_it_was(void **state)
{
    (void)state;
    rig.rig.version = 9;
    ASK(INVALID, "lease_grant { lease_id: -1 ttl_ms: 2000 }");
    ASK(INVALID, "lease_list { after_id: -1 }");
    ASK(OUT_OF_BOUNDS, "config_set { name: 'lease-ttl-max' value: 2678400001 }");
    ASK(NOT_FOUND, "config_get { name: 'cache-prefix' }");
    /* The entry that raises the version of a cluster does not found it. */
    rig.rig.version = 10;
    ASK(OK, "config_set { name: 'cache-prefix' text: 'c/' at_bootstrap: 1 }");
    assert_int_equal(MACHINE->settings.cache_prefix_size, 0);
    assert_int_equal(MACHINE->settings.value_bytes, KV_MIB);
    ASK(OUT_OF_BOUNDS, "lease_grant { ttl_ms: 2678400001 }");
    ASK(OK, "config_set { name: 'lease-ttl-max' value: 9000000000000 }");
    ASK(OK, "lease_grant { ttl_ms: 9000000000000 }");
    machine_rig_reload(&rig.rig);
}

static void the_prefix_is_a_short_text(void **state)
{
    (void)state;
    ASK(OK, "config_set { name: 'cache-prefix' text: '%063d' }", 0);
    ASK(OUT_OF_BOUNDS, "config_set { name: 'cache-prefix' text: '%064d' }", 0);
    ASK(INVALID, "config_set { name: 'cache-prefix' text: 'a\tb' }");
    ASK(INVALID, "config_set { name: 'cache-prefix' value: 1 }");
    ASK(INVALID, "config_set { name: 'data-limit' text: '1' }");
    ASK(OK, "config_set { name: 'cache-prefix' text: 'c/' }");
    assert_int_equal(rig.reply->config_set->previous_text.len, 63);
    machine_rig_reload(&rig.rig);
    assert_string_equal(MACHINE->settings.cache_prefix, "c/");
}

static void only_root_makes_keys_a_cache(void **state)
{
    (void)state;
    access_rig_close(&rig);
    access_rig_open(&rig, 1);
    EXPECT(&rig, ADMIN, OK, "role_set { name: 'ops' operate: 1 }");
    EXPECT(&rig, ADMIN, OK, "user_set { name: 'ops' verifier: 'v' add_roles: 'ops' }");
    EXPECT(&rig,
           identity_of(&rig, "ops"),
           PERMISSION,
           "config_set { name: 'cache-prefix' text: 'c/' }");
    EXPECT(&rig, identity_of(&rig, "root"), OK, "config_set { name: 'cache-prefix' text: 'c/' }");
    EXPECT(&rig, identity_of(&rig, "ops"), OK, "config_set { name: 'cache-prefix' }");
}

/* ---------------------------------------------------------------- eviction */

static void open_cache(unsigned limit_bytes)
{
    ASK(OK, "config_set { name: 'cache-prefix' text: 'c/' }");
    ASK(OK, "config_set { name: 'data-limit' value: %u }", limit_bytes);
}

static void put_keys(const char *prefix, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        ASK(OK, "put { key: '%s%05u' " VALUE " }", prefix, i);
    }
}

static unsigned count_keys(const char *prefix, unsigned from, unsigned to)
{
    ASK(OK, "count { range { start: '%s%05u' end: '%s%05u' } }", prefix, from, prefix, to);
    return (unsigned)rig.reply->count->count;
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
    return use.n_keys;
}

static void a_small_cache_is_exact(void **state)
{
    (void)state;
    open_cache(1200);
    put_keys("c/", 0, 10);
    assert_int_equal(stats().evictions, 0);
    ASK(OK, "get { key: 'c/00000' }");
    ASK(OK, "range { range { start: 'c/00001' } }");
    ASK(OK, "txn { then { get_many { keys: 'c/00002' keys: 'c/00002' } } }");
    ASK(OK, "expire { key: 'c/00003' persist: 1 return_value: 1 }");
    /* These are no uses. */
    ASK(OK, "range { range { start: 'c/' special: 1 } }");
    ASK(OK, "get { key: 'c/00004' at_revision: 11 }");
    assert_int_equal(report_reads(), 4);
    machine_rig_reload(&rig.rig);
    put_keys("c/", 10, 16);
    assert_int_equal(count_keys("c/", 0, 4), 4);
    assert_int_equal(count_keys("c/", 4, 10), 0);
    assert_int_equal(stats().evictions, 6);
    assert_int_equal(stats().cache_keys, 10);
    /* The write has its revision, and the eviction the next one. */
    put_keys("c/", 16, 17);
    assert_int_equal(kv_machine_revision(MACHINE), rig.reply->revision + 1);
    ASK(NOT_FOUND, "get { key: 'c/00000' }");
    machine_rig_reload(&rig.rig);
    assert_int_equal(stats().evictions, 7);
}

/* The figures of docs/internals/eviction.md. The cache holds 875 keys. */
static void read_keys_survive_a_flood(void **state)
{
    enum { HOT = 300, FLOOD = 5000, ROOM = 875 - HOT };

    (void)state;
    rig.rig.checks = false;
    open_cache(100000);
    put_keys("c/", 0, HOT);
    for (unsigned at = HOT; at < HOT + FLOOD; at += 100) {
        for (unsigned i = 0; i < HOT; i++) {
            ASK(OK, "get { key: 'c/%05u' }", i);
        }
        (void)report_reads();
        put_keys("c/", at, at + 100);
    }
    assert_int_equal(count_keys("c/", 0, HOT), HOT);
    assert_int_equal(stats().cache_keys, 875);
    print_message("%u of the newest %u keys are there\n",
                  count_keys("c/", HOT + FLOOD - ROOM, HOT + FLOOD),
                  ROOM);
    assert_true(count_keys("c/", HOT + FLOOD - ROOM, HOT + FLOOD) >= ROOM * 95 / 100);
    assert_int_equal(count_keys("c/", HOT, HOT + FLOOD - 2 * ROOM), 0);
    assert_true(stats().used_bytes <= 100000);
    kv_machine_check_invariants(MACHINE);
}

static void other_keys_get_room_and_are_never_evicted(void **state)
{
    (void)state;
    open_cache(10000);
    /* The neighbours of the prefix are the oldest keys. */
    put_keys("c.", 0, 5);
    put_keys("c0", 0, 5);
    put_keys("c/", 0, 200);
    put_keys("d/", 0, 90);
    assert_int_equal(stats().cache_keys, 0);
    assert_int_equal(stats().keys, 100);
    assert_int_equal(kv_machine_next_due_ms(MACHINE), INT64_MAX);
    ASK(NO_SPACE, "put { key: 'd/more' }");
    ASK(NO_SPACE, "put { key: 'c/more' }");
}

static void a_large_write_evicts_all_or_nothing(void **state)
{
    uint64_t hash;

    (void)state;
    open_cache(10000);
    put_keys("c/", 0, 87);
    hash = kv_machine_state_hash(MACHINE);
    ASK(NO_SPACE, "set_range { key: 'c/large' value: '%10001d' }", 1);
    assert_int_equal(kv_machine_state_hash(MACHINE), hash);
    ASK(OK, "set_range { key: 'c/00000' value: '%5001d' }", 1);
    assert_int_equal(count_keys("c/", 0, 1), 1);
    ASK(OK,
        "txn { each_alone: 1 then { set_range { key: 'a' value: '%10001d' } } "
        "then { set_range { key: 'b' offset: 3000 value: 'x' } } }",
        1);
    assert_int_equal(rig.reply->txn->replies[0]->code, KV__CODE__NO_SPACE);
    assert_int_equal(rig.reply->txn->replies[1]->code, KV__CODE__OK);
}

static void quotas_evict_among_their_own_keys(void **state)
{
    (void)state;
    open_cache(0);
    put_keys("c/b", 0, 5);
    ASK(OK, "quota_set { quota { prefix: 'c/a' keys: 3 } }");
    ASK(OK, "quota_set { quota { prefix: 'd/' keys: 1 } }");
    put_keys("c/a", 0, 10);
    assert_int_equal(count_keys("c/a", 7, 10), 3);
    assert_int_equal(stats().keys, 8);
    put_keys("d/", 0, 1);
    ASK(QUOTA, "put { key: 'd/more' }");
    ASK(QUOTA,
        "put_many { pairs { key: 'c/a1' } pairs { key: 'c/a2' } pairs { key: 'c/a3' } "
        "pairs { key: 'c/a4' } }");
    assert_int_equal(stats().evictions, 7);
    /* A quota around the cache takes from the cache alone. */
    ASK(OK, "quota_set { quota { prefix: '' bytes: 645 } }");
    put_keys("e/", 0, 4);
    assert_int_equal(stats().cache_keys, 0);
    ASK(QUOTA, "put { key: 'e/more' }");
}

static void a_lower_limit_is_reached_in_bounded_steps(void **state)
{
    (void)state;
    rig.rig.checks = false;
    open_cache(0);
    put_keys("c/", 0, 600);
    ASK(OK, "config_set { name: 'data-limit' value: 8000 }");
    assert_int_equal(stats().evictions, KV_EVICT_KEYS);
    /* Writes and grants go on meanwhile. */
    put_keys("d/", 0, 1);
    assert_int_equal(kv_machine_next_due_ms(MACHINE), rig.rig.cluster_time_ms);
    ASK(OK, "lease_grant { ttl_ms: 5000 }");
    while (kv_machine_next_due_ms(MACHINE) <= rig.rig.cluster_time_ms) {
        machine_rig_pass_time(&rig.rig, 0);
    }
    assert_in_range(kv_machine_held_bytes(MACHINE), 6901, 7000);
    kv_machine_check_invariants(MACHINE);
}

/* ---------------------------------------------------------------- at random */

static unsigned draw(unsigned below)
{
    return (unsigned)machine_rig_random(&rig.rig, below);
}

static Kv__Request *random_write(void)
{
    const unsigned key = draw(150), other = draw(150);

    switch (draw(14)) {
    case 0:
        return request_of("delete { keys: 'c/%u' }", key);
    case 1:
        return request_of("rename { key: 'c/%u' to: 'c/%u' }", key, other);
    case 2:
        return request_of("set_range { key: 'c/%u' offset: %u value: 'x' }", key, draw(9000));
    case 3:
        return request_of("hash_set { key: 'c/%u' fields { name: '%0300u' } }", key % 3, other);
    case 4:
        return request_of("config_set { name: 'data-limit' value: %u }", 4000 + draw(8000));
    case 5:
        return request_of("quota_set { quota { prefix: 'c/1' keys: %u } }", draw(30));
    case 6:
        return request_of("txn { each_alone: %u then { put { key: 'c/%u' " VALUE " } } "
                          "then { put { key: 'c/%u' if_present: 1 } } }",
                          draw(2),
                          key,
                          other);
    case 7:
    case 8:
        return request_of("cache_use { keys: 'c/%u' keys: 'c/%u' keys: 'd/0' }", key, other);
    case 9:
        return request_of("put { key: 'c/%u' ttl_ms: %u }", key, 1 + draw(50));
    default:
        return request_of("put { key: 'c/%u' flags: %u " VALUE " }", key, draw(3));
    }
}

/* A twin that comes from a snapshot now and then, and serves no reads, evicts the same keys. */
static void run_seed(uint64_t seed)
{
    struct machine_rig twin;

    open_rig(seed);
    open_cache(8000);
    ASK(OK, "config_set { name: 'maxmemory-policy' value: %u }", (unsigned)(seed % 3));
    put_keys("d/", 0, 10);
    machine_rig_copy(&rig.rig, &twin);
    twin.is_still = true;
    for (unsigned step = 0; step < 600; step++) {
        Kv__Request *request = random_write();
        const bool is_put = request->command_case == KV__REQUEST__COMMAND_PUT;
        Kv__Reply *reply;

        twin.cluster_time_ms = rig.rig.cluster_time_ms += draw(3);
        reply = machine_rig_write(&twin, request);
        assert_int_equal(send_as(&rig, NOBODY, request), reply->code);
        assert_true(!is_put || reply->code == KV__CODE__OK);
        kv__reply__free_unpacked(reply, NULL);
        assert_int_equal(kv_machine_state_hash(MACHINE), kv_machine_state_hash(twin.machine));
        assert_true(stats().used_bytes <= MACHINE->settings.data_bytes);
        assert_int_equal(stats().keys - stats().cache_keys, 10);
        (void)send_as(&rig, NOBODY, request_of("get { key: 'c/%u' }", draw(150)));
        if (draw(40) == 0) {
            machine_rig_reload(&twin);
        }
    }
    assert_true(stats().evictions > 0);
    machine_rig_close(&twin);
    access_rig_close(&rig);
}

static void all_nodes_evict_alike(void **state)
{
    (void)state;
    kv_test_each_seed(6, run_seed);
}

int main(void)
{
#define CACHE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CACHE_TEST(flags_stay_until_a_put),
        CACHE_TEST(flags_compare_unsigned),
        CACHE_TEST(appends_go_to_either_end),
        CACHE_TEST(unsigned_adds_wrap_and_stop_at_zero),
        CACHE_TEST(a_lease_has_any_id_but_zero),
        CACHE_TEST(version_9_stays_as_it_was),
        CACHE_TEST(the_prefix_is_a_short_text),
        CACHE_TEST(only_root_makes_keys_a_cache),
        CACHE_TEST(a_small_cache_is_exact),
        CACHE_TEST(read_keys_survive_a_flood),
        CACHE_TEST(other_keys_get_room_and_are_never_evicted),
        CACHE_TEST(a_large_write_evicts_all_or_nothing),
        CACHE_TEST(quotas_evict_among_their_own_keys),
        CACHE_TEST(a_lower_limit_is_reached_in_bounded_steps),
        cmocka_unit_test(all_nodes_evict_alike),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
