/* The service KV: its table, and Put, DeleteRange and Compact. */
#include "server/api/etcd/services/kv.h"

#include "common/limits.h"

enum kv_etcd_error kv_etcd_keys_check(const struct kv_net_call *call,
                                      ProtobufCBinaryData key,
                                      ProtobufCBinaryData range_end)
{
    /* A range may begin or end just after the longest key. */
    const size_t longest = call->context->key_bytes + (range_end.len > 0);

    if (key.len == 0) {
        return KV_ETCD_EMPTY_KEY;
    }
    return key.len > longest || range_end.len > longest ? KV_ETCD_KEY_TOO_LONG : KV_ETCD_OK;
}

/* --- Put --- */

enum kv_etcd_error kv_etcd_put_check(const struct kv_net_call *call,
                                     const Etcd__PutRequest *request)
{
    const enum kv_etcd_error error =
        kv_etcd_keys_check(call, request->key, (ProtobufCBinaryData){0});

    if (error != KV_ETCD_OK) {
        return error;
    }
    if (request->ignore_value && request->value.len > 0) {
        return KV_ETCD_VALUE_PROVIDED;
    }
    return request->ignore_lease && request->lease != 0 ? KV_ETCD_LEASE_PROVIDED : KV_ETCD_OK;
}

void kv_etcd_put_command(const Etcd__PutRequest *request, Kv__Put *ret_put)
{
    *ret_put = (Kv__Put)KV__PUT__INIT;
    ret_put->key = request->key;
    ret_put->value = request->value;
    ret_put->return_previous = request->prev_kv;
    ret_put->keep_value = request->ignore_value;
    ret_put->keep_flags = request->ignore_value ? UINT64_MAX : 0;
    if (request->ignore_lease) {
        ret_put->expiry_case = KV__PUT__EXPIRY_KEEP;
        ret_put->keep = true;
        ret_put->condition_case = KV__PUT__CONDITION_IF_PRESENT;
        ret_put->if_present = true;
    } else if (request->lease != 0) {
        ret_put->expiry_case = KV__PUT__EXPIRY_LEASE_ID;
        ret_put->lease_id = request->lease;
    }
}

bool kv_etcd_put_response(struct kv_net_call *call,
                          const Kv__PutResult *result,
                          Etcd__PutResponse *ret_response)
{
    *ret_response = (Etcd__PutResponse)ETCD__PUT_RESPONSE__INIT;
    if (result->previous != NULL) {
        Etcd__KeyValue **previous = kv_etcd_key_values(call, &result->previous, 1, true);

        if (previous == NULL) {
            return false;
        }
        ret_response->prev_kv = *previous;
    }
    return true;
}

bool kv_etcd_put_failed(struct kv_net_call *call, const Kv__Reply *reply, bool has_lease)
{
    if (reply->code != KV__CODE__NOT_FOUND) {
        return kv_etcd_failed(call, reply);
    }
    /* Machine versions before 10 give no hint. */
    if (reply->hint != NULL && reply->hint->missing != KV__MISSING__MISSING_UNKNOWN) {
        has_lease = reply->hint->missing == KV__MISSING__MISSING_LEASE;
    }
    kv_etcd_fail(call, has_lease ? KV_ETCD_LEASE_NOT_FOUND : KV_ETCD_KEY_NOT_FOUND);
    return true;
}

static void put_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__PutRequest *request = (const Etcd__PutRequest *)message;
    const enum kv_etcd_error error = kv_etcd_put_check(call, request);
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Put put;

    if (error != KV_ETCD_OK) {
        kv_etcd_fail(call, error);
        return;
    }
    if (kv_etcd_is_too_large(call, message)) {
        return;
    }
    *KV_CALL_STATE(call, int64_t) = request->lease;
    kv_etcd_put_command(request, &put);
    command.command_case = KV__REQUEST__COMMAND_PUT;
    command.put = &put;
    kv_call_submit(call, 0, &command);
}

