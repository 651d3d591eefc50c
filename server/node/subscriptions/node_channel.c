/* Subscribers of channels, and the keyspace notifications that they get (channel.h). */
#include "common/budget.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "proto/shards/route.h"
#include "server/machine/commands/cluster/topic.h"
#include "server/machine/commands/notices.h"
#include "server/machine/store/glob.h"
#include "server/machine/store/shards/table.h"
#include "server/node/node_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Of "__keyspace@255__:". */
enum { NOTICE_HEAD_BYTES_MAX = 32 };
/* Steps of matching that take as long as one unit of kv_applying.effort. */
enum { EFFORT_STEPS = 128 };

struct subscriber {
    struct kv_receiver receiver; /* first */
    struct kv_seat seat;         /* it has its audience from the start, and listens once begun */
    struct kv_count_waiter waiter;
    bool is_counted; /* in n_counted of its audience */
};

static struct subscriber *subscriber_of(const struct kv_subscription *sub)
{
    return (struct subscriber *)(uintptr_t)sub;
}

/* ---------------------------------------------------------------- delivery */

/* A message on its way to the audiences of this node. */
struct delivery {
    struct kv_push push;
    const struct kv_slice *key; /* of a notification: only its readers get it */
    struct kv_shared *item;
};

static void deliver_to(struct kv_node *node, struct kv_audience *audience, struct delivery *d)
{
    const struct kv_dlist seats = kv_audience_visit(node, audience);

    KV_DLIST_FOR_EACH (seat, &seats, const struct kv_seat, link) {
        const struct kv_subscription *sub = &seat->receiver->common;

        if (sub->begun && (!d->key || kv_machine_may_read(node->machine, sub->identity, *d->key))) {
            kv_receiver_send(node, seat->receiver, &d->push, &d->item);
            node->channels.messages++;
        }
    }
}

static void lose_patterns(struct kv_node *node)
{
    KV_DLIST_FOR_EACH (each, &node->channels.receivers, struct kv_receiver, link) {
        if (each->common.begun && each->common.op->listens == KV_LISTENS_TO_PATTERN) {
            kv_receiver_lose(node, each, "one command has too much to match");
        }
    }
    node->channels.match_work = UINT64_MAX;
}

/* Returns the next pattern whose literal start the name has, or the first one for NULL. */
static struct kv_audience *
next_pattern(const struct kv_channels *channels, struct kv_slice name, struct kv_audience *former)
{
    struct kv_prefixed *next =
        kv_prefixes_next(&channels->patterns, name, former ? &former->in_patterns : NULL);

    return next ? KV_CONTAINER_OF(next, struct kv_audience, in_patterns) : NULL;
}

/* As in redis, no pattern matches the empty name. */
static void deliver_to_patterns(struct kv_node *node, struct delivery *delivery)
{
    struct kv_channels *channels = &node->channels;
    const struct kv_slice name = delivery->push.name;

    if (channels->match_revision != kv_machine_revision(node->machine)) {
        channels->match_revision = kv_machine_revision(node->machine);
        channels->match_work = 0;
    }
    const uint64_t work_before = channels->match_work;

    for (struct kv_audience *audience = next_pattern(channels, name, NULL);
         audience && name.size > 0 && channels->match_work != UINT64_MAX;
         audience = next_pattern(channels, name, audience)) {
        if (channels->match_work >= KV_CHANNEL_MATCH_WORK_MAX) {
            lose_patterns(node);
        } else if (kv_glob_match(audience->glob, name, &channels->match_work)) {
            deliver_to(node, audience, delivery);
        }
    }
    /* So the turn ends in time when many commands have much to match. */
    node->applying.effort += channels->match_work - work_before < KV_CHANNEL_MATCH_WORK_MAX
                                 ? (channels->match_work - work_before) / EFFORT_STEPS
                                 : KV_CHANNEL_MATCH_WORK_MAX / EFFORT_STEPS;
}

static void
deliver(struct kv_node *node, const struct kv_topic_message *message, const struct kv_slice *key)
{
    const enum kv_listening scope =
        message->is_sharded ? KV_LISTENS_TO_SHARD : KV_LISTENS_TO_CHANNEL;
    struct delivery delivery = {{KV_PUSH_MESSAGE, message->topic, message->payload}, key, NULL};

    deliver_to(node, kv_audience_find(node, scope, message->topic), &delivery);
    if (!message->is_sharded && node->channels.n_patterns > 0) {
        deliver_to_patterns(node, &delivery);
    }
    kv_shared_release(delivery.item);
}

size_t kv_channels_count(const struct kv_node *node, struct kv_slice channel, uint64_t *work)
{
    struct kv_audience *audience = kv_audience_find(node, KV_LISTENS_TO_CHANNEL, channel);
    size_t n = audience ? audience->n : 0;

    for (audience = NULL; (audience = next_pattern(&node->channels, channel, audience));) {
        n += kv_glob_match(audience->glob, channel, work) ? audience->n : 0;
    }
    return n;
}

