/* The life of a call: its requests, its responses and its end. */
#include "common/assert.h"
#include "common/budget.h"
#include "common/math/min_max.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/net/calls/calls_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A connection that waits for permits has ticks more often than deadlines need them. */
enum { CHECK_MS = 100 };

static const char stopped[] = "this server is shutting down: use another";
static const char no_leader[] = "this node knows no leader";

/* ---------------------------------------------------------------- the thread */

static struct kv_calls_shared *shared_of(struct kv_net_thread *thread)
{
    struct kv_calls_shared *shared = thread->calls;

    if (shared || !(shared = calloc(1, sizeof *shared))) {
        return shared;
    }
    kv_arena_init(&shared->scratch, KV_REPLY_MEMORY_BYTES_MAX);
    kv_arena_init(&shared->ahead, KV_REPLY_MEMORY_BYTES_MAX);
    thread->calls = shared;
    return shared;
}

void kv_calls_shared_free(struct kv_calls_shared *shared)
{
    if (shared) {
        kv_calls_drop_sleeps(shared);
        kv_arena_deinit(&shared->scratch);
        kv_arena_deinit(&shared->ahead);
        kv_crypto_cleanse(shared->tokens, sizeof shared->tokens);
        free(shared);
    }
}

static void refresh_context(struct kv_net_thread *thread)
{
    struct kv_calls_shared *shared = thread->calls;
    struct kv_call_context *context = &shared->context;
    const struct kv_node_status *status = kv_net_thread_status(thread);
    const int64_t revision = atomic_load_explicit(&thread->server->revision, memory_order_acquire);

    context->auth_mode = thread->login.directory->mode;
    context->revision = revision > status->revision ? revision : status->revision;
    if (shared->status_version != thread->status_version) {
        shared->status_version = thread->status_version;
        context->cluster_id = status->cluster_id;
        context->member_id = status->node_id;
        context->term = status->term;
        context->leader_id = status->leader_id;
        context->machine_version = status->machine_version;
        context->key_bytes =
            status->awaits_version ? KV_LONG_KEY_BYTES_MAX : status->settings.key_bytes;
        context->lease_ttl_min_ms = status->settings.lease_ttl_min_ms;
        context->lease_ttl_max_ms = status->settings.lease_ttl_max_ms;
        context->ttl_max_ms = status->settings.ttl_max_ms;
        context->work_elements = status->settings.work_elements;
    }
}

/* Tells whether the connection may keep so many bytes more beside `held`. */
static bool has_memory(size_t held, size_t more)
{
    return held + more <= KV_CONNECTION_STREAM_BYTES_MAX ||
           (held + more <= KV_CALL_UNSENT_BYTES_MAX && kv_budget_may_hold(held + more));
}

/* ---------------------------------------------------------------- requests that wait */

static bool is_unread(const struct kv_rpc *rpc)
{
    return rpc->unsent_bytes >= KV_CONNECTION_STREAM_BYTES_MAX;
}

static bool call_takes_input(const struct kv_rpc *rpc)
{
    return rpc->is_admitted && !rpc->call.is_paused && !rpc->call.is_ended && !is_unread(rpc);
}

static bool conn_takes_input(const struct kv_calls *calls)
{
    return !calls->delayed.first && !calls->conn->usage.queue && !calls->conn->thread->stalled &&
           calls->n_commands - calls->conn->n_renewals < KV_CALL_COMMANDS_MAX;
}

static void stop_waiting(struct kv_rpc *rpc)
{
    if (kv_dlink_is_linked(&rpc->waiting_link)) {
        kv_dlist_remove(&rpc->calls->waiting, &rpc->waiting_link);
    }
}

static void begin_waiting(struct kv_rpc *rpc)
{
    if (!kv_dlink_is_linked(&rpc->waiting_link)) {
        kv_dlist_append(&rpc->calls->waiting, &rpc->waiting_link);
    }
}

static struct kv_rpc_message *take_from_inbox(struct kv_rpc *rpc)
{
    struct kv_rpc_message *message = rpc->inbox;

