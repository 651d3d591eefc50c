/* The field Authorization: Basic (RFC 7617) and Bearer (RFC 6750). On the connection's thread. */
#ifndef KV_NET_HTTP_LOGIN_H
#define KV_NET_HTTP_LOGIN_H

#include "server/net/http/exchange.h"

/* Returns the token of a value, which etcd's clients send without "Bearer". */
struct kv_slice kv_http_token_of(struct kv_slice authorization);
/* Logs the connection in, and then calls exchange->serve, or refuses the request. An empty value is
 * only for a stranger, who is told how to log in. takes_bare_token: a value without a scheme is a
 * token. After an error no login has begun, and the caller answers the request. */
int kv_exchange_log_in(struct kv_exchange *exchange,
                       struct kv_slice authorization,
                       bool takes_bare_token,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* As kv_login_check(), for a page. Counts and logs the refusal, whose message says how to log in.
 */
int kv_http_login_check(struct kv_conn *conn, struct kv_error *ret_error) KV_MUST_CHECK;
/* Answers KV_UNAUTHENTICATED with 401, KV_PERMISSION with 403, and another status with 503. */
void kv_exchange_refuse_login(struct kv_exchange *exchange, int status, const char *message);

#endif
