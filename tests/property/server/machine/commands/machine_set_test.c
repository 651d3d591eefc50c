/* Random commands on sets against arrays: small and large forms, combinations and what they store.
 */
#include "common/limits.h"
#include "tests/support/c/machine/collection_model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 4, MEMBERS = 400, STEPS = 400, BATCH_MAX = 120 };

struct model_set {
    bool has[MEMBERS];
};
static unsigned n_members; /* of this run: few keep sets small */

/* In the order of their numbers; some are long. */
static ProtobufCBinaryData member_bytes(unsigned member)
{
    static char texts[MEMBERS][192];

    snprintf(
        texts[member], sizeof texts[member], "m%03u%0*u", member, member % 31 ? 3 : 150, member);
    return machine_rig_bytes(texts[member]);
}

static unsigned member_of(ProtobufCBinaryData bytes)
{
    unsigned member = 0;

    assert_true(bytes.len > 4);
    for (unsigned i = 1; i < 4; i++) {
        member = member * 10 + (unsigned)(bytes.data[i] - '0');
    }
    assert_true(member < MEMBERS);
    assert_int_equal(bytes.len, member_bytes(member).len);
    assert_memory_equal(bytes.data, member_bytes(member).data, bytes.len);
    return member;
}

static unsigned length(const struct model_set *set)
{
    unsigned n = 0;

    for (unsigned i = 0; i < MEMBERS; i++) {
        n += set->has[i];
    }
    return n;
}

/* Different members in no order. */
static unsigned some_members(unsigned numbers[BATCH_MAX], ProtobufCBinaryData bytes[BATCH_MAX])
{
    unsigned n = 1 + model_choose(model_choose(6) ? 4 : BATCH_MAX - 1);
    unsigned first = model_choose(n_members);

    n = n > n_members ? n_members : n;
    for (unsigned i = 0; i < n; i++) {
        numbers[i] = (first + i * 7) % n_members; /* 7 divides none of their numbers */
        bytes[i] = member_bytes(numbers[i]);
    }
    return n;
}

static void add(void)
{
    unsigned key = model_choose(KEYS);
    struct model_set *set = model_next(key);
    unsigned numbers[BATCH_MAX];
    ProtobufCBinaryData bytes[BATCH_MAX];
    Kv__SetAdd command = KV__SET_ADD__INIT;
    unsigned added = 0;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.n_members = some_members(numbers, bytes);
    command.members = bytes;
    for (unsigned i = 0; i < command.n_members; i++) {
        added += !set->has[numbers[i]];
        set->has[numbers[i]] = true;
    }
    reply = model_write(&command, KV__CODE__OK, added > 0);
    assert_int_equal(reply->set_add->count, added);
}

static void take_out(void)
{
    unsigned key = model_choose(KEYS);
    struct model_set *set = model_next(key);
    unsigned numbers[BATCH_MAX];
    ProtobufCBinaryData bytes[BATCH_MAX];
    Kv__SetRemove command = KV__SET_REMOVE__INIT;
    unsigned removed = 0;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.n_members = some_members(numbers, bytes);
    command.members = bytes;
    for (unsigned i = 0; i < command.n_members; i++) {
        removed += set->has[numbers[i]];
        set->has[numbers[i]] = false;
    }
    reply = model_write(&command, KV__CODE__OK, removed > 0);
    assert_int_equal(reply->set_remove->count, removed);
}

/* Different members of the set, in order. */
static void
expect_some_of(const struct model_set *set, const Kv__ElementsResult *result, uint64_t n)
{
    unsigned all = length(set);

    n = n == 0 ? 1 : n;
    assert_int_equal(result->n_elements, n < all ? n : all);
    for (size_t i = 0; i < result->n_elements; i++) {
        unsigned member = member_of(result->elements[i]);

        assert_true(set->has[member]);
        assert_true(i == 0 || member_of(result->elements[i - 1]) < member);
    }
}

static void pop(void)
{
    unsigned key = model_choose(KEYS);
    struct model_set *set = model_next(key);
    Kv__SetPop command = KV__SET_POP__INIT;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.count = model_choose(model_choose(8) ? 5 : 2 * MEMBERS);
    reply = model_write(&command, KV__CODE__OK, length(set) > 0);
    expect_some_of(set, reply->set_pop, command.count);
    for (size_t i = 0; i < reply->set_pop->n_elements; i++) {
        set->has[member_of(reply->set_pop->elements[i])] = false;
    }
}

static void random_members(void)
{
    unsigned key = model_choose(KEYS);
    Kv__SetRandom command = KV__SET_RANDOM__INIT;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.count = model_choose(model_choose(3) ? 8 : 2 * MEMBERS);
    reply = model_read(&command, 0, KV__CODE__OK);
    expect_some_of(model_at(model_revision, key), reply->set_random, command.count);
}

static struct model_set
combine(int64_t at, Kv__Combination combination, const unsigned *keys, unsigned n)
{
    struct model_set result = *(struct model_set *)model_at(at, keys[0]);

    for (unsigned i = 1; i < n; i++) {
        const struct model_set *set = model_at(at, keys[i]);

        for (unsigned member = 0; member < MEMBERS; member++) {
            bool has = set->has[member];

            if (combination == KV__COMBINATION__COMBINE_UNION) {
                result.has[member] = result.has[member] || has;
            } else {
                result.has[member] = result.has[member] &&
                                     has == (combination == KV__COMBINATION__COMBINE_INTERSECTION);
            }
        }
    }
    return result;
}

