/* What a node's status and the counters of its clients show on /metrics, and to probes. Pure. */
#include "server/net/metrics/metrics.h"

#include "common/log.h"
#include "proto/gates.h"
#include "server/machine/store/shards/shards.h"
#include "server/net/stats.h"
#include "server/node/node.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

struct metric {
    const char *name; /* without "kvd_" */
    const char *type;
    const char *help;
    double value;
};

static void add_head(struct kv_metrics *page, const struct metric *metric)
{
    kv_metrics_add(page,
                   "# HELP kvd_%s %s\n# TYPE kvd_%s %s\n",
                   metric->name,
                   metric->help,
                   metric->name,
                   metric->type);
}

static void add_metrics(struct kv_metrics *page, const struct metric *metrics, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        add_head(page, &metrics[i]);
        kv_metrics_add(page, "kvd_%s %.17g\n", metrics[i].name, metrics[i].value);
    }
}

static void add_consensus(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"leader", "gauge", "1 when this node leads.", strcmp(status->role, "leader") == 0},
        {"serving", "gauge", "1 when linearizable reads are served.", status->serving},
        {"machine_version",
         "gauge",
         "Newest machine version that this node knows.",
         KV_MACHINE_VERSION},
        {"active_machine_version",
         "gauge",
         "Machine version that the cluster is at.",
         status->machine_version},
        {"voters_max",
         "gauge",
         "Setting voters: up to so many, standbys are promoted by themselves.",
         (double)status->settings.voters},
        {"raft_term", "gauge", "Current term.", (double)status->term},
        {"raft_commit_index", "gauge", "Newest committed entry.", (double)status->commit_index},
        {"raft_applied_index", "gauge", "Newest applied entry.", (double)status->applied_index},
        {"raft_last_index", "gauge", "Newest entry of the log.", (double)status->last_index},
        {"raft_elections_total",
         "counter",
         "Elections that this node started.",
         (double)status->elections},
        {"raft_confirm_rounds_total",
         "counter",
         "Rounds that confirmed reads.",
         (double)status->confirm_rounds},
        {"raft_leader_lease",
         "gauge",
         "1 if this node holds a leader lease.",
         status->has_leader_lease},
        {"wal_bytes", "gauge", "Size of the log's files.", (double)status->wal_bytes},
        {"wal_syncs_total", "counter", "Group commits.", (double)status->wal_syncs},
        {"wal_overlapped_syncs_total",
         "counter",
         "Group commits that started beside an earlier one, on a slow disk.",
         (double)status->wal_overlapped_syncs},
        {"wal_sync_seconds_total",
         "counter",
         "Time spent in group commits.",
         (double)status->wal_sync_ns_total / 1e9},
        {"wal_sync_max_seconds",
         "gauge",
         "Longest group commit since the start.",
         (double)status->wal_sync_ns_max / 1e9},
        {"entries_proposed_total",
         "counter",
         "Log entries proposed by this node.",
         (double)status->entries_proposed},
        {"commands_proposed_total",
         "counter",
         "Commands in those entries.",
         (double)status->commands_proposed},
        {"commands_applied_total",
         "counter",
         "Commands applied.",
         (double)status->commands_applied},
        {"commands_forwarded_total",
         "counter",
         "Commands sent on to the leader.",
         (double)status->forwarded},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

static void add_state(struct kv_metrics *page, const struct kv_node_status *status)
{
    /* As struct kv_node_status has them. */
    static const char *const states[] = {"starting",
                                         "founding",
                                         "serving",
                                         "no-leader",
                                         "no-space",
                                         "disk-stalled",
                                         "corrupt",
                                         "data-gone",
                                         "stopping"};

    add_head(page, &(struct metric){"state", "gauge", "1 for the state of this node.", 0});
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        kv_metrics_add(
            page, "kvd_state{state=\"%s\"} %d\n", states[i], strcmp(status->state, states[i]) == 0);
    }
}

