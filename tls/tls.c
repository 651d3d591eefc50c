#include "common/assert.h"
#include "tls/internal.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- life */

static struct kv_tls *new_tls(struct kv_tls_context *context)
{
    struct kv_tls *tls = calloc(1, sizeof *tls);
    BIO_METHOD *method = kv_tls_bio_method();
    BIO *bio = tls && method ? BIO_new(method) : NULL;
    SSL *ssl = bio ? SSL_new(context->ssl) : NULL;

    if (!ssl || !SSL_set_app_data(ssl, tls)) {
        SSL_free(ssl);
        BIO_free(bio);
        free(tls);
        ERR_clear_error();
        return NULL;
    }
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    tls->ssl = ssl;
    tls->context = kv_tls_context_hold(context);
    tls->context_serial = context->serial;
    kv_buf_init(&tls->pending, KV_TLS_PENDING_BYTES_MAX);
    return tls;
}

int kv_tls_accept(struct kv_tls_context *context, struct kv_tls **ret_tls)
{
    struct kv_tls *tls = new_tls(context);

    if (!tls) {
        return KV_NO_MEMORY;
    }
    SSL_set_accept_state(tls->ssl);
    if (context->has_ca_file) {
        SSL_set_verify(tls->ssl,
                       SSL_VERIFY_PEER |
                           (context->require_client_cert ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                       NULL);
    }
    *ret_tls = tls;
    return 0;
}

static int expect_host(struct kv_tls *tls, const char *host)
{
    char bare[KV_NAME_BYTES_MAX + 1];
    const bool is_address = kv_tls_bare_host(host, bare);

    if (bare[0] == '\0') {
        return KV_INVALID;
    }
    tls->host = strdup(bare);
    /* The server name extension takes no addresses: RFC 6066, section 3. */
    return tls->host && (is_address || SSL_set_tlsext_host_name(tls->ssl, bare)) ? 0 : KV_NO_MEMORY;
}

int kv_tls_connect(struct kv_tls_context *context,
                   const char *host,
                   const struct kv_tls_ticket *ticket,
                   struct kv_tls **ret_tls)
{
    struct kv_tls *tls = new_tls(context);
    int status = tls ? 0 : KV_NO_MEMORY;

    if (status == 0 && host) {
        status = expect_host(tls, host);
    }
    if (status != 0) {
        kv_tls_free(tls);
        return status;
    }
    SSL_set_connect_state(tls->ssl);
    SSL_set_verify(tls->ssl, SSL_VERIFY_PEER, NULL);
    if (ticket) {
        kv_tls_ticket_offer(tls, ticket);
    }
    *ret_tls = tls;
    return 0;
}

void kv_tls_free(struct kv_tls *tls)
{
    if (!tls) {
        return;
    }
    SSL_free(tls->ssl);
    kv_tls_context_release(tls->context);
    kv_tls_peer_release(tls->peer);
    kv_tls_ticket_free(tls->ticket);
    kv_buf_deinit(&tls->pending);
    free(tls->host);
    free(tls);
}

/* ---------------------------------------------------------------- the handshake */

static int finish_handshake(struct kv_tls *tls, struct kv_error *ret_error)
{
    struct kv_tls_chain chain = {.leaf = SSL_get0_peer_certificate(tls->ssl),
                                 .is_of_server = !SSL_is_server(tls->ssl)};

    if (chain.leaf) {
        chain.issuers = kv_tls_sent_issuers(tls->ssl);
        tls->peer = chain.issuers ? kv_tls_peer_new(&chain, tls->expires_at_ms) : NULL;
        sk_X509_pop_free(chain.issuers, X509_free);
        if (!tls->peer) {
            return kv_error_set(ret_error, KV_NO_MEMORY, "no memory to read a certificate");
        }
    }
    kv_tls_context_release(tls->context);
    tls->context = NULL;
    return 0;
}

int kv_tls_handshake(struct kv_tls *tls,
                     struct kv_slice *records,
                     struct kv_buf *ret_records,
                     struct kv_error *ret_error)
{
    const size_t size = records->size;
    struct kv_error refusal = {0};
    int status;

    KV_ASSERT(tls->context && !tls->has_failed);
    ERR_clear_error();
    tls->in = records;
    tls->out = ret_records;
    tls->refusal = &refusal;
    tls->is_starved = false;
    status = SSL_do_handshake(tls->ssl);
    tls->handshake_bytes += size - records->size;
    if (status == 1) {
        status = finish_handshake(tls, ret_error);
    } else if (refusal.status != 0) {
        status = kv_error_set(ret_error, refusal.status, "%s", refusal.message);
    } else if (!tls->is_starved || tls->has_failed) {
        status = kv_tls_explain_failure(tls, ret_error);
    } else if (tls->handshake_bytes > KV_TLS_HANDSHAKE_BYTES_MAX) {
        status = kv_error_set(ret_error, KV_INVALID, "the TLS handshake is too long");
    } else {
        status = KV_TLS_MORE;
    }
    ERR_clear_error();
    tls->in = NULL;
    tls->out = NULL;
    tls->refusal = NULL;
    tls->has_failed = status < 0;
    return status;
}

/* ---------------------------------------------------------------- records */

/* Decrypts into the room that ret_plain has, or gets. Returns KV_TLS_MORE after some bytes. */
static int open_some(struct kv_tls *tls, struct kv_buf *ret_plain, struct kv_error *ret_error)
{
    const size_t left = ret_plain->max_size - ret_plain->size;
    const size_t held = (size_t)SSL_pending(tls->ssl);
    const size_t known = held > 0 ? held : tls->in->size;
    size_t size = known < KV_TLS_RECORD_BYTES ? known : KV_TLS_RECORD_BYTES;
    uint8_t *room;

    if (known == 0) {
        return 0;
    }
    if (left == 0) {
        return kv_error_set(ret_error, KV_TOO_LARGE, "no room for the bytes of a TLS record");
    }
    room = kv_buf_reserve(ret_plain, size < left ? size : left);
    if (!room) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the bytes of a TLS record");
    }
    tls->is_starved = false;
    if (SSL_read_ex(tls->ssl, room, ret_plain->capacity - ret_plain->size, &size) == 1) {
        ret_plain->size += size;
        return KV_TLS_MORE;
    }
    if (tls->is_starved && !tls->has_failed) {
        return 0;
    }
    const int status = kv_tls_explain_failure(tls, ret_error);

    tls->has_failed = tls->has_failed || status != KV_CLOSED;
    return status;
}

