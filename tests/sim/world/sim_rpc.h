/* The host of real calls (server/net/calls/call.h), for the profiles `etcd` and `dynamodb`.
 *
 * A call runs at the client's end of a simulated connection, which stands for the rings between a
 * network thread and the core. It ends without a clean-up when its node does. */
#ifndef KV_TESTS_SIM_SIM_RPC_H
#define KV_TESTS_SIM_SIM_RPC_H

#include "server/net/calls/call.h"
#include "tests/sim/world/sim.h"

enum { SIM_RPC_COMMANDS_MAX = 32 };

struct sim_rpc_command {
    uint64_t id; /* 0: the place is free */
    uint64_t tag;
    size_t call; /* in the history; SIZE_MAX: a watch or a progress request */
};

/* One call after the other, on a connection of its own. */
struct sim_rpc {
    struct kv_net_call call; /* first, so that the host finds the rest */
    struct sim *sim;
    unsigned peer;     /* the client's number in events and in the history */
    unsigned endpoint; /* its number among the client's */
    uint64_t *last_id; /* of the client */
    void (*on_response)(struct sim_rpc *rpc, const ProtobufCMessage *response);
    /* For a method without a codec. The response begins with its headroom. */
    void (*on_packed)(struct sim_rpc *rpc, const struct kv_buf *response);
    void *arg;
    void *api_context;
    bool reads_stale; /* the call's reads are serializable */

    uint8_t *parts; /* of a response, joined */
    size_t parts_bytes;
    bool has_call;
    uint64_t conn;       /* number; 0: none */
    uint64_t wake_order; /* of the event that ends the call's sleep; 0: none */
    int64_t revision;    /* the newest of any reply */
    struct kv_arena scratch;
    struct kv_call_context context;
    struct sim_rpc_command commands[SIM_RPC_COMMANDS_MAX];
};

void sim_rpc_init(struct sim_rpc *rpc);
void sim_rpc_deinit(struct sim_rpc *rpc);
/* Begins a call on a node. False: the node is down. */
bool sim_rpc_begin(struct sim_rpc *rpc, const struct kv_call_method *method, unsigned node);
void sim_rpc_message(struct sim_rpc *rpc, const ProtobufCMessage *request);
void sim_rpc_body(struct sim_rpc *rpc, struct kv_slice request);
/* The client goes, and the call cleans up. */
void sim_rpc_abort(struct sim_rpc *rpc);
/* Drops the call if its node has ended. */
void sim_rpc_check_node(struct sim_rpc *rpc);
/* Takes an event of its connection: bytes, or the end of a sleep. */
void sim_rpc_on_event(struct sim_rpc *rpc, const struct sim_event *event);

#endif
