/* kvd: arguments, wiring, exit codes. */
#define _GNU_SOURCE
#include "common/assert.h"
#include "common/log.h"
#include "common/standard.h"
#include "raft/io/disk_posix.h"
#include "raft/io/worker.h"
#include "raft/transport/transport.h"
#include "server/addresses.h"
#include "server/api/admin/http.h"
#include "server/api/admin/vitals.h"
#include "server/config/config.h"
#include "server/exit_code.h"
#include "server/link/links.h"
#include "server/loading.h"
#include "server/member.h"
#include "server/memory.h"
#include "server/net/server.h"
#include "server/net/usage/usage_report.h"
#include "server/net/usage/work.h"
#include "server/node/node.h"
#include "server/notify.h"
#include "server/offline/deaths.h"
#include "server/offline/tools.h"
#include "server/placement.h"
#include "server/ports.h"
#include "server/process.h"
#include "server/security.h"
#include "server/shard_file.h"
#include "server/turn_cpu.h"
#include "server/users.h"
#include "server/warnings.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <systemd/sd-daemon.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

enum { PUBLISH_INTERVAL_MS = 20 };

struct app {
    char **argv;
    struct kv_config config;
    uv_loop_t loop;
    struct kv_disk_posix *disk;
    struct kv_worker_thread *log_worker;
    struct kv_worker_thread *overlap_worker;
    struct kv_worker_thread *file_worker;
    struct kv_worker_thread *snapshot_worker;
    struct kv_worker_thread *read_worker;
    struct kv_security security;
    struct kv_users_host users;
    struct kv_shard_file shard_file;
    struct kv_warnings warnings;
    struct kv_transport *transport;
    struct kv_server *server;
    struct kv_http *http;
    struct kv_node *node;
    struct kv_loading loading;
    struct kv_links links;
    uv_timer_t timer;
    uv_check_t check;
    uv_idle_t turn_due; /* active: a turn is due, so the loop must not wait */
    uv_signal_t sigterm;
    uv_signal_t sigint;
    uv_signal_t sighup;
    uint64_t random;
    struct kv_descriptors descriptors;
    struct kv_addresses addresses;
    struct kv_membership membership; /* with --join */
    uint64_t published_ms;
    uint64_t published_version; /* of the machine: threads refuse newer features by it */
    bool publish_due;
    bool stopping;       /* told to */
    bool node_stopped;   /* nothing is under way */
    bool server_stopped; /* the clients have gone */
    bool storage_failed; /* at the start */
    bool has_started;    /* consensus: the data directory was read, and written to */
    bool was_serving;
    struct kv_notify notify;
    struct kv_turn_cpu turn_cpu;
    struct kv_placement placement;
    struct kv_memory memory;
    struct kv_vitals vitals;
};

/* ---------------------------------------------------------------- clock, timer, randomness */

static uint64_t now_ns(void)
{
    return uv_hrtime();
}

static uint64_t clock_now_ns(void *arg)
{
    (void)arg;
    return now_ns();
}

static void on_idle(uv_idle_t *idle)
{
    (void)idle;
}

/* The turn itself comes behind what the sockets have for us, at the end of this iteration. */
static void on_timer(uv_timer_t *timer)
{
    struct app *app = timer->data;

    kv_node_on_timer(app->node);
    uv_idle_start(&app->turn_due, on_idle);
}

static void clock_set_timer(void *arg, uint64_t deadline_ms)
{
    struct app *app = arg;
    uint64_t now_ms = now_ns() / 1000000;

    if (deadline_ms == UINT64_MAX) {
        uv_timer_stop(&app->timer);
        return;
    }
    /* libuv's own time may lag behind within a turn. */
    uv_update_time(&app->loop);
    uv_timer_start(&app->timer, on_timer, deadline_ms > now_ms ? deadline_ms - now_ms : 0, 0);
}

static uint64_t clock_random(void *arg)
{
    struct app *app = arg;

    app->random ^= app->random >> 12;
    app->random ^= app->random << 25;
    app->random ^= app->random >> 27;
    return app->random * UINT64_C(2685821657736338717) >> 16;
}

