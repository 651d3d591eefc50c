#include "server/net/pipeline/pipeline.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/entry.h"
#include "proto/gates.h"
#include "proto/pack.h"
#include "server/machine/state/retention.h"
#include "server/net/pipeline/pipeline_sessions.h"

#include <stdlib.h>
#include <string.h>

enum {
    /* A command waits so long for a node that has just started: enough for an election. */
    USERS_WAIT_MS = 3000,
    /* Txn.reply_limit is of this version of the machine. */
    GROUPS_VERSION = 8,
    /* Of output, which may count against the budget only at the end of the turn. */
    UNACCOUNTED_BYTES_MAX = 4096,
};

/* ---------------------------------------------------------------- places */

bool kv_pipeline_is_idle(const struct kv_conn *conn)
{
    return kv_answer_order_count(&kv_pipeline_of(conn)->order) == 0;
}

bool kv_pipeline_holds_answers(const struct kv_conn *conn)
{
    const struct kv_answer_order *order = &kv_pipeline_of(conn)->order;

    return order->held_bytes > 0 || order->large_bytes > 0 || kv_pipeline_is_in_pieces(conn);
}

bool kv_pipeline_has_left(const struct kv_conn *conn, uint64_t place)
{
    return place < kv_pipeline_of(conn)->order.first;
}

int kv_pipeline_open_place(struct kv_conn *conn, uint64_t *ret_place)
{
    struct kv_answer_order *order = &kv_pipeline_of(conn)->order;

    *ret_place = order->next;
    return kv_answer_order_add(order);
}

KV_INLINE void kv_pipeline_report_turn(struct kv_conn *conn)
{
    const struct kv_answer_order *order = &kv_pipeline_of(conn)->order;

    if ((order->large_bytes > 0 ||
         atomic_load_explicit(&conn->room->held_bytes, memory_order_relaxed) > 0) &&
        kv_conn_is_open(conn)) {
        kv_net_room_hold(conn->room, order->first, order->large_bytes, conn->thread->server);
    }
}

int kv_pipeline_end_place(struct kv_conn *conn, uint64_t place, struct kv_slice answer)
{
    struct kv_answer_order *order = &kv_pipeline_of(conn)->order;
    int status = answer.size > 0 ? kv_answer_order_put(order, place, answer, &conn->out.small) : 0;

    status = status ? status : kv_answer_order_end(order, place, &conn->out);
    if (status == 0) {
        kv_pipeline_report_turn(conn);
        kv_conn_put(conn, 0);
    }
    return status;
}

int kv_pipeline_answer(struct kv_conn *conn, struct kv_slice answer)
{
    uint64_t place;
    const int status = kv_pipeline_open_place(conn, &place);

    return status ? status : kv_pipeline_end_place(conn, place, answer);
}

struct kv_buf *kv_pipeline_begin_answer(struct kv_conn *conn)
{
    return kv_pipeline_is_idle(conn) ? &conn->out.small : &kv_pipeline_of(conn)->order.held;
}

int kv_pipeline_end_answer(struct kv_conn *conn, const struct kv_buf *to, size_t at)
{
    struct kv_answer_order *order = &kv_pipeline_of(conn)->order;

    if (to == &order->held) {
        return kv_answer_order_add_held(order, at);
    }
    if (to->size > at) {
        kv_conn_put(conn, 0);
    }
    return 0;
}

/* ---------------------------------------------------------------- queues */

void kv_pipeline_hold_batch(struct kv_net_batch *batch)
{
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
}

struct kv_pipeline_command *kv_pipeline_command_new(struct kv_net_batch *batch)
{
    struct kv_pipeline_command *command = kv_arena_alloc(&batch->arena, sizeof *command);

    if (command) {
        memset(command, 0, sizeof *command);
        command->request.batch = batch;
    }
    return command;
}

