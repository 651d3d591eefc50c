#include "server/net/auth/directory.h"

#include "common/assert.h"
#include "server/machine/access/users.h"
#include "server/machine/commands/cluster/access.h"
#include "server/machine/machine.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/quotas.h"
#include "server/net/usage/rates_prefixes.h"

#include <stdlib.h>
#include <string.h>

static void *allocate(size_t n, size_t size)
{
    void *memory = calloc(n > 0 ? n : 1, size);

    if (!memory) {
        kv_out_of_memory("the directory of users");
    }
    return memory;
}

static void hold(atomic_size_t *references)
{
    atomic_fetch_add_explicit(references, 1, memory_order_relaxed);
}

static bool is_last(atomic_size_t *references)
{
    return atomic_fetch_sub_explicit(references, 1, memory_order_acq_rel) == 1;
}

/* ---------------------------------------------------------------- users */

struct kv_user_state *kv_user_state_hold(struct kv_user_state *state)
{
    hold(&state->references);
    return state;
}

void kv_user_state_release(struct kv_user_state *state)
{
    if (state && is_last(&state->references)) {
        kv_usage_state_deinit(&state->usage);
        kv_crypto_cleanse(state, sizeof *state);
        free(state);
    }
}

/* FNV-1a. Only root chooses the names in a table. */
static uint64_t hash_name(struct kv_slice name)
{
    uint64_t hash = UINT64_C(14695981039346656037);

    for (size_t i = 0; i < name.size; i++) {
        hash = (hash ^ name.data[i]) * UINT64_C(1099511628211);
    }
    return hash;
}

static size_t first_slot(const struct kv_directory *directory, uint64_t key)
{
    return (size_t)(key * UINT64_C(0x9e3779b97f4a7c15) >> 32) & directory->slot_mask;
}

static const char *append_text(char **at, const char *text)
{
    const size_t size = strlen(text) + 1;
    const char *copy = memcpy(*at, text, size);

    *at += size;
    return copy;
}

static void
note_roles(struct kv_directory_user *entry, const Kv__User *record, const struct kv_users *users)
{
    entry->operates = entry->is_root = kv_user_has_role(record, KV_ROLE_ROOT);
    for (size_t i = 0; i < record->n_roles; i++) {
        const struct kv_users_role *role = kv_users_find_role(users, record->roles[i]);

        entry->operates = entry->operates || (role && role->record->operate);
        entry->is_audited = entry->is_audited || (role && role->record->audit);
    }
}

/* A debt is a time, so it belongs to one rate. */
static void note_rate(struct kv_bucket *bucket, uint64_t former_per_s, uint64_t per_s)
{
    if (per_s != former_per_s) {
        kv_bucket_fill(bucket);
    }
}

/* former: the entry of the same user in the former directory, or NULL. */
static struct kv_directory_user *new_entry(const struct kv_user *user,
                                           const struct kv_users *users,
                                           const struct kv_directory_user *former)
{
    const Kv__User *record = user->record;
    struct kv_directory_user *entry = allocate(
        1,
        sizeof *entry + strlen(record->name) + strlen(record->redis_rules) + 2 + user->stored.size);
    char *at = entry->texts;

    entry->id = record->id;
    entry->identity = record->identity;
    entry->name = append_text(&at, record->name);
    entry->secrets = user->secrets;
    entry->redis_rules = append_text(&at, record->redis_rules);
    entry->record =
        kv_slice_of(memcpy(at, user->stored.packed, user->stored.size), user->stored.size);
    entry->enabled = record->enabled;
    entry->by_certificate = record->by_certificate;
    note_roles(entry, record, users);
    entry->requests_per_s = record->limits->requests_per_s;
    entry->bytes_per_s = record->limits->bytes_per_s;
    entry->leases = record->limits->leases;
    entry->watches = record->limits->watches;
    entry->work = record->limits->work;
    entry->work_per_s = record->limits->work_per_s;
    entry->state = kv_user_state_hold(former ? former->state : allocate(1, sizeof *entry->state));
    entry->state->usage.bytes_per_s = entry->bytes_per_s;
    if (former) {
        note_rate(&entry->state->usage.requests, former->requests_per_s, entry->requests_per_s);
        note_rate(&entry->state->usage.bytes, former->bytes_per_s, entry->bytes_per_s);
        note_rate(&entry->state->usage.work, former->work_per_s, entry->work_per_s);
        note_rate(&entry->state->usage.late_work, former->work_per_s, entry->work_per_s);
    }
    entry->record_hash = user->stored.hash;
    entry->name_hash = hash_name(kv_slice_str(record->name));
    return entry;
}

