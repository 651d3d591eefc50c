/* kvctl's commands on the mode of the cluster, and whoami. */
#include "client/kvctl/access/access.h"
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

static void write_who(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__WhoAmIResult *who)
{
    kvctl_out_begin(out, NULL);
    kvctl_out_string(out, "auth", kvctl_mode_name(who->mode));
    kvctl_out_bool(out, "administrator", who->administrator);
    kvctl_out_name(out, "user");
    if (who->user) {
        kvctl_print_user(kvctl, out, who->user);
    } else {
        kvctl_out_nil(out, NULL);
    }
    kvctl_out_begin_list(out, "roles");
    for (size_t i = 0; i < who->n_roles; i++) {
        kvctl_print_role(kvctl, out, who->roles[i]);
    }
    kvctl_out_end_list(out);
    kvctl_out_end(out);
}

static void
print_who_text(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__WhoAmIResult *who)
{
    const bool is_free =
        who->mode == KV__AUTH_MODE__AUTH_OFF || who->mode == KV__AUTH_MODE__AUTH_TRIAL;

    if (who->user) {
        kvctl_print_user(kvctl, out, who->user);
    } else {
        fputs(who->administrator ? "administrator of the node: may do everything\n" : "no login\n",
              out->file);
    }
    for (size_t i = 0; who->user && i < who->user->n_roles; i++) {
        if (strcmp(who->user->roles[i], "root") == 0) {
            fputs("role root: may do everything\n", out->file);
        }
    }
    for (size_t i = 0; i < who->n_roles; i++) {
        kvctl_print_role(kvctl, out, who->roles[i]);
    }
    fprintf(out->file,
            "auth %s%s\n",
            kvctl_mode_name(who->mode),
            is_free ? ": every client may do everything" : "");
}

static int run_whoami(struct kvctl *kvctl)
{
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kv_error error;
    Kv__Reply *reply;

    if (kvctl_ask_who(kvctl, &reply, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (kvctl->args.format == KVCTL_JSON) {
        write_who(kvctl, &out, reply->who_am_i);
    } else if (kvctl->args.format == KVCTL_TEXT) {
        print_who_text(kvctl, &out, reply->who_am_i);
    } else if (reply->who_am_i->user) {
        kvctl_print_user(kvctl, &out, reply->who_am_i->user);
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
    struct kvctl_out out = kvctl_out_of(kvctl);
    const int status = kvctl_ask_who(kvctl, &reply, &error);

    /* Only a cluster with users on asks for a login. */
    if (status < 0 && !(status == KV_UNAUTHENTICATED && is_nobody)) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_string(
        &out, "auth", kvctl_mode_name(reply ? reply->who_am_i->mode : KV__AUTH_MODE__AUTH_ON));
    kvctl_out_end(&out);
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
const struct kvctl_group kvctl_auth_group = KVCTL_GROUP("auth", "logins and rights", commands);
