/* Packs against the records that they were made of. KV_SEED replays one run. */
#include "server/machine/store/pack/pack.h"

#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { PACKS = 400, TEXT_BYTES = 400, NUMBERS = 20 };

static struct kv_slabs slabs;
static struct kv_copies copies;
static struct kv_record *records[KV_TABLE_ROWS_MAX];
static unsigned n_compressed;

/* What the records of one pack have in common. */
static struct {
    enum { ANY, WORDS, STRINGS, MIXED } form;
    uint8_t model[TEXT_BYTES];
    bool varies[TEXT_BYTES];
    size_t key_size, value_size, spread, n_strings;
    size_t shifts; /* a value has the model's bytes from one of so many offsets on */
    struct {
        uint64_t base, step, noise;
    } numbers[NUMBERS];
} kind;

static uint64_t of_any_width(void)
{
    return rnd(4) == 0 ? 0 : (rnd(UINT32_MAX) << 32 | rnd(UINT32_MAX)) >> rnd(64);
}

static uint8_t any_byte(void)
{
    return (const uint8_t[]){0, 1, 'a', 'b', 0xfe, 0xff}[rnd(6)];
}

static void choose_kind(void)
{
    const uint64_t varying = rnd(5);

    kind.form = rnd(4) & 3;
    kind.spread = 1 + rnd(2) * rnd(12);
    kind.key_size = rnd(rnd(4) == 0 ? 320 : 30);
    kind.value_size = rnd(321 - kind.key_size);
    kind.shifts = 1 + rnd(2) * rnd(40);
    kind.n_strings = rnd(rnd(4) == 0 ? 40 : 6);
    for (size_t i = 0; i < TEXT_BYTES; i++) {
        kind.model[i] = any_byte();
        kind.varies[i] = rnd(16) < varying * varying;
    }
    for (size_t i = 0; i < NUMBERS; i++) {
        kind.numbers[i].base = of_any_width();
        kind.numbers[i].step = rnd(2) ? of_any_width() : -of_any_width();
        kind.numbers[i].noise = of_any_width();
    }
}

static uint64_t number_of(size_t i, size_t row)
{
    return kind.numbers[i].base + row * kind.numbers[i].step +
           (of_any_width() & kind.numbers[i].noise);
}

static size_t fill_text(uint8_t *out, size_t least)
{
    const size_t size = least + rnd(kind.spread);

    for (size_t i = 0; i < size; i++) {
        out[i] = kind.varies[i] ? any_byte() : kind.model[i];
    }
    return size;
}

static size_t fill_value(uint8_t *out, uint64_t form, size_t row)
{
    size_t size = 0;

    if (form == ANY) {
        const size_t shift = rnd(kind.shifts) % (kind.value_size + 1);

        size = fill_text(out, kind.value_size) - shift;
        memmove(out, out + shift, size);
        return size;
    }
    if (form == WORDS) {
        for (; size / 8 < kind.value_size % NUMBERS; size += 8) {
            kv_put_u64(out + size, number_of(size / 8, row));
        }
        return size;
    }
    kv_put_u32(out, (uint32_t)kind.n_strings);
    size = 4;
    for (size_t i = 0; i < kind.n_strings; i++) {
        kv_put_u32(out + size, (uint32_t)fill_text(out + size + 4, i % 5));
        size += 4 + kv_get_u32(out + size);
    }
    return size;
}

static struct kv_record *new_record(size_t row)
{
    const uint64_t form = kind.form == MIXED ? rnd(MIXED) : kind.form;
    const struct kv_life life = {(int64_t)(rnd(2) * number_of(0, row)),
                                 (int64_t)(rnd(2) * number_of(1, row)),
                                 (int64_t)(rnd(2) * number_of(2, row)),
                                 rnd(2) * number_of(3, row),
                                 rnd(2) == 0,
                                 rnd(2) == 0};
    uint8_t key[TEXT_BYTES], value[4 * TEXT_BYTES];
    const size_t key_size = fill_text(key, kind.key_size), size = fill_value(value, form, row);
    struct kv_record *record =
        kv_record_new_living(&slabs, kv_slice_of(key, key_size), size, &life);

    memcpy(record->bytes + key_size, value, size);
    record->type = (form == STRINGS ? KV_MACHINE_TYPE_STREAM : rnd(9)) & 0xf;
    record->is_large = form == WORDS;
    record->mod_revision = (int64_t)(number_of(4, row) / 2);
    record->create_revision = (int64_t)(rnd(2) * number_of(5, row) / 2);
    record->version = number_of(6, row) & KV_VERSION_MAX;
    record->superseded = rnd(2) & 1;
    record->is_element = rnd(2) & 1;
    record->drops = rnd(2) & 1;
    return record;
}

