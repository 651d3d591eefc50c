/* CONFIG: kvd's settings under redis's names, and what redis has that makes no difference here. */
#include "common/log.h"
#include "proto/eviction.h"
#include "proto/keyspace.h"
#include "proto/redis/command.h"
#include "proto/redis/glob.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define IMMUTABLE "can't set immutable config"

/* Where a value is, and what it may be. */
enum kind {
    FIXED,    /* kvd knows no other */
    PASSWORD, /* of the user `default`: it is neither shown nor set here */
    /* Remembered by the node, without effect. docs/guide/redis.md names each such setting. */
    TRUTH,
    NUMBER,
    SHARE, /* bytes, or a percentage */
    TEXT,
    /* The cluster's settings. */
    DATA_LIMIT,
    VALUE_LIMIT,
    POLICY,
    EVENTS,
    /* The node's. */
    LOG_LEVEL,
    RDB_TARGET,
    SLOWER_THAN,
    REQUEST_ABOVE,
    REPLY_ABOVE,
    SPIKE,
    TRIM_STEP,
    SLOW_LENGTH,
    TRACKED_KEYS,
    REQUESTS_LENGTH,
    REPLIES_LENGTH,
    CONNECTIONS,
    PORT,
};

struct setting {
    const char *name;
    const char *first; /* its value until it is set */
    enum kind kind;
};

static const struct setting settings[] = {
    {"activedefrag", "no", TRUTH},
    {"activerehashing", "yes", TRUTH},
    {"appendfsync", "always", FIXED},
    {"appendonly", "yes", FIXED},
    {"auto-aof-rewrite-min-size", "67108864", NUMBER},
    {"auto-aof-rewrite-percentage", "100", NUMBER},
    {"bind", "", FIXED},
    {"busy-reply-threshold", "5000", NUMBER},
    {"client-output-buffer-limit",
     "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
     TEXT},
    {"client-query-buffer-limit", "1073741824", NUMBER},
    {"cluster-enabled", "no", FIXED},
    {"commandlog-execution-slower-than", "", SLOWER_THAN},
    {"commandlog-large-reply-max-len", "", REPLIES_LENGTH},
    {"commandlog-large-request-max-len", "", REQUESTS_LENGTH},
    {"commandlog-reply-larger-than", "", REPLY_ABOVE},
    {"commandlog-request-larger-than", "", REQUEST_ABOVE},
    {"commandlog-slow-execution-max-len", "", SLOW_LENGTH},
    {"daemonize", "no", FIXED},
    {"databases", "16", FIXED},
    {"dbfilename", "dump.rdb", TEXT},
    {"dir", "", TEXT},
    {"dynamic-hz", "yes", TRUTH},
    {"hash-max-listpack-entries", "128", NUMBER},
    {"hash-max-listpack-value", "64", NUMBER},
    {"hash-max-ziplist-entries", "128", NUMBER},
    {"hash-max-ziplist-value", "64", NUMBER},
    {"hz", "10", NUMBER},
    {"latency-monitor-threshold", "", SPIKE},
    {"latency-tracking", "yes", FIXED},
    {"lazyfree-lazy-eviction", "no", TRUTH},
    {"lazyfree-lazy-expire", "no", TRUTH},
    {"lazyfree-lazy-server-del", "no", TRUTH},
    {"lazyfree-lazy-user-del", "no", TRUTH},
    {"lazyfree-lazy-user-flush", "no", TRUTH},
    {"lfu-decay-time", "1", NUMBER},
    {"lfu-log-factor", "10", NUMBER},
    {"list-compress-depth", "0", NUMBER},
    {"list-max-listpack-size", "-2", NUMBER},
    {"list-max-ziplist-size", "-2", NUMBER},
    {"loglevel", "", LOG_LEVEL},
    {"lua-time-limit", "5000", NUMBER},
    {"maxclients", "", CONNECTIONS},
    {"maxmemory", "", DATA_LIMIT},
    {"maxmemory-clients", "0", SHARE},
    {"maxmemory-policy", "", POLICY},
    {"maxmemory-samples", "5", NUMBER},
    {"min-replicas-max-lag", "10", NUMBER},
    {"min-replicas-to-write", "0", NUMBER},
    {"notify-keyspace-events", "", EVENTS},
    {"port", "", PORT},
    {"protected-mode", "no", TRUTH},
    {"proto-max-bulk-len", "", VALUE_LIMIT},
    {"rdb-target", "any", RDB_TARGET},
    {"rdbcompression", "yes", TRUTH},
    {"repl-backlog-size", "1048576", NUMBER},
    {"repl-ping-replica-period", "10", NUMBER},
    {"repl-timeout", "60", NUMBER},
    {"replicaof", "", FIXED},
    {"requirepass", "", PASSWORD},
    {"save", "", TEXT},
    {"set-max-intset-entries", "512", NUMBER},
    {"set-max-listpack-entries", "128", NUMBER},
    {"set-max-listpack-value", "64", NUMBER},
    {"slaveof", "", FIXED},
    {"slowlog-log-slower-than", "", SLOWER_THAN},
    {"slowlog-max-len", "", SLOW_LENGTH},
    {"stop-writes-on-bgsave-error", "yes", TRUTH},
    {"stream-node-max-bytes", "4096", NUMBER},
    {"stream-node-max-entries", "", TRIM_STEP},
    {"tcp-keepalive", "60", FIXED},
    {"timeout", "0", FIXED},
    {"tracking-table-max-keys", "", TRACKED_KEYS},
    {"zset-max-listpack-entries", "128", NUMBER},
    {"zset-max-listpack-value", "64", NUMBER},
    {"zset-max-ziplist-entries", "128", NUMBER},
    {"zset-max-ziplist-value", "64", NUMBER},
};
enum { SETTINGS = sizeof settings / sizeof settings[0] };
_Static_assert(sizeof settings / sizeof settings[0] <= KV_REDIS_SETTINGS_MAX,
               "the host has room for each value");

