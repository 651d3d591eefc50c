/* Clients of memcached. pipeline.h keeps their commands and answers in order, and
 * docs/internals/memcached.md describes the way of a command. */
#include "server/api/memcached/conn.h"
#include "common/format.h"

#include "server/config/config.h"

#include <string.h>

/* An older cluster would refuse a whole group for one member with flags. */
enum { GROUPS_VERSION = 10 };

static struct memcached_conn *client_of(struct kv_conn *conn)
{
    return (struct memcached_conn *)conn;
}

static void describe(struct kv_pipeline_command *command, struct kv_memcached_call *call)
{
    command->request.owner = call;
    command->asked = call->request;
    command->sent_bytes = (uint32_t)call->sent_bytes;
    command->terms = call->claim_terms;
    command->is_alone = call->is_alone;
}

/* Takes NULL for the call. NULL: no memory. */
static struct kv_pipeline_command *new_command(struct kv_net_batch *batch,
                                               struct kv_memcached_call *call)
{
    struct kv_pipeline_command *command = call ? kv_pipeline_command_new(batch) : NULL;

    if (command) {
        describe(command, call);
    }
    return command;
}

/* ---------------------------------------------------------------- groups */

static bool may_group(struct kv_conn *conn, const struct kv_pipeline_command *first)
{
    return client_of(conn)->reader.skip_bytes == 0 &&
           kv_memcached_may_group(first->request.owner) &&
           kv_net_thread_status(conn->thread)->machine_version >= GROUPS_VERSION;
}

static size_t look_ahead(struct kv_conn *conn,
                         const struct kv_pipeline_command *first,
                         struct kv_slice in,
                         void **ret_call,
                         const Kv__Request **ret_request)
{
    struct memcached_conn *client = client_of(conn);
    struct kv_memcached_reader reader = client->reader;
    struct kv_memcached_call *call = NULL;

    if (kv_memcached_take(&reader, &client->host, in, &first->request.batch->arena, &call) <= 0 ||
        reader.skip_bytes > 0 || !kv_memcached_may_group(call)) {
        return 0;
    }
    *ret_call = call;
    *ret_request = call->request;
    return call->sent_bytes;
}

static bool
group(struct kv_conn *conn, struct kv_pipeline_command *first, void *const *calls, uint32_t n)
{
    struct kv_memcached_call *members[KV_PIPELINE_GROUP_MAX];
    struct kv_memcached_call *whole;

    memcpy(members, calls, n * sizeof *calls);
    whole = kv_memcached_group(members, n, &client_of(conn)->host, &first->request.batch->arena);
    if (whole) {
        describe(first, whole);
    }
    return whole;
}

static int split(struct kv_conn *conn, const struct kv_pipeline_command *refused)
{
    const struct kv_memcached_call *whole = refused->request.owner;
    int status = 0;

    kv_memcached_ungroup(whole);
    for (uint32_t i = 0; i < whole->n_members && status == 0; i++) {
        struct kv_pipeline_command *member = new_command(refused->request.batch, whole->members[i]);

        status = member ? kv_pipeline_split(conn, member, whole->n_members) : KV_NO_MEMORY;
    }
    return status;
}

/* ---------------------------------------------------------------- answers */

static int
render(const struct kv_net_request *request, const Kv__Reply *reply, size_t size, struct kv_buf *to)
{
    struct kv_memcached_call *call = request->owner;
    Kv__Reply doubt;

    (void)size;
    call->pieces = request->op.pieces;
    return kv_memcached_render(call, kv_pipeline_certain_reply(&request->op, reply, &doubt), to);
}

static enum kv_pieces_use pieces_use(const struct kv_net_request *request)
{
    const struct kv_memcached_call *call = request->owner;

    return call->takes_pieces ? KV_PIECES_STRINGS : KV_PIECES_NONE;
}

static void name_command(const struct kv_net_request *request,
                         char name[KV_COMMAND_NAME_BYTES],
                         uint64_t *ret_bytes)
{
    const struct kv_memcached_call *call = request->owner;
    const bool is_group = call->n_members > 0;

    kv_format(name,
              KV_COMMAND_NAME_BYTES,
              "%s%s",
              is_group ? call->members[0]->name : call->name,
              is_group ? "+" : "");
    *ret_bytes = is_group ? *ret_bytes : call->sent_bytes;
}