static void enqueue(struct kv_dlist *queue, struct kv_pipeline_command *command)
{
    command->request.arrived_ns = command->request.batch->thread->now_ns;
    command->request.wait_reason = KV_QUEUE_PIPELINE;
    kv_dlist_append(queue, &command->link);
    kv_pipeline_hold_batch(command->request.batch);
}

static void empty_queue(struct kv_dlist *queue)
{
    KV_DLIST_FOR_EACH_SAFE (command, queue, struct kv_pipeline_command, link) {
        kv_net_batch_recycle(command->request.batch);
    }
}

bool kv_pipeline_has_sent(const struct kv_conn *conn)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    return pipeline->n_reads + pipeline->n_writes > 0;
}

bool kv_pipeline_has_queued(const struct kv_conn *conn)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    return !kv_dlist_is_empty(&pipeline->follow_ups) || !kv_dlist_is_empty(&pipeline->waiting);
}

void kv_pipeline_queue(struct kv_conn *conn, struct kv_pipeline_command *command, uint64_t place)
{
    command->request.id = place;
    enqueue(&kv_pipeline_of(conn)->waiting, command);
}

void kv_pipeline_follow_up(struct kv_conn *conn,
                           struct kv_pipeline_command *former,
                           struct kv_pipeline_command *next)
{
    former->goes_on = true;
    next->request.id = former->request.id;
    enqueue(&kv_pipeline_of(conn)->follow_ups, next);
}

void kv_pipeline_repeat(struct kv_conn *conn,
                        struct kv_pipeline_command *former,
                        struct kv_pipeline_command *next)
{
    KV_ASSERT(former->is_alone && next->asked == kv_pipeline_of(conn)->decoded.request);
    former->goes_on = true;
    kv_pipeline_of(conn)->checked = next;
    kv_pipeline_queue(conn, next, former->request.id);
}

/* ---------------------------------------------------------------- to the core */

/* RE2, for the checked command. */
static bool is_in_order(const struct kv_pipeline *pipeline,
                        const struct kv_pipeline_command *command)
{
    /* The reads after a follow-up may wait for room that only its answer makes. */
    if (&command->link == pipeline->follow_ups.first) {
        return true;
    }
    if (pipeline->n_with_terms > 0 && command->terms != pipeline->terms) {
        return false;
    }
    if (pipeline->decoded.cls != KV_COMMAND_WRITE) {
        return pipeline->n_writes == 0;
    }
    if (command->request.op.is_relayed && pipeline->n_writes > pipeline->n_with_terms) {
        return false;
    }
    if (pipeline->write_window != 0 && pipeline->n_writes >= pipeline->write_window) {
        return false;
    }
    return pipeline->n_reads == 0 && !(pipeline->blocks && pipeline->n_writes > 0);
}

/* Without permits the command waits until a tick. */
static bool take_permits(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const struct kv_pipeline_ops *ops = pipeline->ops;

    return !conn->thread->login.directory->has_users_or_quotas ||
           kv_usage_take_permits(conn,
                                 &pipeline->decoded,
                                 ops->counted_bytes ? ops->counted_bytes(command)
                                                    : command->sent_bytes);
}

/* Tells whether the checked command can be sent, or refused, now. Takes permits and a session. */
static KV_INLINE bool
is_ready(struct kv_conn *conn, const struct kv_pipeline_command *command, int *ret_status)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const enum kv_command_class cls = pipeline->decoded.cls;

    if (pipeline->decoded.status != 0) {
        return true;
    }
    if (!is_in_order(pipeline, command) ||
        (cls == KV_COMMAND_WRITE && !kv_pipeline_session_fits(conn)) ||
        (pipeline->ops->is_paused && pipeline->ops->is_paused(conn, command)) ||
        !take_permits(conn, command)) {
        return false;
    }
    if (cls != KV_COMMAND_WRITE || command->request.op.is_relayed) {
        return true;
    }
    *ret_status = kv_pipeline_prepare_session(conn, command->request.batch);
    return *ret_status == 0 && !pipeline->opens_session;
}

