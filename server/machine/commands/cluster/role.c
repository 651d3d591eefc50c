/* Roles, and the changes of grants that roles and users share. */
#include "server/machine/commands/command.h"

#include <string.h>

/* Of a message in a list, besides its bytes. */
enum { ITEM_OVERHEAD_BYTES = 8 };

/* ---------------------------------------------------------------- grants */

static int check_grants(Kv__Grant *const *grants,
                        size_t n,
                        bool revokes,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const struct kv_machine_settings limits = kv_with_short_keys(*settings);
    int status = 0;

    if (n > KV_GRANTS_MAX) {
        return kv_error_set(
            ret_error, KV_TOO_LARGE, "the command names %zu grants, at most %u", n, KV_GRANTS_MAX);
    }
    for (size_t i = 0; i < n && status == 0; i++) {
        status = kv_check_range(grants[i]->range, &limits, ret_error);
        if (status == 0 && !revokes && !grants[i]->read && !grants[i]->write) {
            status = kv_error_set(ret_error, KV_INVALID, "a grant gives read, write or both");
        }
    }
    return status;
}

int kv_check_grant_change(const Kv__GrantChange *change,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const int status =
        change ? check_grants(change->revoke, change->n_revoke, true, settings, ret_error) : 0;

    return status == 0 && change
               ? check_grants(change->grant, change->n_grant, false, settings, ret_error)
               : status;
}

/* Copies the fields that this version knows. All keys have one spelling. */
static Kv__Grant *copy_grant(struct kv_machine *machine, const Kv__Grant *grant)
{
    Kv__KeyRange *range = kv_reply_alloc(machine, sizeof *range);
    Kv__Grant *copy = kv_reply_alloc(machine, sizeof *copy);

    kv__key_range__init(range);
    range->start = grant->range->start;
    range->end = grant->range->end;
    range->special = range->start.len == 0 ? KV__KEY_RANGE__SPECIAL__ALL : grant->range->special;
    kv__grant__init(copy);
    copy->range = range;
    copy->topics = grant->topics != 0;
    copy->read = grant->read != 0;
    copy->write = grant->write != 0;
    return copy;
}

static Kv__Grant *find_grant(const struct kv_grants *grants, const Kv__Grant *like)
{
    for (size_t i = 0; i < grants->n; i++) {
        const Kv__KeyRange *range = grants->grants[i]->range;

        if (grants->grants[i]->topics == like->topics && range->special == like->range->special &&
            kv_slice_equal(kv_slice_of_proto(range->start),
                           kv_slice_of_proto(like->range->start)) &&
            kv_slice_equal(kv_slice_of_proto(range->end), kv_slice_of_proto(like->range->end))) {
            return grants->grants[i];
        }
    }
    return NULL;
}

static int revoke(struct kv_grants *grants, const Kv__Grant *revoked, struct kv_error *ret_error)
{
    Kv__Grant *grant = find_grant(grants, revoked);
    char name[KV_QUOTED_NAME_BYTES];

    if (!grant) {
        kv_quote_name(kv_slice_of_proto(revoked->range->start), name, sizeof name);
        return kv_error_set(
            ret_error,
            KV_NOT_FOUND,
            "there is no grant of exactly this range at %s: revoke a grant as it is "
            "listed",
            name);
    }
    grant->read = grant->read && !revoked->read && revoked->write;
    grant->write = grant->write && !revoked->write && revoked->read;
    return 0;
}

static void add(struct kv_grants *grants, Kv__Grant *added)
{
    Kv__Grant *grant = find_grant(grants, added);

    if (grant) {
        grant->read |= added->read;
        grant->write |= added->write;
    } else {
        grants->grants[grants->n++] = added;
    }
}

static void drop_empty(struct kv_grants *grants)
{
    size_t n = 0;

    for (size_t i = 0; i < grants->n; i++) {
        if (grants->grants[i]->read || grants->grants[i]->write) {
            grants->grants[n++] = grants->grants[i];
        }
    }
    grants->n = n;
}

int kv_change_grants(struct kv_machine *machine,
                     const Kv__GrantChange *change,
                     struct kv_grants *grants,
                     struct kv_error *ret_error)
{
    struct kv_grants changed = {0};
    int status = 0;

    if (!change) {
        return 0;
    }
    changed.grants = kv_reply_alloc(machine, (grants->n + change->n_grant) * sizeof(void *));
    for (size_t i = 0; i < grants->n; i++) {
        if (!(grants->grants[i]->topics ? change->clear_topics : change->clear_keys)) {
            changed.grants[changed.n++] = copy_grant(machine, grants->grants[i]);
        }
    }
    for (size_t i = 0; i < change->n_revoke && status == 0; i++) {
        status = revoke(&changed, copy_grant(machine, change->revoke[i]), ret_error);
    }
    for (size_t i = 0; i < change->n_grant; i++) {
        add(&changed, copy_grant(machine, change->grant[i]));
    }
    drop_empty(&changed);
    if (status == 0 && changed.n > KV_GRANTS_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "there would be %zu grants, at most %u: use prefixes, or another role",
                            changed.n,
                            KV_GRANTS_MAX);
    }
    *grants = changed;
    return status;
}

/* ---------------------------------------------------------------- users and roles alike */

int kv_check_presence(const struct kv_presence *presence, struct kv_error *ret_error)
{
    if (presence->is_there && presence->if_absent) {
        return kv_error_set(
            ret_error, KV_EXISTS, "there is a %s %s already", presence->what, presence->name);
    }
    if (!presence->is_there && presence->if_present) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "there is no %s %s: kvctl %s list shows them",
                            presence->what,
                            presence->name,
                            presence->what);
    }
    if (!presence->is_there && presence->n >= presence->most) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "there are %zu %ss, which is the limit: delete some",
                            presence->n,
                            presence->what);
    }
    return 0;
}

