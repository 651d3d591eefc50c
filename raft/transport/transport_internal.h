/* What the files of the transport share. */
#ifndef KV_RAFT_IO_TRANSPORT_INTERNAL_H
#define KV_RAFT_IO_TRANSPORT_INTERNAL_H

#include "common/limits.h"
#include "proto/peer.pb-c.h"
#include "raft/io/acceptor.h"
#include "raft/transport/transport.h"
#include "raft/transport/transport_frame.h"
#include "raft/transport/transport_throttle.h"
#include "tls/peer.h"

#include <protobuf-c/protobuf-c.h>
#include <uv.h>

enum kv_peer_conn_state { KV_PEER_CONN_CONNECTING, KV_PEER_CONN_HELLO, KV_PEER_CONN_READY };

struct kv_peer_tls;

/* A socket with its buffers: dialed or accepted. Freed when its handle is closed. */
struct kv_peer_conn {
    struct kv_transport *transport;
    uv_tcp_t tcp;
    struct kv_peer_link *link; /* of the peer, once known; NULL: a stranger so far */
    bool accepted;
    bool is_bulk;     /* once known: as the hello says */
    bool is_founding; /* it went out when this node had no cluster yet */
    bool is_sniffed;  /* accepted: the first bytes have told TLS from plain */
    bool is_outside;  /* accepted: its address is outside of open-to */
    bool closing;
    struct kv_peer_tls *tls; /* NULL: plain */
    enum kv_peer_conn_state state;
    struct kv_buf in;
    struct kv_peer_assembly assemblies[2]; /* urgent ones, others; accepted ones only */
    size_t taken_bytes;                    /* of the messages that this turn has received */
    bool is_held;                          /* nothing is read until the loop has polled again */
    uint64_t held_turn;
    struct kv_buf urgent;  /* frames to be sent; whole ones only */
    struct kv_buf ordered; /* or bulk, on a bulk connection */
    size_t ordered_sent;
    size_t prepared_bytes;  /* of ordered, for a large message */
    size_t queue_bytes_max; /* of urgent, ordered and writing */
    size_t n_messages;      /* in urgent and ordered */
    size_t n_urgent_messages;
    struct kv_buf writing; /* what a uv_write under way still owns */
    uv_write_t write;
    bool write_under_way;
    uint64_t opened_ms;
    uint64_t last_alive_ms; /* it sent something, or took something after its buffers were full */
    size_t unwritten_bytes; /* of the write under way, when last looked at */
    uint64_t last_busy_ms;  /* bulk: something was queued */
    uint64_t turn;          /* of the loop, when it was accepted */
    struct sockaddr_storage address; /* that is dialed */
    uv_connect_t connect;
    char remote[64];
    struct kv_peer_conn *next;
};

/* When to dial, and why it last failed. */
struct kv_peer_attempts {
    uint64_t retry_ms; /* not before; 0: now */
    uint64_t backoff_ms;
    unsigned n_failed; /* chooses among the addresses of a name */
    char last_error[400];
};

struct kv_peer_lookup;

/* A peer that we know by id. */
struct kv_peer_link {
    struct kv_transport *transport;
    uint64_t id;
    char address[280];
    struct kv_peer_conn *out; /* we dialed */
    struct kv_peer_conn *in;  /* it dialed */
    struct kv_peer_conn *bulk_out, *bulk_in;
    bool connected;                /* told to the handler */
    struct kv_peer_lookup *lookup; /* of the address, under way */
    struct kv_peer_attempts attempts, bulk_attempts;
    struct kv_peer_throttle throttle; /* of bulk_out */
    bool lacks_tls;                   /* it has just refused TLS: the next attempt is plain */
    bool removed;
    struct kv_transport_peer_stats stats;
    struct kv_peer_link *next;
};

struct kv_transport_refusal {
    char text[200];
    uint64_t logged_ms;
};

