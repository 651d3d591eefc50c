/* The node's side of push.h: channels, keyspace notifications and client tracking. Core thread.
 *
 * The machine calls these functions within a command, and the node's lists are being walked then.
 * So they never end an op: they mark its subscription as lost, and the turn ends it. */
#ifndef KV_NODE_CHANNEL_H
#define KV_NODE_CHANNEL_H

#include "common/list.h"
#include "common/names.h"
#include "common/text/prefixes.h"
#include "proto/shards/slot.h"
#include "server/machine/events/messages.h"
#include "server/machine/script/subscribed.h"
#include "server/machine/state/changes.h"
#include "server/node/subscriptions/counts.h"
#include "server/node/subscriptions/subscription.h"

/* The first member of a subscription to a channel, and of a tracker. */
struct kv_receiver {
    struct kv_subscription common; /* first */
    struct kv_dlink link;          /* in the receivers of the node */
    const char *loss;              /* static: why it has missed an item; NULL: it has not */
};

/* All receivers that listen to one name. Its scope is an enum kv_listening. */
struct kv_audience {
    struct kv_name name;   /* first */
    struct kv_dlist seats; /* the newest first */
    size_t n;
    bool is_lost;         /* all its receivers are */
    struct kv_glob *glob; /* of a pattern */
    struct kv_prefixed in_patterns;
    /* For counts.h. An audience with a change stays after its last seat. */
    uint32_t n_counted; /* subscribers that have begun, and are not ending */
    bool was_reported, is_uncounted;
    uint64_t change; /* its number; 0: none waits for a report */
    struct kv_dlink in_changed;
    /* Of a prefix, while changes are announced: a bit for each that it covers. */
    uint64_t changed;
    struct kv_audience *next_changed;
    uint8_t text[];
};

/* One receiver in one audience. */
struct kv_seat {
    struct kv_dlink link;         /* in the seats of the audience */
    struct kv_audience *audience; /* NULL: in none */
    struct kv_receiver *receiver;
};

/* Of the node. Zero-initialise. */
struct kv_channels {
    struct kv_names names;     /* audiences; and tracked keys, whose scope is their tracker */
    struct kv_dlist receivers; /* the newest first */
    bool has_lost;
    struct kv_prefixes patterns; /* their audiences */
    size_t n_patterns;
    uint64_t pattern_bytes; /* of these, compiled */
    struct kv_counts counts;
    size_t n_subscribers;
    size_t n_keyspace;      /* subscribers that a keyspace notification may reach */
    uint64_t bytes;         /* of the names of subscribers and of prefixes */
    uint64_t match_work;    /* UINT64_MAX: too much, and all subscribers of patterns are lost */
    uint64_t direct_work;   /* of matching in this turn, for messages that have skipped the log */
    int64_t match_revision; /* of the command that match_work counts */
    uint64_t n_pushes;      /* in this turn */
    uint64_t n_visits;      /* of seats in this turn, with or without a push */
    uint64_t messages;      /* sent, ever */
    bool is_current;        /* the node has applied a message that it proposed itself */
    bool has_gap;           /* such a message is a gap for all subscriptions that have ended */
    uint64_t subscribed;    /* the filter of this node's subscribers */
    uint32_t n_subscribed[KV_SUBSCRIBED_BITS]; /* how many of them set each bit */
    /* Tracking. */
    size_t n_trackers;
    struct kv_dlist keys; /* of all trackers, the oldest first */
    uint64_t key_bytes;
    size_t n_items, n_keys; /* in that list; the different ones among them */
    size_t n_prefixes;
    uint32_t n_prefixes_of_size[KV_TRACKING_PREFIX_BYTES_MAX + 1];
};

/* --- receiver.c --- */
void kv_receiver_init(struct kv_node *node,
                      struct kv_receiver *receiver,
                      const struct kv_subscription_kind *kind,
                      struct kv_op *op);
void kv_receiver_deinit(struct kv_node *node, struct kv_receiver *receiver);
/* For struct kv_subscription_kind: a receiver is always live. */
int kv_receiver_catch_up(struct kv_node *node, struct kv_subscription *sub);
void kv_receiver_stay(struct kv_node *node, struct kv_subscription *sub);
/* Sends the item, or marks the receiver as lost. *item is NULL at first, and is shared by all who
 * get the same push; the caller releases it. */
