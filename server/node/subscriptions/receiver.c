/* What subscribers of channels and trackers share (channel.h). */
#include "common/budget.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

#define TOO_MANY "the node has too many messages to deliver at once"

/* ---------------------------------------------------------------- receivers */

void kv_receiver_init(struct kv_node *node,
                      struct kv_receiver *receiver,
                      const struct kv_subscription_kind *kind,
                      struct kv_op *op)
{
    kv_subscription_init(&receiver->common, kind, op, 0);
    receiver->common.first_told = true;
    kv_dlist_prepend(&node->channels.receivers, &receiver->link);
}

void kv_receiver_deinit(struct kv_node *node, struct kv_receiver *receiver)
{
    kv_dlist_remove(&node->channels.receivers, &receiver->link);
}

int kv_receiver_catch_up(struct kv_node *node, struct kv_subscription *sub)
{
    (void)node;
    (void)sub;
    return 0;
}

void kv_receiver_stay(struct kv_node *node, struct kv_subscription *sub)
{
    (void)node;
    (void)sub;
}

void kv_receiver_lose(struct kv_node *node, struct kv_receiver *receiver, const char *why)
{
    receiver->loss = receiver->loss ? receiver->loss : why;
    node->channels.has_lost = true;
    node->again = true;
}

static uint64_t pushes_max(void)
{
    return kv_budget_bound(KV_CHANNEL_PUSHES_MAX * KV_PUSH_BYTES, KV_BUDGET_SUBSCRIPTIONS_SHARE) /
           KV_PUSH_BYTES;
}

bool kv_receivers_are_crowded(const struct kv_node *node)
{
    return node->channels.n_visits >= pushes_max() / 2;
}

static struct kv_shared *pack(const struct kv_push *push)
{
    struct kv_shared *item =
        kv_shared_new(KV_PUSH_HEAD_BYTES + push->name.size + push->payload.size);

    if (!item) {
        return NULL;
    }
    item->data[0] = (uint8_t)push->kind;
    kv_put_u32(item->data + 1, (uint32_t)push->name.size);
    if (push->name.size > 0) {
        memcpy(item->data + KV_PUSH_HEAD_BYTES, push->name.data, push->name.size);
    }
    if (push->payload.size > 0) {
        memcpy(item->data + KV_PUSH_HEAD_BYTES + push->name.size,
               push->payload.data,
               push->payload.size);
    }
    return item;
}

/* T16: returns the listener's write whose answer precedes a push of this moment; NULL: none. A
 * follower and a served pop know the running write only by its stamp. The listener's last write
 * then stands for it. */
static const struct kv_op *find_cause(const struct kv_node *node,
                                      const struct kv_listener *listener)
{
    const struct kv_op *running = node->slice.op;
    const Kv__SessionStamp *stamp, *last;

    if (running && running->listener == listener && !kv_node_may_wait(running)) {
        return running;
    }
    stamp = listener->last_stamped ? kv_machine_answering(node->machine) : NULL;
    if (!stamp) {
        return NULL;
    }
    last = listener->last_stamped->request->session;
    return stamp->session_id == last->session_id &&
                   last->sequence - stamp->sequence < listener->n_writes
               ? listener->last_stamped
               : NULL;
}

void kv_receiver_send(struct kv_node *node,
                      struct kv_receiver *receiver,
                      const struct kv_push *push,
                      struct kv_shared **item)
{
    struct kv_subscription *sub = &receiver->common;

    if (receiver->loss) {
        return;
    }
    if (sub->begun && !kv_subscription_may_send(node, sub)) {
        kv_receiver_lose(node, receiver, "its client does not read, or has lost its rights");
        return;
    }
    *item = *item ? *item : pack(push);
    if (!*item || node->channels.n_pushes >= pushes_max()) {
        kv_receiver_lose(node, receiver, TOO_MANY);
        return;
    }
    sub->op->listener->cause = find_cause(node, sub->op->listener);
    (void)node->options.ops->stream_shared(node->options.arg, sub->op, *item);
    sub->op->listener->cause = NULL;
    node->channels.n_pushes++;
    node->subscriptions.items++;
    /* So the turn ends in time when a command causes many pushes. */
    node->applying.effort++;
}

void kv_receiver_send_one(struct kv_node *node,
                          struct kv_receiver *receiver,
                          const struct kv_push *push)
{
    struct kv_shared *item = NULL;

    kv_receiver_send(node, receiver, push, &item);
    kv_shared_release(item);
}

void kv_receivers_turn(struct kv_node *node)
{
    struct kv_channels *channels = &node->channels;

    channels->n_pushes = channels->n_visits = channels->match_work = channels->direct_work = 0;
    if (!channels->has_lost) {
        return;
    }
    channels->has_lost = false;
    KV_DLIST_FOR_EACH_SAFE (receiver, &channels->receivers, struct kv_receiver, link) {
        if (receiver->loss) {
            node->subscriptions.lost++;
            kv_node_fail(node,
                         receiver->common.op,
                         KV_COMPACTED,
                         "the subscription has missed a message: %s",
                         receiver->loss);
        }
    }
}

/* ---------------------------------------------------------------- audiences */

struct kv_audience *
kv_audience_find(const struct kv_node *node, enum kv_listening scope, struct kv_slice name)
{
    return (struct kv_audience *)kv_names_find(&node->channels.names, scope, name);
}

static struct kv_audience *
add_audience(struct kv_node *node, enum kv_listening scope, struct kv_slice name)
{
    struct kv_audience *audience = calloc(1, sizeof *audience + name.size);

    if (!audience) {
        return NULL;
    }
    if (name.size > 0) {
        memcpy(audience->text, name.data, name.size);
    }
    audience->name.scope = scope;
    audience->name.text = kv_slice_of(audience->text, name.size);
    if (kv_names_add(&node->channels.names, &audience->name) != 0) {
        free(audience);
        return NULL;
    }
    return audience;
}

int kv_audience_join(struct kv_node *node,
                     struct kv_seat *seat,
                     enum kv_listening scope,
                     struct kv_slice name)
{
    struct kv_audience *audience = kv_audience_find(node, scope, name);

    audience = audience ? audience : add_audience(node, scope, name);
    if (!audience) {
        return KV_NO_MEMORY;
    }
    seat->audience = audience;
    kv_dlist_prepend(&audience->seats, &seat->link);
    audience->n++;
    audience->is_lost = false;
    return 0;
}

struct kv_dlist kv_audience_visit(struct kv_node *node, struct kv_audience *audience)
{
    if (!audience || audience->is_lost) {
        return (struct kv_dlist){0};
    }
    if (node->channels.n_visits + audience->n <= pushes_max()) {
        node->channels.n_visits += audience->n;
        node->applying.effort += audience->n;
        return audience->seats;
    }
    KV_DLIST_FOR_EACH (seat, &audience->seats, const struct kv_seat, link) {
        kv_receiver_lose(node, seat->receiver, TOO_MANY);
    }
    audience->is_lost = true;
    return (struct kv_dlist){0};
}

void kv_audience_release(struct kv_node *node, struct kv_audience *audience)
{
    if (audience->n == 0 && audience->change == 0) {
        kv_names_remove(&node->channels.names, &audience->name);
        free(audience);
    }
}

void kv_audience_leave(struct kv_node *node, struct kv_seat *seat)
{
    struct kv_audience *audience = seat->audience;

    kv_dlist_remove(&audience->seats, &seat->link);
    seat->audience = NULL;
    audience->n--;
    kv_audience_release(node, audience);
}
