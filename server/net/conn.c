/* One client's connection: socket, buffers, time-outs, accounting. What the bytes mean is the
 * protocol's. Runs on its network thread. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "common/log.h"
#include "server/net/net_internal.h"
#include "tls/crypto.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    /* What a full socket is offered first, from a copy. */
    WAITING_BYTES = 16 * 1024,
    /* Pieces that one write gathers. */
    WRITE_PIECES = 32,
};

/* ---------------------------------------------------------------- life */

void kv_conn_free_if_done(struct kv_conn *conn)
{
    if (conn->closed && conn->n_requests == 0) {
        conn->protocol->deinit(conn);
        kv_usage_conn_deinit(conn);
        kv_client_deinit(conn);
        kv_net_room_release(conn->room);
        kv_tls_peer_release(conn->tls.peer);
        free(conn);
    }
}

static void on_closed(uv_handle_t *handle)
{
    struct kv_conn *conn = handle->data;
    struct kv_net_thread *thread = conn->thread;

    kv_dlist_remove(&thread->conns, &conn->link);
    if (conn->lingering) {
        thread->n_lingering--;
    }
    kv_buf_deinit(&conn->in);
    kv_ahead_drop(conn);
    kv_net_larges_done(conn, kv_output_deinit(&conn->out));
    kv_buf_deinit(&conn->waiting);
    kv_tls_free(conn->tls.session);
    conn->tls.session = NULL;
    conn->protocol_bytes = 0;
    conn->closed = true;
    kv_relief_account(conn);
    atomic_fetch_sub(&thread->server->connections, 1);
    kv_stats_add(&thread->stats.connections, (uint64_t)-1);
    if (conn->protocol->is_brief) {
        kv_acceptor_resume(&conn->port->acceptor);
    }
    kv_conn_free_if_done(conn);
}

static void remove_dirty(struct kv_conn *conn)
{
    struct kv_conn **link = &conn->thread->dirty;

    while (*link && *link != conn) {
        link = &(*link)->next_dirty;
    }
    if (*link) {
        *link = conn->next_dirty;
        if (!conn->next_dirty) {
            conn->thread->dirty_end = link;
        }
    }
    conn->dirty = false;
}

void kv_conn_close(struct kv_conn *conn)
{
    if (conn->closing) {
        return;
    }
    conn->closing = true;
    if (conn->dirty) {
        remove_dirty(conn);
    }
    kv_client_leave(conn);
    kv_share_leave(conn);
    kv_relief_leave(conn);
    kv_socket_close(conn);
    kv_login_abandon(conn);
    kv_usage_stop_waiting(conn);
    conn->protocol->end(conn);
    kv_gate_leave(conn);
    if (conn->is_tls) {
        kv_records_abandon(conn);
    }
    uv_close((uv_handle_t *)&conn->tcp, on_closed);
}

KV_INLINE void kv_conn_request_done(struct kv_conn *conn, struct kv_net_request *request)
{
    if (request->usage.is_followed) {
        kv_usage_end(request);
    }
    conn->memory.request_bytes -= request->held_bytes;
    conn->thread->memory.request_bytes -= request->held_bytes;
    conn->memory.n_requests -= request->held_bytes > 0;
    request->protocol->done(conn, request);
    conn->n_requests--;
    conn->n_subscriptions -= request->is_subscription;
    kv_conn_free_if_done(conn);
}

/* ---------------------------------------------------------------- writing */

size_t kv_conn_unread_bytes(const struct kv_conn *conn)
{
    return kv_output_size(&conn->out) + conn->waiting_bytes;
}

void kv_conn_close_slow(struct kv_conn *conn)
{
    kv_stats_add(&conn->thread->stats.too_slow, 1);
    if (kv_net_thread_may_log(conn->thread)) {
        const struct kv_client_texts texts = kv_client_texts_of(conn);

        KV_LOG(WARN,
               "net",
               "client_too_slow",
               "bytes=%zu nothing_taken_ms=%llu from=%s protocol=%s name=\"%s\" user=\"%s\"",
               kv_conn_unread_bytes(conn),
               (unsigned long long)(uv_now(conn->thread->loop) - conn->took_ms),
               conn->address,
               conn->api->name,
               texts.name,
               texts.user);
    }
    kv_conn_close(conn);
}

