/* The pages of the client port, as etcd has them. With users on, only /metrics and the reason of a
 * failed health check need a login. */
#include "common/text/json_write.h"
#include "server/api/etcd/gateway.h"
#include "server/api/etcd/metrics.h"
#include "server/config/config.h"
#include "server/net/http/http_login.h"
#include "server/net/metrics/metrics.h"

#include <string.h>

/* ---------------------------------------------------------------- small pages */

/* Frees the page. status: of making it. */
static void answer_page(
    struct kv_exchange *exchange, unsigned code, const char *type, struct kv_buf *page, int status)
{
    if (status == 0) {
        kv_exchange_answer(exchange,
                           &(struct kv_http_answer){.code = code,
                                                    .type = type,
                                                    .body = kv_slice_of(page->data, page->size)});
    } else {
        kv_exchange_answer_text(exchange, 500, NULL, "the server has no memory for this page");
    }
    kv_buf_deinit(page);
}

static void serve_version(struct kv_exchange *exchange)
{
    const char *version = exchange->conn->thread->server->options.config->etcd_version;
    struct kv_buf page;
    struct kv_json_writer writer = {.to = &page};

    kv_buf_init(&page, KV_HTTP_PAGE_BYTES_MAX);
    kv_json_begin_object(&writer, NULL);
    kv_json_put_string(&writer, "etcdserver", version);
    kv_json_put_format(
        &writer, "etcdcluster", "\"%.*s.0\"", kv_etcd_cluster_version_size(version), version);
    kv_json_end_object(&writer);
    answer_page(exchange, 200, KV_HTTP_TYPE_JSON, &page, writer.status);
}

static void serve_livez(struct kv_exchange *exchange)
{
    kv_exchange_answer_text(exchange, 200, NULL, "ok");
}

static void serve_readyz(struct kv_exchange *exchange)
{
    struct kv_conn *conn = exchange->conn;
    const char *why = kv_page_unhealthy(kv_net_thread_status(conn->thread));

    if (*why == '\0' && !kv_net_thread_serves_home(conn->thread, NULL)) {
        why = "no-home: only shard 1 serves the keys of etcd clients: see kvctl shard list";
    }
    if (*why == '\0') {
        kv_exchange_answer_text(exchange, 200, NULL, "ok");
    } else {
        kv_exchange_answer_text(
            exchange, 503, NULL, kv_login_of(conn)->is_stranger ? "not ready" : why);
    }
}

/* A node without a majority still serves serializable reads. */
static bool reads_alone(const struct kv_node_status *status)
{
    return strcmp(status->state, "no-leader") == 0 || strcmp(status->state, "no-space") == 0 ||
           strcmp(status->state, "disk-stalled") == 0;
}

static void serve_health(struct kv_exchange *exchange)
{
    const struct kv_node_status *status = kv_net_thread_status(exchange->conn->thread);
    const char *why = ((struct kv_gateway *)exchange)->is_serializable && reads_alone(status)
                          ? ""
                          : kv_page_unhealthy(status);
    const bool is_stranger = kv_login_of(exchange->conn)->is_stranger;
    struct kv_buf page;
    struct kv_json_writer writer = {.to = &page};

    kv_buf_init(&page, KV_HTTP_PAGE_BYTES_MAX);
    kv_json_begin_object(&writer, NULL);
    kv_json_put_string(&writer, "health", *why ? "false" : "true");
    kv_json_put_string(&writer, "reason", *why && is_stranger ? "not ready" : why);
    kv_json_end_object(&writer);
    answer_page(exchange, *why ? 503 : 200, KV_HTTP_TYPE_JSON, &page, writer.status);
}

/* ---------------------------------------------------------------- metrics */

/* A Status request, in whose reply the core copies its state. So the page counts every write that
 * this node has answered before. */
struct kv_scrape {
    struct kv_net_request request; /* first */
    Kv__Request message;
    Kv__Status command;
    struct kv_gateway *exchange; /* NULL: it waits no longer */
    /* The core's, until the answer. */
    bool has_status;
    struct kv_node_status status;
    struct kv_quota_rows quotas;
};

static size_t scrape_reply_size(const Kv__Reply *reply)
{
    (void)reply;
    return 0;
}

/* On the core. */
static int on_scrape_reply(const struct kv_net_request *request,
                           const Kv__Reply *reply,
                           size_t size,
                           struct kv_buf *to)
{
    struct kv_scrape *scrape = (struct kv_scrape *)(uintptr_t)request;
    const struct kv_server *server = request->batch->thread->server;

    (void)size;
    (void)to;
    scrape->has_status = reply->code == KV__CODE__OK && server->get_status &&
                         server->get_status(server->status_arg, true, &scrape->status);
    if (scrape->has_status) {
        kv_usage_copy_quotas(server, &scrape->quotas);
    }
    return 0;
}

