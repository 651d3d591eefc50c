/* The service Auth, on kvd's users and roles: the mode, the login, and the table of methods. */
#include "server/api/etcd/services/auth.h"

#include <stdlib.h>
#include <string.h>

/* --- for all files of the service --- */

void kv_etcd_auth_done(struct kv_net_call *call, const Kv__Reply *reply)
{
    const ProtobufCMessageDescriptor *descriptor = call->method->response;
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    uint8_t *response = kv_call_alloc(call, 1, descriptor->sizeof_message);
    const void *pointer = &header;

    if (response) {
        protobuf_c_message_init(descriptor, response);
        memcpy(response + descriptor->fields[0].offset, &pointer, sizeof pointer);
        kv_call_answer(call, (const ProtobufCMessage *)(void *)response);
    }
}

void kv_etcd_auth_ask_self(struct kv_net_call *call)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__WhoAmI who_am_i = KV__WHO_AM_I__INIT;

    command.command_case = KV__REQUEST__COMMAND_WHO_AM_I;
    command.who_am_i = &who_am_i;
    kv_call_submit(call, KV_ETCD_AUTH_SELF, &command);
}

void kv_etcd_auth_ask_users(struct kv_net_call *call, const char *name, const char *cursor)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__UserList list = KV__USER_LIST__INIT;

    list.name = (char *)(uintptr_t)name;
    list.cursor = (char *)(uintptr_t)cursor;
    command.command_case = KV__REQUEST__COMMAND_USER_LIST;
    command.user_list = &list;
    kv_call_submit(call, KV_ETCD_AUTH_READ, &command);
}

char *kv_etcd_auth_keep(struct kv_net_call *call, const char *text)
{
    return kv_call_keep(call, text, strlen(text) + 1);
}

bool kv_etcd_auth_has_role(const Kv__User *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

bool kv_etcd_names_reserve(struct kv_net_call *call, struct kv_etcd_names *names, size_t more)
{
    char **larger = kv_call_keep(call, NULL, (names->count + more) * sizeof *larger);

    if (larger && names->count > 0) {
        memcpy(larger, names->names, names->count * sizeof *larger);
    }
    names->names = larger;
    return larger != NULL;
}

bool kv_etcd_names_add(struct kv_net_call *call, struct kv_etcd_names *names, const char *name)
{
    names->names[names->count] = kv_etcd_auth_keep(call, name);
    return names->names[names->count++] != NULL;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void kv_etcd_names_sort(struct kv_etcd_names *names)
{
    if (names->count > 1) {
        qsort(names->names, names->count, sizeof *names->names, compare_names);
    }
}

/* --- AuthEnable, AuthDisable, AuthStatus --- */

static void set_mode(struct kv_net_call *call, Kv__AuthMode mode)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__AuthSet set = KV__AUTH_SET__INIT;

    set.mode = mode;
    set.without_login = mode == KV__AUTH_MODE__AUTH_ON;
    command.command_case = KV__REQUEST__COMMAND_AUTH_SET;
    command.auth_set = &set;
    kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
}

static void ask_self_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    kv_etcd_auth_ask_self(call);
}

/* Reads the mode, then the user root, and then writes. A second AuthSet would end all tokens, so
 * nothing is written while users are on. */
static void enable_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    bool *is_on = KV_CALL_STATE(call, bool);

    if (reply->code == KV__CODE__NOT_FOUND && !*is_on) {
        kv_etcd_fail(call, KV_ETCD_NO_ROOT_USER);
        return;
    }
    /* The read shows that the caller is root, also if no user has that name. */
    if ((tag != KV_ETCD_AUTH_READ || reply->code != KV__CODE__NOT_FOUND) &&
        kv_etcd_failed(call, reply)) {
        return;
    }
    if (tag == KV_ETCD_AUTH_SELF) {
        *is_on = reply->who_am_i->mode == KV__AUTH_MODE__AUTH_ON;
        kv_etcd_auth_ask_users(call, KV_ETCD_ROOT, "");
    } else if (tag == KV_ETCD_AUTH_WRITE || *is_on) {
        kv_etcd_auth_done(call, reply);
    } else if (kv_etcd_auth_has_role(reply->user_list->users[0], KV_ETCD_ROOT)) {
        set_mode(call, KV__AUTH_MODE__AUTH_ON);
    } else {
        kv_etcd_fail(call, KV_ETCD_NO_ROOT_ROLE);
    }
}

static void disable_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    set_mode(call, KV__AUTH_MODE__AUTH_OFF);
}

static void disable_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        kv_etcd_auth_done(call, reply);
    }
}

static void status_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__AuthStatusResponse response = ETCD__AUTH_STATUS_RESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        response.enabled = reply->who_am_i->mode == KV__AUTH_MODE__AUTH_ON;
        kv_call_answer(call, &response.base);
    }
}

/* --- Authenticate --- */

/* In the call's kept memory. */
struct credentials {
    char *name;
    char *password;
};

static void log_in(struct kv_net_call *call, const char *name, const char *password)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Login login = KV__LOGIN__INIT;

    if (name[0] == '\0' || password[0] == '\0') {
        kv_etcd_fail(call, KV_ETCD_AUTH_FAILED);
        return;
    }
    login.user = (char *)(uintptr_t)name;
    login.password = (ProtobufCBinaryData){strlen(password), (uint8_t *)(uintptr_t)password};
    command.command_case = KV__REQUEST__COMMAND_LOGIN;
    command.login = &login;
    kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
}