/* NULL: no memory. */
static struct kv_pipeline_command *
next_command(struct kv_conn *conn, const struct kv_memcached_call *former, struct kv_slice bytes)
{
    struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);

    return new_command(
        batch,
        batch ? kv_memcached_continue(former, &client_of(conn)->host, bytes, &batch->arena) : NULL);
}

static int
follow_up(struct kv_conn *conn, struct kv_pipeline_command *former, struct kv_slice bytes)
{
    struct kv_pipeline_command *next = next_command(conn, former->request.owner, bytes);

    if (!next) {
        return KV_NO_MEMORY;
    }
    kv_pipeline_follow_up(conn, former, next);
    return 0;
}

/* No command was taken after the former piece, so the next place follows its answer. */
static int queue_next_piece(struct kv_conn *conn, const struct kv_memcached_call *former)
{
    struct kv_pipeline_command *next = next_command(conn, former, kv_slice_of(NULL, 0));
    uint64_t place;
    const int status = next ? kv_pipeline_open_place(conn, &place) : KV_NO_MEMORY;

    if (status == 0) {
        kv_pipeline_queue(conn, next, place);
    }
    return status;
}

/* A piece of a dump waits until the socket has taken the output before it. */
static bool is_paused(struct kv_conn *conn, const struct kv_pipeline_command *command)
{
    const struct kv_memcached_call *call = command->request.owner;

    return call->is_dump && (kv_pipeline_holds_answers(conn) || kv_pipeline_waits_for_socket(conn));
}

static void send_last_answer_if_due(struct kv_conn *conn)
{
    const struct memcached_conn *client = client_of(conn);
    const struct kv_buf *answer = &client->last_answer;

    if (answer->size > 0 && kv_conn_is_open(conn) && !conn->last_word &&
        (client->last_place == 0 || kv_pipeline_has_left(conn, client->last_place - 1))) {
        kv_conn_put(conn, kv_buf_append(&conn->out.small, answer->data, answer->size));
        kv_conn_end(conn);
    }
}

/* Ends the connection with the error of a quiet get. Dalli takes that error for the end of its
 * multi-get, and would take the values after it for those of its next keys. */
static int
end_with(struct kv_conn *conn, struct kv_pipeline_command *command, struct kv_slice error)
{
    struct memcached_conn *client = client_of(conn);
    int status;

    command->goes_on = true; /* its open place holds the later answers back */
    client->last_place = command->request.id;
    kv_buf_clear(&client->last_answer);
    status = kv_buf_append(&client->last_answer, error.data, error.size);
    kv_pipeline_close(conn);
    send_last_answer_if_due(conn);
    return status;
}

static void on_done(struct kv_conn *conn, struct kv_net_request *request)
{
    kv_pipeline_done(conn, request);
    send_last_answer_if_due(conn);
}

static int
conclude(struct kv_conn *conn, struct kv_pipeline_command *command, struct kv_slice *answer)
{
    const struct kv_memcached_call *call = command->request.owner;

    if (client_of(conn)->last_answer.size > 0 &&
        command->request.id > client_of(conn)->last_place) {
        answer->size = 0;
        return 0;
    }
    if (call->outcome == KV_MEMCACHED_GOES_ON) {
        return follow_up(conn, command, *answer);
    }
    if (call->outcome == KV_MEMCACHED_PARTIAL) {
        return queue_next_piece(conn, call);
    }
    if (call->outcome == KV_MEMCACHED_SPLIT) {
        return split(conn, command);
    }
    if (call->outcome == KV_MEMCACHED_FAILED && call->form.hides_miss) {
        return end_with(conn, command, *answer);
    }
    if (call->outcome == KV_MEMCACHED_FAILED && call->is_partial) {
        kv_memcached_abandon(&client_of(conn)->reader);
    }
    if (call->outcome == KV_MEMCACHED_FAILED && (call->closes || kv_login_has_ended(conn))) {
        kv_pipeline_close(conn);
    }
    kv_memcached_tally_add(client_of(conn)->tally, call);
    return 0;
}

