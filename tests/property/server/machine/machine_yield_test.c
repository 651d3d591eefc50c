/* What gives way in a full store, and what never does: spare messages and protected keys. */
#include "server/machine/machine.h"
#include "server/machine/store/cache/cache.h"
#include "tests/support/c/machine/access_rig.h"
#include "tests/support/c/seeds.h"

#define ASK(expected, ...) EXPECT(&rig, NOBODY, expected, __VA_ARGS__)
#define MACHINE (rig.rig.machine)
#define TOPICS (rig.rig.machine->topics)

enum {
    LIMIT_BYTES = 64000,
    KEPT_BYTES = LIMIT_BYTES / 16,    /* of spare messages in a full cache */
    RESERVE_BYTES = LIMIT_BYTES / 16, /* of protected keys */
    KEY_BYTES = 250,                  /* more than put() adds */
};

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

static void set(const char *name, unsigned value)
{
    ASK(OK, "config_set { name: '%s' value: %u }", name, value);
}

static unsigned count(const char *prefix)
{
    ASK(OK, "count { range { start: '%s' special: 1 } }", prefix);
    return (unsigned)rig.reply->count->count;
}

static Kv__Code put(const char *prefix, unsigned i, const char *more)
{
    return send_as(
        &rig, NOBODY, request_of("put { key: '%s%04u' value: '%0200u' } %s", prefix, i, i, more));
}

static void put_keys(const char *prefix, unsigned n, const char *more)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(put(prefix, i, more), KV__CODE__OK);
    }
}

/* Returns how many keys the store takes. */
static unsigned fill(void)
{
    unsigned n = 0;

    while (put("k", n, "") == KV__CODE__OK) {
        assert_true(kv_machine_used_bytes(MACHINE) <= LIMIT_BYTES);
        n++;
    }
    assert_int_equal(rig.reply->code, KV__CODE__NO_SPACE);
    return n;
}

/* ---------------------------------------------------------------- spare messages */

static void flood(unsigned n_channels, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        ASK(OK, "publish { topic: 'ch%u' payload: '%0400u' transient: 1 }", i % n_channels, i);
        assert_true(kv_machine_used_bytes(MACHINE) <= LIMIT_BYTES);
    }
}

static size_t retained(const char *name)
{
    const struct kv_topic *topic = kv_topics_find(&TOPICS, kv_slice_str(name));

    return topic ? topic->n : 0;
}

static void count_message(void *arg, const struct kv_topic_message *message, bool last)
{
    (void)message;
    (void)last;
    ++*(unsigned *)arg;
}

static void channels_take_no_room_from_keys(void **state)
{
    unsigned n_keys, n_told = 0;

    (void)state;
    set("data-limit", LIMIT_BYTES);
    ASK(OK, "publish { topic: 'own' payload: 'x' }");
    n_keys = fill();
    ASK(OK, "delete { ranges { special: 3 } }");
    flood(20, 400);
    assert_true(TOPICS.spare_bytes > LIMIT_BYTES / 2 - 1000);
    machine_rig_reload(&rig.rig);
    assert_int_equal(fill(), n_keys);
    assert_int_equal(TOPICS.spare_bytes, 0);
    assert_int_equal(retained("own"), 1);

    MACHINE->topics.publish = count_message;
    MACHINE->topics.publish_arg = &n_told;
    flood(20, 30);
    assert_int_equal(n_told, 30);
    ASK(NO_SPACE, "publish { topic: 'own' payload: '%0400u' }", 0);
}

static void fill_cache_beside_channels(void)
{
    set("data-limit", LIMIT_BYTES);
    set("maxmemory-policy", KV_EVICTION_ALLKEYS_LRU);
    put_keys("a", 100, "by_redis: 1");
    flood(20, 400);
    assert_int_equal(count("a"), 100);
    for (unsigned i = 0; MACHINE->store.cache.evictions == 0; i++) {
        assert_int_equal(put("b", i, "by_redis: 1"), KV__CODE__OK);
    }
}

static void channels_evict_no_key(void **state)
{
    unsigned n_keys;

    rig.rig.version = 12;
    fill_cache_beside_channels();
    assert_int_equal(TOPICS.spare_bytes, 0);
    n_keys = count("a") + count("b");

    tear_down(state);
    set_up(state);
    fill_cache_beside_channels();
    assert_in_range(TOPICS.spare_bytes, KEPT_BYTES - 500, KEPT_BYTES);
    assert_int_equal(count("a") + count("b"), n_keys);
}

