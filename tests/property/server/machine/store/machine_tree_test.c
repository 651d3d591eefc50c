/* The counted tree against a sorted array: puts and removals at random and in order, with
 * prefetches and packing, and with pins whose views must not change. KV_SEED replays one run. */
#include "server/machine/store/tree/tree.h"

#include "server/machine/store/tree/tree_internal.h"
#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 3000, STEPS = 12000, PINS = 4 };

/* What the tree should hold: by key number the mod_revision of its record, 0 none; negative a
 * tombstone. */
struct model {
    int64_t records[KEYS];
};

static struct kv_slabs slabs;
static struct kv_copies copies;
static struct kv_tree tree;
static struct model model;

struct pinned {
    bool used;
    struct kv_tree_pin pin;
    struct model model;
};
static struct pinned pins[PINS];

static struct kv_slice key_of(unsigned number, char text[24])
{
    snprintf(text, 24, "%s%05u", number % 2 ? "key" : "a-longer-key-", number / 2);
    return kv_slice_str(text);
}

static int compare_numbers(const void *a, const void *b)
{
    char x[24], y[24];

    return kv_slice_compare(key_of(*(const unsigned *)a, x), key_of(*(const unsigned *)b, y));
}

static unsigned order[KEYS];

static void put(unsigned number, int64_t revision, bool tombstone)
{
    char text[24];
    struct kv_record *record = kv_record_new(&slabs, key_of(number, text), 0);
    struct kv_record *former;

    record->mod_revision = revision;
    record->tombstone = tombstone;
    former = kv_tree_put(&tree, record);
    assert_true((former != NULL) == (model.records[number] != 0));
    if (former) {
        assert_int_equal(former->mod_revision, llabs(model.records[number]));
        kv_tree_retire_record(&tree, former);
    }
    model.records[number] = tombstone ? -revision : revision;
}

static void assert_same(const struct kv_record *a, const struct kv_record *b)
{
    assert_true(!a == !b);
    if (a) {
        assert_memory_equal(a, b, kv_record_size(a));
    }
}

static void take(unsigned number)
{
    char text[24];
    struct kv_record *other = kv_record_new(&slabs, key_of(number, text), 0);
    struct kv_record *record = kv_tree_find(&tree, key_of(number, text));

    assert_true((record != NULL) == (model.records[number] != 0));
    assert_false(kv_tree_remove_record(&tree, other));
    kv_record_free(&slabs, other);
    if (record && record->tombstone && number % 2 == 0) {
        assert_true(kv_tree_remove_record(&tree, record));
    } else {
        other = kv_tree_remove(&tree, key_of(number, text));
        assert_same(other, record);
        record = other;
    }
    assert_null(kv_tree_find(&tree, key_of(number, text)));
    if (record) {
        kv_tree_retire_record(&tree, record);
    }
    model.records[number] = 0;
}

/* Order, content, counts, ranks and n-th of a view. */
static void check_view(const struct kv_tree *view, const struct model *expected)
{
    struct kv_tree_cursor cursor;
    uint64_t live = 0;
    char text[24];

    kv_tree_check_invariants(view);
    kv_tree_seek(view, kv_slice_of(NULL, 0), &cursor);
    for (unsigned i = 0; i < KEYS; i++) {
        int64_t revision = expected->records[order[i]];
        struct kv_record *record = kv_tree_find(view, key_of(order[i], text));

        if (revision == 0) {
            assert_null(record);
            continue;
        }
        assert_non_null(record);
        assert_same(record, kv_tree_cursor_get(&cursor));
        assert_int_equal(record->mod_revision, llabs(revision));
        kv_tree_next(&cursor);
        if (i % 97 == 0) {
            assert_int_equal(kv_tree_rank(view, kv_record_key(record)), live);
            assert_int_equal(kv_tree_rank_of(view, kv_record_key(record)), live);
        }
        if (revision > 0) {
            if (i % 89 == 0) {
                assert_same(kv_tree_nth(view, live), record);
            }
            live++;
        }
    }
    assert_null(kv_tree_cursor_get(&cursor));
    assert_int_equal(kv_tree_count(view), live);
}

/* Backwards from the end, and from before each of some keys. */
static void check_backwards(void)
{
    struct kv_tree_cursor cursor;
    unsigned i = KEYS;
    char text[24];

    kv_tree_seek_before(&tree, kv_slice_of(NULL, 0), false, &cursor);
    while (i-- > 0) {
        struct kv_record *record = kv_tree_cursor_get(&cursor);

        if (model.records[order[i]] == 0) {
            continue;
        }
        assert_non_null(record);
        assert_true(kv_slice_equal(kv_record_key(record), key_of(order[i], text)));
        kv_tree_previous(&cursor);
    }
    assert_null(kv_tree_cursor_get(&cursor));
    i = (unsigned)rnd(KEYS);
    kv_tree_seek_before(&tree, key_of(order[i], text), true, &cursor);
    while (i > 0 && model.records[order[i - 1]] == 0) {
        i--;
    }
    assert_true((kv_tree_cursor_get(&cursor) == NULL) == (i == 0));
    if (i > 0) {
        assert_true(
            kv_slice_equal(kv_record_key(kv_tree_cursor_get(&cursor)), key_of(order[i - 1], text)));
    }
}

