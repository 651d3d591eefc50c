/* Clients of redis. pipeline.h keeps their commands and answers in order, and
 * docs/internals/redis.md describes the way of a command. */
#include "common/inline.h"
#include "common/math/min_max.h"
#include "server/api/redis/resp_conn.h"

#include "server/config/config.h"

#include <string.h>

enum {
    /* Of the machine: transient messages and keyspace events; Compare.absent_since. */
    CHANNELS_VERSION = 10,
    ABSENT_SINCE_VERSION = 12,
};

static struct resp_conn *resp_of(struct kv_conn *conn)
{
    return (struct resp_conn *)conn;
}

/* ---------------------------------------------------------------- life */

static void on_open(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_resp_server *shared = kv_resp_server_of(conn->thread->server);

    kv_redis_client_init(&resp->client, &shared->host, conn->client.id);
    resp->client.is_of_sentinel = conn->api == &kv_api_sentinel;
    resp->tally = &kv_resp_thread_of(conn->thread)->tally;
    kv_pipeline_open(conn, &resp->pipeline, &kv_resp_pipeline_ops);
    kv_buf_init(&resp->early, KV_CHANNEL_UNREAD_BYTES_MAX);
    kv_buf_init(&resp->mail.items, KV_CHANNEL_UNREAD_BYTES_MAX);
}

static void on_deinit(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    if (resp->paused.call) {
        kv_net_batch_recycle(resp->paused.batch);
    }
    if (resp->sync) {
        kv_resp_sync_fail(resp, kv_slice_str("the connection has ended"));
    }
    kv_resp_end_claim(resp);
    kv_resp_dialog_forget(resp);
    kv_buf_deinit(&resp->early);
    kv_pipeline_deinit(conn);
    kv_redis_client_deinit(&resp->client);
}

/* ---------------------------------------------------------------- in */

/* What the connection gets without a command. */
static void push_news(struct resp_conn *resp)
{
    kv_resp_push_early(resp);
    if (resp->follows_leader) {
        kv_resp_tell_leader(resp);
    }
    if (resp->client.is_monitor && kv_pipeline_is_idle(&resp->conn) &&
        kv_conn_is_open(&resp->conn)) {
        kv_conn_put(&resp->conn,
                    kv_redis_monitor_take(
                        &resp->client, kv_conn_unread_bytes(&resp->conn), &resp->conn.out.small));
    }
}

static void tick(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    conn->thread->now_ns = conn->thread->server->options.now_ns();
    kv_resp_note_usage(resp);
    kv_resp_recheck(resp);
    kv_resp_tracking_tick(resp);
    if (resp->client.is_killed) {
        kv_conn_close(conn);
    }
    if (!kv_conn_is_open(conn)) {
        return;
    }
    if (!kv_pipeline_blocked(conn) && kv_resp_is_paused(resp)) {
        kv_net_thread_tick_fast(conn->thread);
    } else if (kv_pipeline_blocked(conn) && resp->client.unblock != KV_REDIS_STAYS_BLOCKED) {
        kv_pipeline_unblock(conn);
    }
    kv_pipeline_tick(conn);
    push_news(resp);
}

/* Tells whether the core may be asked. False: the answer is written. */
static bool check(struct resp_conn *resp, struct kv_redis_call *call)
{
    const struct kv_decoded_request *verdict = kv_pipeline_check(&resp->conn, call->request);

    if (verdict->status != 0) {
        kv_redis_refuse(call, verdict->status, verdict->error.message, verdict->limit);
    }
    return verdict->status == 0 &&
           !(resp->conn.thread->shards && kv_resp_redirect_alone(resp, call));
}

/* Asks the core, now or when the commands before are answered. KV_NO_MEMORY, KV_BUSY. */
static KV_INLINE int ask(struct resp_conn *resp,
                         struct kv_net_batch *batch,
                         struct kv_redis_call *call,
                         struct kv_slice *rest)
{
    struct kv_pipeline_command *command = kv_resp_command(batch, call);
    const bool blocks = resp->pipeline.blocks; /* check() has found that */
    int status = command ? kv_resp_track(resp, command, call) : KV_NO_MEMORY;

    status = status ? status : kv_pipeline_ask(&resp->conn, command, rest);
    if (blocks) {
        /* Nothing joins it. */
        (void)!kv_net_thread_batch_alone(resp->conn.thread);
    }
    return status;
}

static KV_APART void tell_new_status(const struct kv_node_status *status,
                                     struct kv_redis_client *client)
{
    const uint32_t version = status->awaits_version ? KV_MACHINE_VERSION : status->machine_version;

