/* What gateway.c, which runs calls, shares with gateway_pages.c. */
#ifndef KV_NET_ETCD_GATEWAY_INTERNAL_H
#define KV_NET_ETCD_GATEWAY_INTERNAL_H

#include "server/api/etcd/gateway.h"

struct kv_exchange {
    struct kv_gateway *gateway;
    const struct kv_exchange_ops *ops;
    void *owner;
    bool has_answer; /* ops->answer has queued it */
    bool is_finished;
    /* Of a call. */
    const struct kv_call_method *method;
    struct kv_rpc *rpc;
    struct kv_buf body;
    size_t unsent_bytes;         /* that the driver counts; an error is not among them */
    bool is_refused;             /* the body is malformed or too large, so no stream has begun */
    struct kv_large_json *large; /* the response that is being written; NULL: none */
    /* Of a page. */
    void (*serve)(struct kv_exchange *exchange);
    bool is_serializable;     /* the parameter of /health */
    bool has_scraped;         /* and the core has answered */
    struct kv_scrape *scrape; /* that the core has not answered */
};

/* --- gateway.c --- */
/* Queues a whole answer, and finishes. */
void kv_exchange_answer(struct kv_exchange *exchange, const struct kv_http_answer *answer);
/* The same of a line of text. fields: may be NULL. */
void kv_exchange_answer_text(struct kv_exchange *exchange,
                             unsigned code,
                             const char *fields,
                             const char *text);

/* Answers with the JSON of exchange->large, and finishes. NULL: there was no memory for it. */
void kv_exchange_answer_large(struct kv_exchange *exchange, struct kv_buf *json);

/* --- gateway_large.c --- */
/* Takes the packed response of a unary call, with its headroom, and sets exchange->large.
 * KV_NO_MEMORY. */
int kv_large_json_begin(struct kv_exchange *exchange, struct kv_buf *packed) KV_MUST_CHECK;
/* Ends exchange->large, if there is one. */
void kv_large_json_end(struct kv_exchange *exchange);

/* --- gateway_pages.c --- */
/* Answers, now or later. False: the path is that of no page. */
bool kv_exchange_serve_page(struct kv_exchange *exchange, const struct kv_http_request *head);
/* The exchange waits no longer for a login, or for the core. */
void kv_exchange_forget_page(struct kv_exchange *exchange);

#endif
