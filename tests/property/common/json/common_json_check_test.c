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

/* Puts the sequence with this number in the place of a value. Returns whether that is valid. */
static bool check_sequence(uint64_t number, bool is_in_object)
{
    static const struct kv_json_work_ops ops = {.alloc = allocate};
    struct kv_json_work work = {.ops = &ops};
    struct kv_json json = {.work = &work};
    struct kv_json_list splices = {0};
    char text[TEXT_BYTES], *at = stpcpy(text, is_in_object ? "{\"" : "[\"");
    bool is_accepted;

    at = stpcpy(add_letters(at, rnd(SHIFT_BYTES_MAX)), is_in_object ? "\":" : "\",");
    for (; number > 0; number = (number - 1) / N_TOKENS) {
        at = stpcpy(at, tokens[(number - 1) % N_TOKENS]);
    }
    at = stpcpy(add_letters(stpcpy(at, ",\""), TAIL_BYTES), is_in_object ? "\":0}" : "\"]");
    json.text = kv_slice_of(text, (size_t)(at - text));
    is_accepted = kv_json_check(&json, &splices);
    if (is_accepted != is_valid(json.text)) {
        fail_msg("%s: %s", is_accepted ? "accepted" : "refused", text);
    }
    kv_arena_reset(&arena);
    return is_accepted;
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_check_accepts_what_the_reader_accepts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
