/* Random commands on lists against arrays, in the small and the large form. */
#include "common/limits.h"
#include "server/machine/commands/answer.h"
#include "server/machine/state/internal.h"
#include "server/machine/types/list.h"
#include "tests/support/c/machine/collection_model.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 3, LENGTH_MAX = 700, STEPS = 600, TEXT_BYTES = 2600 };

/* Elements are numbers here: what number 0 to n_values stands for, see text_of(). */
struct model_list {
    unsigned n;
    uint16_t elements[LENGTH_MAX];
};
static unsigned n_values;         /* of this run: few make equal elements */
static unsigned length_max;       /* of this run: short lists stay small */
static unsigned n_large, n_small; /* lists met in each form */

/* The empty one, some short ones, and a few that fit no small list. */
static ProtobufCBinaryData text_of(unsigned value)
{
    static char texts[1000][24];
    static uint8_t longest[TEXT_BYTES];

    if (value == 0) {
        return (ProtobufCBinaryData){0};
    }
    if (value % 97 == 96) {
        memset(longest, 'x', sizeof longest);
        return (ProtobufCBinaryData){TEXT_BYTES - value, longest};
    }
    snprintf(texts[value], sizeof texts[value], "%0*u", (int)(4 + value % 19), value);
    return machine_rig_bytes(texts[value]);
}

static bool is_value(ProtobufCBinaryData bytes, unsigned value)
{
    ProtobufCBinaryData text = text_of(value);

    return bytes.len == text.len && (text.len == 0 || memcmp(bytes.data, text.data, text.len) == 0);
}

static struct model_list *list_of(unsigned key)
{
    return model_at(model_revision, key);
}

static void model_insert(struct model_list *list, unsigned at, unsigned value)
{
    assert_true(at <= list->n && list->n < LENGTH_MAX);
    memmove(
        &list->elements[at + 1], &list->elements[at], (list->n - at) * sizeof list->elements[0]);
    list->elements[at] = (uint16_t)value;
    list->n++;
}

static unsigned model_cut(struct model_list *list, unsigned at)
{
    unsigned value = list->elements[at];

    assert_true(at < list->n);
    list->n--;
    memmove(
        &list->elements[at], &list->elements[at + 1], (list->n - at) * sizeof list->elements[0]);
    return value;
}

static void push(void)
{
    unsigned key = model_choose(KEYS);
    unsigned n = 1 + model_choose(model_choose(6) ? 4 : 90);
    struct model_list *list = model_next(key);
    Kv__ListPush command = KV__LIST_PUSH__INIT;
    ProtobufCBinaryData elements[90];
    const Kv__Reply *reply;
    bool done;

    n = list->n + n > length_max ? length_max - list->n : n;
    if (n == 0) {
        return;
    }
    command.if_present = model_choose(3) == 0;
    command.end = model_choose(2) ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    done = list->n > 0 || !command.if_present;
    for (unsigned i = 0; i < n; i++) {
        unsigned value = model_choose(n_values);

        elements[i] = text_of(value);
        if (done) {
            model_insert(list, command.end == KV__LIST_END__LIST_LEFT ? 0 : list->n, value);
        }
    }
    command.key = model_key(key);
    command.n_elements = n;
    command.elements = elements;
    reply = model_write(&command, KV__CODE__OK, done);
    assert_int_equal(reply->list_push->count, list->n);
}

static void pop(void)
{
    unsigned key = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListPop command = KV__LIST_POP__INIT;
    const Kv__Reply *reply;
    unsigned n;

    command.key = model_key(key);
    command.end = model_choose(2) ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    command.count = model_choose(model_choose(6) ? 3 : 120);
    n = command.count ? (unsigned)command.count : 1;
    n = n < list->n ? n : list->n;
    reply = model_write(&command, KV__CODE__OK, n > 0);
    assert_int_equal(reply->list_pop->n_elements, n);
    for (unsigned i = 0; i < n; i++) {
        bool left = command.end == KV__LIST_END__LIST_LEFT;

        assert_true(
            is_value(reply->list_pop->elements[i], model_cut(list, left ? 0 : list->n - 1)));
    }
}

/* An index of the list, sometimes just outside. */
static int64_t random_index(const struct model_list *list)
{
    return (int64_t)model_choose(2 * list->n + 4) - (int64_t)list->n - 2;
}

static bool resolve(const struct model_list *list, int64_t index, unsigned *ret_at)
{
    int64_t at = index < 0 ? index + (int64_t)list->n : index;

    *ret_at = (unsigned)at;
    return at >= 0 && at < (int64_t)list->n;
}

