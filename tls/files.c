/* Reads certificates, keys and CRLs from files. */
#include "tls/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DER_FIRST_BYTE = V_ASN1_SEQUENCE | V_ASN1_CONSTRUCTED };

static int no_memory(const char *path, struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_NO_MEMORY, "no memory to read %.300s", path);
}

/* Returns 0 or an errno. */
static int copy_file(const char *path, size_t size_max, BIO *ret_bytes)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    uint8_t piece[4096];
    size_t size = 0;
    int code = fd < 0 ? errno : 0;

    while (code == 0) {
        const ssize_t n = read(fd, piece, sizeof piece);

        if (n == 0) {
            break;
        }
        if (n < 0) {
            code = errno == EINTR ? 0 : errno;
            continue;
        }
        size += (size_t)n;
        if (size > size_max) {
            code = EFBIG;
        } else if (BIO_write(ret_bytes, piece, (int)n) != n) {
            code = ENOMEM;
        }
    }
    kv_crypto_cleanse(piece, sizeof piece);
    if (fd >= 0) {
        close(fd);
    }
    return code;
}

/* A memory BIO overwrites its bytes when it grows and when it is freed. */
static int read_file(const char *what,
                     const char *path,
                     size_t size_max,
                     BIO **ret_bytes,
                     struct kv_error *ret_error)
{
    BIO *bytes = BIO_new(BIO_s_mem());
    const int code = bytes ? copy_file(path, size_max, bytes) : ENOMEM;

    if (code == 0) {
        BIO_set_mem_eof_return(bytes, 0);
        *ret_bytes = bytes;
        return 0;
    }
    BIO_free(bytes);
    if (code == ENOMEM) {
        return no_memory(path, ret_error);
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "cannot read the %s file %.300s as user %ld: %s",
                        what,
                        path,
                        (long)geteuid(),
                        strerror(code));
}

/* A form of a file that is not read, and the command that makes PEM of it. */
struct form {
    const char *name; /* NULL: no known one */
    const char *command;
};

static struct form utf16_form(const uint8_t *data, long size)
{
    if (size < 2) {
        return (struct form){0};
    }
    if (memcmp(data, "\xff\xfe", 2) == 0 || memcmp(data, "\xfe\xff", 2) == 0) {
        return (struct form){"UTF-16", "iconv -f UTF-16 -t UTF-8"};
    }
    if ((data[0] == 0) != (data[1] == 0)) {
        return (struct form){"UTF-16",
                             data[0] ? "iconv -f UTF-16LE -t UTF-8" : "iconv -f UTF-16BE -t UTF-8"};
    }
    return (struct form){0};
}

static bool is_der_of(const ASN1_ITEM *type, const uint8_t *data, long size)
{
    ASN1_VALUE *value = ASN1_item_d2i(NULL, &data, size, type);

    ASN1_item_free(value, type);
    return value != NULL;
}

static bool is_der_key(const uint8_t *data, long size)
{
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &data, size);

    EVP_PKEY_free(key);
    return key != NULL;
}

/* Looks at bytes that are not read yet. */
static struct form form_of(BIO *bytes, bool is_for_key)
{
    uint8_t *data = NULL;
    const long size = BIO_get_mem_data(bytes, &data);

    if (size == 0 || data[0] != DER_FIRST_BYTE) {
        return utf16_form(data, size);
    }
    if (is_der_of(ASN1_ITEM_rptr(PKCS12), data, size)) {
        return (struct form){"PFX (PKCS #12)",
                             is_for_key ? "openssl pkcs12 -nocerts -noenc -in"
                                        : "openssl pkcs12 -nokeys -in"};
    }
    if (is_for_key) {
        return (struct form){is_der_key(data, size) ? "DER" : NULL, "openssl pkey -inform der -in"};
    }
    if (is_der_of(ASN1_ITEM_rptr(PKCS7), data, size)) {
        return (struct form){"P7B (PKCS #7)", "openssl pkcs7 -inform der -print_certs -in"};
    }
    return (struct form){is_der_of(ASN1_ITEM_rptr(X509), data, size) ? "DER" : NULL,
                         "openssl x509 -inform der -in"};
}

static int
refuse_form(const char *what, const char *path, struct form form, struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "the %s file %.300s is %s, and must be PEM: convert it with %s FILE >NEW",
                        what,
                        path,
                        form.name,
                        form.command);
}

/* Tells whether the last read of PEM found no further block, rather than a damaged one. */
static bool is_at_end(void)
{
    const unsigned long code = ERR_peek_last_error();

    return ERR_GET_LIB(code) == ERR_LIB_PEM && ERR_GET_REASON(code) == PEM_R_NO_START_LINE;
}

/* Keeps OpenSSL from asking at the terminal. */
static int refuse_passphrase(char *ret_text, int size, int is_writing, void *arg)
{
    (void)size;
    (void)is_writing;
    ret_text[0] = '\0';
    if (arg) {
        *(bool *)arg = true;
    }
    return -1;
}

int kv_tls_read_certs(const char *what,
                      const char *path,
                      STACK_OF(X509) * *ret_certs,
                      struct kv_error *ret_error)
{
    STACK_OF(X509) *certs = sk_X509_new_null();
    BIO *bytes = NULL;
    X509 *cert;
    int status = certs ? read_file(what, path, KV_TLS_FILE_BYTES_MAX, &bytes, ret_error)
                       : no_memory(path, ret_error);
    const struct form form = status == 0 ? form_of(bytes, false) : (struct form){0};

