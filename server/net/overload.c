#include "server/net/overload.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "proto/wire.h"
#include "server/net/net_internal.h"

#include <string.h>
#include <sys/ioctl.h>

enum { FIELD_ID = 1, FIELD_FIRST_COMMAND = 16, MEAN_FRAMES = 8 };

/* ---------------------------------------------------------------- the backlog */

/* The other commands keep sessions, leases and the cluster alive. Looks only at command_case. */
static bool is_about_data(const Kv__Request *request)
{
    return kv_command_flags(request) & KV_IN_TXN;
}

static size_t waiting_of(const struct kv_conn_backlog *backlog)
{
    return backlog->n_unread + backlog->n_submitted + backlog->n_unsent;
}

/* A connection counts for no more than its client may have in progress. The rest of a longer
 * pipeline gets back pressure. */
static void recount(struct kv_conn *conn)
{
    struct kv_conn_backlog *backlog = &conn->backlog;
    struct kv_thread_overload *overload = &conn->thread->overload;
    const size_t n =
        kv_min_size(waiting_of(backlog) + backlog->n_refused, KV_CONNECTION_REQUESTS_MAX);

    overload->n_active += (size_t)(n > 0) - (backlog->n_counted > 0);
    overload->backlog += n - backlog->n_counted;
    backlog->n_counted = n;
}

void kv_overload_begin(struct kv_net_request *request)
{
    const struct kv_op *op = &request->op;
    const bool waits = op->cls == KV_COMMAND_WRITE && kv_command_waits(op->request);

    /* A stream, or a pop that waits, takes as long as its client wants. */
    if (!request->is_stream && !waits && is_about_data(op->request)) {
        request->is_backlog = true;
        request->conn->backlog.n_submitted++;
        recount(request->conn);
    }
}

void kv_overload_end(struct kv_net_request *request)
{
    struct kv_conn *conn = request->conn;

    if (request->is_backlog) {
        conn->backlog.n_submitted--;
        /* A full socket is the client's overload. */
        conn->backlog.n_unsent += kv_conn_is_open(conn) && !conn->write_under_way;
        conn->thread->overload.n_answered++;
        recount(conn);
    }
}

void kv_overload_sent(struct kv_conn *conn)
{
    conn->backlog.n_unsent = 0;
    recount(conn);
}

void kv_overload_drained(struct kv_conn *conn)
{
    conn->backlog.n_unread = 0;
    recount(conn);
}

void kv_overload_forget_refused(struct kv_conn *conn)
{
    conn->backlog.n_refused = 0;
    recount(conn);
}

void kv_overload_count_unread(struct kv_conn *conn)
{
    struct kv_conn_backlog *backlog = &conn->backlog;
    /* An incomplete frame shows that the rest is no crowd of small ones. */
    const size_t frame_bytes = kv_max_size(backlog->frame_bytes, conn->in.size - conn->in_start);
    uv_os_fd_t fd;
    int bytes;

    if (backlog->frame_bytes > 0 && uv_fileno((uv_handle_t *)&conn->tcp, &fd) == 0 &&
        ioctl(fd, FIONREAD, &bytes) == 0) {
        backlog->n_unread = (size_t)bytes / frame_bytes;
        recount(conn);
    }
}

static void note_frame_size(struct kv_conn *conn, size_t size)
{
    struct kv_conn_backlog *backlog = &conn->backlog;
    const size_t mean = backlog->frame_bytes ? backlog->frame_bytes : size;

    backlog->frame_bytes = (mean * (MEAN_FRAMES - 1) + size + MEAN_FRAMES - 1) / MEAN_FRAMES;
}

static void count_read(struct kv_conn *conn, size_t n)
{
    conn->backlog.n_unread -= kv_min_size(n, conn->backlog.n_unread);
    recount(conn);
}

/* ---------------------------------------------------------------- the decision */

static size_t backlog_of_others(const struct kv_net_thread *thread)
{
    const struct kv_server *server = thread->server;
    size_t sum = 0;

    for (unsigned i = 0; i < server->n_threads; i++) {
        if (&server->threads[i] != thread) {
            sum +=
                atomic_load_explicit(&server->threads[i].overload.published, memory_order_relaxed);
        }
    }
    return sum;
}

