#include "server/net/listen.h"

#include "common/assert.h"
#include "common/log.h"
#include "common/text/spelling.h"
#include "raft/transport/transport.h"
#include "raft/transport/transport_listen.h"
#include "server/net/net_internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* A shared port would let a second server of the same user in, and half of the clients reach it: a
 * socket that does not share tells whether the port is free. bind() alone does not while nobody
 * listens yet, but then there is nobody to disturb. */
static int probe(const struct sockaddr_storage *address, socklen_t size)
{
    int fd = kv_listen_socket(address, size, false);
    int status;

    if (fd < 0) {
        return fd;
    }
    status = listen(fd, 1) < 0 ? -errno : 0;
    close(fd);
    return status;
}

static int resolve(const char *text,
                   const char *what,
                   const char *option,
                   struct sockaddr_storage *ret_address,
                   socklen_t *ret_size,
                   struct kv_error *ret_error)
{
    const char *why;
    char host[256];
    char port[8];

    if (kv_address_split(text, host, port) != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "\"%.100s\" is no address to listen on for %s: want --%s HOST:PORT",
                            text,
                            what,
                            option);
    }
    if (kv_listen_resolve(host, port, ret_address, ret_size, &why) != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "cannot listen for %s on %.100s: %s; --%s names an address of this "
                            "machine",
                            what,
                            text,
                            why,
                            option);
    }
    return 0;
}

static int bind_all(struct sockaddr_storage *address,
                    socklen_t size,
                    unsigned n,
                    int *ret_fds,
                    unsigned *ret_n_bound)
{
    int status = n > 1 && *kv_listen_port(address) != 0 ? probe(address, size) : 0;

    for (unsigned i = 0; i < n && status == 0; i++) {
        ret_fds[i] = kv_listen_socket(address, size, n > 1);
        status = ret_fds[i] < 0 ? ret_fds[i] : 0;
        *ret_n_bound += status == 0;
        /* Only listen() takes the address for good. */
        if (status == 0 && listen(ret_fds[i], SOMAXCONN) < 0) {
            status = -errno;
        }
        if (status == 0 && i == 0) {
            socklen_t bound = sizeof *address;

            /* The others take the port that the first was given. */
            status = getsockname(ret_fds[0], (struct sockaddr *)address, &bound) < 0 ? -errno : 0;
        }
    }
    return status;
}

int kv_listen_bind(const char *address,
                   const char *what,
                   const char *option,
                   unsigned n,
                   int *ret_fds,
                   int *ret_port,
                   struct kv_error *ret_error)
{
    struct sockaddr_storage storage;
    socklen_t size = 0;
    unsigned n_bound = 0;
    int status = resolve(address, what, option, &storage, &size, ret_error);

    if (status != 0) {
        return status;
    }
    status = bind_all(&storage, size, n, ret_fds, &n_bound);
    if (status == 0) {
        *ret_port = ntohs(*kv_listen_port(&storage));
        return 0;
    }
    for (unsigned i = 0; i < n_bound; i++) {
        close(ret_fds[i]);
    }
    if (status == -EADDRINUSE) {
        return kv_error_set(
            ret_error,
            KV_IN_USE,
            "cannot listen for %s on %.100s: another process has this port; end it, "
            "or choose another --%s",
            what,
            address,
            option);
    }
    return kv_error_set(ret_error,
                        KV_IO,
                        "cannot listen for %s on %.100s: %s; see --%s",
                        what,
                        address,
                        strerror(-status),
                        option);
}

/* ---------------------------------------------------------------- the Unix socket */