    client->machine_version = version;
    client->lacks_channels = version < CHANNELS_VERSION;
    client->lacks_absent_since = version < ABSENT_SINCE_VERSION;
    client->lacks_json = version < KV_JSON_VERSION;
    client->version = version < 11 ? KV_REDIS_VERSION_BEFORE_11 : KV_REDIS_VERSION;
    /* No node looks into a compressed transaction for fields that are too new. So a translation
     * sets a field of a later version only if that version is active. */
    client->allowance_bytes =
        status->machine_version >= KV_SINCE_LARGE_MULTI ? status->allowance_bytes : 0;
    client->is_loading = !status->has_caught_up;
}

/* Gives the client what its commands must know of the node. */
static void tell_status(struct resp_conn *resp)
{
    struct kv_net_thread *thread = resp->conn.thread;
    const struct kv_node_status *status = kv_net_thread_status(thread);
    struct kv_redis_client *client = &resp->client;

    if (resp->told_status != thread->status_version + UINT64_C(1)) {
        resp->told_status = thread->status_version + UINT64_C(1);
        tell_new_status(status, client);
    }
    client->shard_mode =
        (uint8_t)(thread->shards ? thread->shards->mode : KV__SHARD_MODE__SHARDS_OFF);
    client->is_wide =
        status->settings.redis_wide && client->shard_mode == KV__SHARD_MODE__SHARDS_OFF;
}

/* Translates a command, and does what it changes of client tracking. NULL: no memory. */
static KV_INLINE struct kv_redis_call *translate(struct resp_conn *resp,
                                                 struct kv_net_batch **batch,
                                                 const struct kv_redis_words *words,
                                                 struct kv_redis_out *out)
{
    const size_t before = out->to->size;
    struct kv_redis_call *call = resp->paused.call;
    struct kv_error error;

    tell_status(resp);
    resp->client.pause_ns = resp->conn.thread->now_ns + KV_NET_SLICE_NS;
    if (call) {
        kv_redis_translate_more(call, out);
    } else {
        resp->was_paused = kv_resp_is_paused(resp);
        call = kv_redis_translate(&resp->client, &(*batch)->arena, words, out);
    }
    if (call && (call->is_partial || (call->step && call->has_asked_for_place))) {
        return call;
    }
    /* What a large pop keeps of other commands is little beside its own memory. */
    if (call && call->request && kv_command_waits(call->request) &&
        words->bytes.size <= KV_COPY_BYTES_MAX) {
        const bool is_silent = call->is_silent;

        call = kv_resp_translate_pop(resp, words, out, batch);
        if (call) {
            call->is_silent = is_silent;
        }
    }
    if (call && resp->client.tracking.has_caching) {
        kv_redis_tracking_step(call);
    }
    if (call && kv_resp_tracking_update(resp, *batch, &error) != 0) {
        /* Only the answer to CLIENT TRACKING itself can say that nothing is tracked. */
        if (!call->command || strcmp(kv_redis_name_of_command(call), "client|tracking") != 0) {
            resp->client.closes = true;
        } else {
            out->to->size = before;
            kv_redis_refuse(call, error.status, error.message, "");
        }
    }
    return call;
}

void kv_resp_pause(struct resp_conn *resp, const struct resp_paused *paused)
{
    resp->paused = *paused;
    kv_pipeline_hold_batch(paused->batch);
    (void)kv_net_batch_charge(paused->batch);
    kv_conn_yield(&resp->conn);
}

static bool is_slice_over(const struct resp_conn *resp)
{
    return resp->conn.thread->server->options.now_ns() >= resp->client.pause_ns;
}

/* One command, and those of *rest that go with it. What it answers at once goes out, or is held
 * until its turn. */
static KV_INLINE int run(struct resp_conn *resp,
                         struct kv_net_batch *batch,
                         const struct kv_redis_words *words,
                         struct kv_slice *rest)
{
    struct kv_buf *to = kv_pipeline_begin_answer(&resp->conn);
    const size_t before = to->size;
    /* The input of a paused command is consumed, so `rest` is empty. */
    const bool has_more_input = resp->paused.call && resp->conn.in_start < resp->conn.in.size;
    struct kv_redis_out out = {.to = to};
    struct kv_redis_call *call = translate(resp, &batch, words, &out);

