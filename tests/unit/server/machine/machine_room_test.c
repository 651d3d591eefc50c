/* What version 12 gives back of the room and the commands of version 10, and what the setting
 * memory-room bounds. */
#include "server/machine/state/allowance.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/machine/request_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MEMBER_BYTES = 10000, TEXT_BYTES = 1000000 };

/* Takes the request. */
static Kv__Code write_request(Kv__Request *request)
{
    Kv__Reply *reply = machine_rig_write(&rig, request);
    const Kv__Code code = reply->code;

    kv__reply__free_unpacked(reply, NULL);
    kv__request__free_unpacked(request, NULL);
    return code;
}

static void begin_at(uint32_t version, uint64_t data_limit)
{
    rig.version = rig.machine->settings.version = version;
    machine_rig_set(&rig, "data-limit", data_limit);
}

/* Replaces the bytes by a comment of Lua that ends with the number. */
static void pad(ProtobufCBinaryData *bytes, size_t size, unsigned number)
{
    char *text = realloc(bytes->data, size + 1);

    assert_non_null(text);
    (void)snprintf(text, size + 1, "--%*u", (int)size - 2, number);
    *bytes = machine_rig_bytes(text);
}

/* Returns how many long members the sorted set has when the store is full. */
static unsigned fill_with_members(void)
{
    for (unsigned n = 0;; n++) {
        Kv__Request *request = request_of("zset_add { key: 'z' members { member: 'm' } }");
        Kv__Code code;

        pad(&request->zset_add->members[0]->member, MEMBER_BYTES, n);
        code = write_request(request);
        if (code != KV__CODE__OK) {
            assert_int_equal(code, KV__CODE__NO_SPACE);
            return n;
        }
    }
}

static void only_version_11_counts_members_twice(void **state)
{
    (void)state;
    begin_at(10, 101ULL * MEMBER_BYTES);
    for (; rig.version <= 12; rig.version++) {
        assert_int_equal(write_request(request_of("delete { keys: 'z' }")), KV__CODE__OK);
        assert_int_equal(fill_with_members(), rig.version == 11 ? 50 : 100);
    }
}

static void memory_room_bounds_the_whole_weight(void **state)
{
    (void)state;
    begin_at(12, 101ULL * MEMBER_BYTES);
    machine_rig_set(&rig, "memory-room", 141ULL * MEMBER_BYTES);
    assert_int_equal(rig.machine->settings.data_room_bytes, 0);
    assert_int_equal(fill_with_members(), 70);
    machine_rig_reload(&rig);
    assert_int_equal(fill_with_members(), 70);
    assert_int_equal(rig.machine->settings.data_room_bytes / MEMBER_BYTES, 70);
    assert_int_equal(write_request(request_of("delete { keys: 'z' }")), KV__CODE__OK);
    assert_int_equal(rig.machine->settings.data_room_bytes, 0);
}

static Kv__Code write_megabytes(unsigned n)
{
    return write_request(request_of("script { text: 'local s = (\"x\"):rep(1e6) "
                                    "for i = 1, %u do redis.call(\"set\", \"k\", s) end' }",
                                    n));
}

static void a_write_borrows_the_unused_room(void **state)
{
    (void)state;
    rig.checks = false;
    begin_at(11, 16 * KV_MIB);
    assert_int_equal(write_megabytes(17), KV__CODE__TOO_LARGE);
    rig.version = 12;
    machine_rig_set(&rig, "memory-room", 16 * KV_MIB);
    assert_int_equal(write_megabytes(54), KV__CODE__TOO_LARGE);
    machine_rig_set(&rig, "memory-room", 48 * KV_MIB);
    assert_int_equal(write_megabytes(67), KV__CODE__OK);
}

/* Otherwise a few such writes take more memory than a node has. */
static void large_versions_are_freed_although_many_small_ones_are_older(void **state)
{
    (void)state;
    rig.checks = false;
    rig.machine->reclaim_per_entry = KV_RECLAIM_PER_ENTRY;
    begin_at(12, 8 * KV_MIB);
    assert_int_equal(write_request(request_of("script { text: 'for i = 1, 20000 do "
                                              "redis.call(\"incr\", \"n\") end' }")),
                     KV__CODE__OK);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(write_megabytes(12), KV__CODE__OK);
        assert_false(kv_history_has_dead(&rig.machine->store.history));
    }
}

static void surplus_memory_restores_the_bounds_of_version_10(void **state)
{
    static const enum kv_allowance_part parts[] = {KV_ALLOWANCE_FLOOD_WRITE,
                                                   KV_ALLOWANCE_COMPILING,
                                                   KV_ALLOWANCE_WAITERS,
                                                   KV_ALLOWANCE_ANSWERS};
    const struct kv_machine_settings then = {.version = 10, .data_bytes = 16 * KV_MIB};
    const struct kv_machine_settings now = {
        .version = 12, .data_bytes = 16 * KV_MIB, .memory_room_bytes = 512 * KV_MIB};

    (void)state;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        assert_int_equal(kv_allowance_part(&now, parts[i]), kv_allowance_part(&then, parts[i]));
    }
}

static void loaded_scripts_get_64_mib_and_others_no_more_than_before(void **state)
{
    (void)state;
    rig.checks = false;
    begin_at(12, 100 * KV_MIB);
    for (unsigned i = 0; i < 68; i++) {
        Kv__Request *request = request_of("script_load { text: 'x' }");

        pad(&request->script_load->text, TEXT_BYTES, i);
        assert_int_equal(write_request(request), i < 67 ? KV__CODE__OK : KV__CODE__TOO_LARGE);
        if (i < 12) {
            request = request_of("script { text: 'x' }");
            pad(&request->script->text, TEXT_BYTES, 100 + i);
            assert_int_equal(write_request(request), KV__CODE__OK);
            assert_int_equal(kv_scripts_count(rig.machine->scripts, KV_SCRIPTS_SCRIPT),
                             i + 1 + (i < 8 ? i + 1 : 8));
        }
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_machine, close_machine)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_version_11_counts_members_twice),
        TEST(memory_room_bounds_the_whole_weight),
        TEST(a_write_borrows_the_unused_room),
        TEST(large_versions_are_freed_although_many_small_ones_are_older),
        TEST(surplus_memory_restores_the_bounds_of_version_10),
        TEST(loaded_scripts_get_64_mib_and_others_no_more_than_before),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
