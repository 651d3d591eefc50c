/* Random commands for strings and for counters on the same keys, against texts: what the one kind
 * wrote, the other reads. A key that a command for counters made is a counter until one for strings
 * changes it. */
#include "common/assert.h"
#include "common/text/number.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 3, STEPS = 400, TEXT_MAX = 200 };

static const char *const keys[KEYS] = {"a", "b", "c"};

struct value {
    Kv__Type type;
    char text[TEXT_MAX];
};
static struct value values[KEYS];
static struct machine_rig rig;
static struct kv_arena arena;

static const char *any_text(void)
{
    static const char *const texts[] = {"",
                                        "0",
                                        "-0",
                                        "7",
                                        "-12",
                                        "+1",
                                        "007",
                                        " 1",
                                        "1 ",
                                        "1.5",
                                        "x",
                                        "9223372036854775807",
                                        "9223372036854775808",
                                        "-9223372036854775808",
                                        "-9223372036854775809"};

    return texts[machine_rig_random(&rig, sizeof texts / sizeof texts[0])];
}

/* By the library, and what that takes beside the one form is left out. */
static bool is_number(const char *text, int64_t *ret_number)
{
    char again[32];

    *ret_number = strtoimax(text, NULL, 10);
    (void)snprintf(again, sizeof again, "%" PRId64, *ret_number);
    return strcmp(text, again) == 0;
}

static void set(struct value *value, Kv__Type type, const char *text)
{
    char copy[TEXT_MAX];

    (void)snprintf(copy, sizeof copy, "%s", text);
    memcpy(value->text, copy, sizeof copy);
    value->type = type;
}

static void set_number(struct value *value, int64_t number)
{
    char text[32];

    (void)snprintf(text, sizeof text, "%" PRId64, number);
    set(value, value->type ? value->type : KV__TYPE__TYPE_COUNTER, text);
}

static void assert_kv(const Kv__KeyValue *kv, const struct value *value)
{
    int64_t number;

    if (value->type == KV__TYPE__TYPE_NONE) {
        assert_null(kv);
        return;
    }
    KV_ASSERT(kv);
    assert_int_equal(kv->type, value->type);
    assert_int_equal(kv->value.len, strlen(value->text));
    assert_memory_equal(kv->value.data, value->text, kv->value.len);
    if (value->type == KV__TYPE__TYPE_COUNTER) {
        assert_true(is_number(value->text, &number));
        assert_int_equal(kv->counter, number);
    }
}

static void step_add(const char *key, struct value *value)
{
    const int64_t delta = (int64_t)machine_rig_random(&rig, 9) - 4;
    Kv__Reply *reply = machine_rig_write(&rig, call_counter_add(&arena, key, delta));
    int64_t number = 0;
    int64_t sum;

    if (value->type && !is_number(value->text, &number)) {
        assert_int_equal(reply->code, KV__CODE__NOT_A_NUMBER);
    } else if (__builtin_add_overflow(number, delta, &sum)) {
        assert_int_equal(reply->code, KV__CODE__OVERFLOW);
    } else {
        assert_int_equal(reply->code, KV__CODE__OK);
        assert_int_equal(reply->counter_add->value, sum);
        set_number(value, sum);
    }
    kv__reply__free_unpacked(reply, NULL);
}

static void step_set(const char *key, struct value *value)
{
    const int64_t number = (int64_t)machine_rig_random(&rig, 9) - 4;
    int64_t before;

    if (value->type && !is_number(value->text, &before)) {
        machine_rig_refuse(&rig, call_counter_set(&arena, key, number), KV__CODE__NOT_A_NUMBER);
        return;
    }
    machine_rig_expect(&rig, call_counter_set(&arena, key, number), KV__CODE__OK);
    set_number(value, number);
}

static void step_append(const char *key, struct value *value)
{
    const char *more = any_text();
    char text[2 * TEXT_MAX];
    Kv__Reply *reply;

    if (strlen(value->text) > TEXT_MAX / 2) {
        return;
    }
    (void)snprintf(text, sizeof text, "%s%s", value->text, more);
    reply = machine_rig_write(&rig, call_append(&arena, key, more));
    assert_int_equal(reply->append->length, strlen(text));
    kv__reply__free_unpacked(reply, NULL);
    if (more[0] != '\0' || !value->type) {
        set(value, KV__TYPE__TYPE_STRING, text);
    }
}

static void step_set_range(const char *key, struct value *value)
{
    if (value->text[0] != '\0') {
        machine_rig_expect(&rig, call_set_range(&arena, key, 0, "5"), KV__CODE__OK);
        value->text[0] = '5';
        value->type = KV__TYPE__TYPE_STRING;
    }
}