static void add_disk(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"disk_wait_seconds",
         "gauge",
         "How long the oldest unsynced write has waited for the disk.",
         (double)status->stall.wait_ms / 1e3},
        {"disk_stalled", "gauge", "1 while this node's disk is stalled.", status->stall.is_stalled},
        {"disk_handovers_total",
         "counter",
         "Transfers of leadership that this node began for its stalled disk.",
         (double)status->stall.handovers},
        {"disk_reserve_bytes",
         "gauge",
         "With less than this free, the node has no space.",
         (double)status->disk_reserve_bytes},
        {"disk_free_bytes",
         "gauge",
         "Free space where the data directory is.",
         (double)status->disk_free_bytes},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0] - (status->disk_free_bytes < 0));
}

/* "observer": a standby that never becomes a voter. */
static const char *role_of(const struct kv_member_status *member)
{
    return member->is_voter ? "voter" : member->stays ? "observer" : "standby";
}

static uint64_t is_connected(const struct kv_node_status *status, size_t i)
{
    return status->members[i].is_connected;
}

static uint64_t version_of(const struct kv_node_status *status, size_t i)
{
    return status->member_versions[i];
}

static uint64_t entries_behind(const struct kv_node_status *status, size_t i)
{
    return status->members[i].behind_entries;
}

static uint64_t bytes_behind(const struct kv_node_status *status, size_t i)
{
    return status->members[i].behind_bytes;
}

/* One line for each member; value gives what it says of the i-th. */
static void add_of_members(struct kv_metrics *page,
                           const struct kv_node_status *status,
                           const struct metric *metric,
                           uint64_t (*value)(const struct kv_node_status *status, size_t i))
{
    add_head(page, metric);
    for (size_t i = 0; i < status->n_members; i++) {
        kv_metrics_add(page,
                       "kvd_%s{node_id=\"%" PRIu64 "\",role=\"%s\"} %" PRIu64 "\n",
                       metric->name,
                       status->members[i].id,
                       role_of(&status->members[i]),
                       value(status, i));
    }
}

static void add_members(struct kv_metrics *page, const struct kv_node_status *status)
{
    const bool leads = strcmp(status->role, "leader") == 0;

    add_of_members(
        page,
        status,
        &(struct metric){
            "member_connected", "gauge", "1 if the member is connected with this node.", 0},
        is_connected);
    add_of_members(
        page,
        status,
        &(struct metric){"member_machine_version",
                         "gauge",
                         "Newest machine version that the member knows; 0: it has not said.",
                         0},
        version_of);
    if (leads) {
        add_of_members(page,
                       status,
                       &(struct metric){"member_behind_entries",
                                        "gauge",
                                        "Log entries that the member lacks; from the leader.",
                                        0},
                       entries_behind);
        add_of_members(page,
                       status,
                       &(struct metric){"member_behind_bytes",
                                        "gauge",
                                        "Roughly what the leader must still send to the member.",
                                        0},
                       bytes_behind);
    }
}

static void add_topics(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"topics", "gauge", "Topics with messages.", (double)status->topics},
        {"topic_messages",
         "gauge",
         "Messages retained, of all topics.",
         (double)status->topic_messages},
        {"topic_bytes", "gauge", "Bytes of these messages.", (double)status->topic_bytes},
        {"topic_subscriptions",
         "gauge",
         "Subscriptions of topics on this node.",
         (double)status->topic_subscriptions},
        {"topic_patterns",
         "gauge",
         "Different patterns among them.",
         (double)status->topic_patterns},
        {"topic_deliveries_total",
         "counter",
         "Messages given to subscriptions, each of them counted.",
         (double)status->topic_deliveries},
        {"topic_gaps_total",
         "counter",
         "Losses by retention that subscriptions were told of.",
         (double)status->topic_gaps},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

