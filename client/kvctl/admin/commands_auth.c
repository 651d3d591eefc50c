/* kvctl's commands on the mode of the cluster, and whoami. */
#include "client/kvctl/admin/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/cli/login.h"

#include <string.h>

int kvctl_ask_who(struct kvctl *kvctl, Kv__Reply **ret_reply, struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__WhoAmI command = KV__WHO_AM_I__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_WHO_AM_I;
    request.who_am_i = &command;
    return kvctl_ask(kvctl->client, &request, &options, ret_reply, ret_error);
}

/* ---------------------------------------------------------------- whoami */

static void print_who_json(const struct kvctl *kvctl, const Kv__WhoAmIResult *who)
{
    FILE *out = kvctl->out;

    fprintf(out,
            "{\"auth\":\"%s\",\"administrator\":%s,\"user\":",
            kvctl_mode_name(who->mode),
            who->administrator ? "true" : "false");
    if (who->user) {
        kvctl_print_user(kvctl, who->user);
    }
    fputs(who->user ? ",\"roles\":[" : "null,\"roles\":[", out);
    for (size_t i = 0; i < who->n_roles; i++) {
        fputs(i ? "," : "", out);
        kvctl_print_role(kvctl, who->roles[i]);
    }
    fputs("]}\n", out);
}

static void print_who_text(const struct kvctl *kvctl, const Kv__WhoAmIResult *who)
{
    const bool is_free =
        who->mode == KV__AUTH_MODE__AUTH_OFF || who->mode == KV__AUTH_MODE__AUTH_TRIAL;
    FILE *out = kvctl->out;

    if (who->user) {
        kvctl_print_user(kvctl, who->user);
    } else {
        fputs(who->administrator ? "administrator of the node: may do everything\n" : "no login\n",
              out);
    }
    for (size_t i = 0; who->user && i < who->user->n_roles; i++) {
        if (strcmp(who->user->roles[i], "root") == 0) {
            fputs("role root: may do everything\n", out);
        }
    }
    for (size_t i = 0; i < who->n_roles; i++) {
        kvctl_print_role(kvctl, who->roles[i]);
    }
    fprintf(out,
            "auth %s%s\n",
            kvctl_mode_name(who->mode),
            is_free ? ": every client may do everything" : "");
}

static int run_whoami(struct kvctl *kvctl)
{
    struct kv_error error;
    Kv__Reply *reply;

    if (kvctl_ask_who(kvctl, &reply, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (kvctl->args.format == KVCTL_JSON) {
        print_who_json(kvctl, reply->who_am_i);
    } else if (kvctl->args.format == KVCTL_TEXT) {
        print_who_text(kvctl, reply->who_am_i);
    } else if (reply->who_am_i->user) {
        kvctl_print_user(kvctl, reply->who_am_i->user);
    }
    kv_reply_free(reply);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- the mode */

static int set_mode(struct kvctl *kvctl, Kv__AuthMode mode)
{
    Kv__AuthSet command = KV__AUTH_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    command.mode = mode;
    request.command_case = KV__REQUEST__COMMAND_AUTH_SET;
    request.auth_set = &command;
    return kvctl_run_change(kvctl, &request);
}

static int run_off(struct kvctl *kvctl)
{
    return set_mode(kvctl, KV__AUTH_MODE__AUTH_OFF);
}

static int run_trial(struct kvctl *kvctl)
{
    return set_mode(kvctl, KV__AUTH_MODE__AUTH_TRIAL);
}

static int run_on(struct kvctl *kvctl)
{
    return set_mode(kvctl, KV__AUTH_MODE__AUTH_ON);
}

static int run_status(struct kvctl *kvctl)
{
    const struct kvctl_login *login = kvctl->login;
    const bool is_nobody = !login->user && !login->local_dir && !login->tls.cert;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    const int status = kvctl_ask_who(kvctl, &reply, &error);

    /* Only a cluster with users on asks for a login. */
    if (status < 0 && !(status == KV_UNAUTHENTICATED && is_nobody)) {
        return kvctl_fail(kvctl, &error);
    }
    fprintf(kvctl->out,
            kvctl->args.format == KVCTL_JSON ? "{\"auth\":\"%s\"}\n" : "%s\n",
            kvctl_mode_name(reply ? reply->who_am_i->mode : KV__AUTH_MODE__AUTH_ON));
    kv_reply_free(reply);
    return KVCTL_OK;
}

static const struct kvctl_command commands[] = {
    {.name = "whoami",
     .arguments = "",
     .summary = "print the user of the connection, and its rights",
     .example = "kvctl --user shop whoami",
     .run = run_whoami},
    {.name = "auth status",
     .arguments = "",
     .summary = "print whether rights are checked: off, trial or on",
     .example = "kvctl auth status",
     .run = run_status},
    {.name = "auth trial",
     .arguments = "",
     .writes = true,
     .summary = "check rights, but only count what would be refused",
     .details = "Every client may still do everything. auth report shows the counts.",
     .example = "kvctl auth trial",
     .run = run_trial},
    {.name = "auth report",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_RESET),
     .summary = "list what the trial would have refused",
     .details = "Asks every member. Prints for each missing right the command that would grant it: "
                "read it before you run it.\n--output value prints these commands alone. The exit "
                "code is 3 if a member does not answer.",
     .example = "kvctl auth report --reset",
     .run = kvctl_run_auth_report},
    {.name = "auth on",
     .arguments = "",
     .writes = true,
     .summary = "refuse clients without a login, and requests without the right",
     .details = "Needs a login with the role root. If no such login works any more: kvctl --local "
                "DATA-DIR user passwd root.",
     .example = "kvctl --user root auth on",
     .run = run_on},
    {.name = "auth off",
     .arguments = "",
     .writes = true,
     .summary = "let every client do everything",
     .details = "Users, roles and quotas stay.",
     .example = "kvctl --user root auth off",
     .run = run_off},
};
const struct kvctl_group kvctl_auth_group = {
    "logins and rights", commands, sizeof commands / sizeof commands[0]};