/* The large write takes all free room until the end of its entry. */
static void a_full_cache_keeps_the_newest_messages(void **state)
{
    (void)state;
    set("data-limit", LIMIT_BYTES);
    set("maxmemory-policy", KV_EVICTION_ALLKEYS_LRU);
    put_keys("a", 400, "by_redis: 1");
    flood(1, 5);
    put_keys("b", 400, "by_redis: 1");
    ASK(OK, "put { key: 'large' value: '%0*u' } by_redis: 1", 3 * KEPT_BYTES, 0);
    assert_int_equal(retained("ch0"), 5);
    assert_false(kv_machine_must_evict(MACHINE));
    (void)fill();
    assert_int_equal(retained("ch0"), 0);
}

static void the_oldest_messages_go_and_history_stays(void **state)
{
    int64_t revision;

    (void)state;
    set("data-limit", LIMIT_BYTES);
    put_keys("app/", 20, "");
    revision = kv_machine_revision(MACHINE);
    put_keys("app/", 20, "");
    ASK(OK, "publish { topic: 'old' transient: 1 }");
    flood(2, 400);
    assert_int_equal(retained("old"), 0);
    assert_in_range(retained("ch0"), 50, 65);
    assert_in_range(retained("ch1") - retained("ch0"), 0, 1);
    ASK(OK, "get { key: 'app/0000' at_revision: %d }", (int)revision);
}

static void channels_give_way_at_the_topic_limit(void **state)
{
    (void)state;
    set("topic-limit", 10);
    flood(5, 15);
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(retained("ch4"), 3);
        ASK(OK, "publish { topic: 'own%u' }", i);
        assert_true(kv_tree_count(&TOPICS.names) <= 10);
    }
    ASK(BUSY, "publish { topic: 'more' }");
    flood(5, 5);
}

/* A gap before a message of another client would break the promise for that one. */
static void messages_are_spare_only_before_those_of_other_clients(void **state)
{
    (void)state;
    set("data-limit", LIMIT_BYTES);
    set("topic-messages", 6);
    flood(1, 2);
    ASK(OK, "publish { topic: 'ch0' }");
    flood(1, 3);
    (void)fill();
    assert_int_equal(retained("ch0"), 4);
    ASK(OK, "delete { ranges { special: 3 } }");
    flood(1, 3);
    assert_int_equal(TOPICS.spare_bytes, TOPICS.bytes);
}

static void an_upgrade_keeps_the_messages_that_it_finds(void **state)
{
    (void)state;
    rig.rig.version = 11;
    set("data-limit", LIMIT_BYTES);
    flood(1, 50);
    rig.rig.version = 12;
    (void)fill();
    assert_int_equal(retained("ch0"), 50);
}

/* ---------------------------------------------------------------- protected keys */

static void protect(const char *prefix)
{
    ASK(OK, "protect { prefix: '%s' }", prefix);
}

static void prefixes_are_listed_and_removed_one_by_one(void **state)
{
    const uint64_t hash = kv_machine_state_hash(MACHINE);

    (void)state;
    protect("b/");
    protect("a/x/");
    protect("a/");
    protect("a/");
    assert_int_not_equal(kv_machine_state_hash(MACHINE), hash);
    machine_rig_reload(&rig.rig);
    ASK(OK, "protect_list { }");
    assert_int_equal(rig.reply->protect_list->n_elements, 3);
    assert_memory_equal(rig.reply->protect_list->elements[1].data, "a/x/", 4);
    ASK(NOT_FOUND, "protect { prefix: 'a' remove: 1 }");
    ASK(OK, "protect { prefix: 'a/' remove: 1 }");
    put_keys("a/", 3, "");
    put_keys("a/x/", 3, "");
    ASK(OK, "delete { ranges { special: 3 } keep_protected: 1 }");
    assert_int_equal(count("a/"), 3);
    assert_int_equal(count("a/x/"), 3);
    ASK(OK, "delete { ranges { special: 3 } }");
    assert_int_equal(count("a/"), 0);
}

