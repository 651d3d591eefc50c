#include "tls/issue.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

enum {
    DAY_S = 24 * 60 * 60,
    BACKDATE_S = 60 * 60, /* the clock of another host may be behind */
    SERIAL_BITS = 127,    /* random; RFC 5280 allows 20 bytes */
    HOST_BYTES_MAX = 253,
    TEXT_BYTES_MAX = 1024 * 1024,
};

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

struct signer {
    X509 *certificate;
    EVP_PKEY *key;
};

/* Returns the status of a failure within OpenSSL. Valid input fails only for lack of memory. */
static int library_error(const char *what, struct kv_error *ret_error)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());

    return kv_error_set(
        ret_error, KV_NO_MEMORY, "cannot make %s: %s", what, reason ? reason : "no memory");
}

/* ---------------------------------------------------------------- PEM text */

static BIO *reader_of(struct kv_slice text)
{
    return text.size > 0 && text.size <= INT_MAX ? BIO_new_mem_buf(text.data, (int)text.size)
                                                 : NULL;
}

static X509 *read_certificate(struct kv_slice text)
{
    BIO *bio = reader_of(text);
    X509 *certificate = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    return certificate;
}

/* Moves what a memory BIO holds to the buffer. */
static bool drain(BIO *bio, struct kv_buf *ret_text)
{
    char *data;
    const long size = BIO_get_mem_data(bio, &data);

    return size > 0 && kv_buf_append(ret_text, data, (size_t)size) == 0 && BIO_reset(bio) == 1;
}

static int load_signer(const struct kv_tls_authority *authority,
                       int64_t now_s,
                       struct signer *ret_signer,
                       struct kv_error *ret_error)
{
    static char no_password[] = ""; /* OpenSSL would ask at the terminal */
    BIO *bio = reader_of(authority->key);
    time_t now = (time_t)now_s;

    ret_signer->key = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password) : NULL;
    ret_signer->certificate = read_certificate(authority->certificate);
    BIO_free(bio);
    if (!ret_signer->certificate || X509_check_ca(ret_signer->certificate) == 0) {
        return kv_error_set(ret_error, KV_INVALID, "the CA's file has no PEM certificate of a CA");
    }
    if (!ret_signer->key) {
        return kv_error_set(
            ret_error, KV_INVALID, "the CA's key file has no PEM key without a password");
    }
    if (X509_check_private_key(ret_signer->certificate, ret_signer->key) != 1) {
        return kv_error_set(ret_error, KV_INVALID, "the CA's key is not that of its certificate");
    }
    if (X509_cmp_time(X509_get0_notAfter(ret_signer->certificate), &now) <= 0) {
        return kv_error_set(ret_error, KV_INVALID, "the CA has expired: make a new one");
    }
    return 0;
}

static void free_signer(struct signer *signer)
{
    X509_free(signer->certificate);
    EVP_PKEY_free(signer->key);
    ERR_clear_error();
}

/* ---------------------------------------------------------------- names */

static bool consists_of(const char *name, const char *characters, size_t bytes_max)
{
    const size_t size = strlen(name);

    return size > 0 && size <= bytes_max && strspn(name, characters) == size;
}

static bool is_ip_address(const char *name)
{
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(name);

    ASN1_OCTET_STRING_free(address);
    return address != NULL;
}

static bool is_host_name(const char *name)
{
    const char *rest = strncmp(name, "*.", 2) == 0 ? name + 2 : name;

    return consists_of(rest, LETTERS_AND_DIGITS "._-", HOST_BYTES_MAX) && rest[0] != '.';
}

static int check_names(const struct kv_tls_order *order, struct kv_error *ret_error)
{
    for (size_t i = 0; i < order->n_names; i++) {
        const char *name = order->names[i];

        if (order->holder == KV_TLS_HOLDER_NODE && !is_ip_address(name) && !is_host_name(name)) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "\"%.100s\" is no host name or IP address: give it without a port "
                                "and without brackets",
                                name);
        }
        if (order->holder == KV_TLS_HOLDER_USER &&
            !consists_of(name, LETTERS_AND_DIGITS "._-@", ub_common_name)) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "\"%.100s\" is no user name for a certificate: use up to %d "
                                "letters, digits and . _ - @",
                                name,
                                ub_common_name);
        }
    }
    return 0;
}

static bool push_name(GENERAL_NAMES *names, int type, const char *text)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);

    if (name && sk_GENERAL_NAME_push(names, name) > 0) {
        return true;
    }
    GENERAL_NAME_free(name);
    return false;
}

static bool add_alternative_names(X509 *certificate, const struct kv_tls_order *order)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    char uri[ub_common_name + 16];
    bool ok = names != NULL;

    if (order->holder == KV_TLS_HOLDER_USER) {
        (void)snprintf(uri, sizeof uri, "kvd://user/%s", order->names[0]);
        ok = ok && push_name(names, GEN_URI, uri);
    } else {
        for (size_t i = 0; ok && i < order->n_names; i++) {
            ok = push_name(
                names, is_ip_address(order->names[i]) ? GEN_IPADD : GEN_DNS, order->names[i]);
        }
        (void)snprintf(uri, sizeof uri, "kvd://node/%" PRIu64, order->node_id);
        ok = ok && (order->node_id == 0 || push_name(names, GEN_URI, uri));
    }
    ok = ok && X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return ok;
}

