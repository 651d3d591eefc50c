/* The first entry of a restored cluster: nothing that the lost one gave to its clients after the
 * backup is given again, and nothing that they know of it is taken for the present. */
#include "common/limits.h"
#include "server/machine/events/messages.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { JUMP = 1000000 };
static const uint64_t now_us = UINT64_C(1800000000000000);

static Kv__Request *restored(uint64_t us, uint64_t boundary)
{
    static Kv__Restored command;
    static Kv__Request request;

    kv__restored__init(&command);
    kv__request__init(&request);
    command.now_us = us;
    command.boundary = boundary;
    request.command_case = KV__REQUEST__COMMAND_RESTORED;
    request.restored = &command;
    return &request;
}

/* As the start of a restored node: the state of the backup, then an entry far behind. */
static void restore(uint64_t us)
{
    machine_rig_reload(&rig);
    rig.log_index += JUMP;
    machine_rig_expect(&rig, restored(us, rig.log_index), KV__CODE__OK);
    machine_rig_reload(&rig);
}

static uint64_t open_session(void)
{
    Kv__SessionOpen command = KV__SESSION_OPEN__INIT;
    Kv__Request request = request_for(&command);
    Kv__Reply *reply;
    uint64_t id;

    reply = machine_rig_write(&rig, &request);
    assert_int_equal(reply->code, KV__CODE__OK);
    id = reply->session_open->session_id;
    kv__reply__free_unpacked(reply, NULL);
    return id;
}

static int64_t grant(void)
{
    Kv__Reply *reply = machine_rig_write(&rig, call_lease_grant(&arena, 0, 10000));
    int64_t id;

    assert_int_equal(reply->code, KV__CODE__OK);
    id = reply->lease_grant->lease_id;
    kv__reply__free_unpacked(reply, NULL);
    return id;
}

static void write_in(uint64_t session, uint64_t sequence, Kv__Code code)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__Request *request = call_put(&arena, "stamped", "1");

    stamp.session_id = session;
    stamp.sequence = sequence;
    request->session = &stamp;
    machine_rig_expect(&rig, request, code);
}

static void revisions_begin_behind_those_of_the_lost_cluster(void **state)
{
    int64_t revision;

    (void)state;
    machine_rig_expect(&rig, call_put(&arena, "a", "1"), KV__CODE__OK);
    machine_rig_expect(&rig, call_put(&arena, "a", "2"), KV__CODE__OK);
    machine_rig_expect(&rig, call_get(&arena, "a", 2), KV__CODE__OK);
    restore(now_us);
    revision = kv_machine_revision(rig.machine);
    assert_int_equal(revision, now_us);
    machine_rig_expect(&rig, call_get(&arena, "a", 0), KV__CODE__OK);
    machine_rig_expect(&rig, call_get(&arena, "a", revision), KV__CODE__OK);
    machine_rig_expect(&rig, call_get(&arena, "a", 2), KV__CODE__COMPACTED);
    machine_rig_expect(&rig, call_get(&arena, "a", 3), KV__CODE__COMPACTED);
    machine_rig_expect(&rig, call_get(&arena, "a", revision - 1), KV__CODE__COMPACTED);
    machine_rig_expect(&rig, call_put(&arena, "a", "3"), KV__CODE__OK);
    assert_int_equal(kv_machine_revision(rig.machine), revision + 1);
    machine_rig_expect(&rig, call_get(&arena, "a", revision), KV__CODE__OK);
    /* By a clock that is behind, they do not run back. */
    restore(1);
    assert_int_equal(kv_machine_revision(rig.machine), revision + 2);
}

static void a_named_revision_does_not_lower_the_ids_of_sessions(void **state)
{
    Kv__Request *request;

    (void)state;
    for (int64_t i = 0; i < 2; i++) {
        rig.log_index += JUMP;
        request = restored(now_us, rig.log_index);
        request->restored->revision = JUMP;
        machine_rig_expect(&rig, request, KV__CODE__OK);
        machine_rig_reload(&rig);
        assert_int_equal(kv_machine_revision(rig.machine), JUMP + i);
        assert_int_equal(kv_machine_restored_revision(rig.machine), JUMP + i);
        assert_true(open_session() > now_us);
    }
    request = restored(now_us, rig.log_index);
    request->restored->revision = KV_RESTORED_US_MAX + 1;
    machine_rig_expect(&rig, request, KV__CODE__INVALID);
}

static void sessions_end_and_none_is_given_again(void **state)
{
    uint64_t before, after;

    (void)state;
    before = open_session();
    write_in(before, 1, KV__CODE__OK);
    restore(now_us);
    write_in(before, 1, KV__CODE__SESSION_EXPIRED);
    write_in(before, 2, KV__CODE__SESSION_EXPIRED);
    /* One that the lost cluster opened after the backup. */
    write_in(before + 1000, 1, KV__CODE__SESSION_EXPIRED);
    after = open_session();
    assert_true(after > now_us);
    write_in(after, 1, KV__CODE__OK);
}

