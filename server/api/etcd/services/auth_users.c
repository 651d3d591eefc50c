/* The users of the service Auth. */
#include "server/api/etcd/services/auth.h"

#include <string.h>

/* In the call's kept memory. */
struct subject {
    char *user;
    char *role;
};

static void submit_set(struct kv_net_call *call, Kv__UserSet *set)
{
    Kv__Request command = KV__REQUEST__INIT;

    command.command_case = KV__REQUEST__COMMAND_USER_SET;
    command.user_set = set;
    kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
}

static void set_password(Kv__UserSet *set, char *password)
{
    set->secret_case = KV__USER_SET__SECRET_PASSWORD;
    set->password = (ProtobufCBinaryData){strlen(password), (uint8_t *)password};
}

/* False has ended the call. To a UserList an empty name would mean all users. */
static bool has_name(struct kv_net_call *call, const char *name)
{
    if (name[0] == '\0') {
        kv_etcd_fail(call, KV_ETCD_USER_NOT_FOUND);
    }
    return name[0] != '\0';
}

static bool failed(struct kv_net_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_USER_NOT_FOUND);
    } else if (reply->code == KV__CODE__EXISTS) {
        kv_etcd_fail(call, KV_ETCD_USER_EXISTS);
    } else if (reply->code == KV__CODE__CONDITION_FAILED) {
        /* No user with the role root would be left. */
        kv_etcd_fail(call, KV_ETCD_INVALID_AUTH_MANAGEMENT);
    } else if (reply->code == KV__CODE__TOO_LARGE) {
        kv_call_end(call, KV_GRPC_INVALID_ARGUMENT, reply->message);
    }
    return kv_etcd_failed(call, reply);
}

static void finish(struct kv_net_call *call, const Kv__Reply *reply)
{
    if (!failed(call, reply)) {
        kv_etcd_auth_done(call, reply);
    }
}

/* --- UserAdd, UserChangePassword, UserDelete --- */

void kv_etcd_user_add_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AuthUserAddRequest *request = (const Etcd__AuthUserAddRequest *)message;
    const bool has_password =
        request->password[0] != '\0' && (!request->options || !request->options->no_password);
    Kv__UserSet set = KV__USER_SET__INIT;

    if (request->name[0] == '\0') {
        kv_etcd_fail(call, KV_ETCD_USER_EMPTY);
        return;
    }
    /* In etcd such a user needs a certificate. */
    if (!has_password && strcmp(request->name, "default") == 0) {
        kv_call_end(call,
                    KV_GRPC_INVALID_ARGUMENT,
                    "kvd: every client without a login would be the user \"default\"; choose "
                    "another name, or give it a password");
        return;
    }
    set.name = request->name;
    set.if_absent = true;
    /* In etcd a client certificate with its name logs each user in. */
    set.set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
    set.by_certificate = true;
    if (has_password) {
        set_password(&set, request->password);
    }
    submit_set(call, &set);
}

void kv_etcd_user_add_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    finish(call, reply);
}

void kv_etcd_user_change_password_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AuthUserChangePasswordRequest *request =
        (const Etcd__AuthUserChangePasswordRequest *)message;
    Kv__UserSet set = KV__USER_SET__INIT;

    set.name = request->name;
    set.if_present = true;
    set_password(&set, request->password);
    if (has_name(call, set.name)) {
        submit_set(call, &set);
    }
}

void kv_etcd_user_change_password_reply(struct kv_net_call *call,
                                        uint64_t tag,
                                        const Kv__Reply *reply)
{
    (void)tag;
    finish(call, reply);
}

void kv_etcd_user_delete_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__UserDelete deletion = KV__USER_DELETE__INIT;

    deletion.name = ((const Etcd__AuthUserDeleteRequest *)message)->name;
    command.command_case = KV__REQUEST__COMMAND_USER_DELETE;
    command.user_delete = &deletion;
    if (has_name(call, deletion.name)) {
        kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
    }
}

void kv_etcd_user_delete_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    finish(call, reply);
}

/* --- UserGet, UserList --- */

