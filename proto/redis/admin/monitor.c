/* MONITOR: a line for each command that the clients of this node send. */
#include "proto/redis/admin/monitor.h"

#include "common/budget.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "proto/redis/access.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void kv_redis_translate_monitor(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;
    struct kv_redis_host *host = client->host;

    if (!client->is_monitor) {
        host->lock(host->arg);
        client->is_monitor = true;
        client->next_monitor = host->monitors;
        host->monitors = client;
        host->n_monitors++;
        host->unlock(host->arg);
    }
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_monitor_leave(struct kv_redis_client *client)
{
    struct kv_redis_host *host = client->host;
    struct kv_redis_client *_Atomic *link = &host->monitors;

    if (!client->is_monitor) {
        return;
    }
    host->lock(host->arg);
    while (*link != client) {
        link = &(*link)->next_monitor;
    }
    *link = client->next_monitor;
    host->n_monitors--;
    client->is_monitor = false;
    kv_budget_release(&client->monitored);
    host->unlock(host->arg);
}

bool kv_redis_monitor_goes_on(struct kv_redis_client *client, struct kv_redis_out *out)
{
    const struct kv_redis_call call = {.command = kv_redis_command_find(kv_slice_str("monitor")),
                                       .client = client};

    if (kv_redis_still_permits(&call)) {
        return true;
    }
    kv_redis_monitor_leave(client);
    kv_redis_write_revoked(&call, out);
    return false;
}

static char *put_byte(char *p, uint8_t byte)
{
    static const char special[] = "\n\r\t\a\b\"\\";
    const char *found = byte ? strchr(special, byte) : NULL;

    if (found) {
        return p + sprintf(p, "\\%c", "nrtab\"\\"[found - special]);
    }
    if (byte < ' ' || byte > '~') {
        return p + sprintf(p, "\\x%02x", byte);
    }
    *p = (char)byte;
    return p + 1;
}

size_t kv_redis_monitor_format(const struct kv_redis_call *call,
                               uint64_t now_us,
                               const char *origin,
                               char line[KV_REDIS_MONITOR_LINE_SIZE])
{
    const char *const end = line + KV_REDIS_MONITOR_LINE_BYTES;
    char *p = line + sprintf(line,
                             "+%" PRIu64 ".%06" PRIu64 " [%u %s]",
                             now_us / 1000000,
                             now_us % 1000000,
                             call->database,
                             origin);

    for (uint32_t i = 0; i < call->n_words && p < end; i++) {
        const struct kv_slice word =
            call->is_secret && i > 0 ? kv_slice_str("(redacted)") : call->words[i];
        size_t at = 0;

        p += sprintf(p, " \"");
        while (at < word.size && p < end) {
            p = put_byte(p, word.data[at++]);
        }
        p += sprintf(p, at < word.size || (p + 1 >= end && i + 1 < call->n_words) ? "...\"" : "\"");
    }
    return (size_t)(p + sprintf(p, "\r\n") - line);
}

/* Each monitor has a copy of the lines, and all copies grow in the same turn. So more than two
 * monitors share one bound. It is lower while the node has to close connections for memory.
 * Each copy is small, so the node would otherwise close other clients. */
static bool may_have(const struct kv_redis_host *host, size_t bytes)
{
    const uint64_t most = kv_budget_calls_for(KV_SHED_CLIENTS)
                              ? kv_min_u64(KV_REDIS_MONITOR_BYTES_MAX, kv_budget_few_bytes())
                              : KV_REDIS_MONITOR_BYTES_MAX;

    return host->n_monitors <= 2 || bytes <= most / host->n_monitors;
}

void kv_redis_monitor_send(struct kv_redis_host *host, struct kv_slice lines)
{
    bool wakes = false;

    host->lock(host->arg);
    for (struct kv_redis_client *client = host->monitors; client; client = client->next_monitor) {
        uint8_t *place =
            client->is_killed ? NULL : kv_budget_reserve(&client->monitored, lines.size);

        wakes = wakes || client->monitored.size == 0;
        if (place && may_have(host, client->monitored.size)) {
            memcpy(place, lines.data, lines.size);
            client->monitored.size += lines.size;
        } else {
            client->is_killed = true;
            kv_budget_release(&client->monitored);
        }
    }
    host->unlock(host->arg);
    if (wakes) {
        host->wake(host->arg);
    }
}

KV_INLINE void kv_redis_monitor(const struct kv_redis_call *call)
{
    struct kv_redis_host *host = call->host;
    char line[KV_REDIS_MONITOR_LINE_SIZE];
    size_t size;

    if (!atomic_load_explicit(&host->monitors, memory_order_relaxed) || !call->command ||
        call->is_denied || kv_redis_has_flag(call->command, KV_REDIS_FLAG_ADMIN)) {
        return;
    }
    size = kv_redis_monitor_format(call, host->unix_us(), call->client->address, line);
    kv_redis_monitor_send(host, kv_slice_of(line, size));
}

int kv_redis_monitor_take(struct kv_redis_client *client, size_t unread_bytes, struct kv_buf *to)
{
    int status;

    client->host->lock(client->host->arg);
    status = may_have(client->host, unread_bytes)
                 ? kv_buf_append(to, client->monitored.data, client->monitored.size)
                 : KV_TOO_LARGE;
    kv_budget_release(&client->monitored);
    client->host->unlock(client->host->arg);
    return status;
}