/* One table serves all three ways to find a user, so a match of `key` proves nothing yet. */
struct kv_directory_slot {
    uint64_t key; /* an identity, or the hash of a name or of a key's id */
    const struct kv_directory_user *user;
};

static void
insert(struct kv_directory *directory, uint64_t key, const struct kv_directory_user *entry)
{
    size_t slot = first_slot(directory, key);

    while (directory->slots[slot].user) {
        slot = (slot + 1) & directory->slot_mask;
    }
    directory->slots[slot] = (struct kv_directory_slot){key, entry};
}

static void index_user(struct kv_directory *directory, const struct kv_directory_user *entry)
{
    uint64_t identities[KV_USER_IDENTITIES_MAX];

    insert(directory, entry->name_hash, entry);
    for (size_t n = kv_secrets_identities(&entry->secrets, entry->identity, identities); n > 0;
         n--) {
        insert(directory, identities[n - 1], entry);
    }
    for (size_t i = 0; i < entry->secrets.n_keys; i++) {
        insert(directory, hash_name(kv_slice_str(entry->secrets.keys[i].id)), entry);
    }
}

/* Returns the next user under this key, or NULL. *tried begins as 0. */
static const struct kv_directory_user *
next_user(const struct kv_directory *directory, uint64_t key, size_t *tried)
{
    while (directory->n_users > 0) {
        const struct kv_directory_slot *slot =
            &directory->slots[(first_slot(directory, key) + (*tried)++) & directory->slot_mask];

        if (!slot->user || slot->key == key) {
            return slot->user;
        }
    }
    return NULL;
}

/* Covers what entries copy from roles, so a change of grants makes no new entry. */
static uint64_t hash_roles(const struct kv_users *users)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < users->n_roles; i++) {
        const Kv__Role *role = users->roles[i]->record;
        const uint64_t flags = (role->operate ? 1u : 0u) + (role->audit ? 2u : 0u);

        sum += flags > 0 ? hash_name(kv_slice_str(role->name)) * (2 * flags + 1) : 0;
    }
    return sum;
}

static void copy_users(struct kv_directory *directory,
                       const struct kv_directory *former,
                       const struct kv_users *users)
{
    size_t n_slots = 2;
    size_t at = 0;

    while (n_slots < 2 * (users->n + users->n_identities + users->n_access_keys)) {
        n_slots *= 2;
    }
    directory->slot_mask = n_slots - 1;
    directory->roles_hash = hash_roles(users);
    directory->users = allocate(users->n, sizeof(void *));
    directory->slots = allocate(n_slots, sizeof *directory->slots);
    for (size_t i = 0; i < users->n; i++) {
        const struct kv_user *user = users->by_id[i];
        const uint64_t id = user->record->id;
        struct kv_directory_user *entry;

        while (at < former->n_users && former->users[at]->id < id) {
            at++;
        }
        entry = at < former->n_users && former->users[at]->id == id ? former->users[at] : NULL;
        /* The hash covers the secrets, too. */
        if (!entry || entry->record_hash != user->stored.hash ||
            entry->identity != user->record->identity ||
            (user->record->n_roles > 0 && directory->roles_hash != former->roles_hash)) {
            entry = new_entry(user, users, entry);
        }
        hold(&entry->references);
        directory->users[directory->n_users++] = entry;
        index_user(directory, entry);
        if (user == users->nobody && entry->enabled) {
            directory->nobody = entry;
        }
    }
}

const struct kv_directory_user *kv_directory_find(const struct kv_directory *directory,
                                                  struct kv_slice name)
{
    const uint64_t key = hash_name(name);
    const struct kv_directory_user *entry;
    size_t tried = 0;

    do {
        entry = next_user(directory, key, &tried);
    } while (entry && !kv_slice_equal(name, kv_slice_str(entry->name)));
    return entry;
}

