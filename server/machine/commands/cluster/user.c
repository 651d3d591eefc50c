/* Users, and the mode of the cluster. */
#include "server/machine/commands/command.h"

#include <inttypes.h>
#include <string.h>

/* ---------------------------------------------------------------- without the state */

static int check_roles(char *const *roles, size_t n, struct kv_error *ret_error)
{
    int status = 0;

    if (n > KV_USER_ROLES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the command names %zu roles, at most %u",
                            n,
                            KV_USER_ROLES_MAX);
    }
    for (size_t i = 0; i < n && status == 0; i++) {
        status = kv_users_check_name(roles[i], "role", ret_error);
    }
    return status;
}

int kv_check_rate(uint64_t per_s, struct kv_error *ret_error)
{
    return per_s <= KV_RATE_MAX
               ? 0
               : kv_error_set(ret_error,
                              KV_OUT_OF_BOUNDS,
                              "a rate of %" PRIu64 " a second: at most %llu, or 0 for no limit",
                              per_s,
                              KV_RATE_MAX);
}

static int check_work(uint64_t work, struct kv_error *ret_error)
{
    /* A page of a Redis read must fit, or the read would end in the middle of its answer. */
    enum { WORK_MIN = 10000 };
    _Static_assert(WORK_MIN > 8 * KV_READ_ELEMENTS, "a read that needs pages leaves the core");

    return work >= WORK_MIN && work <= KV_LONG_WORK_ELEMENTS_MAX
               ? 0
               : kv_error_set(ret_error,
                              KV_OUT_OF_BOUNDS,
                              "a user's work is 0, or %d to %u elements, not %" PRIu64,
                              WORK_MIN,
                              KV_LONG_WORK_ELEMENTS_MAX,
                              work);
}

int kv_validate_user_set(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__UserSet *set = request->user_set;
    int status = kv_users_check_name(set->name, "user", ret_error);

    status = status ? status : kv_secrets_validate(set, ret_error);
    status = status ? status : check_roles(set->add_roles, set->n_add_roles, ret_error);
    status = status ? status : check_roles(set->remove_roles, set->n_remove_roles, ret_error);
    status = status ? status : kv_check_grant_change(set->grants, settings, ret_error);
    if (status == 0 && set->set_requests_per_s_case) {
        status = kv_check_rate(set->requests_per_s, ret_error);
    }
    if (status == 0 && set->set_bytes_per_s_case) {
        status = kv_check_rate(set->bytes_per_s, ret_error);
    }
    if (status == 0 && set->set_work_per_s_case) {
        status = kv_check_rate(set->work_per_s, ret_error);
    }
    if (status == 0 && set->set_work_case && set->work != 0) {
        status = check_work(set->work, ret_error);
    }
    if (status == 0 && set->set_redis_rules_case &&
        strlen(set->redis_rules) > KV_REDIS_RULES_BYTES_MAX) {
        status = kv_error_set(ret_error,
                              KV_TOO_LARGE,
                              "the rules have more than %u bytes: use categories such as +@read",
                              KV_REDIS_RULES_BYTES_MAX);
    }
    return status;
}

int kv_validate_user_delete(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    (void)settings;
    return kv_users_check_name(request->user_delete->name, "user", ret_error);
}

int kv_validate_user_list(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const char *name = request->user_list->name;

    (void)settings;
    return name[0] ? kv_users_check_name(name, "user", ret_error) : 0;
}

int kv_validate_auth_set(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__AuthSet *set = request->auth_set;

    (void)settings;
    if ((unsigned)set->mode > KV__AUTH_MODE__AUTH_ON) {
        return kv_error_set(ret_error, KV_INVALID, "unknown mode %d", (int)set->mode);
    }
    return set->token_secret.len == 0 || set->token_secret.len == KV_TOKEN_SECRET_BYTES
               ? 0
               : kv_error_set(ret_error, KV_INVALID, "the secret of tokens is malformed");
}

KV_VALIDATE_NOTHING(who_am_i)

/* ---------------------------------------------------------------- the last root */

static bool can_administer(const Kv__User *user)
{
    return user->enabled && kv_user_has_role(user, KV_ROLE_ROOT) &&
           (user->has_password || user->by_certificate || strcmp(user->name, KV_USER_DEFAULT) == 0);
}

