/* Clients of redis. They have no ids of requests: answers leave in the order of the commands, and a
 * command sees what those before it did.
 *
 * RE1 Answers leave in the order of the commands (answer_order.h).
 * RE2 A connection reads or writes. A write waits until the reads before it are answered, and a
 * read until the writes are: kvd promises no order of requests that overlap. A group of reads and
 * writes is one write (resp_group.c).
 * RE3 is the node's: server/node/node_repeat.c.
 *
 * docs/internals/redis.md describes the way of a command. */
#include "server/net/resp_conn.h"
#include "server/net/resp_sessions.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct resp_conn *resp_of(struct kv_conn *conn)
{
    return (struct resp_conn *)conn;
}

/* ---------------------------------------------------------------- life */

static void on_open(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    /* Pools open connections and say nothing for long. */
    conn->greeted = true;
    kv_redis_client_init(&resp->client,
                         &conn->thread->server->redis,
                         atomic_fetch_add(&conn->thread->server->clients, 1) + 1);
    kv_answer_order_init(&resp->order, KV_CONNECTION_OUT_BYTES_MAX);
    atomic_store(&conn->room->next_id, resp->order.first);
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
    kv_resp_group_forget(resp);
    kv_resp_free_topics(resp);
    kv_answer_order_deinit(&resp->order);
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

/* Whether a command of this class may go to the core now (RE2). */
static bool may_go(const struct resp_conn *resp, enum kv_command_class cls)
{
    if (is_paused(resp, cls)) {
        return false;
    }
    if (cls != KV_COMMAND_WRITE) {
        return resp->n_writes == 0;
    }
    if (kv_command_waits(resp->decoded.request) && resp->n_writes > 0) {
        return false;
    }
    return resp->n_reads == 0 && !resp->opens_session &&
           (!resp->session || kv_resp_session_has_room(resp->session));
}

/* Takes no more until an answer has come. */
static void hold_if_needed(struct resp_conn *resp)
{
    resp->conn.is_busy = resp->waiting || resp->learns || resp->client.closes ||
                         resp->client.is_killed ||
                         kv_answer_order_count(&resp->order) >= KV_CONNECTION_REQUESTS_MAX;
}

/* What the log holds. */
static int pack(struct kv_arena *arena, struct kv_decoded_request *decoded)
{
    decoded->bytes = kv_redis_pack(decoded->request, arena);
    return decoded->bytes.data ? 0 : KV_BUSY;
}

/* What the connection gets without a command. */
static void push_news(struct resp_conn *resp)
{
    if (resp->follows_leader) {
        kv_resp_tell_leader(resp);
    }
    if (resp->client.is_monitor && kv_answer_order_count(&resp->order) == 0 &&
        kv_conn_is_open(&resp->conn)) {
        kv_conn_put(&resp->conn, kv_redis_monitor_take(&resp->client, &resp->conn.out.small));
    }
}

static void tick(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);

    conn->thread->now_ns = conn->thread->server->options.now_ns();
    if (resp->client.is_killed) {
        kv_conn_close(conn);
    } else if (resp->blocked) {
        /* The commands after the pop are not late: the server leaves them unread. */
        conn->read_ms = uv_now(conn->thread->loop);
        kv_resp_tend_session(resp);
    } else if (resp->waiting && may_go(resp, resp->decoded.cls)) {
        /* A pause is over. */
        conn->is_busy = false;
        kv_conn_put(conn, 0);
    } else if (is_paused(resp, KV_COMMAND_WRITE)) {
        kv_net_thread_tick_fast(conn->thread);
    }
    if (kv_conn_is_open(conn)) {
        push_news(resp);
    }
}

/* A read is told by its size alone; while the cluster has an older version, by the one it needs. */
static int make_bytes(struct resp_conn *resp, const struct kv_redis_call *call)
{
    const struct kv_slice *last = &call->words[call->n_words - 1];
    const uint8_t *first = call->words[0].data;
    struct kv_decoded_request *decoded = &resp->decoded;
    const bool is_old =
        kv_net_thread_status(resp->conn.thread)->machine_version < KV_MACHINE_VERSION;
    struct kv_error error;
    bool has_unknown;

    if (decoded->cls != KV_COMMAND_WRITE && !is_old) {
        decoded->bytes = kv_slice_of(first, (size_t)(last->data + last->size - first));
        return 0;
    }
    if (pack(call->arena, decoded) != 0) {
        return KV_BUSY;
    }
    return is_old ? kv_proto_scan_gates(&kv__request__descriptor,
                                        decoded->bytes,
                                        SIZE_MAX,
                                        &has_unknown,
                                        &decoded->gate,
                                        &error)
                  : 0;
}

