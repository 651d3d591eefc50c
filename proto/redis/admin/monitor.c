/* MONITOR: a line for each command that the clients of this node send. */
#include "proto/redis/access.h"

#include "common/budget.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* After the last byte of a line that is cut: an escape, the mark of the cut, the end. */
enum { LINE_END_BYTES = 16 };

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

/* Returns the size. */
static size_t format_line(const struct kv_redis_call *call, char *line)
{
    const char *const end = line + KV_REDIS_MONITOR_LINE_BYTES;
    const uint64_t now_us = call->host->unix_us();
    char *p = line + sprintf(line,
                             "+%" PRIu64 ".%06" PRIu64 " [%u %s]",
                             now_us / 1000000,
                             now_us % 1000000,
                             call->database,
                             call->client->address);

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
 * monitors share one bound. */
static bool may_have(const struct kv_redis_host *host, size_t bytes)
{
    return host->n_monitors <= 2 || bytes <= KV_REDIS_MONITOR_BYTES_MAX / host->n_monitors;
}

void kv_redis_monitor(const struct kv_redis_call *call)
{
    struct kv_redis_host *host = call->host;
    char line[KV_REDIS_MONITOR_LINE_BYTES + LINE_END_BYTES];
    bool wakes = false;
    size_t size;

    if (!atomic_load_explicit(&host->monitors, memory_order_relaxed) || !call->command ||
        call->is_denied || kv_redis_has_flag(call->command, "admin")) {
        return;
    }
    size = format_line(call, line);
    host->lock(host->arg);
    for (struct kv_redis_client *client = host->monitors; client; client = client->next_monitor) {
        uint8_t *place = client->is_killed || !may_have(host, client->monitored.size)
                             ? NULL
                             : kv_budget_reserve(&client->monitored, size);

        wakes = wakes || client->monitored.size == 0;
        if (place) {
            memcpy(place, line, size);
            client->monitored.size += size;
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