static bool has_root_besides(const struct kv_users *users, const struct kv_user *user)
{
    for (size_t i = 0; i < users->n; i++) {
        if (users->by_name[i] != user && can_administer(users->by_name[i]->record)) {
            return true;
        }
    }
    return false;
}

/* A3. changed: what becomes of the user; NULL: it is deleted. */
static int check_root_stays(const struct kv_users *users,
                            const struct kv_user *user,
                            const Kv__User *changed,
                            struct kv_error *ret_error)
{
    if (users->mode != KV__AUTH_MODE__AUTH_ON || !user || !can_administer(user->record) ||
        (changed && can_administer(changed)) || has_root_besides(users, user)) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "nobody could administer the cluster any more: no other user has role root "
                        "and a way in");
}

/* ---------------------------------------------------------------- UserSet */

/* A user as a command changes it; borrows from the former user and from the request. */
struct draft {
    Kv__User user;
    Kv__UserLimits limits;
    char *roles[2 * KV_USER_ROLES_MAX];
    struct kv_secrets secrets;
};

static bool is_named(char *const *names, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static int check_user_presence(const struct kv_machine *machine,
                               const char *name,
                               bool if_absent,
                               bool if_present,
                               struct kv_error *ret_error)
{
    return kv_check_presence(
        &(struct kv_presence){.what = "user",
                              .name = name,
                              .is_there = kv_users_find(&machine->users, name) != NULL,
                              .if_absent = if_absent,
                              .if_present = if_present,
                              .n = machine->users.n,
                              .most = KV_USERS_MAX},
        ret_error);
}

/* A misspelt role is an error on removal, too: the user would keep the role that was meant. */
static int
check_known(const struct kv_users *users, char *const *roles, size_t n, struct kv_error *ret_error)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(roles[i], KV_ROLE_ROOT) != 0 && !kv_users_find_role(users, roles[i])) {
            return kv_error_set(ret_error,
                                KV_NOT_FOUND,
                                "there is no role %s: kvctl role list shows them",
                                roles[i]);
        }
    }
    return 0;
}

static int change_roles(const struct kv_users *users,
                        const Kv__UserSet *set,
                        struct draft *draft,
                        struct kv_error *ret_error)
{
    Kv__User *user = &draft->user;
    size_t n = 0;
    int status = check_known(users, set->add_roles, set->n_add_roles, ret_error);

    status =
        status ? status : check_known(users, set->remove_roles, set->n_remove_roles, ret_error);
    for (size_t i = 0; i < user->n_roles && !set->clear_roles; i++) {
        if (!is_named(set->remove_roles, set->n_remove_roles, user->roles[i])) {
            draft->roles[n++] = user->roles[i];
        }
    }
    for (size_t i = 0; i < set->n_add_roles; i++) {
        if (!is_named(draft->roles, n, set->add_roles[i])) {
            draft->roles[n++] = set->add_roles[i];
        }
    }
    user->roles = draft->roles;
    user->n_roles = n;
    if (status == 0 && n > KV_USER_ROLES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the user would have %zu roles, at most %u",
                            n,
                            KV_USER_ROLES_MAX);
    }
    return status;
}

static void change_fields(const Kv__UserSet *set, struct draft *draft)
{
    Kv__UserLimits *limits = &draft->limits;
    Kv__User *user = &draft->user;

    user->enabled = set->set_enabled_case ? set->enabled != 0 : user->enabled;
    user->by_certificate =
        set->set_by_certificate_case ? set->by_certificate != 0 : user->by_certificate;
    user->redis_rules = set->set_redis_rules_case ? set->redis_rules : user->redis_rules;
    limits->requests_per_s =
        set->set_requests_per_s_case ? set->requests_per_s : limits->requests_per_s;
    limits->bytes_per_s = set->set_bytes_per_s_case ? set->bytes_per_s : limits->bytes_per_s;
    limits->leases = set->set_leases_case ? set->leases : limits->leases;
    limits->watches = set->set_watches_case ? set->watches : limits->watches;
    limits->work = set->set_work_case ? set->work : limits->work;
    limits->work_per_s = set->set_work_per_s_case ? set->work_per_s : limits->work_per_s;
}

