/* Inside libkv: the files behind a client's options tls and local_dir, and its TLS tickets. The
 * functions that read files block for that time. Not thread safe. */
#ifndef KV_CLIENT_SECURE_H
#define KV_CLIENT_SECURE_H

#include "client/lib/core/session.h"
#include "tls/tls.h"

struct kv_secure;

/* Copies the options, and checks their files. *ret_secure is NULL if they have neither tls nor
 * local_dir. KV_INVALID, KV_NO_MEMORY. */
int kv_secure_open(const struct kv_client_options *options,
                   struct kv_secure **ret_secure,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kv_secure_close(struct kv_secure *secure);

/* Prepares a connection: reads the files that have changed. With local_dir it gives the address and
 * secret of admin.key to the session, and replaces `address`. Files of TLS that have become bad
 * leave the former ones in use. KV_INVALID, KV_NO_MEMORY. */
int kv_secure_refresh(struct kv_secure *secure,
                      struct kv_session *session,
                      char address[KV_CLIENT_ADDRESS_BYTES],
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Creates the client's side of TLS, with the endpoint's last ticket. *ret_tls is NULL for a local
 * node without TLS. KV_INVALID, KV_NO_MEMORY. */
int kv_secure_connect(struct kv_secure *secure,
                      unsigned endpoint,
                      const char *host,
                      struct kv_tls **ret_tls) KV_MUST_CHECK;
/* Keeps the connection's newest ticket for the next connection to the endpoint. */
void kv_secure_keep_ticket(struct kv_secure *secure, unsigned endpoint, struct kv_tls *tls);
/* Adds what this client knows to an error of tls/tls.h. Returns true if another try would fail in
 * the same way. */
bool kv_secure_explain(const struct kv_secure *secure, const char *address, struct kv_error *error);

#endif
