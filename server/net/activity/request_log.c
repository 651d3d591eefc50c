#include "server/net/activity/request_log.h"

#include "common/budget.h"
#include "common/math/min_max.h"

#include <stdlib.h>
#include <time.h>

enum { FEW_SHARE = 8 };

void kv_request_logs_init(struct kv_request_log logs[KV_REQUEST_LOGS])
{
    for (size_t i = 0; i < KV_REQUEST_LOGS; i++) {
        logs[i].n_max = KV_REQUEST_LOG_ENTRIES;
    }
    logs[KV_LOG_OF_SLOW_COMMANDS].threshold = KV_REQUEST_LOG_SLOW_US;
    logs[KV_LOG_OF_LARGE_REQUESTS].threshold = KV_REQUEST_LOG_LARGE_BYTES;
    logs[KV_LOG_OF_LARGE_REPLIES].threshold = KV_REQUEST_LOG_LARGE_BYTES;
}

struct kv_request_entry *kv_request_entry_new(uint64_t value, size_t size)
{
    struct kv_request_entry *entry = malloc(sizeof *entry + size);
    struct timespec now;

    if (entry) {
        clock_gettime(CLOCK_REALTIME, &now);
        *entry = (struct kv_request_entry){
            .unix_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000, .value = value, .size = size};
    }
    return entry;
}

/* Returns the freed bytes. Closing a connection frees no entry, so the logs together stay below
 * what the budget regards as few bytes. */
static int64_t trim(struct kv_request_log *log, int64_t n_max)
{
    const size_t most = kv_min_u64(KV_REQUEST_LOG_BYTES_MAX, kv_budget_few_bytes() / FEW_SHARE);
    const size_t before = log->bytes;

    KV_DLIST_FOR_EACH_SAFE (oldest, &log->entries, struct kv_request_entry, link) {
        if (log->n <= n_max && log->bytes <= most) {
            break;
        }
        kv_dlist_remove(&log->entries, &oldest->link);
        log->n--;
        log->bytes -= sizeof *oldest + oldest->size;
        free(oldest);
    }
    return (int64_t)(before - log->bytes);
}

void kv_request_log_add(struct kv_request_log *log, struct kv_request_entry *entry)
{
    const size_t bytes = sizeof *entry + entry->size;

    entry->id = log->next_id++;
    kv_dlist_append(&log->entries, &entry->link);
    log->n++;
    log->bytes += bytes;
    kv_budget_charge(KV_BUDGET_CONNECTIONS, (int64_t)bytes - trim(log, log->n_max));
}

void kv_request_log_clear(struct kv_request_log *log)
{
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -trim(log, 0));
}
