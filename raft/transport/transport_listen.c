/* SO_REUSEPORT is not POSIX. */
#define _GNU_SOURCE
#include "raft/transport/transport_listen.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

static bool is_every_address(const char *host)
{
    return host[0] == '\0' || strcmp(host, "*") == 0 || strcmp(host, "::") == 0;
}

static bool has_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

static bool is_ipv6_loopback(const struct addrinfo *at)
{
    return at->ai_family == AF_INET6 &&
           IN6_IS_ADDR_LOOPBACK(
               &((const struct sockaddr_in6 *)(const void *)at->ai_addr)->sin6_addr);
}

static const struct addrinfo *choose(const struct addrinfo *found)
{
    for (const struct addrinfo *at = found; at && is_ipv6_loopback(found); at = at->ai_next) {
        if (at->ai_family == AF_INET) {
            return at;
        }
    }
    return found;
}

int kv_listen_resolve(const char *host,
                      const char *port,
                      struct sockaddr_storage *ret_address,
                      socklen_t *ret_size,
                      const char **ret_text)
{
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    const struct addrinfo *chosen;
    struct addrinfo *found;
    int error;

    if (is_every_address(host)) {
        host = has_ipv6() ? "::" : "0.0.0.0";
    }
    error = getaddrinfo(host, port, &hints, &found);
    if (error != 0) {
        *ret_text = error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error);
        return error;
    }
    chosen = choose(found);
    memset(ret_address, 0, sizeof *ret_address);
    memcpy(ret_address, chosen->ai_addr, chosen->ai_addrlen);
    *ret_size = chosen->ai_addrlen;
    freeaddrinfo(found);
    return 0;
}

static bool set_option(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof value) == 0;
}

int kv_listen_socket(const struct sockaddr_storage *address, socklen_t size, bool shared)
{
    const struct sockaddr_in6 *ipv6 = (const struct sockaddr_in6 *)address;
    int fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return -errno;
    }
    /* Whatever the system's default is, "every address" has IPv4 in it. */
    if (!set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) ||
        (shared && !set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1)) ||
        (address->ss_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&ipv6->sin6_addr) &&
         !set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0)) ||
        bind(fd, (const struct sockaddr *)address, size) < 0) {
        int status = -errno;

        close(fd);
        return status;
    }
    return fd;
}

in_port_t *kv_listen_port(struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET6 ? &((struct sockaddr_in6 *)address)->sin6_port
                                          : &((struct sockaddr_in *)address)->sin_port;
}
