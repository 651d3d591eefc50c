/* A connection from its accept until its protocol gets bytes: the choice between plain and TLS, the
 * handshake on a crypto thread, and the bound on handshakes in progress. detect.c then tells the
 * protocol. */
#include "server/net/net_internal.h"

#include <stdlib.h>
#include <string.h>

/* A crypto thread owns all but `conn` and `submitted_ms` while the job is out. */
struct kv_handshake {
    struct kv_crypto_job job;
    struct kv_conn *conn; /* NULL: it was closed meanwhile */
    bool is_out;
    uint64_t submitted_ms;
    struct kv_tls_keeper *keeper;
    struct kv_tls *tls;
    uint64_t generation;
    struct kv_buf received;
    struct kv_buf to_send;
    int status;
    bool is_revoked; /* with status 0: by a reload during the handshake */
    struct kv_error error;
};

static const struct kv_net_security *security_of(const struct kv_net_thread *thread)
{
    return &thread->server->options.security;
}

static void count(struct kv_conn *conn, enum kv_handshake_result result)
{
    kv_stats_add(&conn->thread->tls.handshakes[result], 1);
}

/* ---------------------------------------------------------------- newcomers */

static void leave_queue(struct kv_conn *conn)
{
    struct kv_conn_tls *tls = &conn->tls;

    if (tls->queue) {
        kv_dlist_remove(tls->queue, &tls->link);
        tls->queue = NULL;
    }
}

/* The node waits for the client. A client that sends byte by byte keeps its place. */
static void join_queue(struct kv_conn *conn, struct kv_dlist *queue)
{
    struct kv_conn_tls *tls = &conn->tls;

    if (tls->queue == queue) {
        return;
    }
    leave_queue(conn);
    tls->queue = queue;
    tls->queued_ms = uv_now(conn->thread->loop);
    kv_dlist_append(queue, &tls->link);
}

static void give_up_place(struct kv_conn *conn)
{
    leave_queue(conn);
    if (conn->tls.is_newcomer) {
        conn->tls.is_newcomer = false;
        atomic_fetch_sub(&conn->thread->server->n_newcomers, 1);
        for (unsigned i = 0; i < KV_NET_PORTS; i++) {
            kv_acceptor_resume(&conn->thread->ports[i].acceptor);
        }
    }
}

static void drop(struct kv_conn *conn, const char *reason)
{
    count(conn, KV_HANDSHAKE_DROPPED);
    kv_conn_note_refusal(conn, reason);
    kv_conn_close(conn);
}

/* Returns the first one that has had its grace. One that waits for a crypto thread is not slow. */
static struct kv_conn *slowest_of(const struct kv_dlist *queue, uint64_t now_ms)
{
    KV_DLIST_FOR_EACH (conn, queue, struct kv_conn, tls.link) {
        if (now_ms - conn->tls.queued_ms < KV_NET_NEWCOMER_GRACE_MS) {
            break;
        }
        if (!conn->tls.handshake || !conn->tls.handshake->is_out) {
            return conn;
        }
    }
    return NULL;
}

static bool is_full(const struct kv_server *server)
{
    /* Newcomers leave half of max-connections to the others. */
    const unsigned half = (server->options.max_connections + 1) / 2;

    return atomic_load_explicit(&server->n_newcomers, memory_order_relaxed) >=
           (half < KV_TLS_HANDSHAKES_MAX ? half : KV_TLS_HANDSHAKES_MAX);
}

static struct kv_conn *find_slowest(const struct kv_net_thread *thread)
{
    struct kv_conn *slowest = slowest_of(&thread->tls.without_hello, uv_now(thread->loop));

    return slowest ? slowest : slowest_of(&thread->tls.with_hello, uv_now(thread->loop));
}