    rpc->inbox = message->next;
    rpc->inbox_bytes -= sizeof *message + message->size;
    rpc->calls->inbox_bytes -= sizeof *message + message->size;
    return message;
}

static void clear_inbox(struct kv_rpc *rpc)
{
    while (rpc->inbox) {
        struct kv_rpc_message *message = take_from_inbox(rpc);

        kv_crypto_cleanse(message->data, rpc->call.method->has_secret ? message->size : 0);
        free(message);
    }
}

static void abort_unread(struct kv_rpc *rpc)
{
    kv_call_abort(&rpc->call,
                  KV_GRPC_RESOURCE_EXHAUSTED,
                  "kvd: the client sends requests on this stream, and does not read the "
                  "responses");
}

static void add_to_inbox(struct kv_rpc *rpc, struct kv_slice bytes)
{
    struct kv_rpc_message *message;

    if (is_unread(rpc) && rpc->inbox_bytes >= KV_CALL_STREAM_INBOX_BYTES_MAX) {
        abort_unread(rpc);
        return;
    }
    message = malloc(sizeof *message + bytes.size);
    if (!message) {
        kv_call_abort(
            &rpc->call, KV_GRPC_RESOURCE_EXHAUSTED, "kvd: the node has no memory for a request");
        return;
    }
    message->next = NULL;
    message->size = bytes.size;
    if (bytes.size > 0) {
        memcpy(message->data, bytes.data, bytes.size);
    }
    *(rpc->inbox ? &rpc->inbox_last->next : &rpc->inbox) = message;
    rpc->inbox_last = message;
    rpc->inbox_bytes += sizeof *message + bytes.size;
    rpc->calls->inbox_bytes += sizeof *message + bytes.size;
}

static void refuse_malformed(struct kv_rpc *rpc, const struct kv_error *error)
{
    char text[KV_ERROR_MESSAGE_SIZE + 64];

    if (error->status == KV_TOO_LARGE) {
        kv_rpc_abort(rpc, error->status, error->message);
        return;
    }
    (void)snprintf(text, sizeof text, "grpc: error unmarshalling request: %s", error->message);
    kv_call_abort(&rpc->call, KV_GRPC_INTERNAL, text);
}

/* Each string of a request is wrong long before this length. The rest would only be copied. */
static void cut_strings(const ProtobufCMessage *request)
{
    for (unsigned i = 0; i < request->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &request->descriptor->fields[i];

        if (field->type == PROTOBUF_C_TYPE_STRING && field->quantifier_offset == 0) {
            char *text = *(char *const *)(const void *)((const char *)request + field->offset);
            const size_t size = strlen(text);

            if (size > KV_MIB) {
                kv_crypto_cleanse(text + KV_MIB, size - KV_MIB);
            }
        }
    }
}

static void run_message(struct kv_rpc *rpc, struct kv_slice bytes)
{
    const struct kv_call_method *method = rpc->call.method;
    const ProtobufCMessage *request = NULL;
    struct kv_error error;
    bool has_unknown;

    if (!method->request) {
        kv_call_body(&rpc->call, bytes);
        kv_rpc_cleanse(NULL, method->has_secret ? bytes : kv_slice_of(NULL, 0));
        return;
    }
    error.status =
        kv_proto_scan(method->request, bytes, KV_DECODED_BYTES_MAX, &has_unknown, &error);
    if (error.status == 0 &&
        !(request = kv_proto_unpack_in(rpc->call.scratch, method->request, bytes))) {
        error.status = kv_error_set(&error, KV_INVALID, "it is malformed");
    }
    if (request && bytes.size > KV_COPY_BYTES_MAX) {
        cut_strings(request);
    }
    if (request) {
        kv_call_message(&rpc->call, request);
    } else {
        refuse_malformed(rpc, &error);
    }
    if (method->has_secret) {
        kv_rpc_cleanse(request, bytes);
    }
}