/* A burst, or a stall of the disk, empties the queue again within a window. Overload does not. */
static void end_window(struct kv_net_thread *thread, uint64_t window_ms)
{
    struct kv_thread_overload *overload = &thread->overload;
    const size_t others = kv_min_size(backlog_of_others(thread), KV_OVERLOAD_BACKLOG_MIN);
    const size_t answered = overload->n_answered * KV_OVERLOAD_WAIT_MS / window_ms;

    overload->limit = kv_max_size(KV_OVERLOAD_BACKLOG_MIN - others, answered);
    overload->share = overload->limit / kv_max_size(overload->n_active, 1);
    overload->is_overloaded = overload->has_refused || overload->least_backlog > overload->limit;
    overload->began_ns = thread->now_ns;
    overload->least_backlog = overload->backlog;
    overload->n_answered = 0;
    atomic_store_explicit(&overload->refuses, overload->has_refused, memory_order_relaxed);
    overload->has_refused = false;
}

void kv_overload_turn(struct kv_net_thread *thread)
{
    struct kv_thread_overload *overload = &thread->overload;
    const uint64_t window_ms = (thread->now_ns - overload->began_ns) / 1000000;

    atomic_store_explicit(&overload->published, overload->backlog, memory_order_relaxed);
    overload->least_backlog = kv_min_size(overload->least_backlog, overload->backlog);
    overload->refusal_size = 0;
    if (window_ms >= KV_OVERLOAD_WINDOW_MS) {
        end_window(thread, window_ms);
    }
}

/* Returns how many requests of the connection are too many. */
static size_t excess(const struct kv_conn *conn)
{
    const struct kv_thread_overload *overload = &conn->thread->overload;
    const size_t own = kv_min_size(waiting_of(&conn->backlog), KV_CONNECTION_REQUESTS_MAX);

    if (!overload->is_overloaded || overload->backlog <= overload->limit ||
        own <= overload->share) {
        return 0;
    }
    return own - overload->share;
}

size_t kv_overload_excess_bytes(struct kv_conn *conn)
{
    if (!conn->thread->overload.is_overloaded) {
        return 0;
    }
    kv_overload_count_unread(conn);
    return kv_min_size(excess(conn) * conn->backlog.frame_bytes, KV_OVERLOAD_READ_BYTES);
}

/* ---------------------------------------------------------------- refusals */

/* What a refusal needs of a Request. */
struct head {
    uint64_t id;
    Kv__Request__CommandCase command;
};

/* Reads a packed Request. False: it does not end with its only command. */
static inline bool peek(struct kv_slice rest, struct head *ret_head)
{
    uint64_t id = 0;
    uint64_t tag;
    uint64_t number;

    while (kv_varint_take(&rest, &tag) && kv_varint_take(&rest, &number)) {
        if (tag >> 3 >= FIELD_FIRST_COMMAND) {
            *ret_head = (struct head){id, (Kv__Request__CommandCase)(uint16_t)(tag >> 3)};
            return (tag & 7) == KV_WIRE_BYTES && tag >> 3 <= UINT16_MAX && number == rest.size;
        }
        if ((tag & 7) == KV_WIRE_VARINT) {
            id = tag >> 3 == FIELD_ID ? number : id;
        } else if ((tag & 7) == KV_WIRE_BYTES && number <= rest.size) {
            rest = (struct kv_slice){rest.data + number, rest.size - number};
        } else {
            break;
        }
    }
    return false;
}

/* The answer to a range may be a stream, which ends in another frame. */
static bool may_refuse(Kv__Request__CommandCase command)
{
    Kv__Request request;

    request.command_case = command;
    return command != KV__REQUEST__COMMAND_RANGE && is_about_data(&request);
}

