#define _GNU_SOURCE
#include "client/kvbench/conn.h"
#include "client/kvbench/support.h"
#include "common/net/dial.h"
#include "tls/tls.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    BUF_BYTES_MAX = 256 * 1024 * 1024,
    /* Reads grow from the one to the other: large buffers of many connections miss the caches. */
    READ_BYTES_MIN = 1024,
    READ_BYTES = 256 * 1024,
    HOST_BYTES = 256,
    CONNECT_MS = 120000, /* a server with a full backlog drops attempts for long */
};

/* Returns the port. */
static const char *split(const char *endpoint, char ret_host[HOST_BYTES])
{
    const char *colon = strrchr(endpoint, ':');
    bool bracketed = endpoint[0] == '[';

    if (!colon || colon - endpoint >= HOST_BYTES) {
        bench_fail("\"%s\" is no endpoint: want host:port", endpoint);
    }
    snprintf(ret_host,
             HOST_BYTES,
             "%.*s",
             (int)(colon - endpoint) - 2 * bracketed,
             endpoint + bracketed);
    return colon + 1;
}

/* The first of the host's addresses that answers: localhost has two. */
static int connect_to(const char *endpoint)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char host[HOST_BYTES];
    const char *port = split(endpoint, host);
    int yes = 1;
    int fd;

    if (getaddrinfo(host, port, &hints, &found) != 0) {
        bench_fail("cannot resolve %s", endpoint);
    }
    fd = kv_dial(found, CONNECT_MS, NULL);
    if (fd < 0) {
        bench_fail("cannot connect to %s: %s", endpoint, strerror(errno));
    }
    freeaddrinfo(found);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    return fd;
}

static void want(struct bench_conn *conn, bool writable, int how)
{
    struct epoll_event event = {.events = EPOLLIN | (writable ? EPOLLOUT : 0u), .data.ptr = conn};

    conn->writable_wanted = writable;
    if (epoll_ctl(conn->epoll, how, conn->fd, &event) < 0) {
        bench_fail("epoll: %s", strerror(errno));
    }
}

/* Returns the buffer with the bytes for the socket. */
static struct kv_buf *seal(struct bench_conn *conn)
{
    if (!conn->tls) {
        return &conn->out;
    }
    if (conn->out.size > 0 &&
        kv_tls_seal(conn->tls, kv_slice_of(conn->out.data, conn->out.size), &conn->records) != 0) {
        bench_fail("connection %u: out of memory", conn->number);
    }
    kv_buf_clear(&conn->out);
    return &conn->records;
}

void conn_flush(struct bench_conn *conn)
{
    struct kv_buf *out = seal(conn);

    while (conn->sent < out->size) {
        ssize_t n = send(
            conn->fd, out->data + conn->sent, out->size - conn->sent, MSG_DONTWAIT | MSG_NOSIGNAL);

        if (n < 0 && errno == EAGAIN) {
            if (!conn->writable_wanted) {
                want(conn, true, EPOLL_CTL_MOD);
            }
            return;
        }
        if (n < 0) {
            bench_fail("connection %u: %s", conn->number, strerror(errno));
        }
        conn->sent += (size_t)n;
    }
    kv_buf_clear(out);
    conn->sent = 0;
    if (conn->writable_wanted) {
        want(conn, false, EPOLL_CTL_MOD);
    }
}

/* Returns the number of bytes; 0: there are none yet. */
static size_t receive(struct bench_conn *conn, uint8_t *p, size_t size, int flags)
{
    const ssize_t n = recv(conn->fd, p, size, flags);

    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return 0;
    }
    if (n <= 0) {
        bench_fail(
            "connection %u: %s", conn->number, n == 0 ? "closed by the server" : strerror(errno));
    }
    return (size_t)n;
}

/* The bytes are valid until the next call. */
static struct kv_slice receive_records(struct bench_conn *conn, int flags)
{
    static uint8_t records[READ_BYTES];

    return kv_slice_of(records, receive(conn, records, sizeof records, flags));
}

static bool open_records(struct bench_conn *conn, struct kv_slice records)
{
    const size_t before = conn->in.size;
    struct kv_error error;
    const int status = kv_tls_open(conn->tls, &records, &conn->in, &error);

    /* The last words before a close say more than the close does. */
    if (status != 0 && (status != KV_CLOSED || conn->in.size == before)) {
        bench_fail("connection %u: %s", conn->number, error.message);
    }
    return conn->in.size > before;
}

static bool read_some(struct bench_conn *conn, int flags)
{
    uint8_t *p;
    size_t n;

    if (conn->tls) {
        return open_records(conn, receive_records(conn, flags));
    }
    p = kv_buf_reserve(&conn->in, conn->read_bytes);
    if (!p) {
        bench_fail("out of memory");
    }
    n = receive(conn, p, conn->read_bytes, flags);
    conn->in.size += n;
    if (n == conn->read_bytes && n < READ_BYTES) {
        conn->read_bytes *= 2;
    }
    return n > 0;
}

