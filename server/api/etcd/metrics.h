/* The metrics by etcd's names, for its alerts and dashboards (docs/operations/etcd.md). Any
 * thread. */
#ifndef KV_NET_ETCD_METRICS_H
#define KV_NET_ETCD_METRICS_H

#include "server/net/server.h"

/* Appends to the page. KV_TOO_LARGE, KV_NO_MEMORY: of the page. */
int kv_etcd_metrics_write(struct kv_buf *page,
                          const struct kv_server *server,
                          const struct kv_node_status *status) KV_MUST_CHECK;
/* Returns the size of the front of a version that the cluster has: "3.5" of "3.5.33". */
int kv_etcd_cluster_version_size(const char *version);

#endif