static const struct kv_clock_ops clock_ops = {
    clock_now_ns, clock_set_timer, clock_random, kv_process_boot_ns, kv_thread_cpu_ns};

/* ---------------------------------------------------------------- what the node tells */

static void on_reply(void *arg, struct kv_op *op, const Kv__Reply *reply)
{
    struct app *app = arg;

    /* The network threads know a new setting before its client hears of it. */
    app->publish_due =
        app->publish_due || op->request->command_case == KV__REQUEST__COMMAND_CONFIG_SET;
    kv_server_on_reply(app->server, op, reply);
}

static void on_reply_packed(void *arg, struct kv_op *op, struct kv_slice reply)
{
    kv_server_on_reply_packed(((struct app *)arg)->server, op, reply);
}

static void on_reply_long(void *arg, struct kv_op *op, int code, struct kv_buf *answer)
{
    kv_server_on_reply_long(((struct app *)arg)->server, op, code, answer);
}

static size_t on_stream_item(void *arg, struct kv_op *op, const Kv__StreamItem *item)
{
    return kv_server_on_stream_item(((struct app *)arg)->server, op, item);
}

static size_t on_stream_shared(void *arg, struct kv_op *op, struct kv_shared *item)
{
    return kv_server_on_stream_shared(((struct app *)arg)->server, op, item);
}

static bool stream_has_room(void *arg, struct kv_op *op)
{
    return kv_server_stream_has_room(((struct app *)arg)->server, op);
}

static enum kv_reply_room reply_room(void *arg, struct kv_op *op)
{
    return kv_server_reply_room(((struct app *)arg)->server, op);
}

static void on_left(uv_timer_t *timer)
{
    (void)timer;
    kv_log_exit(EXIT_REMOVED);
}

/* The node does nothing more. Its clients hear where the others are, if they read it soon. */
static void leave_cluster(struct app *app)
{
    struct kv_node_status status;

    kv_node_status_get(app->node, &status);
    kv_server_leave(app->server, status.leader_address);
    /* This turn has waited for the disk. */
    uv_update_time(&app->loop);
    uv_timer_start(&app->timer, on_left, KV_LINGER_MS, 0);
}

/* Nothing may be written or answered after a fault: the process ends here. */
static void on_fatal(void *arg, int exit_code, const struct kv_error *error)
{
    struct app *app = arg;

    kv_member_restart_to_join(&app->config, app->disk, app->argv);
    if (!app->has_started && exit_code == EXIT_FAULT) {
        kv_log_say("kvd: %s", error->message);
        if (error->status == KV_IO) {
            kv_process_explain_data_dir(&app->config, kv_disk_posix_disk(app->disk));
        }
        kv_log_exit(EXIT_CANNOT_START);
    }
    if (!app->has_started) {
        kv_log_say("kvd: %s", error->message);
        kv_log_exit(exit_code);
    }
    KV_LOG(ERROR, "kvd", "fatal", "exit_code=%d error=\"%s\"", exit_code, error->message);
    if (error->status == KV_BUSY) {
        kv_member_restart(app->argv);
    }
    if (exit_code == EXIT_REMOVED) {
        leave_cluster(app);
        return;
    }
    kv_log_exit(exit_code);
}

static void on_stopped(void *arg)
{
    ((struct app *)arg)->node_stopped = true;
}

static void get_status(struct app *app, struct kv_node_status *ret_status)
{
    kv_node_status_get(app->node, ret_status);
    kv_warnings_update(&app->warnings, app->node, ret_status);
    app->has_started = app->has_started || strcmp(ret_status->role, "unavailable") != 0;
}

static void note_serving(struct app *app, const struct kv_node_status *status)
{
    if (status->serving && !app->was_serving) {
        app->was_serving = true;
        kv_users_host_warn(&app->config, app->node);
        KV_LOG(INFO,
               "kvd",
               "serving",
               "role=%s term=%" PRIu64 " revision=%" PRId64,
               status->role,
               status->term,
               status->revision);
    }
}

