/* The JSON writer: commas and nesting, each spelling of strings, and both kinds of output. */
#include "common/text/json_write.h"

#include <float.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the five above first */
#include <cmocka.h>

enum { ROOM = 4096 };

static void expect(struct kv_json_writer *writer, const char *text)
{
    assert_int_equal(writer->status, 0);
    assert_int_equal(kv_buf_append(writer->to, "", 1), 0);
    assert_string_equal(writer->to->data, text);
    kv_buf_deinit(writer->to);
}

static void put_sample(struct kv_json_writer *writer)
{
    kv_json_begin_object(writer, NULL);
    kv_json_begin_array(writer, "a");
    kv_json_put_int(writer, NULL, INT64_MIN);
    kv_json_begin_object(writer, NULL);
    kv_json_end_object(writer);
    kv_json_put_uint(writer, NULL, UINT64_MAX);
    kv_json_end_array(writer);
    kv_json_put_name(writer, kv_slice_str("\n"));
    kv_json_put_null(writer, NULL);
    kv_json_put_base64(writer, NULL, "$", kv_slice_str("\xff"), KV_BASE64_STANDARD);
    kv_json_end_name(writer);
    kv_json_put_bool(writer, NULL, true);
    kv_json_put_format(writer, "f", "%.1f", 0.25 + 0.25);
    kv_json_put_string(writer, "s", NULL);
    kv_json_end_object(writer);
    kv_json_end_line(writer);
    kv_json_put_raw(writer, NULL, kv_slice_str("1e3"));
}

static void test_structure(void **state)
{
    struct kv_buf to;
    struct kv_json_writer writer = {.to = &to};

    (void)state;
    kv_buf_init(&to, ROOM);
    put_sample(&writer);
    expect(&writer,
           "{\"a\":[-9223372036854775808,{},18446744073709551615],\"\\u000a\":null,"
           "\"$/w==\":true,\"f\":0.5,\"s\":\"\"}\n1e3");
    kv_buf_init(&to, ROOM);
    writer.is_spaced = true;
    put_sample(&writer);
    expect(&writer,
           "{\"a\": [-9223372036854775808, {}, 18446744073709551615], \"\\u000a\": null, "
           "\"$/w==\": true, \"f\": 0.5, \"s\": \"\"}\n1e3");
    kv_buf_init(&to, ROOM);
    kv_json_begin_array(&writer, NULL);
    for (int i = 0; i < 2; i++) {
        kv_json_indent(&writer, "\n  ");
        kv_json_put_int(&writer, NULL, i);
    }
    kv_json_end_line(&writer);
    kv_json_end_array(&writer);
    expect(&writer, "[\n  0,\n  1\n]");
}

static void test_escapes(void **state)
{
    /* Ends with U+00E4, the controls U+009B and U+202C, and a character that is cut off. */
    static const char text[] = "\"\\/<\0\n\x1b\x7f\xc3\xa4\xc2\x9b\xe2\x80\xac\xe2";
    static const char *const spellings[] = {
        [KV_JSON_FOR_MARKUP] = "\"\\u0022\\u005c/\\u003c\\u0000\\u000a\\u001b\\u007f\xc3\xa4"
                               "\\u009b\\u202c\\ufffd\"",
        [KV_JSON_FOR_TERMINAL] = "\"\\\"\\\\/<\\u0000\\n\\u001B\\u007F\xc3\xa4"
                                 "\\u009B\\u202C\xef\xbf\xbd\"",
        [KV_JSON_MINIMAL] = "\"\\\"\\\\/<\\u0000\\n\\u001B\x7f\xc3\xa4"
                            "\xc2\x9b\xe2\x80\xac\xef\xbf\xbd\"",
        [KV_JSON_BY_NUMBER] = "\"\\\"\\\\/<\\u0000\\u000a\\u001b\\u007f\xc3\xa4"
                              "\\u009b\\u202c\xef\xbf\xbd\"",
        [KV_JSON_BYTEWISE] = "\"\\\"\\\\/<\\u0000\\u000a\\u001b\\u007f\\u00c3\\u00a4"
                             "\\u00c2\\u009b\\u00e2\\u0080\\u00ac\\u00e2\"",
    };

    (void)state;
    for (unsigned i = 0; i < sizeof spellings / sizeof spellings[0]; i++) {
        struct kv_buf to;
        struct kv_json_writer writer = {.to = &to, .escapes = (enum kv_json_escapes)i};

        kv_buf_init(&to, ROOM);
        assert_int_equal(kv_json_put_text(&writer, NULL, kv_slice_of(text, sizeof text - 1)),
                         i == KV_JSON_BYTEWISE);
        expect(&writer, spellings[i]);
    }
}

/* What is written is always the beginning of the whole text. */
static void test_first_failure_stays(void **state)
{
    struct kv_buf whole;

    (void)state;
    kv_buf_init(&whole, ROOM);
    put_sample(&(struct kv_json_writer){.to = &whole});
    for (size_t room = 1; room <= whole.size; room++) {
        struct kv_buf to;
        struct kv_json_writer writer = {.to = &to};

        kv_buf_init(&to, room);
        put_sample(&writer);
        assert_int_equal(writer.status, room < whole.size ? KV_TOO_LARGE : 0);
        assert_memory_equal(to.data, whole.data, to.size);
        kv_buf_deinit(&to);
    }
    kv_buf_deinit(&whole);
}

static void put_large(struct kv_json_writer *writer)
{
    static const uint8_t bytes[2000] = {[767] = 1, [768] = 2, [1999] = 0xff};

    put_sample(writer);
    kv_json_put_base64(writer, NULL, "", kv_slice_of(bytes, sizeof bytes), KV_BASE64_URL);
    kv_json_put_format(writer, NULL, "%.17f", -DBL_MAX);
}

static void test_file(void **state)
{
    char text[ROOM];
    struct kv_buf to;
    struct kv_json_writer writer = {.file = fmemopen(text, sizeof text, "w")};

    (void)state;
    put_large(&writer);
    assert_int_equal(writer.status, 0);
    assert_int_equal(fclose(writer.file), 0);
    kv_buf_init(&to, ROOM);
    writer = (struct kv_json_writer){.to = &to};
    put_large(&writer);
    expect(&writer, text);

    writer = (struct kv_json_writer){.file = fmemopen(text, sizeof text, "r")};
    put_sample(&writer);
    assert_int_equal(writer.status, KV_IO);
    assert_int_equal(fclose(writer.file), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_structure),
        cmocka_unit_test(test_escapes),
        cmocka_unit_test(test_first_failure_stays),
        cmocka_unit_test(test_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
