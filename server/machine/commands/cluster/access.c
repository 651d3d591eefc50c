#include "server/machine/commands/cluster/access.h"

#include "common/fiber.h"
#include "common/inline.h"
#include "common/reached.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/deadlines.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

const struct kv_users *kv_machine_users(const struct kv_machine *machine)
{
    return &machine->users;
}

const struct kv_quotas *kv_machine_quotas(const struct kv_machine *machine)
{
    return &machine->store.quotas;
}

void kv_machine_on_trial(struct kv_machine *machine, kv_trial_fn fn, void *arg)
{
    machine->on_trial = fn;
    machine->on_trial_arg = arg;
}

/* ---------------------------------------------------------------- the caller */

static void take_limits(struct kv_caller *caller, const struct kv_user *user)
{
    if (user) {
        caller->work_max = user->record->limits->work;
        caller->has_work_rate = user->record->limits->work_per_s != 0;
    }
}

KV_INLINE void
kv_caller_open(struct kv_machine *machine, uint64_t identity, struct kv_caller *ret_caller)
{
    struct kv_users *users = &machine->users;
    struct kv_user *user;

    *ret_caller = (struct kv_caller){.identity = identity, .mode = users->mode};
    /* Older versions know no owners. */
    if (identity == KV_IDENTITY_ADMINISTRATOR && kv_machine_version(machine) >= KV_USERS_VERSION) {
        ret_caller->user_id = KV_IDENTITY_ADMINISTRATOR;
        ret_caller->is_root = true;
        return;
    }
    if (identity == KV_IDENTITY_NOBODY && users->mode == KV__AUTH_MODE__AUTH_OFF) {
        take_limits(ret_caller, users->nobody);
        ret_caller->default_id = users->nobody ? users->nobody->record->id : 0;
        return;
    }
    user = kv_users_identify(users, identity);
    take_limits(ret_caller, user);
    if (user) {
        ret_caller->user_id = user->record->id;
        ret_caller->rights = kv_users_rights(users, user);
        ret_caller->rights->references++;
        ret_caller->is_root = ret_caller->rights->is_root;
    }
}

KV_INLINE void kv_caller_close(struct kv_caller *caller)
{
    kv_rights_release(caller->rights);
    *caller = (struct kv_caller){0};
}

const struct kv_spans *kv_caller_readable(const struct kv_caller *caller)
{
    static const struct kv_spans none;

    if (caller->mode != KV__AUTH_MODE__AUTH_ON || caller->is_root) {
        return NULL;
    }
    return caller->rights ? &caller->rights->read_keys : &none;
}

static int refuse_stranger(const struct kv_caller *caller, struct kv_error *ret_error)
{
    KV_REACHED("access-unauthenticated");
    return kv_error_set(ret_error,
                        KV_UNAUTHENTICATED,
                        caller->identity == KV_IDENTITY_NOBODY
                            ? "log in first: this cluster has users (kvctl --user NAME)"
                            : "this login has ended: log in again");
}

/* ---------------------------------------------------------------- owners */

/* A user may own seven eighths of what the other users leave. */
enum { OWNED_PER_FREE = 7 };

int kv_access_check_share(const struct kv_machine *machine,
                          enum kv_shared_limit limit,
                          struct kv_refusal *refusal)
{
    const struct kv_caller *caller = &machine->caller;
    const struct kv_user *user = kv_users_find_id(&machine->users, caller->user_id);
    const bool of_leases = limit == KV_SHARED_LEASES;
    const uint64_t most = of_leases ? machine->settings.leases : machine->settings.sessions;
    const uint64_t n_free = most - (of_leases ? machine->leases.heap.n : machine->sessions.n);
    const uint64_t n_owned = !user ? 0 : of_leases ? user->n_leases : user->n_sessions;

    if (!user || caller->mode != KV__AUTH_MODE__AUTH_ON || caller->is_root ||
        n_owned < OWNED_PER_FREE * n_free) {
        return 0;
    }
    refusal->hint.limit = (char *)(uintptr_t)(of_leases ? "lease-limit" : "session-limit");
    refusal->hint.limit_value = most;
    return kv_error_set(&refusal->error,
                        KV_BUSY,
                        "user %s has %" PRIu64 " %s, and the rest is for other users: end some, or "
                        "raise the setting %s",
                        user->record->name,
                        n_owned,
                        of_leases ? "leases" : "sessions",
                        refusal->hint.limit);
}

void kv_access_adopt_session(struct kv_machine *machine, struct kv_sessions_one *one)
{
    if (one->owner == 0 && machine->caller.user_id != 0) {
        kv_sessions_set_owner(&machine->sessions, one, machine->caller.user_id);
        kv_users_count_session(&machine->users, one->owner, 1);
    }
}

int kv_access_session(struct kv_machine *machine,
                      uint64_t session_id,
                      struct kv_sessions_one **ret_one,
                      struct kv_error *ret_error)
{
    const struct kv_caller *caller = &machine->caller;
    const bool is_on = caller->mode == KV__AUTH_MODE__AUTH_ON;
    struct kv_sessions_one *one = NULL;
    int status;