/* Tells the network threads, and the clients when they had better go elsewhere. */
static void publish(struct app *app)
{
    struct kv_node_status status;

    get_status(app, &status);
    app->publish_due = false;
    app->published_version = status.machine_version;
    app->published_ms = uv_now(&app->loop);
    kv_server_publish(app->server, &status);
    kv_vitals_turn(&app->vitals, app->node, app->server, &status);
    kv_placement_update(&app->placement, &status, app->log_worker);
    note_serving(app, &status);
    if (!app->stopping) {
        kv_notify_status(&app->notify, &status, app->config.members_text, now_ns() / 1000000);
    }
    if (app->stopping && status.leader_id != 0 && status.leader_id != app->config.node_id) {
        kv_server_leave(app->server, status.leader_address);
    }
}

static void on_changed(void *arg)
{
    ((struct app *)arg)->publish_due = true;
}

static bool get_http_status(void *arg, bool scrape, struct kv_node_status *ret_status)
{
    struct app *app = arg;

    if (!app->node) {
        return false;
    }
    get_status(app, ret_status);
    ret_status->turn_cpu_ns_max = app->turn_cpu.longest_ns;
    ret_status->long_cpu_turns = app->turn_cpu.n_long;
    if (scrape) {
        app->turn_cpu.longest_ns = 0;
        kv_node_forget_longest_turn(app->node);
    }
    return true;
}

static void on_status(void *arg, uint64_t identity, Kv__StatusResult *status)
{
    struct app *app = arg;

    kv_server_fill_status(app->server, status);
    kv_security_fill_status(&app->security, status);
    kv_warnings_fill_status(&app->warnings, app->node, identity, status);
}

static void on_usage(void *arg, Kv__UsageReportResult *usage)
{
    kv_usage_fill_report(((struct app *)arg)->server, usage);
}

static void on_worked(void *arg, uint64_t identity, uint64_t work, uint64_t age_ms)
{
    const struct kv_usage_work done = {identity, work, age_ms, (uint64_t)kv_process_unix_ms(NULL)};
    struct kv_server *server = ((struct app *)arg)->server;

    if (server) {
        kv_usage_book_work(server, &done);
    }
}

static void on_vitals(void *arg, uint64_t from_id, const struct Kv__Vitals *report, uint64_t now_ms)
{
    kv_vitals_receive(&((struct app *)arg)->vitals, from_id, report, now_ms);
}

static int on_question(void *arg, struct kv_slice question, struct kv_buf *answer)
{
    return kv_server_on_question(((struct app *)arg)->server, question, answer);
}

static int on_link_call(void *arg, struct kv_link_call *call)
{
    return kv_links_call(&((struct app *)arg)->links, call);
}

static const struct kv_node_ops node_ops = {
    .reply = on_reply,
    .reply_packed = on_reply_packed,
    .reply_long = on_reply_long,
    .stream_item = on_stream_item,
    .stream_shared = on_stream_shared,
    .stream_has_room = stream_has_room,
    .reply_room = reply_room,
    .fatal = on_fatal,
    .stopped = on_stopped,
    .changed = on_changed,
    .time_ms = kv_process_unix_ms,
    .clients = on_status,
    .usage = on_usage,
    .worked = on_worked,
    .vitals = on_vitals,
    .question = on_question,
    .link_call = on_link_call,
};

/* ---------------------------------------------------------------- the loop */

static void on_signal(uv_signal_t *handle, int number)
{
    struct app *app = handle->data;

    if (app->stopping) {
        KV_LOG(WARN, "kvd", "stopped_at_once", "signal=%d", number);
        kv_log_exit(EXIT_STOPPED);
    }
    app->stopping = true;
    KV_LOG(INFO, "kvd", "stopping", "signal=%d", number);
    sd_notify(0, "STOPPING=1");
    kv_server_end_calls(app->server);
    kv_node_stop(app->node);
}

static void on_hangup(uv_signal_t *handle, int number)
{
    struct app *app = handle->data;

    KV_LOG(INFO, "kvd", "reloading", "signal=%d", number);
    kv_security_reload(&app->security);
}

