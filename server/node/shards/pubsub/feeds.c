/* A node with subscribers reads the backlog of each other shard, and delivers its messages. The
 * feed of its own shard has only the items that could not be delivered when they were applied. */
#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/store/memory.h"
#include "server/node/node_internal.h"
#include "server/node/shards/link.h"
#include "server/node/shards/pubsub/queue.h"

#include <stdlib.h>

enum {
    /* Subscribers wait so long for a new feed. It is also the deadline of a first read, so a feed
     * that starts by age has all messages since their confirmation. */
    OPEN_MS = 1000,
    READ_MS = 3000,
    RETRY_MS = 100,
    LINGER_MS = 30000,  /* after the last subscriber */
    TAKEOVER_MS = 5000, /* so long a takeover waits for its source: enough for an election */
    TURN_ITEMS_MAX = 8192,
    TURN_BYTES = 2 * KV_MIB,
};

struct feed {
    uint32_t shard; /* 0: it is closed */
    uint64_t cluster_id;
    size_t n_replaced; /* clusters with that id: an empty one gets the id of its predecessor */
    struct kv_item_queue queue;    /* a further read waits until it is empty */
    struct kv_topic_position next; /* after these; revision 0: it has not started, ... */
    uint64_t since_ms;             /* ... and needs the messages since this time */
    uint64_t handovers;            /* of the shard, at or before `next` */
    uint64_t retry_ms;
    uint64_t blocked_ms; /* since when its first item, a takeover, waits; 0: none does */
    bool is_reading;
    bool drops_answer; /* of that read */
};

struct kv_feeds {
    const struct kv_shard_table *table; /* one reference; NULL: all feeds are closed */
    uint32_t last;                      /* the highest number of an open feed */
    uint32_t served;                    /* the feed that had the last turn */
    uint64_t opened_ms, used_ms;
    struct feed all[KV_SHARDS_MAX + 1];
};

static uint64_t now_ms(const struct kv_node *node)
{
    return kv_node_now_ns(node) / 1000000;
}

static bool is_remote(const struct kv_feeds *feeds, const struct feed *feed)
{
    return feed->shard != 0 && feed->shard != feeds->table->number;
}

/* Ends the subscribers whose names can lie in the slots. NULL: in any slot. */
static void note_gap(struct kv_node *node,
                     const struct feed *feed,
                     const struct kv_slot_set *slots,
                     const char *why)
{
    node->pubsub.n_gaps++;
    if (kv_channels_lose_slots(node, slots, why) > 0) {
        KV_LOG(WARN, "node", "feed_gap", "shard=%u reason=\"%s\"", feed->shard, why);
    }
}

/* ---------------------------------------------------------------- reading */

static void take_gap(struct kv_node *node, const struct feed *feed, const Kv__LinkReadResult *read)
{
    struct kv_slot_set slots;
    const bool has_kept_slots = (feed->next.revision == 0 || feed->handovers == read->handovers) &&
                                kv_slot_set_of(read->gap_slots, &slots);

    note_gap(node, feed, has_kept_slots ? &slots : NULL, "its shard no longer has the message");
}

static void take_items(struct kv_node *node, struct feed *feed, const Kv__Reply *reply)
{
    const Kv__LinkReadResult *read = reply->link_read;

    if (read->gap_slots.len > 0) {
        take_gap(node, feed, read);
    }
    for (size_t i = 0; i < read->n_items; i++) {
        if (kv_item_queue_add(&feed->queue, read->items[i], 0) != 0) {
            feed->retry_ms = now_ms(node) + RETRY_MS;
            return;
        }
        feed->next = kv_item_position(read->items[i]);
        feed->next.number++;
    }
    /* The member may have applied less than the one that was read before. */
    if (!read->more && reply->revision + 1 >= feed->next.revision + (feed->next.number > 0)) {
        feed->next = (struct kv_topic_position){reply->revision + 1, 0};
        feed->handovers = read->handovers;
    }
}

static void on_read(struct kv_node *node, void *arg, int status, const Kv__Reply *reply)
{
    struct feed *feed = arg;

    feed->is_reading = false;
    if (feed->drops_answer) {
        return;
    }
    if (status == 0 && reply->result_case == KV__REPLY__RESULT_LINK_READ) {
        take_items(node, feed, reply);
    } else {
        feed->retry_ms = now_ms(node) + RETRY_MS;
    }
}

