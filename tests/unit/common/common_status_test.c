#include "common/status.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const int values[] = {
#define VALUE(name, value, retry, text) value,
    KV_STATUS_MAP(VALUE)
#undef VALUE
};
enum { N_VALUES = sizeof values / sizeof values[0] };

static void every_status_is_told_apart(void **state)
{
    (void)state;
    for (size_t i = 0; i < N_VALUES; i++) {
        assert_string_not_equal(kv_status_name(values[i]), "?");
        assert_true(strlen(kv_status_text(values[i])) > 0);
        for (size_t k = 0; k < i; k++) {
            assert_int_not_equal(values[i], values[k]);
            assert_string_not_equal(kv_status_name(values[i]), kv_status_name(values[k]));
        }
    }
}

static void either_sign_is_taken(void **state)
{
    (void)state;
    assert_string_equal(kv_status_name(KV_NOT_FOUND), "NOT_FOUND");
    assert_string_equal(kv_status_name(-KV_NOT_FOUND), "NOT_FOUND");
    assert_int_equal(kv_status_retry(-KV_BUSY), KV_RETRY_LATER);
    assert_int_equal(kv_status_retry(KV_DEADLINE), KV_RETRY_UNKNOWN);
}

/* Those of the table too: else a client that does not know one yet would judge it otherwise. */
static void the_tens_tell_the_class(void **state)
{
    static const struct {
        int first, last;
        enum kv_retry retry;
    } classes[] = {{1, 19, KV_RETRY_NEVER},
                   {20, 29, KV_RETRY_LATER},
                   {30, 39, KV_RETRY_ELSEWHERE},
                   {40, 49, KV_RETRY_UNKNOWN},
                   {50, 89, KV_RETRY_FATAL}};
    int unknown = 0;

    (void)state;
    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
        for (int value = classes[i].first; value <= classes[i].last; value++) {
            assert_int_equal(kv_status_retry(value), classes[i].retry);
            assert_int_equal(kv_status_retry(-value), classes[i].retry);
            unknown += strcmp(kv_status_name(value), "?") == 0;
        }
    }
    assert_true(unknown > 50);
    assert_string_equal(kv_status_text(-77), "unknown status");
    assert_int_equal(kv_status_retry(1000), KV_RETRY_FATAL);
}

static void a_message_is_cut_to_its_room(void **state)
{
    struct kv_error error;
    char text[2 * KV_ERROR_MESSAGE_SIZE];

    (void)state;
    memset(text, 'x', sizeof text);
    text[sizeof text - 1] = '\0';
    assert_int_equal(kv_error_set(&error, KV_INVALID, "%s", text), KV_INVALID);
    assert_int_equal(error.status, KV_INVALID);
    assert_int_equal(strlen(error.message), KV_ERROR_MESSAGE_SIZE - 1);
    assert_int_equal(kv_error_set(NULL, KV_BUSY, "%s", text), KV_BUSY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_status_is_told_apart),
        cmocka_unit_test(either_sign_is_taken),
        cmocka_unit_test(the_tens_tell_the_class),
        cmocka_unit_test(a_message_is_cut_to_its_room),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
