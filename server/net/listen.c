#include "server/net/listen.h"

#include "raft/transport/transport.h"
#include "raft/transport/transport_listen.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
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
