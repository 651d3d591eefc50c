#include "client/kvbench/support.h"
#include "client/kvbench/targets/target_kvd_session.h"
#include "client/kvbench/targets/target_kvd_stream.h"
#include "proto/bytes.h"
#include "proto/frame.h"
#include "proto/kv.pb-c.h"
#include "proto/shards/slot.h"
#include "proto/wire.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct state {
    struct kvd_session session;
    struct kvd_streams streams;
};

static int kvd_open(struct bench_conn *conn)
{
    Kv__Hello hello = KV__HELLO__INIT;
    Kv__Login login = KV__LOGIN__INIT;

    if (conn->user) {
        login.user = (char *)conn->user;
        login.password = kv_proto_str(conn->password);
        hello.login = &login;
    }
    conn->state = calloc(1, sizeof(struct state));
    hello.protocol_version = 1;
    hello.client_name = (char *)(uintptr_t) "kvbench";
    return conn->state ? kv_frame_append(&conn->out, KV_FRAME_HELLO, &hello.base, false)
                       : KV_NO_MEMORY;
}

static void kvd_close(struct bench_conn *conn)
{
    struct state *state = conn->state;

    kvd_streams_deinit(&state->streams);
    free(state);
}

/* Memory of the messages within a request. */
union command {
    Kv__Put put;
    Kv__Get get;
    Kv__CounterAdd counter_add;
    Kv__HashSet hash_set;
    Kv__ZSetAdd zset_add;
    Kv__ZSetRank zset_rank;
    Kv__LimiterAcquire limiter;
    Kv__ListPush push;
    Kv__ListPop pop;
    Kv__Publish publish;
    Kv__LeaseGrant grant;
    Kv__LeaseKeepAlive renew;
};
struct parts {
    union command command;
    Kv__HashField field;
    Kv__HashField *fields[1];
    Kv__ZSetMember member;
    Kv__ZSetMember *members[1];
    ProtobufCBinaryData elements[1];
};

static void
fill_string(Kv__Request *message, const struct bench_request *request, union command *command)
{
    if (request->operation == OPERATION_PUT) {
        command->put = (Kv__Put)KV__PUT__INIT;
        command->put.key = kv_proto_of_slice(request->key);
        command->put.value = kv_proto_of_slice(request->value);
        if (request->ttl_ms > 0) {
            command->put.expiry_case = KV__PUT__EXPIRY_TTL_MS;
            command->put.ttl_ms = request->ttl_ms;
        }
        message->command_case = KV__REQUEST__COMMAND_PUT;
        message->put = &command->put;
    } else {
        command->get = (Kv__Get)KV__GET__INIT;
        command->get.key = kv_proto_of_slice(request->key);
        message->command_case = KV__REQUEST__COMMAND_GET;
        message->get = &command->get;
    }
}

static void
fill_number(Kv__Request *message, const struct bench_request *request, union command *command)
{
    if (request->operation == OPERATION_COUNTER_ADD) {
        command->counter_add = (Kv__CounterAdd)KV__COUNTER_ADD__INIT;
        command->counter_add.key = kv_proto_of_slice(request->key);
        command->counter_add.delta = 1;
        message->command_case = KV__REQUEST__COMMAND_COUNTER_ADD;
        message->counter_add = &command->counter_add;
    } else {
        command->limiter = (Kv__LimiterAcquire)KV__LIMITER_ACQUIRE__INIT;
        command->limiter.key = kv_proto_of_slice(request->key);
        command->limiter.rate = LIMITER_RATE;
        command->limiter.period_ms = LIMITER_PERIOD_MS;
        command->limiter.burst = LIMITER_BURST;
        message->command_case = KV__REQUEST__COMMAND_LIMITER_ACQUIRE;
        message->limiter_acquire = &command->limiter;
    }
}

static void
fill_hash_set(Kv__Request *message, const struct bench_request *request, struct parts *parts)
{
    Kv__HashSet *set = &parts->command.hash_set;

    parts->field = (Kv__HashField)KV__HASH_FIELD__INIT;
    parts->field.name = kv_proto_of_slice(request->element);
    parts->field.value = kv_proto_of_slice(request->value);
    parts->fields[0] = &parts->field;
    *set = (Kv__HashSet)KV__HASH_SET__INIT;
    set->key = kv_proto_of_slice(request->key);
    set->n_fields = 1;
    set->fields = parts->fields;
    message->command_case = KV__REQUEST__COMMAND_HASH_SET;
    message->hash_set = set;
}