void kv_receiver_send(struct kv_node *node,
                      struct kv_receiver *receiver,
                      const struct kv_push *push,
                      struct kv_shared **item);
/* The same of a push that no other receiver gets. */
void kv_receiver_send_one(struct kv_node *node,
                          struct kv_receiver *receiver,
                          const struct kv_push *push);
void kv_receiver_lose(struct kv_node *node, struct kv_receiver *receiver, const char *why);
/* Tells whether this turn has made half of the pushes that it may. */
bool kv_receivers_are_crowded(const struct kv_node *node);
/* Ends those that are lost. */
void kv_receivers_turn(struct kv_node *node);
/* NULL: nobody listens. */
struct kv_audience *
kv_audience_find(const struct kv_node *node, enum kv_listening scope, struct kv_slice name);
/* seat->receiver is set. Copies the name. KV_NO_MEMORY. */
int kv_audience_join(struct kv_node *node,
                     struct kv_seat *seat,
                     enum kv_listening scope,
                     struct kv_slice name) KV_MUST_CHECK;
/* Returns the seats for a delivery to all of them. The list is empty if audience is NULL, or if the
 * turn has visited too many seats. Then these receivers are lost. */
struct kv_dlist kv_audience_visit(struct kv_node *node, struct kv_audience *audience);
/* Frees the audience if it has no seat, and no change to report. */
void kv_audience_release(struct kv_node *node, struct kv_audience *audience);
/* Takes the seat from its audience, and releases that. */
void kv_audience_leave(struct kv_node *node, struct kv_seat *seat);

/* --- node_channel.c --- */
/* Of an op that listens to a channel, a pattern or a shard. NULL: no memory. */
struct kv_subscription *kv_channel_new(struct kv_node *node, struct kv_op *op);
/* Tells whether a cancelled subscription stays until the table of subscribers has lost it. */
bool kv_channel_ends_later(struct kv_node *node, struct kv_subscription *sub);
/* Confirms or ends the subscription that has waited for that table. */
void kv_channel_go_on(struct kv_node *node, struct kv_count_waiter *waiter);
/* Gets each message that the machine has published. */
void kv_channels_published(struct kv_node *node, const struct kv_topic_message *message);
/* Tells whether this turn has time for a further message outside a command. */
bool kv_channels_may_deliver(const struct kv_node *node);
/* Delivers such a message. */
void kv_channels_deliver(struct kv_node *node, const struct kv_topic_message *message);
/* Loses the plain subscribers whose names can lie in the slots, or (NULL) in any. Returns their
 * number. why: static. */
size_t
kv_channels_lose_slots(struct kv_node *node, const struct kv_slot_set *slots, const char *why);
/* Delivers and answers a Publish without the log, if that is sound. False: nothing was done. */
bool kv_channels_publish_direct(struct kv_node *node, struct kv_op *op);
/* Counts the subscribers that a message would reach. Adds the steps of matching to *work. */
size_t kv_channels_count(const struct kv_node *node, struct kv_slice channel, uint64_t *work);
/* The node has its first machine, or one from a snapshot. */
void kv_channels_attach(struct kv_node *node);
/* Tells the machine whether a receiver needs its changes. */
void kv_channels_ask_machine(struct kv_node *node);

/* --- node_subscribed.c --- */
/* Counts a subscriber that joins the audience (1), or leaves it (-1). */
void kv_channels_count_subscriber(struct kv_channels *channels,
                                  const struct kv_audience *audience,
                                  int by);
/* Returns Entry.subscribed for the next entry. */
uint64_t kv_channels_subscribed(const struct kv_node *node);
/* Sends this node's filter to the peers that lack it. T15: precedes the read index of a turn. */
void kv_channels_send_subscribed(struct kv_node *node);
void kv_channels_receive_subscribed(struct kv_node *node, uint64_t peer_id, uint64_t filter);
void kv_channels_peer_left(struct kv_node *node, uint64_t peer_id);

/* --- node_tracking.c --- */
/* Of an op that listens to read keys or to prefixes. NULL: no memory. */
struct kv_subscription *kv_tracker_new(struct kv_node *node, struct kv_op *op);
/* An op with `tracking` has come. */
void kv_tracking_submit(struct kv_node *node, struct kv_op *op);
void kv_tracking_changed(struct kv_node *node, struct kv_changes *changes);
/* Invalidates everything for every tracker. */
void kv_tracking_flush(struct kv_node *node);

#endif
