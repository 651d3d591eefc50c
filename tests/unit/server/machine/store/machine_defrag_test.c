/* The defragmentation gives slack back, and changes nothing else. The property tests that use
 * machine_rig move every record all the time. */
#include "common/sanitizers.h"
#include "server/machine/machine.h"
#include "server/machine/memory.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { KEYS = 60000, VALUE_BYTES = 1000, STEPS_MAX = 10000 };

static void apply(struct kv_machine *machine, const Kv__Request *request)
{
    const uint64_t index = kv_machine_applied_index(machine) + 1;

    assert_int_equal(kv_machine_begin(machine, index, KV_MACHINE_VERSION, (int64_t)index), 0);
    assert_true(kv_machine_execute(machine, request, NULL, NULL));
    kv_machine_end(machine);
}

/* Size 0 deletes. */
static void write_key(struct kv_machine *machine, unsigned number, size_t size)
{
    static const char value[8 * VALUE_BYTES];
    struct kv_arena arena;
    char key[16];

    kv_arena_init(&arena, KV_MIB);
    snprintf(key, sizeof key, "k%u", number * 7919 % KEYS);
    apply(machine,
          size > 0 ? call_put_bytes(&arena, key, value, size) : call_delete(&arena, key, false));
    kv_arena_deinit(&arena);
}

/* Leaves every fourth key, so that no slab is empty. With history, these are in the event log. */
static struct kv_machine *open_with_holes(size_t size, bool keeps_history)
{
    const unsigned n = (unsigned)((size_t)KEYS * VALUE_BYTES / size);
    struct kv_machine *machine;

    assert_int_equal(kv_machine_open(&machine), 0);
    machine->settings.history_bytes = 0;
    for (unsigned i = 0; i < n; i++) {
        write_key(machine, i, size);
    }
    for (unsigned i = 0; i < n; i++) {
        if (i % 4 != 0) {
            write_key(machine, i, 0);
        }
    }
    machine->settings.history_bytes = keeps_history ? KV_DATA_BYTES_MAX : 0;
    for (unsigned i = 0; i < n && keeps_history; i += 8) {
        write_key(machine, i, size);
    }
    return machine;
}

static struct kv_machine_memory memory_of(const struct kv_machine *machine)
{
    struct kv_machine_memory memory;

    kv_machine_memory_get(machine, &memory);
    return memory;
}

static void defragment(struct kv_machine *machine)
{
    unsigned steps = 0;

    while (kv_machine_defragment(machine, KV_DEFRAG_WORK)) {
        assert_true(++steps < STEPS_MAX);
    }
}

static void slack_is_given_back(void **state)
{
    (void)state;
    if (KV_ASAN || KV_TSAN) {
        skip(); /* all pieces are malloc's */
    }
    for (unsigned i = 0; i < 4; i++) {
        struct kv_machine *machine = open_with_holes(i / 2 ? 5 * VALUE_BYTES : VALUE_BYTES, i % 2);
        const uint64_t hash = kv_machine_state_hash(machine);

        assert_true(memory_of(machine).slack_bytes > 32 * KV_MIB);
        defragment(machine);
        assert_in_range(memory_of(machine).slack_bytes, 0, KV_DEFRAG_SLACK_BYTES_MIN);
        assert_int_equal(kv_machine_state_hash(machine), hash);
        kv_machine_check_invariants(machine);
        kv_slabs_check_invariants(&machine->store.slabs);
        kv_machine_close(machine);
    }
}

static void nothing_moves_while_a_view_is_open(void **state)
{
    struct kv_machine *machine = open_with_holes(VALUE_BYTES, false);
    const uint64_t slack_bytes = memory_of(machine).slack_bytes;
    struct kv_tree_pin pin;

    (void)state;
    kv_tree_pin(&machine->store.tree, &pin, NULL);
    defragment(machine);
    assert_in_range(memory_of(machine).slack_bytes + KV_BLOCK_BYTES, slack_bytes, UINT64_MAX);
    kv_tree_unpin(&machine->store.tree, &pin);
    defragment(machine);
    assert_in_range(memory_of(machine).slack_bytes, 0, KV_DEFRAG_SLACK_BYTES_MIN);
    kv_machine_close(machine);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slack_is_given_back),
        cmocka_unit_test(nothing_moves_while_a_view_is_open),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
