/* The session of a connection: opened for its writes, renewed while a pop waits, and given back. */
#include "server/net/pipeline/pipeline.h"
#include "server/net/pipeline/pipeline_sessions.h"

#include <string.h>

/* The answer that opens a session: its id and its life. The message of a refusal follows. */
enum { OPENED_BYTES = 16 };

/* A command about the session, which no client has asked for. */
struct own_request {
    struct kv_net_request request; /* first */
    struct kv_pipeline *pipeline;
    Kv__Request asked;
    bool is_for_pop; /* the command that waits for the session cannot go without one */
};

static int
render(const struct kv_net_request *request, const Kv__Reply *reply, size_t size, struct kv_buf *to)
{
    uint8_t opened[OPENED_BYTES] = {0};
    int status;

    (void)request;
    (void)size;
    if (reply->result_case == KV__REPLY__RESULT_SESSION_OPEN) {
        kv_put_u64(opened, reply->session_open->session_id);
        kv_put_u64(opened + 8, reply->session_open->ttl_ms);
    }
    status = kv_buf_append(to, opened, sizeof opened);
    return status != 0 || reply->code == KV__CODE__OK
               ? status
               : kv_buf_append(to, reply->message, strlen(reply->message));
}

/* Ends the pop in `decoded` with the reason why it has no session. The pop itself has not gone, so
 * its outcome is certain. A user who may open no session gets the refusal of the pop. */
static void refuse_pop(struct kv_pipeline *pipeline, int code, struct kv_slice answer)
{
    if (code == KV__CODE__PERMISSION || code == KV__CODE__UNAUTHENTICATED) {
        return;
    }
    pipeline->decoded.status =
        code == KV__CODE__OK || kv_status_retry(code) == KV_RETRY_UNKNOWN
            ? kv_error_set(&pipeline->decoded.error,
                           KV_BUSY,
                           "no session was opened in time for the blocking command")
            : kv_error_set(&pipeline->decoded.error,
                           -code,
                           "no session was opened for the blocking command: %.*s",
                           (int)(answer.size - OPENED_BYTES),
                           (const char *)answer.data + OPENED_BYTES);
}

/* Without a session a write that does not wait goes unstamped, and gets its own error. */
static void on_answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    const struct own_request *own = (const struct own_request *)answer->request;
    struct kv_pipeline *pipeline = own->pipeline;
    const uint64_t id = kv_get_u64(bytes.data);

    (void)conn;
    if (own->asked.command_case == KV__REQUEST__COMMAND_SESSION_OPEN) {
        pipeline->session =
            id ? kv_pipeline_session_new(id, pipeline->opened_for, kv_get_u64(bytes.data + 8))
               : NULL;
        pipeline->lacks_session = !pipeline->session;
        if (pipeline->lacks_session && own->is_for_pop) {
            refuse_pop(pipeline, (int)answer->code, bytes);
        }
    }
}

static void on_done(struct kv_conn *conn, struct kv_net_request *request)
{
    const struct own_request *own = (const struct own_request *)request;

    if (own->asked.command_case != KV__REQUEST__COMMAND_SESSION_OPEN) {
        own->pipeline->tends_session = false;
        return;
    }
    own->pipeline->opens_session = false;
    if (kv_conn_is_open(conn)) {
        conn->is_busy = false;
        kv_conn_put(conn, 0);
    } else {
        kv_pipeline_leave_session(own->pipeline);
    }
}

static const struct kv_protocol own_protocol = {.answer = on_answer,
                                                .done = on_done,
                                                .reply = render,
                                                .reply_packed = kv_pipeline_render_packed};

