/* A login counts for one request. The http port has no barrier: the users that this node knows
 * decide. */
#include "server/api/admin/http_login.h"

#include "common/text/base64.h"
#include "server/api/admin/http_internal.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { BASIC_BYTES_MAX = KV_USER_NAME_BYTES_MAX + 1 + KV_PASSWORD_BYTES_MAX };

static const char how_to_log_in[] = "log in first: this cluster has users (Authorization: Basic "
                                    "with name and password, or Bearer with a token)";

/* ---------------------------------------------------------------- any port */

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

int kv_http_login_begin(struct kv_conn *conn,
                        struct kv_slice authorization,
                        bool takes_bare_token,
                        kv_login_fn done,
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
    status = is_valid ? kv_login_begin(conn, &credentials, done, ret_error)
                      : kv_error_set(ret_error, KV_UNAUTHENTICATED, "%s", how_to_log_in);
    kv_crypto_cleanse(text, sizeof text);
    return status;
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

unsigned kv_http_login_code(int status)
{
    return status == KV_UNAUTHENTICATED ? 401 : status == KV_PERMISSION ? 403 : 503;
}

/* ---------------------------------------------------------------- the http port */

void kv_http_refuse(struct kv_http_conn *conn, int status, const char *message)
{
    char body[KV_ERROR_MESSAGE_SIZE + 2];

    (void)snprintf(body, sizeof body, "%s\n", message);
    kv_http_respond(conn, kv_http_login_code(status), KV_HTTP_TYPE_TEXT, kv_slice_str(body));
}

bool kv_http_refuses_stranger(struct kv_http_conn *conn)
{
    struct kv_error error;
    const int status = kv_http_is_probe(conn) ? 0 : kv_http_login_check(&conn->conn, &error);

    if (status != 0) {
        kv_http_refuse(conn, status, error.message);
    }
    return status != 0;
}

static void on_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_http_conn *http = (struct kv_http_conn *)conn;

    if (outcome->status != 0) {
        kv_http_refuse(http, outcome->status, outcome->message);
    } else {
        kv_http_serve(http);
    }
}

static int begin_login(struct kv_http_conn *conn, struct kv_slice value, struct kv_error *ret_error)
{
    const int status = kv_http_login_begin(&conn->conn, value, false, on_login, ret_error);

    if (status == KV_UNAUTHENTICATED) {
        kv_http_refuse(conn, status, ret_error->message);
    }
    return status == KV_UNAUTHENTICATED ? 0 : status;
}

/* All users get the same pages, except for the console. Where no login is needed, the field may be
 * meant for a proxy. */
static bool needs_login(struct kv_http_conn *conn, struct kv_slice authorization)
{
    if (conn->page == KV_HTTP_CONSOLE && authorization.size > 0 &&
        conn->conn.thread->login.directory->mode == KV__AUTH_MODE__AUTH_ON) {
        return true;
    }
    return !kv_http_is_probe(conn) && kv_login_of(&conn->conn)->is_stranger;
}

int kv_http_authorize(struct kv_http_conn *conn,
                      struct kv_slice authorization,
                      struct kv_error *ret_error)
{
    int status = 0;

    kv_login_reset(&conn->conn);
    if (!needs_login(conn, authorization)) {
        kv_http_serve(conn);
    } else if (authorization.size > 0) {
        status = begin_login(conn, authorization, ret_error);
    } else {
        (void)kv_http_refuses_stranger(conn);
    }
    if (authorization.size > 0) {
        kv_login_cleanse_input(&conn->conn, authorization);
    }
    return status;
}
