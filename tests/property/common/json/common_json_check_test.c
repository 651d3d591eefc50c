/* kv_json_check() works on masks, so a fuzzer sees few branches in it. Here it must agree with
 * kv_json_next() on every short sequence of tokens, at changing places of a block. */
#include "common/arena.h"
#include "common/json/document.h"
#include "common/text/json_read.h"
#include "tests/support/c/rnd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { TEXT_BYTES = 256, SHIFT_BYTES_MAX = 62, TAIL_BYTES = 72 };

/* A valid text of these is compact, and its numbers are finite. */
static const char *const tokens[] = {"[",
                                     "]",
                                     "{",
                                     "}",
                                     ",",
                                     ":",
                                     "\"",
                                     "\"a\"",
                                     "\"\":",
                                     "\\\\",
                                     "0",
                                     "1",
                                     "-",
                                     ".",
                                     "e-",
                                     "true",
                                     "false"};
enum { N_TOKENS = sizeof tokens / sizeof tokens[0] };

static struct kv_arena arena;

static void *allocate(struct kv_json_work *work, size_t size)
{
    (void)work;
    return kv_arena_alloc(&arena, size);
}

static bool is_valid(struct kv_slice text)
{
    struct kv_json_reader reader = {
        .text = text, .depth_max = KV_JSON_DEPTH_MAX, .values_max = SIZE_MAX};

    while (kv_json_next(&reader).kind != KV_JSON_FAULT) {
        if (reader.depth == 0) {
            return kv_json_at_end(&reader);
        }
    }
    return false;
}

static char *add_letters(char *at, size_t n)
{
    return (char *)memset(at, 'x', n) + n;
}

/* Returns whether the text is valid. */
static bool check(const char *text)
{
    static const struct kv_json_work_ops ops = {.alloc = allocate};
    struct kv_json_work work = {.ops = &ops};
    struct kv_json json = {.work = &work, .text = kv_slice_str(text)};
    struct kv_json_list splices = {0};
    const bool is_accepted = kv_json_check(&json, &splices);

    if (is_accepted != is_valid(json.text)) {
        fail_msg("%s: %s", is_accepted ? "accepted" : "refused", text);
    }
    kv_arena_reset(&arena);
    return is_accepted;
}

/* Puts the sequence with this number in the place of a value. Returns whether that is valid. */
static bool check_sequence(uint64_t number, bool is_in_object)
{
    char text[TEXT_BYTES], *at = stpcpy(text, is_in_object ? "{\"" : "[\"");

    at = stpcpy(add_letters(at, rnd(SHIFT_BYTES_MAX)), is_in_object ? "\":" : "\",");
    for (; number > 0; number = (number - 1) / N_TOKENS) {
        at = stpcpy(at, tokens[(number - 1) % N_TOKENS]);
    }
    (void)stpcpy(add_letters(stpcpy(at, ",\""), TAIL_BYTES), is_in_object ? "\":0}" : "\"]");
    return check(text);
}

static void the_check_accepts_what_the_reader_accepts(void **state)
{
    uint64_t last = 0, n_valid = 0;

    (void)state;
    kv_arena_init(&arena, KV_MIB);
    for (int length = getenv("KV_LONG") ? 6 : 5; length > 0; length--) {
        last = (last + 1) * N_TOKENS;
    }
    for (uint64_t number = 0; number <= last; number++) {
        n_valid += check_sequence(number, false);
        n_valid += check_sequence(number, true);
    }
    assert_in_range(n_valid, 1000, last);
    kv_arena_deinit(&arena);
}

/* The bytes are the bounds of UTF-8's ranges. A long string has its own loop over blocks. */
static void it_does_so_for_the_bytes_of_a_string(void **state)
{
    static const char bytes[] =
        "\x1f\"\\n,\x7f\x80\x8f\x90\x9f\xa0\xbf\xc1\xc2\xdf\xe0\xe1\xed\xef\xf0\xf4\xf5";
    const size_t n = strlen(bytes), n_texts = 4 * n * n * n * n;
    size_t n_valid = 0;

    (void)state;
    kv_arena_init(&arena, KV_MIB);
    for (size_t number = 0; number < n_texts; number++) {
        char text[TEXT_BYTES], *at = stpcpy(text, rnd(2) ? "[\"" : "[\"\\u001f");

        at = add_letters(at, rnd(2) ? rnd(TAIL_BYTES) : SHIFT_BYTES_MAX - rnd(10));
        for (size_t i = 0, rest = number; i < 4; i++, rest /= n) {
            *at++ = bytes[rest % n];
        }
        (void)stpcpy(add_letters(stpcpy(at, rnd(2) ? "\",\"" : ""), TAIL_BYTES), "\"]");
        n_valid += check(text);
    }
    assert_in_range(n_valid, 1000, n_texts / 2);
    kv_arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_check_accepts_what_the_reader_accepts),
                                       cmocka_unit_test(it_does_so_for_the_bytes_of_a_string)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
