#include "server/api/etcd/metrics.h"

#include "common/memory/available.h"
#include "server/api/etcd/api.h"
#include "server/config/config.h"
#include "server/net/metrics/metrics.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

struct metric {
    const char *name;
    const char *type;
    const char *help;
    double value;
};

int kv_etcd_cluster_version_size(const char *version)
{
    const char *dot = strrchr(version, '.');

    return (int)(dot ? (size_t)(dot - version) : strlen(version));
}

static void add_all(struct kv_metrics *page, const struct metric *metrics, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        kv_metrics_begin(page, metrics[i].name, metrics[i].type, metrics[i].help);
        kv_metrics_add(page, "%s %.17g\n", page->name, metrics[i].value);
    }
}

struct histogram {
    const char *labels; /* without braces; "": none */
    const uint64_t *bounds_ns;
    const uint64_t *counts; /* up to each bound, and above the one before */
    size_t n_bounds;
    uint64_t count;
    uint64_t sum_ns;
};

static void add_histogram(struct kv_metrics *page, const struct histogram *histogram)
{
    const char *labels = histogram->labels;
    const char *comma = *labels ? "," : "";
    uint64_t count = 0;

    for (size_t i = 0; i < histogram->n_bounds; i++) {
        count += histogram->counts[i];
        kv_metrics_add(page,
                       "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n",
                       page->name,
                       labels,
                       comma,
                       (double)histogram->bounds_ns[i] / 1e9,
                       count);
    }
    /* Other threads count meanwhile, so the buckets may be ahead of the total. */
    count = count > histogram->count ? count : histogram->count;
    kv_metrics_add(
        page, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", page->name, labels, comma, count);
    kv_metrics_add(page,
                   *labels ? "%s_sum{%s} %.9g\n" : "%s_sum%s %.9g\n",
                   page->name,
                   labels,
                   (double)histogram->sum_ns / 1e9);
    kv_metrics_add(page,
                   *labels ? "%s_count{%s} %" PRIu64 "\n" : "%s_count%s %" PRIu64 "\n",
                   page->name,
                   labels,
                   count);
}

/* ---------------------------------------------------------------- the node */

static void add_names(struct kv_metrics *page, const char *version, uint64_t id)
{
    kv_metrics_begin(page, "etcd_server_version", "gauge", "1, with the option etcd-version.");
    kv_metrics_add(page, "%s{server_version=\"%s\"} 1\n", page->name, version);
    kv_metrics_begin(page, "etcd_cluster_version", "gauge", "1, with its major and minor number.");
    kv_metrics_add(page,
                   "%s{cluster_version=\"%.*s\"} 1\n",
                   page->name,
                   kv_etcd_cluster_version_size(version),
                   version);
    kv_metrics_begin(
        page, "etcd_server_id", "gauge", "1, with the id of this node in hexadecimal.");
    kv_metrics_add(page, "%s{server_id=\"%" PRIx64 "\"} 1\n", page->name, id);
}

static bool is_standby(const struct kv_node_status *status)
{
    for (size_t i = 0; i < status->n_members; i++) {
        if (status->members[i].id == status->node_id) {
            return !status->members[i].is_voter;
        }
    }
    return false;
}

static uint64_t count_failed(const struct kv_server *server)
{
    uint64_t n = 0;

    for (unsigned i = 0; i < server->n_threads; i++) {
        n += server->threads[i].stats.codes[KV__CODE__OUTCOME_UNKNOWN];
        n += server->threads[i].stats.codes[KV__CODE__NO_LEADER];
    }
    return n;
}

static void add_consensus(struct kv_metrics *page,
                          const struct kv_server *server,
                          const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"etcd_server_has_leader", "gauge", "1 when a leader is known.", status->leader_id != 0},
        {"etcd_server_is_leader",
         "gauge",
         "1 when this node leads.",
         strcmp(status->role, "leader") == 0},
        {"etcd_server_is_learner", "gauge", "1 when this node does not vote.", is_standby(status)},
        {"etcd_server_leader_changes_seen_total",
         "counter",
         "Terms in which this node has known a leader.",
         (double)server->leader_changes},
        {"etcd_server_proposals_committed_total",
         "gauge",
         "Newest committed entry.",
         (double)status->commit_index},
        {"etcd_server_proposals_applied_total",
         "gauge",
         "Newest applied entry.",
         (double)status->applied_index},
        {"etcd_server_proposals_pending",
         "gauge",
         "Entries of the log that are not committed.",
         status->last_index > status->commit_index
             ? (double)(status->last_index - status->commit_index)
             : 0},
        {"etcd_server_proposals_failed_total",
         "counter",
         "Requests answered with NO_LEADER or OUTCOME_UNKNOWN.",
         (double)count_failed(server)},
    };

    add_all(page, metrics, sizeof metrics / sizeof metrics[0]);
    kv_metrics_begin(
        page, "etcd_network_active_peers", "gauge", "1 if the member is connected with this node.");
    for (size_t i = 0; i < status->n_members; i++) {
        const struct kv_member_status *member = &status->members[i];

        if (member->id != status->node_id) {
            kv_metrics_add(page,
                           "%s{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"} %d\n",
                           page->name,
                           status->node_id,
                           member->id,
                           member->is_connected);
        }
    }
    kv_metrics_begin(
        page, "etcd_disk_wal_fsync_duration_seconds", "histogram", "Syncs of the log.");
    add_histogram(page,
                  &(struct histogram){.labels = "",
                                      .bounds_ns = kv_wal_sync_bounds_ns,
                                      .counts = status->wal_sync_counts,
                                      .n_bounds = KV_WAL_SYNC_BUCKETS,
                                      .count = status->wal_syncs,
                                      .sum_ns = status->wal_sync_ns_total});
}

