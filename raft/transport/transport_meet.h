/* Which cluster is at some addresses: for a node that starts again and was told where its cluster
 * is. Before the transport has its node. */
#ifndef KV_RAFT_IO_TRANSPORT_MEET_H
#define KV_RAFT_IO_TRANSPORT_MEET_H

#include "raft/transport/transport.h"

struct kv_met {
    uint64_t cluster_id;
    uint64_t node_id;
    char address[KV_PEER_ADDRESS_BYTES];
};

/* addresses: HOST:PORT,... of peer ports. own_address: what this node's certificate names. Runs the
 * loop until a node answers, all attempts have failed, or KV_MEET_MS have passed. False: nobody
 * answered. */
bool kv_transport_meet(struct kv_transport *transport,
                       const char *addresses,
                       const char *own_address,
                       uint64_t cluster_id,
                       struct kv_met *ret_met);

#endif
