#include "tests/sim/check/policy.h"

#include "common/assert.h"
#include "common/status.h"

#include <stdio.h>
#include <string.h>

enum { READ = POLICY_READ, WRITE = POLICY_WRITE, BOTH = READ | WRITE };

/* ---------------------------------------------------------------- ranges */

static struct policy_bound bound_of(const uint8_t *data, size_t size)
{
    struct policy_bound bound = {.size = size < POLICY_TEXT_BYTES ? size : POLICY_TEXT_BYTES - 1};

    if (bound.size > 0) {
        memcpy(bound.data, data, bound.size);
    }
    return bound;
}

static int compare(const struct policy_bound *a, const struct policy_bound *b)
{
    return kv_slice_compare(kv_slice_of(a->data, a->size), kv_slice_of(b->data, b->size));
}

static struct policy_range range_of_key(const uint8_t *data, size_t size)
{
    struct policy_range range = {bound_of(data, size), bound_of(data, size)};

    range.end.data[range.end.size++] = 0;
    return range;
}

static struct policy_range range_of_prefix(const uint8_t *data, size_t size)
{
    struct policy_range range = {bound_of(data, size), bound_of(data, size)};

    while (range.end.size > 0 && ++range.end.data[range.end.size - 1] == 0) {
        range.end.size--;
    }
    return range;
}

static struct policy_range range_of(const Kv__KeyRange *range)
{
    if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        return range_of_prefix(range->start.data, range->start.len);
    }
    if (range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0) {
        return range_of_key(range->start.data, range->start.len);
    }
    return (struct policy_range){bound_of(range->start.data, range->start.len),
                                 bound_of(range->end.data, range->end.len)};
}

/* ---------------------------------------------------------------- changes */

static struct policy_holder *find(struct policy *policy, const char *name, bool is_role)
{
    for (size_t i = 0; i < policy->n_holders; i++) {
        if (policy->holders[i].is_role == is_role && strcmp(policy->holders[i].name, name) == 0) {
            return &policy->holders[i];
        }
    }
    return NULL;
}

static void set_text(char *text, const char *value)
{
    KV_ASSERT(snprintf(text, POLICY_TEXT_BYTES, "%s", value) < POLICY_TEXT_BYTES);
}

static struct policy_holder *find_or_add(struct policy *policy, const char *name, bool is_role)
{
    struct policy_holder *holder = find(policy, name, is_role);

    if (!holder) {
        KV_ASSERT(policy->n_holders < POLICY_HOLDERS_MAX);
        holder = &policy->holders[policy->n_holders++];
        *holder = (struct policy_holder){.is_role = is_role, .is_enabled = true};
        set_text(holder->name, name);
    }
    return holder;
}

static void drop(struct policy *policy, const char *name, bool is_role)
{
    struct policy_holder *holder = find(policy, name, is_role);

    if (holder) {
        memmove(holder, &policy->holders[--policy->n_holders], sizeof *holder);
    }
}

/* Adds one without rights if there is none of this range. */
static struct policy_grant *grant_like(struct policy_holder *holder, const Kv__Grant *like)
{
    const struct policy_range range = range_of(like->range);

    for (size_t i = 0; i < holder->n_grants; i++) {
        struct policy_grant *grant = &holder->grants[i];

        if (grant->topics == (bool)like->topics &&
            compare(&grant->range.start, &range.start) == 0 &&
            compare(&grant->range.end, &range.end) == 0) {
            return grant;
        }
    }
    KV_ASSERT(holder->n_grants < POLICY_GRANTS_MAX);
    holder->grants[holder->n_grants] = (struct policy_grant){range, like->topics, 0};
    return &holder->grants[holder->n_grants++];
}

static unsigned rights_of(const Kv__Grant *grant)
{
    return (grant->read ? READ : 0u) | (grant->write ? WRITE : 0u);
}

