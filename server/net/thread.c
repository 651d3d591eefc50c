/* A network thread: its loop, its batches to the core, the answers that come back. */
#include "common/assert.h"
#include "common/inline.h"
#include "common/log.h"
#include "common/memory/blocks.h"
#include "server/machine/store/shards/table.h"
#include "server/net/calls/calls.h"
#include "server/net/net_internal.h"
#include "server/net/pipeline/pipeline_sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TICK_MS = 500, TICK_FAST_MS = 20, LOG_LINES_PER_SECOND = 10 };

/* ---------------------------------------------------------------- to the core */

/* Hands the batch over, or keeps it and stops reading while the ring is full. */
static void send_batch(struct kv_net_thread *thread)
{
    struct kv_net_batch *batch = thread->batch;

    if (!batch) {
        return;
    }
    if (!batch->first) {
        /* Nothing of it came to be a request; its memory serves again, but for what waits there. */
        if (atomic_load_explicit(&batch->references, memory_order_relaxed) == 1) {
            kv_net_batch_empty(batch);
        } else {
            (void)kv_net_batch_charge(batch);
            thread->batch = NULL;
            kv_net_batch_release(batch);
        }
        return;
    }
    (void)kv_net_batch_charge(batch);
    thread->stalled = !kv_ring_put(&thread->to_core, batch);
    if (!thread->stalled) {
        thread->batch = NULL;
        if (!thread->gathering) {
            kv_wakeup_send(&thread->server->wake);
        }
    }
}

void kv_net_thread_gather(struct kv_net_thread *thread)
{
    /* The core looks into the ring at once. */
    thread->gathering = true;
    send_batch(thread);
    thread->gathering = false;
}

KV_INLINE struct kv_net_batch *kv_net_thread_batch(struct kv_net_thread *thread)
{
    if (thread->batch && thread->batch->arena.used_bytes >= KV_NET_BATCH_BYTES) {
        send_batch(thread);
    }
    if (!thread->batch) {
        thread->batch = kv_net_batch_new(thread);
    }
    return thread->batch;
}

struct kv_net_batch *kv_net_thread_batch_alone(struct kv_net_thread *thread)
{
    struct kv_net_batch *batch;

    send_batch(thread);
    if (thread->batch && thread->batch->first) {
        /* The ring is full: it goes with the others. */
        return thread->batch;
    }
    batch = kv_net_batch_make_alone(thread);
    if (batch) {
        if (thread->batch) {
            kv_net_batch_recycle(thread->batch);
        }
        thread->batch = batch;
    }
    return batch;
}

void kv_net_thread_send(struct kv_net_thread *thread)
{
    send_batch(thread);
}

void kv_net_thread_add(struct kv_net_thread *thread, struct kv_net_item *item)
{
    struct kv_net_batch *batch = thread->batch;

    if (batch->last) {
        batch->last->next = item;
    } else {
        batch->first = item;
    }
    batch->last = item;
}

/* Calls fn for every connection; fn may close the one it is given. */
static void for_each(struct kv_net_thread *thread, void (*fn)(struct kv_conn *conn))
{
    KV_DLIST_FOR_EACH_SAFE (conn, &thread->conns, struct kv_conn, link) {
        fn(conn);
    }
}

/* ---------------------------------------------------------------- from the core */

static struct kv_slice bytes_of(const struct kv_net_answers *answers,
                                const struct kv_net_answer *answer)
{
    const struct kv_buf *bytes = answer->large ? &answer->large->buf : &answers->bytes;

    return answer->shared ? kv_slice_of(answer->shared->data, answer->shared->size)
                          : kv_slice_of(bytes->data + answer->offset, answer->size);
}

/* Gives the answer its rendered size. The result is valid until the next call. */
static KV_APART struct kv_slice render_packed(struct kv_net_answers *answers,
                                              struct kv_net_answer *answer)
{
    const struct kv_net_request *request = answer->request;
    struct kv_buf *to = &answers->rendered;

