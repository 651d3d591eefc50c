/* DynamoDB's operations, as methods of call.h (docs/internals/dynamodb.md). Pure; one thread.
 *
 * A call takes the JSON of its request by kv_call_body(). It gives one response by the host's
 * send_large, also for an error, and then ends with KV_GRPC_OK. The first byte of the headroom is
 * an enum kv_dynamo_error, and JSON follows the headroom. Only a driver, or a lack of memory, ends
 * a call in another way. A call that runs a job goes on after its end. */
#ifndef KV_DYNAMO_SERVICE_H
#define KV_DYNAMO_SERVICE_H

#include "server/api/dynamodb/documents/work.h"
#include "server/api/dynamodb/operations/turns.h"
#include "server/net/calls/call.h"

enum {
    KV_DYNAMO_METHOD_COUNT = 30,
    KV_DYNAMO_STREAM_METHOD_COUNT = 4, /* the last ones are those of DynamoDB Streams */
    KV_DYNAMO_REGION_BYTES = 64
};

/* What the calls of one thread share: definitions and stacks. */
struct kv_dynamo_service;

struct kv_dynamo_service_options {
    struct kv_slice prefix;        /* borrowed: the option dynamodb-prefix */
    bool is_strict;                /* the option dynamodb-strict */
    uint64_t stream_retention_ms;  /* the option dynamodb-stream-retention */
    size_t calls_max;              /* in progress; more get ThrottlingException */
    uint64_t seed;                 /* for backoffs and the ids of tables */
    uint64_t (*now_ns)(void *arg); /* monotonic */
    uint64_t (*unix_ms)(void *arg);
    void *arg;
    struct kv_dynamo_turns *turns; /* borrowed: of the node */
    void *thread;                  /* for turns->threads */
};

/* The api_context of a call. It must live until the call has its body, or has ended. */
struct kv_dynamo_origin {
    struct kv_dynamo_service *service;
    char region[KV_DYNAMO_REGION_BYTES]; /* for ARNs; of the characters [a-zA-Z0-9_.-] */
    bool is_gzip;                        /* the body is compressed */
};

/* Their names are Amazon's: "GetItem". */
extern const struct kv_call_method kv_dynamo_methods[KV_DYNAMO_METHOD_COUNT];

/* NULL: no memory. */
struct kv_dynamo_service *kv_dynamo_service_open(const struct kv_dynamo_service_options *options);
/* After the deinit of its last call. Takes NULL. */
void kv_dynamo_service_close(struct kv_dynamo_service *service);
/* Frees what is kept only for speed. Costs nothing if there is none. */
void kv_dynamo_service_trim(struct kv_dynamo_service *service);

/* Tells whether one request may take more memory. Beyond the clients' share, the node closes
 * connections. A large request is throttled before that, so that its client learns the outcome. */
bool kv_dynamo_may_grow(size_t from_bytes, size_t to_bytes);

#endif