static void prefixes_have_limits(void **state)
{
    (void)state;
    rig.rig.checks = false;
    ASK(TOO_LARGE, "protect { prefix: '%01025u' }", 0);
    for (unsigned i = 0; i < KV_PROTECTED_BYTES_MAX / 1024; i++) {
        ASK(OK, "protect { prefix: '%01024u' }", i);
    }
    ASK(TOO_LARGE, "protect { prefix: 'a' }");
    ASK(OK, "protect { prefix: '%01024u' remove: 1 }", 0);
    for (unsigned i = 0; i < 3; i++) {
        ASK(OK, "protect { prefix: '%01024u' remove: 1 }", i + 1);
    }
    for (unsigned i = 0; MACHINE->store.cache.protected.n < KV_PROTECTED_MAX; i++) {
        ASK(OK, "protect { prefix: '%u' }", i);
    }
    ASK(TOO_LARGE, "protect { prefix: 'a' }");
    machine_rig_reload(&rig.rig);
}

/* Returns how many keys of the prefix the store takes. */
static unsigned overfill(const char *prefix)
{
    unsigned n = 0;

    while (put(prefix, n, "") == KV__CODE__OK) {
        n++;
    }
    assert_int_equal(rig.reply->code, KV__CODE__NO_SPACE);
    return n;
}

static void the_reserve_is_for_protected_keys_alone(void **state)
{
    unsigned n_keys;

    (void)state;
    set("data-limit", LIMIT_BYTES);
    put_keys("app/old", 50, "");
    n_keys = fill();
    ASK(OK, "delete { ranges { start: 'k' special: 1 } }");
    protect("app/");
    assert_int_equal(fill(), n_keys);
    ASK(NO_SPACE,
        "txn { then { put { key: 'app/a' } } then { put { key: 'z' value: '%0300u' } } }",
        0);
    machine_rig_reload(&rig.rig);
    assert_true(overfill("app/") > 0);
    assert_in_range(
        kv_machine_held_bytes(MACHINE) - LIMIT_BYTES, RESERVE_BYTES - KEY_BYTES, RESERVE_BYTES);
    assert_false(kv_machine_is_overfull(MACHINE));
    assert_int_equal(put("k", 0, ""), KV__CODE__OK);
    ASK(NO_SPACE, "put { key: 'z' }");
}

static void leases_may_use_the_reserve(void **state)
{
    unsigned n = 0;

    (void)state;
    set("data-limit", LIMIT_BYTES);
    (void)fill();
    while (send_as(&rig, NOBODY, request_of("lease_grant { ttl_ms: 9000 }")) == KV__CODE__OK) {
        assert_true(kv_machine_held_bytes(MACHINE) <= LIMIT_BYTES);
    }
    protect("app/");
    ASK(OK, "lease_grant { lease_id: 7 ttl_ms: 9000 }");
    ASK(OK, "put { key: 'app/lock' lease_id: 7 }");
    while (send_as(&rig, NOBODY, request_of("lease_grant { ttl_ms: 9000 }")) == KV__CODE__OK) {
        assert_true(++n <= RESERVE_BYTES / KV_LEASE_COST_BYTES);
    }
    assert_int_equal(rig.reply->code, KV__CODE__NO_SPACE);
}

/* Returns how many keys of 8 KB the scripts with allow-oom add. */
static unsigned overdraw(void)
{
    for (unsigned n = 0;; n++) {
        ASK(OK,
            "script { keys: 'o%04u' text: '#!lua flags=allow-oom\n"
            "return redis.call(\"setrange\", KEYS[1], 8000, 1)' }",
            n);
        if (rig.reply->script->raised) {
            assert_memory_equal(rig.reply->script->values[0]->text.data, "OOM", 3);
            return n;
        }
    }
}

static void the_reserve_and_the_overdraft_are_apart(void **state)
{
    unsigned n_overdrawn[2], n_protected[2];

    for (unsigned order = 0; order < 2; order++) {
        rig.rig.checks = false;
        set("data-limit", 16 * LIMIT_BYTES);
        protect("app/");
        assert_true(overfill("k") > 0);
        if (order == 0) {
            n_protected[order] = overfill("app/");
        }
        n_overdrawn[order] = overdraw();
        if (order == 1) {
            n_protected[order] = overfill("app/");
        }
        tear_down(state);
        set_up(state);
    }
    assert_true(n_overdrawn[0] > 400 && n_protected[0] > 200);
    assert_in_range(n_overdrawn[0], n_overdrawn[1] - 1, n_overdrawn[1] + 1);
    assert_in_range(n_protected[0], n_protected[1] - 1, n_protected[1] + 1);
}