static void add_store(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"revision", "gauge", "Revision of the store.", (double)status->revision},
        {"oldest_revision",
         "gauge",
         "Oldest revision that can be read.",
         (double)status->oldest_revision},
        {"keys", "gauge", "Live keys.", (double)status->keys},
        {"data_bytes", "gauge", "Bytes of live keys and values.", (double)status->data_bytes},
        {"history_bytes",
         "gauge",
         "Bytes of replaced versions and events.",
         (double)status->history_bytes},
        {"history_versions",
         "gauge",
         "Replaced versions that can be read.",
         (double)status->history_versions},
        {"sessions", "gauge", "Open sessions.", (double)status->sessions},
        {"session_bytes",
         "gauge",
         "Bytes of the sessions and the answers that they keep.",
         (double)status->session_bytes},
        {"staged_bytes",
         "gauge",
         "Bytes of the data limit that are reserved for large writes in progress.",
         (double)status->staged_bytes},
        {"pops_waiting", "gauge", "Pops that wait for an element.", (double)status->waiters},
        {"unreclaimed_bytes",
         "gauge",
         "Memory of what is gone: held for a snapshot or a stream, or not yet freed.",
         (double)status->unreclaimed_bytes},
        {"used_bytes",
         "gauge",
         "Bytes of data and history that count against the data limit.",
         (double)status->used_bytes},
        {"data_limit_bytes",
         "gauge",
         "Setting data-limit; 0: none.",
         (double)status->settings.data_bytes},
        {"snapshot_index",
         "gauge",
         "Index of the newest snapshot on disk.",
         (double)status->snapshot_index},
        {"snapshot_bytes", "gauge", "Size of its file.", (double)status->snapshot_bytes},
        {"snapshots_taken_total", "counter", "Own snapshots.", (double)status->snapshots_taken},
        {"snapshots_installed_total",
         "counter",
         "Snapshots that came from a leader.",
         (double)status->snapshots_installed},
        {"snapshot_fetched_bytes",
         "gauge",
         "Of the snapshot that is being fetched from the leader, what is here.",
         (double)status->snapshot_fetch_bytes},
        {"reads_total", "counter", "Reads answered by the store.", (double)status->reads_served},
        {"requests_waiting",
         "gauge",
         "Requests under way in the core.",
         (double)status->requests_waiting},
        {"requests_waiting_bytes",
         "gauge",
         "Bytes of those requests.",
         (double)status->request_bytes_waiting},
        {"streams", "gauge", "Streams under way.", (double)status->streams},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

static void add_core(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"core_turn_max_seconds",
         "gauge",
         "Longest turn of the core since the last scrape.",
         (double)status->turn_ns_max / 1e9},
        {"core_turn_cpu_max_seconds",
         "gauge",
         "Most CPU time of a turn and its sockets since the last scrape.",
         (double)status->turn_cpu_ns_max / 1e9},
        {"log_lines_dropped_total",
         "counter",
         "Lines of the log that standard error did not take.",
         (double)kv_log_dropped()},
        {"core_long_turns_total",
         "counter",
         "Turns that took more than 5 ms of CPU time.",
         (double)status->long_cpu_turns},
        {"uptime_seconds", "gauge", "Time since the start.", (double)status->uptime_ms / 1e3},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

/* Of the cluster: each node tells the same. There is none until a report could be kept. */
static void add_age(struct kv_metrics *page,
                    const struct kv_node_status *status,
                    const char *setting_name,
                    const char *name,
                    const char *help)
{
    const struct kv_setting *setting = kv_settings_find(setting_name);
    const uint64_t made_s = kv_settings_get(&status->settings, setting);
    /* A clock that is wrong must not silence an alert. */
    const struct metric metric = {name, "gauge", help, fabs(difftime(time(NULL), (time_t)made_s))};

    if (status->machine_version < setting->gate->since) {
        return;
    }
    if (made_s > 0) {
        add_metrics(page, &metric, 1);
    } else {
        add_head(page, &metric);
        kv_metrics_add(page, "kvd_%s +Inf\n", metric.name);
    }
}