bool kv_conn_is_open(const struct kv_conn *conn)
{
    return !conn->closing && !conn->lingering;
}

static void become_dirty(struct kv_conn *conn)
{
    if (!conn->dirty) {
        conn->dirty = true;
        conn->next_dirty = NULL;
        *conn->thread->dirty_end = conn;
        conn->thread->dirty_end = &conn->next_dirty;
    }
}

void kv_conn_put(struct kv_conn *conn, int status)
{
    if (status != 0) {
        kv_conn_close_slow(conn);
        return;
    }
    kv_relief_account(conn);
    if (!conn->dirty && !conn->write_under_way) {
        conn->took_ms = uv_now(conn->thread->loop);
    }
    become_dirty(conn);
}

void kv_conn_put_large(struct kv_conn *conn, struct kv_net_answer *answer)
{
    kv_output_add(&conn->out, answer->large);
    answer->large = NULL;
    kv_conn_put(conn, 0);
}

int kv_conn_put_buffer(struct kv_conn *conn, struct kv_buf *reply, size_t from)
{
    struct kv_net_large *large = calloc(1, sizeof *large);

    if (!large) {
        return KV_NO_MEMORY;
    }
    large->buf = *reply;
    large->from = from;
    kv_buf_init(reply, reply->max_size);
    large->counted_bytes = large->buf.size;
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)large->counted_bytes);
    atomic_fetch_add(&conn->room->reply_bytes, large->counted_bytes);
    kv_output_add(&conn->out, large);
    return 0;
}

int kv_conn_put_shared(struct kv_conn *conn, struct kv_shared *shared, size_t from)
{
    struct kv_net_large *large = calloc(1, sizeof *large);

    if (!large) {
        return KV_NO_MEMORY;
    }
    large->shared = kv_shared_hold(shared);
    large->from = from;
    kv_output_add(&conn->out, large);
    return 0;
}

void kv_conn_count_stream(struct kv_conn *conn, size_t bytes)
{
    struct kv_stream_bytes *count = &conn->stream_bytes[conn->stream_bytes[0].bytes > 0];

    count->bytes += bytes;
    count->until = conn->sent_bytes + kv_conn_unread_bytes(conn);
}

/* So many bytes are with the socket. */
static void note_sent(struct kv_conn *conn, size_t size)
{
    struct kv_stream_bytes *counts = conn->stream_bytes;

    conn->sent_bytes += size;
    conn->took_ms = uv_now(conn->thread->loop);
    kv_stats_add(&conn->thread->stats.sent_bytes, size);
    while (counts[0].bytes > 0 && conn->sent_bytes >= counts[0].until) {
        const size_t bytes = counts[0].bytes;

        counts[0] = counts[1];
        counts[1] = (struct kv_stream_bytes){0};
        conn->protocol->more(conn, bytes);
    }
}

static void on_written(uv_write_t *write, int status)
{
    struct kv_conn *conn = write->data;
    const size_t size = conn->waiting_bytes;

    conn->write_under_way = false;
    conn->waiting_bytes = 0;
    kv_buf_clear(&conn->waiting);
    if (status < 0) {
        kv_conn_close(conn);
    } else if (!conn->closing) {
        note_sent(conn, size);
        become_dirty(conn);
    }
}

/* status: of copying the bytes into `waiting`. */
static void write_waiting(struct kv_conn *conn, int status)
{
    const uv_buf_t all = uv_buf_init((char *)conn->waiting.data, (unsigned)conn->waiting.size);

    conn->write.data = conn;
    conn->write_under_way = true;
    if (status != 0 ||
        uv_write(&conn->write, (uv_stream_t *)&conn->tcp, &all, 1, on_written) != 0) {
        conn->write_under_way = false;
        kv_conn_close(conn);
    }
}

