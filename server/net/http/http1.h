/* A connection of HTTP/1.1, on any port. It has one exchange at a time. The next request is read
 * when the answer is with the socket, so answers leave in the order of the requests. */
#ifndef KV_NET_HTTP_HTTP1_H
#define KV_NET_HTTP_HTTP1_H

#include "server/net/http/exchange.h"

struct kv_http1_conn {
    struct kv_conn conn; /* first */
    struct kv_exchanges exchanges;
    struct kv_exchange *exchange; /* NULL: between two */
    /* Of the current request. */
    struct kv_http_body body;
    bool is_head;
    bool is_version_1_0;
    bool expects_continue; /* and has not been told to */
    bool has_secret;
    bool has_answer; /* its head is in the output */
    bool is_chunked; /* the answer */
    bool is_finished;
    bool closes; /* after the answer */
};

/* As the client port speaks it. */
extern const struct kv_protocol kv_protocol_http1;

/* For a port with other rules, whose protocol has these fields. Its message_bytes_max bounds a
 * head. */
#define KV_HTTP1_PROTOCOL                                                         \
    .greeting_name = "request", .message_name = "request", .unread_bytes_max = 1, \
    .open = kv_http1_open, .take = kv_http1_take, .fill = kv_http1_fill,          \
    .refuse = kv_http1_refuse, .end = kv_http1_end
void kv_http1_open(struct kv_conn *conn);
int64_t kv_http1_take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error);
void kv_http1_fill(struct kv_conn *conn);
void kv_http1_refuse(struct kv_conn *conn, const struct kv_error *error);
void kv_http1_end(struct kv_conn *conn);

#endif
