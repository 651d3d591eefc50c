/* Writes that span log entries. */
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/machine/request_text.h"

#include "common/math/min_max.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/machine/machine.h"
#include "server/machine/state/internal.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { LONG_BYTES = KV_VALUE_BYTES_MAX + 1000, PIECE_BYTES = 3 * KV_MIB };

static uint8_t value[LONG_BYTES];

/* Moves an owned request into the arena of the test. */
static Kv__Request *in_arena(Kv__Request *owned)
{
    Kv__Request *request = kv_proto_unpack_in(
        &arena, &kv__request__descriptor, kv_proto_pack_in(&arena, &owned->base));

    kv__request__free_unpacked(owned, NULL);
    return request;
}
#define REQUEST(...) in_arena(request_of(__VA_ARGS__))

static Kv__Request *step(Kv__Stage__Step which, uint64_t id)
{
    return REQUEST("stage { step: %d id: %" PRIu64 " } by_redis: 1", which, id);
}

/* Returns the id, or 0 after the refusal `code`. */
static uint64_t open_staging(const char *key, size_t size, Kv__Code code)
{
    Kv__Reply *reply = machine_rig_write(
        &rig, REQUEST("stage { size: %zu key: '%s' prefix_size: %zu }", size, key, strlen(key)));
    const uint64_t id = reply->code == KV__CODE__OK ? reply->stage->count : 0;

    assert_int_equal(reply->code, code);
    kv__reply__free_unpacked(reply, NULL);
    return id;
}

static void append(uint64_t id, struct kv_slice packed, size_t offset, Kv__Code code)
{
    Kv__Request *request = step(KV__STAGE__STEP__APPEND, id);

    request->stage->offset = offset;
    request->stage->piece =
        kv_proto_of(packed.data + offset, kv_min_size(packed.size - offset, PIECE_BYTES));
    machine_rig_expect(&rig, request, code);
}

static uint64_t stage(const Kv__Request *request)
{
    const struct kv_slice packed = kv_proto_pack_in(&arena, &request->base);
    const uint64_t id = open_staging("k", packed.size, KV__CODE__OK);

    for (size_t offset = 0; offset < packed.size; offset += PIECE_BYTES) {
        append(id, packed, offset, KV__CODE__OK);
    }
    return id;
}

static struct kv_slice packed_long_put(void)
{
    for (size_t i = 0; i < sizeof value; i++) {
        value[i] = (uint8_t)(i % 251);
    }
    machine_rig_set(&rig, "value-limit", KV_VALUE_BYTES_MAX);
    return kv_proto_pack_in(&arena, &call_put_bytes(&arena, "k", value, sizeof value)->base);
}

static void the_write_is_unseen_until_it_runs_also_in_snapshots(void **state)
{
    const struct kv_slice packed = packed_long_put();
    const int64_t revision = kv_machine_revision(rig.machine);
    const uint64_t id = open_staging("k", packed.size, KV__CODE__OK);
    Kv__Reply *reply;

    (void)state;
    for (size_t offset = 0; offset < packed.size; offset += PIECE_BYTES) {
        machine_rig_reload(&rig);
        machine_rig_refuse(&rig, step(KV__STAGE__STEP__RUN, id), KV__CODE__INVALID);
        append(id, packed, offset, KV__CODE__OK);
        append(id, packed, 0, KV__CODE__OK); /* a repetition */
    }
    machine_rig_reload(&rig);
    assert_int_equal(kv_machine_revision(rig.machine), revision);
    machine_rig_expect(&rig, step(KV__STAGE__STEP__RUN, id), KV__CODE__OK);
    machine_rig_refuse(&rig, step(KV__STAGE__STEP__RUN, id), KV__CODE__BUSY);
    assert_int_equal(kv_machine_revision(rig.machine), revision + 1);
    assert_int_equal(rig.machine->stagings.reserved_bytes, 0);

    machine_rig_reload(&rig);
    reply = machine_rig_read(&rig, call_get(&arena, "k", 0));
    assert_int_equal(reply->get->kv->value.len, sizeof value);
    assert_memory_equal(reply->get->kv->value.data, value, sizeof value);
    kv__reply__free_unpacked(reply, NULL);
}

static void a_piece_after_a_gap_is_refused(void **state)
{
    const struct kv_slice packed = packed_long_put();

    (void)state;
    append(open_staging("k", packed.size, KV__CODE__OK), packed, PIECE_BYTES, KV__CODE__INVALID);
    append(open_staging("k", 10, KV__CODE__OK), packed, 0, KV__CODE__INVALID);
}

