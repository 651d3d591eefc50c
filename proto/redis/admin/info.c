/* INFO, and what else clients and tools ask a node about itself. */
#include "proto/eviction.h"
#include "proto/redis/access.h"

#include "common/format.h"
#include "common/math/min_max.h"
#include "proto/redis/admin/modules.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct text {
    char bytes[8192 + 224 * KV_REDIS_COMMANDS_MAX];
    size_t size;
};

KV_PRINTF(2, 3) static void add(struct text *text, const char *format, ...)
{
    const size_t room = sizeof text->bytes - text->size;
    va_list arguments;
    int size;

    va_start(arguments, format);
    size = vsnprintf(text->bytes + text->size, room, format, arguments);
    va_end(arguments);
    text->size += size > 0 && (size_t)size < room ? (size_t)size : 0;
}

static void add_number(struct text *text, const char *name, uint64_t value)
{
    add(text, "%s:%llu\r\n", name, (unsigned long long)value);
}

/* A size as redis prints it for people. */
static void add_human(struct text *text, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMGT";
    double value = (double)bytes;
    size_t unit = 0;

    while (value >= 1024 && unit + 2 < sizeof units) {
        value /= 1024;
        unit++;
    }
    add(text, unit == 0 ? "%s:%.0f%c\r\n" : "%s:%.2f%c\r\n", name, value, units[unit]);
}

static uint64_t increase(uint64_t from, uint64_t to)
{
    return to > from ? to - from : 0;
}

static void
add_server(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    const struct kv_redis_host *host = call->host;

    add(text,
        "redis_version:%s\r\nredis_mode:%s\r\nos:Linux\r\narch_bits:64\r\n"
        "process_id:%u\r\nrun_id:%040llx\r\ntcp_port:%d\r\nserver_time_usec:%llu\r\n"
        "uptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
        call->client->version,
        kv_redis_mode_name(call),
        host->process_id,
        (unsigned long long)(call->client->is_wide ? facts->cluster_id : host->run),
        host->port,
        (unsigned long long)host->unix_us(),
        (unsigned long long)(facts->uptime_ms / 1000),
        (unsigned long long)(facts->uptime_ms / 86400000));
}

static void add_pause(const struct kv_redis_host *host, struct text *text)
{
    const uint64_t now_ns = host->now_ns();
    const bool is_all = host->reads_pause_ns > now_ns;
    const uint64_t end_ns = is_all ? host->reads_pause_ns : host->writes_pause_ns;
    const bool is_paused = end_ns > now_ns;

    add(text, "paused_reason:%s\r\n", is_paused ? "client_pause" : "none");
    add(text, "paused_actions:%s\r\n", is_all ? "all" : (is_paused ? "write" : "none"));
    add_number(text, "paused_timeout_milliseconds", is_paused ? (end_ns - now_ns) / 1000000 : 0);
}

struct census {
    uint64_t n, n_blocked, n_tracking, n_subscribed;
    uint64_t bytes, most_input_bytes, most_output_bytes;
};

static struct census count_clients(struct kv_redis_host *host)
{
    struct census all = {0};

    host->lock(host->arg);
    KV_DLIST_FOR_EACH (client, &host->clients, struct kv_redis_client, link) {
        const struct kv_redis_usage usage =
            host->usage ? host->usage(client) : (struct kv_redis_usage){};

        if (client->is_killed) {
            continue;
        }
        all.n++;
        all.n_subscribed += client->n_topics > 0;
        all.n_blocked += client->is_blocked || client->is_paused;
        all.n_tracking += client->tracking.mode != KV_REDIS_TRACKS_NOTHING;
        all.bytes += usage.total_bytes;
        all.most_input_bytes = kv_max_u64(all.most_input_bytes, usage.input_bytes);
        all.most_output_bytes = kv_max_u64(all.most_output_bytes, usage.output_bytes);
    }
    host->unlock(host->arg);
    return all;
}

