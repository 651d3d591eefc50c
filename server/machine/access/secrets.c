#include "server/machine/access/secrets.h"

#include "common/format.h"
#include "proto/commands.h"

#include <string.h>
#include <xxhash.h>

enum { SHA256_BYTES = 32 };

/* ---------------------------------------------------------------- validation */

static int check_password(const Kv__Password *password, struct kv_error *ret_error)
{
    switch (password->secret_case) {
    case KV__PASSWORD__SECRET_PLAIN:
        return password->plain.len > 0 && password->plain.len <= KV_PASSWORD_BYTES_MAX
                   ? 0
                   : kv_error_set(ret_error,
                                  KV_INVALID,
                                  "a password has 1 to %u bytes",
                                  KV_PASSWORD_BYTES_MAX);
    case KV__PASSWORD__SECRET_SHA256:
        return password->sha256.len == SHA256_BYTES
                   ? 0
                   : kv_error_set(ret_error, KV_INVALID, "a SHA-256 has %d bytes", SHA256_BYTES);
    case KV__PASSWORD__SECRET_VERIFIER:
        return password->verifier[0] && strlen(password->verifier) <= KV_VERIFIER_BYTES_MAX
                   ? 0
                   : kv_error_set(ret_error, KV_INVALID, "the verifier is malformed");
    default:
        return kv_error_set(ret_error, KV_INVALID, "a password needs plain or sha256");
    }
}

/* The error does not quote the text, which may be a secret in the wrong place. */
static int check_key_id(const char *id, struct kv_error *ret_error)
{
    return strspn(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == KV_ACCESS_KEY_ID_BYTES &&
                   id[KV_ACCESS_KEY_ID_BYTES] == '\0'
               ? 0
               : kv_error_set(ret_error,
                              KV_INVALID,
                              "the id of an access key has %u upper-case letters and digits",
                              KV_ACCESS_KEY_ID_BYTES);
}

static int check_key(const Kv__AccessKey *key, struct kv_error *ret_error)
{
    const int status = check_key_id(key->id, ret_error);
    size_t size = 0;

    while (key->secret[size] > ' ' && key->secret[size] <= '~') {
        size++;
    }
    if (status == 0 && (key->secret[size] != '\0' || size < KV_ACCESS_KEY_SECRET_BYTES_MIN ||
                        size > KV_ACCESS_KEY_SECRET_BYTES_MAX)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the secret of access key %s must have %u to %u characters of ASCII, "
                            "without spaces",
                            key->id,
                            KV_ACCESS_KEY_SECRET_BYTES_MIN,
                            KV_ACCESS_KEY_SECRET_BYTES_MAX);
    }
    return status;
}

static int refuse_third(const char *what, struct kv_error *ret_error)
{
    static_assert(KV_USER_PASSWORDS_MAX == 2 && KV_USER_ACCESS_KEYS_MAX == 2, "as the text says");
    return kv_error_set(
        ret_error, KV_TOO_LARGE, "a user has at most two %s: remove the old one first", what);
}

int kv_secrets_validate(const Kv__UserSet *set, struct kv_error *ret_error)
{
    Kv__Password passwords[KV_SET_PASSWORDS_MAX];
    const size_t n = kv_user_set_passwords(set, passwords);
    int status = 0;

    if (set->n_add_passwords > KV_USER_PASSWORDS_MAX ||
        set->n_remove_passwords > KV_USER_PASSWORDS_MAX) {
        return refuse_third("passwords", ret_error);
    }
    if (set->n_add_access_keys > KV_USER_ACCESS_KEYS_MAX ||
        set->n_remove_access_keys > KV_USER_ACCESS_KEYS_MAX) {
        return refuse_third("stored access keys", ret_error);
    }
    if (set->secret_case == KV__USER_SET__SECRET_NO_PASSWORD && !set->no_password) {
        return kv_error_set(ret_error, KV_INVALID, "no_password is false");
    }
    for (size_t i = 0; i < n && status == 0; i++) {
        status = check_password(&passwords[i], ret_error);
    }
    for (size_t i = 0; i < set->n_remove_access_keys && status == 0; i++) {
        status = check_key_id(set->remove_access_keys[i], ret_error);
    }
    for (size_t i = 0; i < set->n_add_access_keys && status == 0; i++) {
        status = check_key(set->add_access_keys[i], ret_error);
    }
    return status;
}

/* ---------------------------------------------------------------- changes */

const struct kv_secrets_password *kv_secrets_find_password(const struct kv_secrets *secrets,
                                                           const char *verifier)
{
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        if (strcmp(secrets->passwords[i].verifier, verifier) == 0) {
            return &secrets->passwords[i];
        }
    }
    return NULL;
}

const struct kv_secrets_key *kv_secrets_find_key(const struct kv_secrets *secrets,
                                                 struct kv_slice id)
{
    for (size_t i = 0; i < secrets->n_keys; i++) {
        if (kv_slice_equal(kv_slice_of(secrets->keys[i].id, KV_ACCESS_KEY_ID_BYTES), id)) {
            return &secrets->keys[i];
        }
    }
    return NULL;
}

