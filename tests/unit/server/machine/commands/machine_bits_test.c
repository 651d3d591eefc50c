/* Bitmaps, HyperLogLogs and places in the machine: bad input, limits and versions. Their answers
 * are compared with redis in tests/integration/redis/test_redis_bits.py. */
#include "common/math/geohash.h"
#include "server/machine/types/hll.h"
#include "tests/support/c/machine/access_rig.h"

#include <math.h>
#include <stdlib.h>

#define ASK(expected, ...) EXPECT(rig, NOBODY, expected, __VA_ARGS__)
/* The command takes no revision. */
#define UNCHANGED(expected, ...)                                       \
    do {                                                               \
        const int64_t before_ = kv_machine_revision(rig->rig.machine); \
        ASK(expected, __VA_ARGS__);                                    \
        assert_int_equal(rig->reply->revision, before_);               \
    } while (0)
#define SET_BIT "bits { key: 'b' fields { offset: %d action: 1 value: %d } }"

static int open_rig(void **state)
{
    static struct access_rig rig;

    machine_rig_open(&rig.rig, 1);
    rig.reply = NULL;
    *state = &rig;
    return 0;
}

static int close_rig(void **state)
{
    access_rig_close(*state);
    return 0;
}

static void wrong_requests_change_nothing(void **state)
{
    static const char *const wrong[] = {
        "bits { }",
        "bits { key: 'b' fields { action: 1 value: 1 } fields { width: 64 } }",
        "bits { key: 'b' fields { width: 65 is_signed: 1 } }",
        "bits { key: 'b' fields { action: 3 } }",
        "bits { key: 'b' fields { overflow: -1 } }",
        "bits { key: 'b' fields { offset: -1 action: 1 } }",
        "bits_get { key: 'b' fields { action: 1 } }",
        "bits_get { key: 'b' fields { offset: 4294967296 } }",
        "bit_count { key: 'b' at_revision: -1 }",
        "bit_find { }",
        "bit_combine { store: 'b' }",
        "bit_combine { keys: 'b' }",
        "bit_combine { operation: 3 keys: 'a' keys: 'b' store: 'b' }",
        "bit_combine { operation: 8 keys: 'a' store: 'b' }",
        "hll_add { elements: 'a' }",
        "hll_count { }",
        "hll_merge { key: 'h' sources: '' }",
        "geo_add { key: 'g' }",
        "geo_add { key: 'g' places { } places { longitude: 180.001 } }",
        "geo_add { key: 'g' places { latitude: nan } }",
        "geo_add { key: 'g' places { } if_absent: 1 if_present: 1 }",
        "geo_get { key: 'g' }",
        "geo_search { key: 'g' latitude: -86 }",
        "geo_search { key: 'g' radius: -1 }",
        "geo_search { key: 'g' in_box: 1 height: nan }",
        "geo_search { key: 'g' unit_m: inf }",
        "geo_search { key: 'g' order: 3 }",
        "geo_search { key: 'g' any: 1 store: 'to' }",
    };
    struct access_rig *rig = *state;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        UNCHANGED(INVALID, "%s", wrong[i]);
    }
}

static void only_a_change_makes_a_version(void **state)
{
    struct access_rig *rig = *state;

    UNCHANGED(OK, "bits { key: 'b' fields { offset: 9 } }");
    UNCHANGED(OK, "bit_combine { keys: 'b' store: 'to' }");
    UNCHANGED(OK, "geo_search { key: 'g' store: 'to' }");
    ASK(OK, SET_BIT, 9, 1);
    UNCHANGED(OK, SET_BIT, 9, 1);
    UNCHANGED(OK, SET_BIT, 15, 0);
    UNCHANGED(OK, "bits { key: 'b' fields { offset: 9 action: 2 value: 1 overflow: 2 } }");
    assert_false(rig->reply->bits->done[0]);
    ASK(OK, "hll_add { key: 'h' elements: 'a' }");
    assert_true(rig->reply->hll_add->done);
    UNCHANGED(OK, "hll_add { key: 'h' elements: 'a' }");
    assert_false(rig->reply->hll_add->done);
    UNCHANGED(OK, "hll_merge { key: 'h' sources: 'h' sources: 'none' }");
    ASK(OK, "geo_add { key: 'g' places { member: 'a' longitude: 1 } }");
    UNCHANGED(OK, "geo_add { key: 'g' places { member: 'a' longitude: 1 } }");
}

