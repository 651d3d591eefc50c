/* The addresses that a node tells clients and the other nodes. */
#ifndef KV_ADDRESSES_H
#define KV_ADDRESSES_H

#include "server/config/config.h"
#include "server/net/server.h"

struct kv_addresses {
    char client[KV_PEER_ADDRESS_BYTES];
    char redis[KV_PEER_ADDRESS_BYTES];
    uint16_t sentinel_port;           /* at the host of `redis`; 0: none, or not known */
    char peer[KV_PEER_ADDRESS_BYTES]; /* "": the others have it already */
};

/* Sets all but `peer`: as configured, or where the node listens unless that is every
 * address. */
void kv_addresses_choose_client(struct kv_addresses *addresses,
                                const struct kv_config *config,
                                const struct kv_server *server);
/* Sets `peer`. The first members have each other's addresses in their options. */
void kv_addresses_choose_peer(struct kv_addresses *addresses,
                              const struct kv_config *config,
                              int bound_port);

#endif