static void
add_clients(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    const struct census all = count_clients(call->host);

    add_number(text, "connected_clients", all.n);
    add_number(text, "maxclients", facts->max_connections);
    add_number(text, "blocked_clients", all.n_blocked);
    add_number(text, "tracking_clients", all.n_tracking);
    add_number(text, "pubsub_clients", all.n_subscribed);
    add_number(text, "client_recent_max_input_buffer", all.most_input_bytes);
    add_number(text, "client_recent_max_output_buffer", all.most_output_bytes);
    add_pause(call->host, text);
}

static void
add_memory(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    add(text, "used_memory:%llu\r\n", (unsigned long long)facts->used_bytes);
    add_human(text, "used_memory_human", facts->used_bytes);
    add(text, "used_memory_peak:%llu\r\n", (unsigned long long)facts->peak_bytes);
    add_human(text, "used_memory_peak_human", facts->peak_bytes);
    add(text, "used_memory_dataset:%llu\r\n", (unsigned long long)facts->data_bytes);
    add(text,
        "number_of_cached_scripts:%llu\r\nnumber_of_functions:%llu\r\nnumber_of_libraries:%llu\r\n"
        "used_memory_scripts:%llu\r\n",
        (unsigned long long)facts->scripts,
        (unsigned long long)facts->functions,
        (unsigned long long)facts->libraries,
        (unsigned long long)facts->script_bytes);
    add_human(text, "used_memory_scripts_human", facts->script_bytes);
    add(text, "maxmemory:%llu\r\n", (unsigned long long)facts->data_limit_bytes);
    add_human(text, "maxmemory_human", facts->data_limit_bytes);
    add(text, "maxmemory_policy:%s\r\n", kv_eviction_policy_name(facts->eviction_policy));
    add(text, "used_memory_rss:%llu\r\n", (unsigned long long)facts->memory.resident_bytes);
    add_human(text, "used_memory_rss_human", facts->memory.resident_bytes);
    add_number(text, "total_system_memory", facts->system_bytes);
    add_human(text, "total_system_memory_human", facts->system_bytes);
    add_number(text, "used_memory_overhead", increase(facts->data_bytes, facts->used_bytes));
    add_number(text, "mem_clients_normal", count_clients(call->host).bytes);
    add_number(
        text, "mem_fragmentation_bytes", increase(facts->used_bytes, facts->memory.resident_bytes));
    add(text,
        "mem_fragmentation_ratio:%.2f\r\n",
        facts->used_bytes > 0 ? (double)facts->memory.resident_bytes / (double)facts->used_bytes
                              : 0);
    add_number(text, "lazyfree_pending_objects", facts->keyspace.freeing_collections);
    add(text, "kvd_memory_limit:%llu\r\n", (unsigned long long)facts->memory.limit_bytes);
    for (size_t i = 0; i < KV_MEMORY_PARTS && facts->memory.parts[i].name; i++) {
        add(text,
            "kvd_memory_%s:%llu\r\n",
            facts->memory.parts[i].name,
            (unsigned long long)facts->memory.parts[i].bytes);
    }
}

static void
add_persistence(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    /* ioredis waits for a node that loads, also with its first question about the whole cluster. */
    add(text,
        "loading:%d\r\nasync_loading:0\r\nrdb_bgsave_in_progress:0\r\nrdb_last_bgsave_status:ok\r\n"
        "aof_enabled:1\r\naof_rewrite_in_progress:0\r\naof_last_write_status:ok\r\n",
        !facts->is_serving && !facts->lacks_map &&
            call->client->shard_mode != KV__SHARD_MODE__SHARDS_ON);
    add_number(text, "rdb_changes_since_last_save", facts->keyspace.unsaved_revisions);
    /* As of LASTSAVE: each write is on disk before it is answered. */
    add_number(text, "rdb_last_save_time", call->host->unix_us() / 1000000);
    add_number(text, "rdb_saves", facts->snapshots);
    add_number(text, "aof_base_size", facts->snapshot_bytes);
    add_number(text, "aof_current_size", facts->snapshot_bytes + facts->log_bytes);
}

