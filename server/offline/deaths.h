/* The file "applying" of a data directory: which entry a process applies, and how many processes in
 * a row have died in the same one (docs/internals/write-path.md, "Deaths within an entry").
 *
 * The file is mapped and never synced. It outlives a process, even one that is killed, but may be
 * outdated after a loss of power. So it only informs the operator: no decision depends on it.
 *
 * A process opens it once, while it has the lock of the directory. The mapping stays until the
 * process ends. */
#ifndef KV_NODE_OFFLINE_DEATHS_H
#define KV_NODE_OFFLINE_DEATHS_H

#include "server/node/node.h"

struct kv_deaths {
    uint64_t entry;
    uint32_t command; /* of the last death, as in struct kv_apply_mark */
    uint32_t count;   /* 0: the other fields are 0, too */
};

/* Creates the file if it is missing, and lets the node mark what it applies. Logs a crash loop with
 * the ways out. Called before the node's first turn. A node without the file only logs a warning.
 */
void kv_deaths_watch(const char *directory, struct kv_node *node);

/* Returns the mark for a process that applies the log of a stopped node. NULL: the
 * file cannot be opened. */
struct kv_apply_mark *kv_deaths_open(const char *directory, struct kv_deaths *ret_deaths);

#endif
