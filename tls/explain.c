/* Turns OpenSSL's codes into messages that say what to do. */
#include "common/format.h"
#include "tls/internal.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <string.h>
#include <time.h>

enum { NAMES_TEXT_BYTES = 160, SECONDS_PER_DAY = 86400 };

int64_t kv_tls_time_ms(const ASN1_TIME *time)
{
    const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    struct tm parts;
    int days;
    int seconds;

    if (!ASN1_TIME_to_tm(time, &parts) || !OPENSSL_gmtime_diff(&days, &seconds, &epoch, &parts)) {
        return 0;
    }
    return ((int64_t)days * SECONDS_PER_DAY + seconds) * 1000;
}

const char *kv_tls_time_text(int64_t time_ms, char ret_text[KV_TLS_TIME_TEXT_BYTES])
{
    const time_t seconds = time_ms / 1000;
    struct tm parts;

    if (!OPENSSL_gmtime(&seconds, &parts) ||
        strftime(ret_text, KV_TLS_TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0) {
        kv_format(ret_text, KV_TLS_TIME_TEXT_BYTES, "?");
    }
    return ret_text;
}

void kv_tls_make_printable(char *text)
{
    for (; *text; text++) {
        if ((uint8_t)*text < ' ' || (uint8_t)*text > '~' || *text == '"') {
            *text = '?';
        }
    }
}

const char *kv_tls_name_text(const X509_NAME *name, char ret_text[KV_TLS_NAME_TEXT_BYTES])
{
    if (!X509_NAME_oneline(name, ret_text, KV_TLS_NAME_TEXT_BYTES) || ret_text[0] != '/') {
        kv_format(ret_text, KV_TLS_NAME_TEXT_BYTES, "(no name)");
        return ret_text;
    }
    memmove(ret_text, ret_text + 1, strlen(ret_text));
    kv_tls_make_printable(ret_text);
    return ret_text;
}

const char *kv_tls_take_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    ERR_clear_error();
    return reason ? reason : "unknown reason";
}

/* ---------------------------------------------------------------- certificates */

static void describe_fault(int code, X509 *cert, bool is_of_server, char *ret_text, size_t size)
{
    char date[KV_TLS_TIME_TEXT_BYTES];
    char issuer[KV_TLS_NAME_TEXT_BYTES];

    kv_tls_name_text(X509_get_issuer_name(cert), issuer);
    switch (code) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        kv_tls_time_text(kv_tls_time_ms(X509_get0_notAfter(cert)), date);
        kv_format(ret_text, size, "expired at %s: renew it, or correct the clock", date);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        kv_tls_time_text(kv_tls_time_ms(X509_get0_notBefore(cert)), date);
        kv_format(ret_text, size, "is not valid before %s: wait, or correct the clock", date);
        break;
    case X509_V_ERR_CERT_REVOKED:
        kv_format(ret_text, size, "is revoked: get a new one from the CA");
        break;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        kv_format(ret_text, size, "is self-signed: get one from the CA, or add it to the CA file");
        break;
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        kv_format(
            ret_text, size, "is signed by an unknown CA, %s: name a CA file that has it", issuer);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        kv_format(ret_text,
                  size,
                  "is not for this use: get one with the extended key usage %s",
                  is_of_server ? "serverAuth" : "clientAuth");
        break;
    default:
        kv_format(ret_text, size, "is refused: %s", X509_verify_cert_error_string(code));
    }
}

int kv_tls_explain_chain(X509_STORE_CTX *verification,
                         bool is_of_server,
                         struct kv_error *ret_error)
{
    const int code = X509_STORE_CTX_get_error(verification);
    X509 *cert = X509_STORE_CTX_get_current_cert(verification);
    char name[KV_TLS_NAME_TEXT_BYTES];
    char fault[KV_ERROR_MESSAGE_SIZE];

    cert = cert ? cert : X509_STORE_CTX_get0_cert(verification);
    describe_fault(code, cert, is_of_server, fault, sizeof fault);
    return kv_error_set(ret_error,
                        code == X509_V_ERR_OUT_OF_MEM ? KV_NO_MEMORY : KV_PERMISSION,
                        "the %s's %scertificate %s %s",
                        is_of_server ? "server" : "client",
                        X509_STORE_CTX_get_error_depth(verification) > 0 ? "CA " : "",
                        kv_tls_name_text(X509_get_subject_name(cert), name),
                        fault);
}

