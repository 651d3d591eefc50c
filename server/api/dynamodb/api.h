/* DynamoDB's API on the client port (docs/internals/dynamodb.md): what its impure files share. */
#ifndef KV_DYNAMO_API_H
#define KV_DYNAMO_API_H

#include "server/api/dynamodb/keeper_host.h"
#include "server/api/dynamodb/operations/service.h"
#include "server/api/dynamodb/signature.h"
#include "server/net/http/exchange.h"

/* The API's state on one thread. Any thread may read the counters. */
struct kv_dynamo_thread {
    struct kv_dynamo_service *service; /* NULL until the first request */
    uint64_t request_id[2];            /* the last one: a random number, and a count */
    uint64_t used_ms;                  /* of the last request, by the loop's clock */
    struct kv_dynamo_signing_keys keys;
    struct kv_method_stats methods[KV_DYNAMO_METHOD_COUNT];
    _Atomic uint64_t answers[KV_DYNAMO_ERROR_COUNT];
};

/* The API's state for the whole node. */
struct kv_dynamo_shared {
    struct kv_dynamo_core core;
    uv_mutex_t mutex; /* of `turns` */
    struct kv_dynamo_turns turns;
};

extern const struct kv_api kv_api_dynamodb;
extern const struct kv_http_route kv_dynamo_route;

static inline struct kv_dynamo_shared *kv_dynamo_shared_of(const struct kv_server *server)
{
    return kv_api_server_state(server, &kv_api_dynamodb);
}

/* Returns a service with the node's options. NULL: no memory. thread: NULL on the core. */
struct kv_dynamo_service *
kv_dynamo_open_service(struct kv_server *server, struct kv_net_thread *thread, uint64_t seed);
/* Returns the state of the calling thread, with an open service. NULL: no memory. */
struct kv_dynamo_thread *kv_dynamo_thread_of(struct kv_net_thread *thread);

/* --- threads.c --- */
void kv_dynamo_threads_open(struct kv_server *server);
void kv_dynamo_threads_close(struct kv_server *server);

#endif
