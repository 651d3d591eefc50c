/* What records can hold and no command makes yet: flags, and names of elements of all sizes. They
 * are as they were after a snapshot, and take memory only where they are. */
#include "server/machine/state/internal.h"
#include "server/machine/types/map.h"
#include "tests/support/c/machine/machine_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct kv_record *put(const char *key, const struct kv_life *life)
{
    struct kv_store *store = &rig.machine->store;
    struct kv_record *record =
        kv_store_begin(store, kv_slice_str(key), KV_MACHINE_TYPE_STRING, 5, life);

    memcpy(record->bytes + kv_record_key_size(record), "value", 5);
    kv_store_commit(store, record);
    return record;
}

static void begin(void)
{
    rig.cluster_time_ms++;
    assert_int_equal(
        kv_machine_begin(rig.machine, ++rig.log_index, rig.version, rig.cluster_time_ms), 0);
}

static void end(void)
{
    rig.machine->store.revision++;
    kv_machine_end(rig.machine);
    kv_machine_check_invariants(rig.machine);
}

static void flags_stay_with_their_key(void **state)
{
    const struct kv_life both = {.expires_at_ms = 1000000000, .flags = 0xfedcba9876543210};
    const struct kv_life flags = {.flags = 7};
    const struct kv_record *record, *plain;

    (void)state;
    begin();
    record = put("both", &both);
    plain = put("plain", &(struct kv_life){0});
    assert_int_equal(kv_record_cost(record), kv_record_cost(plain) + 8 + 8 - 1);
    (void)put("flags", &flags);
    end();
    machine_rig_reload(&rig);
    record = kv_store_get(&rig.machine->store, kv_slice_str("both"));
    assert_int_equal(kv_record_life(record).expires_at_ms, 1000000000);
    assert_int_equal(kv_record_life(record).flags, 0xfedcba9876543210);
    assert_memory_equal(kv_record_value(record).data, "value", 5);
    record = kv_store_get(&rig.machine->store, kv_slice_str("flags"));
    assert_int_equal(kv_record_life(record).flags, 7);
    assert_int_equal(kv_record_due_ms(record), INT64_MAX);
    assert_false(kv_store_get(&rig.machine->store, kv_slice_str("plain"))->has_flags);
}

/* Some in the inline form, then all as elements. */
static void names_have_up_to_65519_bytes_or_none(void **state)
{
    static uint8_t longest[KV_ELEMENT_NAME_BYTES_MAX];
    const size_t sizes[] = {0, 1, 300, 4097, 65518, KV_ELEMENT_NAME_BYTES_MAX};
    const size_t n = sizeof sizes / sizeof sizes[0];
    struct kv_collection map;
    struct kv_refusal refusal;
    struct kv_slice value;

    (void)state;
    memset(longest, 'x', sizeof longest);
    for (size_t i = 0; i < n; i++) {
        begin();
        assert_int_equal(
            kv_collection_open(
                &rig.machine->store, kv_slice_str("hash"), KV_MACHINE_TYPE_HASH, 0, &refusal, &map),
            0);
        assert_true(kv_map_put(&map, kv_slice_of(longest, sizes[i]), kv_slice_str("v")));
        kv_collection_commit(&map);
        end();
        machine_rig_reload(&rig);
    }
    assert_int_equal(
        kv_collection_open(
            &rig.machine->store, kv_slice_str("hash"), KV_MACHINE_TYPE_HASH, 0, &refusal, &map),
        0);
    assert_true(map.is_large);
    assert_int_equal(kv_collection_count(&map), n);
    for (size_t i = 0; i < n; i++) {
        assert_true(kv_map_find(&map, kv_slice_of(longest, sizes[i]), &value));
        assert_memory_equal(value.data, "v", 1);
    }
    assert_false(kv_map_find(&map, kv_slice_of(longest, 2), &value));
}

int main(void)
{
#define RECORD_TEST(name) cmocka_unit_test_setup_teardown(name, open_machine, close_machine)
    const struct CMUnitTest tests[] = {
        RECORD_TEST(flags_stay_with_their_key),
        RECORD_TEST(names_have_up_to_65519_bytes_or_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
