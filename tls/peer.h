/* The verified certificate of the other side of a connection. It never changes, and any thread may
 * use it. */
#ifndef KV_TLS_PEER_H
#define KV_TLS_PEER_H

#include "common/limits.h"
#include "tls/context.h"

/* The node_id of a certificate whose URIs kvd://node/ are malformed or name several nodes. */
#define KV_TLS_NO_NODE UINT64_MAX

struct kv_tls_peer {
    /* NAME of the URI kvd://user/NAME; without such a URI the common name. "": the certificate has
     * no such name, or several, or one that is too long or has control characters. */
    char user[KV_NAME_BYTES_MAX + 1];
    bool has_user_uri;
    uint64_t node_id;      /* ID of the URI kvd://node/ID; 0: it has no such URI */
    int64_t expires_at_ms; /* since 1970; the earliest of its chain */
};

/* Adds a reference, and returns the peer. */
struct kv_tls_peer *kv_tls_peer_hold(struct kv_tls_peer *peer);
/* Drops a reference. Takes NULL. */
void kv_tls_peer_release(struct kv_tls_peer *peer);
/* Tells whether a subject alternative name matches the host: a DNS name, or an IP address with or
 * without brackets. The common name does not count, and nothing is looked up. */
bool kv_tls_peer_names_host(const struct kv_tls_peer *peer, const char *host);
/* Verifies the chain against the CAs and CRLs of a newer context. Dates are not checked. Takes
 * about as long as a handshake. KV_PERMISSION with the reason; KV_NO_MEMORY. */
int kv_tls_peer_verify(const struct kv_tls_peer *peer,
                       const struct kv_tls_context *context,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Gives the certificate of a context with only_accepts or is_for_peers, borrowed; NULL if its names
 * cannot be read. KV_PERMISSION: the other side would refuse it. CRLs do not count. */
int kv_tls_peer_of_context(const struct kv_tls_context *context,
                           const struct kv_tls_peer **ret_peer,
                           struct kv_error *ret_error) KV_MUST_CHECK;

#endif
