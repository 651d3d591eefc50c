/* Answers that come from the core in pieces (server/node/reads/pieces.h). The order of answers
 * holds a piece until it is its turn, the socket has room, and the user's rate allows it. The piece
 * then goes to the output, and the core gets credit for the next one. The last answer of such a
 * command is empty, and releases what is still held. */
#include "common/budget.h"
#include "common/log.h"
#include "server/net/pipeline/pipeline.h"

#include <stdlib.h>

/* ---------------------------------------------------------------- on the core */

static struct kv_pieces_plan plan(const struct kv_op *op)
{
    const struct kv_net_request *request = (const struct kv_net_request *)op;
    const struct kv_protocol *protocol = request->protocol;

    return (struct kv_pieces_plan){
        .use = protocol->pieces_use ? protocol->pieces_use(request) : KV_PIECES_NONE,
        .first_bytes = kv_usage_piece_bytes(request),
    };
}

/* The reads after it could not leave, so they wait instead of pinning views of their own. */
static void send_piece(struct kv_op *op, struct kv_buf *piece)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    struct kv_net_room *room = request->conn->room;

    if (request->id < room->pieces_id) {
        room->pieces_id = request->id;
    }
    kv_net_answer_piece(request, piece);
}

/* Fresh pages would cost more than what is copied to them. */
static void prepare_piece(struct kv_op *op, size_t size, struct kv_buf *piece)
{
    const struct kv_net_request *request = (const struct kv_net_request *)op;
    struct kv_net_large *large = kv_large_get(&request->batch->thread->server->larges, size);

    if (large) {
        *piece = large->buf;
        free(large);
    }
}

static void end_pieces(struct kv_op *op, int code)
{
    struct kv_net_request *request = (struct kv_net_request *)op;
    struct kv_buf nothing;

    if (request->conn->room->pieces_id == request->id) {
        request->conn->room->pieces_id = UINT64_MAX;
    }
    kv_buf_init(&nothing, KV_NET_LARGE_BYTES);
    kv_net_answer_with(request, code, 0, &nothing);
}

const struct kv_op_pieces_ops kv_pipeline_pieces_ops = {
    plan, send_piece, prepare_piece, end_pieces};

/* ---------------------------------------------------------------- on the thread */

static void give_credit(struct kv_conn *conn, struct kv_pipeline_command *command, uint64_t bytes)
{
    struct kv_error error;

    if (kv_net_request_tell(&command->request, KV_ITEM_CREDIT, bytes, &error) != 0) {
        kv_conn_close(conn);
    }
}

/* Returns the command whose pieces may go to the output, or NULL. */
static struct kv_pipeline_command *first_in_pieces(const struct kv_conn *conn)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    KV_DLIST_FOR_EACH (command, &pipeline->in_pieces, struct kv_pipeline_command, link) {
        if (command->request.id == pipeline->order.first) {
            return command;
        }
    }
    return NULL;
}

/* A client may send all of a long pipeline before it reads. Its later commands wait for this
 * answer, so the answer runs ahead of the socket while there is memory. */
static bool has_room(const struct kv_conn *conn)
{
    const size_t unread = kv_conn_unread_bytes(conn);

    return unread <= KV_NET_WRITE_BYTES ||
           (kv_answer_order_count(&kv_pipeline_of(conn)->order) > 1 &&
            unread < KV_CONNECTION_OUT_BYTES_MAX && !kv_budget_calls_for(KV_SLOW_CLIENTS));
}

bool kv_pipeline_waits_for_socket(struct kv_conn *conn)
{
    kv_pipeline_of(conn)->awaits_socket = conn->write_under_way;
    return conn->write_under_way;
}

void kv_pipeline_fill(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_pipeline_command *command;

    if (pipeline->awaits_socket) {
        pipeline->awaits_socket = false;
        kv_pipeline_wake(conn);
    }
    if (kv_dlist_is_empty(&pipeline->in_pieces)) {
        return;
    }
    command = first_in_pieces(conn);
    if (!command || !kv_conn_is_open(conn) || !kv_answer_order_has_piece(&pipeline->order) ||
        !has_room(conn) || !kv_usage_may_send(conn, &command->request)) {
        return;
    }
    kv_answer_order_release_pieces(&pipeline->order, &conn->out);
    kv_pipeline_report_turn(conn);
    give_credit(conn, command, kv_usage_piece_bytes(&command->request));
}

static void advance(struct kv_conn *conn)
{
    const size_t before = kv_output_size(&conn->out);

    kv_pipeline_fill(conn);
    if (kv_conn_is_open(conn) && kv_output_size(&conn->out) > before) {
        kv_conn_put(conn, 0);
    }
}

void kv_pipeline_take_piece(struct kv_conn *conn, struct kv_net_answer *answer)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    struct kv_pipeline_command *command = (struct kv_pipeline_command *)answer->request;

    if (command->piece_bytes == 0) {
        kv_dlist_append(&pipeline->in_pieces, &command->link);
    }
    command->piece_bytes += answer->size;
    if (!kv_conn_is_open(conn)) {
        kv_pipeline_abandon_pieces(conn);
        return;
    }
    kv_answer_order_keep(&pipeline->order, command->request.id, answer->large);
    answer->large = NULL;
    kv_pipeline_report_turn(conn);
    advance(conn);
}

void kv_pipeline_end_pieces(struct kv_conn *conn, const struct kv_net_answer *answer)
{
    struct kv_pipeline_command *command = (struct kv_pipeline_command *)answer->request;

    kv_dlist_remove(&kv_pipeline_of(conn)->in_pieces, &command->link);
    if (answer->code == KV__CODE__OK || !kv_conn_is_open(conn)) {
        return;
    }
    if (kv_net_thread_may_log(conn->thread)) {
        KV_LOG(WARN,
               "net",
               "answer_cut",
               "to=%s sent_bytes=%llu reason=\"the node cannot keep the rest of a large answer: "
               "read faster, or add memory\"",
               conn->address,
               (unsigned long long)command->piece_bytes);
    }
    kv_conn_close(conn); /* LA3 */
}

/* A client that has stopped reading must not keep a view. The core then sends the rest at once, or
 * cuts the answer. */
void kv_pipeline_tick_pieces(struct kv_conn *conn)
{
    const bool has_stopped =
        kv_conn_unread_bytes(conn) > 0 && uv_now(conn->thread->loop) - conn->took_ms >=
                                              conn->thread->server->options.frame_timeout_ms;

    advance(conn);
    KV_DLIST_FOR_EACH (
        command, &kv_pipeline_of(conn)->in_pieces, struct kv_pipeline_command, link) {
        if (has_stopped && kv_conn_is_open(conn)) {
            give_credit(conn, command, UINT64_MAX);
        }
    }
}

void kv_pipeline_abandon_pieces(struct kv_conn *conn)
{
    atomic_store_explicit(&conn->room->listener.has_gone, true, memory_order_relaxed);
    kv_wakeup_send(&conn->thread->server->wake);
}

bool kv_pipeline_is_in_pieces(const struct kv_conn *conn)
{
    return !kv_dlist_is_empty(&kv_pipeline_of(conn)->in_pieces);
}
