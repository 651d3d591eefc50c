#include "server/net/calls/call.h"

#include "common/assert.h"
#include "common/limits.h"
#include "proto/unpack.h"

#include <string.h>

enum { KEPT_CHUNK_BYTES = 512 };

static const char no_memory[] =
    "kvd: the node has no memory for this call; ask for less at once, or try again";

/* --- for the driver --- */

void kv_call_init(struct kv_net_call *call,
                  const struct kv_call_method *method,
                  const struct kv_call_host *host,
                  const struct kv_call_context *context,
                  struct kv_arena *scratch)
{
    *call = (struct kv_net_call){
        .method = method, .host = host, .context = context, .scratch = scratch};
    kv_arena_init_small(&call->kept, KV_CALL_KEPT_BYTES_MAX, KEPT_CHUNK_BYTES);
}

void kv_call_deinit(struct kv_net_call *call)
{
    if (call->method->deinit != NULL) {
        call->method->deinit(call);
    }
    kv_arena_deinit(&call->kept);
    kv_call_hold(call, -(int64_t)call->held_bytes);
}

static bool accepts_message(struct kv_net_call *call)
{
    if (call->has_message && !call->method->takes_stream) {
        kv_call_abort(call, KV_GRPC_INTERNAL, "the method takes one request, and got two");
    }
    call->has_message = call->has_message || !call->is_ended;
    return !call->is_ended;
}

void kv_call_message(struct kv_net_call *call, const ProtobufCMessage *request)
{
    KV_ASSERT(request->descriptor == call->method->request);
    if (accepts_message(call)) {
        call->method->message(call, request);
    }
}

void kv_call_body(struct kv_net_call *call, struct kv_slice request)
{
    if (accepts_message(call)) {
        call->method->body(call, request);
    }
}

void kv_call_half_close(struct kv_net_call *call)
{
    if (call->is_ended) {
        return;
    }
    if (!call->method->takes_stream && !call->has_message) {
        kv_call_end(call, KV_GRPC_INTERNAL, "the method takes one request, and got none");
    } else if (call->method->takes_stream && call->method->half_close != NULL) {
        call->method->half_close(call);
    }
}

void kv_call_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    KV_ASSERT(call->commands > 0);
    call->commands--;
    if (call->method->reply != NULL && (!call->is_ended || call->method->abort != NULL)) {
        call->method->reply(call, tag, reply);
    }
}

void kv_call_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    KV_ASSERT(call->commands > 0);
    if (item->end) {
        call->commands--;
    }
    if (call->method->item != NULL && !call->is_ended) {
        call->method->item(call, tag, item);
    }
}

void kv_call_shared(struct kv_net_call *call, uint64_t tag, struct kv_shared *item)
{
    const Kv__StreamItem *unpacked;

    if (call->is_ended) {
        return;
    }
    if (call->method->shared != NULL) {
        call->method->shared(call, tag, item);
        return;
    }
    unpacked = kv_proto_unpack_in(
        call->scratch, &kv__stream_item__descriptor, kv_slice_of(item->data, item->size));
    if (unpacked == NULL) {
        kv_call_abort(call, KV_GRPC_RESOURCE_EXHAUSTED, no_memory);
        return;
    }
    kv_call_item(call, tag, unpacked);
}

void kv_call_room(struct kv_net_call *call)
{
    if (call->method->room != NULL && !call->is_ended) {
        call->method->room(call);
    }
}

void kv_call_wake(struct kv_net_call *call)
{
    KV_ASSERT(call->commands > 0);
    call->commands--;
    call->method->wake(call);
}

void kv_call_abort(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    if (call->is_ended) {
        return;
    }
    kv_call_end(call, code, text);
    if (call->method->abort != NULL) {
        call->method->abort(call);
    }
}

/* --- commands --- */

void kv_call_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    call->commands++;
    call->host->submit(call, tag, request);
}

void kv_call_cancel(struct kv_net_call *call, uint64_t tag)
{
    call->host->cancel(call, tag);
}

