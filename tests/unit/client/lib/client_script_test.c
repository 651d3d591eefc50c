/* What libkv's calls for scripts, libraries and sorting send and return. */
#include "tests/support/c/client/typed_rig.h"
#include "tests/support/c/machine/request_text.h"

static Kv__Reply *reply;

static void prepare(const char *result)
{
    kv__reply__free_unpacked(reply, NULL);
    prepared = reply = message_of(&kv__reply__descriptor, result);
}

static void expect_request(const char *expected)
{
    Kv__Request *request = request_of("%s", expected);
    uint8_t packed[2][256];
    const size_t size = kv__request__pack(request, packed[0]);

    assert_int_equal(kv__request__pack(asked, packed[1]), size);
    assert_memory_equal(packed[0], packed[1], size);
    kv__request__free_unpacked(request, NULL);
}

static int finish(void **state)
{
    kv__reply__free_unpacked(reply, NULL);
    reply = NULL;
    return teardown(state);
}

static void a_result_is_a_tree(void **state)
{
    const struct kv_bytes words[] = {text("k"), text("a"), text("b")};
    const struct kv_script_call call = {KV_SCRIPT_TEXT, text("lua"), words, 1, words + 1, 2};
    struct kv_script_result result;
    const struct kv_script_value *map;

    (void)state;
    prepare("revision: 7 script { values { kind: 5 integer: 3 } values { kind: 7 integer: 1 } "
            "values { kind: 2 text: 'name' } values { kind: 5 } values { kind: 1 integer: 9 } "
            "values { } }");
    assert_int_equal(kv_script(NULL, &call, NULL, &result, &error), 0);
    expect_request("script { text: 'lua' keys: 'k' arguments: 'a' arguments: 'b' }");
    assert_true(!result.raised && result.revision == 7 && result.value.n_elements == 3);
    map = &result.value.elements[0];
    assert_true(map->kind == KV_SCRIPT_MAP && map->n_elements == 2);
    assert_text(map->elements[0].text, "name");
    assert_true(map->elements[1].kind == KV_SCRIPT_ARRAY && map->elements[1].n_elements == 0);
    assert_int_equal(result.value.elements[1].integer, 9);
    assert_int_equal(result.value.elements[2].kind, KV_SCRIPT_NIL);
    kv_script_result_free(&result);
}

static void an_error_of_the_script_is_a_result(void **state)
{
    struct kv_script_call call = {.kind = KV_SCRIPT_FUNCTION, .source = text("f")};
    struct kv_script_result result;

    (void)state;
    prepare("script_read { values { kind: 4 text: 'ERR no' } raised: 1 }");
    assert_int_equal(kv_script_read(NULL, &call, NULL, &result, &error), 0);
    expect_request("script_read { function: 'f' }");
    assert_true(result.raised && result.value.kind == KV_SCRIPT_ERROR);
    kv_script_result_free(&result);
    call.kind = KV_SCRIPT_SHA1;
    prepared_status = KV_NOT_FOUND;
    assert_int_equal(kv_script(NULL, &call, NULL, &result, &error), KV_NOT_FOUND);
    expect_request("script { sha1: 'f' }");
}

static void values_that_are_no_tree_are_refused(void **state)
{
    static const char *const wrong[] = {
        "script { }",
        "script { values { } values { } }",
        "script { values { kind: 5 integer: 2 } values { } }",
        "script { values { kind: 7 integer: 1 } values { } }",
        "script { values { kind: 7 integer: -1 } }",
    };
    const struct kv_script_call call = {.source = text("lua")};
    struct kv_script_result result;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        prepare(wrong[i]);
        assert_int_equal(kv_script(NULL, &call, NULL, &result, &error), KV_INTERNAL);
    }
}

