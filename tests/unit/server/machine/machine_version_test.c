/* The active version is part of the state. */
#define _GNU_SOURCE /* memmem */
#include "common/limits.h"
#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void pass(struct machine_rig *rig, uint32_t version)
{
    rig->version = version;
    machine_rig_pass_time(rig, 1);
}

static void test_it_is_the_highest_stamp(void **state)
{
    struct machine_rig rig;

    (void)state;
    machine_rig_open(&rig, 1);
    assert_int_equal(kv_machine_version(rig.machine), 1);
    pass(&rig, 0); /* a new cluster whose members have not all been heard */
    assert_false(kv_machine_has_version(rig.machine));
    pass(&rig, 1);
    assert_true(kv_machine_has_version(rig.machine));
    assert_int_equal(kv_machine_version(rig.machine), 1);
    pass(&rig, 2);
    pass(&rig, 1); /* proposed before its leader had applied the rise */
    assert_int_equal(kv_machine_version(rig.machine), 2);
    machine_rig_close(&rig);
}

static void test_a_newer_one_than_is_known_changes_nothing(void **state)
{
    struct machine_rig rig;

    (void)state;
    machine_rig_open(&rig, 1);
    pass(&rig, 1);
    assert_int_equal(
        kv_machine_begin(rig.machine, rig.log_index + 1, KV_MACHINE_VERSION + 1, 1000000),
        KV_UNSUPPORTED);
    assert_int_equal(kv_machine_version(rig.machine), 1);
    assert_int_equal(kv_machine_applied_index(rig.machine), rig.log_index);
    machine_rig_close(&rig);
}

static void test_a_snapshot_has_it(void **state)
{
    struct machine_rig rig;

    (void)state;
    machine_rig_open(&rig, 1);
    for (uint32_t version = 0; version <= KV_MACHINE_VERSION; version++) {
        pass(&rig, version);
        machine_rig_put_string(&rig, "a");
        machine_rig_reload(&rig);
        assert_int_equal(kv_machine_version(rig.machine), version ? version : 1);
    }
    machine_rig_close(&rig);
}

static uint64_t open_session(struct machine_rig *rig)
{
    Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    Kv__Request request = request_for(&open);
    Kv__Reply *reply;
    uint64_t id;

    reply = machine_rig_write(rig, &request);
    id = reply->session_open->session_id;
    kv__reply__free_unpacked(reply, NULL);
    return id;
}

/* The answer of a write that fails, in a session. */
static Kv__Reply *fail_once(struct machine_rig *rig, uint64_t session, uint64_t sequence)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__GetDel getdel = KV__GET_DEL__INIT;
    Kv__Request request = request_for(&getdel);

    stamp.session_id = session;
    stamp.sequence = sequence;
    getdel.key = machine_rig_bytes("none");
    request.session = &stamp;
    return machine_rig_write(rig, &request);
}

static bool snapshot_has(struct kv_machine *machine, const char *text)
{
    struct kv_machine_view *view;
    struct kv_buf buf;
    bool has;

    kv_buf_init(&buf, KV_MIB);
    assert_int_equal(kv_machine_view_open(machine, &view), 0);
    assert_int_equal(kv_machine_view_read(view, &buf, KV_MIB), 0);
    kv_machine_view_close(machine, view);
    has = memmem(buf.data, buf.size, text, strlen(text)) != NULL;
    kv_buf_deinit(&buf);
    return has;
}

/* Code and revision of an error are kept; its text is made again for who asks again. */
static void test_wording_is_no_state_from_2_on(void **state)
{
    (void)state;
    for (uint32_t version = 1; version <= KV_MACHINE_VERSION; version++) {
        struct machine_rig rig;
        Kv__Reply *first, *again;
        uint64_t session;

        machine_rig_open(&rig, 1);
        rig.version = version;
        session = open_session(&rig);
        first = fail_once(&rig, session, 1);
        machine_rig_put_string(&rig, "none");
        assert_int_equal(snapshot_has(rig.machine, first->message), version == 1);
        machine_rig_reload(&rig);
        again = fail_once(&rig, session, 1);
        assert_int_equal(first->code, KV__CODE__NOT_FOUND);
        assert_string_equal(first->message, "the key does not exist");
        assert_int_equal(again->code, first->code);
        assert_int_equal(again->revision, first->revision);
        assert_string_equal(
            again->message,
            version == 1 ? first->message
                         : "not found: so ended the first try of this request, at revision 1");
        kv__reply__free_unpacked(first, NULL);
        kv__reply__free_unpacked(again, NULL);
        machine_rig_close(&rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_the_highest_stamp),
        cmocka_unit_test(test_a_newer_one_than_is_known_changes_nothing),
        cmocka_unit_test(test_a_snapshot_has_it),
        cmocka_unit_test(test_wording_is_no_state_from_2_on),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
