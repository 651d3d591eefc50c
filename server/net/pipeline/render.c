#include "server/net/pipeline/render.h"

#include "common/budget.h"
#include "common/fiber.h"
#include "common/memory/blocks.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/machine/state/changes.h"
#include "server/net/pipeline/pipeline.h"

#include <stdlib.h>
#include <string.h>

struct kv_rendering {
    struct kv_rendering *next;
    struct kv_net_request *request;
    struct kv_arena arena; /* of the unpacked reply */
    struct kv_buf answer;
    int64_t revision;
    bool is_complete;
    bool is_packing; /* the fiber that applies the write has paused in kv_render_long_later() */
    struct kv_buf packed;
};

/* ---------------------------------------------------------------- on the fiber */

static void render_first(void *arg)
{
    struct kv_server *server = arg;
    struct kv_rendering *rendering = server->renderer.first;
    const struct kv_op *op = &rendering->request->op;
    const Kv__Reply *reply;

    (void)kv_fiber_allow(KV_APPLY_STEPS);
    reply = rendering->packed.data ? kv_proto_unpack_in(&rendering->arena,
                                                        &kv__reply__descriptor,
                                                        kv_buf_slice(&rendering->packed))
                                   : NULL;
    rendering->is_complete = reply && op->render(op, reply, &rendering->answer) == 0;
}

static bool is_slice_over(const struct kv_server *server)
{
    return !server->stopping && server->options.now_ns() >= server->renderer.pause_ns;
}

static void steps_used(void *arg)
{
    if (is_slice_over(arg)) {
        kv_fiber_pause();
    }
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

/* ---------------------------------------------------------------- the queue */

/* NULL: no memory. */
static struct kv_rendering *
add(struct kv_server *server, struct kv_net_request *request, int64_t revision)
{
    static const struct kv_fiber_ops ops = {render_first, steps_used};
    struct kv_renderer *renderer = &server->renderer;
    struct kv_rendering *rendering;

    if (!renderer->fiber && kv_fiber_open(&ops, server, &renderer->fiber) != 0) {
        return NULL;
    }
    rendering = malloc(sizeof *rendering);
    if (!rendering) {
        return NULL;
    }
    *rendering = (struct kv_rendering){.request = request, .revision = revision};
    kv_arena_init(&rendering->arena, KV_REPLY_MEMORY_BYTES_MAX);
    kv_buf_init(&rendering->answer, KV_NET_ANSWER_BYTES_MAX);
    kv_buf_init(&rendering->packed, KV_NET_ANSWER_BYTES_MAX);
    *(renderer->first ? &renderer->last->next : &renderer->first) = rendering;
    renderer->last = rendering;
    request->conn->room->n_renderings++;
    return rendering;
}

/* Returns the place for the packed reply. It counts as an answer on its way, and so the queue has
 * the limit of these. NULL: no memory, which the client is told. */
static uint8_t *make_place(struct kv_rendering *rendering, size_t size)
{
    struct kv_buf *packed = &rendering->packed;

    packed->data = malloc(size);
    packed->size = packed->capacity = packed->data ? size : 0;
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)packed->size);
    return packed->data;
}

static void answer_first(struct kv_server *server)
{
    struct kv_rendering *rendering = server->renderer.first;

    server->renderer.first = rendering->next;
    rendering->request->conn->room->n_renderings--;
    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)rendering->packed.size);
    kv_net_answer_with(rendering->request,
                       KV__CODE__OK,
                       rendering->revision,
                       rendering->is_complete ? &rendering->answer : NULL);
    kv_buf_deinit(&rendering->answer);
    kv_buf_deinit_later(&rendering->packed);
    kv_arena_deinit(&rendering->arena);
    free(rendering);
}

bool kv_render_later(struct kv_server *server,
                     struct kv_net_request *request,
                     const Kv__Reply *reply,
                     size_t packed_size)
{
    struct kv_rendering *rendering = add(server, request, reply->revision);

    if (rendering && make_place(rendering, packed_size)) {
        kv_proto_pack(&reply->base, rendering->packed.data);
    }
    return rendering != NULL;
}

bool kv_render_long_later(struct kv_server *server,
                          struct kv_net_request *request,
                          const Kv__Reply *reply)
{
    /* It is in the queue before the first pause, so the pushes of its write wait for it (T16). */
    struct kv_rendering *rendering = add(server, request, reply->revision);

    if (!rendering) {
        return false;
    }
    rendering->is_packing = true;
    if (make_place(rendering, kv_proto_size_in_steps(&reply->base))) {
        kv_fiber_prepare_copy(rendering->packed.data, rendering->packed.size);
        kv_proto_pack_in_steps(&reply->base, rendering->packed.data);
    }
    rendering->is_packing = false;
    return true;
}

bool kv_render_packed_later(struct kv_server *server,
                            struct kv_net_request *request,
                            struct kv_slice reply,
                            int64_t revision)
{
    struct kv_rendering *rendering = add(server, request, revision);

    if (rendering && make_place(rendering, reply.size)) {
        memcpy(rendering->packed.data, reply.data, reply.size);
    }
    return rendering != NULL;
}

const struct kv_net_request *kv_render_find_cause(const struct kv_server *server,
                                                  const struct kv_conn *conn)
{
    const Kv__SessionStamp *running = kv_machine_answering(kv_node_machine(server->node));

    for (const struct kv_rendering *each = server->renderer.first; running && each;
         each = each->next) {
        const Kv__SessionStamp *stamp = each->request->op.request->session;

        if (each->request->conn == conn && stamp && stamp->session_id == running->session_id &&
            stamp->sequence == running->sequence) {
            return each->request;
        }
    }
    return NULL;
}

void kv_render_turn(struct kv_server *server)
{
    struct kv_renderer *renderer = &server->renderer;

    if (!renderer->first || renderer->first->is_packing) {
        return;
    }
    renderer->pause_ns = server->options.now_ns() + KV_NET_SLICE_NS;
    do {
        kv_fiber_run(renderer->fiber);
        if (!kv_fiber_is_paused(renderer->fiber)) {
            answer_first(server);
        }
    } while (renderer->first && !renderer->first->is_packing && !is_slice_over(server));
    if (renderer->first) {
        kv_wakeup_send(&server->wake);
    }
}

void kv_render_drop(struct kv_server *server)
{
    server->node = NULL;
    while (server->renderer.first) {
        answer_first(server);
    }
    kv_fiber_close(server->renderer.fiber);
}

/* ---------------------------------------------------------------- for the APIs */

const Kv__Reply *
kv_pipeline_certain_reply(const struct kv_op *op, const Kv__Reply *reply, Kv__Reply *room)
{
    if (reply->code != KV__CODE__UNAUTHENTICATED || !op->is_sent_again) {
        return reply;
    }
    kv__reply__init(room);
    room->code = KV__CODE__OUTCOME_UNKNOWN;
    room->message = (char *)(uintptr_t) "the login ended during a change of the leader";
    return room;
}

int kv_pipeline_render_packed(const struct kv_net_request *request,
                              struct kv_slice packed,
                              struct kv_buf *to)
{
    struct kv_arena arena;
    const Kv__Reply *reply;
    int status;

    /* The size of the reply bounds it. */
    kv_arena_init(&arena, SIZE_MAX / 2);
    reply = kv_proto_unpack_in(&arena, &kv__reply__descriptor, packed);
    status = reply ? request->protocol->reply(request, reply, packed.size, to) : KV_NO_MEMORY;
    kv_arena_deinit(&arena);
    return status;
}
