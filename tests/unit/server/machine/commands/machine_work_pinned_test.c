/* Bulk commands skip steps, yet must count them: the work and the memory of a write decide whether
 * it fails. Each hash covers the counts, replies and states of a fixed log. It was recorded with
 * code that took each step. */
#include "tests/support/c/machine/access_rig.h"

static struct machine_rig rig;
static uint64_t hash, dice;

static void mix(uint64_t number)
{
    hash = (hash ^ hash >> 29 ^ number) * UINT64_C(0x100000001b3);
}

/* Returns the i-th number of this round. The order of the calls does not matter. */
static unsigned die(unsigned i, unsigned below)
{
    const uint64_t bits = (dice * 4096 + i) * UINT64_C(0x9e3779b97f4a7c15);

    return (unsigned)((bits ^ bits >> 31) * UINT64_C(0xbf58476d1ce4e5b9) >> 33) % below;
}

/* Returns a field n times, each with a number. */
static const char *many(const char *field, unsigned n, unsigned below)
{
    static char text[4000];
    int size = 0;

    for (unsigned i = 0; i < n; i++) {
        size += snprintf(text + size, sizeof text - size, "%s: '%u' ", field, die(10 + i, below));
    }
    return text;
}

static void note(void *arg, Kv__Reply *reply)
{
    static uint8_t bytes[1 << 16];
    const struct kv_store *store = arg;

    assert_int_not_equal(reply->code, KV__CODE__INVALID);
    for (size_t i = reply->code == KV__CODE__OK ? kv__reply__pack(reply, bytes) : 0; i > 0; i--) {
        mix(bytes[i - 1]);
    }
    mix(reply->code);
    mix(store->work);
    mix(store->passed);
    mix(store->written_bytes);
    mix(kv_held_bytes(&store->held));
    mix(store->state_hash);
}

static void expect_hash(Kv__Request *(*draw)(void), uint64_t expected)
{
    struct kv_machine *machine;

    machine_rig_open(&rig, 1);
    machine = rig.machine;
    rig.version = machine->settings.version = 12;
    rig.is_still = true;
    rig.checks = false;
    for (hash = 0, dice = 1; dice <= 2000; dice++) {
        Kv__Request *request = draw();

        machine_rig_set(&rig, "work-limit", die(8, 4) ? 100000 : 100 + die(9, 40));
        if (kv_command_writes(request)) {
            assert_int_equal(
                kv_machine_begin(machine, ++rig.log_index, rig.version, rig.cluster_time_ms), 0);
            assert_true(kv_machine_execute(machine, request, note, &machine->store));
            kv_machine_end(machine);
        } else {
            kv_machine_read(machine, request, note, &machine->store);
        }
        kv__request__free_unpacked(request, NULL);
    }
    machine_rig_close(&rig);
    assert_int_equal(hash, expected);
}

static Kv__Request *draw_bitmap(void)
{
    const unsigned key = die(1, 8), bit = die(2, die(3, 2) ? 9000 : 900000);

    switch (die(0, 9)) {
    case 0:
        return request_of("put { key: '%u' value: 'flat' }", key);
    case 1:
        return request_of("bit_combine { operation: 3 keys: '%u' store: '%u' }", die(4, 8), key);
    case 2:
    case 3:
        return request_of("bit_combine { operation: %u %s store: '%u' }",
                          (4 + die(4, 7)) % 8,
                          many("keys", die(5, 30) ? 1 + die(6, 4) : 130, 8),
                          key);
    case 4:
        return request_of("bit_count { key: '%u' first: %u last: %u in_bits: 1 }",
                          key,
                          bit,
                          bit + die(4, die(5, 2) ? 9 : 900000));
    case 5:
        return request_of(
            "bit_find { key: '%u' bit: %u first: %u last: -3 in_bits: 1 }", key, die(4, 2), bit);
    default:
        return request_of(
            "bits { key: '%u' fields { offset: %u action: 2 value: 1 } }", key, bit - bit % 3001);
    }
}

static Kv__Request *draw_hll(void)
{
    const unsigned key = die(1, 8);

    switch (die(0, 8)) {
    case 0:
        return request_of("delete { keys: '%u' }", key);
    case 1:
    case 2:
        return request_of("hll_merge { key: '%u' %s }",
                          key,
                          many("sources", 1 + die(2, 3), dice % 400 < 200 ? 8 : 40));
    case 3:
        return request_of("hll_count { %s }", many("keys", 1 + die(2, 2), 8));
    default:
        return request_of(
            "hll_add { key: '%u' %s }", key, many("elements", 1 + die(2, 150), 999999));
    }
}

static Kv__Request *draw_collection(void)
{
    const unsigned key = die(1, 6), n = 1 + die(2, 150);

    switch (die(0, 8)) {
    case 0:
        return request_of(
            "list_push { key: 'l%u' end: %u %s }", key, die(3, 2), many("elements", n, 999));
    case 1:
        return request_of(
            "list_trim { key: 'l%u' first: %u last: -%u }", key, n / 4, 1 + die(3, 40));
    case 2:
        return request_of("set_combine { combination: %u %s store: '%u' }",
                          die(3, 3),
                          many("keys", 2 + n % 2, 6),
                          key);
    case 3:
        return request_of("set_remove { key: '%u' %s }", key, many("members", n, 999));
    default:
        return request_of("set_add { key: '%u' %s }", key, many("members", n, 999));
    }
}

static void bitmaps(void **state)
{
    (void)state;
    expect_hash(draw_bitmap, UINT64_C(0x9e3581550f026c7f));
}

static void hyperloglogs(void **state)
{
    (void)state;
    expect_hash(draw_hll, UINT64_C(0xd3bafc4db16c1b28));
}

static void lists_and_sets(void **state)
{
    (void)state;
    expect_hash(draw_collection, UINT64_C(0x6156f2428e723651));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(bitmaps),
                                       cmocka_unit_test(hyperloglogs),
                                       cmocka_unit_test(lists_and_sets)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
