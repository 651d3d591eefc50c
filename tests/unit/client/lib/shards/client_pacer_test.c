/* The pacer, against a model of a source with writers. */
#include "client/lib/shards/pacer.h"
#include "common/math/min_max.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { PIECE_RECORDS = 4096, KEYS = 400000, NS_PER_MS = 1000000 };

struct model {
    uint64_t piece_ms;            /* from one read to the next, at least */
    uint64_t changes_per_s;       /* that the writers want */
    uint64_t changes_per_element; /* of the write rate: several nodes, or scripts */
    uint64_t writing_ms;          /* then the writers stop; 0: never */
    struct kv_pacer pacer;
    bool has_slowed;
};

/* Returns the milliseconds until half of the keys are copied, and the changes have caught up. */
static uint64_t run(struct model *model)
{
    uint64_t now_ms = 0, lag = 0, left = KEYS;

    while ((left > 0 || lag > 0) && now_ms < 1000000) {
        const uint64_t next_ms =
            kv_max_u64(now_ms + model->piece_ms, model->pacer.read_due_ns / NS_PER_MS);
        const uint64_t allowed = model->pacer.write_rate * model->changes_per_element;
        const uint64_t rate = kv_min_u64(model->changes_per_s, allowed ? allowed : UINT64_MAX);
        Kv__MovePiece piece = KV__MOVE_PIECE__INIT;

        if (model->writing_ms == 0 || now_ms < model->writing_ms) {
            lag += rate * (next_ms - now_ms) / 1000;
        }
        now_ms = next_ms;
        piece.changes = kv_min_u64(lag, PIECE_RECORDS);
        piece.scanned = kv_min_u64(left, PIECE_RECORDS - piece.changes);
        piece.records = piece.changes + piece.scanned / 2;
        piece.lag = lag -= piece.changes;
        left -= piece.scanned;
        kv_pacer_note(&model->pacer, now_ms * NS_PER_MS, &piece);
        model->has_slowed = model->has_slowed || allowed != 0;
    }
    return now_ms;
}

static void only_the_copy_is_paced(void **state)
{
    (void)state;
    for (uint64_t rate = 0; rate <= 600000; rate += 150000) {
        struct model model = {.piece_ms = 4, .changes_per_s = rate, .changes_per_element = 1};

        assert_in_range(run(&model), 1900, 2100);
        assert_false(model.has_slowed);
    }
}

/* The mover carries 204,800 records a second. */
static void writers_that_leave_too_little_are_slowed(void **state)
{
    static const uint64_t cases[][2] = {{195000, 1}, {1000000, 1}, {1000000, 5}, {400000, 1000}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct model model = {
            .piece_ms = 20, .changes_per_s = cases[i][0], .changes_per_element = cases[i][1]};

        assert_in_range(run(&model), 2000, 30000);
        assert_true(model.has_slowed);
    }
}

static void the_slowing_ends_after_a_burst(void **state)
{
    struct model model = {
        .piece_ms = 50, .changes_per_s = 200000, .changes_per_element = 1, .writing_ms = 1000};

    (void)state;
    run(&model);
    assert_true(model.has_slowed);
    assert_int_equal(model.pacer.write_rate, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_copy_is_paced),
        cmocka_unit_test(writers_that_leave_too_little_are_slowed),
        cmocka_unit_test(the_slowing_ends_after_a_burst),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
