/* kvctl's commands on settings and nodes. */
#include "client/kvctl/admin/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/config/config.h"
#include "common/text/spelling.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* ---------------------------------------------------------------- settings */

static bool is_text(const struct kv_config_entry *entry)
{
    return strcmp(entry->unit, "text") == 0;
}

/* Without a zero byte at its end. */
static const char *text_of(const struct kv_config_entry *entry)
{
    return entry->text.size > 0 ? entry->text.data : "";
}

static void print_text_setting(struct kvctl *kvctl, const struct kv_config_entry *entry)
{
    const int size = (int)entry->text.size;

    if (kvctl->in_table) {
        fprintf(
            kvctl->out, "%s\t%.*s\ttext\t-\t%s\n", entry->name, size, text_of(entry), entry->help);
    } else if (kvctl->args.format == KVCTL_TEXT) {
        fprintf(kvctl->out,
                "%-16s %-12.*s text (at most %" PRIu64 " bytes): %s\n",
                entry->name,
                size,
                text_of(entry),
                entry->max,
                entry->help);
    } else {
        fprintf(kvctl->out, "%.*s\n", size, text_of(entry));
    }
}

static void print_setting(struct kvctl *kvctl, const struct kv_config_entry *entry, bool first)
{
    FILE *out = kvctl->out;

    if (is_text(entry) && kvctl->args.format != KVCTL_JSON) {
        print_text_setting(kvctl, entry);
        return;
    }
    if (kvctl->in_table) {
        fprintf(out,
                "%s\t%" PRIu64 "\t%s\t%" PRIu64 "\t%s\n",
                entry->name,
                entry->value,
                entry->unit,
                entry->default_value,
                entry->help);
        return;
    }
    switch (kvctl->args.format) {
    case KVCTL_TEXT:
        fprintf(out,
                "%-16s %-12" PRIu64 " %s (default %" PRIu64 ", %" PRIu64 "..%" PRIu64 "): %s\n",
                entry->name,
                entry->value,
                entry->unit,
                entry->default_value,
                entry->min,
                entry->max,
                entry->help);
        break;
    case KVCTL_JSON:
        fputs(first ? "[{\"name\":" : ",{\"name\":", out);
        kvctl_print_json_string(out, entry->name);
        fprintf(out,
                ",\"value\":%" PRIu64 ",\"default\":%" PRIu64 ",\"min\":%" PRIu64
                ",\"max\":%" PRIu64 ",\"unit\":",
                entry->value,
                entry->default_value,
                entry->min,
                entry->max);
        kvctl_print_json_string(out, entry->unit);
        if (is_text(entry)) {
            fputs(",\"text\":", out);
            kvctl_print_json_text(out, entry->text.data, entry->text.size);
        }
        fputs(",\"help\":", out);
        kvctl_print_json_string(out, entry->help);
        fputc('}', out);
        break;
    case KVCTL_VALUE:
        fprintf(out, "%" PRIu64 "\n", entry->value);
        break;
    }
}

int kvctl_run_config_list(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_config_list list;
    struct kv_error error;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    for (size_t i = 0; i < list.n_entries; i++) {
        print_setting(kvctl, &list.entries[i], i == 0);
    }
    if (kvctl->args.format == KVCTL_JSON) {
        fputs(list.n_entries ? "]\n" : "[]\n", kvctl->out);
    }
    kv_config_list_free(&list);
    return KVCTL_OK;
}

static void print_named(struct kvctl *kvctl, const char *name, uint64_t number)
{
    if (kvctl->args.format == KVCTL_JSON) {
        fprintf(kvctl->out, "{\"%s\":%" PRIu64 "}\n", name, number);
    } else {
        fprintf(kvctl->out, "%" PRIu64 "\n", number);
    }
}

static const struct kv_config_entry *find_setting(const struct kv_config_list *list,
                                                  const char *name)
{
    for (size_t i = 0; i < list->n_entries; i++) {
        if (strcmp(list->entries[i].name, name) == 0) {
            return &list->entries[i];
        }
    }
    return NULL;
}

