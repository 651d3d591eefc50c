#include "tests/support/c/machine/move_rig.h"

#include "proto/bytes.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/store/shards/moves.h"
#include "server/machine/types/collection.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/request.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { CLOCKS_APART_MS = 10000000, LARGE = KV_INLINE_ELEMENTS_MAX + 2, KEY_BYTES = 16 };

struct kept {
    struct kept *next;
    Kv__Reply *reply;
};

static struct {
    struct machine_rig shards[MOVE_RIG_SHARDS + 1], replicas[MOVE_RIG_SHARDS + 1];
    struct kv_arena arena;
    struct kept *kept;
    size_t records;
    int64_t passed_ms;
} world;

static void lower_limits(struct kv_machine *machine)
{
    if (world.records > 0) {
        machine->records_per_piece = world.records;
        machine->sweep_per_entry = machine->expire_per_entry = 1;
    }
}

static void open_one(struct machine_rig *rig, uint32_t shard, uint64_t seed)
{
    machine_rig_open(rig, seed + shard);
    rig->cluster_time_ms = (int64_t)shard * CLOCKS_APART_MS;
    rig->is_still = true;
    rig->checks = false;
    lower_limits(rig->machine);
}

void move_rig_open(uint64_t seed, size_t records)
{
    rnd_seed(seed);
    kv_arena_init(&world.arena, 256 * KV_MIB);
    world.records = records;
    world.passed_ms = 0;
    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS; shard++) {
        open_one(&world.shards[shard], shard, seed);
        open_one(&world.replicas[shard], shard, seed);
        world.replicas[shard].is_loose = true;
        world.replicas[shard].machine->store.elements_direct = 1;
        move_rig_send(shard,
                      request_of("shard_set { sharded_id: %d shard: %u %s { prefixes: 'home/' } }",
                                 MOVE_RIG_ID,
                                 shard,
                                 shard == 1 ? "init" : "join"));
    }
    move_rig_send(1, request_of("shard_set { sharded_id: %d shard: 1 mode: 2 }", MOVE_RIG_ID));
}

void move_rig_close(void)
{
    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS; shard++) {
        machine_rig_close(&world.shards[shard]);
        machine_rig_close(&world.replicas[shard]);
    }
    for (; world.kept; world.kept = world.kept->next) {
        kv__reply__free_unpacked(world.kept->reply, NULL);
    }
    kv_arena_deinit(&world.arena);
}

struct machine_rig *move_rig_shard(uint32_t shard)
{
    return &world.shards[shard];
}

/* Returns the hash of all bytes, which ends a snapshot. */
static uint64_t hash_snapshot(struct kv_machine *machine)
{
    struct kv_machine_view *view;
    struct kv_buf bytes;
    uint64_t hash;

    kv_buf_init(&bytes, 256 * KV_MIB);
    assert_int_equal(kv_machine_view_open(machine, &view), 0);
    assert_int_equal(kv_machine_view_read(view, &bytes, bytes.max_size), 0);
    kv_machine_view_close(machine, view);
    hash = kv_get_u64(bytes.data + bytes.size - sizeof hash);
    kv_buf_deinit(&bytes);
    return hash;
}

void move_rig_reload(uint32_t shard)
{
    assert_int_equal(hash_snapshot(world.shards[shard].machine),
                     hash_snapshot(world.replicas[shard].machine));
    kv_machine_check_invariants(world.shards[shard].machine);
    machine_rig_reload(&world.shards[shard]);
    lower_limits(world.shards[shard].machine);
}

static void assert_replicated(uint32_t shard)
{
    const struct kv_machine *a = world.shards[shard].machine, *b = world.replicas[shard].machine;

    assert_int_equal(kv_machine_state_hash(a), kv_machine_state_hash(b));
    assert_int_equal(kv_tree_count(&a->store.deadlines), kv_tree_count(&b->store.deadlines));
}

void move_rig_pass_time(int64_t ms)
{
    world.passed_ms += ms;
    move_rig_stall(0, ms);
}

void move_rig_stall(uint32_t stalled, int64_t ms)
{
    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS; shard++) {
        machine_rig_pass_time(&world.shards[shard], shard == stalled ? 0 : ms);
        machine_rig_pass_time(&world.replicas[shard], shard == stalled ? 0 : ms);
        assert_replicated(shard);
    }
}

