#include "server/warnings.h"

#include "common/format.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "common/text/spelling.h"
#include "proto/bytes.h"
#include "proto/eviction.h"
#include "proto/shards/slot.h"
#include "server/api/redis/exports.h"
#include "server/machine/access/users.h"
#include "server/machine/state/evict_streams.h"
#include "server/net/auth/logins.h"
#include "server/net/server.h"
#include "server/node/shards/report.h"
#include "server/process.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum kind {
    DATA_GONE,
    DISK_STALLED,
    PEER_DISK_STALLED,
    WRITES_STALLED,
    STORE_FULL,
    STORE_NEARLY_FULL,
    LIMIT_ABOVE_MEMORY,
    WRITES_DELAYED,
    PIPELINED_ASK,
    EXPORT_INCOMPLETE,
    STREAMS_FILL_STORE,
    TABLE_WITHOUT_BACKUP,
    TABLE_UNPROTECTED,
    TLS_FILES,
    OPTIONS,
};

/* The log and the alerts know a kind by its name. */
static const char *const names[KV_WARNING_KINDS] = {
    [DATA_GONE] = "data-directory-gone",
    [DISK_STALLED] = "disk-stalled",
    [PEER_DISK_STALLED] = "peer-disk-stalled",
    [WRITES_STALLED] = "writes-stalled",
    [STORE_FULL] = "store-full",
    [STORE_NEARLY_FULL] = "store-nearly-full",
    [LIMIT_ABOVE_MEMORY] = "data-limit-above-memory",
    [WRITES_DELAYED] = "writes-delayed",
    [PIPELINED_ASK] = "ask-in-pipeline",
    [EXPORT_INCOMPLETE] = "export-incomplete",
    [STREAMS_FILL_STORE] = "streams-fill-store",
    [TABLE_WITHOUT_BACKUP] = "table-without-backup",
    [TABLE_UNPROTECTED] = "table-unprotected",
    [TLS_FILES] = "tls-files",
    [OPTIONS] = "options",
};

enum {
    LOOK_INTERVAL_MS = 1000,
    /* A warning ends at less than it begins with, or a store at the border would flood the log. */
    NEARLY_FULL_PERCENT = 80,
    NEARLY_FULL_ENDS_PERCENT = 75,
    /* A store is full when its largest value does not fit, but not with more room than this. */
    FULL_ROOM_PERCENT = 10,
    /* Hosts of one size differ by a few percent, and the first leader's memory sets the limit. */
    MEMORY_TOLERANCE_PERCENT = 10,
    /* A delay of writes lasts if it takes over half of such a period. */
    DELAY_PERIOD_MS = 4000,
    ASK_WARNING_MS = 10 * 60 * 1000, /* after the last such command */
    STREAMS_END_PERCENT = 75,        /* of the room */
    BACKUP_AGE_HOURS = 25,           /* as for the alert KvdNoBackup */
};

#define ASK_OPERATOR "; a user with the permission operate sees the table's name"

static uint64_t percent_of(uint64_t bytes, unsigned percent)
{
    return bytes / 100 * percent;
}

static void add(struct kv_warning_list *list, enum kind kind, const char *format, ...)
    KV_PRINTF(3, 4);

static void add(struct kv_warning_list *list, enum kind kind, const char *format, ...)
{
    va_list arguments;

    if (list->n < KV_WARNINGS_MAX) {
        struct kv_warning *warning = &list->items[list->n++];

        warning->kind = kind;
        va_start(arguments, format);
        kv_vformat(warning->text, sizeof warning->text, format, arguments);
        va_end(arguments);
    }
}

/* Notes that the last warning names a table. */
static void name_table(struct kv_warning_list *list, const char *table, const char *nameless_text)
{
    struct kv_warning *warning = &list->items[list->n - 1];

    kv_format(warning->table, sizeof warning->table, "%s", table);
    warning->nameless_text = nameless_text;
}

