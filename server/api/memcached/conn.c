/* Clients of memcached. pipeline.h keeps their commands and answers in order, and
 * docs/internals/memcached.md describes the way of a command. */
#include "server/api/memcached/conn.h"

#include "proto/pack.h"
#include "server/config/config.h"

#include <string.h>

/* An older cluster would refuse a whole group for one member with flags. */
enum { GROUPS_VERSION = 10 };

static struct memcached_conn *client_of(struct kv_conn *conn)
{
    return (struct memcached_conn *)conn;
}

static struct kv_memcached_call *call_of(const struct kv_net_request *request)
{
    return ((const struct memcached_command *)request)->call;
}

static size_t n_places(const struct memcached_conn *client)
{
    return kv_answer_order_count(&client->pipeline.order);
}

/* ---------------------------------------------------------------- queues */

/* The thread empties a batch without requests whenever it is asked for one, unless it is held. */
static void hold(struct kv_net_batch *batch)
{
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
}

/* NULL: no memory. */
static struct memcached_command *
new_command(struct kv_net_batch *batch, struct kv_memcached_call *call, uint64_t place)
{
    struct memcached_command *command =
        call ? kv_arena_alloc(&batch->arena, sizeof *command) : NULL;

    if (command) {
        *command = (struct memcached_command){.request.id = place, .call = call, .batch = batch};
    }
    return command;
}

/* The same, with the next place. */
static struct memcached_command *place_command(struct memcached_conn *client,
                                               struct kv_net_batch *batch,
                                               struct kv_memcached_call *call)
{
    struct kv_answer_order *order = &client->pipeline.order;

    return kv_answer_order_add(order) == 0 ? new_command(batch, call, order->next - 1) : NULL;
}

static void enqueue(struct memcached_queue *queue, struct memcached_command *command)
{
    *(queue->first ? &queue->last->next : &queue->first) = command;
    queue->last = command;
    hold(command->batch);
}

static void empty_queue(struct memcached_queue *queue)
{
    struct memcached_command *command;

    while ((command = queue->first)) {
        queue->first = command->next;
        kv_net_batch_recycle(command->batch);
    }
}

static bool has_queued(const struct memcached_conn *client)
{
    return client->follow_ups.first || client->waiting.first;
}

/* ---------------------------------------------------------------- life */

static struct kv_slice pack(const Kv__Request *request, struct kv_arena *arena)
{
    return kv_proto_pack_in(arena, &request->base);
}

static void on_open(struct kv_conn *conn)
{
    struct memcached_conn *client = client_of(conn);

    conn->greeted = true;
    client->host.prefix = kv_slice_str(conn->thread->server->options.config->memcached_prefix);
    kv_pipeline_init(&client->pipeline, conn, pack);
}

static void on_deinit(struct kv_conn *conn)
{
    struct memcached_conn *client = client_of(conn);

    empty_queue(&client->follow_ups);
    empty_queue(&client->waiting);
    kv_pipeline_deinit(&client->pipeline);
}

/* ---------------------------------------------------------------- outcomes */

static int follow_up(struct memcached_conn *client,
                     const struct memcached_command *former,
                     struct kv_slice bytes)
{
    struct kv_net_batch *batch = kv_net_thread_batch(client->conn.thread);
    struct kv_memcached_call *call =
        batch ? kv_memcached_continue(former->call, &client->host, bytes, &batch->arena) : NULL;
    struct memcached_command *command = new_command(batch, call, former->request.id);

    if (!command) {
        return KV_NO_MEMORY;
    }
    enqueue(&client->follow_ups, command);
    /* Only a connection that is resumed looks at its queues without new input. */
    kv_conn_pause(&client->conn);
    return 0;
}

static int split(struct memcached_conn *client, const struct memcached_command *group)
{
    kv_memcached_ungroup(group->call);
    kv_pipeline_shorten_groups(&client->pipeline, group->call->n_members);
    for (uint32_t i = 0; i < group->call->n_members; i++) {
        struct memcached_command *member =
            place_command(client, group->batch, group->call->members[i]);

        if (!member) {
            return KV_NO_MEMORY;
        }
        enqueue(&client->waiting, member);
    }
    return 0;
}

/* Does what follows from a reply, but for sending the answer. bytes: as rendered. */
static int conclude(struct memcached_conn *client,
                    const struct memcached_command *command,
                    struct kv_slice bytes)
{
    const struct kv_memcached_call *call = command->call;