/* With a stamp the node may send the write again by itself. */
static int stamp(struct kv_conn *conn, struct kv_pipeline_command *command)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    Kv__SessionStamp *stamp;

    if (pipeline->decoded.cls != KV_COMMAND_WRITE || !pipeline->session ||
        command->request.op.is_relayed) {
        return 0;
    }
    stamp = kv_arena_alloc(&command->request.batch->arena, sizeof *stamp);
    if (!stamp) {
        return KV_BUSY;
    }
    kv_pipeline_session_stamp(pipeline->session, conn->thread->now_ns, stamp);
    command->asked->session = stamp;
    command->request.op.repeats = true;
    return 0;
}

/* The node needs only the size of a read. While the cluster has an older version of the machine,
 * the bytes show which version the request needs. */
static KV_INLINE int make_bytes(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_decoded_request *decoded = &pipeline->decoded;
    const bool is_old = kv_net_thread_status(conn->thread)->machine_version < KV_MACHINE_VERSION;
    struct kv_error error;
    bool has_unknown;

    if (decoded->cls != KV_COMMAND_WRITE && !is_old) {
        decoded->bytes = (struct kv_slice){NULL, command->sent_bytes};
        return 0;
    }
    if (pipeline->ops->pack) {
        pipeline->ops->pack(command, decoded);
    } else {
        decoded->bytes = kv_proto_pack_in(&command->request.batch->arena, &command->asked->base);
    }
    /* A request can be larger than its command, as when RESTORE expands a payload. */
    if (decoded->cls == KV_COMMAND_WRITE && decoded->bytes.size > KV_PACKED_WRITE_BYTES_MAX) {
        decoded->status = kv_error_set(&decoded->error,
                                       KV_TOO_LARGE,
                                       "the command is too large for one write: send it in parts");
        return 0;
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

static int
conclude(struct kv_conn *conn, struct kv_pipeline_command *command, struct kv_slice *answer)
{
    const struct kv_pipeline_ops *ops = kv_pipeline_of(conn)->ops;

    return ops->conclude ? ops->conclude(conn, command, answer) : 0;
}

/* Answers a command that has not gone with the error in `decoded`. */
__attribute__((cold)) static int refuse(struct kv_conn *conn, struct kv_pipeline_command *command)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_decoded_request *decoded = &pipeline->decoded;
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_slice answer;
    struct kv_buf bytes;
    int status;

    if (command->asked->session) {
        kv_pipeline_session_unstamp(pipeline->session);
        command->asked->session = NULL;
    }
    kv_pipeline_leave_session(conn);
    /* PERMISSION is for a stranger from outside of open-to, and would split a group. */
    reply.code = decoded->status == KV_PERMISSION && !command->keeps_code
                     ? KV__CODE__UNAUTHENTICATED
                     : (Kv__Code)-decoded->status;
    reply.message = decoded->error.message;
    command->request.arrived_ns = conn->thread->now_ns;
    kv_pipeline_hold_batch(command->request.batch);
    kv_buf_init(&bytes, KV_REPLY_FRAME_BYTES_MAX);
    status = conn->protocol->reply(&command->request, &reply, 0, &bytes);
    answer = kv_buf_slice(&bytes);
    status = status ? status : conclude(conn, command, &answer);
    if (status == 0 && !command->goes_on) {
        status = kv_pipeline_end_place(conn, command->request.id, answer);
    }
    kv_buf_deinit(&bytes);
    kv_net_batch_recycle(command->request.batch);
    return status;
}

static int render_long(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to)
{
    const struct kv_net_request *request = (const struct kv_net_request *)op;

    return request->protocol->reply(request, reply, 0, to);
}

/* Sends the checked command, which is ready, or refuses it. */
static KV_INLINE int submit(struct kv_conn *conn, struct kv_pipeline_command *command)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_decoded_request *decoded = &pipeline->decoded;
    int status;

    if (decoded->status != 0) {
        return refuse(conn, command);
    }
    command->request.op.render = render_long;
    command->request.op.pieces_ops = &kv_pipeline_pieces_ops;
    command->asked->identity = KV_IDENTITY_NOBODY; /* admission sets it, each time it goes */
    command->asked->by_redis =
        pipeline->ops->sets_by_redis && kv_net_thread_status(conn->thread)->machine_version >= 11;
    command->asked->is_short =
        pipeline->ops->sets_is_short &&
        kv_net_thread_status(conn->thread)->machine_version >= KV_SHORT_HISTORY_VERSION;
    status = stamp(conn, command);
    status = status ? status : make_bytes(conn, command);
    if (status != 0) {
        return status;
    }
    if (decoded->status == 0) {
        decoded->status =
            kv_net_request_submit(&command->request, conn, command->request.batch, decoded);
    }
    if (decoded->status != 0) {
        return refuse(conn, command);
    }
    ++*(decoded->cls == KV_COMMAND_WRITE ? &pipeline->n_writes : &pipeline->n_reads);
    pipeline->last_sent = command;
    pipeline->awaits_alone |= command->is_alone;
    if (command->terms != 0) {
        pipeline->n_with_terms++;
        pipeline->terms = command->terms;
    }
    if (pipeline->blocks) {
        pipeline->blocked = command;
        if (pipeline->ops->blocked) {
            pipeline->ops->blocked(conn, command);
        }
    }
    return 0;
}

