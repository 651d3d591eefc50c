/* Frames of a connection: hello, requests and cancels out; answers in. */
#include "client/lib/core/session_internal.h"
#include "common/format.h"
#include "proto/frame.h"
#include "proto/wire.h"
#include "tls/crypto.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STAMP_BYTES_MAX = 3 * (1 + 10) };
enum { PROTOCOL_VERSION = 1, FRAME_FIELDS_BYTES_MAX = 3 + 10 + 5 + 1 + STAMP_BYTES_MAX };
_Static_assert(FRAME_FIELDS_BYTES_MAX <= KV_CLIENT_FIELDS_BYTES, "the largest request is a frame");
/* Tags of kv.proto's Request. */
enum {
    TAG_ID = KV_WIRE_TAG(1, KV_WIRE_VARINT),
    TAG_DEADLINE_MS = KV_WIRE_TAG(2, KV_WIRE_VARINT),
    TAG_SESSION = KV_WIRE_TAG(4, KV_WIRE_BYTES),
};
/* Shorter messages cannot be nested deep enough to do harm. */
enum { SCAN_FROM_BYTES = 512 };
/* The server stops waiting a little earlier than we do, so that its own words arrive. */
enum { DEADLINE_SHARE = 10, DEADLINE_EARLY_MS_MAX = KV_CLIENT_LAST_TRY_MS };

/* ---------------------------------------------------------------- secrets in buffers */

static bool awaits_token(const struct kv_endpoint *endpoint)
{
    return endpoint->login.presented != 0 || endpoint->login.wire_id != 0;
}

bool kv_session_has_secret(const struct kv_session *outer, unsigned i)
{
    const struct kv_session *session = kv_session_of_endpoint(outer, &i);

    return session->endpoints[i].has_secret || awaits_token(&session->endpoints[i]);
}

/* Cleanses the bytes that the buffer has held, and holds no more. */
static void cleanse_rest(struct kv_buf *buf)
{
    if (buf->capacity > buf->size) {
        kv_crypto_cleanse(buf->data + buf->size, buf->capacity - buf->size);
    }
}

void kv_endpoint_clear_buffers(struct kv_endpoint *endpoint)
{
    kv_buf_clear(&endpoint->in);
    kv_buf_clear(&endpoint->out);
    if (endpoint->has_secret || awaits_token(endpoint)) {
        cleanse_rest(&endpoint->in);
        cleanse_rest(&endpoint->out);
    }
    endpoint->has_secret = false;
}

/* As kv_buf_reserve, whose realloc would leave a copy of a secret in freed memory. */
static uint8_t *reserve(struct kv_endpoint *endpoint, size_t more)
{
    struct kv_buf *out = &endpoint->out;
    struct kv_buf larger;

    if (endpoint->has_secret && out->size > 0 && more > out->capacity - out->size) {
        kv_buf_init(&larger, out->max_size);
        if (!kv_buf_reserve(&larger, out->size + more)) {
            return NULL;
        }
        memcpy(larger.data, out->data, out->size);
        larger.size = out->size;
        kv_crypto_cleanse(out->data, out->size);
        kv_buf_deinit(out);
        *out = larger;
    }
    return kv_buf_reserve(out, more);
}

/* ---------------------------------------------------------------- sending */

static size_t
write_stamp(uint8_t *p, const struct kv_session *session, const struct kv_request *request)
{
    Kv__SessionStamp stamp;
    size_t size;

    if (request->sequence == 0) {
        return 0;
    }
    kv_once_fill(session, request, &stamp);
    size = kv__session_stamp__pack(&stamp, p + 2);
    KV_ASSERT(size <= STAMP_BYTES_MAX);
    p[0] = TAG_SESSION;
    p[1] = (uint8_t)size;
    return size + 2;
}

/* Nothing is compressed: the size of a frame tells nothing about a secret in it. */
static int
send_message(struct kv_endpoint *endpoint, enum kv_frame_kind kind, const ProtobufCMessage *message)
{
    size_t before = endpoint->out.size;
    int status =
        reserve(endpoint, KV_FRAME_HEADER_BYTES + protobuf_c_message_get_packed_size(message))
            ? kv_frame_append(&endpoint->out, kind, message, false)
            : KV_NO_MEMORY;

    endpoint->out_bytes += endpoint->out.size - before;
    return status;
}