static void add_backups(struct kv_metrics *page, const struct kv_node_status *status)
{
    add_age(page,
            status,
            "last-backup",
            "backup_age_seconds",
            "Time since the newest backup began; +Inf: there was none.");
    add_age(page,
            status,
            "last-unrelated-backup",
            "unrelated_backup_age_seconds",
            "Time since a backup was saved beside an unrelated cluster's; +Inf: never.");
    add_age(page,
            status,
            "last-standby",
            "standby_lag_seconds",
            "Age of the state that snapshot follow --standby has reported; +Inf: none.");
    if (status->cluster_id != 0) {
        add_head(page, &(struct metric){"cluster_info", "gauge", "1, with the cluster's id.", 1});
        kv_metrics_add(
            page, "kvd_cluster_info{cluster_id=\"%" PRIu64 "\"} 1\n", status->cluster_id);
    }
}

static void add_subscriptions(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"watches", "gauge", "Watches of this node's clients.", (double)status->watches},
        {"watch_events_total",
         "counter",
         "Events told, each once for each watch.",
         (double)status->watch_events},
        {"subscriptions",
         "gauge",
         "Watches and subscriptions to topics.",
         (double)status->subscriptions},
        {"subscription_bytes",
         "gauge",
         "Bytes of the ranges, topics and patterns that they ask for.",
         (double)status->subscription_bytes},
        {"subscriptions_behind",
         "gauge",
         "Those of them that have not been told all: they catch up, or their client does not read.",
         (double)status->subscriptions_behind},
        {"subscriptions_compacted_total",
         "counter",
         "Those that ended since the history that they needed was compacted.",
         (double)status->subscriptions_lost},
        {"subscriptions_crowded_total",
         "counter",
         "Times that one turn had too much for live ones: they read it.",
         (double)status->subscriptions_crowded},
        {"subscription_items_total",
         "counter",
         "Items given to them.",
         (double)status->subscription_items},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

/* counts[i]: up to bounds[i], above the one before; one more: above all. */
static void add_histogram(struct kv_metrics *page,
                          const struct metric *metric,
                          const double *bounds,
                          const uint64_t *counts,
                          size_t n)
{
    uint64_t sum = 0;

    add_head(page, metric);
    for (size_t i = 0; i < n; i++) {
        sum += counts[i];
        kv_metrics_add(
            page, "kvd_%s_bucket{le=\"%g\"} %" PRIu64 "\n", metric->name, bounds[i], sum);
    }
    sum += counts[n];
    kv_metrics_add(page,
                   "kvd_%s_bucket{le=\"+Inf\"} %" PRIu64 "\nkvd_%s_sum %.9g\nkvd_%s_count %" PRIu64
                   "\n",
                   metric->name,
                   sum,
                   metric->name,
                   metric->value,
                   metric->name,
                   sum);
}

static void add_turns(struct kv_metrics *page, const struct kv_node_turns *turns)
{
    const struct metric metric = {"core_turn_seconds",
                                  "histogram",
                                  "Turns of the core: everybody waits while one lasts.",
                                  (double)turns->sum_ns / 1e9};
    double bounds[KV_TURN_BUCKETS];

    for (size_t i = 0; i < KV_TURN_BUCKETS; i++) {
        bounds[i] = (double)kv_turn_bounds_ns[i] / 1e9;
    }
    add_histogram(page, &metric, bounds, turns->counts, KV_TURN_BUCKETS);
}

