/* HTTP/1.1 requests (RFC 9112): the head, and the framing of the body. Strict, but for what clients
 * typed by hand leave out: lines may end with \n alone. Pure; any thread. */
#ifndef KV_NET_HTTP_PARSE_H
#define KV_NET_HTTP_PARSE_H

#include "common/bytes.h"
#include "common/status.h"

/* How a body ends, and how much of it has been read. */
struct kv_http_body {
    enum kv_http_body_state {
        KV_HTTP_BODY_DONE, /* also: there is none */
        KV_HTTP_BODY_SIZED,
        KV_HTTP_BODY_CHUNK_SIZE,
        KV_HTTP_BODY_CHUNK,
        KV_HTTP_BODY_CHUNK_END,
        KV_HTTP_BODY_TRAILER,
        KV_HTTP_BODY_UNKNOWN, /* the head is ambiguous, or names another coding */
    } state;
    uint64_t left_bytes; /* of a sized body, or of a chunk; of the room for trailers */
};

struct kv_http_request {
    struct kv_slice method;        /* the slices borrow the input */
    struct kv_slice path;          /* without scheme, host and query */
    struct kv_slice query;         /* after the question mark */
    struct kv_slice host;          /* the value of that field; empty: there is none */
    struct kv_slice authorization; /* likewise */
    struct kv_slice fields;        /* all of them, for kv_http_take_field() */
    struct kv_http_body body;
    bool has_host;
    bool is_navigation;    /* by Accept: a browser opens the page */
    bool is_forwarded;     /* a proxy says so */
    bool is_from_console;  /* it has the field Kvd-Console */
    bool is_cross_origin;  /* by Sec-Fetch-Site: no page of this origin has caused it */
    bool has_body;         /* or may have: the head says so */
    bool has_origin;       /* a browser sends it for a web page */
    bool expects_continue; /* the client sends the body after an answer 100 */
    bool needs_leader;     /* etcd's metadata `hasleader` */
    bool is_version_1_0;   /* the client knows no chunks */
    bool closes;           /* the client wants no other answer on this connection */
};

/* Looks at the front of `in`. Returns the size of the head when it is all there, 0 when more bytes
 * are needed; KV_INVALID: this is no request; KV_TOO_LARGE: a head has at most max_bytes. */
int64_t kv_http_parse(struct kv_slice in,
                      size_t max_bytes,
                      struct kv_http_request *ret_request,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Sets the path and the query of the request. */
void kv_http_note_target(struct kv_slice target, struct kv_http_request *request);
/* Takes the next part of a body that is not done from the front of `in`. Returns the size of that
 * part, or 0 when more bytes are needed. *ret_data is the content in it, which may be empty.
 * KV_INVALID: the end of the body cannot be found. */
int64_t kv_http_parse_body(struct kv_http_body *body,
                           struct kv_slice in,
                           struct kv_slice *ret_data,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* Finds the first field with this name, in any case, and leaves the later fields in *fields. False:
 * there is none. */
bool kv_http_take_field(struct kv_slice *fields, struct kv_slice name, struct kv_slice *ret_value);
/* Takes the first item from a list, and returns it without the white space around it. */
struct kv_slice kv_http_take_item(struct kv_slice *list, char separator);
/* Returns the value of the first NAME=VALUE of a query, not decoded; empty if there is none. */
struct kv_slice kv_http_parameter(struct kv_slice query, const char *name);
/* Tells whether a value of Host is localhost, an address of 127.0.0.0/8 or [::1], with any port. No
 * name server decides where these lead. */
bool kv_http_names_loopback(struct kv_slice host);

#endif
