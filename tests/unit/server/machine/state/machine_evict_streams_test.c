/* A full store drops the oldest records of DynamoDB streams. */
#include "proto/dynamodb/stream_keys.h"
#include "server/machine/types/stream.h"
#include "tests/support/c/machine/access_rig.h"

#include <stdlib.h>

#define ASK(code, ...) EXPECT(&rig, ADMIN, code, __VA_ARGS__)
#define STEM "'d/%s/s2027-01-02T08:19:38.123"

enum { LIMIT = 64 * 1024, RECORD_BYTES = 400 };

static struct access_rig rig;
static unsigned n_records, n_values;

static const char *filler(size_t size)
{
    static char text[8 * RECORD_BYTES + 1];

    memset(text, 'x', size);
    text[size] = '\0';
    return text;
}

static const struct kv_record *key_of(const char *table, char kind)
{
    char key[100];

    (void)snprintf(key, sizeof key, "d/%s/s2027-01-02T08:19:38.123%c", table, kind);
    return kv_store_peek(&rig.rig.machine->store, kv_slice_str(key));
}

static struct kv_streams_head records_of(const char *table)
{
    return kv_streams_head_of(key_of(table, 'r'));
}

static uint64_t horizon_of(const char *table)
{
    return kv_get_u64_be(kv_record_value(key_of(table, 'm')).data + KV_DYNAMO_HEAD_HORIZON_MS_AT);
}

static void put_head(const char *table, bool is_closed)
{
    Kv__Request *request = request_of(
        "put { key: " STEM "m' value: '%s' }", table, filler(KV_DYNAMO_HEAD_NAMES_AT + 1));
    uint8_t *head = memset(request->put->value.data, 0, KV_DYNAMO_HEAD_NAMES_AT);

    kv_put_u64_be(head + KV_DYNAMO_HEAD_CLOSED_AT, is_closed);
    assert_int_equal(send_as(&rig, ADMIN, request), KV__CODE__OK);
}

static void create(const char *table)
{
    ASK(OK, "put { key: 'd/%s/d' }", table);
    put_head(table, false);
}

/* The ids of all tables ascend together. */
static void add_record(const char *table)
{
    ASK(OK,
        "stream_add { key: " STEM "r' pairs: 'MODIFY' pairs: '%s' id { ms: %u } }",
        table,
        filler(RECORD_BYTES),
        ++n_records);
}

static void fill(const char *first, const char *second)
{
    while (kv_machine_held_bytes(rig.rig.machine) < LIMIT - 4 * RECORD_BYTES) {
        add_record(first);
        add_record(second);
    }
}

static Kv__Request *put_of(size_t size)
{
    Kv__Request *request = request_of("put { key: 'k%u' }", ++n_values);

    request->put->value = (ProtobufCBinaryData){size, calloc(1, size)};
    return request;
}

static Kv__Code put_value(size_t size)
{
    return send_as(&rig, ADMIN, put_of(size));
}

static int open_rig(void **state)
{
    (void)state;
    access_rig_open(&rig, 1);
    n_records = n_values = 0;
    ASK(OK, "config_set { name: 'data-limit' value: %d }", LIMIT);
    ASK(OK, "config_set { name: 'stream-eviction' value: 1 }");
    create("aaa");
    create("bbb");
    return 0;
}

static int close_rig(void **state)
{
    (void)state;
    machine_rig_reload(&rig.rig);
    access_rig_close(&rig);
    return 0;
}

static void the_oldest_records_of_all_streams_go_first(void **state)
{
    (void)state;
    fill("aaa", "bbb");
    assert_int_equal(horizon_of("aaa") + horizon_of("bbb"), 0);
    machine_rig_reload(&rig.rig);
    for (unsigned i = 0; i < 200; i++) {
        add_record(i % 2 == 0 ? "aaa" : "bbb");
        assert_in_range(kv_machine_held_bytes(rig.rig.machine), LIMIT - 4 * RECORD_BYTES, LIMIT);
        assert_int_equal(
            labs((long)(records_of("aaa").first_id.ms - records_of("bbb").first_id.ms)), 1);
    }
    assert_in_range(horizon_of("aaa"), 190, 200);
    assert_int_equal(horizon_of("aaa") + 2, records_of("aaa").first_id.ms);
    assert_int_equal(horizon_of("bbb") + 2, records_of("bbb").first_id.ms);
}

