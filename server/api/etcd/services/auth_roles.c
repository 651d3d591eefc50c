/* The roles of the service Auth. A permission is a grant of keys; grants of topics are not shown.
 *
 * The role root is built in. Programs create it and grant it rights, as etcd wants, so these calls
 * succeed and change no right. Their read of the roles checks that the caller may change roles.
 * Clients see that role after they have added it, and while a user has it. */
#include "proto/bytes.h"
#include "proto/etcd/permission.h"
#include "server/api/etcd/services/auth.h"

#include <stdlib.h>
#include <string.h>

/* Of a change whose grant another client has changed between its read and its write. */
enum { TRIES_MAX = 4 };

/* Its texts and keys are in the call's kept memory. */
struct subject {
    char *role;
    Etcd__Permission permission;
    unsigned tries;
};

static uint8_t zero_byte[1];
static const ProtobufCBinaryData zero = {1, zero_byte};

static struct subject *subject_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct subject);
}

static bool is_root(const char *role)
{
    return strcmp(role, KV_ETCD_ROOT) == 0;
}

static bool failed(struct kv_net_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_ROLE_NOT_FOUND);
    } else if (reply->code == KV__CODE__EXISTS) {
        kv_etcd_fail(call, KV_ETCD_ROLE_EXISTS);
    } else if (reply->code == KV__CODE__TOO_LARGE) {
        kv_call_end(call, KV_GRPC_INVALID_ARGUMENT, reply->message);
    }
    return kv_etcd_failed(call, reply);
}

static void
ask_roles(struct kv_net_call *call, const char *name, const char *cursor, uint64_t limit)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__RoleList list = KV__ROLE_LIST__INIT;

    list.name = (char *)(uintptr_t)name;
    list.cursor = (char *)(uintptr_t)cursor;
    list.limit = limit;
    command.command_case = KV__REQUEST__COMMAND_ROLE_LIST;
    command.role_list = &list;
    kv_call_submit(call, KV_ETCD_AUTH_READ, &command);
}

/* For root, the reply has another role or none. */
static void read_role(struct kv_net_call *call, const char *role)
{
    if (role[0] == '\0') {
        kv_etcd_fail(call, KV_ETCD_ROLE_NOT_FOUND);
        return;
    }
    subject_of(call)->role = kv_etcd_auth_keep(call, role);
    if (subject_of(call)->role) {
        ask_roles(call, is_root(role) ? "" : role, "", 1);
    }
}

static void submit_set(struct kv_net_call *call, Kv__RoleSet *set)
{
    Kv__Request command = KV__REQUEST__INIT;

    command.command_case = KV__REQUEST__COMMAND_ROLE_SET;
    command.role_set = set;
    kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
}

/* --- permissions and grants --- */

static int compare_keys(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

/* Finds the first key after all keys with the prefix; a zero byte if there is none. False has ended
 * the call. */
static bool
find_prefix_end(struct kv_net_call *call, ProtobufCBinaryData prefix, ProtobufCBinaryData *ret_end)
{
    while (prefix.len > 0 && prefix.data[prefix.len - 1] == UINT8_MAX) {
        prefix.len--;
    }
    *ret_end = zero;
    if (prefix.len > 0) {
        *ret_end = (ProtobufCBinaryData){prefix.len, kv_call_alloc(call, prefix.len, 1)};
        if (!ret_end->data) {
            return false;
        }
        memcpy(ret_end->data, prefix.data, prefix.len);
        ret_end->data[prefix.len - 1]++;
    }
    return true;
}

/* Borrows from the grant. False has ended the call. */
static bool
permission_of(struct kv_net_call *call, const Kv__Grant *grant, Etcd__Permission *ret_permission)
{
    const Kv__KeyRange *range = grant->range;

    etcd__permission__init(ret_permission);
    ret_permission->permtype = !grant->write ? ETCD__PERMISSION__TYPE__READ
                               : grant->read ? ETCD__PERMISSION__TYPE__READWRITE
                                             : ETCD__PERMISSION__TYPE__WRITE;
    ret_permission->key = range->start.len > 0 ? range->start : zero;
    ret_permission->range_end = range->special == KV__KEY_RANGE__SPECIAL__NONE ? range->end : zero;
    return range->special != KV__KEY_RANGE__SPECIAL__PREFIX ||
           find_prefix_end(call, range->start, &ret_permission->range_end);
}

static struct kv_etcd_permission plain(const Etcd__Permission *permission)
{
    return (struct kv_etcd_permission){(unsigned)permission->permtype,
                                       kv_slice_of_proto(permission->key),
                                       kv_slice_of_proto(permission->range_end)};
}

/* --- RoleAdd, RoleDelete --- */

/* False: the cluster is too old to remember it. */
static bool note_root_added(struct kv_net_call *call, bool is_added)
{
    char root[] = KV_ETCD_ROOT;
    Kv__RoleSet set = KV__ROLE_SET__INIT;

    if (call->context->machine_version < 11) {
        return false;
    }
    set.name = root;
    set.set_root_added_case = KV__ROLE_SET__SET_ROOT_ADDED_ROOT_ADDED;
    set.root_added = is_added;
    submit_set(call, &set);
    return true;
}

void kv_etcd_role_add_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__RoleSet set = KV__ROLE_SET__INIT;

    set.name = ((const Etcd__AuthRoleAddRequest *)message)->name;
    set.if_absent = true;
    if (set.name[0] == '\0') {
        kv_etcd_fail(call, KV_ETCD_ROLE_EMPTY);
    } else if (!is_root(set.name)) {
        submit_set(call, &set);
    } else if (!note_root_added(call, true)) {
        read_role(call, set.name);
    }
}

