/* The console: the pages below /console/ of the http port (docs/internals/console.md). On the
 * port's thread, unless noted. */
#ifndef KV_CONSOLE_CONSOLE_H
#define KV_CONSOLE_CONSOLE_H

#include "server/net/http/http_parse.h"
#include "server/net/net_internal.h"

struct kv_busy;
struct kv_http_conn;

struct kv_console_thread {
    size_t n_requests; /* without a final answer */
};

/* The part of struct kv_http_conn that belongs to this folder. */
struct kv_console_conn {
    /* Of the HTTP request, whose head is gone when its login has been checked. */
    struct kv_buf target; /* the path, then the query */
    size_t path_size;
    bool names_loopback; /* by Host */
    bool is_forwarded;
    bool is_from_page;
    bool is_cross_origin;
    bool is_write;
    bool awaits_body;               /* and counts as a request in progress */
    struct kv_net_request *request; /* whose answer the client waits for; NULL: none */
    /* Of a watch. */
    bool is_from_now;
    bool has_begun; /* the first item has come */
    uint64_t begun_ns;
    size_t item_bytes;
    struct kv_busy *busy; /* owned; NULL: the events are sent, not counted */
};

/* The header fields of each answer, with their line ends. */
extern const char kv_console_fields[];

/* --- console.c: the guards, and the files --- */
/* Tells whether the request is for the console. */
bool kv_console_owns(const struct kv_http_request *request);
/* Tells whether it is a POST to an endpoint that has a body. */
bool kv_console_takes_body(const struct kv_http_request *request);
/* Keeps what kv_console_serve() needs of a head. KV_BUSY. */
int kv_console_note(struct kv_http_conn *conn,
                    const struct kv_http_request *request,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Answers the request that was noted, now or when the core has answered. The login is done.
 * If that sets awaits_body, call it again at the end of the body. */
void kv_console_serve(struct kv_http_conn *conn);
/* Tells whether the option console-edit is on. */
bool kv_console_may_edit(const struct kv_http_conn *conn);

/* --- api.c: requests to the core --- */
/* name: the path after /console/api/. */
void kv_console_ask(struct kv_http_conn *conn, struct kv_slice name, struct kv_slice parameters);
void kv_console_take_body(struct kv_http_conn *conn, struct kv_slice data);
/* The client waits no longer. */
void kv_console_forget(struct kv_http_conn *conn);
/* As in struct kv_protocol. */
void kv_console_answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes);
void kv_console_done(struct kv_conn *conn, struct kv_net_request *request);
/* Likewise, on the core. A reply becomes JSON there, so a large value is cut before it is copied.
 * An item stays packed, as those are that many watches share. */
size_t kv_console_reply_size(const Kv__Reply *reply);
int kv_console_reply(const struct kv_net_request *request,
                     const Kv__Reply *reply,
                     size_t size,
                     struct kv_buf *to);
int kv_console_reply_packed(const struct kv_net_request *request,
                            struct kv_slice reply,
                            struct kv_buf *to);

#endif