/* Gives the first waiting call one request, so that calls take turns. */
static bool run_waiting(struct kv_calls *calls)
{
    struct kv_rpc *rpc = KV_DLIST_FIRST(&calls->waiting, struct kv_rpc, waiting_link);

    if (!rpc || !conn_takes_input(calls)) {
        return false;
    }
    stop_waiting(rpc);
    kv_rpc_enter(rpc);
    if (rpc->inbox) {
        struct kv_rpc_message *message = take_from_inbox(rpc);

        run_message(rpc, kv_slice_of(message->data, message->size));
        free(message);
    } else {
        rpc->has_half_close = false;
        kv_call_half_close(&rpc->call);
    }
    kv_rpc_leave(rpc);
    return true;
}

void kv_calls_settle(struct kv_calls *calls)
{
    while (kv_calls_run_command(calls) || run_waiting(calls)) {
    }
    kv_calls_act_as(calls, calls->last_caller);
}

/* ---------------------------------------------------------------- the host of a call */

/* Reads wait for a client that does not take its large responses, as in kvd's own protocol. */
static void count_large(struct kv_rpc *rpc, size_t bytes)
{
    struct kv_conn *conn = rpc->calls->conn;

    rpc->reply_bytes += bytes;
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)bytes);
    atomic_fetch_add(&conn->room->reply_bytes, bytes);
}

static void count_sent(struct kv_rpc *rpc, size_t bytes)
{
    struct kv_conn *conn = rpc->calls->conn;
    const size_t large = bytes < rpc->reply_bytes ? bytes : rpc->reply_bytes;

    KV_ASSERT(bytes <= rpc->unsent_bytes);
    rpc->unsent_bytes -= bytes;
    rpc->calls->unsent_bytes -= bytes;
    rpc->room_change -= rpc->call.method->gives_stream ? (int64_t)bytes : 0;
    if (large > 0) {
        rpc->reply_bytes -= large;
        kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)large);
        kv_net_room_make(conn->room, 0, large, conn->thread->server);
    }
}

/* queued: what the transport has returned for `size` packed bytes. */
static void count_queued(struct kv_rpc *rpc, size_t size, int64_t queued)
{
    if (queued < 0) {
        rpc->has_lost_output = true;
        return;
    }
    kv_stats_add(&rpc->stats->sent_bytes, size);
    if (rpc->is_traced) {
        rpc->trace->reply_bytes += size;
    }
    rpc->unsent_bytes += (size_t)queued;
    rpc->calls->unsent_bytes += (size_t)queued;
    if (rpc->call.method->gives_stream) {
        rpc->room_change += queued;
    } else if (queued >= (int64_t)KV_NET_LARGE_BYTES) {
        count_large(rpc, (size_t)queued);
    }
}

/* large: the memory that `head` lies in, which the transport may take; or NULL. */
static void
queue_response(struct kv_rpc *rpc, struct kv_slice head, struct kv_slice body, struct kv_buf *large)
{
    struct kv_calls *calls = rpc->calls;
    const size_t size = head.size + body.size;
    const bool is_small = size <= KV_CALL_SMALL_RESPONSE_BYTES && !rpc->call.method->gives_stream;
    /* A large response ends its call, and takes the place of what the call holds. */
    const size_t more = size - (large ? kv_min_u64(size, rpc->call.held_bytes) : 0);
    int64_t queued = KV_BUSY;

    if (!rpc->ops || rpc->has_lost_output) {
        return;
    }
    if (is_small || has_memory(calls->unsent_bytes, more)) {
        queued = large ? rpc->ops->send_large(rpc->owner, large)
                       : rpc->ops->send(rpc->owner, head, body);
    }
    kv_stats_add(&rpc->stats->sent_messages, queued >= 0);
    count_queued(rpc, size, queued);
}

static void send_response(struct kv_net_call *call, const ProtobufCMessage *response)
{
    const size_t size = kv_proto_size(response);
    uint8_t *bytes = kv_arena_alloc(call->scratch, size + 1);

    if (!bytes) {
        kv_rpc_of(call)->has_lost_output = true;
        return;
    }
    kv_proto_pack(response, bytes);
    queue_response(kv_rpc_of(call), kv_slice_of(bytes, size), kv_slice_of(NULL, 0), NULL);
}