static void add_slow_turns(struct kv_metrics *page, const struct kv_node_turns *turns)
{
    add_head(page,
             &(struct metric){"core_slow_turns_total",
                              "counter",
                              "Turns of the core over 20 ms, by what took the most of them.",
                              0});
    for (size_t i = 0; i < turns->n_slow; i++) {
        kv_metrics_add(page,
                       "kvd_core_slow_turns_total{cause=\"%s\"} %" PRIu64 "\n",
                       turns->slow[i].cause,
                       turns->slow[i].count);
    }
    add_head(page,
             &(struct metric){"core_slow_turn_seconds",
                              "gauge",
                              "The longest of them since the start, by cause.",
                              0});
    for (size_t i = 0; i < turns->n_slow; i++) {
        kv_metrics_add(page,
                       "kvd_core_slow_turn_seconds{cause=\"%s\"} %.9g\n",
                       turns->slow[i].cause,
                       (double)turns->slow[i].longest_ns / 1e9);
    }
}

static void add_syncs(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metric = {"wal_sync_duration_seconds",
                                  "histogram",
                                  "Syncs of the log: writes wait for them.",
                                  (double)status->wal_sync_ns_total / 1e9};
    double bounds[KV_WAL_SYNC_BUCKETS];

    for (size_t i = 0; i < KV_WAL_SYNC_BUCKETS; i++) {
        bounds[i] = (double)kv_wal_sync_bounds_ns[i] / 1e9;
    }
    add_histogram(page, &metric, bounds, status->wal_sync_counts, KV_WAL_SYNC_BUCKETS);
}

static void add_lateness(struct kv_metrics *page, const struct kv_lateness *lateness)
{
    const struct metric metric = {
        "expiry_lateness_seconds",
        "histogram",
        "How long after their deadlines keys and fields ended, by the time in the log.",
        (double)lateness->sum_ms / 1e3};
    double bounds[KV_LATENESS_BUCKETS];

    for (size_t i = 0; i < KV_LATENESS_BUCKETS; i++) {
        bounds[i] = (double)kv_lateness_bounds_ms[i] / 1e3;
    }
    add_histogram(page, &metric, bounds, lateness->counts, KV_LATENESS_BUCKETS);
}

