/* Changes of the members. New ones are added by `kvd --join`. */
#include "client/kvctl/admin/admin.h"

#include <stdio.h>

/* An address that is new has to be heard of, and leadership to be handed over. */
enum { CHANGE_TIMEOUT_MS = 30000 };

static bool read_node(struct kvctl *kvctl, uint64_t *ret_id)
{
    int64_t id;

    if (!kvctl_parse_number(kvctl->args.arguments[0], 1, INT64_MAX, &id)) {
        return false;
    }
    *ret_id = (uint64_t)id;
    return true;
}

static int refuse_node(struct kvctl *kvctl, const char *command)
{
    return kvctl_usage(kvctl,
                       "%s: NODE must be the id of a member, a number above zero, not \"%.100s\"",
                       command,
                       kvctl->args.arguments[0]);
}

static int change(struct kvctl *kvctl, const Kv__Request *request)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    int status;

    if (kvctl->args.numbers[KVCTL_TIMEOUT] == 0) {
        options.deadline_ms = CHANGE_TIMEOUT_MS;
    }
    status = kv_call(kvctl->client, request, &options, NULL, &error);
    if (status == KV_UNSUPPORTED) {
        status = kv_error_set(&error,
                              KV_CONDITION_FAILED,
                              "the leader runs an older kvd than this kvctl: upgrade all nodes "
                              "first (kvctl status shows their versions)");
    }
    if (status < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_print_done(kvctl);
    return KVCTL_OK;
}

int kvctl_run_member_remove(struct kvctl *kvctl)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberRemove command = KV__MEMBER_REMOVE__INIT;

    if (!read_node(kvctl, &command.node_id)) {
        return refuse_node(kvctl, "member remove");
    }
    command.yes = kvctl->args.set[KVCTL_YES];
    request.command_case = KV__REQUEST__COMMAND_MEMBER_REMOVE;
    request.member_remove = &command;
    return change(kvctl, &request);
}

int kvctl_run_member_promote(struct kvctl *kvctl)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberPromote command = KV__MEMBER_PROMOTE__INIT;

    if (!read_node(kvctl, &command.node_id)) {
        return refuse_node(kvctl, "member promote");
    }
    command.yes = kvctl->args.set[KVCTL_YES];
    request.command_case = KV__REQUEST__COMMAND_MEMBER_PROMOTE;
    request.member_promote = &command;
    return change(kvctl, &request);
}

int kvctl_run_member_update(struct kvctl *kvctl)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberUpdate command = KV__MEMBER_UPDATE__INIT;

    if (!read_node(kvctl, &command.node_id)) {
        return refuse_node(kvctl, "member update");
    }
    command.peer_address = (char *)(uintptr_t)kvctl->args.arguments[1];
    request.command_case = KV__REQUEST__COMMAND_MEMBER_UPDATE;
    request.member_update = &command;
    return change(kvctl, &request);
}
