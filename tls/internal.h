/* What the files of tls/ share. */
#ifndef KV_TLS_INTERNAL_H
#define KV_TLS_INTERNAL_H

#include "tls/tls.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>

enum { KV_TLS_PROTOCOLS_BYTES = 64, KV_TLS_NAME_TEXT_BYTES = 100 };

struct kv_tls_context {
    atomic_uint n_references;
    uint64_t serial; /* no other context of the process has it */
    SSL_CTX *ssl;
    /* CAs and CRLs. They are not in `ssl`, which lives as long as its last connection. */
    X509_STORE *store;
    STACK_OF(X509_CRL) * crls;
    STACK_OF(X509) * crl_signers; /* the CA of each CRL */
    struct kv_tls_peer *own;      /* of a node; may be NULL */
    struct kv_error own_fault;    /* why the other side would refuse it; status 0: it would not */
    bool has_ca_file;
    bool require_client_cert;
    bool is_pinned;
    uint8_t pinned[KV_SHA256_BYTES];
    uint8_t protocols[KV_TLS_PROTOCOLS_BYTES]; /* in the wire format of ALPN */
    unsigned protocols_size;
    struct kv_tls_context_info info;
};

struct kv_tls {
    SSL *ssl;
    struct kv_tls_context *context; /* NULL after the handshake */
    uint64_t context_serial;
    /* The buffers of the call in progress. Without `out`, records go to `pending`. */
    struct kv_slice *in;
    struct kv_buf *out;
    struct kv_buf pending;
    bool is_starved; /* OpenSSL has asked for bytes that `in` does not have */
    bool has_failed;
    bool has_client_hello;
    size_t handshake_bytes; /* received */
    uint8_t first[KV_TLS_NO_TLS_ALERT_BYTES];
    size_t first_size;
    /* The record that is being received. */
    uint8_t header[SSL3_RT_HEADER_LENGTH];
    size_t header_size;
    size_t body_left;
    char *host;               /* that a client expects; may be NULL */
    struct kv_error *refusal; /* why the certificate was refused; for the call in progress */
    int64_t expires_at_ms;    /* of the verified chain */
    struct kv_tls_peer *peer;
    struct kv_tls_ticket *ticket;
};

/* files.c. `what` names the file in messages. Results are owned. KV_INVALID, KV_NO_MEMORY. */
int kv_tls_read_certs(const char *what,
                      const char *path,
                      STACK_OF(X509) * *ret_certs,
                      struct kv_error *ret_error) KV_MUST_CHECK;
int kv_tls_read_key(const char *path, EVP_PKEY **ret_key, struct kv_error *ret_error) KV_MUST_CHECK;
int kv_tls_read_crls(const char *path,
                     STACK_OF(X509_CRL) * *ret_crls,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* verify.c */
struct kv_tls_chain {
    X509 *leaf;
    STACK_OF(X509) * issuers; /* as sent; may be NULL */
    bool is_of_server;
};
struct kv_tls_check {
    const char *host; /* may be NULL */
    int64_t at_ms;    /* since 1970; 0: now */
    bool ignore_dates;
    bool ignore_crls;
    /* Results. */
    int code;              /* X509_V_... */
    int64_t expires_at_ms; /* of the certificate that expires first */
    int64_t lifetime_ms;
};
/* Verifies a chain against the context. KV_PERMISSION with the reason; KV_NO_MEMORY. */
int kv_tls_verify(const struct kv_tls_context *context,
                  const struct kv_tls_chain *chain,
                  struct kv_tls_check *check,
                  struct kv_error *ret_error) KV_MUST_CHECK;
/* Replaces OpenSSL's verification in a handshake. */
int kv_tls_on_certificate(X509_STORE_CTX *sent, void *arg);

/* own.c. Verifies the certificate of a node against its CAs, and completes the context. KV_INVALID:
 * one of its CAs is outside of its dates. KV_NO_MEMORY. */
int kv_tls_examine_own(struct kv_tls_context *context,
                       const struct kv_tls_context_options *options,
                       struct kv_error *ret_error) KV_MUST_CHECK;

/* peer.c. Takes references of its own. NULL: no memory. */
struct kv_tls_peer *kv_tls_peer_new(const struct kv_tls_chain *chain, int64_t expires_at_ms);
uint64_t kv_tls_cert_node_id(X509 *cert);
bool kv_tls_cert_names_host(X509 *cert, const char *host);
/* Copies the host without brackets, zone and final dot. Returns whether it is an IP address. */
bool kv_tls_bare_host(const char *host, char ret_host[KV_NAME_BYTES_MAX + 1]);

/* ticket.c */
void kv_tls_tickets_enable(SSL_CTX *ssl);
/* Offers the ticket, if it is still good for this connection. */
void kv_tls_ticket_offer(struct kv_tls *tls, const struct kv_tls_ticket *ticket);
/* Returns the issuers that the other side sent in the session's first handshake, owned. */
STACK_OF(X509) * kv_tls_sent_issuers(const SSL *ssl);

/* bio.c. The method is made once and never freed. NULL: no memory. */
BIO_METHOD *kv_tls_bio_method(void);

/* explain.c */
int64_t kv_tls_time_ms(const ASN1_TIME *time);
/* Writes a name with printable characters only, and returns the text. */
const char *kv_tls_name_text(const X509_NAME *name, char ret_text[KV_TLS_NAME_TEXT_BYTES]);
/* Returns OpenSSL's last reason, and empties its queue of errors. */
const char *kv_tls_take_reason(void);
/* Each of these sets the error and returns its status. */
int kv_tls_explain_chain(X509_STORE_CTX *verification,
                         bool is_of_server,
                         struct kv_error *ret_error);
int kv_tls_explain_name(X509 *cert, const char *host, struct kv_error *ret_error);
int kv_tls_explain_failure(const struct kv_tls *tls, struct kv_error *ret_error);

#endif