static void the_past_can_be_read(void **state)
{
    struct access_rig *rig = *state;

    ASK(OK, SET_BIT, 9, 1);
    ASK(OK, "hll_add { key: 'h' elements: 'a' elements: 'b' }");
    ASK(OK, "geo_add { key: 'g' places { member: 'a' } places { member: 'b' latitude: 1 } }");
    ASK(OK, "delete { keys: 'b' keys: 'h' keys: 'g' }");
    machine_rig_reload(&rig->rig);
    ASK(OK, "bits_get { key: 'b' fields { offset: 8 width: 3 } at_revision: 4 }");
    assert_int_equal(rig->reply->bits_get->numbers[0], 2);
    ASK(OK, "bit_count { key: 'b' last: -1 at_revision: 4 }");
    assert_int_equal(rig->reply->bit_count->count, 1);
    ASK(OK, "bit_find { key: 'b' bit: 1 last: -1 at_revision: 4 }");
    assert_int_equal(rig->reply->bit_find->value, 9);
    ASK(OK, "hll_count { keys: 'h' at_revision: 4 }");
    assert_int_equal(rig->reply->hll_count->count, 2);
    ASK(OK, "geo_get { key: 'g' members: 'x' members: 'a' members: 'b' at_revision: 4 }");
    assert_int_equal(rig->reply->geo_get->n_places, 2);
    assert_int_equal((int)rig->reply->geo_get->places[1]->distance, 111226);
    ASK(FUTURE_REVISION, "hll_count { keys: 'h' at_revision: 9 }");
}

/* Adds n places on a grid of this many degrees. */
static void add_places(struct access_rig *rig, int n, double degrees)
{
    rig->rig.checks = false;
    for (int i = 0; i < n; i++) {
        const int row = i / 32;

        ASK(OK,
            "geo_add { key: 'g' places { member: '%d' longitude: %f latitude: %f } }",
            i,
            i % 32 * degrees,
            row * degrees);
    }
    rig->rig.checks = true;
}

/* Copies the string, whether it is paged or not. */
#define FLATTEN "append { key: 'b' value: '0' front: 1 }"

static void limits_refuse_the_whole_command(void **state)
{
    struct access_rig *rig = *state;

    ASK(OK, SET_BIT, 8 * 200 * 1024, 1);
    ASK(OK, "bit_combine { operation: 3 keys: 'b' store: 'ones' }");
    ASK(OK, "copy { key: 'b' to: 'holes' }");
    ASK(OK, FLATTEN);
    ASK(OK, "hll_add { key: 'h' elements: 'a' }");
    add_places(rig, 1024, 1);
    machine_rig_set(&rig->rig, "work-limit", 100);
    UNCHANGED(TOO_LARGE, "bit_count { key: 'b' last: -1 }");
    UNCHANGED(TOO_LARGE, "bit_find { key: 'b' bit: 1 first: 1 last: -1 }");
    UNCHANGED(TOO_LARGE, "bit_combine { keys: 'b' store: 'to' }");
    UNCHANGED(TOO_LARGE, "bit_count { key: 'ones' last: -1 }");
    UNCHANGED(TOO_LARGE, "bit_find { key: 'ones' last: -1 }");
    UNCHANGED(TOO_LARGE, "bit_combine { keys: 'ones' keys: 'holes' store: 'to' }");
    ASK(OK, "bit_count { key: 'holes' last: -1 }");
    ASK(OK, "get { key: 'ones' }");
    UNCHANGED(TOO_LARGE, "geo_search { key: 'g' radius: inf store: 'to' }");
    /* A search looks only at the cells around its center. */
    ASK(OK, "geo_search { key: 'g' longitude: 9 latitude: 9 radius: 120000 }");
    assert_int_equal(rig->reply->geo_search->n_places, 5);
    ASK(OK, "geo_search { key: 'g' radius: inf limit: 3 any: 1 }");
    ASK(OK, "hll_merge { key: 'i' sources: 'h' }");
    machine_rig_set(&rig->rig, "value-limit", 1024);
    UNCHANGED(TOO_LARGE, SET_BIT, 0, 1);
    UNCHANGED(TOO_LARGE, "bits { key: 'c' fields { offset: 8191 width: 2 action: 1 } }");
    ASK(OK, "bits { key: 'c' fields { offset: 8191 action: 1 } fields { offset: 99999 } }");
}

