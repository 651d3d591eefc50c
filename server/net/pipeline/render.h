/* Replies that take long to render for a client of redis or memcached, and that the read worker
 * has not made: those of writes, above all. The core keeps them packed, and renders one after the
 * other on a fiber, a slice in each turn. All of it runs on the core. */
#ifndef KV_NET_RENDER_H
#define KV_NET_RENDER_H

#include "server/node/node.h"

struct kv_conn;
struct kv_net_request;
struct kv_server;

/* Zero at first. */
struct kv_renderer {
    struct kv_fiber *fiber;
    struct kv_rendering *first, *last;
    uint64_t pause_ns; /* the end of the running slice */
};

/* size: of the packed reply. */
static inline bool kv_render_takes_long(const struct kv_op *op, size_t size)
{
    return op->render && (op->is_long || size > KV_NET_RENDER_BYTES);
}

/* These copy a reply with the code OK, whose op the node has released. The answer leaves by
 * kv_net_answer_with(). False: no memory, and nothing is done. */
bool kv_render_later(struct kv_server *server,
                     struct kv_net_request *request,
                     const Kv__Reply *reply,
                     size_t packed_size) KV_MUST_CHECK;
/* As kv_render_later(), and the fiber that applies the write may pause. */
bool kv_render_long_later(struct kv_server *server,
                          struct kv_net_request *request,
                          const Kv__Reply *reply) KV_MUST_CHECK;
bool kv_render_packed_later(struct kv_server *server,
                            struct kv_net_request *request,
                            struct kv_slice reply,
                            int64_t revision) KV_MUST_CHECK;
/* T16: a follower may apply a write while the leader's reply to it waits here. Returns the
 * connection's request if the machine applies such a write now, or NULL. */
const struct kv_net_request *kv_render_find_cause(const struct kv_server *server,
                                                  const struct kv_conn *conn);
/* Renders for one slice, or all that is left if the server stops. */
void kv_render_turn(struct kv_server *server);
/* Gives the requests that are left a last answer without their result, and frees the fiber. */
void kv_render_drop(struct kv_server *server);

#endif
