/* A TLS context: the certificate, key, CAs and CRLs that were read from files at one moment.
 *
 * A context never changes, and any thread may use it. A reload makes a new context, which accepts
 * no ticket of the old one. A context serves both sides of a connection. OpenSSL reads the wall
 * clock when it verifies a certificate. */
#ifndef KV_TLS_CONTEXT_H
#define KV_TLS_CONTEXT_H

#include "tls/crypto.h"

/* What a port accepts. */
enum kv_tls_mode { KV_TLS_OFF, KV_TLS_ALLOW, KV_TLS_REQUIRE };

/* A file that is NULL or "" is absent. Files are PEM; a CRL may also be DER. */
struct kv_tls_context_options {
    const char *cert_file; /* the own certificate, then its issuers; a server needs it */
    const char *key_file;  /* absent: the key is in cert_file */
    /* Absent: a server asks for no certificate, and a client trusts the CAs of the system. */
    const char *ca_file;
    const char *crl_file; /* each CRL is signed by a CA of ca_file */
    bool require_client_cert;
    bool only_accepts; /* no connection is made with it, so the CAs of the system are not read */
    bool is_for_peers; /* the other side verifies the own certificate by the same CAs */
    bool only_tls13;   /* otherwise also 1.2, with ECDHE and AEAD */
    bool no_tickets;   /* no session is resumed */
    /* ALPN names, ended by NULL, the preferred one first. A client offers them, a server chooses
     * among them. A connection without a common name succeeds. May be NULL. */
    const char *const *protocols;
    /* For a client: the SHA-256 of the server's certificate. It replaces all other checks. */
    const uint8_t *pinned;
};

/* Times are milliseconds since 1970. */
struct kv_tls_context_info {
    /* Of the certificate in cert_file that expires first; 0 without that file. With only_accepts or
     * is_for_peers, its CAs in ca_file count too. */
    int64_t expires_at_ms;
    int64_t lifetime_ms;
    bool is_expiry_of_ca;
    int64_t crl_expires_at_ms;            /* of the CRL that expires first; 0: none does */
    uint64_t node_id;                     /* of the own certificate, as in struct kv_tls_peer */
    uint8_t fingerprint[KV_SHA256_BYTES]; /* of the own certificate */
};

struct kv_tls_context;

/* Reads and checks the files, and copies the options. Blocks. KV_INVALID: the message names the
 * file, its fault and the remedy. KV_NO_MEMORY. */
int kv_tls_context_open(const struct kv_tls_context_options *options,
                        struct kv_tls_context **ret_context,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Adds a reference, and returns the context. */
struct kv_tls_context *kv_tls_context_hold(struct kv_tls_context *context);
/* Drops a reference. Takes NULL. Connections outlive their context. */
void kv_tls_context_release(struct kv_tls_context *context);
const struct kv_tls_context_info *kv_tls_context_info(const struct kv_tls_context *context);

/* Returns a number that changes when one of the files is written, replaced or deleted. Blocks. */
uint64_t kv_tls_files_stamp(const struct kv_tls_context_options *options);

/* "2026-01-31T12:00:00Z" and the terminator. */
#define KV_TLS_TIME_TEXT_BYTES 24u
/* Writes a time as the messages of this layer have it, and returns the text. */
const char *kv_tls_time_text(int64_t time_ms, char ret_text[KV_TLS_TIME_TEXT_BYTES]);
/* Replaces quotes, and bytes other than printable ASCII, in a name from the other side. */
void kv_tls_make_printable(char *text);

#endif
