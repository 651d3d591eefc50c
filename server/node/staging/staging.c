#include "server/node/staging/staging.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "proto/entry.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

/* Other writes wait for at most one piece, and a piece costs one commit. */
enum { PIECE_BYTES = 2 * KV_MIB };

struct transfer {
    struct kv_dlink link;
    struct kv_op *write; /* NULL: it has ended */
    struct kv_node_report report;
    Kv__Stage__Step step; /* the last one that was sent */
    uint64_t id;          /* of the staging; 0: not known yet */
    uint64_t identity;
    uint64_t sent_bytes;
    size_t part, part_offset; /* where the next piece begins */
};

/* ---------------------------------------------------------------- the steps */

static void submit(struct kv_node *node, struct transfer *transfer, const Kv__Request *request)
{
    struct kv_node_report *report = &transfer->report;
    const struct kv_slice bytes = kv_proto_pack_in(&report->arena, &request->base);
    const bool is_run = request->stage->step == KV__STAGE__STEP__RUN;

    KV_ASSERT(report->op.state == KV_OP_NONE);
    transfer->step = request->stage->step;
    report->reply = kv_slice_of(NULL, 0);
    report->op = (struct kv_op){
        .request =
            bytes.data ? kv_proto_unpack_in(&report->arena, &kv__request__descriptor, bytes) : NULL,
        .bytes = bytes,
        .cls = KV_COMMAND_WRITE,
        .deadline_ns = kv_node_now_ns(node) + KV_DEADLINE_DEFAULT_MS * UINT64_C(1000000),
        .is_report = true,
        .is_patient = true,
        .repeats = !is_run || transfer->write->repeats,
    };
    report->client = is_run && report->op.request ? transfer->write : NULL;
    node->again = true;
    if (report->op.request) {
        kv_node_submit(node, &report->op);
    }
}

/* Copies the next bytes of the write into the arena. Returns no bytes without memory. */
static ProtobufCBinaryData gather_piece(const struct kv_node *node, struct transfer *transfer)
{
    const struct kv_staged_request *staged = transfer->write->staged;
    const size_t most = node->options.piece_bytes ? node->options.piece_bytes : PIECE_BYTES;
    const size_t size = kv_min_u64(staged->size - transfer->sent_bytes, most);
    uint8_t *piece = kv_arena_alloc(&transfer->report.arena, size);

    for (size_t at = 0; piece && at < size;) {
        const struct kv_slice part = staged->parts[transfer->part];
        const size_t n = kv_min_size(part.size - transfer->part_offset, size - at);

        memcpy(piece + at, part.data + transfer->part_offset, n);
        at += n;
        transfer->part_offset += n;
        if (transfer->part_offset == part.size) {
            transfer->part++;
            transfer->part_offset = 0;
        }
    }
    return (ProtobufCBinaryData){piece ? size : 0, piece};
}

static void send_step(struct kv_node *node, struct transfer *transfer, Kv__Stage__Step step)
{
    const struct kv_op *write = transfer->write;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Stage stage = KV__STAGE__INIT;

    KV_ASSERT((step == KV__STAGE__STEP__DISCARD) == !write);
    kv_arena_reset(&transfer->report.arena);
    stage.step = step;
    stage.id = transfer->id;
    if (step == KV__STAGE__STEP__OPEN) {
        stage.size = write->staged->size;
        stage.key = kv_proto_of_slice(write->staged->key);
        stage.prefix_size = (uint32_t)write->staged->prefix_size;
    } else if (step == KV__STAGE__STEP__APPEND) {
        stage.offset = transfer->sent_bytes;
        stage.piece = gather_piece(node, transfer);
        stage.session_id = write->request->session ? write->request->session->session_id : 0;
        transfer->sent_bytes += stage.piece.len;
    } else if (step == KV__STAGE__STEP__RUN) {
        stage.size = write->staged->size;
        request = *write->request;
    }
    request.identity = transfer->identity;
    request.command_case = KV__REQUEST__COMMAND_STAGE;
    request.stage = &stage;
    submit(node, transfer, &request);
}

