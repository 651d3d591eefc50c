/* What the clients of redis of this process share: its lock, its clock, and what INFO tells. */
#include "server/api/redis/resp_conn.h"
#include "server/machine/commands/shards/slots.h"

#include "common/fiber.h"
#include "common/format.h"
#include "common/inline.h"
#include "proto/redis/peers.h"
#include "proto/redis/shards.h"
#include "server/config/config.h"
#include "server/machine/script/stored.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { TRACKED_KEYS_DEFAULT = 1000000 }; /* as in Redis */

/* A fiber must not pause while it has the lock. */
static _Thread_local unsigned steps_before_lock;

static void lock(void *arg)
{
    steps_before_lock = kv_fiber_allow(0);
    uv_mutex_lock(&kv_resp_server_of(arg)->lock);
}

static void unlock(void *arg)
{
    uv_mutex_unlock(&kv_resp_server_of(arg)->lock);
    (void)kv_fiber_allow(steps_before_lock);
}

static uint64_t unix_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static void wake(void *arg)
{
    struct kv_server *server = arg;

    atomic_store(&server->is_tick_due, true);
    kv_wakeup_send(&server->wake);
}

static struct kv_redis_map hold_map(void *arg)
{
    struct kv_server *server = arg;
    const struct kv_shard_table *table;

    uv_mutex_lock(&server->lock);
    table = kv_shard_table_hold(server->shards);
    uv_mutex_unlock(&server->lock);
    if (!table) {
        return (struct kv_redis_map){0};
    }
    return (struct kv_redis_map){.table = table,
                                 .number = table->number,
                                 .needs_repair = table->needs_repair,
                                 .is_replaced = table->is_replaced,
                                 .shares_messages = kv_slots_share_messages(table),
                                 .homes = &table->homes,
                                 .states = table->states,
                                 .owners = table->owners,
                                 .shards = table->shards,
                                 .n_shards = table->n_shards};
}

static void release_map(const struct kv_redis_map *map)
{
    kv_shard_table_release(map->table);
}

static void fill_members(const struct kv_node_status *status, struct kv_redis_facts *facts)
{
    unsigned connected = 0;

    for (size_t i = 0; i < status->n_members; i++) {
        const struct kv_member_status *member = &status->members[i];
        struct kv_redis_node node = {.id = member->id, .is_connected = member->is_connected};

        facts->voters += member->is_voter;
        connected += member->is_voter && member->is_connected;
        if (kv_redis_read_address(status->redis_addresses[i], &node)) {
            node.sentinel_port = status->sentinel_ports[i];
            facts->others[facts->n_others++] = node;
        }
    }
    facts->is_cut_off = !status->serving && connected <= facts->voters / 2;
}

static void fill_cpu(struct kv_redis_facts *facts)
{
    struct rusage used;

    if (getrusage(RUSAGE_SELF, &used) == 0) {
        facts->system_cpu_us = (uint64_t)(used.ru_stime.tv_sec * 1000000 + used.ru_stime.tv_usec);
        facts->user_cpu_us = (uint64_t)(used.ru_utime.tv_sec * 1000000 + used.ru_utime.tv_usec);
    }
}

static void fill_totals(const struct kv_node_status *status,
                        const struct kv_stats_total *stats,
                        uint64_t totals[KV_REDIS_TOTALS])
{
    totals[KV_REDIS_ACCEPTED] = stats->accepted;
    totals[KV_REDIS_REQUESTS] = stats->requests;
    totals[KV_REDIS_RECEIVED_BYTES] = stats->received_bytes;
    totals[KV_REDIS_SENT_BYTES] = stats->sent_bytes;
    totals[KV_REDIS_REFUSED] = stats->refused;
    for (size_t i = 0; i <= KV_LATENESS_BUCKETS; i++) {
        totals[KV_REDIS_EXPIRED_KEYS] += status->lateness.counts[i];
    }
    totals[KV_REDIS_EXPIRED_KEYS] -= status->keyspace.expired_fields;
    totals[KV_REDIS_EXPIRED_FIELDS] = status->keyspace.expired_fields;
    totals[KV_REDIS_EVICTED_KEYS] = status->evictions;
    totals[KV_REDIS_HITS] = status->keyspace.hits;
    totals[KV_REDIS_MISSES] = status->keyspace.misses;
    totals[KV_REDIS_LAZY_FREES] = status->keyspace.freed_collections;
}

