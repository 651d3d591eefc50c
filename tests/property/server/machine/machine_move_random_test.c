/* Three shards move slots back and forth in tiny pieces, while keys of all types change. Steps and
 * pieces come early, late and twice. KV_SEED replays one run. */
#include "server/machine/state/hidden.h"
#include "tests/support/c/machine/move_rig.h"
#include "tests/support/c/rnd.h"
#include "tests/support/c/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MOVES = 12, HELD_PIECES = 4, TURNS_MAX = 100000 };

static const char tags[] = "abc";

/* A piece on its way. */
struct held {
    struct move_rig_move move;
    Kv__MovePiece *piece;
    struct machine_rig source; /* as it was, for a final piece */
};

static struct held held[HELD_PIECES];
static struct move_rig_move moves[MOVES];
static size_t n_moves, n_taken;

static struct kv_store *store_of(uint32_t shard)
{
    return &move_rig_shard(shard)->machine->store;
}

/* Asserts that no two shards serve the tag. 0: none does. */
static uint32_t owner_of(char tag)
{
    uint32_t owner = 0;

    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS; shard++) {
        if (!kv_shards_hide(store_of(shard)->shards, kv_slice_of(&tag, 1))) {
            assert_int_equal(owner, 0);
            owner = shard;
        }
    }
    return owner;
}

static void churn(void)
{
    const char tag = tags[rnd(sizeof tags - 1)];
    const uint32_t any = 1 + (uint32_t)rnd(MOVE_RIG_SHARDS), owner = owner_of(tag);

    move_rig_churn(owner && rnd(10) ? owner : any, tag);
    if (rnd(10) == 0) {
        move_rig_pass_time((int64_t)rnd(300));
    }
    if (rnd(60) == 0) {
        move_rig_reload(any);
    }
}

static void deliver(struct held *one)
{
    const struct kv_shards *target = store_of(one->move.id.target)->shards;
    const uint64_t handovers = target->handovers;
    const Kv__Reply *reply = move_rig_write(one->move, one->piece);

    if (reply->code != KV__CODE__CONDITION_FAILED) {
        assert_string_equal(reply->message, "");
    }
    if (target->handovers != handovers) {
        move_rig_compare(one->move, one->source.machine);
        n_taken++;
    }
}

static void drop(struct held *one)
{
    machine_rig_close(&one->source);
    one->piece = NULL;
}

static void settle(struct move_rig_move move)
{
    const Kv__Reply *reply = move_rig_step(move, KV__MOVE_STEP__STEP_REFUSE, 0);

    if (reply->code == KV__CODE__OK) {
        move_rig_step(move, KV__MOVE_STEP__STEP_END, reply->move_step->outcome);
    }
}

static void copy(struct move_rig_move move)
{
    const struct held *ahead = &held[rnd(HELD_PIECES)];
    const bool reads_ahead = ahead->piece && ahead->move.id.source == move.id.source &&
                             ahead->move.id.number == move.id.number && rnd(4) == 0;
    const Kv__Reply *reply = move_rig_read(move, reads_ahead ? &ahead->piece->next_position : NULL);
    struct held *one = &held[rnd(HELD_PIECES)];

    if (reply->code != KV__CODE__OK) {
        assert_int_equal(reply->code, KV__CODE__COMPACTED);
        settle(move);
        return;
    }
    drop(one);
    *one = (struct held){.move = move, .piece = reply->move_read};
    if (one->piece->is_final) {
        machine_rig_copy(move_rig_shard(move.id.source), &one->source);
    }
    if (rnd(8)) {
        deliver(one);
    }
    if (one->piece->caught_up && rnd(20) == 0) {
        move_rig_step(move, KV__MOVE_STEP__STEP_FENCE, 0);
    }
}

/* Sends what another mover might, for any move so far. */
static void interfere(void)
{
    static const Kv__MoveStep__StepCase steps[] = {
        KV__MOVE_STEP__STEP_ACCEPT, KV__MOVE_STEP__STEP_FENCE, KV__MOVE_STEP__STEP_END};
    const size_t i = rnd(n_moves);
    struct held *one = &held[rnd(HELD_PIECES)];

    if (one->piece) {
        deliver(one);
    }
    if (i + 1 == n_moves && rnd(8)) {
        return;
    }
    if (rnd(4)) {
        move_rig_step(moves[i], steps[rnd(3)], KV__MOVE_OUTCOME__MOVE_OPEN);
    } else {
        settle(moves[i]);
    }
}

static void run_move(void)
{
    static const char *const sets[] = {"aa", "bb", "cc", "ab", "bc", "ca"};
    const char *set = sets[rnd(sizeof sets / sizeof sets[0])];
    const uint32_t source = owner_of(set[1]);
    const uint32_t target = 1 + (source + (uint32_t)rnd(MOVE_RIG_SHARDS - 1)) % MOVE_RIG_SHARDS;
    struct move_rig_move move = move_rig_plan(source, target, set + (owner_of(set[0]) != source));

    move.id.number = move_rig_step(move, KV__MOVE_STEP__STEP_BEGIN, 0)->move_step->number;
    moves[n_moves++] = move;
    for (int turn = 0; kv_moves_is_source(store_of(source)); turn++) {
        assert_in_range(turn, 0, TURNS_MAX);
        if (kv_moves_stage(store_of(target)) == KV_MOVE_RECEIVING) {
            copy(move);
        } else if (move_rig_step(move, KV__MOVE_STEP__STEP_ACCEPT, 0)->code ==
                   KV__CODE__CONDITION_FAILED) {
            settle(move);
        }
        if (rnd(40) < move_rig_shard(source)->machine->records_per_piece) {
            churn();
        }
        if (rnd(10) == 0) {
            interfere();
        }
    }
    settle(move);
}

static void run(uint64_t seed)
{
    rnd_seed(~seed);
    move_rig_open(seed, 1 + seed * 7 % 40);
    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS && seed % 2; shard++) {
        move_rig_send(shard, request_of("config_set { name: 'history-age' value: 1000 }"));
    }
    for (n_moves = 0; n_moves < MOVES;) {
        for (uint64_t n = n_moves == 0 ? 150 : rnd(20); n > 0; n--) {
            churn();
        }
        run_move();
    }
    for (uint32_t shard = 1; shard <= MOVE_RIG_SHARDS; shard++) {
        while (kv_hidden_must_clear(store_of(shard))) {
            move_rig_pass_time(0);
        }
        assert_int_equal(kv_shards_hidden(store_of(shard)->shards).keys, 0);
        move_rig_reload(shard);
    }
    for (size_t i = 0; i < HELD_PIECES; i++) {
        drop(&held[i]);
    }
    move_rig_close();
}

static void each_takeover_has_the_contents_of_the_source(void **state)
{
    (void)state;
    kv_test_each_seed(12, run);
    printf("%zu takeovers\n", n_taken);
    assert_true(n_taken > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_takeover_has_the_contents_of_the_source),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
