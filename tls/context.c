#include "common/assert.h"
#include "tls/internal.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

/* For TLS 1.2. All suites of 1.3 are of this kind. */
static const char ciphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20";
/* 112 bits: RSA keys from 2048 bits on, and no SHA-1. */
enum { SECURITY_LEVEL_MIN = 2 };

static bool is_given(const char *path)
{
    return path && path[0];
}

static int no_memory(struct kv_error *ret_error)
{
    return kv_error_set(
        ret_error, KV_NO_MEMORY, "cannot set up TLS: OpenSSL says \"%s\"", kv_tls_take_reason());
}

/* ---------------------------------------------------------------- the own certificate */

static int check_dates(const char *path, X509 *cert, struct kv_error *ret_error)
{
    char name[KV_TLS_NAME_TEXT_BYTES];
    char date[KV_TLS_TIME_TEXT_BYTES];

    kv_tls_name_text(X509_get_subject_name(cert), name);
    if (X509_cmp_current_time(X509_get0_notAfter(cert)) <= 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the certificate %s in %.250s expired at %s: renew it, or correct the "
                            "clock",
                            name,
                            path,
                            kv_tls_time_text(kv_tls_time_ms(X509_get0_notAfter(cert)), date));
    }
    if (X509_cmp_current_time(X509_get0_notBefore(cert)) >= 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the certificate %s in %.250s is not valid before %s: wait, or correct "
                            "the clock",
                            name,
                            path,
                            kv_tls_time_text(kv_tls_time_ms(X509_get0_notBefore(cert)), date));
    }
    return 0;
}

static int check_chain(const char *path,
                       STACK_OF(X509) * certs,
                       struct kv_tls_context_info *ret_info,
                       struct kv_error *ret_error)
{
    for (int i = 0; i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);
        const int64_t end_ms = kv_tls_time_ms(X509_get0_notAfter(cert));
        const int status = check_dates(path, cert, ret_error);

        if (status != 0) {
            return status;
        }
        if (i > 0 && X509_verify(sk_X509_value(certs, i - 1), X509_get0_pubkey(cert)) != 1) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "certificate %d in %.300s is not signed by the next one: put the "
                                "own certificate first, then each issuer in order",
                                i,
                                path);
        }
        if (i == 0 || end_ms < ret_info->expires_at_ms) {
            ret_info->expires_at_ms = end_ms;
            ret_info->lifetime_ms = end_ms - kv_tls_time_ms(X509_get0_notBefore(cert));
            ret_info->is_expiry_of_ca = i > 0;
        }
    }
    return 0;
}

static int use_identity(struct kv_tls_context *context,
                        const struct kv_tls_context_options *options,
                        struct kv_error *ret_error)
{
    const char *key_file = is_given(options->key_file) ? options->key_file : options->cert_file;
    STACK_OF(X509) *certs = NULL;
    EVP_PKEY *key = NULL;
    X509 *leaf = NULL;
    int status = kv_tls_read_certs("certificate", options->cert_file, &certs, ret_error);

    if (status == 0) {
        status = check_chain(options->cert_file, certs, &context->info, ret_error);
    }
    if (status == 0) {
        status = kv_tls_read_key(key_file, &key, ret_error);
    }
    if (status != 0) {
        goto out;
    }
    leaf = sk_X509_shift(certs);
    context->info.node_id = kv_tls_cert_node_id(leaf);
    if (X509_check_private_key(leaf, key) != 1) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "the key in %.200s does not match the certificate in %.200s: name "
                              "the files of one pair",
                              key_file,
                              options->cert_file);
    } else if (SSL_CTX_use_cert_and_key(context->ssl, leaf, key, certs, 1) != 1) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "the certificate in %.300s cannot be used (%s): make one with P-256, "
                              "or RSA of 2048 bits, and SHA-256",
                              options->cert_file,
                              kv_tls_take_reason());
    } else if (!X509_digest(leaf, EVP_sha256(), context->info.fingerprint, NULL)) {
        status = no_memory(ret_error);
    }
out:
    X509_free(leaf);
    EVP_PKEY_free(key);
    sk_X509_pop_free(certs, X509_free);
    return status;
}

/* ---------------------------------------------------------------- CAs and CRLs */

static X509 *find_signer(X509_CRL *crl, STACK_OF(X509) * cas)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);

        if (X509_NAME_cmp(X509_CRL_get_issuer(crl), X509_get_subject_name(ca)) == 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(ca)) == 1) {
            return ca;
        }
    }
    return NULL;
}