static void step_put(const char *key, struct value *value)
{
    Kv__Request *request = call_put(&arena, key, any_text());
    bool holds = true;
    Kv__Reply *reply;

    request->put->return_previous = true;
    if (machine_rig_random(&rig, 2)) {
        request->put->condition_case = KV__PUT__CONDITION_IF_VALUE;
        request->put->if_value =
            machine_rig_bytes(machine_rig_random(&rig, 2) ? value->text : any_text());
        holds = value->type && request->put->if_value.len == strlen(value->text) &&
                memcmp(request->put->if_value.data, value->text, strlen(value->text)) == 0;
    }
    reply = machine_rig_write(&rig, request);
    assert_int_equal(reply->code, holds ? KV__CODE__OK : KV__CODE__CONDITION_FAILED);
    assert_kv(reply->put->previous, value);
    kv__reply__free_unpacked(reply, NULL);
    if (holds) {
        set(value, KV__TYPE__TYPE_STRING, (const char *)request->put->value.data);
    }
}

static void step_getset(const char *key, struct value *value)
{
    const char *text = any_text();
    Kv__Reply *reply = machine_rig_write(&rig, call_getset(&arena, key, text));

    assert_kv(reply->getset->kv, value);
    kv__reply__free_unpacked(reply, NULL);
    set(value, KV__TYPE__TYPE_STRING, text);
}

static void step_getex(const char *key, struct value *value)
{
    Kv__Request *request = call_expire(&arena, key, 1000000);
    Kv__Reply *reply;

    request->expire->return_value = true;
    reply = machine_rig_write(&rig, request);
    assert_int_equal(reply->code, value->type ? KV__CODE__OK : KV__CODE__NOT_FOUND);
    assert_kv(reply->expire ? reply->expire->kv : NULL, value);
    kv__reply__free_unpacked(reply, NULL);
}

static void refuse_a_list(void)
{
    Kv__Request *put = call_put(&arena, "list", "x");
    Kv__Request *expire = call_expire(&arena, "list", 1000000);

    put->put->only_string = true;
    expire->expire->return_value = true;
    machine_rig_refuse(&rig, put, KV__CODE__WRONG_TYPE);
    machine_rig_refuse(&rig, expire, KV__CODE__WRONG_TYPE);
}

/* The same key may come again, and the last one stays. */
static void step_put_many(const char *key, struct value *value)
{
    Kv__PutMany command = KV__PUT_MANY__INIT;
    Kv__Request request = request_for(&command);
    Kv__StringPair messages[4];
    Kv__StringPair *pairs[4];
    bool refused = false;
    uint64_t added = 0;
    Kv__Reply *reply;

    (void)key;
    (void)value;
    command.n_pairs = 1 + machine_rig_random(&rig, 4);
    command.pairs = pairs;
    command.if_absent = machine_rig_random(&rig, 2) != 0;
    for (size_t i = 0; i < command.n_pairs; i++) {
        const unsigned one = (unsigned)machine_rig_random(&rig, KEYS);

        kv__string_pair__init(&messages[i]);
        messages[i].key = machine_rig_bytes(keys[one]);
        messages[i].value = machine_rig_bytes(any_text());
        pairs[i] = &messages[i];
        refused = refused || (command.if_absent && values[one].type);
    }
    reply = machine_rig_write(&rig, &request);
    assert_int_equal(reply->code, refused ? KV__CODE__EXISTS : KV__CODE__OK);
    for (size_t i = 0; i < command.n_pairs && !refused; i++) {
        struct value *put = &values[pairs[i]->key.data[0] - 'a'];

        added += !put->type;
        set(put, KV__TYPE__TYPE_STRING, (const char *)pairs[i]->value.data);
    }
    assert_int_equal(reply->put_many ? reply->put_many->count : 0, added);
    kv__reply__free_unpacked(reply, NULL);
}

static void check_many(void)
{
    ProtobufCBinaryData asked[KEYS + 1];
    Kv__GetMany command = KV__GET_MANY__INIT;
    Kv__Request request = request_for(&command);
    Kv__Reply *reply;

    for (unsigned i = 0; i <= KEYS; i++) {
        asked[i] = machine_rig_bytes(i < KEYS ? keys[i] : "list");
    }
    command.n_keys = KEYS + 1;
    command.keys = asked;
    reply = machine_rig_read(&rig, &request);
    assert_int_equal(reply->get_many->n_present, KEYS + 1);
    assert_int_equal(reply->get_many->n_values, KEYS + 1);
    assert_false(reply->get_many->present[KEYS]);
    for (unsigned i = 0; i < KEYS; i++) {
        const ProtobufCBinaryData text = reply->get_many->values[i];

        assert_int_equal(reply->get_many->present[i], values[i].type != KV__TYPE__TYPE_NONE);
        assert_int_equal(text.len, strlen(values[i].text));
        assert_int_equal(text.len ? memcmp(text.data, values[i].text, text.len) : 0, 0);
    }
    kv__reply__free_unpacked(reply, NULL);
}

