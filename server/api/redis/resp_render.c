/* Replies become the bytes for a client of redis. On the core, or on the read worker. */
#include "common/inline.h"
#include "proto/pack.h"
#include "server/api/redis/resp_conn.h"

/* The reply of a dialog goes to the connection's thread as it is. */
static int pack(const Kv__Reply *reply, struct kv_buf *to)
{
    uint8_t *bytes = kv_buf_reserve(to, kv_proto_size(&reply->base));

    if (!bytes) {
        return KV_NO_MEMORY;
    }
    to->size += kv_proto_pack(&reply->base, bytes);
    return 0;
}

static KV_APART void
note_limits(struct kv_redis_call *call, const struct kv_op *op, const Kv__Reply *reply)
{
    if (op->cls != KV_COMMAND_WRITE) {
        call->meets_limit = kv_resp_withholds(call->request, reply);
    } else if (reply->code == KV__CODE__TOO_LARGE) {
        call->meets_limit = true;
        kv_resp_note_reply_limit(call, reply, op->is_sent_again);
    } else {
        call->meets_limit = reply->result_case == KV__REPLY__RESULT_SCRIPT && reply->hint;
    }
}

int kv_resp_render(const struct kv_net_request *request,
                   const Kv__Reply *reply,
                   size_t size,
                   struct kv_buf *to)
{
    struct kv_redis_call *call = request->owner;
    struct kv_redis_out out = {.to = to, .pieces = request->op.pieces};
    Kv__Reply doubt;

    (void)size;
    reply = kv_pipeline_certain_reply(&request->op, reply, &doubt);
    if (call->step) {
        return pack(reply, to);
    }
    if (reply->code != KV__CODE__OK || reply->hint ||
        call->long_reply != KV_REDIS_LONG_REPLY_NONE ||
        (request->op.cls != KV_COMMAND_WRITE && reply->result_case != KV__REPLY__RESULT_GET)) {
        note_limits(call, &request->op, reply);
    }
    out.protocol = call->protocol;
    kv_redis_render(call, reply, &out);
    return out.status;
}

enum kv_pieces_use kv_resp_pieces_use(const struct kv_net_request *request)
{
    return kv_redis_pieces_use(request->owner);
}

/* Most answers are short or a string. */
size_t kv_resp_reply_size(const Kv__Reply *reply)
{
    enum { SHORT_BYTES = 256 };

    switch (reply->result_case) {
    case KV__REPLY__RESULT__NOT_SET:
    case KV__REPLY__RESULT_COUNTER_ADD:
    case KV__REPLY__RESULT_HASH_SET:
    case KV__REPLY__RESULT_LIST_PUSH:
    case KV__REPLY__RESULT_SET_ADD:
    case KV__REPLY__RESULT_ZSET_ADD:
        return SHORT_BYTES;
    case KV__REPLY__RESULT_EXPIRE:
        return SHORT_BYTES + (reply->expire->kv ? reply->expire->kv->value.len : 0);
    case KV__REPLY__RESULT_GET:
        return SHORT_BYTES + (reply->get->kv ? reply->get->kv->value.len : 0);
    case KV__REPLY__RESULT_PUT:
        return SHORT_BYTES + (reply->put->previous ? reply->put->previous->value.len : 0);
    case KV__REPLY__RESULT_LIST_POP:
        return SHORT_BYTES + (reply->list_pop->n_elements == 1
                                  ? reply->list_pop->key.len + reply->list_pop->elements[0].len
                                  : kv_proto_size(&reply->list_pop->base));
    case KV__REPLY__RESULT_TXN:
        return SIZE_MAX;
    default:
        /* All results are at this place. The fields of the reply around them take long to count. */
        return SHORT_BYTES + kv_proto_size(&reply->put->base);
    }
}

/* Of a subscription: the thread makes a message of it, as of those that many connections get. */
int kv_resp_render_item(const struct kv_net_request *request,
                        const Kv__StreamItem *item,
                        size_t size,
                        struct kv_buf *to)
{
    (void)request;
    kv_proto_pack(&item->base, to->data + to->size);
    to->size += size;
    return 0;
}