/* Copies the message. KV_BUSY; errors of admission. */
static int ask(struct kv_pipeline *pipeline,
               struct kv_net_batch *batch,
               Kv__Request__CommandCase command,
               const ProtobufCMessage *message)
{
    struct own_request *own = batch ? kv_arena_alloc(&batch->arena, sizeof *own) : NULL;
    void *copy =
        own ? kv_arena_copy(&batch->arena, message, message->descriptor->sizeof_message) : NULL;
    struct kv_decoded_request decoded = {.cls = KV_COMMAND_WRITE};
    int status;

    if (!copy) {
        return KV_BUSY;
    }
    /* Each may be done twice: a spare session expires. */
    *own = (struct own_request){.request.op.repeats = true, .pipeline = pipeline};
    own->is_for_pop =
        command == KV__REQUEST__COMMAND_SESSION_OPEN && kv_command_waits(pipeline->decoded.request);
    kv__request__init(&own->asked);
    own->asked.command_case = command;
    own->asked.session_open = copy; /* each command is a pointer at this place */
    decoded.request = &own->asked;
    decoded.bytes = pipeline->pack(decoded.request, &batch->arena);
    status = decoded.bytes.data
                 ? kv_net_request_submit(&own->request, pipeline->conn, batch, &decoded)
                 : KV_BUSY;
    /* The core has not seen the batch yet. */
    own->request.protocol = &own_protocol;
    return status;
}

/* The write that needs it waits for the answer. */
static int open_session(struct kv_pipeline *pipeline, struct kv_net_batch *batch)
{
    const Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    const int status = ask(pipeline, batch, KV__REQUEST__COMMAND_SESSION_OPEN, &open.base);

    pipeline->opens_session = status == 0;
    pipeline->opened_for = pipeline->session_owner;
    /* The write gets the same refusal. */
    return status == KV_UNAUTHENTICATED || status == KV_PERMISSION ? 0 : status;
}

/* Without memory there is another tick. */
void kv_pipeline_tend_session(struct kv_pipeline *pipeline, bool cancels)
{
    struct kv_net_thread *thread = pipeline->conn->thread;
    Kv__SessionCancel cancel = KV__SESSION_CANCEL__INIT;
    Kv__SessionRenew renew = KV__SESSION_RENEW__INIT;

    if (!pipeline->session || pipeline->tends_session) {
        return;
    }
    if (cancels) {
        cancel.session_id = pipeline->session->id;
        cancel.sequence = pipeline->session->sequence;
        pipeline->tends_session = ask(pipeline,
                                      kv_net_thread_batch(thread),
                                      KV__REQUEST__COMMAND_SESSION_CANCEL,
                                      &cancel.base) == 0;
    } else if (kv_pipeline_session_is_silent(pipeline->session, thread->now_ns)) {
        renew.session_id = pipeline->session->id;
        if (ask(pipeline,
                kv_net_thread_batch(thread),
                KV__REQUEST__COMMAND_SESSION_RENEW,
                &renew.base) == 0) {
            pipeline->tends_session = true;
            pipeline->session->renewed_ns = thread->now_ns;
        }
    }
}

/* An only member has no other leader to send a write to again. A pop waits in its session. */
static bool needs_session(const struct kv_pipeline *pipeline)
{
    return kv_net_thread_status(pipeline->conn->thread)->n_members != 1 ||
           kv_command_waits(pipeline->decoded.request);
}

bool kv_pipeline_session_fits(const struct kv_pipeline *pipeline)
{
    return !pipeline->session || pipeline->n_writes == 0 ||
           (pipeline->session->owner == pipeline->session_owner &&
            kv_pipeline_session_has_room(pipeline->session));
}

int kv_pipeline_prepare_session(struct kv_pipeline *pipeline, struct kv_net_batch *batch)
{
    if (pipeline->session && pipeline->session->owner != pipeline->session_owner) {
        /* The user has changed while the session was opened. */
        kv_pipeline_leave_session(pipeline);
    }
    if (pipeline->decoded.cls != KV_COMMAND_WRITE || pipeline->session || pipeline->lacks_session ||
        !needs_session(pipeline)) {
        return 0;
    }
    pipeline->session = kv_pipeline_session_take(pipeline->conn->thread, pipeline->session_owner);
    return pipeline->session ? 0 : open_session(pipeline, batch);
}

void kv_pipeline_leave_session(struct kv_pipeline *pipeline)
{
    if (pipeline->n_writes > 0) {
        return;
    }
    pipeline->lacks_session = false;
    if (pipeline->session) {
        kv_pipeline_session_give(pipeline->conn->thread, pipeline->session);
        pipeline->session = NULL;
    }
}
