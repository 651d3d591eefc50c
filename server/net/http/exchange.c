#include "server/net/http/exchange.h"

#include <stdio.h>
#include <stdlib.h>

/* ---------------------------------------------------------------- for routes */

int kv_exchange_gather(struct kv_exchange *exchange, struct kv_slice data, size_t max_bytes)
{
    struct kv_exchanges *all = kv_exchanges_of(exchange->conn);
    const size_t capacity_before = exchange->body.capacity;
    const int status = exchange->body.size + data.size <= max_bytes
                           ? kv_buf_append(&exchange->body, data.data, data.size)
                           : KV_TOO_LARGE;

    all->body_bytes += exchange->body.capacity - capacity_before;
    return status == 0 && all->body_bytes > KV_HTTP2_HALF_BYTES_MAX ? KV_BUSY : status;
}

struct kv_buf kv_exchange_take_body(struct kv_exchange *exchange)
{
    const struct kv_buf body = exchange->body;

    kv_exchanges_of(exchange->conn)->body_bytes -= body.capacity;
    kv_buf_init(&exchange->body, body.max_size);
    return body;
}

void kv_exchange_drop_body(struct kv_exchange *exchange)
{
    if (exchange->body.data && exchange->has_secret) {
        kv_crypto_cleanse(exchange->body.data, exchange->body.size);
    }
    kv_exchanges_of(exchange->conn)->body_bytes -= exchange->body.capacity;
    kv_buf_deinit(&exchange->body);
}

void kv_exchange_finish(struct kv_exchange *exchange, int status)
{
    exchange->is_finished = true;
    kv_exchange_drop_body(exchange);
    exchange->ops->finish(exchange->owner, status != 0);
}

void kv_exchange_answer(struct kv_exchange *exchange, const struct kv_http_answer *answer)
{
    struct kv_http_answer whole = *answer;

    whole.more_fields = exchange->fields;
    kv_exchange_finish(exchange, exchange->ops->answer(exchange->owner, &whole));
}

void kv_exchange_answer_text(struct kv_exchange *exchange,
                             unsigned code,
                             const char *fields,
                             const char *text)
{
    char line[KV_ERROR_MESSAGE_SIZE + 2];

    (void)snprintf(line, sizeof line, "%s\n", text);
    kv_exchange_answer(
        exchange,
        &(struct kv_http_answer){
            .code = code, .type = KV_HTTP_TYPE_TEXT, .fields = fields, .body = kv_slice_str(line)});
}

/* ---------------------------------------------------------------- for a version of HTTP */

static bool refuse(struct kv_exchange *exchange, const struct kv_http_request *head)
{
    kv_exchange_answer_text(exchange,
                            head->has_origin ? 403 : 404,
                            NULL,
                            head->has_origin ? KV_HTTP_ORIGIN_TEXT : "Not Found");
    return true;
}

static const struct kv_http_route *find_route(struct kv_conn *conn,
                                              const struct kv_http_request *head)
{
    static const struct kv_http_route none = {.exchange_bytes = sizeof(struct kv_exchange),
                                              .begin = refuse};

    for (const struct kv_api_slot *slot = conn->thread->apis; slot->api; slot++) {
        const struct kv_http_route *route = slot->api->route;

        if (route && (!route->claims || route->claims(head))) {
            conn->api = slot->api;
            /* Without users, any web page could write here through the browser of its visitor. */
            return head->has_origin && !route->checks_origin ? &none : route;
        }
    }
    return &none;
}

struct kv_exchange *kv_exchange_open(struct kv_conn *conn,
                                     const struct kv_http_request *head,
                                     const struct kv_exchange_ops *ops,
                                     void *owner)
{
    const struct kv_http_route *route = find_route(conn, head);
    struct kv_exchange *exchange = calloc(1, route->exchange_bytes);

    if (!exchange) {
        return NULL;
    }
    if (!conn->client.has_name) {
        struct kv_slice fields = head->fields, agent = {};

        (void)kv_http_take_field(&fields, kv_slice_str("user-agent"), &agent);
        kv_client_set_name(conn, agent);
    }
    *exchange = (struct kv_exchange){.conn = conn, .route = route, .ops = ops, .owner = owner};
    kv_buf_init(&exchange->body, KV_HTTP_BODY_BYTES_MAX);
    if (!route->begin(exchange, head)) {
        free(exchange);
        return NULL;
    }
    return exchange;
}

void kv_exchange_data(struct kv_exchange *exchange, struct kv_slice data)
{
    if (!exchange->is_finished && exchange->route->data) {
        exchange->route->data(exchange, data);
    }
}

void kv_exchange_data_end(struct kv_exchange *exchange)
{
    if (!exchange->is_finished && exchange->route->data_end) {
        exchange->route->data_end(exchange);
    }
}

void kv_exchange_sent(struct kv_exchange *exchange, size_t bytes)
{
    if (exchange->route->sent) {
        exchange->route->sent(exchange, bytes);
    }
}

void kv_exchange_close(struct kv_exchange *exchange)
{
    if (!exchange) {
        return;
    }
    if (exchange->route->close) {
        exchange->route->close(exchange);
    }
    if (kv_exchanges_of(exchange->conn)->logging_in == exchange) {
        kv_exchanges_of(exchange->conn)->logging_in = NULL;
    }
    kv_exchange_drop_body(exchange);
    free(exchange);
}