/* Takes the reply to OPEN or APPEND. A failure ends the write (ST4). */
static void take_reply(struct kv_node *node, struct transfer *transfer)
{
    struct kv_node_report *report = &transfer->report;
    Kv__Reply *reply =
        report->reply.data
            ? kv_proto_unpack_in(&report->arena, &kv__reply__descriptor, report->reply)
            : NULL;

    if (reply && reply->result_case == KV__REPLY__RESULT_STAGE) {
        transfer->id = reply->stage->count;
    }
    if (!transfer->write || (reply && reply->code == KV__CODE__OK)) {
        return;
    }
    KV_REACHED("staged-write-fails");
    if (reply && kv_status_retry(-(int)reply->code) != KV_RETRY_UNKNOWN) {
        kv_node_finish(node, transfer->write, reply);
    } else {
        kv_node_fail(node,
                     transfer->write,
                     KV_BUSY,
                     "a piece of the large write was not committed in time; nothing was done");
    }
}

/* False: the transfer is over. */
static bool go_on(struct kv_node *node, struct transfer *transfer)
{
    if (transfer->step == KV__STAGE__STEP__DISCARD) {
        return false;
    }
    take_reply(node, transfer);
    if (transfer->write) {
        send_step(node,
                  transfer,
                  transfer->sent_bytes < transfer->write->staged->size ? KV__STAGE__STEP__APPEND
                                                                       : KV__STAGE__STEP__RUN);
        return true;
    }
    /* Also after RUN: a refusal of its stamp, or by a node, leaves the staging. */
    if (transfer->id == 0) {
        return false;
    }
    send_step(node, transfer, KV__STAGE__STEP__DISCARD);
    return true;
}

/* ---------------------------------------------------------------- the list */

static void free_transfer(struct kv_node *node, struct transfer *transfer)
{
    KV_ASSERT(!transfer->write && transfer->report.op.state == KV_OP_NONE);
    kv_dlist_remove(&node->transfers, &transfer->link);
    kv_budget_charge(KV_BUDGET_REQUESTS, -2 * (int64_t)PIECE_BYTES);
    kv_arena_deinit(&transfer->report.arena);
    free(transfer);
}

void kv_staging_begin(struct kv_node *node, struct kv_op *op)
{
    struct transfer *transfer = malloc(sizeof *transfer);

    if (!transfer) {
        kv_node_fail(node, op, KV_BUSY, "the server has no memory for a large write");
        return;
    }
    *transfer = (struct transfer){
        .write = op, .identity = op->request->identity, .report.keeps_reply = true};
    kv_arena_init(&transfer->report.arena, KV_REQUEST_BYTES_MAX);
    kv_budget_charge(KV_BUDGET_REQUESTS, 2 * (int64_t)PIECE_BYTES); /* gathered, and packed */
    kv_dlist_append(&node->transfers, &transfer->link);
    /* Each step has a deadline, so the write goes on as long as it makes progress. */
    op->deadline_ns = UINT64_MAX;
    op->times = (struct kv_op_times){.sent = kv_ticks_of(kv_node_now_ns(node)), .has_entry = true};
    kv_node_move(node, op, KV_OP_STAGED);
    send_step(node, transfer, KV__STAGE__STEP__OPEN);
}

void kv_staging_turn(struct kv_node *node)
{
    /* A paused RUN borrows the request of its step, also after its reply. */
    if (kv_node_is_paused(node)) {
        return;
    }
    KV_DLIST_FOR_EACH_SAFE (transfer, &node->transfers, struct transfer, link) {
        if (transfer->report.op.state == KV_OP_NONE && !go_on(node, transfer)) {
            free_transfer(node, transfer);
        }
    }
}

void kv_staging_forget(struct kv_node *node, const struct kv_op *op)
{
    KV_DLIST_FOR_EACH (transfer, &node->transfers, struct transfer, link) {
        if (transfer->write == op) {
            transfer->write = transfer->report.client = NULL;
            node->again = true;
        }
    }
}

void kv_staging_close(struct kv_node *node)
{
    KV_DLIST_FOR_EACH_SAFE (transfer, &node->transfers, struct transfer, link) {
        free_transfer(node, transfer);
    }
}
