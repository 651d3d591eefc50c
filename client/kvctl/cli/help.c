/* The help, made of the tables. docs/man/generate makes kvctl(1) of it. */
#include "client/kvctl/cli/foreign.h"
#include "common/text/spelling.h"

#include <string.h>

enum { NAME_BYTES_MAX = 64 };

struct kvctl_arity kvctl_arity_of(const struct kvctl_command *command)
{
    struct kvctl_arity arity = {0, 0};
    bool repeats = false;
    size_t depth = 0; /* of brackets */

    if (command->max_arguments != 0) {
        return (struct kvctl_arity){(size_t)command->min_arguments,
                                    command->max_arguments < 0 ? SIZE_MAX
                                                               : (size_t)command->max_arguments};
    }
    for (const char *at = command->arguments; *at && !strchr("-|", at[*at == '[']);) {
        arity.min += depth == 0 && *at != '[';
        arity.max++;
        for (; *at && *at != ' '; at++) {
            depth += *at == '[';
            depth -= *at == ']';
            repeats = repeats || *at == '.';
        }
        at += *at == ' ';
    }
    arity.max = repeats ? SIZE_MAX : arity.max;
    return arity;
}

static void print_option(FILE *file, const struct kvctl_option *option)
{
    char name[NAME_BYTES_MAX];
    char letter[] = {'-', option->letter, ',', ' ', '\0'};

    snprintf(name,
             sizeof name,
             "%s--%s %s",
             option->letter ? letter : "    ",
             option->name,
             option->argument ? option->argument : "");
    fprintf(file, "  %-32s %s\n", name, option->help);
}

/* command NULL: those of every command. */
static void print_options(FILE *file, const struct kvctl_command *command)
{
    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (command ? kvctl_has_option(command, i) : kvctl_is_global_option(i)) {
            print_option(file, &kvctl_options[i]);
        }
    }
}

/* The options of every command, and what is true of all options. */
static void print_global_options(FILE *file)
{
    print_options(file, NULL);
    fputs("\nTIME is " KV_TIME_FORMS ".\n"
          "A prefix is given as --prefix P, --prefix=P or P --prefix.\n"
          "Write -- before a key or value that begins with a dash: kvctl put KEY -- -VALUE\n",
          file);
}

void kvctl_help(FILE *file)
{
    fprintf(file,
            "kvctl is the command line client of kvd.\n\nUsage: kvctl [OPTIONS] COMMAND "
            "[ARGUMENTS]\n\n");
    fprintf(file, "Commands (kvctl help COMMAND describes one):\n");
    for (size_t g = 0; g < kvctl_n_groups; g++) {
        const struct kvctl_group *group = kvctl_groups[g];

        fprintf(file, "\n%s:\n", group->title);
        for (size_t i = 0; i < group->n_commands; i++) {
            fprintf(file, "  %-15s  %s\n", group->commands[i].name, group->commands[i].summary);
        }
    }
    fprintf(file, "\nOptions of every command:\n");
    print_global_options(file);
    fprintf(file,
            "\nExit codes:\n"
            "  0  success\n"
            "  1  wrong command line\n"
            "  2  not found, exists already, or a condition is not met; nothing was changed\n"
            "  3  cluster unavailable: no endpoint answers, no leader, too busy; nothing was done\n"
            "  4  the server refused the request (also: no login, no right, a quota), or failed\n"
            "  5  unknown result of a write: the connection or the leader was lost\n"
            "  6  local error: a file, the output, or memory\n");
}

static void print_aliases(FILE *file, const struct kvctl_command *command)
{
    const struct kvctl_alias *alias;

    for (size_t i = 0; (alias = kvctl_alias_at(i)) != NULL; i++) {
        if (strcmp(alias->command, command->name) == 0) {
            fprintf(file, "Alias: %s is ", alias->name);
            kvctl_print_meaning(file, alias);
            fputc('\n', file);
        }
    }
}

void kvctl_help_command(FILE *file, const struct kvctl_command *command)
{
    fprintf(file,
            "Usage: kvctl %s%s%s\n\n%s\n",
            command->name,
            command->arguments[0] ? " " : "",
            command->arguments,
            command->summary);
    if (command->details && command->details[0] != '\0') {
        fprintf(file, "%s\n", command->details);
    }
    fprintf(file, "\nExample: %s\n", command->example);
    print_aliases(file, command);
    fputs("\nOptions:\n", file);
    print_options(file, command);
    print_global_options(file);
}
