/* What clients of redis share, for tests on one thread: a clock that stands still, and no lock. */
#ifndef KV_TESTS_SUPPORT_REDIS_HOST_H
#define KV_TESTS_SUPPORT_REDIS_HOST_H

#include "proto/redis/host.h"
#include "proto/redis/redis.h"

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

static bool redis_host_random(void *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)bytes)[i] = (uint8_t)(i * 17);
    }
    return true;
}

/* May use keys and channels that begin with "a", and every command but FLUSHALL. */
static const struct kv_redis_user redis_host_ada = {
    .name = "ada", .id = 2, .rules = "+@all -flushall"};

static bool
redis_host_find_user(const struct kv_redis_user *own, const char *name, struct kv_redis_user *ret)
{
    (void)own;
    if (strcmp(name, redis_host_ada.name) == 0) {
        *ret = redis_host_ada;
    }
    return strcmp(name, redis_host_ada.name) == 0;
}

static bool redis_host_has_right(const struct kv_redis_user *user, const struct kv_need *need)
{
    (void)user;
    return need->rights == 0 || (need->name.size > 0 && need->name.data[0] == 'a');
}

static bool redis_host_readable_at(const struct kv_redis_user *user, size_t i, Kv__KeyRange *ret)
{
    static uint8_t bounds[] = "ab";

    (void)user;
    kv__key_range__init(ret);
    ret->start = (ProtobufCBinaryData){1, bounds};
    ret->end = (ProtobufCBinaryData){1, bounds + 1};
    return i == 0;
}

static inline void redis_host_init(struct kv_redis_host *host)
{
    memset(host, 0, sizeof *host);
    host->lock = host->unlock = host->wake = redis_host_lock;
    host->unix_us = redis_host_unix_us;
    host->now_ns = redis_host_now_ns;
    host->facts = redis_host_facts;
    host->random = redis_host_random;
    host->find_user = redis_host_find_user;
    host->has_right = redis_host_has_right;
    host->readable_at = redis_host_readable_at;
    host->run = 0x123456789abcdef;
    kv_redis_host_init(host);
}

#endif