static void send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest)
{
    queue_response(kv_rpc_of(call),
                   head,
                   rest ? kv_slice_of(rest->data, rest->size) : kv_slice_of(NULL, 0),
                   NULL);
}

static void send_large(struct kv_net_call *call, struct kv_buf *packed)
{
    queue_response(kv_rpc_of(call), kv_call_after_headroom(packed), kv_slice_of(NULL, 0), packed);
}

static void send_part(struct kv_net_call *call, struct kv_slice part, size_t left_bytes)
{
    struct kv_rpc *rpc = kv_rpc_of(call);

    if (rpc->ops && !rpc->has_lost_output) {
        rpc->moved_ms = uv_now(rpc->calls->conn->thread->loop);
        count_queued(rpc, part.size, rpc->ops->send_part(rpc->owner, part, left_bytes));
        kv_stats_add(&rpc->stats->sent_messages, left_bytes == 0);
    }
}

static bool has_room(struct kv_net_call *call)
{
    struct kv_rpc *rpc = kv_rpc_of(call);

    rpc->wants_room = rpc->wants_room || is_unread(rpc);
    return !is_unread(rpc);
}

static void on_end(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    struct kv_rpc *rpc = kv_rpc_of(call);

    if (rpc->has_lost_output) {
        /* Clients resume a stream only after UNAVAILABLE. */
        code = call->method->gives_stream ? KV_GRPC_UNAVAILABLE : KV_GRPC_RESOURCE_EXHAUSTED;
        text = "kvd: the call has run, but its response is lost: too many responses wait for their "
               "clients";
    }
    kv_rpc_count_end(rpc, code);
    kv_rpc_cancel_streams(rpc);
    clear_inbox(rpc);
    kv_rpc_drop_claim(rpc);
    if (rpc->ops) {
        rpc->ops->end(rpc->owner, code, text);
    }
}

static bool hold(struct kv_net_call *call, int64_t bytes)
{
    struct kv_calls *calls = kv_rpc_of(call)->calls;

    if (bytes > 0 && !has_memory(calls->joined_bytes, (size_t)bytes)) {
        return false;
    }
    calls->joined_bytes += (size_t)bytes;
    return true;
}

static bool add_to_sha256(struct kv_net_call *call, struct kv_slice bytes, uint8_t *ret_sum)
{
    struct kv_rpc *rpc = kv_rpc_of(call);

    if (!rpc->sha256) {
        rpc->sha256 = kv_crypto_digest_new();
    }
    return rpc->sha256 && kv_crypto_digest_add(rpc->sha256, bytes) == 0 &&
           (!ret_sum || kv_crypto_digest_finish(rpc->sha256, ret_sum) == 0);
}

static const struct kv_call_host host = {
    .submit = kv_rpc_submit,
    .cancel = kv_rpc_cancel,
    .credit = kv_rpc_credit,
    .progress = kv_rpc_progress,
    .sleep = kv_rpc_sleep,
    .rouse = kv_rpc_rouse,
    .send = send_response,
    .send_packed = send_packed,
    .send_large = send_large,
    .send_part = send_part,
    .has_room = has_room,
    .end = on_end,
    .hold = hold,
    .sha256 = add_to_sha256,
};

/* ---------------------------------------------------------------- events */

void kv_rpc_enter(struct kv_rpc *rpc)
{
    rpc->n_holders++;
    refresh_context(rpc->calls->conn->thread);
}

/* The rooms count an item from the core until the response that was made of it is sent. */
static void update_rooms(struct kv_rpc *rpc)
{
    struct kv_conn *conn = rpc->calls->conn;
    const int64_t change = rpc->room_change;

    rpc->room_change = 0;
    if (change > 0) {
        atomic_fetch_add(&conn->room->bytes, (uint64_t)change);
        atomic_fetch_add(&rpc->room->bytes, (uint64_t)change);
    } else if (change < 0) {
        atomic_fetch_sub(&conn->room->bytes, (uint64_t)-change);
        kv_net_room_make(rpc->room, (size_t)-change, 0, conn->thread->server);
    }
}

