/* A machine that packs at random moments against one that never does: the same replies, events and
 * snapshots. KV_SEED replays one run. */
#include "common/budget.h"
#include "server/machine/events/events.h"
#include "server/machine/machine.h"
#include "server/machine/memory.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { STEPS = 1500, KEYS = 400, LARGE = 140, BURST = 40, MANY = 20000 };

static struct machine_rig packed, loose;
static struct kv_arena arena;

static const char *text_of(const char *stem, uint64_t number)
{
    char *text = kv_arena_alloc(&arena, 32);

    (void)snprintf(text, 32, "%s%u", stem, (unsigned)number);
    return text;
}

/* A few keys get many versions. */
static const char *any_key(void)
{
    return text_of("k/", rnd(rnd(2) ? 3 : KEYS));
}

static int64_t any_revision(void)
{
    const struct kv_store *store = &loose.machine->store;

    return store->revision -
           (int64_t)rnd((uint64_t)(store->revision - store->history.oldest_revision) + 1);
}

static Kv__Request *any_write(const char *key, uint64_t kind)
{
    static const char zeros[KV_TABLE_ROW_BYTES_MAX];
    const unsigned at = (unsigned)rnd(4 * (uint64_t)LARGE), n = rnd(20) == 0 ? LARGE : 1;

    switch (kind) {
    case 0:
        return call_delete(&arena, key, true);
    case 1:
        return call_put_bytes(&arena, key, zeros, sizeof zeros - rnd(30));
    case 2:
        return call_put_ttl(&arena, key, "ends", 1 + rnd(3000));
    case 3:
        return call_hash_set_ttl(&arena, "k/hash", at, n, 1 + rnd(9000));
    case 4:
        return rnd(3) ? call_zset_add(&arena, "k/zset", at, n) : call_zset_pop(&arena, "k/zset", n);
    case 5:
        return (rnd(3) ? call_list_push : call_list_pop)(&arena, "k/list", rnd(2), n);
    case 6:
        return call_rename(&arena, rnd(20) ? any_key() : "k/zset", key, false);
    default:
        return call_put(&arena, key, text_of("v", rnd(200)));
    }
}

static Kv__Request *any_read(void)
{
    Kv__Request *request;

    switch (rnd(6)) {
    case 0:
        request = call_key_history(&arena, any_key(), 0, rnd(2) ? any_revision() : 0);
        request->key_history->limit = rnd(5);
        request->key_history->descending = rnd(2) == 0;
        return request;
    case 1:
        request = call_range(&arena, "k/", any_revision());
        request->range->order_by = (Kv__RangeOrder)rnd(5);
        request->range->descending = rnd(2) == 0;
        request->range->min_mod_revision = rnd(2) ? any_revision() : 0;
        request->range->limit = rnd(9);
        request->range->with_total = true;
        return request;
    case 2:
        return call_hash_get_all(&arena, "k/hash", any_revision());
    case 3:
        return call_count(&arena, "k/", any_revision());
    default:
        return call_get(&arena, any_key(), any_revision());
    }
}

/* Every third one fails at its end, and is undone. */
static Kv__Request *any_txn(void)
{
    Kv__Request *txn = call_txn(&arena);
    const char *key = any_key();

    for (uint64_t n = 1 + rnd(12); n > 0; n--) {
        call_then(&arena, txn, any_write(rnd(4) ? key : any_key(), rnd(30)));
    }
    call_then(&arena, txn, call_exists(&arena, key, any_revision()));
    return rnd(3) ? txn : call_then(&arena, txn, call_get(&arena, key, INT32_MAX));
}

/* Frees both. */
static void assert_same(struct kv_buf bytes[2])
{
    assert_int_equal(bytes[0].size, bytes[1].size);
    assert_memory_equal(bytes[0].data, bytes[1].data, bytes[0].size);
    kv_buf_deinit(&bytes[0]);
    kv_buf_deinit(&bytes[1]);
}

