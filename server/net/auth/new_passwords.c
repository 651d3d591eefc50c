#include "server/net/auth/new_passwords.h"

#include "common/arena.h"
#include "common/format.h"
#include "proto/bytes.h"
#include "proto/gates.h"

#include <string.h>

int kv_new_passwords_read(const Kv__UserSet *set, struct kv_new_passwords *ret_passwords)
{
    Kv__Password given[KV_SET_PASSWORDS_MAX];
    int status = 0;

    ret_passwords->n = kv_user_set_passwords(set, given);
    for (size_t i = 0; i < ret_passwords->n && status == 0; i++) {
        struct kv_new_password *password = &ret_passwords->all[i];

        if (given[i].secret_case == KV__PASSWORD__SECRET_PLAIN) {
            status = kv_crypto_sha256(kv_slice_of_proto(given[i].plain), password->sha256);
        } else if (given[i].secret_case == KV__PASSWORD__SECRET_SHA256) {
            memcpy(password->sha256, given[i].sha256.data, KV_SHA256_BYTES);
        } else {
            kv_format(password->verifier, sizeof password->verifier, "%s", given[i].verifier);
        }
    }
    return status;
}

/* In each oneof, the SHA-256 is at the place of the plain password. */
static void cleanse_all(Kv__Password *const *passwords, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (kv_password_needs_hash(passwords[i])) {
            kv_crypto_cleanse(passwords[i]->plain.data, passwords[i]->plain.len);
        }
    }
}

void kv_new_passwords_cleanse(const Kv__UserSet *set)
{
    if (set->secret_case == KV__USER_SET__SECRET_PASSWORD ||
        set->secret_case == KV__USER_SET__SECRET_PASSWORD_SHA256) {
        kv_crypto_cleanse(set->password.data, set->password.len);
    }
    cleanse_all(set->remove_passwords, set->n_remove_passwords);
    cleanse_all(set->add_passwords, set->n_add_passwords);
}

static int
copy(struct kv_arena *arena, const char *verifier, char **ret_copy, struct kv_error *ret_error)
{
    *ret_copy = kv_arena_copy(arena, verifier, strlen(verifier) + 1);
    return *ret_copy ? 0
                     : kv_error_set(ret_error, KV_BUSY, "the server has no memory for a password");
}

/* An older machine version knows only `secret`, which can say each change that leaves at most one
 * password. Other requests stay as they are, and the node refuses their fields. */
static int use_older_fields(const struct kv_new_passwords *passwords,
                            struct kv_arena *arena,
                            Kv__UserSet *set,
                            struct kv_error *ret_error)
{
    Kv__UserSetResult counts;
    struct kv_secrets left;
    const int status = kv_secrets_change(passwords->stored, set, &left, &counts, ret_error);

    if (status != 0 || left.n_passwords > 1) {
        return status == KV_TOO_LARGE ? 0 : status;
    }
    set->n_remove_passwords = set->n_add_passwords = 0;
    if (left.n_passwords == 0) {
        set->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set->no_password = true;
        return 0;
    }
    set->secret_case = KV__USER_SET__SECRET_VERIFIER;
    return copy(arena, left.passwords[0].verifier, &set->verifier, ret_error);
}

int kv_new_passwords_put(const struct kv_new_passwords *passwords,
                         struct kv_arena *arena,
                         Kv__UserSet *set,
                         struct kv_error *ret_error)
{
    const size_t n_listed = set->n_remove_passwords + set->n_add_passwords;
    const struct kv_new_password *next = passwords->all;
    int status = 0;

    if (passwords->n > n_listed) {
        set->secret_case = KV__USER_SET__SECRET_VERIFIER;
        status = copy(arena, next++->verifier, &set->verifier, ret_error);
    }
    for (size_t i = 0; i < n_listed && status == 0; i++) {
        Kv__Password *password = i < set->n_remove_passwords
                                     ? set->remove_passwords[i]
                                     : set->add_passwords[i - set->n_remove_passwords];

        password->secret_case = KV__PASSWORD__SECRET_VERIFIER;
        status = copy(arena, next++->verifier, &password->verifier, ret_error);
    }
    return status == 0 && n_listed > 0 && passwords->machine_version < KV_SINCE_ROTATION
               ? use_older_fields(passwords, arena, set, ret_error)
               : status;
}
