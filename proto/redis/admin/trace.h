/* The calls of the scripts of one command, on their way to MONITOR and INFO. They are collected
 * first, because a read may give up and run again. One thread at a time. No function pauses. */
#ifndef KV_FRONT_REDIS_TRACE_H
#define KV_FRONT_REDIS_TRACE_H

#include "proto/redis/admin/stats.h"

struct kv_redis_trace {
    struct kv_redis_host *host; /* NULL: the trace is empty */
    struct kv_redis_traced {
        uint64_t calls, rejected, failed;
    } counts[KV_REDIS_COMMANDS_MAX];
    uint16_t rows[KV_REDIS_COMMANDS_MAX]; /* that have a count */
    size_t n_rows;
    struct kv_redis_error_count errors[KV_REDIS_ERROR_WORDS_MAX];
    struct kv_redis_error_count *last_error; /* of the running script's last call; may be NULL */
    struct kv_buf lines;                     /* charged to the budget */
    uint64_t n_omitted;                      /* calls after the last line */
};

void kv_redis_trace_init(struct kv_redis_trace *trace);
/* Notes a call for the host of a port. error: without the '-'; empty: the call has succeeded. */
void kv_redis_trace_add(struct kv_redis_trace *trace,
                        struct kv_redis_host *host,
                        const struct kv_redis_call *call,
                        struct kv_slice error);
/* Ends a script. If it fails with its last call, that error is left for the port to count. */
void kv_redis_trace_end_script(struct kv_redis_trace *trace, bool has_failed);
/* Gives the calls to the host. Takes its lock only for errors and lines. */
void kv_redis_trace_report(const struct kv_redis_trace *trace);
/* Empties the trace, and frees its memory. */
void kv_redis_trace_clear(struct kv_redis_trace *trace);

#endif
