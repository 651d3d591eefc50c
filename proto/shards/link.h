/* What nodes and kvctl agree on about the links between shards. */
#ifndef KV_PROTO_SHARDS_LINK_H
#define KV_PROTO_SHARDS_LINK_H

#include <stdbool.h>

enum {
    KV_LINKS_VERSION = 12, /* of the machine */
    KV_LINK_SECRET_BYTES = 32,
    KV_LINK_CHALLENGE_BYTES = 32,
};

/* Continues "this shard " for a shard with needs_repair. A repair with a replaced shard would
 * discard the writes of its successor. */
static inline const char *kv_shard_stop_text(bool is_replaced)
{
    return is_replaced ? "was replaced by another cluster: stop its nodes, and use other endpoints"
                       : "was restored: run kvctl shard repair";
}

#endif