Kv__Reply *move_rig_ask(uint32_t shard, Kv__Request *request)
{
    struct kept *kept = kv_arena_alloc(&world.arena, sizeof *kept);

    if (kv_command_writes(request)) {
        kept->reply = machine_rig_write(&world.shards[shard], request);
        kv__reply__free_unpacked(machine_rig_write(&world.replicas[shard], request), NULL);
        assert_replicated(shard);
    } else {
        kept->reply =
            machine_rig_read(rnd(4) ? &world.shards[shard] : &world.replicas[shard], request);
    }
    kept->next = world.kept;
    world.kept = kept;
    return kept->reply;
}

Kv__Reply *move_rig_send(uint32_t shard, Kv__Request *request)
{
    Kv__Reply *reply = move_rig_ask(shard, request);

    kv__request__free_unpacked(request, NULL);
    return reply;
}

void move_rig_wait(uint32_t shard, Kv__Request *request)
{
    for (int i = 0; i < 2; i++) {
        struct machine_rig *rig = i ? &world.replicas[shard] : &world.shards[shard];

        assert_int_equal(
            kv_machine_begin(rig->machine, ++rig->log_index, rig->version, rig->cluster_time_ms),
            0);
        assert_false(kv_machine_execute(rig->machine, request, NULL, NULL));
        kv_machine_end(rig->machine);
    }
    kv__request__free_unpacked(request, NULL);
}

/* ---------------------------------------------------------------- random writes */

static const char *key_of(char tag, uint64_t kind)
{
    char *key = kv_arena_alloc(&world.arena, KEY_BYTES);

    (void)snprintf(key, KEY_BYTES, "%u{%c}%u", (unsigned)rnd(2), tag, (unsigned)kind);
    return key;
}

enum kind { STRING, COUNTER, LIMITER, HASH, SET, ZSET, LIST, STREAM, KINDS };

/* Makes strings of all forms: a large one becomes shared when it is touched. */
static Kv__Request *string_write(const char *key)
{
    static char large[5000];

    memset(large, 'v', sizeof large - 1);
    switch (rnd(5)) {
    case 0:
    case 1:
        return call_set_range(&world.arena, key, rnd(9000), "edit");
    case 2:
        return call_touch(&world.arena, key);
    default:
        return call_put(&world.arena, key, rnd(3) ? large : "v");
    }
}

static Kv__Request *typed_write(const char *key, enum kind kind)
{
    struct kv_arena *arena = &world.arena;
    const unsigned at = (unsigned)rnd(LARGE), n = rnd(10) ? 1 + (unsigned)rnd(3) : LARGE;

    switch (kind) {
    case STRING:
        return string_write(key);
    case COUNTER:
        return call_counter_add(arena, key, 1);
    case LIMITER:
        return call_acquire(arena, key, (uint64_t[]){3, 1000, 9, 1});
    case HASH:
        return rnd(3) == 0 ? call_hash_delete(arena, key, at, n)
               : rnd(2)    ? call_hash_set(arena, key, at, n, rnd(2) ? "v" : "w")
                           : call_hash_set_ttl(arena, key, at, n, 1 + rnd(3000));
    case SET:
        return (rnd(2) ? call_set_add : call_set_remove)(arena, key, at, n);
    case ZSET:
        return rnd(2) ? call_zset_add(arena, key, at, n) : call_zset_pop(arena, key, n);
    case LIST:
        return (rnd(2) ? call_list_push : call_list_pop)(arena, key, rnd(2), n);
    default:
        return call_touch(arena, key);
    }
}

static Kv__Request *any_write(char tag, enum kind kind)
{
    const char *key = key_of(tag, kind), *other = key_of(tag, rnd(8) ? kind : rnd(KINDS));

    switch (rnd(24)) {
    case 0:
        return call_delete(&world.arena, key, false);
    case 1:
        return call_rename(&world.arena, key, other, false);
    case 2:
        return call_copy(&world.arena, key, other, false);
    case 3:
        return call_expire(&world.arena, key, 1 + rnd(3000));
    case 4:
        return call_persist(&world.arena, key);
    default:
        return typed_write(key, kind);
    }
}