    if (call->outcome == KV_MEMCACHED_GOES_ON) {
        return follow_up(client, command, bytes);
    }
    client->awaits_alone = client->awaits_alone && !call->is_alone;
    if (call->outcome == KV_MEMCACHED_SPLIT) {
        return split(client, command);
    }
    if (call->outcome == KV_MEMCACHED_FAILED && call->is_partial) {
        kv_memcached_abandon(&client->reader);
    }
    kv_memcached_tally_add(kv_api_thread_state(client->conn.thread, &kv_api_memcached), call);
    return 0;
}

/* Answers with the error in pipeline.decoded. */
static int answer_refused(struct memcached_conn *client, const struct memcached_command *command)
{
    struct kv_decoded_request *decoded = &client->pipeline.decoded;
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_buf bytes;
    int status;

    /* Here PERMISSION is for a stranger from outside of open-to. */
    reply.code =
        decoded->status == KV_PERMISSION ? KV__CODE__UNAUTHENTICATED : (Kv__Code)-decoded->status;
    reply.message = decoded->error.message;
    hold(command->batch);
    kv_buf_init(&bytes, KV_REPLY_FRAME_BYTES_MAX);
    status = kv_memcached_render(command->call, &reply, &bytes);
    status = status ? status : conclude(client, command, kv_slice_of(bytes.data, bytes.size));
    if (status == 0 && command->call->outcome != KV_MEMCACHED_GOES_ON) {
        status = kv_pipeline_answer(
            &client->pipeline, command->request.id, kv_slice_of(bytes.data, bytes.size));
    }
    kv_buf_deinit(&bytes);
    kv_net_batch_recycle(command->batch);
    return status;
}

/* ---------------------------------------------------------------- to the core */

static void judge(struct memcached_conn *client, const struct memcached_command *command)
{
    struct kv_decoded_request *decoded = &client->pipeline.decoded;

    client->judged = command;
    kv_decoded_request_init(decoded, command->call->request);
    kv_judge_request(&kv_net_thread_status(client->conn.thread)->settings, false, decoded);
}

static bool may_go(const struct memcached_conn *client, const struct memcached_command *command)
{
    const struct kv_pipeline *pipeline = &client->pipeline;

    /* The reads after a follow-up may wait for room that only its answer makes. */
    if (command == client->follow_ups.first) {
        return !pipeline->opens_session && kv_pipeline_session_fits(pipeline);
    }
    return kv_pipeline_may_go(pipeline) &&
           (client->n_claimers == 0 || command->call->claim_terms == client->claim_terms);
}

/* Tells whether the judged command can be sent, or refused, now. Takes its permits and a session.
 */
static bool
is_ready(struct memcached_conn *client, const struct memcached_command *command, int *ret_status)
{
    struct kv_pipeline *pipeline = &client->pipeline;
    struct kv_conn *conn = &client->conn;

    if (pipeline->decoded.status != 0) {
        return true;
    }
    if (!may_go(client, command) ||
        (conn->thread->login.directory->has_users_or_quotas &&
         !kv_usage_take_permits(conn, &pipeline->decoded, command->call->sent_bytes))) {
        return false;
    }
    *ret_status = kv_pipeline_prepare_session(pipeline, command->batch);
    return *ret_status == 0 &&
           !(pipeline->opens_session && pipeline->decoded.cls == KV_COMMAND_WRITE);
}

static int submit(struct memcached_conn *client, struct memcached_command *command)
{
    struct kv_pipeline *pipeline = &client->pipeline;
    const struct kv_memcached_call *call = command->call;
    int status = 0;

    client->judged = NULL;
    command->request.usage.is_tentative = call->members != NULL;
    if (pipeline->decoded.status == 0) {
        status = kv_pipeline_submit(pipeline,
                                    &command->request,
                                    command->batch,
                                    (struct kv_slice){NULL, call->sent_bytes},
                                    kv_slice_of(NULL, 0));
    }
    if (status != 0 || pipeline->decoded.status != 0) {
        return status ? status : answer_refused(client, command);
    }
    if (call->claim_terms != 0) {
        client->n_claimers++;
        client->claim_terms = call->claim_terms;
    }
    return 0;
}

/* Sends the commands in the queues, as far as they may go. */
static int go_on(struct memcached_conn *client)
{
    int status = 0;

    while (status == 0 && has_queued(client)) {
        struct memcached_queue *queue =
            client->follow_ups.first ? &client->follow_ups : &client->waiting;
        struct memcached_command *command = queue->first;

        if (client->judged != command) {
            judge(client, command);
        }
        if (!is_ready(client, command, &status)) {
            break;
        }
        queue->first = command->next;
        status = submit(client, command);
        kv_net_batch_recycle(command->batch);
    }
    return status;
}

/* Makes the judged command a group with the commands at the front of *rest, if these mix reads and
 * writes. Then it moves *rest after them. */
