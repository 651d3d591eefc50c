/* What /metrics says about certificates and handshakes. */
#include "server/net/metrics/metrics.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

enum { KEEPERS = 2 };

int64_t kv_net_wall_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void
add_of(struct kv_metrics *page, const struct kv_tls_keeper_status *keeper, int64_t value)
{
    kv_metrics_add(page, "%s{for=\"%s\"} %" PRId64 "\n", page->name, keeper->name, value);
}

static void add_files(struct kv_metrics *page, const struct kv_tls_keeper_status *keepers, size_t n)
{
    const int64_t now_ms = kv_net_wall_ms();

    kv_metrics_begin(
        page, "kvd_tls_expiry_seconds", "gauge", "Time until the node's certificate expires.");
    for (size_t i = 0; i < n; i++) {
        add_of(page, &keepers[i], (keepers[i].info.expires_at_ms - now_ms) / 1000);
    }
    kv_metrics_begin(
        page, "kvd_tls_lifetime_seconds", "gauge", "Whole validity of the node's certificate.");
    for (size_t i = 0; i < n; i++) {
        add_of(page, &keepers[i], keepers[i].info.lifetime_ms / 1000);
    }
    kv_metrics_begin(
        page, "kvd_tls_crl_expiry_seconds", "gauge", "Time until the first CRL expires.");
    for (size_t i = 0; i < n; i++) {
        if (keepers[i].info.crl_expires_at_ms != 0) {
            add_of(page, &keepers[i], (keepers[i].info.crl_expires_at_ms - now_ms) / 1000);
        }
    }
    kv_metrics_begin(
        page, "kvd_tls_reloads_total", "counter", "Successful reloads of the TLS files.");
    for (size_t i = 0; i < n; i++) {
        add_of(page, &keepers[i], (int64_t)keepers[i].n_reloads);
    }
    kv_metrics_begin(page, "kvd_tls_reload_failed", "gauge", "1 if the last reload has failed.");
    for (size_t i = 0; i < n; i++) {
        add_of(page, &keepers[i], keepers[i].has_failed);
    }
}

struct totals {
    uint64_t handshakes[KV_HANDSHAKE_RESULTS];
    uint64_t ended;
    uint64_t newcomers;
};

static void sum(struct totals *totals, const struct kv_server *server)
{
    totals->newcomers += server->n_newcomers;
    for (unsigned i = 0; i < server->n_threads; i++) {
        const struct kv_thread_tls *tls = &server->threads[i].tls;

        for (size_t k = 0; k < KV_HANDSHAKE_RESULTS; k++) {
            totals->handshakes[k] += tls->handshakes[k];
        }
        totals->ended += tls->ended;
    }
}

static void add_connections(struct kv_metrics *page, const struct totals *totals)
{
    static const char *const results[KV_HANDSHAKE_RESULTS] = {
        "full", "resumed", "failed", "dropped"};

    kv_metrics_begin(
        page, "kvd_tls_handshakes_total", "counter", "Handshakes of clients, by result.");
    for (size_t i = 0; i < KV_HANDSHAKE_RESULTS; i++) {
        kv_metrics_add(
            page, "%s{result=\"%s\"} %" PRIu64 "\n", page->name, results[i], totals->handshakes[i]);
    }
    kv_metrics_begin(
        page, "kvd_tls_handshakes", "gauge", "Handshakes of clients in progress or awaited.");
    kv_metrics_add(page, "%s %" PRIu64 "\n", page->name, totals->newcomers);
    kv_metrics_begin(page,
                     "kvd_tls_connections_ended_total",
                     "counter",
                     "Clients closed because their certificate expired or was revoked.");
    kv_metrics_add(page, "%s %" PRIu64 "\n", page->name, totals->ended);
}

int kv_net_tls_metrics(struct kv_buf *page, const struct kv_server *clients)
{
    const struct kv_net_security *security = &clients->options.security;
    struct kv_tls_keeper *const keepers[KEEPERS] = {security->keeper, security->peer_keeper};
    struct kv_tls_keeper_status statuses[KEEPERS];
    struct kv_metrics out = {.text = page};
    struct totals totals = {0};
    size_t n = 0;

    for (size_t i = 0; i < KEEPERS; i++) {
        if (keepers[i]) {
            kv_tls_keeper_status(keepers[i], &statuses[n++]);
        }
    }
    for (const struct kv_server *each = clients; each; each = each->companion) {
        sum(&totals, each);
    }
    add_files(&out, statuses, n);
    add_connections(&out, &totals);
    return out.status;
}
