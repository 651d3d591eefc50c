/* TLS on a connection between nodes. Handshakes and the checks after a reload run on the crypto
 * threads. Records are sealed and opened on the loop. */
#include "raft/io/tls_keeper.h"
#include "raft/transport/transport_internal.h"
#include "tls/tls.h"

#include <stdlib.h>

enum {
    READ_BYTES = 256 * 1024, /* of records at a time: they fit into conn->in beside a frame */
    SNIFF_BYTES = 12,
};

/* The TLS state of a connection. It outlives the connection while a job is running. A handshake job
 * owns `tls`, both buffers and the result. A check owns `context` and the result. */
struct kv_peer_tls {
    struct kv_peer_conn *conn; /* NULL: it is freed */
    struct kv_tls *tls;
    struct kv_buf received;
    struct kv_buf sealed;
    uint64_t generation; /* of the context that has verified the other side */
    bool has_answered;   /* the other side has sent bytes */
    bool has_client_hello;
    bool is_established;
    bool has_job;
    struct kv_crypto_job job;
    uint64_t submitted_ms;
    struct kv_tls_context *context; /* of a check */
    int status;                     /* the result of a job */
    struct kv_error error;
};

static void free_state(struct kv_peer_tls *state)
{
    kv_tls_free(state->tls);
    kv_tls_context_release(state->context);
    kv_buf_deinit(&state->received);
    kv_buf_deinit(&state->sealed);
    free(state);
}

void kv_peer_tls_release(struct kv_peer_tls *state)
{
    if (state && state->has_job && !kv_crypto_cancel(&state->job)) {
        state->conn = NULL;
    } else if (state) {
        free_state(state);
    }
}

static void submit(struct kv_peer_tls *state,
                   void (*run)(struct kv_crypto_job *job),
                   void (*done)(struct kv_crypto_job *job))
{
    const struct kv_transport *transport = state->conn->transport;

    state->has_job = true;
    state->submitted_ms = kv_transport_now_ms(transport);
    state->job = (struct kv_crypto_job){.run = run, .done = done, .arg = state};
    kv_crypto_submit(transport->inbox, &state->job, KV_CRYPTO_PEER);
}

/* Returns the connection of a job that has ended; NULL if it is closed. */
static struct kv_peer_conn *end_job(struct kv_peer_tls *state)
{
    state->has_job = false;
    if (!state->conn) {
        free_state(state);
        return NULL;
    }
    return state->conn->closing ? NULL : state->conn;
}

/* Sends the alert, logs the reason and closes. */
static void fail(struct kv_peer_conn *conn, const char *reason)
{
    kv_tls_close(conn->tls->tls, &conn->tls->sealed);
    if (!conn->write_under_way) {
        const uv_buf_t alert =
            uv_buf_init((char *)conn->tls->sealed.data, (unsigned)conn->tls->sealed.size);

        (void)uv_try_write((uv_stream_t *)&conn->tcp, &alert, 1);
    }
    kv_peer_conn_give_up(conn, reason);
}

/* ---------------------------------------------------------------- records */

static void open_records(struct kv_peer_conn *conn)
{
    struct kv_peer_tls *state = conn->tls;
    struct kv_slice records = kv_slice_of(state->received.data, state->received.size);
    struct kv_error error;
    const int status = kv_tls_open(state->tls, &records, &conn->in, &error);

    kv_buf_clear(&state->received);
    kv_peer_conn_receive(conn);
    if (status != 0 && !conn->closing) {
        fail(conn, error.message);
    }
}

int kv_peer_tls_seal(struct kv_peer_tls *state, uv_buf_t bufs[2])
{
    int status = 0;

    for (size_t i = 0; i < 2 && status == 0; i++) {
        if (bufs[i].len > 0) {
            status =
                kv_tls_seal(state->tls, kv_slice_of(bufs[i].base, bufs[i].len), &state->sealed);
        }
    }
    bufs[0] = uv_buf_init((char *)state->sealed.data, (unsigned)state->sealed.size);
    bufs[1] = uv_buf_init(NULL, 0);
    kv_buf_clear(&state->sealed); /* the bytes stay until the next call */
    return status;
}

/* ---------------------------------------------------------------- the handshake */

static void run_handshake(struct kv_crypto_job *job)
{
    struct kv_peer_tls *state = job->arg;
    struct kv_slice records = kv_slice_of(state->received.data, state->received.size);

    state->status = kv_tls_handshake(state->tls, &records, &state->sealed, &state->error);
    if (records.size < state->received.size) {
        kv_buf_consume(&state->received, state->received.size - records.size);
    }
}

static void establish(struct kv_peer_conn *conn)
{
    struct kv_peer_tls *state = conn->tls;
    struct kv_error error;

    state->is_established = true;
    if (state->generation != kv_tls_keeper_generation(conn->transport->options.tls.keeper)) {
        fail(conn, "the certificates were reloaded during the handshake");
    } else if (!conn->accepted && kv_peer_trust_node(kv_tls_peer(state->tls), 0, &error) != 0) {
        fail(conn, error.message);
    } else if (!conn->accepted && kv_peer_conn_send_hello(conn) != 0) {
        fail(conn, "no memory for the hello");
    } else {
        open_records(conn);
    }
}