static void
on_scrape_answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_scrape *scrape = (struct kv_scrape *)answer->request;
    struct kv_gateway *exchange = scrape->exchange;
    struct kv_buf page;
    int status;

    (void)bytes;
    if (!exchange) {
        kv_exchanges_of(conn)->n_scrapes--;
        /* An ending connection has waited for this answer. */
        if (kv_conn_is_open(conn)) {
            kv_conn_put(conn, 0);
        }
        return;
    }
    exchange->scrape = NULL;
    exchange->has_scraped = true;
    if (!scrape->has_status) {
        kv_exchange_answer_text(
            &exchange->base, 503, NULL, "busy: the node is overloaded, or shutting down");
        return;
    }
    kv_buf_init(&page, KV_HTTP_PAGE_BYTES_MAX);
    status = kv_metrics_write(&page, conn->thread, &scrape->status, &scrape->quotas);
    answer_page(&exchange->base, 200, KV_HTTP_TYPE_METRICS, &page, status);
}

static void on_scrape_done(struct kv_conn *conn, struct kv_net_request *request)
{
    (void)conn;
    (void)request;
}

static void serve_metrics(struct kv_exchange *base)
{
    static const struct kv_protocol protocol = {.answer = on_scrape_answer,
                                                .done = on_scrape_done,
                                                .reply_size = scrape_reply_size,
                                                .reply = on_scrape_reply};
    struct kv_gateway *exchange = (struct kv_gateway *)base;
    struct kv_conn *conn = base->conn;
    struct kv_net_batch *batch = kv_exchanges_of(conn)->n_scrapes < KV_GATEWAY_SCRAPES_MAX
                                     ? kv_net_thread_batch(conn->thread)
                                     : NULL;
    struct kv_scrape *scrape = batch ? kv_arena_alloc(&batch->arena, sizeof *scrape) : NULL;
    struct kv_decoded_request decoded;

    if (!scrape) {
        kv_exchange_answer_text(&exchange->base, 503, NULL, "busy: too many scrapes at once");
        return;
    }
    memset(scrape, 0, sizeof *scrape);
    kv__request__init(&scrape->message);
    kv__status__init(&scrape->command);
    scrape->message.command_case = KV__REQUEST__COMMAND_STATUS;
    scrape->message.status = &scrape->command;
    kv_decoded_request_init(&decoded, &scrape->message);
    decoded.cls = KV_COMMAND_NODE;
    if (kv_net_request_submit(&scrape->request, conn, batch, &decoded) != 0) {
        kv_exchange_answer_text(&exchange->base, 503, NULL, decoded.error.message);
        return;
    }
    /* The core has not seen the batch yet. */
    scrape->request.protocol = &protocol;
    scrape->exchange = exchange;
    exchange->scrape = scrape;
    kv_exchanges_of(conn)->n_scrapes++;
}

/* ---------------------------------------------------------------- requests */

bool kv_gateway_serve_page(struct kv_gateway *exchange, const struct kv_http_request *head)
{
    static const struct page {
        const char *path;
        void (*serve)(struct kv_exchange *exchange);
        enum { OPEN, LOGIN_OPTIONAL, LOGIN_REQUIRED } access;
    } pages[] = {
        /* Clients ask for the version before they know where to log in. */
        {"/version", serve_version, OPEN},
        {"/livez", serve_livez, OPEN},
        {"/readyz", serve_readyz, OPEN},
        {"/health", serve_health, LOGIN_OPTIONAL},
        {"/metrics", serve_metrics, LOGIN_REQUIRED},
    };
    struct kv_conn *conn = exchange->base.conn;
    const struct page *page = NULL;
    struct kv_error error;
    bool is_open;

    for (size_t i = 0; i < sizeof pages / sizeof pages[0] && !page; i++) {
        page = kv_slice_equal(head->path, kv_slice_str(pages[i].path)) ? &pages[i] : NULL;
    }
    if (!page) {
        return false;
    }
    is_open =
        page->access == OPEN || (page->access == LOGIN_OPTIONAL && head->authorization.size == 0);
    exchange->base.serve = page->serve;
    exchange->is_serializable =
        kv_slice_equal(kv_http_parameter(head->query, "serializable"), kv_slice_str("true"));
    /* A login counts for one request. */
    kv_login_reset(conn);
    if (!kv_slice_equal(head->method, kv_slice_str("GET")) &&
        !kv_slice_equal(head->method, kv_slice_str("HEAD"))) {
        kv_exchange_answer_text(&exchange->base, 405, "Allow: GET, HEAD\r\n", "Method Not Allowed");
    } else if ((is_open && !conn->is_outside) || !kv_login_of(conn)->is_stranger) {
        /* Where no login is needed, the field Authorization may be meant for a proxy. */
        page->serve(&exchange->base);
    } else if (kv_exchange_log_in(&exchange->base, head->authorization, true, &error) != 0) {
        kv_exchange_refuse_login(&exchange->base, error.status, error.message);
    }
    kv_calls_take_login(conn->calls);
    return true;
}

void kv_gateway_forget_page(struct kv_gateway *exchange)
{
    kv_exchanges_of(exchange->base.conn)->n_scrapes -= exchange->has_scraped;
    if (exchange->scrape) {
        exchange->scrape->exchange = NULL;
    }
}
