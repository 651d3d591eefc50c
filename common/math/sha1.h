/* SHA-1 (FIPS 180-4), by which clients of Redis name scripts. It protects nothing: collisions can
 * be made. Pure; any thread. */
#ifndef KV_COMMON_SHA1_H
#define KV_COMMON_SHA1_H

#include "common/bytes.h"

enum { KV_SHA1_DIGITS = 40 };

/* Writes the digest in small hexadecimal digits, and a null byte. */
void kv_sha1_hex(struct kv_slice bytes, char ret_digits[KV_SHA1_DIGITS + 1]);

#endif