static void a_deleted_table_goes_before_older_records(void **state)
{
    (void)state;
    create("ccc");
    for (unsigned i = 0; i < 10; i++) {
        add_record("aaa");
    }
    put_head("aaa", true); /* the table stays */
    fill("bbb", "ccc");
    put_head("bbb", true);
    put_head("ccc", true);
    ASK(OK, "delete { keys: 'd/bbb/d' }");
    ASK(OK, "delete { keys: 'd/ccc/d' }");
    ASK(OK, "put { key: 'd/ccc/d' }");
    while (put_value(RECORD_BYTES) == KV__CODE__OK) {
    }
    assert_int_equal(records_of("aaa").length, 10);
    assert_in_range(records_of("bbb").length + records_of("ccc").length, 1, 10);
}

static void streams_keep_an_eighth_and_a_refused_write_drops_nothing(void **state)
{
    const struct kv_store *store = &rig.rig.machine->store;
    uint64_t hash;

    (void)state;
    fill("aaa", "bbb");
    hash = store->state_hash;
    assert_int_equal(put_value(LIMIT / 8 * 7), KV__CODE__NO_SPACE);
    ASK(OK, "quota_set { quota { prefix: 'k' bytes: 1 } }");
    assert_int_equal(put_value(LIMIT / 2), KV__CODE__QUOTA);
    assert_int_equal(store->state_hash, hash);
    ASK(OK, "quota_set { quota { prefix: 'k' } remove: 1 }");
    assert_int_equal(put_value(LIMIT / 2), KV__CODE__OK);
    while (put_value(100) == KV__CODE__OK) {
    }
    assert_int_equal(rig.reply->code, KV__CODE__NO_SPACE);
    assert_in_range(store->table_stream_bytes, LIMIT / 8, LIMIT / 8 + 2 * RECORD_BYTES);
}

static void the_writer_needs_no_right_to_the_streams(void **state)
{
    const uint64_t user = add_user(&rig, "u", GRANT("k", "write: 1"));
    Kv__Request *request = put_of(LIMIT / 4);

    (void)state;
    fill("aaa", "bbb");
    request->by_redis = true;
    assert_int_equal(send_as(&rig, user, request), KV__CODE__OK);
    assert_true(horizon_of("aaa") > 0);
    assert_false(key_of("aaa", 'm')->by_redis || key_of("aaa", 'r')->by_redis);
}

static void what_is_no_key_gets_room_too(void **state)
{
    (void)state;
    fill("aaa", "bbb");
    for (unsigned i = 0; i < 50; i++) {
        ASK(OK, "lease_grant { ttl_ms: 100000 }");
    }
    assert_true(horizon_of("aaa") > 0);
    ASK(OK, "script_load { text: '--%s' }", filler(8 * (size_t)RECORD_BYTES));
    ASK(OK,
        "library_load { texts: '#!lua name=l\nredis.register_function(\"f\", pairs) --%s' }",
        filler(8 * (size_t)RECORD_BYTES));
}

static void the_setting_and_a_missing_head_keep_the_records(void **state)
{
    (void)state;
    fill("aaa", "bbb");
    ASK(OK, "config_set { name: 'stream-eviction' value: 0 }");
    assert_int_equal(put_value(LIMIT / 8), KV__CODE__NO_SPACE);
    ASK(OK, "config_set { name: 'stream-eviction' value: 1 }");
    ASK(OK, "put { key: " STEM "m' value: 'short' }", "aaa");
    assert_int_equal(put_value(LIMIT / 8), KV__CODE__OK);
    assert_int_equal(records_of("aaa").first_id.ms, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(the_oldest_records_of_all_streams_go_first),
        TEST(a_deleted_table_goes_before_older_records),
        TEST(streams_keep_an_eighth_and_a_refused_write_drops_nothing),
        TEST(the_writer_needs_no_right_to_the_streams),
        TEST(what_is_no_key_gets_room_too),
        TEST(the_setting_and_a_missing_head_keep_the_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
