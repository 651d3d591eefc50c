/* The index finds exactly the members whose prefix a text has. */
#include "common/text/prefixes.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MEMBERS = 200, TEXT_BYTES = KV_PREFIX_BYTES_MAX + 4 };

struct member {
    struct kv_prefixed prefixed; /* first */
    uint8_t text[TEXT_BYTES];
    size_t size;
    bool is_in, is_found;
};

/* Short texts, and long ones that differ only around the limit. */
static void draw(struct member *ret)
{
    ret->size = rnd(2) ? rnd(5) : TEXT_BYTES - rnd(8);
    for (size_t i = 0; i < ret->size; i++) {
        ret->text[i] = i < 2 || i + 6 > TEXT_BYTES ? (uint8_t)rnd(2) : 0;
    }
}

static void check(const struct kv_prefixes *index, struct member *members, struct kv_slice text)
{
    for (struct kv_prefixed *each = NULL; (each = kv_prefixes_next(index, text, each));) {
        assert_false(((struct member *)each)->is_found);
        ((struct member *)each)->is_found = true;
    }
    for (struct member *each = members; each < members + MEMBERS; each++) {
        const size_t size = each->size < KV_PREFIX_BYTES_MAX ? each->size : KV_PREFIX_BYTES_MAX;

        assert_int_equal(each->is_found,
                         each->is_in && kv_slice_has_prefix(text, kv_slice_of(each->text, size)));
        each->is_found = false;
    }
}

static void test_against_a_list(void **state)
{
    static struct member members[MEMBERS], asked;
    struct kv_prefixes index = {0};

    (void)state;
    rnd_seed(1);
    for (unsigned i = 0; i < 5000 + MEMBERS; i++) {
        struct member *member = &members[i < 5000 ? rnd(MEMBERS) : i - 5000];

        if (member->is_in) {
            kv_prefixes_remove(&index, &member->prefixed);
            member->is_in = false;
        } else if (i < 5000) {
            draw(member);
            assert_int_equal(
                kv_prefixes_add(&index, &member->prefixed, kv_slice_of(member->text, member->size)),
                0);
            member->is_in = true;
        }
        draw(&asked);
        check(&index, members, kv_slice_of(asked.text, asked.size));
    }
    assert_null(index.groups.buckets);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_against_a_list)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
