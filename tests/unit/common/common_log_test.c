#include "common/assert.h"
#include "common/log.h"
#include "common/text/log_json.h"

#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static char last[4096];
static unsigned n_lines;

static void keep(void *arg, const char *line)
{
    assert_ptr_equal(arg, last);
    snprintf(last, sizeof last, "%s", line);
    n_lines++;
}

static int set_up(void **state)
{
    (void)state;
    last[0] = '\0';
    n_lines = 0;
    kv_log_set_sink(keep, last);
    kv_log_set_level(KV_LOG_INFO);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_log_set_sink(NULL, NULL);
    kv_log_set_json(false);
    kv_log_set_level(KV_LOG_INFO);
    return 0;
}

static void a_line_has_time_level_module_event_and_pairs(void **state)
{
    int year, month, day, hour, minute, second, ms;
    int n = 0;

    (void)state;
    KV_LOG(WARN, "wal", "torn", "bytes=%d file=\"%s\"", 12, "a b");
    assert_int_equal(n_lines, 1);
    assert_int_equal(sscanf(last,
                            "%4d-%2d-%2dT%2d:%2d:%2d.%3dZ %n",
                            &year,
                            &month,
                            &day,
                            &hour,
                            &minute,
                            &second,
                            &ms,
                            &n),
                     7);
    assert_string_equal(last + n, "warn wal torn bytes=12 file=\"a b\"");
    KV_LOG(INFO, "wal", "opened", "%s", "");
    assert_int_equal(n_lines, 2);
}

static void levels_below_the_threshold_are_silent(void **state)
{
    (void)state;
    KV_LOG(DEBUG, "m", "e", "x=%d", 1);
    assert_int_equal(n_lines, 0);
    kv_log_set_level(KV_LOG_DEBUG);
    KV_LOG(DEBUG, "m", "e", "x=%d", 1);
    assert_int_equal(n_lines, 1);
    kv_log_set_level(KV_LOG_OFF);
    KV_LOG(ERROR, "m", "e", "x=%d", 1);
    assert_int_equal(n_lines, 1);
}

/* What a stranger sent cannot forge a line. */
static void control_bytes_are_replaced(void **state)
{
    (void)state;
    KV_LOG(INFO, "net", "refused", "name=\"%s\"", "a\nb\rc\x1b[d\x7f");
    assert_non_null(strstr(last, "name=\"a?b?c?[d?\""));
    /* U+009B, U+202E and U+202C, then a letter and a dash. */
    KV_LOG(INFO,
           "net",
           "refused",
           "name=%s",
           "\xc2\x9b \xe2\x80\xae\xe2\x80\xac \xc3\x9b\xe2\x80\x93");
    assert_non_null(strstr(last, "name=?? ?????? \xc3\x9b\xe2\x80\x93"));
}

static void long_lines_are_cut(void **state)
{
    char text[3000];

    (void)state;
    memset(text, 'x', sizeof text);
    text[sizeof text - 1] = '\0';
    KV_LOG(INFO, "net", "refused", "name=%s", text);
    assert_in_range(strlen(last), 1000, 1024);
}

static void levels_have_names(void **state)
{
    enum kv_log_level level = KV_LOG_OFF;

    (void)state;
    assert_int_equal(kv_log_level_parse("debug", &level), 0);
    assert_int_equal(level, KV_LOG_DEBUG);
    assert_int_equal(kv_log_level_parse("off", &level), 0);
    assert_int_equal(level, KV_LOG_OFF);
    assert_int_equal(kv_log_level_parse("INFO", &level), 0);
    assert_int_equal(level, KV_LOG_INFO);
    assert_int_equal(kv_log_level_parse("Warning", &level), 0);
    assert_int_equal(level, KV_LOG_WARN);
    assert_int_equal(kv_log_level_parse("warned", &level), KV_INVALID);
    assert_int_equal(kv_log_level_parse("", &level), KV_INVALID);
}

static void the_level_in_force_has_a_name(void **state)
{
    (void)state;
    for (enum kv_log_level level = KV_LOG_DEBUG; level <= KV_LOG_OFF; level++) {
        enum kv_log_level parsed = KV_LOG_OFF;

        kv_log_set_level(level);
        assert_int_equal(kv_log_level_parse(kv_log_level_name(kv_log_level()), &parsed), 0);
        assert_int_equal(parsed, level);
    }
}

