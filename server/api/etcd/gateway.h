/* The client port's answers to plain HTTP: etcd's JSON gateway, and its pages. An exchange is one
 * request with its answer, in any version of HTTP. All on the connection's thread. See
 * docs/internals/etcd.md. */
#ifndef KV_NET_ETCD_GATEWAY_H
#define KV_NET_ETCD_GATEWAY_H

#include "server/net/calls/calls.h"
#include "server/net/http/http_parse.h"
#include "server/net/http/http_write.h"

struct kv_exchange;

/* What a version of HTTP does for an exchange. These may be called from within any function of this
 * header or of calls.h. They call neither, and do not close the connection. */
struct kv_exchange_ops {
    /* Queues the answer, or the head of a stream. KV_TOO_LARGE, KV_NO_MEMORY: nothing is queued. */
    int (*answer)(void *owner, const struct kv_http_answer *answer);
    /* Queues one object of a stream. Errors likewise. */
    int (*chunk)(void *owner, struct kv_slice data);
    /* Nothing more follows. Called once, possibly before the request's body has ended. is_broken:
     * the answer is incomplete, and the client must notice that. */
    void (*finish)(void *owner, bool is_broken);
};

/* The exchanges of one connection. */
struct kv_gateway {
    struct kv_calls *calls;
    struct kv_exchange *logging_in; /* the page of conn->login.attempt */
    size_t body_bytes;              /* memory of the bodies that are being read */
    unsigned n_scrapes;             /* with the core, or with a page that is not sent */
};

void kv_gateway_init(struct kv_gateway *gateway, struct kv_calls *calls);

/* Begins an exchange, which lives until kv_exchange_close(). Borrows the head, and may answer at
 * once. NULL: no memory. */
struct kv_exchange *kv_exchange_open(struct kv_gateway *gateway,
                                     const struct kv_http_request *head,
                                     const struct kv_exchange_ops *ops,
                                     void *owner);
/* Takes a part of the body. This and the next do nothing after ops->finish. */
void kv_exchange_data(struct kv_exchange *exchange, struct kv_slice data);
/* The body has ended, or there is none. */
void kv_exchange_data_end(struct kv_exchange *exchange);
/* So many bytes of the answer's body have left the transport's queue. A stream waits for that. */
void kv_exchange_sent(struct kv_exchange *exchange, size_t bytes);
/* Tells whether the body has a password, which the transport overwrites in its buffers. */
bool kv_exchange_has_secret(const struct kv_exchange *exchange);
/* Tells whether the call may go on until the client leaves, as a watch or a lock does. */
bool kv_exchange_is_endless(const struct kv_exchange *exchange);
/* Cancels what is in progress. The ops are not called again. Takes NULL. */
void kv_exchange_close(struct kv_exchange *exchange);

/* The gateway over HTTP/1.1. */
extern const struct kv_protocol kv_protocol_gateway;
/* The gateway on a stream of HTTP/2. */
extern const struct kv_http2_handler kv_gateway_handler;

#endif