static Kv__Request *stream_write(const char *key)
{
    switch (rnd(8)) {
    case 0:
        return request_of("group_set { key: '%s' group: 'g' create_stream: 1 }", key);
    case 1:
        return request_of("group_set { key: '%s' group: 'g' action: %u }", key, (unsigned)rnd(3));
    case 2:
    case 3:
        return request_of(
            "group_read { keys: '%s' positions { from: 1 } group: 'g' consumer: '%u' }",
            key,
            (unsigned)rnd(2));
    case 4:
        return request_of(
            "stream_trim { key: '%s' trim { max_length: %u } }", key, (unsigned)rnd(9));
    default:
        return request_of("stream_add { key: '%s' pairs: 'name' pairs: 'value' }", key);
    }
}

void move_rig_churn(uint32_t shard, char tag)
{
    const enum kind kind = (enum kind)rnd(KINDS);
    Kv__Request *request = any_write(tag, kind);

    if (rnd(6) == 0) {
        move_rig_send(shard, stream_write(key_of(tag, STREAM)));
    } else if (rnd(20) == 0) {
        move_rig_send(shard, request_of("put { key: '%s' flags: 5 }", key_of(tag, STRING)));
    } else if (rnd(4) == 0) {
        request = call_txn(&world.arena);
        request->txn->each_alone = rnd(2) == 0;
        for (uint64_t n = 2 + rnd(6); n > 0; n--) {
            call_then(&world.arena, request, any_write(tag, kind));
        }
    }
    request->by_redis = rnd(2) == 0;
    /* Many versions of one key become a series. */
    for (uint64_t n = kind == COUNTER && rnd(4) == 0 ? 9 : 1; n > 0; n--) {
        move_rig_ask(shard, request);
    }
}

/* ---------------------------------------------------------------- moves */

static struct kv_slot_set slots_of(const char *tags)
{
    struct kv_slot_set slots = {0};

    for (; *tags; tags++) {
        kv_slot_set_add(&slots, kv_slot_hash(kv_slice_of(tags, 1)));
    }
    return slots;
}

static Kv__Reply *ok(Kv__Reply *reply)
{
    assert_string_equal(reply->message, "");
    assert_int_equal(reply->code, KV__CODE__OK);
    return reply;
}

struct move_rig_move move_rig_plan(uint32_t source, uint32_t target, const char *tags)
{
    struct move_rig_move move = {KV__MOVE_ID__INIT, tags};

    move.id.sharded_id = MOVE_RIG_ID;
    move.id.source = source;
    move.id.target = target;
    return move;
}

struct move_rig_move move_rig_start(uint32_t source, uint32_t target, const char *tags)
{
    struct move_rig_move move = move_rig_plan(source, target, tags);

    move.id.number = ok(move_rig_step(move, KV__MOVE_STEP__STEP_BEGIN, 0))->move_step->number;
    ok(move_rig_step(move, KV__MOVE_STEP__STEP_ACCEPT, 0));
    return move;
}

Kv__Reply *
move_rig_step(struct move_rig_move move, Kv__MoveStep__StepCase step, Kv__MoveOutcome outcome)
{
    const struct kv_slot_set slots = slots_of(move.tags);
    const bool is_targets =
        step == KV__MOVE_STEP__STEP_ACCEPT || step == KV__MOVE_STEP__STEP_REFUSE;
    Kv__MoveStep command = {.base = PROTOBUF_C_MESSAGE_INIT(&kv__move_step__descriptor)};
    Kv__Request request = request_for(&command);

    command.id = &move.id;
    command.step_case = step;
    if (step == KV__MOVE_STEP__STEP_END) {
        command.end = outcome;
    } else if (step == KV__MOVE_STEP__STEP_BEGIN || step == KV__MOVE_STEP__STEP_ACCEPT) {
        command.begin = kv_slot_set_field(&slots);
    } else {
        command.fence = true;
    }
    return move_rig_ask(is_targets ? move.id.target : move.id.source, &request);
}

Kv__Reply *move_rig_read(struct move_rig_move move, const ProtobufCBinaryData *position)
{
    const struct kv_moves *moves = world.shards[move.id.target].machine->store.moves;
    Kv__MoveRead command = KV__MOVE_READ__INIT;
    Kv__Request request = request_for(&command);

    command.id = &move.id;
    if (position || moves) {
        command.position = position ? *position : kv_proto_of_slice(kv_buf_slice(&moves->position));
    }
    return move_rig_ask(move.id.source, &request);
}