uint64_t
kv_endpoint_ask(struct kv_session *session, struct kv_endpoint *endpoint, Kv__Request *request)
{
    request->id = kv_session_spare_id(session);
    if (send_message(endpoint, KV_FRAME_REQUEST, &request->base) < 0) {
        return 0;
    }
    endpoint->n_abandoned++;
    return request->id;
}

/* Beside a request of the program, so that an idle client stays idle. Nobody waits for the answer.
 */
static void
ask_for_members(struct kv_session *session, uint64_t now_ns, struct kv_endpoint *endpoint)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberList list = KV__MEMBER_LIST__INIT;

    if (!endpoint->has_members || now_ns < endpoint->members_next_ns) {
        return;
    }
    endpoint->members_next_ns = now_ns + KV_CLIENT_MEMBERS_MS * KV_NS_PER_MS;
    request.command_case = KV__REQUEST__COMMAND_MEMBER_LIST;
    request.member_list = &list;
    (void)kv_endpoint_ask(session, endpoint, &request);
}

bool kv_endpoint_send(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_endpoint *endpoint,
                      struct kv_request *request)
{
    uint64_t left_ms = (request->deadline_ns - now_ns) / KV_NS_PER_MS;
    uint64_t early_ms = left_ms / DEADLINE_SHARE;
    uint8_t *frame, *p;
    size_t size;

    left_ms -= early_ms < DEADLINE_EARLY_MS_MAX ? early_ms : DEADLINE_EARLY_MS_MAX;
    left_ms = request->is_open ? KV_DEADLINE_OPEN_MS : left_ms;
    frame = reserve(endpoint, KV_FRAME_HEADER_BYTES + FRAME_FIELDS_BYTES_MAX + request->body_size);
    if (!frame) {
        return false;
    }
    kv_session_stamp(session, request);
    p = kv_wire_put(frame + KV_FRAME_HEADER_BYTES, TAG_ID, request->wire_id);
    if (!request->endless) {
        p = kv_wire_put(p, TAG_DEADLINE_MS, left_ms ? left_ms : 1);
    }
    p += write_stamp(p, session, request);
    memcpy(p, request->body, request->body_size);
    size = (size_t)(p - frame) + request->body_size;
    kv_frame_write_header(frame, KV_FRAME_REQUEST, 0, size - KV_FRAME_HEADER_BYTES);
    endpoint->out.size += size;
    endpoint->out_bytes += size;
    kv_request_list_remove(request);
    request->state = KV_REQUEST_SENT;
    request->endpoint = (unsigned)(endpoint - session->endpoints);
    request->sent_at_ns = now_ns;
    request->credit_owed = 0;
    request->login_serial = endpoint->login.serial;
    endpoint->has_secret = endpoint->has_secret || request->is_secret;
    kv_credentials_on_send(session, request);
    /* What has no end may say nothing for long: its connection is probed. */
    if (!request->endless && endpoint->asked_ns == 0) {
        endpoint->asked_ns = now_ns;
    }
    request->out_end = endpoint->out_bytes;
    kv_request_list_push(&endpoint->sent, request);
    ask_for_members(session, now_ns, endpoint);
    return true;
}

int kv_endpoint_send_hello(struct kv_session *session,
                           struct kv_endpoint *endpoint,
                           Kv__Login *login)
{
    Kv__Hello hello = KV__HELLO__INIT;

    hello.protocol_version = PROTOCOL_VERSION;
    hello.client_name = session->name;
    hello.lz4 = session->compress;
    hello.login = login;
    hello.routes = true;
    endpoint->has_secret = login != NULL;
    return send_message(endpoint, KV_FRAME_HELLO, &hello.base);
}

int kv_endpoint_send_login(struct kv_endpoint *endpoint, uint64_t wire_id, Kv__Login *login)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.id = wire_id;
    request.deadline_ms = KV_CLIENT_LOGIN_TIMEOUT_MS;
    request.command_case = KV__REQUEST__COMMAND_LOGIN;
    request.login = login;
    endpoint->has_secret = true;
    endpoint->n_abandoned++;
    return send_message(endpoint, KV_FRAME_REQUEST, &request.base);
}

uint64_t kv_endpoint_ask_status(struct kv_session *session, struct kv_endpoint *endpoint)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Status status = KV__STATUS__INIT;

    request.command_case = KV__REQUEST__COMMAND_STATUS;
    request.status = &status;
    return kv_endpoint_ask(session, endpoint, &request);
}

