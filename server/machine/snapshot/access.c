/* Users, roles, quotas, protected prefixes and flushed ranges as items of a snapshot, and back.
 * Nothing that is read is trusted. */
#include "server/machine/snapshot/access.h"

#include "server/machine/snapshot/load_internal.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

enum { USERS_NUMBERS = 3, QUOTA_NUMBERS = KV_QUOTA_AMOUNTS + 2 };

/* ---------------------------------------------------------------- writing */

struct part {
    enum kv_item_kind kind;
    struct kv_slice key;
    const uint64_t *numbers; /* the value begins with these */
    size_t n_numbers;
    struct kv_slice rest;
};

static int append(struct kv_buf *items, const struct part *part)
{
    uint8_t head[KV_ITEM_HEAD_BYTES] = {(uint8_t)part->kind};
    uint8_t numbers[8 * QUOTA_NUMBERS];
    int status;

    kv_put_u16(head + 2, (uint16_t)part->key.size);
    kv_put_u32(head + 4, (uint32_t)(part->key.size + 8 * part->n_numbers + part->rest.size));
    for (size_t i = 0; i < part->n_numbers; i++) {
        kv_put_u64(numbers + 8 * i, part->numbers[i]);
    }
    status = kv_buf_append(items, head, sizeof head);
    status = status ? status : kv_buf_append(items, part->key.data, part->key.size);
    status = status ? status : kv_buf_append(items, numbers, 8 * part->n_numbers);
    return status ? status : kv_buf_append(items, part->rest.data, part->rest.size);
}

static int append_stored(struct kv_buf *items,
                         enum kv_item_kind kind,
                         const char *key,
                         const struct kv_stored *stored)
{
    return append(items,
                  &(struct part){.kind = kind,
                                 .key = kv_slice_str(key),
                                 .rest = kv_slice_of(stored->packed, stored->size)});
}

static int append_user(struct kv_buf *items, const struct kv_user *user)
{
    const char *verifier = kv_secrets_only_verifier(&user->secrets, user->record->identity);
    struct kv_secrets_messages messages;
    Kv__User record = *user->record;
    struct kv_stored whole;
    int status;

    if (verifier) {
        return append_stored(items, KV_ITEM_USER, verifier, &user->stored);
    }
    kv_secrets_show(&user->secrets, KV_SHOW_ALL_SECRETS, &messages, &record);
    whole.packed = kv_machine_alloc(kv__user__get_packed_size(&record));
    whole.size = kv__user__pack(&record, whole.packed);
    status = append_stored(items, KV_ITEM_USER, "", &whole);
    free(whole.packed);
    return status;
}

static int append_quota(struct kv_buf *items, const struct kv_quota *quota)
{
    const uint64_t numbers[QUOTA_NUMBERS] = {quota->limit[KV_QUOTA_KEYS],
                                             quota->limit[KV_QUOTA_BYTES],
                                             quota->limit[KV_QUOTA_LEASED_KEYS],
                                             quota->requests_per_s,
                                             quota->cursor != NULL};

    return append(items,
                  &(struct part){KV_ITEM_QUOTA,
                                 kv_quota_prefix(quota),
                                 numbers,
                                 QUOTA_NUMBERS,
                                 kv_slice_of(quota->cursor, quota->cursor_size)});
}

int kv_flushed_items(const struct kv_machine *machine, struct kv_buf *items)
{
    const struct kv_flushed *flushed = &machine->store.flushed;
    int status = 0;

    for (size_t i = 0; i < flushed->n && status == 0; i++) {
        const uint64_t revision = (uint64_t)flushed->all[i].revision;

        status = append(items,
                        &(struct part){.kind = KV_ITEM_FLUSHED,
                                       .key = kv_buf_slice(&flushed->all[i].start),
                                       .numbers = &revision,
                                       .n_numbers = 1,
                                       .rest = kv_buf_slice(&flushed->all[i].end)});
    }
    return status;
}

int kv_protected_items(const struct kv_machine *machine, struct kv_buf *items)
{
    const struct kv_protected *set = &machine->store.cache.protected;
    int status = 0;

    for (size_t i = 0; i < set->n && status == 0; i++) {
        status =
            append(items, &(struct part){.kind = KV_ITEM_PROTECTED, .key = set->all[i].prefix});
    }
    return status;
}

