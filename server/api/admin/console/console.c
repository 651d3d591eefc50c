/* Which clients get the console, and the files of its page. */
#include "server/api/admin/console/files.h"
#include "server/api/admin/http_internal.h"
#include "server/config/config.h"
#include "server/net/http/http_login.h"

#include <string.h>

static const char home[] = "/console/";
static const char api[] = "/console/api/";
static const char text_type[] = "text/plain; charset=utf-8";

/* Trusted Types without a policy: the browser refuses each string that a script makes markup of. */
const char kv_console_fields[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "X-Frame-Options: DENY\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "Cache-Control: no-store\r\n";

/* ---------------------------------------------------------------- paths */

static bool is(struct kv_slice text, const char *word)
{
    return kv_slice_equal(text, kv_slice_str(word));
}

static bool begins_with(struct kv_slice text, const char *start)
{
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

bool kv_console_owns(const struct kv_http_request *request)
{
    /* For a program, / is not found. */
    return begins_with(request->path, home) || is(request->path, "/console") ||
           (is(request->path, "/") && request->is_navigation);
}

static bool writes(struct kv_slice path)
{
    return is(path, "/console/api/edit") || is(path, "/console/api/delete") ||
           is(path, "/console/api/create") || is(path, "/console/api/add") ||
           is(path, "/console/api/replace") || is(path, "/console/api/remove") ||
           is(path, "/console/api/kill");
}

/* The names in such a read may be too long for a head. */
static bool reads_with_body(struct kv_slice path)
{
    return is(path, "/console/api/hash") || is(path, "/console/api/set") ||
           is(path, "/console/api/field") || is(path, "/console/api/probes") ||
           is(path, "/console/api/sizes") || is(path, "/console/api/lease") ||
           is(path, "/console/api/names");
}

static bool is_write(const struct kv_http_request *request)
{
    return is(request->method, "POST") && writes(request->path);
}

bool kv_console_takes_body(const struct kv_http_request *request)
{
    return is(request->method, "POST") && (writes(request->path) || reads_with_body(request->path));
}

int kv_console_note(struct kv_http_conn *conn,
                    const struct kv_http_request *request,
                    struct kv_error *ret_error)
{
    struct kv_console_conn *console = &conn->console;

    console->is_write = is_write(request);
    console->is_cross_origin = request->is_cross_origin;

    kv_buf_init(&console->target, conn->conn.protocol->message_bytes_max);
    console->path_size = request->path.size;
    console->names_loopback = kv_http_names_loopback(request->host);
    console->is_forwarded = request->is_forwarded;
    console->is_from_page = request->is_from_console;
    if (kv_buf_append(&console->target, request->path.data, request->path.size) != 0 ||
        kv_buf_append(&console->target, request->query.data, request->query.size) != 0) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    return 0;
}

/* ---------------------------------------------------------------- guards */

static const struct kv_config *config_of(const struct kv_http_conn *conn)
{
    return kv_http_options_of(conn)->server->options.config;
}

bool kv_console_may_edit(const struct kv_http_conn *conn)
{
    return config_of(conn) && config_of(conn)->console_edit;
}

/* In a container, a client on the host's loopback has the private address of a gateway. */
static bool comes_from_loopback(const struct kv_http_conn *conn)
{
    const struct kv_config *config = config_of(conn);
    const bool is_published =
        config && kv_http_names_loopback(kv_slice_str(config->http_published_on));
    struct sockaddr_storage address = {0};
    int size = sizeof address;

    return !conn->console.is_forwarded &&
           uv_tcp_getpeername(&conn->conn.tcp, (struct sockaddr *)&address, &size) == 0 &&
           kv_open_to_admits(is_published ? KV_OPEN_TO_PRIVATE : KV_OPEN_TO_LOOPBACK,
                             (const struct sockaddr *)&address);
}

/* KV_UNAUTHENTICATED: a login would help. KV_PERMISSION: it would not. */
static int check_client(struct kv_http_conn *conn, struct kv_slice path, struct kv_error *ret_error)
{
    const bool has_users = conn->conn.thread->login.directory->mode == KV__AUTH_MODE__AUTH_ON;
    const int refusal = has_users ? KV_UNAUTHENTICATED : KV_PERMISSION;

    if (has_users && kv_login_of(&conn->conn)->state == KV_LOGIN_USER) {
        return 0;
    }
    if (has_users && is(path, "/console/login")) {
        return kv_error_set(ret_error, refusal, "log in with the name and password of a user");
    }
    if (!comes_from_loopback(conn)) {
        return kv_error_set(
            ret_error,
            refusal,
            has_users ? "log in first: the console shows keys and values"
                      : "the console is off beyond loopback, because it shows keys "
                        "and values and users are off: switch users on (kvctl auth "
                        "on), or come through an SSH tunnel. For a container that publishes this "
                        "port on 127.0.0.1, set http-published-on to that");
    }
    /* Another site can point its own name to 127.0.0.1. Its scripts then send that name. */
    if (!conn->console.names_loopback) {
        return kv_error_set(ret_error,
                            refusal,
                            "without a login the console answers only to localhost, 127.0.0.1 and "
                            "[::1]: use one of these in the address");
    }
    return 0;
}

/* A browser lets another site add a header field only after a preflight, which this port refuses.
 */
static int
check_origin(const struct kv_http_conn *conn, struct kv_slice path, struct kv_error *ret_error)
{
    if (begins_with(path, api) && !conn->console.is_from_page) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this endpoint is for the console's page: it needs the header field "
                            "Kvd-Console");
    }
    /* A proxy in front of this port may allow every preflight. */
    if (begins_with(path, api) && conn->console.is_cross_origin) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this endpoint is for the console's page, not for other sites");
    }
    return 0;
}