/* ---------------------------------------------------------------- notify-keyspace-events */

/* The letter A stands for those before n. */
static uint64_t all_events(void)
{
    return kv_keyspace_bit('n') - 1;
}

static bool parse_events(struct kv_slice letters, uint64_t *ret_bits)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < letters.size; i++) {
        const char letter = (char)letters.data[i];
        const uint64_t bit = letter == 'A' ? all_events() : kv_keyspace_bit(letter);

        if (bit == 0) {
            return false;
        }
        bits |= bit;
    }
    *ret_bits = bits;
    return true;
}

static void write_events(struct kv_redis_out *out, uint64_t bits)
{
    char letters[sizeof KV_KEYSPACE_LETTERS];
    size_t n = 0;

    if ((bits & all_events()) == all_events()) {
        letters[n++] = 'A';
        bits &= ~all_events();
    }
    for (const char *letter = KV_KEYSPACE_LETTERS; *letter; letter++) {
        if (bits & kv_keyspace_bit(*letter)) {
            letters[n++] = *letter;
        }
    }
    kv_redis_write_bulk(out, kv_slice_of(letters, n));
}

/* ---------------------------------------------------------------- loglevel */

/* Takes Redis's names and kvd's. Redis's verbose shows connections, as kvd's debug does. */
static bool parse_level(struct kv_slice word, enum kv_log_level *ret_level)
{
    static const char *const synonyms[][2] = {
        {"verbose", "debug"}, {"notice", "info"}, {"nothing", "off"}};
    char name[16] = "";

    if (word.size > 0) {
        memcpy(name, word.data, word.size < sizeof name ? word.size : sizeof name - 1);
    }
    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++) {
        if (strcasecmp(name, synonyms[i][0]) == 0) {
            return kv_log_level_parse(synonyms[i][1], ret_level) == 0;
        }
    }
    return kv_log_level_parse(name, ret_level) == 0;
}

/* Returns Redis's name of the level in force. A tool that has set verbose reads it back. */
static const char *level_name(struct kv_redis_host *host, size_t row)
{
    static const char *const names[] = {[KV_LOG_DEBUG] = "debug",
                                        [KV_LOG_INFO] = "notice",
                                        [KV_LOG_WARN] = "warning",
                                        [KV_LOG_ERROR] = "warning",
                                        [KV_LOG_OFF] = "nothing"};
    const enum kv_log_level level = kv_log_level();
    bool is_verbose;

    host->lock(host->arg);
    is_verbose = host->settings[row] && strcasecmp(host->settings[row], "verbose") == 0;
    host->unlock(host->arg);
    return level == KV_LOG_DEBUG && is_verbose ? "verbose" : names[level];
}

