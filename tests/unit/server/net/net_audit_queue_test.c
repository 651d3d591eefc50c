/* The ring of the audit log and its counts of equal lines, with a given clock. */
#include "server/net/usage/audit_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define TIME "2001-09-09T01:46:40.007Z "

static char taken[1 << 20];

/* The wall clock stands still. */
static struct kv_audit_time at(uint64_t ms)
{
    return (struct kv_audit_time){ms, INT64_C(1000000000007)};
}

/* The first word is the coarse part. What follows a comma may differ between equal lines. */
static void
add(struct kv_audit_queue *queue, enum kv_audit_class cls, const char *text, uint64_t ms)
{
    const struct kv_audit_entry entry = {
        cls, kv_slice_str(text), strcspn(text, ","), strcspn(text, " ,")};

    kv_audit_queue_add(queue, &entry, at(ms));
}

static const char *take(struct kv_audit_queue *queue)
{
    taken[kv_audit_queue_take(queue, taken, sizeof taken - 1)] = '\0';
    return taken;
}

static void test_lines_leave_whole_and_in_order(void **state)
{
    struct kv_audit_queue *queue = kv_audit_queue_new(5003);
    char text[KV_AUDIT_LINE_BYTES_MAX];
    unsigned next = 0;

    (void)state;
    /* The ring never becomes empty, so lines cross its end. */
    for (unsigned i = 0; i < 3000; i++) {
        (void)snprintf(text, sizeof text, "n=%u", i);
        add(queue, KV_AUDIT_EACH, text, 1);
        if ((i + 1 - next) > 100) {
            const char *end = taken + kv_audit_queue_take(queue, taken, KV_AUDIT_LINE_BYTES_MAX);

            for (const char *line = taken; line < end; line += strlen(text)) {
                (void)snprintf(text, sizeof text, TIME "info audit n=%u\n", next++);
                assert_true(line + strlen(text) <= end);
                assert_memory_equal(line, text, strlen(text));
            }
        }
    }
    assert_true(next >= 2900);
    assert_int_equal(kv_audit_queue_lost(queue), 0);
    kv_audit_queue_free(queue);
}

static void test_lost_lines_are_counted_in_the_next_line(void **state)
{
    /* Room for 100 lines, of which 75 may be bulk. */
    struct kv_audit_queue *queue = kv_audit_queue_new(100 * strlen(TIME "info audit x\n"));

    (void)state;
    for (int i = 0; i < 80; i++) {
        add(queue, KV_AUDIT_BULK, "x", 1);
    }
    assert_int_equal(kv_audit_queue_lost(queue), 5);
    add(queue, KV_AUDIT_EACH, "y", 1);
    add(queue, KV_AUDIT_EACH, "z", 1);
    add(queue, KV_AUDIT_BULK, "x", 1);
    assert_string_equal(strchr(take(queue), 'y'), "y lost=5\n" TIME "info audit z\n");
    assert_int_equal(kv_audit_queue_tick(queue, at(2), false), UINT64_MAX);
    assert_string_equal(take(queue), TIME "warn audit lines_lost lost=1\n");
    assert_int_equal(kv_audit_queue_lost(queue), 6);
    kv_audit_queue_free(queue);
}

static void test_equal_refusals_get_one_line_a_second(void **state)
{
    struct kv_audit_queue *queue = kv_audit_queue_new(1 << 16);

    (void)state;
    add(queue, KV_AUDIT_REFUSAL, "ci a,1", 100);
    add(queue, KV_AUDIT_REFUSAL, "ci a,2", 200);
    add(queue, KV_AUDIT_REFUSAL, "ci a,3", 300);
    assert_int_equal(kv_audit_queue_tick(queue, at(1099), false), 1100);
    assert_string_equal(take(queue), TIME "warn audit ci a,1 count=1\n");
    assert_int_equal(kv_audit_queue_tick(queue, at(1100), false), 2100);
    add(queue, KV_AUDIT_REFUSAL, "ci a,4", 1200);
    assert_string_equal(take(queue), TIME "warn audit ci a,3 count=2\n");
    (void)kv_audit_queue_tick(queue, at(1300), true);
    assert_string_equal(take(queue), TIME "warn audit ci a,4 count=1\n");
    assert_int_equal(kv_audit_queue_tick(queue, at(2300), false), UINT64_MAX);
    add(queue, KV_AUDIT_REFUSAL, "ci a,5", 2400);
    assert_string_equal(take(queue), TIME "warn audit ci a,5 count=1\n");
    kv_audit_queue_free(queue);
}

static void test_different_refusals_are_bounded_and_all_counted(void **state)
{
    struct kv_audit_queue *queue = kv_audit_queue_new(sizeof taken - 1);
    unsigned long sum = 0;
    unsigned n_lines = 0;
    char text[64];

    (void)state;
    for (unsigned i = 0; i < 5000; i++) {
        (void)snprintf(text, sizeof text, "user%u key%u", i < 4000 ? 0 : i, i);
        add(queue, KV_AUDIT_REFUSAL, text, 1);
    }
    add(queue, KV_AUDIT_REPEATS, "login", 1);
    (void)kv_audit_queue_tick(queue, at(1001), false);
    for (const char *count = strstr(take(queue), "count="); count;
         count = strstr(count + 1, "count=")) {
        sum += strtoul(count + strlen("count="), NULL, 10);
        n_lines++;
    }
    assert_int_equal(sum, 5001);
    assert_int_equal(n_lines, 2 * KV_AUDIT_ROWS_MAX + 2);
    assert_non_null(strstr(taken, "info audit login count=1\n"));
    assert_non_null(strstr(taken, "audit user0 count=3900\n"));
    assert_non_null(strstr(taken, "audit refused_others count=901\n"));
    kv_audit_queue_free(queue);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines_leave_whole_and_in_order),
        cmocka_unit_test(test_lost_lines_are_counted_in_the_next_line),
        cmocka_unit_test(test_equal_refusals_get_one_line_a_second),
        cmocka_unit_test(test_different_refusals_are_bounded_and_all_counted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
