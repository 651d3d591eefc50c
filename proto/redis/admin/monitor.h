/* The lines of MONITOR. Any thread. */
#ifndef KV_FRONT_REDIS_MONITOR_H
#define KV_FRONT_REDIS_MONITOR_H

#include "proto/redis/host.h"

/* After the last byte of a line that is cut come an escape, the mark of the cut, and the end. */
enum { KV_REDIS_MONITOR_LINE_SIZE = KV_REDIS_MONITOR_LINE_BYTES + 16 };

/* Formats the line of a call, and returns its size. origin: a client's address, or "lua". */
size_t kv_redis_monitor_format(const struct kv_redis_call *call,
                               uint64_t now_us,
                               const char *origin,
                               char line[KV_REDIS_MONITOR_LINE_SIZE]);
/* Copies whole lines to each monitor, and closes one that has no room for them. */
void kv_redis_monitor_send(struct kv_redis_host *host, struct kv_slice lines);

#endif
