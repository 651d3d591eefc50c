/* The commands of calls on their way to the core, and their answers on the way back.
 *
 * Most commands go to the core at once. A command is delayed while its user has no permits, while a
 * password is hashed, or while a new cluster begins. The later commands of the connection then wait
 * too. A refusal is queued, because a call is never entered from within one of its own requests. */
#include "common/assert.h"
#include "proto/bytes.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/net/calls/calls_internal.h"

#include <stdlib.h>
#include <string.h>

enum { STALLED_WATCH_PAUSE_NS = 100000000 };

enum command_kind { ORDINARY, PROGRESS, CONFIRMATION };

/* A command that is delayed or refused. It holds its call. */
struct kv_rpc_command {
    struct kv_rpc_command *next;
    struct kv_rpc *rpc;
    uint64_t tag;
    enum command_kind kind;
    bool is_cancelled;
    struct kv_error refusal;
    size_t size;
    uint8_t data[]; /* the packed Request; of a CONFIRMATION, the token */
};

/* A command at the moment of its submission. */
struct submission {
    struct kv_rpc *rpc;
    uint64_t tag;
    enum command_kind kind;
    struct kv_net_batch *batch;
    struct kv_decoded_request decoded;
};

static int lack_memory(struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_BUSY, "the server has no memory for a request");
}

/* ---------------------------------------------------------------- queues */

static void push(struct kv_command_queue *queue, struct kv_rpc_command *command)
{
    command->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = command;
    queue->last = command;
}

static struct kv_rpc_command *pop(struct kv_command_queue *queue)
{
    struct kv_rpc_command *command = queue->first;

    queue->first = command->next;
    return command;
}

/* A call must get an answer to each command, so without memory the process ends. */
static struct kv_rpc_command *
new_command(struct kv_rpc *rpc, uint64_t tag, enum command_kind kind, size_t size)
{
    struct kv_rpc_command *command = malloc(sizeof *command + size);

    if (!command) {
        kv_out_of_memory("a command of a call");
    }
    *command = (struct kv_rpc_command){.rpc = rpc, .tag = tag, .kind = kind, .size = size};
    rpc->n_holders++;
    rpc->calls->inbox_bytes += sizeof *command + size;
    return command;
}

static void free_command(struct kv_rpc_command *command)
{
    struct kv_rpc *rpc = command->rpc;

    rpc->calls->inbox_bytes -= sizeof *command + command->size;
    kv_crypto_cleanse(command->data, command->size);
    free(command);
    kv_rpc_release(rpc);
}

static struct kv_rpc_command *
pack_command(struct kv_rpc *rpc, uint64_t tag, enum command_kind kind, const Kv__Request *request)
{
    struct kv_rpc_command *command = new_command(rpc, tag, kind, kv_proto_size(&request->base));

    kv_proto_pack(&request->base, command->data);
    return command;
}

/* Moves the first delayed command to the refused ones. */
static void refuse_first(struct kv_calls *calls, const struct kv_error *error)
{
    struct kv_rpc_command *command = pop(&calls->delayed);

    command->refusal = *error;
    push(&calls->refused, command);
}

void kv_calls_drop_commands(struct kv_calls *calls)
{
    while (calls->delayed.first) {
        free_command(pop(&calls->delayed));
    }
    while (calls->refused.first) {
        free_command(pop(&calls->refused));
    }
}

/* ---------------------------------------------------------------- to the core */

/* Applies etcd's limit for values, which only a large request can exceed. */
static void
judge(const struct kv_machine_settings *settings, size_t size, struct kv_decoded_request *decoded)
{
    struct kv_machine_settings narrow;

    if (size > kv_settings_etcd_value_limit(settings)) {
        narrow = *settings;
        narrow.value_bytes = kv_settings_etcd_value_limit(settings);
        settings = &narrow;
    }
    kv_judge_request(settings, false, decoded);
}

