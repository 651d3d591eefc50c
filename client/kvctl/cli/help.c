/* The help, made of the tables. docs/man/generate makes kvctl(1) of it. */
#include "client/kvctl/cli/foreign.h"
#include "client/kvctl/cli/screen.h"

#include <string.h>
#include <strings.h>

enum { NAME_BYTES_MAX = 64, COMMAND_WIDTH = 16, OPTION_WIDTH = 32 };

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

/* Prints a name, and its text in a column. */
static void print_item(FILE *file, const char *name, size_t width, const char *text)
{
    fprintf(file, "  %-*s ", (int)width, name);
    kvctl_print_wrapped(file, text, (strlen(name) > width ? strlen(name) : width) + 3, width + 3);
}

static void print_summary(FILE *file, const struct kvctl_command *command)
{
    char name[NAME_BYTES_MAX];

    snprintf(name, sizeof name, "%s ", command->name);
    print_item(file, name, COMMAND_WIDTH, command->summary);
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
    print_item(file, name, OPTION_WIDTH, option->help);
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

static void print_options_and_codes(FILE *file)
{
    static const char *const codes[] = {
        [KVCTL_OK] = "success",
        [KVCTL_USAGE] = "wrong command line",
        [KVCTL_NOT_MET] =
            "not found, exists already, or a condition is not met; nothing was changed",
        [KVCTL_UNAVAILABLE] =
            "cluster unavailable: no endpoint answers, no leader, too busy; nothing was done",
        [KVCTL_REFUSED] =
            "the server refused the request (also: no login, no right, a quota), or failed",
        [KVCTL_UNKNOWN] = "unknown result of a write: the connection or the leader was lost",
        [KVCTL_LOCAL] = "local error: a file, the output, or memory",
    };

    fputs("Options of every command:\n", file);
    print_global_options(file);
    fputs("\nExit codes:\n", file);
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        print_item(file, (char[]){(char)('0' + i), '\0'}, 2, codes[i]);
    }
}

static void print_group(FILE *file, const struct kvctl_group *group)
{
    fprintf(file, "%s:\n", group->title);
    for (size_t i = 0; i < group->n_commands; i++) {
        print_summary(file, &group->commands[i]);
    }
}

static void print_all(FILE *file)
{
    fputs("kvctl is the command line client of kvd.\n\n"
          "Usage: kvctl [OPTIONS] COMMAND [ARGUMENTS]\n\n"
          "Commands (kvctl help COMMAND describes one):\n\n",
          file);
    for (size_t g = 0; g < kvctl_n_groups; g++) {
        print_group(file, kvctl_groups[g]);
        fputc('\n', file);
    }
    print_options_and_codes(file);
}

/* Fits 80 columns and 24 rows, together with the next prompt. */
static void print_overview(FILE *file)
{
    static const char *const usual[] = {"put",
                                        "get",
                                        "del",
                                        "ls",
                                        "watch",
                                        "lock",
                                        "status",
                                        "usage",
                                        "member list",
                                        "snapshot save",
                                        "top"};
    char names[512] = "";

    fputs("Usage: kvctl [-e HOST:PORT,...] [OPTIONS] COMMAND [ARGUMENTS]\n\n", file);
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        print_summary(file, kvctl_find_command(usual[i]));
    }
    for (size_t g = 0, used = 0; g < kvctl_n_groups && used < sizeof names; g++) {
        used += (size_t)snprintf(names + used, sizeof names - used, "%s ", kvctl_groups[g]->name);
    }
    fputs("\nGroups: ", file);
    kvctl_print_wrapped(file, names, strlen("Groups: "), strlen("Groups: "));
    fputs("\n"
          "kvctl help COMMAND|GROUP   one command, or those of a group\n"
          "kvctl help --search WORD   the commands about WORD\n"
          "kvctl help options         TLS, login, output and exit codes\n"
          "kvctl help --all           all commands\n",
          file);
}