static void change_grants(struct policy_holder *holder, const Kv__GrantChange *change)
{
    if (!change) {
        return;
    }
    for (size_t i = 0; i < holder->n_grants; i++) {
        if (holder->grants[i].topics ? change->clear_topics : change->clear_keys) {
            holder->grants[i].rights = 0;
        }
    }
    for (size_t i = 0; i < change->n_revoke; i++) {
        const unsigned named = rights_of(change->revoke[i]);

        grant_like(holder, change->revoke[i])->rights &= named ? ~named : 0;
    }
    for (size_t i = 0; i < change->n_grant; i++) {
        grant_like(holder, change->grant[i])->rights |= rights_of(change->grant[i]);
    }
}

static bool has_role(const struct policy_holder *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

static void take_role(struct policy_holder *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            memmove(user->roles[i], user->roles[--user->n_roles], POLICY_TEXT_BYTES);
        }
    }
}

static uint64_t new_identity(struct policy *policy)
{
    return POLICY_ADMINISTRATOR + ++policy->n_identities;
}

static void add_password(struct policy_holder *user, const char *verifier)
{
    for (size_t i = 0; i < user->n_passwords; i++) {
        if (strcmp(user->passwords[i].verifier, verifier) == 0) {
            return;
        }
    }
    KV_ASSERT(user->n_passwords < POLICY_PASSWORDS_MAX);
    user->passwords[user->n_passwords].identity = 0;
    set_text(user->passwords[user->n_passwords++].verifier, verifier);
}

/* The simulator names one password a request. Returns whether the user's own identity ends: a
 * password with it has gone, or `secret` has replaced all. */
static bool change_passwords(struct policy_holder *user, const Kv__UserSet *set)
{
    const char *only = set->secret_case == KV__USER_SET__SECRET_VERIFIER ? set->verifier : "";
    const char *removed = set->n_remove_passwords > 0 ? set->remove_passwords[0]->verifier : "";
    bool is_own_gone = false;
    size_t n = 0;

    for (size_t i = 0; i < user->n_passwords; i++) {
        const struct policy_password one = user->passwords[i];

        if (set->secret_case ? strcmp(one.verifier, only) == 0
                             : strcmp(one.verifier, removed) != 0) {
            user->passwords[n++] = one;
        } else {
            is_own_gone |= one.identity == user->identity;
        }
    }
    is_own_gone |= set->secret_case && n == 0 && user->n_passwords > 0;
    user->n_passwords = n;
    if (only[0] || set->n_add_passwords > 0) {
        add_password(user, only[0] ? only : set->add_passwords[0]->verifier);
    }
    return is_own_gone;
}

static void set_user(struct policy *policy, const Kv__UserSet *set)
{
    struct policy_holder *user = find_or_add(policy, set->name, false);
    const bool is_enabled = set->set_enabled_case ? set->enabled : user->is_enabled;
    const bool ends_all = user->id == 0 || set->logout || (user->is_enabled && !is_enabled);
    const bool is_own_gone = change_passwords(user, set);
    const bool is_alone = user->n_passwords == 1 && user->passwords[0].identity == 0;
    const uint64_t former = user->identity;

    if (ends_all || is_own_gone || is_alone) {
        user->identity = new_identity(policy);
        user->id = user->id ? user->id : user->identity;
    }
    for (size_t i = 0; i < user->n_passwords; i++) {
        uint64_t *identity = &user->passwords[i].identity;

        *identity = is_alone || *identity == former ? user->identity
                    : ends_all || *identity == 0    ? new_identity(policy)
                                                    : *identity;
    }
    user->is_enabled = is_enabled;
    user->leases_max = set->set_leases_case ? set->leases : user->leases_max;
    user->n_roles = set->clear_roles ? 0 : user->n_roles;
    for (size_t i = 0; i < set->n_remove_roles; i++) {
        take_role(user, set->remove_roles[i]);
    }
    for (size_t i = 0; i < set->n_add_roles; i++) {
        if (!has_role(user, set->add_roles[i])) {
            KV_ASSERT(user->n_roles < POLICY_ROLES_MAX);
            set_text(user->roles[user->n_roles++], set->add_roles[i]);
        }
    }
    change_grants(user, set->grants);
}

static void set_role(struct policy *policy, const Kv__RoleSet *set)
{
    struct policy_holder *role = find_or_add(policy, set->name, true);

    role->operates = set->set_operate_case ? set->operate : role->operates;
    change_grants(role, set->grants);
}

