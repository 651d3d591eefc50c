#include "raft/transport/transport_join.h"

#include "common/log.h"
#include "common/net/dial.h"
#include "common/text/spelling.h"
#include "proto/peer.pb-c.h"
#include "raft/io/tls_keeper.h"
#include "raft/transport/transport_internal.h"
#include "tls/tls.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum {
    PROTOCOL_VERSION = 1,
    ANSWER_MS = 2000,
    PAUSE_MS = 200,
    IN_BYTES_MAX = 64 * 1024,
    READ_BYTES = 4096,
};

/* ---------------------------------------------------------------- a blocking connection */

struct channel {
    int fd;
    struct kv_tls *tls;    /* NULL: plain */
    struct kv_buf records; /* to be sent */
    uint8_t bytes[READ_BYTES];
    struct kv_slice unread; /* of these */
    bool has_answered;
    bool is_closed; /* by the other side */
};

static int connect_to(const char *address, struct kv_error *ret_error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval patience = {.tv_sec = ANSWER_MS / 1000};
    struct addrinfo *found = NULL;
    char host[256];
    char port[8];
    int fd = -1;
    int error = kv_address_split(address, host, port) == 0 ? getaddrinfo(host, port, &hints, &found)
                                                           : EAI_NONAME;

    if (found) {
        fd = kv_dial(found, ANSWER_MS, NULL);
        error = errno;
    }
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience) != 0 ||
                    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) != 0)) {
        error = errno;
        close(fd);
        fd = -1;
    }
    if (fd < 0) {
        (void)!kv_error_set(ret_error,
                            KV_CLOSED,
                            "%s does not answer: %s",
                            address,
                            found ? strerror(error) : gai_strerror(error));
    }
    if (found) {
        freeaddrinfo(found);
    }
    return fd;
}

static bool send_all(const struct channel *channel, const struct kv_buf *out)
{
    return out->size == 0 ||
           send(channel->fd, out->data, out->size, MSG_NOSIGNAL) == (ssize_t)out->size;
}

/* Waits until there are unread bytes. False: none came in time, or the connection has ended. */
static bool fill(struct channel *channel)
{
    if (channel->unread.size == 0) {
        const ssize_t n = recv(channel->fd, channel->bytes, sizeof channel->bytes, 0);

        channel->is_closed = n == 0 || (n < 0 && errno == ECONNRESET);
        channel->has_answered = channel->has_answered || n > 0;
        channel->unread = kv_slice_of(channel->bytes, n > 0 ? (size_t)n : 0);
    }
    return channel->unread.size > 0;
}

/* Errors are those of kv_tls_handshake, and KV_CLOSED for a side that stops answering. */
static int shake_hands(struct channel *channel,
                       struct kv_tls_keeper *keeper,
                       const char *address,
                       struct kv_error *ret_error)
{
    struct kv_tls_context *context = kv_tls_keeper_get(keeper, NULL);
    char host[256];
    int status = kv_peer_host_of(address, host);

    status = status != 0 ? status : kv_tls_connect(context, host, NULL, &channel->tls);
    kv_tls_context_release(context);
    if (status != 0) {
        return kv_error_set(ret_error, status, "cannot begin TLS: %s", kv_status_text(status));
    }
    do {
        status = kv_tls_handshake(channel->tls, &channel->unread, &channel->records, ret_error);
        if (status != 0) {
            /* A failure to send shows in the next read. The last step leaves with the hello. */
            (void)send_all(channel, &channel->records);
            kv_buf_clear(&channel->records);
        }
    } while (status == KV_TLS_MORE && fill(channel));
    if (status == KV_TLS_MORE) {
        /* Releases without TLS take a ClientHello for a corrupt frame. */
        return channel->is_closed && !channel->has_answered ? KV_UNSUPPORTED : KV_CLOSED;
    }
    return status != 0 ? status : kv_peer_trust_node(kv_tls_peer(channel->tls), 0, ret_error);
}

