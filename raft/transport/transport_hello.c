/* The first frames of a connection between nodes: who is there, and does it belong here? */
#include "common/assert.h"
#include "common/log.h"
#include "proto/frame.h"
#include "proto/peer.pb-c.h"
#include "raft/transport/transport_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { PROTOCOL_VERSION = 1, REASON_BYTES = 240 };

/* ---------------------------------------------------------------- what is said of the cluster */

/* A Founding message with its arrays. */
struct founding {
    char peer_address[KV_PEER_ADDRESS_BYTES];
    bool is_address_given;
    uint64_t leader_id;
    char leader_address[KV_PEER_ADDRESS_BYTES];
    char name[KV_NAME_BYTES_MAX + 1];
    Kv__Founding message;
    uint64_t members[KV_MEMBERS_MAX];
    uint64_t numbers[KV_MEMBERS_MAX];
};

/* Returns our cluster's id. */
static uint64_t fill_founding(const struct kv_transport *transport, struct founding *ret_founding)
{
    const struct kv_net_handler *handler = &transport->handler;
    struct kv_net_identity ours = {.cluster_id = transport->options.cluster_id};

    if (handler->identity) {
        handler->identity(handler->arg, &ours);
    }
    kv__founding__init(&ret_founding->message);
    memcpy(ret_founding->peer_address, ours.peer_address, sizeof ours.peer_address);
    ret_founding->is_address_given = ours.is_address_given;
    ret_founding->leader_id = ours.leader_id;
    memcpy(ret_founding->leader_address, ours.leader_address, sizeof ours.leader_address);
    memcpy(ret_founding->name, ours.name, sizeof ours.name);
    memcpy(ret_founding->members, ours.members, sizeof ours.members);
    memcpy(ret_founding->numbers, ours.numbers, sizeof ours.numbers);
    ret_founding->message.number = ours.number;
    ret_founding->message.name_id = ours.name_id;
    ret_founding->message.members = ret_founding->members;
    ret_founding->message.n_members = ours.n_members;
    ret_founding->message.numbers = ret_founding->numbers;
    ret_founding->message.n_numbers = ours.has_numbers ? ours.n_members : 0;
    ret_founding->message.has_begun = ours.has_begun;
    return ours.cluster_id;
}

/* "": it is too long for an address. */
static void copy_address(char to[KV_PEER_ADDRESS_BYTES], const char *from)
{
    const size_t size = strlen(from) + 1;

    to[0] = '\0';
    if (size <= KV_PEER_ADDRESS_BYTES) {
        memcpy(to, from, size);
    }
}

static struct kv_net_identity read_founding(uint64_t cluster_id,
                                            const Kv__Founding *founding,
                                            const char *peer_address,
                                            const char *name)
{
    /* Of releases before founding nothing else is known. */
    struct kv_net_identity theirs = {.cluster_id = cluster_id, .has_begun = true};

    copy_address(theirs.peer_address, peer_address);
    if (strlen(name) < sizeof theirs.name) {
        memcpy(theirs.name, name, strlen(name));
    }
    if (founding && founding->n_members <= KV_MEMBERS_MAX) {
        theirs.number = founding->number;
        theirs.name_id = founding->name_id;
        theirs.n_members = founding->n_members;
        theirs.has_begun = founding->has_begun;
        theirs.has_numbers = founding->n_numbers > 0 && founding->n_numbers == founding->n_members;
        for (size_t i = 0; i < founding->n_members; i++) {
            theirs.members[i] = founding->members[i];
            theirs.numbers[i] = theirs.has_numbers ? founding->numbers[i] : 0;
        }
    }
    return theirs;
}

static enum kv_net_verdict judge(const struct kv_transport *transport,
                                 uint64_t peer_id,
                                 const struct kv_net_identity *theirs,
                                 bool is_answer,
                                 struct kv_error *ret_reason)
{
    const struct kv_net_handler *handler = &transport->handler;