void policy_apply(struct policy *policy, const Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_AUTH_SET:
        policy->mode = request->auth_set->mode;
        break;
    case KV__REQUEST__COMMAND_USER_SET:
        set_user(policy, request->user_set);
        break;
    case KV__REQUEST__COMMAND_USER_DELETE:
        drop(policy, request->user_delete->name, false);
        break;
    case KV__REQUEST__COMMAND_ROLE_SET:
        set_role(policy, request->role_set);
        break;
    case KV__REQUEST__COMMAND_ROLE_DELETE:
        drop(policy, request->role_delete->name, true);
        for (size_t i = 0; i < policy->n_holders; i++) {
            take_role(&policy->holders[i], request->role_delete->name);
        }
        break;
    default:
        break;
    }
}

/* ---------------------------------------------------------------- rights */

static bool has_identity(const struct policy_holder *user, uint64_t identity)
{
    for (size_t i = 0; i < user->n_passwords; i++) {
        if (user->passwords[i].identity == identity) {
            return true;
        }
    }
    return user->identity == identity;
}

const struct policy_holder *policy_user(const struct policy *policy, uint64_t identity)
{
    if (identity == 0 && policy->mode == KV__AUTH_MODE__AUTH_OFF) {
        return NULL;
    }
    for (size_t i = 0; i < policy->n_holders; i++) {
        const struct policy_holder *user = &policy->holders[i];

        if (!user->is_role && user->is_enabled &&
            (identity == 0 ? strcmp(user->name, "default") == 0 && user->n_passwords == 0
                           : has_identity(user, identity))) {
            return user;
        }
    }
    return NULL;
}

uint64_t policy_owner(const struct policy *policy, uint64_t identity)
{
    const struct policy_holder *user = policy_user(policy, identity);

    return identity == POLICY_ADMINISTRATOR ? POLICY_ADMINISTRATOR : user ? user->id : 0;
}

bool policy_is_stranger(const struct policy *policy, uint64_t identity)
{
    return policy->mode == KV__AUTH_MODE__AUTH_ON && policy_owner(policy, identity) == 0;
}

static bool is_root(const struct policy *policy, uint64_t identity)
{
    const struct policy_holder *user = policy_user(policy, identity);

    return identity == POLICY_ADMINISTRATOR || (user && has_role(user, "root"));
}

bool policy_is_free(const struct policy *policy, uint64_t identity)
{
    return policy->mode != KV__AUTH_MODE__AUTH_ON || is_root(policy, identity);
}

struct asking {
    const struct policy *policy;
    const struct policy_holder *user;
    policy_lease_fn may_use_lease;
    const void *arg;
    uint64_t identity;
};

static bool counts(const struct asking *asking, const struct policy_holder *holder)
{
    return holder == asking->user || (holder->is_role && has_role(asking->user, holder->name));
}

static const struct policy_grant *
grant_at(const struct asking *asking, const struct policy_bound *at, bool topics, unsigned right)
{
    for (size_t i = 0; asking->user && i < asking->policy->n_holders; i++) {
        const struct policy_holder *holder = &asking->policy->holders[i];
        const size_t n = counts(asking, holder) ? holder->n_grants : 0;

        for (const struct policy_grant *grant = holder->grants; grant < holder->grants + n;
             grant++) {
            if (grant->topics == topics && grant->rights & right &&
                compare(&grant->range.start, at) <= 0 &&
                (grant->range.end.size == 0 || compare(at, &grant->range.end) < 0)) {
                return grant;
            }
        }
    }
    return NULL;
}

/* Steps from grant to grant until the range is crossed. */
static bool
has_right(const struct asking *asking, struct policy_range range, bool topics, unsigned right)
{
    const struct policy_grant *grant;

    while ((grant = grant_at(asking, &range.start, topics, right))) {
        if (grant->range.end.size == 0 ||
            (range.end.size > 0 && compare(&range.end, &grant->range.end) <= 0)) {
            return true;
        }
        range.start = grant->range.end;
    }
    return false;
}

