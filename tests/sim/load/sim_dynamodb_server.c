#include "tests/sim/load/sim_dynamodb_server.h"

#include "common/assert.h"
#include "tests/sim/check/dynamodb/tables.h"

enum {
    RETENTION_MS = 5000,
    SKEW_MS = 3000, /* of a node's wall clock */
};

static uint64_t now_ns(void *arg)
{
    return sim_node_now_ns(((const struct sim_dynamodb_server *)arg)->node);
}

static uint64_t unix_ms(void *arg)
{
    const struct sim_dynamodb_server *server = arg;
    const struct sim *sim = server->node->sim;

    return (sim->now_ns - sim->start_ns) / SIM_MS + server->skew_ms;
}

struct kv_dynamo_origin *sim_dynamodb_server_open(struct sim_dynamodb_server *server,
                                                  const struct sim_node *node,
                                                  size_t calls_max)
{
    if (!server->node) {
        const struct kv_dynamo_service_options options = {
            .prefix = kv_slice_str(TABLES_PREFIX),
            .stream_retention_ms = RETENTION_MS,
            .calls_max = calls_max,
            .seed = sim_random(node->sim, SIM_RANDOM_DYNAMODB, INT32_MAX),
            .now_ns = now_ns,
            .unix_ms = unix_ms,
            .arg = server,
            .turns = &server->turns};

        server->turns.seed = options.seed;
        server->node = node;
        server->incarnation = node->incarnation;
        server->skew_ms = sim_random(node->sim, SIM_RANDOM_DYNAMODB, SKEW_MS);
        server->keeper.origin = (struct kv_dynamo_origin){
            .service = kv_dynamo_service_open(&options), .region = "local"};
        KV_ASSERT(server->keeper.origin.service);
    }
    return &server->keeper.origin;
}

bool sim_dynamodb_server_has_ended(const struct sim_dynamodb_server *server)
{
    return server->node &&
           (!server->node->is_up || server->node->incarnation != server->incarnation);
}

void sim_dynamodb_server_close(struct sim_dynamodb_server *server)
{
    kv_dynamo_service_close(server->keeper.origin.service);
    *server = (struct sim_dynamodb_server){0};
}
