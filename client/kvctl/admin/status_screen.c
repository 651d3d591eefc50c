/* `kvctl status` on a terminal: a few labelled lines for each node. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/cli/screen.h"
#include "common/format.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

enum { INDENT = 11 };

/* A list with commas, whose lines break between the items. */
struct list {
    FILE *out;
    size_t width;
    size_t column;
};

static void label(struct list *list, const char *text)
{
    fprintf(list->out, "\n  %-*s", INDENT - 2, text);
    list->column = INDENT;
}

static void item(struct list *list, const char *format, ...) KV_PRINTF(2, 3);
static void item(struct list *list, const char *format, ...)
{
    char text[512];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    if (list->column > INDENT && list->column + strlen(", ,") + strlen(text) > list->width) {
        fputc(',', list->out);
        label(list, "");
    } else if (list->column > INDENT) {
        fputs(", ", list->out);
        list->column += 2;
    }
    kvctl_print_escaped(list->out, kv_bytes_str(text));
    list->column += strlen(text);
}

static void count_item(struct list *list, uint64_t count, const char *noun, const char *plural)
{
    item(list, "%" PRIu64 " %s%s", count, noun, count == 1 ? "" : plural);
}

static void share_item(struct list *list, uint64_t bytes, uint64_t limit_bytes)
{
    char used[KV_AMOUNT_TEXT_BYTES];
    char limit[KV_AMOUNT_TEXT_BYTES];

    if (limit_bytes == 0) {
        item(list, "%s", kvctl_rounded_size(bytes, used));
        return;
    }
    item(list,
         "%s of %s (%.0f%%)",
         kvctl_rounded_size(bytes, used),
         kvctl_rounded_size(limit_bytes, limit),
         100 * (double)bytes / (double)limit_bytes);
}

static void show_raft(struct list *list, const Kv__StatusResult *status)
{
    label(list, "raft");
    if (status->leader_id == 0) {
        item(list, "no leader");
    } else if (status->leader_id != status->node_id) {
        item(list,
             "leader %" PRIu64 "%s%s",
             status->leader_id,
             status->leader_address[0] ? " at " : "",
             status->leader_address);
    }
    item(list, "term %" PRIu64, status->term);
    item(list, "applied %" PRIu64 " of %" PRIu64, status->applied_index, status->last_index);
    if (status->snapshot_index > 0) {
        item(list, "snapshot at %" PRIu64, status->snapshot_index);
    }
}

static void show_sizes(struct list *list, const Kv__StatusResult *status)
{
    char size[KV_AMOUNT_TEXT_BYTES];

    label(list, "data");
    share_item(list,
               status->used_bytes,
               status->data_room_bytes ? status->data_room_bytes : status->data_limit_bytes);
    count_item(list, status->keys, "key", "s");
    item(list, "revision %" PRId64, status->revision);
    if (status->evictions > 0) {
        count_item(list, status->evictions, "eviction", "s");
    }
    if (status->resident_bytes == 0) {
        return;
    }
    label(list, "memory");
    share_item(list, status->resident_bytes, status->memory_limit_bytes);
    for (size_t i = 0; i < status->n_memory; i++) {
        const Kv__MemoryPart *part = status->memory[i];

        if (part->bytes >= KV_MIB) {
            item(list, "%s %s", part->name, kvctl_rounded_size(part->bytes, size));
        }
    }
}

static void show_process(struct list *list, const Kv__StatusResult *status)
{
    const time_t expires_s = (time_t)(status->tls_expires_at_ms / 1000);
    const uint64_t up_s = status->uptime_ms / 1000;
    char date[sizeof "2026-12-24 17:15"];
    struct tm utc;

    label(list, "kvd");
    item(list, "version %s", status->version);
    if (up_s >= 86400) {
        item(list, "up %" PRIu64 "d %" PRIu64 "h", up_s / 86400, up_s / 3600 % 24);
    } else if (up_s >= 3600) {
        item(list, "up %" PRIu64 "h %" PRIu64 "m", up_s / 3600, up_s / 60 % 60);
    } else {
        item(list, "up %" PRIu64 "m %" PRIu64 "s", up_s / 60, up_s % 60);
    }
    item(list, "auth %s", kvctl_mode_name(status->auth_mode));
    if (expires_s != 0 && gmtime_r(&expires_s, &utc) &&
        strftime(date, sizeof date, "%Y-%m-%d %H:%M", &utc) > 0) {
        item(list, "certificate expires %s UTC", date);
    }
    if (status->upgrade_waits[0]) {
        label(list, "upgrade");
        item(list,
             "machine version %" PRIu64 " of %" PRIu64,
             status->active_machine_version,
             status->machine_version);
        item(list, "%s", status->upgrade_waits);
    }
}

void kvctl_show_status(FILE *out, const char *endpoint, const Kv__StatusResult *status)
{
    struct list list = {.out = out, .width = kvctl_screen_width(out)};

    item(&list, "%s: node %" PRIu64 ", %s", endpoint, status->node_id, status->role);
    item(&list, "%s", status->state);
    if (status->shard != 0) {
        item(&list, "shard %u", status->shard);
    }
    show_raft(&list, status);
    show_sizes(&list, status);
    label(&list, "clients");
    count_item(&list, status->connections, "connection", "s");
    count_item(&list, status->watches, "watch", "es");
    count_item(&list, status->leases, "lease", "s");
    count_item(&list, status->topics, "topic", "s");
    show_process(&list, status);
    fputc('\n', out);
}