static unsigned count(const struct kv_warning_list *list, enum kind kind)
{
    unsigned n = 0;

    for (size_t i = 0; i < list->n; i++) {
        n += list->items[i].kind == kind;
    }
    return n;
}

/* ---------------------------------------------------------------- the troubles */

/* kvctl and the console know these texts by their first words. */
static void look_at_disks(const struct kv_warnings *warnings,
                          const struct kv_node_status *status,
                          struct kv_warning_list *found)
{
    const char *writes = status->stall.commits_late    ? "; writes commit slowly"
                         : status->stall.blocks_writes ? ""
                                                       : "; writes commit without it";

    for (size_t i = 0; i < status->n_members; i++) {
        const uint64_t id = status->members[i].id;

        if (status->members[i].is_stalled && id == status->node_id) {
            add(found,
                DISK_STALLED,
                "the disk of node %" PRIu64 " is stalled: check the volume of %.100s%s",
                id,
                warnings->config->data_dir,
                writes);
        } else if (status->members[i].is_stalled) {
            add(found, PEER_DISK_STALLED, "the disk of node %" PRIu64 " is stalled%s", id, writes);
        }
    }
    if (status->stall.blocks_writes && !status->stall.commits_late) {
        add(found,
            WRITES_STALLED,
            "no write can commit: no quorum of the voters has working disks");
    }
}

static void look_at_store(const struct kv_warning_list *before,
                          const struct kv_machine_settings *settings,
                          uint64_t kept_bytes,
                          struct kv_warning_list *found)
{
    const uint64_t limit = kv_settings_data_limit(settings);
    const uint64_t most_room = percent_of(limit, FULL_ROOM_PERCENT);
    const uint64_t room = settings->value_bytes < most_room ? settings->value_bytes : most_room;
    const bool was_full = count(before, STORE_FULL) > 0;
    const bool was_nearly_full = was_full || count(before, STORE_NEARLY_FULL) > 0;
    const unsigned percent = was_nearly_full ? NEARLY_FULL_ENDS_PERCENT : NEARLY_FULL_PERCENT;
    char size[KV_AMOUNT_TEXT_BYTES];
    char bound[128] = "what the leader's memory holds: delete something, or add memory";

    if (limit == 0) {
        return;
    }
    if (limit == settings->data_bytes) {
        kv_format(bound,
                  sizeof bound,
                  "its data-limit of %s: delete something, or raise the limit",
                  kv_format_size(limit, size));
    }
    if (kept_bytes + room + (was_full ? room / 2 : 0) > limit) {
        add(found, STORE_FULL, "the store is full, and refuses writes that exceed %s", bound);
    } else if (kept_bytes >= percent_of(limit, percent)) {
        add(found,
            STORE_NEARLY_FULL,
            "the store has reached %d %% of %s",
            NEARLY_FULL_PERCENT,
            bound);
    }
}

static void look_at_memory(const struct kv_warnings *warnings,
                           const struct kv_node_status *status,
                           struct kv_warning_list *found)
{
    const uint64_t limit = status->settings.data_bytes;
    const uint64_t fitting = warnings->fitting_bytes;
    const unsigned percent = count(&warnings->current, LIMIT_ABOVE_MEMORY) > 0
                                 ? NEARLY_FULL_ENDS_PERCENT
                                 : NEARLY_FULL_PERCENT;
    /* Without a limit the data itself is the measure. A cache is meant to fill the memory. */
    const bool is_above = limit == 0
                              ? status->settings.eviction_policy == KV_EVICTION_NONE &&
                                    status->used_bytes >= percent_of(fitting, percent)
                              : limit > fitting + percent_of(fitting, MEMORY_TOLERANCE_PERCENT);
    char size[KV_AMOUNT_TEXT_BYTES], fitting_size[KV_AMOUNT_TEXT_BYTES];

    if (warnings->memory_bytes != 0 && is_above) {
        add(found,
            LIMIT_ABOVE_MEMORY,
            "data-limit is %s, but this node's memory of %" PRIu64
            "MiB holds only %s of data: add memory, or lower the limit",
            limit == 0 ? "0 (no limit)" : kv_format_size(limit, size),
            (uint64_t)(warnings->memory_bytes / KV_MIB),
            kv_format_size(fitting, fitting_size));
    }
}