void kv_conn_write_records(struct kv_conn *conn, struct kv_slice records, size_t plain_bytes)
{
    const uv_buf_t all = uv_buf_init((char *)(uintptr_t)records.data, (unsigned)records.size);
    int done;

    if (records.size == 0) {
        return;
    }
    /* Only a handshake writes during a write: its client has answered what it has not read. */
    done = conn->write_under_way ? UV_EPROTO : uv_try_write((uv_stream_t *)&conn->tcp, &all, 1);
    done = done == UV_EAGAIN ? 0 : done;
    if (done < 0) {
        kv_conn_close(conn);
        return;
    }
    conn->thread->written_bytes += records.size;
    if ((size_t)done == records.size) {
        note_sent(conn, plain_bytes);
        return;
    }
    if (done > 0) {
        conn->took_ms = uv_now(conn->thread->loop);
    }
    conn->waiting_bytes = plain_bytes;
    write_waiting(conn,
                  kv_buf_append(&conn->waiting, records.data + done, records.size - (size_t)done));
}

/* The socket is full. It gets a little when it can take it, and then the rest, in turns. */
static void wait_for_socket(struct kv_conn *conn)
{
    uv_buf_t pieces[WRITE_PIECES];
    const unsigned n = kv_output_look(&conn->out, pieces, WRITE_PIECES, WAITING_BYTES);
    int status = 0;

    for (unsigned i = 0; i < n && status == 0; i++) {
        status = kv_buf_append(&conn->waiting, pieces[i].base, pieces[i].len);
    }
    kv_net_larges_done(conn, kv_output_drop(&conn->out, conn->waiting.size));
    conn->waiting_bytes = conn->waiting.size;
    write_waiting(conn, status);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buf);
static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

/* All is written. A close with unread bytes in the socket would reset the connection, and the
 * client might never see our last word: so we read on, for nothing, until it closes. */
static void linger(struct kv_conn *conn)
{
    uv_os_fd_t fd;

    if (conn->is_tls) {
        kv_records_finish(conn);
    }
    /* When that write is done, the next flush comes here again. */
    if (conn->closing || conn->write_under_way) {
        return;
    }
    if (uv_fileno((uv_handle_t *)&conn->tcp, &fd) != 0 || shutdown(fd, SHUT_WR) < 0) {
        kv_conn_close(conn);
        return;
    }
    conn->lingering = true;
    conn->ended_ms = uv_now(conn->thread->loop);
    conn->thread->n_lingering++;
    kv_net_thread_tick_fast(conn->thread);
    kv_ahead_stop(conn);
    if (!conn->reading) {
        conn->reading = uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read) == 0;
    }
}

/* Writes what one connection may write in a turn. */
static void write_some(struct kv_conn *conn)
{
    uv_buf_t pieces[WRITE_PIECES];
    const unsigned n = kv_output_look(&conn->out, pieces, WRITE_PIECES, KV_NET_WRITE_BYTES);
    size_t wanted = 0;
    int done = uv_try_write((uv_stream_t *)&conn->tcp, pieces, n);

    if (done < 0 && done != UV_EAGAIN) {
        kv_conn_close(conn);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        wanted += pieces[i].len;
    }
    if (done > 0) {
        kv_net_larges_done(conn, kv_output_drop(&conn->out, (size_t)done));
        conn->thread->written_bytes += (size_t)done;
        note_sent(conn, (size_t)done);
    }
    if (done < 0 || (size_t)done < wanted) {
        wait_for_socket(conn);
    } else if (kv_output_size(&conn->out) > 0) {
        become_dirty(conn);
    }
    kv_relief_account(conn);
}

static void write_some_sealed(struct kv_conn *conn)
{
    kv_records_write(conn);
    if (!conn->closing && !conn->write_under_way && kv_output_size(&conn->out) > 0) {
        become_dirty(conn);
    }
    kv_relief_account(conn);
}

void kv_conn_flush(struct kv_conn *conn)
{
    if (conn->protocol->fill && !conn->closing && !conn->write_under_way) {
        conn->protocol->fill(conn);
    }
    if (conn->closing || conn->write_under_way) {
        return;
    }
    if (kv_output_size(&conn->out) > 0 && conn->is_tls) {
        write_some_sealed(conn);
    } else if (kv_output_size(&conn->out) > 0) {
        write_some(conn);
    }
    if (conn->closing || kv_conn_unread_bytes(conn) > 0) {
        return;
    }
    if (conn->last_word && !conn->lingering && conn->n_requests == 0) {
        linger(conn);
    }
}

