/* The JSON tokenizer: tokens, the place of each fault, limits, and strings there and back. */
#include "common/text/json_read.h"
#include "common/text/json_write.h"
#include "common/text/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the five above first */
#include <cmocka.h>

static struct kv_json_reader reader_of(const char *text)
{
    return (struct kv_json_reader){.text = kv_slice_str(text), .depth_max = 3, .values_max = 20};
}

/* Reads one value from a block of its own size, so that the sanitizers see a read beyond it. */
static enum kv_json_fault read_value(struct kv_json_reader *reader)
{
    const struct kv_slice text = reader->text;
    uint8_t *copy = malloc(text.size ? text.size : 1);

    assert_non_null(copy);
    memcpy(copy, text.data, text.size);
    reader->text.data = copy;
    while (kv_json_next(reader).kind != KV_JSON_FAULT && reader->depth > 0) {
    }
    reader->text = text;
    free(copy);
    return reader->fault;
}

static void test_tokens(void **state)
{
    static const char text[] =
        " {\"a\" :[-0.10E+2,true ,false],\r\n\t\"\":{},\n\"\\n\":null} \"x\"";
    static const struct {
        enum kv_json_kind kind;
        const char *text;
        size_t offset, n_newlines, depth;
    } tokens[] = {
        {KV_JSON_OBJECT, "", 1, 0, 1},
        {KV_JSON_NAME, "a", 2, 0, 1},
        {KV_JSON_ARRAY, "", 7, 0, 2},
        {KV_JSON_NUMBER, "-0.10E+2", 8, 0, 2},
        {KV_JSON_TRUE, "true", 17, 0, 2},
        {KV_JSON_FALSE, "false", 23, 0, 2},
        {KV_JSON_END, "", 28, 0, 1},
        {KV_JSON_NAME, "", 33, 1, 1},
        {KV_JSON_OBJECT, "", 36, 1, 2},
        {KV_JSON_END, "", 37, 1, 1},
        {KV_JSON_NAME, "\\n", 40, 2, 1},
        {KV_JSON_NULL, "null", 45, 2, 1},
        {KV_JSON_END, "", 49, 2, 0},
        {KV_JSON_STRING, "x", 51, 2, 0},
    };
    struct kv_json_reader reader = reader_of(text);

    (void)state;
    for (size_t i = 0; i < sizeof tokens / sizeof tokens[0]; i++) {
        const struct kv_json_token token = kv_json_next(&reader);

        assert_int_equal(token.kind, tokens[i].kind);
        assert_true(kv_slice_equal(token.text, kv_slice_str(tokens[i].text)));
        assert_int_equal(token.offset, tokens[i].offset);
        assert_int_equal(reader.n_newlines, tokens[i].n_newlines);
        assert_int_equal(reader.depth, tokens[i].depth);
    }
    assert_true(kv_json_at_end(&reader));
    assert_int_equal(reader.n_values, 6);
    /* No part of the object is a value. */
    for (size_t size = 0; size < 50; size++) {
        reader = reader_of(text);
        reader.text.size = size;
        assert_int_not_equal(read_value(&reader), KV_JSON_NO_FAULT);
    }
}

static void test_faults(void **state)
{
    static const struct {
        const char *text;
        enum kv_json_fault fault;
        size_t at;
    } cases[] = {
        {"", KV_JSON_NO_VALUE, 0},
        {"\f1", KV_JSON_NO_VALUE, 0},
        {"[,1]", KV_JSON_NO_VALUE, 1},
        {"[1, ]", KV_JSON_NO_VALUE, 4},
        {"[}", KV_JSON_NO_VALUE, 1},
        {"{\"a\":}", KV_JSON_NO_VALUE, 5},
        {"[nul]", KV_JSON_NO_VALUE, 1},
        {"[1.]", KV_JSON_NO_VALUE, 3},
        {"[01]", KV_JSON_NO_COMMA, 2},
        {"[1}", KV_JSON_NO_COMMA, 2},
        {"[{\"a\":[]]", KV_JSON_NO_COMMA, 8},
        {"[\"a\":1]", KV_JSON_NO_COMMA, 4},
        {"{a:1}", KV_JSON_NO_NAME, 1},
        {"{\"a\":1,}", KV_JSON_NO_NAME, 7},
        {"{\"a\" 1}", KV_JSON_NO_COLON, 5},
        {"[[[[]]]]", KV_JSON_TOO_DEEP, 3},
        {"\"abc", KV_JSON_NO_QUOTE, 4},
        {"{\"a\tb\":1}", KV_JSON_CONTROL, 3},
        {"\"a\\", KV_JSON_BAD_ESCAPE, 2},
        {"\"\\x41\"", KV_JSON_BAD_ESCAPE, 1},
        {"\"\\u00g0\"", KV_JSON_BAD_ESCAPE, 1},
        {"\"\\ud83d\\u0041\"", KV_JSON_BAD_ESCAPE, 1},
        {"\"\\ude00\"", KV_JSON_BAD_ESCAPE, 1},
        {"\"a\xc3\"", KV_JSON_BAD_UTF8, 2},
        {"\"\xc0\x80\"", KV_JSON_BAD_UTF8, 1},
        {"\"\xed\xa0\x80\"", KV_JSON_BAD_UTF8, 1},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv_json_reader reader = reader_of(cases[i].text);

        if (read_value(&reader) != cases[i].fault || reader.at != cases[i].at) {
            fail_msg("%s has fault %d at %zu", cases[i].text, (int)reader.fault, reader.at);
        }
    }
}