static void expect_all_of(const struct model_set *set, const Kv__ElementsResult *result)
{
    assert_int_equal(result->n_elements, length(set));
    if (result->n_elements > 0) {
        expect_some_of(set, result, result->n_elements);
    }
}

static void combination(void)
{
    static const Kv__Combination combinations[] = {KV__COMBINATION__COMBINE_UNION,
                                                   KV__COMBINATION__COMBINE_INTERSECTION,
                                                   KV__COMBINATION__COMBINE_DIFFERENCE};
    unsigned keys[3] = {model_choose(KEYS), model_choose(KEYS), model_choose(KEYS)};
    unsigned target = model_choose(KEYS);
    ProtobufCBinaryData bytes[3] = {model_key(keys[0]), model_key(keys[1]), model_key(keys[2])};
    Kv__SetCombine command = KV__SET_COMBINE__INIT;
    const int64_t at = model_choose_revision();
    struct model_set result, *stored;
    bool changes;
    const Kv__Reply *reply;

    command.combination = combinations[model_choose(3)];
    command.n_keys = 1 + model_choose(3);
    command.keys = bytes;
    command.at_revision = model_choose(2) ? at : 0;
    result = combine(command.at_revision ? at : model_revision,
                     command.combination,
                     keys,
                     (unsigned)command.n_keys);
    expect_all_of(&result, model_read(&command, 0, KV__CODE__OK)->set_combine);

    command.store = model_key(target);
    stored = model_next(target);
    changes = length(&result) > 0 || length(stored) > 0;
    *stored = result;
    reply = model_write(&command, KV__CODE__OK, changes);
    assert_int_equal(reply->set_combine->n_elements, 0);
    assert_int_equal(reply->set_combine->stored, length(&result));
}

/* A command that fails midway changes nothing: the last key holds a string. */
static void fail_midway(void)
{
    ProtobufCBinaryData keys[2] = {model_key(0), machine_rig_bytes(MODEL_STRING_KEY)};
    Kv__SetCombine command = KV__SET_COMBINE__INIT;

    command.n_keys = 2;
    command.keys = keys;
    command.store = model_key(1);
    (void)model_write(&command, KV__CODE__WRONG_TYPE, false);
}

static void check_has(unsigned key, int64_t at)
{
    const struct model_set *set = model_at(at, key);
    unsigned numbers[BATCH_MAX];
    ProtobufCBinaryData bytes[BATCH_MAX];
    Kv__SetHas command = KV__SET_HAS__INIT;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.n_members = some_members(numbers, bytes);
    command.members = bytes;
    command.at_revision = at;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    assert_int_equal(reply->set_has->n_present, command.n_members);
    for (unsigned i = 0; i < command.n_members; i++) {
        assert_int_equal(reply->set_has->present[i], set->has[numbers[i]]);
    }
}

static void check_len(unsigned key, int64_t at)
{
    Kv__SetLen command = KV__SET_LEN__INIT;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.at_revision = at;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    assert_int_equal(reply->set_len->count, length(model_at(at, key)));
}

/* All members, in pieces of some size. */
static void check_members(unsigned key, int64_t at)
{
    const struct model_set *set = model_at(at, key);
    Kv__SetMembers command = KV__SET_MEMBERS__INIT;
    unsigned member = 0, seen = 0;
    bool more = true;

    command.key = model_key(key);
    command.at_revision = at;
    command.limit = model_choose(2) ? 0 : 1 + model_choose(MEMBERS);
    while (more) {
        const Kv__Reply *reply = model_read(&command, at, KV__CODE__OK);
        const Kv__ElementsResult *result;

        if (!reply) {
            return;
        }
        result = reply->set_members;
        for (size_t i = 0; i < result->n_elements; i++, member++, seen++) {
            while (member < MEMBERS && !set->has[member]) {
                member++;
            }
            assert_int_equal(member_of(result->elements[i]), member);
        }
        more = result->more;
        assert_true(!more || result->n_elements == command.limit);
        command.cursor = result->cursor;
    }
    assert_int_equal(seen, length(set));
}

static void check(unsigned key, int64_t at)
{
    check_has(key, at);
    check_len(key, at);
    check_members(key, at);
}

static void step(void)
{
    static void (*const steps[])(void) = {
        add, add, add, add, add, take_out, take_out, pop, random_members, combination, fail_midway};

    steps[model_choose(sizeof steps / sizeof steps[0])]();
    model_check(model_revision);
}

static void begin(uint64_t seed)
{
    n_members = seed % 3 == 0 ? 12 : seed % 3 == 1 ? 150 : MEMBERS;
}

static void sets_do_what_arrays_do(void **state)
{
    static const struct model_type type = {
        KEYS, STEPS, sizeof(struct model_set), begin, step, check};

    (void)state;
    model_run(&type);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sets_do_what_arrays_do),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
