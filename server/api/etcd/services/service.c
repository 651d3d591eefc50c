#include "server/api/etcd/services/service.h"
#include "proto/bytes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { DIGITS_BYTES = sizeof("-9223372036854775808") };

Etcd__ResponseHeader kv_etcd_header(const struct kv_net_call *call, int64_t revision)
{
    Etcd__ResponseHeader header = ETCD__RESPONSE_HEADER__INIT;

    header.cluster_id = call->context->cluster_id;
    header.member_id = call->context->member_id;
    header.revision = revision;
    header.raft_term = call->context->term;
    return header;
}

/* --- ends --- */

void kv_etcd_fail(struct kv_net_call *call, enum kv_etcd_error error)
{
    struct kv_call_status status = kv_etcd_status(error);
    char text[KV_ERROR_MESSAGE_SIZE];

    if (error == KV_ETCD_KEY_TOO_LONG) {
        (void)snprintf(text,
                       sizeof text,
                       "%s: kvd allows %" PRIu64 " bytes",
                       status.text,
                       call->context->key_bytes);
        status.text = text;
    }
    kv_call_end(call, status.code, status.text);
}

void kv_etcd_fail_code(struct kv_net_call *call, Kv__Code code, const char *message)
{
    struct kv_call_status status = kv_etcd_status_of(code, message);

    kv_call_end(call, status.code, status.text);
}

/* Whether etcd lacks the limit that was exceeded. Then only kvd's message tells what to do. */
static bool is_own_limit(const Kv__Hint *hint)
{
    return hint != NULL &&
           (strcmp(hint->limit, "work-limit") == 0 || strcmp(hint->limit, "reply-limit") == 0 ||
            strcmp(hint->limit, "written-bytes") == 0 ||
            strcmp(hint->limit, "command-memory") == 0);
}

bool kv_etcd_is_too_large(struct kv_net_call *call, const ProtobufCMessage *request)
{
    const uint64_t limit = kv_etcd_context_of(call)->request_bytes;

    if (limit == 0 || protobuf_c_message_get_packed_size(request) <= limit) {
        return false;
    }
    kv_etcd_fail(call, KV_ETCD_TOO_LARGE);
    return true;
}

bool kv_etcd_failed(struct kv_net_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__TOO_LARGE && is_own_limit(reply->hint)) {
        kv_call_end(call, KV_GRPC_INVALID_ARGUMENT, reply->message);
    } else if (reply->code != KV__CODE__OK) {
        kv_etcd_fail_code(call, reply->code, reply->message);
    }
    return reply->code != KV__CODE__OK;
}

/* --- keys --- */

Kv__KeyRange kv_etcd_key_range(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    range.start = key;
    if (range_end.len == 1 && range_end.data[0] == 0) {
        range.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (range_end.len > 0) {
        bool is_empty = kv_slice_compare(kv_slice_of_proto(range_end), kv_slice_of_proto(key)) <= 0;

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
