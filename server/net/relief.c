#include "server/net/relief.h"

#include "common/budget.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "server/net/net_internal.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- accounts */

static void account(struct kv_conn *conn, size_t keep_bytes)
{
    struct kv_conn_memory *memory = &conn->memory;
    size_t bytes = conn->protocol_bytes + conn->out.n_large * sizeof(struct kv_net_large);
    size_t held;

    bytes += conn->ahead.bytes;
    bytes += conn->tls.session || conn->tls.handshake ? KV_NET_TLS_STATE_BYTES : 0;
    bytes += kv_buf_trim(&conn->in, keep_bytes) + kv_buf_trim(&conn->out.small, keep_bytes) +
             kv_buf_trim(&conn->waiting, keep_bytes);
    if (conn->protocol->trim && !conn->closed) {
        bytes += conn->protocol->trim(conn, keep_bytes);
    }
    held = bytes + conn->out.large_bytes;
    if (bytes != memory->buffer_bytes || held != memory->held_bytes) {
        kv_budget_charge(KV_BUDGET_CONNECTIONS, (int64_t)(bytes - memory->buffer_bytes));
        kv_stats_add(&conn->thread->stats.buffered_bytes, bytes - memory->buffer_bytes);
        kv_stats_add(&conn->thread->memory.held_bytes, held - memory->held_bytes);
        memory->buffer_bytes = bytes;
        memory->held_bytes = held;
    }
}

void kv_relief_account(struct kv_conn *conn)
{
    account(conn, KV_CONNECTION_KEEP_BYTES);
}

void kv_relief_leave_place(struct kv_conn *conn)
{
    if (conn->memory.place == KV_PLACE_AWAITED) {
        kv_dlist_remove(&conn->thread->memory.awaiting, &conn->memory.place_link);
    }
    conn->thread->memory.n_places -= conn->memory.place == KV_PLACE_HELD;
    conn->memory.place = KV_PLACE_NONE;
}

void kv_relief_leave(struct kv_conn *conn)
{
    kv_relief_leave_place(conn);
    if (conn->thread->memory.large_reader == conn) {
        conn->thread->memory.large_reader = NULL;
    }
}

/* ---------------------------------------------------------------- slowing */

/* The turn of a large request has this time, and more for the bytes that arrive. */
enum { TURN_MS = 50, TURN_BYTES_PER_MS = 4096 };
/* A connection loses its place after a silence, or when its request takes too long. */
enum { PLACE_SILENT_MS = 500, PLACE_MS = 5000 };

static size_t partial_bytes(const struct kv_conn *conn)
{
    return conn->in.size - conn->in_start;
}

bool kv_relief_holds_requests(const struct kv_conn *conn)
{
    const size_t unread = kv_conn_unread_bytes(conn);

    /* Thousands of connections below the bound in bytes would fill a small node. */
    if (conn->memory.n_requests >= KV_OVERLOAD_SHARE_MIN && kv_budget_calls_for(KV_SHED_CLIENTS)) {
        return true;
    }
    return (conn->memory.request_bytes > KV_CONNECTION_SHORT_BYTES ||
            (unread > KV_CONNECTION_SHORT_BYTES && unread > kv_budget_few_bytes())) &&
           kv_budget_calls_for(KV_SLOW_CLIENTS);
}

/* Thousands of requests that grow together would fill the share before the first is whole. So each
 * connection may use only its part of an eighth of the share, once that eighth is in use. */
static bool needs_place(const struct kv_conn *conn)
{
    const size_t bytes = partial_bytes(conn);

    return bytes >= KV_NET_READ_BYTES_MIN / 2 && bytes <= KV_CONNECTION_KEEP_BYTES &&
           bytes * conn->thread->server->connections > kv_budget_client_share() / 8 &&
           kv_budget_charged(KV_BUDGET_CONNECTIONS) > kv_budget_client_share() / 8 &&
           kv_conn_is_decided(conn);
}

/* A buffer that shrank where it is would leave a hole that is too small for the next one. */
void kv_conn_shrink_input(struct kv_conn *conn)
{
    const size_t size = partial_bytes(conn);
    uint8_t *data = malloc(size);

    if (data) {
        memcpy(data, conn->in.data + conn->in_start, size);
        free(conn->in.data);
        conn->in.data = data;
        conn->in.size = conn->in.capacity = size;
        conn->in_start = 0;
    }
}