    if (handler->judge) {
        return handler->judge(handler->arg, peer_id, theirs, is_answer, ret_reason);
    }
    if (theirs->cluster_id == transport->options.cluster_id) {
        return KV_NET_ACCEPT;
    }
    (void)!kv_error_set(ret_reason,
                        KV_WRONG_NODE,
                        "it is of cluster %" PRIu64 ", this node of %" PRIu64,
                        theirs->cluster_id,
                        transport->options.cluster_id);
    return KV_NET_REFUSE;
}

/* ---------------------------------------------------------------- who dialed */

int kv_peer_conn_send_hello(struct kv_peer_conn *conn)
{
    const struct kv_transport *transport = conn->transport;
    Kv__PeerHello hello = KV__PEER_HELLO__INIT;
    struct founding founding;

    hello.protocol_version = PROTOCOL_VERSION;
    hello.cluster_id = fill_founding(transport, &founding);
    conn->is_founding = hello.cluster_id == 0;
    hello.founding = founding.message.n_members > 0 ? &founding.message : NULL;
    hello.peer_address = founding.peer_address;
    hello.name = founding.name;
    hello.is_address_given = founding.is_address_given;
    hello.node_id = transport->options.node_id;
    hello.to_node_id = conn->link->id;
    hello.redis_address = (char *)(uintptr_t)transport->redis_address;
    hello.client_address = (char *)(uintptr_t)transport->client_address;
    hello.machine_version = transport->options.machine_version;
    hello.sentinel_port = transport->options.sentinel_port;
    hello.bulk = conn->is_bulk;
    return kv_peer_conn_send_message(conn, KV_PEER_FRAME_HELLO, &hello.base);
}

static void tell_peer_info(struct kv_peer_link *link, const struct kv_peer_info *info)
{
    const struct kv_net_handler *handler = &link->transport->handler;

    if (strlen(info->client_address) < KV_PEER_ADDRESS_BYTES &&
        strlen(info->redis_address) < KV_PEER_ADDRESS_BYTES) {
        handler->peer_info(handler->arg, link->id, info);
    }
}

/* Scans and unpacks; NULL when malformed. */
static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *descriptor, struct kv_slice body)
{
    bool unknown;

    if (body.size > KV_PEER_HELLO_BYTES_MAX ||
        kv_proto_scan(descriptor, body, 64 * KV_KIB, &unknown, NULL) != 0) {
        return NULL;
    }
    return protobuf_c_message_unpack(descriptor, NULL, body.size, body.data);
}

static void accepted_by_peer(struct kv_peer_conn *conn, const Kv__PeerHelloReply *reply)
{
    struct kv_peer_link *link = conn->link;

    conn->state = KV_PEER_CONN_READY;
    if (conn->is_bulk) {
        link->stats.bulk_connects++;
        kv_peer_attempts_reset(&link->bulk_attempts);
        return;
    }
    if (!conn->tls && conn->transport->options.tls.mode != KV_TLS_OFF) {
        KV_LOG(INFO, "peer", "without_tls", "peer=%" PRIu64 " address=%s", link->id, link->address);
    }
    link->connected = true;
    link->stats.connects++;
    kv_peer_attempts_reset(&link->attempts);
    tell_peer_info(link,
                   &(struct kv_peer_info){reply->client_address,
                                          reply->redis_address,
                                          reply->machine_version,
                                          (uint16_t)reply->sentinel_port});
    conn->transport->handler.connected(conn->transport->handler.arg, link->id);
}

