/* Copies of the items of one shard, in the order of its log. They count against the budget. */
#ifndef KV_NODE_SHARDS_QUEUE_H
#define KV_NODE_SHARDS_QUEUE_H

#include "common/status.h"
#include "proto/kv.pb-c.h"
#include "server/machine/coordination/topics.h"

struct kv_queued_item {
    Kv__LinkItem item;
    uint64_t time_ms;
    uint8_t bytes[];
};

/* Zero-initialise. An empty one has no memory. */
struct kv_item_queue {
    struct kv_queued_item **ring;
    size_t capacity, first, n; /* the capacity is a power of two */
    uint64_t bytes;
};

/* KV_NO_MEMORY. */
int kv_item_queue_add(struct kv_item_queue *queue,
                      const Kv__LinkItem *item,
                      uint64_t time_ms) KV_MUST_CHECK;
void kv_item_queue_drop_first(struct kv_item_queue *queue);
void kv_item_queue_clear(struct kv_item_queue *queue);
/* Tells whether the queue exceeds its limit. One item never does. */
bool kv_item_queue_is_overfull(const struct kv_item_queue *queue);

static inline struct kv_queued_item *kv_item_queue_at(const struct kv_item_queue *queue, size_t i)
{
    return queue->ring[(queue->first + i) & (queue->capacity - 1)];
}

static inline struct kv_topic_position kv_item_position(const Kv__LinkItem *item)
{
    return (struct kv_topic_position){item->revision, item->number};
}

#endif
