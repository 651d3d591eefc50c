#include "server/api/etcd/services/service.h"

#include <string.h>

enum { NAME_SHOWN_MAX = 128 };

static const struct kv_etcd_service *const services[] = {
    &kv_etcd_service_kv,
    &kv_etcd_service_watch,
    &kv_etcd_service_lease,
    &kv_etcd_service_cluster,
    &kv_etcd_service_maintenance,
    &kv_etcd_service_auth,
    &kv_etcd_service_lock,
    &kv_etcd_service_election,
    &kv_etcd_service_health,
};

const struct kv_etcd_service *kv_etcd_service_at(size_t index)
{
    return index < sizeof(services) / sizeof(services[0]) ? services[index] : NULL;
}

static bool is_named(struct kv_slice bytes, const char *name)
{
    return name != NULL && kv_slice_equal(bytes, kv_slice_str(name));
}

static int shown(struct kv_slice name)
{
    return name.size < NAME_SHOWN_MAX ? (int)name.size : NAME_SHOWN_MAX;
}

const struct kv_call_method *kv_etcd_method_find(struct kv_slice path, struct kv_error *ret_error)
{
    const uint8_t *slash = path.size > 1 ? memchr(path.data + 1, '/', path.size - 1) : NULL;
    const struct kv_etcd_service *service;

    if (slash == NULL || path.data[0] != '/') {
        kv_error_set(ret_error,
                     KV_UNSUPPORTED,
                     "malformed method name: \"%.*s\"",
                     shown(path),
                     path.size > 0 ? (const char *)path.data : "");
        return NULL;
    }
    struct kv_slice first = kv_slice_of(path.data + 1, (size_t)(slash - path.data) - 1);
    struct kv_slice second = kv_slice_of(slash + 1, path.size - first.size - 2);

    for (size_t i = 0; (service = kv_etcd_service_at(i)) != NULL; i++) {
        if (!is_named(first, service->name)) {
            continue;
        }
        for (size_t m = 0; m < service->method_count; m++) {
            if (is_named(second, service->methods[m].name)) {
                return &service->methods[m];
            }
        }
        kv_error_set(ret_error,
                     KV_UNSUPPORTED,
                     "unknown method %.*s for service %s",
                     shown(second),
                     (const char *)second.data,
                     service->name);
        return NULL;
    }
    kv_error_set(
        ret_error, KV_UNSUPPORTED, "unknown service %.*s", shown(first), (const char *)first.data);
    return NULL;
}

const struct kv_call_method *kv_etcd_method_of_gateway(struct kv_slice path)
{
    const struct kv_etcd_service *service;

    for (size_t i = 0; (service = kv_etcd_service_at(i)) != NULL; i++) {
        for (size_t m = 0; m < service->method_count; m++) {
            const struct kv_call_method *method = &service->methods[m];

            if (is_named(path, method->path) || is_named(path, method->alias)) {
                return method;
            }
        }
    }
    return NULL;
}