static void add_time(struct kv_metrics *page, const struct kv_node_status *status)
{
    const struct metric metrics[] = {
        {"leases",
         "gauge",
         "Leases, also ended ones that still have keys.",
         (double)status->leases},
        {"leased_keys", "gauge", "Keys that belong to a lease.", (double)status->leased},
        {"expiring_keys",
         "gauge",
         "Keys with a ttl of their own, or with fields that have one.",
         (double)status->expiring},
        {"cache_keys", "gauge", "Keys below the setting cache-prefix.", (double)status->cache_keys},
        {"evictions_total",
         "counter",
         "Keys of the cache that were evicted.",
         (double)status->evictions},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
    add_lateness(page, &status->lateness);
}

static void add_clients(struct kv_metrics *page, const struct kv_stats_total *stats)
{
    const struct metric metrics[] = {
        {"connections", "gauge", "Clients connected.", (double)stats->connections},
        {"connections_accepted_total", "counter", "Clients accepted.", (double)stats->accepted},
        {"connections_refused_total",
         "counter",
         "Strangers, broken protocol, and clients over the limit.",
         (double)stats->refused},
        {"connections_too_slow_total",
         "counter",
         "Clients closed since they did not read.",
         (double)stats->too_slow},
        {"requests_total", "counter", "Requests received.", (double)stats->requests},
        {"received_bytes_total", "counter", "Bytes from clients.", (double)stats->received_bytes},
        {"sent_bytes_total", "counter", "Bytes to clients.", (double)stats->sent_bytes},
        {"connection_buffer_bytes",
         "gauge",
         "Memory of the connections' buffers.",
         (double)stats->buffered_bytes},
        {"resident_bytes",
         "gauge",
         "Memory of the process, as the kernel counts it.",
         (double)stats->resident_bytes},
        {"answers_waiting_bytes",
         "gauge",
         "Bytes of large answers that clients have not taken.",
         (double)stats->answer_bytes},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
}

static void add_replies(struct kv_metrics *page, const struct kv_stats_total *stats, bool is_shard)
{
    static const unsigned codes[] = {
#define CODE(name, value, retry, text) value,
        KV_STATUS_MAP(CODE)
#undef CODE
    };

    add_head(page,
             &(struct metric){"replies_total", "counter", "Final answers given, by code.", 0});
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        const bool needs_shards = codes[i] == KV__CODE__MOVED || codes[i] == KV__CODE__SPREAD;

        /* Those above are never on the wire. */
        if (codes[i] < KV_STATS_CODES && (is_shard || !needs_shards)) {
            kv_metrics_add(page,
                           "kvd_replies_total{code=\"%s\"} %" PRIu64 "\n",
                           kv_status_name((int)codes[i]),
                           stats->codes[codes[i]]);
        }
    }
}

void kv_metrics_add_latency(struct kv_metrics *page,
                            const char *label,
                            const char *value,
                            const struct kv_stats_command_total *total)
{
    const char *name = page->name;
    uint64_t sum = 0;

    for (size_t k = 0; k < KV_STATS_BUCKETS; k++) {
        sum += total->buckets[k];
        kv_metrics_add(page,
                       "%s_bucket{%s=\"%s\",le=\"%g\"} %" PRIu64 "\n",
                       name,
                       label,
                       value,
                       (double)kv_stats_bounds_ns[k] / 1e9,
                       sum);
    }
    /* Counted one by one while others count: the classes may be ahead of the total. */
    sum = sum > total->count ? sum : total->count;
    kv_metrics_add(page, "%s_bucket{%s=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", name, label, value, sum);
    kv_metrics_add(
        page, "%s_sum{%s=\"%s\"} %.9g\n", name, label, value, (double)total->sum_ns / 1e9);
    kv_metrics_add(page, "%s_count{%s=\"%s\"} %" PRIu64 "\n", name, label, value, sum);
}

static void add_latency(struct kv_metrics *page, const struct kv_stats_total *stats)
{
    kv_metrics_begin(page,
                     "kvd_request_duration_seconds",
                     "histogram",
                     "From a request's arrival to its final answer, by command.");
    for (unsigned i = 0; i < KV_STATS_COMMANDS; i++) {
        const char *name = kv_stats_command_name(i);

        /* Numbers between the commands have no name; 0 gathers what is unknown. */
        if (i == 0 || strcmp(name, "other") != 0) {
            kv_metrics_add_latency(page, "command", name, &stats->commands[i]);
        }
    }
}

void kv_metrics_add_node(struct kv_metrics *page,
                         const struct kv_node_status *status,
                         const struct kv_stats_total *stats,
                         const char *version)
{
    add_head(page, &(struct metric){"build_info", "gauge", "1, with what runs here.", 1});
    kv_metrics_add(page,
                   "kvd_build_info{version=\"%s\",node_id=\"%" PRIu64 "\"} 1\n",
                   version,
                   status->node_id);
    add_consensus(page, status);
    add_state(page, status);
    add_members(page, status);
    add_syncs(page, status);
    add_disk(page, status);
    add_store(page, status);
    add_core(page, status);
    add_backups(page, status);
    add_topics(page, status);
    add_subscriptions(page, status);
    add_turns(page, &status->turns);
    add_slow_turns(page, &status->turns);
    add_time(page, status);
    add_clients(page, stats);
    add_replies(page, stats, status->shard.mode != KV__SHARD_MODE__SHARDS_OFF);
    add_latency(page, stats);
}

static void add_slots(struct kv_metrics *page, const struct kv_shard_table *table)
{
    static const char *const names[KV_SLOT_STATES] = {[KV__SLOT_STATE__SLOT_OWNED] = "owned",
                                                      [KV__SLOT_STATE__SLOT_LEAVING] = "leaving",
                                                      [KV__SLOT_STATE__SLOT_FENCED] = "fenced",
                                                      [KV__SLOT_STATE__SLOT_INCOMING] = "incoming"};
    unsigned counts[KV_SLOT_STATES] = {0};

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        counts[table->states[slot]]++;
    }
    add_head(page, &(struct metric){"shard_slots", "gauge", "Slots of this shard, by state.", 0});
    for (unsigned state = KV__SLOT_STATE__SLOT_OWNED; state < KV_SLOT_STATES; state++) {
        kv_metrics_add(page, "kvd_shard_slots{state=\"%s\"} %u\n", names[state], counts[state]);
    }
}