    kv_buf_clear(to);
    if (!kv_buf_reserve(to, answer->size) ||
        request->protocol->reply_packed(request, bytes_of(answers, answer), to) != 0) {
        kv_out_of_memory("an answer to a client");
    }
    answer->size = to->size;
    request->conn->thread->taken_bytes += to->size;
    return kv_buf_slice(to);
}

/* A client of another protocol reaches another node only by a new connection. One that only writes
 * may stay, since this node forwards its writes. */
static void leave_stalled_node(struct kv_conn *conn)
{
    if (!conn->protocol->has_hints && kv_conn_is_open(conn) &&
        kv_net_thread_status(conn->thread)->stall.blocks_reads) {
        conn->protocol->goodbye(
            conn, KV_NO_LEADER, "this server's disk is stalled: use another", "");
    }
}

static void
take_answer(struct kv_net_answers *answers, struct kv_net_answer *answer, uint64_t now_ns)
{
    struct kv_net_request *request = answer->request;
    struct kv_conn *conn = request->conn;
    const struct kv_slice bytes =
        answer->is_packed ? render_packed(answers, answer) : bytes_of(answers, answer);

    if (request->usage.is_followed) {
        kv_usage_answer(answer);
    }
    kv_activity_note_answer(answer, now_ns);
    request->protocol->answer(conn, answer, bytes);
    if (answer->is_counted) {
        kv_conn_count_stream(conn, answer->size);
    }
    kv_shared_release(answer->shared);
    if (answer->large) {
        kv_net_large_done(conn, answer->large);
    }
    if (answer->final && answer->code == KV__CODE__NO_LEADER) {
        leave_stalled_node(conn);
    }
    if (answer->final) {
        kv_conn_request_done(conn, request);
        kv_net_batch_recycle(request->batch);
    }
}

/* A protocol may copy each answer, also one that many connections share. A buffer that grows for it
 * is copied, too. */
static size_t copy_bytes_of(const struct kv_net_answer *answer)
{
    const struct kv_conn *conn = answer->request->conn;
    const struct kv_buf *out = &conn->out.small;

    if (conn->closing) {
        return 0;
    }
    return answer->size + (answer->size > out->capacity - out->size ? out->size : 0);
}

/* The requests of deep pipelines exceed the cache, and an answer touches most of its request. */
static void prefetch_request(const struct kv_net_answers *answers, size_t i)
{
    enum { LINE_BYTES = 64 };

    if (i < answers->n_answers) {
        const char *request = (const char *)answers->answers[i].request;

#pragma GCC unroll 8
        for (size_t at = 0; at < sizeof(struct kv_net_request); at += LINE_BYTES) {
            __builtin_prefetch(request + at);
        }
    }
}

/* A turn takes only so many bytes, and the rest waits for the next. */
static void take_answers(struct kv_net_thread *thread)
{
    enum { TAKEN_TURN_BYTES = 8 * KV_MIB, READ_AHEAD_BYTES = KV_MIB, PREFETCHED_ANSWERS = 4 };
    const uint64_t now_ns = thread->server->options.now_ns();

    thread->now_ns = now_ns;
    while (thread->taking || (thread->taking = kv_ring_take(&thread->from_core))) {
        struct kv_net_answers *answers = thread->taking;

        kv_login_refresh(thread);
        kv_slow_refresh(thread);
        while (answers->n_taken < answers->n_answers) {
            struct kv_net_answer *answer = &answers->answers[answers->n_taken];

            prefetch_request(answers, answers->n_taken + PREFETCHED_ANSWERS);
            if (thread->taken_bytes >= TAKEN_TURN_BYTES) {
                kv_wakeup_send(&thread->wake);
                return;
            }
            thread->has_read_ahead = !thread->has_read_ahead && answer->size > READ_AHEAD_BYTES &&
                                     !answer->shared && answer->request->protocol->read_ahead;
            if (thread->has_read_ahead) {
                answer->request->protocol->read_ahead(answer, bytes_of(answers, answer));
                thread->taken_bytes = TAKEN_TURN_BYTES;
                continue;
            }
            thread->taken_bytes += copy_bytes_of(answer);
            answers->n_taken++;
            take_answer(answers, answer, now_ns);
        }
        thread->taking = NULL;
        kv_net_answers_recycle(thread, answers);
    }
}

