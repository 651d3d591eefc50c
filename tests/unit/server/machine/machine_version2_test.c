/* What later versions of the machine do otherwise with limits, overflows and absent fields; the
 * earlier ones stay as they were. */
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/request.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void pass(struct machine_rig *rig, uint32_t version)
{
    rig->version = version;
    machine_rig_pass_time(rig, 1);
}

static void delete_all(struct machine_rig *rig, Kv__Code code)
{
    Kv__Delete delete = KV__DELETE__INIT;
    Kv__Request request = request_for(&delete);
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__KeyRange *ranges[] = {&range};

    range.special = KV__KEY_RANGE__SPECIAL__ALL;
    delete.ranges = ranges;
    delete.n_ranges = 1;
    machine_rig_expect(rig, &request, code);
}

/* As many keys as the work limit says can be deleted; in version 1 it was one less. */
static void test_deletes_as_many_keys_as_the_limit(void **state)
{
    struct machine_rig rig;
    char name[16];

    (void)state;
    machine_rig_open(&rig, 1);
    pass(&rig, 1);
    machine_rig_set(&rig, "work-limit", 100);
    for (unsigned i = 0; i < 101; i++) {
        snprintf(name, sizeof name, "%u", i);
        machine_rig_put_string(&rig, name);
        if (i == 99) {
            delete_all(&rig, KV__CODE__TOO_LARGE);
        }
    }
    pass(&rig, 2);
    delete_all(&rig, KV__CODE__TOO_LARGE);
    {
        Kv__Delete delete = KV__DELETE__INIT;
        Kv__Request request = request_for(&delete);
        ProtobufCBinaryData key = machine_rig_bytes("100");

        delete.keys = &key;
        delete.n_keys = 1;
        machine_rig_expect(&rig, &request, KV__CODE__OK);
    }
    delete_all(&rig, KV__CODE__OK);
    delete_all(&rig, KV__CODE__OK);
    machine_rig_close(&rig);
}

static void increment(struct machine_rig *rig, double by, Kv__Code code)
{
    Kv__ZSetAdd add = KV__ZSET_ADD__INIT;
    Kv__Request request = request_for(&add);
    Kv__ZSetMember member = KV__ZSET_MEMBER__INIT;
    Kv__ZSetMember *members[] = {&member};

    member.member = machine_rig_bytes("m");
    member.score = by;
    add.key = machine_rig_bytes("z");
    add.members = members;
    add.n_members = 1;
    add.increment = true;
    machine_rig_expect(rig, &request, code);
}

/* In version 1 the score became infinite without a word. */
static void test_refuses_a_score_that_overflows(void **state)
{
    struct machine_rig rig;

    (void)state;
    machine_rig_open(&rig, 1);
    pass(&rig, 2);
    increment(&rig, 1e308, KV__CODE__OK);
    increment(&rig, 1e308, KV__CODE__OVERFLOW);
    increment(&rig, -1e308, KV__CODE__OK);
    increment(&rig, (double)INFINITY, KV__CODE__OK);
    increment(&rig, 1, KV__CODE__OK);
    machine_rig_close(&rig);
    machine_rig_open(&rig, 1);
    pass(&rig, 1);
    increment(&rig, 1e308, KV__CODE__OK);
    increment(&rig, 1e308, KV__CODE__OK);
    machine_rig_close(&rig);
}