/* Validates the request, and copies it into the thread's batch. Errors in submission->decoded. */
static int prepare(struct submission *submission, const Kv__Request *request)
{
    struct kv_net_thread *thread = submission->rpc->calls->conn->thread;
    const struct kv_node_status *node = kv_net_thread_status(thread);
    struct kv_decoded_request *decoded = &submission->decoded;
    const size_t size = kv_proto_size(&request->base);
    uint8_t *bytes;
    bool has_unknown;

    kv_decoded_request_init(decoded, request);
    if (size > KV_REQUEST_BYTES_MAX) {
        return kv_error_set(&decoded->error, KV_TOO_LARGE, "the request has %zu bytes", size);
    }
    if (submission->rpc->has_large_values) {
        kv_judge_request(&node->settings, false, decoded);
    } else {
        judge(&node->settings, size, decoded);
    }
    if (decoded->status != 0) {
        return decoded->status;
    }
    submission->batch = kv_net_thread_batch(thread);
    bytes = submission->batch
                ? kv_arena_alloc(&submission->batch->arena, size + KV_IDENTITY_FIELD_BYTES)
                : NULL;
    if (!bytes) {
        return lack_memory(&decoded->error);
    }
    decoded->bytes = kv_slice_of(bytes, kv_proto_pack(&request->base, bytes));
    decoded->identity_room = bytes + size;
    decoded->request =
        kv_proto_unpack_in(&submission->batch->arena, &kv__request__descriptor, decoded->bytes);
    if (!decoded->request) {
        return lack_memory(&decoded->error);
    }
    if (node->machine_version >= KV_MACHINE_VERSION) {
        return 0;
    }
    return kv_proto_scan_gates(&kv__request__descriptor,
                               decoded->bytes,
                               SIZE_MAX,
                               &has_unknown,
                               &decoded->gate,
                               &decoded->error);
}

static uint64_t deadline_ns(const struct kv_rpc *rpc, uint64_t now_ns)
{
    const struct kv_call_method *method = rpc->call.method;
    const uint64_t latest_ns = now_ns + KV_DEADLINE_MAX_MS * UINT64_C(1000000);

    if (rpc->deadline_ns == UINT64_MAX || method->gives_stream || method->waits ||
        rpc->call.is_ended) {
        return now_ns + KV_CALL_DEADLINE_MS * UINT64_C(1000000);
    }
    return rpc->deadline_ns < latest_ns ? rpc->deadline_ns : latest_ns;
}

/* change: 1 or -1. The renewals of a client with many leases arrive in bursts. They
 * must not take the places of its other commands. */
static void count_command(struct kv_calls *calls, const struct kv_net_request *request, int change)
{
    if (!request->is_subscription) {
        calls->n_commands += (size_t)change;
    }
    if (request->command == KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE) {
        calls->n_renewals += (size_t)change;
        calls->conn->n_renewals = calls->n_renewals < KV_CALL_KEEP_ALIVES_MAX
                                      ? calls->n_renewals
                                      : KV_CALL_KEEP_ALIVES_MAX;
    }
}

static int submit_request(struct submission *submission, struct kv_net_request **ret_request)
{
    struct kv_rpc *rpc = submission->rpc;
    struct kv_decoded_request *decoded = &submission->decoded;
    const bool is_stream = kv_command_is_stream(decoded->cls);
    struct kv_net_request *request = kv_arena_alloc(&submission->batch->arena, sizeof *request);
    int status;

    if (request) {
        memset(request, 0, sizeof *request);
        request->id = submission->tag;
        request->op.needs_log = rpc->call.needs_log;
    }
    if (!request || (is_stream && kv_id_table_add(&rpc->streams, request) != 0)) {
        return lack_memory(&decoded->error);
    }
    status = kv_net_request_submit(request, rpc->calls->conn, submission->batch, decoded);
    if (status != 0 && is_stream) {
        kv_id_table_remove(&rpc->streams, request->id);
    }
    *ret_request = request;
    return status;
}