static void
gather(struct memcached_conn *client, struct memcached_command *command, struct kv_slice *rest)
{
    struct kv_memcached_call *calls[KV_PIPELINE_GROUP_MAX] = {command->call};
    const size_t most = rest->size < KV_PIPELINE_GROUP_BYTES ? rest->size : KV_PIPELINE_GROUP_BYTES;
    const uint32_t room = kv_pipeline_group_room(&client->pipeline);
    struct kv_arena *arena = &command->batch->arena;
    struct kv_memcached_call *group;
    bool is_mixed = false;
    size_t taken = 0;
    uint32_t n = 1;

    while (n < room) {
        const struct kv_slice in = {rest->data + taken, most - taken};
        struct kv_memcached_reader reader = client->reader;
        enum kv_command_class cls;

        if (kv_memcached_take(&reader, &client->host, in, arena, &calls[n]) <= 0 ||
            reader.skip_bytes > 0 || !kv_memcached_may_group(calls[n]) ||
            (cls = kv_pipeline_may_join(&client->pipeline, calls[n]->request)) == KV_COMMAND_NONE) {
            break;
        }
        is_mixed = is_mixed || cls != client->pipeline.decoded.cls;
        taken += calls[n++]->sent_bytes;
    }
    group = is_mixed ? kv_memcached_group(calls, n, &client->host, arena) : NULL;
    if (group) {
        kv_stats_add(&client->conn.thread->stats.requests, n - 1);
        *rest = kv_slice_of(rest->data + taken, rest->size - taken);
        command->call = group;
        kv_decoded_request_init(&client->pipeline.decoded, group->request);
        client->pipeline.decoded.cls = KV_COMMAND_WRITE;
    }
}

/* Asks the core, now or when the commands before are answered. */
static int ask(struct memcached_conn *client,
               struct kv_net_batch *batch,
               struct kv_memcached_call *call,
               struct kv_slice *rest)
{
    struct memcached_command *command = place_command(client, batch, call);
    int status = 0;

    if (!command) {
        return KV_NO_MEMORY;
    }
    judge(client, command);
    if (kv_pipeline_gains_from_group(&client->pipeline) && client->pipeline.decoded.status == 0 &&
        client->reader.skip_bytes == 0 && kv_memcached_may_group(call) &&
        kv_net_thread_status(client->conn.thread)->machine_version >= GROUPS_VERSION) {
        gather(client, command, rest);
    }
    client->awaits_alone = command->call->is_alone;
    if (is_ready(client, command, &status)) {
        return submit(client, command);
    }
    enqueue(&client->waiting, command);
    return status;
}

/* ---------------------------------------------------------------- in */

int kv_memcached_conn_answer(struct memcached_conn *client, struct kv_slice answer)
{
    struct kv_answer_order *order = &client->pipeline.order;
    const int status = kv_answer_order_add(order);

    return status ? status : kv_pipeline_answer(&client->pipeline, order->next - 1, answer);
}

static bool must_hold(const struct memcached_conn *client)
{
    return has_queued(client) || client->awaits_alone || client->closes ||
           client->pipeline.awaits_users || n_places(client) >= KV_CONNECTION_REQUESTS_MAX;
}

/* Returns the bytes that it has taken. KV_NO_MEMORY, KV_BUSY, KV_TOO_LARGE. */
static int64_t take_command(struct memcached_conn *client, struct kv_slice in)
{
    struct kv_net_batch *batch = kv_net_thread_batch(client->conn.thread);
    struct kv_memcached_call *call = NULL;
    const int64_t size =
        batch ? kv_memcached_take(&client->reader, &client->host, in, &batch->arena, &call)
              : KV_NO_MEMORY;
    struct kv_slice rest;
    int status;

    if (size <= 0 || call->action == KV_MEMCACHED_NOTHING) {
        return size;
    }
    rest = (struct kv_slice){in.data + size, in.size - (size_t)size};
    kv_stats_add(&client->conn.thread->stats.requests, 1);
    if (call->action == KV_MEMCACHED_ASK) {
        status = ask(client, batch, call, &rest);
    } else {
        hold(batch);
        status = kv_memcached_conn_run(client, call, kv_slice_of(in.data, (size_t)size));
        kv_net_batch_recycle(batch);
    }
    return status ? status : rest.data - in.data;
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct memcached_conn *client = client_of(conn);
    int64_t size = 0;

    if (in.size > 0 || has_queued(client)) {
        kv_memcached_conn_refresh(client);
        size = go_on(client);
    }
    if (size == 0 && in.size > 0 && !must_hold(client) &&
        !(client->host.is_stranger && kv_memcached_conn_holds_stranger(client))) {
        size = take_command(client, in);
    }
    conn->is_busy = must_hold(client);
    if (client->closes && n_places(client) == 0) {
        kv_conn_end(conn);
    }
    return size >= 0 ? size
                     : kv_error_set(ret_error, KV_BUSY, "the server has no memory for a command");
}