static void on_server_stopped(void *arg)
{
    struct app *app = arg;

    app->server_stopped = true;
    uv_stop(&app->loop);
}

/* The end of each turn of the loop. */
static void on_check(uv_check_t *check)
{
    struct app *app = check->data;

    uv_idle_stop(&app->turn_due);
    kv_memory_turn(&app->memory, app->node, uv_now(&app->loop));
    kv_server_gather(app->server);
    kv_node_turn(app->node);
    /* So the other nodes work while this one writes to its clients. */
    kv_transport_flush(app->transport);
    kv_users_host_turn(&app->users, app->node);
    /* What changes without a notice, as a setting by another node's client, is soon told too. */
    if (kv_server_wants_status(app->server) || app->publish_due ||
        kv_machine_version(kv_node_machine(app->node)) != app->published_version ||
        uv_now(&app->loop) - app->published_ms >= PUBLISH_INTERVAL_MS) {
        publish(app);
    }
    if (app->was_serving) {
        kv_shard_file_turn(&app->shard_file, app->node);
    }
    kv_server_flush(app->server);
    kv_turn_cpu_note(&app->turn_cpu, now_ns());
    if (app->node_stopped) {
        app->node_stopped = false;
        kv_server_stop(app->server, on_server_stopped, app);
    }
}

static int start_loop(struct app *app)
{
    int rv = uv_loop_init(&app->loop);

    if (rv != 0) {
        return rv;
    }
    uv_timer_init(&app->loop, &app->timer);
    uv_check_init(&app->loop, &app->check);
    uv_idle_init(&app->loop, &app->turn_due);
    uv_signal_init(&app->loop, &app->sigterm);
    uv_signal_init(&app->loop, &app->sigint);
    app->timer.data = app->check.data = app->sigterm.data = app->sigint.data = app;
    /* A SIGHUP during the start waits for the loop. */
    uv_signal_init(&app->loop, &app->sighup);
    app->sighup.data = app;
    return uv_signal_start(&app->sighup, on_hangup, SIGHUP);
}

/* ---------------------------------------------------------------- wiring */

static int open_ports(struct app *app, struct kv_error *ret_error)
{
    const struct kv_config *config = &app->config;
    int status = kv_ports_open_client(
        config, &app->security, app->descriptors.over_limit, &app->loop, &app->server, ret_error);

    if (status == 0) {
        kv_server_set_status_source(app->server, get_http_status, app);
        app->warnings.server = app->server;
    }
    if (status == 0 && config->listen_http[0]) {
        status = kv_http_open(&(struct kv_http_options){.loop = &app->loop,
                                                        .listen = config->listen_http,
                                                        .version = KVD_VERSION,
                                                        .server = app->server,
                                                        .security = app->security.net,
                                                        .vitals = &app->vitals,
                                                        .get_status = get_http_status,
                                                        .arg = app,
                                                        .max_connections = app->descriptors.http},
                              &app->http,
                              ret_error);
    }
    return status;
}

static struct kv_transport_tls peer_tls(const struct app *app)
{
    return (struct kv_transport_tls){
        app->config.peer_tls, app->security.net.peer_keeper, app->security.net.pool};
}

static int open_transport(struct app *app, struct kv_error *ret_error)
{
    return kv_transport_open(
        &(struct kv_transport_options){
            .loop = &app->loop,
            .cluster_id = app->config.cluster_id,
            .node_id = app->config.node_id,
            .listen = app->config.listen_peer,
            .client_address = app->addresses.client,
            .redis_address = app->addresses.redis,
            .sentinel_port = app->addresses.sentinel_port,
            .machine_version = KV_MACHINE_VERSION,
            .compress = app->config.peer_compression,
            .bulk_bytes_per_s = app->config.snapshot_bytes_per_s,
            .accepted_max = app->descriptors.peers,
            .tls = peer_tls(app),
            .open_to = app->security.net.open_to,
            .random = clock_random,
            .random_arg = app,
        },
        &app->transport,
        ret_error);
}