static void become_newcomer(struct kv_conn *conn)
{
    struct kv_net_thread *thread = conn->thread;
    struct kv_conn *slowest = is_full(thread->server) ? find_slowest(thread) : NULL;

    if (slowest) {
        drop(slowest, "too many connections have not begun or finished a handshake");
    }
    conn->tls.is_newcomer = true;
    atomic_fetch_add(&thread->server->n_newcomers, 1);
    join_queue(conn, &thread->tls.without_hello);
}

bool kv_gate_has_room(struct kv_net_port *port)
{
    if (!is_full(port->thread->server) || find_slowest(port->thread)) {
        return true;
    }
    kv_acceptor_pause(&port->acceptor);
    kv_net_thread_tick_fast(port->thread);
    return false;
}

void kv_gate_check_time(struct kv_conn *conn, uint64_t now_ms)
{
    const struct kv_handshake *handshake = conn->tls.handshake;

    if (!conn->tls.is_newcomer) {
        /* One too many, which has not shown its protocol or sent its hello. */
        if (now_ms - conn->opened_ms >= KV_NET_NEWCOMER_GRACE_MS) {
            kv_conn_refuse_one_too_many(conn);
        }
    } else if ((!handshake || !handshake->is_out) &&
               now_ms - conn->opened_ms >= conn->thread->server->options.hello_timeout_ms) {
        drop(conn,
             handshake ? "the TLS handshake was not finished in time"
                       : "the client sent nothing in time");
    }
}

/* The mode of its file protects the Unix socket, and clients have no TLS for it. */
static bool lacks_tls(const struct kv_conn *conn)
{
    return !conn->is_tls && security_of(conn->thread)->tls == KV_TLS_REQUIRE &&
           !kv_conn_is_unix(conn);
}

bool kv_gate_keeps_silent(struct kv_conn *conn, uint64_t now_ms)
{
    if (now_ms - conn->opened_ms < conn->thread->server->options.hello_timeout_ms ||
        conn->tls.stage == KV_CONN_HANDSHAKE || conn->tls.is_one_too_many ||
        kv_login_of(conn)->is_stranger || lacks_tls(conn)) {
        return false;
    }
    give_up_place(conn);
    conn->was_silent = true;
    return true;
}

/* ---------------------------------------------------------------- admission */

int kv_gate_refuse_outside(const struct kv_conn *conn, struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        KV_PERMISSION,
                        "this address is outside of open-to (%s): come by TLS and log in",
                        kv_open_to_name(security_of(conn->thread)->open_to));
}

int kv_gate_check(const struct kv_conn *conn, struct kv_error *ret_error)
{
    if (conn->is_outside && !(conn->is_tls && conn->protocol->checks_login)) {
        return kv_gate_refuse_outside(conn, ret_error);
    }
    if (lacks_tls(conn)) {
        return kv_error_set(
            ret_error, KV_PERMISSION, "this port wants TLS (kvctl --tls --ca FILE)");
    }
    return 0;
}

/* A connection within one machine has the same host at both ends, or comes from loopback. */
static bool may_bring_admin_key(struct kv_conn *conn)
{
    struct sockaddr_storage address = {0};
    char own[KV_SOCKET_ADDRESS_TEXT_BYTES];
    int size = sizeof address;

    if (!conn->protocol->takes_admin_key || !security_of(conn->thread)->is_admin_plain ||
        uv_tcp_getsockname(&conn->tcp, (struct sockaddr *)&address, &size) != 0) {
        return false;
    }
    kv_socket_address_text((const struct sockaddr *)&address, own);
    return kv_open_to_admits(KV_OPEN_TO_LOOPBACK, (const struct sockaddr *)&address) ||
           (strrchr(own, ':') &&
            strncmp(own, conn->address, (size_t)(strrchr(own, ':') - own) + 1) == 0);
}