int kv_access_items(const struct kv_machine *machine, struct kv_buf *items)
{
    const struct kv_users *users = &machine->users;
    const struct kv_quotas *quotas = &machine->store.quotas;
    const uint64_t numbers[USERS_NUMBERS] = {
        users->revision, users->last_number, kv_users_switches(users)};
    int status;

    if (users->revision == 0) {
        return 0;
    }
    status = append(
        items,
        &(struct part){.kind = KV_ITEM_USERS,
                       .numbers = numbers,
                       .n_numbers = USERS_NUMBERS,
                       .rest = {users->secret, users->has_secret ? sizeof users->secret : 0}});
    for (size_t i = 0; i < users->n_roles && status == 0; i++) {
        status = append_stored(items, KV_ITEM_ROLE, "", &users->roles[i]->stored);
    }
    for (size_t i = 0; i < users->n && status == 0; i++) {
        status = append_user(items, users->by_name[i]);
    }
    for (size_t i = 0; i < quotas->n && status == 0; i++) {
        status = append_quota(items, quotas->sorted[i]);
    }
    return status;
}

/* ---------------------------------------------------------------- loading */

static uint64_t number_of(const struct kv_item *item, size_t i)
{
    return kv_get_u64(item->value.data + 8 * i);
}

static bool load_users(struct kv_users *users, const struct kv_item *item)
{
    const size_t fixed = (size_t)8 * USERS_NUMBERS;

    if (users->revision != 0 || item->key.size > 0 ||
        (item->value.size != fixed && item->value.size != fixed + sizeof users->secret) ||
        number_of(item, 0) == 0 || number_of(item, 0) > KV_LOADER_NUMBER_MAX ||
        number_of(item, 1) > KV_LOADER_NUMBER_MAX ||
        (number_of(item, 2) & ~(uint64_t)KV_USERS_ROOT_ADDED) > KV__AUTH_MODE__AUTH_ON) {
        return false;
    }
    users->revision = number_of(item, 0);
    users->last_number = number_of(item, 1);
    users->mode = (Kv__AuthMode)(number_of(item, 2) % KV_USERS_ROOT_ADDED);
    users->root_added = number_of(item, 2) >= KV_USERS_ROOT_ADDED;
    users->has_secret = item->value.size > fixed;
    memcpy(users->secret, item->value.data + fixed, item->value.size - fixed);
    return true;
}

static bool are_sound(Kv__Grant *const *grants, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Kv__KeyRange *range = grants[i]->range;

        if (!range || range->start.len > KV_LONG_KEY_BYTES_MAX + 1 ||
            range->end.len > KV_LONG_KEY_BYTES_MAX + 1 ||
            (unsigned)range->special > KV__KEY_RANGE__SPECIAL__ALL ||
            (range->start.len == 0) != (range->special == KV__KEY_RANGE__SPECIAL__ALL)) {
            return false;
        }
    }
    return n <= KV_GRANTS_MAX;
}

static bool is_new_role(const struct kv_users *users, const Kv__Role *role)
{
    return kv_users_check_name(role->name, "role", NULL) == 0 &&
           strcmp(role->name, KV_ROLE_ROOT) != 0 && users->n_roles < KV_ROLES_MAX &&
           kv_users_role_place(users, role->name) == users->n_roles &&
           are_sound(role->grants, role->n_grants);
}

static bool are_new_identities(const struct kv_users *users,
                               const Kv__User *user,
                               const struct kv_secrets *secrets)
{
    uint64_t all[KV_USER_IDENTITIES_MAX];
    const size_t n = kv_secrets_identities(secrets, user->identity, all);

    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < i; j++) {
            if (all[j] == all[i]) {
                return false;
            }
        }
        if (all[i] < user->id || all[i] > users->last_number ||
            kv_users_find_identity(users, all[i])) {
            return false;
        }
    }
    return true;
}

static bool
is_new_user(const struct kv_users *users, const Kv__User *user, const struct kv_secrets *secrets)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], KV_ROLE_ROOT) != 0 &&
            !kv_users_find_role(users, user->roles[i])) {
            return false;
        }
    }
    return kv_users_check_name(user->name, "user", NULL) == 0 && users->n < KV_USERS_MAX &&
           kv_users_place(users, user->name) == users->n && user->limits &&
           user->n_roles <= KV_USER_ROLES_MAX && are_sound(user->grants, user->n_grants) &&
           (bool)user->has_password == (secrets->n_passwords > 0) &&
           strlen(user->redis_rules) <= KV_REDIS_RULES_BYTES_MAX &&
           user->id > KV_IDENTITY_ADMINISTRATOR && !kv_users_find_id(users, user->id) &&
           are_new_identities(users, user, secrets);
}

static bool load_role(struct kv_users *users, const struct kv_item *item)
{
    Kv__Role *role = kv__role__unpack(&kv_machine_allocator, item->value.size, item->value.data);
    const bool is_sound = role && item->key.size == 0 && is_new_role(users, role);

    if (is_sound) {
        kv_users_put_role(users, role);
    }
    kv__role__free_unpacked(role, &kv_machine_allocator);
    return is_sound;
}

