/* The Redis port of a shard: the errors of Redis Cluster, and the nodes that they name.
 *
 * The state machine checks the slot of each request. The front checks only what is answered before
 * a request, such as a command within MULTI, and all names of a SUBSCRIBE. */
#ifndef KV_FRONT_REDIS_SHARDS_H
#define KV_FRONT_REDIS_SHARDS_H

#include "proto/redis/host.h"
#include "proto/shards/slot.h"

/* What this node has applied of its shard's table. It borrows from `table`. */
struct kv_redis_map {
    const void *table; /* NULL: the cluster has no shards, and the other fields are zero */
    uint32_t number;   /* of this shard; 0: it has none */
    bool needs_repair, is_replaced;
    bool shares_messages; /* plain pub/sub spans the shards */
    const struct kv_homes *homes;
    const uint8_t *states; /* of KV_ALL_SLOTS */
    const uint8_t *owners; /* of KV_SLOTS; 0: unknown */
    Kv__Shard *const *shards;
    size_t n_shards;
};

/* The members of a shard whose Redis address is known. The first is its master. */
struct kv_redis_shard {
    uint32_t number;
    uint64_t cluster_id;
    struct kv_redis_node nodes[1 + KV_MEMBERS_MAX];
    size_t n_nodes;
};

/* Reads host:port, or [host]:port. False: it is neither, or NULL. */
bool kv_redis_read_address(const char *address, struct kv_redis_node *node);
/* Gives a shard as the hints have it. False: they have no address of it, or are a backup's. */
bool kv_redis_find_shard(const struct kv_redis_map *map,
                         uint32_t number,
                         struct kv_redis_shard *ret_shard);

/* Writes MOVED, ASK or CLUSTERDOWN for a hint of kv.proto. name: a key or channel of its slot. Any
 * thread. */
void kv_redis_write_redirect(const struct kv_redis_host *host,
                             const Kv__Hint *hint,
                             struct kv_slice name,
                             struct kv_redis_out *out);
/* Writes the answer to MOVED or SPREAD of the state machine. Any thread. */
void kv_redis_write_misrouted(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out);

/* Each checks a call in the mode on. False: it is answered. */
bool kv_redis_route_queued(struct kv_redis_call *call) KV_MUST_CHECK;
bool kv_redis_route_channels(struct kv_redis_call *call) KV_MUST_CHECK;
bool kv_redis_route_database(struct kv_redis_call *call, int64_t database) KV_MUST_CHECK;
bool kv_redis_route_slot_keys(struct kv_redis_call *call) KV_MUST_CHECK;

/* For the report of a trial: returns a static text if the front alone would refuse this SUBSCRIBE.
 */
const char *kv_redis_subscriber_fault(const struct kv_redis_call *call,
                                      const struct kv_homes *homes);
/* Tells whether a subscriber looks for another node only when its connection ends. */
bool kv_redis_ignores_redirects(const struct kv_redis_client *client);

#endif