static int compare_keys(const void *a, const void *b)
{
    return kv_slice_compare(kv_record_key(*(struct kv_record *const *)a),
                            kv_record_key(*(struct kv_record *const *)b));
}

/* Searches for a key that is there, or nearly so. */
static void check_search(const struct kv_table *pack)
{
    const struct kv_slice near = kv_record_key(records[rnd(pack->n_rows)]);
    uint8_t bytes[TEXT_BYTES];
    const struct kv_slice key = {bytes,
                                 rnd(3) ? near.size : rnd(rnd(9) ? near.size + 3 : TEXT_BYTES)};
    unsigned row = 0;
    bool is_equal;

    memset(bytes, any_byte(), sizeof bytes);
    memcpy(bytes, near.data, near.size);
    bytes[rnd(2) ? rnd(near.size + 1) : near.size] = any_byte();
    while (row < pack->n_rows && kv_slice_compare(kv_record_key(records[row]), key) < 0) {
        row++;
    }
    assert_int_equal(kv_table_search(pack, key, &is_equal), row);
    assert_int_equal(kv_table_has_key(pack, row - (row == pack->n_rows), key), is_equal);
    assert_int_equal(is_equal,
                     row < pack->n_rows && kv_slice_equal(kv_record_key(records[row]), key));
}

/* Frees the records. Returns the size of their pack. */
static size_t check_pack(size_t n, bool is_sorted)
{
    struct kv_table *pack = kv_pack_new(records, n, &slabs);
    const size_t size = pack->size;

    if (rnd(2) == 0 && kv_table_may_compress(pack)) {
        pack = kv_table_compress(pack, &slabs);
        assert_false(kv_table_may_compress(pack));
        assert_true(pack->size <= size);
        n_compressed += pack->size < size;
    }
    for (int i = 0; is_sorted && i < 200; i++) {
        check_search(pack);
    }
    for (size_t row = 0; row < n; row++) {
        struct kv_record *own = kv_pack_extract(pack, row, &slabs);

        assert_memory_equal(own, records[row], kv_record_size(records[row]));
        assert_memory_equal(kv_pack_copy(pack, row, &copies), own, kv_record_size(own));
        assert_int_equal(kv_pack_mod_revision(pack, row), own->mod_revision);
        kv_record_free(&slabs, own);
        kv_record_free(&slabs, records[row]);
    }
    kv_table_release(pack, &slabs);
    kv_copies_deinit(&copies);
    return size;
}

static void run(uint64_t seed)
{
    rnd_seed(seed);
    n_compressed = 0;
    for (int i = 0; i < PACKS; i++) {
        size_t n = 0;

        choose_kind();
        for (size_t left = 1 + rnd(i % 25 == 0 ? KV_TABLE_ROWS_MAX : 62); left > 0; left--) {
            records[n] = new_record(n);
            if (kv_pack_takes(records[n])) {
                n++;
            } else {
                kv_record_free(&slabs, records[n]);
            }
        }
        if (i % 2 == 0) {
            qsort((void *)records, n, sizeof(struct kv_record *), compare_keys);
        }
        if (n > 0) {
            (void)check_pack(n, i % 2 == 0);
        }
    }
    assert_true(n_compressed > 0);
}

static void a_pack_gives_back_its_records(void **state)
{
    (void)state;
    kv_test_each_seed(12, run);
}

static void neighbours_share_what_they_have_in_common(void **state)
{
    (void)state;
    for (unsigned row = 0; row < 62; row++) {
        char key[32];

        (void)snprintf(key, sizeof key, "user:%08u:visits", 4700 + row);
        records[row] = kv_record_new(&slabs, kv_slice_str(key), 8);
        kv_put_u64(records[row]->bytes + strlen(key), 3ull * row);
        records[row]->type = KV_MACHINE_TYPE_COUNTER;
        records[row]->create_revision = records[row]->mod_revision = 1000000 + 7 * row;
        records[row]->version = 1;
    }
    /* Two digits and a byte of the counter. */
    assert_in_range(check_pack(62, true), 62 * 3, 62 * 3 + 140);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pack_gives_back_its_records),
        cmocka_unit_test(neighbours_share_what_they_have_in_common),
    };
    int n_failed;

    kv_slabs_init(&slabs);
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    kv_slabs_deinit(&slabs);
    return n_failed;
}