    resp->paused.call = NULL;
    if (!call) {
        return KV_NO_MEMORY;
    }
    if (call->is_partial) {
        kv_resp_pause(resp, &(struct resp_paused){call, batch, *words});
        return 0;
    }
    if (call->step && call->has_asked_for_place && call->has_run) {
        return kv_resp_dialog_begin(resp, batch, call, words);
    }
    if (call->is_long || (!call->request && is_slice_over(resp))) {
        kv_conn_yield(&resp->conn);
    }
    atomic_store_explicit(&resp->client.spoke_ns, resp->conn.thread->now_ns, memory_order_relaxed);
    atomic_store_explicit(&resp->client.shown, call->command, memory_order_relaxed);
    resp->began_pause = call->has_client_pause && !resp->was_paused && call->request;
    kv_stats_add(&resp->conn.thread->stats.requests, 1);
    kv_redis_monitor(call);
    if (resp->conn.thread->shards &&
        (rest->size > 0 || resp->client.in_multi || !kv_pipeline_is_idle(&resp->conn))) {
        kv_resp_note_pipelined(resp, call);
    }
    /* A larger command has no copy, and is gone from the input. */
    if (call->is_secret && words->bytes.size <= KV_COPY_BYTES_MAX) {
        kv_login_cleanse_input(&resp->conn,
                               kv_slice_of(rest->data - words->bytes.size, words->bytes.size));
    }
    if (call->request && call->step) {
        return kv_resp_dialog_begin(resp, batch, call, words);
    }
    if (call->topics != KV_REDIS_LEAVES_TOPICS) {
        kv_resp_count(resp, call, kv_slice_of(NULL, 0), 0);
        return kv_resp_change_topics(resp, batch, call);
    }
    if (call->request && check(resp, call)) {
        return kv_resp_sync_is_wanted(resp, call) ? kv_resp_sync_begin(resp, batch, call, rest)
                                                  : ask(resp, batch, call, rest);
    }
    if (to->size > before) {
        kv_resp_count(resp, call, kv_slice_of(to->data + before, to->size - before), 0);
    }
    if (rest->size > 0 || has_more_input) {
        kv_resp_spare(resp, call);
    }
    kv_resp_conclude(resp, call, words);
    if (call->is_silent) {
        to->size = before;
        return out.status;
    }
    return out.status ? out.status : kv_pipeline_end_answer(&resp->conn, to, before);
}

static KV_APART int run_paused(struct resp_conn *resp)
{
    const struct resp_paused paused = resp->paused;
    struct kv_slice nothing = kv_slice_str("");
    const int status = paused.call->topics != KV_REDIS_LEAVES_TOPICS
                           ? kv_resp_change_topics(resp, paused.batch, paused.call)
                           : run(resp, paused.batch, &paused.words, &nothing);

    kv_net_batch_recycle(paused.batch);
    kv_resp_tracking_cancel_former(resp);
    return status;
}

/* Tells whether the input waits for something that the pipeline does not know. */
static bool is_held(const struct resp_conn *resp)
{
    const struct kv_redis_call *paused = resp->paused.call;

    if (resp->client.is_killed || resp->is_leaving) {
        return true;
    }
    return paused ? (paused->topics != KV_REDIS_LEAVES_TOPICS || paused->is_reset) &&
                        kv_pipeline_has_sent(&resp->conn)
                  : resp->early.size > 0 && kv_resp_holds_messages(resp);
}

static bool may_take(const struct resp_conn *resp)
{
    return kv_pipeline_may_take(&resp->conn) && !resp->client.closes && !is_held(resp);
}

/* Continues the commands that were taken and have not gone yet. */
static int go_on(struct resp_conn *resp)
{
    const int status = kv_pipeline_send_queued(&resp->conn);

    if (resp->early.size > 0) {
        kv_resp_push_early(resp);
    }
    return status == 0 && resp->paused.call && may_take(resp) ? run_paused(resp) : status;
}

/* Runs a command of *size bytes at the front of `in`. Adds the size of those that go with it. */
static KV_INLINE int take_words(struct resp_conn *resp,
                                struct kv_net_batch *batch,
                                const struct kv_redis_words *words,
                                struct kv_slice in,
                                int64_t *size)
{
    struct kv_slice rest = kv_slice_after(in, (size_t)*size);
    int status = 0;

    if (resp->client.address[0] == '\0') {
        kv_resp_note_address(resp);
    }
    if (words->bytes.data == in.data) {
        status = kv_conn_keep_input(&resp->conn, &batch->arena, &rest);
    }
    status = status ? status : run(resp, batch, words, &rest);
    *size = (int64_t)(in.size - rest.size);
    kv_resp_tracking_cancel_former(resp);
    return status == 0 && resp->dialog.call ? kv_pipeline_send_queued(&resp->conn) : status;
}

/* The node holds such a command once, and some of the clients' share stays for the others. */
static uint64_t long_bytes_max(struct kv_net_thread *thread)
{
    return kv_net_thread_status(thread)->machine_version >= KV_SINCE_STAGED_WRITES
               ? kv_min_u64(kv_budget_client_share() / 8 * 7, KV_REDIS_LONG_BYTES_MAX)
               : 0;
}