static void put_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const int64_t lease = *KV_CALL_STATE(call, int64_t);
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__PutResponse response;

    (void)tag;
    if (!kv_etcd_put_failed(call, reply, lease != 0) &&
        kv_etcd_put_response(call, reply->put, &response)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

/* --- DeleteRange --- */

void kv_etcd_delete_command(const Etcd__DeleteRangeRequest *request,
                            struct kv_etcd_delete_command *ret_command)
{
    Kv__Delete *command = &ret_command->delete_;

    *command = (Kv__Delete)KV__DELETE__INIT;
    command->return_previous = request->prev_kv;
    ret_command->keys = kv_etcd_key_range(request->key, request->range_end);
    if (request->range_end.len == 0) {
        command->n_keys = 1;
        command->keys = &ret_command->keys.start;
    } else {
        ret_command->ranges[0] = &ret_command->keys;
        command->n_ranges = 1;
        command->ranges = ret_command->ranges;
    }
}

bool kv_etcd_delete_response(struct kv_net_call *call,
                             const Kv__DeleteResult *result,
                             Etcd__DeleteRangeResponse *ret_response)
{
    *ret_response = (Etcd__DeleteRangeResponse)ETCD__DELETE_RANGE_RESPONSE__INIT;
    ret_response->deleted = (int64_t)result->deleted;
    ret_response->n_prev_kvs = result->n_previous;
    ret_response->prev_kvs = kv_etcd_key_values(call, result->previous, result->n_previous, true);
    return ret_response->prev_kvs != NULL;
}

static void delete_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__DeleteRangeRequest *request = (const Etcd__DeleteRangeRequest *)message;
    const enum kv_etcd_error error = kv_etcd_keys_check(call, request->key, request->range_end);
    Kv__Request command = KV__REQUEST__INIT;
    struct kv_etcd_delete_command deletion;

    if (error != KV_ETCD_OK) {
        kv_etcd_fail(call, error);
        return;
    }
    if (kv_etcd_is_too_large(call, message)) {
        return;
    }
    kv_etcd_delete_command(request, &deletion);
    command.command_case = KV__REQUEST__COMMAND_DELETE;
    command.delete_ = &deletion.delete_;
    kv_call_submit(call, 0, &command);
}

static void delete_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__DeleteRangeResponse response;

    (void)tag;
    if (!kv_etcd_failed(call, reply) && kv_etcd_delete_response(call, reply->delete_, &response)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

/* --- Compact --- */

static void compact_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__CompactionRequest *request = (const Etcd__CompactionRequest *)message;
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Compact compact = KV__COMPACT__INIT;

    if (request->revision < KV_REVISION_FIRST) {
        kv_etcd_fail(call, KV_ETCD_COMPACTED);
        return;
    }
    *KV_CALL_STATE(call, int64_t) = compact.revision = request->revision;
    command.command_case = KV__REQUEST__COMMAND_COMPACT;
    command.compact = &compact;
    kv_call_submit(call, 0, &command);
}

static void compact_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const int64_t revision = *KV_CALL_STATE(call, int64_t);
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__CompactionResponse response = ETCD__COMPACTION_RESPONSE__INIT;

    (void)tag;
    if (reply->code == KV__CODE__OUT_OF_BOUNDS) {
        kv_etcd_fail(call, KV_ETCD_FUTURE_REVISION);
    } else if (reply->code == KV__CODE__OK && revision <= reply->compact->previous) {
        kv_etcd_fail(call, KV_ETCD_COMPACTED);
    } else if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

static const struct kv_call_method methods[] = {
    {
        .name = "Range",
        .path = "kv/range",
        .request = &etcd__range_request__descriptor,
        .response = &etcd__range_response__descriptor,
        .message = kv_etcd_range_message,
        .reply = kv_etcd_range_reply,
        .room = kv_etcd_range_room,
        .deinit = kv_etcd_range_deinit,
    },
    {
        .name = "Put",
        .path = "kv/put",
        .request = &etcd__put_request__descriptor,
        .response = &etcd__put_response__descriptor,
        .message = put_message,
        .reply = put_reply,
    },
    {
        .name = "Txn",
        .path = "kv/txn",
        .request = &etcd__txn_request__descriptor,
        .response = &etcd__txn_response__descriptor,
        .message = kv_etcd_txn_message,
        .reply = kv_etcd_txn_reply,
    },
    {
        .name = "DeleteRange",
        .path = "kv/deleterange",
        .request = &etcd__delete_range_request__descriptor,
        .response = &etcd__delete_range_response__descriptor,
        .message = delete_message,
        .reply = delete_reply,
    },
    {
        .name = "Compact",
        .path = "kv/compaction",
        .request = &etcd__compaction_request__descriptor,
        .response = &etcd__compaction_response__descriptor,
        .message = compact_message,
        .reply = compact_reply,
    },
    {
        .name = "RangeStream",
        .request = &etcd__range_request__descriptor,
        .response = &etcd__range_stream_response__descriptor,
        .gives_stream = true,
        .is_finite = true,
        .message = kv_etcd_range_stream_message,
        .reply = kv_etcd_range_stream_reply,
        .room = kv_etcd_range_stream_room,
    },
};

const struct kv_etcd_service kv_etcd_service_kv = KV_ETCD_SERVICE("etcdserverpb.KV", methods);
