/* kvctl's commands on users. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/cli/login.h"
#include "client/lib/bytes.h"

#include <string.h>

/* A UserSet with the memory that it points to. */
struct change {
    Kv__UserSet set;
    char roles[KVCTL_NAMES_MAX][KV_USER_NAME_BYTES_MAX + 1];
    char *added[KVCTL_NAMES_MAX];
    char *removed[KVCTL_NAMES_MAX];
    Kv__GrantChange clear;
};

static Kv__UserSet change_of(const char *name)
{
    Kv__UserSet set = KV__USER_SET__INIT;

    set.name = (char *)name;
    set.if_present = true;
    return set;
}

static int send_change(struct kvctl *kvctl, Kv__UserSet *set)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_USER_SET;
    request.user_set = set;
    return kvctl_run_change(kvctl, &request);
}

/* With --add or --remove the user's other password stays. */
static void name_password(const struct kvctl_args *args, Kv__Password **password, Kv__UserSet *set)
{
    if (args->set[KVCTL_ADD]) {
        set->add_passwords = password;
        set->n_add_passwords = 1;
    } else if (args->set[KVCTL_REMOVE]) {
        set->remove_passwords = password;
        set->n_remove_passwords = 1;
    } else {
        set->secret_case = KV__USER_SET__SECRET_PASSWORD;
        set->password = (*password)->plain;
    }
}

static int send_with_password(struct kvctl *kvctl, const Kv__UserSet *rest)
{
    const char *path = kvctl->args.strings[KVCTL_NEW_PASSWORD_FILE];
    const bool removes = kvctl->args.set[KVCTL_REMOVE];
    struct kvctl_login *login = kvctl->login;
    Kv__Password message, *list = &message;
    struct kvctl_password password;
    Kv__UserSet set = *rest;
    int code = removes ? kvctl_password_read_old(kvctl, set.name, path, &password)
                       : kvctl_password_read_new(kvctl, set.name, path, &password);

    if (code == KVCTL_OK) {
        kv__password__init(&message);
        message.secret_case = KV__PASSWORD__SECRET_PLAIN;
        message.plain = kv_proto_str(password.text);
        name_password(&kvctl->args, &list, &set);
        code = send_change(kvctl, &set);
    }
    if (code == KVCTL_OK && !removes && login->user && strcmp(login->user, set.name) == 0) {
        login->password = password;
        login->has_new_password = true;
    }
    kvctl_password_forget(&password);
    return code;
}

/* ---------------------------------------------------------------- add, set */

static int read_roles(struct kvctl *kvctl, struct change *change)
{
    Kv__UserSet *set = &change->set;

    set->clear_roles = kvctl->args.set[KVCTL_CLEAR_ROLES];
    set->add_roles = change->added;
    set->remove_roles = change->removed;
    for (size_t i = 0; i < kvctl->args.n_names; i++) {
        const struct kvctl_name *name = &kvctl->args.names[i];
        char *role = change->roles[i];

        if (name->text.size > KV_USER_NAME_BYTES_MAX) {
            return kvctl_usage(
                kvctl, "the name of a role has at most %u characters", KV_USER_NAME_BYTES_MAX);
        }
        snprintf(role,
                 sizeof change->roles[i],
                 "%.*s",
                 (int)name->text.size,
                 (const char *)name->text.data);
        if (name->option == KVCTL_ROLE) {
            set->add_roles[set->n_add_roles++] = role;
        } else {
            set->remove_roles[set->n_remove_roles++] = role;
        }
    }
    return KVCTL_OK;
}

static void read_limits(const struct kvctl_args *args, Kv__UserSet *set)
{
    if (args->set[KVCTL_REQUESTS_PER_S]) {
        set->set_requests_per_s_case = KV__USER_SET__SET_REQUESTS_PER_S_REQUESTS_PER_S;
        set->requests_per_s = (uint64_t)args->numbers[KVCTL_REQUESTS_PER_S];
    }
    if (args->set[KVCTL_BYTES_PER_S]) {
        set->set_bytes_per_s_case = KV__USER_SET__SET_BYTES_PER_S_BYTES_PER_S;
        set->bytes_per_s = (uint64_t)args->numbers[KVCTL_BYTES_PER_S];
    }
    if (args->set[KVCTL_MOST_LEASES]) {
        set->set_leases_case = KV__USER_SET__SET_LEASES_LEASES;
        set->leases = (uint64_t)args->numbers[KVCTL_MOST_LEASES];
    }
    if (args->set[KVCTL_MOST_WATCHES]) {
        set->set_watches_case = KV__USER_SET__SET_WATCHES_WATCHES;
        set->watches = (uint64_t)args->numbers[KVCTL_MOST_WATCHES];
    }
    if (args->set[KVCTL_MOST_WORK]) {
        set->set_work_case = KV__USER_SET__SET_WORK_WORK;
        set->work = (uint64_t)args->numbers[KVCTL_MOST_WORK];
    }
    if (args->set[KVCTL_WORK_PER_S]) {
        set->set_work_per_s_case = KV__USER_SET__SET_WORK_PER_S_WORK_PER_S;
        set->work_per_s = (uint64_t)args->numbers[KVCTL_WORK_PER_S];
    }
}

