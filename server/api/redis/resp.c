/* Clients of redis. pipeline.h keeps their commands and answers in order, and
 * docs/internals/redis.md describes the way of a command. */
#include "server/api/redis/resp_conn.h"

#include "proto/pack.h"

#include <string.h>

/* Of the machine: transient messages and keyspace events. */
enum { CHANNELS_VERSION = 10 };

static struct resp_conn *resp_of(struct kv_conn *conn)
{
    return (struct resp_conn *)conn;
}

/* ---------------------------------------------------------------- life */

static void on_open(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_resp_server *shared = kv_resp_server_of(conn->thread->server);

    /* Pools open connections and say nothing for long. */
    conn->greeted = true;
    kv_redis_client_init(&resp->client, &shared->host, atomic_fetch_add(&shared->n_clients, 1) + 1);
    kv_pipeline_init(&resp->pipeline, conn, kv_redis_pack);
    kv_buf_init(&resp->early, KV_CHANNEL_UNREAD_BYTES_MAX);
    kv_buf_init(&resp->mail.items, KV_CHANNEL_UNREAD_BYTES_MAX);
}

static void forget_waiting(struct resp_conn *resp)
{
    if (resp->waiting) {
        kv_net_batch_recycle(resp->waiting_batch);
        resp->waiting = NULL;
    }
}

static void on_deinit(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    forget_waiting(resp);
    if (resp->paused.call) {
        kv_net_batch_recycle(resp->paused.batch);
    }
    kv_resp_group_forget(resp);
    kv_resp_dialog_forget(resp);
    kv_buf_deinit(&resp->early);
    kv_pipeline_deinit(&resp->pipeline);
    kv_redis_client_deinit(&resp->client);
}

/* ---------------------------------------------------------------- in */

/* By CLIENT PAUSE. */
static bool is_paused(const struct resp_conn *resp, enum kv_command_class cls)
{
    struct kv_redis_host *host = resp->client.host;

    return resp->conn.thread->now_ns <
           atomic_load(cls == KV_COMMAND_WRITE ? &host->writes_pause_ns : &host->reads_pause_ns);
}

/* Whether the command in pipeline.decoded may go to the core now. */
static bool may_go(const struct resp_conn *resp)
{
    return !is_paused(resp, resp->pipeline.decoded.cls) && kv_pipeline_may_go(&resp->pipeline);
}

/* A transaction has more than the words of its EXEC. */
static size_t bytes_of(const struct kv_redis_call *call)
{
    size_t bytes = 0;

    if (call->request->command_case == KV__REQUEST__COMMAND_TXN) {
        return call->packed_command.size > 0 ? call->packed_command.size
                                             : kv_proto_size(&call->request->base);
    }
    for (uint32_t i = 0; i < call->n_words; i++) {
        bytes += call->words[i].size;
    }
    return bytes;
}

/* As may_go(), and takes the command's permits. Without them it waits until a tick. */
static bool is_admitted(struct resp_conn *resp, const struct kv_redis_call *call)
{
    return may_go(resp) &&
           (!resp->conn.thread->login.directory->has_users_or_quotas ||
            kv_usage_take_permits(&resp->conn, &resp->pipeline.decoded, bytes_of(call)));
}

/* Takes no more until an answer has come. */
static void hold_if_needed(struct resp_conn *resp)
{
    resp->conn.is_busy = resp->waiting || resp->learns || resp->dialog.call ||
                         resp->client.closes || resp->client.is_killed ||
                         kv_answer_order_count(&resp->pipeline.order) >= KV_CONNECTION_REQUESTS_MAX;
}

