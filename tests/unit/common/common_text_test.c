/* Text in the encodings that editors save: what is read, and what is refused with its line. */
#include "common/text/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the five above first */
#include <cmocka.h>

enum { ROOM = 256 };

/* From a block of its own size, so that the sanitizers see a read beyond it. */
static int decode(const char *raw,
                  size_t size,
                  enum kv_text_kind kind,
                  char ret_text[ROOM],
                  struct kv_error *error)
{
    uint8_t *copy = malloc(size ? size : 1);
    struct kv_slice text;
    struct kv_buf scratch;
    int status;

    assert_non_null(copy);
    memcpy(copy, raw, size);
    kv_buf_init(&scratch, ROOM);
    status = kv_text_decode(kv_slice_of(copy, size), "f", kind, &scratch, &text, error);
    if (status == 0) {
        assert_true(text.size < ROOM);
        snprintf(ret_text, ROOM, "%.*s", (int)text.size, text.size ? (const char *)text.data : "");
    }
    kv_buf_deinit(&scratch);
    free(copy);
    return status;
}

static void test_read(void **state)
{
    static const struct {
        const char *raw;
        size_t size;
        const char *text;
    } cases[] = {
        {"a: b\n", 5, "a: b\n"},
        {"", 0, ""},
        {"\xef\xbb\xbf", 3, ""},
        {"\xef\xbb\xbf"
         "a\r\nb\rc\r\n",
         11,
         "a\nb\nc\n"},
        {"\xff\xfe", 2, ""},
        {"\xff\xfe"
         "a\0\r\0\n\0",
         8,
         "a\n"},
        {"\xfe\xff\0a\x20\xac", 6, "a\xe2\x82\xac"},
        {"\xff\xfe\x3d\xd8\x42\xde", 6, "\xf0\x9f\x99\x82"},
        /* Without a mark. */
        {"a\0:\0 \0b\0", 8, "a: b"},
        {"\0a\0:\0 \0b", 8, "a: b"},
    };
    struct kv_error error;
    char text[ROOM];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(decode(cases[i].raw, cases[i].size, KV_TEXT_SETTINGS, text, &error), 0);
        assert_string_equal(text, cases[i].text);
    }
}

static void test_refused(void **state)
{
    static const struct {
        const char *raw;
        size_t size;
        const char *message;
    } cases[] = {
        {"a: x\nb: y\nc: Z\xfcrich\n",
         20,
         "f line 3: the byte 0xFC is not UTF-8: save the file as UTF-8"},
        {"a\rb\r\nc\xff", 7, "f line 3: the byte 0xFF"},
        {"a\n\0b", 4, "f line 2: there is a zero byte: this is not a text file"},
        {"\xff\xfe\0\0a\0\0\0", 8, "f line 1: this is UTF-32: save the file as UTF-8"},
        {"\xff\xfe"
         "a\0\n\0\x3d\xd8"
         "b\0",
         10,
         "f line 2: this UTF-16 text is corrupt"},
        {"\xff\xfe"
         "a\0b",
         5,
         "f line 1: this UTF-16 text is corrupt"},
        {"\xff\xfe\x3d\xd8", 4, "f line 1: this UTF-16 text is corrupt"},
        {"\xed\xa0\x80", 3, "f line 1: the byte 0xED"},
        {"\x1f\x8b\x08\0\0\0", 6, "f: the file is compressed"},
        {"PK\x03\x04\x14\0", 6, "f: the file is compressed, or a spreadsheet"},
    };
    struct kv_error error;
    char text[ROOM];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(decode(cases[i].raw, cases[i].size, KV_TEXT_SETTINGS, text, &error),
                         KV_INVALID);
        if (!strstr(error.message, cases[i].message)) {
            fail_msg("%s, not %s", error.message, cases[i].message);
        }
    }
}

/* What is only copied keeps its bytes and line ends. */
static void test_copied(void **state)
{
    struct kv_error error;
    char text[ROOM];

    (void)state;
    assert_int_equal(decode("\xef\xbb\xbfZ\xfc\r\n", 7, KV_TEXT_COPIED, text, &error), 0);
    assert_string_equal(text, "Z\xfc\r\n");
    assert_int_equal(decode("\xff\xfeZ\0\r\0\n\0", 8, KV_TEXT_COPIED, text, &error), 0);
    assert_string_equal(text, "Z\r\n");
}

static void test_no_room(void **state)
{
    uint8_t raw[2 * ROOM] = {0xff, 0xfe};
    struct kv_slice text;
    struct kv_error error;
    struct kv_buf scratch;

    (void)state;
    memset(raw + 2, 0x4e, sizeof raw - 2);
    kv_buf_init(&scratch, ROOM);
    assert_int_equal(
        kv_text_decode(
            kv_slice_of(raw, sizeof raw), "f", KV_TEXT_SETTINGS, &scratch, &text, &error),
        KV_TOO_LARGE);
    kv_buf_deinit(&scratch);
}

static void test_null(void **state)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL"};
    static const char *const texts[] = {"nULL", "nil", "none", "0", "~~", "nul"};

    (void)state;
    for (size_t i = 0; i < sizeof nulls / sizeof nulls[0]; i++) {
        assert_true(kv_text_is_null(nulls[i], strlen(nulls[i])));
    }
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_false(kv_text_is_null(texts[i], strlen(texts[i])));
    }
}

static void test_controls(void **state)
{
    (void)state;
    for (uint32_t c = 0; c <= 0x10ffff; c++) {
        const bool is_control = c < 0x20 || (c >= 0x7f && c <= 0x9f) ||
                                (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
        uint8_t bytes[4];
        const size_t length = kv_utf8_put(bytes, c);

        assert_int_equal(kv_utf8_get(bytes, length), c);
        assert_int_equal(kv_utf8_control(bytes, length), is_control ? length : 0);
        assert_true(length == 1 || kv_utf8_control(bytes, length - 1) == 0);
    }
}

static void test_utf16_in_pieces(void **state)
{
    static const char text[] = "a\0\x3d\xd8\x42\xde\x0a\x01\n"; /* a, U+1F642, U+010A, \n */

    (void)state;
    for (size_t cut = 0; cut <= sizeof text; cut++) {
        struct kv_slice raw = kv_slice_of(text, cut);
        struct kv_buf to;

        kv_buf_init(&to, ROOM);
        assert_int_equal(kv_text_ends_line(raw, KV_UTF16_LE), cut == sizeof text);
        assert_int_equal(kv_text_from_utf16(&raw, KV_UTF16_LE, &to), 0);
        raw.size += sizeof text - cut;
        assert_int_equal(kv_text_from_utf16(&raw, KV_UTF16_LE, &to), 0);
        assert_int_equal(to.size, 8);
        assert_memory_equal(to.data, "a\xf0\x9f\x99\x82\xc4\x8a\n", 8);
        kv_buf_deinit(&to);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_read),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_copied),
        cmocka_unit_test(test_no_room),
        cmocka_unit_test(test_null),
        cmocka_unit_test(test_controls),
        cmocka_unit_test(test_utf16_in_pieces),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