static void set(void)
{
    unsigned key = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListSet command = KV__LIST_SET__INIT;
    unsigned value = model_choose(n_values);
    unsigned at;
    bool inside;

    command.key = model_key(key);
    command.index = random_index(list);
    command.element = text_of(value);
    inside = resolve(list, command.index, &at);
    if (inside) {
        list->elements[at] = (uint16_t)value;
    }
    (void)model_write(&command, inside ? KV__CODE__OK : KV__CODE__OUT_OF_BOUNDS, inside);
}

static void insert(void)
{
    unsigned key = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListInsert command = KV__LIST_INSERT__INIT;
    unsigned pivot = list->n > 0 && model_choose(8) ? list->elements[model_choose(list->n)]
                                                    : model_choose(n_values);
    unsigned value = model_choose(n_values);
    unsigned at = 0;
    const Kv__Reply *reply;
    bool found;

    if (list->n >= length_max) {
        return;
    }
    while (at < list->n && list->elements[at] != pivot) {
        at++;
    }
    found = at < list->n;
    command.key = model_key(key);
    command.pivot = text_of(pivot);
    command.element = text_of(value);
    command.after = model_choose(2);
    if (found) {
        model_insert(list, at + (command.after != 0), value);
    }
    reply = model_write(&command, found ? KV__CODE__OK : KV__CODE__NOT_FOUND, found);
    assert_true(!found || reply->list_insert->count == list->n);
}

static void remove_equal(void)
{
    unsigned key = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListRemove command = KV__LIST_REMOVE__INIT;
    unsigned value = list->n > 0 ? list->elements[model_choose(list->n)] : model_choose(n_values);
    unsigned removed = 0;
    unsigned limit;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.element = text_of(value);
    command.count = (int64_t)model_choose(7) - 3;
    limit = command.count == 0 ? LENGTH_MAX : (unsigned)llabs(command.count);
    if (command.count >= 0) {
        for (unsigned i = 0; i < list->n && removed < limit;) {
            bool equal = list->elements[i] == value;

            removed += equal;
            equal ? (void)model_cut(list, i) : (void)i++;
        }
    } else {
        for (unsigned i = list->n; i > 0 && removed < limit; i--) {
            if (list->elements[i - 1] == value) {
                removed++;
                (void)model_cut(list, i - 1);
            }
        }
    }
    reply = model_write(&command, KV__CODE__OK, removed > 0);
    assert_int_equal(reply->list_remove->count, removed);
}

/* first..last of the model as [*ret_from, *ret_to). */
static void clamp(const struct model_list *list,
                  int64_t first,
                  int64_t last,
                  unsigned *ret_from,
                  unsigned *ret_to)
{
    int64_t n = (int64_t)list->n;

    *ret_from = *ret_to = 0;
    for (int64_t i = 0; i < n; i++) {
        bool behind = first < 0 ? i - n >= first : i >= first;
        bool before = last < 0 ? i - n <= last : i <= last;

        if (behind && before) {
            *ret_from = *ret_to == 0 ? (unsigned)i : *ret_from;
            *ret_to = (unsigned)i + 1;
        }
    }
}

static void trim(void)
{
    unsigned key = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListTrim command = KV__LIST_TRIM__INIT;
    unsigned from, to;
    const Kv__Reply *reply;
    bool changes;

    command.key = model_key(key);
    command.first = model_choose(12) ? (int64_t)model_choose(3) : random_index(list);
    command.last = model_choose(12) ? -1 - (int64_t)model_choose(3) : random_index(list);
    clamp(list, command.first, command.last, &from, &to);
    changes = to - from < list->n;
    memmove(list->elements, &list->elements[from], (to - from) * sizeof list->elements[0]);
    list->n = to - from;
    reply = model_write(&command, KV__CODE__OK, changes);
    assert_int_equal(reply->list_trim->count, list->n);
}

static void move(void)
{
    unsigned key = model_choose(KEYS);
    unsigned to = model_choose(KEYS);
    struct model_list *list = model_next(key);
    Kv__ListMove command = KV__LIST_MOVE__INIT;
    bool found = list->n > 0;
    bool changes = found;
    unsigned value = 0;
    const Kv__Reply *reply;

    if (list_of(to)->n >= length_max) {
        return;
    }
    command.key = model_key(key);
    command.to = model_key(to);
    command.from = model_choose(2) ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    command.to_end = model_choose(2) ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    if (found) {
        changes = key != to || (command.from != command.to_end && list->n > 1);
        value = model_cut(list, command.from == KV__LIST_END__LIST_LEFT ? 0 : list->n - 1);
        list = model_at(model_revision + 1, to);
        model_insert(list, command.to_end == KV__LIST_END__LIST_LEFT ? 0 : list->n, value);
    }
    reply = model_write(&command, found ? KV__CODE__OK : KV__CODE__NOT_FOUND, changes);
    assert_true(!found || is_value(reply->list_move->elements[0], value));
}

