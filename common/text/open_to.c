#include "common/text/open_to.h"

#include "common/format.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdint.h>
#include <sys/socket.h>

const char *kv_open_to_name(enum kv_open_to open_to)
{
    static const char *const names[] = {"any", "private", "loopback"};

    return names[open_to];
}

struct ip {
    int family; /* AF_UNSPEC: no IP address */
    const uint8_t *bytes;
    unsigned port;
};

static struct ip ip_of(const struct sockaddr *address)
{
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;

    if (address->sa_family == AF_INET) {
        return (struct ip){AF_INET, (const uint8_t *)&v4->sin_addr, ntohs(v4->sin_port)};
    }
    if (address->sa_family != AF_INET6) {
        return (struct ip){.family = AF_UNSPEC};
    }
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        return (struct ip){AF_INET, v6->sin6_addr.s6_addr + 12, ntohs(v6->sin6_port)};
    }
    return (struct ip){AF_INET6, v6->sin6_addr.s6_addr, ntohs(v6->sin6_port)};
}

static bool is_loopback(struct ip ip)
{
    if (ip.family == AF_INET6) {
        return IN6_IS_ADDR_LOOPBACK((const struct in6_addr *)(const void *)ip.bytes);
    }
    return ip.family == AF_INET && ip.bytes[0] == 127;
}

static bool is_private(struct ip ip)
{
    static const struct {
        int family;
        uint16_t prefix; /* the first two bytes */
        unsigned bits;
    } networks[] = {
        {AF_INET, 10 << 8, 8},
        {AF_INET, 172 << 8 | 16, 12},
        {AF_INET, 192 << 8 | 168, 16},
        {AF_INET, 100 << 8 | 64, 10},
        {AF_INET, 169 << 8 | 254, 16},
        {AF_INET6, 0xfc00, 7},
        {AF_INET6, 0xfe80, 10},
    };

    for (size_t i = 0; i < sizeof networks / sizeof networks[0]; i++) {
        if (networks[i].family == ip.family &&
            ((ip.bytes[0] << 8 | ip.bytes[1]) ^ networks[i].prefix) >> (16 - networks[i].bits) ==
                0) {
            return true;
        }
    }
    return false;
}

bool kv_open_to_admits(enum kv_open_to open_to, const struct sockaddr *address)
{
    const struct ip ip = ip_of(address);

    return open_to == KV_OPEN_TO_ANY || is_loopback(ip) || address->sa_family == AF_UNIX ||
           (open_to == KV_OPEN_TO_PRIVATE && is_private(ip));
}

void kv_socket_address_text(const struct sockaddr *address,
                            char ret_text[KV_SOCKET_ADDRESS_TEXT_BYTES])
{
    const struct ip ip = ip_of(address);
    char host[INET6_ADDRSTRLEN];

    if (address->sa_family == AF_UNIX) {
        kv_format(ret_text, KV_SOCKET_ADDRESS_TEXT_BYTES, "unix:0");
    } else if (ip.family == AF_UNSPEC || !inet_ntop(ip.family, ip.bytes, host, sizeof host)) {
        kv_format(ret_text, KV_SOCKET_ADDRESS_TEXT_BYTES, "?");
    } else if (ip.family == AF_INET6) {
        kv_format(ret_text, KV_SOCKET_ADDRESS_TEXT_BYTES, "[%s]:%u", host, ip.port);
    } else {
        kv_format(ret_text, KV_SOCKET_ADDRESS_TEXT_BYTES, "%s:%u", host, ip.port);
    }
}