static void test_limits(void **state)
{
    char text[KV_JSON_READER_DEPTH_MAX * 2 + 8] = "{\"\":";
    struct kv_json_reader reader;

    (void)state;
    /* The outermost level is still known to be an object. */
    memset(text + 4, '[', KV_JSON_READER_DEPTH_MAX - 1);
    memset(text + strlen(text), ']', KV_JSON_READER_DEPTH_MAX - 1);
    text[strlen(text)] = '}';
    for (size_t less = 0; less < 2; less++) {
        reader = reader_of(text);
        reader.values_max = SIZE_MAX;
        reader.depth_max = KV_JSON_READER_DEPTH_MAX - less;
        assert_int_equal(read_value(&reader), less ? KV_JSON_TOO_DEEP : KV_JSON_NO_FAULT);
        reader = reader_of("[1,{\"a\":2}]");
        reader.values_max = 3 - less;
        assert_int_equal(read_value(&reader), less ? KV_JSON_TOO_MANY : KV_JSON_NO_FAULT);
    }
}

static void test_numbers(void **state)
{
    static const char *const good[] = {"0", "-0", "10", "1.50", "0e0", "1E-007", "1e999"};
    static const char *const bad[] = {"", "-", "+1", "01", ".5", "1.", "1e", "1e+", "0x1", " 1"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(kv_json_is_number(kv_slice_str(good[i])));
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(kv_json_is_number(kv_slice_str(bad[i])));
    }
}

/* Unescapes the string in its place. */
static void expect_content(uint8_t *json, size_t size, struct kv_slice content)
{
    struct kv_json_reader reader = {.text = kv_slice_of(json, size), .mends_surrogates = true};
    const struct kv_json_token token = kv_json_next(&reader);

    assert_int_equal(token.kind, KV_JSON_STRING);
    assert_true(kv_json_at_end(&reader));
    assert_true(kv_slice_equal(kv_slice_of(json + 1, kv_json_unescape(&token, json + 1)), content));
}

static void test_escapes(void **state)
{
    uint8_t json[] = "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e4\\uD83D\\ude00\\ud83d\\u0041\\ude00\"";

    (void)state;
    expect_content(
        json,
        sizeof json - 1,
        kv_slice_str("\"\\/\b\f\n\r\t\xc3\xa4\xf0\x9f\x98\x80\xef\xbf\xbd\x41\xef\xbf\xbd"));
}

static void test_reads_every_character_of_the_writer(void **state)
{
    struct kv_buf all, json;

    (void)state;
    kv_buf_init(&all, 8 * KV_MIB);
    kv_buf_init(&json, 8 * KV_MIB);
    for (uint32_t c = 0; c <= 0x10ffff; c = c == 0xd7ff ? 0xe000 : c + 1) {
        uint8_t bytes[4];

        assert_int_equal(kv_buf_append(&all, bytes, kv_utf8_put(bytes, c)), 0);
    }
    for (unsigned escapes = 0; escapes < KV_JSON_BYTEWISE; escapes++) {
        struct kv_json_writer writer = {.to = &json, .escapes = (enum kv_json_escapes)escapes};

        kv_buf_clear(&json);
        assert_true(kv_json_put_text(&writer, NULL, kv_buf_slice(&all)));
        expect_content(json.data, json.size, kv_buf_slice(&all));
    }
    kv_buf_deinit(&all);
    kv_buf_deinit(&json);
}

static void test_plain_text_ends_at_each_special_byte(void **state)
{
    (void)state;
    for (unsigned c = 0; c <= UINT8_MAX; c++) {
        for (size_t at = 0; at < 19; at++) {
            const bool is_special = c < 0x20 || c >= 0x80 || c == '"' || c == '\\';
            uint8_t text[] = " !#[]\x7f ] # !#[]\x7f ] ";

            text[at] = (uint8_t)c;
            assert_int_equal(kv_json_skip_plain(kv_slice_of(text, 19), 0), is_special ? at : 19);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_faults),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_escapes),
        cmocka_unit_test(test_plain_text_ends_at_each_special_byte),
        cmocka_unit_test(test_reads_every_character_of_the_writer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
