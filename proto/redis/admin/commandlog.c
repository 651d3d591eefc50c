#include "proto/redis/admin/commandlog.h"

#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/redis/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* As Redis shortens a logged command. */
    WORDS_MAX = 32,
    WORD_BYTES_MAX = 128,
    REMARK_BYTES_MAX = 48,
    SIZE_BYTES = 4,
    DEFAULT_COUNT = 10,
    FEW_SHARE = 8,
};

struct entry {
    struct kv_dlink link;
    int64_t id, at_s, value;
    size_t size;
    uint32_t n_words; /* of the whole command */
    uint8_t rest[];   /* each word's size and beginning; the client's address and name as strings */
};

/* ---------------------------------------------------------------- keeping */

/* Returns the freed bytes. Closing a connection frees no entry, so the logs together stay well
 * below what the budget regards as few bytes. */
static int64_t trim(struct kv_redis_log *log, int64_t n_max)
{
    const size_t most = kv_min_u64(KV_REDIS_LOG_BYTES_MAX, kv_budget_few_bytes() / FEW_SHARE);
    const size_t before = log->bytes;

    KV_DLIST_FOR_EACH_SAFE (oldest, &log->entries, struct entry, link) {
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

static void clear(struct kv_redis_log *log)
{
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -trim(log, 0));
}

void kv_redis_logs_init(struct kv_redis_log logs[KV_REDIS_LOGS])
{
    for (size_t i = 0; i < KV_REDIS_LOGS; i++) {
        logs[i].threshold = i == KV_REDIS_LOG_SLOW ? KV_REDIS_SLOW_US : KV_REDIS_LARGE_BYTES;
        logs[i].n_max = KV_REDIS_SLOW_MAX;
    }
}

void kv_redis_logs_deinit(struct kv_redis_log logs[KV_REDIS_LOGS])
{
    for (size_t i = 0; i < KV_REDIS_LOGS; i++) {
        clear(&logs[i]);
    }
}

static uint32_t count_kept(uint32_t n_words)
{
    return n_words > WORDS_MAX ? WORDS_MAX - 1 : n_words;
}

/* Only copies: on a busy node every command is slow. Without memory it is not logged. */
static KV_APART void add(struct kv_redis_log *log, const struct kv_redis_call *call, uint64_t value)
{
    struct kv_redis_host *host = call->host;
    const size_t address_size = strlen(call->client->address) + 1;
    const size_t name_size = strlen(call->client->name) + 1;
    size_t size = address_size + name_size;
    struct entry *entry;
    uint8_t *p;

    for (uint32_t i = 0; i < count_kept(call->n_words); i++) {
        size += SIZE_BYTES + kv_min_u64(call->words[i].size, WORD_BYTES_MAX);
    }
    entry = malloc(sizeof *entry + size);
    if (!entry) {
        return;
    }
    *entry = (struct entry){.at_s = (int64_t)(host->unix_us() / 1000000),
                            .value = (int64_t)value,
                            .size = size,
                            .n_words = call->n_words};
    p = entry->rest;
    for (uint32_t i = 0; i < count_kept(call->n_words); i++) {
        const size_t kept = kv_min_u64(call->words[i].size, WORD_BYTES_MAX);

        kv_put_u32(p, (uint32_t)call->words[i].size);
        memcpy(p + SIZE_BYTES, call->words[i].data, kept);
        p += SIZE_BYTES + kept;
    }
    memcpy(p, call->client->address, address_size);
    memcpy(p + address_size, call->client->name, name_size);
    host->lock(host->arg);
    entry->id = log->next_id++;
    kv_dlist_append(&log->entries, &entry->link);
    log->n++;
    log->bytes += sizeof *entry + size;
    kv_budget_charge(KV_BUDGET_CONNECTIONS,
                     (int64_t)(sizeof *entry + size) - trim(log, log->n_max));
    host->unlock(host->arg);
}

void kv_redis_logs_note(const struct kv_redis_call *call, uint64_t duration_us, size_t reply_bytes)
{
    uint64_t values[KV_REDIS_LOGS] = {
        [KV_REDIS_LOG_SLOW] = duration_us, [KV_REDIS_LOG_REPLIES] = reply_bytes};

    if (call->is_secret) {
        return;
    }
    for (uint32_t i = 0; i < call->n_words; i++) {
        values[KV_REDIS_LOG_REQUESTS] += call->words[i].size;
    }
#pragma GCC unroll 4
    for (size_t i = 0; i < KV_REDIS_LOGS; i++) {
        struct kv_redis_log *log = &call->host->logs[i];
        const int64_t threshold = atomic_load_explicit(&log->threshold, memory_order_relaxed);

        if (threshold >= 0 && values[i] >= (uint64_t)threshold) {
            add(log, call, values[i]);
        }
    }
}

/* ---------------------------------------------------------------- slowlog, commandlog */

/* Returns the log that the command names. NULL: answered. */
static struct kv_redis_log *find_log(struct kv_redis_call *call)
{
    static const char *const names[KV_REDIS_LOGS] = {"slow", "large-request", "large-reply"};

    if (kv_redis_is(call, 0, "slowlog")) {
        return &call->host->logs[KV_REDIS_LOG_SLOW];
    }
    for (size_t i = 0; i < KV_REDIS_LOGS; i++) {
        if (kv_redis_is(call, call->n_words - 1, names[i])) {
            return &call->host->logs[i];
        }
    }
    kv_redis_write_error(
        call->out, "ERR type should be one of the following: slow, large-request, large-reply");
    return NULL;
}

static void write_rest(const struct entry *entry, struct kv_redis_out *out)
{
    const uint32_t n = count_kept(entry->n_words);
    const uint8_t *p = entry->rest;
    char text[WORD_BYTES_MAX + REMARK_BYTES_MAX];

    kv_redis_write_array(out, n + (n < entry->n_words));
    for (uint32_t i = 0; i < n; i++) {
        const size_t whole = kv_get_u32(p);
        size_t size = kv_min_u64(whole, WORD_BYTES_MAX);

        memcpy(text, p + SIZE_BYTES, size);
        p += SIZE_BYTES + size;
        if (size < whole) {
            size += (size_t)snprintf(
                text + size, REMARK_BYTES_MAX, "... (%zu more bytes)", whole - size);
        }
        kv_redis_write_bulk(out, kv_slice_of(text, size));
    }
    if (n < entry->n_words) {
        (void)snprintf(text, sizeof text, "... (%u more arguments)", entry->n_words - n);
        kv_redis_write_string(out, text);
    }
    kv_redis_write_string(out, (const char *)p);
    kv_redis_write_string(out, (const char *)p + strlen((const char *)p) + 1);
}

static void write_newest(const struct kv_redis_log *log, int64_t n, struct kv_redis_out *out)
{
    kv_redis_write_array(out, (size_t)n);
    for (struct kv_dlink *link = kv_dlist_last(&log->entries); link && n-- > 0;
         link = kv_dlist_prev(&log->entries, link)) {
        const struct entry *entry = KV_DLIST_ITEM(link, const struct entry, link);

        kv_redis_write_array(out, 6);
        kv_redis_write_integer(out, entry->id);
        kv_redis_write_integer(out, entry->at_s);
        kv_redis_write_integer(out, entry->value);
        write_rest(entry, out);
    }
}

void kv_redis_translate_slowlog_get(struct kv_redis_call *call)
{
    const struct kv_redis_log *log = find_log(call);
    int64_t n = DEFAULT_COUNT;

    if (kv_redis_is(call, 0, "slowlog") && call->n_words > 3) {
        kv_redis_write_error(call->out, "ERR wrong number of arguments for 'slowlog|get' command");
        return;
    }
    if (!log || (call->n_words > 2 && !kv_redis_integer(call, 2, &n))) {
        return;
    }
    if (n < -1) {
        kv_redis_write_error(call->out, "ERR count should be greater than or equal to -1");
        return;
    }
    call->host->lock(call->host->arg);
    write_newest(log, n >= 0 && n < log->n ? n : log->n, call->out);
    call->host->unlock(call->host->arg);
}

void kv_redis_translate_slowlog_len(struct kv_redis_call *call)
{
    const struct kv_redis_log *log = find_log(call);

    if (log) {
        call->host->lock(call->host->arg);
        kv_redis_write_integer(call->out, log->n);
        call->host->unlock(call->host->arg);
    }
}

void kv_redis_translate_slowlog_reset(struct kv_redis_call *call)
{
    struct kv_redis_log *log = find_log(call);

    if (log) {
        call->host->lock(call->host->arg);
        clear(log);
        call->host->unlock(call->host->arg);
        kv_redis_write_text(call->out, "OK");
    }
}