static void add_store(struct kv_metrics *page, const struct kv_node_status *status)
{
    const uint64_t limit_bytes =
        status->settings.data_bytes ? status->settings.data_bytes : KV_DATA_BYTES_MAX;
    const struct metric metrics[] = {
        {"etcd_mvcc_put_total", "counter", "Writes of keys, applied.", (double)status->key_writes},
        {"etcd_mvcc_delete_total",
         "counter",
         "Deletions of keys, applied.",
         (double)status->key_deletions},
        {"etcd_mvcc_db_total_size_in_bytes",
         "gauge",
         "Bytes that count against the data limit.",
         (double)status->used_bytes},
        {"etcd_mvcc_db_total_size_in_use_in_bytes",
         "gauge",
         "The same: nothing is fragmented.",
         (double)status->used_bytes},
        {"etcd_server_quota_backend_bytes",
         "gauge",
         "Setting data-limit; without one, the highest that is possible.",
         (double)limit_bytes},
        {"etcd_debugging_mvcc_keys_total", "gauge", "Live keys.", (double)status->keys},
        {"etcd_debugging_mvcc_current_revision",
         "gauge",
         "Revision of the store.",
         (double)status->revision},
        {"etcd_debugging_mvcc_compact_revision",
         "gauge",
         "Oldest revision that can be read.",
         (double)status->oldest_revision},
        {"etcd_debugging_mvcc_watcher_total",
         "gauge",
         "Watches of this node's clients.",
         (double)status->watches},
        {"etcd_debugging_mvcc_slow_watcher_total",
         "gauge",
         "Watches and subscriptions that are behind.",
         (double)status->subscriptions_behind},
        {"etcd_debugging_mvcc_events_total",
         "counter",
         "Events sent to watches.",
         (double)status->watch_events},
    };

    add_all(page, metrics, sizeof metrics / sizeof metrics[0]);
}

