#include "server/machine/store/shards/secrets.h"

#include <string.h>

_Static_assert(_Alignof(struct kv_link_state) == 1, "the state has no padding");

bool kv_link_is_newest(const struct kv_link_secrets *secrets, const struct kv_link_secret *secret)
{
    return secrets->n > 0 && memcmp(kv_link_newest(secrets), secret, sizeof *secret) == 0;
}

bool kv_link_has_secret(const struct kv_link_secrets *secrets, const struct kv_link_secret *secret)
{
    for (size_t i = 0; i < secrets->n; i++) {
        if (memcmp(&secrets->list[i], secret, sizeof *secret) == 0) {
            return true;
        }
    }
    return false;
}

void kv_link_add_secret(struct kv_link_secrets *secrets, const struct kv_link_secret *secret)
{
    if (!kv_link_has_secret(secrets, secret)) {
        secrets->n = secrets->n == 0 ? 1 : KV_LINK_SECRETS_MAX;
        secrets->list[secrets->n - 1] = *secret;
    }
}

void kv_link_add_replaced(struct kv_link_state *state, uint64_t cluster_id)
{
    struct kv_link_replaced entry = {.secrets = state->secrets};
    bool is_new = state->secrets.n > 0;

    kv_put_u64(entry.cluster_id, cluster_id);
    for (size_t i = 0; i < state->n_replaced && is_new; i++) {
        is_new = memcmp(&state->replaced[i], &entry, sizeof entry) != 0;
    }
    if (!is_new) {
        return;
    }
    if (state->n_replaced == KV_LINK_REPLACED_MAX) {
        memmove(state->replaced, state->replaced + 1, --state->n_replaced * sizeof entry);
    }
    state->replaced[state->n_replaced++] = entry;
}

struct kv_slice kv_link_state_bytes(const struct kv_link_state *state)
{
    const size_t size =
        offsetof(struct kv_link_state, replaced) + state->n_replaced * sizeof state->replaced[0];

    return kv_slice_of(state, state->secrets.n > 0 ? size : 0);
}

bool kv_link_state_of(struct kv_slice bytes, struct kv_link_state *ret_state)
{
    bool is_sound = bytes.size <= sizeof *ret_state;

    memset(ret_state, 0, sizeof *ret_state);
    if (is_sound && bytes.size > 0) {
        memcpy(ret_state, bytes.data, bytes.size);
        is_sound = kv_link_state_bytes(ret_state).size == bytes.size &&
                   ret_state->secrets.n <= KV_LINK_SECRETS_MAX;
    }
    for (size_t i = 0; i < ret_state->n_replaced && is_sound; i++) {
        is_sound = ret_state->replaced[i].secrets.n <= KV_LINK_SECRETS_MAX;
    }
    return is_sound;
}
