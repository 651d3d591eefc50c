/* Accepts connections, up to max-connections. Runs on a network thread. */
#include "server/net/net_internal.h"

#include <stdlib.h>
#include <unistd.h>

enum {
    KEEPALIVE_S = 60,
    /* Records that a full socket has left: of one write, or of a handshake. */
    WAITING_BYTES_MAX = 2 * KV_NET_SEAL_BYTES + KV_TLS_HANDSHAKE_BYTES_MAX,
};

static struct kv_conn *new_conn(struct kv_net_port *port)
{
    struct kv_net_thread *thread = port->thread;
    struct kv_conn *conn = calloc(1, kv_detect_conn_bytes(port));

    if (conn) {
        conn->room = kv_net_room_new();
    }
    if (!conn || !conn->room || uv_tcp_init(thread->loop, &conn->tcp) != 0) {
        kv_net_room_release(conn ? conn->room : NULL);
        free(conn);
        return NULL;
    }
    conn->thread = thread;
    conn->port = port;
    conn->api = port->api;
    conn->protocol = port->api->protocol;
    conn->is_choosing = kv_detect_is_needed(port);
    conn->tcp.data = conn;
    conn->certificate_user = "";
    conn->opened_ms = conn->read_ms = uv_now(thread->loop);
    conn->read_bytes = KV_NET_READ_BYTES_MIN;
    conn->share.turn = thread->turn - 1;
    kv_buf_init(&conn->in, conn->protocol->message_bytes_max + KV_NET_READ_BYTES);
    conn->took_ms = conn->opened_ms;
    kv_output_init(&conn->out, KV_CONNECTION_OUT_BYTES_MAX + 2 * KV_REPLY_FRAME_BYTES_MAX);
    kv_buf_init(&conn->waiting, WAITING_BYTES_MAX);
    kv_dlist_prepend(&thread->conns, &conn->link);
    kv_client_init(conn);
    if (conn->protocol->open) {
        conn->protocol->open(conn);
    }
    return conn;
}

void kv_conn_refuse_one_too_many(struct kv_conn *conn)
{
    struct kv_error error;

    error.status =
        kv_error_set(&error,
                     KV_BUSY,
                     "too many connections to this server (max-connections is %u): use another",
                     conn->thread->server->options.max_connections);
    kv_conn_refuse(conn, &error);
}

static unsigned most_open(const struct kv_server_options *options)
{
    return options->max_connections +
           (options->max_over_limit ? options->max_over_limit : KV_NET_OVER_LIMIT_MAX);
}

bool kv_conn_accept(struct kv_net_port *port)
{
    struct kv_net_thread *thread = port->thread;
    struct kv_conn *conn;
    uint64_t open;
    int fd;

    if (port->api->protocol->is_brief &&
        thread->server->connections >= thread->server->options.max_connections) {
        kv_acceptor_pause(&port->acceptor);
        return false;
    }
    fd = kv_gate_has_room(port) ? kv_acceptor_take(&port->acceptor) : -1;
    if (fd < 0) {
        return false;
    }
    conn = new_conn(port);
    if (!conn) {
        /* Another server may have memory for it. */
        close(fd);
        return false;
    }
    open = atomic_fetch_add(&thread->server->connections, 1) + 1;
    kv_stats_add(&thread->stats.connections, 1);
    kv_stats_add(&thread->stats.accepted, 1);
    if (uv_tcp_open(&conn->tcp, fd) != 0) {
        close(fd);
        kv_conn_close(conn);
        return true;
    }
    kv_socket_open(conn, fd);
    uv_tcp_nodelay(&conn->tcp, 1);
    uv_tcp_keepalive(&conn->tcp, 1, KEEPALIVE_S);
    if (open > thread->server->options.max_connections && kv_login_drop_stranger(thread)) {
        open = thread->server->options.max_connections;
    }
    if (open > most_open(&thread->server->options)) {
        kv_stats_add(&thread->stats.refused, 1);
        kv_conn_close(conn);
        return true;
    }
    kv_gate_enter(conn, open > thread->server->options.max_connections);
    kv_conn_resume(conn);
    return true;
}
