/* The driver of calls, when other clients take the whole share while a call makes its response. */
#include "common/budget.h"
#include "server/net/http/exchange.h"
#include "tests/support/c/net/http2_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { RESPONSE_BYTES = 4 * KV_MIB };

struct exchange {
    struct kv_exchange base; /* first */
    struct kv_rpc *rpc;
};

extern const struct kv_api kv_api_native, kv_api_etcd;

static size_t held_bytes; /* by the call, when it answers */
static unsigned end_code;

static void answer(struct kv_net_call *call, struct kv_slice body)
{
    const int64_t share = (int64_t)kv_budget_client_share();
    struct kv_buf packed;

    (void)body;
    kv_buf_init(&packed, KV_CALL_HEADROOM_BYTES + RESPONSE_BYTES);
    assert_non_null(kv_buf_reserve(&packed, KV_CALL_HEADROOM_BYTES + RESPONSE_BYTES));
    packed.size = KV_CALL_HEADROOM_BYTES + RESPONSE_BYTES;
    assert_true(kv_call_hold(call, (int64_t)held_bytes));
    kv_budget_charge(KV_BUDGET_EVENTS, share);
    assert_false(kv_budget_may_hold(RESPONSE_BYTES - KV_MIB));
    kv_call_answer_large(call, &packed);
    kv_budget_charge(KV_BUDGET_EVENTS, -share);
    kv_buf_deinit(&packed);
}

static int64_t on_send_large(void *owner, struct kv_buf *packed)
{
    (void)owner;
    return (int64_t)kv_call_after_headroom(packed).size;
}

static void on_end(void *owner, unsigned code, const char *text)
{
    end_code = code;
    kv_exchange_answer_text(owner, 200, NULL, text);
}

static struct kv_call_status status_of(Kv__Code code, const char *message)
{
    (void)code;
    return (struct kv_call_status){KV_GRPC_INTERNAL, message};
}

static struct kv_call_status without_login(void)
{
    return status_of(KV__CODE__UNAUTHENTICATED, "log in first");
}

static bool begin(struct kv_exchange *base, const struct kv_http_request *head)
{
    static const struct kv_call_method method = {.name = "Answer", .body = answer};
    static const struct kv_call_errors errors = {status_of, without_login};
    static const struct kv_rpc_ops ops = {.send_large = on_send_large, .end = on_end};
    struct exchange *exchange = (struct exchange *)base;

    (void)head;
    exchange->rpc = kv_rpc_open(
        base->conn->calls,
        &(struct kv_rpc_options){.method = &method, .errors = &errors, .ops = &ops, .owner = base});
    return exchange->rpc != NULL;
}

static void end_data(struct kv_exchange *base)
{
    kv_rpc_message(((struct exchange *)base)->rpc, kv_slice_of(NULL, 0));
}

static void close_exchange(struct kv_exchange *base)
{
    kv_rpc_close(((struct exchange *)base)->rpc);
}

static unsigned end_of_call_that_holds(size_t bytes)
{
    static const struct kv_http_route route = {.exchange_bytes = sizeof(struct exchange),
                                               .begin = begin,
                                               .data_end = end_data,
                                               .close = close_exchange};
    static const struct kv_api api = {.name = "answers", .route = &route};
    static const struct kv_api *const apis[] = {&kv_api_native, &api, &kv_api_etcd, NULL};
    static const char request[] = "POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n";
    struct kv_node *node = rig_open_with(apis, 0);
    const int fd = rig_dial(node);

    held_bytes = bytes;
    end_code = KV_GRPC_CODE_COUNT;
    assert_int_equal(send(fd, request, strlen(request), 0), strlen(request));
    while (end_code == KV_GRPC_CODE_COUNT) {
        rig_turn(node);
    }
    rig_hang_up(node, fd);
    rig_close(node);
    return end_code;
}

static void a_response_that_its_call_holds_is_sent(void **state)
{
    (void)state;
    assert_int_equal(end_of_call_that_holds(RESPONSE_BYTES), KV_GRPC_OK);
}

static void a_response_that_needs_more_memory_is_lost(void **state)
{
    (void)state;
    assert_int_equal(end_of_call_that_holds(0), KV_GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(end_of_call_that_holds(KV_MIB), KV_GRPC_RESOURCE_EXHAUSTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_response_that_its_call_holds_is_sent),
        cmocka_unit_test(a_response_that_needs_more_memory_is_lost),
    };

    kv_budget_set_limit(256 * KV_MIB);
    kv_budget_note_resident(0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
