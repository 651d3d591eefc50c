/* WAIT of the Redis port: counts the members that have stored all that was committed when it came.
 *
 * The node gets a read index, and sends it to its peers in a note (kv_node_send_note()). A peer
 * then reports how far its log is both synced and committed, until it has reached that index. So
 * leader and followers ask alike. Core thread. */
#ifndef KV_NODE_QUESTIONS_REPLICAS_H
#define KV_NODE_QUESTIONS_REPLICAS_H

#include "server/node/node.h"

/* Of the connection with one peer. */
struct kv_peer_holding {
    uint64_t index;        /* that the peer has reported */
    uint64_t asked_ns;     /* of the first note since its last report; 0: there is none */
    uint64_t wanted_index; /* up to which the peer wants reports; 0: it wants none */
    uint64_t told_index;   /* in the last one of these */
};

/* Takes an op whose question has n_replicas. */
void kv_node_submit_replicas(struct kv_node *node, struct kv_op *op);
/* Continues that op when its read index is applied. */
void kv_node_await_replicas(struct kv_node *node, struct kv_op *op);
/* Ends that op with the count so far. */
void kv_node_answer_replicas(struct kv_node *node, struct kv_op *op);
/* Takes a note of a peer. False: it is about something else. */
bool kv_node_receive_holding(struct kv_node *node, uint64_t from_id, struct kv_slice note);
void kv_node_replicas_peer_left(struct kv_node *node, uint64_t peer_id);
/* Sends the reports that are due, and ends the ops that need not wait any longer. */
void kv_node_replicas_turn(struct kv_node *node);

#endif
