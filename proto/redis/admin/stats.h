/* Counts and times of commands, for INFO and LATENCY. Each thread counts in a tally of its own,
 * without a lock; readers add the tallies. */
#ifndef KV_FRONT_REDIS_STATS_H
#define KV_FRONT_REDIS_STATS_H

#include "common/bytes.h"
#include "proto/redis/limits.h"

#include <stdatomic.h>

struct kv_redis_call;
struct kv_redis_host;

enum kv_redis_counter {
    KV_REDIS_CALLS,
    KV_REDIS_TIME_US,
    KV_REDIS_REJECTED,
    KV_REDIS_FAILED,
    KV_REDIS_FIRST_BUCKET, /* calls of up to 1 us; each later bucket doubles that */
    KV_REDIS_COUNTERS = KV_REDIS_FIRST_BUCKET + 24,
};

/* Counts of the node since its start. */
enum kv_redis_total {
    KV_REDIS_ACCEPTED,
    KV_REDIS_REQUESTS,
    KV_REDIS_RECEIVED_BYTES,
    KV_REDIS_SENT_BYTES,
    KV_REDIS_REFUSED,
    KV_REDIS_EXPIRED_KEYS, /* from here on they tell of all keys */
    KV_REDIS_EXPIRED_FIELDS,
    KV_REDIS_EVICTED_KEYS,
    KV_REDIS_HITS,
    KV_REDIS_MISSES,
    KV_REDIS_LAZY_FREES,
    KV_REDIS_TOTALS,
};

/* The totals at some time. */
struct kv_redis_sample {
    uint64_t uptime_ms;
    uint64_t totals[KV_REDIS_TOTALS];
};

struct kv_redis_tally {
    struct kv_redis_tally *next;
    _Atomic uint64_t resets; /* fewer than the host's: the counts are void */
    _Atomic uint64_t counts[KV_REDIS_COMMANDS_MAX][KV_REDIS_COUNTERS];
};

/* The slowest command of a second. */
struct kv_redis_spike {
    int64_t at_s, ms;
};

/* Under the host's lock, but for what is atomic. */
struct kv_redis_stats {
    struct kv_redis_tally *tallies;
    _Atomic uint64_t resets;
    /* Calls of scripts, from any thread. They have no time of their own. */
    _Atomic uint64_t scripted[KV_REDIS_COMMANDS_MAX][KV_REDIS_FIRST_BUCKET];
    uint64_t reset_totals[KV_REDIS_TOTALS]; /* at the last CONFIG RESETSTAT */
    struct kv_redis_sample older, newer;    /* of two INFO that were at least a second apart */
    struct kv_redis_error_count {
        char word[16];
        uint64_t count; /* 0: this and the later ones are free */
    } errors[KV_REDIS_ERROR_WORDS_MAX];
    _Atomic int64_t spike_ms;                          /* latency-monitor-threshold; 0: off */
    struct kv_redis_spike spikes[KV_REDIS_SPIKES_MAX]; /* a ring */
    uint64_t n_spikes;
    int64_t longest_spike_ms;
};

/* Adds a zeroed tally, before any thread runs. */
void kv_redis_tally_join(struct kv_redis_host *host, struct kv_redis_tally *tally);
/* Counts a command that has its answer. On the tally's thread. */
void kv_redis_tally_add(struct kv_redis_tally *tally,
                        const struct kv_redis_call *call,
                        struct kv_slice answer,
                        uint64_t duration_ns);
/* The same for an answer that is no error, and whose bytes have left. */
void kv_redis_tally_add_done(struct kv_redis_tally *tally,
                             const struct kv_redis_call *call,
                             uint64_t duration_ns);
/* Adds n to the count of an error's first word, and returns that count. NULL: the table is full. */
struct kv_redis_error_count *
kv_redis_count_error(struct kv_redis_error_count errors[KV_REDIS_ERROR_WORDS_MAX],
                     struct kv_slice error,
                     uint64_t n);
/* Adds up a counter of a row of the table. Any thread. */
uint64_t kv_redis_total(const struct kv_redis_host *host, size_t row, unsigned counter);
/* Returns the bound of the bucket in which a percentile of a row's times lies, or 0 if no call was
 * timed. Any thread. */
uint64_t kv_redis_percentile_us(const struct kv_redis_host *host, size_t row, double percent);

#endif