int kv_tls_open(struct kv_tls *tls,
                struct kv_slice *records,
                struct kv_buf *ret_plain,
                struct kv_error *ret_error)
{
    int status;

    if (tls->has_failed) {
        return kv_error_set(ret_error, KV_INVALID, "the TLS connection has failed");
    }
    KV_ASSERT(!tls->context);
    tls->in = records;
    do {
        status = open_some(tls, ret_plain, ret_error);
    } while (status == KV_TLS_MORE);
    tls->in = NULL;
    return status;
}

size_t kv_tls_sealed_size(size_t plain_size)
{
    /* A client may ask for records of 512 bytes (RFC 6066, section 4). One more record may be a
     * key update. */
    const size_t n_records = plain_size / 512 + 2;

    return KV_TLS_PENDING_BYTES_MAX + plain_size + n_records * KV_TLS_RECORD_EXTRA_BYTES;
}

/* Passes on the records that OpenSSL wrote while it was reading. */
static int take_pending(struct kv_tls *tls, struct kv_buf *ret_records)
{
    int status = 0;

    if (tls->pending.size > 0) {
        status = kv_buf_append(ret_records, tls->pending.data, tls->pending.size);
        kv_buf_deinit(&tls->pending);
    }
    return status;
}

int kv_tls_seal(struct kv_tls *tls, struct kv_slice plain, struct kv_buf *ret_records)
{
    const size_t needed = kv_tls_sealed_size(plain.size);
    size_t size;

    if (tls->has_failed) {
        return KV_CLOSED;
    }
    KV_ASSERT(!tls->context);
    if (needed > ret_records->max_size - ret_records->size) {
        return KV_TOO_LARGE;
    }
    if (!kv_buf_reserve(ret_records, needed)) {
        return KV_NO_MEMORY;
    }
    tls->out = ret_records;
    if (take_pending(tls, ret_records) != 0 ||
        (plain.size > 0 && SSL_write_ex(tls->ssl, plain.data, plain.size, &size) != 1)) {
        ERR_clear_error();
        tls->has_failed = true;
    }
    tls->out = NULL;
    return tls->has_failed ? KV_CLOSED : 0;
}

void kv_tls_close(struct kv_tls *tls, struct kv_buf *ret_records)
{
    if (take_pending(tls, ret_records) != 0 || tls->has_failed || tls->context ||
        (SSL_get_shutdown(tls->ssl) & SSL_SENT_SHUTDOWN)) {
        return;
    }
    tls->out = ret_records;
    if (SSL_shutdown(tls->ssl) < 0) {
        ERR_clear_error();
    }
    tls->out = NULL;
}

/* ---------------------------------------------------------------- facts */

bool kv_tls_has_half_record(const struct kv_tls *tls)
{
    return tls->header_size > 0;
}

bool kv_tls_has_client_hello(const struct kv_tls *tls)
{
    return tls->has_client_hello;
}

struct kv_tls_peer *kv_tls_peer(const struct kv_tls *tls)
{
    return tls->peer;
}

bool kv_tls_is_resumed(const struct kv_tls *tls)
{
    return SSL_session_reused(tls->ssl) == 1;
}
