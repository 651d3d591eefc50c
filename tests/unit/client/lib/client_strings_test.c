/* libkv's calls on strings, keys and ranges: what they ask, and what they make of the answer. */
#include "tests/support/c/client/typed_rig.h"

static const struct kv_get_options past = {.at_revision = 6};

static void test_lengths(void **state)
{
    Kv__AppendResult result = KV__APPEND_RESULT__INIT;
    Kv__StrLenResult length = KV__STR_LEN_RESULT__INIT;
    uint64_t got = 0;
    Kv__Reply reply;

    (void)state;
    result.length = 5;
    answer(&reply, KV__REPLY__RESULT_APPEND, &result);
    assert_int_equal(kv_append(NULL, text("k"), text("v"), NULL, &got, &error), 0);
    assert_int_equal(got, 5);
    assert_proto(asked->append->key, "k");
    assert_proto(asked->append->value, "v");
    result.length = 9;
    answer(&reply, KV__REPLY__RESULT_SET_RANGE, &result);
    assert_int_equal(kv_set_range(NULL, text("k"), 7, text("v"), NULL, &got, &error), 0);
    assert_int_equal(got, 9);
    assert_int_equal(asked->set_range->offset, 7);
    assert_proto(asked->set_range->value, "v");
    length.length = 3;
    answer(&reply, KV__REPLY__RESULT_STRLEN, &length);
    assert_int_equal(kv_strlen(NULL, text("k"), &past, &got, &error), 0);
    assert_int_equal(got, 3);
    assert_proto(asked->strlen->key, "k");
    assert_int_equal(asked->strlen->at_revision, 6);
}

static void test_values(void **state)
{
    Kv__KeyValue was = KV__KEY_VALUE__INIT;
    Kv__GetResult result = KV__GET_RESULT__INIT;
    Kv__GetRangeResult part = KV__GET_RANGE_RESULT__INIT;
    struct kv_pair pair;
    Kv__Reply reply;

    (void)state;
    was.value = (ProtobufCBinaryData){3, (uint8_t *)"old"};
    was.version = 2;
    result.kv = &was;
    answer(&reply, KV__REPLY__RESULT_GETSET, &result);
    assert_int_equal(kv_getset(NULL, text("k"), text("v"), NULL, &pair, &error), 0);
    assert_proto(asked->getset->value, "v");
    assert_text(pair.value, "old");
    assert_int_equal(pair.version, 2);
    kv_pair_free(&pair);
    answer(&reply, KV__REPLY__RESULT_GETDEL, &result);
    assert_int_equal(kv_getdel(NULL, text("k"), NULL, &pair, &error), 0);
    assert_proto(asked->getdel->key, "k");
    assert_text(pair.value, "old");
    kv_pair_free(&pair);
    part.value = (ProtobufCBinaryData){2, (uint8_t *)"ld"};
    answer(&reply, KV__REPLY__RESULT_GET_RANGE, &part);
    assert_int_equal(kv_get_range(NULL, text("k"), 1, -1, &past, &pair, &error), 0);
    assert_int_equal(asked->get_range->first, 1);
    assert_int_equal(asked->get_range->last, -1);
    assert_int_equal(asked->get_range->at_revision, 6);
    assert_text(pair.value, "ld");
    kv_pair_free(&pair);
}

static void test_keys(void **state)
{
    const struct kv_bytes keys[] = {text("a"), text("b")};
    protobuf_c_boolean there[] = {true, false};
    Kv__DeleteResult deleted = KV__DELETE_RESULT__INIT;
    Kv__ExistsResult result = KV__EXISTS_RESULT__INIT;
    bool present[2] = {false, true};
    uint64_t count = 0;
    Kv__Reply reply;

    (void)state;
    deleted.deleted = 2;
    answer(&reply, KV__REPLY__RESULT_DELETE, &deleted);
    assert_int_equal(kv_delete(NULL, keys, 2, NULL, &count, &error), 0);
    assert_int_equal(count, 2);
    assert_int_equal(asked->delete_->n_keys, 2);
    assert_proto(asked->delete_->keys[1], "b");
    result.n_present = 2;
    result.present = there;
    result.count = 1;
    answer(&reply, KV__REPLY__RESULT_EXISTS, &result);
    assert_int_equal(kv_exists(NULL, keys, 2, &past, present, &count, &error), 0);
    assert_true(count == 1 && present[0] && !present[1]);
    assert_proto(asked->exists->keys[0], "a");
    assert_int_equal(asked->exists->at_revision, 6);
}

static void test_ranges(void **state)
{
    const struct kv_range_spec spec = {.kind = KV_RANGE_PREFIX, .start = text("p/")};
    const struct kv_range_options options = {
        .limit = 1, .descending = true, .with_total = true, .order = KV_ORDER_MOD};
    Kv__KeyValue found = KV__KEY_VALUE__INIT;
    Kv__KeyValue *list = &found;
    Kv__CountResult result = KV__COUNT_RESULT__INIT;
    Kv__RangeResult page = KV__RANGE_RESULT__INIT;
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    uint64_t count = 0;
    Kv__Reply reply;

    (void)state;
    result.count = 4;
    answer(&reply, KV__REPLY__RESULT_COUNT, &result);
    assert_int_equal(kv_count(NULL, &spec, NULL, &count, &error), 0);
    assert_int_equal(count, 4);
    assert_proto(asked->count->range->start, "p/");
    assert_int_equal(asked->count->range->special, KV__KEY_RANGE__SPECIAL__PREFIX);
    found.key = (ProtobufCBinaryData){3, (uint8_t *)"p/1"};
    page.n_kvs = 1;
    page.kvs = &list;
    page.revision = 8;
    page.total = 4;
    answer(&reply, KV__REPLY__RESULT_RANGE, &page);
    assert_int_equal(kv_range(NULL, &spec, &options, &iterator, &error), 0);
    assert_int_equal(kv_range_next(iterator, &pair, &error), 1);
    assert_text(pair.key, "p/1");
    assert_true(asked->range->descending && asked->range->with_total);
    assert_int_equal(asked->range->order_by, KV__RANGE_ORDER__ORDER_MOD);
    assert_int_equal(kv_range_total(iterator), 4);
    assert_int_equal(asked->range->limit, 1);
    assert_int_equal(kv_range_revision(iterator), 8);
    assert_int_equal(kv_range_next(iterator, &pair, &error), 0);
    kv_range_close(iterator);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_lengths, setup, teardown),
        cmocka_unit_test_setup_teardown(test_values, setup, teardown),
        cmocka_unit_test_setup_teardown(test_keys, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ranges, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
