#include "server/api/etcd/services/service.h"

#include "common/assert.h"
#include "common/limits.h"
#include "proto/unpack.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { KEPT_CHUNK_BYTES = 512, DIGITS_BYTES = sizeof("-9223372036854775808") };

static const char no_memory[] =
    "kvd: the node has no memory for this call; ask for less at once, or try again";

/* --- for the driver --- */

void kv_etcd_call_init(struct kv_etcd_call *call,
                       const struct kv_etcd_method *method,
                       const struct kv_etcd_host *host,
                       const struct kv_etcd_context *context,
                       struct kv_arena *scratch)
{
    *call = (struct kv_etcd_call){
        .method = method, .host = host, .context = context, .scratch = scratch};
    kv_arena_init_small(&call->kept, KV_ETCD_KEPT_BYTES_MAX, KEPT_CHUNK_BYTES);
}

void kv_etcd_call_deinit(struct kv_etcd_call *call)
{
    if (call->method->deinit != NULL) {
        call->method->deinit(call);
    }
    kv_arena_deinit(&call->kept);
    kv_etcd_hold(call, -(int64_t)call->held_bytes);
}

void kv_etcd_call_message(struct kv_etcd_call *call, const ProtobufCMessage *request)
{
    KV_ASSERT(request->descriptor == call->method->request);
    if (call->is_ended) {
        return;
    }
    if (call->has_message && !call->method->takes_stream) {
        kv_etcd_call_abort(call, KV_GRPC_INTERNAL, "the method takes one request, and got two");
        return;
    }
    call->has_message = true;
    call->method->message(call, request);
}

void kv_etcd_call_half_close(struct kv_etcd_call *call)
{
    if (call->is_ended) {
        return;
    }
    if (!call->method->takes_stream && !call->has_message) {
        kv_etcd_end(call, KV_GRPC_INTERNAL, "the method takes one request, and got none");
    } else if (call->method->takes_stream && call->method->half_close != NULL) {
        call->method->half_close(call);
    }
}

void kv_etcd_call_reply(struct kv_etcd_call *call, uint64_t tag, const Kv__Reply *reply)
{
    KV_ASSERT(call->commands > 0);
    call->commands--;
    if (call->method->reply != NULL && (!call->is_ended || call->method->abort != NULL)) {
        call->method->reply(call, tag, reply);
    }
}

void kv_etcd_call_item(struct kv_etcd_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    KV_ASSERT(call->commands > 0);
    if (item->end) {
        call->commands--;
    }
    if (call->method->item != NULL && !call->is_ended) {
        call->method->item(call, tag, item);
    }
}

void kv_etcd_call_shared(struct kv_etcd_call *call, uint64_t tag, struct kv_shared *item)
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
        kv_etcd_call_abort(call, KV_GRPC_RESOURCE_EXHAUSTED, no_memory);
        return;
    }
    kv_etcd_call_item(call, tag, unpacked);
}

void kv_etcd_call_room(struct kv_etcd_call *call)
{
    if (call->method->room != NULL && !call->is_ended) {
        call->method->room(call);
    }
}

void kv_etcd_call_abort(struct kv_etcd_call *call, enum kv_grpc_code code, const char *text)
{
    if (call->is_ended) {
        return;
    }
    kv_etcd_end(call, code, text);
    if (call->method->abort != NULL) {
        call->method->abort(call);
    }
}

/* --- commands --- */

void kv_etcd_submit(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request)
{
    call->commands++;
    call->host->submit(call, tag, request);
}

void kv_etcd_cancel(struct kv_etcd_call *call, uint64_t tag)
{
    call->host->cancel(call, tag);
}

void kv_etcd_credit(struct kv_etcd_call *call, uint64_t tag, uint64_t bytes)
{
    call->host->credit(call, tag, bytes);
}

void kv_etcd_progress(struct kv_etcd_call *call, uint64_t tag, const Kv__Request *request)
{
    call->commands++;
    call->host->progress(call, tag, request);
}

/* --- responses --- */

Etcd__ResponseHeader kv_etcd_header(const struct kv_etcd_call *call, int64_t revision)
{
    Etcd__ResponseHeader header = ETCD__RESPONSE_HEADER__INIT;

    header.cluster_id = call->context->cluster_id;
    header.member_id = call->context->member_id;
    header.revision = revision;
    header.raft_term = call->context->term;
    return header;
}

void kv_etcd_send(struct kv_etcd_call *call, const ProtobufCMessage *response)
{
    KV_ASSERT(response->descriptor == call->method->response);
    if (!call->is_ended) {
        call->host->send(call, response);
    }
}

void kv_etcd_send_packed(struct kv_etcd_call *call, struct kv_slice head, struct kv_shared *rest)
{
    if (!call->is_ended) {
        call->host->send_packed(call, head, rest);
    }
}

bool kv_etcd_has_room(struct kv_etcd_call *call)
{
    return !call->is_ended && call->host->has_room(call);
}