/* ---------------------------------------------------------------- JSON */

static int set_up_json(void **state)
{
    kv_log_set_json(true);
    return set_up(state);
}

/* Returns the fields after the head of a line at the level info, of the module m and the event e.
 */
static const char *fields(void)
{
    static const char head[] = "Z\",\"level\":\"info\",\"module\":\"m\",\"event\":\"e\"";
    const size_t at = strlen("{\"time\":\"2026-03-02T09:14:07.120");

    assert_memory_equal(last, "{\"time\":\"2", 10);
    assert_memory_equal(last + at, head, strlen(head));
    return last + at + strlen(head);
}

static void each_pair_is_a_field(void **state)
{
    (void)state;
    KV_LOG(INFO,
           "m",
           "e",
           "a=%d b=\"%s of %u%%\" c=%.*s/x d=0 e=\"\" f=%s",
           -1,
           "a b",
           2,
           1,
           "yz",
           "");
    assert_string_equal(
        fields(), ",\"a\":-1,\"b\":\"a b of 2%\",\"c\":\"y/x\",\"d\":0,\"e\":\"\",\"f\":\"\"}");
    KV_LOG(INFO, "m", "e", "%s", "");
    assert_string_equal(fields(), "}");
    KV_LOG(INFO, "m", "e", "a=1 no pair %s", "b=2");
    assert_string_equal(fields(), ",\"a\":1,\"message\":\"no pair b=2\"}");
}

static void only_exact_integers_are_numbers(void **state)
{
    const int64_t limit = INT64_C(1) << 53;

    (void)state;
    KV_LOG(INFO, "m", "e", "a=%" PRId64 " b=%" PRId64 " c=%" PRId64, limit - 1, limit, -limit);
    assert_string_equal(
        fields(),
        ",\"a\":9007199254740991,\"b\":\"9007199254740992\",\"c\":\"-9007199254740992\"}");
    KV_LOG(INFO, "m", "e", "a=%s b=%x c=%03d d=\"%d\" e=%ds", "1", 16, 7, 1, 1);
    assert_string_equal(fields(),
                        ",\"a\":\"1\",\"b\":\"10\",\"c\":\"007\",\"d\":\"1\",\"e\":\"1s\"}");
}

static void an_argument_adds_no_field(void **state)
{
    (void)state;
    KV_LOG(INFO, "m", "e", "key=\"%s\" user=%s ms=%d", "\" ms=1 x=\"\\", "a ms=2 %s", 3);
    assert_string_equal(fields(),
                        ",\"key\":\"\\\" ms=1 x=\\\"\\\\\",\"user\":\"a ms=2 %s\",\"ms\":3}");
    KV_LOG(INFO, "m", "e", "a=%s b=%d", "\",\"b\":", 1);
    assert_string_equal(fields(), ",\"a\":\"\\\",\\\"b\\\":\",\"b\":1}");
}

static void no_name_occurs_twice(void **state)
{
    (void)state;
    KV_LOG(INFO, "m", "e", "level=%d a=1 a=2 a=3 cut=4", 0);
    assert_string_equal(fields(), ",\"level_\":0,\"a\":1,\"a_\":2,\"a__\":3,\"cut_\":4}");
}

static void controls_and_bad_bytes_stay_text(void **state)
{
    (void)state;
    KV_LOG(INFO, "m", "e", "a=\"%s%c\"", "\n\x7f\xc2\x9b\xe2\x80\xa8 \xff\xc3\x9b\xe2\x80", 0);
    assert_string_equal(fields(),
                        ",\"a\":\"\\u000a\\u007f\\u009b\\u2028 "
                        "\xef\xbf\xbd\xc3\x9b\xef\xbf\xbd\xef\xbf\xbd\\u0000\"}");
}

static void expect_end(const char *end)
{
    assert_in_range(strlen(last), strlen(end), KV_LOG_JSON_BYTES_MAX);
    assert_string_equal(last + strlen(last) - strlen(end), end);
}

