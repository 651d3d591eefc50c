/* The recent messages of this shard, and LinkRead. An item has the same position at each member, so
 * a feed continues at any of them. */
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/commands/cluster/topic.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/store/memory.h"
#include "server/node/node_internal.h"
#include "server/node/shards/pubsub/queue.h"

#include <stdlib.h>

enum {
    KEEP_MS = 60000,
    POLL_MS = 500, /* then a read is answered without items; libkv leaves a silent member */
    REPLY_ITEMS_MAX = 4096,
    REPLY_BYTES = KV_MIB,    /* the item that exceeds it is the last */
    TURN_BYTES = 4 * KV_MIB, /* likewise the reply, in a turn */
    ITEM_BYTES = 64,         /* beside its channel and payload */
    TURN_DROPS_MAX = 16384,
};

struct kv_backlog {
    struct kv_item_queue queue;
    struct kv_topic_position floor; /* the queue has all items from here on, ... */
    uint64_t floor_ms;              /* ... and the times of all after this one; 0: of all */
    uint64_t handovers;
    int64_t handover_revision; /* when their number last changed */
};

static uint64_t now_ms(const struct kv_node *node)
{
    return kv_node_now_ns(node) / 1000000;
}

/* ---------------------------------------------------------------- the items */

/* The machine knows the revision of its last unretained message. Only shard 1 has other ones. */
struct kv_backlog *kv_backlog_open(const struct kv_node *node)
{
    const int64_t revision = kv_machine_shard_table(node->machine)->number == KV_HOME_SHARD
                                 ? kv_machine_revision(node->machine)
                                 : kv_machine_floor_revision(node->machine);
    struct kv_backlog *backlog = kv_machine_alloc(sizeof *backlog);

    *backlog = (struct kv_backlog){.floor = {revision + 1, 0},
                                   .floor_ms = revision > 0 ? now_ms(node) : 0};
    return backlog;
}

void kv_backlog_close(struct kv_backlog *backlog)
{
    if (backlog) {
        kv_item_queue_clear(&backlog->queue);
        free(backlog);
    }
}

static void raise_floor(struct kv_backlog *backlog, const Kv__LinkItem *lost, uint64_t time_ms)
{
    backlog->floor = (struct kv_topic_position){lost->revision, lost->number + 1};
    backlog->floor_ms = kv_max_u64(backlog->floor_ms, time_ms);
}

static void drop_first(struct kv_backlog *backlog)
{
    const struct kv_queued_item *first = kv_item_queue_at(&backlog->queue, 0);

    raise_floor(backlog, &first->item, first->time_ms);
    kv_item_queue_drop_first(&backlog->queue);
}

void kv_backlog_add(struct kv_node *node, const Kv__LinkItem *item)
{
    struct kv_backlog *backlog = node->pubsub.backlog;
    const uint64_t time_ms = now_ms(node);

    if (kv_item_queue_add(&backlog->queue, item, time_ms) != 0) {
        kv_item_queue_clear(&backlog->queue);
        raise_floor(backlog, item, time_ms);
    }
    /* A replayed message has an unknown age. */
    if (!node->has_caught_up && item->source == 0) {
        backlog->floor_ms = time_ms;
    }
    while (kv_item_queue_is_overfull(&backlog->queue)) {
        drop_first(backlog);
    }
}

static void drop_old(struct kv_backlog *backlog, uint64_t at_ms)
{
    const struct kv_item_queue *queue = &backlog->queue;

    for (unsigned n = 0; n < TURN_DROPS_MAX && queue->n > 0; n++) {
        if (kv_item_queue_at(queue, 0)->time_ms + KEEP_MS > at_ms &&
            !kv_item_queue_is_overfull(queue)) {
            return;
        }
        drop_first(backlog);
    }
}

