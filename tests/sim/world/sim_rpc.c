/* The commands of a call go into the history, so the oracle judges them as all others. */
#include "tests/sim/world/sim_rpc.h"

#include "common/assert.h"
#include "proto/frame.h"
#include "server/net/decode.h"

#include <stdlib.h>
#include <string.h>

#define SCRATCH_BYTES_MAX (256 * KV_MIB)

static void
send_frame(struct sim_rpc *rpc, enum kv_frame_kind kind, const ProtobufCMessage *message)
{
    struct kv_buf buf;

    kv_buf_init(&buf, KV_REQUEST_BYTES_MAX);
    KV_ASSERT(kv_frame_append(&buf, kind, message, false) == 0);
    sim_client_send(rpc->sim, sim_conn_of(rpc->sim, rpc->conn), kv_slice_of(buf.data, buf.size));
    kv_buf_deinit(&buf);
}

/* ---------------------------------------------------------------- commands */

static struct sim_rpc_command *find_command(struct sim_rpc *rpc, uint64_t id)
{
    size_t i = 0;

    while (rpc->commands[i].id != id) {
        KV_ASSERT(++i < SIM_RPC_COMMANDS_MAX);
    }
    return &rpc->commands[i];
}

/* The search for an order knows of a write only that it may make a revision. */
static size_t record(struct sim_rpc *rpc, uint64_t id, Kv__Request request)
{
    struct sim *sim = rpc->sim;
    Kv__Txn nothing = KV__TXN__INIT;
    Kv__Request foreign = KV__REQUEST__INIT;
    struct history_call *call;
    size_t number;

    request.deadline_ms = 0;
    number = history_call(&sim->history, rpc->peer, sim->now_ns, &request, false);
    history_try(&sim->history, rpc->peer, id, number);
    call = &sim->history.calls[number];
    foreign.command_case = KV__REQUEST__COMMAND_TXN;
    foreign.txn = &nothing;
    if (call->cls == KV_COMMAND_WRITE) {
        KV_ASSERT(
            kv_history_begin(
                sim->recorded, rpc->peer + 1, (int64_t)sim->now_ns, &foreign, &call->recorded) ==
            0);
    }
    sim->counts.commands++;
    return number;
}

/* reply NULL: the node has ended. */
static void record_end(struct sim_rpc *rpc, size_t number, const Kv__Reply *reply)
{
    struct sim *sim = rpc->sim;
    const int status = reply ? -(int)reply->code : KV_OUTCOME_UNKNOWN;
    Kv__Reply foreign = KV__REPLY__INIT;

    if (number == SIZE_MAX) {
        return;
    }
    history_return(&sim->history, number, sim->now_ns, status, reply);
    if (reply && sim->history.calls[number].recorded != SIZE_MAX) {
        foreign.code = reply->code;
        foreign.revision = reply->revision;
        KV_ASSERT(kv_history_end(sim->recorded,
                                 sim->history.calls[number].recorded,
                                 (int64_t)sim->now_ns,
                                 0,
                                 status,
                                 &foreign) == 0);
    }
}

static void send_command(struct sim_rpc *rpc, uint64_t tag, Kv__Request request, bool is_recorded)
{
    struct sim_rpc_command *command = find_command(rpc, 0);

    command->id = (uint64_t)rpc->peer << HISTORY_ID_CLIENT_SHIFT | ++*rpc->last_id
                                                                       << HISTORY_ID_SLOT_BITS;
    command->tag = tag;
    request.serializable =
        request.serializable || (rpc->reads_stale && !kv_command_writes(&request));
    command->call = is_recorded ? record(rpc, command->id, request) : SIZE_MAX;
    request.id = command->id;
    send_frame(rpc, KV_FRAME_REQUEST, &request.base);
}

static void cancel_command(struct sim_rpc *rpc, const struct sim_rpc_command *command)
{
    Kv__Cancel cancel = KV__CANCEL__INIT;

    if (command->id != 0 && command->call == SIZE_MAX) {
        cancel.id = command->id;
        send_frame(rpc, KV_FRAME_CANCEL, &cancel.base);
    }
}

/* ---------------------------------------------------------------- the host */

static void host_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    send_command(
        (struct sim_rpc *)call, tag, *request, request->command_case != KV__REQUEST__COMMAND_WATCH);
}

/* sim_server.c recognises it by its command. */
static void host_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    KV_ASSERT(request->command_case == KV__REQUEST__COMMAND_CONFIG_LIST);
    send_command((struct sim_rpc *)call, tag, *request, false);
}

static void host_cancel(struct kv_net_call *call, uint64_t tag)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    for (size_t i = 0; i < SIM_RPC_COMMANDS_MAX; i++) {
        if (rpc->commands[i].tag == tag) {
            cancel_command(rpc, &rpc->commands[i]);
        }
    }
}

