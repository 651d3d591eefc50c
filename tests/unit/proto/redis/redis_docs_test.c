/* docs/guide/redis.md has the table of the commands, as the code has it. */
#include "proto/redis/command.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* In the order of the page. */
static const struct {
    const char *name, *title;
} groups[] = {
    {"string", "strings"},
    {"hash", "hashes"},
    {"list", "lists"},
    {"set", "sets"},
    {"sorted-set", "sorted sets"},
    {"stream", "streams"},
    {"bitmap", "bitmaps"},
    {"hyperloglog", "HyperLogLogs"},
    {"geo", "geospatial indexes"},
    {"json", "[JSON](json.md)"},
    {"generic", "keys"},
    {"transactions", "transactions"},
    {"scripting", "[scripts](scripts.md)"},
    {"pubsub", "pub/sub"},
    {"connection", "connections"},
    {"server", "servers"},
    {"cluster", "clusters"},
    {"sentinel", "Sentinel"},
};

enum { N_GROUPS = sizeof groups / sizeof groups[0] };

static bool is_missing(const struct kv_redis_command *command)
{
    return command->translate == kv_redis_translate_missing;
}

/* "client|id" as CLIENT ID. */
static void print_name(FILE *file, const char *name)
{
    for (; *name; name++) {
        fputc(*name == '|' ? ' ' : toupper((unsigned char)*name), file);
    }
}

static size_t print_commands(FILE *file, const char *group, bool missing)
{
    size_t n = 0;

    for (size_t i = 0; kv_redis_command_at(i); i++) {
        const struct kv_redis_command *command = kv_redis_command_at(i);

        if (strcmp(command->group, group) == 0 && is_missing(command) == missing &&
            command->translate != kv_redis_translate_container) {
            fputs(n++ > 0 ? ", " : " ", file);
            print_name(file, command->name);
        }
    }
    fputs(" |", file);
    return n;
}

static void test_page_has_the_table(void **state)
{
    static const char path[] = KV_SOURCE_DIR "/docs/guide/redis.md";
    static char page[65536];
    static char table[32768];
    FILE *file = fmemopen(table, sizeof table, "w");

    (void)state;
    fputs("| for | commands | not in kvd |\n|---|---|---|\n", file);
    for (size_t i = 0; i < N_GROUPS; i++) {
        const long before = ftell(file);

        fprintf(file, "| %s |", groups[i].title);
        if (print_commands(file, groups[i].name, false) +
                print_commands(file, groups[i].name, true) ==
            0) {
            fseek(file, before, SEEK_SET);
        } else {
            fputc('\n', file);
        }
    }
    fputc('\0', file);
    fclose(file);
    file = fopen(path, "r");
    assert_non_null(file);
    assert_true(fread(page, 1, sizeof page - 1, file) > 0);
    fclose(file);
    if (!strstr(page, table)) {
        /* cmocka would cut it. */
        fputs(table, stdout);
        fail_msg("%s lacks the table above", path);
    }
}

/* No command is left out. */
static void test_each_group_is_in_the_table(void **state)
{
    (void)state;
    for (size_t i = 0; kv_redis_command_at(i); i++) {
        size_t group = 0;

        while (group < N_GROUPS && strcmp(groups[group].name, kv_redis_command_at(i)->group) != 0) {
            group++;
        }
        assert_true(group < N_GROUPS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_page_has_the_table),
        cmocka_unit_test(test_each_group_is_in_the_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
