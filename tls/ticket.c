/* Resumption. OpenSSL verifies no certificate when it resumes a session, so both sides check a
 * ticket before they use it. A ticket that fails leads to a full handshake. */
#include "tls/internal.h"

#include <stdlib.h>
#include <string.h>

struct kv_tls_ticket {
    SSL_SESSION *session;
    uint64_t context_serial;
    int64_t expires_at_ms; /* of the server's chain */
    char host[KV_NAME_BYTES_MAX + 1];
};

/* ---------------------------------------------------------------- the server */

/* A ticket holds the client's own certificate. Its issuers are added, for later verifications. */
static int on_ticket_made(SSL *ssl, void *arg)
{
    STACK_OF(X509) *issuers = SSL_get_peer_cert_chain(ssl);
    struct kv_buf bytes;
    bool is_good = true;

    (void)arg;
    kv_buf_init(&bytes, KV_TLS_CHAIN_BYTES_MAX);
    for (int i = 0; i < sk_X509_num(issuers) && is_good; i++) {
        uint8_t *der = NULL;
        const int size = i2d_X509(sk_X509_value(issuers, i), &der);

        is_good = size > 0 && kv_buf_append(&bytes, der, (size_t)size) == 0;
        OPENSSL_free(der);
    }
    /* A resumed session has them from its ticket. */
    if (is_good && bytes.size > 0) {
        is_good = SSL_SESSION_set1_ticket_appdata(SSL_get0_session(ssl), bytes.data, bytes.size);
    }
    kv_buf_deinit(&bytes);
    return is_good;
}

static STACK_OF(X509) * issuers_of_ticket(SSL_SESSION *session)
{
    STACK_OF(X509) *issuers = sk_X509_new_null();
    void *data = NULL;
    size_t size = 0;
    const uint8_t *at;

    SSL_SESSION_get0_ticket_appdata(session, &data, &size);
    at = data;
    while (issuers && size > 0) {
        const uint8_t *start = at;
        X509 *cert = d2i_X509(NULL, &at, (long)size);

        if (!cert || sk_X509_push(issuers, cert) <= 0) {
            X509_free(cert);
            sk_X509_pop_free(issuers, X509_free);
            return NULL;
        }
        size -= (size_t)(at - start);
    }
    return issuers;
}

STACK_OF(X509) * kv_tls_sent_issuers(const SSL *ssl)
{
    STACK_OF(X509) *sent = SSL_get_peer_cert_chain(ssl);

    return sent ? X509_chain_up_ref(sent) : issuers_of_ticket(SSL_get0_session(ssl));
}

static bool is_still_good(struct kv_tls *tls, SSL_SESSION *session)
{
    struct kv_tls_chain chain = {.leaf = SSL_SESSION_get0_peer(session)};
    struct kv_tls_check check = {0};
    bool is_good;

    if (!chain.leaf) {
        return !tls->context->require_client_cert;
    }
    chain.issuers = issuers_of_ticket(session);
    is_good = chain.issuers && kv_tls_verify(tls->context, &chain, &check, NULL) == 0;
    sk_X509_pop_free(chain.issuers, X509_free);
    tls->expires_at_ms = check.expires_at_ms;
    return is_good;
}

static SSL_TICKET_RETURN on_ticket_shown(SSL *ssl,
                                         SSL_SESSION *session,
                                         const uint8_t *key_name,
                                         size_t key_name_size,
                                         SSL_TICKET_STATUS status,
                                         void *arg)
{
    (void)key_name;
    (void)key_name_size;
    (void)arg;
    if ((status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) ||
        !is_still_good(SSL_get_app_data(ssl), session)) {
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    }
    /* With TLS 1.3 a client uses each ticket once. */
    return SSL_version(ssl) >= TLS1_3_VERSION ? SSL_TICKET_RETURN_USE_RENEW : SSL_TICKET_RETURN_USE;
}

/* ---------------------------------------------------------------- the client */

/* Keeps a copy: OpenSSL spoils the session of a connection that ends without close_notify. */
static int on_ticket_received(SSL *ssl, SSL_SESSION *session)
{
    struct kv_tls *tls = SSL_get_app_data(ssl);
    struct kv_tls_ticket *ticket = calloc(1, sizeof *ticket);

    if (!ticket) {
        return 0;
    }
    ticket->session = SSL_SESSION_dup(session);
    if (!ticket->session) {
        free(ticket);
        return 0;
    }
    ticket->context_serial = tls->context_serial;
    ticket->expires_at_ms = tls->expires_at_ms;
    if (tls->host) {
        memcpy(ticket->host, tls->host, strlen(tls->host) + 1);
    }
    kv_tls_ticket_free(tls->ticket);
    tls->ticket = ticket;
    return 0;
}

static bool has_passed(int64_t time_ms)
{
    ASN1_TIME *time = ASN1_TIME_set(NULL, time_ms / 1000);
    const bool is_later = time && X509_cmp_current_time(time) > 0;

    ASN1_TIME_free(time);
    return !is_later;
}

void kv_tls_ticket_offer(struct kv_tls *tls, const struct kv_tls_ticket *ticket)
{
    SSL_SESSION *session;

    if (ticket->context_serial != tls->context_serial ||
        strcmp(ticket->host, tls->host ? tls->host : "") != 0 ||
        has_passed(ticket->expires_at_ms)) {
        return;
    }
    session = SSL_SESSION_dup(ticket->session);
    if (session && SSL_set_session(tls->ssl, session)) {
        tls->expires_at_ms = ticket->expires_at_ms;
    }
    SSL_SESSION_free(session);
}

struct kv_tls_ticket *kv_tls_take_ticket(struct kv_tls *tls)
{
    struct kv_tls_ticket *ticket = tls->ticket;

    tls->ticket = NULL;
    return ticket;
}

void kv_tls_ticket_free(struct kv_tls_ticket *ticket)
{
    if (ticket) {
        SSL_SESSION_free(ticket->session);
        free(ticket);
    }
}

void kv_tls_tickets_enable(SSL_CTX *ssl)
{
    /* The server keeps no sessions: all state is in the ticket. */
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(ssl, on_ticket_received);
    SSL_CTX_set_session_ticket_cb(ssl, on_ticket_made, on_ticket_shown, NULL);
    SSL_CTX_set_timeout(ssl, KV_TLS_TICKET_LIFETIME_S);
    SSL_CTX_set_num_tickets(ssl, 1);
}