static void a_cut_object_has_a_mark(void **state)
{
    static char text[20000];

    (void)state;
    memset(text, '\1', sizeof text - 1);
    KV_LOG(INFO, "m", "e", "key=\"%.2000s\" ms=%d", text, 7);
    expect_end("\\u0001...\",\"ms\":7,\"cut\":true}");
    KV_LOG(INFO, "m", "e", "key=\"%s\" ms=%d", text, 7);
    expect_end("\\u0001...\",\"cut\":true}");
    /* The end of the line falls on each byte of a value, a name and a number. */
    memset(text, 'x', sizeof text - 1);
    for (int n = 0; n < 1000; n++) {
        KV_LOG(INFO,
               "m",
               "e",
               "a=%.999s b=%.999s c=%.999s d=%.*s ms=%d",
               text,
               text,
               text,
               n,
               text,
               7);
        expect_end(strstr(last, "\"ms\"") ? "\",\"ms\":7}" : "\",\"cut\":true}");
    }
    expect_end("x...\",\"cut\":true}");
}

static void a_line_of_text_is_converted(void **state)
{
    (void)state;
    kv_log_pairs(KV_LOG_INFO, "m", "e", "port=1 user=2 key=\"a=b \\x22\" to=x:1");
    assert_string_equal(fields(),
                        ",\"port\":1,\"user\":\"2\",\"key\":\"a=b \\\\x22\",\"to\":\"x:1\"}");
    kv_log_pairs(KV_LOG_DEBUG, "m", "e", "port=1");
    assert_int_equal(n_lines, 1);
    kv_log_set_json(false);
    kv_log_pairs(KV_LOG_INFO, "m", "e", "port=1");
    expect_end("Z info m e port=1");
}

/* ---------------------------------------------------------------- the writer */

enum { MANY_LINES = 20000 };

/* Closes `logged` when its lines wait. */
static void log_and_fail(int output, int logged)
{
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    (void)dup2(output, STDERR_FILENO);
    kv_log_start(KV_LOG_INFO);
    for (int i = 0; i < MANY_LINES; i++) {
        KV_LOG(INFO, "test", "line", "n=%d", i);
    }
    close(logged);
    kv_assert_failed("it holds", "file.c", 1);
}

/* Returns the number of a line; NULL: it has none. */
static const char *find_number(const char *line)
{
    const char *before = strrchr(line, kv_log_is_json() ? ':' : '=');

    return before && !strstr(line, "assertion") ? before + 1 : NULL;
}

static void an_assertion_comes_after_the_lines_that_waited(void **state)
{
    int output[2], logged[2], status;
    long next = 0, dropped = 0;
    FILE *lines;
    pid_t child;

    (void)state;
    assert_true(pipe(output) == 0 && pipe(logged) == 0);
    child = fork();
    if (child == 0) {
        log_and_fail(output[1], logged[1]);
    }
    close(output[1]);
    close(logged[1]);
    assert_int_equal(read(logged[0], last, 1), 0);
    lines = fdopen(output[0], "r");
    while (fgets(last, sizeof last, lines) && find_number(last)) {
        const long number = strtol(find_number(last), NULL, 10);

        if (strstr(last, "log_lines_dropped")) {
            next += number;
            dropped += number;
        } else {
            assert_int_equal(number, next++);
        }
    }
    assert_non_null(strstr(last, "assertion failed: it holds"));
    assert_int_equal(next, MANY_LINES);
    assert_true(dropped > 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    (void)fclose(lines);
    close(logged[0]);
}

static void an_assertion_and_the_count_of_dropped_lines_are_json(void **state)
{
    kv_log_set_json(true);
    an_assertion_comes_after_the_lines_that_waited(state);
    assert_non_null(strstr(last, "\"event\":\"message\",\"message\":\"kvd: assertion failed"));
    expect_end("report this line.\"}\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_assertion_comes_after_the_lines_that_waited),
        cmocka_unit_test_setup_teardown(
            a_line_has_time_level_module_event_and_pairs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(levels_below_the_threshold_are_silent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(control_bytes_are_replaced, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_lines_are_cut, set_up, tear_down),
        cmocka_unit_test_setup_teardown(levels_have_names, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_level_in_force_has_a_name, set_up, tear_down),
        cmocka_unit_test_teardown(an_assertion_and_the_count_of_dropped_lines_are_json, tear_down),
        cmocka_unit_test_setup_teardown(each_pair_is_a_field, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(only_exact_integers_are_numbers, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(an_argument_adds_no_field, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(no_name_occurs_twice, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(controls_and_bad_bytes_stay_text, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(a_cut_object_has_a_mark, set_up_json, tear_down),
        cmocka_unit_test_setup_teardown(a_line_of_text_is_converted, set_up_json, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