/* The size of the value that the answer has for field "a"; there is only "b". */
static size_t size_of_absent(struct machine_rig *rig, bool in_log)
{
    ProtobufCBinaryData name = machine_rig_bytes("a");
    Kv__Request operation = KV__REQUEST__INIT;
    Kv__Request touch = KV__REQUEST__INIT;
    Kv__HashGet get = KV__HASH_GET__INIT;
    Kv__Put put = KV__PUT__INIT;
    Kv__Txn txn = KV__TXN__INIT;
    Kv__Request request = request_for(&txn);
    Kv__Request *operations[] = {&operation, &touch};
    const Kv__HashGetResult *result;
    Kv__Reply *reply;
    size_t size;

    get.key = machine_rig_bytes("h");
    get.fields = &name;
    get.n_fields = 1;
    operation.command_case = KV__REQUEST__COMMAND_HASH_GET;
    operation.hash_get = &get;
    put.key = machine_rig_bytes("k");
    touch.command_case = KV__REQUEST__COMMAND_PUT;
    touch.put = &put;
    txn.then = operations;
    txn.n_then = 2;
    reply = in_log ? machine_rig_write(rig, &request) : machine_rig_read(rig, &operation);
    assert_int_equal(reply->code, KV__CODE__OK);
    result = in_log ? reply->txn->replies[0]->hash_get : reply->hash_get;
    assert_false(result->present[0]);
    size = result->values[0].len;
    kv__reply__free_unpacked(reply, NULL);
    return size;
}

static void test_an_absent_field_has_no_value(void **state)
{
    struct machine_rig rig;
    Kv__HashSet set = KV__HASH_SET__INIT;
    Kv__Request request = request_for(&set);
    Kv__HashField field = KV__HASH_FIELD__INIT;
    Kv__HashField *fields[] = {&field};

    (void)state;
    machine_rig_open(&rig, 1);
    pass(&rig, 2);
    field.name = machine_rig_bytes("b");
    field.value = machine_rig_bytes("secret");
    set.key = machine_rig_bytes("h");
    set.fields = fields;
    set.n_fields = 1;
    machine_rig_expect(&rig, &request, KV__CODE__OK);
    assert_int_equal(size_of_absent(&rig, false), 0);
    assert_int_equal(size_of_absent(&rig, true), strlen("secret"));
    pass(&rig, 3);
    assert_int_equal(size_of_absent(&rig, true), 0);
    machine_rig_close(&rig);
}

static void set(struct machine_rig *rig, const char *name, uint64_t value, Kv__Code code)
{
    Kv__ConfigSet command = KV__CONFIG_SET__INIT;
    Kv__Request request = request_for(&command);

    command.name = (char *)(uintptr_t)name;
    command.value = value;
    machine_rig_expect(rig, &request, code);
}

static size_t count_settings(struct machine_rig *rig)
{
    Kv__ConfigList command = KV__CONFIG_LIST__INIT;
    Kv__Request request = request_for(&command);
    Kv__Reply *reply;
    size_t n;

    reply = machine_rig_read(rig, &request);
    n = reply->config_list->n_entries;
    kv__reply__free_unpacked(reply, NULL);
    return n;
}

/* A member of an older release would refuse them, in the log as in a snapshot. */
static void test_new_settings_are_not_there_before(void **state)
{
    struct machine_rig rig;

    (void)state;
    machine_rig_open(&rig, 1);
    pass(&rig, 5);
    set(&rig, "voters", 3, KV__CODE__NOT_FOUND);
    set(&rig, "last-backup", 3, KV__CODE__NOT_FOUND);
    assert_int_equal(count_settings(&rig), 17);
    machine_rig_reload(&rig);
    pass(&rig, 6);
    assert_int_equal(count_settings(&rig), 19);
    assert_int_equal(kv_machine_settings_of(rig.machine)->voters, 5);
    set(&rig, "voters", 3, KV__CODE__OK);
    set(&rig, "voters", 4, KV__CODE__OUT_OF_BOUNDS);
    set(&rig, "voters", 17, KV__CODE__OUT_OF_BOUNDS);
    set(&rig, "last-backup", 1798142345, KV__CODE__OK);
    machine_rig_reload(&rig);
    assert_int_equal(kv_machine_settings_of(rig.machine)->voters, 3);
    assert_int_equal(kv_machine_settings_of(rig.machine)->last_backup_s, 1798142345);
    machine_rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_deletes_as_many_keys_as_the_limit),
        cmocka_unit_test(test_refuses_a_score_that_overflows),
        cmocka_unit_test(test_an_absent_field_has_no_value),
        cmocka_unit_test(test_new_settings_are_not_there_before),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