/* ---------------------------------------------------------------- keyspace notifications */

/* Publishes `payload` to the channel "__KIND@DATABASE__:REST". */
static void notify(struct kv_node *node,
                   const struct kv_notice *notice,
                   const char *kind,
                   struct kv_slice rest,
                   struct kv_slice payload)
{
    const struct kv_slice key = kv_record_key(notice->record);
    struct kv_slice name = key;
    char channel[NOTICE_HEAD_BYTES_MAX + KV_LONG_KEY_BYTES_MAX];
    const size_t size = (size_t)snprintf(
        channel, NOTICE_HEAD_BYTES_MAX, "__%s@%u__:", kind, kv_keyspace_split(&name));

    memcpy(channel + size, rest.data, rest.size);
    deliver(node,
            &(struct kv_topic_message){.topic = kv_slice_of(channel, size + rest.size),
                                       .payload = payload},
            &key);
}

/* Sends those that precede the command's message with this number. */
static void send_notices(struct kv_node *node, uint64_t number)
{
    const uint64_t events = kv_machine_settings_of(node->machine)->keyspace_events;
    const struct kv_notice *notice;

    if (events == 0 || node->channels.n_keyspace == 0) {
        return;
    }
    while ((notice = kv_machine_next_notice(node->machine, number))) {
        if (!notice->record || !(events & kv_keyspace_bit(notice->kind))) {
            continue;
        }
        struct kv_slice name = kv_record_key(notice->record);

        (void)kv_keyspace_split(&name);
        if (events & kv_keyspace_bit('K')) {
            notify(node, notice, "keyspace", name, kv_slice_str(notice->name));
        }
        if (events & kv_keyspace_bit('E')) {
            notify(node, notice, "keyevent", kv_slice_str(notice->name), name);
        }
    }
}

static void on_changes(void *arg, struct kv_changes *changes)
{
    struct kv_node *node = arg;

    send_notices(node, UINT64_MAX);
    if (node->channels.n_trackers > 0) {
        kv_tracking_changed(node, changes);
    }
}

void kv_channels_ask_machine(struct kv_node *node)
{
    kv_machine_want_changes(node->machine,
                            node->channels.n_keyspace > 0 || node->channels.n_trackers > 0);
}

void kv_channels_attach(struct kv_node *node)
{
    kv_machine_on_changes(node->machine, on_changes, node);
    kv_channels_ask_machine(node);
    node->channels.is_current = node->channels.has_gap = false;
    KV_DLIST_FOR_EACH (each, &node->channels.receivers, struct kv_receiver, link) {
        if (each->common.begun && each->common.op->listens < KV_LISTENS_TO_READ_KEYS) {
            kv_receiver_lose(node, each, "the node has installed a snapshot");
        }
    }
    kv_tracking_flush(node);
    kv_pubsub_attach(node);
}

/* ---------------------------------------------------------------- messages */

void kv_channels_published(struct kv_node *node, const struct kv_topic_message *message)
{
    struct kv_channels *channels = &node->channels;
    const bool is_due = !node->pubsub.backlog || kv_pubsub_published(node, message);

    if (node->slice.op) {
        channels->is_current = true;
        channels->has_gap = channels->has_gap ||
                            kv_machine_floor_revision(node->machine) == message->position.revision;
    }
    if (channels->n_subscribers > 0 && is_due) {
        send_notices(node, message->position.number);
        deliver(node, message, NULL);
    }
}

bool kv_channels_may_deliver(const struct kv_node *node)
{
    return node->channels.n_visits < KV_CHANNEL_DIRECT_PUSHES_MAX &&
           node->channels.direct_work < KV_GLOB_WORK_MAX;
}

void kv_channels_deliver(struct kv_node *node, const struct kv_topic_message *message)
{
    struct kv_channels *channels = &node->channels;

    channels->match_work = 0;
    deliver(node, message, NULL);
    channels->direct_work += channels->match_work < KV_CHANNEL_MATCH_WORK_MAX
                                 ? channels->match_work
                                 : KV_CHANNEL_MATCH_WORK_MAX;
}

/* T13: no other node can have a subscriber, and no other subscription needs a revision. */
static bool may_skip_log(struct kv_node *node, const struct kv_op *op)
{
    const struct kv_channels *channels = &node->channels;
    const Kv__Publish *command = op->request->publish;
    struct kv_error error;

    if (!channels->is_current || kv_replica_members(node->replica)->n != 1 ||
        node->replica_status.role != KV_ROLE_LEADER || kv_node_is_paused(node) ||
        op->request->session || op->listener->n_writes > 0 || !kv_channels_may_deliver(node) ||
        kv_machine_keeps_message(node->machine, command)) {
        return false;
    }
    if (!command->sharded && (!channels->has_gap || node->pubsub.backlog ||
                              kv_topic_is_followed(node, kv_slice_of_proto(command->topic)))) {
        return false;
    }
    return kv_machine_check_request(node->machine, op->request, &error) == 0 &&
           kv_node_serves_slots(node, op->request);
}

