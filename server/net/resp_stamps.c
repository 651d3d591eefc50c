/* The session of a connection: opened for its writes, renewed while a pop waits, and given back. */
#include "server/net/resp_conn.h"
#include "server/net/resp_sessions.h"

/* Sends a command about the session, which no client has asked for. Copies the message. KV_BUSY. */
static int ask(struct resp_conn *resp,
               struct kv_net_batch *batch,
               Kv__Request__CommandCase command,
               const ProtobufCMessage *message)
{
    struct {
        struct resp_request request; /* without a call */
        Kv__Request asked;
    } *asking = batch ? kv_arena_alloc(&batch->arena, sizeof *asking) : NULL;
    void *copy =
        asking ? kv_arena_copy(&batch->arena, message, message->descriptor->sizeof_message) : NULL;
    struct kv_decoded_request decoded = {.cls = KV_COMMAND_WRITE};

    if (!copy) {
        return KV_BUSY;
    }
    /* Each may be done twice: a spare session expires. */
    asking->request = (struct resp_request){.request.op.repeats = true,
                                            .tends = command != KV__REQUEST__COMMAND_SESSION_OPEN};
    kv__request__init(&asking->asked);
    asking->asked.command_case = command;
    asking->asked.session_open = copy; /* each command is a pointer at this place */
    decoded.request = &asking->asked;
    decoded.bytes = kv_redis_pack(decoded.request, &batch->arena);
    return decoded.bytes.data
               ? kv_net_request_submit(&asking->request.request, &resp->conn, batch, &decoded)
               : KV_BUSY;
}

/* The write that needs it waits for the answer. */
static int open_session(struct resp_conn *resp, struct kv_net_batch *batch)
{
    const Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    const int status = ask(resp, batch, KV__REQUEST__COMMAND_SESSION_OPEN, &open.base);

    resp->opens_session = status == 0;
    return status;
}

/* Without memory there is another tick. */
void kv_resp_tend_session(struct resp_conn *resp)
{
    struct kv_net_thread *thread = resp->conn.thread;
    Kv__SessionCancel cancel = KV__SESSION_CANCEL__INIT;
    Kv__SessionRenew renew = KV__SESSION_RENEW__INIT;

    if (!resp->session || resp->tends_session) {
        return;
    }
    if (resp->client.unblock != KV_REDIS_STAYS_BLOCKED) {
        cancel.session_id = resp->session->id;
        cancel.sequence = resp->session->sequence;
        resp->tends_session = ask(resp,
                                  kv_net_thread_batch(thread),
                                  KV__REQUEST__COMMAND_SESSION_CANCEL,
                                  &cancel.base) == 0;
    } else if (kv_resp_session_is_silent(resp->session, thread->now_ns)) {
        renew.session_id = resp->session->id;
        if (ask(resp,
                kv_net_thread_batch(thread),
                KV__REQUEST__COMMAND_SESSION_RENEW,
                &renew.base) == 0) {
            resp->tends_session = true;
            resp->session->renewed_ns = thread->now_ns;
        }
    }
}

/* An only member has no other leader to send a write to again. A pop waits in its session. */
static bool needs_session(struct resp_conn *resp)
{
    return kv_net_thread_status(resp->conn.thread)->n_members != 1 ||
           kv_command_waits(resp->decoded.request);
}

int kv_resp_prepare_session(struct resp_conn *resp, struct kv_net_batch *batch)
{
    if (resp->decoded.cls != KV_COMMAND_WRITE || resp->session || resp->lacks_session ||
        !needs_session(resp)) {
        return 0;
    }
    resp->session = kv_resp_session_take(resp->conn.thread);
    return resp->session ? 0 : open_session(resp, batch);
}

void kv_resp_take_session(struct resp_conn *resp, struct kv_slice bytes)
{
    const uint64_t id = bytes.size == KV_RESP_SESSION_BYTES ? kv_get_u64(bytes.data) : 0;

    resp->session = id ? kv_resp_session_new(id, kv_get_u64(bytes.data + 8)) : NULL;
    resp->lacks_session = !resp->session;
}

void kv_resp_leave_session(struct resp_conn *resp)
{
    if (resp->n_writes > 0) {
        return;
    }
    resp->lacks_session = false;
    if (resp->session) {
        kv_resp_session_give(resp->conn.thread, resp->session);
        resp->session = NULL;
    }
}