/* Those that had too much under way, and have less now, are read again. */
static void resume_answered(struct kv_net_thread *thread)
{
    for (struct kv_conn *conn = thread->dirty, *next; conn; conn = next) {
        next = conn->next_dirty;
        kv_conn_resume(conn);
    }
}

/* Each has its share of the turn. When there is more to write the next turn comes at once. */
static void flush_dirty(struct kv_net_thread *thread)
{
    /* Refusals that wait behind the budget would no longer be quick. */
    const size_t bytes_max =
        (thread->overload.is_overloaded ? KV_OVERLOAD_WRITE_TURNS : 1) * KV_NET_WRITE_TURN_BYTES;

    thread->written_bytes = 0;
    while (thread->dirty && thread->dirty->flushed_turn != thread->turn &&
           thread->written_bytes < bytes_max) {
        struct kv_conn *conn = thread->dirty;

        thread->dirty = conn->next_dirty;
        if (!thread->dirty) {
            thread->dirty_end = &thread->dirty;
        }
        conn->dirty = conn->yields = false;
        conn->flushed_turn = thread->turn;
        kv_conn_flush(conn);
        kv_conn_resume(conn);
    }
    if (thread->dirty) {
        kv_wakeup_send(&thread->wake);
    }
}

/* ---------------------------------------------------------------- the end */

void kv_net_thread_say_goodbye(struct kv_conn *conn)
{
    struct kv_server *server = conn->thread->server;
    char address[sizeof server->goodbye_address];

    /* Before the handshake has ended, the client could not read a goodbye. */
    if (conn->thread->tls.inbox && conn->tls.stage != KV_CONN_DECIDED) {
        kv_conn_close(conn);
        return;
    }
    /* The goodbye follows the first bytes, in their protocol. */
    if (conn->is_choosing) {
        return;
    }
    uv_mutex_lock(&server->lock);
    memcpy(address, server->goodbye_address, sizeof address);
    uv_mutex_unlock(&server->lock);
    kv_login_refresh(conn->thread);
    conn->protocol->goodbye(conn,
                            KV_SHUTTING_DOWN,
                            "this server is shutting down: use another",
                            kv_login_of(conn)->is_stranger ? "" : address);
}

static void close_ports(struct kv_net_thread *thread)
{
    for (unsigned i = 0; i < KV_NET_PORTS; i++) {
        kv_acceptor_close(&thread->ports[i].acceptor, NULL);
    }
}

static void say_goodbye_to_calls(struct kv_conn *conn)
{
    if (conn->calls) {
        kv_net_thread_say_goodbye(conn);
    }
}

void kv_server_end_calls(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        if (server->threads[i].running) {
            atomic_store(&server->threads[i].ends_calls, true);
            kv_wakeup_send(&server->threads[i].wake);
        }
    }
}

static void leave(struct kv_net_thread *thread)
{
    if (thread->leaving) {
        return;
    }
    thread->leaving = true;
    close_ports(thread);
    for_each(thread, kv_net_thread_say_goodbye);
}

static void end(struct kv_net_thread *thread)
{
    atomic_store(&thread->ended, true);
    kv_wakeup_send(&thread->server->wake);
}

/* Ends when the last client has gone, or has had its time. Handles stay: the core may still wake
 * them. */
static void check_stop(struct kv_net_thread *thread)
{
    if (thread->stopping_ms == 0) {
        return;
    }
    if (kv_dlist_is_empty(&thread->conns)) {
        if (thread->server->is_single) {
            end(thread);
        } else {
            uv_stop(thread->loop);
        }
    } else if (uv_now(thread->loop) - thread->stopping_ms >= thread->server->options.linger_ms) {
        for_each(thread, kv_conn_close);
    }
}

