/* What clients learn of the modules of Redis 8: kvd has the JSON commands, and lacks the others. */
#ifndef KV_PROTO_REDIS_MODULES_H
#define KV_PROTO_REDIS_MODULES_H

#include "proto/redis/command.h"

#define KV_REDIS_JSON_MODULE "ReJSON"
enum { KV_REDIS_JSON_MODULE_VERSION = 80000 };

static inline bool kv_redis_names_json_module(const struct kv_redis_client *client)
{
    return !client->lacks_json && !client->is_of_sentinel;
}

/* Returns the feature to which an unknown command belongs, such as "time series"; NULL: none. */
const char *kv_redis_lacking_feature(struct kv_slice command);

#endif
