/* The certificate of a node, as the other side will see it. */
#include "tls/internal.h"

static bool is_for_dates(int code)
{
    return code == X509_V_ERR_CERT_HAS_EXPIRED || code == X509_V_ERR_CERT_NOT_YET_VALID;
}

/* The CA file may have a CA twice, with its old dates and with renewed ones. The chain lasts for as
 * long as one of them does. */
static void note_expiry(struct kv_tls_context *context,
                        const struct kv_tls_chain *chain,
                        struct kv_tls_check check)
{
    struct kv_tls_context_info *info = &context->info;
    struct kv_tls_check later = check;
    struct kv_error error;

    for (unsigned i = 0; i < KV_TLS_CHAIN_DEPTH_MAX; i++) {
        later.at_ms = check.expires_at_ms + 1000;
        if (kv_tls_verify(context, chain, &later, &error) != 0) {
            break;
        }
        check = later;
    }
    if (check.expires_at_ms < info->expires_at_ms) {
        info->expires_at_ms = check.expires_at_ms;
        info->lifetime_ms = check.lifetime_ms;
        info->is_expiry_of_ca = true;
    }
}

int kv_tls_examine_own(struct kv_tls_context *context,
                       const struct kv_tls_context_options *options,
                       struct kv_error *ret_error)
{
    struct kv_tls_chain chain = {SSL_CTX_get0_certificate(context->ssl), .is_of_server = true};
    struct kv_tls_check check = {.ignore_crls = true};
    struct kv_error *fault = &context->own_fault;
    int status;

    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain.issuers);
    status = kv_tls_verify(context, &chain, &check, fault);
    if (status == KV_NO_MEMORY || is_for_dates(check.code)) {
        return kv_error_set(ret_error,
                            status == KV_NO_MEMORY ? status : KV_INVALID,
                            "with the CA file %.200s, %.280s",
                            options->ca_file,
                            fault->message);
    }
    if (status == 0) {
        note_expiry(context, &chain, check);
    }
    context->own = kv_tls_peer_new(&chain, context->info.expires_at_ms);
    if (options->is_for_peers) {
        chain.is_of_server = false;
        status = status == 0 ? kv_tls_verify(context, &chain, &check, fault) : status;
    } else if (X509_check_purpose(chain.leaf, X509_PURPOSE_SSL_SERVER, 0) != 1) {
        status = kv_error_set(fault,
                              KV_PERMISSION,
                              "the certificate is not for a server: get one with the extended key "
                              "usage serverAuth");
    } else {
        /* The CA file is for the certificates of clients, who may trust other CAs. */
        status = 0;
    }
    fault->status = status;
    return 0;
}

int kv_tls_peer_of_context(const struct kv_tls_context *context,
                           const struct kv_tls_peer **ret_peer,
                           struct kv_error *ret_error)
{
    if (context->own_fault.status != 0) {
        *ret_error = context->own_fault;
        return context->own_fault.status;
    }
    *ret_peer = context->own;
    return 0;
}
