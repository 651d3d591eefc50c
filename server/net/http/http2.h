/* HTTP/2 on the client port, by libnghttp2 (docs/internals/etcd.md). http2.c has the session, and
 * http2_stream.c its streams. A handler gives a stream its meaning: that of an API, such as gRPC's,
 * or the one that makes an exchange of it. All on the connection's thread. */
#ifndef KV_NET_HTTP2_H
#define KV_NET_HTTP2_H

#include "server/net/http/exchange.h"

#include <nghttp2/nghttp2.h>

/* Its `take` expects the client's preface. */
extern const struct kv_protocol kv_protocol_http2;

/* X(name, text): the fields of a request that handlers find without a search. */
#define KV_HTTP2_FIELD_MAP(X)                        \
    X(METHOD, ":method")                             \
    X(PATH, ":path")                                 \
    X(CONTENT_TYPE, "content-type")                  \
    X(TOKEN, "token")                                \
    X(AUTHORIZATION, "authorization")                \
    X(HAS_LEADER, "hasleader")                       \
    X(GATEWAY_HAS_LEADER, "grpc-metadata-hasleader") \
    X(GRPC_TIMEOUT, "grpc-timeout")                  \
    X(GRPC_ENCODING, "grpc-encoding")                \
    X(ORIGIN, "origin")

enum kv_http2_field {
#define KV_HTTP2_FIELD_ENUM(name, text) KV_HTTP2_##name,
    KV_HTTP2_FIELD_MAP(KV_HTTP2_FIELD_ENUM)
#undef KV_HTTP2_FIELD_ENUM
        KV_HTTP2_FIELDS
};

/* The head of a request. A field that is absent has data NULL. Of two equal names, the first
 * counts.
 */
struct kv_http2_head {
    struct kv_slice fields[KV_HTTP2_FIELDS];
    struct kv_slice lines; /* of NAME:VALUE, for each field; incomplete in a request of gRPC */
};

/* A field of a response, from two string literals. */
#define KV_HTTP2_LITERAL(name, value)                                                       \
    {                                                                                       \
        (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), sizeof(name) - 1,      \
            sizeof(value) - 1, NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE \
    }

struct kv_http2_stream;

/* What serves a stream. Arguments are borrowed. These functions must not end the connection. */
struct kv_http2_handler {
    bool (*claims)(const struct kv_http2_head *head);
    void (*begin)(struct kv_http2_stream *stream, const struct kv_http2_head *head);
    /* These two are not called after kv_http2_finish(). */
    void (*data)(struct kv_http2_stream *stream, struct kv_slice bytes);
    void (*half_close)(struct kv_http2_stream *stream);
    /* So many bytes of kv_http2_put() have left the stream's queue. */
    void (*sent)(struct kv_http2_stream *stream, size_t bytes);
    /* The last call: the stream is complete or reset, or its connection has ended. */
    void (*close)(struct kv_http2_stream *stream);
};

struct kv_http2_conn {
    struct kv_conn conn; /* first */
    struct kv_exchanges exchanges;
    nghttp2_session *session; /* NULL: there was no memory, or the connection has ended */
    struct kv_dlist streams;
    /* The head that is being received. */
    struct kv_buf head_lines;
    struct {
        uint32_t start, size;
        bool is_present;
    } head_fields[KV_HTTP2_FIELDS];
    size_t head_bytes; /* of all its fields, as RFC 9113 counts them */
    bool is_grpc;      /* by its content-type */
    unsigned n_continuations;
    size_t held_bytes; /* of the session and the streams */
    size_t half_bytes; /* of these: the buffers `in` of the streams */
    uint64_t checked_ms;
    bool has_preface;
    bool is_filling;
    bool is_broken; /* the session has failed, and may only be deleted */
    bool has_goodbye;
};

struct kv_http2_stream {
    struct kv_http2_conn *http2;
    const struct kv_http2_handler *handler; /* NULL: before its head is complete, and after close */
    void *state;                            /* of the handler */
    /* Set by the handler: the client owes bytes, and the stream is reset after a long silence. */
    bool expects_data;
    struct kv_buf in; /* filled by kv_http2_gather() */
    /* The rest belongs to http2_stream.c. */
    int32_t id;
    struct kv_buf out;
    size_t out_start;
    nghttp2_nv *trailer; /* owned, with its texts; NULL: none yet */
    size_t n_trailer;
    uint64_t moved_ms; /* when bytes last came or left */
    bool has_response;
    bool is_deferred; /* nghttp2 waits for more of the body */
    bool is_finished;
    bool is_reset;
    struct kv_dlink link;
};

/* For the streams that no API claims. */
extern const struct kv_http2_handler kv_http2_exchange_handler;

/* --- http2_stream.c, for handlers. Without memory these reset the stream. --- */
/* Appends to stream->in. KV_BUSY: the connection holds too many incomplete messages. */
int kv_http2_gather(struct kv_http2_stream *stream, struct kv_slice bytes) KV_MUST_CHECK;
/* Overwrites stream->in if it has a secret, and frees it. */
void kv_http2_drop_gathered(struct kv_http2_stream *stream, bool has_secret);
/* Sends the head of the response, which it copies. Without has_body the stream is finished. */
void kv_http2_respond(struct kv_http2_stream *stream,
                      const nghttp2_nv *fields,
                      size_t n_fields,
                      bool has_body);
/* Returns where the next `size` bytes of the body must be written. NULL: no memory. */
uint8_t *kv_http2_put(struct kv_http2_stream *stream, size_t size) KV_MUST_CHECK;
/* Takes the memory of the whole body, which begins at byte `from`. */
void kv_http2_put_whole(struct kv_http2_stream *stream, struct kv_buf *body, size_t from);
/* Ends the body. Copies the fields of the trailer; there may be none. */
void kv_http2_finish(struct kv_http2_stream *stream, const nghttp2_nv *fields, size_t n_fields);
/* Ends the stream with this error code of HTTP/2. */
void kv_http2_reset(struct kv_http2_stream *stream, uint32_t code);

/* --- http2_stream.c, for http2.c --- */
struct kv_http2_stream *kv_http2_stream_new(struct kv_http2_conn *http2, int32_t id);
void kv_http2_stream_free(struct kv_http2_stream *stream);
/* Answers with a status and no body. status: three digits, static. */
void kv_http2_stream_refuse(struct kv_http2_stream *stream, const char *status);
/* Writes a DATA frame of `size` bytes into the connection's output. KV_NO_MEMORY. */
int kv_http2_stream_write(struct kv_http2_stream *stream,
                          struct kv_slice frame_header,
                          size_t size) KV_MUST_CHECK;
/* Resets a stream that has waited too long for its client. */
void kv_http2_stream_check_time(struct kv_http2_stream *stream, uint64_t now_ms);

/* --- http2.c --- */
/* The session has something to send at the end of the turn. */
void kv_http2_wake(struct kv_http2_conn *http2);

#endif