static void note_wait(const struct kv_pipeline *pipeline, struct kv_pipeline_command *command)
{
    if (pipeline->opens_session) {
        command->request.wait_reason = KV_QUEUE_SESSION;
    }
}

/* Not inlined, so that most commands pay only for the look at the queues. */
__attribute__((noinline)) static int send_queued(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    int status = 0;

    while (status == 0 && kv_pipeline_has_queued(conn)) {
        struct kv_dlist *queue =
            kv_dlist_is_empty(&pipeline->follow_ups) ? &pipeline->waiting : &pipeline->follow_ups;
        struct kv_pipeline_command *command =
            KV_CONTAINER_OF(queue->first, struct kv_pipeline_command, link);

        if (pipeline->checked != command) {
            (void)kv_pipeline_check(conn, command->asked);
            pipeline->checked = command;
        }
        if (!is_ready(conn, command, &status)) {
            note_wait(pipeline, command);
            break;
        }
        pipeline->checked = NULL;
        command->request.waited_ns = conn->thread->now_ns - command->request.arrived_ns;
        kv_dlist_remove(queue, &command->link);
        status = submit(conn, command);
        kv_net_batch_recycle(command->request.batch);
    }
    return status;
}

int kv_pipeline_send_queued(struct kv_conn *conn)
{
    return kv_pipeline_has_queued(conn) ? send_queued(conn) : 0;
}

/* ---------------------------------------------------------------- groups */

/* Returns how many commands a group may have that begins with the checked one. */
static uint32_t group_room(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const uint32_t room = KV_PIPELINE_GROUP_MAX - pipeline->group_caution;

    /* The answers of a group do not wait for room, as those of reads do. */
    if (kv_net_thread_status(conn->thread)->machine_version < GROUPS_VERSION ||
        kv_budget_charged(KV_BUDGET_REPLIES) >= kv_net_read_replies_max() / 2 ||
        kv_usage_needs_alone(conn, pipeline->decoded.request)) {
        return 0;
    }
    pipeline->group_caution -= pipeline->group_caution > 0;
    return room;
}

