/* The passwords that a UserSet names, from their SHA-256 to the verifiers that the log gets. */
#ifndef KV_NET_NEW_PASSWORDS_H
#define KV_NET_NEW_PASSWORDS_H

#include "proto/commands.h"
#include "server/machine/access/secrets.h"
#include "tls/crypto.h"

struct kv_arena;

/* In the order of kv_user_set_passwords(). */
struct kv_new_passwords {
    size_t n;
    struct kv_new_password {
        uint8_t sha256[KV_SHA256_BYTES];
        char verifier[KV_VERIFIER_BYTES_MAX + 1]; /* "": it is not hashed yet */
    } all[KV_SET_PASSWORDS_MAX];
    const struct kv_secrets *stored; /* what the user has, by the directory */
    uint32_t machine_version;
};

/* Copies the passwords of a valid request into zeroed memory. KV_NO_MEMORY. */
int kv_new_passwords_read(const Kv__UserSet *set,
                          struct kv_new_passwords *ret_passwords) KV_MUST_CHECK;
/* Overwrites the passwords of any request. Their sizes stay, so a valid request stays valid. */
void kv_new_passwords_cleanse(const Kv__UserSet *set);
/* Puts the verifiers, as copies in the arena, into the request that they were read from. KV_BUSY:
 * no memory. While an older machine version is active, also errors of kv_secrets_change(). */
int kv_new_passwords_put(const struct kv_new_passwords *passwords,
                         struct kv_arena *arena,
                         Kv__UserSet *set,
                         struct kv_error *ret_error) KV_MUST_CHECK;

#endif
