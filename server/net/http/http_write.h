/* HTTP/1.1 answers (RFC 9112), for all ports. Any thread. */
#ifndef KV_NET_HTTP_WRITE_H
#define KV_NET_HTTP_WRITE_H

#include "common/bytes.h"

#define KV_HTTP_TYPE_TEXT "text/plain; charset=utf-8"
#define KV_HTTP_TYPE_JSON "application/json"
#define KV_HTTP_TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"
#define KV_HTTP_ORIGIN_TEXT "requests of web pages are refused: this one has the header Origin"
#define KV_HTTP_FIELDS_LOG_IN                                      \
    "WWW-Authenticate: Basic realm=\"kvd\", charset=\"UTF-8\"\r\n" \
    "WWW-Authenticate: Bearer realm=\"kvd\"\r\n"

enum { KV_HTTP_PAGE_BYTES_MAX = 1024 * 1024 };

struct kv_http_answer {
    unsigned code;
    const char *type;
    const char *fields, *more_fields; /* lines of NAME: VALUE CRLF; may be NULL */
    struct kv_slice body;
    struct kv_buf *large; /* memory that ends with the body, and may be taken; or NULL */
    bool is_head;         /* the body counts for Content-Length, and is not sent */
    bool is_stream;       /* the body follows in pieces */
    bool is_version_1_0;  /* of the request: a stream has no chunks, and ends with the connection */
    bool closes;
};

/* Returns the status code for a connection that is refused with this status of kvd. is_outside: of
 * open-to. */
unsigned kv_http_refusal_code(int status, bool is_outside);

/* Each appends to `to`, all or nothing. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_http_write(struct kv_buf *to, const struct kv_http_answer *answer) KV_MUST_CHECK;
/* Tells the client to send its body. */
int kv_http_write_continue(struct kv_buf *to) KV_MUST_CHECK;
/* An empty chunk ends the stream. */
int kv_http_write_chunk(struct kv_buf *to, struct kv_slice data) KV_MUST_CHECK;

#endif
