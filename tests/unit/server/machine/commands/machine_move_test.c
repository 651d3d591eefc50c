/* The rules of a move, and its limits (docs/internals/shards/moves.md). */
#include "proto/bytes.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/move_rig.h"
#include "tests/support/c/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define EXPECT(expected, reply) assert_int_equal((reply)->code, KV__CODE__##expected)
#define SEND(shard, ...) move_rig_send(shard, request_of(__VA_ARGS__))
#define STEP(move, step) move_rig_step(move, KV__MOVE_STEP__STEP_##step, 0)
#define END(move, outcome) \
    move_rig_step(move, KV__MOVE_STEP__STEP_END, KV__MOVE_OUTCOME__MOVE_##outcome)

/* With this seed, a chunk of the history of shard 2 is long enough for a series. */
enum { SEED = 5, PIECE_RECORDS = 8, HOUR_MS = 3600000 };

static struct kv_arena arena;

static int set_up(void **state)
{
    (void)state;
    kv_arena_init(&arena, 64 * KV_MIB);
    move_rig_open(SEED, PIECE_RECORDS);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    move_rig_reload(1);
    move_rig_reload(2);
    move_rig_close();
    kv_arena_deinit(&arena);
    return 0;
}

static struct kv_machine *machine_of(uint32_t shard)
{
    return move_rig_shard(shard)->machine;
}

static void set(uint32_t shard, const char *name, uint64_t value)
{
    EXPECT(OK, move_rig_ask(shard, call_config_set(&arena, name, value)));
}

static void put_keys(char tag, unsigned n)
{
    while (n-- > 0) {
        EXPECT(OK, SEND(1, "put { key: 'k{%c}%u' value: 'v' }", tag, n));
    }
}

static void catch_up(struct move_rig_move move)
{
    while (!move_rig_copy(move)->caught_up) {
    }
}

static void clear_up(uint32_t shard)
{
    while (kv_machine_next_due_ms(machine_of(shard)) <= machine_of(shard)->cluster_time_ms) {
        move_rig_pass_time(0);
    }
}

static void steps_repeat_and_only_the_target_decides(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");
    const Kv__ShardState *source;
    Kv__MovePiece *piece;

    (void)state;
    put_keys('b', 3 * PIECE_RECORDS);
    assert_int_equal(STEP(move_rig_plan(1, 2, "a"), BEGIN)->move_step->number, move.id.number);
    EXPECT(CONDITION_FAILED, STEP(move_rig_plan(1, 3, "b"), BEGIN));
    EXPECT(OK, STEP(move, ACCEPT));
    EXPECT(CONDITION_FAILED, END(move, TAKEN));
    piece = move_rig_copy(move);
    assert_true(piece->caught_up && !piece->is_final);
    EXPECT(OK, move_rig_write(move, piece));
    EXPECT(OK, STEP(move, FENCE));
    EXPECT(OK, STEP(move, FENCE));
    source = SEND(1, "shard_get { }")->shard_get;
    assert_true(source->move->fenced && source->handovers == 1 && source->self->move_target == 2);
    assert_int_equal(SEND(1, "get { key: 'a' }")->hint->shard, 2);
    EXPECT(CONDITION_FAILED, END(move, OPEN));
    piece = move_rig_copy(move);
    assert_int_equal(move_rig_write(move, piece)->move_write->outcome,
                     KV__MOVE_OUTCOME__MOVE_TAKEN);
    assert_int_equal(STEP(move, REFUSE)->move_step->outcome, KV__MOVE_OUTCOME__MOVE_TAKEN);
    EXPECT(OK, END(move, TAKEN));
    EXPECT(OK, END(move, TAKEN));
    EXPECT(CONDITION_FAILED, END(move, REFUSED));
    EXPECT(CONDITION_FAILED, STEP(move_rig_plan(1, 2, "a"), BEGIN));
    EXPECT(OK, SEND(2, "put { key: 'a' }"));
}

static void a_refusal_outlives_its_move(void **state)
{
    const struct move_rig_move first = move_rig_start(1, 2, "a");
    struct move_rig_move second = first, foreign = first;

    (void)state;
    foreign.id.sharded_id++;
    EXPECT(CONDITION_FAILED, STEP(foreign, REFUSE));
    EXPECT(OK, END(first, OPEN));
    second.id.number = 1000;
    assert_int_equal(STEP(second, BEGIN)->move_step->number, 1001);
    second.id.number++;
    EXPECT(OK, STEP(second, REFUSE));
    EXPECT(OK, STEP(first, REFUSE));
    EXPECT(CONDITION_FAILED, STEP(second, ACCEPT));
    EXPECT(CONDITION_FAILED, STEP(first, ACCEPT));
    EXPECT(OK, END(second, REFUSED));
    assert_int_equal(move_rig_start(1, 2, "a").id.number, 1002);
}

static void leased_keys_stay_and_databases_do_not_swap(void **state)
{
    (void)state;
    EXPECT(OK, SEND(1, "shard_set { sharded_id: %d shard: 1 mode: 1 }", MOVE_RIG_ID));
    EXPECT(CONDITION_FAILED, STEP(move_rig_plan(1, 2, "b"), BEGIN));
    EXPECT(OK, move_rig_ask(1, call_lease_grant(&arena, 5, 60000)));
    EXPECT(OK, move_rig_ask(1, call_put_lease(&arena, "a", "v", 5)));
    EXPECT(OK, SEND(1, "shard_set { sharded_id: %d shard: 1 mode: 2 }", MOVE_RIG_ID));
    assert_non_null(strstr(STEP(move_rig_plan(1, 2, "a"), BEGIN)->message, "slot 15495 has keys"));
    EXPECT(INVALID, STEP(move_rig_plan(1, 2, ""), BEGIN));
    move_rig_start(1, 2, "b");
    EXPECT(SPREAD, SEND(1, "database_swap { second: 1 }"));
    EXPECT(SPREAD, SEND(1, "database_swap { first: 2 second: 1 }"));
}

static void only_missing_changes_are_compacted(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");

    (void)state;
    put_keys('a', 3 * PIECE_RECORDS);
    for (int i = 0; i < 2; i++) {
        move_rig_copy(move);
        put_keys('a', (unsigned)i);
        move_rig_pass_time(2 * (int64_t)machine_of(1)->settings.history_age_ms);
    }
    move_rig_copy(move);
    put_keys('a', 2);
    EXPECT(OK, move_rig_ask(1, call_compact(&arena, machine_of(1)->store.revision)));
    EXPECT(COMPACTED, move_rig_read(move, NULL));
}

static void count_notices(void *arg, struct kv_changes *changes)
{
    (void)changes;
    *(size_t *)arg += machine_of(1)->store.notices.n + machine_of(2)->store.notices.n;
}

static void hidden_keys_are_silent_and_expire_only_after_the_move(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");
    struct move_rig_move back = move_rig_plan(2, 1, "a");
    size_t n_notices = 0;

    (void)state;
    put_keys('a', PIECE_RECORDS);
    for (int i = 0; i < 20; i++) {
        EXPECT(OK, SEND(1, "put { key: '{a}%d' ttl_ms: %d }", i, 1000 * i + 100));
    }
    kv_machine_on_changes(machine_of(2), count_notices, &n_notices);
    kv_machine_want_changes(machine_of(2), true);
    catch_up(move);
    EXPECT(OK, move_rig_ask(1, call_persist(&arena, "{a}0")));
    move_rig_pass_time(500);
    assert_true(kv_machine_has_key(machine_of(2), kv_slice_str("{a}0")));
    kv_machine_on_changes(machine_of(1), count_notices, &n_notices);
    kv_machine_want_changes(machine_of(1), true);
    move_rig_finish(move);
    assert_int_equal(machine_of(2)->store.history.base_revision, machine_of(2)->store.revision);
    back.id.number = STEP(back, BEGIN)->move_step->number;
    EXPECT(BUSY, STEP(back, ACCEPT));
    assert_int_equal(n_notices, 0);
    move_rig_pass_time(20000);
    clear_up(1);
    assert_int_equal(kv_tree_count(&machine_of(1)->store.tree), 0);
    clear_up(2);
    assert_int_equal(kv_tree_count(&machine_of(2)->store.tree), PIECE_RECORDS + 1);
    assert_int_equal(n_notices, 19);
}

static void a_request_expires_no_incoming_key(void **state)
{
    struct move_rig_move move;

    (void)state;
    move_rig_finish(move_rig_start(1, 2, "b"));
    move = move_rig_start(1, 2, "a");
    for (int i = 0; i < 4; i++) {
        EXPECT(OK, SEND(2, "put { key: '{b}%d' ttl_ms: 10 }", i));
    }
    EXPECT(OK, SEND(1, "put { key: 'a' ttl_ms: 10 }"));
    catch_up(move);
    move_rig_pass_time(20);
    assert_false(kv_machine_meets_due(machine_of(2), call_get(&arena, "a", 0), INT64_MAX));
    EXPECT(MOVED, SEND(2, "put { key: 'a' }"));
    assert_true(machine_of(2)->has_backlog && kv_machine_has_key(machine_of(2), kv_slice_str("a")));
}

static void a_key_may_arrive_with_any_version(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");

    (void)state;
    EXPECT(OK, SEND(1, "put { key: 'a' }"));
    catch_up(move);
    EXPECT(OK,
           SEND(2, "compact { revision: %d with_events: 1 }", (int)machine_of(2)->store.revision));
    EXPECT(OK, SEND(1, "txn { then { delete { keys: 'a' } } then { put { key: 'a' } } }"));
    EXPECT(OK, SEND(1, "txn { then { put { key: 'k{a}0' } } then { put { key: 'k{a}0' } } }"));
    for (int i = 0; i < 100; i++) {
        catch_up(move);
        put_keys('a', 1);
    }
    move_rig_reload(2);
    move_rig_finish(move);
}

static void a_full_source_moves_and_a_full_target_refuses(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");
    const void *value = memset(kv_arena_alloc(&arena, KV_MIB), 'v', KV_MIB);
    Kv__Reply *reply;

    (void)state;
    put_keys('b', 3);
    EXPECT(OK, move_rig_ask(1, call_put_bytes(&arena, "k{a}0", value, KV_MIB)));
    EXPECT(OK, move_rig_ask(1, call_put_bytes(&arena, "k{a}1", value, KV_MIB)));
    set(1, "data-limit", KV_MIB);
    set(2, "data-limit", KV_MIB + 1000);
    EXPECT(OK, SEND(2, "config_set { name: 'cache-prefix' text: 'k' }"));
    EXPECT(OK, SEND(2, "quota_set { quota { bytes: 1 } }"));
    move_rig_copy(move);
    clear_up(2);
    put_keys('b', 3);
    reply = move_rig_write(move, move_rig_read(move, NULL)->move_read);
    EXPECT(NO_SPACE, reply);
    assert_non_null(strstr(reply->message, "shard 2 is full"));
    move_rig_reload(2);
    EXPECT(OK, SEND(2, "config_set { name: 'cache-prefix' text: 'other' }"));
    set(2, "data-limit", 0);
    move_rig_finish(move);
}

static void a_final_piece_that_evicts_keeps_its_events(void **state)
{
    const void *value = memset(kv_arena_alloc(&arena, KV_MIB), 'v', KV_MIB);
    struct move_rig_move move;

    (void)state;
    move_rig_finish(move_rig_start(1, 2, "b"));
    set(2, "data-limit", KV_MIB + KV_MIB / 2);
    EXPECT(OK, SEND(2, "config_set { name: 'cache-prefix' text: 'b' }"));
    EXPECT(OK, move_rig_ask(2, call_put_bytes(&arena, "b", value, KV_MIB)));
    EXPECT(OK, move_rig_ask(1, call_put_bytes(&arena, "a", value, KV_MIB)));
    move = move_rig_start(1, 2, "a");
    EXPECT(OK, STEP(move, FENCE));
    assert_true(move_rig_copy(move)->is_final);
    assert_int_equal(machine_of(2)->store.cache.evictions, 1);
    assert_true(machine_of(2)->store.history.base_revision < machine_of(2)->store.revision);
    move_rig_finish(move);
    EXPECT(OK, SEND(2, "get { key: 'a' }"));
}

static void the_fence_ends_waiters_with_a_kept_answer(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");
    const unsigned session = (unsigned)SEND(1, "session_open { }")->session_open->session_id;

    (void)state;
#define POP "session { session_id: %u sequence: %d } list_pop { key: '%c' block_ms: 9000 }"
    move_rig_wait(1, request_of(POP, session, 1, 'a'));
    move_rig_wait(1, request_of(POP, session, 2, 'b'));
    EXPECT(OK, STEP(move, FENCE));
    assert_int_equal(machine_of(1)->waiters.n, 1);
    EXPECT(OK, END(move, REFUSED));
    EXPECT(MOVED, SEND(1, POP, session, 1, 'a'));
    assert_int_equal(SEND(1, POP, session, 1, 'a')->hint->shard, 2);
}

static void a_rename_beyond_the_work_limit_waits_for_the_end(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");

    (void)state;
    EXPECT(OK, move_rig_ask(1, call_list_push(&arena, "a", true, 1500)));
    set(1, "work-limit", 1000);
    EXPECT(BUSY, move_rig_ask(1, call_rename(&arena, "a", "{a}", false)));
    EXPECT(OK, END(move, OPEN));
    EXPECT(OK, move_rig_ask(1, call_rename(&arena, "a", "{a}", false)));
}

static void a_stream_moves_with_its_garbage(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");

    (void)state;
    for (int i = 0; i < 1200; i++) {
        EXPECT(OK, SEND(1, "stream_add { key: 'a' pairs: 'name' pairs: 'value' }"));
    }
    move_rig_copy(move);
    EXPECT(OK, SEND(1, "stream_trim { key: 'a' trim { max_length: 5 } }"));
    move_rig_finish(move);
    assert_true(kv_store_peek(&machine_of(2)->store, kv_slice_str("a"))->has_fields);
    for (int i = 0; i < 200; i++) {
        move_rig_pass_time(2);
    }
    assert_int_equal(kv_record_large(kv_store_peek(&machine_of(2)->store, kv_slice_str("a"))).count,
                     5);
}

/* The members differ only in their last byte, which no position holds. */
static void the_longest_key_moves_with_the_longest_members(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");
    uint8_t *bytes = memset(kv_arena_alloc(&arena, KV_VALUE_BYTES_MAX), 'a', KV_VALUE_BYTES_MAX);
    Kv__Request *add = call_set_add(&arena, "", 0, 1), *remove = call_set_remove(&arena, "", 0, 1);

    (void)state;
    set(1, "value-limit", KV_VALUE_BYTES_MAX);
    set(1, "key-limit", KV_LONG_KEY_BYTES_MAX);
    bytes[0] = '{';
    bytes[2] = '}';
    add->set_add->key = remove->set_remove->key = kv_proto_of(bytes, KV_LONG_KEY_BYTES_MAX);
    add->set_add->members[0] = remove->set_remove->members[0] =
        kv_proto_of(bytes, KV_VALUE_BYTES_MAX);
    for (uint8_t last = 3; last > 0; last--) {
        bytes[KV_VALUE_BYTES_MAX - 1] = last;
        EXPECT(OK, move_rig_ask(1, add));
    }
    move_rig_copy(move);
    EXPECT(OK, move_rig_ask(1, remove));
    move_rig_finish(move);
}

static void a_restore_halts_in_the_gap(void **state)
{
    struct move_rig_move move = move_rig_start(1, 2, "a");
    Kv__MoveWrite command = KV__MOVE_WRITE__INIT;
    Kv__Request request = request_for(&command);
    struct machine_rig restored;

    (void)state;
    put_keys('a', 20);
    command.id = &move.id;
    command.piece = move_rig_read(move, NULL)->move_read;
    machine_rig_copy(move_rig_shard(2), &restored);
    kv_machine_halt_at(restored.machine, 10);
    machine_rig_expect(&restored, &request, KV__CODE__OK);
    machine_rig_reload(&restored);
    assert_int_equal(restored.machine->store.revision, 10);
    assert_int_equal(kv_tree_count(&restored.machine->store.tree), 0);
    machine_rig_close(&restored);
}

static void a_repair_ends_the_move_on_both_shards(void **state)
{
    const struct move_rig_move move = move_rig_start(1, 2, "a");

    (void)state;
    EXPECT(OK, move_rig_ask(1, call_hash_set_ttl(&arena, "a", 0, 3 * PIECE_RECORDS, 5)));
    move_rig_copy(move);
    for (uint32_t shard = 1; shard <= 2; shard++) {
        EXPECT(
            OK,
            SEND(shard, "shard_set { sharded_id: %d shard: %u repair: '' }", MOVE_RIG_ID, shard));
        clear_up(shard);
        assert_null(SEND(shard, "shard_get { }")->shard_get->move);
        assert_int_equal(kv_tree_count(&machine_of(shard)->store.tree), 0);
    }
}

static struct move_rig_move start_with_times(void)
{
    put_keys('a', 3 * PIECE_RECORDS);
    EXPECT(OK, move_rig_ask(1, call_hash_set_ttl(&arena, "a", 0, 3 * PIECE_RECORDS, HOUR_MS)));
    EXPECT(OK, move_rig_ask(1, call_expire(&arena, "k{a}7", HOUR_MS)));
    EXPECT(OK, SEND(1, "limiter_acquire { key: 'l{a}' rate: 1 period_ms: %d burst: 1 }", HOUR_MS));
    return move_rig_start(1, 2, "a");
}

/* The rig compares each time to the millisecond. */
static void deadlines_outlast_a_target_that_was_down(void **state)
{
    const struct move_rig_move move = start_with_times();

    (void)state;
    move_rig_copy(move);
    move_rig_stall(2, 20000);
    move_rig_reload(2);
    catch_up(move);
    /* The second pass has not reached this key. */
    EXPECT(OK, SEND(1, "put { key: 'z{a}' value: 'v' }"));
    assert_false(move_rig_copy(move)->caught_up);
    catch_up(move);
    EXPECT(OK, STEP(move, FENCE));
    move_rig_stall(2, 20000);
    move_rig_finish(move);
}

static void a_final_piece_that_was_long_on_its_way_takes_nothing_over(void **state)
{
    const struct move_rig_move move = start_with_times();
    Kv__MovePiece *piece;

    (void)state;
    catch_up(move);
    EXPECT(OK, move_rig_ask(1, call_expire(&arena, "k{a}1", HOUR_MS)));
    EXPECT(OK, STEP(move, FENCE));
    piece = move_rig_read(move, NULL)->move_read;
    assert_true(piece->is_final);
    move_rig_stall(3, 20000);
    assert_int_equal(move_rig_write(move, piece)->move_write->outcome, KV__MOVE_OUTCOME__MOVE_OPEN);
    move_rig_finish(move);
}

static void a_move_ends_although_the_clocks_part(void **state)
{
    const struct move_rig_move move = start_with_times();

    (void)state;
    EXPECT(OK, STEP(move, FENCE));
    for (int n = 0; SEND(2, "shard_get { }")->shard_get->move; n++) {
        assert_in_range(n, 0, 100);
        move_rig_copy(move);
        move_rig_stall(2, 400);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(steps_repeat_and_only_the_target_decides),
        TEST(a_refusal_outlives_its_move),
        TEST(leased_keys_stay_and_databases_do_not_swap),
        TEST(only_missing_changes_are_compacted),
        TEST(hidden_keys_are_silent_and_expire_only_after_the_move),
        TEST(a_request_expires_no_incoming_key),
        TEST(a_key_may_arrive_with_any_version),
        TEST(a_full_source_moves_and_a_full_target_refuses),
        TEST(a_final_piece_that_evicts_keeps_its_events),
        TEST(the_fence_ends_waiters_with_a_kept_answer),
        TEST(a_rename_beyond_the_work_limit_waits_for_the_end),
        TEST(a_stream_moves_with_its_garbage),
        TEST(the_longest_key_moves_with_the_longest_members),
        TEST(a_restore_halts_in_the_gap),
        TEST(a_repair_ends_the_move_on_both_shards),
        TEST(deadlines_outlast_a_target_that_was_down),
        TEST(a_final_piece_that_was_long_on_its_way_takes_nothing_over),
        TEST(a_move_ends_although_the_clocks_part),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
