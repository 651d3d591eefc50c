/* Items of a watch of kv.proto, translated to the events of etcd's WatchResponse.
 *
 * The node gives one item to all watches of a group, one after the other. So each thread remembers
 * its last translation, and a thousand watches cost one. Not thread safe. */
#ifndef KV_FRONT_ETCD_WATCH_H
#define KV_FRONT_ETCD_WATCH_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/memory/shared.h"

/* The last translation. Zero-initialise it. */
struct kv_etcd_watch_cache {
    struct kv_shared *item; /* a packed StreamItem; the reference keeps its address unique */
    int64_t revision;       /* up to which the watch has everything after this item */
    /* Each is a packed WatchResponse with nothing but events, or NULL. */
    struct kv_shared *events;     /* up to the revision */
    struct kv_shared *unfinished; /* of the next revision, which a later item continues */
};

/* Releases the item and its translation. The driver calls it at the end of each turn. */
void kv_etcd_watch_cache_clear(struct kv_etcd_watch_cache *cache);
/* Translates the item, unless the cache holds it already. KV_NO_MEMORY leaves the cache empty. */
int kv_etcd_watch_cache_fill(struct kv_etcd_watch_cache *cache,
                             struct kv_shared *item,
                             struct kv_arena *scratch) KV_MUST_CHECK;
/* Returns the size of the first whole events in such packed events: at least one event, and no more
 * than fit max_bytes. */
size_t kv_etcd_events_cut(struct kv_slice events, size_t max_bytes);

#endif