/* `take` finds out whether the connection is still busy. */
static void wake(struct kv_conn *conn, int status)
{
    conn->is_busy = false;
    kv_conn_put(conn, status);
}

static void tick(struct kv_conn *conn)
{
    struct memcached_conn *client = client_of(conn);

    if (has_queued(client) || client->pipeline.awaits_users) {
        client->pipeline.awaits_users = false;
        wake(conn, 0);
    }
}

/* ---------------------------------------------------------------- out */

static int
render(const struct kv_net_request *request, const Kv__Reply *reply, size_t size, struct kv_buf *to)
{
    Kv__Reply doubt;

    (void)size;
    return kv_memcached_render(
        call_of(request), kv_pipeline_certain_reply(&request->op, reply, &doubt), to);
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct memcached_conn *client = client_of(conn);
    const struct memcached_command *command = (const struct memcached_command *)answer->request;

    kv_pipeline_note_code(&client->pipeline, answer->code);
    if (!kv_conn_is_open(conn)) {
        return;
    }
    if (conclude(client, command, bytes) != 0) {
        kv_conn_close(conn);
    } else if (command->call->outcome != KV_MEMCACHED_GOES_ON && bytes.size > 0) {
        kv_pipeline_put(&client->pipeline, answer, bytes);
    }
}

static void done(struct kv_conn *conn, struct kv_net_request *request)
{
    struct memcached_conn *client = client_of(conn);
    struct kv_pipeline *pipeline = &client->pipeline;
    int status = 0;

    pipeline->n_writes -= request->op.cls == KV_COMMAND_WRITE;
    pipeline->n_reads -= request->op.cls != KV_COMMAND_WRITE;
    client->n_claimers -= call_of(request)->claim_terms != 0;
    kv_pipeline_leave_session(pipeline);
    if (!kv_conn_is_open(conn)) {
        return;
    }
    if (call_of(request)->outcome != KV_MEMCACHED_GOES_ON) {
        status = kv_answer_order_end(&pipeline->order, request->id, &conn->out);
        kv_pipeline_hold(pipeline);
    }
    wake(conn, status);
    if (client->closes && n_places(client) == 0) {
        kv_conn_end(conn);
    }
}

/* While a command is in progress, the client would take an error for the answer to it. */
static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    if (kv_conn_is_open(conn) && n_places(client_of(conn)) == 0) {
        kv_conn_put(conn, kv_memcached_write_error(error->message, &conn->out.small));
    }
}

/* The commands in progress may still need further requests. */
static void end_after_answers(struct kv_conn *conn)
{
    client_of(conn)->closes = true;
    if (n_places(client_of(conn)) == 0) {
        kv_conn_end(conn);
    }
}

/* The protocol has no word for it. */
static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    (void)status;
    (void)message;
    (void)leader_address;
    end_after_answers(conn);
}

static void end(struct kv_conn *conn)
{
    kv_pipeline_end(&client_of(conn)->pipeline);
}

static size_t trim(struct kv_conn *conn, size_t keep_bytes)
{
    return kv_answer_order_trim(&((struct memcached_conn *)conn)->pipeline.order, keep_bytes);
}

static const struct kv_protocol protocol = {
    .users = "clients of memcached",
    .listen_option = "client-listen",
    .greeting_name = "command",
    .message_name = "command",
    .message_bytes_max = KV_VALUE_BYTES_MAX + KV_MEMCACHED_GET_LINE_BYTES_MAX,
    .unread_bytes_max = KV_CONNECTION_OUT_BYTES_MAX,
    .conn_bytes = sizeof(struct memcached_conn),
    .is_patient = true,
    .waits_for_permits = true,
    .checks_login = true,
    .open = on_open,
    .take = take,
    .answer = answer,
    .refuse = refuse,
    .goodbye = goodbye,
    .half_close = end_after_answers,
    .end = end,
    .done = done,
    .tick = tick,
    .trim = trim,
    .deinit = on_deinit,
    .reply_size = kv_memcached_reply_size,
    .reply = render,
    .reply_packed = kv_pipeline_render_packed,
};

static bool is_on(const struct kv_config *config)
{
    return config->speaks_memcached;
}

const struct kv_api kv_api_memcached = {
    .name = "memcached",
    .is_on = is_on,
    .off_message = "this is memcached's protocol, and the option protocols lacks it",
    .protocol = &protocol,
    .first_bytes = KV_DETECTED_TEXT,
    .server_bytes = sizeof(struct kv_memcached_tally),
    .thread_bytes = sizeof(struct kv_memcached_tally),
};