struct kv_transport {
    struct kv_transport_options options;
    char client_address[280];
    char redis_address[KV_PEER_ADDRESS_BYTES];
    uv_loop_t *loop;
    struct kv_acceptor acceptor;
    uv_prepare_t prepare;          /* flushes once per loop iteration */
    uv_timer_t timer;              /* pings, time-outs, dialing */
    uv_timer_t wake;               /* ends the loop's wait: something can go on */
    uv_async_t looked_up;          /* a look-up has ended */
    uint64_t turn;                 /* of the loop */
    struct kv_crypto_inbox *inbox; /* NULL: no TLS */
    struct kv_net_handler handler;
    struct kv_peer_assembly *delivering; /* has the large message that the handler gets */
    bool refuses_plain_joins;
    bool started;
    bool closing;
    struct kv_peer_link *links;
    struct kv_peer_conn *conns;
    size_t n_accepted; /* not closing */
    int waiting_fd;    /* accepted, until there is room for it; -1: none */
    size_t n_handles;  /* that keep the transport alive */
    int port;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct kv_transport_refusal refusals[8]; /* the latest different ones */
};

/* transport_conn.c */
struct kv_peer_conn *kv_peer_conn_new(struct kv_transport *transport, bool accepted);
/* reset: the other side closed or refused, as a process that ended does. */
void kv_peer_conn_close(struct kv_peer_conn *conn, bool reset);
/* Closes for a reason that is logged. */
void kv_peer_conn_give_up(struct kv_peer_conn *conn, const char *reason);
int kv_peer_conn_start_reading(struct kv_peer_conn *conn) KV_MUST_CHECK;
int kv_peer_conn_resume_reading(struct kv_peer_conn *conn) KV_MUST_CHECK;
/* Handles the whole frames in conn->in, as far as they fit this turn. */
void kv_peer_conn_receive(struct kv_peer_conn *conn);
/* Once a turn: goes on with those that did not. */
void kv_peer_conn_turn(struct kv_peer_conn *conn);
void kv_peer_conn_flush(struct kv_peer_conn *conn);
int kv_peer_conn_send_message(struct kv_peer_conn *conn,
                              enum kv_peer_frame_kind kind,
                              const ProtobufCMessage *message) KV_MUST_CHECK;

size_t kv_peer_conn_queued(const struct kv_peer_conn *conn);

/* transport.c */
uint64_t kv_transport_now_ms(const struct kv_transport *transport);
void kv_transport_wake(struct kv_transport *transport, uint64_t delay_ms);
/* Something is to be dialed or answered: the timer looks often again. */
void kv_transport_tend_soon(struct kv_transport *transport);
struct kv_peer_link *kv_transport_link(const struct kv_transport *transport, uint64_t id);
void kv_transport_link_lost(struct kv_peer_link *link, bool reset);
void kv_transport_handle_closed(struct kv_transport *transport);
void kv_transport_refuse(struct kv_transport *transport, const char *remote, const char *reason);

/* transport_hello.c */
int kv_peer_conn_send_hello(struct kv_peer_conn *conn) KV_MUST_CHECK;
void kv_peer_conn_receive_hello(struct kv_peer_conn *conn, struct kv_slice body);
void kv_peer_conn_receive_hello_reply(struct kv_peer_conn *conn, struct kv_slice body);

/* transport_tls.c */
/* Makes the ClientHello, connects, and sends the hello after the handshake. In this order the
 * connection is never silent, which would get it closed in a flood of silent ones. */
int kv_peer_tls_connect(struct kv_peer_conn *conn) KV_MUST_CHECK;
/* Looks at the first bytes in conn->in of an accepted connection, and goes on with or without TLS.
 */