static void fill_facts(void *arg, struct kv_redis_facts *ret_facts)
{
    struct kv_server *server = arg;
    struct kv_stats_total stats;

    kv_server_stats(server, &stats);
    uv_mutex_lock(&server->lock);
    *ret_facts = (struct kv_redis_facts){
        .uptime_ms = server->status.uptime_ms,
        .keys = server->status.keys,
        .keyspace = server->status.keyspace,
        .tracked_keys = server->status.tracked_keys,
        .tracked_items = server->status.tracked_items,
        .tracked_prefixes = server->status.tracked_prefixes,
        .log_bytes = server->status.wal_bytes,
        .snapshot_bytes = server->status.snapshot_bytes,
        .snapshots = server->status.snapshots_taken,
        .scripts = server->status.scripts,
        .libraries = server->status.libraries,
        .functions = server->status.functions,
        .script_bytes = server->status.script_bytes,
        .data_bytes = server->status.data_bytes,
        .used_bytes = server->status.used_bytes,
        .data_limit_bytes = server->status.settings.data_bytes,
        .value_limit_bytes = server->status.settings.value_bytes,
        .eviction_policy = server->status.settings.eviction_policy,
        .lacks_policy = server->status.machine_version < 11 && !server->status.awaits_version,
        .keyspace_events = server->status.settings.keyspace_events,
        .commit_index = server->status.commit_index,
        .peak_bytes = server->peak_bytes,
        .memory = server->status.memory,
        .cluster_id = server->status.cluster_id,
        .shard = server->shards ? server->shards->number : 0,
        .handovers = server->handovers,
        .lacks_map = kv_server_lacks_map(server, &server->status),
        .leader_id = server->status.leader_id,
        .self = {.id = server->status.node_id, .is_connected = true},
        .is_serving = server->status.serving,
    };
    fill_members(&server->status, ret_facts);
    fill_totals(&server->status, &stats, ret_facts->totals);
    uv_mutex_unlock(&server->lock);
    (void)kv_redis_read_address(server->options.config->advertise_redis, &ret_facts->self);
    fill_cpu(ret_facts);
    ret_facts->system_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    ret_facts->max_connections = server->options.max_connections;
}

/* Any status that the core publishes from now on has all writes that the client has seen. */
static bool awaits_facts(struct kv_redis_call *call)
{
    struct resp_conn *resp = KV_CONTAINER_OF(call->client, struct resp_conn, client);
    struct kv_server *server = call->host->arg;

    if (call->client->runs_exec || call->client->slices || !server->get_status ||
        resp->conn.thread->is_loading) {
        return false;
    }
    if (!call->is_partial) {
        resp->stale_status = server->status_version;
        resp->stale_since_ns = server->options.now_ns();
        server->wants_status = true;
        kv_wakeup_send(&server->wake);
    }
    call->is_partial =
        server->status_version == resp->stale_status &&
        (server->options.now_ns() - resp->stale_since_ns) / 1000000 < KV_REDIS_FACTS_WAIT_MS;
    return call->is_partial;
}

/* A command in progress may make room. */
static bool is_overfull(const struct kv_redis_call *call)
{
    return kv_resp_server_of(call->host->arg)->is_overfull &&
           kv_pipeline_is_idle(&KV_CONTAINER_OF(call->client, struct resp_conn, client)->conn);
}

static void check_in_steps(struct kv_redis_call *call)
{
    struct resp_conn *resp = KV_CONTAINER_OF(call->client, struct resp_conn, client);
    struct kv_decoded_request verdict;

    kv_pipeline_check_in_steps(&resp->conn, call->request, &verdict);
    if (verdict.status != 0) {
        kv_redis_refuse(call, verdict.status, verdict.error.message, verdict.limit);
    }
}