static int read_change(struct kvctl *kvctl, struct change *ret_change)
{
    const bool *given = kvctl->args.set;
    Kv__UserSet *set = &ret_change->set;
    int code = kvctl_check_exclusive(kvctl, KVCTL_NEW_PASSWORD_FILE, KVCTL_NO_PASSWORD);

    code = code ? code : kvctl_check_exclusive(kvctl, KVCTL_CERTIFICATE, KVCTL_NO_CERTIFICATE);
    code = code ? code : kvctl_check_exclusive(kvctl, KVCTL_ENABLE, KVCTL_DISABLE);
    *set = change_of(kvctl->args.arguments[0]);
    if (given[KVCTL_NO_PASSWORD]) {
        set->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set->no_password = true;
    }
    if (given[KVCTL_CERTIFICATE] || given[KVCTL_NO_CERTIFICATE]) {
        set->set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
        set->by_certificate = given[KVCTL_CERTIFICATE];
    }
    if (given[KVCTL_ENABLE] || given[KVCTL_DISABLE]) {
        set->set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
        set->enabled = given[KVCTL_ENABLE];
    }
    if (given[KVCTL_CLEAR_GRANTS]) {
        kv__grant_change__init(&ret_change->clear);
        ret_change->clear.clear_keys = ret_change->clear.clear_topics = true;
        set->grants = &ret_change->clear;
    }
    read_limits(&kvctl->args, set);
    return code ? code : read_roles(kvctl, ret_change);
}

static int run_add(struct kvctl *kvctl)
{
    const bool *given = kvctl->args.set;
    const bool has_password =
        given[KVCTL_NEW_PASSWORD_FILE] || (!given[KVCTL_NO_PASSWORD] && !given[KVCTL_CERTIFICATE]);
    struct change change;
    const int code = read_change(kvctl, &change);

    if (code != KVCTL_OK) {
        return code;
    }
    change.set.if_present = false;
    change.set.if_absent = true;
    return has_password ? send_with_password(kvctl, &change.set) : send_change(kvctl, &change.set);
}

static int run_set(struct kvctl *kvctl)
{
    struct change change;
    int code = kvctl_check_any_option(kvctl);

    code = code ? code : read_change(kvctl, &change);
    if (code != KVCTL_OK) {
        return code;
    }
    return kvctl->args.set[KVCTL_NEW_PASSWORD_FILE] ? send_with_password(kvctl, &change.set)
                                                    : send_change(kvctl, &change.set);
}

/* ---------------------------------------------------------------- the other changes */

