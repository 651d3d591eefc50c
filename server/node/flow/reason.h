/* Why writes are delayed or refused (docs/internals/write-path.md). */
#ifndef KV_NODE_FLOW_REASON_H
#define KV_NODE_FLOW_REASON_H

/* Constant, label of the metric, and the warning if it lasts. NULL: the delay is normal, or the
 * node's state shows it. */
#define KV_FLOW_REASONS(X)                                                                        \
    X(SYNC, "sync", NULL)                                                                         \
    X(GATHERING, "gathering", NULL)                                                               \
    X(COMMIT, "commit", NULL)                                                                     \
    X(LOG, "log", "entries commit slowly: check the disks and the network")                       \
    X(SNAPSHOT, "snapshot", "a snapshot or long read keeps too much memory: raise data-limit")    \
    X(MEMORY, "memory", "the node has little free memory: add some, or send smaller writes")      \
    X(CLIENTS, "clients", "clients hold much memory: find those that do not read, or add memory") \
    X(OVERLOAD, "overload", "clients send more than the node can do: send less, or add shards")   \
    X(LONG_WORK, "long-work", "long commands run: send smaller ones")                             \
    X(DISK_FULL, "disk-full", NULL)                                                               \
    X(MOVE, "move", NULL)                                                                         \
    X(LINKS, "links", "this shard may have been replaced: see kvctl shard list")

#define KV_FLOW_CONSTANT(name, label, warning) KV_FLOW_##name,
enum kv_flow_reason { KV_FLOW_REASONS(KV_FLOW_CONSTANT) KV_FLOW_N_REASONS };

extern const struct kv_flow_words {
    const char *label, *warning;
} kv_flow_words[KV_FLOW_N_REASONS];

#endif
