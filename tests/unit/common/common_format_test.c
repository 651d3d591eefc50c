/* Texts that are cut, and what is no UTF-8 in them. */
#include "common/format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void expect(const char *text, const char *mended)
{
    char copy[64];

    (void)snprintf(copy, sizeof copy, "%s", text);
    kv_format_mend(copy);
    assert_string_equal(copy, mended);
}

static void whole_characters_stay(void **state)
{
    static const char *const texts[] = {
        "", "plain", "\u00e4\u00df", "\u20ac 5", "\U0001f600", "a\u0800\uffff\U00010000\U0010ffff"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        expect(texts[i], texts[i]);
    }
    /* Not written to. */
    kv_format_mend((char *)(uintptr_t) "constant \u00e4");
}

static void what_was_cut_goes(void **state)
{
    (void)state;
    expect("k\xc3", "k");
    expect("\"k\xc3\" is none", "\"k\" is none");
    expect("\xe2\x82", "");
    expect("\xf0\x9f\x98 \xe2\x82\xac", " \u20ac");
}

static void other_bytes_are_told(void **state)
{
    (void)state;
    expect("a\x80z", "a?z");
    expect("\xff\xfe", "??");
    /* An overlong form, a surrogate, beyond the last character. */
    expect("\xc0\xaf", "??");
    expect("\xed\xa0\x80", "??");
    expect("\xf5\x80\x80\x80", "????");
}

static void a_buffer_is_filled_with_whole_ones(void **state)
{
    char text[8];

    (void)state;
    for (size_t size = 1; size <= sizeof text; size++) {
        kv_format(text, size, "%s", "\u20ac\u20ac\u20ac");
        assert_int_equal(strlen(text), (size - 1) / 3 * 3);
    }
}

static void an_error_is_cut_so(void **state)
{
    char long_text[2 * KV_ERROR_MESSAGE_SIZE];
    struct kv_error error;

    (void)state;
    for (size_t i = 0; i + 2 < sizeof long_text; i += 2) {
        memcpy(long_text + i, "\u00e4", 3);
    }
    assert_int_equal(kv_error_set(&error, KV_INVALID, "%s", long_text), KV_INVALID);
    assert_int_equal(strlen(error.message), KV_ERROR_MESSAGE_SIZE - 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_characters_stay),
        cmocka_unit_test(what_was_cut_goes),
        cmocka_unit_test(other_bytes_are_told),
        cmocka_unit_test(a_buffer_is_filled_with_whole_ones),
        cmocka_unit_test(an_error_is_cut_so),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