/* The node may send the write again by itself. */
static int stamp(struct resp_conn *resp, struct resp_request *request)
{
    struct kv_redis_call *call = request->call;
    Kv__SessionStamp *stamp;

    if (resp->decoded.cls != KV_COMMAND_WRITE || !resp->session) {
        return 0;
    }
    stamp = kv_arena_alloc(call->arena, sizeof *stamp);
    if (!stamp) {
        return KV_BUSY;
    }
    kv_resp_session_stamp(resp->session, resp->conn.thread->now_ns, stamp);
    call->request->session = stamp;
    request->request.op.repeats = true;
    return 0;
}

/* Its place is taken. KV_BUSY. */
static int submit(struct resp_conn *resp, struct resp_request *request, struct kv_net_batch *batch)
{
    const Kv__Request *asked = request->call->request;
    int status = stamp(resp, request);

    request->request.op.render = kv_resp_render_long;
    request->request.op.is_long = request->call->is_long;
    status = status ? status : make_bytes(resp, request->call);
    status = status ? status
                    : kv_net_request_submit(&request->request, &resp->conn, batch, &resp->decoded);
    if (status == 0) {
        resp->n_writes += resp->decoded.cls == KV_COMMAND_WRITE;
        resp->n_reads += resp->decoded.cls != KV_COMMAND_WRITE;
        resp->learns = request->call->is_lesson;
        if (kv_command_waits(asked)) {
            resp->blocked = &request->request;
            resp->client.unblock = KV_REDIS_STAYS_BLOCKED;
            resp->client.is_blocked = true;
        }
    }
    return status;
}

static int submit_waiting(struct resp_conn *resp)
{
    struct resp_request *request = resp->waiting;
    int status;

    if (!may_go(resp, resp->decoded.cls)) {
        return 0;
    }
    status = kv_resp_prepare_session(resp, resp->waiting_batch);
    if (status != 0 || resp->opens_session) {
        return status;
    }
    resp->waiting = NULL;
    status = submit(resp, request, resp->waiting_batch);
    kv_net_batch_recycle(resp->waiting_batch);
    return status;
}

/* Whether the core may be asked. False: the answer is written. */
static bool judge(struct resp_conn *resp, struct kv_redis_call *call)
{
    const struct kv_node_status *status = kv_net_thread_status(resp->conn.thread);
    struct kv_decoded_request *decoded = &resp->decoded;
    Kv__SessionStamp later = KV__SESSION_STAMP__INIT;

    kv_decoded_request_init(decoded, call->request);
    if (kv_command_waits(call->request)) {
        /* It needs a session, which it gets when it goes. */
        later.session_id = later.sequence = 1;
        call->request->session = &later;
    }
    kv_judge_request(&status->settings, false, decoded);
    call->request->session = NULL;
    if (decoded->status != 0) {
        kv_redis_refuse(call, decoded->status, decoded->error.message, decoded->limit);
    }
    return decoded->status == 0;
}

static void
let_wait(struct resp_conn *resp, struct resp_request *request, struct kv_net_batch *batch)
{
    resp->waiting = request;
    resp->waiting_batch = batch;
    atomic_fetch_add_explicit(&batch->references, 1, memory_order_relaxed);
}

/* Asks the core, now or when the commands before are answered. KV_NO_MEMORY, KV_BUSY. */
static int ask(struct resp_conn *resp, struct kv_net_batch *batch, struct kv_redis_call *call)
{
    struct resp_request *request = kv_arena_alloc(&batch->arena, sizeof *request);

    if (!request || kv_answer_order_add(&resp->order) != 0) {
        return KV_NO_MEMORY;
    }
    memset(request, 0, sizeof *request);
    request->request.id = resp->order.next - 1;
    request->call = call;
    if (may_go(resp, resp->decoded.cls)) {
        const int status = kv_resp_prepare_session(resp, batch);

        if (status != 0 || !resp->opens_session) {
            return status ? status : submit(resp, request, batch);
        }
    }
    let_wait(resp, request, batch);
    return 0;
}

