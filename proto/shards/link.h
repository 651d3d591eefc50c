/* What nodes and kvctl agree on about the links between shards. */
#ifndef KV_PROTO_SHARDS_LINK_H
#define KV_PROTO_SHARDS_LINK_H

enum {
    KV_LINKS_VERSION = 12, /* of the machine */
    KV_LINK_SECRET_BYTES = 32,
    KV_LINK_CHALLENGE_BYTES = 32,
};

#endif