static void begin_draft(const Kv__UserSet *set, const struct kv_user *former, struct draft *draft)
{
    kv__user__init(&draft->user);
    kv__user_limits__init(&draft->limits);
    draft->user.enabled = true;
    if (former) {
        draft->user = *former->record;
        draft->limits = *former->record->limits;
    }
    draft->user.name = set->name;
    draft->user.limits = &draft->limits;
}

/* Anybody may act as root while users are not on, and a stored key would outlast that. */
static int check_new_keys(const struct kv_machine *machine,
                          const Kv__UserSet *set,
                          const struct kv_user *former,
                          struct kv_error *ret_error)
{
    const struct kv_users *users = &machine->users;

    if (set->n_add_access_keys > 0 && !machine->caller.is_root) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "a stored access key needs a login with the role root, also while "
                            "users are not on: kvctl --user root");
    }
    for (size_t i = 0; i < set->n_add_access_keys; i++) {
        const char *id = set->add_access_keys[i]->id;

        for (size_t j = 0; j < users->n; j++) {
            const struct kv_user *other = users->by_name[j];

            if (other != former && kv_secrets_find_key(&other->secrets, kv_slice_str(id))) {
                return kv_error_set(ret_error,
                                    KV_EXISTS,
                                    "user %s has the access key %s: use a new id",
                                    other->record->name,
                                    id);
            }
        }
    }
    return 0;
}

static int change_secrets(const struct kv_machine *machine,
                          const Kv__UserSet *set,
                          const struct kv_user *former,
                          struct draft *draft,
                          struct kv_answer *answer)
{
    static const struct kv_secrets none;
    struct kv_error *error = &answer->refusal.error;
    int status = check_new_keys(machine, set, former, error);

    status = status ? status
                    : kv_secrets_change(former ? &former->secrets : &none,
                                        set,
                                        &draft->secrets,
                                        &answer->result.user_set,
                                        error);
    if (status != 0) {
        return status;
    }
    draft->user.has_password = draft->secrets.n_passwords > 0;
    if (!draft->user.has_password && machine->users.mode == KV__AUTH_MODE__AUTH_ON &&
        !machine->caller.is_root) {
        return kv_error_set(error,
                            KV_PERMISSION,
                            "only the role root may remove a user's last password: add another "
                            "one first");
    }
    return 0;
}

static bool has_password_with(const struct kv_secrets *secrets, uint64_t identity)
{
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        if (secrets->passwords[i].identity == identity) {
            return true;
        }
    }
    return false;
}

/* Gives a new identity to each way to log in that is new, or whose logins end. The user's own
 * identity is that of its certificate. A password may share it, as each did before machine version
 * 13. A new one does so only if it is the user's one way besides keys. */
static void give_identities(struct kv_machine *machine,
                            const Kv__UserSet *set,
                            const struct kv_user *former,
                            const Kv__UserSetResult *counts,
                            struct draft *draft)
{
    struct kv_users *users = &machine->users;
    struct kv_secrets *secrets = &draft->secrets;
    Kv__User *user = &draft->user;
    const uint64_t own = user->identity;
    const bool is_disabled = former && former->record->enabled && !user->enabled;
    const bool replaces_all =
        set->secret_case && counts->passwords_kept == 0 && counts->passwords_removed > 0;
    const bool ends_logins = !former || set->logout || is_disabled || replaces_all ||
                             (former->record->by_certificate && !user->by_certificate);
    const bool shares = secrets->n_passwords == 1 && secrets->passwords[0].identity == 0 &&
                        (!user->by_certificate || !kv_machine_has(machine, KV_SINCE_ROTATION));

    if (ends_logins || shares ||
        (has_password_with(&former->secrets, own) && !has_password_with(secrets, own))) {
        user->identity = kv_users_new_number(users);
        user->id = former ? user->id : user->identity;
    }
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        uint64_t *identity = &secrets->passwords[i].identity;

