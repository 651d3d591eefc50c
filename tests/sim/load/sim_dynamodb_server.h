/* The service of DynamoDB's API in one life of a simulated node. */
#ifndef KV_TESTS_SIM_DYNAMODB_SERVER_H
#define KV_TESTS_SIM_DYNAMODB_SERVER_H

#include "server/api/dynamodb/keeper/keeper.h"
#include "tests/sim/world/sim.h"

/* Zero-initialise. */
struct sim_dynamodb_server {
    struct kv_dynamo_keeper keeper; /* its origin is that of all calls */
    struct kv_dynamo_turns turns;
    const struct sim_node *node; /* NULL: it is closed */
    uint64_t incarnation;
    uint64_t skew_ms;
};

/* Opens the server unless it is open, and returns the api_context for a call. */
struct kv_dynamo_origin *sim_dynamodb_server_open(struct sim_dynamodb_server *server,
                                                  const struct sim_node *node,
                                                  size_t calls_max);
bool sim_dynamodb_server_has_ended(const struct sim_dynamodb_server *server);
/* After its last call. */
void sim_dynamodb_server_close(struct sim_dynamodb_server *server);

#endif
