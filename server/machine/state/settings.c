#include "server/machine/state/settings.h"

#include "common/limits.h"
#include "common/math/min_max.h"
#include "proto/eviction.h"
#include "proto/gates.h"
#include "server/machine/state/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const struct kv_gate voters_gate = {.since = 6, .message = "setting", .name = "voters"};
static const struct kv_gate backup_gate = {.since = 6, .message = "setting", .name = "last-backup"};
static const struct kv_gate epoch_gate = {.since = 7, .message = "setting", .name = "epoch"};
static const struct kv_gate cache_gate = {
    .since = 10, .message = "setting", .name = "cache-prefix"};
static const struct kv_gate channels_gate = {
    .since = 10, .message = "setting", .name = "transient-channels"};
static const struct kv_gate events_gate = {
    .since = 10, .message = "setting", .name = "keyspace-events"};
static const struct kv_gate room_gate = {.since = 11, .message = "setting", .name = "data-room"};
static const struct kv_gate key_gate = {.since = 11, .message = "setting", .name = "key-limit"};
static const struct kv_gate steps_gate = {
    .since = 11, .message = "setting", .name = "script-steps"};
static const struct kv_gate etcd_gate = {
    .since = 11, .message = "setting", .name = "etcd-value-limit"};
static const struct kv_gate share_gate = {
    .since = 11, .message = "setting", .name = "history-share"};
static const struct kv_gate policy_gate = {
    .since = 11, .message = "setting", .name = "maxmemory-policy"};
static const struct kv_gate leases_gate = {
    .since = 11, .message = "setting", .name = "leader-leases"};
static const struct kv_gate hold_gate = {.since = 11, .message = "setting", .name = "upgrade-hold"};
static const struct kv_gate memory_gate = {
    .since = 12, .message = "setting", .name = "memory-room"};
static const struct kv_gate short_gate = {
    .since = 12, .message = "setting", .name = "short-history"};
static const struct kv_gate wide_gate = {.since = 12, .message = "setting", .name = "redis-wide"};
static const struct kv_gate streams_gate = {
    .since = KV_SINCE_STREAM_EVICTION, .message = "setting", .name = "stream-eviction"};
static const struct kv_gate standby_gate = {
    .since = KV_SINCE_BACKUP_REPORTS, .message = "setting", .name = "last-standby"};
static const struct kv_gate unrelated_gate = {
    .since = KV_SINCE_BACKUP_REPORTS, .message = "setting", .name = "last-unrelated-backup"};

