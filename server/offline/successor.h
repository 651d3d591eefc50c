/* The ids, the first index and the first entry of a cluster that succeeds a lost one. */
#ifndef KV_NODE_OFFLINE_SUCCESSOR_H
#define KV_NODE_OFFLINE_SUCCESSOR_H

#include "raft/offline/restore.h"

/* What a new cluster is from now on: new ids, a boundary of this time, and the entry Restored.
 * last_index, last_term, last_member: of the lost cluster, as far as they are known. The entry is
 * in the buffer. KV_INVALID: the clock of this machine is wrong; KV_NO_MEMORY. */
struct kv_restore_origin {
    uint64_t last_index;
    uint64_t last_term;
    uint64_t last_member;
    uint64_t cluster_id;
};
int kv_restore_plan(const struct kv_restore_origin *origin,
                    struct kv_buf *entry,
                    struct kv_restore *ret_restore,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#endif
