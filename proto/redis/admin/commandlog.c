#include "proto/redis/admin/commandlog.h"

#include "proto/redis/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* As Redis shortens a logged command. */
    WORDS_MAX = 32,
    WORD_BYTES_MAX = 128,
    REMARK_BYTES_MAX = 48,
    DEFAULT_COUNT = 10,
};

struct entry {
    struct kv_dlink link;
    int64_t id, at_s, value;
    size_t size;
    uint8_t rest[]; /* the words, the client's address and its name, as RESP */
};

/* ---------------------------------------------------------------- keeping */

static void trim(struct kv_redis_log *log, int64_t n_max)
{
    KV_DLIST_FOR_EACH_SAFE (oldest, &log->entries, struct entry, link) {
        if (log->n <= n_max && log->bytes <= KV_REDIS_LOG_BYTES_MAX) {
            break;
        }
        kv_dlist_remove(&log->entries, &oldest->link);
        log->n--;
        log->bytes -= sizeof *oldest + oldest->size;
        free(oldest);
    }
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
        trim(&logs[i], 0);
    }
}

static void write_words(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    const uint32_t n = call->n_words < WORDS_MAX ? call->n_words : WORDS_MAX;

    kv_redis_write_array(out, n);
    for (uint32_t i = 0; i < n; i++) {
        struct kv_slice word = call->words[i];
        char text[WORD_BYTES_MAX + REMARK_BYTES_MAX];
        char *remark = text + WORD_BYTES_MAX;

        if (i + 1 == n && n < call->n_words) {
            (void)snprintf(text, sizeof text, "... (%u more arguments)", call->n_words - i);
            word = kv_slice_str(text);
        } else if (word.size > WORD_BYTES_MAX) {
            memcpy(text, word.data, WORD_BYTES_MAX);
            (void)snprintf(
                remark, REMARK_BYTES_MAX, "... (%zu more bytes)", word.size - WORD_BYTES_MAX);
            word = kv_slice_of(text, WORD_BYTES_MAX + strlen(remark));
        }
        kv_redis_write_bulk(out, word);
    }
}

/* Without memory the command is not logged. */
static void add(struct kv_redis_log *log, const struct kv_redis_call *call, uint64_t value)
{
    struct kv_redis_host *host = call->host;
    struct kv_buf rest;
    struct kv_redis_out out = {.to = &rest, .protocol = 2};
    struct entry *entry;

    kv_buf_init(&rest, KV_REDIS_LOG_BYTES_MAX);
    write_words(call, &out);
    kv_redis_write_string(&out, call->client->address);
    kv_redis_write_string(&out, call->client->name);
    entry = out.status == 0 ? malloc(sizeof *entry + rest.size) : NULL;
    if (entry) {
        *entry = (struct entry){.at_s = (int64_t)(host->unix_us() / 1000000),
                                .value = (int64_t)value,
                                .size = rest.size};
        memcpy(entry->rest, rest.data, rest.size);
        host->lock(host->arg);
        entry->id = log->next_id++;
        kv_dlist_append(&log->entries, &entry->link);
        log->n++;
        log->bytes += sizeof *entry + entry->size;
        trim(log, log->n_max);
        host->unlock(host->arg);
    }
    kv_buf_deinit(&rest);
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
        kv_redis_write_raw(out, kv_slice_of(entry->rest, entry->size));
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
        trim(log, 0);
        call->host->unlock(call->host->arg);
        kv_redis_write_text(call->out, "OK");
    }
}
