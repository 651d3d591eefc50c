/* The request Activity of kv.proto. The node asks its peers by a question, joins their parts with
 * its own, and hides the keys that the user may not read. Core thread. */
#ifndef KV_NODE_QUESTIONS_ACTIVITY_H
#define KV_NODE_QUESTIONS_ACTIVITY_H

#include "server/node/node.h"

/* The first byte of such a question. A packed Activity follows, and the answer is a packed
 * ActivityResult. A node of an older release gives an empty answer. */
enum { KV_QUESTION_OF_ACTIVITY = 'A' };

/* Takes an op with an Activity, whose user has the right. */
void kv_node_ask_activity(struct kv_node *node, struct kv_op *op);
/* Ends that op with the answers of its question. */
void kv_node_end_activity(struct kv_node *node,
                          struct kv_op *op,
                          const struct kv_op_question *question);
/* Appends this node's part for a peer. KV_INVALID, KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_node_answer_activity(struct kv_node *node,
                            struct kv_slice packed,
                            struct kv_buf *answer) KV_MUST_CHECK;

#endif