static void pops_that_wait_end_with_their_sessions(void **state)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__Request *request = call_list_pop(&arena, "list", true, 1);

    (void)state;
    stamp.session_id = open_session();
    stamp.sequence = 1;
    request->session = &stamp;
    request->list_pop->block_ms = 60000;
    rig.log_index++;
    assert_int_equal(
        kv_machine_begin(rig.machine, rig.log_index, KV_MACHINE_VERSION, rig.cluster_time_ms), 0);
    assert_false(kv_machine_execute(rig.machine, request, NULL, NULL));
    kv_machine_end(rig.machine);
    assert_non_null(kv_machine_oldest_waiter(rig.machine));
    restore(now_us);
    assert_null(kv_machine_oldest_waiter(rig.machine));
    machine_rig_expect(&rig, call_list_push(&arena, "list", true, 1), KV__CODE__OK);
    machine_rig_expect(&rig, call_type(&arena, "list", 0), KV__CODE__OK);
}

static void leases_begin_again_and_none_is_given_again(void **state)
{
    int64_t kept, expired, next;

    (void)state;
    expired = grant();
    machine_rig_pass_time(&rig, 6000);
    kept = grant();
    machine_rig_expect(&rig, call_put_lease(&arena, "kept", "1", kept), KV__CODE__OK);
    machine_rig_expect(&rig, call_put_lease(&arena, "gone", "1", expired), KV__CODE__OK);
    machine_rig_pass_time(&rig, 5000);
    restore(now_us);
    machine_rig_expect(&rig, call_lease_info(&arena, expired, false), KV__CODE__NOT_FOUND);
    machine_rig_pass_time(&rig, 9000);
    machine_rig_expect(&rig, call_lease_info(&arena, kept, false), KV__CODE__OK);
    next = grant();
    assert_true(next > kept && (uint64_t)next >> 12 > JUMP);
    machine_rig_pass_time(&rig, 2000);
    machine_rig_expect(&rig, call_lease_info(&arena, kept, false), KV__CODE__NOT_FOUND);
}

static struct kv_topic_position newest_loss(const char *topic, int64_t from)
{
    const struct kv_topic_query query = {.topic = kv_slice_str(topic)};
    const struct kv_topic_position position = {from, 0};
    struct kv_topic_losses losses = {0};

    while (kv_machine_topics_losses(rig.machine, &query, position, &losses) != 0) {
    }
    return losses.newest;
}

static void publish(const char *topic)
{
    Kv__Publish command = KV__PUBLISH__INIT;
    Kv__Request request = request_for(&command);

    command.topic = machine_rig_bytes(topic);
    machine_rig_expect(&rig, &request, KV__CODE__OK);
}

static void a_subscriber_from_before_learns_of_a_gap(void **state)
{
    struct kv_machine_stats stats;

    (void)state;
    publish("news");
    assert_int_equal(newest_loss("news", 1).revision, 0);
    restore(now_us);
    kv_machine_stats(rig.machine, &stats);
    assert_int_equal(stats.topic_messages, 1);
    assert_int_equal(newest_loss("news", 2).revision, now_us - 1);
    assert_int_equal(newest_loss("others", 2).revision, now_us - 1);
    /* Those who subscribe now miss nothing. */
    publish("news");
    assert_true(newest_loss("news", (int64_t)now_us + 1).revision <= (int64_t)now_us);
}

static void it_is_the_first_entry_or_nothing(void **state)
{
    (void)state;
    machine_rig_put_string(&rig, "a");
    machine_rig_refuse(&rig, restored(now_us, rig.log_index + 1), KV__CODE__INVALID);
    machine_rig_refuse(&rig, restored(now_us, 0), KV__CODE__INVALID);
    machine_rig_refuse(&rig, restored(now_us, UINT64_MAX), KV__CODE__INVALID);
    machine_rig_refuse(&rig, restored(UINT64_MAX, rig.log_index), KV__CODE__INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            revisions_begin_behind_those_of_the_lost_cluster, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            a_named_revision_does_not_lower_the_ids_of_sessions, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            sessions_end_and_none_is_given_again, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            pops_that_wait_end_with_their_sessions, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            leases_begin_again_and_none_is_given_again, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            a_subscriber_from_before_learns_of_a_gap, open_still_machine, close_machine),
        cmocka_unit_test_setup_teardown(
            it_is_the_first_entry_or_nothing, open_still_machine, close_machine),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