/* Under the host's lock, as is the next one. */
static void
add_totals(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    static const char *const names[KV_REDIS_TOTALS] = {
        [KV_REDIS_ACCEPTED] = "total_connections_received",
        [KV_REDIS_REQUESTS] = "total_commands_processed",
        [KV_REDIS_RECEIVED_BYTES] = "total_net_input_bytes",
        [KV_REDIS_SENT_BYTES] = "total_net_output_bytes",
        [KV_REDIS_REFUSED] = "rejected_connections",
        [KV_REDIS_EXPIRED_KEYS] = "expired_keys",
        [KV_REDIS_EXPIRED_FIELDS] = "expired_subkeys",
        [KV_REDIS_EVICTED_KEYS] = "evicted_keys",
        [KV_REDIS_HITS] = "keyspace_hits",
        [KV_REDIS_MISSES] = "keyspace_misses",
        [KV_REDIS_LAZY_FREES] = "lazyfreed_objects",
    };

    for (size_t i = 0; i < KV_REDIS_TOTALS; i++) {
        const uint64_t total = facts->totals[i], reset = call->host->stats.reset_totals[i];
        /* Some begin at 0 again when the node installs a snapshot. */
        const uint64_t n = total >= reset ? total - reset : total;

        add_number(text, names[i], n);
        if (i == KV_REDIS_EXPIRED_FIELDS) {
            add_number(text, "expired_fields", n); /* its name in Valkey */
        }
    }
}

static void
add_rates(struct kv_redis_stats *stats, const struct kv_redis_facts *facts, struct text *text)
{
    double per_s[KV_REDIS_TOTALS];

    if (facts->uptime_ms >= stats->newer.uptime_ms + 1000) {
        stats->older = stats->newer;
        stats->newer.uptime_ms = facts->uptime_ms;
        memcpy(stats->newer.totals, facts->totals, sizeof facts->totals);
    }
    for (size_t i = 0; i < KV_REDIS_TOTALS; i++) {
        per_s[i] = 1000 * (double)increase(stats->older.totals[i], facts->totals[i]) /
                   (double)kv_max_u64(1, increase(stats->older.uptime_ms, facts->uptime_ms));
    }
    add(text, "instantaneous_ops_per_sec:%.0f\r\n", per_s[KV_REDIS_REQUESTS]);
    add(text, "instantaneous_input_kbps:%.2f\r\n", per_s[KV_REDIS_RECEIVED_BYTES] / KV_KIB);
    add(text, "instantaneous_output_kbps:%.2f\r\n", per_s[KV_REDIS_SENT_BYTES] / KV_KIB);
}

static void
add_stats(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    struct kv_redis_host *host = call->host;
    unsigned long long n_errors = 0;

    add_number(text, "tracking_total_keys", facts->tracked_keys);
    add_number(text, "tracking_total_items", facts->tracked_items);
    add_number(text, "tracking_total_prefixes", facts->tracked_prefixes);
    host->lock(host->arg);
    add_totals(call, facts, text);
    add_rates(&host->stats, facts, text);
    for (size_t i = 0; i < KV_REDIS_ERROR_WORDS_MAX; i++) {
        n_errors += host->stats.errors[i].count;
    }
    add(text,
        "pubsub_channels:%zu\r\npubsub_patterns:%zu\r\npubsubshard_channels:%zu\r\n"
        "total_error_replies:%llu\r\n",
        host->topics[KV_REDIS_CHANNEL].n,
        host->topics[KV_REDIS_PATTERN].n,
        host->topics[KV_REDIS_SHARD].n,
        n_errors);
    host->unlock(host->arg);
}

static void
add_cpu(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    (void)call;
    add(text,
        "used_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\n",
        (double)facts->system_cpu_us / 1e6,
        (double)facts->user_cpu_us / 1e6);
}

/* Each node takes writes, so without shards each is a master. It lists no replicas that a client
 * could ask for old values. */