static int run_passwd(struct kvctl *kvctl)
{
    const char *name = kvctl->args.n_arguments ? kvctl->args.arguments[0] : kvctl->login->user;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    Kv__UserSet set;
    int code = kvctl_check_exclusive(kvctl, KVCTL_ADD, KVCTL_REMOVE);

    if (code != KVCTL_OK) {
        return code;
    }
    /* The user of a certificate, if there is one. */
    if (!name && kvctl_ask_who(kvctl, &reply, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    /* A password for the user default would shut out every client without a login. */
    if (!name && reply->who_am_i->user && reply->who_am_i->user->has_password) {
        name = reply->who_am_i->user->name;
    }
    set = change_of(name);
    code = name ? send_with_password(kvctl, &set)
                : kvctl_usage(
                      kvctl,
                      "user passwd needs a NAME: kvctl is not logged in as a user with a password");
    kv_reply_free(reply);
    return code;
}

static int run_logout(struct kvctl *kvctl)
{
    Kv__UserSet set = change_of(kvctl->args.arguments[0]);

    set.logout = true;
    return send_change(kvctl, &set);
}

static int change_grants(struct kvctl *kvctl, bool revokes)
{
    Kv__UserSet set = change_of(kvctl->args.arguments[0]);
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
    Kv__UserDelete command = KV__USER_DELETE__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    command.name = (char *)kvctl->args.arguments[0];
    request.command_case = KV__REQUEST__COMMAND_USER_DELETE;
    request.user_delete = &command;
    return kvctl_run_change(kvctl, &request);
}

/* ---------------------------------------------------------------- list */

static int run_list(struct kvctl *kvctl)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    char cursor[KV_USER_NAME_BYTES_MAX + 1] = "";
    Kv__UserList command = KV__USER_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    struct kvctl_out out = kvctl_out_of(kvctl);

    command.name = (char *)(kvctl->args.n_arguments ? kvctl->args.arguments[0] : "");
    command.cursor = cursor;
    request.command_case = KV__REQUEST__COMMAND_USER_LIST;
    request.user_list = &command;
    for (bool more = true; more;) {
        const Kv__UserListResult *page;
        struct kv_error error;
        Kv__Reply *reply;

        if (kvctl_ask(kvctl->client, &request, &options, &reply, &error) < 0) {
            return kvctl_fail(kvctl, &error);
        }
        page = reply->user_list;
        kvctl_begin_items(&out);
        for (size_t i = 0; i < page->n_users; i++) {
            kvctl_print_user(kvctl, &out, page->users[i]);
            snprintf(cursor, sizeof cursor, "%s", page->users[i]->name);
        }
        more = page->more && page->n_users > 0;
        kv_reply_free(reply);
    }
    kvctl_out_end_list(&out);
    return KVCTL_OK;
}

#define OF_NEW_USER                                                                           \
    KVCTL_NEW_PASSWORD_FILE, KVCTL_NO_PASSWORD, KVCTL_CERTIFICATE, KVCTL_DISABLE, KVCTL_ROLE, \
        KVCTL_REQUESTS_PER_S, KVCTL_BYTES_PER_S, KVCTL_MOST_LEASES, KVCTL_MOST_WATCHES,       \
        KVCTL_MOST_WORK, KVCTL_WORK_PER_S

static const struct kvctl_command commands[] = {
    {.name = "user add",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(OF_NEW_USER),
     .writes = true,
     .summary = "create a user",
     .details = "The terminal asks twice for the password, unless --new-password-file, "
                "--certificate or --no-password is\ngiven. Clients without a login have the rights "
                "of the user default, if that has no password.",
     .example = "kvctl user add root --role root",
     .run = run_add},
    {.name = "user set",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(OF_NEW_USER,
                              KVCTL_NO_CERTIFICATE,
                              KVCTL_ENABLE,
                              KVCTL_REMOVE_ROLE,
                              KVCTL_CLEAR_ROLES,
                              KVCTL_CLEAR_GRANTS),
     .writes = true,
     .summary = "change the roles, limits or ways to log in of a user",
     .details = "Changes only what the options name. A limit of 0 is no limit. The logins of the "
                "user end if its password\nchanges, or a way to log in is taken away. The same "
                "password again changes nothing.",
     .example = "kvctl user set shop --role reports --requests-per-s 500",
     .run = run_set},
    {.name = "user passwd",
     .arguments = "[NAME]",
     .options = KVCTL_OPTIONS(KVCTL_NEW_PASSWORD_FILE, KVCTL_ADD, KVCTL_REMOVE),
     .writes = true,
     .summary = "change the password of a user, or the own one",
     .details = "The terminal asks twice for the new password. It becomes the only one, and the "
                "logins of other passwords\nend. To rotate a password, --add the new one, move the "
                "clients to it, and then set it without --add.",
     .example = "kvctl --user shop user passwd",
     .run = run_passwd},
    {.name = "user logout",
     .arguments = "NAME",
     .writes = true,
     .summary = "end the logins and tokens of a user",
     .details = "A client that has the password or a certificate can log in again: see user set "
                "--disable.",
     .example = "kvctl user logout shop",
     .run = run_logout},
    {.name = "user access-key",
     .arguments = "[add NAME | delete NAME ID]",
     .max_arguments = 3,
     .summary = "add or delete a stored access key, for DynamoDB clients",
     .details = "add prints a new key once, and needs a login with the role root. A user has at "
                "most two. They end only\nwhen they are deleted, or the user is disabled. Without "
                "arguments it prints the key that is derived from the\nown password. That key ends "
                "with the password's logins, and at each auth on, auth trial or auth off.",
     .example = "kvctl --user root user access-key add shop",
     .run = kvctl_run_access_key},
    {.name = "user grant",
     .arguments = "NAME " KVCTL_GRANT_ARGUMENTS,
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_GRANT_OPTIONS),
     .writes = true,
     .summary = "give one user a right, beside those of its roles",
     .example = "kvctl user grant shop read --prefix prices/",
     .run = run_grant},
    {.name = "user revoke",
     .arguments = "NAME " KVCTL_GRANT_ARGUMENTS,
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_GRANT_OPTIONS),
     .writes = true,
     .summary = "take back such a right",
     .details =
         "Name the keys exactly as user list shows them. The rights of the user's roles stay.",
     .example = "kvctl user revoke shop read --prefix prices/",
     .run = run_revoke},
    {.name = "user list",
     .arguments = "[NAME]",
     .columns = "USER\tLOGIN\tROLES\tGRANTS",
     .summary = "list the users with their roles, limits and own grants",
     .example = "kvctl user list",
     .run = run_list},
    {.name = "user delete",
     .arguments = "NAME",
     .writes = true,
     .summary = "delete a user",
     .details = "Its logins end. Its keys stay, and its leases until they expire.",
     .example = "kvctl user delete shop",
     .run = run_delete},
};
const struct kvctl_group kvctl_user_group = KVCTL_GROUP("users", "users", commands);
