#include "server/api/admin/http.h"

#include "common/assert.h"
#include "common/limits.h"
#include "server/api/admin/http_internal.h"
#include "server/api/admin/pages.h"
#include "server/net/metrics/metrics.h"

#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 1000 };

/* Requests for what only the core knows wait for its answer to a question, of which one is under
 * way at a time. The thread does not wait: so /livez never waits for a busy core. */
struct kv_http {
    struct kv_http_options options;
    struct kv_server *port; /* a server of its own; only the console sends requests to the node */
    /* The thread's. */
    struct kv_http_conn *waiting;
    uint64_t asked; /* number of the latest question */
    uint64_t asked_ms;
    bool is_asking;
    struct kv_node_status seen;
    struct kv_quota_rows seen_quotas;
    /* Between the two. */
    uv_async_t wanted; /* thread -> core */
    uv_mutex_t lock;   /* of all below */
    uint64_t question;
    uint64_t answered;
    bool scrape;
    bool has_status;
    struct kv_node_status status;
    struct kv_quota_rows quotas; /* of the last scrape */
};

static struct kv_net_thread *thread_of(const struct kv_http *http)
{
    return &http->port->threads[0];
}

/* ---------------------------------------------------------------- the core's state */

static void on_wanted(uv_async_t *async)
{
    struct kv_http *http = async->data;

    uv_mutex_lock(&http->lock);
    http->has_status = http->options.get_status(http->options.arg, http->scrape, &http->status);
    if (http->has_status && http->scrape) {
        kv_usage_copy_quotas(http->options.server, &http->quotas);
    }
    http->scrape = false;
    http->answered = http->question;
    uv_mutex_unlock(&http->lock);
    kv_wakeup_send(&thread_of(http)->wake);
}

static void ask_core(struct kv_http *http)
{
    bool scrape = false;

    for (const struct kv_http_conn *conn = http->waiting; conn; conn = conn->next) {
        scrape = scrape || conn->page == KV_HTTP_METRICS;
    }
    uv_mutex_lock(&http->lock);
    http->question = ++http->asked;
    http->scrape = http->scrape || scrape;
    uv_mutex_unlock(&http->lock);
    http->is_asking = true;
    http->asked_ms = uv_now(thread_of(http)->loop);
    uv_async_send(&http->wanted);
}

/* ---------------------------------------------------------------- pages */

static void add_text(struct kv_buf *page, const char *text)
{
    /* An empty page in a lack of memory still has its status code. */
    (void)!kv_buf_append(page, text, strlen(text));
}

static unsigned
build_health(struct kv_buf *page, const struct kv_node_status *status, bool ready_only)
{
    const char *why = kv_page_unhealthy(status);
    bool ready = status->leader_id != 0 && strcmp(status->state, "starting") != 0 &&
                 strcmp(status->state, "stopping") != 0 && !status->stall.blocks_reads;

    if (*why == '\0' || (ready_only && ready)) {
        add_text(page, ready_only ? "ready\n" : "serving\n");
        return 200;
    }
    add_text(page, why);
    add_text(page, status->waits_for[0] ? "; this node waits for " : "");
    add_text(page, status->waits_for);
    add_text(page, "\n");
    return 503;
}

/* Fills the page; its status code. */
static unsigned build(const struct kv_http *http,
                      enum kv_http_page which,
                      const struct kv_node_status *status,
                      struct kv_buf *page,
                      const char **ret_type)
{
    struct kv_stats_total stats;
    int rv;

    if (which == KV_HTTP_READY || which == KV_HTTP_HEALTH) {
        return build_health(page, status, which == KV_HTTP_READY);
    }
    if (which == KV_HTTP_METRICS) {
        *ret_type = KV_HTTP_TYPE_METRICS;
        rv = kv_metrics_write(page, thread_of(http), status, &http->seen_quotas);
    } else {
        *ret_type = KV_HTTP_TYPE_JSON;
        kv_server_stats(http->options.server, &stats);
        rv = kv_page_status(page, status, &stats, http->options.version);
    }
    return rv == 0 ? 200 : 500;
}

static void respond_text(struct kv_http_conn *conn, unsigned code, const char *text)
{
    kv_http_respond(conn, code, KV_HTTP_TYPE_TEXT, kv_slice_str(text));
}

static void respond_page(const struct kv_http *http,
                         struct kv_http_conn *conn,
                         const struct kv_node_status *status)
{
    const char *type = KV_HTTP_TYPE_TEXT;
    struct kv_buf page;
    unsigned code;

    /* The node may have read its users only while the request waited. */
    kv_login_refresh(conn->conn.thread);
    if (kv_http_refuses_stranger(conn)) {
        return;
    }
    kv_buf_init(&page, KV_HTTP_PAGE_BYTES_MAX);
    code = build(http, conn->page, status, &page, &type);
    if (code != 200 && kv_login_of(&conn->conn)->is_stranger) {
        /* The reason may name other nodes. */
        respond_text(conn, code, "not ready\n");
    } else {
        kv_http_respond(conn, code, type, kv_slice_of(page.data, page.size));
    }
    kv_buf_deinit(&page);
}

/* ---------------------------------------------------------------- requests */

static struct kv_http *http_of(const struct kv_net_thread *thread)
{
    return thread->server->options.api_arg;
}

const struct kv_http_options *kv_http_options_of(const struct kv_http_conn *conn)
{
    return &http_of(conn->conn.thread)->options;
}