static bool
has(const struct asking *asking, struct policy_range range, bool topics, unsigned rights)
{
    return (!(rights & READ) || has_right(asking, range, topics, READ)) &&
           (!(rights & WRITE) || has_right(asking, range, topics, WRITE));
}

bool policy_may(const struct policy *policy,
                uint64_t identity,
                struct kv_slice key,
                unsigned rights)
{
    const struct asking asking = {.policy = policy, .user = policy_user(policy, identity)};

    return policy_is_free(policy, identity) ||
           has(&asking, range_of_key(key.data, key.size), false, rights);
}

bool policy_may_write_all(const struct policy *policy, uint64_t identity)
{
    const struct asking asking = {.policy = policy, .user = policy_user(policy, identity)};

    return policy_is_free(policy, identity) || has(&asking, range_of_prefix(NULL, 0), false, WRITE);
}

/* ---------------------------------------------------------------- what commands need */

/* Commands by what they need. The first three lists say so of the fields key, keys, pairs, range
 * and ranges. */
static const char reading[] =
    " sort bits_get bit_count bit_find bit_combine hll_count geo_get geo_search json_read"
    " stream_len stream_range stream_read stream_info stream_dump group_pending"
    " get strlen get_range get_many exists count range type copy ttl key_size key_random"
    " key_history digest counter_get hash_get hash_get_all hash_exists hash_len hash_scan "
    "hash_names"
    " hash_random hash_ttl list_range list_index list_len set_has set_members set_len set_random"
    " set_combine zset_score zset_rank zset_range zset_count zset_combine zset_random watch dump ";
static const char writing[] =
    " hll_add geo_add"
    " stream_add stream_trim stream_delete stream_set stream_load group_set group_consumer "
    "group_ack"
    " put append set_range put_many delete touch expire persist counter_set hash_set hash_delete"
    " hash_expire list_push list_set list_insert list_remove list_trim set_add set_remove zset_add"
    " zset_remove zset_remove_range limiter_acquire restore ";
static const char both[] =
    " bits hll_merge json_edit"
    " group_read group_claim"
    " getset getdel rename counter_add decimal_add hash_add list_pop list_move set_pop zset_pop ";
static const char logged_in[] = " config_list config_get status subscribers member_list "
                                "session_open session_renew session_close"
                                " session_cancel lease_grant lease_keep_alive lease_list who_am_i"
                                " script script_read script_load script_exists library_list ";
static const char operating[] =
    " config_set compact leader_transfer cluster_upgrade upgrade_without member_add member_remove"
    " member_promote member_update snapshot_now quota_set quota_list usage_report script_flush"
    " protect protect_list activity ";
/* Fields with which a write tells, or depends on, what was there. */
static const char telling[] = " return_previous return_value increment if_value if_mod_revision ";

static bool is_among(const char *name, const char *names)
{
    for (const char *at = strstr(names, name); at; at = strstr(at + 1, name)) {
        if (at[-1] == ' ' && at[strlen(name)] == ' ') {
            return true;
        }
    }
    return false;
}

static const void *member_of(const ProtobufCMessage *message, unsigned offset)
{
    return (const uint8_t *)message + offset;
}

/* Of a member of a oneof, or a bool. */
static bool is_set(const ProtobufCMessage *command, const ProtobufCFieldDescriptor *field)
{
    return field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF
               ? *(const uint32_t *)member_of(command, field->quantifier_offset) == field->id
               : *(const protobuf_c_boolean *)member_of(command, field->offset);
}

static unsigned rights_needed(const ProtobufCMessage *command, unsigned rights)
{
    for (unsigned i = 0; i < command->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &command->descriptor->fields[i];

        if (is_among(field->name, telling) && is_set(command, field)) {
            rights |= READ;
        } else if (strcmp(field->name, "permitted_only") == 0 && is_set(command, field)) {
            return 0;
        }
    }
    return rights;
}

/* An empty key is one that is absent, or invalid. */
static bool has_key(const struct asking *asking, ProtobufCBinaryData key, unsigned rights)
{
    return key.len == 0 || has(asking, range_of_key(key.data, key.len), false, rights);
}