static int send_frame(struct channel *channel, const struct kv_buf *frame)
{
    if (channel->tls &&
        kv_tls_seal(channel->tls, kv_slice_of(frame->data, frame->size), &channel->records) != 0) {
        return KV_CLOSED;
    }
    return send_all(channel, channel->tls ? &channel->records : frame) ? 0 : KV_CLOSED;
}

/* Appends the next plain bytes. */
static int receive_some(struct channel *channel, struct kv_buf *in, struct kv_error *ret_error)
{
    int status;

    if (!fill(channel)) {
        return KV_CLOSED;
    }
    if (channel->tls) {
        return kv_tls_open(channel->tls, &channel->unread, in, ret_error);
    }
    status = kv_buf_append(in, channel->unread.data, channel->unread.size);
    channel->unread.size = 0;
    return status;
}

/* ---------------------------------------------------------------- one question */

static int
send_hello(struct channel *channel, const struct kv_net_join *join, const char *client_address)
{
    Kv__PeerHello hello = KV__PEER_HELLO__INIT;
    Kv__Join message = KV__JOIN__INIT;
    uint8_t packed[KV_PEER_HELLO_BYTES_MAX];
    struct kv_slice piece = {packed, 0};
    struct kv_buf out;
    int status;

    message.nonce = join->nonce;
    message.name_id = join->name_id;
    message.replaces = join->replaces;
    message.stay = join->stays;
    message.rejoin = join->rejoins;
    hello.protocol_version = PROTOCOL_VERSION;
    hello.client_address = (char *)(uintptr_t)client_address;
    hello.peer_address = (char *)(uintptr_t)join->peer_address;
    hello.machine_version = join->machine_version;
    hello.join = &message;
    piece.size = kv__peer_hello__get_packed_size(&hello);
    if (piece.size > sizeof packed) {
        return KV_TOO_LARGE;
    }
    kv__peer_hello__pack(&hello, packed);
    kv_buf_init(&out, IN_BYTES_MAX);
    status = kv_peer_frame_append(&out, KV_PEER_FRAME_HELLO, &piece, 1, false);
    if (status == 0) {
        status = send_frame(channel, &out);
    }
    kv_buf_deinit(&out);
    return status;
}

static int
receive_reply(struct channel *channel, Kv__PeerHelloReply **ret_reply, struct kv_error *ret_error)
{
    struct kv_peer_frame frame;
    struct kv_buf in;
    int64_t size = 0;
    int status = 0;

    kv_buf_init(&in, IN_BYTES_MAX);
    while (size == 0 && status == 0) {
        status = receive_some(channel, &in, ret_error);
        size = kv_peer_frame_peek(kv_slice_of(in.data, in.size), &frame, NULL);
    }
    if (size > 0 && frame.kind == KV_PEER_FRAME_HELLO_REPLY) {
        *ret_reply = kv__peer_hello_reply__unpack(NULL, frame.body.size, frame.body.data);
    }
    kv_buf_deinit(&in);
    return *ret_reply ? 0 : status != 0 ? status : KV_CLOSED;
}

/* Sends the hello on a new connection, and receives the reply. KV_UNSUPPORTED: the other side
 * speaks no TLS. KV_INVALID: a certificate is refused. KV_BUSY: any other failure. */
static int exchange(const struct kv_join_options *options,
                    const char *address,
                    bool with_tls,
                    Kv__PeerHelloReply **ret_reply,
                    struct kv_error *ret_error)
{
    struct channel channel = {.fd = connect_to(address, ret_error)};
    struct kv_error error = {0};
    int status;