static int get_text(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    const struct kv_config_entry *entry;
    struct kv_config_list list;
    struct kv_error error;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    entry = find_setting(&list, kvctl->args.arguments[0]);
    if (entry && kvctl->args.format == KVCTL_JSON) {
        fputs("{\"value\":", kvctl->out);
        kvctl_print_json_text(kvctl->out, entry->text.data, entry->text.size);
        fputs("}\n", kvctl->out);
    } else if (entry) {
        fprintf(kvctl->out, "%.*s\n", (int)entry->text.size, text_of(entry));
    }
    kv_config_list_free(&list);
    return KVCTL_OK;
}

int kvctl_run_config_get(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    uint64_t value;

    if (kv_config_get(kvctl->client, kvctl->args.arguments[0], &options, &value, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (strcmp(kvctl->args.arguments[0], "cache-prefix") == 0) {
        return get_text(kvctl);
    }
    print_named(kvctl, "value", value);
    return KVCTL_OK;
}

/* By the setting's unit, or a bare number of it. */
static bool parse_setting(const char *text, const char *unit, uint64_t *ret_value)
{
    int64_t number;

    if (kvctl_parse_number(text, 0, INT64_MAX, &number)) {
        *ret_value = (uint64_t)number;
        return true;
    }
    return (strcmp(unit, "ms") == 0 && kv_parse_time(text, ret_value) == 0) ||
           (strcmp(unit, "bytes") == 0 && kv_parse_size(text, ret_value) == 0);
}

/* "history-age: 10m", "topic-limit: 1000 topics". */
static void show_setting(FILE *out, const char *name, const char *unit, uint64_t value)
{
    char text[KV_AMOUNT_TEXT_BYTES];

    if (strcmp(unit, "ms") == 0) {
        fprintf(out, "%s: %s\n", name, kv_format_time(value, text));
    } else if (strcmp(unit, "bytes") == 0) {
        fprintf(out, "%s: %s\n", name, kv_format_size(value, text));
    } else {
        fprintf(out, "%s: %" PRIu64 " %s\n", name, value, unit);
    }
}

static int wrong_setting(struct kvctl *kvctl, const char *unit)
{
    const char *text = kvctl->args.arguments[1];
    const char *forms = strcmp(unit, "ms") == 0      ? KV_TIME_FORMS ", or a number of milliseconds"
                        : strcmp(unit, "bytes") == 0 ? KV_SIZE_FORMS ", or a number of bytes"
                                                     : "a whole number, 0 or more";

    return kvctl_usage(
        kvctl, "config set: %s must be %s, not \"%.100s\"", kvctl->args.arguments[0], forms, text);
}

/* Prints the node's warnings about the size of the store and its limit. A failure prints nothing.
 */
static void warn_of_data_limit(struct kvctl *kvctl, struct kv_client *client, const char *who)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;

    if (kv_status(client, &options, &info, NULL) < 0) {
        return;
    }
    fflush(kvctl->out);
    for (size_t i = 0; i < info.n_warnings; i++) {
        if (strstr(info.warnings[i], "the store ") || strstr(info.warnings[i], "data-limit")) {
            kvctl_print_line(kvctl->err, "%s: warning: %s", who, info.warnings[i]);
        }
    }
    kv_node_info_free(&info);
}

static int set_setting(struct kvctl *kvctl, const char *unit)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    const char *name = kvctl->args.arguments[0];
    struct kv_error error;
    uint64_t previous;
    uint64_t value;

    if (!parse_setting(kvctl->args.arguments[1], unit, &value)) {
        return wrong_setting(kvctl, unit);
    }
    if (kv_config_set(kvctl->client, name, value, &options, &previous, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    switch (kvctl->args.format) {
    case KVCTL_TEXT:
        fprintf(kvctl->out, "OK, was %" PRIu64 "\n", previous);
        show_setting(kvctl->out, name, unit, value);
        break;
    case KVCTL_JSON:
        fprintf(kvctl->out, "{\"previous\":%" PRIu64 ",\"value\":%" PRIu64 "}\n", previous, value);
        break;
    case KVCTL_VALUE:
        fprintf(kvctl->out, "%" PRIu64 "\n", previous);
        break;
    }
    /* A follower has applied the change when it has answered a read. */
    options.serializable = false;
    if (strcmp(name, "data-limit") == 0 &&
        kv_config_get(kvctl->client, name, &options, &value, &error) == 0) {
        warn_of_data_limit(kvctl, kvctl->client, "kvctl config set");
    }
    return KVCTL_OK;
}

/* entry: the setting as it was just before. */
static int set_text(struct kvctl *kvctl, const struct kv_config_entry *entry)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    const char *text = kvctl->args.arguments[1];
    const int size = (int)entry->text.size;
    struct kv_error error;

    if (kv_config_set_text(kvctl->client, entry->name, kv_bytes_str(text), &options, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    switch (kvctl->args.format) {
    case KVCTL_TEXT:
        fprintf(
            kvctl->out, "OK, was \"%.*s\"\n%s: \"%s\"\n", size, text_of(entry), entry->name, text);
        break;
    case KVCTL_JSON:
        fputs("{\"previous\":", kvctl->out);
        kvctl_print_json_text(kvctl->out, entry->text.data, entry->text.size);
        fputs(",\"value\":", kvctl->out);
        kvctl_print_json_string(kvctl->out, text);
        fputs("}\n", kvctl->out);
        break;
    case KVCTL_VALUE:
        fprintf(kvctl->out, "%.*s\n", size, text_of(entry));
        break;
    }
    return KVCTL_OK;
}

int kvctl_run_config_set(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_config_list list;
    struct kv_error error;
    const struct kv_config_entry *entry;
    uint64_t value;
    int code;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    entry = find_setting(&list, kvctl->args.arguments[0]);
    if (!entry &&
        kv_config_get(kvctl->client, kvctl->args.arguments[0], &options, &value, &error)) {
        /* The server names the settings that there are. */
        code = kvctl_fail(kvctl, &error);
    } else if (entry && is_text(entry)) {
        code = set_text(kvctl, entry);
    } else {
        code = set_setting(kvctl, entry ? entry->unit : "");
    }
    kv_config_list_free(&list);
    return code;
}

/* ---------------------------------------------------------------- each endpoint by itself */

/* Prints what one endpoint said, or why it said nothing. */
typedef void (*endpoint_fn)(struct kvctl *kvctl,
                            const char *endpoint,
                            struct kv_client *client,
                            bool first,
                            int *exit_code);

static int for_each_endpoint(struct kvctl *kvctl, endpoint_fn fn)
{
    struct kvctl_endpoints endpoints;
    int exit_code = kvctl_list_endpoints(kvctl, &endpoints);

    if (exit_code != KVCTL_OK) {
        return exit_code;
    }
    for (size_t i = 0; i < endpoints.n; i++) {
        struct kv_client *client;
        int code = kvctl_open(kvctl, endpoints.addresses[i], &client);

        if (code != KVCTL_OK) {
            return code;
        }
        fn(kvctl, endpoints.addresses[i], client, i == 0, &exit_code);
        kv_client_close(client);
    }
    return exit_code;
}

/* Returns the exit code. */
static int
print_endpoint_error(struct kvctl *kvctl, const char *endpoint, const struct kv_error *error)
{
    if (kvctl->args.format == KVCTL_JSON) {
        fputs("{\"endpoint\":", kvctl->out);
        kvctl_print_json_string(kvctl->out, endpoint);
        fputs(",\"error\":", kvctl->out);
        kvctl_print_json_string(kvctl->out, error->message);
        fputc('}', kvctl->out);
    } else if (kvctl->in_table) {
        /* A cell would cut the reason. */
        fprintf(kvctl->out, "%s\tfailed\n", endpoint);
        fprintf(kvctl->err, "%s: %s\n", endpoint, error->message);
    } else {
        fprintf(kvctl->out, "%s: %s\n", endpoint, error->message);
    }
    return kvctl_is_denied(error->status) ? KVCTL_REFUSED : KVCTL_UNAVAILABLE;
}

static void print_security_json(FILE *out, const Kv__StatusResult *status)
{
    fprintf(out, ",\"auth\":\"%s\"", kvctl_mode_name(status->auth_mode));
    if (status->tls_expires_at_ms != 0) {
        fprintf(out,
                ",\"tls_expires_at_ms\":%" PRId64 ",\"tls_lifetime_ms\":%" PRIu64,
                status->tls_expires_at_ms,
                status->tls_lifetime_ms);
    }
    fputs(",\"warnings\":[", out);
    for (size_t i = 0; i < status->n_warnings; i++) {
        fputs(i ? "," : "", out);
        kvctl_print_json_string(out, status->warnings[i]);
    }
    fputc(']', out);
}

/* Warnings go to standard error: scripts read one line for each endpoint. */
static void
print_warnings(struct kvctl *kvctl, const char *endpoint, const Kv__StatusResult *status)
{
    for (size_t i = 0; i < status->n_warnings; i++) {
        fflush(kvctl->out);
        fprintf(kvctl->err, "%s: warning: %s\n", endpoint, status->warnings[i]);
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

static void print_memory_json(FILE *out, const Kv__StatusResult *status)
{
    fprintf(out,
            ",\"memory_limit_bytes\":%" PRIu64 ",\"resident_bytes\":%" PRIu64
            ",\"data_room_bytes\":%" PRIu64 ",\"memory\":{",
            status->memory_limit_bytes,
            status->resident_bytes,
            status->data_room_bytes);
    for (size_t i = 0; i < status->n_memory; i++) {
        fputs(i ? "," : "", out);
        kvctl_print_json_string(out, status->memory[i]->name);
        fprintf(out, ":%" PRIu64, status->memory[i]->bytes);
    }
    fputc('}', out);
}

/* Only for people: scripts read one line for each endpoint. Parts below 1 MiB are left out. */
static void print_memory(struct kvctl *kvctl, const Kv__StatusResult *status)
{
    const char *separator = ": ";

    if (status->memory_limit_bytes == 0 || !isatty(fileno(kvctl->out))) {
        return;
    }
    fprintf(kvctl->out,
            "  memory %llu of %llu MiB",
            status->resident_bytes / KV_MIB,
            status->memory_limit_bytes / KV_MIB);
    for (size_t i = 0; i < status->n_memory; i++) {
        if (status->memory[i]->bytes >= KV_MIB) {
            fprintf(kvctl->out,
                    "%s%s %llu",
                    separator,
                    status->memory[i]->name,
                    status->memory[i]->bytes / KV_MIB);
            separator = ", ";
        }
    }
    fputc('\n', kvctl->out);
}

static void print_info_json(FILE *out, const char *endpoint, const struct kv_node_info *info)
{
    const Kv__StatusResult *status = ((const Kv__Reply *)info->memory)->status;

    fputs("{\"endpoint\":", out);
    kvctl_print_json_string(out, endpoint);
    fprintf(out,
            ",\"node_id\":%" PRIu64 ",\"cluster_id\":\"%016" PRIx64 "\",\"leader_id\":%" PRIu64
            ",\"leader_address\":",
            info->node_id,
            info->cluster_id,
            info->leader_id);
    kvctl_print_json_string(out, info->leader_address);
    fputs(",\"role\":", out);
    kvctl_print_json_string(out, info->role);
    fputs(",\"state\":", out);
    kvctl_print_json_string(out, info->state);
    fputs(",\"version\":", out);
    kvctl_print_json_string(out, info->version);
    fprintf(out,
            ",\"term\":%" PRIu64 ",\"commit_index\":%" PRIu64 ",\"applied_index\":%" PRIu64
            ",\"last_index\":%" PRIu64 ",\"revision\":%" PRId64 ",\"oldest_revision\":%" PRId64,
            info->term,
            info->commit_index,
            info->applied_index,
            info->last_index,
            info->revision,
            info->oldest_revision);
    fprintf(out,
            ",\"keys\":%" PRIu64 ",\"data_bytes\":%" PRIu64 ",\"wal_bytes\":%" PRIu64
            ",\"connections\":%" PRIu64 ",\"uptime_ms\":%" PRIu64 ",\"cluster_time_ms\":%" PRId64
            ",\"machine_version\":%" PRIu64 ",\"snapshot_index\":%" PRIu64
            ",\"snapshot_bytes\":%" PRIu64 ",\"snapshot_fetch_index\":%" PRIu64
            ",\"snapshot_fetch_bytes\":%" PRIu64 ",\"history_bytes\":%" PRIu64
            ",\"sessions\":%" PRIu64 ",\"session_bytes\":%" PRIu64,
            info->keys,
            info->data_bytes,
            info->wal_bytes,
            info->connections,
            info->uptime_ms,
            info->cluster_time_ms,
            info->machine_version,
            info->snapshot_index,
            info->snapshot_bytes,
            info->snapshot_fetch_index,
            info->snapshot_fetch_bytes,
            info->history_bytes,
            info->sessions,
            info->session_bytes);
    fprintf(out,
            ",\"used_bytes\":%" PRIu64 ",\"data_limit_bytes\":%" PRIu64 ",\"leases\":%" PRIu64
            ",\"topics\":%" PRIu64 ",\"watches\":%" PRIu64 ",\"subscriptions\":%" PRIu64
            ",\"watches_behind\":%" PRIu64 ",\"active_machine_version\":%" PRIu64
            ",\"upgrade_waits\":",
            info->used_bytes,
            info->data_limit_bytes,
            info->leases,
            info->topics,
            info->watches,
            info->subscriptions,
            info->watches_behind,
            status->active_machine_version);
    kvctl_print_json_string(out, status->upgrade_waits);
    fprintf(out,
            ",\"cache_keys\":%" PRIu64 ",\"evictions\":%" PRIu64,
            info->cache_keys,
            info->evictions);
    print_memory_json(out, status);
    print_security_json(out, status);
    fputc('}', out);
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

    if (kvctl->args.format == KVCTL_JSON) {
        print_info_json(kvctl->out, endpoint, info);
        return;
    }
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
    print_memory(kvctl, status);
}

static void status_of(
    struct kvctl *kvctl, const char *endpoint, struct kv_client *client, bool first, int *exit_code)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_node_info info;
    struct kv_error error;

    if (kvctl->args.format == KVCTL_JSON) {
        fputs(first ? "{\"nodes\":[" : ",", kvctl->out);
    }
    if (kv_status(client, &options, &info, &error) < 0) {
        *exit_code = print_endpoint_error(kvctl, endpoint, &error);
        return;
    }
    print_info(kvctl, endpoint, &info);
    kv_node_info_free(&info);
}

int kvctl_run_status(struct kvctl *kvctl)
{
    int code = for_each_endpoint(kvctl, status_of);

    fputs(kvctl->args.format == KVCTL_JSON ? "]}\n" : "", kvctl->out);
    return code;
}

static void health_of(
    struct kvctl *kvctl, const char *endpoint, struct kv_client *client, bool first, int *exit_code)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    struct kv_error error;
    int64_t revision;

    if (kvctl->args.format == KVCTL_JSON) {
        fputs(first ? "{\"nodes\":[" : ",", kvctl->out);
    }
    /* Any read will do: that it is answered shows a majority. */
    source.client = client;
    if (kvctl_fetch_revision(&source, &revision, &error) < 0) {
        *exit_code = print_endpoint_error(kvctl, endpoint, &error);
        return;
    }
    if (kvctl->args.format == KVCTL_JSON) {
        fputs("{\"endpoint\":", kvctl->out);
        kvctl_print_json_string(kvctl->out, endpoint);
        fputs(",\"healthy\":true}", kvctl->out);
    } else {
        fprintf(kvctl->out, kvctl->in_table ? "%s\thealthy\n" : "%s: healthy\n", endpoint);
    }
    /* A full store answers reads. */
    warn_of_data_limit(kvctl, client, endpoint);
}

int kvctl_run_health(struct kvctl *kvctl)
{
    int code = for_each_endpoint(kvctl, health_of);

    fputs(kvctl->args.format == KVCTL_JSON ? "]}\n" : "", kvctl->out);
    return code;
}

/* ---------------------------------------------------------------- members */

static void print_member(struct kvctl *kvctl, const struct kv_member *member, bool first)
{
    FILE *out = kvctl->out;

    if (kvctl->args.format == KVCTL_JSON) {
        fprintf(out,
                "%s{\"node_id\":%" PRIu64 ",\"peer_address\":",
                first ? "[" : ",",
                member->node_id);
        kvctl_print_json_string(out, member->peer_address);
        fputs(",\"client_address\":", out);
        kvctl_print_json_string(out, member->client_address);
        fputs(",\"role\":", out);
        kvctl_print_json_string(out, member->role);
        fprintf(out,
                ",\"leader\":%s,\"reachable\":%s,\"match_index\":%" PRIu64 "}",
                member->leader ? "true" : "false",
                member->reachable ? "true" : "false",
                member->match_index);
        return;
    }
    if (kvctl->in_table) {
        fprintf(out,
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
    fprintf(out,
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
    struct kv_member_list list;
    struct kv_error error;

    if (kv_member_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    for (size_t i = 0; i < list.n_members; i++) {
        print_member(kvctl, &list.members[i], i == 0);
    }
    if (kvctl->args.format == KVCTL_JSON) {
        fputs(list.n_members ? "]\n" : "[]\n", kvctl->out);
    }
    kv_member_list_free(&list);
    return KVCTL_OK;
}

/* Writing a state of some GB takes a while. */
enum { SNAPSHOT_TIMEOUT_MS = 300000 };

static void take_snapshot_of(
    struct kvctl *kvctl, const char *endpoint, struct kv_client *client, bool first, int *exit_code)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    uint64_t index;
    uint64_t bytes;

    if (kvctl->args.numbers[KVCTL_TIMEOUT] == 0) {
        options.deadline_ms = SNAPSHOT_TIMEOUT_MS;
    }
    if (kvctl->args.format == KVCTL_JSON) {
        fputs(first ? "{\"nodes\":[" : ",", kvctl->out);
    }
    if (kv_snapshot_take(client, &options, &index, &bytes, &error) < 0) {
        *exit_code = print_endpoint_error(kvctl, endpoint, &error);
    } else if (kvctl->args.format == KVCTL_JSON) {
        fputs("{\"endpoint\":", kvctl->out);
        kvctl_print_json_string(kvctl->out, endpoint);
        fprintf(kvctl->out, ",\"index\":%" PRIu64 ",\"bytes\":%" PRIu64 "}", index, bytes);
    } else {
        fprintf(kvctl->out,
                "%s: snapshot at index %" PRIu64 ", %" PRIu64 " bytes\n",
                endpoint,
                index,
                bytes);
    }
}

int kvctl_run_snapshot_take(struct kvctl *kvctl)
{
    int code = for_each_endpoint(kvctl, take_snapshot_of);

    fputs(kvctl->args.format == KVCTL_JSON ? "]}\n" : "", kvctl->out);
    return code;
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
    fputs(kvctl->args.format == KVCTL_JSON ? "{\"done\":true}\n" : "OK\n", kvctl->out);
    return KVCTL_OK;
}