static void ask_both(Kv__Request *request, bool is_write)
{
    struct kv_buf bytes[2];

    for (int i = 0; i < 2; i++) {
        Kv__Reply *reply =
            (is_write ? machine_rig_write : machine_rig_read)(i ? &packed : &loose, request);

        kv_buf_init(&bytes[i], 16 * KV_MIB);
        bytes[i].size =
            kv__reply__pack(reply, kv_buf_reserve(&bytes[i], kv__reply__get_packed_size(reply)));
        kv__reply__free_unpacked(reply, NULL);
    }
    assert_same(bytes);
    /* The work of a write decides whether it is refused. */
    if (is_write) {
        assert_int_equal(packed.machine->store.work, loose.machine->store.work);
        assert_int_equal(packed.machine->store.passed, loose.machine->store.passed);
    }
}

static void compare_events(void)
{
    const struct kv_event_query query = {
        .kinds = UINT8_MAX, .types = UINT16_MAX, .with_previous = true};
    const int64_t from = any_revision() + 1;
    struct kv_buf bytes[2];

    for (int i = 0; i < 2; i++) {
        struct kv_event_position position = {.revision = from};
        struct kv_event_piece piece = {
            .max_bytes = KV_MIB, .max_records = 500, .to_revision = loose.machine->store.revision};

        kv_buf_init(&bytes[i], 16 * KV_MIB);
        kv_machine_read_events((i ? packed : loose).machine, &query, &position, &piece, &bytes[i]);
    }
    assert_same(bytes);
}

static void take_step(void)
{
    const char *key = any_key();
    const uint64_t kind = rnd(12);

    for (uint64_t n = rnd(20) == 0 ? rnd(BURST) : 1; n > 0; n--) {
        ask_both(rnd(8) ? any_write(key, kind) : any_txn(), true);
    }
    if (rnd(200) == 0) {
        ask_both(call_compact(&arena, any_revision()), true);
    }
    ask_both(any_read(), false);
    if (rnd(20) == 0) {
        compare_events();
    }
    kv_arena_reset(&arena);
}

/* The views are read after further changes, and after history was cut. */
static void compare_snapshots(void)
{
    struct kv_machine_view *views[2];
    struct kv_buf bytes[2];

    assert_int_equal(kv_machine_view_open(loose.machine, &views[0]), 0);
    assert_int_equal(kv_machine_view_open(packed.machine, &views[1]), 0);
    for (uint64_t n = rnd(30); n > 0; n--) {
        take_step();
    }
    ask_both(call_compact(&arena, any_revision()), true);
    for (int i = 0; i < 2; i++) {
        kv_buf_init(&bytes[i], 16 * KV_MIB);
        assert_int_equal(kv_machine_view_read(views[i], &bytes[i], 16 * KV_MIB), 0);
        kv_machine_view_close((i ? packed : loose).machine, views[i]);
    }
    assert_same(bytes);
    kv_machine_check_invariants(packed.machine);
}

static void open_both(uint64_t seed, unsigned chunk_bits)
{
    rnd_seed(seed);
    kv_arena_init(&arena, 64 * KV_MIB);
    machine_rig_open(&packed, seed);
    machine_rig_open(&loose, seed);
    packed.machine->store.history.chunk_bits = chunk_bits;
    packed.checks = loose.checks = false;
    loose.is_loose = true;
}

static void close_both(void)
{
    machine_rig_close(&packed);
    machine_rig_close(&loose);
    kv_arena_deinit(&arena);
}

static void run(uint64_t seed)
{
    open_both(seed, 4 + (unsigned)(seed % 5));
    packed.version = loose.version = seed % 4 == 0 ? 10 : packed.version;
    for (int step = 0; step < STEPS; step++) {
        take_step();
        if (rnd(200) == 0) {
            compare_snapshots();
        }
        if (step > STEPS / 2 && rnd(400) == 0) {
            machine_rig_reload(&packed);
        }
    }
    close_both();
}

