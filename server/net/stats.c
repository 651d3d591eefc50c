#include "server/net/stats.h"

#include "common/budget.h"
#include "common/inline.h"
#include "server/net/net_internal.h"

#include <string.h>

#include "proto/kv.pb-c.h"

const uint64_t kv_stats_bounds_ns[KV_STATS_BUCKETS] = {
    100000,
    250000,
    500000,
    1000000,
    2500000,
    5000000,
    10000000,
    25000000,
    50000000,
    100000000,
    250000000,
    500000000,
    1000000000,
    5000000000,
};

KV_INLINE unsigned kv_stats_bucket(uint64_t took_ns)
{
    unsigned bucket = 0;

#pragma GCC unroll 16
    for (; bucket < KV_STATS_BUCKETS && took_ns > kv_stats_bounds_ns[bucket]; bucket++) {
    }
    return bucket;
}

KV_INLINE void kv_stats_count(struct kv_command_stats *of, unsigned bucket, uint64_t took_ns)
{
    kv_stats_add(&of->sum_ns, took_ns);
    kv_stats_add(&of->buckets[bucket], 1);
}

KV_INLINE struct kv_command_stats *kv_stats_of_command(struct kv_net_stats *stats, unsigned command)
{
    return &stats->commands[command < KV_STATS_COMMANDS ? command : 0];
}

void kv_stats_code(struct kv_net_stats *stats, unsigned code)
{
    kv_stats_add(&stats->codes[code < KV_STATS_CODES ? code : KV_STATS_CODES - 1], 1);
}

static uint64_t get(const _Atomic uint64_t *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

void kv_stats_sum_command(struct kv_stats_command_total *total, const struct kv_command_stats *of)
{
    total->count += get(&of->buckets[KV_STATS_BUCKETS]);
    total->sum_ns += get(&of->sum_ns);
    for (size_t k = 0; k < KV_STATS_BUCKETS; k++) {
        const uint64_t n = get(&of->buckets[k]);

        total->buckets[k] += n;
        total->count += n;
    }
}

void kv_stats_sum(struct kv_stats_total *total, const struct kv_net_stats *stats)
{
    for (size_t i = 0; i < KV_STATS_COMMANDS; i++) {
        kv_stats_sum_command(&total->commands[i], &stats->commands[i]);
    }
    for (size_t i = 0; i < KV_STATS_CODES; i++) {
        total->codes[i] += get(&stats->codes[i]);
    }
    total->requests += get(&stats->requests);
    total->accepted += get(&stats->accepted);
    total->refused += get(&stats->refused);
    total->too_slow += get(&stats->too_slow);
    total->received_bytes += get(&stats->received_bytes);
    total->sent_bytes += get(&stats->sent_bytes);
    total->connections += get(&stats->connections);
    total->buffered_bytes += get(&stats->buffered_bytes);
}

const char *kv_stats_command_name(unsigned command)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, command);

    return field && field->quantifier_offset != 0 && command >= 16 ? field->name : "other";
}

/* ---------------------------------------------------------------- of a whole server */

void kv_server_stats(const struct kv_server *server, struct kv_stats_total *ret_stats)
{
    memset(ret_stats, 0, sizeof *ret_stats);
    for (unsigned i = 0; i < server->n_threads; i++) {
        kv_stats_sum(ret_stats, &server->threads[i].stats);
    }
    ret_stats->answer_bytes = kv_budget_charged(KV_BUDGET_REPLIES);
}

/* Their time is that of what they wait for. */
static bool is_waiting_command(unsigned command)
{
    return command == KV__REQUEST__COMMAND_LIST_POP || command == KV__REQUEST__COMMAND_LIST_MOVE ||
           command == KV__REQUEST__COMMAND_WATCH || command == KV__REQUEST__COMMAND_SUBSCRIBE;
}

void kv_server_fill_status(struct kv_server *server, Kv__StatusResult *status)
{
    struct kv_stats_total stats;
    uint64_t *counts = server->latency_counts;

    kv_server_stats(server, &stats);
    memset(counts, 0, sizeof server->latency_counts);
    for (unsigned i = 0; i < KV_STATS_COMMANDS; i++) {
        const struct kv_stats_command_total *command = &stats.commands[i];
        uint64_t in_classes = 0;

        for (unsigned k = 0; k < KV_STATS_BUCKETS && !is_waiting_command(i); k++) {
            counts[k] += command->buckets[k];
            in_classes += command->buckets[k];
        }
        if (!is_waiting_command(i) && command->count > in_classes) {
            counts[KV_STATS_BUCKETS] += command->count - in_classes;
        }
    }
    for (unsigned k = 0; k < KV_STATS_BUCKETS; k++) {
        server->latency_bounds_us[k] = kv_stats_bounds_ns[k] / 1000;
    }
    status->connections = stats.connections;
    status->requests = stats.requests;
    status->n_latency_counts = KV_STATS_BUCKETS + 1;
    status->latency_counts = counts;
    status->n_latency_bounds_us = KV_STATS_BUCKETS;
    status->latency_bounds_us = server->latency_bounds_us;
}