/* Plain or TLS is settled. Refuses the client, if need be, once its protocol is known too. */
static void decide(struct kv_conn *conn)
{
    struct kv_error error;
    bool is_admitted;

    give_up_place(conn);
    conn->tls.stage = KV_CONN_DECIDED;
    if (conn->is_choosing) {
        return;
    }
    is_admitted = conn->protocol->checks_gate || kv_gate_check(conn, &error) == 0 ||
                  may_bring_admin_key(conn);
    if (conn->tls.is_one_too_many && is_admitted && conn->protocol->takes_admin_key) {
        /* Its hello may have the admin key. The time for that begins now. */
        conn->opened_ms = uv_now(conn->thread->loop);
    } else if (conn->tls.is_one_too_many) {
        kv_conn_refuse_one_too_many(conn);
    } else if (!is_admitted) {
        kv_conn_refuse(conn, &error);
    }
}

/* A plain connection stays a newcomer until its bytes show the protocol. */
static void choose(struct kv_conn *conn)
{
    const bool was_choosing = conn->is_choosing;
    struct kv_error error;
    const int status = was_choosing ? kv_detect_protocol(conn, &error) : 0;

    if (conn->is_choosing) {
        return;
    }
    decide(conn);
    if (conn->closing || conn->last_word) {
        return;
    }
    if (status != 0) {
        kv_conn_refuse(conn, &error);
    } else if (was_choosing && conn->thread->leaving) {
        kv_net_thread_say_goodbye(conn);
    }
}

void kv_gate_enter(struct kv_conn *conn, bool is_one_too_many)
{
    const struct kv_net_security *security = security_of(conn->thread);
    struct sockaddr_storage address = {0};
    int size = sizeof address;

    /* A connection that was reset has no address, and counts as outside. */
    (void)uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&address, &size);
    kv_socket_address_text((const struct sockaddr *)&address, conn->address);
    kv_client_enter(conn);
    conn->is_outside = !kv_open_to_admits(security->open_to, (const struct sockaddr *)&address);
    conn->tls.is_one_too_many = is_one_too_many;
    if (conn->is_outside && address.ss_family == AF_UNSPEC) {
        /* Nobody would read a refusal, and the log would name a wrong reason. */
        kv_conn_close(conn);
    } else if (security->tls == KV_TLS_OFF && is_one_too_many) {
        choose(conn);
    } else if (conn->is_outside || is_one_too_many || lacks_tls(conn) ||
               (security->tls == KV_TLS_ALLOW && !conn->greeted)) {
        /* The others may be plain connections of a pool, which are silent for long. */
        become_newcomer(conn);
    }
}

/* ---------------------------------------------------------------- the handshake */

static void free_handshake(struct kv_handshake *handshake)
{
    kv_tls_free(handshake->tls);
    kv_buf_deinit(&handshake->received);
    kv_buf_deinit(&handshake->to_send);
    free(handshake);
}

/* A reload during the handshake may have revoked the certificate. */
static int verify_if_reloaded(struct kv_handshake *handshake)
{
    const struct kv_tls_peer *peer = kv_tls_peer(handshake->tls);
    struct kv_tls_context *context;
    int status;

    if (!peer || handshake->generation == kv_tls_keeper_generation(handshake->keeper)) {
        return 0;
    }
    context = kv_tls_keeper_get(handshake->keeper, &handshake->generation);
    status = kv_tls_peer_verify(peer, context, &handshake->error);
    kv_tls_context_release(context);
    return status;
}

/* On a crypto thread. */
static void run_step(struct kv_crypto_job *job)
{
    struct kv_handshake *handshake = job->arg;
    struct kv_slice records = kv_slice_of(handshake->received.data, handshake->received.size);

    if (!handshake->tls) {
        struct kv_tls_context *context =
            kv_tls_keeper_get(handshake->keeper, &handshake->generation);

        handshake->status = kv_tls_accept(context, &handshake->tls);
        kv_tls_context_release(context);
        if (handshake->status != 0) {
            kv_error_set(&handshake->error, handshake->status, "no memory for a TLS handshake");
            return;
        }
    }
    handshake->status =
        kv_tls_handshake(handshake->tls, &records, &handshake->to_send, &handshake->error);
    kv_buf_consume(&handshake->received, handshake->received.size - records.size);
    handshake->is_revoked = handshake->status == 0 && verify_if_reloaded(handshake) != 0;
}