static void read_if_due(struct kv_node *node, struct feed *feed, uint64_t at_ms)
{
    Kv__LinkRead read = KV__LINK_READ__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    if (feed->is_reading || feed->queue.n > 0 || at_ms < feed->retry_ms) {
        return;
    }
    read.revision = feed->next.revision;
    read.number = feed->next.number;
    read.age_ms = read.revision == 0 ? at_ms - feed->since_ms : 0;
    request.deadline_ms = read.revision == 0 ? OPEN_MS : READ_MS;
    request.command_case = KV__REQUEST__COMMAND_LINK_READ;
    request.link_read = &read;
    feed->drops_answer = false;
    feed->is_reading = !kv_budget_calls_for(KV_SHED_CLIENTS) &&
                       kv_node_link_call(node, feed->shard, &request, on_read, feed) == 0;
    feed->retry_ms = feed->is_reading ? 0 : at_ms + RETRY_MS;
}

/* ---------------------------------------------------------------- opening and closing */

static void close_feed(struct feed *feed)
{
    kv_item_queue_clear(&feed->queue);
    *feed = (struct feed){.is_reading = feed->is_reading, .drops_answer = true};
}

static void close_all(struct kv_feeds *feeds)
{
    for (uint32_t shard = 1; shard <= feeds->last; shard++) {
        close_feed(&feeds->all[shard]);
    }
    kv_shard_table_release(feeds->table);
    feeds->table = NULL;
    feeds->last = 0;
}

static size_t count_replaced(const struct kv_link_state *links, uint64_t cluster_id)
{
    size_t n = 0;

    for (size_t i = 0; i < links->n_replaced; i++) {
        n += kv_get_u64(links->replaced[i].cluster_id) == cluster_id;
    }
    return n;
}

/* The former cluster may have had further messages. */
static void note_replaced(struct kv_node *node, const struct feed *feed)
{
    struct kv_slot_set slots = {0};

    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        const uint32_t owner = kv_shard_table_owner(node->shards.table, slot);

        if (owner == feed->shard || owner == 0) {
            kv_slot_set_add(&slots, slot);
        }
    }
    note_gap(node, feed, &slots, "its shard was replaced");
}

/* A new shard may have had messages before this node has learned of it. */
static void follow_shard(struct kv_node *node, uint32_t shard, uint64_t at_ms)
{
    struct kv_feeds *feeds = node->pubsub.feeds;
    struct feed *feed = &feeds->all[shard];
    const Kv__Shard *listed = kv_shard_table_find(feeds->table, shard);
    const size_t n_replaced = listed ? count_replaced(&feeds->table->links, listed->cluster_id) : 0;
    const bool was_open = feed->shard != 0;

    if (!listed) {
        close_feed(feed);
    } else if (!was_open || feed->cluster_id != listed->cluster_id ||
               feed->n_replaced != n_replaced) {
        if (was_open) {
            note_replaced(node, feed);
        }
        close_feed(feed);
        feed->shard = shard;
        feed->cluster_id = listed->cluster_id;
        feed->n_replaced = n_replaced;
        feed->since_ms = was_open ? at_ms : feeds->opened_ms;
        read_if_due(node, feed, at_ms);
    }
}

static void follow_table(struct kv_node *node)
{
    struct kv_feeds *feeds = node->pubsub.feeds;
    const uint64_t at_ms = now_ms(node);

    if (!feeds->table) {
        feeds->opened_ms = feeds->used_ms = at_ms;
    }
    kv_shard_table_release(feeds->table);
    feeds->table = kv_shard_table_hold(node->shards.table);
    for (uint32_t shard = 1; shard <= KV_SHARDS_MAX; shard++) {
        if (shard == feeds->table->number) {
            feeds->all[shard].shard = shard;
        } else {
            follow_shard(node, shard, at_ms);
        }
        feeds->last = feeds->all[shard].shard != 0 ? shard : feeds->last;
    }
}

void kv_feeds_follow(struct kv_node *node)
{
    struct kv_pubsub *pubsub = &node->pubsub;
    const bool is_open = pubsub->feeds && pubsub->feeds->table;

    /* The check of slots ends the subscribers of a shard that has lost its links. */
    if (!kv_slots_share_messages(node->shards.table) || node->stopping) {
        if (is_open) {
            close_all(pubsub->feeds);
        }
        return;
    }
    if (!is_open && pubsub->n_subscribers == 0) {
        return;
    }
    if (!pubsub->feeds) {
        pubsub->feeds = kv_machine_alloc(sizeof *pubsub->feeds);
        *pubsub->feeds = (struct kv_feeds){0};
    }
    if (pubsub->feeds->table != node->shards.table) {
        follow_table(node);
    }
}

bool kv_feeds_are_opening(const struct kv_node *node)
{
    const struct kv_feeds *feeds = node->pubsub.feeds;

    for (uint32_t shard = 1; feeds && shard <= feeds->last; shard++) {
        const struct feed *feed = &feeds->all[shard];

        if (is_remote(feeds, feed) && feed->next.revision == 0 &&
            now_ms(node) < feed->since_ms + OPEN_MS) {
            return true;
        }
    }
    return false;
}

void kv_feeds_close(struct kv_feeds *feeds)
{
    if (feeds) {
        close_all(feeds);
        free(feeds);
    }
}

