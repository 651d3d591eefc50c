/* Calls of a node to the shards that it is linked with (docs/internals/shards/links.md). The owner
 * of the node sends them, by kv_node_ops.link_call. Core thread. */
#ifndef KV_NODE_SHARDS_LINK_H
#define KV_NODE_SHARDS_LINK_H

#include "common/arena.h"
#include "server/node/node.h"

enum { KV_LINK_CALLS_MAX = 2048 }; /* in progress: 16 for each shard */

/* Status 0: the reply has the result. KV_OUTCOME_UNKNOWN: a write may have run. Any other: it has
 * not, and the reply has a message that says why. The reply is borrowed. */
typedef void kv_link_done_fn(struct kv_node *node, void *arg, int status, const Kv__Reply *reply);

/* Sends a copy of the request to a member of the shard, which may be the node's own. The request's
 * deadline_ms bounds the call. Calls have no order among each other. A write is sent again only if
 * it has not run.
 *
 * After 0, `done` runs once: between the commands of a later turn, which another turn follows, or
 * in kv_node_close(). KV_CLOSED: the node has no links, or closes. KV_NOT_FOUND: the shard is not
 * listed. KV_BUSY, KV_NO_MEMORY, KV_IO. */
int kv_node_link_call(struct kv_node *node,
                      uint32_t shard,
                      const Kv__Request *request,
                      kv_link_done_fn *done,
                      void *arg) KV_MUST_CHECK;

/* --- for the owner of the node --- */
/* Any one thread may use it until it is returned. */
struct kv_link_call {
    struct kv_dlink link;
    const struct kv_shard_table *table; /* has a secret; lists the shard, unless it is its own */
    uint32_t shard;
    uint64_t from_id, to_id; /* of the clusters */
    struct kv_slice request; /* packed */
    struct kv_arena arena;   /* of the request and the reply */
    /* The answer. */
    struct kv_error error;
    const Kv__Reply *reply; /* NULL: no member has given one */
    /* The node's own. */
    size_t charged_bytes;
    kv_link_done_fn *done;
    void *arg;
};

/* Charges the call to the budget again, after its arena has grown. */
void kv_link_call_charge(struct kv_link_call *call);
/* Takes a call back, with its answer. All are returned before kv_node_close(). */
void kv_node_link_return(struct kv_node *node, struct kv_link_call *call);

/* --- for the node --- */
/* Zero-initialise. */
struct kv_node_links {
    size_t n_calls;
    struct kv_dlist returned;
};

/* False: a call gets KV_CLOSED. */
bool kv_node_can_link(const struct kv_node *node);
/* Ends the calls that were returned. */
void kv_node_links_turn(struct kv_node *node);

#endif
