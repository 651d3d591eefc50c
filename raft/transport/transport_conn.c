/* One socket: reading frames, queueing and writing them. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/log.h"
#include "proto/frame.h"
#include "proto/peer.pb-c.h"
#include "raft/transport/transport_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    IN_BYTES_MAX = 1024 * 1024,
    PONG_QUEUE_BYTES_MAX = 4096, /* who does not read them needs no more */
    WRITE_PIECE_BYTES = 256 * 1024,
    /* Of messages in one turn. A few compressed bytes can be many, and each is copied twice more.
     */
    TURN_BYTES = KV_COPY_BYTES_MAX,
};

struct kv_peer_conn *kv_peer_conn_new(struct kv_transport *transport, bool accepted)
{
    struct kv_peer_conn *conn = calloc(1, sizeof *conn);

    if (!conn || uv_tcp_init(transport->loop, &conn->tcp) != 0) {
        free(conn);
        return NULL;
    }
    conn->transport = transport;
    conn->accepted = accepted;
    conn->tcp.data = conn;
    conn->state = KV_PEER_CONN_HELLO;
    conn->opened_ms = conn->last_alive_ms = conn->last_busy_ms = kv_transport_now_ms(transport);
    conn->turn = transport->turn;
    conn->queue_bytes_max = KV_PEER_QUEUE_BYTES_MAX;
    kv_buf_init(&conn->in, IN_BYTES_MAX);
    kv_buf_init(&conn->urgent, KV_PEER_QUEUE_BYTES_MAX);
    kv_buf_init(&conn->ordered, 2 * KV_PEER_QUEUE_BYTES_MAX);
    kv_buf_init(&conn->writing, 2 * KV_PEER_QUEUE_BYTES_MAX);
    kv_peer_assembly_init(&conn->assemblies[0]);
    kv_peer_assembly_init(&conn->assemblies[1]);
    conn->next = transport->conns;
    transport->conns = conn;
    transport->n_handles++;
    transport->n_accepted += accepted;
    kv_transport_tend_soon(transport);
    return conn;
}

static void on_closed(uv_handle_t *handle)
{
    struct kv_peer_conn *conn = handle->data;
    struct kv_transport *transport = conn->transport;
    struct kv_peer_conn **at = &transport->conns;

    while (*at != conn) {
        at = &(*at)->next;
    }
    *at = conn->next;
    kv_peer_tls_release(conn->tls);
    kv_buf_deinit(&conn->in);
    kv_buf_deinit(&conn->urgent);
    kv_buf_deinit(&conn->ordered);
    kv_buf_deinit(&conn->writing);
    kv_peer_assembly_deinit(&conn->assemblies[0]);
    kv_peer_assembly_deinit(&conn->assemblies[1]);
    free(conn);
    kv_transport_handle_closed(transport);
}

void kv_peer_conn_close(struct kv_peer_conn *conn, bool reset)
{
    struct kv_peer_link *link = conn->link;

    if (conn->closing) {
        return;
    }
    conn->closing = true;
    conn->link = NULL;
    conn->transport->n_accepted -= conn->accepted;
    uv_close((uv_handle_t *)&conn->tcp, on_closed);
    if (!link) {
        return;
    }
    link->stats.messages_dropped += conn->n_messages;
    if (link->in == conn) {
        link->in = NULL;
    } else if (link->bulk_in == conn) {
        link->bulk_in = NULL;
    } else if (link->bulk_out == conn) {
        link->bulk_out = NULL;
    } else if (link->out == conn) {
        link->out = NULL;
        kv_transport_link_lost(link, reset);
    }
}

void kv_peer_conn_give_up(struct kv_peer_conn *conn, const char *reason)
{
    if (conn->accepted) {
        kv_transport_refuse(conn->transport, conn->remote, reason);
    } else {
        kv_peer_conn_failed(conn, reason);
    }
    kv_peer_conn_close(conn, false);
}

/* ---------------------------------------------------------------- writing */

size_t kv_peer_conn_queued(const struct kv_peer_conn *conn)
{
    return conn->urgent.size + conn->ordered.size - conn->ordered_sent + conn->writing.size;
}

