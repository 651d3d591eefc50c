/* The page /status of the http port, as JSON. Pure; any thread. */
#ifndef KV_NET_PAGES_H
#define KV_NET_PAGES_H

#include "common/bytes.h"
#include "server/net/stats.h"
#include "server/node/node.h"

/* Appends to page. KV_TOO_LARGE, KV_NO_MEMORY: of the page. */
int kv_page_status(struct kv_buf *page,
                   const struct kv_node_status *status,
                   const struct kv_stats_total *stats,
                   const char *version) KV_MUST_CHECK;

#endif
