/* The history of one shard, taken from the wire below the routers. All tries with one stamp are one
 * call, and any other try is a call of its own. Its outcome is unknown until an answer passes. */
#include "tests/sim/shards/shards.h"

#include "client/lib/core/session_internal.h"
#include "proto/frame.h"

/* Returns the call of an earlier try, or NULL. */
static struct history_call *find_stamp(struct history *history, const Kv__SessionStamp *stamp)
{
    for (size_t i = history->n_calls; stamp && i-- > 0;) {
        if (history->calls[i].sent_session == stamp->session_id &&
            history->calls[i].sent_sequence == stamp->sequence) {
            return &history->calls[i];
        }
    }
    return NULL;
}

static struct history_call *
add_call(const struct sim_conn *conn, Kv__Request request, const struct kv_request *sent)
{
    struct history *history = &conn->cluster->history;
    const Kv__SessionStamp *stamp = request.session;
    struct history_call *call;
    size_t number;

    request.id = request.deadline_ms = 0;
    request.session = NULL;
    number = history_call(history, conn->client, conn->cluster->now_ns, &request, false);
    call = &history->calls[number];
    call->is_stampable = !kv_command_is_repeatable(&request);
    call->routed = sent ? sim_call_of(sent) + 1 : 0;
    call->sent_session = stamp ? stamp->session_id : 0;
    call->sent_sequence = stamp ? stamp->sequence : 0;
    return call;
}

static void
note_request(const struct sim_conn *conn, struct kv_slice body, const struct kv_request *sent)
{
    struct history *history = &conn->cluster->history;
    Kv__Request *request = kv__request__unpack(NULL, body.size, body.data);
    struct history_call *call;

    KV_ASSERT(request);
    /* The log alone does not give the answers to these. */
    if (request->command_case != KV__REQUEST__COMMAND_SHARD_GET &&
        request->command_case != KV__REQUEST__COMMAND_MOVE_READ &&
        request->command_case != KV__REQUEST__COMMAND_WATCH) {
        call = find_stamp(history, request->session);
        call = call ? call : add_call(conn, *request, sent);
        call->n_tries++;
        call->has_returned = true;
        call->has_reply = false;
        call->status = KV_OUTCOME_UNKNOWN;
        history_try(history, conn->client, request->id, (size_t)(call - history->calls));
    }
    kv__request__free_unpacked(request, NULL);
}

static void
note_end(struct sim *cluster, struct history_call *call, Kv__Code code, const Kv__Reply *reply)
{
    const int status = -(int)code;

    if (cluster->options.trace && call->routed) {
        sim_note(cluster, 0, "answers call %zu: %s", call->routed - 1, kv_status_name(status));
    }
    /* The refusal of a later try says nothing about the earlier ones. */
    if (call->n_tries > 1 && status != 0 && kv_status_retry(status) != KV_RETRY_NEVER) {
        return;
    }
    call->has_returned = false;
    history_return(
        &cluster->history, (size_t)(call - cluster->history.calls), cluster->now_ns, status, reply);
    if (call->revision > cluster->known_revision) {
        cluster->known_revision = call->revision;
    }
}

static void
note_answer(struct sim *cluster, struct history_call *call, const struct kv_frame *frame)
{
    if (frame->kind == KV_FRAME_REPLY) {
        Kv__Reply *reply = kv__reply__unpack(NULL, frame->body.size, frame->body.data);

        KV_ASSERT(reply);
        note_end(cluster, call, reply->code, reply);
        kv__reply__free_unpacked(reply, NULL);
    } else {
        Kv__StreamItem *item = kv__stream_item__unpack(NULL, frame->body.size, frame->body.data);

        KV_ASSERT(item);
        history_item(&cluster->history, (size_t)(call - cluster->history.calls), item);
        if (item->end) {
            note_end(cluster, call, item->code, NULL);
        }
        kv__stream_item__free_unpacked(item, NULL);
    }
}

void sim_tap(struct sim_client *client, const struct sim_conn *conn, struct kv_slice bytes)
{
    unsigned endpoint = conn->endpoint;
    struct kv_session *session = kv_session_of_endpoint(client->session, &endpoint);
    struct kv_frame frame;
    struct kv_error error;
    int64_t size;

    while ((size = kv_frame_peek(bytes, KV_REPLY_FRAME_BYTES_MAX, &frame, &error)) > 0) {
        if (frame.kind == KV_FRAME_REQUEST) {
            note_request(conn, frame.body, kv_session_find(session, sim_frame_id(frame.body)));
        } else if (frame.kind == KV_FRAME_REPLY || frame.kind == KV_FRAME_STREAM_ITEM) {
            const uint64_t id = sim_frame_id(frame.body);
            struct history_call *call = history_find(&conn->cluster->history, id);

            /* A cancelled request may get an empty answer. */
            if (call && kv_session_find(session, id)) {
                note_answer(conn->cluster, call, &frame);
            }
        }
        bytes = kv_slice_of(bytes.data + size, bytes.size - (size_t)size);
    }
}
