/* kvctl's commands on nodes. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/admin/wait.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/screen.h"
#include "client/kvctl/config/config.h"
#include "client/lib/blocking.h"
#include "common/text/spelling.h"
#include "proto/shards/link.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

static bool is_of_data_limit(const char *warning)
{
    return strstr(warning, "the store ") || strstr(warning, "data-limit");
}

void kvctl_warn_of_data_limit(struct kvctl *kvctl, struct kv_client *client, const char *who)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;

    if (kv_status(client, &options, &info, NULL) < 0) {
        return;
    }
    fflush(kvctl->out);
    for (size_t i = 0; i < info.n_warnings; i++) {
        if (is_of_data_limit(info.warnings[i])) {
            kvctl_tell(kvctl, who, "warning", info.warnings[i]);
        }
    }
    kv_node_info_free(&info);
}

/* ---------------------------------------------------------------- each endpoint by itself */

/* Prints what one endpoint said, or why it said nothing. */
/* Asks one node, and prints a line or the further members of its object. An enum kvctl_exit. */
typedef int (*endpoint_fn)(struct kvctl *kvctl,
                           struct kvctl_out *out,
                           const char *endpoint,
                           struct kv_client *client);

static int for_each_endpoint(struct kvctl *kvctl, endpoint_fn fn)
{
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kvctl_endpoints endpoints;
    int exit_code = kvctl_list_endpoints(kvctl, &endpoints);

    if (exit_code != KVCTL_OK) {
        return exit_code;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_begin_list(&out, "nodes");
    for (size_t i = 0; i < endpoints.n; i++) {
        struct kv_client *client;
        int code = kvctl_open(kvctl, endpoints.addresses[i], &client);

        if (code != KVCTL_OK) {
            exit_code = code;
            break;
        }
        kvctl_out_begin(&out, NULL);
        kvctl_out_string(&out, "endpoint", endpoints.addresses[i]);
        code = fn(kvctl, &out, endpoints.addresses[i], client);
        kvctl_out_end(&out);
        exit_code = code == KVCTL_OK ? exit_code : code;
        kv_client_close(client);
    }
    kvctl_out_end_list(&out);
    kvctl_out_end(&out);
    return exit_code;
}

/* Returns the exit code. */
static int print_endpoint_error(struct kvctl *kvctl,
                                struct kvctl_out *out,
                                const char *endpoint,
                                const struct kv_error *error)
{
    if (kvctl->args.format == KVCTL_JSON) {
        kvctl_out_string(out, "error", error->message);
    } else if (kvctl->in_table) {
        /* A cell would cut the reason. */
        fprintf(kvctl->out, "%s\tfailed\n", endpoint);
        fprintf(kvctl->err, "%s: %s\n", endpoint, error->message);
    } else {
        fprintf(kvctl->out, "%s: %s\n", endpoint, error->message);
    }
    return kvctl_is_denied(error->status) ? KVCTL_REFUSED : KVCTL_UNAVAILABLE;
}

static void write_security(struct kvctl_out *out, const Kv__StatusResult *status)
{
    kvctl_out_string(out, "auth", kvctl_mode_name(status->auth_mode));
    if (status->tls_expires_at_ms != 0) {
        kvctl_out_i64(out, "tls_expires_at_ms", status->tls_expires_at_ms);
        kvctl_out_u64(out, "tls_lifetime_ms", status->tls_lifetime_ms);
    }
    kvctl_out_begin_list(out, "warnings");
    for (size_t i = 0; i < status->n_warnings; i++) {
        kvctl_out_string(out, NULL, status->warnings[i]);
    }
    kvctl_out_end_list(out);
}

/* Warnings go to standard error: scripts read one line for each endpoint. */
static void
print_warnings(struct kvctl *kvctl, const char *endpoint, const Kv__StatusResult *status)
{
    for (size_t i = 0; i < status->n_warnings; i++) {
        fflush(kvctl->out);
        kvctl_tell(kvctl, endpoint, "warning", status->warnings[i]);
    }
}

/* Ends the node's line. */
static void
print_security(struct kvctl *kvctl, const char *endpoint, const Kv__StatusResult *status)
{
    const time_t expires_s = (time_t)(status->tls_expires_at_ms / 1000);
    char date[sizeof "2026-12-24T17:15:00Z"];
    struct tm utc;

    if (status->auth_mode != KV__AUTH_MODE__AUTH_OFF) {
        fprintf(kvctl->out, ", auth %s", kvctl_mode_name(status->auth_mode));
    }
    if (expires_s != 0 && gmtime_r(&expires_s, &utc) &&
        strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", &utc) > 0) {
        fprintf(kvctl->out, ", certificate expires %s", date);
    }
    fputc('\n', kvctl->out);
    print_warnings(kvctl, endpoint, status);
}

static void write_memory(struct kvctl_out *out, const Kv__StatusResult *status)
{
    kvctl_out_u64(out, "memory_limit_bytes", status->memory_limit_bytes);
    kvctl_out_u64(out, "resident_bytes", status->resident_bytes);
    kvctl_out_u64(out, "data_room_bytes", status->data_room_bytes);
    kvctl_out_begin(out, "memory");
    for (size_t i = 0; i < status->n_memory; i++) {
        kvctl_out_name(out, status->memory[i]->name);
        kvctl_out_u64(out, NULL, status->memory[i]->bytes);
    }
    kvctl_out_end(out);
}

static void write_info(struct kvctl_out *out, const struct kv_node_info *info)
{
    const Kv__StatusResult *status = ((const Kv__Reply *)info->memory)->status;
    char cluster_id[17];

    snprintf(cluster_id, sizeof cluster_id, "%016" PRIx64, info->cluster_id);
    kvctl_out_u64(out, "node_id", info->node_id);
    kvctl_out_string(out, "cluster_id", cluster_id);
    kvctl_out_u64(out, "leader_id", info->leader_id);
    kvctl_out_string(out, "leader_address", info->leader_address);
    kvctl_out_string(out, "role", info->role);
    kvctl_out_string(out, "state", info->state);
    kvctl_out_string(out, "version", info->version);
    kvctl_out_u64(out, "term", info->term);
    kvctl_out_u64(out, "commit_index", info->commit_index);
    kvctl_out_u64(out, "applied_index", info->applied_index);
    kvctl_out_u64(out, "last_index", info->last_index);
    kvctl_out_i64(out, "revision", info->revision);
    kvctl_out_i64(out, "oldest_revision", info->oldest_revision);
    kvctl_out_u64(out, "keys", info->keys);
    kvctl_out_u64(out, "data_bytes", info->data_bytes);
    kvctl_out_u64(out, "wal_bytes", info->wal_bytes);
    kvctl_out_u64(out, "connections", info->connections);
    kvctl_out_u64(out, "uptime_ms", info->uptime_ms);
    kvctl_out_i64(out, "cluster_time_ms", info->cluster_time_ms);
    kvctl_out_u64(out, "machine_version", info->machine_version);
    kvctl_out_u64(out, "snapshot_index", info->snapshot_index);
    kvctl_out_u64(out, "snapshot_bytes", info->snapshot_bytes);
    kvctl_out_u64(out, "snapshot_fetch_index", info->snapshot_fetch_index);
    kvctl_out_u64(out, "snapshot_fetch_bytes", info->snapshot_fetch_bytes);
    kvctl_out_u64(out, "history_bytes", info->history_bytes);
    kvctl_out_u64(out, "sessions", info->sessions);
    kvctl_out_u64(out, "session_bytes", info->session_bytes);
    kvctl_out_u64(out, "used_bytes", info->used_bytes);
    kvctl_out_u64(out, "data_limit_bytes", info->data_limit_bytes);
    kvctl_out_u64(out, "leases", info->leases);
    kvctl_out_u64(out, "topics", info->topics);
    kvctl_out_u64(out, "watches", info->watches);
    kvctl_out_u64(out, "subscriptions", info->subscriptions);
    kvctl_out_u64(out, "watches_behind", info->watches_behind);
    kvctl_out_u64(out, "active_machine_version", status->active_machine_version);
    kvctl_out_string(out, "upgrade_waits", status->upgrade_waits);
    kvctl_out_u64(out, "cache_keys", info->cache_keys);
    kvctl_out_u64(out, "evictions", info->evictions);
    if (status->shard_mode != KV__SHARD_MODE__SHARDS_OFF) {
        kvctl_out_u64(out, "shard", status->shard);
    }
    write_memory(out, status);
    write_security(out, status);
}

static void print_info_row(FILE *out, const char *endpoint, const struct kv_node_info *info)
{
    fprintf(out,
            "%s\t%" PRIu64 "\t%s\t%s\t%" PRIu64 "\t%" PRId64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64
            "\t%s\n",
            endpoint,
            info->node_id,
            info->role,
            info->state,
            info->leader_id,
            info->revision,
            info->keys,
            info->used_bytes,
            info->term,
            info->version);
}

static void print_info(struct kvctl *kvctl, const char *endpoint, const struct kv_node_info *info)
{
    const Kv__StatusResult *status = ((const Kv__Reply *)info->memory)->status;

    if (kvctl->in_table) {
        print_info_row(kvctl->out, endpoint, info);
        print_warnings(kvctl, endpoint, status);
        return;
    }
    fprintf(kvctl->out,
            "%s: node %" PRIu64 ", %s, %s, leader %" PRIu64 "%s%s, term %" PRIu64
            ", revision %" PRId64 ", %" PRIu64 " keys, applied %" PRIu64 " of %" PRIu64
            ", snapshot %" PRIu64,
            endpoint,
            info->node_id,
            info->role,
            info->state,
            info->leader_id,
            info->leader_address[0] ? " at " : "",
            info->leader_address,
            info->term,
            info->revision,
            info->keys,
            info->applied_index,
            info->last_index,
            info->snapshot_index);
    fprintf(kvctl->out, ", %" PRIu64, info->used_bytes);
    if (info->data_limit_bytes > 0) {
        fprintf(kvctl->out, " of %" PRIu64, info->data_limit_bytes);
    }
    fprintf(kvctl->out,
            " bytes used, %" PRIu64 " leases, %" PRIu64 " watches, %" PRIu64 " topics, up %" PRIu64
            " s, version %s",
            info->leases,
            info->watches,
            info->topics,
            info->uptime_ms / 1000,
            info->version);
    if (status->shard != 0) {
        fprintf(kvctl->out, ", shard %u", status->shard);
    }
    if (info->evictions > 0) {
        fprintf(kvctl->out, ", %" PRIu64 " keys evicted", info->evictions);
    }
    if (status->upgrade_waits[0]) {
        fprintf(kvctl->out,
                ", machine version %" PRIu64 " of %" PRIu64 " (%s)",
                status->active_machine_version,
                info->machine_version,
                status->upgrade_waits);
    }
    print_security(kvctl, endpoint, status);
}

static int status_of(struct kvctl *kvctl,
                     struct kvctl_out *out,
                     const char *endpoint,
                     struct kv_client *client)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;
    struct kv_error error;

    if (kv_status(client, &options, &info, &error) < 0) {
        return print_endpoint_error(kvctl, out, endpoint, &error);
    }
    if (out->format == KVCTL_JSON) {
        write_info(out, &info);
    } else if (!kvctl->args.set[KVCTL_OUTPUT] && kvctl_screen_width(kvctl->out) > 0) {
        const Kv__StatusResult *status = ((const Kv__Reply *)info.memory)->status;

        kvctl_show_status(kvctl->out, endpoint, status);
        print_warnings(kvctl, endpoint, status);
    } else {
        print_info(kvctl, endpoint, &info);
    }
    kv_node_info_free(&info);
    return KVCTL_OK;
}

