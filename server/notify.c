#include "server/notify.h"

#include "common/limits.h"
#include "common/log.h"
#include "server/net/metrics/metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <systemd/sd-daemon.h>

/* What a process spends between two calls that has nothing to do. */
enum { IDLE_US = 5000 };
enum { BLOCKS_PER_MIB = 2048 }; /* of getrusage() */

static int64_t microseconds(struct timeval time)
{
    return (int64_t)time.tv_sec * 1000000 + time.tv_usec;
}

void kv_notify_reading(void)
{
    static int64_t spent_us;
    static long blocks;
    struct rusage usage;

    if (getrusage(RUSAGE_SELF, &usage) != 0) {
        return;
    }
    const int64_t now_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime);
    const long now_blocks = usage.ru_inblock + usage.ru_oublock;

    if (now_us - spent_us > IDLE_US || now_blocks != blocks) {
        sd_notifyf(0,
                   "EXTEND_TIMEOUT_USEC=%" PRIu64 "\nSTATUS=reading the data directory",
                   (uint64_t)KV_NOTIFY_EXTENSION_MS * 1000);
        KV_LOG(INFO,
               "kvd",
               "starting",
               "status=\"reading the data directory; %ld MiB read from the disk\"",
               usage.ru_inblock / BLOCKS_PER_MIB);
    }
    spent_us = now_us;
    blocks = now_blocks;
}

static void
describe(const struct kv_node_status *status, const char *members, char *ret_text, size_t size)
{
    const struct kv_snapshot_progress *snapshot = &status->snapshot_progress;

    if (status->serving && status->leader_id == status->node_id) {
        snprintf(ret_text, size, "serving as the leader");
    } else if (status->serving) {
        snprintf(ret_text, size, "serving, the leader is node %" PRIu64, status->leader_id);
    } else if (snapshot->phase && status->snapshot_fetch_index != 0) {
        snprintf(ret_text,
                 size,
                 "%" PRIu64 " of %" PRIu64 " MiB of a snapshot %s",
                 (uint64_t)(snapshot->done_bytes / KV_MIB),
                 (uint64_t)(snapshot->total_bytes / KV_MIB),
                 snapshot->phase);
    } else if (status->leader_id != 0) {
        snprintf(ret_text,
                 size,
                 "%s; applied up to %" PRIu64 " of %" PRIu64,
                 kv_page_unhealthy(status),
                 status->applied_index,
                 status->commit_index);
    } else {
        snprintf(ret_text,
                 size,
                 "%s%s%s",
                 kv_page_unhealthy(status),
                 members[0] ? "; the members are " : "",
                 members);
    }
}

/* Whether the data directory was read and can be written. A new cluster waits for its first members
 * before that. */
static bool is_up(const struct kv_node_status *status)
{
    return strcmp(status->role, "unavailable") != 0 || strcmp(status->state, "founding") == 0;
}

static void
note_progress(struct kv_notify *notify, const struct kv_node_status *status, uint64_t now_ms)
{
    const uint64_t progress = is_up(status) + status->applied_index + status->snapshots_installed;
    const uint64_t snapshot_bytes =
        status->snapshot_fetch_index != 0 ? status->snapshot_progress.done_bytes : 0;

    if (notify->begun_ms == 0) {
        notify->logged_ms = now_ms;
    }
    /* The log may grow faster than a node applies it, but a snapshot has an end. */
    if (notify->begun_ms == 0 || snapshot_bytes != notify->snapshot_bytes) {
        notify->snapshot_bytes = snapshot_bytes;
        notify->begun_ms = notify->nearer_ms = now_ms;
    }
    notify->has_served = notify->has_served || status->serving;
    if (progress != notify->progress) {
        notify->progress = progress;
        notify->nearer_ms = now_ms;
    }
}

void kv_notify_status(struct kv_notify *notify,
                      const struct kv_node_status *status,
                      const char *members,
                      uint64_t now_ms)
{
    char text[sizeof notify->told];

    note_progress(notify, status, now_ms);
    /* A snapshot advances in steps of some MiB, which take a slow disk many seconds. */
    const uint64_t patience_ms =
        status->snapshot_fetch_index != 0 ? KV_NOTIFY_EXTENSION_MS : KV_NOTIFY_PATIENCE_MS;
    const bool is_stuck = now_ms - notify->nearer_ms >= patience_ms ||
                          now_ms - notify->begun_ms >= KV_NOTIFY_START_MAX_MS;
    const bool becomes_ready =
        !notify->is_ready && (status->serving || (is_up(status) && is_stuck));

    if (!becomes_ready && now_ms - notify->told_ms < KV_NOTIFY_STATUS_MS) {
        return;
    }
    describe(status, members, text, sizeof text);
    if (!notify->has_served && notify->nearer_ms > notify->logged_ms &&
        notify->nearer_ms - notify->logged_ms >= KV_NOTIFY_INTERVAL_MS) {
        notify->logged_ms = now_ms;
        KV_LOG(INFO, "kvd", "starting", "status=\"%s\"", text);
    }
    if (becomes_ready) {
        notify->is_ready = true;
        sd_notifyf(0, "READY=1\nSTATUS=%s", text);
    } else if (!notify->is_ready && !is_stuck &&
               now_ms - notify->extended_ms >= KV_NOTIFY_INTERVAL_MS) {
        notify->extended_ms = now_ms;
        sd_notifyf(0,
                   "EXTEND_TIMEOUT_USEC=%" PRIu64 "\nSTATUS=%s",
                   (uint64_t)KV_NOTIFY_EXTENSION_MS * 1000,
                   text);
    } else if (strcmp(text, notify->told) != 0) {
        sd_notifyf(0, "STATUS=%s", text);
    }
    notify->told_ms = now_ms;
    memcpy(notify->told, text, sizeof text);
}
