/* The plans of `shard rebalance` and `shard repair`. */
#include "client/kvctl/shards/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

static void test_slots_as_text(void **state)
{
    static const char *const wrong[] = {
        "", "-1", "1-", "5-4", "16384", "1,", "1,,2", "1 2", "0x1", "18446744073709551617"};
    struct kv_slot_set set = {{0}};

    (void)state;
    assert_true(kvctl_slots_parse("16383, 0-2,3,007", &set));
    assert_string_equal(kvctl_slots_text(&set).text, "0-3,7,16383");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(kvctl_slots_parse(wrong[i], &set));
    }
    memset(set.bits, 0x55, KV_SLOTS / 8);
    assert_non_null(strstr(kvctl_slots_text(&set).text, ",..."));
}

/* ---------------------------------------------------------------- moves */

static struct kvctl_layout layout;

static int one_shard(void **state)
{
    (void)state;
    memset(&layout, 0, sizeof layout);
    memset(layout.owners, 1, sizeof layout.owners);
    return 0;
}

static struct kv_slot_set slots_of(uint32_t shard)
{
    struct kv_slot_set set = {{0}};

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (layout.owners[slot] == shard) {
            kv_slot_set_add(&set, slot);
        }
    }
    return set;
}

static unsigned count_of(uint32_t shard)
{
    const struct kv_slot_set set = slots_of(shard);

    return kv_slot_set_count(&set);
}

static void assert_slots(uint32_t shard, const char *text)
{
    const struct kv_slot_set set = slots_of(shard);

    assert_string_equal(kvctl_slots_text(&set).text, text);
}

/* Returns the number of moved slots. It is the least possible if no shard both gives and takes. */
static unsigned pursue(struct kvctl_goal goal)
{
    bool gives[KV_SHARDS_MAX + 1] = {false}, takes[KV_SHARDS_MAX + 1] = {false};
    struct kvctl_move move;
    unsigned n_moved = 0;

    goal.move_slots_max = goal.move_slots_max ? goal.move_slots_max : KV_SLOTS;
    while (kvctl_plan_move(&layout, &goal, &move)) {
        const unsigned n = kv_slot_set_count(&move.slots);

        gives[move.source] = takes[move.target] = true;
        assert_false(takes[move.source] || gives[move.target]);
        assert_in_range(n, 1, goal.move_slots_max);
        assert_true(n == 1 || move.bytes <= KVCTL_MOVE_BYTES_MAX);
        kvctl_layout_apply(&layout, &move);
        n_moved += n;
    }
    return n_moved;
}

static void test_small_moves_make_one_range_for_each_shard(void **state)
{
    (void)state;
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        layout.bytes[slot] = slot == 9000 ? 3ULL << 30 : 1 << 20;
    }
    pursue((struct kvctl_goal){.weights = {0, 1, 1, 1}});
    assert_slots(1, "0-5461");
    assert_slots(2, "5462-10922");
    assert_slots(3, "10923-16383");
    pursue((struct kvctl_goal){.weights = {0, 1, 0, 1}, .only_source = 2, .move_slots_max = 100});
    assert_slots(1, "0-8191");
    assert_slots(3, "8192-16383");
}

static void test_a_new_shard_moves_only_its_share(void **state)
{
    struct kvctl_goal goal = {.weights = {0, 1}};

    (void)state;
    for (uint32_t n = 2; n <= 20; n++) {
        goal.weights[n] = 1;
        assert_int_equal(pursue(goal), KV_SLOTS / n);
    }
}

static void test_shares_follow_the_weights(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < 256; i++) {
        const uint32_t bits = i * 167 % 256;
        const struct kvctl_goal goal = {
            .weights = {0, bits & 3, bits >> 2 & 3, bits >> 4 & 3, bits >> 6}};
        const uint32_t *weights = goal.weights;
        const uint32_t total = weights[1] + weights[2] + weights[3] + weights[4];

        pursue(goal);
        for (uint32_t n = 1; n <= 4; n++) {
            const uint32_t scaled = KV_SLOTS * weights[n];

            assert_in_range(count_of(n), scaled / total, (scaled + total - 1) / total);
        }
    }
}

