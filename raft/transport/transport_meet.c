#include "raft/transport/transport_meet.h"

#include "common/text/spelling.h"
#include "raft/transport/transport_internal.h"

#include <stdio.h>

struct meeting {
    uint64_t cluster_id;
    uint64_t node_id;
    const char *address;
    struct kv_met met; /* node_id 0: nobody yet */
};

static void tell_identity(void *arg, struct kv_net_identity *ret_ours)
{
    const struct meeting *meeting = arg;

    *ret_ours = (struct kv_net_identity){.cluster_id = meeting->cluster_id};
    (void)snprintf(ret_ours->peer_address, sizeof ret_ours->peer_address, "%s", meeting->address);
}

static enum kv_net_verdict judge(void *arg,
                                 uint64_t peer_id,
                                 const struct kv_net_identity *theirs,
                                 bool is_answer,
                                 struct kv_error *ret_reason)
{
    (void)arg;
    (void)peer_id;
    (void)theirs;
    (void)is_answer;
    (void)!kv_error_set(ret_reason, KV_BUSY, "this node is starting");
    return KV_NET_WAIT;
}

static void
on_join(void *arg, const struct kv_net_join *join, struct kv_net_join_answer *ret_answer)
{
    (void)arg;
    (void)join;
    (void)!kv_error_set(&ret_answer->reason, 0, "the member is starting");
}

static void
on_met(void *arg, uint64_t node_id, const char *address, const struct kv_net_identity *theirs)
{
    struct meeting *meeting = arg;

    /* One that is being founded does not know its cluster yet. An address may be this node's own.
     */
    if (theirs->cluster_id != 0 && meeting->met.node_id == 0 &&
        (theirs->cluster_id != meeting->cluster_id || node_id != meeting->node_id)) {
        meeting->met.cluster_id = theirs->cluster_id;
        meeting->met.node_id = node_id;
        (void)snprintf(meeting->met.address, sizeof meeting->met.address, "%s", address);
    }
}

static bool have_all_failed(const struct kv_transport *transport)
{
    for (const struct kv_peer_link *link = transport->links; link; link = link->next) {
        if (link->attempts.n_failed == 0) {
            return false;
        }
    }
    return true;
}

bool kv_transport_meet(struct kv_transport *transport,
                       const char *addresses,
                       const char *own_address,
                       uint64_t cluster_id,
                       struct kv_met *ret_met)
{
    struct meeting meeting = {
        .cluster_id = cluster_id, .node_id = transport->options.node_id, .address = own_address};
    const struct kv_net_handler handler = {
        .arg = &meeting, .identity = tell_identity, .judge = judge, .met = on_met, .join = on_join};
    const struct kv_net net = kv_transport_net(transport);
    const uint64_t deadline_ms = kv_transport_now_ms(transport) + KV_MEET_MS;
    struct kv_slice item;
    unsigned n = 0;

    (void)!net.ops->start(net.net, &handler);
    while (kv_next_item(&addresses, &item)) {
        char address[KV_PEER_ADDRESS_BYTES];

        (void)snprintf(address, sizeof address, "%.*s", (int)item.size, (const char *)item.data);
        n += net.ops->add_peer(net.net, 0, address) == 0;
    }
    while (meeting.met.node_id == 0 && !have_all_failed(transport) &&
           kv_transport_now_ms(transport) < deadline_ms) {
        (void)uv_run(transport->loop, UV_RUN_ONCE);
    }
    while (n-- > 0) {
        net.ops->remove_peer(net.net, 0);
    }
    *ret_met = meeting.met;
    return meeting.met.node_id != 0;
}
