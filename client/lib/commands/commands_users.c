/* The typed calls on users and roles. */
#include "client/lib/commands/typed.h"

#include <kv/users.h>

static char *text_of(const char *text)
{
    return (char *)(text ? text : "");
}

/* ---------------------------------------------------------------- grants */

static int grants_to_proto(const struct kv_typed *typed,
                           struct kv_typed_memory *memory,
                           const struct kv_grant *grants,
                           size_t n,
                           Kv__Grant ***ret_list)
{
    Kv__Grant **list = kv_typed_alloc(memory, n, sizeof(Kv__Grant *));
    Kv__Grant *messages = kv_typed_alloc(memory, n, sizeof *messages);
    Kv__KeyRange *ranges = kv_typed_alloc(memory, n, sizeof *ranges);
    int status = 0;

    if (!list || !messages || !ranges) {
        return kv_typed_no_memory(typed);
    }
    for (size_t i = 0; i < n && status == 0; i++) {
        kv__grant__init(&messages[i]);
        messages[i].range = &ranges[i];
        messages[i].topics = grants[i].topics;
        messages[i].read = grants[i].read;
        messages[i].write = grants[i].write;
        list[i] = &messages[i];
        status = kv_range_to_proto(&grants[i].range, &ranges[i], typed->error);
    }
    *ret_list = list;
    return status;
}

/* Sends a command whose field *grants is filled from the change. It stays absent if nothing
 * changes: a user that sets its own password may name nothing else. */
static int set_with_grants(const struct kv_typed *typed,
                           Kv__Request__CommandCase number,
                           void *command,
                           const struct kv_grant_change *change,
                           Kv__GrantChange **grants)
{
    Kv__GrantChange message = KV__GRANT_CHANGE__INIT;
    struct kv_typed_memory *memory = kv_typed_memory_new(NULL);
    int status = memory ? 0 : kv_typed_no_memory(typed);

    message.clear_keys = change->clear_keys;
    message.clear_topics = change->clear_topics;
    message.n_revoke = change->n_revoke;
    message.n_grant = change->n_grant;
    if (status == 0) {
        status = grants_to_proto(typed, memory, change->revoke, change->n_revoke, &message.revoke);
    }
    if (status == 0) {
        status = grants_to_proto(typed, memory, change->grant, change->n_grant, &message.grant);
    }
    if (status == 0) {
        *grants = protobuf_c_message_get_packed_size(&message.base) > 0 ? &message : NULL;
        status = kv_typed_plain(typed, number, command);
        *grants = NULL;
    }
    kv_typed_memory_free(memory);
    return status;
}

static struct kv_range_spec range_of(const Kv__KeyRange *range)
{
    struct kv_range_spec spec = {.kind = KV_RANGE_KEY};

    if (!range) {
        return spec;
    }
    spec.start = kv_bytes_of_proto(range->start);
    spec.end = kv_bytes_of_proto(range->end);
    switch (range->special) {
    case KV__KEY_RANGE__SPECIAL__PREFIX:
        spec.kind = KV_RANGE_PREFIX;
        break;
    case KV__KEY_RANGE__SPECIAL__FROM_KEY:
        spec.kind = KV_RANGE_FROM;
        break;
    case KV__KEY_RANGE__SPECIAL__ALL:
        spec.kind = KV_RANGE_ALL;
        break;
    default:
        spec.kind = range->end.len > 0 ? KV_RANGE_BETWEEN : KV_RANGE_KEY;
    }
    return spec;
}

static const struct kv_grant *
grants_of(struct kv_typed_memory *memory, Kv__Grant *const *messages, size_t n)
{
    struct kv_grant *grants = kv_typed_alloc(memory, n, sizeof *grants);

    for (size_t i = 0; grants && i < n; i++) {
        grants[i] = (struct kv_grant){
            .range = range_of(messages[i]->range),
            .topics = messages[i]->topics,
            .read = messages[i]->read,
            .write = messages[i]->write,
        };
    }
    return grants;
}

/* ---------------------------------------------------------------- roles */

int kv_role_set(struct kv_client *client,
                const char *name,
                const struct kv_role_change *change,
                struct kv_error *ret_error)
{
    const struct kv_role_change asked = change ? *change : (struct kv_role_change){0};
    const struct kv_typed typed = {client, &asked.call, ret_error};
    Kv__RoleSet command = KV__ROLE_SET__INIT;

