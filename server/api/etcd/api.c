/* etcd's API on the client port: gRPC, the JSON gateway, and its pages. */
#include "server/api/etcd/gateway.h"
#include "server/api/etcd/metrics.h"
#include "server/config/config.h"

static bool is_on(const struct kv_config *config)
{
    return config->speaks_etcd;
}

/* Only the client port has etcd's metrics: that is where its users scrape them. */
static int add_metrics(struct kv_buf *page,
                       const struct kv_net_thread *thread,
                       const struct kv_server *server,
                       const struct kv_node_status *status)
{
    return thread->server == server ? kv_etcd_metrics_write(page, server, status) : 0;
}

const struct kv_api kv_api_etcd = {
    .name = "etcd",
    .is_on = is_on,
    .off_message = "this is HTTP, and the option protocols lacks etcd",
    .speaks_http = true,
    .turn = kv_calls_turn,
    .metrics = add_metrics,
};
