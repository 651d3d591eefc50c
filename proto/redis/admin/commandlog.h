/* SLOWLOG and COMMANDLOG. The logs belong to who opens the port (struct kv_redis_host). */
#ifndef KV_FRONT_REDIS_COMMANDLOG_H
#define KV_FRONT_REDIS_COMMANDLOG_H

#include <stdatomic.h>
#include <stdint.h>

enum kv_redis_log_kind {
    KV_REDIS_LOG_SLOW,
    KV_REDIS_LOG_REQUESTS,
    KV_REDIS_LOG_REPLIES,
    KV_REDIS_LOGS
};

/* The parameters of CONFIG for one log. */
struct kv_redis_log_limits {
    _Atomic int64_t *threshold, *n_max;
};

struct kv_redis_log_use {
    enum kv_redis_log_kind kind;
    enum { KV_REDIS_LOG_GET, KV_REDIS_LOG_LEN, KV_REDIS_LOG_RESET } action;
    int64_t n; /* of GET; -1: all */
};

#endif