void kv_endpoint_send_cancel(struct kv_session *session, struct kv_request *request)
{
    struct kv_endpoint *endpoint = &session->endpoints[request->endpoint];
    Kv__Cancel cancel = KV__CANCEL__INIT;

    cancel.id = request->wire_id;
    endpoint->n_abandoned++;
    if (send_message(endpoint, KV_FRAME_CANCEL, &cancel.base) < 0) {
        /* It saves the server work; without it the answer comes and is dropped. */
        return;
    }
}

int kv_endpoint_send_credit(struct kv_session *session, struct kv_request *request)
{
    Kv__Credit credit = KV__CREDIT__INIT;

    /* A stream that goes on for ever is not worth a frame per item. */
    if (request->held || request->credit_owed == 0 ||
        (request->endless && request->credit_owed < KV_CLIENT_STREAM_CREDIT_BYTES / 4)) {
        return 0;
    }
    credit.id = request->wire_id;
    credit.bytes = request->credit_owed;
    request->credit_owed = 0;
    return send_message(&session->endpoints[request->endpoint], KV_FRAME_CREDIT, &credit.base);
}

/* ---------------------------------------------------------------- receiving */

static ProtobufCMessage *unpack(struct kv_session *session,
                                const ProtobufCMessageDescriptor *descriptor,
                                struct kv_slice body)
{
    ProtobufCAllocator allocator;
    bool unknown;

    if (body.size >= SCAN_FROM_BYTES &&
        kv_proto_scan(descriptor, body, KV_DECODED_BYTES_MAX, &unknown, NULL) < 0) {
        return NULL;
    }
    kv_arena_reset(&session->arena);
    kv_arena_protobuf_allocator(&session->arena, &allocator);
    return protobuf_c_message_unpack(descriptor, &allocator, body.size, body.data);
}

/* Returns KV_PERMISSION or KV_UNAUTHENTICATED if another try would get the same answer. */
static int on_hello_refused(const struct kv_endpoint *endpoint,
                            Kv__Code code,
                            const char *message,
                            struct kv_error *error)
{
    int status = KV_CLOSED;

    if (code == KV__CODE__PERMISSION || code == KV__CODE__UNAUTHENTICATED) {
        status = -(int)code;
    } else if (code == KV__CODE__INVALID && endpoint->login.presented != 0) {
        status = KV_UNAUTHENTICATED;
    }
    return kv_error_set(
        error, status, "refused: %s", message[0] ? message : kv_status_text(-(int)code));
}

static int on_hello_reply(struct kv_session *session,
                          struct kv_endpoint *endpoint,
                          const Kv__HelloReply *hello,
                          struct kv_error *error)
{
    if (hello->code != KV__CODE__OK) {
        return on_hello_refused(endpoint, hello->code, hello->message, error);
    }
    if (kv_session_check_cluster(session, endpoint, hello, error) < 0) {
        return error->status;
    }
    /* A node that ignores the login is older than users, so its cluster has none. */
    kv_credentials_accepted(session, endpoint, hello->login);
    kv_session_forget_refusals(session);
    endpoint->state = KV_LINK_READY;
    endpoint->failures = 0;
    endpoint->timed_out = false;
    endpoint->error[0] = '\0';
    endpoint->node_id = hello->node_id;
    endpoint->leader_id = hello->leader_id;
    endpoint->requests_max = KV_CONNECTION_REQUESTS_MAX;
    if (hello->limits && hello->limits->connection_requests > 0 &&
        hello->limits->connection_requests < endpoint->requests_max) {
        endpoint->requests_max = (size_t)hello->limits->connection_requests;
    }
    /* Not the active version: a node that has just started does not know it yet. */
    endpoint->has_members = !session->stay && hello->machine_version >= KV_MEMBERS_VERSION;
    endpoint->members_next_ns = session->now_ns + KV_CLIENT_MEMBERS_FIRST_MS * KV_NS_PER_MS;
    if (!session->stay && hello->leader_id != 0 && hello->leader_id != hello->node_id) {
        kv_session_hint(session, hello->leader_id, hello->leader_address);
    }
    kv_search_ask(session, endpoint);
    return 0;
}

/* An answer to what nobody waits for any more, or to nothing that was asked. */
static int on_unwanted(struct kv_endpoint *endpoint, bool final, struct kv_error *error)
{
    if (endpoint->n_abandoned == 0) {
        return kv_error_set(error, KV_INVALID, "it answered a request that was not made");
    }
    endpoint->n_abandoned -= final ? 1 : 0;
    return 0;
}

