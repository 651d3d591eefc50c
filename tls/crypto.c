#define _DEFAULT_SOURCE /* explicit_bzero, getentropy */
#include "tls/crypto.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/math/min_max.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>
#include <unistd.h>

enum { SECURE_PIECE_BYTES_MIN = 32, ENTROPY_BYTES_MAX = 256 };

/* Asks the kernel. OpenSSL's generator would cost a node without TLS over 2 MiB of memory. */
int kv_crypto_random(void *ret_bytes, size_t size)
{
    for (size_t at = 0; at < size; at += ENTROPY_BYTES_MAX) {
        if (getentropy((uint8_t *)ret_bytes + at, kv_min_u64(size - at, ENTROPY_BYTES_MAX)) != 0) {
            return KV_INTERNAL;
        }
    }
    return 0;
}

int kv_crypto_sha256(struct kv_slice data, uint8_t ret_digest[KV_SHA256_BYTES])
{
    return EVP_Digest(data.data, data.size, ret_digest, NULL, EVP_sha256(), NULL) ? 0
                                                                                  : KV_NO_MEMORY;
}

struct kv_crypto_digest *kv_crypto_digest_new(void)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    if (context && !EVP_DigestInit_ex(context, EVP_sha256(), NULL)) {
        EVP_MD_CTX_free(context);
        return NULL;
    }
    return (struct kv_crypto_digest *)context;
}

int kv_crypto_digest_add(struct kv_crypto_digest *digest, struct kv_slice data)
{
    return EVP_DigestUpdate((EVP_MD_CTX *)digest, data.data, data.size) ? 0 : KV_INTERNAL;
}

int kv_crypto_digest_finish(struct kv_crypto_digest *digest, uint8_t ret_digest[KV_SHA256_BYTES])
{
    return EVP_DigestFinal_ex((EVP_MD_CTX *)digest, ret_digest, NULL) ? 0 : KV_INTERNAL;
}

void kv_crypto_digest_free(struct kv_crypto_digest *digest)
{
    EVP_MD_CTX_free((EVP_MD_CTX *)digest);
}

int kv_crypto_hmac(struct kv_slice key, struct kv_slice data, uint8_t ret_digest[KV_SHA256_BYTES])
{
    /* OpenSSL takes NULL for "the key of the last call". */
    const void *bytes = key.size > 0 ? (const void *)key.data : "";

    KV_ASSERT(key.size <= INT_MAX);
    return HMAC(EVP_sha256(), bytes, (int)key.size, data.data, data.size, ret_digest, NULL)
               ? 0
               : KV_NO_MEMORY;
}

bool kv_crypto_equal(const void *a, const void *b, size_t size)
{
    return CRYPTO_memcmp(a, b, size) == 0;
}

void kv_crypto_cleanse(void *bytes, size_t size)
{
    if (size > 0) {
        explicit_bzero(bytes, size);
    }
}

bool kv_crypto_protect_keys(size_t n_connections)
{
    size_t size = KV_TLS_SECURE_HEAP_BYTES;

    /* The size must be a power of two. */
    while (size < KV_TLS_SECURE_HEAP_BYTES + n_connections * KV_TLS_SECURE_CONNECTION_BYTES) {
        size *= 2;
    }
    return CRYPTO_secure_malloc_init(size, SECURE_PIECE_BYTES_MIN) == 1;
}
