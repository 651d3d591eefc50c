/* The profile `users`: each client is one of eight users. The last client is root, who changes
 * users, roles, quotas and the mode at random; the others try so now and then. After the faults
 * root gives every user all rights. access.c judges the answers. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "server/machine/access/users.h"
#include "server/machine/store/quotas.h"
#include "tests/sim/check/queues.h"
#include "tests/support/c/allocate.h"

#include <string.h>

enum {
    USERS = 8,
    ROLES = 3,
    GRANTS_MAX = 3, /* in one command */
    MEMBERS_ONE_IN = 4,
    MEDDLING_PERCENT = 2, /* of the commands of other clients */
    LISTING_PERCENT = 8,  /* likewise: reads with permitted_only */
    REPAIR_PERCENT = 40,  /* of the changes of root: a user that cannot log in is set anew */
};

static const char *const user_names[USERS] = {
    "u0", "u1", "u2", "u3", "u4", "u5", "u6", KV_USER_DEFAULT};
static const char *const role_names[ROLES + 1] = {"r0", "r1", "r2", KV_ROLE_ROOT};

struct named_range {
    Kv__KeyRange__Special special;
    const char *start, *end;
};
#define PREFIX(text)                             \
    {                                            \
        KV__KEY_RANGE__SPECIAL__PREFIX, text, "" \
    }
#define BETWEEN(start, end)                      \
    {                                            \
        KV__KEY_RANGE__SPECIAL__NONE, start, end \
    }

/* They nest, overlap and adjoin among the keys of the load. No two spell the same range. */
static const struct named_range key_ranges[] = {
    PREFIX(""),
    PREFIX("key/"),
    PREFIX("key/0/"),
    PREFIX("key/1/"),
    PREFIX("key/2/"),
    PREFIX("a/"),
    PREFIX("a/l"),
    PREFIX("a/z/"),
    PREFIX("b/"),
    PREFIX("b/l/"),
    PREFIX("c/"),
    PREFIX(QUEUES_PREFIX),
    BETWEEN("a/", "a/m"),
    BETWEEN("a/m", "c/002"),
    BETWEEN("key/", "key/1/010"),
    BETWEEN("key/1/010", "key/3"),
    BETWEEN("key/0/000", ""),
    BETWEEN("key/1/001", ""),
    BETWEEN("b/l/1", ""),
    {KV__KEY_RANGE__SPECIAL__FROM_KEY, "c/", ""},
    {KV__KEY_RANGE__SPECIAL__FROM_KEY, "b/l/4", ""},
};
static const struct named_range topic_ranges[] = {
    PREFIX(""), PREFIX("t/"), PREFIX("u/"), PREFIX("e"), BETWEEN("t/1", ""), BETWEEN("t/", "t/2")};
static const char *const quota_prefixes[] = {
    "", "key/", "key/0/", "key/1/", "a/", "a/l", "a/h/", "b/", "b/l/", "c/", QUEUES_PREFIX};

struct drafting {
    struct sim *sim;
    struct kv_arena *arena;
    Kv__Request *request;
    const struct kv_machine *machine; /* the most advanced one; NULL: all nodes are down */
    bool is_root;
};

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_USERS, below);
}
#define ANY(sim, list) (list)[pick(sim, sizeof(list) / sizeof *(list))]

static bool chance(struct sim *sim, unsigned percent)
{
    return pick(sim, 100) < percent;
}

void sim_users_choose(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;

    profile->n_clients++;
    profile->change_percent = 20 + (unsigned)pick(sim, 70);
    profile->quota_percent = chance(sim, 70) ? 5 + (unsigned)pick(sim, 20) : 0;
    if (profile->session_ttl_ms > 0 && profile->queue_percent == 0 && chance(sim, 50)) {
        profile->queue_percent = 10 + (unsigned)pick(sim, 30);
        profile->queues = 1;
    }
    if (profile->little_credit == 0 && chance(sim, 50)) {
        profile->little_credit = 100;
    }
    if (pick(sim, MEMBERS_ONE_IN) == 0) {
        sim_members_choose(sim);
    }
    profile->has_first_root = !profile->is_upgraded && chance(sim, 50);
}

static bool is_root(const struct sim *sim, unsigned client)
{
    return client + 1 == sim->profile.n_clients;
}