static void finish_event(struct kv_rpc *rpc)
{
    if (rpc->wants_room && rpc->is_traced && rpc->call.commands == 0) {
        kv_trace_add_unread(rpc->trace, rpc->calls->conn->thread->now_ns);
    }
    if (rpc->wants_room && !is_unread(rpc)) {
        rpc->wants_room = false;
        kv_call_room(&rpc->call);
    }
    if (rpc->has_lost_output) {
        kv_call_abort(&rpc->call, KV_GRPC_RESOURCE_EXHAUSTED, "");
    }
    if (kv_call_is_done(&rpc->call)) {
        if (rpc->is_traced) {
            kv_rpc_end_trace(rpc);
        }
        kv_view_release(rpc->view);
        rpc->view = NULL;
    }
    update_rooms(rpc);
    if ((rpc->inbox || rpc->has_half_close) && call_takes_input(rpc)) {
        begin_waiting(rpc);
    } else {
        stop_waiting(rpc);
    }
    kv_arena_reset(rpc->call.scratch);
}

void kv_rpc_leave(struct kv_rpc *rpc)
{
    finish_event(rpc);
    kv_rpc_release(rpc);
}

void kv_rpc_release(struct kv_rpc *rpc)
{
    struct kv_calls *calls = rpc->calls;

    if (--rpc->n_holders > 0) {
        return;
    }
    kv_dlist_remove(&calls->all, &rpc->link);
    calls->n_calls--;
    kv_call_deinit(&rpc->call);
    kv_id_table_deinit(&rpc->streams);
    kv_view_release(rpc->view);
    kv_net_room_release(rpc->room);
    kv_crypto_digest_free(rpc->sha256);
    free(rpc);
}

void kv_rpc_abort(struct kv_rpc *rpc, int status, const char *message)
{
    const struct kv_call_status own = rpc->errors->status_of((Kv__Code)-status, message);

    kv_call_abort(&rpc->call, own.code, own.text);
}

static bool is_long_lived(const struct kv_rpc *rpc)
{
    return rpc->call.method->gives_stream || rpc->call.method->waits;
}

/* A long-lived call outlasts an election, also one that is in progress when the call begins.
 * clientv3 reconnects at that very moment, and gives its watches up after "no leader". */
static bool has_lost_leader(const struct kv_rpc *rpc)
{
    const struct kv_calls *calls = rpc->calls;

    return calls->leaderless_ms != 0 &&
           calls->checked_ms - calls->leaderless_ms >= KV_CALL_LEADERLESS_MS;
}

/* ---------------------------------------------------------------- for the transport */

static struct kv_rpc *new_rpc(struct kv_calls *calls, const struct kv_rpc_options *options)
{
    struct kv_net_thread *thread = calls->conn->thread;
    struct kv_calls_shared *shared = shared_of(thread);
    const bool is_traced = kv_rpc_should_be_quick(options->method);
    struct kv_rpc *rpc = shared ? calloc(1, sizeof *rpc + is_traced * sizeof *rpc->trace) : NULL;
    const uint64_t longest_ms = (UINT64_MAX - thread->now_ns) / 1000000;

    if (!rpc || (options->method->gives_stream && !(rpc->room = kv_net_room_new()))) {
        free(rpc);
        return NULL;
    }
    kv_call_init(&rpc->call, options->method, &host, &shared->context, &shared->scratch);
    rpc->call.api_context = options->api_context;
    rpc->call.needs_leader = options->needs_leader;
    rpc->call.is_tls = calls->conn->is_tls;
    rpc->calls = calls;
    rpc->ops = options->ops;
    rpc->owner = options->owner;
    rpc->errors = options->errors;
    rpc->has_large_values = options->has_large_values || options->method->has_large_values;
    rpc->stats = options->stats ? options->stats : &shared->unread_stats;
    rpc->opened_ns = thread->now_ns;
    rpc->deadline_ns = options->timeout_ms > 0 && options->timeout_ms < longest_ms
                           ? thread->now_ns + options->timeout_ms * 1000000
                           : UINT64_MAX;
    rpc->n_holders = 1;
    rpc->is_traced = is_traced;
    if (is_traced) {
        rpc->trace->counted_ns = thread->now_ns;
    }
    kv_dlist_prepend(&calls->all, &rpc->link);
    calls->n_calls++;
    return rpc;
}