static void pack_refusal(struct kv_net_thread *thread)
{
    struct kv_thread_overload *overload = &thread->overload;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    hint.limit = (char *)(uintptr_t) "backlog";
    hint.limit_value = overload->limit;
    reply.code = KV__CODE__BUSY;
    reply.message = (char *)(uintptr_t) "the node is overloaded";
    reply.hint = &hint;
    reply.revision = atomic_load_explicit(&thread->server->revision, memory_order_acquire);
    KV_ASSERT(kv__reply__get_packed_size(&reply) <= sizeof overload->refusal);
    overload->refusal_size = kv__reply__pack(&reply, overload->refusal);
}

static int
append_refusal(const struct kv_thread_overload *overload, uint64_t id, struct kv_buf *out)
{
    uint8_t *frame = kv_buf_reserve(
        out, KV_FRAME_HEADER_BYTES + KV_STREAM_ID_BYTES_MAX + sizeof overload->refusal);
    size_t size;

    if (!frame) {
        return KV_NO_MEMORY;
    }
    size = kv_stream_id_pack(id, frame + KV_FRAME_HEADER_BYTES);
    /* A copy of a fixed size needs no call. */
    memcpy(frame + KV_FRAME_HEADER_BYTES + size, overload->refusal, sizeof overload->refusal);
    size += overload->refusal_size;
    kv_frame_write_header(frame, KV_FRAME_REPLY, 0, size);
    out->size += KV_FRAME_HEADER_BYTES + size;
    return 0;
}

/* Takes the body of the first frame, if that is a whole request without compression. */
static bool take_plain_request(struct kv_slice *in, struct kv_slice *ret_body)
{
    size_t size;

    if (in->size < KV_FRAME_HEADER_BYTES || kv_get_u32(in->data + 4) != KV_FRAME_REQUEST) {
        return false;
    }
    size = kv_get_u32(in->data);
    if (size > kv_min_size(in->size - KV_FRAME_HEADER_BYTES, KV_REQUEST_BYTES_MAX)) {
        return false;
    }
    *ret_body = (struct kv_slice){in->data + KV_FRAME_HEADER_BYTES, size};
    *in = (struct kv_slice){ret_body->data + size, in->size - KV_FRAME_HEADER_BYTES - size};
    return true;
}

/* Refuses one request, and those at the front of `rest` with the same command, n_max in all. */
static void refuse_run(struct kv_conn *conn, struct head first, size_t n_max, struct kv_slice *rest)
{
    struct kv_net_thread *thread = conn->thread;
    struct kv_slice in = *rest;
    struct kv_slice body;
    struct head head = first;
    size_t n = 0;
    int status;

    if (thread->overload.refusal_size == 0) {
        pack_refusal(thread);
    }
    do {
        status = append_refusal(&thread->overload, head.id, &conn->out.small);
        *rest = in;
    } while (++n < n_max && status == 0 && take_plain_request(&in, &body) && peek(body, &head) &&
             head.command == first.command);
    thread->overload.has_refused = true;
    conn->backlog.n_refused += n;
    count_read(conn, n - 1);
    kv_share_await(conn);
    kv_stats_add(&thread->stats.requests, n);
    kv_stats_add(&thread->stats.codes[KV__CODE__BUSY], n);
    kv_conn_put(conn, status);
}

void kv_overload_count_request(struct kv_conn *conn, size_t body_bytes)
{
    note_frame_size(conn, KV_FRAME_HEADER_BYTES + body_bytes);
    count_read(conn, 1);
}

bool kv_overload_refuses(struct kv_conn *conn, struct kv_slice body, struct kv_slice *rest)
{
    /* The estimate of the unread requests must not hit a client that has only a few. */
    const bool has_many =
        conn->backlog.n_submitted + conn->backlog.n_unsent >= KV_OVERLOAD_SHARE_MIN;
    const size_t n_max = has_many ? excess(conn) : 0;
    struct head head;

    kv_overload_count_request(conn, body.size);
    /* The decoding has other answers for a stranger, and for a malformed request. */
    if (n_max == 0 || !peek(body, &head) || !may_refuse(head.command) ||
        kv_login_of(conn)->is_stranger) {
        return false;
    }
    refuse_run(conn, head, n_max, rest);
    return true;
}