bool kv_channels_publish_direct(struct kv_node *node, struct kv_op *op)
{
    const Kv__Publish *command = op->request->publish;
    Kv__PublishResult result = KV__PUBLISH_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    if (!may_skip_log(node, op)) {
        return false;
    }
    node->slice.op = op;
    kv_channels_deliver(node,
                        &(struct kv_topic_message){.topic = kv_slice_of_proto(command->topic),
                                                   .payload = kv_slice_of_proto(command->payload),
                                                   .is_sharded = command->sharded});
    node->slice.op = NULL;
    reply.revision = result.revision = kv_machine_revision(node->machine);
    reply.result_case = KV__REPLY__RESULT_PUBLISH;
    reply.publish = &result;
    kv_node_finish(node, op, &reply);
    return true;
}

/* ---------------------------------------------------------------- shards */

static struct kv_need need_of(const struct kv_audience *audience)
{
    return kv_need_of_topic(audience->name.text, audience->name.scope == KV_LISTENS_TO_PATTERN);
}

static bool needs_feeds(const struct kv_audience *audience)
{
    const struct kv_slice start = need_of(audience).name;

    return audience->name.scope != KV_LISTENS_TO_SHARD && !kv_channel_is_local(start) &&
           !(audience->glob && kv_slice_equal(start, kv_slice_str("__key")));
}

static bool can_lie_in(const struct kv_audience *audience,
                       const struct kv_homes *homes,
                       const struct kv_slot_set *slots)
{
    const struct kv_need need = need_of(audience);
    const struct kv_route route = kv_need_slot(homes, &need);

    return needs_feeds(audience) &&
           (!slots || route.kind != KV_ROUTE_SLOT || kv_slot_set_has(slots, route.slot));
}

size_t
kv_channels_lose_slots(struct kv_node *node, const struct kv_slot_set *slots, const char *why)
{
    const struct kv_shard_table *table = node->shards.table;
    size_t n = 0;

    KV_DLIST_FOR_EACH (each, &node->channels.receivers, struct kv_receiver, link) {
        if (table && each->common.begun && each->common.op->listens < KV_LISTENS_TO_SHARD &&
            can_lie_in(subscriber_of(&each->common)->seat.audience, &table->homes, slots)) {
            kv_receiver_lose(node, each, why);
            n++;
        }
    }
    return n;
}

/* ---------------------------------------------------------------- life */

static bool may_get_notices(const struct kv_audience *audience)
{
    const struct kv_slice start = kv_slice_str("__key");
    const struct kv_glob *glob = audience->glob;

    if (!glob) {
        return audience->name.scope == KV_LISTENS_TO_CHANNEL &&
               kv_slice_has_prefix(audience->name.text, start);
    }
    return memcmp(glob->prefix,
                  start.data,
                  glob->prefix_size < start.size ? glob->prefix_size : start.size) == 0;
}

/* A node may always have KV_NODE_PATTERNS_MAX patterns, and more by its memory. */
static bool has_room_for_pattern(const struct kv_channels *channels)
{
    return channels->n_patterns < KV_NODE_PATTERNS_MAX ||
           channels->pattern_bytes <
               kv_budget_bound(KV_CHANNEL_PATTERN_BYTES_MAX, KV_BUDGET_SUBSCRIPTIONS_SHARE);
}

static int
add_pattern(struct kv_channels *channels, struct kv_audience *audience, struct kv_error *ret_error)
{
    struct kv_glob glob;
    const int status = kv_glob_compile(audience->name.text, &glob, ret_error);

    if (status != 0) {
        return status;
    }
    if (!has_room_for_pattern(channels)) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "this node has %zu different patterns of channels, and no memory for "
                            "more (option memory-limit): use another",
                            channels->n_patterns);
    }
    audience->glob = malloc(kv_glob_used_bytes(&glob));
    if (!audience->glob || kv_prefixes_add(&channels->patterns,
                                           &audience->in_patterns,
                                           kv_slice_of(glob.prefix, glob.prefix_size)) != 0) {
        free(audience->glob);
        audience->glob = NULL;
        return kv_error_set(ret_error, KV_BUSY, "no memory for a pattern");
    }
    memcpy(audience->glob, &glob, kv_glob_used_bytes(&glob));
    channels->pattern_bytes += kv_glob_used_bytes(&glob);
    channels->n_patterns++;
    return 0;
}

