/* The table of etcd's methods, and what their handlers share beside call.h. */
#ifndef KV_FRONT_ETCD_SERVICE_H
#define KV_FRONT_ETCD_SERVICE_H

#include "proto/etcd.pb-c.h"
#include "server/api/etcd/services/errors.h"
#include "server/api/etcd/services/limits.h"

struct kv_etcd_watch_cache;

/* The api_context of a call. Strings are never NULL. */
struct kv_etcd_context {
    uint64_t progress_ms;     /* between two notifications of a watch with progress_notify */
    uint64_t request_bytes;   /* of the largest write; 0: the settings bound it */
    const char *etcd_version; /* that the node claims, such as "3.5.33" */
    const char *member_names; /* NAME=PEER_ADDRESS,...; other members are named node-ID */
    const char *peer_scheme;  /* "http" or "https" */
    struct kv_etcd_watch_cache *watch_cache; /* of the thread */
};

static inline const struct kv_etcd_context *kv_etcd_context_of(const struct kv_net_call *call)
{
    return call->api_context;
}

struct kv_etcd_service {
    const char *name; /* "etcdserverpb.KV" */
    const struct kv_call_method *methods;
    size_t method_count;
};

/* Each is defined in the file of its name. */
extern const struct kv_etcd_service kv_etcd_service_kv, kv_etcd_service_watch,
    kv_etcd_service_lease, kv_etcd_service_cluster, kv_etcd_service_maintenance,
    kv_etcd_service_auth, kv_etcd_service_lock, kv_etcd_service_election, kv_etcd_service_health;

/* --- the method table --- */
/* Returns a service by its position, or NULL after the last. */
const struct kv_etcd_service *kv_etcd_service_at(size_t index);
/* Finds the method of a gRPC path, "/SERVICE/METHOD". NULL: the error has the text that goes with
 * KV_GRPC_UNIMPLEMENTED. */
const struct kv_call_method *kv_etcd_method_find(struct kv_slice path, struct kv_error *ret_error);
/* Finds the method of a gateway's path, such as "kv/range". NULL: there is none. */
const struct kv_call_method *kv_etcd_method_of_gateway(struct kv_slice path);

#define KV_ETCD_SERVICE(name, methods)                          \
    {                                                           \
        (name), (methods), sizeof(methods) / sizeof(*(methods)) \
    }

Etcd__ResponseHeader kv_etcd_header(const struct kv_net_call *call, int64_t revision);

/* --- ends: each does nothing if the call has ended --- */
void kv_etcd_fail(struct kv_net_call *call, enum kv_etcd_error error);
/* Ends the call as kv_etcd_status_of() says. */
void kv_etcd_fail_code(struct kv_net_call *call, Kv__Code code, const char *message);
/* Ends the call if the reply is an error, and says whether it was. */
bool kv_etcd_failed(struct kv_net_call *call, const Kv__Reply *reply);
/* Ends the call if the request of a write exceeds etcd-request-limit, and says whether it does. */
bool kv_etcd_is_too_large(struct kv_net_call *call, const ProtobufCMessage *request);

/* --- keys --- */
/* Translates key and range_end, which it borrows. An end at or before the key gives the empty range
 * [key, key). */
Kv__KeyRange kv_etcd_key_range(ProtobufCBinaryData key, ProtobufCBinaryData range_end);
/* Translates a key, which it borrows. With with_value, a counter's value is its digits, which lie
 * in the arena. False: the arena is full. */
bool kv_etcd_key_value(struct kv_arena *arena,
                       const Kv__KeyValue *from,
                       bool with_value,
                       Etcd__KeyValue *ret_kv) KV_MUST_CHECK;

#endif