/* Returns the index of the first item that precedes neither the position nor the time. */
static size_t
find(const struct kv_item_queue *queue, struct kv_topic_position position, uint64_t time_ms)
{
    size_t low = 0, high = queue->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const struct kv_queued_item *each = kv_item_queue_at(queue, middle);

        if (each->time_ms < time_ms ||
            kv_topic_position_compare(kv_item_position(&each->item), position) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---------------------------------------------------------------- reads */

/* Where a read begins. After a gap that is the present. */
struct start {
    size_t index;
    bool has_gap;
};

/* op->index is the time of its arrival. */
static struct start find_start(const struct kv_backlog *backlog, const struct kv_op *op)
{
    const Kv__LinkRead *read = op->request->link_read;
    const struct kv_topic_position position = {read->revision, read->number};
    struct start start = {.index = backlog->queue.n};
    uint64_t since_ms = 0;

    if (read->revision != 0) {
        start.has_gap = kv_topic_position_compare(position, backlog->floor) < 0;
    } else if (read->age_ms != 0) {
        since_ms = op->index - kv_min_u64(read->age_ms, op->index);
        start.has_gap = backlog->floor_ms != 0 && backlog->floor_ms >= since_ms;
    } else {
        return start;
    }
    if (!start.has_gap) {
        start.index = find(&backlog->queue, position, since_ms);
    }
    return start;
}

/* Returns the bytes of the answer. */
static size_t answer(struct kv_node *node, struct kv_op *op, struct start start)
{
    const struct kv_backlog *backlog = node->pubsub.backlog;
    const struct kv_item_queue *queue = &backlog->queue;
    Kv__LinkReadResult result = KV__LINK_READ_RESULT__INIT;
    Kv__LinkItem *items[REPLY_ITEMS_MAX];
    Kv__Reply reply = KV__REPLY__INIT;
    size_t i = start.index, bytes = 0;

    for (; i < queue->n && result.n_items < REPLY_ITEMS_MAX && bytes < REPLY_BYTES; i++) {
        Kv__LinkItem *item = &kv_item_queue_at(queue, i)->item;

        items[result.n_items++] = item;
        bytes += ITEM_BYTES + item->channel.len + item->payload.len;
    }
    result.items = items;
    result.more = i < queue->n;
    result.handovers = backlog->handovers;
    if (start.has_gap) {
        result.gap_slots = kv_proto_of(node->shards.table->served.bits, KV_SLOT_SET_BYTES);
    }
    reply.revision = kv_machine_revision(node->machine);
    reply.result_case = KV__REPLY__RESULT_LINK_READ;
    reply.link_read = &result;
    kv_node_finish(node, op, &reply);
    return bytes;
}

/* After a move, the reader holds back the target's messages until it has passed the fence. */
static size_t serve(struct kv_node *node, struct kv_op *op, uint64_t at_ms)
{
    const struct kv_backlog *backlog = node->pubsub.backlog;
    const struct start start = find_start(backlog, op);

    if (start.index == backlog->queue.n && !kv_node_is_serving(node)) {
        kv_node_fail(node, op, KV_NO_LEADER, "this node lacks the newest messages: use another");
    } else if (start.index < backlog->queue.n || start.has_gap || at_ms >= op->index + POLL_MS ||
               op->request->link_read->revision <= backlog->handover_revision) {
        return answer(node, op, start);
    }
    return 0;
}

void kv_backlog_read(struct kv_node *node, struct kv_op *op)
{
    op->index = now_ms(node);
    kv_node_move(node, op, KV_OP_LINK_READ);
}

void kv_backlog_turn(struct kv_node *node)
{
    const struct kv_op_list *reads = &node->lists[KV_OP_LINK_READ];
    struct kv_backlog *backlog = node->pubsub.backlog;
    size_t bytes = 0;

    if (!backlog) {
        while (reads->first) {
            kv_node_fail(node,
                         reads->first,
                         KV_NO_LEADER,
                         "the links of this shard are off: run kvctl shard link");
        }
        return;
    }
    if (backlog->handovers != kv_machine_shards(node->machine)->handovers) {
        backlog->handovers = kv_machine_shards(node->machine)->handovers;
        backlog->handover_revision = kv_machine_revision(node->machine);
    }
    if (backlog->queue.n == 0 && !reads->first) {
        return;
    }
    const uint64_t at_ms = now_ms(node);

    for (struct kv_op *op = reads->first, *next; op && bytes < TURN_BYTES; op = next) {
        next = op->next;
        bytes += serve(node, op, at_ms);
    }
    node->again |= bytes >= TURN_BYTES;
    drop_old(backlog, at_ms);
}