static void look_at_delays(struct kv_warnings *warnings,
                           const struct kv_node_status *status,
                           struct kv_warning_list *found)
{
    const uint64_t period_ms = status->uptime_ms - warnings->period_began_ms;

    for (size_t i = 0; i < KV_FLOW_N_REASONS; i++) {
        struct kv_warning_delay *delay = &warnings->delays[i];

        if (period_ms >= DELAY_PERIOD_MS) {
            delay->lasts = (status->delayed_ns[i] - delay->before_ns) / 1000000 > period_ms / 2;
            delay->before_ns = status->delayed_ns[i];
            warnings->period_began_ms = status->uptime_ms;
        }
        if (delay->lasts && kv_flow_words[i].warning) {
            add(found, WRITES_DELAYED, "writes are delayed, because %s", kv_flow_words[i].warning);
        }
    }
}

static void look_at_asks(const struct kv_node *node, struct kv_warning_list *found)
{
    const struct kv_slice what = kv_node_recent_asks(node, ASK_WARNING_MS);
    const uint8_t *end = memchr(what.data, ' ', what.size);

    if (end) {
        add(found,
            PIPELINED_ASK,
            "Redis commands such as %.*s get ASK for a home name in a pipeline or transaction, "
            "where some clients do not follow it: see kvctl shard report",
            (int)(end - what.data),
            (const char *)what.data);
    }
}

static void look_at_exports(const struct kv_server *server, struct kv_warning_list *found)
{
    if (kv_resp_export_lacks(server, KV_LACKS_FIELD_TTLS)) {
        add(found,
            EXPORT_INCOMPLETE,
            "the last RDB file of this node lacks the TTLs of hash fields: send CONFIG SET "
            "rdb-target redis or valkey, and take it again");
    }
    if (kv_resp_export_lacks(server, KV_LACKS_LIBRARIES)) {
        add(found,
            EXPORT_INCOMPLETE,
            "the last RDB file or FUNCTION DUMP of this node lacks function libraries that its "
            "target would refuse: outside of their functions they may use only "
            "redis.register_function");
    }
}

static const char *and_others(const struct kv_dynamo_finding *finding)
{
    return finding->count > 1 ? " (among others)" : "";
}

static void look_at_streams(const struct kv_warnings *warnings,
                            const struct kv_dynamo_findings *tables,
                            uint64_t room_bytes,
                            struct kv_warning_list *found)
{
    static const char forecast[] = "at their present rate";
    const struct kv_warning_list *before = &warnings->current;
    char retention[KV_AMOUNT_TEXT_BYTES];

    if (tables->evicted.count > 0) {
        add(found,
            STREAMS_FILL_STORE,
            "a full store has dropped stream records of DynamoDB table %s%s within their "
            "retention: lower dynamodb-stream-retention, or raise data-limit",
            tables->evicted.name,
            and_others(&tables->evicted));
        name_table(found,
                   tables->evicted.name,
                   "a full store has dropped stream records of a DynamoDB table within their "
                   "retention" ASK_OPERATOR);
        return;
    }
    if (tables->streamed.count == 0 ||
        tables->projected_bytes <= percent_of(room_bytes, STREAMS_END_PERCENT)) {
        return;
    }
    /* The text stays when another stream becomes the largest. */
    for (size_t i = 0; i < before->n; i++) {
        if (before->items[i].kind == STREAMS_FILL_STORE &&
            strncmp(before->items[i].text, forecast, sizeof forecast - 1) == 0) {
            add(found, STREAMS_FILL_STORE, "%s", before->items[i].text);
            name_table(found, before->items[i].table, before->items[i].nameless_text);
            return;
        }
    }
    if (tables->projected_bytes > room_bytes) {
        add(found,
            STREAMS_FILL_STORE,
            "%s, DynamoDB streams fill the store within their retention of %s; "
            "table %s has the largest: lower dynamodb-stream-retention, or raise data-limit",
            forecast,
            kv_format_time(warnings->config->dynamodb_stream_retention_ms, retention),
            tables->streamed.name);
        name_table(found,
                   tables->streamed.name,
                   "at their present rate, DynamoDB streams fill the store within their "
                   "retention" ASK_OPERATOR);
    }
}