static int on_item(struct kv_session *session,
                   uint64_t now_ns,
                   struct kv_endpoint *endpoint,
                   const Kv__StreamItem *item,
                   size_t size,
                   struct kv_error *error)
{
    struct kv_request *request = kv_session_find(session, item->id);
    Kv__Reply reply = KV__REPLY__INIT;

    if (!request) {
        return on_unwanted(endpoint, item->end, error);
    }
    if (!request->item_fn) {
        return kv_error_set(error, KV_INVALID, "a stream came where one answer was asked");
    }
    if (item->item_case != KV__STREAM_ITEM__ITEM__NOT_SET && item->code == KV__CODE__OK) {
        kv_session_ask_cluster(session, endpoint);
        kv_session_note_item(session, item);
        request->had_items = true;
        request->refused_serial = 0;
        kv_stream_begun(session, now_ns, request);
        request->item_fn(request->arg, item);
        /* It may have been cancelled. */
        request = kv_session_find(session, item->id);
    }
    if (!request) {
        return 0;
    }
    if (!item->end) {
        request->credit_owed += size;
        return kv_endpoint_send_credit(session, request);
    }
    reply.id = item->id;
    reply.code = item->code;
    reply.message = item->message;
    reply.hint = item->hint;
    reply.revision = item->revision;
    kv_session_answered(session, now_ns, request, &reply, (struct kv_slice){0});
    return 0;
}

static int on_reply(struct kv_session *session,
                    uint64_t now_ns,
                    struct kv_endpoint *endpoint,
                    const Kv__Reply *reply,
                    struct kv_slice packed,
                    struct kv_error *error)
{
    struct kv_request *request = kv_session_find(session, reply->id);

    if (!request && endpoint->has_members && reply->result_case == KV__REPLY__RESULT_MEMBER_LIST) {
        kv_session_learn_members(session, reply->member_list);
    }
    if (reply->result_case == KV__REPLY__RESULT_STATUS) {
        kv_session_learn_cluster(session, reply->status);
    } else if (request && reply->code != KV__CODE__NO_LEADER) {
        kv_session_ask_cluster(session, endpoint);
        kv_session_note_reply(session, reply);
    }
    if (!request) {
        kv_credentials_on_reply(session, endpoint, reply);
        kv_search_on_reply(session, endpoint, reply);
        return on_unwanted(endpoint, true, error);
    }
    kv_session_answered(session, now_ns, request, reply, packed);
    return 0;
}

static void on_goodbye(struct kv_session *session,
                       uint64_t now_ns,
                       struct kv_endpoint *endpoint,
                       const Kv__Goodbye *goodbye)
{
    kv_endpoint_drain(session, now_ns, endpoint);
    if (goodbye->code == KV__CODE__UNAUTHENTICATED) {
        /* The node stays: it wants another certificate, which the driver may find in the files. */
        endpoint->retry_at_ns = now_ns;
    }
    if (goodbye->message[0] != '\0') {
        kv_format(endpoint->error, sizeof endpoint->error, "it is closing: %s", goodbye->message);
    }
    if (goodbye->leader_address[0] != '\0') {
        kv_session_hint(session, 0, goodbye->leader_address);
    }
}

static int on_message(struct kv_session *session,
                      uint64_t now_ns,
                      struct kv_endpoint *endpoint,
                      uint8_t kind,
                      struct kv_slice body,
                      struct kv_error *error)
{
    static const ProtobufCMessageDescriptor *const descriptors[] = {
        [KV_FRAME_REPLY] = &kv__reply__descriptor,
        [KV_FRAME_STREAM_ITEM] = &kv__stream_item__descriptor,
        [KV_FRAME_HELLO_REPLY] = &kv__hello_reply__descriptor,
        [KV_FRAME_GOODBYE] = &kv__goodbye__descriptor,
    };
    bool greeting = endpoint->state == KV_LINK_GREETING;
    ProtobufCMessage *message = NULL;

