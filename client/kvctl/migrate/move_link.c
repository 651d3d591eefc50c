#define _GNU_SOURCE /* SOCK_NONBLOCK */
#include "client/kvctl/migrate/move_link.h"
#include "common/format.h"
#include "common/net/dial.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READ_BYTES = 64 * 1024 };

int kvctl_link_fail(
    const struct kvctl_link *link, struct kv_error *ret_error, int status, const char *format, ...)
{
    char text[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    return kv_error_set(ret_error, status, "%s: %s", link->origin->address, text);
}

/* Returns the events that have happened, or a negative status. */
static int await(struct kvctl_link *link, short events, int64_t wait_ms, struct kv_error *ret_error)
{
    const int64_t end_ms = kvctl_now_ms() + (link->ignores_signals ? KVCTL_AWAY_MS : wait_ms);
    struct pollfd ready = {.fd = link->fd, .events = events};

    while (link->ignores_signals || !kvctl_interrupted()) {
        if (poll(&ready, 1, KVCTL_LOOK_MS) == 1) {
            return ready.revents;
        }
        if (kvctl_now_ms() >= end_ms) {
            return kvctl_link_fail(link, ret_error, KV_CLOSED, "the server does not answer");
        }
    }
    return kvctl_link_fail(link, ret_error, KV_CLOSED, "interrupted");
}

/* An end before the first plain byte is usually a matter of TLS. */
static int lose(struct kvctl_link *link, const char *why, struct kv_error *ret_error)
{
    const char *advice = link->tls ? "; does it have TLS, and does it need --source-cert?"
                                   : "; does it need --source-tls?";

    return kvctl_link_fail(link, ret_error, KV_CLOSED, "%s%s", why, link->has_spoken ? "" : advice);
}

/* Reads what the socket has. */
static int
read_some(struct kvctl_link *link, uint8_t *bytes, size_t *ret_size, struct kv_error *ret_error)
{
    const ssize_t n = recv(link->fd, bytes, READ_BYTES, 0);

    *ret_size = n > 0 ? (size_t)n : 0;
    if (n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR))) {
        return 0;
    }
    return lose(link, n == 0 ? "the server has closed the connection" : strerror(errno), ret_error);
}

static int take_in(struct kvctl_link *link, struct kv_slice bytes, struct kv_error *ret_error)
{
    struct kv_error why = {0};
    int status;

    if (link->at > 0) {
        kv_buf_consume(&link->in, link->at);
        link->at = 0;
    }
    status = link->tls ? kv_tls_open(link->tls, &bytes, &link->in, &why)
                       : kv_buf_append(&link->in, bytes.data, bytes.size);
    link->has_spoken |= link->in.size > 0;
    if (status == KV_TOO_LARGE || status == KV_NO_MEMORY) {
        return kvctl_link_fail(link, ret_error, status, "a reply is too large to be held");
    }
    return status ? kvctl_link_fail(link, ret_error, status, "%s", why.message) : 0;
}

static int receive_now(struct kvctl_link *link, struct kv_error *ret_error)
{
    uint8_t bytes[READ_BYTES];
    size_t size;
    const int status = read_some(link, bytes, &size, ret_error);

    return status || size == 0 ? status : take_in(link, kv_slice_of(bytes, size), ret_error);
}

int kvctl_link_receive(struct kvctl_link *link, struct kv_error *ret_error)
{
    const int events = await(link, POLLIN, KV_MOVE_SILENCE_MS, ret_error);

    return events < 0 ? events : receive_now(link, ret_error);
}

bool kvctl_link_is_ready(const struct kvctl_link *link, int wait_ms)
{
    struct pollfd ready = {.fd = link->fd, .events = POLLIN};

    return link->at < link->in.size || poll(&ready, 1, wait_ms) == 1;
}

/* A server may read no more until its replies are taken, so `also` is POLLIN after the handshake.
 */
static int
write_all(struct kvctl_link *link, struct kv_slice bytes, short also, struct kv_error *ret_error)
{
    int status = 0;

    while (bytes.size > 0 && status == 0) {
        const ssize_t n = send(link->fd, bytes.data, bytes.size, MSG_NOSIGNAL);

        if (n >= 0) {
            bytes = kv_slice_of(bytes.data + n, bytes.size - (size_t)n);
        } else if (errno != EAGAIN && errno != EINTR) {
            status = lose(link, strerror(errno), ret_error);
        } else {
            const int events = await(link, (short)(POLLOUT | also), KV_MOVE_SILENCE_MS, ret_error);

            status = events < 0 ? events : events & also ? receive_now(link, ret_error) : 0;
        }
    }
    return status;
}

