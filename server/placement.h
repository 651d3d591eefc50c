/* Decides on which processor the log worker runs (docs/adr/0008). Core thread. */
#ifndef KV_SERVER_PLACEMENT_H
#define KV_SERVER_PLACEMENT_H

#include "raft/io/worker.h"
#include "server/node/node.h"

/* Zero at first. */
struct kv_placement {
    uint64_t syncs, commands;  /* the node's counters at the last decision */
    uint64_t crowded_until_ms; /* of its uptime: it has had many requests at once */
};

/* Call now and then. Lets the worker follow the core while a single node on two processors has many
 * writes for each sync. */
void kv_placement_update(struct kv_placement *placement,
                         const struct kv_node_status *status,
                         struct kv_worker_thread *log_worker);

#endif
