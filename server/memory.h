/* Measures the process for its budget (common/budget.h), finds when it is idle, and makes malloc
 * give memory back. Core thread. */
#ifndef KV_SERVER_MEMORY_H
#define KV_SERVER_MEMORY_H

#include "server/node/node.h"

struct kv_memory {
    uint64_t due_ms;            /* of the next measurement */
    uint64_t trimmed_ms;        /* when the last trim began */
    uint64_t other_bytes;       /* the least that nobody has counted since the last trim */
    uint64_t looked_ms, cpu_ms; /* the time and the process's CPU time at the last look at both */
    uint64_t busy_ms;           /* the last look that found the process busy */
    uint64_t idle_looks;        /* since then, or since uncounted memory has grown */
};

/* Sets the limit of the budget; 0: none. Before other threads start. */
void kv_memory_init(struct kv_memory *memory, uint64_t limit_bytes);
/* Measures if that is due: the less is free, the more often. */
void kv_memory_turn(struct kv_memory *memory, const struct kv_node *node, uint64_t now_ms);

#endif