static int check_setting(const struct kv_redis_call *call,
                         const char *name,
                         uint64_t value,
                         struct kv_error *ret_error)
{
    const struct resp_conn *resp = KV_CONTAINER_OF(call->client, struct resp_conn, client);

    return kv_settings_check(
        name, value, kv_net_thread_status(resp->conn.thread)->settings.version, ret_error);
}

/* Host and port of one end; false: it is not known any more. */
static bool
read_socket_address(const struct sockaddr_storage *address, char *host, size_t size, int *port)
{
    const struct sockaddr_in6 *ip6 = (const struct sockaddr_in6 *)address;
    const struct sockaddr_in *ip4 = (const struct sockaddr_in *)address;

    if (address->ss_family == AF_INET6) {
        *port = ntohs(ip6->sin6_port);
        return uv_ip6_name(ip6, host, size) == 0;
    }
    if (address->ss_family != AF_INET) {
        return false;
    }
    *port = ntohs(ip4->sin_port);
    return uv_ip4_name(ip4, host, size) == 0;
}

void kv_resp_note_address(struct resp_conn *resp)
{
    struct kv_redis_client *client = &resp->client;
    struct sockaddr_storage address = {0};
    int size = sizeof address;
    char host[KV_REDIS_ADDRESS_BYTES - sizeof "[]:65535"] = "?";
    int port = 0, fd = -1;

    (void)uv_fileno((const uv_handle_t *)&resp->conn.tcp, &fd);
    resp->fd = fd;
    if (uv_tcp_getpeername(&resp->conn.tcp, (struct sockaddr *)&address, &size) == 0) {
        (void)read_socket_address(&address, host, sizeof host, &port);
    }
    client->host->lock(client->host->arg);
    if (kv_conn_is_unix(&resp->conn)) {
        /* Redis shows the path for both ends. */
        kv_format(host, sizeof host, "%s", resp->conn.thread->server->socket_path);
        kv_format(client->local_host, sizeof client->local_host, "%s", host);
    }
    snprintf(client->address,
             sizeof client->address,
             strchr(host, ':') ? "[%s]:%d" : "%s:%d",
             host,
             port);
    size = sizeof address;
    if (uv_tcp_getsockname(&resp->conn.tcp, (struct sockaddr *)&address, &size) == 0) {
        (void)read_socket_address(
            &address, client->local_host, sizeof client->local_host, &client->local_port);
    }
    client->host->unlock(client->host->arg);
}

KV_INLINE void kv_resp_note_usage(struct resp_conn *resp)
{
    kv_client_note_buffers(&resp->conn);
    atomic_store_explicit(&resp->queued_bytes, resp->client.queued.size, memory_order_relaxed);
}

static struct kv_redis_usage usage_of(const struct kv_redis_client *client)
{
    const struct resp_conn *resp =
        (const void *)((const char *)client - offsetof(struct resp_conn, client));
    const struct kv_client_buffers *buffers = &resp->conn.client.buffers;

    return (struct kv_redis_usage){.fd = resp->fd,
                                   .input_bytes = buffers->input_bytes,
                                   .input_free_bytes = buffers->input_free_bytes,
                                   .output_bytes = buffers->output_bytes,
                                   .output_room_bytes = buffers->output_room_bytes,
                                   .output_peak_bytes = buffers->output_peak_bytes,
                                   .queued_bytes = resp->queued_bytes,
                                   .total_bytes = buffers->total_bytes};
}

static void show(struct kv_redis_client *client)
{
    struct resp_conn *resp = KV_CONTAINER_OF(client, struct resp_conn, client);

    kv_client_set_name(&resp->conn, kv_slice_str(client->name));
    kv_resp_note_usage(resp);
}

/* ---------------------------------------------------------------- the API */

