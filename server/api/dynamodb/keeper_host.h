/* Runs the keeper (keeper/keeper.h) on the core, with the node's own rights. Its commands pass no
 * connection, so no rate, audit log or metric of clients sees them. Core thread. */
#ifndef KV_DYNAMO_KEEPER_HOST_H
#define KV_DYNAMO_KEEPER_HOST_H

#include "server/api/dynamodb/keeper/keeper.h"

struct kv_server;

/* The API's state on the core. */
struct kv_dynamo_core {
    uint64_t due_ms;                    /* of the keeper's next turn, by the node's uptime */
    struct kv_dynamo_keeper_host *host; /* NULL: there are no tables */
};

void kv_dynamo_keeper_turn(struct kv_server *server);
/* After the node has closed. */
void kv_dynamo_keeper_close(struct kv_server *server);
/* Returns the findings of the last round, until the next turn. NULL: the node serves no tables. */
const struct kv_dynamo_findings *kv_dynamo_findings_of(const struct kv_server *server);

#endif