/* The connection keeps only the beginning of its request meanwhile. */
static void await_place(struct kv_conn *conn)
{
    kv_conn_shrink_input(conn);
    conn->read_bytes = KV_NET_READ_BYTES_MIN;
    conn->memory.place = KV_PLACE_AWAITED;
    kv_dlist_append(&conn->thread->memory.awaiting, &conn->memory.place_link);
    kv_relief_account(conn);
}

/* The places get a sixteenth of the share: the fewer they are, the sooner each request is whole.
 * There is only one while whole requests take a quarter of the share. Even one can be read faster
 * than the log is written, so there is none while requests that end soon take half of the share. */
static bool has_free_place(const struct kv_net_thread *thread)
{
    const struct kv_thread_memory *memory = &thread->memory;
    const uint64_t share = kv_budget_client_share(), n_threads = thread->server->n_threads;

    if (memory->n_places == 0) {
        return memory->request_bytes * n_threads < share / 2;
    }
    return memory->n_places * KV_CONNECTION_KEEP_BYTES * n_threads < share / 16 &&
           kv_budget_charged(KV_BUDGET_REQUESTS) < share / 4;
}

static void give_places(struct kv_net_thread *thread)
{
    struct kv_thread_memory *memory = &thread->memory;

    while (!kv_dlist_is_empty(&memory->awaiting)) {
        struct kv_conn *conn = KV_DLIST_FIRST(&memory->awaiting, struct kv_conn, memory.place_link);

        if (!has_free_place(thread)) {
            kv_net_thread_tick_fast(thread);
            return;
        }
        kv_relief_leave_place(conn);
        conn->memory.place = KV_PLACE_HELD;
        conn->memory.place_ms = uv_now(thread->loop);
        memory->n_places++;
        kv_conn_resume(conn);
    }
}

/* A slow client must not keep others from a place. */
static void take_old_places(struct kv_net_thread *thread)
{
    const uint64_t now_ms = uv_now(thread->loop);

    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        if (conn->memory.place == KV_PLACE_HELD && (now_ms - conn->read_ms >= PLACE_SILENT_MS ||
                                                    now_ms - conn->memory.place_ms >= PLACE_MS)) {
            kv_relief_leave_place(conn);
        }
    }
}

bool kv_relief_holds_bytes(struct kv_conn *conn)
{
    struct kv_thread_memory *memory = &conn->thread->memory;

    if (conn->memory.place == KV_PLACE_NONE && needs_place(conn)) {
        await_place(conn);
    }
    if (conn->memory.place == KV_PLACE_AWAITED) {
        return true;
    }
    if (memory->large_reader == conn && partial_bytes(conn) < memory->large_since_bytes) {
        memory->large_since_ms = 0;
    }
    conn->memory.is_slowed = partial_bytes(conn) > KV_CONNECTION_KEEP_BYTES &&
                             memory->large_reader != conn && kv_budget_calls_for(KV_SLOW_CLIENTS);
    if (conn->memory.is_slowed) {
        memory->has_slowed = true;
        kv_net_thread_tick_fast(conn->thread);
    }
    return conn->memory.is_slowed;
}

/* Only a whole request frees its buffer. With short turns, all buffers would grow together. */
static bool keeps_turn(const struct kv_net_thread *thread)
{
    const struct kv_thread_memory *memory = &thread->memory;
    const size_t bytes = memory->large_reader ? partial_bytes(memory->large_reader) : 0;

    return bytes > 0 && bytes >= memory->large_since_bytes &&
           uv_now(thread->loop) - memory->large_since_ms <
               TURN_MS + (bytes - memory->large_since_bytes) / TURN_BYTES_PER_MS;
}

/* As many go on as can double their buffers within room_bytes. Of the others, the one that has
 * waited longest gets the next turn. */
static void resume_slowed(struct kv_net_thread *thread, int64_t room_bytes)
{
    struct kv_conn *oldest = NULL;

    thread->memory.has_slowed = false;
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        if (!conn->memory.is_slowed || conn->closing) {
            continue;
        }
        room_bytes -= 2 * (int64_t)conn->in.capacity;
        if (room_bytes < 0) {
            thread->memory.has_slowed = true;
            oldest = !oldest || conn->read_ms < oldest->read_ms ? conn : oldest;
        } else {
            conn->memory.is_slowed = false;
            kv_conn_resume(conn);
        }
    }
    if (keeps_turn(thread)) {
        return;
    }
    thread->memory.large_reader = NULL;
    if (oldest && kv_budget_charged(KV_BUDGET_REQUESTS) < kv_budget_client_share() / 4) {
        thread->memory.large_reader = oldest;
        thread->memory.large_since_ms = uv_now(thread->loop);
        thread->memory.large_since_bytes = partial_bytes(oldest);
        oldest->memory.is_slowed = false;
        kv_conn_resume(oldest);
    }
}