void kv_etcd_answer(struct kv_etcd_call *call, const ProtobufCMessage *response)
{
    kv_etcd_send(call, response);
    kv_etcd_end(call, KV_GRPC_OK, "");
}

/* --- ends --- */

void kv_etcd_end(struct kv_etcd_call *call, enum kv_grpc_code code, const char *text)
{
    if (!call->is_ended) {
        call->is_ended = true;
        call->is_paused = false;
        call->host->end(call, code, text);
    }
}

void kv_etcd_fail(struct kv_etcd_call *call, enum kv_etcd_error error)
{
    struct kv_etcd_status status = kv_etcd_status(error);

    kv_etcd_end(call, status.code, status.text);
}

void kv_etcd_fail_code(struct kv_etcd_call *call, Kv__Code code, const char *message)
{
    struct kv_etcd_status status = kv_etcd_status_of(code, message);

    kv_etcd_end(call, status.code, status.text);
}

/* Whether etcd lacks the limit that was exceeded. Then only kvd's message tells what to do. */
static bool is_own_limit(const Kv__Hint *hint)
{
    return hint != NULL &&
           (strcmp(hint->limit, "work-limit") == 0 || strcmp(hint->limit, "reply-limit") == 0);
}

bool kv_etcd_failed(struct kv_etcd_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__TOO_LARGE && is_own_limit(reply->hint)) {
        kv_etcd_end(call, KV_GRPC_INVALID_ARGUMENT, reply->message);
    } else if (reply->code != KV__CODE__OK) {
        kv_etcd_fail_code(call, reply->code, reply->message);
    }
    return reply->code != KV__CODE__OK;
}

/* --- memory --- */

void kv_etcd_fail_memory(struct kv_etcd_call *call)
{
    kv_etcd_end(call, KV_GRPC_RESOURCE_EXHAUSTED, no_memory);
}

void *kv_etcd_alloc(struct kv_etcd_call *call, size_t count, size_t size)
{
    size_t bytes;
    void *memory = NULL;

    if (!__builtin_mul_overflow(count, size, &bytes)) {
        memory = kv_arena_alloc(call->scratch, bytes > 0 ? bytes : 1);
    }
    if (memory == NULL) {
        kv_etcd_fail_memory(call);
    }
    return memory;
}

bool kv_etcd_hold(struct kv_etcd_call *call, int64_t bytes)
{
    KV_ASSERT(bytes >= -(int64_t)call->held_bytes);
    if (bytes != 0 && !call->host->hold(call, bytes) && bytes > 0) {
        return false;
    }
    call->held_bytes += (size_t)bytes;
    return true;
}

void kv_etcd_answer_large(struct kv_etcd_call *call, struct kv_buf *packed)
{
    if (!call->is_ended && call->host->send_large != NULL) {
        call->host->send_large(call, packed);
    } else {
        kv_etcd_send_packed(call, kv_etcd_after_headroom(packed), NULL);
    }
    kv_etcd_end(call, KV_GRPC_OK, "");
}

void *kv_etcd_keep(struct kv_etcd_call *call, const void *data, size_t size)
{
    size_t before = call->kept.used_bytes;
    void *memory = kv_arena_alloc(&call->kept, size > 0 ? size : 1);

    if (memory == NULL || !kv_etcd_hold(call, (int64_t)(call->kept.used_bytes - before))) {
        kv_etcd_fail_memory(call);
        return NULL;
    }
    if (data != NULL) {
        memcpy(memory, data, size);
    }
    return memory;
}

/* --- keys --- */

Kv__KeyRange kv_etcd_key_range(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    range.start = key;
    if (range_end.len == 1 && range_end.data[0] == 0) {
        range.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (range_end.len > 0) {
        bool is_empty = kv_slice_compare(kv_slice_of(range_end.data, range_end.len),
                                         kv_slice_of(key.data, key.len)) <= 0;

        range.end = is_empty ? key : range_end;
    }
    return range;
}

bool kv_etcd_key_value(struct kv_arena *arena,
                       const Kv__KeyValue *from,
                       bool with_value,
                       Etcd__KeyValue *ret_kv)
{
    *ret_kv = (Etcd__KeyValue)ETCD__KEY_VALUE__INIT;
    ret_kv->key = from->key;
    ret_kv->create_revision = from->create_revision;
    ret_kv->mod_revision = from->mod_revision;
    ret_kv->version = from->version;
    ret_kv->lease = from->lease_id;
    if (with_value && from->type == KV__TYPE__TYPE_COUNTER) {
        char *digits = kv_arena_alloc(arena, DIGITS_BYTES);

        if (digits == NULL) {
            return false;
        }
        ret_kv->value.len = (size_t)snprintf(digits, DIGITS_BYTES, "%" PRId64, from->counter);
        ret_kv->value.data = (uint8_t *)digits;
    } else if (with_value) {
        ret_kv->value = from->value;
    }
    return true;
}
