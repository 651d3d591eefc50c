/* The ids, the first index and the first entry of a cluster that succeeds a lost one. */
#ifndef KV_NODE_OFFLINE_SUCCESSOR_H
#define KV_NODE_OFFLINE_SUCCESSOR_H

#include "raft/offline/restore.h"

/* The lost cluster, as far as it is known. */
struct kv_restore_origin {
    uint64_t last_index;
    uint64_t last_term;
    uint64_t last_member;
    uint64_t cluster_id;
    int64_t revision;
    int64_t time_ms; /* Unix time at which the cluster had that revision; 0: unknown */
    /* A release before 0.13.0 can restore the state too, and may have done so. */
    bool is_before_short_revisions;
};

/* What a new cluster is from now on: new ids, a boundary of this time, and the entry Restored. The
 * entry is in the buffer. KV_INVALID: the clock of this machine is wrong; KV_NO_MEMORY. */
int kv_restore_plan(const struct kv_restore_origin *origin,
                    struct kv_buf *entry,
                    struct kv_restore *ret_restore,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#endif
