/* The service grpc.health.v1.Health. As in etcd, a node that answers is SERVING, also without a
 * leader: probes restart a process by this answer. */
#include "server/api/etcd/services/service.h"

static void check(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Etcd__HealthCheckResponse response = ETCD__HEALTH_CHECK_RESPONSE__INIT;

    if (((const Etcd__HealthCheckRequest *)message)->service[0] != '\0') {
        kv_call_end(call, KV_GRPC_NOT_FOUND, "unknown service");
        return;
    }
    response.status = ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    kv_call_answer(call, &response.base);
}

/* The state never changes, so one response is all. The call ends when the node stops. */
static void watch(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Etcd__HealthCheckResponse response = ETCD__HEALTH_CHECK_RESPONSE__INIT;

    response.status = ((const Etcd__HealthCheckRequest *)message)->service[0] == '\0'
                          ? ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
                          : ETCD__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN;
    kv_call_send(call, &response.base);
}

static const struct kv_call_method methods[] = {
    {.name = "Check",
     .request = &etcd__health_check_request__descriptor,
     .response = &etcd__health_check_response__descriptor,
     .is_open = true,
     .message = check},
    {.name = "Watch",
     .request = &etcd__health_check_request__descriptor,
     .response = &etcd__health_check_response__descriptor,
     .gives_stream = true,
     .is_open = true,
     .message = watch},
};

const struct kv_etcd_service kv_etcd_service_health =
    KV_ETCD_SERVICE("grpc.health.v1.Health", methods);