int kvctl_run_status(struct kvctl *kvctl)
{
    return for_each_endpoint(kvctl, status_of);
}

/* A restored shard gets only a warning: scripts wait for its health before they repair it. */
static int check_shard(struct kvctl *kvctl,
                       struct kv_client *client,
                       const char *who,
                       struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Reply *reply = NULL;
    const bool is_stopped =
        kvctl_ask_shard(client, &options, &reply, ret_error) == 0 && reply->shard_get->needs_repair;
    int status = 0;

    if (is_stopped && reply->shard_get->is_replaced) {
        status = kv_error_set(ret_error, KV_MOVED, "this shard %s", kv_shard_stop_text(true));
    } else if (is_stopped) {
        kvctl_print_line(kvctl->err, "%s: warning: this shard %s", who, kv_shard_stop_text(false));
    }
    kv_reply_free(reply);
    return status;
}

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Returns why no write can commit, or NULL. */
static const char *obstacle_to_writes(const struct kv_node_info *info)
{
    for (size_t i = 0; i < info->n_warnings; i++) {
        if (starts_with(info->warnings[i], "no write can commit")) {
            return info->warnings[i];
        }
    }
    return strcmp(info->role, "leader") == 0 && strcmp(info->state, "no-space") == 0
               ? "no write that adds data can commit: the disks are at their reserve"
               : NULL;
}