static void packing_changes_no_answer(void **state)
{
    (void)state;
    kv_test_each_seed(8, run);
}

static void fill_both(void)
{
    open_both(1, 10);
    for (unsigned i = 0; i < MANY; i++) {
        ask_both(call_put(&arena, text_of("k/", MANY + i), "value"), true);
        ask_both(call_counter_add(&arena, "hot", 1), true);
    }
    while (kv_machine_pack(packed.machine, KV_DEFRAG_WORK)) {
    }
}

static size_t bytes_of(const struct machine_rig *rig)
{
    return rig->machine->store.slabs.used_bytes + rig->machine->store.slabs.plain_bytes;
}

static void what_history_lists_is_packed(void **state)
{
    (void)state;
    fill_both();
    assert_int_equal(packed.machine->store.history.n_events, 2 * MANY);
    assert_in_range(bytes_of(&packed), 1, bytes_of(&loose) / 6);
    machine_rig_reload(&packed);
    assert_in_range(bytes_of(&packed), 1, bytes_of(&loose) / 6);
    close_both();
}

/* The keys are replaced just before the oldest revision. All later changes go to a counter. */
static void load_hot_keys(unsigned n_large, uint64_t short_limit)
{
    static const uint8_t large[KV_MIB];
    const size_t large_bytes = n_large * sizeof large;
    size_t loose_bytes;

    open_both(1, 10);
    for (unsigned i = 0; i < n_large; i++) {
        ask_both(call_put_bytes(&arena, text_of("a/", i), large, sizeof large), true);
    }
    for (unsigned i = 0; i < MANY; i++) {
        ask_both(call_put(&arena, text_of("k/", MANY + i / 2), "value"), true);
    }
    ask_both(call_compact(&arena, kv_machine_revision(packed.machine)), true);
    for (unsigned i = 0; i < MANY; i++) {
        ask_both(call_counter_add(&arena, "hot", 1), true);
    }
    machine_rig_reload(&packed);
    loose_bytes = bytes_of(&packed) - large_bytes;
    while (kv_machine_pack(packed.machine, KV_DEFRAG_WORK)) {
    }
    assert_in_range(bytes_of(&packed) - large_bytes, 1, loose_bytes / 2);

    kv_budget_set_limit(short_limit);
    machine_rig_reload(&packed);
    kv_budget_set_limit(0);
    assert_in_range(bytes_of(&packed) - large_bytes, 1, loose_bytes / 2);
    close_both();
}

static void keys_that_look_hot_are_loaded_loose_unless_memory_is_short(void **state)
{
    (void)state;
    load_hot_keys(0, KV_MIB);
    load_hot_keys(3, 32 * KV_MIB); /* only the large values make the memory short */
}

static void a_long_look_keeps_few_copies(void **state)
{
    Kv__Request *reads[5];

    (void)state;
    fill_both();
    reads[0] = call_count(&arena, "k/", MANY);
    reads[1] = call_range(&arena, "k/", 0);
    reads[1]->range->max_mod_revision = 9;
    reads[2] = call_range(&arena, "k/", MANY);
    reads[2]->range->order_by = KV__RANGE_ORDER__ORDER_MOD;
    reads[2]->range->limit = 3;
    reads[3] = call_key_history(&arena, "hot", 0, 9);
    reads[4] = call_key_history(&arena, "hot", 0, 0);
    reads[4]->key_history->limit = 3;
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        ask_both(reads[i], false);
        kv_machine_read(packed.machine, reads[i], NULL, NULL);
        assert_in_range(packed.machine->store.copies.used, 0, 4096);
    }
    close_both();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(packing_changes_no_answer),
        cmocka_unit_test(what_history_lists_is_packed),
        cmocka_unit_test(keys_that_look_hot_are_loaded_loose_unless_memory_is_short),
        cmocka_unit_test(a_long_look_keeps_few_copies),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
