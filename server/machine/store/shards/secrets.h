/* The secrets of a shard's links (docs/internals/shards/links.md). The structs have only bytes, and
 * unused ones are 0. So they are compared, hashed and stored as they are. */
#ifndef KV_MACHINE_SHARD_SECRETS_H
#define KV_MACHINE_SHARD_SECRETS_H

#include "common/bytes.h"
#include "proto/shards/link.h"

enum {
    KV_LINK_SECRETS_MAX = 2,    /* the old and the new one of a renewal */
    KV_LINK_REPLACED_MAX = 128, /* one repair may replace all other shards */
};

struct kv_link_secret {
    uint8_t bytes[KV_LINK_SECRET_BYTES];
};

struct kv_link_secrets {
    uint8_t n;
    struct kv_link_secret list[KV_LINK_SECRETS_MAX]; /* the oldest first */
};

/* A cluster that was replaced, with this shard's secrets of that time. */
struct kv_link_replaced {
    uint8_t cluster_id[8];
    struct kv_link_secrets secrets;
};

struct kv_link_state {
    struct kv_link_secrets secrets;
    uint8_t n_replaced;                                     /* 0 without a secret */
    struct kv_link_replaced replaced[KV_LINK_REPLACED_MAX]; /* the oldest first */
};

/* There must be one. */
static inline const struct kv_link_secret *kv_link_newest(const struct kv_link_secrets *secrets)
{
    return &secrets->list[secrets->n - 1];
}

bool kv_link_is_newest(const struct kv_link_secrets *secrets, const struct kv_link_secret *secret);
bool kv_link_has_secret(const struct kv_link_secrets *secrets, const struct kv_link_secret *secret);
/* Adds a secret, in the place of the second one. */
void kv_link_add_secret(struct kv_link_secrets *secrets, const struct kv_link_secret *secret);
/* Notes a cluster with the present secrets, if there are any. A full list drops its oldest. */
void kv_link_add_replaced(struct kv_link_state *state, uint64_t cluster_id);

/* Returns the bytes in use, which borrow the state; none without a secret. */
struct kv_slice kv_link_state_bytes(const struct kv_link_state *state);
/* Reads such bytes. False: they are malformed. */
bool kv_link_state_of(struct kv_slice bytes, struct kv_link_state *ret_state);

#endif
