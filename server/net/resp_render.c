/* Replies become the bytes for a client of redis. On the core, or on the read worker. */
#include "proto/pack.h"
#include "server/net/resp_conn.h"

int kv_resp_render(const struct kv_net_request *request,
                   const Kv__Reply *reply,
                   size_t size,
                   struct kv_buf *to)
{
    const struct kv_redis_call *call = ((const struct resp_request *)request)->call;
    struct kv_redis_out out = {.to = to};
    uint8_t session[KV_RESP_SESSION_BYTES] = {0};

    (void)size;
    if (!call) {
        if (reply->result_case == KV__REPLY__RESULT_SESSION_OPEN) {
            kv_put_u64(session, reply->session_open->session_id);
            kv_put_u64(session + 8, reply->session_open->ttl_ms);
        }
        return kv_buf_append(to, session, sizeof session);
    }
    out.protocol = call->protocol;
    kv_redis_render(call, reply, &out);
    return out.status;
}

int kv_resp_render_long(const struct kv_op *op, const Kv__Reply *reply, struct kv_buf *to)
{
    return kv_resp_render((const struct kv_net_request *)op, reply, 0, to);
}

/* Most answers are short or a string. */
size_t kv_resp_reply_size(const Kv__Reply *reply)
{
    enum { SHORT_BYTES = 256 };

    switch (reply->result_case) {
    case KV__REPLY__RESULT__NOT_SET:
    case KV__REPLY__RESULT_COUNTER_ADD:
        return SHORT_BYTES;
    case KV__REPLY__RESULT_GET:
        return SHORT_BYTES + (reply->get->kv ? reply->get->kv->value.len : 0);
    case KV__REPLY__RESULT_PUT:
        return SHORT_BYTES + (reply->put->previous ? reply->put->previous->value.len : 0);
    default:
        /* All results are at this place. The fields of the reply around them take long to count. */
        return SHORT_BYTES + kv_proto_size(&reply->put->base);
    }
}

int kv_resp_render_packed(const struct kv_net_request *request,
                          struct kv_slice packed,
                          struct kv_buf *to)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, packed.size, packed.data);
    int status;

    if (!reply) {
        return KV_NO_MEMORY;
    }
    status = kv_resp_render(request, reply, packed.size, to);
    kv__reply__free_unpacked(reply, NULL);
    return status;
}

/* Of a subscription: the thread makes a message of it, as of those that many connections get. */
int kv_resp_render_item(const struct kv_net_request *request,
                        const Kv__StreamItem *item,
                        size_t size,
                        struct kv_buf *to)
{
    (void)request;
    kv__stream_item__pack(item, to->data + to->size);
    to->size += size;
    return 0;
}