/* Host and port of one end; false: it is not known any more. */
static bool read_address(const struct sockaddr_storage *address, char *host, size_t size, int *port)
{
    const struct sockaddr_in6 *ip6 = (const struct sockaddr_in6 *)address;
    const struct sockaddr_in *ip4 = (const struct sockaddr_in *)address;

    if (address->ss_family == AF_INET6) {
        *port = ntohs(ip6->sin6_port);
        return uv_ip6_name(ip6, host, size) == 0;
    }
    *port = ntohs(ip4->sin_port);
    return address->ss_family == AF_INET && uv_ip4_name(ip4, host, size) == 0;
}

/* When the client speaks first: it is known then, and those that never do are not asked. */
static void note_address(struct resp_conn *resp)
{
    struct kv_redis_client *client = &resp->client;
    struct sockaddr_storage address = {0};
    int size = sizeof address;
    char host[INET6_ADDRSTRLEN] = "?";
    int port = 0;

    if (uv_tcp_getpeername(&resp->conn.tcp, (struct sockaddr *)&address, &size) == 0) {
        (void)read_address(&address, host, sizeof host, &port);
    }
    client->host->lock(client->host->arg);
    snprintf(client->address,
             sizeof client->address,
             strchr(host, ':') ? "[%s]:%d" : "%s:%d",
             host,
             port);
    client->host->unlock(client->host->arg);
    size = sizeof address;
    if (uv_tcp_getsockname(&resp->conn.tcp, (struct sockaddr *)&address, &size) == 0) {
        (void)read_address(
            &address, client->local_host, sizeof client->local_host, &client->local_port);
    }
}

static bool
copy_words(struct kv_arena *arena, const struct kv_redis_words *words, struct kv_redis_words *ret)
{
    ret->n = words->n;
    ret->words = kv_arena_alloc(arena, words->n * sizeof *ret->words);
    for (uint32_t i = 0; ret->words && i < words->n; i++) {
        const struct kv_slice word = words->words[i];
        const uint8_t *copy = word.size > 0 ? kv_arena_copy(arena, word.data, word.size) : NULL;

        if (word.size > 0 && !copy) {
            return false;
        }
        ret->words[i] = kv_slice_of(copy, word.size);
    }
    return ret->words;
}

/* Translates a pop that waits, maybe for ever, once more into a batch of its own: so it holds no
 * others' memory meanwhile. NULL: no memory. */
static struct kv_redis_call *translate_alone(struct resp_conn *resp,
                                             const struct kv_redis_words *words,
                                             struct kv_redis_out *out,
                                             struct kv_net_batch **batch)
{
    struct kv_net_batch *former = *batch;
    struct kv_redis_words own;
    struct kv_redis_call *call = NULL;

    /* The words are there. */
    atomic_fetch_add_explicit(&former->references, 1, memory_order_relaxed);
    *batch = kv_net_thread_batch_alone(resp->conn.thread);
    if (*batch && copy_words(&(*batch)->arena, words, &own)) {
        call = kv_redis_translate(&resp->client, &(*batch)->arena, &own, out);
    }
    kv_net_batch_recycle(former);
    return call;
}

/* One command, and those of *rest that go with it. What it answers at once goes out, or is held
 * until its turn. */
static int run(struct resp_conn *resp,
               struct kv_net_batch *batch,
               const struct kv_redis_words *words,
               struct kv_slice *rest)
{
    const bool is_held = kv_answer_order_count(&resp->order) > 0;
    struct kv_buf *to = is_held ? &resp->order.held : &resp->conn.out.small;
    const size_t before = to->size;
    struct kv_redis_out out = {.to = to};
    struct kv_redis_call *call;