/* What the connection gets without a command. */
static void push_news(struct resp_conn *resp)
{
    if (resp->follows_leader) {
        kv_resp_tell_leader(resp);
    }
    if (resp->client.is_monitor && kv_answer_order_count(&resp->pipeline.order) == 0 &&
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
    kv_resp_recheck(resp);
    if (resp->client.is_killed) {
        kv_conn_close(conn);
    } else if (resp->blocked) {
        /* The commands after the pop are not late: the server leaves them unread. */
        conn->read_ms = uv_now(conn->thread->loop);
        kv_pipeline_tend_session(&resp->pipeline, resp->client.unblock != KV_REDIS_STAYS_BLOCKED);
    } else if (resp->waiting ? may_go(resp) : resp->pipeline.awaits_users) {
        /* A pause is over, or may be. */
        resp->pipeline.awaits_users = false;
        conn->is_busy = false;
        kv_conn_put(conn, 0);
    } else if (is_paused(resp, KV_COMMAND_WRITE)) {
        kv_net_thread_tick_fast(conn->thread);
    }
    if (kv_conn_is_open(conn)) {
        push_news(resp);
    }
}

static void
let_wait(struct resp_conn *resp, struct resp_request *request, struct kv_net_batch *batch)
{
    resp->waiting = request;
    resp->waiting_batch = batch;
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
}

/* Answers a command that has its place with the error in pipeline.decoded. */
static int answer_refused(struct resp_conn *resp, const struct resp_request *request)
{
    struct kv_redis_call *call = request->call;
    struct kv_buf bytes;
    struct kv_redis_out out = {.to = &bytes, .protocol = call->protocol};
    Kv__Reply reply = KV__REPLY__INIT;
    struct kv_slice answer;

    /* PERMISSION is for a stranger from outside of open-to, and would split a group. */
    reply.code = resp->pipeline.decoded.status == KV_PERMISSION
                     ? KV__CODE__UNAUTHENTICATED
                     : (Kv__Code)-resp->pipeline.decoded.status;
    reply.message = resp->pipeline.decoded.error.message;
    kv_buf_init(&bytes, KV_REPLY_FRAME_BYTES_MAX);
    kv_redis_render(call, &reply, &out);
    answer = kv_slice_of(bytes.data, bytes.size);
    if (out.status == 0) {
        kv_resp_tally(resp, call, answer, 0);
        out.status = kv_resp_answer(resp, call, request->request.id, answer);
    }
    kv_buf_deinit(&bytes);
    kv_redis_learn(&resp->client, call);
    return out.status;
}

/* Its place is taken. KV_BUSY. */
static int submit(struct resp_conn *resp, struct resp_request *request, struct kv_net_batch *batch)
{
    const struct kv_redis_call *call = request->call;
    const struct kv_slice *last = &call->words[call->n_words - 1];
    const uint8_t *first = call->words[0].data;
    int status;

    request->request.usage.is_tentative = call->group != NULL;
    request->request.op.is_long = call->is_long;
    request->request.op.may_skip_log = call->request->command_case == KV__REQUEST__COMMAND_PUBLISH;
    status = kv_pipeline_submit(&resp->pipeline,
                                &request->request,
                                batch,
                                kv_slice_of(first, (size_t)(last->data + last->size - first)),
                                call->packed_command);
    if (status != 0) {
        return status;
    }
    if (resp->pipeline.decoded.status != 0 && call->step) {
        kv_resp_dialog_refused(resp);
        return 0;
    }
    if (resp->pipeline.decoded.status != 0) {
        return answer_refused(resp, request);
    }
    resp->learns = call->is_lesson;
    if (kv_command_waits(call->request)) {
        kv_resp_begin_pop(resp, request);
    }
    return 0;
}

static int submit_waiting(struct resp_conn *resp)
{
    struct resp_request *request = resp->waiting;
    struct kv_net_batch *batch = resp->waiting_batch;
    int status;

    if (!is_admitted(resp, request->call)) {
        return 0;
    }
    status = kv_pipeline_prepare_session(&resp->pipeline, batch);
    if (status != 0 || resp->pipeline.opens_session) {
        return status;
    }
    resp->waiting = NULL;
    kv_resp_push_early(resp);
    status = submit(resp, request, batch);
    kv_net_batch_recycle(batch);
    return status;
}

bool kv_resp_judge(struct resp_conn *resp, struct kv_redis_call *call)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);
    struct kv_decoded_request *decoded = &resp->pipeline.decoded;
    Kv__SessionStamp later = KV__SESSION_STAMP__INIT;

    kv_decoded_request_init(decoded, call->request);
    if (kv_command_waits(call->request)) {
        /* It needs a session, which it gets when it goes. */
        later.session_id = later.sequence = 1;
        call->request->session = &later;
    }
    kv_judge_request(&status->settings, false, decoded);
    call->request->session = NULL;
    return decoded->status == 0;
}