/* ---------------------------------------------------------------- config get */

static bool find_row(const struct kv_redis_call *call, uint32_t word, size_t *ret_row)
{
    for (size_t i = 0; i < SETTINGS; i++) {
        if (kv_redis_is(call, word, settings[i].name)) {
            *ret_row = i;
            return true;
        }
    }
    return false;
}

/* Returns the name of the cluster's setting; NULL: it is none. */
static char *cluster_name(enum kind kind)
{
    static const char *const names[PORT + 1] = {[DATA_LIMIT] = "data-limit",
                                                [VALUE_LIMIT] = "value-limit",
                                                [POLICY] = "maxmemory-policy",
                                                [EVENTS] = "keyspace-events"};

    return (char *)(uintptr_t)names[kind];
}

/* Returns where the node keeps a number that has an effect; NULL: the setting is none. */
static _Atomic int64_t *live_number(struct kv_redis_host *host, enum kind kind)
{
    _Atomic int64_t *const numbers[PORT + 1] = {
        [SLOWER_THAN] = host->logs[KV_REDIS_LOG_SLOW].threshold,
        [REQUEST_ABOVE] = host->logs[KV_REDIS_LOG_REQUESTS].threshold,
        [REPLY_ABOVE] = host->logs[KV_REDIS_LOG_REPLIES].threshold,
        [SPIKE] = &host->stats.spike_ms,
        [TRACKED_KEYS] = &host->tracked_keys_max,
        [TRIM_STEP] = &host->trim_step,
        [SLOW_LENGTH] = host->logs[KV_REDIS_LOG_SLOW].n_max,
        [REQUESTS_LENGTH] = host->logs[KV_REDIS_LOG_REQUESTS].n_max,
        [REPLIES_LENGTH] = host->logs[KV_REDIS_LOG_REPLIES].n_max,
    };

    return numbers[kind];
}

/* Tells whether the active version of the machine is too old for the setting. */
static bool is_lacking(const struct kv_redis_call *call, enum kind kind)
{
    struct kv_redis_facts facts = {0};

    if (kind != POLICY) {
        return kind == EVENTS && call->client->lacks_channels;
    }
    call->host->facts(call->host->arg, &facts);
    return facts.lacks_policy;
}

/* The node's facts may be older than a CONFIG SET, so these are read if they are asked alone. */
static bool ask_alone(struct kv_redis_call *call)
{
    Kv__ConfigGet *get;
    size_t row;

    if (call->n_words != 3 || !find_row(call, 2, &row) || call->client->runs_exec ||
        (settings[row].kind != EVENTS && settings[row].kind != POLICY) ||
        is_lacking(call, settings[row].kind)) {
        return false;
    }
    get = kv_redis_ask(call, KV__REQUEST__COMMAND_CONFIG_GET, &kv__config_get__descriptor);
    if (get) {
        get->name = cluster_name(settings[row].kind);
        call->options = (uint32_t)row;
    }
    return true;
}

void kv_redis_render_config_get(const struct kv_redis_call *call,
                                const Kv__Reply *reply,
                                struct kv_redis_out *out)
{
    const uint64_t value = reply->config_get->entry->value;

    kv_redis_write_map(out, 1);
    kv_redis_write_string(out, settings[call->options].name);
    if (settings[call->options].kind == POLICY) {
        kv_redis_write_string(out, kv_eviction_policy_name(value));
    } else {
        write_events(out, value);
    }
}