    command.name = text_of(name);
    command.if_absent = asked.if_absent;
    command.if_present = asked.if_present;
    if (asked.operate) {
        command.set_operate_case = KV__ROLE_SET__SET_OPERATE_OPERATE;
        command.operate = *asked.operate;
    }
    if (asked.audit) {
        command.set_audit_case = KV__ROLE_SET__SET_AUDIT_AUDIT;
        command.audit = *asked.audit;
    }
    return set_with_grants(
        &typed, KV__REQUEST__COMMAND_ROLE_SET, &command, &asked.grants, &command.grants);
}

int kv_role_delete(struct kv_client *client,
                   const char *name,
                   const struct kv_call_options *options,
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__RoleDelete command = KV__ROLE_DELETE__INIT;

    command.name = text_of(name);
    return kv_typed_plain(&typed, KV__REQUEST__COMMAND_ROLE_DELETE, &command);
}

static const struct kv_role_info *
roles_of(struct kv_typed_memory *memory, Kv__Role *const *messages, size_t n)
{
    struct kv_role_info *roles = kv_typed_alloc(memory, n, sizeof *roles);

    for (size_t i = 0; roles && i < n; i++) {
        roles[i] = (struct kv_role_info){
            .name = messages[i]->name,
            .n_grants = messages[i]->n_grants,
            .grants = grants_of(memory, messages[i]->grants, messages[i]->n_grants),
            .operate = messages[i]->operate,
            .audit = messages[i]->audit,
        };
    }
    return roles;
}

int kv_role_list(struct kv_client *client,
                 const struct kv_names_options *options,
                 struct kv_role_list *ret_list,
                 struct kv_error *ret_error)
{
    const struct kv_names_options asked = options ? *options : (struct kv_names_options){0};
    const struct kv_typed typed = {client, &asked.call, ret_error};
    Kv__RoleList command = KV__ROLE_LIST__INIT;
    const struct kv_role_info *roles;
    const Kv__RoleListResult *result;
    struct kv_typed_memory *memory;
    int status;

    command.name = text_of(asked.name);
    command.cursor = text_of(asked.after);
    command.limit = asked.limit;
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_ROLE_LIST, &command, &memory);
    if (status < 0) {
        return status;
    }
    result = memory->reply->role_list;
    roles = roles_of(memory, result->roles, result->n_roles);
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_list = (struct kv_role_list){result->n_roles, roles, result->more, memory};
    }
    return status;
}

void kv_role_list_free(struct kv_role_list *list)
{
    if (list) {
        kv_typed_memory_free(list->memory);
        *list = (struct kv_role_list){0};
    }
}

/* ---------------------------------------------------------------- users */

static void fill_limits(const struct kv_user_change *change, Kv__UserSet *command)
{
    if (change->requests_per_s) {
        command->set_requests_per_s_case = KV__USER_SET__SET_REQUESTS_PER_S_REQUESTS_PER_S;
        command->requests_per_s = *change->requests_per_s;
    }
    if (change->bytes_per_s) {
        command->set_bytes_per_s_case = KV__USER_SET__SET_BYTES_PER_S_BYTES_PER_S;
        command->bytes_per_s = *change->bytes_per_s;
    }
    if (change->leases) {
        command->set_leases_case = KV__USER_SET__SET_LEASES_LEASES;
        command->leases = *change->leases;
    }
    if (change->watches) {
        command->set_watches_case = KV__USER_SET__SET_WATCHES_WATCHES;
        command->watches = *change->watches;
    }
    if (change->work) {
        command->set_work_case = KV__USER_SET__SET_WORK_WORK;
        command->work = *change->work;
    }
    if (change->work_per_s) {
        command->set_work_per_s_case = KV__USER_SET__SET_WORK_PER_S_WORK_PER_S;
        command->work_per_s = *change->work_per_s;
    }
    if (change->redis_rules) {
        command->set_redis_rules_case = KV__USER_SET__SET_REDIS_RULES_REDIS_RULES;
        command->redis_rules = text_of(change->redis_rules);
    }
}

static void fill_ways_in(const struct kv_user_change *change, Kv__UserSet *command)
{
    if (change->password) {
        command->secret_case = KV__USER_SET__SECRET_PASSWORD;
        command->password = kv_bytes_to_proto(kv_bytes_str(change->password));
    } else if (change->no_password) {
        command->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        command->no_password = true;
    }
    if (change->enabled) {
        command->set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
        command->enabled = *change->enabled;
    }
    if (change->by_certificate) {
        command->set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
        command->by_certificate = *change->by_certificate;
    }
    command->logout = change->logout;
}