static void
fill_zset(Kv__Request *message, const struct bench_request *request, struct parts *parts)
{
    Kv__ZSetAdd *add = &parts->command.zset_add;
    Kv__ZSetRank *rank = &parts->command.zset_rank;

    if (request->operation == OPERATION_ZSET_RANK) {
        *rank = (Kv__ZSetRank)KV__ZSET_RANK__INIT;
        rank->key = kv_proto_of_slice(request->key);
        rank->member = kv_proto_of_slice(request->element);
        rank->descending = true;
        message->command_case = KV__REQUEST__COMMAND_ZSET_RANK;
        message->zset_rank = rank;
        return;
    }
    parts->member = (Kv__ZSetMember)KV__ZSET_MEMBER__INIT;
    parts->member.member = kv_proto_of_slice(request->element);
    parts->member.score = request->score;
    parts->members[0] = &parts->member;
    *add = (Kv__ZSetAdd)KV__ZSET_ADD__INIT;
    add->key = kv_proto_of_slice(request->key);
    add->n_members = 1;
    add->members = parts->members;
    message->command_case = KV__REQUEST__COMMAND_ZSET_ADD;
    message->zset_add = add;
}

static void
fill_list(Kv__Request *message, const struct bench_request *request, struct parts *parts)
{
    Kv__ListPush *push = &parts->command.push;
    Kv__ListPop *pop = &parts->command.pop;

    if (request->operation == OPERATION_LIST_POP) {
        *pop = (Kv__ListPop)KV__LIST_POP__INIT;
        pop->key = kv_proto_of_slice(request->key);
        pop->end = KV__LIST_END__LIST_LEFT;
        message->command_case = KV__REQUEST__COMMAND_LIST_POP;
        message->list_pop = pop;
        return;
    }
    parts->elements[0] = kv_proto_of_slice(request->value);
    *push = (Kv__ListPush)KV__LIST_PUSH__INIT;
    push->key = kv_proto_of_slice(request->key);
    push->end = KV__LIST_END__LIST_RIGHT;
    push->n_elements = 1;
    push->elements = parts->elements;
    message->command_case = KV__REQUEST__COMMAND_LIST_PUSH;
    message->list_push = push;
}

static void
fill_publish(Kv__Request *message, const struct bench_request *request, union command *command)
{
    command->publish = (Kv__Publish)KV__PUBLISH__INIT;
    command->publish.topic = kv_proto_of_slice(request->key);
    command->publish.payload = kv_proto_of_slice(request->value);
    message->command_case = KV__REQUEST__COMMAND_PUBLISH;
    message->publish = &command->publish;
}

static void
fill_lease(Kv__Request *message, const struct bench_request *request, union command *command)
{
    if (request->operation == OPERATION_LEASE_GRANT) {
        command->grant = (Kv__LeaseGrant)KV__LEASE_GRANT__INIT;
        command->grant.lease_id = request->leases[0];
        command->grant.ttl_ms = request->ttl_ms;
        message->command_case = KV__REQUEST__COMMAND_LEASE_GRANT;
        message->lease_grant = &command->grant;
        return;
    }
    command->renew = (Kv__LeaseKeepAlive)KV__LEASE_KEEP_ALIVE__INIT;
    command->renew.n_lease_ids = request->n_leases;
    command->renew.lease_ids = (int64_t *)(uintptr_t)request->leases;
    message->command_case = KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
    message->lease_keep_alive = &command->renew;
}

/* What changes nothing has no stamp; nor do renewals, which may be done twice. */
static bool is_stamped(enum operation operation)
{
    return operation != OPERATION_GET && operation != OPERATION_ZSET_RANK &&
           operation != OPERATION_LEASE_RENEW;
}

/* Of a field with a number below 16. An empty one is left out. */
static size_t field_size(struct kv_slice bytes)
{
    return bytes.size > 0 ? 1 + kv_varint_size(bytes.size) + bytes.size : 0;
}

static uint8_t *write_field(uint8_t *to, unsigned field, struct kv_slice bytes)
{
    return bytes.size > 0 ? kv_wire_put_bytes(to, KV_WIRE_TAG(field, KV_WIRE_BYTES), bytes) : to;
}