void kv_etcd_role_add_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    if (!failed(call, reply)) {
        kv_etcd_auth_done(call, reply);
    }
}

void kv_etcd_role_delete_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__RoleDelete deletion = KV__ROLE_DELETE__INIT;

    deletion.name = ((const Etcd__AuthRoleDeleteRequest *)message)->role;
    command.command_case = KV__REQUEST__COMMAND_ROLE_DELETE;
    command.role_delete = &deletion;
    if (is_root(deletion.name) && call->context->auth_mode == KV__AUTH_MODE__AUTH_OFF) {
        kv_etcd_auth_ask_users(call, "", "");
    } else if (deletion.name[0] == '\0' || is_root(deletion.name)) {
        read_role(call, deletion.name);
    } else {
        kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
    }
}

/* Takes the role root from a page of users, and asks for the next page. */
static void revoke_root(struct kv_net_call *call, const Kv__Reply *reply)
{
    char root[] = KV_ETCD_ROOT;
    char *roles[] = {root};
    Kv__Request command = KV__REQUEST__INIT;
    Kv__UserSet set = KV__USER_SET__INIT;

    command.command_case = KV__REQUEST__COMMAND_USER_SET;
    command.user_set = &set;
    set.if_present = true;
    set.remove_roles = roles;
    set.n_remove_roles = 1;
    for (size_t i = 0; i < reply->user_list->n_users; i++) {
        set.name = reply->user_list->users[i]->name;
        if (kv_etcd_auth_has_role(reply->user_list->users[i], root)) {
            kv_call_submit(call, KV_ETCD_AUTH_WRITE, &command);
        }
    }
    if (reply->user_list->more) {
        kv_etcd_auth_ask_users(call, "", set.name);
    } else {
        (void)note_root_added(call, false);
    }
}

void kv_etcd_role_delete_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    if (failed(call, reply)) {
        return;
    }
    if (reply->result_case == KV__REPLY__RESULT_USER_LIST) {
        revoke_root(call, reply);
    } else if (tag == KV_ETCD_AUTH_READ) {
        kv_etcd_fail(call, KV_ETCD_INVALID_AUTH_MANAGEMENT);
    }
    if (call->commands == 0) {
        kv_etcd_auth_done(call, reply);
    }
}

/* --- RoleGet, RoleList --- */

void kv_etcd_role_get_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    read_role(call, ((const Etcd__AuthRoleGetRequest *)message)->role);
}

static int compare_permissions(const void *a, const void *b)
{
    const Etcd__Permission *first = a;
    const Etcd__Permission *second = b;
    const int order = compare_keys(first->key, second->key);

    return order != 0 ? order : compare_keys(first->range_end, second->range_end);
}

