/* An exchange is one request with its answer, in any version of HTTP. It goes to the first API
 * whose route claims it. All on the connection's thread. */
#ifndef KV_NET_HTTP_EXCHANGE_H
#define KV_NET_HTTP_EXCHANGE_H

#include "server/net/calls/calls.h"
#include "server/net/http/http_parse.h"
#include "server/net/http/http_write.h"

struct kv_exchange;

/* What an API does for its exchanges. Heads and data are borrowed. It may answer at any time, also
 * before the body has ended. */
struct kv_http_route {
    bool (*claims)(const struct kv_http_request *head); /* NULL: every request */
    /* It gets requests with the field Origin, which a web page sends through the browser of its
     * visitor. Otherwise these are refused. */
    bool checks_origin;
    size_t exchange_bytes; /* of its struct, which begins with struct kv_exchange and is zero */
    /* False: no memory, and `close` is not called. */
    bool (*begin)(struct kv_exchange *exchange, const struct kv_http_request *head);
    /* A part of the body; and its end, also if there is none. Neither is called after the exchange
     * has finished. NULL: the body is ignored. */
    void (*data)(struct kv_exchange *exchange, struct kv_slice data);
    void (*data_end)(struct kv_exchange *exchange);
    /* So many bytes of the answer's body have left the transport's queue. May be NULL. */
    void (*sent)(struct kv_exchange *exchange, size_t bytes);
    /* The last call, also when the client has gone. Cancels what is in progress. May be NULL. */
    void (*close)(struct kv_exchange *exchange);
};

/* What a version of HTTP does for an exchange. These may be called from within any function of this
 * header or of calls.h. They call neither, and do not close the connection. */
struct kv_exchange_ops {
    /* Queues the answer, or the head of a stream. KV_TOO_LARGE, KV_NO_MEMORY: nothing is queued. */
    int (*answer)(void *owner, const struct kv_http_answer *answer);
    /* Queues one piece of a stream. Errors likewise. */
    int (*chunk)(void *owner, struct kv_slice data);
    /* Nothing more follows. Called once, possibly before the request's body has ended. is_broken:
     * the answer is incomplete, and the client must notice that. */
    void (*finish)(void *owner, bool is_broken);
};

/* The exchanges of one connection. Zero at first, and then kv_calls_init(). */
struct kv_exchanges {
    struct kv_calls calls;          /* first: conn->calls leads here */
    struct kv_exchange *logging_in; /* the page of conn->login.attempt */
    size_t body_bytes;              /* memory of the bodies that are being gathered */
    unsigned n_scrapes;             /* of /metrics: with the core, or with an unsent page */
};

static inline struct kv_exchanges *kv_exchanges_of(const struct kv_conn *conn)
{
    return (struct kv_exchanges *)conn->calls;
}

struct kv_exchange {
    struct kv_conn *conn;
    const struct kv_http_route *route;
    const struct kv_exchange_ops *ops;
    void *owner;
    struct kv_buf body;                          /* filled by kv_exchange_gather() */
    void (*serve)(struct kv_exchange *exchange); /* of kv_exchange_log_in() */
    bool is_finished;
    /* The route sets these in `begin`. */
    const char *fields; /* of each answer, as in struct kv_http_answer; may be NULL */
    bool has_secret;    /* the body has a password, which is overwritten in all buffers */
    bool is_endless;    /* it may go on until the client leaves, as a watch or a lock does */
};

/* --- for routes --- */
/* Appends to exchange->body. KV_TOO_LARGE: it would exceed max_bytes, or KV_HTTP_BODY_BYTES_MAX.
 * KV_BUSY: the connection holds too many bodies. KV_NO_MEMORY. */
int kv_exchange_gather(struct kv_exchange *exchange,
                       struct kv_slice data,
                       size_t max_bytes) KV_MUST_CHECK;
/* Returns that body, owned. It then outlives an answer. */
struct kv_buf kv_exchange_take_body(struct kv_exchange *exchange);
/* Frees that body before the exchange finishes. */
void kv_exchange_drop_body(struct kv_exchange *exchange);
/* Queues a whole answer, and finishes. */
void kv_exchange_answer(struct kv_exchange *exchange, const struct kv_http_answer *answer);
/* The same of a line of text. fields: may be NULL. */
void kv_exchange_answer_text(struct kv_exchange *exchange,
                             unsigned code,
                             const char *fields,
                             const char *text);
/* Finishes an answer that was queued by the ops. status: of these. */
void kv_exchange_finish(struct kv_exchange *exchange, int status);

/* --- for a version of HTTP --- */
/* Begins an exchange, which lives until kv_exchange_close(). Borrows the head, and may answer at
 * once. NULL: no memory. */
struct kv_exchange *kv_exchange_open(struct kv_conn *conn,
                                     const struct kv_http_request *head,
                                     const struct kv_exchange_ops *ops,
                                     void *owner);
/* As in struct kv_http_route. */
void kv_exchange_data(struct kv_exchange *exchange, struct kv_slice data);
void kv_exchange_data_end(struct kv_exchange *exchange);
void kv_exchange_sent(struct kv_exchange *exchange, size_t bytes);
/* The ops are not called again. Takes NULL. */
void kv_exchange_close(struct kv_exchange *exchange);

#endif
