/* What the transports of etcd's API share. On the connection's thread. */
#ifndef KV_API_ETCD_API_H
#define KV_API_ETCD_API_H

#include "server/api/etcd/services/service.h"
#include "server/net/calls/calls.h"

extern const struct kv_http2_handler kv_grpc_handler;
extern const struct kv_http_route kv_gateway_route;

/* Returns the counts of a thread, by the place of each method in the table. Any thread. */
const struct kv_method_stats *kv_etcd_stats_of(const struct kv_net_thread *thread);
/* As kv_rpc_open(), after it has filled in what belongs to the API. */
struct kv_rpc *kv_etcd_open_call(struct kv_calls *calls, struct kv_rpc_options *options);

#endif