static int open_node(struct app *app, struct kv_error *ret_error)
{
    struct kv_env env = {
        .disk = kv_disk_posix_disk(app->disk),
        .log_worker = kv_worker_of(app->log_worker),
        .overlap_worker = kv_worker_of(app->overlap_worker),
        .file_worker = kv_worker_of(app->file_worker),
        .snapshot_worker = kv_worker_of(app->snapshot_worker),
        .read_worker = kv_worker_of(app->read_worker),
        .net = kv_transport_net(app->transport),
        .clock = {&clock_ops, app},
        .run_both = kv_worker_run_both,
        .on_loading = kv_loading_follow,
        .on_loading_arg = &app->loading,
    };
    struct kv_node_member members[KV_MEMBERS_MAX];
    struct kv_node_options options = {
        .cluster_id = app->config.cluster_id,
        .derive_cluster_id = app->config.given_cluster_id == 0,
        .cluster_name = app->config.cluster,
        .node_id = app->config.node_id,
        .members = members,
        .n_members = app->config.n_members,
        .joined_cluster_id = app->membership.cluster_id,
        .peer_address = app->addresses.peer[0] ? app->addresses.peer : NULL,
        .name = app->config.etcd_name[0] ? app->config.etcd_name : NULL,
        .seeds = app->config.join,
        .may_rejoin = app->config.rejoin,
        .client_address = app->addresses.client,
        .redis_address = app->addresses.redis,
        .version = KVD_VERSION,
        .election_timeout_ms = (unsigned)app->config.election_timeout_ms,
        .heartbeat_ms = (unsigned)app->config.heartbeat_ms,
        .wal_segment_bytes = app->config.wal_segment_bytes,
        .snapshot_log_bytes = app->config.snapshot_log_bytes,
        .max_data_bytes = kv_process_data_limit(&app->config),
        .entry_cache_bytes = kv_budget_bound(KV_ENTRY_CACHE_BYTES_MAX, KV_BUDGET_BUFFER_SHARE),
        .cache_prefix = app->config.speaks_memcached ? app->config.memcached_prefix : NULL,
        .root_verifier = app->users.root_verifier[0] ? app->users.root_verifier : NULL,
        .is_sharded = app->config.sharded,
        .is_redis_wide = app->config.redis_wide,
        .backup_bytes_per_s = app->config.snapshot_bytes_per_s,
        .script_observer = kv_server_script_observer(app->server),
        .activity_ops = &kv_server_activity_ops,
        .activity_arg = app->server,
        .ops = &node_ops,
        .arg = app,
    };

    for (size_t i = 0; i < app->config.n_members; i++) {
        members[i] =
            (struct kv_node_member){app->config.members[i].id, app->config.members[i].address};
    }
    memcpy(options.token_secret, app->users.token_secret, sizeof options.token_secret);
    app->loading =
        (struct kv_loading){.loop = &app->loop, .config = &app->config, .server = app->server};
    return kv_node_open(&options, &env, &app->node, ret_error);
}

static int announce_ports(const struct app *app, struct kv_error *ret_error)
{
    const struct kv_ports ports = {.server = app->server,
                                   .peer = kv_transport_port(app->transport),
                                   .http = app->http ? kv_http_port(app->http) : 0};

    return kv_ports_announce(&app->config, &ports, ret_error);
}

/* The TLS files, the data directory and the client ports; the exit code in case of an error. */
static int open_outside(struct app *app, struct kv_error *ret_error)
{
    int status = kv_member_refuse_etcd(app->config.data_dir, ret_error);
    struct kv_disk disk;

    status =
        status ? status : kv_security_open(&app->security, &app->config, &app->loop, ret_error);
    if (status != 0) {
        return exit_code_of(status);
    }
    if (kv_disk_posix_open(app->config.data_dir, &app->disk, ret_error) != 0) {
        return EXIT_CANNOT_START;
    }
    disk = kv_disk_posix_disk(app->disk);
    kv_security_choose_open_to(&app->security, &app->config, &disk);
    if (open_ports(app, ret_error) != 0) {
        return EXIT_CANNOT_START;
    }
    kv_addresses_choose_client(&app->addresses, &app->config, app->server);
    app->storage_failed = kv_security_mark(&app->security, &disk, ret_error) != 0;
    return app->storage_failed ? EXIT_CANNOT_START : EXIT_STOPPED;
}

