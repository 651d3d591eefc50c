/* SLOWLOG and COMMANDLOG, on the logs of server/net/activity. An entry has the number of the
 * command's words, each kept word's size and beginning, and the client's address and name. */
#include "common/format.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/redis/command.h"
#include "server/api/redis/resp_conn.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum {
    /* As Redis shortens a logged command. */
    WORDS_MAX = 32,
    WORD_BYTES_MAX = 128,
    REMARK_BYTES_MAX = 48,
    SIZE_BYTES = 4,
};

static struct kv_activity *activity_of(const struct kv_redis_host *host)
{
    return ((const struct kv_server *)host->arg)->activity;
}

static struct kv_request_log *log_in(struct kv_activity *activity, enum kv_redis_log_kind kind)
{
    static const enum kv_request_log_kind kinds[KV_REDIS_LOGS] = {
        [KV_REDIS_LOG_SLOW] = KV_LOG_OF_SLOW_COMMANDS,
        [KV_REDIS_LOG_REQUESTS] = KV_LOG_OF_LARGE_REQUESTS,
        [KV_REDIS_LOG_REPLIES] = KV_LOG_OF_LARGE_REPLIES};

    return &activity->logs[kinds[kind]];
}

static uint32_t count_kept(uint32_t n_words)
{
    return n_words > WORDS_MAX ? WORDS_MAX - 1 : n_words;
}

/* ---------------------------------------------------------------- adding */

/* Only copies: on a busy node every command is slow. Without memory it is not logged. */
static KV_APART void
add(struct kv_request_log *log, const struct kv_redis_call *call, uint64_t value)
{
    const size_t address_size = strlen(call->client->address) + 1;
    const size_t name_size = strlen(call->client->name) + 1;
    size_t size = SIZE_BYTES + address_size + name_size;
    struct kv_request_entry *entry;
    uint8_t *p;

    for (uint32_t i = 0; i < count_kept(call->n_words); i++) {
        size += SIZE_BYTES + kv_min_u64(call->words[i].size, WORD_BYTES_MAX);
    }
    entry = kv_request_entry_new(value, size);
    if (!entry) {
        return;
    }
    kv_put_u32(entry->bytes, call->n_words);
    p = entry->bytes + SIZE_BYTES;
    for (uint32_t i = 0; i < count_kept(call->n_words); i++) {
        const size_t kept = kv_min_u64(call->words[i].size, WORD_BYTES_MAX);

        kv_put_u32(p, (uint32_t)call->words[i].size);
        memcpy(p + SIZE_BYTES, call->words[i].data, kept);
        p += SIZE_BYTES + kept;
    }
    memcpy(p, call->client->address, address_size);
    memcpy(p + address_size, call->client->name, name_size);
    kv_activity_lock(activity_of(call->host));
    kv_request_log_add(log, entry);
    kv_activity_unlock(activity_of(call->host));
}

KV_INLINE void
kv_resp_log(const struct kv_redis_call *call, uint64_t duration_ns, size_t reply_bytes)
{
    uint64_t values[KV_REDIS_LOGS] = {
        [KV_REDIS_LOG_SLOW] = duration_ns / 1000, [KV_REDIS_LOG_REPLIES] = reply_bytes};

    if (!call->command || !call->has_run || call->is_secret) {
        return;
    }
    for (uint32_t i = 0; i < call->n_words; i++) {
        values[KV_REDIS_LOG_REQUESTS] += call->words[i].size;
    }
#pragma GCC unroll 4
    for (unsigned i = 0; i < KV_REDIS_LOGS; i++) {
        struct kv_request_log *log = log_in(activity_of(call->host), i);
        const int64_t threshold = atomic_load_explicit(&log->threshold, memory_order_relaxed);

        if (threshold >= 0 && values[i] >= (uint64_t)threshold) {
            add(log, call, values[i]);
        }
    }
}

KV_FLAT void kv_resp_count(struct resp_conn *resp,
                           const struct kv_redis_call *call,
                           struct kv_slice answer,
                           uint64_t duration_ns)
{
    kv_redis_tally_add(resp->tally, call, answer, duration_ns);
    kv_resp_log(call, duration_ns, answer.size);
}

void kv_resp_name_command(const struct kv_net_request *request,
                          char name[KV_COMMAND_NAME_BYTES],
                          uint64_t *ret_bytes)
{
    const struct kv_redis_call *call = request->owner;
    const struct kv_redis_command *command =
        call->group ? call->group->members[0].call->command : call->command;
    const uint64_t sent_bytes = ((const struct kv_pipeline_command *)request)->sent_bytes;

    if (command) {
        kv_format(name, KV_COMMAND_NAME_BYTES, "%s%s", command->name, call->group ? "+" : "");
    }
    for (char *c = name; command && *c; c++) {
        *c = (char)toupper((unsigned char)*c);
    }
    /* A transaction has more than the words of its EXEC. */
    if (request->command != KV__REQUEST__COMMAND_TXN || sent_bytes > *ret_bytes) {
        *ret_bytes = sent_bytes;
    }
}

/* ---------------------------------------------------------------- reading */

static void write_rest(const struct kv_request_entry *entry, struct kv_redis_out *out)
{
    const uint32_t n_words = kv_get_u32(entry->bytes), n = count_kept(n_words);
    const uint8_t *p = entry->bytes + SIZE_BYTES;
    char text[WORD_BYTES_MAX + REMARK_BYTES_MAX];

    kv_redis_write_array(out, n + (n < n_words));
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
    if (n < n_words) {
        (void)snprintf(text, sizeof text, "... (%u more arguments)", n_words - n);
        kv_redis_write_string(out, text);
    }
    kv_redis_write_string(out, (const char *)p);
    kv_redis_write_string(out, (const char *)p + strlen((const char *)p) + 1);
}

static void write_newest(const struct kv_request_log *log, int64_t n, struct kv_redis_out *out)
{
    kv_redis_write_array(out, (size_t)n);
    for (struct kv_dlink *link = kv_dlist_last(&log->entries); link && n-- > 0;
         link = kv_dlist_prev(&log->entries, link)) {
        const struct kv_request_entry *entry =
            KV_DLIST_ITEM(link, const struct kv_request_entry, link);

        kv_redis_write_array(out, 6);
        kv_redis_write_integer(out, entry->id);
        kv_redis_write_integer(out, entry->unix_ms / 1000);
        kv_redis_write_integer(out, (int64_t)entry->value);
        write_rest(entry, out);
    }
}

static void use_log(struct kv_redis_call *call, struct kv_redis_log_use use)
{
    struct kv_activity *activity = activity_of(call->host);
    struct kv_request_log *log = log_in(activity, use.kind);

    kv_activity_lock(activity);
    switch (use.action) {
    case KV_REDIS_LOG_GET:
        write_newest(log, use.n >= 0 && use.n < log->n ? use.n : log->n, call->out);
        break;
    case KV_REDIS_LOG_LEN:
        kv_redis_write_integer(call->out, log->n);
        break;
    case KV_REDIS_LOG_RESET:
        kv_request_log_clear(log);
        kv_redis_write_text(call->out, "OK");
        break;
    }
    kv_activity_unlock(activity);
}

void kv_resp_offer_logs(struct kv_redis_host *host)
{
    host->use_log = use_log;
    for (unsigned i = 0; i < KV_REDIS_LOGS; i++) {
        host->logs[i].threshold = &log_in(activity_of(host), i)->threshold;
        host->logs[i].n_max = &log_in(activity_of(host), i)->n_max;
    }
}
