/* Ends open connections whose certificate has expired, or is refused after a reload. */
#include "server/net/net_internal.h"

#include <stdlib.h>

/* One job of a thread at a time. A crypto thread owns all but `conn` while it is out. */
struct kv_recheck {
    struct kv_crypto_job job;
    struct kv_net_thread *thread;
    struct kv_tls_context *context;
    uint64_t generation;
    size_t n_items;
    struct {
        struct kv_conn *conn; /* NULL: it was closed meanwhile */
        struct kv_tls_peer *peer;
        struct kv_error error;
    } items[KV_TLS_CHECKS_MAX];
};

static bool is_served(const struct kv_conn *conn)
{
    return conn && conn->tls.peer && !conn->closing && !conn->last_word;
}

void kv_recheck_refuse(struct kv_conn *conn, struct kv_error *error)
{
    if (!is_served(conn)) {
        return;
    }
    /* The client may come again with a new certificate. */
    error->status = KV_UNAUTHENTICATED;
    kv_stats_add(&conn->thread->tls.ended, 1);
    kv_conn_refuse(conn, error);
}

void kv_recheck_expiry(struct kv_conn *conn)
{
    char date[KV_TLS_TIME_TEXT_BYTES];
    struct kv_error error;

    if (is_served(conn) && kv_net_wall_ms() >= conn->tls.peer->expires_at_ms) {
        kv_error_set(&error,
                     KV_UNAUTHENTICATED,
                     "the client's certificate expired at %s: connect again with a new one",
                     kv_tls_time_text(conn->tls.peer->expires_at_ms, date));
        kv_recheck_refuse(conn, &error);
    }
}

/* On a crypto thread. */
static void run(struct kv_crypto_job *job)
{
    struct kv_recheck *recheck = job->arg;

    for (size_t i = 0; i < recheck->n_items; i++) {
        struct kv_error *error = &recheck->items[i].error;

        error->status = kv_tls_peer_verify(recheck->items[i].peer, recheck->context, error);
    }
}

static void on_done(struct kv_crypto_job *job)
{
    struct kv_recheck *recheck = job->arg;

    for (size_t i = 0; i < recheck->n_items; i++) {
        struct kv_conn *conn = recheck->items[i].conn;

        if (recheck->items[i].error.status != 0) {
            kv_recheck_refuse(conn, &recheck->items[i].error);
        } else if (conn && job->has_run) {
            conn->tls.generation = recheck->generation;
        }
        kv_tls_peer_release(recheck->items[i].peer);
    }
    recheck->thread->tls.recheck = NULL;
    kv_tls_context_release(recheck->context);
    free(recheck);
}

void kv_recheck_turn(struct kv_net_thread *thread)
{
    struct kv_tls_keeper *keeper = thread->server->options.security.keeper;
    struct kv_recheck *recheck;

    if (!thread->tls.inbox || thread->tls.recheck ||
        thread->tls.checked_generation == kv_tls_keeper_generation(keeper)) {
        return;
    }
    /* Without memory the next turn tries again. */
    recheck = calloc(1, sizeof *recheck);
    if (!recheck) {
        return;
    }
    recheck->job = (struct kv_crypto_job){.run = run, .done = on_done, .arg = recheck};
    recheck->thread = thread;
    recheck->context = kv_tls_keeper_get(keeper, &recheck->generation);
    for (struct kv_conn *conn = KV_DLIST_FIRST(&thread->conns, struct kv_conn, link);
         conn && recheck->n_items < KV_TLS_CHECKS_MAX;
         conn = KV_DLIST_NEXT(conn, struct kv_conn, link)) {
        if (is_served(conn) && conn->tls.generation != recheck->generation) {
            recheck->items[recheck->n_items].conn = conn;
            recheck->items[recheck->n_items++].peer = kv_tls_peer_hold(conn->tls.peer);
        }
    }
    if (recheck->n_items == 0) {
        thread->tls.checked_generation = recheck->generation;
        on_done(&recheck->job);
        return;
    }
    /* A flood of handshakes must not keep a revoked client connected. */
    thread->tls.recheck = recheck;
    kv_crypto_submit(thread->tls.inbox, &recheck->job, KV_CRYPTO_PEER);
}

void kv_recheck_forget(struct kv_conn *conn)
{
    struct kv_recheck *recheck = conn->thread->tls.recheck;

    for (size_t i = 0; recheck && i < recheck->n_items; i++) {
        if (recheck->items[i].conn == conn) {
            recheck->items[i].conn = NULL;
        }
    }
}