/* Packs a plain put or get by hand: an overload needs several times the rate of the server. */
static int encode_plain(struct kv_buf *out, uint64_t id, const struct bench_request *request)
{
    const bool is_put = request->operation == OPERATION_PUT;
    const unsigned command = is_put ? KV__REQUEST__COMMAND_PUT : KV__REQUEST__COMMAND_GET;
    const struct kv_slice value = is_put ? request->value : kv_slice_of(NULL, 0);
    const size_t size = field_size(request->key) + field_size(value);
    uint8_t *frame = kv_buf_reserve(out, KV_FRAME_HEADER_BYTES + 4 * KV_VARINT_BYTES_MAX + size);
    uint8_t *p;

    if (!frame) {
        return KV_NO_MEMORY;
    }
    p = kv_wire_put(frame + KV_FRAME_HEADER_BYTES, KV_WIRE_TAG(1, KV_WIRE_VARINT), id);
    p = kv_wire_put(p, KV_WIRE_TAG(command, KV_WIRE_BYTES), size);
    p = write_field(write_field(p, 1, request->key), 2, value);
    kv_frame_write_header(frame, KV_FRAME_REQUEST, 0, (size_t)(p - frame) - KV_FRAME_HEADER_BYTES);
    out->size += (size_t)(p - frame);
    return 0;
}

static int encode_any(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    struct state *state = conn->state;
    Kv__Request message = KV__REQUEST__INIT;
    struct parts parts;

    message.id = slot + 1;
    switch (request->operation) {
    case OPERATION_PUT:
    case OPERATION_GET:
        fill_string(&message, request, &parts.command);
        break;
    case OPERATION_COUNTER_ADD:
    case OPERATION_LIMITER:
        fill_number(&message, request, &parts.command);
        break;
    case OPERATION_HASH_SET:
        fill_hash_set(&message, request, &parts);
        break;
    case OPERATION_ZSET_ADD:
    case OPERATION_ZSET_RANK:
        fill_zset(&message, request, &parts);
        break;
    case OPERATION_LIST_PUSH:
    case OPERATION_LIST_POP:
        fill_list(&message, request, &parts);
        break;
    case OPERATION_PUBLISH:
        fill_publish(&message, request, &parts.command);
        break;
    case OPERATION_LEASE_GRANT:
    case OPERATION_LEASE_RENEW:
        fill_lease(&message, request, &parts.command);
        break;
    }
    if (state->session.id != 0 && is_stamped(request->operation)) {
        kvd_session_stamp(&state->session, slot, &message);
    }
    message.serializable = conn->serializable && (request->operation == OPERATION_GET ||
                                                  request->operation == OPERATION_ZSET_RANK);
    return kv_frame_append(&conn->out, KV_FRAME_REQUEST, &message.base, false);
}

static int kvd_encode(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    const bool is_plain = request->operation == OPERATION_PUT
                              ? request->ttl_ms == 0 && !conn->in_session
                              : request->operation == OPERATION_GET && !conn->serializable;

    return is_plain ? encode_plain(&conn->out, slot + 1, request) : encode_any(conn, slot, request);
}

/* Only id (1) and code (2) are of interest; they come first. */
static void read_reply(struct kv_slice rest, uint64_t *ret_id, uint64_t *ret_code)
{
    struct kv_wire_field field;

    *ret_id = *ret_code = 0;
    while (rest.size > 0 && rest.data[0] >> 3 <= 2 && kv_wire_next(&rest, &field)) {
        *(field.number == 1 ? ret_id : ret_code) = field.value;
    }
}

static int get_ready(struct bench_conn *conn)
{
    conn->ready = !conn->in_session;
    return conn->in_session ? kvd_session_open(conn, conn->depth + 1) : 0;
}

static int ask_for_slots(struct bench_conn *conn)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ShardGet get = KV__SHARD_GET__INIT;

    request.id = conn->depth + 1;
    request.command_case = KV__REQUEST__COMMAND_SHARD_GET;
    request.shard_get = &get;
    return kv_frame_append(&conn->out, KV_FRAME_REQUEST, &request.base, false);
}

