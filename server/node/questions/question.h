/* Questions to all connected peers, and the answers to theirs: those of the Redis port, whose bytes
 * the node does not look into, and those of activity.h. A question may be lost, and is not
 * repeated. Core thread. */
#ifndef KV_NODE_QUESTION_H
#define KV_NODE_QUESTION_H

#include "proto/peer.pb-c.h"
#include "server/node/node.h"

/* Takes an op with a question. */
void kv_node_ask(struct kv_node *node, struct kv_op *op);
void kv_node_receive_question(struct kv_node *node,
                              uint64_t from_id,
                              const Kv__Question *question,
                              struct kv_slice bulk);
void kv_node_receive_answer(struct kv_node *node,
                            uint64_t from_id,
                            const Kv__Answer *answer,
                            struct kv_slice bulk);
void kv_node_questions_peer_left(struct kv_node *node, uint64_t peer_id);
/* Ends the op with the answers that it has. */
void kv_node_end_question(struct kv_node *node, struct kv_op *op);
/* Frees what the node holds of the question of an op that ends. */
void kv_node_forget_question(struct kv_op *op);

#endif
