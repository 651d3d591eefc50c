/* What libkv's calls on bitmaps, HyperLogLogs and places send and return. */
#include "tests/support/c/client/typed_rig.h"

static Kv__Reply reply;
static const struct kv_get_options past = {.at_revision = 4};

static void fields(void **state)
{
    const struct kv_bit_field given[] = {{.offset = 1},
                                         {9, 5, true, KV_BIT_ADD, -3, KV_BIT_SATURATE}};
    Kv__BitsResult result = KV__BITS_RESULT__INIT;
    struct kv_bit_result results[2];
    const Kv__BitField *field;

    (void)state;
    result.n_numbers = result.n_done = 2;
    result.numbers = (int64_t[]){1, -16};
    result.done = (protobuf_c_boolean[]){true, false};
    answer(&reply, KV__REPLY__RESULT_BITS, &result);
    assert_int_equal(kv_bits(NULL, text("k"), given, 2, NULL, results, &error), 0);
    assert_proto(asked->bits->key, "k");
    field = asked->bits->fields[1];
    assert_true(field->offset == 9 && field->width == 5 && field->is_signed && field->value == -3);
    assert_int_equal(field->action, KV__BIT_ACTION__BIT_ADD);
    assert_int_equal(field->overflow, KV__BIT_OVERFLOW__BIT_SATURATE);
    assert_true(results[0].done && !results[1].done && results[1].number == -16);

    answer(&reply, KV__REPLY__RESULT_BITS_GET, &result);
    assert_int_equal(kv_bits_get(NULL, text("k"), given, 1, &past, results, &error), KV_INTERNAL);
    assert_true(asked->bits_get->n_fields == 1 && asked->bits_get->at_revision == 4);
}

static void ranges_and_combinations(void **state)
{
    const struct kv_bytes keys[] = {text("a"), text("b")};
    const struct kv_bit_range range = {2, -2, true};
    Kv__CountResult count = KV__COUNT_RESULT__INIT;
    Kv__CounterResult found = KV__COUNTER_RESULT__INIT;
    uint64_t n = 0;
    int64_t offset = 0;

    (void)state;
    count.count = 3;
    answer(&reply, KV__REPLY__RESULT_BIT_COUNT, &count);
    assert_int_equal(kv_bit_count(NULL, text("k"), NULL, &past, &n, &error), 0);
    assert_true(n == 3 && asked->bit_count->last == -1 && asked->bit_count->at_revision == 4);

    found.value = -1;
    answer(&reply, KV__REPLY__RESULT_BIT_FIND, &found);
    assert_int_equal(kv_bit_find(NULL, text("k"), true, &range, NULL, &offset, &error), 0);
    assert_true(offset == -1 && asked->bit_find->bit && !asked->bit_find->past_end);
    assert_true(asked->bit_find->first == 2 && asked->bit_find->in_bits);

    answer(&reply, KV__REPLY__RESULT_BIT_COMBINE, &count);
    assert_int_equal(kv_bit_combine(NULL, KV_BIT_XOR, text("to"), keys, 2, NULL, NULL, &error), 0);
    assert_int_equal(asked->bit_combine->operation, KV__BIT_OPERATOR__BIT_XOR);
    assert_proto(asked->bit_combine->store, "to");
    assert_proto(asked->bit_combine->keys[1], "b");
}

static void hyperloglogs(void **state)
{
    const struct kv_bytes names[] = {text("a"), text("b")};
    Kv__DoneResult done = KV__DONE_RESULT__INIT;
    Kv__CountResult count = KV__COUNT_RESULT__INIT;
    bool changed = false;
    uint64_t n = 0;

    (void)state;
    done.done = true;
    answer(&reply, KV__REPLY__RESULT_HLL_ADD, &done);
    assert_int_equal(kv_hll_add(NULL, text("k"), names, 2, NULL, &changed, &error), 0);
    assert_true(changed && asked->hll_add->n_elements == 2);

    count.count = 9;
    answer(&reply, KV__REPLY__RESULT_HLL_COUNT, &count);
    assert_int_equal(kv_hll_count(NULL, names, 2, &past, &n, &error), 0);
    assert_true(n == 9 && asked->hll_count->n_keys == 2 && asked->hll_count->at_revision == 4);

    answer(&reply, KV__REPLY__RESULT_HLL_MERGE, &done);
    assert_int_equal(kv_hll_merge(NULL, text("k"), names, 2, NULL, &error), 0);
    assert_proto(asked->hll_merge->key, "k");
    assert_proto(asked->hll_merge->sources[1], "b");
}

static void places(void **state)
{
    const struct kv_place given = {text("p"), 13, 52, 0};
    const struct kv_geo_add_options only_new = {.if_absent = true};
    struct kv_geo_query query = {.center = given, .radius_m = 5, .limit = 3};
    Kv__ZSetAddResult added = KV__ZSET_ADD_RESULT__INIT;
    Kv__GeoPlace place = KV__GEO_PLACE__INIT, *list = &place;
    Kv__GeoResult result = KV__GEO_RESULT__INIT;
    struct kv_zset_add_result counts = {0};
    struct kv_places found;

    (void)state;
    added.added = 1;
    answer(&reply, KV__REPLY__RESULT_GEO_ADD, &added);
    assert_int_equal(kv_geo_add(NULL, text("k"), &given, 1, &only_new, &counts, &error), 0);
    assert_true(counts.added == 1 && asked->geo_add->if_absent);
    assert_true(asked->geo_add->places[0]->longitude == 13);

    place.latitude = 2;
    place.distance = 8;
    result.n_places = 1;
    result.places = &list;
    answer(&reply, KV__REPLY__RESULT_GEO_GET, &result);
    assert_int_equal(kv_geo_get(NULL, text("k"), &given.member, 1, &past, &found, &error), 0);
    assert_true(found.places[0].latitude == 2 && found.places[0].distance_m == 8);
    assert_true(found.revision == 7 && asked->geo_get->at_revision == 4);
    kv_places_free(&found);

    answer(&reply, KV__REPLY__RESULT_GEO_SEARCH, &result);
    assert_int_equal(kv_geo_search(NULL, text("k"), &query, NULL, &found, &error), 0);
    assert_true(asked->geo_search->latitude == 52 && asked->geo_search->radius == 5);
    assert_int_equal(asked->geo_search->order, KV__GEO_ORDER__GEO_NEAREST);
    kv_places_free(&found);
    query.from_member = true;
    prepared_status = KV_NOT_FOUND;
    assert_int_equal(kv_geo_search(NULL, text("k"), &query, NULL, &found, &error), KV_NOT_FOUND);
    assert_proto(asked->geo_search->from_member, "p");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(fields, setup, teardown),
        cmocka_unit_test_setup_teardown(ranges_and_combinations, setup, teardown),
        cmocka_unit_test_setup_teardown(hyperloglogs, setup, teardown),
        cmocka_unit_test_setup_teardown(places, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
