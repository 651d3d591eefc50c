#include "server/node/shards/pubsub/queue.h"

#include "common/budget.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>

enum {
    QUEUE_BYTES_MAX = 32 * KV_MIB,
    FIRST_CAPACITY = 64,
    BESIDE_BYTES = 32, /* of an item, in the ring and in the allocator */
};

static void charge(struct kv_item_queue *queue, const Kv__LinkItem *item, int sign)
{
    const int64_t bytes = sign * (int64_t)(sizeof(struct kv_queued_item) + BESIDE_BYTES +
                                           item->channel.len + item->payload.len);

    queue->bytes += (uint64_t)bytes;
    kv_budget_charge(KV_BUDGET_EVENTS, bytes);
}

static int grow(struct kv_item_queue *queue)
{
    const size_t capacity = queue->capacity > 0 ? 2 * queue->capacity : FIRST_CAPACITY;
    struct kv_queued_item **ring = malloc(capacity * sizeof(struct kv_queued_item *));

    if (!ring) {
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < queue->n; i++) {
        ring[i] = kv_item_queue_at(queue, i);
    }
    free(queue->ring);
    queue->ring = ring;
    queue->capacity = capacity;
    queue->first = 0;
    return 0;
}

static ProtobufCBinaryData copy_to(uint8_t *to, ProtobufCBinaryData bytes)
{
    if (bytes.len > 0) {
        memcpy(to, bytes.data, bytes.len);
    }
    return (ProtobufCBinaryData){bytes.len, to};
}

int kv_item_queue_add(struct kv_item_queue *queue, const Kv__LinkItem *item, uint64_t time_ms)
{
    struct kv_queued_item *copy = malloc(sizeof *copy + item->channel.len + item->payload.len);

    if (!copy || (queue->n == queue->capacity && grow(queue) != 0)) {
        free(copy);
        return KV_NO_MEMORY;
    }
    copy->item = *item;
    copy->item.base.n_unknown_fields = 0;
    copy->item.channel = copy_to(copy->bytes, item->channel);
    copy->item.payload = copy_to(copy->bytes + item->channel.len, item->payload);
    copy->time_ms = time_ms;
    queue->ring[(queue->first + queue->n++) & (queue->capacity - 1)] = copy;
    charge(queue, item, 1);
    return 0;
}

void kv_item_queue_drop_first(struct kv_item_queue *queue)
{
    struct kv_queued_item *first = kv_item_queue_at(queue, 0);

    charge(queue, &first->item, -1);
    free(first);
    queue->first++;
    if (--queue->n == 0) {
        free(queue->ring);
        *queue = (struct kv_item_queue){0};
    }
}

void kv_item_queue_clear(struct kv_item_queue *queue)
{
    while (queue->n > 0) {
        kv_item_queue_drop_first(queue);
    }
}

/* The share of clients shrinks when the store fills the memory. Connections need most of it. */
bool kv_item_queue_is_overfull(const struct kv_item_queue *queue)
{
    return queue->n > 1 &&
           (queue->bytes > QUEUE_BYTES_MAX || queue->bytes > kv_budget_client_share() / 4);
}