/* Removes the socket of a process that has ended. Returns a negative errno if the path stays. */
static int free_path(const struct sockaddr_un *address)
{
    struct stat info;
    int fd, status;

    if (lstat(address->sun_path, &info) < 0) {
        return 0;
    }
    if (!S_ISSOCK(info.st_mode)) {
        return -ENOTSOCK;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    status = connect(fd, (const struct sockaddr *)address, sizeof *address) == 0 || errno == EAGAIN
                 ? -EADDRINUSE
                 : -errno;
    close(fd);
    return status != -ECONNREFUSED ? status : unlink(address->sun_path) < 0 ? -errno : 0;
}

/* Returns a listening socket, or a negative errno. Nobody can connect before it has its mode. */
static int bind_path(const char *path, unsigned mode)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd, status;

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    status = free_path(&address);
    if (status != 0) {
        return status;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    if (bind(fd, (const struct sockaddr *)&address, sizeof address) < 0 || chmod(path, mode) < 0 ||
        listen(fd, SOMAXCONN) < 0) {
        status = -errno;
        close(fd);
    }
    return status ? status : fd;
}

static int refuse_path(const char *path,
                       int errnum,
                       const struct kv_protocol *protocol,
                       struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        errnum == EADDRINUSE ? KV_IN_USE : KV_IO,
                        "cannot listen for %s on %.110s: %s; choose another path in --%s",
                        protocol->users,
                        path,
                        errnum == EADDRINUSE ? "another process has this socket"
                        : errnum == ENOTSOCK ? "it exists, and is no socket"
                        : errnum == ENOENT   ? "its directory does not exist"
                                             : strerror(errnum),
                        protocol->listen_option);
}

/* ---------------------------------------------------------------- the ports of a server */

/* A socket of the port for each thread. */
static int
bind_port(struct kv_server *server, unsigned port, const char *listen, struct kv_error *ret_error)
{
    const struct kv_api *api =
        server->apis[port < KV_NET_PORT_APIS ? 0 : port - KV_NET_PORT_APIS].api;
    int fds[KV_NET_THREADS_MAX];
    int status = kv_listen_bind(listen,
                                api->protocol->users,
                                api->protocol->listen_option,
                                server->n_threads,
                                fds,
                                &server->ports[port],
                                ret_error);

    for (unsigned i = 0; i < server->n_threads && status == 0; i++) {
        server->threads[i].ports[port].api = api;
        server->threads[i].ports[port].listen_fd = fds[i];
        kv_sockets_listen(server, fds[i]);
    }
    return status;
}

static int bind_main_ports(struct kv_server *server, struct kv_error *ret_error)
{
    const char *list = server->options.listen;
    struct kv_slice item;
    int status = 0;

    for (unsigned port = 0; status == 0 && kv_next_item(&list, &item); port++) {
        char address[KV_ADDRESS_BYTES];

        KV_ASSERT(port < KV_NET_PORT_APIS);
        snprintf(address, sizeof address, "%.*s", (int)item.size, (const char *)item.data);
        status = bind_port(server, port, address, ret_error);
    }
    return status;
}

/* All threads accept from the one socket. */
static int
bind_socket(struct kv_server *server, const struct kv_api *api, struct kv_error *ret_error)
{
    unsigned mode = 0;
    const char *path = api->socket(server->options.config, &mode);
    int fd;

    if (!path[0]) {
        return 0;
    }
    fd = bind_path(path, mode);
    if (fd < 0) {
        return refuse_path(path, -fd, api->protocol, ret_error);
    }
    server->socket_path = path;
    for (unsigned i = 0; i < server->n_threads; i++) {
        struct kv_net_port *port = &server->threads[i].ports[KV_NET_PORT_UNIX];

        port->api = api;
        port->listen_fd = i == 0 ? fd : fcntl(fd, F_DUPFD_CLOEXEC, 0);
        if (port->listen_fd < 0) {
            return refuse_path(path, errno, api->protocol, ret_error);
        }
    }
    return 0;
}

static int bind_api_ports(struct kv_server *server, struct kv_error *ret_error)
{
    int status = 0;

    for (unsigned i = 0; server->apis[i].api && status == 0; i++) {
        const struct kv_api *api = server->apis[i].api;
        bool is_optional = false;
        const char *address =
            api->listen ? api->listen(server->options.config, &is_optional) : NULL;
        char event[64];

        status =
            address && address[0] ? bind_port(server, KV_NET_PORT_APIS + i, address, ret_error) : 0;
        if (status == KV_IN_USE && is_optional) {
            snprintf(event, sizeof event, "%s_port_taken", api->name);
            KV_LOG(INFO, "net", event, "address=%s", address);
            status = 0;
        }
        if (status == 0 && api->socket) {
            status = bind_socket(server, api, ret_error);
        }
    }
    return status;
}

int kv_server_bind(struct kv_server *server, struct kv_error *ret_error)
{
    const int status = bind_main_ports(server, ret_error);

    return status ? status : bind_api_ports(server, ret_error);
}
