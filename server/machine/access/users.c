#include "server/machine/access/users.h"

#include "common/assert.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* ---------------------------------------------------------------- stored messages */

static struct kv_stored
store(struct kv_users *users, const ProtobufCMessage *message, uint64_t seed)
{
    struct kv_stored stored = {.size = protobuf_c_message_get_packed_size(message)};

    stored.packed = kv_machine_alloc(stored.size);
    (void)protobuf_c_message_pack(message, stored.packed);
    stored.message = protobuf_c_message_unpack(
        message->descriptor, &kv_machine_allocator, stored.size, stored.packed);
    KV_ASSERT(stored.message);
    stored.hash = XXH3_64bits_withSeed(stored.packed, stored.size, seed);
    users->bytes += stored.size;
    users->hash += stored.hash;
    return stored;
}

static void unstore(struct kv_users *users, struct kv_stored *stored)
{
    users->bytes -= stored->size;
    users->hash -= stored->hash;
    protobuf_c_message_free_unpacked(stored->message, &kv_machine_allocator);
    free(stored->packed);
}

/* ---------------------------------------------------------------- sorted arrays */

static size_t place_of_number(const struct kv_users *users, bool of_id, uint64_t number)
{
    size_t low = 0;
    size_t high = of_id ? users->n : users->n_identities;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if ((of_id ? users->by_id[middle]->record->id : users->identities[middle].identity) <
            number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static size_t place_of_name(const struct kv_users *users, bool of_role, const char *name)
{
    size_t low = 0;
    size_t high = of_role ? users->n_roles : users->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(of_role ? users->roles[middle]->record->name
                           : users->by_name[middle]->record->name,
                   name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

size_t kv_users_place(const struct kv_users *users, const char *name)
{
    return place_of_name(users, false, name);
}

size_t kv_users_role_place(const struct kv_users *users, const char *name)
{
    return place_of_name(users, true, name);
}

static void insert_at(struct kv_user **sorted, size_t n, size_t at, struct kv_user *user)
{
    memmove(sorted + at + 1, sorted + at, (n - at) * sizeof(void *));
    sorted[at] = user;
}

static void remove_at(struct kv_user **sorted, size_t n, size_t at)
{
    memmove(sorted + at, sorted + at + 1, (n - at - 1) * sizeof(void *));
}

static void link_identities(struct kv_users *users, struct kv_user *user)
{
    uint64_t all[KV_USER_IDENTITIES_MAX];

    for (size_t n = kv_secrets_identities(&user->secrets, user->record->identity, all); n > 0;
         n--) {
        const size_t at = place_of_number(users, false, all[n - 1]);
        struct kv_user_identity *place = &users->identities[at];

        memmove(place + 1, place, (users->n_identities++ - at) * sizeof *place);
        *place = (struct kv_user_identity){all[n - 1], user};
    }
    users->n_access_keys += user->secrets.n_keys;
}

static void unlink_identities(struct kv_users *users, const struct kv_user *user)
{
    uint64_t all[KV_USER_IDENTITIES_MAX];

    for (size_t n = kv_secrets_identities(&user->secrets, user->record->identity, all); n > 0;
         n--) {
        const size_t at = place_of_number(users, false, all[n - 1]);
        struct kv_user_identity *place = &users->identities[at];

        memmove(place, place + 1, (--users->n_identities - at) * sizeof *place);
        users->recent[all[n - 1] % KV_USERS_RECENT] = (struct kv_user_identity){0};
    }
    users->n_access_keys -= user->secrets.n_keys;
}

static void link_user(struct kv_users *users, struct kv_user *user)
{
    const Kv__User *record = user->record;
    const size_t n = users->n;

    KV_ASSERT(n < KV_USERS_MAX);
    if (!users->by_name) {
        users->by_name = kv_machine_alloc((size_t)2 * KV_USERS_MAX * sizeof(void *));
        users->by_id = users->by_name + KV_USERS_MAX;
        users->identities = kv_machine_alloc((size_t)KV_USER_IDENTITIES_MAX * KV_USERS_MAX *
                                             sizeof *users->identities);
    }
    insert_at(users->by_name, n, kv_users_place(users, record->name), user);
    insert_at(users->by_id, n, place_of_number(users, true, record->id), user);
    link_identities(users, user);
    users->n++;
    if (strcmp(record->name, KV_USER_DEFAULT) == 0 && record->enabled && !record->has_password) {
        users->nobody = user;
    }
}

static void forget_rights(struct kv_users *users, struct kv_user *user)
{
    users->rights_bytes -= user->rights ? user->rights->bytes : 0;
    kv_rights_release(user->rights);
    user->rights = NULL;
}

static void forget_all_rights(struct kv_users *users)
{
    for (size_t i = 0; i < users->n && users->rights_bytes > 0; i++) {
        forget_rights(users, users->by_name[i]);
    }
}

/* ---------------------------------------------------------------- users */

struct kv_user *kv_users_find(const struct kv_users *users, const char *name)
{
    const size_t at = kv_users_place(users, name);

    return at < users->n && strcmp(users->by_name[at]->record->name, name) == 0 ? users->by_name[at]
                                                                                : NULL;
}

struct kv_user *kv_users_find_id(const struct kv_users *users, uint64_t id)
{
    const size_t at = place_of_number(users, true, id);

    return at < users->n && users->by_id[at]->record->id == id ? users->by_id[at] : NULL;
}

struct kv_user *kv_users_find_identity(const struct kv_users *users, uint64_t identity)
{
    const size_t at = place_of_number(users, false, identity);

    return at < users->n_identities && users->identities[at].identity == identity
               ? users->identities[at].user
               : NULL;
}

struct kv_user *kv_users_identify(struct kv_users *users, uint64_t identity)
{
    struct kv_user_identity *recent = &users->recent[identity % KV_USERS_RECENT];

    if (identity == KV_IDENTITY_NOBODY) {
        return users->nobody;
    }
    if (!recent->user || recent->identity != identity) {
        *recent = (struct kv_user_identity){identity, kv_users_find_identity(users, identity)};
    }
    return recent->user && recent->user->record->enabled ? recent->user : NULL;
}

void kv_users_count_lease(struct kv_users *users, uint64_t owner, int sign)
{
    struct kv_user *user = owner != 0 ? kv_users_find_id(users, owner) : NULL;

    if (user) {
        user->n_leases += (uint64_t)sign;
    }
}

void kv_users_count_session(struct kv_users *users, uint64_t owner, int sign)
{
    struct kv_user *user = owner != 0 ? kv_users_find_id(users, owner) : NULL;

    if (user) {
        user->n_sessions += (uint64_t)sign;
    }
}

uint64_t kv_users_new_number(struct kv_users *users)
{
    if (users->last_number < KV_IDENTITY_ADMINISTRATOR) {
        users->last_number = KV_IDENTITY_ADMINISTRATOR;
    }
    return ++users->last_number;
}

void kv_users_remove(struct kv_users *users, struct kv_user *user)
{
    const Kv__User *record = user->record;
    const size_t n = users->n;

    remove_at(users->by_name, n, kv_users_place(users, record->name));
    remove_at(users->by_id, n, place_of_number(users, true, record->id));
    unlink_identities(users, user);
    users->n--;
    if (users->nobody == user) {
        users->nobody = NULL;
    }
    forget_rights(users, user);
    unstore(users, &user->stored);
    free(user);
}

void kv_users_put(struct kv_users *users, const Kv__User *record, const struct kv_secrets *secrets)
{
    struct kv_user *former = kv_users_find(users, record->name);
    struct kv_user *user = kv_machine_alloc(sizeof *user);

    *user = (struct kv_user){
        .stored = store(users, &record->base, kv_secrets_hash(secrets, record->identity)),
        .secrets = *secrets,
        .n_leases = former ? former->n_leases : 0,
        .n_sessions = former ? former->n_sessions : 0};
    user->record = (const Kv__User *)(const void *)user->stored.message;
    if (former) {
        kv_users_remove(users, former);
    }
    link_user(users, user);
}

bool kv_user_has_role(const Kv__User *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

struct kv_rights *kv_users_rights(struct kv_users *users, struct kv_user *user)
{
    const Kv__Role *roles[KV_USER_ROLES_MAX];
    size_t n = 0;

    if (user->rights) {
        return user->rights;
    }
    for (size_t i = 0; i < user->record->n_roles; i++) {
        const struct kv_users_role *role = kv_users_find_role(users, user->record->roles[i]);

        if (role) {
            roles[n++] = role->record;
        }
    }
    if (users->rights_bytes > KV_RIGHTS_CACHE_BYTES_MAX) {
        forget_all_rights(users);
    }
    user->rights = kv_rights_new(user->record, roles, n);
    users->rights_bytes += user->rights->bytes;
    return user->rights;
}

/* ---------------------------------------------------------------- roles */

struct kv_users_role *kv_users_find_role(const struct kv_users *users, const char *name)
{
    const size_t at = kv_users_role_place(users, name);

    return at < users->n_roles && strcmp(users->roles[at]->record->name, name) == 0
               ? users->roles[at]
               : NULL;
}

void kv_users_put_role(struct kv_users *users, const Kv__Role *record)
{
    const struct kv_stored stored = store(users, &record->base, 0);
    const size_t at = kv_users_role_place(users, record->name);
    struct kv_users_role *role = kv_users_find_role(users, record->name);

    if (role) {
        unstore(users, &role->stored);
    } else {
        KV_ASSERT(users->n_roles < KV_ROLES_MAX);
        if (!users->roles) {
            users->roles = kv_machine_alloc(KV_ROLES_MAX * sizeof(void *));
        }
        memmove(users->roles + at + 1, users->roles + at, (users->n_roles - at) * sizeof(void *));
        role = users->roles[at] = kv_machine_alloc(sizeof *role);
        users->n_roles++;
    }
    *role = (struct kv_users_role){(const Kv__Role *)(const void *)stored.message, stored};
    forget_all_rights(users);
}

static void take_role(struct kv_users *users, const struct kv_user *user, const char *role)
{
    char *roles[KV_USER_ROLES_MAX];
    Kv__User record = *user->record;

    record.roles = roles;
    record.n_roles = 0;
    for (size_t i = 0; i < user->record->n_roles; i++) {
        if (strcmp(user->record->roles[i], role) != 0) {
            roles[record.n_roles++] = user->record->roles[i];
        }
    }
    kv_users_put(users, &record, &user->secrets);
}

void kv_users_remove_role(struct kv_users *users, struct kv_users_role *role)
{
    const size_t at = kv_users_role_place(users, role->record->name);

    for (size_t i = 0; i < users->n; i++) {
        if (kv_user_has_role(users->by_name[i]->record, role->record->name)) {
            take_role(users, users->by_name[i], role->record->name);
        }
    }
    users->n_roles--;
    memmove(users->roles + at, users->roles + at + 1, (users->n_roles - at) * sizeof(void *));
    unstore(users, &role->stored);
    free(role);
}

/* ---------------------------------------------------------------- the whole table */

void kv_users_deinit(struct kv_users *users)
{
    forget_all_rights(users);
    for (size_t i = 0; i < users->n; i++) {
        unstore(users, &users->by_name[i]->stored);
        free(users->by_name[i]);
    }
    for (size_t i = 0; i < users->n_roles; i++) {
        unstore(users, &users->roles[i]->stored);
        free(users->roles[i]);
    }
    free(users->by_name);
    free(users->identities);
    free(users->roles);
}

int kv_users_check_name(const char *name, const char *what, struct kv_error *ret_error)
{
    const size_t size = strlen(name);

    if (size == 0 || size > KV_USER_NAME_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the name of a %s has 1 to %u characters, not %zu",
                            what,
                            KV_USER_NAME_BYTES_MAX,
                            size);
    }
    for (size_t i = 0; i < size; i++) {
        const unsigned char c = (unsigned char)name[i];

        if (c <= ' ' || c > '~' || strchr("\"',\\", c)) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "character %zu of the %s's name is not allowed: use ASCII without "
                                "spaces, quotes, commas and backslashes",
                                i + 1,
                                what);
        }
    }
    return 0;
}

uint64_t kv_users_hash(const struct kv_users *users)
{
    const uint64_t content[] = {
        kv_users_switches(users), users->revision, users->last_number, users->hash};

    if (users->revision == 0) {
        return 0;
    }
    return XXH3_64bits_withSeed(content,
                                sizeof content,
                                users->has_secret ? XXH3_64bits(users->secret, sizeof users->secret)
                                                  : 0);
}

void kv_users_check_invariants(const struct kv_users *users)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < users->n; i++) {
        const Kv__User *record = users->by_name[i]->record;

        KV_ASSERT(i == 0 || strcmp(users->by_name[i - 1]->record->name, record->name) < 0);
        KV_ASSERT(i == 0 || users->by_id[i - 1]->record->id < users->by_id[i]->record->id);
        KV_ASSERT(record->id > KV_IDENTITY_ADMINISTRATOR);
        KV_ASSERT(kv_users_find_identity(users, record->identity) == users->by_name[i]);
        KV_ASSERT((bool)record->has_password == (users->by_name[i]->secrets.n_passwords > 0));
        for (size_t j = 0; j < record->n_roles; j++) {
            KV_ASSERT(strcmp(record->roles[j], KV_ROLE_ROOT) == 0 ||
                      kv_users_find_role(users, record->roles[j]));
        }
        hash += users->by_name[i]->stored.hash;
    }
    for (size_t i = 0; i < users->n_identities; i++) {
        const struct kv_user_identity *one = &users->identities[i];

        KV_ASSERT(i == 0 || one[-1].identity < one->identity);
        KV_ASSERT(one->user->record->id <= one->identity && one->identity <= users->last_number);
    }
    for (size_t i = 0; i < users->n_roles; i++) {
        hash += users->roles[i]->stored.hash;
    }
    KV_ASSERT(hash == users->hash);
}