/* Returns as kv_redis_read(), and 0 for an EXEC that waits. */
static KV_INLINE int64_t read_command(struct resp_conn *resp,
                                      struct kv_slice in,
                                      struct kv_arena *arena,
                                      struct kv_redis_words *ret_words,
                                      struct kv_error *ret_error)
{
    struct kv_redis_reader *reader = &resp->reader;
    struct kv_buf *input = &resp->conn.in;
    int64_t size;

    reader->borrows = true;
    reader->is_stranger = resp->client.is_stranger;
    if (reader->at == 0) {
        reader->long_bytes_max = resp->client.long_bytes_max = long_bytes_max(resp->conn.thread);
    }
    size = kv_redis_read(reader, in, arena, ret_words, ret_error);
    /* The buffer doubles up to its maximum, and its capacity counts against the clients' share. */
    if (size == 0 && reader->awaited_bytes > KV_REQUEST_BYTES_MAX) {
        input->max_size = kv_max_size(input->capacity, reader->awaited_bytes + KV_MIB);
    }
    return size > 0 && resp->client.in_multi && ret_words->n == 1 &&
                   kv_resp_exec_waits(resp, ret_words)
               ? 0
               : size;
}

/* As take_words(), on a thread without a node. *size is 0 for a command that waits. */
static KV_APART int take_while_loading(struct resp_conn *resp,
                                       struct kv_net_batch *batch,
                                       const struct kv_redis_words *words,
                                       struct kv_slice in,
                                       int64_t *size)
{
    switch (kv_resp_judge_loading(resp, words)) {
    case KV_RESP_RUNS:
        return take_words(resp, batch, words, in, size);
    case KV_RESP_REFUSED:
        return kv_pipeline_answer(
            &resp->conn, kv_slice_str("-LOADING Redis is loading the dataset in memory\r\n"));
    case KV_RESP_WAITS:
        break;
    }
    *size = 0;
    return 0;
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct resp_conn *resp = resp_of(conn);
    int64_t size = 0;
    int status;

    kv_resp_find_user(resp);
    status = go_on(resp);
    if (in.size == 0 && (resp->spared.n > 0 || resp->lacks_watch) &&
        !kv_pipeline_has_queued(conn) && !resp->paused.call && !resp->client.in_multi) {
        resp->spared.n = 0;
        resp->lacks_watch = false;
    }
    if (status == 0 && may_take(resp) && !conn->yields && !resp->dialog.call &&
        !(resp->client.users.are_loading && in.size > 0 && !conn->thread->is_loading &&
          kv_pipeline_waits_for_users(conn))) {
        struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);
        struct kv_redis_words words = {0};

        size = batch ? read_command(resp, in, &batch->arena, &words, ret_error) : 0;
        if (size < 0) {
            return size;
        }
        if (size > 0 && words.n > 0) {
            status = conn->thread->is_loading ? take_while_loading(resp, batch, &words, in, &size)
                                              : take_words(resp, batch, &words, in, &size);
        } else if (!batch) {
            status = KV_NO_MEMORY;
        }
    }
    kv_resp_settle_claim(resp);
    if (resp->client.closes) {
        kv_pipeline_close(conn);
    }
    size = kv_pipeline_end_take(conn, status ? status : size, ret_error);
    conn->is_busy = conn->is_busy || is_held(resp);
    if (size == 0 || conn->is_busy) {
        kv_resp_note_usage(resp);
    }
    return size;
}

/* ---------------------------------------------------------------- out */

static KV_APART void
take_item(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    if (answer->cause) {
        kv_resp_push_after(resp, answer->cause->id);
    }
    if (answer->request->op.listens < KV_LISTENS_TO_READ_KEYS) {
        kv_resp_topic_item(resp, answer, bytes);
    } else {
        /* It may go to another connection, or nowhere. */
        answer->is_counted = false;
        kv_net_room_make(resp->conn.room, answer->size, 0, resp->conn.thread->server);
        kv_resp_tracker_item(resp, answer, bytes);
    }
    /* Answers to SUBSCRIBE may have been all that the connection has waited for. */
    kv_pipeline_wake(&resp->conn);
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct resp_conn *resp = resp_of(conn);
    const struct kv_redis_call *call = answer->request->owner;

    if (answer->request->is_subscription) {
        take_item(resp, answer, bytes);
        return;
    }
    if (answer->code == KV__CODE__PERMISSION && kv_conn_is_open(conn) && !call->step &&
        !call->group) {
        kv_resp_find_user(resp);
        kv_redis_note_refusal(call);
    }
    if (resp->sync && answer->code == KV__CODE__OK) {
        kv_resp_sync_piece(resp, answer, bytes);
    } else if (kv_resp_is_blocked(conn, answer->request) && kv_conn_is_open(conn)) {
        kv_resp_end_pop(resp, answer, bytes);
    } else {
        kv_pipeline_receive(conn, answer, bytes);
    }
}

