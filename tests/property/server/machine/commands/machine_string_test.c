/* Random edits of strings on two machines. The model runs version 10, in which every string is
 * flat. The other one pages or shares them, and must give the same replies and events, byte by
 * byte: now, at past revisions, after undone transactions, and after a snapshot. */
#include "common/assert.h"
#include "server/machine/events/events.h"
#include "server/machine/state/internal.h"
#include "server/machine/types/string.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { STEPS = 600, PAGES = 14, LARGE_BYTES = 50000 };

static struct machine_rig rig, model;
static struct kv_arena arena;
static bool shares; /* the running test is about shared strings */

/* Declares a message in the arena. */
#define NEW(Type, type, name)                  \
    Kv__##Type *(name) = take(sizeof *(name)); \
    kv__##type##__init(name)

static void *take(size_t size)
{
    void *memory = kv_arena_alloc(&arena, size);

    KV_ASSERT(memory);
    return memory;
}

static Kv__Request *request_of(void *command)
{
    Kv__Request *request = take(sizeof *request);

    *request = request_for(command);
    return request;
}

static uint64_t pick(uint64_t below)
{
    return machine_rig_random(&rig, below);
}

static const char *any_key(void)
{
    static const char *const keys[] = {"ka", "kb", "kc"};

    return keys[pick(3)];
}

/* Mostly near the border of two pages. */
static uint64_t any_offset(void)
{
    return pick(4) ? (1 + pick(PAGES)) * KV_PAGE_BYTES - 4 + pick(8) : pick(PAGES * KV_PAGE_BYTES);
}

static int64_t any_position(bool in_bits)
{
    const int64_t position = (int64_t)(in_bits ? 8 * any_offset() + pick(8) : any_offset());

    return pick(4) == 0 ? -(int64_t)pick(2) : pick(4) == 0 ? -position : position;
}

/* Zeros make holes, and ones let a search for a zero pass pages. */
static ProtobufCBinaryData any_bytes_of(size_t size)
{
    const uint64_t kind = pick(3);
    uint8_t *bytes = take(size);

    for (size_t i = 0; i < size; i++) {
        bytes[i] = kind == 0 ? 0 : kind == 1 ? 0xff : (uint8_t)pick(256);
    }
    return (ProtobufCBinaryData){size, bytes};
}

static ProtobufCBinaryData any_bytes(void)
{
    return any_bytes_of(pick(2) ? pick(10) : any_offset() / (1 + pick(3)));
}

static Kv__BitField **any_fields(size_t n, bool writes)
{
    Kv__BitField **fields = take(n * sizeof(Kv__BitField *));

    for (size_t i = 0; i < n; i++) {
        NEW(BitField, bit_field, field);
        field->action = writes ? (Kv__BitAction)pick(3) : KV__BIT_ACTION__BIT_GET;
        field->offset = 8 * any_offset() + pick(8);
        field->width = (uint32_t)pick(65);
        field->is_signed = true;
        field->value = (int64_t)pick(3) - 1;
        fields[i] = field;
    }
    return fields;
}

static Kv__Request *any_combination(const char *key)
{
    NEW(BitCombine, bit_combine, combine);
    combine->operation = (Kv__BitOperator)pick(KV__BIT_OPERATOR__BIT_NOT + 1);
    combine->store = machine_rig_bytes(key);
    combine->n_keys = combine->operation == KV__BIT_OPERATOR__BIT_NOT ? 1 : 1 + pick(3);
    combine->keys = take(combine->n_keys * sizeof *combine->keys);
    for (size_t i = 0; i < combine->n_keys; i++) {
        combine->keys[i] = machine_rig_bytes(any_key());
    }
    return request_of(combine);
}

static Kv__Request *any_edit(const char *key)
{
    NEW(Bits, bits, bits);
    NEW(Append, append, append);
    NEW(SetRange, set_range, set);
    void *const commands[] = {bits, bits, append, set, set};

    bits->key = append->key = set->key = machine_rig_bytes(key);
    bits->n_fields = 1 + pick(4);
    bits->fields = any_fields(bits->n_fields, true);
    append->value = set->value = any_bytes();
    append->front = pick(4) == 0;
    set->offset = any_offset();
    return request_of(commands[pick(5)]);
}

