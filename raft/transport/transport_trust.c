/* Whether a connection may be what its hello claims. These checks come before the node hears of the
 * hello, so a refused one changes nothing and learns nothing about the cluster. */
#include "common/format.h"
#include "proto/peer.pb-c.h"
#include "raft/transport/transport_internal.h"

#include <inttypes.h>

int kv_peer_host_of(const char *address, char ret_host[256])
{
    char port[8];
    const int status = kv_address_split(address, ret_host, port);

    if (status == 0 && ret_host[0] == '\0') {
        kv_format(ret_host, 256, "localhost");
    }
    return status;
}

static bool names(const struct kv_tls_peer *certificate, const char *address)
{
    char host[256];

    return kv_peer_host_of(address, host) == 0 && kv_tls_peer_names_host(certificate, host);
}

static int
check_name(const struct kv_tls_peer *certificate, const char *address, struct kv_error *ret_error)
{
    return names(certificate, address)
               ? 0
               : kv_error_set(ret_error,
                              KV_PERMISSION,
                              "the certificate does not name the host of %.100s: make one that "
                              "does (kvctl cert node HOST)",
                              address);
}

int kv_peer_trust_node(const struct kv_tls_peer *certificate,
                       uint64_t node_id,
                       struct kv_error *ret_error)
{
    if (!certificate) {
        return kv_error_set(ret_error, KV_PERMISSION, "a node must send a certificate");
    }
    if (certificate->has_user_uri) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "the certificate is that of a user: a node needs one of its own (kvctl "
                            "cert node HOST)");
    }
    if (node_id != 0 && certificate->node_id != 0 && certificate->node_id != node_id) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "the certificate is that of another node: make one with "
                            "kvd://node/%" PRIu64 " (kvctl cert node HOST --node-id %" PRIu64 ")",
                            node_id,
                            node_id);
    }
    return 0;
}

static bool is_join(const Kv__PeerHello *hello)
{
    return hello->join && hello->node_id == 0;
}

static int
trust_plain(const struct kv_peer_conn *conn, const Kv__PeerHello *hello, struct kv_error *ret_error)
{
    const struct kv_transport *transport = conn->transport;

    if (transport->options.tls.mode == KV_TLS_REQUIRE) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this peer port requires TLS: give the dialing node a certificate, and "
                            "peer-tls: allow or require");
    }
    if (conn->is_outside) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this address is outside of open-to (%s): use peer-tls on both nodes",
                            kv_open_to_name(transport->options.open_to));
    }
    if (is_join(hello) && transport->refuses_plain_joins) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this cluster has users, so a node joins only with a certificate: use "
                            "peer-tls on the members and on the new node");
    }
    return 0;
}

static int trust_join(const struct kv_tls_peer *certificate,
                      const Kv__PeerHello *hello,
                      struct kv_error *ret_error)
{
    /* The new member could not use it with the id that the cluster chooses. */
    if (certificate->node_id != 0) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "the certificate has a node id, but a joining node gets its id from "
                            "the cluster: make one without --node-id");
    }
    return check_name(certificate, hello->peer_address, ret_error);
}

static int trust_sender(const struct kv_tls_peer *certificate,
                        const struct kv_peer_link *link,
                        const Kv__PeerHello *hello,
                        struct kv_error *ret_error)
{
    /* The node dials the address of an unknown sender, and may write a given one into the log. */
    if (!link || hello->is_address_given) {
        const int status = check_name(certificate, hello->peer_address, ret_error);

        /* A member may move to another host if the CA vouches for its id. */
        if (status != 0 || !link || certificate->node_id == link->id) {
            return status;
        }
    }
    return check_name(certificate, link->address, ret_error);
}

int kv_peer_trust_hello(const struct kv_peer_conn *conn,
                        const Kv__PeerHello *hello,
                        struct kv_error *ret_error)
{
    const struct kv_tls_peer *certificate = kv_peer_conn_certificate(conn);
    const struct kv_peer_link *link;
    int status;

    if (!conn->tls) {
        return trust_plain(conn, hello, ret_error);
    }
    status = kv_peer_trust_node(certificate, hello->node_id, ret_error);
    if (status != 0) {
        return status;
    }
    if (is_join(hello)) {
        return trust_join(certificate, hello, ret_error);
    }
    /* A hello for node 0 only asks who is there. Links with id 0 are such questions of this node.
     */
    link = hello->node_id != 0 && hello->to_node_id != 0
               ? kv_transport_link(conn->transport, hello->node_id)
               : NULL;
    return trust_sender(certificate, link, hello, ret_error);
}

int kv_peer_trust_own(void *arg, const struct kv_tls_peer *own, struct kv_error *ret_error)
{
    const struct kv_transport *transport = arg;
    const int status = kv_peer_trust_node(own, transport->options.node_id, ret_error);
    struct kv_net_identity ours = {0};

    if (transport->handler.identity) {
        transport->handler.identity(transport->handler.arg, &ours);
    }
    return status == 0 && ours.peer_address[0] ? check_name(own, ours.peer_address, ret_error)
                                               : status;
}
