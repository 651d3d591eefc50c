/* The first words of a node that wants to become a member: it asks members until it is one. Before
 * the node has an event loop: waits on the calling thread. */
#ifndef KV_RAFT_IO_TRANSPORT_JOIN_H
#define KV_RAFT_IO_TRANSPORT_JOIN_H

#include "raft/transport/transport.h"

struct kv_joined {
    uint64_t cluster_id;
    uint64_t node_id;
    uint64_t member_id; /* that said so, and is at this address */
    char member_address[KV_PEER_ADDRESS_BYTES];
};

struct kv_join_options {
    const char *members; /* HOST:PORT,... of peer ports */
    const struct kv_net_join *join;
    const char *client_address;
    struct kv_transport_tls tls; /* the pool is not used */
};

/* Goes on for as long as nobody refuses for good: what it waits for is logged. KV_INVALID: a member
 * refuses, or a certificate is refused; ret_error says why. */
int kv_join(const struct kv_join_options *options,
            struct kv_joined *ret_joined,
            struct kv_error *ret_error) KV_MUST_CHECK;

#endif
