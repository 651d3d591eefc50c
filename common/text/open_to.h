/* The option open-to: the addresses from which a node serves plain connections. Thread safe. */
#ifndef KV_COMMON_OPEN_TO_H
#define KV_COMMON_OPEN_TO_H

#include <stdbool.h>

struct sockaddr;

/* Each value includes those after it. */
enum kv_open_to {
    KV_OPEN_TO_ANY,
    KV_OPEN_TO_PRIVATE, /* RFC 1918, 100.64.0.0/10, link-local, fc00::/7 */
    KV_OPEN_TO_LOOPBACK,
};

/* An IPv6 address in brackets, a port, and the terminator. */
#define KV_SOCKET_ADDRESS_TEXT_BYTES 56u

/* Returns "any", "private" or "loopback". */
const char *kv_open_to_name(enum kv_open_to open_to);
/* Tells whether the address is inside. An IPv4 address that is mapped to IPv6 counts as IPv4. */
bool kv_open_to_admits(enum kv_open_to open_to, const struct sockaddr *address);
/* Writes "10.0.0.1:4700" or "[fd00::1]:4700"; "?" for another family. */
void kv_socket_address_text(const struct sockaddr *address,
                            char ret_text[KV_SOCKET_ADDRESS_TEXT_BYTES]);

#endif
