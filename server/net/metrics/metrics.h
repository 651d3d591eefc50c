/* The page /metrics, in the text format of Prometheus. */
#ifndef KV_NET_METRICS_H
#define KV_NET_METRICS_H

#include "common/bytes.h"

struct kv_net_thread;
struct kv_node_status;
struct kv_quota_rows;
struct kv_shard_table;
struct kv_stats_command_total;
struct kv_stats_total;

/* A page that is being written. The functions do nothing after the first failure. */
struct kv_metrics {
    struct kv_buf *text;
    int status;
    const char *name; /* of the current metric */
};

/* Appends a text of less than 512 bytes. */
void kv_metrics_add(struct kv_metrics *page, const char *format, ...) KV_PRINTF(2, 3);
/* Appends the lines HELP and TYPE of the next metric. */
void kv_metrics_begin(struct kv_metrics *page,
                      const char *name,
                      const char *type,
                      const char *help);
/* Appends a histogram of the current metric, with one label. */
void kv_metrics_add_latency(struct kv_metrics *page,
                            const char *label,
                            const char *value,
                            const struct kv_stats_command_total *total);

/* Appends all metrics of kvd. On `thread`, which belongs to the client port or to the http port.
 * KV_TOO_LARGE, KV_NO_MEMORY: of the page. */
int kv_metrics_write(struct kv_buf *page,
                     const struct kv_net_thread *thread,
                     const struct kv_node_status *status,
                     const struct kv_quota_rows *quotas) KV_MUST_CHECK;
/* The part of it that needs no thread. */
void kv_metrics_add_node(struct kv_metrics *page,
                         const struct kv_node_status *status,
                         const struct kv_stats_total *stats,
                         const char *version);
/* The part that only a shard has. */
void kv_metrics_add_shard(struct kv_metrics *page,
                          const struct kv_node_status *status,
                          const struct kv_stats_total *stats,
                          const struct kv_shard_table *table);

/* Why linearizable reads are not served, for people; "" when they are. Static. */
const char *kv_page_unhealthy(const struct kv_node_status *status);

#endif