static bool load_secrets(const Kv__User *user, struct kv_slice verifier, struct kv_secrets *ret)
{
    if (!kv_secrets_read(user, ret)) {
        return false;
    }
    if (verifier.size == 0) {
        return true;
    }
    if (verifier.size > KV_VERIFIER_BYTES_MAX || memchr(verifier.data, '\0', verifier.size) ||
        ret->n_passwords + ret->n_keys > 0) {
        return false;
    }
    ret->n_passwords = 1;
    ret->passwords[0].identity = user->identity;
    memcpy(ret->passwords[0].verifier, verifier.data, verifier.size);
    return true;
}

static bool load_user(struct kv_users *users, const struct kv_item *item)
{
    Kv__User *user = kv__user__unpack(&kv_machine_allocator, item->value.size, item->value.data);
    struct kv_secrets secrets;
    const bool is_sound =
        user && load_secrets(user, item->key, &secrets) && is_new_user(users, user, &secrets);

    if (is_sound) {
        Kv__User record = *user;

        record.n_passwords = record.n_access_keys = 0;
        kv_users_put(users, &record, &secrets);
    }
    kv__user__free_unpacked(user, &kv_machine_allocator);
    return is_sound;
}

/* The records follow, and are counted as they come. */
static bool load_quota(struct kv_quotas *quotas, const struct kv_item *item)
{
    const size_t fixed = (size_t)8 * QUOTA_NUMBERS;
    struct kv_slice cursor;
    struct kv_quota *quota;
    bool is_counting;

    if (item->value.size < fixed || item->value.size > fixed + KV_LONG_KEY_BYTES_MAX ||
        item->key.size > KV_LONG_KEY_BYTES_MAX || quotas->n == KV_QUOTAS_MAX ||
        kv_quotas_place(quotas, item->key) != quotas->n) {
        return false;
    }
    cursor = kv_slice_of(item->value.data + fixed, item->value.size - fixed);
    is_counting = number_of(item, KV_QUOTA_AMOUNTS + 1) != 0;
    if (is_counting ? kv_slice_compare(cursor, item->key) < 0 : cursor.size > 0) {
        return false;
    }
    quota = kv_quotas_add(quotas, item->key, is_counting ? &cursor : NULL);
    for (size_t i = 0; i < KV_QUOTA_AMOUNTS; i++) {
        quota->limit[i] = number_of(item, i);
    }
    quota->requests_per_s = number_of(item, KV_QUOTA_AMOUNTS);
    return true;
}

int kv_loader_flushed(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error)
{
    struct kv_store *store = &loader->machine->store;
    const int64_t revision = item->value.size >= 8 ? (int64_t)kv_get_u64(item->value.data) : 0;

    if (revision < KV_REVISION_FIRST || revision > store->revision ||
        item->value.size > UINT16_MAX || store->flushed.n == KV_FLUSHED_RANGES_MAX) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a flushed range is malformed");
    }
    kv_flushed_add(&store->flushed, revision, item->key, kv_slice_after(item->value, 8));
    return 0;
}

/* The records follow, and are counted as they come. */
int kv_loader_protected(struct kv_machine_loader *loader,
                        const struct kv_item *item,
                        struct kv_error *ret_error)
{
    struct kv_protected *set = &loader->machine->store.cache.protected;

    if (item->value.size > 0 || !kv_protected_has_room(set, item->key) ||
        kv_protected_place(set, item->key) != set->n) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a protected prefix is malformed");
    }
    kv_protected_add(set, item->key);
    return 0;
}

int kv_loader_access(struct kv_machine_loader *loader,
                     const struct kv_item *item,
                     struct kv_error *ret_error)
{
    struct kv_machine *machine = loader->machine;
    struct kv_users *users = &machine->users;
    bool is_sound = item->kind == KV_ITEM_USERS
                        ? load_users(users, item)
                        : users->revision != 0 && users->bytes <= 2 * KV_USERS_BYTES_MAX;

    if (is_sound && item->kind == KV_ITEM_ROLE) {
        is_sound = load_role(users, item);
    } else if (is_sound && item->kind == KV_ITEM_USER) {
        is_sound = load_user(users, item);
    } else if (is_sound && item->kind == KV_ITEM_QUOTA) {
        is_sound = load_quota(&machine->store.quotas, item);
    }
    return is_sound ? 0
                    : kv_loader_refuse(
                          loader, KV_CORRUPT, ret_error, "a user, role or quota is malformed");
}

void kv_loader_count_owned(struct kv_machine *machine)
{
    for (size_t i = 0; i < machine->leases.heap.n && machine->users.n > 0; i++) {
        const struct kv_machine_lease *lease = (const void *)machine->leases.heap.items[i];

        kv_users_count_lease(&machine->users, lease->owner, 1);
    }
    for (const struct kv_sessions_one *one = machine->sessions.first; one; one = one->next) {
        kv_users_count_session(&machine->users, one->owner, 1);
    }
}
