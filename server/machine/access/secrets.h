/* The passwords and stored access keys of one user (docs/internals/login.md). Each has the identity
 * of its logins, so it can end alone. A value without pointers, whose unused bytes are zero. Pure;
 * any thread. */
#ifndef KV_MACHINE_SECRETS_H
#define KV_MACHINE_SECRETS_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"
#include "proto/kv.pb-c.h"

#define KV_USER_DEFAULT "default"

/* The older ones come first. An identity of 0 marks one that a change has just added. */
struct kv_secrets {
    size_t n_passwords;
    size_t n_keys;
    struct kv_secrets_password {
        uint64_t identity;
        char verifier[KV_VERIFIER_BYTES_MAX + 1];
    } passwords[KV_USER_PASSWORDS_MAX];
    struct kv_secrets_key {
        uint64_t identity;
        char id[KV_ACCESS_KEY_ID_BYTES + 1];
        char secret[KV_ACCESS_KEY_SECRET_BYTES_MAX + 1];
    } keys[KV_USER_ACCESS_KEYS_MAX];
};

/* Checks the passwords and keys of a request. KV_INVALID, KV_TOO_LARGE. */
int kv_secrets_validate(const Kv__UserSet *set, struct kv_error *ret_error) KV_MUST_CHECK;
/* Makes what a valid request with hashed passwords leaves of `former`, and counts the differences.
 * KV_NOT_FOUND, KV_EXISTS, KV_TOO_LARGE. KV_CONDITION_FAILED: a removal would open `default`. */
int kv_secrets_change(const struct kv_secrets *former,
                      const Kv__UserSet *set,
                      struct kv_secrets *ret_secrets,
                      Kv__UserSetResult *counts,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* These return NULL when there is none. */
const struct kv_secrets_password *kv_secrets_find_password(const struct kv_secrets *secrets,
                                                           const char *verifier);
const struct kv_secrets_key *kv_secrets_find_key(const struct kv_secrets *secrets,
                                                 struct kv_slice id);

enum { KV_USER_IDENTITIES_MAX = 1 + KV_USER_PASSWORDS_MAX + KV_USER_ACCESS_KEYS_MAX };
/* Lists the user's own identity, then those that differ from it. Returns their number. */
size_t kv_secrets_identities(const struct kv_secrets *secrets,
                             uint64_t own,
                             uint64_t ret_identities[KV_USER_IDENTITIES_MAX]);
/* Returns the verifier that says all about the secrets, as before machine version 13: "" for none,
 * or that of one password with the user's own identity. NULL: there is more to say. */
const char *kv_secrets_only_verifier(const struct kv_secrets *secrets, uint64_t own);
uint64_t kv_secrets_hash(const struct kv_secrets *secrets, uint64_t own);

/* The memory of User.passwords and User.access_keys. */
struct kv_secrets_messages {
    Kv__Password passwords[KV_USER_PASSWORDS_MAX], *password_list[KV_USER_PASSWORDS_MAX];
    Kv__AccessKey keys[KV_USER_ACCESS_KEYS_MAX], *key_list[KV_USER_ACCESS_KEYS_MAX];
};
enum kv_secrets_shown { KV_SHOW_NO_SECRET, KV_SHOW_VERIFIERS, KV_SHOW_ALL_SECRETS };

/* Sets those two fields of `user`, which then borrows from `secrets` and `memory`. */
void kv_secrets_show(const struct kv_secrets *secrets,
                     enum kv_secrets_shown shown,
                     struct kv_secrets_messages *memory,
                     Kv__User *user);
/* Reads what KV_SHOW_ALL_SECRETS has set. False: it is malformed. */
bool kv_secrets_read(const Kv__User *user, struct kv_secrets *ret_secrets) KV_MUST_CHECK;

#endif