static void host_sleep(struct kv_net_call *call, uint64_t delay_ms)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;
    const struct sim_event event = {.time_ns = rpc->sim->now_ns + delay_ms * SIM_MS,
                                    .kind = SIM_EV_CLIENT_TIMER,
                                    .peer = (uint8_t)rpc->peer,
                                    .number = rpc->conn};

    KV_ASSERT(rpc->wake_order == 0);
    rpc->wake_order = sim_push(rpc->sim, event);
}

static void host_rouse(struct kv_net_call *call)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    if (rpc->wake_order != 0) {
        rpc->wake_order = 0;
        host_sleep(call, 0);
    }
}

static void host_send(struct kv_net_call *call, const ProtobufCMessage *response)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    rpc->on_response(rpc, response);
}

static void host_send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest)
{
    ProtobufCMessage *response;
    struct kv_buf buf;

    kv_buf_init(&buf, SCRATCH_BYTES_MAX);
    KV_ASSERT(kv_buf_append(&buf, head.data, head.size) == 0);
    KV_ASSERT(!rest || kv_buf_append(&buf, rest->data, rest->size) == 0);
    response = protobuf_c_message_unpack(call->method->response, NULL, buf.size, buf.data);
    KV_ASSERT(response);
    host_send(call, response);
    protobuf_c_message_free_unpacked(response, NULL);
    kv_buf_deinit(&buf);
}

static void host_send_large(struct kv_net_call *call, struct kv_buf *packed)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    if (rpc->on_packed) {
        rpc->on_packed(rpc, packed);
    } else {
        host_send_packed(call, kv_call_after_headroom(packed), NULL);
    }
}

static void host_send_part(struct kv_net_call *call, struct kv_slice part, size_t left_bytes)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    if (rpc->parts == NULL) {
        rpc->parts_bytes = part.size + left_bytes;
        rpc->parts = kv_arena_alloc(&call->kept, rpc->parts_bytes);
    }
    KV_ASSERT(rpc->parts != NULL);
    memcpy(rpc->parts + rpc->parts_bytes - left_bytes - part.size, part.data, part.size);
    if (left_bytes == 0) {
        host_send_packed(call, kv_slice_of(rpc->parts, rpc->parts_bytes), NULL);
    }
}

static bool host_has_room(struct kv_net_call *call)
{
    (void)call;
    return true;
}

static void host_end(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    struct sim_rpc *rpc = (struct sim_rpc *)call;

    if (code != KV_GRPC_OK && rpc->sim->options.trace) {
        sim_note(rpc->sim, 0, "client %u %s: %s", rpc->peer, call->method->name, text);
    }
    for (size_t i = 0; i < SIM_RPC_COMMANDS_MAX; i++) {
        cancel_command(rpc, &rpc->commands[i]);
    }
}

static bool host_hold(struct kv_net_call *call, int64_t bytes)
{
    (void)call;
    (void)bytes;
    return true;
}

/* ---------------------------------------------------------------- life */

static void close_call(struct sim_rpc *rpc)
{
    if (rpc->has_call) {
        rpc->wake_order = 0;
        kv_call_deinit(&rpc->call);
        rpc->has_call = false;
    }
}

static void end_event(struct sim_rpc *rpc)
{
    kv_arena_reset(&rpc->scratch);
    if (rpc->has_call && kv_call_is_done(&rpc->call)) {
        close_call(rpc);
    }
}

static void disconnect(struct sim_rpc *rpc)
{
    if (rpc->conn != 0) {
        sim_client_send(rpc->sim, sim_conn_of(rpc->sim, rpc->conn), (struct kv_slice){0});
    }
    rpc->conn = 0;
    for (size_t i = 0; i < SIM_RPC_COMMANDS_MAX; i++) {
        if (rpc->commands[i].id != 0) {
            record_end(rpc, rpc->commands[i].call, NULL);
            rpc->commands[i].id = 0;
        }
    }
    close_call(rpc);
}

void sim_rpc_init(struct sim_rpc *rpc)
{
    kv_arena_init(&rpc->scratch, SCRATCH_BYTES_MAX);
    rpc->context = (struct kv_call_context){.revision = 1,
                                            .machine_version = KV_MACHINE_VERSION,
                                            .lease_ttl_min_ms = KV_LEASE_TTL_MIN_MS,
                                            .key_bytes = KV_KEY_BYTES_MAX,
                                            .lease_ttl_max_ms = KV_DEADLINE_DEFAULT_MS};
}

void sim_rpc_deinit(struct sim_rpc *rpc)
{
    close_call(rpc);
    kv_arena_deinit(&rpc->scratch);
}