static void write_value(struct kv_redis_call *call, size_t row, const struct kv_redis_facts *facts)
{
    struct kv_redis_host *host = call->host;
    const _Atomic int64_t *live = live_number(host, settings[row].kind);

    if (live) {
        kv_redis_write_digits(call->out, *live);
        return;
    }
    if (kv_redis_is_sharded(call) && strcmp(settings[row].name, "cluster-enabled") == 0) {
        kv_redis_write_string(call->out, "yes");
        return;
    }
    switch (settings[row].kind) {
    case DATA_LIMIT:
        kv_redis_write_digits(call->out, (int64_t)facts->data_limit_bytes);
        return;
    case VALUE_LIMIT:
        kv_redis_write_digits(call->out, (int64_t)facts->value_limit_bytes);
        return;
    case EVENTS:
        write_events(call->out, facts->keyspace_events);
        return;
    case POLICY:
        kv_redis_write_string(call->out, kv_eviction_policy_name(facts->eviction_policy));
        return;
    case LOG_LEVEL:
        kv_redis_write_string(call->out, level_name(host, row));
        return;
    case CONNECTIONS:
        kv_redis_write_digits(call->out, (int64_t)facts->max_connections);
        return;
    case PORT:
        kv_redis_write_digits(call->out, host->port);
        return;
    default:
        break;
    }
    host->lock(host->arg);
    kv_redis_write_string(call->out,
                          host->settings[row] ? host->settings[row] : settings[row].first);
    host->unlock(host->arg);
}

/* Marks the settings that the words name. Patterns are compared in small letters. False: answered.
 */
static bool find_asked(struct kv_redis_call *call, bool is_asked[SETTINGS])
{
    struct kv_redis_matcher matcher;

    for (uint32_t i = 2; i < call->n_words; i++) {
        if (!kv_redis_check_pattern(call, call->words[i])) {
            return false;
        }
        kv_redis_matcher_init(&matcher, call->words[i]);
        for (size_t row = 0; row < SETTINGS; row++) {
            is_asked[row] = is_asked[row] || kv_redis_is(call, i, settings[row].name) ||
                            kv_redis_matcher_accepts(&matcher, kv_slice_str(settings[row].name));
        }
    }
    return true;
}

void kv_redis_translate_config_get(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};
    bool is_asked[SETTINGS] = {false};
    size_t n = 0;

    if (ask_alone(call) || !kv_redis_check_names(call, 2) || !find_asked(call, is_asked)) {
        return;
    }
    call->host->facts(call->host->arg, &facts);
    for (size_t i = 0; i < SETTINGS; i++) {
        n += is_asked[i];
    }
    kv_redis_write_map(call->out, n);
    for (size_t i = 0; i < SETTINGS; i++) {
        if (is_asked[i]) {
            kv_redis_write_string(call->out, settings[i].name);
            write_value(call, i, &facts);
        }
    }
}

/* ---------------------------------------------------------------- config set */

/* 100, 100kb (of 1024 bytes each), 100k (of 1000). */
static bool parse_bytes(struct kv_slice word, uint64_t *ret_bytes)
{
    static const struct {
        const char *unit;
        uint64_t bytes;
    } units[] = {
        {"", 1},
        {"b", 1},
        {"k", 1000},
        {"kb", 1024},
        {"m", 1000 * 1000},
        {"mb", 1024 * 1024},
        {"g", 1000 * 1000 * 1000},
        {"gb", 1024 * 1024 * 1024},
    };
    size_t digits = 0;
    int64_t number;

    while (digits < word.size && word.data[digits] >= '0' && word.data[digits] <= '9') {
        digits++;
    }
    if (!kv_int64_parse(kv_slice_of(word.data, digits), &number)) {
        return false;
    }
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (kv_redis_word_is(kv_slice_of(word.data + digits, word.size - digits), units[i].unit)) {
            return !__builtin_mul_overflow((uint64_t)number, units[i].bytes, ret_bytes);
        }
    }
    return false;
}

static bool parse_policy(struct kv_slice word, uint64_t *ret_policy)
{
    for (uint64_t policy = 0; policy < KV_EVICTION_POLICIES; policy++) {
        if (kv_redis_word_is(word, kv_eviction_policy_name(policy))) {
            *ret_policy = policy;
            return true;
        }
    }
    return false;
}

static bool parse_number(struct kv_slice word, int64_t *ret_number)
{
    uint64_t bytes;

    if (parse_bytes(word, &bytes) && bytes <= INT64_MAX) {
        *ret_number = (int64_t)bytes;
        return true;
    }
    return kv_int64_parse(word, ret_number);
}