/* Off by default: clients that may not write can reach this port wherever it serves metrics. */
static int
check_write(const struct kv_http_conn *conn, struct kv_slice path, struct kv_error *ret_error)
{
    if (writes(path) && !kv_console_may_edit(conn)) {
        return kv_error_set(ret_error,
                            KV_PERMISSION,
                            "this console is read only: start the node with --console-edit");
    }
    if (writes(path) && !conn->console.is_write) {
        return kv_error_set(ret_error, KV_PERMISSION, "this endpoint writes: use POST");
    }
    return 0;
}

/* ---------------------------------------------------------------- pages */

static void serve_file(struct kv_http_conn *conn, struct kv_slice name)
{
    for (const struct kv_console_file *file = kv_console_files; file->name; file++) {
        if (is(name.size > 0 ? name : kv_slice_str("index.html"), file->name)) {
            kv_http_respond(conn, 200, file->type, kv_slice_of(file->data, file->size));
            return;
        }
    }
    kv_http_respond(conn, 404, text_type, kv_slice_str("not found: the console is /console/\n"));
}

void kv_console_serve(struct kv_http_conn *conn)
{
    const struct kv_buf *target = &conn->console.target;
    const struct kv_slice path = kv_slice_of(target->data, conn->console.path_size);
    struct kv_error error;

    if (check_origin(conn, path, &error) != 0 || check_client(conn, path, &error) != 0 ||
        check_write(conn, path, &error) != 0) {
        kv_usage_refuse(&conn->conn, "page", NULL, &error);
        kv_exchange_refuse_login(conn->exchange, error.status, error.message);
    } else if (begins_with(path, api)) {
        kv_console_ask(conn,
                       kv_slice_after(path, strlen(api)),
                       kv_slice_after(kv_slice_of(target->data, target->size), path.size));
    } else if (begins_with(path, home) && !is(path, "/console/login")) {
        serve_file(conn, kv_slice_after(path, strlen(home)));
    } else {
        kv_http_respond(conn, 302, text_type, kv_slice_str("the console is /console/\n"));
    }
}
