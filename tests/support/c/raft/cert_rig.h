/* Certificates and CRLs for tests in C, as files in a temporary directory. Include after cmocka.h.
 */
#ifndef KV_TESTS_CERT_RIG_H
#define KV_TESTS_CERT_RIG_H

#include "common/format.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <unistd.h>

enum { CERTS_MAX = 128, DAY_S = 86400 };

struct cert {
    X509 *x509;
    EVP_PKEY *key;
    char file[96]; /* with the intermediate CA that has signed it */
    char key_file[96];
    char crl_file[96];
};

struct cert_wish {
    const char *name;          /* the common name */
    int name_size;             /* 0: up to its terminator */
    const struct cert *issuer; /* NULL: self-signed */
    const char *names;         /* "DNS:a,IP:10.0.0.1,URI:..." */
    const char *usage;         /* "clientAuth"; NULL: any */
    bool is_ca;
    long begins_in_s; /* 0: two days ago */
    long ends_in_s;   /* 0: in 30 days */
};

static char cert_directory[] = "/tmp/kvd-certs-XXXXXX";
static struct cert certs[CERTS_MAX];
static size_t n_certs;

static inline void cert_extend(X509 *x509, int nid, const char *value)
{
    X509_EXTENSION *extension = value ? X509V3_EXT_conf_nid(NULL, NULL, nid, value) : NULL;

    assert_true(!value || (extension && X509_add_ext(x509, extension, -1)));
    X509_EXTENSION_free(extension);
}

static inline void cert_write(const struct cert *cert, const struct cert *issuer)
{
    BIO *file = BIO_new_file(cert->file, "w");
    BIO *key_file = BIO_new_file(cert->key_file, "w");

    assert_true(PEM_write_bio_X509(file, cert->x509));
    if (issuer && X509_self_signed(issuer->x509, 0) != 1) {
        assert_true(PEM_write_bio_X509(file, issuer->x509));
    }
    assert_true(PEM_write_bio_PrivateKey(key_file, cert->key, NULL, NULL, 0, NULL, NULL));
    BIO_free(file);
    BIO_free(key_file);
}

static inline const struct cert *cert_make(struct cert_wish wish)
{
    struct cert *cert = &certs[n_certs++];
    const struct cert *issuer = wish.issuer ? wish.issuer : cert;
    X509 *x509 = X509_new();

    assert_true(n_certs < CERTS_MAX && (n_certs > 1 || mkdtemp(cert_directory)));
    cert->x509 = x509;
    cert->key = EVP_EC_gen("P-256");
    kv_format(cert->file, sizeof cert->file, "%s/%zu.crt", cert_directory, n_certs);
    kv_format(cert->key_file, sizeof cert->key_file, "%s/%zu.key", cert_directory, n_certs);
    kv_format(cert->crl_file, sizeof cert->crl_file, "%s/%zu.crl", cert_directory, n_certs);
    X509_set_version(x509, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(x509), (long)n_certs);
    X509_gmtime_adj(X509_getm_notBefore(x509), wish.begins_in_s ? wish.begins_in_s : -2L * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(x509), wish.ends_in_s ? wish.ends_in_s : 30L * DAY_S);
    X509_NAME_add_entry_by_NID(X509_get_subject_name(x509),
                               NID_commonName,
                               MBSTRING_UTF8,
                               (const uint8_t *)wish.name,
                               wish.name_size ? wish.name_size : -1,
                               -1,
                               0);
    X509_set_issuer_name(x509, X509_get_subject_name(issuer->x509));
    X509_set_pubkey(x509, cert->key);
    cert_extend(x509, NID_basic_constraints, wish.is_ca ? "critical,CA:TRUE" : "CA:FALSE");
    cert_extend(x509, NID_subject_alt_name, wish.names);
    cert_extend(x509, NID_ext_key_usage, wish.usage);
    assert_true(X509_sign(x509, issuer->key, EVP_sha256()) > 0);
    cert_write(cert, wish.issuer);
    return cert;
}

/* Writes the CA's CRL with this one certificate, and returns its path. */
static inline const char *
cert_revoke(const struct cert *ca, const struct cert *cert, long ends_in_s, bool is_der)
{
    X509_CRL *crl = X509_CRL_new();
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *time = X509_gmtime_adj(NULL, -2L * DAY_S);
    BIO *file = BIO_new_file(ca->crl_file, "w");

    X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca->x509));
    X509_CRL_set1_lastUpdate(crl, time);
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert->x509));
    X509_REVOKED_set_revocationDate(entry, time);
    X509_CRL_add0_revoked(crl, entry);
    X509_CRL_set1_nextUpdate(crl, X509_gmtime_adj(time, ends_in_s));
    assert_true(X509_CRL_sign(crl, ca->key, EVP_sha256()) > 0);
    assert_true(is_der ? i2d_X509_CRL_bio(file, crl) : PEM_write_bio_X509_CRL(file, crl));
    BIO_free(file);
    ASN1_TIME_free(time);
    X509_CRL_free(crl);
    return ca->crl_file;
}

/* A teardown of a group of tests. */
static inline int certs_delete(void **state)
{
    (void)state;
    for (size_t i = 0; i < n_certs; i++) {
        unlink(certs[i].file);
        unlink(certs[i].key_file);
        unlink(certs[i].crl_file);
        X509_free(certs[i].x509);
        EVP_PKEY_free(certs[i].key);
    }
    return rmdir(cert_directory);
}

#endif
