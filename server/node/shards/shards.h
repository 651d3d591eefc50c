/* What a node adds to the machine's check of slots (docs/internals/shards/nodes.md). Core thread.
 */
#ifndef KV_NODE_SHARDS_H
#define KV_NODE_SHARDS_H

#include "proto/needs.h"
#include "proto/shards/slot.h"
#include "server/node/node.h"

struct kv_refusal;
struct kv_slot_refusal;

/* Of the node. Zero-initialise. */
struct kv_node_shards {
    const struct kv_shard_table *table; /* one reference; NULL: the mode is off */
    bool is_founding;                   /* the option `sharded` is not in force yet */
    bool has_incoming;
    uint64_t n_changes; /* of the table, other than of its hints */
    /* Slots that were fenced, until each stream and subscription is checked against them. They may
     * be served again by then. */
    bool has_lost;
    struct kv_slot_set lost;
    uint64_t release_ms; /* no held op is due earlier; 0: all are due */
    uint64_t n_held;     /* ever */
    uint64_t slowed_ns;  /* when the next write to a leaving slot may go */
    uint64_t save_ms;    /* kv_node_save_shard() starts no snapshot earlier */
};

/* --- follow.c --- */
/* Takes the machine's table, if that is a new one. Ends no op. */
void kv_node_shards_follow(struct kv_node *node);
/* These two enclose each command that is applied, if it may change the table. */
static inline bool kv_node_may_change_table(const Kv__Request *request)
{
    return request->command_case >= KV__REQUEST__COMMAND_SHARD_SET &&
           request->command_case <= KV__REQUEST__COMMAND_MOVE_WRITE;
}
void kv_node_shards_begin_command(struct kv_node *node);
void kv_node_shards_end_command(struct kv_node *node);
/* Follows the turn of streams and subscriptions. */
void kv_node_shards_turn(struct kv_node *node);
void kv_node_shards_status(const struct kv_node *node, struct kv_shard_status *ret_status);
/* Ends a ShardGet with the machine's reply, and with this shard's members and leader. */
void kv_node_finish_shard_get(struct kv_node *node, struct kv_op *op, Kv__Reply *reply);

/* --- check.c --- */
static inline bool kv_node_shards_screen(const struct kv_node_shards *shards)
{
    return shards->table || shards->is_founding;
}
/* If so, these get each new write, and each read or stream whose index is applied. False: the op
 * has ended, or waits. */
bool kv_node_screen_write(struct kv_node *node, struct kv_op *op);
bool kv_node_screen_read(struct kv_node *node, struct kv_op *op);
/* True: the read or subscription waits until the option `sharded` is in force. */
bool kv_node_awaits_founding(struct kv_node *node, struct kv_op *op);
/* Tells whether the machine would answer neither MOVED nor SPREAD now. */
bool kv_node_serves_slots(const struct kv_node *node, const Kv__Request *request);
/* Checks a stream that has begun. False: it has ended. */
bool kv_node_still_serves(struct kv_node *node, struct kv_op *op);
/* Checks a subscription on a shard. The caller initialises the hint. KV_MOVED, KV_SPREAD. */
int kv_node_check_subscription(struct kv_node *node,
                               const struct kv_subscription *sub,
                               const struct kv_need *need,
                               struct kv_refusal *refusal) KV_MUST_CHECK;

/* --- hold.c --- */
/* Holds an op that would get this refusal, if a move is about to bring its slot. */
bool kv_node_hold(struct kv_node *node, struct kv_op *op, const struct kv_refusal *refusal);
/* Holds a write that a move slows, or that must not pass the held ones of its connection. */
bool kv_node_hold_in_order(struct kv_node *node, struct kv_op *op);
/* Releases the ops that are due. Precedes the reads of a turn. */
void kv_node_holds_turn(struct kv_node *node);

/* --- report.c --- */
/* The machine's function for the mode trial; arg: the node. */
void kv_node_note_shard_trial(void *arg, const struct kv_slot_refusal *refusal);
void kv_node_answer_shard_trial(struct kv_node *node, struct kv_op *op);

#endif
