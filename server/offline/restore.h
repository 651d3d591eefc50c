/* `kvd restore FILE --data-dir DIR`: a new cluster of one node from a backup. */
#ifndef KV_NODE_OFFLINE_RESTORE_H
#define KV_NODE_OFFLINE_RESTORE_H

#include "raft/offline/restore.h"

/* The arguments after "restore"; returns the exit code, as of kvd. */
int kv_restore_main(int argc, char *const *argv);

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
/* Gives what root has written to the owner of the directory. KV_IO. */
int kv_restore_hand_over(const char *directory, struct kv_error *ret_error) KV_MUST_CHECK;
/* How the node is started, and what its clients see. */
void kv_restore_tell(const struct kv_restore *restore, const char *directory);
/* Adds the step that this shard needs; nothing for 0. */
void kv_restore_tell_repair(uint32_t shard);

#endif