static void
add_replication(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    struct kv_redis_node master;

    if (kv_redis_find_master(call, &master)) {
        add(text,
            "role:slave\r\nmaster_host:%s\r\nmaster_port:%d\r\nmaster_link_status:%s\r\n",
            master.host,
            master.port,
            facts->is_serving ? "up" : "down");
        add_number(text, "slave_repl_offset", facts->commit_index);
    } else {
        add(text, "role:master\r\n");
    }
    add(text,
        "connected_slaves:0\r\nmaster_failover_state:no-failover\r\n"
        "master_repl_offset:%llu\r\n",
        (unsigned long long)facts->commit_index);
}

static void
add_cluster(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    add_number(text, "cluster_enabled", kv_redis_is_sharded(call) || facts->lacks_map);
}

static void
add_keyspace(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    (void)call;
    for (unsigned i = 0; i < KV_REDIS_DATABASES; i++) {
        if (facts->keyspace.keys[i] > 0) {
            add(text,
                "db%u:keys=%llu,expires=%llu,avg_ttl=0,keys_with_volatile_items=%llu\r\n",
                i,
                (unsigned long long)facts->keyspace.keys[i],
                (unsigned long long)facts->keyspace.expiring[i],
                (unsigned long long)facts->keyspace.with_expiring_fields[i]);
        }
    }
}

static void
add_commands(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    (void)facts;
    for (size_t row = 0; kv_redis_command_at(row); row++) {
        const unsigned long long calls = kv_redis_total(call->host, row, KV_REDIS_CALLS);
        const unsigned long long us = kv_redis_total(call->host, row, KV_REDIS_TIME_US);
        const unsigned long long rejected = kv_redis_total(call->host, row, KV_REDIS_REJECTED);

        if (calls + rejected > 0) {
            add(text,
                "cmdstat_%s:calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,"
                "failed_calls=%llu\r\n",
                kv_redis_command_at(row)->name,
                calls,
                us,
                calls > 0 ? (double)us / (double)calls : 0,
                rejected,
                (unsigned long long)kv_redis_total(call->host, row, KV_REDIS_FAILED));
        }
    }
}

static void
add_latencies(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    (void)facts;
    for (size_t row = 0; kv_redis_command_at(row); row++) {
        if (kv_redis_percentile_us(call->host, row, 100) > 0) {
            add(text,
                "latency_percentiles_usec_%s:p50=%.3f,p99=%.3f,p99.9=%.3f\r\n",
                kv_redis_command_at(row)->name,
                (double)kv_redis_percentile_us(call->host, row, 50),
                (double)kv_redis_percentile_us(call->host, row, 99),
                (double)kv_redis_percentile_us(call->host, row, 99.9));
        }
    }
}

static void
add_errors(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    const struct kv_redis_error_count *errors = call->host->stats.errors;

    (void)facts;
    call->host->lock(call->host->arg);
    for (size_t i = 0; i < KV_REDIS_ERROR_WORDS_MAX && errors[i].count > 0; i++) {
        add(text,
            "errorstat_%s:count=%llu\r\n",
            errors[i].word,
            (unsigned long long)errors[i].count);
    }
    call->host->unlock(call->host->arg);
}

static void
add_modules(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text)
{
    (void)facts;
    if (kv_redis_names_json_module(call->client)) {
        add(text,
            "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n",
            KV_REDIS_JSON_MODULE,
            KV_REDIS_JSON_MODULE_VERSION);
    }
}

static const struct section {
    const char *name;
    const char *title;
    void (*add)(struct kv_redis_call *call, const struct kv_redis_facts *facts, struct text *text);
} sections[] = {
    {"server", "Server", add_server},
    {"clients", "Clients", add_clients},
    {"memory", "Memory", add_memory},
    {"persistence", "Persistence", add_persistence},
    {"stats", "Stats", add_stats},
    {"replication", "Replication", add_replication},
    {"cpu", "CPU", add_cpu},
    {"modules", "Modules", add_modules},
    {"commandstats", "Commandstats", add_commands},
    {"errorstats", "Errorstats", add_errors},
    {"latencystats", "Latencystats", add_latencies},
    {"cluster", "Cluster", add_cluster},
    {"keyspace", "Keyspace", add_keyspace},
};