/* Whatever the peer thinks of us, what it says of its cluster counts here. */
static enum kv_net_verdict
judge_reply(const struct kv_peer_conn *conn, const Kv__PeerHelloReply *reply, char *text)
{
    const struct kv_net_handler *handler = &conn->transport->handler;
    struct kv_error reason = {0};
    struct kv_net_identity theirs;
    enum kv_net_verdict verdict;

    if (!reply) {
        snprintf(text, REASON_BYTES, "its answer is malformed");
        return KV_NET_REFUSE;
    }
    /* The handshake has checked the host. */
    if (conn->tls &&
        kv_peer_trust_node(kv_peer_conn_certificate(conn), reply->node_id, &reason) != 0) {
        snprintf(text, REASON_BYTES, "its answer is not trusted: %.200s", reason.message);
        return KV_NET_REFUSE;
    }
    /* Without an id it has not trusted this node. */
    if (reply->node_id == 0) {
        snprintf(text, REASON_BYTES, "%.230s", reply->reason);
        return KV_NET_REFUSE;
    }
    theirs = read_founding(reply->cluster_id, reply->founding, reply->peer_address, reply->name);
    theirs.is_address_given = reply->is_address_given;
    theirs.leader_id = reply->leader_id;
    copy_address(theirs.leader_address, reply->leader_address);
    if (reply->node_id != conn->link->id) {
        if (handler->met) {
            handler->met(handler->arg, reply->node_id, conn->link->address, &theirs);
        }
        snprintf(text,
                 REASON_BYTES,
                 "%.80s",
                 reply->accepted ? "another node answers there" : reply->reason);
        return conn->link->id == 0 ? KV_NET_WAIT : KV_NET_REFUSE;
    }
    verdict = judge(conn->transport, conn->link->id, &theirs, true, &reason);
    if (reply->removed && verdict == KV_NET_ACCEPT && handler->removed) {
        handler->removed(handler->arg, conn->link->id);
        verdict = KV_NET_WAIT; /* nothing is left to be said */
    }
    if (!reply->accepted && verdict != KV_NET_WAIT) {
        snprintf(text, REASON_BYTES, "%.140s", reply->reason);
        /* We have learned our cluster since our hello, at the latest by this answer. */
        return verdict == KV_NET_ACCEPT && conn->is_founding ? KV_NET_WAIT : KV_NET_REFUSE;
    }
    snprintf(text, REASON_BYTES, "%.140s", reason.message);
    return verdict;
}

void kv_peer_conn_receive_hello_reply(struct kv_peer_conn *conn, struct kv_slice body)
{
    Kv__PeerHelloReply *reply =
        (Kv__PeerHelloReply *)unpack(&kv__peer_hello_reply__descriptor, body);
    struct kv_peer_link *link = conn->link;
    char reason[REASON_BYTES];
    char text[REASON_BYTES + 120];
    enum kv_net_verdict verdict = judge_reply(conn, reply, reason);

    if (verdict == KV_NET_ACCEPT) {
        accepted_by_peer(conn, reply);
    } else {
        snprintf(text,
                 sizeof text,
                 "node %" PRIu64 " at %.80s refuses: %s",
                 link->id,
                 link->address,
                 reason);
        if (verdict == KV_NET_WAIT) {
            kv_peer_conn_put_off(conn);
        } else {
            kv_peer_conn_failed(conn, text);
        }
        kv_peer_conn_close(conn, false);
    }
    if (reply) {
        kv__peer_hello_reply__free_unpacked(reply, NULL);
    }
}

/* ---------------------------------------------------------------- who was dialed */

/* Answers a hello: says who this node is, beside the verdict. */
static int send_reply(struct kv_peer_conn *conn, const Kv__PeerHelloReply *verdict)
{
    Kv__PeerHelloReply reply = *verdict;
    struct founding founding;
    int status;

    reply.cluster_id = fill_founding(conn->transport, &founding);
    reply.founding = founding.message.n_members > 0 ? &founding.message : NULL;
    reply.peer_address = founding.peer_address;
    reply.name = founding.name;
    reply.is_address_given = founding.is_address_given;
    reply.leader_id = founding.leader_id;
    reply.leader_address = founding.leader_address;
    reply.node_id = conn->transport->options.node_id;
    status = kv_peer_conn_send_message(conn, KV_PEER_FRAME_HELLO_REPLY, &reply.base);
    if (status == 0) {
        kv_peer_conn_flush(conn);
    }
    return status;
}

