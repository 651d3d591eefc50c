/* From frames to requests for the core, and the answers that the core need not be asked for. */
#include "server/api/native/frames.h"

#include <string.h>

static void answer_error(struct kv_conn *conn, const struct kv_decoded_request *decoded)
{
    const uint64_t id = decoded->request->id;
    const int status = decoded->status;
    const char *message = decoded->error.message;
    const int64_t revision =
        kv_login_of(conn)->is_stranger
            ? 0
            : atomic_load_explicit(&conn->thread->server->revision, memory_order_acquire);
    Kv__Hint hint = KV__HINT__INIT;

    hint.limit = (char *)(uintptr_t)decoded->limit;
    hint.limit_value = decoded->limit_value;
    hint.retry_after_ms = decoded->retry_after_ms;
    kv_stats_code(&conn->thread->stats, (unsigned)-status);
    if (kv_command_is_stream(decoded->cls)) {
        Kv__StreamItem item = KV__STREAM_ITEM__INIT;

        item.id = id;
        item.end = true;
        item.code = (Kv__Code)-status;
        item.message = (char *)(uintptr_t)message;
        item.hint = &hint;
        item.revision = revision;
        kv_frames_send(conn, KV_FRAME_STREAM_ITEM, &item.base);
    } else {
        Kv__Reply reply = KV__REPLY__INIT;

        reply.id = id;
        reply.code = (Kv__Code)-status;
        reply.message = (char *)(uintptr_t)message;
        reply.hint = &hint;
        reply.revision = revision;
        kv_frames_send(conn, KV_FRAME_REPLY, &reply.base);
    }
}

static int
submit(struct kv_conn *conn, struct kv_net_batch *batch, struct kv_decoded_request *decoded)
{
    struct kv_id_table *requests = &kv_frames_of(conn)->requests;
    struct kv_net_request *request;
    int status;

    if (decoded->cls == KV_COMMAND_SUBSCRIBE) {
        status = kv_net_subscription_submit(
            conn, batch, decoded, decoded->request->id, requests, &request);
        if (status == 0) {
            kv_frames_old_begin(request, decoded->request);
        }
        return status;
    }
    request = kv_arena_alloc(&batch->arena, sizeof *request);
    if (request) {
        memset(request, 0, sizeof *request);
        request->id = decoded->request->id;
    }
    if (!request || kv_id_table_add(requests, request) != 0) {
        return kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");
    }
    status = kv_net_request_submit(request, conn, batch, decoded);
    if (status != 0) {
        kv_id_table_remove(requests, request->id);
    } else {
        kv_overload_begin(request);
        kv_frames_old_begin(request, decoded->request);
    }
    return status;
}

void kv_frames_submit(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded)
{
    struct kv_conn *conn = &frames->conn;
    const bool waits = decoded->status == 0 && kv_command_waits(decoded->request);

    if (decoded->status == 0) {
        decoded->status = submit(conn, batch, decoded);
    }
    if (decoded->status != 0) {
        answer_error(conn, decoded);
    }
    /* Last, because this frees a request that was refused. */
    if (waits) {
        kv_net_thread_send(conn->thread);
    }
}

/* Decodes into the thread's batch, or into one of its own. *ret_batch: where the memory is. */
static int decode(struct kv_conn *conn,
                  struct kv_slice body,
                  struct kv_net_batch **ret_batch,
                  struct kv_decoded_request *ret_decoded,
                  struct kv_error *ret_error)
{
    const struct kv_machine_settings *settings = &kv_net_thread_status(conn->thread)->settings;
    struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);
    int status = 0;

    if (batch) {
        status = kv_decode_request(&batch->arena, body, settings, ret_decoded, ret_error);
        if (status == 0 && kv_command_waits(ret_decoded->request)) {
            batch = kv_net_thread_batch_alone(conn->thread);
            status = batch
                         ? kv_decode_request(&batch->arena, body, settings, ret_decoded, ret_error)
                         : 0;
        }
    }
    if (!batch) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    *ret_batch = batch;
    return status;
}

int kv_frames_decoded(struct kv_frames_conn *frames,
                      struct kv_net_batch *batch,
                      struct kv_decoded_request *decoded,
                      struct kv_error *ret_error)
{
    kv_stats_add(&frames->conn.thread->stats.requests, 1);
    if (kv_id_table_find(&frames->requests, decoded->request->id)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the id %llu is in use: it is free again after its final reply",
                            (unsigned long long)decoded->request->id);
    }
    if (kv_frames_screen(frames, batch, decoded)) {
        kv_frames_submit(frames, batch, decoded);
    }
    return 0;
}

int kv_frames_request(struct kv_frames_conn *frames,
                      struct kv_slice body,
                      struct kv_error *ret_error)
{
    struct kv_decoded_request decoded;
    struct kv_net_batch *batch = NULL;
    const int status = decode(&frames->conn, body, &batch, &decoded, ret_error);

    return status != 0 || !batch ? status : kv_frames_decoded(frames, batch, &decoded, ret_error);
}

/* One that has ended meanwhile needs nothing. */
static int add_item(struct kv_frames_conn *frames,
                    enum kv_net_item_type type,
                    uint64_t id,
                    uint64_t credit,
                    struct kv_error *ret_error)
{
    struct kv_net_request *request = kv_id_table_find(&frames->requests, id);

    return request ? kv_net_request_tell(request, type, credit, ret_error) : 0;
}

int kv_frames_cancel(struct kv_frames_conn *frames,
                     struct kv_slice body,
                     struct kv_error *ret_error)
{
    uint64_t id;
    int status = kv_decode_cancel(body, &id, ret_error);

    return status == 0 ? add_item(frames, KV_ITEM_CANCEL, id, 0, ret_error) : status;
}

int kv_frames_credit(struct kv_frames_conn *frames,
                     struct kv_slice body,
                     struct kv_error *ret_error)
{
    uint64_t bytes;
    uint64_t id;
    int status = kv_decode_credit(body, &id, &bytes, ret_error);

    return status == 0 ? add_item(frames, KV_ITEM_CREDIT, id, bytes, ret_error) : status;
}

void kv_frames_cancel_all(struct kv_frames_conn *frames)
{
    struct kv_net_request *request = NULL;
    struct kv_error error;

    while ((request = kv_id_table_next(&frames->requests, request))) {
        /* Without memory for it the request ends by its deadline. */
        (void)!kv_net_request_tell(request, KV_ITEM_CANCEL, 0, &error);
    }
}
