#include "server/net/http/http_login.h"

#include "common/text/base64.h"

#include <string.h>
#include <strings.h>

enum { BASIC_BYTES_MAX = KV_USER_NAME_BYTES_MAX + 1 + KV_PASSWORD_BYTES_MAX };

static const char how_to_log_in[] = "log in first: this cluster has users (Authorization: Basic "
                                    "with name and password, or Bearer with a token)";

/* Takes the scheme, and the spaces after it, from the front of the value. */
static bool take_scheme(struct kv_slice *value, const char *scheme)
{
    size_t size = strlen(scheme);

    if (value->size <= size || strncasecmp((const char *)value->data, scheme, size) != 0 ||
        value->data[size] != ' ') {
        return false;
    }
    while (size < value->size && value->data[size] == ' ') {
        size++;
    }
    *value = kv_slice_of(value->data + size, value->size - size);
    return true;
}

/* Decodes NAME:PASSWORD from base64 into `text`. False: it is malformed, or too long. */
static bool
read_basic(struct kv_slice value, uint8_t text[BASIC_BYTES_MAX], struct kv_credentials *ret)
{
    const uint8_t *colon;
    size_t size;

    while (value.size > 0 && value.data[value.size - 1] == '=') {
        value.size--;
    }
    if (value.size * 6 / 8 > BASIC_BYTES_MAX ||
        !kv_base64_decode(value, KV_BASE64_ANY, text, &size)) {
        return false;
    }
    colon = memchr(text, ':', size);
    if (colon) {
        ret->way = KV_LOGIN_BY_PASSWORD;
        ret->user = kv_slice_of(text, (size_t)(colon - text));
        ret->secret = kv_slice_of(colon + 1, size - ret->user.size - 1);
    }
    return colon != NULL;
}

struct kv_slice kv_http_token_of(struct kv_slice authorization)
{
    (void)take_scheme(&authorization, "Bearer");
    return authorization;
}

int kv_http_login_check(struct kv_conn *conn, struct kv_error *ret_error)
{
    const int status = kv_login_check(conn, ret_error);

    if (status != 0) {
        kv_usage_refuse(conn, "page", NULL, ret_error);
    }
    if (status == KV_UNAUTHENTICATED && !conn->tls.peer) {
        return kv_error_set(ret_error, status, "%s", how_to_log_in);
    }
    return status;
}

void kv_exchange_refuse_login(struct kv_exchange *exchange, int status, const char *message)
{
    kv_exchange_answer_text(exchange,
                            status == KV_UNAUTHENTICATED ? 401
                            : status == KV_PERMISSION    ? 403
                                                         : 503,
                            status == KV_UNAUTHENTICATED ? KV_HTTP_FIELDS_LOG_IN : NULL,
                            message);
}

static void on_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_exchanges *all = kv_exchanges_of(conn);
    struct kv_exchange *exchange = all->logging_in;

    all->logging_in = NULL;
    if (exchange && outcome->status == 0) {
        exchange->serve(exchange);
    } else if (exchange) {
        kv_exchange_refuse_login(exchange, outcome->status, outcome->message);
    }
    kv_calls_take_login(&all->calls);
}

/* As kv_login_begin(). KV_UNAUTHENTICATED: the value is malformed. */
static int begin_login(struct kv_conn *conn,
                       struct kv_slice authorization,
                       bool takes_bare_token,
                       struct kv_error *ret_error)
{
    struct kv_credentials credentials = {.way = KV_LOGIN_BY_TOKEN};
    uint8_t text[BASIC_BYTES_MAX];
    bool is_valid;
    int status;

    if (take_scheme(&authorization, "Basic")) {
        is_valid = read_basic(authorization, text, &credentials);
    } else {
        is_valid = take_scheme(&authorization, "Bearer") || takes_bare_token;
        credentials.secret = authorization;
    }
    status = is_valid ? kv_login_begin(conn, &credentials, on_login, ret_error)
                      : kv_error_set(ret_error, KV_UNAUTHENTICATED, "%s", how_to_log_in);
    kv_crypto_cleanse(text, sizeof text);
    return status;
}

int kv_exchange_log_in(struct kv_exchange *exchange,
                       struct kv_slice authorization,
                       bool takes_bare_token,
                       struct kv_error *ret_error)
{
    struct kv_conn *conn = exchange->conn;
    int status;

    if (authorization.size == 0) {
        return kv_http_login_check(conn, ret_error);
    }
    if (conn->login.attempt) {
        return kv_error_set(
            ret_error, KV_BUSY, "busy: another login of this connection is in progress");
    }
    status = begin_login(conn, authorization, takes_bare_token, ret_error);
    if (status == 0) {
        kv_exchanges_of(conn)->logging_in = exchange;
    }
    return status;
}