/* Whether the core may be asked. False: the answer is written. */
static bool judge(struct resp_conn *resp, struct kv_redis_call *call)
{
    const struct kv_decoded_request *decoded = &resp->pipeline.decoded;

    if (!kv_resp_judge(resp, call)) {
        kv_redis_refuse(call, decoded->status, decoded->error.message, decoded->limit);
    }
    return decoded->status == 0;
}

int kv_resp_ask_again(struct resp_conn *resp,
                      struct kv_net_batch *batch,
                      struct kv_redis_call *call,
                      uint64_t place)
{
    struct resp_request *next = kv_arena_alloc(&batch->arena, sizeof *next);

    if (!next) {
        return KV_NO_MEMORY;
    }
    *next = (struct resp_request){.request.id = place, .call = call};
    let_wait(resp, next, batch);
    resp->conn.is_busy = false;
    return 0;
}

/* Asks the core, now or when the commands before are answered. KV_NO_MEMORY, KV_BUSY. */
static int ask(struct resp_conn *resp, struct kv_net_batch *batch, struct kv_redis_call *call)
{
    struct resp_request *request = kv_arena_alloc(&batch->arena, sizeof *request);

    if (!request || kv_answer_order_add(&resp->pipeline.order) != 0) {
        return KV_NO_MEMORY;
    }
    memset(request, 0, sizeof *request);
    request->request.id = resp->pipeline.order.next - 1;
    request->call = call;
    if (resp->client.tracking.mode != KV_REDIS_TRACKS_NOTHING &&
        kv_resp_track(resp, request) != 0) {
        return KV_NO_MEMORY;
    }
    if (is_admitted(resp, call)) {
        const int status = kv_pipeline_prepare_session(&resp->pipeline, batch);

        if (status != 0 || !resp->pipeline.opens_session) {
            return status ? status : submit(resp, request, batch);
        }
    }
    let_wait(resp, request, batch);
    return 0;
}

/* Translates a command, and does what it changes of client tracking. NULL: no memory. */
static struct kv_redis_call *translate(struct resp_conn *resp,
                                       struct kv_net_batch **batch,
                                       const struct kv_redis_words *words,
                                       struct kv_redis_out *out)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);
    const size_t before = out->to->size;
    struct kv_redis_call *call = resp->paused.call;
    struct kv_error error;

    resp->client.lacks_channels =
        status->machine_version < CHANNELS_VERSION && !status->awaits_version;
    resp->client.pause_ns = resp->conn.thread->now_ns + KV_NET_SLICE_NS;
    if (call) {
        kv_redis_translate_more(call, out);
    } else {
        call = kv_redis_translate(&resp->client, &(*batch)->arena, words, out);
    }
    if (call && call->is_partial) {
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
    atomic_fetch_add_explicit(&paused->batch->references, 1, memory_order_relaxed);
    (void)kv_net_batch_charge(paused->batch);
    kv_conn_yield(&resp->conn);
}

static bool is_slice_over(const struct resp_conn *resp)
{
    return resp->conn.thread->server->options.now_ns() >= resp->client.pause_ns;
}

/* One command, and those of *rest that go with it. What it answers at once goes out, or is held
 * until its turn. */
static int run(struct resp_conn *resp,
               struct kv_net_batch *batch,
               const struct kv_redis_words *words,
               struct kv_slice *rest)
{
    const bool is_held = kv_answer_order_count(&resp->pipeline.order) > 0;
    struct kv_buf *to = is_held ? &resp->pipeline.order.held : &resp->conn.out.small;
    const size_t before = to->size;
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
    if (call->is_long || (!call->request && is_slice_over(resp))) {
        kv_conn_yield(&resp->conn);
    }
    atomic_store_explicit(&resp->client.spoke_ns, resp->conn.thread->now_ns, memory_order_relaxed);
    kv_stats_add(&resp->conn.thread->stats.requests, 1);
    kv_redis_monitor(call);
    /* A larger command has no copy, and is gone from the input. */
    if (call->is_secret && words->bytes.size <= KV_COPY_BYTES_MAX) {
        kv_login_cleanse_input(&resp->conn,
                               kv_slice_of(rest->data - words->bytes.size, words->bytes.size));
    }
    if (call->request && call->step) {
        return kv_resp_dialog_begin(resp, batch, call, words->bytes);
    }
    if (call->topics != KV_REDIS_LEAVES_TOPICS) {
        kv_redis_tally_add(
            &kv_resp_thread_of(resp->conn.thread)->tally, call, kv_slice_of(NULL, 0), 0);
        return kv_resp_change_topics(resp, batch, call);
    }
    if (call->request && judge(resp, call)) {
        const int status = ask(resp, batch, kv_resp_group(resp, call, rest));

        if (kv_command_waits(call->request)) {
            /* Nothing joins it. */
            (void)!kv_net_thread_batch_alone(resp->conn.thread);
        }
        return status;
    }
    if (to->size > before) {
        kv_redis_tally_add(&kv_resp_thread_of(resp->conn.thread)->tally,
                           call,
                           kv_slice_of(to->data + before, to->size - before),
                           0);
    }
    kv_resp_conclude(resp, call, words);
    if (call->is_silent) {
        to->size = before;
        return out.status;
    }
    if (out.status == 0 && is_held) {
        return kv_answer_order_add_held(&resp->pipeline.order, before);
    }
    if (out.status == 0 && to->size > before) {
        kv_conn_put(&resp->conn, 0);
    }
    return out.status;
}