void kv_net_thread_tick_fast(struct kv_net_thread *thread)
{
    uv_timer_set_repeat(&thread->timer, TICK_FAST_MS);
    /* A restart at each call would put the tick off for as long as calls come. */
    if (uv_timer_get_due_in(&thread->timer) > TICK_FAST_MS) {
        uv_timer_again(&thread->timer);
    }
}

void kv_net_thread_deliver(struct kv_net_thread *thread)
{
    take_answers(thread);
    resume_answered(thread);
}

static void check_time(struct kv_conn *conn)
{
    kv_login_refresh(conn->thread);
    if (atomic_load_explicit(&conn->client.is_killed, memory_order_relaxed)) {
        kv_conn_close(conn);
    }
    kv_conn_check_time(conn, uv_now(conn->thread->loop));
    if (conn->protocol->tick && kv_conn_is_open(conn)) {
        conn->protocol->tick(conn);
    }
}

static void resume_ports(struct kv_net_thread *thread)
{
    for (unsigned i = 0; i < KV_NET_PORTS; i++) {
        kv_acceptor_resume(&thread->ports[i].acceptor);
    }
}

/* The node's users are known before the first request passes. */
static void end_loading(struct kv_net_thread *thread)
{
    kv_login_refresh(thread);
    thread->is_loading = false;
    resume_ports(thread);
    for_each(thread, check_time);
}

static void on_wake(void *arg)
{
    struct kv_net_thread *thread = arg;

    if (thread->is_loading && atomic_load(&thread->server->has_node)) {
        end_loading(thread);
    }
    kv_net_thread_deliver(thread);
    if (atomic_exchange(&thread->is_tick_due, false)) {
        for_each(thread, check_time);
        kv_activity_tick(thread);
    }
    if (atomic_load(&thread->leave) || atomic_load(&thread->stop)) {
        leave(thread);
    } else if (atomic_exchange(&thread->ends_calls, false)) {
        close_ports(thread);
        for_each(thread, say_goodbye_to_calls);
    }
    if (atomic_load(&thread->stop) && thread->stopping_ms == 0) {
        thread->stopping_ms = uv_now(thread->loop);
        kv_net_thread_tick_fast(thread);
    }
}

/* ---------------------------------------------------------------- turns and ticks */

/* The end of each turn: what was decoded goes to the core, what was answered to the clients. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct kv_net_thread *thread = prepare->data;
    bool was_stalled = thread->stalled;

    kv_calls_turn(thread);
    send_batch(thread);
    if (was_stalled && !thread->stalled) {
        for_each(thread, kv_conn_resume);
        send_batch(thread);
    }
    for (const struct kv_api_slot *slot = thread->apis; slot->api; slot++) {
        if (slot->api->turn) {
            slot->api->turn(thread);
        }
    }
    kv_recheck_turn(thread);
    thread->turn++;
    thread->taken_bytes = 0;
    kv_shares_turn(thread);
    flush_dirty(thread);
    /* A connection that closed while it was written to has left something for the core. */
    send_batch(thread);
    kv_relief_turn(thread);
    check_stop(thread);
}

static void on_timer(uv_timer_t *timer)
{
    struct kv_net_thread *thread = timer->data;
    bool is_fast;

    for_each(thread, check_time);
    kv_activity_tick(thread);
    kv_relief_tick(thread);
    resume_ports(thread);
    is_fast = thread->is_hurried || thread->n_lingering > 0 || thread->stopping_ms > 0 ||
              thread->stalled || thread->memory.has_slowed;
    uv_timer_set_repeat(timer, is_fast ? TICK_FAST_MS : TICK_MS);
}