    if (is_on && caller->user_id == 0) {
        return refuse_stranger(caller, ret_error);
    }
    status = kv_session_find_live(machine, session_id, &one, ret_error);
    if (status != 0) {
        return status;
    }
    /* Not PERMISSION: the owner may have done the write under another login. */
    if (is_on && one->owner != 0 && one->owner != caller->user_id) {
        return kv_error_set(ret_error,
                            KV_SESSION_EXPIRED,
                            "session %" PRIu64 " belongs to another user: open a new one",
                            session_id);
    }
    kv_access_adopt_session(machine, one);
    *ret_one = one;
    return 0;
}

/* A lease without keys would belong to everybody, so it is for its owner alone. */
static bool writes_all_keys(const struct kv_machine *machine,
                            const struct kv_rights *rights,
                            const struct kv_machine_lease *lease,
                            uint64_t *looks)
{
    const int64_t id = kv_machine_lease_id(lease);
    struct kv_copies *copies = machine->store.lease_keys.copies;
    struct kv_slice key = kv_slice_of(NULL, 0);
    uint64_t n;

    if (kv_spans_hold(&rights->write_keys, key, NULL)) {
        return true;
    }
    n = kv_lease_keys_count(&machine->store, id);
    if ((n == 0 && lease->owner != 0) || n > KV_LEASE_KEYS_CHECKED_MAX ||
        *looks > KV_WORK_ELEMENTS_DEFAULT) {
        return false;
    }
    for (const size_t mark = kv_copies_mark(copies);
         kv_lease_keys_next(&machine->store, id, key, &key);) {
        key = kv_copies_keep_part(copies, mark, key);
        ++*looks;
        kv_fiber_step();
        if (!kv_spans_have(&rights->write_keys, key)) {
            return false;
        }
    }
    return true;
}

static bool may_use_lease(const struct kv_machine *machine,
                          struct kv_caller *caller,
                          const struct kv_machine_lease *lease)
{
    return !lease || lease->owner == caller->user_id ||
           writes_all_keys(machine, caller->rights, lease, &caller->lease_looks);
}

bool kv_access_sees_lease(struct kv_machine *machine, const struct kv_machine_lease *lease)
{
    return !kv_caller_readable(&machine->caller) || may_use_lease(machine, &machine->caller, lease);
}

/* ---------------------------------------------------------------- needs */

struct check {
    struct kv_machine *machine;
    struct kv_caller *caller;
    Kv__Request__CommandCase command;
    bool is_counted; /* in the mode AUTH_TRIAL */
    struct kv_error *ret_error;
};

/* Returns the name of the right that the caller lacks; NULL: none. */
static const char *lacked_right(const struct check *check, const struct kv_need *need)
{
    const struct kv_rights *rights = check->caller->rights;
    unsigned lack;

    switch (need->kind) {
    case KV_NEED_KEY:
    case KV_NEED_KEYS:
        lack = rights ? kv_rights_lack(rights, need) : need->rights;
        return lack & KV_RIGHT_WRITE ? "write" : lack || !rights ? "read" : NULL;
    case KV_NEED_TOPIC:
    case KV_NEED_TOPICS:
        lack = rights ? kv_rights_lack(rights, need) : need->rights;
        return lack & KV_RIGHT_WRITE ? "publish" : lack ? "subscribe" : NULL;
    case KV_NEED_LOGIN:
        return rights ? NULL : "login";
    case KV_NEED_OPERATE:
        return rights && rights->operates ? NULL : "operate";
    case KV_NEED_LEASE:
        return rights && may_use_lease(check->machine,
                                       check->caller,
                                       kv_leases_find(&check->machine->leases, need->lease_id))
                   ? NULL
                   : "lease";
    case KV_NEED_PASSWORD:
        /* A first password would be a way in that root has not given. */
        if (rights && rights->has_password &&
            kv_slice_equal(need->name, kv_slice_str(rights->name))) {
            return NULL;
        }
        break;
    case KV_NEED_ROOT:
        break;
    }
    return "root";
}

/* Says what was asked for in the words of the request alone. */
static void describe(const struct kv_need *need, const char *right, char *text, size_t size)
{
    const bool is_prefix = need->kind == KV_NEED_TOPICS ||
                           (need->range && need->range->special == KV__KEY_RANGE__SPECIAL__PREFIX);
    const char *to = strcmp(right, "read") == 0 || strcmp(right, "write") == 0 ? "" : " to";
    const char *names = to[0] ? "topics" : "keys";
    char name[KV_QUOTED_NAME_BYTES];

    kv_quote_name(need->name, name, sizeof name);
    if (need->kind == KV_NEED_KEY || need->kind == KV_NEED_TOPIC) {
        (void)snprintf(text, size, "%s%s %s", right, to, name);
    } else if (need->kind == KV_NEED_KEYS || need->kind == KV_NEED_TOPICS) {
        (void)snprintf(text,
                       size,
                       "%s%s all %s%s%s",
                       right,
                       to,
                       names,
                       need->name.size == 0 ? ""
                       : is_prefix          ? " that begin with "
                                            : " of the range from ",
                       need->name.size == 0 ? "" : name);
    } else if (need->kind == KV_NEED_LEASE) {
        (void)snprintf(
            text, size, "use lease %" PRId64 ", which is another user's", need->lease_id);
    } else {
        (void)snprintf(text,
                       size,
                       "do this without %s",
                       need->kind == KV_NEED_OPERATE ? "a role that has operate" : "the role root");
    }
}