static int run_paused(struct resp_conn *resp)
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

/* Asks for the commands that were taken and have not gone yet, as far as they may go. */
static int go_on(struct resp_conn *resp)
{
    int status = resp->waiting ? submit_waiting(resp) : resp->paused.call ? run_paused(resp) : 0;

    hold_if_needed(resp);
    while (status == 0 && resp->split.group && !resp->conn.is_busy) {
        struct kv_redis_call *call = kv_resp_group_next(resp);

        status = call ? ask(resp, resp->split.batch, call) : 0;
        hold_if_needed(resp);
    }
    return status;
}

static int64_t take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_redis_words words = {0};
    struct kv_net_batch *batch;
    int64_t size = 0;
    int status;

    kv_resp_find_user(resp);
    status = go_on(resp);
    if (status == 0 && (conn->is_busy || conn->yields || resp->blocked)) {
        return 0;
    }
    if (status == 0 && resp->client.users.are_loading && in.size > 0 &&
        kv_pipeline_waits_for_users(&resp->pipeline)) {
        return 0;
    }
    batch = status == 0 ? kv_net_thread_batch(conn->thread) : NULL;
    if (batch) {
        resp->reader.borrows = true;
        resp->reader.is_stranger = resp->client.is_stranger;
        size = kv_redis_read(&resp->reader, in, &batch->arena, &words, ret_error);
    }
    if (size > 0 && words.n > 0) {
        struct kv_slice rest = {in.data + size, in.size - (size_t)size};

        if (resp->client.address[0] == '\0') {
            kv_resp_note_address(resp);
        }
        if (words.bytes.data == in.data) {
            status = kv_conn_keep_input(conn, &batch->arena, &rest);
        }
        status = status ? status : run(resp, batch, &words, &rest);
        size = (int64_t)(in.size - rest.size);
        kv_resp_tracking_cancel_former(resp);
        if (status == 0 && resp->dialog.call) {
            status = go_on(resp);
        }
        hold_if_needed(resp);
    }
    if (resp->client.closes && kv_answer_order_count(&resp->pipeline.order) == 0) {
        kv_conn_end(conn);
    }
    return batch && status == 0
               ? size
               : kv_error_set(ret_error, KV_BUSY, "the server has no memory for a command");
}

/* ---------------------------------------------------------------- out */

static bool is_refused_group(const struct kv_redis_call *call)
{
    return call->group && call->group->is_refused;
}

void kv_resp_tally(struct resp_conn *resp,
                   const struct kv_redis_call *call,
                   struct kv_slice answer,
                   uint64_t duration_ns)
{
    if (call->group) {
        kv_resp_group_tally(resp, call->group, answer, duration_ns);
    } else {
        kv_redis_tally_add(&kv_resp_thread_of(resp->conn.thread)->tally, call, answer, duration_ns);
    }
}

int kv_resp_answer(struct resp_conn *resp,
                   const struct kv_redis_call *call,
                   uint64_t place,
                   struct kv_slice answer)
{
    return kv_pipeline_answer(
        &resp->pipeline, place, call->is_silent ? kv_slice_of(NULL, 0) : answer);
}

