/* The hellos of a node to all shards. They show which links work, and whether its own shard was
 * replaced (docs/internals/shards/links.md). Core thread. */
#ifndef KV_NODE_SHARDS_GREET_H
#define KV_NODE_SHARDS_GREET_H

#include "server/node/node.h"

/* Of the node. Zero-initialise. */
struct kv_node_greeting {
    uint64_t start_index;       /* the last one of the log at the start */
    bool has_replayed;          /* the table is at least as new as before the start */
    bool has_started;           /* that table has no secret, or its first hellos are over */
    uint64_t wake_ms;           /* a turn is due; 0: none is */
    struct kv_greeter *greeter; /* NULL until the shard has a secret */
};

/* Follows kv_node_links_turn(), and precedes the reads of a turn. */
void kv_node_greet_turn(struct kv_node *node);
/* After the node's calls and ops have ended. */
void kv_node_greet_close(struct kv_node *node);

/* Tells whether reads must wait, because the shard may have been replaced. */
bool kv_node_doubts_shard(const struct kv_node *node);
/* The same for the writes that a leader would propose. */
bool kv_node_withholds_writes(const struct kv_node *node);

void kv_node_answer_link_report(struct kv_node *node, struct kv_op *op);
uint64_t kv_node_count_broken_links(const struct kv_node *node);

#endif