static void test_leased_slots_stay(void **state)
{
    struct kvctl_goal goal = {.target = KV_SHARDS_MAX};

    (void)state;
    kv_slot_set_add(&layout.leased, 10000);
    pursue((struct kvctl_goal){.weights = {0, 1, 1}});
    assert_slots(2, "8191-9999,10001-16383");
    assert_true(kvctl_slots_parse("5,9999-10001", &goal.slots));
    pursue(goal);
    assert_slots(KV_SHARDS_MAX, "5,9999,10001");
}

/* ---------------------------------------------------------------- repair */

struct repair_case {
    /* Slot 0 on shards 1 to 3: away, owned, leaving, fenced, incoming; capitals: not restored; a
     * dash: lost. The move is from shard 1 to 2. Shard 4 has all other slots. */
    const char *shards;
    bool is_taken;
    uint8_t gift;
    uint8_t owner; /* 0: refused */
    const char *message;
};

static void check_repair(const struct repair_case *c, const char *letters)
{
    static uint8_t slots[5][KV_ALL_SLOTS], gifts[KV_SLOTS], owners[KV_SLOTS];
    static const char names[] = "aolfiAOLFI";
    Kv__MoveRecord record = {.source = 1, .number = 7, .outcome = KV__MOVE_OUTCOME__MOVE_TAKEN};
    Kv__MoveRecord *records[] = {&record};
    Kv__Move move = {.id = &(Kv__MoveId){.source = 1, .target = 2, .number = 7}};
    Kv__ShardState shards[5] = {[1].move = &move, [2] = {.records = records, .n_records = 1}};
    struct kvctl_states states = {{NULL}};
    struct kv_error error;

    record.number -= !c->is_taken;
    memset(slots[4], KV__SLOT_STATE__SLOT_OWNED, KV_SLOTS);
    for (uint32_t n = 1; n <= 4; n++) {
        const char *name = strchr(names, n < 4 ? letters[n - 1] : 'A');

        if (name) {
            slots[n][0] = (uint8_t)((name - names) % 5);
            shards[n].needs_repair = name - names < 5;
            shards[n].states = (ProtobufCBinaryData){KV_ALL_SLOTS, slots[n]};
            states.of[n] = &shards[n];
        }
    }
    gifts[0] = c->gift;
    assert_int_equal(kvctl_plan_repair(&states, gifts, owners, &error),
                     c->owner ? 0 : KV_CONDITION_FAILED);
    if (c->owner) {
        assert_int_equal(owners[0], c->owner);
        assert_int_equal(owners[KV_SLOTS - 1], 4);
    } else {
        assert_non_null(strstr(error.message, c->message));
    }
}

static void test_repair_decides_alike_after_any_part_of_it(void **state)
{
    static const struct repair_case cases[] = {
        {"oOa", .owner = 2},
        {"lia", .owner = 1},
        {"fia", .owner = 1},
        {"foa", true, .owner = 2},
        {"loa", true, .owner = 2},
        {"Foa", true, .owner = 2},
        {"Foa", .owner = 1},
        {"F-O", .owner = 3},
        {"ooa", .gift = 2, .owner = 2},
        {"A-A", .gift = 2, .owner = 2},
        {"ooa", .message = "shards 1 and 2 both have the slots 0: add --give 0=N"},
        {"OAO", .message = "shards 1 and 3 both"},
        {"Aia", .message = "no shard has the slots 0:"},
        {"faa", true, .message = "no shard has"},
        {"oOa", .gift = 1, .message = "shard 2 has slot 0"},
        {"ooA", .gift = 3, .message = "shard 3 cannot get it"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (unsigned repaired = 0; repaired < (cases[i].owner ? 8u : 1u); repaired++) {
            char letters[4];

            memcpy(letters, cases[i].shards, sizeof letters);
            for (unsigned k = 0; k < 3; k++) {
                if (repaired >> k & 1) {
                    letters[k] = cases[i].owner == k + 1 ? 'O' : 'A';
                }
            }
            check_repair(&cases[i], letters);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slots_as_text),
        cmocka_unit_test_setup(test_small_moves_make_one_range_for_each_shard, one_shard),
        cmocka_unit_test_setup(test_a_new_shard_moves_only_its_share, one_shard),
        cmocka_unit_test_setup(test_shares_follow_the_weights, one_shard),
        cmocka_unit_test_setup(test_leased_slots_stay, one_shard),
        cmocka_unit_test(test_repair_decides_alike_after_any_part_of_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