void kv_peer_tls_sniff(struct kv_peer_conn *conn);
/* Returns the buffer for the bytes of the socket. */
struct kv_buf *kv_peer_tls_input(struct kv_peer_tls *state);
/* Handles the bytes in that buffer. */
void kv_peer_tls_receive(struct kv_peer_conn *conn);
/* Replaces the plain bytes by the records to be sent, which are borrowed until the next call. */
int kv_peer_tls_seal(struct kv_peer_tls *state, uv_buf_t bufs[2]) KV_MUST_CHECK;
/* Verifies the other side again if the certificates were reloaded. Takes plain connections. */
void kv_peer_tls_tend(struct kv_peer_conn *conn);
/* Frees the state, at once or after its job. Takes NULL. */
void kv_peer_tls_release(struct kv_peer_tls *state);
/* Tells whether a crypto thread has the handshake. Takes NULL. */
bool kv_peer_tls_is_busy(const struct kv_peer_tls *state);
/* Tells whether a whole ClientHello has arrived, or may have. Takes NULL. */
bool kv_peer_tls_has_begun(const struct kv_peer_tls *state);
bool kv_peer_tls_has_answered(const struct kv_peer_tls *state);
/* Returns the other side's verified certificate, borrowed; NULL if there is none. */
const struct kv_tls_peer *kv_peer_conn_certificate(const struct kv_peer_conn *conn);

/* transport_trust.c. Refusals are KV_PERMISSION. */
/* Copies the host that a certificate must name for this address. KV_INVALID. */
int kv_peer_host_of(const char *address, char ret_host[256]) KV_MUST_CHECK;
/* Checks that the certificate (may be NULL) can be that of this node; node_id 0: of any node. */
int kv_peer_trust_node(const struct kv_tls_peer *certificate,
                       uint64_t node_id,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks the hello of an accepted connection against its certificate, or its lack of one. */
int kv_peer_trust_hello(const struct kv_peer_conn *conn,
                        const Kv__PeerHello *hello,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* A kv_tls_judge_fn: checks this node's certificate as its peers would. arg is the transport. */
int kv_peer_trust_own(void *arg, const struct kv_tls_peer *own, struct kv_error *ret_error);

/* transport_accept.c */
/* Of the acceptor: arg is the transport. */
void kv_transport_on_connection(void *arg);
/* Once a turn, after the sockets were read. */
void kv_transport_accept_due(struct kv_transport *transport);

/* transport_dial.c */
void kv_peer_link_dial(struct kv_peer_link *link);
void kv_peer_conn_connect(struct kv_peer_conn *conn);
/* The connection for bulk messages, dialed if there is none; NULL: not now. */
struct kv_peer_conn *kv_peer_link_bulk(struct kv_peer_link *link);
/* Of a dialed connection: notes and logs why, before it is closed. */
void kv_peer_conn_failed(struct kv_peer_conn *conn, const char *reason);
/* The same, but nothing is wrong: the peer is not ready. */
void kv_peer_conn_put_off(struct kv_peer_conn *conn);
/* Closes a dialed connection whose other side speaks no TLS; dials again without, if allowed. */
void kv_peer_conn_lacks_tls(struct kv_peer_conn *conn);
void kv_peer_link_on_looked_up(uv_async_t *async);
void kv_peer_attempts_reset(struct kv_peer_attempts *attempts);

/* transport_lookup.c */
struct addrinfo;
/* Names are resolved on a thread of their own, since some block for ten seconds and nobody may wait
 * for them. done is woken when it has ended; KV_NO_MEMORY. */
int kv_peer_lookup_start(const char *host,
                         const char *port,
                         uv_async_t *done,
                         struct kv_peer_lookup **ret_lookup) KV_MUST_CHECK;
/* False: still under way. True: it is freed; *ret_found is owned (freeaddrinfo) and NULL when it
 * failed, *ret_error says why, as from getaddrinfo. */
bool kv_peer_lookup_end(struct kv_peer_lookup *lookup,
                        struct addrinfo **ret_found,
                        int *ret_error) KV_MUST_CHECK;
/* Lets it end by itself; done is not woken any more. Takes NULL. */
void kv_peer_lookup_abandon(struct kv_peer_lookup *lookup);

#endif