static double cpu_seconds(void)
{
    struct rusage usage = {0};

    (void)getrusage(RUSAGE_SELF, &usage);
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static void add_process(struct kv_metrics *page)
{
    const struct metric metrics[] = {
        {"process_resident_memory_bytes",
         "gauge",
         "Memory of the process.",
         (double)kv_resident_memory()},
        {"process_cpu_seconds_total", "counter", "CPU time of the process.", cpu_seconds()},
    };

    add_all(page, metrics, sizeof metrics / sizeof metrics[0]);
}

/* ---------------------------------------------------------------- calls */

/* The counts of one method, over all threads. */
struct method_total {
    char labels[160];
    bool is_unary;
    uint64_t started, received, sent;
    uint64_t handled[KV_GRPC_CODE_COUNT];
    const struct kv_call_method *method;
    const struct kv_etcd_service *service;
    struct kv_stats_command_total latency, by_outcome[2];
};

static void sum_method(struct method_total *total, const struct kv_method_stats *stats)
{
    total->started += stats->started;
    total->received += stats->received_messages;
    total->sent += stats->sent_messages;
    for (size_t i = 0; i < KV_GRPC_CODE_COUNT; i++) {
        total->handled[i] += stats->handled[i];
    }
    for (size_t i = 0; i < 2; i++) {
        kv_stats_sum_command(&total->latency, &stats->latency[i]);
        kv_stats_sum_command(&total->by_outcome[i], &stats->latency[i]);
    }
}

static void for_each_method(struct kv_metrics *page,
                            const struct kv_server *server,
                            void (*add)(struct kv_metrics *page, const struct method_total *total))
{
    static const char *const types[2][2] = {{"unary", "server_stream"},
                                            {"client_stream", "bidi_stream"}};
    const struct kv_etcd_service *service;
    size_t index = 0;

    for (size_t i = 0; (service = kv_etcd_service_at(i)); i++) {
        for (size_t m = 0; m < service->method_count; m++, index++) {
            const struct kv_call_method *method = &service->methods[m];
            struct method_total total = {.is_unary = !method->takes_stream && !method->gives_stream,
                                         .method = method,
                                         .service = service};

            (void)snprintf(total.labels,
                           sizeof total.labels,
                           "grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"",
                           method->name,
                           service->name,
                           types[method->takes_stream][method->gives_stream]);
            for (unsigned t = 0; t < server->n_threads; t++) {
                sum_method(&total, &kv_etcd_stats_of(&server->threads[t])[index]);
            }
            add(page, &total);
        }
    }
}

static void add_started(struct kv_metrics *page, const struct method_total *total)
{
    kv_metrics_add(page, "%s{%s} %" PRIu64 "\n", page->name, total->labels, total->started);
}

static void add_received(struct kv_metrics *page, const struct method_total *total)
{
    kv_metrics_add(page, "%s{%s} %" PRIu64 "\n", page->name, total->labels, total->received);
}

static void add_sent(struct kv_metrics *page, const struct method_total *total)
{
    kv_metrics_add(page, "%s{%s} %" PRIu64 "\n", page->name, total->labels, total->sent);
}

/* A method in use shows all codes, so that a rate sees the first error of each. */
static void add_handled(struct kv_metrics *page, const struct method_total *total)
{
    for (size_t i = 0; i < (total->started > 0 ? KV_GRPC_CODE_COUNT : 1); i++) {
        kv_metrics_add(page,
                       "%s{grpc_code=\"%s\",%s} %" PRIu64 "\n",
                       page->name,
                       kv_grpc_code_name((enum kv_grpc_code)i),
                       total->labels,
                       total->handled[i]);
    }
}

static void
add_durations(struct kv_metrics *page, const char *labels, const struct kv_stats_command_total *of)
{
    add_histogram(page,
                  &(struct histogram){.labels = labels,
                                      .bounds_ns = kv_stats_bounds_ns,
                                      .counts = of->buckets,
                                      .n_bounds = KV_STATS_BUCKETS,
                                      .count = of->count,
                                      .sum_ns = of->sum_ns});
}

static void add_latency(struct kv_metrics *page, const struct method_total *total)
{
    if (total->is_unary && total->started > 0) {
        add_durations(page, total->labels, &total->latency);
    }
}

/* etcd's types are the names of its internal requests. Those of KV and Lease are their methods'. */
static void add_by_type(struct kv_metrics *page, const struct method_total *total)
{
    const char *name = total->method->name;
    char labels[sizeof total->labels];

    if (strcmp(total->service->name, "etcdserverpb.KV") != 0 &&
        strcmp(total->service->name, "etcdserverpb.Lease") != 0) {
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(labels,
                       sizeof labels,
                       "success=\"%s\",type=\"%s\"",
                       i == 0 ? "true" : "false",
                       strcmp(name, "Compact") == 0 ? "Compaction" : name);
        if (total->by_outcome[i].count > 0) {
            add_durations(page, labels, &total->by_outcome[i]);
        }
    }
}

static void add_calls(struct kv_metrics *page, const struct kv_server *server)
{
    struct metric bytes[] = {
        {"etcd_network_client_grpc_received_bytes_total", "counter", "Bytes of requests.", 0},
        {"etcd_network_client_grpc_sent_bytes_total", "counter", "Bytes of responses.", 0},
    };

    for (unsigned i = 0; i < server->n_threads; i++) {
        const struct kv_method_stats *methods = kv_etcd_stats_of(&server->threads[i]);

        for (size_t m = 0; m < KV_ETCD_METHODS_MAX; m++) {
            bytes[0].value += (double)methods[m].received_bytes;
            bytes[1].value += (double)methods[m].sent_bytes;
        }
    }
    add_all(page, bytes, sizeof bytes / sizeof bytes[0]);
    kv_metrics_begin(page, "grpc_server_started_total", "counter", "Calls begun, also as JSON.");
    for_each_method(page, server, add_started);
    kv_metrics_begin(page, "grpc_server_handled_total", "counter", "Calls ended, by code.");
    for_each_method(page, server, add_handled);
    kv_metrics_begin(page, "grpc_server_msg_received_total", "counter", "Requests of calls.");
    for_each_method(page, server, add_received);
    kv_metrics_begin(page, "grpc_server_msg_sent_total", "counter", "Responses of calls.");
    for_each_method(page, server, add_sent);
    kv_metrics_begin(page, "grpc_server_handling_seconds", "histogram", "Duration of unary calls.");
    for_each_method(page, server, add_latency);
    kv_metrics_begin(page,
                     "etcd_server_request_duration_seconds",
                     "histogram",
                     "Duration of requests for keys and leases, by type and outcome.");
    for_each_method(page, server, add_by_type);
}

int kv_etcd_metrics_write(struct kv_buf *page,
                          const struct kv_server *server,
                          const struct kv_node_status *status)
{
    struct kv_metrics out = {.text = page};

    add_names(&out, server->options.config->etcd_version, status->node_id);
    add_consensus(&out, server, status);
    add_store(&out, status);
    add_process(&out);
    add_calls(&out, server);
    return out.status;
}
