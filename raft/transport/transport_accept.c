/* Who may connect: strangers take turns in what the members leave. */
#include "raft/transport/transport_internal.h"

#include <unistd.h>

/* Returns the connection without a valid hello that is closed next. There are two kinds: with a
 * ClientHello and without. The oldest of the more frequent kind goes, so a flood of one kind
 * displaces no member while it is of the other. */
static struct kv_peer_conn *oldest_stranger(const struct kv_transport *transport)
{
    struct kv_peer_conn *oldest[2] = {NULL, NULL};
    size_t n[2] = {0, 0};

    /* The newest come first. */
    for (struct kv_peer_conn *conn = transport->conns; conn; conn = conn->next) {
        if (conn->accepted && !conn->closing && conn->state == KV_PEER_CONN_HELLO) {
            const bool has_begun = kv_peer_tls_has_begun(conn->tls);

            n[has_begun]++;
            /* One that waits for a crypto thread is not late itself. */
            oldest[has_begun] = kv_peer_tls_is_busy(conn->tls) ? oldest[has_begun] : conn;
        }
    }
    return oldest[n[true] > n[false]];
}

/* False: not before the next turn. */
static bool make_room(struct kv_transport *transport)
{
    const unsigned most = transport->options.accepted_max;
    struct kv_peer_conn *oldest;

    if (transport->n_accepted < (most ? most : KV_PEER_ACCEPTED_MAX)) {
        return true;
    }
    oldest = oldest_stranger(transport);
    /* It may be a member whose hello is there but not yet read: the sockets are read in the turn
     * after the one in which it was accepted. */
    if (!oldest || transport->turn - oldest->turn < 2) {
        return false;
    }
    kv_transport_refuse(
        transport, oldest->remote, "too many connections, and it was the first without a hello");
    kv_peer_conn_close(oldest, false);
    return true;
}

/* False: no other one can be accepted now. */
static bool accept_one(struct kv_transport *transport)
{
    int fd = transport->waiting_fd;
    struct kv_peer_conn *conn;

    transport->waiting_fd = -1;
    fd = fd >= 0 ? fd : kv_acceptor_take(&transport->acceptor);
    if (fd < 0) {
        return false;
    }
    if (!make_room(transport)) {
        transport->waiting_fd = fd;
        kv_acceptor_pause(&transport->acceptor);
        kv_transport_wake(transport, 1);
        return false;
    }
    conn = kv_peer_conn_new(transport, true);
    if (!conn || uv_tcp_open(&conn->tcp, fd) != 0) {
        close(fd);
        if (conn) {
            kv_peer_conn_close(conn, false);
        }
        return false;
    }
    if (kv_peer_conn_start_reading(conn) != 0) {
        kv_peer_conn_close(conn, false);
    }
    return true;
}

void kv_transport_on_connection(void *arg)
{
    struct kv_transport *transport = arg;

    /* The loop runs during a long start. Peers wait in the kernel's queue. */
    if (!transport->started) {
        kv_acceptor_pause(&transport->acceptor);
        return;
    }
    for (int i = 0; i < KV_ACCEPTS_PER_TURN && accept_one(transport); i++) {
    }
}

void kv_transport_accept_due(struct kv_transport *transport)
{
    if (transport->waiting_fd >= 0) {
        kv_acceptor_resume(&transport->acceptor);
        kv_transport_on_connection(transport);
    }
}
