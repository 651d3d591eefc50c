/* The one verification of a chain: in a handshake, for a ticket, and after a reload. */
#include "tls/internal.h"

#include <openssl/err.h>

/* OpenSSL's own check chooses one CRL for a certificate, and refuses the certificate if none fits.
 * Here each list counts that the key of the certificate's issuer has signed, whatever its dates and
 * its scope. */
static bool is_revoked(const struct kv_tls_context *context, X509 *cert)
{
    for (int i = 0; i < sk_X509_CRL_num(context->crls); i++) {
        X509_REVOKED *entry;

        /* 2 would be an entry of a delta CRL that ends a hold. */
        if (X509_CRL_get0_by_cert(sk_X509_CRL_value(context->crls, i), &entry, cert) == 1 &&
            X509_verify(cert, X509_get0_pubkey(sk_X509_value(context->crl_signers, i))) != 0) {
            return true;
        }
    }
    return false;
}

/* Marks the first revoked certificate of a verified chain as the fault. */
static bool find_revoked(const struct kv_tls_context *context, X509_STORE_CTX *verification)
{
    STACK_OF(X509) *certs = X509_STORE_CTX_get0_chain(verification);

    for (int depth = 0; depth < sk_X509_num(certs); depth++) {
        if (is_revoked(context, sk_X509_value(certs, depth))) {
            X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
            X509_STORE_CTX_set_error_depth(verification, depth);
            X509_STORE_CTX_set_current_cert(verification, sk_X509_value(certs, depth));
            return true;
        }
    }
    return false;
}

static void note_first_expiry(STACK_OF(X509) * certs, struct kv_tls_check *check)
{
    for (int i = 0; i < sk_X509_num(certs); i++) {
        const X509 *cert = sk_X509_value(certs, i);
        const int64_t end_ms = kv_tls_time_ms(X509_get0_notAfter(cert));

        if (i == 0 || end_ms < check->expires_at_ms) {
            check->expires_at_ms = end_ms;
            check->lifetime_ms = end_ms - kv_tls_time_ms(X509_get0_notBefore(cert));
        }
    }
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
                    const struct kv_tls_check *check)
{
    if (!X509_STORE_CTX_init(verification, context->store, chain->leaf, chain->issuers) ||
        !X509_STORE_CTX_set_default(verification,
                                    chain->is_of_server ? "ssl_server" : "ssl_client")) {
        return false;
    }
    if (check->at_ms != 0) {
        X509_STORE_CTX_set_time(verification, 0, check->at_ms / 1000);
    }
    if (check->ignore_dates) {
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
    if (!verification || !prepare(verification, context, chain, check)) {
        check->code = X509_V_ERR_OUT_OF_MEM;
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory to verify a certificate");
    } else if (X509_verify_cert(verification) != 1 ||
               (!check->ignore_crls && find_revoked(context, verification))) {
        check->code = X509_STORE_CTX_get_error(verification);
        status = kv_tls_explain_chain(verification, chain->is_of_server, ret_error);
    } else if (check->host && !kv_tls_cert_names_host(chain->leaf, check->host)) {
        check->code = X509_V_ERR_HOSTNAME_MISMATCH;
        status = kv_tls_explain_name(chain->leaf, check->host, ret_error);
    } else {
        check->code = X509_V_OK;
        note_first_expiry(X509_STORE_CTX_get0_chain(verification), check);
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
