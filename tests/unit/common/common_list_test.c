#include "common/list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { N_ITEMS = 4, N_STEPS = 6, N_CHOICES = 2 * N_ITEMS };

struct item {
    int number;
    struct kv_dlink link;
};

static void check(const struct kv_dlist *list, struct item *const *expected, size_t n)
{
    size_t i = 0;

    KV_DLIST_FOR_EACH (item, list, struct item, link) {
        assert_true(i < n);
        assert_ptr_equal(item, expected[i]);
        assert_ptr_equal(kv_dlist_prev(list, &item->link), i > 0 ? &expected[i - 1]->link : NULL);
        assert_true(kv_dlink_is_linked(&item->link));
        i++;
    }
    assert_int_equal(i, n);
    assert_int_equal(kv_dlist_is_empty(list), n == 0);
    assert_ptr_equal(KV_DLIST_LAST(list, struct item, link), n > 0 ? expected[n - 1] : NULL);
}

/* Each digit of `steps` names an item and an end. The step removes the item, or adds it there. */
static void run_steps(unsigned steps)
{
    struct item items[N_ITEMS] = {0}, *expected[N_ITEMS] = {0};
    struct kv_dlist list = {0};
    size_t n = 0;

    for (int step = 0; step < N_STEPS; step++, steps /= N_CHOICES) {
        struct item *item = &items[steps % N_CHOICES / 2];

        if (kv_dlink_is_linked(&item->link)) {
            size_t n_kept = 0;

            kv_dlist_remove(&list, &item->link);
            assert_true(!item->link.next && !item->link.prev);
            for (size_t i = 0; i < n; i++) {
                expected[n_kept] = expected[i];
                n_kept += expected[i] != item;
            }
            n = n_kept;
        } else if (steps % 2) {
            kv_dlist_append(&list, &item->link);
            expected[n++] = item;
        } else {
            kv_dlist_prepend(&list, &item->link);
            for (size_t i = n++; i > 0; i--) {
                expected[i] = expected[i - 1];
            }
            expected[0] = item;
        }
    }
    check(&list, expected, n);
}

static void every_short_sequence_agrees_with_an_array(void **state)
{
    unsigned n_sequences = 1;

    (void)state;
    for (int i = 0; i < N_STEPS; i++) {
        n_sequences *= N_CHOICES;
    }
    for (unsigned steps = 0; steps < n_sequences; steps++) {
        run_steps(steps);
    }
}

static void a_moved_list_can_be_emptied_during_a_visit(void **state)
{
    struct item items[N_ITEMS];
    struct kv_dlist list = {0}, moved;
    int n = 0;

    (void)state;
    for (int i = 0; i < N_ITEMS; i++) {
        items[i].number = i;
        kv_dlist_append(&list, &items[i].link);
    }
    moved = list;
    KV_DLIST_FOR_EACH_SAFE (item, &moved, struct item, link) {
        assert_int_equal(item->number, n++);
        assert_ptr_equal(KV_CONTAINER_OF(&item->link, struct item, link), item);
        kv_dlist_remove(&moved, &item->link);
    }
    assert_int_equal(n, N_ITEMS);
    check(&moved, NULL, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_short_sequence_agrees_with_an_array),
        cmocka_unit_test(a_moved_list_can_be_emptied_during_a_visit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