/* The leader puts only a few such writes into an entry: history is cut at its end. */
static void the_estimate_of_a_write_has_the_string_that_it_copies(void **state)
{
    static const char *const copying[] = {
        "bits { key: 'b' fields { action: 1 } }",
        "bit_combine { keys: 'b' store: 'to' }",
        "append { key: 'b' value: 'x' }",
        "set_range { key: 'b' value: 'x' }",
    };
    struct access_rig *rig = *state;

    ASK(OK, SET_BIT, 8000000, 1);
    ASK(OK, FLATTEN);
    for (size_t i = 0; i < sizeof copying / sizeof copying[0]; i++) {
        Kv__Request *request = request_of("%s", copying[i]);

        assert_true(kv_machine_estimate(rig->rig.machine, request, 20) >=
                    KV_BATCH_ELEMENTS_MAX / 9);
        kv__request__free_unpacked(request, NULL);
    }
}

static void note_code(void *arg, Kv__Reply *reply)
{
    *(Kv__Code *)arg = reply->code;
}

/* Takes the request, and runs it within the entry that has begun. */
static Kv__Code execute(struct kv_machine *machine, Kv__Request *request)
{
    Kv__Code code = KV__CODE__INTERNAL;

    assert_true(kv_machine_execute(machine, request, note_code, &code));
    kv__request__free_unpacked(request, NULL);
    return code;
}

/* The estimate fails when the string grows within the entry. */
static void flood_an_entry(struct access_rig *rig, int flood_mib)
{
    struct kv_machine *machine = rig->rig.machine;
    int n = 0;

    machine_rig_set(&rig->rig, "data-limit", 4 * KV_MIB);
    assert_int_equal(
        kv_machine_begin(machine, ++rig->rig.log_index, rig->rig.version, rig->rig.cluster_time_ms),
        0);
    while (n < 100 && execute(machine, n ? request_of(FLATTEN) : request_of(SET_BIT, 8000000, 1)) ==
                          KV__CODE__OK) {
        n++;
    }
    assert_in_range(n, flood_mib, flood_mib + 11);
    assert_int_equal(execute(machine, request_of(FLATTEN)), KV__CODE__BUSY);
    assert_int_equal(execute(machine, request_of("put { key: 'other' }")), KV__CODE__OK);
    kv_machine_end(machine);
    ASK(OK, FLATTEN);
    assert_int_equal(rig->reply->append->length, 1000001 + n);
}

static void one_entry_cannot_fill_the_memory_with_versions(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.version = rig->rig.machine->settings.version = 10;
    flood_an_entry(rig, 64);
    rig->rig.version = KV_MACHINE_VERSION;
    ASK(OK, "delete { ranges { start: 'b' } }");
    flood_an_entry(rig, 16);
}

/* ---------------------------------------------------------------- HyperLogLogs */

static void put_string(struct access_rig *rig, const uint8_t *bytes, size_t size)
{
    Kv__Request *request = request_of("put { key: 'h' }");

    request->put->value = (ProtobufCBinaryData){size, memcpy(malloc(size), bytes, size)};
    assert_int_equal(send_as(rig, NOBODY, request), KV__CODE__OK);
}

