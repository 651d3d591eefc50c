#include "server/net/pipeline/pipeline.h"

#include "common/budget.h"
#include "proto/gates.h"
#include "proto/redis/redis.h"
#include "server/net/pipeline/pipeline_sessions.h"

#include <stdlib.h>

enum {
    /* A command waits so long for a node that has just started: enough for an election. */
    USERS_WAIT_MS = 3000,
    /* Txn.reply_limit is of this version of the machine. */
    GROUPS_VERSION = 8,
    /* Of a packed write, which fits an entry of the log with its header. */
    WRITE_BYTES_MAX = (KV_REQUEST_BYTES_MAX + KV_ENTRY_BYTES_MAX) / 2,
};

/* ---------------------------------------------------------------- life */

void kv_pipeline_init(struct kv_pipeline *pipeline, struct kv_conn *conn, kv_pipeline_pack_fn pack)
{
    pipeline->conn = conn;
    pipeline->pack = pack;
    kv_answer_order_init(&pipeline->order, KV_CONNECTION_OUT_BYTES_MAX);
    atomic_store(&conn->room->next_id, pipeline->order.first);
}

void kv_pipeline_deinit(struct kv_pipeline *pipeline)
{
    kv_answer_order_deinit(&pipeline->order);
    /* Opened for a write that never went. */
    free(pipeline->session);
}

void kv_pipeline_end(struct kv_pipeline *pipeline)
{
    if (pipeline->conn->closing) {
        kv_net_larges_done(pipeline->conn, kv_answer_order_forget(&pipeline->order));
    }
}

void kv_pipeline_set_login(struct kv_pipeline *pipeline, const struct kv_conn_login *login)
{
    const uint64_t user_id = login->user && !login->is_stranger ? login->user->id : 0;

    pipeline->session_owner = login->identity != KV_IDENTITY_NOBODY ? login->identity : user_id;
}

bool kv_pipeline_waits_for_users(struct kv_pipeline *pipeline)
{
    struct kv_net_thread *thread = pipeline->conn->thread;

    if (pipeline->users_due_ns == 0) {
        pipeline->users_due_ns = thread->now_ns + USERS_WAIT_MS * UINT64_C(1000000);
    }
    if (thread->now_ns >= pipeline->users_due_ns) {
        return false;
    }
    pipeline->conn->is_busy = pipeline->awaits_users = true;
    kv_net_thread_tick_fast(thread);
    return true;
}

/* ---------------------------------------------------------------- in */

bool kv_pipeline_may_go(const struct kv_pipeline *pipeline)
{
    if (pipeline->decoded.cls != KV_COMMAND_WRITE) {
        return pipeline->n_writes == 0;
    }
    if (kv_command_waits(pipeline->decoded.request) && pipeline->n_writes > 0) {
        return false;
    }
    return pipeline->n_reads == 0 && !pipeline->opens_session && kv_pipeline_session_fits(pipeline);
}

static Kv__Request *request_of(const struct kv_pipeline *pipeline)
{
    return (Kv__Request *)(uintptr_t)pipeline->decoded.request;
}

/* The node may send the write again by itself. */
static int
stamp(struct kv_pipeline *pipeline, struct kv_net_request *request, struct kv_arena *arena)
{
    Kv__SessionStamp *stamp;

    if (pipeline->decoded.cls != KV_COMMAND_WRITE || !pipeline->session) {
        return 0;
    }
    stamp = kv_arena_alloc(arena, sizeof *stamp);
    if (!stamp) {
        return KV_BUSY;
    }
    kv_pipeline_session_stamp(pipeline->session, pipeline->conn->thread->now_ns, stamp);
    request_of(pipeline)->session = stamp;
    request->op.repeats = true;
    return 0;
}

/* The node needs only the size of a read. While the cluster has an older version of the machine,
 * the bytes show which version the request needs. */
static int make_bytes(struct kv_pipeline *pipeline,
                      struct kv_arena *arena,
                      struct kv_slice sent,
                      struct kv_slice command)
{
    struct kv_decoded_request *decoded = &pipeline->decoded;
    const bool is_old =
        kv_net_thread_status(pipeline->conn->thread)->machine_version < KV_MACHINE_VERSION;
    struct kv_error error;
    bool has_unknown;

    if (decoded->cls != KV_COMMAND_WRITE && !is_old) {
        decoded->bytes = sent;
        return 0;
    }
    if (command.size > WRITE_BYTES_MAX) {
        decoded->bytes = command; /* it is refused */
        return 0;
    }
    if (command.size > 0) {
        decoded->bytes = kv_redis_pack_rest(decoded->request, command);
        decoded->identity_room = command.data + command.size;
    } else {
        decoded->bytes = pipeline->pack(decoded->request, arena);
    }
    if (!decoded->bytes.data) {
        return KV_BUSY;
    }
    return is_old ? kv_proto_scan_gates(&kv__request__descriptor,
                                        decoded->bytes,
                                        SIZE_MAX,
                                        &has_unknown,
                                        &decoded->gate,
                                        &error)
                  : 0;
}

int kv_pipeline_submit(struct kv_pipeline *pipeline,
                       struct kv_net_request *request,
                       struct kv_net_batch *batch,
                       struct kv_slice sent,
                       struct kv_slice command)
{
    struct kv_decoded_request *decoded = &pipeline->decoded;
    Kv__Request *asked = request_of(pipeline);
    int status;