/* The messages that a UserSet borrows for a rotation. */
struct rotation {
    Kv__Password removed, added, *passwords[2];
    Kv__AccessKey key, *keys[1];
};

static Kv__Password *fill_password(const char *text, Kv__Password *ret_password)
{
    kv__password__init(ret_password);
    ret_password->secret_case = KV__PASSWORD__SECRET_PLAIN;
    ret_password->plain = kv_bytes_to_proto(kv_bytes_str(text_of(text)));
    return ret_password;
}

static void
fill_rotation(const struct kv_user_change *change, struct rotation *rotation, Kv__UserSet *command)
{
    rotation->passwords[0] = fill_password(change->remove_password, &rotation->removed);
    rotation->passwords[1] = fill_password(change->add_password, &rotation->added);
    kv__access_key__init(&rotation->key);
    rotation->key.id = text_of(change->add_access_key_id);
    rotation->key.secret = text_of(change->add_access_key_secret);
    rotation->keys[0] = &rotation->key;
    command->n_remove_passwords = change->remove_password != NULL;
    command->remove_passwords = &rotation->passwords[0];
    command->n_add_passwords = change->add_password != NULL;
    command->add_passwords = &rotation->passwords[1];
    command->n_remove_access_keys = change->remove_access_key_id != NULL;
    command->remove_access_keys = (char **)&change->remove_access_key_id;
    command->n_add_access_keys = change->add_access_key_id || change->add_access_key_secret;
    command->add_access_keys = rotation->keys;
}

int kv_user_set(struct kv_client *client,
                const char *name,
                const struct kv_user_change *change,
                struct kv_error *ret_error)
{
    const struct kv_user_change asked = change ? *change : (struct kv_user_change){0};
    const struct kv_typed typed = {client, &asked.call, ret_error};
    Kv__UserSet command = KV__USER_SET__INIT;
    struct rotation rotation;

    if (asked.password && asked.no_password) {
        return kv_error_set(ret_error, KV_INVALID, "name password or no_password, not both");
    }
    command.name = text_of(name);
    command.if_absent = asked.if_absent;
    command.if_present = asked.if_present;
    command.clear_roles = asked.clear_roles;
    command.n_remove_roles = asked.n_remove_roles;
    command.remove_roles = (char **)asked.remove_roles;
    command.n_add_roles = asked.n_add_roles;
    command.add_roles = (char **)asked.add_roles;
    fill_ways_in(&asked, &command);
    fill_rotation(&asked, &rotation, &command);
    fill_limits(&asked, &command);
    return set_with_grants(
        &typed, KV__REQUEST__COMMAND_USER_SET, &command, &asked.grants, &command.grants);
}

int kv_user_delete(struct kv_client *client,
                   const char *name,
                   const struct kv_call_options *options,
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__UserDelete command = KV__USER_DELETE__INIT;

    command.name = text_of(name);
    return kv_typed_plain(&typed, KV__REQUEST__COMMAND_USER_DELETE, &command);
}

static const char *const *access_key_ids_of(struct kv_typed_memory *memory, const Kv__User *user)
{
    const char **ids = kv_typed_alloc(memory, user->n_access_keys, sizeof *ids);

    for (size_t i = 0; ids && i < user->n_access_keys; i++) {
        ids[i] = user->access_keys[i]->id;
    }
    return ids;
}

static const struct kv_user_info *
users_of(struct kv_typed_memory *memory, Kv__User *const *messages, size_t n)
{
    static const Kv__UserLimits none = KV__USER_LIMITS__INIT;
    struct kv_user_info *users = kv_typed_alloc(memory, n, sizeof *users);

    for (size_t i = 0; users && i < n; i++) {
        const Kv__User *user = messages[i];
        const Kv__UserLimits *limits = user->limits ? user->limits : &none;

        users[i] = (struct kv_user_info){
            .name = user->name,
            .id = user->id,
            .enabled = user->enabled,
            .has_password = user->has_password,
            .by_certificate = user->by_certificate,
            .n_roles = user->n_roles,
            .roles = (const char *const *)user->roles,
            .n_grants = user->n_grants,
            .grants = grants_of(memory, user->grants, user->n_grants),
            .requests_per_s = limits->requests_per_s,
            .bytes_per_s = limits->bytes_per_s,
            .leases = limits->leases,
            .watches = limits->watches,
            .work = limits->work,
            .work_per_s = limits->work_per_s,
            .redis_rules = user->redis_rules,
            .n_passwords = user->n_passwords > 0 ? user->n_passwords : (size_t)user->has_password,
            .n_access_keys = user->n_access_keys,
            .access_key_ids = access_key_ids_of(memory, user),
        };
    }
    return users;
}

