/* The field Authorization: Basic (RFC 7617) and Bearer (RFC 6750). On the connection's thread. */
#ifndef KV_NET_HTTP_LOGIN_H
#define KV_NET_HTTP_LOGIN_H

#include "server/net/auth/login.h"

/* Returns the token of a value, which etcd's clients send without "Bearer". */
struct kv_slice kv_http_token_of(struct kv_slice authorization);
/* As kv_login_begin(). KV_UNAUTHENTICATED: the value is malformed. takes_bare_token: a value
 * without a scheme is a token. */
int kv_http_login_begin(struct kv_conn *conn,
                        struct kv_slice authorization,
                        bool takes_bare_token,
                        kv_login_fn done,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* As kv_login_check(), for a page. Counts and logs the refusal, whose message says how to log in.
 */
int kv_http_login_check(struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns 401 for KV_UNAUTHENTICATED, 403 for KV_PERMISSION, and 503 for another status. */
unsigned kv_http_login_code(int status);

#endif
