/* Replicated settings: part of the state, changed by ConfigSet. From version 12 on the machine
 * derives data-room from memory-room. */
#ifndef KV_MACHINE_SETTINGS_H
#define KV_MACHINE_SETTINGS_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_gate;

enum {
    KV_WEIGHT_VERSION = 11,      /* the data limit counts weights, and data-room exists */
    KV_MEMORY_ROOM_VERSION = 12, /* memory-room exists; room and commands of version 10 return */
};

enum kv_short_history {
    KV_SHORT_HISTORY_OFF,
    KV_SHORT_HISTORY_ON,
    KV_SHORT_HISTORY_UNTIL_CHOSEN, /* on, until an operator sets history-bytes */
};

struct kv_machine_settings {
    /* The highest that an entry was stamped with, 0: none was. It says which settings there are. */
    uint32_t version;
    uint64_t key_bytes;
    uint64_t value_bytes;
    uint64_t etcd_value_bytes; /* not 0 in a new cluster, until value-limit is set */
    uint64_t script_steps;
    uint64_t work_elements;
    uint64_t reply_bytes;
    uint64_t history_age_ms;
    uint64_t history_bytes;
    uint64_t history_share; /* of data-limit; not 0 in a new cluster, until history-bytes is set */
    uint64_t short_history; /* enum kv_short_history */
    uint64_t data_bytes;    /* live data and history together; 0: no limit */
    uint64_t data_room_bytes; /* the leader's memory holds no more of these; 0: it holds them all */
    uint64_t memory_room_bytes; /* the weight that the leader's memory holds; 0: not known */
    uint64_t sessions;
    uint64_t session_ttl_min_ms;
    uint64_t session_ttl_max_ms;
    uint64_t ttl_max_ms;
    uint64_t leases;
    uint64_t lease_ttl_min_ms;
    uint64_t lease_ttl_max_ms;
    uint64_t topics;
    uint64_t topic_messages; /* retention, of each topic */
    uint64_t topic_bytes;
    uint64_t topic_age_ms;
    uint64_t voters;             /* by themselves no more members become voters */
    uint64_t last_backup_s;      /* since 1970; 0: there has been none */
    uint64_t epoch_ms;           /* the Unix time at cluster time 0 */
    uint64_t transient_channels; /* 0: PUBLISH of redis makes a topic */
    uint64_t keyspace_events;    /* notify-keyspace-events of redis, a bit for each letter */
    uint64_t eviction_policy;    /* enum kv_eviction_policy */
    uint64_t leader_leases;      /* 1: reads may rely on the rate of clocks */
    uint64_t upgrade_hold;       /* 1: as KV_UPGRADE_HOLD_KEY, which only one shard can have */
    uint64_t redis_wide;         /* 1: counts and lists for Redis clients cover all members */
    uint64_t stream_eviction;    /* 1: a full store drops the oldest records of DynamoDB streams */
    uint64_t last_standby_s;     /* since 1970: a standby has all writes until then; 0: none */
    uint64_t last_unrelated_s;   /* since 1970: a backup lay beside another cluster's; 0: never */
    uint64_t cache_prefix_size;  /* 0: nothing is evicted */
    char cache_prefix[KV_CACHE_PREFIX_BYTES_MAX + 1]; /* ends with a zero byte */
};
static inline struct kv_slice kv_settings_cache_prefix(const struct kv_machine_settings *settings)
{
    return kv_slice_of(settings->cache_prefix, settings->cache_prefix_size);
}
/* Returns the data limit in force: the lower one of data-limit and data-room; 0: none. */
static inline uint64_t kv_settings_data_limit(const struct kv_machine_settings *settings)
{
    const uint64_t limit = settings->data_bytes, room = settings->data_room_bytes;

    return room != 0 && (limit == 0 || room < limit) ? room : limit;
}
/* Returns the size of the largest value that clients of etcd may store. */
static inline uint64_t kv_settings_etcd_value_limit(const struct kv_machine_settings *settings)
{
    return settings->etcd_value_bytes != 0 ? settings->etcd_value_bytes : settings->value_bytes;
}
/* The loosest settings that there can be: what they refuse is refused whatever the state's are. */
const struct kv_machine_settings *kv_machine_settings_loosest(void);
void kv_settings_init(struct kv_machine_settings *settings);

/* What a client learns of a setting, besides its value. */
struct kv_setting {
    const char *name;
    size_t offset; /* in struct kv_machine_settings */
    uint64_t default_value, min, max;
    const char *unit;
    const char *help;
    const struct kv_gate
        *gate; /* the version that it needs; NULL: it was there from the first on */
    bool is_odd;
    bool is_unlisted; /* the nodes or kvctl keep it */
    /* From these machine versions on; 0 each: as before. */
    struct {
        uint64_t value; /* that the first entries of a new cluster set */
        uint64_t max;
    } since_10, since_11, since_12, since_13;
    size_t text_offset; /* not 0: the setting is a text there, and its value is the text's size */
};
enum { KV_SETTINGS_MAX = 40 }; /* at most so many */

/* The i-th; NULL: that version does not have so many. */
const struct kv_setting *kv_settings_at(size_t i, uint32_t version);
/* Of any version. NULL: there is no such setting. */
const struct kv_setting *kv_settings_find(const char *name);
uint64_t kv_settings_get(const struct kv_machine_settings *settings,
                         const struct kv_setting *setting);
void kv_settings_set(struct kv_machine_settings *settings,
                     const struct kv_setting *setting,
                     uint64_t value);
/* Sets a number for a command, and the settings that follow it. is_chosen: by an operator. */
void kv_settings_change(struct kv_machine_settings *settings,
                        const struct kv_setting *setting,
                        uint64_t value,
                        bool is_chosen);
/* Returns the value in a cluster that begins with the version. */
uint64_t kv_settings_new_value(const struct kv_setting *setting, uint32_t version);
uint64_t kv_settings_max(const struct kv_setting *setting, uint32_t version);
/* Borrows from the settings; empty for a number. */
struct kv_slice kv_settings_text(const struct kv_machine_settings *settings,
                                 const struct kv_setting *setting);
/* Copies a text that kv_settings_check_text() has accepted. */
void kv_settings_set_text(struct kv_machine_settings *settings,
                          const struct kv_setting *setting,
                          struct kv_slice text);
/* 0, KV_INVALID or KV_OUT_OF_BOUNDS. */
int kv_settings_check_text(const struct kv_setting *setting,
                           struct kv_slice text,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* 0 or KV_NOT_FOUND. */
int kv_settings_check_name(const char *name,
                           uint32_t version,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* 0, KV_NOT_FOUND or KV_OUT_OF_BOUNDS. */
int kv_settings_check(const char *name,
                      uint64_t value,
                      uint32_t version,
                      struct kv_error *ret_error) KV_MUST_CHECK;

#endif