static void read_user(struct kv_net_call *call, const char *user, const char *role)
{
    struct subject *subject = KV_CALL_STATE(call, struct subject);

    subject->user = kv_etcd_auth_keep(call, user);
    subject->role = kv_etcd_auth_keep(call, role);
    if (subject->user && subject->role && has_name(call, user)) {
        kv_etcd_auth_ask_users(call, user, "");
    }
}

void kv_etcd_user_get_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    read_user(call, ((const Etcd__AuthUserGetRequest *)message)->name, "");
}

/* Each user may read the own roles. */
void kv_etcd_user_get_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__AuthUserGetResponse response = ETCD__AUTH_USER_GET_RESPONSE__INIT;
    struct kv_etcd_names roles = {0};
    const Kv__User *user;

    if (tag == KV_ETCD_AUTH_READ && reply->code == KV__CODE__PERMISSION) {
        kv_etcd_auth_ask_self(call);
        return;
    }
    if (failed(call, reply)) {
        return;
    }
    user = tag == KV_ETCD_AUTH_READ ? reply->user_list->users[0] : reply->who_am_i->user;
    if (!user || strcmp(user->name, KV_CALL_STATE(call, struct subject)->user) != 0) {
        kv_etcd_fail(call, KV_ETCD_PERMISSION_DENIED);
        return;
    }
    if (!kv_etcd_names_reserve(call, &roles, user->n_roles)) {
        return;
    }
    for (size_t i = 0; i < user->n_roles; i++) {
        roles.names[roles.count++] = user->roles[i];
    }
    kv_etcd_names_sort(&roles);
    response.header = &header;
    response.n_roles = roles.count;
    response.roles = roles.names;
    kv_call_answer(call, &response.base);
}

void kv_etcd_user_list_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    kv_etcd_auth_ask_users(call, "", "");
}

void kv_etcd_user_list_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct kv_etcd_names *users = KV_CALL_STATE(call, struct kv_etcd_names);
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__AuthUserListResponse response = ETCD__AUTH_USER_LIST_RESPONSE__INIT;

    (void)tag;
    if (failed(call, reply) || !kv_etcd_names_reserve(call, users, reply->user_list->n_users)) {
        return;
    }
    for (size_t i = 0; i < reply->user_list->n_users; i++) {
        if (!kv_etcd_names_add(call, users, reply->user_list->users[i]->name)) {
            return;
        }
    }
    if (reply->user_list->more) {
        kv_etcd_auth_ask_users(call, "", users->names[users->count - 1]);
        return;
    }
    response.header = &header;
    response.n_users = users->count;
    response.users = users->names;
    kv_call_answer(call, &response.base);
}

/* --- UserGrantRole, UserRevokeRole: a read of the user tells the errors apart --- */

static void change_role(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply, bool grants)
{
    struct subject *subject = KV_CALL_STATE(call, struct subject);
    const enum kv_etcd_error no_role = grants ? KV_ETCD_ROLE_NOT_FOUND : KV_ETCD_ROLE_NOT_GRANTED;
    Kv__UserSet set = KV__USER_SET__INIT;

    if (tag == KV_ETCD_AUTH_WRITE) {
        if (reply->code == KV__CODE__NOT_FOUND) {
            kv_etcd_fail(call, no_role);
        }
        finish(call, reply);
        return;
    }
    if (failed(call, reply)) {
        return;
    }
    if (subject->role[0] == '\0' ||
        (!grants && !kv_etcd_auth_has_role(reply->user_list->users[0], subject->role))) {
        kv_etcd_fail(call, no_role);
        return;
    }
    set.name = subject->user;
    set.if_present = true;
    set.add_roles = set.remove_roles = &subject->role;
    set.n_add_roles = grants;
    set.n_remove_roles = !grants;
    submit_set(call, &set);
}

void kv_etcd_user_grant_role_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AuthUserGrantRoleRequest *request = (const Etcd__AuthUserGrantRoleRequest *)message;

    read_user(call, request->user, request->role);
}

void kv_etcd_user_grant_role_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    change_role(call, tag, reply, true);
}

void kv_etcd_user_revoke_role_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AuthUserRevokeRoleRequest *request =
        (const Etcd__AuthUserRevokeRoleRequest *)message;

    read_user(call, request->name, request->role);
}

void kv_etcd_user_revoke_role_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    change_role(call, tag, reply, false);
}