/* Hands a prepared command to the core. Errors in submission->decoded. */
static int hand_over(struct submission *submission)
{
    struct kv_rpc *rpc = submission->rpc;
    struct kv_conn *conn = rpc->calls->conn;
    struct kv_decoded_request *decoded = &submission->decoded;
    const bool is_stream = kv_command_is_stream(decoded->cls);
    const bool needs_room = is_stream || submission->kind == PROGRESS;
    struct kv_net_request *request = NULL;
    int status;

    if (needs_room && !rpc->room && !(rpc->room = kv_net_room_new())) {
        return lack_memory(&decoded->error);
    }
    if (rpc->call.pins_view && !rpc->view && !(rpc->view = kv_view_new())) {
        return lack_memory(&decoded->error);
    }
    status = decoded->cls == KV_COMMAND_SUBSCRIBE
                 ? kv_net_subscription_submit(
                       conn, submission->batch, decoded, submission->tag, &rpc->streams, &request)
                 : submit_request(submission, &request);
    if (status != 0 || !request) {
        return status;
    }
    /* The core has not seen the batch yet. */
    request->owner = rpc;
    request->is_part = true;
    request->trace = rpc->is_traced ? rpc->trace : NULL;
    /* It may have waited behind another command that had no permit. */
    if (conn->usage.limited_until_ns > rpc->opened_ns) {
        request->limited_ns = conn->usage.limited_until_ns - rpc->opened_ns;
    }
    request->op.view = rpc->view;
    request->op.is_long = rpc->view != NULL;
    request->op.is_progress = submission->kind == PROGRESS;
    if (needs_room) {
        request->op.listener = &rpc->room->listener;
    }
    /* Until it has begun, work with an open deadline waits no longer than other commands. */
    if (decoded->request->deadline_ms == (is_stream ? KV_DEADLINE_OPEN_MS : 0)) {
        request->op.deadline_ns = deadline_ns(rpc, conn->thread->now_ns);
    }
    rpc->n_holders++;
    count_command(rpc->calls, request, 1);
    return 0;
}

/* A new cluster gets its limits with its first version, and this thread judges writes by them. The
 * core holds other commands itself, but refuses them until the cluster is founded. */
static bool is_early(const struct kv_node_status *node, const Kv__Request *request)
{
    const enum kv_command_class cls =
        node->awaits_version ? kv_command_classify(request) : KV_COMMAND_NODE;

    return cls == KV_COMMAND_WRITE || (cls != KV_COMMAND_NODE && node->cluster_id == 0);
}

/* Returns 1 while an early command waits: until its call's deadline, or for KV_CALL_DEADLINE_MS. */
static int wait_for_version(struct submission *submission, const Kv__Request *request)
{
    const struct kv_rpc *rpc = submission->rpc;
    struct kv_net_thread *thread = rpc->calls->conn->thread;

    /* A stalled node refuses a watch, and clientv3 repeats it without a pause. */
    if (kv_net_thread_status(thread)->stall.blocks_reads &&
        request->command_case == KV__REQUEST__COMMAND_WATCH &&
        thread->now_ns < rpc->opened_ns + STALLED_WATCH_PAUSE_NS && !rpc->call.is_ended) {
        kv_net_thread_tick_fast(thread);
        return 1;
    }
    if (!is_early(kv_net_thread_status(thread), request) || rpc->call.is_ended) {
        return 0;
    }
    if (rpc->deadline_ns != UINT64_MAX ||
        thread->now_ns < rpc->opened_ns + KV_CALL_DEADLINE_MS * UINT64_C(1000000)) {
        kv_net_thread_tick_fast(thread);
        return 1;
    }
    /* clientv3 gives its watches up after "no leader", and resumes them after a timeout. */
    return kv_error_set(&submission->decoded.error,
                        rpc->call.method->gives_stream ? KV_DEADLINE : KV_NO_LEADER,
                        "this node waits for its first leader; nothing was done");
}

/* Returns 1 when the command must wait. Errors in submission->decoded. */
static int try_submit(struct submission *submission, const Kv__Request *request)
{
    struct kv_rpc *rpc = submission->rpc;
    struct kv_conn *conn = rpc->calls->conn;
    struct kv_decoded_request *decoded = &submission->decoded;
    int status = wait_for_version(submission, request);

    status = status ? status : prepare(submission, request);
    if (status != 0) {
        return status;
    }
    kv_calls_act_as(rpc->calls, rpc->caller);
    /* A subscription takes its permits at admission. The clean-up of a call must not be lost. */
    if (conn->thread->login.directory->has_users_or_quotas && !rpc->call.is_ended &&
        decoded->cls != KV_COMMAND_SUBSCRIBE &&
        !(rpc->call.is_urgent && kv_usage_owe_permits(conn, decoded)) &&
        !kv_usage_take_permits(conn, decoded, decoded->bytes.size)) {
        return 1;
    }
    return hand_over(submission);
}