/* ---------------------------------------------------------------- closing */

static bool forbids_growth(const struct kv_conn *conn)
{
    return kv_budget_calls_for(conn->write_under_way ? KV_STOP_FLOODS : KV_STOP_GROWTH);
}

bool kv_relief_is_flooding(const struct kv_conn *conn)
{
    return conn->memory.buffer_bytes > 2 * KV_CONNECTION_SHORT_BYTES && forbids_growth(conn);
}

bool kv_relief_is_short_for_strangers(void)
{
    return kv_budget_client_bytes() > kv_budget_few_bytes();
}

void kv_relief_refuse(struct kv_conn *conn)
{
    struct kv_error error;

    error.status = kv_error_set(
        &error, KV_BUSY, "the server has no memory left for large frames: try again later");
    kv_conn_refuse(conn, &error);
}

/* With the large replies that wait behind an earlier one, or are on their way from the core. */
static uint64_t holding_of(const struct kv_conn *conn)
{
    const uint64_t replies = atomic_load_explicit(&conn->room->reply_bytes, memory_order_relaxed);

    return conn->memory.buffer_bytes + conn->out.shared_bytes + replies;
}

static bool has_stopped_reading(const struct kv_conn *conn)
{
    const struct kv_net_thread *thread = conn->thread;
    const uint64_t since_ms =
        kv_max_u64(conn->took_ms, conn->ahead.is_refused ? conn->ahead.read_ms : 0);

    return kv_conn_unread_bytes(conn) > KV_CONNECTION_KEEP_BYTES &&
           uv_now(thread->loop) - since_ms >= thread->server->options.hello_timeout_ms;
}

static bool has_backlog(const struct kv_conn *conn)
{
    return kv_conn_unread_bytes(conn) >= KV_NET_LARGE_BYTES;
}

/* The places have a bound, and their requests end soon. */
static bool is_beyond_place(const struct kv_conn *conn)
{
    return conn->memory.place != KV_PLACE_HELD || holding_of(conn) > KV_CONNECTION_SHORT_BYTES;
}

/* Tells whether a connection may be closed. */
typedef bool conn_filter(const struct kv_conn *conn);

/* NULL: none holds more than an ordinary client. */
static struct kv_conn *find_fullest(const struct kv_net_thread *thread, conn_filter *filter)
{
    struct kv_conn *fullest = NULL;
    uint64_t most = KV_CONNECTION_SPARED_BYTES;

    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        if (!conn->closing && holding_of(conn) > most && filter(conn)) {
            fullest = conn;
            most = holding_of(conn);
        }
    }
    return fullest;
}

/* The backlog is freed now, so that others are not closed for it in this turn. */
static void close_with_backlog(struct kv_conn *conn)
{
    kv_socket_drop_unsent(conn);
    kv_conn_close_slow(conn);
    kv_net_larges_done(conn, kv_output_drop(&conn->out, kv_output_size(&conn->out)));
    account(conn, 0);
}

/* A client that holds most by the request that it is sending hears why. */
static void close_for_memory(struct kv_conn *conn)
{
    /* Otherwise the protocol may be working on the bytes. */
    const bool awaits_bytes =
        conn->reading || conn->memory.is_slowed || conn->memory.place == KV_PLACE_AWAITED;

    if (awaits_bytes && !conn->is_busy && !conn->yields && !conn->last_word &&
        conn->tls.stage == KV_CONN_DECIDED && partial_bytes(conn) >= holding_of(conn) / 4) {
        kv_relief_refuse(conn);
        conn->in_start = conn->in.size = 0;
        account(conn, 0);
    } else {
        close_with_backlog(conn);
    }
}

/* Some memory comes back only when the handles have closed, so the loop counts for itself. */
static void close_fullest(struct kv_net_thread *thread, int64_t bytes, conn_filter *filter)
{
    struct kv_conn *conn;

    for (unsigned n = 0; bytes > 0 && n < KV_RELIEF_CLOSES_MAX; n++) {
        conn = find_fullest(thread, filter);
        if (!conn) {
            return;
        }
        bytes -= (int64_t)holding_of(conn);
        /* A client that blocks in a send can then read its answers, and learns what was done. */
        if (conn->ahead.bytes > 0 && !conn->ahead.is_refused) {
            kv_ahead_refuse(conn);
        } else {
            close_for_memory(conn);
        }
    }
}