/* The next live record from a key on, and the one before it. Where whole stretches died, they are
 * passed over. */
static void check_skipping(void)
{
    struct kv_tree_cursor cursor;
    unsigned at = (unsigned)rnd(KEYS);
    unsigned i = at;
    char text[24];

    kv_tree_seek(&tree, key_of(order[at], text), &cursor);
    kv_tree_skip_dead(&cursor, true);
    while (i < KEYS && model.records[order[i]] <= 0) {
        i++;
    }
    assert_true((kv_tree_cursor_get(&cursor) == NULL) == (i == KEYS));
    assert_true(i == KEYS ||
                kv_slice_equal(kv_record_key(kv_tree_cursor_get(&cursor)), key_of(order[i], text)));
    i = at;
    kv_tree_seek_before(&tree, key_of(order[at], text), true, &cursor);
    kv_tree_skip_dead(&cursor, false);
    while (i > 0 && model.records[order[i - 1]] <= 0) {
        i--;
    }
    assert_true((kv_tree_cursor_get(&cursor) == NULL) == (i == 0));
    assert_true(i == 0 || kv_slice_equal(kv_record_key(kv_tree_cursor_get(&cursor)),
                                         key_of(order[i - 1], text)));
}

/* Changes neighbours that are found by their rank, as the pops and pushes of a list do. */
static void change_by_rank(int step)
{
    const unsigned first = (unsigned)rnd(KEYS);
    struct kv_pack_key memory;
    uint64_t rank = 0;
    char text[24];

    for (unsigned i = 0; i < KEYS && i < first + 40; i++) {
        if (i >= first && model.records[order[i]] > 0) {
            assert_true(
                kv_slice_equal(kv_tree_move_to_nth(&tree, rank, &memory), key_of(order[i], text)));
        }
        if (i >= first && rnd(4) == 0) {
            take(order[i]);
        } else if (i >= first) {
            put(order[i], step, rnd(2) == 0);
        }
        rank += model.records[order[i]] > 0;
    }
}

/* Tombstones for a stretch of keys. */
static void bury(int step)
{
    unsigned at = (unsigned)rnd(KEYS);

    for (unsigned i = at; i < KEYS && i < at + 300; i++) {
        put(order[i], step, true);
    }
}

/* Leaves hints for the key and others. These are used at once, or after the tree has changed. */
static void prefetch(unsigned number)
{
    char texts[KV_TREE_PREFETCH_KEYS][24];
    struct kv_slice keys[KV_TREE_PREFETCH_KEYS];
    const size_t n = rnd(KV_TREE_PREFETCH_KEYS + 1);

    for (size_t i = 0; i < n; i++) {
        keys[i] = key_of(i == 0 ? number : (unsigned)rnd(KEYS), texts[i]);
    }
    kv_tree_prefetch_many(&tree, keys, n);
}

/* Packs the older records of some leaves. */
static void pack(int step)
{
    char text[24];
    const struct kv_slice from = key_of((unsigned)rnd(KEYS), text);
    struct kv_buf key;

    while (kv_tree_reclaim(&tree, KEYS)) {
    }
    kv_buf_init(&key, sizeof text);
    assert_int_equal(kv_buf_append(&key, from.data, from.size), 0);
    for (uint64_t n = rnd(100); n > 0; n--) {
        (void)kv_tree_pack_leaf(&tree, &key, step - (int64_t)rnd(500), rnd(2));
    }
    kv_buf_deinit(&key);
}

static void end_pins(void)
{
    for (int i = 0; i < PINS; i++) {
        if (pins[i].used) {
            check_view(&pins[i].pin.view, &pins[i].model);
            kv_tree_unpin(&tree, &pins[i].pin);
            pins[i].used = false;
        }
    }
}

static void toggle_pin(void)
{
    struct pinned *pinned = &pins[rnd(PINS)];

    if (!pinned->used) {
        kv_tree_pin(&tree, &pinned->pin, &copies);
        pinned->model = model;
        pinned->used = true;
        return;
    }
    check_view(&pinned->pin.view, &pinned->model);
    kv_tree_unpin(&tree, &pinned->pin);
    pinned->used = false;
}