static KV_APART void end_subscription(struct resp_conn *resp, const struct kv_net_request *request)
{
    struct kv_conn *conn = &resp->conn;

    if (request->op.listens < KV_LISTENS_TO_READ_KEYS) {
        kv_resp_topic_done(resp, request);
    } else {
        kv_resp_tracker_done(resp, request);
    }
    kv_pipeline_wake(conn);
    if (conn->last_word && kv_conn_is_open(conn)) {
        kv_conn_put(conn, 0); /* it ends with its last op */
    }
}

static void done(struct kv_conn *conn, struct kv_net_request *request)
{
    struct resp_conn *resp = resp_of(conn);

    if (request->is_subscription) {
        end_subscription(resp, request);
        return;
    }
    if (kv_resp_is_blocked(conn, request)) {
        resp->client.is_blocked = false;
    }
    kv_pipeline_done(conn, request);
    kv_resp_settle_claim(resp);
    if (resp->early.size > 0) {
        kv_resp_push_early(resp);
    }
}

static void more(struct kv_conn *conn, size_t stream_bytes)
{
    kv_net_room_make(conn->room, stream_bytes, 0, conn->thread->server);
}

static void write_error(struct kv_conn *conn, const char *message)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_redis_out out = {.to = &conn->out.small, .protocol = resp->client.protocol};

    if (kv_conn_is_open(conn) && kv_pipeline_is_in_pieces(conn)) {
        const size_t at = (out.to = kv_pipeline_begin_answer(conn))->size;

        kv_redis_write_error(&out, "ERR %s", message);
        kv_conn_put(conn, out.status ? out.status : kv_pipeline_end_answer(conn, out.to, at));
    } else if (kv_conn_is_open(conn)) {
        kv_redis_write_error(&out, "ERR %s", message);
        kv_conn_put(conn, out.status);
    }
}

static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    /* A certificate has ended. The client would take the error for the answer to a command in
     * progress, which may be done. */
    if (error->status == KV_UNAUTHENTICATED && !kv_pipeline_is_idle(conn)) {
        kv_conn_close(conn);
        return;
    }
    write_error(conn, error->message);
}

/* The long reads of a client that has gone end. */
static void end(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    if (conn->closing) {
        atomic_store_explicit(&conn->room->listener.has_gone, true, memory_order_relaxed);
    }
    kv_pipeline_end(conn);
    if (conn->closing && resp->client.slices) {
        kv_resp_find_user(resp);
        kv_redis_abandon(&resp->client);
    }
    kv_resp_leave_topics(resp);
    kv_resp_tracking_leave(resp);
}

static size_t trim(struct kv_conn *conn, size_t keep_bytes)
{
    struct resp_conn *resp = resp_of(conn);

    return kv_pipeline_trim(conn, keep_bytes) + resp->client.queued.capacity +
           resp->client.watched.capacity + resp->client.listed.capacity + resp->early.capacity +
           resp->dialog.answer.capacity + kv_redis_partial_bytes(&resp->client);
}

/* With the head of a word that would be too much. */
#define MESSAGE_BYTES_MAX (KV_REQUEST_BYTES_MAX + KV_REDIS_LINE_BYTES_MAX)
#define PROTOCOL                                                                                  \
    .message_bytes_max = MESSAGE_BYTES_MAX, .conn_bytes = sizeof(struct resp_conn),               \
    KV_PIPELINE_PROTOCOL, .has_many_subscriptions = true, .open = on_open, .take = take,          \
    .answer = answer, .more = more, .refuse = refuse, .end = end, .done = done, .tick = tick,     \
    .trim = trim, .deinit = on_deinit, .reply_size = kv_resp_reply_size, .reply = kv_resp_render, \
    .name_command = kv_resp_name_command, .pieces_use = kv_resp_pieces_use,                       \
    .stream_item = kv_resp_render_item

const struct kv_protocol kv_protocol_redis = {
    .users = "clients of redis",
    .listen_option = "redis-listen",
    PROTOCOL,
};

const struct kv_protocol kv_protocol_sentinel = {
    .users = "clients of a Redis Sentinel",
    .listen_option = "sentinel-listen",
    PROTOCOL,
};