/* Returns what the key holds, often with a small difference. */
static ProtobufCBinaryData near_value(const char *key)
{
    const struct kv_record *record = kv_store_peek(&model.machine->store, kv_slice_str(key));
    const struct kv_slice value = record ? kv_record_value(record) : kv_slice_str("");
    uint8_t *bytes = take(value.size + 1);

    memcpy(bytes, value.data, value.size);
    bytes[value.size] = 0;
    bytes[pick(value.size + 1)] ^= pick(3) == 0;
    return (ProtobufCBinaryData){value.size + (pick(4) == 0), bytes};
}

static Kv__Request *any_write(void)
{
    const char *key = any_key();
    Kv__Request *request;

    switch (pick(24)) {
    case 0:
        request = call_put(&arena, key, "");
        request->put->value = any_bytes();
        request->put->return_previous = true;
        request->put->condition_case = KV__PUT__CONDITION_IF_VALUE;
        request->put->if_value = near_value(key);
        return request;
    case 1:
        return pick(2) ? call_getdel(&arena, key) : call_getset(&arena, key, "1");
    case 2:
        return call_delete(&arena, key, true);
    case 3:
        return call_rename(&arena, key, any_key(), false);
    case 4:
        return call_copy(&arena, key, any_key(), false);
    case 5:
        request = call_expire(&arena, key, 1000 + pick(1000));
        request->expire->return_value = true;
        return request;
    case 6:
        return call_counter_add(&arena, key, 1);
    case 7:
    case 8:
        return any_combination(key);
    default:
        return any_edit(key);
    }
}

/* Returns a write of a client of Redis that mostly leaves a large value as it is. */
static Kv__Request *any_sharing_write(void)
{
    const char *key = any_key();
    Kv__Request *request = call_put(&arena, key, "");

    switch (pick(8)) {
    case 0:
    case 1:
        request->put->value = any_bytes_of(KV_COPIED_STRING_BYTES_MAX + pick(3) * pick(2000));
        return request;
    case 2:
        request->put->keep_value = request->put->return_previous = true;
        request->put->flags = pick(3);
        return request;
    case 3:
        return call_rename(&arena, key, any_key(), false);
    case 4:
        return call_copy(&arena, key, any_key(), false);
    case 5:
        return call_persist(&arena, key);
    default:
        request = call_expire(&arena, key, 1000 + pick(1000));
        request->expire->return_value = true;
        return request;
    }
}

static Kv__Request *any_operation(void)
{
    return shares && pick(4) ? any_sharing_write() : any_write();
}

static int64_t any_revision(void)
{
    const struct kv_store *store = &rig.machine->store;

    return store->revision -
           (int64_t)pick((uint64_t)(store->revision - store->history.oldest_revision) + 1);
}

static Kv__Request *any_read(void)
{
    const char *key = any_key();
    const int64_t revision = pick(2) ? 0 : any_revision();
    Kv__Range *range = call_range(&arena, "k", revision)->range;
    NEW(GetRange, get_range, part);
    NEW(BitsGet, bits_get, bits);
    NEW(BitCount, bit_count, count);
    NEW(BitFind, bit_find, find);
    void *const commands[] = {range,
                              part,
                              bits,
                              count,
                              find,
                              call_get(&arena, key, revision)->get,
                              call_key_history(&arena, key, any_revision(), 0)->key_history};

    part->key = bits->key = count->key = find->key = machine_rig_bytes(key);
    part->at_revision = bits->at_revision = count->at_revision = find->at_revision = revision;
    count->in_bits = find->in_bits = pick(2) == 0;
    part->first = count->first = find->first = any_position(find->in_bits);
    part->last = count->last = find->last = any_position(find->in_bits);
    find->bit = pick(2) == 0;
    find->past_end = pick(2) == 0;
    bits->n_fields = 4;
    bits->fields = any_fields(bits->n_fields, false);
    range->order_by = pick(2) ? KV__RANGE_ORDER__ORDER_KEY : KV__RANGE_ORDER__ORDER_VALUE;
    return request_of(commands[pick(sizeof commands / sizeof commands[0])]);
}

