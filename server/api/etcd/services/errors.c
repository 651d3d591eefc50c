#include "server/api/etcd/services/errors.h"

struct kv_call_status kv_etcd_status(enum kv_etcd_error error)
{
    static const struct kv_call_status statuses[] = {{KV_GRPC_OK, ""},
#define ROW(name, code, text) {KV_GRPC_##code, "etcdserver: " text},
                                                     KV_ETCD_ERROR_MAP(ROW)
#undef ROW
    };

    return statuses[error];
}

/* KV_ETCD_OK: etcd has no such error. */
static enum kv_etcd_error error_of(Kv__Code code)
{
    switch (code) {
    case KV__CODE__TOO_LARGE:
        return KV_ETCD_TOO_LARGE;
    case KV__CODE__COMPACTED:
        return KV_ETCD_COMPACTED;
    case KV__CODE__FUTURE_REVISION:
        return KV_ETCD_FUTURE_REVISION;
    case KV__CODE__PERMISSION:
        return KV_ETCD_PERMISSION_DENIED;
    case KV__CODE__UNAUTHENTICATED:
        return KV_ETCD_INVALID_TOKEN;
    case KV__CODE__BUSY:
        return KV_ETCD_TOO_MANY_REQUESTS;
    case KV__CODE__NO_SPACE:
        return KV_ETCD_NO_SPACE;
    case KV__CODE__NO_LEADER:
        return KV_ETCD_NO_LEADER;
    case KV__CODE__SHUTTING_DOWN:
    case KV__CODE__NOT_MEMBER:
        return KV_ETCD_STOPPED;
    case KV__CODE__NOT_LEADER:
        return KV_ETCD_NOT_LEADER;
    case KV__CODE__OUTCOME_UNKNOWN:
        return KV_ETCD_LEADER_FAILED;
    case KV__CODE__DEADLINE:
        return KV_ETCD_TIMEOUT;
    case KV__CODE__CORRUPT:
        return KV_ETCD_CORRUPT;
    default:
        return KV_ETCD_OK;
    }
}

static enum kv_grpc_code grpc_code_of(Kv__Code code)
{
    switch (code) {
    case KV__CODE__OK:
        return KV_GRPC_OK;
    case KV__CODE__INVALID:
        return KV_GRPC_INVALID_ARGUMENT;
    case KV__CODE__UNSUPPORTED:
        return KV_GRPC_UNIMPLEMENTED;
    case KV__CODE__NOT_FOUND:
        return KV_GRPC_NOT_FOUND;
    case KV__CODE__EXISTS:
    case KV__CODE__CONDITION_FAILED:
    case KV__CODE__WRONG_TYPE:
    case KV__CODE__MOVED:
    case KV__CODE__SPREAD:
        return KV_GRPC_FAILED_PRECONDITION;
    case KV__CODE__OUT_OF_BOUNDS:
        return KV_GRPC_OUT_OF_RANGE;
    case KV__CODE__QUOTA:
        return KV_GRPC_RESOURCE_EXHAUSTED;
    default:
        return KV_GRPC_INTERNAL;
    }
}

struct kv_call_status kv_etcd_status_of(Kv__Code code, const char *message)
{
    enum kv_etcd_error error = error_of(code);

    if (error != KV_ETCD_OK) {
        return kv_etcd_status(error);
    }
    return (struct kv_call_status){grpc_code_of(code), message != NULL ? message : ""};
}