    if (kind < sizeof descriptors / sizeof descriptors[0] && descriptors[kind] &&
        (kind == KV_FRAME_GOODBYE || greeting == (kind == KV_FRAME_HELLO_REPLY))) {
        message = unpack(session, descriptors[kind], body);
        if (!message) {
            return kv_error_set(error, KV_INVALID, "malformed %s", descriptors[kind]->short_name);
        }
    }
    switch (message ? kind : 0) {
    case KV_FRAME_REPLY:
        return on_reply(session, now_ns, endpoint, (Kv__Reply *)message, body, error);
    case KV_FRAME_STREAM_ITEM:
        return on_item(session, now_ns, endpoint, (Kv__StreamItem *)message, body.size, error);
    case KV_FRAME_HELLO_REPLY:
        return on_hello_reply(session, endpoint, (Kv__HelloReply *)message, error);
    case KV_FRAME_GOODBYE:
        if (greeting) {
            const Kv__Goodbye *goodbye = (Kv__Goodbye *)message;

            return on_hello_refused(endpoint, goodbye->code, goodbye->message, error);
        }
        on_goodbye(session, now_ns, endpoint, (Kv__Goodbye *)message);
        return 0;
    default:
        return kv_error_set(error, KV_INVALID, "unexpected frame of kind %u", kind);
    }
}

static int on_frame(struct kv_session *session,
                    uint64_t now_ns,
                    struct kv_endpoint *endpoint,
                    const struct kv_frame *frame,
                    struct kv_error *error)
{
    struct kv_slice body = frame->body;
    uint8_t *raw = NULL;
    int status;

    if (frame->flags & KV_FRAME_FLAG_LZ4) {
        status = session->compress
                     ? kv_frame_decompress(body, KV_REPLY_FRAME_BYTES_MAX, &raw, &body.size)
                     : KV_INVALID;
        if (status < 0) {
            return kv_error_set(error, status, "a compressed frame that cannot be read");
        }
        body.data = raw;
    }
    status = on_message(session, now_ns, endpoint, frame->kind, body, error);
    free(raw);
    return status;
}

/* All whole frames of `input`; *ret_used says how far. */
static int on_frames(struct kv_session *session,
                     uint64_t now_ns,
                     struct kv_endpoint *endpoint,
                     struct kv_slice input,
                     size_t *ret_used,
                     struct kv_error *error)
{
    size_t used = 0;
    int status = 0;

    while (status == 0) {
        struct kv_frame frame;
        int64_t size = kv_frame_peek(kv_slice_of(input.data + used, input.size - used),
                                     KV_REPLY_FRAME_BYTES_MAX,
                                     &frame,
                                     error);

        if (size <= 0) {
            status = (int)size;
            break;
        }
        used += (size_t)size;
        status = on_frame(session, now_ns, endpoint, &frame, error);
    }
    *ret_used = used;
    return status;
}

void kv_session_on_bytes(struct kv_session *outer,
                         uint64_t now_ns,
                         unsigned i,
                         struct kv_slice bytes)
{
    struct kv_session *session = kv_session_of_endpoint(outer, &i);
    struct kv_endpoint *endpoint = &session->endpoints[i];
    struct kv_slice input = bytes;
    struct kv_error error = {.message = "out of memory"};
    const bool may_have_token = awaits_token(endpoint);
    bool buffered = endpoint->in.size > 0;
    size_t used = 0;
    int status = 0;

    if (endpoint->state < KV_LINK_GREETING || bytes.size == 0) {
        return;
    }
    session->steering_held = true;
    endpoint->heard_ns = now_ns;
    endpoint->asked_ns = 0;
    outer->now_ns = session->now_ns = now_ns;
    endpoint->stalled = false;
    if (buffered) {
        status = kv_buf_append(&endpoint->in, bytes.data, bytes.size);
        input = kv_slice_of(endpoint->in.data, endpoint->in.size);
    }
    if (status == 0) {
        status = on_frames(session, now_ns, endpoint, input, &used, &error);
    }
    if (status == 0 && buffered) {
        kv_buf_consume(&endpoint->in, used);
    } else if (status == 0 && used < input.size) {
        status = kv_buf_append(&endpoint->in, input.data + used, input.size - used);
    }
    if (status == KV_PERMISSION || status == KV_UNAUTHENTICATED) {
        kv_endpoint_refuse(session, endpoint, &error);
    } else if (status < 0) {
        kv_endpoint_lose(session, now_ns, endpoint, error.message);
    }
    if (may_have_token && buffered) {
        cleanse_rest(&endpoint->in);
    }
    session->steering_held = false;
    kv_session_steer(session, now_ns);
}