static const char *
find_number_fault(const struct kv_redis_host *host, enum kind kind, struct kv_slice value)
{
    struct kv_redis_facts facts = {0};
    int64_t number;

    if (!parse_number(value, &number)) {
        return "argument couldn't be parsed into an integer";
    }
    if (kind == CONNECTIONS || kind == PORT) {
        host->facts(host->arg, &facts);
        return number == (kind == PORT ? host->port : (int64_t)facts.max_connections) ? NULL
                                                                                      : IMMUTABLE;
    }
    return kind >= SLOW_LENGTH && number < 0 ? "argument must not be negative" : NULL;
}

static const char *find_share_fault(struct kv_slice value)
{
    uint64_t bytes;
    int64_t percent;

    if (value.size > 0 && value.data[value.size - 1] == '%' &&
        kv_int64_parse(kv_slice_of(value.data, value.size - 1), &percent) && percent >= 0) {
        return percent <= 100 ? NULL : "percentage argument must be less or equal to 100";
    }
    return parse_bytes(value, &bytes) ? NULL : "argument must be a memory or percent value";
}

/* Why the value cannot be; NULL: it can. */
static const char *find_fault(const struct kv_redis_call *call, uint32_t word, size_t row)
{
    const struct kv_slice value = call->words[word + 1];
    enum kv_log_level level;
    enum kv_rdb_target target;
    bool has_json;
    uint64_t bytes;

    switch (settings[row].kind) {
    case LOG_LEVEL:
        return parse_level(value, &level) ? NULL
                                          : "argument(s) must be one of the following: debug, "
                                            "verbose, notice, warning, nothing";
    case RDB_TARGET:
        return kv_rdb_parse_target(value, &target, &has_json)
                   ? NULL
                   : "argument must be any, older, redis or valkey, alone or with +json";
    case TRUTH:
        return kv_redis_is(call, word + 1, "yes") || kv_redis_is(call, word + 1, "no")
                   ? NULL
                   : "argument must be 'yes' or 'no'";
    case SHARE:
        return find_share_fault(value);
    case TEXT:
        return value.size <= KV_REDIS_SETTING_BYTES_MAX ? NULL : "argument is too long";
    case DATA_LIMIT:
    case VALUE_LIMIT:
        return parse_bytes(value, &bytes) ? NULL : "argument must be a memory value";
    case POLICY:
        if (!parse_policy(value, &bytes)) {
            return "argument(s) must be one of the following: volatile-lru, volatile-lfu, "
                   "volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, "
                   "noeviction";
        }
        return bytes != KV_EVICTION_NONE && is_lacking(call, POLICY)
                   ? "it works when all members run kvd 0.11.0 or newer, after kvctl cluster "
                     "upgrade"
                   : NULL;
    case EVENTS:
        if (call->client->lacks_channels && value.size > 0) {
            return "it works when all members run kvd 0.10.0 or newer, after kvctl cluster upgrade";
        }
        return parse_events(value, &bytes)
                   ? NULL
                   : "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
    case FIXED:
        return kv_redis_is(call, word + 1, settings[row].first) ? NULL
                                                                : IMMUTABLE
                   ": kvd has no other value for it";
    case PASSWORD:
        return value.size == 0 && !call->client->users.exist
                   ? NULL
                   : "kvd has users instead: give the user default a password (ACL SETUSER or "
                     "kvctl user), and run kvctl auth on";
    default:
        return find_number_fault(call->host, settings[row].kind, value);
    }
}

/* Returns the value of a setting of the cluster, from a word without a fault. */
static uint64_t cluster_value(enum kind kind, struct kv_slice word)
{
    uint64_t value = 0;

    (void)!(kind == EVENTS   ? parse_events(word, &value)
            : kind == POLICY ? parse_policy(word, &value)
                             : parse_bytes(word, &value));
    return value;
}

