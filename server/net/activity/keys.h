/* The keys, ranges and topics that a request names. Pure; any thread. */
#ifndef KV_NET_ACTIVITY_KEYS_H
#define KV_NET_ACTIVITY_KEYS_H

#include "proto/needs.h"

enum {
    KV_SHOWN_KEY_BYTES = 116, /* the keys of Kubernetes seldom have more */
    KV_NAMED_KEYS_MAX = 1000, /* of one request that are looked at */
};

/* Tells whether the need is of keys or topics. */
static inline bool kv_need_has_name(const struct kv_need *need)
{
    return need->kind >= KV_NEED_KEY;
}

/* A copy of the first name of a request. */
struct kv_named_keys {
    uint32_t n; /* all of them, up to KV_NAMED_KEYS_MAX; 0: the rest is not set */
    bool is_prefix, is_range, is_topic, is_cut;
    uint8_t key_size, end_size;
    uint8_t key[KV_SHOWN_KEY_BYTES], end[KV_SHOWN_KEY_BYTES];
};

/* Of a transaction it takes the first key of an operation rather than of a comparison. */
void kv_named_keys_find(const Kv__Request *request, struct kv_named_keys *ret_keys);
/* The result borrows from `keys`. */
Kv__KeyShown kv_named_keys_show(const struct kv_named_keys *keys);

#endif
