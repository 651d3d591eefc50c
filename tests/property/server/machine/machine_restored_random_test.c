/* Random commands, a backup somewhere in between, and a restore: all keys are what they were at the
 * backup, nothing that the lost cluster gave later is given again, and a node that learns of the
 * restore by a snapshot has the same state as one that applied it. */
#include "common/limits.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 12, COMMANDS = 300 };

/* The most that a cluster has given to clients. */
struct given {
    int64_t revision;
    uint64_t session;
    int64_t lease;
};

static struct kv_arena arena;

static Kv__Request *open_session(void)
{
    static Kv__SessionOpen command;
    static Kv__Request request;

    kv__session_open__init(&command);
    kv__request__init(&request);
    request.command_case = KV__REQUEST__COMMAND_SESSION_OPEN;
    request.session_open = &command;
    return &request;
}

static Kv__Request *draw(struct machine_rig *rig, const struct given *given)
{
    static char key[8];
    const unsigned n = 1 + (unsigned)machine_rig_random(rig, 200);

    (void)snprintf(key, sizeof key, "k%u", (unsigned)machine_rig_random(rig, KEYS));
    switch (machine_rig_random(rig, 14)) {
    case 0:
        return call_put(&arena, key, "value");
    case 1:
        return call_put_ttl(&arena, key, "short", 1 + machine_rig_random(rig, 3000));
    case 2:
        return call_append(&arena, key, "more");
    case 3:
        return call_delete(&arena, key, false);
    case 4:
        return call_hash_set(&arena, key, 0, n, "field");
    case 5:
        return call_hash_set_ttl(&arena, key, n, 2, 1 + machine_rig_random(rig, 3000));
    case 6:
        return call_list_push(&arena, key, true, n);
    case 7:
        return call_zset_add(&arena, key, 0, n);
    case 8:
        return call_counter_add(&arena, key, 3);
    case 9:
        return call_lease_grant(&arena, 0, 1000 + machine_rig_random(rig, 5000));
    case 10:
        return call_put_lease(&arena, key, "leased", given->lease ? given->lease : 1);
    case 11:
        return call_compact(&arena, kv_machine_revision(rig->machine));
    case 12:
        return call_rename(&arena, key, "k0", false);
    default:
        return open_session();
    }
}

static void run(struct machine_rig *rig, struct given *given, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        Kv__Reply *reply = machine_rig_write(rig, draw(rig, given));

        if (reply->result_case == KV__REPLY__RESULT_SESSION_OPEN) {
            assert_true(reply->session_open->session_id > given->session);
            given->session = reply->session_open->session_id;
        }
        if (reply->result_case == KV__REPLY__RESULT_LEASE_GRANT) {
            assert_true(reply->lease_grant->lease_id > given->lease);
            given->lease = reply->lease_grant->lease_id;
        }
        assert_true(reply->revision >= given->revision);
        given->revision = reply->revision;
        kv__reply__free_unpacked(reply, NULL);
        kv_arena_reset(&arena);
        machine_rig_pass_time(rig, (int64_t)machine_rig_random(rig, 50));
    }
}

/* Of all live keys, elements and values, without sessions, leases and topics. */
static uint64_t hash_of_keys(const struct machine_rig *rig)
{
    return rig->machine->store.state_hash;
}

static void restore(struct machine_rig *rig, uint64_t now_us, uint64_t boundary)
{
    Kv__Restored command = KV__RESTORED__INIT;
    Kv__Request request = request_for(&command);

    command.now_us = now_us;
    command.boundary = rig->log_index = boundary;
    rig->is_still = true;
    machine_rig_expect(rig, &request, KV__CODE__OK);
    rig->is_still = false;
}

static void run_seed(uint64_t seed)
{
    struct machine_rig lost, new, follower;
    struct given given = {0};
    uint64_t keys_hash;

    machine_rig_open(&lost, seed);
    run(&lost, &given, (unsigned)machine_rig_random(&lost, COMMANDS));
    machine_rig_copy(&lost, &new);
    keys_hash = hash_of_keys(&new);
    run(&lost, &given, (unsigned)machine_rig_random(&lost, COMMANDS));

    /* Some lost clusters were restored ones themselves: the numbers only grow. */
    for (unsigned i = 1; i <= 3; i++) {
        restore(&new, i * 1000000000, (uint64_t)i * 100000);
        assert_int_equal(hash_of_keys(&new), keys_hash);
        assert_true(kv_machine_revision(new.machine) > given.revision);
        assert_int_equal(kv_machine_oldest_revision(new.machine), kv_machine_revision(new.machine));
        machine_rig_copy(&new, &follower);
        assert_int_equal(kv_machine_state_hash(follower.machine),
                         kv_machine_state_hash(new.machine));
        run(&new, &given, 50);
        keys_hash = hash_of_keys(&new);
        machine_rig_close(&follower);
    }
    machine_rig_close(&lost);
    machine_rig_close(&new);
}

static void nothing_is_given_twice(void **state)
{
    (void)state;
    kv_arena_init(&arena, 64 * KV_MIB);
    kv_test_each_seed(60, run_seed);
    kv_arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(nothing_is_given_twice)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