/* A node answers reads also with a full store, and beside stalled disks. */
static void warn_of_health(struct kvctl *kvctl,
                           struct kvctl_out *out,
                           const char *endpoint,
                           const struct kv_node_info *info)
{
    size_t n = 0;

    fflush(kvctl->out);
    for (size_t i = 0; i < info->n_warnings; i++) {
        const char *warning = info->warnings[i];

        if (is_of_data_limit(warning) || starts_with(warning, "the disk of node") ||
            warning == obstacle_to_writes(info)) {
            if (n++ == 0) {
                kvctl_out_begin_list(out, "warnings");
            }
            kvctl_out_string(out, NULL, warning);
            kvctl_print_line(kvctl->err, "%s: warning: %s", endpoint, warning);
        }
    }
    if (n > 0) {
        kvctl_out_end_list(out);
    }
}

/* info: NULL if the node has refused to give it. */
static int check_health(struct kvctl *kvctl,
                        struct kv_client *client,
                        const char *endpoint,
                        const struct kv_node_info *info,
                        struct kv_error *ret_error)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    int64_t revision;

    /* Such a node would send the read to the leader, which would answer it. */
    if (info && strcmp(info->state, "disk-stalled") == 0) {
        return kv_error_set(ret_error, KV_NO_LEADER, "its disk is stalled, so it serves no reads");
    }
    if (info && kvctl->args.set[KVCTL_WRITES] && obstacle_to_writes(info)) {
        return kv_error_set(ret_error, KV_BUSY, "%s", obstacle_to_writes(info));
    }
    /* Any read will do: that it is answered shows a majority. */
    source.client = client;
    if (kvctl_fetch_revision(&source, &revision, ret_error) < 0) {
        return ret_error->status;
    }
    return check_shard(kvctl, client, endpoint, ret_error);
}

