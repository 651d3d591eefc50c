/* Keeps the clients within their share of the node's memory (common/budget.h). Connections that
 * hold much are slowed first, and closed if that does not help. Runs on a network thread. */
#ifndef KV_NET_RELIEF_H
#define KV_NET_RELIEF_H

#include "common/list.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_conn;
struct kv_net_thread;

/* In a crowd, a connection needs one of few places to read more of a request than its part. */
enum kv_place { KV_PLACE_NONE, KV_PLACE_AWAITED, KV_PLACE_HELD };

struct kv_conn_memory {
    size_t buffer_bytes; /* of its buffers, as charged */
    size_t held_bytes;   /* the same with the large replies and shared events that it has to send */
    size_t request_bytes; /* of its requests that end by themselves soon */
    uint32_t n_requests;  /* that hold these */
    bool is_slowed;       /* it is not read, and no answer of its own will end that */
    enum kv_place place;
    uint64_t place_ms;          /* when it got the place */
    struct kv_dlink place_link; /* among those that await one */
};

struct kv_thread_memory {
    _Atomic uint64_t held_bytes;  /* of all its connections; other threads read it */
    struct kv_conn *large_reader; /* the one whose large request is read while memory is short */
    uint64_t large_since_ms;      /* when its turn began; 0: that request is whole */
    size_t large_since_bytes;     /* of the request at that time */
    unsigned n_searches;          /* for the connection that holds most, in this turn */
    bool has_slowed;
    struct kv_dlist awaiting; /* connections without a place, the first comer first */
    size_t n_places;          /* that are held */
    size_t request_bytes;     /* the sum over its connections */
};

/* Frees buffers that are empty and large, and charges what the connection holds. */
void kv_relief_account(struct kv_conn *conn);
/* Moves the input that is not taken yet into a buffer of its size. There is some. */
void kv_conn_shrink_input(struct kv_conn *conn);
/* The connection is closing. */
void kv_relief_leave(struct kv_conn *conn);
/* The request that it was reading is whole. */
void kv_relief_leave_place(struct kv_conn *conn);
/* Tells whether the connection takes no further request until it has fewer answers ahead. */
bool kv_relief_holds_requests(const struct kv_conn *conn);
/* Tells whether the rest of a large request stays in the socket, until a turn or tick resumes it.
 */
bool kv_relief_holds_bytes(struct kv_conn *conn);
/* A message for it has taken more memory. If the turn's end is too late for that, closes the
 * fullest connection that has a backlog, which may be this one. */
void kv_relief_backlog_grew(struct kv_conn *conn);
/* Tells whether the connection holds much, and must not get a larger buffer. */
bool kv_relief_is_flooding(const struct kv_conn *conn);
/* Tells whether clients without a login must do with small buffers. */
bool kv_relief_is_short_for_strangers(void);
/* Refuses the request that the connection is sending, and ends the connection. */
void kv_relief_refuse(struct kv_conn *conn);
/* At the end of each turn: gives free places away. Closes those that hold most, if a share is
 * exceeded. */
void kv_relief_turn(struct kv_net_thread *thread);
/* At each tick: closes those that do not read, and resumes those that were slowed. */
void kv_relief_tick(struct kv_net_thread *thread);

#endif
