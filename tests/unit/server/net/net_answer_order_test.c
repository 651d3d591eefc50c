/* Answers leave in the order of the requests, whenever they come. */
#include "server/net/pipeline/answer_order.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct rig {
    struct kv_answer_order order;
    struct kv_output out;
};

static void init(struct rig *rig)
{
    kv_answer_order_init(&rig->order, 1 << 20);
    kv_output_init(&rig->out, 1 << 20);
}

static void deinit(struct rig *rig)
{
    kv_answer_order_deinit(&rig->order);
    assert_null(kv_output_deinit(&rig->out));
}

static void finish(struct rig *rig, uint64_t number, const char *answer)
{
    assert_int_equal(
        kv_answer_order_put(&rig->order, number, kv_slice_str(answer), &rig->out.small), 0);
    assert_int_equal(kv_answer_order_end(&rig->order, number, &rig->out), 0);
}

static void assert_out(struct rig *rig, const char *expected)
{
    assert_int_equal(rig->out.small.size, strlen(expected));
    assert_true(rig->out.small.size == 0 ||
                memcmp(rig->out.small.data, expected, rig->out.small.size) == 0);
}

static void test_early_answers_wait(void **state)
{
    struct rig rig;

    (void)state;
    init(&rig);
    assert_int_equal(kv_answer_order_add(&rig.order), 0);
    assert_int_equal(kv_answer_order_add(&rig.order), 0);
    assert_int_equal(kv_buf_append(&rig.order.held, "c", 1), 0);
    assert_int_equal(kv_answer_order_add_held(&rig.order, 0), 0);
    assert_int_equal(kv_answer_order_add(&rig.order), 0);
    finish(&rig, 1, "b");
    assert_out(&rig, "");
    finish(&rig, 0, "a");
    assert_out(&rig, "abc");
    assert_int_equal(kv_answer_order_count(&rig.order), 1);
    finish(&rig, 3, "d");
    assert_out(&rig, "abcd");
    assert_int_equal(rig.order.held.size, 0);
    deinit(&rig);
}

/* The ring grows and turns; each number is answered in another order. */
static void test_many(void **state)
{
    enum { N = 1000 };
    struct rig rig;
    char expected[N + 1];

    (void)state;
    init(&rig);
    for (uint64_t start = 0; start < N; start += 100) {
        for (int i = 0; i < 100; i++) {
            assert_int_equal(kv_answer_order_add(&rig.order), 0);
        }
        for (uint64_t i = 0; i < 100; i++) {
            const uint64_t number = start + i * 37 % 100;
            const char answer[2] = {(char)('a' + number % 26), 0};

            finish(&rig, number, answer);
            expected[number] = answer[0];
        }
    }
    expected[N] = '\0';
    assert_out(&rig, expected);
    deinit(&rig);
}

/* The client has gone: what was held goes nowhere, and takes no memory. */
static void test_nowhere(void **state)
{
    struct rig rig;

    (void)state;
    init(&rig);
    assert_int_equal(kv_answer_order_add(&rig.order), 0);
    assert_int_equal(kv_answer_order_add(&rig.order), 0);
    finish(&rig, 1, "b");
    assert_int_equal(kv_answer_order_end(&rig.order, 0, NULL), 0);
    assert_out(&rig, "");
    assert_int_equal(kv_answer_order_count(&rig.order), 0);
    assert_int_equal(rig.order.held.size, 0);
    deinit(&rig);
}

static struct kv_net_large *large_of(const char *text)
{
    struct kv_net_large *large = calloc(1, sizeof *large);

    assert_non_null(large);
    kv_buf_init(&large->buf, 100);
    assert_int_equal(kv_buf_append(&large->buf, text, strlen(text)), 0);
    return large;
}

static void free_large(struct kv_net_large *large)
{
    kv_buf_deinit(&large->buf);
    free(large);
}

/* They keep their memory, and their place among the small ones. */
static void test_large_ones(void **state)
{
    struct kv_net_large *large = large_of("BIG"), *late = large_of("LATE");
    uv_buf_t pieces[4];
    struct rig rig;

    (void)state;
    init(&rig);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(kv_answer_order_add(&rig.order), 0);
    }
    finish(&rig, 2, "c");
    kv_answer_order_keep(&rig.order, 1, large);
    assert_int_equal(kv_answer_order_end(&rig.order, 1, &rig.out), 0);
    assert_int_equal(kv_output_size(&rig.out), 0);
    finish(&rig, 0, "a");
    assert_int_equal(kv_output_look(&rig.out, pieces, 4, 100), 3);
    assert_memory_equal(pieces[0].base, "a", 1);
    assert_memory_equal(pieces[1].base, "BIG", 3);
    assert_memory_equal(pieces[2].base, "c", 1);
    assert_ptr_equal(kv_output_drop(&rig.out, 5), large);
    free_large(large);
    /* The client goes. */
    kv_answer_order_keep(&rig.order, 4, late);
    assert_int_equal(kv_answer_order_end(&rig.order, 4, &rig.out), 0);
    assert_ptr_equal(kv_answer_order_forget(&rig.order), late);
    assert_null(kv_answer_order_forget(&rig.order));
    assert_int_equal(kv_answer_order_end(&rig.order, 3, NULL), 0);
    free_large(late);
    deinit(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_early_answers_wait),
        cmocka_unit_test(test_many),
        cmocka_unit_test(test_nowhere),
        cmocka_unit_test(test_large_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
