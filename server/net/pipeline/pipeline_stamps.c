/* The session of a connection: opened for its writes, renewed while a pop waits, and given back. */
#include "proto/pack.h"
#include "server/net/pipeline/pipeline.h"
#include "server/net/pipeline/pipeline_sessions.h"

#include <string.h>

/* The answer that opens a session: its id and its life. The message of a refusal follows. */
enum { OPENED_BYTES = 16 };

/* A command about the session, which no client has asked for. */
struct own_request {
    struct kv_net_request request; /* first */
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
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    const uint64_t id = kv_get_u64(bytes.data);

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
        kv_pipeline_of(conn)->tends_session = false;
        return;
    }
    kv_pipeline_of(conn)->opens_session = false;
    if (kv_conn_is_open(conn)) {
        kv_pipeline_wake(conn);
    } else {
        kv_pipeline_leave_session(conn);
    }
}

static const struct kv_protocol own_protocol = {.answer = on_answer,
                                                .done = on_done,
                                                .reply = render,
                                                .reply_packed = kv_pipeline_render_packed};

/* Copies the message. KV_BUSY; errors of admission. */
static int ask(struct kv_conn *conn,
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
    *own = (struct own_request){.request.op.repeats = true};
    own->is_for_pop = command == KV__REQUEST__COMMAND_SESSION_OPEN && kv_pipeline_of(conn)->blocks;
    kv__request__init(&own->asked);
    own->asked.command_case = command;
    own->asked.session_open = copy; /* each command is a pointer at this place */
    decoded.request = &own->asked;
    decoded.bytes = kv_proto_pack_in(&batch->arena, &own->asked.base);
    status =
        decoded.bytes.data ? kv_net_request_submit(&own->request, conn, batch, &decoded) : KV_BUSY;
    /* The core has not seen the batch yet. */
    own->request.protocol = &own_protocol;
    return status;
}

/* Returns the owner of the sessions for the connection's next write (struct kv_pipeline_session).
 */
static uint64_t owner_of(struct kv_conn *conn)
{
    const struct kv_conn_login *login = kv_login_of(conn);

    if (login->identity != KV_IDENTITY_NOBODY) {
        return login->identity;
    }
    return login->user && !login->is_stranger ? login->user->id : 0;
}

/* The write that needs it waits for the answer. */
static int open_session(struct kv_conn *conn, struct kv_net_batch *batch)
{
    const Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    const int status = ask(conn, batch, KV__REQUEST__COMMAND_SESSION_OPEN, &open.base);

    kv_pipeline_of(conn)->opens_session = status == 0;
    kv_pipeline_of(conn)->opened_for = owner_of(conn);
    /* The write gets the same refusal. */
    return status == KV_UNAUTHENTICATED || status == KV_PERMISSION ? 0 : status;
}

/* Returns whether the message has gone. Without memory there is another tick. */
static bool
tend(struct kv_conn *conn, Kv__Request__CommandCase command, const ProtobufCMessage *message)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    if (pipeline->tends_session) {
        return false;
    }
    pipeline->tends_session = ask(conn, kv_net_thread_batch(conn->thread), command, message) == 0;
    return pipeline->tends_session;
}

void kv_pipeline_unblock(struct kv_conn *conn)
{
    const struct kv_pipeline_session *session = kv_pipeline_of(conn)->session;
    Kv__SessionCancel cancel = KV__SESSION_CANCEL__INIT;

    if (session) {
        cancel.session_id = session->id;
        cancel.sequence = session->sequence;
        (void)tend(conn, KV__REQUEST__COMMAND_SESSION_CANCEL, &cancel.base);
    }
}

void kv_pipeline_renew_session(struct kv_conn *conn)
{
    struct kv_pipeline_session *session = kv_pipeline_of(conn)->session;
    Kv__SessionRenew renew = KV__SESSION_RENEW__INIT;

    if (session && kv_pipeline_session_is_silent(session, conn->thread->now_ns)) {
        renew.session_id = session->id;
        if (tend(conn, KV__REQUEST__COMMAND_SESSION_RENEW, &renew.base)) {
            session->renewed_ns = conn->thread->now_ns;
        }
    }
}

bool kv_pipeline_owns_session(struct kv_conn *conn)
{
    const struct kv_pipeline_session *session = kv_pipeline_of(conn)->session;

    return session && session->owner == owner_of(conn);
}

bool kv_pipeline_session_fits(struct kv_conn *conn)
{
    const struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    return !pipeline->opens_session &&
           (!pipeline->session || pipeline->n_writes == 0 ||
            (kv_pipeline_owns_session(conn) && kv_pipeline_session_has_room(pipeline->session)));
}

int kv_pipeline_prepare_session(struct kv_conn *conn, struct kv_net_batch *batch)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    if (pipeline->session && pipeline->n_writes == 0 && !kv_pipeline_owns_session(conn)) {
        /* The user has changed while the session was opened. */
        kv_pipeline_leave_session(conn);
    }
    /* An only member has no other leader to send a write to again. A pop waits in its session. */
    if (pipeline->session || pipeline->lacks_session ||
        (kv_net_thread_status(conn->thread)->n_members == 1 && !pipeline->blocks)) {
        return 0;
    }
    pipeline->session = kv_pipeline_session_take(conn->thread, owner_of(conn));
    return pipeline->session ? 0 : open_session(conn, batch);
}

void kv_pipeline_leave_session(struct kv_conn *conn)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    if (pipeline->n_writes > 0) {
        return;
    }
    pipeline->lacks_session = false;
    if (pipeline->session) {
        kv_pipeline_session_give(conn->thread, pipeline->session);
        pipeline->session = NULL;
    }
}
