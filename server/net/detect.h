/* The choice of a connection's protocol on the client port: by its first bytes, once, also inside
 * TLS. Until then the connection counts as one of frames, whose struct stays zero.
 *
 * libuv and the lists of a thread point into a connection, so it cannot move. It is allocated with
 * the size of the largest struct among the protocols that the server speaks. */
#ifndef KV_NET_DETECT_H
#define KV_NET_DETECT_H

#include "common/bytes.h"
#include "common/status.h"

struct kv_conn;
struct kv_net_port;
struct kv_net_thread;

enum kv_detected {
    KV_DETECTED_FRAMES, /* also bytes of no known protocol, which frames.c refuses by name */
    KV_DETECTED_HTTP2,
    KV_DETECTED_HTTP1,
    KV_DETECTED_TEXT, /* lines of lower-case commands, as in Memcached */
    KV_DETECTED_MORE, /* the bytes do not tell yet */
};

/* So many bytes always tell. */
#define KV_DETECT_BYTES_MAX 320u

/* Tells the protocol that begins with these bytes. More bytes never change an answer but
 * KV_DETECTED_MORE. No request of a browser is KV_DETECTED_TEXT, whatever its method. */
enum kv_detected kv_detect(struct kv_slice first);

/* --- on the thread --- */
/* Tells whether the port speaks more than one protocol. */
bool kv_detect_is_needed(const struct kv_net_port *port);
/* Returns the size to allocate for a connection of the port. */
size_t kv_detect_conn_bytes(const struct kv_net_port *port);
/* If conn->in tells the protocol: clears conn->is_choosing, sets the protocol and calls its `open`.
 * KV_INVALID: the server does not speak it, and the connection stays one of frames. */
int kv_detect_protocol(struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