static void establish(struct kv_conn *conn, struct kv_handshake *handshake)
{
    struct kv_tls_peer *peer = kv_tls_peer(handshake->tls);

    count(conn, kv_tls_is_resumed(handshake->tls) ? KV_HANDSHAKE_RESUMED : KV_HANDSHAKE_FULL);
    conn->is_tls = true;
    conn->tls.session = handshake->tls;
    handshake->tls = NULL;
    if (peer) {
        conn->tls.peer = kv_tls_peer_hold(peer);
        conn->tls.generation = handshake->generation;
        conn->certificate_user = peer->user;
        if (conn->tls.generation < conn->thread->tls.checked_generation) {
            conn->thread->tls.checked_generation = conn->tls.generation;
        }
    }
    /* A read may complete a record that began in an earlier one. */
    conn->in.max_size += KV_TLS_RECORD_BYTES;
    conn->read_ms = conn->took_ms = uv_now(conn->thread->loop);
    decide(conn);
    if (handshake->is_revoked) {
        kv_recheck_refuse(conn, &handshake->error);
    }
    kv_recheck_expiry(conn);
    if (!conn->closing && !conn->last_word) {
        kv_records_receive(conn, kv_slice_of(handshake->received.data, handshake->received.size));
    }
}

static void finish(struct kv_conn *conn, struct kv_handshake *handshake)
{
    conn->tls.handshake = NULL;
    if (handshake->status == 0) {
        establish(conn, handshake);
    } else {
        count(conn, KV_HANDSHAKE_FAILED);
        kv_conn_note_refusal(conn, handshake->error.message);
        kv_conn_end(conn);
    }
    free_handshake(handshake);
}

static void on_step_done(struct kv_crypto_job *job)
{
    struct kv_handshake *handshake = job->arg;
    struct kv_conn *conn = handshake->conn;
    uint64_t took_ms;

    if (!conn) {
        free_handshake(handshake);
        return;
    }
    handshake->is_out = false;
    conn->is_busy = false;
    /* The node's own work does not count against the client's time. */
    took_ms = uv_now(conn->thread->loop) - handshake->submitted_ms;
    conn->opened_ms += took_ms;
    kv_conn_write_records(conn, kv_slice_of(handshake->to_send.data, handshake->to_send.size), 0);
    if (conn->closing) {
        return;
    }
    kv_buf_clear(&handshake->to_send);
    if (handshake->status != KV_TLS_MORE) {
        finish(conn, handshake);
    } else if (kv_tls_has_client_hello(handshake->tls)) {
        join_queue(conn, &conn->thread->tls.with_hello);
    }
    kv_conn_resume(conn);
}

/* Later bytes wait until the step is done. The connection is still read during the first step, so
 * that a client that gives up cancels its job. Otherwise the retries of clients could keep the
 * queue longer than their timeout. A later step may carry a request, which must outlast a close. */
static void submit_step(struct kv_conn *conn)
{
    struct kv_handshake *handshake = conn->tls.handshake;

    if (handshake->is_out) {
        conn->is_busy = true;
        return;
    }
    if (kv_buf_append(&handshake->received, conn->in.data, conn->in.size) != 0) {
        drop(conn, "no memory for a TLS handshake");
        return;
    }
    kv_buf_clear(&conn->in);
    conn->is_busy = handshake->tls != NULL;
    handshake->is_out = true;
    handshake->submitted_ms = uv_now(conn->thread->loop);
    kv_crypto_submit(conn->thread->tls.inbox, &handshake->job, KV_CRYPTO_CLIENT);
}

