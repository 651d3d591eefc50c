/* Where a server listens, by what its options say: shared by the listeners for clients, http and
 * peers. Blocks for a look-up of a name: for before the loop runs. */
#ifndef KV_RAFT_IO_TRANSPORT_LISTEN_H
#define KV_RAFT_IO_TRANSPORT_LISTEN_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

/* No host, "*" and "::" are every address of the machine: IPv6 and IPv4 by one socket, or IPv4
 * where there is no IPv6. A name that has the loopback addresses of both, as localhost, is
 * 127.0.0.1: what clients that try one address try. 0, or an error of getaddrinfo; *ret_text tells
 * it. */
int kv_listen_resolve(const char *host,
                      const char *port,
                      struct sockaddr_storage *ret_address,
                      socklen_t *ret_size,
                      const char **ret_text);
/* A bound socket, non-blocking and not yet listening; a negative errno. shared: others of this
 * process may have the port as well, and the kernel spreads the connections. */
int kv_listen_socket(const struct sockaddr_storage *address, socklen_t size, bool shared);
in_port_t *kv_listen_port(struct sockaddr_storage *address); /* network byte order */

#endif