static void on_handshake(struct kv_crypto_job *job)
{
    struct kv_peer_tls *state = job->arg;
    struct kv_peer_conn *conn = end_job(state);

    if (!conn) {
        return;
    }
    /* The time limit is for the other side, so the wait for a crypto thread does not count. */
    conn->opened_ms += kv_transport_now_ms(conn->transport) - state->submitted_ms;
    state->has_client_hello = kv_tls_has_client_hello(state->tls);
    if (conn->state == KV_PEER_CONN_CONNECTING && state->status == KV_TLS_MORE) {
        kv_peer_conn_connect(conn);
        return;
    }
    if (state->status == KV_UNSUPPORTED && !conn->accepted) {
        kv_peer_conn_lacks_tls(conn);
    } else if (state->status < 0) {
        fail(conn, state->error.message);
    } else if (kv_peer_conn_resume_reading(conn) != 0) {
        fail(conn, "its socket cannot be read");
    } else if (state->status == 0) {
        establish(conn);
    }
    kv_peer_conn_flush(conn);
}

static int new_state(struct kv_peer_conn *conn)
{
    struct kv_peer_tls *state = calloc(1, sizeof *state);
    struct kv_tls_context *context;
    char host[256];
    int status;

    if (!state) {
        return KV_NO_MEMORY;
    }
    conn->tls = state;
    state->conn = conn;
    kv_buf_init(&state->received, READ_BYTES);
    kv_buf_init(&state->sealed, conn->writing.max_size);
    context = kv_tls_keeper_get(conn->transport->options.tls.keeper, &state->generation);
    if (conn->accepted) {
        status = kv_tls_accept(context, &state->tls);
    } else {
        status = kv_peer_host_of(conn->link->address, host);
        status = status != 0 ? status : kv_tls_connect(context, host, NULL, &state->tls);
    }
    kv_tls_context_release(context);
    return status;
}

int kv_peer_tls_connect(struct kv_peer_conn *conn)
{
    const int status = new_state(conn);

    if (status == 0) {
        submit(conn->tls, run_handshake, on_handshake);
    }
    return status;
}

/* A frame begins with a checksum, which may look like the start of a record. The two are told apart
 * at offset 10: a frame has zero there, a ClientHello a part of its version. */
static bool is_client_hello(const uint8_t bytes[SNIFF_BYTES])
{
    return bytes[0] == KV_TLS_FIRST_BYTE && bytes[1] == 3 &&
           (bytes[8] != KV_PEER_FRAME_HELLO || kv_get_u16(bytes + 10) != 0);
}

static void refuse_tls(struct kv_peer_conn *conn)
{
    static char alert[] = KV_TLS_NO_TLS_ALERT;
    const uv_buf_t buf = uv_buf_init(alert, KV_TLS_NO_TLS_ALERT_BYTES);

    (void)uv_try_write((uv_stream_t *)&conn->tcp, &buf, 1);
    kv_peer_conn_give_up(conn, "it speaks TLS, and this node has peer-tls: off");
}

void kv_peer_tls_sniff(struct kv_peer_conn *conn)
{
    if (conn->in.size < SNIFF_BYTES) {
        return;
    }
    conn->is_sniffed = true;
    if (!is_client_hello(conn->in.data)) {
        kv_peer_conn_receive(conn);
    } else if (conn->transport->options.tls.mode == KV_TLS_OFF) {
        refuse_tls(conn);
    } else if (new_state(conn) != 0 ||
               kv_buf_append(&conn->tls->received, conn->in.data, conn->in.size) != 0) {
        kv_peer_conn_give_up(conn, "no memory for TLS");
    } else {
        kv_buf_clear(&conn->in);
        kv_peer_tls_receive(conn);
    }
}

struct kv_buf *kv_peer_tls_input(struct kv_peer_tls *state)
{
    return &state->received;
}

void kv_peer_tls_receive(struct kv_peer_conn *conn)
{
    conn->tls->has_answered = true;
    if (conn->tls->is_established) {
        open_records(conn);
    } else {
        /* Bytes that arrive during the step wait in the socket. */
        uv_read_stop((uv_stream_t *)&conn->tcp);
        submit(conn->tls, run_handshake, on_handshake);
    }
}

/* ---------------------------------------------------------------- after a reload */

static void run_check(struct kv_crypto_job *job)
{
    struct kv_peer_tls *state = job->arg;

    state->status = kv_tls_peer_verify(kv_tls_peer(state->tls), state->context, &state->error);
}

static void on_checked(struct kv_crypto_job *job)
{
    struct kv_peer_tls *state = job->arg;
    struct kv_peer_conn *conn = end_job(state);

    if (!conn) {
        return;
    }
    kv_tls_context_release(state->context);
    state->context = NULL;
    if (state->status != 0) {
        kv_peer_conn_give_up(conn, state->error.message);
    }
}

void kv_peer_tls_tend(struct kv_peer_conn *conn)
{
    struct kv_tls_keeper *keeper = conn->transport->options.tls.keeper;
    struct kv_peer_tls *state = conn->tls;

    if (kv_peer_conn_certificate(conn) && !state->has_job &&
        state->generation != kv_tls_keeper_generation(keeper)) {
        state->context = kv_tls_keeper_get(keeper, &state->generation);
        submit(state, run_check, on_checked);
    }
}

/* ---------------------------------------------------------------- facts */

bool kv_peer_tls_is_busy(const struct kv_peer_tls *state)
{
    return state && state->has_job && !state->is_established;
}

bool kv_peer_tls_has_answered(const struct kv_peer_tls *state)
{
    return state->has_answered;
}

bool kv_peer_tls_has_begun(const struct kv_peer_tls *state)
{
    return state && (state->has_client_hello || state->has_job);
}

const struct kv_tls_peer *kv_peer_conn_certificate(const struct kv_peer_conn *conn)
{
    return conn->tls && conn->tls->is_established ? kv_tls_peer(conn->tls->tls) : NULL;
}