static int use_crls(struct kv_tls_context *context,
                    const char *path,
                    STACK_OF(X509) * cas,
                    struct kv_error *ret_error)
{
    int64_t *first_ms = &context->info.crl_expires_at_ms;
    char name[KV_TLS_NAME_TEXT_BYTES];
    const int status = kv_tls_read_crls(path, &context->crls, ret_error);

    context->crl_signers = sk_X509_new_null();
    for (int i = 0; status == 0 && i < sk_X509_CRL_num(context->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(context->crls, i);
        const ASN1_TIME *end = X509_CRL_get0_nextUpdate(crl);
        X509 *signer = find_signer(crl, cas);

        /* The CRL of another CA would revoke nothing, and no error would show that. */
        if (!signer) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "the CRL of %s in %.250s is signed by no CA of the CA file: add "
                                "its CA there, or name the right CRL",
                                kv_tls_name_text(X509_CRL_get_issuer(crl), name),
                                path);
        }
        if (!X509_add_cert(context->crl_signers, signer, X509_ADD_FLAG_UP_REF)) {
            return no_memory(ret_error);
        }
        /* Otherwise the first handshake sorts it, while others wait. */
        sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(crl));
        if (end && (*first_ms == 0 || kv_tls_time_ms(end) < *first_ms)) {
            *first_ms = kv_tls_time_ms(end);
        }
    }
    return status;
}

static int use_cas(struct kv_tls_context *context,
                   const struct kv_tls_context_options *options,
                   struct kv_error *ret_error)
{
    STACK_OF(X509) *cas = NULL;
    bool has_root = false;
    int status = kv_tls_read_certs("CA", options->ca_file, &cas, ret_error);

    for (int i = 0; status == 0 && i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);

        has_root = has_root || X509_self_signed(ca, 0) == 1;
        if (!X509_STORE_add_cert(context->store, ca)) {
            status = no_memory(ret_error);
        }
    }
    /* A file with intermediate CAs alone makes them the anchors. With a root the chain goes up to
     * it, so that the root's CRL counts. */
    if (status == 0 && !has_root) {
        X509_STORE_set_flags(context->store, X509_V_FLAG_PARTIAL_CHAIN);
    }
    if (status == 0 && is_given(options->crl_file)) {
        status = use_crls(context, options->crl_file, cas, ret_error);
    }
    sk_X509_pop_free(cas, X509_free);
    return status;
}

static int use_trust(struct kv_tls_context *context,
                     const struct kv_tls_context_options *options,
                     struct kv_error *ret_error)
{
    context->has_ca_file = is_given(options->ca_file);
    if (context->has_ca_file) {
        return use_cas(context, options, ret_error);
    }
    if (is_given(options->crl_file) || options->require_client_cert) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s needs a CA file",
                            options->require_client_cert ? "a check of clients" : "a CRL file");
    }
    if (!options->pinned && !options->only_accepts &&
        !X509_STORE_set_default_paths(context->store)) {
        return no_memory(ret_error);
    }
    return 0;
}

/* ---------------------------------------------------------------- the protocol */