void sim_rpc_check_node(struct sim_rpc *rpc)
{
    if (rpc->conn != 0 && !sim_conn_is_alive(rpc->sim, sim_conn_of(rpc->sim, rpc->conn))) {
        disconnect(rpc);
    }
}

bool sim_rpc_begin(struct sim_rpc *rpc, const struct kv_call_method *method, unsigned node)
{
    static const struct kv_call_host host = {.submit = host_submit,
                                             .cancel = host_cancel,
                                             .progress = host_progress,
                                             .sleep = host_sleep,
                                             .rouse = host_rouse,
                                             .send = host_send,
                                             .send_packed = host_send_packed,
                                             .send_large = host_send_large,
                                             .send_part = host_send_part,
                                             .has_room = host_has_room,
                                             .end = host_end,
                                             .hold = host_hold};
    Kv__Hello hello = KV__HELLO__INIT;

    KV_ASSERT(!rpc->has_call);
    if (!rpc->sim->nodes[node].is_up) {
        return false;
    }
    if (rpc->conn == 0 || sim_conn_of(rpc->sim, rpc->conn)->node != node) {
        disconnect(rpc);
        rpc->conn = sim_server_accept(rpc->sim, node, rpc->peer, rpc->endpoint)->number;
        hello.protocol_version = KV_PROTOCOL_VERSION;
        send_frame(rpc, KV_FRAME_HELLO, &hello.base);
    }
    rpc->parts = NULL;
    kv_call_init(&rpc->call, method, &host, &rpc->context, &rpc->scratch);
    rpc->call.api_context = rpc->api_context;
    rpc->has_call = true;
    return true;
}

void sim_rpc_message(struct sim_rpc *rpc, const ProtobufCMessage *request)
{
    kv_call_message(&rpc->call, request);
    end_event(rpc);
}

void sim_rpc_body(struct sim_rpc *rpc, struct kv_slice request)
{
    kv_call_body(&rpc->call, request);
    end_event(rpc);
}

void sim_rpc_abort(struct sim_rpc *rpc)
{
    kv_call_abort(&rpc->call, KV_GRPC_CANCELED, "the client has gone");
    end_event(rpc);
}

/* ---------------------------------------------------------------- answers */

static void on_reply(struct sim_rpc *rpc, struct kv_slice body)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, body.size, body.data);
    struct sim_rpc_command *command = find_command(rpc, reply->id);

    command->id = 0;
    rpc->revision = reply->revision > rpc->revision ? reply->revision : rpc->revision;
    record_end(rpc, command->call, reply);
    kv_call_reply(&rpc->call, command->tag, reply);
    kv__reply__free_unpacked(reply, NULL);
}

static void on_item(struct sim_rpc *rpc, struct kv_slice body)
{
    Kv__StreamItem *item = kv__stream_item__unpack(NULL, body.size, body.data);
    struct sim_rpc_command *command = find_command(rpc, item->id);

    if (item->end) {
        command->id = 0;
        kv_call_item(&rpc->call, command->tag, item);
    } else {
        struct kv_shared *shared = kv_shared_new(body.size);

        KV_ASSERT(shared);
        memcpy(shared->data, body.data, body.size);
        kv_call_shared(&rpc->call, command->tag, shared);
        kv_shared_release(shared);
        rpc->sim->counts.stream_items++;
    }
    kv__stream_item__free_unpacked(item, NULL);
}

static void on_bytes(struct sim_rpc *rpc, const struct sim_event *event)
{
    struct kv_slice rest = kv_slice_of(event->data, event->size);
    struct kv_frame frame;
    struct kv_error error;

    if (event->size == 0) {
        disconnect(rpc);
    }
    /* The simulated server sends whole frames. */
    while (rest.size > 0) {
        const int64_t size = kv_frame_peek(rest, KV_REPLY_FRAME_BYTES_MAX, &frame, &error);

        KV_ASSERT(size > 0);
        if (frame.kind == KV_FRAME_REPLY) {
            on_reply(rpc, frame.body);
        } else if (frame.kind == KV_FRAME_STREAM_ITEM) {
            on_item(rpc, frame.body);
        }
        end_event(rpc);
        rest = kv_slice_of(rest.data + size, rest.size - (size_t)size);
    }
}

void sim_rpc_on_event(struct sim_rpc *rpc, const struct sim_event *event)
{
    if (event->order == rpc->wake_order) {
        rpc->wake_order = 0;
        kv_call_wake(&rpc->call);
        end_event(rpc);
    } else if (event->kind == SIM_EV_TO_CLIENT && event->number == rpc->conn) {
        on_bytes(rpc, event);
    }
}
