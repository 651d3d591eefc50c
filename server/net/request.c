/* Hands the requests of any protocol to the core. Runs on a network thread. */
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/pack.h"
#include "proto/wire.h"
#include "server/net/admit.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <string.h>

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
    return id == 0 ? 0 : (size_t)(kv_wire_put(p, KV_WIRE_TAG(1, KV_WIRE_VARINT), id) - p);
}

static KV_INLINE void fill_request(struct kv_net_request *request,
                                   struct kv_conn *conn,
                                   const struct kv_decoded_request *decoded)
{
    request->conn = conn;
    request->protocol = conn->protocol;
    request->arrived_ns = conn->thread->now_ns;
    request->command = (uint16_t)decoded->request->command_case;
    request->is_stream = kv_command_is_stream(decoded->cls);
    request->is_subscription = decoded->cls == KV_COMMAND_SUBSCRIBE;
    request->op.request = decoded->request;
    request->op.bytes = decoded->bytes;
    request->op.cls = decoded->cls;
    request->op.listener = &conn->room->listener;
    request->op.is_patient = conn->protocol->is_patient;
    request->op.follows_leader = conn->protocol->follows_leader;
    request->op.is_one_of_many = conn->n_requests - conn->n_subscriptions >= KV_OVERLOAD_SHARE_MIN;
    request->op.is_home_only = conn->api->is_home_only;
    request->op.is_brief_watch = conn->api->has_brief_watches;
    request->op.gate = decoded->gate;
    request->op.deadline_ns = deadline_ns(conn->thread->now_ns, decoded->request, decoded->cls);
}

/* An eighth of the node's subscriptions stays for the other connections. */
static uint64_t subscriptions_max(const struct kv_conn *conn)
{
    return kv_max_u64(KV_CONNECTION_SUBSCRIPTIONS_MAX,
                      conn->protocol->has_many_subscriptions ? kv_node_subscriptions_max() / 8 * 7
                                                             : 0);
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

    if (conn->n_subscriptions >= subscriptions_max(conn)) {
        decoded->limit = "connection-subscriptions";
        decoded->limit_value = subscriptions_max(conn);
        return kv_error_set(&decoded->error,
                            KV_BUSY,
                            "the connection has %" PRIu64 " watches and subscriptions "
                            "(limit connection-subscriptions): use another for more",
                            subscriptions_max(conn));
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

    if (!request->is_stream && !kv_command_waits(decoded->request)) {
        request->held_bytes = bytes > 0 ? (uint32_t)bytes : 1;
        request->conn->memory.request_bytes += request->held_bytes;
        request->conn->thread->memory.request_bytes += request->held_bytes;
        request->conn->memory.n_requests++;
    }
}

KV_INLINE int kv_net_request_submit(struct kv_net_request *request,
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

/* ---------------------------------------------------------------- on the core */

/* `to` has room. */
static int pack(const ProtobufCMessage *message, size_t size, struct kv_buf *to)
{
    if (size < KV_NET_LARGE_BYTES) {
        kv_proto_pack(message, to->data + to->size);
    } else {
        kv_proto_pack_large(message, size, to->data + to->size);
    }
    to->size += size;
    return 0;
}

int kv_net_pack_reply(const struct kv_net_request *request,
                      const Kv__Reply *reply,
                      size_t size,
                      struct kv_buf *to)
{
    (void)request;
    return pack(&reply->base, size, to);
}

int kv_net_copy_reply(const struct kv_net_request *request,
                      struct kv_slice reply,
                      struct kv_buf *to)
{
    (void)request;
    return kv_buf_append(to, reply.data, reply.size);
}

int kv_net_pack_item(const struct kv_net_request *request,
                     const Kv__StreamItem *item,
                     size_t size,
                     struct kv_buf *to)
{
    (void)request;
    return pack(&item->base, size, to);
}
