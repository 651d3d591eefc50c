/* Plain pub/sub between linked shards (docs/internals/shards/pubsub.md). Core thread. */
#ifndef KV_NODE_SHARDS_PUBSUB_H
#define KV_NODE_SHARDS_PUBSUB_H

#include "server/machine/coordination/topics.h"
#include "server/node/node.h"

/* Of the node. Zero-initialise. The parts are NULL in a cluster without links. */
struct kv_pubsub {
    struct kv_backlog *backlog;
    struct kv_feeds *feeds;
    struct kv_relay *relay;
    size_t n_subscribers;       /* whose names may lie on other shards */
    uint64_t wake_ms;           /* when a feed needs a turn; 0: none does */
    uint64_t n_relayed, n_gaps; /* ever */
    /* Of the running MoveWrite, if it has a final piece. Otherwise the source is 0. */
    uint32_t source;
    int64_t source_revision;
};

/* --- pubsub.c --- */
/* The node has another machine. */
void kv_pubsub_attach(struct kv_node *node);
/* These enclose each command that may change the machine's table. The node takes that afterwards.
 */
void kv_pubsub_begin_command(struct kv_node *node, const Kv__Request *request);
void kv_pubsub_end_command(struct kv_node *node);
/* Gets each message of a linked shard's log. False: a later turn delivers it. */
bool kv_pubsub_published(struct kv_node *node, const struct kv_topic_message *message);
/* Runs in each turn of a shard, while no command is half done. */
void kv_pubsub_turn(struct kv_node *node);
/* After all ops and all calls of links have ended. */
void kv_pubsub_deinit(struct kv_node *node);

/* --- backlog.c: this shard's recent messages, for the feeds of other shards --- */
/* Begins at the machine's revision. */
struct kv_backlog *kv_backlog_open(const struct kv_node *node);
void kv_backlog_close(struct kv_backlog *backlog);
void kv_backlog_add(struct kv_node *node, const Kv__LinkItem *item);
/* Takes a LinkRead, which a turn answers. */
void kv_backlog_read(struct kv_node *node, struct kv_op *op);
void kv_backlog_turn(struct kv_node *node);

/* --- feeds.c: the messages of all shards, for this node's subscribers --- */
/* Opens and closes feeds, by the subscribers and the list of shards. */
void kv_feeds_follow(struct kv_node *node);
/* Tells whether a new subscriber must still wait for a feed. */
bool kv_feeds_are_opening(const struct kv_node *node);
/* Takes an item of this shard if it cannot be delivered now. */
bool kv_feeds_defer(struct kv_node *node, const Kv__LinkItem *item);
void kv_feeds_turn(struct kv_node *node);
void kv_feeds_close(struct kv_feeds *feeds);

/* --- relay.c: PUBLISH for the channels of other shards --- */
/* Takes an op with is_relayed. */
void kv_relay_submit(struct kv_node *node, struct kv_op *op);
/* Such an op ends. */
void kv_relay_forget(struct kv_node *node, struct kv_op *op);
/* Ends such an op with MOVED, or with OUTCOME_UNKNOWN if it is sent. */
void kv_relay_give_up(struct kv_node *node, struct kv_op *op);
void kv_relay_turn(struct kv_node *node);
void kv_relay_close(struct kv_relay *relay);

#endif