const char *sim_users_name(const struct sim *sim, unsigned client)
{
    const char *name = user_names[(client + sim->options.seed) % USERS];

    if (!sim->history.access) {
        return NULL;
    }
    return is_root(sim, client) ? KV_ROLE_ROOT : strcmp(name, KV_USER_DEFAULT) == 0 ? NULL : name;
}

/* ---------------------------------------------------------------- parts */

static void *make(const struct drafting *drafting, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = kv_test_alloc(drafting->arena, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    return message;
}

/* Returns the empty command, which is that of the request now. */
static void *command(const struct drafting *drafting, Kv__Request__CommandCase number)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, number);

    drafting->request->command_case = number;
    drafting->request->put = make(drafting, field->descriptor); /* each is at this place */
    return drafting->request->put;
}

static char *text(const char *constant)
{
    return (char *)(uintptr_t)constant;
}

static ProtobufCBinaryData bytes(const char *constant)
{
    return (ProtobufCBinaryData){strlen(constant), (uint8_t *)text(constant)};
}

static char **list_of(const struct drafting *drafting, const char *name)
{
    char **list = kv_test_alloc(drafting->arena, sizeof *list);

    list[0] = text(name);
    return list;
}

static Kv__KeyRange *range_of(const struct drafting *drafting, struct named_range named)
{
    Kv__KeyRange *range = make(drafting, &kv__key_range__descriptor);

    range->special = named.special;
    range->start = bytes(named.start);
    range->end = bytes(named.end);
    return range;
}

static Kv__Grant *full_grant(const struct drafting *drafting, bool topics)
{
    Kv__Grant *grant = make(drafting, &kv__grant__descriptor);

    grant->range = range_of(drafting, key_ranges[0]);
    grant->topics = topics;
    grant->read = grant->write = true;
    return grant;
}

static Kv__Grant *any_grant(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    Kv__Grant *grant = full_grant(drafting, chance(sim, 20));

    if (chance(sim, 85)) {
        grant->range =
            range_of(drafting, grant->topics ? ANY(sim, topic_ranges) : ANY(sim, key_ranges));
    }
    if (chance(sim, 40)) {
        grant->read = chance(sim, 50);
        grant->write = !grant->read;
    }
    return grant;
}

static Kv__GrantChange *new_change(const struct drafting *drafting)
{
    Kv__GrantChange *change = make(drafting, &kv__grant_change__descriptor);

    change->grant = kv_test_alloc(drafting->arena, GRANTS_MAX * sizeof(Kv__Grant *));
    change->revoke = kv_test_alloc(drafting->arena, sizeof(Kv__Grant *));
    return change;
}

static Kv__GrantChange *all_rights(const struct drafting *drafting)
{
    Kv__GrantChange *change = new_change(drafting);

    change->grant[change->n_grant++] = full_grant(drafting, false);
    change->grant[change->n_grant++] = full_grant(drafting, true);
    return change;
}

/* A revocation mostly names one of the grants that there are. */
static Kv__GrantChange *
any_change(const struct drafting *drafting, Kv__Grant *const *held, size_t n)
{
    struct sim *sim = drafting->sim;
    Kv__GrantChange *change = new_change(drafting);
    size_t n_grants = 1 + pick(sim, GRANTS_MAX);

    change->clear_keys = chance(sim, 15);
    change->clear_topics = chance(sim, 10);
    if (chance(sim, 40)) {
        Kv__Grant *revoked = change->revoke[change->n_revoke++] = any_grant(drafting);
        const Kv__Grant *like = n > 0 ? held[pick(sim, n)] : revoked;

        revoked->range = like->range;
        revoked->topics = like->topics;
        if (chance(sim, 30)) {
            revoked->read = revoked->write = false;
        }
        change->clear_keys = change->clear_topics = false;
        n_grants--;
    }
    while (change->n_grant < n_grants) {
        change->grant[change->n_grant++] = any_grant(drafting);
    }
    return change;
}

/* ---------------------------------------------------------------- the state */

static const struct kv_machine *newest_machine(const struct sim *sim)
{
    const struct kv_machine *newest = NULL;

    for (unsigned i = 1; i <= sim->profile.n_nodes; i++) {
        const struct kv_machine *machine = sim->nodes[i].is_up ? sim->nodes[i].node->machine : NULL;

        if (machine &&
            (!newest || kv_machine_applied_index(machine) > kv_machine_applied_index(newest))) {
            newest = machine;
        }
    }
    return newest;
}