static int refuse(const struct check *check, const struct kv_need *need, const char *right)
{
    char what[KV_QUOTED_NAME_BYTES + 64];

    KV_REACHED("access-refused");
    describe(need, right, what, sizeof what);
    return kv_error_set(check->ret_error,
                        KV_PERMISSION,
                        "user %s may not %s: kvctl whoami shows what it may",
                        check->caller->rights->name,
                        what);
}

static int check_need(void *arg, const struct kv_need *need)
{
    const struct check *check = arg;
    const struct kv_caller *caller = check->caller;
    const char *right = lacked_right(check, need);

    if (!right) {
        return 0;
    }
    if (caller->mode == KV__AUTH_MODE__AUTH_ON) {
        return caller->rights ? refuse(check, need, right)
                              : refuse_stranger(caller, check->ret_error);
    }
    if (check->is_counted && check->machine->on_trial) {
        check->machine->on_trial(
            check->machine->on_trial_arg,
            &(struct kv_trial_refusal){
                caller->rights ? caller->rights->name : "", right, need->name, check->command});
    }
    return 1; /* a request counts once */
}

static bool is_free(const struct kv_caller *caller)
{
    return caller->mode == KV__AUTH_MODE__AUTH_OFF || caller->is_root;
}

/* A command may pause in its check, as in its validation. */
static int check_need_as_step(void *arg, const struct kv_need *need)
{
    kv_fiber_step();
    return check_need(arg, need);
}

static int check_request(struct check *check, const Kv__Request *request, kv_need_fn fn)
{
    const bool is_link = check->caller->identity == KV_IDENTITY_LINK;
    int status;

    if (is_link != kv_command_needs_link(request)) {
        return kv_error_set(check->ret_error,
                            KV_PERMISSION,
                            is_link ? "a link may send only the commands of links"
                                    : "this command is for the links between shards alone");
    }
    if (is_link || is_free(check->caller)) {
        return 0;
    }
    /* A transaction without compares and operations has no needs. */
    if (check->caller->mode == KV__AUTH_MODE__AUTH_ON && !check->caller->rights &&
        kv_command_needs_login(request)) {
        return refuse_stranger(check->caller, check->ret_error);
    }
    status = kv_command_needs(request, fn, check);
    return status < 0 ? status : 0;
}

int kv_access_check(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_error *ret_error)
{
    struct check check = {
        machine, &machine->caller, request->command_case, machine->is_asked, ret_error};

    return check_request(&check, request, check_need_as_step);
}

int kv_access_check_lease(struct kv_machine *machine,
                          const Kv__Request *request,
                          int64_t lease_id,
                          struct kv_error *ret_error)
{
    const struct kv_need need = {.kind = KV_NEED_LEASE, .lease_id = lease_id};
    struct check check = {
        machine, &machine->caller, request->command_case, machine->is_asked, ret_error};
    const int status = is_free(check.caller) ? 0 : check_need(&check, &need);

    return status < 0 ? status : 0;
}

/* The secret of a stored access key is in these answers as it is, and outlasts `auth on`. */
static int check_reads_keys(const struct check *check)
{
    const bool reads_keys = check->command == KV__REQUEST__COMMAND_BACKUP ||
                            check->command == KV__REQUEST__COMMAND_BACKUP_RESUME ||
                            check->command == KV__REQUEST__COMMAND_LOG_READ;

    if (!reads_keys || check->machine->users.n_access_keys == 0 || check->caller->is_root) {
        return 0;
    }
    return kv_error_set(check->ret_error,
                        KV_PERMISSION,
                        "a backup contains stored access keys, so it needs a login with the role "
                        "root, also while users are not on: kvctl --user root, or --local");
}

int kv_machine_check_request(struct kv_machine *machine,
                             const Kv__Request *request,
                             struct kv_error *ret_error)
{
    struct kv_caller caller;
    struct check check = {machine, &caller, request->command_case, true, ret_error};
    int status;

    kv_caller_open(machine, request->identity, &caller);
    status = check_request(&check, request, check_need);
    status = status ? status : check_reads_keys(&check);
    kv_caller_close(&caller);
    return status;
}

int kv_machine_check_need(struct kv_machine *machine,
                          uint64_t identity,
                          Kv__Request__CommandCase command,
                          const struct kv_need *need,
                          struct kv_error *ret_error)
{
    struct kv_caller caller;
    struct check check = {machine, &caller, command, true, ret_error};
    int status;

    kv_caller_open(machine, identity, &caller);
    status = is_free(&caller) ? 0 : check_need(&check, need);
    kv_caller_close(&caller);
    return status < 0 ? status : 0;
}