void kv_metrics_add_shard(struct kv_metrics *page,
                          const struct kv_node_status *status,
                          const struct kv_stats_total *stats,
                          const struct kv_shard_table *table)
{
    const struct kv_shard_status *shard = &status->shard;
    const bool is_unlisted = table->number != 0 && !kv_shard_table_find(table, table->number);
    const struct metric metrics[] = {
        {"shard", "gauge", "Number of this shard; 0: it has none.", table->number},
        {"shards", "gauge", "Shards in the map.", (double)(table->n_shards + is_unlisted)},
        {"shard_keys", "gauge", "Keys of the slots that are served.", (double)shard->keys},
        {"shard_hidden_keys", "gauge", "Keys of the other slots.", (double)shard->hidden_keys},
        {"shard_move_keys", "gauge", "Keys here of the slots that move.", (double)shard->move_keys},
        {"shard_move_lag", "gauge", "Changes that the move has not read.", (double)shard->move_lag},
        {"shard_move_write_rate",
         "gauge",
         "Elements a second that clients may write to leaving slots; 0: any number.",
         (double)shard->move_write_rate},
        {"shard_needs_repair",
         "gauge",
         "1 if the shard was restored or replaced, and serves nothing.",
         table->needs_repair},
        {"shard_linked", "gauge", "1 if pub/sub spans the shards.", table->is_linked},
        {"shard_broken_links",
         "gauge",
         "Shards that did not answer this node's last hello.",
         (double)shard->broken_links},
        {"shard_controller_age_seconds",
         "gauge",
         "Time since a controller has reported.",
         (double)shard->controller_age_ms / 1000},
        {"shard_held_total", "counter", "Requests held for a move.", (double)shard->held},
        {"shard_relayed_total",
         "counter",
         "Messages of PUBLISH that a link took to their shard.",
         (double)shard->relayed},
        {"shard_feed_gaps_total",
         "counter",
         "Gaps in the messages from a shard.",
         (double)shard->feed_gaps},
        {"moved_total",
         "counter",
         "Requests for a slot that is not served here.",
         (double)stats->codes[KV__CODE__MOVED]},
        {"spread_total",
         "counter",
         "Requests without one slot that they may use.",
         (double)stats->codes[KV__CODE__SPREAD]},
    };

    add_metrics(page, metrics, sizeof metrics / sizeof metrics[0]);
    add_slots(page, table);
}

const char *kv_page_unhealthy(const struct kv_node_status *status)
{
    if (status->serving) {
        return "";
    }
    if (strcmp(status->state, "stopping") == 0) {
        return "stopping: this node is shutting down";
    }
    if (status->is_data_gone) {
        return "data-gone: the data directory of this node was deleted, moved or replaced";
    }
    if (strcmp(status->state, "corrupt") == 0) {
        return "corrupt: the state of this node differs from the majority's";
    }
    if (status->stall.blocks_reads) {
        return "disk-stalled: the disk of this node does not finish its writes";
    }
    if (strcmp(status->state, "no-space") == 0 && status->leader_id != 0) {
        return "no-space: the disk of this node is full";
    }
    if (strcmp(status->state, "founding") == 0) {
        return "founding: a new cluster begins when all its first members are up";
    }
    if (status->leader_id == 0) {
        return "no-leader: no majority of the nodes is reachable, or an election is under way";
    }
    return "starting: this node is catching up, or has no connection to the leader";
}