/* Returns the class of a later command if it may join a group, otherwise KV_COMMAND_NONE. */
static enum kv_command_class joining_class(struct kv_conn *conn,
                                           const struct kv_machine_settings *settings,
                                           const Kv__Request *request)
{
    struct kv_decoded_request decoded;

    kv_decoded_request_init(&decoded, request);
    kv_judge_request(settings, false, &decoded);
    return decoded.status != 0 || kv_usage_needs_alone(conn, request) ? KV_COMMAND_NONE
                                                                      : decoded.cls;
}

/* Makes the checked command a group with the commands at the front of *rest, if these mix reads and
 * writes. Otherwise each run of writes would take a commit (RE2). */
static KV_APART void
gather(struct kv_conn *conn, struct kv_pipeline_command *first, struct kv_slice *rest)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const uint32_t room = group_room(conn);
    const struct kv_machine_settings *settings = &kv_net_thread_status(conn->thread)->settings;
    struct kv_slice in = {rest->data, kv_min_size(rest->size, KV_PIPELINE_GROUP_BYTES)};
    void *calls[KV_PIPELINE_GROUP_MAX];
    bool is_mixed = false;
    uint32_t n = 1;

    calls[0] = first->request.owner;
    for (; n < room; n++) {
        const Kv__Request *request = NULL;
        const size_t size = pipeline->ops->look_ahead(conn, first, in, &calls[n], &request);
        const enum kv_command_class cls =
            size > 0 ? joining_class(conn, settings, request) : KV_COMMAND_NONE;

        if (cls == KV_COMMAND_NONE) {
            break;
        }
        is_mixed = is_mixed || cls != pipeline->decoded.cls;
        in = kv_slice_after(in, size);
    }
    if (is_mixed && pipeline->ops->group(conn, first, calls, n)) {
        kv_stats_add(&conn->thread->stats.requests, n - 1);
        *rest = kv_slice_after(*rest, (size_t)(in.data - rest->data));
        first->request.usage.is_tentative = true;
        first->asked->txn->is_group = conn->thread->shards != NULL;
        kv_decoded_request_init(&pipeline->decoded, first->asked);
        pipeline->decoded.cls = KV_COMMAND_WRITE;
    }
}

int kv_pipeline_split(struct kv_conn *conn, struct kv_pipeline_command *member, uint32_t n)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const int status = kv_pipeline_open_place(conn, &member->request.id);

    pipeline->group_caution = KV_PIPELINE_GROUP_MAX - n / 2;
    /* Otherwise the members would wait for their slots again, one after the other. */
    member->request.op.was_held = pipeline->was_held;
    if (status == 0) {
        enqueue(&pipeline->waiting, member);
    }
    return status;
}

/* ---------------------------------------------------------------- input */

int kv_pipeline_ask(struct kv_conn *conn,
                    struct kv_pipeline_command *command,
                    struct kv_slice *rest)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const struct kv_decoded_request *decoded = &pipeline->decoded;
    int status = kv_pipeline_open_place(conn, &command->request.id);

    KV_ASSERT(decoded->request == command->asked);
    if (status != 0) {
        return status;
    }
    if (command->request.op.may_skip_log) {
        kv_pipeline_choose_relay(conn, command);
    }
    if ((decoded->cls == KV_COMMAND_WRITE ? pipeline->n_reads : pipeline->n_writes) > 0 &&
        decoded->status == 0 && !pipeline->blocks && pipeline->ops->may_group &&
        pipeline->ops->may_group(conn, command)) {
        gather(conn, command, rest);
    }
    if (is_ready(conn, command, &status)) {
        return submit(conn, command);
    }
    pipeline->checked = command;
    enqueue(&pipeline->waiting, command);
    note_wait(pipeline, command);
    return status;
}

static bool is_busy(const struct kv_conn *conn)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    return kv_pipeline_has_queued(conn) || pipeline->awaits_alone || pipeline->awaits_tick ||
           pipeline->closes ||
           kv_answer_order_count(&pipeline->order) >= KV_CONNECTION_REQUESTS_MAX;
}