static void the_last_entry_checks_the_condition(void **state)
{
    const uint64_t id = stage(REQUEST("put { key: 'k' value: 'v' if_absent: 1 }"));

    (void)state;
    machine_rig_put_string(&rig, "k");
    machine_rig_expect(&rig, step(KV__STAGE__STEP__RUN, id), KV__CODE__EXISTS);
    assert_int_equal(rig.machine->stagings.n, 0);
}

static void a_repeated_run_gets_the_first_answer(void **state)
{
    Kv__Reply *opened = machine_rig_write(&rig, REQUEST("session_open { }"));
    Kv__Request *run = REQUEST("stage { step: 2 } session { session_id: %" PRIu64 " sequence: 1 }",
                               opened->session_open->session_id);

    (void)state;
    run->stage->id = stage(REQUEST("counter_add { key: 'k' delta: 1 }"));
    for (int i = 0; i < 2; i++) {
        Kv__Reply *reply = machine_rig_write(&rig, run);

        assert_int_equal(reply->code, KV__CODE__OK);
        assert_int_equal(reply->counter_add->value, 1);
        kv__reply__free_unpacked(reply, NULL);
    }
    kv__reply__free_unpacked(opened, NULL);
}

static void an_entry_discards_a_staging_without_progress(void **state)
{
    const uint64_t id = stage(REQUEST("put { key: 'k' }"));

    (void)state;
    assert_int_equal(kv_machine_next_due_ms(rig.machine), rig.cluster_time_ms + KV_STAGING_IDLE_MS);
    machine_rig_pass_time(&rig, KV_STAGING_IDLE_MS - 1);
    assert_int_equal(rig.machine->stagings.n, 1);
    machine_rig_pass_time(&rig, 1);
    assert_int_equal(rig.machine->stagings.n, 0);
    machine_rig_refuse(&rig, step(KV__STAGE__STEP__RUN, id), KV__CODE__BUSY);
}

static void stagings_count_against_the_data_limit_and_quotas(void **state)
{
    uint64_t id;

    (void)state;
    machine_rig_set(&rig, "data-limit", 64 * KV_MIB);
    machine_rig_expect(
        &rig, REQUEST("quota_set { quota { prefix: 'q' bytes: 3000000 } }"), KV__CODE__OK);
    id = open_staging("q1", 2000000, KV__CODE__OK);
    (void)open_staging("q2", 2000000, KV__CODE__QUOTA);
    machine_rig_expect(&rig, step(KV__STAGE__STEP__DISCARD, id), KV__CODE__OK);
    (void)open_staging("q2", 2000000, KV__CODE__OK);

    (void)open_staging("k", 26 * KV_MIB, KV__CODE__OK);
    (void)open_staging("k", KV_MIB, KV__CODE__NO_SPACE);
    machine_rig_set(&rig, "value-limit", KV_VALUE_BYTES_MAX);
    machine_rig_refuse(
        &rig, call_put_bytes(&arena, "other", value, 2 * KV_MIB), KV__CODE__NO_SPACE);
}

static void a_quota_does_not_count_the_key_that_a_staging_replaces(void **state)
{
    const struct kv_quotas *quotas = &rig.machine->store.quotas;

    (void)state;
    machine_rig_set(&rig, "value-limit", KV_VALUE_BYTES_MAX);
    machine_rig_expect(
        &rig, REQUEST("quota_set { quota { prefix: 'q' bytes: 3000000 } }"), KV__CODE__OK);
    machine_rig_expect(&rig, call_put_bytes(&arena, "q1", value, 2000000), KV__CODE__OK);
    (void)open_staging("q2", 2000000, KV__CODE__QUOTA);
    (void)open_staging("q1", 3000001, KV__CODE__QUOTA);
    (void)open_staging("q1", 2000000, KV__CODE__OK);
    (void)open_staging("q1", 2000000, KV__CODE__QUOTA);
    assert_int_equal(kv_quotas_find(quotas, kv_slice_str("q"))->refused, 3);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_still_machine, close_machine)
    const struct CMUnitTest tests[] = {
        TEST(the_write_is_unseen_until_it_runs_also_in_snapshots),
        TEST(a_piece_after_a_gap_is_refused),
        TEST(the_last_entry_checks_the_condition),
        TEST(a_repeated_run_gets_the_first_answer),
        TEST(an_entry_discards_a_staging_without_progress),
        TEST(stagings_count_against_the_data_limit_and_quotas),
        TEST(a_quota_does_not_count_the_key_that_a_staging_replaces),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
