/* CLIENT TRACKING: what a client has asked for. The connection makes a tracker of it
 * (server/api/redis/resp_tracking.c). See docs/internals/channels.md. */
#ifndef KV_FRONT_REDIS_TRACKING_H
#define KV_FRONT_REDIS_TRACKING_H

#include "common/bytes.h"

#include <stdatomic.h>

struct kv_redis_call;
struct kv_redis_client;
struct kv_redis_host;

enum kv_redis_tracking_mode {
    KV_REDIS_TRACKS_NOTHING,
    KV_REDIS_TRACKS_READS,
    KV_REDIS_TRACKS_OPTIN,
    KV_REDIS_TRACKS_OPTOUT,
    KV_REDIS_TRACKS_PREFIXES,
};

/* Of a client. Zero: tracking is off. */
struct kv_redis_tracking {
    _Atomic enum kv_redis_tracking_mode mode;
    bool skips_own;         /* NOLOOP */
    bool has_caching;       /* CLIENT CACHING holds for the next command or transaction */
    bool is_changed;        /* the connection needs another tracker, or none */
    bool is_broken;         /* an invalidation has found its target gone */
    struct kv_buf prefixes; /* each after its size (u32), in their order */
    uint64_t tie;           /* to a target at another node (kv_redis_host.tie); 0: none */
    /* Under the host's lock. */
    uint64_t target_id;             /* REDIRECT; 0: none */
    struct kv_redis_client *target; /* NULL: it has gone, or is at another node */
    size_t n_sources;               /* clients that have this one as their target */
    bool has_left;                  /* it cannot be a target any more */
};

/* Under the host's lock. Returns NULL also for a client of another user, which would learn names of
 * keys. */
struct kv_redis_client *
kv_redis_tracking_find_target(struct kv_redis_host *host, uint64_t id, const char *user_name);
/* Turns tracking off. */
void kv_redis_tracking_end(struct kv_redis_client *client);
/* The client goes: it is no target any more. May be called twice. */
void kv_redis_tracking_leave(struct kv_redis_client *client);
/* A command of the client is translated: CLIENT CACHING may be used up. */
void kv_redis_tracking_step(const struct kv_redis_call *call);
/* Lists the keys that are to be tracked when the call is answered, in its arena. Above
 * KV_TRACKING_READ_KEYS_MAX it only returns a higher number. KV_NO_MEMORY. */
int kv_redis_tracked_keys(const struct kv_redis_call *call,
                          const struct kv_slice **ret_keys,
                          size_t *ret_n) KV_MUST_CHECK;

#endif