static void run(uint64_t seed)
{
    bool grows = true;

    rnd_seed(seed);
    memset(&model, 0, sizeof model);
    kv_slabs_init(&slabs);
    kv_tree_init(&tree, &slabs, &copies);
    if (seed % 12 >= 6) {
        tree.slots = 8;
    }
    for (int step = 1; step <= STEPS; step++) {
        unsigned number = seed % 3 == 0 ? order[step % KEYS] : (unsigned)rnd(KEYS);

        if (rnd(2000) == 0) {
            grows = !grows;
        }
        if (rnd(20) == 0) {
            prefetch(number);
        }
        if (rnd(10) < (grows ? 8 : 2)) {
            put(number, step, rnd(5) == 0);
        } else {
            take(number);
        }
        if (rnd(200) == 0) {
            change_by_rank(step);
        }
        if (seed % 2 && rnd(400) == 0) {
            toggle_pin();
        }
        if (seed % 4 == 0 && rnd(500) == 0) {
            bury(step);
        }
        if (seed % 5 != 0 && rnd(tree.pins ? 2000 : 200) == 0) {
            end_pins();
            pack(step);
        }
        kv_copies_reset(&copies);
        if (step % 50 == 0) {
            check_skipping();
        }
        if (step % 3000 == 0) {
            check_view(&tree, &model);
            check_backwards();
        }
    }
    end_pins();
    /* Down to nothing, so that every merge is met. */
    for (unsigned i = 0; i < KEYS; i++) {
        take(seed % 2 ? order[i] : (unsigned)(i * 7919 % KEYS));
    }
    check_view(&tree, &model);
    kv_tree_deinit(&tree);
    kv_copies_deinit(&copies);
    kv_slabs_deinit(&slabs);
}

static void the_tree_is_a_sorted_array(void **state)
{
    (void)state;
    for (unsigned i = 0; i < KEYS; i++) {
        order[i] = i;
    }
    qsort(order, KEYS, sizeof order[0], compare_numbers);
    kv_test_each_seed(12, run);
}

/* Appended or put, alone or mixed: the same content; a key that is not behind all is refused. */
static void keys_in_order_are_appended(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        rnd_seed(seed);
        memset(&model, 0, sizeof model);
        kv_slabs_init(&slabs);
        kv_tree_init(&tree, &slabs, &copies);
        for (unsigned i = 0; i < KEYS; i++) {
            char text[24];
            struct kv_record *record = kv_record_new(&slabs, key_of(order[i], text), 0);

            record->mod_revision = i + 1;
            record->tombstone = rnd(9) == 0;
            model.records[order[i]] = record->tombstone ? -(int64_t)(i + 1) : i + 1;
            assert_true(kv_tree_append(&tree, record));
            if (rnd(5) == 0) {
                put(order[rnd(i + 1)], i + 1, rnd(2) != 0);
            }
            if (rnd(50) == 0) {
                record = kv_record_new(&slabs, key_of(order[i - rnd(i < 9 ? 1 : 9)], text), 0);
                assert_false(kv_tree_append(&tree, record));
                kv_record_free(&slabs, record);
            }
        }
        check_view(&tree, &model);
        kv_tree_deinit(&tree);
        kv_copies_deinit(&copies);
        kv_slabs_deinit(&slabs);
    }
}

static void leaves_are_appended_whole(void **state)
{
    (void)state;
    rnd_seed(1);
    kv_slabs_init(&slabs);
    kv_tree_init(&tree, &slabs, &copies);
    for (unsigned i = 0; i < KEYS;) {
        struct kv_record *records[KV_TREE_LEAF_RECORDS];
        const uint64_t most = 1 + rnd(KV_TREE_LEAF_RECORDS);
        unsigned n = 0;
        char text[24];

        for (; n < most && i < KEYS; n++, i++) {
            const struct kv_slice key = key_of(order[i], text);

            records[n] = kv_record_new(&slabs, key, rnd(5) == 0 ? KV_TABLE_ROW_BYTES_MAX : 0);
            memset(records[n]->bytes + key.size, 'v', records[n]->value_size);
            model.records[order[i]] = records[n]->mod_revision = i + 1;
        }
        kv_tree_append_leaf(&tree, records, n);
    }
    check_view(&tree, &model);
    kv_tree_deinit(&tree);
    kv_copies_deinit(&copies);
    kv_slabs_deinit(&slabs);
}

static void each_byte_of_a_key_is_compared(void **state)
{
    uint8_t a[48] = {0}, b[48] = {0};

    (void)state;
    for (size_t at = 0; at < sizeof a; at++) {
        b[at] = 1;
        for (size_t size = 0; size <= sizeof a; size++) {
            assert_int_equal(kv_tree_same_bytes(a, b, size), size <= at);
        }
        b[at] = 0;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_tree_is_a_sorted_array),
        cmocka_unit_test(keys_in_order_are_appended),
        cmocka_unit_test(each_byte_of_a_key_is_compared),
        cmocka_unit_test(leaves_are_appended_whole),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
