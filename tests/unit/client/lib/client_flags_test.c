/* Feature flags: values, buckets, the table, and readers while it is replaced. */
#include "client/lib/recipes/flags.h"
#include "tests/support/c/cpu_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>
#include <uv.h>

enum { BUCKET_OF_USER_1 = 5495, BUCKET_OF_LONG = 9159 }; /* by libxxhash itself */

static void test_values(void **state)
{
    static const struct {
        const char *text;
        int enabled; /* -1: refused */
        unsigned rollout;
    } cases[] = {
        {"on", 1, 10000},       {"off", 0, 10000},    {"on 20%", 1, 2000},
        {"off 12.5%", 0, 1250}, {"on 0%", 1, 0},      {"on 100%", 1, 10000},
        {"on 0.05%", 1, 5},     {"", -1, 0},          {"yes", -1, 0},
        {"on ", -1, 0},         {"on 20", -1, 0},     {"on 101%", -1, 0},
        {"on 100.01%", -1, 0},  {"on 1.234%", -1, 0}, {"on 1.%", -1, 0},
        {"on%", -1, 0},         {"only", -1, 0},      {"on -1%", -1, 0},
        {"on 20% x", -1, 0},    {"on %", -1, 0},      {"on 4294967297%", -1, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_flag flag = {.rollout = 77};
        bool taken = kv_flags_parse(kv_bytes_str(cases[i].text), &flag);

        print_message("%s\n", cases[i].text);
        assert_int_equal(taken, cases[i].enabled >= 0);
        assert_int_equal(flag.rollout, taken ? cases[i].rollout : 77);
        assert_int_equal(flag.enabled, taken && cases[i].enabled);
    }
}

static void test_format_is_read_back(void **state)
{
    (void)state;
    for (unsigned rollout = 0; rollout <= KV_FLAG_FULL; rollout++) {
        struct kv_flag flag = {.enabled = rollout % 2, .rollout = rollout};
        struct kv_flag back;
        char text[KV_FLAG_TEXT_BYTES];

        kv_flags_format(&flag, text);
        assert_true(kv_flags_parse(kv_bytes_str(text), &back));
        assert_int_equal(back.rollout, rollout);
        assert_int_equal(back.enabled, flag.enabled);
    }
}

static bool is_on(unsigned rollout, const char *name, const char *id)
{
    struct kv_flag flag = {.enabled = true, .rollout = rollout};

    return kv_flags_decide(&flag, kv_bytes_str(name), kv_bytes_str(id));
}

static void test_buckets(void **state)
{
    unsigned on = 0;
    unsigned both = 0;
    char name[400];

    (void)state;
    for (unsigned i = 0; i < 20000; i++) {
        char id[16];
        bool small;

        snprintf(id, sizeof id, "user-%u", i);
        small = is_on(2000, "new-checkout", id);
        on += small;
        both += small && is_on(2000, "other", id);
        assert_true(!small || is_on(2001, "new-checkout", id));
        assert_false(is_on(0, "new-checkout", id));
        assert_true(is_on(KV_FLAG_FULL, "new-checkout", id));
    }
    /* Of 20000 a fifth, and a fifth of that: within five standard deviations. */
    assert_in_range(on, 4000 - 283, 4000 + 283);
    assert_in_range(both, 800 - 139, 800 + 139);
    /* What docs/guide/coordination.md says for other languages. */
    assert_false(is_on(BUCKET_OF_USER_1, "new-checkout", "user-1"));
    assert_true(is_on(BUCKET_OF_USER_1 + 1, "new-checkout", "user-1"));
    /* One that does not fit the buffer. */
    memset(name, 'n', sizeof name - 1);
    name[sizeof name - 1] = '\0';
    assert_false(is_on(BUCKET_OF_LONG, name, "user-1"));
    assert_true(is_on(BUCKET_OF_LONG + 1, name, "user-1"));
}

static void test_table(void **state)
{
    struct kv_flags_table *table = kv_flags_table_new(100, 1000);
    struct kv_flags_table *copy;
    size_t bad;

    (void)state;
    for (int i = 0; i < 100; i++) {
        char name[8];

        snprintf(name, sizeof name, "f%d", i);
        kv_flags_table_put(table, kv_bytes_str(name), kv_bytes_str(i % 10 ? "on" : "maybe"));
    }
    kv_flags_table_put(table, kv_bytes_str("f7"), kv_bytes_str("off 1%"));
    kv_flags_table_delete(table, kv_bytes_str("f8"));
    kv_flags_table_delete(table, kv_bytes_str("not there"));
    assert_int_equal(kv_flags_table_count(table, &bad), 99);
    assert_int_equal(bad, 10);
    copy = kv_flags_table_new(99, table->names_used);
    kv_flags_table_copy(copy, table);
    kv_flags_table_free(table);
    assert_int_equal(copy->n_flags, 99);
    assert_int_equal(kv_flags_table_find(copy, kv_bytes_str("f7"))->rollout, 100);
    assert_true(kv_flags_table_find(copy, kv_bytes_str("f9"))->enabled);
    assert_false(kv_flags_table_find(copy, kv_bytes_str("f10"))->enabled);
    assert_null(kv_flags_table_find(copy, kv_bytes_str("f8")));
    assert_null(kv_flags_table_find(copy, kv_bytes_str("f100")));
    kv_flags_table_free(copy);
}

/* ---------------------------------------------------------------- readers and the writer */

enum { N_READERS = 4, N_TABLES = 300 };

struct play {
    struct kv_flags_copy *copy;
    _Atomic bool over;
    _Atomic unsigned long reads;
};

/* Each table says one thing of both flags: a reader never sees two tables at once, nor one that was
 * freed (the sanitizers would tell). */
static void read_flags(void *arg)
{
    struct play *play = arg;

    while (!atomic_load(&play->over)) {
        struct kv_flags_reading reading = kv_flags_copy_begin(play->copy);
        const struct kv_flag *a = kv_flags_table_find(reading.table, kv_bytes_str("a"));
        const struct kv_flag *b = kv_flags_table_find(reading.table, kv_bytes_str("b"));

        assert_true(a && b && a->rollout == b->rollout);
        kv_flags_copy_end(play->copy, &reading);
        atomic_fetch_add(&play->reads, 1);
    }
}

static void show_table(struct kv_flags_copy *copy, unsigned rollout)
{
    struct kv_flags_table *table = kv_flags_table_new(2, 2);
    struct kv_flag flag = {.enabled = true, .rollout = rollout};
    char text[KV_FLAG_TEXT_BYTES];

    kv_flags_format(&flag, text);
    kv_flags_table_put(table, kv_bytes_str("a"), kv_bytes_str(text));
    kv_flags_table_put(table, kv_bytes_str("b"), kv_bytes_str(text));
    kv_flags_copy_replace(copy, table);
}

static void test_readers_while_it_is_replaced(void **state)
{
    struct kv_flags_copy *copy = aligned_alloc(64, sizeof *copy);
    struct play play = {.copy = copy};
    uv_thread_t threads[N_READERS];

    (void)state;
    memset(copy, 0, sizeof *copy);
    show_table(copy, 0);
    for (int i = 0; i < N_READERS; i++) {
        assert_int_equal(uv_thread_create(&threads[i], read_flags, &play), 0);
    }
    for (unsigned i = 1; i <= N_TABLES; i++) {
        show_table(copy, i);
    }
    while (atomic_load(&play.reads) < 1000) {
        uv_sleep(1);
    }
    atomic_store(&play.over, true);
    for (int i = 0; i < N_READERS; i++) {
        uv_thread_join(&threads[i]);
    }
    assert_int_equal(kv_flags_table_find(atomic_load(&copy->table), kv_bytes_str("a"))->rollout,
                     N_TABLES);
    kv_flags_copy_replace(copy, NULL);
    free(copy);
}

/* The best of some rounds counts. */
static void test_a_check_takes_under_a_microsecond(void **state)
{
    enum { ROUNDS = 20, CHECKS = 20000 };
    struct kv_flags_copy *copy = aligned_alloc(64, sizeof *copy);
    uint64_t best_ns = UINT64_MAX;
    unsigned on = 0;

    (void)state;
    memset(copy, 0, sizeof *copy);
    show_table(copy, 5000);
    for (int round = 0; round < ROUNDS; round++) {
        uint64_t start_ns = kv_test_cpu_ns();

        for (int i = 0; i < CHECKS; i++) {
            struct kv_flags_reading reading = kv_flags_copy_begin(copy);
            const struct kv_flag *flag = kv_flags_table_find(reading.table, kv_bytes_str("a"));

            on += kv_flags_decide(flag, kv_bytes_str("a"), kv_bytes_of(&i, sizeof i));
            kv_flags_copy_end(copy, &reading);
        }
        start_ns = kv_test_cpu_ns() - start_ns;
        best_ns = start_ns < best_ns ? start_ns : best_ns;
    }
    print_message("%u ns a check, %u on\n", (unsigned)(best_ns / CHECKS), on);
    assert_true(on > 0);
    assert_true(best_ns / CHECKS < kv_test_microsecond_ns());
    kv_flags_copy_replace(copy, NULL);
    free(copy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_format_is_read_back),
        cmocka_unit_test(test_buckets),
        cmocka_unit_test(test_table),
        cmocka_unit_test(test_readers_while_it_is_replaced),
        cmocka_unit_test(test_a_check_takes_under_a_microsecond),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