Kv__Reply *move_rig_write(struct move_rig_move move, Kv__MovePiece *piece)
{
    Kv__MoveWrite command = KV__MOVE_WRITE__INIT;
    Kv__Request request = request_for(&command);

    command.id = &move.id;
    command.piece = piece;
    assert_in_range(kv__request__get_packed_size(&request), 1, KV_REQUEST_BYTES_MAX);
    return move_rig_ask(move.id.target, &request);
}

Kv__MovePiece *move_rig_copy(struct move_rig_move move)
{
    Kv__MovePiece *piece = ok(move_rig_read(move, NULL))->move_read;

    ok(move_rig_write(move, piece));
    return piece;
}

void move_rig_finish(struct move_rig_move move)
{
    ok(move_rig_step(move, KV__MOVE_STEP__STEP_FENCE, 0));
    while (kv_moves_stage(&world.shards[move.id.target].machine->store) == KV_MOVE_RECEIVING) {
        move_rig_copy(move);
    }
    move_rig_compare(move, world.shards[move.id.source].machine);
    ok(move_rig_step(move, KV__MOVE_STEP__STEP_END, KV__MOVE_OUTCOME__MOVE_TAKEN));
}

/* ---------------------------------------------------------------- contents */

static void compare_times(int64_t from_ms, int64_t to_ms, int64_t apart_ms)
{
    assert_int_equal(from_ms == 0, to_ms == 0);
    if (from_ms != 0) {
        assert_in_range(to_ms - apart_ms - from_ms, 1, 1 + world.passed_ms);
    }
}

static void
compare_records(const struct kv_record *from, const struct kv_record *to, int64_t apart_ms)
{
    const struct kv_slice was = kv_record_value(from), is = kv_record_value(to);
    size_t own_bytes = from->is_large ? KV_LARGE_BYTES : 0;

    if (from->type == KV_MACHINE_TYPE_LIMITER) {
        compare_times((int64_t)kv_get_u64(was.data), (int64_t)kv_get_u64(is.data), apart_ms);
        own_bytes = 8;
    }
    assert_true(from->type == to->type && from->is_large == to->is_large &&
                from->by_redis == to->by_redis);
    assert_true(from->version == to->version && from->create_revision == to->create_revision);
    assert_true(from->mod_revision < to->mod_revision);
    assert_true(kv_slice_equal(kv_slice_after(was, own_bytes), kv_slice_after(is, own_bytes)));
    assert_int_equal(kv_record_life(from).flags, kv_record_life(to).flags);
    compare_times(kv_record_life(from).expires_at_ms, kv_record_life(to).expires_at_ms, apart_ms);
    compare_times(kv_record_life(from).fields_due_ms, kv_record_life(to).fields_due_ms, apart_ms);
}

static void compare_key(struct kv_store *source,
                        struct kv_store *target,
                        const struct kv_record *from,
                        int64_t apart_ms)
{
    const struct kv_record *to = kv_store_peek(target, kv_record_key(from));
    struct kv_collection was, is;

    assert_non_null(to);
    compare_records(from, to, apart_ms);
    if (!from->is_large) {
        return;
    }
    kv_collection_view(source, from, &was);
    kv_collection_view(target, to, &is);
    assert_int_equal(was.large.count, is.large.count);
    for (uint64_t i = 0; i < was.large.count; i++) {
        from = kv_element_nth(&was, i);
        to = kv_element_nth(&is, i);
        assert_true(kv_slice_equal(kv_element_name(from), kv_element_name(to)));
        compare_records(from, to, apart_ms);
    }
}

void move_rig_compare(struct move_rig_move move, struct kv_machine *source)
{
    const int64_t apart_ms =
        world.shards[move.id.target].cluster_time_ms - world.shards[move.id.source].cluster_time_ms;
    const struct kv_slot_set slots = slots_of(move.tags);
    struct kv_machine *target = world.shards[move.id.target].machine;
    uint64_t n = 0;

    for (uint64_t i = 0; i < kv_tree_count(&source->store.tree); i++) {
        const struct kv_record *record = kv_tree_nth(&source->store.tree, i);

        if (kv_slot_set_has(&slots, kv_slot_hash(kv_record_key(record)))) {
            compare_key(&source->store, &target->store, record, apart_ms);
            n++;
        }
    }
    assert_int_equal(kv_shards_sum(target->store.shards, &slots).keys, n);
    kv_machine_check_invariants(target);
}
