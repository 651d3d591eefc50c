/* How a port treats TLS and outside addresses. All zero: no TLS, and every address is served. */
#ifndef KV_NET_SECURITY_H
#define KV_NET_SECURITY_H

#include "common/text/open_to.h"
#include "raft/io/tls_keeper.h"

/* The pointers are borrowed until the port's threads have ended. */
struct kv_net_security {
    enum kv_tls_mode tls;
    enum kv_open_to open_to;
    /* The administrator of the node cannot use TLS, which is off or wants a certificate. A plain
     * connection from this machine may then log in by admin.key, whatever tls and open-to say. */
    bool is_admin_plain;
    struct kv_crypto_pool *pool;       /* needed with TLS */
    struct kv_tls_keeper *keeper;      /* needed with TLS */
    struct kv_tls_keeper *peer_keeper; /* only for status and metrics; may be NULL */
};

#endif
