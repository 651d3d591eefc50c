#include "server/api/dynamodb/api.h"

#include "common/budget.h"
#include "server/api/dynamodb/keeper_host.h"
#include "server/config/config.h"
#include "server/net/metrics/metrics.h"

#include <inttypes.h>
#include <time.h>

_Static_assert(KV_CONFIG_WORD_BYTES <= KV_DYNAMO_PREFIX_BYTES_MAX, "each dynamodb-prefix fits");

/* A node with a light load counts as idle, and still needs its definitions. */
enum { UNUSED_MS = 2000 };

/* ---------------------------------------------------------------- threads */

static struct kv_dynamo_thread *state_of(const struct kv_net_thread *thread)
{
    return kv_api_thread_state(thread, &kv_api_dynamodb);
}

static uint64_t now_ns(void *arg)
{
    const struct kv_server *server = arg;

    return server->options.now_ns();
}

static uint64_t unix_ms(void *arg)
{
    struct timespec now;

    (void)arg;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static size_t calls_max(void)
{
    return kv_budget_bound((uint64_t)KV_DYNAMO_CALLS_MAX * KV_DYNAMO_CALL_BYTES,
                           KV_DYNAMO_CALLS_SHARE) /
           KV_DYNAMO_CALL_BYTES;
}

struct kv_dynamo_service *
kv_dynamo_open_service(struct kv_server *server, struct kv_net_thread *thread, uint64_t seed)
{
    const struct kv_config *config = server->options.config;

    return kv_dynamo_service_open(&(struct kv_dynamo_service_options){
        .prefix = kv_slice_str(config->dynamodb_prefix),
        .is_strict = config->dynamodb_strict,
        .stream_retention_ms = config->dynamodb_stream_retention_ms,
        .calls_max = calls_max() / server->n_threads,
        .seed = seed,
        .now_ns = now_ns,
        .unix_ms = unix_ms,
        .arg = server,
        .turns = &kv_dynamo_shared_of(server)->turns,
        .thread = thread,
    });
}

struct kv_dynamo_thread *kv_dynamo_thread_of(struct kv_net_thread *thread)
{
    struct kv_dynamo_thread *state = state_of(thread);
    uint64_t seeds[2];

    if (!state->service && kv_crypto_random(seeds, sizeof seeds) == 0) {
        state->request_id[0] = seeds[0];
        state->service = kv_dynamo_open_service(thread->server, thread, seeds[1]);
    }
    state->used_ms = uv_now(thread->loop);
    return state->service ? state : NULL;
}

static void turn(struct kv_net_thread *thread)
{
    struct kv_dynamo_service *service = state_of(thread)->service;

    if (service && kv_dynamo_shared_of(thread->server)->turns.has_called) {
        kv_dynamo_turns_resume(service);
    }
    if (service &&
        (kv_budget_calls_for(KV_FREE_SPARES) ||
         (kv_budget_is_idle() && uv_now(thread->loop) - state_of(thread)->used_ms > UNUSED_MS))) {
        kv_dynamo_service_trim(service);
    }
}

static void core_turn(struct kv_server *server)
{
    struct kv_dynamo_turns *turns = &kv_dynamo_shared_of(server)->turns;

    if (turns->has_called) {
        kv_dynamo_turns_wake(turns, server->threads);
    }
    kv_dynamo_keeper_turn(server);
}

static void close_all(struct kv_server *server)
{
    kv_dynamo_keeper_close(server);
    for (unsigned i = 0; i < server->n_threads; i++) {
        struct kv_dynamo_thread *state = state_of(&server->threads[i]);

        kv_dynamo_service_close(state->service);
        kv_crypto_cleanse(&state->keys, sizeof state->keys);
    }
    kv_dynamo_threads_close(server);
}

/* ---------------------------------------------------------------- metrics */

/* An operation appears with its first request: most nodes never get one. */
static void add_operations(struct kv_metrics *page, const struct kv_server *server)
{
    kv_metrics_begin(page,
                     "kvd_dynamodb_request_duration_seconds",
                     "histogram",
                     "From the head of a DynamoDB request to its answer, by operation.");
    for (size_t method = 0; method < KV_DYNAMO_METHOD_COUNT; method++) {
        struct kv_stats_command_total total = {0};

        for (unsigned i = 0; i < server->n_threads; i++) {
            const struct kv_method_stats *stats = &state_of(&server->threads[i])->methods[method];

            kv_stats_sum_command(&total, &stats->latency[0]);
            kv_stats_sum_command(&total, &stats->latency[1]);
        }
        if (total.count > 0) {
            kv_metrics_add_latency(page, "operation", kv_dynamo_methods[method].name, &total);
        }
    }
}

static void add_errors(struct kv_metrics *page, const struct kv_server *server)
{
    kv_metrics_begin(
        page, "kvd_dynamodb_errors_total", "counter", "Errors sent to DynamoDB clients, by type.");
    for (enum kv_dynamo_error error = KV_DYNAMO_OK + 1; error < KV_DYNAMO_ERROR_COUNT; error++) {
        uint64_t count = 0;

        for (unsigned i = 0; i < server->n_threads; i++) {
            count += state_of(&server->threads[i])->answers[error];
        }
        kv_metrics_add(
            page, "%s{type=\"%s\"} %" PRIu64 "\n", page->name, kv_dynamo_error_name(error), count);
    }
}

static int add_metrics(struct kv_buf *text,
                       const struct kv_net_thread *thread,
                       const struct kv_server *server,
                       const struct kv_node_status *status)
{
    struct kv_metrics page = {.text = text};

    (void)thread;
    (void)status;
    if (server->options.config->speaks_dynamodb) {
        add_operations(&page, server);
        add_errors(&page, server);
    }
    return page.status;
}

/* ---------------------------------------------------------------- the API */

/* While the port speaks HTTP for etcd alone, the route stays, to tell SDKs what is missing. */
static bool is_on(const struct kv_config *config)
{
    return config->speaks_dynamodb || config->speaks_etcd;
}

const struct kv_api kv_api_dynamodb = {
    .name = "dynamodb",
    .is_on = is_on,
    .is_home_only = true,
    .has_brief_watches = true,
    .off_message = "this is HTTP, and the option protocols lacks etcd and dynamodb",
    .route = &kv_dynamo_route,
    .server_bytes = sizeof(struct kv_dynamo_shared),
    .thread_bytes = sizeof(struct kv_dynamo_thread),
    .open = kv_dynamo_threads_open,
    .close = close_all,
    .core_turn = core_turn,
    .turn = turn,
    .metrics = add_metrics,
};
