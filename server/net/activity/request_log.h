/* The newest requests that were slow or large. An entry is bytes that its writer has made. All
 * functions need the lock of struct kv_activity. */
#ifndef KV_NET_REQUEST_LOG_H
#define KV_NET_REQUEST_LOG_H

#include "common/bytes.h"
#include "common/list.h"

#include <stdatomic.h>

enum kv_request_log_kind {
    /* A protocol's commands with their arguments, for SLOWLOG and COMMANDLOG. The threshold of the
     * first is that of all slow requests. */
    KV_LOG_OF_SLOW_COMMANDS,
    KV_LOG_OF_LARGE_REQUESTS,
    KV_LOG_OF_LARGE_REPLIES,
    /* Packed SlowRequests of all protocols, without values. Each is in one of these, so that the
     * many requests that have waited do not displace the few that they have waited for. */
    KV_LOG_OF_WAITS,
    KV_LOG_OF_LONG_WAITS,
    KV_LOG_OF_CAUSES,
    KV_REQUEST_LOGS
};

enum {
    KV_REQUEST_LOG_ENTRIES = 128, /* these two as in Redis at first */
    KV_REQUEST_LOG_SLOW_US = 10000,
    KV_REQUEST_LOG_LARGE_BYTES = 1 << 20, /* as in Valkey */
    KV_REQUEST_LOG_BYTES_MAX = 1 << 20,   /* of one log: about 4,000 short commands */
};

struct kv_request_entry {
    struct kv_dlink link;
    int64_t id; /* counts the entries of its log, from 0 */
    int64_t unix_ms;
    uint64_t value; /* the writer's */
    size_t size;
    uint8_t bytes[];
};

struct kv_request_log {
    /* Any thread, without the lock. */
    _Atomic int64_t threshold; /* microseconds or bytes; below 0: nothing is logged */
    _Atomic int64_t n_max;

    struct kv_dlist entries; /* the oldest first */
    int64_t n, next_id;
    size_t bytes; /* charged to the connections */
};

void kv_request_logs_init(struct kv_request_log logs[KV_REQUEST_LOGS]);
/* Returns an owned entry with room for so many bytes. Needs no lock. NULL: no memory. */
struct kv_request_entry *kv_request_entry_new(uint64_t value, size_t size);
/* Takes the entry, and frees the oldest ones beyond the limits. */
void kv_request_log_add(struct kv_request_log *log, struct kv_request_entry *entry);
void kv_request_log_clear(struct kv_request_log *log);

#endif