bool kv_pipeline_may_take(const struct kv_conn *conn)
{
    return !is_busy(conn) && !kv_pipeline_of(conn)->blocked;
}

bool kv_pipeline_waits_for_users(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    if (pipeline->users_due_ns == 0) {
        pipeline->users_due_ns = conn->thread->now_ns + USERS_WAIT_MS * UINT64_C(1000000);
    }
    pipeline->awaits_tick =
        conn->thread->now_ns < pipeline->users_due_ns && !kv_pipeline_shard_is_down(conn);
    if (pipeline->awaits_tick) {
        kv_net_thread_tick_fast(conn->thread);
    }
    return pipeline->awaits_tick;
}

static void end_if_closed(struct kv_conn *conn)
{
    if (kv_pipeline_of(conn)->closes && kv_pipeline_is_idle(conn)) {
        kv_conn_end(conn);
    }
}

int64_t kv_pipeline_end_take(struct kv_conn *conn, int64_t size, struct kv_error *ret_error)
{
    conn->is_busy = is_busy(conn);
    end_if_closed(conn);
    return size >= 0 ? size
                     : kv_error_set(ret_error, KV_BUSY, "the server has no memory for a command");
}

/* `take` finds out whether the connection is still busy. status: as of kv_conn_put(). */
static void wake(struct kv_conn *conn, int status)
{
    /* Only a connection that is resumed looks at its queues without new input. */
    if (kv_pipeline_has_queued(conn)) {
        kv_conn_pause(conn);
    }
    conn->is_busy = false;
    kv_conn_put(conn, status);
    end_if_closed(conn);
}

void kv_pipeline_wake(struct kv_conn *conn)
{
    if ((conn->is_busy || is_busy(conn)) && kv_conn_is_open(conn)) {
        wake(conn, 0);
    }
}

/* ---------------------------------------------------------------- answers of the core */

KV_INLINE void
kv_pipeline_receive(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_pipeline_command *command = (struct kv_pipeline_command *)answer->request;
    const uint64_t place = command->request.id;

    if (!answer->final) {
        kv_pipeline_take_piece(conn, answer);
        return;
    }
    if (command->piece_bytes > 0) {
        kv_pipeline_end_pieces(conn, answer);
    }
    if (answer->code == KV__CODE__SESSION_EXPIRED && pipeline->session) {
        /* No other connection may get it. */
        free(pipeline->session);
        pipeline->session = NULL;
        pipeline->lacks_session = true;
    }
    if (!kv_conn_is_open(conn) ||
        (answer->code == KV__CODE__MOVED && kv_pipeline_relay_moved(conn, command))) {
        return;
    }
    pipeline->was_held = command->request.op.was_held;
    /* gcc would test both fields of the pipeline with one load, which waits for the store above. */
    if (command->request.op.was_held || pipeline->write_window != 0) {
        kv_pipeline_adapt_window(pipeline);
    }
    if (conclude(conn, command, &bytes) != 0) {
        kv_conn_close(conn);
    } else if (command->goes_on || bytes.size == 0) {
        return;
    } else if (answer->large && place == pipeline->order.first) {
        kv_conn_put_large(conn, answer);
    } else if (answer->large) {
        kv_answer_order_keep(&pipeline->order, place, answer->large);
        answer->large = NULL;
    } else if (kv_answer_order_put(&pipeline->order, place, bytes, &conn->out.small) != 0) {
        kv_conn_close_slow(conn);
    }
}

/* Tells whether a further small answer needs no wake(): the connection will be flushed in this
 * turn, which accounts for its buffers, and no command waits for the answer. */
static KV_INLINE bool is_within_run(const struct kv_conn *conn)
{
    return conn->dirty && !conn->write_under_way && !conn->is_busy &&
           conn->out.small.size < UNACCOUNTED_BYTES_MAX && conn->out.n_large == 0 &&
           !kv_pipeline_holds_answers(conn) && !kv_pipeline_has_queued(conn) &&
           !kv_pipeline_of(conn)->closes;
}