void kv_conn_end(struct kv_conn *conn)
{
    if (conn->closing || conn->last_word) {
        return;
    }
    conn->last_word = true;
    conn->ended_ms = uv_now(conn->thread->loop);
    kv_share_leave(conn);
    kv_login_abandon(conn);
    conn->protocol->end(conn);
    if (!conn->dirty) {
        kv_conn_flush(conn);
    }
}

/* ---------------------------------------------------------------- reading */

void kv_conn_note_refusal(struct kv_conn *conn, const char *reason)
{
    kv_stats_add(&conn->thread->stats.refused, 1);
    if (kv_net_thread_may_log(conn->thread)) {
        KV_LOG(WARN, "net", "client_refused", "reason=\"%s\" from=%s", reason, conn->address);
    }
}

void kv_conn_refuse(struct kv_conn *conn, const struct kv_error *error)
{
    kv_conn_note_refusal(conn, error->message);
    conn->protocol->refuse(conn, error);
    kv_conn_end(conn);
}

static bool may_read(const struct kv_conn *conn)
{
    return !conn->closing && !conn->last_word && !conn->is_busy && !conn->login.attempt &&
           !conn->yields && !conn->usage.queue && !conn->thread->stalled &&
           conn->n_requests - conn->n_subscriptions - conn->n_renewals <
               KV_CONNECTION_REQUESTS_MAX &&
           kv_conn_unread_bytes(conn) < conn->protocol->unread_bytes_max &&
           !kv_relief_holds_requests(conn);
}

/* Handles whole messages in the buffer, until it is empty or the connection has enough under way.
 */
static void take_messages(struct kv_conn *conn)
{
    const uint64_t n_before = conn->thread->stats.requests;
    struct kv_error error;

    if (!kv_conn_is_decided(conn) && may_read(conn)) {
        kv_gate_take(conn);
    }
    if (!kv_conn_is_decided(conn)) {
        return;
    }
    error.message[0] = '\0';
    kv_login_refresh(conn->thread);
    conn->thread->now_ns = conn->thread->server->options.now_ns();
    while (may_read(conn)) {
        int64_t size = conn->protocol->take(
            conn,
            kv_slice_of(conn->in.data + conn->in_start, conn->in.size - conn->in_start),
            &error);

        if (size < 0) {
            error.status = (int)size;
            kv_conn_refuse(conn, &error);
            return;
        }
        if (size == 0) {
            break;
        }
        conn->in_start += (size_t)size;
        if (conn->memory.place != KV_PLACE_NONE) {
            kv_relief_leave_place(conn);
        }
    }
    kv_client_count_requests(conn, conn->thread->stats.requests - n_before);
    if (conn->in_start == conn->in.size) {
        conn->in_start = 0;
        kv_buf_clear(&conn->in);
    } else if (conn->in_start > KV_REQUEST_BYTES_MAX) {
        kv_conn_shrink_input(conn);
    }
}

void *kv_conn_take_input(struct kv_conn *conn, struct kv_slice *rest)
{
    const size_t offset = conn->in.size - rest->size;
    uint8_t *former = conn->in.data;
    /* The offsets stay valid. Pages before the rest cost nothing until they are used. */
    uint8_t *data = malloc(conn->in.capacity);

    if (!data) {
        return NULL;
    }
    memcpy(data + offset, former + offset, rest->size);
    kv_crypto_cleanse(former + offset, rest->size);
    conn->in.data = data;
    rest->data = data + offset;
    return former;
}