/* End of the frames that begin before `limit`, from offset on; counts the messages that end there.
 */
static size_t
frames_end(const struct kv_buf *buf, size_t offset, size_t limit, size_t *ret_n_messages)
{
    *ret_n_messages = 0;
    while (offset < buf->size && offset < limit) {
        *ret_n_messages += (buf->data[offset + 9] & KV_PEER_FRAME_LAST) != 0;
        offset += KV_PEER_FRAME_HEADER_BYTES + kv_get_u32(buf->data + offset + 4);
    }
    return offset;
}

/* How much of the ordered frames may go now. */
static size_t write_allowance(struct kv_peer_conn *conn)
{
    struct kv_transport *transport = conn->transport;
    size_t available;

    /* Only a bulk connection has some before it is ready. */
    if (conn->state != KV_PEER_CONN_READY || conn->ordered_sent == conn->ordered.size) {
        return 0;
    }
    if (!conn->is_bulk) {
        return WRITE_PIECE_BYTES;
    }
    available = kv_peer_throttle_available(&conn->link->throttle, kv_transport_now_ms(transport));
    if (available == 0) {
        kv_transport_wake(transport, kv_peer_throttle_wait_ms(&conn->link->throttle));
    }
    return available < WRITE_PIECE_BYTES ? available : WRITE_PIECE_BYTES;
}

static void on_written(uv_write_t *write, int status)
{
    struct kv_peer_conn *conn = write->data;

    conn->write_under_way = false;
    kv_buf_clear(&conn->writing);
    if (status < 0) {
        kv_peer_conn_close(conn, status == UV_ECONNRESET || status == UV_EPIPE);
    } else {
        conn->last_alive_ms = kv_transport_now_ms(conn->transport);
        kv_peer_conn_flush(conn);
    }
}

/* What the socket did not take at once is copied, so that the queues may go on growing. */
static void
write_rest(struct kv_peer_conn *conn, const uv_buf_t *bufs, unsigned n_bufs, size_t done)
{
    uv_buf_t rest;

    for (unsigned i = 0; i < n_bufs; i++) {
        size_t skip = done < bufs[i].len ? done : bufs[i].len;

        done -= skip;
        if (kv_buf_append(&conn->writing, bufs[i].base + skip, bufs[i].len - skip) != 0) {
            kv_peer_conn_close(conn, false);
            return;
        }
    }
    rest = uv_buf_init((char *)conn->writing.data, (unsigned)conn->writing.size);
    conn->write.data = conn;
    conn->write_under_way = true;
    if (uv_write(&conn->write, (uv_stream_t *)&conn->tcp, &rest, 1, on_written) != 0) {
        conn->write_under_way = false;
        kv_peer_conn_close(conn, true);
    }
}

/* Urgent frames first, then a piece of the ordered ones. False: nothing is left, or the socket is
 * full. */
static bool flush_some(struct kv_peer_conn *conn)
{
    size_t n_messages;
    size_t end = frames_end(&conn->ordered,
                            conn->ordered_sent,
                            conn->ordered_sent + write_allowance(conn),
                            &n_messages);
    uv_buf_t bufs[2] = {
        uv_buf_init((char *)conn->urgent.data, (unsigned)conn->urgent.size),
        uv_buf_init((char *)conn->ordered.data + conn->ordered_sent,
                    (unsigned)(end - conn->ordered_sent)),
    };
    size_t total;
    int done;

    if (conn->tls && kv_peer_tls_seal(conn->tls, bufs) != 0) {
        kv_peer_conn_give_up(conn, "its frames cannot be encrypted");
        return false;
    }
    total = bufs[0].len + bufs[1].len;
    if (total == 0) {
        return false;
    }
    done = uv_try_write((uv_stream_t *)&conn->tcp, bufs, 2);
    if (done < 0 && done != UV_EAGAIN) {
        kv_peer_conn_close(conn, done == UV_ECONNRESET || done == UV_EPIPE);
        return false;
    }
    if (conn->link) {
        conn->link->stats.bytes_sent += total;
    }
    if (conn->is_bulk && conn->link) {
        kv_peer_throttle_take(&conn->link->throttle, end - conn->ordered_sent);
    }
    conn->n_messages -= n_messages + conn->n_urgent_messages;
    conn->n_urgent_messages = 0;
    if ((size_t)(done < 0 ? 0 : done) < total) {
        write_rest(conn, bufs, 2, done < 0 ? 0 : (size_t)done);
    }
    kv_buf_clear(&conn->urgent);
    conn->ordered_sent = end;
    if (conn->ordered_sent == conn->ordered.size) {
        kv_budget_clear(&conn->ordered);
        conn->ordered_sent = 0;
    }
    return !conn->write_under_way;
}