static bool has_range(const struct asking *asking, const Kv__KeyRange *range, unsigned rights)
{
    return !range || has(asking, range_of(range), false, rights);
}

/* A pattern of a sort names all keys that begin with the text before its star. */
static bool has_pattern(const struct asking *asking, ProtobufCBinaryData pattern)
{
    const uint8_t *star = pattern.len > 0 ? memchr(pattern.data, '*', pattern.len) : NULL;

    return !star ||
           has(asking, range_of_prefix(pattern.data, (size_t)(star - pattern.data)), false, READ);
}

/* A pop with `keys` ignores its `key`. */
static bool is_ignored(const ProtobufCMessage *command, const ProtobufCFieldDescriptor *field)
{
    const ProtobufCFieldDescriptor *keys =
        protobuf_c_message_descriptor_get_field_by_name(command->descriptor, "keys");

    return strcmp(field->name, "key") == 0 && keys &&
           *(const size_t *)member_of(command, keys->quantifier_offset) > 0;
}

static bool allows_field(const struct asking *asking,
                         const ProtobufCMessage *command,
                         const ProtobufCFieldDescriptor *field,
                         unsigned rights)
{
    const bool is_list = field->label == PROTOBUF_C_LABEL_REPEATED;
    const size_t n = is_list ? *(const size_t *)member_of(command, field->quantifier_offset) : 1;
    const void *member = member_of(command, field->offset);
    const void *items = is_list ? *(const void *const *)member : member;
    bool allows = true;

    for (size_t i = 0; i < n && allows; i++) {
        if (is_among(field->name, " key keys ")) {
            allows = has_key(asking, ((const ProtobufCBinaryData *)items)[i], rights);
        } else if (strcmp(field->name, "sources") == 0) {
            allows = has_key(asking, ((const ProtobufCBinaryData *)items)[i], READ);
        } else if (command->descriptor == &kv__sort__descriptor &&
                   is_among(field->name, " by get ")) {
            allows = has_pattern(asking, ((const ProtobufCBinaryData *)items)[i]);
        } else if (is_among(field->name, " to store ")) {
            allows = has_key(asking, *(const ProtobufCBinaryData *)items, WRITE);
        } else if (field->descriptor == &kv__key_range__descriptor) {
            allows = has_range(asking, ((const Kv__KeyRange *const *)items)[i], rights);
        } else if (command->descriptor == &kv__put_many__descriptor &&
                   strcmp(field->name, "pairs") == 0) {
            allows = has_key(asking, ((const Kv__PutMany *)command)->pairs[i]->key, rights);
        } else if (strcmp(field->name, "lease_id") == 0 && is_set(command, field)) {
            allows = asking->may_use_lease(asking->arg, asking->identity, *(const int64_t *)items);
        }
    }
    return allows;
}

static bool allows_keys(const struct asking *asking, const ProtobufCMessage *command, unsigned base)
{
    const unsigned rights = rights_needed(command, base);

    for (unsigned i = 0; i < command->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &command->descriptor->fields[i];

        if (!is_ignored(command, field) && !allows_field(asking, command, field, rights)) {
            return false;
        }
    }
    return true;
}

static bool allows_subscription(const struct asking *asking, const Kv__Subscribe *subscribe)
{
    const ProtobufCBinaryData topic = subscribe->topic;
    size_t literal = 0;

    while (literal < topic.len &&
           !(subscribe->pattern && memchr("*?[\\", topic.data[literal], 4))) {
        literal++;
    }
    return has(asking,
               (literal < topic.len ? range_of_prefix : range_of_key)(topic.data, literal),
               true,
               READ);
}

static bool operates(const struct asking *asking)
{
    for (size_t i = 0; i < asking->policy->n_holders; i++) {
        if (asking->policy->holders[i].operates && counts(asking, &asking->policy->holders[i])) {
            return true;
        }
    }
    return false;
}