void conn_serve(struct bench_conn *conn, uint32_t events, completed_fn completed)
{
    if ((events & (EPOLLIN | EPOLLERR | EPOLLHUP)) && read_some(conn, MSG_DONTWAIT) &&
        conn->target->parse(conn, completed) != 0) {
        bench_fail("connection %u: %s", conn->number, conn->error);
    }
    conn_flush(conn);
}

static void nothing_completed(struct bench_conn *conn, unsigned slot, bool ok, const char *text)
{
    (void)slot;
    (void)ok;
    (void)text;
    bench_fail("connection %u: an answer before any question", conn->number);
}

static void send_all(struct bench_conn *conn, const char *endpoint)
{
    struct kv_buf *out = seal(conn);

    while (conn->sent < out->size) {
        ssize_t n = send(conn->fd, out->data + conn->sent, out->size - conn->sent, MSG_NOSIGNAL);

        if (n < 0) {
            bench_fail("%s: %s", endpoint, strerror(errno));
        }
        conn->sent += (size_t)n;
    }
    kv_buf_clear(out);
    conn->sent = 0;
}

static void
shake_hands(struct bench_conn *conn, struct kv_tls_context *context, const char *endpoint)
{
    struct kv_slice records = {0};
    char host[HOST_BYTES];
    struct kv_error error;
    int status;

    (void)split(endpoint, host);
    if (kv_tls_connect(context, host, NULL, &conn->tls) != 0) {
        bench_fail("out of memory");
    }
    while ((status = kv_tls_handshake(conn->tls, &records, &conn->records, &error)) ==
           KV_TLS_MORE) {
        send_all(conn, endpoint);
        records = receive_records(conn, 0);
    }
    if (status != 0) {
        bench_fail("%s: %s", endpoint, error.message);
    }
    (void)open_records(conn, records);
}

static void
begin(struct bench_conn *conn, const struct options *options, unsigned depth, const char *endpoint)
{
    conn->target = options->target;
    conn->serializable = options->serializable;
    conn->in_session = options->session;
    conn->depth = depth;
    conn->read_bytes = READ_BYTES_MIN;
    conn->user = options->user;
    conn->password = options->password;
    conn->http_request = options->http_request;
    conn->fd = connect_to(endpoint);
    kv_buf_init(&conn->in, BUF_BYTES_MAX);
    kv_buf_init(&conn->out, BUF_BYTES_MAX);
    kv_buf_init(&conn->records, kv_tls_sealed_size(BUF_BYTES_MAX));
    if (options->tls) {
        shake_hands(conn, options->tls, endpoint);
    }
    conn->started_ns = bench_alloc(depth, sizeof *conn->started_ns);
    if (conn->target->open(conn) != 0) {
        bench_fail("out of memory");
    }
    send_all(conn, endpoint);
    while (!conn->ready) {
        (void)read_some(conn, 0);
        if (conn->target->parse(conn, nothing_completed) != 0) {
            bench_fail("%s: %s", endpoint, conn->error);
        }
        send_all(conn, endpoint);
    }
}

void conn_close(struct bench_conn *conn)
{
    conn->target->close(conn);
    if (conn->tls) {
        kv_tls_close(conn->tls, &conn->records);
        (void)send(conn->fd,
                   conn->records.data + conn->sent,
                   conn->records.size - conn->sent,
                   MSG_DONTWAIT | MSG_NOSIGNAL);
        kv_tls_free(conn->tls);
    }
    close(conn->fd);
    kv_buf_deinit(&conn->records);
    kv_buf_deinit(&conn->in);
    kv_buf_deinit(&conn->out);
    free(conn->started_ns);
    free(conn->served);
    memset(conn, 0, sizeof *conn);
}

void conn_open(struct bench_conn *conn,
               const struct options *options,
               unsigned number,
               unsigned depth,
               int epoll)
{
    const char *endpoint = options->endpoints[number % options->n_endpoints];
    char leader[280];

    conn->number = number;
    begin(conn, options, depth, endpoint);
    if (!options->spread && conn->leader[0] && strcmp(conn->leader, endpoint) != 0) {
        memcpy(leader, conn->leader, sizeof leader);
        conn_close(conn);
        conn->number = number;
        begin(conn, options, depth, leader);
    }
    conn->epoll = epoll;
    want(conn, false, EPOLL_CTL_ADD);
}

int conn_epoll(void)
{
    int epoll = epoll_create1(EPOLL_CLOEXEC);

    if (epoll < 0) {
        bench_fail("epoll: %s", strerror(errno));
    }
    return epoll;
}

int conn_wait(int epoll, struct epoll_event *events, int max_events, double wait_ns)
{
    struct timespec wait = {0};

    if (wait_ns > 0) {
        wait.tv_sec = (time_t)(wait_ns / 1e9);
        wait.tv_nsec = (long)(wait_ns - (double)wait.tv_sec * 1e9);
    }
    return epoll_pwait2(epoll, events, max_events, &wait, NULL);
}
