/* Divides what a thread reads in a turn among its connections. A short turn answers soon, and its
 * requests are still in the processor's cache when they are served.
 *
 * A connection is eager when it has read its whole share, or an overload has refused its requests.
 * Eager connections wait in a queue. Each turn reads as many as its budget allows. All functions
 * run on the connection's thread. */
#ifndef KV_NET_SHARES_H
#define KV_NET_SHARES_H

#include "common/list.h"

#include <stdbool.h>
#include <stddef.h>

struct kv_conn;
struct kv_net_thread;

struct kv_conn_share {
    unsigned turn; /* of the thread, ... */
    size_t bytes;  /* ... in which the connection may still read so much */
    bool is_queued;
    unsigned queued_turn;
    struct kv_dlink link;
};

/* Zero-initialised. */
struct kv_thread_shares {
    size_t read_bytes; /* in this turn */
    size_t n_called;   /* eager connections that read in this turn */
    struct kv_dlist eager;
};

/* Returns the bytes that the connection may still read in this turn. */
size_t kv_share_left(struct kv_conn *conn);
void kv_share_spend(struct kv_conn *conn, size_t bytes);
/* Queues an eager connection. */
void kv_share_await(struct kv_conn *conn);
/* Takes a connection out of the queue, if it is there. */
void kv_share_leave(struct kv_conn *conn);
/* Begins a turn: the first eager connections are read again, and the others pause. */
void kv_shares_turn(struct kv_net_thread *thread);

#endif
