/* The roles and users of etcd become the requests that its service Auth would submit. */
#include "server/machine/access/users.h"
#include "proto/etcd/permission.h"
#include "server/offline/etcd/message.h"
#include "server/offline/etcd/state.h"
#include "tls/crypto.h"

#include <inttypes.h>

/* The fields of authpb.Role, Permission and User. */
enum { NAME = 1, ROLE_PERMISSION = 2, USER_ROLE = 3 };
enum { PERMISSION_TYPE = 1, PERMISSION_KEY, PERMISSION_END };

/* A role or a user. */
struct subject {
    struct kv_etcd_state *state;
    char name[KV_USER_NAME_BYTES_MAX + 1];
    char quoted[KV_QUOTED_NAME_BYTES];
};

/* KV_INVALID: the bytes are no C string of a name's size. The machine checks the rest. */
static int
copy_name(struct kv_slice bytes, char ret_name[KV_USER_NAME_BYTES_MAX + 1], struct kv_error *error)
{
    if (bytes.size == 0 || bytes.size > KV_USER_NAME_BYTES_MAX ||
        memchr(bytes.data, '\0', bytes.size)) {
        return kv_error_set(
            error, KV_INVALID, "a name has 1 to %u ASCII characters", KV_USER_NAME_BYTES_MAX);
    }
    memcpy(ret_name, bytes.data, bytes.size);
    ret_name[bytes.size] = '\0';
    return 0;
}

static int check_item(const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_message message;

    if (!kv_etcd_message_read(item->value, &message) ||
        !kv_slice_equal(message.fields[NAME].bytes, item->key)) {
        return kv_error_set(
            ret_error, KV_CORRUPT, "a user or role at byte %" PRIu64 " is damaged", item->offset);
    }
    return 0;
}

/* ---------------------------------------------------------------- roles */

static int set_role(struct subject *role, Kv__RoleSet *set, struct kv_error *ret_error)
{
    Kv__Request request = KV__REQUEST__INIT;

    set->name = role->name;
    request.command_case = KV__REQUEST__COMMAND_ROLE_SET;
    request.role_set = set;
    return kv_etcd_state_run(role->state, &request, ret_error);
}

static void add_permission(struct subject *role, const struct kv_wire_field *fields)
{
    const struct kv_etcd_permission permission = {
        fields[PERMISSION_TYPE].value, fields[PERMISSION_KEY].bytes, fields[PERMISSION_END].bytes};
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    Kv__GrantChange change = KV__GRANT_CHANGE__INIT;
    Kv__KeyRange range;
    Kv__Grant grant = kv_etcd_permission_grant(permission, &range);
    Kv__Grant *grants[] = {&grant};
    char key[KV_QUOTED_NAME_BYTES];
    struct kv_error error = {.message = "it covers no key"};

    change.grant = grants;
    change.n_grant = 1;
    set.grants = &change;
    if (!kv_etcd_permission_is_valid(permission) || set_role(role, &set, &error) != 0) {
        kv_quote_name(permission.key, key, sizeof key);
        kv_etcd_state_warn(role->state,
                           "role %s lacks its permission for %s: %s",
                           role->quoted,
                           key,
                           error.message);
    }
}

static int visit_role(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    const bool is_root = kv_slice_equal(item->key, kv_slice_str(KV_ROLE_ROOT));
    struct subject role = {.state = arg};
    struct kv_slice rest = item->value;
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    struct kv_etcd_message permission;
    struct kv_wire_field field;
    struct kv_error error;

    if (check_item(item, ret_error) != 0) {
        return KV_CORRUPT;
    }
    role.state->n_roles++;
    kv_quote_name(item->key, role.quoted, sizeof role.quoted);
    if (is_root) {
        set.set_root_added_case = KV__ROLE_SET__SET_ROOT_ADDED_ROOT_ADDED;
        set.root_added = true;
    }
    if (copy_name(item->key, role.name, &error) != 0 || set_role(&role, &set, &error) != 0) {
        kv_etcd_state_warn(role.state, "role %s is skipped: %s", role.quoted, error.message);
        return 0;
    }
    while (!is_root && kv_wire_next(&rest, &field)) {
        if (field.number != ROLE_PERMISSION) {
            continue;
        }
        if (!kv_etcd_message_read(field.bytes, &permission)) {
            return kv_error_set(ret_error, KV_CORRUPT, "role %s is damaged", role.quoted);
        }
        add_permission(&role, permission.fields);
    }
    return 0;
}