void kvctl_help(FILE *file)
{
    (kvctl_screen_width(file) > 0 ? print_overview : print_all)(file);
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
    const size_t column = strlen("Usage: kvctl ") + strlen(command->name) + 1;

    fprintf(file, "Usage: kvctl %s%s", command->name, command->arguments[0] ? " " : "");
    kvctl_print_wrapped(file, command->arguments, column, column);
    fputc('\n', file);
    kvctl_print_wrapped(file, command->summary, 0, 0);
    if (command->details && command->details[0] != '\0') {
        kvctl_print_wrapped(file, command->details, 0, 0);
    }
    fprintf(file, "\nExample: %s\n", command->example);
    print_aliases(file, command);
    fputs("\nOptions:\n", file);
    print_options(file, command);
    if (kvctl_screen_width(file) > 0) {
        fputs("  kvctl help options lists those of every command.\n", file);
    } else {
        print_global_options(file);
    }
}

/* Prints the commands that are about the word, then those that only mention it. */
static int search(struct kvctl *kvctl, const char *word)
{
    const char *name;
    const char *hint = kvctl_command_hint(&word, 1, &name);
    const struct kvctl_command *command;
    size_t n_about = 0;
    size_t n_others = 0;

    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        if (kvctl_command_mentions(command, word, false)) {
            print_summary(kvctl->out, command);
            n_about++;
        }
    }
    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        if (kvctl_command_mentions(command, word, true) &&
            !kvctl_command_mentions(command, word, false)) {
            fputs(n_others++ == 0 && n_about > 0 ? "\nAlso in the help of:\n" : "", kvctl->out);
            print_summary(kvctl->out, command);
        }
    }
    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (kvctl_is_global_option(i) && strstr(kvctl_options[i].name, word + strspn(word, "-"))) {
            print_option(kvctl->out, &kvctl_options[i]);
            n_others++;
        }
    }
    if (n_about + n_others > 0) {
        return KVCTL_OK;
    }
    kvctl_print_line(kvctl->err,
                     "kvctl help: no command mentions \"%.100s\"; %s",
                     word,
                     hint ? hint : "kvctl help --all lists them");
    return KVCTL_NOT_MET;
}

/* Prints the options, a group, or the commands with this first word. False: it names none. */
static bool print_topic(FILE *file, const char *word)
{
    const size_t size = strlen(word);
    const struct kvctl_command *command;
    bool found = false;

    if (strcasecmp(word, "options") == 0) {
        print_options_and_codes(file);
        return true;
    }
    for (size_t g = 0; g < kvctl_n_groups; g++) {
        if (strcasecmp(word, kvctl_groups[g]->name) == 0 ||
            strcasecmp(word, kvctl_groups[g]->title) == 0) {
            print_group(file, kvctl_groups[g]);
            return true;
        }
    }
    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        if (strncasecmp(command->name, word, size) == 0 && command->name[size] == ' ') {
            print_summary(file, command);
            found = true;
        }
    }
    return found;
}

int kvctl_run_help(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    const struct kvctl_command *command;
    struct kv_error error;
    size_t used;

    if ((args->n_arguments > 0) + args->set[KVCTL_SEARCH] + args->set[KVCTL_ALL_COMMANDS] > 1) {
        return kvctl_usage(kvctl, "help takes one of COMMAND, GROUP, --search WORD and --all");
    }
    if (args->set[KVCTL_SEARCH]) {
        return search(kvctl, args->strings[KVCTL_SEARCH]);
    }
    if (args->n_arguments == 0) {
        (args->set[KVCTL_ALL_COMMANDS] ? print_all : kvctl_help)(kvctl->out);
        return KVCTL_OK;
    }
    command = kvctl_words_command(args->arguments, args->n_arguments, &used);
    if (command) {
        kvctl_help_command(kvctl->out, command);
    } else if (args->n_arguments > 1 || !print_topic(kvctl->out, args->arguments[0])) {
        kvctl_unknown_command(args->arguments, args->n_arguments, &error);
        return kvctl_usage(kvctl, "%s", error.message);
    }
    return KVCTL_OK;
}
