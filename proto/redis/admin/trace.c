#include "proto/redis/admin/trace.h"

#include "proto/redis/admin/monitor.h"
#include "proto/redis/command.h"

#include <string.h>

/* Of one command: about 15,000 short calls, and a small part of a monitor's backlog. */
enum { LINES_BYTES_MAX = KV_REDIS_MONITOR_BYTES_MAX / 16 };

void kv_redis_trace_init(struct kv_redis_trace *trace)
{
    memset(trace, 0, sizeof *trace);
    kv_buf_init(&trace->lines, LINES_BYTES_MAX);
}

static void add_line(struct kv_redis_trace *trace, const struct kv_redis_call *call)
{
    uint8_t *line =
        trace->n_omitted > 0 ? NULL : kv_budget_reserve(&trace->lines, KV_REDIS_MONITOR_LINE_SIZE);

    if (line) {
        trace->lines.size +=
            kv_redis_monitor_format(call, trace->host->unix_us(), "lua", (char *)line);
    } else {
        trace->n_omitted++;
    }
}

void kv_redis_trace_add(struct kv_redis_trace *trace,
                        struct kv_redis_host *host,
                        const struct kv_redis_call *call,
                        struct kv_slice error)
{
    struct kv_redis_traced *counts;

    trace->host = host;
    trace->last_error = error.size > 0 ? kv_redis_count_error(trace->errors, error, 1) : NULL;
    if (!call->command) {
        return;
    }
    counts = &trace->counts[kv_redis_command_row(call->command)];
    if (counts->calls + counts->rejected == 0) {
        trace->rows[trace->n_rows++] = (uint16_t)(counts - trace->counts);
    }
    if (!call->has_run) {
        counts->rejected++;
        return;
    }
    counts->calls++;
    counts->failed += error.size > 0;
    if (atomic_load_explicit(&host->monitors, memory_order_relaxed)) {
        add_line(trace, call);
    }
}

void kv_redis_trace_end_script(struct kv_redis_trace *trace, bool has_failed)
{
    if (has_failed && trace->last_error) {
        trace->last_error->count--;
    }
    trace->last_error = NULL;
}

/* The remark has the form of a call, which the parsers of clients expect. */
static void report_omitted(const struct kv_redis_trace *trace)
{
    char digits[KV_INT64_DIGITS_MAX], line[KV_REDIS_MONITOR_LINE_SIZE];
    const struct kv_slice words[] = {
        kv_slice_str("(omitted calls)"),
        kv_slice_of(digits, kv_int64_format((int64_t)trace->n_omitted, digits))};
    const struct kv_redis_call call = {.words = words, .n_words = 2};
    const size_t size = kv_redis_monitor_format(&call, trace->host->unix_us(), "lua", line);

    kv_redis_monitor_send(trace->host, kv_slice_of(line, size));
}

static void add(_Atomic uint64_t *total, uint64_t n)
{
    if (n > 0) {
        atomic_fetch_add_explicit(total, n, memory_order_relaxed);
    }
}

void kv_redis_trace_report(const struct kv_redis_trace *trace)
{
    struct kv_redis_host *host = trace->host;

    for (size_t i = 0; i < trace->n_rows; i++) {
        const struct kv_redis_traced *counts = &trace->counts[trace->rows[i]];
        _Atomic uint64_t *totals = host->stats.scripted[trace->rows[i]];

        add(&totals[KV_REDIS_CALLS], counts->calls);
        add(&totals[KV_REDIS_REJECTED], counts->rejected);
        add(&totals[KV_REDIS_FAILED], counts->failed);
    }
    for (size_t i = 0; i < KV_REDIS_ERROR_WORDS_MAX && trace->errors[i].count > 0; i++) {
        host->lock(host->arg);
        (void)kv_redis_count_error(
            host->stats.errors, kv_slice_str(trace->errors[i].word), trace->errors[i].count);
        host->unlock(host->arg);
    }
    if (trace->lines.size > 0) {
        kv_redis_monitor_send(host, kv_slice_of(trace->lines.data, trace->lines.size));
    }
    if (trace->n_omitted > 0) {
        report_omitted(trace);
    }
}

void kv_redis_trace_clear(struct kv_redis_trace *trace)
{
    while (trace->n_rows > 0) {
        trace->counts[trace->rows[--trace->n_rows]] = (struct kv_redis_traced){0};
    }
    if (trace->errors[0].count > 0) {
        memset(trace->errors, 0, sizeof trace->errors);
    }
    if (trace->lines.capacity > 0) {
        kv_budget_release(&trace->lines);
    }
    trace->n_omitted = 0;
    trace->host = NULL;
}