static bool is_asked(const struct kv_redis_call *call, const char *section)
{
    const bool is_default =
        strcmp(section, "commandstats") != 0 && strcmp(section, "latencystats") != 0;

    for (uint32_t i = 1; i < call->n_words; i++) {
        if (kv_redis_is(call, i, section) || (is_default && kv_redis_is(call, i, "default")) ||
            kv_redis_is(call, i, "all") || kv_redis_is(call, i, "everything")) {
            return true;
        }
    }
    return is_default && call->n_words == 1;
}

static void hide_keys(struct kv_redis_facts *facts)
{
    facts->keys = 0;
    facts->keyspace = (struct kv_keyspace_counts){0};
    for (size_t i = KV_REDIS_EXPIRED_KEYS; i < KV_REDIS_TOTALS; i++) {
        facts->totals[i] = 0;
    }
}

/* Counts of all keys are for users that may read all keys. */
static void find_visible_facts(struct kv_redis_call *call, struct kv_redis_facts *facts)
{
    call->host->facts(call->host->arg, facts);
    if (!kv_redis_reads_all(call->client)) {
        hide_keys(facts);
    }
}

static void write_info(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};
    struct text text = {.size = 0};

    find_visible_facts(call, &facts);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (is_asked(call, sections[i].name) &&
            !(call->client->is_of_sentinel && sections[i].add == add_replication)) {
            add(&text, "%s# %s\r\n", text.size > 0 ? "\r\n" : "", sections[i].title);
            sections[i].add(call, &facts, &text);
        }
    }
    kv_redis_write_verbatim(call->out, kv_slice_of(text.bytes, text.size));
}

void kv_redis_translate_info(struct kv_redis_call *call)
{
    if (!call->host->awaits_facts || !call->host->awaits_facts(call)) {
        write_info(call);
    }
}

/* ---------------------------------------------------------------- short ones */

void kv_redis_translate_ok(struct kv_redis_call *call)
{
    kv_redis_write_text(call->out, "OK");
}

void kv_redis_translate_time(struct kv_redis_call *call)
{
    const uint64_t now_us = call->host->unix_us();

    kv_redis_write_array(call->out, 2);
    kv_redis_write_digits(call->out, (int64_t)(now_us / 1000000));
    kv_redis_write_digits(call->out, (int64_t)(now_us % 1000000));
}

void kv_redis_translate_role(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};
    struct kv_redis_node master;

    if (call->client->is_of_sentinel) {
        kv_redis_write_sentinel_role(call);
        return;
    }
    call->host->facts(call->host->arg, &facts);
    if (kv_redis_find_master(call, &master)) {
        kv_redis_write_array(call->out, 5);
        kv_redis_write_string(call->out, "slave");
        kv_redis_write_string(call->out, master.host);
        kv_redis_write_integer(call->out, master.port);
        kv_redis_write_string(call->out, facts.is_serving ? "connected" : "connecting");
        kv_redis_write_integer(call->out, (int64_t)facts.commit_index);
        return;
    }
    kv_redis_write_array(call->out, 3);
    kv_redis_write_string(call->out, "master");
    kv_redis_write_integer(call->out, (int64_t)facts.commit_index);
    kv_redis_write_array(call->out, 0);
}

/* Each write is on disk before it is answered. */
void kv_redis_translate_lastsave(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, (int64_t)(call->host->unix_us() / 1000000));
}

/* save, bgsave, bgrewriteaof: a snapshot of this node. It goes on after the deadline. */
void kv_redis_translate_save(struct kv_redis_call *call)
{
    if (kv_redis_ask(call, KV__REQUEST__COMMAND_SNAPSHOT_NOW, &kv__snapshot_now__descriptor)) {
        call->request->deadline_ms = kv_redis_is(call, 0, "save") ? KV_DEADLINE_OPEN_MS : 1;
    }
}