static bool has_password(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_LOGIN || kv_command_has_password(request);
}

static void
submit(struct kv_rpc *rpc, uint64_t tag, enum command_kind kind, const Kv__Request *request)
{
    struct kv_calls *calls = rpc->calls;
    struct submission submission;
    int status = 1;

    submission.rpc = rpc;
    submission.tag = tag;
    submission.kind = kind;
    if (!has_password(request) &&
        (!calls->delayed.first || rpc->call.is_ended || rpc->call.is_urgent)) {
        status = try_submit(&submission, request);
    }
    if (status == 1) {
        push(&calls->delayed, pack_command(rpc, tag, kind, request));
    } else if (status != 0) {
        struct kv_rpc_command *command = new_command(rpc, tag, kind, 0);

        command->refusal = submission.decoded.error;
        command->refusal.status = status;
        push(&calls->refused, command);
    }
}

void kv_rpc_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    submit(kv_rpc_of(call), tag, ORDINARY, request);
}

void kv_rpc_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    submit(kv_rpc_of(call), tag, PROGRESS, request);
}

/* A stream that the core cannot be told about would stay for ever. */
static void tell(struct kv_net_request *request, enum kv_net_item_type type, uint64_t credit)
{
    struct kv_error error;

    if (kv_net_request_tell(request, type, credit, &error) != 0) {
        kv_out_of_memory("a command of a call");
    }
}

void kv_rpc_cancel(struct kv_net_call *call, uint64_t tag)
{
    struct kv_rpc *rpc = kv_rpc_of(call);
    struct kv_net_request *request = kv_id_table_find(&rpc->streams, tag);

    if (request) {
        tell(request, KV_ITEM_CANCEL, 0);
        return;
    }
    for (struct kv_rpc_command *each = rpc->calls->delayed.first; each; each = each->next) {
        each->is_cancelled |= each->rpc == rpc && each->tag == tag;
    }
}

void kv_rpc_credit(struct kv_net_call *call, uint64_t tag, uint64_t bytes)
{
    struct kv_net_request *request = kv_id_table_find(&kv_rpc_of(call)->streams, tag);

    if (request) {
        tell(request, KV_ITEM_CREDIT, bytes);
    }
}

void kv_rpc_cancel_streams(struct kv_rpc *rpc)
{
    for (struct kv_net_request *request = NULL;
         (request = kv_id_table_next(&rpc->streams, request));) {
        tell(request, KV_ITEM_CANCEL, 0);
    }
}

/* ---------------------------------------------------------------- logins and passwords */

void kv_rpc_confirm_login(struct kv_rpc *rpc, struct kv_slice token)
{
    /* A longer token is wrong, and so is its beginning. */
    const size_t size = token.size <= KV_TOKEN_BYTES ? token.size : KV_TOKEN_BYTES + 1;
    struct kv_rpc_command *command = new_command(rpc, 0, CONFIRMATION, size);

    if (size > 0) {
        memcpy(command->data, token.data, size);
    }
    push(&rpc->calls->delayed, command);
}

static Kv__Request *unpack(const struct kv_rpc_command *command)
{
    return kv_proto_unpack_in(command->rpc->call.scratch,
                              &kv__request__descriptor,
                              kv_slice_of(command->data, command->size));
}

static void answer_login(struct kv_rpc *rpc, uint64_t tag, const struct kv_login_outcome *outcome)
{
    struct kv_conn *conn = rpc->calls->conn;
    Kv__LoginResult result = KV__LOGIN_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = (Kv__Code)-outcome->status;
    reply.message = (char *)(uintptr_t)outcome->message;
    if (outcome->status == 0) {
        const struct kv_directory_user *user = kv_login_of(conn)->user;

        result.user = (char *)(uintptr_t)(user ? user->name : "");
        result.token.data = (uint8_t *)(uintptr_t)outcome->token;
        result.token.len = strlen(outcome->token);
        result.token_ttl_ms = outcome->token_ttl_ms;
        reply.revision = rpc->call.context->revision;
        reply.result_case = KV__REPLY__RESULT_LOGIN;
        reply.login = &result;
    }
    kv_call_reply(&rpc->call, tag, &reply);
}