__attribute__((cold, noinline)) static void copy_status(struct kv_net_thread *thread,
                                                        unsigned version)
{
    uv_mutex_lock(&thread->server->lock);
    thread->status = thread->server->status;
    uv_mutex_unlock(&thread->server->lock);
    thread->status_version = version;
}

KV_INLINE const struct kv_node_status *kv_net_thread_status(struct kv_net_thread *thread)
{
    const unsigned version =
        atomic_load_explicit(&thread->server->status_version, memory_order_acquire);

    if (thread->status_version != version) {
        copy_status(thread, version);
    }
    return &thread->status;
}

bool kv_net_thread_may_log(struct kv_net_thread *thread)
{
    uint64_t second = uv_now(thread->loop) / 1000;

    if (thread->log_second != second) {
        if (thread->logged > LOG_LINES_PER_SECOND) {
            KV_LOG(WARN,
                   "net",
                   "lines_left_out",
                   "count=%u",
                   thread->logged - (unsigned)LOG_LINES_PER_SECOND);
        }
        thread->log_second = second;
        thread->logged = 0;
    }
    return thread->logged++ < LOG_LINES_PER_SECOND;
}

/* ---------------------------------------------------------------- life */

static void on_connection(void *arg)
{
    struct kv_net_port *port = arg;

    if (port->thread->is_loading && !port->api->serves_loading) {
        kv_acceptor_pause(&port->acceptor);
        return;
    }
    for (int i = 0; i < KV_ACCEPTS_PER_TURN && kv_conn_accept(port); i++) {
    }
}

static void run(void *arg)
{
    struct kv_net_thread *thread = arg;

    kv_blocks_add_thread();
    uv_run(thread->loop, UV_RUN_DEFAULT);
    end(thread);
}

static int make_rings(struct kv_net_thread *thread)
{
    int status = kv_ring_init(&thread->to_core, KV_NET_RING_SLOTS);

    status = status ? status : kv_ring_init(&thread->from_core, KV_NET_RING_SLOTS);
    return status ? status : kv_ring_init(&thread->spare, KV_NET_SPARE_SLOTS);
}

/* Each listens that has a socket. */
static int open_ports(struct kv_net_thread *thread)
{
    for (unsigned i = 0; i < KV_NET_PORTS; i++) {
        struct kv_net_port *port = &thread->ports[i];
        const int fd = port->listen_fd;

        port->listen_fd = -1;
        if (fd >= 0 &&
            kv_acceptor_start(&port->acceptor, thread->loop, fd, on_connection, port) != 0) {
            return KV_IO;
        }
    }
    return 0;
}

static int make_handles(struct kv_net_thread *thread)
{
    int rv;

    thread->prepare.data = thread->timer.data = thread->alarm.data = thread;
    kv_login_thread_start(thread);
    kv_usage_thread_start(thread);
    kv_slow_tick(thread);
    if (kv_net_tls_start(thread) != 0 || open_ports(thread) != 0) {
        return KV_IO;
    }
    rv = uv_prepare_init(thread->loop, &thread->prepare);
    rv = rv ? rv : uv_timer_init(thread->loop, &thread->timer);
    rv = rv ? rv : uv_timer_init(thread->loop, &thread->alarm);
    rv = rv ? rv : kv_wakeup_init(&thread->wake, thread->loop, on_wake, thread);
    rv = rv ? rv : uv_prepare_start(&thread->prepare, on_prepare);
    rv = rv ? rv : uv_timer_start(&thread->timer, on_timer, TICK_MS, TICK_MS);
    return rv == 0 ? 0 : KV_IO;
}

int kv_net_thread_start(struct kv_net_thread *thread)
{
    bool is_single = thread->server->is_single;
    int status = make_rings(thread);

    if (status != 0 || (!is_single && uv_loop_init(&thread->own_loop) != 0)) {
        return KV_NO_MEMORY;
    }
    thread->loop = is_single ? thread->server->options.loop : &thread->own_loop;
    thread->loop_open = true;
    status = make_handles(thread);
    if (status == 0 && !is_single && uv_thread_create(&thread->thread, run, thread) != 0) {
        status = KV_IO;
    }
    thread->running = status == 0;
    return status;
}

