/* The time of a call: for the metrics, and for the record of slow requests. */
#include "common/math/min_max.h"
#include "server/net/calls/calls_internal.h"

bool kv_rpc_should_be_quick(const struct kv_call_method *method)
{
    return (!method->gives_stream || method->is_finite) && !method->takes_stream && !method->waits;
}

void kv_rpc_count_end(struct kv_rpc *rpc, enum kv_grpc_code code)
{
    const struct kv_call_method *method = rpc->call.method;
    struct kv_conn *conn = rpc->calls->conn;
    const uint64_t now_ns = conn->thread->now_ns;
    const uint64_t took_ns = now_ns - kv_min_u64(rpc->opened_ns, now_ns);
    const unsigned bucket = kv_stats_bucket(took_ns);

    rpc->code = (uint8_t)code;
    kv_stats_add(&rpc->stats->handled[code], 1);
    if (!method->gives_stream && !method->takes_stream) {
        kv_stats_count(&rpc->stats->latency[code != KV_GRPC_OK], bucket, took_ns);
    }
    if (rpc->is_traced) {
        kv_client_refresh(conn);
        kv_stats_count(&conn->client.stats->latency, bucket, took_ns);
    }
}

void kv_rpc_end_trace(struct kv_rpc *rpc)
{
    rpc->is_traced = false;
    kv_trace_end(rpc->trace,
                 rpc->calls->conn,
                 rpc->call.method->name,
                 rpc->code != KV_GRPC_OK ? kv_grpc_code_name(rpc->code) : NULL);
}
