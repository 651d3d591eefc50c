/* The record of a connection. Its thread writes it, and any thread may read the atomic fields. */
#ifndef KV_NET_CLIENTS_H
#define KV_NET_CLIENTS_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/list.h"
#include "proto/kv.pb-c.h"

#include <stdatomic.h>

struct kv_api;
struct kv_conn;
struct kv_directory;
struct kv_server;

/* A client's id ends with so many bits of the node's, so that it differs between members. */
enum { KV_CLIENT_NODE_BITS = 12 };

enum { KV_CLIENT_RATE_MS = 1500 }; /* a rate is the mean of about so long */

enum kv_client_rate {
    KV_RATE_REQUESTS,
    KV_RATE_RECEIVED,
    KV_RATE_SENT,
    KV_RATE_WORK,
    KV_CLIENT_RATES
};

/* As kv_client_note_buffers() has last found them. */
struct kv_client_buffers {
    _Atomic uint32_t input_bytes, input_free_bytes;
    _Atomic uint32_t output_bytes; /* not sent yet */
    _Atomic uint32_t output_room_bytes, output_peak_bytes;
    _Atomic uint32_t total_bytes;
};

/* The part of struct kv_conn that belongs to clients.c. */
struct kv_client_record {
    uint64_t id;          /* constant */
    struct kv_dlink link; /* this and `name` change under the lock of struct kv_activity */
    char *name;           /* owned; NULL: none */
    const struct kv_api *_Atomic api;
    _Atomic uint64_t identity;
    _Atomic uint64_t read_ms;
    struct kv_client_buffers buffers;
    atomic_bool is_killed; /* set by any thread: the next tick closes the connection */

    /* As of the last tick. */
    _Atomic uint8_t waits_for;
    _Atomic uint32_t held_bytes; /* of requests, and of responses that calls hold back */
    _Atomic uint32_t unread_bytes, n_requests, n_subscriptions;
    _Atomic float rates[KV_CLIENT_RATES];

    /* Only for its thread. The counts begin again at each tick. */
    bool has_name;    /* its protocol has looked for one */
    bool had_backlog; /* at the last tick */
    uint32_t requests, work;
    uint64_t received_bytes, sent_bytes_at_tick, ticked_ms;
    struct kv_protocol_stats *stats; /* of `api` */
};

/* Gives a new connection its id. */
void kv_client_init(struct kv_conn *conn);
/* Lists it, once it has its address. */
void kv_client_enter(struct kv_conn *conn);
/* Its socket is closed. Also takes one that has not entered. */
void kv_client_leave(struct kv_conn *conn);
void kv_client_deinit(struct kv_conn *conn);

/* Copies at most KV_NAME_BYTES_MAX bytes. Without memory the connection has no name. */
void kv_client_set_name(struct kv_conn *conn, struct kv_slice name);
/* Its name and user, escaped for a line of the log. */
struct kv_client_texts {
    char name[160], user[160];
};
struct kv_client_texts kv_client_texts_of(const struct kv_conn *conn);
/* Shows the connection's present API and user. */
void kv_client_refresh(struct kv_conn *conn);
/* Counts the requests that the protocol has just taken from its input. */
void kv_client_count_requests(struct kv_conn *conn, uint64_t n);
void kv_client_note_buffers(struct kv_conn *conn);
void kv_client_tick(struct kv_conn *conn, uint64_t now_ms);

/* On the core: the view CLIENTS. A kill spares the asker, which may be NULL. KV_NO_MEMORY. */
int kv_clients_fill(struct kv_server *server,
                    const Kv__Activity *asked,
                    const struct kv_conn *asker,
                    struct kv_arena *arena,
                    Kv__ActivityResult *result) KV_MUST_CHECK;

#endif