static Kv__Request *any_txn(void)
{
    const char *key = any_key();
    Kv__Compare *compare = call_compare(&arena, key, (Kv__Comparison)pick(6));
    Kv__Request *txn = call_if(&arena, call_txn(&arena), compare);

    compare->operand_case = KV__COMPARE__OPERAND_VALUE;
    compare->value = near_value(key);
    txn->txn->each_alone = pick(2) == 0;
    for (uint64_t n = 1 + pick(4); n > 0; n--) {
        call_then(&arena, call_then(&arena, txn, any_operation()), any_read());
    }
    return pick(2) ? txn : call_then(&arena, txn, call_get(&arena, "absent", 0));
}

static struct kv_slice pack_and_free(Kv__Reply *reply)
{
    uint8_t *bytes = take(kv__reply__get_packed_size(reply));
    const size_t size = kv__reply__pack(reply, bytes);

    kv__reply__free_unpacked(reply, NULL);
    return kv_slice_of(bytes, size);
}

static void ask_both(Kv__Reply *(*ask)(struct machine_rig *, Kv__Request *), Kv__Request *request)
{
    if (!kv_slice_equal(pack_and_free(ask(&rig, request)), pack_and_free(ask(&model, request)))) {
        fail_msg("the replies to command %d differ", (int)request->command_case);
    }
}

static void compare_events(void)
{
    const struct kv_event_query all = {
        .kinds = UINT8_MAX, .types = UINT16_MAX, .with_previous = true};
    struct kv_machine *const machines[] = {rig.machine, model.machine};
    struct kv_buf events[2];

    for (size_t i = 0; i < 2; i++) {
        struct kv_event_position position = {.revision =
                                                 kv_machine_oldest_start_revision(machines[i])};
        struct kv_event_piece piece = {.max_bytes = SIZE_MAX,
                                       .max_records = UINT64_MAX,
                                       .to_revision = kv_machine_revision(machines[i])};

        kv_buf_init(&events[i], 1024 * KV_MIB);
        kv_machine_read_events(machines[i], &all, &position, &piece, &events[i]);
    }
    assert_true(kv_slice_equal(kv_buf_slice(&events[0]), kv_buf_slice(&events[1])));
    kv_buf_deinit(&events[0]);
    kv_buf_deinit(&events[1]);
}

static Kv__Request *any_request(void)
{
    Kv__Request *request = pick(4) ? any_operation() : any_txn();

    request->by_redis = shares && pick(8) > 0;
    return request;
}

static void run(uint64_t seed)
{
    unsigned n_paged = 0, n_shared = 0;

    machine_rig_open(&rig, seed);
    machine_rig_open(&model, seed);
    model.version = 10;
    rig.is_still = model.is_still = true;
    for (unsigned step = 0; step < STEPS; step++) {
        const struct kv_record *record;

        kv_arena_init(&arena, 1024 * KV_MIB);
        ask_both(machine_rig_write, any_request());
        ask_both(machine_rig_read, any_read());
        ask_both(machine_rig_read, any_read());
        if (pick(30) == 0) {
            compare_events();
            ask_both(machine_rig_write, call_compact(&arena, any_revision()));
        } else if (pick(30) == 0) {
            machine_rig_reload(&rig);
        }
        record = kv_store_peek(&rig.machine->store, kv_slice_str("ka"));
        n_paged += kv_record_is_paged(record);
        n_shared += kv_record_is_shared(record);
        kv_arena_deinit(&arena);
    }
    assert_true(shares ? n_shared > STEPS / 100 : n_paged > STEPS / 4 && n_shared == 0);
    assert_int_equal(model.machine->store.last_collection_id, 0);
    machine_rig_close(&rig);
    machine_rig_close(&model);
}

static void test_paged_strings_answer_as_flat_ones(void **state)
{
    (void)state;
    shares = false;
    kv_test_each_seed(10, run);
}