        if (shares || (former && *identity == own)) {
            *identity = user->identity;
        } else if (*identity == 0 || ends_logins) {
            *identity = kv_users_new_number(users);
        }
    }
    for (size_t i = 0; i < secrets->n_keys; i++) {
        if (secrets->keys[i].identity == 0 || is_disabled) {
            secrets->keys[i].identity = kv_users_new_number(users);
        }
    }
}

static bool
is_same_record(struct kv_machine *machine, const struct kv_user *former, const Kv__User *user)
{
    const size_t size = kv__user__get_packed_size(user);
    uint8_t *packed;

    if (size != former->stored.size) {
        return false;
    }
    packed = kv_reply_alloc(machine, size);
    return memcmp(packed, former->stored.packed, kv__user__pack(user, packed)) == 0;
}

int kv_run_user_set(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__UserSet *set = request->user_set;
    struct kv_users *users = &machine->users;
    const struct kv_user *former = kv_users_find(users, set->name);
    const bool has_result = kv_machine_has(machine, KV_SINCE_ROTATION);
    Kv__UserSetResult *result = &answer->result.user_set;
    struct kv_error *error = &answer->refusal.error;
    struct kv_grants grants;
    struct draft draft;
    int status;

    if (kv_command_has_password(request)) {
        return kv_error_set(error, KV_INVALID, "the password was not hashed");
    }
    if (set->at_bootstrap && !machine->is_first_entry) {
        return 0;
    }
    kv__user_set_result__init(result);
    begin_draft(set, former, &draft);
    change_fields(set, &draft);
    grants = (struct kv_grants){draft.user.grants, draft.user.n_grants};
    status = check_user_presence(machine, set->name, set->if_absent, set->if_present, error);
    status = status ? status : change_roles(users, set, &draft, error);
    status = status ? status : kv_change_grants(machine, set->grants, &grants, error);
    status = status ? status : change_secrets(machine, set, former, &draft, answer);
    draft.user.grants = grants.grants;
    draft.user.n_grants = grants.n;
    status = status ? status : check_root_stays(users, former, &draft.user, error);
    if (status == 0) {
        status =
            kv_check_users_room(machine, &draft.user.base, former ? former->stored.size : 0, error);
    }
    if (status != 0) {
        return status;
    }
    result->changed = !has_result || !former || set->logout || result->passwords_added > 0 ||
                      result->passwords_removed > 0 || result->access_keys_added > 0 ||
                      result->access_keys_removed > 0 ||
                      !is_same_record(machine, former, &draft.user);
    if (!set->dry_run && result->changed) {
        give_identities(machine, set, former, result, &draft);
        kv_users_put(users, &draft.user, &draft.secrets);
        users->revision++;
    }
    if (has_result) {
        KV_ANSWER(answer, USER_SET, user_set, user_set);
    }
    return 0;
}

/* ---------------------------------------------------------------- the other commands */

int kv_run_user_delete(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const char *name = request->user_delete->name;
    struct kv_user *user = kv_users_find(&machine->users, name);
    int status = check_user_presence(machine, name, false, true, &answer->refusal.error);

    if (status == 0) {
        status = check_root_stays(&machine->users, user, NULL, &answer->refusal.error);
    }
    if (status == 0) {
        kv_users_remove(&machine->users, user);
        machine->users.revision++;
    }
    return status;
}

/* What the fields of secrets add to a packed User at most. */
static size_t secrets_bytes(const struct kv_user *user, enum kv_secrets_shown shown)
{
    enum { ONE_BYTES = 16 + KV_ACCESS_KEY_ID_BYTES };
    const size_t n = user->secrets.n_passwords + user->secrets.n_keys;

    return n * ONE_BYTES + (shown == KV_SHOW_NO_SECRET ? 0 : (n + 1) * KV_VERIFIER_BYTES_MAX);
}

static Kv__User *
show_user(struct kv_machine *machine, const struct kv_user *user, enum kv_secrets_shown shown)
{
    struct {
        Kv__User user;
        struct kv_secrets_messages messages;
    } *copy = kv_reply_alloc(machine, sizeof *copy);

    copy->user = *user->record;
    kv_secrets_show(&user->secrets, shown, &copy->messages, &copy->user);
    if (shown != KV_SHOW_NO_SECRET) {
        copy->user.verifier = (char *)(uintptr_t)user->secrets.passwords[0].verifier;
    }
    return &copy->user;
}