static void remove_pattern(struct kv_channels *channels, struct kv_audience *audience)
{
    kv_prefixes_remove(&channels->patterns, &audience->in_patterns);
    channels->pattern_bytes -= kv_glob_used_bytes(audience->glob);
    channels->n_patterns--;
    free(audience->glob);
    audience->glob = NULL;
}

static void set_counted(struct kv_node *node, struct subscriber *subscriber, bool is_counted)
{
    if (subscriber->is_counted != is_counted) {
        subscriber->is_counted = is_counted;
        subscriber->seat.audience->n_counted += is_counted ? 1u : UINT32_MAX;
        kv_counts_stop_waiting(node, &subscriber->waiter);
        kv_counts_change(node, subscriber->seat.audience);
    }
}

static void confirm(struct kv_node *node, struct subscriber *subscriber)
{
    kv_receiver_send_one(node, &subscriber->receiver, &(struct kv_push){.kind = KV_PUSH_BEGUN});
}

void kv_channel_go_on(struct kv_node *node, struct kv_count_waiter *waiter)
{
    struct subscriber *subscriber = KV_CONTAINER_OF(waiter, struct subscriber, waiter);

    if (subscriber->is_counted) {
        confirm(node, subscriber);
    } else {
        kv_node_cancel(node, subscriber->receiver.common.op);
    }
}

static int begin(struct kv_node *node, struct kv_subscription *sub, struct kv_error *ret_error)
{
    struct subscriber *subscriber = subscriber_of(sub);
    struct kv_audience *audience = subscriber->seat.audience;
    const int status = audience->name.scope == KV_LISTENS_TO_PATTERN && !audience->glob
                           ? add_pattern(&node->channels, audience, ret_error)
                           : 0;

    if (status != 0) {
        return status;
    }
    node->channels.n_subscribers++;
    node->channels.n_keyspace += may_get_notices(audience);
    kv_channels_ask_machine(node);
    node->pubsub.n_subscribers += needs_feeds(audience);
    kv_feeds_follow(node);
    set_counted(node, subscriber, true);
    if (!kv_counts_await(node, &subscriber->waiter)) {
        confirm(node, subscriber);
    }
    return 0;
}

static void free_subscriber(struct kv_node *node, struct kv_subscription *sub)
{
    struct subscriber *subscriber = subscriber_of(sub);
    struct kv_audience *audience = subscriber->seat.audience;
    struct kv_channels *channels = &node->channels;

    set_counted(node, subscriber, false);
    kv_counts_stop_waiting(node, &subscriber->waiter);
    if (sub->begun) {
        channels->n_subscribers--;
        node->pubsub.n_subscribers -= needs_feeds(audience);
        channels->n_keyspace -= may_get_notices(audience);
        kv_channels_ask_machine(node);
    }
    if (audience->n == 1) {
        channels->bytes -= audience->name.text.size;
    }
    if (audience->n == 1 && audience->glob) {
        remove_pattern(channels, audience);
    }
    kv_channels_count_subscriber(channels, audience, -1);
    kv_audience_leave(node, &subscriber->seat);
    kv_receiver_deinit(node, &subscriber->receiver);
    free(subscriber);
}

static struct kv_need need(const struct kv_subscription *sub, Kv__KeyRange *range)
{
    (void)range;
    return need_of(subscriber_of(sub)->seat.audience);
}

static const struct kv_subscription_kind channel_kind = {
    .need = need,
    .begin = begin,
    .catch_up = kv_receiver_catch_up,
    .join = kv_receiver_stay,
    .leave = kv_receiver_stay,
    .free = free_subscriber,
};

bool kv_channel_ends_later(struct kv_node *node, struct kv_subscription *sub)
{
    struct subscriber *subscriber = subscriber_of(sub);

    if (sub->kind != &channel_kind || !subscriber->is_counted) {
        return false;
    }
    set_counted(node, subscriber, false);
    return kv_counts_await(node, &subscriber->waiter);
}

struct kv_subscription *kv_channel_new(struct kv_node *node, struct kv_op *op)
{
    const ProtobufCBinaryData name = op->request->subscribe->topic;
    struct subscriber *subscriber = calloc(1, sizeof *subscriber);

    if (!subscriber) {
        return NULL;
    }
    subscriber->seat.receiver = &subscriber->receiver;
    if (kv_audience_join(node, &subscriber->seat, op->listens, kv_slice_of_proto(name)) != 0) {
        free(subscriber);
        return NULL;
    }
    node->channels.bytes += subscriber->seat.audience->n == 1 ? name.len : 0;
    kv_channels_count_subscriber(&node->channels, subscriber->seat.audience, 1);
    kv_receiver_init(node, &subscriber->receiver, &channel_kind, op);
    return &subscriber->receiver.common;
}