struct kv_rpc *kv_rpc_open(struct kv_calls *calls, const struct kv_rpc_options *options)
{
    struct kv_rpc *rpc = new_rpc(calls, options);

    if (!rpc) {
        return NULL;
    }
    kv_stats_add(&rpc->stats->started, 1);
    refresh_context(calls->conn->thread);
    if (calls->is_ended || (calls->is_leaving && is_long_lived(rpc))) {
        kv_rpc_abort(rpc, KV_SHUTTING_DOWN, stopped);
    } else if (options->access_key_id.size > 0) {
        kv_rpc_identify_signer(rpc, options->access_key_id);
    } else {
        kv_rpc_identify(rpc, options->token);
    }
    if (options->needs_leader && rpc->call.context->leader_id == 0 &&
        (!is_long_lived(rpc) || has_lost_leader(rpc))) {
        kv_rpc_abort(rpc, KV_NO_LEADER, no_leader);
    }
    finish_event(rpc);
    kv_calls_settle(calls);
    return rpc;
}

void kv_rpc_message(struct kv_rpc *rpc, struct kv_slice message)
{
    struct kv_calls *calls = rpc->calls;
    struct kv_net_thread *thread = calls->conn->thread;

    kv_rpc_enter(rpc);
    if (rpc->claimed_identity != 0) {
        kv_rpc_verify(rpc);
    }
    if (!rpc->call.is_ended) {
        kv_stats_add(&thread->stats.requests, 1);
        kv_stats_add(&rpc->stats->received_bytes, message.size);
        kv_stats_add(&rpc->stats->received_messages, 1);
        if (rpc->is_traced) {
            rpc->trace->request_bytes += message.size;
        }
        if (!rpc->inbox && call_takes_input(rpc) && conn_takes_input(calls)) {
            run_message(rpc, message);
        } else {
            add_to_inbox(rpc, message);
        }
    }
    if (rpc->call.method->has_secret) {
        kv_login_cleanse_input(calls->conn, message);
    }
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
}

void kv_rpc_half_close(struct kv_rpc *rpc)
{
    struct kv_calls *calls = rpc->calls;

    if (rpc->call.has_message && !rpc->call.method->takes_stream) {
        return;
    }
    kv_rpc_enter(rpc);
    rpc->has_half_close = true;
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
}

void kv_rpc_fail(struct kv_rpc *rpc, unsigned code, const char *text)
{
    struct kv_calls *calls = rpc->calls;

    KV_ASSERT(code < KV_GRPC_CODE_COUNT);
    kv_rpc_enter(rpc);
    kv_call_abort(&rpc->call, (enum kv_grpc_code)code, text);
    kv_rpc_leave(rpc);
    kv_calls_settle(calls);
}

void kv_rpc_sent(struct kv_rpc *rpc, size_t bytes)
{
    struct kv_calls *calls = rpc->calls;

    count_sent(rpc, bytes);
    if (rpc->call.method->gives_stream || rpc->wants_room) {
        rpc->moved_ms = uv_now(calls->conn->thread->loop);
        kv_rpc_enter(rpc);
        calls->conn->thread->now_ns = calls->conn->thread->server->options.now_ns();
        kv_rpc_leave(rpc);
        kv_calls_settle(calls);
    }
}

void kv_rpc_close(struct kv_rpc *rpc)
{
    struct kv_calls *calls;

    if (!rpc) {
        return;
    }
    calls = rpc->calls;
    rpc->ops = NULL;
    count_sent(rpc, rpc->unsent_bytes);
    if (rpc->call.is_ended) {
        update_rooms(rpc);
        kv_rpc_release(rpc);
        return;
    }
    refresh_context(calls->conn->thread);
    kv_call_abort(&rpc->call, KV_GRPC_CANCELED, "context canceled");
    finish_event(rpc);
    kv_rpc_release(rpc);
    kv_calls_settle(calls);
}