static void test_shared_strings_answer_as_flat_ones(void **state)
{
    (void)state;
    shares = true;
    kv_test_each_seed(10, run);
}

/* Returns the history that ten rounds of commands make, none of which changes the value. */
static uint64_t history_of_rounds(uint32_t version, bool by_redis)
{
    Kv__Request *put = call_put(&arena, "a", ""), *keep = call_put(&arena, "a", "");
    ProtobufCBinaryData key = machine_rig_bytes("a");
    NEW(Touch, touch, touch);
    Kv__Request *const round[] = {call_expire(&arena, "a", 1000),
                                  call_persist(&arena, "a"),
                                  keep,
                                  request_of(touch),
                                  call_rename(&arena, "a", "b", false),
                                  call_rename(&arena, "b", "a", false)};
    enum { N = sizeof round / sizeof round[0] };
    uint64_t counted, bytes;

    machine_rig_open(&rig, 1);
    rig.version = version;
    rig.is_still = true;
    put->put->value = any_bytes_of(LARGE_BYTES);
    put->by_redis = by_redis;
    keep->put->keep_value = true;
    touch->n_keys = 1;
    touch->keys = &key;
    machine_rig_expect(&rig, put, KV__CODE__OK);
    counted = kv_machine_live_bytes(rig.machine);
    for (size_t i = 0; i < 10 * N; i++) {
        round[i % N]->by_redis = by_redis;
        machine_rig_expect(&rig, round[i % N], KV__CODE__OK);
    }
    /* A full store must not refuse these commands. */
    assert_int_equal(kv_machine_live_bytes(rig.machine), counted);
    bytes = rig.machine->store.history.bytes;
    machine_rig_close(&rig);
    return bytes;
}

static void test_versions_share_a_value_that_did_not_change(void **state)
{
    (void)state;
    kv_arena_init(&arena, KV_MIB);
    assert_in_range(history_of_rounds(KV_SHARED_STRINGS_VERSION, true), 1, 2 * LARGE_BYTES);
    assert_true(history_of_rounds(KV_SHARED_STRINGS_VERSION - 1, true) > 60 * LARGE_BYTES);
    assert_true(history_of_rounds(KV_SHARED_STRINGS_VERSION, false) > 60 * LARGE_BYTES);
    kv_arena_deinit(&arena);
}

static void test_an_edit_costs_one_page_and_a_hole_nothing(void **state)
{
    const struct kv_store *store;
    Kv__Request *request;
    uint64_t before;

    (void)state;
    kv_arena_init(&arena, KV_MIB);
    machine_rig_open(&rig, 1);
    store = &rig.machine->store;
    request = call_set_range(&arena, "k", KV_STRING_BYTES_MAX - 1, "x");
    machine_rig_set(&rig, "value-limit", KV_VALUE_BYTES_MAX - 1);
    machine_rig_refuse(&rig, request, KV__CODE__TOO_LARGE);
    machine_rig_set(&rig, "value-limit", KV_VALUE_BYTES_MAX);
    machine_rig_expect(&rig, request, KV__CODE__OK);
    machine_rig_refuse(&rig, call_append(&arena, "k", "x"), KV__CODE__TOO_LARGE);
    machine_rig_refuse(&rig, call_getdel(&arena, "k"), KV__CODE__TOO_LARGE);
    assert_in_range(store->data_bytes, KV_PAGE_BYTES, KV_PAGE_BYTES + 200);

    before = store->history.bytes;
    request->set_range->value.data = (uint8_t[]){0};
    machine_rig_expect(&rig, request, KV__CODE__OK);
    assert_in_range(store->history.bytes - before, KV_PAGE_BYTES, KV_PAGE_BYTES + 400);
    assert_in_range(store->data_bytes, 1, 100);
    machine_rig_close(&rig);
    kv_arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_paged_strings_answer_as_flat_ones),
        cmocka_unit_test(test_shared_strings_answer_as_flat_ones),
        cmocka_unit_test(test_versions_share_a_value_that_did_not_change),
        cmocka_unit_test(test_an_edit_costs_one_page_and_a_hole_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
