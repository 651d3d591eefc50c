/* The slot of a request: its needs (needs.h), folded into one. Servers check it, and clients route
 * by it (docs/internals/shards/slots.md). Pure; any thread. */
#ifndef KV_PROTO_ROUTE_H
#define KV_PROTO_ROUTE_H

#include "proto/needs.h"
#include "proto/shards/slot.h"

enum kv_route_kind {
    KV_ROUTE_ANY,    /* it names no key: the shard that is asked answers */
    KV_ROUTE_SLOT,   /* all its names have one slot */
    KV_ROUTE_LISTED, /* it has only ranges with `slots` or `served_slots` */
    KV_ROUTE_SPREAD,
};

/* Why a request has no slot. */
enum kv_spread {
    KV_SPREAD_SLOTS,   /* `name` and `other` have different slots */
    KV_SPREAD_RANGE,   /* the range from `name` has none */
    KV_SPREAD_LEASE,   /* a lease meets `name`, which is outside home */
    KV_SPREAD_TOPIC,   /* a message is to be retained for `name`, which is outside home */
    KV_SPREAD_PATTERN, /* the topics that begin with `name` have none */
    KV_SPREAD_CALL,    /* a script of `other_slot` calls `name` */
};

/* Borrows from the request. */
struct kv_route {
    enum kv_route_kind kind;
    unsigned slot; /* with KV_ROUTE_SLOT; else that of `name`, if two slots differ */
    unsigned other_slot;
    enum kv_spread spread; /* with KV_ROUTE_SPREAD */
    struct kv_slice name;  /* the first one; empty for a command on leases */
    struct kv_slice other;
};

/* Takes any request, also one that no server accepts. A script has the slot of its declared keys.
 * A group counts as any transaction here: a server asks for each of its operations instead. */
struct kv_route kv_command_slot(const struct kv_homes *homes, const Kv__Request *request);
/* The same within a transaction or script, where no range can list slots. */
struct kv_route kv_operation_slot(const struct kv_homes *homes, const Kv__Request *request);
/* The same for a transaction on linked shards. Its first plain message gives the slot, if nothing
 * else has one. */
struct kv_route kv_linked_txn_slot(const struct kv_homes *homes, const Kv__Request *request);
/* The same for one need. kv_need_of_topic() gives that of a channel or pattern. */
struct kv_route kv_need_slot(const struct kv_homes *homes, const struct kv_need *need);
/* Tells whether each shard has its own channel of this name, which is KV_ROUTE_ANY. Such are the
 * channels of keyspace notifications, client tracking and Sentinel. */
bool kv_channel_is_local(struct kv_slice name);
/* Adds the route of a further name. Start with zero. */
void kv_route_join(struct kv_route *route, struct kv_route next);

/* Gives the slot that all names with the prefix have. False: there is none. */
bool kv_prefix_slot(const struct kv_homes *homes, struct kv_slice prefix, unsigned *ret_slot);
/* The same for all keys between the bounds of a range. */
bool kv_range_slot(const struct kv_homes *homes, const Kv__KeyRange *range, unsigned *ret_slot);

/* Tells whether it is a PUBLISH of Redis. */
static inline bool kv_message_is_plain(const Kv__Publish *message)
{
    return message->transient && !message->sharded;
}

static inline bool kv_range_lists_slots(const Kv__KeyRange *range)
{
    return range->served_slots || range->slots.len > 0;
}

/* Returns the word of ShardRefusal.reason. */
const char *kv_spread_name(enum kv_spread spread);
/* Explains a route of KV_ROUTE_SPREAD, with the next step. Returns KV_SPREAD. */
int kv_route_refuse(const struct kv_route *route, struct kv_error *ret_error);

#endif