int kv_conn_keep_input(struct kv_conn *conn, struct kv_arena *arena, struct kv_slice *rest)
{
    void *input = kv_conn_take_input(conn, rest);
    const int status = input ? kv_arena_adopt(arena, input, conn->in.size) : KV_NO_MEMORY;

    if (status != 0) {
        free(input);
    }
    return status;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buf)
{
    struct kv_conn *conn = handle->data;
    const size_t share = kv_share_left(conn);
    size_t room;
    uint8_t *p;

    (void)suggested;
    if (share == 0) {
        *ret_buf = uv_buf_init(NULL, 0);
        return;
    }
    kv_buf_consume(&conn->in, conn->last_word ? conn->in.size : conn->in_start);
    conn->in_start = 0;
    conn->has_clean_tail = false;
    if (conn->is_tls) {
        *ret_buf = kv_records_room(conn, share);
        return;
    }
    room = conn->in.max_size - conn->in.size;
    p = kv_buf_reserve(&conn->in, conn->read_bytes < room ? conn->read_bytes : room);
    room = p ? conn->in.capacity - conn->in.size : 0;
    *ret_buf = uv_buf_init((char *)p, (unsigned)(room < share ? room : share));
}

/* A message that grows is paid for in memory before it is a request. */
static bool has_room(struct kv_conn *conn)
{
    /* A stranger's large frame can only be refused, so it must not displace those of users. */
    const bool is_unwanted = conn->in.size - conn->in_start > KV_CONTROL_FRAME_BYTES_MAX &&
                             kv_relief_is_short_for_strangers() && kv_login_of(conn)->is_stranger;

    kv_relief_account(conn);
    if ((!is_unwanted && !kv_relief_is_flooding(conn)) || conn->tls.stage != KV_CONN_DECIDED) {
        return true;
    }
    kv_relief_refuse(conn);
    return false;
}

void kv_conn_take(struct kv_conn *conn)
{
    take_messages(conn);
    if (!conn->closing && has_room(conn) && !conn->last_word &&
        (!may_read(conn) || kv_relief_holds_bytes(conn))) {
        kv_conn_pause(conn);
    }
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct kv_conn *conn = stream->data;

    if (n == UV_ENOBUFS && conn->share.bytes == 0) {
        kv_share_await(conn);
        kv_overload_count_unread(conn);
        return;
    }
    if (n == UV_EOF && conn->protocol->half_close && !conn->lingering &&
        (conn->n_requests > 0 || kv_conn_unread_bytes(conn) > 0)) {
        kv_conn_pause(conn);
        conn->protocol->half_close(conn);
        return;
    }
    if (n < 0) {
        kv_conn_close(conn);
        return;
    }
    kv_share_spend(conn, (size_t)n);
    kv_stats_add(&conn->thread->stats.received_bytes, (uint64_t)n);
    if (conn->last_word || conn->closing) {
        return;
    }
    conn->read_ms = uv_now(conn->thread->loop);
    atomic_store_explicit(&conn->client.read_ms, conn->read_ms, memory_order_relaxed);
    conn->client.received_bytes += (size_t)n;
    kv_socket_received(conn, (size_t)n);
    if (conn->is_tls) {
        kv_records_receive(conn, kv_slice_of(buf->base, (size_t)n));
    } else {
        conn->in.size += (size_t)n;
        if ((size_t)n == buf->len && conn->read_bytes < KV_NET_READ_BYTES) {
            conn->read_bytes *= 2;
        }
        kv_conn_take(conn);
    }
    if ((size_t)n < buf->len) {
        kv_overload_drained(conn);
    }
}

void kv_conn_pause(struct kv_conn *conn)
{
    if (conn->reading) {
        uv_read_stop((uv_stream_t *)&conn->tcp);
        conn->reading = false;
    }
}

void kv_conn_yield(struct kv_conn *conn)
{
    if (!conn->closing) {
        conn->yields = true;
        become_dirty(conn);
    }
}

/* The error follows the answers of the commands that were taken. */
static void refuse_pipeline(struct kv_conn *conn)
{
    struct kv_error error;

    if (conn->n_requests == conn->n_subscriptions) {
        error.status = kv_error_set(&error,
                                    KV_BUSY,
                                    "the server has no memory for the rest of this pipeline, which "
                                    "was not done: read the answers while you send, or send fewer "
                                    "commands at once");
        kv_conn_refuse(conn, &error);
    }
}