void kv_peer_conn_flush(struct kv_peer_conn *conn)
{
    if (conn->tls && kv_peer_tls_is_busy(conn->tls)) {
        return;
    }
    while (!conn->closing && !conn->write_under_way && flush_some(conn)) {
    }
}

int kv_peer_conn_send_message(struct kv_peer_conn *conn,
                              enum kv_peer_frame_kind kind,
                              const ProtobufCMessage *message)
{
    uint8_t packed[KV_PEER_HELLO_BYTES_MAX];
    struct kv_slice piece = {packed, protobuf_c_message_get_packed_size(message)};

    if (piece.size > sizeof packed) {
        return KV_TOO_LARGE;
    }
    protobuf_c_message_pack(message, packed);
    return kv_peer_frame_append(&conn->urgent, kind, &piece, 1, false);
}

static void send_pong(struct kv_peer_conn *conn)
{
    if (conn->urgent.size < PONG_QUEUE_BYTES_MAX) {
        (void)!kv_peer_frame_append(&conn->urgent, KV_PEER_FRAME_PONG, NULL, 0, false);
    }
}

/* ---------------------------------------------------------------- reading */

static void receive_message(struct kv_peer_conn *conn, const struct kv_peer_frame *frame)
{
    struct kv_transport *transport = conn->transport;
    struct kv_peer_assembly *assembly = &conn->assemblies[frame->kind != KV_PEER_FRAME_URGENT];
    struct kv_slice message;
    struct kv_error error;
    int status = kv_peer_assembly_add(assembly, frame, &message, &error);

    if (status < 0) {
        kv_transport_refuse(transport, conn->remote, error.message);
        kv_peer_conn_close(conn, false);
    } else if (status == 1) {
        conn->taken_bytes += message.size;
        conn->link->stats.messages_received++;
        transport->delivering = message.size > KV_COPY_BYTES_MAX ? assembly : NULL;
        transport->handler.receive(
            transport->handler.arg, conn->link->id, message.data, message.size);
        transport->delivering = NULL;
    }
}

/* False: the frame does not belong here. */
static bool receive_frame(struct kv_peer_conn *conn, const struct kv_peer_frame *frame)
{
    if (conn->state == KV_PEER_CONN_HELLO) {
        if (conn->accepted && frame->kind == KV_PEER_FRAME_HELLO) {
            kv_peer_conn_receive_hello(conn, frame->body);
            return true;
        }
        if (!conn->accepted && frame->kind == KV_PEER_FRAME_HELLO_REPLY) {
            kv_peer_conn_receive_hello_reply(conn, frame->body);
            return true;
        }
        return false;
    }
    switch (frame->kind) {
    case KV_PEER_FRAME_ORDERED:
    case KV_PEER_FRAME_URGENT:
    case KV_PEER_FRAME_BULK:
        if (!conn->accepted || conn->is_bulk != (frame->kind == KV_PEER_FRAME_BULK)) {
            return false;
        }
        receive_message(conn, frame);
        return true;
    case KV_PEER_FRAME_PING:
        send_pong(conn);
        return true;
    case KV_PEER_FRAME_PONG:
        return true;
    default:
        return false;
    }
}

