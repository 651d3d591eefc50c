/* kvd's ports: from the options to the client side, and the numbers that were bound. */
#ifndef KV_SERVER_PORTS_H
#define KV_SERVER_PORTS_H

#include "server/config/config.h"
#include "server/net/server.h"
#include "server/security.h"

struct kv_ports {
    const struct kv_server *server; /* has the client port, and the APIs' own ports */
    int peer;
    int http; /* 0: not open */
};

/* Returns the number of network threads: net-threads, or what fits the cores. */
unsigned kv_ports_count_threads(const struct kv_config *config);
/* Binds client-listen and the APIs' own ports. The server borrows config and security. Errors of
 * kv_server_open(). */
int kv_ports_open_client(const struct kv_config *config,
                         const struct kv_security *security,
                         unsigned max_over_limit,
                         struct uv_loop_s *loop,
                         struct kv_server **ret_server,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Logs the numbers, and writes ports-file for scripts that let the system choose them. KV_INVALID:
 * the file cannot be written. */
int kv_ports_announce(const struct kv_config *config,
                      const struct kv_ports *ports,
                      struct kv_error *ret_error) KV_MUST_CHECK;

#endif
