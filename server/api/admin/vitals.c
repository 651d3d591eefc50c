#include "server/api/admin/vitals.h"

#include "common/format.h"
#include "proto/peer.pb-c.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

enum {
    INTERVAL_MS = 1000,
    SILENCE_MS = 4 * INTERVAL_MS,
    DRIFT_DIVISOR = 100, /* two clocks differ by far less than this part of an interval */
};

static struct kv_vitals_member *find(struct kv_vitals *vitals, uint64_t id)
{
    for (size_t i = 0; i < vitals->n_members; i++) {
        if (vitals->members[i].id == id) {
            return &vitals->members[i];
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- reports that arrive */

/* After a stall many reports arrive at once. Each then continues where the one before it ended. */
static uint64_t
end_of(const struct kv_vitals_member *member, const Kv__Vitals *report, uint64_t now_ms)
{
    const bool is_next =
        member->state[0] && report->uptime_ms == member->uptime_ms + report->interval_ms;
    const uint64_t end_ms =
        member->counted_ms + report->interval_ms + report->interval_ms / DRIFT_DIVISOR;

    return is_next && end_ms < now_ms ? end_ms : now_ms;
}

static void note_lags(struct kv_vitals *vitals, const Kv__Vitals *report)
{
    for (size_t i = 0; i < vitals->n_members; i++) {
        vitals->members[i].is_with_leader = false;
    }
    for (size_t i = 0; i < report->n_connected_ids && i < report->n_lags; i++) {
        struct kv_vitals_member *member = find(vitals, report->connected_ids[i]);

        if (member) {
            member->is_with_leader = true;
            member->lag_entries = report->lags[i];
        }
    }
}

void kv_vitals_receive(struct kv_vitals *vitals,
                       uint64_t from_id,
                       const Kv__Vitals *report,
                       uint64_t now_ms)
{
    struct kv_vitals_member *member = find(vitals, from_id);
    struct kv_load load = {.requests = (float)report->requests};

    if (!member || report->interval_ms == 0) {
        return;
    }
    if (from_id == vitals->source_id) {
        load.revisions = (float)report->revisions;
        note_lags(vitals, report);
    }
    for (size_t i = 0; i < report->n_latency_counts && i <= KV_STATS_BUCKETS; i++) {
        load.latencies[i] = (float)report->latency_counts[i];
    }
    member->heard_ms = now_ms;
    member->counted_ms = end_of(member, report, now_ms);
    kv_timeline_advance(&vitals->timeline, now_ms, vitals->n_members);
    kv_timeline_add(&vitals->timeline, &load, member->counted_ms, report->interval_ms);

    kv_format(member->state, sizeof member->state, "%s", report->state);
    member->uptime_ms = report->uptime_ms;
    member->connections = report->connections;
    member->requests_per_s = (double)report->requests * 1000 / report->interval_ms;
    member->resident_bytes = report->resident_bytes;
    member->memory_limit_bytes = report->memory_limit_bytes;
    member->disk_bytes = report->disk_bytes;
    member->disk_free_bytes = report->disk_free_bytes;
}

/* ---------------------------------------------------------------- this node's report */

static void follow_members(struct kv_vitals *vitals, const struct kv_node_status *status)
{
    struct kv_vitals_member members[KV_MEMBERS_MAX];

    vitals->source_id = status->node_id;
    for (size_t i = 0; i < status->n_members; i++) {
        const uint64_t id = status->members[i].id;
        const struct kv_vitals_member *known = find(vitals, id);

        members[i] = known ? *known : (struct kv_vitals_member){.id = id};
        if (!members[i].can_report) {
            members[i].heard_ms = status->uptime_ms;
            members[i].state[0] = '\0';
        }
        members[i].can_report = status->member_versions[i] >= KV_VITALS_VERSION;
        if (members[i].can_report && id == status->leader_id) {
            vitals->source_id = id;
        }
    }
    vitals->n_members = status->n_members;
    memcpy(vitals->members, members, status->n_members * sizeof members[0]);
}

/* The counters of other threads are read one by one, so a derived one may step back. */
static uint64_t take_growth(uint64_t *counted, uint64_t count)
{
    const uint64_t growth = count > *counted ? count - *counted : 0;

    *counted += growth;
    return growth;
}

static void measure_load(struct kv_vitals *vitals,
                         struct kv_server *server,
                         const struct kv_node_status *status,
                         Kv__Vitals *report)
{
    Kv__StatusResult clients = KV__STATUS_RESULT__INIT;

    kv_server_fill_status(server, &clients);
    report->uptime_ms = status->uptime_ms;
    report->interval_ms = (uint32_t)take_growth(&vitals->reported_ms, status->uptime_ms);
    report->connections = clients.connections;
    report->requests = take_growth(&vitals->requests, clients.requests);
    report->n_latency_counts = KV_STATS_BUCKETS + 1;
    for (size_t i = 0; i <= KV_STATS_BUCKETS; i++) {
        report->latency_counts[i] = take_growth(&vitals->latencies[i], clients.latency_counts[i]);
    }
    /* A node that catches up applies the writes of earlier times. */
    if (vitals->was_serving && status->revision > vitals->revision) {
        report->revisions = (uint64_t)(status->revision - vitals->revision);
    }
    vitals->revision = status->revision;
    vitals->was_serving = status->serving;
}

void kv_vitals_turn(struct kv_vitals *vitals,
                    struct kv_node *node,
                    struct kv_server *server,
                    const struct kv_node_status *status)
{
    uint64_t latencies[KV_STATS_BUCKETS + 1] = {0};
    uint64_t ids[KV_MEMBERS_MAX] = {0}, lags[KV_MEMBERS_MAX] = {0};
    Kv__Vitals report = KV__VITALS__INIT;

    if (status->uptime_ms < vitals->reported_ms + INTERVAL_MS &&
        (status->serving == vitals->was_serving || status->uptime_ms == vitals->reported_ms)) {
        return;
    }
    follow_members(vitals, status);
    vitals->last_backup_s = status->settings.last_backup_s;
    report.latency_counts = latencies;
    measure_load(vitals, server, status, &report);
    report.state = (char *)(uintptr_t)status->state;
    report.resident_bytes = status->memory.resident_bytes;
    report.memory_limit_bytes = status->memory.limit_bytes;
    report.disk_bytes = status->wal_bytes + status->snapshot_bytes;
    report.disk_free_bytes = status->disk_free_bytes;
    report.connected_ids = ids;
    report.lags = lags;
    for (size_t i = 0; i < status->n_members && status->leader_id == status->node_id; i++) {
        if (status->members[i].is_connected) {
            ids[report.n_connected_ids++] = status->members[i].id;
            lags[report.n_lags++] = status->members[i].behind_entries;
        }
    }
    kv_vitals_receive(vitals, status->node_id, &report, status->uptime_ms);
    kv_node_send_vitals(node, &report);
}

/* ---------------------------------------------------------------- for the page */

static void write_report(const struct kv_vitals_member *member, struct kv_json_writer *writer)
{
    kv_json_begin_object(writer, "report");
    kv_json_put_string(writer, "state", member->state);
    kv_json_put_format(writer, "requests_per_s", "%.1f", member->requests_per_s);
    kv_json_put_uint(writer, "connections", member->connections);
    kv_json_put_uint(writer, "resident_bytes", member->resident_bytes);
    kv_json_put_uint(writer, "memory_limit_bytes", member->memory_limit_bytes);
    kv_json_put_uint(writer, "disk_bytes", member->disk_bytes);
    kv_json_put_int(writer, "disk_free_bytes", member->disk_free_bytes);
    kv_json_end_object(writer);
}

void kv_vitals_write(const struct kv_vitals *vitals, struct kv_json_writer *writer)
{
    if (vitals->last_backup_s != 0) {
        kv_json_put_format(
            writer, "backup_age_s", "%.0f", difftime(time(NULL), (time_t)vitals->last_backup_s));
    }
    kv_json_begin_array(writer, "nodes");
    for (size_t i = 0; i < vitals->n_members; i++) {
        const struct kv_vitals_member *member = &vitals->members[i];
        const bool is_silent = vitals->timeline.now_ms > member->heard_ms + SILENCE_MS;

        kv_json_begin_object(writer, NULL);
        kv_json_put_format(writer, "node_id", "\"%" PRIu64 "\"", member->id);
        kv_json_put_bool(writer, "can_report", member->can_report);
        kv_json_put_bool(writer, "is_silent", member->can_report && is_silent);
        if (member->is_with_leader) {
            kv_json_put_uint(writer, "lag", member->lag_entries);
        }
        if (member->state[0] && !is_silent) {
            write_report(member, writer);
        }
        kv_json_end_object(writer);
    }
    kv_json_end_array(writer);
}