int kv_check_users_room(const struct kv_machine *machine,
                        const ProtobufCMessage *record,
                        size_t former_size,
                        struct kv_error *ret_error)
{
    const size_t size = protobuf_c_message_get_packed_size(record);

    /* A few bytes are free, so that a full table can still end a login. */
    if (size <= former_size + ITEM_OVERHEAD_BYTES && former_size > 0) {
        return 0;
    }
    if (machine->users.bytes - former_size + size <= KV_USERS_BYTES_MAX) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_TOO_LARGE,
                        "users and roles would take more than %llu bytes: share grants by roles",
                        KV_USERS_BYTES_MAX);
}

bool kv_list_has_room(struct kv_list_room *room, size_t size)
{
    const uint64_t cost = size + ITEM_OVERHEAD_BYTES;

    if (room->n > 0 && (room->n == room->limit || cost > room->bytes)) {
        return false;
    }
    room->bytes -= cost < room->bytes ? cost : room->bytes;
    room->n++;
    return true;
}

/* ---------------------------------------------------------------- the commands */

static int check_role_name(const char *name, struct kv_error *ret_error)
{
    if (strcmp(name, KV_ROLE_ROOT) == 0) {
        return kv_error_set(
            ret_error, KV_INVALID, "the role root is built in: it may do everything, and stays so");
    }
    return kv_users_check_name(name, "role", ret_error);
}

int kv_validate_role_set(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__RoleSet *set = request->role_set;
    int status;

    if (set->set_root_added_case) {
        return strcmp(set->name, KV_ROLE_ROOT) == 0 && !set->grants && !set->set_operate_case &&
                       !set->set_audit_case
                   ? 0
                   : kv_error_set(ret_error,
                                  KV_INVALID,
                                  "root_added takes the name root, and no other change");
    }
    status = check_role_name(set->name, ret_error);
    return status == 0 ? kv_check_grant_change(set->grants, settings, ret_error) : status;
}

static int check_role_presence(const struct kv_machine *machine,
                               const char *name,
                               bool if_absent,
                               bool if_present,
                               struct kv_error *ret_error)
{
    return kv_check_presence(
        &(struct kv_presence){.what = "role",
                              .name = name,
                              .is_there = kv_users_find_role(&machine->users, name) != NULL,
                              .if_absent = if_absent,
                              .if_present = if_present,
                              .n = machine->users.n_roles,
                              .most = KV_ROLES_MAX},
        ret_error);
}

int kv_run_role_set(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__RoleSet *set = request->role_set;
    const struct kv_users_role *former = kv_users_find_role(&machine->users, set->name);
    struct kv_error *error = &answer->refusal.error;
    Kv__Role role = KV__ROLE__INIT;
    struct kv_grants grants;
    int status;

    if (set->set_root_added_case) {
        machine->users.root_added = set->root_added != 0;
        machine->users.revision++;
        return 0;
    }
    status = check_role_presence(machine, set->name, set->if_absent, set->if_present, error);
    if (former) {
        role = *former->record;
    }
    grants = (struct kv_grants){role.grants, role.n_grants};
    if (status == 0) {
        status = kv_change_grants(machine, set->grants, &grants, error);
    }
    role.name = set->name;
    role.grants = grants.grants;
    role.n_grants = grants.n;
    role.operate = set->set_operate_case ? set->operate != 0 : role.operate;
    role.audit = set->set_audit_case ? set->audit != 0 : role.audit;
    if (status == 0) {
        status = kv_check_users_room(machine, &role.base, former ? former->stored.size : 0, error);
    }
    if (status == 0) {
        kv_users_put_role(&machine->users, &role);
        machine->users.revision++;
    }
    return status;
}

int kv_validate_role_delete(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    (void)settings;
    return check_role_name(request->role_delete->name, ret_error);
}

int kv_run_role_delete(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const char *name = request->role_delete->name;
    const int status = check_role_presence(machine, name, false, true, &answer->refusal.error);

    if (status == 0) {
        kv_users_remove_role(&machine->users, kv_users_find_role(&machine->users, name));
        machine->users.revision++;
    }
    return status;
}

int kv_validate_role_list(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    (void)settings;
    return request->role_list->name[0] ? check_role_name(request->role_list->name, ret_error) : 0;
}

int kv_run_role_list(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__RoleList *list = request->role_list;
    const struct kv_users *users = &machine->users;
    const bool is_one = list->name[0] != '\0';
    struct kv_list_room room = {.limit = list->limit, .bytes = kv_reply_room(machine)};
    Kv__RoleListResult *result = &answer->result.role_list;
    size_t at = kv_users_role_place(users, is_one ? list->name : list->cursor);
    const size_t end = is_one ? at + 1 : users->n_roles;
    const int status =
        is_one ? check_role_presence(machine, list->name, false, true, &answer->refusal.error) : 0;

    if (status != 0) {
        return status;
    }
    at += !is_one && kv_users_find_role(users, list->cursor);
    kv__role_list_result__init(result);
    result->roles = kv_reply_alloc(machine, (end - at) * sizeof(void *));
    for (; at < end && kv_list_has_room(&room, users->roles[at]->stored.size); at++) {
        result->roles[result->n_roles++] = (Kv__Role *)(void *)users->roles[at]->stored.message;
    }
    result->more = at < end;
    result->root_added = users->root_added;
    KV_ANSWER(answer, ROLE_LIST, role_list, role_list);
    return 0;
}