/* ---------------------------------------------------------------- for the protocol */

void kv_calls_init(struct kv_calls *calls, struct kv_conn *conn)
{
    *calls = (struct kv_calls){.conn = conn};
    conn->calls = calls;
}

/* Runs fn as an event of each call that has not ended. */
static void for_each(struct kv_calls *calls, void (*fn)(struct kv_rpc *rpc))
{
    struct kv_net_thread *thread = calls->conn->thread;

    thread->now_ns = thread->server->options.now_ns();
    KV_DLIST_FOR_EACH_SAFE (rpc, &calls->all, struct kv_rpc, link) {
        if (!rpc->call.is_ended) {
            kv_rpc_enter(rpc);
            fn(rpc);
            kv_rpc_leave(rpc);
        }
    }
}

/* Tells whether the client has stopped reading within the one response of its call. */
static bool is_stalled(const struct kv_rpc *rpc)
{
    return rpc->wants_room && !rpc->call.method->gives_stream &&
           rpc->calls->checked_ms - rpc->moved_ms >=
               rpc->calls->conn->thread->server->options.frame_timeout_ms;
}

static void check_time(struct kv_rpc *rpc)
{
    const struct kv_calls *calls = rpc->calls;

    if (calls->conn->thread->now_ns >= rpc->deadline_ns) {
        kv_call_abort(&rpc->call, KV_GRPC_DEADLINE_EXCEEDED, KV_RPC_DEADLINE_TEXT);
    } else if (rpc->call.needs_leader && is_long_lived(rpc) && has_lost_leader(rpc)) {
        kv_rpc_abort(rpc, KV_NO_LEADER, no_leader);
    } else if (is_stalled(rpc)) {
        kv_call_abort(&rpc->call, KV_GRPC_CANCELED, "kvd: the client does not read the response");
    } else if (kv_calls_is_full(calls) && rpc->inbox && is_unread(rpc)) {
        /* Its window cannot open while the connection is not read. */
        abort_unread(rpc);
    }
}

void kv_calls_tick(struct kv_calls *calls)
{
    struct kv_net_thread *thread = calls->conn->thread;
    const uint64_t now_ms = uv_now(thread->loop);

    thread->now_ns = thread->server->options.now_ns();
    if (now_ms - calls->checked_ms >= CHECK_MS) {
        calls->checked_ms = now_ms;
        if (kv_net_thread_status(thread)->leader_id != 0) {
            calls->leaderless_ms = 0;
        } else if (calls->leaderless_ms == 0) {
            calls->leaderless_ms = now_ms;
        }
        for_each(calls, check_time);
    }
    kv_calls_settle(calls);
}

static void stop_if_long_lived(struct kv_rpc *rpc)
{
    if (is_long_lived(rpc)) {
        kv_rpc_abort(rpc, KV_SHUTTING_DOWN, stopped);
    }
}

void kv_calls_goodbye(struct kv_calls *calls)
{
    calls->is_leaving = true;
    for_each(calls, stop_if_long_lived);
    kv_calls_settle(calls);
}

static void cancel_silently(struct kv_rpc *rpc)
{
    rpc->ops = NULL;
    kv_call_abort(&rpc->call, KV_GRPC_CANCELED, "context canceled");
}

void kv_calls_end(struct kv_calls *calls)
{
    calls->is_ended = true;
    for_each(calls, cancel_silently);
    kv_calls_settle(calls);
}

void kv_calls_deinit(struct kv_conn *conn)
{
    kv_calls_drop_commands(conn->calls);
    KV_ASSERT(kv_dlist_is_empty(&conn->calls->all));
}

bool kv_calls_is_full(const struct kv_calls *calls)
{
    return calls->inbox_bytes >= KV_CALL_INBOX_BYTES_MAX;
}

size_t kv_calls_held_bytes(const struct kv_calls *calls)
{
    return calls->n_calls * sizeof(struct kv_rpc) + calls->inbox_bytes + calls->joined_bytes;
}