/* role: NULL for root. */
static void answer_role(struct kv_net_call *call, const Kv__Role *role, int64_t revision)
{
    const size_t most = role ? role->n_grants : 1;
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__AuthRoleGetResponse response = ETCD__AUTH_ROLE_GET_RESPONSE__INIT;
    Etcd__Permission *permissions = kv_call_alloc(call, most, sizeof *permissions);

    response.header = &header;
    response.perm = kv_call_alloc(call, most, sizeof(void *));
    if (!permissions || !response.perm) {
        return;
    }
    if (!role) {
        etcd__permission__init(permissions);
        permissions->permtype = ETCD__PERMISSION__TYPE__READWRITE;
        permissions->range_end = zero;
        response.n_perm = 1;
    }
    for (size_t i = 0; role && i < most; i++) {
        if (!role->grants[i]->topics &&
            !permission_of(call, role->grants[i], &permissions[response.n_perm++])) {
            return;
        }
    }
    qsort(permissions, response.n_perm, sizeof *permissions, compare_permissions);
    for (size_t i = 0; i < response.n_perm; i++) {
        response.perm[i] = &permissions[i];
    }
    kv_call_answer(call, &response.base);
}

/* Each user may read the own roles. */
void kv_etcd_role_get_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const char *name = subject_of(call)->role;

    if (tag == KV_ETCD_AUTH_READ && reply->code == KV__CODE__PERMISSION) {
        kv_etcd_auth_ask_self(call);
        return;
    }
    if (failed(call, reply)) {
        return;
    }
    if (tag == KV_ETCD_AUTH_READ) {
        answer_role(call, is_root(name) ? NULL : reply->role_list->roles[0], reply->revision);
        return;
    }
    for (size_t i = 0; i < reply->who_am_i->n_roles; i++) {
        if (strcmp(reply->who_am_i->roles[i]->name, name) == 0) {
            answer_role(call, reply->who_am_i->roles[i], reply->revision);
            return;
        }
    }
    kv_etcd_fail(call, KV_ETCD_PERMISSION_DENIED);
}

void kv_etcd_role_list_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    ask_roles(call, "", "", 0);
}

static void answer_list(struct kv_net_call *call, bool has_root, int64_t revision)
{
    struct kv_etcd_names *roles = KV_CALL_STATE(call, struct kv_etcd_names);
    Etcd__ResponseHeader header = kv_etcd_header(call, revision);
    Etcd__AuthRoleListResponse response = ETCD__AUTH_ROLE_LIST_RESPONSE__INIT;

    if (!has_root || kv_etcd_names_add(call, roles, KV_ETCD_ROOT)) {
        kv_etcd_names_sort(roles);
        response.header = &header;
        response.n_roles = roles->count;
        response.roles = roles->names;
        kv_call_answer(call, &response.base);
    }
}

/* Looks for the role root in a page of users. Answers when it is found, or after the last page. */
static void look_for_root(struct kv_net_call *call, const Kv__Reply *reply)
{
    Kv__User *const *users = reply->user_list->users;
    bool has_root = false;

    for (size_t i = 0; i < reply->user_list->n_users && !has_root; i++) {
        has_root = kv_etcd_auth_has_role(users[i], KV_ETCD_ROOT);
    }
    if (!has_root && reply->user_list->more) {
        kv_etcd_auth_ask_users(call, "", users[reply->user_list->n_users - 1]->name);
    } else {
        answer_list(call, has_root, reply->revision);
    }
}

void kv_etcd_role_list_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct kv_etcd_names *roles = KV_CALL_STATE(call, struct kv_etcd_names);

    (void)tag;
    if (reply->result_case == KV__REPLY__RESULT_USER_LIST) {
        look_for_root(call, reply);
        return;
    }
    if (failed(call, reply) || !kv_etcd_names_reserve(call, roles, reply->role_list->n_roles + 1)) {
        return;
    }
    for (size_t i = 0; i < reply->role_list->n_roles; i++) {
        if (!kv_etcd_names_add(call, roles, reply->role_list->roles[i]->name)) {
            return;
        }
    }
    if (reply->role_list->more) {
        ask_roles(call, "", roles->names[roles->count - 1], 0);
    } else if (reply->role_list->root_added) {
        answer_list(call, true, reply->revision);
    } else {
        kv_etcd_auth_ask_users(call, "", "");
    }
}

/* --- RoleGrantPermission, RoleRevokePermission ---
 * A permission replaces that of the same range, where a grant would add to it. So both calls read
 * the role, and revoke the grants of the range in one command with the new grant. */

