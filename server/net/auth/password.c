#include "server/net/auth/password.h"

#include "common/format.h"
#include "common/text/base64.h"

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

/* False: the verifier is not one of kvd. */
static bool read_salt(const char *verifier, uint8_t ret_salt[SALT_BYTES])
{
    enum { DIGITS = (4 * SALT_BYTES + 2) / 3 };
    size_t size;

    return kv_password_is_own(verifier) &&
           kv_base64_decode(kv_slice_of(strrchr(verifier, '$') - DIGITS, DIGITS),
                            KV_BASE64_ANY,
                            ret_salt,
                            &size);
}

int kv_password_find(const uint8_t sha256[KV_SHA256_BYTES],
                     const struct kv_secrets *secrets,
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1])
{
    uint8_t used_salt[SALT_BYTES];
    bool is_hashed = false;
    int status = 0;

    /* Salts differ when two nodes have added a first password at the same time. */
    for (size_t i = 0; i < secrets->n_passwords && status == 0; i++) {
        const char *verifier = secrets->passwords[i].verifier;
        uint8_t salt[SALT_BYTES];

        if (!read_salt(verifier, salt)) {
            continue;
        }
        if (!is_hashed || memcmp(salt, used_salt, sizeof salt) != 0) {
            status = hash_with(sha256, salt, ret_verifier);
            memcpy(used_salt, salt, sizeof salt);
            is_hashed = true;
        }
        if (status == 0 && kv_crypto_equal(verifier, ret_verifier, strlen(verifier))) {
            return (int)i;
        }
    }
    status = is_hashed ? status : kv_password_hash(sha256, ret_verifier);
    return status ? status : KV_UNAUTHENTICATED;
}