void kv_redis_render_bgsave(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)reply;
    kv_redis_write_text(out,
                        kv_redis_is(call, 0, "bgsave")
                            ? "Background saving started"
                            : "Background append only file rewriting started");
}

void kv_redis_translate_memory_stats(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};

    find_visible_facts(call, &facts);
    kv_redis_write_map(call->out, 3);
    kv_redis_write_string(call->out, "total.allocated");
    kv_redis_write_integer(call->out, (int64_t)facts.used_bytes);
    kv_redis_write_string(call->out, "keys.count");
    kv_redis_write_integer(call->out, (int64_t)facts.keys);
    kv_redis_write_string(call->out, "dataset.bytes");
    kv_redis_write_integer(call->out, (int64_t)facts.data_bytes);
}

void kv_redis_translate_memory_doctor(struct kv_redis_call *call)
{
    kv_redis_write_verbatim(
        call->out,
        kv_slice_str("kvd reports its memory as metrics: see /metrics on its http port.\n"));
}

/* An answered write is on the disks of a majority: call->options has that many replicas. So they
 * count also when the node cannot ask the others. reply may be NULL. */
static void answer_wait(struct kv_redis_call *call, const Kv__Reply *reply)
{
    const uint64_t found = reply && reply->code == KV__CODE__OK ? reply->count->count : 0;

    if (kv_redis_is(call, 0, "waitaof")) {
        kv_redis_write_array(call->out, 2);
        kv_redis_write_integer(call->out, 1);
    }
    kv_redis_write_integer(call->out, (int64_t)kv_max_u64(found, call->options));
}

/* wait, waitaof */
void kv_redis_translate_wait(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};
    int64_t n_replicas, timeout_ms;

    if (!kv_redis_integer(call, 1, &n_replicas) ||
        !kv_redis_integer(call, call->n_words - 2, &n_replicas) ||
        !kv_redis_time_ms(call, call->n_words - 1, &timeout_ms)) {
        return;
    }
    call->host->facts(call->host->arg, &facts);
    call->options = facts.voters / 2;
    if (n_replicas <= call->options || !call->host->has_peers || call->client->runs_exec ||
        facts.is_cut_off) {
        answer_wait(call, NULL);
        return;
    }
    call->n_replicas = (uint32_t)kv_min_u64((uint64_t)n_replicas, KV_MEMBERS_MAX);
    call->wait_ms =
        timeout_ms > 0 && timeout_ms < KV_QUESTION_MS ? (uint32_t)timeout_ms : KV_QUESTION_MS;
    (void)!kv_redis_ask_step(
        call, KV__REQUEST__COMMAND_STATUS, &kv__status__descriptor, answer_wait);
}

void kv_redis_translate_lolwut(struct kv_redis_call *call)
{
    kv_redis_write_verbatim(call->out, kv_slice_str("kvd, as Redis ver. " KV_REDIS_VERSION "\n"));
}

/* Also sync, psync, replconf. */
void kv_redis_translate_replicaof(struct kv_redis_call *call)
{
    if (call->command->arity == 3 && kv_redis_is(call, 1, "no") && kv_redis_is(call, 2, "one")) {
        kv_redis_write_text(call->out, "OK");
    } else {
        kv_redis_write_error(call->out, "ERR kvd replicates by itself");
    }
}

void kv_redis_translate_shutdown(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out, "ERR end the node by its service");
}

/* cluster|links: there are none. */
void kv_redis_translate_empty(struct kv_redis_call *call)
{
    kv_redis_write_array(call->out, 0);
}

/* cluster|count-failure-reports: members send none. */
void kv_redis_translate_zero(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, 0);
}

void kv_redis_translate_latency_doctor(struct kv_redis_call *call)
{
    kv_redis_write_verbatim(
        call->out,
        kv_slice_str("kvd keeps latencies as metrics: see /metrics on its http port.\n"));
}