static const struct kv_user *find_user(const struct kv_machine *machine, const char *name)
{
    return machine ? kv_users_find(kv_machine_users(machine), name) : NULL;
}

static bool can_log_in(const struct kv_user *user)
{
    return user && strcmp(user->record->name, KV_USER_DEFAULT) == 0
               ? user->record->enabled && !user->record->has_password
               : sim_login_works(user);
}

static bool has_all_rights(const struct kv_user *user)
{
    unsigned n = 0;

    for (size_t i = 0; i < user->record->n_grants; i++) {
        const Kv__Grant *grant = user->record->grants[i];

        n += grant->range->start.len == 0 && grant->read && grant->write;
    }
    return n == 2;
}

/* Returns a user that cannot log in or, after the faults, lacks a right; NULL: none. */
static const char *hindered_user(const struct sim *sim, const struct kv_machine *machine)
{
    for (unsigned i = 0; i < USERS; i++) {
        const char *name = user_names[(i + sim->options.seed) % USERS];
        const struct kv_user *user = find_user(machine, name);

        if (!can_log_in(user) || (sim->has_healed && !has_all_rights(user))) {
            return name;
        }
    }
    return NULL;
}

static bool knows_users(const struct kv_machine *machine)
{
    return machine && kv_machine_version(machine) >= KV_USERS_VERSION;
}

bool sim_users_are_settled(const struct sim *sim)
{
    const struct kv_machine *machine = newest_machine(sim);

    if (!sim->history.access) {
        return true;
    }
    /* A change from the time of the faults may still come. */
    for (size_t i = 0; i < sim->history.n_calls; i++) {
        const struct history_call *call = &sim->history.calls[i];

        if (!call->has_returned && !call->internal && call->called_ns <= sim->end_ns) {
            return false;
        }
    }
    return !knows_users(machine) ||
           (!hindered_user(sim, machine) && kv_machine_quotas(machine)->n == 0);
}

/* ---------------------------------------------------------------- changes */

static Kv__UserSet *set_password(const struct drafting *drafting, const char *name)
{
    Kv__UserSet *set = command(drafting, KV__REQUEST__COMMAND_USER_SET);

    set->name = text(name);
    if (strcmp(name, KV_USER_DEFAULT) == 0) {
        set->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set->no_password = true;
    } else {
        set->secret_case = KV__USER_SET__SECRET_PASSWORD;
        set->password = bytes(SIM_PASSWORD);
    }
    return set;
}

static void set_root(const struct drafting *drafting)
{
    Kv__UserSet *set = set_password(drafting, KV_ROLE_ROOT);

    set->add_roles = list_of(drafting, KV_ROLE_ROOT);
    set->n_add_roles = 1;
}

static void repair_user(const struct drafting *drafting, const char *name)
{
    Kv__UserSet *set = set_password(drafting, name);

    if (can_log_in(find_user(drafting->machine, name))) {
        set->secret_case = KV__USER_SET__SECRET__NOT_SET;
    }
    set->set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
    set->enabled = true;
    set->grants = drafting->sim->has_healed || chance(drafting->sim, 50)
                      ? all_rights(drafting)
                      : any_change(drafting, NULL, 0);
}

static void end_logins(const struct drafting *drafting, Kv__UserSet *set)
{
    switch (pick(drafting->sim, 6)) {
    case 0:
        set->set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
        set->enabled = false;
        break;
    case 1:
    case 2:
        set->secret_case = KV__USER_SET__SECRET_PASSWORD;
        /* libkv would adopt a password that it sets for its own user. */
        set->password =
            bytes(drafting->is_root && chance(drafting->sim, 30) ? "another" : SIM_PASSWORD);
        break;
    default:
        set->logout = true;
        break;
    }
}

/* Adds a second password, or removes the older of two. Clients log in by the newer one: it has the
 * same text, and another salt. */