static void append_host(const GENERAL_NAME *name, char text[NAMES_TEXT_BYTES])
{
    const size_t used = strlen(text);
    const char *comma = used > 0 ? ", " : "";
    char address[INET6_ADDRSTRLEN];

    if (name->type == GEN_DNS) {
        kv_format(text + used,
                  NAMES_TEXT_BYTES - used,
                  "%s%.*s",
                  comma,
                  ASN1_STRING_length(name->d.dNSName),
                  (const char *)ASN1_STRING_get0_data(name->d.dNSName));
    } else if (name->type == GEN_IPADD) {
        const int size = ASN1_STRING_length(name->d.iPAddress);

        if ((size == sizeof(struct in_addr) || size == sizeof(struct in6_addr)) &&
            inet_ntop(size == sizeof(struct in_addr) ? AF_INET : AF_INET6,
                      ASN1_STRING_get0_data(name->d.iPAddress),
                      address,
                      sizeof address)) {
            kv_format(text + used, NAMES_TEXT_BYTES - used, "%s%s", comma, address);
        }
    }
}

int kv_tls_explain_name(X509 *cert, const char *host, struct kv_error *ret_error)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    char text[NAMES_TEXT_BYTES] = "";

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        append_host(sk_GENERAL_NAME_value(names, i), text);
    }
    GENERAL_NAMES_free(names);
    kv_tls_make_printable(text);
    return kv_error_set(ret_error,
                        KV_PERMISSION,
                        "the server's certificate is for %s, not for %.200s: use one of its names, "
                        "or get a certificate with this one",
                        text[0] ? text : "no host",
                        host);
}

/* ---------------------------------------------------------------- the protocol */

static const struct {
    int reason;
    int status;
    const char *text; /* follows "the client" or "the server" */
} failures[] = {
    {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
     KV_PERMISSION,
     "refuses our certificate as expired: renew it, or correct the clocks"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED,
     KV_PERMISSION,
     "refuses our certificate as revoked: get a new one from the CA"},
    {SSL_R_TLSV1_ALERT_UNKNOWN_CA,
     KV_PERMISSION,
     "does not know the CA of our certificate: use a certificate of a CA that it trusts"},
    {SSL_R_TLSV1_ALERT_DECRYPT_ERROR,
     KV_PERMISSION,
     "cannot verify our signature: use a certificate of a CA that it trusts"},
    {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
     KV_PERMISSION,
     "refuses our certificate: check its names and dates, and the clocks"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, KV_PERMISSION, "refuses our certificate: see its log"},
    {SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE,
     KV_PERMISSION,
     "refuses our certificate for this use: check its extended key usage"},
    {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
     KV_PERMISSION,
     "requires a client certificate: name a certificate and its key"},
    {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE,
     KV_PERMISSION,
     "sent no certificate, and this port requires one"},
    {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, KV_INVALID, "requires another version of TLS"},
    {SSL_R_UNSUPPORTED_PROTOCOL, KV_INVALID, "speaks only an older version of TLS: update it"},
    {SSL_R_NO_SHARED_CIPHER, KV_INVALID, "offers no cipher with ECDHE and AEAD: update it"},
};

static bool speaks_no_tls(const struct kv_tls *tls)
{
    const uint8_t *first = tls->first;

    if (tls->first_size == KV_TLS_NO_TLS_ALERT_BYTES &&
        memcmp(first, KV_TLS_NO_TLS_ALERT, KV_TLS_NO_TLS_ALERT_BYTES) == 0) {
        return true;
    }
    return tls->first_size >= 2 && ((first[0] != SSL3_RT_HANDSHAKE && first[0] != SSL3_RT_ALERT) ||
                                    first[1] != SSL3_VERSION_MAJOR);
}

int kv_tls_explain_failure(const struct kv_tls *tls, struct kv_error *ret_error)
{
    const char *side = SSL_is_server(tls->ssl) ? "client" : "server";
    const unsigned long code = ERR_peek_last_error();
    const bool is_closed = SSL_get_shutdown(tls->ssl) & SSL_RECEIVED_SHUTDOWN;
    const bool is_alert =
        ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) >= SSL_AD_REASON_OFFSET;
    const char *reason = kv_tls_take_reason();

    if (speaks_no_tls(tls)) {
        return kv_error_set(ret_error, KV_UNSUPPORTED, "the %s speaks no TLS", side);
    }
    if (is_closed && !is_alert) {
        return kv_error_set(ret_error, KV_CLOSED, "the %s has closed the connection", side);
    }
    for (size_t i = 0; i < sizeof failures / sizeof failures[0]; i++) {
        if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == failures[i].reason) {
            return kv_error_set(ret_error, failures[i].status, "the %s %s", side, failures[i].text);
        }
    }
    return kv_error_set(ret_error, KV_INVALID, "TLS with the %s has failed: %s", side, reason);
}
