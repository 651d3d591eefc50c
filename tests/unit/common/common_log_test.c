#include "common/assert.h"
#include "common/log.h"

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

static char last[2048];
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
    while (fgets(last, sizeof last, lines) && strchr(last, '=')) {
        const long number = strtol(strchr(last, '=') + 1, NULL, 10);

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
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
