/* The program but its process: what commands share, and how one is run. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/data/stream.h"
#include "client/kvctl/output/columns.h"
#include "client/kvctl/shell/complete.h"
#include "client/lib/blocking.h"
#include "common/format.h"
#include "proto/commands.h"

#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#ifndef KVCTL_VERSION_TEXT
#define KVCTL_VERSION_TEXT "unknown"
#endif
enum { TIMEOUT_DEFAULT_MS = 5000 };

struct kv_bytes kvctl_argument(const struct kvctl *kvctl, size_t i)
{
    return kv_bytes_str(kvctl->args.arguments[i]);
}

struct kv_call_options kvctl_call_options(const struct kvctl *kvctl)
{
    int64_t timeout_ms = kvctl->args.numbers[KVCTL_TIMEOUT];
    bool waits = kvctl->args.command && kvctl->args.command->waits;

    return (struct kv_call_options){
        .deadline_ms = timeout_ms && !waits ? (unsigned)timeout_ms : TIMEOUT_DEFAULT_MS,
        .serializable = kvctl->args.set[KVCTL_SERIALIZABLE],
        .stop = kvctl_stop,
    };
}

enum kvctl_exit kvctl_exit_of(int status, bool writes)
{
    switch (status) {
    case 0:
        return KVCTL_OK;
    case KV_NOT_FOUND:
    case KV_EXISTS:
    case KV_CONDITION_FAILED:
        return KVCTL_NOT_MET;
    case KV_NO_MEMORY:
        return KVCTL_LOCAL;
    default:
        break;
    }
    switch (kv_status_retry(status)) {
    case KV_RETRY_LATER:
    case KV_RETRY_ELSEWHERE:
        return KVCTL_UNAVAILABLE;
    case KV_RETRY_UNKNOWN:
        return writes ? KVCTL_UNKNOWN : KVCTL_UNAVAILABLE;
    default:
        return KVCTL_REFUSED;
    }
}

/* An editor may have added something that nobody sees. */
static void hint_at_password(const struct kvctl *kvctl)
{
    const char *oddity = kvctl->login->user ? kvctl_password_oddity(&kvctl->login->password) : NULL;

    if (oddity) {
        fprintf(kvctl->err, "kvctl: the password that was given has %s\n", oddity);
    }
}

static int fail(struct kvctl *kvctl, const struct kv_error *error, bool writes)
{
    const struct kvctl_command *command = kvctl->args.command;
    const char *name = kv_status_name(error->status);
    char number[32];

    if (strcmp(name, "?") == 0) {
        snprintf(number, sizeof number, "code %d", -error->status); /* of a later server */
        name = number;
    }
    /* What was printed so far comes first, also when both go to one terminal. */
    fflush(kvctl->out);
    /* In the shell the terminal has shown a ^C. */
    fputs(kvctl->in_shell && kvctl_interrupted() ? "\n" : "", kvctl->err);
    kvctl_print_line(kvctl->err, "kvctl %s: %s: %s", command->name, name, error->message);
    if (error->status == KV_UNAUTHENTICATED) {
        hint_at_password(kvctl);
    }
    return kvctl_exit_of(error->status, writes);
}

int kvctl_fail(struct kvctl *kvctl, const struct kv_error *error)
{
    return fail(kvctl, error, kvctl->args.command->writes);
}

int kvctl_fail_request(struct kvctl_call *call, const struct kv_error *error)
{
    return fail(
        call->kvctl, error, call->args->command->writes || kv_command_writes(&call->request));
}

int kvctl_usage(struct kvctl *kvctl, const char *format, ...)
{
    char text[4096];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    kvctl_print_line(kvctl->err, "kvctl: %s", text);
    return KVCTL_USAGE;
}

/* Space seldom comes back by itself, so the reason is not kept for the end of the timeout. */
static void tell_no_space(void *err, const char *text)
{
    kvctl_print_line(err, "kvctl: waiting for space: %s", text);
}

int kvctl_open(struct kvctl *kvctl, const char *endpoints, struct kv_client **ret_client)
{
    struct kv_client_options options = kvctl_client_options(kvctl, endpoints);
    struct kv_error error;
    int status;

    /* One request is not worth waiting for nodes that are not there, nor a session. */
    options.impatient = !kvctl->args.command->stays;
    options.no_session = !kvctl->args.command->session;
    status = kv_client_open(&options, ret_client, &error);
    if (status == KV_INVALID) {
        return kvctl_usage(kvctl, "%s", error.message);
    }
    if (status < 0) {
        fprintf(kvctl->err, "kvctl: %s\n", error.message);
        return KVCTL_LOCAL;
    }
    kv_client_on_no_space(*ret_client, tell_no_space, kvctl->err);
    return KVCTL_OK;
}

int kvctl_run_version(struct kvctl *kvctl)
{
    fprintf(kvctl->out, "kvctl " KVCTL_VERSION_TEXT "\n");
    return KVCTL_OK;
}

int kvctl_run_help(struct kvctl *kvctl)
{
    const struct kvctl_command *command;
    struct kv_error error;
    size_t used;

    if (kvctl->args.n_arguments == 0) {
        kvctl_help(kvctl->out);
        return KVCTL_OK;
    }
    command = kvctl_words_command(kvctl->args.arguments, kvctl->args.n_arguments, &used);
    if (!command) {
        kvctl_unknown_command(kvctl->args.arguments, kvctl->args.n_arguments, &error);
        return kvctl_usage(kvctl, "%s", error.message);
    }
    kvctl_help_command(kvctl->out, command);
    return KVCTL_OK;
}

int kvctl_dispatch(struct kvctl *kvctl)
{
    const struct kvctl_command *command = kvctl->args.command;
    int (*run)(struct kvctl * kvctl);
    const char *titles;

    if (kvctl->args.set[KVCTL_HELP]) {
        if (command) {
            kvctl_help_command(kvctl->out, command);
        } else {
            kvctl_help(kvctl->out);
        }
        return KVCTL_OK;
    }
    run = command->run ? command->run : kvctl_run_request;
    titles = kvctl_columns_titles(&kvctl->args);
    return titles ? kvctl_columns_run(kvctl, titles, run) : run(kvctl);
}

static int run_command(struct kvctl *kvctl)
{
    const struct kvctl_command *command = kvctl->args.command;
    int code;

    if (kvctl->args.set[KVCTL_HELP] || command->offline) {
        return kvctl_dispatch(kvctl);
    }
    code = kvctl_login_prepare(kvctl);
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
    struct kvctl kvctl = {.login = &login, .out = out, .err = err};
    struct kv_error error;
    int code;

    if (argc > 1 && strcmp(argv[1], "__complete") == 0) {
        return kvctl_complete_line(argc - 2, argv + 2, out);
    }
    code = kvctl_args_parse(argc, argv, &kvctl.args, &error);
    if (code != KVCTL_OK) {
        kvctl_print_line(err, "kvctl: %s", error.message);
        return code;
    }
    code = run_command(&kvctl);
    kvctl_password_forget(&login.password);
    kvctl_args_free(&kvctl.args);
    if ((fflush(out) != 0 || ferror(out)) && code == KVCTL_OK) {
        if (has_reader(out)) {
            fprintf(err, "kvctl: cannot write the output\n");
        }
        code = KVCTL_LOCAL;
    }
    return code;
}