static void put_answer(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    const struct kv_redis_call *call = ((struct resp_request *)answer->request)->call;
    struct kv_conn *conn = &resp->conn;

    kv_resp_tally(
        resp,
        call,
        bytes,
        answer->request == resp->blocked ? 0 : conn->thread->now_ns - answer->request->arrived_ns);
    if (call->is_silent) {
        kv_conn_put(conn, 0); /* the answers that waited for it */
    } else {
        kv_pipeline_put(&resp->pipeline, answer, bytes);
    }
}

static void
put_pop_answer(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct kv_buf other;
    struct kv_redis_out out = {.to = &other, .protocol = resp->client.protocol};

    kv_buf_init(&other, KV_REPLY_FRAME_BYTES_MAX);
    kv_resp_end_pop(resp, (Kv__Code)answer->code, bytes.data[0] == '-', &out);
    put_answer(resp, answer, other.size > 0 ? kv_slice_of(other.data, other.size) : bytes);
    kv_buf_deinit(&other);
}

static void after_answer(struct resp_conn *resp, int status)
{
    struct kv_conn *conn = &resp->conn;

    kv_pipeline_hold(&resp->pipeline);
    if (status != 0) {
        kv_conn_put(conn, status);
    } else if (resp->client.closes && kv_answer_order_count(&resp->pipeline.order) == 0) {
        kv_conn_end(conn);
    } else if (resp->waiting) {
        conn->is_busy = !may_go(resp);
    } else {
        hold_if_needed(resp);
    }
}

static void take_item(struct resp_conn *resp, struct kv_net_answer *answer, struct kv_slice bytes)
{
    if (answer->request->op.listens < KV_LISTENS_TO_READ_KEYS) {
        kv_resp_topic_item(resp, answer, bytes);
    } else {
        /* It may go to another connection, or nowhere. */
        answer->is_counted = false;
        kv_net_room_make(resp->conn.room, answer->size, 0, resp->conn.thread->server);
        kv_resp_tracker_item(resp, answer, bytes);
    }
    /* Answers to SUBSCRIBE may have been all that the connection has waited for. */
    if (resp->conn.is_busy && kv_conn_is_open(&resp->conn)) {
        after_answer(resp, 0);
    }
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct resp_conn *resp = resp_of(conn);
    const struct kv_redis_call *call;

    if (answer->request->is_subscription) {
        take_item(resp, answer, bytes);
        return;
    }
    call = ((struct resp_request *)answer->request)->call;
    kv_pipeline_note_code(&resp->pipeline, answer->code);
    if (!kv_conn_is_open(conn) || kv_redis_has_piece(call) || is_refused_group(call)) {
        return;
    }
    if (call->step) {
        kv_resp_dialog_reply(resp, bytes);
        return;
    }
    if (answer->code == KV__CODE__PERMISSION) {
        kv_resp_find_user(resp);
        kv_redis_note_refusal(call);
    }
    if (answer->request == resp->blocked) {
        put_pop_answer(resp, answer, bytes);
    } else {
        put_answer(resp, answer, bytes);
    }
}

/* The next request of a command takes the place of the last. pipeline.decoded is still the
 * command's.
 */
static void ask_next_piece(struct resp_conn *resp, const struct resp_request *last)
{
    resp->pipeline.n_writes--;
    kv_pipeline_leave_session(&resp->pipeline);
    kv_redis_begin_piece(last->call);
    kv_conn_put(&resp->conn,
                kv_resp_ask_again(resp, last->request.batch, last->call, last->request.id));
}

