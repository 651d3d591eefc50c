/* SLOWLOG and COMMANDLOG: the newest commands that were slow or large. Any thread. */
#ifndef KV_FRONT_REDIS_COMMANDLOG_H
#define KV_FRONT_REDIS_COMMANDLOG_H

#include "common/bytes.h"
#include "common/list.h"

#include <stdatomic.h>

struct kv_redis_call;

enum kv_redis_log_kind {
    KV_REDIS_LOG_SLOW,
    KV_REDIS_LOG_REQUESTS,
    KV_REDIS_LOG_REPLIES,
    KV_REDIS_LOGS
};

struct kv_redis_log {
    _Atomic int64_t threshold; /* microseconds or bytes; below 0: nothing is logged */
    _Atomic int64_t n_max;
    /* Under the host's lock. */
    struct kv_dlist entries; /* the oldest first */
    int64_t n, next_id;
    size_t bytes; /* at most KV_REDIS_LOG_BYTES_MAX; charged to the connections */
};

void kv_redis_logs_init(struct kv_redis_log logs[KV_REDIS_LOGS]);
void kv_redis_logs_deinit(struct kv_redis_log logs[KV_REDIS_LOGS]);
/* Copies an answered command into each log whose threshold it reaches. On its client's thread. */
void kv_redis_logs_note(const struct kv_redis_call *call, uint64_t duration_us, size_t reply_bytes);

#endif
