/* The gate for writes (docs/internals/write-path.md). It measures the node, carries out what
 * policy.h decides, and counts the time of each reason. Core thread. */
#ifndef KV_NODE_FLOW_GATE_H
#define KV_NODE_FLOW_GATE_H

#include "server/node/flow/policy.h"

/* Notes that writes are delayed or refused for a reason, until the end of the next turn. */
void kv_flow_note(struct kv_flow *flow, enum kv_flow_reason reason);
/* Tells whether a leader may propose its clients' writes now. Refuses those that find no disk. */
bool kv_flow_opens(struct kv_node *node);
/* Tells whether the batch must wait, and sets the timer if so. */
bool kv_flow_defers(struct kv_node *node, const struct kv_flow_batch *batch);
/* Tells whether the log takes an entry of so many bytes. If not, what ends that wakes the node. */
bool kv_flow_takes(struct kv_node *node, size_t bytes);
/* Judges the views that are open. */
struct kv_flow_views kv_flow_views(const struct kv_node *node);
/* Ends each turn. Hurries or aborts a snapshot that keeps much memory. */
void kv_flow_turn(struct kv_node *node);

#endif