/* Its turn is over, and so may be that of what waited for it. */
static void done(struct kv_conn *conn, struct kv_net_request *request)
{
    struct resp_conn *resp = resp_of(conn);
    const bool is_open = kv_conn_is_open(conn);
    const struct kv_redis_call *call;
    int status;

    if (request->is_subscription) {
        if (request->op.listens < KV_LISTENS_TO_READ_KEYS) {
            kv_resp_topic_done(resp, request);
        } else {
            kv_resp_tracker_done(resp, request);
        }
        if (conn->is_busy && kv_conn_is_open(conn)) {
            after_answer(resp, 0);
        }
        if (conn->last_word && kv_conn_is_open(conn)) {
            kv_conn_put(conn, 0); /* it ends with its last op */
        }
        return;
    }
    call = ((struct resp_request *)request)->call;
    if (is_open && kv_redis_has_piece(call)) {
        ask_next_piece(resp, (struct resp_request *)request);
        return;
    }
    resp->pipeline.n_writes -= request->op.cls == KV_COMMAND_WRITE;
    resp->pipeline.n_reads -= request->op.cls != KV_COMMAND_WRITE;
    if (call->step) {
        kv_pipeline_leave_session(&resp->pipeline);
        kv_resp_dialog_go_on(resp);
        return;
    }
    status = kv_answer_order_end(&resp->pipeline.order, request->id, is_open ? &conn->out : NULL);
    if (call->is_lesson) {
        kv_redis_learn(&resp->client, call);
        resp->learns = false;
    }
    if (is_open && is_refused_group(call)) {
        kv_resp_group_split(resp, call->group, request->batch);
        kv_conn_put(conn, 0);
    } else if (request != resp->blocked) {
        kv_redis_note_time(resp_of(conn)->client.host,
                           &resp->client,
                           call,
                           conn->thread->now_ns - request->arrived_ns);
    } else {
        resp->blocked = NULL;
        resp->client.is_blocked = false;
        if (is_open) {
            kv_conn_pause(conn);
        }
    }
    kv_pipeline_leave_session(&resp->pipeline);
    if (is_open) {
        after_answer(resp, status);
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

    if (kv_conn_is_open(conn)) {
        kv_redis_write_error(&out, "ERR %s", message);
        kv_conn_put(conn, out.status);
    }
}

static void refuse(struct kv_conn *conn, const struct kv_error *error)
{
    /* A certificate has ended. The client would take the error for the answer to a command in
     * progress, which may be done. */
    if (error->status == KV_UNAUTHENTICATED &&
        kv_answer_order_count(&resp_of(conn)->pipeline.order) > 0) {
        kv_conn_close(conn);
        return;
    }
    write_error(conn, error->message);
}

/* Redis has no word for it: the client's commands are answered until the connection ends. */
static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    (void)status;
    (void)message;
    (void)leader_address;
    if (kv_answer_order_count(&resp_of(conn)->pipeline.order) == 0) {
        kv_conn_end(conn);
    } else {
        resp_of(conn)->client.closes = conn->is_busy = true;
    }
}

/* Redis does what it has read, also when the client has gone. But nobody takes an element for it,
 * and its long reads end. */
static void end(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_error error;

    if (resp->blocked) {
        /* Without memory for it the pop ends by its deadline. */
        (void)!kv_net_request_tell(resp->blocked, KV_ITEM_CANCEL, 0, &error);
    }
    if (conn->closing) {
        atomic_store_explicit(&conn->room->listener.has_gone, true, memory_order_relaxed);
    }
    if (conn->closing && resp->client.slices) {
        kv_resp_find_user(resp);
        kv_redis_abandon(&resp->client);
    }
    kv_resp_leave_topics(resp);
    kv_resp_tracking_leave(resp);
    kv_pipeline_end(&resp->pipeline);
}

static size_t trim(struct kv_conn *conn, size_t keep_bytes)
{
    struct resp_conn *resp = resp_of(conn);

    return kv_answer_order_trim(&resp->pipeline.order, keep_bytes) + resp->client.queued.capacity +
           resp->client.watched.capacity + resp->client.listed.capacity + resp->early.capacity +
           resp->dialog.answer.capacity + kv_redis_partial_bytes(&resp->client);
}

const struct kv_protocol kv_protocol_redis = {
    .users = "clients of redis",
    .listen_option = "redis-listen",
    .greeting_name = "command",
    .message_name = "command",
    /* With the head of a word that would be too much. */
    .message_bytes_max = KV_REQUEST_BYTES_MAX + KV_REDIS_LINE_BYTES_MAX,
    .unread_bytes_max = KV_CONNECTION_OUT_BYTES_MAX,
    .conn_bytes = sizeof(struct resp_conn),
    .is_patient = true,
    .waits_for_permits = true,
    .checks_login = true,
    .open = on_open,
    .take = take,
    .answer = answer,
    .more = more,
    .refuse = refuse,
    .goodbye = goodbye,
    .end = end,
    .done = done,
    .tick = tick,
    .trim = trim,
    .deinit = on_deinit,
    .reply_size = kv_resp_reply_size,
    .reply = kv_resp_render,
    .reply_packed = kv_pipeline_render_packed,
    .stream_item = kv_resp_render_item,
};