/* ---------------------------------------------------------------- delivery */

bool kv_feeds_defer(struct kv_node *node, const Kv__LinkItem *item)
{
    struct kv_feeds *feeds = node->pubsub.feeds;
    struct feed *own = feeds && feeds->table ? &feeds->all[feeds->table->number] : NULL;

    /* A LinkPublish has many messages, and no turn ends between them. */
    if (!own || (own->queue.n == 0 && item->source == 0 && !kv_receivers_are_crowded(node))) {
        return false;
    }
    if (kv_item_queue_add(&own->queue, item, 0) != 0 || kv_item_queue_is_overfull(&own->queue)) {
        kv_item_queue_clear(&own->queue);
        own->blocked_ms = 0;
        note_gap(node, own, NULL, "too many messages wait for their delivery");
    }
    return true;
}

static bool has_delivered(const struct kv_node *node, const struct feed *feed, int64_t revision)
{
    if (feed->queue.n > 0) {
        return kv_item_queue_at(&feed->queue, 0)->item.revision > revision;
    }
    if (is_remote(node->pubsub.feeds, feed)) {
        return feed->next.revision > revision;
    }
    return feed->shard == 0 || kv_machine_revision(node->machine) >= revision;
}

/* The source's earlier messages would now arrive out of order, so its feed starts again. */
static void skip_source(struct kv_node *node, struct feed *source)
{
    note_gap(node, source, NULL, "the source of a move does not answer");
    kv_item_queue_clear(&source->queue);
    source->next = (struct kv_topic_position){0};
    source->since_ms = now_ms(node);
    source->blocked_ms = 0;
    source->drops_answer = true;
}

/* The messages after a takeover follow those that the source had before. A takeover has a higher
 * revision than the one that it waits for, so feeds never wait for each other in a cycle. */
static bool passes_takeover(struct kv_node *node, struct feed *feed, const Kv__LinkItem *item)
{
    struct feed *source =
        &node->pubsub.feeds->all[item->source <= KV_SHARDS_MAX ? item->source : 0];

    if (source != feed && !has_delivered(node, source, item->source_revision)) {
        feed->blocked_ms = feed->blocked_ms != 0 ? feed->blocked_ms : now_ms(node);
        if (now_ms(node) < feed->blocked_ms + TAKEOVER_MS) {
            return false;
        }
        skip_source(node, source);
    }
    feed->blocked_ms = 0;
    return true;
}

/* False: it has none, or that waits. */
static bool deliver_first(struct kv_node *node, struct feed *feed, uint64_t *bytes)
{
    const Kv__LinkItem *item = feed->queue.n > 0 ? &kv_item_queue_at(&feed->queue, 0)->item : NULL;

    if (!item || (item->source != 0 && !passes_takeover(node, feed, item))) {
        return false;
    }
    if (item->source == 0) {
        kv_channels_deliver(
            node,
            &(struct kv_topic_message){.topic = kv_slice_of_proto(item->channel),
                                       .payload = kv_slice_of_proto(item->payload)});
    }
    *bytes += item->channel.len + item->payload.len;
    kv_item_queue_drop_first(&feed->queue);
    return true;
}

/* The feeds take turns. */
static void deliver_some(struct kv_node *node)
{
    struct kv_feeds *feeds = node->pubsub.feeds;
    uint64_t bytes = 0;

    for (uint32_t n = 0, n_idle = 0; n_idle < feeds->last;) {
        if (n == TURN_ITEMS_MAX || bytes >= TURN_BYTES || !kv_channels_may_deliver(node) ||
            kv_receivers_are_crowded(node)) {
            node->again = true;
            return;
        }
        feeds->served = feeds->served % feeds->last + 1;
        if (deliver_first(node, &feeds->all[feeds->served], &bytes)) {
            n++;
            n_idle = 0;
        } else {
            n_idle++;
        }
    }
}

void kv_feeds_turn(struct kv_node *node)
{
    kv_feeds_follow(node);
    struct kv_feeds *feeds = node->pubsub.feeds;

    node->pubsub.wake_ms = 0;
    if (!feeds || !feeds->table) {
        return;
    }
    const uint64_t at_ms = now_ms(node);

    if (node->pubsub.n_subscribers > 0) {
        feeds->used_ms = at_ms;
    } else if (at_ms >= feeds->used_ms + LINGER_MS) {
        close_all(feeds);
        return;
    }
    deliver_some(node);
    for (uint32_t shard = 1; shard <= feeds->last; shard++) {
        if (is_remote(feeds, &feeds->all[shard])) {
            read_if_due(node, &feeds->all[shard], at_ms);
        }
        if (feeds->all[shard].retry_ms > at_ms) {
            node->pubsub.wake_ms = at_ms + RETRY_MS;
        }
    }
}