/* After "not enabled" a client goes on without a token. This node may not know yet that users are
 * on, so only a linearizable read gives that answer. */
static void authenticate_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AuthenticateRequest *request = (const Etcd__AuthenticateRequest *)message;
    struct credentials *credentials = KV_CALL_STATE(call, struct credentials);

    if (call->context->auth_mode != KV__AUTH_MODE__AUTH_OFF) {
        log_in(call, request->name, request->password);
        return;
    }
    credentials->name = kv_etcd_auth_keep(call, request->name);
    credentials->password = kv_etcd_auth_keep(call, request->password);
    if (credentials->name && credentials->password) {
        kv_etcd_auth_ask_self(call);
    }
}

static void answer_login(struct kv_net_call *call, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, call->context->revision);
    Etcd__AuthenticateResponse response = ETCD__AUTHENTICATE_RESPONSE__INIT;
    const ProtobufCBinaryData token = reply->login->token;

    if (token.len == 0) {
        kv_etcd_fail(call, KV_ETCD_AUTH_NOT_ENABLED);
        return;
    }
    response.header = &header;
    response.token = kv_call_alloc(call, token.len + 1, 1);
    if (response.token) {
        memcpy(response.token, token.data, token.len);
        response.token[token.len] = '\0';
        kv_call_answer(call, &response.base);
    }
}

static void authenticate_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const struct credentials *credentials = KV_CALL_STATE(call, struct credentials);
    const bool is_refused =
        reply->code == KV__CODE__UNAUTHENTICATED || reply->code == KV__CODE__PERMISSION;

    if (tag == KV_ETCD_AUTH_WRITE) {
        if (reply->code == KV__CODE__UNAUTHENTICATED || reply->code == KV__CODE__INVALID) {
            kv_etcd_fail(call, KV_ETCD_AUTH_FAILED);
        } else if (!kv_etcd_failed(call, reply)) {
            answer_login(call, reply);
        }
    } else if (reply->code == KV__CODE__UNSUPPORTED ||
               (reply->code == KV__CODE__OK && reply->who_am_i->mode == KV__AUTH_MODE__AUTH_OFF)) {
        kv_etcd_fail(call, KV_ETCD_AUTH_NOT_ENABLED);
    } else if (is_refused || !kv_etcd_failed(call, reply)) {
        log_in(call, credentials->name, credentials->password);
    }
}

static void authenticate_deinit(struct kv_net_call *call)
{
    /* Volatile, so that the compiler keeps stores to memory that is freed next. */
    for (volatile char *p = KV_CALL_STATE(call, struct credentials)->password; p && *p; p++) {
        *p = '\0';
    }
}

/* --- the table --- */

#define MESSAGES(stem) \
    .request = &etcd__##stem##_request__descriptor, .response = &etcd__##stem##_response__descriptor
#define METHOD(Name, stem, gateway_path)                          \
    .name = #Name, .path = (gateway_path), MESSAGES(auth_##stem), \
    .message = kv_etcd_##stem##_message, .reply = kv_etcd_##stem##_reply

static const struct kv_call_method methods[] = {
    {.name = "AuthEnable",
     .path = "auth/enable",
     MESSAGES(auth_enable),
     .message = ask_self_message,
     .reply = enable_reply},
    {.name = "AuthDisable",
     .path = "auth/disable",
     MESSAGES(auth_disable),
     .message = disable_message,
     .reply = disable_reply},
    {.name = "AuthStatus",
     .path = "auth/status",
     MESSAGES(auth_status),
     .message = ask_self_message,
     .reply = status_reply},
    {.name = "Authenticate",
     .path = "auth/authenticate",
     MESSAGES(authenticate),
     .is_open = true,
     .has_secret = true,
     .message = authenticate_message,
     .reply = authenticate_reply,
     .deinit = authenticate_deinit},
    {METHOD(UserAdd, user_add, "auth/user/add"), .has_secret = true},
    {METHOD(UserGet, user_get, "auth/user/get")},
    {METHOD(UserList, user_list, "auth/user/list")},
    {METHOD(UserDelete, user_delete, "auth/user/delete")},
    {METHOD(UserChangePassword, user_change_password, "auth/user/changepw"), .has_secret = true},
    {METHOD(UserGrantRole, user_grant_role, "auth/user/grant")},
    {METHOD(UserRevokeRole, user_revoke_role, "auth/user/revoke")},
    {METHOD(RoleAdd, role_add, "auth/role/add")},
    {METHOD(RoleGet, role_get, "auth/role/get")},
    {METHOD(RoleList, role_list, "auth/role/list")},
    {METHOD(RoleDelete, role_delete, "auth/role/delete")},
    {METHOD(RoleGrantPermission, role_grant_permission, "auth/role/grant")},
    {METHOD(RoleRevokePermission, role_revoke_permission, "auth/role/revoke")},
};

const struct kv_etcd_service kv_etcd_service_auth = KV_ETCD_SERVICE("etcdserverpb.Auth", methods);
