/* JsonRead and JsonEdit: results, refusals, pages, pauses and sessions. */
#include "common/fiber.h"
#include "proto/keyspace.h"
#include "server/machine/commands/types/json.h"
#include "server/machine/machine.h"
#include "server/machine/state/allowance.h"
#include "server/machine/types/string.h"
#include "tests/support/c/machine/access_rig.h"

#include <stdlib.h>

#define ASK(expected, ...) EXPECT(&rig, NOBODY, expected, __VA_ARGS__)
#define MACHINE (rig.rig.machine)
#define R(name) "json_read", KV__JSON_READ__OPERATION__##name
#define E(name) "json_edit", KV__JSON_EDIT__OPERATION__##name
#define N_OF(array) (sizeof(array) / sizeof(array)[0])
#define MIXED "[1,`a\\n`,[2,3],{`b`:true}]"
#define LARGE "{`n`:1,`text`:`%020000d`,`m`:1,`list`:[]}"

enum { TEXT_BYTES = 32000, LARGE_BYTES = 20000 };

static struct access_rig rig;

static int set_up(void **state)
{
    (void)state;
    rig = (struct access_rig){0};
    machine_rig_open(&rig.rig, 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    access_rig_close(&rig);
    return 0;
}

/* Formats a text in which a backtick stands for a double quote. It lasts until the next call. */
static const char *KV_PRINTF(1, 2) json(const char *format, ...)
{
    static char text[TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    assert_true(vsnprintf(text, sizeof text, format, arguments) < TEXT_BYTES);
    va_end(arguments);
    for (char *quote = strchr(text, '`'); quote; quote = strchr(quote, '`')) {
        *quote = '"';
    }
    return text;
}

static void expect_text(ProtobufCBinaryData actual, const char *expected)
{
    if (!kv_slice_equal(kv_slice_of_proto(actual), kv_slice_str(expected))) {
        fail_msg("%.*s is not %s", (int)actual.len, (const char *)actual.data, expected);
    }
}

static void put(const char *text)
{
    ASK(OK, "put { key: 'd' value: '%s' }", text);
}

static void expect_document(int64_t revision, const char *text)
{
    ASK(OK, "get { key: 'd' at_revision: %d }", (int)revision);
    expect_text(rig.reply->get->kv->value, text);
}

/* Also asserts that a refused command has changed nothing. */
static void run(Kv__Code code, const char *command, int operation, const char *fields)
{
    const uint64_t hash = kv_machine_state_hash(MACHINE);
    const char *text = json("%s { key: 'd' operation: %d %s }", command, operation, fields);

    if (send_as(&rig, NOBODY, request_of("%s", text)) != code) {
        fail_msg("%s: code %d: %s", text, (int)rig.reply->code, rig.reply->message);
    }
    assert_true(code == KV__CODE__OK || kv_machine_state_hash(MACHINE) == hash);
}

#define RUN(code, ...) run(KV__CODE__##code, __VA_ARGS__)

/* ---------------------------------------------------------------- results */

static const struct row {
    const char *before;
    const char *command;
    int operation;
    const char *fields, *result;
    const char *after; /* NULL: as before */
} rows[] = {
    {" [ 1.50 ] ", R(GET), "paths: '$'", "[[1.50]]", NULL},
    {"{`a`:1,`b`:2,`a`:3}", R(GET), "paths: '.'", "{`a`:3,`b`:2}", NULL},
    {"{`a`:1,`b`:2}", R(GET), "paths: 'b' paths: 'a' paths: 'b'", "{`b`:2,`a`:1}", NULL},
    {"{`a`:1}", R(GET), "paths: 'a' paths: '$.b'", "{`a`:[1],`$.b`:[]}", NULL},
    {"{`a`:1}", R(GET), "paths: 'a' paths: 'b'", "", NULL},
    {"[{`a`:[]},1]",
     R(GET),
     "paths: '.' indent: '>' newline: '/' space: '_'",
     "[/>{/>>`a`:_[]/>},/>1/]",
     NULL},
    {MIXED, R(MATCHES), "paths: '$..[0]' paths: '$[2][?(@>2)]'", "[[1,2],[3]]", NULL},
    {MIXED, R(TYPE), "paths: '$.*'", "[`integer`,`string`,`array`,`object`]", NULL},
    {MIXED, R(STRLEN), "paths: '$.*'", "[null,2,null,null]", NULL},
    {MIXED, R(ARRLEN), "paths: '$.*'", "[null,null,2,null]", NULL},
    {MIXED, R(OBJLEN), "paths: '$.*'", "[null,null,null,1]", NULL},
    {MIXED, R(OBJKEYS), "paths: '$.*'", "[null,null,null,[`b`]]", NULL},
    {MIXED, R(ARRINDEX), "paths: '$' value: '[2, 3]'", "[2]", NULL},
    {MIXED, R(ARRINDEX), "paths: '$' value: '[2, 3]' stop: -2", "[-1]", NULL},
    {MIXED, R(MEMORY), "paths: '$[2]'", "[5]", NULL},
    {MIXED, R(RESP), "paths: '[*]'", "[1]", NULL},
    {"{`a`:{`a`:1}}", E(SET), "path: '$..a' values: ' 2'", "", "{`a`:2}"},
    {"[{`a`:1}]", E(SET_NX), "path: '$[0].b' values: '2'", "", "[{`a`:1,`b`:2}]"},
    {"{`a`:1}", E(SET_NX), "path: 'a' values: '2'", "", NULL},
    {"{`a`:1}", E(SET_XX), "path: 'b' values: '2'", "", NULL},
    {"{`a`:1}", E(MERGE), "path: '$' values: '{`a`:null,`b`:{`c`:null}}'", "", "{`b`:{}}"},
    {"{`a`:1}", E(MERGE), "path: '$' values: '{}'", "", NULL},
    {MIXED, E(DEL), "path: '$[3,0,1]'", "", "[[2,3]]"},
    {MIXED, E(CLEAR), "path: '$.*'", "", "[0,`a\\n`,[],{}]"},
    {"[true,1,false]", E(TOGGLE), "path: '$.*'", "[0,null,1]", "[false,1,true]"},
    {"0.1",
     E(NUMINCRBY),
     "path: '$' values: '0.2'",
     "[0.30000000000000004]",
     "0.30000000000000004"},
    {"[3,1.5]", E(NUMMULTBY), "path: '$.*' values: '2'", "[6,3.0]", "[6,3.0]"},
    {"`a`", E(STRAPPEND), "path: '$' values: '`\\u000a`'", "[2]", "`a\\n`"},
    {"[[],[0]]", E(ARRAPPEND), "path: '$.*' values: '1' values: '2'", "[2,3]", "[[1,2],[0,1,2]]"},
    {"[1,2]", E(ARRINSERT), "path: '$' values: '0' start: -1", "[3]", "[1,0,2]"},
    {"[[],[1,2]]", E(ARRPOP), "path: '$.*' start: -1", "[[],[2]]", "[[],[1]]"},
    {"[[0],[1,2,3]]", E(ARRTRIM), "path: '$.*' start: 1 stop: 1", "[0,1]", "[[],[2]]"},
};

static void operations_have_their_results(void **state)
{
    (void)state;
    for (const struct row *row = rows; row < rows + N_OF(rows); row++) {
        put(json("%s", row->before));
        RUN(OK, row->command, row->operation, row->fields);
        expect_text(rig.reply->json_read->json, json("%s", row->result));
        expect_document(0, json("%s", row->after ? row->after : row->before));
    }
}

static void the_root_creates_and_deletes_the_key(void **state)
{
    (void)state;
    RUN(INVALID, E(SET), "path: '$.a' values: '1'");
    RUN(NOT_FOUND, E(TOGGLE), "path: '$'");
    RUN(OK, E(SET), "path: '$' values: '[ 1 ]'");
    expect_document(0, "[1]");
    assert_int_equal(rig.reply->get->kv->flags, KV_JSON_MARK);
    RUN(OK, E(DEL), "path: '$'");
    RUN(NOT_FOUND, R(GET), "paths: '$'");
}

/* ---------------------------------------------------------------- refusals */

static void bad_commands_change_nothing(void **state)
{
    char deepest[2 * 128 + 1] = "";

    (void)state;
    ASK(OK, "set_add { key: 'd' members: 'm' }");
    RUN(WRONG_TYPE, E(SET), "path: '$' values: '1'");
    ASK(OK, "delete { keys: 'd' }");
    put("[1,\n x]");
    RUN(WRONG_TYPE, R(GET), "paths: '$'");
    assert_true(rig.reply->hint->json_line == 2 && rig.reply->hint->json_column == 2);
    put(json("[1,2,`s`,[]]"));
    RUN(INVALID, R(GET), "");
    RUN(INVALID, R(GET), "paths: '$['");
    RUN(INVALID, R(TYPE), "paths: '$' paths: '$'");
    RUN(INVALID, "json_read", 99, "paths: '$'");
    RUN(INVALID, "json_edit", -1, "path: '$'");
    RUN(INVALID, E(SET), "path: '$'");
    RUN(INVALID, E(SET), "path: '$..a' values: '1'");
    RUN(INVALID, E(ARRAPPEND), "path: '$' values: '1' values: '{'");
    RUN(INVALID, E(NUMINCRBY), "path: '$.*' values: 'true'");
    RUN(OVERFLOW, E(NUMMULTBY), "path: '$.*' values: '1e308'");
    RUN(OVERFLOW, E(NUMMULTBY), "path: '$.*' values: '9223372036854775807'");
    RUN(WRONG_TYPE, E(STRAPPEND), "path: '$.*' values: '1'");
    RUN(OUT_OF_BOUNDS, E(SET), "path: '$[4]' values: '1'");
    RUN(OUT_OF_BOUNDS, E(ARRINSERT), "path: '$[3]' values: '1' start: 1");
    memset(deepest, '[', 128);
    memset(deepest + 128, ']', 128);
    ASK(INVALID, "json_edit { key: 'd' path: '$[0]' values: '%s' }", deepest);
    ASK(OK, "json_edit { key: 'd' path: '$' values: '%s' }", deepest);
    RUN(TOO_LARGE, E(CLEAR), "path: '$..*..*..*..*'");
}

/* Leaves eight arrays of eight objects, with 960 KB in all. */
static void put_objects(void)
{
    put("[0,0,0,0,0,0,0,0]");
    RUN(OK, E(SET), "path: '$.*' values: '[0,0,0,0,0,0,0,0]'");
    ASK(OK, "json_edit { key: 'd' path: '$.*.*' values: '%s' }", json("{`s`:`%015000d`}", 0));
}

static void limits_are_named(void **state)
{
    (void)state;
    put_objects();
    ASK(TOO_LARGE, "json_edit { key: 'd' path: '$..s' values: '%s' }", json("`%030000d`", 0));
    assert_string_equal(rig.reply->hint->limit, "value-limit");
    machine_rig_set(&rig.rig, "data-limit", 8 * KV_MIB);
    ASK(TOO_LARGE, "json_read { key: 'd' paths: '$..*' indent: '%030000d' }", 0);
    assert_string_equal(rig.reply->hint->limit, "command-memory");
    machine_rig_set(&rig.rig, "reply-limit", 64 * KV_KIB);
    RUN(OK, R(GET), "paths: '$'");
    RUN(TOO_LARGE, R(GET), "paths: '$..*'");
    assert_string_equal(rig.reply->hint->limit, "reply-limit");
    machine_rig_set(&rig.rig, "work-limit", 100);
    RUN(TOO_LARGE, E(DEL), "path: '$[0]'");
    assert_string_equal(rig.reply->hint->limit, "work-limit");
    ASK(OK, "delete { keys: 'd' }");
    machine_rig_set(&rig.rig, "work-limit", KV_WORK_ELEMENTS_DEFAULT);
    machine_rig_set(&rig.rig, "data-limit", 1024 * KV_MIB);
    machine_rig_set(&rig.rig, "value-limit", KV_VALUE_BYTES_MAX);
    ASK(OK, "set_range { key: 'd' offset: %d value: '1' }", (int)KV_VALUE_BYTES_MAX);
    RUN(TOO_LARGE, R(GET), "paths: '$'");
    assert_string_equal(rig.reply->hint->limit, "value-limit");
}

static void white_space_cannot_multiply_a_document(void **state)
{
    Kv__Request *request = request_of("json_read { key: 'd' paths: '$' }");

    (void)state;
    put("[[[1]]]");
    request->json_read->indent = (ProtobufCBinaryData){6 * KV_MIB, calloc(6, KV_MIB)};
    assert_int_equal(send_as(&rig, NOBODY, request), KV__CODE__TOO_LARGE);
    assert_non_null(strstr(rig.reply->hint->json_error, "the result is too large"));
}

/* A node ends when its arena is full. A block of just over half a chunk takes a whole one. */
static void the_highest_allowance_fits_the_arena(void **state)
{
    struct kv_store *store = &MACHINE->store;

    (void)state;
    for (size_t size = 1; size < 100 * KV_KIB; size += 1 + size / 16) {
        struct kv_json_command command;
        struct kv_answer answer;

        kv_store_start_command(store, UINT64_MAX);
        kv_json_begin(MACHINE, &answer, &command);
        while (store->held.scratch_bytes < KV_MIB) {
            assert_true(kv_json_alloc(&command.work, size) && kv_json_alloc(&command.work, 1));
        }
        assert_in_range(store->arena.used_bytes * KV_ALLOWANCE_BYTES_MAX /
                            store->held.scratch_bytes,
                        1,
                        store->arena.max_bytes);
    }
}

/* The last steps are charged when the store has changed already. */
static void an_edit_at_the_work_limit_is_whole_or_absent(void **state)
{
    const char *edit = "json_edit { key: 'd' operation: 8 path: '$..*' values: '1' }";
    unsigned limit = 100;

    (void)state;
    put(json(LARGE, 0));
    do {
        expect_document(0, json(LARGE, 0));
        machine_rig_set(&rig.rig, "work-limit", limit++);
    } while (send_as(&rig, NOBODY, request_of("txn { each_alone: 1 then { %s } }", edit)) ==
                 KV__CODE__TOO_LARGE ||
             rig.reply->txn->replies[0]->code == KV__CODE__TOO_LARGE);
    assert_true(limit > 101);
    expect_document(0, json("{`n`:2,`text`:`%020000d`,`m`:2,`list`:[]}", 0));
}

static void a_repeated_write_gets_the_first_answer(void **state)
{
    const char *add = "json_edit { key: 'd' operation: 8 values: '1' path:";
    int session;

    (void)state;
    put("1");
    ASK(OK, "session_open { }");
    session = (int)rig.reply->session_open->session_id;
    for (int i = 0; i < 3; i++) {
        ASK(OK, "session { session_id: %d sequence: 1 } %s '$' }", session, add);
        expect_text(rig.reply->json_edit->json, "[2]");
        ASK(INVALID, "session { session_id: %d sequence: 2 } %s '$[0' }", session, add);
        assert_string_equal(rig.reply->hint->json_error, "expected `,` or `]`");
        assert_int_equal(rig.reply->hint->json_column, 4);
        machine_rig_reload(&rig.rig);
    }
}

/* ---------------------------------------------------------------- large documents */

static uint64_t history_bytes(void)
{
    struct kv_machine_stats stats;

    kv_machine_stats(MACHINE, &stats);
    return stats.history_bytes;
}

static void small_edits_add_only_their_pages_to_history(void **state)
{
    int64_t first;
    uint64_t before;

    (void)state;
    put(json(LARGE, 0));
    first = kv_machine_revision(MACHINE);
    RUN(OK, E(SET), "path: 'n' values: '2'");
    before = history_bytes();
    RUN(OK, E(NUMINCRBY), "path: '$.*' values: '1'");
    RUN(OK, E(ARRAPPEND), "path: 'list' values: '7'");
    assert_in_range(history_bytes() - before, 1, 4 * KV_PAGE_BYTES);
    RUN(OK, E(DEL), "path: 'n'");
    assert_true(history_bytes() - before > LARGE_BYTES);
    machine_rig_reload(&rig.rig);
    expect_document(first, json(LARGE, 0));
    expect_document(first + 1, json("{`n`:2,`text`:`%020000d`,`m`:1,`list`:[]}", 0));
    assert_int_equal(rig.reply->get->kv->flags, KV_JSON_MARK);
    expect_document(first + 2, json("{`n`:3,`text`:`%020000d`,`m`:2,`list`:[]}", 0));
    expect_document(first + 3, json("{`n`:3,`text`:`%020000d`,`m`:2,`list`:[7]}", 0));
    expect_document(first + 4, json("{`text`:`%020000d`,`m`:2,`list`:[7]}", 0));
}

/* The offsets of an edit are those of the compact text. */
static void a_text_with_spaces_is_written_whole(void **state)
{
    (void)state;
    put(json("[ `%01000d`, `%020000d`, 1 ]", 0, 0));
    RUN(OK, R(GET), "paths: '[0]'");
    expect_text(rig.reply->json_read->json, json("`%01000d`", 0));
    RUN(OK, E(SET), "path: '[2]' values: '2'");
    expect_document(0, json("[`%01000d`,`%020000d`,2]", 0, 0));
}

static void an_edit_keeps_the_class_of_history(void **state)
{
    (void)state;
    for (int by_redis = 0; by_redis <= 1; by_redis++) {
        ASK(OK, "by_redis: %d put { key: 'd' value: '%s' }", by_redis, json(LARGE, 0));
        for (int value = 2; value < 1000; value *= 3) {
            ASK(OK, "by_redis: 1 json_edit { key: 'd' path: 'n' values: '%d' }", value);
            assert_int_equal(kv_record_is_short(kv_store_peek(&MACHINE->store, kv_slice_str("d"))),
                             by_redis);
        }
    }
}

enum { STEPS_BETWEEN_PAUSES = 100 };

static void pause_now(void *arg)
{
    (void)arg;
    kv_fiber_pause();
    (void)kv_fiber_allow(STEPS_BETWEEN_PAUSES);
}

static void execute(void *request)
{
    (void)kv_fiber_allow(STEPS_BETWEEN_PAUSES);
    kv_machine_execute(MACHINE, request, NULL, NULL);
}

static void a_long_edit_is_known_before_and_pauses(void **state)
{
    static const struct kv_fiber_ops ops = {execute, pause_now};
    Kv__Request *request = request_of("json_edit { key: 'd' path: '$..s' values: '1' }");
    struct machine_rig other;
    struct kv_fiber *fiber;
    unsigned n_pauses = 0;

    (void)state;
    rig.rig.is_still = true;
    put_objects();
    machine_rig_copy(&rig.rig, &other);
    machine_rig_expect(&other, request, KV__CODE__OK);
    assert_true(kv_machine_estimate(MACHINE, request, 0) > KV_LARGE_WRITE_ELEMENTS);
    assert_int_equal(kv_fiber_open(&ops, request, &fiber), 0);
    assert_int_equal(
        kv_machine_begin(MACHINE, other.log_index, other.version, other.cluster_time_ms), 0);
    for (kv_fiber_run(fiber); kv_fiber_is_paused(fiber); kv_fiber_run(fiber)) {
        n_pauses++;
    }
    kv_machine_end(MACHINE);
    assert_true(n_pauses >= 10);
    assert_int_equal(kv_machine_state_hash(MACHINE), kv_machine_state_hash(other.machine));
    kv_fiber_close(fiber);
    machine_rig_close(&other);
    kv__request__free_unpacked(request, NULL);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(operations_have_their_results),
        TEST(the_root_creates_and_deletes_the_key),
        TEST(bad_commands_change_nothing),
        TEST(limits_are_named),
        TEST(white_space_cannot_multiply_a_document),
        TEST(an_edit_at_the_work_limit_is_whole_or_absent),
        TEST(a_repeated_write_gets_the_first_answer),
        TEST(small_edits_add_only_their_pages_to_history),
        TEST(a_text_with_spaces_is_written_whole),
        TEST(an_edit_keeps_the_class_of_history),
        TEST(a_long_edit_is_known_before_and_pauses),
        TEST(the_highest_allowance_fits_the_arena),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