    if (pipeline->lacks_session && decoded->status != 0) {
        /* A pop whose session was refused. */
        kv_pipeline_leave_session(pipeline);
        return 0;
    }
    status = stamp(pipeline, request, &batch->arena);
    request->op.render = kv_pipeline_render_long;
    asked->identity = KV_IDENTITY_NOBODY; /* admission sets it, each time the request goes */
    status = status ? status : make_bytes(pipeline, &batch->arena, sent, command);
    if (status != 0) {
        return status;
    }
    /* A request can be larger than its words, as when RESTORE expands a payload. */
    decoded->status = decoded->cls == KV_COMMAND_WRITE && decoded->bytes.size > WRITE_BYTES_MAX
                          ? kv_error_set(&decoded->error,
                                         KV_TOO_LARGE,
                                         "the command is too large for one write: send it in parts")
                          : kv_net_request_submit(request, pipeline->conn, batch, decoded);
    if (decoded->status == 0) {
        pipeline->n_writes += decoded->cls == KV_COMMAND_WRITE;
        pipeline->n_reads += decoded->cls != KV_COMMAND_WRITE;
        return 0;
    }
    if (asked->session) {
        kv_pipeline_session_unstamp(pipeline->session);
        asked->session = NULL;
    }
    kv_pipeline_leave_session(pipeline);
    return 0;
}

/* ---------------------------------------------------------------- groups */

uint32_t kv_pipeline_group_room(struct kv_pipeline *pipeline)
{
    struct kv_net_thread *thread = pipeline->conn->thread;
    const uint32_t room = KV_PIPELINE_GROUP_MAX - pipeline->group_caution;

    /* The answers of a group do not wait for room, as those of reads do. */
    if (kv_net_thread_status(thread)->machine_version < GROUPS_VERSION ||
        kv_budget_charged(KV_BUDGET_REPLIES) >= kv_net_read_replies_max() / 2 ||
        kv_usage_needs_alone(pipeline->conn, pipeline->decoded.request)) {
        return 0;
    }
    pipeline->group_caution -= pipeline->group_caution > 0;
    return room;
}

enum kv_command_class kv_pipeline_may_join(struct kv_pipeline *pipeline, const Kv__Request *request)
{
    struct kv_decoded_request decoded;

    kv_decoded_request_init(&decoded, request);
    kv_judge_request(&kv_net_thread_status(pipeline->conn->thread)->settings, false, &decoded);
    return decoded.status != 0 || kv_usage_needs_alone(pipeline->conn, request) ? KV_COMMAND_NONE
                                                                                : decoded.cls;
}

void kv_pipeline_shorten_groups(struct kv_pipeline *pipeline, uint32_t n)
{
    pipeline->group_caution = KV_PIPELINE_GROUP_MAX - n / 2;
}

/* ---------------------------------------------------------------- out */

void kv_pipeline_note_code(struct kv_pipeline *pipeline, unsigned code)
{
    if (code == KV__CODE__SESSION_EXPIRED && pipeline->session) {
        /* No other connection may get it. */
        free(pipeline->session);
        pipeline->session = NULL;
        pipeline->lacks_session = true;
    }
}

void kv_pipeline_put(struct kv_pipeline *pipeline,
                     struct kv_net_answer *answer,
                     struct kv_slice bytes)
{
    struct kv_conn *conn = pipeline->conn;
    const uint64_t place = answer->request->id;

    if (answer->large && place == pipeline->order.first) {
        kv_conn_put_large(conn, answer);
    } else if (answer->large) {
        kv_answer_order_keep(&pipeline->order, place, answer->large);
        answer->large = NULL;
        kv_conn_put(conn, 0);
    } else {
        kv_conn_put(conn, kv_answer_order_put(&pipeline->order, place, bytes, &conn->out.small));
    }
}

int kv_pipeline_answer(struct kv_pipeline *pipeline, uint64_t place, struct kv_slice answer)
{
    struct kv_output *out = &pipeline->conn->out;
    int status =
        answer.size > 0 ? kv_answer_order_put(&pipeline->order, place, answer, &out->small) : 0;

    status = status ? status : kv_answer_order_end(&pipeline->order, place, out);
    if (status == 0) {
        kv_pipeline_hold(pipeline);
        kv_conn_put(pipeline->conn, 0);
    }
    return status;
}

void kv_pipeline_hold(struct kv_pipeline *pipeline)
{
    struct kv_conn *conn = pipeline->conn;
    const uint64_t held_bytes = pipeline->order.large_bytes;

    /* The core needs the next place only to discount what is held. */
    if (held_bytes > 0 || atomic_load_explicit(&conn->room->held_bytes, memory_order_relaxed) > 0) {
        kv_net_room_hold(conn->room, pipeline->order.first, held_bytes, conn->thread->server);
    }
}

/* ---------------------------------------------------------------- on the core */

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

int kv_pipeline_render_long(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to)
{
    const struct kv_net_request *request = (const struct kv_net_request *)op;

    return request->protocol->reply(request, reply, 0, to);
}

int kv_pipeline_render_packed(const struct kv_net_request *request,
                              struct kv_slice packed,
                              struct kv_buf *to)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, packed.size, packed.data);
    int status;

    if (!reply) {
        return KV_NO_MEMORY;
    }
    status = request->protocol->reply(request, reply, packed.size, to);
    kv__reply__free_unpacked(reply, NULL);
    return status;
}