static bool start_workers(struct app *app)
{
    uv_loop_t *loop = &app->loop;

    return kv_worker_start_urgent(loop, "log", 1, &app->log_worker) == 0 &&
           kv_worker_start_urgent(loop, "overlap", KV_WAL_WRITES_MAX, &app->overlap_worker) == 0 &&
           kv_worker_start(loop, "file", &app->file_worker) == 0 &&
           kv_worker_start(loop, "snapshot", &app->snapshot_worker) == 0 &&
           kv_worker_start(loop, "read", &app->read_worker) == 0;
}

/* Everything up to serving; the exit code in case of an error. */
static int start(struct app *app, struct kv_error *ret_error)
{
    struct kv_newcomer newcomer;
    int status;

    if (kv_process_starts() != 0 || start_loop(app) != 0) {
        (void)!kv_error_set(
            ret_error, KV_IO, "cannot create the event loop: no thread or memory is left");
        return EXIT_CANNOT_START;
    }
    status = open_outside(app, ret_error);
    if (status != EXIT_STOPPED) {
        return status;
    }
    newcomer = (struct kv_newcomer){app->addresses.client, app->random, peer_tls(app)};
    status = kv_member_join(&app->config, app->disk, &newcomer, &app->membership, ret_error);
    if (status != 0) {
        app->storage_failed = status == KV_IO;
        return exit_code_of(status);
    }
    if (open_transport(app, ret_error) != 0) {
        return EXIT_CANNOT_START;
    }
    if (app->config.join[0] && !app->membership.is_new) {
        status = kv_member_check_cluster(
            &app->config, app->disk, app->transport, &app->membership, ret_error);
        if (status != 0) {
            return exit_code_of(status);
        }
    }
    kv_addresses_choose_peer(&app->addresses, &app->config, kv_transport_port(app->transport));
    if (!start_workers(app)) {
        (void)!kv_error_set(ret_error, KV_IO, "cannot start the worker threads");
        return EXIT_CANNOT_START;
    }
    status = open_node(app, ret_error);
    if (status != 0) {
        app->storage_failed = status == KV_IO;
        return exit_code_of(status);
    }
    app->links =
        (struct kv_links){&app->loop, &app->config, app->addresses.client, app->node, NULL};
    kv_deaths_watch(app->config.data_dir, app->node);
    publish(app);
    kv_users_host_start(&app->users,
                        &(struct kv_users_host_parts){&app->config,
                                                      &app->security.net,
                                                      app->server,
                                                      app->transport,
                                                      kv_disk_posix_disk(app->disk)},
                        app->node);
    app->shard_file = (struct kv_shard_file){.disk = kv_disk_posix_disk(app->disk),
                                             .worker = kv_worker_of(app->file_worker),
                                             .server = app->server};
    kv_shard_file_start(&app->shard_file, app->node);
    if (kv_server_start(app->server, app->node, ret_error) != 0 ||
        announce_ports(app, ret_error) != 0) {
        return EXIT_CANNOT_START;
    }
    uv_check_start(&app->check, on_check);
    uv_signal_start(&app->sigterm, on_signal, SIGTERM);
    uv_signal_start(&app->sigint, on_signal, SIGINT);
    kv_process_started();
    kv_node_turn(app->node);
    return EXIT_STOPPED;
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle)) {
        uv_close(handle, NULL);
    }
}

