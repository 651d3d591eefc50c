/* From bytes to words: whole commands, pieces of them, lines, and what redis says to the rest. */
#include "proto/redis/redis.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static int setup(void **state)
{
    struct kv_arena *arena = calloc(1, sizeof *arena);

    kv_arena_init(arena, 64 * KV_MIB);
    *state = arena;
    return 0;
}

static int teardown(void **state)
{
    kv_arena_deinit(*state);
    free(*state);
    return 0;
}

/* The words of the first command with a bar between them; its size. */
static int64_t read_one(
    struct kv_arena *arena, const char *in, size_t size, char *ret_words, struct kv_error *error)
{
    struct kv_redis_reader reader = {0};
    struct kv_redis_words words;
    int64_t taken = kv_redis_read(&reader, kv_slice_of(in, size), arena, &words, error);
    size_t at = 0;

    for (uint32_t i = 0; taken > 0 && i < words.n; i++) {
        at += (size_t)sprintf(ret_words + at, i > 0 ? "|" : "");
        memcpy(ret_words + at, words.words[i].data, words.words[i].size);
        at += words.words[i].size;
    }
    ret_words[at] = '\0';
    return taken;
}

static void test_commands(void **state)
{
    static const struct {
        const char *in;
        int64_t taken;
        const char *words;
    } cases[] = {
        {"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", 20, "GET|k"},
        {"*1\r\n$4\r\nPING\r\n*1\r\n", 14, "PING"},
        {"*2\r\n$4\r\nECHO\r\n$0\r\n\r\n", 20, "ECHO|"},
        {"*2\r\n$4\r\nECHO\r\n$2\r\n\r\n\r\n", 22, "ECHO|\r\n"},
        {"*0\r\n", 4, ""},
        {"*-1\r\n", 5, ""},
        {"PING\r\n", 6, "PING"},
        {"  set  k \t v \n", 14, "set|k|v"},
        {"\r\n", 2, ""},
        {"set k \"a b\\x41\\n\\\"\"\r\n", 21, "set|k|a bA\n\""},
        {"set k 'a\\'b\\n'\r\n", 16, "set|k|a'b\\n"},
        {"set k \"\"\r\n", 10, "set|k|"},
        {"", 0, ""},
    };
    struct kv_error error;
    char words[256];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(read_one(*state, cases[i].in, strlen(cases[i].in), words, &error),
                         cases[i].taken);
        assert_string_equal(words, cases[i].words);
    }
}

static void test_errors_are_those_of_redis(void **state)
{
    static const char *const cases[][2] = {
        {"*x\r\n", "Protocol error: invalid multibulk length"},
        {"*1048577\r\n", "Protocol error: invalid multibulk length"},
        {"*01\r\n", "Protocol error: invalid multibulk length"},
        {"*1\r\nPING\r\n", "Protocol error: expected '$', got 'P'"},
        {"*1\r\n$-1\r\n", "Protocol error: invalid bulk length"},
        {"*1\r\n$x\r\n", "Protocol error: invalid bulk length"},
        {"*1\r\n$16777217\r\n", "Protocol error: invalid bulk length"},
        {"*1\r\n$9223372036854775807\r\n", "Protocol error: invalid bulk length"},
        {"set k \"v\r\n", "Protocol error: unbalanced quotes in request"},
        {"set k \"v\"w\r\n", "Protocol error: unbalanced quotes in request"},
    };
    const size_t much = KV_REDIS_LINE_BYTES_MAX + 100;
    char *line = malloc(much);
    struct kv_error error;
    char words[256];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(read_one(*state, cases[i][0], strlen(cases[i][0]), words, &error),
                         KV_INVALID);
        assert_string_equal(error.message, cases[i][1]);
    }
    memset(line, '1', much);
    assert_int_equal(read_one(*state, line, much, words, &error), KV_INVALID);
    assert_string_equal(error.message, "Protocol error: too big inline request");
    line[0] = '*';
    assert_int_equal(read_one(*state, line, much, words, &error), KV_INVALID);
    assert_string_equal(error.message, "Protocol error: too big mbulk count string");
    memcpy(line, "*1\r\n$", 5);
    assert_int_equal(read_one(*state, line, much, words, &error), KV_INVALID);
    assert_string_equal(error.message, "Protocol error: too big bulk count string");
    free(line);
}

/* Wherever the pieces end, the command is the same, and no byte is taken too early. */
static void test_pieces(void **state)
{
    static const char *const commands[] = {
        "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10\r\n0123456789\r\n",
        "set k 'a b'\r\n",
    };

    for (size_t i = 0; i < 2; i++) {
        const size_t size = strlen(commands[i]);

        for (size_t step = 1; step < size; step++) {
            struct kv_redis_reader reader = {0};
            struct kv_redis_words words;
            struct kv_error error;
            int64_t taken = 0;

            for (size_t n = step; taken == 0; n += step) {
                n = n < size ? n : size;
                taken = kv_redis_read(&reader, kv_slice_of(commands[i], n), *state, &words, &error);
                assert_int_equal(taken, n < size ? 0 : (int64_t)size);
            }
            assert_int_equal(words.n, 3);
            assert_int_equal(words.words[2].size, i == 0 ? 10 : 3);
            assert_int_equal(reader.at, 0);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_commands, setup, teardown),
        cmocka_unit_test_setup_teardown(test_errors_are_those_of_redis, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pieces, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