static void rotate(const struct drafting *drafting, const struct kv_user *user, Kv__UserSet *set)
{
    Kv__Password **list = kv_test_alloc(drafting->arena, sizeof(void *));
    Kv__Password *password = *list = kv_test_alloc(drafting->arena, sizeof *password);

    kv__password__init(password);
    if (user->secrets.n_passwords == 1) {
        password->secret_case = KV__PASSWORD__SECRET_PLAIN;
        password->plain = bytes(SIM_PASSWORD);
        set->add_passwords = list;
        set->n_add_passwords = 1;
    } else {
        const char *older = user->secrets.passwords[0].verifier;
        const size_t size = strlen(older) + 1;

        password->secret_case = KV__PASSWORD__SECRET_VERIFIER;
        password->verifier = memcpy(kv_test_alloc(drafting->arena, size), older, size);
        set->remove_passwords = list;
        set->n_remove_passwords = 1;
    }
}

static void change_user(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    Kv__UserSet *set = command(drafting, KV__REQUEST__COMMAND_USER_SET);
    const char *role = role_names[pick(sim, ROLES + chance(sim, 30))];
    const uint64_t throw = pick(sim, 20);
    const struct kv_user *user;

    set->name = text(ANY(sim, user_names));
    set->if_present = chance(sim, 30);
    user = find_user(drafting->machine, set->name);
    if (throw < 9) {
        set->grants = user ? any_change(drafting, user->record->grants, user->record->n_grants)
                           : any_change(drafting, NULL, 0);
    } else if (throw < 11 && drafting->is_root && user && user->secrets.n_passwords > 0 &&
               kv_machine_has(drafting->machine, KV_SINCE_ROTATION)) {
        rotate(drafting, user, set);
    } else if (throw < 14) {
        end_logins(drafting, set);
    } else if (throw < 17) {
        set->clear_roles = chance(sim, 30);
        set->add_roles = list_of(drafting, role);
        set->n_add_roles = 1;
    } else if (throw < 19) {
        set->remove_roles = list_of(drafting, role);
        set->n_remove_roles = 1;
    } else {
        set->set_leases_case = KV__USER_SET__SET_LEASES_LEASES;
        set->leases = pick(sim, 3);
    }
}

static void change_role(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    Kv__RoleSet *set = command(drafting, KV__REQUEST__COMMAND_ROLE_SET);
    const struct kv_users_role *role;

    set->name = text(role_names[pick(sim, ROLES)]);
    role = drafting->machine ? kv_users_find_role(kv_machine_users(drafting->machine), set->name)
                             : NULL;
    set->grants = role ? any_change(drafting, role->record->grants, role->record->n_grants)
                       : any_change(drafting, NULL, 0);
    if (chance(sim, 30)) {
        set->set_operate_case = KV__ROLE_SET__SET_OPERATE_OPERATE;
        set->operate = chance(sim, 60);
    }
}

static Kv__QuotaSet *set_quota(const struct drafting *drafting, ProtobufCBinaryData prefix)
{
    Kv__QuotaSet *set = command(drafting, KV__REQUEST__COMMAND_QUOTA_SET);

    set->quota = make(drafting, &kv__quota__descriptor);
    set->quota->prefix = prefix;
    return set;
}

static void change_quota(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    Kv__QuotaSet *set = set_quota(drafting, bytes(ANY(sim, quota_prefixes)));

    set->remove = chance(sim, 30);
    set->quota->keys = chance(sim, 50) ? pick(sim, 30) : 0;
    set->quota->bytes = chance(sim, 50) ? pick(sim, 40 * (50 + sim->profile.value_max)) : 0;
    set->quota->leased_keys = pick(sim, 4);
}

static void set_mode(const struct drafting *drafting, Kv__AuthMode mode)
{
    ((Kv__AuthSet *)command(drafting, KV__REQUEST__COMMAND_AUTH_SET))->mode = mode;
}

static void change_anything(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    const uint64_t throw = pick(sim, 100);

    if (chance(sim, sim->profile.quota_percent)) {
        change_quota(drafting);
    } else if (throw < 62) {
        change_user(drafting);
    } else if (throw < 82) {
        change_role(drafting);
    } else if (throw < 85) {
        ((Kv__RoleDelete *)command(drafting, KV__REQUEST__COMMAND_ROLE_DELETE))->name =
            text(role_names[pick(sim, ROLES)]);
    } else if (throw < 91) {
        ((Kv__UserDelete *)command(drafting, KV__REQUEST__COMMAND_USER_DELETE))->name =
            text(chance(sim, 90) ? ANY(sim, user_names) : KV_ROLE_ROOT);
    } else if (throw < 94) {
        set_root(drafting);
    } else {
        set_mode(drafting, (Kv__AuthMode)pick(sim, KV__AUTH_MODE__AUTH_ON + 1));
    }
}