/* In the order of the versions that they need. */
static const struct kv_setting settings_table[] = {
    {"value-limit",
     offsetof(struct kv_machine_settings, value_bytes),
     KV_VALUE_BYTES_DEFAULT,
     1024,
     KV_VALUE_BYTES_MAX,
     "bytes",
     .help = "largest value that a command may make",
     .since_10.value = KV_VALUE_BYTES_NEW,
     .since_11.value = KV_VALUE_BYTES_MAX},
    {"work-limit",
     offsetof(struct kv_machine_settings, work_elements),
     KV_WORK_ELEMENTS_DEFAULT,
     100,
     KV_WORK_ELEMENTS_MAX,
     "elements",
     .help = "most keys that one command may touch",
     .since_11 = {KV_LONG_WORK_ELEMENTS_MAX, KV_LONG_WORK_ELEMENTS_MAX}},
    {"reply-limit",
     offsetof(struct kv_machine_settings, reply_bytes),
     KV_REPLY_BYTES_DEFAULT - 64 * KV_KIB,
     64 * KV_KIB,
     KV_REPLY_BYTES_DEFAULT - 64 * KV_KIB,
     "bytes",
     .help = "largest reply; larger ranges are answered in pieces"},
    {"history-age",
     offsetof(struct kv_machine_settings, history_age_ms),
     600000,
     0,
     30 * 86400000ULL,
     "ms",
     .help = "how long replaced versions can be read",
     .since_11.value = KV_HISTORY_AGE_NEW_MS},
    {"history-bytes",
     offsetof(struct kv_machine_settings, history_bytes),
     256 * KV_MIB,
     0,
     64 * 1024 * KV_MIB,
     "bytes",
     .help = "how much replaced versions may take, whichever is reached first"},
    {"data-limit",
     offsetof(struct kv_machine_settings, data_bytes),
     0,
     0,
     KV_DATA_BYTES_MAX,
     "bytes",
     .help = "how much data and its history may take, 0: no limit"},
    {"session-limit",
     offsetof(struct kv_machine_settings, sessions),
     KV_SESSIONS_DEFAULT,
     1,
     KV_SESSIONS_MAX,
     "sessions",
     .help = "exactly-once sessions at the same time"},
    {"session-ttl-min",
     offsetof(struct kv_machine_settings, session_ttl_min_ms),
     KV_SESSION_TTL_MIN_MS,
     100,
     KV_SESSION_TTL_MAX_MS,
     "ms",
     .help = "shortest silence that a session may ask to be ended after"},
    {"session-ttl-max",
     offsetof(struct kv_machine_settings, session_ttl_max_ms),
     KV_SESSION_TTL_MAX_MS,
     1000,
     KV_SESSION_TTL_MAX_MS,
     "ms",
     .help = "longest silence that a session may ask for"},
    {"ttl-max",
     offsetof(struct kv_machine_settings, ttl_max_ms),
     KV_TTL_MAX_MS,
     1000,
     KV_TTL_MAX_MS,
     "ms",
     .help = "longest time that a key or field may be given to live",
     .since_11 = {INT64_MAX, INT64_MAX}},
    {"lease-limit",
     offsetof(struct kv_machine_settings, leases),
     KV_LEASES_DEFAULT,
     0,
     KV_LEASES_MAX,
     "leases",
     .help = "leases at the same time"},
    {"lease-ttl-min",
     offsetof(struct kv_machine_settings, lease_ttl_min_ms),
     KV_LEASE_TTL_MIN_MS,
     100,
     KV_LEASE_TTL_MAX_MS,
     "ms",
     .help = "shortest time that a lease may ask to live without a renewal"},
    {"lease-ttl-max",
     offsetof(struct kv_machine_settings, lease_ttl_max_ms),
     KV_LEASE_TTL_MAX_MS,
     1000,
     KV_LEASE_TTL_MAX_MS,
     "ms",
     .help = "longest time that a lease may ask for",
     .since_10 = {KV_LEASE_TTL_LONGEST_MS, KV_LEASE_TTL_LONGEST_MS}},
    {"topic-limit",
     offsetof(struct kv_machine_settings, topics),
     KV_TOPICS_DEFAULT,
     1,
     KV_TOPICS_MAX,
     "topics",
     .help = "topics with messages at the same time"},
    {"topic-messages",
     offsetof(struct kv_machine_settings, topic_messages),
     KV_TOPIC_MESSAGES_DEFAULT,
     1,
     KV_TOPIC_MESSAGES_MAX,
     "messages",
     .help = "how many messages of a topic are retained"},
    {"topic-bytes",
     offsetof(struct kv_machine_settings, topic_bytes),
     KV_TOPIC_BYTES_DEFAULT,
     1024,
     KV_TOPIC_BYTES_MAX,
     "bytes",
     .help = "how much the messages of a topic may take"},
    {"topic-age-ms",
     offsetof(struct kv_machine_settings, topic_age_ms),
     KV_TOPIC_AGE_DEFAULT_MS,
     KV_TOPIC_AGE_MIN_MS,
     KV_TOPIC_AGE_MAX_MS,
     "ms",
     .help = "how long messages of topics are retained"},
    {"voters",
     offsetof(struct kv_machine_settings, voters),
     KV_VOTERS_DEFAULT,
     1,
     KV_MEMBERS_MAX,
     "nodes",
     .help = "up to how many voters standbys are promoted by themselves, an odd number",
     .gate = &voters_gate,
     .is_odd = true},
    {"last-backup",
     offsetof(struct kv_machine_settings, last_backup_s),
     0,
     0,
     KV_UNIX_TIME_MAX,
     "s",
     .help = "when the newest backup was made, in seconds since 1970; kvctl sets it, 0: never",
     .gate = &backup_gate},
    {"epoch",
     offsetof(struct kv_machine_settings, epoch_ms),
     0,
     0,
     1000 * KV_UNIX_TIME_MAX,
     "ms",
     .help = "the Unix time at cluster time 0; the leader sets it by its clock",
     .gate = &epoch_gate},
    {"cache-prefix",
     offsetof(struct kv_machine_settings, cache_prefix_size),
     0,
     0,
     KV_CACHE_PREFIX_BYTES_MAX,
     "text",
     .help = "keys with this prefix are evicted at the data limit and at quotas, empty: none",
     .gate = &cache_gate,
     .text_offset = offsetof(struct kv_machine_settings, cache_prefix)},
    {"transient-channels",
     offsetof(struct kv_machine_settings, transient_channels),
     0,
     0,
     1,
     "flag",
     .help = "1: PUBLISH of redis keeps no message, unless a topic of that name has messages",
     .gate = &channels_gate},
    {"keyspace-events",
     offsetof(struct kv_machine_settings, keyspace_events),
     0,
     0,
     (1u << 14) - 1,
     "bits",
     .help = "events for clients of redis; CONFIG SET notify-keyspace-events sets it, 0: none",
     .gate = &events_gate},
    {"data-room",
     offsetof(struct kv_machine_settings, data_room_bytes),
     0,
     0,
     KV_DATA_BYTES_MAX,
     "bytes",
     .help = "a lower data limit, which the leader sets by its memory, 0: none",
     .gate = &room_gate,
     .is_unlisted = true},
    {"key-limit",
     offsetof(struct kv_machine_settings, key_bytes),
     KV_KEY_BYTES_MAX,
     KV_KEY_BYTES_MAX,
     KV_LONG_KEY_BYTES_MAX,
     "bytes",
     .help = "longest key that a command may name",
     .gate = &key_gate,
     .since_11.value = KV_LONG_KEY_BYTES_MAX},
    {"script-steps",
     offsetof(struct kv_machine_settings, script_steps),
     KV_LUA_STEPS_DEFAULT,
     KV_LUA_STEPS_DEFAULT / 1000,
     100ULL * KV_LUA_STEPS_DEFAULT,
     "steps",
     .help = "most instructions of Lua that one script may run",
     .gate = &steps_gate},
    {"etcd-value-limit",
     offsetof(struct kv_machine_settings, etcd_value_bytes),
     0,
     0,
     KV_VALUE_BYTES_MAX,
     "bytes",
     .help = "in place of value-limit for clients of etcd, until that is set, 0: none",
     .gate = &etcd_gate,
     .is_unlisted = true,
     .since_11.value = KV_VALUE_BYTES_NEW},
    {"history-share",
     offsetof(struct kv_machine_settings, history_share),
     0,
     0,
     1024,
     "parts",
     .help = "history-bytes is this part of data-limit, until it is set, 0: it is fixed",
     .gate = &share_gate,
     .is_unlisted = true,
     .since_11.value = KV_HISTORY_DATA_SHARE},
    {"maxmemory-policy",
     offsetof(struct kv_machine_settings, eviction_policy),
     0,
     0,
     KV_EVICTION_POLICIES - 1,
     "policy",
     .help = "which keys of Redis clients are evicted; CONFIG SET sets it by name, 0: none",
     .gate = &policy_gate},
    {"leader-leases",
     offsetof(struct kv_machine_settings, leader_leases),
     0,
     0,
     1,
     "flag",
     .help = "1: the leader reads without a round trip; no clock may be off its rate by over 10 %",
     .gate = &leases_gate},
    {"upgrade-hold",
     offsetof(struct kv_machine_settings, upgrade_hold),
     0,
     0,
     1,
     "flag",
     .help = "1: a shard activates no newer machine version by itself",
     .gate = &hold_gate,
     .is_unlisted = true},
    {"memory-room",
     offsetof(struct kv_machine_settings, memory_room_bytes),
     0,
     0,
     KV_DATA_BYTES_MAX,
     "bytes",
     .help = "how much data the leader's memory holds; the leader sets it, 0: not known",
     .gate = &memory_gate,
     .is_unlisted = true},
    {"short-history",
     offsetof(struct kv_machine_settings, short_history),
     KV_SHORT_HISTORY_OFF,
     KV_SHORT_HISTORY_OFF,
     KV_SHORT_HISTORY_UNTIL_CHOSEN,
     "mode",
     .help = "1: Redis, Memcached and DynamoDB writes keep little history, 2: until history-bytes "
             "is set",
     .gate = &short_gate,
     .is_unlisted = true,
     .since_12.value = KV_SHORT_HISTORY_UNTIL_CHOSEN},
    {"redis-wide",
     offsetof(struct kv_machine_settings, redis_wide),
     0,
     0,
     1,
     "flag",
     .help = "1: PUBLISH, PUBSUB and CLIENT LIST, KILL and UNBLOCK of Redis cover all members",
     .gate = &wide_gate,
     .is_unlisted = true},
    {"stream-eviction",
     offsetof(struct kv_machine_settings, stream_eviction),
     0,
     0,
     1,
     "flag",
     .help = "1: a full store drops the oldest records of DynamoDB streams, 0: it refuses writes",
     .gate = &streams_gate,
     .is_unlisted = true,
     .since_13.value = 1},
    {"last-standby",
     offsetof(struct kv_machine_settings, last_standby_s),
     0,
     0,
     KV_UNIX_TIME_MAX,
     "s",
     .help = "the Unix time until which the standby has all writes; kvctl sets it, 0: no standby",
     .gate = &standby_gate,
     .is_unlisted = true},
    {"last-unrelated-backup",
     offsetof(struct kv_machine_settings, last_unrelated_s),
     0,
     0,
     KV_UNIX_TIME_MAX,
     "s",
     .help = "when a backup was last saved beside an unrelated cluster's; kvctl sets it, 0: never",
     .gate = &unrelated_gate,
     .is_unlisted = true},
};
enum { N_SETTINGS = sizeof settings_table / sizeof settings_table[0] };