void kv_net_thread_stop(struct kv_net_thread *thread)
{
    if (thread->running) {
        atomic_store(&thread->stop, true);
        kv_wakeup_send(&thread->wake);
    }
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle)) {
        uv_close(handle, NULL);
    }
}

/* The core's loop goes on to run, and sees them closed. */
static void close_single(struct kv_net_thread *thread)
{
    close_handle((uv_handle_t *)&thread->prepare, NULL);
    close_handle((uv_handle_t *)&thread->timer, NULL);
    close_handle((uv_handle_t *)&thread->alarm, NULL);
}

void kv_net_thread_join(struct kv_net_thread *thread)
{
    if (thread->running && !thread->server->is_single) {
        uv_thread_join(&thread->thread);
    }
    thread->running = false;
    if (!thread->loop_open) {
        return;
    }
    thread->loop_open = false;
    kv_net_tls_stop(thread);
    kv_login_thread_stop(thread);
    kv_usage_thread_stop(thread);
    if (thread->wake.fd >= 0) {
        kv_wakeup_close(&thread->wake, NULL);
    }
    for (unsigned i = 0; i < KV_NET_PORTS; i++) {
        kv_acceptor_close(&thread->ports[i].acceptor, NULL);
    }
    if (thread->server->is_single) {
        close_single(thread);
        return;
    }
    uv_walk(thread->loop, close_handle, NULL);
    uv_run(thread->loop, UV_RUN_DEFAULT);
    KV_ASSERT(uv_loop_close(thread->loop) == 0);
}

static void drop_request(struct kv_net_request *request)
{
    kv_conn_request_done(request->conn, request);
    kv_net_batch_release(request->batch);
}

static void drop_answers(struct kv_net_thread *thread, struct kv_net_answers *answers)
{
    for (size_t i = answers->n_taken; i < answers->n_answers; i++) {
        kv_shared_release(answers->answers[i].shared);
        if (answers->answers[i].large) {
            kv_large_put(&thread->server->larges, answers->answers[i].large);
        }
        if (answers->answers[i].final) {
            drop_request(answers->answers[i].request);
        }
    }
    kv_net_answers_free(answers);
}

static void drop_batch(struct kv_net_batch *batch)
{
    for (struct kv_net_item *item = batch->first, *next; item; item = next) {
        next = item->next;
        if (item->type == KV_ITEM_REQUEST) {
            drop_request(item->request);
        } else {
            kv_net_batch_release(item->request->batch);
        }
    }
    kv_net_batch_release(batch);
}

void kv_net_thread_free(struct kv_net_thread *thread)
{
    void *entry;

    for (unsigned i = 0; i < KV_NET_PORTS; i++) {
        if (thread->ports[i].listen_fd >= 0) {
            close(thread->ports[i].listen_fd);
        }
    }
    if (thread->taking) {
        drop_answers(thread, thread->taking);
    }
    while ((entry = kv_ring_take(&thread->from_core))) {
        drop_answers(thread, entry);
    }
    if (thread->filling) {
        drop_answers(thread, thread->filling);
    }
    while ((entry = kv_ring_take(&thread->to_core))) {
        drop_batch(entry);
    }
    if (thread->batch) {
        drop_batch(thread->batch);
    }
    while ((entry = kv_ring_take(&thread->spare))) {
        kv_net_answers_free(entry);
    }
    kv_calls_shared_free(thread->calls);
    kv_pipeline_sessions_free(thread);
    kv_directory_release(thread->login.directory);
    kv_shard_table_release(thread->shards);
    kv_net_batch_free_spare(thread);
    kv_ring_deinit(&thread->to_core);
    kv_ring_deinit(&thread->from_core);
    kv_ring_deinit(&thread->spare);
}