static void on_login(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_calls *calls = conn->calls;
    struct kv_rpc_command *command = pop(&calls->delayed);
    struct kv_rpc *rpc = command->rpc;

    kv_calls_keep_login(calls);
    kv_rpc_enter(rpc);
    if (command->kind == CONFIRMATION) {
        kv_rpc_admit(rpc, outcome->status, outcome->message);
    } else {
        answer_login(rpc, command->tag, outcome);
    }
    free_command(command);
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
}

/* Overwrites the copy that unpack() has made. */
static void cleanse_password(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_LOGIN) {
        kv_decode_cleanse_login(request->login);
    } else {
        kv_new_passwords_cleanse(request->user_set);
    }
}

/* Replaces the first delayed command by one that has the verifier in place of the password. */
static void on_hashed(struct kv_conn *conn, const struct kv_login_outcome *outcome)
{
    struct kv_calls *calls = conn->calls;
    struct kv_rpc_command *command = calls->delayed.first;
    struct kv_rpc *rpc = command->rpc;
    Kv__Request *request;
    struct kv_error error;
    int status;

    kv_rpc_enter(rpc);
    request = unpack(command);
    if (request) {
        cleanse_password(request);
    }
    status = request ? kv_login_put_hashes(outcome, rpc->call.scratch, request->user_set, &error)
                     : lack_memory(&error);
    if (status == 0) {
        struct kv_rpc_command *hashed = pack_command(rpc, command->tag, ORDINARY, request);

        hashed->next = command->next;
        calls->delayed.first = hashed;
        calls->delayed.last = hashed->next ? calls->delayed.last : hashed;
        free_command(command);
    } else {
        refuse_first(calls, &error);
    }
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
}

/* request: NULL for a CONFIRMATION. */
static int begin_attempt(const struct kv_rpc_command *command,
                         const Kv__Request *request,
                         struct kv_error *ret_error)
{
    struct kv_conn *conn = command->rpc->calls->conn;
    struct kv_credentials credentials = {.way = command->size > 0 ? KV_LOGIN_BY_TOKEN
                                                                  : KV_LOGIN_BY_CERTIFICATE,
                                         .secret = kv_slice_of(command->data, command->size)};

    kv_calls_act_as(command->rpc->calls, command->rpc->caller);
    if (request && request->command_case == KV__REQUEST__COMMAND_USER_SET) {
        const int status =
            kv_command_validate(request, &kv_net_thread_status(conn->thread)->settings, ret_error);

        return status ? status : kv_login_hash(conn, request->user_set, on_hashed, ret_error);
    }
    if (request) {
        const Kv__Login *login = request->login;

        credentials = (struct kv_credentials){.way = KV_LOGIN_BY_PASSWORD,
                                              .user = kv_slice_str(login->user),
                                              .secret = kv_slice_of_proto(login->password)};
    } else if (command->rpc->is_signed) {
        credentials.way = KV_LOGIN_BY_ACCESS_KEY;
    }
    return kv_login_begin(conn, &credentials, on_login, ret_error);
}

/* ---------------------------------------------------------------- delayed and refused commands */

/* Returns 1 when the command stays the first one. */
static int run_delayed(const struct kv_rpc_command *command, struct kv_error *ret_error)
{
    struct submission submission = {
        .rpc = command->rpc, .tag = command->tag, .kind = command->kind};
    const Kv__Request *request = NULL;
    int status;

    if (command->kind != CONFIRMATION && !(request = unpack(command))) {
        return lack_memory(ret_error);
    }
    if (command->rpc->call.is_ended ||
        (command->is_cancelled && request && kv_command_is_stream(kv_command_classify(request)))) {
        status = kv_error_set(ret_error, KV_BUSY, "the command was cancelled before it began");
    } else if (!request || has_password(request)) {
        status = begin_attempt(command, request, ret_error);
        status = status == 0 ? 1 : status;
    } else if ((status = try_submit(&submission, request)) < 0) {
        *ret_error = submission.decoded.error;
    }
    if (request && has_password(request)) {
        cleanse_password(request);
    }
    return status;
}

