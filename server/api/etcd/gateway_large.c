/* A large response becomes JSON on a fiber, a slice in each turn of the thread. */
#include "common/budget.h"
#include "common/fiber.h"
#include "common/memory/blocks.h"
#include "proto/unpack.h"
#include "server/api/etcd/gateway.h"
#include "server/api/etcd/services/json.h"

#include <stdlib.h>

struct kv_large_json {
    uv_idle_t turns;
    struct kv_gateway *exchange;
    struct kv_fiber *fiber;
    uint64_t (*now_ns)(void);
    uint64_t pause_ns;
    struct kv_arena arena; /* of the unpacked response */
    struct kv_buf json;
    bool is_complete;
    struct kv_buf packed;
    size_t charged_bytes;
};

static void pause_if_due(void *arg)
{
    const struct kv_large_json *large = arg;

    if (large->now_ns() >= large->pause_ns) {
        kv_fiber_pause();
    }
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

static void write_all(void *arg)
{
    struct kv_large_json *large = arg;
    const ProtobufCMessage *response;

    (void)kv_fiber_allow(KV_APPLY_STEPS);
    response = kv_proto_unpack_in(
        &large->arena, large->exchange->method->response, kv_call_after_headroom(&large->packed));
    large->is_complete = response && kv_etcd_json_write(&large->json, response, false) == 0;
}

/* The driver counts the packed response. */
static void charge(struct kv_large_json *large, size_t bytes)
{
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)(bytes - large->charged_bytes));
    large->charged_bytes = bytes;
}

static void on_turn(uv_idle_t *turns)
{
    struct kv_large_json *large = turns->data;

    large->pause_ns = large->now_ns() + KV_NET_SLICE_NS;
    kv_fiber_run(large->fiber);
    charge(large, large->arena.used_bytes + large->json.size);
    if (!kv_fiber_is_paused(large->fiber)) {
        kv_gateway_answer_large(large->exchange, large->is_complete ? &large->json : NULL);
    }
}

int kv_large_json_begin(struct kv_gateway *exchange, struct kv_buf *packed)
{
    static const struct kv_fiber_ops ops = {write_all, pause_if_due};
    const struct kv_net_thread *thread = exchange->base.conn->thread;
    struct kv_large_json *large = malloc(sizeof *large);

    if (!large) {
        return KV_NO_MEMORY;
    }
    *large = (struct kv_large_json){
        .exchange = exchange, .now_ns = thread->server->options.now_ns, .packed = *packed};
    if (kv_fiber_open(&ops, large, &large->fiber) != 0) {
        free(large);
        return KV_NO_MEMORY;
    }
    kv_buf_init(packed, packed->max_size);
    kv_arena_init(&large->arena, KV_CALL_KEPT_BYTES_MAX);
    kv_buf_init(&large->json, KV_HTTP_ANSWER_BYTES_MAX);
    /* Neither fails with these arguments. */
    (void)uv_idle_init(thread->loop, &large->turns);
    (void)uv_idle_start(&large->turns, on_turn);
    large->turns.data = large;
    exchange->large = large;
    return 0;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void kv_large_json_end(struct kv_gateway *exchange)
{
    struct kv_large_json *large = exchange->large;

    if (large) {
        charge(large, 0);
        kv_fiber_close(large->fiber);
        kv_arena_deinit(&large->arena);
        kv_buf_deinit_later(&large->packed);
        kv_buf_deinit_later(&large->json);
        uv_close((uv_handle_t *)&large->turns, on_closed);
        exchange->large = NULL;
    }
}