/* Some other key holds no list: nothing happens to either. */
static void move_to_string(void)
{
    unsigned key = model_choose(KEYS);
    Kv__ListMove command = KV__LIST_MOVE__INIT;

    command.key = model_key(key);
    command.to = machine_rig_bytes(MODEL_STRING_KEY);
    (void)model_write(
        &command, list_of(key)->n > 0 ? KV__CODE__WRONG_TYPE : KV__CODE__NOT_FOUND, false);
}

static void drop(void)
{
    unsigned key = model_choose(KEYS);

    model_delete(key, list_of(key)->n > 0);
}

static void check_range(unsigned key, const struct model_list *list, int64_t at, bool whole)
{
    Kv__ListRange command = KV__LIST_RANGE__INIT;
    unsigned from, to;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.first = whole ? 0 : random_index(list);
    command.last = whole ? -1 : random_index(list);
    command.at_revision = at;
    clamp(list, command.first, command.last, &from, &to);
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    assert_int_equal(reply->list_range->n_elements, to - from);
    for (unsigned i = from; i < to; i++) {
        assert_true(is_value(reply->list_range->elements[i - from], list->elements[i]));
    }
}

static void check_index(unsigned key, const struct model_list *list, int64_t at)
{
    Kv__ListIndex command = KV__LIST_INDEX__INIT;
    const Kv__Reply *reply;
    unsigned place;
    bool inside;

    command.key = model_key(key);
    command.index = random_index(list);
    command.at_revision = at;
    inside = resolve(list, command.index, &place);
    reply = model_read(&command, at, inside ? KV__CODE__OK : KV__CODE__OUT_OF_BOUNDS);
    if (reply && inside) {
        assert_int_equal(reply->list_index->n_elements, 1);
        assert_true(is_value(reply->list_index->elements[0], list->elements[place]));
    }
}

static void check_length(unsigned key)
{
    Kv__ListLen command = KV__LIST_LEN__INIT;
    const Kv__Reply *reply;

    command.key = model_key(key);
    reply = model_read(&command, 0, KV__CODE__OK);
    assert_int_equal(reply->list_len->count, list_of(key)->n);
}

/* Revision 0 is the present. */
static void check(unsigned key, int64_t at)
{
    const struct model_list *list = at ? model_at(at, key) : list_of(key);

    check_range(key, list, at, true);
    check_range(key, list, at, false);
    check_index(key, list, at);
}

static void step(void)
{
    static void (*const commands[])(void) = {
        push, push, push, pop, set, insert, insert, remove_equal, trim, move, move, move_to_string};

    if (model_choose(60) == 0) {
        drop();
    } else {
        commands[model_choose(sizeof commands / sizeof commands[0])]();
    }
    for (unsigned key = 0; key < KEYS; key++) {
        const struct kv_record *record =
            kv_store_get(&model_rig.machine->store, kv_slice_of_proto(model_key(key)));

        n_large += record && record->is_large;
        n_small += record && !record->is_large;
        check(key, 0);
        check_length(key);
    }
}

static void begin(uint64_t seed)
{
    n_values = seed % 3 == 0 ? 6 : seed % 3 == 1 ? 60 : 300;
    length_max = seed % 4 == 0 ? 20 : seed % 4 == 1 ? 200 : LENGTH_MAX;
}

static void lists_do_what_arrays_do(void **state)
{
    static const struct model_type type = {
        KEYS, STEPS, sizeof(struct model_list), begin, step, check};

    (void)state;
    model_run(&type);
    assert_true(n_large > STEPS && n_small > STEPS);
}

/* ---------------------------------------------------------------- places between two elements */

static struct machine_rig rig;

static void push_one(const char *text, Kv__ListEnd end)
{
    ProtobufCBinaryData element = machine_rig_bytes(text);
    Kv__ListPush command = KV__LIST_PUSH__INIT;
    Kv__Request request = request_for(&command);

    command.key = model_key(0);
    command.end = end;
    command.n_elements = 1;
    command.elements = &element;
    machine_rig_expect(&rig, &request, KV__CODE__OK);
}

static Kv__Reply *insert_one(const char *pivot, const char *text, bool after)
{
    Kv__ListInsert command = KV__LIST_INSERT__INIT;
    Kv__Request request = request_for(&command);

    command.key = model_key(0);
    command.pivot = machine_rig_bytes(pivot);
    command.element = machine_rig_bytes(text);
    command.after = after;
    return machine_rig_write(&rig, &request);
}

static Kv__Reply *whole_list(void)
{
    Kv__ListRange command = KV__LIST_RANGE__INIT;
    Kv__Request request = request_for(&command);

    command.key = model_key(0);
    command.last = -1;
    return machine_rig_read(&rig, &request);
}

static bool is_text(ProtobufCBinaryData bytes, const char *text)
{
    return bytes.len == strlen(text) && memcmp(bytes.data, text, bytes.len) == 0;
}

