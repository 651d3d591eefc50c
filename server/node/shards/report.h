/* The rows of ShardReport for Redis commands that get ASK in a pipeline or transaction. Some
 * clients do not follow it there. Core thread. */
#ifndef KV_NODE_SHARDS_REPORT_H
#define KV_NODE_SHARDS_REPORT_H

#include "server/node/node.h"

/* Counts commands. what: their name and their home prefix. */
void kv_node_note_asks(struct kv_node *node, const char *user, struct kv_slice what, uint64_t n);
/* Borrows `what` of the first row that has counted within this time. Empty: none has. */
struct kv_slice kv_node_recent_asks(const struct kv_node *node, uint64_t time_ms);

#endif