static int seal_and_write(struct kvctl_link *link,
                          struct kv_slice bytes,
                          short also,
                          struct kv_error *ret_error)
{
    if (link->tls && bytes.size > 0) {
        const int status = kv_tls_seal(link->tls, bytes, &link->records);

        if (status != 0) {
            return kvctl_link_fail(link, ret_error, status, "%s", kv_status_text(status));
        }
        bytes = kv_slice_of(link->records.data, link->records.size);
        kv_buf_clear(&link->records);
    }
    return write_all(link, bytes, also, ret_error);
}

int kvctl_link_send(struct kvctl_link *link, struct kv_slice bytes, struct kv_error *ret_error)
{
    return seal_and_write(link, bytes, POLLIN, ret_error);
}

void kvctl_link_post(struct kvctl_link *link, struct kv_slice bytes)
{
    struct kv_error error;

    if (seal_and_write(link, bytes, 0, &error) != 0) {
        (void)shutdown(link->fd, SHUT_RDWR);
    }
}

/* ---------------------------------------------------------------- opening */

static int
connect_to(struct kvctl_link *link, const struct addrinfo *to, struct kv_error *ret_error)
{
    const int on = 1;

    link->fd = kv_dial(to, KVCTL_AWAY_MS, link->ignores_signals ? NULL : kvctl_interrupted);
    if (link->fd < 0) {
        return kvctl_link_fail(link, ret_error, KV_CLOSED, "cannot connect: %s", strerror(errno));
    }
    (void)fcntl(link->fd, F_SETFL, O_NONBLOCK);
    (void)setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(link->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    return 0;
}

static int shake_hands(struct kvctl_link *link, const char *name, struct kv_error *ret_error)
{
    uint8_t bytes[READ_BYTES];
    struct kv_slice records = kv_slice_of(NULL, 0);
    struct kv_error why;
    int status = kv_tls_connect(link->origin->tls, name, NULL, &link->tls);

    if (status != 0) {
        return kvctl_link_fail(link, ret_error, status, "cannot begin TLS with this name");
    }
    while (status == 0) {
        const int step = kv_tls_handshake(link->tls, &records, &link->records, &why);

        status = write_all(link, kv_slice_of(link->records.data, link->records.size), 0, ret_error);
        kv_buf_clear(&link->records);
        if (step < 0) {
            return kvctl_link_fail(link, ret_error, step, "%s", why.message);
        }
        if (step == 0) {
            return status || records.size == 0 ? status : take_in(link, records, ret_error);
        }
        if (status == 0 && await(link, POLLIN, KVCTL_AWAY_MS, ret_error) < 0) {
            return kvctl_link_fail(
                link, ret_error, KV_CLOSED, "no answer to TLS: does it have TLS?");
        }
        records.data = bytes;
        status = status ? status : read_some(link, bytes, &records.size, ret_error);
    }
    return status;
}

int kvctl_link_open(struct kvctl_link *link,
                    const struct kvctl_origin *origin,
                    struct kv_error *ret_error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    const char *colon = strrchr(origin->address, ':');
    const int bracket = origin->address[0] == '[';
    char host[KV_ADDRESS_BYTES];
    struct addrinfo *found;
    int status;

    *link =
        (struct kvctl_link){.origin = origin, .fd = -1, .ignores_signals = link->ignores_signals};
    kv_buf_init(&link->in, KV_MOVE_REPLY_BYTES_MAX);
    kv_buf_init(&link->records, KV_MOVE_REPLY_BYTES_MAX);
    kv_format(host,
              sizeof host,
              "%.*s",
              (int)(colon - origin->address) - 2 * bracket,
              origin->address + bracket);
    status = getaddrinfo(host, colon + 1, &hints, &found);
    if (status != 0) {
        return kvctl_link_fail(link, ret_error, KV_CLOSED, "%s", gai_strerror(status));
    }
    status = connect_to(link, found, ret_error);
    freeaddrinfo(found);
    return status || !origin->tls
               ? status
               : shake_hands(link, origin->server_name ? origin->server_name : host, ret_error);
}

void kvctl_link_close(struct kvctl_link *link)
{
    if (!link->origin) {
        return;
    }
    if (link->fd >= 0) {
        close(link->fd);
    }
    kv_tls_free(link->tls);
    kv_buf_deinit(&link->in);
    kv_buf_deinit(&link->records);
    *link = (struct kvctl_link){0};
}
