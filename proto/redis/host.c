#include "proto/redis/host.h"

#include "proto/redis/access.h"
#include "proto/redis/cursors.h"

#include <stdlib.h>

void kv_redis_host_init(struct kv_redis_host *host)
{
    host->trim_step = KV_STREAM_TRIM_STEP;
    for (size_t row = 0; kv_redis_command_at(row); row++) {
        host->categories[row] = kv_redis_categories_of(kv_redis_command_at(row));
    }
}

void kv_redis_host_deinit(struct kv_redis_host *host)
{
    kv_redis_forget_places(host);
    for (size_t i = 0; i < KV_REDIS_SETTINGS_MAX; i++) {
        free(host->settings[i]);
    }
}