void kv_http_serve(struct kv_http_conn *conn)
{
    struct kv_http *http = http_of(conn->conn.thread);

    if (conn->page == KV_HTTP_LIVEZ) {
        respond_text(conn, 200, "alive\n");
        return;
    }
    if (conn->page == KV_HTTP_CONSOLE) {
        kv_console_serve(conn);
        return;
    }
    if (conn->page == KV_HTTP_NOT_FOUND) {
        respond_text(
            conn,
            404,
            "not found: there are /metrics, /health, /ready, /livez, /status and /console/\n");
        return;
    }
    /* A question that is under way may have its answer already: the next one is for this. */
    conn->question = http->asked + 1;
    conn->conn.is_busy = true;
    conn->next = http->waiting;
    http->waiting = conn;
}

void kv_http_forget(struct kv_http_conn *conn)
{
    struct kv_http_conn **link = &http_of(conn->conn.thread)->waiting;

    if (conn->question == 0) {
        return;
    }
    while (*link != conn) {
        link = &(*link)->next;
    }
    *link = conn->next;
    conn->question = 0;
    conn->conn.is_busy = false;
}

/* status: NULL when there is none, and then the problem. */
static void
answer_all(struct kv_http *http, const struct kv_node_status *status, const char *problem)
{
    struct kv_http_conn *conn = http->waiting;

    while (conn) {
        struct kv_http_conn *next = conn->next;

        if (conn->question <= http->asked) {
            kv_http_forget(conn);
            if (status) {
                respond_page(http, conn, status);
            } else {
                respond_text(conn, 503, problem);
            }
        }
        conn = next;
    }
    http->is_asking = false;
}

/* Has the core answered? */
static bool take_answer(struct kv_http *http, bool *ret_has_status)
{
    bool is_answered;

    uv_mutex_lock(&http->lock);
    is_answered = http->answered == http->asked;
    *ret_has_status = http->has_status;
    if (is_answered && http->has_status) {
        http->seen = http->status;
        http->seen_quotas = http->quotas;
    }
    uv_mutex_unlock(&http->lock);
    return is_answered;
}

static void turn(struct kv_net_thread *thread)
{
    struct kv_http *http = http_of(thread);
    bool has_status;

    if (http->is_asking && take_answer(http, &has_status)) {
        answer_all(http, has_status ? &http->seen : NULL, "starting: this node reads its log\n");
    } else if (http->is_asking && uv_now(thread->loop) - http->asked_ms >= http->options.wait_ms) {
        answer_all(http, NULL, "busy: the node does not answer; it is starting, or overloaded\n");
    }
    if (http->waiting && !http->is_asking) {
        ask_core(http);
    }
    if (http->waiting && !thread->is_hurried) {
        kv_net_thread_tick_fast(thread);
    }
    thread->is_hurried = http->waiting != NULL;
}

/* ---------------------------------------------------------------- life */

static void on_closed(uv_handle_t *handle)
{
    struct kv_http *http = handle->data;

    uv_mutex_destroy(&http->lock);
    free(http);
}

const struct kv_api kv_api_admin = {
    .name = "http",
    .has_brief_watches = true,
    .protocol = &kv_protocol_http,
    .route = &kv_http_port_route,
    .thread_bytes = sizeof(struct kv_console_thread),
    .turn = turn,
};

static int start_port(struct kv_http *http, struct kv_error *ret_error)
{
    static const struct kv_api *const apis[] = {&kv_api_admin, NULL};
    int status =
        kv_server_open(&(struct kv_server_options){.loop = http->options.loop,
                                                   .listen = http->options.listen,
                                                   .apis = apis,
                                                   .api_arg = http,
                                                   .n_threads = 1,
                                                   .security = http->options.security,
                                                   .logins_of = http->options.server,
                                                   .max_connections = http->options.max_connections,
                                                   .version = http->options.version,
                                                   .now_ns = uv_hrtime,
                                                   .hello_timeout_ms = KV_HTTP_TIMEOUT_S * 1000,
                                                   .frame_timeout_ms = KV_HTTP_TIMEOUT_S * 1000},
                       &http->port,
                       ret_error);

    return status == 0 ? kv_server_start(http->port, NULL, ret_error) : status;
}

int kv_http_open(const struct kv_http_options *options,
                 struct kv_http **ret_http,
                 struct kv_error *ret_error)
{
    struct kv_http *http = calloc(1, sizeof *http);
    int status;

    if (!http) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for http");
    }
    http->options = *options;
    http->options.wait_ms = options->wait_ms ? options->wait_ms : WAIT_MS;
    http->options.max_connections =
        options->max_connections ? options->max_connections : KV_HTTP_CONNECTIONS_MAX;
    uv_mutex_init(&http->lock);
    if (uv_async_init(options->loop, &http->wanted, on_wanted) != 0) {
        uv_mutex_destroy(&http->lock);
        free(http);
        return kv_error_set(ret_error, KV_IO, "cannot make a wake-up for http");
    }
    http->wanted.data = http;
    status = start_port(http, ret_error);
    if (status != 0) {
        kv_http_close(http);
        return status;
    }
    *ret_http = http;
    return 0;
}

void kv_http_close(struct kv_http *http)
{
    if (!http) {
        return;
    }
    /* Requests that wait for the core are answered now; none asks it again. */
    kv_server_end(http->port);
    uv_close((uv_handle_t *)&http->wanted, on_closed);
}

int kv_http_port(const struct kv_http *http)
{
    return kv_server_port(http->port);
}