/* ---------------------------------------------------------------- clients */

static bool draft_as_root(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    const char *hindered = hindered_user(sim, drafting->machine);

    if (!knows_users(drafting->machine) || !chance(sim, sim->profile.change_percent)) {
        /* A cluster that does not know users yet must refuse the command. */
        if (!chance(sim, 5)) {
            return false;
        }
        change_anything(drafting);
    } else if (!find_user(drafting->machine, KV_ROLE_ROOT)) {
        set_root(drafting);
    } else if (kv_machine_users(drafting->machine)->mode != KV__AUTH_MODE__AUTH_ON &&
               chance(sim, 30)) {
        set_mode(drafting, KV__AUTH_MODE__AUTH_ON);
    } else if (hindered && chance(sim, REPAIR_PERCENT)) {
        repair_user(drafting, hindered);
    } else {
        change_anything(drafting);
    }
    return true;
}

static bool draft_settling(const struct drafting *drafting)
{
    const char *hindered = hindered_user(drafting->sim, drafting->machine);
    const struct kv_quotas *quotas = kv_machine_quotas(drafting->machine);

    if (hindered) {
        repair_user(drafting, hindered);
    } else if (quotas->n > 0) {
        set_quota(drafting,
                  (ProtobufCBinaryData){quotas->sorted[0]->prefix_size, quotas->sorted[0]->prefix})
            ->remove = true;
    }
    return hindered || quotas->n > 0;
}

static void draft_listing(const struct drafting *drafting)
{
    struct sim *sim = drafting->sim;
    Kv__KeyRange *keys = range_of(drafting, chance(sim, 50) ? key_ranges[0] : ANY(sim, key_ranges));
    const int64_t at_revision = chance(sim, 20) ? sim->known_revision : 0;
    Kv__Range *range;

    if (chance(sim, 20)) {
        Kv__Count *count = command(drafting, KV__REQUEST__COMMAND_COUNT);

        count->range = keys;
        count->at_revision = at_revision;
        count->permitted_only = true;
        return;
    }
    range = command(drafting, KV__REQUEST__COMMAND_RANGE);
    range->range = keys;
    range->at_revision = at_revision;
    range->permitted_only = true;
    range->keys_only = sim->profile.large_percent > 0 || chance(sim, 50);
    range->descending = chance(sim, 40);
    range->limit = chance(sim, 30) ? 1 + pick(sim, 10) : 0;
    range->stream = chance(sim, 40);
    range->credit = range->stream ? KV_CLIENT_STREAM_CREDIT_BYTES : 0;
    range->count_only = !range->stream && chance(sim, 20);
}

bool sim_users_draft(struct sim_client *client, struct kv_arena *arena, Kv__Request *request)
{
    struct sim *sim = client->sim;
    const struct drafting drafting = {
        sim, arena, request, newest_machine(sim), is_root(sim, client->id)};
    const char *name = sim_users_name(sim, client->id);

    if (sim->has_healed) {
        return drafting.is_root && knows_users(drafting.machine) && draft_settling(&drafting);
    }
    if (drafting.is_root) {
        return draft_as_root(&drafting);
    }
    if (chance(sim, LISTING_PERCENT)) {
        draft_listing(&drafting);
    } else if (client->id < sim->profile.n_readers || !chance(sim, MEDDLING_PERCENT)) {
        return false;
    } else if (chance(sim, 30)) {
        (void)set_password(&drafting, name && chance(sim, 70) ? name : ANY(sim, user_names));
    } else {
        change_anything(&drafting);
    }
    return true;
}

void sim_users_hold(struct sim_client *client)
{
    struct sim *sim = client->sim;

    if (client->held_id != 0 && (sim->has_healed || chance(sim, 20))) {
        kv_session_hold(client->session, sim->now_ns, client->held_id, false);
        client->held_id = 0;
    } else if (client->held_id == 0 && !sim->has_healed && sim->history.n_calls > 0) {
        const struct history_call *call = &sim->history.calls[sim->history.n_calls - 1];

        if (call->client == client->id && call->cls == KV_COMMAND_STREAM && !call->has_returned) {
            client->held_id = client->last_id;
            kv_session_hold(client->session, sim->now_ns, client->held_id, true);
        }
    }
}
