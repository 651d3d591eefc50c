/* A token: an identity, the cluster time at which it expires, and their HMAC-SHA256 by the secret
 * of the cluster. It is written in hexadecimal digits, so it fits an HTTP header. Any thread. */
#ifndef KV_NET_TOKEN_H
#define KV_NET_TOKEN_H

#include "common/limits.h"
#include "tls/crypto.h"

enum { KV_TOKEN_BYTES = 2 * (8 + 8 + KV_SHA256_BYTES) };

struct kv_token {
    uint64_t identity;
    int64_t expires_ms;
};

/* KV_NO_MEMORY. */
int kv_token_write(const uint8_t secret[KV_TOKEN_SECRET_BYTES],
                   struct kv_token token,
                   char ret_text[KV_TOKEN_BYTES + 1]) KV_MUST_CHECK;
/* Does not look at the time. KV_UNAUTHENTICATED: the secret has not made this text. KV_NO_MEMORY.
 */
int kv_token_read(const uint8_t secret[KV_TOKEN_SECRET_BYTES],
                  struct kv_slice text,
                  struct kv_token *ret_token) KV_MUST_CHECK;

/* Writes 2 * size lower-case digits and a terminator. */
void kv_hex_write(const uint8_t *bytes, size_t size, char *ret_text);

#endif