static void expect_corrupt(struct access_rig *rig)
{
    UNCHANGED(WRONG_TYPE, "hll_add { key: 'h' elements: 'a' }");
    UNCHANGED(WRONG_TYPE, "hll_merge { key: 'h' }");
    UNCHANGED(WRONG_TYPE, "hll_merge { key: 'to' sources: 'h' }");
    UNCHANGED(WRONG_TYPE, "hll_count { keys: 'h' }");
    assert_int_equal(rig->reply->hint->hll_fault, KV__HLL_FAULT__HLL_FAULT_REGISTERS);
}

static void runs_must_cover_exactly_all_registers(void **state)
{
    enum { RUNS = KV_HLL_HEADER_BYTES, WRAPPING = 1 << 18 };
    static uint8_t bytes[RUNS + 2 * WRAPPING + 2] = {'H', 'Y', 'L', 'L', 1, [RUNS - 1] = 0x80};
    struct access_rig *rig = *state;

    /* Each run has all registers, and their sum is right again in 32 bits. */
    for (size_t at = RUNS; at < sizeof bytes; at += 2) {
        kv_put_u16(bytes + at, 0xff7f);
    }
    put_string(rig, bytes, sizeof bytes);
    expect_corrupt(rig);
    put_string(rig, bytes, RUNS + 1); /* half a run */
    expect_corrupt(rig);
    bytes[RUNS + 1] = 0xfe;
    bytes[RUNS + 2] = 0x83; /* four registers from the last on */
    put_string(rig, bytes, RUNS + 3);
    expect_corrupt(rig);
    /* The longest valid string. */
    for (size_t at = RUNS; at < KV_HLL_BYTES_MAX; at += 2) {
        kv_put_u16(bytes + at, 0x0040);
    }
    put_string(rig, bytes, KV_HLL_BYTES_MAX);
    ASK(OK, "hll_add { key: 'h' elements: 'a' elements: 'b' }");
    ASK(OK, "hll_count { keys: 'h' }");
    assert_int_equal(rig->reply->hll_count->count, 2);
    /* The highest registers have an infinite estimate. */
    bytes[4] = 0;
    memset(bytes + RUNS, 0xff, KV_HLL_DENSE_BYTES - RUNS);
    put_string(rig, bytes, KV_HLL_DENSE_BYTES);
    ASK(OK, "hll_count { keys: 'h' }");
    assert_true(rig->reply->hll_count->count == INT64_MAX);
}

/* Values above 32 come once in 2^32 elements, and have no sparse form. */
static void both_forms_keep_each_register(void **state)
{
    static struct kv_hll hll;
    struct machine_rig *random = &((struct access_rig *)*state)->rig;

    for (int round = 0; round < 200; round++) {
        uint8_t wanted[KV_HLL_REGISTERS] = {0}, kept[KV_HLL_REGISTERS] = {0};

        assert_true(kv_hll_open(&hll, (struct kv_slice){0}));
        for (int i = 0; i < 300; i++) {
            const unsigned index = (unsigned)(machine_rig_random(random, 200) - 100) % sizeof kept;
            const uint8_t value = (uint8_t)(1 + machine_rig_random(random, i == 250 ? 51 : 3));

            assert_int_equal(kv_hll_raise(&hll, index, value), value > wanted[index]);
            wanted[index] = value > wanted[index] ? value : wanted[index];
        }
        assert_true(kv_hll_unite(kept, kv_hll_finish(&hll)));
        assert_memory_equal(kept, wanted, sizeof kept);
    }
}

/* More keys than memos, and two keys of each revision. A union is never remembered. */
static void a_remembered_estimate_is_of_its_key_and_version(void **state)
{
    struct access_rig *rig = *state;

    rig->rig.checks = false;
    for (int i = 0; i < 1200; i++) {
        ASK(OK,
            "txn { then { hll_add { key: 'h%d' elements: '%d' } } then { hll_count { keys: 'h300' "
            "} } "
            "then { hll_add { key: 'h300' elements: 'a%d' elements: 'b%d' } } }",
            i % 300,
            i,
            i,
            i);
        for (int k = 0; k < 4; k++) {
            const int key = k < 2 ? i % 300 : 300;
            uint64_t count;

            ASK(OK, "hll_count { keys: 'h%d' keys: 'none' }", key);
            count = rig->reply->hll_count->count;
            ASK(OK, "hll_count { keys: 'h%d' }", key);
            assert_int_equal(rig->reply->hll_count->count, count);
        }
    }
}