static int add_password(struct kv_secrets *secrets,
                        const char *verifier,
                        uint64_t identity,
                        struct kv_error *ret_error)
{
    struct kv_secrets_password *password = &secrets->passwords[secrets->n_passwords];

    if (kv_secrets_find_password(secrets, verifier)) {
        return 0;
    }
    if (secrets->n_passwords == KV_USER_PASSWORDS_MAX) {
        return refuse_third("passwords", ret_error);
    }
    secrets->n_passwords++;
    password->identity = identity;
    kv_format(password->verifier, sizeof password->verifier, "%s", verifier);
    return 0;
}

static int add_key(struct kv_secrets *secrets,
                   const char *id,
                   const char *secret,
                   uint64_t identity,
                   struct kv_error *ret_error)
{
    const struct kv_secrets_key *same = kv_secrets_find_key(secrets, kv_slice_str(id));
    struct kv_secrets_key *key = &secrets->keys[secrets->n_keys];

    if (same) {
        return strcmp(same->secret, secret) == 0
                   ? 0
                   : kv_error_set(ret_error,
                                  KV_EXISTS,
                                  "access key %s has another secret: use a new id",
                                  id);
    }
    if (secrets->n_keys == KV_USER_ACCESS_KEYS_MAX) {
        return refuse_third("stored access keys", ret_error);
    }
    secrets->n_keys++;
    key->identity = identity;
    kv_format(key->id, sizeof key->id, "%s", id);
    kv_format(key->secret, sizeof key->secret, "%s", secret);
    return 0;
}

static bool has_verifier(Kv__Password *const *passwords, size_t n, const char *verifier)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(passwords[i]->verifier, verifier) == 0) {
            return true;
        }
    }
    return false;
}

static bool keeps_password(const Kv__UserSet *set, const char *verifier)
{
    const bool is_set =
        set->secret_case == KV__USER_SET__SECRET_VERIFIER && strcmp(set->verifier, verifier) == 0;

    return has_verifier(set->add_passwords, set->n_add_passwords, verifier) ||
           ((is_set || !set->secret_case) &&
            !has_verifier(set->remove_passwords, set->n_remove_passwords, verifier));
}

static int change_passwords(const struct kv_secrets *former,
                            const Kv__UserSet *set,
                            struct kv_secrets *secrets,
                            Kv__UserSetResult *counts,
                            struct kv_error *ret_error)
{
    int status = 0;

    for (size_t i = 0; i < set->n_remove_passwords; i++) {
        if (!kv_secrets_find_password(former, set->remove_passwords[i]->verifier)) {
            return kv_error_set(ret_error, KV_NOT_FOUND, KV_NO_SUCH_PASSWORD_TEXT);
        }
    }
    for (size_t i = 0; i < former->n_passwords; i++) {
        if (keeps_password(set, former->passwords[i].verifier)) {
            secrets->passwords[secrets->n_passwords++] = former->passwords[i];
        }
    }
    counts->passwords_kept = (uint32_t)secrets->n_passwords;
    counts->passwords_removed = (uint32_t)(former->n_passwords - secrets->n_passwords);
    if (set->secret_case == KV__USER_SET__SECRET_VERIFIER && keeps_password(set, set->verifier)) {
        status = add_password(secrets, set->verifier, 0, ret_error);
    }
    for (size_t i = 0; i < set->n_add_passwords && status == 0; i++) {
        status = add_password(secrets, set->add_passwords[i]->verifier, 0, ret_error);
    }
    counts->passwords_added = (uint32_t)secrets->n_passwords - counts->passwords_kept;
    if (secrets->n_passwords == 0 && set->n_remove_passwords > 0 && !set->secret_case &&
        strcmp(set->name, KV_USER_DEFAULT) == 0) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "without a password the user default lets every client in: add another "
                            "one first, or use --no-password to mean that");
    }
    return status;
}

static bool keeps_key(const Kv__UserSet *set, const struct kv_secrets_key *key)
{
    bool is_kept = !set->clear_access_keys;

    for (size_t i = 0; i < set->n_remove_access_keys; i++) {
        is_kept &= strcmp(set->remove_access_keys[i], key->id) != 0;
    }
    for (size_t i = 0; i < set->n_add_access_keys; i++) {
        is_kept |= strcmp(set->add_access_keys[i]->id, key->id) == 0 &&
                   strcmp(set->add_access_keys[i]->secret, key->secret) == 0;
    }
    return is_kept;
}

static int change_keys(const struct kv_secrets *former,
                       const Kv__UserSet *set,
                       struct kv_secrets *secrets,
                       Kv__UserSetResult *counts,
                       struct kv_error *ret_error)
{
    size_t n_kept;
    int status = 0;

