/* The program but its process: how a command is run. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/request.h"
#include "client/kvctl/cli/screen.h"
#include "client/kvctl/kvctl.h"
#include "client/kvctl/output/columns.h"
#include "client/kvctl/shell/complete.h"

#include <poll.h>
#include <string.h>

const char *kvctl_columns_titles(const struct kvctl_args *args)
{
    /* These options make a number of the list. */
    if (!args->table || args->format != KVCTL_TEXT || args->set[KVCTL_COUNT_ONLY] ||
        args->set[KVCTL_STORE]) {
        return NULL;
    }
    return args->command->columns;
}

/* Calls `run` with kvctl->in_table set, and with a kvctl->out that aligns the cells. */
static int run_in_table(struct kvctl *kvctl, const char *titles, int (*run)(struct kvctl *kvctl))
{
    FILE *out = kvctl->out;
    FILE *table = kvctl_columns_open(out, titles, kvctl_table_width(out));
    bool failed = !table;
    int code = KVCTL_OK;

    if (table) {
        kvctl->out = table;
        kvctl->in_table = true;
        code = run(kvctl);
        kvctl->in_table = false;
        kvctl->out = out;
        failed = fflush(table) != 0 || ferror(table);
        failed = fclose(table) != 0 || failed;
    }
    /* The caller reports a failure of the output itself. */
    if (failed && !ferror(out)) {
        fputs("kvctl: out of memory for the table: use --output text\n", kvctl->err);
        return KVCTL_LOCAL;
    }
    return code;
}

static int run_row(struct kvctl *kvctl)
{
    const struct kvctl_command *command = kvctl->args.command;
    int (*run)(struct kvctl * kvctl);
    const char *titles;
    const int code = kvctl_resolve_time(kvctl, &kvctl->args);

    if (code != KVCTL_OK) {
        return code;
    }
    run = command->run ? command->run : kvctl_run_request;
    titles = kvctl_columns_titles(&kvctl->args);
    if (titles && kvctl->on_screen && command->screen_columns) {
        titles = command->screen_columns;
    }
    return titles ? run_in_table(kvctl, titles, run) : run(kvctl);
}

int kvctl_dispatch(struct kvctl *kvctl)
{
    const struct kvctl_database *of_shell = kvctl->database;
    int code;

    if (kvctl->args.set[KVCTL_HELP]) {
        if (kvctl->args.command) {
            kvctl_help_command(kvctl->out, kvctl->args.command);
        } else {
            kvctl_help(kvctl->out);
        }
        return KVCTL_OK;
    }
    kvctl_database_enter(kvctl, kvctl_database_for(kvctl));
    code = run_row(kvctl);
    if (of_shell) {
        kvctl_database_enter(kvctl, of_shell);
    }
    return code;
}

static int run_command(struct kvctl *kvctl)
{
    const struct kvctl_command *command = kvctl->args.command;
    int code = kvctl->args.set[KVCTL_HELP] ? KVCTL_OK : kvctl_database_choose(kvctl);

    code = code ? code : kvctl_database_check(kvctl);
    if (code != KVCTL_OK || kvctl->args.set[KVCTL_HELP] || command->offline) {
        return code ? code : kvctl_dispatch(kvctl);
    }
    code = kvctl_login_prepare(kvctl);
    if (code == KVCTL_OK && kvctl->args.set[KVCTL_SHARD]) {
        code = kvctl_choose_shard(kvctl);
    }
    if (code != KVCTL_OK || command->opens) {
        return code ? code : kvctl_dispatch(kvctl);
    }
    code = kvctl_open(kvctl, kvctl->endpoints, &kvctl->client);
    if (code == KVCTL_OK) {
        code = kvctl_dispatch(kvctl);
        kv_client_close(kvctl->client);
    }
    return code;
}

/* One that has what it wants, as head, closes its end: that is nothing to report. */
static bool has_reader(FILE *out)
{
    struct pollfd fd = {.fd = fileno(out), .events = POLLOUT};

    return poll(&fd, 1, 0) != 1 || !(fd.revents & (POLLERR | POLLHUP));
}

int kvctl_main(int argc, const char *const *argv, FILE *out, FILE *err)
{
    struct kvctl_login login = {.has_tls = false};
    struct kvctl kvctl = {
        .login = &login, .out = out, .err = err, .on_screen = kvctl_screen_width(out) > 0};
    struct kv_error error;
    int code;

    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        return kvctl_complete_line(argc - 2, argv + 2, out);
    }
    if (argc == 1 && kvctl.on_screen) {
        kvctl_help(out);
        return KVCTL_USAGE;
    }
    code = kvctl_args_parse(argc, argv, &kvctl.args, &error);
    if (code != KVCTL_OK) {
        kvctl_print_line(err, "kvctl: %s", error.message);
        return code;
    }
    code = run_command(&kvctl);
    kvctl_login_forget(&login);
    kvctl_args_free(&kvctl.args);
    if ((fflush(out) != 0 || ferror(out)) && code == KVCTL_OK) {
        if (has_reader(out)) {
            fprintf(err, "kvctl: cannot write the output\n");
        }
        code = KVCTL_LOCAL;
    }
    return code;
}
