/* An access key: a token that does not expire, for clients that sign their requests. A stored key
 * is one of a user's secrets. Each password also has a key whose id and secret are derived from its
 * identity and the secret of the cluster. An id travels in the clear, and proves nothing. Any
 * thread. */
#ifndef KV_NET_ACCESS_KEY_H
#define KV_NET_ACCESS_KEY_H

#include "common/bytes.h"
#include "common/limits.h"

struct kv_directory;

#define KV_ACCESS_KEY_METHOD "access_key" /* in the audit log */
#define KV_ACCESS_KEY_UNKNOWN_TEXT \
    "the access key is unknown or has ended: kvctl user access-key prints the current one"

/* Writes the id of a derived key, in upper-case letters and digits. KV_UNAUTHENTICATED: the
 * directory has no secret. KV_NO_MEMORY. */
int kv_access_key_write_id(const struct kv_directory *directory,
                           uint64_t identity,
                           char ret_text[KV_ACCESS_KEY_ID_BYTES + 1]) KV_MUST_CHECK;
/* Writes the secret of the stored key with this identity, or else derives one likewise. */
int kv_access_key_write_secret(const struct kv_directory *directory,
                               uint64_t identity,
                               char ret_text[KV_ACCESS_KEY_SECRET_BYTES_MAX + 1]) KV_MUST_CHECK;

/* Returns the identity of the key that has this id now, if its user is enabled, or 0. */
uint64_t kv_access_key_identify(const struct kv_directory *directory, struct kv_slice id);

#endif
