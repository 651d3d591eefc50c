/* Cryptographic primitives, for the layers that do not see OpenSSL. Thread safe. */
#ifndef KV_TLS_CRYPTO_H
#define KV_TLS_CRYPTO_H

#include "common/bytes.h"

#define KV_SHA256_BYTES 32u

/* Fills the bytes from a generator that is fit for keys. KV_INTERNAL: it has no seed. */
int kv_crypto_random(void *ret_bytes, size_t size) KV_MUST_CHECK;
/* KV_NO_MEMORY. */
int kv_crypto_sha256(struct kv_slice data, uint8_t ret_digest[KV_SHA256_BYTES]) KV_MUST_CHECK;
/* The same of data that comes in pieces. A digest belongs to one thread. */
struct kv_crypto_digest;
struct kv_crypto_digest *kv_crypto_digest_new(void); /* NULL: no memory */
/* These two: KV_INTERNAL. Nothing may be added to a finished digest. */
int kv_crypto_digest_add(struct kv_crypto_digest *digest, struct kv_slice data) KV_MUST_CHECK;
int kv_crypto_digest_finish(struct kv_crypto_digest *digest,
                            uint8_t ret_digest[KV_SHA256_BYTES]) KV_MUST_CHECK;
void kv_crypto_digest_free(struct kv_crypto_digest *digest); /* takes NULL */
/* Computes HMAC-SHA256 (RFC 2104). KV_NO_MEMORY. */
int kv_crypto_hmac(struct kv_slice key,
                   struct kv_slice data,
                   uint8_t ret_digest[KV_SHA256_BYTES]) KV_MUST_CHECK;
/* Compares in a time that depends on the size alone. */
bool kv_crypto_equal(const void *a, const void *b, size_t size);
/* Overwrites a secret; the compiler cannot remove the call. */
void kv_crypto_cleanse(void *bytes, size_t size);
/* Keeps private keys from now on in memory that is neither swapped nor dumped. A program calls it
 * once, before it has threads or keys. False: the keys stay in ordinary memory. */
bool kv_crypto_protect_keys(size_t n_connections);

#endif
