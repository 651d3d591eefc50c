/* The thread that sends a node's calls to other shards (docs/internals/shards/links.md). It starts
 * with the first call. These functions run on the core. */
#ifndef KV_LINK_LINKS_H
#define KV_LINK_LINKS_H

#include "server/config/config.h"
#include "server/node/shards/link.h"

/* The owner fills the first four fields, which are borrowed. The rest is zero. */
struct kv_links {
    struct uv_loop_s *loop; /* the core's */
    const struct kv_config *config;
    const char *client_address; /* of this node */
    struct kv_node *node;
    struct kv_link_thread *thread;
};

/* As kv_node_ops.link_call. */
int kv_links_call(struct kv_links *links, struct kv_link_call *call) KV_MUST_CHECK;
/* Ends the thread, and returns all calls to the node. The loop frees the rest when it runs. */
void kv_links_close(struct kv_links *links);

#endif
