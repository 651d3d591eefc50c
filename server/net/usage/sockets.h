/* Counts and bounds the kernel's buffers of the clients' sockets (docs/internals/memory.md). A
 * cgroup of version 2 counts them against its limit. All functions but the first run on the
 * connection's thread. */
#ifndef KV_NET_SOCKETS_H
#define KV_NET_SOCKETS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_conn;
struct kv_net_thread;
struct kv_server;

/* Each of these is zero at first. */
struct kv_conn_socket {
    uint32_t buffer_bytes;   /* the size of the receive buffer; 0: it needs no growth */
    uint32_t granted_bytes;  /* of these, from the server's pool */
    uint32_t received_bytes; /* since the last measurement or growth */
    uint32_t held_bytes;     /* as measured and charged */
    uint32_t unsent_bytes;   /* of these, in the send queue */
    bool is_large;           /* it has one of the few large receive buffers */
    uint64_t sent_bytes;     /* of the connection at the last measurement */
};

struct kv_thread_sockets {
    uint64_t measured_ms;
    size_t written_bytes; /* since then */
};

struct kv_server_sockets {
    uint32_t first_bytes;    /* the receive buffer of a new connection; 0: the kernel sizes all */
    uint32_t large_bytes;    /* of a large one; 0: the kernel tunes it */
    _Atomic int64_t n_large; /* that are left */
    _Atomic int64_t granted_bytes;
};

/* Prepares a listening socket, before the threads start. */
void kv_sockets_listen(struct kv_server *server, int fd);
void kv_socket_open(struct kv_conn *conn, int fd);
/* Takes a connection whose socket was never opened, too. */
void kv_socket_close(struct kv_conn *conn);
/* Notes a read. A busy connection gets a larger receive buffer if there is room. */
void kv_socket_received(struct kv_conn *conn, size_t bytes);
/* Makes the close discard the send queue, which the kernel would keep uncounted. */
void kv_socket_drop_unsent(struct kv_conn *conn);
/* Measures the thread's sockets at the end of a turn, if that is due. Returns by how many bytes the
 * measurement has found all sockets above their share. */
uint64_t kv_sockets_turn(struct kv_net_thread *thread);

#endif