enum { INSERTED = 3000, AROUND = 200 };

static void open_large(void)
{
    machine_rig_open(&rig, 1);
    rig.checks = false;
    for (unsigned i = 0; i < AROUND; i++) {
        push_one("left", KV__LIST_END__LIST_LEFT);
    }
    push_one("pivot", KV__LIST_END__LIST_RIGHT);
    for (unsigned i = 0; i < AROUND; i++) {
        push_one("right", KV__LIST_END__LIST_RIGHT);
    }
}

/* Many between the same two: always before one element, or always behind the one before. */
static void numbers_between_two_do_not_run_out(void **state)
{
    char text[2][16] = {"pivot", ""};
    uint64_t versions[3] = {0};

    (void)state;
    for (unsigned mode = 0; mode < 3; mode++) {
        struct kv_machine_stats stats;
        Kv__Reply *reply;

        open_large();
        for (unsigned i = 0; i < INSERTED; i++) {
            const char *pivot = mode == 2 && i > 0 ? text[(i - 1) % 2] : "pivot";

            snprintf(text[i % 2], sizeof text[0], "%u", i);
            reply = insert_one(pivot, text[i % 2], mode > 0);
            assert_int_equal(reply->code, KV__CODE__OK);
            assert_int_equal(reply->list_insert->count, 2 * AROUND + 2 + i);
            kv__reply__free_unpacked(reply, NULL);
        }
        kv_machine_check_invariants(rig.machine);
        reply = whole_list();
        assert_int_equal(reply->list_range->n_elements, 2 * AROUND + 1 + INSERTED);
        for (unsigned i = 0; i < INSERTED; i++) {
            unsigned at = mode == 0   ? AROUND + i
                          : mode == 1 ? AROUND + INSERTED - i
                                      : AROUND + 1 + i;

            snprintf(text[0], sizeof text[0], "%u", i);
            assert_true(is_text(reply->list_range->elements[at], text[0]));
        }
        kv__reply__free_unpacked(reply, NULL);
        kv_machine_stats(rig.machine, &stats);
        versions[mode] = stats.versions;
        machine_rig_reload(&rig);
        machine_rig_close(&rig);
    }
    /* Each insertion moves a few of the others, not all. */
    for (unsigned mode = 0; mode < 3; mode++) {
        printf("%.1f versions per insertion\n", (double)versions[mode] / INSERTED);
        assert_true(versions[mode] < UINT64_C(60) * INSERTED);
    }
}

/* As no client can within a lifetime: the ends of the numbers are near. */
static void put_at_ends(void)
{
    static const uint64_t positions[2] = {3, UINT64_MAX - 3};
    struct kv_collection list;
    struct kv_refusal refusal;

    assert_int_equal(
        kv_machine_begin(rig.machine, ++rig.log_index, KV_MACHINE_VERSION, rig.cluster_time_ms), 0);
    assert_int_equal(kv_collection_open(&rig.machine->store,
                                        kv_slice_of_proto(model_key(0)),
                                        KV_MACHINE_TYPE_LIST,
                                        0,
                                        &refusal,
                                        &list),
                     0);
    for (unsigned i = 0; i < 2; i++) {
        uint8_t name[8];

        kv_put_u64_be(name, positions[i]);
        (void)kv_element_put(&list, kv_slice_of(name, sizeof name), kv_slice_str("end"));
    }
    kv_collection_commit(&list);
    rig.machine->store.changed = false;
    rig.machine->entry_changed = true;
    rig.machine->store.revision++;
    kv_machine_end(rig.machine);
}

static void numbers_at_the_ends_do_not_run_out(void **state)
{
    Kv__Reply *reply;

    (void)state;
    open_large();
    put_at_ends();
    for (unsigned i = 0; i < INSERTED; i++) {
        push_one("first", KV__LIST_END__LIST_LEFT);
        push_one("last", KV__LIST_END__LIST_RIGHT);
    }
    kv_machine_check_invariants(rig.machine);
    reply = whole_list();
    assert_int_equal(reply->list_range->n_elements, 2 * (AROUND + INSERTED) + 3);
    for (unsigned i = 0; i < INSERTED; i++) {
        size_t n = reply->list_range->n_elements;

        assert_true(is_text(reply->list_range->elements[i], "first"));
        assert_true(is_text(reply->list_range->elements[n - 1 - i], "last"));
    }
    assert_true(is_text(reply->list_range->elements[INSERTED], "end"));
    assert_true(is_text(reply->list_range->elements[INSERTED + 1], "left"));
    kv__reply__free_unpacked(reply, NULL);
    machine_rig_reload(&rig);
    machine_rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_do_what_arrays_do),
        cmocka_unit_test(numbers_between_two_do_not_run_out),
        cmocka_unit_test(numbers_at_the_ends_do_not_run_out),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
