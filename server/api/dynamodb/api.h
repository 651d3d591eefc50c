/* DynamoDB's API on the client port (docs/internals/dynamodb.md): what its impure files share. */
#ifndef KV_DYNAMO_API_H
#define KV_DYNAMO_API_H

#include "server/api/dynamodb/operations/service.h"
#include "server/api/dynamodb/signature.h"
#include "server/net/http/exchange.h"

/* The API's state on one thread. Any thread may read the counters. */
struct kv_dynamo_thread {
    struct kv_dynamo_service *service; /* NULL until the first request */
    uint64_t request_id[2];            /* the last one: a random number, and a count */
    struct kv_dynamo_signing_keys keys;
    struct kv_method_stats methods[KV_DYNAMO_METHOD_COUNT];
    _Atomic uint64_t answers[KV_DYNAMO_ERROR_COUNT];
};

extern const struct kv_api kv_api_dynamodb;
extern const struct kv_http_route kv_dynamo_route;

/* Returns a service with the node's options. NULL: no memory. */
struct kv_dynamo_service *kv_dynamo_open_service(struct kv_server *server, uint64_t seed);
/* Returns the state of the calling thread, with an open service. NULL: no memory. */
struct kv_dynamo_thread *kv_dynamo_thread_of(struct kv_net_thread *thread);

#endif
