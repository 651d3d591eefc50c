/* Makes certificates and revocation lists, for `kvctl cert`. Keys are P-256, and everything is PEM
 * text in memory. Any thread may call these functions. Times are seconds since 1970. */
#ifndef KV_TLS_ISSUE_H
#define KV_TLS_ISSUE_H

#include "common/bytes.h"
#include "common/status.h"

/* The certificate and the private key of a certificate authority (CA). Both are borrowed. */
struct kv_tls_authority {
    struct kv_slice certificate;
    struct kv_slice key;
};

enum kv_tls_holder {
    KV_TLS_HOLDER_CA,   /* signs itself */
    KV_TLS_HOLDER_NODE, /* serves, and dials other nodes */
    KV_TLS_HOLDER_USER, /* only dials */
};

struct kv_tls_order {
    enum kv_tls_holder holder;
    const char *const *names; /* node: host names and IP addresses; user: one name; CA: none */
    size_t n_names;
    uint64_t node_id; /* for the URI kvd://node/ID; 0: none */
    int64_t now_s;
    int64_t days;
};

struct kv_tls_issued {
    struct kv_buf certificate;
    struct kv_buf key;
    int64_t expires_s; /* never after the CA expires */
};

/* Makes a new key and its certificate. The authority is NULL for a CA. The caller passes
 * *ret_issued to kv_tls_issued_deinit, also after an error. KV_INVALID: a name, or the authority;
 * KV_NO_MEMORY. */
int kv_tls_issue(const struct kv_tls_authority *authority,
                 const struct kv_tls_order *order,
                 struct kv_tls_issued *ret_issued,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Wipes the key, and frees both texts. */
void kv_tls_issued_deinit(struct kv_tls_issued *issued);

struct kv_tls_revocation {
    struct kv_slice list;        /* the present list; empty: there is none yet */
    struct kv_slice certificate; /* to be added; empty: none */
    int64_t now_s;
};

/* Appends the next revocation list (CRL) to ret_list. The list is valid as long as the authority.
 * KV_INVALID: the list or the certificate is not from this authority; KV_NO_MEMORY. */
int kv_tls_revoke(const struct kv_tls_authority *authority,
                  const struct kv_tls_revocation *revocation,
                  struct kv_buf *ret_list,
                  struct kv_error *ret_error) KV_MUST_CHECK;

#endif
