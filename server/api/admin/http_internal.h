/* What http.c, which has the pages and asks the core, shares with http_conn.c, which is their
 * route.
 */
#ifndef KV_NET_HTTP_INTERNAL_H
#define KV_NET_HTTP_INTERNAL_H

#include "server/api/admin/console/console.h"
#include "server/api/admin/http.h"
#include "server/net/http/http1.h"

extern const struct kv_api kv_api_admin;
extern const struct kv_protocol kv_protocol_http;
extern const struct kv_http_route kv_http_port_route;

/* All on the port's thread. */
struct kv_http_conn {
    union { /* first */
        struct kv_conn conn;
        struct kv_http1_conn http1;
    };
    enum kv_http_page {
        KV_HTTP_NOT_FOUND,
        KV_HTTP_LIVEZ,
        KV_HTTP_READY,
        KV_HTTP_HEALTH,
        KV_HTTP_STATUS,
        KV_HTTP_METRICS,
        KV_HTTP_CONSOLE,
    } page;
    struct kv_http_conn *next;    /* of those that wait for the core */
    uint64_t question;            /* whose answer it waits for; 0: it does not wait */
    struct kv_exchange *exchange; /* NULL: between two */
    struct kv_console_conn console;
};

/* Probes come from anywhere, and seldom speak TLS or have a login. */
static inline bool kv_http_is_probe(const struct kv_http_conn *conn)
{
    return conn->page == KV_HTTP_LIVEZ || conn->page == KV_HTTP_READY;
}

/* --- http_conn.c --- */
void kv_http_respond(struct kv_http_conn *http,
                     unsigned code,
                     const char *type,
                     struct kv_slice body);
/* Answers with 401 or 403 if the connection may not have its page. */
bool kv_http_refuses_stranger(struct kv_http_conn *conn);

/* --- http.c --- */
const struct kv_http_options *kv_http_options_of(const struct kv_http_conn *conn);
/* Answers the request, now or when the core has said how it is. */
void kv_http_serve(struct kv_http_conn *conn);
/* It waits no longer. */
void kv_http_forget(struct kv_http_conn *conn);

#endif
