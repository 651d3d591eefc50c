/* etcd's API on the client port: gRPC, the JSON gateway, and its pages. */
#include "server/api/etcd/api.h"

#include "common/assert.h"
#include "server/api/etcd/metrics.h"
#include "server/api/etcd/services/watch.h"
#include "server/config/config.h"
#include "server/net/http/http2.h"

#include <string.h>

extern const struct kv_api kv_api_etcd;

struct etcd_thread {
    struct kv_etcd_context context;
    struct kv_etcd_watch_cache watch_cache;
    struct kv_method_stats methods[KV_ETCD_METHODS_MAX];
};

static struct etcd_thread *etcd_of(const struct kv_net_thread *thread)
{
    return kv_api_thread_state(thread, &kv_api_etcd);
}

/* ---------------------------------------------------------------- calls */

static size_t place_of(const struct kv_call_method *method)
{
    const struct kv_etcd_service *service;
    size_t index = 0;

    for (size_t i = 0; (service = kv_etcd_service_at(i)); i++) {
        const size_t place = ((uintptr_t)method - (uintptr_t)service->methods) / sizeof *method;

        if (place < service->method_count) {
            index += place;
            break;
        }
        index += service->method_count;
    }
    KV_ASSERT(service && index < KV_ETCD_METHODS_MAX);
    return index;
}

const struct kv_method_stats *kv_etcd_stats_of(const struct kv_net_thread *thread)
{
    return etcd_of(thread)->methods;
}

static struct kv_call_status without_login(void)
{
    return kv_etcd_status(KV_ETCD_USER_EMPTY);
}

struct kv_rpc *kv_etcd_open_call(struct kv_calls *calls, struct kv_rpc_options *options)
{
    static const struct kv_call_errors errors = {kv_etcd_status_of, without_login};
    struct etcd_thread *etcd = etcd_of(calls->conn->thread);

    options->errors = &errors;
    options->has_large_values = etcd->context.request_bytes != 0;
    options->api_context = &etcd->context;
    options->stats = &etcd->methods[place_of(options->method)];
    return kv_rpc_open(calls, options);
}

/* ---------------------------------------------------------------- the API */

static void open_threads(struct kv_server *server)
{
    const struct kv_config *config = server->options.config;

    for (unsigned i = 0; i < server->n_threads; i++) {
        struct etcd_thread *etcd = etcd_of(&server->threads[i]);

        etcd->context = (struct kv_etcd_context){
            .progress_ms = config->etcd_progress_ms,
            .request_bytes = config->etcd_request_bytes,
            .etcd_version = config->etcd_version,
            .member_names = config->etcd_member_names,
            .peer_scheme = server->options.security.peer_keeper ? "https" : "http",
            .watch_cache = &etcd->watch_cache};
    }
}

static void turn(struct kv_net_thread *thread)
{
    kv_etcd_watch_cache_clear(&etcd_of(thread)->watch_cache);
}

static void close_threads(struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        turn(&server->threads[i]);
    }
}

static bool is_on(const struct kv_config *config)
{
    return config->speaks_etcd;
}

/* By default only the client port has etcd's metrics: that is where its users scrape them. */
static int add_metrics(struct kv_buf *page,
                       const struct kv_net_thread *thread,
                       const struct kv_server *server,
                       const struct kv_node_status *status)
{
    const bool is_wanted =
        thread->server == server || strcmp(server->options.config->etcd_metrics, "off") != 0;

    return is_wanted ? kv_etcd_metrics_write(page, server, status) : 0;
}

const struct kv_api kv_api_etcd = {
    .name = "etcd",
    .is_on = is_on,
    .is_home_only = true,
    .off_message = "this is HTTP, and the option protocols lacks etcd",
    .route = &kv_gateway_route,
    .http2_route = &kv_grpc_handler,
    .thread_bytes = sizeof(struct etcd_thread),
    .open = open_threads,
    .close = close_threads,
    .turn = turn,
    .metrics = add_metrics,
};
