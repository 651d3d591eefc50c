/* A whole API, which no file of the product knows: PUT /notes stores its body in the key "note".
 * docs/internals/adding-a-protocol.md explains it. */
#include "proto/bytes.h"
#include "server/net/http/exchange.h"
#include "server/net/http/http_login.h"
#include "server/net/metrics/metrics.h"
#include "tests/support/c/net/http2_rig.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* ---------------------------------------------------------------- the method: pure */

enum { NOTE_BYTES_MAX = 16 };

static void put_note(struct kv_net_call *call, struct kv_slice body)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Put put = KV__PUT__INIT;

    put.key = kv_proto_str("note");
    put.value = kv_proto_of_slice(body);
    request.command_case = KV__REQUEST__COMMAND_PUT;
    request.put = &put;
    kv_call_submit(call, 0, &request);
}

static struct kv_call_status status_of(Kv__Code code, const char *message)
{
    return (struct kv_call_status){code == KV__CODE__OK ? KV_GRPC_OK : KV_GRPC_UNAVAILABLE,
                                   message};
}

static struct kv_call_status without_login(void)
{
    return (struct kv_call_status){KV_GRPC_UNAUTHENTICATED, "log in first"};
}

static void on_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const struct kv_call_status status = status_of(reply->code, reply->message);
    char text[32];

    (void)tag;
    if (status.code == KV_GRPC_OK) {
        (void)snprintf(text, sizeof text, "revision %" PRId64 "\n", reply->revision);
        kv_call_send_packed(call, kv_slice_str(text), NULL);
    }
    kv_call_end(call, status.code, status.text);
}

static const struct kv_call_method method = {
    .name = "PutNote", .body = put_note, .reply = on_reply};

/* ---------------------------------------------------------------- the route */

static const struct kv_api notes_api;

struct note {
    struct kv_exchange exchange; /* first */
    struct kv_rpc *rpc;
};

static int64_t on_send(void *owner, struct kv_slice head, struct kv_slice rest)
{
    (void)rest;
    kv_exchange_answer(
        owner, &(struct kv_http_answer){.code = 200, .type = KV_HTTP_TYPE_TEXT, .body = head});
    return (int64_t)head.size;
}

static void on_end(void *owner, unsigned code, const char *text)
{
    struct kv_exchange *exchange = owner;

    if (!exchange->is_finished) {
        kv_exchange_answer_text(exchange,
                                code == KV_GRPC_UNAUTHENTICATED    ? 401
                                : code == KV_GRPC_INVALID_ARGUMENT ? 400
                                                                   : 503,
                                NULL,
                                text);
    }
}

static bool claims(const struct kv_http_request *head)
{
    return kv_slice_equal(head->method, kv_slice_str("PUT")) &&
           kv_slice_equal(head->path, kv_slice_str("/notes"));
}

static bool begin(struct kv_exchange *exchange, const struct kv_http_request *head)
{
    static const struct kv_call_errors errors = {status_of, without_login};
    static const struct kv_rpc_ops ops = {.send = on_send, .end = on_end};
    struct note *note = (struct note *)exchange;

    note->rpc = kv_rpc_open(
        exchange->conn->calls,
        &(struct kv_rpc_options){.method = &method,
                                 .errors = &errors,
                                 .stats = kv_api_thread_state(exchange->conn->thread, &notes_api),
                                 .token = kv_http_token_of(head->authorization),
                                 .ops = &ops,
                                 .owner = exchange});
    return note->rpc != NULL;
}

static void take_data(struct kv_exchange *exchange, struct kv_slice data)
{
    if (kv_exchange_gather(exchange, data, NOTE_BYTES_MAX) != 0) {
        kv_rpc_fail(
            ((struct note *)exchange)->rpc, KV_GRPC_INVALID_ARGUMENT, "the note is too long");
    }
}

static void end_data(struct kv_exchange *exchange)
{
    kv_rpc_message(((struct note *)exchange)->rpc, kv_buf_slice(&exchange->body));
}