/* ---------------------------------------------------------------- places */

/* Returns an angle near `around`, or now and then an edge of the map. */
static double any_angle(struct machine_rig *random, double around, double spread, double most)
{
    const double angle = around + spread * ((double)machine_rig_random(random, 2001) / 1000 - 1);

    if (machine_rig_random(random, 10) == 0) {
        return around < 0 ? -most : most;
    }
    return most == KV_GEO_LONGITUDE_MAX ? remainder(angle, 360) : fmax(-most, fmin(angle, most));
}

static struct kv_geo_point
any_point(struct machine_rig *random, struct kv_geo_point near, double by)
{
    return (struct kv_geo_point){any_angle(random, near.longitude, 4 * by, KV_GEO_LONGITUDE_MAX),
                                 any_angle(random, near.latitude, by, KV_GEO_LATITUDE_MAX)};
}

/* Also across the date line and the poles, where redis cannot be the judge. */
static void the_cells_of_a_search_hold_each_point_of_its_area_once(void **state)
{
    struct machine_rig *random = &((struct access_rig *)*state)->rig;
    unsigned n_inside = 0;

    for (int round = 0; round < 3000; round++) {
        const double size_m =
            ldexp(1 + (double)machine_rig_random(random, 99) / 99, round % 28 - 3);
        const struct kv_geo_point side = {round % 3 - 1, round % 5 - 2};
        struct kv_geo_area area = {.center = any_point(random, side, 90),
                                   .is_box = machine_rig_random(random, 2),
                                   .half_width_m = size_m,
                                   .half_height_m = size_m};
        struct kv_geo_range ranges[KV_GEO_RANGES_MAX];
        size_t n_ranges;

        area.half_height_m /= area.is_box ? 1 + (double)machine_rig_random(random, 9) : 1;
        n_ranges = kv_geo_cover(&area, ranges);
        for (int i = 0; i < 40; i++) {
            const double score = kv_geo_score(any_point(random, area.center, size_m / 1e5));
            unsigned n_holding = 0;
            double distance_m;

            if (!kv_geo_contains(&area, kv_geo_point_of(score), &distance_m)) {
                continue;
            }
            for (size_t k = 0; k < n_ranges; k++) {
                n_holding += ranges[k].from <= score && score < ranges[k].to;
            }
            assert_int_equal(n_holding, 1);
            assert_true(kv_geo_is_near(&area, kv_geo_point_of(score)));
            n_inside++;
        }
    }
    assert_true(n_inside > 10000);
}

static void any_score_is_a_position(void **state)
{
    static const char *const scores[] = {"-inf", "-1e30", "-1", "0.5", "1e19", "1e30", "inf"};
    struct access_rig *rig = *state;

    for (size_t i = 0; i < sizeof scores / sizeof scores[0]; i++) {
        const Kv__GeoPlace *place;

        ASK(OK, "zset_add { key: 'g' members { member: 'a' score: %s } }", scores[i]);
        ASK(OK, "geo_search { key: 'g' from_member: 'a' radius: 1 }");
        ASK(OK, "geo_get { key: 'g' members: 'a' }");
        place = rig->reply->geo_get->places[0];
        assert_true(kv_geo_is_valid((struct kv_geo_point){place->longitude, place->latitude}));
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        TEST(wrong_requests_change_nothing),
        TEST(only_a_change_makes_a_version),
        TEST(the_past_can_be_read),
        TEST(limits_refuse_the_whole_command),
        TEST(the_estimate_of_a_write_has_the_string_that_it_copies),
        TEST(one_entry_cannot_fill_the_memory_with_versions),
        TEST(runs_must_cover_exactly_all_registers),
        TEST(both_forms_keep_each_register),
        TEST(a_remembered_estimate_is_of_its_key_and_version),
        TEST(the_cells_of_a_search_hold_each_point_of_its_area_once),
        TEST(any_score_is_a_position),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