    if (resp->client.address[0] == '\0') {
        note_address(resp);
    }
    call = kv_redis_translate(&resp->client, &batch->arena, words, &out);
    if (call && call->request && kv_command_waits(call->request)) {
        const bool is_silent = call->is_silent;

        call = translate_alone(resp, words, &out, &batch);
        if (call) {
            call->is_silent = is_silent;
        }
    }
    atomic_store_explicit(&resp->client.spoke_ns, resp->conn.thread->now_ns, memory_order_relaxed);
    kv_stats_add(&resp->conn.thread->stats.requests, 1);
    if (!call) {
        return KV_NO_MEMORY;
    }
    kv_redis_monitor(call);
    if (call->topics != KV_REDIS_LEAVES_TOPICS) {
        kv_redis_tally_add(&resp->conn.thread->redis_tally, call, kv_slice_of(NULL, 0), 0);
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
        kv_redis_tally_add(&resp->conn.thread->redis_tally,
                           call,
                           kv_slice_of(to->data + before, to->size - before),
                           0);
    }
    if (call->is_reset) {
        kv_resp_leave_topics(resp);
    }
    if (call->is_silent) {
        to->size = before;
        return out.status;
    }
    if (out.status == 0 && is_held) {
        return kv_answer_order_add_held(&resp->order, before);
    }
    if (out.status == 0 && to->size > before) {
        kv_conn_put(&resp->conn, 0);
    }
    return out.status;
}

