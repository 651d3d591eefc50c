#include "tls/internal.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

static const char user_prefix[] = "kvd://user/";
static const char node_prefix[] = "kvd://node/";

struct peer {
    struct kv_tls_peer facts; /* first */
    atomic_uint n_references;
    struct kv_tls_chain chain;
};

static void set_user(struct kv_tls_peer *facts, struct kv_slice name)
{
    facts->user[0] = '\0';
    if (name.size == 0 || name.size >= sizeof facts->user) {
        return;
    }
    /* A zero byte would make "root\0x" the user root. */
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < ' ' || name.data[i] == 0x7f) {
            return;
        }
    }
    memcpy(facts->user, name.data, name.size);
    facts->user[name.size] = '\0';
}

static uint64_t parse_node_id(struct kv_slice digits)
{
    uint64_t id = 0;

    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9' || id > INT64_MAX / 10) {
            return KV_TLS_NO_NODE;
        }
        id = id * 10 + (uint64_t)(digits.data[i] - '0');
    }
    return id == 0 || id > INT64_MAX ? KV_TLS_NO_NODE : id;
}

static bool cut_prefix(struct kv_slice *text, const char *prefix)
{
    const size_t size = strlen(prefix);

    if (text->size < size || memcmp(text->data, prefix, size) != 0) {
        return false;
    }
    *text = kv_slice_of(text->data + size, text->size - size);
    return true;
}

static void read_uri(struct kv_tls_peer *facts, const ASN1_STRING *string)
{
    struct kv_slice uri =
        kv_slice_of(ASN1_STRING_get0_data(string), (size_t)ASN1_STRING_length(string));

    if (cut_prefix(&uri, user_prefix)) {
        set_user(facts, facts->has_user_uri ? kv_slice_str("") : uri);
        facts->has_user_uri = true;
    } else if (cut_prefix(&uri, node_prefix)) {
        facts->node_id = facts->node_id == 0 ? parse_node_id(uri) : KV_TLS_NO_NODE;
    }
}

static void read_common_name(struct kv_tls_peer *facts, const X509_NAME *subject)
{
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    uint8_t *text = NULL;
    int size;

    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) {
        return;
    }
    size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size > 0) {
        set_user(facts, kv_slice_of(text, (size_t)size));
    }
    OPENSSL_free(text);
}

/* False: the certificate has alternative names that cannot be read. */
static bool read_names(struct kv_tls_peer *facts, X509 *cert)
{
    int found;
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, &found, NULL);

    if (!names && found != -1) {
        return false;
    }
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (name->type == GEN_URI) {
            read_uri(facts, name->d.uniformResourceIdentifier);
        }
    }
    GENERAL_NAMES_free(names);
    if (!facts->has_user_uri) {
        read_common_name(facts, X509_get_subject_name(cert));
    }
    return true;
}

uint64_t kv_tls_cert_node_id(X509 *cert)
{
    struct kv_tls_peer facts = {0};

    return read_names(&facts, cert) ? facts.node_id : KV_TLS_NO_NODE;
}

struct kv_tls_peer *kv_tls_peer_new(const struct kv_tls_chain *chain, int64_t expires_at_ms)
{
    struct peer *peer = calloc(1, sizeof *peer);

    if (!peer) {
        return NULL;
    }
    atomic_init(&peer->n_references, 1);
    peer->facts.expires_at_ms = expires_at_ms;
    peer->chain.is_of_server = chain->is_of_server;
    peer->chain.leaf = X509_up_ref(chain->leaf) ? chain->leaf : NULL;
    peer->chain.issuers = X509_chain_up_ref(chain->issuers);
    if (!peer->chain.leaf || !peer->chain.issuers || !read_names(&peer->facts, chain->leaf)) {
        kv_tls_peer_release(&peer->facts);
        return NULL;
    }
    return &peer->facts;
}

struct kv_tls_peer *kv_tls_peer_hold(struct kv_tls_peer *peer)
{
    atomic_fetch_add(&((struct peer *)peer)->n_references, 1);
    return peer;
}

void kv_tls_peer_release(struct kv_tls_peer *peer)
{
    struct peer *whole = (struct peer *)peer;

    if (!whole || atomic_fetch_sub(&whole->n_references, 1) > 1) {
        return;
    }
    X509_free(whole->chain.leaf);
    sk_X509_pop_free(whole->chain.issuers, X509_free);
    free(whole);
}

bool kv_tls_bare_host(const char *host, char ret_host[KV_NAME_BYTES_MAX + 1])
{
    const char *start = host + (host[0] == '[');
    size_t size = strchr(start, ':') ? strcspn(start, "%]") : strlen(start);
    struct in6_addr address;

    size -= size > 1 && start[size - 1] == '.';
    /* A name that is cut would be another name. */
    size = size <= KV_NAME_BYTES_MAX ? size : 0;
    memcpy(ret_host, start, size);
    ret_host[size] = '\0';
    return inet_pton(AF_INET, ret_host, &address) == 1 ||
           inet_pton(AF_INET6, ret_host, &address) == 1;
}

bool kv_tls_cert_names_host(X509 *cert, const char *host)
{
    const unsigned flags =
        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
    char bare[KV_NAME_BYTES_MAX + 1];

    if (kv_tls_bare_host(host, bare)) {
        return X509_check_ip_asc(cert, bare, 0) == 1;
    }
    /* OpenSSL takes a leading dot for "any name below". */
    return bare[0] != '\0' && bare[0] != '.' && X509_check_host(cert, bare, 0, flags, NULL) == 1;
}

bool kv_tls_peer_names_host(const struct kv_tls_peer *peer, const char *host)
{
    return kv_tls_cert_names_host(((const struct peer *)peer)->chain.leaf, host);
}

int kv_tls_peer_verify(const struct kv_tls_peer *peer,
                       const struct kv_tls_context *context,
                       struct kv_error *ret_error)
{
    struct kv_tls_check check = {.ignore_dates = true};

    return kv_tls_verify(context, &((const struct peer *)peer)->chain, &check, ret_error);
}