static void open_host(struct kv_server *server)
{
    struct kv_redis_host *host = &kv_resp_server_of(server)->host;

    uv_mutex_init(&kv_resp_server_of(server)->lock);
    *host = (struct kv_redis_host){.arg = server,
                                   .lock = lock,
                                   .unlock = unlock,
                                   .unix_us = unix_us,
                                   .now_ns = server->options.now_ns,
                                   .facts = fill_facts,
                                   .awaits_facts = awaits_facts,
                                   .wake = wake,
                                   .hold_map = hold_map,
                                   .release_map = release_map,
                                   .usage = usage_of,
                                   .show = show,
                                   .check_setting = check_setting,
                                   .is_overfull = is_overfull,
                                   .check_in_steps = check_in_steps,
                                   .keep_portable = kv_resp_keep_portable,
                                   .has_peers = true,
                                   .has_sentinel = server->options.config->listen_sentinel[0],
                                   .tracked_keys_max = TRACKED_KEYS_DEFAULT,
                                   .cluster_name = server->options.config->cluster,
                                   .node_id = server->options.node_id,
                                   .process_id = (uint32_t)getpid()};
    if (getrandom(&host->run, sizeof host->run, 0) < 0) {
        host->run = unix_us();
    }
    kv_resp_offer_users(host);
    kv_resp_offer_logs(host);
    kv_resp_offer_ties(host);
    kv_redis_host_init(host);
    server->script_observer = host;
    host->port = kv_server_api_port(server, kv_api_redis.name);
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_redis_tally_join(host, &kv_resp_thread_of(&server->threads[i])->tally);
    }
}

static void core_turn(struct kv_server *server)
{
    struct kv_resp_server *shared = kv_resp_server_of(server);
    const int64_t keys_max = shared->host.tracked_keys_max;

    atomic_store_explicit(
        &shared->is_overfull, kv_node_is_overfull(server->node), memory_order_relaxed);
    kv_resp_share_scripts(server);
    if (shared->n_asks > 0) {
        kv_resp_report_asks(server);
    }
    if (shared->ties.has_notes) {
        kv_resp_ties_send(server);
    }
    if (keys_max > 0 && !kv_node_limit_tracking(server->node, (uint64_t)keys_max)) {
        kv_wakeup_send(&server->wake);
    }
}

static int answer_peer(struct kv_server *server, struct kv_slice question, struct kv_buf *answer)
{
    return kv_resp_ties_receive(server, question, answer)
               ? 0
               : kv_redis_answer_peer(&kv_resp_server_of(server)->host, question, answer);
}

static void close_host(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_resp_thread_deinit(kv_resp_thread_of(&server->threads[i]));
    }
    kv_scripts_release(kv_resp_server_of(server)->scripts);
    kv_resp_ties_deinit(&kv_resp_server_of(server)->ties);
    kv_redis_host_deinit(&kv_resp_server_of(server)->host);
    uv_mutex_destroy(&kv_resp_server_of(server)->lock);
}

static bool is_on(const struct kv_config *config)
{
    return config->listen_redis[0] != '\0' || config->redis_socket[0] != '\0';
}

static const char *address_of(const struct kv_config *config, bool *ret_is_optional)
{
    *ret_is_optional = kv_config_may_lack_redis(config) && !config->listen_sentinel[0];
    return config->listen_redis;
}

static const char *socket_of(const struct kv_config *config, unsigned *ret_mode)
{
    *ret_mode = config->redis_socket_mode;
    return config->redis_socket;
}

const struct kv_api kv_api_redis = {
    .name = "redis",
    .is_on = is_on,
    .serves_loading = true,
    .protocol = &kv_protocol_redis,
    .listen = address_of,
    .socket = socket_of,
    .server_bytes = sizeof(struct kv_resp_server),
    .thread_bytes = sizeof(struct kv_resp_thread),
    .open = open_host,
    .close = close_host,
    .core_turn = core_turn,
    .question = answer_peer,
    .turn = kv_resp_take_mail,
};

static bool has_sentinel(const struct kv_config *config)
{
    return config->listen_sentinel[0] != '\0';
}

static const char *sentinel_address_of(const struct kv_config *config, bool *ret_is_optional)
{
    *ret_is_optional = false;
    return config->listen_sentinel;
}

const struct kv_api kv_api_sentinel = {
    .name = "sentinel",
    .is_on = has_sentinel,
    .is_unlisted = true,
    .protocol = &kv_protocol_sentinel,
    .listen = sentinel_address_of,
};
