/* What a node knows of the work of commands: which ones are small, and what a user with a rate of
 * work has caused. */
#ifndef KV_NODE_WORK_H
#define KV_NODE_WORK_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_node;

/* Tells whether a request of this size touches only one key or a few elements. Any thread. */
bool kv_work_is_small(const Kv__Request *request, size_t size);
/* Lets the node's present machine report to kv_node_ops.worked. On the core. */
void kv_node_observe_work(struct kv_node *node);

#endif