static void stored_scripts(void **state)
{
    const struct kv_bytes name = text("s");
    Kv__CountResult count = KV__COUNT_RESULT__INIT;
    Kv__Reply counted;
    char sha1[KV_SCRIPT_SHA1_SIZE];
    uint64_t deleted = 0;
    bool present = false;

    (void)state;
    prepare("script_load { elements: 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db' }");
    assert_int_equal(kv_script_load(NULL, text("return 1"), NULL, sha1, &error), 0);
    expect_request("script_load { text: 'return 1' }");
    assert_string_equal(sha1, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
    prepare("script_load { elements: 'short' }");
    assert_int_equal(kv_script_load(NULL, text("return 1"), NULL, sha1, &error), KV_INTERNAL);
    prepare("script_exists { present: 1 }");
    assert_int_equal(kv_script_exists(NULL, &name, 1, NULL, &present, &error), 0);
    expect_request("script_exists { sha1s: 's' }");
    count.count = 4;
    answer(&counted, KV__REPLY__RESULT_SCRIPT_FLUSH, &count);
    assert_int_equal(kv_script_flush(NULL, NULL, &deleted, &error), 0);
    assert_true(present && deleted == 4);
}

static void libraries(void **state)
{
    const struct kv_library_load_options options = {.replace = true};
    const struct kv_bytes code = text("code");
    struct kv_libraries list;
    struct kv_elements names;

    (void)state;
    prepare("library_load { elements: 'shop' }");
    assert_int_equal(kv_library_load(NULL, &code, 1, &options, &names, &error), 0);
    expect_request("library_load { texts: 'code' replace: 1 }");
    assert_text(names.elements[0], "shop");
    kv_elements_free(&names);
    prepare("library_list { libraries { name: 'shop' text: 'code' functions { name: 'f' } "
            "functions { name: 'g' description: 'd' flags: 'no-writes' } } }");
    assert_int_equal(kv_library_list(NULL, text("s*"), true, NULL, &list, &error), 0);
    expect_request("library_list { pattern: 's*' with_text: 1 }");
    assert_true(list.n_libraries == 1 && list.libraries[0].n_functions == 2);
    assert_text(list.libraries[0].text, "code");
    assert_text(list.libraries[0].functions[1].description, "d");
    assert_text(list.libraries[0].functions[1].flags[0], "no-writes");
    kv_libraries_free(&list);
    prepare("library_delete { count: 1 }");
    assert_int_equal(kv_library_delete(NULL, text("shop"), NULL, &error), 0);
    expect_request("library_delete { name: 'shop' }");
    assert_int_equal(kv_library_flush(NULL, NULL, NULL, &error), 0);
    expect_request("library_delete { all: 1 }");
}

static void sorting(void **state)
{
    const struct kv_bytes get = text("n:*");
    const struct kv_sort_options options = {
        .by = text("w:*"), .get = &get, .n_get = 1, .alpha = true, .offset = 1, .limit = 2};
    struct kv_fields values;
    uint64_t stored = 0;

    (void)state;
    prepare("sort { present: 1 present: 0 values: 'a' values: '' stored: 5 }");
    assert_int_equal(kv_sort(NULL, text("k"), &options, &values, &error), 0);
    expect_request("sort { key: 'k' by: 'w:*' get: 'n:*' alpha: 1 offset: 1 limit: 2 }");
    assert_true(values.n_fields == 2 && values.fields[0].present && !values.fields[1].present);
    assert_text(values.fields[0].value, "a");
    kv_fields_free(&values);
    assert_int_equal(kv_sort_store(NULL, text("k"), text("to"), NULL, &stored, &error), 0);
    expect_request("sort { key: 'k' store: 'to' }");
    assert_int_equal(stored, 5);
    assert_int_equal(kv_sort_store(NULL, text("k"), text(""), NULL, NULL, &error), KV_INVALID);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, finish)
    const struct CMUnitTest tests[] = {
        TEST(a_result_is_a_tree),
        TEST(an_error_of_the_script_is_a_result),
        TEST(values_that_are_no_tree_are_refused),
        TEST(stored_scripts),
        TEST(libraries),
        TEST(sorting),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