int kv_user_list(struct kv_client *client,
                 const struct kv_names_options *options,
                 struct kv_user_list *ret_list,
                 struct kv_error *ret_error)
{
    const struct kv_names_options asked = options ? *options : (struct kv_names_options){0};
    const struct kv_typed typed = {client, &asked.call, ret_error};
    Kv__UserList command = KV__USER_LIST__INIT;
    const struct kv_user_info *users;
    const Kv__UserListResult *result;
    struct kv_typed_memory *memory;
    int status;

    command.name = text_of(asked.name);
    command.cursor = text_of(asked.after);
    command.limit = asked.limit;
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_USER_LIST, &command, &memory);
    if (status < 0) {
        return status;
    }
    result = memory->reply->user_list;
    users = users_of(memory, result->users, result->n_users);
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_list = (struct kv_user_list){result->n_users, users, result->more, memory};
    }
    return status;
}

void kv_user_list_free(struct kv_user_list *list)
{
    if (list) {
        kv_typed_memory_free(list->memory);
        *list = (struct kv_user_list){0};
    }
}

int kv_who_am_i(struct kv_client *client,
                const struct kv_call_options *options,
                struct kv_login_info *ret_info,
                struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__WhoAmI command = KV__WHO_AM_I__INIT;
    const Kv__WhoAmIResult *result;
    struct kv_typed_memory *memory;
    struct kv_login_info info;
    int status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_WHO_AM_I, &command, &memory);

    if (status < 0) {
        return status;
    }
    result = memory->reply->who_am_i;
    info = (struct kv_login_info){
        .mode = (enum kv_users_mode)result->mode,
        .user = result->user ? users_of(memory, &result->user, 1) : NULL,
        .n_roles = result->n_roles,
        .roles = roles_of(memory, result->roles, result->n_roles),
        .administrator = result->administrator,
        .memory = memory,
    };
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_info = info;
    }
    return status;
}

void kv_login_info_free(struct kv_login_info *info)
{
    if (info) {
        kv_typed_memory_free(info->memory);
        *info = (struct kv_login_info){0};
    }
}

/* ---------------------------------------------------------------- switching users on */

int kv_auth_set(struct kv_client *client,
                enum kv_users_mode mode,
                const struct kv_call_options *options,
                struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__AuthSet command = KV__AUTH_SET__INIT;

    command.mode = (Kv__AuthMode)mode;
    return kv_typed_plain(&typed, KV__REQUEST__COMMAND_AUTH_SET, &command);
}

int kv_auth_report(struct kv_client *client,
                   bool reset,
                   const struct kv_call_options *options,
                   struct kv_auth_report *ret_report,
                   struct kv_error *ret_error)
{
    const struct kv_typed typed = {client, options, ret_error};
    Kv__AuthReport command = KV__AUTH_REPORT__INIT;
    const Kv__AuthReportResult *result;
    struct kv_auth_refusal *refusals;
    struct kv_typed_memory *memory;
    int status;

    command.reset = reset;
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_AUTH_REPORT, &command, &memory);
    if (status < 0) {
        return status;
    }
    result = memory->reply->auth_report;
    refusals = kv_typed_alloc(memory, result->n_refusals, sizeof *refusals);
    for (size_t i = 0; refusals && i < result->n_refusals; i++) {
        const Kv__AuthRefusal *refusal = result->refusals[i];

        refusals[i] = (struct kv_auth_refusal){
            .user = refusal->user,
            .right = refusal->right,
            .example = kv_bytes_of_proto(refusal->example),
            .command = refusal->command,
            .count = refusal->count,
            .ago_ms = refusal->ago_ms,
        };
    }
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_report = (struct kv_auth_report){result->n_refusals, refusals, result->others, memory};
    }
    return status;
}

void kv_auth_report_free(struct kv_auth_report *report)
{
    if (report) {
        kv_typed_memory_free(report->memory);
        *report = (struct kv_auth_report){0};
    }
}