/* The elements of a large collection are records of their own, but count only with their key. */
static void protected_collections_count_as_the_limit_does(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 400; i++) {
        ASK(OK, "set_add { key: 's%u' members: '%0100u' }", i % 2, i);
        if (i == 300) {
            protect("s1");
            protect("");
        }
    }
    assert_true(kv_store_peek(&MACHINE->store, kv_slice_str("s0"))->is_large);
    ASK(OK, "delete { keys: 's0' }");
    machine_rig_reload(&rig.rig);
    ASK(OK, "protect { prefix: '' remove: 1 }");
    assert_int_equal(MACHINE->store.cache.protected_bytes, kv_machine_live_bytes(MACHINE));
    ASK(OK, "protect { prefix: 's1' remove: 1 }");
    assert_int_equal(MACHINE->store.cache.protected_bytes, 0);
}

static void version_12_has_no_reserve(void **state)
{
    (void)state;
    rig.rig.version = 12;
    set("data-limit", LIMIT_BYTES);
    protect("app/");
    (void)fill();
    assert_int_equal(overfill("app/00"), 0);
}

/* Otherwise the leader would propose empty entries for ever. */
static void a_protected_cache_is_full_and_not_due(void **state)
{
    (void)state;
    set("data-limit", LIMIT_BYTES);
    set("maxmemory-policy", KV_EVICTION_ALLKEYS_LRU);
    ASK(OK, "config_set { name: 'cache-prefix' text: 'k' }");
    put_keys("r", 80, "by_redis: 1");
    protect("r");
    protect("k0");
    assert_true(overfill("k") > 0);
    assert_true(kv_machine_used_bytes(MACHINE) <= LIMIT_BYTES + RESERVE_BYTES);
    assert_int_equal(MACHINE->store.cache.evictions, 0);
    assert_false(kv_machine_must_evict(MACHINE));
    ASK(OK, "protect { prefix: 'r' remove: 1 }");
    assert_in_range(count("r"), 1, 79);
}

static void a_flush_skips_protected_keys_without_work(void **state)
{
    (void)state;
    put_keys("a", 10, "");
    put_keys("p", 300, "");
    put_keys("z", 10, "");
    protect("p");
    set("work-limit", 100);
    ASK(OK, "delete { ranges { special: 3 } limit: 15 } by_redis: 1");
    assert_int_equal(rig.reply->delete_->deleted, 15);
    ASK(OK, "delete { ranges { special: 3 } limit: 15 } by_redis: 1");
    assert_int_equal(rig.reply->delete_->deleted, 5);
    protect("");
    put_keys("a", 1, "");
    ASK(OK, "delete { ranges { special: 3 } } by_redis: 1");
    assert_int_equal(rig.reply->delete_->deleted, 0);
}

/* ---------------------------------------------------------------- at random */

static const char *const prefixes[] = {"c", "c/", "c/1", "c/12", "c/2", "r/", "r/1", "r/3"};
enum { N_PREFIXES = sizeof prefixes / sizeof prefixes[0], N_KEYS = 80 };

static unsigned draw(unsigned below)
{
    return (unsigned)machine_rig_random(&rig.rig, below);
}

static void name_key(unsigned i, char key[16])
{
    snprintf(key, 16, "%s/%u", i % 2 ? "c" : "r", i / 2);
}

static Kv__Request *random_messages(void)
{
    const unsigned a = draw(8), b = draw(8);

    /* A failed operation takes back the messages of its script, or of all operations. */
    return request_of("txn { each_alone: %u "
                      "then { publish { topic: 't%u' payload: '%0*u' transient: %u } } "
                      "then { txn { then { publish { topic: 't%u' transient: %u } } "
                      "then { put { key: 'absent' if_present: %u } } "
                      "then { delete { keys: 'absent' } } } } }",
                      draw(2),
                      a,
                      (int)draw(400),
                      0,
                      draw(8) > 0,
                      draw(2) ? a : b,
                      draw(8) > 0,
                      draw(3) == 0);
}

static Kv__Request *random_write(bool *listed)
{
    const unsigned i = draw(N_PREFIXES), kind = draw(40);
    char key[16];

    name_key(draw(N_KEYS), key);
    if (kind < 2) {
        const bool removes = listed[i] || draw(2);

        listed[i] = !removes;
        return request_of("protect { prefix: '%s' remove: %u }", prefixes[i], removes);
    }
    switch (kind) {
    case 2:
        return draw(4) ? request_of("database_swap { second: %u }", 1 + draw(2))
                       : request_of("delete { ranges { special: 3 } keep_protected: 1 }");
    case 3:
        return request_of("config_set { name: 'data-limit' value: %u }", 4000 + draw(12000));
    case 4:
        return request_of("config_set { name: 'maxmemory-policy' value: %u }", draw(8));
    case 5:
        return request_of("config_set { name: 'topic-messages' value: %u }", 1 + draw(6));
    case 6:
        return request_of("config_set { name: 'topic-limit' value: %u }", 3 + draw(14));
    default:
        return kind < 20 ? random_messages()
                         : request_of("put { key: '%s' value: '%0100u' %s } by_redis: %u",
                                      key,
                                      0,
                                      draw(2) ? "ttl_ms: 900000" : "",
                                      draw(4) > 0);
    }
}