void kv_peer_conn_receive(struct kv_peer_conn *conn)
{
    size_t offset = 0;

    while (!conn->closing) {
        struct kv_peer_frame frame;
        struct kv_error error = {0};
        int64_t size = 0;

        if (conn->taken_bytes < TURN_BYTES) {
            size = kv_peer_frame_peek(
                kv_slice_of(conn->in.data + offset, conn->in.size - offset), &frame, &error);
        } else {
            uv_read_stop((uv_stream_t *)&conn->tcp);
            conn->is_held = true;
            conn->held_turn = conn->transport->turn;
        }
        if (size == 0) {
            kv_buf_consume(&conn->in, offset);
            return;
        }
        if (size < 0 || !receive_frame(conn, &frame)) {
            kv_transport_refuse(conn->transport,
                                conn->remote,
                                size < 0 ? error.message : "a frame that does not belong there");
            kv_peer_conn_close(conn, false);
            return;
        }
        offset += (size_t)size;
    }
}

void kv_peer_conn_turn(struct kv_peer_conn *conn)
{
    conn->taken_bytes = 0;
    if (!conn->is_held || conn->closing) {
        return;
    }
    kv_transport_wake(conn->transport, 0);
    /* The first call comes before the next poll. */
    if (conn->transport->turn - conn->held_turn < 2) {
        return;
    }
    conn->is_held = false;
    kv_peer_conn_receive(conn);
    if (!conn->is_held && !conn->closing && kv_peer_conn_resume_reading(conn) != 0) {
        kv_peer_conn_close(conn, false);
    }
}

static struct kv_buf *input_of(struct kv_peer_conn *conn)
{
    return conn->tls ? kv_peer_tls_input(conn->tls) : &conn->in;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buf)
{
    struct kv_buf *in = input_of(handle->data);
    size_t room = in->max_size - in->size;
    uint8_t *p = room ? kv_buf_reserve(in, suggested < room ? suggested : room) : NULL;

    *ret_buf = uv_buf_init((char *)p, p ? (unsigned)(in->capacity - in->size) : 0);
}

static void on_end(struct kv_peer_conn *conn, bool reset)
{
    if (conn->accepted || conn->state == KV_PEER_CONN_READY) {
        kv_peer_conn_close(conn, reset);
    } else if (conn->tls && !kv_peer_tls_has_answered(conn->tls)) {
        /* Releases without TLS take a ClientHello for a corrupt frame. */
        kv_peer_conn_lacks_tls(conn);
    } else {
        kv_peer_conn_failed(conn, "it closed the connection before it answered");
        kv_peer_conn_close(conn, reset);
    }
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct kv_peer_conn *conn = stream->data;

    (void)buf;
    if (n < 0) {
        on_end(conn, n == UV_EOF || n == UV_ECONNRESET);
        return;
    }
    if (n == 0) {
        return;
    }
    input_of(conn)->size += (size_t)n;
    conn->last_alive_ms = kv_transport_now_ms(conn->transport);
    if (conn->link) {
        conn->link->stats.bytes_received += (uint64_t)n;
    }
    if (conn->tls) {
        kv_peer_tls_receive(conn);
    } else if (conn->accepted && !conn->is_sniffed) {
        kv_peer_tls_sniff(conn);
    } else {
        kv_peer_conn_receive(conn);
    }
}

int kv_peer_conn_resume_reading(struct kv_peer_conn *conn)
{
    return uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read) == 0 ? 0 : KV_IO;
}

int kv_peer_conn_start_reading(struct kv_peer_conn *conn)
{
    struct sockaddr_storage address = {0};
    int size = sizeof address;
    char name[sizeof conn->remote];

    uv_tcp_nodelay(&conn->tcp, 1);
    uv_tcp_keepalive(&conn->tcp, 1, 30);
    snprintf(conn->remote, sizeof conn->remote, "?");
    if (uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&address, &size) == 0 &&
        uv_ip_name((const struct sockaddr *)&address, name, sizeof name) == 0) {
        /* An IPv4 address that came by a socket of IPv6 is written as one. */
        snprintf(conn->remote,
                 sizeof conn->remote,
                 "%s",
                 strncmp(name, "::ffff:", 7) == 0 ? name + 7 : name);
    }
    conn->is_outside =
        !kv_open_to_admits(conn->transport->options.open_to, (const struct sockaddr *)&address);
    return kv_peer_conn_resume_reading(conn);
}
