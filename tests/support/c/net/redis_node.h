/* For the rigs that replace the node: what the Redis port asks of one that tracks and stores
 * nothing. */
#ifndef KV_TESTS_REDIS_NODE_H
#define KV_TESTS_REDIS_NODE_H

#include "server/node/node.h"
#include "server/node/shards/report.h"

void kv_node_track(struct kv_node *node, const struct kv_op *op, int64_t reply_revision)
{
    (void)node;
    (void)op;
    (void)reply_revision;
}

bool kv_node_limit_tracking(struct kv_node *node, uint64_t n_max)
{
    (void)node;
    (void)n_max;
    return true;
}

int kv_node_send_note(struct kv_node *node, uint64_t peer_id, struct kv_slice bytes)
{
    (void)node, (void)peer_id, (void)bytes;
    return KV_CLOSED;
}

uint64_t kv_node_subscriptions_max(void)
{
    return KV_NODE_SUBSCRIPTIONS_MAX;
}

bool kv_node_is_overfull(const struct kv_node *node)
{
    (void)node;
    return false;
}

void kv_node_note_asks(struct kv_node *node, const char *user, struct kv_slice what, uint64_t n)
{
    (void)node, (void)user, (void)what, (void)n;
}

const struct kv_shard_table *kv_node_shard_table(const struct kv_node *node)
{
    (void)node;
    return NULL;
}

/* The keeper of DynamoDB's tables finds none, so it calls none of the next three. */
bool kv_node_may_have_prefix(struct kv_node *node, struct kv_slice prefix)
{
    (void)node, (void)prefix;
    return false;
}

bool kv_node_peek(struct kv_node *node,
                  const Kv__Request *request,
                  kv_machine_reply_fn fn,
                  void *arg)
{
    (void)node, (void)request, (void)fn, (void)arg;
    return false;
}

bool kv_node_may_report(const struct kv_node *node, const struct kv_node_report *report)
{
    (void)node, (void)report;
    return false;
}

bool kv_node_report(struct kv_node *node, struct kv_node_report *report, const Kv__Request *request)
{
    (void)node, (void)report, (void)request;
    return false;
}

#endif
