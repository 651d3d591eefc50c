/* maxmemory-policy under random writes of both origins. Two machines evict alike, though one is
 * reloaded, and no key goes that the policy does not name. */
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { KEYS = 600, STEPS = 1500, LIMIT_BYTES = 8000, TTL_MS = 1000000 };

static void run_seed(uint64_t seed)
{
    const uint64_t policy = 1 + seed % (KV_EVICTION_POLICIES - 1);
    struct machine_rig rig, other;
    bool must_stay[KEYS] = {false};
    struct kv_arena arena;
    char name[16];

    kv_arena_init(&arena, 16 * KV_MIB);
    machine_rig_open(&rig, seed);
    rig.is_still = true;
    machine_rig_set(&rig, "data-limit", LIMIT_BYTES);
    machine_rig_set(&rig, "maxmemory-policy", policy);
    machine_rig_copy(&rig, &other);
    for (unsigned i = 0; i < STEPS; i++) {
        const unsigned key = (unsigned)machine_rig_random(&rig, KEYS);
        const bool has_ttl = machine_rig_random(&rig, 5) > 0;
        Kv__Request *put;

        (void)snprintf(name, sizeof name, "%u", key);
        assert_true(!must_stay[key] || kv_store_peek(&rig.machine->store, kv_slice_str(name)));
        put = has_ttl ? call_put_ttl(&arena, name, "v", TTL_MS + key) : call_put(&arena, name, "v");
        put->by_redis = machine_rig_random(&rig, 4) > 0;
        must_stay[key] = !put->by_redis || (policy >= KV_EVICTION_VOLATILE_LRU && !has_ttl);
        machine_rig_expect(&rig, put, KV__CODE__OK);
        machine_rig_expect(&other, put, KV__CODE__OK);
        assert_int_equal(kv_machine_state_hash(rig.machine), kv_machine_state_hash(other.machine));
        if (i % 100 == 0) {
            machine_rig_reload(&other);
        }
    }
    assert_true(rig.machine->store.cache.evictions > 0);
    machine_rig_close(&rig);
    machine_rig_close(&other);
    kv_arena_deinit(&arena);
}

static void only_keys_of_the_policy_are_evicted(void **state)
{
    (void)state;
    kv_test_each_seed(KV_EVICTION_POLICIES - 1, run_seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_keys_of_the_policy_are_evicted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
