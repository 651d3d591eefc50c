/* From frames to items for the core, and the answers that the core need not be asked for. Runs on a
 * network thread. */
#include "server/api/native/frames.h"
#include "server/net/admit.h"

#include <stdlib.h>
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

static uint64_t deadline_ns(uint64_t now_ns, const Kv__Request *request, enum kv_command_class cls)
{
    uint64_t ms = request->deadline_ms ? request->deadline_ms : KV_DEADLINE_DEFAULT_MS;

    if (cls == KV_COMMAND_SUBSCRIBE && request->deadline_ms == 0) {
        return UINT64_MAX;
    }
    return now_ns + (ms < KV_DEADLINE_MAX_MS ? ms : KV_DEADLINE_MAX_MS) * 1000000;
}

static struct kv_net_item *
new_item(struct kv_net_batch *batch, enum kv_net_item_type type, struct kv_net_request *request)
{
    struct kv_net_item *item = kv_arena_alloc(&batch->arena, sizeof *item);

    if (item) {
        *item = (struct kv_net_item){.type = type, .request = request};
    }
    return item;
}

size_t kv_stream_id_pack(uint64_t id, uint8_t p[KV_STREAM_ID_BYTES_MAX])
{
    size_t n = 0;

    if (id == 0) {
        return 0;
    }
    p[n++] = 0x08; /* field 1, a number */
    for (; id >= 0x80; id >>= 7) {
        p[n++] = (uint8_t)(id | 0x80);
    }
    p[n++] = (uint8_t)id;
    return n;
}

static void fill_request(struct kv_net_request *request,
                         struct kv_conn *conn,
                         const struct kv_decoded_request *decoded)
{
    unsigned command = (unsigned)decoded->request->command_case;

    request->conn = conn;
    request->protocol = conn->protocol;
    request->arrived_ns = conn->thread->now_ns;
    request->command = (uint16_t)(command < KV_STATS_COMMANDS ? command : 0);
    request->is_stream = kv_command_is_stream(decoded->cls);
    request->is_subscription = decoded->cls == KV_COMMAND_SUBSCRIBE;
    request->op.request = decoded->request;
    request->op.bytes = decoded->bytes;
    request->op.cls = decoded->cls;
    request->op.listener = &conn->room->listener;
    request->op.is_patient = conn->protocol->is_patient;
    request->op.follows_leader = conn->protocol->follows_leader;
    request->op.is_one_of_many = conn->n_requests - conn->n_subscriptions >= KV_OVERLOAD_SHARE_MIN;
    request->op.gate = decoded->gate;
    request->op.deadline_ns = deadline_ns(conn->thread->now_ns, decoded->request, decoded->cls);
}

/* It has what stays of it in a small batch of its own; the core takes the rest from this one. */
int kv_net_subscription_submit(struct kv_conn *conn,
                               struct kv_net_batch *batch,
                               struct kv_decoded_request *decoded,
                               uint64_t id,
                               struct kv_id_table *requests,
                               struct kv_net_request **ret_request)
{
    struct kv_net_batch *own;
    struct kv_net_subscription *subscription;
    struct kv_net_item *item;
    int status;

    if (conn->n_subscriptions >= KV_CONNECTION_SUBSCRIPTIONS_MAX) {
        decoded->limit = "connection-subscriptions";
        decoded->limit_value = KV_CONNECTION_SUBSCRIPTIONS_MAX;
        return kv_error_set(&decoded->error,
                            KV_BUSY,
                            "the connection has %u watches and subscriptions "
                            "(limit connection-subscriptions): use another for more",
                            KV_CONNECTION_SUBSCRIPTIONS_MAX);
    }
    status = kv_net_admit(conn, batch, decoded);
    if (status != 0) {
        return status;
    }
    own = kv_net_batch_make_small(conn->thread);
    subscription = own ? kv_arena_alloc(&own->arena, sizeof *subscription) : NULL;
    item = subscription ? new_item(batch, KV_ITEM_REQUEST, &subscription->request) : NULL;
    if (item) {
        memset(subscription, 0, sizeof *subscription);
        fill_request(&subscription->request, conn, decoded);
        subscription->request.batch = own;
        subscription->request.id = id;
        kv__request__init(&subscription->kept);
        subscription->kept.id = decoded->request->id;
        subscription->kept.command_case = decoded->request->command_case;
        item->kept = &subscription->kept;
    }
    if (!item || (requests && kv_id_table_add(requests, &subscription->request) != 0)) {
        if (own) {
            kv_net_batch_release(own);
        }
        return kv_error_set(
            &decoded->error, KV_BUSY, "the server has no memory for a subscription");
    }
    conn->n_requests++;
    conn->n_subscriptions++;
    kv_usage_begin(&subscription->request);
    kv_net_thread_add(conn->thread, item);
    *ret_request = &subscription->request;
    return 0;
}

/* The request pays for what its batch has grown by. A stream and a pop that waits may need the
 * connection's next bytes to end, so they do not slow it. */
static void charge(struct kv_net_request *request, const struct kv_decoded_request *decoded)
{
    const size_t bytes = kv_net_batch_charge(request->batch);

    if (bytes > 0 && !request->is_stream && !kv_command_waits(decoded->request)) {
        request->held_bytes = (uint32_t)bytes;
        request->conn->memory.request_bytes += bytes;
    }
}

int kv_net_request_submit(struct kv_net_request *request,
                          struct kv_conn *conn,
                          struct kv_net_batch *batch,
                          struct kv_decoded_request *decoded)
{
    struct kv_net_thread *thread = conn->thread;
    struct kv_net_batch *joined = batch == thread->batch ? batch : kv_net_thread_batch(thread);
    struct kv_net_item *item = joined ? new_item(joined, KV_ITEM_REQUEST, request) : NULL;
    const int status =
        item ? kv_net_admit(conn, batch, decoded)
             : kv_error_set(&decoded->error, KV_BUSY, "the server has no memory for a request");

    if (!item || status != 0) {
        return status;
    }
    fill_request(request, conn, decoded);
    request->batch = batch;
    charge(request, decoded);
    kv_usage_begin(request);
    conn->n_requests++;
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
    kv_net_thread_add(thread, item);
    return 0;
}

static int
submit(struct kv_conn *conn, struct kv_net_batch *batch, struct kv_decoded_request *decoded)
{
    struct kv_id_table *requests = &kv_frames_of(conn)->requests;
    struct kv_net_request *request;
    int status;

    if (decoded->cls == KV_COMMAND_SUBSCRIBE) {
        return kv_net_subscription_submit(
            conn, batch, decoded, decoded->request->id, requests, &request);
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

    return status ? status : kv_frames_decoded(frames, batch, &decoded, ret_error);
}

int kv_net_request_tell(struct kv_net_request *request,
                        enum kv_net_item_type type,
                        uint64_t credit,
                        struct kv_error *ret_error)
{
    struct kv_net_thread *thread = request->conn->thread;
    struct kv_net_batch *batch;
    struct kv_net_item *item;

    batch = kv_net_thread_batch(thread);
    item = batch ? new_item(batch, type, request) : NULL;
    if (!item) {
        return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
    }
    item->credit = credit;
    atomic_fetch_add_explicit(&request->batch->references, 1, memory_order_relaxed);
    kv_net_thread_add(thread, item);
    return 0;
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
