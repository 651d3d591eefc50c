/* Refuses requests of kvd's own protocol that an overloaded node could only queue
 * (docs/internals/overload.md). A refusal comes before the decoding, and never reaches the core.
 *
 * The backlog is the requests for data that wait for the node: in a socket, in the core, or as
 * answers. All functions run on the connection's thread. */
#ifndef KV_NET_OVERLOAD_H
#define KV_NET_OVERLOAD_H

#include "common/bytes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct kv_conn;
struct kv_net_request;
struct kv_net_thread;

/* Zero-initialised. */
struct kv_conn_backlog {
    size_t n_unread; /* an estimate, from the bytes in the socket */
    size_t n_submitted;
    size_t n_unsent;    /* answers that wait for the thread to write them */
    size_t n_refused;   /* at its last read: as many come again while it awaits its next share */
    size_t n_counted;   /* of all these, in the thread's backlog */
    size_t frame_bytes; /* moving mean of its requests; 0: it has sent none in this protocol */
};

/* Zero-initialised. */
struct kv_thread_overload {
    size_t backlog;          /* of all its connections */
    size_t n_active;         /* connections that have a part of it */
    atomic_size_t published; /* the same at the end of the last turn, for the other threads */
    bool is_overloaded;
    atomic_bool refuses; /* it did in the last window; for the core */
    size_t limit;        /* of the backlog, while the thread is overloaded ... */
    size_t share;        /* ... and what each connection may still have then */
    /* Of the current window. */
    uint64_t began_ns;
    size_t least_backlog;
    size_t n_answered;
    bool has_refused;
    /* A packed Reply without its id; made for the first refusal of a turn. */
    uint8_t refusal[64];
    size_t refusal_size;
};

/* Called with the body of a request, and the input after its frame. True: it has been answered with
 * BUSY, and so have the frames that are then gone from the front of `rest`. */
bool kv_overload_refuses(struct kv_conn *conn, struct kv_slice body, struct kv_slice *rest);
/* In place of that: counts a request which is not refused. */
void kv_overload_count_request(struct kv_conn *conn, size_t body_bytes);
/* Count a request from its submission to its final answer. */
void kv_overload_begin(struct kv_net_request *request);
void kv_overload_end(struct kv_net_request *request);
/* Notes that the answers of a connection are being written. */
void kv_overload_sent(struct kv_conn *conn);

/* Counts what is left in the socket of a connection that has read its share of a turn. */
void kv_overload_count_unread(struct kv_conn *conn);
/* Notes that the socket is empty, or gone. */
void kv_overload_drained(struct kv_conn *conn);
/* Notes that a connection awaits its share no longer. */
void kv_overload_forget_refused(struct kv_conn *conn);
/* Returns the bytes that a connection reads beyond its share of a turn, to refuse them. */
size_t kv_overload_excess_bytes(struct kv_conn *conn);

/* Ends a turn: decides whether the thread is overloaded. */
void kv_overload_turn(struct kv_net_thread *thread);

#endif
