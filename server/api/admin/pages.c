#include "server/api/admin/pages.h"

#include "common/text/json_write.h"
#include "proto/gates.h"
#include "server/net/metrics/metrics.h"

#include <inttypes.h>
#include <string.h>

int kv_page_status(struct kv_buf *page,
                   const struct kv_node_status *status,
                   const struct kv_stats_total *stats,
                   const char *version)
{
    struct kv_json_writer writer = {.to = page, .escapes = KV_JSON_BYTEWISE};

    kv_json_begin_object(&writer, NULL);
    kv_json_put_string(&writer, "version", version);
    /* Readers of JSON keep 53 bits of a number. */
    kv_json_put_format(&writer, "cluster_id", "\"%" PRIu64 "\"", status->cluster_id);
    kv_json_put_uint(&writer, "node_id", status->node_id);
    kv_json_put_string(&writer, "role", status->role);
    kv_json_put_string(&writer, "state", status->state);
    kv_json_put_string(&writer, "waits_for", status->waits_for);
    kv_json_put_uint(&writer, "machine_version", KV_MACHINE_VERSION);
    kv_json_put_uint(&writer, "active_machine_version", status->machine_version);
    kv_json_put_string(&writer, "upgrade_waits", status->upgrade_waits);
    kv_json_put_bool(&writer, "serving", status->serving);
    kv_json_put_uint(&writer, "leader_id", status->leader_id);
    kv_json_put_string(&writer, "leader_address", status->leader_address);
    kv_json_put_uint(&writer, "term", status->term);
    kv_json_put_uint(&writer, "commit_index", status->commit_index);
    kv_json_put_uint(&writer, "applied_index", status->applied_index);
    kv_json_put_uint(&writer, "last_index", status->last_index);
    kv_json_put_uint(&writer, "revision", (uint64_t)status->revision);
    kv_json_put_uint(&writer, "oldest_revision", (uint64_t)status->oldest_revision);
    kv_json_put_uint(&writer, "cluster_time_ms", (uint64_t)status->cluster_time_ms);
    kv_json_put_uint(&writer, "keys", status->keys);
    kv_json_put_uint(&writer, "data_bytes", status->data_bytes);
    kv_json_put_uint(&writer, "history_bytes", status->history_bytes);
    kv_json_put_uint(&writer, "history_versions", status->history_versions);
    kv_json_put_uint(&writer, "sessions", status->sessions);
    kv_json_put_uint(&writer, "session_bytes", status->session_bytes);
    kv_json_put_uint(&writer, "topics", status->topics);
    kv_json_put_uint(&writer, "topic_messages", status->topic_messages);
    kv_json_put_uint(&writer, "topic_bytes", status->topic_bytes);
    kv_json_put_uint(&writer, "topic_subscriptions", status->topic_subscriptions);
    kv_json_put_uint(&writer, "topic_deliveries", status->topic_deliveries);
    kv_json_put_uint(&writer, "topic_gaps", status->topic_gaps);
    kv_json_put_uint(&writer, "watches", status->watches);
    kv_json_put_uint(&writer, "subscription_bytes", status->subscription_bytes);
    kv_json_put_uint(&writer, "subscriptions_behind", status->subscriptions_behind);
    kv_json_put_uint(&writer, "used_bytes", status->used_bytes);
    kv_json_put_uint(&writer, "data_limit_bytes", status->settings.data_bytes);
    kv_json_put_uint(&writer, "wal_bytes", status->wal_bytes);
    kv_json_put_uint(&writer, "snapshot_index", status->snapshot_index);
    kv_json_put_uint(&writer, "snapshot_bytes", status->snapshot_bytes);
    kv_json_put_uint(&writer, "snapshots_taken", status->snapshots_taken);
    kv_json_put_uint(&writer, "snapshots_installed", status->snapshots_installed);
    kv_json_put_uint(&writer, "snapshot_fetch_index", status->snapshot_fetch_index);
    kv_json_put_uint(&writer, "snapshot_fetch_bytes", status->snapshot_fetch_bytes);
    kv_json_put_uint(&writer, "connections", stats->connections);
    kv_json_put_uint(&writer, "uptime_ms", status->uptime_ms);
    kv_json_end_object(&writer);
    kv_json_end_line(&writer);
    return writer.status;
}
