/* How the two ends of a link prove that they share a secret, without sending it
 * (docs/internals/shards/links.md). Any thread. */
#ifndef KV_NET_LINK_PASS_H
#define KV_NET_LINK_PASS_H

#include "server/machine/store/shards/secrets.h"

/* The first half of an HMAC-SHA256. */
struct kv_link_proof {
    uint8_t bytes[16];
};

/* Login.link. It is valid from one cluster to one other. */
struct kv_link_pass {
    uint8_t from_id[8];
    struct kv_link_proof proofs[KV_LINK_SECRETS_MAX];
};

/* What a proof says. */
struct kv_link_claim {
    enum { KV_LINK_CALLS, KV_LINK_IS_WELCOME, KV_LINK_IS_REPLACED } kind;
    uint64_t from_id, to_id; /* the clusters that call and answer */
    uint8_t challenge[KV_LINK_CHALLENGE_BYTES];
};

/* KV_NO_MEMORY. */
int kv_link_prove(const struct kv_link_secret *secret,
                  const struct kv_link_claim *claim,
                  struct kv_link_proof *ret_proof) KV_MUST_CHECK;
/* Returns the secret that has made the proof; NULL: none has. */
const struct kv_link_secret *kv_link_verify(const struct kv_link_secrets *secrets,
                                            const struct kv_link_claim *claim,
                                            struct kv_slice proof);

/* KV_NO_MEMORY. */
int kv_link_pass_make(const struct kv_link_secrets *secrets,
                      uint64_t from_id,
                      uint64_t to_id,
                      struct kv_link_pass *ret_pass) KV_MUST_CHECK;
/* Returns a secret that the cluster own_id shares with the holder of the pass, or NULL. The claim
 * is the answer for that holder, without a challenge. */
const struct kv_link_secret *kv_link_pass_judge(const struct kv_link_state *state,
                                                uint64_t own_id,
                                                const struct kv_link_pass *pass,
                                                struct kv_link_claim *ret_claim);

#endif
