#include "common/names.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

void *__real_calloc(size_t n, size_t size);
void *__wrap_calloc(size_t n, size_t size);

static bool lacks_memory;

void *__wrap_calloc(size_t n, size_t size)
{
    return lacks_memory ? NULL : __real_calloc(n, size);
}

static size_t count(const struct kv_names *names, uint64_t scope, struct kv_slice text)
{
    size_t n = 0;

    for (const struct kv_name *name = kv_names_find(names, scope, text); name;
         name = kv_names_find_next(name)) {
        assert_true(name->scope == scope && kv_slice_equal(name->text, text));
        n++;
    }
    return n;
}

static void all_entries_of_a_name_are_found(void **state)
{
    enum { N_ENTRIES = 120, N_TEXTS = 10, N_SCOPES = 3, N_EQUAL = N_ENTRIES / N_TEXTS / N_SCOPES };
    struct kv_name entries[N_ENTRIES];
    struct kv_names names = {0};

    (void)state;
    for (size_t i = 0; i < N_ENTRIES; i++) {
        entries[i].scope = i % N_SCOPES;
        entries[i].text = kv_slice_of("aaaaaaaaaa", i % N_TEXTS);
        assert_int_equal(kv_names_add(&names, &entries[i]), 0);
    }
    for (size_t i = 0; i < N_ENTRIES; i++) {
        const size_t n_removed = i / N_TEXTS / N_SCOPES;

        assert_int_equal(count(&names, entries[i].scope, entries[i].text), N_EQUAL - n_removed);
        kv_names_remove(&names, &entries[i]);
    }
    assert_null(names.buckets);
}

static void only_the_first_entry_needs_memory(void **state)
{
    enum { N_ENTRIES = 100 };
    struct kv_name entries[N_ENTRIES] = {0};
    struct kv_names names = {0};

    (void)state;
    lacks_memory = true;
    assert_int_not_equal(kv_names_add(&names, &entries[0]), 0);
    for (size_t i = 0; i < N_ENTRIES; i++) {
        lacks_memory = i > 0 && i < N_ENTRIES / 2;
        entries[i].scope = i;
        assert_int_equal(kv_names_add(&names, &entries[i]), 0);
        assert_ptr_equal(kv_names_find(&names, i / 2, entries[i].text), &entries[i / 2]);
    }
    assert_true(names.n_buckets >= N_ENTRIES);
    kv_names_deinit(&names);
}

static uint64_t hash_of(struct kv_names *names, uint64_t scope, const uint8_t *text, size_t size)
{
    struct kv_name name = {.scope = scope, .text = {text, size}};

    assert_int_equal(kv_names_add(names, &name), 0);
    kv_names_remove(names, &name);
    return name.hash;
}

static void the_hash_depends_on_scope_size_and_every_byte(void **state)
{
    struct kv_names names = {0};
    uint8_t text[51] = {0};

    (void)state;
    for (size_t size = 0; size < sizeof text; size++) {
        const uint64_t hash = hash_of(&names, 0, text, size);

        assert_int_not_equal(hash_of(&names, 1, text, size), hash);
        assert_int_not_equal(hash_of(&names, 0, text, size + 1), hash);
        for (size_t i = 0; i < sizeof text; i++) {
            text[i] = 1;
            assert_int_equal(hash_of(&names, 0, text, size) != hash, i < size);
            text[i] = 0;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_entries_of_a_name_are_found),
        cmocka_unit_test(only_the_first_entry_needs_memory),
        cmocka_unit_test(the_hash_depends_on_scope_size_and_every_byte),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