/* Gives the connection its next input as the socket would, once in a turn. */
static void take_ahead(struct kv_conn *conn)
{
    uv_buf_t room;

    if (kv_share_left(conn) > 0) {
        on_alloc((uv_handle_t *)&conn->tcp, 0, &room);
        on_read(
            (uv_stream_t *)&conn->tcp, room.len > 0 ? kv_ahead_take(conn, room) : UV_ENOMEM, &room);
    }
    kv_conn_yield(conn);
}

void kv_conn_resume(struct kv_conn *conn)
{
    if (conn->reading || !may_read(conn)) {
        return;
    }
    take_messages(conn);
    if (!may_read(conn) || conn->share.is_queued || kv_relief_holds_bytes(conn)) {
        return;
    }
    if (conn->ahead.is_refused) {
        refuse_pipeline(conn);
    } else if (kv_ahead_has_input(&conn->ahead)) {
        take_ahead(conn);
    } else {
        kv_ahead_stop(conn);
        conn->read_ms = uv_now(conn->thread->loop);
        conn->reading = uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read) == 0;
    }
}

/* Its requests wait until it takes something. */
static bool is_stuck(const struct kv_conn *conn)
{
    return kv_conn_unread_bytes(conn) >= conn->protocol->unread_bytes_max ||
           (kv_conn_unread_bytes(conn) > 0 && atomic_load(&conn->room->is_reply_awaited));
}

static bool has_half_message(const struct kv_conn *conn)
{
    return conn->in.size > conn->in_start ||
           (conn->is_tls && kv_tls_has_half_record(conn->tls.session));
}

void kv_conn_check_time(struct kv_conn *conn, uint64_t now_ms)
{
    const struct kv_server_options *options = &conn->thread->server->options;
    const uint64_t limit_ms = options->frame_timeout_ms;
    struct kv_error error;

    kv_recheck_expiry(conn);
    if (conn->closing) {
        return;
    }
    if (conn->last_word) {
        /* One that does not even read its last word has the time of a hello. */
        if (now_ms - conn->ended_ms >=
            (conn->lingering ? options->linger_ms : options->hello_timeout_ms)) {
            kv_conn_close(conn);
        }
        return;
    }
    if (conn->is_choosing && !has_half_message(conn) && kv_gate_keeps_silent(conn, now_ms)) {
        return;
    }
    if (conn->tls.is_newcomer || conn->tls.is_one_too_many) {
        kv_gate_check_time(conn, now_ms);
        return;
    }
    if (conn->login.attempt) {
        return;
    }
    if (conn->is_outside && now_ms - conn->opened_ms >= options->hello_timeout_ms &&
        kv_login_of(conn)->state == KV_LOGIN_NONE && !conn->protocol->is_brief) {
        error.status = kv_gate_refuse_outside(conn, &error);
        kv_conn_refuse(conn, &error);
        return;
    }
    if (conn->protocol->is_brief && !conn->is_busy && now_ms - conn->took_ms >= limit_ms &&
        now_ms - conn->read_ms >= limit_ms) {
        kv_conn_close(conn);
        return;
    }
    if (conn->protocol->buffers_input) {
        kv_ahead_tick(conn, now_ms);
    }
    if (is_stuck(conn) && now_ms - conn->took_ms >= limit_ms &&
        now_ms - conn->ahead.read_ms >= limit_ms) {
        kv_conn_close_slow(conn);
        return;
    }
    if (!conn->greeted && now_ms - conn->opened_ms >= options->hello_timeout_ms) {
        error.status = kv_error_set(&error,
                                    KV_INVALID,
                                    "no %s came within %u ms",
                                    conn->protocol->greeting_name,
                                    options->hello_timeout_ms);
        kv_conn_refuse(conn, &error);
    } else if (has_half_message(conn) && conn->reading && now_ms - conn->read_ms >= limit_ms) {
        error.status = kv_error_set(&error,
                                    KV_INVALID,
                                    "half a %s, and nothing more for %u ms",
                                    conn->protocol->message_name,
                                    options->frame_timeout_ms);
        kv_conn_refuse(conn, &error);
    }
}