void kv_call_credit(struct kv_net_call *call, uint64_t tag, uint64_t bytes)
{
    call->host->credit(call, tag, bytes);
}

void kv_call_progress(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    call->commands++;
    call->host->progress(call, tag, request);
}

void kv_call_sleep(struct kv_net_call *call, uint64_t delay_ms)
{
    call->commands++;
    call->host->sleep(call, delay_ms);
}

void kv_call_rouse(struct kv_net_call *call)
{
    call->host->rouse(call);
}

/* --- responses --- */

void kv_call_send(struct kv_net_call *call, const ProtobufCMessage *response)
{
    KV_ASSERT(response->descriptor == call->method->response);
    if (!call->is_ended) {
        call->host->send(call, response);
    }
}

void kv_call_send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest)
{
    if (!call->is_ended) {
        call->host->send_packed(call, head, rest);
    }
}

void kv_call_send_part(struct kv_net_call *call, struct kv_slice part, size_t left_bytes)
{
    if (!call->is_ended) {
        call->host->send_part(call, part, left_bytes);
    }
}

bool kv_call_has_room(struct kv_net_call *call)
{
    return !call->is_ended && call->host->has_room(call);
}

void kv_call_answer(struct kv_net_call *call, const ProtobufCMessage *response)
{
    kv_call_send(call, response);
    kv_call_end(call, KV_GRPC_OK, "");
}

/* --- ends --- */

void kv_call_end(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    if (!call->is_ended) {
        call->is_ended = true;
        call->is_paused = false;
        call->host->end(call, code, text);
    }
}

/* --- memory --- */

void kv_call_fail_memory(struct kv_net_call *call)
{
    kv_call_end(call, KV_GRPC_RESOURCE_EXHAUSTED, no_memory);
}

void *kv_call_alloc(struct kv_net_call *call, size_t count, size_t size)
{
    size_t bytes;
    void *memory = NULL;

    if (!__builtin_mul_overflow(count, size, &bytes)) {
        memory = kv_arena_alloc(call->scratch, bytes > 0 ? bytes : 1);
    }
    if (memory == NULL) {
        kv_call_fail_memory(call);
    }
    return memory;
}

bool kv_call_hold(struct kv_net_call *call, int64_t bytes)
{
    KV_ASSERT(bytes >= -(int64_t)call->held_bytes);
    if (bytes != 0 && !call->host->hold(call, bytes) && bytes > 0) {
        return false;
    }
    call->held_bytes += (size_t)bytes;
    return true;
}

void kv_call_answer_large(struct kv_net_call *call, struct kv_buf *packed)
{
    if (!call->is_ended && call->host->send_large != NULL) {
        call->host->send_large(call, packed);
    } else {
        kv_call_send_packed(call, kv_call_after_headroom(packed), NULL);
    }
    kv_call_end(call, KV_GRPC_OK, "");
}

void *kv_call_keep(struct kv_net_call *call, const void *data, size_t size)
{
    size_t before = call->kept.used_bytes;
    void *memory = kv_arena_alloc(&call->kept, size > 0 ? size : 1);

    if (memory == NULL || !kv_call_hold(call, (int64_t)(call->kept.used_bytes - before))) {
        kv_call_fail_memory(call);
        return NULL;
    }
    if (data != NULL) {
        memcpy(memory, data, size);
    }
    return memory;
}

const char *kv_grpc_code_name(enum kv_grpc_code code)
{
    static const char *const codes[KV_GRPC_CODE_COUNT] = {"OK",
                                                          "Canceled",
                                                          "Unknown",
                                                          "InvalidArgument",
                                                          "DeadlineExceeded",
                                                          "NotFound",
                                                          "AlreadyExists",
                                                          "PermissionDenied",
                                                          "ResourceExhausted",
                                                          "FailedPrecondition",
                                                          "Aborted",
                                                          "OutOfRange",
                                                          "Unimplemented",
                                                          "Internal",
                                                          "Unavailable",
                                                          "DataLoss",
                                                          "Unauthenticated"};

    return codes[code];
}