_Static_assert((int)N_SETTINGS <= KV_SETTINGS_MAX, "answers have room");

void kv_settings_init(struct kv_machine_settings *settings)
{
    for (size_t i = 0; i < N_SETTINGS; i++) {
        kv_settings_set(settings, &settings_table[i], settings_table[i].default_value);
    }
}

const struct kv_machine_settings *kv_machine_settings_loosest(void)
{
    static const struct kv_machine_settings loosest = {
        .version = KV_MACHINE_VERSION,
        .key_bytes = KV_LONG_KEY_BYTES_MAX,
        .value_bytes = KV_VALUE_BYTES_MAX,
        .work_elements = KV_LONG_WORK_ELEMENTS_MAX,
        .reply_bytes = KV_REPLY_BYTES_DEFAULT,
        .session_ttl_max_ms = KV_SESSION_TTL_MAX_MS,
    };

    return &loosest;
}

static bool has_setting(uint32_t version, const struct kv_setting *setting)
{
    return !setting->gate || setting->gate->since <= version;
}

const struct kv_setting *kv_settings_at(size_t i, uint32_t version)
{
    return i < N_SETTINGS && has_setting(version, &settings_table[i]) ? &settings_table[i] : NULL;
}

const struct kv_setting *kv_settings_find(const char *name)
{
    for (size_t i = 0; i < N_SETTINGS; i++) {
        if (strcmp(settings_table[i].name, name) == 0) {
            return &settings_table[i];
        }
    }
    return NULL;
}