static void step_getdel(const char *key, struct value *value)
{
    Kv__Reply *reply = machine_rig_write(&rig, call_getdel(&arena, key));

    assert_int_equal(reply->code, value->type ? KV__CODE__OK : KV__CODE__NOT_FOUND);
    assert_kv(reply->getdel ? reply->getdel->kv : NULL, value);
    kv__reply__free_unpacked(reply, NULL);
    set(value, KV__TYPE__TYPE_NONE, "");
}

/* The comparison holds as that of the model's texts, or of their numbers. */
static void check_compare(const char *key, const struct value *value)
{
    Kv__Compare *by_text = call_compare(&arena, key, KV__COMPARISON__COMPARE_EQUAL);
    Kv__Compare *by_number = call_compare(&arena, key, KV__COMPARISON__COMPARE_LESS);
    Kv__Request *request = call_if(&arena, call_txn(&arena), by_text);
    int64_t number;
    Kv__Reply *reply;

    by_text->operand_case = KV__COMPARE__OPERAND_VALUE;
    by_text->value = machine_rig_bytes(value->text);
    reply = machine_rig_read(&rig, request);
    assert_int_equal(reply->txn->succeeded, value->type != KV__TYPE__TYPE_NONE);
    kv__reply__free_unpacked(reply, NULL);
    by_number->operand_case = KV__COMPARE__OPERAND_COUNTER;
    by_number->counter = 3;
    reply = machine_rig_read(&rig, call_if(&arena, call_txn(&arena), by_number));
    assert_int_equal(reply->txn->succeeded,
                     value->type && is_number(value->text, &number) && number < 3);
    kv__reply__free_unpacked(reply, NULL);
}

static void check(const char *key, const struct value *value)
{
    Kv__Reply *reply = machine_rig_read(&rig, call_get(&arena, key, 0));
    int64_t number;

    assert_kv(reply->get ? reply->get->kv : NULL, value);
    kv__reply__free_unpacked(reply, NULL);
    reply = machine_rig_read(&rig, call_counter_get(&arena, key, 0));
    if (!value->type) {
        assert_int_equal(reply->code, KV__CODE__NOT_FOUND);
    } else if (is_number(value->text, &number)) {
        assert_int_equal(reply->counter_get->value, number);
    } else {
        assert_int_equal(reply->code, KV__CODE__NOT_A_NUMBER);
    }
    kv__reply__free_unpacked(reply, NULL);
    check_compare(key, value);
}

static void test_strings_are_counters(void **state)
{
    static void (*const steps[])(const char *key, struct value *value) = {step_add,
                                                                          step_add,
                                                                          step_set,
                                                                          step_append,
                                                                          step_set_range,
                                                                          step_put,
                                                                          step_getset,
                                                                          step_getdel,
                                                                          step_put_many,
                                                                          step_getex};
    struct kv_test_seeds seeds = kv_test_seeds(20);

    (void)state;
    kv_arena_init(&arena, 1 << 20);
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        print_message("seed %" PRIu64 "\n", seed);
        memset(values, 0, sizeof values);
        machine_rig_open(&rig, seed);
        machine_rig_expect(&rig, call_list_push(&arena, "list", true, 1), KV__CODE__OK);
        for (unsigned i = 0; i < STEPS; i++) {
            const unsigned key = (unsigned)machine_rig_random(&rig, KEYS);

            steps[machine_rig_random(&rig, sizeof steps / sizeof steps[0])](keys[key],
                                                                            &values[key]);
            check(keys[key], &values[key]);
            check_many();
            kv_arena_reset(&arena);
        }
        refuse_a_list();
        machine_rig_reload(&rig);
        machine_rig_close(&rig);
    }
    kv_arena_deinit(&arena);
}

/* Members of an older release would do something else. */
static void test_not_before_version_7(void **state)
{
    (void)state;
    kv_arena_init(&arena, 1 << 20);
    machine_rig_open(&rig, 1);
    rig.version = 6;
    machine_rig_expect(&rig, call_put(&arena, "s", "5"), KV__CODE__OK);
    machine_rig_expect(&rig, call_counter_set(&arena, "c", 5), KV__CODE__OK);
    machine_rig_expect(&rig, call_hash_set(&arena, "h", 1, 1, "x"), KV__CODE__OK);
    for (unsigned i = 0; i < 2; i++) {
        const Kv__Code code = i ? KV__CODE__OK : KV__CODE__WRONG_TYPE;

        machine_rig_expect(&rig, call_counter_add(&arena, "s", 1), code);
        machine_rig_expect(&rig, call_counter_get(&arena, "s", 0), code);
        machine_rig_expect(&rig, call_get(&arena, "c", 0), code);
        machine_rig_expect(&rig, call_append(&arena, "c", "1"), code);
        machine_rig_expect(&rig,
                           call_hash_add(&arena, "h", 1, 1),
                           i ? KV__CODE__NOT_A_NUMBER : KV__CODE__WRONG_TYPE);
        rig.version = 7;
        machine_rig_pass_time(&rig, 1);
    }
    machine_rig_close(&rig);
    kv_arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_strings_are_counters),
        cmocka_unit_test(test_not_before_version_7),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
