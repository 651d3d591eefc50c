#include "server/net/auth/password.h"

#include "common/format.h"

#include <argon2.h>
#include <string.h>

enum { PASSES = 2, MEMORY_KIB = 19 * 1024, LANES = 1, SALT_BYTES = 16, HASH_BYTES = 32 };

static int hash_with(const uint8_t *sha256, const uint8_t *salt, char *ret_verifier)
{
    return argon2id_hash_encoded(PASSES,
                                 MEMORY_KIB,
                                 LANES,
                                 sha256,
                                 KV_SHA256_BYTES,
                                 salt,
                                 SALT_BYTES,
                                 HASH_BYTES,
                                 ret_verifier,
                                 KV_VERIFIER_BYTES_MAX + 1) == ARGON2_OK
               ? 0
               : KV_NO_MEMORY;
}

int kv_password_hash(const uint8_t sha256[KV_SHA256_BYTES],
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1])
{
    uint8_t salt[SALT_BYTES];
    const int status = kv_crypto_random(salt, sizeof salt);

    return status == 0 ? hash_with(sha256, salt, ret_verifier) : status;
}

int kv_password_verify(const uint8_t sha256[KV_SHA256_BYTES], const char *verifier)
{
    static const uint8_t salt[SALT_BYTES];
    char unused[KV_VERIFIER_BYTES_MAX + 1];
    int status;

    if (verifier[0] == '\0') {
        status = hash_with(sha256, salt, unused);
        kv_crypto_cleanse(unused, sizeof unused);
        return status == 0 ? KV_UNAUTHENTICATED : status;
    }
    switch (argon2id_verify(verifier, sha256, KV_SHA256_BYTES)) {
    case ARGON2_OK:
        return 0;
    case ARGON2_MEMORY_ALLOCATION_ERROR:
        return KV_NO_MEMORY;
    default:
        return KV_UNAUTHENTICATED;
    }
}

/* Skips a "$" and so many bytes in base64 without padding. */
static bool skip_field(const char **text, size_t bytes)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const size_t size = (4 * bytes + 2) / 3;

    if (**text != '$' || strspn(*text + 1, digits) != size) {
        return false;
    }
    *text += 1 + size;
    return true;
}

bool kv_password_is_own(const char *verifier)
{
    char head[KV_VERIFIER_BYTES_MAX];

    kv_format(head,
              sizeof head,
              "$argon2id$v=%d$m=%d,t=%d,p=%d",
              ARGON2_VERSION_NUMBER,
              MEMORY_KIB,
              PASSES,
              LANES);
    if (strncmp(verifier, head, strlen(head)) != 0) {
        return false;
    }
    verifier += strlen(head);
    return skip_field(&verifier, SALT_BYTES) && skip_field(&verifier, HASH_BYTES) &&
           *verifier == '\0';
}