static void close_note(struct kv_exchange *exchange)
{
    kv_rpc_close(((struct note *)exchange)->rpc);
}

static const struct kv_http_route route = {
    .claims = claims,
    .exchange_bytes = sizeof(struct note),
    .begin = begin,
    .data = take_data,
    .data_end = end_data,
    .close = close_note,
};

/* ---------------------------------------------------------------- the API */

static int add_metrics(struct kv_buf *page,
                       const struct kv_net_thread *thread,
                       const struct kv_server *server,
                       const struct kv_node_status *status)
{
    struct kv_metrics metrics = {.text = page};
    uint64_t n = 0;

    (void)thread;
    (void)status;
    for (unsigned i = 0; i < server->n_threads; i++) {
        const struct kv_method_stats *stats = kv_api_thread_state(&server->threads[i], &notes_api);

        n += stats->handled[KV_GRPC_OK];
    }
    kv_metrics_begin(&metrics, "kvd_notes_total", "counter", "Notes that were stored.");
    kv_metrics_add(&metrics, "%s %" PRIu64 "\n", metrics.name, n);
    return metrics.status;
}

static const struct kv_api notes_api = {
    .name = "notes",
    .route = &route,
    .thread_bytes = sizeof(struct kv_method_stats),
    .metrics = add_metrics,
};

/* ---------------------------------------------------------------- the tests */

extern const struct kv_api kv_api_native, kv_api_etcd;

#define PUT "PUT /notes HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"

static void expect(struct kv_node *node, const char *request, const char *status, const char *words)
{
    const int fd = rig_dial(node);
    char got[1024] = "";
    size_t size = 0;

    assert_int_equal(send(fd, request, strlen(request), 0), strlen(request));
    for (ssize_t n = -1; n != 0; rig_turn(node)) {
        n = recv(fd, got + size, sizeof got - 1 - size, MSG_DONTWAIT);
        assert_true(n >= 0 || errno == EAGAIN);
        size += n > 0 ? (size_t)n : 0;
    }
    if (strncmp(got + strlen("HTTP/1.1 "), status, 3) != 0 || !strstr(got, words)) {
        fail_msg("expected %s and \"%s\": %s", status, words, got);
    }
    rig_hang_up(node, fd);
}

static struct kv_node *start(void)
{
    static const struct kv_api *const apis[] = {&kv_api_native, &notes_api, &kv_api_etcd, NULL};

    return rig_open_with(apis, 0);
}

static void a_registered_api_serves_a_put_beside_the_others(void **state)
{
    struct kv_node *node = start();
    struct kv_buf page;

    (void)state;
    expect(node, PUT "Content-Length: 5\r\n\r\nhello", "200", "revision 2\n");
    expect(
        node,
        "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 18\r\n\r\n"
        "{\"key\":\"bm90ZQ==\"}",
        "200",
        "\"value\":\"aGVsbG8=\"");
    kv_buf_init(&page, KV_HTTP_PAGE_BYTES_MAX);
    assert_int_equal(kv_metrics_write(&page,
                                      node->server->threads,
                                      kv_net_thread_status(node->server->threads),
                                      &(struct kv_quota_rows){0}),
                     0);
    assert_int_equal(kv_buf_append(&page, "", 1), 0);
    assert_non_null(strstr((const char *)page.data, "\nkvd_notes_total 1\n"));
    kv_buf_deinit(&page);
    rig_close(node);
}

static void refused_requests_write_nothing(void **state)
{
    struct kv_node *node = start();

    (void)state;
    expect(node, PUT "Content-Length: 17\r\n\r\n12345678901234567", "400", "too long");
    expect(node, PUT "Origin: http://a.test\r\nContent-Length: 1\r\n\r\nx", "403", "web pages");
    expect(node, "GET /notes HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", "404", "Not Found");
    assert_int_equal(kv_node_revision(node), KV_REVISION_FIRST);
    rig_close(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_registered_api_serves_a_put_beside_the_others),
        cmocka_unit_test(refused_requests_write_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
