/* A receive buffer starts small and only grows. TCP cannot take an advertised window back, so a
 * buffer that shrinks drops packets, and its sender stalls. */
#define _GNU_SOURCE /* SO_BUF_LOCK, SO_MEMINFO */
#include "server/net/usage/sockets.h"

#include "common/budget.h"
#include "common/math/min_max.h"
#include "server/net/net_internal.h"

#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>

/* A share divides memory-limit. The three kinds of receive buffers fill that of all sockets. */
enum {
    SOCKETS_SHARE = 8,
    FIRST_SHARE = 16,               /* the first buffers of max-connections */
    LARGE_SHARE = 32,               /* a few large buffers, each counted at its maximum */
    POOL_SHARE = 32,                /* the growth of all others */
    FIRST_BYTES_MIN = 8 * KV_KIB,   /* a few packets */
    FIRST_BYTES_MAX = 128 * KV_KIB, /* Linux's default */
    GROWN_BYTES_MAX = 8 * KV_MIB,
    POOL_PARTS_MIN = 128,      /* the first connections leave room for later ones, ... */
    POOL_REST_PARTS = 16,      /* ... and so do the last */
    SOCKET_BYTES = 4 * KV_KIB, /* the kernel's structs for a socket, its file and its epoll item */
    MEASURE_MS = 250,
    MEASURE_WRITTEN_SHARE = 8 * SOCKETS_SHARE,
};

static uint64_t share_of(unsigned divisor)
{
    return kv_budget_bound(UINT64_MAX / divisor, divisor);
}

static int fd_of(const struct kv_conn *conn)
{
    uv_os_fd_t fd = -1;

    (void)uv_fileno((const uv_handle_t *)&conn->tcp, &fd);
    return fd;
}

static bool set_option(int fd, int level, int name, uint64_t number)
{
    const int value = (int)number;

    return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

/* ---------------------------------------------------------------- receive buffers */

/* The kernel doubles the number, and stops tuning the buffer. */
static void fix_buffer(int fd, uint64_t bytes)
{
    (void)set_option(fd, SOL_SOCKET, SO_RCVBUF, bytes / 2);
}

static void widen_buffer(int fd, uint64_t bytes)
{
    fix_buffer(fd, bytes);
    (void)set_option(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, bytes);
}

/* False: Linux is older than 5.14. */
static bool tune_buffer(int fd)
{
    return set_option(fd, SOL_SOCKET, SO_BUF_LOCK, 0);
}

/* Returns the size up to which the kernel tunes a buffer. */
static uint64_t tuned_bytes_max(void)
{
    FILE *file = fopen("/proc/sys/net/ipv4/tcp_rmem", "re");
    unsigned bytes = 0;

    if (file) {
        (void)!fscanf(file, "%*u %*u %u", &bytes);
        fclose(file);
    }
    return bytes > 0 ? bytes : GROWN_BYTES_MAX;
}

/* The handshake advertises a window before the accept, so the listener needs the first size too.
 * With a fixed size there, the handshake would rule out any larger window. */
void kv_sockets_listen(struct kv_server *server, int fd)
{
    struct kv_server_sockets *sockets = &server->sockets;
    const uint64_t bytes = share_of(FIRST_SHARE) / kv_max_u64(server->options.max_connections, 1);

    if (kv_budget_limit() == 0 || !tune_buffer(fd)) {
        return;
    }
    sockets->first_bytes =
        (uint32_t)kv_min_u64(kv_max_u64(bytes, FIRST_BYTES_MIN), FIRST_BYTES_MAX);
    sockets->n_large = (int64_t)(share_of(LARGE_SHARE) / tuned_bytes_max());
    /* Tuning is better, because net.core.rmem_max bounds a fixed size. */
    if (sockets->n_large == 0) {
        sockets->n_large = 2;
        sockets->large_bytes = (uint32_t)(share_of(LARGE_SHARE) / 2);
    }
    fix_buffer(fd, sockets->first_bytes);
    (void)tune_buffer(fd);
}

/* Returns the size that the pool can give to the connection's buffer. */
static uint32_t fair_bytes(const struct kv_conn *conn)
{
    const struct kv_server *server = conn->thread->server;
    const uint64_t pool = share_of(POOL_SHARE);
    const uint64_t left = pool - kv_min_u64((uint64_t)server->sockets.granted_bytes, pool);
    const uint64_t part = pool / kv_max_u64(server->connections, POOL_PARTS_MIN);

    return server->sockets.first_bytes +
           (uint32_t)kv_min_u64(kv_min_u64(part, left / POOL_REST_PARTS), GROWN_BYTES_MAX);
}

static void grow_buffer(struct kv_conn *conn)
{
    struct kv_server_sockets *sockets = &conn->thread->server->sockets;
    struct kv_conn_socket *socket = &conn->socket;
    const uint32_t bytes = fair_bytes(conn);

    if (bytes >= socket->buffer_bytes / 2 * 3) {
        widen_buffer(fd_of(conn), bytes);
        sockets->granted_bytes += bytes - socket->buffer_bytes;
        socket->granted_bytes += bytes - socket->buffer_bytes;
        socket->buffer_bytes = bytes;
    } else if (sockets->n_large > 0) {
        if (sockets->large_bytes > 0) {
            widen_buffer(fd_of(conn), sockets->large_bytes);
        } else {
            (void)tune_buffer(fd_of(conn));
        }
        sockets->n_large--;
        socket->is_large = true;
        socket->buffer_bytes = 0;
    }
}

void kv_socket_received(struct kv_conn *conn, size_t bytes)
{
    struct kv_conn_socket *socket = &conn->socket;

    socket->received_bytes += (uint32_t)bytes;
    if (socket->received_bytes >= socket->buffer_bytes && socket->buffer_bytes > 0) {
        socket->received_bytes = 0;
        grow_buffer(conn);
    }
}

/* ---------------------------------------------------------------- life */

static void charge(struct kv_conn_socket *socket, uint32_t bytes)
{
    kv_budget_charge(KV_BUDGET_SOCKETS, (int64_t)bytes - socket->held_bytes);
    socket->held_bytes = bytes;
}

void kv_socket_open(struct kv_conn *conn, int fd)
{
    const uint64_t unsent_bytes =
        kv_budget_bound(KV_SOCKET_UNSENT_BYTES_MAX, KV_SOCKET_UNSENT_SHARE);

    /* What a client does not read then stays in the node's own buffers. Bytes in flight do not
     * count against this bound. */
    if (unsent_bytes < KV_SOCKET_UNSENT_BYTES_MAX) {
        (void)set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, unsent_bytes);
    }
    conn->socket.buffer_bytes = conn->thread->server->sockets.first_bytes;
    if (conn->socket.buffer_bytes > 0) {
        fix_buffer(fd, conn->socket.buffer_bytes);
    }
    charge(&conn->socket, SOCKET_BYTES);
}

