/* Dialogs: commands such as AUTH and ACL SETUSER, whose replies come back to the front on the
 * connection's thread. A Login goes to login.h and not to the core, and so does a new password. */
#include "proto/bytes.h"
#include "server/api/redis/resp_conn.h"

#include <string.h>

static void go_on(struct resp_conn *resp);

static void cleanse(const void *bytes, size_t size)
{
    kv_crypto_cleanse((void *)(uintptr_t)bytes, size);
}

void kv_resp_dialog_forget(struct resp_conn *resp)
{
    struct resp_dialog *dialog = &resp->dialog;

    if (dialog->call) {
        if (dialog->is_secret) {
            cleanse(dialog->words.bytes.data, dialog->words.bytes.size);
        }
        kv_buf_deinit(&dialog->answer);
        kv_net_batch_recycle(dialog->batch);
        dialog->call = NULL;
    }
}

/* ---------------------------------------------------------------- replies */

static void take_reply(struct resp_conn *resp, const Kv__Reply *reply)
{
    struct kv_redis_out out = {.to = &resp->dialog.answer};

    kv_resp_find_user(resp);
    kv_redis_continue(resp->dialog.call, reply, &out);
    resp->dialog.status = out.status;
}

static void take_status(struct resp_conn *resp, int status, const char *message)
{
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = (Kv__Code)-status;
    reply.message = (char *)(uintptr_t)message;
    take_reply(resp, &reply);
}

void kv_resp_dialog_reply(struct resp_conn *resp, struct kv_slice packed)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, packed.size, packed.data);

    if (reply) {
        take_reply(resp, reply);
        kv__reply__free_unpacked(reply, NULL);
    } else {
        resp->dialog.status = KV_NO_MEMORY;
    }
    go_on(resp);
}

static void on_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    take_status((struct resp_conn *)conn, outcome->status, outcome->message);
    go_on((struct resp_conn *)conn);
}

static void on_hash(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct resp_conn *resp = (struct resp_conn *)conn;
    struct kv_error error;
    const int status = kv_login_put_hashes(
        outcome, &resp->dialog.batch->arena, resp->dialog.call->request->user_set, &error);

    if (status != 0) {
        take_status(resp, status, error.message);
    }
    go_on(resp);
}

/* ---------------------------------------------------------------- requests */

/* False: no memory. */
static bool add_question(struct kv_pipeline_command *command, const struct kv_redis_call *call)
{
    struct kv_op *op = &command->request.op;

    if (call->question.size == 0 && call->n_replicas == 0) {
        return true;
    }
    op->question = kv_arena_alloc(&command->request.batch->arena, sizeof *op->question);
    if (op->question) {
        *op->question = (struct kv_op_question){.bytes = call->question,
                                                .only_id = call->asked_id,
                                                .n_replicas = call->n_replicas,
                                                .wait_ms = call->wait_ms,
                                                .needs_one = call->has_asked_for_place};
    }
    return op->question != NULL;
}

/* Sends the call's request on its way. */
static int ask(struct resp_conn *resp, struct kv_error *ret_error)
{
    struct resp_dialog *dialog = &resp->dialog;
    const Kv__Request *request = dialog->call->request;
    const struct kv_decoded_request *verdict;
    struct kv_pipeline_command *command;
    int status;

    if (request->command_case == KV__REQUEST__COMMAND_LOGIN) {
        const struct kv_credentials credentials = {.way = KV_LOGIN_BY_PASSWORD,
                                                   .user = kv_slice_str(request->login->user),
                                                   .secret =
                                                       kv_slice_of_proto(request->login->password)};

        return kv_login_begin(&resp->conn, &credentials, on_login, ret_error);
    }
    verdict = kv_pipeline_check(&resp->conn, dialog->call->request);
    if (verdict->status != 0) {
        *ret_error = verdict->error;
        return verdict->status;
    }
    if (kv_command_has_password(request)) {
        status = kv_login_hash(&resp->conn, request->user_set, on_hash, ret_error);
        kv_new_passwords_cleanse(request->user_set);
        return status;
    }
    command = kv_resp_command(dialog->batch, dialog->call);
    if (command && add_question(command, dialog->call)) {
        command->keeps_code = true;
        kv_pipeline_queue(&resp->conn, command, dialog->place);
    } else {
        dialog->status = KV_NO_MEMORY;
    }
    return 0;
}

static int finish(struct resp_conn *resp)
{
    struct resp_dialog *dialog = &resp->dialog;
    const struct kv_slice answer = kv_buf_slice(&dialog->answer);
    struct kv_error error;
    int status;

    /* CLIENT TRACKING has asked for its target. */
    if (resp->client.tracking.is_changed) {
        resp->client.closes |= kv_resp_tracking_update(resp, dialog->batch, &error) != 0;
        kv_resp_tracking_cancel_former(resp);
    }
    if (dialog->call->is_partial) {
        /* The command itself comes now, with a place of its own. */
        dialog->call->is_partial = false;
        dialog->call->step = NULL;
        kv_resp_pause(resp, &(struct resp_paused){dialog->call, dialog->batch, dialog->words});
    } else {
        kv_resp_count(resp, dialog->call, answer, resp->conn.thread->now_ns - dialog->began_ns);
    }
    status = kv_pipeline_end_place(
        &resp->conn, dialog->place, dialog->call->is_silent ? kv_slice_of(NULL, 0) : answer);
    kv_resp_dialog_forget(resp);
    return status;
}

/* Each step asks something else or answers, so the loop ends. */
static int advance(struct resp_conn *resp)
{
    struct resp_dialog *dialog = &resp->dialog;
    struct kv_error error;
    int status;

    while (dialog->status == 0 && dialog->call->request && (status = ask(resp, &error)) != 0) {
        take_status(resp, status, error.message);
    }
    return dialog->status != 0 || dialog->call->request ? dialog->status : finish(resp);
}

static void go_on(struct resp_conn *resp)
{
    if (kv_conn_is_open(&resp->conn)) {
        kv_conn_put(&resp->conn, advance(resp));
        kv_pipeline_wake(&resp->conn);
    }
}

int kv_resp_dialog_begin(struct resp_conn *resp,
                         struct kv_net_batch *batch,
                         struct kv_redis_call *call,
                         const struct kv_redis_words *words)
{
    uint64_t place;
    const int status = kv_pipeline_open_place(&resp->conn, &place);

    resp->dialog = (struct resp_dialog){.call = call,
                                        .batch = batch,
                                        .words = *words,
                                        .is_secret = call->is_secret,
                                        .place = place,
                                        .began_ns = resp->conn.thread->now_ns};
    kv_buf_init(&resp->dialog.answer, KV_CONNECTION_OUT_BYTES_MAX);
    kv_pipeline_hold_batch(batch);
    if (call->question.size > 0) {
        kv_resp_conclude(resp, call, words);
    }
    return status ? status : advance(resp);
}