/* A common name can stand for a user. That of a node has spaces, so it is no user's name. That of a
 * CA has a part of the serial number, so two CAs can be trusted side by side. */
static bool set_subject(X509 *certificate, const struct kv_tls_order *order)
{
    const uint8_t *serial = ASN1_STRING_get0_data(X509_get0_serialNumber(certificate));
    char text[ub_common_name + 1];

    if (order->holder == KV_TLS_HOLDER_CA) {
        (void)snprintf(text, sizeof text, "kvd CA %08" PRIx32, kv_get_u32(serial + 1));
    } else if (order->holder == KV_TLS_HOLDER_NODE) {
        (void)snprintf(text, sizeof text, "kvd node %.55s", order->names[0]);
    } else {
        (void)snprintf(text, sizeof text, "%s", order->names[0]);
    }
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate),
                                      NID_commonName,
                                      MBSTRING_UTF8,
                                      (const unsigned char *)text,
                                      -1,
                                      -1,
                                      0) == 1;
}

/* ---------------------------------------------------------------- certificates */

static bool set_serial(X509 *certificate)
{
    BIGNUM *number = BN_new();
    const bool ok = number &&
                    BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));

    BN_free(number);
    return ok;
}

static bool set_dates(X509 *certificate,
                      const X509 *issuer,
                      const struct kv_tls_order *order,
                      int64_t *ret_expires_s)
{
    ASN1_TIME *start = X509_getm_notBefore(certificate);
    int64_t lifetime_s = order->days * DAY_S + BACKDATE_S;
    int days;
    int seconds;

    if (!ASN1_TIME_set(start, (time_t)(order->now_s - BACKDATE_S))) {
        return false;
    }
    if (issuer != certificate &&
        ASN1_TIME_diff(&days, &seconds, start, X509_get0_notAfter(issuer)) == 1 &&
        (int64_t)days * DAY_S + seconds < lifetime_s) {
        lifetime_s = (int64_t)days * DAY_S + seconds;
    }
    *ret_expires_s = order->now_s - BACKDATE_S + lifetime_s;
    return ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)*ret_expires_s) != NULL;
}

static bool add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509_EXTENSION *extension;
    X509V3_CTX context;
    bool ok;

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    ok = extension && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

static bool add_extensions(X509 *certificate, X509 *issuer, const struct kv_tls_order *order)
{
    const char *uses = order->holder == KV_TLS_HOLDER_NODE ? "serverAuth,clientAuth" : "clientAuth";

    if (!add_extension(certificate, issuer, NID_subject_key_identifier, "hash")) {
        return false;
    }
    if (order->holder == KV_TLS_HOLDER_CA) {
        return add_extension(
                   certificate, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               add_extension(certificate, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
    }
    return add_extension(certificate, issuer, NID_authority_key_identifier, "keyid,issuer") &&
           add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
           add_extension(certificate, issuer, NID_ext_key_usage, uses) &&
           add_alternative_names(certificate, order);
}

/* An empty signer makes the certificate sign itself. */
static bool issue(const struct signer *signer,
                  const struct kv_tls_order *order,
                  struct kv_tls_issued *ret_issued)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *certificate = X509_new();
    X509 *issuer = signer->certificate ? signer->certificate : certificate;
    BIO *bio = BIO_new(BIO_s_secmem());
    bool ok = key && certificate && bio;

    ok = ok && X509_set_version(certificate, X509_VERSION_3) == 1 && set_serial(certificate) &&
         X509_set_pubkey(certificate, key) == 1 && set_subject(certificate, order) &&
         X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
         set_dates(certificate, issuer, order, &ret_issued->expires_s) &&
         add_extensions(certificate, issuer, order) &&
         X509_sign(certificate, signer->key ? signer->key : key, EVP_sha256()) > 0;
    ok = ok && PEM_write_bio_X509(bio, certificate) == 1 && drain(bio, &ret_issued->certificate) &&
         PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1 &&
         drain(bio, &ret_issued->key);
    BIO_free(bio);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return ok;
}

int kv_tls_issue(const struct kv_tls_authority *authority,
                 const struct kv_tls_order *order,
                 struct kv_tls_issued *ret_issued,
                 struct kv_error *ret_error)
{
    struct signer signer = {0};
    int status = check_names(order, ret_error);

    kv_buf_init(&ret_issued->certificate, TEXT_BYTES_MAX);
    kv_buf_init(&ret_issued->key, TEXT_BYTES_MAX);
    if (status == 0 && authority) {
        status = load_signer(authority, order->now_s, &signer, ret_error);
    }
    if (status == 0 && !issue(&signer, order, ret_issued)) {
        status = library_error("the certificate", ret_error);
    }
    free_signer(&signer);
    return status;
}

void kv_tls_issued_deinit(struct kv_tls_issued *issued)
{
    if (issued->key.size > 0) {
        OPENSSL_cleanse(issued->key.data, issued->key.size);
    }
    kv_buf_deinit(&issued->key);
    kv_buf_deinit(&issued->certificate);
}

/* ---------------------------------------------------------------- revocation lists */

static int load_list(const struct signer *signer,
                     struct kv_slice text,
                     X509_CRL **ret_list,
                     struct kv_error *ret_error)
{
    BIO *bio = reader_of(text);

    if (text.size == 0) {
        *ret_list = X509_CRL_new();
        return *ret_list ? 0 : library_error("the revocation list", ret_error);
    }
    *ret_list = bio ? PEM_read_bio_X509_CRL(bio, NULL, NULL, NULL) : NULL;
    BIO_free(bio);
    if (!*ret_list || X509_CRL_verify(*ret_list, signer->key) != 1) {
        return kv_error_set(
            ret_error, KV_INVALID, "the present revocation list is no PEM list of this CA");
    }
    return 0;
}

static int add_to_list(const struct signer *signer,
                       X509_CRL *list,
                       struct kv_slice text,
                       ASN1_TIME *now,
                       struct kv_error *ret_error)
{
    X509 *certificate = read_certificate(text);
    X509_REVOKED *entry = NULL;
    int status = 0;

    if (!certificate) {
        status = kv_error_set(ret_error, KV_INVALID, "the file has no PEM certificate");
    } else if (X509_cmp(certificate, signer->certificate) == 0) {
        status = kv_error_set(
            ret_error, KV_INVALID, "a CA cannot revoke itself: take it out of the files of tls-ca");
    } else if (X509_verify(certificate, signer->key) != 1) {
        status = kv_error_set(ret_error, KV_INVALID, "another CA has issued this certificate");
    } else if (X509_CRL_get0_by_serial(list, NULL, X509_get0_serialNumber(certificate)) == 0) {
        entry = X509_REVOKED_new();
        if (!entry ||
            X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate)) != 1 ||
            X509_REVOKED_set_revocationDate(entry, now) != 1 ||
            X509_CRL_add0_revoked(list, entry) != 1) {
            X509_REVOKED_free(entry);
            status = library_error("the revocation list", ret_error);
        }
    }
    X509_free(certificate);
    return status;
}