static void trim_all(struct kv_net_thread *thread)
{
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        account(conn, 0);
    }
}

static bool holds_less_than_mean(const struct kv_net_thread *thread)
{
    const struct kv_server *server = thread->server;
    uint64_t bytes = 0;

    for (unsigned i = 0; i < server->n_threads; i++) {
        bytes += atomic_load_explicit(&server->threads[i].memory.held_bytes, memory_order_relaxed);
    }
    return thread->memory.held_bytes * server->n_threads < bytes;
}

void kv_relief_backlog_grew(struct kv_conn *conn)
{
    struct kv_net_thread *thread = conn->thread;
    struct kv_conn *fullest = NULL;

    if (!forbids_growth(conn) ||
        (holds_less_than_mean(thread) && !kv_budget_calls_for(KV_STOP_GROWTH))) {
        return;
    }
    if (thread->memory.n_searches++ < KV_RELIEF_CLOSES_MAX) {
        fullest = find_fullest(thread, has_backlog);
    }
    if (fullest && holding_of(fullest) > holding_of(conn)) {
        close_for_memory(fullest);
    } else {
        close_with_backlog(conn);
    }
}

/* Returns how many bytes closed connections must free. Half of the requests' bytes do not count,
 * because requests end by themselves. Those of a claimed write do not count at all: its execution
 * shrinks the share for a moment. An eighth of the replies' bytes does not count either.
 * Several threads admit replies at the same time, so admitted replies can exceed the share. */
static int64_t excess_bytes(const struct kv_server *server)
{
    const uint64_t requests = kv_budget_charged(KV_BUDGET_REQUESTS);
    const uint64_t claimed = kv_min_u64(requests, atomic_load(&server->claimed_bytes));
    const uint64_t spared =
        claimed + (requests - claimed) / 2 + kv_budget_charged(KV_BUDGET_REPLIES) / 8;

    return (int64_t)(kv_budget_client_bytes() - spared) - (int64_t)kv_budget_client_share();
}

/* Receive buffers have a bound, so only send queues can take the sockets far beyond their share. */
static void close_unsent(struct kv_net_thread *thread, int64_t bytes)
{
    KV_DLIST_FOR_EACH (conn, &thread->conns, struct kv_conn, link) {
        if (bytes > 0 && conn->socket.unsent_bytes >= KV_NET_LARGE_BYTES) {
            bytes -= conn->socket.held_bytes;
            close_with_backlog(conn);
        }
    }
}

void kv_relief_turn(struct kv_net_thread *thread)
{
    const uint64_t socket_bytes = kv_sockets_turn(thread);

    if (socket_bytes > 0 && kv_budget_calls_for(KV_CLOSE_UNSENT)) {
        close_unsent(thread, (int64_t)socket_bytes);
    }
    give_places(thread);
    thread->memory.n_searches = 0;
    /* The http port has only small buffers. */
    if (!kv_budget_calls_for(KV_SHED_CLIENTS) || thread->server->options.logins_of ||
        holds_less_than_mean(thread)) {
        return;
    }
    trim_all(thread);
    close_fullest(thread, excess_bytes(thread->server), is_beyond_place);
}

void kv_relief_tick(struct kv_net_thread *thread)
{
    const bool is_short = kv_budget_calls_for(KV_SLOW_CLIENTS);
    const int64_t replies_over =
        (int64_t)kv_budget_charged(KV_BUDGET_REPLIES) - (int64_t)kv_net_read_replies_max();
    const int64_t all_over =
        (int64_t)kv_budget_client_bytes() - (int64_t)(kv_budget_client_share() / 2);
    /* Input that was read ahead may fill that half. It is no reason to close a connection. */
    const int64_t held_over = all_over - (int64_t)atomic_load(&thread->server->ahead_bytes);

    if (is_short || kv_budget_is_idle()) {
        trim_all(thread);
    }
    if (kv_budget_is_idle()) {
        kv_net_batch_free_spare(thread);
    }
    close_fullest(thread, replies_over > held_over ? replies_over : held_over, has_stopped_reading);
    if (!kv_dlist_is_empty(&thread->memory.awaiting)) {
        take_old_places(thread);
    }
    if (thread->memory.has_slowed) {
        resume_slowed(thread, -all_over);
    }
}
