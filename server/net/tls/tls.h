/* TLS and open-to on the client ports (docs/internals/tls.md). All on the connection's thread. */
#ifndef KV_NET_TLS_H
#define KV_NET_TLS_H

#include "common/list.h"
#include "raft/io/crypto_pool.h"
#include "tls/tls.h"

#include <stdatomic.h>
#include <uv.h>

struct kv_conn;
struct kv_net_port;
struct kv_net_thread;
struct kv_server;

/* Plain bytes that are sealed for one write. A full socket leaves at most these waiting. */
#define KV_NET_SEAL_BYTES (64 * KV_KIB)
/* What OpenSSL holds for a connection, with half a record; counted among the buffers. */
#define KV_NET_TLS_STATE_BYTES (32 * KV_KIB)
/* The time that a newcomer has for its next bytes, before another one may take its place. */
#define KV_NET_NEWCOMER_GRACE_MS 250u

enum kv_conn_stage {
    KV_CONN_UNDECIDED, /* its first bytes have not come */
    KV_CONN_HANDSHAKE, /* in progress, or failed */
    KV_CONN_DECIDED,   /* plain or TLS: the protocol gets its bytes */
};

/* The part of struct kv_conn that belongs to tls_*.c. */
struct kv_conn_tls {
    enum kv_conn_stage stage;
    bool is_newcomer;       /* counted among the handshakes in progress */
    bool is_one_too_many;   /* over max-connections: refused once it can read the reason */
    struct kv_dlist *queue; /* that it is in; NULL: none */
    struct kv_dlink link;   /* there */
    uint64_t queued_ms;
    struct kv_handshake *handshake; /* while one is in progress */
    struct kv_tls *session;         /* after the handshake, until the socket is closed */
    struct kv_tls_peer *peer;       /* held until the connection is freed; may be NULL */
    uint64_t generation;            /* of the newest context that has verified `peer` */
};

enum kv_handshake_result {
    KV_HANDSHAKE_FULL,
    KV_HANDSHAKE_RESUMED,
    KV_HANDSHAKE_FAILED,
    KV_HANDSHAKE_DROPPED, /* too slow, or gave way to a newer connection */
    KV_HANDSHAKE_RESULTS
};

/* The part of struct kv_net_thread that belongs to tls_*.c. */
struct kv_thread_tls {
    struct kv_crypto_inbox *inbox; /* NULL: TLS is off */
    struct kv_buf received;        /* records of one read */
    struct kv_buf sealed;          /* records of one write */
    /* Newcomers that the node waits for, the longest wait first. */
    struct kv_dlist without_hello, with_hello;
    struct kv_recheck *recheck;  /* in progress */
    uint64_t checked_generation; /* all connections were verified against it */
    /* Any thread may read these. */
    _Atomic uint64_t handshakes[KV_HANDSHAKE_RESULTS];
    _Atomic uint64_t ended; /* connections whose certificate expired or was revoked */
};

/* --- tls_gate.c: from accept until the protocol gets bytes --- */
int kv_net_tls_start(struct kv_net_thread *thread) KV_MUST_CHECK;
/* After the thread's last connection is closed. */
void kv_net_tls_stop(struct kv_net_thread *thread);
/* Tells whether another handshake has room, or can take a slow one's. If not, pauses the port. */
bool kv_gate_has_room(struct kv_net_port *port);
/* Notes the address of a connection that was just accepted. */
void kv_gate_enter(struct kv_conn *conn, bool is_one_too_many);
/* Takes what an undecided connection, or one in its handshake, has in `in`. */
void kv_gate_take(struct kv_conn *conn);
/* Says why a decided connection is not served: KV_PERMISSION. */
int kv_gate_check(const struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;
/* Says that the address is outside of open-to: KV_PERMISSION. */
int kv_gate_refuse_outside(const struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;
/* Ends a newcomer that has had its time. */
void kv_gate_check_time(struct kv_conn *conn, uint64_t now_ms);
/* Tells whether a connection that has sent no byte of a protocol stays beyond the time for a hello.
 * Pools of memcached and HTTP clients open such connections. A stranger's does not stay. */
bool kv_gate_keeps_silent(struct kv_conn *conn, uint64_t now_ms);
/* The connection is closing: gives up its place and its jobs. */
void kv_gate_leave(struct kv_conn *conn);

/* --- tls_records.c --- */
/* Returns where the next read of a TLS connection goes, at most max_bytes. */
uv_buf_t kv_records_room(struct kv_conn *conn, size_t max_bytes);
/* Decrypts into `in`, and lets the protocol take the messages. May close the connection. */
void kv_records_receive(struct kv_conn *conn, struct kv_slice records);
/* Seals and writes what the connection may write in a turn. */
void kv_records_write(struct kv_conn *conn);
/* Writes close_notify, once. */
void kv_records_finish(struct kv_conn *conn);
/* The same of a connection that is closing: only if the socket takes it at once. */
void kv_records_abandon(struct kv_conn *conn);

/* --- tls_recheck.c: certificates of open connections --- */
/* At the end of each turn: verifies them again after a reload. */
void kv_recheck_turn(struct kv_net_thread *thread);
/* Ends the connection if its certificate has expired. */
void kv_recheck_expiry(struct kv_conn *conn);
/* Ends the connection, because its certificate is refused for this reason. Takes NULL. */
void kv_recheck_refuse(struct kv_conn *conn, struct kv_error *error);
/* The connection is closing. */
void kv_recheck_forget(struct kv_conn *conn);

/* --- tls_metrics.c, on any thread --- */
/* Appends the metrics of the handshakes, also the http port's, and of the certificates. */
int kv_net_tls_metrics(struct kv_buf *page, const struct kv_server *clients) KV_MUST_CHECK;
/* Returns the wall clock. */
int64_t kv_net_wall_ms(void);

#endif