/* "there is no setting NAME; there are ..." */
static int no_setting(const char *name, uint32_t version, struct kv_error *ret_error)
{
    char names[KV_ERROR_MESSAGE_SIZE] = "";
    size_t size = 0;

    for (size_t i = 0; i < N_SETTINGS && size < sizeof names; i++) {
        if (has_setting(version, &settings_table[i]) && !settings_table[i].is_unlisted) {
            size += (size_t)snprintf(names + size,
                                     sizeof names - size,
                                     "%s%s",
                                     size > 0 ? ", " : "",
                                     settings_table[i].name);
        }
    }
    return kv_error_set(
        ret_error, KV_NOT_FOUND, "there is no setting \"%.64s\"; there are %s", name, names);
}

int kv_settings_check_name(const char *name, uint32_t version, struct kv_error *ret_error)
{
    const struct kv_setting *setting = kv_settings_find(name);

    if (setting && has_setting(version, setting)) {
        return 0;
    }
    if (version >= 6) {
        return no_setting(name, version, ret_error);
    }
    return kv_error_set(ret_error,
                        KV_NOT_FOUND,
                        "there is no setting \"%.64s\"; there are value-limit, work-limit, "
                        "reply-limit, history-age, history-bytes, data-limit, session-limit, "
                        "session-ttl-min, session-ttl-max, ttl-max, lease-limit, lease-ttl-min, "
                        "lease-ttl-max, topic-limit, topic-messages, topic-bytes, topic-age-ms",
                        name);
}

