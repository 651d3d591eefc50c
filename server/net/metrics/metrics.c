#include "server/net/metrics/metrics.h"

#include "common/format.h"
#include "common/memory/available.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void kv_metrics_add(struct kv_metrics *page, const char *format, ...)
{
    char line[512];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(line, sizeof line, format, arguments);
    va_end(arguments);
    if (page->status == 0) {
        page->status = kv_buf_append(page->text, line, strlen(line));
    }
}

void kv_metrics_begin(struct kv_metrics *page, const char *name, const char *type, const char *help)
{
    page->name = name;
    kv_metrics_add(page, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void write_warnings(struct kv_metrics *page, const struct kv_node_status *status)
{
    kv_metrics_begin(page, "kvd_warnings", "gauge", "Warnings in this node's status, by kind.");
    for (size_t i = 0; i < KV_WARNING_KINDS; i++) {
        const struct kv_warning_count *each = &status->warnings[i];

        kv_metrics_add(page, "%s{kind=\"%s\"} %u\n", page->name, each->kind, each->count);
    }
    kv_metrics_begin(page,
                     "kvd_writes_delayed_seconds_total",
                     "counter",
                     "Time in which writes were delayed or refused, by reason.");
    for (size_t i = 0; i < KV_FLOW_N_REASONS; i++) {
        kv_metrics_add(page,
                       "%s{reason=\"%s\"} %.6f\n",
                       page->name,
                       kv_flow_words[i].label,
                       (double)status->delayed_ns[i] / 1e9);
    }
}

static void add_memory(struct kv_metrics *page, const struct kv_node_status *status)
{
    kv_metrics_begin(page, "kvd_memory_limit_bytes", "gauge", "Memory that the node may use.");
    kv_metrics_add(page, "%s %" PRIu64 "\n", page->name, status->memory.limit_bytes);
    kv_metrics_begin(page, "kvd_memory_bytes", "gauge", "Resident memory, by what holds it.");
    for (size_t i = 0; i < KV_MEMORY_PARTS; i++) {
        kv_metrics_add(page,
                       "%s{part=\"%s\"} %" PRIu64 "\n",
                       page->name,
                       status->memory.parts[i].name,
                       status->memory.parts[i].bytes);
    }
    kv_metrics_begin(page,
                     "kvd_data_room_bytes",
                     "gauge",
                     "A lower data limit that the leader's memory sets; 0: none.");
    kv_metrics_add(page, "%s %" PRIu64 "\n", page->name, status->settings.data_room_bytes);
}

static void add_protocols(struct kv_metrics *page, const struct kv_server *server)
{
    kv_metrics_begin(page, "kvd_protocol_requests_total", "counter", "Requests, by protocol.");
    for (size_t i = 0; server->apis[i].api; i++) {
        uint64_t n = 0;

        for (unsigned t = 0; t < server->n_threads; t++) {
            n += server->threads[t].activity.protocols[i].requests;
        }
        kv_metrics_add(
            page, "%s{protocol=\"%s\"} %" PRIu64 "\n", page->name, server->apis[i].api->name, n);
    }
    kv_metrics_begin(
        page,
        "kvd_protocol_request_duration_seconds",
        "histogram",
        "Time until the answer, by protocol; without streams and requests that block.");
    for (size_t i = 0; server->apis[i].api; i++) {
        struct kv_stats_command_total total = {};

        for (unsigned t = 0; t < server->n_threads; t++) {
            kv_stats_sum_command(&total, &server->threads[t].activity.protocols[i].latency);
        }
        kv_metrics_add_latency(page, "protocol", server->apis[i].api->name, &total);
    }
}

int kv_metrics_write(struct kv_buf *page,
                     const struct kv_net_thread *thread,
                     const struct kv_node_status *status,
                     const struct kv_quota_rows *quotas)
{
    const struct kv_server_options *options = &thread->server->options;
    const struct kv_server *clients = options->logins_of ? options->logins_of : thread->server;
    struct kv_metrics metrics = {.text = page};
    struct kv_stats_total stats;
    int rv;

    kv_server_stats(clients, &stats);
    stats.resident_bytes = kv_resident_memory();
    kv_metrics_add_node(&metrics, status, &stats, options->version);
    if (thread->shards) {
        kv_metrics_add_shard(&metrics, status, &stats, thread->shards);
    }
    write_warnings(&metrics, status);
    add_memory(&metrics, status);
    add_protocols(&metrics, clients);
    rv = metrics.status == 0 ? kv_net_tls_metrics(page, clients) : metrics.status;
    rv = rv == 0 ? kv_usage_metrics(page, clients, thread->login.directory, quotas) : rv;
    for (const struct kv_api_slot *slot = clients->apis; slot->api && rv == 0; slot++) {
        rv = slot->api->metrics ? slot->api->metrics(page, thread, clients, status) : 0;
    }
    return rv;
}