static int on_protocols(SSL *ssl,
                        const uint8_t **ret_name,
                        uint8_t *ret_size,
                        const uint8_t *offered,
                        unsigned offered_size,
                        void *arg)
{
    const struct kv_tls *tls = SSL_get_app_data(ssl);
    uint8_t *name;

    (void)arg;
    if (SSL_select_next_proto(&name,
                              ret_size,
                              tls->context->protocols,
                              tls->context->protocols_size,
                              offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_NOACK;
    }
    *ret_name = name;
    return SSL_TLSEXT_ERR_OK;
}

static int on_client_hello(SSL *ssl, int *ret_alert, void *arg)
{
    struct kv_tls *tls = SSL_get_app_data(ssl);

    (void)arg;
    *ret_alert = 0;
    tls->has_client_hello = true;
    return SSL_CLIENT_HELLO_SUCCESS;
}

static bool use_protocols(struct kv_tls_context *context, const char *const *names)
{
    for (; names && *names; names++) {
        const size_t size = strlen(*names);

        KV_ASSERT(size > 0 && context->protocols_size + size < sizeof context->protocols);
        context->protocols[context->protocols_size] = (uint8_t)size;
        memcpy(context->protocols + context->protocols_size + 1, *names, size);
        context->protocols_size += (unsigned)size + 1;
    }
    if (context->protocols_size == 0) {
        return true;
    }
    SSL_CTX_set_alpn_select_cb(context->ssl, on_protocols, NULL);
    return SSL_CTX_set_alpn_protos(context->ssl, context->protocols, context->protocols_size) == 0;
}

static bool configure(struct kv_tls_context *context, const struct kv_tls_context_options *options)
{
    static const uint8_t session_context[] = "kvd";
    SSL_CTX *ssl = context->ssl;

    SSL_CTX_set_options(ssl,
                        SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                            SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_CLEANSE_PLAINTEXT);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(ssl, KV_TLS_CHAIN_BYTES_MAX);
    if (SSL_CTX_get_security_level(ssl) < SECURITY_LEVEL_MIN) {
        SSL_CTX_set_security_level(ssl, SECURITY_LEVEL_MIN);
    }
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_get0_param(context->store),
                                     SSL_CTX_get_security_level(ssl));
    X509_STORE_set_depth(context->store, KV_TLS_CHAIN_DEPTH_MAX);
    SSL_CTX_set_cert_verify_callback(ssl, kv_tls_on_certificate, NULL);
    SSL_CTX_set_client_hello_cb(ssl, on_client_hello, NULL);
    if (options->no_tickets) {
        SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
        SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(ssl, 0);
    } else {
        kv_tls_tickets_enable(ssl);
    }
    return SSL_CTX_set_min_proto_version(ssl,
                                         options->only_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION) &&
           SSL_CTX_set_cipher_list(ssl, ciphers) &&
           SSL_CTX_set_session_id_context(ssl, session_context, sizeof session_context) &&
           use_protocols(context, options->protocols);
}

/* ---------------------------------------------------------------- life */

static int fill(struct kv_tls_context *context,
                const struct kv_tls_context_options *options,
                struct kv_error *ret_error)
{
    int status = 0;

    context->ssl = SSL_CTX_new(TLS_method());
    context->store = X509_STORE_new();
    if (!context->ssl || !context->store || !configure(context, options)) {
        return no_memory(ret_error);
    }
    context->require_client_cert = options->require_client_cert;
    context->is_pinned = options->pinned != NULL;
    if (context->is_pinned) {
        memcpy(context->pinned, options->pinned, sizeof context->pinned);
    }
    if (is_given(options->cert_file)) {
        status = use_identity(context, options, ret_error);
    } else if (is_given(options->key_file)) {
        status = kv_error_set(
            ret_error, KV_INVALID, "the key %.300s needs its certificate", options->key_file);
    }
    if (status == 0) {
        status = use_trust(context, options, ret_error);
    }
    if (status == 0 && is_given(options->cert_file) &&
        (options->only_accepts || options->is_for_peers)) {
        status = kv_tls_examine_own(context, options, ret_error);
    }
    return status;
}

int kv_tls_context_open(const struct kv_tls_context_options *options,
                        struct kv_tls_context **ret_context,
                        struct kv_error *ret_error)
{
    static atomic_uint_fast64_t last_serial;
    struct kv_tls_context *context = calloc(1, sizeof *context);
    int status;

    if (!context) {
        return no_memory(ret_error);
    }
    atomic_init(&context->n_references, 1);
    context->serial = atomic_fetch_add(&last_serial, 1) + 1;
    status = fill(context, options, ret_error);
    ERR_clear_error();
    if (status != 0) {
        kv_tls_context_release(context);
        return status;
    }
    *ret_context = context;
    return 0;
}

struct kv_tls_context *kv_tls_context_hold(struct kv_tls_context *context)
{
    atomic_fetch_add(&context->n_references, 1);
    return context;
}

void kv_tls_context_release(struct kv_tls_context *context)
{
    if (!context || atomic_fetch_sub(&context->n_references, 1) > 1) {
        return;
    }
    SSL_CTX_free(context->ssl);
    X509_STORE_free(context->store);
    sk_X509_CRL_pop_free(context->crls, X509_CRL_free);
    sk_X509_pop_free(context->crl_signers, X509_free);
    kv_tls_peer_release(context->own);
    free(context);
}

const struct kv_tls_context_info *kv_tls_context_info(const struct kv_tls_context *context)
{
    return &context->info;
}
