/* kvctl shell: lines to commands, on one connection. */
#include "client/kvctl/shell/shell.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/kvctl.h"
#include "client/kvctl/process/child.h"
#include "client/kvctl/shell/script.h"
#include "common/limits.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void kvctl_shell_inherit(const struct kvctl_args *from, struct kvctl_args *args)
{
    if (!args->set[KVCTL_OUTPUT] && !args->set[KVCTL_LINES]) {
        args->format = from->format;
        args->table = from->table;
        args->set[KVCTL_OUTPUT] = from->set[KVCTL_OUTPUT];
    }
    if (!args->set[KVCTL_TIMEOUT]) {
        args->numbers[KVCTL_TIMEOUT] = from->numbers[KVCTL_TIMEOUT];
    }
    args->set[KVCTL_SERIALIZABLE] |= from->set[KVCTL_SERIALIZABLE];
}

/* On a terminal ctrl-C stops the command alone; what asks the program to end ends the shell. */
static int dispatch(struct kvctl_shell *shell, struct kvctl *one)
{
    int code;

    if (!shell->terminal) {
        return kvctl_dispatch(one);
    }
    kvctl_interrupts_begin();
    code = kvctl_dispatch(one);
    if (kvctl_interrupted() && kvctl_interrupt_code() != KVCTL_SIGNALED + SIGINT) {
        code = kvctl_interrupt_code();
        shell->ended = true;
    }
    kvctl_interrupts_end();
    return code;
}

/* The client would log in again with the former password. */
static void reconnect(struct kvctl_shell *shell)
{
    struct kvctl *kvctl = shell->kvctl;
    struct kv_client *client;

    kvctl->login->has_new_password = false;
    if (kvctl_open(kvctl, kvctl->endpoints, &client) == KVCTL_OK) {
        kv_client_close(kvctl->client);
        kvctl->client = client;
        kvctl_database_enter(kvctl, kvctl->database);
    }
}

static int run_words(struct kvctl_shell *shell, const struct kvctl_line *line, const char **argv)
{
    struct kvctl one = *shell->kvctl;
    const struct kvctl_option *option;
    struct kv_error error;
    int64_t begin_us;
    int code;

    argv[0] = "kvctl";
    memcpy(argv + 1, line->words, line->n_words * sizeof *argv);
    code = kvctl_args_parse((int)line->n_words + 1, argv, &one.args, &error);
    if (code != KVCTL_OK) {
        kvctl_print_line(one.err, "kvctl: %s", error.message);
        return code;
    }
    one.in_shell = true;
    kvctl_shell_inherit(&shell->kvctl->args, &one.args);
    begin_us = kvctl_now_us();
    option = kvctl_connection_option(&one.args);
    if (option) {
        code = kvctl_usage(&one,
                           "--%s is an option of the shell itself: kvctl --%s ... shell",
                           option->name,
                           option->name);
    } else if (one.args.command && one.args.command->run == kvctl_run_shell) {
        code = kvctl_usage(&one, "this is already a shell");
    } else {
        code = kvctl_database_check(&one);
        code = code ? code : dispatch(shell, &one);
    }
    kvctl_args_free(&one.args);
    if (one.login->has_new_password) {
        reconnect(shell);
    }
    fflush(one.out);
    if (shell->terminal && shell->timing) {
        fprintf(one.err, "(%.1f ms)\n", (double)(kvctl_now_us() - begin_us) / 1000.0);
    }
    return code;
}

/* The shell's own words. false: it is none of them. */
static bool run_own(struct kvctl_shell *shell, const struct kvctl_line *line)
{
    if (line->n_words == 1 &&
        (strcmp(line->words[0], "exit") == 0 || strcmp(line->words[0], "quit") == 0)) {
        shell->ended = true;
        return true;
    }
    if (line->n_words == 2 && strcmp(line->words[0], "timing") == 0 &&
        (strcmp(line->words[1], "on") == 0 || strcmp(line->words[1], "off") == 0)) {
        shell->timing = line->words[1][1] == 'n';
        return true;
    }
    return false;
}

void kvctl_shell_line(struct kvctl_shell *shell, const char *text)
{
    struct kvctl_line line;
    struct kv_arena arena;
    struct kv_error error;
    const char **argv;
    int code = KVCTL_OK;

    /* A word is no longer than its line; with each a pointer, twice. */
    kv_arena_init(&arena, 64 * KV_MIB + 64 * strlen(text));
    if (kvctl_split(&arena, text, &line, &error) < 0) {
        kvctl_print_line(shell->kvctl->err, "kvctl: %s", error.message);
        code = KVCTL_USAGE;
    } else if (line.n_words > 0 && !run_own(shell, &line)) {
        argv = kv_arena_alloc(&arena, (line.n_words + 1) * sizeof *argv);
        code = argv ? run_words(shell, &line, argv) : KVCTL_LOCAL;
    }
    kv_arena_deinit(&arena);
    if (code != KVCTL_OK) {
        shell->failure = code;
    }
}

int kvctl_shell_check_login(struct kvctl *kvctl)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;
    struct kv_error error;
    int status;

    if (!kvctl->login->user) {
        return KVCTL_OK;
    }
    status = kv_status(kvctl->client, &options, &info, &error);
    if (status == 0) {
        kv_node_info_free(&info);
    }
    return status == KV_UNAUTHENTICATED ? kvctl_fail(kvctl, &error) : KVCTL_OK;
}

static int run_script(struct kvctl *kvctl)
{
    struct kvctl_script script;

    if (kvctl_script_open(&script, kvctl, false) == KVCTL_OK) {
        kvctl_script_run(&script, kvctl_take_line, NULL);
    }
    return kvctl_script_close(&script);
}

int kvctl_run_shell(struct kvctl *kvctl)
{
    struct kvctl_shell shell = {.kvctl = kvctl, .timing = true};
    const int code = kvctl_shell_check_login(kvctl);

    if (code != KVCTL_OK) {
        return code;
    }
    shell.terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    return shell.terminal ? kvctl_shell_edit(&shell) : run_script(kvctl);
}
