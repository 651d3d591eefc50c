/* Verifiers of passwords: argon2id (RFC 9106) of the password's SHA-256, in PHC form. So a password
 * and its SHA-256 give the same kind of verifier. Each call takes about 25 ms. Any thread. */
#ifndef KV_NET_PASSWORD_H
#define KV_NET_PASSWORD_H

#include "server/machine/access/secrets.h"
#include "tls/crypto.h"

/* Makes a verifier with a new salt. KV_NO_MEMORY, KV_INTERNAL. */
int kv_password_hash(const uint8_t sha256[KV_SHA256_BYTES],
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1]) KV_MUST_CHECK;
/* Returns the place of a password among the secrets. The passwords of a user share their salt, so
 * one hash serves both, and takes as long without any. KV_UNAUTHENTICATED: it is none of them, and
 * ret_verifier is one for it: with the salt of the newest password, or a new salt. KV_NO_MEMORY,
 * KV_INTERNAL. */
int kv_password_find(const uint8_t sha256[KV_SHA256_BYTES],
                     const struct kv_secrets *secrets,
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1]) KV_MUST_CHECK;
/* Tells at once whether a verifier has the form and the parameters of kv_password_hash(). Others
 * could make a login take any time and memory. */
bool kv_password_is_own(const char *verifier);

#endif
