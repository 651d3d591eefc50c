/* The service v3lockpb.Lock. */
#include "server/api/etcd/services/lock.h"

static void on_locked(struct kv_net_call *call, const struct kv_etcd_holder *holder)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, holder->revision);
    Etcd__LockResponse response = ETCD__LOCK_RESPONSE__INIT;

    response.header = &header;
    response.key = holder->key;
    kv_call_answer(call, &response.base);
}

static void lock(struct kv_net_call *call, const ProtobufCMessage *message)
{
    static const struct kv_etcd_contest contest = {on_locked, "mutex: session is expired"};
    const Etcd__LockRequest *request = (const Etcd__LockRequest *)message;

    kv_etcd_contend(call, &contest, request->name, request->lease, (ProtobufCBinaryData){0});
}

static void unlock(struct kv_net_call *call, const ProtobufCMessage *message)
{
    ProtobufCBinaryData key = ((const Etcd__UnlockRequest *)message)->key;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Delete body = KV__DELETE__INIT;

    if (key.len == 0) {
        kv_etcd_fail(call, KV_ETCD_EMPTY_KEY);
        return;
    }
    body.n_keys = 1;
    body.keys = &key;
    request.command_case = KV__REQUEST__COMMAND_DELETE;
    request.delete_ = &body;
    kv_call_submit(call, 0, &request);
}

static void on_unlocked(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__UnlockResponse response = ETCD__UNLOCK_RESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

static const struct kv_call_method methods[] = {
    {.name = "Lock",
     .path = "lock/lock",
     .request = &etcd__lock_request__descriptor,
     .response = &etcd__lock_response__descriptor,
     .message = lock,
     KV_ETCD_CONTENDER_HANDLERS},
    {.name = "Unlock",
     .path = "lock/unlock",
     .request = &etcd__unlock_request__descriptor,
     .response = &etcd__unlock_response__descriptor,
     .message = unlock,
     .reply = on_unlocked},
};

const struct kv_etcd_service kv_etcd_service_lock = KV_ETCD_SERVICE("v3lockpb.Lock", methods);