static void look_at_tables(const struct kv_warnings *warnings,
                           const struct kv_machine_settings *settings,
                           uint64_t kept_bytes,
                           struct kv_warning_list *found)
{
    const struct kv_dynamo_findings *tables = kv_dynamo_findings_of(warnings->server);
    const uint64_t limit = kv_settings_data_limit(settings);

    if (!tables) {
        return;
    }
    if (limit != 0) {
        /* The present records are gone after one retention. */
        const uint64_t other_bytes = kept_bytes - kv_min_u64(kept_bytes, tables->stream_bytes);

        look_at_streams(warnings, tables, limit - kv_min_u64(limit, other_bytes), found);
    }
    if (tables->recoverable.count > 0 &&
        llabs(kv_process_unix_ms(NULL) / 1000 - (int64_t)settings->last_backup_s) / 3600 >=
            BACKUP_AGE_HOURS) {
        add(found,
            TABLE_WITHOUT_BACKUP,
            "DynamoDB table %s%s asks for point-in-time recovery, but no backup was reported in "
            "the last %d hours: run kvctl snapshot follow",
            tables->recoverable.name,
            and_others(&tables->recoverable),
            BACKUP_AGE_HOURS);
        name_table(found,
                   tables->recoverable.name,
                   "a DynamoDB table asks for point-in-time recovery, but no recent backup was "
                   "reported" ASK_OPERATOR);
    }
    if (tables->unprotected.count > 0) {
        add(found,
            TABLE_UNPROTECTED,
            "DynamoDB table %s%s has deletion protection, but FLUSHALL would delete it: run kvctl "
            "protect %s%s/",
            tables->unprotected.name,
            and_others(&tables->unprotected),
            warnings->config->dynamodb_prefix,
            tables->unprotected.name);
        name_table(found,
                   tables->unprotected.name,
                   "a DynamoDB table has deletion protection, but FLUSHALL would delete "
                   "it" ASK_OPERATOR);
    }
}

static void add_of_tls_files(void *list, const char *text)
{
    add(list, TLS_FILES, "%s", text);
}

static void add_of_options(void *list, const char *text)
{
    add(list, OPTIONS, "%s", text);
}

/* ---------------------------------------------------------------- the list */

/* Logs the warnings of `list` that `other` lacks. Those of the options are logged when the options
 * are read, also by --check-config. */
static void
log_changes(const struct kv_warning_list *list, const struct kv_warning_list *other, bool are_new)
{
    for (size_t i = 0; i < list->n; i++) {
        const struct kv_warning *warning = &list->items[i];
        bool is_news = warning->kind != OPTIONS;

        for (size_t k = 0; k < other->n && is_news; k++) {
            is_news = strcmp(other->items[k].text, warning->text) != 0;
        }
        if (is_news) {
            KV_LOG(WARN,
                   "kvd",
                   are_new ? "warning" : "warning_ended",
                   "kind=%s warning=\"%s\"",
                   names[warning->kind],
                   warning->text);
        }
    }
}

