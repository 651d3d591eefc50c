/* Random commands on hashes against arrays, in the small and the large form. */
#include "common/limits.h"
#include "server/machine/types/collection.h"
#include "tests/support/c/machine/collection_model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 3, FIELDS = 400, STEPS = 500 };

struct model_hash {
    uint16_t values[FIELDS]; /* 0: absent */
};
static unsigned n_fields; /* of this run: few keep hashes small */

static ProtobufCBinaryData field_bytes(unsigned field)
{
    static char texts[FIELDS][24];
    static char longest[KV_ELEMENT_NAME_BYTES_MAX + 1];

    if (field == FIELDS - 1) {
        memset(longest, 'x', sizeof longest - 1);
        return machine_rig_bytes(longest);
    }
    if (field > 0) {
        snprintf(texts[field], sizeof texts[field], "field-%03u", field);
    }
    return machine_rig_bytes(texts[field]);
}

static void value_text(uint16_t value, char text[64])
{
    snprintf(text, 64, "%0*u", 5 + value % 20, value);
}

static bool is_value(ProtobufCBinaryData bytes, uint16_t value)
{
    char text[64];

    value_text(value, text);
    return bytes.len == strlen(text) && memcmp(bytes.data, text, bytes.len) == 0;
}

static unsigned length(const struct model_hash *hash)
{
    unsigned n = 0;

    for (unsigned i = 0; i < FIELDS; i++) {
        n += hash->values[i] != 0;
    }
    return n;
}

static void set_fields(void)
{
    unsigned key = model_choose(KEYS);
    unsigned n = 1 + model_choose(model_choose(8) ? 3 : 60);
    unsigned first = model_choose(n_fields);
    struct model_hash *hash = model_next(key);
    Kv__HashSet set = KV__HASH_SET__INIT;
    Kv__HashField fields[64];
    Kv__HashField *pointers[64];
    char texts[64][64];
    unsigned added = 0;
    unsigned former = 0;

    n = n > n_fields ? n_fields : n;
    for (unsigned i = 0; i < n; i++) {
        unsigned field = (first + i * 7) % n_fields;
        uint16_t value = (uint16_t)(1 + model_choose(60000));

        if (i > 0 && n_fields % 7 == 0) {
            field = (first + i) % n_fields;
        }
        if (i > 0 && model_choose(10) == 0) {
            field = former; /* once more */
        }
        former = field;
        added += hash->values[field] == 0;
        hash->values[field] = value;
        kv__hash_field__init(&fields[i]);
        fields[i].name = field_bytes(field);
        value_text(value, texts[i]);
        fields[i].value = machine_rig_bytes(texts[i]);
        pointers[i] = &fields[i];
    }
    set.key = model_key(key);
    set.n_fields = n;
    set.fields = pointers;
    assert_int_equal(model_write(&set, KV__CODE__OK, true)->hash_set->count, added);
}

static void delete_fields(void)
{
    unsigned key = model_choose(KEYS);
    unsigned n = 1 + model_choose(model_choose(4) ? 4 : 100);
    unsigned first = model_choose(n_fields);
    struct model_hash *hash = model_next(key);
    Kv__HashDelete command = KV__HASH_DELETE__INIT;
    ProtobufCBinaryData names[100];
    unsigned removed = 0;

    n = n > n_fields ? n_fields : n;
    for (unsigned i = 0; i < n; i++) {
        unsigned field = (first + i) % n_fields;

        removed += hash->values[field] != 0;
        hash->values[field] = 0;
        names[i] = field_bytes(field);
    }
    command.key = model_key(key);
    command.n_fields = n;
    command.fields = names;
    assert_int_equal(model_write(&command, KV__CODE__OK, removed > 0)->hash_delete->count, removed);
}

static void drop(void)
{
    unsigned key = model_choose(KEYS);

    model_delete(key, length(model_at(model_revision, key)) > 0);
}

/* A command that is wrong changes nothing. */
static void set_nothing(void)
{
    Kv__HashSet set = KV__HASH_SET__INIT;

    set.key = model_key(0);
    (void)model_write(&set, KV__CODE__INVALID, false);
}

/* The names of the fields that have values, in pieces of three. */
static void check_names(unsigned key, int64_t at)
{
    Kv__HashNames command = KV__HASH_NAMES__INIT;
    const struct model_hash *hash = model_at(at, key);
    bool more = true;
    unsigned i = 0;

    command.key = model_key(key);
    command.at_revision = at;
    command.limit = 3;
    while (more) {
        const Kv__ElementsResult *names = model_read(&command, at, KV__CODE__OK)->hash_names;

        assert_in_range(names->n_elements, names->more, 3);
        for (size_t k = 0; k < names->n_elements; k++, i++) {
            while (i < FIELDS && hash->values[i] == 0) {
                i++;
            }
            assert_true(i < FIELDS);
            assert_int_equal(names->elements[k].len, field_bytes(i).len);
            assert_memory_equal(names->elements[k].data, field_bytes(i).data, field_bytes(i).len);
        }
        more = names->more;
        assert_in_range(names->cursor.len, 0, KV_ELEMENT_NAME_BYTES_MAX);
        command.cursor = names->cursor;
    }
    for (; i < FIELDS; i++) {
        assert_int_equal(hash->values[i], 0);
    }
}

static void check(unsigned key, int64_t at)
{
    const struct model_hash *hash = model_at(at, key);
    Kv__HashGetAll command = KV__HASH_GET_ALL__INIT;
    Kv__HashField **field;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.at_revision = at;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    assert_int_equal(reply->hash_get_all->n_fields, length(hash));
    field = reply->hash_get_all->fields;
    for (unsigned i = 0; i < FIELDS; i++) {
        if (hash->values[i] != 0) {
            assert_memory_equal((*field)->name.data, field_bytes(i).data, (*field)->name.len);
            assert_true(is_value((*field)->value, hash->values[i]));
            field++;
        }
    }
    check_names(key, at);
}

static void step(void)
{
    const unsigned n = model_choose(12);

    (n == 0 ? drop : n == 1 ? set_nothing : n < 5 ? delete_fields : set_fields)();
}

static void begin(uint64_t seed)
{
    n_fields = seed % 3 == 0 ? 12 : seed % 3 == 1 ? 150 : FIELDS;
}

static void hashes_do_what_arrays_do(void **state)
{
    static const struct model_type type = {
        KEYS, STEPS, sizeof(struct model_hash), begin, step, check};

    (void)state;
    model_run(&type);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_do_what_arrays_do),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