/* Asks for the commands that were taken and have not gone yet, as far as they may go. */
static int go_on(struct resp_conn *resp)
{
    int status = resp->waiting ? submit_waiting(resp) : 0;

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
    int status = go_on(resp);
    int64_t size = 0;

    if (status == 0 && (conn->is_busy || resp->blocked)) {
        return 0;
    }
    batch = status == 0 ? kv_net_thread_batch(conn->thread) : NULL;
    if (batch) {
        size = kv_redis_read(&resp->reader, in, &batch->arena, &words, ret_error);
    }
    if (size > 0 && words.n > 0) {
        struct kv_slice rest = {in.data + size, in.size - (size_t)size};

        status = run(resp, batch, &words, &rest);
        size = rest.data - in.data;
        hold_if_needed(resp);
    }
    if (resp->client.closes && kv_answer_order_count(&resp->order) == 0) {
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

static void tally(struct resp_conn *resp, struct kv_net_request *request, struct kv_slice answer)
{
    const struct kv_redis_call *call = ((struct resp_request *)request)->call;
    struct kv_net_thread *thread = resp->conn.thread;
    const uint64_t duration_ns =
        request == resp->blocked ? 0 : thread->now_ns - request->arrived_ns;

    if (call->group) {
        kv_resp_group_tally(resp, call->group, answer, duration_ns);
    } else {
        kv_redis_tally_add(&thread->redis_tally, call, answer, duration_ns);
    }
}

static void answer(struct kv_conn *conn, struct kv_net_answer *answer, struct kv_slice bytes)
{
    struct resp_conn *resp = resp_of(conn);
    const struct kv_redis_call *call;

    if (answer->request->is_subscription) {
        kv_resp_topic_item(resp, answer->request, bytes);
        return;
    }
    call = ((struct resp_request *)answer->request)->call;
    if (!call) {
        if (!((struct resp_request *)answer->request)->tends) {
            kv_resp_take_session(resp, bytes);
        }
        return;
    }
    if (answer->code == KV__CODE__SESSION_EXPIRED && resp->session) {
        /* None may have it after this connection. */
        free(resp->session);
        resp->session = NULL;
        resp->lacks_session = true;
    }
    if (!kv_conn_is_open(conn) || kv_redis_has_piece(call) || is_refused_group(call)) {
        return;
    }
    if (answer->request == resp->blocked && answer->code == KV__CODE__DEADLINE &&
        resp->client.unblock == KV_REDIS_UNBLOCK_ERROR && bytes.data[0] != '-') {
        bytes = kv_slice_str("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    }
    tally(resp, answer->request, bytes);
    if (call->is_silent) {
        kv_conn_put(conn, 0); /* the answers that waited for it */
    } else if (answer->large && answer->request->id == resp->order.first) {
        kv_conn_put_large(conn, answer);
    } else if (answer->large) {
        kv_answer_order_keep(&resp->order, answer->request->id, answer->large);
        answer->large = NULL;
        kv_conn_put(conn, 0);
    } else {
        kv_conn_put(
            conn, kv_answer_order_put(&resp->order, answer->request->id, bytes, &conn->out.small));
    }
}

/* Or there is none: the write that waited goes in either case. */
static void session_came(struct resp_conn *resp)
{
    resp->opens_session = false;
    if (kv_conn_is_open(&resp->conn)) {
        resp->conn.is_busy = false;
        kv_conn_put(&resp->conn, 0);
    } else {
        kv_resp_leave_session(resp);
    }
}

void kv_resp_hold(struct resp_conn *resp)
{
    kv_net_room_hold(
        resp->conn.room, resp->order.first, resp->order.large_bytes, resp->conn.thread->server);
}

/* The next request of a command takes the place of the last. resp->decoded is still the command's.
 */
static void ask_next_piece(struct resp_conn *resp, const struct resp_request *last)
{
    struct resp_request *next = kv_arena_alloc(last->call->arena, sizeof *next);

    resp->n_writes--;
    kv_resp_leave_session(resp);
    if (next) {
        *next = (struct resp_request){.request.id = last->request.id, .call = last->call};
        kv_redis_begin_piece(next->call);
        let_wait(resp, next, last->request.batch);
        resp->conn.is_busy = false;
    }
    kv_conn_put(&resp->conn, next ? 0 : KV_NO_MEMORY);
}

/* Its turn is over, and so may be that of what waited for it. */
static void done(struct kv_conn *conn, struct kv_net_request *request)
{
    struct resp_conn *resp = resp_of(conn);
    const bool is_open = kv_conn_is_open(conn);
    const struct kv_redis_call *call;
    int status;

    if (request->is_subscription) {
        kv_resp_topic_done(resp, request);
        return;
    }
    call = ((struct resp_request *)request)->call;
    if (((struct resp_request *)request)->tends) {
        resp->tends_session = false;
        return;
    }
    if (!call) {
        session_came(resp);
        return;
    }
    if (is_open && kv_redis_has_piece(call)) {
        ask_next_piece(resp, (struct resp_request *)request);
        return;
    }
    status = kv_answer_order_end(&resp->order, request->id, is_open ? &conn->out : NULL);
    resp->n_writes -= request->op.cls == KV_COMMAND_WRITE;
    resp->n_reads -= request->op.cls != KV_COMMAND_WRITE;
    if (call->is_lesson) {
        kv_redis_learn(&resp->client, call);
        resp->learns = false;
    }
    if (is_open && is_refused_group(call)) {
        kv_resp_group_split(resp, call->group, request->batch);
        kv_conn_put(conn, 0);
    } else if (request != resp->blocked) {
        kv_redis_note_time(&conn->thread->server->redis,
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
    kv_resp_leave_session(resp);
    if (!is_open) {
        return;
    }
    kv_resp_hold(resp);
    if (status != 0) {
        kv_conn_put(conn, status);
    } else if (resp->client.closes && kv_answer_order_count(&resp->order) == 0) {
        kv_conn_end(conn);
    } else if (resp->waiting) {
        conn->is_busy = !may_go(resp, resp->decoded.cls);
    } else {
        hold_if_needed(resp);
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
    write_error(conn, error->message);
}

/* Redis has no word for it: the client's commands are answered until the connection ends. */
static void
goodbye(struct kv_conn *conn, int status, const char *message, const char *leader_address)
{
    (void)status;
    (void)message;
    (void)leader_address;
    if (kv_answer_order_count(&resp_of(conn)->order) == 0) {
        kv_conn_end(conn);
    } else {
        resp_of(conn)->client.closes = conn->is_busy = true;
    }
}

/* Redis does what it has read, also when the client has gone. But nobody takes an element for it.
 */
static void end(struct kv_conn *conn)
{
    struct resp_conn *resp = resp_of(conn);
    struct kv_error error;

    if (resp->blocked) {
        /* Without memory for it the pop ends by its deadline. */
        (void)!kv_net_request_tell(resp->blocked, KV_ITEM_CANCEL, 0, &error);
    }
    kv_resp_leave_topics(resp);
    if (conn->closing) {
        kv_net_larges_done(conn, kv_answer_order_forget(&resp->order));
    }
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
    .open = on_open,
    .take = take,
    .answer = answer,
    .more = more,
    .refuse = refuse,
    .goodbye = goodbye,
    .end = end,
    .done = done,
    .tick = tick,
    .deinit = on_deinit,
    .reply_size = kv_resp_reply_size,
    .reply = kv_resp_render,
    .reply_packed = kv_resp_render_packed,
    .stream_item = kv_resp_render_item,
};