static void answer_refused(struct kv_rpc_command *command)
{
    struct kv_rpc *rpc = command->rpc;
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = (Kv__Code)-command->refusal.status;
    reply.message = command->refusal.message;
    kv_rpc_enter(rpc);
    if (command->kind == CONFIRMATION) {
        kv_rpc_admit(rpc, command->refusal.status, reply.message);
    } else {
        kv_stats_code(&rpc->calls->conn->thread->stats, (unsigned)reply.code);
        kv_call_reply(&rpc->call, command->tag, &reply);
    }
    free_command(command);
    kv_rpc_leave(rpc);
}

bool kv_calls_run_command(struct kv_calls *calls)
{
    const struct kv_conn *conn = calls->conn;
    struct kv_rpc_command *command = calls->delayed.first;
    struct kv_error error;
    struct kv_rpc *rpc;

    if (calls->refused.first) {
        answer_refused(pop(&calls->refused));
        return true;
    }
    if (!command || conn->login.attempt || (conn->usage.queue && !calls->is_ended)) {
        return false;
    }
    rpc = command->rpc;
    kv_rpc_enter(rpc);
    error.status = run_delayed(command, &error);
    if (error.status < 0) {
        refuse_first(calls, &error);
    } else if (error.status == 0) {
        free_command(pop(&calls->delayed));
    }
    kv_rpc_leave(rpc);
    return error.status <= 0;
}

/* ---------------------------------------------------------------- answers */

static const void *
unpack_answer(struct kv_arena *arena, const struct kv_net_answer *answer, struct kv_slice bytes)
{
    return kv_proto_unpack_in(arena,
                              answer->request->is_stream ? &kv__stream_item__descriptor
                                                         : &kv__reply__descriptor,
                              bytes);
}

void kv_calls_read_ahead(const struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_calls_shared *shared = answer->request->conn->thread->calls;

    shared->unpacked = unpack_answer(&shared->ahead, answer, bytes);
}

static void feed(struct kv_rpc *rpc, const struct kv_net_answer *answer, struct kv_slice bytes)
{
    static const char no_memory[] = "kvd: the node has no memory for an answer";
    const struct kv_net_request *request = answer->request;
    const void *unpacked = request->conn->thread->calls->unpacked;
    const void *message = unpacked ? unpacked : unpack_answer(rpc->call.scratch, answer, bytes);
    Kv__Reply lost = KV__REPLY__INIT;

    if (message && request->is_stream) {
        kv_call_item(&rpc->call, request->id, message);
    } else if (message) {
        kv_call_reply(&rpc->call, request->id, message);
    } else {
        kv_call_abort(&rpc->call, KV_GRPC_UNAVAILABLE, no_memory);
        lost.code = KV__CODE__OUTCOME_UNKNOWN;
        if (answer->final) {
            kv_call_reply(&rpc->call, request->id, &lost);
        }
    }
}

void kv_calls_answer(struct kv_calls *calls, struct kv_net_answer *answer, struct kv_slice bytes)
{
    const struct kv_net_request *request = answer->request;
    struct kv_rpc *rpc = request->owner;
    struct kv_conn *conn = calls->conn;

    kv_rpc_enter(rpc);
    if (answer->is_counted) {
        answer->is_counted = false;
        rpc->room_change -= (int64_t)answer->size;
    }
    if (answer->final) {
        count_command(calls, request, -1);
    }
    if (answer->final && request->is_stream) {
        kv_id_table_remove(&rpc->streams, request->id);
    }
    if (answer->code == KV__CODE__DEADLINE && conn->thread->now_ns >= rpc->deadline_ns) {
        kv_call_abort(&rpc->call, KV_GRPC_DEADLINE_EXCEEDED, KV_RPC_DEADLINE_TEXT);
    }
    if (answer->shared) {
        kv_call_shared(&rpc->call, request->id, answer->shared);
    } else {
        feed(rpc, answer, bytes);
    }
    kv_rpc_leave(rpc);
    conn->thread->calls->unpacked = NULL;
    kv_arena_deinit(&conn->thread->calls->ahead);
    kv_calls_settle(calls);
    /* A connection that waits for this answer reads again, or ends, when it is flushed. */
    if (answer->final && (!conn->reading || conn->last_word) && kv_conn_is_open(conn)) {
        kv_conn_put(conn, 0);
    }
}

void kv_calls_done(struct kv_conn *conn, struct kv_net_request *request)
{
    (void)conn;
    kv_rpc_release(request->owner);
}