static void begin_handshake(struct kv_conn *conn)
{
    struct kv_handshake *handshake = calloc(1, sizeof *handshake);

    if (!handshake) {
        drop(conn, "no memory for a TLS handshake");
        return;
    }
    handshake->job =
        (struct kv_crypto_job){.run = run_step, .done = on_step_done, .arg = handshake};
    handshake->conn = conn;
    handshake->keeper = security_of(conn->thread)->keeper;
    kv_buf_init(&handshake->received, KV_TLS_HANDSHAKE_BYTES_MAX);
    kv_buf_init(&handshake->to_send, KV_TLS_HANDSHAKE_BYTES_MAX);
    if (!conn->tls.is_newcomer) {
        /* It is accepted already, so max-connections bounds it if no room is made. */
        conn->opened_ms = uv_now(conn->thread->loop);
        become_newcomer(conn);
    }
    conn->tls.handshake = handshake;
    conn->tls.stage = KV_CONN_HANDSHAKE;
    submit_step(conn);
}

static void refuse_tls(struct kv_conn *conn)
{
    give_up_place(conn);
    conn->tls.stage = KV_CONN_DECIDED;
    kv_conn_note_refusal(conn, "the client speaks TLS, and the option tls is off");
    kv_conn_put(conn,
                kv_buf_append(&conn->out.small, KV_TLS_NO_TLS_ALERT, KV_TLS_NO_TLS_ALERT_BYTES));
    kv_conn_end(conn);
}

void kv_gate_take(struct kv_conn *conn)
{
    const uint8_t *first = conn->in.data;
    const size_t size = conn->in.size;

    if (size == 0) {
        return;
    }
    if (conn->was_silent) {
        /* The time for a hello begins now. */
        conn->was_silent = false;
        conn->opened_ms = uv_now(conn->thread->loop);
    }
    if (conn->tls.stage == KV_CONN_HANDSHAKE) {
        submit_step(conn);
    } else if (conn->is_tls || first[0] != KV_TLS_FIRST_BYTE || (size > 1 && first[1] != 3) ||
               (size > 2 && first[2] == 0)) {
        /* A hello frame of 790 bytes begins with 16 03 00; TLS has a minor version from 1 on. */
        choose(conn);
    } else if (size > 2 && security_of(conn->thread)->tls == KV_TLS_OFF) {
        refuse_tls(conn);
    } else if (size > 2) {
        begin_handshake(conn);
    }
}

void kv_gate_leave(struct kv_conn *conn)
{
    struct kv_handshake *handshake = conn->tls.handshake;

    give_up_place(conn);
    kv_recheck_forget(conn);
    conn->tls.handshake = NULL;
    if (handshake && handshake->is_out && !kv_crypto_cancel(&handshake->job)) {
        handshake->conn = NULL;
    } else if (handshake) {
        free_handshake(handshake);
    }
}

/* ---------------------------------------------------------------- the thread */

int kv_net_tls_start(struct kv_net_thread *thread)
{
    struct kv_thread_tls *tls = &thread->tls;

    if (security_of(thread)->tls == KV_TLS_OFF) {
        return 0;
    }
    kv_buf_init(&tls->received, KV_NET_READ_BYTES);
    kv_buf_init(&tls->sealed, 2 * KV_NET_SEAL_BYTES);
    if (!kv_buf_reserve(&tls->received, tls->received.max_size) ||
        !kv_buf_reserve(&tls->sealed, tls->sealed.max_size)) {
        return KV_NO_MEMORY;
    }
    return kv_crypto_inbox_open(security_of(thread)->pool, thread->loop, &tls->inbox);
}

void kv_net_tls_stop(struct kv_net_thread *thread)
{
    kv_crypto_inbox_close(thread->tls.inbox);
    thread->tls.inbox = NULL;
    kv_buf_deinit(&thread->tls.received);
    kv_buf_deinit(&thread->tls.sealed);
}