static int read_slots(struct bench_conn *conn, struct kv_slice body)
{
    Kv__Reply *reply = kv__reply__unpack(NULL, body.size, body.data);

    conn->asks_for_slots = false;
    if (reply && reply->result_case == KV__REPLY__RESULT_SHARD_GET) {
        conn->served = bench_alloc(1, sizeof *conn->served);
        for (unsigned slot = 0; slot < KV_SLOTS && slot < reply->shard_get->states.len; slot++) {
            if (kv_slot_is_served(reply->shard_get->states.data[slot])) {
                kv_slot_set_add(conn->served, slot);
            }
        }
    }
    kv__reply__free_unpacked(reply, NULL);
    return get_ready(conn);
}

static int read_hello(struct bench_conn *conn, struct kv_slice body)
{
    Kv__HelloReply *reply = kv__hello_reply__unpack(NULL, body.size, body.data);

    if (!reply || reply->code != KV__CODE__OK) {
        snprintf(conn->error,
                 sizeof conn->error,
                 "hello refused: %s",
                 reply ? reply->message : "malformed");
        return KV_INVALID;
    }
    snprintf(conn->leader, sizeof conn->leader, "%s", reply->leader_address);
    conn->asks_for_slots = conn->number == 0 && reply->shard_mode == KV__SHARD_MODE__SHARDS_ON;
    kv__hello_reply__free_unpacked(reply, NULL);
    return conn->asks_for_slots ? ask_for_slots(conn) : get_ready(conn);
}

static int take_reply(struct bench_conn *conn, struct kv_slice body, completed_fn completed)
{
    struct state *state = conn->state;
    uint64_t id, code;
    int status;

    if (conn->asks_for_slots) {
        return read_slots(conn, body);
    }
    read_reply(body, &id, &code);
    if (!conn->ready && conn->in_session && id == conn->depth + 1) {
        status = kvd_session_opened(conn, &state->session, body);
        conn->ready = status == 0;
        return status;
    }
    if (id == 0 || id > conn->depth) {
        return kvd_stream_refused(conn, body);
    }
    kvd_session_answered(&state->session, (unsigned)id - 1);
    completed(conn,
              (unsigned)id - 1,
              code == 0 || code == KV__CODE__NOT_FOUND,
              code ? kv_status_name((int)code) : "");
    return 0;
}

static int read_goodbye(struct bench_conn *conn, struct kv_slice body)
{
    Kv__Goodbye *goodbye = kv__goodbye__unpack(NULL, body.size, body.data);

    snprintf(conn->error,
             sizeof conn->error,
             "the server said goodbye: %s",
             goodbye ? goodbye->message : "malformed");
    kv__goodbye__free_unpacked(goodbye, NULL);
    return KV_CLOSED;
}

static int take_frame(struct bench_conn *conn, const struct kv_frame *frame, completed_fn completed)
{
    struct state *state = conn->state;

    switch (frame->kind) {
    case KV_FRAME_HELLO_REPLY:
        return read_hello(conn, frame->body);
    case KV_FRAME_REPLY:
        return take_reply(conn, frame->body, completed);
    case KV_FRAME_STREAM_ITEM:
        return kvd_stream_item(conn, &state->streams, frame->body);
    default:
        return read_goodbye(conn, frame->body);
    }
}

static int kvd_parse(struct bench_conn *conn, completed_fn completed)
{
    struct kv_error error = {0};
    size_t offset = 0;

    for (;;) {
        struct kv_frame frame;
        int64_t size = kv_frame_peek(kv_slice_of(conn->in.data + offset, conn->in.size - offset),
                                     KV_REPLY_FRAME_BYTES_MAX,
                                     &frame,
                                     &error);

        if (size == 0) {
            kv_buf_consume(&conn->in, offset);
            return 0;
        }
        if (size < 0) {
            snprintf(conn->error, sizeof conn->error, "%.150s", error.message);
            return KV_INVALID;
        }
        offset += (size_t)size;
        if (take_frame(conn, &frame, completed) != 0) {
            return KV_INVALID;
        }
    }
}

static int kvd_watch(struct bench_conn *conn, const struct bench_watch *watch)
{
    struct state *state = conn->state;

    return kvd_stream_begin(conn, &state->streams, watch);
}

const struct target target_kvd = {
    .name = "kvd",
    .operations = (1u << (OPERATION_LEASE_RENEW + 1)) - 1,
    .open = kvd_open,
    .close = kvd_close,
    .encode = kvd_encode,
    .parse = kvd_parse,
    .watch = kvd_watch,
    .has_sessions = true,
    .alpn = "kvd/1",
};