int kv_settings_check(const char *name,
                      uint64_t value,
                      uint32_t version,
                      struct kv_error *ret_error)
{
    const struct kv_setting *setting = kv_settings_find(name);
    const int status = kv_settings_check_name(name, version, ret_error);

    if (status != 0) {
        return status;
    }
    if (value < setting->min || value > kv_settings_max(setting, version)) {
        return kv_error_set(ret_error,
                            KV_OUT_OF_BOUNDS,
                            "%s is %" PRIu64 " to %" PRIu64 " %s, not %" PRIu64,
                            name,
                            setting->min,
                            kv_settings_max(setting, version),
                            setting->unit,
                            value);
    }
    if (setting->is_odd && value % 2 == 0) {
        return kv_error_set(
            ret_error, KV_OUT_OF_BOUNDS, "%s is an odd number, not %" PRIu64, name, value);
    }
    return 0;
}

uint64_t kv_settings_get(const struct kv_machine_settings *settings,
                         const struct kv_setting *setting)
{
    uint64_t value;

    memcpy(&value, (const char *)settings + setting->offset, sizeof value);
    return value;
}

void kv_settings_set(struct kv_machine_settings *settings,
                     const struct kv_setting *setting,
                     uint64_t value)
{
    memcpy((char *)settings + setting->offset, &value, sizeof value);
}

void kv_settings_change(struct kv_machine_settings *settings,
                        const struct kv_setting *setting,
                        uint64_t value,
                        bool is_chosen)
{
    const struct kv_setting *history = kv_settings_find("history-bytes");
    /* A client may have set these two before the first entries of the cluster did. */
    const bool has_history =
        settings->history_share == 0 && settings->history_bytes != history->default_value;

    kv_settings_set(settings, setting, value);
    if (is_chosen ? setting == kv_settings_find("value-limit")
                  : settings->value_bytes != KV_VALUE_BYTES_MAX) {
        settings->etcd_value_bytes = 0;
    }
    if (is_chosen ? setting == history : has_history) {
        settings->history_share = 0;
        if (settings->short_history == KV_SHORT_HISTORY_UNTIL_CHOSEN) {
            settings->short_history = KV_SHORT_HISTORY_OFF;
        }
    }
    if (settings->history_share != 0) {
        const uint64_t share = settings->data_bytes / settings->history_share;

        settings->history_bytes =
            kv_min_u64(kv_max_u64(share, history->default_value), history->max);
    }
}

uint64_t kv_settings_new_value(const struct kv_setting *setting, uint32_t version)
{
    if (version >= KV_SINCE_STREAM_EVICTION && setting->since_13.value != 0) {
        return setting->since_13.value;
    }
    return version >= 12 && setting->since_12.value != 0   ? setting->since_12.value
           : version >= 11 && setting->since_11.value != 0 ? setting->since_11.value
           : version >= 10 && setting->since_10.value != 0 ? setting->since_10.value
                                                           : setting->default_value;
}

uint64_t kv_settings_max(const struct kv_setting *setting, uint32_t version)
{
    return version >= 11 && setting->since_11.max != 0   ? setting->since_11.max
           : version >= 10 && setting->since_10.max != 0 ? setting->since_10.max
                                                         : setting->max;
}

struct kv_slice kv_settings_text(const struct kv_machine_settings *settings,
                                 const struct kv_setting *setting)
{
    return setting->text_offset == 0 ? kv_slice_of(NULL, 0)
                                     : kv_slice_of((const char *)settings + setting->text_offset,
                                                   kv_settings_get(settings, setting));
}

void kv_settings_set_text(struct kv_machine_settings *settings,
                          const struct kv_setting *setting,
                          struct kv_slice text)
{
    char *memory = (char *)settings + setting->text_offset;

    memset(memory, 0, setting->max + 1);
    if (text.size > 0) {
        memcpy(memory, text.data, text.size);
    }
    kv_settings_set(settings, setting, text.size);
}

int kv_settings_check_text(const struct kv_setting *setting,
                           struct kv_slice text,
                           struct kv_error *ret_error)
{
    if (text.size > setting->max) {
        return kv_error_set(ret_error,
                            KV_OUT_OF_BOUNDS,
                            "%s has at most %" PRIu64 " bytes, not %zu",
                            setting->name,
                            setting->max,
                            text.size);
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] == 0x7f) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "byte %zu of %s is a control character",
                                i + 1,
                                setting->name);
        }
    }
    return 0;
}