KV_INLINE void kv_pipeline_done(struct kv_conn *conn, struct kv_net_request *request)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const struct kv_pipeline_command *command = (const struct kv_pipeline_command *)request;
    const bool is_open = kv_conn_is_open(conn);
    int status = 0;

    --*(request->op.cls == KV_COMMAND_WRITE ? &pipeline->n_writes : &pipeline->n_reads);
    pipeline->n_with_terms -= command->terms != 0;
    pipeline->awaits_alone &= !command->is_alone;
    kv_pipeline_leave_session(conn);
    if (command == pipeline->blocked) {
        pipeline->blocked = NULL;
        if (is_open) {
            kv_conn_pause(conn); /* what it has read meanwhile is taken when it is resumed */
        }
    }
    if (!command->goes_on) {
        status = kv_answer_order_end(&pipeline->order, request->id, is_open ? &conn->out : NULL);
        kv_pipeline_report_turn(conn);
    }
    if (is_open && (status != 0 || !is_within_run(conn))) {
        wake(conn, status);
    }
}

/* ---------------------------------------------------------------- life */

void kv_pipeline_open(struct kv_conn *conn,
                      struct kv_pipeline *pipeline,
                      const struct kv_pipeline_ops *ops)
{
    KV_ASSERT(pipeline == kv_pipeline_of(conn));
    /* Pools open connections and say nothing for long. */
    conn->greeted = true;
    pipeline->ops = ops;
    kv_answer_order_init(&pipeline->order, KV_CONNECTION_OUT_BYTES_MAX);
    atomic_store(&conn->room->next_id, pipeline->order.first);
}

struct kv_pipeline_command *kv_pipeline_blocked(const struct kv_conn *conn)
{
    return kv_pipeline_of(conn)->blocked;
}

void kv_pipeline_tick(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    if (kv_pipeline_is_in_pieces(conn)) {
        kv_pipeline_tick_pieces(conn);
    }
    if (pipeline->blocked) {
        /* The commands after it are not late: the server leaves them unread. */
        conn->read_ms = uv_now(conn->thread->loop);
        kv_pipeline_renew_session(conn);
    } else if (kv_pipeline_has_queued(conn) || pipeline->awaits_tick) {
        pipeline->awaits_tick = false;
        wake(conn, 0);
    }
}

size_t kv_pipeline_trim(struct kv_conn *conn, size_t keep_bytes)
{
    return kv_answer_order_trim(&kv_pipeline_of(conn)->order, keep_bytes);
}

/* The commands in progress may still need further requests. */
void kv_pipeline_close(struct kv_conn *conn)
{
    kv_pipeline_of(conn)->closes = true;
    end_if_closed(conn);
}

/* These protocols have no word for it. */
void kv_pipeline_goodbye(struct kv_conn *conn, int status, const char *message, const char *leader)
{
    (void)status;
    (void)message;
    (void)leader;
    kv_pipeline_close(conn);
}

/* What was taken is done, also when the client has gone. But no element is popped for it. */
void kv_pipeline_end(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_error error;

    if (pipeline->blocked) {
        /* Without memory for it the command ends by its deadline. */
        (void)!kv_net_request_tell(&pipeline->blocked->request, KV_ITEM_CANCEL, 0, &error);
    }
    if (conn->closing && kv_pipeline_is_in_pieces(conn)) {
        kv_pipeline_abandon_pieces(conn);
    }
    if (conn->closing) {
        kv_net_larges_done(conn, kv_answer_order_forget(&pipeline->order));
    }
}

void kv_pipeline_deinit(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    empty_queue(&pipeline->follow_ups);
    empty_queue(&pipeline->waiting);
    kv_answer_order_deinit(&pipeline->order);
    /* Opened for a write that never went. */
    free(pipeline->session);
}
