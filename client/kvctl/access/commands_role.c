/* kvctl's commands on roles. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"

static int send_change(struct kvctl *kvctl, Kv__RoleSet *set)
{
    Kv__Request request = KV__REQUEST__INIT;

    set->name = (char *)kvctl->args.arguments[0];
    set->if_present = !set->if_absent;
    request.command_case = KV__REQUEST__COMMAND_ROLE_SET;
    request.role_set = set;
    return kvctl_run_change(kvctl, &request);
}

static int send_options(struct kvctl *kvctl, bool is_new)
{
    const bool *given = kvctl->args.set;
    Kv__GrantChange clear = KV__GRANT_CHANGE__INIT;
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    int code = kvctl_check_exclusive(kvctl, KVCTL_OPERATE, KVCTL_NO_OPERATE);

    code = code ? code : kvctl_check_exclusive(kvctl, KVCTL_AUDIT, KVCTL_NO_AUDIT);
    set.if_absent = is_new;
    if (given[KVCTL_OPERATE] || given[KVCTL_NO_OPERATE]) {
        set.set_operate_case = KV__ROLE_SET__SET_OPERATE_OPERATE;
        set.operate = given[KVCTL_OPERATE];
    }
    if (given[KVCTL_AUDIT] || given[KVCTL_NO_AUDIT]) {
        set.set_audit_case = KV__ROLE_SET__SET_AUDIT_AUDIT;
        set.audit = given[KVCTL_AUDIT];
    }
    if (given[KVCTL_CLEAR_GRANTS]) {
        clear.clear_keys = clear.clear_topics = true;
        set.grants = &clear;
    }
    return code ? code : send_change(kvctl, &set);
}

static int run_add(struct kvctl *kvctl)
{
    return send_options(kvctl, true);
}

static int run_set(struct kvctl *kvctl)
{
    const int code = kvctl_check_any_option(kvctl);

    return code ? code : send_options(kvctl, false);
}

static int change_grants(struct kvctl *kvctl, bool revokes)
{
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    struct kvctl_grants grants;
    const int code = kvctl_read_grants(kvctl, revokes, &grants);

    set.grants = &grants.change;
    return code ? code : send_change(kvctl, &set);
}

static int run_grant(struct kvctl *kvctl)
{
    return change_grants(kvctl, false);
}

static int run_revoke(struct kvctl *kvctl)
{
    return change_grants(kvctl, true);
}

static int run_delete(struct kvctl *kvctl)
{
    Kv__RoleDelete command = KV__ROLE_DELETE__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    command.name = (char *)kvctl->args.arguments[0];
    request.command_case = KV__REQUEST__COMMAND_ROLE_DELETE;
    request.role_delete = &command;
    return kvctl_run_change(kvctl, &request);
}

static int run_list(struct kvctl *kvctl)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    char cursor[KV_USER_NAME_BYTES_MAX + 1] = "";
    Kv__RoleList command = KV__ROLE_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    struct kvctl_out out = kvctl_out_of(kvctl);

    command.name = (char *)(kvctl->args.n_arguments ? kvctl->args.arguments[0] : "");
    command.cursor = cursor;
    request.command_case = KV__REQUEST__COMMAND_ROLE_LIST;
    request.role_list = &command;
    for (bool more = true; more;) {
        const Kv__RoleListResult *page;
        struct kv_error error;
        Kv__Reply *reply;

        if (kvctl_ask(kvctl->client, &request, &options, &reply, &error) < 0) {
            return kvctl_fail(kvctl, &error);
        }
        page = reply->role_list;
        kvctl_begin_items(&out);
        for (size_t i = 0; i < page->n_roles; i++) {
            kvctl_print_role(kvctl, &out, page->roles[i]);
            snprintf(cursor, sizeof cursor, "%s", page->roles[i]->name);
        }
        more = page->more && page->n_roles > 0;
        kv_reply_free(reply);
    }
    kvctl_out_end_list(&out);
    return KVCTL_OK;
}

static const struct kvctl_command commands[] = {
    {.name = "role add",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(KVCTL_OPERATE, KVCTL_AUDIT),
     .writes = true,
     .summary = "create a role",
     .details = "The role root is built in, and may do everything.",
     .example = "kvctl role add operators --operate",
     .run = run_add},
    {.name = "role set",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(
         KVCTL_OPERATE, KVCTL_NO_OPERATE, KVCTL_AUDIT, KVCTL_NO_AUDIT, KVCTL_CLEAR_GRANTS),
     .writes = true,
     .summary = "change a role",
     .details = "Changes only what the options name.",
     .example = "kvctl role set operators --audit",
     .run = run_set},
    {.name = "role grant",
     .arguments = "NAME " KVCTL_GRANT_ARGUMENTS,
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_GRANT_OPTIONS),
     .writes = true,
     .summary = "give a role a right to keys or topics",
     .details = "--prefix can be given several times. The right applies at once, also on open "
                "connections.",
     .example = "kvctl role grant shop readwrite --prefix shop/",
     .run = run_grant},
    {.name = "role revoke",
     .arguments = "NAME " KVCTL_GRANT_ARGUMENTS,
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_GRANT_OPTIONS),
     .writes = true,
     .summary = "take back such a right",
     .details = "Name the keys exactly as role list shows them. Revoking write from a grant of "
                "readwrite leaves read.",
     .example = "kvctl role revoke shop write --prefix shop/",
     .run = run_revoke},
    {.name = "role list",
     .arguments = "[NAME]",
     .columns = "ROLE\tOPERATE\tAUDIT\tGRANTS",
     .summary = "list the roles with their grants",
     .details =
         "Each grant is printed as the words that role grant and role revoke take after NAME.",
     .example = "kvctl role list",
     .run = run_list},
    {.name = "role delete",
     .arguments = "NAME",
     .writes = true,
     .summary = "delete a role, and take it from its users",
     .example = "kvctl role delete shop",
     .run = run_delete},
};
const struct kvctl_group kvctl_role_group = KVCTL_GROUP("roles", "roles", commands);
