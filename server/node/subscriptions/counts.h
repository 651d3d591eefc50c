/* The node's side of the table of subscribers (docs/internals/channels.md). It reports the numbers
 * that have changed, one report at a time. The table itself tells when a report is applied, so a
 * reply is not needed, and a report may be sent again. Core thread. */
#ifndef KV_NODE_COUNTS_H
#define KV_NODE_COUNTS_H

#include "common/arena.h"
#include "common/list.h"
#include "server/node/node.h"

struct kv_audience;

/* A subscriber that waits until the table has a change. */
struct kv_count_waiter {
    struct kv_dlink link;
    uint64_t change; /* its number; 0: it does not wait */
    uint64_t due_ms; /* then it goes on without that */
};

/* Of the node. Zero-initialise, apart from the arena. */
struct kv_counts {
    bool must_reset;         /* the table has other numbers of this node than it has reported */
    bool is_active;          /* the machine has the table */
    struct kv_dlist changed; /* audiences, in the order of their change */
    struct kv_dlist waiters; /* likewise */
    /* Changes have numbers: that of the newest, and those up to which the report and the table
     * have all. */
    uint64_t n_changes, n_reported, n_applied;
    uint64_t filter_until; /* the change up to which the filter of older versions is needed */
    size_t n_uncounted;    /* audiences for which the table had no room */
    struct kv_node_report report;
    const Kv__SubscribersSet *sent; /* of that report, until it is applied; else NULL */
    uint64_t stamp;                 /* of this node in the table, before that report */
    uint64_t again_ms;              /* then the report is sent again */
    uint64_t looked_ms;             /* leader: for silent members */
};

/* Notes that audience->n_counted has changed. */
void kv_counts_change(struct kv_node *node, struct kv_audience *audience);
/* Lets a subscriber wait for all changes so far, and for new feeds of other shards.
 * kv_channel_go_on() ends that. False: there is nothing to wait for. */
bool kv_counts_await(struct kv_node *node, struct kv_count_waiter *waiter);
void kv_counts_stop_waiting(struct kv_node *node, struct kv_count_waiter *waiter);
/* Runs before queued writes are proposed or forwarded. Adds a report to them, if one is due. */
void kv_counts_join_writes(struct kv_node *node);
/* Runs in each turn, while no command is half done. */
void kv_counts_turn(struct kv_node *node);
/* Returns when the next turn is due. */
uint64_t kv_counts_wake_ms(const struct kv_node *node);
/* Leader: removes the numbers of nodes that are silent, or no members. */
void kv_counts_lead(struct kv_node *node);
/* After all subscriptions have ended. */
void kv_counts_deinit(struct kv_node *node);

#endif
