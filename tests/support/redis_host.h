/* What clients of redis share, for tests on one thread: a clock that stands still, and no lock. */
#ifndef KV_TESTS_SUPPORT_REDIS_HOST_H
#define KV_TESTS_SUPPORT_REDIS_HOST_H

#include "server/front/redis/host.h"

#include <string.h>

enum { REDIS_HOST_UNIX_S = 1700000000 };

static void redis_host_lock(void *arg)
{
    (void)arg;
}

static uint64_t redis_host_unix_us(void)
{
    return REDIS_HOST_UNIX_S * 1000000ULL;
}

static uint64_t redis_host_now_ns(void)
{
    return 1;
}

static void redis_host_facts(void *arg, struct kv_redis_facts *ret_facts)
{
    (void)arg;
    *ret_facts = (struct kv_redis_facts){.keys = 3, .voters = 3, .value_limit_bytes = KV_MIB};
}

static inline void redis_host_init(struct kv_redis_host *host)
{
    memset(host, 0, sizeof *host);
    host->lock = host->unlock = host->wake = redis_host_lock;
    host->unix_us = redis_host_unix_us;
    host->now_ns = redis_host_now_ns;
    host->facts = redis_host_facts;
    host->run = 0x123456789abcdef;
    kv_redis_host_init(host);
}

#endif
