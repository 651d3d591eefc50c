/* The keys, ranges and topics that a request names. Pure; any thread. */
#ifndef KV_NET_ACTIVITY_KEYS_H
#define KV_NET_ACTIVITY_KEYS_H

#include "common/bytes.h"
#include "proto/kv.pb-c.h"

enum { KV_SHOWN_KEY_BYTES = 116 }; /* the keys of Kubernetes seldom have more */

/* As KeyShown of kv.proto, but not cut. */
struct kv_named_key {
    struct kv_slice key, end;
    bool is_prefix, is_range, is_topic;
    bool is_written;
};

/* Calls fn for each name of a valid request, and returns their number. fn may be NULL, and borrows
 * the name. A key that a transaction only compares is a guard, such as the definition of a table.
 * It counts only if the transaction has no other key. A very long transaction is sampled: the names
 * of an operation are then repeated in the place of those of its neighbours. */
size_t kv_named_keys_walk(const Kv__Request *request,
                          void (*fn)(void *arg, const struct kv_named_key *named),
                          void *arg);

/* A copy of the first name of a request. */
struct kv_named_keys {
    uint32_t n; /* all of them; 0: the rest is not set */
    bool is_prefix, is_range, is_topic, is_cut;
    uint8_t key_size, end_size;
    uint8_t key[KV_SHOWN_KEY_BYTES], end[KV_SHOWN_KEY_BYTES];
};

void kv_named_keys_find(const Kv__Request *request, struct kv_named_keys *ret_keys);
/* The result borrows from `keys`. */
Kv__KeyShown kv_named_keys_show(const struct kv_named_keys *keys);

#endif