/* Of the fields that the simulator sets. */
static bool changes_own_password(const struct asking *asking, const Kv__UserSet *set)
{
    return strcmp(set->name, asking->user->name) == 0 && asking->user->n_passwords > 0 &&
           (set->secret_case == KV__USER_SET__SECRET_VERIFIER ||
            set->n_add_passwords + set->n_remove_passwords > 0) &&
           !set->if_absent && !set->set_enabled_case && !set->clear_roles &&
           set->n_remove_roles == 0 && set->n_add_roles == 0 && !set->grants &&
           !set->set_leases_case && !set->logout;
}

static bool allows(const struct asking *asking, const Kv__Request *request);

static bool allows_txn(const struct asking *asking, const Kv__Txn *txn)
{
    bool result = true;

    for (size_t i = 0; i < txn->n_compares; i++) {
        result = result && has_range(asking, txn->compares[i]->range, READ);
    }
    for (size_t i = 0; i < txn->n_then; i++) {
        result = result && allows(asking, txn->then[i]);
    }
    for (size_t i = 0; i < txn->n_otherwise; i++) {
        result = result && allows(asking, txn->otherwise[i]);
    }
    return result;
}

/* A command that is in no list needs the role root. */
static bool allows_by_name(const struct asking *asking, const Kv__Request *request)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, request->command_case);
    const char *name = field ? field->name : "none";
    const unsigned rights = is_among(name, reading)   ? READ
                            : is_among(name, writing) ? WRITE
                            : is_among(name, both)    ? BOTH
                                                      : 0;

    if (rights != 0) {
        return allows_keys(asking, &request->put->base, rights); /* each is at this place */
    }
    return is_among(name, logged_in) || (is_among(name, operating) && operates(asking));
}

static bool allows(const struct asking *asking, const Kv__Request *request)
{
    ProtobufCBinaryData name;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_TXN:
        return allows_txn(asking, request->txn);
    case KV__REQUEST__COMMAND_PUBLISH:
        name = request->publish->topic;
        return has(asking, range_of_key(name.data, name.len), true, WRITE);
    case KV__REQUEST__COMMAND_SUBSCRIBE:
        return allows_subscription(asking, request->subscribe);
    case KV__REQUEST__COMMAND_TOPIC_LIST:
        name = request->topic_list->prefix;
        return has(asking, range_of_prefix(name.data, name.len), true, READ);
    case KV__REQUEST__COMMAND_LEASE_REVOKE:
        return asking->may_use_lease(
            asking->arg, asking->identity, request->lease_revoke->lease_id);
    case KV__REQUEST__COMMAND_LEASE_INFO:
        return asking->may_use_lease(asking->arg, asking->identity, request->lease_info->lease_id);
    case KV__REQUEST__COMMAND_USER_SET:
        return changes_own_password(asking, request->user_set);
    case KV__REQUEST__COMMAND_COMPACT:
        return !request->compact->raises && allows_by_name(asking, request);
    default:
        return allows_by_name(asking, request);
    }
}

int policy_judge(const struct policy *policy,
                 const Kv__Request *request,
                 policy_lease_fn may_use_lease,
                 const void *arg)
{
    const uint64_t identity = request->identity;
    const struct asking asking = {
        policy, policy_user(policy, identity), may_use_lease, arg, identity};
    const bool switches_on = request->command_case == KV__REQUEST__COMMAND_AUTH_SET &&
                             request->auth_set->mode == KV__AUTH_MODE__AUTH_ON;

    if (request->command_case == KV__REQUEST__COMMAND_LOGIN ||
        request->command_case == KV__REQUEST__COMMAND_CACHE_USE ||
        request->command_case == KV__REQUEST__COMMAND_HISTORY_HOLD ||
        request->command_case == KV__REQUEST__COMMAND_SUBSCRIBERS_SET ||
        request->command_case == KV__REQUEST__COMMAND_SESSION_PARK) {
        return 0;
    }
    if (policy_is_stranger(policy, identity)) {
        return KV_UNAUTHENTICATED;
    }
    if (policy_is_free(policy, identity)) {
        return switches_on && !is_root(policy, identity) ? KV_PERMISSION : 0;
    }
    return allows(&asking, request) ? 0 : KV_PERMISSION;
}
