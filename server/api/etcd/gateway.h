/* etcd's JSON gateway and its pages, as a route of the client port (docs/internals/etcd.md). */
#ifndef KV_API_ETCD_GATEWAY_H
#define KV_API_ETCD_GATEWAY_H

#include "server/api/etcd/api.h"
#include "server/api/etcd/services/json.h"
#include "server/net/http/exchange.h"

/* One exchange. */
struct kv_gateway {
    struct kv_exchange base; /* first */
    bool has_answer;         /* ops->answer has queued it */
    /* Of a call. */
    const struct kv_call_method *method;
    struct kv_rpc *rpc;
    size_t unsent_bytes;         /* that the driver counts; an error is not among them */
    bool is_refused;             /* the body is malformed or too large, so no stream has begun */
    struct kv_large_json *large; /* the response that is being written; NULL: none */
    struct kv_etcd_json_parts parts;
    /* Of a page. */
    bool is_serializable;     /* the parameter of /health */
    bool has_scraped;         /* and the core has answered */
    struct kv_scrape *scrape; /* that the core has not answered */
};

/* --- gateway.c --- */
/* Answers with the JSON of exchange->large, and finishes. NULL: there was no memory for it. */
void kv_gateway_answer_large(struct kv_gateway *exchange, struct kv_buf *json);

/* --- gateway_large.c --- */
/* Takes the packed response of a unary call, with its headroom, and sets exchange->large.
 * KV_NO_MEMORY. */
int kv_large_json_begin(struct kv_gateway *exchange, struct kv_buf *packed) KV_MUST_CHECK;
/* Ends exchange->large, if there is one. */
void kv_large_json_end(struct kv_gateway *exchange);

/* --- gateway_pages.c --- */
/* Answers, now or later. False: the path is that of no page. */
bool kv_gateway_serve_page(struct kv_gateway *exchange, const struct kv_http_request *head);
/* The exchange waits no longer for the core. */
void kv_gateway_forget_page(struct kv_gateway *exchange);

#endif