static int health_of(struct kvctl *kvctl,
                     struct kvctl_out *out,
                     const char *endpoint,
                     struct kv_client *client)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;
    struct kv_error error;
    const bool has_info = kv_status(client, &options, &info, &error) >= 0;
    int exit_code = KVCTL_OK;

    if (!has_info && (!kvctl_is_denied(error.status) || kvctl->args.set[KVCTL_WRITES])) {
        return print_endpoint_error(kvctl, out, endpoint, &error);
    }
    if (check_health(kvctl, client, endpoint, has_info ? &info : NULL, &error) < 0) {
        exit_code = print_endpoint_error(kvctl, out, endpoint, &error);
    } else if (out->format == KVCTL_JSON) {
        kvctl_out_bool(out, "healthy", true);
    } else {
        fprintf(out->file, kvctl->in_table ? "%s\thealthy\n" : "%s: healthy\n", endpoint);
    }
    if (has_info) {
        warn_of_health(kvctl, out, endpoint, &info);
        kv_node_info_free(&info);
    }
    return exit_code;
}

int kvctl_run_health(struct kvctl *kvctl)
{
    return for_each_endpoint(kvctl, health_of);
}

/* ---------------------------------------------------------------- members */

static void print_member(struct kvctl *kvctl, struct kvctl_out *out, const struct kv_member *member)
{
    if (out->format == KVCTL_JSON) {
        kvctl_out_begin(out, NULL);
        kvctl_out_u64(out, "node_id", member->node_id);
        kvctl_out_string(out, "peer_address", member->peer_address);
        kvctl_out_string(out, "client_address", member->client_address);
        kvctl_out_string(out, "role", member->role);
        kvctl_out_bool(out, "leader", member->leader);
        kvctl_out_bool(out, "reachable", member->reachable);
        kvctl_out_u64(out, "match_index", member->match_index);
        kvctl_out_end(out);
        return;
    }
    if (kvctl->in_table) {
        fprintf(out->file,
                "%" PRIu64 "\t%s\t%s\t%s\t%s\n",
                member->node_id,
                member->role,
                !member->reachable ? "unreachable"
                : member->leader   ? "leader"
                                   : "reachable",
                member->peer_address,
                member->client_address);
        return;
    }
    fprintf(out->file,
            "node %" PRIu64 ": peer %s, client %s, %s%s%s\n",
            member->node_id,
            member->peer_address,
            member->client_address[0] ? member->client_address : "unknown",
            member->role,
            member->leader ? ", leader" : "",
            member->reachable ? "" : ", unreachable");
}