/* Gives the mod revision of each key that the model calls protected; else 0. */
static void read_protected(const bool *listed, int64_t revisions[N_KEYS])
{
    for (unsigned k = 0; k < N_KEYS; k++) {
        const struct kv_record *record;
        bool is_protected = false;
        char key[16];

        name_key(k, key);
        for (size_t i = 0; i < N_PREFIXES; i++) {
            is_protected |= listed[i] && strncmp(key, prefixes[i], strlen(prefixes[i])) == 0;
        }
        assert_int_equal(kv_protected_has(&MACHINE->store.cache.protected, kv_slice_str(key)),
                         is_protected);
        record = kv_store_peek(&MACHINE->store, kv_slice_str(key));
        revisions[k] = is_protected && record ? record->mod_revision : 0;
    }
}

/* A twin that comes from a snapshot now and then drops and evicts the same. */
static void run_seed(uint64_t seed)
{
    bool listed[N_PREFIXES] = {false};
    struct machine_rig twin;

    open_rig(seed);
    ASK(OK, "config_set { name: 'cache-prefix' text: 'c/' }");
    set("data-limit", 8000);
    machine_rig_copy(&rig.rig, &twin);
    twin.is_still = true;
    for (unsigned step = 0; step < 800; step++) {
        int64_t before[N_KEYS], after[N_KEYS];
        const uint64_t evictions = MACHINE->store.cache.evictions;
        Kv__Request *request;
        Kv__Reply *reply;
        Kv__Request__CommandCase command;

        read_protected(listed, before);
        request = random_write(listed);
        command = request->command_case;
        reply = machine_rig_write(&twin, request);
        assert_int_equal(send_as(&rig, NOBODY, request), reply->code);
        kv__reply__free_unpacked(reply, NULL);
        assert_int_equal(kv_machine_state_hash(MACHINE), kv_machine_state_hash(twin.machine));
        read_protected(listed, after);
        for (unsigned k = 0; k < N_KEYS && command != KV__REQUEST__COMMAND_PROTECT; k++) {
            assert_true(after[k] == before[k] ||
                        (command == KV__REQUEST__COMMAND_PUT && after[k] > before[k]));
        }
        if (TOPICS.spare_bytes > 0) {
            assert_true(kv_machine_used_bytes(MACHINE) <= MACHINE->settings.data_bytes);
            assert_true(MACHINE->store.cache.evictions == evictions ||
                        TOPICS.spare_bytes <= MACHINE->settings.data_bytes / 16);
        }
        if (draw(40) == 0) {
            machine_rig_reload(&twin);
        }
    }
    machine_rig_close(&twin);
    access_rig_close(&rig);
}

static void all_nodes_yield_alike(void **state)
{
    (void)state;
    kv_test_each_seed(4, run_seed);
}

int main(void)
{
#define YIELD_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        YIELD_TEST(channels_take_no_room_from_keys),
        YIELD_TEST(channels_evict_no_key),
        YIELD_TEST(a_full_cache_keeps_the_newest_messages),
        YIELD_TEST(the_oldest_messages_go_and_history_stays),
        YIELD_TEST(channels_give_way_at_the_topic_limit),
        YIELD_TEST(messages_are_spare_only_before_those_of_other_clients),
        YIELD_TEST(an_upgrade_keeps_the_messages_that_it_finds),
        YIELD_TEST(prefixes_are_listed_and_removed_one_by_one),
        YIELD_TEST(prefixes_have_limits),
        YIELD_TEST(the_reserve_is_for_protected_keys_alone),
        YIELD_TEST(leases_may_use_the_reserve),
        YIELD_TEST(the_reserve_and_the_overdraft_are_apart),
        YIELD_TEST(protected_collections_count_as_the_limit_does),
        YIELD_TEST(version_12_has_no_reserve),
        YIELD_TEST(a_protected_cache_is_full_and_not_due),
        YIELD_TEST(a_flush_skips_protected_keys_without_work),
        cmocka_unit_test(all_nodes_yield_alike),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