    if (channel.fd < 0) {
        return KV_BUSY;
    }
    kv_buf_init(&channel.records, KV_TLS_HANDSHAKE_BYTES_MAX);
    status = with_tls ? shake_hands(&channel, options->tls.keeper, address, &error) : 0;
    if (status == 0) {
        status = send_hello(&channel, options->join, options->client_address);
    }
    if (status == 0) {
        status = receive_reply(&channel, ret_reply, &error);
    }
    close(channel.fd);
    kv_tls_free(channel.tls);
    kv_buf_deinit(&channel.records);
    switch (status) {
    case 0:
        return 0;
    case KV_PERMISSION:
        return kv_error_set(ret_error, KV_INVALID, "cannot join at %s: %s", address, error.message);
    case KV_UNSUPPORTED:
        return kv_error_set(ret_error,
                            KV_UNSUPPORTED,
                            "%s does not answer with TLS: give the members certificates, and "
                            "peer-tls: allow or require",
                            address);
    default:
        return kv_error_set(ret_error, KV_BUSY, "%s is no peer port of a kvd, or is busy", address);
    }
}

/* What one member says. ret_next: the leader, if it is another one. */
static int ask(const struct kv_join_options *options,
               const char *address,
               struct kv_joined *ret_joined,
               char ret_next[KV_PEER_ADDRESS_BYTES],
               struct kv_error *ret_error)
{
    Kv__PeerHelloReply *reply = NULL;
    int status = exchange(options, address, options->tls.mode != KV_TLS_OFF, &reply, ret_error);

    ret_next[0] = '\0';
    if (status == KV_UNSUPPORTED && options->tls.mode == KV_TLS_ALLOW) {
        status = exchange(options, address, false, &reply, ret_error);
    }
    if (!reply) {
        /* Another member may have TLS already. */
        return status == KV_UNSUPPORTED ? KV_BUSY : status;
    }
    if (!reply->join && reply->peer_address[0]) {
        /* A member of release 0.10.0 answers so during its start. The first release has no field
         * for its address. */
        status = kv_error_set(ret_error, KV_BUSY, "the member is starting");
    } else if (!reply->join) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "%s runs a kvd that no node can join: upgrade the cluster first",
                              address);
    } else if (reply->join->node_id != 0) {
        *ret_joined =
            (struct kv_joined){reply->cluster_id, reply->join->node_id, reply->node_id, ""};
        (void)snprintf(ret_joined->member_address, KV_PEER_ADDRESS_BYTES, "%s", address);
        status = 0;
    } else {
        status = kv_error_set(ret_error, KV_BUSY, "%s", reply->reason);
        if (kv_status_retry(reply->join->status) == KV_RETRY_NEVER) {
            status = ret_error->status = KV_INVALID;
        }
        (void)snprintf(ret_next, KV_PEER_ADDRESS_BYTES, "%s", reply->join->leader_address);
    }
    kv__peer_hello_reply__free_unpacked(reply, NULL);
    return status;
}

/* ---------------------------------------------------------------- until it is a member */

int kv_join(const struct kv_join_options *options,
            struct kv_joined *ret_joined,
            struct kv_error *ret_error)
{
    char next[KV_PEER_ADDRESS_BYTES] = "";
    char said[KV_ERROR_MESSAGE_SIZE] = "";
    const char *rest = options->members;
    int status = KV_BUSY;

    while (status == KV_BUSY) {
        char address[KV_PEER_ADDRESS_BYTES];
        struct kv_slice item;
        const bool is_sent_on = next[0] != '\0';

        if (!is_sent_on && !kv_next_item(&rest, &item)) {
            rest = options->members;
            continue;
        }
        (void)snprintf(address,
                       sizeof address,
                       "%.*s",
                       is_sent_on ? (int)strlen(next) : (int)item.size,
                       is_sent_on ? next : (const char *)item.data);
        status = ask(options, address, ret_joined, next, ret_error);
        if (status == KV_BUSY && !next[0]) {
            if (strcmp(said, ret_error->message) != 0) {
                (void)snprintf(said, sizeof said, "%s", ret_error->message);
                KV_LOG(WARN, "join", "waits", "member=%s reason=\"%s\"", address, said);
            }
            (void)poll(NULL, 0, PAUSE_MS);
        }
    }
    return status;
}