/* ---------------------------------------------------------------- users */

static int set_user(struct subject *user, Kv__UserSet *set, struct kv_error *ret_error)
{
    Kv__Request request = KV__REQUEST__INIT;

    set->name = user->name;
    request.command_case = KV__REQUEST__COMMAND_USER_SET;
    request.user_set = set;
    return kv_etcd_state_run(user->state, &request, ret_error);
}

static void add_role(struct subject *user, struct kv_slice role)
{
    char name[KV_USER_NAME_BYTES_MAX + 1], quoted[KV_QUOTED_NAME_BYTES];
    char *names[] = {name};
    Kv__UserSet set = KV__USER_SET__INIT;
    struct kv_error error;

    set.add_roles = names;
    set.n_add_roles = 1;
    if (copy_name(role, name, &error) != 0 || set_user(user, &set, &error) != 0) {
        kv_quote_name(role, quoted, sizeof quoted);
        kv_etcd_state_warn(
            user->state, "user %s lacks its role %s: %s", user->quoted, quoted, error.message);
    }
}

static int visit_user(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct subject user = {.state = arg};
    struct kv_slice rest = item->value;
    Kv__UserSet set = KV__USER_SET__INIT;
    struct kv_wire_field field;
    struct kv_error error = {.message = "every client without a login would be that user"};

    if (check_item(item, ret_error) != 0) {
        return KV_CORRUPT;
    }
    user.state->n_users++;
    kv_quote_name(item->key, user.quoted, sizeof user.quoted);
    /* In etcd a client certificate with its name logs each user in. */
    set.set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
    set.by_certificate = true;
    if (kv_slice_equal(item->key, kv_slice_str(KV_USER_DEFAULT)) ||
        copy_name(item->key, user.name, &error) != 0 || set_user(&user, &set, &error) != 0) {
        kv_etcd_state_warn(user.state, "user %s is skipped: %s", user.quoted, error.message);
        return 0;
    }
    /* The role root comes first, because a user's roles are limited. */
    for (unsigned pass = 0; pass < 2; pass++, rest = item->value) {
        while (kv_wire_next(&rest, &field)) {
            if (field.number == USER_ROLE &&
                kv_slice_equal(field.bytes, kv_slice_str(KV_ROLE_ROOT)) == (pass == 0)) {
                add_role(&user, field.bytes);
            }
        }
    }
    return 0;
}

static int switch_on(struct kv_etcd_state *state, struct kv_error *ret_error)
{
    uint8_t secret[KV_TOKEN_SECRET_BYTES];
    Kv__AuthSet set = KV__AUTH_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    int status;

    if (kv_crypto_random(secret, sizeof secret) != 0) {
        return kv_error_set(ret_error, KV_INTERNAL, "no random numbers");
    }
    set.mode = KV__AUTH_MODE__AUTH_ON;
    set.token_secret = kv_proto_of(secret, sizeof secret);
    request.command_case = KV__REQUEST__COMMAND_AUTH_SET;
    request.auth_set = &set;
    status = kv_etcd_state_run(state, &request, ret_error);
    kv_crypto_cleanse(secret, sizeof secret);
    if (status == KV_CONDITION_FAILED) {
        return kv_error_set(
            ret_error, KV_CORRUPT, "it has authentication, but kvd got no user with the role root");
    }
    return status;
}

int kv_etcd_state_add_users(struct kv_etcd_state *state, struct kv_error *ret_error)
{
    int status = kv_bolt_walk(&state->bolt, "authRoles", visit_role, state, ret_error);

    status =
        status ? status : kv_bolt_walk(&state->bolt, "authUsers", visit_user, state, ret_error);
    return status == 0 && state->has_auth ? switch_on(state, ret_error) : status;
}