/* ---------------------------------------------------------------- the connection */

static void on_open(struct kv_conn *conn)
{
    static const struct kv_pipeline_ops ops = {.conclude = conclude,
                                               .is_paused = is_paused,
                                               .sets_is_short = true,
                                               .may_group = may_group,
                                               .look_ahead = look_ahead,
                                               .group = group};
    struct memcached_conn *client = client_of(conn);

    client->host.prefix = kv_slice_str(conn->thread->server->options.config->memcached_prefix);
    client->host.is_binary = kv_memcached_is_binary(kv_buf_slice(&conn->in));
    kv_buf_init(&client->last_answer, KV_CONTROL_FRAME_BYTES_MAX);
    client->tally = kv_api_thread_state(conn->thread, &kv_api_memcached);
    kv_pipeline_open(conn, &client->pipeline, &ops);
}

static void deinit(struct kv_conn *conn)
{
    kv_buf_deinit(&client_of(conn)->last_answer);
    kv_pipeline_deinit(conn);
}

static int ask(struct kv_conn *conn,
               struct kv_net_batch *batch,
               struct kv_memcached_call *call,
               struct kv_slice *rest)
{
    struct kv_pipeline_command *command = new_command(batch, call);

    (void)kv_pipeline_check(conn, call->request);
    return command ? kv_pipeline_ask(conn, command, rest) : KV_NO_MEMORY;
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
    rest = kv_slice_after(in, (size_t)size);
    kv_stats_add(&client->conn.thread->stats.requests, 1);
    if (call->action == KV_MEMCACHED_ASK) {
        status = ask(&client->conn, batch, call, &rest);
    } else {
        kv_pipeline_hold_batch(batch);
        status = kv_memcached_conn_run(client, call, kv_slice_of(in.data, (size_t)size));
        kv_net_batch_recycle(batch);
    }
    return status ? status : rest.data - in.data;
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct memcached_conn *client = client_of(conn);
    int64_t size = 0;

    if (in.size > 0 || kv_pipeline_has_queued(conn)) {
        kv_memcached_conn_refresh(client);
        size = kv_pipeline_send_queued(conn);
    }
    if (size == 0 && in.size > 0 && kv_pipeline_may_take(conn) &&
        !(client->host.is_stranger && kv_memcached_conn_holds_stranger(client, in))) {
        size = take_command(client, in);
    }
    return kv_pipeline_end_take(conn, size, ret_error);
}

/* While a command is in progress, the client would take an error for the answer to it. */
static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    const struct kv_memcached_form form =
        kv_memcached_form_of(&client_of(conn)->host, kv_slice_of(NULL, 0));

    if (kv_conn_is_open(conn) && kv_pipeline_is_idle(conn)) {
        kv_conn_put(conn, kv_memcached_write_error(form, error->message, &conn->out.small));
    }
}

static const struct kv_protocol protocol = {
    .users = "clients of memcached",
    .listen_option = "client-listen",
    .message_bytes_max = KV_MEMCACHED_GET_LINE_BYTES_MAX,
    .conn_bytes = sizeof(struct memcached_conn),
    KV_PIPELINE_PROTOCOL,
    .open = on_open,
    .take = take,
    .answer = kv_pipeline_receive,
    .refuse = refuse,
    .half_close = kv_pipeline_close,
    .end = kv_pipeline_end,
    .done = on_done,
    .tick = kv_pipeline_tick,
    .trim = kv_pipeline_trim,
    .deinit = deinit,
    .reply_size = kv_memcached_reply_size,
    .reply = render,
    .pieces_use = pieces_use,
    .name_command = name_command,
};

static bool is_on(const struct kv_config *config)
{
    return config->speaks_memcached;
}

const struct kv_api kv_api_memcached = {
    .name = "memcached",
    .is_on = is_on,
    .is_home_only = true,
    .off_message = "this is memcached's protocol, and the option protocols lacks it",
    .protocol = &protocol,
    .first_bytes = KV_DETECTED_TEXT,
    .server_bytes = sizeof(struct kv_memcached_tally),
    .thread_bytes = sizeof(struct kv_memcached_tally),
};