static void send_refusal(struct kv_peer_conn *conn, const Kv__PeerHelloReply *verdict)
{
    (void)!send_reply(conn, verdict);
    kv_peer_conn_close(conn, false);
}

static void refuse_hello(struct kv_peer_conn *conn, const char *reason, enum kv_net_verdict verdict)
{
    Kv__PeerHelloReply reply = KV__PEER_HELLO_REPLY__INIT;

    if (verdict != KV_NET_WAIT) {
        kv_transport_refuse(conn->transport, conn->remote, reason);
    }
    reply.reason = (char *)(uintptr_t)reason;
    reply.removed = verdict == KV_NET_REMOVED;
    send_refusal(conn, &reply);
}

/* Refuses with the reason alone: ids and addresses are for nodes. */
static void refuse_untrusted(struct kv_peer_conn *conn, bool is_join, struct kv_error *reason)
{
    Kv__PeerHelloReply reply = KV__PEER_HELLO_REPLY__INIT;
    Kv__JoinAnswer joined = KV__JOIN_ANSWER__INIT;

    joined.status = -reason->status;
    reply.join = is_join ? &joined : NULL;
    reply.reason = reason->message;
    if (kv_peer_conn_send_message(conn, KV_PEER_FRAME_HELLO_REPLY, &reply.base) == 0) {
        kv_peer_conn_flush(conn);
    }
    kv_peer_conn_give_up(conn, reason->message);
}

static void answer_join(struct kv_peer_conn *conn, const Kv__PeerHello *hello)
{
    const struct kv_net_handler *handler = &conn->transport->handler;
    const struct kv_net_join join = {
        .nonce = hello->join->nonce,
        .name_id = hello->join->name_id,
        .machine_version = hello->machine_version,
        .peer_address = hello->peer_address,
        .replaces = hello->join->replaces,
        .stays = hello->join->stay,
        .rejoins = hello->join->rejoin,
    };
    struct kv_net_join_answer answer = {0};
    Kv__PeerHelloReply reply = KV__PEER_HELLO_REPLY__INIT;
    Kv__JoinAnswer joined = KV__JOIN_ANSWER__INIT;

    handler->join(handler->arg, &join, &answer);
    joined.node_id = answer.node_id;
    joined.status = -answer.status;
    joined.leader_address = answer.leader_address;
    reply.reason = answer.reason.message;
    reply.join = &joined;
    send_refusal(conn, &reply);
}

/* It is back, or has something to say: do not wait out the backoff. */
static void dial_back(struct kv_peer_link *link)
{
    link->attempts.retry_ms = 0;
    link->attempts.backoff_ms = 0;
    kv_peer_link_dial(link);
}

