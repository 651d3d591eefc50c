/* The only list of the APIs. The first one has the client port; routes are asked in this order. */
#include "server/apis.h"

#define APIS(X)  \
    X(native)    \
    X(redis)     \
    X(sentinel)  \
    X(memcached) \
    X(dynamodb)  \
    X(etcd)

#define DECLARE(name) extern const struct kv_api kv_api_##name;
#define ROW(name) &kv_api_##name,

APIS(DECLARE)

const struct kv_api *const kv_apis[] = {APIS(ROW) NULL};