static void
look(struct kv_warnings *warnings, const struct kv_node *node, const struct kv_node_status *status)
{
    const struct kv_machine *machine = kv_node_machine(node);
    /* History and the cache give way to new data. */
    const uint64_t kept_bytes =
        status->used_bytes - status->history_bytes - kv_machine_estimate_cache_bytes(machine);
    const uint64_t evictable_bytes =
        kv_min_u64(kept_bytes, kv_machine_evictable_stream_bytes(machine));
    struct kv_warning_list found = {0};

    if (status->is_data_gone) {
        add(&found,
            DATA_GONE,
            "the data directory %.100s was deleted, moved or replaced, so this node stores nothing "
            "more: save a backup before you stop it",
            warnings->config->data_dir);
    }
    look_at_disks(warnings, status, &found);
    look_at_store(&warnings->current, &status->settings, kept_bytes - evictable_bytes, &found);
    look_at_memory(warnings, status, &found);
    look_at_delays(warnings, status, &found);
    if (status->shard.number > KV_HOME_SHARD) {
        look_at_asks(node, &found);
    }
    look_at_exports(warnings->server, &found);
    look_at_tables(warnings, &status->settings, kept_bytes, &found);
    kv_security_warn_of_files(warnings->security, add_of_tls_files, &found);
    kv_security_warn_of_options(warnings->security,
                                warnings->config,
                                kv_machine_users(machine)->mode == KV__AUTH_MODE__AUTH_ON,
                                add_of_options,
                                &found);
    log_changes(&warnings->current, &found, false);
    log_changes(&found, &warnings->current, true);
    warnings->current = found;
    warnings->due_ms = status->uptime_ms + LOOK_INTERVAL_MS;
}

void kv_warnings_init(struct kv_warnings *warnings,
                      const struct kv_config *config,
                      const struct kv_security *security)
{
    struct kv_config automatic = *config;

    automatic.max_data_bytes = KV_CONFIG_AUTO;
    *warnings = (struct kv_warnings){
        .config = config, .security = security, .memory_bytes = kv_process_memory(config)};
    warnings->fitting_bytes = kv_config_data_limit(&automatic, warnings->memory_bytes);
}

void kv_warnings_update(struct kv_warnings *warnings,
                        const struct kv_node *node,
                        struct kv_node_status *status)
{
    if (status->uptime_ms >= warnings->due_ms) {
        look(warnings, node, status);
    }
    for (enum kind kind = 0; kind <= OPTIONS; kind++) {
        status->warnings[kind] =
            (struct kv_warning_count){names[kind], count(&warnings->current, kind)};
    }
}

static bool may_know_table(const struct kv_warnings *warnings, uint64_t identity, const char *table)
{
    const struct kv_directory *directory = kv_logins_directory(kv_server_logins(warnings->server));
    const struct kv_directory_user *user = identity == KV_IDENTITY_NOBODY
                                               ? directory->nobody
                                               : kv_directory_identify(directory, identity);
    char prefix[KV_DYNAMO_PREFIX_BYTES_MAX + KV_DYNAMO_NAME_BYTES_MAX + sizeof "/"];
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    const struct kv_need need = {.kind = KV_NEED_KEYS, .rights = KV_RIGHT_READ, .range = &range};
    struct kv_rights *rights;
    bool may_read;

    if (directory->mode != KV__AUTH_MODE__AUTH_ON || identity == KV_IDENTITY_ADMINISTRATOR ||
        (user && (user->is_root || user->operates))) {
        return true;
    }
    kv_format(prefix, sizeof prefix, "%s%s/", warnings->config->dynamodb_prefix, table);
    range.start = kv_proto_str(prefix);
    range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    rights = user ? kv_directory_rights(directory, user) : NULL;
    may_read = rights && kv_rights_lack(rights, &need) == 0;
    kv_rights_release(rights);
    return may_read;
}

void kv_warnings_fill_status(struct kv_warnings *warnings,
                             struct kv_node *node,
                             uint64_t identity,
                             Kv__StatusResult *result)
{
    struct kv_node_status status;

    kv_node_status_get(node, &status);
    look(warnings, node, &status);
    for (size_t i = 0; i < warnings->current.n; i++) {
        const struct kv_warning *warning = &warnings->current.items[i];
        const bool is_shown =
            !warning->nameless_text || may_know_table(warnings, identity, warning->table);

        warnings->texts[i] = (char *)(uintptr_t)(is_shown ? warning->text : warning->nameless_text);
    }
    result->warnings = warnings->texts;
    result->n_warnings = warnings->current.n;
}