/* False: answered. */
static bool check_range(struct kv_redis_call *call, enum kind kind, struct kv_slice word)
{
    struct kv_error error;

    if ((kind != DATA_LIMIT && kind != VALUE_LIMIT) || !call->host->check_setting ||
        call->host->check_setting(call, cluster_name(kind), cluster_value(kind, word), &error) ==
            0) {
        return true;
    }
    kv_redis_refuse(call, error.status, error.message, "");
    return false;
}

static bool check_settings(struct kv_redis_call *call)
{
    size_t row;

    for (uint32_t i = 2; i < call->n_words; i += 2) {
        const struct kv_slice name = call->words[i];
        const int size = (int)(name.size < 128 ? name.size : 128);
        const char *fault;

        if (i + 1 == call->n_words || !find_row(call, i, &row)) {
            kv_redis_write_error(
                call->out,
                "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
                size,
                (const char *)name.data);
            return false;
        }
        fault = find_fault(call, i, row);
        if (fault) {
            kv_redis_write_error(call->out,
                                 "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s",
                                 size,
                                 (const char *)name.data,
                                 fault);
            return false;
        }
        if (!check_range(call, settings[row].kind, call->words[i + 1])) {
            return false;
        }
    }
    return true;
}

static void remember(struct kv_redis_host *host, size_t row, struct kv_slice value)
{
    char *copy = strndup((const char *)value.data, value.size);

    if (copy) {
        host->lock(host->arg);
        free(host->settings[row]);
        host->settings[row] = copy;
        host->unlock(host->arg);
    }
}

enum kv_rdb_target kv_redis_rdb_target(struct kv_redis_host *host, bool *ret_has_json)
{
    enum kv_rdb_target target = KV_RDB_FOR_ANY;

    *ret_has_json = false;
    host->lock(host->arg);
    for (size_t row = 0; row < SETTINGS; row++) {
        if (settings[row].kind == RDB_TARGET && host->settings[row]) {
            (void)!kv_rdb_parse_target(kv_slice_str(host->settings[row]), &target, ret_has_json);
        }
    }
    host->unlock(host->arg);
    return target;
}

static void on_set(struct kv_redis_call *call, const Kv__Reply *reply);

/* Sets the next setting of the cluster, or answers. Several make a dialog, and are not atomic.
 * call->options has a bit for each kind that is left; the last value of a kind counts. */
static void set_next(struct kv_redis_call *call)
{
    enum kind kind;
    Kv__ConfigSet *set;
    size_t row = 0;

    if (call->options == 0) {
        kv_redis_write_text(call->out, "OK");
        return;
    }
    kind = (enum kind)__builtin_ctz(call->options);
    call->options &= call->options - 1;
    set = kv_redis_ask_step(call,
                            KV__REQUEST__COMMAND_CONFIG_SET,
                            &kv__config_set__descriptor,
                            call->options != 0 ? on_set : call->step);
    for (uint32_t i = 2; set && i < call->n_words && find_row(call, i, &row); i += 2) {
        if (settings[row].kind == kind) {
            set->name = cluster_name(kind);
            set->value = cluster_value(kind, call->words[i + 1]);
        }
    }
}

static void on_set(struct kv_redis_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__OK) {
        set_next(call);
    } else {
        kv_redis_refuse(call, -(int)reply->code, reply->message, "");
    }
}

void kv_redis_translate_config_set(struct kv_redis_call *call)
{
    size_t row = 0;

    if (!kv_redis_check_names(call, 2) || !check_settings(call)) {
        return;
    }
    for (uint32_t i = 2; i < call->n_words && find_row(call, i, &row); i += 2) {
        _Atomic int64_t *live = live_number(call->host, settings[row].kind);
        enum kv_log_level level;
        int64_t number = 0;

        if (settings[row].kind == LOG_LEVEL && parse_level(call->words[i + 1], &level)) {
            kv_log_set_level(level);
        }
        if (cluster_name(settings[row].kind)) {
            call->options |= (uint32_t)!is_lacking(call, settings[row].kind) << settings[row].kind;
        } else if (live && parse_number(call->words[i + 1], &number)) {
            *live = number;
            call->host->wake(call->host->arg); /* the core applies TRACKED_KEYS */
        } else if (settings[row].kind != FIXED) {
            remember(call->host, row, call->words[i + 1]);
        }
    }
    set_next(call);
}