/* An orderly end, after the clients have gone. The ports close before any wait for the disk. */
static void stop(struct app *app)
{
    kv_http_close(app->http);
    uv_check_stop(&app->check);
    kv_transport_close(app->transport, NULL, NULL);
    if (kv_node_is_stalled(app->node)) {
        KV_LOG(WARN, "kvd", "stop_waits_for_disk", "directory=%s", app->config.data_dir);
    }
    kv_users_host_stop(&app->users);
    kv_security_close(&app->security);
    kv_worker_stop(app->log_worker);
    kv_worker_stop(app->overlap_worker);
    kv_worker_stop(app->file_worker);
    kv_worker_stop(app->snapshot_worker);
    kv_worker_stop(app->read_worker);
    kv_links_close(&app->links);
    kv_node_close(app->node);
    app->node = NULL;
    uv_walk(&app->loop, close_handle, NULL);
    uv_run(&app->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&app->loop);
    kv_server_free(app->server);
    kv_shard_file_deinit(&app->shard_file);
    kv_security_free(&app->security);
    kv_disk_posix_close(app->disk);
}

static void prepare_process(struct app *app)
{
    signal(SIGPIPE, SIG_IGN);
    kv_memory_init(&app->memory, kv_process_budget(&app->config));
    if (!app->config.core_dumps) {
        kv_process_forbid_core_dumps();
    }
    kv_warnings_init(&app->warnings, &app->config, &app->security);
    app->descriptors = kv_process_raise_descriptors(&app->config);
    if (getrandom(&app->random, sizeof app->random, 0) != (ssize_t)sizeof app->random ||
        app->random == 0) {
        app->random = now_ns() | 1;
    }
}

static void warn(void *arg, const char *warning)
{
    (void)arg;
    KV_LOG(WARN, "config", "unwise", "warning=\"%s\"", warning);
}

/* -1: go on. */
static int only_tell(const struct kv_config *config, enum kv_config_action action)
{
    switch (action) {
    case KV_CONFIG_HELP:
        kv_config_print_help(stdout);
        return EXIT_STOPPED;
    case KV_CONFIG_VERSION:
        printf("kvd %s\n", KVD_VERSION);
        return EXIT_STOPPED;
    case KV_CONFIG_CHECK:
        kv_config_print(config, stdout);
        kv_config_warn(config, warn, NULL);
        kv_users_host_warn(config, NULL);
        return EXIT_STOPPED;
    case KV_CONFIG_RUN:
        break;
    }
    return -1;
}

int main(int argc, char **argv)
{
    static struct app app;
    struct kv_error error = {0};
    enum kv_config_action action;
    int code;

    kv_standard_streams_open();
    code = kv_tools_main(argc, argv);
    code = code >= 0 ? code : kv_config_etcd_main(argc, argv);
    if (code >= 0) {
        return code;
    }
    code = kv_config_load(argc, argv, environ, &app.config, &action, &error);
    kv_log_set_json(code == 0 && strcmp(app.config.log_format, "json") == 0);
    if (code != 0 || (action == KV_CONFIG_CHECK && kv_security_check(&app.config, &error) != 0) ||
        ((action == KV_CONFIG_CHECK || action == KV_CONFIG_RUN) &&
         kv_users_host_read(&app.users, &app.config, &error) != 0)) {
        kv_log_say("kvd: %s", error.message);
        return EXIT_USAGE;
    }
    code = only_tell(&app.config, action);
    if (code >= 0 && (fflush(stdout) != 0 || ferror(stdout))) {
        kv_log_say("kvd: cannot write the output: %s", strerror(errno));
        return EXIT_CANNOT_START;
    }
    if (code >= 0) {
        return code;
    }
    kv_log_start(app.config.level);
    kv_config_warn(&app.config, warn, NULL);
    app.argv = argv;
    prepare_process(&app);
    code = start(&app, &error);
    if (code != EXIT_STOPPED) {
        kv_log_say("kvd: %s", error.message);
        if (app.storage_failed) {
            kv_process_explain_data_dir(&app.config, kv_disk_posix_disk(app.disk));
        }
        /* Threads may be running; there is nothing to save. */
        fflush(NULL);
        kv_log_exit(code);
    }
    uv_run(&app.loop, UV_RUN_DEFAULT);
    stop(&app);
    KV_LOG(INFO, "kvd", "stopped", "exit_code=%d", EXIT_STOPPED);
    return EXIT_STOPPED;
}