/* *ret_link is who, if it is a member; else or without KV_NET_ACCEPT text says why not. */
static enum kv_net_verdict judge_hello(const struct kv_transport *transport,
                                       const Kv__PeerHello *hello,
                                       struct kv_peer_link **ret_link,
                                       char text[REASON_BYTES])
{
    struct kv_net_identity theirs =
        read_founding(hello->cluster_id, hello->founding, hello->peer_address, hello->name);
    struct kv_error reason = {0};
    enum kv_net_verdict verdict = KV_NET_REFUSE;
    struct founding ours;
    uint64_t cluster_id = fill_founding(transport, &ours);

    theirs.is_address_given = hello->is_address_given;
    text[0] = '\0';
    if (hello->protocol_version != PROTOCOL_VERSION) {
        snprintf(text,
                 REASON_BYTES,
                 "it speaks peer protocol %u, this node %u",
                 hello->protocol_version,
                 PROTOCOL_VERSION);
    } else if (cluster_id != 0 && theirs.cluster_id != 0 && cluster_id != theirs.cluster_id) {
        snprintf(text,
                 REASON_BYTES,
                 "it is of cluster %" PRIu64 ", this node of %" PRIu64,
                 theirs.cluster_id,
                 cluster_id);
    } else if (hello->to_node_id == 0) {
        snprintf(text, REASON_BYTES, "this is node %" PRIu64, transport->options.node_id);
        verdict = KV_NET_WAIT;
    } else if (hello->to_node_id != transport->options.node_id) {
        snprintf(text,
                 REASON_BYTES,
                 "it looks for node %" PRIu64 " at the address of node %" PRIu64,
                 hello->to_node_id,
                 transport->options.node_id);
    } else if (!transport->handler.judge && !kv_transport_link(transport, hello->node_id)) {
        snprintf(text, REASON_BYTES, "node %" PRIu64 " is not a member", hello->node_id);
    } else {
        verdict = judge(transport, hello->node_id, &theirs, false, &reason);
        snprintf(text, REASON_BYTES, "%.230s", reason.message);
        /* It may be known since just now, or at another address. */
        *ret_link = kv_transport_link(transport, hello->node_id);
        KV_ASSERT(*ret_link || verdict != KV_NET_ACCEPT);
    }
    return verdict;
}

static void
accept_hello(struct kv_peer_conn *conn, struct kv_peer_link *link, const Kv__PeerHello *hello)
{
    Kv__PeerHelloReply reply = KV__PEER_HELLO_REPLY__INIT;
    const struct kv_transport *transport = conn->transport;

    /* Nothing that came on an older connection may be delivered after this. */
    if (link->bulk_in) {
        kv_peer_conn_close(link->bulk_in, false);
    }
    if (link->in && !hello->bulk) {
        kv_peer_conn_close(link->in, false);
    }
    *(hello->bulk ? &link->bulk_in : &link->in) = conn;
    conn->is_bulk = hello->bulk;
    conn->link = link;
    conn->state = KV_PEER_CONN_READY;
    reply.accepted = true;
    reply.redis_address = (char *)(uintptr_t)transport->redis_address;
    reply.client_address = (char *)(uintptr_t)transport->client_address;
    reply.machine_version = transport->options.machine_version;
    reply.sentinel_port = transport->options.sentinel_port;
    if (send_reply(conn, &reply) != 0) {
        kv_peer_conn_close(conn, false);
        return;
    }
    if (conn->is_bulk) {
        return;
    }
    dial_back(link);
    tell_peer_info(link,
                   &(struct kv_peer_info){hello->client_address,
                                          hello->redis_address,
                                          hello->machine_version,
                                          (uint16_t)hello->sentinel_port});
}

static void answer_hello(struct kv_peer_conn *conn, const Kv__PeerHello *hello)
{
    struct kv_peer_link *link = NULL;
    char reason[REASON_BYTES];
    const enum kv_net_verdict verdict = judge_hello(conn->transport, hello, &link, reason);

    if (verdict == KV_NET_ACCEPT) {
        accept_hello(conn, link, hello);
    } else {
        refuse_hello(conn, reason, verdict);
    }
}

void kv_peer_conn_receive_hello(struct kv_peer_conn *conn, struct kv_slice body)
{
    Kv__PeerHello *hello = (Kv__PeerHello *)unpack(&kv__peer_hello__descriptor, body);
    struct kv_error reason;

    if (!hello) {
        (void)!kv_error_set(&reason, KV_INVALID, "its hello is malformed");
        refuse_untrusted(conn, false, &reason);
        return;
    }
    if (kv_peer_trust_hello(conn, hello, &reason) != 0) {
        refuse_untrusted(conn, hello->join != NULL, &reason);
    } else if (hello->join && hello->node_id == 0 && conn->transport->handler.join) {
        answer_join(conn, hello);
    } else {
        answer_hello(conn, hello);
    }
    kv__peer_hello__free_unpacked(hello, NULL);
}