int kv_run_user_list(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__UserList *list = request->user_list;
    const struct kv_users *users = &machine->users;
    const bool is_one = list->name[0] != '\0';
    struct kv_list_room room = {.limit = list->limit, .bytes = kv_reply_room(machine)};
    Kv__UserListResult *result = &answer->result.user_list;
    size_t at = kv_users_place(users, is_one ? list->name : list->cursor);
    const size_t end = is_one ? at + 1 : users->n;
    const enum kv_secrets_shown shown = !list->with_verifiers     ? KV_SHOW_NO_SECRET
                                        : machine->caller.is_root ? KV_SHOW_ALL_SECRETS
                                                                  : KV_SHOW_VERIFIERS;
    const int status =
        is_one ? check_user_presence(machine, list->name, false, true, &answer->refusal.error) : 0;

    if (status != 0) {
        return status;
    }
    if (list->with_verifiers && !machine->store.shards) {
        return kv_error_set(&answer->refusal.error,
                            KV_INVALID,
                            "only a shard lists verifiers: leave with_verifiers out");
    }
    at += !is_one && kv_users_find(users, list->cursor);
    kv__user_list_result__init(result);
    result->users = kv_reply_alloc(machine, (end - at) * sizeof(void *));
    for (; at < end; at++) {
        const struct kv_user *user = users->by_name[at];

        if (!kv_list_has_room(&room, user->stored.size + secrets_bytes(user, shown))) {
            break;
        }
        result->users[result->n_users++] = show_user(machine, user, shown);
    }
    result->more = at < end;
    KV_ANSWER(answer, USER_LIST, user_list, user_list);
    return 0;
}

int kv_run_who_am_i(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const struct kv_user *user = kv_users_find_id(&machine->users, machine->caller.user_id);
    struct kv_list_room room = {.bytes = kv_reply_room(machine)};
    Kv__WhoAmIResult *result = &answer->result.who_am_i;

    kv__who_am_iresult__init(result);
    result->mode = machine->users.mode;
    result->administrator = request->identity == KV_IDENTITY_ADMINISTRATOR;
    if (user &&
        kv_list_has_room(&room, user->stored.size + secrets_bytes(user, KV_SHOW_NO_SECRET))) {
        result->user = show_user(machine, user, KV_SHOW_NO_SECRET);
        result->roles = kv_reply_alloc(machine, user->record->n_roles * sizeof(void *));
        for (size_t i = 0; i < user->record->n_roles; i++) {
            const struct kv_users_role *role =
                kv_users_find_role(&machine->users, user->record->roles[i]);

            if (role && kv_list_has_room(&room, role->stored.size)) {
                result->roles[result->n_roles++] = (Kv__Role *)(void *)role->stored.message;
            }
        }
    }
    KV_ANSWER(answer, WHO_AM_I, who_am_i, who_am_i);
    return 0;
}

int kv_run_auth_set(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__AuthSet *set = request->auth_set;
    struct kv_users *users = &machine->users;

    if (set->at_bootstrap && !machine->is_first_entry) {
        return 0;
    }
    if (set->mode == KV__AUTH_MODE__AUTH_ON && !has_root_besides(users, NULL)) {
        return kv_error_set(&answer->refusal.error,
                            KV_CONDITION_FAILED,
                            "no user could administer the cluster: first run kvctl user add root "
                            "--role root");
    }
    /* While users are on, the command's rule has demanded root already. */
    if (set->mode == KV__AUTH_MODE__AUTH_ON && !machine->caller.is_root && !set->without_login) {
        return kv_error_set(&answer->refusal.error,
                            KV_PERMISSION,
                            "only a login with the role root may switch users on, which shows that "
                            "it works: kvctl --user root auth on");
    }
    users->mode = set->mode;
    users->has_secret = set->token_secret.len > 0;
    memset(users->secret, 0, sizeof users->secret);
    if (users->has_secret) {
        memcpy(users->secret, set->token_secret.data, sizeof users->secret);
    }
    users->revision++;
    return 0;
}
