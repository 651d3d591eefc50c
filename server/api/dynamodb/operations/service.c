#include "common/assert.h"
#include "server/api/dynamodb/operations/catalog.h"

#include <stdlib.h>

#define FUNCTION(label, function) kv_dynamo_##function,
#define METHOD(label, function)     \
    {.name = #label,                \
     .has_large_values = true,      \
     .body = begin,                 \
     .reply = kv_dynamo_task_reply, \
     .item = kv_dynamo_task_item,   \
     .wake = kv_dynamo_task_wake,   \
     .abort = kv_call_rouse,        \
     .deinit = kv_dynamo_task_end},

static void (*const operations[])(struct kv_dynamo_task *) = {KV_DYNAMO_OPERATIONS(FUNCTION)};
_Static_assert(sizeof operations / sizeof operations[0] == KV_DYNAMO_METHOD_COUNT, "one for each");

static void begin(struct kv_net_call *call, struct kv_slice body)
{
    kv_dynamo_task_begin(call, body, operations[call->method - kv_dynamo_methods]);
}

const struct kv_call_method kv_dynamo_methods[] = {KV_DYNAMO_OPERATIONS(METHOD)};

struct kv_dynamo_service *kv_dynamo_service_open(const struct kv_dynamo_service_options *options)
{
    struct kv_dynamo_service *service = calloc(1, sizeof *service);

    if (service) {
        service->options = *options;
    }
    return service;
}

void kv_dynamo_service_trim(struct kv_dynamo_service *service)
{
    kv_dynamo_tasks_trim(service);
    kv_dynamo_catalog_clear(service);
}

void kv_dynamo_service_close(struct kv_dynamo_service *service)
{
    if (service) {
        KV_ASSERT(service->n_tasks == 0);
        kv_dynamo_service_trim(service);
        free(service);
    }
}