    while (status == 0 && (cert = PEM_read_bio_X509_AUX(bytes, NULL, refuse_passphrase, NULL))) {
        if (sk_X509_push(certs, cert) <= 0) {
            X509_free(cert);
            status = no_memory(path, ret_error);
        }
    }
    if (status == 0 && sk_X509_num(certs) == 0 && form.name) {
        status = refuse_form(what, path, form, ret_error);
    } else if (status == 0 && !is_at_end()) {
        status =
            kv_error_set(ret_error,
                         KV_INVALID,
                         "certificate %d of the %s file %.300s is damaged: copy the file again",
                         sk_X509_num(certs) + 1,
                         what,
                         path);
    } else if (status == 0 && sk_X509_num(certs) == 0) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "the %s file %.300s has no certificate: it must be PEM, with a line "
                              "BEGIN CERTIFICATE",
                              what,
                              path);
    }
    ERR_clear_error();
    BIO_free(bytes);
    if (status != 0) {
        sk_X509_pop_free(certs, X509_free);
        return status;
    }
    *ret_certs = certs;
    return 0;
}

int kv_tls_read_key(const char *path, EVP_PKEY **ret_key, struct kv_error *ret_error)
{
    BIO *bytes = NULL;
    EVP_PKEY *key;
    struct form form;
    bool is_encrypted = false;
    const int status = read_file("key", path, KV_TLS_FILE_BYTES_MAX, &bytes, ret_error);

    if (status != 0) {
        return status;
    }
    form = form_of(bytes, true);
    key = PEM_read_bio_PrivateKey(bytes, NULL, refuse_passphrase, &is_encrypted);
    ERR_clear_error();
    BIO_free(bytes);
    if (key) {
        *ret_key = key;
        return 0;
    }
    if (form.name) {
        return refuse_form("key", path, form, ret_error);
    }
    if (is_encrypted) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the key in %.300s is encrypted: remove its passphrase with openssl "
                            "pkey, and protect the file by its mode",
                            path);
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "the key file %.300s has no private key: it must be PEM, with a line BEGIN "
                        "PRIVATE KEY",
                        path);
}

static X509_CRL *next_crl(BIO *bytes, bool is_der)
{
    return is_der ? d2i_X509_CRL_bio(bytes, NULL)
                  : PEM_read_bio_X509_CRL(bytes, NULL, refuse_passphrase, NULL);
}

static int
parse_crls(const char *path, BIO *bytes, STACK_OF(X509_CRL) * ret_crls, struct kv_error *ret_error)
{
    uint8_t *data = NULL;
    const long size = BIO_get_mem_data(bytes, &data);
    const bool is_der = size > 0 && data[0] == DER_FIRST_BYTE;
    const struct form form = is_der ? (struct form){0} : utf16_form(data, size);
    bool is_whole = true;

    while (!BIO_eof(bytes)) {
        X509_CRL *crl = next_crl(bytes, is_der);

        if (!crl) {
            is_whole = !is_der && is_at_end();
            break;
        }
        if (sk_X509_CRL_push(ret_crls, crl) <= 0) {
            X509_CRL_free(crl);
            return no_memory(path, ret_error);
        }
    }
    if (sk_X509_CRL_num(ret_crls) == 0 && form.name) {
        return refuse_form("CRL", path, form, ret_error);
    }
    if (!is_whole || sk_X509_CRL_num(ret_crls) == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the CRL file %.300s is damaged or has no CRL: it must be DER, or PEM "
                            "with a line BEGIN X509 CRL",
                            path);
    }
    return 0;
}

int kv_tls_read_crls(const char *path, STACK_OF(X509_CRL) * *ret_crls, struct kv_error *ret_error)
{
    STACK_OF(X509_CRL) *crls = sk_X509_CRL_new_null();
    BIO *bytes = NULL;
    int status = crls ? read_file("CRL", path, KV_TLS_CRL_BYTES_MAX, &bytes, ret_error)
                      : no_memory(path, ret_error);

    if (status == 0) {
        status = parse_crls(path, bytes, crls, ret_error);
    }
    ERR_clear_error();
    BIO_free(bytes);
    if (status != 0) {
        sk_X509_CRL_pop_free(crls, X509_CRL_free);
        return status;
    }
    *ret_crls = crls;
    return 0;
}

uint64_t kv_tls_files_stamp(const struct kv_tls_context_options *options)
{
    const char *const paths[] = {
        options->cert_file, options->key_file, options->ca_file, options->crl_file};
    uint64_t stamp = 0;

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat file;

        if (!paths[i] || stat(paths[i], &file) != 0) {
            memset(&file, 0, sizeof file);
        }
        const uint64_t facts[] = {file.st_ino,
                                  (uint64_t)file.st_size,
                                  (uint64_t)file.st_ctim.tv_sec,
                                  (uint64_t)file.st_ctim.tv_nsec};

        for (size_t k = 0; k < sizeof facts / sizeof facts[0]; k++) {
            stamp = (stamp ^ facts[k]) * UINT64_C(0x100000001b3); /* the prime of FNV */
        }
    }
    return stamp;
}