/* No key is empty, so a range from "" begins at the zero byte. */
static void begin_change(struct kv_net_call *call,
                         const char *role,
                         ProtobufCBinaryData key,
                         ProtobufCBinaryData range_end)
{
    Etcd__Permission *permission = &subject_of(call)->permission;

    key = key.len == 0 && range_end.len > 0 ? zero : key;
    permission->key = (ProtobufCBinaryData){key.len, kv_call_keep(call, key.data, key.len)};
    permission->range_end =
        (ProtobufCBinaryData){range_end.len, kv_call_keep(call, range_end.data, range_end.len)};
    if (permission->key.data && permission->range_end.data) {
        read_role(call, role);
    }
}

/* False has ended the call. */
static bool revoke_range(struct kv_net_call *call, const Kv__Role *role, Kv__GrantChange *change)
{
    change->revoke = kv_call_alloc(call, role->n_grants, sizeof(void *));
    for (size_t i = 0; change->revoke && i < role->n_grants; i++) {
        Etcd__Permission permission;
        Kv__Grant *revoked;

        if (!permission_of(call, role->grants[i], &permission)) {
            return false;
        }
        if (role->grants[i]->topics ||
            compare_permissions(&permission, &subject_of(call)->permission) != 0) {
            continue;
        }
        revoked = kv_call_alloc(call, 1, sizeof *revoked);
        if (!revoked) {
            return false;
        }
        kv__grant__init(revoked);
        revoked->range = role->grants[i]->range;
        change->revoke[change->n_revoke++] = revoked;
    }
    return change->revoke != NULL;
}

static void submit_change(struct kv_net_call *call, const Kv__Role *role, bool grants)
{
    const Etcd__Permission *permission = &subject_of(call)->permission;
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    Kv__GrantChange change = KV__GRANT_CHANGE__INIT;
    Kv__KeyRange range;
    Kv__Grant grant = kv_etcd_permission_grant(plain(permission), &range);
    Kv__Grant *granted[] = {&grant};

    if (!revoke_range(call, role, &change)) {
        return;
    }
    if (!grants && change.n_revoke == 0) {
        kv_etcd_fail(call, KV_ETCD_PERMISSION_NOT_GRANTED);
        return;
    }
    change.grant = granted;
    change.n_grant = grants;
    set.name = role->name;
    set.if_present = true;
    set.grants = &change;
    submit_set(call, &set);
}

static void
continue_change(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply, bool grants)
{
    struct subject *subject = subject_of(call);

    if (tag == KV_ETCD_AUTH_WRITE && reply->code == KV__CODE__NOT_FOUND) {
        if (++subject->tries < TRIES_MAX) {
            ask_roles(call, subject->role, "", 1);
        } else {
            kv_etcd_fail(call, KV_ETCD_TOO_MANY_REQUESTS);
        }
    } else if (failed(call, reply)) {
        return;
    } else if (tag == KV_ETCD_AUTH_READ && !is_root(subject->role)) {
        submit_change(call, reply->role_list->roles[0], grants);
    } else if (tag == KV_ETCD_AUTH_READ && !grants) {
        kv_etcd_fail(call, KV_ETCD_INVALID_AUTH_MANAGEMENT);
    } else {
        kv_etcd_auth_done(call, reply);
    }
}

void kv_etcd_role_grant_permission_message(struct kv_net_call *call,
                                           const ProtobufCMessage *message)
{
    const Etcd__AuthRoleGrantPermissionRequest *request =
        (const Etcd__AuthRoleGrantPermissionRequest *)message;

    if (!request->perm) {
        kv_etcd_fail(call, KV_ETCD_PERMISSION_NOT_GIVEN);
    } else if (!kv_etcd_permission_is_valid(plain(request->perm))) {
        kv_etcd_fail(call, KV_ETCD_INVALID_AUTH_MANAGEMENT);
    } else {
        subject_of(call)->permission.permtype = request->perm->permtype;
        begin_change(call, request->name, request->perm->key, request->perm->range_end);
    }
}

void kv_etcd_role_grant_permission_reply(struct kv_net_call *call,
                                         uint64_t tag,
                                         const Kv__Reply *reply)
{
    continue_change(call, tag, reply, true);
}

void kv_etcd_role_revoke_permission_message(struct kv_net_call *call,
                                            const ProtobufCMessage *message)
{
    const Etcd__AuthRoleRevokePermissionRequest *request =
        (const Etcd__AuthRoleRevokePermissionRequest *)message;

    begin_change(call, request->role, request->key, request->range_end);
}

void kv_etcd_role_revoke_permission_reply(struct kv_net_call *call,
                                          uint64_t tag,
                                          const Kv__Reply *reply)
{
    continue_change(call, tag, reply, false);
}
