/* The one verification of a chain: in a handshake, for a ticket, and after a reload. */
#include "tls/internal.h"

#include <openssl/err.h>

static bool has_crl_of(const struct kv_tls_context *context, const X509_NAME *issuer)
{
    for (int i = 0; i < sk_X509_CRL_num(context->crls); i++) {
        if (X509_NAME_cmp(X509_CRL_get_issuer(sk_X509_CRL_value(context->crls, i)), issuer) == 0) {
            return true;
        }
    }
    return false;
}

/* Lets the faults pass that would refuse all certificates of a CA. OpenSSL then goes on, and still
 * refuses what an expired CRL lists. */
static int on_fault(int is_good, X509_STORE_CTX *verification)
{
    const struct kv_tls_context *context = X509_STORE_CTX_get_app_data(verification);

    if (is_good) {
        return 1;
    }
    switch (X509_STORE_CTX_get_error(verification)) {
    case X509_V_ERR_CRL_HAS_EXPIRED:
    case X509_V_ERR_CRL_NOT_YET_VALID:
        return 1;
    case X509_V_ERR_UNABLE_TO_GET_CRL:
        return !has_crl_of(context,
                           X509_get_issuer_name(X509_STORE_CTX_get_current_cert(verification)));
    default:
        return 0;
    }
}

static int64_t first_expiry_ms(STACK_OF(X509) * certs)
{
    int64_t first_ms = INT64_MAX;

    for (int i = 0; i < sk_X509_num(certs); i++) {
        const int64_t end_ms = kv_tls_time_ms(X509_get0_notAfter(sk_X509_value(certs, i)));

        first_ms = end_ms < first_ms ? end_ms : first_ms;
    }
    return first_ms;
}

static int verify_pinned(const uint8_t *pinned,
                         X509 *leaf,
                         struct kv_tls_check *check,
                         struct kv_error *ret_error)
{
    uint8_t fingerprint[KV_SHA256_BYTES];

    if (!X509_digest(leaf, EVP_sha256(), fingerprint, NULL) ||
        !kv_crypto_equal(fingerprint, pinned, sizeof fingerprint)) {
        check->code = X509_V_ERR_CERT_REJECTED;
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "the server's certificate does not have the expected fingerprint: it "
                            "is another server, or its certificate was replaced");
    }
    check->code = X509_V_OK;
    check->expires_at_ms = kv_tls_time_ms(X509_get0_notAfter(leaf));
    return 0;
}

static bool prepare(X509_STORE_CTX *verification,
                    const struct kv_tls_context *context,
                    const struct kv_tls_chain *chain,
                    bool ignore_dates)
{
    /* OpenSSL only hands the pointer back. */
    const union {
        const struct kv_tls_context *context;
        void *data;
    } app = {context};

    if (!X509_STORE_CTX_init(verification, context->store, chain->leaf, chain->issuers) ||
        !X509_STORE_CTX_set_default(verification,
                                    chain->is_of_server ? "ssl_server" : "ssl_client") ||
        !X509_STORE_CTX_set_app_data(verification, app.data)) {
        return false;
    }
    X509_STORE_CTX_set_verify_cb(verification, on_fault);
    if (context->crls) {
        X509_STORE_CTX_set0_crls(verification, context->crls);
        X509_STORE_CTX_set_flags(verification, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    }
    if (ignore_dates) {
        X509_STORE_CTX_set_flags(verification, X509_V_FLAG_NO_CHECK_TIME);
    }
    return true;
}

int kv_tls_verify(const struct kv_tls_context *context,
                  const struct kv_tls_chain *chain,
                  struct kv_tls_check *check,
                  struct kv_error *ret_error)
{
    X509_STORE_CTX *verification;
    int status = 0;

    if (context->is_pinned) {
        return verify_pinned(context->pinned, chain->leaf, check, ret_error);
    }
    ERR_set_mark();
    verification = X509_STORE_CTX_new();
    if (!verification || !prepare(verification, context, chain, check->ignore_dates)) {
        check->code = X509_V_ERR_OUT_OF_MEM;
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory to verify a certificate");
    } else if (X509_verify_cert(verification) != 1) {
        check->code = X509_STORE_CTX_get_error(verification);
        status = kv_tls_explain_chain(verification, chain->is_of_server, ret_error);
    } else if (check->host && !kv_tls_cert_names_host(chain->leaf, check->host)) {
        check->code = X509_V_ERR_HOSTNAME_MISMATCH;
        status = kv_tls_explain_name(chain->leaf, check->host, ret_error);
    } else {
        check->code = X509_V_OK;
        check->expires_at_ms = first_expiry_ms(X509_STORE_CTX_get0_chain(verification));
    }
    X509_STORE_CTX_free(verification);
    ERR_pop_to_mark();
    return status;
}

int kv_tls_on_certificate(X509_STORE_CTX *sent, void *arg)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(sent, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct kv_tls *tls = SSL_get_app_data(ssl);
    const struct kv_tls_chain chain = {
        .leaf = X509_STORE_CTX_get0_cert(sent),
        .issuers = X509_STORE_CTX_get0_untrusted(sent),
        .is_of_server = !SSL_is_server(ssl),
    };
    struct kv_tls_check check = {.host = tls->host};
    const int status = kv_tls_verify(tls->context, &chain, &check, tls->refusal);

    (void)arg;
    /* The code chooses the alert. */
    X509_STORE_CTX_set_error(sent, check.code);
    tls->expires_at_ms = check.expires_at_ms;
    return status == 0;
}
