/* An access key: a token that does not expire, for clients that sign their requests. Its id and its
 * secret are derived from a user's identity and the secret of the cluster, so nothing is stored. An
 * id travels in the clear, and proves nothing. Any thread. */
#ifndef KV_NET_ACCESS_KEY_H
#define KV_NET_ACCESS_KEY_H

#include "common/bytes.h"
#include "common/limits.h"

struct kv_directory;

#define KV_ACCESS_KEY_METHOD "access_key" /* in the audit log */
#define KV_ACCESS_KEY_UNKNOWN_TEXT \
    "the access key is unknown or has ended: kvctl user access-key prints the current one"

/* These write upper-case letters and digits, and a terminator. KV_UNAUTHENTICATED: the directory
 * has no secret. KV_NO_MEMORY. */
int kv_access_key_write_id(const struct kv_directory *directory,
                           uint64_t identity,
                           char ret_text[KV_ACCESS_KEY_ID_BYTES + 1]) KV_MUST_CHECK;
int kv_access_key_write_secret(const struct kv_directory *directory,
                               uint64_t identity,
                               char ret_text[KV_ACCESS_KEY_SECRET_BYTES + 1]) KV_MUST_CHECK;

/* Returns the identity of the enabled user whose key has this id now, or 0. */
uint64_t kv_access_key_identify(const struct kv_directory *directory, struct kv_slice id);

#endif