    for (size_t i = 0; i < set->n_remove_access_keys; i++) {
        if (!kv_secrets_find_key(former, kv_slice_str(set->remove_access_keys[i]))) {
            return kv_error_set(ret_error,
                                KV_NOT_FOUND,
                                "user %s has no stored access key %s: kvctl user list shows them",
                                set->name,
                                set->remove_access_keys[i]);
        }
    }
    for (size_t i = 0; i < former->n_keys; i++) {
        const struct kv_secrets_key *key = &former->keys[i];

        if (keeps_key(set, key)) {
            memcpy(&secrets->keys[secrets->n_keys++], key, sizeof *key);
        }
    }
    n_kept = secrets->n_keys;
    for (size_t i = 0; i < set->n_add_access_keys && status == 0; i++) {
        const Kv__AccessKey *key = set->add_access_keys[i];

        status = add_key(secrets, key->id, key->secret, 0, ret_error);
    }
    counts->access_keys_removed = (uint32_t)(former->n_keys - n_kept);
    counts->access_keys_added = (uint32_t)(secrets->n_keys - n_kept);
    return status;
}

int kv_secrets_change(const struct kv_secrets *former,
                      const Kv__UserSet *set,
                      struct kv_secrets *ret_secrets,
                      Kv__UserSetResult *counts,
                      struct kv_error *ret_error)
{
    int status;

    memset(ret_secrets, 0, sizeof *ret_secrets);
    status = change_passwords(former, set, ret_secrets, counts, ret_error);
    return status ? status : change_keys(former, set, ret_secrets, counts, ret_error);
}

/* ---------------------------------------------------------------- identities and the hash */

size_t kv_secrets_identities(const struct kv_secrets *secrets,
                             uint64_t own,
                             uint64_t ret_identities[KV_USER_IDENTITIES_MAX])
{
    size_t n = 0;

    ret_identities[n++] = own;
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        if (secrets->passwords[i].identity != own) {
            ret_identities[n++] = secrets->passwords[i].identity;
        }
    }
    for (size_t i = 0; i < secrets->n_keys; i++) {
        ret_identities[n++] = secrets->keys[i].identity;
    }
    return n;
}

const char *kv_secrets_only_verifier(const struct kv_secrets *secrets, uint64_t own)
{
    const bool is_simple = secrets->n_keys == 0 &&
                           (secrets->n_passwords == 0 ||
                            (secrets->n_passwords == 1 && secrets->passwords[0].identity == own));

    return is_simple ? secrets->passwords[0].verifier : NULL;
}

static uint64_t hash_text(const char *text, uint64_t seed)
{
    return XXH3_64bits_withSeed(text, strlen(text), seed);
}

uint64_t kv_secrets_hash(const struct kv_secrets *secrets, uint64_t own)
{
    const char *verifier = kv_secrets_only_verifier(secrets, own);
    uint64_t hash = 0;

    if (verifier) {
        return XXH3_64bits(verifier, strlen(verifier));
    }
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        hash = hash_text(secrets->passwords[i].verifier, hash + secrets->passwords[i].identity);
    }
    for (size_t i = 0; i < secrets->n_keys; i++) {
        const struct kv_secrets_key *key = &secrets->keys[i];

        hash = hash_text(key->secret, hash_text(key->id, hash + key->identity));
    }
    return hash;
}

/* ---------------------------------------------------------------- messages */

void kv_secrets_show(const struct kv_secrets *secrets,
                     enum kv_secrets_shown shown,
                     struct kv_secrets_messages *memory,
                     Kv__User *user)
{
    user->passwords = memory->password_list;
    user->n_passwords = secrets->n_passwords;
    user->access_keys = memory->key_list;
    user->n_access_keys = secrets->n_keys;
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        Kv__Password *password = user->passwords[i] = &memory->passwords[i];

        kv__password__init(password);
        password->identity = secrets->passwords[i].identity;
        if (shown != KV_SHOW_NO_SECRET) {
            password->secret_case = KV__PASSWORD__SECRET_VERIFIER;
            password->verifier = (char *)(uintptr_t)secrets->passwords[i].verifier;
        }
    }
    for (size_t i = 0; i < secrets->n_keys; i++) {
        Kv__AccessKey *key = user->access_keys[i] = &memory->keys[i];

        kv__access_key__init(key);
        key->identity = secrets->keys[i].identity;
        key->id = (char *)(uintptr_t)secrets->keys[i].id;
        if (shown == KV_SHOW_ALL_SECRETS) {
            key->secret = (char *)(uintptr_t)secrets->keys[i].secret;
        }
    }
}

bool kv_secrets_read(const Kv__User *user, struct kv_secrets *ret_secrets)
{
    int status = 0;

    memset(ret_secrets, 0, sizeof *ret_secrets);
    for (size_t i = 0; i < user->n_passwords && status == 0; i++) {
        const Kv__Password *password = user->passwords[i];

        status = password->secret_case == KV__PASSWORD__SECRET_VERIFIER
                     ? check_password(password, NULL)
                     : KV_INVALID;
        status = status ? status
                        : add_password(ret_secrets, password->verifier, password->identity, NULL);
    }
    for (size_t i = 0; i < user->n_access_keys && status == 0; i++) {
        const Kv__AccessKey *key = user->access_keys[i];

        status = check_key(key, NULL);
        status = status ? status : add_key(ret_secrets, key->id, key->secret, key->identity, NULL);
    }
    return status == 0;
}
