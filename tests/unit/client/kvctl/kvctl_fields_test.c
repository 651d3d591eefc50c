/* The rows of kvctl's commands resolve against the messages of kv.proto. */
#include "client/kvctl/cli/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

enum { WORDS_MAX = 8, ARENA_BYTES = 1024 * 1024, PACKED_BYTES = 256 };

struct packed {
    uint8_t bytes[PACKED_BYTES];
};

/* Each kind of field accepts these words. */
static struct kvctl_args args_of(const struct kvctl_command *command, const char *words[WORDS_MAX])
{
    const struct kvctl_arity arity = kvctl_arity_of(command);
    const size_t n = arity.max == SIZE_MAX ? arity.min + 1 : arity.max;

    for (size_t i = 0; i < WORDS_MAX; i++) {
        words[i] = "1";
    }
    return (struct kvctl_args){.command = command, .arguments = words, .n_arguments = n};
}

/* A name of a field, an option or a constant that does not exist aborts here. */
static struct packed request_of(const struct kvctl_args *args)
{
    struct kvctl kvctl = {.out = stdout, .err = stderr};
    struct kv_arena arena;
    struct kvctl_call call = {
        .kvctl = &kvctl, .args = args, .arena = &arena, .request = KV__REQUEST__INIT};
    struct packed packed = {{0}};

    kv_arena_init(&arena, ARENA_BYTES);
    assert_int_equal(kvctl_fill_fields(&call), KVCTL_OK);
    assert_int_equal(call.request.command_case, args->command->request);
    assert_true(kv__request__get_packed_size(&call.request) <= sizeof packed.bytes);
    (void)kv__request__pack(&call.request, packed.bytes);
    kv_arena_deinit(&arena);
    return packed;
}

static bool changes_request(const struct kvctl_args *args, const struct packed *before)
{
    const struct packed after = request_of(args);

    return memcmp(after.bytes, before->bytes, sizeof after.bytes) != 0;
}

/* Returns whether each word and option of a row has an effect on the request. */
static bool uses_all(const struct kvctl_command *command)
{
    /* These change the output, or how a word is given. */
    const enum kvctl_option_id *without_field = KVCTL_OPTIONS(KVCTL_SCORES, KVCTL_IS_PREFIX);
    const char *words[WORDS_MAX];
    const struct kvctl_args plain = args_of(command, words);
    const struct packed before = request_of(&plain);
    bool all = true;

    for (size_t i = 0; i < plain.n_arguments; i++) {
        words[i] = "2";
        all = changes_request(&plain, &before) && all;
        words[i] = "1";
    }
    for (size_t id = 0; id < KVCTL_N_OPTIONS; id++) {
        struct kvctl_args args = plain;

        args.set[id] = true;
        args.numbers[id] = 22;
        args.strings[id] = "22";
        if (kvctl_has_option(command, id) && !kvctl_options_have(without_field, id)) {
            all = changes_request(&args, &before) && all;
        }
    }
    return all;
}

static void test_every_row_resolves(void **state)
{
    const struct kvctl_command *command;
    size_t n_rows = 0;

    (void)state;
    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        assert_true(command->request || !command->fields);
        /* `fill` reads further words and options. The parser turns a larger get into mget or range.
         */
        if (command->request && !uses_all(command) && !command->fill &&
            strcmp(command->name, "get") != 0) {
            fail_msg("%s has a word or an option that sets no field", command->name);
        }
        n_rows += command->request != 0;
    }
    assert_true(n_rows > 100);
}

static void test_a_forgotten_word_or_option_is_found(void **state)
{
    struct kvctl_command command = *kvctl_find_command("copy");

    (void)state;
    assert_true(uses_all(&command));
    command.fields = "key keep_life=--keep";
    assert_false(uses_all(&command));
    command.fields = "key to";
    assert_false(uses_all(&command));
}

static void test_the_usage_gives_the_number_of_arguments(void **state)
{
    static const struct {
        const char *usage;
        struct kvctl_arity arity;
    } cases[] = {
        {"", {0, 0}},
        {"KEY [FIRST [LAST]]", {1, 3}},
        {"KEY FIELD VALUE [FIELD VALUE]...", {3, SIZE_MAX}},
        {"KEY... TIME", {2, SIZE_MAX}},
        {"KEY before|after PIVOT", {3, 3}},
        {"KEY --maxlen N | --minid ID", {1, 1}},
        {"KEY FIRST LAST | KEY MIN MAX", {3, 3}},
        {"[--prefix P | --all]", {0, 0}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct kvctl_arity arity =
            kvctl_arity_of(&(struct kvctl_command){.arguments = cases[i].usage});

        assert_int_equal(arity.min, cases[i].arity.min);
        assert_int_equal(arity.max, cases[i].arity.max);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_row_resolves),
        cmocka_unit_test(test_the_usage_gives_the_number_of_arguments),
        cmocka_unit_test(test_a_forgotten_word_or_option_is_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
