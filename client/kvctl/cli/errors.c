/* Messages of failures, and their exit codes. */
#include "client/kvctl/cli/login.h"
#include "common/format.h"
#include "proto/commands.h"

#include <stdarg.h>
#include <string.h>

enum kvctl_exit kvctl_exit_of(int status, bool writes)
{
    switch (status) {
    case 0:
        return KVCTL_OK;
    case KV_NOT_FOUND:
    case KV_EXISTS:
    case KV_CONDITION_FAILED:
        return KVCTL_NOT_MET;
    case KV_MOVED: /* no shard has served the slot in time */
        return KVCTL_UNAVAILABLE;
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

void kvctl_tell(const struct kvctl *kvctl, const char *who, const char *what, const char *message)
{
    char named[4 * KV_ERROR_MESSAGE_SIZE];

    if (kvctl->database || kvctl_shows_names(kvctl)) {
        kvctl_name_quoted_keys(message, named, sizeof named);
        message = named;
    }
    kvctl_print_line(kvctl->err, "%s: %s: %s", who, what, message);
}

static int fail(struct kvctl *kvctl, const struct kv_error *error, bool writes)
{
    const struct kvctl_command *command = kvctl->args.command;
    const char *name = kv_status_name(error->status);
    char number[32], who[64];

    if (strcmp(name, "?") == 0) {
        snprintf(number, sizeof number, "code %d", -error->status); /* of a later server */
        name = number;
    }
    /* What was printed so far comes first, also when both go to one terminal. */
    fflush(kvctl->out);
    /* In the shell the terminal has shown a ^C. */
    fputs(kvctl->in_shell && kvctl_interrupted() ? "\n" : "", kvctl->err);
    kv_format(who, sizeof who, "kvctl %s", command->name);
    kvctl_tell(kvctl, who, name, error->message);
    if (error->status == KV_UNAUTHENTICATED) {
        hint_at_password(kvctl);
    }
    /* The releases up to 0.11.0 refuse such a TTL themselves, with this exit code. */
    if (error->status == KV_OUT_OF_BOUNDS &&
        (kvctl->args.has_long_ttl || kvctl->args.numbers[KVCTL_TTL] > KVCTL_DURATION_MAX_MS)) {
        return KVCTL_USAGE;
    }
    return kvctl_exit_of(error->status, writes);
}

int kvctl_fail(struct kvctl *kvctl, const struct kv_error *error)
{
    return fail(kvctl, error, kvctl->args.command->writes);
}

int kvctl_fail_request(struct kvctl *kvctl,
                       const Kv__Request *request,
                       const struct kv_error *error)
{
    return fail(kvctl, error, kvctl->args.command->writes || kv_command_writes(request));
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