int kvctl_run_member_list(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kv_member_list list;
    struct kv_error error;

    if (kv_member_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_out_begin_list(&out, NULL);
    for (size_t i = 0; i < list.n_members; i++) {
        print_member(kvctl, &out, &list.members[i]);
    }
    kvctl_out_end_list(&out);
    kv_member_list_free(&list);
    return KVCTL_OK;
}

struct take {
    struct kvctl_wait wait;
    const char *endpoint;
};

static bool look_at_take(void *arg)
{
    struct take *take = arg;

    kvctl_wait_show_node(&take->wait, take->endpoint);
    return kvctl_interrupted();
}

static int take_snapshot_of(struct kvctl *kvctl,
                            struct kvctl_out *out,
                            const char *endpoint,
                            struct kv_client *client)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct take take = {.endpoint = endpoint};
    struct kv_error error;
    uint64_t index;
    uint64_t bytes;
    int status;

    options.stop = look_at_take;
    options.stop_arg = &take;
    kvctl_wait_begin(&take.wait, kvctl);
    do {
        options.deadline_ms = kvctl_wait_deadline_ms(&take.wait);
        status = kv_snapshot_take(client, &options, &index, &bytes, &error);
    } while (kvctl_wait_asks_again(&take.wait, status));
    kvctl_wait_end(&take.wait);
    if (status < 0) {
        return print_endpoint_error(kvctl, out, endpoint, &error);
    }
    if (out->format == KVCTL_JSON) {
        kvctl_out_u64(out, "index", index);
        kvctl_out_u64(out, "bytes", bytes);
    } else {
        fprintf(out->file,
                "%s: snapshot at index %" PRIu64 ", %" PRIu64 " bytes\n",
                endpoint,
                index,
                bytes);
    }
    return KVCTL_OK;
}

int kvctl_run_snapshot_take(struct kvctl *kvctl)
{
    return for_each_endpoint(kvctl, take_snapshot_of);
}

int kvctl_run_leader_transfer(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    int64_t node_id = 0;

    if (kvctl->args.n_arguments == 1 &&
        !kvctl_parse_number(kvctl->args.arguments[0], 1, INT64_MAX, &node_id)) {
        return kvctl_usage(
            kvctl,
            "leader transfer: NODE must be the id of a node, a number above zero, not \"%.100s\"",
            kvctl->args.arguments[0]);
    }
    if (kv_leader_transfer(kvctl->client, (uint64_t)node_id, &options, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_print_done(kvctl);
    return KVCTL_OK;
}