void kv_socket_close(struct kv_conn *conn)
{
    struct kv_server_sockets *sockets = &conn->thread->server->sockets;

    sockets->granted_bytes -= conn->socket.granted_bytes;
    sockets->n_large += conn->socket.is_large;
    charge(&conn->socket, 0);
    conn->socket = (struct kv_conn_socket){0};
}

void kv_socket_drop_unsent(struct kv_conn *conn)
{
    const struct linger at_once = {.l_onoff = 1};

    (void)setsockopt(fd_of(conn), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

/* ---------------------------------------------------------------- measuring */

static void measure(struct kv_conn *conn)
{
    struct kv_conn_socket *socket = &conn->socket;
    uint32_t info[SK_MEMINFO_VARS] = {0};
    socklen_t size = sizeof info;

    /* A silent connection costs no system call. */
    if (conn->closing ||
        (conn->reading && socket->received_bytes == 0 && socket->sent_bytes == conn->sent_bytes &&
         socket->unsent_bytes == 0 && socket->held_bytes <= 2 * SOCKET_BYTES)) {
        return;
    }
    (void)getsockopt(fd_of(conn), SOL_SOCKET, SO_MEMINFO, info, &size);
    socket->received_bytes = 0;
    socket->sent_bytes = conn->sent_bytes;
    socket->unsent_bytes = info[SK_MEMINFO_WMEM_QUEUED];
    /* The kernel's forward allocation is signed, and is negative for moments. */
    charge(socket,
           SOCKET_BYTES + info[SK_MEMINFO_RMEM_ALLOC] + info[SK_MEMINFO_WMEM_QUEUED] +
               (info[SK_MEMINFO_FWD_ALLOC] <= INT32_MAX ? info[SK_MEMINFO_FWD_ALLOC] : 0));
}

uint64_t kv_sockets_turn(struct kv_net_thread *thread)
{
    struct kv_thread_sockets *sockets = &thread->sockets;
    uint64_t bytes;

    sockets->written_bytes += thread->written_bytes * thread->server->n_threads;
    if (uv_now(thread->loop) - sockets->measured_ms < MEASURE_MS &&
        sockets->written_bytes < share_of(MEASURE_WRITTEN_SHARE)) {
        return 0;
    }
    *sockets = (struct kv_thread_sockets){.measured_ms = uv_now(thread->loop)};
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        measure(conn);
    }
    bytes = kv_budget_charged(KV_BUDGET_SOCKETS);
    return bytes - kv_min_u64(bytes, share_of(SOCKETS_SHARE));
}
