/* A data directory for a command that only reads, also on a read-only file system. The repairs that
 * a start makes seem to succeed, and change nothing. The lock is shared with other readers. */
#ifndef KV_NODE_OFFLINE_READ_ONLY_H
#define KV_NODE_OFFLINE_READ_ONLY_H

#include "raft/io/env.h"

struct kv_read_only {
    struct kv_disk real;
    int lock; /* a descriptor; -1: none */
};

/* Returns the view of `real`, whose name must be its path. It borrows both arguments. */
struct kv_disk kv_read_only_init(struct kv_read_only *view, struct kv_disk real);
/* Releases the lock. */
void kv_read_only_deinit(struct kv_read_only *view);

#endif
