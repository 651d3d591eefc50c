/* The values of the setting maxmemory-policy. Redis's random policies keep their names, and work
 * as LRU among the same keys. */
#ifndef KV_PROTO_EVICTION_H
#define KV_PROTO_EVICTION_H

#include <stdint.h>

/* From this machine version on prefixes can be protected from eviction and flushes. */
enum { KV_PROTECT_VERSION = 12 };

enum kv_eviction_policy {
    KV_EVICTION_NONE,
    KV_EVICTION_ALLKEYS_LRU,
    KV_EVICTION_ALLKEYS_LFU,
    KV_EVICTION_ALLKEYS_RANDOM,
    KV_EVICTION_VOLATILE_LRU, /* from here on only keys with a TTL */
    KV_EVICTION_VOLATILE_LFU,
    KV_EVICTION_VOLATILE_RANDOM,
    KV_EVICTION_VOLATILE_TTL,
    KV_EVICTION_POLICIES,
};

static inline bool kv_eviction_is_lfu(uint64_t policy)
{
    return policy == KV_EVICTION_ALLKEYS_LFU || policy == KV_EVICTION_VOLATILE_LFU;
}

static inline const char *kv_eviction_policy_name(uint64_t policy)
{
    static const char *const names[KV_EVICTION_POLICIES] = {"noeviction",
                                                            "allkeys-lru",
                                                            "allkeys-lfu",
                                                            "allkeys-random",
                                                            "volatile-lru",
                                                            "volatile-lfu",
                                                            "volatile-random",
                                                            "volatile-ttl"};

    return names[policy];
}

#endif
