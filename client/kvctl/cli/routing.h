/* Inside kvctl: for commands that rely on one transaction or revision, which shards lack.
 *
 * The answers are those of the client's router, so they need an earlier request. A client that is
 * bound to one shard counts as one without shards. */
#ifndef KV_KVCTL_ROUTING_H
#define KV_KVCTL_ROUTING_H

#include "proto/shards/slot.h"

#include <kv/client.h>

bool kvctl_is_sharded(struct kv_client *client);
/* Tells a client that its cluster has got shards since it connected. */
void kvctl_begin_routing(struct kv_client *client);
/* Returns the likely owner of a key that has just been read; 0 without shards. */
unsigned kvctl_shard_of(struct kv_client *client, struct kv_bytes key);
/* Tells whether the range lies in the home slot; true without shards. */
bool kvctl_is_home(struct kv_client *client, const struct kv_range_spec *range);

/* Sends requests at the same time. *ret_reply is owned, and looks like that of a transaction with
 * each_alone: each failure is the code and message of a reply. KV_TOO_LARGE: the replies together
 * are. KV_NO_MEMORY. */
int kvctl_ask_each(struct kv_client *client,
                   const Kv__Txn *requests,
                   const struct kv_call_options *options,
                   Kv__Reply **ret_reply,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Sends a transaction of reads without compares. If they have several slots, it sends each alone,
 * and each reply has its own revision. */
int kvctl_ask_reads(struct kv_client *client,
                    Kv__Txn *reads,
                    const struct kv_call_options *options,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Loads a library of functions at each shard. KV_EXISTS: all of them have it. */
int kvctl_load_library(struct kv_client *client,
                       struct kv_slice code,
                       bool replace,
                       const struct kv_call_options *options,
                       struct kv_error *ret_error) KV_MUST_CHECK;

#endif
