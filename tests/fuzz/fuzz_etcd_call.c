/* Calls of etcd's services KV and Lease on a machine with small limits. Every call ends, keeps no
 * memory afterwards, and gives a range that agrees with its count.
 *
 * Input: calls one after the other: a byte for the method, two bytes of size, and the request. */
#include "proto/frame.h"
#include "tests/support/c/net/etcd_rig.h"

enum { HEAD_BYTES = 3, CALLS_MAX = 64, STEP_MS = 100, WORK_LIMIT = 100 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct kv_call_method *method_of(size_t number)
{
    const struct kv_etcd_service *kv = &kv_etcd_service_kv;
    const struct kv_etcd_service *lease = &kv_etcd_service_lease;

    number %= kv->method_count + lease->method_count;
    return number < kv->method_count ? &kv->methods[number]
                                     : &lease->methods[number - kv->method_count];
}

static void lower_work_limit(struct etcd_rig *rig)
{
    char name[] = "work-limit";
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Reply *reply;

    set.name = name;
    set.value = WORK_LIMIT;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &set;
    reply = etcd_rig_execute(rig, &request);
    KV_ASSERT(reply->code == KV__CODE__OK);
    kv__reply__free_unpacked(reply, NULL);
}

static void check_range(const Etcd__RangeRequest *request, const Etcd__RangeResponse *response)
{
    const bool has_filter = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                            request->min_create_revision != 0 || request->max_create_revision != 0;
    const int64_t keys = (int64_t)response->n_kvs;

    KV_ASSERT(keys <= response->count && (request->limit < 1 || keys <= request->limit));
    KV_ASSERT(!response->more || keys == request->limit);
    KV_ASSERT(has_filter || request->count_only || response->more == (keys < response->count));
}

static void
run_call(struct etcd_rig *rig, const struct kv_call_method *method, struct kv_slice bytes)
{
    ProtobufCMessage *request;
    struct kv_error error;
    bool has_unknown;

    if (kv_proto_scan(method->request, bytes, KV_DECODED_BYTES_MAX, &has_unknown, &error) != 0) {
        return;
    }
    request = protobuf_c_message_unpack(method->request, NULL, bytes.size, bytes.data);
    if (request == NULL) {
        return;
    }
    etcd_rig_begin(rig, method);
    etcd_rig_message(rig, etcd_rig_copy(request));
    kv_call_half_close(&rig->call);
    etcd_rig_run(rig);
    KV_ASSERT(kv_call_is_done(&rig->call) && rig->code != KV_GRPC_INTERNAL);
    if (rig->code == KV_GRPC_OK && method->response == &etcd__range_response__descriptor) {
        check_range((Etcd__RangeRequest *)request, (Etcd__RangeResponse *)rig->responses[0]);
    }
    protobuf_c_message_free_unpacked(request, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct etcd_rig *rig = etcd_rig_open();

    lower_work_limit(rig);
    for (unsigned calls = 0; calls < CALLS_MAX && size >= HEAD_BYTES; calls++) {
        const size_t left = size - HEAD_BYTES;
        const size_t length = kv_get_u16(data + 1) < left ? kv_get_u16(data + 1) : left;

        rig->cluster_time_ms += STEP_MS;
        run_call(rig, method_of(data[0]), kv_slice_of(data + HEAD_BYTES, length));
        data += HEAD_BYTES + length;
        size = left - length;
    }
    etcd_rig_close(rig);
    return 0;
}
