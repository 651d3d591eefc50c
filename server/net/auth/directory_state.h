/* What a node keeps about a user, or about the prefix of a quota, from one directory to the next.
 * Each struct begins as zeros, and is freed when no directory and no other holder refers to it. All
 * network threads use the same one. */
#ifndef KV_NET_DIRECTORY_STATE_H
#define KV_NET_DIRECTORY_STATE_H

#include "common/limits.h"
#include "server/net/usage/usage_state.h"
#include "tls/crypto.h"

#include <stdatomic.h>

struct kv_user_state {
    atomic_size_t references;
    /* Passwords that were correct, under the lock of struct kv_logins. */
    struct kv_remembered {
        char verifier[KV_VERIFIER_BYTES_MAX + 1]; /* "": none */
        uint8_t hmac[KV_SHA256_BYTES];
    } remembered[KV_USER_PASSWORDS_MAX];
    struct kv_usage_state usage;
};

struct kv_prefix_state {
    atomic_size_t references;
    struct kv_usage_state usage;
};

/* Adds a reference, and returns the state. */
struct kv_user_state *kv_user_state_hold(struct kv_user_state *state);
/* Takes NULL. */
void kv_user_state_release(struct kv_user_state *state);

#endif