static bool count_up(X509_CRL *list)
{
    ASN1_INTEGER *number = X509_CRL_get_ext_d2i(list, NID_crl_number, NULL, NULL);
    uint64_t value = 0;
    bool ok = !number || ASN1_INTEGER_get_uint64(&value, number) == 1;

    number = number ? number : ASN1_INTEGER_new();
    ok = ok && number && ASN1_INTEGER_set_uint64(number, value + 1) == 1 &&
         X509_CRL_add1_ext_i2d(list, NID_crl_number, number, 0, X509V3_ADD_REPLACE) == 1;
    ASN1_INTEGER_free(number);
    return ok;
}

static bool
sign_list(const struct signer *signer, X509_CRL *list, int64_t now_s, struct kv_buf *ret_text)
{
    ASN1_TIME *start = ASN1_TIME_set(NULL, (time_t)(now_s - BACKDATE_S));
    BIO *bio = BIO_new(BIO_s_mem());
    const bool ok =
        start && bio && X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
        X509_CRL_set_issuer_name(list, X509_get_subject_name(signer->certificate)) == 1 &&
        X509_CRL_set1_lastUpdate(list, start) == 1 &&
        X509_CRL_set1_nextUpdate(list, X509_get0_notAfter(signer->certificate)) == 1 &&
        count_up(list) && X509_CRL_sort(list) == 1 &&
        X509_CRL_sign(list, signer->key, EVP_sha256()) > 0 &&
        PEM_write_bio_X509_CRL(bio, list) == 1 && drain(bio, ret_text);

    BIO_free(bio);
    ASN1_TIME_free(start);
    return ok;
}

int kv_tls_revoke(const struct kv_tls_authority *authority,
                  const struct kv_tls_revocation *revocation,
                  struct kv_buf *ret_list,
                  struct kv_error *ret_error)
{
    ASN1_TIME *now = ASN1_TIME_set(NULL, (time_t)revocation->now_s);
    struct signer signer = {0};
    X509_CRL *list = NULL;
    int status = now ? load_signer(authority, revocation->now_s, &signer, ret_error)
                     : library_error("the revocation list", ret_error);

    if (status == 0) {
        status = load_list(&signer, revocation->list, &list, ret_error);
    }
    if (status == 0 && revocation->certificate.size > 0) {
        status = add_to_list(&signer, list, revocation->certificate, now, ret_error);
    }
    if (status == 0 && !sign_list(&signer, list, revocation->now_s, ret_list)) {
        status = library_error("the revocation list", ret_error);
    }
    X509_CRL_free(list);
    ASN1_TIME_free(now);
    free_signer(&signer);
    return status;
}
