/* What a write will touch is known before it is proposed, for each command that can touch much:
 * other clients wait for one that is taken for small. */
#include "common/limits.h"
#include "server/machine/commands/requests.h"
#include "server/machine/commands/types/removals.h"
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/machine/request_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { MANY = 2000, NAME_BYTES = 8 };

static struct machine_rig rig;
static struct kv_arena arena;

static Kv__Request *new_request(Kv__Request__CommandCase command_case)
{
    Kv__Request *request = kv_arena_alloc(&arena, sizeof *request);

    kv__request__init(request);
    request->command_case = command_case;
    return request;
}

static ProtobufCBinaryData name_of(unsigned i)
{
    char *name = kv_arena_alloc(&arena, NAME_BYTES);

    return (ProtobufCBinaryData){(size_t)snprintf(name, NAME_BYTES, "p%u", i), (uint8_t *)name};
}

static Kv__Request *put_many(void)
{
    Kv__Request *request = new_request(KV__REQUEST__COMMAND_PUT_MANY);
    Kv__PutMany *command = request->put_many = kv_arena_alloc(&arena, sizeof *command);

    kv__put_many__init(command);
    command->n_pairs = MANY;
    command->pairs = kv_arena_alloc(&arena, MANY * sizeof(Kv__StringPair *));
    for (unsigned i = 0; i < MANY; i++) {
        command->pairs[i] = kv_arena_alloc(&arena, sizeof(Kv__StringPair));
        kv__string_pair__init(command->pairs[i]);
        command->pairs[i]->key = name_of(i);
    }
    return request;
}

static Kv__Request *touch_many(void)
{
    Kv__Request *request = new_request(KV__REQUEST__COMMAND_TOUCH);
    Kv__Touch *command = request->touch = kv_arena_alloc(&arena, sizeof *command);

    kv__touch__init(command);
    command->n_keys = MANY;
    command->keys = kv_arena_alloc(&arena, MANY * sizeof *command->keys);
    for (unsigned i = 0; i < MANY; i++) {
        command->keys[i] = name_of(i);
    }
    return request;
}

static void expect_known(const char *name, Kv__Request *request)
{
    const uint64_t estimate =
        kv_machine_estimate(rig.machine, request, kv__request__get_packed_size(request));

    machine_rig_expect(&rig, request, KV__CODE__OK);
    print_message("%s: %llu of %llu\n",
                  name,
                  (unsigned long long)estimate,
                  (unsigned long long)kv_machine_effort(rig.machine));
    assert_true(kv_machine_effort(rig.machine) > KV_LARGE_WRITE_ELEMENTS);
    assert_true(estimate > KV_LARGE_WRITE_ELEMENTS);
    kv_arena_reset(&arena);
}

static void large_writes_are_known_before(void **state)
{
    (void)state;
    machine_rig_open(&rig, 1);
    kv_arena_init(&arena, 16 * KV_MIB);
    expect_known("put_many", put_many());
    expect_known("touch", touch_many());
    expect_known("delete", call_delete_prefix(&arena, "p"));
    expect_known("hash_set", call_hash_set(&arena, "hash", 0, MANY, "x"));
    expect_known("hash_delete", call_hash_delete(&arena, "hash", 0, MANY - 1));
    expect_known("set_add", call_set_add(&arena, "set", 0, MANY));
    expect_known("copy", call_copy(&arena, "set", "other", false));
    expect_known("set_remove", call_set_remove(&arena, "set", 0, MANY));
    expect_known("zset_add", call_zset_add(&arena, "zset", 0, MANY));
    expect_known("zset_pop", call_zset_pop(&arena, "zset", MANY));
    expect_known("list_push", call_list_push(&arena, "list", false, MANY));
    expect_known("list_pop", call_list_pop(&arena, "list", false, MANY));
    kv_arena_deinit(&arena);
    machine_rig_close(&rig);
}

/* Takes the request. */
static void expect_removed(Kv__Request *request)
{
    const struct kv_store *store = &rig.machine->store;
    const uint64_t before = kv_tree_count(&store->elements);
    const uint64_t estimate =
        request->command_case == KV__REQUEST__COMMAND_LIST_TRIM
            ? kv_estimate_list_trim(store, request->list_trim)
            : kv_estimate_zset_remove_range(store, request->zset_remove_range);

    machine_rig_expect(&rig, request, KV__CODE__OK);
    assert_int_equal(estimate, before - kv_tree_count(&store->elements));
    kv__request__free_unpacked(request, NULL);
}

static void a_trim_is_as_large_as_what_it_removes(void **state)
{
    (void)state;
    machine_rig_open(&rig, 1);
    kv_arena_init(&arena, 16 * KV_MIB);
    expect_known("zset_add", call_zset_add(&arena, "z", 0, MANY));
    expect_known("list_push", call_list_push(&arena, "l", false, MANY));
    expect_removed(request_of("list_trim { key: 'l' first: 7 last: -3 }"));
    expect_removed(request_of("list_trim { key: 'none' }"));
    expect_removed(
        request_of("zset_remove_range { key: 'z' span { scores { max { score: 2 } } } }"));
    expect_removed(request_of("zset_remove_range { key: 'z' span { ranks { last: -9 } } }"));
    expect_removed(request_of("zset_remove_range { key: 'none' span { ranks { } } }"));
    kv_arena_deinit(&arena);
    machine_rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(large_writes_are_known_before),
                                       cmocka_unit_test(a_trim_is_as_large_as_what_it_removes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
