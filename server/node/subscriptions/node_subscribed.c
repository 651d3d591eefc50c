/* The filter of subscribed channels, on its way from each node into the leader's entries. From
 * machine version 12 on the table of counts.h takes its place. */
#include "server/node/node_internal.h"

void kv_channels_count_subscriber(struct kv_channels *channels,
                                  const struct kv_audience *audience,
                                  int by)
{
    uint64_t bits =
        kv_subscribed_bits(audience->name.text, audience->name.scope == KV_LISTENS_TO_PATTERN);

    channels->subscribed &= ~bits;
    for (; bits != 0; bits &= bits - 1) {
        const int bit = __builtin_ctzll(bits);

        channels->n_subscribed[bit] += (uint32_t)by;
        channels->subscribed |= (uint64_t)(channels->n_subscribed[bit] > 0) << bit;
    }
}

/* An upgrade needs the filter until the table has the subscribers from before it. */
static uint64_t own_filter(const struct kv_node *node)
{
    const struct kv_counts *counts = &node->channels.counts;

    return counts->is_active && counts->n_applied >= counts->filter_until
               ? 0
               : node->channels.subscribed;
}

uint64_t kv_channels_subscribed(const struct kv_node *node)
{
    uint64_t filter = own_filter(node);

    for (size_t i = 0; i < node->n_peers; i++) {
        filter |= node->peers[i].id != 0 ? node->peers[i].subscribed : 0;
    }
    return kv_node_stamp(node) >= KV_SUBSCRIBED_VERSION ? filter : 0;
}

static void send_to(struct kv_node *node, struct kv_node_peer *peer)
{
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__Subscribed subscribed = KV__SUBSCRIBED__INIT;

    subscribed.filter = own_filter(node);
    message.body_case = KV__PEER_MESSAGE__BODY_SUBSCRIBED;
    message.subscribed = &subscribed;
    if (kv_replica_send(node->replica, peer->id, KV_NET_URGENT, &message, NULL, 0) == 0) {
        peer->sent_subscribed = subscribed.filter;
    }
}

void kv_channels_send_subscribed(struct kv_node *node)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        struct kv_node_peer *peer = &node->peers[i];

        if (peer->sent_subscribed != own_filter(node) && peer->id != 0 &&
            peer->machine_version >= KV_SUBSCRIBED_VERSION &&
            kv_replica_is_connected(node->replica, peer->id)) {
            send_to(node, peer);
        }
    }
}

void kv_channels_receive_subscribed(struct kv_node *node, uint64_t peer_id, uint64_t filter)
{
    struct kv_node_peer *peer = kv_node_peer(node, peer_id);

    if (peer) {
        peer->subscribed = filter;
    }
}

void kv_channels_peer_left(struct kv_node *node, uint64_t peer_id)
{
    struct kv_node_peer *peer = kv_node_peer(node, peer_id);

    if (peer) {
        peer->subscribed = peer->sent_subscribed = 0;
    }
}
