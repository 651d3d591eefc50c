#include "server/net/auth/link_pass.h"

#include "tls/crypto.h"

#include <string.h>

int kv_link_prove(const struct kv_link_secret *secret,
                  const struct kv_link_claim *claim,
                  struct kv_link_proof *ret_proof)
{
    struct {
        uint8_t kind, from_id[8], to_id[8], challenge[KV_LINK_CHALLENGE_BYTES];
    } text = {.kind = (uint8_t)claim->kind};
    uint8_t digest[KV_SHA256_BYTES];
    int status;

    kv_put_u64(text.from_id, claim->from_id);
    kv_put_u64(text.to_id, claim->to_id);
    memcpy(text.challenge, claim->challenge, sizeof text.challenge);
    status = kv_crypto_hmac(
        kv_slice_of(secret, sizeof *secret), kv_slice_of(&text, sizeof text), digest);
    if (status == 0) {
        memcpy(ret_proof, digest, sizeof *ret_proof);
    }
    return status;
}

const struct kv_link_secret *kv_link_verify(const struct kv_link_secrets *secrets,
                                            const struct kv_link_claim *claim,
                                            struct kv_slice proof)
{
    struct kv_link_proof right;

    for (size_t i = 0; i < secrets->n && proof.size == sizeof right; i++) {
        if (kv_link_prove(&secrets->list[i], claim, &right) == 0 &&
            kv_crypto_equal(&right, proof.data, sizeof right)) {
            return &secrets->list[i];
        }
    }
    return NULL;
}

int kv_link_pass_make(const struct kv_link_secrets *secrets,
                      uint64_t from_id,
                      uint64_t to_id,
                      struct kv_link_pass *ret_pass)
{
    const struct kv_link_claim claim = {.kind = KV_LINK_CALLS, .from_id = from_id, .to_id = to_id};
    int status = 0;

    memset(ret_pass, 0, sizeof *ret_pass);
    kv_put_u64(ret_pass->from_id, from_id);
    /* The newest comes first, because it is the one that stays. */
    for (size_t i = 0; i < secrets->n && status == 0; i++) {
        status = kv_link_prove(&secrets->list[secrets->n - 1 - i], &claim, &ret_pass->proofs[i]);
    }
    return status;
}

static const struct kv_link_secret *
find_shared(const struct kv_link_secrets *secrets, uint64_t own_id, const struct kv_link_pass *pass)
{
    const struct kv_link_claim claim = {
        .kind = KV_LINK_CALLS, .from_id = kv_get_u64(pass->from_id), .to_id = own_id};
    const struct kv_link_secret *secret = NULL;

    for (size_t i = 0; i < KV_LINK_SECRETS_MAX && !secret; i++) {
        secret =
            kv_link_verify(secrets, &claim, kv_slice_of(&pass->proofs[i], sizeof pass->proofs[i]));
    }
    return secret;
}

/* A cluster that is founded again has the id of the lost one, but none of its secrets. */
const struct kv_link_secret *kv_link_pass_judge(const struct kv_link_state *state,
                                                uint64_t own_id,
                                                const struct kv_link_pass *pass,
                                                struct kv_link_claim *ret_claim)
{
    const uint64_t from_id = kv_get_u64(pass->from_id);
    const struct kv_link_secret *old = NULL;

    for (size_t i = 0; i < state->n_replaced && !old; i++) {
        if (kv_get_u64(state->replaced[i].cluster_id) == from_id) {
            old = find_shared(&state->replaced[i].secrets, own_id, pass);
        }
    }
    *ret_claim = (struct kv_link_claim){.kind = old ? KV_LINK_IS_REPLACED : KV_LINK_IS_WELCOME,
                                        .from_id = from_id,
                                        .to_id = own_id};
    return old ? old : find_shared(&state->secrets, own_id, pass);
}
