/* One Redis client without a connection, and the functions that cmocka calls around a case. */
#ifndef KV_TESTS_SUPPORT_REDIS_RIG_H
#define KV_TESTS_SUPPORT_REDIS_RIG_H

#include "tests/support/c/net/redis_host.h"

#include <stdlib.h>

struct rig {
    struct kv_redis_host host;
    struct kv_arena arena;
    struct kv_buf buf;
    struct kv_redis_out out;
    struct kv_redis_client client;
};

static inline int setup(void **state)
{
    struct rig *rig = calloc(1, sizeof *rig);

    kv_arena_init(&rig->arena, 64 * KV_MIB);
    kv_buf_init(&rig->buf, KV_MIB);
    redis_host_init(&rig->host);
    kv_redis_client_init(&rig->client, &rig->host, 7);
    rig->out.to = &rig->buf;
    *state = rig;
    return 0;
}

static inline int teardown(void **state)
{
    struct rig *rig = *state;

    kv_redis_client_deinit(&rig->client);
    kv_redis_host_deinit(&rig->host);
    kv_buf_deinit(&rig->buf);
    kv_arena_deinit(&rig->arena);
    free(rig);
    return 0;
}

#endif