const struct kv_directory_user *kv_directory_identify(const struct kv_directory *directory,
                                                      uint64_t identity)
{
    const struct kv_directory_user *entry;

    for (size_t tried = 0; (entry = next_user(directory, identity, &tried));) {
        uint64_t all[KV_USER_IDENTITIES_MAX];

        for (size_t n = kv_secrets_identities(&entry->secrets, entry->identity, all); n > 0; n--) {
            if (all[n - 1] == identity) {
                return entry->enabled ? entry : NULL;
            }
        }
    }
    return NULL;
}

const struct kv_secrets_key *kv_directory_find_key(const struct kv_directory *directory,
                                                   struct kv_slice id)
{
    const uint64_t hash = hash_name(id);
    const struct kv_directory_user *entry;

    for (size_t tried = 0; (entry = next_user(directory, hash, &tried));) {
        const struct kv_secrets_key *key = kv_secrets_find_key(&entry->secrets, id);

        if (key) {
            return entry->enabled ? key : NULL;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- grants */

/* Directories share it until a role changes. */
struct kv_directory_roles {
    atomic_size_t references;
    uint64_t hash;
    size_t n;
    struct packed_role {
        const char *name;
        struct kv_slice record;
    } roles[]; /* by name; their bytes follow */
};

static struct kv_directory_roles *copy_roles(struct kv_directory_roles *former,
                                             const struct kv_users *users)
{
    struct kv_directory_roles *copy = former;
    size_t size = sizeof *copy;
    uint64_t hash = 0;

    for (size_t i = 0; i < users->n_roles; i++) {
        const struct kv_users_role *role = users->roles[i];

        hash += role->stored.hash;
        size += sizeof copy->roles[0] + strlen(role->record->name) + 1 + role->stored.size;
    }
    if (!former || former->hash != hash || former->n != users->n_roles) {
        copy = allocate(1, size);
        copy->hash = hash;
        for (char *at = (char *)&copy->roles[users->n_roles]; copy->n < users->n_roles;) {
            const struct kv_stored *stored = &users->roles[copy->n]->stored;
            const char *name = append_text(&at, users->roles[copy->n]->record->name);

            copy->roles[copy->n++] = (struct packed_role){
                name, kv_slice_of(memcpy(at, stored->packed, stored->size), stored->size)};
            at += stored->size;
        }
    }
    hold(&copy->references);
    return copy;
}

static int compare_role(const void *name, const void *role)
{
    return strcmp(name, ((const struct packed_role *)role)->name);
}

struct kv_rights *kv_directory_rights(const struct kv_directory *directory,
                                      const struct kv_directory_user *user)
{
    const struct kv_directory_roles *all = directory->roles;
    Kv__User *record =
        kv__user__unpack(&kv_machine_allocator, user->record.size, user->record.data);
    Kv__Role *roles[KV_USER_ROLES_MAX];
    struct kv_rights *rights;
    size_t n = 0;

    for (size_t i = 0; i < record->n_roles; i++) {
        const struct packed_role *role =
            bsearch(record->roles[i], all->roles, all->n, sizeof *role, compare_role);

        if (role) {
            roles[n++] =
                kv__role__unpack(&kv_machine_allocator, role->record.size, role->record.data);
        }
    }
    rights = kv_rights_new(record, (const Kv__Role *const *)roles, n);
    while (n > 0) {
        kv__role__free_unpacked(roles[--n], &kv_machine_allocator);
    }
    kv__user__free_unpacked(record, &kv_machine_allocator);
    return rights;
}

/* ---------------------------------------------------------------- quotas */

/* Returns the first of the quota and its parents that covers the key. */
static const struct kv_directory_quota *covering(const struct kv_directory_quota *quota,
                                                 struct kv_slice key)
{
    while (quota && (quota->prefix.size > key.size ||
                     !kv_slice_equal(quota->prefix, kv_slice_of(key.data, quota->prefix.size)))) {
        quota = quota->parent;
    }
    return quota;
}

const struct kv_directory_quota *kv_directory_quota_of(const struct kv_directory *directory,
                                                       struct kv_slice key)
{
    size_t low = 0;
    size_t high = directory->n_quotas;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (kv_slice_compare(directory->quotas[middle].prefix, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? covering(&directory->quotas[low - 1], key) : NULL;
}

static void copy_quotas(struct kv_directory *directory,
                        const struct kv_directory *former,
                        const struct kv_quotas *quotas)
{
    size_t size = 0;

    for (size_t i = 0; i < quotas->n; i++) {
        size += quotas->sorted[i]->prefix_size;
    }
    directory->quotas = allocate(quotas->n, sizeof *directory->quotas);
    directory->prefixes = allocate(size, 1);
    directory->n_quotas = quotas->n;
    size = 0;
    for (size_t i = 0; i < quotas->n; i++) {
        const struct kv_slice prefix = kv_quota_prefix(quotas->sorted[i]);
        const struct kv_directory_quota *old = kv_directory_quota_of(former, prefix);
        struct kv_directory_quota *quota = &directory->quotas[i];

        quota->prefix =
            kv_slice_of(memcpy(directory->prefixes + size, prefix.data, prefix.size), prefix.size);
        size += prefix.size;
        quota->requests_per_s = quotas->sorted[i]->requests_per_s;
        quota->parent = i > 0 ? covering(quota - 1, prefix) : NULL;
        quota->state =
            old && old->prefix.size == prefix.size ? old->state : allocate(1, sizeof *quota->state);
        hold(&quota->state->references);
        note_rate(
            &quota->state->usage.requests, old ? old->requests_per_s : 0, quota->requests_per_s);
        directory->has_prefix_rates = directory->has_prefix_rates || quota->requests_per_s != 0;
    }
}

/* ---------------------------------------------------------------- life */

struct kv_directory *kv_directory_new(void)
{
    struct kv_directory *directory = calloc(1, sizeof *directory);

    if (directory) {
        directory->number = 1;
        atomic_init(&directory->references, 1);
    }
    return directory;
}

struct kv_directory *kv_directory_closed(const struct kv_directory *former)
{
    struct kv_directory *directory = allocate(1, sizeof *directory);

    atomic_init(&directory->references, 1);
    directory->number = former->number + 1;
    directory->is_closed = true;
    directory->mode = KV__AUTH_MODE__AUTH_ON;
    return directory;
}

bool kv_directory_is_current(const struct kv_directory *directory, const struct kv_machine *machine)
{
    return !directory->is_closed &&
           directory->users_revision == kv_machine_users(machine)->revision &&
           directory->machine_version == kv_machine_version(machine);
}

struct kv_directory *kv_directory_next(const struct kv_directory *former,
                                       const struct kv_machine *machine)
{
    const struct kv_users *users = kv_machine_users(machine);
    struct kv_directory *directory = allocate(1, sizeof *directory);

    atomic_init(&directory->references, 1);
    directory->number = former->number + 1;
    directory->machine_version = kv_machine_version(machine);
    directory->users_revision = users->revision;
    directory->mode = users->mode;
    directory->has_secret = users->has_secret;
    memcpy(directory->secret, users->secret, sizeof directory->secret);
    copy_users(directory, former, users);
    directory->roles = copy_roles(former->roles, users);
    copy_quotas(directory, former, kv_machine_quotas(machine));
    directory->has_users_or_quotas = directory->n_users > 0 || directory->n_quotas > 0;
    directory->reach = kv_prefixes_reach(directory, users);
    return directory;
}

struct kv_directory *kv_directory_hold(struct kv_directory *directory)
{
    hold(&directory->references);
    return directory;
}

void kv_directory_release(struct kv_directory *directory)
{
    if (!directory || !is_last(&directory->references)) {
        return;
    }
    for (size_t i = 0; i < directory->n_users; i++) {
        if (is_last(&directory->users[i]->references)) {
            kv_user_state_release(directory->users[i]->state);
            kv_crypto_cleanse(&directory->users[i]->secrets, sizeof(struct kv_secrets));
            free(directory->users[i]);
        }
    }
    for (size_t i = 0; i < directory->n_quotas; i++) {
        if (is_last(&directory->quotas[i].state->references)) {
            kv_usage_state_deinit(&directory->quotas[i].state->usage);
            free(directory->quotas[i].state);
        }
    }
    if (directory->roles && is_last(&directory->roles->references)) {
        free(directory->roles);
    }
    free(directory->users);
    free(directory->slots);
    free(directory->quotas);
    free(directory->prefixes);
    free(directory->reach);
    kv_crypto_cleanse(directory->secret, sizeof directory->secret);
    free(directory);
}
